//! The command line, with editing, history, completion, suggestions and error display.
//!
//! Editing is delegated to `tui-input`. This module does no file I/O.

mod search;
mod typing;

pub use search::HistorySearch;

use std::{
    collections::{HashSet, VecDeque},
    mem,
    ops::Range,
};

use tui_input::{Input, InputRequest};

use kadscope_engine::command::{
    Candidate, CompletionSources, Interpretation, ParseError, command_for_line, complete, has_command,
};
use kadscope_engine::dht::Timestamp;

/// The length limit for a line. Each key press takes time proportional to the line's length, and hardly anyone types a
/// value that reaches kad's limit of 65 KiB.
pub const MAX_PROMPT_BYTES: usize = 64 * 1024;
/// The maximum number of lines in the history. This covers weeks of use, and the file still loads instantly.
pub const MAX_HISTORY_LINES: usize = 1_000;

const BYTE_ORDER_MARK: char = '\u{feff}';

/// A submitted line that could not be parsed.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct RefusedLine {
    pub line: String,
    pub error: ParseError,
    pub at: Timestamp,
}

/// The state of the command line.
#[derive(Clone, Debug, Default)]
pub struct Prompt {
    pub input: Input,
    /// The line that was just refused, with its error. It is shown above the prompt until the user moves on, for
    /// example by submitting another line or pressing Esc.
    pub refused: Option<RefusedLine>,
    /// The refused lines in the history, which are not worth suggesting.
    invalid_lines: HashSet<String>,
    /// How the key or peer in `interpreted_line` is interpreted. This is cached because resolving a peer's name may
    /// scan a million nodes.
    interpretation: Option<Interpretation>,
    interpreted_line: String,
    /// Whether the current line came from `queued_lines`. If so, recalling a history line puts it back in the queue.
    is_from_queue: bool,
    /// The completion candidates that are currently offered.
    pub candidates: Vec<Candidate>,
    /// The index of the candidate that is inserted in the line.
    pub selected_candidate: Option<usize>,
    /// The byte range of the word that the next candidate replaces.
    pub completion_range: Range<usize>,
    /// Previously submitted lines, oldest first.
    pub history: Vec<String>,
    /// History lines that have not been saved yet.
    pub(super) unsaved_history: Vec<String>,
    /// The index of the recalled history line, counted from the newest. This is `None` while a new line is typed.
    pub history_index: Option<usize>,
    /// The text that was typed before browsing the history. Moving past the newest line restores it.
    pub draft: String,
    pub search: HistorySearch,
    /// The remaining lines of a paste. Each appears once the line before it is submitted.
    pub queued_lines: VecDeque<String>,
}

impl Prompt {
    /// Creates an empty prompt with the given history, oldest line first.
    pub(super) fn with_history(mut history: Vec<String>) -> Self {
        truncate_history(&mut history);
        Self { history, ..Self::default() }
    }

    pub fn line(&self) -> &str {
        self.input.value()
    }

    pub fn is_empty(&self) -> bool {
        self.line().is_empty()
    }

    /// Returns how the key or peer in the line is interpreted.
    pub fn interpretation(&self) -> Option<&Interpretation> {
        self.interpretation.as_ref()
    }

    /// Interprets the line again if it has changed.
    pub(super) fn refresh_interpretation(&mut self, interpret: impl FnOnce(&str) -> Option<Interpretation>) {
        if self.interpreted_line != self.line() {
            self.interpreted_line = self.line().to_owned();
            self.interpretation = interpret(&self.interpreted_line);
        }
    }

    /// Returns the cursor's position as a byte index into the line.
    pub fn cursor(&self) -> usize {
        self.line().char_indices().nth(self.input.cursor()).map_or(self.line().len(), |(offset, _)| offset)
    }

    /// Edits the text or moves the cursor. Moving past the end of the line accepts the suggestion.
    ///
    /// Returns `false` if the line would become too long.
    pub(super) fn edit(&mut self, request: InputRequest) -> bool {
        if matches!(request, InputRequest::GoToNextChar | InputRequest::GoToEnd)
            && let Some(suggestion) = self.suggestion()
        {
            return self.paste(&suggestion);
        }

        match request {
            InputRequest::InsertChar(character) if character.is_control() => return true,
            InputRequest::InsertChar(character) if self.line().len() + character.len_utf8() > MAX_PROMPT_BYTES => {
                return false;
            }
            InputRequest::Yank => {
                // `Input` does not expose its yank buffer, so try the edit on a copy.
                let mut preview = self.input.clone();
                preview.handle(request);
                if preview.value().len() > MAX_PROMPT_BYTES {
                    return false;
                }
            }
            _ => {}
        }

        self.dismiss_completion();
        if self.input.handle(request).is_some_and(|change| change.value) {
            self.history_index = None;
        }
        true
    }

    /// Inserts the first line of `text` and queues the others.
    ///
    /// Tabs become spaces, and other control characters and byte-order marks are dropped. If a line would become too
    /// long, this inserts nothing and returns `false`.
    pub(super) fn paste(&mut self, text: &str) -> bool {
        let mut lines = self.split_pasted_text(text);
        let Some(first) = lines.pop_front() else { return true };

        if self.line().len() + first.len() > MAX_PROMPT_BYTES || lines.iter().any(|line| line.len() > MAX_PROMPT_BYTES)
        {
            return false;
        }

        let cursor = self.cursor();
        self.dismiss_completion();
        self.history_index = None;
        self.replace_range(cursor..cursor, &first);
        self.queued_lines.extend(lines);
        true
    }

    /// Splits pasted text into sanitized lines. Blank lines of a multi-line paste are dropped, and so are comments if
    /// the prompt is empty.
    fn split_pasted_text(&self, text: &str) -> VecDeque<String> {
        let is_multiline = text.trim_end().contains(['\r', '\n']);
        if !is_multiline {
            return VecDeque::from([sanitize_pasted_line(text)]);
        }

        let should_keep = |line: &String| if self.is_empty() { has_command(line) } else { !line.trim().is_empty() };
        text.split(['\r', '\n']).map(sanitize_pasted_line).filter(should_keep).collect()
    }

    /// Clears the line, its error and any queued lines.
    pub(super) fn clear(&mut self) {
        self.queued_lines.clear();
        self.refused = None;
        self.show_next_line();
    }

    /// Takes the line and adds it to the history. The next queued line, if any, replaces it.
    pub(super) fn submit(&mut self) -> String {
        let line = self.line().trim().to_owned();
        self.refused = None;
        self.invalid_lines.remove(&line);
        self.show_next_line();
        self.add_to_history(&line);
        line
    }

    fn replace_line(&mut self, line: &str) {
        self.set_text(line);
        self.dismiss_completion();
        self.history_index = None;
    }

    fn show_next_line(&mut self) {
        let next = self.queued_lines.pop_front();
        self.is_from_queue = next.is_some();
        self.replace_line(&next.unwrap_or_default());
    }

    /// Saves the current line before a history line replaces it. A line from `queued_lines` returns to that queue, and
    /// any other line becomes the `draft`.
    fn set_line_aside(&mut self) {
        self.draft = self.line().to_owned();
        if mem::take(&mut self.is_from_queue) && !self.is_empty() {
            self.queued_lines.push_front(mem::take(&mut self.draft));
        }
    }

    /// Adds a line to the history, unless it repeats the last one.
    pub(super) fn add_to_history(&mut self, line: &str) {
        if !line.is_empty() && self.history.last().is_none_or(|last| last != line) {
            self.history.push(line.to_owned());
            self.unsaved_history.push(line.to_owned());
            truncate_history(&mut self.history);
        }
    }

    /// Refuses the current line and shows `error`. The line still goes to the history, so that the user can correct it.
    pub(super) fn reject(&mut self, mut error: ParseError, at: Timestamp) {
        if error.recommends_pages {
            error.message.push_str(crate::report::key_names::PAGE_KEYS_HINT);
        }
        let line = self.line().to_owned();
        self.submit();
        self.invalid_lines.insert(line.trim().to_owned());
        self.refused = Some(RefusedLine { line, error, at });
    }

    /// Replaces the line with the current match of the history search.
    pub(super) fn accept_search_match(&mut self) {
        if let Some(line) = self.search.current_match(&self.history).map(str::to_owned) {
            self.set_line_aside();
            self.replace_line(&line);
        }
    }

    /// Shows the previous line of the history.
    pub(super) fn history_previous(&mut self) {
        let older = self.history_index.map_or(0, |index| index + 1);
        if older >= self.history.len() {
            return;
        }
        if self.history_index.is_none() {
            self.set_line_aside();
        }
        self.recall(Some(older));
    }

    /// Shows the next line of the history, or the draft after the newest line.
    pub(super) fn history_next(&mut self) {
        if let Some(index) = self.history_index {
            self.recall(index.checked_sub(1));
        }
    }

    fn recall(&mut self, index: Option<usize>) {
        let line = match index {
            Some(index) => self.history.iter().rev().nth(index).cloned().unwrap_or_default(),
            None if self.draft.is_empty() => return self.show_next_line(),
            None => mem::take(&mut self.draft),
        };
        self.set_text(&line);
        self.dismiss_completion();
        self.history_index = index;
    }

    /// Returns the text to suggest after the cursor.
    ///
    /// This is the rest of the newest history line with the same prefix, or else the rest of a command name or keyword.
    pub fn suggestion(&self) -> Option<String> {
        let line = self.line();
        let is_typing = self.cursor() == line.len() && self.history_index.is_none();
        if line.trim().is_empty() || !is_typing || !self.candidates.is_empty() {
            return None;
        }
        // If the line already names a command, Enter runs that command, so the suggestion must not turn it into
        // another.
        let typed = command_for_line(line).map(|spec| spec.name);
        let keeps_command = |rest: &String| {
            typed.is_none_or(|name| command_for_line(&format!("{line}{rest}")).is_some_and(|spec| spec.name == name))
        };
        let own_name = || Some(typed?.strip_prefix(line)?.to_owned()).filter(|rest| !rest.is_empty());
        self.suggest_from_history(line)
            .filter(keeps_command)
            .or_else(own_name)
            .or_else(|| suggest_from_commands(line).filter(keeps_command))
    }

    /// Returns the rest of the newest history line that starts with `prefix`, skipping lines with an unknown command.
    fn suggest_from_history(&self, prefix: &str) -> Option<String> {
        self.history.iter().rev().find_map(|entry| {
            let rest = entry.strip_prefix(prefix)?;
            (!rest.is_empty() && command_for_line(entry).is_some() && !self.invalid_lines.contains(entry))
                .then(|| rest.to_owned())
        })
    }

    /// Completes the word under the cursor as far as it is unambiguous. Further calls cycle through the candidates.
    pub(super) fn complete(&mut self, sources: CompletionSources<'_>) {
        if !self.candidates.is_empty() {
            let next = self.selected_candidate.map_or(0, |index| (index + 1) % self.candidates.len());
            self.select_candidate(next);
            return;
        }

        let completion = complete(self.line(), self.cursor(), sources);
        self.completion_range = completion.span.clone();
        match completion.candidates.as_slice() {
            [] => {}
            [only] => {
                let separator = if completion.span.end == self.line().len() { " " } else { "" };
                let word = format!("{}{separator}", only.word);
                self.insert_completion(&word);
            }
            [first, others @ ..] => {
                let common =
                    others.iter().fold(first.word.as_str(), |common, other| common_prefix(common, &other.word));
                if common.len() > completion.span.len() && common.starts_with(&self.line()[completion.span]) {
                    let common = common.to_owned();
                    self.insert_completion(&common);
                }
                self.candidates = completion.candidates;
            }
        }
    }

    /// Hides the candidates.
    pub(super) fn dismiss_completion(&mut self) {
        self.selected_candidate = None;
        self.candidates.clear();
    }

    /// Inserts the previous candidate.
    pub(super) fn complete_previous(&mut self) {
        let last = self.candidates.len().saturating_sub(1);
        let previous = self.selected_candidate.and_then(|index| index.checked_sub(1)).unwrap_or(last);
        self.select_candidate(previous);
    }

    /// Inserts the candidate at `index`, if there is one.
    pub(super) fn select_candidate(&mut self, index: usize) {
        if let Some(word) = self.candidates.get(index).map(|candidate| candidate.word.clone()) {
            self.insert_completion(&word);
            self.selected_candidate = Some(index);
        }
    }

    /// Replaces the word that is being completed.
    fn insert_completion(&mut self, word: &str) {
        if self.line().len() - self.completion_range.len() + word.len() > MAX_PROMPT_BYTES {
            return;
        }

        self.history_index = None;
        let range = self.completion_range.clone();
        self.completion_range = range.start..range.start + word.len();
        self.replace_range(range, word);
    }

    /// Replaces a byte range of the line, and puts the cursor after the replacement.
    fn replace_range(&mut self, range: Range<usize>, replacement: &str) {
        let line = self.line();
        let before = format!("{}{replacement}", &line[..range.start]);
        let cursor = before.chars().count();
        let line = before + &line[range.end..];

        self.set_text(&line);
        self.input.handle(InputRequest::SetCursor(cursor));
    }

    /// Sets the text and puts the cursor at its end. The yank buffer is preserved for Ctrl-Y.
    fn set_text(&mut self, line: &str) {
        self.input = mem::take(&mut self.input).with_value(line.to_owned());
    }
}

/// Returns the rest of the command name or keyword at the end of `line`.
fn suggest_from_commands(line: &str) -> Option<String> {
    let sources =
        CompletionSources { keys: &mut std::iter::empty(), peers: &mut std::iter::empty(), names: &[], ids: None };
    let completion = complete(line, line.len(), sources);
    let typed = line.get(completion.span).filter(|typed| !typed.is_empty())?;
    let rest = completion.candidates.iter().find_map(|candidate| candidate.word.strip_prefix(typed))?;
    (!rest.is_empty()).then(|| rest.to_owned())
}

fn sanitize_pasted_line(line: &str) -> String {
    let is_unwanted = |character: char| character.is_control() || character == BYTE_ORDER_MARK;
    line.replace('\t', " ").replace(is_unwanted, "")
}

/// Drops the oldest lines that exceed the history's size limit.
fn truncate_history(history: &mut Vec<String>) {
    let excess = history.len().saturating_sub(MAX_HISTORY_LINES);
    history.drain(..excess);
}

fn common_prefix<'a>(left: &'a str, right: &str) -> &'a str {
    let len = left
        .chars()
        .zip(right.chars())
        .take_while(|(left, right)| left == right)
        .map(|(character, _)| character.len_utf8())
        .sum();
    &left[..len]
}

#[cfg(test)]
mod tests;
