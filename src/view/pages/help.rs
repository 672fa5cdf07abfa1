//! The help pages, which are generated from kadscope's tables of commands, key bindings and glossary terms.

mod overview;

use crate::{
    keymap::{BINDINGS, Scope},
    report::key_names::{command_for_key, describe_command, expand_page_references},
    ui::{LookupView, Pane, Topic},
    view::{
        Scene,
        widgets::{page_writer::PageWriter, text},
    },
};
use kadscope_engine::{
    command::{COMMANDS, CommandSpec, commands_mentioning},
    glossary::{self, Section},
    state::filter::matches_filter,
};

/// Sections of the glossary that have no [`Topic`] of their own.
const MAP_SECTION: &str = "tree";
const TIMELINE_SECTION: &str = "request timeline";

/// The scopes of the key bindings, each with its title in the help and the manual.
pub const KEY_GROUPS: [(Scope, &str); 7] = [
    (Scope::Everywhere, "Keys that always work"),
    (Scope::EmptyLine, "Keys on an empty line"),
    (Scope::Panes, "Keys on an empty line, in a pane or page"),
    (Scope::Prompt, "Keys on an empty line, at the prompt"),
    (Scope::CommandLine, "Keys while typing a command"),
    (Scope::Filter, "Keys while typing a filter"),
    (Scope::Search, "Keys while searching the history"),
];

/// Each use of the mouse, and what it does.
pub const MOUSE_ACTIONS: &[(&str, &str)] = &[
    ("click", "select a row or a node; click it again to open it"),
    ("wheel", "scroll whatever is under the pointer"),
    ("Shift-drag", "select text; hold fn in Apple's Terminal, Option in iTerm2"),
    ("mouse off", "let the terminal handle the mouse"),
];

/// Writes the help on `topic`, which is a command or a glossary term. Without a topic, this writes the complete help.
pub(crate) fn write(page: &mut PageWriter, scene: &Scene, topic: Option<&str>) {
    let Some(topic) = topic else { return write_everything(page, scene) };
    let topic = command_for_key(topic).unwrap_or(topic);
    match COMMANDS.iter().find(|spec| spec.name == topic) {
        Some(spec) => write_command(page, scene, spec),
        None => write_term(page, topic),
    }
}

fn write_command(page: &mut PageWriter, scene: &Scene, spec: &CommandSpec) {
    let usage = text::wrap_escaped(&spec.usage(), page.width);
    page.add_entry(usage.into_iter().map(|line| line.style(scene.theme.strong_accent)));
    page.paragraph(&describe_command(spec));
    page.blank_line();

    for entry in spec.glossary_entries() {
        page.field(entry.term, &expand_page_references(entry.definition));
    }
    page.field("example", spec.example);
    for option in spec.options {
        page.field(option.name, option.about);
    }
    if !spec.aliases.is_empty() {
        page.field("aliases", &spec.aliases.join(", "));
    }
}

/// Writes the glossary entries that match `term`, then the other entries in the first match's section, and finally the
/// commands that mention the term.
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
    if scene.ui.active_filter().is_empty() {
        overview::write(page, scene);
    }
    write_commands(page, scene);

    for (scope, title) in KEY_GROUPS {
        let bindings =
            BINDINGS.iter().filter(|binding| binding.scope == scope && binding.condition.is_possible(scene.ui));
        write_section(page, scene, title, bindings.map(|binding| (binding.keys, binding.description)));
    }
    write_section(page, scene, "Mouse", MOUSE_ACTIONS.iter().copied());
    write_whole_glossary(page, scene);
    explain_if_empty(page, scene);
}

/// Writes the syntax and description of each command. During a search, commands whose names match are listed first.
fn write_commands(page: &mut PageWriter, scene: &Scene) {
    let search = scene.ui.active_filter();
    let entry = |spec: &CommandSpec| (spec.usage(), describe_command(spec));
    if search.is_empty() {
        for (group, specs) in overview::available_groups(scene) {
            write_section(page, scene, group.title(), specs.into_iter().map(entry));
        }
        return;
    }

    let mut specs: Vec<&CommandSpec> = overview::available_groups(scene).flat_map(|(_, specs)| specs).collect();
    specs.sort_by_key(|spec| (!spec.name.eq_ignore_ascii_case(search), !matches_filter(search, spec.name)));
    // Commands are case-insensitive, so the search is too.
    let search = search.to_lowercase();
    let entries = specs.into_iter().map(|spec| {
        let (usage, about) = entry(spec);
        match spec.aliases.iter().find(|alias| alias.contains(&search) && !spec.name.contains(&search)) {
            Some(alias) => (usage, format!("{about} (also {alias})")),
            None => (usage, about.into_owned()),
        }
    });
    write_section(page, scene, "Commands", entries);
}

fn write_whole_glossary(page: &mut PageWriter, scene: &Scene) {
    for section in glossary::GLOSSARY.iter() {
        write_glossary_section(page, scene, section);
    }
}

pub(crate) fn glossary_title(topic: Topic) -> &'static str {
    if topic == Topic::Screen { "Help" } else { &section_for(topic).title }
}

/// Writes the glossary section for `topic`, and any related sections. For [`Topic::Screen`], this writes the section
/// about the largest view behind the page, followed by the complete help.
pub(crate) fn write_glossary(page: &mut PageWriter, scene: &Scene, topic: Topic) {
    if topic == Topic::Screen {
        if scene.ui.active_filter().is_empty() {
            write_glossary_section(page, scene, section_for_main_view(scene));
        }
        return write_everything(page, scene);
    }

    // Omit the section's heading, because the page already has the same title.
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
        LookupView::QueryTable => section_for(Topic::Pane(Pane::Queries)),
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

/// Writes `title` as a heading, followed by the entries that match the search. Writes nothing if no entry matches.
fn write_section<N: AsRef<str>, D: AsRef<str>>(
    page: &mut PageWriter,
    scene: &Scene,
    title: &str,
    entries: impl Iterator<Item = (N, D)>,
) {
    let search = &scene.ui.active_filter().to_lowercase();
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
}
