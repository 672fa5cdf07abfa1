//! A simulated network of nodes that run [`Upkeep`], and of others that store whatever they are sent. Time passes only
//! when a test says so.

use std::{
    collections::BTreeMap,
    mem,
    time::{Duration, Instant, SystemTime},
};

use libp2p::kad::Record;

use super::machine::Machine;
use crate::{
    data::ReplacedValues,
    dht::{Failure, Key, PeerId, Position, Stamp, Version, newest},
    event::RecordName,
    node::{
        store::{HeldValue, Role, StoreChange, record_key, to_key},
        upkeep::{
            Action, EarlierPublication, FoundCopy, Job, JobResult, LocalNode as _, PeerKind, Report, Settings, Upkeep,
        },
        version_protocol::{Request, Response},
    },
};

const MAX_LATENCY: Duration = Duration::from_millis(100);
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(10);

pub(super) struct Node {
    pub(super) peer: PeerId,
    position: Position,
    pub(super) kind: PeerKind,
    pub(super) machine: Machine,
    /// This stays idle unless the node has versions.
    pub(super) upkeep: Upkeep,
    /// The node's side of a partition, or `None` if it is switched off.
    side: Option<u8>,
    /// The jobs that wait for [`Upkeep::settle`].
    settling: Vec<(Job, JobResult)>,
    own_values: Vec<Vec<u8>>,
}

/// Something that is on its way to a node.
enum Transmission {
    PutValue { from: usize, record: Record },
    Request { from: usize, request: Request, is_late: bool },
    Response { from: usize, response: Option<Response> },
    LookedUp(Job, JobResult),
    Sent(Job, JobResult),
}

pub(super) struct Network {
    /// The settings of the nodes that join next.
    pub(super) settings: Settings,
    pub(super) rng: fastrand::Rng,
    pub(super) now: Instant,
    clock: SystemTime,
    pub(super) nodes: Vec<Node>,
    in_flight: BTreeMap<(Instant, u64), (usize, Transmission)>,
    /// The requests from the first node to the second arrive only after they have timed out.
    pub(super) late_link: Option<(usize, usize)>,
    /// This node reaches all sides of a partition.
    pub(super) bridge: Option<usize>,
    pub(super) request_count: usize,
    pub(super) max_running_jobs: usize,
    pub(super) reports: Vec<Report>,
}

impl Network {
    pub(super) fn new(settings: Settings, seed: u64) -> Self {
        Self {
            settings,
            rng: fastrand::Rng::with_seed(seed),
            now: Instant::now(),
            clock: SystemTime::UNIX_EPOCH + Duration::from_secs(1_750_000_000),
            nodes: Vec::new(),
            in_flight: BTreeMap::new(),
            late_link: None,
            bridge: None,
            request_count: 0,
            max_running_jobs: 0,
            reports: Vec::new(),
        }
    }

    pub(super) fn running(&self) -> Vec<usize> {
        (0..self.nodes.len()).filter(|index| self.nodes[*index].side.is_some()).collect()
    }

    /// Starts a node, and returns its index.
    pub(super) fn join(&mut self, kind: PeerKind) -> usize {
        let multihash = [&[0, 8][..], &self.rng.u64(..).to_be_bytes()].concat();
        let peer = PeerId::from_bytes(&multihash).expect("an identity multihash");
        self.nodes.push(Node {
            peer,
            position: Position::from_peer(&peer),
            kind,
            machine: Machine::new(Position::from_peer(&peer), self.now, self.clock),
            upkeep: Upkeep::new(self.settings),
            side: None,
            settling: Vec::new(),
            own_values: Vec::new(),
        });
        let index = self.nodes.len() - 1;
        self.move_to(index, Some(0));
        index
    }

    /// Stops a node after it has handed its values over. Returns the number of values that it warns about.
    pub(super) fn quit(&mut self, index: usize) -> usize {
        let Node { machine, upkeep, .. } = &mut self.nodes[index];
        upkeep.stop(machine, self.now);
        let timeout = upkeep.handover_timeout(machine);
        self.run_for(timeout);
        self.switch_off(index);
        self.nodes[index].upkeep.unconfirmed_count()
    }

    pub(super) fn switch_off(&mut self, index: usize) {
        self.move_to(index, None);
        self.in_flight.retain(|_, (to, message)| *to != index || matches!(message, Transmission::Request { .. }));
    }

    /// Starts a node again with the values that it had.
    pub(super) fn restart(&mut self, index: usize) {
        let Node { machine, upkeep, settling, kind, .. } = &mut self.nodes[index];
        *upkeep = Upkeep::new(upkeep.settings);
        settling.clear();
        for (key, (_, held)) in &machine.values {
            if *kind != PeerKind::Versioned {
                break;
            }
            if held.role == Role::Own {
                let age = upkeep.settings.record_ttl.checked_sub(held.expires - self.now);
                let publication = EarlierPublication { age, replaced: ReplacedValues::default() };
                upkeep.restore_own(RecordName::value(key.clone()), Some(publication), self.now);
            } else {
                upkeep.restore_held(key.clone(), None, self.now);
            }
        }
        self.move_to(index, Some(0));
    }

    /// Moves a node to a side of a partition. All nodes start on side 0.
    pub(super) fn move_to(&mut self, index: usize, side: Option<u8>) {
        for other in self.reachable_from(index) {
            for (from, to) in [(index, other), (other, index)] {
                let peer = self.nodes[to].peer;
                self.nodes[from].upkeep.on_disconnected(&peer, &Failure::TimedOut);
            }
        }
        self.nodes[index].side = side;
        for other in self.reachable_from(index) {
            for (from, to) in [(index, other), (other, index)] {
                let Node { peer, kind, .. } = self.nodes[to];
                let Node { machine, upkeep, .. } = &mut self.nodes[from];
                if !machine.routing_table.contains(&peer) {
                    machine.routing_table.push(peer);
                }
                upkeep.on_connected(peer, self.now);
                upkeep.on_identified(peer, kind);
                upkeep.on_server(peer, self.now);
            }
        }
    }

    pub(super) fn put(&mut self, index: usize, key: &Key, value: &str) {
        let Node { peer, machine, upkeep, kind, own_values, .. } = &mut self.nodes[index];
        let previous = machine.held(key).map(|held| held.stamp).or(machine.tombstone(key).map(|dropped| dropped.stamp));
        let stamp = Stamp::new(Version::for_put(previous, machine.clock), value.as_bytes());
        let expires = self.now + upkeep.settings.record_ttl;
        machine.store(key, value.into(), HeldValue { stamp, publisher: Some(*peer), expires, role: Role::Own });
        own_values.push(value.into());
        let name = RecordName::value(key.clone());
        let job = if *kind == PeerKind::Versioned { upkeep.on_command(&name, self.now) } else { None };

        let record = self.record(index, key).expect("the value was just stored");
        let peers = self.look_up(index, key).responders;
        self.send(index, job, &record, &peers);
        self.run_node(index);
    }

    pub(super) fn provide(&mut self, index: usize, key: &Key) {
        let job = self.nodes[index].upkeep.on_command(&RecordName::provider(key.clone()), self.now);
        self.take_action(index, Action::Announce(job.expect("the record was just added")));
    }

    /// Returns the value that a `get` would lead with.
    pub(super) fn get(&mut self, index: usize, key: &Key) -> Option<String> {
        let mut found = self.look_up(index, key).copies;
        found.extend(self.copy(index, index, key));
        let copies: Vec<_> = found.iter().map(FoundCopy::as_value_copy).collect();
        newest::choose(key, &copies, 1, None).map(|choice| String::from_utf8_lossy(choice.value).into_owned())
    }

    /// Returns the value in a node's own store.
    pub(super) fn held(&mut self, index: usize, key: &Key) -> Option<String> {
        self.record(index, key).map(|record| String::from_utf8_lossy(&record.value).into_owned())
    }

    pub(super) fn closest(&self, index: usize, key: &Key) -> Vec<usize> {
        let key = key.position();
        let mut closest = self.reachable_from(index);
        closest.sort_by_cached_key(|other| self.nodes[*other].position.distance(&key));
        closest.truncate(self.settings.k);
        closest
    }

    pub(super) fn run_for(&mut self, duration: Duration) {
        let end = self.now + duration;
        let running = self.running();
        let mut due: Vec<Option<Instant>> = self.nodes.iter().map(|node| node.side.and(Some(self.now))).collect();
        while self.now < end {
            while let Some(first) = self.in_flight.first_entry().filter(|first| first.key().0 <= self.now) {
                let (index, message) = first.remove();
                self.receive(index, message);
                due[index] = self.nodes[index].side.and(Some(self.now));
            }
            for &index in &running {
                if due[index].is_some_and(|time| time <= self.now) {
                    self.run_node(index);
                    due[index] = self.nodes[index].upkeep.next_due(self.now);
                }
            }

            let arrival = self.in_flight.first_key_value().map(|((time, _), _)| *time);
            let elapsed = due.iter().flatten().copied().chain(arrival).fold(end, Instant::min) - self.now;
            self.now += elapsed;
            self.clock += elapsed;
            for node in &mut self.nodes {
                node.machine.now += elapsed;
                node.machine.clock += elapsed;
            }
        }
    }

    fn run_node(&mut self, index: usize) {
        loop {
            let Node { machine, upkeep, settling, .. } = &mut self.nodes[index];
            for (job, result) in mem::take(settling) {
                match upkeep.settle(&job, &result, machine) {
                    Some(_) => upkeep.on_sent(&job, &result, self.now),
                    None => settling.push((job, result)),
                }
            }
            upkeep.poll(machine, self.now);
            self.max_running_jobs = self.max_running_jobs.max(upkeep.running_jobs);

            let actions = upkeep.take_actions();
            if actions.is_empty() {
                return;
            }
            for action in actions {
                self.take_action(index, action);
            }
        }
    }

    fn take_action(&mut self, from: usize, action: Action) {
        match action {
            Action::LookUp(job) => {
                let result = self.look_up(from, &job.record.key);
                self.deliver(from, Duration::ZERO, Transmission::LookedUp(job, result));
            }
            Action::Announce(job) => {
                let accepted = self.look_up(from, &job.record.key).responders;
                self.nodes[from].machine.renewals.push(Vec::new());
                self.deliver(
                    from,
                    Duration::ZERO,
                    Transmission::Sent(job, JobResult { accepted, ..JobResult::default() }),
                );
            }
            Action::Send { job, record, peers } => self.send(from, Some(job), &record, &peers),
            Action::Offer { peer, request } => {
                let to = self.index_of(&peer);
                assert_eq!(self.nodes[to].kind, PeerKind::Versioned, "a peer without versions was asked for them");
                self.request_count += 1;
                let is_late = self.late_link == Some((from, to));
                if is_late {
                    self.deliver(from, RESPONSE_TIMEOUT, Transmission::Response { from: to, response: None });
                }
                self.deliver(to, self.delay(from, to), Transmission::Request { from, request, is_late });
            }
            Action::Report(report) => self.reports.push(report),
            Action::MarkSent(_) | Action::MarkOutdated(_) => {}
        }
    }

    fn receive(&mut self, index: usize, message: Transmission) {
        let sender = match message {
            Transmission::PutValue { from, .. }
            | Transmission::Request { from, .. }
            | Transmission::Response { from, .. } => from,
            Transmission::LookedUp(..) | Transmission::Sent(..) => index,
        };
        let is_reachable = self.is_reachable(sender, index);
        let peer = self.nodes[sender].peer;
        let Node { machine, upkeep, settling, kind, peer: own_id, .. } = &mut self.nodes[index];
        match message {
            // kad drops a value that names the receiver as its publisher.
            Transmission::PutValue { record, .. } if !is_reachable || record.publisher == Some(*own_id) => {}
            Transmission::PutValue { record, .. } if *kind == PeerKind::Versioned => {
                let expires = record.expires.min(Some(self.now + upkeep.settings.record_ttl));
                let change = StoreChange::Received { record: Record { expires, ..record }, sender: peer };
                upkeep.on_store_change(change, machine, self.now);
            }
            Transmission::PutValue { record: Record { key, value, publisher, expires }, .. } => {
                let stamp = Stamp::new(Version::UNKNOWN, &value);
                let expires = expires.expect("every value is sent with a TTL");
                machine.store(
                    &to_key(&key),
                    value,
                    HeldValue { stamp, publisher, expires, role: Role::Replica { sender: peer } },
                );
            }
            Transmission::Request { request, is_late, .. } => {
                let response = if is_reachable { upkeep.on_request(peer, request, machine, self.now) } else { None };
                if !is_late {
                    self.deliver(sender, Duration::ZERO, Transmission::Response { from: index, response });
                }
            }
            Transmission::Response { response: Some(response), .. } => {
                upkeep.on_response(peer, response, machine, self.now);
            }
            Transmission::Response { response: None, .. } => upkeep.on_request_failed(peer, machine, self.now),
            Transmission::LookedUp(job, result) => upkeep.on_looked_up(job, &result, machine, self.now),
            Transmission::Sent(job, result) => settling.push((job, result)),
        }
    }

    fn look_up(&mut self, index: usize, key: &Key) -> JobResult {
        let mut result = JobResult::default();
        for other in self.closest(index, key) {
            self.request_count += 1;
            result.responders.push(self.nodes[other].peer);
            result.copies.extend(self.copy(index, other, key));
        }
        result
    }

    fn send(&mut self, from: usize, job: Option<Job>, record: &Record, peers: &[PeerId]) {
        let mut result = JobResult { queried: peers.to_vec(), ..JobResult::default() };
        for &peer in peers {
            let to = self.index_of(&peer);
            let is_own = self.nodes[from].own_values.contains(&record.value);
            assert!(is_own || self.nodes[to].kind != PeerKind::OtherProgram, "another program was sent a replica");

            self.request_count += 1;
            self.nodes[from].upkeep.on_put_value_sent(peer, &to_key(&record.key));
            self.deliver(to, self.delay(from, to), Transmission::PutValue { from, record: record.clone() });
            if self.is_reachable(from, to) && self.delay(from, to).is_zero() {
                result.accepted.push(peer);
            }
        }
        if let Some(job) = job {
            self.deliver(from, MAX_LATENCY, Transmission::Sent(job, result));
        }
    }

    fn record(&mut self, index: usize, key: &Key) -> Option<Record> {
        let machine = &mut self.nodes[index].machine;
        let HeldValue { publisher, expires, .. } = machine.held(key).filter(|held| held.role != Role::Outdated)?;
        Some(Record { key: record_key(key), value: machine.bytes(key)?, publisher, expires: Some(expires) })
    }

    fn copy(&mut self, requester: usize, index: usize, key: &Key) -> Option<FoundCopy> {
        let record = self.record(index, key)?;
        let Node { peer, machine, upkeep, kind, .. } = &mut self.nodes[index];
        let mut copy = FoundCopy::new(*peer, record);
        copy.is_unchecked = *kind == PeerKind::Versioned && self.late_link == Some((requester, index));
        if *kind == PeerKind::Versioned && !copy.is_unchecked {
            copy.add_version(upkeep.describe(key, machine));
        }
        Some(copy)
    }

    fn deliver(&mut self, to: usize, delay: Duration, message: Transmission) {
        let arrival = self.now + delay + MAX_LATENCY.mul_f64(self.rng.f64());
        self.in_flight.insert((arrival, self.rng.u64(..)), (to, message));
    }

    fn delay(&self, from: usize, to: usize) -> Duration {
        if self.late_link == Some((from, to)) { RESPONSE_TIMEOUT + MAX_LATENCY } else { Duration::ZERO }
    }

    fn index_of(&self, peer: &PeerId) -> usize {
        self.nodes.iter().position(|node| node.peer == *peer).expect("every peer is a node")
    }

    fn is_reachable(&self, from: usize, to: usize) -> bool {
        let is_bridged = self.bridge.is_some_and(|bridge| bridge == from || bridge == to);
        self.nodes[from].side.zip(self.nodes[to].side).is_some_and(|(own, other)| own == other || is_bridged)
    }

    fn reachable_from(&self, index: usize) -> Vec<usize> {
        (0..self.nodes.len()).filter(|other| *other != index && self.is_reachable(index, *other)).collect()
    }
}
