//! The time of day, which may be set at any time, and its form in this machine's time zone. Durations never use it.

use std::{
    env, fs,
    path::PathBuf,
    sync::OnceLock,
    time::{Duration, SystemTime},
};

use jiff::{Timestamp, ToSpan as _, Zoned, civil::Date, tz::TimeZone};

/// Tests cannot set this machine's clock. They name a file with the seconds by which the time of day is wrong.
const TEST_VARIABLE: &str = "KADSCOPE_TEST_CLOCK";

/// Returns the current time of day.
pub fn now() -> SystemTime {
    static SET_BY: OnceLock<Option<PathBuf>> = OnceLock::new();
    let now = SystemTime::now();
    let Some(file) = SET_BY.get_or_init(|| env::var_os(TEST_VARIABLE).map(PathBuf::from)) else { return now };
    let seconds: i64 = fs::read_to_string(file).ok().and_then(|text| text.trim().parse().ok()).unwrap_or(0);
    let by = Duration::from_secs(seconds.unsigned_abs());
    if seconds < 0 { now - by } else { now + by }
}

/// Returns date, time and zone: `2026-03-01 14:05:09 +01:00`.
pub fn date_and_time(time: SystemTime) -> String {
    local(time).strftime("%Y-%m-%d %H:%M:%S %:z").to_string()
}

/// Returns only the time: `14:05:09`.
pub fn clock(time: SystemTime) -> String {
    local(time).strftime("%H:%M:%S").to_string()
}

/// Returns the latest moment up to `end` at which the clock shows this time since midnight.
pub fn latest(since_midnight: Duration, end: SystemTime) -> Option<SystemTime> {
    let day = local(end).date();
    let seconds = i64::try_from(since_midnight.as_secs()).ok()?;
    let on = |day: Date| day.at(0, 0, 0, 0).checked_add(seconds.seconds()).ok()?.to_zoned(TimeZone::system()).ok();
    let today = SystemTime::from(on(day)?.timestamp());
    if today <= end { Some(today) } else { on(day.yesterday().ok()?).map(|then| then.timestamp().into()) }
}

/// Returns whether this machine's zone is unknown, so that all times are in UTC. Small containers have no zone files.
pub fn is_zone_unknown() -> bool {
    TimeZone::system().is_unknown()
}

fn local(time: SystemTime) -> Zoned {
    Timestamp::try_from(time).unwrap_or_default().to_zoned(TimeZone::system())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn time_has_date_and_zone() {
        let text = date_and_time(SystemTime::UNIX_EPOCH + Duration::from_secs(86_400));
        assert_eq!(text.len(), "1970-01-02 00:00:00 +00:00".len(), "{text}");
        assert!(text.contains(&clock(SystemTime::UNIX_EPOCH)), "{text}");
    }

    #[test]
    fn time_of_day_is_in_last_24_hours() {
        let end = SystemTime::UNIX_EPOCH + Duration::from_secs(1_750_000_000);
        for hour in 0..24 {
            let then = latest(Duration::from_secs(hour * 3_600), end).expect("there is one");
            assert_eq!(clock(then), format!("{hour:02}:00:00"));
            assert!(end.duration_since(then).expect("before") <= Duration::from_secs(25 * 3_600));
        }
    }
}
