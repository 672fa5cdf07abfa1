//! Measures the memory use of processes, for benchmarks.

use std::fs;

/// Returns the resident memory of this process in kB, or 0 on systems without `/proc`.
pub(crate) fn resident_memory_kb() -> usize {
    process_resident_memory_kb("self")
}

/// Returns the resident memory of the process `pid` in kB, or 0 if it cannot be read.
pub(crate) fn process_resident_memory_kb(pid: &str) -> usize {
    let status = fs::read_to_string(format!("/proc/{pid}/status")).unwrap_or_default();
    status
        .lines()
        .find_map(|line| line.strip_prefix("VmRSS:"))
        .and_then(|value| value.split_whitespace().next())
        .and_then(|kilobytes| kilobytes.parse().ok())
        .unwrap_or(0)
}
