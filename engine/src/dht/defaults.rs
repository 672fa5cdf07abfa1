//! Default settings and timeouts of kadscope's nodes.

use std::{ops::Range, time::Duration};

/// The DHT protocol that IPFS nodes use on private networks.
pub const LAN_PROTOCOL: &str = "/ipfs/lan/kad/1.0.0";
/// How long to wait for a listener to report its addresses.
pub const LISTEN_TIMEOUT: Duration = Duration::from_secs(2);
/// How long a server must stay connected before it gets values. A script that runs one command is gone by then.
pub const GREETING_DELAY: Duration = Duration::from_secs(3);

/// Up to this many servers, a screen can show each of them, and a node can keep asking all.
pub const MAX_SMALL_NETWORK: usize = 16;

/// How often a watch asks each peer, until it slows down.
pub const WATCH_INTERVAL: Duration = Duration::from_secs(2);
/// A peer's response to a watch stands for this long, unless the peer repeats it. A longer interval adds to it.
pub const WATCH_TIMEOUT: Duration = Duration::from_secs(4);
/// How often a screen that shows the chart says that it still needs its watch.
pub const WATCH_RENEWAL_INTERVAL: Duration = Duration::from_secs(30);
/// The range from which each node draws its interval between mDNS queries. Any response restarts the timers of all
/// nodes, so with equal intervals and multicast that Wi-Fi delays, nearly all of them would query together.
///
/// With libp2p's default of five minutes, a program that starts later could go unnoticed for that long, because its own
/// query does not announce it.
pub const MDNS_QUERY_INTERVALS: Range<Duration> = Duration::from_secs(15)..Duration::from_secs(30);
/// How long kad waits for a peer before it continues without it (`ClosestPeersIterConfig::peer_timeout`).
pub const PEER_TIMEOUT: Duration = Duration::from_secs(10);
/// The timeout for each phase of a query, which is the same as kad's default.
pub const PHASE_TIMEOUT: Duration = Duration::from_secs(60);
/// The timeout for all phases together, chosen so that no query takes more than 90 seconds even on a slow machine.
/// Announcements that need a redial are bounded by the dial timeout instead.
pub const TOTAL_TIMEOUT: Duration = Duration::from_secs(80);
/// How long a step of a paused query waits for the responses to the previous step. Without this limit, an unresponsive
/// peer would delay it by ten seconds.
pub const STEP_TIMEOUT: Duration = Duration::from_secs(3);
/// libp2p-kad's default interval for replicating the records of other peers.
pub const REPLICATION_INTERVAL: Duration = Duration::from_hours(1);
/// libp2p-kad's default interval for republishing the local node's provider records.
pub const REPROVIDE_INTERVAL: Duration = Duration::from_hours(12);

/// The size in bytes of the largest value that a node reports in full. It is kad's default limit on a message.
pub const MAX_REPORTED_VALUE: usize = 16 * 1_024;

/// Returns how long a response stands if the watch asks at this interval.
pub fn watch_timeout(interval: Duration) -> Duration {
    WATCH_TIMEOUT.saturating_add(interval.saturating_sub(WATCH_INTERVAL))
}
