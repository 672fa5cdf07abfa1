//! The differences between demo nodes and regular nodes, collected in one value that is chosen at startup.
//!
//! Attaching an observer to a node does not change its behavior.

use std::time::Duration;

/// The settings in which demo nodes differ from regular nodes.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[expect(clippy::struct_excessive_bools, reason = "the flags are independent of each other")]
pub struct Policy {
    /// Whether the node is part of a demo network, whose addresses say nothing about this machine's network.
    pub is_simulated: bool,
    /// Whether the node does more than libp2p-kad would: it keeps the addresses that responses return, checks its
    /// routing table, dates the values that it finds, and prepares its peers for its exit.
    pub extends_kad: bool,
    /// Whether the nodes of a demo network start with converged routing tables instead of bootstrapping.
    pub starts_settled: bool,
    /// Whether a bootstrap follows the Kademlia paper, instead of libp2p-kad.
    pub joins_as_in_paper: bool,
    /// Whether a join sends one request at a time, so that it always gives the same routing table.
    pub joins_in_turns: bool,
    /// The interval between periodic bootstraps, or `None` to disable them.
    pub bootstrap_interval: Option<Duration>,
    /// Whether kad also bootstraps by itself after the node has joined, whenever a small table gains a peer.
    pub refills_table: bool,
    /// Whether peers discovered through identify or mDNS are offered to full buckets.
    ///
    /// kad then dials the oldest entry, which sees this node as a new peer and dials its own oldest entry. If all nodes
    /// start with full buckets, a single lookup would trigger a storm of dials. Regardless of this flag, kad always
    /// offers the peers that this node has dialed.
    pub offers_to_full_buckets: bool,
    /// How long a peer stays pending for a full bucket while the least recently connected entry is dialed.
    pub pending_timeout: Duration,
    /// How long a connection without traffic stays open.
    pub idle_timeout: Duration,
    /// Whether broken connections are closed and lost peers are redialed.
    pub recovers_connections: bool,
    /// Whether the node waits for listen addresses that are not assigned to this machine yet, instead of failing.
    pub awaits_addresses: bool,
    /// The number of peers whose addresses from identify are cached, so that they can be dialed by peer ID alone.
    pub address_cache_size: usize,
    /// Whether the number of connections is limited, in total and per peer.
    pub limits_connections: bool,
    /// The limit on peers whose idle connections stay open because they were named by the user or found by mDNS.
    pub max_kept_peers: usize,
    /// Whether the `upkeep` module keeps records current, instead of kad's periodic jobs.
    pub runs_upkeep: bool,
    /// Whether values are handed over when a server joins and when this node exits, and whether a key can be watched.
    /// On a public network, servers come and go all the time.
    pub hands_over: bool,
    /// Whether kad's periodic jobs leave the life of a record as its publisher has meant it. In kad, an equal replica can
    /// shorten that life, and a job can send a record that is gone.
    pub corrects_lifetimes: bool,
}

impl Policy {
    /// The policy for a regular node on an untrusted network. It bootstraps less than kad would, adds limits against
    /// floods, and keeps idle connections open long enough for the user to type the next command.
    pub const REGULAR: Self = Self {
        is_simulated: false,
        extends_kad: true,
        starts_settled: false,
        joins_as_in_paper: true,
        joins_in_turns: false,
        bootstrap_interval: Some(Duration::from_mins(5)),
        refills_table: true,
        offers_to_full_buckets: true,
        pending_timeout: Duration::from_secs(60),
        idle_timeout: Duration::from_secs(120),
        recovers_connections: true,
        awaits_addresses: false,
        address_cache_size: 100,
        limits_connections: true,
        max_kept_peers: 64, // enough for a classroom, at about four pings per second
        runs_upkeep: true,
        hands_over: true,
        corrects_lifetimes: false,
    };

    /// The policy for a node in a demo network.
    pub const DEMO: Self = Self {
        is_simulated: true,
        extends_kad: false,
        starts_settled: true,
        joins_as_in_paper: true,
        joins_in_turns: false,
        bootstrap_interval: None,
        refills_table: true,
        offers_to_full_buckets: false,
        pending_timeout: Duration::from_secs(10), // long enough for a dial, short enough for a user to wait
        // This must outlast kad's 10-second timeout for a peer. Otherwise, a `provide` that has waited for a silent
        // peer sends its announcements just as the connections close, and loses some of them.
        idle_timeout: Duration::from_secs(15),
        recovers_connections: false,
        awaits_addresses: false,
        address_cache_size: 0,
        limits_connections: false,
        max_kept_peers: 0,
        runs_upkeep: false,
        hands_over: false,
        corrects_lifetimes: true,
    };

    /// The policy for a demo node with `--plain`, which joins and maintains its routing table as libp2p-kad does.
    pub const PLAIN_DEMO: Self = Self {
        is_simulated: true,
        extends_kad: false,
        joins_as_in_paper: false,
        max_kept_peers: 0,
        runs_upkeep: false,
        hands_over: false,
        ..Self::REGULAR
    };

    /// Adapts the policy for a node that is reachable from outside its process.
    #[must_use]
    pub const fn exposed(self) -> Self {
        Self {
            address_cache_size: Self::REGULAR.address_cache_size,
            limits_connections: Self::REGULAR.limits_connections,
            ..self
        }
    }
}
