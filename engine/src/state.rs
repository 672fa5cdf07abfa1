//! The observed state of a node and of the demo network. This is plain data, with no access to the runtime, the
//! terminal or the clock.
//!
//! [`State`] changes only when an event is passed to [`State::apply`]. The data behind each pane of the UI is in one of
//! the submodules.

mod apply;
pub mod crawl;
pub mod demo;
pub mod diagnosis;
pub mod filter;
mod find;
mod history;
mod inferred_requests;
pub mod log;
mod name_index;
mod names;
pub mod notices;
pub mod own;
pub mod peers;
pub mod previews;
pub mod queries;
pub mod records;
pub mod requests;
pub mod time_series;
pub mod traffic;

pub use apply::address_sort_key;
pub use demo::DemoNetwork;
pub use diagnosis::{firewall::FirewallDiagnosis, program::ProgramReport};
pub use find::{parse_command, resolve_peer_name};
pub use names::NameUse;
pub use notices::{Notice, Notices};
pub use peers::{Peer, PeerStatus, Peers, buckets::Buckets, mdns::MdnsState};
pub use queries::{
    Queries,
    keys::RecentKeys,
    lookup::{Lookup, ResponseAnomaly},
    query::{Deferral, FoundValue, Query},
};
pub use records::{Records, unsent::UnsentRecords};
pub use requests::RequestLog;

use std::{hash::Hash, net::IpAddr, num::NonZeroUsize, time::SystemTime};

use crate::{
    dht::{IdSpace, KEY_BITS, Kind, Multiaddr, PEER_TIMEOUT, PeerId, Position, QueryId, SessionInfo, Timestamp},
    event::{AddressCheck, MdnsOffReason, Quorum, SelectedNetwork},
};
use crawl::CrawlHistory;
pub use history::HistoryStart;
use kadscope_tap::internal::push_bounded;
use log::Log;
use peers::{addresses::AddressLog, changes::RoutingChangeLog, reports::PeerReports, tables::RemoteTables};
use previews::Previews;
use queries::{lookup::RuleSet, typed_keys::TypedKeys};
use records::{copies::CopyHistory, holders::Sightings, key_watch::KeyWatch};

/// A hash map with a fast hasher, for maps that are accessed on every event.
type HashMap<K, V> = std::collections::HashMap<K, V, foldhash::fast::RandomState>;

/// How many empty buckets are listed for a node that knows no peers, to show where peers will appear.
const LONE_BUCKETS: u16 = 4;

/// Everything that is known about one node.
#[derive(Clone, Debug)]
#[expect(clippy::struct_excessive_bools, reason = "the flags are independent")]
pub struct State {
    /// The settings that the node reported at startup. The mode is kept up to date.
    pub session: SessionInfo,
    /// A session timestamp and the matching wall-clock time. If present, this pair is used instead of the session's
    /// start time to convert timestamps, for example after the system clock has changed.
    pub wall_clock_anchor: Option<(Timestamp, SystemTime)>,
    /// One anchor for each earlier run of the node, taken at its end, oldest first. Each run needs its own, because
    /// timestamps may leave out the downtime between runs.
    pub earlier_anchors: Vec<(Timestamp, SystemTime)>,
    /// This node's position in the keyspace.
    pub position: Position,
    /// How many leading bits of a position matter. This is less than [`KEY_BITS`] if the session has short IDs.
    pub id_bits: u16,
    /// The addresses that the node listens on, starting with those that are most useful to other nodes.
    pub listen_addresses: Vec<Multiaddr>,
    pub lan_address: Option<IpAddr>,
    /// The latest verdicts on whether peers can dial this node's public addresses.
    pub reachability: Vec<AddressCheck>,
    /// The fingerprint of the swarm key, if the node belongs to a private network.
    pub swarm_key_fingerprint: Option<String>,
    /// This is `None` until a regular node has reported any bytes.
    pub traffic: Option<traffic::TrafficReport>,
    /// The network that was selected with `--network`.
    pub network: Option<SelectedNetwork>,
    /// Whether the network refuses values of the user's own choosing, as IPFS does.
    pub stores_only_signed_values: bool,
    /// The name that the user has given this node.
    pub name: Option<String>,
    /// How many matching values or acknowledgments a query needs to succeed.
    pub quorum: Quorum,
    pub peers: Peers,
    /// What has happened, in the order of time.
    pub log: Box<Log>,
    pub address_log: AddressLog,
    pub buckets: Buckets,
    /// The largest size that the routing table has reached, measured only while none of the user's queries is running.
    /// A peer that only visited briefly is subtracted when it leaves.
    ///
    /// Views base their layout on this rather than on the current size, so that the layout rarely changes.
    pub peak_table_size: usize,
    pub queries: Queries,
    /// The rules that the node's lookups are checked against. If `None`, they are derived from the session.
    pub rule_set: Option<RuleSet>,
    /// When the last snapshot of an already running node began. A query that is reported at exactly this time is part
    /// of the snapshot, so it actually started earlier.
    pub snapshot_at: Option<Timestamp>,
    /// The times from which notices and routing table changes have been collected. The oldest entries may have been
    /// discarded since, which [`State::history_start`] takes into account.
    pub observed_since: HistoryStart,
    /// When the session last switched to this node, as `be` does in a demo network.
    pub selected_at: Timestamp,
    /// Whether the node has reported its session since it was last selected.
    pub has_session: bool,
    /// Whether the node's snapshot has arrived since it was last selected.
    pub has_snapshot: bool,
    /// Whether a bootstrap has finished with at least one response.
    pub has_bootstrapped: bool,
    /// The peer that last requested the peers closest to this node, or `None` if the routing table contained any other
    /// peer at the time.
    ///
    /// Kubo before 0.30 tests a newcomer with such a request, and rejects it if the response lists no peers. See
    /// [`State::rejected_by`].
    pub newcomer_check_by: Option<PeerId>,
    /// The routing tables that other peers reported.
    pub remote_tables: RemoteTables,
    pub mdns: MdnsState,
    pub mdns_off_reason: Option<MdnsOffReason>,
    /// Whether a script started without waiting for peers. Snapshots omit this, because it matters only at the start.
    pub has_skipped_wait: bool,
    /// Whether the node is in another local network than its home.
    pub is_away: bool,
    pub notices: Notices,
    /// The keys that are offered for completion.
    pub known_keys: RecentKeys,
    pub typed_keys: TypedKeys,
    /// The number of steps since this node's queries were paused, or `None` if they are not paused.
    pub paused: Option<u64>,
    /// The requests that the node has sent and received.
    pub requests: RequestLog,
    /// The contents of the node's store.
    pub records: Records,
    /// The node's own records that will be sent once it finds a DHT server.
    pub unsent_records: UnsentRecords,
    /// The latest changes to the routing table.
    pub routing_changes: RoutingChangeLog,
    /// The results of direct requests to individual peers.
    pub peer_reports: PeerReports,
    /// The peers that held each key, in each round of `copies`.
    pub copy_history: CopyHistory,
    pub sightings: Sightings,
    pub key_watch: KeyWatch,
    pub previews: Previews,
    pub crawls: CrawlHistory,
    /// What an external program has reported about its node, such as its external addresses.
    pub program: ProgramReport,
}

impl State {
    /// Creates the state of a node that has just started.
    pub fn new(session: SessionInfo) -> Self {
        let position = Position::from_peer(&session.peer);
        Self {
            position,
            id_bits: KEY_BITS,
            wall_clock_anchor: None,
            earlier_anchors: Vec::new(),
            listen_addresses: Vec::new(),
            lan_address: None,
            reachability: Vec::new(),
            swarm_key_fingerprint: None,
            traffic: None,
            network: None,
            stores_only_signed_values: false,
            name: None,
            log: Box::new(Log::new(session.peer)),
            quorum: Quorum::One,
            peers: Peers::new(session.peer),
            address_log: AddressLog::default(),
            buckets: Buckets::default(),
            peak_table_size: 0,
            queries: Queries::default(),
            rule_set: None,
            snapshot_at: None,
            observed_since: HistoryStart::default(),
            selected_at: Timestamp::default(),
            has_session: false,
            has_snapshot: false,
            has_bootstrapped: false,
            newcomer_check_by: None,
            remote_tables: RemoteTables::default(),
            mdns: MdnsState::default(),
            mdns_off_reason: None,
            has_skipped_wait: false,
            is_away: false,
            notices: Notices::default(),
            known_keys: RecentKeys::default(),
            typed_keys: TypedKeys::default(),
            paused: None,
            requests: RequestLog::default(),
            records: Records::default(),
            unsent_records: UnsentRecords::default(),
            routing_changes: RoutingChangeLog::default(),
            peer_reports: PeerReports::default(),
            copy_history: CopyHistory::default(),
            sightings: Sightings::default(),
            key_watch: KeyWatch::default(),
            previews: Previews::default(),
            crawls: CrawlHistory::default(),
            program: ProgramReport::default(),
            session,
        }
    }

    /// Returns the ID space if the IDs are short enough to calculate with by hand, such as the 4-bit ID `0111`. Returns
    /// `None` for any width outside of [`IdSpace::BITS`].
    pub fn short_ids(&self) -> Option<IdSpace> {
        IdSpace::new(self.id_bits)
    }

    /// Returns whether this node knows no peers. This is always `false` for a demo node or an external program's node.
    pub fn is_alone(&self) -> bool {
        let knows_nobody = self.peers.is_empty() && self.buckets.entry_count() == 0;
        knows_nobody && !self.session.is_demo() && self.explain_empty_program_table().is_none()
    }

    /// Returns whether the routing table is about to grow, because the node has yet to finish its first join.
    pub fn is_joining(&self, now: Timestamp) -> bool {
        let is_running = self.queries.running().any(|query| query.kind == Kind::Bootstrap);
        let has_tried = self.queries.iter().any(|query| query.kind == Kind::Bootstrap);
        // kad starts half a second after the first insertion. A demo node starts with a full table.
        let is_new = now.since(self.records.schedule.started_at) < PEER_TIMEOUT && self.buckets.entry_count() > 0;
        let is_due = is_new && !has_tried && !self.session.is_demo() && self.session.program.is_none();
        !self.has_bootstrapped && (is_running || is_due)
    }

    /// Returns how many buckets to list: all of them if IDs are short, and otherwise those up to the bucket of the
    /// closest peer. A node that is alone lists a few empty buckets.
    pub fn bucket_count(&self) -> u16 {
        if self.is_alone() {
            return LONE_BUCKETS;
        }
        self.buckets.depth().max(self.short_ids().map_or(0, IdSpace::bits))
    }

    /// Converts a session timestamp to wall-clock time, if the wall-clock time is known.
    pub fn wall_clock_at(&self, at: Timestamp) -> Option<SystemTime> {
        let session_start = self.session.started.map(|started| (Timestamp::default(), started));
        let earlier = self.earlier_anchors.get(self.earlier_anchors.partition_point(|(end, _)| *end <= at));
        let (anchor, anchor_time) = earlier.copied().or(self.wall_clock_anchor).or(session_start)?;
        if at >= anchor { anchor_time.checked_add(at.since(anchor)) } else { anchor_time.checked_sub(anchor.since(at)) }
    }

    /// Returns the number of matching values or acknowledgments that the current quorum requires.
    pub fn quorum_size(&self) -> usize {
        let replication_factor = NonZeroUsize::new(self.session.k).unwrap_or(NonZeroUsize::MIN);
        self.quorum.required_count(replication_factor).get()
    }

    /// Returns the peer, if any, that refuses to add this node to its routing table because this node knows no other
    /// peer.
    pub fn rejected_by(&self) -> Option<PeerId> {
        self.newcomer_check_by.filter(|peer| self.table_contains_only(peer) && self.peers.quirks(peer).checks_new_peers)
    }

    /// Returns whether the routing table contains no peer other than `peer`.
    fn table_contains_only(&self, peer: &PeerId) -> bool {
        self.buckets.iter().flat_map(|bucket| &bucket.entries).all(|entry| entry.peer == *peer)
    }

    /// Predicts which peers each running query will send a request to in the next step.
    ///
    /// No prediction is possible with disjoint paths, or when a bootstrap is about to start its next lookup.
    pub fn next_recipients(&self, now: Timestamp) -> Vec<(QueryId, Vec<PeerId>)> {
        if self.session.disjoint_paths {
            return Vec::new();
        }
        self.queries.running().map(|query| (query.id, query.next_recipients(now))).collect()
    }
}

/// Stores `value` in `slot`, and returns whether it differs from the previous value.
fn set_if_changed<T: PartialEq>(slot: &mut T, value: T) -> bool {
    let has_changed = *slot != value;
    *slot = value;
    has_changed
}

/// Sums the counts of equal items, and returns the totals in descending order. Ties are ordered by item.
pub fn rank_by_count<T: Hash + Ord>(counts: impl Iterator<Item = (T, usize)>) -> Vec<(T, usize)> {
    let mut totals: HashMap<T, usize> = HashMap::default();
    for (item, count) in counts {
        *totals.entry(item).or_default() += count;
    }

    let mut sorted: Vec<(T, usize)> = totals.into_iter().collect();
    sorted.sort_by(|(a, a_total), (b, b_total)| b_total.cmp(a_total).then_with(|| a.cmp(b)));
    sorted
}
