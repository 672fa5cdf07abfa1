//! Routes typed text to the command line, the filter or the history search, and runs submitted commands.

use tui_input::InputRequest;
use unicode_segmentation::UnicodeSegmentation;

use super::{
    Focus, Page, Pane, Script, Ui,
    action::Effect,
    node_list::NodesView,
    prompt::{MAX_LINE, Prompt, Search},
    script_player::CueTrigger,
    status_message::{ONLY_IN_RECORDINGS, StatusMessage},
};
use kadscope_engine::{
    command::{
        Command, DemoCommand, DirectQuery, Known, Moment, NodeCommand, SessionCommand, bare_line, doubt, has_command,
        hint, parse,
    },
    dht::{Answer, Detail, Timestamp, tail},
    session::{IS_RECORDING, NEEDS_DEMO, playback::PlayerCommand},
    state::{DemoNetwork, State, find, notices::What},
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
    pub(super) fn edit(&mut self, request: InputRequest) {
        match (self.focus, request) {
            (Focus::Filter, _) => self.edit_filter(request),
            (Focus::Search, InputRequest::InsertChar(character)) => self.prompt.search.push(character),
            (Focus::Search, InputRequest::DeletePrevChar) => self.prompt.search.pop(),
            (Focus::Prompt | Focus::Pane | Focus::Search, _) => {
                self.focus = Focus::Prompt;
                if !self.prompt.edit(request) {
                    self.report_line_too_long();
                }
            }
        }
    }

    pub(super) fn paste(&mut self, text: &str) {
        if matches!(self.focus, Focus::Filter | Focus::Search) {
            for character in text.chars() {
                self.edit(InputRequest::InsertChar(character));
            }
            return;
        }

        self.focus = Focus::Prompt;
        if !self.prompt.paste(text) {
            self.report_line_too_long();
        }
    }

    /// Starts a history search, or moves to an older match.
    pub(super) fn search(&mut self) {
        if self.focus == Focus::Search {
            self.prompt.search.select_older_match(&self.prompt.history);
        } else {
            self.focus = Focus::Search;
            self.prompt.search = Search::default();
        }
    }

    /// Focuses the prompt and moves through its history with `navigate`.
    pub(super) fn recall(&mut self, navigate: impl FnOnce(&mut Prompt)) {
        self.focus = Focus::Prompt;
        navigate(&mut self.prompt);
    }

    fn report_line_too_long(&mut self) {
        self.refuse(format!("nothing was inserted: a line can have at most {} KiB", MAX_LINE / 1024));
    }

    fn edit_filter(&mut self, request: InputRequest) {
        let filter = self.typed_filter_mut();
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
    pub(super) fn submit(&mut self, state: &State, demo: &DemoNetwork) -> Option<Effect> {
        match self.focus {
            Focus::Filter => {
                self.focus = Focus::Pane;
                None
            }
            Focus::Search => {
                self.prompt.accept_search_match();
                self.focus = Focus::Prompt;
                None
            }
            Focus::Prompt | Focus::Pane if self.prompt.line().trim().is_empty() => None,
            Focus::Prompt | Focus::Pane if !has_command(self.prompt.line()) => {
                // The line is a comment, as in a script.
                self.prompt.submit();
                None
            }
            Focus::Prompt | Focus::Pane => self.run(state, demo),
        }
    }

    /// Parses and runs the command line, or treats it as the answer to a quiz.
    fn run(&mut self, state: &State, demo: &DemoNetwork) -> Option<Effect> {
        let input = self.prompt.line();
        if self.asks_for_number()
            && let Ok(number) = input.trim().parse()
        {
            self.prompt.clear();
            self.answer_quiz(Some(number), state, demo);
            return None;
        }

        let command = match parse(input, &|word| find(state, demo, word)) {
            Ok(command) => command,
            // The user probably tried to answer the quiz with a word.
            Err(_) if self.asks_for_number() && input.split_whitespace().count() == 1 && hint(input).is_none() => {
                self.prompt.clear();
                return self.refuse("type a number, such as 12; Enter alone shows the answer");
            }
            Err(error) => {
                self.prompt.refuse(error);
                return None;
            }
        };

        let line = bare_line(&self.prompt.submit()).to_owned();
        if !self.is_replay() && self.script.as_ref().is_some_and(|script| script.offers() == Some(&*line)) {
            return self.run_cue(line, command, CueTrigger::Typed, state, demo);
        }

        self.leave_query(&command);
        let controls_stepping =
            matches!(command, Command::Node(NodeCommand::Pause | NodeCommand::Step { .. } | NodeCommand::Resume));
        if !controls_stepping && let Some(script) = &mut self.script {
            script.on_own_command();
        }
        if self.presents && matches!(command, Command::Node(_) | Command::Demo(_)) {
            self.reveal_queries_pane();
        }

        let warning = doubt(&line);
        let effect = if self.presents {
            self.execute_for_audience(line, command, state, demo)
        } else {
            self.execute(line, command, state, demo)
        };
        if self.remark.is_none() {
            self.remark = warning.map(StatusMessage::bad);
        }
        effect
    }

    /// Runs a command in the UI, or returns the effect that makes the app run it.
    pub(super) fn execute(
        &mut self,
        line: String,
        command: Command,
        state: &State,
        demo: &DemoNetwork,
    ) -> Option<Effect> {
        if let Some(reason) = self.unavailable_reason(&command, demo) {
            return self.refuse(reason);
        }
        let Command::Session(command) = command else { return Some(self.dispatch(line, command, state, demo)) };

        match command {
            SessionCommand::Jump { to } => match self.seek_command(to) {
                Ok(seek) => return Some(Effect::Play(seek)),
                Err(reason) => return self.refuse(reason),
            },
            SessionCommand::Speed { power } => return Some(Effect::Play(PlayerCommand::SpeedTo(power))),
            // These commands were already rejected above.
            SessionCommand::Wait { .. } | SessionCommand::Expect(_) | SessionCommand::Quiz { .. } => {}
            SessionCommand::Record { .. } | SessionCommand::Export { .. } | SessionCommand::Screen { .. } => {
                return Some(Effect::Run { line, command: Command::Session(command) });
            }
            SessionCommand::Guess { peers } => return self.start_guess(&peers, state, demo),
            SessionCommand::Script(command) => return self.execute_script_command(command, line, state, demo),
            SessionCommand::Mouse { on } => {
                let message = if on {
                    "mouse on: hold Shift (Option on macOS) to use the mouse in the terminal instead"
                } else {
                    "mouse off: clicks and scrolling go to the terminal"
                };
                self.remark = Some(StatusMessage::good(message));
                return Some(Effect::Mouse(on));
            }
            SessionCommand::Theme { name } => return Some(Effect::Theme(name)),
            SessionCommand::Mdns => self.show(Page::Mdns, state, demo),
            SessionCommand::Records { node: Some(node) } if node != state.session.peer => {
                self.show(Page::Records(node), state, demo);
            }
            SessionCommand::Records { .. } => self.go(Pane::Records),
            SessionCommand::Peers => self.go(Pane::Peers),
            SessionCommand::Buckets => self.go(Pane::Buckets),
            SessionCommand::Queries => self.go(Pane::Queries),
            SessionCommand::Network => self.go(Pane::Nodes),
            SessionCommand::Requests => self.go(Pane::Requests),
            SessionCommand::Log => self.show(Page::Notices, state, demo),
            SessionCommand::Changes { last } => self.show(Page::Changes(last), state, demo),
            SessionCommand::Census { key: Some(key) } => match state.census_of(&key) {
                Ok(lines) => self.show(Page::Region(lines), state, demo),
                Err(reason) => return self.refuse(reason),
            },
            SessionCommand::Census { key: None } => self.show(Page::Census, state, demo),
            SessionCommand::Clear => self.cleared = state.notices.last().map(|notice| notice.at),
            SessionCommand::Quit => return Some(Effect::Quit),
            SessionCommand::Help { topic } => self.show(Page::Help { topic }, state, demo),
        }
        None
    }

    /// Shows the view in which the result of a node or demo command will appear, and returns the effect that runs it.
    fn dispatch(&mut self, line: String, command: Command, state: &State, demo: &DemoNetwork) -> Effect {
        // The command may change what the next step does.
        self.guess = None;
        self.unfreeze();

        match &command {
            Command::Node(NodeCommand::Ask { target, query: DirectQuery::Table }) => {
                if let Some(peer) = target.peer() {
                    self.show(Page::Table(peer), state, demo);
                } else {
                    // The page can only open once the response reveals the peer's ID.
                    self.table_after = Some(state.notices.last().map_or(0, |notice| notice.number));
                }
            }
            Command::Node(NodeCommand::Copies { key, what, .. }) => {
                self.show(Page::Copies { key: key.clone(), what: *what }, state, demo);
            }
            Command::Node(NodeCommand::Crawl(_)) => {
                self.nodes.view = NodesView::Crawl;
                self.go(Pane::Nodes);
            }
            Command::Demo(DemoCommand::Be { .. }) => self.close_node_pages(),
            _ => {}
        }

        if matches!(&command, Command::Node(command) if command.is_query()) {
            // Without a selection, the view follows the new query.
            self.selected.remove(&Pane::Queries);
        }
        if demo.is_building() {
            self.remark = Some(StatusMessage::waiting_for_network());
        }
        Effect::Run { line, command }
    }

    /// Translates the target of `jump` into a command for the player.
    fn seek_command(&mut self, target: Moment) -> Result<PlayerCommand, &'static str> {
        let command = match target {
            Moment::At(time) => PlayerCommand::To(time),
            // In a viewer, the end is the present.
            Moment::Part(100) | Moment::Now => PlayerCommand::End,
            Moment::Part(percent) => PlayerCommand::Part(percent),
            Moment::Back(duration) => {
                let now = self.replay.as_ref().map(|replay| replay.now).unwrap_or_default();
                PlayerCommand::To(now.before(duration).since(Timestamp::default()))
            }
            Moment::TimeOfDay(time) => {
                let replay = self.replay.clone().unwrap_or_default();
                let (Some((_, first_clock)), Some((last_timestamp, last_clock))) =
                    (replay.clocks.first(), replay.clocks.last())
                else {
                    return Err("this recording does not say at which time of day it began: use a time since then");
                };

                let timestamp = last_clock
                    .checked_add(replay.end.since(*last_timestamp))
                    .and_then(|end_clock| time_of_day::latest(time, end_clock))
                    .and_then(|clock| replay.moment_at(clock));
                if timestamp.is_none() {
                    let start = time_of_day::clock(*first_clock);
                    self.refuse(format!("nothing is recorded before {start}: this is the start"));
                }
                PlayerCommand::To(timestamp.unwrap_or_default().since(Timestamp::default()))
            }
        };
        Ok(command)
    }

    /// Returns the reason why a command is unavailable in this session, if it is.
    fn unavailable_reason(&self, command: &Command, demo: &DemoNetwork) -> Option<&'static str> {
        let reason = match command {
            Command::Session(SessionCommand::Jump { .. } | SessionCommand::Speed { .. }) if self.replay.is_none() => {
                ONLY_IN_RECORDINGS
            }
            Command::Session(SessionCommand::Wait { .. } | SessionCommand::Expect(_) | SessionCommand::Quiz { .. }) => {
                "this command works only in scripts: kadscope run"
            }
            Command::Node(_)
            | Command::Demo(_)
            | Command::Session(
                SessionCommand::Record { .. }
                | SessionCommand::Export { last: Some(_), .. }
                | SessionCommand::Guess { .. },
            ) if self.is_replay() => IS_RECORDING,
            Command::Session(
                SessionCommand::Export { last: Some(_), .. } | SessionCommand::Record { last: Some(_), .. },
            ) if self.replay.is_some() => {
                "`--last` does not work in a window: `record FILE` saves everything the window has received"
            }
            Command::Demo(_) if !demo.exists() => NEEDS_DEMO,
            _ => return None,
        };
        Some(reason)
    }

    /// Opens the page for a routing table that was requested by address. The peer's ID is only known once the table has
    /// been read.
    pub(super) fn show_read_table(&mut self, state: &State, demo: &DemoNetwork) -> Option<Effect> {
        let last_seen = self.table_after?;
        let new_notices = state.notices.newest_first().take_while(|notice| notice.number > last_seen);
        // An outcome is the peer whose table was read, or `None` if the address was unreachable.
        let outcomes = new_notices.filter_map(|notice| match &notice.what {
            What::Answered(Answer { detail: Some(Detail::TableRead(peer)), .. }) => Some(Some(*peer)),
            What::Answered(Answer { detail: Some(Detail::NotReached(_)), .. }) => Some(None),
            _ => None,
        });
        let oldest_outcome = outcomes.last()?;
        self.table_after = None;
        let peer = oldest_outcome?;

        let previous_focus = self.focus;
        self.show(Page::Table(peer), state, demo);
        // The page must not take Enter away from a script.
        if self.script.as_ref().is_some_and(Script::takes_enter) {
            self.focus = previous_focus;
        }
        Some(Effect::Redraw)
    }

    /// Completes the word under the cursor.
    pub(super) fn complete(&mut self, state: &State, demo: &DemoNetwork) {
        self.focus = Focus::Prompt;
        let node_names = (0..demo.nodes.len()).map(|node_index| format!("n{node_index}"));
        let short_ids = state.peers.iter().take(MAX_COMPLETION_PEERS).map(|peer| tail(&peer.id));
        self.prompt.complete(Known { keys: &mut state.keys.iter(), peers: &mut node_names.chain(short_ids) });
    }

    /// Clears the current input. Returns `false` if there was nothing to clear.
    pub(super) fn clear(&mut self) -> bool {
        match self.focus {
            Focus::Filter if !self.typed_filter().is_empty() => self.typed_filter_mut().clear(),
            Focus::Prompt | Focus::Pane if !self.prompt.is_empty() => self.prompt.clear(),
            Focus::Search => self.focus = Focus::Prompt,
            Focus::Filter | Focus::Prompt | Focus::Pane => return false,
        }
        true
    }
}
