//! Key bindings. A single table drives input handling, the footer and the help page.

mod table;

pub use table::BINDINGS;

use crossterm::event::{Event, KeyCode, KeyEvent, KeyEventKind, KeyModifiers, MouseButton, MouseEvent, MouseEventKind};
use strum::IntoStaticStr;
use tui_input::InputRequest;

use crate::ui::{ClickTarget, Focus, Page, Pane, Row, Script, Ui, action::Action};
use kadscope_engine::state::{DemoNetwork, State};

const ROWS_PER_WHEEL_NOTCH: i32 = 3;

/// The maximum number of hints in the footer, apart from those for help and for leaving. The help lists all keys.
const MAX_FOOTER_HINTS: usize = 6;

/// Hints that control a script, a query or playback. They come first in the footer.
const LEADING_HINTS: &[HintLabel] = &[
    HintLabel::Unfreeze,
    HintLabel::Next,
    HintLabel::Tour,
    HintLabel::TourCommand,
    HintLabel::Step,
    HintLabel::Play,
    HintLabel::PausePlayback,
    HintLabel::Connect,
];
const REPLAY_HINTS: &[HintLabel] = &[HintLabel::Event, HintLabel::Query, HintLabel::StartOrNow, HintLabel::StartOrEnd];
const PROMPT_HINTS: &[HintLabel] = &[HintLabel::NextPane, HintLabel::History, HintLabel::Pause, HintLabel::Resume];
const LIST_HINTS: &[HintLabel] = &[
    HintLabel::Open,
    HintLabel::SwitchTo,
    HintLabel::Mark,
    HintLabel::Filter,
    HintLabel::Search,
    HintLabel::Copy,
    HintLabel::Sort,
    HintLabel::View,
];
/// Hints for leaving the current view. The footer ends with the first one that is available.
const EXIT_HINTS: &[HintLabel] = &[HintLabel::Back, HintLabel::ShowAll, HintLabel::Close, HintLabel::Quit];

/// The input mode in which a key binding applies.
///
/// Letters and digits are never bound, so that the user can start typing a command regardless of the focus.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Scope {
    /// In every mode, even while typing.
    Everywhere,
    /// The command line is not empty. It then receives all editing keys, and `↑` and `↓` unless a pane has the focus.
    CommandLine,
    /// The command line is empty, regardless of the focus.
    EmptyLine,
    /// The command line is empty and the prompt has the focus.
    Prompt,
    /// The command line is empty and a pane or page has the focus.
    Panes,
    /// The user is typing a filter.
    Filter,
    /// The user is searching the command history.
    Search,
}

/// A condition that must hold, in addition to the [`Scope`], for a binding to apply.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Precondition {
    Always,
    /// A pane or page has the focus.
    PaneFocused,
    PromptFocused,
    /// A page covers the panes.
    PageOpen,
    /// The top page shows a query.
    QueryPage,
    NoPage,
    /// A pane is shown, or a page with a list that can be filtered.
    Filterable,
    /// The peers, the records, the log or the routing table changes are shown.
    SortableList,
    /// The top page is the full help or a glossary.
    HelpPage,
    /// No page is open, and the selected pane shares the screen with others.
    SharedScreen,
    /// No page is open, and the demo network or a crawl is shown.
    NodesPane,
    /// The Queries pane or a query's page is shown.
    LookupShown,
    Replay,
    /// A recording is being presented to an audience.
    Lecture,
    /// No recording is being played.
    Live,
    /// Pressing Enter continues a script.
    Script,
    /// Pressing Enter continues neither a script nor a lecture.
    NoScript,
}

impl Precondition {
    /// Returns whether the condition can hold at some point of this session.
    pub(crate) fn is_possible(self, ui: &Ui) -> bool {
        !matches!(self, Self::Replay | Self::Lecture | Self::Live) || self.is_met(ui)
    }

    fn is_met(self, ui: &Ui) -> bool {
        match self {
            Self::Always => true,
            Self::PaneFocused => ui.focus() == Focus::Pane,
            Self::PromptFocused => ui.focus() != Focus::Pane,
            Self::PageOpen => ui.top_page().is_some(),
            Self::QueryPage => matches!(ui.top_page(), Some(Page::Query(_))),
            Self::NoPage => ui.top_page().is_none(),
            Self::Filterable => matches!(ui.top_page(), None | Some(Page::Notices | Page::RoutingChanges(_))),
            Self::SortableList => match ui.top_page() {
                Some(page) => matches!(page, Page::Notices | Page::RoutingChanges(_)),
                None => matches!(ui.pane(), Pane::Peers | Pane::Records),
            },
            Self::HelpPage => matches!(ui.top_page(), Some(Page::Help { topic: None } | Page::Glossary(_))),
            Self::SharedScreen => ui.top_page().is_none() && !ui.pane().is_full_screen(),
            Self::NodesPane => ui.top_page().is_none() && ui.pane() == Pane::Nodes,
            Self::LookupShown => match ui.top_page() {
                Some(page) => matches!(page, Page::Query(_)),
                None => ui.pane() == Pane::Queries,
            },
            Self::Replay => !ui.is_live(),
            Self::Lecture => is_lecture(ui),
            Self::Live => ui.is_live(),
            Self::Script => script_handles_enter(ui),
            Self::NoScript => !script_handles_enter(ui) && !is_lecture(ui),
        }
    }
}

/// Returns whether a script handles Enter on an empty line.
///
/// During a presentation, the script keeps the key after its last command, so that an extra press only reports that
/// the script has ended.
fn script_handles_enter(ui: &Ui) -> bool {
    ui.script().is_some_and(Script::handles_enter) || (ui.is_presenting() && ui.active_script().is_some())
}

/// Returns whether a recording is being presented to an audience.
fn is_lecture(ui: &Ui) -> bool {
    ui.playback().is_some_and(|replay| replay.is_lecture)
}

/// Returns whether the UI is attached to a node in another process.
fn is_attached(ui: &Ui) -> bool {
    ui.playback().is_some_and(|replay| replay.source_name.is_some())
}

/// A key, its modifiers and the action it triggers. Shift is omitted if it only produces a different character.
pub type Chord = (KeyCode, KeyModifiers, Action);

/// An entry of [`BINDINGS`].
pub struct Binding {
    /// The keys as the help page shows them, such as `↑ ↓`.
    pub keys: &'static str,
    /// The description on the help page.
    pub description: &'static str,
    pub scope: Scope,
    pub condition: Precondition,
    /// The entry in the footer, if any.
    pub hint: Option<Hint>,
    /// The keys as crossterm reports them. This is empty for the entries that stand for "any character".
    pub chords: &'static [Chord],
}

/// An entry in the footer.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Hint {
    pub key: &'static str,
    pub label: HintLabel,
}

impl Hint {
    const fn new(key: &'static str, label: HintLabel) -> Self {
        Self { key, label }
    }

    fn is_essential(self) -> bool {
        LEADING_HINTS.contains(&self.label)
            || EXIT_HINTS.contains(&self.label)
            || matches!(self.label, HintLabel::Help | HintLabel::Explain | HintLabel::Glossary | HintLabel::Clear)
    }
}

/// Returns the index of the hint to leave out of a footer that is too narrow, unless all of them are essential.
pub fn least_useful_hint(hints: &[Hint], ui: &Ui) -> Option<usize> {
    let last = hints.iter().rposition(|hint| !hint.is_essential())?;
    // A recording is of little use without its playback keys.
    if ui.is_replay() && REPLAY_HINTS.contains(&hints[last].label) {
        return hints.iter().rposition(|hint| matches!(hint.label, HintLabel::Help | HintLabel::Back)).or(Some(last));
    }
    Some(last)
}

/// Returns the hints that are most relevant to the current focus.
pub fn footer_hints(ui: &Ui, state: &State, demo: &DemoNetwork) -> Vec<Hint> {
    let mut available = available_hints(ui, state, demo);
    let is_typing = !matches!(ui.focus(), Focus::Prompt | Focus::Pane) || !ui.prompt().is_empty();
    if is_typing {
        available.truncate(MAX_FOOTER_HINTS);
        return available;
    }

    let has_views = ui.top_page().is_some() || matches!(ui.pane(), Pane::Queries | Pane::Nodes | Pane::Requests);
    if !has_views {
        available.retain(|hint| hint.label != HintLabel::View);
    }
    // At the prompt, Esc would end the script, which the footer should not suggest.
    if ui.focus() == Focus::Prompt && ui.active_script().is_some() {
        available.retain(|hint| hint.label != HintLabel::Back);
    }

    if ui.focus() == Focus::Prompt && ui.active_script().is_none() && ui.script().is_some_and(Script::is_offered_tour) {
        available.push(Hint::new("tour", HintLabel::TourCommand));
    }

    let find_hint = |label: &HintLabel| available.iter().find(|hint| hint.label == *label).copied();
    let labels = LEADING_HINTS.iter().chain(focus_hint_groups(ui).iter().copied().flatten());
    let mut footer: Vec<Hint> = labels.filter_map(find_hint).take(MAX_FOOTER_HINTS).collect();
    footer.extend([HintLabel::Explain, HintLabel::Glossary, HintLabel::Help].iter().filter_map(find_hint));
    footer.extend(EXIT_HINTS.iter().find_map(find_hint));
    footer
}

/// Returns the groups of hints for the middle of the footer, in order of priority.
fn focus_hint_groups(ui: &Ui) -> &'static [&'static [HintLabel]] {
    let has_selection = ui.top_page().is_some() || ui.selected_row(ui.pane()).is_some() || ui.pane().is_full_screen();
    match ui.focus() {
        Focus::Pane if has_selection || ui.playback().is_none() => {
            &[&[HintLabel::Select, HintLabel::Scroll], LIST_HINTS]
        }
        _ if ui.playback().is_some() => &[REPLAY_HINTS],
        _ => &[PROMPT_HINTS],
    }
}

/// Returns the hints for all keys that currently have an effect, in table order.
pub fn available_hints(ui: &Ui, state: &State, demo: &DemoNetwork) -> Vec<Hint> {
    let mut hints: Vec<Hint> = Vec::new();
    for hint in active_bindings(ui).filter_map(|binding| binding.hint) {
        if !has_effect(hint.label, ui, state, demo) {
            continue;
        }
        let label = current_label(hint.label, ui, state);
        if !hints.iter().any(|other| other.label == label) {
            hints.push(Hint::new(hint.key, label));
        }
    }
    hints
}

/// Returns whether the key with this label would do anything in the current state.
fn has_effect(label: HintLabel, ui: &Ui, state: &State, demo: &DemoNetwork) -> bool {
    match label {
        HintLabel::Step => state.paused.is_some() && !script_handles_enter(ui),
        HintLabel::Next if ui.review_position().steps_back == 0 => {
            ui.active_script().is_none_or(|script| script.accepts_enter(state, ui.now()))
        }
        HintLabel::Back => ui.can_go_back(),
        HintLabel::UseSuggestion => ui.prompt().suggestion().is_some(),
        HintLabel::Open => ui.can_open(state, demo),
        HintLabel::Copy => ui.can_copy(state, demo),
        HintLabel::History => !ui.prompt().history.is_empty(),
        HintLabel::Sort if Precondition::LookupShown.is_met(ui) => {
            ui.followed_query(state).is_some() && !ui.is_guessing()
        }
        HintLabel::Sort | HintLabel::Select | HintLabel::Filter => ui.has_rows(state, demo),
        HintLabel::View => match ui.pane() {
            _ if ui.top_page().is_some() => ui.followed_query(state).is_some(),
            Pane::Nodes => demo.own.exist() || ui.nodes_view().next(state, demo) != ui.nodes_view(),
            Pane::Requests => true,
            Pane::Records => false,
            Pane::Peers | Pane::Buckets | Pane::Queries => ui.followed_query(state).is_some(),
        },
        // On other pages, the key only repeats F1 or Esc.
        HintLabel::Explain => match ui.top_page() {
            Some(Page::Glossary(_)) => false,
            Some(_) => ui.glossary_topic().is_some(),
            None => true,
        },

        _ => true,
    }
}

/// Returns the action for a terminal event, if any. `target` is the element under the mouse pointer.
pub fn action_for_event(event: &Event, ui: &Ui, target: Option<ClickTarget>) -> Option<Action> {
    match event {
        Event::Key(key) if key.kind != KeyEventKind::Release => key_action(key, ui),
        Event::Paste(text) => Some(Action::Paste(text.clone())),
        Event::Mouse(MouseEvent { kind: MouseEventKind::Down(MouseButton::Right | MouseButton::Middle), .. }) => {
            Some(Action::ExplainMouse)
        }
        Event::Mouse(mouse) => mouse_action(*mouse, ui, target?),
        Event::Key(_) | Event::Resize(..) | Event::FocusGained | Event::FocusLost => None,
    }
}

/// Returns whether the prompt should be cleared before `event` is handled. A remote's blank-screen button types `.` or
/// `b`, which would block the page keys, and a remote has no key to delete them.
pub fn discards_line(event: &Event, ui: &Ui) -> bool {
    let is_page_key = |key: KeyEvent| matches!(key.code, KeyCode::PageUp | KeyCode::PageDown);
    let is_stray = !ui.prompt().is_empty() && ui.prompt().line().chars().all(|character| ".b".contains(character));
    ui.is_presenting() && is_stray && event.as_key_press_event().is_some_and(is_page_key)
}

/// Splits an unbound Alt combination into Esc and the plain key. Other events are returned unchanged.
///
/// When Esc and the next key arrive together, as they do in tmux and over slow connections, the terminal reports them
/// as that key with Alt.
pub fn split_escape_prefix(event: Event, ui: &Ui) -> Vec<Event> {
    match event {
        Event::Key(key) if may_follow_escape(&key) && bound_action(&key, ui).is_none() => {
            let plain_key = KeyEvent { modifiers: key.modifiers - KeyModifiers::ALT, ..key };
            vec![Event::Key(KeyCode::Esc.into()), Event::Key(plain_key)]
        }
        event => vec![event],
    }
}

/// Returns whether an Alt combination could really be Esc followed by another key.
///
/// Terminals encode Alt differently for arrow and function keys, and Windows reports every key separately.
/// Alt-Backspace is excluded because it deletes a word: a user who holds it down ends up on an empty line, where it is
/// unbound.
fn may_follow_escape(key: &KeyEvent) -> bool {
    let is_ambiguous = matches!(key.code, KeyCode::Char(_) | KeyCode::Enter | KeyCode::Tab);
    cfg!(unix) && key.modifiers.contains(KeyModifiers::ALT) && is_ambiguous
}

/// Returns the scopes that currently apply.
fn active_scopes(ui: &Ui) -> &'static [Scope] {
    match ui.focus() {
        Focus::Filter => &[Scope::Filter, Scope::Everywhere],
        Focus::Search => &[Scope::Search, Scope::Everywhere],
        _ if !ui.prompt().is_empty() => &[Scope::CommandLine, Scope::Everywhere],
        Focus::Prompt => &[Scope::Prompt, Scope::EmptyLine, Scope::Everywhere],
        Focus::Pane => &[Scope::Panes, Scope::EmptyLine, Scope::Everywhere],
    }
}

fn mouse_action(mouse: MouseEvent, ui: &Ui, target: ClickTarget) -> Option<Action> {
    match (mouse.kind, target) {
        (MouseEventKind::Down(MouseButton::Left), ClickTarget::KeyHint(key)) => hint_action(key, ui),
        (MouseEventKind::Down(MouseButton::Left), _) => Some(Action::Click(target)),
        // Ctrl and the wheel are meant to zoom the terminal's font.
        _ if mouse.modifiers.contains(KeyModifiers::CONTROL) => None,
        (MouseEventKind::ScrollDown, _) => Some(Action::Scroll(target, ROWS_PER_WHEEL_NOTCH)),
        (MouseEventKind::ScrollUp, _) => Some(Action::Scroll(target, -ROWS_PER_WHEEL_NOTCH)),
        _ => None,
    }
}

fn key_action(key: &KeyEvent, ui: &Ui) -> Option<Action> {
    if let Some(action) = bound_action(key, ui) {
        return Some(action);
    }
    match normalize_key(key, Platform::CURRENT) {
        (KeyCode::Char(character), KeyModifiers::NONE) => Some(Action::Edit(InputRequest::InsertChar(character))),
        _ => None,
    }
}

/// Returns the action that a key is currently bound to.
fn bound_action(key: &KeyEvent, ui: &Ui) -> Option<Action> {
    let pressed = normalize_key(key, Platform::CURRENT);
    // The blank-screen button of a presentation remote sends this.
    if ui.is_presenting() && pressed == (KeyCode::Char('.'), KeyModifiers::NONE) {
        return None;
    }
    active_bindings(ui)
        .flat_map(|binding| binding.chords)
        .find(|(code, modifiers, _)| (*code, *modifiers) == pressed)
        .map(|(_, _, action)| action.clone())
}

/// Returns the action of the key that a hint names.
fn hint_action(key: &str, ui: &Ui) -> Option<Action> {
    let code = match key {
        "Enter" => KeyCode::Enter,
        "Esc" => KeyCode::Esc,
        "PageUp" => KeyCode::PageUp,
        "PageDown" => KeyCode::PageDown,
        _ => {
            let binding = active_bindings(ui).find(|binding| binding.hint.is_some_and(|hint| hint.key == key))?;
            return binding.chords.first().map(|(_, _, action)| action.clone());
        }
    };
    key_action(&code.into(), ui)
}

fn active_bindings(ui: &Ui) -> impl Iterator<Item = &'static Binding> {
    BINDINGS.iter().filter(|binding| active_scopes(ui).contains(&binding.scope) && binding.condition.is_met(ui))
}

/// The systems that report keys differently.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Platform {
    Unix,
    Windows,
}

impl Platform {
    const CURRENT: Self = if cfg!(windows) { Self::Windows } else { Self::Unix };
}

/// Normalizes a key to the form used in [`BINDINGS`]. Terminals differ in whether they report Shift along with the
/// shifted key.
fn normalize_key(key: &KeyEvent, platform: Platform) -> (KeyCode, KeyModifiers) {
    let without_shift = key.modifiers - KeyModifiers::SHIFT;
    match key.code {
        KeyCode::Char(_) if without_shift.is_empty() => (key.code, without_shift),
        // Windows reports AltGr as Ctrl and Alt, along with the character that it has produced.
        KeyCode::Char(_)
            if platform == Platform::Windows && without_shift == KeyModifiers::CONTROL | KeyModifiers::ALT =>
        {
            (key.code, KeyModifiers::NONE)
        }
        KeyCode::Char(character) => (KeyCode::Char(character.to_ascii_lowercase()), without_shift),
        KeyCode::Tab if key.modifiers.contains(KeyModifiers::SHIFT) => (KeyCode::BackTab, without_shift),
        KeyCode::BackTab => (KeyCode::BackTab, without_shift),
        code => (code, key.modifiers),
    }
}

/// Adapts the label of a key whose effect depends on the current state, such as a toggle.
fn current_label(label: HintLabel, ui: &Ui, state: &State) -> HintLabel {
    match label {
        HintLabel::Pause if state.paused.is_some() => HintLabel::Resume,
        HintLabel::Next if ui.is_tour_offered() => HintLabel::Tour,
        HintLabel::Freeze if ui.is_frozen() => HintLabel::Unfreeze,
        HintLabel::Play => match ui.playback() {
            Some(replay) if replay.is_disconnected() => HintLabel::Connect,
            Some(replay) if replay.is_playing => HintLabel::PausePlayback,
            _ => HintLabel::Play,
        },
        HintLabel::StartOrEnd if is_attached(ui) => HintLabel::StartOrNow,
        // Quitting a viewer leaves the node running.
        HintLabel::Quit if is_attached(ui) => HintLabel::Close,
        HintLabel::Zoom if ui.is_zoomed() => HintLabel::Unzoom,
        HintLabel::NextPane if ui.pane() == Pane::Nodes && ui.focus() == Focus::Prompt => HintLabel::Network,
        HintLabel::NextPane if ui.pane().is_full_screen() && ui.top_page().is_none() => HintLabel::Prompt,
        HintLabel::Open if ui.is_script_guess_complete() => HintLabel::Next,
        HintLabel::Open if ui.is_guessing() => HintLabel::Mark,
        HintLabel::Open if matches!(ui.selected_page_row(), Some(Row::SwitchTo(_))) => HintLabel::SwitchTo,
        HintLabel::Scroll if matches!(ui.top_page(), Some(Page::Query(_) | Page::Notices)) => HintLabel::Select,
        HintLabel::Explain if ui.explained_topic().is_some() => HintLabel::Glossary,
        HintLabel::Back if ui.explained_topic().is_some() => HintLabel::Close,
        HintLabel::Back if ui.focus() == Focus::Filter => HintLabel::ShowAll,
        HintLabel::Back if ui.top_page().is_some() && !ui.active_filter().is_empty() => HintLabel::ShowAll,
        HintLabel::Back if ui.top_page().is_some() => HintLabel::Close,
        _ => label,
    }
}

/// The label of a key in the footer. If two keys have the same label, the footer shows only the first.
#[derive(Clone, Copy, PartialEq, Eq, Debug, IntoStaticStr)]
#[strum(serialize_all = "lowercase")]
pub enum HintLabel {
    Run,
    Complete,
    Help,
    /// Opens the overlay that explains the focused pane or page.
    Explain,
    /// Opens the glossary for the focused pane or page.
    #[strum(serialize = "all terms")]
    Glossary,
    /// Advances paused queries by one step.
    Step,
    /// Switches to another view of the lookup.
    View,
    /// Continues a script.
    Next,
    /// Begins the tour.
    Tour,
    #[strum(serialize = "starts the tour")]
    TourCommand,
    #[strum(serialize = "next pane")]
    NextPane,
    Network,
    Prompt,
    History,
    Clear,
    Quit,
    Play,
    /// Pauses a replay, or a viewer while the attached node keeps running.
    #[strum(serialize = "pause")]
    PausePlayback,
    /// Seeks to the start or the end of a recording.
    #[strum(serialize = "start, end")]
    StartOrEnd,
    /// Seeks to the first event that a viewer received, or to the present.
    #[strum(serialize = "start, now")]
    StartOrNow,
    /// Reconnects to the node in another process.
    Connect,
    /// Seeks to the previous or next event of a recording.
    Event,
    /// Seeks to the previous or next round of a lookup.
    Round,
    /// Seeks to the previous or next query of a recording.
    Query,
    Speed,
    Jump,
    Select,
    Scroll,
    Open,
    /// Marks a peer as part of a guess.
    Mark,
    /// Switches to the selected node.
    #[strum(serialize = "switch to")]
    SwitchTo,
    Sort,
    Close,
    Filter,
    /// Confirms the typed filter.
    Keep,
    /// Accepts the line that the history search found.
    #[strum(serialize = "use it")]
    UseMatch,
    /// Accepts the suggested completion of the command line.
    #[strum(serialize = "use it")]
    UseSuggestion,
    Search,
    /// Clears the filter.
    #[strum(serialize = "show all")]
    ShowAll,
    Zoom,
    Unzoom,
    Copy,
    Freeze,
    Unfreeze,
    #[strum(serialize = "pause queries")]
    Pause,
    #[strum(serialize = "resume queries")]
    Resume,
    Back,
}

#[cfg(test)]
mod tests;
