//! Plays a script in the UI.
//!
//! A script is a sequence of *cues*, each of which is a line of the script together with its caption. The player
//! suggests one command at a time in the prompt, shows its caption, and waits for the user. A query advances by one
//! step each time the user presses Enter.

pub(super) mod deviation;
mod guess;
pub(super) mod script;
pub(super) mod stepping;

use super::{Focus, Page, Pane, Spotlight, Ui, action::Effect, node_command_effect, status_message::StatusMessage};
use crate::{lessons, script::guess::Guess};
use deviation::Deviation;
use kadscope_engine::{
    command::{Command, DemoCommand, Listing, NodeCommand, ScriptCommand, SessionCommand},
    event::CommandId,
    replay::{PlayerCommand, SeekDirection},
    state::{DemoNetwork, Query, State, parse_command},
};
use script::{Script, ScriptOrigin};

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

    /// Returns whether the tour is open, but the user has not begun it.
    pub fn is_tour_offered(&self) -> bool {
        self.active_script().is_some_and(Script::is_offered_tour)
    }

    /// Returns whether a script has paused the node's queries so that the user can step through the script's query.
    pub fn is_script_stepping(&self) -> bool {
        self.shown_script().is_some_and(Script::has_paused)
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

    /// Returns whether the current caption asks for the chart, and the user is not looking at anything else.
    pub fn asks_for_chart(&self) -> bool {
        self.navigation.focus.is_at_prompt() && self.active_script().is_some_and(Script::asks_for_chart)
    }

    /// Returns the query that the caption of the tour or a lesson describes, even if the user has run others since.
    pub(super) fn described_query<'a>(&self, state: &'a State) -> Option<&'a Query> {
        let script = self.active_script()?;
        if !script.is_built_in() || self.spotlight(state).is_none() {
            return None;
        }
        state.queries.get(script.last_query()?)
    }

    /// Plays a script from its start.
    pub(super) fn play_script(&mut self, mut script: Script) {
        if self.script.as_ref().is_some_and(Script::has_paused) {
            script.hold_pause();
        }
        script.check_deviations(self.deviations.made(), self.now);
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

        // The next tick normally finishes a guess whose page was closed, but Enter may arrive before that tick.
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
            return Some(Effect::StartOver { is_tour: script.origin() == ScriptOrigin::Tour });
        }
        if script.is_at_slide() {
            script.advance();
            script.delay_next_lesson(self.now);
            return None;
        }
        if let Some(lesson) = script.offered_lesson() {
            return Some(Effect::StartLesson(lesson));
        }

        if script.quiz().is_some() {
            // Outside a presentation, revealing the answer takes a second Enter, because the first may have been meant
            // to step the preceding lookup.
            if is_presenting || script.confirm_reveal() {
                script.answer_quiz(None, state, demo);
            } else {
                self.status.message =
                    Some(StatusMessage::success("type a number, or press Enter again to see the answer"));
            }
            return None;
        }

        if script.has_query() && script.wants_guess() {
            return if self.opens_guesses() { None } else { self.start_script_guess(state, demo) };
        }
        if script.has_query() {
            if !script.request_step(state) {
                return self.show_error("waiting for responses");
            }
            // The feedback referred to the previous step.
            script.clear_feedback();
            return self.step_queries(state);
        }

        if script.has_ended() {
            self.status.message = Some(script.end_message(state.session.is_demo()));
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

    /// Resumes a suspended script. If the user has switched nodes, this switches back to the node that the captions are
    /// about.
    fn resume_script(&mut self, state: &State, demo: &DemoNetwork) -> Option<Effect> {
        self.check_tour_key(state, demo);
        let script = self.script.as_mut()?;
        let left_node = script.resume(self.now).filter(|peer| *peer != state.session.peer)?;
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

    /// Returns whether the page for a guess opens automatically when its question appears, as in the tour and lessons.
    ///
    /// A user's own script shows the question first and opens the page on the next Enter. So does a script that is
    /// exported as a web page, because the exporter merges those two steps itself.
    pub fn opens_guesses(&self) -> bool {
        !self.is_web_page() && self.shown_script().is_some_and(Script::is_built_in)
    }

    /// Returns whether the next guess can open without a key press, and without interrupting the user.
    fn is_guess_due(&self, state: &State) -> bool {
        let is_user_idle = self.navigation.focus == Focus::Prompt && self.prompt.is_empty();
        self.opens_guesses() && is_user_idle && self.script().is_some_and(|script| script.is_guess_due(state, self.now))
    }

    /// Opens the page on which the user marks the peers of the next step.
    fn start_script_guess(&mut self, state: &State, demo: &DemoNetwork) -> Option<Effect> {
        let query_id = self.script()?.query(state)?.id;
        let guess = self.try_create_guess(Some(query_id), state)?;

        let opens_guesses = self.opens_guesses();
        let script = self.script.as_mut()?;
        script.open_guess(state);
        // Clear the previous feedback, which would seem to refer to the new guess. If the guess opened automatically,
        // keep the feedback, because the user has had no time to read it.
        if !opens_guesses {
            script.clear_feedback();
        }
        self.stepping.guess = Some(guess);
        self.open_page(Page::Query(query_id), state, demo);
        None
    }

    /// Closes the page of an open guess if the script is suspended. An unanswered guess is asked again when the script
    /// resumes.
    pub(super) fn postpone_script_guess(&mut self) {
        let Some(script) = self.script.as_mut().filter(|script| script.is_suspended() && script.is_guessing()) else {
            return;
        };
        self.navigation.reveal_queries_pane();
        if self.stepping.guess.take_if(|guess| guess.is_incomplete()).is_some() {
            script.postpone_guess();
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
        let guess: Option<Guess> = self.stepping.guess.take();
        self.script.as_mut()?.close_guess(guess.as_ref(), opens_guesses, demo);
        guess?.is_incomplete().then(|| node_command_effect(NodeCommand::Step { steps: 1 }))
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
            (ScriptCommand::Tour, _) if demo.ids.is_none() && Script::suits_tour(&state.session) => {
                self.play_script(Script::tour(&state.position));
            }
            (ScriptCommand::Tour, _) => self.play_script(Script::tour_offer(self.now)),
            (ScriptCommand::Restart, Some(script))
                if script.has_spent_its_network() && !script.is_affected_by(self.deviations.made()) =>
            {
                return Some(Effect::StartOver { is_tour: false });
            }
            (ScriptCommand::Restart, Some(script)) => self.play_script(script.restarted()),
            (ScriptCommand::Restart | ScriptCommand::Stop, None) => {
                return self.show_error("no script was played in this session; start one with `script FILE` or `tour`");
            }
            (ScriptCommand::Stop, Some(_)) => self.close_script(state),
        }
        self.check_tour_key(state, demo);
        None
    }

    /// Closes the script, but keeps it so that `script again` can restart it.
    pub(super) fn close_script(&mut self, state: &State) {
        if let Some(script) = &mut self.script {
            self.status.message = (!script.is_tour_offer()).then(|| script.end_message(state.session.is_demo()));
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
        script.begin_cue(self.now);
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
            script.delay_next_lesson(self.now);
            let is_listing = matches!(command, Command::Session(SessionCommand::Show(_)));
            let (spotlight, shows_chart) = script.current_cue().map_or_default(|cue| (cue.spotlight, cue.shows_chart));
            let effect = self.execute_for_audience(line, command, state, demo);
            // A listing stays for the next caption, unless that asks for something which it would cover.
            let is_covered = |spotlight: Spotlight| spotlight.is_figure() || self.top_page().is_some();
            if is_listing && (shows_chart || spotlight.is_some_and(is_covered)) {
                self.navigation.reveal_queries_pane();
            }
            // Focus the prompt even if the command opened the help or the log, so that Enter continues the script.
            self.navigation.focus = Focus::Prompt;
            return effect;
        }

        script.begin_query();
        let is_typed_in_tour = script.is_tour() && trigger == CueTrigger::Typed;
        if !is_steppable || is_typed_in_tour || script.current_cue().is_some_and(|cue| cue.skips_steps) {
            self.stepping.resume_before_effect = script.release_pause();
            script.start_query(&command, state.session.peer, self.now);
            return self.execute_for_audience(line, command, state, demo);
        }

        if demo.is_starting() {
            self.status.message = Some(StatusMessage::waiting_for_network());
        }
        if state.paused.is_some() {
            return None;
        }
        script.hold_pause();
        Some(node_command_effect(NodeCommand::Pause))
    }

    /// Handles a command that has just been submitted. If it starts the script's query, the script stores its ID. If it
    /// comes from the user, it may be recorded as a [`Deviation`].
    pub(super) fn on_command_submitted(&mut self, command: &Command, command_id: CommandId, state: &State) {
        if let Some(script) = &mut self.script {
            script.on_submitted(command, command_id);
        }

        let deviation = match self.script.as_ref().filter(|script| script.is_built_in()) {
            Some(script) => script.classify(command),
            None => Deviation::from_command(command, &[]),
        };
        self.deviations.on_submitted(command, command_id, deviation, state);
        self.check_deviations(state);
    }

    /// Reports a deviation if the tour's key is already stored before the tour has run its `put`. The first captions
    /// assume that no node holds the value yet.
    fn check_tour_key(&mut self, state: &State, demo: &DemoNetwork) {
        if let Some(script) = self.script.as_mut().filter(|script| script.is_before_tour_put())
            && let Some(record) = script.upcoming_record()
            && (state.records.find_value(&record.key).is_some()
                || demo.holders(record.kind, &record.key).next().is_some())
        {
            script.check_deviations(&[Deviation::StoredKey], self.now);
        }
    }

    fn check_deviations(&mut self, state: &State) {
        self.deviations.poll_outcomes(state);
        if let Some(script) = &mut self.script {
            script.check_deviations(self.deviations.made(), self.now);
        }
    }

    /// Resumes the queries that the script has paused, if the pause would otherwise block the user's `command`.
    pub(super) fn release_script_query(&mut self, command: &Command) {
        if let Some(script) = &mut self.script {
            self.stepping.resume_before_effect |= script.yield_to(command);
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
        if script.can_start_query(state) {
            let line = script.current_cue()?.line.clone();
            let command = parse_command(&line, state, demo).ok()?;
            script.start_query(&command, state.session.peer, self.now);
            return self.execute_for_audience(line, command, state, demo);
        }
        if let Some(command) = script.drive_query(state, demo, self.now) {
            return Some(node_command_effect(command));
        }
        if self.is_guess_due(state) {
            return self.start_script_guess(state, demo);
        }
        let script = self.script.as_mut()?;
        if script.poll_query(state, self.now) {
            // Any status message was about waiting for this query.
            self.status.message = None;
        }
        if script.poll_timers(self.now) {
            self.navigation.reveal_queries_pane();
        }
        let must_resume = !script.has_active_query() && state.paused.is_some() && script.release_pause();
        must_resume.then(|| node_command_effect(NodeCommand::Resume))
    }
}
