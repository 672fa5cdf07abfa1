//! Lets a script see whether its node has met the peers that it was started with.

use std::{fmt, ops::ControlFlow, sync::Arc};

/// What has become of an address that a node dials at its start, from worst to best.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Contact {
    ThisNode,
    /// The address cannot be dialed, or leads to a peer that does not serve this DHT.
    Unusable,
    /// The last dial has failed, but the peer may yet come up.
    Failed,
    Pending,
    /// The peer is connected, and in the routing table unless its bucket is full.
    Met,
}

/// The best contact among some addresses, or `None` if there are no such addresses.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct JoinProgress {
    /// The addresses in `--peer`.
    pub named: Option<Contact>,
    /// The bootstrap peers of a named network.
    pub network: Option<Contact>,
}

/// Receives the progress after each of the node's events, until it returns `Break`.
#[derive(Clone)]
pub struct JoinSink(pub Arc<dyn Fn(JoinProgress) -> ControlFlow<()> + Send + Sync>);

impl fmt::Debug for JoinSink {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("JoinSink")
    }
}
