//! Prints the changes that `copies --every` finds after its first round.
//!
//! They belong to no command, so they go to standard error, and affect neither `expect` nor the exit status.

use tokio::{spawn, sync::watch};

use super::Runner;
use crate::{headless::printer::ResultFormat, stderr::print_message};
use kadscope_engine::{
    dht::Key,
    format::escape,
    session::StateReceiver,
    state::{DemoNetwork, Notice, State, notices::NoticeKind},
};

impl Runner {
    /// Starts to print the changes of a key. On an attached node, those of other viewers' keys stay out of the output.
    pub(super) fn follow_copies(&mut self, key: &Key) {
        if self.printer.format == ResultFormat::Json {
            return;
        }
        let task = spawn(print_changes(key.clone(), self.observed.current(), self.demo.clone()));
        if let Some(earlier) = self.run_state.copy_followers.insert(key.clone(), task.abort_handle()) {
            earlier.abort();
        }
    }
}

async fn print_changes(key: Key, mut state_rx: StateReceiver, demo: watch::Receiver<DemoNetwork>) {
    let newest_number = |state: &State| state.notices.newest_first().next().map(|notice| notice.number);
    let mut seen = newest_number(&state_rx.borrow());
    while state_rx.changed().await.is_ok() {
        let state = state_rx.borrow_and_update();
        let unseen = state.notices.newest_first().take_while(|notice| Some(notice.number) > seen);
        let changes: Vec<_> =
            unseen.filter(|notice| is_later_round(notice, &key, &state)).map(|notice| notice.kind.message()).collect();
        seen = seen.max(newest_number(&state));
        // Printing may block, so nothing may stay locked.
        drop(state);

        for message in changes.iter().rev() {
            let line = demo.borrow().render_for_script(message);
            print_message(&escape(&line));
        }
    }
}

/// A later round gets a notice only if a peer's mark has changed.
fn is_later_round(notice: &Notice, key: &Key, state: &State) -> bool {
    let NoticeKind::QueryFinished { query, .. } = notice.kind else { return false };
    state
        .queries
        .get(query)
        .is_some_and(|query| query.kind.asks_each() && !query.is_from_command() && query.key == *key)
}
