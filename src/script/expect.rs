//! The `expect` command, which lets a script make assertions about the previous result.

use std::ops::RangeInclusive;

use kadscope_engine::{
    command::{Command, Expectation, NodeCommand},
    dht::{Kind, SignedValue, describe_record_value},
    event::{CommandId, verdict::OutcomeCode},
    format::confusable,
    state::Query,
};

/// A longer word is probably an ID or a hash, of which people type only a part.
const MAX_WORD_CHARS: usize = 20;
/// The digits that follow a thousands separator. Before any other number of digits, a comma separates two numbers.
const DIGITS_PER_GROUP: usize = 3;
/// The accents that follow their letter as separate characters, as they do in the file names of macOS.
const COMBINING_ACCENTS: RangeInclusive<char> = '\u{300}'..='\u{36f}';

/// The result of a command, as `expect` sees it.
pub(crate) struct CheckedResult {
    pub(crate) outcome: OutcomeCode,
    /// The text of the result, followed by the values that the command found.
    pub(crate) output: String,
    /// After `get`, the chosen value, which is empty if there is none.
    pub(crate) value: Option<String>,
}

/// Returns what [`CheckedResult::value`] is after a query.
pub(crate) fn chosen_value(query: &Query) -> Option<String> {
    let value = query.best_value().map_or(&[][..], |(value, _)| value);
    (query.kind == Kind::Get).then(|| match SignedValue::decode(&query.key, value) {
        Some(_) => describe_record_value(&query.key, value, query.wall_clock_start),
        None => String::from_utf8_lossy(value).into_owned(),
    })
}

/// The results that the last command has produced. Lists, waits and the like do not count as commands here.
#[derive(Default)]
pub(crate) struct LastResult {
    command_id: Option<CommandId>,
    /// Whether the command lets paused queries advance.
    advances_queries: bool,
    own: Option<CheckedResult>,
    /// The result of the last query that the command has let finish.
    finished_query: Option<CheckedResult>,
}

impl LastResult {
    /// Starts over for a command that has no result yet.
    pub(crate) fn new(command_id: CommandId, command: Option<&Command>) -> Self {
        let advances_queries = matches!(command, Some(Command::Node(NodeCommand::Step { .. } | NodeCommand::Resume)));
        Self { command_id: Some(command_id), advances_queries, ..Self::default() }
    }

    /// Keeps the result of a command if it belongs to the last command.
    pub(crate) fn on_result(&mut self, command_id: CommandId, result: CheckedResult) {
        if self.command_id == Some(command_id) {
            self.own = Some(result);
        } else if self.advances_queries && self.command_id > Some(command_id) {
            self.finished_query = Some(result);
        }
    }

    /// Checks an expectation, and returns the message to print in either case.
    pub(crate) fn check(&self, expected: &Expectation) -> Result<String, String> {
        let results = || self.finished_query.iter().chain(&self.own);
        let output = results().map(|result| result.output.as_str()).collect::<Vec<_>>().join("\n");
        let first = results().next();
        check(expected, first.map(|result| result.outcome), &output, first.and_then(|result| result.value.as_deref()))
    }
}

pub(crate) fn check(
    expected: &Expectation,
    outcome: Option<OutcomeCode>,
    output: &str,
    value: Option<&str>,
) -> Result<String, String> {
    let headline = output.lines().next().unwrap_or("no result yet");
    let actual = outcome.map_or("none", OutcomeCode::word);

    match expected {
        Expectation::Text(text) => {
            // A count in the result must not pass for the value.
            let searched = value.filter(|_| is_decimal_number(text)).unwrap_or(output);
            if has_match(searched, text) {
                return Ok(format!("expect: found {text}"));
            }
            let hint = if searched.contains(text) {
                ". It is only a part of a longer word or number there".to_owned()
            } else if output.contains(text) {
                ". After `get`, a number must be in the value".to_owned()
            } else if let Some(lookalike) = confusable::find_confusable(text, output) {
                let difference = confusable::describe_difference(text, lookalike);
                format!(". The result contains similar-looking text with {difference}")
            } else {
                String::new()
            };
            Err(format!("expect: {text} not found in: {headline}{hint}"))
        }
        Expectation::Outcome(code) if outcome == Some(*code) => Ok(format!("expect: the outcome is {actual}")),
        Expectation::Outcome(code) => {
            // The user may have meant a value that happens to be the name of an outcome.
            let code = code.word();
            let hint = if output.contains(code) {
                format!(". To match it as text, use `expect \"{code}\"`")
            } else {
                String::new()
            };
            Err(format!("expect: expected {code}, got {actual}: {headline}{hint}"))
        }
        Expectation::NotOutcome(code) if outcome.is_some_and(|outcome| outcome != *code) => {
            Ok(format!("expect: the outcome is {actual}, not {}", code.word()))
        }
        Expectation::NotOutcome(code) => {
            Err(format!("expect: expected any outcome except {}: {headline}", code.word()))
        }
    }
}

fn is_decimal_number(text: &str) -> bool {
    let unsigned = text.strip_prefix(['-', '+']).unwrap_or(text);
    let digits = unsigned.replacen('.', "", 1).replace(',', "");
    let has_only_thousands_separators =
        unsigned.match_indices(',').all(|(offset, _)| Cut::new(unsigned, offset).splits_number());
    !digits.is_empty() && digits.bytes().all(|byte| byte.is_ascii_digit()) && has_only_thousands_separators
}

/// Returns whether `text` occurs without starting inside a word, or starting or ending inside a number. It may end
/// inside a word, so that `20 peer` matches `20 peers`.
fn has_match(output: &str, text: &str) -> bool {
    let mut starts = (0..=output.len()).filter(|start| output.get(*start..).is_some_and(|rest| rest.starts_with(text)));
    starts.any(|start| {
        let [start, end] = [start, start + text.len()].map(|offset| Cut::new(output, offset));
        let is_whole_start = !start.splits_word() && !start.splits_number();
        (is_whole_start || start.splits_long_word()) && (!end.splits_number() || end.splits_long_word())
    })
}

/// A position between two characters of a text.
struct Cut<'a> {
    before: &'a str,
    after: &'a str,
}

impl<'a> Cut<'a> {
    fn new(text: &'a str, offset: usize) -> Self {
        let (before, after) = text.split_at(offset);
        Self { before, after }
    }

    fn splits_word(&self) -> bool {
        self.before.ends_with(is_word_char) && self.after.starts_with(is_word_char)
    }

    fn splits_long_word(&self) -> bool {
        let before = self.before.chars().rev().take(MAX_WORD_CHARS).take_while(|c| is_word_char(*c));
        let after = self.after.chars().take(MAX_WORD_CHARS).take_while(|c| is_word_char(*c));
        self.splits_word() && before.count() + after.count() > MAX_WORD_CHARS
    }

    fn splits_number(&self) -> bool {
        match (self.before.as_bytes(), self.after.as_bytes()) {
            ([.., b'0'..=b'9'] | [.., b'0'..=b'9', b'.'], [b'0'..=b'9', ..])
            | ([.., b'0'..=b'9'], [b'.', b'0'..=b'9', ..]) => true,
            ([.., b'0'..=b'9'], [b',', group @ ..]) | ([.., b'0'..=b'9', b','], group) => {
                group.iter().take_while(|byte| byte.is_ascii_digit()).count() == DIGITS_PER_GROUP
            }
            // After a word, as in `room-5`, this is a hyphen or a period.
            ([rest @ .., b'-' | b'+' | b'.'], [b'0'..=b'9', ..]) => !self.before[..rest.len()].ends_with(is_word_char),
            _ => false,
        }
    }
}

/// Letters without case do not count, because many of their scripts, such as Chinese, have no spaces between words.
fn is_word_char(c: char) -> bool {
    c.is_lowercase() || c.is_uppercase() || c.is_ascii_digit() || c == '_' || COMBINING_ACCENTS.contains(&c)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn match_respects_words_and_numbers() {
        for (output, text, is_match) in [
            ("acknowledged by 20 of 20 peers", "20 of 20 peer", true),
            ("acknowledged by 20 of 20 peers", "0 of 20", false),
            ("acknowledged by 20 of 20 peers", "by 2", false),
            ("unreachable, then reachable", "reachable", true),
            ("unreachable", "reachable", false),
            ("10 0 0", "0 0", true),
            ("-5", "5", false),
            ("room-5", "5", true),
            ("1.5", "1", false),
            ("1.5", "5", false),
            ("it is 1.", "1", true),
            ("你好世界", "世界", true),
            ("你好world", "world", true),
            ("user:alice", "alice", true),
            ("неверно", "верно", false),
            ("это верно", "верно", true),
            ("über", "ber", false),
            ("u\u{308}ber", "ber", false),
            ("ΑΛΦΑ", "ΦΑ", false),
            ("зал-5", "5", true),
            ("1,500", "500", false),
            ("1,500", "1", false),
            ("1,500", "1,500", true),
            ("2,001,500", "001,500", false),
            ("1,50", "50", true),
            ("1,5000", "5000", true),
            ("1, 500", "500", true),
            ("a,500", "500", true),
            ("12D3KooWKSjQwXJfnhxsjEbKLmbnxnL6qPZzNezfncM9nMstmPS7", "stmPS7", true),
            ("12D3KooWKSjQwXJfnhxsjEbKLmbnxnL6qPZzNezfncM9nMstmPS7", "1", true),
        ] {
            assert_eq!(has_match(output, text), is_match, "{text} in {output}");
        }
    }

    #[test]
    fn count_with_a_separator_does_not_pass_for_the_value() {
        let expected = Expectation::Text("1,500".to_owned());
        let output = "get a: b (found here). Live copies: this node and 1,500 other nodes";
        let error = check(&expected, Some(OutcomeCode::Ok), output, Some("b")).expect_err("the value differs");
        assert!(error.ends_with("a number must be in the value"), "{error}");
    }
}
