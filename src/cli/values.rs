//! Parsers for option values, with their error messages.

use std::{
    ffi::{OsStr, OsString},
    fmt::Display,
    net::{IpAddr, Ipv4Addr, SocketAddr},
    path::PathBuf,
    time::Duration,
};

use clap::{
    Arg, Command, CommandFactory as _,
    builder::{PathBufValueParser, TypedValueParser},
};
use libp2p::multiaddr::Protocol;

use super::Arguments;
use kadscope_engine::{
    demo::MAX_NODES,
    dht::{Failure, MAX_K, Multiaddr, Way, name, parse_address, strip_peer_id},
    files::expand_tilde,
    node::SlowAfter,
};

/// The values of `--mode`.
pub(super) const MODES: [&str; 3] = ["server", "client", "auto"];

/// The smallest size limit for a recording, in bytes. Each file begins with a snapshot, which takes several megabytes
/// in a large network.
const MIN_RECORDING_BYTES: u64 = 10_000_000;

/// The longest duration that an option accepts, in years. It leaves room for any way to write "forever", and the
/// system's clock cannot overflow when it is added.
const MAX_DURATION_YEARS: u64 = 10_000;
/// The length of the unit `year`, which has 365.25 days.
const SECONDS_PER_YEAR: u64 = 31_557_600;

/// The ways to refer to the home folder in common shells.
const HOME_VARIABLES: [&str; 4] = ["$HOME", "${HOME}", "%USERPROFILE%", "$env:USERPROFILE"];

/// Rewrites `--tcp IP` to `--tcp=IP`. Any other argument after `--tcp` stays separate, as in `demo --tcp 60`.
pub(super) fn join_tcp_address(args: &[OsString]) -> Vec<OsString> {
    let mut joined: Vec<OsString> = Vec::with_capacity(args.len());
    for arg in args {
        let is_ip_address = arg.to_str().is_some_and(|arg| arg.parse::<IpAddr>().is_ok());
        match joined.last_mut() {
            Some(previous) if previous == "--tcp" && is_ip_address => {
                previous.push("=");
                previous.push(arg);
            }
            _ => joined.push(arg.clone()),
        }
    }
    joined
}

/// Restores the `--` of options where an editor has replaced it with an en dash or an em dash. Option values are left
/// unchanged.
pub(super) fn restore_double_dashes(args: &[OsString]) -> Vec<OsString> {
    if args.iter().all(|arg| strip_typographic_dash(arg).is_none()) {
        return args.to_vec();
    }

    let program = Arguments::command();
    let options: Vec<&Arg> = program.get_subcommands().chain([&program]).flat_map(Command::get_arguments).collect();

    let mut restored: Vec<OsString> = Vec::with_capacity(args.len());
    for arg in args {
        let is_value = restored.last().is_some_and(|previous| requires_value(previous, &options));
        match strip_typographic_dash(arg) {
            Some(option) if !is_value && is_long_option(option, &options) => {
                restored.push(format!("--{option}").into());
            }
            _ => restored.push(arg.clone()),
        }
    }
    restored
}

fn strip_typographic_dash(arg: &OsStr) -> Option<&str> {
    arg.to_str()?.strip_prefix(['–', '—'])
}

/// Returns whether `text`, which has the form `name` or `name=value`, refers to one of `options`.
fn is_long_option(text: &str, options: &[&Arg]) -> bool {
    let name = text.split('=').next();
    options.iter().any(|option| option.get_long() == name)
}

/// Returns whether `arg` is an option that takes the next argument as its value.
fn requires_value(arg: &OsStr, options: &[&Arg]) -> bool {
    let arg = arg.to_string_lossy();
    let option = options.iter().find(|option| match arg.strip_prefix("--") {
        Some(name) => option.get_long() == Some(name),
        None => option.get_short().is_some_and(|short| *arg == format!("-{short}")),
    });

    option.is_some_and(|option| {
        option.get_action().takes_values() && option.get_num_args().is_none_or(|range| range.min_values() > 0)
    })
}

/// Returns a parser for paths that expands a leading `~/`.
///
/// Shells expand the tilde only at the start of a word, so they miss it in `--log=~/a`. Variables such as `$HOME` are
/// rejected with a hint, because only a shell expands them, and the path may come from the configuration file.
pub(super) fn path_parser() -> impl TypedValueParser<Value = PathBuf> {
    PathBufValueParser::new().try_map(|path| match path.to_str().and_then(strip_home_variable) {
        Some(rest) if !path.exists() => {
            Err(format!("environment variables are not expanded here; use ~/{rest} instead"))
        }
        _ => Ok(expand_tilde(path)),
    })
}

/// Returns the rest of `path` if it begins with a variable for the home folder.
pub(super) fn strip_home_variable(path: &str) -> Option<&str> {
    HOME_VARIABLES.into_iter().find_map(|variable| path.strip_prefix(variable)?.strip_prefix(['/', '\\']))
}

pub(super) fn parse_node_count(text: &str) -> Result<usize, String> {
    match text.parse() {
        Ok(count @ 1..=MAX_NODES) => Ok(count),
        Ok(0) => Err("node count must be at least 1".to_owned()),
        Ok(_) => Err(format!("node count must be at most {MAX_NODES}, because even inactive nodes use memory")),
        Err(_) => Err(format!("expected a node count from 1 to {MAX_NODES}")),
    }
}

pub(super) fn parse_bucket_size(text: &str) -> Result<usize, String> {
    match text.parse() {
        Ok(k @ 1..=MAX_K) => Ok(k),
        Ok(0) => Err("k must be at least 1".to_owned()),
        Ok(_) => Err(format!(
            "k must be at most {MAX_K}, because libp2p-kad has a fixed limit of {MAX_K} peers for responses, for \
             bootstraps and for starting a lookup"
        )),
        Err(_) => Err(format!("expected a number from 1 to {MAX_K}")),
    }
}

pub(super) fn parse_multiaddr(text: &str) -> Result<Multiaddr, String> {
    if let Some(address) = name::parse_typed_address(text) {
        return Ok(address);
    }
    if let Some(address) = name::parse_host_and_port(text) {
        return Err(format!("expected a multiaddr; use {address}"));
    }
    if let Some(corrected) = name::suggest_dns_address(text) {
        return Err(format!("/ip4/ and /ip6/ take an IP address, not a host name; use {corrected} instead"));
    }
    if let Some(explanation) = name::explain_invalid_peer_id(text) {
        return Err(explanation);
    }
    match parse_address(text) {
        Ok(_) => Err(unsupported_transport_error(Way::NoPlace)),
        Err(error) => Err(multiaddr_error(&error)),
    }
}

/// Parses an address to listen on, which cannot have a host name.
pub(super) fn parse_listen_address(text: &str) -> Result<Multiaddr, String> {
    parse_multiaddr(text).map_err(|error| match suggest_listen_address(text) {
        Some(address) => format!("expected a multiaddr with an IP address; use {address}"),
        None => error,
    })
}

/// Corrects a port, a `HOST:PORT`, or a multiaddr with a host name in place of its IP address.
pub(super) fn suggest_listen_address(text: &str) -> Option<Multiaddr> {
    let address = match text.trim_start_matches(':').parse::<u16>() {
        Ok(port) => Multiaddr::from(Ipv4Addr::UNSPECIFIED).with(Protocol::Tcp(port)),
        Err(_) => {
            name::parse_host_and_port(text).or_else(|| name::suggest_dns_address(text)?.to_string().parse().ok())?
        }
    };
    address.replace(0, |host| match host {
        Protocol::Dns(name) | Protocol::Dns4(name) | Protocol::Dns6(name) => {
            let is_local = name.eq_ignore_ascii_case("localhost");
            Some(Protocol::Ip4(if is_local { Ipv4Addr::LOCALHOST } else { Ipv4Addr::UNSPECIFIED }))
        }
        ip => Some(ip.clone().acquire()),
    })
}

pub(super) fn parse_multiaddr_or_host(text: &str) -> Result<Multiaddr, String> {
    if let Some(explanation) = name::explain_missing_port(text) {
        return Err(explanation);
    }
    name::parse_host_and_port(text).map_or_else(|| parse_multiaddr(text), Ok)
}

/// Parses an address that other peers can dial.
pub(super) fn parse_dialable_address(text: &str) -> Result<Multiaddr, String> {
    let address = strip_peer_id(name::parse_host_and_port(text).map_or_else(|| parse_multiaddr(text), Ok)?);
    match Way::from_address(&address) {
        Way::Spoken => Ok(address),
        transport => Err(unsupported_transport_error(transport)),
    }
}

fn unsupported_transport_error(transport: Way) -> String {
    multiaddr_error(&Failure::NoTransport(vec![transport]))
}

fn multiaddr_error(reason: &dyn Display) -> String {
    format!("{reason}; expected a multiaddr, e.g. /ip4/192.168.1.7/tcp/4001")
}

/// Parses the address of the metrics server. A port without a host refers to the loopback address.
pub(super) fn parse_metrics_address(text: &str) -> Result<SocketAddr, String> {
    let port = text.strip_prefix("localhost:").or(text.strip_prefix(':')).unwrap_or(text);
    let address = match port.parse::<u16>() {
        Ok(port) => Ok(SocketAddr::from((Ipv4Addr::LOCALHOST, port))),
        Err(_) => text.parse(),
    };

    match address {
        Ok(address) if address.port() != 0 => Ok(address),
        _ => {
            Err("expected a port from 1 to 65535, e.g. 9464, or an address with a port, e.g. 192.168.1.7:9464"
                .to_owned())
        }
    }
}

pub(super) fn parse_protocol(text: &str) -> Result<String, String> {
    if text.starts_with('/') {
        Ok(text.to_owned())
    } else {
        Err(format!("protocol name must start with a slash, as in /{text}"))
    }
}

pub(super) fn parse_duration_or_zero(text: &str) -> Result<Duration, String> {
    match humantime::parse_duration(text) {
        Ok(Duration::ZERO) => Ok(Duration::ZERO),
        _ => parse_duration(text),
    }
}

/// Parses a duration that is longer than zero, and no longer than [`MAX_DURATION_YEARS`].
pub(super) fn parse_duration(text: &str) -> Result<Duration, String> {
    match humantime::parse_duration(text) {
        Ok(Duration::ZERO) => Err("must be greater than zero".to_owned()),
        Ok(duration) if duration > Duration::from_secs(MAX_DURATION_YEARS * SECONDS_PER_YEAR) => {
            Err(format!("must be at most {MAX_DURATION_YEARS} years"))
        }
        Ok(duration) => Ok(duration),
        Err(error) => Err(format!("{error}; expected a duration, e.g. 90s, 5m, 48h")),
    }
}

pub(super) fn parse_slow_after(text: &str) -> Result<SlowAfter, String> {
    match text {
        "auto" => Ok(SlowAfter::Auto),
        "off" => Ok(SlowAfter::Off),
        _ if humantime::parse_duration(text).is_ok_and(|duration| !duration.is_zero()) => {
            parse_duration(text).map(SlowAfter::Fixed)
        }
        _ => Err("expected auto, off or a duration greater than zero, e.g. 500ms or 2s".to_owned()),
    }
}

/// Parses the size limit of a recording, such as `500MB`, `1GB` or `1.5 GiB`, into bytes.
pub(super) fn parse_size(text: &str) -> Result<u64, String> {
    let text = text.trim().to_ascii_uppercase();
    let unit_start = text.find(|c: char| !c.is_ascii_digit() && c != '.').unwrap_or(text.len());
    let (number, unit) = text.split_at(unit_start);

    let invalid_size = || "expected a size, e.g. 500MB, 1GB".to_owned();
    let number: f64 = number.parse().map_err(|_| invalid_size())?;
    let bytes_per_unit: u32 = match unit.trim() {
        "M" | "MB" => 1_000_000,
        "MIB" => 1 << 20,
        "G" | "GB" => 1_000_000_000,
        "GIB" => 1 << 30,
        _ => return Err(invalid_size()),
    };

    #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "the number has no sign")]
    let bytes = (number * f64::from(bytes_per_unit)) as u64;
    if bytes < MIN_RECORDING_BYTES {
        return Err("must be at least 10MB".to_owned());
    }
    Ok(bytes)
}
