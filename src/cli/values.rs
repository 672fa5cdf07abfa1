//! Parsers for option values, with their error messages.

use std::{
    ffi::OsString,
    fmt::Display,
    net::{IpAddr, Ipv4Addr, SocketAddr},
    path::PathBuf,
    time::Duration,
};

use clap::{
    Arg, Command, CommandFactory as _,
    builder::{PathBufValueParser, TypedValueParser},
};

use super::Arguments;
use kadscope_engine::{
    demo::MAX_NODES,
    dht::{Failure, MAX_K, Multiaddr, Way, name, parse_address, without_peer},
    files::typed_path,
};

/// Joins `--tcp` and an IP address after it into one argument. Any other word after it is separate (`demo --tcp 60`).
pub(super) fn joined(given: &[OsString]) -> Vec<OsString> {
    let mut joined: Vec<OsString> = Vec::with_capacity(given.len());
    for word in given {
        let is_address = word.to_str().is_some_and(|word| word.parse::<IpAddr>().is_ok());
        match joined.last_mut() {
            Some(last) if last == "--tcp" && is_address => {
                last.push("=");
                last.push(word);
            }
            _ => joined.push(word.clone()),
        }
    }
    joined
}

/// Restores the `--` of options that an editor has turned into a single dash. The value of an option stays as typed.
pub(super) fn with_dashes(given: &[OsString]) -> Vec<OsString> {
    let dashed = |word: &OsString| Some(word.to_str()?.strip_prefix(['–', '—'])?.to_owned());
    if !given.iter().any(|word| dashed(word).is_some()) {
        return given.to_vec();
    }
    let program = Arguments::command();
    let options: Vec<_> = program.get_subcommands().chain([&program]).flat_map(Command::get_arguments).collect();
    let takes_next = |word: &OsString| {
        let word = word.to_string_lossy();
        let is_named = |option: &&&Arg| match word.strip_prefix("--") {
            Some(name) => option.get_long() == Some(name),
            None => option.get_short().is_some_and(|short| *word == format!("-{short}")),
        };
        let needs_value = |option: &&Arg| option.get_num_args().is_none_or(|number| number.min_values() > 0);
        options.iter().find(is_named).is_some_and(|option| option.get_action().takes_values() && needs_value(option))
    };
    let mut restored: Vec<OsString> = Vec::with_capacity(given.len());
    for word in given {
        let is_option = |name: &String| {
            let name = name.split('=').next();
            options.iter().any(|option| option.get_long() == name) && !restored.last().is_some_and(takes_next)
        };
        let option = dashed(word).filter(is_option).map(|name| format!("--{name}").into());
        restored.push(option.unwrap_or_else(|| word.clone()));
    }
    restored
}

/// Parses a path, which may begin with `~/`: shells replace that only at the start of a word, not in `--log=~/a`. Only
/// shells replace variables: a configuration file, for example, has none.
pub(super) fn path() -> impl TypedValueParser<Value = PathBuf> {
    PathBufValueParser::new().try_map(|path| match path.to_str().and_then(after_variable) {
        Some(rest) if !path.exists() => Err(format!("variables are not replaced here: write ~/{rest}")),
        _ => Ok(typed_path(path)),
    })
}

/// Returns what follows the variable of the home folder with which a path begins.
pub(super) fn after_variable(path: &str) -> Option<&str> {
    let homes = ["$HOME", "${HOME}", "%USERPROFILE%", "$env:USERPROFILE"];
    homes.into_iter().find_map(|home| path.strip_prefix(home)?.strip_prefix(['/', '\\']))
}

pub(super) fn nodes(text: &str) -> Result<usize, String> {
    match text.parse() {
        Ok(nodes @ 1..=MAX_NODES) => Ok(nodes),
        Ok(0) => Err("a network needs at least one node".to_owned()),
        Ok(_) => Err(format!("at most {MAX_NODES}: each needs memory, even before it starts")),
        Err(_) => Err(format!("expected a number of nodes, 1 to {MAX_NODES}")),
    }
}

pub(super) fn bucket_size(text: &str) -> Result<usize, String> {
    match text.parse() {
        Ok(k @ 1..=MAX_K) => Ok(k),
        Ok(0) => Err("a bucket must hold at least one peer".to_owned()),
        Ok(_) => Err(format!(
            "at most {MAX_K}: libp2p-kad always uses {MAX_K} for responses, for the start of lookups and for bootstraps"
        )),
        Err(_) => Err(format!("expected a number, 1 to {MAX_K}")),
    }
}

pub(super) fn multiaddr(text: &str) -> Result<Multiaddr, String> {
    name::address(text).ok_or_else(|| match (name::with_dns(text), parse_address(text)) {
        (Some(right), _) => format!("/ip4/ and /ip6/ take an IP address, not a name: use {right}"),
        (None, Err(error)) => address_expected(&error),
        (None, Ok(_)) => address_expected(&unspoken(Way::NoPlace)),
    })
}

/// Parses an address that other peers can dial.
pub(super) fn dialable(text: &str) -> Result<Multiaddr, String> {
    let address = without_peer(multiaddr(text)?);
    match Way::of(&address) {
        Way::Spoken => Ok(address),
        way => Err(address_expected(&unspoken(way))),
    }
}

/// Parses where to serve metrics. A port alone is one of the loopback address.
pub(super) fn metrics_address(text: &str) -> Result<SocketAddr, String> {
    let port = text.strip_prefix("localhost:").or(text.strip_prefix(':')).unwrap_or(text);
    let address = port.parse().map(|port: u16| (Ipv4Addr::LOCALHOST, port).into()).or_else(|_| text.parse());
    address.ok().filter(|address: &SocketAddr| address.port() != 0).ok_or_else(|| {
        "expected a port from 1 to 65535, e.g. 9464, or an address with a port, e.g. 192.168.1.7:9464".to_owned()
    })
}

fn unspoken(way: Way) -> String {
    (Failure::NoTransport(vec![way])).to_string()
}

pub(super) fn protocol(text: &str) -> Result<String, String> {
    if text.starts_with('/') {
        Ok(text.to_owned())
    } else {
        Err(format!("a protocol name starts with a slash: /{text}"))
    }
}

/// Parses a duration that may be zero.
pub(super) fn maybe_nothing(text: &str) -> Result<Duration, String> {
    match text {
        "0" | "0s" | "0ms" => Ok(Duration::ZERO),
        _ => duration(text),
    }
}

pub(super) fn duration(text: &str) -> Result<Duration, String> {
    match humantime::parse_duration(text) {
        Ok(Duration::ZERO) => Err("must be longer than zero".to_owned()),
        Ok(duration) => Ok(duration),
        Err(error) => Err(format!("{error}; expected a duration, e.g. 90s, 5m, 48h")),
    }
}

/// The smallest limit of a recording: each file begins with a snapshot, which has some megabytes in a large network.
const MIN_SIZE: u64 = 10_000_000;

/// Parses a number of bytes: `500MB`, `1GB`, `1.5 GiB`.
pub(super) fn size(text: &str) -> Result<u64, String> {
    let text = text.trim().to_ascii_uppercase();
    let unit = text.find(|digit: char| !digit.is_ascii_digit() && digit != '.').unwrap_or(text.len());
    let factor: u32 = match text[unit..].trim() {
        "M" | "MB" => 1_000_000,
        "MIB" => 1 << 20,
        "G" | "GB" => 1_000_000_000,
        "GIB" => 1 << 30,
        _ => 0,
    };
    #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "the digits are not negative")]
    match text[..unit].parse::<f64>() {
        Ok(number) if factor > 0 => match (number * f64::from(factor)) as u64 {
            bytes @ MIN_SIZE.. => Ok(bytes),
            _ => Err("must be at least 10MB".to_owned()),
        },
        _ => Err("expected a size, e.g. 500MB, 1GB".to_owned()),
    }
}

/// Accepts only English, of any region: `en`, `en-GB`, `en_GB.UTF-8`.
pub(super) fn language(tag: &str) -> Result<(), String> {
    let language = tag.split(['-', '_', '.', '@']).next().unwrap_or_default();
    if language.eq_ignore_ascii_case("en") { Ok(()) } else { Err("expected one of: en".to_owned()) }
}

/// The words for `--mode`.
pub(super) const MODES: [&str; 3] = ["server", "client", "auto"];

fn address_expected(reason: &dyn Display) -> String {
    format!("{reason}; expected a multiaddr, e.g. /ip4/192.168.1.7/tcp/4001")
}
