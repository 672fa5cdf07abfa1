//! Lets the writes that were typed before `quit` finish after the screen has closed, as they would in a script.

use std::{io, pin::pin, time::Duration};

use tokio::{
    select,
    time::{Instant, sleep},
};

use super::transfers::Downloads;
use crate::{lifecycle::EXIT_NOTICE_DELAY, stderr::print_message};
use kadscope_engine::{
    command::Command,
    format::{escape, inflect, pluralize},
    remote::RemoteNode,
    session::{self, CommandTarget, CommandTicket, Hub, StateReceiver},
};

/// The wait ends after this long without a response. A request times out after 10 seconds, and its query may then
/// succeed with other peers, so the limit has to be longer than that.
const MAX_SILENCE: Duration = Duration::from_secs(12);
const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// What the event loop has started, and has not seen the end of.
#[derive(Default)]
pub struct OpenCommands {
    /// The commands whose IDs the UI has yet to learn. A node in another process has not accepted them so far.
    pub(super) unreported: Vec<(Command, CommandTicket)>,
    pub(super) downloads: Downloads,
    /// The number of writes that had failed when the last frame was drawn.
    pub(super) shown_failures: usize,
}

impl OpenCommands {
    /// Waits until the node in this process has finished its writes, and saves the values of `get --output`.
    pub(super) async fn finish_writes(
        &mut self,
        node: &CommandTarget,
        hub: &Hub,
        state: &StateReceiver,
    ) -> io::Result<()> {
        let poll = || {
            self.save_downloads(state);
            let writes = hub.unfinished_writes();
            let remaining = if writes.are_paused { 0 } else { writes.total() + self.downloads.len() };
            Backlog { remaining, progress: hub.write_counts().responses }
        };
        select! {
            result = wait_for_backlog(poll) => result,
            () = node.closed() => Ok(()),
        }
    }

    /// Waits until a node in another process has accepted this viewer's writes, which it then finishes by itself, and
    /// saves the values of `get --output`.
    pub(super) async fn deliver_writes(&mut self, node: &RemoteNode, state: &StateReceiver) -> io::Result<()> {
        self.unreported.retain(|(command, _)| command.is_write());
        wait_for_backlog(|| {
            for (_, ticket) in &mut self.unreported {
                ticket.refresh();
            }
            self.save_downloads(state);
            let unaccepted = self.unreported.iter().filter(|(_, ticket)| matches!(ticket, CommandTicket::Awaited(_)));
            let can_finish = node.is_connected() && state.borrow().paused.is_none();
            let downloads = if can_finish { self.downloads.len() } else { 0 };
            let remaining = unaccepted.count() + downloads;
            Backlog { remaining, progress: remaining }
        })
        .await
    }

    fn save_downloads(&mut self, state: &StateReceiver) {
        for Ok(message) | Err(message) in self.downloads.poll(state) {
            print_message(&escape(&message));
        }
    }

    /// Prints how many writes the node in this process has not completed. The node must have stopped by now.
    /// `has_saved` says whether it has saved its records in a data directory.
    pub(super) fn report_lost_writes(mut self, hub: &Hub, state: &StateReceiver, has_saved: bool) {
        self.save_downloads(state);
        let counts = hub.write_counts();
        let unfinished = hub.unfinished_writes().total() + counts.dropped + self.downloads.len();
        let Some(losses) = describe_losses(counts.refused, counts.failed - self.shown_failures, unfinished) else {
            return;
        };

        let unsent = state.borrow().unsent_records.len();
        if has_saved && unsent > 0 {
            print_message(&format!(
                "{losses}. {} will be sent after the next start",
                pluralize(unsent, "saved record")
            ));
        } else {
            print_message(&losses);
        }
    }

    /// Prints how many writes a node in another process has not accepted, including each unfinished `get --output`.
    pub(super) fn report_undelivered_writes(self) {
        let unaccepted = self.unreported.iter().filter(|(_, ticket)| !matches!(ticket, CommandTicket::Assigned(_)));
        let unfinished = unaccepted.filter(|(command, _)| command.is_write()).count() + self.downloads.len();
        if unfinished > 0 {
            print_message(&format!("the node has not confirmed {}", pluralize(unfinished, "write")));
        }
    }
}

struct Backlog {
    remaining: usize,
    /// A number that changes whenever the other side responds.
    progress: usize,
}

/// Waits until no write remains, there is no more progress, or a signal arrives.
///
/// Ctrl-C counts only once the user has been told of the wait, because they may have pressed it once too often to quit.
async fn wait_for_backlog(mut poll: impl FnMut() -> Backlog) -> io::Result<()> {
    let mut next_signal = pin!(session::shutdown_signal()?);
    let started_at = Instant::now();
    let mut progressed_at = started_at;
    let mut has_explained = false;
    let mut backlog = poll();

    while backlog.remaining > 0 && progressed_at.elapsed() < MAX_SILENCE {
        if !has_explained && started_at.elapsed() >= EXIT_NOTICE_DELAY {
            let writes = pluralize(backlog.remaining, "write");
            print_message(&format!("waiting for {writes} to finish; press Ctrl-C to stop waiting"));
            has_explained = true;
        }
        select! {
            signal = &mut next_signal => {
                if has_explained || !signal.is_interrupt() {
                    break;
                }
                next_signal.set(session::shutdown_signal()?);
            }
            () = sleep(POLL_INTERVAL) => {}
        }

        let latest = poll();
        if latest.progress != backlog.progress {
            progressed_at = Instant::now();
        }
        backlog = latest;
    }
    Ok(())
}

fn describe_losses(refused: usize, failed: usize, unfinished: usize) -> Option<String> {
    let refusal = format!(
        "{} refused because too many queries were running (use `kadscope run FILE` for large batches)",
        inflect(refused, "was", "were")
    );
    let failure = inflect(failed, "failed or was not confirmed", "failed or were not confirmed");
    let losses = [(refused, refusal.as_str()), (failed, failure), (unfinished, "did not finish")];
    let losses = losses.into_iter().filter(|(count, _)| *count > 0);
    let clauses: Vec<String> = losses.map(|(count, fate)| format!("{} {fate}", pluralize(count, "write"))).collect();
    (!clauses.is_empty()).then(|| clauses.join("; "))
}
