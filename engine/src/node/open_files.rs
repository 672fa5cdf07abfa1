//! The limit of open files; each TCP connection is one. macOS allows 256 unless a program asks for more, many services
//! on Linux 1,024.

/// As many files as are of use: those of a demo network that forms over TCP.
#[cfg(unix)]
const MOST: u64 = 65_536;
/// The most that macOS grants, even if its hard limit is higher.
#[cfg(unix)]
const MOST_ON_MACOS: u64 = 10_240;

/// Files that the program opens for itself: the terminal, its history, a recording, listeners.
const OWN: u64 = 16;

/// Raises this program's limit as far as the system allows.
#[cfg(unix)]
pub fn raise_limit() {
    use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
    let Rlimit { current, maximum } = getrlimit(Resource::Nofile);
    for most in [MOST, MOST_ON_MACOS] {
        let wanted = maximum.map_or(most, |maximum| maximum.min(most));
        let raised = Rlimit { current: Some(wanted), maximum };
        if current.is_none_or(|current| current >= wanted) || setrlimit(Resource::Nofile, raised).is_ok() {
            return;
        }
    }
}

/// Returns how many files this program may open.
#[cfg(unix)]
pub fn limit() -> u64 {
    use rustix::process::{Resource, getrlimit};
    getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX)
}

#[cfg(not(unix))]
pub fn raise_limit() {}

#[cfg(not(unix))]
pub fn limit() -> u64 {
    u64::MAX
}

/// Returns how many connections may use one of so many equal `parts` of the files: at most `most`, at least one.
pub(super) fn share(parts: u64, most: usize) -> usize {
    usize::try_from(limit().saturating_sub(OWN) / parts).unwrap_or(usize::MAX).clamp(1, most)
}
