//! Requests by kind: how many in the last minutes, how long this node's requests took, and where that time went.

use std::time::Duration;

use ratatui::{
    style::Style,
    text::{Line, Span},
};

use super::{Scene, text};
use kadscope_engine::{
    dht::{Direction, RpcKind, approximately},
    state::{
        RequestLog,
        requests::{Pulse, mean, quantiles},
    },
};

/// Columns for the last two minutes, five seconds each; with little room, two or three are merged.
const MINUTES: usize = 24;
/// Columns before the bars, and the minimum for the bars.
const FIXED: usize = 54;
const LEAST_BAR: usize = 20;
/// Maximum columns of a bar, and columns of the number after it.
const MOST_BAR: usize = 40;
const NUMBER: usize = 8;
/// Glyphs for the request, the connection, and identify.
const GLYPHS: [&str; 3] = ["█", "▒", "░"];

/// The table: one line per kind, and one for identify.
pub(super) struct ByKind<'a> {
    scene: &'a Scene<'a>,
    /// Columns for the last two minutes; 0 if there is no room.
    minutes: usize,
    /// Columns for the bars.
    bars: usize,
    /// The duration that the longest bar stands for.
    longest: Duration,
}

impl<'a> ByKind<'a> {
    pub(super) fn new(scene: &'a Scene<'a>, room: usize) -> Self {
        let log = &scene.state.requests;
        let has_room = |minutes: &usize| room >= FIXED + 2 * (minutes + 1) + LEAST_BAR;
        let minutes = [MINUTES, MINUTES / 2, MINUTES / 3].into_iter().find(has_room).unwrap_or(0);
        let charts = if minutes > 0 { 2 * (minutes + 1) } else { 0 };
        let averages = RpcKind::ALL.iter().map(|kind| average(log, *kind).iter().sum::<Duration>());
        let longest = averages.chain(mean(log.identify())).max().unwrap_or_default();
        Self { scene, minutes, bars: room.saturating_sub(FIXED + charts + NUMBER).min(MOST_BAR), longest }
    }

    pub(super) fn lines(&self) -> Vec<Line<'static>> {
        let kinds = RpcKind::ALL.into_iter().map(|kind| self.kind(kind));
        std::iter::once(self.titles()).chain(kinds).chain([self.identify()]).collect()
    }

    fn titles(&self) -> Line<'static> {
        let minutes = self.column("last 2 min");
        let times = ["50 %", "90 %", "99 %"].map(|title| format!(" {title:>6}")).concat();
        let titles = format!(" {:<13} {:>8}{minutes} {:>8}{minutes}{times}  average time", "kind", "in", "out");
        Line::styled(titles, self.scene.theme.quiet)
    }

    fn kind(&self, kind: RpcKind) -> Line<'static> {
        let (log, theme) = (&self.scene.state.requests, self.scene.theme);
        let (came, left) = (log.total(Direction::In, kind), log.total(Direction::Out, kind));
        let mut spans = vec![
            Span::raw(format!(" {:<13} {came:>8}", kind.word())),
            Span::styled(self.chart(|pulse| pulse.served[kind as usize]), theme.accent),
            Span::raw(format!(" {left:>8}")),
            Span::styled(self.chart(|pulse| pulse.asked[kind as usize]), theme.good),
            Span::raw(times(log.quantiles(kind))),
        ];
        if kind == RpcKind::AddProvider && left > 0 {
            spans.push(Span::styled("no response", theme.quiet));
        }
        let [connect, request] = average(log, kind);
        spans.extend(self.stacked([request, connect, Duration::ZERO]));
        Line::from(spans)
    }

    /// Returns how long peers took to identify themselves. This has its own line, because requests do not wait for it.
    fn identify(&self) -> Line<'static> {
        let log = &self.scene.state.requests;
        let blank = self.column("");
        let name = format!(" {:<13} {:>8}{blank} {:>8}{blank}", "identify", "", "");
        let mut spans = vec![Span::styled(name, self.scene.theme.quiet), Span::raw(times(quantiles(log.identify())))];
        spans.extend(self.stacked([Duration::ZERO, Duration::ZERO, mean(log.identify()).unwrap_or_default()]));
        Line::from(spans)
    }

    /// Returns a chart of the last two minutes; empty if there is no room.
    fn chart(&self, of: impl Fn(&Pulse) -> u32) -> String {
        if self.minutes == 0 {
            return String::new();
        }
        let counts = self.scene.state.requests.pulse.last(self.scene.now, MINUTES);
        let mut counts: Vec<u64> = counts.map(|pulse| pulse.map_or(0, &of).into()).collect();
        counts.splice(..0, std::iter::repeat_n(0, MINUTES - counts.len())); // a new session starts at the right
        let sums = counts.chunks(MINUTES / self.minutes).map(|columns| columns.iter().sum::<u64>());
        self.column(&text::sparkline(sums.map(|sum| (sum > 0).then_some(sum))))
    }

    fn column(&self, words: &str) -> String {
        let minutes = self.minutes;
        let words = text::cut(words, minutes);
        if minutes > 0 { format!(" {words:>minutes$}") } else { String::new() }
    }

    /// Returns durations as parts of one bar, in proportion to the longest bar, followed by their sum.
    fn stacked(&self, [request, connect, identify]: [Duration; 3]) -> Vec<Span<'static>> {
        let all = request + connect + identify;
        if all.is_zero() {
            return Vec::new();
        }
        let ([full, half, light], theme) = (GLYPHS, self.scene.theme);
        let parts = [(connect, half, Style::new()), (request, full, theme.good), (identify, light, Style::new())];
        let parts = parts.into_iter().filter(|(time, ..)| !time.is_zero());
        let mut spans: Vec<Span> =
            parts.map(|(time, glyph, style)| Span::styled(glyph.repeat(self.columns_of(time)), style)).collect();
        spans.push(Span::raw(format!(" {}", text::duration(all))));
        spans
    }

    fn columns_of(&self, time: Duration) -> usize {
        let share = time.as_secs_f64() / self.longest.as_secs_f64();
        text::bar_columns((share * approximately(self.bars)).round()).max(1)
    }
}

/// Returns how long this node's requests take on average: to connect, and from there to the response.
fn average(log: &RequestLog, kind: RpcKind) -> [Duration; 2] {
    let connect = mean(log.took(kind).map(|took| took.connect.unwrap_or_default()));
    let request = mean(log.took(kind).map(|took| took.request));
    [connect, request].map(Option::unwrap_or_default)
}

/// Returns durations in columns of seven, followed by a gap.
fn times(times: [Option<Duration>; 3]) -> String {
    let short = |time| text::duration(time).replace(' ', "");
    format!("{}  ", times.map(|time| format!(" {:>6}", time.map(short).unwrap_or_default())).concat())
}
