//! What one node knows, and what is known of the demo network: pure data, no runtime, no terminal, no clock.
//!
//! Only events change [`State`], through [`State::apply`]. Every pane of the screen has its data in a file here.

mod apply;
pub mod buckets;
pub mod changes;
pub mod columns;
pub mod copies;
pub mod copy_expiry;
pub mod crawl;
mod crowd;
pub mod demo;
pub mod filter;
mod find;
mod firewall;
pub mod guests;
pub mod keys;
pub mod lookup;
mod losses;
pub mod mdns;
mod notice_lines;
pub mod notices;
pub mod peers;
pub mod program;
mod queries;
mod query;
pub mod records;
pub mod reports;
pub mod requests;
pub mod score;
pub mod tables;
mod unsent;
mod verdict;

pub use buckets::Buckets;
pub use demo::DemoNetwork;
pub use find::find;
pub use firewall::FirewallDiagnosis;
pub use keys::Keys;
pub use lookup::{Lookup, Oddity};
pub use mdns::Mdns;
pub use notice_lines::notice_lines;
pub use notices::{Notice, Notices};
pub use peers::{Peer, Peers, Status};
pub use program::ProgramReport;
pub use queries::Queries;
pub use query::Query;
pub use records::Records;
pub use requests::RequestLog;
pub use unsent::{Deferral, UnsentRecords};

use std::{collections::VecDeque, hash::Hash, num::NonZeroUsize, time::SystemTime};

use crate::dht::{Multiaddr, PeerId, Position, QueryId, Quorum, SessionInfo, Timestamp};
use changes::Changes;
use copies::CopyHistory;
use crawl::Crawls;
use lookup::RuleSet;
use reports::PeerReports;
use tables::Tables;

/// A map with a fast hasher, for lookups on every event.
type HashMap<K, V> = std::collections::HashMap<K, V, foldhash::fast::RandomState>;

/// What one node knows.
#[derive(Clone, Debug)]
pub struct State {
    /// What the node reported at its start, with its current mode.
    pub session: SessionInfo,
    /// The time of day at some moment, if it was set since the start.
    pub clock: Option<(Timestamp, SystemTime)>,
    /// This node's position in the keyspace.
    pub position: Position,
    pub listening: Vec<Multiaddr>,
    /// Equal values or acknowledgments that a success needs.
    pub quorum: Quorum,
    pub peers: Peers,
    pub buckets: Buckets,
    pub queries: Queries,
    /// The rules that its lookups have to follow; `None` derives them from the session.
    pub rule_set: Option<RuleSet>,
    /// When the last snapshot began. Queries that it contains began earlier.
    pub snapshot_at: Option<Timestamp>,
    /// When this node was last selected.
    pub looked_at: Timestamp,
    /// Whether it has reported its session since then.
    pub has_begun: bool,
    /// Whether its snapshot has arrived since then.
    pub has_arrived: bool,
    /// Whether a bootstrap has ended with responses.
    pub has_bootstrapped: bool,
    /// The last peer that asked for the peers closest to this node, if the routing table contained no other peer.
    pub checked_by: Option<PeerId>,
    /// The routing tables that other peers reported.
    pub tables: Tables,
    pub mdns: Mdns,
    pub notices: Notices,
    /// Keys offered for completion.
    pub keys: Keys,
    /// Number of steps since this node's queries were paused; `None` while they run.
    pub paused: Option<u64>,
    /// Requests sent and received.
    pub requests: RequestLog,
    /// Content of the node's store.
    pub records: Records,
    /// Own records that are waiting for a server.
    pub unsent: UnsentRecords,
    /// The latest changes to the routing table.
    pub changes: Changes,
    /// Results of direct queries to single peers.
    pub reports: PeerReports,
    /// Which peers held which key, round by round.
    pub copies: CopyHistory,
    pub crawls: Crawls,
    /// What only another program reports.
    pub program: ProgramReport,
}

impl State {
    /// Returns the state of a node that has just started.
    pub fn new(session: SessionInfo) -> Self {
        let position = Position::of_peer(&session.peer);
        Self {
            position,
            clock: None,
            listening: Vec::new(),
            quorum: Quorum::One,
            peers: Peers::new(session.peer),
            buckets: Buckets::default(),
            queries: Queries::default(),
            rule_set: None,
            snapshot_at: None,
            looked_at: Timestamp::default(),
            has_begun: false,
            has_arrived: false,
            has_bootstrapped: false,
            checked_by: None,
            tables: Tables::default(),
            mdns: Mdns::default(),
            notices: Notices::default(),
            keys: Keys::default(),
            paused: None,
            requests: RequestLog::default(),
            records: Records::default(),
            unsent: UnsentRecords::default(),
            changes: Changes::default(),
            reports: PeerReports::default(),
            copies: CopyHistory::default(),
            crawls: Crawls::default(),
            program: ProgramReport::default(),
            session,
        }
    }

    /// Returns the time of day at a moment of the session, if it is known.
    pub fn time_of_day(&self, at: Timestamp) -> Option<SystemTime> {
        let (then, time) = self.clock.or(self.session.started.map(|started| (Timestamp::default(), started)))?;
        if at >= then { time.checked_add(at.since(then)) } else { time.checked_sub(then.since(at)) }
    }

    /// Returns how many equal values or acknowledgments a success needs now.
    pub fn needed(&self) -> usize {
        self.quorum.of(NonZeroUsize::new(self.session.k).unwrap_or(NonZeroUsize::MIN)).get()
    }

    /// Returns the peer that does not add this node to its routing table, because this node's table contains no other
    /// peer.
    pub fn rejected_by(&self) -> Option<PeerId> {
        self.checked_by.filter(|by| self.contains_only(by) && self.peers.program_traits(by).checks_newcomers)
    }

    /// Returns whether the routing table contains no other peer.
    fn contains_only(&self, peer: &PeerId) -> bool {
        self.buckets.iter().all(|bucket| bucket.entries.iter().all(|entry| entry.peer == *peer))
    }

    /// Returns the peers that the next step will query, per query. They cannot be predicted with disjoint paths, or
    /// when a bootstrap starts its next lookup.
    pub fn next_asks(&self, now: Timestamp) -> Vec<(QueryId, Vec<PeerId>)> {
        if self.session.disjoint_paths {
            return Vec::new();
        }
        self.queries.running().map(|query| (query.id, query.next_asks(now))).collect()
    }
}

/// Replaces a value. Returns whether it has changed.
fn replace<T: PartialEq>(place: &mut T, new: T) -> bool {
    let differs = *place != new;
    *place = new;
    differs
}

/// Adds an item to a list that keeps only the latest `most`. Returns the one that was dropped for it.
fn push_latest<T>(list: &mut VecDeque<T>, item: T, most: usize) -> Option<T> {
    let dropped = if list.len() == most { list.pop_front() } else { None };
    list.push_back(item);
    dropped
}

/// Adds up the counts of equal items, most frequent first; ties are in their natural order.
fn most_frequent<T: Hash + Ord>(all: impl Iterator<Item = (T, usize)>) -> Vec<(T, usize)> {
    let mut counts: HashMap<T, usize> = HashMap::default();
    for (item, count) in all {
        *counts.entry(item).or_default() += count;
    }
    let mut sorted: Vec<(T, usize)> = counts.into_iter().collect();
    sorted.sort_by(|(a, many), (b, more)| more.cmp(many).then_with(|| a.cmp(b)));
    sorted
}
