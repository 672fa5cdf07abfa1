//! Finds out whether this machine's mDNS packets get through.
//!
//! A machine hears its own multicast queries, unless a firewall or a missing permission drops them. libp2p-mdns cannot
//! supply those queries, because every response on loopback postpones its next one.

use std::time::Duration;

use tokio::time::Instant;

use crate::dht::MDNS_QUERY_INTERVALS;

/// libp2p-mdns has queried by then, so that no probe is sent where mDNS works.
const FIRST_DELAY: Duration = Duration::from_secs(1);
/// How long each of the first queries has to arrive.
const ECHO_TIMEOUT: Duration = Duration::from_millis(400);
const MAX_UNHEARD_QUERIES: u32 = 3;

/// Schedules the queries. The first libp2p packet from this machine ends a probe.
#[derive(Clone, Copy)]
pub(super) struct Probe {
    sent: u32,
    due: Instant,
    pause: Duration,
}

impl Probe {
    pub(super) fn new(now: Instant) -> Self {
        Self { sent: 0, due: now + FIRST_DELAY, pause: ECHO_TIMEOUT }
    }

    pub(super) fn due(self) -> Instant {
        self.due
    }

    /// The latest query does not count, because it may still arrive.
    pub(super) fn is_blocked(self) -> bool {
        self.sent > MAX_UNHEARD_QUERIES
    }

    pub(super) fn on_query_sent(&mut self, now: Instant) {
        self.sent = self.sent.saturating_add(1);
        if self.is_blocked() {
            self.pause = MDNS_QUERY_INTERVALS.start.min(self.pause * 2);
        }
        self.due = now + self.pause;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn block_is_found_within_three_seconds_and_probed_ever_more_slowly() {
        let start = Instant::now();
        let mut probe = Probe::new(start);
        while probe.due() < start + Duration::from_millis(2_500) {
            assert!(!probe.is_blocked());
            probe.on_query_sent(probe.due());
        }
        assert!(probe.is_blocked());

        for _ in 0..10 {
            probe.on_query_sent(probe.due());
        }
        assert_eq!(probe.pause, MDNS_QUERY_INTERVALS.start);
    }

    #[test]
    fn stalled_process_does_not_look_blocked() {
        let mut probe = Probe::new(Instant::now());
        let late = probe.due() + Duration::from_secs(60);
        probe.on_query_sent(late);
        assert!(!probe.is_blocked());
        assert_eq!(probe.due(), late + ECHO_TIMEOUT);
    }
}
