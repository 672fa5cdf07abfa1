//! Charts of the last minutes, one column per five seconds: requests, failures, lost peers, round trips, table,
//! records.

use ratatui::{
    layout::{Constraint, Layout, Rect},
    style::Style,
    text::Line,
    widgets::Sparkline,
};

use super::{Scene, canvas::Canvas, text};
use kadscope_engine::state::requests::Pulse;

/// Minimum and maximum columns of a chart.
const LEAST: u16 = 12;
const MOST: u16 = 36;
/// Columns of the number next to it.
const NUMBER: u16 = 7;

/// One chart. `of` returns its value for a column.
struct Chart {
    name: &'static str,
    of: fn(&Pulse) -> Option<u64>,
    value: Value,
    style: Style,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Value {
    /// Without one, nothing was counted.
    Count,
    Micros,
    /// It holds until the next one.
    Level,
}

/// Draws as many charts as fit next to each other, in one line.
pub(super) fn draw(canvas: &mut Canvas, area: Rect, scene: &Scene) {
    let theme = scene.theme;
    let chart = |name, value, style, of| Chart { name, of, value, style };
    let charts = [
        chart("out", Value::Count, theme.good, |pulse| Some(sum(&pulse.asked))),
        chart("in", Value::Count, theme.accent, |pulse| Some(sum(&pulse.served))),
        chart("failed", Value::Count, theme.bad, |pulse| Some(pulse.failed.into())),
        chart("lost", Value::Count, theme.bad, |pulse| Some(pulse.lost.into())),
        chart("rtt", Value::Micros, Style::new(), |pulse| pulse.rtt.map(|rtt| rtt.as_micros().try_into().unwrap_or(0))),
        chart("table", Value::Level, Style::new(), |pulse| pulse.table.map(u64::from)),
        chart("records", Value::Level, Style::new(), |pulse| pulse.records.map(u64::from)),
    ];
    let fixed = |chart: &Chart| u16::try_from(chart.name.len()).unwrap_or(0) + NUMBER + 3;
    let mut shown = charts.len();
    let needed = |shown: usize| charts[..shown].iter().map(|chart| fixed(chart) + LEAST).sum::<u16>();
    while shown > 1 && needed(shown) > area.width {
        shown -= 1;
    }
    let rest = area.width.saturating_sub(charts[..shown].iter().map(fixed).sum());
    let width = (rest / u16::try_from(shown).unwrap_or(1)).min(MOST);
    let rooms = Layout::horizontal(charts[..shown].iter().map(|chart| Constraint::Length(fixed(chart) + width)));
    for (chart, room) in charts.iter().zip(rooms.split(area).iter()) {
        draw_chart(canvas, *room, scene, chart, width);
    }
}

fn draw_chart(canvas: &mut Canvas, area: Rect, scene: &Scene, chart: &Chart, width: u16) {
    let name = u16::try_from(chart.name.len() + 2).unwrap_or(0);
    let [label, bars, number] =
        Layout::horizontal([Constraint::Length(name), Constraint::Length(width), Constraint::Fill(1)]).areas(area);
    let values = values(scene, chart, width.into());
    let last = values.last().copied().flatten();
    let shown = match last {
        Some(micros) if chart.value == Value::Micros => text::duration(std::time::Duration::from_micros(micros)),
        Some(value) => value.to_string(),
        None => String::new(),
    };
    canvas.render_widget(Line::styled(format!(" {} ", chart.name), scene.theme.quiet), label);
    canvas.render_widget(Sparkline::default().data(values).style(chart.style), bars);
    canvas.render_widget(Line::raw(format!(" {shown}")), number);
}

/// Returns a chart's values for the last columns.
fn values(scene: &Scene, chart: &Chart, columns: usize) -> Vec<Option<u64>> {
    let pulse = &scene.state.requests.pulse;
    let mut last = pulse.before(scene.now, columns).and_then(chart.of);
    let value = |column: Option<&Pulse>| {
        last = column.and_then(chart.of).or(match chart.value {
            Value::Count => Some(0),
            Value::Micros => None,
            Value::Level => last,
        });
        last
    };
    let shown: Vec<_> = pulse.last(scene.now, columns).map(value).collect();
    let mut values = vec![None; columns.saturating_sub(shown.len())]; // a new session starts at the right
    values.extend(shown);
    values
}

fn sum(counts: &[u32]) -> u64 {
    counts.iter().map(|count| u64::from(*count)).sum()
}
