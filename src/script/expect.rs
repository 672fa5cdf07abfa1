//! The `expect` command, which lets a script make assertions about the previous result.

use kadscope_engine::{
    command::{Command, Expectation, NodeCommand},
    event::{CommandId, verdict::OutcomeCode},
    format::confusable,
};

/// The result of a command, as `expect` sees it.
pub(crate) struct CheckedResult {
    pub(crate) outcome: OutcomeCode,
    /// The text of the result, followed by the values that the command found.
    pub(crate) output: String,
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
        check(expected, results().next().map(|result| result.outcome), &output)
    }
}

pub(crate) fn check(expected: &Expectation, outcome: Option<OutcomeCode>, output: &str) -> Result<String, String> {
    let headline = output.lines().next().unwrap_or("no result yet");
    let actual = outcome.map_or("none", OutcomeCode::word);

    match expected {
        Expectation::Text(text) if output.contains(text) => Ok(format!("expect: found {text}")),
        Expectation::Text(text) => {
            let hint = match confusable::find_confusable(text, output) {
                Some(lookalike) => {
                    format!(
                        ". The result contains similar-looking text with {}",
                        confusable::describe_difference(text, lookalike)
                    )
                }
                None => String::new(),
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
