//! Nodes that only run while they are needed. Dialing a sleeping node starts it, and waits until it is ready.

use std::{collections::HashMap, ops::Range};

use libp2p::multiaddr::Protocol;
use parking_lot::Mutex;
use tokio::sync::{mpsc, oneshot};

use super::{Multiaddr, PathEnd, Paths};
use crate::event::NodeIndex;

/// The nodes of a network that may sleep.
pub(super) struct Sleepers {
    /// The memory ports of the nodes, in order of their index.
    ports: Range<u64>,
    /// Tells the network which nodes to start.
    wake_tx: mpsc::UnboundedSender<NodeIndex>,
    /// The state of each node that is not asleep, by index.
    states: Mutex<HashMap<NodeIndex, WakeState>>,
}

enum WakeState {
    /// The node is starting or may be about to sleep. Dropping the senders releases the dials that wait for the
    /// outcome.
    InTransition(Vec<oneshot::Sender<()>>),
    /// The node is running or has been stopped, so dials can go straight to its port.
    Dialable { active_dials: usize },
}

/// Keeps a node from falling asleep while a dial to its port is in progress.
pub(super) struct DialGuard<'a> {
    sleepers: &'a Sleepers,
    node_index: NodeIndex,
}

impl Drop for DialGuard<'_> {
    fn drop(&mut self) {
        if let Some(WakeState::Dialable { active_dials }) = self.sleepers.states.lock().get_mut(&self.node_index) {
            *active_dials = active_dials.saturating_sub(1);
        }
    }
}

impl Sleepers {
    /// Returns the index of the node at `address`, or `None` if the address is not one of `ports`.
    fn node_index_at(&self, address: &Multiaddr) -> Option<NodeIndex> {
        let Some(Protocol::Memory(port)) = address.iter().next() else { return None };
        if !self.ports.contains(&port) {
            return None;
        }
        usize::try_from(port - self.ports.start).ok().map(NodeIndex)
    }

    /// Registers a dial, or returns a receiver to wait on before trying again. Starts the node if it is asleep.
    fn try_begin_dial(&self, node_index: NodeIndex) -> Result<DialGuard<'_>, oneshot::Receiver<()>> {
        let mut states = self.states.lock();
        let state = states.entry(node_index).or_insert_with(|| {
            // The receiver is gone once the network shuts down.
            let _ = self.wake_tx.send(node_index);
            WakeState::InTransition(Vec::new())
        });

        match state {
            WakeState::InTransition(waiters) => {
                let (ready_tx, ready_rx) = oneshot::channel();
                waiters.push(ready_tx);
                Err(ready_rx)
            }
            WakeState::Dialable { active_dials } => {
                *active_dials += 1;
                Ok(DialGuard { sleepers: self, node_index })
            }
        }
    }
}

impl Paths {
    /// Allows the nodes on the given memory ports to sleep. When one is dialed, its index is sent to `wake_tx`.
    pub fn enable_sleep(&self, ports: Range<u64>, wake_tx: mpsc::UnboundedSender<NodeIndex>) {
        // A network only settles once, so this is never called twice.
        let _ = self.shared.sleepers.set(Sleepers { ports, wake_tx, states: Mutex::default() });
    }

    /// Lets dials through to a node's port, either because the node is ready or because it has stopped and the port
    /// should refuse them.
    pub fn admit_dials(&self, node_index: NodeIndex) {
        let Some(sleepers) = self.shared.sleepers.get() else { return };
        let mut states = sleepers.states.lock();
        if matches!(states.get(&node_index), Some(WakeState::Dialable { .. })) {
            return;
        }

        // Dropping the previous state wakes the waiting dials, so release the lock first.
        let previous = states.insert(node_index, WakeState::Dialable { active_dials: 0 });
        drop(states);
        drop(previous);
    }

    /// Holds back new dials to a node that may be about to sleep. Returns `false` and does nothing if a dial is in
    /// progress.
    pub fn try_hold_dials(&self, node_index: NodeIndex) -> bool {
        let Some(sleepers) = self.shared.sleepers.get() else { return false };
        let mut states = sleepers.states.lock();
        let is_idle = matches!(states.get(&node_index), Some(WakeState::Dialable { active_dials: 0 }));
        if is_idle {
            states.insert(node_index, WakeState::InTransition(Vec::new()));
        }
        is_idle
    }

    /// Records that a node has fallen asleep. If any dials were held back in the meantime, the node is woken again.
    pub fn mark_asleep(&self, node_index: NodeIndex) {
        let Some(sleepers) = self.shared.sleepers.get() else { return };
        let mut states = sleepers.states.lock();
        if matches!(states.get(&node_index), Some(WakeState::InTransition(waiters)) if !waiters.is_empty()) {
            let _ = sleepers.wake_tx.send(node_index);
        } else {
            states.remove(&node_index);
        }
    }

    /// Returns whether the node at an address may sleep.
    pub(super) fn may_sleep(&self, address: &Multiaddr) -> bool {
        self.shared.sleepers.get().is_some_and(|sleepers| sleepers.node_index_at(address).is_some())
    }
}

impl PathEnd {
    /// Waits until the node at `address` can be dialed, starting it if it is asleep. Returns `None` if it is not a node
    /// that can sleep.
    pub(super) async fn begin_dial(&self, address: &Multiaddr) -> Option<DialGuard<'_>> {
        let sleepers = self.paths.shared.sleepers.get()?;
        let node_index = sleepers.node_index_at(address)?;
        loop {
            match sleepers.try_begin_dial(node_index) {
                Ok(guard) => return Some(guard),
                Err(ready_rx) => {
                    // The sender signals by being dropped.
                    let _ = ready_rx.await;
                }
            }
        }
    }
}
