//! Measures how many events per second `State::apply` handles, and whether its memory use stays flat.
//!
//! The events simulate a server in a busy network of 1,000 peers. They are generated in advance and applied in a cycle,
//! with new query IDs and keys in each pass. Only applying and dropping the events is timed, not cloning them.
//!
//! Run it with `cargo bench --bench ingest`.

#![expect(clippy::print_stdout, reason = "benchmarks print their results")]
#![expect(clippy::cast_precision_loss, reason = "no count here comes near 2^52")]

#[path = "../tests/suite/common/memory.rs"]
mod memory;

use std::{
    collections::{BTreeMap, VecDeque},
    time::{Duration, Instant},
};

use fastrand::Rng;
use kadscope_engine::{
    dht::{
        Change, Direction, Failure, Key, Kind, Multiaddr, NodeEvent, Outcome, PeerId, Phase, Position, QueryId,
        RoutingChange, Rpc, RpcKind, SessionInfo, Timestamp, Via,
    },
    event::Event,
    state::State,
    testing::{inbound_rpc, outbound_rpc, query_started},
};
use memory::resident_memory_kb;

/// The number of peers in the simulated network.
const PEER_COUNT: usize = 1_000;
/// The number of events in the cycle, not counting those that finish its last queries.
const CYCLE_LENGTH: usize = 100_000;
/// The number of events that are cloned between two timed sections.
const BATCH_SIZE: usize = 1_000;
const CONCURRENT_QUERIES: usize = 8;
/// The number of events from which one throughput sample is taken.
const EVENTS_PER_SAMPLE: usize = 1_000_000;
/// The simulated time between two events.
const EVENT_INTERVAL_MICROS: u64 = 100;

fn main() {
    let peers: Vec<PeerId> = (0..PEER_COUNT).map(|_| PeerId::random()).collect();
    let local_id = PeerId::random();
    let mut workload = EventGenerator::new(local_id, peers).into_workload();
    print_event_mix(&workload.cycle);

    let mut state = State::new(SessionInfo::new(local_id));
    let baseline_mb = resident_mb();
    let mut total_time = Duration::ZERO;
    let mut best_time = Duration::MAX;

    println!("{:>10}  {:>12}  {:>12}  {:>8}  {:>9}", "events", "events/s", "at best", "memory", "the state");
    for sample in 1..=10 {
        let event_count = sample * EVENTS_PER_SAMPLE;
        let time = workload.apply_until(event_count, &mut state);
        total_time += time;
        best_time = best_time.min(time);

        if sample == 1 || sample == 10 {
            let average_rate = event_count as f64 / total_time.as_secs_f64();
            let best_rate = EVENTS_PER_SAMPLE as f64 / best_time.as_secs_f64();
            let memory_mb = resident_mb();
            let state_mb = memory_mb - baseline_mb;
            println!(
                "{event_count:>10}  {average_rate:>12.0}  {best_rate:>12.0}  {memory_mb:>5.1} MB  {state_mb:>6.1} MB"
            );
        }
    }

    println!(
        "kept: {} peers, {} queries, {} keys. At best: the quickest million. \
         Target: 1000000 events/s, the same memory twice",
        state.peers.len(),
        state.queries.len(),
        state.known_keys.len(),
    );
}

fn resident_mb() -> f64 {
    resident_memory_kb() as f64 / 1024.0
}

/// An endless sequence of events, made by repeating a cycle.
struct Workload {
    cycle: Vec<Event>,
    queries_per_cycle: u64,
    /// The number of events applied so far.
    applied: usize,
}

impl Workload {
    /// Applies events until `total` have been applied since the start. Returns the time that this call spent on them.
    fn apply_until(&mut self, total: usize, state: &mut State) -> Duration {
        let mut elapsed = Duration::ZERO;
        let mut batch = Vec::with_capacity(BATCH_SIZE);
        while self.applied < total {
            let batch_end = total.min(self.applied + BATCH_SIZE);
            batch.extend((self.applied..batch_end).map(|index| self.event_at(index)));
            let mut now = Timestamp(self.applied as u64 * EVENT_INTERVAL_MICROS);

            let start = Instant::now();
            for event in batch.drain(..) {
                now = Timestamp(now.0 + EVENT_INTERVAL_MICROS);
                state.apply(&event, now);
            }
            elapsed += start.elapsed();

            self.applied = batch_end;
        }
        elapsed
    }

    /// Returns the event at `index`, with a query ID and key that no earlier pass through the cycle has used.
    fn event_at(&self, index: usize) -> Event {
        let mut event = self.cycle[index % self.cycle.len()].clone();
        let id_offset = (index / self.cycle.len()) as u64 * self.queries_per_cycle;
        match &mut event {
            Event::Node(NodeEvent::QueryStarted { query, key, .. }) => {
                query.0 += id_offset;
                *key = query_key(*query);
            }
            Event::Node(NodeEvent::Rpc(Rpc { query: Some(query), key, .. })) => {
                query.0 += id_offset;
                *key = Some(query_key(*query));
            }
            Event::Node(NodeEvent::RecordFound { query, .. } | NodeEvent::QueryFinished { query, .. }) => {
                query.0 += id_offset;
            }
            _ => {}
        }
        event
    }
}

fn query_key(query: QueryId) -> Key {
    Key::new(format!("the key of query {}", query.0))
}

/// Generates a realistic random mix of events.
struct EventGenerator {
    local_id: PeerId,
    peers: Vec<PeerId>,
    /// Whether the peer at the same index is connected.
    connected: Vec<bool>,
    rng: Rng,
    /// The remaining events of each running query.
    running_queries: Vec<VecDeque<NodeEvent>>,
    query_count: u64,
}

impl EventGenerator {
    fn new(local_id: PeerId, peers: Vec<PeerId>) -> Self {
        let connected = vec![false; peers.len()];
        Self { local_id, peers, connected, rng: Rng::with_seed(7), running_queries: Vec::new(), query_count: 0 }
    }

    fn into_workload(mut self) -> Workload {
        let mut cycle = Vec::new();
        for _ in 0..CYCLE_LENGTH {
            cycle.push(Event::Node(self.next_event()));
        }
        // Finish all running queries, so that none is left open when the cycle repeats.
        cycle.extend(self.running_queries.into_iter().flatten().map(Event::Node));
        Workload { cycle, queries_per_cycle: self.query_count, applied: 0 }
    }

    fn next_event(&mut self) -> NodeEvent {
        let peer = self.random_peer();
        match self.rng.u32(0..100) {
            0..45 => {
                let kind = [RpcKind::FindNode, RpcKind::GetValue, RpcKind::PutValue][self.rng.usize(0..3)];
                NodeEvent::Rpc(inbound_rpc(kind, peer, Key::new(self.random_peer().to_bytes())))
            }
            45..69 => self.next_query_event(),
            69..79 => NodeEvent::Rtt { peer, rtt: Duration::from_micros(self.rng.u64(200..200_000)) },
            79..89 => self.toggle_random_connection(),
            89..92 => NodeEvent::Identified {
                peer,
                agent: "kubo/0.40.1/39f8a23".to_owned(),
                protocols: ["/ipfs/kad/1.0.0", "/ipfs/id/1.0.0", "/ipfs/ping/1.0.0", "/ipfs/bitswap/1.2.0", "/x/"]
                    .map(str::to_owned)
                    .to_vec(),
                addresses: (0..4).map(|_| self.random_address()).collect(),
            },
            92..97 => {
                let cpl = Position::from_peer(&self.local_id).common_prefix(&Position::from_peer(&peer));
                NodeEvent::RoutingChanged(Box::new(RoutingChange { peer, cpl, change: Change::Updated, cause: None }))
            }
            _ => NodeEvent::PeerDiscovered { peer, via: Via::Kad, addresses: vec![self.random_address()] },
        }
    }

    /// Returns the next event of a randomly chosen running query.
    fn next_query_event(&mut self) -> NodeEvent {
        while self.running_queries.len() < CONCURRENT_QUERIES {
            let events = self.generate_query();
            self.running_queries.push(events);
        }

        let index = self.rng.usize(0..self.running_queries.len());
        let event = self.running_queries[index].pop_front().expect("finished queries are removed");
        if self.running_queries[index].is_empty() {
            self.running_queries.swap_remove(index);
        }
        event
    }

    /// Returns the events of a GET that sends eight requests. The first five start at once, the other three need a
    /// dial, and four get a response.
    fn generate_query(&mut self) -> VecDeque<NodeEvent> {
        let query = QueryId(self.query_count);
        self.query_count += 1;
        let queried = self.random_peers(8);

        let mut events = VecDeque::from([query_started(query, Kind::Get, query_key(query), self.random_peers(20))]);
        for (index, peer) in queried.iter().enumerate() {
            let needs_dial = index >= 5;
            if needs_dial {
                events.push_back(request(*peer, query, Phase::Dialing));
            }
            events.push_back(request(*peer, query, Phase::Asked { after_dial: needs_dial }));
            if index >= 4 {
                let phase = Phase::Answered { closer: self.random_peers(20), unroutable: 0 };
                events.push_back(request(queried[index - 4], query, phase));
            }
        }

        events.push_back(NodeEvent::RecordFound { query, peer: Some(queried[3]), value: b"the value".to_vec() });
        events.push_back(NodeEvent::QueryFinished {
            query,
            asked: 8,
            answered: 4,
            failed: 0,
            outcome: Outcome::default(),
        });
        events
    }

    fn toggle_random_connection(&mut self) -> NodeEvent {
        let index = self.rng.usize(0..self.peers.len());
        let peer = self.peers[index];
        self.connected[index] = !self.connected[index];

        if self.connected[index] {
            let direction = if self.rng.bool() { Direction::In } else { Direction::Out };
            NodeEvent::Connected { peer, direction, address: self.random_address() }
        } else {
            NodeEvent::Disconnected { peer, failure: Failure::Idle(Duration::from_secs(120)) }
        }
    }

    fn random_peer(&mut self) -> PeerId {
        self.peers[self.rng.usize(0..self.peers.len())]
    }

    fn random_peers(&mut self, count: usize) -> Vec<PeerId> {
        self.rng.choose_multiple(self.peers.iter().copied(), count)
    }

    fn random_address(&mut self) -> Multiaddr {
        let host = self.rng.u8(1..=254);
        let port = self.rng.u16(4_001..4_021);
        format!("/ip4/10.1.2.{host}/tcp/{port}").parse().expect("valid multiaddr")
    }
}

fn request(peer: PeerId, query: QueryId, phase: Phase) -> NodeEvent {
    NodeEvent::Rpc(Rpc { key: Some(query_key(query)), ..outbound_rpc(Some(query), RpcKind::GetValue, peer, phase) })
}

fn print_event_mix(events: &[Event]) {
    let mut counts: BTreeMap<&str, usize> = BTreeMap::new();
    for event in events {
        *counts.entry(category(event)).or_default() += 1;
    }

    println!("the mix of {} events:", events.len());
    for (category, count) in counts {
        println!("{:>10.1}%  {category}", count as f64 * 100.0 / events.len() as f64);
    }
}

fn category(event: &Event) -> &'static str {
    match event {
        Event::Node(NodeEvent::Rpc(Rpc { direction: Direction::In, .. })) => "requests received",
        Event::Node(NodeEvent::Rpc(Rpc { phase: Phase::Answered { .. }, .. })) => "responses with 20 closer peers",
        Event::Node(NodeEvent::Rpc(_)) => "requests sent, and dials for them",
        Event::Node(NodeEvent::Rtt { .. }) => "round-trip times",
        Event::Node(NodeEvent::Connected { .. } | NodeEvent::Disconnected { .. }) => "connections opened or closed",
        Event::Node(NodeEvent::Identified { .. }) => "identified",
        Event::Node(NodeEvent::RoutingChanged(_)) => "routing table changes",
        Event::Node(NodeEvent::PeerDiscovered { .. }) => "peers discovered",
        _ => "queries started or finished, records found",
    }
}
