//! State of the demo network: its nodes, what they hold, guests and network conditions. The demo network writes it; in
//! a replay, the player does.

mod by_position;
mod nodes;

pub use by_position::ByPosition;
pub use nodes::Nodes;

use std::{
    collections::{BTreeSet, HashMap, HashSet},
    ops::{Range, RangeInclusive},
    sync::Arc,
    time::Duration,
};

use super::{State, filter::occurs, guests::Guests};
use crate::{
    command::node_number,
    dht::{Caption, Key, Kind, NodeRoles, PeerId, Position},
};

/// Keys of a recording whose holders are kept.
const MAX_REPORTED: usize = 1_000;
/// Leading bits of a position by which running nodes are counted.
const COUNTED_BITS: u16 = 10;

/// The demo network; empty if there is none.
#[derive(Clone, Debug, Default)]
pub struct DemoNetwork {
    /// Number of nodes to start with.
    pub wanted: usize,
    /// Nodes by number, including stopped ones.
    pub nodes: Nodes,
    /// Number of the initial nodes started so far.
    pub started: usize,
    /// Whether the nodes' keys come from a seed that the user gave: anyone who knows the seed can derive them.
    pub seeded: bool,
    pub conditions: Conditions,
    pub guests: Guests,
    /// The caption that a recorded script shows.
    pub caption: Caption,
    roles: Arc<NodeRoles>,
    /// What the node whose page is open knows, as last reported.
    pub inside: Option<Arc<State>>,
    by_position: ByPosition,
    /// The number of nodes in each state.
    lives: [usize; 4],
    /// The number of running nodes for each value of the first bits of their positions.
    running: Vec<u32>,
    held: HashMap<(Holding, Key), Holders>,
    /// The nodes that know each provider of a key.
    providers: HashMap<(Key, PeerId), BTreeSet<usize>>,
    /// The nodes that publish a value for a key, the first one first.
    publishers: HashMap<Key, Vec<usize>>,
    /// The last node whose own value another publisher replaced.
    replaced: HashMap<Key, usize>,
    /// What all its holders took along when they stopped.
    lost: HashSet<(Holding, Key)>,
    /// Counts state changes, to tell which came first.
    happened: u64,
    /// The keys whose holders a recording reported.
    reported: HashSet<(Holding, Key)>,
}

/// The nodes that hold a value or a provider record of one key.
#[derive(Clone, Debug, Default)]
struct Holders {
    by: BTreeSet<usize>,
    /// `DemoNetwork::happened` when the first of them got it.
    since: u64,
}

#[derive(Clone, Debug)]
pub struct DemoNode {
    pub peer: PeerId,
    pub position: Position,
    pub life: Life,
    pub role: Role,
    /// Whether it only sends requests: no table should have it.
    pub is_client: bool,
    /// Its side of a partition: nodes reach only others on the same side. 0 without a partition.
    pub side: u32,
    /// Number of connected peers.
    pub connections: usize,
    /// Number of routing table entries.
    pub table: usize,
    /// Number of keys in its store, for values and provider records together.
    pub holds: usize,
    /// Number of requests received.
    pub served: u64,
    /// `DemoNetwork::happened` when it last started.
    began: u64,
    /// Its ID in base58.
    text: String,
}

impl Extend<DemoNode> for DemoNetwork {
    /// Adds nodes with the next numbers.
    fn extend<T: IntoIterator<Item = DemoNode>>(&mut self, nodes: T) {
        let first = self.nodes.len();
        for node in nodes {
            self.lives[node.life as usize] += 1;
            self.nodes.push(node);
        }
        let new = first..self.nodes.len();
        self.by_position.extend(new.map(|number| (self.nodes[number].position, number)));
    }
}

impl DemoNode {
    /// Returns whether lookups should find it, and what it stores.
    pub fn is_honest_server(&self) -> bool {
        self.role == Role::Honest && !self.is_client
    }

    /// Returns the word for a node that is no honest server. It says more than that the node runs.
    pub fn oddity(&self) -> Option<&'static str> {
        match self.role {
            Role::Sybil if self.life == Life::Alive => Some("sybil"),
            Role::Liar if self.life == Life::Alive => Some("liar"),
            role => (role == Role::Unreachable || self.is_client).then_some("client"),
        }
    }

    /// Returns whether the filter occurs in its name, ID or status.
    pub fn matches(&self, number: usize, filter: &str) -> bool {
        let texts =
            [&self.text, &format!("n{number}"), self.life.text(), self.life.word(), self.oddity().unwrap_or_default()];
        texts.into_iter().any(|text| occurs(filter, text))
    }

    /// Returns a node that waits to be started.
    pub fn of(peer: PeerId) -> Self {
        Self {
            peer,
            position: Position::of_peer(&peer),
            life: Life::Waiting,
            role: Role::Honest,
            is_client: false,
            side: 0,
            connections: 0,
            table: 0,
            holds: 0,
            served: 0,
            began: 0,
            text: peer.to_base58(),
        }
    }
}

kadscope_tap::enum_with_words! {
    pub enum Life(word, text) {
        Alive = "alive" => "running",
        /// Killed silently: its connections stay open, but carry no data.
        Silent = "silent" => "silent",
        Dead = "dead" => "stopped",
        /// To be started, for the first time or again.
        Waiting = "waiting" => "waiting",
    }
}

/// How a node behaves towards others.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Role {
    Honest,
    /// It keeps nothing, returns nothing, and names only other liars and sybils.
    Liar,
    /// The same, but it was started to hide a key.
    Sybil,
    /// It cannot be dialed, and no table has it.
    Unreachable,
}

/// What a node can hold for a key.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Holding {
    Value,
    /// A provider record.
    Provider,
}

impl Holding {
    /// Returns what other nodes can hold for the key of such a query.
    pub fn of(kind: Kind) -> Self {
        match kind {
            Kind::Provide | Kind::Providers | Kind::ProviderCopies | Kind::Reprovide => Self::Provider,
            Kind::Get
            | Kind::Put
            | Kind::Copies
            | Kind::Closest
            | Kind::Bootstrap
            | Kind::Republish
            | Kind::Replicate => Self::Value,
        }
    }
}

/// Network conditions between the nodes.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Conditions {
    /// One-way delay.
    pub latency: Duration,
    /// Percentage of writes that are lost and sent again.
    pub loss: u8,
    /// Nodes that leave per minute; as many join.
    pub churn: u32,
    /// Number of sides of a partition; 0 without one.
    pub sides: u32,
}

impl DemoNetwork {
    /// Returns a demo network of `wanted` nodes, none of them started yet.
    pub fn of(wanted: usize) -> Self {
        Self { wanted, ..Self::default() }
    }

    /// Sets which nodes lie; all others are honest.
    pub fn set_roles(&mut self, roles: &Arc<NodeRoles>) {
        let former = std::mem::replace(&mut self.roles, Arc::clone(roles));
        let mut set = |numbers: &[usize], role| {
            for number in numbers {
                if let Some(node) = self.nodes.get_mut(*number) {
                    node.is_client &= node.role != Role::Unreachable; // if it sleeps, it cannot report that
                    node.role = role;
                }
            }
        };
        set(&former.liars, Role::Honest);
        set(&former.sybils, Role::Honest);
        set(&former.unreachable, Role::Honest);
        set(&roles.liars, Role::Liar);
        set(&roles.sybils, Role::Sybil);
        set(&roles.unreachable, Role::Unreachable);
    }

    /// Returns the numbers of the running sybils.
    pub fn sybils(&self) -> impl Iterator<Item = usize> {
        self.roles.sybils.iter().copied().filter(|number| {
            self.nodes.get(*number).is_some_and(|node| matches!(node.life, Life::Alive | Life::Waiting))
        })
    }

    /// Returns which nodes lie.
    pub fn roles(&self) -> &Arc<NodeRoles> {
        &self.roles
    }

    /// Adds the node with the next number, not started yet.
    pub fn push(&mut self, peer: PeerId) {
        self.extend([DemoNode::of(peer)]);
    }

    /// Sets the ID of a node that was added before its ID was known, or that belongs to the next session of a recording.
    pub fn rename(&mut self, number: usize, peer: PeerId) {
        if self.nodes.get(number).is_none_or(|node| node.peer == peer) {
            return;
        }
        self.set_life(number, Life::Dead); // the former node holds nothing any more
        let former = std::mem::replace(&mut self.nodes[number], DemoNode::of(peer));
        self.lives[former.life as usize] -= 1;
        self.lives[Life::Waiting as usize] += 1;
        self.by_position.remove(&former.position);
        self.by_position.extend([(Position::of_peer(&peer), number)]);
    }

    /// Records whether a node runs. If it does not, it has no connections, routing table or store.
    pub fn set_life(&mut self, number: usize, life: Life) {
        let Some(node) = self.nodes.get_mut(number) else { return };
        self.happened += u64::from(life != node.life);
        self.lives[node.life as usize] -= 1;
        self.lives[life as usize] += 1;
        self.running.resize(1 << COUNTED_BITS, 0);
        let near = &mut self.running[usize::from(node.position.leading(COUNTED_BITS))];
        *near = *near + u32::from(life == Life::Alive) - u32::from(node.life == Life::Alive);
        node.life = life;
        if life == Life::Alive {
            node.began = self.happened;
            return; // keep what it has reported meanwhile: it starts with a full table
        }
        (node.connections, node.table, node.is_client) = (0, 0, false);
        self.guests.parted_from_all(number);
        if std::mem::take(&mut node.holds) > 0 {
            self.held.retain(|what, holders| {
                if holders.by.remove(&number) && holders.by.is_empty() {
                    self.lost.insert(what.clone());
                }
                !holders.by.is_empty()
            });
            self.providers.retain(|_, by| {
                by.remove(&number);
                !by.is_empty()
            });
            self.publishers.retain(|_, by| {
                by.retain(|publisher| *publisher != number);
                !by.is_empty()
            });
        }
    }

    /// Records that a node waiting to be started never will be.
    pub fn cancel_start(&mut self, number: usize) {
        if self.nodes.get(number).is_some_and(|node| node.life == Life::Waiting) {
            self.set_life(number, Life::Dead);
        }
    }

    /// Counts the sides of a partition, from the nodes that run.
    pub fn count_sides(&mut self) {
        let sides: BTreeSet<u32> = self.living().map(|(_, node)| node.side).collect();
        self.conditions.sides = u32::try_from(sides.len()).unwrap_or(u32::MAX);
    }

    /// Records whether a node holds something for a key. Ignores nodes that do not run: they may still report while
    /// they stop.
    pub fn holds(&mut self, number: usize, what: Holding, key: &Key, yes: bool) {
        let Some(node) = self.nodes.get_mut(number).filter(|node| node.life == Life::Alive) else { return };
        if yes {
            self.lost.remove(&(what, key.clone()));
            let first = || {
                self.happened += 1;
                Holders { since: self.happened, ..Holders::default() }
            };
            let holders = self.held.entry((what, key.clone())).or_insert_with(first);
            node.holds += usize::from(holders.by.insert(number));
        } else if let Some(holders) = self.held.get_mut(&(what, key.clone())) {
            node.holds -= usize::from(holders.by.remove(&number));
            if holders.by.is_empty() {
                self.held.remove(&(what, key.clone()));
            }
        }
    }

    /// Records whether a node knows a provider of a key.
    pub fn knows_provider(&mut self, number: usize, key: &Key, provider: PeerId, yes: bool) {
        if !self.is_running(number) {
            return;
        }
        let known = self.providers.entry((key.clone(), provider)).or_default();
        _ = if yes { known.insert(number) } else { known.remove(&number) };
        if known.is_empty() {
            self.providers.remove(&(key.clone(), provider));
        }
        let is_any = yes || self.providers.iter().any(|((of, _), by)| of == key && by.contains(&number));
        self.holds(number, Holding::Provider, key, is_any);
    }

    /// Returns the numbers of the running nodes that know this provider of a key.
    pub fn knowing(&self, key: &Key, provider: &PeerId) -> impl Iterator<Item = usize> {
        self.providers.get(&(key.clone(), *provider)).into_iter().flatten().copied()
    }

    /// Records whether a node publishes a value for a key.
    pub fn publishes(&mut self, number: usize, key: &Key, yes: bool) {
        let is_running = self.is_running(number);
        match self.publishers.get_mut(key) {
            Some(by) if !yes => {
                by.retain(|publisher| *publisher != number);
                if by.is_empty() {
                    self.publishers.remove(key);
                }
            }
            Some(by) if !by.contains(&number) && is_running => by.push(number),
            None if yes && is_running => _ = self.publishers.insert(key.clone(), vec![number]),
            _ => {}
        }
    }

    /// Returns the numbers of the running nodes that publish a value for a key, the first one first.
    pub fn publishers(&self, key: &Key) -> &[usize] {
        self.publishers.get(key).map_or(&[], Vec::as_slice)
    }

    /// Records that another publisher's value replaces that of a node.
    pub fn gives_way(&mut self, number: usize, key: &Key) {
        self.replaced.insert(key.clone(), number);
    }

    /// Returns the only publisher of a value, and the running node whose own value it has replaced.
    pub fn replaced(&self, key: &Key) -> Option<(usize, usize)> {
        let (&[publisher], &former) = (self.publishers(key), self.replaced.get(key)?) else { return None };
        (self.is_running(former) && publisher != former).then_some((publisher, former))
    }

    /// Returns the providers of a key that are known but have stopped.
    pub fn stopped_providers(&self, key: &Key) -> impl Iterator<Item = PeerId> {
        let providers = self.providers.keys().filter(move |(of, _)| of == key).map(|(_, provider)| *provider);
        providers.filter(|provider| self.number(provider).is_some_and(|number| self.nodes[number].life != Life::Alive))
    }

    /// Returns whether nodes held something for a key, and all of them have stopped.
    pub fn is_lost(&self, what: Holding, key: &Key) -> bool {
        self.lost.contains(&(what, key.clone()))
    }

    /// Replaces the holders of a key by those that the demo network reported.
    pub fn record_holders(&mut self, what: Holding, key: &Key, holders: &[PeerId]) {
        if self.reported.len() >= MAX_REPORTED {
            (self.reported, self.held) = Default::default(); // these belong to lookups of long ago
            self.nodes.iter_mut().for_each(|node| node.holds = 0);
        }
        for number in self.held.get(&(what, key.clone())).map(|holders| holders.by.clone()).unwrap_or_default() {
            self.holds(number, what, key, false);
        }
        let numbers: Vec<usize> = holders.iter().filter_map(|peer| self.number(peer)).collect();
        for number in numbers {
            self.holds(number, what, key, true);
        }
        self.reported.insert((what, key.clone()));
    }

    /// Returns whether a recording reported the holders of a key.
    pub fn knows_holders(&self, what: Holding, key: &Key) -> bool {
        self.reported.contains(&(what, key.clone()))
    }

    /// Returns the numbers of the running nodes that hold something for a key, without those that lie.
    pub fn holders(&self, what: Holding, key: &Key) -> impl Iterator<Item = usize> {
        let all = self.held.get(&(what, key.clone())).into_iter().flat_map(|holders| &holders.by).copied();
        all.filter(|number| matches!(self.nodes[*number].role, Role::Honest | Role::Unreachable))
    }

    /// Returns whether a node started after the first of the current holders got the key.
    pub fn began_later(&self, number: usize, what: Holding, key: &Key) -> bool {
        let held = self.held.get(&(what, key.clone()));
        held.is_some_and(|holders| self.nodes.get(number).is_some_and(|node| node.began > holders.since))
    }

    /// Returns the numbers of the running honest servers closest to a position, closest first: at most `most`, and not
    /// `without`.
    pub fn closest(&self, to: &Position, most: usize, without: Option<&PeerId>) -> Vec<usize> {
        let is_one = |number: &usize| {
            let node = &self.nodes[*number];
            node.life == Life::Alive && node.is_honest_server() && Some(&node.peer) != without
        };
        self.by_distance(*to, true, None).filter(is_one).take(most).collect()
    }

    /// Returns the numbers of all nodes by their distance to a position: the closest first, or the farthest. With `after`,
    /// begins after that node.
    pub fn by_distance(&self, to: Position, is_away: bool, after: Option<usize>) -> impl Iterator<Item = usize> {
        self.by_position.by_distance(to, is_away, after.map(|number| self.nodes[number].position))
    }

    /// Returns the number of nodes in a state.
    pub fn count(&self, life: Life) -> usize {
        self.lives[life as usize]
    }

    /// Returns how many running nodes share exactly `cpl` bits with a position.
    pub fn count_beside(&self, position: &Position, cpl: u16) -> usize {
        let there = self.by_position.beside(position, cpl);
        let bits = |place| self.nodes[self.by_position.number(place)].position.leading(COUNTED_BITS).into();
        match there.clone().next().map(bits).zip(there.clone().next_back().map(bits)) {
            // the nodes there are all that begin with these bits
            Some((first, last)) if cpl < COUNTED_BITS => {
                self.running[first..=last].iter().map(|count| *count as usize).sum()
            }
            _ => there.filter(|place| self.is_running(self.by_position.number(*place))).count(),
        }
    }

    /// Returns how many running nodes share each number of bits with a position, if any node with it has been started.
    pub fn counts_from(&self, position: &Position) -> impl Iterator<Item = (u16, usize)> {
        let has_started = |place: usize| self.nodes[self.by_position.number(place)].life != Life::Waiting;
        let depth = self.by_distance(*position, true, None).next();
        let depth = depth.map_or(0, |closest| self.nodes[closest].position.common_prefix(position) + 1);
        let shared = (0..depth).filter(move |cpl| self.by_position.beside(position, *cpl).any(has_started));
        shared.map(|cpl| (cpl, self.count_beside(position, cpl)))
    }

    /// Returns the nodes whose common prefix length with `center` is in a range, including those that are not running.
    pub fn nodes_in_subtrees(&self, center: &Position, cpls: &RangeInclusive<u16>) -> impl Iterator<Item = usize> {
        self.by_position.in_subtrees(center, cpls).into_iter().flatten().map(|place| self.by_position.number(place))
    }

    /// Returns the number of [`Self::nodes_in_subtrees`] without visiting them.
    pub fn count_in_subtrees(&self, center: &Position, cpls: &RangeInclusive<u16>) -> usize {
        self.by_position.in_subtrees(center, cpls).iter().map(Range::len).sum()
    }

    /// Returns how many of [`Self::nodes_in_subtrees`] are running.
    pub fn count_running_in_subtrees(&self, center: &Position, cpls: &RangeInclusive<u16>) -> usize {
        // The outer subtrees are large, and have counters. The nodes of the inner ones are few enough to be visited.
        let (first, last) = cpls.clone().into_inner();
        let outer: usize = (first..=last.min(COUNTED_BITS - 1)).map(|cpl| self.count_beside(center, cpl)).sum();
        let inner = first.max(COUNTED_BITS)..=last;
        outer + self.nodes_in_subtrees(center, &inner).filter(|index| self.is_running(*index)).count()
    }

    fn is_running(&self, number: usize) -> bool {
        self.nodes.get(number).is_some_and(|node| node.life == Life::Alive)
    }

    /// Returns the running nodes with their numbers.
    pub fn living(&self) -> impl DoubleEndedIterator<Item = (usize, &DemoNode)> {
        self.nodes.iter().enumerate().filter(|(_, node)| node.life == Life::Alive)
    }

    /// Returns a peer's node number, if it is a demo node.
    pub fn number(&self, peer: &PeerId) -> Option<usize> {
        if self.nodes.is_empty() {
            return None; // without the hash: a filter asks for every peer of a crawl
        }
        let number = self.by_position.number_at(&Position::of_peer(peer))?;
        (self.nodes[number].peer == *peer).then_some(number)
    }

    /// Returns a peer's node name, such as `n17`, if it is a demo node.
    pub fn name(&self, peer: &PeerId) -> Option<String> {
        self.number(peer).map(|number| format!("n{number}"))
    }

    /// Returns the node with this name; leading zeros are accepted (`n007`).
    pub fn node(&self, name: &str) -> Option<PeerId> {
        self.nodes.get(node_number(name)?).map(|node| node.peer)
    }

    /// Returns the nodes whose IDs end with `tail`.
    pub fn ending(&self, tail: &str) -> impl Iterator<Item = PeerId> {
        self.nodes.iter().filter(move |node| node.text.ends_with(tail)).map(|node| node.peer)
    }

    /// Returns whether there is a demo network.
    pub fn exists(&self) -> bool {
        self.wanted > 0
    }

    /// Returns whether some of the initial nodes have not been started yet.
    pub fn is_building(&self) -> bool {
        self.started < self.wanted
    }
}

#[cfg(test)]
mod tests {
    use libp2p::identity::Keypair;

    use super::*;

    fn peer(number: u8) -> PeerId {
        Keypair::ed25519_from_bytes([number; 32]).expect("32 bytes are a key").public().to_peer_id()
    }

    fn demo(nodes: u8) -> DemoNetwork {
        let mut demo = DemoNetwork::of(nodes.into());
        for number in 0..nodes {
            demo.push(peer(number));
            demo.set_life(number.into(), Life::Alive);
        }
        demo
    }

    #[test]
    fn closest_nodes_are_running_and_exclude_asker() {
        let mut demo = demo(60);
        let key = Position::of(b"key");
        let all = demo.closest(&key, 60, None);
        assert_eq!(all.len(), 60);
        assert!(
            all.windows(2)
                .all(|two| { demo.nodes[two[0]].position.distance(&key) < demo.nodes[two[1]].position.distance(&key) })
        );
        let asker = demo.nodes[all[1]].peer;
        demo.set_life(all[0], Life::Dead);
        demo.set_life(all[3], Life::Silent);
        assert_eq!(demo.closest(&key, 3, Some(&asker)), [all[2], all[4], all[5]]);
        assert_eq!(demo.closest(&key, 0, Some(&asker)), Vec::<usize>::new());
    }

    #[test]
    fn stopped_node_holds_nothing() {
        let (mut demo, key) = (demo(3), Key::new("a"));
        for number in 0..3 {
            demo.holds(number, Holding::Value, &key, true);
            demo.holds(number, Holding::Value, &key, true);
            assert_eq!(demo.nodes[number].holds, 1, "a copy that replaces another is one");
        }
        demo.set_life(1, Life::Dead);
        assert_eq!(demo.holders(Holding::Value, &key).collect::<Vec<_>>(), [0, 2]);
        demo.holds(0, Holding::Value, &key, false);
        demo.holds(0, Holding::Value, &key, false);
        demo.set_life(2, Life::Silent);
        demo.holds(2, Holding::Value, &key, true);
        assert_eq!(demo.holders(Holding::Value, &key).count(), 0);
        assert_eq!(demo.nodes[0].holds + demo.nodes[1].holds + demo.nodes[2].holds, 0);
        assert!(demo.held.is_empty(), "keys without holders are dropped");
    }

    #[test]
    fn nodes_know_providers_and_publishers() {
        let (mut demo, key) = (demo(3), Key::new("a"));
        for number in 0..3 {
            demo.set_life(number, Life::Alive);
        }
        for provider in [peer(7), peer(8)] {
            demo.knows_provider(1, &key, provider, true);
        }
        demo.knows_provider(1, &key, peer(7), false);
        assert_eq!(demo.holders(Holding::Provider, &key).collect::<Vec<_>>(), [1]);
        assert_eq!([7, 8].map(|number| demo.knowing(&key, &peer(number)).count()), [0, 1]);
        demo.knows_provider(1, &key, peer(8), false);
        assert_eq!(demo.holders(Holding::Provider, &key).count(), 0);

        for number in [2, 0] {
            demo.holds(number, Holding::Value, &key, true);
            demo.publishes(number, &key, true);
        }
        assert_eq!(demo.publishers(&key), [2, 0]);
        demo.set_life(2, Life::Dead);
        assert!(demo.publishers(&key) == [0] && !demo.is_lost(Holding::Value, &key));
        demo.set_life(0, Life::Dead);
        assert!(demo.publishers(&key).is_empty() && demo.is_lost(Holding::Value, &key));
    }

    #[test]
    fn renamed_node_holds_nothing() {
        let (mut demo, key) = (demo(2), Key::new("a"));
        demo.record_holders(Holding::Value, &key, &[demo.nodes[0].peer, demo.nodes[1].peer]);
        demo.rename(0, peer(9));
        demo.set_life(0, Life::Alive);
        assert_eq!(demo.holders(Holding::Value, &key).collect::<Vec<_>>(), [1]);
        demo.record_holders(Holding::Value, &key, &[peer(9)]);
        assert_eq!(demo.holders(Holding::Value, &key).collect::<Vec<_>>(), [0]);
    }
}
