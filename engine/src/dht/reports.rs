//! What a single peer reports when it is queried directly: its latency, what it knows of a key, its routing table.

use std::{fmt, time::Duration};

use serde::{Deserialize, Serialize};

use super::{
    CONNECTION_LIMIT, Failure, Key, Multiaddr, PeerId, Position, RpcKind, duration, entries,
    field::{self, failure_if, is_default, millis, seconds},
    name::spoken,
    peers, tail, tails, times, value_in_words,
};

/// Peers that a sentence lists.
const MAX_LISTED: usize = 5;

/// Time within which a peer identifies itself, if it ever does.
pub const IDENTIFY_TIMEOUT: Duration = Duration::from_secs(5);

/// Round trips per ping.
pub const ROUND_TRIPS: usize = 5;

/// The requests behind a [`KeyReport`].
pub const ASKED_OF_A_KEY: [RpcKind; 2] = [RpcKind::GetValue, RpcKind::GetProviders];

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Pinged {
    /// `None` if the address contains no peer ID, and no peer was reached there.
    #[serde(default, with = "field", skip_serializing_if = "Option::is_none")]
    pub peer: Option<PeerId>,
    /// Duration of the transport and security handshakes; `None` if they failed.
    #[serde(rename = "connect_ms", default, with = "millis", skip_serializing_if = "Option::is_none")]
    pub connect: Option<Duration>,
    /// Time from then until the peer identified itself; `None` if it did not.
    #[serde(rename = "identify_ms", default, with = "millis", skip_serializing_if = "Option::is_none")]
    pub identify: Option<Duration>,
    #[serde(rename = "rtt_ms", default, with = "millis")]
    pub round_trips: Vec<Duration>,
    /// Why it ended early.
    #[serde(flatten, deserialize_with = "failure_if")]
    pub failure: Option<Failure>,
}

/// What a peer knows of a key.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct KeyReport {
    #[serde(with = "field")]
    pub peer: PeerId,
    pub key: Key,
    /// Total response time.
    #[serde(rename = "ms", with = "millis")]
    pub took: Duration,
    #[serde(default, with = "field", skip_serializing_if = "Option::is_none")]
    pub value: Option<Vec<u8>>,
    /// Time until the peer drops the value, if reported.
    #[serde(default, with = "seconds", skip_serializing_if = "Option::is_none")]
    pub expires_in: Option<Duration>,
    #[serde(default, with = "field")]
    pub providers: Vec<PeerId>,
    /// The closest peers in the peer's routing table, which never include this node.
    #[serde(default, with = "field")]
    pub closer: Vec<PeerId>,
    /// Requests without a response.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unanswered: Vec<RpcKind>,
    /// Why the first of them failed.
    #[serde(flatten, deserialize_with = "failure_if")]
    pub failure: Option<Failure>,
}

impl KeyReport {
    /// Returns an empty report.
    pub fn of(peer: PeerId, key: Key) -> Self {
        let (value, expires_in, providers, closer, unanswered, failure) = Default::default();
        Self { peer, key, took: Duration::ZERO, value, expires_in, providers, closer, unanswered, failure }
    }

    /// Returns whether the peer responded to any request.
    pub fn has_answer(&self) -> bool {
        self.unanswered.len() < ASKED_OF_A_KEY.len()
    }
}

/// A peer's routing table as that peer reports it. Entries may be stale. Not reported: entries without an address,
/// their order and age, and pending entries.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct RemoteTable {
    #[serde(with = "field")]
    pub peer: PeerId,
    /// Requests that got a response.
    pub requests: u32,
    #[serde(rename = "ms", with = "millis")]
    pub took: Duration,
    /// Whether every bucket was read completely.
    #[serde(rename = "exact")]
    pub is_exact: bool,
    /// Peers that one response contains and another should, but does not: the table changed meanwhile, or is made up.
    #[serde(default, skip_serializing_if = "is_default")]
    pub contradictions: u32,
    /// Buckets that are not empty, by common prefix length with that peer.
    #[serde(default)]
    pub buckets: Vec<RemoteBucket>,
    /// Why reading stopped early.
    #[serde(flatten, deserialize_with = "failure_if")]
    pub failure: Option<Failure>,
}

/// Peers of a routing table that share exactly `cpl` leading bits with its owner. There may be more than k:
/// go-libp2p-kad-dht splits buckets only when it has to.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct RemoteBucket {
    pub cpl: u16,
    pub entries: Vec<RemoteEntry>,
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct RemoteEntry {
    #[serde(with = "field")]
    pub peer: PeerId,
    /// As reported by the owner of the table.
    #[serde(default, with = "field")]
    pub addresses: Vec<Multiaddr>,
}

impl RemoteTable {
    /// Returns the table of a peer that did not respond.
    pub fn unread(peer: PeerId, took: Duration, why: Failure) -> Self {
        let (buckets, requests, is_exact, contradictions) = Default::default();
        Self { peer, buckets, requests, took, is_exact, contradictions, failure: Some(why) }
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

    /// Says how many entries the peer returned, and whether these are all.
    pub fn completeness(&self) -> String {
        if let (0, Some(why)) = (self.requests, &self.failure) {
            return format!("no response: {}", no_response(why));
        }
        let requests = times(self.requests as usize, "request");
        let read = format!("{} returned, {requests}, {}", entries(self.len()), duration(self.took));
        match (&self.failure, self.is_exact, self.contradictions) {
            (Some(why), ..) => format!("{read}, incomplete: a request failed: {why}"),
            (None, false, _) => format!("{read}, incomplete: it kept returning new peers"),
            (None, true, 0) => format!("{read}, complete"),
            (None, true, n) => format!(
                "{read}, complete, but the responses disagree on {}: the table changed meanwhile, or the peer returns \
                 false entries",
                peers(n as usize)
            ),
        }
    }
}

impl fmt::Display for Pinged {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { peer, connect, identify, round_trips, failure: why } = self;
        if let Some(peer) = peer {
            write!(f, "{}: ", tail(peer))?;
        }
        match (connect.map(duration), identify.map(duration)) {
            (Some(connect), Some(identify)) => write!(f, "connected in {connect}, identified after {identify}")?,
            (Some(connect), None) => write!(f, "connected in {connect}, not identified")?,
            (None, _) if !round_trips.is_empty() => {
                write!(f, "refused a second connection{CONNECTION_LIMIT}. On the existing one")?;
            }
            (None, _) => {
                f.write_str("could not connect")?;
                return why.as_ref().map_or(Ok(()), |why| write!(f, ": {why}"));
            }
        }
        if !round_trips.is_empty() {
            let all: Vec<String> = round_trips.iter().map(|time| duration(*time)).collect();
            write!(f, ", round trips {}", all.join(", "))?;
        }
        match (why, round_trips.len()) {
            (None, _) => Ok(()),
            (Some(why), 0) => write!(f, "; the first round trip failed: {why}"),
            (Some(why), n) => write!(f, "; {n} of {ROUND_TRIPS} answered, the next failed: {why}"),
        }
    }
}

impl fmt::Display for KeyReport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { peer, key, took, value, expires_in, providers, closer, unanswered, failure: why } = self;
        write!(f, "{} on {}: ", tail(peer), spoken(key))?;
        if let (false, Some(why)) = (self.has_answer(), why) {
            return write!(f, "no response: {}", no_response(why));
        }
        let expires = expires_in.map(|left| format!(" (expires in {})", duration(left))).unwrap_or_default();
        let value = match value {
            Some(value) => format!("value {}{expires}", value_in_words(key, value, None)),
            None if unanswered.contains(&RpcKind::GetValue) => "no response to GET_VALUE".to_owned(),
            None => "no value".to_owned(),
        };
        let providers = match providers.len() {
            0 if unanswered.contains(&RpcKind::GetProviders) => "no response to GET_PROVIDERS".to_owned(),
            0 => "no provider".to_owned(),
            n => format!("{}: {}", times(n, "provider"), tails(providers, MAX_LISTED, 0)),
        };
        let closer = match closer.len() {
            0 => "no closer peer".to_owned(),
            n => format!("{}: {}", times(n, "closer peer"), tails(closer, MAX_LISTED, 0)),
        };
        let why = why.as_ref().map(|why| format!(" ({why})")).unwrap_or_default();
        write!(f, "{value}; {providers}{why}; {closer}; took {}", duration(*took))
    }
}

impl fmt::Display for RemoteTable {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", tail(&self.peer), self.completeness())
    }
}

/// Says why a connected peer does not respond.
fn no_response(why: &Failure) -> String {
    match why {
        Failure::NoProtocol => format!("{why}: it is a client, or in another network (--protocol)"),
        why => why.to_string(),
    }
}

/// Puts the entries of a peer's table into buckets, farthest first.
pub fn buckets_of(peer: &PeerId, entries: impl IntoIterator<Item = RemoteEntry>) -> Vec<RemoteBucket> {
    let mut buckets = std::collections::BTreeMap::<u16, Vec<RemoteEntry>>::new();
    let owner = Position::of_peer(peer);
    for entry in entries {
        buckets.entry(owner.common_prefix(&Position::of_peer(&entry.peer))).or_default().push(entry);
    }
    buckets.into_iter().map(|(cpl, entries)| RemoteBucket { cpl, entries }).collect()
}
