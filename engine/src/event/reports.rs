//! Results of direct requests to a single peer: its latency, its records for a key, and its routing table.

use std::{collections::BTreeMap, time::Duration};

use serde::{Deserialize, Serialize};

use crate::{
    dht::{
        Failure, Key, Multiaddr, OtherRole, PeerId, Position, RpcKind, describe_record_value,
        field::{self, deserialize_optional_failure, is_default, millis, seconds},
        name::display_key,
    },
    event::CONNECTION_LIMIT_HINT,
    format::{Message, format_peer_count, format_short_duration, pluralize, sanitize_input},
};

/// The maximum number of peers that a message lists.
const MAX_LISTED_PEERS: usize = 5;

/// How long to wait for a peer to identify itself.
pub const IDENTIFY_TIMEOUT: Duration = Duration::from_secs(5);

/// The number of round trips that `ping` measures.
pub const PING_ROUND_TRIPS: usize = 5;

/// The requests that are sent to build a [`KeyReport`].
pub const KEY_REPORT_REQUESTS: [RpcKind; 2] = [RpcKind::GetValue, RpcKind::GetProviders];

/// The timings measured by `ping`.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct PingReport {
    /// The peer, or `None` if the address contains no peer ID and no peer was reached there.
    #[serde(default, with = "field", skip_serializing_if = "Option::is_none")]
    pub peer: Option<PeerId>,
    /// The duration of the transport and security handshakes, or `None` if they failed.
    #[serde(rename = "connect_ms", default, with = "millis", skip_serializing_if = "Option::is_none")]
    pub connect: Option<Duration>,
    /// The time from the end of the handshakes until the peer identified itself, or `None` if it did not.
    #[serde(rename = "identify_ms", default, with = "millis", skip_serializing_if = "Option::is_none")]
    pub identify: Option<Duration>,
    #[serde(rename = "rtt_ms", default, with = "millis")]
    pub round_trips: Vec<Duration>,
    /// What the peer has identified itself as, unless that is a server of this DHT.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub role: Option<OtherRole>,
    /// The Kademlia protocol that such a peer serves instead.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub other_protocol: Option<String>,
    /// The reason why the ping ended early.
    #[serde(flatten, deserialize_with = "deserialize_optional_failure")]
    pub failure: Option<Failure>,
}

/// A peer's responses to direct requests for a key.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct KeyReport {
    #[serde(with = "field")]
    pub peer: PeerId,
    pub key: Key,
    /// The total response time.
    #[serde(rename = "ms", with = "millis")]
    pub elapsed: Duration,
    #[serde(default, with = "field", skip_serializing_if = "Option::is_none")]
    pub value: Option<Vec<u8>>,
    /// The time until the value expires at the peer, if the peer reported it.
    #[serde(default, with = "seconds", skip_serializing_if = "Option::is_none")]
    pub expires_in: Option<Duration>,
    #[serde(default, with = "field")]
    pub providers: Vec<PeerId>,
    /// The closest peers in the peer's routing table, which never include this node.
    #[serde(default, with = "field")]
    pub closer: Vec<PeerId>,
    /// The requests that received no response.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unanswered: Vec<RpcKind>,
    /// The reason why the first unanswered request failed.
    #[serde(flatten, deserialize_with = "deserialize_optional_failure")]
    pub failure: Option<Failure>,
}

impl KeyReport {
    /// Creates an empty report.
    pub fn new(peer: PeerId, key: Key) -> Self {
        Self {
            peer,
            key,
            elapsed: Duration::ZERO,
            value: None,
            expires_in: None,
            providers: Vec::new(),
            closer: Vec::new(),
            unanswered: Vec::new(),
            failure: None,
        }
    }

    /// Returns whether the peer responded to any request.
    pub fn has_response(&self) -> bool {
        self.unanswered.len() < KEY_REPORT_REQUESTS.len()
    }

    fn describe_value(&self) -> Message {
        match &self.value {
            Some(value) => {
                let expiry =
                    self.expires_in.map_or_default(|ttl| format!(" (expires in {})", format_short_duration(ttl)));
                Message::from("value ")
                    + Message::from(describe_record_value(&self.key, value, None)).into_value()
                    + expiry
            }
            None if self.unanswered.contains(&RpcKind::GetValue) => "no response to GET_VALUE".into(),
            None => "no value".into(),
        }
    }

    fn describe_providers(&self) -> Message {
        if self.providers.is_empty() && self.unanswered.contains(&RpcKind::GetProviders) {
            return "no response to GET_PROVIDERS".into();
        }
        describe_peer_list(&self.providers, "provider")
    }
}

/// A peer's routing table, as reported by that peer. Entries may be stale. The protocol does not reveal pending
/// entries, entries without an address, or the order and age of entries.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct RemoteTable {
    #[serde(with = "field")]
    pub peer: PeerId,
    /// The number of requests that received a response.
    pub requests: u32,
    #[serde(rename = "ms", with = "millis")]
    pub elapsed: Duration,
    /// Whether every bucket was read completely.
    #[serde(rename = "exact")]
    pub is_exact: bool,
    /// The number of peers that appear in one response but are missing from another that should include them. Either
    /// the table changed while it was read, or the peer fabricates entries.
    #[serde(default, skip_serializing_if = "is_default")]
    pub contradictions: u32,
    /// Whether the requests came from this node itself, which no response includes.
    #[serde(rename = "open_connection", default, skip_serializing_if = "is_default")]
    pub used_open_connection: bool,
    /// The non-empty buckets, ordered by common prefix length with the peer.
    #[serde(default)]
    pub buckets: Vec<RemoteBucket>,
    /// The reason why reading stopped early.
    #[serde(flatten, deserialize_with = "deserialize_optional_failure")]
    pub failure: Option<Failure>,
}

/// The entries of a routing table that share exactly `cpl` leading bits with its owner. There may be more than k,
/// because go-libp2p-kad-dht splits buckets only when necessary.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct RemoteBucket {
    pub cpl: u16,
    pub entries: Vec<RemoteEntry>,
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct RemoteEntry {
    #[serde(with = "field")]
    pub peer: PeerId,
    /// The addresses that the owner of the table reported.
    #[serde(default, with = "field")]
    pub addresses: Vec<Multiaddr>,
}

impl RemoteTable {
    /// Creates the empty table of a peer that did not respond.
    pub fn failed(peer: PeerId, elapsed: Duration, failure: Failure) -> Self {
        Self {
            peer,
            requests: 0,
            elapsed,
            is_exact: false,
            contradictions: 0,
            used_open_connection: false,
            buckets: Vec::new(),
            failure: Some(failure),
        }
    }

    pub fn entries(&self) -> impl Iterator<Item = &RemoteEntry> {
        self.buckets.iter().flat_map(|bucket| &bucket.entries)
    }

    /// Returns the number of entries.
    pub fn len(&self) -> usize {
        self.buckets.iter().map(|bucket| bucket.entries.len()).sum()
    }

    pub fn is_empty(&self) -> bool {
        self.buckets.is_empty()
    }

    /// Describes how many entries the peer returned, and whether the table is complete.
    pub fn describe_completeness(&self) -> String {
        if self.requests == 0
            && let Some(failure) = &self.failure
        {
            return format!("no response: {}", explain_no_response(failure));
        }

        let requests = pluralize(self.requests as usize, "request");
        let summary =
            format!("{} returned, {requests}, {}", pluralize(self.len(), "entry"), format_short_duration(self.elapsed));
        if let Some(failure) = &self.failure {
            format!("{summary}, incomplete because a request failed: {failure}")
        } else if !self.is_exact {
            format!("{summary}, incomplete: the peer kept returning new entries")
        } else if self.contradictions == 0 {
            format!("{summary}, complete")
        } else {
            format!(
                "{summary}, complete, but the responses disagree on {}. Either the table changed while it was being \
                 read, or the peer returned false entries",
                format_peer_count(self.contradictions as usize)
            )
        }
    }
}

impl From<&PingReport> for Message {
    fn from(report: &PingReport) -> Self {
        let PingReport { peer, connect, identify, round_trips, role, other_protocol, failure } = report;
        let mut message = peer.map_or_default(|peer| Self::from(peer) + ": ");

        message += match (connect.map(format_short_duration), identify.map(format_short_duration)) {
            (Some(connect), Some(identify)) => format!("connected in {connect}, identified after {identify}"),
            (Some(connect), None) => format!("connected in {connect}, not identified"),
            (None, _) if !round_trips.is_empty() => {
                format!("refused a second connection{CONNECTION_LIMIT_HINT}. On the existing connection")
            }
            (None, _) => {
                let reason = failure.as_ref().map_or_default(|failure| format!(": {failure}"));
                return message + "could not connect" + reason;
            }
        };

        if !round_trips.is_empty() {
            let formatted: Vec<String> = round_trips.iter().copied().map(format_short_duration).collect();
            message += format!(", round trips {}", formatted.join(", "));
        }
        let message = match (failure, round_trips.len()) {
            (None, _) => message,
            (Some(Failure::NoProtocol), 0) => {
                message + "; the peer is up, but does not support ping. To check its DHT, use `ask PEER KEY`"
            }
            (Some(failure), 0) => message + format!("; the first round trip failed: {failure}"),
            (Some(failure), count) => {
                message + format!("; {count} of {PING_ROUND_TRIPS} succeeded before one failed: {failure}")
            }
        };
        match (role, other_protocol.as_deref().map(sanitize_input)) {
            (None, _) => message,
            (Some(_), None) => message + ". It is a client, or does not support Kademlia",
            (Some(OtherRole::Client), Some(other)) => {
                message + format!(". It is a client of this DHT, and serves {other}")
            }
            (Some(OtherRole::OtherDht), Some(other)) => message + format!(". It serves another DHT, {other}"),
        }
    }
}

impl From<&KeyReport> for Message {
    fn from(report: &KeyReport) -> Self {
        let mut message = Self::from(report.peer) + format!(" on {}: ", display_key(&report.key));
        if !report.has_response()
            && let Some(failure) = &report.failure
        {
            return message + "no response: " + explain_no_response(failure);
        }

        message += report.describe_value() + "; ";
        message += report.describe_providers();
        if let Some(failure) = &report.failure {
            message += format!(" ({failure})");
        }
        message
            + "; "
            + describe_peer_list(&report.closer, "closer peer")
            + "; took "
            + format_short_duration(report.elapsed)
    }
}

impl From<&RemoteTable> for Message {
    fn from(table: &RemoteTable) -> Self {
        Self::from(table.peer) + ": " + table.describe_completeness()
    }
}

/// Explains why a connected peer did not respond.
fn explain_no_response(failure: &Failure) -> String {
    match failure {
        Failure::NoProtocol => format!("{failure}; the peer is a client or uses a different --protocol"),
        _ => failure.to_string(),
    }
}

/// Counts the peers and lists the first few, e.g. `2 providers: …` or `no providers`.
fn describe_peer_list(peer_ids: &[PeerId], noun: &str) -> Message {
    if peer_ids.is_empty() {
        return format!("no {noun}s").into();
    }
    Message::from(pluralize(peer_ids.len(), noun)) + ": " + Message::list(peer_ids, MAX_LISTED_PEERS, 0)
}

/// Groups the entries of a peer's routing table into buckets, farthest first.
pub fn group_into_buckets(peer: &PeerId, entries: impl IntoIterator<Item = RemoteEntry>) -> Vec<RemoteBucket> {
    let mut buckets = BTreeMap::<u16, Vec<RemoteEntry>>::new();
    let owner = Position::from_peer(peer);
    for entry in entries {
        let cpl = owner.common_prefix(&Position::from_peer(&entry.peer));
        buckets.entry(cpl).or_default().push(entry);
    }
    buckets.into_iter().map(|(cpl, entries)| RemoteBucket { cpl, entries }).collect()
}
