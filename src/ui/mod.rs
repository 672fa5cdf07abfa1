//! The state of the user interface: focus, selection, open pages, filter and command line.
//!
//! [`Ui`] is plain data and does not depend on a runtime, terminal or clock. Only the app's event loop modifies it, and
//! all actions go through [`Ui::update`]. Selections are stored by identity rather than by row index, so they follow
//! their item when a list changes.
//!
//! The `typing` module handles text input, `lists` provides the rows of each pane, and `selection` moves through them.

pub mod action;
pub mod crawl_list;
pub mod guess;
mod lists;
mod mouse;
pub mod node_list;
mod pages;
mod panes;
pub mod prompt;
mod rows;
mod script;
mod script_player;
mod selection;
mod sort;
mod spotlight;
pub mod status_message;
pub mod timeline;
mod typing;
pub mod variables;

pub use lists::MAX_FILTERED_RECORDS;
pub use mouse::ClickTarget;
pub use pages::{MAX_LISTED_CHANGES, OpenPage, Page, Topic};
pub use panes::{FUNCTION_KEY_VIEWS, LookupView, Pane};
pub use prompt::Prompt;
pub use rows::{Row, RowAnchor, Rows};
pub use script::{Cue, Progress, Script};
pub use sort::Sort;
pub use spotlight::Spotlight;

use std::{collections::HashMap, mem, time::Duration};

use action::{Action, Effect};
use guess::Guess;
use kadscope_engine::{
    command::{Command, NodeCommand, interpret},
    dht::Timestamp,
    session::playback::{LinkState, PlaybackState},
    state::{DemoNetwork, Notice, State, notices::NoticeKind, resolve_peer_name},
};
use node_list::NodeListState;
use selection::Movement;
use status_message::StatusMessage;
use timeline::TimelineColumn;
use tui_input::InputRequest;

/// How many rows Page Up and Page Down move. In a large window every pane shows more rows, so none is skipped.
const ROWS_PER_PAGE: i32 = 10;

/// Where typed keys go.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub enum Focus {
    #[default]
    Prompt,
    /// The pane in [`Ui::pane`], or the page that covers it.
    Pane,
    /// The filter input of the current pane or page.
    Filter,
    /// The history search.
    Search,
}

impl Focus {
    /// Returns whether keys go to the command line or its history search.
    pub fn is_at_prompt(self) -> bool {
        matches!(self, Self::Prompt | Self::Search)
    }
}

/// If a letter follows `Alt-P` within this time, the user is assumed to have typed `Esc` and `p` instead.
const ESCAPE_TIMEOUT: Duration = Duration::from_millis(500);

/// The state needed to undo an `Alt-P`. Terminals send the same bytes for `Esc` followed quickly by `p`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct AmbiguousAltP {
    pressed_at: Timestamp,
    undo_command: NodeCommand,
    /// The state of the script before the key press.
    previous_script: Option<Script>,
}

/// A part of the UI that Esc closes.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Layer {
    Candidates,
    Search,
    FilterInput,
    PageFilter,
    Page,
    Bucket,
    Filter,
    FullScreenPane,
    Zoom,
    /// Text in the prompt while a script is active.
    CommandLine,
    Script,
}

#[derive(Clone, Debug, Default)]
#[expect(clippy::struct_excessive_bools, reason = "the flags are independent of each other")]
pub struct Ui {
    pub focus: Focus,
    /// The most recently focused pane. A small window shows only this pane.
    pub pane: Pane,
    /// The selected row of each pane.
    pub selected: HashMap<Pane, Row>,
    /// The common prefix length of the open bucket. While a bucket is open, the selection moves among its peers.
    pub open_bucket: Option<u16>,
    /// The view and sort order of the Nodes pane.
    pub nodes: NodeListState,
    /// The pane to return to when a full-screen pane is closed.
    pub previous_pane: Pane,
    /// The stack of pages that cover the panes, with the topmost page last.
    pub pages: Vec<OpenPage>,
    /// The focus to restore when the last page is closed.
    pub focus_before_page: Focus,
    /// The line of the pane on which the selected row was clicked. If this is `None`, the row is centered.
    pub clicked_line: Option<u16>,
    /// How the followed lookup is shown.
    pub lookup_view: LookupView,
    pub timeline_sort: Sort<TimelineColumn>,
    /// Whether presentation mode is on. It hides addresses, agents and indexes to make room for the rest.
    pub is_presenting: bool,
    /// Whether the views are drawn for a web page, where hints about keys and scrolling do not apply.
    pub is_web_page: bool,
    /// The last script that was played, such as the guided tour.
    pub script: Option<Script>,
    /// Whether the app must resume the queries before the effect of the last action.
    pub resume_before_effect: bool,
    /// The user's most recent guess, which is kept until the next step.
    pub guess: Option<Guess>,
    /// The time of the last action.
    pub now: Timestamp,
    /// Whether the pane fills the screen.
    pub zoomed: bool,
    /// The text that rows of the focused pane must contain. An empty filter matches every row.
    pub filter: String,
    /// Whether the screen is frozen while the node keeps running.
    pub frozen: bool,
    pub prompt: Prompt,
    /// Feedback on the last key press, such as what was copied or why nothing happened.
    pub status: Option<StatusMessage>,
    /// When the user last ran `clear`. Older notices are hidden.
    pub cleared_at: Option<Timestamp>,
    /// The playback state, if the UI shows a recording or is attached to another process.
    pub replay: Option<PlaybackState>,
    /// Whether events are being recorded.
    pub is_recording: bool,
    /// The sequence number of the newest notice when the user requested a routing table by address. The table's page
    /// opens once a later notice reports the result.
    pub pending_table_since: Option<u64>,
    /// Whether one more quit key ends the program.
    pub confirming_quit: bool,
    /// Whether one more Esc ends the script.
    pub confirming_script_end: bool,
    pub ambiguous_alt_p: Option<AmbiguousAltP>,
    /// When `Alt-P` resumes the queries, unless it turns out to be `Esc` and `p`.
    pub resumes_at: Option<Timestamp>,
}

impl Ui {
    /// Applies an action and returns the effect that the app must carry out, if any.
    pub fn update(&mut self, action: Action, state: &State, demo: &DemoNetwork, now: Timestamp) -> Option<Effect> {
        self.now = now;

        let effect = self.apply_action(action, state, demo);
        self.refresh_node_order(state, demo);
        self.refresh_interpretation(state, demo);
        effect
    }

    /// Reinterprets the command line if it has changed. The result is cached, since it may take a scan of all nodes.
    fn refresh_interpretation(&mut self, state: &State, demo: &DemoNetwork) {
        let line = self.prompt.line();
        let (cached_line, _) = &self.prompt.interpretation;
        if cached_line != line {
            self.prompt.interpretation =
                (line.to_owned(), interpret(line, &|word| resolve_peer_name(state, demo, word)));
        }
    }

    /// Updates the playback state. After a reconnect, it clears any status message from while the node was unreachable.
    pub fn set_replay(&mut self, replay: Option<PlaybackState>) {
        let old_link = self.replay.as_ref().and_then(|playback| playback.link);
        let new_link = replay.as_ref().and_then(|playback| playback.link);
        if old_link == Some(LinkState::Lost) && new_link == Some(LinkState::Connected) {
            self.status = None;
        }
        self.replay = replay;
    }

    fn apply_action(&mut self, action: Action, state: &State, demo: &DemoNetwork) -> Option<Effect> {
        // A tick is not user input, so it must not reset the state below.
        if action == Action::Tick {
            return self.on_tick(state, demo);
        }

        self.pending_table_since = None;
        self.status = None;
        self.nodes.target = self.sort_target(state);
        let is_quit_confirmed = mem::take(&mut self.confirming_quit);
        let is_script_end_confirmed = mem::take(&mut self.confirming_script_end);

        if let Some(alt_p) = self.ambiguous_alt_p.take()
            && let Action::Edit(request @ InputRequest::InsertChar(character)) = action
            && character.is_alphabetic()
        {
            return self.on_letter_after_alt_p(request, alt_p);
        }

        match action {
            Action::Edit(request) => self.edit(request),
            Action::Paste(text) => self.paste(&text),
            Action::Submit => return self.submit(state, demo),
            Action::HistoryPrevious => self.browse_history(Prompt::history_previous),
            Action::HistoryNext => self.browse_history(Prompt::history_next),
            Action::Complete => self.complete(state, demo),
            Action::CompletePrevious => self.prompt.complete_previous(),
            Action::FocusPrompt => self.focus = Focus::Prompt,
            Action::AdvanceScript => return self.advance_script(state, demo),
            Action::EditScriptLine => self.edit_script_line(),
            Action::Tick => {}
            Action::FocusPane => self.focus = Focus::Pane,
            Action::NextPane => self.focus_next_pane(self.pane.tab_group().iter()),
            Action::PreviousPane => self.focus_next_pane(self.pane.tab_group().iter().rev()),
            Action::Move(rows) => self.move_selection(Movement::By(rows), state, demo),
            Action::MovePage(pages) if self.is_presenting && self.focus.is_at_prompt() => {
                return self.turn_slide(pages > 0, state, demo);
            }
            Action::MovePage(1..) if self.is_presenting && self.is_guessing() => return self.leave_guess(state),
            Action::MovePage(pages) => {
                self.move_selection(Movement::By(pages.saturating_mul(ROWS_PER_PAGE)), state, demo);
            }
            Action::SelectFirst => self.move_selection(Movement::First, state, demo),
            Action::SelectLast => self.move_selection(Movement::Last, state, demo),
            Action::Open => return self.open_selection(state, demo),
            Action::Back => self.go_back(is_script_end_confirmed),
            Action::ToggleZoom => self.zoomed = !self.zoomed,
            Action::NextView if self.pane == Pane::Nodes && self.pages.is_empty() => {
                self.nodes.view = self.nodes.view.next(state, demo);
            }
            Action::NextView if self.followed_query(state).is_none() => {} // There is no lookup to show.
            Action::NextView => self.lookup_view = sort::next_variant(self.lookup_view),
            Action::Filter => self.focus = Focus::Filter,
            Action::SearchHistory => self.search_history(),
            Action::Copy => return self.copy_selection(state, demo),
            Action::ToggleFreeze => self.frozen = !self.frozen,
            Action::Replay(transport) => return Some(Effect::Play(transport)),
            Action::JumpTo => self.paste("jump "),
            Action::TogglePause => return self.toggle_pause(state),
            Action::Step => return self.step_queries(state),
            Action::Help => self.toggle_page(Page::Help { topic: None }, state, demo),
            Action::Explain => self.toggle_glossary(state, demo),
            Action::Click(target) => return self.on_click(target, state, demo),
            Action::Scroll(target, rows) => self.on_scroll(target, rows, state, demo),
            Action::ShowView(number) => self.show_view(number, state, demo),
            Action::SortByNextColumn => self.change_sort(false, state, demo),
            Action::ReverseSort => self.change_sort(true, state, demo),
            Action::Redraw => return Some(Effect::Redraw),
            Action::Suspend => return Some(Effect::Suspend),
            Action::ClearOrQuit => {
                let has_cleared_input = self.clear_input();
                if !has_cleared_input {
                    return self.request_quit(is_quit_confirmed, demo);
                }
            }
            Action::Quit => return self.request_quit(is_quit_confirmed, demo),
        }
        None
    }

    fn on_tick(&mut self, state: &State, demo: &DemoNetwork) -> Option<Effect> {
        if let Some(effect) = self.resume_if_due(state) {
            return Some(effect);
        }
        if let Some(effect) = self.open_pending_table(state, demo) {
            return Some(effect);
        }
        self.tick_script(state, demo)
    }

    /// Pauses or resumes the queries, and remembers how to undo this in case the key was really `Esc` and `p`.
    fn toggle_pause(&mut self, state: &State) -> Option<Effect> {
        // A second press cancels a pending resume, so the queries stay paused.
        if self.resumes_at.take().is_some() {
            return None;
        }

        let is_paused = state.paused.is_some();
        let undo = if is_paused { NodeCommand::Pause } else { NodeCommand::Resume };
        self.ambiguous_alt_p =
            Some(AmbiguousAltP { pressed_at: self.now, undo_command: undo, previous_script: self.script.clone() });

        // The user may have pressed Esc to close a layer. Resuming a lookup cannot be undone, so it is deferred.
        if is_paused && self.has_open_layer() {
            self.resumes_at = Some(self.now.after(ESCAPE_TIMEOUT));
            return None;
        }

        let command = if is_paused { NodeCommand::Resume } else { NodeCommand::Pause };
        self.release_script_query(&Command::Node(command.clone()));
        Some(node_command_effect(command))
    }

    /// Returns whether the UI has pending work that is driven by ticks rather than by input.
    pub fn needs_ticks(&self) -> bool {
        self.pending_table_since.is_some()
            || self.nodes.cached_order.is_some()
            || self.resumes_at.is_some()
            || self.script.as_ref().is_some_and(Script::needs_ticks)
    }

    /// Returns whether a script is asking a quiz question, whose answer must stay off the screen.
    pub fn is_quiz_active(&self) -> bool {
        self.script.as_ref().is_some_and(|script| script.quiz().is_some())
    }

    /// Handles a letter that follows `Alt-P`. If it arrived quickly, the `Alt-P` is undone and treated as `Esc` and
    /// `p`.
    fn on_letter_after_alt_p(&mut self, letter: InputRequest, alt_p: AmbiguousAltP) -> Option<Effect> {
        if self.now.since(alt_p.pressed_at) > ESCAPE_TIMEOUT {
            self.edit(letter);
            return None;
        }

        // A deferred resume has not taken effect yet, so canceling it is enough.
        let needs_undo = self.resumes_at.take().is_none();
        if needs_undo {
            self.script = alt_p.previous_script;
        }

        self.go_back(false);
        self.status = None;
        self.confirming_script_end = false;
        self.edit(InputRequest::InsertChar('p'));
        self.edit(letter);

        if needs_undo { Some(node_command_effect(alt_p.undo_command)) } else { None }
    }

    /// Resumes the queries if the timeout after `Alt-P` has expired without a letter being typed.
    fn resume_if_due(&mut self, state: &State) -> Option<Effect> {
        let now = self.now;
        let is_due = self.resumes_at.take_if(|deadline| *deadline <= now).is_some();
        if !is_due || state.paused.is_none() {
            return None;
        }

        self.release_script_query(&Command::Node(NodeCommand::Resume));
        Some(node_command_effect(NodeCommand::Resume))
    }

    /// Advances paused queries by one step.
    fn step_queries(&mut self, state: &State) -> Option<Effect> {
        if state.paused.is_none() {
            return self.show_error("not paused: run `pause` first, then press Space for each step");
        }

        self.guess = None;
        Some(node_command_effect(NodeCommand::Step { steps: 1 }))
    }

    /// Shows an error in the status line. It always returns `None`, so that handlers can return its result.
    fn show_error(&mut self, message: impl Into<String>) -> Option<Effect> {
        self.status = Some(StatusMessage::error(message));
        None
    }

    /// Returns the visible notices, newest first. Presentations and the tour show only results. Query results are
    /// hidden during the tour, whose diagram already shows them, and during a quiz, whose answer they could reveal.
    pub fn visible_notices<'a>(&self, state: &'a State) -> impl Iterator<Item = &'a Notice> {
        let cleared_at = self.cleared_at;
        let shows_only_results = self.is_presenting || self.is_in_tour();
        let hides_query_results = self.is_in_tour() || self.is_quiz_active();

        state
            .notices
            .newest_first()
            .take_while(move |notice| cleared_at.is_none_or(|time| notice.at > time))
            .filter(move |notice| !shows_only_results || notice.kind.is_result())
            .filter(move |notice| !(hides_query_results && matches!(notice.kind, NoticeKind::QueryFinished { .. })))
    }

    /// Returns whether Esc has any effect, which is the case if a layer is open or the prompt is not focused.
    pub fn can_go_back(&self) -> bool {
        self.focus != Focus::Prompt || self.innermost_layer().is_some()
    }

    /// Returns whether Esc closes something other than a script.
    fn has_open_layer(&self) -> bool {
        self.focus != Focus::Prompt || self.innermost_layer().is_some_and(|layer| layer != Layer::Script)
    }

    /// Moves the focus to the next of `panes`. The cycle starts and ends at the prompt.
    fn focus_next_pane(&mut self, panes: impl Iterator<Item = &'static Pane>) {
        let next = match self.focus {
            Focus::Prompt => panes.copied().next(),
            _ => panes.copied().skip_while(|pane| *pane != self.pane).nth(1),
        };
        self.focus_pane(next.unwrap_or(self.pane));
        if next.is_none() {
            self.focus = Focus::Prompt;
        }
    }

    /// Focuses a pane and closes all pages. Switching panes also clears the filter.
    fn focus_pane(&mut self, pane: Pane) {
        if self.pane != pane {
            self.filter.clear();
            self.clicked_line = None;
        }
        if !self.pane.is_full_screen() {
            self.previous_pane = self.pane;
        }
        self.pane = pane;
        self.pages.clear();
        self.focus = Focus::Pane;
    }

    /// Shows the view for a function key. Pressing the key of the focused pane toggles its zoom, or leaves it if it is
    /// a full-screen pane.
    fn show_view(&mut self, number: u8, state: &State, demo: &DemoNetwork) {
        let view = usize::from(number).checked_sub(1).and_then(|index| FUNCTION_KEY_VIEWS.get(index).copied());
        // The keymap only produces numbers that are in range.
        let Some(view) = view else { return };
        let Some(pane) = view else {
            self.toggle_page(Page::Notices, state, demo);
            return;
        };

        let is_focused = self.pane == pane && self.pages.is_empty() && !self.focus.is_at_prompt();
        if is_focused && pane.is_full_screen() {
            self.focus_pane(self.previous_pane);
        } else if is_focused && self.focus == Focus::Pane {
            self.zoomed = !self.zoomed;
        } else {
            self.focus_pane(pane);
        }
    }

    /// Closes the innermost layer, or focuses the prompt if none is open. Ending a script takes a second Esc.
    fn go_back(&mut self, is_script_end_confirmed: bool) {
        match self.innermost_layer() {
            Some(Layer::Candidates) => self.prompt.dismiss_completion(),
            Some(Layer::FilterInput) => {
                self.active_filter_mut().clear();
                self.focus = Focus::Pane;
            }
            Some(Layer::PageFilter) => self.active_filter_mut().clear(),
            Some(Layer::Page) => self.close_page(),
            Some(Layer::Bucket) => self.close_bucket(),
            Some(Layer::Filter) => self.filter.clear(),
            Some(Layer::FullScreenPane) => {
                let focus = self.focus;
                self.focus_pane(self.previous_pane);
                self.focus = focus;
            }
            Some(Layer::Zoom) => self.zoomed = false,
            Some(Layer::CommandLine) => self.prompt.clear(),
            Some(Layer::Script) if is_script_end_confirmed => self.close_script(),
            Some(Layer::Script) => {
                self.confirming_script_end = true;
                let script_kind = self.script.as_ref().map_or("script", |script| script.origin.into());
                self.show_error(format!("press Esc again to end the {script_kind}"));
            }
            Some(Layer::Search) | None => self.focus = Focus::Prompt,
        }
    }

    /// Returns the layer that Esc would close.
    fn innermost_layer(&self) -> Option<Layer> {
        let is_at_script_prompt = self.focus == Focus::Prompt && self.active_script().is_some();

        // The layers are ordered from innermost to outermost.
        let layers = [
            (Layer::Candidates, !self.prompt.candidates.is_empty()),
            (Layer::Search, self.focus == Focus::Search),
            (Layer::FilterInput, self.focus == Focus::Filter),
            (Layer::PageFilter, !self.pages.is_empty() && !self.active_filter().is_empty()),
            (Layer::Page, !self.pages.is_empty()),
            (Layer::Bucket, self.pane == Pane::Buckets && self.open_bucket.is_some()),
            (Layer::Filter, !self.filter.is_empty()),
            (Layer::FullScreenPane, self.pane.is_full_screen()),
            (Layer::Zoom, self.zoomed),
            (Layer::CommandLine, is_at_script_prompt && !self.prompt.is_empty()),
            (Layer::Script, is_at_script_prompt),
        ];
        layers.into_iter().find(|&(_, is_open)| is_open).map(|(layer, _)| layer)
    }

    /// Returns whether the UI shows a recording, so that no local or remote node can take commands.
    pub fn is_replay(&self) -> bool {
        self.replay.as_ref().is_some_and(|replay| replay.link.is_none())
    }

    /// Quits, or first asks for confirmation if quitting would end a demo network or a recording.
    fn request_quit(&mut self, is_confirmed: bool, demo: &DemoNetwork) -> Option<Effect> {
        let owns_demo_network = demo.exists() && self.replay.is_none();
        let needs_confirmation = owns_demo_network || self.is_recording;
        if is_confirmed || !needs_confirmation {
            return Some(Effect::Quit);
        }

        let warning = if owns_demo_network {
            "press again to quit: the demo network will be lost"
        } else {
            "press again to quit: the recording will end"
        };
        self.confirming_quit = true;
        // An error in the prompt would hide the warning.
        self.prompt.error = None;
        self.show_error(warning)
    }
}

/// Returns the effect that runs `command` as if the user had typed it.
fn node_command_effect(command: NodeCommand) -> Effect {
    Effect::from_command(Command::Node(command))
}

#[cfg(test)]
mod tests;
