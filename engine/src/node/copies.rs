//! Finds out which peers hold a key: looks up the closest peers and queries them one by one, once or repeatedly.
//! Results are reported with the query that found the peers.

use std::{
    collections::{BTreeMap, HashMap},
    time::Duration,
};

use libp2p::kad::{self, store::RecordStore as _};
use tokio::time::{Instant, sleep_until};

use super::{
    Node,
    dial_candidates::DialCandidates,
    direct::{
        Requester,
        client::{Client, Setup, Target},
        wire,
    },
    perform::record_key,
    queries::FollowUp,
    timing::within,
};
use crate::dht::{
    AddressScope, Answer, Copies, CopyKind, Event, Failure, HeldCopy, Key, Kind, Multiaddr, PeerId, Phase, Position,
    QueryId, Rpc, RpcKind, times,
};

/// The most keys that are checked repeatedly.
const MAX_KEYS: usize = 16;
/// The time limit for each of the closest peers.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);
/// The time limit for finding out whether a provider can be reached.
const DIAL_TIMEOUT: Duration = Duration::from_secs(5);
/// Providers kept from one response.
const MAX_NAMED: usize = 200;
/// Providers that are checked for being reachable.
const MAX_PROVIDERS: usize = 20;

/// The running rounds, and when the next ones start.
#[derive(Default)]
pub(super) struct AskedCopies {
    /// Rounds that are querying the closest peers.
    pub(super) asked: HashMap<QueryId, CopyRound>,
    /// The keys that are checked repeatedly.
    again: Vec<Again>,
}

/// What a round looks for.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Sought {
    key: Key,
    what: CopyKind,
}

#[derive(Clone)]
pub(super) struct CopyRound {
    sought: Sought,
    /// The closest peers that the lookup found, without this node. They are queried.
    closest: Vec<PeerId>,
    /// Where the lookup found them: their connections may have closed since.
    found_at: Vec<Vec<Multiaddr>>,
    /// Peers that have not responded to the lookup. They are not queried again.
    silent: BTreeMap<PeerId, Failure>,
}

impl CopyRound {
    fn of(sought: Sought) -> Self {
        Self { sought, closest: Vec::new(), found_at: Vec::new(), silent: BTreeMap::new() }
    }

    /// Returns the kind of its query.
    pub(super) fn kind(&self) -> Kind {
        self.sought.what.kind()
    }

    /// Notes a message of its lookup.
    pub(super) fn note(&mut self, rpc: &Rpc) {
        match &rpc.phase {
            // until it responds
            Phase::Dialing | Phase::Asked { .. } => _ = self.silent.insert(rpc.peer, Failure::TimedOut),
            Phase::Failed { failure } => _ = self.silent.insert(rpc.peer, failure.clone()),
            Phase::Answered { .. } | Phase::NotSent => _ = self.silent.remove(&rpc.peer),
        }
    }

    /// Takes in the peers that the lookup found. A peer that did not respond counts only if it is closer than the
    /// farthest of them.
    fn found(&mut self, closest: impl Iterator<Item = kad::PeerInfo>) {
        (self.closest, self.found_at) = closest.map(|found| (found.peer_id, found.addrs)).unzip();
        let place = self.sought.key.position();
        let distance = |peer: &PeerId| Position::of_peer(peer).distance(&place);
        let farthest = self.closest.iter().map(distance).max();
        self.silent.retain(|peer, _| Some(distance(peer)) < farthest && !self.closest.contains(peer));
    }

    /// Adds the peers that did not respond to the results. Returns all, closest first.
    fn with_silent(self, mut held: Vec<HeldCopy>) -> Vec<HeldCopy> {
        let Self { sought: Sought { key, .. }, silent, .. } = self;
        held.extend(silent.into_iter().map(|(peer, failure)| HeldCopy::unknown(peer, failure)));
        held.sort_by_cached_key(|copy| Position::of_peer(&copy.peer).distance(&key.position()));
        held
    }
}

struct Again {
    sought: Sought,
    every: Duration,
    due: Instant,
}

impl AskedCopies {
    /// Waits until the next round is due, and returns it; pends forever if there is none.
    pub(super) async fn next(&self) -> Sought {
        let next = self.again.iter().min_by_key(|again| again.due);
        let Some(Again { sought, due, .. }) = next else { return std::future::pending().await };
        sleep_until(*due).await;
        sought.clone()
    }
}

impl Node {
    /// Looks up the peers closest to a key, to query them afterwards.
    pub(super) fn copies(&mut self, n: u64, key: Key, what: CopyKind, every: Option<Duration>) {
        let sought = Sought { key, what };
        if every.is_some() {
            self.copies.again.retain(|again| again.sought != sought);
            if self.copies.again.len() >= MAX_KEYS {
                let text = format!("{MAX_KEYS} keys are already checked repeatedly: run `copies off` first");
                return self.done(n, Answer::failed(text));
            }
        }
        let (key, k) = (sought.key.bytes().to_vec(), self.k());
        if let Some(id) = self.query(n, |kad| Ok(kad.get_n_closest_peers(key, k))) {
            let again = every.map(|every| Again { sought: sought.clone(), every, due: Instant::now() + every });
            self.copies.again.extend(again);
            self.follow_ups.insert(id, FollowUp::Copies(CopyRound::of(sought)));
        }
    }

    /// Starts the next round, unless no observer is set, queries are paused, or the last round is still running.
    pub(super) fn look_for_copies(&mut self, sought: Sought) {
        let now = Instant::now();
        for again in self.copies.again.iter_mut().filter(|again| again.sought == sought) {
            again.due = now + again.every;
        }
        let is_idle = self.observer.is_none() || self.swarm.behaviour().kad.is_paused();
        let is_looked_up =
            self.follow_ups.values().any(|of| matches!(of, FollowUp::Copies(round) if round.sought == sought));
        if is_idle || is_looked_up || self.copies.asked.values().any(|round| round.sought == sought) {
            return;
        }
        let (key, k) = (sought.key.bytes().to_vec(), self.k());
        self.start_for(FollowUp::Copies(CopyRound::of(sought)), |kad| kad.get_n_closest_peers(key, k));
    }

    pub(super) fn end_copies(&mut self, n: u64) {
        let ended = std::mem::take(&mut self.copies.again);
        let answer = match ended.len() {
            0 => Answer::failed("no key is checked repeatedly: `copies KEY --every 30s` does that"),
            ended => Answer::ok(format!("stopped the repeated checks of {}", times(ended, "key"))),
        };
        self.done(n, answer);
    }

    /// Queries each peer that the lookup found, and returns them.
    pub(super) fn ask_for_copies(
        &mut self,
        query: QueryId,
        mut round: CopyRound,
        found: &[kad::PeerInfo],
    ) -> Vec<PeerId> {
        round.found(found.iter().filter(|found| found.peer_id != self.me).cloned());
        let peers = round.closest.clone();
        if peers.is_empty() {
            return peers;
        }
        let (Sought { key, what }, me) = (round.sought.clone(), self.me);
        let found = round.closest.iter().zip(&round.found_at);
        let asked: Vec<_> = found.map(|(peer, at)| (*peer, self.requester_of(*peer, at))).collect();
        self.copies.asked.insert(query, round.clone());
        let (here, setup) = (self.holds(&key, what), self.setup());
        let known = if what == CopyKind::Provider { self.known_addresses(&round) } else { HashMap::new() };
        self.direct_queries.spawn(async move {
            let (held, named) = ask_all(asked, &key, what).await;
            let closest = round.with_silent(held);
            let tried = named.into_iter().map(|(peer, said)| {
                let at = said.dialed().or_else(|why| known.get(&peer).cloned().ok_or(why)); // many records have no address
                check_reachable(&setup, peer, if peer == me { Ok(Vec::new()) } else { at })
            });
            let providers = futures::future::join_all(tried).await;
            Event::Copies { query, key, copies: Box::new(Copies { what, closest, here, providers }) }
        });
        peers
    }

    /// Returns the addresses of peers that are in the routing table, connected, or among the closest. The list is empty
    /// for a connected peer that cannot be dialed.
    fn known_addresses(&mut self, round: &CopyRound) -> HashMap<PeerId, Vec<Multiaddr>> {
        let found = round.closest.iter().copied().zip(round.found_at.iter().cloned());
        let mut known: HashMap<_, _> = found.filter(|(_, at)| !at.is_empty()).collect();
        let peers: Vec<PeerId> = self.known().into_iter().chain(self.reached.keys().copied()).collect();
        for peer in peers {
            let addresses = self.addresses_of(peer);
            known.entry(peer).or_insert(addresses);
        }
        known
    }

    /// Reports all running rounds as given up, because no observer is left.
    pub(super) fn leave_copies(&mut self) {
        for (query, round) in std::mem::take(&mut self.copies.asked) {
            let Sought { key, what } = round.sought.clone();
            let given_up = |peer: &PeerId| HeldCopy::unknown(*peer, Failure::GivenUp);
            let held = round.closest.iter().map(given_up).collect();
            let closest = round.with_silent(held);
            let copies = Box::new(Copies { what, closest, here: self.holds(&key, what), providers: Vec::new() });
            self.say(Event::Copies { query, key, copies });
        }
    }

    /// Returns whether this node's own store holds something for a key.
    fn holds(&mut self, key: &Key, what: CopyKind) -> bool {
        let (store, key) = (self.kad().store_mut(), record_key(key));
        match what {
            CopyKind::Value => store.get(&key).is_some(),
            CopyKind::Provider => !store.providers(&key).is_empty(),
        }
    }
}

/// Returns a provider, and why it cannot be reached, if so. Without addresses, it is this node, or connected to it.
async fn check_reachable(
    setup: &Setup,
    peer: PeerId,
    at: Result<Vec<Multiaddr>, Failure>,
) -> (PeerId, Option<Failure>) {
    let failure = match at {
        Ok(addresses) if addresses.is_empty() => None,
        Ok(addresses) => {
            Client::connect(setup, &Target { peer: Some(peer), addresses }, false, DIAL_TIMEOUT).await.err()
        }
        Err(why) => Some(why),
    };
    (peer, failure)
}

/// Providers, with their reported addresses.
type Named = Vec<(PeerId, DialCandidates)>;

/// Queries all peers at once. Returns what each holds, and the providers they returned, each once.
async fn ask_all(asked: Vec<(PeerId, Requester)>, key: &Key, what: CopyKind) -> (Vec<HeldCopy>, Named) {
    let kind = match what {
        CopyKind::Value => RpcKind::GetValue,
        CopyKind::Provider => RpcKind::GetProviders,
    };
    let answers = asked.iter().map(|(_, requester)| within(REQUEST_TIMEOUT, requester.connect_and_request(kind, key)));
    let (mut held, mut named) = (Vec::new(), Named::new());
    for ((peer, requester), answer) in asked.iter().zip(futures::future::join_all(answers).await) {
        let answer = answer.unwrap_or(Err(Failure::TimedOut));
        if let Ok(answer) = &answer {
            note_providers(&mut named, answer, requester.reach());
        }
        held.push(held_by(*peer, key, what, answer));
    }
    (held, named)
}

/// Returns what a peer holds according to its response. A value of another key is ignored.
fn held_by(peer: PeerId, key: &Key, what: CopyKind, answer: Result<wire::Response, Failure>) -> HeldCopy {
    let answer = match answer {
        Ok(answer) => answer,
        Err(failure) => return HeldCopy::unknown(peer, failure),
    };
    let none = HeldCopy::none(peer);
    match what {
        CopyKind::Value => {
            let held = answer.value.filter(|_| answer.key == key.bytes());
            let (value, expires_in) = held.map_or((None, None), |(value, left)| (Some(value), left));
            HeldCopy { has: value.is_some(), value, expires_in, ..none }
        }
        CopyKind::Provider => {
            let mut providers: Vec<_> = answer.providers.into_iter().map(|(provider, _)| provider).collect();
            let more_providers = providers.len().saturating_sub(MAX_NAMED);
            providers.truncate(MAX_NAMED);
            HeldCopy { has: !providers.is_empty(), providers, more_providers, ..none }
        }
    }
}

/// Adds the providers that a peer in scope `from` returned, each once.
fn note_providers(named: &mut Named, answer: &wire::Response, from: AddressScope) {
    for (peer, addresses) in &answer.providers {
        if !named.iter().any(|(known, _)| known == peer) && named.len() < MAX_PROVIDERS {
            named.push((*peer, DialCandidates::default()));
        }
        if let Some((_, at)) = named.iter_mut().find(|(known, _)| known == peer) {
            for address in addresses {
                at.take(address, from);
            }
        }
    }
}
