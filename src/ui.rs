//! The state of the user interface: focus, selection, open pages, filter and command line.
//!
//! [`Ui`] is plain data and does not depend on a runtime, terminal or clock. It changes only in [`Ui::update`], and
//! other modules read it through accessors. Selections are stored by identity rather than by row index, so they follow
//! their item when a list changes.
//!
//! The `typing` module handles text input, `lists` provides the rows of each pane, and `selection` moves through them.

pub mod action;
mod chart;
pub mod lists;
mod navigation;
mod page;
mod panes;
mod player;
pub mod prompt;
pub mod review;
mod scroll;
mod shown_record;
mod source;
mod spotlight;
mod status;
pub mod status_message;

pub use crate::script::{Cue, Spotlight};
pub use action::ClickTarget;
pub use lists::{
    MAX_FILTERED_RECORDS,
    rows::{Row, RowAnchor, Rows},
    sort::{Sort, SortColumn},
};
pub use navigation::{Focus, page_stack::MAX_CENSUS_PEERS};
pub use page::{OpenPage, Page, Topic};
pub use panes::{LookupView, Pane, View};
pub use player::script::{CaptionParts, Progress, Script};
pub use prompt::Prompt;
pub use scroll::{ChartScroll, ChartStatus, PagePlace, ScrollArea, ScrollOffsets};
pub use shown_record::ShownRecord;
pub use source::Source;

use std::{mem, ops::ControlFlow};

use crate::ui::lists::sort;
use action::{Action, AppAction, Effect, ReviewPosition};
use kadscope_engine::{
    command::{Command, DirectQuery, NodeCommand, ScriptVariable, command_for_line, interpret},
    dht::Timestamp,
    replay::SeekDirection,
    state::{DemoNetwork, State, records::holders::Oracle, resolve_peer_name},
};
use lists::{movement::Movement, sort::SortChange};
use navigation::Navigation;
use player::{deviation::Deviations, stepping::Stepping};
use status::{Confirmation, Status};
use status_message::StatusMessage;

/// How many rows Page Up and Page Down move. In a large window every pane shows more rows, so none is skipped.
const ROWS_PER_PAGE: i32 = 10;

const MOUSE_HINT: &str = "to select or paste, hold Shift (Mac: fn or Option) or type `mouse off`";

/// A part of the UI that Esc closes.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Layer {
    Overlay,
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

/// The audience that the screen is drawn for, which determines how much detail it shows.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum ScreenMode {
    /// The user at the keyboard, who sees everything.
    #[default]
    Explorer,
    /// An audience. Addresses, agents and indexes are hidden to make room for the rest.
    Presentation,
    /// The readers of a web page. They see a presentation without the hints about keys and scrolling.
    WebPage,
}

/// What a [`Ui`] starts with.
#[derive(Clone, Debug, Default)]
pub struct UiOptions {
    pub source: Source,
    pub mode: ScreenMode,
    /// The script to play.
    pub script: Option<Script>,
    /// The command history, oldest line first.
    pub history: Vec<String>,
    /// Whether the node's records outlive this process, because it has a data directory.
    pub saves_records: bool,
    /// A warning about the options, which is shown until the first key press.
    pub warning: Option<String>,
}

/// The state of the user interface.
#[derive(Clone, Debug, Default)]
pub struct Ui {
    navigation: Navigation,
    prompt: Prompt,
    /// The last script that was played, such as the guided tour.
    script: Option<Script>,
    deviations: Deviations,
    stepping: Stepping,
    review_position: ReviewPosition,
    status: Status,
    source: Source,
    mode: ScreenMode,
    saves_records: bool,
    /// The time of the last input or tick.
    now: Timestamp,
}

impl Ui {
    pub fn new(options: UiOptions) -> Self {
        let UiOptions { source, mode, script, history, saves_records, warning } = options;

        let mut navigation = Navigation::default();
        if script.is_some() {
            navigation.reveal_queries_pane();
        }
        if matches!(source, Source::Recording(_)) && mode == ScreenMode::Explorer {
            // Few commands work in a replay, so the playback keys are more useful than the prompt.
            navigation.focus = Focus::Pane;
        }
        let mut ui = Self {
            navigation,
            prompt: Prompt::with_history(history),
            script,
            source,
            mode,
            saves_records,
            ..Self::default()
        };
        ui.status.message = ui.script.as_ref().and_then(Script::warning).or(warning.map(StatusMessage::error));
        ui
    }

    /// Applies an action, and returns the effects that the app must carry out in order.
    pub fn update(&mut self, action: Action, state: &State, demo: &DemoNetwork, now: Timestamp) -> Vec<Effect> {
        // The app sends some of these actions for every frame, so they skip the work that input and ticks need.
        if let Action::App(action) = action {
            self.apply_app_action(action, state);
            self.follow_newest_request(state);
            self.follow_key(state, demo);
            return Vec::new();
        }

        self.now = now;
        let selects_row = self.selects_row(&action);
        let effect = match action {
            // A tick is not user input, so it must not dismiss a message or a request for confirmation.
            Action::Tick => self.on_tick(state, demo),
            // The hint replaces any "press again" message, so the pending confirmation is canceled with it.
            Action::ExplainMouse => {
                self.status.pending_confirmation = None;
                self.show_error(MOUSE_HINT)
            }
            _ => self.on_input(action, state, demo),
        };
        self.release_preselection();
        if selects_row {
            self.ensure_selection(state, demo);
        }

        self.refresh_node_order(state, demo);
        self.prompt.refresh_interpretation(|line| {
            interpret(line, demo.parser_context(&|word| resolve_peer_name(state, demo, word)))
        });

        let mut effects: Vec<Effect> = self.prompt.unsaved_history.drain(..).map(Effect::SaveToHistory).collect();
        if mem::take(&mut self.stepping.resume_before_effect) {
            effects.push(Effect::ResumeQueries);
        }
        effects.extend(effect);
        effects
    }

    pub fn prompt(&self) -> &Prompt {
        &self.prompt
    }

    /// Returns whether the screen is drawn for an audience, in a terminal or on a web page.
    pub fn is_presenting(&self) -> bool {
        self.mode != ScreenMode::Explorer
    }

    /// Returns whether the views are drawn for a web page, where hints about keys and scrolling do not apply.
    pub fn is_web_page(&self) -> bool {
        self.mode == ScreenMode::WebPage
    }

    /// Returns the source of facts about other nodes' records that this node could not observe itself. Only a demo
    /// network, live or recorded, provides such facts.
    pub fn oracle<'a>(&self, demo: &'a DemoNetwork) -> Oracle<'a> {
        match (demo.exists(), self.is_live()) {
            (false, _) if demo.own.exist() => Oracle::Own(&demo.own),
            (false, _) => Oracle::None,
            (true, true) => Oracle::Demo(demo),
            (true, false) => Oracle::RecordedDemo(demo),
        }
    }

    /// Returns the time of the last input or tick.
    pub fn now(&self) -> Timestamp {
        self.now
    }

    fn apply_app_action(&mut self, action: AppAction, state: &State) {
        match action {
            AppAction::SetStatus(message) => self.status.message = message,
            AppAction::SetSource(source) => self.set_source(source),
            AppAction::SetRecording { is_recording } => self.status.is_recording = is_recording,
            AppAction::SetWaitingNotice(notice) => self.status.waiting_notice = notice,
            AppAction::ReportWrites(writes) => self.on_writes_reported(writes, state),
            AppAction::ReportCommand(command, command_id) => {
                if let Command::Node(NodeCommand::Ask { target, query: DirectQuery::Table }) = &*command
                    && target.peer().is_none()
                {
                    self.navigation.pending_table = Some(command_id);
                }
                self.on_command_submitted(&command, command_id, state);
            }
            AppAction::PlayScript(outline) => self.play_script(Script::from(*outline)),
            AppAction::OpenPage(page) => self.navigation.push_page(page.into()),
            AppAction::ClampScroll { max_scroll } => self.navigation.clamp_scroll(max_scroll),
            AppAction::ReportPagePlace(place) => self.navigation.set_page_place(place),
            AppAction::ClampAreaScroll(limits) => self.navigation.scroll.clamp_to(limits),
            AppAction::ReportChart(status) => self.on_chart_reported(status),
            AppAction::ReportLayout { has_tabs } => self.navigation.set_tabs(has_tabs),
            AppAction::SetReviewPosition(position) => self.review_position = position,
            AppAction::ConfirmCopy => self.confirm_copy(),
            AppAction::ClearPrompt => self.prompt.clear(),
        }
    }

    /// Returns whether the focused list may need a new selection after `action`.
    ///
    /// This is true of actions that can focus a list without choosing a row, such as Tab, and of edits to the filter,
    /// which can hide the selected row.
    fn selects_row(&self, action: &Action) -> bool {
        match action {
            Action::ShowView(_)
            | Action::NextPane
            | Action::PreviousPane
            | Action::FocusPane
            | Action::Submit
            | Action::NextView
            | Action::Click(ClickTarget::View(_)) => true,
            Action::Edit(_) | Action::Paste(_) => self.navigation.focus == Focus::Filter,
            _ => false,
        }
    }

    fn on_input(&mut self, action: Action, state: &State, demo: &DemoNetwork) -> Option<Effect> {
        self.navigation.pending_table = None;
        self.status.message = None;
        if matches!(action, Action::Back | Action::Paste(_)) {
            self.prompt.refused = None;
        }
        self.follow_key(state, demo);
        let confirmed = self.status.pending_confirmation.take();
        let copied_peer = self.status.copied_peer.take();
        if !matches!(
            action,
            Action::Scroll(
                ClickTarget::Lookup(..) | ClickTarget::Detail | ClickTarget::CutNotice | ClickTarget::Prompt,
                _
            ) | Action::Explain
        ) {
            self.navigation.scroll = ScrollOffsets::default();
        }
        if matches!(action, Action::Step | Action::Back) {
            self.navigation.chart_scroll = None;
        }
        // The `?` overlay stays open while the user navigates or steps a query. Esc closes it in `go_back`.
        let was_explaining = self.navigation.is_explaining;
        self.navigation.is_explaining &= matches!(
            action,
            Action::Back
                | Action::NextPane
                | Action::PreviousPane
                | Action::NextView
                | Action::Move(_)
                | Action::Scroll(..)
                | Action::Step
        );

        if let ControlFlow::Break(effect) = self.on_action_after_alt_p(&action, state, demo) {
            return effect;
        }

        match action {
            Action::Edit(request) => self.edit(request),
            Action::Paste(text) => self.paste(&text),
            Action::Submit => return self.submit(state, demo),
            Action::HistoryPrevious => self.browse_history(Prompt::history_previous),
            Action::HistoryNext => self.browse_history(Prompt::history_next),
            Action::Complete => self.complete(state, demo),
            Action::CompletePrevious => self.prompt.complete_previous(),
            Action::FocusPrompt => self.navigation.focus = Focus::Prompt,
            Action::AdvanceScript => return self.advance_script(state, demo),
            Action::EditScriptLine => self.edit_script_line(),
            // `update` has handled these.
            Action::ExplainMouse | Action::Tick | Action::App(_) => {}
            Action::FocusPane => self.navigation.focus = Focus::Pane,
            Action::NextPane => self.navigation.focus_next_pane(self.navigation.pane.tab_group().iter()),
            Action::PreviousPane => self.navigation.focus_next_pane(self.navigation.pane.tab_group().iter().rev()),
            Action::Move(rows) => self.move_selection(Movement::By(rows), state, demo),
            Action::MovePage(pages) => return self.move_page(pages, state, demo),
            Action::SelectFirst => self.move_selection(Movement::First, state, demo),
            Action::SelectLast => self.move_selection(Movement::Last, state, demo),
            Action::Open => return self.open_selection(state, demo),
            Action::Back => self.go_back(confirmed, state),
            Action::ToggleZoom => self.toggle_zoom(),
            Action::NextView if self.navigation.pane == Pane::Nodes && self.navigation.pages.is_empty() => {
                self.show_next_nodes_view(state, demo);
            }
            Action::NextView if self.navigation.pane == Pane::Requests && self.navigation.pages.is_empty() => {
                self.navigation.requests_view = sort::next_variant(self.navigation.requests_view);
            }
            Action::NextView if self.followed_query(state).is_none() => {} // There is no lookup to show.
            // A query's page has no table of queries, so it only alternates between the diagram and the timeline.
            Action::NextView if self.top_page().is_some() => {
                let is_timeline = self.navigation.lookup_view == LookupView::Timeline;
                self.navigation.lookup_view = if is_timeline { LookupView::Diagram } else { LookupView::Timeline };
            }
            Action::NextView => self.navigation.lookup_view = sort::next_variant(self.navigation.lookup_view),
            Action::Filter => self.navigation.focus = Focus::Filter,
            Action::SearchHistory => self.search_history(),
            Action::Copy => return self.copy_selection(copied_peer, state, demo),
            Action::ToggleFreeze => self.navigation.is_frozen = !self.navigation.is_frozen,
            Action::Replay(transport) => return Some(Effect::Play(transport)),
            Action::JumpTo => self.paste("jump "),
            Action::TogglePause => return self.toggle_pause(state),
            Action::Step => return self.step_queries(state),
            Action::Help => self.toggle_page(Page::Help { topic: None }, state, demo),
            Action::Explain => self.explain(was_explaining, state, demo),
            Action::Click(target) => return self.on_click(target, state, demo),
            Action::Scroll(target, rows) => self.on_scroll(target, rows, state, demo),
            Action::ShowView(view) => self.show_view(view, state, demo),
            Action::SortByNextColumn => self.change_sort(SortChange::NextColumn, state, demo),
            Action::ReverseSort => self.change_sort(SortChange::Reverse, state, demo),
            Action::Redraw => return Some(Effect::Redraw),
            Action::Suspend => return Some(Effect::Suspend),
            Action::ClearOrQuit => {
                let has_cleared_input = self.clear_input();
                if !has_cleared_input {
                    return self.interrupt(confirmed, state, demo);
                }
            }
            Action::Quit => return self.request_quit(confirmed, demo),
        }
        None
    }

    fn move_page(&mut self, pages: i32, state: &State, demo: &DemoNetwork) -> Option<Effect> {
        if self.page_chart(pages) {
            return None;
        }
        if self.is_presenting() && self.navigation.focus.is_at_prompt() {
            let direction = if pages > 0 { SeekDirection::Forward } else { SeekDirection::Backward };
            return self.turn_slide(direction, state, demo);
        }
        if self.is_presenting() && self.is_guessing() && pages > 0 {
            return self.leave_guess(state);
        }
        // While Page Up and Page Down move through a script's steps, pressing Page Down at the newest step must not
        // move a list's selection instead.
        if !self.turns_steps() {
            self.move_selection(Movement::By(pages.saturating_mul(ROWS_PER_PAGE)), state, demo);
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

    /// Returns whether the UI has pending work that is driven by ticks rather than by input.
    pub fn needs_ticks(&self) -> bool {
        self.navigation.pending_table.is_some()
            || self.navigation.nodes.cached_order.is_some()
            || self.stepping.resumes_at.is_some()
            || self.deviations.has_pending()
            || self.script.as_ref().is_some_and(Script::needs_ticks)
    }

    /// Returns whether the script that this UI plays is waiting for the answer to a quiz.
    fn is_quiz_active(&self) -> bool {
        self.script.as_ref().is_some_and(|script| script.quiz().is_some())
    }

    /// Returns the variable that the current quiz asks for, in a live script or in a recording. Views must hide its
    /// value, which is the answer.
    pub fn quiz(&self, demo: &DemoNetwork) -> Option<ScriptVariable> {
        if self.is_live() {
            self.script.as_ref().and_then(Script::displayed_quiz)
        } else {
            demo.caption.quiz.as_deref().and_then(ScriptVariable::from_name)
        }
    }

    /// Returns whether Esc has any effect, which is the case if a layer is open or the prompt is not focused.
    pub fn can_go_back(&self) -> bool {
        self.navigation.focus != Focus::Prompt || self.innermost_layer().is_some()
    }

    /// Returns whether Esc would return the focus to the prompt, or close a layer other than the script.
    fn has_open_layer(&self) -> bool {
        self.navigation.focus != Focus::Prompt || self.innermost_layer().is_some_and(|layer| layer != Layer::Script)
    }

    /// Shows the view for a function key. If that pane already has the focus, the key toggles the zoom instead, or
    /// closes the pane if it is a full-screen pane.
    fn show_view(&mut self, view: View, state: &State, demo: &DemoNetwork) {
        let View::Pane(pane) = view else {
            self.toggle_page(Page::Notices, state, demo);
            return;
        };

        let is_focused =
            self.navigation.pane == pane && self.navigation.pages.is_empty() && !self.navigation.focus.is_at_prompt();
        if is_focused && pane.is_full_screen() {
            self.navigation.close_full_screen_pane();
        } else if is_focused && self.navigation.focus == Focus::Pane {
            self.navigation.is_zoomed = !self.navigation.is_zoomed;
        } else {
            self.navigation.focus_pane(pane);
            self.navigation.is_zoomed = false;
        }
    }

    /// Closes the innermost layer, or focuses the prompt if none is open. Ending a script takes a second Esc.
    fn go_back(&mut self, confirmed: Option<Confirmation>, state: &State) {
        match self.innermost_layer() {
            Some(Layer::Overlay) => self.navigation.is_explaining = false,
            Some(Layer::Candidates) => self.prompt.dismiss_completion(),
            Some(Layer::FilterInput) => {
                self.navigation.active_filter_mut().clear();
                self.navigation.focus = Focus::Pane;
            }
            Some(Layer::PageFilter) => self.navigation.active_filter_mut().clear(),
            Some(Layer::Page) => {
                if self.is_typing_quit_on_page() {
                    self.prompt.clear();
                }
                self.navigation.close_page();
            }
            Some(Layer::Bucket) => self.navigation.close_bucket(),
            Some(Layer::Filter) => self.navigation.filter.clear(),
            Some(Layer::FullScreenPane) => self.navigation.close_full_screen_pane(),
            Some(Layer::Zoom) => self.navigation.is_zoomed = false,
            Some(Layer::CommandLine) => self.prompt.clear(),
            Some(Layer::Script) if confirmed == Some(Confirmation::EndScript) => self.close_script(state),
            Some(Layer::Script) if self.shown_script().is_some_and(Script::is_derailed) => self.close_script(state),
            Some(Layer::Script) if self.script().is_some_and(Script::is_tour_offer) => self.close_script(state),
            Some(Layer::Script) => {
                self.status.pending_confirmation = Some(Confirmation::EndScript);
                let script_kind = self.script.as_ref().map_or("script", Script::kind);
                self.show_error(format!("press Esc again to end the {script_kind}"));
            }
            Some(Layer::Search) | None => self.navigation.focus = Focus::Prompt,
        }
    }

    /// Returns whether the prompt contains the `quit` command while a page is open. The user may have typed `q` only to
    /// close the page, as in a pager.
    pub fn is_typing_quit_on_page(&self) -> bool {
        self.top_page().is_some() && command_for_line(self.prompt.line()).is_some_and(|spec| spec.name == "quit")
    }

    /// Returns the layer that Esc would close.
    fn innermost_layer(&self) -> Option<Layer> {
        let navigation = &self.navigation;
        let has_page = !navigation.pages.is_empty();
        let is_at_script_prompt = navigation.focus == Focus::Prompt && self.active_script().is_some();

        // The layers are ordered from innermost to outermost.
        let layers = [
            (Layer::Overlay, navigation.is_explaining),
            (Layer::Candidates, !self.prompt.candidates.is_empty()),
            (Layer::Search, navigation.focus == Focus::Search),
            (Layer::FilterInput, navigation.focus == Focus::Filter),
            (Layer::PageFilter, has_page && !self.active_filter().is_empty()),
            (Layer::Page, has_page),
            (Layer::Bucket, navigation.pane == Pane::Buckets && navigation.open_bucket.is_some()),
            (Layer::Filter, !navigation.filter.is_empty()),
            (Layer::FullScreenPane, navigation.pane.is_full_screen()),
            (Layer::Zoom, navigation.is_zoomed),
            (Layer::CommandLine, is_at_script_prompt && !self.prompt.is_empty()),
            (Layer::Script, is_at_script_prompt),
        ];
        layers.into_iter().find(|&(_, is_open)| is_open).map(|(layer, _)| layer)
    }
}

/// Returns the effect that runs `command` as if the user had typed it.
fn node_command_effect(command: NodeCommand) -> Effect {
    Effect::from_command(Command::Node(command))
}

#[cfg(test)]
mod tests;
