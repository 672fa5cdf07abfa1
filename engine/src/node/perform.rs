//! Runs a node's commands.

use std::num::NonZeroUsize;

use libp2p::kad::{self, QueryId, Quorum as KadQuorum, Record, RoutingUpdate, store::RecordStore as _};

use super::{
    GivenCommand, Node, behaviour,
    message_size::{self, MAX_MESSAGE},
    queries::{FollowUp, StoredValue},
    store::Store,
};
use crate::{
    command::{ModeChoice, NodeCommand},
    dht::{
        Answer, Change, ChangeCause, Event, Key, Mode, Multiaddr, NodeEvent, PeerId, Quorum, SignedValue, Via, Warning,
        in_words, name::spoken, tail, verdict::Code,
    },
    time_of_day,
};

/// The most queries in flight, as a limit for faulty scripts.
const MAX_QUERIES: usize = 1_000;

impl Node {
    /// Runs a command. Queries, dials and steps finish later.
    pub(super) fn perform(&mut self, request: GivenCommand) {
        let n = request.n;
        self.say(Event::Command { n, line: request.line });
        match request.command {
            NodeCommand::Get { key }
            | NodeCommand::Provide { key }
            | NodeCommand::Providers { key }
            | NodeCommand::Closest { key }
            | NodeCommand::Copies { key, .. }
                if message_size::of_request(&key) > MAX_MESSAGE =>
            {
                self.done(n, key_too_long(&key));
            }
            NodeCommand::Get { key } => _ = self.query(n, |kad| Ok(kad.get_record(record_key(&key)))),
            NodeCommand::Put { key, value, in_region } => self.put(n, &key, value, in_region),
            NodeCommand::Provide { key } => self.provide(n, &key),
            NodeCommand::Providers { key } => _ = self.query(n, |kad| Ok(kad.get_providers(record_key(&key)))),
            NodeCommand::Closest { key } => self.closest(n, &key),
            NodeCommand::Bootstrap => self.bootstrap(n),
            NodeCommand::Dial(target) => self.dial(n, target),
            NodeCommand::Add { peer, address } => self.add(n, peer, address),
            NodeCommand::Forget { peer } => self.forget(n, peer),
            NodeCommand::Remove { key } => self.remove(n, &key),
            NodeCommand::Unprovide { key } => self.unprovide(n, &key),
            NodeCommand::Mode(choice) => self.set_mode(n, choice),
            NodeCommand::Pause => self.pause(n),
            NodeCommand::Step { steps } => self.step(n, steps),
            NodeCommand::Ask { target, query } => self.ask(n, query, target),
            NodeCommand::Copies { key, what, every } => self.copies(n, key, what, every),
            NodeCommand::EndCopies => self.end_copies(n),
            NodeCommand::Crawl(plan) => self.crawl(n, plan),
            NodeCommand::EndCrawl => self.end_crawl(n),
            NodeCommand::Resume => self.resume(n),
            NodeCommand::Quorum(quorum) => self.set_quorum(n, quorum),
        }
    }

    pub(super) fn done(&mut self, n: u64, answer: Answer) {
        self.say(Event::CommandFinished { n, answer });
    }

    /// Starts a query, or reports why it cannot.
    pub(super) fn query(
        &mut self,
        n: u64,
        start: impl FnOnce(&mut kad::Behaviour<Store>) -> Result<QueryId, Box<Answer>>,
    ) -> Option<QueryId> {
        let tap = &mut self.swarm.behaviour_mut().kad;
        if tap.in_flight() >= MAX_QUERIES {
            let text = format!("{MAX_QUERIES} queries are already running: wait until some finish");
            self.done(n, Answer::failed(text));
            return None;
        }
        match tap.start(start) {
            Ok(id) => {
                self.causes.insert(id, n);
                Some(id)
            }
            Err(answer) => {
                self.done(n, *answer);
                None
            }
        }
    }

    fn put(&mut self, n: u64, key: &Key, value: Vec<u8>, in_region: bool) {
        let has_room = self.swarm.behaviour().kad.in_flight() < MAX_QUERIES; // else `store` refuses it
        match self.refusal(key, &value) {
            Some(answer) => self.done(n, answer),
            None if has_room && self.config.records.compares(key.bytes()) => {
                self.compare(key.clone(), value, Some((n, in_region)));
            }
            None => {
                if let Some(signed) = SignedValue::of(key, &value).filter(|_| self.config.is_demo()) {
                    self.warn(Warning::UncheckedRecord(signed.in_words(Some(time_of_day::now()))));
                }
                self.store(n, key, value, in_region);
            }
        }
    }

    /// Stores a value here and at the closest peers.
    pub(super) fn store(&mut self, n: u64, key: &Key, value: Vec<u8>, in_region: bool) {
        let record = Record::new(record_key(key), value.clone());
        // The store would also refuse a value that is too large, but no value that can be sent is.
        let most = self.config.max_records;
        let limit = format!("at most {most} values. `remove` one, or start with a larger --max-records");
        // Always `All`: with a smaller quorum kad ends at the first acknowledgements and forgets the rest.
        let put = self.query(n, |kad| {
            let put = kad.put_record(record, KadQuorum::All);
            put.map_err(|_| not_stored(kad, "put", key, &limit))
        });
        if let Some(id) = put {
            if self.config.records.compares(key.bytes()) {
                self.kad().store_mut().hold_back(&record_key(key));
                self.overdue.republish_after(self.config.republish, key.clone()); // also if no peer gets it now
            }
            let region = in_region.then(|| Box::new(self.region_of(key, value.clone())));
            let stored = StoredValue { key: key.clone(), value, unconfirmed: Vec::new(), region };
            self.follow_ups.insert(id, FollowUp::Store(stored));
        }
    }

    fn provide(&mut self, n: u64, key: &Key) {
        if self.swarm.external_addresses().next().is_none() {
            self.warn(Warning::NoAddress);
        }
        let most = self.config.max_records;
        let limit =
            format!("providers of at most {most} keys, this node's included. Start with a larger --max-records");
        self.query(n, |kad| kad.start_providing(record_key(key)).map_err(|_| not_stored(kad, "provide", key, &limit)));
    }

    /// Returns why a value is not sent: every peer would refuse it.
    fn refusal(&self, key: &Key, value: &[u8]) -> Option<Answer> {
        let ttl = self.config.record_ttl.as_secs();
        let message = message_size::of_put(key, value, ttl);
        if message_size::of_put(key, &[], ttl) > MAX_MESSAGE {
            return Some(key_too_long(key));
        }
        if message > MAX_MESSAGE {
            let text = format!(
                "put {}: nothing stored or sent: the value is too large. Its {} bytes make a PUT_VALUE message of \
                 {message} bytes, and peers accept at most {MAX_MESSAGE}",
                spoken(key),
                value.len()
            );
            return Some(Answer::new(Code::Refused, text));
        }
        let reason = self.why_peers_refuse(key, value)?;
        Some(Answer::new(Code::Refused, format!("put {}: nothing sent: {reason}", spoken(key))))
    }

    fn bootstrap(&mut self, n: u64) {
        self.query(n, |kad| kad.bootstrap().map_err(|_| Answer::no_peers("bootstrap", None).into()));
    }

    fn closest(&mut self, n: u64, key: &Key) {
        let (key, k) = (key.bytes().to_vec(), self.k());
        self.query(n, |kad| Ok(kad.get_n_closest_peers(key, k)));
    }

    pub(super) fn k(&self) -> NonZeroUsize {
        NonZeroUsize::new(self.config.k).unwrap_or(kad::K_VALUE)
    }

    fn add(&mut self, n: u64, peer: PeerId, address: Multiaddr) {
        if peer == self.me {
            return self.done(n, Answer::failed("a node is never in its own routing table"));
        }
        let update = self.add_address(&peer, address.clone(), ChangeCause::Added);
        self.say(NodeEvent::PeerDiscovered { peer, via: Via::Dial, addresses: vec![address] });
        self.table_changed();
        let peer = tail(&peer);
        let answer = match update {
            RoutingUpdate::Success => Answer::ok(format!("{peer} is in the routing table")),
            RoutingUpdate::Pending => Answer::ok(format!(
                "{peer} is pending: its bucket is full, and the least recently connected peer in it is being dialed"
            )),
            RoutingUpdate::Failed => Answer::failed(format!(
                "{peer} was not added: its bucket is full, and only connected peers can be pending"
            )),
        };
        self.done(n, answer);
    }

    fn forget(&mut self, n: u64, peer: PeerId) {
        if self.kad().remove_peer(&peer).is_none() {
            return self.done(n, Answer::failed(format!("{} is not in the routing table", tail(&peer))));
        }
        self.clear_pending(peer);
        self.redials.forget(peer);
        self.forget_kept_peer(peer);
        self.routing(peer, Change::Removed, Some(ChangeCause::Forgotten));
        self.done(n, Answer::ok(format!("removed {} from the routing table", tail(&peer))));
    }

    fn remove(&mut self, n: u64, key: &Key) {
        let store = self.kad().store_mut();
        let at = record_key(key);
        if store.get(&at).is_none() {
            return self.done(n, Answer::no_key(key, format!("remove {}: not in this node's store", spoken(key))));
        }
        store.remove(&at);
        let refused = not_written(self.kad(), "remove");
        let text = format!(
            "remove {}: removed from this node's store; copies at other peers remain until they expire",
            spoken(key)
        );
        self.done(n, refused.unwrap_or_else(|| Answer::ok(text)));
    }

    fn unprovide(&mut self, n: u64, key: &Key) {
        let at = record_key(key);
        if !self.kad().store_mut().is_provided(&at) {
            let text = format!("unprovide {}: this node does not provide it", spoken(key));
            return self.done(n, Answer::no_key(key, text));
        }
        self.kad().stop_providing(&at);
        let refused = not_written(self.kad(), "unprovide");
        let text = format!(
            "unprovide {}: no longer announced; other peers keep the announcement until it expires",
            spoken(key)
        );
        self.done(n, refused.unwrap_or_else(|| Answer::ok(text)));
    }

    fn pause(&mut self, n: u64) {
        if self.swarm.behaviour().kad.is_paused() {
            return self.done(n, Answer::failed("already paused: `step` makes one step, `resume` continues"));
        }
        self.swarm.behaviour_mut().kad.pause();
        self.say(Event::Paused);
        let text = "paused: this node's queries wait, but it still responds to other peers";
        self.done(n, Answer::ok(text));
    }

    fn step(&mut self, n: u64, steps: u64) {
        if !self.swarm.behaviour().kad.is_paused() {
            return self.done(n, Answer::failed("not paused: run `pause` first, then `step` for each step"));
        }
        if self.swarm.behaviour().kad.in_flight() == 0 {
            let text = "no query is running: start one, e.g. `get greeting`, then `step`";
            return self.done(n, Answer::failed(text));
        }
        self.swarm.behaviour_mut().kad.ask_for_steps(steps);
    }

    fn resume(&mut self, n: u64) {
        if !self.swarm.behaviour().kad.is_paused() {
            return self.done(n, Answer::failed("not paused"));
        }
        self.swarm.behaviour_mut().kad.resume();
        self.say(Event::Resumed);
        let text = "resumed: this node's queries continue";
        self.done(n, Answer::ok(text));
    }

    fn set_quorum(&mut self, n: u64, quorum: Quorum) {
        let k = self.config.k;
        if let Quorum::N(more) = quorum
            && more.get() > k
        {
            let text = format!("quorum {quorum} cannot be reached: a value is stored at k = {k} peers at most");
            return self.done(n, Answer::failed(text));
        }
        self.say(Event::QuorumChanged { quorum });
        self.done(n, Answer::ok(format!("quorum is now {quorum}")));
    }

    /// Sets whether this node answers requests. Returns its mode now.
    pub(super) fn become_mode(&mut self, choice: ModeChoice) -> Mode {
        self.config.mode = choice;
        self.declare();
        self.kad().set_mode(behaviour::mode(choice));
        let mode = kadscope_tap::mode(self.kad().mode());
        self.mode_is(mode);
        mode
    }

    fn set_mode(&mut self, n: u64, choice: ModeChoice) {
        let mode = self.become_mode(choice);
        let text = match choice {
            ModeChoice::Auto => format!(
                "mode auto: currently {mode}. A node is a server only if it has an external address (--external ADDR)"
            ),
            _ => format!("mode is {mode}"),
        };
        self.done(n, Answer::ok(text));
    }
}

/// Returns the answer for a key that makes every message too large.
fn key_too_long(key: &Key) -> Answer {
    let text = format!(
        "nothing sent: the key is too long. It has {} bytes, and peers accept messages of at most {MAX_MESSAGE} bytes. \
         Use a shorter key, or its hash (hash:TEXT)",
        key.bytes().len()
    );
    Answer::new(Code::Refused, text)
}

/// Returns the answer to a command whose record this node's store has refused. `limit` says what it keeps.
fn not_stored(kad: &mut kad::Behaviour<Store>, command: &str, key: &Key, limit: &str) -> Box<Answer> {
    let full = format!("{command} {}: nothing sent, since this node's store is full: it keeps {limit}", spoken(key));
    Box::new(not_written(kad, command).unwrap_or_else(|| Answer::new(Code::Refused, full)))
}

/// Returns the answer to a command whose change could not be written to the data folder.
fn not_written(kad: &mut kad::Behaviour<Store>, command: &str) -> Option<Answer> {
    let (file, error) = kad.store_mut().take_write_error()?;
    Some(Answer::failed(format!("{command}: cannot write {file}: {}", in_words(&error))))
}

pub(super) fn record_key(key: &Key) -> kad::RecordKey {
    kad::RecordKey::new(&key.bytes())
}
