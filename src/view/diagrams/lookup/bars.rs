//! The time that each request took, as a bar: thin for connecting, thick for the exchange, and double for storing.
//!
//! ```text
//! 0                   2.8 s
//! ──────━━━━━━━          ══
//!              ──────━━━━━━
//! ```

use std::time::Duration;

use ratatui::text::Span;

use super::status::{Status, describe_problem};
use crate::view::{Scene, widgets::text};
use kadscope_engine::{
    dht::Timestamp,
    state::{
        Lookup, Query,
        queries::lookup::{LookupPeer, PeerStage, Period, StoreStatus},
    },
};

/// A note beside a bar is left out if it would be cut to fewer columns.
const MIN_NOTE_WIDTH: usize = 10;

pub(super) struct Bars<'a> {
    scene: &'a Scene<'a>,
    query: &'a Query,
    lookup: &'a Lookup,
    axis: Axis,
}

impl<'a> Bars<'a> {
    pub(super) fn new(scene: &'a Scene<'a>, query: &'a Query, lookup: &'a Lookup) -> Self {
        let periods = |peer: &LookupPeer| {
            [peer.request_period(lookup.ended, scene.now), peer.store_period(query.finished, scene.now)]
        };
        let axis = Axis::new(lookup.peers.values().flat_map(periods).flatten());
        Self { scene, query, lookup, axis }
    }

    /// Returns the column title, which labels both ends of the time axis, as in `0      2.8 s`.
    ///
    /// The right label is the duration of the query. If the axis skips more than 5% of that duration, for example
    /// because the lookup was paused, the label is the time that the axis does cover.
    pub(super) fn title(&self, width: usize) -> String {
        let elapsed = self.query.elapsed(self.scene.now);
        let is_whole = self.axis.total() >= elapsed.mul_f32(0.95);
        let end = text::format_short_duration(if is_whole { elapsed } else { self.axis.total() });
        let suffix = if !is_whole && self.lookup.steps.was_paused() { " active" } else { "" };
        // Require two blanks between the labels. With only one, they would read as a single number.
        let fitting = [format!("{end}{suffix}"), end].into_iter().find(|end| "0  ".len() + end.len() <= width);
        fitting.map_or_default(|end| format!("0{end:>0$}", width - 1))
    }

    pub(super) fn spans(&self, peer: &LookupPeer, status: &Status, width: usize) -> Vec<Span<'static>> {
        let Scene { theme, now, .. } = *self.scene;
        let Some(period) = peer.request_period(self.lookup.ended, now) else { return Vec::new() };
        let column = |time: Timestamp| self.axis.column(time, width);
        let start = column(period.start).min(width.saturating_sub(1));
        let mut end = column(period.end).max(start + 1);
        let sent = peer.sent_at.map_or(end, |sent| column(sent).clamp(start, end - 1));

        let (connecting_style, request_style) = match peer.stage {
            PeerStage::Responded => (theme.quiet, theme.good),
            _ => (status.mark.style(theme), status.mark.style(theme)),
        };
        let mut spans = vec![
            Span::raw(" ".repeat(start)),
            Span::styled("─".repeat(sent - start), connecting_style),
            Span::styled("━".repeat(end - sent), request_style),
        ];

        if let Some(store) = peer.store_period(self.query.finished, now) {
            let store_start = column(store.start).min(width.saturating_sub(1)).max(end);
            let store_end = column(store.end).max(store_start + 1);
            let has_failed = matches!(peer.store_status, Some(StoreStatus::Failed | StoreStatus::NotSent));
            let style = if has_failed { theme.bad } else { theme.mark };
            spans.push(Span::raw(" ".repeat(store_start - end)));
            spans.push(Span::styled("═".repeat(store_end - store_start), style));
            end = store_end;
        }

        // What went wrong is written on whichever side of the bar has more room.
        let problem = describe_problem(self.scene, self.query, peer);
        let Some(note) = problem.filter(|note| !note.ends_with(&*status.words)) else { return spans };
        let after = width.saturating_sub(end);
        let note = text::escape_truncated(&note, start.max(after).saturating_sub(1));
        if text::width(&note) < MIN_NOTE_WIDTH && (note.is_empty() || note.ends_with('…')) {
            return spans;
        }
        if after >= start {
            spans.push(Span::styled(format!(" {note}"), theme.bad));
        } else {
            spans[0] = Span::styled(format!("{}{note} ", " ".repeat(start - 1 - text::width(&note))), theme.bad);
        }
        spans
    }
}

/// The time axis. It skips the time in which no request was open, such as the pauses between steps.
struct Axis {
    /// The periods in which at least one request was open. They are sorted and do not overlap.
    periods: Vec<Period>,
}

impl Axis {
    fn new(requests: impl Iterator<Item = Period>) -> Self {
        let mut requests: Vec<Period> = requests.collect();
        requests.sort_unstable();
        let mut periods: Vec<Period> = Vec::new();
        for request in requests {
            match periods.last_mut() {
                Some(last) if request.start <= last.end => last.end = last.end.max(request.end),
                _ => periods.push(request),
            }
        }
        Self { periods }
    }

    fn elapsed(&self, until: Timestamp) -> Duration {
        self.periods.iter().map(|period| period.end.min(until).max(period.start).since(period.start)).sum()
    }

    fn total(&self) -> Duration {
        self.periods.last().map_or(Duration::ZERO, |last| self.elapsed(last.end))
    }

    /// Returns the position of a moment on an axis of `width` columns, from 0 to `width`.
    fn column(&self, time: Timestamp, width: usize) -> usize {
        let total = self.total().as_micros().max(1);
        let column = (self.elapsed(time).as_micros() * width as u128 + total / 2) / total;
        usize::try_from(column).unwrap_or(width)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn axis_skips_pauses_between_steps() {
        let at = |seconds| Timestamp::from(Duration::from_secs(seconds));
        let period = |start, end| Period { start: at(start), end: at(end) };
        let axis = Axis::new([period(60, 62), period(0, 1), period(1, 2)].into_iter());

        assert_eq!(axis.total(), Duration::from_secs(4));
        assert_eq!([0, 2, 30, 60, 62].map(|seconds| axis.column(at(seconds), 40)), [0, 20, 20, 20, 40]);
    }
}
