//! Sparklines of recent activity, with one column per five seconds.

use std::time::Duration;

use ratatui::{
    layout::Rect,
    style::Style,
    text::{Line, Span},
};

use super::{canvas::Canvas, line, text};
use crate::view::{Scene, Theme};
use kadscope_engine::state::{Peer, requests::ActivitySample, time_series::SAMPLE_INTERVAL};

/// The bars of a sparkline, in ascending height. The tallest does not fill its cell, so it never touches the line
/// above.
const BARS: [&str; 5] = ["▂", "▃", "▄", "▅", "▆"];
const BASELINE: &str = "▁";

const MIN_CHART_WIDTH: usize = 10;
const MAX_CHART_WIDTH: usize = 36;
/// The width of the latest value and its unit, which are shown next to their chart.
const VALUE_WIDTH: usize = 11;
/// The maximum number of columns over which a ping time is repeated. Peers are pinged only every 15 seconds, so the
/// chart would otherwise have gaps.
const COLUMNS_PER_PING: usize = 4;

struct Chart {
    name: &'static str,
    /// Extracts the chart's value from one interval.
    sample: fn(&ActivitySample) -> Option<u64>,
    kind: MetricKind,
    style: Style,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum MetricKind {
    /// A number of events. An interval without a sample counts as zero.
    Counter,
    /// A duration in microseconds, which stays the same until the next sample.
    Micros,
    /// A quantity that stays the same until the next sample. The string is its unit, such as "peers".
    Gauge(&'static str),
}

/// Returns one bar per value, scaled to the greatest. The baseline shows where a value is zero or missing.
pub(crate) fn sparkline(theme: &Theme, values: &[Option<u64>], style: Style) -> Line<'static> {
    let max_value = values.iter().flatten().max().copied().unwrap_or(0);
    let bar = |value: &Option<u64>| match *value {
        None | Some(0) => Span::styled(BASELINE, theme.frame),
        Some(value) => {
            let level = (u128::from(value) * BARS.len() as u128).div_ceil(max_value.into());
            Span::styled(BARS[usize::try_from(level - 1).unwrap_or(0)], style)
        }
    };
    values.iter().map(bar).collect()
}

/// Returns a chart of a peer's recent ping times, followed by their maximum, or `None` if there are no recent pings.
pub(crate) fn ping_chart(scene: &Scene, peer: &Peer, columns: usize) -> Option<Line<'static>> {
    let samples: Vec<Option<&Duration>> = peer.rtt_history.recent(scene.now, columns).collect();
    let longest = samples.iter().flatten().max()?;

    let mut values = vec![None; columns - samples.len()];
    for index in 0..samples.len() {
        let latest = samples[..=index].iter().rev().take(COLUMNS_PER_PING).flatten().next();
        values.push(latest.map(|time| to_micros(**time)));
    }
    let mut chart = sparkline(scene.theme, &values, scene.theme.good);
    chart.push_span(Span::styled(format!(" max {}", text::format_short_duration(**longest)), scene.theme.quiet));
    Some(chart)
}

/// Draws as many charts as fit next to each other, in one line.
pub(crate) fn draw(canvas: &mut Canvas, area: Rect, scene: &Scene) {
    let theme = scene.theme;
    let chart = |name, kind, style, sample| Chart { name, sample, kind, style };
    let all_charts = [
        chart("sent", MetricKind::Counter, theme.good, |pulse| Some(sum(&pulse.sent))),
        chart("in", MetricKind::Counter, theme.accent, |pulse| Some(sum(&pulse.received))),
        chart("failed", MetricKind::Counter, theme.bad, |pulse| Some(pulse.failed.into())),
        chart("lost", MetricKind::Counter, theme.bad, |pulse| Some(pulse.peers_lost.into())),
        chart("rtt", MetricKind::Micros, theme.good, |pulse| pulse.max_rtt.map(to_micros)),
        chart("table", MetricKind::Gauge("peers"), theme.accent, |pulse| pulse.table_size.map(u64::from)),
        chart("records", MetricKind::Gauge("held"), theme.mark, |pulse| pulse.record_count.map(u64::from)),
    ];

    let text_width = |charts: &[Chart]| charts.iter().map(|chart| chart.name.len() + VALUE_WIDTH + 3).sum::<usize>();
    let mut charts = &all_charts[..];
    while charts.len() > 1 && text_width(charts) + charts.len() * MIN_CHART_WIDTH > area.width.into() {
        charts = &charts[..charts.len() - 1];
    }
    let width = (usize::from(area.width).saturating_sub(text_width(charts)) / charts.len()).min(MAX_CHART_WIDTH);
    canvas.render_widget(charts.iter().flat_map(|chart| chart_spans(scene, chart, width)).collect::<Line>(), area);
}

fn chart_spans(scene: &Scene, chart: &Chart, width: usize) -> Vec<Span<'static>> {
    let values = chart_values(scene, chart, width);
    let latest = match (values.last().copied().flatten(), chart.kind) {
        (None, _) => String::new(),
        (Some(count), MetricKind::Counter) => format!(" {count} in {} s", SAMPLE_INTERVAL.as_secs()),
        (Some(micros), MetricKind::Micros) => {
            format!(" {}", text::format_short_duration(Duration::from_micros(micros)))
        }
        (Some(level), MetricKind::Gauge(unit)) => format!(" {level} {unit}"),
    };

    let mut spans = vec![Span::styled(format!(" {} ", chart.name), scene.theme.quiet)];
    spans.extend(sparkline(scene.theme, &values, chart.style).spans);
    spans.extend(line::pad(Line::raw(latest), VALUE_WIDTH + 1).spans);
    spans
}

/// Returns a chart's value for each of the last `columns` intervals, oldest first.
fn chart_values(scene: &Scene, chart: &Chart, columns: usize) -> Vec<Option<u64>> {
    let pulse = &scene.state.requests.activity;
    let mut last = pulse.last_before(scene.now, columns).and_then(chart.sample);
    let mut samples = Vec::with_capacity(columns);
    for interval in pulse.recent(scene.now, columns) {
        let fallback = if chart.kind == MetricKind::Counter { Some(0) } else { last };
        last = interval.and_then(chart.sample).or(fallback);
        samples.push(last);
    }

    // A new session has fewer intervals than columns. Pad on the left, so that the newest value is at the right edge.
    let mut values = vec![None; columns.saturating_sub(samples.len())];
    values.extend(samples);
    values
}

fn to_micros(duration: Duration) -> u64 {
    u64::try_from(duration.as_micros()).unwrap_or(u64::MAX)
}

fn sum(counts: &[u32]) -> u64 {
    counts.iter().map(|count| u64::from(*count)).sum()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sparkline_is_scaled_above_a_baseline() {
        let draw = |values: &[Option<u64>]| sparkline(&Theme::plain(), values, Style::new()).to_string();
        assert_eq!(draw(&[None, Some(0), Some(1), Some(50), Some(100)]), "▁▁▂▄▆");
        assert_eq!(draw(&[Some(u64::MAX)]), "▆");
        assert_eq!(draw(&[]), "");
    }
}
