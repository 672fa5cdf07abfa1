//! Describes a command: its names, its syntax and its help text.

pub(super) mod arguments;

use std::{fmt, iter};

use super::{Command, ParseError};
use arguments::ArgumentReader;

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

    /// Returns the name of the command, followed by its argument syntax.
    pub fn usage(&self) -> String {
        format!("{} {}", self.name, self.arguments).trim_end().to_owned()
    }

    /// Returns the options of the command, including their leading `--`.
    pub fn options(&self) -> impl Iterator<Item = &'static str> {
        // These are left out of the syntax, which every newcomer reads.
        let hidden_options: &[&str] = match self.name {
            "put" => &["--file", "--region"],
            "provide" => &["--region"],
            "get" => &["--output"],
            _ => &[],
        };
        let words = self.arguments.split(['[', ']', ' ', '|', '(', ')']);
        words.filter(|word| word.starts_with("--")).chain(hidden_options.iter().copied())
    }

    /// Returns the name of the command and all of its aliases.
    pub(super) fn names(&self) -> impl Iterator<Item = &'static str> {
        iter::once(self.name).chain(self.aliases.iter().copied())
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
