//! Resolves the nodes that a command names: by number, by range, at random, or by peer id.

use std::collections::HashSet;

use super::Network;
use crate::{
    command::{ByKey, Nodes, typed},
    dht::{Key, cut, tail},
    state::demo::{Holding, Life, Role},
};

/// Characters of a key that a refusal shows.
const MAX_KEY: usize = 60;

/// Nodes to choose from at random, as sentences count them: in the singular, with the verb, and in the plural.
type Pool = (&'static str, [&'static str; 2]);

const RUNNING: Pool = ("other node", ["is running", "are running"]);
const STOPPED: Pool = ("node", ["is stopped", "are stopped"]);

impl Network {
    /// Returns the numbers of the named nodes, each once, in the order of the line.
    pub(super) fn named(&mut self, all: &[Nodes]) -> Result<Vec<usize>, String> {
        let others = self.others();
        self.named_of(all, &others, RUNNING)
    }

    /// Does the same, but chooses random nodes from the stopped ones.
    pub(super) fn named_stopped(&mut self, all: &[Nodes]) -> Result<Vec<usize>, String> {
        let stopped = self.those(|life| matches!(life, Life::Dead | Life::Silent));
        self.named_of(all, &stopped, STOPPED)
    }

    fn named_of(&mut self, all: &[Nodes], by_chance: &[usize], pool: Pool) -> Result<Vec<usize>, String> {
        let (mut numbers, mut seen) = (Vec::new(), HashSet::new());
        for nodes in all {
            numbers.extend(self.one(nodes, by_chance, pool)?.into_iter().filter(|number| seen.insert(*number)));
        }
        Ok(numbers)
    }

    fn one(&mut self, nodes: &Nodes, by_chance: &[usize], pool: Pool) -> Result<Vec<usize>, String> {
        let last = self.plan.len() - 1;
        match nodes {
            Nodes::Range { last: beyond, .. } if *beyond > last => {
                Err(format!("n{beyond} does not exist: this network has n0 to n{last}"))
            }
            Nodes::Range { first, last } => Ok((*first..=*last).collect()),
            Nodes::Random(count) => {
                let chosen = self.chance.choose_multiple(by_chance.to_vec(), *count);
                if chosen.len() == *count { Ok(chosen) } else { Err(too_few(chosen.len(), pool)) }
            }
            Nodes::RandomHalf => self.one(&Nodes::Random(by_chance.len().div_ceil(2).max(1)), by_chance, pool),
            Nodes::ByKey { which, key } => {
                let (what, key) = match key {
                    Some(key) => (self.held_as(key), key.clone()),
                    None => self.sought.lock().clone().ok_or_else(|| {
                        format!("{nodes} selects nodes by the key of the last query: run a query first")
                    })?,
                };
                match which {
                    ByKey::Holders(count) => self.holders(what, &key, |_| *count),
                    ByKey::HalfOfHolders => self.holders(what, &key, |all| all.div_ceil(2)),
                    ByKey::AllHolders => self.holders(what, &key, |all| all),
                    ByKey::Closest(count) => self.closest(&key, *count),
                    ByKey::Far(count) => self.far(what, &key, *count),
                }
            }
            Nodes::Peer(peer) => match self.demo.borrow().number(peer) {
                Some(number) => Ok(vec![number]),
                None => Err(format!("{} is not a node of this demo network", tail(peer))),
            },
        }
    }

    /// Returns whether nodes hold a value or providers for a key.
    fn held_as(&self, key: &Key) -> Holding {
        let demo = self.demo.borrow();
        let is_provided = demo.holders(Holding::Provider, key).next().is_some();
        if is_provided && demo.holders(Holding::Value, key).next().is_none() {
            Holding::Provider
        } else {
            Holding::Value
        }
    }

    /// Returns random holders of a key, as many as `count` says for their number, without the observed node.
    fn holders(&mut self, what: Holding, key: &Key, count: impl Fn(usize) -> usize) -> Result<Vec<usize>, String> {
        let mut holders: Vec<usize> = self.demo.borrow().holders(what, key).collect();
        holders.retain(|number| *number != self.observed.number);
        let count = count(holders.len()).max(1); // no holders is an error
        let chosen = self.chance.choose_multiple(holders, count);
        if chosen.len() == count {
            return Ok(chosen);
        }
        let hold = match what {
            Holding::Value => ["holds", "hold"],
            Holding::Provider => ["knows a provider of", "know a provider of"],
        };
        Err(format!("{} {}", too_few(chosen.len(), ("other node", hold)), cut(&typed(key), MAX_KEY)))
    }

    /// Returns the `count` running nodes closest to a key, without the observed one.
    fn closest(&self, key: &Key, count: usize) -> Result<Vec<usize>, String> {
        let demo = self.demo.borrow();
        let closest = demo.closest(&key.position(), count, Some(&demo.nodes[self.observed.number].peer));
        if closest.len() == count { Ok(closest) } else { Err(too_few(closest.len(), RUNNING)) }
    }

    /// Returns the `count` nodes farthest from a key, without its holders and the observed node.
    fn far(&self, what: Holding, key: &Key, count: usize) -> Result<Vec<usize>, String> {
        let demo = self.demo.borrow();
        let holders: HashSet<usize> = demo.holders(what, key).collect();
        let is_one = |number: &usize| {
            let node = &demo.nodes[*number];
            let is_other = *number != self.observed.number && node.role != Role::Sybil;
            node.life == Life::Alive && is_other && !holders.contains(number)
        };
        let far: Vec<usize> = demo.by_distance(key.position(), false, None).filter(is_one).take(count).collect();
        if far.len() < count {
            let lack = too_few(far.len(), ("other running node", ["lacks", "lack"]));
            return Err(format!("{lack} {}", cut(&typed(key), MAX_KEY)));
        }
        Ok(far)
    }

    /// Returns the running nodes.
    pub(super) fn living(&self) -> Vec<usize> {
        self.those(|life| life == Life::Alive)
    }

    /// Returns the running nodes, without the observed one.
    pub(super) fn others(&self) -> Vec<usize> {
        self.others_that(|life| life == Life::Alive)
    }

    /// Returns the nodes in a state that `is_one` accepts, without the observed one.
    pub(super) fn others_that(&self, is_one: impl Fn(Life) -> bool) -> Vec<usize> {
        let mut numbers = self.those(is_one);
        numbers.retain(|number| *number != self.observed.number);
        numbers
    }

    /// Returns the nodes in a state that `is_one` accepts, without sybils.
    fn those(&self, is_one: impl Fn(Life) -> bool) -> Vec<usize> {
        let demo = self.demo.borrow();
        let is_one = |number: &usize| is_one(demo.nodes[*number].life) && demo.nodes[*number].role != Role::Sybil;
        (0..demo.nodes.len()).filter(is_one).collect()
    }

    pub(super) fn is_sybil(&self, number: usize) -> bool {
        self.demo.borrow().nodes[number].role == Role::Sybil
    }

    pub(super) fn life(&self, number: usize) -> Life {
        self.demo.borrow().nodes[number].life
    }
}

/// Says that only this many nodes can be chosen.
fn too_few(count: usize, (node, [does, they_do]): Pool) -> String {
    match count {
        0 => format!("no {node} {does}"),
        1 => format!("only 1 {node} {does}"),
        _ => format!("only {count} {node}s {they_do}"),
    }
}

/// Lists nodes by name, consecutive ones as a range: `n3-n9, n12`. If there are many, shows only the first few.
pub(super) fn names(numbers: &[usize]) -> String {
    const SHOWN: usize = 6;
    let mut sorted = numbers.to_vec();
    sorted.sort_unstable();
    let runs: Vec<_> = sorted.chunk_by(|one, next| one + 1 == *next).collect();
    let shown = runs.iter().take(SHOWN).map(|run| Nodes::Range { first: run[0], last: run[run.len() - 1] }.to_string());
    let text = shown.collect::<Vec<_>>().join(", ");
    let left: usize = runs.iter().skip(SHOWN).map(|run| run.len()).sum();
    if left == 0 { text } else { format!("{text} and {left} more") }
}
