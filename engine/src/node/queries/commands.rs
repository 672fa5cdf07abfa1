//! The commands that start a query.

use libp2p::kad::{self, QueryId, Quorum, Record};

use super::{
    FollowUp, Queries, StoredValue,
    ipns::{IpnsCheck, rejection_reason},
    region::{RecordScope, RegionRecord},
};
use crate::{
    dht::{Key, SignedValue, name::display_key, truncate_chars},
    event::{CommandId, CommandReply, RecordName, Warning, verdict::OutcomeCode},
    format::Message,
    node::{
        CommandSignal,
        context::{Context, Handled},
        kademlia::JoinCause,
        message_size::{self, MAX_MESSAGE_SIZE},
        store::{Store, record_key},
    },
    time_of_day,
};

/// The limit on concurrent queries, which protects against runaway scripts.
const MAX_QUERIES: usize = 1_000;
/// A refusal quotes this much of its command, which is enough for the key.
const MAX_QUOTED_CHARS: usize = 120;

type StartResult = Result<QueryId, Box<CommandReply>>;

impl From<StartResult> for Handled {
    fn from(started: StartResult) -> Self {
        started.map_or_else(Self::Finished, |_| Self::Running)
    }
}

impl Queries {
    /// Returns the result of a command whose query would exceed the limit.
    ///
    /// The command is refused, not queued. With a queue, one viewer could starve the others, and a waiting `put` would
    /// seem accepted although its value is not saved until its query starts.
    pub(in crate::node) fn refuse_if_busy(&mut self, ctx: &Context, line: &str) -> Option<CommandReply> {
        if ctx.kademlia().running_query_count() < MAX_QUERIES {
            return None;
        }
        self.refused_count += 1;
        let reason = format!("{MAX_QUERIES} queries are already running; wait for some to finish. Not run: ");
        let line = Message::from(truncate_chars(line, MAX_QUOTED_CHARS)).into_value();
        Some(CommandReply::busy(Message::from(reason) + line))
    }

    /// Warns how many commands were refused. This waits until the other commands have ended, because their results
    /// would push the warning out of sight.
    pub(in crate::node) fn report_refusals(&mut self, ctx: &mut Context) {
        if self.refused_count > 0 && !self.commands.has_queries() {
            ctx.warn(Warning::CommandsRefused { count: std::mem::take(&mut self.refused_count) });
        }
    }

    /// Starts the query for a command, or returns the command's result if that fails.
    pub(super) fn start_command_query(
        &mut self,
        ctx: &mut Context,
        command_id: CommandId,
        start: impl FnOnce(&mut kad::Behaviour<Store>) -> StartResult,
    ) -> StartResult {
        let id = ctx.kademlia_mut().start_query(start)?;
        self.commands.on_query_created(id, command_id);
        self.typed.insert(id);
        Ok(id)
    }

    pub(in crate::node) fn get(&mut self, ctx: &mut Context, command_id: CommandId, key: &Key) -> Handled {
        let started = self.start_command_query(ctx, command_id, |kad| Ok(kad.get_record(record_key(key))));
        if ctx.kad().store_mut().is_versioned(key.bytes())
            && let Ok(id) = started
        {
            self.version_checks.collect_copies(id, key);
        }
        started.into()
    }

    pub(in crate::node) fn put(
        &mut self,
        ctx: &mut Context,
        command_id: CommandId,
        key: &Key,
        value: Vec<u8>,
        scope: RecordScope,
    ) -> Handled {
        if let Some(rejection) = check_put(ctx, key, &value) {
            return rejection.into();
        }

        if ctx.config.record_rules.requires_ipns_check(key.bytes()) {
            let check = IpnsCheck { command_id, scope, key: key.clone(), ours: value, found: Vec::new() };
            self.start_ipns_check(ctx, check);
            return Handled::Running;
        }

        if ctx.config.policy.is_simulated
            && let Some(signed) = SignedValue::decode(key, &value)
        {
            ctx.warn(Warning::UncheckedRecord(signed.describe(Some(time_of_day::now()))));
        }
        self.put_record(ctx, command_id, key, value, scope)
    }

    /// Stores a value locally and on the closest peers.
    pub(super) fn put_record(
        &mut self,
        ctx: &mut Context,
        command_id: CommandId,
        key: &Key,
        value: Vec<u8>,
        scope: RecordScope,
    ) -> Handled {
        let record = Record::new(record_key(key), value.clone());
        // The store also limits the size of values, but any value that fits into a message is below that limit. The
        // error therefore mentions only the number of values.
        let max_records = ctx.config.max_records;
        let limit = format!(
            "(limit: {max_records} values); free up space with `remove`, or restart with a larger --max-records"
        );
        // With a quorum smaller than `All`, kad would finish after the first acknowledgments and ignore the rest.
        let started = self.start_command_query(ctx, command_id, |kad| {
            kad.put_record(record, Quorum::All).map_err(|_| store_error_reply(kad, "put", key, &limit))
        });
        let Ok(id) = started else { return started.into() };

        if let Some(upkeep) = &mut self.upkeep {
            upkeep.on_command(id, &RecordName::value(key.clone()));
        }
        if scope == RecordScope::Region {
            self.start_region_job(id, key, RegionRecord::Value(value.clone()));
        }
        self.follow_ups.insert(id, FollowUp::Store(StoredValue::new(key.clone(), value)));
        Handled::Running
    }

    pub(in crate::node) fn provide(
        &mut self,
        ctx: &mut Context,
        command_id: CommandId,
        key: &Key,
        scope: RecordScope,
    ) -> Handled {
        if ctx.swarm.external_addresses().next().is_none() {
            ctx.warn(Warning::NoAddress);
        }

        let max_records = ctx.config.max_records;
        let limit = format!("(limit: provider records for {max_records} keys); restart with a larger --max-records");
        let started = self.start_command_query(ctx, command_id, |kad| {
            kad.start_providing(record_key(key)).map_err(|_| store_error_reply(kad, "provide", key, &limit))
        });
        let Ok(id) = started else { return started.into() };

        if let Some(upkeep) = &mut self.upkeep {
            upkeep.on_command(id, &RecordName::provider(key.clone()));
        }
        if scope == RecordScope::Region {
            self.start_region_job(id, key, RegionRecord::Provider);
        }
        Handled::Running
    }

    pub(in crate::node) fn find_providers(&mut self, ctx: &mut Context, command_id: CommandId, key: &Key) -> Handled {
        self.start_command_query(ctx, command_id, |kad| Ok(kad.get_providers(record_key(key)))).into()
    }

    pub(in crate::node) fn find_closest(&mut self, ctx: &mut Context, command_id: CommandId, key: &Key) -> Handled {
        let key = key.bytes().to_vec();
        let k = ctx.k();
        self.start_command_query(ctx, command_id, |kad| Ok(kad.get_n_closest_peers(key, k))).into()
    }

    pub(in crate::node) fn bootstrap(&mut self, ctx: &mut Context, command_id: CommandId) -> Handled {
        let Ok(id) = ctx.kademlia_mut().start_join(JoinCause::Command) else {
            return CommandReply::no_peers("bootstrap", None).into();
        };
        self.commands.on_query_created(id, command_id);
        if ctx.kademlia().is_join_waiting(id) {
            // A script that has paused the node must go on to its `step`.
            ctx.signal(CommandSignal::Started { command_id });
        }
        Handled::Running
    }
}

/// Returns the error to report if every peer would reject this record.
fn check_put(ctx: &Context, key: &Key, value: &[u8]) -> Option<CommandReply> {
    let ttl = ctx.config.record_ttl.as_secs();
    let message_len = message_size::put_value_size(key, value, ttl);
    if message_size::put_value_size(key, &[], ttl) > MAX_MESSAGE_SIZE {
        return Some(key_too_long_reply(key, " and counts twice in a `put`"));
    }
    if message_len > MAX_MESSAGE_SIZE {
        let text = format!(
            "put {}: nothing stored or sent: the value is too large. With {} bytes of data, the PUT_VALUE message \
             would be {message_len} bytes, and peers accept at most {MAX_MESSAGE_SIZE}",
            display_key(key),
            value.len()
        );
        return Some(CommandReply::new(OutcomeCode::Refused, text));
    }
    let reason = rejection_reason(ctx, key, value)?;
    Some(CommandReply::new(OutcomeCode::Refused, format!("put {}: nothing sent: {reason}", display_key(key))))
}

/// Builds the error for a key that is too long to fit into a message. `remark` follows its size.
pub(in crate::node) fn key_too_long_reply(key: &Key, remark: &str) -> CommandReply {
    let text = format!(
        "nothing sent: the key is too long. It is {} bytes{remark}, and peers accept messages of at most \
         {MAX_MESSAGE_SIZE} bytes; use a shorter key, or hash it with hash:TEXT",
        key.bytes().len()
    );
    CommandReply::new(OutcomeCode::Refused, text)
}

/// Builds the error for a record that the local store has rejected. `limit` describes the store's capacity.
fn store_error_reply(kad: &mut kad::Behaviour<Store>, command: &str, key: &Key, limit: &str) -> Box<CommandReply> {
    let full = format!("{command} {}: nothing sent, because this node's store is full {limit}", display_key(key));
    Box::new(write_error_reply(kad, command).unwrap_or_else(|| CommandReply::new(OutcomeCode::Refused, full)))
}

/// Builds the error for a command if its change could not be written to the data directory.
pub(in crate::node) fn write_error_reply(kad: &mut kad::Behaviour<Store>, command: &str) -> Option<CommandReply> {
    let error = kad.store_mut().take_write_error()?;
    Some(CommandReply::failed(format!("{command}: {error}")))
}
