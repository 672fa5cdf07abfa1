//! The facts that an external program reports through the tap, and the advice for its author that follows from them.

use std::{collections::VecDeque, time::Duration};

use crate::{
    dht::{
        AddressScope, Failure, Key, Kind, Multiaddr, NodeEvent, Obstacle, PeerId, RejectedCall, Reply, Rpc, RpcKind,
        Timestamp, name::display_key, sanitize_message, truncate_chars,
    },
    format::{format_peer_count, inflect},
    state::{HashMap, Peer, PeerStatus, Query, State, notices::NoticeKind, push_bounded},
};

/// Limit on the expired copies remembered. The tap's initial snapshot cannot contain more.
const MAX_EXPIRED_COPIES: usize = 5_120;
/// Limit on the rejected calls remembered, which is as many as a snapshot lists.
const MAX_REJECTED_CALLS: usize = 5;

/// What an external program has reported about its node.
#[derive(Clone, Debug, Default)]
pub struct ProgramReport {
    /// The node's external addresses, or `None` if the program does not report them.
    pub external_addresses: Option<Vec<Multiaddr>>,
    /// Whether the program reports its routing table.
    pub has_table: bool,
    /// Whether the tap does not read the program's record store.
    pub is_store_unreadable: bool,
    /// When the program stopped polling its swarm, or `None` if it is polling.
    pub not_polled_since: Option<Timestamp>,
    /// The latest calls that kad has rejected, oldest first, each with its time.
    pub rejected_calls: VecDeque<(Timestamp, String)>,
    /// The DHT servers that have connected, each with the reason, if any, why it is not in the routing table.
    servers: HashMap<PeerId, Option<Obstacle>>,
    /// The values whose local copy has expired.
    pub(in crate::state) expired_copies: HashMap<Key, ExpiryReport>,
}

/// The time at which a local copy expired. It is relative to the report, because it can precede the session.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(in crate::state) struct ExpiryReport {
    pub(in crate::state) reported_at: Timestamp,
    /// How long before the report the copy expired.
    pub(in crate::state) ago: Duration,
}

impl ProgramReport {
    pub(in crate::state) fn add_server(&mut self, peer: PeerId, obstacle: Option<Obstacle>) {
        self.servers.insert(peer, obstacle);
    }

    /// Records that the local copy of a value has expired. Returns whether the report is new.
    pub(in crate::state) fn on_copy_expired(&mut self, key: &Key, ago: Duration, now: Timestamp) -> bool {
        if self.expired_copies.len() >= MAX_EXPIRED_COPIES {
            self.expired_copies.clear();
        }

        let report = ExpiryReport { reported_at: now, ago };
        let previous = self.expired_copies.insert(key.clone(), report);
        previous != Some(report)
    }

    /// Returns the reason why a server is not in the routing table.
    pub fn obstacle(&self, peer: &PeerId) -> Option<Obstacle> {
        self.servers.get(peer).copied().flatten()
    }

    /// Records how long the program has not polled its swarm. A duration of zero means that it is polling again.
    pub(in crate::state) fn on_not_polled(&mut self, duration: Duration, now: Timestamp) -> bool {
        self.not_polled_since = if duration.is_zero() { None } else { Some(now.before(duration)) };
        self.not_polled_since.is_some()
    }

    /// Returns whether nothing is known about the node yet, because the program has not polled its swarm.
    pub fn is_awaiting_first_poll(&self) -> bool {
        self.not_polled_since.is_some() && !self.has_table
    }
}

impl State {
    pub(in crate::state) fn on_call_rejected(&mut self, key: &Key, call: &RejectedCall, now: Timestamp) {
        let description = describe_rejected_call(key, call);
        self.notices.on_call_rejected(call.clone(), description.clone(), now);
        push_bounded(&mut self.program.rejected_calls, (now.before(call.ago), description), MAX_REJECTED_CALLS);
    }

    /// Lists a peer's record that a tapped program has refused. kad does not say why.
    pub(in crate::state) fn detect_program_refusal(&mut self, rpc: &Rpc, now: Timestamp) {
        if rpc.reply != Some(Reply::Refused) || !self.is_tapped() {
            return;
        }
        let Some(key) = &rpc.key else { return };
        let failure = Failure::Other("the store may be full".to_owned());
        self.records.refused(key, rpc.kind == RpcKind::PutValue, rpc.peer, &failure, now);

        let notice = NoticeKind::Problem(
            "the program refused a peer's record; its store may be full (see `MemoryStoreConfig`)".to_owned(),
        );
        if self.notices.newest_first().all(|earlier| earlier.kind != notice) {
            self.notices.add(notice, now);
        }
    }

    /// Adds a notice if `event` shows that the program is polling its swarm again. Returns whether one was added.
    pub(in crate::state) fn detect_resumed_polling(&mut self, event: &NodeEvent, now: Timestamp) -> bool {
        let is_polling = match event {
            NodeEvent::NotPolled { silence } => silence.is_zero(),
            // A different start time means that the program was restarted.
            NodeEvent::Session(session) => session.started == self.session.started,
            _ => true,
        };
        if !is_polling {
            return false;
        }

        let Some(stopped_at) = self.program.not_polled_since.take() else { return false };
        self.notices.add(NoticeKind::NotPolled(now.since(stopped_at)), now)
    }

    /// Explains why an external program's routing table is empty, and how to fix its code. Returns `None` for
    /// kadscope's own nodes.
    pub fn explain_empty_program_table(&self) -> Option<String> {
        if self.is_routing_table_unknown() {
            let reason = if self.program.is_awaiting_first_poll() {
                "This program has not responded yet"
            } else {
                "This program does not report its routing table"
            };
            return Some(reason.to_owned());
        }

        self.session.program.as_ref()?;
        Some(self.explain_excluded_servers().unwrap_or_else(|| self.explain_missing_servers()))
    }

    /// Explains an empty routing table when the tap has reported no obstacle for any server.
    fn explain_missing_servers(&self) -> String {
        let peer_count = self.connected_or_recent_peers().count();
        if peer_count == 0 {
            return "No peer is connected; `dial` a peer or pass its address to `add_address`".to_owned();
        }

        let server_count =
            self.connected_or_recent_peers().filter(|peer| self.program.servers.contains_key(&peer.id)).count();
        if server_count > 0 {
            return format!("{}, but none is in the routing table", format_server_count(server_count));
        }

        let verb = if self.peers.connected_count() == 0 { "previously connected" } else { "connected" };
        let connected = format!("{} {verb}", format_peer_count(peer_count));
        let protocol = sanitize_message(&self.session.protocol);
        let other_protocol =
            self.connected_or_recent_peers().filter(|peer| peer.is_foreign_server).find_map(Peer::kademlia_protocol);

        if let Some(other_protocol) = other_protocol {
            format!(
                "{connected}, but none serves {protocol}. One serves another DHT: {}",
                sanitize_message(other_protocol)
            )
        } else if self.connected_or_recent_peers().all(|peer| peer.identified_at.is_none()) {
            format!(
                "{connected}, but none has reported a protocol. Add `identify::Behaviour` to all nodes so that kad can \
                 tell which peers serve {protocol}"
            )
        } else {
            format!(
                "{connected}, but none serves {protocol}. Peers must be in server mode and use the same protocol name"
            )
        }
    }

    /// Returns the connected peers. If there are none and the routing table is empty, returns the peers that were
    /// connected earlier, because idle connections close after ten seconds.
    fn connected_or_recent_peers(&self) -> impl Iterator<Item = &Peer> {
        let is_isolated = self.peers.connected_count() == 0 && self.buckets.entry_count() == 0;
        let status = if is_isolated { PeerStatus::Known } else { PeerStatus::Connected };
        self.peers.iter().take_while(move |peer| peer.status == status).filter(|peer| peer.connected_at.is_some())
    }

    /// Explains why connected servers are missing from an external program's routing table, if any are.
    pub fn explain_excluded_servers(&self) -> Option<String> {
        let count_with = |obstacle| {
            self.connected_or_recent_peers().filter(|peer| self.program.obstacle(&peer.id) == Some(obstacle)).count()
        };

        let without_address = count_with(Obstacle::NoAddress);
        if without_address > 0 {
            let servers = format_server_count(without_address);
            let pronoun = inflect(without_address, "it", "them");
            return Some(format!(
                "{servers}, but kad has no address for {pronoun}; pass identify's `listen_addrs` to `add_address`"
            ));
        }

        let not_added = count_with(Obstacle::Manual);
        if not_added > 0 {
            let servers = format_server_count(not_added);
            return Some(format!(
                "{servers}, but the program uses `BucketInserts::Manual`; call `add_address` to add peers"
            ));
        }
        None
    }

    /// Returns whether the node belongs to an external program that uses the tap.
    pub fn is_tapped(&self) -> bool {
        self.session.program.is_some() && self.program.has_table
    }

    /// Returns advice for a peer that announces only loopback addresses to a tapped program that has other addresses.
    pub fn loopback_only_advice(&self, peer: &PeerId) -> Option<&'static str> {
        let peer_addresses = &self.peers.get(peer)?.addresses;
        if !self.is_tapped() || peer_addresses.is_empty() {
            return None;
        }

        let is_loopback = |address: &Multiaddr| AddressScope::from_address(address) == Some(AddressScope::Machine);
        let mut local_addresses = self.listen_addresses.iter().chain(self.program.external_addresses.iter().flatten());
        let needs_advice = peer_addresses.iter().all(is_loopback) && !local_addresses.all(is_loopback);
        needs_advice.then_some("announces only 127.0.0.1; if it runs on another machine, it must listen on 0.0.0.0")
    }
}

fn format_server_count(count: usize) -> String {
    let verb = inflect(count, "serves", "serve");
    format!("{} {verb} this DHT", format_peer_count(count))
}

impl Query {
    /// Returns whether the query finished before the viewer attached, in which case none of its requests are known.
    pub fn finished_before_attach(&self) -> bool {
        self.outcome.unseen && self.returned.as_ref().is_some_and(|returned| returned.took.is_some())
    }

    /// Returns whether the query was running when the viewer attached, in which case its earlier requests are unknown.
    pub fn started_before_attach(&self) -> bool {
        self.call.as_ref().is_some_and(|call| call.ran.is_some())
    }

    /// Returns whether the query started before the viewer attached, and the events since do not reveal its result.
    pub fn is_partly_observed(&self) -> bool {
        let has_result = match self.kind {
            Kind::Get => !self.values.is_empty(),
            Kind::Providers => !self.providers.is_empty(),
            // kad reports these results when the query finishes.
            Kind::Closest | Kind::Bootstrap => true,
            _ => false,
        };
        !has_result && self.started_before_attach()
    }

    /// Returns kad's own ID for the query as a program would log it, such as `QueryId(125)`.
    pub fn kad_id(&self) -> Option<String> {
        let number: u64 = self.call.as_ref()?.kad.parse().ok()?;
        Some(format!("QueryId({number})"))
    }

    /// Returns the name of the error that the program received, if any.
    pub(super) fn returned_error(&self) -> Option<&str> {
        self.returned.as_ref()?.error.as_deref()
    }

    /// Formats the size of the quorum. For a put, adds the `Quorum` variant that the program passed.
    pub(super) fn format_quorum(&self) -> String {
        let variant = self.call.as_ref().and_then(|call| call.quorum.as_deref());
        match variant {
            Some(variant) if self.kind == Kind::Put => format!("{} (`Quorum::{variant}`)", self.quorum_size),
            _ => self.quorum_size.to_string(),
        }
    }
}

/// Says what was rejected where, and which setting is the limit.
fn describe_rejected_call(key: &Key, RejectedCall { error, source, .. }: &RejectedCall) -> String {
    /// Texts from another program are cut to this length, so that the advice after them stays visible.
    const MAX_FIELD_CHARS: usize = 100;

    let [key, error, source] = [&display_key(key), error, source].map(|text| truncate_chars(text, MAX_FIELD_CHARS));
    let advice = match error.as_str() {
        "ValueTooLarge" => "; raise `MemoryStoreConfig::max_value_bytes`",
        "MaxRecords" => "; raise `MemoryStoreConfig::max_records`",
        "MaxProvidedKeys" => "; raise `MemoryStoreConfig::max_provided_keys`",
        _ => "",
    };
    format!("the store rejected {key} with `{error}`{advice} ({source})")
}
