//! The state of the demo network: its nodes and their records, guests, and network conditions.
//!
//! A live demo network updates this state directly. During a replay, the player does.

mod copies;
pub mod guests;
mod nodes;
mod position_index;

pub use copies::{CopyId, DemoCopy};
pub use nodes::DemoNodes;
pub use position_index::{DistanceOrder, Halves, PositionIndex};

use std::{
    collections::{BTreeMap, BTreeSet, HashMap, HashSet},
    mem,
    ops::{Range, RangeInclusive},
    sync::Arc,
    time::Duration,
};

use super::{
    State,
    filter::{matches_filter, matches_word_start},
    previews::Preview,
};
use crate::{
    command::{NodeSelector, parse_node_number},
    dht::{IdSpace, KEY_BITS, Key, PeerId, Position, Timestamp, short_id},
    event::{Caption, GroundTruth, NetworkFaults, NodeIndex, NodeRoles, RecordKind},
    format::Message,
};
use guests::Guests;

/// The limit on keys whose holders are retained from a recording.
const MAX_REPORTED_KEYS: usize = 1_000;
/// The length in bits of the position prefixes for which nodes are counted.
const COUNTER_PREFIX_BITS: u16 = 10;

/// The state of the demo network. The default value means that there is no demo network.
#[derive(Clone, Debug, Default)]
pub struct DemoNetwork {
    /// The number of nodes that the network starts with.
    pub initial_size: usize,
    /// All nodes, including stopped ones.
    pub nodes: DemoNodes,
    /// How many of the initial nodes have been started so far.
    pub started_count: usize,
    /// Whether the node keys derive from a seed that the user chose. Anyone who knows the seed can compute them.
    pub has_user_seed: bool,
    /// The space of the IDs, if the user has chosen them. Nodes are then named by their IDs.
    pub ids: Option<IdSpace>,
    /// Whether the user has written them in decimal.
    pub has_decimal_ids: bool,
    pub conditions: NetworkConditions,
    pub guests: Guests,
    /// The nodes of a viewer with several sources. Like demo nodes, they are known beside the one that is shown.
    pub own: Arc<super::own::OwnNodes>,
    /// The caption that a recorded script is showing.
    pub caption: Caption,
    /// The last reported state of the node that is being inspected.
    pub inspected_state: Option<Arc<State>>,
    roles: Arc<NodeRoles>,
    faults: Option<Arc<NetworkFaults>>,
    position_index: PositionIndex,
    /// The number of nodes in each [`LifecycleState`] state.
    state_counts: [usize; LifecycleState::ALL.len()],
    /// The number of nodes in each state, per position prefix of [`COUNTER_PREFIX_BITS`] bits.
    counts_by_prefix: Vec<[u32; LifecycleState::ALL.len()]>,
    holders: HashMap<(RecordKind, Key), Holders>,
    /// For each key and provider, the nodes that store the provider record, and when it expires there.
    provider_holders: HashMap<(Key, PeerId), BTreeMap<NodeIndex, Option<Timestamp>>>,
    /// For each key, the nodes that publish a value, in the order in which they began.
    publishers: HashMap<Key, Vec<NodeIndex>>,
    /// For each key, the last node whose own value was overwritten by another publisher.
    displaced_publishers: HashMap<Key, NodeIndex>,
    /// The records that disappeared because all their holders stopped.
    lost_records: HashSet<(RecordKind, Key)>,
    /// The records whose holders a recording has reported.
    reported_records: HashSet<(RecordKind, Key)>,
    /// The record whose every change a recording reports.
    followed_record: Option<(RecordKind, Key)>,
    /// A counter that orders node starts relative to the creation of records.
    logical_clock: u64,
}

/// The nodes that hold a value or a provider record for one key.
#[derive(Clone, Debug)]
struct Holders {
    nodes: BTreeMap<NodeIndex, HeldCopy>,
    /// The fingerprint of the value that was published last.
    latest_value: Option<u32>,
    /// When a different value was last published, or a node began or ceased to provide the key.
    changed_at: Option<Timestamp>,
    /// The logical time at which the first of the nodes received the record.
    first_stored_at: u64,
}

/// What is known about one node's copy of a value.
#[derive(Clone, Debug, Default)]
struct HeldCopy {
    expires_at: Option<Timestamp>,
    fingerprint: Option<u32>,
    /// Copies of the same value share their text.
    preview: Option<Preview>,
    /// The logical time at which the value came from its publisher.
    published_at: u64,
}

/// One node of the demo network.
#[derive(Clone, Debug)]
pub struct DemoNode {
    pub peer: PeerId,
    pub position: Position,
    pub state: LifecycleState,
    pub role: NodeRole,
    /// Whether the node only sends requests. Clients should not appear in any routing table.
    pub is_client: bool,
    /// The node's side of a network partition, or 0 if there is none. Only nodes on the same side can communicate.
    pub partition: u32,
    /// The number of connected peers.
    pub connection_count: usize,
    /// The number of routing table entries.
    pub table_size: usize,
    /// The number of keys in the store, counting both values and provider records.
    pub record_count: usize,
    /// The number of requests received.
    pub requests_served: u64,
    /// The logical time at which the node last started.
    started_at: u64,
    /// The peer ID in base58.
    base58_id: String,
}

impl DemoNode {
    /// Creates a node that is waiting to be started.
    pub fn new(peer: PeerId) -> Self {
        Self {
            peer,
            position: Position::from_peer(&peer),
            state: LifecycleState::Waiting,
            role: NodeRole::Honest,
            is_client: false,
            partition: 0,
            connection_count: 0,
            table_size: 0,
            record_count: 0,
            requests_served: 0,
            started_at: 0,
            base58_id: peer.to_base58(),
        }
    }

    /// Returns whether lookups are expected to find this node and its records.
    pub fn is_honest_server(&self) -> bool {
        self.role == NodeRole::Honest && !self.is_client
    }

    /// Returns a label for a node that is not an honest server. Lists show it in place of the less informative state.
    pub fn role_label(&self) -> Option<&'static str> {
        match self.role {
            NodeRole::Sybil if self.state == LifecycleState::Running => Some("sybil"),
            NodeRole::Liar if self.state == LifecycleState::Running => Some("liar"),
            NodeRole::Unreachable => Some("client"),
            _ if self.is_client => Some("client"),
            _ => None,
        }
    }

    /// Returns whether `filter` matches the node's name, peer ID, state or role.
    pub fn matches_filter(&self, name: &str, filter: &str) -> bool {
        let role = self.role_label().unwrap_or_default();
        let reach = if self.role == NodeRole::Unreachable { "unreachable" } else { "" };
        let words = [self.state.text(), self.state.word(), role, reach];
        matches_filter(filter, &self.base58_id)
            || matches_filter(filter, name)
            || words.into_iter().any(|word| matches_word_start(filter, word))
    }
}

kadscope_tap::enum_with_words! {
    /// The lifecycle state of a demo node.
    pub enum LifecycleState(word, text) {
        Running = "alive" => "running",
        /// The node was killed silently. Its connections stay open but carry no data.
        Silent = "silent" => "silent",
        Stopped = "dead" => "stopped",
        /// The node is waiting to be started or restarted.
        Waiting = "waiting" => "waiting",
    }
}

/// How a node behaves toward its peers.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum NodeRole {
    Honest,
    /// The node stores and returns no records, and refers only to other liars and sybils.
    Liar,
    /// The node behaves like a liar, and was started in order to hide a key.
    Sybil,
    /// The node cannot be dialed, and is in no routing table.
    Unreachable,
}

/// The simulated network conditions between the nodes.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct NetworkConditions {
    /// The one-way delay.
    pub latency: Duration,
    /// The number of sides of a network partition, or 0 if there is none.
    pub partition_count: u32,
}

impl Extend<DemoNode> for DemoNetwork {
    /// Appends nodes, assigning them the next free indices.
    fn extend<T: IntoIterator<Item = DemoNode>>(&mut self, nodes: T) {
        let first_new = self.nodes.len();
        for node in nodes {
            self.count_node(&node.position, node.state);
            self.nodes.push(node);
        }
        let new_indices = NodeIndex::range(first_new..self.nodes.len());
        self.position_index.extend(new_indices.map(|index| (self.nodes[index].position, index)));
    }
}

impl DemoNetwork {
    /// Creates a network that will start with `initial_size` nodes. No nodes are added yet.
    pub fn new(initial_size: usize) -> Self {
        Self { initial_size, ..Self::default() }
    }

    /// Replaces the role assignments. Nodes that `roles` does not list are honest.
    pub fn set_roles(&mut self, roles: &Arc<NodeRoles>) {
        let previous = mem::replace(&mut self.roles, Arc::clone(roles));
        self.assign_role(&previous.liars, NodeRole::Honest);
        self.assign_role(&previous.sybils, NodeRole::Honest);
        self.assign_role(&previous.unreachable, NodeRole::Honest);

        self.assign_role(&roles.liars, NodeRole::Liar);
        self.assign_role(&roles.sybils, NodeRole::Sybil);
        self.assign_role(&roles.unreachable, NodeRole::Unreachable);
    }

    fn assign_role(&mut self, node_indices: &[NodeIndex], role: NodeRole) {
        for &index in node_indices {
            let Some(node) = self.nodes.get_mut(index) else { continue };
            if node.role == NodeRole::Unreachable {
                // A sleeping node cannot report that it is no longer a client.
                node.is_client = false;
            }
            node.role = role;
        }
    }

    /// Returns the indices of the sybils that are running or waiting to start.
    pub fn sybils(&self) -> impl Iterator<Item = NodeIndex> {
        self.roles.sybils.iter().copied().filter(|&index| {
            self.nodes
                .get(index)
                .is_some_and(|node| matches!(node.state, LifecycleState::Running | LifecycleState::Waiting))
        })
    }

    pub fn roles(&self) -> &Arc<NodeRoles> {
        &self.roles
    }

    /// Appends a node that is waiting to be started.
    pub fn push(&mut self, peer: PeerId) {
        self.extend([DemoNode::new(peer)]);
    }

    /// Replaces a node with a new one that has the given peer ID.
    ///
    /// This is needed when a node was added before its ID was known, and when a recording starts another session.
    pub fn replace_node(&mut self, node_index: NodeIndex, peer: PeerId) {
        if self.nodes.get(node_index).is_none_or(|node| node.peer == peer) {
            return;
        }
        // Stopping the previous node discards its records.
        self.set_state(node_index, LifecycleState::Stopped);

        let previous = mem::replace(&mut self.nodes[node_index], DemoNode::new(peer));
        self.uncount_node(&previous.position, previous.state);
        self.count_node(&Position::from_peer(&peer), LifecycleState::Waiting);
        self.position_index.remove(&previous.position);
        self.position_index.extend([(Position::from_peer(&peer), node_index)]);
    }

    /// Sets a node's lifecycle state. A node that is not running loses its connections, routing table and records.
    pub fn set_state(&mut self, node_index: NodeIndex, state: LifecycleState) {
        let Some(node) = self.nodes.get_mut(node_index) else { return };
        let previous_state = mem::replace(&mut node.state, state);
        if state != previous_state {
            self.logical_clock += 1;
        }
        let position = node.position;
        self.uncount_node(&position, previous_state);
        self.count_node(&position, state);

        let node = &mut self.nodes[node_index];
        if state == LifecycleState::Running {
            // The node starts with a full routing table and may have reported it already, so its counters are kept.
            node.started_at = self.logical_clock;
            return;
        }

        node.connection_count = 0;
        node.table_size = 0;
        node.is_client = false;
        self.guests.on_node_disconnected(node_index);
        if node.record_count > 0 {
            node.record_count = 0;
            self.discard_records(node_index);
        }
    }

    fn count_node(&mut self, position: &Position, state: LifecycleState) {
        self.counts_by_prefix.resize(1 << COUNTER_PREFIX_BITS, [0; LifecycleState::ALL.len()]);
        self.counts_by_prefix[usize::from(position.leading_bits(COUNTER_PREFIX_BITS))][state as usize] += 1;
        self.state_counts[state as usize] += 1;
    }

    fn uncount_node(&mut self, position: &Position, state: LifecycleState) {
        self.counts_by_prefix[usize::from(position.leading_bits(COUNTER_PREFIX_BITS))][state as usize] -= 1;
        self.state_counts[state as usize] -= 1;
    }

    /// Removes a stopped node from all sets of holders and publishers.
    fn discard_records(&mut self, node_index: NodeIndex) {
        self.holders.retain(|record, holders| {
            let was_holder = holders.nodes.remove(&node_index).is_some();
            if was_holder && holders.nodes.is_empty() {
                self.lost_records.insert(record.clone());
            }
            !holders.nodes.is_empty()
        });
        self.provider_holders.retain(|_, holders| {
            holders.remove(&node_index);
            !holders.is_empty()
        });
        self.publishers.retain(|_, publishers| {
            publishers.retain(|&publisher| publisher != node_index);
            !publishers.is_empty()
        });
    }

    /// Returns the faults that the network simulates, or `None` if it has never had any.
    pub fn faults(&self) -> Option<&Arc<NetworkFaults>> {
        self.faults.as_ref()
    }

    /// Replaces the simulated faults.
    pub fn set_faults(&mut self, faults: &Arc<NetworkFaults>) {
        let previous = self.faults.replace(Arc::clone(faults)).unwrap_or_default();
        if faults.partitions == previous.partitions {
            return;
        }

        for node_indices in &previous.partitions {
            self.assign_side(node_indices, 0);
        }
        for (side, node_indices) in (1..).zip(&faults.partitions) {
            self.assign_side(node_indices, side);
        }
        if faults.partitions.is_empty() {
            self.conditions.partition_count = 0;
        } else {
            self.recount_partitions();
        }
    }

    fn assign_side(&mut self, node_indices: &[NodeIndex], side: u32) {
        for &index in node_indices {
            if let Some(node) = self.nodes.get_mut(index) {
                node.partition = side;
            }
        }
    }

    /// Recounts the sides of the partition that have running nodes.
    pub fn recount_partitions(&mut self) {
        let sides: BTreeSet<u32> = self.running_nodes().map(|(_, node)| node.partition).collect();
        self.conditions.partition_count = u32::try_from(sides.len()).unwrap_or(u32::MAX);
    }

    /// Sets whether a node holds a record.
    ///
    /// Nodes that are not running are ignored, because their reports can still arrive while they shut down.
    pub fn set_holder(&mut self, node_index: NodeIndex, kind: RecordKind, key: &Key, is_held: bool) {
        let Some(node) = self.nodes.get_mut(node_index) else { return };
        if node.state != LifecycleState::Running {
            return;
        }

        let record = (kind, key.clone());
        if is_held {
            self.lost_records.remove(&record);
            let holders = self.holders.entry(record).or_insert_with(|| {
                self.logical_clock += 1;
                Holders {
                    nodes: BTreeMap::new(),
                    latest_value: None,
                    changed_at: None,
                    first_stored_at: self.logical_clock,
                }
            });
            holders.nodes.entry(node_index).or_insert_with(|| {
                node.record_count += 1;
                HeldCopy::default()
            });
        } else if let Some(holders) = self.holders.get_mut(&record) {
            if holders.nodes.remove(&node_index).is_some() {
                node.record_count -= 1;
            }
            if holders.nodes.is_empty() {
                self.holders.remove(&record);
            }
        }
    }

    /// Returns the [holders](Self::holders) whose value differs from that of `node`, or else from the most recently
    /// published one among them.
    pub fn dissenting_holders(&self, kind: RecordKind, key: &Key, node: Option<NodeIndex>) -> BTreeSet<NodeIndex> {
        let Some(Holders { nodes, .. }) = self.holders.get(&(kind, key.clone())) else { return BTreeSet::new() };
        let latest = self.holders(kind, key).map(|index| &nodes[&index]).max_by_key(|copy| copy.published_at);
        let fingerprint = node.and_then(|node| nodes.get(&node)).or(latest).and_then(|copy| copy.fingerprint);
        let differs = |index: &NodeIndex| nodes[index].fingerprint.is_some_and(|own| Some(own) != fingerprint);
        self.holders(kind, key).filter(differs).collect()
    }

    /// Returns whether the [holders](Self::holders) of a key have only values that a later one should have replaced.
    pub fn is_update_lost(&self, key: &Key) -> bool {
        let Some(holders) = self.holders.get(&(RecordKind::Value, key.clone())) else { return false };
        let mut values = self.holders(RecordKind::Value, key).map(|index| holders.nodes[&index].fingerprint).peekable();
        holders.latest_value.is_some() && values.peek().is_some() && values.all(|value| value != holders.latest_value)
    }

    /// Returns the beginning of a node's value.
    pub(super) fn value_preview(&self, node_index: NodeIndex, key: &Key) -> Option<Preview> {
        self.holders.get(&(RecordKind::Value, key.clone()))?.nodes.get(&node_index)?.preview.clone()
    }

    /// Returns when a node's copy of a value expires. The publisher's copy never does.
    pub fn value_expiry(&self, node_index: NodeIndex, key: &Key) -> Option<Timestamp> {
        self.holders.get(&(RecordKind::Value, key.clone()))?.nodes.get(&node_index)?.expires_at
    }

    /// Records that a node has stored or dropped a provider record.
    pub fn on_provider_record(
        &mut self,
        node_index: NodeIndex,
        key: &Key,
        provider: PeerId,
        is_held: bool,
        now: Timestamp,
    ) {
        let was_held = self.provider_holders(key, &provider).any(|holder| holder == node_index);
        self.set_provider_holder(node_index, key, provider, is_held);
        if was_held != is_held
            && self.nodes[node_index].peer == provider
            && let Some(holders) = self.holders.get_mut(&(RecordKind::Provider, key.clone()))
        {
            holders.changed_at = Some(now);
        }
    }

    /// Returns when a key last got a different value, or gained or lost a provider.
    pub fn changed_at(&self, kind: RecordKind, key: &Key) -> Option<Timestamp> {
        self.holders.get(&(kind, key.clone()))?.changed_at
    }

    /// Sets whether a node holds the record of one particular provider of a key.
    pub fn set_provider_holder(&mut self, node_index: NodeIndex, key: &Key, provider: PeerId, is_held: bool) {
        if !self.is_running(node_index) {
            return;
        }

        let holders = self.provider_holders.entry((key.clone(), provider)).or_default();
        if is_held {
            holders.entry(node_index).or_default();
        } else {
            holders.remove(&node_index);
        }
        if holders.is_empty() {
            self.provider_holders.remove(&(key.clone(), provider));
        }

        let holds_any = is_held || self.holds_any_provider(node_index, key);
        self.set_holder(node_index, RecordKind::Provider, key, holds_any);
    }

    fn holds_any_provider(&self, node_index: NodeIndex, key: &Key) -> bool {
        self.provider_holders
            .iter()
            .any(|((record_key, _), holders)| record_key == key && holders.contains_key(&node_index))
    }

    /// Returns the indices of the running nodes that hold the record of this provider.
    pub fn provider_holders(&self, key: &Key, provider: &PeerId) -> impl Iterator<Item = NodeIndex> {
        self.provider_holders.get(&(key.clone(), *provider)).into_iter().flat_map(BTreeMap::keys).copied()
    }

    /// Sets whether a node publishes a value for a key.
    pub fn set_publisher(&mut self, node_index: NodeIndex, key: &Key, is_publisher: bool) {
        if is_publisher {
            if self.is_running(node_index) && !self.publishers(key).contains(&node_index) {
                self.publishers.entry(key.clone()).or_default().push(node_index);
            }
        } else if let Some(publishers) = self.publishers.get_mut(key) {
            publishers.retain(|&publisher| publisher != node_index);
            if publishers.is_empty() {
                self.publishers.remove(key);
            }
        }
    }

    /// Returns the indices of the running nodes that publish a value for a key, earliest publisher first.
    pub fn publishers(&self, key: &Key) -> &[NodeIndex] {
        self.publishers.get(key).map_or(&[], Vec::as_slice)
    }

    /// Records that another publisher has overwritten a node's own value.
    pub fn on_value_overwritten(&mut self, node_index: NodeIndex, key: &Key) {
        self.displaced_publishers.insert(key.clone(), node_index);
    }

    /// Returns the sole publisher of a key and the running node whose value it overwrote, if both exist.
    pub fn displaced_publisher(&self, key: &Key) -> Option<(NodeIndex, NodeIndex)> {
        let &[publisher] = self.publishers(key) else { return None };
        let displaced = *self.displaced_publishers.get(key)?;
        (self.is_running(displaced) && publisher != displaced).then_some((publisher, displaced))
    }

    /// Returns the providers of a key whose record any running node holds.
    pub(super) fn providers(&self, key: &Key) -> impl Iterator<Item = PeerId> {
        self.provider_holders.keys().filter(move |(record_key, _)| record_key == key).map(|(_, provider)| *provider)
    }

    /// Returns the newest of the records that running nodes hold.
    pub fn newest_record(&self) -> Option<&(RecordKind, Key)> {
        self.holders.iter().max_by_key(|(_, holders)| holders.first_stored_at).map(|(record, _)| record)
    }

    /// Returns the providers of a key that have stopped, but whose records other nodes still hold.
    pub fn stopped_providers(&self, key: &Key) -> impl Iterator<Item = PeerId> {
        self.providers(key).filter(|provider| self.index_of(provider).is_some_and(|index| !self.is_running(index)))
    }

    /// Returns whether a record disappeared because all its holders stopped.
    pub fn is_lost(&self, kind: RecordKind, key: &Key) -> bool {
        self.lost_records.contains(&(kind, key.clone()))
    }

    /// Replaces the holders of a record with those that a recording reports.
    pub fn set_reported_holders(&mut self, kind: RecordKind, key: &Key, holders: &[PeerId]) {
        if self.reported_records.len() >= MAX_REPORTED_KEYS {
            // The earlier reports belong to lookups that ended long ago.
            self.reported_records = HashSet::new();
            self.holders = HashMap::new();
            self.followed_record = None;
            for node in self.nodes.iter_mut() {
                node.record_count = 0;
            }
        }

        let record = (kind, key.clone());
        let previous_holders = self.holders.get(&record).map_or_default(|holders| holders.nodes.clone());
        for index in previous_holders.into_keys() {
            self.set_holder(index, kind, key, holders.contains(&self.nodes[index].peer));
        }
        for peer in holders {
            if let Some(index) = self.index_of(peer) {
                self.set_holder(index, kind, key, true);
            }
        }
        self.reported_records.insert(record);
    }

    /// Returns whether a recording has reported the holders of a record.
    pub fn has_reported_holders(&self, kind: RecordKind, key: &Key) -> bool {
        self.reported_records.contains(&(kind, key.clone()))
    }

    /// Returns the indices of the running nodes that hold a record, excluding liars and sybils.
    pub fn holders(&self, kind: RecordKind, key: &Key) -> impl Iterator<Item = NodeIndex> {
        self.holders
            .get(&(kind, key.clone()))
            .into_iter()
            .flat_map(|holders| holders.nodes.keys())
            .copied()
            .filter(|&index| matches!(self.nodes[index].role, NodeRole::Honest | NodeRole::Unreachable))
    }

    /// Returns whether a node started after the record was first stored.
    pub fn started_after_record(&self, node_index: NodeIndex, kind: RecordKind, key: &Key) -> bool {
        let Some(holders) = self.holders.get(&(kind, key.clone())) else { return false };
        self.nodes.get(node_index).is_some_and(|node| node.started_at > holders.first_stored_at)
    }

    /// Returns the indices of up to `limit` running honest servers, closest to `target` first.
    pub fn closest(&self, target: &Position, limit: usize, exclude: Option<&PeerId>) -> Vec<NodeIndex> {
        let is_candidate = |&index: &NodeIndex| {
            let node = &self.nodes[index];
            node.state == LifecycleState::Running && node.is_honest_server() && Some(&node.peer) != exclude
        };
        self.by_distance(*target, DistanceOrder::ClosestFirst, None).filter(is_candidate).take(limit).collect()
    }

    /// Returns the indices of all nodes, ordered by their distance to `target`.
    ///
    /// If `after` is given, the iteration resumes after that node.
    pub fn by_distance(
        &self,
        target: Position,
        order: DistanceOrder,
        after: Option<NodeIndex>,
    ) -> impl Iterator<Item = NodeIndex> {
        let after = after.map(|index| self.nodes[index].position);
        self.position_index.by_distance(target, order, after)
    }

    /// Returns the number of nodes in a lifecycle state.
    pub fn count(&self, state: LifecycleState) -> usize {
        self.state_counts[state as usize]
    }

    /// Returns the number of running nodes whose common prefix length with `position` is exactly `cpl`.
    pub fn count_running_with_cpl(&self, position: &Position, cpl: u16) -> usize {
        self.count_with_cpl(LifecycleState::Running, position, cpl)
    }

    /// Returns the number of nodes in a state whose common prefix length with `position` is exactly `cpl`.
    pub fn count_with_cpl(&self, state: LifecycleState, position: &Position, cpl: u16) -> usize {
        let slots = self.position_index.with_cpl(position, cpl);
        if slots.is_empty() || cpl >= COUNTER_PREFIX_BITS {
            return slots.filter(|&slot| self.node_in_slot(slot).state == state).count();
        }

        // The subtree consists of whole counter prefixes, so its nodes need not be visited.
        let prefix_at = |slot| usize::from(self.node_in_slot(slot).position.leading_bits(COUNTER_PREFIX_BITS));
        let prefixes = prefix_at(slots.start)..=prefix_at(slots.end - 1);
        self.counts_by_prefix[prefixes].iter().map(|counts| counts[state as usize] as usize).sum()
    }

    /// Returns each common prefix length with `position`, together with its number of running nodes.
    ///
    /// Lengths for which no node has been started are skipped.
    pub fn running_counts_by_cpl(&self, position: &Position) -> impl Iterator<Item = (u16, usize)> {
        let has_started = |slot: usize| self.node_in_slot(slot).state != LifecycleState::Waiting;
        let closest = self.by_distance(*position, DistanceOrder::ClosestFirst, None).next();
        let depth = closest.map_or(0, |index| self.nodes[index].position.common_prefix(position) + 1);
        (0..depth)
            .filter(move |&cpl| self.position_index.with_cpl(position, cpl).any(has_started))
            .map(|cpl| (cpl, self.count_running_with_cpl(position, cpl)))
    }

    /// Returns the indices of all nodes, running or not, whose common prefix length with `center` is in `cpls`.
    pub fn nodes_in_subtrees(&self, center: &Position, cpls: &RangeInclusive<u16>) -> impl Iterator<Item = NodeIndex> {
        self.position_index
            .in_subtrees(center, cpls)
            .into_iter()
            .flatten()
            .map(|slot| self.position_index.node_index(slot))
    }

    /// Counts [`Self::nodes_in_subtrees`] without visiting them.
    pub fn count_in_subtrees(&self, center: &Position, cpls: &RangeInclusive<u16>) -> usize {
        self.position_index.in_subtrees(center, cpls).iter().map(Range::len).sum()
    }

    /// Returns how many of [`Self::nodes_in_subtrees`] are running.
    pub fn count_running_in_subtrees(&self, center: &Position, cpls: &RangeInclusive<u16>) -> usize {
        // The outer subtrees are large, but have counters. The inner ones are small enough to visit every node.
        let (first, last) = cpls.clone().into_inner();
        let outer_cpls = first..=last.min(COUNTER_PREFIX_BITS - 1);
        let inner_cpls = first.max(COUNTER_PREFIX_BITS)..=last;

        let outer_count: usize = outer_cpls.map(|cpl| self.count_running_with_cpl(center, cpl)).sum();
        let inner_count = self.nodes_in_subtrees(center, &inner_cpls).filter(|&index| self.is_running(index)).count();
        outer_count + inner_count
    }

    fn node_in_slot(&self, slot: usize) -> &DemoNode {
        &self.nodes[self.position_index.node_index(slot)]
    }

    pub fn is_running(&self, node_index: NodeIndex) -> bool {
        self.nodes.get(node_index).is_some_and(|node| node.state == LifecycleState::Running)
    }

    /// Returns the running nodes with their indices.
    pub fn running_nodes(&self) -> impl DoubleEndedIterator<Item = (NodeIndex, &DemoNode)> {
        self.nodes.enumerate().filter(|(_, node)| node.state == LifecycleState::Running)
    }

    /// Returns a peer's node index, if the peer is a demo node.
    pub fn index_of(&self, peer: &PeerId) -> Option<NodeIndex> {
        // Avoid hashing the ID if there is no demo network, because a filter calls this for every peer of a crawl.
        if self.nodes.is_empty() {
            return None;
        }
        self.index_at(&Position::from_peer(peer)).filter(|index| self.nodes[*index].peer == *peer)
    }

    /// Returns the index of the node at a position. Unlike [`Self::index_of`], this computes no hash.
    pub fn index_at(&self, position: &Position) -> Option<NodeIndex> {
        self.position_index.node_at(position)
    }

    /// Returns a peer's node name, such as `n17`, if the peer is a demo node.
    pub fn name(&self, peer: &PeerId) -> Option<String> {
        self.index_of(peer).map(|index| self.node_name(index))
    }

    /// Returns a name such as `n17`, or the bits of the node's ID if the user has chosen the IDs.
    pub fn node_name(&self, index: NodeIndex) -> String {
        self.ids.map_or_else(|| index.to_string(), |ids| ids.format(self.node_number(index)))
    }

    /// Returns the number by which commands refer to a node, as in `n7`: its ID if it has one, or else its index.
    pub fn node_number(&self, index: NodeIndex) -> usize {
        self.ids.map_or(index.0, |ids| ids.id_of(&self.nodes[index].position))
    }

    pub fn node_by_number(&self, number: usize) -> Option<NodeIndex> {
        match self.ids {
            Some(_) => self.nodes.indices().find(|index| self.node_number(*index) == number),
            None => (number < self.nodes.len()).then_some(NodeIndex(number)),
        }
    }

    pub fn selector_of(&self, peer: &PeerId) -> Option<NodeSelector> {
        let number = self.node_number(self.index_of(peer)?);
        Some(NodeSelector::Range { first: number, last: number })
    }

    /// Returns how many leading bits of a position matter.
    pub fn id_bits(&self) -> u16 {
        self.ids.map_or(KEY_BITS, IdSpace::bits)
    }

    /// Like [`Self::name`], but also names the temporary identities under which demo nodes send direct requests.
    pub fn label(&self, peer: &PeerId) -> Option<String> {
        self.name(peer).or_else(|| self.guests.is_probe_client(peer).then(|| "probe".to_owned()))
    }

    /// Like [`Self::node_name`], but says `n10` for `1010` if the user has given the IDs in decimal.
    pub fn shown_node_name(&self, index: NodeIndex) -> String {
        if self.has_decimal_ids { format!("n{}", self.node_number(index)) } else { self.node_name(index) }
    }

    /// Returns what panes, diagrams and their sentences call a peer.
    pub fn shown_name(&self, peer: &PeerId) -> String {
        self.index_of(peer).map_or_else(|| self.short_name(peer), |index| self.shown_node_name(index))
    }

    /// Returns what results call a peer: its [label](Self::label), or else the end of its peer ID.
    pub fn short_name(&self, peer: &PeerId) -> String {
        self.label(peer).unwrap_or_else(|| short_id(peer))
    }

    /// Returns the text of a message for the screen, where every demo node has its name.
    pub fn render(&self, message: &Message) -> String {
        message.with_names(|peer| self.label(peer))
    }

    /// Returns the text of a result for a script, which may match the peer IDs in its opening clause. With chosen
    /// IDs, a script matches those instead.
    pub fn render_for_script(&self, message: &Message) -> String {
        if self.ids.is_some() {
            return self.render(message);
        }
        message.with_names_after_opening(|peer| self.name(peer))
    }

    /// Adds the current faults to the ground truth of a query that `local_peer` has sent to `queried`.
    pub(crate) fn add_faults(
        &self,
        truth: &mut GroundTruth,
        local_peer: &PeerId,
        queried: impl Iterator<Item = PeerId>,
    ) {
        let involved: BTreeSet<PeerId> = truth.holders.iter().chain(&truth.closest).copied().chain(queried).collect();
        truth.cut_off = involved.into_iter().filter(|peer| self.are_partitioned(peer, local_peer)).collect();
        truth.loss_percent = self.faults().map_or(0, |faults| faults.loss_percent);
    }

    /// Counts the running nodes with a role, by their common prefix length with `center`.
    pub fn count_with_role(&self, role: NodeRole, center: &Position) -> Vec<usize> {
        let indices = match role {
            NodeRole::Honest => return count_by_cpl(self.nodes.iter(), role, center),
            NodeRole::Liar => &self.roles.liars,
            NodeRole::Sybil => &self.roles.sybils,
            NodeRole::Unreachable => &self.roles.unreachable,
        };
        count_by_cpl(indices.iter().filter_map(|index| self.nodes.get(*index)), role, center)
    }

    /// Counts the running honest nodes outside one side of a partition, by their common prefix length with `center`.
    pub fn count_cut_off(&self, side: u32, center: &Position) -> Vec<usize> {
        count_by_cpl(self.nodes.iter().filter(|node| node.partition != side), NodeRole::Honest, center)
    }

    /// Returns whether a partition separates two peers. Peers outside the demo network are never separated.
    pub fn are_partitioned(&self, one: &PeerId, other: &PeerId) -> bool {
        if self.conditions.partition_count == 0 {
            return false;
        }
        let side = |peer: &PeerId| self.index_of(peer).map(|index| self.nodes[index].partition);
        side(one).zip(side(other)).is_some_and(|(one, other)| one != other)
    }

    /// Returns the peer ID of the node with this name. Leading zeros are accepted, as in `n007`.
    pub fn peer_by_name(&self, name: &str) -> Option<PeerId> {
        self.node_by_number(parse_node_number(name, self.ids)?).map(|index| self.nodes[index].peer)
    }

    /// Returns the peer IDs that end with `suffix`.
    pub fn ids_with_suffix(&self, suffix: &str) -> impl Iterator<Item = PeerId> {
        self.nodes.iter().filter(move |node| node.base58_id.ends_with(suffix)).map(|node| node.peer)
    }

    /// Returns whether the session has a demo network.
    pub fn exists(&self) -> bool {
        self.initial_size > 0
    }

    /// Returns whether some of the initial nodes have not been started yet.
    pub fn is_starting(&self) -> bool {
        self.started_count < self.initial_size
    }
}

fn count_by_cpl<'a>(nodes: impl Iterator<Item = &'a DemoNode>, role: NodeRole, center: &Position) -> Vec<usize> {
    let mut counts = vec![0; usize::from(KEY_BITS) + 1];
    for node in nodes.filter(|node| node.state == LifecycleState::Running && node.role == role) {
        counts[usize::from(node.position.common_prefix(center))] += 1;
    }
    counts
}

#[cfg(test)]
mod tests {

    use super::*;
    use crate::{dht::StoredRecord, testing::peer};

    fn running_network(size: u8) -> DemoNetwork {
        let mut demo = DemoNetwork::new(size.into());
        for index in 0..size {
            demo.push(peer(index));
            demo.set_state(NodeIndex(index.into()), LifecycleState::Running);
        }
        demo
    }

    #[test]
    fn closest_skips_stopped_and_excluded_nodes() {
        let mut demo = running_network(60);
        let key = Position::from_preimage(b"key");
        let all = demo.closest(&key, 60, None);
        assert_eq!(all.len(), 60);
        let distances: Vec<_> = all.iter().map(|&index| demo.nodes[index].position.distance(&key)).collect();
        assert!(distances.is_sorted_by(|a, b| a < b), "not sorted by distance: {all:?}");

        let requester = demo.nodes[all[1]].peer;
        demo.set_state(all[0], LifecycleState::Stopped);
        demo.set_state(all[3], LifecycleState::Silent);
        assert_eq!(demo.closest(&key, 3, Some(&requester)), [all[2], all[4], all[5]]);
        assert_eq!(demo.closest(&key, 0, Some(&requester)), Vec::<NodeIndex>::new());
    }

    #[test]
    fn counts_by_prefix_follow_every_change() {
        let mut demo = running_network(60);
        for index in NodeIndex::range(0..30) {
            demo.set_state(index, LifecycleState::ALL[index.0 % LifecycleState::ALL.len()]);
        }
        demo.replace_node(NodeIndex(2), peer(99));

        let key = Position::from_preimage(b"key");
        for state in LifecycleState::ALL {
            for cpl in 0..12 {
                let in_state = demo.nodes.iter().filter(|node| node.state == state);
                let expected = in_state.filter(|node| node.position.common_prefix(&key) == cpl).count();
                assert_eq!(demo.count_with_cpl(state, &key, cpl), expected, "{state:?}, CPL {cpl}");
            }
        }
    }

    #[test]
    fn stopped_node_holds_nothing() {
        let mut demo = running_network(3);
        let key = Key::new("a");
        for index in NodeIndex::range(0..3) {
            demo.set_holder(index, RecordKind::Value, &key, true);
            demo.set_holder(index, RecordKind::Value, &key, true);
            assert_eq!(demo.nodes[index].record_count, 1, "storing a key twice counts once");
        }

        demo.set_state(NodeIndex(1), LifecycleState::Stopped);
        assert_eq!(demo.holders(RecordKind::Value, &key).collect::<Vec<_>>(), [0, 2].map(NodeIndex));

        demo.set_holder(NodeIndex::FIRST, RecordKind::Value, &key, false);
        demo.set_holder(NodeIndex::FIRST, RecordKind::Value, &key, false);
        demo.set_state(NodeIndex(2), LifecycleState::Silent);
        demo.set_holder(NodeIndex(2), RecordKind::Value, &key, true);
        assert_eq!(demo.holders(RecordKind::Value, &key).count(), 0);
        assert_eq!(
            demo.nodes[NodeIndex::FIRST].record_count
                + demo.nodes[NodeIndex(1)].record_count
                + demo.nodes[NodeIndex(2)].record_count,
            0
        );
        assert!(demo.holders.is_empty(), "keys without holders are dropped");
    }

    #[test]
    fn tracks_providers_and_publishers() {
        let mut demo = running_network(3);
        let key = Key::new("a");
        for index in NodeIndex::range(0..3) {
            demo.set_state(index, LifecycleState::Running);
        }
        for provider in [peer(7), peer(8)] {
            demo.set_provider_holder(NodeIndex(1), &key, provider, true);
        }
        demo.set_provider_holder(NodeIndex(1), &key, peer(7), false);
        assert_eq!(demo.holders(RecordKind::Provider, &key).collect::<Vec<_>>(), [1].map(NodeIndex));
        assert_eq!(demo.provider_holders(&key, &peer(7)).count(), 0);
        assert_eq!(demo.provider_holders(&key, &peer(8)).count(), 1);

        demo.set_provider_holder(NodeIndex(1), &key, peer(8), false);
        assert_eq!(demo.holders(RecordKind::Provider, &key).count(), 0);

        for index in [2, 0].map(NodeIndex) {
            demo.set_holder(index, RecordKind::Value, &key, true);
            demo.set_publisher(index, &key, true);
        }
        assert_eq!(demo.publishers(&key), [2, 0].map(NodeIndex));
        demo.set_state(NodeIndex(2), LifecycleState::Stopped);
        assert_eq!(demo.publishers(&key), [0].map(NodeIndex));
        assert!(!demo.is_lost(RecordKind::Value, &key));

        demo.set_state(NodeIndex::FIRST, LifecycleState::Stopped);
        assert!(demo.publishers(&key).is_empty());
        assert!(demo.is_lost(RecordKind::Value, &key));
    }

    #[test]
    fn last_value_from_a_publisher_outdates_the_others() {
        let mut demo = running_network(4);
        let key = Key::new("a");
        let guest = peer(9);
        // The last two are replicas, which say nothing about the order of the values.
        for (index, value, publisher, from) in [
            (0, "first", peer(0), None),
            (1, "second", peer(1), None),
            (2, "third", guest, Some(guest)),
            (2, "third", guest, Some(peer(8))),
            (3, "first", peer(0), Some(peer(8))),
        ] {
            let record = StoredRecord::new(key.clone(), value.len());
            let record = StoredRecord { value: Some(value.into()), publisher: Some(publisher), from, ..record };
            demo.on_value_stored(NodeIndex(index), &record, Timestamp(0));
        }
        assert_eq!(demo.dissenting_holders(RecordKind::Value, &key, None), [0, 1, 3].map(NodeIndex).into());

        demo.set_state(NodeIndex(2), LifecycleState::Stopped);
        assert_eq!(demo.dissenting_holders(RecordKind::Value, &key, None), [0, 3].map(NodeIndex).into());
    }

    #[test]
    fn replaced_node_holds_nothing() {
        let mut demo = running_network(2);
        let key = Key::new("a");
        demo.set_reported_holders(
            RecordKind::Value,
            &key,
            &[demo.nodes[NodeIndex::FIRST].peer, demo.nodes[NodeIndex(1)].peer],
        );
        demo.replace_node(NodeIndex::FIRST, peer(9));
        demo.set_state(NodeIndex::FIRST, LifecycleState::Running);
        assert_eq!(demo.holders(RecordKind::Value, &key).collect::<Vec<_>>(), [1].map(NodeIndex));
        demo.set_reported_holders(RecordKind::Value, &key, &[peer(9)]);
        assert_eq!(demo.holders(RecordKind::Value, &key).collect::<Vec<_>>(), [0].map(NodeIndex));
    }
}
