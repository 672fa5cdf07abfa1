//! The key bindings: one table drives handling, footer and help.

mod table;

pub use table::BINDINGS;

use crossterm::event::{Event, KeyCode, KeyEvent, KeyEventKind, KeyModifiers, MouseButton, MouseEvent, MouseEventKind};
use strum::IntoStaticStr;
use tui_input::InputRequest;

use crate::ui::{ClickTarget, Focus, Page, Pane, Row, Script, Ui, action::Action};
use kadscope_engine::state::State;

/// Where a key binding applies. Letters and digits are never bound: they are always typed, whatever has the focus.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Scope {
    /// Also while typing.
    Everywhere,
    /// While the input line is not empty, whatever has the focus: it receives all editing keys.
    Line,
    /// While the input line is empty, whatever has the focus.
    Idle,
    /// While the input line is empty and the prompt has the focus.
    Prompt,
    /// While the input line is empty and a pane or page has the focus.
    Panes,
    Filter,
    /// While searching the command history.
    Search,
}

/// An additional condition for a binding.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum When {
    Always,
    /// A page covers the panes.
    Page,
    /// The page on top is a query's.
    Query,
    NoPage,
    /// The page on top is the whole help, or a glossary.
    Help,
    /// No page is open, and the selected pane shares the screen with others.
    Panes,
    /// No page is open, and the demo network or a crawl is shown.
    Nodes,
    /// The Queries pane or the page of a query is shown.
    Timeline,
    Replay,
    /// A recording is shown to an audience.
    Lecture,
    /// No recording is being played.
    Live,
    /// Enter continues a script.
    Script,
    /// Enter continues neither a script nor a lecture.
    NoScript,
}

impl When {
    fn holds(self, ui: &Ui) -> bool {
        match self {
            Self::Always => true,
            Self::Page => !ui.pages.is_empty(),
            Self::Query => matches!(ui.page(), Some(Page::Query(_))),
            Self::NoPage => ui.pages.is_empty(),
            Self::Help => matches!(ui.page(), Some(Page::Help { topic: None } | Page::Words(_))),
            Self::Panes => ui.pages.is_empty() && !ui.pane.is_alone(),
            Self::Nodes => ui.pages.is_empty() && ui.pane == Pane::Nodes,
            Self::Timeline => ui.page().map_or(ui.pane == Pane::Queries, |page| matches!(page, Page::Query(_))),
            Self::Replay => ui.replay.is_some(),
            Self::Lecture => is_lecture(ui),
            Self::Live => ui.replay.is_none(),
            Self::Script => has_script(ui),
            Self::NoScript => !has_script(ui) && !is_lecture(ui),
        }
    }
}

/// Returns whether Enter on an empty line belongs to a script. In front of an audience, one Enter too many only says that
/// the script has ended.
fn has_script(ui: &Ui) -> bool {
    ui.script.as_ref().is_some_and(Script::takes_enter) || ui.presents && ui.caption().is_some()
}

/// Returns whether a recording is shown to an audience.
fn is_lecture(ui: &Ui) -> bool {
    ui.replay.as_ref().is_some_and(|replay| replay.is_lecture)
}

/// Returns whether another process is shown.
fn has_window(ui: &Ui) -> bool {
    ui.replay.as_ref().is_some_and(|replay| replay.place.is_some())
}

/// A key, its modifiers and its action. Shift is omitted if it only produces another character.
pub type Chord = (KeyCode, KeyModifiers, Action);

/// A row of [`BINDINGS`].
pub struct Binding {
    /// The keys as help shows them, e.g. `↑ ↓`.
    pub keys: &'static str,
    pub about: &'static str,
    pub place: Scope,
    pub when: When,
    /// The entry in the footer, if any.
    pub hint: Option<Hint>,
    /// The keys as crossterm reports them; empty if any character is inserted.
    pub chords: &'static [Chord],
}

/// An entry of the footer.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Hint {
    pub key: &'static str,
    pub does: Does,
}

/// Rows scrolled per wheel notch.
const NOTCH: i32 = 3;

/// The footer has at most this many entries. Help lists all keys.
const MAX_FOOTER_HINTS: usize = 6;

/// Returns the few keys that matter most where the focus is.
pub fn footer_hints(ui: &Ui, state: &State) -> Vec<Hint> {
    const FIRST: &[Does] = &[Does::GoOn, Does::Next, Does::Step, Does::Play, Does::Stop, Does::Hold, Does::Connect];
    const IN_RECORDING: &[Does] = &[Does::Event, Does::Query, Does::Now, Does::Ends];
    const AT_PROMPT: &[Does] = &[Does::Panes, Does::History, Does::Help, Does::Pause];
    const IN_LIST: &[Does] =
        &[Does::Open, Does::SwitchTo, Does::Mark, Does::Filter, Does::Search, Does::Copy, Does::Sort, Does::Picture];
    const LAST: &[Does] = &[Does::Back, Does::ShowAll, Does::Close, Does::Quit];

    let mut available = hints(ui, state);
    if !matches!(ui.focus, Focus::Prompt | Focus::Pane) || !ui.prompt.is_empty() {
        available.truncate(MAX_FOOTER_HINTS);
        return available;
    }
    let has_row_selected = ui.page().is_some() || ui.selected.contains_key(&ui.pane) || ui.pane.is_alone();
    let middle: &[&[Does]] = match ui.focus {
        Focus::Pane if has_row_selected => &[IN_LIST, &[Does::Select, Does::Scroll, Does::Words]],
        _ if ui.replay.is_some() => &[IN_RECORDING, &[Does::Help, Does::Words]],
        Focus::Pane => &[&[Does::Select], IN_LIST, &[Does::Words]],
        _ => &[AT_PROMPT],
    };
    let has_views = ui.page().is_some() || matches!(ui.pane, Pane::Queries | Pane::Nodes);
    let find = |does: &Does| {
        available.iter().find(|hint| hint.does == *does && (*does != Does::Picture || has_views)).copied()
    };

    // The footer always ends with the way out.
    let way_out = LAST
        .iter()
        .filter(|does| !(ui.focus == Focus::Prompt && ui.caption().is_some() && **does == Does::Back))
        .find_map(find);
    let mut chosen: Vec<Hint> = FIRST.iter().chain(middle.iter().copied().flatten()).filter_map(find).collect();
    chosen.truncate(MAX_FOOTER_HINTS - 1);
    chosen.extend(way_out);
    chosen
}

/// Returns all keys that currently do something, in the order of the table.
pub fn hints(ui: &Ui, state: &State) -> Vec<Hint> {
    let mut hints: Vec<Hint> = Vec::new();
    let has_no_effect = |hint: &Hint| match hint.does {
        Does::Step => state.paused.is_none() || has_script(ui),
        Does::Back => !ui.has_way_back(),
        Does::Suggested => ui.prompt.suggestion().is_none(),
        Does::Open => !ui.has_something_to_open(state),
        Does::Sort => ui.pane != Pane::Nodes && ui.followed(state).is_none() || ui.is_guessing(),
        Does::Picture => ui.pane != Pane::Nodes && (ui.pane.is_alone() || ui.followed(state).is_none()),
        _ => false,
    };
    for hint in active_bindings(ui).filter_map(|binding| binding.hint).filter(|hint| !has_no_effect(hint)) {
        let does = current_label(hint.does, ui);
        if !hints.iter().any(|other| other.does == does) {
            hints.push(Hint { key: hint.key, does });
        }
    }
    hints
}

/// Returns the action for a terminal event, if any. `spot` is the click target under the mouse.
pub fn action(event: &Event, ui: &Ui, spot: Option<ClickTarget>) -> Option<Action> {
    match event {
        Event::Key(key) if key.kind != KeyEventKind::Release => key_action(key, ui),
        Event::Paste(text) => Some(Action::Paste(text.clone())),
        Event::Mouse(mouse) => mouse_action(*mouse, ui, spot?),
        Event::Key(_) | Event::Resize(..) | Event::FocusGained | Event::FocusLost => None,
    }
}

/// Returns an event as the keys that were pressed. If Esc and the next key arrive together, as in tmux and over slow lines,
/// they look like that key with Alt. They are taken for it only where it is bound.
pub fn apart(event: Event, ui: &Ui) -> Vec<Event> {
    match event {
        Event::Key(key) if is_after_escape(&key) && bound_action(&key, ui).is_none() => {
            let next = KeyEvent { modifiers: key.modifiers - KeyModifiers::ALT, ..key };
            vec![Event::Key(KeyCode::Esc.into()), Event::Key(next)]
        }
        event => vec![event],
    }
}

/// Returns whether a key may have followed Esc. Arrows and function keys with Alt are reported in another way, and Windows
/// reports each key for itself. Alt-Backspace cuts a word: held down, it reaches an empty line.
fn is_after_escape(key: &KeyEvent) -> bool {
    let is_sent_after_it = matches!(key.code, KeyCode::Char(_) | KeyCode::Enter | KeyCode::Tab);
    cfg!(unix) && key.modifiers.contains(KeyModifiers::ALT) && is_sent_after_it
}

/// Returns the scopes that apply now.
fn scopes(ui: &Ui) -> &'static [Scope] {
    match ui.focus {
        Focus::Filter => &[Scope::Filter, Scope::Everywhere],
        Focus::Search => &[Scope::Search, Scope::Everywhere],
        _ if !ui.prompt.is_empty() => &[Scope::Line, Scope::Everywhere],
        Focus::Prompt => &[Scope::Prompt, Scope::Idle, Scope::Everywhere],
        Focus::Pane => &[Scope::Panes, Scope::Idle, Scope::Everywhere],
    }
}

fn mouse_action(mouse: MouseEvent, ui: &Ui, spot: ClickTarget) -> Option<Action> {
    match (mouse.kind, spot) {
        (MouseEventKind::Down(MouseButton::Left), ClickTarget::Key(key)) => {
            let binding = active_bindings(ui).find(|binding| binding.hint.is_some_and(|hint| hint.key == key));
            binding?.chords.first().map(|(_, _, action)| action.clone())
        }
        (MouseEventKind::Down(MouseButton::Left), spot) => Some(Action::Click(spot)),
        (MouseEventKind::ScrollDown, spot) => Some(Action::Wheel(spot, NOTCH)),
        (MouseEventKind::ScrollUp, spot) => Some(Action::Wheel(spot, -NOTCH)),
        _ => None,
    }
}

fn key_action(key: &KeyEvent, ui: &Ui) -> Option<Action> {
    bound_action(key, ui).or_else(|| match chord(key) {
        (KeyCode::Char(c), held) if inserts_text(held) => Some(Action::Edit(InputRequest::InsertChar(c))),
        _ => None,
    })
}

/// Returns the action to which a key is bound now.
fn bound_action(key: &KeyEvent, ui: &Ui) -> Option<Action> {
    let key = chord(key);
    let mut bound = active_bindings(ui).flat_map(|binding| binding.chords);
    bound.find(|bound| (bound.0, bound.1) == key).map(|(_, _, action)| action.clone())
}

/// Returns the bindings that apply now.
fn active_bindings(ui: &Ui) -> impl Iterator<Item = &'static Binding> {
    BINDINGS.iter().filter(|binding| scopes(ui).contains(&binding.place) && binding.when.holds(ui))
}

/// Returns whether a character is typed with these modifiers: Windows reports `AltGr` as Ctrl and Alt.
fn inserts_text(held: KeyModifiers) -> bool {
    held.is_empty() || (cfg!(windows) && held == KeyModifiers::CONTROL | KeyModifiers::ALT)
}

/// Converts a key to the table's notation. Terminals differ in whether they report Shift along with the shifted key.
fn chord(key: &KeyEvent) -> (KeyCode, KeyModifiers) {
    let unshifted = key.modifiers - KeyModifiers::SHIFT;
    match key.code {
        KeyCode::Char(c) if unshifted.is_empty() => (KeyCode::Char(c), unshifted),
        KeyCode::Char(c) => (KeyCode::Char(c.to_ascii_lowercase()), unshifted),
        KeyCode::Tab if key.modifiers.contains(KeyModifiers::SHIFT) => (KeyCode::BackTab, unshifted),
        KeyCode::BackTab => (KeyCode::BackTab, unshifted),
        code => (code, key.modifiers),
    }
}

/// Returns the label for keys whose effect depends on the current state, such as toggles.
fn current_label(does: Does, ui: &Ui) -> Does {
    match does {
        Does::Freeze if ui.frozen => Does::GoOn,
        Does::Play => match &ui.replay {
            Some(replay) if replay.has_lost_node() => Does::Connect,
            Some(replay) if replay.playing && has_window(ui) => Does::Hold,
            Some(replay) if replay.playing => Does::Stop,
            _ => Does::Play,
        },
        Does::Ends if has_window(ui) => Does::Now,
        Does::Quit if has_window(ui) => Does::Close, // the node runs on
        Does::Zoom if ui.zoomed => Does::AllPanes,
        Does::Panes if ui.pane == Pane::Nodes && ui.focus == Focus::Prompt => Does::Network,
        Does::Panes if ui.pane.is_alone() && ui.pages.is_empty() => Does::Prompt,
        Does::Open if ui.has_guessed_in_script() => Does::Next,
        Does::Open if ui.is_guessing() => Does::Mark,
        Does::Open if matches!(ui.page_row(), Some(Row::SwitchTo(_))) => Does::SwitchTo,
        Does::Scroll if matches!(ui.page(), Some(Page::Query(_) | Page::Notices)) => Does::Select,
        Does::Words if ui.topic().is_none() => Does::Help,
        Does::Back if ui.focus == Focus::Filter => Does::ShowAll,
        Does::Back if !ui.pages.is_empty() && !ui.typed_filter().is_empty() => Does::ShowAll,
        Does::Back if !ui.pages.is_empty() => Does::Close,
        does => does,
    }
}

/// What a key does, as the footer labels it. Of two keys that do the same, the footer shows one.
#[derive(Clone, Copy, PartialEq, Eq, Debug, IntoStaticStr)]
#[strum(serialize_all = "lowercase")]
pub enum Does {
    Run,
    Complete,
    Help,
    /// Opens the glossary of the focused pane or page.
    #[strum(serialize = "explain")]
    Words,
    /// Advances paused queries by one step.
    Step,
    /// Shows another view of the lookup.
    #[strum(serialize = "view")]
    Picture,
    /// Continues a script.
    Next,
    #[strum(serialize = "next pane")]
    Panes,
    Network,
    Prompt,
    History,
    Clear,
    Quit,
    Play,
    Stop,
    /// Stops a window, while the other process runs on.
    Hold,
    /// To the start of a recording, or to its end.
    #[strum(serialize = "start, end")]
    Ends,
    /// To the start of what a window has received, or to the present.
    #[strum(serialize = "start, now")]
    Now,
    /// Connects again to the node in another process.
    Connect,
    /// One event of a recording back or forward.
    Event,
    /// One round of a lookup back or forward.
    Round,
    /// To the previous or next query of a recording.
    Query,
    Speed,
    Jump,
    Select,
    Scroll,
    Open,
    /// Marks a peer as a guess.
    Mark,
    /// Switches to the selected node.
    #[strum(serialize = "switch to")]
    SwitchTo,
    Sort,
    Close,
    Filter,
    /// Keeps the typed filter.
    Keep,
    /// Uses the line found in the history.
    #[strum(serialize = "use it")]
    Take,
    /// Takes the suggestion for the typed line.
    #[strum(serialize = "use it")]
    Suggested,
    Search,
    /// Clears the filter.
    #[strum(serialize = "show all")]
    ShowAll,
    Zoom,
    #[strum(serialize = "unzoom")]
    AllPanes,
    Copy,
    Freeze,
    /// Unfreezes the screen.
    #[strum(serialize = "unfreeze")]
    GoOn,
    #[strum(serialize = "pause queries")]
    Pause,
    Back,
}

#[cfg(test)]
mod tests;
