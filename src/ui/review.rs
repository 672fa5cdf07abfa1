//! Divides a script into the steps that the user can go back to. The app stores what each step showed.

use crate::ui::{Focus, Prompt, Script, Ui, action::ReviewPosition, status::Status};
use kadscope_engine::state::State;

/// Identifies what a script shows between two presses of Enter. The default is the first step.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct StepId {
    cue_index: usize,
    lookup_step: Option<u16>,
    is_guessing: bool,
}

impl Ui {
    /// Returns the step that the script currently shows, or `None` if there is nothing to save for review, as when the
    /// script is suspended or between two steps.
    pub fn script_step(&self, state: &State) -> Option<StepId> {
        let script = self.shown_script().filter(|script| !script.is_derailed())?;
        if !self.is_live() || self.is_web_page() {
            return None;
        }

        if self.opens_guesses() && script.wants_guess() && !script.is_guessing() {
            return None;
        }

        let lookup_step = if script.has_active_query() {
            let query = script.stepped_query(state).filter(|query| query.store_requests == 0)?;
            Some(query.lookup()?.steps.last)
        } else {
            None
        };
        Some(StepId { cue_index: script.cue_index(), lookup_step, is_guessing: script.is_guessing() })
    }

    /// Returns whether the screen shows the script's step, rather than something that the user is typing or browsing.
    pub fn is_following_script(&self) -> bool {
        self.has_script_focus()
            && self.prompt.is_empty()
            && self.active_script().is_some_and(|script| !script.is_exploring())
    }

    /// Returns whether Page Up and Page Down move through the script's steps instead of through a list or a page.
    pub fn turns_steps(&self) -> bool {
        let Some(script) = self.active_script() else { return false };
        let has_page = self.top_page().is_some() && !self.is_guessing();
        self.is_live() && self.has_script_focus() && (self.is_presenting() || !(has_page || script.is_suspended()))
    }

    fn has_script_focus(&self) -> bool {
        let is_in_script_guess = self.is_guessing() && self.script().is_some_and(Script::is_guessing);
        self.focus() == Focus::Prompt || is_in_script_guess
    }

    pub fn review_position(&self) -> ReviewPosition {
        self.review_position
    }

    /// Returns a copy of the UI for showing this step again later, with an empty prompt and no status message or
    /// waiting notice.
    #[must_use]
    pub fn for_review(&self) -> Self {
        let status = Status { message: None, waiting_notice: None, ..self.status.clone() };
        Self { prompt: Prompt::default(), status, ..self.clone() }
    }
}
