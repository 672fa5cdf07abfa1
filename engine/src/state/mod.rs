//! The observed state of a node and of the demo network. This is plain data, with no access to the runtime, the
//! terminal or the clock.
//!
//! [`State`] changes only when an event is passed to [`State::apply`]. The data behind each pane of the UI is in one of
//! the submodules.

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

/// A hash map with a fast hasher, for maps that are accessed on every event.
type HashMap<K, V> = std::collections::HashMap<K, V, foldhash::fast::RandomState>;

/// Everything that is known about one node.
#[derive(Clone, Debug)]
pub struct State {
    /// The settings that the node reported at startup. The mode is kept up to date.
    pub session: SessionInfo,
    /// A session timestamp and the matching wall-clock time, if the clock has been set since startup.
    pub clock: Option<(Timestamp, SystemTime)>,
    /// This node's position in the keyspace.
    pub position: Position,
    pub listening: Vec<Multiaddr>,
    /// How many matching values or acknowledgments a query needs to succeed.
    pub quorum: Quorum,
    pub peers: Peers,
    pub buckets: Buckets,
    pub queries: Queries,
    /// The rules that the node's lookups are checked against. If `None`, they are derived from the session.
    pub rule_set: Option<RuleSet>,
    /// When the last snapshot began. The queries in that snapshot started earlier.
    pub snapshot_at: Option<Timestamp>,
    /// When this node was last selected.
    pub looked_at: Timestamp,
    /// Whether the node has reported its session since it was last selected.
    pub has_begun: bool,
    /// Whether the node's snapshot has arrived since it was last selected.
    pub has_arrived: bool,
    /// Whether a bootstrap has finished with at least one response.
    pub has_bootstrapped: bool,
    /// The last peer that requested the peers closest to this node, provided that the routing table contained no other
    /// peer at the time.
    pub checked_by: Option<PeerId>,
    /// The routing tables that other peers reported.
    pub tables: Tables,
    pub mdns: Mdns,
    pub notices: Notices,
    /// The keys that are offered for completion.
    pub keys: Keys,
    /// The number of steps since this node's queries were paused, or `None` if they are not paused.
    pub paused: Option<u64>,
    /// The requests that the node has sent and received.
    pub requests: RequestLog,
    /// The contents of the node's store.
    pub records: Records,
    /// The node's own records that are waiting for a server to be sent to.
    pub unsent: UnsentRecords,
    /// The latest changes to the routing table.
    pub changes: Changes,
    /// The results of direct requests to individual peers.
    pub reports: PeerReports,
    /// The peers that held each key, in each round of `copies`.
    pub copies: CopyHistory,
    pub crawls: Crawls,
    /// The facts that only an external program reports.
    pub program: ProgramReport,
}

impl State {
    /// Creates the state of a node that has just started.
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

    /// Converts a session timestamp to wall-clock time, if the wall-clock time is known.
    pub fn time_of_day(&self, at: Timestamp) -> Option<SystemTime> {
        let session_start = self.session.started.map(|started| (Timestamp::default(), started));
        let (anchor, anchor_time) = self.clock.or(session_start)?;
        if at >= anchor { anchor_time.checked_add(at.since(anchor)) } else { anchor_time.checked_sub(anchor.since(at)) }
    }

    /// Returns the number of matching values or acknowledgments that the current quorum requires.
    pub fn needed(&self) -> usize {
        let replication_factor = NonZeroUsize::new(self.session.k).unwrap_or(NonZeroUsize::MIN);
        self.quorum.of(replication_factor).get()
    }

    /// Returns the peer, if any, that refuses to add this node to its routing table because this node knows no other
    /// peer.
    pub fn rejected_by(&self) -> Option<PeerId> {
        self.checked_by
            .filter(|peer| self.table_contains_only(peer) && self.peers.program_traits(peer).checks_newcomers)
    }

    /// Returns whether the routing table contains no peer other than `peer`.
    fn table_contains_only(&self, peer: &PeerId) -> bool {
        self.buckets.iter().flat_map(|bucket| &bucket.entries).all(|entry| entry.peer == *peer)
    }

    /// Predicts which peers each running query will send a request to in the next step.
    ///
    /// No prediction is possible with disjoint paths, or when a bootstrap is about to start its next lookup.
    pub fn next_asks(&self, now: Timestamp) -> Vec<(QueryId, Vec<PeerId>)> {
        if self.session.disjoint_paths {
            return Vec::new();
        }
        self.queries.running().map(|query| (query.id, query.next_asks(now))).collect()
    }
}

/// Stores `value` in `slot`, and returns whether it differs from the previous value.
fn replace<T: PartialEq>(slot: &mut T, value: T) -> bool {
    let has_changed = *slot != value;
    *slot = value;
    has_changed
}

/// Appends an item to a queue of at most `capacity` items. If the queue is full, removes and returns the oldest item.
fn push_latest<T>(queue: &mut VecDeque<T>, item: T, capacity: usize) -> Option<T> {
    let evicted = if queue.len() == capacity { queue.pop_front() } else { None };
    queue.push_back(item);
    evicted
}

/// Sums the counts of equal items, and returns the totals in descending order. Ties are ordered by item.
fn most_frequent<T: Hash + Ord>(counts: impl Iterator<Item = (T, usize)>) -> Vec<(T, usize)> {
    let mut totals: HashMap<T, usize> = HashMap::default();
    for (item, count) in counts {
        *totals.entry(item).or_default() += count;
    }

    let mut sorted: Vec<(T, usize)> = totals.into_iter().collect();
    sorted.sort_by(|(a, a_total), (b, b_total)| b_total.cmp(a_total).then_with(|| a.cmp(b)));
    sorted
}
