//! Plays a script in the UI.
//!
//! The player suggests one command at a time in the prompt, shows its caption, and waits for the user. A query advances
//! by one step each time the user presses Enter.

pub mod guess;
pub(super) mod stepping;

use std::{mem, time::Duration};

use super::{
    Focus, Page, Pane, Script, Spotlight, Ui,
    action::Effect,
    node_command_effect,
    script::{Prediction, QUERY_COOLDOWN, ScriptOrigin, deviation::Deviation},
    status_message::StatusMessage,
};
use crate::{lessons, script::variables};
use guess::{Guess, GuessError};
use kadscope_engine::{
    command::{Command, DemoCommand, Listing, NodeCommand, ScriptCommand, SessionCommand},
    dht::Kind,
    event::CommandId,
    replay::{PlayerCommand, SeekDirection},
    state::{DemoNetwork, Query, State, parse_command},
};

/// How long Enter is ignored before it can start the next lesson, or start over. This is longer than
/// [`QUERY_COOLDOWN`] because both shut down the current network.
const NEXT_LESSON_COOLDOWN: Duration = Duration::from_secs(2);

/// How the user ran a script's command.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum CueTrigger {
    /// The user pressed Enter to accept the suggestion.
    Accepted,
    /// The user typed the command.
    Typed,
}

impl Ui {
    /// Returns the last script that was played, even if it has been closed.
    pub fn script(&self) -> Option<&Script> {
        self.script.as_ref()
    }

    /// Returns the script's suggested command, if the prompt is focused and empty.
    pub fn suggested_script_line(&self) -> Option<&str> {
        if self.navigation.focus != Focus::Prompt || !self.prompt.is_empty() {
            return None;
        }
        self.script.as_ref()?.suggested_command()
    }

    /// Returns the script whose caption is shown.
    pub fn shown_script(&self) -> Option<&Script> {
        self.active_script().filter(|script| !script.is_suspended())
    }

    /// Returns the script that is being played, even if the user has suspended it.
    pub fn active_script(&self) -> Option<&Script> {
        self.script.as_ref().filter(|script| script.current_cue().is_some())
    }

    /// Returns whether the guided tour is running and the user has not suspended it by typing a command.
    pub fn is_in_tour(&self) -> bool {
        self.script.as_ref().is_some_and(|script| script.is_tour() && !script.is_suspended())
    }

    /// Returns whether a script has paused the queries in order to step through one.
    pub fn is_script_stepping(&self) -> bool {
        self.shown_script().is_some_and(|script| script.has_paused)
    }

    /// Returns the panes that the current caption refers to, or `None` if no pane should be dimmed.
    pub fn spotlight(&self, state: &State) -> Option<Spotlight> {
        // A user who is exploring the panes must be able to read them.
        if !self.navigation.focus.is_at_prompt() {
            return None;
        }
        self.active_script()?.spotlight(state)
    }

    /// Returns the figure that takes the place of the lookup, unless the user is browsing the queries.
    pub fn figure(&self, state: &State) -> Option<Spotlight> {
        let is_browsing = !self.navigation.focus.is_at_prompt() && self.navigation.pane == Pane::Queries;
        if is_browsing { None } else { self.active_script()?.figure(state) }
    }

    /// Returns the query that the caption of the tour or a lesson describes, even if the user has run others since.
    pub(super) fn described_query<'a>(&self, state: &'a State) -> Option<&'a Query> {
        let script = self.active_script()?;
        if script.origin == ScriptOrigin::File || self.spotlight(state).is_none() {
            return None;
        }
        state.queries.get(script.last_query?)
    }

    /// Plays a script from its start.
    pub(super) fn play_script(&mut self, mut script: Script) {
        if let Some(previous) = self.script.take() {
            script.has_paused = previous.has_paused;
        }
        script.check_deviations(self.deviations.made(), self.now.after(NEXT_LESSON_COOLDOWN));
        self.status.message = script.warning();
        self.script = Some(script);
        self.navigation.reveal_queries_pane();
    }

    /// Runs a command from a script or during a presentation.
    ///
    /// A pane that the command opens is zoomed until the next caption. The focus returns to the prompt, so that Enter
    /// continues the script.
    pub(super) fn execute_for_audience(
        &mut self,
        line: String,
        command: Command,
        state: &State,
        demo: &DemoNetwork,
    ) -> Option<Effect> {
        let shows_pane = matches!(command, Command::Session(SessionCommand::Show(Listing::Peers | Listing::Buckets)));
        let opens_text_page =
            matches!(command, Command::Session(SessionCommand::Help { .. } | SessionCommand::Show(Listing::Log)));

        let effect = self.execute(line, command, state, demo);
        if !opens_text_page && !self.is_guessing() {
            self.navigation.focus = Focus::Prompt;
        }
        if shows_pane {
            self.navigation.is_zoomed = true;
        }
        effect
    }

    /// Handles Enter in a script: runs the suggested command, advances its query, or reveals the answer to a quiz.
    pub(super) fn advance_script(&mut self, state: &State, demo: &DemoNetwork) -> Option<Effect> {
        self.navigation.reveal_queries_pane();
        self.navigation.unfreeze();
        self.prompt.refused = None;

        // Enter may follow the key that closed a guess before the next tick has handled it.
        if self.has_closed_script_guess()
            && let Some(effect) = self.finish_script_guess(demo)
        {
            return Some(effect);
        }

        let is_presenting = self.is_presenting();
        let script = self.script.as_mut()?;
        if script.is_suspended() {
            return self.resume_script(state, demo);
        }
        if script.offers_fresh_start() {
            return Some(Effect::StartOver { is_tour: script.origin == ScriptOrigin::Tour });
        }
        if script.is_at_slide() {
            script.advance();
            script.delay_next_lesson(self.now.after(NEXT_LESSON_COOLDOWN));
            return None;
        }
        if let Some(lesson) = script.offered_lesson() {
            return Some(Effect::StartLesson(lesson));
        }

        if script.quiz().is_some() {
            // A second Enter is needed, because the first may have been meant for the preceding lookup.
            if is_presenting || script.confirm_reveal() {
                self.answer_quiz(None, state, demo);
            } else {
                self.status.message =
                    Some(StatusMessage::success("type a number, or press Enter again to see the answer"));
            }
            return None;
        }

        if script.has_query() && script.wants_guess() {
            return if self.opens_guesses() { None } else { self.start_script_guess(state, demo) };
        }
        if let Some(active_query) = &mut script.active_query
            && active_query.started_at.is_some()
        {
            // No step is possible while the query runs freely or the previous step is still in progress.
            if state.paused.is_none() || active_query.last_step_request == state.paused {
                return self.show_error("waiting for responses");
            }
            active_query.last_step_request = state.paused;
            // The feedback referred to the previous step.
            script.feedback.clear();
            return self.step_queries(state);
        }

        if script.has_ended() {
            self.status.message = Some(script.end_message());
            return None;
        }

        let line = script.suggested_command()?.to_owned();
        match parse_command(&line, state, demo) {
            Ok(command) => {
                self.prompt.add_to_history(&line);
                self.run_cue(line, command, CueTrigger::Accepted, state, demo)
            }
            Err(error) => {
                script.advance();
                self.paste(&line);
                self.prompt.reject(error, self.now);
                None
            }
        }
    }

    /// Returns to a suspended script, and to the node that its captions are about.
    fn resume_script(&mut self, state: &State, demo: &DemoNetwork) -> Option<Effect> {
        let script = self.script.as_mut()?;
        let left_node =
            script.resume(self.now.after(NEXT_LESSON_COOLDOWN)).filter(|peer| *peer != state.session.peer)?;
        let node = demo.selector_of(&left_node)?;
        let command = Command::Demo(DemoCommand::Be { node, disjoint_paths: false });
        self.execute(command.to_string(), command, state, demo)
    }

    /// Moves forward in the script, or in either direction in a recording. Presentation remotes trigger this.
    pub(super) fn turn_slide(&mut self, direction: SeekDirection, state: &State, demo: &DemoNetwork) -> Option<Effect> {
        if let Some(playback) = self.playback() {
            let command =
                if playback.is_lecture { PlayerCommand::Press(direction) } else { PlayerCommand::Round(direction) };
            self.navigation.reveal_queries_pane();
            return Some(Effect::Play(command));
        }
        if direction == SeekDirection::Forward {
            return self.advance_script(state, demo);
        }
        None
    }

    /// Checks the user's answer to a quiz and advances the script. Without an answer, it only reveals the solution.
    pub(super) fn answer_quiz(&mut self, given: Option<usize>, state: &State, demo: &DemoNetwork) {
        let Some(script) = &mut self.script else { return };
        let Some(variable) = script.quiz() else { return };

        let feedback = if variable.is_prediction() {
            script.prediction = Some(Prediction { given });
            given.map(|given| format!("You predict {given}.")).unwrap_or_default()
        } else {
            variables::quiz_feedback(given, variable, state, demo, script.last_record_target().as_ref())
        };
        script.advance();
        script.feedback = feedback;
    }

    /// Returns whether a guess opens together with its question. A lecturer's own script waits for a key in between,
    /// and a web page merges the two steps itself.
    pub fn opens_guesses(&self) -> bool {
        !self.is_web_page() && self.shown_script().is_some_and(Script::is_built_in)
    }

    /// Returns whether the next guess can open without a key press, and without interrupting the user.
    fn is_guess_due(&self, state: &State) -> bool {
        let Some(script) = self.script.as_ref().filter(|script| script.wants_guess() && !script.is_guessing()) else {
            return false;
        };
        let Some(active_query) = &script.active_query else { return false };
        let query = active_query.query(state);
        // The step that the previous guess has triggered may not have begun yet.
        let has_moved_on =
            query.and_then(Query::lookup).map(|lookup| lookup.steps.last) > active_query.guessed_after_step;
        let is_user_idle = self.navigation.focus == Focus::Prompt && self.prompt.is_empty();
        self.opens_guesses() && is_user_idle && has_moved_on && Guess::new(state, query, self.now).is_ok()
    }

    /// Opens the page on which the user marks the peers of the next step.
    fn start_script_guess(&mut self, state: &State, demo: &DemoNetwork) -> Option<Effect> {
        let active_query = self.script.as_ref()?.active_query.as_ref()?;
        let query = active_query.query(state)?;
        let query_id = query.id;
        let guess = self.try_create_guess(Some(query_id), state)?;

        let opens_guesses = self.opens_guesses();
        let script = self.script.as_mut()?;
        let active_query = script.active_query.as_mut()?;
        active_query.is_guessing = true;
        active_query.guessed_after_step = query.lookup().map(|lookup| lookup.steps.last);
        // Old feedback would seem to be about the new guess, so it stays only if there was no time to read it.
        if !opens_guesses {
            script.feedback.clear();
        }
        self.stepping.guess = Some(guess);
        self.open_page(Page::Query(query_id), state, demo);
        None
    }

    /// Closes the guess of a suspended script. If it is unanswered, it is asked again afterwards.
    pub(super) fn postpone_script_guess(&mut self) {
        let Some(script) = self.script.as_mut().filter(|script| script.is_suspended() && script.is_guessing()) else {
            return;
        };
        self.navigation.reveal_queries_pane();
        if let Some(active_query) = &mut script.active_query
            && self.stepping.guess.as_ref().is_some_and(Guess::is_incomplete)
        {
            active_query.is_guessing = false;
            active_query.guessed_after_step = None;
            self.stepping.guess = None;
        }
    }

    /// Returns whether the script still waits for a guess whose page is no longer open.
    fn has_closed_script_guess(&self) -> bool {
        self.script.as_ref().is_some_and(Script::is_guessing) && self.guess().is_none()
    }

    /// Shows the result of a guess whose page was closed, and moves on to the next guess. If the guess was incomplete,
    /// the step has not run yet, so this triggers it.
    fn finish_script_guess(&mut self, demo: &DemoNetwork) -> Option<Effect> {
        let opens_guesses = self.opens_guesses();
        let script = self.script.as_mut()?;
        script.active_query.as_mut()?.is_guessing = false;
        script.advance_to_next_guess();
        script.feedback.clear();

        // A command that the user typed in the meantime has discarded the guess.
        let guess = self.stepping.guess.take()?;
        // The page of a complete guess has shown its score, which must not stand above the next one.
        if guess.is_incomplete() || !(opens_guesses && script.wants_guess()) {
            script.feedback = format!("{}.", guess.summary(demo));
        }
        guess.is_incomplete().then(|| node_command_effect(NodeCommand::Step { steps: 1 }))
    }

    /// Copies the suggested command into the prompt for editing.
    pub(super) fn edit_script_line(&mut self) {
        if let Some(line) = self.suggested_script_line().map(str::to_owned) {
            self.paste(&line);
        }
    }

    pub(super) fn execute_script_command(
        &mut self,
        command: ScriptCommand,
        line: String,
        state: &State,
        demo: &DemoNetwork,
    ) -> Option<Effect> {
        match (command, self.script.clone()) {
            (command @ ScriptCommand::Play(_), _) => {
                return Some(Effect::Run { line, command: Command::Session(SessionCommand::Script(command)) });
            }
            (ScriptCommand::Lesson(name), _) => {
                return match lessons::resolve_name(&name) {
                    Ok(name) if self.is_live() && demo.exists() => Some(Effect::StartLesson(name)),
                    Ok(name) => self.show_error(lessons::format_shell_hint(name)),
                    Err(message) => self.show_error(message),
                };
            }
            (ScriptCommand::Tour, _) => self.play_script(Script::tour(&state.position, state.session.k)),
            (ScriptCommand::Restart, Some(script))
                if script.has_spent_its_network() && !script.is_affected_by(self.deviations.made()) =>
            {
                return Some(Effect::StartOver { is_tour: false });
            }
            (ScriptCommand::Restart, Some(script)) => self.play_script(script.restarted()),
            (ScriptCommand::Restart | ScriptCommand::Stop, None) => {
                return self.show_error("no script was played in this session; start one with `script FILE` or `tour`");
            }
            (ScriptCommand::Stop, Some(_)) => self.close_script(),
        }
        None
    }

    /// Closes the script, but keeps it so that `script again` can restart it.
    pub(super) fn close_script(&mut self) {
        if let Some(script) = &mut self.script {
            self.status.message = Some(script.end_message());
            script.close();
        }
    }

    /// Runs the script's current command.
    ///
    /// A query normally starts on a later tick, once all queries are paused. It runs to completion instead if it has
    /// its own page, if the user typed it during the tour, or if it follows `#! no-steps`.
    pub(super) fn run_cue(
        &mut self,
        line: String,
        command: Command,
        trigger: CueTrigger,
        state: &State,
        demo: &DemoNetwork,
    ) -> Option<Effect> {
        let script = self.script.as_mut()?;
        script.resume(self.now.after(NEXT_LESSON_COOLDOWN));
        script.has_begun = true;
        if script.is_built_in() {
            self.deviations.expect(command.clone());
        }

        let is_steppable = match &command {
            Command::Node(command) => command.is_query() && !matches!(command, NodeCommand::Copies { .. }),
            _ => false,
        };
        let answers_quiz = script.has_prediction() && command.starts_query();
        if !is_steppable && !answers_quiz && script.expectations(script.cue_index()).is_empty() {
            script.advance();
            script.delay_next_lesson(self.now.after(NEXT_LESSON_COOLDOWN));
            let effect = self.execute_for_audience(line, command, state, demo);
            // Even on a text page, Enter must continue the script.
            self.navigation.focus = Focus::Prompt;
            return effect;
        }

        script.begin_query();
        let is_typed_in_tour = script.is_tour() && trigger == CueTrigger::Typed;
        if !is_steppable || is_typed_in_tour || script.current_cue().is_some_and(|cue| cue.skips_steps) {
            self.stepping.resume_before_effect = mem::take(&mut script.has_paused);
            return self.start_script_query(line, command, state, demo);
        }

        if demo.is_starting() {
            self.status.message = Some(StatusMessage::waiting_for_network());
        }
        if state.paused.is_some() {
            return None;
        }
        script.has_paused = true;
        Some(node_command_effect(NodeCommand::Pause))
    }

    /// Starts the script's pending query.
    fn start_script_query(
        &mut self,
        line: String,
        command: Command,
        state: &State,
        demo: &DemoNetwork,
    ) -> Option<Effect> {
        let script = self.script.as_mut()?;
        let active_query = script.active_query.as_mut()?;
        active_query.started_at = Some(self.now);
        active_query.node = Some(state.session.peer);
        active_query.command = Some(command.clone());

        script.feedback.clear();
        // The script may ask the user to guess the very first step.
        script.advance_to_next_guess();
        self.execute_for_audience(line, command, state, demo)
    }

    /// Takes note of a command that has just been submitted. It is the script's query, or perhaps a deviation.
    pub(super) fn on_command_submitted(&mut self, command: &Command, command_id: CommandId, state: &State) {
        let active_query = self.script.as_mut().and_then(|script| script.active_query.as_mut());
        if let Some(active_query) = active_query.filter(|query| query.command.as_ref() == Some(command)) {
            active_query.command_id.get_or_insert(command_id);
        }

        let deviation = match self.script.as_ref().filter(|script| script.is_built_in()) {
            Some(script) => script.classify(command),
            None => Deviation::from_command(command, &[]),
        };
        self.deviations.on_submitted(command, command_id, deviation, state);
        self.check_deviations(state);
    }

    fn check_deviations(&mut self, state: &State) {
        self.deviations.poll_outcomes(state);
        if let Some(script) = &mut self.script {
            script.check_deviations(self.deviations.made(), self.now.after(NEXT_LESSON_COOLDOWN));
        }
    }

    /// Lets the script's query run freely before `command` runs. Otherwise the command would be blocked by the pause.
    pub(super) fn release_script_query(&mut self, command: &Command) {
        let Some(script) = &mut self.script else { return };
        script.is_user_stepping |= command.controls_stepping();
        let is_resume = *command == Command::Node(NodeCommand::Resume);
        match (command, &mut script.active_query) {
            (Command::Session(_) | Command::Node(NodeCommand::Step { .. }), _) => return,
            (Command::Node(NodeCommand::Pause), Some(active_query)) => {
                active_query.last_step_request = None;
                return;
            }
            (_, Some(active_query)) => active_query.should_repeat = script.has_paused && !is_resume,
            (_, None) => {}
        }

        let had_paused = mem::take(&mut script.has_paused);
        if had_paused && !is_resume {
            self.stepping.resume_before_effect = true;
        }
    }

    /// Advances the script without user input. It starts a pending query once the node is paused, and resumes the node
    /// when that query has finished.
    pub(super) fn tick_script(&mut self, state: &State, demo: &DemoNetwork) -> Option<Effect> {
        if self.has_closed_script_guess() {
            return self.finish_script_guess(demo);
        }

        self.check_deviations(state);
        let script = self.script.as_mut()?;
        let has_pending_query =
            script.active_query.as_ref().is_some_and(|active_query| active_query.started_at.is_none());
        let is_waiting_for_pause = script.has_paused && state.paused.is_none();
        if has_pending_query && !is_waiting_for_pause {
            let line = script.current_cue()?.line.clone();
            let command = parse_command(&line, state, demo).ok()?;
            return self.start_script_query(line, command, state, demo);
        }

        if let Some(effect) = self.drive_script_query(state, demo) {
            return Some(effect);
        }
        if self.is_guess_due(state) {
            return self.start_script_guess(state, demo);
        }
        self.finish_script_query(state);

        let script = self.script.as_mut()?;
        if script.cooldown_until.is_some_and(|deadline| deadline <= self.now) {
            script.cooldown_until = None;
        }
        if script.poll_wait(self.now) {
            self.navigation.reveal_queries_pane();
        }

        let script = self.script.as_mut()?;
        if script.active_query.is_none() && script.has_paused && state.paused.is_some() {
            script.has_paused = false;
            return Some(node_command_effect(NodeCommand::Resume));
        }
        None
    }

    /// Skips the parts of the script's query that need no input from the user.
    fn drive_script_query(&mut self, state: &State, demo: &DemoNetwork) -> Option<Effect> {
        let script = self.script.as_mut()?;
        let wants_guess = script.wants_guess();
        let active_query = script.active_query.as_mut()?;

        // The command is still waiting for the network, so it must not time out yet.
        if active_query.started_at.is_some() && demo.is_starting() {
            active_query.started_at = Some(self.now);
        }

        // Skip the guess if the next step is empty or cannot be predicted.
        let query = active_query.query(state)?;
        if wants_guess
            && matches!(
                Guess::new(state, Some(query), self.now),
                Err(GuessError::NoNextRequest | GuessError::DisjointPaths)
            )
        {
            active_query.is_guessing_done = true;
        }

        // After its own ID, a bootstrap looks up a key for each bucket. Stepping through those would teach nothing new.
        if query.kind == Kind::Bootstrap && query.lookups.len() > 1 && mem::take(&mut script.has_paused) {
            return Some(node_command_effect(NodeCommand::Resume));
        }

        // Once the record is stored, the last step only ends the query and has nothing to show.
        let is_last_step = query.finished.is_none() && query.is_store_phase_done();
        if is_last_step && state.paused.is_some() && active_query.last_step_request != state.paused {
            active_query.last_step_request = state.paused;
            return Some(node_command_effect(NodeCommand::Step { steps: 1 }));
        }
        None
    }

    /// Moves the script past its query if that query has ended.
    fn finish_script_query(&mut self, state: &State) {
        let now = self.now;
        let Some(script) = &mut self.script else { return };
        let Some(ended) =
            script.active_query.take_if(|active_query| !active_query.is_guessing && active_query.has_ended(state, now))
        else {
            return;
        };

        script.last_query = ended.query(state).map(|query| query.id);
        script.end_query(&ended, state, now.after(NEXT_LESSON_COOLDOWN));
        if !ended.should_repeat
            && let Some(query) = ended.query(state)
            && let Some(Prediction { given }) = script.prediction.take()
        {
            script.feedback = variables::prediction_feedback(given, query);
        }
        // Any status message was about waiting for this query.
        self.status.message = None;

        let offers_next_lesson = script.is_at_end() && script.next_lesson.is_some();
        let cooldown = if offers_next_lesson { NEXT_LESSON_COOLDOWN } else { QUERY_COOLDOWN };
        script.cooldown_until = script.cooldown_until.max(Some(now.after(cooldown)));
    }
}
