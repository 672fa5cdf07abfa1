//! The timeline of a lookup: one row per request, with a thin bar for connecting and a thick one for the exchange. A
//! double bar follows if the peer was sent the record.
//!
//! ```text
//!   peer  rank  referred by  0                   2.8 s
//! ● n56      8  own table    ──────━━━━━━━             1.2 s ■
//! ◐ n79      3  n56                       ──────━━━━━━ waiting
//! ```

use std::{collections::HashMap, time::Duration};

use ratatui::{
    layout::Rect,
    text::{Line, Span},
};

use super::{contents, format_oddities, peer_state::PeerState, referral_path};
use crate::{
    ui::{
        ClickTarget, ScrollArea,
        lists::timeline::{self, TimelineColumn},
    },
    view::{
        Scene,
        widgets::{
            canvas::{Canvas, padded, split_top},
            columns::{Columns, title},
            frame::{self, Legend},
            names,
            query_status::next_peers,
            text,
        },
    },
};
use kadscope_engine::{
    dht::{Failure, PeerId, Position, TAIL, Timestamp},
    event::StoreCheck,
    format::pluralize,
    state::{
        Lookup, Query,
        queries::lookup::{LookupPeer, PeerStage, StoreStatus},
    },
};

/// Identifies the column of bars, whose real title is the time axis.
const BARS: &str = "time";
/// From this width on, the timeline has all of its columns.
const MIN_DETAILED_WIDTH: u16 = 88;
/// A note beside a bar is left out if it would be cut to fewer columns.
const MIN_NOTE_WIDTH: usize = 10;
/// The lookup stops waiting for a peer after this time.
const PEER_TIMEOUT: Duration = Duration::from_secs(10);

/// Which peers a timeline lists.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Scope {
    /// The peers that were queried, and those of the next step.
    Requests,
    /// Every peer that the lookup knows.
    AllPeers,
}

#[derive(Clone, Copy)]
pub(crate) struct Request<'a> {
    pub(crate) hop: &'a LookupPeer,
    /// The peer's place by distance among all peers of the lookup, from 1.
    pub(crate) rank: usize,
    is_next: bool,
}

pub(crate) struct Timeline<'a> {
    scene: &'a Scene<'a>,
    query: &'a Query,
    lookup: &'a Lookup,
    pub(crate) requests: Vec<Request<'a>>,
    axis: Axis,
    /// The ranks of the closest nodes among all running demo nodes.
    true_ranks: HashMap<PeerId, usize>,
    scope: Scope,
    width: u16,
}

impl<'a> Timeline<'a> {
    pub(crate) fn new(scene: &'a Scene<'a>, query: &'a Query, lookup: &'a Lookup, width: u16, scope: Scope) -> Self {
        let next = next_peers(scene, query);
        let requests = timeline::sorted_hops(lookup, scene.ui.timeline_sort(), scene.now)
            .into_iter()
            .map(|row| Request { hop: row.peer, rank: row.rank, is_next: next.contains(&row.peer.id) })
            .filter(|request| scope == Scope::AllPeers || request.hop.requested_at.is_some() || request.is_next)
            .collect();
        let periods = |hop| [period(lookup, hop, scene.now), store_period(query, hop, scene.now)];
        let axis = Axis::new(lookup.peers.values().flat_map(periods).flatten());
        Self { scene, query, lookup, requests, axis, true_ranks: true_ranks(scene, query, lookup), scope, width }
    }

    pub(super) fn len(&self) -> usize {
        self.requests.len()
    }

    /// Draws the timeline below a divider, with as many rows as fit. `area` reaches from one side of the frame to the other.
    pub(super) fn draw(&self, canvas: &mut Canvas, area: Rect) {
        let list = self.draw_titles(canvas, area);
        let height = usize::from(list.height);
        let shown = if self.len() > height { height.saturating_sub(1) } else { self.len() };
        // While the lookup runs, the latest requests are the interesting ones.
        let follows_latest = self.query.finished.is_none()
            && self.scene.ui.timeline_sort().is_ascending(TimelineColumn::Start) == Some(true);
        let first_open =
            self.requests.iter().position(|request| request.is_next || request.hop.is_pending(self.scene.now));
        let first =
            if follows_latest { first_open.unwrap_or(self.len()).saturating_sub(2).min(self.len() - shown) } else { 0 };

        let scroll = self.scene.ui.scroll_offset(ScrollArea::Timeline);
        let first = if scroll > 0 { scroll.min(self.len() - shown) } else { first };
        canvas.drawn.scroll_limits[ScrollArea::Timeline] = self.len() - shown;

        let columns = self.columns();
        let mut rest = list;
        for request in &self.requests[first..first + shown] {
            let (row, below) = split_top(rest, 1);
            canvas.render_widget(columns.line(self.width, request), row);
            canvas.add_click_target(row, ClickTarget::Lookup(self.query.id, Some(request.hop.id)));
            rest = below;
        }
        if shown < self.len() {
            let hint = format!("  {} more on the query's page (F4, Enter)", self.len() - shown);
            canvas.write_lines(rest, vec![Line::styled(hint, self.scene.theme.quiet)]);
        }
    }

    /// Draws the divider and the column titles, and returns the area for the rows.
    pub(crate) fn draw_titles(&self, canvas: &mut Canvas, area: Rect) -> Rect {
        let theme = self.scene.theme;
        let mut title = vec![Span::styled("Requests", theme.strong)];
        let mut bars = Legend::default().with("─", theme.quiet, "connecting");
        bars.push_either("━", theme.good, ["request and response", "request"]);
        if self.query.store_requests > 0 {
            bars.push("═", theme.mark, "storing");
        }
        title.push(Span::raw(" "));
        title.extend(bars.to_line(self.scene, usize::from(area.width).saturating_sub(11)).spans);
        frame::draw_divider(canvas, area, self.scene, title);

        let titles = self.columns().titles(self.width, theme.quiet, |title, width| {
            if title != BARS {
                return None;
            }
            let total = self.axis_label();
            Some(format!(" 0{total:>0$} ", width.saturating_sub(3)))
        });
        canvas.write_above(padded(split_top(area, 1).1), vec![titles])
    }

    /// Returns the duration of the query, or else what the axis covers if it leaves out a noticeable part of that.
    fn axis_label(&self) -> String {
        let elapsed = self.query.elapsed(self.scene.now);
        if self.axis.total() >= elapsed.mul_f32(0.95) {
            text::format_short_duration(elapsed)
        } else {
            format!("{} active", text::format_short_duration(self.axis.total()))
        }
    }

    /// Explains the glyphs at the start of the rows, and those after their results.
    pub(crate) fn legend(&self) -> Legend {
        let states = self.requests.iter().map(|request| self.state(request));
        let records = self.requests.iter().filter_map(|request| self.record_status(request)).map(|record| record.state);
        let holder_label = contents::holder_label(self.query.kind);
        PeerState::legend(states.chain(records), holder_label, self.scene.theme)
    }

    fn state(&self, request: &Request) -> PeerState {
        match PeerState::new(self.scene, self.query, self.lookup, request.hop) {
            PeerState::NotQueried if request.is_next => PeerState::Next,
            state => state,
        }
    }

    pub(crate) fn columns(&self) -> Columns<'_, Request<'a>> {
        let Scene { state, demo, ui, theme, .. } = *self.scene;
        let sort = ui.timeline_sort();
        let is_detailed = self.width >= MIN_DETAILED_WIDTH;
        let is_page = self.scope == Scope::AllPeers;
        let width_if = |is_shown: bool, width: usize| if is_shown { [width, width] } else { [0, 0] };
        let quiet = move |text: String| Line::styled(text, theme.quiet);

        let name_width = if demo.exists() { names::demo_name_width(self.scene) } else { TAIL };
        let referrer_width = if state.session.disjoint_paths { 2 * name_width + 3 } else { 0 }.max(11);

        Columns::<Request>::new()
            .text("", [1, 1], 0, move |request, _| Line::from(self.state(request).glyph_span(theme)))
            .text("peer", [name_width; 2], 0, |request, _| names::short(self.scene, &request.hop.id))
            .number(title!(sort, TimelineColumn::Distance, "rank"), [5, 5], 3, move |request, _| {
                quiet(request.rank.to_string())
            })
            .number(
                "true°",
                width_if(is_detailed && is_page && !self.true_ranks.is_empty(), 5),
                9,
                move |request, _| self.true_ranks.get(&request.hop.id).map(|rank| quiet(rank.to_string())),
            )
            .number("shared", width_if(is_detailed, 7), 5, move |request, _| quiet(request.hop.cpl.to_string()))
            .number("hop", width_if(is_detailed, 4), 6, move |request, _| {
                quiet((u32::from(request.hop.depth) + 1).to_string())
            })
            .text("referred by", [referrer_width; 2], 4, move |request, _| quiet(self.referrer(request.hop)))
            .number("new", width_if(is_detailed, 5), 7, move |request, _| {
                let hop = request.hop;
                (hop.stage == PeerStage::Responded)
                    .then(|| quiet(format!("{}/{}", hop.new_peer_count, hop.returned_peer_count)))
            })
            .text(BARS, [8, usize::MAX], 2, |request, width| self.bar(request, width))
            .text(title!(sort, TimelineColumn::Duration, "result"), [11, 11], 1, |request, _| self.result(request))
    }

    /// Returns who referred a peer. With disjoint paths, the first peer of the path follows.
    fn referrer(&self, hop: &LookupPeer) -> String {
        let Some(referrer) = hop.referrer else { return "own table".to_owned() };
        let name = names::short(self.scene, &referrer);
        if !self.scene.state.session.disjoint_paths {
            return name;
        }
        let start = referral_path(self.lookup, hop)[0].id;
        if start == referrer { name } else { format!("{name} ‹ {}", names::short(self.scene, &start)) }
    }

    fn bar(&self, request: &Request, width: usize) -> Line<'static> {
        let theme = self.scene.theme;
        let Some(period) = period(self.lookup, request.hop, self.scene.now) else { return Line::default() };
        // The first and the last column stay blank.
        let axis_width = width.saturating_sub(2);
        let column = |time: Timestamp| self.axis.column(time, axis_width);
        let start = column(period.start).min(axis_width.saturating_sub(1));
        let mut end = column(period.end).max(start + 1);
        let sent = request.hop.sent_at.map_or(end, |sent| column(sent).clamp(start, end - 1));

        let state = self.state(request);
        let style = state.style(theme);
        let connecting_style = if state == PeerState::Responded { theme.quiet } else { style };
        let mut line = Line::from(vec![
            Span::raw(" ".repeat(start + 1)),
            Span::styled("─".repeat(sent - start), connecting_style),
            Span::styled("━".repeat(end - sent), style),
        ]);

        if let Some(store) = store_period(self.query, request.hop, self.scene.now) {
            let store_start = column(store.start).min(axis_width.saturating_sub(1)).max(end);
            let store_end = column(store.end).max(store_start + 1);
            let has_failed = matches!(request.hop.store_status, Some(StoreStatus::Failed | StoreStatus::NotSent));
            line.push_span(" ".repeat(store_start - end));
            line.push_span(Span::styled(
                "═".repeat(store_end - store_start),
                if has_failed { theme.bad } else { theme.mark },
            ));
            end = store_end;
        }

        // What went wrong is written on whichever side of the bar has more room.
        if let Some(note) = self.describe_problem(request.hop) {
            let after = axis_width.saturating_sub(end);
            let note = text::escape_truncated(&note, start.max(after).saturating_sub(1));
            if text::width(&note) < MIN_NOTE_WIDTH && note.ends_with('…') {
                return line;
            }
            if after >= start {
                line.push_span(Span::styled(format!(" {note}"), theme.bad));
            } else {
                line.spans[0] = Span::styled(format!("{}{note} ", " ".repeat(start - text::width(&note))), theme.bad);
            }
        }
        line
    }

    /// Returns how long a request took and whether the peer has the record, or else the state of the request.
    fn result(&self, request: &Request) -> Line<'static> {
        let theme = self.scene.theme;
        let hop = request.hop;
        let state = self.state(request);
        let (PeerState::Responded, Some(start), Some(end)) = (state, hop.requested_at, hop.completed_at) else {
            let label = match (state, &hop.failure) {
                (PeerState::Failed, Some(Failure::TimedOut)) => "timed out",
                (PeerState::Failed, Some(Failure::Refused)) => "refused",
                (PeerState::Failed, Some(Failure::Unreachable)) => "unreachable",
                _ => state.label(),
            };
            return Line::styled(label, state.style(theme));
        };

        let mut line =
            Line::from(Span::styled(format!("{:>6} ", text::format_short_duration(end.since(start))), theme.quiet));
        if let Some(record) = self.record_status(request) {
            line.push_span(record.state.glyph_span(theme));
        }
        line
    }

    /// Returns whether a peer returned the record, or what became of the request to store it there.
    fn record_status(&self, request: &Request) -> Option<RecordStatus> {
        if self.scene.hides_holders() {
            return None;
        }
        let hop = request.hop;
        // If a peer does not confirm a store, kadscope asks it afterwards what it holds.
        let check = self.query.store_checks.as_ref().and_then(|held| held.get(&hop.id));
        let (state, label) = match (hop.store_status, check) {
            (Some(StoreStatus::Failed), Some(StoreCheck::Same)) => {
                (PeerState::Holder, "stored the value without acknowledging")
            }
            (Some(_), Some(StoreCheck::Different)) => (PeerState::OtherValue, "has a different value"),
            (Some(_), Some(StoreCheck::Missing)) => (PeerState::Failed, "value not stored"),
            (Some(StoreStatus::Done), _) if self.query.kind.is_provide() => (PeerState::Holder, "announcement sent"),
            (Some(StoreStatus::Done), _) => (PeerState::Holder, "store acknowledged"),
            (Some(StoreStatus::Pending), _) => (PeerState::Storing, "store not acknowledged yet"),
            (Some(StoreStatus::Failed), _) => (PeerState::Failed, "store failed"),
            (Some(StoreStatus::NotSent), _) => (PeerState::Failed, "store not sent: the connection had closed"),
            (None, _) if hop.stage == PeerStage::Responded && request.is_next => {
                (PeerState::Next, "receives the record next")
            }
            (None, _) if hop.has_record && !hop.is_late => (PeerState::Holder, "returned the record"),
            (None, _) => return None,
        };
        let has_lost_copy = state == PeerState::Holder && self.scene.has_stopped_since(&hop.id, self.query);
        Some(RecordStatus { state: if has_lost_copy { PeerState::Stopped } else { state }, label })
    }

    /// Returns what went wrong with a peer, if anything did.
    fn describe_problem(&self, hop: &LookupPeer) -> Option<String> {
        let broken_rule =
            self.scene.state.visible_violations(self.query).iter().find(|rule| rule.peer() == Some(hop.id));
        if let Some(rule) = broken_rule {
            return Some(rule.describe(|peer| names::short(self.scene, peer)));
        }
        match &hop.failure {
            Some(failure) if hop.is_late => Some(format!("later: {failure}")),
            Some(failure) => Some(failure.to_string()),
            None if hop.anomalies.is_empty() => None,
            None => Some(format_oddities(&hop.anomalies)),
        }
    }

    /// Returns all facts about one request, including those whose columns do not fit.
    pub(crate) fn describe(&self, request: &Request) -> String {
        let hop = request.hop;
        let mut facts = vec![format!("hop {}", u32::from(hop.depth) + 1)];
        facts.push(match hop.referrer {
            Some(_) => format!("referred by {}", self.referrer(hop)),
            None => "from the routing table".to_owned(),
        });
        if let Some(start) = hop.requested_at {
            facts.push(format!("queried after {}", text::format_short_duration(start.since(self.lookup.started))));
        }
        if hop.stage == PeerStage::Responded {
            facts.push(format!(
                "returned {} ({} new)",
                pluralize(hop.returned_peer_count.into(), "peer"),
                hop.new_peer_count
            ));
        } else if hop.is_late && hop.failure.is_none() {
            facts.push(format!(
                "returned {} after the lookup had ended",
                pluralize(hop.returned_peer_count.into(), "peer")
            ));
        }
        facts.extend(self.record_status(request).map(|record| record.label.to_owned()));
        facts.extend(self.describe_problem(hop));
        if let Some(rank) = self.true_ranks.get(&hop.id) {
            facts.push(format!("rank {rank} of all running nodes"));
        }
        facts.join(" · ")
    }
}

struct RecordStatus {
    state: PeerState,
    label: &'static str,
}

/// Returns the ranks of the closest running demo nodes. This node takes a rank too, although no lookup returns it.
fn true_ranks(scene: &Scene, query: &Query, lookup: &Lookup) -> HashMap<PeerId, usize> {
    let own_distance = scene.state.position.distance(&lookup.target);
    let mut ranks = HashMap::new();
    for (index, peer) in query.truth.iter().flat_map(|truth| &truth.closest).enumerate() {
        let is_behind_this_node = own_distance < Position::from_peer(peer).distance(&lookup.target);
        ranks.insert(*peer, index + 1 + usize::from(is_behind_this_node));
    }
    ranks
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
struct Period {
    start: Timestamp,
    end: Timestamp,
}

/// Returns the time during which the lookup waited for a peer.
fn period(lookup: &Lookup, hop: &LookupPeer, now: Timestamp) -> Option<Period> {
    let start = hop.requested_at?;
    let end = hop.completed_at.unwrap_or_else(|| now.min(start.after(PEER_TIMEOUT)));
    Some(Period { start, end: end.min(lookup.ended.unwrap_or(end)).max(start) })
}

/// Returns the time that the request to store the record at a peer took, including any dial.
fn store_period(query: &Query, hop: &LookupPeer, now: Timestamp) -> Option<Period> {
    let start = hop.store_started_at?;
    let end = hop.store_completed_at.unwrap_or(now).min(query.finished.unwrap_or(now));
    Some(Period { start, end: end.max(start) })
}

/// The time axis. It skips the time in which no request was open, such as the pauses between steps.
struct Axis {
    /// Sorted, and not overlapping.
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
