//! Routes typed text to the command line, the filter or the history search, and runs submitted commands.

use tui_input::InputRequest;
use unicode_segmentation::UnicodeSegmentation;

use super::{HistorySearch, MAX_PROMPT_BYTES, Prompt};
use crate::{
    lessons,
    report::REPLAY_ONLY_MESSAGE,
    report::{self, SessionView},
    ui::{
        Focus, MOUSE_HINT, Page, Pane, Script, Ui, action::Effect, lists::node_list::NodesView, player::CueTrigger,
        status_message::StatusMessage,
    },
};
use kadscope_engine::{
    command::{
        Command, CompletionSources, DemoCommand, Destination, DirectQuery, JumpTarget, Listing, NEEDS_DEMO_MESSAGE,
        NameMatch, Needs, NodeCommand, NodeSelector, SessionCommand, command_for_line, free_text_warning, has_command,
        strip_decorations,
    },
    dht::{Timestamp, short_id},
    event::ReplyDetail,
    replay::{PlayerCommand, UNAVAILABLE_IN_REPLAY_MESSAGE},
    session::CommandOutcome,
    state::{DemoNetwork, State, notices::NoticeKind, parse_command, resolve_peer_name},
    time_of_day,
};

/// The length limit for a filter, which is longer than anything it could match.
const MAX_FILTER_BYTES: usize = 200;
/// The number of peers, from the top of the list, that completion offers. The limit keeps Tab fast in the public
/// network.
const MAX_COMPLETION_PEERS: usize = 2_000;

impl Ui {
    /// Edits the filter or the history search if one is active. Otherwise, focuses and edits the command line without
    /// closing any pages.
    pub(in crate::ui) fn edit(&mut self, request: InputRequest) {
        match (self.navigation.focus, request) {
            (Focus::Filter, _) => self.edit_filter(request),
            (Focus::Search, InputRequest::InsertChar(character)) => self.prompt.search.push(character),
            (Focus::Search, InputRequest::DeletePrevChar) => self.prompt.search.pop(),
            (focus, _) => {
                if focus == Focus::Search {
                    self.prompt.accept_search_match();
                }
                self.navigation.focus = Focus::Prompt;
                if !self.prompt.edit(request) {
                    self.report_line_too_long();
                }
            }
        }
    }

    pub(in crate::ui) fn paste(&mut self, text: &str) {
        if matches!(self.navigation.focus, Focus::Filter | Focus::Search) {
            for character in text.chars() {
                self.edit(InputRequest::InsertChar(character));
            }
            return;
        }

        self.navigation.focus = Focus::Prompt;
        if !self.prompt.paste(text) {
            self.report_line_too_long();
        }
    }

    /// Starts a history search, or moves to an older match.
    pub(in crate::ui) fn search_history(&mut self) {
        if self.navigation.focus == Focus::Search {
            self.prompt.search.select_older_match(&self.prompt.history);
        } else {
            self.navigation.focus = Focus::Search;
            self.prompt.search = HistorySearch::default();
        }
    }

    /// Focuses the prompt and moves through its history with `navigate`.
    pub(in crate::ui) fn browse_history(&mut self, navigate: impl FnOnce(&mut Prompt)) {
        self.navigation.focus = Focus::Prompt;
        navigate(&mut self.prompt);
    }

    fn report_line_too_long(&mut self) {
        self.show_error(format!("nothing was inserted: the line would exceed {} KiB", MAX_PROMPT_BYTES / 1024));
    }

    fn edit_filter(&mut self, request: InputRequest) {
        let filter = self.navigation.active_filter_mut();
        match request {
            InputRequest::InsertChar(character)
                if !character.is_control() && filter.len() + character.len_utf8() <= MAX_FILTER_BYTES =>
            {
                filter.push(character);
            }
            InputRequest::DeletePrevChar => {
                let last_grapheme_start = filter.grapheme_indices(true).next_back().map_or(0, |(offset, _)| offset);
                filter.truncate(last_grapheme_start);
            }
            InputRequest::DeleteLine => filter.clear(),
            // A filter has no cursor, so the other requests do not apply.
            _ => {}
        }
    }

    /// Runs the command line, confirms the filter, or accepts the result of the history search.
    pub(in crate::ui) fn submit(&mut self, state: &State, demo: &DemoNetwork) -> Option<Effect> {
        match self.navigation.focus {
            Focus::Filter => {
                self.navigation.focus = Focus::Pane;
                None
            }
            Focus::Search => {
                self.prompt.accept_search_match();
                self.navigation.focus = Focus::Prompt;
                None
            }
            Focus::Prompt | Focus::Pane if self.prompt.line().trim().is_empty() => None,
            Focus::Prompt | Focus::Pane if !has_command(self.prompt.line()) => {
                // The line is a comment, as in a script.
                self.prompt.submit();
                None
            }
            Focus::Prompt | Focus::Pane => self.run_command_line(state, demo),
        }
    }

    /// Parses and runs the command line, or treats it as the answer to a quiz.
    fn run_command_line(&mut self, state: &State, demo: &DemoNetwork) -> Option<Effect> {
        let input = self.prompt.line();
        if self.is_awaiting_mark()
            && let NameMatch::One(peer) = resolve_peer_name(state, demo, input.trim())
        {
            self.prompt.clear();
            return self.mark_typed_peer(peer, state, demo);
        }
        if let Some(script) = &mut self.script
            && let Ok(number) = input.trim().parse()
        {
            script.resume_quiz();
            if script.quiz().is_some() {
                script.answer_quiz(Some(number), state, demo);
                self.prompt.clear();
                return None;
            }
        }

        let command = match parse_command(input, state, demo) {
            Ok(command) => command,
            // The user probably tried to answer the quiz with a word.
            Err(_)
                if self.is_quiz_active()
                    && input.split_whitespace().count() == 1
                    && command_for_line(input).is_none() =>
            {
                self.prompt.clear();
                return self.show_error("type a number, such as 12, or just press Enter to see the answer");
            }
            Err(error) => {
                self.prompt.reject(error, self.now);
                if self.is_awaiting_mark() {
                    // At the prompt, the arrow keys would browse the history instead of the choices.
                    self.navigation.focus = Focus::Pane;
                }
                return None;
            }
        };

        let line = strip_decorations(&self.prompt.submit()).to_owned();
        if !matches!(command, Command::Session(SessionCommand::Screen { .. })) {
            self.navigation.chart_scroll = None;
        }
        if !self.is_replay() && self.script.as_ref().is_some_and(|script| script.is_suggestion(&line, &command)) {
            return self.run_cue(line, command, CueTrigger::Typed, state, demo);
        }

        self.release_script_query(&command);
        if !command.controls_stepping()
            && let Some(script) = &mut self.script
        {
            script.on_user_command(&command, state, demo);
            self.postpone_script_guess();
        }
        if self.is_presenting() && matches!(command, Command::Node(_) | Command::Demo(_)) {
            self.navigation.reveal_queries_pane();
        } else if command.starts_query() {
            self.navigation.make_room_for_query();
        }

        let warning = free_text_warning(&line);
        let effect = if self.is_presenting() {
            self.execute_for_audience(line, command, state, demo)
        } else {
            self.execute(line, command, state, demo)
        };
        if self.status.message.is_none() {
            self.status.message = warning.map(StatusMessage::error);
        }
        effect
    }

    /// Runs a command in the UI, or returns the effect that makes the app run it.
    pub(in crate::ui) fn execute(
        &mut self,
        line: String,
        command: Command,
        state: &State,
        demo: &DemoNetwork,
    ) -> Option<Effect> {
        if let Command::Demo(DemoCommand::Be { node, .. }) = &command
            && demo.own.exist()
        {
            let index = if let NodeSelector::Peer(peer) = node {
                demo.own.index_of(peer)
            } else {
                // A name such as `n02` is parsed like that of a demo node.
                let named = line.split_whitespace().nth(1).and_then(|name| demo.own.find(name));
                named.and_then(|named| demo.own.index_of(&named.peer))
            };
            let Some(index) = index else { return self.show_error("`be` takes one of your nodes, which F6 lists") };
            return self.switch_to_own_node(index, &demo.own);
        }
        if let Some(reason) = self.refusal(command.needs(), state, demo).or_else(|| self.option_refusal(&command)) {
            return self.show_error(reason);
        }
        let Command::Session(command) = command else { return Some(self.dispatch(line, command, state, demo)) };

        match command {
            SessionCommand::Jump { target } => match self.seek_command(target) {
                Ok(seek) => return Some(Effect::Play(seek)),
                Err(reason) => return self.show_error(reason),
            },
            SessionCommand::Speed { exponent } => return Some(Effect::Play(PlayerCommand::SetSpeed(exponent))),
            // These commands were already rejected above.
            SessionCommand::Wait { .. } | SessionCommand::Expect(_) | SessionCommand::Quiz { .. } => {}
            SessionCommand::Record { .. } | SessionCommand::Export { .. } | SessionCommand::Screen { .. } => {
                return Some(Effect::Run { line, command: Command::Session(command) });
            }
            SessionCommand::PutFile { .. } | SessionCommand::GetToFile { .. } => {
                return Some(self.dispatch(line, Command::Session(command), state, demo));
            }
            SessionCommand::Guess { peers } => return self.start_guess(&peers, state, demo),
            SessionCommand::Script(command) => return self.execute_script_command(command, line, state, demo),
            SessionCommand::Mouse { on } => {
                let message = if on {
                    &format!("mouse on: {MOUSE_HINT}")
                } else {
                    "mouse off: your terminal now handles text selection and scrolling"
                };
                self.status.message = Some(StatusMessage::success(message));
                return Some(if on { Effect::CaptureMouse } else { Effect::ReleaseMouse });
            }
            SessionCommand::Theme { name } => return Some(Effect::SetTheme(name)),
            SessionCommand::Show(listing) => return self.show_listing(listing, state, demo),
            SessionCommand::Clear => self.status.cleared_at = state.notices.last().map(|notice| notice.at),
            SessionCommand::Quit => return Some(Effect::Quit),
            SessionCommand::Help { topic } => self.open_page(Page::Help { topic }, state, demo),
        }
        None
    }

    /// Opens the pane or page for a listing. A listing without its own pane or page is shown on a page of plain text.
    fn show_listing(&mut self, listing: Listing, state: &State, demo: &DemoNetwork) -> Option<Effect> {
        match listing {
            Listing::Mdns => self.open_page(Page::Mdns, state, demo),
            Listing::Records { node: Some(node) } if node != state.session.peer => {
                self.open_page(Page::Records(node), state, demo);
            }
            Listing::Records { .. } => self.navigation.focus_pane(Pane::Records),
            Listing::Peers => self.navigation.focus_pane(Pane::Peers),
            Listing::Buckets => self.navigation.focus_pane(Pane::Buckets),
            Listing::Queries => self.navigation.focus_pane(Pane::Queries),
            Listing::Network => self.navigation.focus_pane(Pane::Nodes),
            Listing::Requests => self.navigation.focus_pane(Pane::Requests),
            Listing::Log => self.open_page(Page::Notices, state, demo),
            Listing::Changes(filter) => self.open_page(Page::RoutingChanges(filter), state, demo),
            Listing::Census { key: None } => self.open_page(Page::Census, state, demo),
            Listing::Lessons if self.is_live() && demo.exists() => {
                self.open_page(Page::Report { listing, text: lessons::format_list_for_demo() }, state, demo);
            }
            listing => match report::list(&listing, SessionView { state, demo, now: self.now, history_start: None }) {
                Ok(text) => self.open_page(Page::Report { listing, text }, state, demo),
                Err(reason) => return self.show_error(reason),
            },
        }
        None
    }

    /// Shows the view in which the result of a node or demo command will appear, and returns the effect that runs it.
    fn dispatch(&mut self, line: String, command: Command, state: &State, demo: &DemoNetwork) -> Effect {
        // Discard any guess, because the command may change what the next step does.
        self.stepping.guess = None;
        self.navigation.unfreeze();

        match &command {
            Command::Node(NodeCommand::Ask { target, query: DirectQuery::Table }) => {
                if let Some(peer) = target.peer() {
                    self.open_page(Page::RoutingTable(peer), state, demo);
                }
            }
            Command::Node(NodeCommand::Copies { key, kind, .. }) => {
                self.open_page(Page::Copies { key: key.clone(), kind: *kind }, state, demo);
            }
            Command::Node(NodeCommand::Crawl(_)) => {
                // In a demo network, show the list of crawled peers, since the map shows all nodes whatever the crawl
                // finds.
                self.navigation.nodes.view = if demo.exists() { NodesView::Crawl } else { NodesView::Map };
                self.navigation.nodes.has_left_own_nodes = true;
                self.navigation.focus_pane(Pane::Nodes);
            }
            Command::Demo(DemoCommand::Be { .. }) => self.navigation.close_node_pages(),
            _ => {}
        }

        if command.starts_query() {
            // Without a selection, the view follows the new query.
            self.navigation.selected.remove(&Pane::Queries);
        }
        if demo.is_starting() {
            self.status.message = Some(StatusMessage::waiting_for_network());
        }
        Effect::Run { line, command }
    }

    /// Translates the target of `jump` into a command for the player.
    fn seek_command(&mut self, target: JumpTarget) -> Result<PlayerCommand, &'static str> {
        let command = match target {
            JumpTarget::At(time) => PlayerCommand::SeekTime(time),
            // When attached to a running node, the end of the timeline is the present.
            JumpTarget::Percent(100) | JumpTarget::Now => PlayerCommand::End,
            JumpTarget::Percent(percent) => PlayerCommand::SeekPercent(percent),
            JumpTarget::Back(duration) => {
                let now = self.playback().map_or_default(|playback| playback.now);
                PlayerCommand::SeekTime(now.before(duration).since(Timestamp::default()))
            }
            JumpTarget::TimeOfDay(time) => {
                let playback = self.playback().cloned().unwrap_or_default();
                let (Some((_, first_clock)), Some((last_timestamp, last_clock))) =
                    (playback.wall_clock_anchors.first(), playback.wall_clock_anchors.last())
                else {
                    return Err("this recording does not contain the time of day; use an offset such as `jump 1m30s`");
                };

                let timestamp = last_clock
                    .checked_add(playback.end.since(*last_timestamp))
                    .and_then(|end_clock| time_of_day::latest_occurrence(time, end_clock))
                    .and_then(|clock| playback.timestamp_at(clock));
                if timestamp.is_none() {
                    let start = time_of_day::format_time(*first_clock);
                    self.show_error(format!("nothing is recorded before {start}; jumped to the start"));
                }
                PlayerCommand::SeekTime(timestamp.unwrap_or_default().since(Timestamp::default()))
            }
        };
        Ok(command)
    }

    /// Returns why this session cannot run a command that requires `needs`, or `None` if it can.
    pub fn refusal(&self, needs: Needs, state: &State, demo: &DemoNetwork) -> Option<String> {
        let reason = match needs {
            Needs::Script => "this command works only in scripts; see `kadscope run`",
            Needs::Playback if self.is_live() => REPLAY_ONLY_MESSAGE,
            Needs::Events | Needs::Node | Needs::Demo | Needs::LocalDemo if self.is_replay() => {
                UNAVAILABLE_IN_REPLAY_MESSAGE
            }
            Needs::LocalDemo if !self.is_live() => "the tour needs a network of its own; start it with `kadscope demo`",
            Needs::Demo | Needs::LocalDemo if !demo.exists() => NEEDS_DEMO_MESSAGE,
            Needs::Node => {
                let program = state.session.program.as_ref()?;
                return Some(format!("{program} takes no commands from this viewer; run them in the program itself"));
            }
            Needs::Nothing | Needs::Events | Needs::Demo | Needs::LocalDemo | Needs::Playback => return None,
        };
        Some(reason.to_owned())
    }

    fn option_refusal(&self, command: &Command) -> Option<String> {
        let Command::Session(command) = command else { return None };
        let reason = match command {
            SessionCommand::GetToFile { destination: Destination::Stdout, .. } => {
                "`--output -` works only in `kadscope run` and `kadscope attach -c`; name a file instead"
            }
            SessionCommand::Export { last: Some(_), .. } if self.is_replay() => UNAVAILABLE_IN_REPLAY_MESSAGE,
            SessionCommand::Export { last: Some(_), .. } if !self.is_live() => {
                "`export --last` does not work in a viewer; use `record FILE` to save everything received so far"
            }
            _ => return None,
        };
        Some(reason.to_owned())
    }

    /// Opens the page for a routing table that was requested by address. The peer's ID is only known once the table has
    /// been read.
    pub(in crate::ui) fn open_pending_table(&mut self, state: &State, demo: &DemoNetwork) -> Option<Effect> {
        let outcome = CommandOutcome::find(state, self.navigation.pending_table?)?;
        self.navigation.pending_table = None;
        let NoticeKind::CommandResult(reply) = outcome.notice else { return None };
        let peer = match reply.detail {
            Some(ReplyDetail::TableRead(peer)) => peer,
            // Replies in a viewer have no `detail`, but the table always arrives just before its reply.
            None if reply.is_ok() => state.remote_tables.last_read_peer()?,
            _ => return None,
        };

        let previous_focus = self.navigation.focus;
        self.open_page(Page::RoutingTable(peer), state, demo);
        // Keep the focus where it was, so that Enter still continues the script.
        if self.script.as_ref().is_some_and(Script::handles_enter) {
            self.navigation.focus = previous_focus;
        }
        Some(Effect::Redraw)
    }

    /// Completes the word under the cursor.
    pub(in crate::ui) fn complete(&mut self, state: &State, demo: &DemoNetwork) {
        self.navigation.focus = Focus::Prompt;
        let node_names = demo.nodes.indices().map(|node_index| demo.node_name(node_index));
        let node_names = node_names.chain(demo.own.nodes.iter().map(|node| node.name.clone()));
        let short_ids = state.peers.iter().take(MAX_COMPLETION_PEERS).map(|peer| short_id(&peer.id));
        self.prompt.complete(CompletionSources {
            keys: &mut state.known_keys.iter(),
            peers: &mut node_names.chain(short_ids),
            names: &state.peers.names().collect::<Vec<_>>(),
            ids: demo.ids,
        });
    }

    /// Clears the current input. Returns `false` if there was nothing to clear.
    pub(in crate::ui) fn clear_input(&mut self) -> bool {
        match self.navigation.focus {
            Focus::Filter if !self.active_filter().is_empty() => self.navigation.active_filter_mut().clear(),
            Focus::Prompt | Focus::Pane if !self.prompt.is_empty() => self.prompt.clear(),
            Focus::Search => self.navigation.focus = Focus::Prompt,
            Focus::Filter | Focus::Prompt | Focus::Pane => return false,
        }
        true
    }
}
