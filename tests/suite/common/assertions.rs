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

/// Returns whether a text has some facts in order, which `…` separates. That leaves the wording between them to the
/// tests of the verdict.
pub(crate) fn has_facts(text: &str, facts: &str) -> bool {
    facts.split('…').try_fold(text, |rest, fact| Some(rest.split_once(fact)?.1)).is_some()
}

#[track_caller]
pub(crate) fn assert_facts(text: &str, facts: &str) {
    assert!(has_facts(text, facts), "expected {facts:?} in:\n{text}");
}

/// Returns the part of a result that is stable across releases.
pub(crate) fn opening_clause(result: &str) -> &str {
    result.split(['.', ',', ';', '(']).next().unwrap_or_default().trim_end()
}
