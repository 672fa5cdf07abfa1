//! The steps that a script has shown, and the one that the user has gone back to.

use std::collections::VecDeque;

use crate::ui::action::ReviewPosition;

/// The number of steps is limited because each holds a copy of the node's state. This is enough for the longest lesson.
const MAX_STEPS: usize = 64;

/// Wherever a method takes `present`, that is the step which the script is at. It may already be the last one stored.
pub(super) struct Review<Id, Step> {
    steps: VecDeque<(Id, Step)>,
    /// The index of the displayed step, or `None` in the present.
    displayed: Option<usize>,
}

impl<Id: Copy + PartialEq + Default, Step> Review<Id, Step> {
    pub(super) fn new() -> Self {
        Self { steps: VecDeque::new(), displayed: None }
    }

    pub(super) fn ends_with(&self, id: Id) -> bool {
        self.steps.back().is_some_and(|(last, _)| *last == id)
    }

    /// Stores the present step, replacing an older view of it.
    pub(super) fn store(&mut self, id: Id, step: Step) {
        self.steps.truncate(self.count_before(Some(id)));
        if self.steps.len() == MAX_STEPS {
            self.steps.pop_front();
            self.displayed = self.displayed.map(|index| index.saturating_sub(1));
        }
        self.steps.push_back((id, step));
    }

    pub(super) fn displayed(&self) -> Option<&Step> {
        self.steps.get(self.displayed?).map(|(_, step)| step)
    }

    pub(super) fn displayed_mut(&mut self) -> Option<&mut Step> {
        self.steps.get_mut(self.displayed?).map(|(_, step)| step)
    }

    pub(super) fn position(&self, present: Option<Id>) -> ReviewPosition {
        let count = self.count_before(present);
        let index = self.displayed.unwrap_or(count);
        ReviewPosition { has_previous: index > 0, steps_back: count.saturating_sub(index) }
    }

    pub(super) fn go_back(&mut self, present: Option<Id>) {
        let index = self.displayed.unwrap_or_else(|| self.count_before(present));
        if index > 0 {
            self.displayed = Some(index - 1);
        }
    }

    pub(super) fn go_forward(&mut self, present: Option<Id>) {
        let count = self.count_before(present);
        self.displayed = self.displayed.map(|index| index + 1).filter(|index| *index < count);
    }

    pub(super) fn return_to_present(&mut self) {
        self.displayed = None;
    }

    fn count_before(&self, present: Option<Id>) -> usize {
        match present {
            // Whatever is stored before a first step belongs to an earlier script.
            Some(id) if id == Id::default() => 0,
            Some(id) if self.ends_with(id) => self.steps.len() - 1,
            _ => self.steps.len(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn review_up_to(last: usize) -> Review<usize, usize> {
        let mut review = Review::new();
        for step in 0..=last {
            review.store(step, step);
        }
        review
    }

    #[test]
    fn oldest_steps_are_dropped() {
        let mut review = review_up_to(MAX_STEPS + 9);
        for _ in 0..2 * MAX_STEPS {
            review.go_back(None);
        }
        assert_eq!(review.displayed(), Some(&10));
        assert_eq!(review.position(None), ReviewPosition { has_previous: false, steps_back: MAX_STEPS });
    }

    #[test]
    fn displayed_step_stays_while_the_script_moves_on() {
        let mut review = review_up_to(MAX_STEPS);
        review.go_back(Some(MAX_STEPS));
        review.store(MAX_STEPS + 1, 0);
        assert_eq!(review.displayed(), Some(&(MAX_STEPS - 1)));
    }

    #[test]
    fn new_script_has_no_previous_step() {
        let mut review = review_up_to(5);
        review.go_back(Some(0));
        assert_eq!(review.displayed(), None);
    }
}
