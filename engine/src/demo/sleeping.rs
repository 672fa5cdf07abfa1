//! Nodes of a settled network that sleep until somebody needs them. Nothing happens at a node that no other contacts, and
//! all about it follows from the seed: its key, and its routing table. So it counts as running, but only starts when it is
//! dialed, selected or inspected. Later it sleeps again, and keeps only what it has learned.

use std::{
    collections::{HashMap, HashSet},
    num::NonZero,
    ops::Range,
    sync::Arc,
    thread,
    time::Duration,
};

use tokio::{
    sync::mpsc,
    task::yield_now,
    time::{Instant, sleep_until},
};

use super::{Error, Network, Tables, attack::update_table, keys, memory};
use crate::{
    dht::{Event, Multiaddr, PeerId, StartedNodes, Warning},
    node::{self, NodeOrder, Slept},
    state::demo::{DemoNode, Life, Role},
};

/// Keys derived at a time. This shows progress, and lets the screen be drawn in between.
const BATCH: usize = 8 * 1024;
/// For how many nodes memory must be free, so that half as many may start.
const ROOM: usize = 32;
/// How often to look for nodes that nobody needs. They sleep if they were idle at the look before, too.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// What sleeping nodes start with.
pub(super) struct Sleeping {
    /// The routing tables at the start of the network.
    tables: Tables,
    /// When that was.
    since: Instant,
    /// What nodes keep that have run since then.
    kept: HashMap<usize, Kept>,
    /// Receives the numbers of nodes that are dialed.
    wanted: mpsc::UnboundedReceiver<usize>,
    /// Dialed nodes that wait for memory, and how many may start before it is measured again.
    postponed: Vec<usize>,
    room: usize,
    /// Nodes that the user has selected never sleep, because their queries are still shown.
    pub(super) visited: HashSet<usize>,
    /// The nodes that were idle at the last look, and when the next one is due.
    idle: HashSet<usize>,
    due: Instant,
}

/// What a node keeps while it sleeps.
#[derive(Default)]
struct Kept {
    slept: Slept,
    /// None if it is the table of the start.
    table: Option<LearnedTable>,
}

/// The demo nodes in a routing table, and the peers from outside.
type LearnedTable = (Box<[u32]>, Vec<(PeerId, Multiaddr)>);

pub(super) enum SleepNews {
    /// A node that sleeps was dialed.
    Wanted(usize),
    /// It is time to look for idle nodes.
    Due,
}

impl Sleeping {
    pub(super) fn nobody() -> Self {
        Self::of(Tables::new(Vec::new(), 0), mpsc::unbounded_channel().1)
    }

    fn of(tables: Tables, wanted: mpsc::UnboundedReceiver<usize>) -> Self {
        let (since, (kept, visited, idle)) = (Instant::now(), Default::default());
        Self { tables, since, kept, wanted, postponed: Vec::new(), room: 0, visited, idle, due: since + CHECK_INTERVAL }
    }

    /// Replaces the routing tables that nodes start with, if any sleep.
    pub(super) fn replace_tables(&mut self, tables: Tables) {
        if self.tables.len() > 0 {
            self.tables = tables;
            self.kept.values_mut().for_each(|kept| kept.table = None);
        }
    }

    /// Waits until a node is dialed, or may sleep; pends forever if no node ever sleeps.
    pub(super) async fn next(&mut self) -> SleepNews {
        tokio::select! {
            Some(number) = self.wanted.recv() => SleepNews::Wanted(number),
            () = sleep_until(self.due), if self.tables.len() > 0 => SleepNews::Due,
            else => std::future::pending().await,
        }
    }
}

impl Network {
    /// Plans all nodes, and starts the first.
    pub(super) async fn settle_asleep(&mut self, nodes: usize) -> Result<(), Error> {
        memory::allows(nodes, memory::ASLEEP, usize::MAX).map_err(Error::TooLarge)?;
        for first in (0..nodes).step_by(BATCH) {
            let last = (first + BATCH).min(nodes);
            let seed = self.plan.config.seed;
            let rows = on_all_cores(first..last, |part| keys::peers(seed, part).map(DemoNode::of).collect());
            self.plan.add(rows.iter().map(|node| node.peer));
            self.demo.send_modify(|demo| {
                demo.extend(rows);
                demo.started = last.min(nodes - 1); // the last one counts when n0 is ready
            });
            yield_now().await;
        }
        let positions = self.demo.borrow().nodes.iter().map(|node| node.position).collect();
        let (wants, wanted) = mpsc::unbounded_channel();
        self.plan.paths.let_sleep(self.plan.memory_ports(), wants);
        self.sleeping = Sleeping::of(Tables::new(positions, self.plan.config.seed), wanted);
        let sizes = self.sleeping.tables.sizes(self.plan.config.node.k);
        self.set_latency(self.plan.config.latency);
        self.demo.send_modify(|demo| {
            for (number, size) in sizes.into_iter().enumerate() {
                demo.nodes[number].table = size;
                demo.set_life(number, Life::Alive);
            }
        });
        let peers = (0..nodes).map(|number| self.plan.peer(number)).collect();
        self.observed.say(Event::NetworkStarted(Arc::new(StartedNodes { first: 0, peers })));
        self.rouse(0);
        self.supervisor.ready(1).await?;
        self.demo.send_modify(|demo| demo.started = nodes);
        Ok(())
    }

    /// Starts the nodes that were dialed, as far as the memory goes.
    pub(super) async fn on_sleeping(&mut self, news: SleepNews) {
        let has_warned = !self.sleeping.postponed.is_empty();
        match news {
            SleepNews::Wanted(number) => self.sleeping.postponed.push(number),
            SleepNews::Due => self.lull().await,
        }
        while let Some(&number) = self.sleeping.postponed.last() {
            if self.sleeping.room == 0 && memory::allows(ROOM, memory::SETTLED, usize::MAX).is_err() {
                if !has_warned {
                    self.say(Event::Notice { warning: Warning::LowMemory });
                }
                return;
            }
            self.sleeping.room = self.sleeping.room.checked_sub(1).unwrap_or(ROOM / 2);
            self.sleeping.postponed.pop();
            self.rouse(number);
        }
    }

    /// Starts a node if it sleeps.
    pub(super) fn rouse(&mut self, number: usize) {
        if self.supervisor.runs(number) {
            return;
        }
        let is_alive = self.demo.borrow().nodes.get(number).is_some_and(|node| node.life == Life::Alive);
        let kept = self.sleeping.kept.get_mut(&number);
        if !is_alive || (kept.is_none() && number >= self.sleeping.tables.len()) {
            return self.plan.paths.admit_dials(number); // its port refuses them
        }
        let first = Slept { since: self.sleeping.since, ..Slept::default() };
        let (slept, table) = kept.map_or((first, None), |kept| (std::mem::take(&mut kept.slept), kept.table.as_ref()));
        let of_start = || self.sleeping.tables.of(number, self.plan.config.node.k).collect();
        let mut known: Vec<usize> =
            table.map_or_else(of_start, |(known, _)| known.iter().map(|number| *number as usize).collect());
        update_table(&self.demo.borrow(), number, self.plan.config.node.k, &mut known);
        let guests = table.into_iter().flat_map(|(_, guests)| guests.iter().cloned());
        let table = known.into_iter().map(|at| self.plan.entry(at)).chain(guests).collect();
        self.start(number, node::Config { table: Some(table), slept: Some(slept), ..self.plan.alone(number) });
    }

    /// Lets nodes sleep that nobody has needed for a while.
    async fn lull(&mut self) {
        self.sleeping.due = Instant::now() + CHECK_INTERVAL;
        let idle: HashSet<usize> = {
            let (demo, sleeping, inspected) = (self.demo.borrow(), &self.sleeping, self.looked_into.number);
            let is_idle = |number: &usize| {
                let node = &demo.nodes[*number];
                let is_seen = *number == 0 || Some(*number) == inspected || sleeping.visited.contains(number);
                let is_idle = node.connections == 0 && node.holds == 0 && node.role != Role::Sybil;
                node.life == Life::Alive && is_idle && !is_seen
            };
            self.supervisor.running().filter(is_idle).collect()
        };
        let paths = self.plan.paths.clone();
        let tired =
            idle.iter().copied().filter(|number| self.sleeping.idle.contains(number) && paths.hold_dials(*number));
        let asked: Vec<_> = tired.map(|number| (number, self.supervisor.ask(number, NodeOrder::Sleep))).collect();
        self.sleeping.idle = idle;
        let mut asleep = Vec::new();
        for (number, answer) in asked {
            let slept = if let Some(answer) = answer { answer.await.ok().flatten() } else { None };
            match slept {
                Some(slept) => asleep.push((number, slept)),
                None => paths.admit_dials(number),
            }
        }
        self.supervisor.kill_all(asleep.iter().map(|(number, _)| *number)).await; // they have ended; this frees their ports
        for (number, slept) in asleep {
            self.keep(number, slept);
            paths.fell_asleep(number);
        }
    }

    /// Forgets what a node kept, because it has stopped. Dials to it are refused.
    pub(super) fn forget_sleeper(&mut self, number: usize) {
        self.sleeping.kept.remove(&number);
        self.plan.paths.admit_dials(number);
    }

    /// Keeps what a node needs when it starts again.
    fn keep(&mut self, number: usize, mut slept: Slept) {
        let learned = slept.table.take();
        let kept = self.sleeping.kept.entry(number).or_default();
        kept.slept = slept;
        if let Some(learned) = learned {
            let demo = self.demo.borrow();
            let (mut known, mut guests) = (Vec::new(), Vec::new());
            for (peer, address) in learned {
                match demo.number(&peer).map(u32::try_from) {
                    Some(Ok(number)) => known.push(number),
                    _ => guests.push((peer, address)),
                }
            }
            known.dedup(); // a node may have several addresses
            kept.table = Some((known.into(), guests));
        }
    }
}

/// Computes the values for a part of the numbers on each core.
pub(super) fn on_all_cores<T: Send>(numbers: Range<usize>, compute: impl Fn(Range<usize>) -> Vec<T> + Sync) -> Vec<T> {
    let cores = thread::available_parallelism().map_or(1, NonZero::get);
    let (each, compute) = (numbers.len().div_ceil(cores).max(1), &compute);
    thread::scope(|scope| {
        let parts = numbers.clone().step_by(each).map(|from| from..numbers.end.min(from + each));
        let threads: Vec<_> = parts.map(|part| scope.spawn(move || compute(part))).collect();
        threads.into_iter().flat_map(|thread| thread.join().expect("keys are derived without a panic")).collect()
    })
}

#[cfg(test)]
mod tests;
