//! Executes user commands on a node.

use std::num::NonZeroUsize;

use libp2p::kad::{self, QueryId, Quorum as KadQuorum, Record, RoutingUpdate, store::RecordStore as _};

use super::{
    Node, SubmittedCommand, behaviour,
    ipns::CheckTrigger,
    message_size::{self, MAX_MESSAGE_SIZE},
    queries::{FollowUp, StoredValue},
    store::Store,
};
use crate::{
    command::{ModeChoice, NodeCommand},
    dht::{
        Change, ChangeCause, CommandReply, Event, Key, Mode, Multiaddr, NodeEvent, PeerId, Quorum, SignedValue, Via,
        Warning, name::display_key, plain_error_message, short_id, verdict::OutcomeCode,
    },
    time_of_day,
};

/// The limit on concurrent queries, which protects against runaway scripts.
const MAX_QUERIES: usize = 1_000;

impl Node {
    /// Executes a command. Commands that start a query, dial or step finish asynchronously.
    pub(super) fn run_command(&mut self, submitted: SubmittedCommand) {
        let command_id = submitted.command_id;
        self.emit(Event::Command { command_id, line: submitted.line });
        match submitted.command {
            NodeCommand::Get { key }
            | NodeCommand::Provide { key }
            | NodeCommand::Providers { key }
            | NodeCommand::Closest { key }
            | NodeCommand::Copies { key, .. }
                if message_size::max_request_size(&key) > MAX_MESSAGE_SIZE =>
            {
                self.finish_command(command_id, key_too_long_answer(&key));
            }
            NodeCommand::Get { key } => {
                self.start_command_query(command_id, |kad| Ok(kad.get_record(record_key(&key))));
            }
            NodeCommand::Put { key, value, in_region } => self.put(command_id, &key, value, in_region),
            NodeCommand::Provide { key } => self.provide(command_id, &key),
            NodeCommand::Providers { key } => {
                self.start_command_query(command_id, |kad| Ok(kad.get_providers(record_key(&key))));
            }
            NodeCommand::Closest { key } => self.find_closest(command_id, &key),
            NodeCommand::Bootstrap => self.bootstrap(command_id),
            NodeCommand::Dial(target) => self.dial(command_id, target),
            NodeCommand::Add { peer, address } => self.add_peer(command_id, peer, address),
            NodeCommand::Forget { peer } => self.forget(command_id, peer),
            NodeCommand::Remove { key } => self.remove(command_id, &key),
            NodeCommand::Unprovide { key } => self.unprovide(command_id, &key),
            NodeCommand::Mode(choice) => self.set_mode(command_id, choice),
            NodeCommand::Pause => self.pause(command_id),
            NodeCommand::Step { steps } => self.step(command_id, steps),
            NodeCommand::Ask { target, query } => self.start_direct_query(command_id, query, target),
            NodeCommand::Copies { key, kind: what, interval: every } => {
                self.start_copy_check(command_id, key, what, every);
            }
            NodeCommand::StopCopies => self.stop_copy_checks(command_id),
            NodeCommand::Crawl(plan) => self.start_crawl(command_id, plan),
            NodeCommand::StopCrawl => self.stop_crawl(command_id),
            NodeCommand::Resume => self.resume(command_id),
            NodeCommand::Quorum(quorum) => self.set_quorum(command_id, quorum),
        }
    }

    /// Reports the result of a command.
    pub(super) fn finish_command(&mut self, command_id: u64, answer: CommandReply) {
        self.emit(Event::CommandFinished { command_id, answer });
    }

    /// Starts the query for a command. If that fails, the command is finished with an error and `None` is returned.
    pub(super) fn start_command_query(
        &mut self,
        command_id: u64,
        start: impl FnOnce(&mut kad::Behaviour<Store>) -> Result<QueryId, Box<CommandReply>>,
    ) -> Option<QueryId> {
        let kademlia = &mut self.swarm.behaviour_mut().kad;
        if kademlia.running_query_count() >= MAX_QUERIES {
            let text = format!("{MAX_QUERIES} queries are already running: wait until some finish");
            self.finish_command(command_id, CommandReply::failed(text));
            return None;
        }

        match kademlia.start_query(start) {
            Ok(id) => {
                self.command_ids.insert(id, command_id);
                Some(id)
            }
            Err(answer) => {
                self.finish_command(command_id, *answer);
                None
            }
        }
    }

    fn put(&mut self, command_id: u64, key: &Key, value: Vec<u8>, in_region: bool) {
        if let Some(rejection) = self.check_put(key, &value) {
            self.finish_command(command_id, rejection);
            return;
        }

        // At the query limit, the check is skipped so that `put_record` reports the error.
        let can_start_query = self.swarm.behaviour().kad.running_query_count() < MAX_QUERIES;
        if can_start_query && self.config.record_rules.requires_ipns_check(key.bytes()) {
            self.start_ipns_check(key.clone(), value, CheckTrigger::Put { command_id, in_region });
            return;
        }

        if self.config.is_demo()
            && let Some(signed) = SignedValue::decode(key, &value)
        {
            self.warn(Warning::UncheckedRecord(signed.describe(Some(time_of_day::now()))));
        }
        self.put_record(command_id, key, value, in_region);
    }

    /// Stores a value locally and on the closest peers.
    pub(super) fn put_record(&mut self, command_id: u64, key: &Key, value: Vec<u8>, in_region: bool) {
        let record = Record::new(record_key(key), value.clone());
        // The store also limits the size of values, but any value that fits into a message is below that limit.
        let max_records = self.config.max_records;
        let limit = format!("at most {max_records} values. `remove` one, or start with a larger --max-records");
        // With a quorum smaller than `All`, kad would finish after the first acknowledgments and ignore the rest.
        let started = self.start_command_query(command_id, |kad| {
            kad.put_record(record, KadQuorum::All).map_err(|_| store_error_answer(kad, "put", key, &limit))
        });
        let Some(id) = started else { return };

        if self.config.record_rules.requires_ipns_check(key.bytes()) {
            self.kad().store_mut().suspend_republish(&record_key(key));
            // This is scheduled now because the query may not reach any peer.
            self.republish_queue.republish_after(self.config.republish_interval, key.clone());
        }

        let region = in_region.then(|| Box::new(self.new_region_put(key, value.clone())));
        let stored = StoredValue { key: key.clone(), value, unconfirmed: Vec::new(), region };
        self.follow_ups.insert(id, FollowUp::Store(stored));
    }

    fn provide(&mut self, command_id: u64, key: &Key) {
        if self.swarm.external_addresses().next().is_none() {
            self.warn(Warning::NoAddress);
        }

        let max_records = self.config.max_records;
        let limit =
            format!("providers of at most {max_records} keys, this node's included. Start with a larger --max-records");
        self.start_command_query(command_id, |kad| {
            kad.start_providing(record_key(key)).map_err(|_| store_error_answer(kad, "provide", key, &limit))
        });
    }

    /// Returns the error to report if every peer would reject this record.
    fn check_put(&self, key: &Key, value: &[u8]) -> Option<CommandReply> {
        let ttl = self.config.record_ttl.as_secs();
        let message_len = message_size::put_value_size(key, value, ttl);
        if message_size::put_value_size(key, &[], ttl) > MAX_MESSAGE_SIZE {
            return Some(key_too_long_answer(key));
        }
        if message_len > MAX_MESSAGE_SIZE {
            let text = format!(
                "put {}: nothing stored or sent: the value is too large. Its {} bytes make a PUT_VALUE message of \
                 {message_len} bytes, and peers accept at most {MAX_MESSAGE_SIZE}",
                display_key(key),
                value.len()
            );
            return Some(CommandReply::new(OutcomeCode::Refused, text));
        }
        let reason = self.rejection_reason(key, value)?;
        Some(CommandReply::new(OutcomeCode::Refused, format!("put {}: nothing sent: {reason}", display_key(key))))
    }

    fn bootstrap(&mut self, command_id: u64) {
        self.start_command_query(command_id, |kad| {
            kad.bootstrap().map_err(|_| CommandReply::no_peers("bootstrap", None).into())
        });
    }

    fn find_closest(&mut self, command_id: u64, key: &Key) {
        let key = key.bytes().to_vec();
        let k = self.k();
        self.start_command_query(command_id, |kad| Ok(kad.get_n_closest_peers(key, k)));
    }

    pub(super) fn k(&self) -> NonZeroUsize {
        NonZeroUsize::new(self.config.k).unwrap_or(kad::K_VALUE)
    }

    fn add_peer(&mut self, command_id: u64, peer: PeerId, address: Multiaddr) {
        if peer == self.local_peer_id {
            self.finish_command(command_id, CommandReply::failed("a node is never in its own routing table"));
            return;
        }

        let update = self.add_address(&peer, address.clone(), ChangeCause::Added);
        self.emit(NodeEvent::PeerDiscovered { peer, via: Via::Dial, addresses: vec![address] });
        self.schedule_table_report();

        let peer = short_id(&peer);
        let answer = match update {
            RoutingUpdate::Success => CommandReply::ok(format!("{peer} is in the routing table")),
            RoutingUpdate::Pending => CommandReply::ok(format!(
                "{peer} is pending: its bucket is full, and the least recently connected peer in it is being dialed"
            )),
            RoutingUpdate::Failed => CommandReply::failed(format!(
                "{peer} was not added: its bucket is full, and only connected peers can be pending"
            )),
        };
        self.finish_command(command_id, answer);
    }

    fn forget(&mut self, command_id: u64, peer: PeerId) {
        if self.kad().remove_peer(&peer).is_none() {
            self.finish_command(
                command_id,
                CommandReply::failed(format!("{} is not in the routing table", short_id(&peer))),
            );
            return;
        }

        self.clear_pending(peer);
        self.redials.forget(peer);
        self.forget_kept_peer(peer);
        self.emit_routing_change(peer, Change::Removed, Some(ChangeCause::Forgotten));
        self.finish_command(
            command_id,
            CommandReply::ok(format!("removed {} from the routing table", short_id(&peer))),
        );
    }

    fn remove(&mut self, command_id: u64, key: &Key) {
        let store = self.kad().store_mut();
        let kad_key = record_key(key);
        if store.get(&kad_key).is_none() {
            self.finish_command(
                command_id,
                CommandReply::unknown_key(key, format!("remove {}: not in this node's store", display_key(key))),
            );
            return;
        }

        store.remove(&kad_key);
        let write_error = write_error_answer(self.kad(), "remove");
        let text = format!(
            "remove {}: removed from this node's store; copies at other peers remain until they expire",
            display_key(key)
        );
        self.finish_command(command_id, write_error.unwrap_or_else(|| CommandReply::ok(text)));
    }

    fn unprovide(&mut self, command_id: u64, key: &Key) {
        let kad_key = record_key(key);
        if !self.kad().store_mut().is_provided(&kad_key) {
            let text = format!("unprovide {}: this node does not provide it", display_key(key));
            self.finish_command(command_id, CommandReply::unknown_key(key, text));
            return;
        }

        self.kad().stop_providing(&kad_key);
        let write_error = write_error_answer(self.kad(), "unprovide");
        let text = format!(
            "unprovide {}: no longer announced; other peers keep the announcement until it expires",
            display_key(key)
        );
        self.finish_command(command_id, write_error.unwrap_or_else(|| CommandReply::ok(text)));
    }

    fn pause(&mut self, command_id: u64) {
        if self.swarm.behaviour().kad.is_paused() {
            self.finish_command(
                command_id,
                CommandReply::failed("already paused: `step` makes one step, `resume` continues"),
            );
            return;
        }
        self.swarm.behaviour_mut().kad.pause();
        self.emit(Event::Paused);
        let text = "paused: this node's queries wait, but it still responds to other peers";
        self.finish_command(command_id, CommandReply::ok(text));
    }

    fn step(&mut self, command_id: u64, steps: u64) {
        if !self.swarm.behaviour().kad.is_paused() {
            self.finish_command(
                command_id,
                CommandReply::failed("not paused: run `pause` first, then `step` for each step"),
            );
            return;
        }
        if self.swarm.behaviour().kad.running_query_count() == 0 {
            let text = "no query is running: start one, e.g. `get greeting`, then `step`";
            self.finish_command(command_id, CommandReply::failed(text));
            return;
        }
        self.swarm.behaviour_mut().kad.schedule_steps(steps);
    }

    fn resume(&mut self, command_id: u64) {
        if !self.swarm.behaviour().kad.is_paused() {
            self.finish_command(command_id, CommandReply::failed("not paused"));
            return;
        }
        self.swarm.behaviour_mut().kad.resume();
        self.emit(Event::Resumed);
        let text = "resumed: this node's queries continue";
        self.finish_command(command_id, CommandReply::ok(text));
    }

    fn set_quorum(&mut self, command_id: u64, quorum: Quorum) {
        let k = self.config.k;
        if let Quorum::N(required) = quorum
            && required.get() > k
        {
            let text = format!("quorum {quorum} cannot be reached: a value is stored at k = {k} peers at most");
            self.finish_command(command_id, CommandReply::failed(text));
            return;
        }
        self.emit(Event::QuorumChanged { quorum });
        self.finish_command(command_id, CommandReply::ok(format!("quorum is now {quorum}")));
    }

    /// Switches to the chosen mode. Returns the effective mode, which for `Auto` depends on the external addresses.
    pub(super) fn apply_mode(&mut self, choice: ModeChoice) -> Mode {
        self.config.mode = choice;
        self.update_external_addresses();
        self.kad().set_mode(behaviour::to_kad_mode(choice));
        let mode = kadscope_tap::convert_mode(self.kad().mode());
        self.update_mode(mode);
        mode
    }

    fn set_mode(&mut self, command_id: u64, choice: ModeChoice) {
        let mode = self.apply_mode(choice);
        let text = match choice {
            ModeChoice::Auto => format!(
                "mode auto: currently {mode}. A node is a server only if it has an external address (--external ADDR)"
            ),
            _ => format!("mode is {mode}"),
        };
        self.finish_command(command_id, CommandReply::ok(text));
    }
}

/// Builds the error for a key that is too long to fit into a message.
fn key_too_long_answer(key: &Key) -> CommandReply {
    let text = format!(
        "nothing sent: the key is too long. It has {} bytes, and peers accept messages of at most {MAX_MESSAGE_SIZE} bytes. \
         Use a shorter key, or its hash (hash:TEXT)",
        key.bytes().len()
    );
    CommandReply::new(OutcomeCode::Refused, text)
}

/// Builds the error for a record that the local store has rejected. `limit` describes the store's capacity.
fn store_error_answer(kad: &mut kad::Behaviour<Store>, command: &str, key: &Key, limit: &str) -> Box<CommandReply> {
    let full =
        format!("{command} {}: nothing sent, since this node's store is full: it keeps {limit}", display_key(key));
    Box::new(write_error_answer(kad, command).unwrap_or_else(|| CommandReply::new(OutcomeCode::Refused, full)))
}

/// Builds the error for a command if its change could not be written to the data directory.
fn write_error_answer(kad: &mut kad::Behaviour<Store>, command: &str) -> Option<CommandReply> {
    let (file, error) = kad.store_mut().take_write_error()?;
    Some(CommandReply::failed(format!("{command}: cannot write {file}: {}", plain_error_message(&error))))
}

pub(super) fn record_key(key: &Key) -> kad::RecordKey {
    kad::RecordKey::new(&key.bytes())
}
