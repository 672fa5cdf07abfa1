//! Formats timestamps and durations. No other module spells out a duration.

use kadscope_tap::Timestamp;
use std::time::Duration;

const SECONDS_PER_HOUR: u64 = 60 * 60;
const SECONDS_PER_DAY: u64 = 24 * SECONDS_PER_HOUR;

/// Formats the time since the start of the session, e.g. `12:03` or `1:12:03`.
pub fn format_session_time(timestamp: Timestamp) -> String {
    let total_seconds = timestamp.since(Timestamp::default()).as_secs();
    let hours = total_seconds / SECONDS_PER_HOUR;
    let minutes = total_seconds / 60 % 60;
    let seconds = total_seconds % 60;
    if hours > 0 { format!("{hours}:{minutes:02}:{seconds:02}") } else { format!("{minutes:02}:{seconds:02}") }
}

/// Formats a duration with about two significant digits, in at most six columns.
pub fn format_short_duration(elapsed: Duration) -> String {
    let millis = elapsed.as_secs_f64() * 1e3;
    match millis {
        ..9.95 => format!("{millis:.1} ms"),
        ..999.5 => format!("{millis:.0} ms"),
        ..9_950.0 => format!("{:.1} s", millis / 1e3),
        ..60_000.0 => format!("{:.0} s", millis / 1e3),
        _ => format_long_duration(elapsed.as_secs()),
    }
}

/// Formats a number of seconds as whole minutes, hours or days.
pub fn format_long_duration(seconds: u64) -> String {
    if seconds < SECONDS_PER_HOUR {
        format!("{} min", seconds / 60)
    } else if seconds < 2 * SECONDS_PER_DAY {
        format!("{} h", seconds / SECONDS_PER_HOUR)
    } else {
        format!("{} d", seconds / SECONDS_PER_DAY)
    }
}

/// Formats a duration without rounding it, in the syntax of commands and options, such as `1m 30s`.
pub fn format_exact_duration(duration: Duration) -> String {
    humantime::format_duration(duration).to_string()
}

/// Formats a configured interval without rounding it, such as `2 days` or `1 min 30 s`.
pub fn format_interval(interval: Duration) -> String {
    let compact = format_exact_duration(interval);
    let parts = compact.split(' ').map(|part| {
        let (number, unit) = part.split_at(part.find(char::is_alphabetic).unwrap_or(part.len()));
        format!("{number} {}", if unit == "m" { "min" } else { unit })
    });
    parts.collect::<Vec<_>>().join(" ")
}

/// Returns how long ago something was, rounded, so that an idle screen rarely changes. `None` means just now.
pub fn format_age(then: Timestamp, now: Timestamp) -> Option<String> {
    match now.since(then).as_secs() {
        0..5 => None,
        seconds @ 5..60 => Some(format!("{} s", seconds / 5 * 5)),
        seconds => Some(format_long_duration(seconds)),
    }
}

/// Formats an age as `40 s ago` or `just now`.
pub fn format_ago(then: Timestamp, now: Timestamp) -> String {
    format_age(then, now).map_or_else(|| "just now".to_owned(), |age| format!("{age} ago"))
}

/// Formats a countdown as `0:42` or `1:25`, and from an hour on as `47 h`.
pub fn format_countdown(remaining: Duration) -> String {
    match remaining.as_secs() {
        seconds @ ..SECONDS_PER_HOUR => format!("{}:{:02}", seconds / 60, seconds % 60),
        seconds => format_long_duration(seconds),
    }
}
