//! The model of a script that is played in the UI: its commands, their captions, and the current position.

use std::{mem, sync::Arc, time::Duration};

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
/// The tour's default key and its alternative. Their positions differ in the first bit, so one of them is far from any
/// given node, and its lookup needs more than one hop.
const KEYS: [&str; 2] = ["greeting", "message"];
/// How many of the nodes that hold the value the tour stops.
const STOPPED: usize = 2;
/// The tour's caption after it has stopped those nodes.
const SURVIVES: &str =
    "The value survived, because the other nodes still hold it. This is why every value is stored {k} times.";
/// Replaces that caption if the stopped nodes may have held every copy.
const MAY_BE_LOST: &str = "{verdict}. More copies would be safer: real networks store 20.";
/// The caption shown while a query continues after the last guess.
const NO_GUESS_LEFT: &str = "Press Enter to finish the lookup step by step.";
/// The weight of a stepped query in the progress bar. Few lookups take more key presses than this.
const PRESSES_PER_STEPPED_QUERY: usize = 9;
/// How long Enter is ignored after a query ends, since the user may have meant it for another step.
pub(super) const REST: Duration = Duration::from_millis(400);
/// How long to wait for a command to start its query before assuming that it never will.
const NO_QUERY: Duration = Duration::from_secs(2);

/// The longest `wait` that the UI honors. Longer ones are skipped, so that scripts that normally run for hours can
/// still be presented.
const LONGEST_WAIT: Duration = Duration::from_secs(60);

/// A line of a script together with its caption, which is the comment above it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Cue {
    pub caption: String,
    /// The caption, split into paragraphs at lines that contain only `#`.
    paragraphs: Vec<String>,
    /// The command line. It is empty for slides and for the final cue.
    pub line: String,
    pub part: Part,
    /// The panes to highlight, as set by `#! show NAME`.
    spotlight: Option<Spotlight>,
    /// Whether the query runs to completion without pausing, as set by `#! no-steps`.
    pub(super) skips_steps: bool,
}

/// How much of a script has been played.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Progress {
    pub done: usize,
    pub total: usize,
}

impl Cue {
    fn new(kind: Part) -> Self {
        Self {
            caption: String::new(),
            paragraphs: Vec::new(),
            line: String::new(),
            part: kind,
            spotlight: None,
            skips_steps: false,
        }
    }

    fn add_comment(&mut self, comment: &str) {
        if !self.caption.is_empty() {
            self.caption.push(' ');
        }
        self.caption.push_str(comment);

        if !comment.is_empty()
            && let Some(paragraph) = self.paragraphs.last_mut()
            && !paragraph.is_empty()
        {
            paragraph.push(' ');
            paragraph.push_str(comment);
        } else {
            self.paragraphs.push(comment.to_owned());
        }
    }

    /// Parses this cue's command without resolving node names.
    fn command(&self) -> Option<Command> {
        parse(&self.line, &|_| NameMatch::None).ok()
    }

    /// Returns the quiz question, or an empty string if this cue is not a quiz.
    fn question(&self) -> &str {
        match &self.part {
            Part::Quiz(_, question) => question,
            _ => "",
        }
    }

    pub fn is_slide(&self) -> bool {
        self.part == Part::Slide
    }

    /// Estimates how many key presses it takes to get past this cue.
    fn weight(&self) -> usize {
        let is_query = matches!(self.command(), Some(Command::Node(command)) if command.is_query());
        if is_query && !self.skips_steps { PRESSES_PER_STEPPED_QUERY } else { 1 }
    }

    /// Returns the record that this cue's command stores or looks up.
    fn held(&self) -> Option<Held> {
        held_by(&self.command()?)
    }

    fn says_something(&self) -> bool {
        !self.caption.is_empty() || matches!(self.part, Part::Quiz(..))
    }
}

/// How the UI plays a cue.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Part {
    /// Suggests a command in the prompt.
    Command,
    /// Lets the user guess the next step of the preceding query.
    Guess,
    /// Asks a question whose answer is the value of a variable.
    Quiz(Figure, String),
    /// Shows a caption until the user presses Enter.
    Slide,
    /// Continues automatically after a delay.
    Wait(Duration),
    /// Follows the last command and holds the closing caption.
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
#[expect(clippy::struct_excessive_bools, reason = "the flags are independent of each other")]
pub struct Script {
    cues: Arc<[Cue]>,
    at: usize,
    pub(super) origin: Origin,
    /// Feedback on the user's last guess or quiz answer.
    pub(super) answer: String,
    /// Whether the user pressed Enter without answering the quiz. Another Enter reveals the answer.
    pub(super) is_answer_wanted: bool,
    /// The query that the script is running.
    pub(super) playing: Option<Playing>,
    /// Whether the script has paused the queries and must resume them.
    pub(super) has_paused: bool,
    pub(super) is_closed: bool,
    /// Whether the user has paused the tour by typing a command.
    pub(super) is_suspended: bool,
    /// Whether the user has typed a command since the current caption appeared.
    is_exploring: bool,
    /// The name of the lesson.
    name: Option<&'static str>,
    /// The index of the earlier cue that the user is reviewing.
    looks_at: Option<usize>,
    /// When the current cooldown ends. No command is suggested before then.
    pub(super) rests_until: Option<Timestamp>,
    /// When the current `wait` ends.
    pub(super) waits_until: Option<Timestamp>,
    /// The lesson that the user can start once this script has ended.
    pub(super) next_lesson: Option<&'static str>,
}

/// A query that a script has started or is about to start.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(super) struct Playing {
    /// The index of the cue that starts the query.
    cue: usize,
    /// When the command ran, or `None` while the script is waiting for the node to pause.
    pub(super) since: Option<Timestamp>,
    /// The node that runs the query.
    pub(super) me: Option<PeerId>,
    /// The newest query on that node before the command ran.
    pub(super) newest: Option<QueryId>,
    /// The node's step count when the user last requested a step.
    pub(super) step_after: Option<u64>,
    /// Whether to suggest the command again afterwards. This is set when another command interrupts the query, which
    /// then finishes without showing its steps.
    pub(super) is_offered_again: bool,
    /// Whether the page for guessing the next step is open.
    pub(super) is_guessing: bool,
    /// Whether no guesses remain for this query.
    pub(super) has_guessed: bool,
}

impl Script {
    /// Parses the lines of a script file, skipping commands that only apply in headless mode.
    pub fn new(lines: &[impl AsRef<str>]) -> Self {
        let mut cues = Vec::new();
        let mut pending = Cue::new(Part::End);
        let mut follows_blank_line = false;

        for line in lines.iter().map(|line| line.as_ref().trim()) {
            if line.is_empty() {
                follows_blank_line = true;
            } else if let Some(directive) = line.strip_prefix("#!") {
                // Unknown directives are ignored, and so is the shebang.
                let words: Vec<&str> = directive.split_whitespace().collect();
                match words[..] {
                    ["show", name] => pending.spotlight = name.parse().ok(),
                    ["no-steps"] => pending.skips_steps = true,
                    ["slide"] => {
                        let cue = mem::replace(&mut pending, Cue::new(Part::End));
                        cues.push(Cue { part: Part::Slide, ..cue });
                    }
                    _ => {}
                }
            } else if let Some(comment) = line.strip_prefix('#') {
                // Only the last block of comments above a command is its caption.
                if mem::take(&mut follows_blank_line) {
                    pending.caption.clear();
                    pending.paragraphs.clear();
                }
                pending.add_comment(comment.trim());
            } else if let Some(kind) = Part::of(line) {
                follows_blank_line = false;
                let cue = mem::replace(&mut pending, Cue::new(Part::End));
                cues.push(Cue { line: line.to_owned(), part: kind, ..cue });
            }
        }

        cues.push(pending);
        Self { cues: cues.into(), ..Self::default() }
    }

    /// Creates the script for a lesson, which ends by offering the next lesson.
    pub fn lesson(text: &'static str) -> Self {
        let lines: Vec<&str> = text.lines().collect();
        Self {
            origin: Origin::Lesson,
            name: lessons::name_of(text),
            next_lesson: lessons::after(text),
            // Ignore a repeated Enter that was meant for the previous lesson.
            rests_until: Some(Timestamp::from(REST)),
            ..Self::new(&lines)
        }
    }

    /// Returns whether the tour's default key is far from a node at `position`.
    pub fn suits_tour(position: &Position) -> bool {
        let [default_key, _] = KEYS;
        Key::new(default_key).position().common_prefix(position) == 0
    }

    /// Creates the guided tour for a node at `position` in a network with replication factor `k`. The tour ends by
    /// offering the first lesson.
    pub fn tour(position: &Position, k: usize) -> Self {
        let [default_key, alternative_key] = KEYS;
        let mut text = TOUR.to_owned();
        if !Self::suits_tour(position) {
            text = text.replace(default_key, alternative_key);
        }
        if k <= STOPPED {
            text = text.replace(SURVIVES, MAY_BE_LOST);
        }

        let lines: Vec<&str> = text.lines().collect();
        Self { origin: Origin::Tour, next_lesson: lessons::names().first().copied(), ..Self::new(&lines) }
    }

    /// Returns the script rewound to its start. Queries that it has paused stay paused for now.
    #[must_use]
    pub(super) fn restarted(self) -> Self {
        let Self { cues, origin, has_paused, name, rests_until, next_lesson, .. } = self;
        Self { cues, origin, has_paused, name, rests_until, next_lesson, ..Self::default() }
    }

    /// Returns the current cue, or `None` if the script is closed.
    pub fn cue(&self) -> Option<&Cue> {
        if self.is_closed {
            return None;
        }
        self.cues.get(self.at)
    }

    /// Returns the index of the cue under review, or else of the current cue.
    fn displayed_index(&self) -> usize {
        self.looks_at.unwrap_or(self.at)
    }

    /// Returns the feedback on the last answer, the current caption, and the quiz question. Missing parts are empty.
    pub fn caption(&self) -> [&str; 3] {
        if let Some(index) = self.looks_at {
            let cue = &self.cues[index];
            return ["", &cue.caption, cue.question()];
        }

        match self.cue() {
            None => [&self.answer, "", ""],
            Some(Cue { part: Part::Guess, .. }) if !self.wants_guess() => [&self.answer, NO_GUESS_LEFT, ""],
            Some(cue) => [&self.answer, &cue.caption, cue.question()],
        }
    }

    /// Returns the paragraphs of the displayed caption, followed by the quiz question, if any.
    pub fn paragraphs(&self) -> Vec<&str> {
        let cue = match (self.looks_at, self.cue()) {
            (Some(index), _) => &self.cues[index],
            (None, Some(cue)) if cue.part != Part::Guess || self.wants_guess() => cue,
            (None, _) => return Vec::new(),
        };

        let paragraphs = cue.paragraphs.iter().map(String::as_str);
        paragraphs.chain([cue.question()]).filter(|text| !text.is_empty()).collect()
    }

    /// Returns the record that was most recently stored or looked up before the current cue.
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
        let total = total_key_presses(&self.cues);
        let done = match &self.playing {
            Some(active_query) if !self.looks_back() => {
                let before_query = total_key_presses(&self.cues[..active_query.cue]);
                before_query + self.key_presses_in_query(active_query, state)
            }
            _ => total_key_presses(&self.cues[..self.displayed_index()]),
        };
        Progress { done: done + 1, total }
    }

    /// Returns how many key presses the active query has taken so far, including those for guesses.
    fn key_presses_in_query(&self, active_query: &Playing, state: &State) -> usize {
        let query = active_query.query(state);
        let lookup_steps = query.and_then(Query::lookup).map_or(0, |lookup| usize::from(lookup.steps.last));
        let is_storing = query.is_some_and(|query| query.stores > 0);
        let steps = 1 + lookup_steps + usize::from(is_storing);

        // A long lookup must not advance the progress bar into the next cue.
        let max_steps = self.cues[active_query.cue].weight() - 1;
        let guesses = self.at - active_query.cue;
        steps.min(max_steps) + guesses
    }

    /// Returns the query that the script is stepping through.
    pub fn stepped_query<'a>(&self, state: &'a State) -> Option<&'a Query> {
        if !self.has_paused || self.looks_back() {
            return None;
        }
        self.playing.as_ref()?.query(state)
    }

    /// Returns the panes that the current caption refers to, or `None` if no pane should be dimmed.
    pub(super) fn spotlight(&self, state: &State) -> Option<Spotlight> {
        if self.is_suspended || self.is_exploring {
            return None;
        }

        let default = match self.origin {
            Origin::File => None,
            Origin::Lesson | Origin::Tour => Some(Spotlight::Queries),
        };
        if self.playing.as_ref().is_none_or(|playing| playing.query(state).is_none()) {
            return self.cue()?.spotlight.or(default);
        }

        // The tour introduces the other panes during the first steps of its lookup.
        let step = self.stepped_query(state).and_then(Query::lookup).map(|lookup| lookup.steps.last);
        match step {
            Some(0) if self.is_tour() => Some(Spotlight::BucketsAndQueries),
            Some(1) if self.is_tour() => Some(Spotlight::PeersAndQueries),
            _ => default,
        }
    }

    /// Handles a command that the user typed. This stops dimming panes so that its result is readable, and suspends the
    /// tour.
    pub(super) fn on_own_command(&mut self) {
        self.is_exploring = true;
        self.is_suspended = self.origin == Origin::Tour;
    }

    pub fn is_suspended(&self) -> bool {
        self.is_suspended
    }

    /// Returns whether the current cue is a slide that is waiting for Enter.
    pub fn is_at_slide(&self) -> bool {
        self.is_ready() && self.cue().is_some_and(|cue| cue.part == Part::Slide)
    }

    /// Returns whether the prompt should say what Enter does, instead of suggesting commands.
    pub fn is_waiting_for_viewer(&self) -> bool {
        self.takes_enter() && !self.is_suspended && !self.has_ended()
    }

    /// Delays offering the next lesson if the script is at its end, because a stray Enter would shut down the current
    /// network.
    pub(super) fn rest_before_next_lesson(&mut self, until: Timestamp) {
        if self.is_at_end() && self.next_lesson.is_some() {
            self.rests_until = Some(until);
        }
    }

    /// Returns the one-based number of the displayed cue and the total number of cues.
    pub fn place(&self) -> (usize, usize) {
        // The final cue only marks the end and is not counted.
        let total = self.cues.len() - 1;
        let current = (self.displayed_index() + 1).min(total);
        (current, total)
    }

    /// Returns whether this is the guided tour and it has not reached its end.
    pub fn is_tour(&self) -> bool {
        self.origin == Origin::Tour && self.cue().is_some_and(|cue| cue.part != Part::End)
    }

    /// Returns whether the script handles Enter. It still does after the last lesson, so that a stray press opens
    /// nothing.
    pub fn takes_enter(&self) -> bool {
        self.cue().is_some_and(|cue| cue.part != Part::End || self.origin != Origin::File)
    }

    /// Returns the lesson that pressing Enter would start now.
    pub fn offered_lesson(&self) -> Option<&'static str> {
        if self.is_at_end() && self.is_ready() { self.next_lesson } else { None }
    }

    /// Returns whether no command is left.
    pub fn is_at_end(&self) -> bool {
        self.cue().is_some_and(|cue| cue.part == Part::End)
    }

    /// Returns whether the script is finished and has no next lesson to offer.
    pub fn has_ended(&self) -> bool {
        self.is_at_end() && self.is_ready() && self.next_lesson.is_none()
    }

    /// Returns the message that tells the user what to do after the script has ended.
    pub(super) fn says_end(&self) -> StatusMessage {
        let script_kind: &str = self.origin.into();
        let restart = if self.origin == Origin::Tour { "tour" } else { "script again" };
        StatusMessage::bad(format!(
            "the {script_kind} has ended: `{restart}` starts it over, `help` lists all commands"
        ))
    }

    /// Returns whether the script has started a query, which may be running or paused.
    pub fn has_query(&self) -> bool {
        !self.is_closed && self.playing.as_ref().is_some_and(|playing| playing.since.is_some())
    }

    /// Returns whether the script has run a command whose query has not appeared in `state` yet.
    pub fn awaits_query(&self, state: &State) -> bool {
        self.playing.as_ref().is_some_and(|playing| playing.since.is_some() && playing.query(state).is_none())
    }

    /// Returns whether the user is due to guess the next step.
    pub fn wants_guess(&self) -> bool {
        self.playing.as_ref().is_some_and(|playing| playing.cue < self.at && !playing.has_guessed)
    }

    /// Returns whether the page for guessing the next step is open.
    pub fn is_guessing(&self) -> bool {
        self.playing.as_ref().is_some_and(|playing| playing.is_guessing)
    }

    /// Returns the variable that the current quiz asks for.
    pub fn quiz(&self) -> Option<Figure> {
        match self.cue()?.part {
            Part::Quiz(variable, _) if self.is_ready() => Some(variable),
            _ => None,
        }
    }

    /// Returns whether the script has pending work that is driven by ticks rather than by input.
    pub fn needs_ticks(&self) -> bool {
        let is_at_wait = self.cue().is_some_and(|cue| matches!(cue.part, Part::Wait(_)));
        is_at_wait || self.playing.is_some() || self.has_paused || self.rests_until.is_some()
    }

    /// Returns whether the script's query is paused between two steps and has no responses pending.
    pub fn awaits_step(&self, state: &State, now: Timestamp) -> bool {
        let query = self.playing.as_ref().and_then(|playing| playing.query(state));
        let lookup = query.filter(|query| query.finished.is_none() && query.stores == 0).and_then(Query::lookup);
        state.paused.is_some() && lookup.is_some_and(|lookup| lookup.awaited_at(now) == 0)
    }

    /// Returns the command to suggest in the prompt.
    pub(super) fn offers(&self) -> Option<&str> {
        let cue = self.cue()?;
        if self.is_ready() && cue.part == Part::Command { Some(&cue.line) } else { None }
    }

    /// Returns whether neither a query nor a cooldown is in progress.
    fn is_ready(&self) -> bool {
        self.playing.is_none() && self.rests_until.is_none()
    }

    /// Moves to the next cue. Guesses are skipped because they only apply while a query is running.
    pub(super) fn advance(&mut self) {
        self.playing = None;
        self.is_answer_wanted = false;
        self.answer.clear();
        self.waits_until = None;
        self.is_exploring = false;

        self.at += 1;
        while self.cues.get(self.at).is_some_and(|cue| cue.part == Part::Guess) {
            self.at += 1;
        }
        self.at = self.at.min(self.cues.len() - 1);
    }

    /// Shows the previous caption without running its command again.
    pub(super) fn look_back(&mut self) {
        let earlier_cues = &self.cues[..self.displayed_index()];
        if let Some(index) = earlier_cues.iter().rposition(Cue::says_something) {
            self.looks_at = Some(index);
        }
    }

    /// Moves a review forward by one caption. Returns `false` if no review was in progress.
    pub(super) fn look_on(&mut self) -> bool {
        let Some(reviewed) = self.looks_at else { return false };
        self.looks_at = (reviewed + 1..self.at).find(|&index| self.cues[index].says_something());
        true
    }

    /// Returns whether an earlier caption is shown.
    pub fn looks_back(&self) -> bool {
        self.looks_at.is_some()
    }

    /// Marks the query of the current cue as pending.
    pub(super) fn begin_query(&mut self) {
        self.playing = Some(Playing { cue: self.at, ..Playing::default() });
    }

    /// Moves past a query that has ended, or back to its command if the query should be repeated.
    pub(super) fn end_query(&mut self, ended: &Playing) {
        if ended.is_offered_again {
            self.at = ended.cue;
        } else {
            let feedback = mem::take(&mut self.answer);
            self.advance();
            self.answer = feedback;
        }
    }

    /// Moves to the next guess for the running query, or records that none is left.
    pub(super) fn next_guess(&mut self) {
        let has_next_guess = self.cues.get(self.at + 1).is_some_and(|cue| cue.part == Part::Guess);
        if has_next_guess {
            self.at += 1;
        }
        if let Some(playing) = &mut self.playing {
            playing.has_guessed = !has_next_guess;
        }
    }

    /// Starts or checks the timer of a `wait` cue. Returns `true` if it has expired and the script has advanced.
    pub(super) fn wait(&mut self, now: Timestamp) -> bool {
        let Some(&Cue { part: Part::Wait(duration), .. }) = self.cue() else { return false };
        if !self.is_ready() {
            return false;
        }

        let deadline = *self.waits_until.get_or_insert(now.after(duration));
        let has_expired = deadline <= now;
        if has_expired {
            self.advance();
        }
        has_expired
    }

    /// Returns the time left in the current `wait`.
    pub fn remaining_wait(&self, now: Timestamp) -> Option<Duration> {
        self.waits_until.map(|deadline| deadline.since(now))
    }
}

impl Part {
    /// Classifies a script line. Returns `None` for lines that the UI skips, since the user sets the pace and sees the
    /// results.
    fn of(line: &str) -> Option<Self> {
        match parse(line, &|_| NameMatch::None) {
            Ok(Command::Session(SessionCommand::Guess { peers })) if peers.is_empty() => Some(Self::Guess),
            Ok(Command::Session(SessionCommand::Quiz { figure, text })) => Some(Self::Quiz(figure, text)),
            Ok(Command::Session(SessionCommand::Wait { duration })) => {
                if duration <= LONGEST_WAIT {
                    Some(Self::Wait(duration))
                } else {
                    None
                }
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
    /// Returns the query once it has started.
    pub(super) fn query<'a>(&self, state: &'a State) -> Option<&'a Query> {
        self.since?;

        let new_queries = state.queries.iter().filter(|query| query.is_commanded() && Some(query.id) > self.newest);
        new_queries.min_by_key(|query| query.id)
    }

    /// Returns whether the query has finished, did not start in time, or belongs to a node that is no longer shown.
    pub(super) fn has_ended(&self, state: &State, now: Timestamp) -> bool {
        let Some(started_at) = self.since else { return false };
        if self.me != Some(state.session.peer) {
            return true;
        }

        match self.query(state) {
            Some(query) => query.finished.is_some(),
            None => now.since(started_at) > NO_QUERY,
        }
    }
}

fn total_key_presses(cues: &[Cue]) -> usize {
    cues.iter().map(Cue::weight).sum()
}
