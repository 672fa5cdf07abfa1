//! The help pages. Commands, keys and terms come from the program's own tables.

use ratatui::text::Line;

use crate::{
    keymap::{BINDINGS, Scope},
    ui::{
        LookupView, Pane, Topic,
        prompt::key_names::{command_for_key, describe_command, expand_page_references},
    },
    view::{Scene, widgets::page_writer::PageWriter},
};
use kadscope_engine::{
    command::{COMMANDS, CandidateKind, CommandSpec, commands_mentioning},
    glossary::{self, Section},
    state::filter::matches_filter,
};

/// Sections of the glossary that have no [`Topic`] of their own.
const MAP_SECTION: &str = "map";
const TIMELINE_SECTION: &str = "request timeline";

/// The commands by task. A test checks that every command is in exactly one group.
const COMMAND_GROUPS: [(&str, &[&str]); 8] = [
    ("Store and find data", &["put", "get", "provide", "providers"]),
    (
        "Manage this node",
        &["id", "dial", "bootstrap", "add", "forget", "remove", "unprovide", "mode", "quorum", "reachable"],
    ),
    ("Inspect peers and the network", &["closest", "ping", "ask", "table", "copies", "crawl", "census"]),
    ("Follow a lookup step by step", &["pause", "step", "guess", "resume"]),
    (
        "Change the demo network",
        &[
            "be",
            "spawn",
            "kill",
            "restart",
            "churn",
            "latency",
            "loss",
            "partition",
            "heal",
            "sybils",
            "liars",
            "unreachable",
        ],
    ),
    ("Open a view", &["peers", "buckets", "queries", "log", "network", "records", "requests", "changes", "mdns"]),
    (
        "Record, replay and script",
        &["record", "export", "screen", "jump", "speed", "tour", "script", "wait", "expect", "quiz"],
    ),
    ("Terminal", &["help", "theme", "mouse", "clear", "quit"]),
];

const KEY_GROUPS: [(Scope, &str); 7] = [
    (Scope::Everywhere, "Keys that always work"),
    (Scope::EmptyLine, "Keys on an empty line"),
    (Scope::Panes, "Keys on an empty line, in a pane or page"),
    (Scope::Prompt, "Keys on an empty line, at the prompt"),
    (Scope::CommandLine, "Keys while typing a command"),
    (Scope::Filter, "Keys while typing a filter"),
    (Scope::Search, "Keys while searching the history"),
];

const MOUSE_ACTIONS: &[(&str, &str)] = &[
    ("click", "select a row or a node; click it again to open it"),
    ("wheel", "scroll whatever is under the pointer"),
    ("Shift-drag", "select text in the terminal (on macOS: Option-drag)"),
    ("mouse off", "let the terminal handle the mouse"),
];

/// Writes the help on a command or a term, or else on everything.
pub(crate) fn write(page: &mut PageWriter, scene: &Scene, topic: Option<&str>) {
    let Some(topic) = topic else { return write_everything(page, scene) };
    let topic = command_for_key(topic).unwrap_or(topic);
    match COMMANDS.iter().find(|spec| spec.name == topic) {
        Some(spec) => write_command(page, scene, spec),
        None => write_term(page, topic),
    }
}

fn write_command(page: &mut PageWriter, scene: &Scene, spec: &CommandSpec) {
    page.line(Line::styled(spec.usage(), scene.theme.strong_accent));
    page.paragraph(&describe_command(spec));
    page.blank_line();
    for entry in glossary::exact_matches(spec.name) {
        page.field(entry.term, &expand_page_references(entry.definition));
    }
    page.field("example", spec.example);
    for option in spec.options() {
        page.field(option, CandidateKind::Keyword(option).description());
    }
    if !spec.aliases.is_empty() {
        page.field("aliases", &spec.aliases.join(", "));
    }
}

/// Writes the entries for a term, the rest of their section, and the commands that have to do with it.
fn write_term(page: &mut PageWriter, term: &str) {
    let matches = glossary::search(term);
    for (_, entry) in &matches {
        page.definition(entry.term, &expand_page_references(entry.definition));
    }
    if let Some((section, _)) = matches.first() {
        page.heading(&section.title);
        for entry in section.entries.iter().filter(|entry| matches.iter().all(|(_, found)| found != entry)) {
            page.definition(entry.term, &expand_page_references(entry.definition));
        }
    }

    let mut commands = commands_mentioning(term).peekable();
    if commands.peek().is_some() {
        page.heading("Commands");
    }
    for spec in commands {
        page.definition(&spec.usage(), &describe_command(spec));
    }
}

fn write_everything(page: &mut PageWriter, scene: &Scene) {
    // A search is usually for the meaning of a term, so the glossary comes first then.
    let is_searching = !scene.ui.active_filter().is_empty();
    if is_searching {
        write_whole_glossary(page, scene);
    }

    for (scope, title) in KEY_GROUPS {
        let bindings = BINDINGS.iter().filter(|binding| binding.scope == scope);
        write_section(page, scene, title, bindings.map(|binding| (binding.keys, binding.description)));
    }
    write_section(page, scene, "Mouse", MOUSE_ACTIONS.iter().copied());

    for (title, names) in COMMAND_GROUPS {
        let specs = names.iter().filter_map(|name| COMMANDS.iter().find(|spec| spec.name == *name));
        let available = specs.filter(|spec| is_available(spec, scene));
        write_section(page, scene, title, available.map(|spec| (spec.usage(), describe_command(spec))));
    }
    if !is_searching {
        write_whole_glossary(page, scene);
    }
    explain_if_empty(page, scene);
}

/// Returns whether the help lists a command.
fn is_available(spec: &CommandSpec, scene: &Scene) -> bool {
    // The tour needs a demo network in this process.
    if spec.name == "tour" {
        return scene.ui.is_live();
    }
    // A tapped program takes no commands, which leaves only those of the viewer itself.
    scene.state.session.program.is_none() || spec.is_session_command()
}

fn write_whole_glossary(page: &mut PageWriter, scene: &Scene) {
    for section in glossary::GLOSSARY.iter() {
        write_glossary_section(page, scene, section);
    }
}

pub(crate) fn glossary_title(topic: Topic) -> &'static str {
    if topic == Topic::Screen { "Help" } else { &section_for(topic).title }
}

/// Writes the glossary of a topic. For the whole screen, it explains the largest view, and all other help follows.
pub(crate) fn write_glossary(page: &mut PageWriter, scene: &Scene, topic: Topic) {
    if topic == Topic::Screen {
        if scene.ui.active_filter().is_empty() {
            write_glossary_section(page, scene, section_for_main_view(scene));
        }
        return write_everything(page, scene);
    }

    // The title of this section is that of the page.
    write_section(page, scene, "", glossary_entries(section_for(topic)));
    let related: &[&Section] = match topic {
        Topic::Pane(Pane::Queries) => &[section_for(Topic::Lookup), glossary::section(TIMELINE_SECTION)],
        Topic::Lookup => &[glossary::section(TIMELINE_SECTION)],
        Topic::Pane(Pane::Buckets | Pane::Nodes) | Topic::Crawl | Topic::Table => &[glossary::section(MAP_SECTION)],
        _ => &[],
    };
    for section in related {
        write_glossary_section(page, scene, section);
    }
    explain_if_empty(page, scene);
}

/// Returns the section about the largest view behind the page.
fn section_for_main_view(scene: &Scene) -> &'static Section {
    let Scene { ui, state, .. } = *scene;
    if ui.pane().is_full_screen() || ui.is_zoomed() {
        return section_for(Topic::Pane(ui.pane()));
    }
    match ui.lookup_view() {
        _ if ui.followed_query(state).is_none() => glossary::section(MAP_SECTION),
        LookupView::Diagram => section_for(Topic::Lookup),
        LookupView::Timeline => glossary::section(TIMELINE_SECTION),
        LookupView::Hidden => section_for(Topic::Pane(Pane::Queries)),
    }
}

fn section_for(topic: Topic) -> &'static Section {
    glossary::section(match topic {
        Topic::Pane(Pane::Peers) => "peers",
        Topic::Pane(Pane::Buckets) => "routing table",
        Topic::Pane(Pane::Queries) => "queries",
        Topic::Pane(Pane::Nodes) => "demo network",
        Topic::Pane(Pane::Records) => "records",
        Topic::Pane(Pane::Requests) => "requests",
        Topic::Lookup | Topic::Screen => "lookup diagram",
        Topic::Copies => "copies of a key",
        Topic::Crawl => "crawl and census",
        Topic::Table => "routing table of a peer",
    })
}

fn write_glossary_section(page: &mut PageWriter, scene: &Scene, section: &Section) {
    write_section(page, scene, &section.title, glossary_entries(section));
}

/// Returns the terms of a section, each with its definition.
fn glossary_entries(section: &Section) -> impl Iterator<Item = (&'static str, String)> {
    section.entries.iter().map(|entry| (entry.term, expand_page_references(entry.definition)))
}

/// Writes the entries that match the search below a title, or nothing if none does.
fn write_section<N: AsRef<str>, D: AsRef<str>>(
    page: &mut PageWriter,
    scene: &Scene,
    title: &str,
    entries: impl Iterator<Item = (N, D)>,
) {
    let search = scene.ui.active_filter();
    let mut entries = entries
        .filter(|(name, about)| matches_filter(search, name.as_ref()) || matches_filter(search, about.as_ref()))
        .peekable();
    if entries.peek().is_some() && !title.is_empty() {
        page.heading(title);
    }
    for (name, about) in entries {
        page.definition(name.as_ref(), about.as_ref());
    }
}

fn explain_if_empty(page: &mut PageWriter, scene: &Scene) {
    if page.lines.is_empty() {
        page.paragraph(&format!("No matches for “{}”. Press Esc to clear the search.", scene.ui.active_filter()));
    }
}

#[cfg(test)]
mod tests {
    use strum::VariantArray;

    use super::*;

    #[test]
    fn each_topic_has_a_glossary() {
        let pages = [Topic::Lookup, Topic::Copies, Topic::Crawl, Topic::Table];
        let topics = Pane::VARIANTS.iter().copied().map(Topic::Pane).chain(pages);
        for section in topics.map(section_for).chain([MAP_SECTION, TIMELINE_SECTION].map(glossary::section)) {
            assert!(!section.entries.is_empty(), "{}", section.title);
        }
    }

    #[test]
    fn every_command_is_in_exactly_one_group() {
        let mut grouped: Vec<&str> = COMMAND_GROUPS.iter().flat_map(|(_, names)| *names).copied().collect();
        let mut commands: Vec<&str> = COMMANDS.iter().map(|spec| spec.name).collect();
        grouped.sort_unstable();
        commands.sort_unstable();
        assert_eq!(grouped, commands);
    }
}
