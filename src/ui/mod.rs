//! The state of the user interface: focus, selection, open pages, filter and command line.
//!
//! [`Ui`] is plain data and does not depend on a runtime, terminal or clock. Only the app's event loop modifies it, and
//! all actions go through [`Ui::update`]. Selections are stored by identity rather than by row index, so they follow
//! their item when a list changes.
//!
//! The `typing` module handles text input, `lists` provides the rows of each pane, and `selection` moves through them.

pub mod action;
pub mod crawl_list;
pub mod figures;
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

pub use lists::MAX_FILTERED;
pub use mouse::ClickTarget;
pub use pages::{MAX_CHANGED, OpenPage, Page, Topic};
pub use panes::{LookupView, Pane, VIEWS};
pub use prompt::Prompt;
pub use rows::{Place, Row, Rows};
pub use script::{Cue, Progress, Script};
pub use sort::Sort;
pub use spotlight::Spotlight;

use std::{collections::HashMap, mem, time::Duration};

use action::{Action, Effect};
use guess::Guess;
use kadscope_engine::{
    command::{Command, NodeCommand, meaning},
    dht::Timestamp,
    session::playback::{Link, Replay},
    state::{DemoNetwork, Notice, State, find, notices::What},
};
use node_list::NodeListState;
use selection::Step;
use status_message::StatusMessage;
use timeline::TimelineColumn;
use tui_input::InputRequest;

/// How many rows Page Up and Page Down move. In a large window every pane shows more rows, so none is skipped.
const SCREENFUL: i32 = 10;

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
const AFTER_ESCAPE: Duration = Duration::from_millis(500);

/// The state needed to undo an `Alt-P`. Terminals send the same bytes for `Esc` followed quickly by `p`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Doubtful {
    at: Timestamp,
    undo: NodeCommand,
    /// The state of the script before the key press.
    script: Option<Script>,
}

/// A part of the UI that Esc closes.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Opened {
    Candidates,
    Search,
    TypedFilter,
    PageFilter,
    Page,
    Bucket,
    Filter,
    Alone,
    Zoom,
    /// Text in the prompt while a script is active.
    Line,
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
    pub former: Pane,
    /// The stack of pages that cover the panes, with the topmost page last.
    pub pages: Vec<OpenPage>,
    /// The focus to restore when the last page is closed.
    pub before_page: Focus,
    /// The line of the pane on which the selected row was clicked. If this is `None`, the row is centered.
    pub line: Option<u16>,
    /// How the followed lookup is shown.
    pub lookup_view: LookupView,
    pub timeline_sort: Sort<TimelineColumn>,
    /// Whether presentation mode is on. It hides addresses, agents and indexes to make room for the rest.
    pub presents: bool,
    /// Whether the views are drawn for a web page, where hints about keys and scrolling do not apply.
    pub is_web_page: bool,
    /// The last script that was played, such as the guided tour.
    pub script: Option<Script>,
    /// Whether the app must resume the queries before the effect of the last action.
    pub resumes_first: bool,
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
    pub remark: Option<StatusMessage>,
    /// When the user last ran `clear`. Older notices are hidden.
    pub cleared: Option<Timestamp>,
    /// The playback state, if the UI shows a recording or is attached to another process.
    pub replay: Option<Replay>,
    /// Whether events are being recorded.
    pub recording: bool,
    /// The sequence number of the newest notice when the user requested a routing table by address. The table's page
    /// opens once a later notice reports the result.
    pub table_after: Option<u64>,
    /// Whether one more quit key ends the program.
    pub quit_asked: bool,
    /// Whether one more Esc ends the script.
    pub script_end_asked: bool,
    pub doubtful_pause: Option<Doubtful>,
    /// When `Alt-P` resumes the queries, unless it turns out to be `Esc` and `p`.
    pub resumes_at: Option<Timestamp>,
}

impl Ui {
    /// Applies an action and returns the effect that the app must carry out, if any.
    pub fn update(&mut self, action: Action, state: &State, demo: &DemoNetwork, now: Timestamp) -> Option<Effect> {
        self.now = now;

        let effect = self.act(action, state, demo);
        self.keep_node_order(state, demo);
        self.refresh_interpretation(state, demo);
        effect
    }

    /// Reinterprets the command line if it has changed. The result is cached, since it may take a scan of all nodes.
    fn refresh_interpretation(&mut self, state: &State, demo: &DemoNetwork) {
        let line = self.prompt.line();
        let (cached_line, _) = &self.prompt.understood;
        if cached_line != line {
            self.prompt.understood = (line.to_owned(), meaning(line, &|word| find(state, demo, word)));
        }
    }

    /// Updates the playback state. After a reconnect, it clears any status message from while the node was unreachable.
    pub fn set_replay(&mut self, replay: Option<Replay>) {
        let old_link = self.replay.as_ref().and_then(|playback| playback.link);
        let new_link = replay.as_ref().and_then(|playback| playback.link);
        if old_link == Some(Link::Lost) && new_link == Some(Link::Connected) {
            self.remark = None;
        }
        self.replay = replay;
    }

    fn act(&mut self, action: Action, state: &State, demo: &DemoNetwork) -> Option<Effect> {
        // A tick is not user input, so it must not reset the state below.
        if action == Action::Tick {
            return self.on_tick(state, demo);
        }

        self.table_after = None;
        self.remark = None;
        self.nodes.aim = self.aim(state);
        let is_quit_confirmed = mem::take(&mut self.quit_asked);
        let is_script_end_confirmed = mem::take(&mut self.script_end_asked);

        if let Some(alt_p) = self.doubtful_pause.take()
            && let Action::Edit(request @ InputRequest::InsertChar(character)) = action
            && character.is_alphabetic()
        {
            return self.type_after_escape(request, alt_p);
        }

        match action {
            Action::Edit(request) => self.edit(request),
            Action::Paste(text) => self.paste(&text),
            Action::Submit => return self.submit(state, demo),
            Action::Earlier => self.recall(Prompt::earlier),
            Action::Later => self.recall(Prompt::later),
            Action::Complete => self.complete(state, demo),
            Action::CompleteBack => self.prompt.complete_back(),
            Action::ToPrompt => self.focus = Focus::Prompt,
            Action::Accept => return self.accept(state, demo),
            Action::TakeScriptLine => self.take_script_line(),
            Action::Tick => {}
            Action::ToPane => self.focus = Focus::Pane,
            Action::NextPane => self.next_pane(self.pane.row().iter()),
            Action::PreviousPane => self.next_pane(self.pane.row().iter().rev()),
            Action::Move(rows) => self.step(Step::By(rows), state, demo),
            Action::MovePage(pages) if self.presents && self.focus.is_at_prompt() => {
                return self.turn(pages > 0, state, demo);
            }
            Action::MovePage(1..) if self.presents && self.is_guessing() => return self.leave_guess(state),
            Action::MovePage(pages) => self.step(Step::By(pages.saturating_mul(SCREENFUL)), state, demo),
            Action::First => self.step(Step::First, state, demo),
            Action::Last => self.step(Step::Last, state, demo),
            Action::Open => return self.open(state, demo),
            Action::Back => self.back(is_script_end_confirmed),
            Action::Zoom => self.zoomed = !self.zoomed,
            Action::NextPicture if self.pane == Pane::Nodes && self.pages.is_empty() => {
                self.nodes.view = self.nodes.view.next(state, demo);
            }
            Action::NextPicture if self.followed(state).is_none() => {} // There is no lookup to show.
            Action::NextPicture => self.lookup_view = sort::next_variant(self.lookup_view),
            Action::Filter => self.focus = Focus::Filter,
            Action::Search => self.search(),
            Action::Copy => return self.copy(state, demo),
            Action::Freeze => self.frozen = !self.frozen,
            Action::Replay(transport) => return Some(Effect::Play(transport)),
            Action::JumpTo => self.paste("jump "),
            Action::Pause => return self.toggle_pause(state),
            Action::Step => return self.step_on(state),
            Action::Help => self.toggle(Page::Help { topic: None }, state, demo),
            Action::Explain => self.explain(state, demo),
            Action::Click(target) => return self.click(target, state, demo),
            Action::Wheel(target, rows) => self.wheel(target, rows, state, demo),
            Action::View(number) => self.view(number, state, demo),
            Action::Sort => self.sort(false, state, demo),
            Action::SortReversed => self.sort(true, state, demo),
            Action::Redraw => return Some(Effect::Redraw),
            Action::Suspend => return Some(Effect::Suspend),
            Action::ClearOrQuit => {
                let has_cleared_input = self.clear();
                if !has_cleared_input {
                    return self.request_quit(is_quit_confirmed, demo);
                }
            }
            Action::Quit => return self.request_quit(is_quit_confirmed, demo),
        }
        None
    }

    fn on_tick(&mut self, state: &State, demo: &DemoNetwork) -> Option<Effect> {
        if let Some(effect) = self.resume_late(state) {
            return Some(effect);
        }
        if let Some(effect) = self.show_read_table(state, demo) {
            return Some(effect);
        }
        self.continue_script(state, demo)
    }

    /// Pauses or resumes the queries, and remembers how to undo this in case the key was really `Esc` and `p`.
    fn toggle_pause(&mut self, state: &State) -> Option<Effect> {
        // A second press cancels a pending resume, so the queries stay paused.
        if self.resumes_at.take().is_some() {
            return None;
        }

        let is_paused = state.paused.is_some();
        let undo = if is_paused { NodeCommand::Pause } else { NodeCommand::Resume };
        self.doubtful_pause = Some(Doubtful { at: self.now, undo, script: self.script.clone() });

        // The user may have pressed Esc to close a layer. Resuming a lookup cannot be undone, so it is deferred.
        if is_paused && self.has_something_open() {
            self.resumes_at = Some(self.now.after(AFTER_ESCAPE));
            return None;
        }

        let command = if is_paused { NodeCommand::Resume } else { NodeCommand::Pause };
        self.leave_query(&Command::Node(command.clone()));
        Some(run(command))
    }

    /// Returns whether the UI has pending work that is driven by ticks rather than by input.
    pub fn is_waiting(&self) -> bool {
        self.table_after.is_some()
            || self.nodes.kept.is_some()
            || self.resumes_at.is_some()
            || self.script.as_ref().is_some_and(Script::needs_ticks)
    }

    /// Returns whether a script is asking a quiz question, whose answer must stay off the screen.
    pub fn asks_for_number(&self) -> bool {
        self.script.as_ref().is_some_and(|script| script.quiz().is_some())
    }

    /// Handles a letter that follows `Alt-P`. If it arrived quickly, the `Alt-P` is undone and treated as `Esc` and
    /// `p`.
    fn type_after_escape(&mut self, letter: InputRequest, alt_p: Doubtful) -> Option<Effect> {
        if self.now.since(alt_p.at) > AFTER_ESCAPE {
            self.edit(letter);
            return None;
        }

        // A deferred resume has not taken effect yet, so canceling it is enough.
        let needs_undo = self.resumes_at.take().is_none();
        if needs_undo {
            self.script = alt_p.script;
        }

        self.back(false);
        self.remark = None;
        self.script_end_asked = false;
        self.edit(InputRequest::InsertChar('p'));
        self.edit(letter);

        if needs_undo { Some(run(alt_p.undo)) } else { None }
    }

    /// Resumes the queries if the timeout after `Alt-P` has expired without a letter being typed.
    fn resume_late(&mut self, state: &State) -> Option<Effect> {
        let now = self.now;
        let is_due = self.resumes_at.take_if(|deadline| *deadline <= now).is_some();
        if !is_due || state.paused.is_none() {
            return None;
        }

        self.leave_query(&Command::Node(NodeCommand::Resume));
        Some(run(NodeCommand::Resume))
    }

    /// Advances paused queries by one step.
    fn step_on(&mut self, state: &State) -> Option<Effect> {
        if state.paused.is_none() {
            return self.refuse("not paused: run `pause` first, then press Space for each step");
        }

        self.guess = None;
        Some(run(NodeCommand::Step { steps: 1 }))
    }

    /// Shows an error in the status line. It always returns `None`, so that handlers can return its result.
    fn refuse(&mut self, message: impl Into<String>) -> Option<Effect> {
        self.remark = Some(StatusMessage::bad(message));
        None
    }

    /// Returns the visible notices, newest first. Presentations and the tour show only results. Query results are
    /// hidden during the tour, whose diagram already shows them, and during a quiz, whose answer they could reveal.
    pub fn notices<'a>(&self, state: &'a State) -> impl Iterator<Item = &'a Notice> {
        let cleared_at = self.cleared;
        let shows_only_results = self.presents || self.is_in_tour();
        let hides_query_results = self.is_in_tour() || self.asks_for_number();

        state
            .notices
            .newest_first()
            .take_while(move |notice| cleared_at.is_none_or(|time| notice.at > time))
            .filter(move |notice| !shows_only_results || notice.what.is_result())
            .filter(move |notice| !(hides_query_results && matches!(notice.what, What::Ended { .. })))
    }

    /// Returns whether Esc has any effect, which is the case if a layer is open or the prompt is not focused.
    pub fn has_way_back(&self) -> bool {
        self.focus != Focus::Prompt || self.innermost().is_some()
    }

    /// Returns whether Esc closes something other than a script.
    fn has_something_open(&self) -> bool {
        self.focus != Focus::Prompt || self.innermost().is_some_and(|layer| layer != Opened::Script)
    }

    /// Moves the focus to the next of `panes`. The cycle starts and ends at the prompt.
    fn next_pane(&mut self, panes: impl Iterator<Item = &'static Pane>) {
        let next = match self.focus {
            Focus::Prompt => panes.copied().next(),
            _ => panes.copied().skip_while(|pane| *pane != self.pane).nth(1),
        };
        self.go(next.unwrap_or(self.pane));
        if next.is_none() {
            self.focus = Focus::Prompt;
        }
    }

    /// Focuses a pane and closes all pages. Switching panes also clears the filter.
    fn go(&mut self, pane: Pane) {
        if self.pane != pane {
            self.filter.clear();
            self.line = None;
        }
        if !self.pane.is_alone() {
            self.former = self.pane;
        }
        self.pane = pane;
        self.pages.clear();
        self.focus = Focus::Pane;
    }

    /// Shows the view for a function key. Pressing the key of the focused pane toggles its zoom, or leaves it if it is
    /// a full-screen pane.
    fn view(&mut self, number: u8, state: &State, demo: &DemoNetwork) {
        let view = usize::from(number).checked_sub(1).and_then(|index| VIEWS.get(index).copied());
        // The keymap only produces numbers that are in range.
        let Some(view) = view else { return };
        let Some(pane) = view else {
            self.toggle(Page::Notices, state, demo);
            return;
        };

        let is_focused = self.pane == pane && self.pages.is_empty() && !self.focus.is_at_prompt();
        if is_focused && pane.is_alone() {
            self.go(self.former);
        } else if is_focused && self.focus == Focus::Pane {
            self.zoomed = !self.zoomed;
        } else {
            self.go(pane);
        }
    }

    /// Closes the innermost layer, or focuses the prompt if none is open. Ending a script takes a second Esc.
    fn back(&mut self, is_script_end_confirmed: bool) {
        match self.innermost() {
            Some(Opened::Candidates) => self.prompt.settle(),
            Some(Opened::TypedFilter) => {
                self.typed_filter_mut().clear();
                self.focus = Focus::Pane;
            }
            Some(Opened::PageFilter) => self.typed_filter_mut().clear(),
            Some(Opened::Page) => self.close_page(),
            Some(Opened::Bucket) => self.close_bucket(),
            Some(Opened::Filter) => self.filter.clear(),
            Some(Opened::Alone) => {
                let focus = self.focus;
                self.go(self.former);
                self.focus = focus;
            }
            Some(Opened::Zoom) => self.zoomed = false,
            Some(Opened::Line) => self.prompt.clear(),
            Some(Opened::Script) if is_script_end_confirmed => self.close_script(),
            Some(Opened::Script) => {
                self.script_end_asked = true;
                let script_kind = self.script.as_ref().map_or("script", |script| script.origin.into());
                self.refuse(format!("press Esc again to end the {script_kind}"));
            }
            Some(Opened::Search) | None => self.focus = Focus::Prompt,
        }
    }

    /// Returns the layer that Esc would close.
    fn innermost(&self) -> Option<Opened> {
        let is_at_script_prompt = self.focus == Focus::Prompt && self.caption().is_some();

        // The layers are ordered from innermost to outermost.
        let layers = [
            (Opened::Candidates, !self.prompt.candidates.is_empty()),
            (Opened::Search, self.focus == Focus::Search),
            (Opened::TypedFilter, self.focus == Focus::Filter),
            (Opened::PageFilter, !self.pages.is_empty() && !self.typed_filter().is_empty()),
            (Opened::Page, !self.pages.is_empty()),
            (Opened::Bucket, self.pane == Pane::Buckets && self.open_bucket.is_some()),
            (Opened::Filter, !self.filter.is_empty()),
            (Opened::Alone, self.pane.is_alone()),
            (Opened::Zoom, self.zoomed),
            (Opened::Line, is_at_script_prompt && !self.prompt.is_empty()),
            (Opened::Script, is_at_script_prompt),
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
        let needs_confirmation = owns_demo_network || self.recording;
        if is_confirmed || !needs_confirmation {
            return Some(Effect::Quit);
        }

        let warning = if owns_demo_network {
            "press again to quit: the demo network will be lost"
        } else {
            "press again to quit: the recording will end"
        };
        self.quit_asked = true;
        // An error in the prompt would hide the warning.
        self.prompt.error = None;
        self.refuse(warning)
    }
}

/// Returns the effect that runs `command` as if the user had typed it.
fn run(command: NodeCommand) -> Effect {
    Effect::typed(Command::Node(command))
}

#[cfg(test)]
mod tests;
