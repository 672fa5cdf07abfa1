//! Chooses the queries that may end without their slow peers.

use libp2p::kad::{self, Quorum, Record, store::RecordStore as _};

use super::{FollowUp, Queries};
use crate::{
    dht::{Key, Kind, PeerId, name},
    node::{
        context::Context,
        kademlia::{EarlyEnd, Goal},
        peers::Peers,
        store::record_key,
    },
};

/// A query that sends the value of a `put` to its prompt peers, to find out whether the slow ones are needed.
///
/// kad cannot resume a lookup, so the `put` itself must not end before that is known.
pub(super) struct TrialStore {
    put: kad::QueryId,
    pub(super) recipients: Vec<PeerId>,
    missing_acknowledgments: usize,
}

impl TrialStore {
    pub(super) fn on_acknowledged(&mut self, ctx: &mut Context) {
        self.missing_acknowledgments = self.missing_acknowledgments.saturating_sub(1);
        if self.missing_acknowledgments == 0 {
            ctx.kademlia_mut().store_early(self.put);
        }
    }
}

impl Queries {
    /// Lets the query of a command, or a lookup of upkeep, end as soon as it has a good result.
    pub(super) fn allow_early_end(&self, ctx: &mut Context, id: kad::QueryId, kind: Kind, key: &Key, known: &[PeerId]) {
        if !ctx.config.allows_early_ends() {
            return;
        }

        let is_ipns = name::is_ipns(key.bytes());
        let quorum = self.quorum.required_count(ctx.k()).get();
        let goal = match kind {
            _ if !is_ipns && self.upkeep.as_ref().is_some_and(|upkeep| upkeep.may_end_early(id)) => Goal::AnyPeer,
            _ if !self.commands.has_created(id) => return,
            Kind::Get => Goal::Value {
                quorum,
                value: ctx.kad().store_mut().get(&record_key(key)).map(|record| record.value.clone()),
            },
            Kind::Providers => Goal::Provider,
            // A sha2-256 hash may be a peer ID as well as a CID, and missing the peer would be worse than waiting. So
            // treat any possible peer ID as a peer to find.
            Kind::Closest => match name::possible_peer_id(key) {
                Some(peer) if peer != ctx.local_peer_id => Goal::TargetPeer,
                _ => Goal::AnyPeer,
            },
            // Only upkeep gives the skipped peers their record later, so a node without it waits for all peers. So does
            // a command with `--region`.
            _ if self.upkeep.is_none() || self.regions.contains_key(&id) => return,
            Kind::Put if !is_ipns => Goal::Store { quorum, was_asked: false },
            Kind::Provide => Goal::Store { quorum: 1, was_asked: false },
            _ => return,
        };
        let early_end = EarlyEnd::new(ctx.local_peer_id, key, ctx.config.k, goal, known);
        ctx.kademlia_mut().allow_early_end(id, early_end);
    }

    /// Lets a `put` or `provide` go ahead without its slow peers if it succeeds with `responders` alone.
    pub(in crate::node) fn on_could_store_early(
        &mut self,
        ctx: &mut Context,
        peers: &Peers,
        id: kad::QueryId,
        key: &Key,
        responders: Vec<PeerId>,
    ) {
        let Some(FollowUp::Store(stored)) = self.follow_ups.get(&id) else {
            if responders.iter().any(|peer| peers.quirks(peer).stores_providers_for(key.bytes())) {
                ctx.kademlia_mut().store_early(id);
            }
            return;
        };

        let record =
            Record { publisher: Some(ctx.local_peer_id), ..Record::new(record_key(key), stored.value.clone()) };
        let missing_acknowledgments = self.quorum.required_count(ctx.k()).get();
        let trial = TrialStore { put: id, recipients: responders.clone(), missing_acknowledgments };
        let start = |kad: &mut kad::Behaviour<_>| kad.put_record_to(record, responders.into_iter(), Quorum::All);
        self.start_internal_query(ctx, FollowUp::Trial(trial), start);
    }
}
