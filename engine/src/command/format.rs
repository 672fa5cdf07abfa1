//! Formats commands and keys in the syntax of the command language, so that parsing the output yields them again.

use std::{fmt, path::Path, time::Duration};

use super::{
    ChangeFilter, Command, Destination, DialTarget, DirectQuery, Expectation, JumpTarget, NodeCommand, ScreenFormat,
    ScriptCommand, SessionCommand, words::starts_with_quote,
};
use crate::{
    dht::{
        IdSpace, Key, hex,
        id_space::is_number,
        is_plain, is_unsafe_char,
        name::{self, Name},
    },
    event::RecordKind,
    format::format_exact_duration,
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
            Self::Get { key } => write!(f, "get {}", format_key_avoiding_options(key)),
            Self::Put { key, value, in_region } => {
                let option = if *in_region { "--region " } else { "" };
                write!(f, "put {option}{} {}", format_key_avoiding_options(key), format_value(value))
            }
            Self::Provide { key, in_region } => {
                let option = if *in_region { "--region " } else { "" };
                write!(f, "provide {option}{}", format_key_avoiding_options(key))
            }
            Self::Providers { key } => write!(f, "providers {}", format_key(key, None)),
            Self::Closest { key } => write!(f, "closest {}", format_lookup_target(key)),
            Self::Bootstrap => f.write_str("bootstrap"),
            Self::Dial(target) => write!(f, "dial {target}"),
            Self::Add { peer, address: None } => write!(f, "add {peer}"),
            Self::Add { peer, address: Some(address) } => {
                write!(f, "add {peer} {}", quote_if_needed(&address.to_string()))
            }
            Self::Forget { peer } => write!(f, "forget {peer}"),
            Self::Remove { key } => write!(f, "remove {}", format_key(key, None)),
            Self::Unprovide { key } => write!(f, "unprovide {}", format_key(key, None)),
            Self::Mode(mode) => write!(f, "mode {mode}"),
            Self::Quorum(quorum) => write!(f, "quorum {quorum}"),
            Self::Pause => f.write_str("pause"),
            Self::Step { steps: 1 } => f.write_str("step"),
            Self::Step { steps } => write!(f, "step {steps}"),
            Self::Resume => f.write_str("resume"),
            Self::Ask { target, query: DirectQuery::Ping } => write!(f, "ping {target}"),
            Self::Ask { target, query: DirectQuery::Key(key) } => write!(f, "ask {target} {}", format_key(key, None)),
            Self::Ask { target, query: DirectQuery::Table } => write!(f, "table {target}"),
            Self::Copies { key, kind, interval, needs_reachable } => {
                let providers = if *kind == RecordKind::Provider { " --providers" } else { "" };
                let reachable = if *needs_reachable { " --reachable" } else { "" };
                write!(
                    f,
                    "copies{providers}{reachable} {}{}",
                    format_key_avoiding_off(key),
                    format_duration_option("--every", *interval)
                )
            }
            Self::Reachable => f.write_str("reachable"),
            Self::StopCopies => f.write_str("copies off"),
            Self::Crawl(plan) => {
                let tables = if plan.read_tables { " --tables" } else { "" };
                write!(f, "crawl{tables} --parallel {} --limit {}", plan.parallel, plan.limit)
            }
            Self::StopCrawl => f.write_str("crawl off"),
        }
    }
}

impl fmt::Display for DialTarget {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Address(address) => f.write_str(&quote_if_needed(&address.to_string())),
            Self::Peer(peer) => peer.fmt(f),
        }
    }
}

impl fmt::Display for SessionCommand {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Wait { duration } => write!(f, "wait {}", format_duration(*duration)),
            Self::Expect(Expectation::Text(text)) => write!(f, "expect {}", quote(text)),
            Self::Expect(Expectation::Outcome(code)) => write!(f, "expect {}", code.word()),
            Self::Expect(Expectation::NotOutcome(code)) => write!(f, "expect not {}", code.word()),
            Self::PutFile { file, key, in_region } => {
                let option = if *in_region { "--region " } else { "" };
                write!(f, "put {option}--file {} {}", format_path(file), format_key_avoiding_options(key))
            }
            Self::GetToFile { destination, key } => {
                write!(f, "get --output {destination} {}", format_key_avoiding_options(key))
            }
            Self::Record { file: None, .. } => f.write_str("record off"),
            Self::Record { file: Some(file), last } => {
                write!(f, "record {}{}", format_path(file), format_duration_option("--last", *last))
            }
            Self::Export { file, last } => {
                write!(f, "export {}{}", format_path(file), format_duration_option("--last", *last))
            }
            Self::Screen { file, format } => {
                write!(f, "screen {}", format_path(file))?;
                if matches!(format, ScreenFormat::Svg { is_light: true, .. }) {
                    f.write_str(" --light")?;
                }
                if matches!(
                    format,
                    ScreenFormat::Svg { diagram_only: true, .. } | ScreenFormat::Text { diagram_only: true }
                ) {
                    f.write_str(" --picture")?;
                }
                Ok(())
            }
            Self::Guess { peers } => {
                f.write_str("guess")?;
                for peer in peers {
                    write!(f, " {peer}")?;
                }
                Ok(())
            }
            Self::Quiz { variable, text } => write!(f, "quiz {} {}", variable.word(), quote(text)),
            Self::Script(ScriptCommand::Play(file)) => write!(f, "script {}", format_script_path(file)),
            Self::Script(ScriptCommand::Tour) => f.write_str("tour"),
            Self::Script(ScriptCommand::Lesson(name)) => write!(f, "learn {}", quote_if_needed(name)),
            Self::Script(ScriptCommand::Restart) => f.write_str("script again"),
            Self::Script(ScriptCommand::Stop) => f.write_str("script off"),
            Self::Jump { target: JumpTarget::At(time) } => write!(f, "jump {}", format_duration(*time)),
            Self::Jump { target: JumpTarget::Back(offset) } => write!(f, "jump -{}", format_duration(*offset)),
            Self::Jump { target: JumpTarget::TimeOfDay(time) } => {
                let seconds = time.as_secs();
                write!(f, "jump at {:02}:{:02}:{:02}", seconds / 3_600, seconds / 60 % 60, seconds % 60)
            }
            Self::Jump { target: JumpTarget::Now } => f.write_str("jump now"),
            Self::Jump { target: JumpTarget::Percent(percent) } => write!(f, "jump {percent}%"),
            Self::Speed { exponent } => write!(f, "speed {}", format_speed(*exponent)),
            Self::Theme { name: None } => f.write_str("theme"),
            Self::Theme { name: Some(name) } => write!(f, "theme {}", quote_if_needed(name)),
            Self::Mouse { on } => f.write_str(if *on { "mouse on" } else { "mouse off" }),
            Self::Show(listing) => listing.fmt(f),
            Self::Clear => f.write_str("clear"),
            Self::Help { topic: None } => f.write_str("help"),
            Self::Help { topic: Some(topic) } => write!(f, "help {topic}"),
            Self::Quit => f.write_str("quit"),
        }
    }
}

impl fmt::Display for Destination {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::File(path) if path.as_os_str() == "-" => f.write_str(&quote("-")),
            Self::File(path) => f.write_str(&format_path(path)),
            Self::Stdout => f.write_str("-"),
        }
    }
}

/// Formats the arguments of `changes`, each with a leading space.
impl fmt::Display for ChangeFilter {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(period) = self.period {
            write!(f, " {}", format_duration(period))?;
        }
        self.peer.map_or(Ok(()), |peer| write!(f, " {peer}"))
    }
}

/// Formats a key as a command argument: a bare word, a quoted string, or `0x…` if the key is not text.
///
/// Bare digits are an ID only among chosen `ids`, and there they are never text.
pub fn format_key(key: &Key, ids: Option<IdSpace>) -> String {
    if let Some(bits) = ids.and_then(|ids| ids.bits_of(key)) {
        return bits.to_owned();
    }
    match str::from_utf8(key.bytes()) {
        Ok(text) if ids.is_some() && is_number(text) => quote(text),
        Ok(text) if is_plain(text) && has_special_meaning(text) => quote(text),
        Ok(text) if is_plain(text) => quote_if_needed(text),
        _ => hex(key.bytes()),
    }
}

/// Returns `true` if `text`, written without quotes, could be parsed as something other than a literal key.
fn has_special_meaning(text: &str) -> bool {
    // For example, `&h` could be taken for a second command.
    let has_separator = text.contains(['&', ';', '|']);
    has_separator || Name::parse(text).is_some() || name::is_malformed_id(text) || name::is_dns_name(text)
}

/// Formats an argument that may be a key or a peer. Text is always quoted, so that it cannot match a peer ID suffix.
pub(super) fn format_lookup_target(key: &Key) -> String {
    if let Ok(text) = str::from_utf8(key.bytes())
        && is_plain(text)
    {
        return quote(text);
    }

    match name::possible_peer_id(key) {
        Some(peer) => peer.to_base58(),
        None => hex(key.bytes()),
    }
}

/// Formats a key so that it cannot be mistaken for an option of `put`, `provide` or `get`.
fn format_key_avoiding_options(key: &Key) -> String {
    let is_option =
        matches!(super::words::option_name(&String::from_utf8_lossy(key.bytes())), Some("region" | "file" | "output"));
    if is_option { quote(&key.to_string()) } else { format_key(key, None) }
}

/// Formats a key for a command that also accepts the keyword `off`.
pub(super) fn format_key_avoiding_off(key: &Key) -> String {
    if key.bytes().eq_ignore_ascii_case(b"off") { quote(&key.to_string()) } else { format_key(key, None) }
}

/// Formats the value of `put`. A value extends to the end of the line, so inner spaces need no quotes.
fn format_value(value: &[u8]) -> String {
    match str::from_utf8(value) {
        Ok(text) if is_plain(text) && text.trim() == text && !starts_with_quote(text) => text.to_owned(),
        Ok(text) if is_plain(text) || text.is_empty() => quote(text),
        _ => hex(value),
    }
}

/// Formats a duration as a single word, such as `1m30s`.
pub(super) fn format_duration(duration: Duration) -> String {
    format_exact_duration(duration).replace(' ', "")
}

/// Formats an option and its duration with a leading space, or returns an empty string if the option is not set.
fn format_duration_option(name: &str, duration: Option<Duration>) -> String {
    duration.map_or_else(String::new, |duration| format!(" {name} {}", format_duration(duration)))
}

/// Formats a speed, given as an exponent of two, as a factor such as `4` or `1/4`.
fn format_speed(exponent: i32) -> String {
    let factor = 1_u64 << exponent.unsigned_abs().min(63);
    if exponent < 0 { format!("1/{factor}") } else { factor.to_string() }
}

/// Formats a path so that it cannot be mistaken for the keyword `off`.
fn format_path(path: &Path) -> String {
    let text = path.to_string_lossy();
    if text.eq_ignore_ascii_case("off") { quote(&text) } else { quote_if_needed(&text) }
}

/// Formats the path of a script so that it cannot be mistaken for the keywords `again` and `off`.
fn format_script_path(path: &Path) -> String {
    if path.to_string_lossy().eq_ignore_ascii_case("again") { quote("again") } else { format_path(path) }
}

/// Quotes `text` unless it would be parsed as a single bare word.
pub(super) fn quote_if_needed(text: &str) -> String {
    let needs_quotes =
        text.is_empty() || starts_with_quote(text) || text.starts_with("hash:") || text.contains(char::is_whitespace);
    if needs_quotes { quote(text) } else { text.to_owned() }
}

/// Formats one of a shell's arguments as a word of a command. Hex, CIDs and `hash:WORD` keep their meaning.
pub fn format_argument(text: &str) -> String {
    let is_simple = |c: char| c.is_alphanumeric() || "-_./:%".contains(c);
    let is_invalid_hex = text.strip_prefix("0x").is_some_and(|digits| {
        digits.is_empty() || data_encoding::HEXLOWER_PERMISSIVE.decode(digits.as_bytes()).is_err()
    });
    if text.contains(is_unsafe_char) {
        hex(text.as_bytes())
    } else if text.is_empty() || is_invalid_hex || !text.chars().all(is_simple) {
        quote(text)
    } else {
        text.to_owned()
    }
}

fn quote(text: &str) -> String {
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
            assert_eq!(format_key(&Key::new(key), None), expected);
        }
    }
}
