//! What the UI tells the user about the session: the status message, the notices, and requests for confirmation.

use super::{Ui, action::Effect, status_message::StatusMessage};
use kadscope_engine::{
    dht::{PeerId, Timestamp},
    format::{format_kind, pluralize},
    state::{DemoNetwork, Notice, State, notices::NoticeKind},
};

/// A step that cannot be undone, so its key has to be pressed twice.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Confirmation {
    Quit,
    EndScript,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Status {
    /// Feedback on the last key press, such as what was copied or why nothing happened.
    pub(super) message: Option<StatusMessage>,
    /// The step that the next key press can confirm.
    pub(super) pending_confirmation: Option<Confirmation>,
    /// When the user last ran `clear`. Older notices are hidden.
    pub(super) cleared_at: Option<Timestamp>,
    /// The peer whose ID the last key press copied. The next press copies its address.
    pub(super) copied_peer: Option<PeerId>,
    pub(super) is_recording: bool,
    /// Says which command waits for an earlier one.
    pub(super) waiting_notice: Option<String>,
    pub(super) has_held_write: bool,
}

impl Ui {
    /// Returns the feedback on the last key press.
    pub fn status_message(&self) -> Option<&StatusMessage> {
        self.status.message.as_ref()
    }

    /// Returns a notice about the last command that waits for an earlier one.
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

    /// Returns the visible notices, newest first. Presentations and the tour show only results. Query results are
    /// hidden during the tour, whose diagram already shows them, and during a quiz, whose answer they could reveal.
    /// A script pauses and resumes queries without mentioning it.
    pub fn visible_notices<'a>(
        &self,
        state: &'a State,
        demo: &DemoNetwork,
    ) -> impl Iterator<Item = &'a Notice> + use<'a> {
        let cleared_at = self.status.cleared_at;
        let shows_only_results = self.is_presenting() || self.is_in_tour();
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

    /// Describes the writes that would be lost if the node in this process stopped now.
    pub(super) fn unfinished_writes(&self, state: &State) -> Option<String> {
        if !self.is_live() {
            return None;
        }
        let mut writes = state.queries.running().filter(|query| query.is_from_command() && query.kind.stores());
        if let Some(query) = writes.next() {
            return Some(format!("abandon the running {}", format_kind(query.kind)));
        }
        if self.status.has_held_write && !self.saves_records {
            return Some("abandon the write that is waiting for peers".to_owned());
        }
        let unsent = state.unsent_records.len();
        (unsent > 0 && !self.saves_records)
            .then(|| format!("lose {} that no peer has yet", pluralize(unsent, "record")))
    }

    /// Quits, or first asks for confirmation if that would end a demo network or a recording, or cause a `loss`.
    pub(super) fn request_quit(
        &mut self,
        confirmed: Option<Confirmation>,
        loss: Option<String>,
        demo: &DemoNetwork,
    ) -> Option<Effect> {
        if confirmed == Some(Confirmation::Quit) {
            return Some(Effect::Quit);
        }

        let demo_loss = (demo.exists() && self.is_live()).then(|| "discard the demo network".to_owned());
        let recording_loss = self.status.is_recording.then(|| "stop recording".to_owned());
        let Some(loss) = demo_loss.or(loss).or(recording_loss) else {
            return Some(Effect::Quit);
        };

        self.status.pending_confirmation = Some(Confirmation::Quit);
        self.show_error(format!("press again to quit and {loss}"))
    }
}
