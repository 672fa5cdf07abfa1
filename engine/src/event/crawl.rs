//! Settings, progress and results of a crawl of the whole network.

use std::{fmt, time::Duration};

use serde::{Deserialize, Serialize, Serializer};

use crate::{
    dht::{
        Failure, Multiaddr, PeerId,
        field::{self, deserialize_optional_failure, millis},
    },
    format::{format_peer_count, format_short_duration, pluralize},
};

/// The default number of peers that a crawl queries in parallel.
pub const DEFAULT_CRAWL_PARALLELISM: usize = 128;
/// The default limit on the number of peers that a crawl tracks.
pub const DEFAULT_PEER_LIMIT: usize = 50_000;

/// The settings of a crawl.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(default)]
pub struct CrawlPlan {
    /// Whether to read complete routing tables, rather than just enough to discover more peers.
    #[serde(rename = "tables")]
    pub read_tables: bool,
    /// The number of peers to query in parallel, at least one. This also limits the number of open connections.
    pub parallel: usize,
    /// The maximum number of peers to track. Further peers are ignored.
    pub limit: usize,
}

impl Default for CrawlPlan {
    fn default() -> Self {
        Self { read_tables: false, parallel: DEFAULT_CRAWL_PARALLELISM, limit: DEFAULT_PEER_LIMIT }
    }
}

/// A peer that the crawl queried, or could not reach.
#[derive(Clone, PartialEq, Eq, Debug, Deserialize)]
pub struct VisitedPeer {
    #[serde(with = "field")]
    pub peer: PeerId,
    /// Whether a connection could be opened, even if no response followed.
    #[serde(rename = "reachable", default)]
    pub is_reachable: bool,
    /// The address at which the peer was reached, or else an address that another peer returned for it.
    #[serde(default, with = "field")]
    pub address: Option<Multiaddr>,
    /// The agent version that the peer reported, or `None` if it did not identify itself in time.
    #[serde(default)]
    pub agent: Option<String>,
    /// The protocols that the peer reported.
    #[serde(default)]
    pub protocols: Vec<String>,
    /// The entries of the peer's routing table, or `None` if the table was not requested or not returned.
    #[serde(default, with = "field")]
    pub table: Option<Vec<PeerId>>,
    /// The reason why the peer was unreachable or did not respond to every request.
    #[serde(flatten, deserialize_with = "deserialize_optional_failure")]
    pub failure: Option<Failure>,
}

impl Serialize for VisitedPeer {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        #[derive(Serialize)]
        struct SerializedPeer<'a> {
            #[serde(with = "field")]
            peer: PeerId,
            reachable: bool,
            #[serde(with = "field", skip_serializing_if = "Option::is_none")]
            address: Option<Multiaddr>,
            #[serde(skip_serializing_if = "Option::is_none")]
            agent: Option<&'a str>,
            #[serde(skip_serializing_if = "Option::is_none")]
            protocols: Option<&'a [String]>,
            #[serde(with = "field", skip_serializing_if = "Option::is_none")]
            table: Option<Vec<PeerId>>,
            #[serde(flatten)]
            failure: Option<&'a Failure>,
        }

        // A peer that identified itself always gets a protocol list, even an empty one.
        let protocols = if self.agent.is_some() { Some(self.protocols.as_slice()) } else { None };
        let fields = SerializedPeer {
            peer: self.peer,
            reachable: self.is_reachable,
            address: self.address.clone(),
            agent: self.agent.as_deref(),
            protocols,
            table: self.table.clone(),
            failure: self.failure.as_ref(),
        };
        fields.serialize(serializer)
    }
}

impl VisitedPeer {
    /// Returns whether the peer responded to every request.
    pub fn has_responded(&self) -> bool {
        self.is_reachable && self.failure.is_none()
    }
}

/// The progress of a crawl.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, Default)]
#[serde(default)]
pub struct CrawlCounts {
    /// The number of peers discovered, excluding the local node.
    #[serde(rename = "peers")]
    pub discovered: usize,
    /// The number of peers that were reached and queried.
    pub reachable: usize,
    pub unreachable: usize,
    /// The number of peers that are being queried.
    #[serde(rename = "under_way")]
    pub in_flight: usize,
    /// The number of requests that received a response.
    pub requests: u64,
}

impl CrawlCounts {
    /// Counts a completed visit.
    pub fn record(&mut self, peer: &VisitedPeer) {
        if peer.is_reachable {
            self.reachable = self.reachable.saturating_add(1);
        } else {
            self.unreachable = self.unreachable.saturating_add(1);
        }
    }

    /// Returns the number of completed visits.
    pub fn completed(&self) -> usize {
        self.reachable.saturating_add(self.unreachable)
    }

    /// Returns the number of peers that are still waiting to be queried.
    pub fn waiting(&self) -> usize {
        self.discovered.saturating_sub(self.completed()).saturating_sub(self.in_flight)
    }
}

kadscope_tap::enum_with_words! {
    /// Why a crawl ended.
    pub enum CrawlEnd(word) as "an end of a crawl" or Done {
        /// Every peer that was found was queried.
        Done = "ok",
        /// More peers were found than the limit allows.
        Limit = "limit",
        Stopped = "stopped",
        /// The limit on open files does not allow another connection.
        OpenFiles = "open_files",
    }
}

/// The result of a crawl.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct CrawlSummary {
    #[serde(flatten)]
    pub counts: CrawlCounts,
    /// The number of peers that responded to every request.
    #[serde(default)]
    pub answered: usize,
    #[serde(rename = "ms", with = "millis")]
    pub elapsed: Duration,
    #[serde(rename = "outcome")]
    pub end: CrawlEnd,
}

impl CrawlSummary {
    /// Creates the summary of a crawl that was stopped.
    pub fn stopped(counts: CrawlCounts, answered: usize, elapsed: Duration) -> Self {
        Self { counts: CrawlCounts { in_flight: 0, ..counts }, answered, elapsed, end: CrawlEnd::Stopped }
    }

    /// Returns whether the crawl ran to its end and at least one peer responded.
    pub fn is_ok(&self) -> bool {
        self.answered > 0 && matches!(self.end, CrawlEnd::Done | CrawlEnd::Limit)
    }
}

impl fmt::Display for CrawlSummary {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let CrawlCounts { discovered, reachable, unreachable, requests, .. } = self.counts;
        write!(f, "{} found, {reachable} reached", format_peer_count(discovered))?;
        if unreachable > 0 {
            write!(f, ", {unreachable} unreachable")?;
        }
        if self.answered < reachable {
            write!(f, "; {} of those reached did not respond", reachable - self.answered)?;
        }

        let requests = pluralize(usize::try_from(requests).unwrap_or(usize::MAX), "request");
        write!(f, ". {requests} in {}", format_short_duration(self.elapsed))?;

        match self.end {
            CrawlEnd::Done => Ok(()),
            CrawlEnd::Limit => f.write_str(". Limit reached; use `crawl --limit N` to find more peers"),
            CrawlEnd::Stopped => write!(f, ". Stopped: {} not queried", self.counts.waiting()),
            CrawlEnd::OpenFiles => write!(f, ". Cut short, {} not queried", format_peer_count(self.counts.waiting())),
        }
    }
}
