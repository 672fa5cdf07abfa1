//! Requests by kind: how many in the last minutes, how long this node's requests took, and where that time went.

use std::time::Duration;

use ratatui::{
    style::Style,
    text::{Line, Span},
};

use super::{Scene, text};
use kadscope_engine::{
    dht::{Direction, RpcKind},
    format::count_to_f64,
    state::{
        RequestLog,
        requests::{ActivitySample, Percentiles, mean},
    },
};

/// A chart covers the last two minutes in intervals of five seconds. Narrow charts merge two or three per column.
const CHART_INTERVALS: usize = 24;
/// The width of everything before the bars, excluding the charts.
const FIXED_WIDTH: usize = 54;
const MIN_BAR_WIDTH: usize = 20;
const MAX_BAR_WIDTH: usize = 40;
/// The width of the total duration after a bar.
const TOTAL_WIDTH: usize = 8;

/// The durations that make up one stacked bar.
#[derive(Clone, Copy, Default)]
struct PhaseDurations {
    connect: Duration,
    request: Duration,
    identify: Duration,
}

impl PhaseDurations {
    fn total(self) -> Duration {
        self.connect + self.request + self.identify
    }
}

/// A table with one line per kind of request, and one for identify.
pub(super) struct RequestStatsTable<'a> {
    scene: &'a Scene<'a>,
    /// The width of each chart, or 0 if the charts do not fit.
    chart_width: usize,
    /// The width of the longest bar.
    bar_width: usize,
    /// The duration that the longest bar stands for.
    longest: Duration,
}

impl<'a> RequestStatsTable<'a> {
    pub(super) fn new(scene: &'a Scene<'a>, width: usize) -> Self {
        let log = &scene.state.requests;
        let fits = |chart_width: &usize| width >= FIXED_WIDTH + 2 * (chart_width + 1) + MIN_BAR_WIDTH;
        let chart_width =
            [CHART_INTERVALS, CHART_INTERVALS / 2, CHART_INTERVALS / 3].into_iter().find(fits).unwrap_or(0);
        let room_for_charts = if chart_width > 0 { 2 * (chart_width + 1) } else { 0 };
        let averages = RpcKind::ALL.iter().map(|kind| mean_durations(log, *kind).total());
        let longest = averages.chain(mean(log.identify_delays())).max().unwrap_or_default();
        Self {
            scene,
            chart_width,
            bar_width: width.saturating_sub(FIXED_WIDTH + room_for_charts + TOTAL_WIDTH).min(MAX_BAR_WIDTH),
            longest,
        }
    }

    pub(super) fn lines(&self) -> Vec<Line<'static>> {
        let kinds = RpcKind::ALL.into_iter().map(|kind| self.kind_line(kind));
        std::iter::once(self.header()).chain(kinds).chain([self.identify_line()]).collect()
    }

    fn header(&self) -> Line<'static> {
        let chart_title = self.chart_cell("last 2 min");
        let times = ["50%", "90%", "99%"].map(|title| format!(" {title:>6}")).concat();
        let titles = format!(" {:<13} {:>8}{chart_title} {:>8}{chart_title}{times}  average time", "kind", "in", "out");
        Line::styled(titles, self.scene.theme.quiet)
    }

    fn kind_line(&self, kind: RpcKind) -> Line<'static> {
        let log = &self.scene.state.requests;
        let theme = self.scene.theme;
        let incoming = log.total(Direction::In, kind);
        let outgoing = log.total(Direction::Out, kind);

        let mut spans = vec![
            Span::raw(format!(" {:<13} {incoming:>8}", kind.word())),
            Span::styled(self.chart(|pulse| pulse.received[kind as usize]), theme.accent),
            Span::raw(format!(" {outgoing:>8}")),
            Span::styled(self.chart(|pulse| pulse.sent[kind as usize]), theme.good),
            Span::raw(format_percentiles(log.percentiles(kind))),
        ];
        if kind == RpcKind::AddProvider && outgoing > 0 {
            spans.push(Span::styled("no response", theme.quiet));
        }
        spans.extend(self.stacked_bar(mean_durations(log, kind)));
        Line::from(spans)
    }

    /// Returns how long peers took to identify themselves. This has its own line, because requests do not wait for it.
    fn identify_line(&self) -> Line<'static> {
        let log = &self.scene.state.requests;
        let blank = self.chart_cell("");
        let name = format!(" {:<13} {:>8}{blank} {:>8}{blank}", "identify", "", "");
        let mut spans = vec![
            Span::styled(name, self.scene.theme.quiet),
            Span::raw(format_percentiles(Percentiles::from_samples(log.identify_delays()))),
        ];
        let identify = mean(log.identify_delays()).unwrap_or_default();
        spans.extend(self.stacked_bar(PhaseDurations { identify, ..PhaseDurations::default() }));
        Line::from(spans)
    }

    /// Returns a chart of the last two minutes; empty if there is no room.
    fn chart(&self, count_in: impl Fn(&ActivitySample) -> u32) -> String {
        if self.chart_width == 0 {
            return String::new();
        }
        let counts = self.scene.state.requests.activity.recent(self.scene.now, CHART_INTERVALS);
        let mut counts: Vec<u64> = counts.map(|pulse| pulse.map_or(0, &count_in).into()).collect();
        // The chart of a new session starts at the right edge.
        counts.splice(..0, std::iter::repeat_n(0, CHART_INTERVALS - counts.len()));
        let sums = counts.chunks(CHART_INTERVALS / self.chart_width).map(|columns| columns.iter().sum::<u64>());
        self.chart_cell(&text::sparkline(sums.map(|sum| (sum > 0).then_some(sum))))
    }

    fn chart_cell(&self, content: &str) -> String {
        let chart_width = self.chart_width;
        let content = text::truncate(content, chart_width);
        if chart_width > 0 { format!(" {content:>chart_width$}") } else { String::new() }
    }

    /// Returns durations as parts of one bar, in proportion to the longest bar, followed by their sum.
    fn stacked_bar(&self, phases: PhaseDurations) -> Vec<Span<'static>> {
        let total = phases.total();
        if total.is_zero() {
            return Vec::new();
        }

        let segments = [
            (phases.connect, "▒", Style::new()),
            (phases.request, "█", self.scene.theme.good),
            (phases.identify, "░", Style::new()),
        ];
        let mut spans = Vec::new();
        for (time, glyph, style) in segments {
            if !time.is_zero() {
                spans.push(Span::styled(glyph.repeat(self.segment_width(time)), style));
            }
        }
        spans.push(Span::raw(format!(" {}", text::format_short_duration(total))));
        spans
    }

    fn segment_width(&self, time: Duration) -> usize {
        let fraction = time.as_secs_f64() / self.longest.as_secs_f64();
        text::bar_columns((fraction * count_to_f64(self.bar_width)).round()).max(1)
    }
}

/// Returns how long this node's requests take on average: to connect, and from there to the response.
fn mean_durations(log: &RequestLog, kind: RpcKind) -> PhaseDurations {
    let connect = mean(log.timings(kind).map(|took| took.connect.unwrap_or_default()));
    let request = mean(log.timings(kind).map(|took| took.request));
    PhaseDurations {
        connect: connect.unwrap_or_default(),
        request: request.unwrap_or_default(),
        identify: Duration::ZERO,
    }
}

/// Formats the three quantiles, each seven columns wide, followed by a gap.
fn format_percentiles(times: Option<Percentiles>) -> String {
    let times = times.map_or([None; 3], |times| [times.p50, times.p90, times.p99].map(Some));
    let short = |time| text::format_short_duration(time).replace(' ', "");
    format!("{}  ", times.map(|time| format!(" {:>6}", time.map(short).unwrap_or_default())).concat())
}
