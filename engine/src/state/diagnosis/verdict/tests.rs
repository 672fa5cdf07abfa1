//! Helpers for the verdict tests, which build a state from events and then check the verdict on its query.

mod copies;
mod failures;
mod programs;
mod providers_and_peers;
mod truth;
mod values;

use libp2p::identity::Keypair;

use crate::{
    dht::{
        Bucket, Entry, Failure, Key, Kind, NodeEvent, Outcome, PROTOCOL, PeerId, Phase, QueryId, Rpc, RpcKind,
        SessionInfo, Timestamp, Via,
    },
    event::{Event, GroundTruth, Quorum, StoreCheck, Verdict, Warning, verdict::OutcomeCode},
    state::{Query, State},
    testing::{outbound_rpc, query_started},
};

const STREAM_CLOSED: Failure = Failure::Reset;
const TIMEOUT: Failure = Failure::TimedOut;
const QUERY_ID: QueryId = QueryId(1);

/// Returns a deterministic peer ID. Number 0 is the local node.
fn peer_id(number: u8) -> PeerId {
    let mut seed = [7; 32];
    seed[0] = number;
    Keypair::ed25519_from_bytes(seed).expect("any 32 bytes should be a valid seed").public().to_peer_id()
}

fn peer_ids(numbers: impl IntoIterator<Item = u8>) -> Vec<PeerId> {
    numbers.into_iter().map(peer_id).collect()
}

/// Creates an outbound message of the query under test.
fn rpc(kind: RpcKind, number: u8, phase: Phase) -> Rpc {
    outbound_rpc(Some(QUERY_ID), kind, peer_id(number), phase)
}

/// Builds a state from events, which are applied one microsecond apart.
struct Scenario {
    state: State,
    now: u64,
}

impl Scenario {
    fn new() -> Self {
        let session = SessionInfo::new(peer_id(0));
        Self { state: State::new(session), now: 0 }
    }

    #[expect(clippy::needless_pass_by_value, reason = "callers construct events inline")]
    fn apply(mut self, event: Event) -> Self {
        self.now += 1;
        self.state.apply(&event, Timestamp(self.now));
        self
    }

    fn apply_each<T>(self, items: impl IntoIterator<Item = T>, to_event: impl Fn(T) -> Event) -> Self {
        items.into_iter().fold(self, |scenario, item| scenario.apply(to_event(item)))
    }

    fn discover(self, numbers: impl IntoIterator<Item = u8>) -> Self {
        self.apply_each(numbers, |number| {
            Event::Node(NodeEvent::PeerDiscovered { peer: peer_id(number), via: Via::Mdns, addresses: vec![] })
        })
    }

    fn identify(self, numbers: impl IntoIterator<Item = u8>, protocols: &[&str]) -> Self {
        let protocols: Vec<String> = protocols.iter().map(ToString::to_string).collect();
        self.apply_each(numbers, |number| {
            Event::Node(NodeEvent::Identified {
                peer: peer_id(number),
                agent: "x".to_owned(),
                protocols: protocols.clone(),
                addresses: vec![],
            })
        })
    }

    fn with_table(self, numbers: impl IntoIterator<Item = u8>) -> Self {
        let entries = peer_ids(numbers).into_iter().map(|peer| Entry { peer, connected: true }).collect();
        self.apply(Event::Node(NodeEvent::RoutingTable { buckets: vec![Bucket { cpl: 0, entries, pending: false }] }))
    }

    fn with_quorum(self, quorum: Quorum) -> Self {
        self.apply(Event::QuorumChanged { quorum })
    }

    fn start(self, kind: Kind, key: impl Into<Vec<u8>>, initial_peers: impl IntoIterator<Item = u8>) -> Self {
        self.apply(Event::Node(query_started(QUERY_ID, kind, Key::new(key), peer_ids(initial_peers))))
    }

    fn rpcs(self, kind: RpcKind, numbers: impl IntoIterator<Item = u8>, phase: &Phase) -> Self {
        self.apply_each(numbers, |number| Event::Node(NodeEvent::Rpc(rpc(kind, number, phase.clone()))))
    }

    /// Applies messages that arrive after the query has finished.
    fn late_rpcs(self, kind: RpcKind, numbers: impl IntoIterator<Item = u8>, phase: &Phase) -> Self {
        self.apply_each(numbers, |number| {
            Event::Node(NodeEvent::Rpc(Rpc { late: true, ..rpc(kind, number, phase.clone()) }))
        })
    }

    fn request(self, kind: RpcKind, numbers: impl IntoIterator<Item = u8>) -> Self {
        self.rpcs(kind, numbers, &Phase::Asked { after_dial: false })
    }

    fn respond(self, kind: RpcKind, numbers: impl IntoIterator<Item = u8> + Clone) -> Self {
        let scenario = self.request(kind, numbers.clone());
        scenario.rpcs(kind, numbers, &Phase::Answered { closer: vec![], unroutable: 0 })
    }

    fn fail(self, kind: RpcKind, numbers: impl IntoIterator<Item = u8> + Clone, failure: Failure) -> Self {
        let scenario = self.request(kind, numbers.clone());
        scenario.rpcs(kind, numbers, &Phase::Failed { failure })
    }

    fn fail_dial(self, kind: RpcKind, numbers: impl IntoIterator<Item = u8> + Clone, failure: Failure) -> Self {
        let scenario = self.rpcs(kind, numbers.clone(), &Phase::Dialing);
        scenario.rpcs(kind, numbers, &Phase::Failed { failure })
    }

    /// Finishes the query, and then reports what peers with unconfirmed stores hold.
    fn finish_and_check(self, checks: impl IntoIterator<Item = (u8, StoreCheck)>) -> Self {
        let checks = checks.into_iter().map(|(number, check)| (peer_id(number), check)).collect();
        self.finish().apply(Event::StoreChecked { query: QUERY_ID, checks })
    }

    fn find_value(self, numbers: impl IntoIterator<Item = u8>, value: &str) -> Self {
        self.apply_each(numbers, |number| {
            // Number 0 stands for the local store.
            let peer = (number > 0).then(|| peer_id(number));
            Event::Node(NodeEvent::RecordFound { query: QUERY_ID, peer, value: value.into() })
        })
    }

    /// Sets the ground truth about the closest nodes and the holders.
    fn with_truth(self, closest: impl IntoIterator<Item = u8>, holders: impl IntoIterator<Item = u8>) -> Self {
        self.with_truth_and_guests(closest, holders, [])
    }

    fn with_truth_and_guests(
        self,
        closest: impl IntoIterator<Item = u8>,
        holders: impl IntoIterator<Item = u8>,
        guests: impl IntoIterator<Item = u8>,
    ) -> Self {
        let truth = GroundTruth {
            closest: peer_ids(closest),
            holders: peer_ids(holders),
            guests: peer_ids(guests),
            ..GroundTruth::default()
        };
        self.apply(Event::Truth { query: QUERY_ID, truth })
    }

    fn finish(self) -> Self {
        self.finish_with_outcome(Outcome::default())
    }

    fn finish_with_closest(self, closest: Vec<PeerId>) -> Self {
        self.finish_with_outcome(Outcome { closest, ..Outcome::default() })
    }

    fn time_out(self) -> Self {
        self.finish_with_outcome(Outcome { timed_out: true, ..Outcome::default() })
    }

    /// Finishes the query with the request counts observed so far.
    fn finish_with_outcome(self, outcome: Outcome) -> Self {
        let Query { requests, responses, failures, .. } = *self.query();
        self.apply(Event::Node(NodeEvent::QueryFinished {
            query: QUERY_ID,
            asked: requests,
            answered: responses,
            failed: failures,
            outcome,
        }))
    }

    fn query(&self) -> &Query {
        self.state.queries.get(QUERY_ID).expect("the query should exist")
    }

    fn verdict(&self) -> &Verdict {
        self.query().verdict.as_ref().expect("the query should have a verdict")
    }

    fn result_text(&self) -> String {
        self.query().format_result().expect("the query should have a verdict").into()
    }

    #[track_caller]
    fn assert_success(&self, expected: &str) {
        assert_eq!(self.result_text(), expected);
        assert!(self.verdict().is_ok(), "expected a success: {:?}", self.verdict());
    }

    #[track_caller]
    fn assert_failure(&self, expected: &str) {
        assert_eq!(self.result_text(), expected);
        assert!(!self.verdict().is_ok(), "expected a failure: {:?}", self.verdict());
    }
}

/// Starts a `get` on a node with 20 peers in its routing table.
fn start_get() -> Scenario {
    Scenario::new().with_table(1..=20).start(Kind::Get, "k", 1..=20)
}

/// Starts a `put` on a node with 20 peers in its routing table.
fn start_put() -> Scenario {
    Scenario::new().with_table(1..=20).start(Kind::Put, "k", 1..=20)
}
