//! The bytes that the node has received and sent, and how fast they grow.

use std::time::Duration;

use crate::{
    dht::Timestamp,
    event::{TRAFFIC_INTERVAL, Traffic},
};

/// How late a report may be before its absence means that there was no traffic.
const REPORT_DELAY: Duration = Duration::from_secs(1);

/// The latest report of the totals.
#[derive(Clone, Copy, Debug)]
pub struct TrafficReport {
    pub totals: Traffic,
    /// The totals one [`TRAFFIC_INTERVAL`] earlier. Any change since the previous report happened in that time.
    previous: Traffic,
    at: Timestamp,
}

impl TrafficReport {
    pub(super) fn new(totals: Traffic, previous: Traffic, at: Timestamp) -> Self {
        Self { totals, previous, at }
    }

    /// Returns the bytes per second.
    pub fn rates(&self, now: Timestamp) -> Traffic {
        if now.since(self.at) > TRAFFIC_INTERVAL + REPORT_DELAY {
            return Traffic::default();
        }
        let rate = |total: u64, previous: u64| total.saturating_sub(previous).div_ceil(TRAFFIC_INTERVAL.as_secs());
        Traffic {
            bytes_in: rate(self.totals.bytes_in, self.previous.bytes_in),
            bytes_out: rate(self.totals.bytes_out, self.previous.bytes_out),
        }
    }
}
