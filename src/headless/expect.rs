//! The `expect` command, which lets a script make assertions about the previous result.

use kadscope_engine::{command::Expectation, event::verdict::OutcomeCode, format::confusable};

/// Checks an expectation against the previous result, and returns the message to print in either case.
///
/// `output` is the text of that result, followed by the values that the command found.
pub(super) fn check(expected: &Expectation, outcome: Option<OutcomeCode>, output: &str) -> Result<String, String> {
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
