//! What the UI tells the user about the session: the status message, the notices, and requests for confirmation.

use super::{Ui, action::Effect, status_message::StatusMessage};
use kadscope_engine::{
    dht::{PeerId, Timestamp},
    format::pluralize,
    session::UnfinishedWrites,
    state::{DemoNetwork, Notice, State, notices::NoticeKind},
};

/// An action that cannot be undone, so its key has to be pressed twice.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Confirmation {
    Quit,
    /// Quitting with Ctrl-C while writes are unfinished or unsent.
    Interrupt,
    EndScript,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Status {
    /// Feedback on the last key press, such as what was copied or why nothing happened.
    pub(super) message: Option<StatusMessage>,
    /// The action that the next key press can confirm.
    pub(super) pending_confirmation: Option<Confirmation>,
    /// When the user last ran `clear`. Older notices are hidden.
    pub(super) cleared_at: Option<Timestamp>,
    /// The peer whose ID or address the last key press copied. The next press copies the other one.
    pub(super) copied_peer: Option<PeerId>,
    pub(super) is_recording: bool,
    /// The notice that says why a queued command has not started yet.
    pub(super) waiting_notice: Option<String>,
    pub(super) writes: UnfinishedWrites,
}

impl Ui {
    /// Returns the feedback on the last key press.
    pub fn status_message(&self) -> Option<&StatusMessage> {
        self.status.message.as_ref()
    }

    /// Returns a notice that says why the last queued command has not started yet, for example because it must wait for
    /// an earlier command.
    pub fn waiting_notice(&self) -> Option<&str> {
        self.status.waiting_notice.as_deref()
    }

    /// Returns whether events are being recorded.
    pub fn is_recording(&self) -> bool {
        self.status.is_recording
    }

    /// Shows an error in the status line. It always returns `None`, so that handlers can return its result.
    pub(super) fn show_error(&mut self, message: impl Into<String>) -> Option<Effect> {
        self.status.message = Some(StatusMessage::error(message));
        None
    }

    /// Returns whether notices about anything but the results of commands are hidden.
    pub fn shows_only_results(&self) -> bool {
        self.is_presenting() || self.is_in_tour()
    }

    /// Returns whether the user has run `clear` since `time`.
    pub fn has_cleared(&self, time: Timestamp) -> bool {
        self.status.cleared_at >= Some(time)
    }

    /// Returns the visible notices, newest first.
    ///
    /// Presentations and the tour show only results. Query results are hidden during the tour, whose diagram already
    /// shows them, and during a quiz, whose answer they could reveal. Notices about a script's own pausing, stepping
    /// and resuming are hidden too.
    pub fn visible_notices<'a>(
        &self,
        state: &'a State,
        demo: &DemoNetwork,
    ) -> impl Iterator<Item = &'a Notice> + use<'a> {
        let cleared_at = self.status.cleared_at;
        let shows_only_results = self.shows_only_results();
        let hides_query_results = self.is_in_tour() || self.is_quiz_active() || self.quiz(demo).is_some();
        let hides_stepping = self.script.as_ref().is_some_and(|script| !script.is_user_stepping());

        state
            .notices
            .newest_first()
            .take_while(move |notice| cleared_at.is_none_or(|time| notice.at > time))
            .filter(move |notice| !shows_only_results || notice.kind.is_result())
            .filter(move |notice| !(hides_stepping && state.notices.is_about_stepping(notice)))
            .filter(move |notice| !(hides_query_results && matches!(notice.kind, NoticeKind::QueryFinished { .. })))
    }

    /// Handles Ctrl-C. This is like `request_quit`, but also asks for confirmation if writes are unfinished, or if
    /// quitting would lose records that no peer has yet.
    pub(super) fn interrupt(
        &mut self,
        confirmed: Option<Confirmation>,
        state: &State,
        demo: &DemoNetwork,
    ) -> Option<Effect> {
        if confirmed == Some(Confirmation::Interrupt) && self.writes_to_drop() > 0 {
            return Some(Effect::DropWaitingWritesAndQuit);
        }
        let is_confirmed = matches!(confirmed, Some(Confirmation::Quit | Confirmation::Interrupt));
        if is_confirmed || demo.exists() || self.interruption_effects(state).is_empty() {
            return self.request_quit(confirmed, demo);
        }
        self.status.pending_confirmation = Some(Confirmation::Interrupt);
        self.show_interruption_effects(state);
        None
    }

    /// Stores the counts of unfinished writes. If Ctrl-C is awaiting confirmation, its message is updated to match.
    pub(super) fn on_writes_reported(&mut self, writes: UnfinishedWrites, state: &State) {
        self.status.writes = writes;
        if self.status.pending_confirmation == Some(Confirmation::Interrupt) {
            self.show_interruption_effects(state);
        }
    }

    /// Returns how many writes a confirmed Ctrl-C drops. A node with a data directory keeps all that were typed.
    fn writes_to_drop(&self) -> usize {
        if self.saves_records { 0 } else { self.status.writes.waiting }
    }

    fn show_interruption_effects(&mut self, state: &State) {
        let question = match self.interruption_effects(state).split_last() {
            None => "press again to quit".to_owned(),
            Some((only, [])) => format!("press again to quit and {only}"),
            Some((last, others)) => format!("press again to quit, {} and {last}", others.join(", ")),
        };
        self.show_error(question);
    }

    /// Describes what happens to the writes of the node in this process if the user confirms Ctrl-C.
    fn interruption_effects(&self, state: &State) -> Vec<String> {
        let dropped = self.writes_to_drop();
        let kept = self.status.writes.total() - dropped;
        let unsent = if self.is_live() && !self.saves_records { state.unsent_records.len() } else { 0 };

        let mut effects = Vec::new();
        if kept > 0 && self.status.writes.are_paused {
            effects.push(format!("leave {}, which peers may still get", pluralize(kept, "paused write")));
        } else if kept > 0 {
            effects.push(format!("finish {}", pluralize(kept, "write")));
        }
        if dropped > 0 {
            effects.push(format!("drop {}", pluralize(dropped, "waiting write")));
        }
        if unsent > 0 {
            effects.push(format!("lose {} that no peer has yet", pluralize(unsent, "record")));
        }
        effects
    }

    /// Quits, or first asks for confirmation if that would end a demo network or a recording.
    pub(super) fn request_quit(&mut self, confirmed: Option<Confirmation>, demo: &DemoNetwork) -> Option<Effect> {
        let loss = match confirmed {
            Some(Confirmation::Quit | Confirmation::Interrupt) => return Some(Effect::Quit),
            _ if demo.exists() && self.is_live() => "discard the demo network",
            _ if self.status.is_recording => "stop recording",
            _ => return Some(Effect::Quit),
        };
        self.status.pending_confirmation = Some(Confirmation::Quit);
        self.show_error(format!("press again to quit and {loss}"))
    }
}
