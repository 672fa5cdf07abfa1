//! Describes a command: its names, its syntax and its help text.

pub(super) mod arguments;

use std::{fmt, iter};

use super::{Command, ParseError};
use crate::glossary::{self, GlossaryEntry};
use arguments::ArgumentReader;

const NODE_PLACEHOLDER: &str = "NODE";

type ArgumentParser = fn(&mut ArgumentReader<'_>) -> Result<Command, ParseError>;

kadscope_tap::enum_with_words! {
    /// The task under which the help lists a command.
    pub enum Group(title) {
        Data = "Store and find data",
        Inspect = "Inspect the network",
        Step = "Step through a lookup",
        Demo = "Change the demo network",
        Manage = "Manage this node",
        View = "Open a view",
        Script = "Record and script",
        Terminal = "Terminal",
    }
}

/// What a session must have for a command to work in it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Needs {
    Nothing,
    /// A running node, even one in a program that takes no commands.
    Events,
    /// A node that takes commands.
    Node,
    Demo,
    /// A demo network in this process.
    LocalDemo,
    /// A recording, or a viewer, which can rewind.
    Playback,
    Script,
}

/// What a command does that matters to a lecture or its recording.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Effect {
    /// It changes the demo network for all of its nodes.
    ChangesNetwork,
    ControlsStepping,
    /// It adds a peer to the routing table or removes one, without a query.
    EditsTable,
    /// It saves the screen, the state or the events.
    Captures,
}

#[derive(PartialEq, Eq, Debug)]
pub struct OptionSpec {
    pub name: &'static str,
    pub about: &'static str,
}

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
    pub group: Group,
    pub needs: Needs,
    pub effect: Option<Effect>,
    /// All options, including the rare ones that `arguments` leaves out.
    pub options: &'static [OptionSpec],
    pub(super) parse: ArgumentParser,
}

/// Describes a command that has no arguments, aliases or options.
pub(super) const fn command(
    name: &'static str,
    group: Group,
    needs: Needs,
    about: &'static str,
    parse: ArgumentParser,
) -> CommandSpec {
    CommandSpec {
        name,
        aliases: &[],
        arguments: "",
        example: name,
        about,
        group,
        needs,
        effect: None,
        options: &[],
        parse,
    }
}

impl CommandSpec {
    pub(super) const fn aliases(self, aliases: &'static [&'static str]) -> Self {
        Self { aliases, ..self }
    }

    pub(super) const fn arguments(self, arguments: &'static str, example: &'static str) -> Self {
        Self { arguments, example, ..self }
    }

    pub(super) const fn effect(self, effect: Effect) -> Self {
        Self { effect: Some(effect), ..self }
    }

    pub(super) const fn options(self, options: &'static [OptionSpec]) -> Self {
        Self { options, ..self }
    }

    /// Returns the name of the command, followed by its argument syntax.
    pub fn usage(&self) -> String {
        format!("{} {}", self.name, self.arguments).trim_end().to_owned()
    }

    /// Returns what the glossary says about the command's name, and about its `NODE` selectors.
    pub fn glossary_entries(&self) -> impl Iterator<Item = &'static GlossaryEntry> {
        let takes_selectors = self.needs == Needs::Demo && self.arguments.contains(NODE_PLACEHOLDER);
        let selectors = glossary::exact_matches(NODE_PLACEHOLDER).find(|entry| entry.term == NODE_PLACEHOLDER);
        glossary::exact_matches(self.name).chain(if takes_selectors { selectors } else { None })
    }

    /// Returns the option of this command that a word spells, with `--` or with the dash of a slide.
    pub(super) fn find_option(&self, word: &str) -> Option<&'static str> {
        let typed = format!("--{}", super::words::option_name(word)?);
        // Where any other word is a key, so is an option in another case.
        let typed = if self.group == Group::Data { typed } else { typed.to_ascii_lowercase() };
        self.options.iter().map(|option| option.name).find(|name| *name == typed)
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
