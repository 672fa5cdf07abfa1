//! Asks the node to watch the value that the screen shows.

use std::time::Duration;

use tokio::time::Instant;

use crate::{ui::ShownRecord, view::Figure};
use kadscope_engine::{command::WatchRequest, dht::WATCH_RENEWAL_INTERVAL, event::RecordKind};

/// A new key costs a request to every peer, and a paste shows another with each frame.
const MIN_INTERVAL: Duration = Duration::from_secs(1);

/// Each query starts a watch, and so does each arrival before the first query. A watch ends by itself unless the chart
/// renews it, so any other idle screen soon costs the network nothing.
#[derive(Default)]
pub(super) struct WatchRequests {
    last: Option<(ShownRecord, Instant)>,
}

impl WatchRequests {
    /// Returns the request that is due, if any.
    pub(super) fn next(&mut self, shown: ShownRecord, figure: Figure, now: Instant) -> Option<WatchRequest> {
        if shown.kind != RecordKind::Value {
            return None;
        }
        let key = shown.key.clone();
        let request = match &self.last {
            Some((last, at)) if *last == shown => {
                if figure != Figure::Chart || now < *at + WATCH_RENEWAL_INTERVAL {
                    return None;
                }
                WatchRequest::Renew(key)
            }
            Some((_, at)) if now < *at + MIN_INTERVAL => return None,
            _ => WatchRequest::Start(key),
        };
        self.last = Some((shown, now));
        Some(request)
    }
}

#[cfg(test)]
mod tests {
    use kadscope_engine::{dht::Key, testing::at_secs};

    use super::*;

    #[test]
    fn only_the_chart_renews_a_watch() {
        let key = Key::new("color");
        let began = Instant::now();
        let mut requests = WatchRequests::default();
        let mut next = |query_at: u64, figure: Figure, seconds: u64| {
            let shown = ShownRecord { kind: RecordKind::Value, key: key.clone(), since: at_secs(query_at) };
            requests.next(shown, figure, began + Duration::from_secs(seconds))
        };

        assert_eq!(next(0, Figure::Lookup, 0), Some(WatchRequest::Start(key.clone())));
        assert_eq!(next(0, Figure::Chart, 29), None);
        assert_eq!(next(0, Figure::Lookup, 30), None);
        assert_eq!(next(0, Figure::Chart, 31), Some(WatchRequest::Renew(key.clone())));
        assert_eq!(next(0, Figure::Chart, 32), None);
        assert_eq!(next(40, Figure::Chart, 40), Some(WatchRequest::Start(key.clone())));
    }
}
