//! Sparklines of recent activity, with one column per five seconds.

use ratatui::{
    layout::{Constraint, Layout, Rect},
    style::Style,
    text::Line,
    widgets::Sparkline,
};

use super::{canvas::Canvas, text};
use crate::view::Scene;
use kadscope_engine::state::requests::ActivitySample;

const MIN_CHART_WIDTH: u16 = 12;
const MAX_CHART_WIDTH: u16 = 36;
/// The width of the latest value, which is shown next to its chart.
const VALUE_WIDTH: u16 = 7;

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
    /// A duration in microseconds. An interval without a sample is left blank.
    Micros,
    /// A level that stays the same until the next sample.
    Gauge,
}

/// Draws as many charts as fit next to each other, in one line.
pub(crate) fn draw(canvas: &mut Canvas, area: Rect, scene: &Scene) {
    let theme = scene.theme;
    let chart = |name, kind, style, sample| Chart { name, sample, kind, style };
    let charts = [
        chart("out", MetricKind::Counter, theme.good, |pulse| Some(sum(&pulse.sent))),
        chart("in", MetricKind::Counter, theme.accent, |pulse| Some(sum(&pulse.received))),
        chart("failed", MetricKind::Counter, theme.bad, |pulse| Some(pulse.failed.into())),
        chart("lost", MetricKind::Counter, theme.bad, |pulse| Some(pulse.peers_lost.into())),
        chart("rtt", MetricKind::Micros, Style::new(), |pulse| {
            pulse.max_rtt.map(|rtt| rtt.as_micros().try_into().unwrap_or(0))
        }),
        chart("table", MetricKind::Gauge, Style::new(), |pulse| pulse.table_size.map(u64::from)),
        chart("records", MetricKind::Gauge, Style::new(), |pulse| pulse.record_count.map(u64::from)),
    ];

    let text_width = |chart: &Chart| u16::try_from(chart.name.len()).unwrap_or(0) + VALUE_WIDTH + 3;
    let mut visible_count = charts.len();
    let min_width = |visible_count: usize| {
        charts[..visible_count].iter().map(|chart| text_width(chart) + MIN_CHART_WIDTH).sum::<u16>()
    };
    while visible_count > 1 && min_width(visible_count) > area.width {
        visible_count -= 1;
    }

    let spare_width = area.width.saturating_sub(charts[..visible_count].iter().map(text_width).sum());
    let width = (spare_width / u16::try_from(visible_count).unwrap_or(1)).min(MAX_CHART_WIDTH);
    let layout =
        Layout::horizontal(charts[..visible_count].iter().map(|chart| Constraint::Length(text_width(chart) + width)));
    for (chart, chart_area) in charts.iter().zip(layout.split(area).iter()) {
        draw_chart(canvas, *chart_area, scene, chart, width);
    }
}

fn draw_chart(canvas: &mut Canvas, area: Rect, scene: &Scene, chart: &Chart, width: u16) {
    let label_width = u16::try_from(chart.name.len() + 2).unwrap_or(0);
    let [label_area, bars_area, value_area] =
        Layout::horizontal([Constraint::Length(label_width), Constraint::Length(width), Constraint::Fill(1)])
            .areas(area);
    let values = chart_values(scene, chart, width.into());
    let latest = values.last().copied().flatten();
    let latest_text = match latest {
        Some(micros) if chart.kind == MetricKind::Micros => {
            text::format_short_duration(std::time::Duration::from_micros(micros))
        }
        Some(value) => value.to_string(),
        None => String::new(),
    };

    canvas.render_widget(Line::styled(format!(" {} ", chart.name), scene.theme.quiet), label_area);
    canvas.render_widget(Sparkline::default().data(values).style(chart.style), bars_area);
    canvas.render_widget(Line::raw(format!(" {latest_text}")), value_area);
}

/// Returns a chart's values for the last columns.
fn chart_values(scene: &Scene, chart: &Chart, columns: usize) -> Vec<Option<u64>> {
    let pulse = &scene.state.requests.activity;
    let mut last = pulse.last_before(scene.now, columns).and_then(chart.sample);
    let mut samples = Vec::with_capacity(columns);
    for interval in pulse.recent(scene.now, columns) {
        let fallback = match chart.kind {
            MetricKind::Counter => Some(0),
            MetricKind::Micros => None,
            MetricKind::Gauge => last,
        };
        last = interval.and_then(chart.sample).or(fallback);
        samples.push(last);
    }

    // The chart of a new session starts at the right edge.
    let mut values = vec![None; columns.saturating_sub(samples.len())];
    values.extend(samples);
    values
}

fn sum(counts: &[u32]) -> u64 {
    counts.iter().map(|count| u64::from(*count)).sum()
}
