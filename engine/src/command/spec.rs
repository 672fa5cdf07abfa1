//! Describes a command, and looks commands up by name.

use std::{fmt, iter};

use super::{Command, NameMatch, ParseError, arguments::ArgumentReader, parse, pasted::command_words, table::COMMANDS};
use crate::glossary;

/// Length in bytes of the longest command name or alias.
const MAX_NAME_LEN: usize = "get_closest_peers".len();
/// Words of at least this many characters may contain two typos. Shorter words may contain only one.
const MIN_CHARS_FOR_TWO_TYPOS: usize = 6;

type ArgumentParser = fn(&mut ArgumentReader<'_>) -> Result<Command, ParseError>;

/// The name, syntax and help text of a command.
pub struct CommandSpec {
    pub name: &'static str,
    /// Alternative names, including the classic Kademlia ones. Names and aliases are case-insensitive.
    pub aliases: &'static [&'static str],
    /// The argument syntax shown in the help and in the hint, such as `KEY VALUE`. Keywords are in lower case, and
    /// optional parts are in brackets.
    pub arguments: &'static str,
    /// A valid command line.
    pub example: &'static str,
    /// A summary of what the command does, about half a line long.
    pub about: &'static str,
    pub(super) parse: ArgumentParser,
}

impl CommandSpec {
    /// Describes a command that has no arguments and no aliases.
    pub(super) const fn simple(name: &'static str, about: &'static str, parse: ArgumentParser) -> Self {
        Self { name, aliases: &[], arguments: "", example: name, about, parse }
    }

    /// Returns `true` if the command is run by the session rather than by a node or the demo network.
    pub fn is_session_command(&self) -> bool {
        matches!(parse(self.example, &|_| NameMatch::None), Ok(Command::Session(_)))
    }

    /// Returns the name of the command, followed by its argument syntax.
    pub fn usage(&self) -> String {
        format!("{} {}", self.name, self.arguments).trim_end().to_owned()
    }

    /// Returns the options of the command, including their leading `--`.
    pub fn options(&self) -> impl Iterator<Item = &'static str> {
        // `--region` is left out of the syntax of `put` and `provide`, which every newcomer reads.
        let hidden_option = if matches!(self.name, "put" | "provide") { Some("--region") } else { None };
        let words = self.arguments.split(['[', ']', ' ', '|', '(', ')']);
        words.filter(|word| word.starts_with("--")).chain(hidden_option)
    }

    /// Returns the name of the command and all of its aliases.
    fn names(&self) -> impl Iterator<Item = &'static str> {
        iter::once(self.name).chain(self.aliases.iter().copied())
    }

    /// Returns the smallest edit distance between `word` and any name of the command.
    fn edit_distance(&self, word: &str) -> usize {
        self.names().map(|name| strsim::osa_distance(name, word)).min().unwrap_or(usize::MAX)
    }
}

impl PartialEq for CommandSpec {
    fn eq(&self, other: &Self) -> bool {
        self.name == other.name
    }
}

impl Eq for CommandSpec {}

impl fmt::Debug for CommandSpec {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name)
    }
}

/// Returns the command that a possibly incomplete line starts with, so that its syntax can be shown as a hint.
pub fn command_for_line(line: &str) -> Option<&'static CommandSpec> {
    find(command_words(line).next()?.raw)
}

/// Finds a command by its name or one of its aliases, ignoring case.
pub(super) fn find(word: &str) -> Option<&'static CommandSpec> {
    COMMANDS.iter().find(|spec| spec.names().any(|name| name.eq_ignore_ascii_case(word)))
}

/// Returns the commands whose summary contains `word`.
pub fn commands_mentioning(word: &str) -> impl Iterator<Item = &'static CommandSpec> + '_ {
    COMMANDS.iter().filter(move |spec| glossary::contains_word(spec.about, word))
}

/// Returns the command that `word` is most likely a misspelling of.
pub(super) fn suggest(word: &str) -> Option<&'static CommandSpec> {
    // A word this long cannot be a typo, so the edit distances need not be computed.
    if word.len() > 2 * MAX_NAME_LEN {
        return None;
    }

    let word = word.to_lowercase();
    let max_typos = if word.chars().count() < MIN_CHARS_FOR_TWO_TYPOS { 1 } else { 2 };
    let closest = COMMANDS.iter().min_by_key(|spec| spec.edit_distance(&word))?;
    (closest.edit_distance(&word) <= max_typos).then_some(closest)
}

#[cfg(test)]
mod tests;
