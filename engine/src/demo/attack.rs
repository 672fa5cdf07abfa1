//! Attacks, to show what they do: sybils that hide a key, and nodes that lie about all keys. Disjoint paths help against those.
//!
//! Both are refused if this network can reach another process, or be reached from there; `node/lies.rs` checks that again for
//! each node. The private keys of sybils are random. Only the sybils themselves have them: they are neither kept here nor
//! derived from the seed.

use std::sync::Arc;

use libp2p::identity::Keypair;
use tokio::task::yield_now;

use super::{MAX_RUNNING, Network, choose::names, memory, perform::Done, sleeping::on_all_cores};
use crate::{
    command::{PlainKey, typed},
    dht::{Distance, Event, NodeRoles, Position, times},
    node,
    state::{
        DemoNetwork,
        demo::{Life, Role},
    },
};

/// The most sybils that start at once: several times as many as can hide a key.
const MAX_SYBILS: usize = 100;
/// The largest product of nodes and sybils. On average, it takes 1.5 times as many keys until all sybils are close enough,
/// at up to 0.1 ms each.
const MAX_EFFORT: usize = 100_000;
/// Keys tried at a time.
const BATCH: usize = 1_024;
/// How many more leading bits than log2(nodes) are enough, if an honest node is closer by chance.
const MORE_BITS: u32 = 3;

impl Network {
    /// Returns why no node of this network may lie, if any could reach another process.
    fn check_isolation(&self) -> Result<(), String> {
        if self.plan.alone(0).stays_inside() {
            return Ok(());
        }
        Err("refused: nodes may lie only in a network that nobody outside can reach. Start one without --tcp, --listen, \
             --mdns, --peer and --external"
            .to_owned())
    }

    /// Starts nodes that are closer to a key than all others, and enters them into the routing tables.
    pub(super) async fn start_sybils(&mut self, key: &PlainKey, count: Option<usize>) -> Done {
        self.check_isolation()?;
        let (count, nodes) = (count.unwrap_or(self.plan.config.node.k), self.living().len());
        if count > MAX_SYBILS {
            return Err(format!("start at most {MAX_SYBILS} at once: k of them hide a key"));
        }
        if count * nodes > MAX_EFFORT {
            return Err(format!(
                "it would take too long to find {} this close to a key among {nodes} nodes: use a network of at most {}",
                times(count, "position"),
                MAX_EFFORT / count
            ));
        }
        memory::allows(count, memory::SETTLED, MAX_RUNNING)?;
        let (key, to) = (typed(key.key()), key.key().position());
        let (closest, nearest) = {
            let demo = self.demo.borrow();
            let closest = demo.closest(&to, 1, None).first().copied();
            (closest, closest.map(|number| demo.nodes[number].position.distance(&to)))
        };
        let identities = close_identities(&to, nearest, nodes, count).await;
        let first = self.plan.len();
        let peers: Vec<_> = identities.iter().map(|identity| identity.public().to_peer_id()).collect();
        self.plan.add(peers.iter().copied());
        self.demo.send_modify(|demo| peers.into_iter().for_each(|peer| demo.push(peer)));
        let numbers: Vec<usize> = (first..self.plan.len()).collect();
        let mut roles = NodeRoles::clone(self.demo.borrow().roles());
        roles.sybils.extend(&numbers);
        self.set_roles(roles);
        for (number, identity) in numbers.iter().zip(identities) {
            self.start(*number, node::Config { identity, ..self.plan.alone(*number) });
        }
        for number in &numbers {
            self.supervisor.table(*number).await; // it responds once it is ready
        }
        let with: Arc<[_]> = numbers.iter().map(|number| self.plan.entry(*number)).collect();
        self.supervisor.reroute(&Arc::default(), |_| Arc::clone(&with)).await;
        self.tell_roles();
        let demo = self.demo.borrow();
        let distance = |number: usize| demo.nodes[number].position.distance(&to);
        let farthest = numbers.iter().map(|number| distance(*number)).max();
        let names = names(&numbers);
        Ok(match closest.filter(|closest| Some(distance(*closest)) < farthest) {
            Some(closer) => format!(
                "started {names} close to {key}, but n{closer} is closer by chance. It keeps a copy, so they cannot hide \
                 the key: try another"
            ),
            None => format!(
                "started {names}, closer to {key} than all other nodes. They keep nothing, and name only each other"
            ),
        })
    }

    /// Stops all sybils, and removes them from the routing tables.
    pub(super) async fn end_sybils(&mut self) -> Done {
        let sybils: Vec<usize> = self.demo.borrow().sybils().collect();
        for number in &sybils {
            self.stop(*number, Life::Dead).await;
        }
        let roles = NodeRoles::clone(self.demo.borrow().roles());
        let peers = Arc::new(roles.sybils.iter().map(|number| self.plan.peer(*number)).collect()); // also those killed
        self.supervisor.reroute(&peers, |_| Arc::default()).await;
        if sybils.is_empty() {
            return Ok("no sybil is running, and no routing table has one".to_owned());
        }
        self.set_roles(roles);
        self.tell_roles();
        Ok(format!("stopped {}, and removed them from all routing tables", names(&sybils)))
    }

    /// Lets this share of the nodes lie, chosen at random, and all others be honest.
    pub(super) fn set_liars(&mut self, percent: u8) -> Done {
        self.check_isolation()?;
        let (liars, all) = self.share(percent, |role| role != Role::Unreachable);
        let (count, former) = (liars.len(), Arc::clone(self.demo.borrow().roles()));
        self.set_roles(NodeRoles { liars, ..NodeRoles::clone(&former) });
        self.tell_roles();
        Ok(match count {
            0 => "no node lies, except sybils".to_owned(),
            _ => format!("{count} of {all} nodes lie about all keys: they keep nothing, and name only each other"),
        })
    }

    /// Lets a node look up on disjoint paths. kad cannot change that, so the node starts anew with its routing table.
    pub(super) async fn give_paths(&mut self, number: usize) -> Result<(), String> {
        let anew = format!("--disjoint-paths starts n{number} anew");
        if number == self.observed.number {
            return Err(format!("{anew}: `be` another node first"));
        }
        if self.demo.borrow().nodes[number].holds > 0 {
            return Err(format!("{anew}, so it would lose its records: choose a node that holds nothing"));
        }
        self.rouse(number);
        let table = self.supervisor.table(number).await.filter(|_| !self.is_sybil(number));
        let table = table.ok_or_else(|| format!("{anew}: choose a running node that is no sybil"))?;
        let known: Vec<usize> = table.iter().filter_map(|peer| self.demo.borrow().number(peer)).collect();
        let table = Some(known.into_iter().map(|at| self.plan.entry(at)).collect());
        self.supervisor.kill(number).await;
        self.plan.with_paths.insert(number);
        self.start(number, node::Config { table, ..self.plan.alone(number) });
        Ok(())
    }

    /// Sets what the nodes do from now on. Call [`tell_roles`](Self::tell_roles) once they run.
    pub(super) fn set_roles(&self, roles: NodeRoles) {
        let roles = Arc::new(roles);
        self.demo.send_modify(|demo| demo.set_roles(&roles));
        let demo = self.demo.borrow();
        let lying = roles.liars.iter().copied().chain(demo.sybils());
        self.plot.set(lying.map(|number| self.plan.entry(number)));
    }

    pub(super) fn tell_roles(&mut self) {
        let roles = Arc::clone(self.demo.borrow().roles());
        self.say(Event::NodeRoles(roles));
    }
}

/// Returns `count` keys of nodes that are closer to a position than `nearest`, or close enough among so many nodes.
async fn close_identities(to: &Position, nearest: Option<Distance>, nodes: usize, count: usize) -> Vec<Keypair> {
    let enough = nodes.next_power_of_two().ilog2() + MORE_BITS;
    let is_close = |identity: &Keypair| {
        let distance = Position::of_peer(&identity.public().to_peer_id()).distance(to);
        u32::from(distance.leading_zeros()) >= enough || nearest.is_none_or(|nearest| distance < nearest)
    };
    let mut found = Vec::new();
    while found.len() < count {
        found.extend(on_all_cores(0..BATCH, |part| {
            part.map(|_| Keypair::generate_ed25519()).filter(is_close).collect()
        }));
        yield_now().await;
    }
    found.truncate(count);
    found
}

/// Updates a routing table that was calculated, or kept for a node that slept. Unreachable nodes leave it, and so do sybils
/// that have stopped. Those that run enter it, as far as its buckets of `k` places have room.
pub(super) fn update_table(demo: &DemoNetwork, number: usize, k: usize, known: &mut Vec<usize>) {
    if **demo.roles() == NodeRoles::default() {
        return;
    }
    known.retain(|other| !matches!(demo.nodes[*other].role, Role::Sybil | Role::Unreachable));
    let cpl = |other: &usize| demo.nodes[*other].position.common_prefix(&demo.nodes[number].position);
    for sybil in demo.sybils() {
        if known.iter().filter(|other| cpl(other) == cpl(&sybil)).count() < k {
            known.push(sybil);
        }
    }
}
