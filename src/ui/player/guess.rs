//! Lets the user guess which peers a paused lookup will contact next.
//!
//! The user marks peers on the query's page with Enter. The last mark completes the guess and runs the step.

use crate::{
    script::guess::{Guess, GuessError},
    ui::{Focus, Page, Script, Ui, action::Effect, lists::rows::Row, node_command_effect},
};
use kadscope_engine::{
    command::NodeCommand,
    dht::{PeerId, QueryId},
    state::{DemoNetwork, State},
};

impl Ui {
    /// Returns the current guess if its query's page is open.
    pub fn guess(&self) -> Option<&Guess> {
        let guess = self.stepping.guess.as_ref()?;
        let is_page_open = self.navigation.pages.iter().any(|open| open.page == Page::Query(guess.query));
        is_page_open.then_some(guess)
    }

    /// Returns a copy of the UI in which the current guess has been answered correctly.
    pub(crate) fn with_solved_guess(&self) -> Self {
        let mut ui = self.clone();
        if let Some(guess) = &mut ui.stepping.guess {
            guess.solve();
        }
        ui
    }

    /// Returns whether the view must hide which peers the next step will contact, so that the user can guess them.
    ///
    /// One guess may be followed by another, so the peers stay hidden until the user steps without guessing.
    pub fn hides_next_step(&self) -> bool {
        self.stepping.guess.is_some() || self.script.as_ref().is_some_and(Script::wants_guess)
    }

    /// Returns whether the result of a script's guess is shown. Pressing Enter then continues the script.
    pub fn is_script_guess_complete(&self) -> bool {
        self.is_guess_from_script() && self.guess().is_some_and(|guess| !guess.is_incomplete())
    }

    fn is_guess_from_script(&self) -> bool {
        self.script.as_ref().is_some_and(Script::is_guessing)
    }

    /// Returns whether the top page belongs to the current guess. Pressing Enter then marks the selected peer.
    pub fn is_guessing(&self) -> bool {
        self.stepping.guess.as_ref().is_some_and(|guess| self.top_page() == Some(&Page::Query(guess.query)))
    }

    pub fn is_awaiting_mark(&self) -> bool {
        self.is_guessing() && self.guess().is_some_and(Guess::is_incomplete)
    }

    /// Closes the page of a guess. If the guess is incomplete, its step has not run yet, so this runs it. For a
    /// script's guess, that is left to `finish_script_guess`.
    pub(in crate::ui) fn leave_guess(&mut self, state: &State) -> Option<Effect> {
        let is_incomplete = self.guess().is_some_and(Guess::is_incomplete);
        self.navigation.close_page();
        if is_incomplete && !self.is_guess_from_script() { self.step_queries(state) } else { None }
    }

    /// Starts a guess for the followed query. If `peers` is not empty, it is the complete guess and the step runs.
    pub(in crate::ui) fn start_guess(&mut self, peers: &[PeerId], state: &State, demo: &DemoNetwork) -> Option<Effect> {
        let query_id = self.followed_query(state).map(|query| query.id);
        let guess = self.try_create_guess(query_id, state)?;
        self.open_page(Page::Query(guess.query), state, demo);

        if peers.is_empty() {
            self.stepping.guess = Some(guess);
            return None;
        }
        self.stepping.guess = Some(guess.with_peers(peers));
        Some(node_command_effect(NodeCommand::Step { steps: 1 }))
    }

    /// Treats a peer whose name was typed as if it had been chosen with the arrow keys and Enter.
    pub(in crate::ui) fn mark_typed_peer(&mut self, peer: PeerId, state: &State, demo: &DemoNetwork) -> Option<Effect> {
        self.navigation.focus = Focus::Pane;
        if !self.guess()?.choices.contains(&peer) {
            let name = demo.shown_name(&peer);
            return self.show_error(format!("{name} is not one of the choices; choose a peer with ↑ and ↓"));
        }
        self.select_page_row(Row::Peer(peer), None, state, demo);
        self.toggle_mark(peer, state)
    }

    /// Marks or unmarks a peer. If the guess is already complete, starts the next one instead.
    pub(in crate::ui) fn toggle_mark(&mut self, peer: PeerId, state: &State) -> Option<Effect> {
        let guess = self.stepping.guess.as_mut()?;
        if !guess.is_incomplete() {
            let query_id = guess.query;
            self.stepping.guess = Some(self.try_create_guess(Some(query_id), state)?);
            self.navigation.pages.last_mut()?.selected_row = None;
            return None;
        }
        if !guess.choices.contains(&peer) {
            return self.show_error(GuessError::AlreadyQueried.to_string());
        }
        if guess.marked.contains(&peer) {
            guess.marked.retain(|marked| *marked != peer);
            return self.show_error("unmarked: choose another peer with ↑ and ↓");
        }

        guess.marked.push(peer);
        if guess.is_incomplete() {
            return None;
        }
        if let Some(script) = self.script.as_mut().filter(|script| script.is_guessing()) {
            script.clear_feedback();
        }
        Some(node_command_effect(NodeCommand::Step { steps: 1 }))
    }

    /// Creates a guess for a query, or tells the user why there is nothing to guess.
    pub(super) fn try_create_guess(&mut self, query_id: Option<QueryId>, state: &State) -> Option<Guess> {
        let query = query_id.and_then(|id| state.queries.get(id));
        match Guess::new(state, query, self.now) {
            Ok(guess) => Some(guess),
            Err(error) => {
                self.show_error(error.to_string());
                None
            }
        }
    }
}
