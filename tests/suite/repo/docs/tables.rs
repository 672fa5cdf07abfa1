//! Generates the manual's tables of commands, keys, symbols and codes from the program's own tables.
//!
//! `.ci/regenerate` writes them to the pages.

use std::{env, fs};

use kadscope::{
    keymap::BINDINGS,
    report::key_names::{describe_command, expand_page_references},
    view::{KEY_GROUPS, MOUSE_ACTIONS},
};
use kadscope_engine::{
    command::{COMMANDS, CommandSpec, Group},
    dht::Failure,
    event::{Warning, verdict::OutcomeCode},
    glossary::{self, GlossaryEntry},
};

use super::{load_page, load_pages};

/// The two cells of a table row.
type Row = [String; 2];

/// The sections of the glossary whose symbols the manual lists, each with its heading. The other views reuse these
/// symbols.
const SYMBOL_SECTIONS: [(&str, &str); 7] = [
    ("peers", "Peers"),
    ("routing table", "Routing table"),
    ("queries", "Queries"),
    ("lookup diagram", "Lookup diagram"),
    ("request timeline", "Timeline"),
    ("tree", "Trees"),
    ("header and commands", "Other symbols"),
];

/// The parts of the samples that no real message has. The samples are fixed, because they pin the event format.
const PLACEHOLDERS: [(&str, &str); 4] =
    [("the reason", "REASON"), ("something else", "TEXT"), ("15Y", "PEER"), ("15Z", "OTHER")];

#[test]
fn generated_tables_are_up_to_date() {
    // The WebSocket variant of this failure occurs only in older recordings.
    let describe_failure = |failure: &Failure| failure.to_string().replace(" or over WebSocket", "");
    let failures = Failure::samples().into_iter().map(|failure| code_row(failure.code(), &describe_failure(&failure)));
    let outcomes = OutcomeCode::ALL.iter().map(|code| code_row(code.word(), code.about()));
    let warnings = Warning::samples().into_iter().map(|warning| code_row(warning.code(), &warning.to_string()));
    let tables = [
        ("commands", format_commands()),
        ("keys", format_keys()),
        ("symbols", format_symbols()),
        ("failures", format_table(["`failure`", "Message"], failures)),
        ("outcomes", format_table(["`outcome`", "Meaning"], outcomes)),
        ("warnings", format_table(["`code`", "Message"], warnings)),
    ];

    let mut unused_markers: Vec<&str> = tables.iter().map(|(marker, _)| *marker).collect();
    for page in load_pages() {
        let mut expected = page.text.clone();
        for (marker, table) in &tables {
            if let Some(updated) = replace_table(&expected, marker, table) {
                expected = updated;
                unused_markers.retain(|unused| unused != marker);
            }
        }

        if env::var_os("KADSCOPE_BLESS").is_some() {
            fs::write(&page.path, expected).expect("failed to write the page");
        } else {
            assert!(page.text == expected, "{} is outdated: run .ci/regenerate", page.name());
        }
    }
    assert!(unused_markers.is_empty(), "no page has <!-- {} -->", unused_markers.join(", "));
}

#[test]
fn command_reference_lists_every_command() {
    let page = load_page("commands.md");
    let (overview, _) = page.text.split_once("## Arguments").expect("the page should have this heading");

    let first_cell = |spec: &CommandSpec| format!("| `{}` |", escape_cell(&spec.usage()));
    let missing: Vec<String> = COMMANDS.iter().map(first_cell).filter(|cell| !overview.contains(cell)).collect();

    assert!(missing.is_empty(), "the reference lacks {}", missing.join(" "));
}

/// Replaces the text between `<!-- marker -->` and the next `<!-- end -->`. Returns `None` if either is missing.
fn replace_table(text: &str, marker: &str, table: &str) -> Option<String> {
    let opening = format!("<!-- {marker} -->\n");
    let start = text.find(&opening)? + opening.len();
    let end = start + text[start..].find("<!-- end -->")?;
    Some(format!("{}\n{table}\n{}", &text[..start], &text[end..]))
}

/// Formats the commands in the groups of the help page, followed by their options.
fn format_commands() -> String {
    let mut sections = Vec::new();
    for group in Group::ALL {
        let title = group.title();
        sections
            .push(format!("### {title}\n\n{}", format_table(["Command", "Effect"], group.commands().map(command_row))));
    }

    let mut options: Vec<Row> = Vec::new();
    for spec in COMMANDS {
        for option in spec.options {
            options.push([format!("`{} {}`", spec.name, option.name), option.about.to_owned()]);
        }
    }
    sections.push(format!("### Options\n\n{}", format_table(["Option", "Effect"], options)));
    sections.join("\n")
}

fn command_row(spec: &CommandSpec) -> Row {
    let description = describe_command(spec);
    let effect = if spec.aliases.is_empty() {
        description.into_owned()
    } else {
        format!("{description} (also `{}`)", spec.aliases.join("`, `"))
    };
    [format!("`{}`", spec.usage()), effect]
}

fn format_keys() -> String {
    let key_row = |keys: &str, description: &str| [format!("`{keys}`"), escape_markup(description)];

    let mut sections = Vec::new();
    for (scope, title) in KEY_GROUPS {
        // An entry without chords stands for ordinary typing, which the page explains once.
        let bindings = BINDINGS.iter().filter(|binding| binding.scope == scope && !binding.chords.is_empty());
        let rows = merge_rows(bindings.map(|binding| key_row(binding.keys, binding.description)));
        sections.push(format!("## {title}\n\n{}", format_table(["Keys", "Action"], rows)));
    }

    let rows = MOUSE_ACTIONS.iter().map(|(input, description)| key_row(input, description));
    sections.push(format!("## Mouse\n\n{}", format_table(["Input", "Action"], rows)));
    sections.join("\n")
}

/// Formats what the glossary says about symbols, with one table for each view.
fn format_symbols() -> String {
    let mut sections = Vec::new();
    for (topic, title) in SYMBOL_SECTIONS {
        let rows = merge_rows(glossary::section(topic).entries.iter().filter_map(symbol_row));
        sections.push(format!("### {title}\n\n{}", format_table(["Symbol", "Meaning"], rows)));
    }
    sections.join("\n")
}

/// Gives a key or symbol one row, with a line for each of its meanings.
fn merge_rows(rows: impl Iterator<Item = Row>) -> Vec<Row> {
    let mut merged: Vec<Row> = Vec::new();
    for [term, meaning] in rows {
        match merged.iter_mut().find(|[earlier, _]| *earlier == term) {
            Some([_, meanings]) => *meanings = format!("{meanings}<br>{meaning}"),
            None => merged.push([term, meaning]),
        }
    }
    merged
}

/// Returns a row for a glossary entry that has symbols among its terms.
fn symbol_row(entry: &GlossaryEntry) -> Option<Row> {
    let symbols: Vec<&str> = entry.term.split(", ").filter(|term| !term.contains(char::is_alphanumeric)).collect();
    let definition = expand_page_references(entry.definition);
    (!symbols.is_empty()).then(|| [format!("`{}`", symbols.join("` `")), definition])
}

/// Returns a row with a code and the first sentence of its description.
fn code_row(code: &str, description: &str) -> Row {
    let mut text = first_sentence(description).to_owned();
    for (sample, placeholder) in PLACEHOLDERS {
        text = text.replace(sample, placeholder);
    }
    [format!("`{code}`"), text]
}

/// Returns the text before the first period that is followed by another sentence.
fn first_sentence(text: &str) -> &str {
    for (index, separator) in text.match_indices(". ") {
        // A lowercase letter follows an abbreviation such as "e.g.".
        if !text[index + separator.len()..].starts_with(char::is_lowercase) {
            return &text[..index];
        }
    }
    text
}

fn format_table(header: [&str; 2], rows: impl IntoIterator<Item = Row>) -> String {
    let mut lines = vec![format!("| {} |", header.join(" | ")), "|---|---|".to_owned()];
    for row in rows {
        lines.push(format!("| {} |", row.map(|cell| escape_cell(&cell)).join(" | ")));
    }
    lines.join("\n") + "\n"
}

fn escape_cell(text: &str) -> String {
    text.replace('|', "\\|")
}

/// Keeps Markdown from reading the key `<` as the start of an HTML tag.
fn escape_markup(text: &str) -> String {
    text.replace('<', "\\<")
}
