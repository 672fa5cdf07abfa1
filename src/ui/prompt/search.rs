//! Searches the history.

/// Maximum bytes of the searched text: longer than needed to find a line.
const MAX_SOUGHT: usize = 200;

#[derive(Clone, Debug, Default)]
pub struct Search {
    /// The text that the line must contain.
    pub sought: String,
    /// Number of matches that are newer than the one found.
    newer: usize,
}

impl Search {
    /// Adds a character to the searched text, or removes the last one.
    pub fn edit(&mut self, change: Option<char>) {
        match change {
            Some(c) if !c.is_control() && self.sought.len() < MAX_SOUGHT => self.sought.push(c),
            Some(_) => {}
            None => _ = self.sought.pop(),
        }
        self.newer = 0;
    }

    /// Moves to an older match, if there is one. The history is oldest first.
    pub fn go_back(&mut self, history: &[String]) {
        let has_older = self.matching(history).nth(self.newer + 1).is_some();
        self.newer += usize::from(has_older);
    }

    /// Returns the line found.
    pub fn found<'a>(&self, history: &'a [String]) -> Option<&'a str> {
        self.matching(history).nth(self.newer)
    }

    fn matching<'a>(&self, history: &'a [String]) -> impl Iterator<Item = &'a str> {
        let newest_first = history.iter().rev().map(String::as_str);
        newest_first.filter(|line| !self.sought.is_empty() && line.contains(&self.sought))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn line_is_found_by_what_it_contains() {
        let history = ["put a b", "get a", "get b", "help"].map(str::to_owned);
        let mut search = Search::default();
        assert_eq!(search.found(&history), None);
        "get".chars().for_each(|c| search.edit(Some(c)));
        assert_eq!(search.found(&history), Some("get b"));
        search.go_back(&history);
        search.go_back(&history);
        assert_eq!(search.found(&history), Some("get a"), "the search stops at the oldest match");
        search.edit(Some('x'));
        assert_eq!(search.found(&history), None);
        search.edit(None);
        assert_eq!(search.found(&history), Some("get b"));
    }
}
