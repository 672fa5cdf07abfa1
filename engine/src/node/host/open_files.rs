//! The process's limit on open files, which also limits TCP connections.
//!
//! The default is 256 on macOS, and 1,024 for many services on Linux.

/// Enough for the most demanding case, which is a demo network that forms over TCP.
#[cfg(unix)]
const DESIRED_LIMIT: u64 = 65_536;
/// macOS does not grant more than this, even if the hard limit is higher.
#[cfg(unix)]
const MAX_LIMIT_ON_MACOS: u64 = 10_240;

/// The files needed for other purposes than connections: the terminal, the history, a recording and listeners.
const RESERVED_FILES: u64 = 16;

/// Raises the soft limit as far as is useful and allowed.
#[cfg(unix)]
pub fn raise_limit() {
    use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
    let Rlimit { current, maximum } = getrlimit(Resource::Nofile);
    for cap in [DESIRED_LIMIT, MAX_LIMIT_ON_MACOS] {
        let wanted = maximum.map_or(cap, |maximum| maximum.min(cap));
        if current.is_none_or(|current| current >= wanted) {
            return;
        }
        if setrlimit(Resource::Nofile, Rlimit { current: Some(wanted), maximum }).is_ok() {
            return;
        }
    }
}

/// Returns the number of files that this process may open, after raising it. Nodes plan their connections by it.
#[cfg(unix)]
pub fn limit() -> u64 {
    use rustix::process::{Resource, getrlimit};
    static RAISED: std::sync::Once = std::sync::Once::new();
    RAISED.call_once(raise_limit);
    getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX)
}

#[cfg(not(unix))]
pub fn raise_limit() {}

#[cfg(not(unix))]
pub fn limit() -> u64 {
    u64::MAX
}

/// Returns the number of available files divided by `divisor`, clamped to `1..=max`.
pub(in crate::node) fn connection_budget(divisor: u64, max: usize) -> usize {
    let available = limit().saturating_sub(RESERVED_FILES);
    usize::try_from(available / divisor).unwrap_or(usize::MAX).clamp(1, max)
}
