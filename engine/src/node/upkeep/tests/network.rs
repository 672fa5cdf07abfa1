//! A simulated network of nodes that run [`Upkeep`] and the store's guard. Time passes only when a test says so.

use std::{
    collections::BTreeMap,
    time::{Duration, Instant, SystemTime},
};

use libp2p::kad::Record;

use crate::{
    dht::{
        Direction, Failure, Key, PeerId, Position,
        newest::{self, ValueCopy},
    },
    event::RecordName,
    node::{
        store::{
            StoreChange,
            guard::{self, Admission},
            record_key, to_key,
        },
        upkeep::{Action, FoundCopy, Job, JobResult, LocalNode, Report, Settings, Upkeep},
    },
};

const MAX_LATENCY: Duration = Duration::from_millis(100);

#[derive(Clone, Copy, PartialEq, Eq)]
enum Power {
    Running,
    SuspendedAt(Instant),
    Off,
}

/// What a node's upkeep can see.
struct Machine {
    peer: PeerId,
    values: BTreeMap<Key, Record>,
    routing_table: Vec<PeerId>,
    /// The node's monotonic clock, which stands still while it is suspended.
    now: Instant,
}

impl LocalNode for Machine {
    fn value(&mut self, key: &Key) -> Option<Record> {
        let record = self.values.get(key)?;
        (record.publisher == Some(self.peer) || !record.is_expired(self.now)).then(|| record.clone())
    }

    fn routing_table(&mut self) -> Vec<PeerId> {
        self.routing_table.clone()
    }

    fn wall_clock(&self) -> SystemTime {
        SystemTime::UNIX_EPOCH
    }
}

struct Node {
    machine: Machine,
    position: Position,
    upkeep: Upkeep,
    power: Power,
}

/// Something that is on its way to a node.
enum Message {
    Value { record: Record, sender: PeerId },
    LookedUp(Job, JobResult),
    Sent(Job, JobResult),
}

pub(super) struct Network {
    settings: Settings,
    /// Without the guard, a node stores whatever it receives, as libp2p-kad does.
    pub(super) has_guard: bool,
    pub(super) rng: fastrand::Rng,
    pub(super) now: Instant,
    nodes: Vec<Node>,
    in_flight: Vec<(Instant, usize, Message)>,
    pub(super) request_count: usize,
    pub(super) max_running_jobs: usize,
    /// Each publication with a full TTL that upkeep has started.
    pub(super) renewals: Vec<(Instant, Record)>,
    pub(super) reports: Vec<Report>,
}

impl Network {
    pub(super) fn new(settings: Settings, seed: u64) -> Self {
        Self {
            settings,
            has_guard: true,
            rng: fastrand::Rng::with_seed(seed),
            now: Instant::now(),
            nodes: Vec::new(),
            in_flight: Vec::new(),
            request_count: 0,
            max_running_jobs: 0,
            renewals: Vec::new(),
            reports: Vec::new(),
        }
    }

    pub(super) fn running(&self) -> Vec<usize> {
        (0..self.nodes.len()).filter(|index| self.nodes[*index].power == Power::Running).collect()
    }

    /// Starts a node, and returns its index.
    pub(super) fn join(&mut self) -> usize {
        let multihash = [&[0, 8][..], &self.rng.u64(..).to_be_bytes()].concat();
        let peer = PeerId::from_bytes(&multihash).expect("an identity multihash");
        self.nodes.push(Node {
            machine: Machine { peer, values: BTreeMap::new(), routing_table: Vec::new(), now: self.now },
            position: Position::from_peer(&peer),
            upkeep: Upkeep::new(Settings { local_peer: peer, ..self.settings }, self.rng.fork()),
            power: Power::Running,
        });
        self.connect(self.nodes.len() - 1);
        self.nodes.len() - 1
    }

    /// Stops a node after it has handed its values over.
    pub(super) fn quit(&mut self, index: usize) {
        let Node { machine, upkeep, .. } = &mut self.nodes[index];
        upkeep.stop(machine, machine.now);
        self.run_for(Duration::from_secs(2));
        self.disconnect(index, Power::Off, &Failure::ClosedThere);
    }

    pub(super) fn crash(&mut self, index: usize) {
        self.disconnect(index, Power::Off, &Failure::TimedOut);
    }

    pub(super) fn suspend(&mut self, index: usize) {
        self.disconnect(index, Power::SuspendedAt(self.now), &Failure::TimedOut);
    }

    /// Wakes a node. Like the real store, it corrects the expiry of its values by the time that its clock has missed.
    pub(super) fn wake(&mut self, index: usize) {
        let Node { machine, upkeep, power, .. } = &mut self.nodes[index];
        let Power::SuspendedAt(time) = std::mem::replace(power, Power::Running) else { return };
        let missed = self.now - time;
        for record in machine.values.values_mut() {
            record.expires = record.expires.and_then(|expiry| expiry.checked_sub(missed));
        }
        upkeep.on_store_change(StoreChange::Suspended(missed), machine.now);
        self.connect(index);
    }

    /// Reconnects a node as if it had only been offline, so that its clock has kept running and it notices nothing.
    pub(super) fn reconnect(&mut self, index: usize) {
        let Node { machine, power, .. } = &mut self.nodes[index];
        let Power::SuspendedAt(time) = std::mem::replace(power, Power::Running) else { return };
        machine.now += self.now - time;
        self.connect(index);
    }

    pub(super) fn put(&mut self, index: usize, key: &Key, value: &[u8]) {
        let Node { machine, upkeep, .. } = &mut self.nodes[index];
        let expires = Some(machine.now + self.settings.record_ttl);
        let record = Record { key: record_key(key), value: value.to_vec(), publisher: Some(machine.peer), expires };
        machine.values.insert(key.clone(), record.clone());
        let job = upkeep.on_command(&RecordName::value(key.clone()), value, machine.now).expect("a job");
        let peers = self.look_up(index, key).responders;
        self.send(index, job, &record, &peers);
    }

    /// Returns the value that a `get` would lead with.
    pub(super) fn get(&mut self, index: usize, key: &Key) -> Option<Vec<u8>> {
        let mut found = self.look_up(index, key).copies;
        let machine = &mut self.nodes[index].machine;
        found.extend(machine.value(key).map(|record| FoundCopy { holder: machine.peer, record }));
        let copies = found.iter().map(|FoundCopy { holder, record }| ValueCopy {
            holder: Some(*holder),
            value: &record.value,
            publisher: record.publisher,
            expires: record.expires.map(|expiry| expiry.saturating_duration_since(machine.now).into()),
        });
        newest::choose(key, &copies.collect::<Vec<_>>(), 1, None).map(|choice| choice.value.to_vec())
    }

    pub(super) fn run_for(&mut self, duration: Duration) {
        let end = self.now + duration;
        loop {
            let running = self.running();
            for &index in &running {
                self.run_node(index);
            }

            let nodes = running.iter().map(|index| &self.nodes[*index]);
            let jobs = nodes.filter_map(|Node { machine, upkeep, .. }| {
                Some(self.now + upkeep.next_due(machine.now)?.saturating_duration_since(machine.now))
            });
            let messages = self.in_flight.iter().filter(|(_, index, _)| running.contains(index)).map(|(at, ..)| *at);
            let next = jobs.chain(messages).min().unwrap_or(end).clamp(self.now, end);
            if self.now == end {
                return;
            }
            for index in running {
                self.nodes[index].machine.now += next - self.now;
            }
            self.now = next;
        }
    }

    fn run_node(&mut self, index: usize) {
        let now = self.now;
        let arrived: Vec<_> = self.in_flight.extract_if(.., |(at, to, _)| *to == index && *at <= now).collect();
        for (.., message) in arrived {
            let Node { machine, upkeep, .. } = &mut self.nodes[index];
            match message {
                Message::Value { record, sender } => self.receive(index, record, sender),
                Message::LookedUp(job, result) => upkeep.on_looked_up(job, &result, machine, machine.now),
                Message::Sent(job, result) => upkeep.on_sent(&job, &result, machine.now),
            }
            self.take_actions(index);
        }

        let Node { machine, upkeep, .. } = &mut self.nodes[index];
        upkeep.poll(machine, machine.now);
        self.max_running_jobs = self.max_running_jobs.max(upkeep.running_jobs);
        self.take_actions(index);
    }

    fn take_actions(&mut self, index: usize) {
        for action in self.nodes[index].upkeep.take_actions() {
            match action {
                Action::LookUp(job) => {
                    let result = self.look_up(index, &job.record.key);
                    self.deliver_later(index, Message::LookedUp(job, result));
                }
                Action::Announce(job) => {
                    let accepted = self.look_up(index, &job.record.key).responders;
                    self.deliver_later(index, Message::Sent(job, JobResult { accepted, ..JobResult::default() }));
                }
                Action::Send { job, record, peers } => self.send(index, job, &record, &peers),
                Action::Adopt { record, .. } => self.store(index, record),
                Action::Renew(record) => {
                    self.renewals.push((self.now, record.clone()));
                    self.store(index, record);
                }
                Action::Report(report) => self.reports.push(report),
                Action::MarkSent(_) | Action::MarkOutdated(_) => {}
            }
        }
    }

    /// Returns what the k closest running nodes hold.
    fn look_up(&mut self, index: usize, key: &Key) -> JobResult {
        let mut closest = self.running();
        closest.retain(|other| *other != index);
        closest.sort_by_cached_key(|other| self.nodes[*other].position.distance(&key.position()));
        closest.truncate(self.settings.k);
        self.request_count += closest.len();

        let mut result = JobResult::default();
        for other in closest {
            let holder = self.nodes[other].machine.peer;
            result.responders.push(holder);
            let record = self.nodes[other].machine.value(key).map(|record| self.transmit(&record, other, index));
            result.copies.extend(record.map(|record| FoundCopy { holder, record }));
        }
        result
    }

    fn send(&mut self, index: usize, job: Job, record: &Record, peers: &[PeerId]) {
        self.request_count += peers.len();
        let sender = self.nodes[index].machine.peer;
        let mut result = JobResult::default();
        for other in self.running() {
            let peer = self.nodes[other].machine.peer;
            if peers.contains(&peer) {
                result.accepted.push(peer);
                self.deliver_later(other, Message::Value { record: self.transmit(record, index, other), sender });
            }
        }
        self.in_flight.push((self.now + MAX_LATENCY, index, Message::Sent(job, result)));
    }

    fn receive(&mut self, index: usize, record: Record, sender: PeerId) {
        let Node { machine, upkeep, .. } = &mut self.nodes[index];
        let key = to_key(&record.key);
        let admission = match machine.value(&key) {
            Some(held) if self.has_guard => guard::admit(&held, &record, sender, machine.peer),
            _ => Admission::Stored,
        };
        match admission {
            Admission::Ignored => upkeep.on_store_change(StoreChange::Ignored { key, sender }, machine.now),
            // kad drops a value that names the receiver as its publisher.
            Admission::Stored if record.publisher != Some(machine.peer) => {
                machine.values.insert(key.clone(), record);
                upkeep.on_store_change(StoreChange::Received { key, sender }, machine.now);
            }
            Admission::Stored | Admission::Redundant => {}
        }
    }

    fn store(&mut self, index: usize, record: Record) {
        self.nodes[index].machine.values.insert(to_key(&record.key), record);
    }

    /// Converts a record's expiry from one node's clock to another's, through a TTL in whole seconds.
    fn transmit(&self, record: &Record, from: usize, to: usize) -> Record {
        let ttl = record.expires.map(|expiry| expiry.saturating_duration_since(self.nodes[from].machine.now));
        let expires = ttl.map(|ttl| self.nodes[to].machine.now + Duration::from_secs(ttl.as_secs()));
        Record { expires, ..record.clone() }
    }

    fn deliver_later(&mut self, index: usize, message: Message) {
        let latency = MAX_LATENCY.mul_f64(self.rng.f64());
        self.in_flight.push((self.now + latency, index, message));
    }

    fn connect(&mut self, index: usize) {
        for other in self.running().into_iter().filter(|other| *other != index) {
            for (from, to, direction) in [(index, other, Direction::Out), (other, index, Direction::In)] {
                let peer = self.nodes[to].machine.peer;
                let Node { machine, upkeep, .. } = &mut self.nodes[from];
                if !machine.routing_table.contains(&peer) {
                    machine.routing_table.push(peer);
                }
                upkeep.on_server(peer, direction, machine.now);
                upkeep.on_identified(peer, true);
            }
        }
    }

    fn disconnect(&mut self, index: usize, power: Power, failure: &Failure) {
        self.nodes[index].power = power;
        for other in self.running() {
            for (from, to) in [(index, other), (other, index)] {
                let peer = self.nodes[to].machine.peer;
                let Node { machine, upkeep, .. } = &mut self.nodes[from];
                upkeep.on_disconnected(&peer, failure, machine.now);
            }
        }
    }
}
