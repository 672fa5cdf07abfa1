//! A query: its requests, responses and results.

use std::{
    collections::{BTreeSet, HashMap},
    sync::Arc,
    time::{Duration, SystemTime},
};

use super::{Deferral, Lookup, Peers, crawl::KnownClosest, filter::occurs, notices::What};
use crate::{
    dht::{
        Cause, Copies, Failure, Key, Kind, Outcome, PeerId, Phase, QueryCall, QueryId, QueryReturn, RegionStored, Rpc,
        RpcKind, SignedValue, StoreCheck, Timestamp, Truth, Verdict, cut, name, tail,
    },
    state::lookup::{BrokenRule, Hop, LookupCounts},
};

/// Lookups kept per bootstrap: it makes one for each bucket that is farther than the closest non-empty one.
const MAX_LOOKUPS: usize = 24;
/// Different values kept per query: two are a disagreement, more are an attack.
const MAX_VALUES: usize = 20;
/// Providers kept per finished query: kad's store keeps 20 per key, a Kubo node thousands.
const MAX_PROVIDERS: usize = 200;
/// Providers kept per running query: several full responses, a few megabytes.
const MAX_PROVIDERS_FOUND: usize = 50_000;
/// Characters of a key that a sentence shows.
const MAX_CALLED: usize = 60;
/// Broken rules kept per query: more than anybody reads.
const MAX_BROKEN: usize = 100;

#[derive(Clone, Debug)]
pub struct Query {
    pub id: QueryId,
    pub kind: Kind,
    pub key: Key,
    /// The peer that it looks for, if the key is known to be a peer's ID.
    pub peer: Option<PeerId>,
    pub cause: Cause,
    /// Equal values or acknowledgments that a success needs.
    pub needed: usize,
    pub started: Timestamp,
    /// The same by the wall clock, if that is known: IPNS records expire by it.
    pub started_at: Option<SystemTime>,
    /// When it ended; `None` while it runs.
    pub finished: Option<Timestamp>,
    /// Requests that were sent, or for which a peer was dialed.
    pub asked: u32,
    /// Responses before its end.
    pub answered: u32,
    /// Failures before its end.
    pub failed: u32,
    /// Responses after its end.
    pub late: u32,
    /// Store requests (`PUT_VALUE`, `ADD_PROVIDER`) started.
    pub stores: u32,
    /// Peers that acknowledged the value, or to which `ADD_PROVIDER` was sent.
    pub stored: BTreeSet<PeerId>,
    /// Store requests that failed, or were refused.
    pub unstored: u32,
    /// Store requests that were never sent: the connection had closed.
    pub unsent: u32,
    /// How many of the peers that acknowledged the value returned it when asked; `None` if none was asked.
    pub read_back: Option<usize>,
    pub region: Option<RegionStored>,
    /// Set if the query left its record to be sent later, or sent such a record.
    pub deferral: Option<Deferral>,
    /// What peers with unconfirmed stores hold of its value, once they were asked.
    pub held: Option<HashMap<PeerId, StoreCheck>>,
    /// The different values found, each with its holders; `None` is this node's own store.
    pub values: Vec<(Vec<u8>, Vec<Option<PeerId>>)>,
    /// The providers found; only some of them are kept once it has ended.
    pub providers: BTreeSet<PeerId>,
    /// Number of providers found but not kept.
    pub more_providers: usize,
    /// Providers without an address, which kad counts as peers to query; they are in no other count.
    pub without_address: u32,
    /// Its lookups, oldest first: one, or several for a bootstrap. Never empty.
    pub lookups: Vec<Lookup>,
    /// The rules that its lookups have broken, oldest first.
    pub broken: Vec<BrokenRule>,
    /// Whether some of its messages were not seen, so that its lookups cannot be judged.
    pub has_gaps: bool,
    /// What kad reported at the end.
    pub outcome: Outcome,
    /// What a demo network knows about its key.
    pub truth: Option<Truth>,
    /// What the peers closest to its key hold, once they were asked.
    pub copies: Option<Box<Copies>>,
    /// The peers closest to its key according to a crawl; `None` if the truth is known, or without a crawl.
    pub known_closest: Option<KnownClosest>,
    pub verdict: Option<Arc<Verdict>>,
    /// How another program started it, and what it got.
    pub call: Option<QueryCall>,
    pub returned: Option<QueryReturn>,
}

impl Query {
    pub fn new(
        id: QueryId,
        kind: Kind,
        key: Key,
        cause: Cause,
        lookup: Lookup,
        needed: usize,
        started: Timestamp,
    ) -> Self {
        Self {
            id,
            kind,
            key,
            peer: None,
            cause,
            needed,
            started,
            started_at: None,
            finished: None,
            asked: 0,
            answered: 0,
            failed: 0,
            late: 0,
            stores: 0,
            stored: BTreeSet::new(),
            unstored: 0,
            unsent: 0,
            read_back: None,
            region: None,
            deferral: None,
            held: None,
            values: Vec::new(),
            providers: BTreeSet::new(),
            more_providers: 0,
            without_address: 0,
            lookups: vec![lookup],
            broken: Vec::new(),
            has_gaps: false,
            outcome: Outcome::default(),
            truth: None,
            copies: None,
            known_closest: None,
            verdict: None,
            call: None,
            returned: None,
        }
    }

    /// Returns the running lookup, or the latest one.
    pub fn lookup(&self) -> Option<&Lookup> {
        self.lookups.last()
    }

    /// Returns the peers of all its lookups.
    pub fn hops(&self) -> impl Iterator<Item = &Hop> {
        self.lookups.iter().flat_map(|lookup| lookup.hops.values())
    }

    /// Returns the number of store requests that have neither been answered nor failed.
    pub(super) fn open_stores(&self) -> usize {
        (self.stores as usize).saturating_sub(self.stored.len() + (self.unstored + self.unsent) as usize)
    }

    /// Returns whether it has stored its record, or failed to: nothing is left but its end.
    pub fn has_stored(&self) -> bool {
        self.stores > 0 && self.open_stores() == 0
    }

    /// Returns the peers that the next step will query for it, as far as its lookup shows.
    pub fn next_asks(&self, now: Timestamp) -> Vec<PeerId> {
        let Some(lookup) = self.lookup() else { return Vec::new() };
        match (self.kind, lookup.ends(now)) {
            _ if self.stores > 0 => Vec::new(), // all store requests are sent at once
            (kind, Some(_)) if kind.stores() => lookup.closest().map(|hop| hop.peer).collect(),
            _ => lookup.next(now),
        }
    }

    /// Returns its requests by result, without store requests.
    pub fn counts(&self, now: Timestamp) -> LookupCounts {
        let narrow = |count: usize| u32::try_from(count).unwrap_or(u32::MAX);
        let asked = self.asked.saturating_sub(self.stores);
        let answered = self.answered.saturating_sub(narrow(self.stored.len()) + self.unsent);
        let failed_late = narrow(self.lookups.iter().map(Lookup::failed_late).sum());
        let failed = self.failed.saturating_sub(self.unstored) + failed_late;
        let rest = asked.saturating_sub(answered + failed);
        let clients = narrow(self.hops().filter(|hop| hop.is_client()).count()).min(failed);
        let silent = narrow(self.lookups.iter().map(|lookup| lookup.silent_at(now)).sum()).min(rest);
        let late = narrow(self.lookups.iter().map(Lookup::late).sum());
        LookupCounts { asked, answered, failed: failed - clients, clients, silent, open: rest - silent, late }
    }

    /// Returns whether a command started it, so that its end is worth a notice.
    pub fn is_commanded(&self) -> bool {
        matches!(self.cause, Cause::Command(_))
    }

    /// Returns whether a command started the query, or the query delivered what an earlier command could not send.
    pub fn is_on_behalf_of_user(&self) -> bool {
        self.is_commanded() || self.deferral == Some(Deferral::Sent)
    }

    /// Returns whether single peers are still being asked about its key.
    pub fn is_being_checked(&self) -> bool {
        !self.outcome.unconfirmed.is_empty() && self.held.is_none() && self.copies.is_none()
    }

    /// Returns whether the filter is its number, or occurs in its kind, target or result.
    pub fn matches(&self, filter: &str) -> bool {
        filter.is_empty()
            || self.id.to_string() == filter
            || occurs(filter, self.kind.word())
            || occurs(filter, &self.target())
            || self.said().is_some_and(|text| occurs(filter, &text))
    }

    /// Returns its target for users: a key, or the end of a peer's ID.
    pub fn target(&self) -> String {
        self.peer.map_or_else(|| name::spoken(&self.key), |peer| format!("peer {}", tail(&peer)))
    }

    /// Returns its target for sentences: it is cut, since a key may have 64 KiB.
    pub fn called(&self) -> String {
        cut(&self.target(), MAX_CALLED)
    }

    /// Returns its result as a notice.
    pub fn ended(&self) -> Option<What> {
        self.verdict.as_ref().map(|verdict| self.ended_with(verdict))
    }

    /// Returns a notice with this verdict on it.
    pub(super) fn ended_with(&self, verdict: &Arc<Verdict>) -> What {
        What::Ended { query: self.id, kind: self.kind, called: self.called(), verdict: Arc::clone(verdict) }
    }

    /// Returns its result as a sentence.
    pub fn said(&self) -> Option<String> {
        self.ended().map(|what| what.said() + &self.late_text())
    }

    /// Returns a sentence about responses that arrived after it had failed; empty if there are none.
    pub fn late_text(&self) -> String {
        let has_failed = self.finished.is_some() && self.verdict.as_ref().is_some_and(|verdict| !verdict.is_ok());
        match self.late {
            1 if has_failed => ". 1 response arrived after the end and does not count".to_owned(),
            2.. if has_failed => format!(". {} responses arrived after the end and do not count", self.late),
            _ => String::new(),
        }
    }

    /// Returns how long it ran, or has been running.
    pub fn lasted(&self, now: Timestamp) -> Duration {
        self.finished.unwrap_or(now).since(self.started)
    }

    /// Returns the value that most peers have, and how many have it. Of IPNS records, the latest valid one.
    pub fn best_value(&self) -> Option<(&[u8], usize)> {
        let rank = |value: &[u8]| SignedValue::of(&self.key, value).map(|signed| signed.rank(self.started_at));
        let (value, holders) = self.values.iter().rev().max_by_key(|(value, holders)| (rank(value), holders.len()))?;
        Some((value, holders.len()))
    }

    /// Handles a message. `step` is the current one, while paused.
    pub(super) fn message(&mut self, rpc: &Rpc, peers: &Peers, step: Option<u64>, now: Timestamp) {
        if self.leave_out(rpc, peers) {
            return;
        }
        self.look_up(rpc, peers, step, now);
        if rpc.late {
            self.late += u32::from(matches!(rpc.phase, Phase::Answered { .. }));
            return;
        }
        let stores = matches!(rpc.kind, RpcKind::PutValue | RpcKind::AddProvider);
        match &rpc.phase {
            Phase::Dialing => {
                self.asked += 1;
                self.stores += u32::from(stores);
            }
            Phase::Asked { after_dial } => {
                self.asked += u32::from(!after_dial);
                self.stores += u32::from(stores && !after_dial);
                if rpc.kind == RpcKind::AddProvider {
                    self.answered += 1; // it has no response: kad counts it when it is sent
                    self.stored.insert(rpc.peer);
                }
            }
            Phase::Answered { .. } => {
                self.answered += 1;
                if stores {
                    self.stored.insert(rpc.peer);
                }
            }
            Phase::Failed { .. } => {
                self.failed += 1;
                self.unstored += u32::from(stores);
            }
            Phase::NotSent => {
                self.unsent += 1;
                self.asked += 1;
                self.answered += 1; // kad counts it as answered
                self.stores += 1;
            }
        }
    }

    /// Adds a value that a peer or this node's own store had. Returns whether that is new.
    pub(super) fn record_found(&mut self, peer: Option<PeerId>, value: &[u8]) -> bool {
        if let Some((_, holders)) = self.values.iter_mut().find(|(known, _)| known == value) {
            let new = !holders.contains(&peer);
            if new {
                holders.push(peer);
            }
            return new;
        }
        if self.values.len() == MAX_VALUES {
            return false;
        }
        self.values.push((value.to_vec(), vec![peer]));
        true
    }

    /// Adds a provider. Returns whether it is new.
    pub(super) fn provider_found(&mut self, peer: PeerId) -> bool {
        self.providers.len() < MAX_PROVIDERS_FOUND && self.providers.insert(peer)
    }

    /// Ends it with kad's own counts. Of a replication, kad reports only how many requests it made.
    pub(super) fn end(&mut self, counts: [u32; 3], outcome: Outcome, me: &PeerId, now: Timestamp) {
        let (answered, failed) = (self.answered, self.failed);
        let [asked, answered_in_all, failed_in_all] = counts;
        let without = self.without_address;
        self.asked = asked.saturating_sub(without);
        self.answered = answered_in_all;
        self.failed = failed_in_all.saturating_sub(without);
        if self.kind == Kind::Replicate {
            (self.answered, self.failed) = (self.answered.max(answered), self.failed.max(failed));
        }
        let may_end = self.may_end_anytime(&outcome);
        if let Some(lookup) = self.lookups.last_mut() {
            if !may_end {
                lookup.judge_end(now);
            }
            lookup.finished(outcome.timed_out, now);
        }
        self.note_broken();
        if outcome.timed_out {
            self.broken.retain(|broken| !matches!(broken, BrokenRule::EndedEarly { .. })); // found when it began to store
        }
        self.keep_some_providers(me);
        self.outcome = outcome;
        self.finished = Some(now);
        if let Some(QueryReturn { ago, took: Some(took), .. }) = self.returned {
            self.finished = Some(now.before(ago));
            self.started = now.before(ago + took);
        }
    }

    /// Passes a message to its lookup. In a bootstrap, the first request for another key starts a new lookup.
    fn look_up(&mut self, rpc: &Rpc, peers: &Peers, step: Option<u64>, now: Timestamp) {
        let begins = matches!(rpc.phase, Phase::Dialing | Phase::Asked { after_dial: false });
        if self.kind == Kind::Bootstrap && begins {
            self.begin_lookup(rpc.key.as_ref(), peers, now);
        }
        let waits = |lookup: &&mut Lookup| begins || lookup.has_asked(&rpc.peer, peers);
        if let Some(lookup) = self.lookups.iter_mut().rev().find(waits) {
            lookup.message(rpc, peers, step, now);
        }
        self.note_broken();
    }

    /// Takes the rules that its lookups have broken since the last call.
    fn note_broken(&mut self) {
        let new = self.lookups.iter_mut().flat_map(Lookup::take_broken);
        let room = MAX_BROKEN.saturating_sub(self.broken.len());
        if self.has_gaps {
            new.for_each(drop);
            self.broken.clear();
        } else {
            self.broken.extend(new.take(room));
        }
    }

    /// Returns whether it may end before the closest peers have responded: it has found what it looks for, or had no more
    /// time.
    fn may_end_anytime(&self, outcome: &Outcome) -> bool {
        let has_found = match self.kind {
            Kind::Get => !self.values.is_empty(),
            Kind::Providers => !self.providers.is_empty(),
            Kind::Closest => self.lookup().is_some_and(Lookup::has_found_target),
            _ => false,
        };
        has_found || outcome.timed_out || outcome.unseen
    }

    fn begin_lookup(&mut self, key: Option<&Key>, peers: &Peers, now: Timestamp) {
        let (Some(key), Some(last)) = (key, self.lookups.last_mut()) else { return };
        if last.key == *key {
            return;
        }
        last.judge_end(now);
        last.finished(false, now);
        let next = Lookup::new(key.clone(), peers, &[], last.wanted, last.alpha, now).follows(last);
        if self.lookups.len() == MAX_LOOKUPS {
            self.lookups.remove(0);
        }
        self.lookups.push(next);
    }

    /// Removes a provider that kad could not query from the lookup, unless a response contained it as a closer peer.
    /// Returns whether it did.
    fn leave_out(&mut self, rpc: &Rpc, peers: &Peers) -> bool {
        let has_no_address = matches!(rpc.phase, Phase::Failed { failure: Failure::NoAddress });
        if !has_no_address || !self.providers.contains(&rpc.peer) {
            return false;
        }
        let is_left_out = self.lookups.last_mut().is_some_and(|lookup| lookup.leave_out(&rpc.peer, peers));
        if is_left_out {
            self.asked = self.asked.saturating_sub(1);
            self.without_address += 1;
            self.broken.retain(|broken| *broken != BrokenRule::NotNamed(rpc.peer));
        }
        is_left_out
    }

    /// If there are many providers, drops most of them, but never this node.
    fn keep_some_providers(&mut self, me: &PeerId) {
        let here = self.providers.take(me);
        if let Some(beyond) = self.providers.iter().nth(MAX_PROVIDERS).copied() {
            self.more_providers = self.providers.split_off(&beyond).len();
        }
        self.providers.extend(here);
    }
}
