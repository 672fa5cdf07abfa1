//! What a demo node reports to its network even if it is not observed: a few numbers, and the keys it holds. Unobserved
//! nodes report nothing else.

use std::{fmt, sync::Arc};

use crate::dht::{Failure, Mode, Multiaddr, NodeEvent, PeerId};

#[derive(Clone, PartialEq, Debug)]
pub enum Statistic {
    /// It has settled with the table it was given, or listens and is joining.
    Ready,
    /// It is now a server or a client. Nodes start as servers, unless they report this.
    Mode(Mode),
    /// The number of connected peers.
    Connections(usize),
    /// The number of entries in its routing table.
    Table(usize),
    /// It received a request.
    Served,
    /// It connected to a peer at this address; not reported for peers within the process.
    Met { peer: PeerId, address: Multiaddr },
    /// Such a peer identified itself.
    Identified {
        peer: PeerId,
        agent: String,
        /// Where it listens, if it reports that.
        address: Option<Multiaddr>,
        /// Whether it is a server of this network's protocol.
        is_server: bool,
    },
    /// It is no longer connected to such a peer.
    Parted(PeerId),
    /// It queries a peer directly, with this id. The id is not a guest's.
    Asks(PeerId),
    /// A peer could not be reached.
    Unreached { peer: PeerId, failure: Failure },
    /// Its store has added, removed or refused a record.
    Store(NodeEvent),
}

/// Where a node sends its statistics.
#[derive(Clone)]
pub struct StatisticsSink(Arc<dyn Fn(Statistic) + Send + Sync>);

impl StatisticsSink {
    /// Returns a sink that calls `note`, which must not block.
    pub fn new(note: impl Fn(Statistic) + Send + Sync + 'static) -> Self {
        Self(Arc::new(note))
    }

    pub(super) fn tell(&self, statistic: Statistic) {
        (self.0)(statistic);
    }
}

impl fmt::Debug for StatisticsSink {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("StatisticsSink")
    }
}
