//! The graph of the request rate: incoming requests above a baseline, and outgoing ones below it.

use std::time::Duration;

use ratatui::{
    layout::{Constraint, Layout, Rect},
    style::Style,
    symbols::Marker,
    text::{Line, Span},
    widgets::{Axis, Chart, Dataset, GraphType},
};

use super::traffic;
use crate::view::{
    Scene,
    theme::Charset,
    widgets::{
        canvas::{Canvas, padded, split_top, to_u16},
        frame::{self, Emphasis, Legend},
        line::{self, part},
        list::Overflow,
        text,
    },
};
use kadscope_engine::{
    dht::Timestamp,
    format::count_to_f64,
    state::{
        requests::{RATE_HISTORY_SECS, RateSample},
        time_series::SAMPLE_INTERVAL,
    },
};

/// The width of the labels on the vertical axis, with a blank after them.
const AXIS_WIDTH: u16 = 6;
/// The periods that the graph can cover. It uses the shortest period that spans the whole session, or else the longest.
const PERIODS_SECS: [usize; 3] = [30, 60, RATE_HISTORY_SECS];

type Measure = fn(&RateSample) -> u32;

pub(super) fn draw(canvas: &mut Canvas, area: Rect, scene: &Scene) {
    let theme = scene.theme;
    let samples = recent_samples(scene);
    let period = format_period(scene);

    let mut name = part(0, "Requests", theme.strong);
    if !scene.hides.controls {
        name.spans.insert(0, Span::styled("F8 ", theme.strong_accent));
    }
    let title = vec![name, part(1, format!("per second, last {period}"), theme.quiet)];
    let mut inside = padded(frame::draw_frame(canvas, area, scene, Emphasis::Normal, title));
    if let Some(traffic) = traffic::summary(scene, 0) {
        let parts = vec![part(1, "Traffic since the start", theme.quiet), traffic];
        inside = canvas.write_above(inside, vec![line::fit(parts, &Span::raw("  "), inside.width.into())]);
    }

    let half = Constraint::Length(inside.height.saturating_sub(1) / 2);
    let [upper, baseline, lower, spare] =
        Layout::vertical([half, Constraint::Length(1), half, Constraint::Fill(1)]).areas(inside);
    let lower = lower.union(spare);
    let peak = |measure: Measure| samples.iter().map(measure).max().unwrap_or(0);
    let scale = round_up_scale(peak(|sample| sample.received.max(sample.sent).max(sample.failed)));

    draw_baseline(canvas, baseline, scene, &period);
    let half_graph = |area, sign| HalfGraph { area, samples: &samples, scale, sign };
    half_graph(upper, 1.0).draw(canvas, scene, &[(|sample| sample.received, theme.accent)]);
    half_graph(lower, -1.0).draw(
        canvas,
        scene,
        &[(|sample| sample.sent, theme.good), (|sample| sample.failed, theme.bad)],
    );

    if peak(|sample| sample.received) == 0 {
        draw_idle_note(canvas, upper, scene, "incoming", &period);
    }
    if peak(|sample| sample.sent.max(sample.failed)) == 0 {
        let direction = if scene.state.requests.has_unobserved_requests() { "observed outgoing" } else { "outgoing" };
        draw_idle_note(canvas, lower, scene, direction, &period);
    }
    frame::draw_statistics(canvas, area, scene, &legend(scene, &samples), Overflow::default());
}

/// Writes a note in the middle of a half of the graph that has no requests.
fn draw_idle_note(canvas: &mut Canvas, area: Rect, scene: &Scene, direction: &str, period: &str) {
    let (row, _) = split_top(split_top(area, area.height / 2).1, 1);
    let text = format!("no {direction} requests in the last {period}");
    let row = Rect { x: row.x + AXIS_WIDTH, width: row.width.saturating_sub(AXIS_WIDTH), ..row };
    canvas.render_widget(Line::styled(text, scene.theme.quiet).centered(), row);
}

/// Returns the number of seconds that the graph covers.
pub(super) fn period_secs(scene: &Scene) -> usize {
    let elapsed = scene.now.since(Timestamp::default()).as_secs();
    PERIODS_SECS.into_iter().find(|period| elapsed < *period as u64).unwrap_or(RATE_HISTORY_SECS)
}

pub(super) fn format_period(scene: &Scene) -> String {
    match period_secs(scene) {
        seconds @ ..60 => format!("{seconds} s"),
        seconds => format!("{} min", seconds / 60),
    }
}

/// Returns one sample per second, oldest first.
fn recent_samples(scene: &Scene) -> Vec<RateSample> {
    let rates = &scene.state.requests.rates;
    let elapsed = scene.now.since(Timestamp::default()).as_secs();
    let length = period_secs(scene);

    // While there are no new requests, advance the graph only once per `SAMPLE_INTERVAL` instead of every second, so
    // that an idle screen rarely changes.
    let since_step = usize::try_from(elapsed % SAMPLE_INTERVAL.as_secs()).unwrap_or(0);
    let latest: Vec<_> = rates.recent(scene.now, since_step).collect();
    let idle_secs = latest.iter().rev().take_while(|sample| sample.is_none()).count();
    let end = scene.now.before(Duration::from_secs(idle_secs as u64));

    let recent: Vec<RateSample> = rates.recent(end, length).map(|sample| sample.copied().unwrap_or_default()).collect();
    let mut samples = vec![RateSample::default(); length - recent.len()];
    samples.extend(recent);
    samples
}

/// Returns the limit of the vertical axis: `peak` rounded up to one significant digit (34 becomes 40), and at least 5.
fn round_up_scale(peak: u32) -> u32 {
    let magnitude = 10_u32.pow(peak.max(1).ilog10());
    peak.div_ceil(magnitude).saturating_mul(magnitude).max(5)
}

fn draw_baseline(canvas: &mut Canvas, area: Rect, scene: &Scene, period: &str) {
    let theme = scene.theme;
    let start = format!(" {period} ago ");
    let rule_width = usize::from(area.width.saturating_sub(AXIS_WIDTH)).saturating_sub(start.len() + " now".len() + 1);
    let line = Line::from(vec![
        Span::styled(format!("{:>1$} ", 0, usize::from(AXIS_WIDTH - 1)), theme.quiet),
        Span::styled("─", theme.frame),
        Span::styled(start, theme.quiet),
        Span::styled("─".repeat(rule_width), theme.frame),
        Span::styled(" now", theme.quiet),
    ]);
    canvas.render_widget(line, area);
}

/// The part of the graph on one side of the baseline.
struct HalfGraph<'a> {
    area: Rect,
    samples: &'a [RateSample],
    /// The rate at the edge that is farthest from the baseline.
    scale: u32,
    /// 1 if the bars grow upward, and -1 if they grow downward.
    sign: f64,
}

impl HalfGraph<'_> {
    /// Draws the series in order, so that a later one covers the earlier ones.
    fn draw(&self, canvas: &mut Canvas, scene: &Scene, series: &[(Measure, Style)]) {
        let [labels, plot] = Layout::horizontal([Constraint::Length(AXIS_WIDTH), Constraint::Fill(1)]).areas(self.area);
        if plot.is_empty() {
            return;
        }
        let label = format!("{}/s ", self.scale);
        let label_y = if self.sign > 0.0 { labels.y } else { labels.bottom() - 1 };
        let label_x = labels.right().saturating_sub(to_u16(text::width(&label))).max(labels.x);
        canvas.print(self.area, label_x, label_y, &[Span::styled(label, scene.theme.quiet)]);

        let (marker, dots_per_cell) =
            if scene.theme.charset == Charset::Unicode { (Marker::Braille, 2) } else { (Marker::Block, 1) };
        let dot_count = usize::from(plot.width) * dots_per_cell;
        let points: Vec<Vec<(f64, f64)>> = series.iter().map(|(measure, _)| self.points(*measure, dot_count)).collect();
        let datasets = series.iter().zip(&points).map(|((_, style), points)| {
            Dataset::default().marker(marker).graph_type(GraphType::Bar).style(*style).data(points)
        });
        let extent = f64::from(self.scale) * self.sign;
        let chart = Chart::new(datasets.collect())
            .x_axis(Axis::default().bounds([0.0, count_to_f64(dot_count - 1).max(1.0)]))
            .y_axis(Axis::default().bounds([extent.min(0.0), extent.max(0.0)]));
        canvas.render_widget(chart, plot);
    }

    /// Returns the top of the bar in each column of dots. A column that covers several seconds shows their peak.
    fn points(&self, measure: Measure, dot_count: usize) -> Vec<(f64, f64)> {
        let point = |dot: usize| {
            let first = dot * self.samples.len() / dot_count;
            let end = ((dot + 1) * self.samples.len() / dot_count).max(first + 1);
            let rate = self.samples[first..end].iter().map(measure).max().filter(|rate| *rate > 0)?;
            Some((count_to_f64(dot), f64::from(rate) * self.sign))
        };
        (0..dot_count).filter_map(point).collect()
    }
}

fn legend(scene: &Scene, samples: &[RateSample]) -> Legend {
    let theme = scene.theme;
    let total = |measure: Measure| samples.iter().map(|sample| u64::from(measure(sample))).sum::<u64>();
    let mut legend = Legend::default();
    let directions: [(&str, Style, &str, Measure); 2] =
        [("▲", theme.accent, "in", |sample| sample.received), ("▼", theme.good, "sent", |sample| sample.sent)];
    for (glyph, style, name, measure) in directions {
        let short = format!("{} {name}", total(measure));
        let long = format!("{short}, peak {}/s", samples.iter().map(measure).max().unwrap_or(0));
        legend.push_either(glyph, style, [&long, &short]);
    }
    legend.with("×", theme.bad, format!("{} failed", total(|sample| sample.failed)))
}
