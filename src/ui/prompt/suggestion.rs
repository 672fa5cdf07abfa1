//! The suggestion while typing: the rest of a line, shown behind the cursor until a key takes it.

use super::Prompt;
use kadscope_engine::command::{Known, complete, hint};

impl Prompt {
    /// Returns what would complete the line: the latest line of the history that begins with it, or else the word at the
    /// cursor as the commands have it.
    pub fn suggestion(&self) -> Option<String> {
        let line = self.line();
        let is_typing = self.cursor() == line.len() && self.recalled.is_none();
        if line.trim().is_empty() || !is_typing || self.error.is_some() || !self.candidates.is_empty() {
            return None;
        }
        self.earlier_rest(line).or_else(|| command_rest(line))
    }

    /// Returns the rest of an earlier line, unless its first word was mistyped.
    fn earlier_rest(&self, line: &str) -> Option<String> {
        let mut rests = self.history.iter().rev().filter_map(|earlier| Some((earlier, earlier.strip_prefix(line)?)));
        let (_, rest) = rests.find(|(earlier, rest)| !rest.is_empty() && hint(earlier).is_some())?;
        Some(rest.to_owned())
    }
}

/// Returns the rest of a command's name, or of a word that its argument may be.
fn command_rest(line: &str) -> Option<String> {
    let known = Known { keys: &mut std::iter::empty(), peers: &mut std::iter::empty() };
    let found = complete(line, line.len(), known);
    let typed = line.get(found.at).filter(|typed| !typed.is_empty())?;
    let mut rests = found.candidates.iter().filter_map(|candidate| candidate.word.strip_prefix(typed));
    rests.next().filter(|rest| !rest.is_empty()).map(str::to_owned)
}
