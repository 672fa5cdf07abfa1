//! The `help` command as plain text.

use crate::report::key_names::{command_for_key, describe_command, expand_page_references};
use kadscope_engine::{
    command::{COMMANDS, commands_mentioning},
    glossary,
};

/// Formats the help for a command or a glossary term. Without a topic, this lists all commands.
pub(super) fn format_help(topic: Option<&str>) -> String {
    let Some(topic) = topic else {
        return COMMANDS.iter().map(|spec| spec.name).collect::<Vec<_>>().join(", ");
    };

    let topic = command_for_key(topic).unwrap_or(topic);

    let mut lines = Vec::new();
    if let Some(spec) = COMMANDS.iter().find(|spec| spec.name == topic) {
        lines.push(format!("{}: {}, e.g. {}", spec.usage(), describe_command(spec), spec.example));
        lines.extend(spec.glossary_entries().map(|entry| format!("  {}", format_entry(entry))));
        lines.extend(spec.options.iter().map(|option| format!("  {}: {}", option.name, option.about)));
    } else {
        for (section, entry) in glossary::search(topic) {
            lines.push(format!("{}, {}", section.title, format_entry(entry)));
        }
        lines.extend(commands_mentioning(topic).map(|spec| format!("{}: {}", spec.usage(), describe_command(spec))));
    }
    lines.join("\n")
}

fn format_entry(entry: &glossary::GlossaryEntry) -> String {
    format!("{}: {}", entry.term, expand_page_references(entry.definition))
}
