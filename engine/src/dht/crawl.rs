//! A crawl through the whole network: its settings, progress and results.

use std::{fmt, time::Duration};

use serde::{Deserialize, Serialize, Serializer};

use super::{
    Failure, Multiaddr, PeerId, duration,
    field::{self, failure_if, millis},
    peers, times,
};

/// Default number of peers that a crawl queries in parallel.
pub const PARALLEL: usize = 128;
/// Default limit of peers that a crawl knows.
pub const MOST_PEERS: usize = 50_000;

/// The settings of a crawl.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(default)]
pub struct CrawlPlan {
    /// Whether to read whole routing tables, and not just enough of them to find more peers.
    #[serde(rename = "tables")]
    pub has_tables: bool,
    /// Peers to query in parallel, at least one. This also limits the open connections.
    pub parallel: usize,
    /// Peers to know at most. Further ones are ignored.
    pub limit: usize,
}

impl Default for CrawlPlan {
    fn default() -> Self {
        Self { has_tables: false, parallel: PARALLEL, limit: MOST_PEERS }
    }
}

/// A peer that the crawl queried, or could not reach.
#[derive(Clone, PartialEq, Eq, Debug, Deserialize)]
pub struct Crawled {
    #[serde(with = "field")]
    pub peer: PeerId,
    /// Whether a connection could be opened, even if no response followed.
    #[serde(rename = "reachable", default)]
    pub is_reachable: bool,
    /// Where it was reached, or else an address that another peer returned.
    #[serde(default, with = "field")]
    pub address: Option<Multiaddr>,
    /// The program and its version, as reported by the peer; `None` if it did not identify itself in time.
    #[serde(default)]
    pub agent: Option<String>,
    /// As reported by the peer.
    #[serde(default)]
    pub protocols: Vec<String>,
    /// The peers that it returned; `None` if its table was not read, or not returned.
    #[serde(default, with = "field")]
    pub table: Option<Vec<PeerId>>,
    /// Why it was not reached, or did not respond to every request.
    #[serde(flatten, deserialize_with = "failure_if")]
    pub failure: Option<Failure>,
}

impl Serialize for Crawled {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        #[derive(Serialize)]
        struct Line<'a> {
            #[serde(with = "field")]
            peer: PeerId,
            reachable: bool,
            #[serde(with = "field", skip_serializing_if = "Option::is_none")]
            address: Option<Multiaddr>,
            #[serde(skip_serializing_if = "Option::is_none")]
            agent: Option<&'a String>,
            #[serde(skip_serializing_if = "Option::is_none")]
            protocols: Option<&'a [String]>,
            #[serde(with = "field", skip_serializing_if = "Option::is_none")]
            table: Option<Vec<PeerId>>,
            #[serde(flatten)]
            failure: Option<&'a Failure>,
        }
        let Self { peer, is_reachable: reachable, address, agent, protocols, table, failure } = self;
        let (peer, reachable, address, table) = (*peer, *reachable, address.clone(), table.clone());
        let (agent, failure) = (agent.as_ref(), failure.as_ref());
        let protocols = agent.map(|_| &**protocols); // a peer that identified itself may have none
        Line { peer, reachable, address, agent, protocols, table, failure }.serialize(to)
    }
}

impl Crawled {
    /// Returns whether it responded to every request.
    pub fn has_answered(&self) -> bool {
        self.is_reachable && self.failure.is_none()
    }
}

/// The progress of a crawl.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, Default)]
#[serde(default)]
pub struct CrawlCounts {
    /// Peers found, without this node.
    #[serde(rename = "peers")]
    pub known: usize,
    /// Peers that were reached and queried.
    pub reachable: usize,
    pub unreachable: usize,
    /// Peers that are being queried.
    pub under_way: usize,
    /// Requests that got a response.
    pub requests: u64,
}

impl CrawlCounts {
    /// Counts a peer that is finished.
    pub fn note(&mut self, found: &Crawled) {
        *(if found.is_reachable { &mut self.reachable } else { &mut self.unreachable }) += 1;
    }

    /// Returns how many peers are finished.
    pub fn done(&self) -> usize {
        self.reachable + self.unreachable
    }

    /// Returns how many peers have not been started.
    pub fn waiting(&self) -> usize {
        self.known.saturating_sub(self.done() + self.under_way)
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
        /// This program may not open enough files for even one more connection.
        OpenFiles = "open_files",
    }
}

/// The result of a crawl.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct CrawlSummary {
    #[serde(flatten)]
    pub counts: CrawlCounts,
    /// Peers that responded to every request.
    #[serde(default)]
    pub answered: usize,
    #[serde(rename = "ms", with = "millis")]
    pub took: Duration,
    #[serde(rename = "outcome")]
    pub end: CrawlEnd,
}

impl CrawlSummary {
    /// Returns the summary of a crawl that was stopped.
    pub fn stopped(counts: CrawlCounts, answered: usize, took: Duration) -> Self {
        Self { counts: CrawlCounts { under_way: 0, ..counts }, answered, took, end: CrawlEnd::Stopped }
    }

    /// Returns whether it was not cut short, and a peer responded.
    pub fn is_ok(&self) -> bool {
        self.answered > 0 && matches!(self.end, CrawlEnd::Done | CrawlEnd::Limit)
    }
}

impl fmt::Display for CrawlSummary {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let CrawlCounts { known, reachable, unreachable, requests, .. } = self.counts;
        write!(f, "{} found, {reachable} reached", peers(known))?;
        if unreachable > 0 {
            write!(f, ", {unreachable} unreachable")?;
        }
        if self.answered < reachable {
            write!(f, "; {} of those reached did not respond", reachable - self.answered)?;
        }
        let requests = times(usize::try_from(requests).unwrap_or(usize::MAX), "request");
        write!(f, ". {requests} in {}", duration(self.took))?;
        match self.end {
            CrawlEnd::Done => Ok(()),
            CrawlEnd::Limit => f.write_str(". Limit reached, more peers exist: `crawl --limit N` raises it"),
            CrawlEnd::Stopped => write!(f, ". Stopped: {} not queried", self.counts.waiting()),
            CrawlEnd::OpenFiles => write!(f, ". Cut short, {} not queried", peers(self.counts.waiting())),
        }
    }
}
