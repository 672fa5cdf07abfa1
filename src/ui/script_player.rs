//! A script on the screen. It offers one command after another in the prompt, each with its caption, and waits for the
//! viewer in between. Queries advance by one step per Enter.

use std::time::Duration;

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

/// The same before Enter starts a lesson, which ends this network.
const LAST_REST: Duration = Duration::from_secs(2);

impl Ui {
    /// Returns the command suggested in the prompt, if that has the focus and is empty.
    pub fn script_line(&self) -> Option<&str> {
        let is_here = self.focus == Focus::Prompt && self.prompt.is_empty();
        self.script.as_ref().filter(|_| is_here)?.offers()
    }

    /// Returns the script whose caption is shown.
    pub fn caption(&self) -> Option<&Script> {
        self.script.as_ref().filter(|script| script.cue().is_some())
    }

    /// Returns whether the guided tour is under way, and has not been paused by a command of the viewer.
    pub fn is_in_tour(&self) -> bool {
        self.script.as_ref().is_some_and(|script| script.is_tour() && !script.is_suspended)
    }

    /// Returns whether the queries are paused because a script steps through one of them.
    pub fn is_script_stepping(&self) -> bool {
        self.caption().is_some_and(|script| script.has_paused)
    }

    /// Returns what the current caption is about, or `None` if the screen is not following a script.
    pub fn spotlight(&self, state: &State) -> Option<Spotlight> {
        // A viewer who looks around in the panes must be able to read them.
        if !self.focus.is_at_prompt() {
            return None;
        }
        self.caption()?.spotlight(state)
    }

    /// Plays a script from its start.
    pub fn play(&mut self, mut script: Script) {
        script.has_paused = self.script.take().is_some_and(|before| before.has_paused);
        self.script = Some(script);
        self.show_queries();
    }

    /// Closes pages and panes that hide the queries, where captions and lookups are shown. If they are zoomed, they stay
    /// so.
    pub(super) fn show_queries(&mut self) {
        self.pages.clear();
        if self.pane.is_alone() {
            self.go(self.former);
        }
        self.zoomed &= self.pane == Pane::Queries;
        self.pane = Pane::Queries;
        self.focus = Focus::Prompt;
    }

    /// Runs a command of the script, or for an audience. What it opens is large and stays until the next caption, and
    /// Enter belongs to the script.
    pub(super) fn perform_large(
        &mut self,
        line: String,
        command: Command,
        state: &State,
        demo: &DemoNetwork,
    ) -> Option<Effect> {
        let shows_pane = matches!(command, Command::Session(SessionCommand::Peers | SessionCommand::Buckets));
        let is_read = matches!(command, Command::Session(SessionCommand::Help { .. } | SessionCommand::Log));
        let effect = self.perform(line, command, state, demo);
        if !is_read && !self.is_guessing() {
            self.focus = Focus::Prompt;
        }
        self.zoomed |= shows_pane;
        effect
    }

    /// Runs the suggested command, makes the next step of its query, or shows the answer to a question.
    pub(super) fn accept(&mut self, state: &State, demo: &DemoNetwork) -> Option<Effect> {
        self.show_queries();
        self.frozen = false; // the result must be visible
        let script = self.script.as_mut()?;
        if std::mem::take(&mut script.is_suspended) || script.look_on() {
            return None;
        }
        if script.is_at_slide() {
            script.advance();
            script.rest_before_next_lesson(self.now.after(LAST_REST));
            return None;
        }
        if let Some(lesson) = script.offered_lesson() {
            return Some(Effect::Learn(lesson));
        }
        if script.quiz().is_some() {
            if !self.presents && !std::mem::replace(&mut script.is_answer_wanted, true) {
                // the first Enter may have been meant for the lookup before
                self.remark =
                    Some(StatusMessage::good("type a number and press Enter, or press Enter again to see it"));
                return None;
            }
            self.answer_quiz(None, state, demo);
            return None;
        }
        if script.has_query() && script.wants_guess() {
            return self.guess_in_script(state, demo);
        }
        if let Some(playing) = script.playing.as_mut().filter(|playing| playing.since.is_some()) {
            if state.paused.is_none_or(|made| playing.step_after.replace(made) == Some(made)) {
                return self.refuse("waiting for responses"); // it runs by itself, or the step before is not over
            }
            script.answer.clear(); // it was about the step before
            return self.step_on(state);
        }
        if script.has_ended() {
            self.remark = Some(script.says_end());
            return None;
        }
        let line = script.offers()?.to_owned();
        match parse(&line, &|word| find(state, demo, word)) {
            Ok(command) => {
                self.prompt.remember(&line);
                self.run_cue(line, command, false, state, demo)
            }
            Err(error) => {
                script.advance();
                self.paste(&line);
                self.prompt.refuse(error);
                None
            }
        }
    }

    /// Goes on or back, for the remote control of a presenter: in the script, or in a recording.
    pub(super) fn turn(&mut self, is_on: bool, state: &State, demo: &DemoNetwork) -> Option<Effect> {
        if let Some(replay) = &self.replay {
            let to = if replay.is_lecture { PlayerCommand::Press } else { PlayerCommand::Round };
            self.show_queries();
            return Some(Effect::Play(to(is_on)));
        }
        if is_on {
            return self.accept(state, demo);
        }
        if let Some(script) = &mut self.script {
            script.look_back();
        }
        None
    }

    /// Compares a number with what the script asks for, and goes on. Without one, only shows the answer.
    pub(super) fn answer_quiz(&mut self, given: Option<usize>, state: &State, demo: &DemoNetwork) {
        let Some(script) = &mut self.script else { return };
        let Some(figure) = script.quiz() else { return };
        let answer = figures::answer(given, figure, state, demo, script.held().as_ref());
        script.advance();
        script.answer = answer;
    }

    /// Opens the page on which the viewer marks the peers of the next step.
    fn guess_in_script(&mut self, state: &State, demo: &DemoNetwork) -> Option<Effect> {
        let query = self.script.as_ref()?.playing.as_ref()?.query(state)?.id;
        let guess = self.new_guess(Some(query), state)?;
        self.script.as_mut()?.playing.as_mut()?.is_guessing = true;
        self.guess = Some(guess);
        self.show(Page::Query(query), state, demo);
        None
    }

    /// After the page of a guess was closed, shows the result, and goes to the next guess. If the viewer marked too few
    /// peers, makes the step.
    fn end_guess(&mut self, demo: &DemoNetwork) -> Option<Effect> {
        let guess = self.guess.take()?;
        let script = self.script.as_mut()?;
        script.answer = guess.answer(demo) + ".";
        script.playing.as_mut()?.is_guessing = false;
        script.next_guess();
        guess.is_open().then(|| run(NodeCommand::Step { steps: 1 }))
    }

    /// Puts the suggested command into the prompt, where it can be changed.
    pub(super) fn take_script_line(&mut self) {
        if let Some(line) = self.script_line().map(str::to_owned) {
            self.paste(&line);
        }
    }

    pub(super) fn perform_script(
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

    /// Closes the script; `script again` starts it over.
    pub(super) fn close_script(&mut self) {
        if let Some(script) = &mut self.script {
            self.remark = Some(script.says_end());
            script.playing = None;
            script.is_closed = true;
        }
    }

    /// Runs the suggested command. A query starts on a later tick, when all queries are paused. One with a page of its own
    /// runs to its end there. So do those of the tour that were typed, and those after `#! no-steps`.
    pub(super) fn run_cue(
        &mut self,
        line: String,
        command: Command,
        is_typed: bool,
        state: &State,
        demo: &DemoNetwork,
    ) -> Option<Effect> {
        let script = self.script.as_mut()?;
        script.is_suspended = false;
        let is_stepped = |command: &NodeCommand| command.is_query() && !matches!(command, NodeCommand::Copies { .. });
        if !matches!(&command, Command::Node(command) if is_stepped(command)) {
            script.advance();
            script.rest_before_next_lesson(self.now.after(LAST_REST));
            let effect = self.perform_large(line, command, state, demo);
            self.focus = Focus::Prompt; // also on pages to read: Enter belongs to the script
            return effect;
        }
        script.begin_query();
        if script.is_tour() && is_typed || script.cue().is_some_and(|cue| cue.skips_steps) {
            self.resumes_first = std::mem::take(&mut script.has_paused);
            return self.start_query(line, command, state, demo);
        }
        if demo.is_building() {
            self.remark = Some(StatusMessage::awaits_network());
        }
        if state.paused.is_some() {
            return None;
        }
        script.has_paused = true;
        Some(run(NodeCommand::Pause))
    }

    /// Starts the query that the script has begun.
    fn start_query(&mut self, line: String, command: Command, state: &State, demo: &DemoNetwork) -> Option<Effect> {
        let script = self.script.as_mut()?;
        let playing = script.playing.as_mut()?;
        let newest = state.queries.iter().map(|query| query.id).max();
        (playing.since, playing.me, playing.newest) = (Some(self.now), Some(state.session.peer), newest);
        script.answer.clear();
        script.next_guess(); // its first step can be guessed
        self.perform_large(line, command, state, demo)
    }

    /// Lets the script's query run on by itself before another command runs, which would wait otherwise.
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
        if std::mem::take(&mut script.has_paused) && !is_resume {
            self.resumes_first = true;
        }
    }

    /// Continues what needs no key: starts a query once the others are paused, and resumes them when it has ended.
    pub(super) fn continue_script(&mut self, state: &State, demo: &DemoNetwork) -> Option<Effect> {
        let now = self.now;
        let is_guessing = self.guess().is_some();
        let script = self.script.as_mut()?;
        if script.is_guessing() && !is_guessing {
            return self.end_guess(demo);
        }
        if let Some(playing) = &script.playing
            && playing.since.is_none()
            && (state.paused.is_some() || !script.has_paused)
        {
            let line = script.cue()?.line.clone();
            let command = parse(&line, &|word| find(state, demo, word)).ok()?;
            return self.start_query(line, command, state, demo);
        }
        if let Some(playing) = script.playing.as_mut().filter(|playing| playing.since.is_some() && demo.is_building()) {
            playing.since = Some(now); // its command waits for the network
        }
        if script.wants_guess()
            && let Some(playing) = &mut script.playing
            && let Some(query) = playing.query(state)
            && matches!(Guess::new(state, Some(query), now), Err(NoGuess::Ends | NoGuess::DisjointPaths))
        {
            playing.has_guessed = true; // the next step asks no peer
        }
        if let Some(playing) = &mut script.playing
            && let Some(made) = state.paused
            && playing.query(state).is_some_and(|query| query.finished.is_none() && query.has_stored())
            && playing.step_after.replace(made) != Some(made)
        {
            return Some(run(NodeCommand::Step { steps: 1 })); // it only ends the query, which nobody would see
        }
        if let Some(ended) = script.playing.take_if(|playing| !playing.is_guessing && playing.has_ended(state, now)) {
            script.end_query(&ended);
            self.remark = None; // it was about the wait for this
            let starts_lesson = script.is_at_end() && script.next_lesson.is_some();
            script.rests_until = Some(now.after(if starts_lesson { LAST_REST } else { REST }));
        }
        script.rests_until = script.rests_until.filter(|end| *end > now);
        if script.wait(now) {
            self.show_queries();
        }
        let script = self.script.as_mut()?;
        if script.playing.is_none() && script.has_paused && state.paused.is_some() {
            script.has_paused = false;
            return Some(run(NodeCommand::Resume));
        }
        None
    }
}
