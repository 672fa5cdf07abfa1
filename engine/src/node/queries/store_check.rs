//! Asks the peers that did not clearly confirm a `put` whether they hold its value.

use tracing::info;

use super::{Queries, StoredValue};
use crate::{
    dht::{PeerId, QueryId, name::display_key},
    event::{Event, StoreCheck},
    node::{context::Context, log_target, peers::Peers, probes::Probes},
};

/// The maximum number of stored values that are checked concurrently, each at up to k peers. Any further values
/// remain unconfirmed.
const MAX_STORE_CHECKS: usize = 8;

impl Queries {
    /// Checks whether the peers that did not confirm a stored value hold it, and returns the peers being checked.
    ///
    /// All results are reported together, in a single event.
    pub(super) fn start_store_check(
        &mut self,
        ctx: &mut Context,
        peers: &Peers,
        probes: &mut Probes,
        query: QueryId,
        stored: StoredValue,
    ) -> Vec<PeerId> {
        let StoredValue { key, value, unconfirmed, .. } = stored;
        if unconfirmed.is_empty() || self.store_checks.len() >= MAX_STORE_CHECKS {
            return Vec::new();
        }

        info!(
            target: log_target::QUERY,
            node = %ctx.local_peer_id,
            key = display_key(&key),
            peers = unconfirmed.len(),
            "checking peers that did not confirm a value"
        );
        let requesters: Vec<_> =
            unconfirmed.iter().map(|&peer| (peer, probes.requester_for(ctx, peers, peer, &[]))).collect();
        self.store_checks.insert(query);
        self.commands.expect_result(query);
        probes.spawn(async move {
            let requests =
                requesters.iter().map(|(peer, requester)| async { (*peer, requester.check_value(&key, &value).await) });
            let mut checks = futures::future::join_all(requests).await;
            checks.sort_by_key(|(_, result)| StoreCheck::ALL.iter().position(|variant| variant == result));
            Event::StoreChecked { query, checks }
        });
        unconfirmed
    }

    /// Reports all running checks as having no results. Their tasks must have been aborted.
    pub(super) fn cancel_store_checks(&mut self, ctx: &mut Context) {
        for query in std::mem::take(&mut self.store_checks) {
            self.commands.emit_result(ctx, query, Event::StoreChecked { query, checks: Vec::new() });
        }
    }
}
