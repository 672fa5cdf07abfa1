//! Compares the output that a page shows with the real one, ignoring spacing and durations.

use crate::common::terminal::{Terminal, unwrap_lines};

/// Stands for any text, including several lines.
const WILDCARD: char = '…';

/// Whether the numbers in the output are the same in every run.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Numbers {
    Match,
    Vary,
}

/// The lines below a command in a transcript.
pub(super) struct ExpectedOutput {
    lines: Vec<String>,
    numbers: Numbers,
}

impl ExpectedOutput {
    pub(super) fn new(numbers: Numbers) -> Self {
        Self { lines: Vec::new(), numbers }
    }

    pub(super) fn push_line(&mut self, line: &str) {
        self.lines.push(line.to_owned());
    }

    pub(super) fn is_empty(&self) -> bool {
        self.lines.is_empty()
    }

    pub(super) fn matches(&self, output: &str) -> bool {
        matches_wildcards(&self.pattern(), &self.normalize(output))
    }

    pub(super) fn matches_start(&self, output: &str) -> bool {
        matches_wildcards(&format!("{}{WILDCARD}", self.pattern()), &self.normalize(output))
    }

    /// Waits until each line has appeared somewhere on the screen.
    pub(super) fn wait_until_shown(&self, explorer: &Terminal) {
        for line in &self.lines {
            let pattern = format!("{WILDCARD}{}{WILDCARD}", self.normalize(line));
            let is_shown = |screen: &str| matches_wildcards(&pattern, &self.normalize(screen));
            explorer.wait_for_screen(&format!("{line:?}"), is_shown);
        }
    }

    fn pattern(&self) -> String {
        self.normalize(&self.lines.join("\n"))
    }

    /// Joins the lines without the borders of the panes, and masks whatever differs between runs.
    fn normalize(&self, text: &str) -> String {
        let text = mask_durations(&unwrap_lines(&text.replace('┃', " ")));
        match self.numbers {
            Numbers::Match => text,
            Numbers::Vary => text.replace(|character: char| character.is_ascii_digit(), ""),
        }
    }
}

/// Replaces each duration, such as `0.6 ms` or `2 s`, with a fixed word.
fn mask_durations(text: &str) -> String {
    let mut words: Vec<String> = Vec::new();
    for word in text.split(' ') {
        let unit = word.trim_end_matches([',', '.', ')']);
        if matches!(unit, "ms" | "s")
            && let Some(number) = words.last_mut()
            && number.parse::<f64>().is_ok()
        {
            *number = word.replacen(unit, "DURATION", 1);
        } else {
            words.push(word.to_owned());
        }
    }
    words.join(" ")
}

/// Returns whether the whole text matches the pattern.
fn matches_wildcards(pattern: &str, text: &str) -> bool {
    let Some((start, pattern)) = pattern.split_once(WILDCARD) else { return pattern == text };
    let (middle, end) = pattern.rsplit_once(WILDCARD).unwrap_or(("", pattern));
    let Some(mut rest) = text.strip_circumfix(start, end) else { return false };

    for part in middle.split(WILDCARD) {
        let Some((_, after)) = rest.split_once(part) else { return false };
        rest = after;
    }
    true
}

#[test]
fn only_wildcards_spacing_and_durations_may_differ() {
    let mut expected = ExpectedOutput::new(Numbers::Match);
    expected.push_line("ok: found at 4 peers in 0.6 ms. …");
    expected.push_line("done");

    assert!(expected.matches("ok: found at 4 peers  in 2 s. More\ntext\ndone\n"));
    assert!(!expected.matches("ok: found at 3 peers in 2 s. More\ndone\n"));
    assert!(!expected.matches("not ok: found at 4 peers in 2 s. More\ndone\n"));
    assert!(!expected.matches("ok: found at 4 peers in 2 s. More\ndone\nwarning\n"));
}
