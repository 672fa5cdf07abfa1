//! Wall-clock time, and its representation in the local time zone.
//!
//! The system clock can be adjusted at any moment, so it must never be used to measure durations.

use std::{
    env, fs,
    path::PathBuf,
    sync::LazyLock,
    time::{Duration, SystemTime},
};

use jiff::{Timestamp, ToSpan as _, ZonedDateTime, civil::Date, tz::TimeZone};

/// A file that contains an offset in seconds to add to the system clock, which tests use because they cannot set it.
static TEST_OFFSET_FILE: LazyLock<Option<PathBuf>> =
    LazyLock::new(|| env::var_os("KADSCOPE_TEST_CLOCK").map(PathBuf::from));

/// Returns the current wall-clock time.
pub fn now() -> SystemTime {
    let now = SystemTime::now();
    let Some(path) = &*TEST_OFFSET_FILE else { return now };

    let offset_seconds: i64 = fs::read_to_string(path).ok().and_then(|text| text.trim().parse().ok()).unwrap_or(0);
    let offset = Duration::from_secs(offset_seconds.unsigned_abs());
    if offset_seconds < 0 { now - offset } else { now + offset }
}

/// Formats the local date, time and UTC offset, as in `2026-03-01 14:05:09 +01:00`.
pub fn format_date_time(time: SystemTime) -> String {
    to_local(time).strftime("%Y-%m-%d %H:%M:%S %:z").to_string()
}

/// Formats the local time without its date, as in `14:05:09`.
pub fn format_time(time: SystemTime) -> String {
    to_local(time).strftime("%H:%M:%S").to_string()
}

/// Returns the last moment, no later than `end`, at which the local clock showed `since_midnight`.
pub fn latest_occurrence(since_midnight: Duration, end: SystemTime) -> Option<SystemTime> {
    let date = to_local(end).date();
    let on_same_day = from_local(date, since_midnight)?;
    if on_same_day <= end {
        return Some(on_same_day);
    }
    from_local(date.yesterday().ok()?, since_midnight)
}

/// Returns `true` if the local time zone is unknown, so that all times are shown in UTC.
///
/// This is common in minimal containers, which have no time zone database.
pub fn is_zone_unknown() -> bool {
    TimeZone::system().is_unknown()
}

fn to_local(time: SystemTime) -> ZonedDateTime {
    Timestamp::try_from(time).unwrap_or_default().to_zoned_datetime(TimeZone::system())
}

/// Returns the moment on `date` at which the local clock shows `since_midnight`.
fn from_local(date: Date, since_midnight: Duration) -> Option<SystemTime> {
    let seconds = i64::try_from(since_midnight.as_secs()).ok()?;
    let civil_time = date.at(0, 0, 0, 0).checked_add(seconds.seconds()).ok()?;
    let zoned = civil_time.to_zoned_datetime(TimeZone::system()).ok()?;
    zoned.timestamp().try_into().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn time_has_date_and_zone() {
        let text = format_date_time(SystemTime::UNIX_EPOCH + Duration::from_hours(24));
        assert_eq!(text.len(), "1970-01-02 00:00:00 +00:00".len(), "{text}");
        assert!(text.contains(&format_time(SystemTime::UNIX_EPOCH)), "{text}");
    }

    #[test]
    fn latest_occurrence_is_within_last_day() {
        let end = SystemTime::UNIX_EPOCH + Duration::from_secs(1_750_000_000);
        for hour in 0..24 {
            let occurrence =
                latest_occurrence(Duration::from_secs(hour * 3_600), end).expect("the time occurs every day");
            assert_eq!(format_time(occurrence), format!("{hour:02}:00:00"));

            // A day has 25 hours when daylight saving time ends.
            let age = end.duration_since(occurrence).expect("the time is not after the end");
            assert!(age <= Duration::from_hours(25), "{age:?}");
        }
    }
}
