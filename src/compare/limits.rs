//! The limits and reserved names that variables have to respect.

/// Limit on the combinations. With the default of 20 runs each, this many already take hours.
pub(super) const MAX_COMBINATIONS: usize = 1_000;

/// The built-in columns of the CSV output. Each is also a field of the JSON output.
///
/// New columns go at the end, because scripts may select columns by position.
pub(super) const CSV_COLUMNS: [&str; 15] = [
    "nodes",
    "k",
    "alpha",
    "latency_ms",
    "runs",
    "ok",
    "rate_low",
    "rate_high",
    "requests",
    "failed",
    "steps",
    "median_ms",
    "p90_ms",
    "disjoint_paths",
    "own_copy",
];

/// The name of the built-in placeholder, which is a different key in each run.
pub(super) const WORD: &str = "word";

pub(super) fn is_valid_name(name: &str) -> bool {
    name.starts_with(char::is_alphabetic) && name.chars().all(|c| c.is_alphanumeric() || matches!(c, '_' | '-'))
}
