//! Finds and fills the placeholders in the commands of a comparison.

use std::{collections::BTreeSet, iter};

use super::{
    Variable,
    limits::{WORD, is_valid_name},
};
use kadscope_engine::format::find_similar;

const NESTING_ADVICE: &str = "only {word} is filled in the values of --vary";

/// An occurrence of `{name}` in a command.
struct Placeholder<'a> {
    /// The byte offset of the opening brace.
    start: usize,
    name: &'a str,
}

impl Placeholder<'_> {
    /// Returns the byte offset after the closing brace.
    fn end(&self) -> usize {
        self.start + self.name.len() + "{}".len()
    }
}

/// Returns the placeholders in a command. Braces around anything but a name, as in a JSON value, are ordinary text.
fn placeholders(template: &str) -> impl Iterator<Item = Placeholder<'_>> {
    template.match_indices('{').filter_map(|(start, _)| {
        let (name, _) = template[start + 1..].split_once('}')?;
        is_valid_name(name).then_some(Placeholder { start, name })
    })
}

/// Replaces each placeholder for which `value_of` has a value. Values are not searched for further placeholders.
pub(super) fn fill<'a>(template: &str, value_of: impl Fn(&str) -> Option<&'a str>) -> String {
    let mut command = String::new();
    let mut copied_up_to = 0;
    for placeholder in placeholders(template) {
        if let Some(value) = value_of(placeholder.name) {
            command.push_str(&template[copied_up_to..placeholder.start]);
            command.push_str(value);
            copied_up_to = placeholder.end();
        }
    }
    command.push_str(&template[copied_up_to..]);
    command
}

/// Returns `true` if the variable is used, and always directly before a percent sign.
pub(super) fn is_percentage(templates: &[String], name: &str) -> bool {
    let placeholder = format!("{{{name}}}");
    let count = |pattern: &str| templates.iter().flat_map(|template| template.matches(pattern)).count();
    let uses = count(&placeholder);
    uses > 0 && count(&format!("{placeholder}%")) == uses
}

/// Returns a warning for each placeholder that will not be filled, and for each variable without a placeholder.
pub(super) fn find_mistakes(templates: &[String], variables: &[Variable]) -> Vec<String> {
    let known: Vec<&str> = iter::once(WORD).chain(variables.iter().map(Variable::name)).collect();
    let used = placeholder_names(templates);
    let nested = placeholder_names(variables.iter().flat_map(Variable::values));

    let mut warnings = Vec::new();
    for name in used.union(&nested).filter(|&name| !known.contains(name)) {
        let valid_names: &[&str] = if used.contains(name) { &known } else { &[WORD] };
        let advice = match find_similar(name, valid_names.iter().copied()) {
            Some(similar) => format!("did you mean {{{similar}}}?"),
            None if used.contains(name) => "use --vary to give it values".to_owned(),
            None => NESTING_ADVICE.to_owned(),
        };
        warnings.push(format!("unknown placeholder {{{name}}} is left unchanged; {advice}"));
    }
    for name in variables.iter().map(Variable::name).filter(|name| nested.contains(name)) {
        warnings.push(format!("placeholder {{{name}}} in a value is left unchanged; {NESTING_ADVICE}"));
    }
    for name in variables.iter().map(Variable::name).filter(|name| !used.contains(name)) {
        warnings.push(format!("--vary {name} has no effect, because no command contains {{{name}}}"));
    }
    warnings
}

fn placeholder_names<'a>(texts: impl IntoIterator<Item = &'a String>) -> BTreeSet<&'a str> {
    texts.into_iter().flat_map(|text| placeholders(text)).map(|placeholder| placeholder.name).collect()
}
