//! Where the copies of a record are, and the sentence that says whether it is safe.

use std::collections::BTreeMap;

use super::{census::Census, mark::Mark, tree::Bracket};
use crate::{
    ui::lists::node_list::SortTarget,
    view::{
        Scene,
        diagrams::lookup::status::{self, Status},
        widgets::{names, page_writer::Answer, text},
    },
};
use kadscope_engine::{
    dht::PeerId,
    event::RecordKind,
    format::{inflect, pluralize},
    state::{
        Query,
        demo::NodeRole,
        queries::lookup::PeerStage,
        records::holders::{Evidence, Holders, Holding, Subject},
    },
};

pub(super) struct Copies<'a> {
    scene: &'a Scene<'a>,
    target: &'a SortTarget,
    evidence: Evidence,
    /// What each checked node holds, including this one.
    holdings: BTreeMap<PeerId, Holding>,
    /// The k closest nodes that could store the record, closest first.
    closest: Vec<PeerId>,
    /// Whether this node is still sending the record out, so that no copy is missing yet.
    is_storing: bool,
}

impl<'a> Copies<'a> {
    pub(super) fn new(scene: &'a Scene<'a>, target: &'a SortTarget, census: &Census, query: Option<&Query>) -> Self {
        let Scene { state, demo, .. } = *scene;
        let is_storing = query.is_some_and(|query| query.kind.stores() && query.finished.is_none());
        let Holders { evidence, own, peers, .. } = if scene.hides.holders {
            Holders::default()
        } else {
            scene.holders(Subject::new(target.kind, &target.key))
        };
        let holdings = peers.into_iter().map(|(peer, known)| (peer, known.holding));
        let checked = holdings.filter(|(_, holding)| !matches!(holding, Holding::Gone | Holding::Unchecked));
        let holdings = checked.chain(own.map(|holding| (state.session.peer, holding))).collect();

        let mut copies = Self { scene, target, evidence, holdings, closest: Vec::new(), is_storing };
        copies.closest = if demo.exists() { copies.closest_demo_nodes() } else { copies.closest_peers(census, query) };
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
        peers.retain(|peer| progress(peer) != Some(PeerStage::Failed));
        peers.retain(|id| {
            state.peers.get(id).is_none_or(|peer| !peer.is_gone() && !peer.is_foreign_server && !peer.is_hidden())
        });
        state.expected_holders(Subject::new(self.target.kind, &self.target.key), peers)
    }

    /// Returns whether this node is one of the closest on a real network, where they are usually all peers.
    fn includes_this_real_node(&self) -> bool {
        !self.scene.demo.exists() && self.closest.contains(&self.scene.state.session.peer)
    }

    pub(super) fn closest(&self) -> &[PeerId] {
        &self.closest
    }

    /// If no copy was seen, the sentence and the bracket count the announcements instead.
    fn has_copy(&self, peer: &PeerId) -> bool {
        self.holdings.get(peer).is_some_and(|holding| {
            *holding == Holding::Copy || *holding == Holding::Sent && self.evidence == Evidence::Sent
        })
    }

    pub(super) fn own_mark(&self) -> Option<Mark> {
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

    /// This node's copy of a provider record may have expired while those of its peers live on, so it still counts.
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

    /// Returns whether a copy that a query saw is gone, or is missing on a close node that the query never heard of.
    pub(super) fn have_changed_since(&self, query: &Query) -> bool {
        let (Some(lookup), Some(_)) = (query.lookup(), query.finished) else { return false };
        let is_gone = |(peer, status): (PeerId, Status)| {
            matches!(status.mark, status::Mark::Lost | status::Mark::FormerHolder) || self.is_cut_off(&peer)
        };
        let is_new_gap = |peer: &PeerId| {
            *peer != self.scene.state.session.peer
                && lookup.peer(peer).is_none()
                && self.vacancy_mark(peer) == Mark::Missing
        };
        status::record_statuses(self.scene, query, lookup).into_iter().any(is_gone)
            || self.closest.iter().any(is_new_gap)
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
        let qualifier = self.qualifier(closer_faults);
        let subject = match qualifier {
            " other" => format!("{total} closest besides you"),
            _ if self.is_this_node_skipped() => format!("{total} closest{qualifier} peers"),
            _ => format!("{total} closest{qualifier}"),
        };
        let unchecked = self.count_closest(|peer| !self.is_checked(peer));
        if held == 0 && (!self.is_expected() || unchecked > 0) {
            return Bracket { subject, labels: Vec::new(), is_warning: false };
        }

        let share = match held {
            0 => "none".to_owned(),
            2.. if held == total => "all".to_owned(),
            _ => held.to_string(),
        };
        let is_current = self.evidence == Evidence::Complete;
        let labels = if self.evidence == Evidence::Sent {
            vec![format!("{subject}: sent to {share}")]
        } else if self.target.kind == RecordKind::Provider {
            let verb = if is_current { inflect(held, "knows", "know") } else { "knew" };
            let mut labels = vec![format!("{subject}: {share} {verb} a provider")];
            if qualifier.is_empty() {
                labels.push(format!("{held} of {total} {verb} a provider"));
            }
            labels
        } else {
            let verb = if is_current { inflect(held, "has", "have") } else { "had" };
            vec![format!("{subject}: {share} {verb} it")]
        };
        Bracket { subject, labels, is_warning: self.is_expected() && held + unchecked < total }
    }

    /// Says whether the record is safe. `name` is the quoted key.
    pub(super) fn answer(&self, name: &str, closer_faults: &[Mark]) -> Answer {
        let subject = match self.target.kind {
            RecordKind::Value if self.scene.demo.is_update_lost(&self.target.key) => format!("An old value of {name}"),
            RecordKind::Value if self.evidence == Evidence::Complete && self.other_value_count() > 0 => {
                format!("The latest {name}")
            }
            RecordKind::Value => name.to_owned(),
            RecordKind::Provider => format!("A provider record of {name}"),
        };
        let other_count = self.holders().count() - usize::from(self.has_own_copy());
        let headline = match self.evidence {
            _ if self.scene.hides.holders => format!("The copies of {name} are hidden until you answer."),
            _ if other_count > 0 => self.describe_spread(&subject, closer_faults),
            _ if self.is_storing => format!("{subject} has not reached another node yet."),
            Evidence::Complete if self.scene.demo.guests.servers().next().is_some() => {
                format!("{subject} is on no other demo node.")
            }
            Evidence::Complete if self.has_own_copy() => format!("{subject} is only on this node."),
            Evidence::Complete if self.is_lost() => format!("{subject} is lost: every node that held it has stopped."),
            Evidence::Complete => format!("{subject} is not stored on any demo node."),
            _ if self.has_own_copy() => format!("{subject} is on this node. No peer is known to have a copy now."),
            _ => format!("{subject} is not known to be stored anywhere."),
        };

        let mut remarks: Vec<String> = self.describe_other_values().into_iter().collect();
        remarks.extend(self.describe_newcomers());
        remarks.extend(describe_faults(closer_faults));
        let unchecked = self.count_closest(|peer| !self.is_checked(peer));
        if unchecked > 0 && self.target.kind == RecordKind::Value && !self.scene.hides.holders && !self.is_storing {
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

    /// Returns a phrase for the closest nodes that have a copy, such as "3 of its 4 closest running nodes".
    fn describe_closest_holders(&self, closer_faults: &[Mark]) -> String {
        let Scene { state, demo, .. } = *self.scene;
        let total = self.closest.len();
        let held = self.count_closest(|peer| self.has_copy(peer));
        let is_short = self.is_expected() && self.closest.iter().all(|peer| self.is_checked(peer));
        let are_peers = !demo.exists() && !self.includes_this_real_node();
        let noun = format!("closest{} {}", self.qualifier(closer_faults), if are_peers { "peer" } else { "node" });
        let phrase = match held {
            3.. if held == state.peers.len() && are_peers => format!("all {total} known peers"),
            1 if total == 1 => format!("its {noun}"),
            0 => format!("none of its {}", pluralize(total, &noun)),
            2 if total == 2 => format!("both of its {noun}s"),
            _ if held == total => format!("all {total} of its {noun}s"),
            _ if is_short => format!("only {held} of its {total} {noun}s"),
            _ => format!("{held} of its {total} {noun}s"),
        };
        match (self.includes_this_real_node() && self.has_own_copy(), held) {
            (false, _) => phrase,
            (true, 1) => format!("{phrase}, namely this one"),
            (true, _) => format!("{phrase}, including this one"),
        }
    }

    fn describe_spread(&self, subject: &str, closer_faults: &[Mark]) -> String {
        let Scene { state, now, .. } = *self.scene;
        let held = self.count_closest(|peer| self.has_copy(peer));
        let closest = self.describe_closest_holders(closer_faults);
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
            Evidence::Sent => format!("{subject} was sent to {closest}."),
            _ => format!("{subject} is on {closest}{rest}."),
        }
    }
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
