//! The help pages: keys, commands and glossary, from the program's own tables.

use ratatui::text::Line;

use super::{Scene, writer::PageWriter};
use crate::{
    keymap::{BINDINGS, Scope},
    ui::{LookupPicture, Pane, Topic},
};
use kadscope_engine::{
    command::{COMMANDS, Offer, Spec, explaining},
    glossary::{self, Meaning, Section},
    state::filter::occurs,
};

/// Sections of the glossary that are no [`Topic`].
const TREE: &str = "picture of what a node knows";
const LOOKUP: &str = "lookups";

const MOUSE_DOES: &[Meaning] = &[
    ("click", "select; click the selected row again to open it"),
    ("wheel", "move the selection, or scroll"),
    ("Shift-drag", "select text with the terminal's own selection (on macOS: Option-drag)"),
    ("mouse off", "give the mouse back to the terminal"),
];

/// Writes help on one command, on one term and those around it in the glossary, or on everything.
pub(super) fn write(to: &mut PageWriter, scene: &Scene, topic: Option<&str>) {
    let Some(topic) = topic else { return all(to, scene) };
    if let Some(spec) = COMMANDS.iter().find(|spec| spec.name == topic) {
        return one(to, scene, spec);
    }
    let found = glossary::entries(topic);
    for (_, (term, meaning)) in &found {
        to.fact(term, meaning);
    }
    if let Some((section, _)) = found.first() {
        to.title(&section.title);
        let others = section.meanings.iter().filter(|word| !found.iter().any(|(_, found)| found == word));
        others.for_each(|(term, meaning)| to.fact(term, meaning));
    }
    let mut commands = explaining(topic).peekable();
    if commands.peek().is_some() {
        to.title("Commands");
    }
    commands.for_each(|spec| to.fact(&spec.usage(), spec.about));
}

fn one(to: &mut PageWriter, scene: &Scene, spec: &Spec) {
    to.line(Line::styled(format!("{} {}", spec.name, spec.arguments), scene.theme.strong));
    to.text(spec.about);
    to.blank();
    glossary::exact(spec.name).for_each(|(term, meaning)| to.fact(term, meaning));
    to.fact("e.g.", spec.example);
    for option in spec.options() {
        to.fact(option, Offer::Word(option).about());
    }
    if !spec.aliases.is_empty() {
        to.fact("aliases", &spec.aliases.join(", "));
    }
}

fn all(to: &mut PageWriter, scene: &Scene) {
    let is_search = !scene.ui.typed_filter().is_empty();
    if is_search {
        terms(to, scene); // a search is mostly for a meaning
    }
    // another program takes no commands: only those of the window itself remain
    let works = |spec: &&Spec| scene.state.session.program.is_none() || spec.is_of_session();
    let commands = COMMANDS.iter().filter(works).map(|spec| (format!("{} {}", spec.name, spec.arguments), spec.about));
    section(to, scene, "Commands", commands);
    let places = [
        (Scope::Line, "Keys while a line is typed"),
        (Scope::Idle, "Keys on an empty line, whatever has the focus"),
        (Scope::Panes, "Keys on an empty line, in panes and on pages"),
        (Scope::Prompt, "Keys on an empty line, at the prompt"),
        (Scope::Filter, "Keys while a filter is typed"),
        (Scope::Search, "Keys while the history is searched"),
        (Scope::Everywhere, "Keys that always work, even while typing"),
    ];
    for (place, title) in places {
        let bindings = BINDINGS.iter().filter(|binding| binding.place == place);
        section(to, scene, title, bindings.map(|binding| (binding.keys, binding.about)));
    }
    section(to, scene, "Mouse", MOUSE_DOES.iter().copied());
    if !is_search {
        terms(to, scene);
    }
    say_if_empty(to, scene);
}

fn terms(to: &mut PageWriter, scene: &Scene) {
    for section in glossary::GLOSSARY.iter() {
        meanings(to, scene, section);
    }
}

/// Returns the glossary of what is behind the page.
fn words_behind(scene: &Scene) -> &'static Section {
    let Scene { ui, state, .. } = *scene;
    match (ui.picture, ui.followed(state)) {
        _ if ui.pane.is_alone() || ui.zoomed => words_of(Topic::Pane(ui.pane)),
        (_, None) => glossary::section(TREE),
        (LookupPicture::Off, _) => words_of(Topic::Pane(Pane::Queries)),
        (LookupPicture::List, _) => glossary::section(LOOKUP),
        (LookupPicture::Both | LookupPicture::Picture, _) => words_of(Topic::Lookup),
    }
}

/// Returns the title of a topic's glossary.
pub(super) fn words_title(topic: Topic) -> &'static str {
    if topic == Topic::Screen { "Help" } else { &words_of(topic).title }
}

/// Writes the glossary of a topic. That of the whole screen begins with the picture, and help on everything follows.
pub(super) fn write_words(to: &mut PageWriter, scene: &Scene, topic: Topic) {
    if topic == Topic::Screen {
        if scene.ui.typed_filter().is_empty() {
            meanings(to, scene, words_behind(scene));
        }
        return all(to, scene);
    }
    section(to, scene, "", words_of(topic).meanings.iter().copied()); // the page has the title
    match topic {
        Topic::Pane(Pane::Queries) => {
            meanings(to, scene, words_of(Topic::Lookup));
            meanings(to, scene, glossary::section(LOOKUP)); // lookups are shown next to the queries
        }
        Topic::Lookup => meanings(to, scene, glossary::section(LOOKUP)),
        _ => {}
    }
    say_if_empty(to, scene);
}

fn words_of(topic: Topic) -> &'static Section {
    glossary::section(match topic {
        Topic::Pane(Pane::Peers) => "peers",
        Topic::Pane(Pane::Buckets) => "routing table",
        Topic::Pane(Pane::Queries) => "queries",
        Topic::Pane(Pane::Nodes) => "demo network",
        Topic::Pane(Pane::Records) => "records",
        Topic::Pane(Pane::Requests) => "requests",
        Topic::Lookup | Topic::Screen => "picture of a lookup",
        Topic::Copies => "copies of a key",
        Topic::Crawl => "crawl and census",
        Topic::Table => "routing table of a peer",
    })
}

fn meanings(to: &mut PageWriter, scene: &Scene, words: &Section) {
    section(to, scene, &words.title, words.meanings.iter().copied());
}

/// Writes a title, and below it the entries that match the filter; neither if none does.
fn section<'a, N: AsRef<str>>(
    to: &mut PageWriter,
    scene: &Scene,
    title: &str,
    entries: impl Iterator<Item = (N, &'a str)>,
) {
    let filter = scene.ui.typed_filter();
    let is_shown = |(name, about): &(N, &str)| occurs(filter, name.as_ref()) || occurs(filter, about);
    let mut entries = entries.filter(is_shown).peekable();
    if entries.peek().is_some() && !title.is_empty() {
        to.title(title);
    }
    entries.for_each(|(name, about)| to.fact(name.as_ref(), about));
}

fn say_if_empty(to: &mut PageWriter, scene: &Scene) {
    if to.lines.is_empty() {
        to.text(&format!("Nothing here contains “{}”. Press Esc to clear the search.", scene.ui.typed_filter()));
    }
}

#[cfg(test)]
mod tests {
    use strum::VariantArray;

    use super::*;

    #[test]
    fn each_topic_has_a_glossary() {
        let others = [Topic::Lookup, Topic::Copies, Topic::Crawl, Topic::Table];
        let topics = Pane::VARIANTS.iter().copied().map(Topic::Pane).chain(others);
        for words in topics.map(words_of).chain([TREE, LOOKUP].map(glossary::section)) {
            assert!(!words.meanings.is_empty(), "{}", words.title);
        }
    }
}
