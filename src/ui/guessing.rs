//! Guessing the next step on a query's page: Enter marks a peer, and the last mark makes the step.

use super::{
    Page, Script, Ui,
    action::Effect,
    guess::{Guess, NoGuess},
    run,
};
use kadscope_engine::{
    command::NodeCommand,
    dht::{PeerId, QueryId},
    state::{DemoNetwork, Query, State},
};

impl Ui {
    /// Returns the guess whose page is open.
    pub fn guess(&self) -> Option<&Guess> {
        let is_open = |guess: &&Guess| self.pages.iter().any(|open| open.page == Page::Query(guess.query));
        self.guess.as_ref().filter(is_open)
    }

    /// Returns whether the screen must not show which peers the next step asks, since they are to be guessed. Another
    /// guess may follow, until a step is made without one.
    pub fn hides_next_step(&self) -> bool {
        self.guess.is_some() || self.script.as_ref().is_some_and(Script::wants_guess)
    }

    /// Returns whether the result of a guess of the script is shown, after which Enter continues the script.
    pub fn has_guessed_in_script(&self) -> bool {
        let is_asked = self.script.as_ref().is_some_and(Script::is_guessing);
        is_asked && self.guess().is_some_and(|guess| !guess.is_open())
    }

    /// Returns whether Enter marks the selected peer.
    pub fn is_guessing_on(&self, page: &Page) -> bool {
        self.guess().is_some_and(|guess| *page == Page::Query(guess.query))
    }

    /// Returns whether the page on top is the one of a guess.
    pub fn is_guessing(&self) -> bool {
        self.page().is_some_and(|page| self.is_guessing_on(page))
    }

    /// Closes the page of a guess. If peers are missing, makes the step; a script does this by itself.
    pub(super) fn leave_guess(&mut self, state: &State) -> Option<Effect> {
        let is_open = self.guess().is_some_and(Guess::is_open);
        self.close_page();
        let is_of_script = self.script.as_ref().is_some_and(Script::is_guessing);
        if is_open && !is_of_script { self.step_on(state) } else { None }
    }

    /// Starts a guess for the followed query, with the typed peers if there are any.
    pub(super) fn start_guess(&mut self, peers: &[PeerId], state: &State, demo: &DemoNetwork) -> Option<Effect> {
        let guess = self.new_guess(self.followed(state).map(|query| query.id), state)?;
        self.show(Page::Query(guess.query), state, demo);
        if peers.is_empty() {
            self.guess = Some(guess);
            return None;
        }
        self.guess = Some(guess.with(peers));
        Some(run(NodeCommand::Step { steps: 1 }))
    }

    /// Marks a peer. After a complete guess, starts the next one instead.
    pub(super) fn mark(&mut self, peer: PeerId, state: &State) -> Option<Effect> {
        let mut guess = self.guess.clone()?;
        if !guess.is_open() {
            self.guess = Some(self.new_guess(Some(guess.query), state)?);
            self.pages.last_mut()?.row = None;
            return None;
        }
        if !guess.choices.contains(&peer) {
            return self.refuse(NoGuess::CannotBeNext.to_string());
        }
        if guess.mark(peer) {
            self.refuse("no longer marked: ↑ and ↓ choose another one");
        }
        let is_complete = !guess.is_open();
        self.guess = Some(guess);
        is_complete.then(|| run(NodeCommand::Step { steps: 1 }))
    }

    pub(super) fn new_guess(&mut self, query: Option<QueryId>, state: &State) -> Option<Guess> {
        let query: Option<&Query> = query.and_then(|id| state.queries.get(id));
        Guess::new(state, query, self.now).map_err(|why| self.refuse(why.to_string())).ok()
    }
}
