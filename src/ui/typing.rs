//! Typed text: the command line, the filter, and the search in the history.

use tui_input::InputRequest;
use unicode_segmentation::UnicodeSegmentation;

use super::{
    Focus, Page, Pane, Script, Ui,
    action::Effect,
    node_list::NodesView,
    prompt::{MAX_LINE, Prompt, Search},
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

/// Maximum bytes of a filter: longer than anything that it could match.
const MAX_FILTER: usize = 200;
/// Peers that Tab offers: the first in the list, so that Tab stays fast in the public network.
const MAX_OFFERED: usize = 2_000;

impl Ui {
    /// Edits the filter or the searched text while one is typed, else the command line, which gets the focus. Open
    /// pages stay open.
    pub(super) fn edit(&mut self, request: InputRequest) {
        match (self.focus, request) {
            (Focus::Filter, _) => return self.edit_filter(request),
            (Focus::Search, InputRequest::InsertChar(c)) => return self.prompt.search.edit(Some(c)),
            (Focus::Search, InputRequest::DeletePrevChar) => return self.prompt.search.edit(None),
            (Focus::Prompt | Focus::Pane | Focus::Search, _) => {}
        }
        self.focus = Focus::Prompt;
        let fits = self.prompt.edit(request);
        self.say_full(fits);
    }

    pub(super) fn paste(&mut self, text: &str) {
        if matches!(self.focus, Focus::Filter | Focus::Search) {
            return text.chars().for_each(|c| self.edit(InputRequest::InsertChar(c)));
        }
        self.focus = Focus::Prompt;
        let fits = self.prompt.paste(text);
        self.say_full(fits);
    }

    /// Starts a search in the history, or moves to an older match.
    pub(super) fn search(&mut self) {
        if self.focus == Focus::Search {
            return self.prompt.search.go_back(&self.prompt.history);
        }
        self.focus = Focus::Search;
        self.prompt.search = Search::default();
    }

    /// Shows another line of the history.
    pub(super) fn recall(&mut self, which: impl FnOnce(&mut Prompt)) {
        self.focus = Focus::Prompt;
        which(&mut self.prompt);
    }

    fn say_full(&mut self, fits: bool) {
        if !fits {
            let text = format!("nothing was inserted: a line can have at most {} KiB", MAX_LINE / 1024);
            self.refuse(text);
        }
    }

    fn edit_filter(&mut self, request: InputRequest) {
        let filter = self.typed_filter_mut();
        match request {
            InputRequest::InsertChar(c) if !c.is_control() && filter.len() + c.len_utf8() <= MAX_FILTER => {
                filter.push(c);
            }
            InputRequest::DeletePrevChar => {
                let last = filter.grapheme_indices(true).next_back().map_or(0, |(at, _)| at);
                filter.truncate(last);
            }
            InputRequest::DeleteLine => filter.clear(),
            _ => {} // a filter has no cursor
        }
    }

    /// Runs the command line, keeps the typed filter, or takes the line found in the history.
    pub(super) fn submit(&mut self, state: &State, demo: &DemoNetwork) -> Option<Effect> {
        match self.focus {
            Focus::Filter => {
                self.focus = Focus::Pane;
                None
            }
            Focus::Search => {
                self.prompt.take_found();
                self.focus = Focus::Prompt;
                None
            }
            Focus::Prompt | Focus::Pane if self.prompt.line().trim().is_empty() => None,
            Focus::Prompt | Focus::Pane if !has_command(self.prompt.line()) => {
                self.prompt.submit(); // a comment, as in scripts
                None
            }
            Focus::Prompt | Focus::Pane => self.run(state, demo),
        }
    }

    fn run(&mut self, state: &State, demo: &DemoNetwork) -> Option<Effect> {
        let typed = self.prompt.line();
        if let (Ok(number), true) = (typed.trim().parse(), self.asks_for_number()) {
            self.prompt.clear();
            self.answer_quiz(Some(number), state, demo);
            return None;
        }
        let command = match parse(typed, &|word| find(state, demo, word)) {
            Ok(command) => command,
            // a single word that is no command
            Err(_) if self.asks_for_number() && typed.split_whitespace().count() == 1 && hint(typed).is_none() => {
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
            return self.run_cue(line, command, true, state, demo);
        }
        self.leave_query(&command);
        if !matches!(command, Command::Node(NodeCommand::Pause | NodeCommand::Step { .. } | NodeCommand::Resume))
            && let Some(script) = &mut self.script
        {
            script.on_own_command();
        }
        if self.presents && matches!(command, Command::Node(_) | Command::Demo(_)) {
            self.show_queries();
        }
        let doubt = doubt(&line);
        let effect = if self.presents {
            self.perform_large(line, command, state, demo)
        } else {
            self.perform(line, command, state, demo)
        };
        self.remark = self.remark.take().or(doubt.map(StatusMessage::bad));
        effect
    }

    pub(super) fn perform(
        &mut self,
        line: String,
        command: Command,
        state: &State,
        demo: &DemoNetwork,
    ) -> Option<Effect> {
        if let Some(why) = self.refusal(&command, demo) {
            return self.refuse(why);
        }
        let Command::Session(command) = command else { return Some(self.give(line, command, state, demo)) };
        match command {
            SessionCommand::Jump { to } => match self.destination(to) {
                Ok(to) => return Some(Effect::Play(to)),
                Err(why) => return self.refuse(why),
            },
            SessionCommand::Speed { power } => return Some(Effect::Play(PlayerCommand::SpeedTo(power))),
            SessionCommand::Wait { .. } | SessionCommand::Expect(_) | SessionCommand::Quiz { .. } => {} // refused
            SessionCommand::Record { .. } | SessionCommand::Export { .. } | SessionCommand::Screen { .. } => {
                return Some(Effect::Run { line, command: Command::Session(command) });
            }
            SessionCommand::Guess { peers } => return self.start_guess(&peers, state, demo),
            SessionCommand::Script(command) => return self.perform_script(command, line, state, demo),
            SessionCommand::Mouse { on } => {
                self.remark = Some(StatusMessage::good(if on {
                    "mouse on: hold Shift (Option on macOS) to use the mouse in the terminal instead"
                } else {
                    "mouse off: clicks and scrolling go to the terminal"
                }));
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
                Err(why) => return self.refuse(why),
            },
            SessionCommand::Census { key: None } => self.show(Page::Census, state, demo),
            SessionCommand::Clear => self.cleared = state.notices.last().map(|notice| notice.at),
            SessionCommand::Quit => return Some(Effect::Quit),
            SessionCommand::Help { topic } => self.show(Page::Help { topic }, state, demo),
        }
        None
    }

    /// Gives a command to the node or the demo network, and shows where its result appears.
    fn give(&mut self, line: String, command: Command, state: &State, demo: &DemoNetwork) -> Effect {
        self.guess = None; // the next step may be another now
        self.frozen = false; // the result must be visible
        match &command {
            Command::Node(NodeCommand::Ask { target, query: DirectQuery::Table }) => match target.peer() {
                Some(peer) => self.show(Page::Table(peer), state, demo),
                None => self.table_after = Some(state.notices.last().map_or(0, |last| last.number)), // it is not known yet
            },
            Command::Node(NodeCommand::Copies { key, what, .. }) => {
                self.show(Page::Copies { key: key.clone(), what: *what }, state, demo);
            }
            Command::Node(NodeCommand::Crawl(_)) => {
                self.nodes.view = NodesView::Crawl;
                self.go(Pane::Nodes);
            }
            Command::Demo(DemoCommand::Be { .. }) => self.leave_node(),
            _ => {}
        }
        if matches!(&command, Command::Node(command) if command.is_query()) {
            self.selected.remove(&Pane::Queries); // the new query is followed
        }
        if demo.is_building() {
            self.remark = Some(StatusMessage::awaits_network());
        }
        Effect::Run { line, command }
    }

    /// Returns where to go in a recording.
    fn destination(&mut self, to: Moment) -> Result<PlayerCommand, &'static str> {
        let here = self.replay.as_ref().map(|replay| replay.now).unwrap_or_default();
        Ok(match to {
            Moment::At(time) => PlayerCommand::To(time),
            Moment::Part(100) | Moment::Now => PlayerCommand::End, // in a window, the present
            Moment::Part(part) => PlayerCommand::Part(part),
            Moment::Back(by) => PlayerCommand::To(here.before(by).since(Timestamp::default())),
            Moment::TimeOfDay(time) => {
                let replay = self.replay.clone().unwrap_or_default();
                let (Some((_, start)), Some((at, last))) = (replay.clocks.first(), replay.clocks.last()) else {
                    return Err("this recording does not say at which time of day it began: use a time since then");
                };
                let then = last
                    .checked_add(replay.end.since(*at))
                    .and_then(|end| replay.moment_at(time_of_day::latest(time, end)?));
                if then.is_none() {
                    let start = time_of_day::clock(*start);
                    self.refuse(format!("nothing is recorded before {start}: this is the start"));
                }
                PlayerCommand::To(then.unwrap_or_default().since(Timestamp::default()))
            }
        })
    }

    /// Returns why a command is not possible here.
    fn refusal(&self, command: &Command, demo: &DemoNetwork) -> Option<&'static str> {
        Some(match command {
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
        })
    }

    /// Shows the routing table of a peer of which only the address was typed, once it is read and the peer is known.
    pub(super) fn show_read_table(&mut self, state: &State, demo: &DemoNetwork) -> Option<Effect> {
        let before = self.table_after?;
        let since = state.notices.newest_first().take_while(|notice| notice.number > before);
        let ends = since.filter_map(|notice| match &notice.what {
            What::Answered(Answer { detail: Some(Detail::TableRead(peer)), .. }) => Some(Some(*peer)),
            What::Answered(Answer { detail: Some(Detail::NotReached(_)), .. }) => Some(None),
            _ => None,
        });
        let peer = ends.last()?;
        self.table_after = None;
        let focus = self.focus;
        self.show(Page::Table(peer?), state, demo);
        if self.script.as_ref().is_some_and(Script::takes_enter) {
            self.focus = focus; // Enter belongs to the script
        }
        Some(Effect::Redraw)
    }

    /// Completes the word under the cursor.
    pub(super) fn complete(&mut self, state: &State, demo: &DemoNetwork) {
        self.focus = Focus::Prompt;
        let names = (0..demo.nodes.len()).map(|number| format!("n{number}"));
        let tails = state.peers.iter().take(MAX_OFFERED).map(|peer| tail(&peer.id));
        self.prompt.complete(Known { keys: &mut state.keys.iter(), peers: &mut names.chain(tails) });
    }

    /// Clears what is being typed. Returns whether there was anything.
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
