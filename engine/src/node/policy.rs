//! All differences between demo nodes and normal nodes, as one value that is chosen when a node starts. Observing a
//! node does not change its behavior.

use std::time::Duration;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[expect(clippy::struct_excessive_bools, reason = "each is a difference of its own")]
pub struct Policy {
    /// Whether a demo network starts with the routing tables that its nodes would have after a while, instead of
    /// forming by bootstrap.
    pub starts_settled: bool,
    /// How often a node bootstraps without any event; none for never.
    pub bootstraps_every: Option<Duration>,
    /// Whether a node that has joined, and knows 20 peers or more, skips the second bootstrap that kad scheduled when
    /// it knew fewer.
    pub joins_once: bool,
    /// Whether automatic bootstraps also refresh full buckets. That adds no peers; it only makes kad dial the oldest
    /// entry for each newcomer.
    pub refreshes_full_buckets: bool,
    /// Whether peers from identify or mDNS are offered to full buckets. kad then dials the oldest entry, which sees
    /// this node as a newcomer and dials its own oldest entry. Among nodes that all start with full buckets, one lookup
    /// would set off a storm of dials. (kad itself always offers the peers that this node has dialed.)
    pub offers_to_full_buckets: bool,
    /// How long a peer stays pending for a full bucket, while the least recently connected entry is dialed.
    pub pending_timeout: Duration,
    /// How long a connection without traffic is kept.
    pub idle: Duration,
    /// Whether connections that no longer work are closed, and lost peers are dialed again.
    pub recovers: bool,
    /// Whether it waits for listening addresses that this machine does not have yet, instead of ending.
    pub awaits_addresses: bool,
    /// The number of peers whose addresses from identify are kept, for dials by peer id alone.
    pub remembered: usize,
    /// Whether connections are limited, in total and per peer.
    pub limits_connections: bool,
    /// Limit on the peers whose idle connections stay open, because they were named by the user or found by mDNS.
    /// Demo nodes keep none, even with the policy of a normal node.
    pub max_kept_peers: usize,
    /// Whether a record that reached no peer is sent as soon as a server is connected. Demo nodes never do this.
    pub retries_unsent: bool,
}

impl Policy {
    /// A node among strangers: the defaults of kad and identify, limits against floods, and idle connections that last
    /// until the user has typed the next command.
    pub const PLAIN: Self = Self {
        starts_settled: false,
        bootstraps_every: Some(Duration::from_secs(5 * 60)),
        joins_once: false,
        refreshes_full_buckets: true,
        offers_to_full_buckets: true,
        pending_timeout: Duration::from_secs(60),
        idle: Duration::from_secs(120),
        recovers: true,
        awaits_addresses: false,
        remembered: 100,
        limits_connections: true,
        max_kept_peers: 64, // enough for a classroom, at about four pings per second
        retries_unsent: true,
    };

    /// A node of a demo network. Idle connections have libp2p's default timeout.
    pub const DEMO: Self = Self {
        starts_settled: true,
        bootstraps_every: None,
        joins_once: true,
        refreshes_full_buckets: false,
        offers_to_full_buckets: false,
        pending_timeout: Duration::from_secs(10), // long enough for a dial, short enough for a user to wait
        idle: Duration::from_secs(10),
        recovers: false,
        awaits_addresses: false,
        remembered: 0,
        limits_connections: false,
        max_kept_peers: 0,
        retries_unsent: false,
    };

    /// Returns the policy for a node that can be reached from outside its process.
    #[must_use]
    pub const fn exposed(self) -> Self {
        Self { remembered: Self::PLAIN.remembered, limits_connections: Self::PLAIN.limits_connections, ..self }
    }
}
