//! Where the copies of a record are, where they ought to be, and who provides its key.

mod wording;

use std::collections::BTreeMap;

use super::{builder::TreeBuilder, mark::Mark};
use crate::{
    ui::lists::node_list::SortTarget,
    view::{
        Scene,
        diagrams::lookup::{
            record_statuses,
            status::{self, Status},
        },
    },
};
use kadscope_engine::{
    dht::PeerId,
    event::RecordKind,
    state::{
        Query, State,
        demo::NodeRole,
        queries::lookup::{LookupPeer, PeerStage},
        records::holders::{Evidence, Holders, Holding, Providers, Provision, Subject},
    },
};

/// Returns whether a server has been heard from since a finished query missed its response. The map shows the present.
pub(super) fn has_recovered(state: &State, query: &Query, request: &LookupPeer) -> bool {
    let Some((peer, end)) = state.peers.get(&request.id).zip(query.finished) else { return false };
    let is_heard = request.has_responded_late() || peer.last_seen > Some(request.completed_at.unwrap_or(end).max(end));
    is_heard && peer.can_store() && !peer.is_silent()
}

pub(super) struct Copies<'a> {
    scene: &'a Scene<'a>,
    target: &'a SortTarget,
    evidence: Evidence,
    /// Whether the copies are of a value that this node has not read, and whether it knows of one before that.
    is_unread: bool,
    has_earlier_value: bool,
    providers: Providers,
    /// What each node holds, including this node. Peers that are gone or were not checked have no entry.
    holdings: BTreeMap<PeerId, Holding>,
    /// The k closest nodes that could store the record, closest first.
    closest: Vec<PeerId>,
    /// Whether this node is still sending the record out, so that no copy is missing yet.
    is_storing: bool,
    query: Option<&'a Query>,
}

impl<'a> Copies<'a> {
    pub(super) fn new(
        scene: &'a Scene<'a>,
        target: &'a SortTarget,
        builder: &TreeBuilder,
        query: Option<&'a Query>,
    ) -> Self {
        let state = scene.state;
        let is_storing = query.is_some_and(|query| query.kind.stores() && query.finished.is_none());
        let holders = if scene.hides.holders {
            Holders::default()
        } else {
            scene.holders(Subject::new(target.kind, &target.key))
        };
        let has_earlier_value = holders.has_earlier_value(query);
        let Holders { evidence, is_unread, own, peers, .. } = holders;
        let holdings = peers.into_iter().map(|(peer, known)| (peer, known.holding));
        let checked = holdings.filter(|(_, holding)| !matches!(holding, Holding::Gone | Holding::Unchecked));
        let holdings = checked.chain(own.map(|holding| (state.session.peer, holding))).collect();

        let providers = scene.providers(target.kind, &target.key);
        let mut copies = Self {
            scene,
            target,
            evidence,
            is_unread,
            has_earlier_value,
            providers,
            holdings,
            closest: Vec::new(),
            is_storing,
            query,
        };
        copies.closest =
            if scene.knows_all_nodes() { copies.closest_demo_nodes() } else { copies.closest_peers(builder) };
        copies
    }

    fn other_value_count(&self) -> usize {
        self.holdings.values().filter(|holding| **holding == Holding::OtherValue).count()
    }

    fn closest_demo_nodes(&self) -> Vec<PeerId> {
        let Scene { state, demo, .. } = *self.scene;
        let SortTarget { key, kind, position, .. } = self.target;
        let own_index = demo.index_at(&state.position);
        // A node sends its record to the k closest nodes other than itself.
        let is_sender = self.is_storing
            || own_index.is_some_and(|index| demo.publishers(key).contains(&index))
            || demo.provider_holders(key, &state.session.peer).next().is_some()
            || self.providers.is_active(&state.session.peer)
            || demo.holders(*kind, key).next().is_none();
        let closest = demo.closest(position, state.session.k, is_sender.then_some(&state.session.peer));
        closest.into_iter().map(|index| demo.nodes[index].peer).collect()
    }

    fn closest_peers(&self, builder: &TreeBuilder) -> Vec<PeerId> {
        let query = self.query;
        let state = self.scene.state;
        let has_failed = |id: &PeerId| {
            let request = query.and_then(|query| Some((query, query.lookup()?.peer(id)?)));
            request.is_some_and(|(query, peer)| peer.stage == PeerStage::Failed && !has_recovered(state, query, peer))
        };
        let responders =
            query.into_iter().flat_map(Query::lookup_peers).filter(|peer| peer.stage == PeerStage::Responded);
        let mut peers: Vec<PeerId> = builder.closest_servers().chain(responders.map(|peer| peer.id)).collect();
        peers.extend(self.holdings.keys().filter(|peer| **peer != state.session.peer));
        peers.retain(|peer| !has_failed(peer));
        peers.retain(|id| {
            state.peers.get(id).is_none_or(|peer| !peer.is_gone() && !peer.is_foreign_server && !peer.is_hidden())
        });
        state.expected_holders(Subject::new(self.target.kind, &self.target.key), peers)
    }

    /// Returns whether the network is real, not a demo, and this node is among the k closest.
    fn includes_this_real_node(&self) -> bool {
        !self.scene.knows_all_nodes() && self.closest.contains(&self.scene.state.session.peer)
    }

    pub(super) fn closest(&self) -> &[PeerId] {
        &self.closest
    }

    /// Returns whether a node counts as a holder in the answer and the bracket. If no copy was seen, the peers that
    /// were sent an announcement count instead.
    fn has_copy(&self, peer: &PeerId) -> bool {
        match self.holdings.get(peer) {
            Some(Holding::Copy) => true,
            Some(Holding::Sent) => self.evidence == Evidence::Sent,
            _ => false,
        }
    }

    /// Returns the providers to mark on the map: those that are active, and those that are gone. The caller marks a
    /// faulty provider with its fault.
    pub(super) fn marked_providers(&self) -> impl Iterator<Item = PeerId> {
        self.providers.with(Provision::Active).chain(self.providers.with(Provision::Gone))
    }

    pub(super) fn own_mark(&self) -> Option<Mark> {
        if self.providers.is_active(&self.scene.state.session.peer) {
            return Some(Mark::Provider);
        }
        match self.holdings.get(&self.scene.state.session.peer)? {
            Holding::Copy if self.target.kind == RecordKind::Provider => Some(Mark::ProviderHolder),
            Holding::Copy => Some(Mark::Holder),
            Holding::OtherValue => Some(Mark::OtherValue),
            _ => None,
        }
    }

    fn has_own_copy(&self) -> bool {
        self.has_copy(&self.scene.state.session.peer)
    }

    fn holders(&self) -> impl Iterator<Item = &PeerId> {
        self.holdings.keys().filter(|peer| self.has_copy(peer))
    }

    fn is_cut_off(&self, peer: &PeerId) -> bool {
        let Scene { state, demo, .. } = *self.scene;
        let role = demo.index_at(&state.peers.position(peer)).map(|index| demo.nodes[index].role);
        *peer != state.session.peer
            && (role == Some(NodeRole::Unreachable) || demo.are_partitioned(peer, &state.session.peer))
    }

    fn is_lost(&self) -> bool {
        self.evidence == Evidence::Complete && self.scene.demo.is_lost(self.target.kind, &self.target.key)
    }

    /// Returns whether this node's store has a provider record for the key, as a sign that the closest peers should
    /// too.
    ///
    /// An expired record counts, because the peers' copies may outlive it. Returns `false` if a demo network already
    /// tells what every node holds.
    fn was_told_of_provider(&self) -> bool {
        let mut records = self.scene.state.records.with_key(&self.target.key);
        self.target.kind == RecordKind::Provider
            && self.evidence != Evidence::Complete
            && records.any(|record| record.identity.provider().is_some())
    }

    /// Returns whether the closest nodes ought to have the record by now.
    fn is_expected(&self) -> bool {
        !self.is_storing && (self.holders().next().is_some() || self.is_lost() || self.was_told_of_provider())
    }

    /// Returns whether the result of a finished query is out of date: a copy that the query saw is now gone or cut off,
    /// or one of the closest nodes lacks the record and was unknown to the query.
    pub(super) fn have_changed_since(&self, query: &Query) -> bool {
        let (Some(lookup), Some(_)) = (query.lookup(), query.finished) else { return false };
        let is_gone = |(peer, status): (PeerId, Status)| {
            matches!(status.mark, status::Mark::Lost | status::Mark::SilentHolder | status::Mark::FormerHolder)
                || self.is_cut_off(&peer)
        };
        let is_new_gap = |peer: &PeerId| {
            *peer != self.scene.state.session.peer
                && lookup.peer(peer).is_none()
                && self.vacancy_mark(peer) == Mark::Missing
        };
        record_statuses(self.scene, query, lookup).into_iter().any(is_gone) || self.closest.iter().any(is_new_gap)
    }

    fn is_checked(&self, peer: &PeerId) -> bool {
        self.evidence == Evidence::Complete || self.holdings.get(peer).is_some_and(|holding| *holding != Holding::Sent)
    }

    fn count_closest(&self, predicate: impl Fn(&PeerId) -> bool) -> usize {
        self.closest.iter().filter(|peer| predicate(peer)).count()
    }

    /// Returns the nodes that hold something under the key.
    pub(super) fn holder_marks(&self) -> impl Iterator<Item = (PeerId, Mark)> {
        self.holdings.iter().filter_map(|(peer, holding)| {
            let mark = match (holding, self.target.kind) {
                (Holding::Sent, _) => Mark::Sent,
                (Holding::OtherValue, _) => Mark::OtherValue,
                (Holding::Copy, _) if self.is_cut_off(peer) => Mark::CutOffHolder,
                (Holding::Copy, RecordKind::Value) => Mark::Holder,
                (Holding::Copy, RecordKind::Provider) => Mark::ProviderHolder,
                _ => return None,
            };
            Some((*peer, mark))
        })
    }

    /// Returns the mark for one of the closest nodes that is not a holder.
    pub(super) fn vacancy_mark(&self, peer: &PeerId) -> Mark {
        if !self.is_expected() && !self.scene.hides.holders {
            Mark::Closest
        } else if self.is_checked(peer) {
            Mark::Missing
        } else {
            Mark::Unchecked
        }
    }
}
