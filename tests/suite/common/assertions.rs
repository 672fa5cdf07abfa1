//! Assertions on text that print the actual text when they fail.

#[track_caller]
pub(crate) fn assert_contains(text: &str, expected: &str) {
    assert!(text.contains(expected), "expected to find {expected:?} in:\n{text}");
}

#[track_caller]
pub(crate) fn assert_not_contains(text: &str, unexpected: &str) {
    assert!(!text.contains(unexpected), "did not expect to find {unexpected:?} in:\n{text}");
}

#[track_caller]
pub(crate) fn assert_starts_with(text: &str, prefix: &str) {
    assert!(text.starts_with(prefix), "expected the prefix {prefix:?} in:\n{text}");
}

#[track_caller]
pub(crate) fn assert_ends_with(text: &str, suffix: &str) {
    assert!(text.ends_with(suffix), "expected the suffix {suffix:?} in:\n{text}");
}
