//! Compact formatting of timestamps and durations.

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

/// Converts a count to a float. Counts above `u32::MAX` become `f64::MAX`.
pub fn count_to_f64(count: usize) -> f64 {
    u32::try_from(count).map_or(f64::MAX, f64::from)
}
