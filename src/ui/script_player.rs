//! Plays a script in the UI.
//!
//! The player suggests one command at a time in the prompt, shows its caption, and waits for the user. Each press of
//! Enter advances a query by one step.

use std::{mem, time::Duration};

use super::{
    Focus, Page, Pane, Script, Spotlight, Ui,
    action::Effect,
    figures,
    guess::{Guess, NoGuess},
    run,
    script::REST,
    status_message::StatusMessage,
};
use kadscope_engine::{
    command::{Command, NodeCommand, ScriptCommand, SessionCommand, parse},
    session::{IS_RECORDING, NEEDS_DEMO, playback::PlayerCommand},
    state::{DemoNetwork, State, find},
};

/// How long Enter is ignored before it can start the next lesson. This is longer than [`REST`] because starting a
/// lesson shuts down the current network.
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
    /// Returns the script's suggested command, if the prompt is focused and empty.
    pub fn script_line(&self) -> Option<&str> {
        if self.focus != Focus::Prompt || !self.prompt.is_empty() {
            return None;
        }
        self.script.as_ref()?.offers()
    }

    /// Returns the script whose caption is shown.
    pub fn caption(&self) -> Option<&Script> {
        self.script.as_ref().filter(|script| script.cue().is_some())
    }

    /// Returns whether the guided tour is running and the user has not suspended it by typing a command.
    pub fn is_in_tour(&self) -> bool {
        self.script.as_ref().is_some_and(|script| script.is_tour() && !script.is_suspended)
    }

    /// Returns whether a script has paused the queries in order to step through one.
    pub fn is_script_stepping(&self) -> bool {
        self.caption().is_some_and(|script| script.has_paused)
    }

    /// Returns the panes that the current caption refers to, or `None` if no pane should be dimmed.
    pub fn spotlight(&self, state: &State) -> Option<Spotlight> {
        // A user who is exploring the panes must be able to read them.
        if !self.focus.is_at_prompt() {
            return None;
        }
        self.caption()?.spotlight(state)
    }

    /// Plays a script from its start.
    pub fn play(&mut self, mut script: Script) {
        script.has_paused = self.script.take().is_some_and(|previous| previous.has_paused);
        self.script = Some(script);
        self.reveal_queries_pane();
    }

    /// Closes everything that covers the Queries pane, where captions and lookups appear. If that pane is zoomed, it
    /// stays zoomed.
    pub(super) fn reveal_queries_pane(&mut self) {
        self.pages.clear();
        if self.pane.is_alone() {
            self.go(self.former);
        }
        if self.pane != Pane::Queries {
            self.zoomed = false;
        }
        self.pane = Pane::Queries;
        self.focus = Focus::Prompt;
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
        let shows_pane = matches!(command, Command::Session(SessionCommand::Peers | SessionCommand::Buckets));
        let opens_text_page = matches!(command, Command::Session(SessionCommand::Help { .. } | SessionCommand::Log));

        let effect = self.execute(line, command, state, demo);
        if !opens_text_page && !self.is_guessing() {
            self.focus = Focus::Prompt;
        }
        if shows_pane {
            self.zoomed = true;
        }
        effect
    }

    /// Handles Enter in a script: runs the suggested command, advances its query, or reveals the answer to a quiz.
    pub(super) fn accept(&mut self, state: &State, demo: &DemoNetwork) -> Option<Effect> {
        self.reveal_queries_pane();
        self.unfreeze();

        let script = self.script.as_mut()?;
        if script.is_suspended {
            script.is_suspended = false;
            return None;
        }
        if script.look_on() {
            return None;
        }
        if script.is_at_slide() {
            script.advance();
            script.rest_before_next_lesson(self.now.after(NEXT_LESSON_COOLDOWN));
            return None;
        }
        if let Some(lesson) = script.offered_lesson() {
            return Some(Effect::Learn(lesson));
        }

        if script.quiz().is_some() {
            if self.presents || script.is_answer_wanted {
                self.answer_quiz(None, state, demo);
            } else {
                // Ask for a second Enter, because the first may have been meant for the preceding lookup.
                script.is_answer_wanted = true;
                self.remark =
                    Some(StatusMessage::good("type a number and press Enter, or press Enter again to see it"));
            }
            return None;
        }

        if script.has_query() && script.wants_guess() {
            return self.start_script_guess(state, demo);
        }
        if let Some(playing) = &mut script.playing
            && playing.since.is_some()
        {
            // No step is possible while the query runs freely or the previous step is still in progress.
            if state.paused.is_none() || playing.step_after == state.paused {
                return self.refuse("waiting for responses");
            }
            playing.step_after = state.paused;
            // The feedback referred to the previous step.
            script.answer.clear();
            return self.step_on(state);
        }

        if script.has_ended() {
            self.remark = Some(script.says_end());
            return None;
        }

        let line = script.offers()?.to_owned();
        match parse(&line, &|word| find(state, demo, word)) {
            Ok(command) => {
                self.prompt.add_to_history(&line);
                self.run_cue(line, command, CueTrigger::Accepted, state, demo)
            }
            Err(error) => {
                script.advance();
                self.paste(&line);
                self.prompt.refuse(error);
                None
            }
        }
    }

    /// Moves forward or backward in the script or recording. Presentation remotes trigger this.
    pub(super) fn turn(&mut self, is_forward: bool, state: &State, demo: &DemoNetwork) -> Option<Effect> {
        if let Some(replay) = &self.replay {
            let command =
                if replay.is_lecture { PlayerCommand::Press(is_forward) } else { PlayerCommand::Round(is_forward) };
            self.reveal_queries_pane();
            return Some(Effect::Play(command));
        }
        if is_forward {
            return self.accept(state, demo);
        }
        if let Some(script) = &mut self.script {
            script.look_back();
        }
        None
    }

    /// Checks the user's answer to a quiz and advances the script. Without an answer, it only reveals the solution.
    pub(super) fn answer_quiz(&mut self, given: Option<usize>, state: &State, demo: &DemoNetwork) {
        let Some(script) = &mut self.script else { return };
        let Some(variable) = script.quiz() else { return };

        let feedback = figures::answer(given, variable, state, demo, script.held().as_ref());
        script.advance();
        script.answer = feedback;
    }

    /// Opens the page on which the user marks the peers of the next step.
    fn start_script_guess(&mut self, state: &State, demo: &DemoNetwork) -> Option<Effect> {
        let playing = self.script.as_ref()?.playing.as_ref()?;
        let query_id = playing.query(state)?.id;
        let guess = self.try_create_guess(Some(query_id), state)?;

        self.script.as_mut()?.playing.as_mut()?.is_guessing = true;
        self.guess = Some(guess);
        self.show(Page::Query(query_id), state, demo);
        None
    }

    /// Shows the result of a guess whose page was closed, and moves on to the next guess. If the guess was incomplete,
    /// the step has not run yet, so this triggers it.
    fn finish_script_guess(&mut self, demo: &DemoNetwork) -> Option<Effect> {
        let guess = self.guess.take()?;
        let script = self.script.as_mut()?;
        script.answer = format!("{}.", guess.format_result(demo));
        script.playing.as_mut()?.is_guessing = false;
        script.next_guess();
        guess.is_open().then(|| run(NodeCommand::Step { steps: 1 }))
    }

    /// Copies the suggested command into the prompt for editing.
    pub(super) fn take_script_line(&mut self) {
        if let Some(line) = self.script_line().map(str::to_owned) {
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
        if self.is_replay() {
            return self.refuse(IS_RECORDING);
        }

        match (command, self.script.clone()) {
            (command @ ScriptCommand::Play(_), _) => {
                return Some(Effect::Run { line, command: Command::Session(SessionCommand::Script(command)) });
            }
            (ScriptCommand::Tour, _) if !demo.exists() => return self.refuse(NEEDS_DEMO),
            (ScriptCommand::Tour, _) => self.play(Script::tour(&state.position, state.session.k)),
            (ScriptCommand::Again, Some(script)) => self.play(script.restarted()),
            (ScriptCommand::Again | ScriptCommand::Off, None) => {
                return self.refuse("no script was played: type `script FILE` or `tour`");
            }
            (ScriptCommand::Off, Some(_)) => self.close_script(),
        }
        None
    }

    /// Closes the script, but keeps it so that `script again` can restart it.
    pub(super) fn close_script(&mut self) {
        if let Some(script) = &mut self.script {
            self.remark = Some(script.says_end());
            script.playing = None;
            script.is_closed = true;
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
        script.is_suspended = false;

        let is_steppable = match &command {
            Command::Node(command) => command.is_query() && !matches!(command, NodeCommand::Copies { .. }),
            _ => false,
        };
        if !is_steppable {
            script.advance();
            script.rest_before_next_lesson(self.now.after(NEXT_LESSON_COOLDOWN));
            let effect = self.execute_for_audience(line, command, state, demo);
            // Even on a text page, Enter must continue the script.
            self.focus = Focus::Prompt;
            return effect;
        }

        script.begin_query();
        let is_typed_in_tour = script.is_tour() && trigger == CueTrigger::Typed;
        if is_typed_in_tour || script.cue().is_some_and(|cue| cue.skips_steps) {
            self.resumes_first = mem::take(&mut script.has_paused);
            return self.start_script_query(line, command, state, demo);
        }

        if demo.is_building() {
            self.remark = Some(StatusMessage::waiting_for_network());
        }
        if state.paused.is_some() {
            return None;
        }
        script.has_paused = true;
        Some(run(NodeCommand::Pause))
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
        let playing = script.playing.as_mut()?;
        playing.since = Some(self.now);
        playing.me = Some(state.session.peer);
        playing.newest = state.queries.iter().map(|query| query.id).max();

        script.answer.clear();
        // The script may ask the user to guess the very first step.
        script.next_guess();
        self.execute_for_audience(line, command, state, demo)
    }

    /// Lets the script's query run freely before `command` runs. Otherwise the command would be blocked by the pause.
    pub(super) fn leave_query(&mut self, command: &Command) {
        let Some(script) = &mut self.script else { return };
        let is_resume = *command == Command::Node(NodeCommand::Resume);
        match (command, &mut script.playing) {
            (Command::Session(_) | Command::Node(NodeCommand::Step { .. }), _) => return,
            (Command::Node(NodeCommand::Pause), Some(playing)) => {
                playing.step_after = None;
                return;
            }
            (_, Some(playing)) => playing.is_offered_again = script.has_paused && !is_resume,
            (_, None) => {}
        }

        let had_paused = mem::take(&mut script.has_paused);
        if had_paused && !is_resume {
            self.resumes_first = true;
        }
    }

    /// Advances the script without user input. It starts a pending query once the node is paused, and resumes the node
    /// when that query has finished.
    pub(super) fn continue_script(&mut self, state: &State, demo: &DemoNetwork) -> Option<Effect> {
        let is_guess_page_open = self.guess().is_some();
        let script = self.script.as_ref()?;
        if script.is_guessing() && !is_guess_page_open {
            return self.finish_script_guess(demo);
        }

        let has_pending_query = script.playing.as_ref().is_some_and(|playing| playing.since.is_none());
        let is_waiting_for_pause = script.has_paused && state.paused.is_none();
        if has_pending_query && !is_waiting_for_pause {
            let line = script.cue()?.line.clone();
            let command = parse(&line, &|word| find(state, demo, word)).ok()?;
            return self.start_script_query(line, command, state, demo);
        }

        if let Some(effect) = self.drive_script_query(state, demo) {
            return Some(effect);
        }
        self.finish_script_query(state);

        let script = self.script.as_mut()?;
        if script.rests_until.is_some_and(|deadline| deadline <= self.now) {
            script.rests_until = None;
        }
        if script.wait(self.now) {
            self.reveal_queries_pane();
        }

        let script = self.script.as_mut()?;
        if script.playing.is_none() && script.has_paused && state.paused.is_some() {
            script.has_paused = false;
            return Some(run(NodeCommand::Resume));
        }
        None
    }

    /// Skips the parts of the script's query that need no input from the user.
    fn drive_script_query(&mut self, state: &State, demo: &DemoNetwork) -> Option<Effect> {
        let script = self.script.as_mut()?;
        let wants_guess = script.wants_guess();
        let playing = script.playing.as_mut()?;

        // The command is still waiting for the network, so it must not time out yet.
        if playing.since.is_some() && demo.is_building() {
            playing.since = Some(self.now);
        }

        // Skip the guess if the next step is empty or cannot be predicted.
        let query = playing.query(state)?;
        if wants_guess
            && matches!(Guess::new(state, Some(query), self.now), Err(NoGuess::Ends | NoGuess::DisjointPaths))
        {
            playing.has_guessed = true;
        }

        // Once the record is stored, the last step only ends the query and has nothing to show.
        let is_last_step = query.finished.is_none() && query.has_stored();
        if is_last_step && state.paused.is_some() && playing.step_after != state.paused {
            playing.step_after = state.paused;
            return Some(run(NodeCommand::Step { steps: 1 }));
        }
        None
    }

    /// Moves the script past its query if that query has ended.
    fn finish_script_query(&mut self, state: &State) {
        let now = self.now;
        let Some(script) = &mut self.script else { return };
        let Some(ended) = script.playing.take_if(|playing| !playing.is_guessing && playing.has_ended(state, now))
        else {
            return;
        };

        script.end_query(&ended);
        // Any status message was about waiting for this query.
        self.remark = None;

        let offers_next_lesson = script.is_at_end() && script.next_lesson.is_some();
        let cooldown = if offers_next_lesson { NEXT_LESSON_COOLDOWN } else { REST };
        script.rests_until = Some(now.after(cooldown));
    }
}
