//! Reports how many bytes the node has received and sent.

use tokio::time::{Instant, Interval, interval_at};

use super::{context::Context, transport::ByteCounter};
use crate::event::{Event, TRAFFIC_INTERVAL, Traffic};

pub(super) struct TrafficReports {
    counter: ByteCounter,
    timer: Interval,
    reported: Traffic,
}

impl TrafficReports {
    /// Returns `None` if the node does not count its bytes.
    pub(super) fn new(ctx: &Context) -> Option<Self> {
        let counter = ctx.byte_counter.clone()?;
        let timer = interval_at(Instant::now() + TRAFFIC_INTERVAL, TRAFFIC_INTERVAL);
        Some(Self { counter, timer, reported: Traffic::default() })
    }

    /// Waits until a report is due. This method is cancel safe.
    pub(super) async fn next_event(&mut self) -> Event {
        loop {
            self.timer.tick().await;
            // After a late tick, the next one must not come early.
            self.timer.reset();
            let totals = self.counter.totals();
            if totals != self.reported {
                self.reported = totals;
                return Event::Traffic(totals);
            }
        }
    }

    /// Returns the latest report, for a snapshot.
    pub(super) fn to_event(&self) -> Option<Event> {
        (self.reported != Traffic::default()).then_some(Event::Traffic(self.reported))
    }
}
