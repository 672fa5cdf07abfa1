//! A script that is being played in the UI: the current cue, and the query that it is running.

use std::{mem, sync::Arc, time::Duration};

use super::deviation::Deviation;
use crate::{
    lessons,
    script::{
        Cue, CueKind, Outline, expect,
        guess::{Guess, GuessError},
        variables::{self, RecordTarget, expand_variables},
    },
    ui::{Spotlight, status_message::StatusMessage},
};
use kadscope_engine::{
    command::{
        Command, DemoCommand, Expectation, Newcomers, NodeCommand, ScriptVariable, SessionCommand, command_for_line,
    },
    dht::{IdSpace, Key, Kind, PeerId, Position, QueryId, SessionInfo, Timestamp},
    event::{CommandId, CuePosition, verdict::OutcomeCode},
    format::list_names,
    session::CommandOutcome,
    state::{DemoNetwork, Query, State},
};

/// The tour's default key and its alternative. Their positions differ in the first bit, so one of them is far from any
/// given node, and its lookup needs more than one hop.
const TOUR_KEYS: [&str; 2] = ["greeting", "message"];
/// The number of nodes that the tour stops among those that hold its value.
const TOUR_STOPPED_NODES: usize = 2;
const TOUR_OFFER: &str = "# The tour needs a network of its own. Press Enter to replace this one, or Esc to stay here.";
/// The caption shown while a query continues after the last guess.
const NO_GUESS_LEFT_CAPTION: &str = "Press Enter until the lookup shows its result.";
/// Explains why a query is suggested again.
const REPEAT_FEEDBACK: &str = "Your command interrupted the lookup, so it starts over.";
/// The weight of a stepped query in the progress bar. Few lookups take more key presses than this.
const PRESSES_PER_STEPPED_QUERY: usize = 9;
/// How long Enter is ignored after a query ends, since the user may have meant it for another step.
const QUERY_COOLDOWN: Duration = Duration::from_millis(400);
/// How long Enter is ignored before it can start the next lesson or start over. Both shut down the current network, so
/// a stray key press must not trigger them.
const NEXT_LESSON_COOLDOWN: Duration = Duration::from_secs(2);
/// How long to wait for a command to reach the node before assuming that it never will.
const QUERY_START_TIMEOUT: Duration = Duration::from_secs(2);

/// How much of a script has been played.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Progress {
    pub done: usize,
    pub total: usize,
}

/// The texts that a script shows at one moment. Missing parts are empty.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct CaptionParts<'a> {
    /// The feedback on the last guess or quiz answer.
    pub feedback: &'a str,
    pub text: &'a str,
    /// The question of a quiz.
    pub question: &'a str,
}

impl CaptionParts<'_> {
    /// Joins the parts that are present into one paragraph.
    pub fn joined(&self) -> String {
        let parts = [self.feedback, self.text, self.question];
        parts.into_iter().filter(|part| !part.is_empty()).collect::<Vec<_>>().join(" ")
    }
}

/// Where a script comes from.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, strum::IntoStaticStr)]
#[strum(serialize_all = "lowercase")]
pub(super) enum ScriptOrigin {
    #[default]
    #[strum(serialize = "script")]
    File,
    Lesson,
    Tour,
}

/// Whether the script is playing normally, has been interrupted by the user, or has stopped.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
enum Phase {
    #[default]
    Playing,
    /// The user has pressed Enter without answering the quiz. Another Enter reveals the answer.
    ConfirmingReveal,
    /// The user has typed a command since the current caption appeared. The caption stays, but no pane is dimmed.
    Exploring(Detour),
    /// The user has paused the tour or a lesson by typing a command.
    Suspended(Detour),
    /// The script has stopped because of a deviation, and offers to start over.
    Derailed,
    Closed,
}

/// What the user's own commands have done since the current caption appeared.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
struct Detour {
    has_query: bool,
    /// The node that the captions are about, if the user has switched to another one.
    left_node: Option<PeerId>,
}

#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Script {
    cues: Arc<[Cue]>,
    warnings: Arc<[String]>,
    /// How many nodes its commands start.
    spawn_count: usize,
    cue_index: usize,
    origin: ScriptOrigin,
    phase: Phase,
    /// Whether any of the script's commands has run.
    has_run_command: bool,
    /// Feedback on the user's last guess or quiz answer.
    feedback: String,
    /// The user's answer to a quiz about the next query, kept until that query ends and the answer can be checked.
    prediction: Option<Prediction>,
    /// The query that the script is running.
    active_query: Option<ScriptQuery>,
    /// The script's latest query, once it has ended.
    last_query: Option<QueryId>,
    /// Whether the script has paused the queries and must resume them.
    has_paused: bool,
    /// Whether the user has paused, stepped or resumed the queries. Notices about stepping are hidden otherwise.
    is_user_stepping: bool,
    /// A cue that is shown instead of the current one until the script advances. It is either a copy of that cue with
    /// its variables filled in, or the offer to start over.
    substitute_cue: Option<Cue>,
    /// The first change by the user that may make the remaining captions untrue.
    deviation: Option<Deviation>,
    /// The name of the lesson.
    name: Option<&'static str>,
    /// The end of the current *cooldown*, a short period in which Enter is ignored and no command is suggested.
    cooldown_until: Option<Timestamp>,
    /// When the current `wait` ends.
    wait_deadline: Option<Timestamp>,
    /// The lesson that the user can start once this script has ended.
    next_lesson: Option<&'static str>,
}

/// The user's answer to a quiz about the next query.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
struct Prediction {
    /// The number that the user predicted, or `None` if they skipped the question.
    given: Option<usize>,
}

/// A query that a script has started or is about to start.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
struct ScriptQuery {
    /// The index of the cue that starts the query.
    cue_index: usize,
    /// When the command ran, or `None` while the script is waiting for the node to pause.
    started_at: Option<Timestamp>,
    /// The node that runs the query.
    node: Option<PeerId>,
    command: Option<Command>,
    command_id: Option<CommandId>,
    /// The node's step count when the user last requested a step.
    last_step_request: Option<u64>,
    /// Whether to suggest the command again afterwards. This is set when another command interrupts the query, which
    /// then finishes without showing its steps.
    should_repeat: bool,
    /// Whether the page for guessing the next step is open.
    is_guessing: bool,
    /// How many steps the lookup had made when the last guess opened.
    guessed_after_step: Option<u16>,
    /// Whether no guesses remain for this query.
    is_guessing_done: bool,
}

impl From<Outline> for Script {
    fn from(outline: Outline) -> Self {
        let spawned = outline.cues.iter().map(|cue| match cue.command() {
            Some(Command::Demo(DemoCommand::Spawn { nodes: Newcomers::Count(count), .. })) => count,
            // A chosen ID cannot be parsed without the network.
            _ => command_for_line(&cue.line).is_some_and(|spec| spec.name == "spawn").into(),
        });
        let spawn_count = spawned.fold(0, usize::saturating_add);
        Self { cues: outline.cues.into(), warnings: outline.warnings.into(), spawn_count, ..Self::default() }
    }
}

impl Script {
    /// Parses the lines of a script.
    pub fn new(lines: &[impl AsRef<str>]) -> Self {
        Outline::parse(lines).into()
    }

    /// Returns a message about the directives that are ignored, if there are any.
    pub(in crate::ui) fn warning(&self) -> Option<StatusMessage> {
        let warnings = self.warnings.iter().cloned();
        (!self.warnings.is_empty()).then(|| StatusMessage::error(list_names(warnings, 1, 0)))
    }

    /// Creates the script for a lesson, which ends by offering the next lesson.
    pub fn lesson(text: &'static str, ids: Option<IdSpace>) -> Self {
        let lines: Vec<&str> = text.lines().collect();
        Self {
            origin: ScriptOrigin::Lesson,
            name: lessons::name_for_script(text),
            next_lesson: lessons::next_lesson_name(text),
            // Ignore a repeated Enter that was meant for the previous lesson.
            cooldown_until: Some(Timestamp::from(QUERY_COOLDOWN)),
            ..Outline::parse(&lines).with_ids(ids).into()
        }
    }

    /// Returns whether the tour's default key is far from a node at `position`.
    fn is_default_tour_key_far(position: &Position) -> bool {
        let [default_key, _] = TOUR_KEYS;
        Key::new(default_key).position().common_prefix(position) == 0
    }

    /// Returns whether the tour's captions are true in this session's network. A copy of the value must survive when
    /// the tour stops nodes, the network must be too large for a node to know all others, and disjoint paths must be
    /// off.
    pub fn suits_tour(session: &SessionInfo) -> bool {
        session.k > TOUR_STOPPED_NODES && session.nodes > 2 * session.k && !session.disjoint_paths
    }

    /// Creates a script with a single caption, which offers to replace the current network with one that suits the
    /// tour.
    pub(super) fn tour_offer(now: Timestamp) -> Self {
        Self {
            origin: ScriptOrigin::Tour,
            next_lesson: Some(lessons::TOUR_NAME),
            cooldown_until: Some(now.after(NEXT_LESSON_COOLDOWN)),
            ..Self::new(&[TOUR_OFFER, "#! show all"])
        }
    }

    pub(in crate::ui) fn is_tour_offer(&self) -> bool {
        self.next_lesson == Some(lessons::TOUR_NAME)
    }

    /// Creates the guided tour for a node at `position`. It ends by offering the first lesson.
    pub fn tour(position: &Position) -> Self {
        let [default_key, alternative_key] = TOUR_KEYS;
        let mut text = lessons::TOUR_SCRIPT.to_owned();
        if !Self::is_default_tour_key_far(position) {
            text = text.replace(default_key, alternative_key);
        }

        let lines: Vec<&str> = text.lines().collect();
        Self { origin: ScriptOrigin::Tour, next_lesson: lessons::names().first().copied(), ..Self::new(&lines) }
    }

    #[must_use]
    pub fn with_closing_caption(mut self, caption: &str) -> Self {
        if let Some(end) = Arc::make_mut(&mut self.cues).last_mut() {
            *end = Cue {
                kind: CueKind::End,
                spotlight: end.spotlight,
                shows_chart: end.shows_chart,
                ..Cue::slide(caption)
            };
        }
        self
    }

    /// Returns the script rewound to its start. Queries that it has paused stay paused for now.
    #[must_use]
    pub(super) fn restarted(self) -> Self {
        let Self { cues, spawn_count, origin, has_paused, name, cooldown_until, next_lesson, .. } = self;
        Self { cues, spawn_count, origin, has_paused, name, cooldown_until, next_lesson, ..Self::default() }
    }

    /// Returns the current cue, or `None` if the script is closed.
    pub fn current_cue(&self) -> Option<&Cue> {
        if self.phase == Phase::Closed {
            return None;
        }
        self.substitute_cue.as_ref().or_else(|| self.cues.get(self.cue_index))
    }

    /// Returns the caption of the current cue.
    pub fn caption(&self) -> CaptionParts<'_> {
        let feedback = self.feedback.as_str();
        match self.current_cue() {
            None => CaptionParts { feedback, ..CaptionParts::default() },
            Some(Cue { kind: CueKind::Guess, .. }) if !self.wants_guess() => {
                CaptionParts { feedback, text: NO_GUESS_LEFT_CAPTION, question: "" }
            }
            Some(cue) => CaptionParts { feedback, text: &cue.caption, question: cue.question() },
        }
    }

    /// Returns the paragraphs of the displayed caption, followed by the quiz question, if any.
    pub fn paragraphs(&self) -> Vec<&str> {
        let Some(cue) = self.current_cue().filter(|cue| cue.kind != CueKind::Guess || self.wants_guess()) else {
            return Vec::new();
        };

        let paragraphs = cue.paragraphs.iter().map(String::as_str);
        paragraphs.chain([cue.question()]).filter(|text| !text.is_empty()).collect()
    }

    /// Returns the record that was most recently stored or looked up before the current cue.
    pub fn last_record_target(&self) -> Option<RecordTarget> {
        self.cues[..self.cue_index].iter().rev().find_map(Cue::record_target)
    }

    /// Returns the record that the script last stored or looked up, or else the next such record.
    pub fn current_record(&self) -> Option<RecordTarget> {
        self.last_record_target().or_else(|| self.upcoming_record())
    }

    /// Returns the record of the next command that stores or fetches one.
    pub fn upcoming_record(&self) -> Option<RecordTarget> {
        self.cues[self.cue_index..].iter().find_map(Cue::record_target)
    }

    pub(super) fn origin(&self) -> ScriptOrigin {
        self.origin
    }

    /// Returns the noun by which messages refer to the script.
    pub fn kind(&self) -> &'static str {
        self.origin.into()
    }

    pub fn title(&self) -> String {
        match (self.origin, self.name) {
            (ScriptOrigin::Tour, _) => "Tour".to_owned(),
            (ScriptOrigin::Lesson, Some(name)) => format!("Lesson: {name}"),
            (ScriptOrigin::Lesson | ScriptOrigin::File, _) => "Script".to_owned(),
        }
    }

    /// Returns the progress in key presses, so that it advances with every step of a query too.
    pub fn progress(&self, state: &State) -> Progress {
        let total = total_key_presses(&self.cues);
        let done = match &self.active_query {
            Some(active_query) => {
                let before_query = total_key_presses(&self.cues[..active_query.cue_index]);
                before_query + self.key_presses_in_query(active_query, state)
            }
            None => total_key_presses(&self.cues[..self.cue_index]),
        };
        Progress { done: done + 1, total }
    }

    /// Returns how many key presses the active query has taken so far, including those for guesses.
    fn key_presses_in_query(&self, active_query: &ScriptQuery, state: &State) -> usize {
        let query = active_query.query(state);
        let lookup_steps = query.and_then(Query::lookup).map_or(0, |lookup| usize::from(lookup.steps.last));
        let is_storing = query.is_some_and(|query| query.store_requests > 0);
        let steps = 1 + lookup_steps + usize::from(is_storing);

        // A long lookup must not advance the progress bar into the next cue.
        let max_steps = estimated_key_presses(&self.cues[active_query.cue_index]) - 1;
        let guesses = self.cue_index - active_query.cue_index;
        steps.min(max_steps) + guesses
    }

    /// Returns the query that the script is stepping through.
    pub fn stepped_query<'a>(&self, state: &'a State) -> Option<&'a Query> {
        if self.has_paused { self.query(state) } else { None }
    }

    /// Returns the figure that the current caption requests. Unlike the dimming of panes, the figure remains when the
    /// user types a command, unless that command starts a query or the script's own query is in progress.
    pub(super) fn figure(&self, state: &State) -> Option<Spotlight> {
        let spotlight = match self.detour() {
            Some(detour) if detour.has_query || self.active_query.is_some() => None,
            Some(_) => self.current_cue()?.spotlight_before_query(),
            None => self.spotlight(state),
        };
        spotlight.filter(|spotlight| spotlight.is_figure())
    }

    pub(super) fn asks_for_chart(&self) -> bool {
        let asks = |cue: &Cue| if self.has_query() { cue.shows_chart } else { cue.has_chart_before_query() };
        !self.is_suspended() && self.current_cue().is_some_and(asks)
    }

    /// Returns the record that the caption of the tour or a lesson is about, even if the user has looked up others.
    pub fn described_record(&self) -> Option<RecordTarget> {
        if self.is_built_in() && !self.is_exploring() { self.current_record() } else { None }
    }

    /// Returns the captions that ask for the chart.
    pub fn chart_captions(&self) -> impl Iterator<Item = &str> {
        self.cues.iter().filter(|cue| cue.has_chart_before_query()).map(|cue| cue.caption.as_str())
    }

    pub fn spawn_count(&self) -> usize {
        self.spawn_count
    }

    /// Returns the record whose key the current figure shows on the map, if any.
    pub fn figure_record(&self, state: &State) -> Option<RecordTarget> {
        let (played, upcoming) = self.cues.split_at(self.cue_index);
        let last_key = || played.iter().rev().find_map(Cue::key_target);
        match self.figure(state)? {
            Spotlight::Keyspace => upcoming.iter().find_map(Cue::key_target).or_else(last_key),
            Spotlight::Copies => self.current_record().or_else(last_key),
            _ => None,
        }
    }

    /// Returns the panes that the current caption refers to, or `None` if no pane should be dimmed.
    pub(super) fn spotlight(&self, state: &State) -> Option<Spotlight> {
        if self.is_exploring() {
            return None;
        }

        let default = match self.origin {
            ScriptOrigin::File => None,
            ScriptOrigin::Lesson | ScriptOrigin::Tour => Some(Spotlight::Queries),
        };
        if self.query(state).is_none() {
            return self.current_cue()?.spotlight_before_query().or(default);
        }

        // The tour shows the lookup that it steps through on the map. A lookup that runs without pausing gets the usual
        // diagram.
        if self.is_tour() {
            return if self.has_paused { Some(Spotlight::Copies) } else { default };
        }
        self.current_cue()?.spotlight.filter(|spotlight| spotlight.lasts_during_query()).or(default)
    }

    /// Returns whether this is the tour or a lesson, rather than the user's own script.
    pub(super) fn is_built_in(&self) -> bool {
        self.origin != ScriptOrigin::File
    }

    /// Handles a command that the user typed. Panes are no longer dimmed, so that the result is readable. Most commands
    /// also suspend the tour or a lesson.
    pub(in crate::ui) fn on_user_command(&mut self, command: &Command, state: &State, demo: &DemoNetwork) {
        if self.phase == Phase::Closed {
            return;
        }

        let mut detour = self.detour().unwrap_or_default();
        detour.has_query |= command.starts_query();
        if matches!(command, Command::Demo(DemoCommand::Be { .. })) && !self.is_at_end() {
            detour.left_node.get_or_insert(state.session.peer);
        }

        let needs_caption =
            matches!(command, Command::Session(SessionCommand::Screen { .. } | SessionCommand::Guess { .. }));
        let is_setting = matches!(
            command,
            Command::Session(
                SessionCommand::Record { .. } | SessionCommand::Theme { .. } | SessionCommand::Mouse { .. }
            )
        );
        let is_setting_in_lesson = is_setting && !self.is_tour();
        if !self.is_built_in() || needs_caption || is_setting_in_lesson {
            match self.phase {
                Phase::Suspended(_) | Phase::Derailed => {}
                _ => self.phase = Phase::Exploring(detour),
            }
            return;
        }

        // A stray Enter must not start a tour that was never begun, and switch back to its node.
        if self.is_offered_tour() {
            if !is_setting && !matches!(command, Command::Session(SessionCommand::Help { .. })) {
                self.close();
            }
            return;
        }
        self.phase = Phase::Suspended(detour);
        // Fill in the caption's variables now, so that its numbers keep describing the script's query rather than a
        // query that the user starts.
        if self.active_query.is_none() && !demo.is_starting() {
            let record = self.last_record_target();
            let fill = |text: &str| expand_variables(text, state, demo, record.as_ref());
            self.substitute_cue = self.current_cue().map(|cue| Cue {
                caption: fill(&cue.caption),
                paragraphs: cue.paragraphs.iter().map(|paragraph| fill(paragraph)).collect(),
                ..cue.clone()
            });
        }
    }

    fn detour(&self) -> Option<Detour> {
        match self.phase {
            Phase::Exploring(detour) | Phase::Suspended(detour) => Some(detour),
            Phase::Playing | Phase::ConfirmingReveal | Phase::Derailed | Phase::Closed => None,
        }
    }

    /// Returns whether the user has typed a command since the current caption appeared.
    pub(in crate::ui) fn is_exploring(&self) -> bool {
        self.detour().is_some()
    }

    fn played_cues(&self) -> &[Cue] {
        &self.cues[..self.cue_index + usize::from(self.active_query.is_some())]
    }

    /// Returns the deviation that the user's `command` would cause at this point in the script, if any.
    pub(super) fn classify(&self, command: &Command) -> Option<Deviation> {
        let deviation = Deviation::from_command(command, self.played_cues())?;

        // Repeating one of the script's own writes is harmless. The exception is a lesson that has since run a demo
        // command, such as `kill`, to show how the record gets lost.
        let commands = self.played_cues().iter().rev().filter_map(Cue::command);
        let is_tour = self.origin == ScriptOrigin::Tour;
        let mut repeatable = commands.take_while(|played| is_tour || !matches!(played, Command::Demo(_)));
        let is_harmless = deviation == Deviation::ChangedRecord && repeatable.any(|played| played == *command);
        (!is_harmless).then_some(deviation)
    }

    /// Returns whether this is a lesson that has changed its own network, and so cannot be played in it again.
    pub(super) fn has_spent_its_network(&self) -> bool {
        let mut commands = self.played_cues().iter().filter_map(Cue::command);
        self.origin == ScriptOrigin::Lesson && commands.any(|command| !command.controls_stepping())
    }

    /// Returns the first change by the user that may make the remaining captions untrue.
    pub fn deviation(&self) -> Option<Deviation> {
        self.deviation
    }

    pub(super) fn is_affected_by(&self, made: &[Deviation]) -> bool {
        made.iter().any(|deviation| deviation.affects(&self.cues))
    }

    /// Stops the tour or a lesson if one of the user's changes contradicts its remaining captions.
    pub(super) fn check_deviations(&mut self, made: &[Deviation], now: Timestamp) {
        if !self.is_built_in() || self.is_at_end() || self.phase == Phase::Closed || self.deviation.is_some() {
            return;
        }
        self.deviation = made.iter().copied().find(|deviation| deviation.affects(&self.cues));
        if !self.is_suspended() {
            self.derail(now);
        }
    }

    /// Replaces the rest of the script with the offer to start over, if the user has deviated from it.
    fn derail(&mut self, now: Timestamp) {
        let Some(deviation) = self.deviation else { return };
        // An unexpected result may be due to the command-line options, which a fresh network would inherit.
        let may_recur = deviation == Deviation::FailedExpectation;
        let advice = if may_recur { " If it happens again, start kadscope with fewer options." } else { "" };
        let caption = format!(
            "You {deviation}, so the rest of the {} may no longer be true. Press Enter to start over in a fresh \
             network, or Esc to keep exploring this one.{advice}",
            self.kind()
        );

        self.substitute_cue = Some(Cue { kind: CueKind::End, spotlight: Some(Spotlight::All), ..Cue::slide(&caption) });
        self.phase = Phase::Derailed;
        self.cooldown_until = Some(now.after(NEXT_LESSON_COOLDOWN));
        if let Some(active_query) = self.active_query.take() {
            self.cue_index = active_query.cue_index;
        }
        self.last_query = None;
        self.wait_deadline = None;
        self.feedback.clear();
    }

    pub fn is_derailed(&self) -> bool {
        self.phase == Phase::Derailed
    }

    /// Returns whether pressing Enter would start over in a fresh network now.
    pub fn offers_fresh_start(&self) -> bool {
        self.is_derailed() && self.is_ready()
    }

    /// Returns whether a typed command is the suggested one. The tour and the lessons also accept other spellings.
    pub(in crate::ui) fn is_suggestion(&self, line: &str, command: &Command) -> bool {
        let Some(suggested) = self.suggested_command() else { return false };
        let is_other_spelling =
            self.is_built_in() && self.current_cue().and_then(Cue::command).as_ref() == Some(command);
        suggested == line || is_other_spelling
    }

    /// Resumes the script after the user's own commands, or offers to start over if they caused a deviation.
    ///
    /// Returns the node to switch back to, if the script continues and the user has switched to another node.
    pub(super) fn resume(&mut self, now: Timestamp) -> Option<PeerId> {
        let left_node = self.detour().and_then(|detour| detour.left_node);
        self.phase = Phase::Playing;
        self.derail(now);
        if self.is_derailed() { None } else { left_node }
    }

    pub fn is_suspended(&self) -> bool {
        matches!(self.phase, Phase::Suspended(_))
    }

    /// Closes the script. It can still be restarted.
    pub(super) fn close(&mut self) {
        self.active_query = None;
        self.phase = Phase::Closed;
    }

    /// Records that the user pressed Enter without answering the quiz. Returns `true` on the second press, which
    /// reveals the answer.
    pub(super) fn confirm_reveal(&mut self) -> bool {
        mem::replace(&mut self.phase, Phase::ConfirmingReveal) == Phase::ConfirmingReveal
    }

    /// Returns whether the current cue is a slide that is waiting for Enter.
    pub fn is_at_slide(&self) -> bool {
        self.is_ready() && self.current_cue().is_some_and(|cue| cue.kind == CueKind::Slide)
    }

    /// Returns whether the prompt should say what Enter does, instead of suggesting commands.
    pub fn is_waiting_for_user(&self) -> bool {
        self.handles_enter() && !self.is_suspended() && !self.has_ended()
    }

    /// Delays offering the next lesson if the script is at its end, because a stray Enter would shut down the current
    /// network.
    pub(super) fn delay_next_lesson(&mut self, now: Timestamp) {
        if self.is_at_end() && self.next_lesson.is_some() {
            self.cooldown_until = Some(now.after(NEXT_LESSON_COOLDOWN));
        }
    }

    /// Returns the position of the current cue.
    pub fn position(&self) -> CuePosition {
        // The final cue only marks the end and is not counted.
        let total = self.cues.len() - 1;
        CuePosition { number: (self.cue_index + 1).min(total), total }
    }

    /// Returns whether this is the guided tour, and the user has not gone past its first slide.
    pub fn is_offered_tour(&self) -> bool {
        self.origin == ScriptOrigin::Tour && self.cue_index == 0
    }

    /// Returns whether this is the guided tour, and it has not tried to store its value yet.
    pub(super) fn is_before_tour_put(&self) -> bool {
        self.origin == ScriptOrigin::Tour && !self.has_run_command
    }

    /// Returns whether this is the guided tour and it has not reached its end.
    pub fn is_tour(&self) -> bool {
        self.origin == ScriptOrigin::Tour && self.current_cue().is_some_and(|cue| cue.kind != CueKind::End)
    }

    /// Returns whether Enter goes to the script. The tour and the lessons keep handling it at their final caption, even
    /// if no lesson follows, so that a stray press opens nothing.
    pub fn handles_enter(&self) -> bool {
        self.current_cue().is_some_and(|cue| cue.kind != CueKind::End || self.origin != ScriptOrigin::File)
    }

    /// Returns the lesson that pressing Enter would start now.
    pub fn offered_lesson(&self) -> Option<&'static str> {
        if self.is_at_end() && self.is_ready() && self.deviation.is_none() { self.next_lesson } else { None }
    }

    /// Returns whether no command is left.
    pub fn is_at_end(&self) -> bool {
        self.current_cue().is_some_and(|cue| cue.kind == CueKind::End)
    }

    /// Returns whether the script is finished and has no next lesson to offer.
    pub fn has_ended(&self) -> bool {
        self.is_at_end() && self.is_ready() && self.next_lesson.is_none() && self.deviation.is_none()
    }

    /// Returns the message that tells the user what to do after the script has ended.
    pub(super) fn end_message(&self, is_demo: bool) -> StatusMessage {
        let advice = match self.origin {
            ScriptOrigin::Tour => "`tour` to start over, or `help` for all commands",
            ScriptOrigin::Lesson => "`script again` to start over, or `help` for all commands",
            ScriptOrigin::File if is_demo => {
                "`script again` to start over in this network, or restart kadscope for a fresh one"
            }
            ScriptOrigin::File => "`script again` to start over in this network, or `help` for all commands",
        };
        StatusMessage::error(format!("the {} has ended: type {advice}", self.kind()))
    }

    /// Returns whether the script has started a query, which may be running or paused.
    pub fn has_query(&self) -> bool {
        self.active_query.as_ref().is_some_and(|active_query| active_query.started_at.is_some())
    }

    /// Returns whether the script has run a command whose query has not appeared in `state` yet.
    pub fn is_awaiting_query(&self, state: &State) -> bool {
        self.has_query() && self.query(state).is_none()
    }

    /// Returns whether the user is due to guess the next step.
    pub fn wants_guess(&self) -> bool {
        self.active_query
            .as_ref()
            .is_some_and(|active_query| active_query.cue_index < self.cue_index && !active_query.is_guessing_done)
    }

    /// Returns whether the page for guessing the next step is open.
    pub fn is_guessing(&self) -> bool {
        self.active_query.as_ref().is_some_and(|active_query| active_query.is_guessing)
    }

    /// Resumes a script that was suspended at a quiz, so that a typed number counts as the answer. The script stays
    /// suspended if the user has switched nodes or caused a deviation.
    pub(in crate::ui) fn resume_quiz(&mut self) {
        let is_at_quiz = self.current_cue().is_some_and(|cue| matches!(cue.kind, CueKind::Quiz(..)));
        if is_at_quiz
            && self.deviation.is_none()
            && matches!(self.phase, Phase::Suspended(Detour { left_node: None, .. }))
        {
            self.phase = Phase::Playing;
        }
    }

    /// Returns the variable that the current quiz asks for, once it accepts an answer.
    pub fn quiz(&self) -> Option<ScriptVariable> {
        if self.is_ready() { self.displayed_quiz() } else { None }
    }

    /// Returns the variable that the caption asks for, even during a cooldown.
    pub fn displayed_quiz(&self) -> Option<ScriptVariable> {
        match self.current_cue()?.kind {
            CueKind::Quiz(variable, _) if !self.is_suspended() => Some(variable),
            _ => None,
        }
    }

    /// Returns whether the script has pending work that is driven by ticks rather than by input.
    pub fn needs_ticks(&self) -> bool {
        self.is_at_wait() || self.active_query.is_some() || self.has_paused || self.cooldown_until.is_some()
    }

    /// Returns whether the script's query is paused between two steps and has no responses pending.
    pub fn is_awaiting_step(&self, state: &State, now: Timestamp) -> bool {
        let query = self.query(state);
        let lookup =
            query.filter(|query| query.finished.is_none() && query.store_requests == 0).and_then(Query::lookup);
        state.paused.is_some() && lookup.is_some_and(|lookup| lookup.awaited_responses(now) == 0)
    }

    /// Returns whether Enter would continue the script now, rather than having to wait.
    pub fn accepts_enter(&self, state: &State, now: Timestamp) -> bool {
        if self.is_suspended() {
            return true;
        }
        if self.active_query.is_some() {
            return self.is_awaiting_step(state, now);
        }
        self.is_ready() && !self.is_at_wait() && !self.has_ended()
    }

    fn is_at_wait(&self) -> bool {
        self.current_cue().is_some_and(|cue| matches!(cue.kind, CueKind::Wait(_)))
    }

    /// Returns the command to suggest in the prompt.
    pub(super) fn suggested_command(&self) -> Option<&str> {
        let cue = self.current_cue()?;
        if self.is_ready() && cue.kind == CueKind::Command && self.deviation().is_none() {
            Some(&cue.line)
        } else {
            None
        }
    }

    /// Returns whether neither a query nor a cooldown is in progress.
    fn is_ready(&self) -> bool {
        self.active_query.is_none() && self.cooldown_until.is_none()
    }

    /// Moves to the next cue. Guesses are skipped because they only apply while a query is running.
    pub(super) fn advance(&mut self) {
        self.active_query = None;
        self.substitute_cue = None;
        self.feedback.clear();
        self.wait_deadline = None;
        if matches!(self.phase, Phase::ConfirmingReveal | Phase::Exploring(_)) {
            self.phase = Phase::Playing;
        }

        self.cue_index += 1;
        while self.cues.get(self.cue_index).is_some_and(|cue| cue.kind == CueKind::Guess) {
            self.cue_index += 1;
        }
        self.cue_index = self.cue_index.min(self.cues.len() - 1);
    }

    /// Returns whether the user has answered or skipped a quiz whose solution depends on the next query.
    pub fn has_prediction(&self) -> bool {
        self.prediction.is_some()
    }

    pub(in crate::ui) fn cue_index(&self) -> usize {
        self.cue_index
    }

    pub(super) fn last_query(&self) -> Option<QueryId> {
        self.last_query
    }

    pub(super) fn has_paused(&self) -> bool {
        self.has_paused
    }

    pub(in crate::ui) fn is_user_stepping(&self) -> bool {
        self.is_user_stepping
    }

    pub(in crate::ui) fn has_active_query(&self) -> bool {
        self.active_query.is_some()
    }

    /// Makes the script responsible for resuming the queries.
    pub(super) fn hold_pause(&mut self) {
        self.has_paused = true;
    }

    /// Ends the script's responsibility for the pause. Returns `true` if the script had paused the queries, in which
    /// case the caller must resume them.
    pub(super) fn release_pause(&mut self) -> bool {
        mem::take(&mut self.has_paused)
    }

    pub(super) fn clear_feedback(&mut self) {
        self.feedback.clear();
    }

    pub(super) fn begin_cue(&mut self, now: Timestamp) {
        self.resume(now);
        self.has_run_command = true;
    }

    /// Checks the user's answer to a quiz and advances. Without an answer, it only reveals the solution.
    pub(in crate::ui) fn answer_quiz(&mut self, given: Option<usize>, state: &State, demo: &DemoNetwork) {
        let Some(variable) = self.quiz() else { return };
        let feedback = if variable.is_prediction() {
            self.prediction = Some(Prediction { given });
            given.map_or_default(|given| format!("You predict {given}."))
        } else {
            variables::quiz_feedback(given, variable, state, demo, self.last_record_target().as_ref())
        };
        self.advance();
        self.feedback = feedback;
    }

    /// Marks the query of the current cue as pending.
    pub(super) fn begin_query(&mut self) {
        self.substitute_cue = None;
        self.is_user_stepping = false;
        self.last_query = None;
        self.active_query = Some(ScriptQuery { cue_index: self.cue_index, ..ScriptQuery::default() });
    }

    /// Returns whether a query is pending, and no longer has to wait for the node to pause.
    pub(super) fn can_start_query(&self, state: &State) -> bool {
        self.has_active_query() && !self.has_query() && (!self.has_paused || state.paused.is_some())
    }

    pub(super) fn start_query(&mut self, command: &Command, node: PeerId, now: Timestamp) {
        let Some(active_query) = &mut self.active_query else { return };
        active_query.started_at = Some(now);
        active_query.node = Some(node);
        active_query.command = Some(command.clone());
        self.feedback.clear();
        // The script may ask the user to guess the very first step.
        self.advance_to_next_guess();
    }

    pub(super) fn on_submitted(&mut self, command: &Command, command_id: CommandId) {
        if let Some(query) = self.active_query.as_mut().filter(|query| query.command.as_ref() == Some(command)) {
            query.command_id.get_or_insert(command_id);
        }
    }

    pub(super) fn query<'a>(&self, state: &'a State) -> Option<&'a Query> {
        self.active_query.as_ref()?.query(state)
    }

    /// Records a request for the next step, and returns whether the caller should run that step. Returns `false` if the
    /// queries are not paused, or if the previous step is still in progress.
    pub(super) fn request_step(&mut self, state: &State) -> bool {
        let Some((query, step)) = self.active_query.as_mut().zip(state.paused) else { return false };
        query.last_step_request.replace(step) != Some(step)
    }

    /// Prepares for a command from the user, and returns whether the caller must first resume the queries so that the
    /// script's pause does not block it.
    ///
    /// If the command interrupts a query that the script is stepping through, that query is suggested again later.
    pub(super) fn yield_to(&mut self, command: &Command) -> bool {
        self.is_user_stepping |= command.controls_stepping();
        let is_resume = *command == Command::Node(NodeCommand::Resume);
        match (command, &mut self.active_query) {
            (Command::Session(_) | Command::Node(NodeCommand::Step { .. }), _) => return false,
            (Command::Node(NodeCommand::Pause), Some(active_query)) => {
                active_query.last_step_request = None;
                return false;
            }
            (_, Some(active_query)) => active_query.should_repeat = self.has_paused && !is_resume,
            (_, None) => {}
        }
        self.release_pause() && !is_resume
    }

    /// Advances the script's query past the parts that need no input from the user. Returns the `step` or `resume`
    /// command to run for that purpose, if any.
    pub(super) fn drive_query(&mut self, state: &State, demo: &DemoNetwork, now: Timestamp) -> Option<NodeCommand> {
        let wants_guess = self.wants_guess();
        let active_query = self.active_query.as_mut()?;
        // The command is still waiting for the network, so it must not time out yet.
        if active_query.started_at.is_some() && demo.is_starting() {
            active_query.started_at = Some(now);
        }

        // Skip the guess if the next step is empty or cannot be predicted.
        let query = active_query.query(state)?;
        if wants_guess
            && let Err(GuessError::NoNextRequest | GuessError::DisjointPaths) = Guess::new(state, Some(query), now)
        {
            active_query.is_guessing_done = true;
        }

        // A bootstrap first looks up the node's own ID, and then a key for each bucket. Let those later lookups run
        // without pausing, since stepping through them would teach nothing new.
        if query.kind == Kind::Bootstrap && query.lookups.len() > 1 && self.release_pause() {
            return Some(NodeCommand::Resume);
        }

        // Once the record is stored, the last step only ends the query and has nothing to show.
        let is_last_step = query.finished.is_none() && query.is_store_phase_done();
        (is_last_step && self.request_step(state)).then_some(NodeCommand::Step { steps: 1 })
    }

    pub(super) fn is_guess_due(&self, state: &State, now: Timestamp) -> bool {
        let Some(active_query) = &self.active_query else { return false };
        // Wait until the lookup has advanced, since the step that the previous guess triggered may not have begun yet.
        let has_moved_on = active_query.last_step(state) > active_query.guessed_after_step;
        self.wants_guess() && !self.is_guessing() && has_moved_on && Guess::new(state, self.query(state), now).is_ok()
    }

    pub(super) fn open_guess(&mut self, state: &State) {
        let Some(active_query) = &mut self.active_query else { return };
        active_query.is_guessing = true;
        active_query.guessed_after_step = active_query.last_step(state);
    }

    pub(super) fn postpone_guess(&mut self) {
        let Some(active_query) = &mut self.active_query else { return };
        active_query.is_guessing = false;
        active_query.guessed_after_step = None;
    }

    /// Ends the current guess, shows its result as feedback, and moves on to the next guess.
    ///
    /// `guess` is `None` if a command from the user has discarded it. `opens_next` is whether the page of the next
    /// guess opens automatically.
    pub(super) fn close_guess(&mut self, guess: Option<&Guess>, opens_next: bool, demo: &DemoNetwork) {
        self.advance_to_next_guess();
        // Omit the result of a complete guess if another guess opens right away. The user has already seen the score,
        // and it would seem to refer to the new guess.
        let unseen = guess.filter(|guess| guess.is_incomplete() || !(opens_next && self.wants_guess()));
        self.feedback = unseen.map_or_default(|guess| format!("{}.", guess.summary(|peer| demo.shown_name(peer))));
    }

    /// Moves past the query if it has ended, and returns whether it has.
    pub(super) fn poll_query(&mut self, state: &State, now: Timestamp) -> bool {
        let Some(ended) = self.active_query.take_if(|query| !query.is_guessing && query.has_ended(state, now)) else {
            return false;
        };
        self.last_query = ended.query(state).map(|query| query.id);
        self.end_query(&ended, state, now);
        if !ended.should_repeat
            && let Some(query) = ended.query(state)
            && let Some(Prediction { given }) = self.prediction.take()
        {
            self.feedback = variables::prediction_feedback(given, query);
        }
        self.cooldown_until = self.cooldown_until.max(Some(now.after(QUERY_COOLDOWN)));
        self.delay_next_lesson(now);
        true
    }

    /// Returns the `expect` conditions that a cue's result must meet for the next caption to be true. Returns none for
    /// a user's own script, which continues whatever the result.
    pub(super) fn expectations(&self, cue_index: usize) -> &[Expectation] {
        if self.is_built_in() { &self.cues[cue_index].expectations } else { &[] }
    }

    /// Moves past a query that has ended, or back to its command if the query should be repeated. An unexpected result
    /// stops the script.
    fn end_query(&mut self, ended: &ScriptQuery, state: &State, now: Timestamp) {
        let expectations = self.expectations(ended.cue_index);
        let outcome = ended.outcome(state).filter(|outcome| outcome.code != OutcomeCode::Unseen);
        let is_unexpected = |outcome: CommandOutcome| {
            let text = outcome.headline.as_str();
            expectations.iter().any(|expected| expect::check(expected, Some(outcome.code), text, None).is_err())
        };

        // After a switch to another node, `state` lacks the outcome, so a command with expectations must be repeated.
        // The exception is `be` itself, for which a missing outcome means that the switch succeeded.
        let is_switch = matches!(ended.command, Some(Command::Demo(DemoCommand::Be { .. })));
        let lacks_outcome = outcome.is_none() && !expectations.is_empty() && !is_switch;
        if ended.should_repeat || lacks_outcome {
            self.cue_index = ended.cue_index;
            REPEAT_FEEDBACK.clone_into(&mut self.feedback);
        } else if outcome.is_some_and(is_unexpected) {
            self.prediction = None;
            self.check_deviations(&[Deviation::FailedExpectation], now);
        } else {
            let feedback = mem::take(&mut self.feedback);
            self.advance();
            self.feedback = feedback;
        }
    }

    /// Moves to the next guess for the running query, or records that none is left.
    fn advance_to_next_guess(&mut self) {
        let has_next_guess = self.cues.get(self.cue_index + 1).is_some_and(|cue| cue.kind == CueKind::Guess);
        if has_next_guess {
            self.cue_index += 1;
        }
        if let Some(active_query) = &mut self.active_query {
            active_query.is_guessing = false;
            active_query.is_guessing_done = !has_next_guess;
        }
    }

    /// Checks the cooldown and the timer of a `wait`. Returns `true` if the script has advanced.
    pub(super) fn poll_timers(&mut self, now: Timestamp) -> bool {
        self.cooldown_until.take_if(|deadline| *deadline <= now);
        let Some(&Cue { kind: CueKind::Wait(duration), .. }) = self.current_cue() else { return false };
        if !self.is_ready() {
            return false;
        }

        let deadline = *self.wait_deadline.get_or_insert(now.after(duration));
        let has_expired = deadline <= now;
        if has_expired {
            self.advance();
        }
        has_expired
    }

    /// Returns the time left in the current `wait`.
    pub fn remaining_wait(&self, now: Timestamp) -> Option<Duration> {
        self.wait_deadline.map(|deadline| deadline.since(now))
    }
}

impl ScriptQuery {
    /// Returns the query once it has started.
    pub(super) fn query<'a>(&self, state: &'a State) -> Option<&'a Query> {
        state.queries.for_command(self.command_id?)
    }

    fn last_step(&self, state: &State) -> Option<u16> {
        Some(self.query(state)?.lookup()?.steps.last)
    }

    fn outcome(&self, state: &State) -> Option<CommandOutcome> {
        CommandOutcome::find(state, self.command_id?)
    }

    /// Returns whether the query has finished, did not start in time, or belongs to a node that is no longer shown.
    pub(super) fn has_ended(&self, state: &State, now: Timestamp) -> bool {
        let Some(started_at) = self.started_at else { return false };
        if self.node != Some(state.session.peer) {
            return true;
        }

        self.outcome(state).is_some() || (self.command_id.is_none() && now.since(started_at) > QUERY_START_TIMEOUT)
    }
}

fn total_key_presses(cues: &[Cue]) -> usize {
    cues.iter().map(estimated_key_presses).sum()
}

/// Estimates how many key presses it takes to get past a cue.
fn estimated_key_presses(cue: &Cue) -> usize {
    let is_query = matches!(cue.command(), Some(Command::Node(command)) if command.is_query());
    if is_query && !cue.skips_steps { PRESSES_PER_STEPPED_QUERY } else { 1 }
}
