//! The first screen of the help: the key-value commands, the other commands by task, and the most useful keys.

use ratatui::text::{Line, Span};

use crate::view::{
    Scene,
    widgets::{line, page_writer::PageWriter, text},
};
use kadscope_engine::command::{CommandSpec, Group, Needs};

// Examples of the key-value commands, and what they do.
const VALUE_EXAMPLES: [(&str, &str); 2] =
    [("put color blue", "store a value on the peers closest to its key"), ("get color", "fetch the value")];
const IPFS_EXAMPLES: [(&str, &str); 2] =
    [("closest greeting", "find the peers closest to a key"), ("get /ipns/NAME", "fetch an IPNS record")];
const PROVIDER_EXAMPLES: [(&str, &str); 2] = [
    ("provide film", "announce that you have the content (PUT_PROVIDER)"),
    ("providers film", "find the nodes that announced it (GET_PROVIDERS)"),
];

const VIEW_KEYS: [(&str, &str); 7] = [
    ("F2", "Peers"),
    ("F3", "Routing table"),
    ("F4", "Queries"),
    ("F5", "Log"),
    ("F6", "Network"),
    ("F7", "Records"),
    ("F8", "Requests"),
];
const GENERAL_KEYS: [(&str, &str); 9] = [
    ("Tab", "complete, or next pane"),
    ("↑ ↓", "select a row, or history"),
    ("Enter", "run the line, or open a row"),
    ("Esc", "go back"),
    ("?", "explain the view"),
    (";", "switch the view"),
    ("/", "filter, or search this help"),
    ("=", "copy the selection"),
    ("Ctrl-C", "clear the line, or quit"),
];
const LIVE_KEYS: [(&str, &str); 2] = [("Alt-P", "pause or resume queries"), ("Space", "step a paused query")];
const REPLAY_KEYS: [(&str, &str); 5] = [
    ("Space", "play or pause"),
    ("← →", "previous or next event"),
    ("( )", "previous or next query"),
    ("{ }", "start or end"),
    ("[ ]", "slower or faster"),
];

const LABEL_WIDTH: usize = 25;
const KEY_WIDTH: usize = 8;
const KEY_CELL_WIDTH: usize = 38;

/// Returns the groups of commands that work in this session.
pub(super) fn available_groups(scene: &Scene) -> impl Iterator<Item = (Group, Vec<&'static CommandSpec>)> {
    let is_listed = |spec: &&CommandSpec| {
        spec.needs == Needs::Script
            || (spec.name == "be" && scene.demo.own.exist())
            || scene.ui.refusal(spec.needs, scene.state, scene.demo).is_none()
    };
    let groups =
        Group::ALL.into_iter().map(move |group| (group, group.commands().filter(is_listed).collect::<Vec<_>>()));
    groups.filter(|(_, specs)| !specs.is_empty())
}

pub(super) fn write(page: &mut PageWriter, scene: &Scene) {
    let theme = scene.theme;
    let (key_value, others): (Vec<_>, Vec<_>) = available_groups(scene).partition(|(group, _)| *group == Group::Data);
    if !key_value.is_empty() {
        page.heading(Group::Data.title());
        let value_examples = if scene.state.stores_only_signed_values { IPFS_EXAMPLES } else { VALUE_EXAMPLES };
        for (example, meaning) in value_examples.into_iter().chain(PROVIDER_EXAMPLES) {
            let lines = text::wrap_escaped(meaning, page.width.saturating_sub(LABEL_WIDTH));
            page.add_entry(line::hanging_indent(
                &format!("{example:LABEL_WIDTH$}"),
                LABEL_WIDTH,
                theme.strong_accent,
                lines,
            ));
        }
    }

    page.heading("More commands: type `help NAME`, or scroll down for their syntax");
    for (group, specs) in others {
        let title = group.title();
        let names: Vec<&str> = specs.iter().map(|spec| spec.name).collect();
        let lines = text::wrap(&names.join(" "), page.width.saturating_sub(LABEL_WIDTH));
        let lines = lines.into_iter().map(|names| Line::from(Span::styled(names, theme.accent))).collect();
        page.add_entry(line::hanging_indent(&format!("{title:LABEL_WIDTH$}"), LABEL_WIDTH, theme.quiet, lines));
    }

    page.heading("Keys");
    let views = VIEW_KEYS.map(|(key, name)| [Span::styled(key, theme.strong_accent), Span::raw(format!(" {name}   "))]);
    page.add_entry(line::wrap(views.as_flattened(), page.width, usize::MAX));
    let session_keys = if scene.ui.is_live() { &LIVE_KEYS[..] } else { &REPLAY_KEYS[..] };
    let cell = |(key, meaning): &(&'static str, &'static str)| {
        Line::from(vec![Span::styled(format!("{key:KEY_WIDTH$}"), theme.strong_accent), Span::raw(*meaning)])
    };
    let cells: Vec<Line> = GENERAL_KEYS.iter().chain(session_keys).map(cell).collect();
    page.add_entry(line::grid(&cells, KEY_CELL_WIDTH, page.width + 2));
}

#[cfg(test)]
mod tests {
    use kadscope_engine::command::{Context, parse};

    use super::*;
    use crate::keymap::BINDINGS;

    #[test]
    fn examples_parse_and_keys_are_bound() {
        for (example, _) in VALUE_EXAMPLES.into_iter().chain(PROVIDER_EXAMPLES) {
            assert!(parse(example, Context::syntax_only()).is_ok(), "{example}");
        }
        for (key, _) in GENERAL_KEYS.iter().chain(&LIVE_KEYS).chain(&REPLAY_KEYS) {
            assert!(BINDINGS.iter().any(|binding| binding.keys.starts_with(key)), "{key}");
        }
    }
}
