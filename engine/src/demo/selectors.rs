//! Resolves the node selectors of a command: names, ranges, peer IDs, random choices, and choices by key.

use std::collections::HashSet;

use super::{Network, follower::Target};
use crate::{
    command::{KeySelector, NodeSelector, format_key},
    dht::{IdSpace, Key, short_id, truncate_chars},
    event::{NodeIndex, RecordKind},
    format::list_names,
    state::demo::{DemoNetwork, DistanceOrder, LifecycleState, NodeRole},
};

/// Limit on the part of a key that an error message quotes.
const MAX_QUOTED_KEY_CHARS: usize = 60;
/// Limit on the ranges in a list of node names. Further nodes are only counted.
const MAX_LISTED_RANGES: usize = 6;
const MAX_LISTED_IDS: usize = 10;

/// The result of a command whose selectors match no node, which only `0%` can do.
pub(super) const NOTHING_SELECTED: &str = "0% selects no nodes, so nothing changed";

/// How many nodes a selector takes from its candidates.
#[derive(Clone, Copy)]
enum Amount {
    Count(usize),
    Percent(u8),
}

impl Amount {
    /// Returns the number of nodes to take from `total` candidates.
    fn resolve(self, total: usize) -> usize {
        match self {
            Self::Count(count) => count,
            Self::Percent(0) => 0,
            // Requiring at least one node makes it an error if there are no candidates.
            Self::Percent(percent) => (total * usize::from(percent)).div_ceil(100).max(1),
        }
    }

    /// Returns how many candidates must be listed to resolve this amount. A percentage depends on all of them.
    fn candidate_limit(self) -> usize {
        match self {
            Self::Count(count) => count,
            Self::Percent(_) => usize::MAX,
        }
    }
}

/// The words that describe a group of nodes in an error message, as in "only 2 other nodes are running".
#[derive(Clone, Copy)]
struct GroupDescription {
    noun: &'static str,
    singular_verb: &'static str,
    plural_verb: &'static str,
}

impl GroupDescription {
    const RUNNING: Self = Self { noun: "other node", singular_verb: "is running", plural_verb: "are running" };
    const STOPPED: Self = Self { noun: "node", singular_verb: "is stopped", plural_verb: "are stopped" };
    const VALUE_HOLDERS: Self = Self { noun: "other node", singular_verb: "holds", plural_verb: "hold" };
    const PROVIDER_HOLDERS: Self =
        Self { noun: "other node", singular_verb: "knows a provider of", plural_verb: "know a provider of" };
    const NON_HOLDERS: Self = Self { noun: "other running node", singular_verb: "lacks", plural_verb: "lack" };

    /// Returns a message that says that the group has only `count` nodes.
    fn format_shortage(self, count: usize) -> String {
        let Self { noun, singular_verb, plural_verb } = self;
        match count {
            0 => format!("no {noun} {singular_verb}"),
            1 => format!("only 1 {noun} {singular_verb}"),
            _ => format!("only {count} {noun}s {plural_verb}"),
        }
    }

    /// Like [`Self::format_shortage`], with `key` as the object of the verb.
    fn format_shortage_for_key(self, count: usize, key: &Key, ids: Option<IdSpace>) -> String {
        format!("{} {}", self.format_shortage(count), truncate_chars(&format_key(key, ids), MAX_QUOTED_KEY_CHARS))
    }
}

/// The nodes from which `random:` selects.
struct Candidates {
    node_indices: Vec<NodeIndex>,
    description: GroupDescription,
}

impl Network {
    /// Returns the indices of the selected nodes in the order of the selectors, without duplicates.
    pub(super) fn resolve_nodes(&mut self, selectors: &[NodeSelector]) -> Result<Vec<NodeIndex>, String> {
        let candidates = Candidates { node_indices: self.other_alive_nodes(), description: GroupDescription::RUNNING };
        self.resolve_all(selectors, &candidates)
    }

    /// Like [`Self::resolve_nodes`], but makes random choices among the stopped nodes.
    pub(super) fn resolve_stopped_nodes(&mut self, selectors: &[NodeSelector]) -> Result<Vec<NodeIndex>, String> {
        let node_indices = self.nodes_where(|life| matches!(life, LifecycleState::Stopped | LifecycleState::Silent));
        self.resolve_all(selectors, &Candidates { node_indices, description: GroupDescription::STOPPED })
    }

    fn resolve_all(&mut self, selectors: &[NodeSelector], candidates: &Candidates) -> Result<Vec<NodeIndex>, String> {
        let mut selected = Vec::new();
        let mut seen = HashSet::new();
        for selector in selectors {
            for node_index in self.resolve_selector(selector, candidates)? {
                if seen.insert(node_index) {
                    selected.push(node_index);
                }
            }
        }
        Ok(selected)
    }

    fn resolve_selector(&mut self, selector: &NodeSelector, candidates: &Candidates) -> Result<Vec<NodeIndex>, String> {
        match selector {
            NodeSelector::Range { first, last } => self.resolve_range(*first, *last),
            NodeSelector::Random(count) => self.choose_random(candidates, Amount::Count(*count)),
            NodeSelector::RandomHalf => self.choose_random(candidates, Amount::Percent(50)),
            NodeSelector::RandomPercent(percent) => self.choose_random(candidates, Amount::Percent(*percent)),
            NodeSelector::ByKey { selector: by_key, key } => {
                let Target { holding, key } = self.target_of(key.as_ref()).ok_or_else(|| {
                    format!("{selector} selects nodes by the key of the last query; run a query first")
                })?;
                match *by_key {
                    KeySelector::Holders(count) => self.choose_holders(holding, &key, Amount::Count(count)),
                    KeySelector::HalfOfHolders => self.choose_holders(holding, &key, Amount::Percent(50)),
                    KeySelector::HoldersPercent(percent) => {
                        self.choose_holders(holding, &key, Amount::Percent(percent))
                    }
                    KeySelector::AllHolders => self.choose_holders(holding, &key, Amount::Percent(100)),
                    KeySelector::Closest(count) => self.closest_nodes(&key, Amount::Count(count)),
                    KeySelector::ClosestPercent(percent) => self.closest_nodes(&key, Amount::Percent(percent)),
                    KeySelector::Far(count) => self.farthest_nodes(holding, &key, Amount::Count(count)),
                    KeySelector::FarPercent(percent) => self.farthest_nodes(holding, &key, Amount::Percent(percent)),
                }
            }
            NodeSelector::Peer(peer) => match self.demo.borrow().index_of(peer) {
                Some(node_index) => Ok(vec![node_index]),
                None => Err(format!("{} is not a node in this demo network", short_id(peer))),
            },
        }
    }

    /// Returns the record that a selector refers to, which is that of the last query unless it has a key.
    fn target_of(&self, key: Option<&Key>) -> Option<Target> {
        match key {
            Some(key) => Some(Target { holding: self.infer_holding(key), key: key.clone() }),
            None => self.statistics.follower.lock().target().cloned(),
        }
    }

    /// Says why a selector that depends on a key has chosen this one node, as in `the closest node to “color”`.
    pub(super) fn explain_choice(&self, selector: &NodeSelector, chosen: NodeIndex) -> Option<String> {
        let NodeSelector::ByKey { selector, key } = selector else { return None };
        let Target { key, .. } = self.target_of(key.as_ref())?;
        let name = truncate_chars(&format_key(&key, self.plan.config.id_space()), MAX_QUOTED_KEY_CHARS);
        let name = if name.starts_with('"') { name } else { format!("“{name}”") };

        // The selectors skip some running nodes, such as the observed one.
        let demo = self.demo.borrow();
        let is_first = |order: DistanceOrder| {
            let mut nodes = demo.by_distance(key.position(), order, None);
            nodes.find(|index| demo.nodes[*index].state == LifecycleState::Running) == Some(chosen)
        };
        Some(match selector {
            KeySelector::Closest(_) if is_first(DistanceOrder::ClosestFirst) => format!("the closest node to {name}"),
            KeySelector::Closest(_) => format!("the closest other node to {name}"),
            KeySelector::Far(_) if is_first(DistanceOrder::FarthestFirst) => format!("the farthest node from {name}"),
            KeySelector::Far(_) => format!("the farthest other node from {name} that has no copy"),
            KeySelector::Holders(_) => format!("a holder of {name}"),
            // No other selector is sure to choose a single node.
            _ => return None,
        })
    }

    fn resolve_range(&self, first: usize, last: usize) -> Result<Vec<NodeIndex>, String> {
        let demo = self.demo.borrow();
        let Some(ids) = demo.ids else {
            let max = self.plan.len() - 1;
            if last > max {
                return Err(format!("n{last} does not exist; this network has nodes n0 to n{max}"));
            }
            return Ok((first..=last).map(NodeIndex).collect());
        };

        let nodes: Vec<NodeIndex> = (first..=last.min(ids.size())).filter_map(|id| demo.node_by_number(id)).collect();
        if nodes.is_empty() {
            let all: Vec<NodeIndex> = demo.nodes.indices().collect();
            let selector = NodeSelector::Range { first, last };
            let missing = if first == last && last < ids.size() { ids.format(first) } else { selector.to_string() };
            return Err(format!("{missing} does not exist; this network has {}", format_node_names(&demo, &all)));
        }
        Ok(nodes)
    }

    pub(super) fn names(&self, node_indices: &[NodeIndex]) -> String {
        format_node_names(&self.demo.borrow(), node_indices)
    }

    fn choose_random(&mut self, candidates: &Candidates, amount: Amount) -> Result<Vec<NodeIndex>, String> {
        let count = amount.resolve(candidates.node_indices.len());
        if candidates.node_indices.len() < count {
            return Err(candidates.description.format_shortage(candidates.node_indices.len()));
        }
        Ok(self.rng.choose_multiple(candidates.node_indices.iter().copied(), count))
    }

    /// Returns which kind of record a key refers to. It refers to a value unless nodes hold only provider records.
    fn infer_holding(&self, key: &Key) -> RecordKind {
        let demo = self.demo.borrow();
        let is_held_as = |holding| demo.holders(holding, key).next().is_some();
        if is_held_as(RecordKind::Provider) && !is_held_as(RecordKind::Value) {
            RecordKind::Provider
        } else {
            RecordKind::Value
        }
    }

    /// Chooses random holders of a key, excluding the observed node.
    fn choose_holders(&mut self, holding: RecordKind, key: &Key, amount: Amount) -> Result<Vec<NodeIndex>, String> {
        let mut holders: Vec<NodeIndex> = self.demo.borrow().holders(holding, key).collect();
        holders.retain(|node_index| *node_index != self.observed.node_index);

        let count = amount.resolve(holders.len());
        if holders.len() < count {
            let description = match holding {
                RecordKind::Value => GroupDescription::VALUE_HOLDERS,
                RecordKind::Provider => GroupDescription::PROVIDER_HOLDERS,
            };
            return Err(description.format_shortage_for_key(holders.len(), key, self.plan.config.id_space()));
        }
        Ok(self.rng.choose_multiple(holders, count))
    }

    /// Returns the running nodes closest to a key, excluding the observed node.
    fn closest_nodes(&self, key: &Key, amount: Amount) -> Result<Vec<NodeIndex>, String> {
        let demo = self.demo.borrow();
        let observed_peer = &demo.nodes[self.observed.node_index].peer;
        let mut closest = demo.closest(&key.position(), amount.candidate_limit(), Some(observed_peer));
        let count = amount.resolve(closest.len());
        if closest.len() < count {
            return Err(GroupDescription::RUNNING.format_shortage(closest.len()));
        }
        closest.truncate(count);
        Ok(closest)
    }

    /// Returns the running nodes farthest from a key, excluding its holders, sybils and the observed node.
    fn farthest_nodes(&self, holding: RecordKind, key: &Key, amount: Amount) -> Result<Vec<NodeIndex>, String> {
        let demo = self.demo.borrow();
        let holders: HashSet<NodeIndex> = demo.holders(holding, key).collect();
        let is_eligible = |node_index: &NodeIndex| {
            let node = &demo.nodes[*node_index];
            node.state == LifecycleState::Running
                && node.role != NodeRole::Sybil
                && *node_index != self.observed.node_index
                && !holders.contains(node_index)
        };

        let mut farthest: Vec<NodeIndex> = demo
            .by_distance(key.position(), DistanceOrder::FarthestFirst, None)
            .filter(is_eligible)
            .take(amount.candidate_limit())
            .collect();
        let count = amount.resolve(farthest.len());
        if farthest.len() < count {
            return Err(GroupDescription::NON_HOLDERS.format_shortage_for_key(
                farthest.len(),
                key,
                self.plan.config.id_space(),
            ));
        }
        farthest.truncate(count);
        Ok(farthest)
    }

    /// Returns the nodes that are running or asleep, excluding sybils.
    pub(super) fn alive_nodes(&self) -> Vec<NodeIndex> {
        self.nodes_where(|life| life == LifecycleState::Running)
    }

    /// Returns the nodes that are running or asleep, excluding sybils and the observed node.
    pub(super) fn other_alive_nodes(&self) -> Vec<NodeIndex> {
        self.other_nodes_where(|life| life == LifecycleState::Running)
    }

    /// Returns the nodes whose state matches `predicate`, excluding sybils and the observed node.
    pub(super) fn other_nodes_where(&self, predicate: impl Fn(LifecycleState) -> bool) -> Vec<NodeIndex> {
        let mut node_indices = self.nodes_where(predicate);
        node_indices.retain(|node_index| *node_index != self.observed.node_index);
        node_indices
    }

    /// Returns the nodes whose state matches `predicate`, excluding sybils.
    fn nodes_where(&self, predicate: impl Fn(LifecycleState) -> bool) -> Vec<NodeIndex> {
        let demo = self.demo.borrow();
        demo.nodes
            .enumerate()
            .filter(|(_, node)| predicate(node.state) && node.role != NodeRole::Sybil)
            .map(|(node_index, _)| node_index)
            .collect()
    }

    pub(super) fn is_sybil(&self, node_index: NodeIndex) -> bool {
        self.demo.borrow().nodes[node_index].role == NodeRole::Sybil
    }

    pub(super) fn life(&self, node_index: NodeIndex) -> LifecycleState {
        self.demo.borrow().nodes[node_index].state
    }
}

/// Lists nodes by name, and merges consecutive ones into ranges, as in `n3-n9, n12`. A long list is truncated.
fn format_node_names(demo: &DemoNetwork, node_indices: &[NodeIndex]) -> String {
    let mut numbers: Vec<usize> = node_indices.iter().map(|index| demo.node_number(*index)).collect();
    numbers.sort_unstable();
    if let Some(ids) = demo.ids {
        return list_names(numbers.into_iter().map(|id| ids.format(id)), MAX_LISTED_IDS, 0);
    }

    let ranges: Vec<_> = numbers.chunk_by(|previous, next| previous + 1 == *next).collect();
    let (listed, omitted) = ranges.split_at(ranges.len().min(MAX_LISTED_RANGES));

    let names = listed.iter().map(|range| NodeSelector::Range { first: range[0], last: range[range.len() - 1] });
    let omitted_count = omitted.iter().map(|range| range.len()).sum();
    list_names(names.map(|range| range.to_string()), MAX_LISTED_RANGES, omitted_count)
}
