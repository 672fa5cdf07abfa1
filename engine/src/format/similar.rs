//! Finds the word that a user probably meant.

/// Words of at least this many characters may contain two typos. Shorter words may contain only one.
const MIN_CHARS_FOR_TWO_TYPOS: usize = 6;

/// Returns the known word that `word` is most likely a misspelling of, ignoring case. Of equally close words, the first
/// one wins.
pub fn find_similar<'a>(word: &str, known: impl IntoIterator<Item = &'a str>) -> Option<&'a str> {
    let length = word.chars().count();
    let max_typos = if length < MIN_CHARS_FOR_TWO_TYPOS { 1 } else { 2 };
    let word = word.to_lowercase();

    known
        .into_iter()
        // Comparing the lengths first keeps a very long word cheap.
        .filter(|candidate| candidate.chars().count().abs_diff(length) <= max_typos)
        .map(|candidate| (strsim::osa_distance(&candidate.to_lowercase(), &word), candidate))
        .filter(|(typos, _)| *typos <= max_typos)
        .min_by_key(|(typos, _)| *typos)
        .map(|(_, candidate)| candidate)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn longer_words_may_have_more_typos() {
        let known = ["get", "put", "buckets"];
        for (word, expected) in [("GTE", Some("get")), ("gxx", None), ("bukcts", Some("buckets")), ("bxxxets", None)] {
            assert_eq!(find_similar(word, known), expected, "{word}");
        }
    }
}
