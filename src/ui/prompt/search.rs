//! Reverse incremental search in the command history.

/// The length limit for a search pattern, which is more than is needed to find any line.
const MAX_PATTERN_BYTES: usize = 200;

#[derive(Clone, Debug, Default)]
pub struct HistorySearch {
    /// The text that the line must contain.
    pub pattern: String,
    /// The index of the current match, counted from the newest.
    match_index: usize,
}

impl HistorySearch {
    /// Appends a character to the pattern and returns to the newest match.
    pub(in crate::ui) fn push(&mut self, character: char) {
        if !character.is_control() && self.pattern.len() < MAX_PATTERN_BYTES {
            self.pattern.push(character);
        }
        self.match_index = 0;
    }

    /// Removes the last character of the pattern and returns to the newest match.
    pub(in crate::ui) fn pop(&mut self) {
        self.pattern.pop();
        self.match_index = 0;
    }

    /// Moves to an older match, if there is one. `history` is ordered oldest first.
    pub(in crate::ui) fn select_older_match(&mut self, history: &[String]) {
        if self.matches(history).nth(self.match_index + 1).is_some() {
            self.match_index += 1;
        }
    }

    /// Returns the line that currently matches.
    pub fn current_match<'a>(&self, history: &'a [String]) -> Option<&'a str> {
        self.matches(history).nth(self.match_index)
    }

    fn matches<'a>(&self, history: &'a [String]) -> impl Iterator<Item = &'a str> {
        let newest_first = history.iter().rev().map(String::as_str);
        newest_first.filter(|line| !self.pattern.is_empty() && line.contains(&self.pattern))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn finds_lines_by_substring() {
        let history = ["put a b", "get a", "get b", "help"].map(str::to_owned);
        let mut search = HistorySearch::default();
        assert_eq!(search.current_match(&history), None);

        for character in "get".chars() {
            search.push(character);
        }
        assert_eq!(search.current_match(&history), Some("get b"));

        search.select_older_match(&history);
        search.select_older_match(&history);
        assert_eq!(search.current_match(&history), Some("get a"), "the search stops at the oldest match");

        search.push('x');
        assert_eq!(search.current_match(&history), None);

        search.pop();
        assert_eq!(search.current_match(&history), Some("get b"));
    }
}
