//! Where the copies of a record are, and the sentence that says whether it is safe.

use std::{cmp::Reverse, collections::BTreeMap, mem};

use super::{census::Census, mark::Mark, tree::Bracket};
use crate::{
    ui::lists::node_list::SortTarget,
    view::{
        Scene,
        diagrams::lookup::status,
        widgets::{names, page_writer::Answer, text},
    },
};
use kadscope_engine::{
    dht::{Key, Kind, PeerId, Timestamp},
    event::RecordKind,
    format::{inflect, pluralize},
    state::{
        Query,
        demo::NodeRole,
        queries::lookup::PeerStage,
        records::{Handover, RecordIdentity},
    },
};

/// Keeps the cost of a frame bounded if a key is queried again and again.
const MAX_CONSULTED_QUERIES: usize = 8;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Holding {
    Copy,
    OtherValue,
    Nothing,
}

/// How the copies are known.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Evidence {
    /// The demo network knows every store.
    Complete,
    /// Queries have checked some peers, most recently at this time.
    Seen(Timestamp),
    None,
    /// A quiz asks for the copies.
    Hidden,
}

pub(super) struct Copies<'a> {
    scene: &'a Scene<'a>,
    target: &'a SortTarget,
    evidence: Evidence,
    /// What each node holds, including this one.
    holdings: BTreeMap<PeerId, Holding>,
    /// The k closest nodes that could store the record, closest first.
    closest: Vec<PeerId>,
    /// Whether this node is still sending the record out, so that no copy is missing yet.
    is_storing: bool,
}

impl<'a> Copies<'a> {
    pub(super) fn new(scene: &'a Scene<'a>, target: &'a SortTarget, census: &Census, query: Option<&Query>) -> Self {
        let Scene { demo, ui, .. } = *scene;
        let is_storing = query.is_some_and(|query| query.kind.stores() && query.finished.is_none());
        let mut copies = Self {
            scene,
            target,
            evidence: Evidence::None,
            holdings: BTreeMap::new(),
            closest: Vec::new(),
            is_storing,
        };

        copies.add_sightings();
        if scene.hides.holders {
            copies.holdings.clear();
            copies.evidence = Evidence::Hidden;
        } else if demo.exists() && (ui.is_live() || copies.is_recorded_in_full()) {
            // Only queries can tell what a guest holds.
            let mut seen = mem::take(&mut copies.holdings);
            let outdated = demo.outdated_holders(target.kind, &target.key);
            for index in demo.holders(target.kind, &target.key) {
                let holding = if outdated.contains(&index) { Holding::OtherValue } else { Holding::Copy };
                copies.holdings.insert(demo.nodes[index].peer, holding);
            }
            if demo.guests.present().next().is_some() {
                seen.retain(|peer, _| demo.index_of(peer).is_none() && census.fault(peer).is_none());
                copies.holdings.extend(seen);
            }
            copies.evidence = Evidence::Complete;
        } else {
            copies.holdings.retain(|peer, _| census.fault(peer).is_none_or(|fault| fault == Mark::CutOff));
        }
        copies.closest = if demo.exists() { copies.closest_demo_nodes() } else { copies.closest_peers(census, query) };
        copies
    }

    /// Returns whether a recording knows all copies. It reports the holders at the end of a query, but not their values.
    fn is_recorded_in_full(&self) -> bool {
        let Scene { state, demo, .. } = *self.scene;
        let SortTarget { key, kind, .. } = self.target;
        let was_put = state.queries.iter().any(|query| query.key == *key && query.kind == Kind::Put);
        let may_differ = *kind == RecordKind::Value && (was_put || self.other_value_count() > 0);
        let is_doubtful = may_differ && demo.holders(*kind, key).any(|index| !self.has_copy(&demo.nodes[index].peer));
        demo.has_reported_holders(*kind, key) && !self.is_storing && !is_doubtful
    }

    fn other_value_count(&self) -> usize {
        self.holdings.values().filter(|holding| **holding == Holding::OtherValue).count()
    }

    /// Adds the latest news about each peer, back to the query that last stored the record.
    fn add_sightings(&mut self) {
        let Scene { state, now, .. } = *self.scene;
        let SortTarget { key, kind, .. } = self.target;
        let is_relevant = |query: &&Query| query.key == *key && RecordKind::for_query(query.kind) == *kind;
        let mut queries: Vec<&Query> = state.queries.iter().filter(is_relevant).collect();
        queries.sort_by_key(|query| Reverse(query.id));

        let known = state.known_copies(key);
        // Provider records are never handed over.
        let handovers = (*kind == RecordKind::Value).then(|| state.records.recent_handovers(key));
        let mut handovers = handovers.into_iter().flatten().peekable();
        for query in queries.into_iter().take(MAX_CONSULTED_QUERIES) {
            let seen_at = query.finished.unwrap_or(now);
            while let Some(handover) = handovers.next_if(|handover| handover.at >= query.started) {
                self.add_handover(handover);
            }
            for (peer, holding) in sightings(self.scene, query) {
                let has_expired =
                    *kind == RecordKind::Value && known.is_expired(&peer, now) && !known.is_expired(&peer, seen_at);
                self.holdings.entry(peer).or_insert(if has_expired { Holding::Nothing } else { holding });
                if self.evidence == Evidence::None {
                    self.evidence = Evidence::Seen(seen_at);
                }
            }
            if query.kind == Kind::Put {
                break;
            }
        }

        for handover in handovers {
            self.add_handover(handover);
        }

        let provider = (*kind == RecordKind::Provider).then_some(state.session.peer);
        let own_record = state.records.find(&RecordIdentity::new(Key::new(key.bytes()), provider));
        if own_record.is_some_and(|record| !record.is_expired(now)) {
            self.holdings.entry(state.session.peer).or_insert(Holding::Copy);
        } else if *kind == RecordKind::Value && !state.program.is_store_unreadable {
            self.holdings.remove(&state.session.peer);
        }
    }

    fn add_handover(&mut self, handover: &Handover) {
        self.holdings.entry(handover.peer).or_insert(Holding::Copy);
        if self.evidence == Evidence::None {
            self.evidence = Evidence::Seen(handover.at);
        }
    }

    fn closest_demo_nodes(&self) -> Vec<PeerId> {
        let Scene { state, demo, .. } = *self.scene;
        let SortTarget { key, kind, position, .. } = self.target;
        let own_index = demo.index_at(&state.position);
        // A node sends its record to the k closest nodes other than itself.
        let is_sender = self.is_storing
            || own_index.is_some_and(|index| demo.publishers(key).contains(&index))
            || demo.provider_holders(key, &state.session.peer).next().is_some()
            || demo.holders(*kind, key).next().is_none();
        let closest = demo.closest(position, state.session.k, is_sender.then_some(&state.session.peer));
        closest.into_iter().map(|index| demo.nodes[index].peer).collect()
    }

    fn closest_peers(&self, census: &Census, query: Option<&Query>) -> Vec<PeerId> {
        let state = self.scene.state;
        let progress = |peer: &PeerId| Some(query?.lookup()?.peer(peer)?.stage);
        let responders =
            query.into_iter().flat_map(Query::lookup_peers).filter(|peer| peer.stage == PeerStage::Responded);
        let mut peers: Vec<PeerId> = census.closest_servers().chain(responders.map(|peer| peer.id)).collect();
        peers.extend(self.holdings.keys().filter(|peer| **peer != state.session.peer));
        peers.retain(|peer| census.fault(peer).is_none() && progress(peer) != Some(PeerStage::Failed));
        peers.sort_by_cached_key(|peer| state.peers.position(peer).distance(&self.target.position));
        peers.dedup();
        peers.truncate(state.session.k);
        peers
    }

    pub(super) fn closest(&self) -> &[PeerId] {
        &self.closest
    }

    fn has_copy(&self, peer: &PeerId) -> bool {
        self.holdings.get(peer) == Some(&Holding::Copy)
    }

    pub(super) fn own_mark(&self) -> Option<Mark> {
        match self.holdings.get(&self.scene.state.session.peer)? {
            Holding::Copy => Some(Mark::Holder),
            Holding::OtherValue => Some(Mark::OtherValue),
            Holding::Nothing => None,
        }
    }

    fn has_own_copy(&self) -> bool {
        self.has_copy(&self.scene.state.session.peer)
    }

    fn holders(&self) -> impl Iterator<Item = &PeerId> {
        self.holdings.iter().filter(|(_, holding)| **holding == Holding::Copy).map(|(peer, _)| peer)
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

    /// Returns whether the closest nodes ought to have the record by now.
    fn is_expected(&self) -> bool {
        !self.is_storing && (self.holders().next().is_some() || self.is_lost())
    }

    fn is_checked(&self, peer: &PeerId) -> bool {
        self.evidence == Evidence::Complete || self.holdings.contains_key(peer)
    }

    fn count_closest(&self, predicate: impl Fn(&PeerId) -> bool) -> usize {
        self.closest.iter().filter(|peer| predicate(peer)).count()
    }

    /// Returns the nodes that hold something under the key.
    pub(super) fn holder_marks(&self) -> impl Iterator<Item = (PeerId, Mark)> {
        self.holdings.iter().filter_map(|(peer, holding)| {
            let mark = match (holding, self.target.kind) {
                (Holding::Nothing, _) => return None,
                (Holding::OtherValue, _) => Mark::OtherValue,
                (Holding::Copy, _) if self.is_cut_off(peer) => Mark::CutOffHolder,
                (Holding::Copy, RecordKind::Value) => Mark::Holder,
                (Holding::Copy, RecordKind::Provider) => Mark::ProviderHolder,
            };
            Some((*peer, mark))
        })
    }

    /// Returns the mark for one of the closest nodes that is not a holder.
    pub(super) fn vacancy_mark(&self, peer: &PeerId) -> Mark {
        match self.evidence {
            Evidence::Hidden => Mark::Unchecked,
            _ if !self.is_expected() => Mark::Closest,
            _ if self.is_checked(peer) => Mark::Missing,
            _ => Mark::Unchecked,
        }
    }

    /// Returns the word that sets the closest nodes apart from even closer ones, with a blank before it.
    fn qualifier(&self, closer_faults: &[Mark]) -> &'static str {
        if !self.scene.demo.exists() {
            " known"
        } else if closer_faults.iter().any(|fault| matches!(fault, Mark::Sybil | Mark::Liar)) {
            " honest"
        } else if closer_faults.contains(&Mark::Unreachable) {
            " reachable"
        } else if closer_faults.iter().any(|fault| matches!(fault, Mark::Stopped | Mark::Silent)) {
            " running"
        } else if self.is_this_node_skipped() {
            " other"
        } else {
            ""
        }
    }

    /// Returns whether this node would be one of the closest, if it did not leave itself out as the sender.
    fn is_this_node_skipped(&self) -> bool {
        let state = self.scene.state;
        let is_farther = |peer: &PeerId| {
            state.peers.position(peer).distance(&self.target.position) > state.position.distance(&self.target.position)
        };
        !self.closest.contains(&state.session.peer) && self.closest.last().is_some_and(is_farther)
    }

    pub(super) fn bracket(&self, closer_faults: &[Mark]) -> Bracket {
        let total = self.closest.len();
        let held = self.count_closest(|peer| self.has_copy(peer));
        let subject = match self.qualifier(closer_faults) {
            " other" => format!("{total} closest besides you"),
            qualifier if self.is_this_node_skipped() => format!("{total} closest{qualifier} peers"),
            qualifier => format!("{total} closest{qualifier}"),
        };
        let unchecked = self.count_closest(|peer| !self.is_checked(peer));
        if held == 0 && (!self.is_expected() || unchecked > 0) {
            return Bracket { subject, outcome: None, is_warning: false };
        }

        let verb = if self.evidence == Evidence::Complete { inflect(held, "has", "have") } else { "had" };
        let share = match held {
            0 => "none".to_owned(),
            2.. if held == total => "all".to_owned(),
            _ => held.to_string(),
        };
        Bracket {
            subject,
            outcome: Some(format!("{share} {verb} it")),
            is_warning: self.is_expected() && held + unchecked < total,
        }
    }

    /// Says whether the record is safe. `name` is the quoted key.
    pub(super) fn answer(&self, name: &str, closer_faults: &[Mark]) -> Answer {
        let subject = match self.target.kind {
            RecordKind::Value if self.scene.demo.is_update_lost(&self.target.key) => format!("An old value of {name}"),
            RecordKind::Value if self.evidence == Evidence::Complete && self.other_value_count() > 0 => {
                format!("The latest {name}")
            }
            RecordKind::Value => name.to_owned(),
            RecordKind::Provider => format!("The provider record of {name}"),
        };
        let other_count = self.holders().count() - usize::from(self.has_own_copy());
        let headline = match self.evidence {
            Evidence::Hidden => format!("The copies of {name} are hidden until you answer."),
            _ if other_count > 0 => self.describe_spread(&subject, closer_faults),
            _ if self.is_storing => format!("{subject} has not reached another node yet."),
            Evidence::Complete if self.has_own_copy() => format!("{subject} is only on this node."),
            Evidence::Complete if self.is_lost() => format!("{subject} is lost: every node that held it has stopped."),
            Evidence::Complete => format!("{subject} is not stored on any demo node."),
            _ if self.has_own_copy() => format!("{subject} is on this node, and no other copy is known."),
            Evidence::Seen(_) | Evidence::None => format!("{subject} is not known to be stored anywhere."),
        };

        let mut remarks: Vec<String> = self.describe_other_values().into_iter().collect();
        remarks.extend(self.describe_newcomers());
        remarks.extend(describe_faults(closer_faults));
        let unchecked = self.count_closest(|peer| !self.is_checked(peer));
        if unchecked > 0 && self.evidence != Evidence::Hidden && !self.is_storing {
            let verb = inflect(unchecked, "was", "were");
            remarks.push(format!("{} {verb} not checked.", pluralize(unchecked, "close peer")));
        }
        Answer::new(headline, remarks.join(" "))
    }

    fn describe_other_values(&self) -> Option<String> {
        let count = self.other_value_count();
        let verb = if self.evidence == Evidence::Complete { inflect(count, "has", "have") } else { "had" };
        (count > 0).then(|| format!("{} {verb} a different value.", pluralize(count, "node")))
    }

    /// Names the closest nodes that lack the record because they started after it was stored.
    fn describe_newcomers(&self) -> Option<String> {
        let demo = self.scene.demo;
        let is_newcomer = |index| demo.started_after_record(index, self.target.kind, &self.target.key);
        let is_empty = |peer: &PeerId| self.holdings.get(peer).is_none_or(|holding| *holding == Holding::Nothing);
        let missing = self.closest.iter().filter(|peer| is_empty(peer) && self.vacancy_mark(peer) == Mark::Missing);
        let newcomers: Vec<PeerId> =
            missing.filter(|peer| demo.index_of(peer).is_some_and(is_newcomer)).copied().collect();
        (!newcomers.is_empty()).then(|| format!("{} joined later.", names::in_sentence(self.scene, &newcomers)))
    }

    fn describe_spread(&self, subject: &str, closer_faults: &[Mark]) -> String {
        let Scene { state, demo, now, .. } = *self.scene;
        let total = self.closest.len();
        let held = self.count_closest(|peer| self.has_copy(peer));
        let is_short = self.is_expected() && self.closest.iter().all(|peer| self.is_checked(peer));
        let noun = format!("closest{} {}", self.qualifier(closer_faults), if demo.exists() { "node" } else { "peer" });
        let closest = match held {
            3.. if held == state.peers.len() && !demo.exists() => format!("all {total} known peers"),
            1 if total == 1 => format!("its {noun}"),
            0 => format!("none of its {}", pluralize(total, &noun)),
            2 if total == 2 => format!("both of its {noun}s"),
            _ if held == total => format!("all {total} of its {noun}s"),
            _ if is_short => format!("only {held} of its {total} {noun}s"),
            _ => format!("{held} of its {total} {noun}s"),
        };

        let is_own_copy_extra = self.has_own_copy() && !self.closest.contains(&state.session.peer);
        let farther = self.holders().count() - held - usize::from(is_own_copy_extra);
        let cut_off = self.holders().filter(|peer| self.is_cut_off(peer)).count();
        let sybils = closer_faults.iter().filter(|fault| **fault == Mark::Sybil).count();
        let conjunction = if held == 0 { "but" } else { "and" };
        let rest = match (is_own_copy_extra, farther) {
            _ if cut_off > 0 => format!(", but {cut_off} {} cut off", inflect(cut_off, "copy is", "copies are")),
            _ if sybils > 0 => format!(", but {sybils} {} closer", inflect(sybils, "sybil is", "sybils are")),
            (false, 0) => String::new(),
            (true, 0) => format!(", {conjunction} on this node"),
            (false, _) => format!(", {conjunction} on {}", pluralize(farther, "other")),
            (true, _) => format!(", {conjunction} on this node and {}", pluralize(farther, "other")),
        };
        match self.evidence {
            Evidence::Seen(at) => {
                format!("{subject} was seen {} on {closest}{rest}.", text::format_ago(at, now))
            }
            _ => format!("{subject} is on {closest}{rest}."),
        }
    }
}

/// Returns what a query has learned about the stores of peers.
fn sightings(scene: &Scene, query: &Query) -> BTreeMap<PeerId, Holding> {
    let mut holdings = BTreeMap::new();
    let Some(lookup) = query.lookup() else { return holdings };
    if matches!(query.kind, Kind::Get | Kind::Providers) {
        let empty = lookup.peers.values().filter(|peer| peer.stage == PeerStage::Responded && !peer.has_record);
        holdings.extend(empty.map(|peer| (peer.id, Holding::Nothing)));
    }
    for (peer, status) in status::record_statuses(scene, query, lookup) {
        let holding = match status.mark {
            status::Mark::Holder => Holding::Copy,
            status::Mark::OtherValue => Holding::OtherValue,
            status::Mark::Waiting => continue,
            _ if query.unchecked.contains(&peer) => continue,
            _ => Holding::Nothing,
        };
        holdings.insert(peer, holding);
    }
    holdings
}

fn describe_faults(faults: &[Mark]) -> Vec<String> {
    let wordings = [
        (Mark::Sybil, "is a sybil", "are sybils"),
        (Mark::Liar, "is a liar", "are liars"),
        (Mark::Stopped, "has stopped", "have stopped"),
        (Mark::Silent, "is silent", "are silent"),
        (Mark::Unreachable, "is unreachable", "are unreachable"),
    ];
    let describe = |(mark, singular, plural)| {
        let count = faults.iter().filter(|fault| **fault == mark).count();
        (count > 0).then(|| format!("{} near the key {}.", pluralize(count, "node"), inflect(count, singular, plural)))
    };
    wordings.into_iter().filter_map(describe).collect()
}
