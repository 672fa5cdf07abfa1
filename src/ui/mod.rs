//! What the user is doing: pure data, no runtime, no terminal, no clock. [`Ui`] has the focus, selection, open pages,
//! filter and command line.
//!
//! Written only by the app's loop; actions go through [`Ui::update`]. Selections are held by identity, not by row, so
//! that they follow when a list moves. `typing` handles typed text, `lists` says what each pane lists, `selection` moves
//! the selection there.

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

use std::{collections::HashMap, time::Duration};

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

/// Rows per screenful: fewer than any pane has in a large window, so that no row is skipped unseen.
const SCREENFUL: i32 = 10;

/// Where typed keys go.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub enum Focus {
    #[default]
    Prompt,
    /// The pane in [`Ui::pane`], or the page over it.
    Pane,
    /// The pane's filter, while it is typed.
    Filter,
    /// The search in the history.
    Search,
}

impl Focus {
    /// Returns whether keys go to the command line or the search in its history.
    pub fn is_at_prompt(self) -> bool {
        matches!(self, Self::Prompt | Self::Search)
    }
}

/// Letters follow `Esc` faster than `Alt-P`.
const AFTER_ESCAPE: Duration = Duration::from_millis(500);

/// The last effect of `Alt-P`, which looks like `Esc` and `p` if both arrive together.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Doubtful {
    at: Timestamp,
    undo: NodeCommand,
    /// The script before it.
    script: Option<Script>,
}

/// Things that Esc closes.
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
    /// A typed line, while a script waits.
    Line,
    Script,
}

#[derive(Clone, Debug, Default)]
#[expect(clippy::struct_excessive_bools, reason = "each is a switch of its own; any may be on with any other")]
pub struct Ui {
    pub focus: Focus,
    /// The pane that has or last had the focus; the only one shown in a small window.
    pub pane: Pane,
    /// The selected row of each pane.
    pub selected: HashMap<Pane, Row>,
    /// Common prefix length of the open bucket: then the selection moves among its peers.
    pub open_bucket: Option<u16>,
    /// Views and sort orders of the demo network's pane.
    pub nodes: NodeListState,
    /// The pane to return to from one that replaces all others.
    pub former: Pane,
    /// Pages over the panes, the top one last.
    pub pages: Vec<OpenPage>,
    /// The focus before the first of them was opened.
    pub before_page: Focus,
    /// Line of the selected row in the pane's list, if the row was clicked; otherwise the row is centered.
    pub line: Option<u16>,
    /// How the followed lookup is shown.
    pub lookup_view: LookupView,
    pub timeline_sort: Sort<TimelineColumn>,
    /// Whether the screen is shown to an audience: no addresses, agents or indexes, and more room for the rest.
    pub presents: bool,
    /// Whether the views are drawn for a web page, where hints about keys and scrolling do not apply.
    pub is_web_page: bool,
    /// The last script that was played, such as the guided tour.
    pub script: Option<Script>,
    /// Whether the app must resume the queries before the effect of the last action.
    pub resumes_first: bool,
    /// The last guess of a step, until another step is made.
    pub guess: Option<Guess>,
    /// The time of the last action.
    pub now: Timestamp,
    /// Whether the pane fills the screen.
    pub zoomed: bool,
    /// The focused pane shows only rows that contain this; if empty, all.
    pub filter: String,
    /// Whether the screen is frozen while the node keeps running.
    pub frozen: bool,
    pub prompt: Prompt,
    /// Feedback to the last key, such as what was copied or why nothing happened.
    pub remark: Option<StatusMessage>,
    /// When `clear` was typed: older notices are hidden.
    pub cleared: Option<Timestamp>,
    /// The replay, if a recording is shown.
    pub replay: Option<Replay>,
    /// Whether events are being recorded.
    pub recording: bool,
    /// Set while a routing table is read from a typed address, to open its page afterwards: the number of the newest
    /// notice before.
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
    /// Applies an action. Returns what the app must do.
    pub fn update(&mut self, action: Action, state: &State, demo: &DemoNetwork, now: Timestamp) -> Option<Effect> {
        self.now = now;
        let effect = self.act(action, state, demo);
        self.keep_node_order(state, demo);
        let line = self.prompt.line();
        if self.prompt.understood.0 != line {
            self.prompt.understood = (line.to_owned(), meaning(line, &|word| find(state, demo, word)));
        }
        effect
    }

    /// Updates the playback position, and drops feedback that was given while the node was unreachable.
    pub fn set_replay(&mut self, replay: Option<Replay>) {
        let link = |replay: Option<&Replay>| replay?.link;
        if link(self.replay.as_ref()) == Some(Link::Lost) && link(replay.as_ref()) == Some(Link::Connected) {
            self.remark = None;
        }
        self.replay = replay;
    }

    fn act(&mut self, action: Action, state: &State, demo: &DemoNetwork) -> Option<Effect> {
        if action == Action::Tick {
            let resumed = self.resume_late(state);
            return resumed.or_else(|| self.show_read_table(state, demo)).or_else(|| self.continue_script(state, demo)); // no key press
        }
        self.table_after = None;
        self.remark = None;
        self.nodes.aim = self.aim(state);
        let asked = std::mem::take(&mut self.quit_asked);
        let ends_script = std::mem::take(&mut self.script_end_asked);
        let pause = self.doubtful_pause.take();
        match action {
            Action::Edit(request @ InputRequest::InsertChar(c)) if c.is_alphabetic() && pause.is_some() => {
                return self.type_after_escape(request, pause?);
            }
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
            Action::Back => self.back(ends_script),
            Action::Zoom => self.zoomed = !self.zoomed,
            Action::NextPicture if self.pane == Pane::Nodes && self.pages.is_empty() => {
                self.nodes.view = self.nodes.view.next(state, demo);
            }
            Action::NextPicture if self.followed(state).is_none() => {} // there is no lookup to show
            Action::NextPicture => self.lookup_view = sort::next_variant(self.lookup_view),
            Action::Filter => self.focus = Focus::Filter,
            Action::Search => self.search(),
            Action::Copy => return self.copy(state, demo),
            Action::Freeze => self.frozen = !self.frozen,
            Action::Replay(transport) => return Some(Effect::Play(transport)),
            Action::JumpTo => self.paste("jump "),
            Action::Pause if self.resumes_at.take().is_some() => {} // pressed again: they stay paused
            Action::Pause => {
                let (command, undo) = match state.paused {
                    Some(_) => (NodeCommand::Resume, NodeCommand::Pause),
                    None => (NodeCommand::Pause, NodeCommand::Resume),
                };
                self.doubtful_pause = Some(Doubtful { at: self.now, undo, script: self.script.clone() });
                if state.paused.is_some() && self.has_something_open() {
                    self.resumes_at = Some(self.now.after(AFTER_ESCAPE)); // a resumed lookup could not be taken back
                    return None;
                }
                self.leave_query(&Command::Node(command.clone()));
                return Some(run(command));
            }
            Action::Step => return self.step_on(state),
            Action::Help => self.toggle(Page::Help { topic: None }, state, demo),
            Action::Explain => self.explain(state, demo),
            Action::Click(spot) => return self.click(spot, state, demo),
            Action::Wheel(spot, rows) => self.wheel(spot, rows, state, demo),
            Action::View(number) => self.view(number, state, demo),
            Action::Sort => self.sort(false, state, demo),
            Action::SortReversed => self.sort(true, state, demo),
            Action::Redraw => return Some(Effect::Redraw),
            Action::Suspend => return Some(Effect::Suspend),
            Action::ClearOrQuit => return if self.clear() { None } else { self.quit(asked, demo) },
            Action::Quit => return self.quit(asked, demo),
        }
        None
    }

    /// Returns whether something will happen without a key, so that ticks are needed.
    pub fn is_waiting(&self) -> bool {
        self.table_after.is_some()
            || self.nodes.kept.is_some()
            || self.resumes_at.is_some()
            || self.script.as_ref().is_some_and(Script::needs_ticks)
    }

    /// Returns whether a script asks for a number, which must not be on the screen.
    pub fn asks_for_number(&self) -> bool {
        self.script.as_ref().is_some_and(|script| script.quiz().is_some())
    }

    /// Types a letter after `Alt-P`. If it came at once, that was `Esc` and `p`.
    fn type_after_escape(&mut self, letter: InputRequest, pause: Doubtful) -> Option<Effect> {
        let is_escape = self.now.since(pause.at) <= AFTER_ESCAPE;
        let has_resumed = self.resumes_at.is_none();
        if is_escape {
            self.resumes_at = None;
            if has_resumed {
                self.script = pause.script;
            }
            self.back(false);
            (self.remark, self.script_end_asked) = (None, false);
            self.edit(InputRequest::InsertChar('p'));
        }
        self.edit(letter);
        (is_escape && has_resumed).then(|| run(pause.undo))
    }

    /// Resumes the queries once no letter has followed `Alt-P`.
    fn resume_late(&mut self, state: &State) -> Option<Effect> {
        let now = self.now;
        self.resumes_at.take_if(|at| *at <= now)?;
        state.paused?;
        self.leave_query(&Command::Node(NodeCommand::Resume));
        Some(run(NodeCommand::Resume))
    }

    /// Advances paused queries by one step.
    fn step_on(&mut self, state: &State) -> Option<Effect> {
        if state.paused.is_some() {
            self.guess = None;
            return Some(run(NodeCommand::Step { steps: 1 }));
        }
        self.refuse("not paused: run `pause` first, then press Space for each step")
    }

    /// Says why nothing happens.
    fn refuse(&mut self, why: impl Into<String>) -> Option<Effect> {
        self.remark = Some(StatusMessage::bad(why));
        None
    }

    /// Returns the notices that are shown, newest first. An audience sees only results. In the tour, those of queries are in
    /// the picture. A question for a number hides them, since they may have its answer.
    pub fn notices<'a>(&self, state: &'a State) -> impl Iterator<Item = &'a Notice> {
        let cleared = self.cleared;
        let shows_only_results = self.presents || self.is_in_tour();
        let hides_queries = self.is_in_tour() || self.asks_for_number();
        let is_shown = move |notice: &&Notice| {
            (!shows_only_results || notice.what.is_result())
                && !(hides_queries && matches!(notice.what, What::Ended { .. }))
        };
        state.notices.newest_first().take_while(move |notice| cleared.is_none_or(|at| notice.at > at)).filter(is_shown)
    }

    /// Returns whether Esc does anything: something is open, or a pane has the focus.
    pub fn has_way_back(&self) -> bool {
        self.focus != Focus::Prompt || self.innermost().is_some()
    }

    /// Returns whether Esc closes something other than a script.
    fn has_something_open(&self) -> bool {
        self.focus != Focus::Prompt || self.innermost().is_some_and(|open| open != Opened::Script)
    }

    /// Focuses the next of these panes; from the prompt the first, and after the last the prompt.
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

    /// Focuses a pane, and clears the filter that was typed for another one.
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

    /// Shows what a function key stands for. If its pane has the focus already, zooms it, or shows all panes again.
    fn view(&mut self, number: u8, state: &State, demo: &DemoNetwork) {
        let focused = Some(self.pane).filter(|_| self.pages.is_empty() && !self.focus.is_at_prompt());
        match usize::from(number).checked_sub(1).and_then(|at| VIEWS.get(at).copied()) {
            Some(Some(pane)) if focused == Some(pane) && pane.is_alone() => self.go(self.former),
            Some(Some(pane)) if focused == Some(pane) && self.focus == Focus::Pane => self.zoomed = !self.zoomed,
            Some(Some(pane)) => self.go(pane),
            Some(None) => self.toggle(Page::Notices, state, demo),
            None => {} // no key sends another number
        }
    }

    /// Closes the innermost open thing; if nothing is open, focuses the prompt. A script ends only when asked twice.
    fn back(&mut self, ends_script: bool) {
        let focus = self.focus;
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
                self.go(self.former);
                self.focus = focus;
            }
            Some(Opened::Zoom) => self.zoomed = false,
            Some(Opened::Line) => self.prompt.clear(),
            Some(Opened::Script) if ends_script => self.close_script(),
            Some(Opened::Script) => {
                self.script_end_asked = true;
                let what = self.script.as_ref().map_or("script", |script| script.origin.into());
                self.refuse(format!("press Esc again to end the {what}"));
            }
            Some(Opened::Search) | None => self.focus = Focus::Prompt,
        }
    }

    /// Returns the innermost open thing.
    fn innermost(&self) -> Option<Opened> {
        [
            (Opened::Candidates, !self.prompt.candidates.is_empty()),
            (Opened::Search, self.focus == Focus::Search),
            (Opened::TypedFilter, self.focus == Focus::Filter),
            (Opened::PageFilter, !self.pages.is_empty() && !self.typed_filter().is_empty()),
            (Opened::Page, !self.pages.is_empty()),
            (Opened::Bucket, self.pane == Pane::Buckets && self.open_bucket.is_some()),
            (Opened::Filter, !self.filter.is_empty()),
            (Opened::Alone, self.pane.is_alone()),
            (Opened::Zoom, self.zoomed),
            (Opened::Line, self.focus == Focus::Prompt && self.caption().is_some() && !self.prompt.is_empty()),
            (Opened::Script, self.focus == Focus::Prompt && self.caption().is_some()),
        ]
        .into_iter()
        .find_map(|(open, is_open)| is_open.then_some(open))
    }

    /// Returns whether a recording is shown: there is no node that takes commands, neither here nor in another process.
    pub fn is_replay(&self) -> bool {
        self.replay.as_ref().is_some_and(|replay| replay.link.is_none())
    }

    fn quit(&mut self, asked: bool, demo: &DemoNetwork) -> Option<Effect> {
        let lost = match (demo.exists() && self.replay.is_none(), self.recording) {
            (false, false) => return Some(Effect::Quit),
            _ if asked => return Some(Effect::Quit),
            (true, _) => "press again to quit: the demo network will be lost",
            (false, true) => "press again to quit: the recording will end",
        };
        self.quit_asked = true;
        self.prompt.error = None; // it would hide the question
        self.refuse(lost)
    }
}

fn run(command: NodeCommand) -> Effect {
    Effect::typed(Command::Node(command))
}

#[cfg(test)]
mod tests;
