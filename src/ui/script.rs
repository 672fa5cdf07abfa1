//! A script for the screen: its commands with their captions, and how far it has been played.

use std::{sync::Arc, time::Duration};

use super::{
    Spotlight,
    figures::{Held, held_by},
    status_message::StatusMessage,
};
use crate::lessons;
use kadscope_engine::{
    command::{Command, Figure, NameMatch, NodeCommand, SessionCommand, parse},
    dht::{Key, PeerId, Position, QueryId, Timestamp},
    state::{Query, State},
};

/// The guided tour.
const TOUR: &str = include_str!("../../assets/tour.txt");
/// The key of the tour, and another whose position begins with the other bit: one of the two is far from any node, so
/// that the first lookup needs more than one hop.
const KEYS: [&str; 2] = ["greeting", "message"];
/// How many of the nodes that keep the value are stopped in the tour.
const STOPPED: usize = 2;
/// What the tour says after that, and what it says instead if they may have been all.
const SURVIVES: &str =
    "The value survived, because the other nodes still hold it. This is why every value is stored {k} times.";
const MAY_BE_LOST: &str = "{verdict}. More copies would be safer: real networks store 20.";
/// The caption while a query runs on after the last guess.
const NO_GUESS_LEFT: &str = "Press Enter to finish the lookup step by step.";
/// The share of the progress bar that a query gets if it is stepped through. Few lookups take more key presses.
const PRESSES_PER_STEPPED_QUERY: usize = 9;
/// How long nothing is offered after a query has ended: Enter may have been meant for a further step.
pub(super) const REST: Duration = Duration::from_millis(400);
/// A command that has started no query by then never will.
const NO_QUERY: Duration = Duration::from_secs(2);

/// An audience does not wait longer. Scripts that run for hours elsewhere can be played, too.
const LONGEST_WAIT: Duration = Duration::from_secs(60);

/// A line of a script, with the comment above it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Cue {
    pub caption: String,
    /// The caption, split at the lines that have only `#`.
    paragraphs: Vec<String>,
    /// Empty after the last command.
    pub line: String,
    pub part: Part,
    /// What the caption is about, if the script says so with `#! show NAME`.
    spotlight: Option<Spotlight>,
    /// Whether the query runs to its end at once, because of `#! no-steps`.
    pub(super) skips_steps: bool,
}

/// How much of a script has been played.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Progress {
    pub done: usize,
    pub total: usize,
}

impl Cue {
    fn new(part: Part) -> Self {
        Self {
            caption: String::new(),
            paragraphs: Vec::new(),
            line: String::new(),
            part,
            spotlight: None,
            skips_steps: false,
        }
    }

    fn add_comment(&mut self, comment: &str) {
        if !self.caption.is_empty() {
            self.caption.push(' ');
        }
        self.caption.push_str(comment);

        match self.paragraphs.last_mut().filter(|last| !last.is_empty() && !comment.is_empty()) {
            Some(last) => {
                last.push(' ');
                last.push_str(comment);
            }
            None => self.paragraphs.push(comment.to_owned()),
        }
    }

    pub fn is_slide(&self) -> bool {
        self.part == Part::Slide
    }

    /// Returns about how many key presses it takes.
    fn weight(&self) -> usize {
        let is_query =
            matches!(parse(&self.line, &|_| NameMatch::None), Ok(Command::Node(command)) if command.is_query());
        if is_query && !self.skips_steps { PRESSES_PER_STEPPED_QUERY } else { 1 }
    }

    /// Returns what its command stores or looks for.
    fn held(&self) -> Option<Held> {
        held_by(&parse(&self.line, &|_| NameMatch::None).ok()?)
    }

    fn says_something(&self) -> bool {
        !self.caption.is_empty() || matches!(self.part, Part::Quiz(..))
    }
}

/// What a line does on the screen.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Part {
    /// Offers a command.
    Command,
    /// Lets the viewer guess the next step of the query before it.
    Guess,
    /// Asks for a number.
    Quiz(Figure, String),
    /// Only shows its caption, until Enter is pressed.
    Slide,
    /// Continues after this time.
    Wait(Duration),
    End,
}

/// Where a script comes from.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, strum::IntoStaticStr)]
#[strum(serialize_all = "lowercase")]
pub(super) enum Origin {
    #[default]
    #[strum(serialize = "script")]
    File,
    Lesson,
    Tour,
}

#[derive(Clone, PartialEq, Eq, Debug, Default)]
#[expect(clippy::struct_excessive_bools, reason = "each is a switch of its own; any may be on with any other")]
pub struct Script {
    cues: Arc<[Cue]>,
    at: usize,
    pub(super) origin: Origin,
    /// The response to the viewer's last guess or number.
    pub(super) answer: String,
    /// Whether Enter was pressed without a number: the next one shows the answer.
    pub(super) is_answer_wanted: bool,
    /// The query of this script that runs.
    pub(super) playing: Option<Playing>,
    /// Whether it has paused the queries, and must resume them.
    pub(super) has_paused: bool,
    pub(super) is_closed: bool,
    /// Whether the viewer has paused the tour by typing a command.
    pub(super) is_suspended: bool,
    /// Whether the viewer has typed a command since the current caption appeared.
    is_exploring: bool,
    /// The name of the lesson.
    name: Option<&'static str>,
    /// The place of the earlier caption that is shown.
    looks_at: Option<usize>,
    /// Until when nothing is offered.
    pub(super) rests_until: Option<Timestamp>,
    /// When its `wait` ends.
    pub(super) waits_until: Option<Timestamp>,
    /// The lesson that Enter starts at its end.
    pub(super) next_lesson: Option<&'static str>,
}

/// A query of a script.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(super) struct Playing {
    /// The place of its command in the script.
    cue: usize,
    /// When its command ran; `None` while it waits for the pause.
    pub(super) since: Option<Timestamp>,
    /// The node that runs it, and its newest query before.
    pub(super) me: Option<PeerId>,
    pub(super) newest: Option<QueryId>,
    /// The number of steps made when Enter last requested one.
    pub(super) step_after: Option<u64>,
    /// Whether its command is offered again afterwards: another command was typed, so it runs on by itself, and the
    /// viewer does not see its steps.
    pub(super) is_offered_again: bool,
    /// Whether the page is open on which the viewer guesses its next step.
    pub(super) is_guessing: bool,
    /// Whether the script lets the viewer guess no further step.
    pub(super) has_guessed: bool,
}

impl Script {
    /// Reads the lines of a script file. Commands that only make sense without a screen are left out.
    pub fn new(lines: &[impl AsRef<str>]) -> Self {
        let mut cues = Vec::new();
        let mut next = Cue::new(Part::End);
        let mut is_after_blank = false;
        for line in lines.iter().map(|line| line.as_ref().trim()) {
            if line.is_empty() {
                is_after_blank = true;
            } else if let Some(directive) = line.strip_prefix("#!") {
                // Unknown directives are ignored, and so is the shebang.
                match directive.split_whitespace().collect::<Vec<_>>()[..] {
                    ["show", name] => next.spotlight = name.parse().ok(),
                    ["no-steps"] => next.skips_steps = true,
                    ["slide"] => {
                        cues.push(Cue { part: Part::Slide, ..std::mem::replace(&mut next, Cue::new(Part::End)) });
                    }
                    _ => {}
                }
            } else if let Some(comment) = line.strip_prefix('#') {
                // Only the last block of comments above a command is its caption.
                if std::mem::take(&mut is_after_blank) {
                    next.caption.clear();
                    next.paragraphs.clear();
                }
                next.add_comment(comment.trim());
            } else if let Some(part) = Part::of(line) {
                is_after_blank = false;
                cues.push(Cue { line: line.to_owned(), part, ..std::mem::replace(&mut next, Cue::new(Part::End)) });
            }
        }
        cues.push(next);
        Self { cues: cues.into(), ..Self::default() }
    }

    /// Returns a lesson. At its end, Enter starts the next one.
    pub fn lesson(text: &'static str) -> Self {
        let (origin, next_lesson) = (Origin::Lesson, lessons::after(text));
        let rests_until = Some(Timestamp::from(REST)); // a second Enter was meant for the lesson before
        Self {
            origin,
            rests_until,
            next_lesson,
            name: lessons::name_of(text),
            ..Self::new(&text.lines().collect::<Vec<_>>())
        }
    }

    /// Returns whether the tour's usual key is far from a node at this position.
    pub fn suits_tour(me: &Position) -> bool {
        Key::new(KEYS[0]).position().common_prefix(me) == 0
    }

    /// Returns the guided tour for a node at this position, in a network that keeps `k` copies. At its end, Enter starts
    /// the first lesson.
    pub fn tour(me: &Position, k: usize) -> Self {
        let [usual, other] = KEYS;
        let text = if Self::suits_tour(me) { TOUR.to_owned() } else { TOUR.replace(usual, other) };
        let text = if k > STOPPED { text } else { text.replace(SURVIVES, MAY_BE_LOST) };
        let (origin, next_lesson) = (Origin::Tour, lessons::names().first().copied());
        Self { origin, next_lesson, ..Self::new(&text.lines().collect::<Vec<_>>()) }
    }

    /// Returns the script from its start. Queries that it has paused stay so for now.
    #[must_use]
    pub(super) fn restarted(self) -> Self {
        let Self { cues, origin, has_paused, name, rests_until, next_lesson, .. } = self;
        Self { cues, origin, has_paused, name, rests_until, next_lesson, ..Self::default() }
    }

    /// Returns the current command with its caption, unless the script was closed.
    pub fn cue(&self) -> Option<&Cue> {
        self.cues.get(self.at).filter(|_| !self.is_closed)
    }

    /// Returns the response to the viewer's last guess or number, the current caption, and the question, if any.
    pub fn caption(&self) -> [&str; 3] {
        if let Some(shown) = self.looks_at {
            let Cue { caption, part, .. } = &self.cues[shown];
            return ["", caption, if let Part::Quiz(_, question) = part { question } else { "" }];
        }
        match self.cue() {
            None => [&self.answer, "", ""],
            Some(Cue { part: Part::Guess, .. }) if !self.wants_guess() => [&self.answer, NO_GUESS_LEFT, ""],
            Some(Cue { part: Part::Quiz(_, question), caption, .. }) => [&self.answer, caption, question],
            Some(cue) => [&self.answer, &cue.caption, ""],
        }
    }

    /// Returns the author's paragraphs of the current caption, followed by its question.
    pub fn paragraphs(&self) -> Vec<&str> {
        let cue = match (self.looks_at, self.cue()) {
            (Some(shown), _) => &self.cues[shown],
            (None, Some(cue)) if cue.part != Part::Guess || self.wants_guess() => cue,
            (None, _) => return Vec::new(),
        };
        let [.., question] = self.caption();
        cue.paragraphs.iter().map(String::as_str).chain([question]).filter(|text| !text.is_empty()).collect()
    }

    /// Returns the key of the last query before the current command, and what it stored or looked for.
    pub fn held(&self) -> Option<Held> {
        self.cues[..self.at].iter().rev().find_map(Cue::held)
    }

    /// Returns the key of the next command that stores or fetches a record.
    pub fn upcoming_key(&self) -> Option<Key> {
        self.cues[self.at..].iter().find_map(Cue::held).map(|(_, key)| key)
    }

    pub fn title(&self) -> String {
        match (self.origin, self.name) {
            (Origin::Tour, _) => "Tour".to_owned(),
            (Origin::Lesson, Some(name)) => format!("Lesson: {name}"),
            (Origin::Lesson | Origin::File, _) => "Script".to_owned(),
        }
    }

    /// Returns the progress in key presses, so that it advances with every step of a query too.
    pub fn progress(&self, state: &State) -> Progress {
        let weight = |cues: &[Cue]| cues.iter().map(Cue::weight).sum::<usize>();
        let total = weight(&self.cues);
        let Some(playing) = self.playing.as_ref().filter(|_| self.looks_at.is_none()) else {
            return Progress { done: weight(&self.cues[..self.looks_at.unwrap_or(self.at)]) + 1, total };
        };

        let query = playing.query(state);
        let steps = query.and_then(Query::lookup).map_or(0, |lookup| usize::from(lookup.steps.last));
        let is_storing = query.is_some_and(|query| query.stores > 0);
        let within_query = (1 + steps + usize::from(is_storing)).min(self.cues[playing.cue].weight() - 1);
        let guesses = self.at - playing.cue;
        Progress { done: weight(&self.cues[..playing.cue]) + 1 + within_query + guesses, total }
    }

    /// Returns the query that the script is stepping through.
    pub fn stepped_query<'a>(&self, state: &'a State) -> Option<&'a Query> {
        let query = self.playing.as_ref()?.query(state)?;
        (self.has_paused && self.looks_at.is_none()).then_some(query)
    }

    /// Returns what the current caption is about, or `None` if the script leaves the screen as it is.
    pub(super) fn spotlight(&self, state: &State) -> Option<Spotlight> {
        if self.is_suspended || self.is_exploring {
            return None;
        }
        let usual = (self.origin != Origin::File).then_some(Spotlight::Queries);
        if self.playing.as_ref().is_none_or(|playing| playing.query(state).is_none()) {
            return self.cue()?.spotlight.or(usual);
        }

        // The tour introduces the other panes during the first steps of its lookup.
        let step = self.stepped_query(state).and_then(Query::lookup).map(|lookup| lookup.steps.last);
        match step {
            Some(0) if self.is_tour() => Some(Spotlight::BucketsAndQueries),
            Some(1) if self.is_tour() => Some(Spotlight::PeersAndQueries),
            _ => usual,
        }
    }

    /// Brightens all panes for the result of a command that the viewer typed. The tour also pauses.
    pub(super) fn on_own_command(&mut self) {
        self.is_exploring = true;
        self.is_suspended = self.origin == Origin::Tour;
    }

    pub fn is_suspended(&self) -> bool {
        self.is_suspended
    }

    /// Returns whether the current caption only waits for Enter.
    pub fn is_at_slide(&self) -> bool {
        self.is_ready() && self.cue().is_some_and(|cue| cue.part == Part::Slide)
    }

    /// Returns whether the prompt should say what Enter does, instead of suggesting commands.
    pub fn is_waiting_for_viewer(&self) -> bool {
        self.takes_enter() && !self.is_suspended && !self.has_ended()
    }

    /// At the end of the script, offers the next lesson only from some time on: an extra Enter would end this network.
    pub(super) fn rest_before_next_lesson(&mut self, until: Timestamp) {
        if self.is_at_end() && self.next_lesson.is_some() {
            self.rests_until = Some(until);
        }
    }

    /// Returns the number of the current command, counted from 1, and of all commands.
    pub fn place(&self) -> (usize, usize) {
        let all = self.cues.len() - 1;
        ((self.looks_at.unwrap_or(self.at) + 1).min(all), all)
    }

    /// Returns whether it is the guided tour before its end.
    pub fn is_tour(&self) -> bool {
        self.origin == Origin::Tour && self.cue().is_some_and(|cue| cue.part != Part::End)
    }

    /// Returns whether Enter belongs to the script. After the last lesson it still does, so that an extra press opens nothing.
    pub fn takes_enter(&self) -> bool {
        self.cue().is_some_and(|cue| cue.part != Part::End || self.origin != Origin::File)
    }

    /// Returns the lesson that Enter starts now.
    pub fn offered_lesson(&self) -> Option<&'static str> {
        self.next_lesson.filter(|_| self.is_at_end() && self.is_ready())
    }

    /// Returns whether no command is left.
    pub fn is_at_end(&self) -> bool {
        self.cue().is_some_and(|cue| cue.part == Part::End)
    }

    /// Returns whether Enter has nothing more to do.
    pub fn has_ended(&self) -> bool {
        self.is_at_end() && self.is_ready() && self.next_lesson.is_none()
    }

    /// Returns what the viewer can do after the end.
    pub(super) fn says_end(&self) -> StatusMessage {
        let what: &str = self.origin.into();
        let again = if self.origin == Origin::Tour { "tour" } else { "script again" };
        StatusMessage::bad(format!("the {what} has ended: `{again}` starts it over, `help` lists all commands"))
    }

    /// Returns whether its query runs, or is paused.
    pub fn has_query(&self) -> bool {
        !self.is_closed && self.playing.as_ref().is_some_and(|playing| playing.since.is_some())
    }

    /// Returns whether its command has run, but its query is not seen yet.
    pub fn awaits_query(&self, state: &State) -> bool {
        self.playing.as_ref().is_some_and(|playing| playing.since.is_some() && playing.query(state).is_none())
    }

    /// Returns whether Enter lets the viewer guess the next step.
    pub fn wants_guess(&self) -> bool {
        self.playing.as_ref().is_some_and(|playing| playing.cue < self.at && !playing.has_guessed)
    }

    /// Returns whether the page is open on which the viewer guesses the next step.
    pub fn is_guessing(&self) -> bool {
        self.playing.as_ref().is_some_and(|playing| playing.is_guessing)
    }

    /// Returns the number that it asks for.
    pub fn quiz(&self) -> Option<Figure> {
        match self.cue()?.part {
            Part::Quiz(figure, _) if self.is_ready() => Some(figure),
            _ => None,
        }
    }

    /// Returns whether it has something to do without a key.
    pub fn needs_ticks(&self) -> bool {
        let remaining_wait = self.cue().is_some_and(|cue| matches!(cue.part, Part::Wait(_)));
        remaining_wait || self.playing.is_some() || self.has_paused || self.rests_until.is_some()
    }

    /// Returns whether its query is paused between two steps, and has all responses.
    pub fn awaits_step(&self, state: &State, now: Timestamp) -> bool {
        let query = self.playing.as_ref().and_then(|playing| playing.query(state));
        let lookup = query.filter(|query| query.finished.is_none() && query.stores == 0).and_then(Query::lookup);
        state.paused.is_some() && lookup.is_some_and(|lookup| lookup.awaited_at(now) == 0)
    }

    /// Returns the command that it offers.
    pub(super) fn offers(&self) -> Option<&str> {
        let cue = self.cue().filter(|cue| self.is_ready() && cue.part == Part::Command)?;
        Some(&cue.line)
    }

    fn is_ready(&self) -> bool {
        self.playing.is_none() && self.rests_until.is_none()
    }

    /// Goes to the next line. Outside of a query, nothing is left to guess.
    pub(super) fn advance(&mut self) {
        self.playing = None;
        self.is_answer_wanted = false;
        self.answer.clear();
        self.waits_until = None;
        self.at += 1;
        while self.cues.get(self.at).is_some_and(|cue| cue.part == Part::Guess) {
            self.at += 1;
        }
        self.at = self.at.min(self.cues.len() - 1);
        self.is_exploring = false;
    }

    /// Shows the caption before. Its command has run, and does not run again.
    pub(super) fn look_back(&mut self) {
        let shown = self.looks_at.unwrap_or(self.at);
        self.looks_at = self.cues[..shown].iter().rposition(Cue::says_something).or(self.looks_at);
    }

    /// Shows the caption after the one that was looked back at. Returns whether there was one.
    pub(super) fn look_on(&mut self) -> bool {
        let Some(shown) = self.looks_at else { return false };
        let after = self.cues[..self.at].iter().skip(shown + 1).position(Cue::says_something);
        self.looks_at = after.map(|after| shown + 1 + after);
        true
    }

    /// Returns whether an earlier caption is shown.
    pub fn looks_back(&self) -> bool {
        self.looks_at.is_some()
    }

    /// Starts the query of the current command.
    pub(super) fn begin_query(&mut self) {
        self.playing = Some(Playing { cue: self.at, ..Playing::default() });
    }

    /// Ends its query: goes on to the next command, or offers the same again.
    pub(super) fn end_query(&mut self, ended: &Playing) {
        if ended.is_offered_again {
            self.at = ended.cue;
        } else {
            let answer = std::mem::take(&mut self.answer);
            self.advance();
            self.answer = answer;
        }
    }

    /// Goes to the next guess of the running query, if there is one.
    pub(super) fn next_guess(&mut self) {
        let is_next = self.cues.get(self.at + 1).is_some_and(|cue| cue.part == Part::Guess);
        self.at += usize::from(is_next);
        if let Some(playing) = &mut self.playing {
            playing.has_guessed = !is_next;
        }
    }

    /// At a `wait`, goes on when its time has passed. Returns whether it did.
    pub(super) fn wait(&mut self, now: Timestamp) -> bool {
        let Some(&Cue { part: Part::Wait(time), .. }) = self.cue() else { return false };
        let is_over = self.is_ready() && *self.waits_until.get_or_insert(now.after(time)) <= now;
        if is_over {
            self.advance();
        }
        is_over
    }

    /// Returns how long it waits before it goes on by itself.
    pub fn remaining_wait(&self, now: Timestamp) -> Option<Duration> {
        self.waits_until.map(|end| end.since(now))
    }
}

impl Part {
    /// Returns what a line does, or `None` if it is left out on the screen, where the viewer sets the pace and sees the
    /// results.
    fn of(line: &str) -> Option<Self> {
        match parse(line, &|_| NameMatch::None) {
            Ok(Command::Session(SessionCommand::Guess { peers })) if peers.is_empty() => Some(Self::Guess),
            Ok(Command::Session(SessionCommand::Quiz { figure, text })) => Some(Self::Quiz(figure, text)),
            Ok(Command::Session(SessionCommand::Wait { duration })) => {
                (duration <= LONGEST_WAIT).then_some(Self::Wait(duration))
            }
            Ok(
                Command::Node(NodeCommand::Pause | NodeCommand::Step { .. } | NodeCommand::Resume)
                | Command::Session(SessionCommand::Expect(_) | SessionCommand::Guess { .. } | SessionCommand::Quit),
            ) => None,
            _ => Some(Self::Command),
        }
    }
}

impl Playing {
    /// Returns its query, once it has started.
    pub(super) fn query<'a>(&self, state: &'a State) -> Option<&'a Query> {
        let later = state.queries.iter().filter(|query| query.is_commanded() && Some(query.id) > self.newest);
        later.min_by_key(|query| query.id).filter(|_| self.since.is_some())
    }

    pub(super) fn has_ended(&self, state: &State, now: Timestamp) -> bool {
        let Some(since) = self.since else { return false };
        let is_same_node = self.me == Some(state.session.peer);
        match self.query(state) {
            Some(query) if is_same_node => query.finished.is_some(),
            _ => !is_same_node || now.since(since) > NO_QUERY,
        }
    }
}
