//! Passes the notices and routing table changes of the last hour from a node to a viewer, and tracks how far back each
//! of the two lists reaches.

use std::time::Duration;

use super::{
    State,
    notices::{MAX_MESSAGE_CHARS, NoticeKind},
};
use crate::{
    dht::{Change, EarlierChange, Timestamp, truncate_chars},
    event::{EarlierNotice, History, LostPeer, Tone},
};

/// How far back a [`History`] reaches.
const HISTORY_PERIOD: Duration = Duration::from_hours(1);
/// Older notices are left out once their text takes this many bytes in JSON, so that the whole event stays below the
/// limit on a line of a recording.
const MAX_TEXT_BYTES: usize = 200_000;
/// A history names at most this many lost peers. That is more than a routing table holds, so it covers an outage in
/// which all of them were lost.
const MAX_LOST_PEERS: usize = 1_000;

/// The times since which no notice and no routing table change has been missed.
#[derive(Clone, Copy, Debug, Default)]
pub struct HistoryStart {
    pub notices: Timestamp,
    pub changes: Timestamp,
}

impl State {
    /// Returns the times since which the notices and the routing table changes are complete.
    pub fn history_start(&self) -> HistoryStart {
        let mut start = self.observed_since;
        if let Some(oldest) = self.notices.newest_first().last().filter(|oldest| oldest.number > 0) {
            start.notices = start.notices.max(oldest.at);
        }
        start.changes = start.changes.max(self.routing_changes.complete_since);
        start
    }

    /// Returns what a viewer needs in addition to a snapshot that is taken `now`.
    pub(crate) fn to_history(&self, now: Timestamp) -> History {
        let start = self.history_start();
        let mut notices_period = now.since(start.notices).min(HISTORY_PERIOD);
        let mut notices = Vec::new();
        let mut text_bytes = 0;
        for notice in self.notices.newest_first().take_while(|notice| now.since(notice.at) <= HISTORY_PERIOD) {
            let earlier = EarlierNotice {
                ago: now.since(notice.at),
                tone: notice.kind.tone(),
                text: notice.kind.text(),
                turnover: notice.kind.is_turnover(),
            };
            text_bytes += serde_json::Value::from(earlier.text.as_str()).to_string().len();
            if text_bytes > MAX_TEXT_BYTES {
                notices_period = earlier.ago;
                break;
            }
            notices.push(earlier);
        }
        notices.reverse();

        let changes = self.routing_changes.newest_first(now, Some(HISTORY_PERIOD));
        let mut changes: Vec<_> = changes.map(|&(at, change)| EarlierChange { ago: now.since(at), change }).collect();
        changes.reverse();

        let left = changes
            .iter()
            .filter(|earlier| earlier.change.change == Change::Removed)
            .filter(|earlier| self.routing_changes.is_departure(now.before(earlier.ago), &earlier.change));
        let left = left.map(|earlier| LostPeer { ago: earlier.ago, peer: earlier.change.peer }).collect();
        let lost = self
            .peers
            .including_hidden()
            .filter_map(|peer| Some(LostPeer { ago: now.since(peer.lost_at?), peer: peer.id }));
        History {
            notices,
            notices_period,
            changes,
            changes_period: now.since(start.changes).min(HISTORY_PERIOD),
            lost: lost.take(MAX_LOST_PEERS).collect(),
            left,
        }
    }

    /// Adds what happened before the snapshot that has just been applied. A viewer that reconnects already has the older
    /// entries, so only those after its newest one are added.
    ///
    /// Applying the snapshot has logged its peers and listeners as if they had appeared just now. Those entries are
    /// dropped, because the history has them at their real times.
    pub(super) fn on_history(&mut self, history: &History, now: Timestamp) -> bool {
        let snapshot_notices = self.notices.split_off(now);
        let known_until = self.notices.last().map(|notice| notice.at);
        for earlier in &history.notices {
            let at = now.before(earlier.ago);
            if Some(at) > known_until {
                self.notices.add(NoticeKind::from(earlier), at);
            }
        }
        for kind in snapshot_notices {
            if !kind.is_turnover() && !matches!(kind, NoticeKind::Listening(_)) {
                self.notices.add(kind, now);
            }
        }

        self.routing_changes.forget_reachability_since(now);
        let known_until = self.routing_changes.newest_first(now, None).next().map(|(at, _)| *at);
        for EarlierChange { ago, change } in &history.changes {
            if Some(now.before(*ago)) > known_until {
                self.routing_changes.record(change, now.before(*ago));
                if history.left.contains(&LostPeer { ago: *ago, peer: change.peer }) {
                    self.routing_changes.on_left(change.peer);
                }
            }
        }

        for LostPeer { ago, peer } in &history.lost {
            if let Some(failure) = self.peers.get(peer).and_then(|peer| peer.last_failure.clone()) {
                self.peers.on_dial_failed(*peer, failure, true, now.before(*ago));
            }
        }

        self.observed_since =
            HistoryStart { notices: now.before(history.notices_period), changes: now.before(history.changes_period) };
        true
    }
}

impl From<&EarlierNotice> for NoticeKind {
    fn from(earlier: &EarlierNotice) -> Self {
        let text = truncate_chars(&earlier.text, MAX_MESSAGE_CHARS);
        match earlier.tone {
            tone if earlier.turnover => Self::Turnover { tone, text },
            Tone::Input => Self::CommandEntered(text),
            Tone::Success => Self::Success(text),
            Tone::Problem => Self::Problem(text),
        }
    }
}
