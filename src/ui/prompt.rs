//! The command line: editing (tui-input), history, completion, suggestions and errors. It reads and writes no files.

mod search;

pub use search::Search;

use std::{collections::VecDeque, ops::Range};

use tui_input::{Input, InputRequest};

use kadscope_engine::command::{Candidate, Known, Meaning, ParseError, complete, has_command, hint};

/// Maximum bytes of a line. Values of kad's limit, 65 KiB, are hardly ever typed, and each key press costs time in
/// proportion to the line's length.
pub const MAX_LINE: usize = 64 * 1024;
/// Lines kept in the history: weeks of typing, and a file that loads instantly.
pub const MAX_HISTORY: usize = 1_000;

#[derive(Clone, Debug, Default)]
pub struct Prompt {
    pub input: Input,
    /// What was wrong with the line when it was submitted; cleared by the next change.
    pub error: Option<ParseError>,
    /// The line that was last looked at, and how its word was understood. That may take a look at a million nodes.
    pub understood: (String, Option<Meaning>),
    /// Whether the line was rejected, and nothing was typed since.
    refused: bool,
    /// The candidates that Tab offered last.
    pub candidates: Vec<Candidate>,
    /// The candidate that is in the line.
    pub candidate: Option<usize>,
    /// Byte range of the word that the next candidate replaces.
    pub completing: Range<usize>,
    /// Earlier lines, oldest first.
    pub history: Vec<String>,
    /// Lines of the history that are not saved yet.
    pub unsaved: Vec<String>,
    /// The line of the history that is shown, counted from the end; `None` while a new one is typed.
    pub recalled: Option<usize>,
    /// What was typed before the history was shown; it comes back after the latest line.
    pub draft: String,
    pub search: Search,
    /// Further pasted lines: each appears when the one before it is submitted.
    pub pasted: VecDeque<String>,
}

impl Prompt {
    /// Returns an empty line with this history, oldest first.
    pub fn with_history(mut history: Vec<String>) -> Self {
        history.drain(..history.len().saturating_sub(MAX_HISTORY));
        Self { history, ..Self::default() }
    }

    pub fn line(&self) -> &str {
        self.input.value()
    }

    pub fn is_empty(&self) -> bool {
        self.line().is_empty()
    }

    /// Returns the cursor's position as a byte index into the line.
    pub fn cursor(&self) -> usize {
        self.line().char_indices().nth(self.input.cursor()).map_or(self.line().len(), |(at, _)| at)
    }

    /// Changes the text or moves the cursor; beyond the end of the line, takes the suggestion. Returns `false` if the text would be too long.
    pub fn edit(&mut self, request: InputRequest) -> bool {
        if let (InputRequest::GoToNextChar | InputRequest::GoToEnd, Some(rest)) = (request, self.suggestion()) {
            return self.paste(&rest);
        }
        match request {
            InputRequest::InsertChar(c) if c.is_control() => return true,
            InputRequest::InsertChar(c) if self.refused && c.is_alphabetic() => self.start_new_line(),
            InputRequest::InsertChar(c) if self.line().len() + c.len_utf8() > MAX_LINE => return false,
            InputRequest::Yank => {
                let mut longer = self.input.clone(); // only the input knows how long the cut text is
                longer.handle(request);
                if longer.value().len() > MAX_LINE {
                    return false;
                }
            }
            _ => {}
        }
        self.settle();
        self.refused = false;
        if self.input.handle(request).is_some_and(|changed| changed.value) {
            self.changed();
        }
        true
    }

    /// Inserts text; of several lines only the first, while the others wait. Tabs become spaces; other control
    /// characters and byte-order marks are dropped. Returns `false` if the text would be too long; then nothing is
    /// inserted.
    pub fn paste(&mut self, text: &str) -> bool {
        let is_dropped = |c: char| c.is_control() || c == '\u{feff}';
        let plain = |line: &str| line.replace('\t', " ").replace(is_dropped, "");
        let is_one = !text.trim_end().contains(['\r', '\n']);
        let mut lines: VecDeque<String> = if is_one {
            VecDeque::from([plain(text)])
        } else {
            let is_kept = |line: &String| if self.is_empty() { has_command(line) } else { !line.trim().is_empty() };
            text.split(['\r', '\n']).map(plain).filter(is_kept).collect()
        };
        let Some(first) = lines.pop_front() else { return true };
        if self.refused && first.starts_with(char::is_alphabetic) {
            self.start_new_line();
        }
        if self.line().len() + first.len() > MAX_LINE || lines.iter().any(|line| line.len() > MAX_LINE) {
            return false;
        }
        let cursor = self.cursor();
        self.settle();
        self.changed();
        self.replace(cursor..cursor, &first);
        self.pasted.extend(lines);
        true
    }

    /// Clears the line, its error and further pasted lines.
    pub fn clear(&mut self) {
        self.replace_line("");
        self.pasted.clear();
    }

    /// Takes the line and adds it to the history. If more lines were pasted, the next one appears.
    pub fn submit(&mut self) -> String {
        let line = self.line().trim().to_owned();
        let next = self.pasted.pop_front().unwrap_or_default();
        self.replace_line(&next);
        self.remember(&line);
        line
    }

    fn replace_line(&mut self, line: &str) {
        self.set(line);
        self.settle();
        self.changed();
        self.refused = false;
    }

    /// Clears a rejected line, since the user types a new one; it stays in the history.
    fn start_new_line(&mut self) {
        let line = self.line().trim().to_owned();
        self.replace_line(""); // further pasted lines still wait
        self.remember(&line);
    }

    /// Adds a line to the history, unless it repeats the last one.
    pub fn remember(&mut self, line: &str) {
        if !line.is_empty() && self.history.last().is_none_or(|last| last != line) {
            self.history.push(line.to_owned());
            self.unsaved.push(line.to_owned());
            self.history.drain(..self.history.len().saturating_sub(MAX_HISTORY));
        }
    }

    /// Keeps a rejected line for correction, with the cursor after the wrong word. Typing a letter starts a new line,
    /// since every command begins with one; anything else edits this line.
    pub fn refuse(&mut self, error: ParseError) {
        self.settle();
        let cursor = self.line().get(..error.at.end).map_or(usize::MAX, |before| before.chars().count());
        self.input.handle(InputRequest::SetCursor(cursor));
        self.error = Some(error);
        self.refused = true;
    }

    /// Replaces the line by the one that the search found.
    pub fn take_found(&mut self) {
        if let Some(line) = self.search.found(&self.history).map(str::to_owned) {
            self.replace_line(&line);
        }
    }

    /// Shows the previous line of the history.
    pub fn earlier(&mut self) {
        let older = self.recalled.map_or(0, |shown| shown + 1);
        if older >= self.history.len() {
            return;
        }
        if self.recalled.is_none() {
            self.draft = self.line().to_owned();
        }
        self.recall(Some(older));
    }

    /// Shows the next line of the history; after the latest, what was typed before.
    pub fn later(&mut self) {
        if let Some(shown) = self.recalled {
            self.recall(shown.checked_sub(1));
        }
    }

    fn recall(&mut self, shown: Option<usize>) {
        let line = match shown {
            Some(shown) => self.history.iter().rev().nth(shown).cloned().unwrap_or_default(),
            None => std::mem::take(&mut self.draft),
        };
        self.set(&line);
        self.settle();
        self.error = None;
        self.recalled = shown;
    }

    /// Returns what would complete the line: the latest line of the history that begins with it, or else the word at the
    /// cursor as the commands have it. It is shown behind the cursor until a key takes it.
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

    /// Completes the word under the cursor as far as it is unambiguous. Called again, it inserts one candidate after
    /// another.
    pub fn complete(&mut self, known: Known<'_>) {
        if !self.candidates.is_empty() {
            return self.put_candidate(self.candidate.map_or(0, |chosen| (chosen + 1) % self.candidates.len()));
        }
        let found = complete(self.line(), self.cursor(), known);
        self.completing = found.at.clone();
        match found.candidates.as_slice() {
            [] => {}
            [only] => {
                let blank = if found.at.end == self.line().len() { " " } else { "" };
                let word = format!("{}{blank}", only.word);
                self.put(&word);
            }
            [first, others @ ..] => {
                let common = others.iter().fold(first.word.as_str(), |common, other| common_start(common, &other.word));
                if common.len() > found.at.len() && common.starts_with(&self.line()[found.at]) {
                    let common = common.to_owned();
                    self.put(&common);
                }
                self.candidates = found.candidates;
            }
        }
    }

    /// Hides the candidates.
    pub fn settle(&mut self) {
        self.candidate = None;
        self.candidates.clear();
    }

    /// Inserts the previous candidate.
    pub fn complete_back(&mut self) {
        let last = self.candidates.len().saturating_sub(1);
        self.put_candidate(self.candidate.and_then(|chosen| chosen.checked_sub(1)).unwrap_or(last));
    }

    /// Inserts this candidate, if it is offered.
    pub fn put_candidate(&mut self, nth: usize) {
        if let Some(word) = self.candidates.get(nth).map(|candidate| candidate.word.clone()) {
            self.put(&word);
            self.candidate = Some(nth);
        }
    }

    /// Replaces the word that is being completed.
    fn put(&mut self, word: &str) {
        if self.line().len() - self.completing.len() + word.len() > MAX_LINE {
            return;
        }
        self.changed();
        let at = self.completing.clone();
        self.completing = at.start..at.start + word.len();
        self.replace(at, word);
    }

    /// Replaces a part of the text, and puts the cursor after it.
    fn replace(&mut self, at: Range<usize>, with: &str) {
        let line = self.line();
        let before = format!("{}{with}", &line[..at.start]);
        let cursor = before.chars().count();
        let line = before + &line[at.end..];
        self.set(&line);
        self.input.handle(InputRequest::SetCursor(cursor));
    }

    /// Sets the text and puts the cursor at its end; Ctrl-Y can still insert what was cut.
    fn set(&mut self, line: &str) {
        self.input = std::mem::take(&mut self.input).with_value(line.to_owned());
    }

    fn changed(&mut self) {
        self.error = None;
        self.recalled = None;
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

fn common_start<'a>(a: &'a str, b: &str) -> &'a str {
    let end = a.char_indices().zip(b.chars()).find(|((_, a), b)| a != b).map(|((at, _), _)| at);
    &a[..end.unwrap_or(a.len().min(b.len()))]
}

#[cfg(test)]
mod tests;
