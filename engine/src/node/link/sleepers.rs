//! Nodes that run only while they are needed. A dial to a sleeping node has it started, and waits until it is ready.

use std::{collections::HashMap, ops::Range};

use libp2p::multiaddr::Protocol;
use parking_lot::Mutex;
use tokio::sync::{mpsc, oneshot};

use super::{Multiaddr, PathEnd, Paths};

/// The nodes of a network that may sleep.
pub(super) struct Sleepers {
    /// The memory ports of n0, n1, ….
    ports: Range<u64>,
    /// Receives the numbers of nodes that must start.
    wanted: mpsc::UnboundedSender<usize>,
    /// The nodes that do not sleep, by number.
    awake: Mutex<HashMap<usize, Awake>>,
}

enum Awake {
    /// It is starting, or may be about to sleep. These dials wait until that is decided.
    Undecided(Vec<oneshot::Sender<()>>),
    /// It runs, or has stopped. This many dials are under way to its port.
    Dialable(usize),
}

/// A dial under way to the port of a node, which does not fall asleep meanwhile.
pub(super) struct Arrival<'a> {
    sleepers: &'a Sleepers,
    number: usize,
}

impl Drop for Arrival<'_> {
    fn drop(&mut self) {
        if let Some(Awake::Dialable(dials)) = self.sleepers.awake.lock().get_mut(&self.number) {
            *dials = dials.saturating_sub(1);
        }
    }
}

impl Sleepers {
    /// Returns the number of the node at an address, if it is one of these.
    fn number(&self, address: &Multiaddr) -> Option<usize> {
        let Some(Protocol::Memory(port)) = address.iter().next() else { return None };
        self.ports.contains(&port).then(|| usize::try_from(port - self.ports.start).ok()).flatten()
    }

    /// Begins a dial to a node, or returns what it must wait for. A node that sleeps is started.
    fn call(&self, number: usize) -> Result<Arrival<'_>, oneshot::Receiver<()>> {
        let mut awake = self.awake.lock();
        let state = awake.entry(number).or_insert_with(|| {
            let _ = self.wanted.send(number); // nothing listens when the network ends
            Awake::Undecided(Vec::new())
        });
        match state {
            Awake::Undecided(waiting) => {
                let (decided, is_decided) = oneshot::channel();
                waiting.push(decided);
                Err(is_decided)
            }
            Awake::Dialable(dials) => {
                *dials += 1;
                Ok(Arrival { sleepers: self, number })
            }
        }
    }
}

impl Paths {
    /// Lets the nodes at these memory ports sleep. When one is dialed, its number is sent to `wanted`.
    pub fn let_sleep(&self, ports: Range<u64>, wanted: mpsc::UnboundedSender<usize>) {
        let _ = self.0.sleepers.set(Sleepers { ports, wanted, awake: Mutex::default() }); // a network settles once
    }

    /// Lets dials reach a node's port from now on: it is ready, or it has stopped, and the port refuses them.
    pub fn admit_dials(&self, number: usize) {
        if let Some(sleepers) = self.0.sleepers.get() {
            let mut awake = sleepers.awake.lock();
            if !matches!(awake.get(&number), Some(Awake::Dialable(_))) {
                let former = awake.insert(number, Awake::Dialable(0));
                drop(awake);
                drop(former); // outside the lock: this wakes the dials that wait
            }
        }
    }

    /// Holds back new dials to a node that may fall asleep. Returns false if one is under way.
    pub fn hold_dials(&self, number: usize) -> bool {
        let Some(sleepers) = self.0.sleepers.get() else { return false };
        let mut awake = sleepers.awake.lock();
        let is_quiet = matches!(awake.get(&number), Some(Awake::Dialable(0)));
        if is_quiet {
            awake.insert(number, Awake::Undecided(Vec::new()));
        }
        is_quiet
    }

    /// Notes that a node whose dials were held back has fallen asleep. If there were any, it is wanted again.
    pub fn fell_asleep(&self, number: usize) {
        let Some(sleepers) = self.0.sleepers.get() else { return };
        let mut awake = sleepers.awake.lock();
        if matches!(awake.get(&number), Some(Awake::Undecided(waiting)) if !waiting.is_empty()) {
            let _ = sleepers.wanted.send(number);
        } else {
            awake.remove(&number);
        }
    }

    /// Returns whether the node at an address may sleep.
    pub(super) fn may_sleep(&self, address: &Multiaddr) -> bool {
        self.0.sleepers.get().is_some_and(|sleepers| sleepers.number(address).is_some())
    }
}

impl PathEnd {
    /// Waits until the node at an address can be dialed. If it sleeps, it is started.
    pub(super) async fn rouse(&self, address: &Multiaddr) -> Option<Arrival<'_>> {
        let sleepers = self.paths.0.sleepers.get()?;
        let number = sleepers.number(address)?;
        loop {
            match sleepers.call(number) {
                Ok(arrival) => return Some(arrival),
                Err(is_decided) => _ = is_decided.await, // it is dropped, not sent
            }
        }
    }
}
