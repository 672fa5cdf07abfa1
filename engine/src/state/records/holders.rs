//! Who holds a record. Every view takes that from [`State::holders`].
//!
//! A holder has confirmed the value in question, and is not known to have lost it. A demo network knows the stores of
//! its own nodes instead.

mod changes;
mod own;
mod providers;
mod sightings;
#[cfg(test)]
mod tests;
mod watched;

pub use changes::Changes;
pub use providers::{Providers, Provision};
pub use sightings::Sightings;

use std::{
    borrow::Cow,
    collections::{BTreeMap, BTreeSet},
};

use super::RecordEntry;
use crate::{
    dht::{Key, Mode, PeerId, Timestamp, WATCH_TIMEOUT},
    event::{NodeIndex, RecordKind},
    format::{format_ago, format_long_duration},
    state::{
        DemoNetwork, Query, State,
        demo::{LifecycleState, NodeRole},
        own::OwnNodes,
        previews::{Preview, preview_if_plain},
    },
};
use sightings::{Fingerprint, RecordLog, Sighting};

/// The record that is asked about.
#[derive(Clone, Copy)]
pub struct Subject<'a> {
    kind: RecordKind,
    key: &'a Key,
    /// The provider in question. Only a demo network tells its record from those of other providers.
    provider: Option<PeerId>,
    /// The value in this node's store, if copies are compared with that instead of the latest.
    value: Option<&'a RecordEntry>,
}

impl<'a> Subject<'a> {
    pub fn new(kind: RecordKind, key: &'a Key) -> Self {
        Self { kind, key, provider: None, value: None }
    }
}

impl<'a> From<&'a RecordEntry> for Subject<'a> {
    fn from(record: &'a RecordEntry) -> Self {
        let key = &record.identity.key;
        match record.identity.provider() {
            None => Self { value: Some(record), ..Self::new(RecordKind::Value, key) },
            provider => Self { provider, ..Self::new(RecordKind::Provider, key) },
        }
    }
}

/// What is known besides the node's own events.
#[derive(Clone, Copy)]
pub enum Oracle<'a> {
    None,
    Demo(&'a DemoNetwork),
    /// A recording has the copies of the last query's key, and the holders of others at the end of each query.
    RecordedDemo(&'a DemoNetwork),
    /// A viewer with several sources knows their stores.
    Own(&'a OwnNodes),
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Holding {
    Copy,
    /// The node was sent this node's announcement, which has no acknowledgment.
    Sent,
    OtherValue,
    Nothing,
    Expired(Timestamp),
    /// The node has stopped or left, or cannot be reached.
    Gone,
    Unchecked,
}

#[derive(Clone, Debug)]
pub struct NodeHolding {
    pub holding: Holding,
    /// How that is known, as in "acknowledged the value".
    pub note: Cow<'static, str>,
}

impl NodeHolding {
    fn new(holding: Holding, note: impl Into<Cow<'static, str>>) -> Self {
        Self { holding, note: note.into() }
    }
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum Evidence {
    /// The demo network knows the stores of its nodes.
    Complete,
    /// All peers with a copy keep confirming it to a watch.
    Watched,
    /// Some peers were checked. These are the oldest and the newest sighting of a copy, or without one, of anything.
    Seen(Timestamp, Timestamp),
    /// No copy was seen, but an announcement was sent.
    Sent,
    #[default]
    None,
}

impl Evidence {
    /// Returns when the copies were seen, as in "30 s ago", if that is true of all of them.
    pub fn format_ago(self, now: Timestamp) -> Option<String> {
        let Self::Seen(oldest, newest) = self else { return None };
        Some(format_ago(oldest, now)).filter(|ago| *ago == format_ago(newest, now))
    }

    pub fn is_current(self) -> bool {
        matches!(self, Self::Complete | Self::Watched)
    }
}

#[derive(Clone, Debug, Default)]
pub struct Holders {
    pub evidence: Evidence,
    /// Whether a watch has found a newer value, which this node has neither stored nor read.
    pub is_unread: bool,
    /// What this node holds, which is a copy or another value.
    pub own: Option<Holding>,
    /// The peers of which anything is known.
    pub peers: BTreeMap<PeerId, NodeHolding>,
    /// Those of them that had the record when they were last checked.
    seen_with_record: BTreeSet<PeerId>,
    /// When each peer was last seen, unless a standing response or a demo's store backs what is known of it.
    stale: BTreeMap<PeerId, Timestamp>,
    /// The values in the stores of demo nodes, or of a viewer's own nodes.
    known_values: BTreeMap<PeerId, Preview>,
}

impl Holders {
    /// Returns `false` if what is known of a node may have changed unnoticed.
    pub fn is_current(&self, node: &PeerId) -> bool {
        !self.stale.contains_key(node)
    }

    /// Returns the time of the oldest sighting that is not [current](Self::is_current).
    pub fn stale_since(&self) -> Option<Timestamp> {
        self.stale.values().min().copied()
    }

    pub fn get(&self, peer: &PeerId) -> Holding {
        let fallback = if self.evidence == Evidence::Complete { Holding::Nothing } else { Holding::Unchecked };
        self.peers.get(peer).map_or(fallback, |known| known.holding)
    }

    pub fn peers_with(&self, holding: Holding) -> impl Iterator<Item = &PeerId> {
        self.peers.iter().filter(move |(_, known)| known.holding == holding).map(|(peer, _)| peer)
    }

    /// Returns whether this node knows a value that an unread one replaces, from its store or from `query`.
    pub fn has_earlier_value(&self, query: Option<&Query>) -> bool {
        self.own.is_some() || query.is_some_and(Query::has_value)
    }

    fn expiries(&self) -> impl Iterator<Item = Timestamp> {
        self.peers.values().filter_map(|known| match known.holding {
            Holding::Expired(at) => Some(at),
            _ => None,
        })
    }

    fn unexpired_count(&self) -> usize {
        let unchecked_copies = self.peers_with(Holding::Unchecked).filter(|peer| self.seen_with_record.contains(peer));
        self.peers_with(Holding::Copy).chain(unchecked_copies).count()
    }

    pub fn are_all_expired(&self) -> bool {
        self.expiries().next().is_some() && self.unexpired_count() == 0
    }

    /// Describes how many copies have expired and when the last of them did, if any has.
    pub fn describe_expired(&self, now: Timestamp) -> Option<String> {
        let ago = match now.since(self.expiries().max()?).as_secs() {
            0 => "just now".to_owned(),
            seconds @ 1..60 => format!("{seconds} s ago"),
            seconds => format!("{} ago", format_long_duration(seconds)),
        };
        let copies = match (self.expiries().count(), self.unexpired_count()) {
            (1, 0) => "1 copy".to_owned(),
            (2, 0) => "both copies".to_owned(),
            (expired, 0) => format!("all {expired} copies"),
            (expired, unexpired) => format!("{expired} of {} copies", expired + unexpired),
        };
        Some(format!("{copies} expired {ago}"))
    }
}

impl State {
    pub fn holders(&self, subject: Subject, oracle: Oracle, now: Timestamp) -> Holders {
        let log = self.record_log(subject, now);
        let judge = |(peer, sighting): (&PeerId, &Sighting)| (*peer, self.judge(subject, &log, peer, sighting, now));
        let mut holders = Holders {
            evidence: Evidence::None,
            is_unread: log.found.as_ref().is_some_and(|found| self.is_unread(found)),
            own: self.own_holding(subject, &log, now),
            peers: log.peers.iter().map(judge).collect(),
            seen_with_record: log
                .peers
                .iter()
                .filter(|(_, sighting)| sighting.had_record)
                .map(|(peer, _)| *peer)
                .collect(),
            ..Holders::default()
        };
        holders.stale = self.find_stale_sightings(subject, &log, &holders, now);
        holders.evidence = self.weigh_evidence(subject, &log, &holders);

        if let Oracle::Own(own) = oracle {
            own.correct(subject, &mut holders, self.session.peer);
        }
        let (Oracle::Demo(demo) | Oracle::RecordedDemo(demo)) = oracle else { return holders };
        let is_known = matches!(oracle, Oracle::Demo(_)) || demo.is_followed(subject.kind, subject.key);
        if is_known || self.is_recorded_in_full(subject, &log, &holders, demo) {
            holders.evidence = Evidence::Complete;
        }
        self.apply_ground_truth(subject, &mut holders, demo);
        holders
    }

    /// A response stands for as long as the watch repeats it. Any other stands as long as one of the watch would.
    fn find_stale_sightings(
        &self,
        subject: Subject,
        log: &RecordLog,
        holders: &Holders,
        now: Timestamp,
    ) -> BTreeMap<PeerId, Timestamp> {
        let is_watched =
            |peer: &PeerId| subject.kind == RecordKind::Value && self.key_watch.response(subject.key, peer).is_some();
        let is_claim = |peer: &PeerId| {
            matches!(holders.get(peer), Holding::Copy | Holding::Sent | Holding::OtherValue | Holding::Nothing)
        };
        let sightings = log.peers.iter().map(|(peer, sighting)| (*peer, sighting.at));
        sightings.filter(|(peer, at)| is_claim(peer) && !is_watched(peer) && now.since(*at) >= WATCH_TIMEOUT).collect()
    }

    fn is_unread(&self, value: &Fingerprint) -> bool {
        value.size.is_none() && self.previews.get(value.digest).is_none()
    }

    fn weigh_evidence(&self, subject: Subject, log: &RecordLog, holders: &Holders) -> Evidence {
        let seen = |times: Vec<Timestamp>| Some(Evidence::Seen(*times.iter().min()?, *times.iter().max()?));
        let seen_at = |peer: &PeerId| log.peers[peer].at;
        let is_watched = |holder: &PeerId| self.key_watch.responses(subject.key).any(|(peer, ..)| peer == *holder);
        let copies = || holders.peers_with(Holding::Copy);
        match seen(copies().map(seen_at).collect()) {
            Some(_) if subject.kind == RecordKind::Value && copies().all(is_watched) => Evidence::Watched,
            Some(evidence) => evidence,
            None if holders.peers_with(Holding::Sent).next().is_some() => Evidence::Sent,
            None => seen(log.peers.keys().map(seen_at).collect()).unwrap_or_default(),
        }
    }

    /// Returns the value of each node that is known to have one, including this node, as far as its text is known.
    pub fn held_values(&self, key: &Key, holders: &Holders, now: Timestamp) -> BTreeMap<PeerId, Preview> {
        let key = &Key::new(key.bytes());
        let log = self.record_log(Subject::new(RecordKind::Value, key), now);
        let own_value = self.records.find_value(key).and_then(|record| record.value.as_deref());
        let own = own_value.and_then(|value| preview_if_plain(key, value));
        let own = own.or_else(|| self.previews.get(self.own_digest(key)?));
        let current = log.found.as_ref().map_or_else(|| own.clone(), |found| self.previews.get(found.digest));

        let value_of = |peer: &PeerId| match holders.get(peer) {
            Holding::Copy => current.clone(),
            Holding::OtherValue => self.previews.get(log.peers.get(peer)?.value.as_ref()?.digest),
            _ => None,
        };
        let peers = holders.peers.keys().filter_map(|peer| Some((*peer, value_of(peer)?)));
        let seen = peers.chain(own.map(|value| (self.session.peer, value)));
        seen.chain(holders.known_values.clone()).collect()
    }

    /// Returns the k closest of `servers`, which ought to hold a record, closest first.
    ///
    /// This node competes for a place if it holds the record, and not every node can have a place. Its own record counts
    /// only where a handover would count it: as the current value on a real server.
    pub fn expected_holders(&self, subject: Subject, mut servers: Vec<PeerId>) -> Vec<PeerId> {
        servers.sort_unstable();
        servers.dedup();
        let records =
            || self.records.with_key(subject.key).filter(|record| Subject::from(*record).kind == subject.kind);
        let is_real_server = self.session.mode == Mode::Server && !self.session.is_demo();
        let counts = |record: &RecordEntry| {
            !record.is_own(&self.session.peer) || (is_real_server && self.sightings.is_current_value(record))
        };
        // An only peer keeps its place, even if k is 1.
        if records().next().is_some() && records().all(counts) && servers.len() >= self.session.k.max(2) {
            servers.push(self.session.peer);
        }

        let position = subject.key.position();
        servers.sort_by_cached_key(|peer| self.peers.position(peer).distance(&position));
        servers.truncate(self.session.k);
        servers
    }

    fn own_holding(&self, subject: Subject, log: &RecordLog, now: Timestamp) -> Option<Holding> {
        if self.program.is_store_unreadable {
            return log.published_at.map(|_| Holding::Copy);
        }
        let mut records = self.records.with_key(subject.key).filter(|record| !record.is_expired(now));
        let record = records.find(|record| Subject::from(*record).kind == subject.kind)?;
        let is_outdated = log.found.as_ref().is_some_and(|found| !found.is_in(record));
        Some(if is_outdated { Holding::OtherValue } else { Holding::Copy })
    }

    /// Decides what a sighting is still worth.
    fn judge(
        &self,
        subject: Subject,
        log: &RecordLog,
        id: &PeerId,
        sighting: &Sighting,
        now: Timestamp,
    ) -> NodeHolding {
        let checked = self.judge_news(log, id, sighting, sighting.about(subject), now);
        // Once a confirmation is out of date, a later announcement is all that is known.
        match sighting.announcement(subject, self.session.peer) {
            Some(sent) if checked.holding == Holding::Unchecked => self.judge_news(log, id, sighting, sent, now),
            _ => checked,
        }
    }

    /// Returns what was `seen` on a peer at some time, unless the peer has been away or the copy has expired since.
    fn judge_news(
        &self,
        log: &RecordLog,
        id: &PeerId,
        sighting: &Sighting,
        (at, seen): (Timestamp, NodeHolding),
        now: Timestamp,
    ) -> NodeHolding {
        let peer = self.peers.get(id);
        let expired_at = sighting.expires_at.filter(|time| *time <= now);
        // A demo node republishes without a report while another node is selected.
        let was_due_unobserved =
            at < self.selected_at && self.records.schedule.next_republish(&self.session, at) <= self.selected_at;
        let may_be_renewed = log.received_at > Some(at) || was_due_unobserved;
        let may_have_expired = sighting.expires_at.is_none() && now.since(at) > self.session.record_ttl;
        let (holding, note) = match (peer, expired_at) {
            (Some(peer), _) if peer.has_left() => (Holding::Gone, "has left"),
            (Some(peer), _) if peer.is_gone() => {
                let reason =
                    peer.last_failure.as_ref().map_or_else(|| "does not respond".to_owned(), ToString::to_string);
                return NodeHolding::new(Holding::Gone, reason);
            }
            (Some(peer), _) if peer.gone_at > Some(at) => (Holding::Unchecked, "not checked since it was away"),
            (_, Some(time)) if !may_be_renewed => (Holding::Expired(time), "its copy has expired"),
            _ if expired_at.is_some() || may_have_expired => (Holding::Unchecked, "not checked lately"),
            _ => return seen,
        };
        NodeHolding::new(holding, note)
    }

    fn is_recorded_in_full(&self, subject: Subject, log: &RecordLog, seen: &Holders, demo: &DemoNetwork) -> bool {
        let Subject { kind, key, provider, .. } = subject;
        let is_storing = self.queries.running().any(|query| query.kind.stores() && query.key == *key);
        let may_differ = kind == RecordKind::Value
            && (log.published_at.is_some()
                || seen.own == Some(Holding::OtherValue)
                || seen.peers_with(Holding::OtherValue).next().is_some());
        let is_confirmed = |index: NodeIndex| match demo.nodes[index].peer {
            peer if peer == self.session.peer => seen.own == Some(Holding::Copy),
            peer => seen.get(&peer) == Holding::Copy,
        };
        demo.has_reported_holders(kind, key)
            && provider.is_none()
            && !is_storing
            && (!may_differ || demo.holders(kind, key).all(is_confirmed))
    }

    /// Corrects what was seen on demo nodes. Only queries can tell what a guest holds.
    fn apply_ground_truth(&self, subject: Subject, holders: &mut Holders, demo: &DemoNetwork) {
        let Subject { kind, key, provider, value } = subject;
        let is_complete = holders.evidence == Evidence::Complete;
        let mut actual = BTreeMap::new();
        if is_complete {
            let dissenters = demo.dissenting_holders(kind, key, value.and(demo.index_at(&self.position)));
            let knowing: Option<Vec<NodeIndex>> =
                provider.map(|provider| demo.provider_holders(key, &provider).collect());
            for index in
                demo.holders(kind, key).filter(|index| knowing.as_ref().is_none_or(|nodes| nodes.contains(index)))
            {
                let held = if dissenters.contains(&index) {
                    NodeHolding::new(Holding::OtherValue, "has another value")
                } else {
                    NodeHolding::new(Holding::Copy, "has a copy")
                };
                let peer = demo.nodes[index].peer;
                actual.insert(peer, held);
                if kind == RecordKind::Value {
                    holders.known_values.extend(demo.value_preview(index, key).map(|value| (peer, value)));
                }
            }
            holders.own = actual.remove(&self.session.peer).map(|own| own.holding);
            for guest in demo.guests.servers() {
                holders.peers.entry(*guest).or_insert_with(|| NodeHolding::new(Holding::Unchecked, "not checked"));
            }
        }

        for (peer, known) in &mut holders.peers {
            let Some(index) = demo.index_at(&self.peers.position(peer)) else { continue };
            let node = &demo.nodes[index];
            if is_complete || node.state != LifecycleState::Running {
                holders.stale.remove(peer);
            }
            if node.state != LifecycleState::Running {
                *known = NodeHolding::new(Holding::Gone, "has stopped");
            } else if matches!(node.role, NodeRole::Liar | NodeRole::Sybil) {
                *known = NodeHolding::new(Holding::Nothing, "discards the record");
            } else if is_complete && !matches!(known.holding, Holding::Expired(_)) {
                *known = NodeHolding::new(Holding::Nothing, "has no copy");
            }
        }
        holders.peers.extend(actual);
    }
}
