//! Adds the function keys to texts of the engine, which names a page only by the command that opens it.

use std::borrow::Cow;

use kadscope_engine::{
    command::CommandSpec,
    format::Message,
    state::{State, notices::NoticeKind},
};

/// The commands that open a pane or page, each with the key that does the same.
const PAGE_KEYS: [(&str, &str); 7] = [
    ("peers", "F2"),
    ("buckets", "F3"),
    ("queries", "F4"),
    ("log", "F5"),
    ("network", "F6"),
    ("records", "F7"),
    ("requests", "F8"),
];

/// Completes an error that recommends the commands for pages.
pub(crate) const PAGE_KEYS_HINT: &str = ", or press F1 to F8";

/// Returns the key that opens the same page as `command`, or shows the command's result.
fn key_for_command(command: &str) -> Option<&'static str> {
    let page = if command == "crawl" { "network" } else { command };
    PAGE_KEYS.iter().find(|(name, _)| *name == page).map(|(_, key)| *key)
}

/// Returns the command that has the same effect as a function key.
pub(crate) fn command_for_key(key: &str) -> Option<&'static str> {
    PAGE_KEYS.iter().find(|(_, name)| name.eq_ignore_ascii_case(key)).map(|(command, _)| *command)
}

/// Returns the description of a command, followed by its key if it has one.
pub fn describe_command(spec: &CommandSpec) -> Cow<'static, str> {
    match key_for_command(spec.name) {
        Some(key) => format!("{} ({key})", spec.about).into(),
        None => spec.about.into(),
    }
}

/// Replaces each reference to a page in a glossary definition, such as `{log}`, with the key of that page.
pub fn expand_page_references(definition: &str) -> String {
    let mut text = definition.to_owned();
    for (command, key) in PAGE_KEYS {
        text = text.replace(&format!("{{{command}}}"), key);
    }
    text
}

/// Returns the message of a notice, followed by the key of the page that tells more.
pub(crate) fn notice_with_hint(notice: &NoticeKind, state: &State) -> Message {
    let hint = match notice {
        NoticeKind::ValueReplaced { .. } => " (see F7)",
        NoticeKind::GuestJoined(_) => " (see F6)",
        NoticeKind::QueryFinished { has_shortened_value: true, .. } if state.session.program.is_some() => {
            ". For the whole value, press F4 and Enter"
        }
        NoticeKind::QueryFinished { has_shortened_value: true, .. } => {
            ". For the whole value, press F4 and Enter, or use `get --output FILE KEY`"
        }
        _ => "",
    };
    notice.message() + hint
}

#[cfg(test)]
mod tests {
    use kadscope_engine::{command::COMMANDS, glossary::GLOSSARY};

    use super::*;

    #[test]
    fn every_page_key_belongs_to_a_command() {
        for (command, _) in PAGE_KEYS {
            assert!(COMMANDS.iter().any(|spec| spec.name == command), "{command} is not a command");
        }
    }

    #[test]
    fn glossary_refers_only_to_pages_that_have_a_key() {
        for entry in GLOSSARY.iter().flat_map(|section| &section.entries) {
            let text = expand_page_references(entry.definition);
            assert!(!text.contains('{'), "{text}");
        }
    }
}
