//! Pauses, steps and resumes the queries in response to keys.
//!
//! `Alt-P` toggles the pause, but terminals send the same bytes for `Esc` followed quickly by `p`, as when the user
//! closes a page and types `put`. If the next letters complete such a command, the toggle is undone.

use std::{ops::ControlFlow, time::Duration};

use tui_input::InputRequest;

use crate::script::guess::Guess;
use crate::ui::{
    Script, Ui,
    action::{Action, Effect},
    node_command_effect,
};
use kadscope_engine::{
    command::{COMMANDS, Command, NodeCommand, command_for_line},
    dht::Timestamp,
    state::{DemoNetwork, State},
};

/// How soon the next letter must follow `Alt-P` for that key to be reinterpreted as `Esc` and `p`.
const ESCAPE_TIMEOUT: Duration = Duration::from_millis(500);

/// The state needed to undo an `Alt-P`. Terminals send the same bytes for `Esc` followed quickly by `p`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(in crate::ui) struct AmbiguousAltP {
    pressed_at: Timestamp,
    /// The `p` and the letters that have followed it.
    word: String,
    undo_command: NodeCommand,
    /// The state of the script before the key press.
    previous_script: Option<Script>,
}

/// What the UI remembers about paused queries. The node itself knows whether they are paused.
#[derive(Clone, Debug, Default)]
pub(in crate::ui) struct Stepping {
    /// The user's most recent guess, which is kept until the next step.
    pub(in crate::ui) guess: Option<Guess>,
    /// Whether the queries must be resumed before the effect of the current action.
    pub(in crate::ui) resume_before_effect: bool,
    pub(in crate::ui) ambiguous_alt_p: Option<AmbiguousAltP>,
    /// When a deferred resume takes effect. It is canceled if the `Alt-P` turns out to have been `Esc` and `p`.
    pub(in crate::ui) resumes_at: Option<Timestamp>,
}

impl Ui {
    /// Pauses or resumes the queries, and remembers how to undo this in case the key was really `Esc` and `p`.
    pub(in crate::ui) fn toggle_pause(&mut self, state: &State) -> Option<Effect> {
        // A second press cancels a pending resume, so the queries stay paused.
        if self.stepping.resumes_at.take().is_some() {
            return None;
        }

        let is_paused = state.paused.is_some();
        let undo = if is_paused { NodeCommand::Pause } else { NodeCommand::Resume };
        self.stepping.ambiguous_alt_p = Some(AmbiguousAltP {
            pressed_at: self.now,
            word: "p".to_owned(),
            undo_command: undo,
            previous_script: self.script.clone(),
        });

        // The user may have pressed Esc to close a layer. Resuming a lookup cannot be undone, so it is deferred.
        if is_paused && self.has_open_layer() {
            self.stepping.resumes_at = Some(self.now.after(ESCAPE_TIMEOUT));
            return None;
        }

        let command = if is_paused { NodeCommand::Resume } else { NodeCommand::Pause };
        self.release_script_query(&Command::Node(command.clone()));
        Some(node_command_effect(command))
    }

    /// Handles a letter or Tab that follows `Alt-P`, since either may reveal that the key was really `Esc` and `p`.
    /// Returns `Continue` if the caller must handle the action as usual.
    pub(in crate::ui) fn on_action_after_alt_p(
        &mut self,
        action: &Action,
        state: &State,
        demo: &DemoNetwork,
    ) -> ControlFlow<Option<Effect>> {
        match (self.stepping.ambiguous_alt_p.take(), action) {
            (Some(alt_p), &Action::Edit(InputRequest::InsertChar(letter))) if letter.is_alphabetic() => {
                ControlFlow::Break(self.on_letter_after_alt_p(letter, alt_p, state))
            }
            // Restore the missing `p` before completing, so that `Alt-P`, `i` and Tab produce `ping`.
            (Some(alt_p), Action::Complete) if !self.prompt.line().is_empty() => {
                let effect = self.undo_alt_p(alt_p, state);
                self.complete(state, demo);
                ControlFlow::Break(effect)
            }
            _ => ControlFlow::Continue(()),
        }
    }

    /// Types a letter that follows `Alt-P`. Once the letters spell a command that starts with `p`, the key is undone
    /// and treated as `Esc` and `p`.
    fn on_letter_after_alt_p(&mut self, letter: char, mut alt_p: AmbiguousAltP, state: &State) -> Option<Effect> {
        self.edit(InputRequest::InsertChar(letter));
        alt_p.word.push(letter);
        let is_quick = alt_p.word.len() > 2 || self.now.since(alt_p.pressed_at) <= ESCAPE_TIMEOUT;
        let starts_command = COMMANDS.iter().any(|spec| spec.name.starts_with(&alt_p.word));
        if !is_quick || !starts_command || self.prompt.line() != &alt_p.word[1..] {
            return None;
        }
        if command_for_line(&alt_p.word).is_none() {
            self.stepping.resumes_at = self.stepping.resumes_at.map(|_| self.now.after(ESCAPE_TIMEOUT));
            self.stepping.ambiguous_alt_p = Some(alt_p);
            return None;
        }
        self.undo_alt_p(alt_p, state)
    }

    /// Treats `Alt-P` as `Esc` and `p`.
    fn undo_alt_p(&mut self, alt_p: AmbiguousAltP, state: &State) -> Option<Effect> {
        // A deferred resume has not taken effect yet, so canceling it is enough.
        let needs_undo = self.stepping.resumes_at.take().is_none();
        if needs_undo {
            self.script = alt_p.previous_script;
        }
        self.prompt.clear();
        self.go_back(None, state);
        self.status.message = None;
        self.status.pending_confirmation = None;
        self.paste(&alt_p.word);
        needs_undo.then(|| node_command_effect(alt_p.undo_command))
    }

    /// Resumes the queries if the timeout after `Alt-P` has expired without a letter being typed.
    pub(in crate::ui) fn resume_if_due(&mut self, state: &State) -> Option<Effect> {
        let now = self.now;
        let is_due = self.stepping.resumes_at.take_if(|deadline| *deadline <= now).is_some();
        if !is_due || state.paused.is_none() {
            return None;
        }

        self.release_script_query(&Command::Node(NodeCommand::Resume));
        Some(node_command_effect(NodeCommand::Resume))
    }

    /// Advances paused queries by one step.
    pub(in crate::ui) fn step_queries(&mut self, state: &State) -> Option<Effect> {
        if state.paused.is_none() {
            return self.show_error("not paused: run `pause` first, then press Space for each step");
        }

        self.stepping.guess = None;
        Some(node_command_effect(NodeCommand::Step { steps: 1 }))
    }
}
