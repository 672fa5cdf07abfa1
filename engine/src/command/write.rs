//! Writes commands and keys as they are typed, so that they parse to the same again.

use std::{fmt, time::Duration};

use super::{
    Command, DialTarget, DirectQuery, Drawing, Expected, Moment, NodeCommand, ScriptCommand, SessionCommand,
    words::opens_quote,
};
use crate::dht::{
    CopyKind, Key, hex, is_plain,
    name::{self, Name},
};

impl fmt::Display for Command {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Node(command) => command.fmt(f),
            Self::Demo(command) => command.fmt(f),
            Self::Session(command) => command.fmt(f),
        }
    }
}

impl fmt::Display for NodeCommand {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Get { key } => write!(f, "get {}", typed(key)),
            Self::Put { key, value, in_region } => {
                let key = if key.bytes() == b"--region" { quoted("--region") } else { typed(key) };
                write!(f, "put {}{key} {}", if *in_region { "--region " } else { "" }, typed_value(value))
            }
            Self::Provide { key } => write!(f, "provide {}", typed(key)),
            Self::Providers { key } => write!(f, "providers {}", typed(key)),
            Self::Closest { key } => write!(f, "closest {}", typed_target(key)),
            Self::Bootstrap => f.write_str("bootstrap"),
            Self::Dial(target) => write!(f, "dial {target}"),
            Self::Add { peer, address } => write!(f, "add {peer} {}", word(&address.to_string())),
            Self::Forget { peer } => write!(f, "forget {peer}"),
            Self::Remove { key } => write!(f, "remove {}", typed(key)),
            Self::Unprovide { key } => write!(f, "unprovide {}", typed(key)),
            Self::Mode(mode) => write!(f, "mode {mode}"),
            Self::Quorum(quorum) => write!(f, "quorum {quorum}"),
            Self::Pause => f.write_str("pause"),
            Self::Step { steps: 1 } => f.write_str("step"),
            Self::Step { steps } => write!(f, "step {steps}"),
            Self::Resume => f.write_str("resume"),
            Self::Ask { target, query: DirectQuery::Ping } => write!(f, "ping {target}"),
            Self::Ask { target, query: DirectQuery::Key(key) } => write!(f, "ask {target} {}", typed(key)),
            Self::Ask { target, query: DirectQuery::Table } => write!(f, "table {target}"),
            Self::Copies { key, what, every } => {
                let providers = if *what == CopyKind::Provider { " --providers" } else { "" };
                write!(f, "copies{providers} {}{}", typed_or_off(key), typed_option("--every", *every))
            }
            Self::EndCopies => f.write_str("copies off"),
            Self::Crawl(plan) => {
                let tables = if plan.has_tables { " --tables" } else { "" };
                write!(f, "crawl{tables} --parallel {} --limit {}", plan.parallel, plan.limit)
            }
            Self::EndCrawl => f.write_str("crawl off"),
        }
    }
}

impl fmt::Display for DialTarget {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Address(address) => f.write_str(&word(&address.to_string())),
            Self::Peer(peer) => peer.fmt(f),
        }
    }
}

impl fmt::Display for SessionCommand {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Wait { duration } => write!(f, "wait {}", typed_duration(*duration)),
            Self::Expect(Expected::Text(text)) => write!(f, "expect {}", quoted(text)),
            Self::Expect(Expected::Outcome(code)) => write!(f, "expect {}", code.word()),
            Self::Expect(Expected::NotOutcome(code)) => write!(f, "expect not {}", code.word()),
            Self::Record { file: None, .. } => f.write_str("record off"),
            Self::Record { file: Some(file), last } => {
                write!(f, "record {}{}", typed_file(file), typed_option("--last", *last))
            }
            Self::Export { file, last } => write!(f, "export {}{}", typed_file(file), typed_option("--last", *last)),
            Self::Screen { file, drawing } => {
                let (light, alone) = match drawing {
                    Drawing::Svg { is_light, is_alone } => (*is_light, *is_alone),
                    Drawing::Text { is_alone } => (false, *is_alone),
                };
                let option = |is_set, word: &'static str| if is_set { word } else { "" };
                write!(f, "screen {}{}{}", typed_file(file), option(light, " --light"), option(alone, " --picture"))
            }
            Self::Guess { peers } => {
                f.write_str("guess")?;
                peers.iter().try_for_each(|peer| write!(f, " {peer}"))
            }
            Self::Quiz { figure, text } => write!(f, "quiz {} {}", figure.word(), quoted(text)),
            Self::Script(ScriptCommand::Play(file)) => write!(f, "script {}", typed_script(file)),
            Self::Script(ScriptCommand::Tour) => f.write_str("tour"),
            Self::Script(ScriptCommand::Again) => f.write_str("script again"),
            Self::Script(ScriptCommand::Off) => f.write_str("script off"),
            Self::Jump { to: Moment::At(time) } => write!(f, "jump {}", typed_duration(*time)),
            Self::Jump { to: Moment::Back(by) } => write!(f, "jump -{}", typed_duration(*by)),
            Self::Jump { to: Moment::TimeOfDay(time) } => {
                let seconds = time.as_secs();
                write!(f, "jump at {:02}:{:02}:{:02}", seconds / 3_600, seconds / 60 % 60, seconds % 60)
            }
            Self::Jump { to: Moment::Now } => f.write_str("jump now"),
            Self::Jump { to: Moment::Part(part) } => write!(f, "jump {part}%"),
            Self::Speed { power } => write!(f, "speed {}", typed_speed(*power)),
            Self::Theme { name: None } => f.write_str("theme"),
            Self::Theme { name: Some(name) } => write!(f, "theme {}", word(name)),
            Self::Mouse { on } => f.write_str(if *on { "mouse on" } else { "mouse off" }),
            Self::Mdns => f.write_str("mdns"),
            Self::Records { node: None } => f.write_str("records"),
            Self::Records { node: Some(peer) } => write!(f, "records {peer}"),
            Self::Peers => f.write_str("peers"),
            Self::Buckets => f.write_str("buckets"),
            Self::Queries => f.write_str("queries"),
            Self::Log => f.write_str("log"),
            Self::Network => f.write_str("network"),
            Self::Requests => f.write_str("requests"),
            Self::Changes { last: None } => f.write_str("changes"),
            Self::Changes { last: Some(last) } => write!(f, "changes {}", typed_duration(*last)),
            Self::Census { key: None } => f.write_str("census"),
            Self::Census { key: Some(key) } => write!(f, "census {}", typed_target(key)),
            Self::Clear => f.write_str("clear"),
            Self::Help { topic: None } => f.write_str("help"),
            Self::Help { topic: Some(topic) } => write!(f, "help {topic}"),
            Self::Quit => f.write_str("quit"),
        }
    }
}

/// Returns a key as it is typed: a word, a quoted string, or `0x…` if it is not text.
pub fn typed(key: &Key) -> String {
    let means_more = |text: &str| {
        let separates = text.contains(['&', ';', '|']); // `&h` could be another command
        separates || Name::of(text).is_some() || name::is_damaged(text) || name::is_dns_name(text)
    };
    match std::str::from_utf8(key.bytes()) {
        Ok(text) if is_plain(text) && means_more(text) => quoted(text),
        Ok(text) if is_plain(text) => word(text),
        _ => hex(key.bytes()),
    }
}

/// Returns the target of `closest` as it is typed: a peer ID, or a key in quotes, so that it does not match the end of
/// a peer ID.
pub(super) fn typed_target(key: &Key) -> String {
    match (name::possible_peer(key), std::str::from_utf8(key.bytes())) {
        (_, Ok(text)) if is_plain(text) => quoted(text),
        (Some(peer), _) => peer.to_base58(),
        _ => hex(key.bytes()),
    }
}

fn typed_value(value: &[u8]) -> String {
    match std::str::from_utf8(value) {
        Ok(text) if is_plain(text) && text.trim() == text && !opens_quote(text) => text.to_owned(),
        Ok(text) if is_plain(text) || text.is_empty() => quoted(text),
        _ => hex(value),
    }
}

/// Returns a duration as one word.
pub(super) fn typed_duration(duration: Duration) -> String {
    humantime::format_duration(duration).to_string().replace(' ', "")
}

/// Returns an option with its duration as they are typed, after a space.
fn typed_option(name: &str, duration: Option<Duration>) -> String {
    duration.map_or_else(String::new, |duration| format!(" {name} {}", typed_duration(duration)))
}

/// Returns a key as it is typed after a command that also accepts `off`.
pub(super) fn typed_or_off(key: &Key) -> String {
    if key.bytes().eq_ignore_ascii_case(b"off") { quoted(&key.to_string()) } else { typed(key) }
}

/// Returns a speed, given as a power of two, as a factor: 4 or 1/4.
fn typed_speed(power: i32) -> String {
    let factor = 1_u64 << power.unsigned_abs().min(63);
    if power < 0 { format!("1/{factor}") } else { factor.to_string() }
}

fn typed_file(file: &std::path::Path) -> String {
    let text = file.to_string_lossy();
    if text.eq_ignore_ascii_case("off") { quoted(&text) } else { word(&text) }
}

/// Returns the file of a script as it is typed after a command that also accepts `again`.
fn typed_script(file: &std::path::Path) -> String {
    if file.to_string_lossy().eq_ignore_ascii_case("again") { quoted("again") } else { typed_file(file) }
}

pub(super) fn word(text: &str) -> String {
    let special = text.is_empty() || opens_quote(text) || text.starts_with("hash:");
    if special || text.contains(char::is_whitespace) { quoted(text) } else { text.to_owned() }
}

fn quoted(text: &str) -> String {
    format!("\"{}\"", text.replace('\\', r"\\").replace('"', "\\\""))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn key_is_quoted_only_if_necessary() {
        for (key, expected) in [
            ("greeting", "greeting"),
            ("grün", "grün"),
            ("a b", "\"a b\""),
            ("\"a", "\"\\\"a\""),
            ("a\"b", "a\"b"),
            ("hash:a", "\"hash:a\""),
            ("“a”", "\"“a”\""),
            ("0xff", "0x30786666"),
            ("a\nb", "0x610a62"),
        ] {
            assert_eq!(typed(&Key::new(key)), expected);
        }
    }
}
