//! The description of a command, and how typed words find it.

use std::fmt;

use super::{Command, NameMatch, ParseError, arguments::ArgumentReader, copied::words_of, parse, table::COMMANDS};
use crate::glossary;

type Read = fn(&mut ArgumentReader<'_>) -> Result<Command, ParseError>;

pub struct Spec {
    pub name: &'static str,
    /// Other spellings, including the classic ones. Like the name, they match in either case.
    pub aliases: &'static [&'static str],
    /// Its arguments, as help and the hint show them, e.g. `KEY VALUE`: keywords in lower case, optional parts in
    /// brackets.
    pub arguments: &'static str,
    /// A valid line.
    pub example: &'static str,
    /// What it does, in half a line.
    pub about: &'static str,
    /// Parses its arguments.
    pub(super) read: Read,
}

impl Spec {
    /// Returns a command without arguments and aliases.
    pub(super) const fn bare(name: &'static str, about: &'static str, read: Read) -> Self {
        Self { name, aliases: &[], arguments: "", example: name, about, read }
    }

    /// Returns whether the program around the node runs it, and not the node.
    pub fn is_of_session(&self) -> bool {
        matches!(parse(self.example, &|_| NameMatch::None), Ok(Command::Session(_)))
    }

    /// Returns its name with its arguments.
    pub fn usage(&self) -> String {
        format!("{} {}", self.name, self.arguments).trim_end().to_owned()
    }

    /// Returns its options, which begin with `--`. That of `put` is not among its arguments, which every newcomer reads.
    pub fn options(&self) -> impl Iterator<Item = &'static str> {
        let words = self.arguments.split(['[', ']', ' ', '|', '(', ')']);
        words.filter(|word| word.starts_with("--")).chain((self.name == "put").then_some("--region"))
    }

    fn names(&self) -> impl Iterator<Item = &'static str> {
        std::iter::once(self.name).chain(self.aliases.iter().copied())
    }
}

/// Returns the command of a line that is being typed, for the hint on its arguments.
pub fn hint(line: &str) -> Option<&'static Spec> {
    words_of(line).next().and_then(|word| named(word.raw))
}

/// Returns the command with this name or alias, in either case.
pub(super) fn named(word: &str) -> Option<&'static Spec> {
    COMMANDS.iter().find(|spec| spec.names().any(|name| name.eq_ignore_ascii_case(word)))
}

/// Returns the commands whose explanation contains this word.
pub fn explaining(word: &str) -> impl Iterator<Item = &'static Spec> + '_ {
    COMMANDS.iter().filter(move |spec| glossary::has_word(spec.about, word))
}

/// Returns the command whose name or alias was probably mistyped.
pub(super) fn nearest(word: &str) -> Option<&'static Spec> {
    if word.len() > 2 * LONGEST {
        return None;
    }
    let word = word.to_lowercase();
    let far = if word.chars().count() < 6 { 1 } else { 2 }; // two typos in a long word, one in a short one
    let distance = |spec: &Spec| spec.names().map(|name| strsim::osa_distance(name, &word)).min().unwrap_or(usize::MAX);
    let near = COMMANDS.iter().min_by_key(|spec| distance(spec))?;
    (distance(near) <= far).then_some(near)
}

/// Bytes of the longest name. A word twice as long is not a typo.
const LONGEST: usize = "get_closest_peers".len();

impl PartialEq for Spec {
    fn eq(&self, other: &Self) -> bool {
        self.name == other.name
    }
}

impl Eq for Spec {}

impl fmt::Debug for Spec {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name)
    }
}

#[cfg(test)]
mod tests;
