//! The smaller panels of the Requests dashboard.

use std::time::Duration;

use ratatui::{
    layout::Rect,
    style::Style,
    text::{Line, Span},
};

use super::graph;
use crate::view::{
    Scene,
    widgets::{
        canvas::{Canvas, padded},
        columns::{Column, Columns},
        frame::{self, Emphasis, Legend},
        line::{self, part},
        list::Overflow,
        names::Label,
        request_status, text,
    },
};
use kadscope_engine::{
    dht::{Direction, Failure, RpcKind, Timestamp},
    state::requests::{FailureCause, Percentiles},
};

/// The upper limits of the histogram's bins. The last bin has none.
const BIN_LIMITS_MS: [u64; 22] =
    [1, 2, 3, 5, 7, 10, 15, 20, 30, 50, 70, 100, 150, 200, 300, 500, 700, 1_000, 1_500, 2_000, 3_000, 5_000];
/// The glyph for bars. It does not fill the height of its cell, so that the bars in adjacent rows do not merge.
const BAR: &str = "▆";
const MIN_BAR_WIDTH: usize = 4;

/// A row of a bar chart.
struct Bar {
    label: String,
    count: u64,
}

/// Draws the frame of a panel, and returns the area for its text.
fn draw_panel(canvas: &mut Canvas, area: Rect, scene: &Scene, name: &str, note: Option<Span<'static>>) -> Rect {
    let mut title = vec![part(0, name, scene.theme.strong)];
    title.extend(note.map(|note| part(1, note.content, note.style)));
    let inside = frame::draw_frame(canvas, area, scene, Emphasis::Normal, title);
    padded(inside)
}

fn draw_note(canvas: &mut Canvas, area: Rect, scene: &Scene, note: &str) {
    let lines = text::wrap_limited(note, area.width.into(), area.height.into());
    canvas.write_lines(area, lines.into_iter().map(|line| Line::styled(line, scene.theme.quiet)).collect());
}

/// Draws as many labeled bars as fit in `inside`, and shows the number of omitted bars on the border of `area`.
fn draw_bars(canvas: &mut Canvas, area: Rect, inside: Rect, scene: &Scene, bars: &[Bar], style: Style) {
    let theme = scene.theme;
    let shown = &bars[..bars.len().min(inside.height.into())];
    let largest = shown.iter().map(|bar| bar.count).max().unwrap_or(0).max(1);
    let count_width = largest.to_string().len();
    let room = usize::from(inside.width).saturating_sub(count_width + 2);
    let longest_label = shown.iter().map(|bar| text::width(&bar.label)).max().unwrap_or(0);
    let label_width = longest_label.min(room.saturating_sub(MIN_BAR_WIDTH));
    let bar_width = room - label_width;

    let to_line = |bar: &Bar| {
        let filled = (u128::from(bar.count) * bar_width as u128).div_ceil(largest.into());
        let filled = usize::try_from(filled).unwrap_or(bar_width);
        let text_style = if bar.count == 0 { theme.quiet } else { Style::new() };
        let mut line = line::pad(Line::styled(bar.label.clone(), text_style), label_width);
        line.spans.extend([
            Span::styled(format!(" {}", BAR.repeat(filled)), style),
            Span::styled(format!("{}{}", if filled > 0 { " " } else { "" }, bar.count), text_style),
        ]);
        line
    };
    canvas.write_lines(inside, shown.iter().map(to_line).collect());
    let hidden = bars.len() - shown.len();
    frame::draw_statistics(
        canvas,
        area,
        scene,
        &Legend::default(),
        Overflow { above: false, below: hidden > 0, hidden: Some(hidden) },
    );
}

/// Draws a histogram of the times from sending a request to its response.
pub(super) fn draw_response_times(canvas: &mut Canvas, area: Rect, scene: &Scene) {
    let Scene { state, theme, .. } = *scene;
    let timings = RpcKind::ALL.into_iter().flat_map(|kind| state.requests.timings(kind));
    let times: Vec<Duration> = timings.map(|timing| timing.request).collect();
    let note = (!times.is_empty()).then(|| Span::styled(format!("last {}", times.len()), theme.quiet));
    let inside = draw_panel(canvas, area, scene, "Response times", note);
    if times.is_empty() {
        return draw_note(
            canvas,
            inside,
            scene,
            "No responses yet. Failed dials and ADD_PROVIDER have no response time.",
        );
    }
    draw_bars(canvas, area, inside, scene, &histogram(&times, inside.height.into()), theme.good);

    let mut legend = Legend::default();
    if let Some(Percentiles { p50, p90, p99 }) = Percentiles::from_samples(times.into_iter()) {
        for (name, time) in [("50%", p50), ("90%", p90), ("99%", p99)] {
            legend.push(name, Style::new(), text::format_short_duration(time));
        }
    }
    frame::draw_statistics(canvas, area, scene, &legend, Overflow::default());
}

/// Returns at most `max_rows` bins that cover all times. Neighboring bins are merged if there are too many.
fn histogram(times: &[Duration], max_rows: usize) -> Vec<Bar> {
    let limits = BIN_LIMITS_MS.map(Duration::from_millis);
    let mut counts = [0_u64; BIN_LIMITS_MS.len() + 1];
    for time in times {
        counts[limits.partition_point(|limit| limit <= time)] += 1;
    }

    let max_rows = max_rows.clamp(1, counts.len());
    let first_used = counts.iter().position(|count| *count > 0).unwrap_or(0);
    let used = counts.iter().rposition(|count| *count > 0).unwrap_or(0) + 1 - first_used;
    let step = used.div_ceil(max_rows);
    let span = (step * max_rows).min(counts.len());
    let first = first_used.saturating_sub((span - used) / 2).min(counts.len() - span);

    let format_limit = |millis: u64| {
        if millis < 1_000 { format!("{millis} ms") } else { text::format_short_duration(Duration::from_millis(millis)) }
    };
    let bin = |start: usize| {
        let end = (start + step).min(counts.len());
        let label = match BIN_LIMITS_MS.get(end - 1) {
            Some(limit) => format!("< {}", format_limit(*limit)),
            None => "slower".to_owned(),
        };
        Bar { label: format!("{label:>8}"), count: counts[start..end].iter().sum() }
    };
    (first..first + span).step_by(step).map(bin).collect()
}

pub(super) fn draw_failures(canvas: &mut Canvas, area: Rect, scene: &Scene) {
    let Scene { state, theme, .. } = *scene;
    let failed = state.requests.failed_count();
    let attempts =
        RpcKind::ALL.into_iter().map(|kind| state.requests.attempted(kind)).fold(0, u64::saturating_add).max(failed);
    let rate = (failed > 0).then(|| Span::styled(format!("{failed} of {attempts} attempted"), theme.bad));
    let inside = draw_panel(canvas, area, scene, "Failures", rate);
    if failed == 0 {
        let note = match attempts {
            0 if state.requests.has_unobserved_requests() => "Earlier failures are not known.".to_owned(),
            0 => "No outgoing requests yet.".to_owned(),
            _ => format!("None, out of {attempts} attempted."),
        };
        return draw_note(canvas, inside, scene, &note);
    }

    let to_bar = |cause: &FailureCause| {
        let label = match &cause.example {
            Failure::Other(_) => "other errors".to_owned(),
            Failure::WrongIdentity(_) => "unexpected peer ID".to_owned(),
            failure => failure.to_string(),
        };
        Bar { label, count: cause.count }
    };
    let bars: Vec<Bar> = state.requests.failure_causes().into_iter().map(to_bar).collect();
    draw_bars(canvas, area, inside, scene, &bars, theme.bad);
}

pub(super) fn draw_top_senders(canvas: &mut Canvas, area: Rect, scene: &Scene) {
    let inside = draw_ranking_panel(canvas, area, scene, "Top senders");
    let senders = scene.state.requests.top_senders(ranking_start(scene), inside.height.into());
    let label = |peer| Label::short(scene, peer).fit(usize::from(inside.width) * 2 / 3);
    let bars: Vec<Bar> = senders.iter().map(|(peer, count)| Bar { label: label(peer), count: *count as u64 }).collect();
    draw_bars(canvas, area, inside, scene, &bars, scene.theme.accent);
}

pub(super) fn draw_top_keys(canvas: &mut Canvas, area: Rect, scene: &Scene) {
    let inside = draw_ranking_panel(canvas, area, scene, "Top keys");
    let width = usize::from(inside.width) / 2;
    let label = |key| text::escape_key(&request_status::format_key(scene, key, width), width);
    let keys = scene.state.requests.top_keys(ranking_start(scene), inside.height.into());
    let bars: Vec<Bar> = keys.iter().map(|(key, count)| Bar { label: label(key), count: *count as u64 }).collect();
    draw_bars(canvas, area, inside, scene, &bars, scene.theme.mark);
}

/// Draws the frame of the "Top senders" or "Top keys" panel, and returns the area inside. If there are no incoming
/// requests to rank, this also draws a note that says so.
fn draw_ranking_panel(canvas: &mut Canvas, area: Rect, scene: &Scene, name: &str) -> Rect {
    let log = &scene.state.requests;
    let counted = log.received_since(ranking_start(scene)).count();
    let is_period_cut = counted == log.newest_first().len() && log.received_count() > counted as u64;
    let scope = if is_period_cut { format!("{counted} in") } else { graph::format_period(scene) };
    let note = (counted > 0).then(|| Span::styled(format!("last {scope}"), scene.theme.quiet));
    let inside = draw_panel(canvas, area, scene, name, note);
    if log.received_count() == 0 {
        draw_note(canvas, inside, scene, "No incoming requests yet.");
    } else if counted == 0 {
        draw_note(canvas, inside, scene, &format!("None in the last {}.", graph::format_period(scene)));
    }
    inside
}

/// Returns the time from which requests are ranked, so that the rankings explain what the graph shows.
fn ranking_start(scene: &Scene) -> Timestamp {
    scene.now.before(Duration::from_secs(graph::period_secs(scene) as u64))
}

/// A row of the table in the "By type" panel.
struct TypeRow {
    name: &'static str,
    /// The numbers of requests received, attempted, sent and failed. This is `None` in the `connecting` and `identify`
    /// rows, which only have times.
    counts: Option<[u64; 4]>,
    percentiles: Option<Percentiles>,
}

/// Draws the totals and the response times of each type of request.
pub(super) fn draw_types(canvas: &mut Canvas, area: Rect, scene: &Scene) {
    let Scene { state, theme, now, .. } = *scene;
    let log = &state.requests;
    let started = text::format_ago(state.records.schedule.started_at, now);
    // The tap counts requests only while it has a viewer or is recording.
    let period = if log.has_unobserved_requests() {
        "only “in” and “sent” include earlier requests".to_owned()
    } else if state.session.program.is_some() {
        "while the program was observed".to_owned()
    } else {
        format!("since the node started {started}")
    };
    let period = Span::styled(period, theme.quiet);
    let inside = draw_panel(canvas, area, scene, "By type", Some(period));

    let request_row = |kind: RpcKind| TypeRow {
        name: kind.word(),
        counts: Some([
            log.total(Direction::In, kind),
            log.attempted(kind),
            log.total(Direction::Out, kind),
            log.failed_total(kind),
        ]),
        percentiles: log.percentiles(kind),
    };
    let connect_times = RpcKind::ALL.into_iter().flat_map(|kind| log.timings(kind)).filter_map(|timing| timing.connect);
    let setup_rows = [
        TypeRow { name: "connecting", counts: None, percentiles: Percentiles::from_samples(connect_times) },
        TypeRow { name: "identify", counts: None, percentiles: Percentiles::from_samples(log.identify_delays()) },
    ];

    let count = |row: &TypeRow, index: usize, style: Style| {
        row.counts
            .map(|counts| Line::styled(counts[index].to_string(), if counts[index] == 0 { theme.quiet } else { style }))
    };
    let time = |row: &TypeRow, select: fn(&Percentiles) -> Duration| match row.percentiles.as_ref().map(select) {
        Some(time) => Line::raw(text::format_short_duration(time)),
        None => Line::styled("–", theme.quiet),
    };
    let max_width = usize::from(inside.width.saturating_sub(16) / 7).saturating_sub(1).clamp(6, 12);
    let columns = Columns::<TypeRow>::styled(|row| if row.counts.is_some() { Style::new() } else { theme.quiet })
        .with(Column::text("type").width(13), |row, _| row.name)
        .with(Column::number("in").expendability(1).width(6).up_to(max_width), |row, _| count(row, 0, theme.accent))
        .with(Column::number("attempted").expendability(3).up_to(max_width), |row, _| count(row, 1, Style::new()))
        .with(Column::number("sent").expendability(2).width(6).up_to(max_width), |row, _| count(row, 2, theme.good))
        .with(Column::number("failed").expendability(4).width(6).up_to(max_width), |row, _| count(row, 3, theme.bad))
        .with(Column::number("50%").expendability(5).width(6).up_to(max_width), |row, _| time(row, |times| times.p50))
        .with(Column::number("90%").expendability(6).width(6).up_to(max_width), |row, _| time(row, |times| times.p90))
        .with(Column::number("99%").expendability(7).width(6).up_to(max_width), |row, _| time(row, |times| times.p99));

    let mut lines = vec![columns.titles(inside.width, theme.quiet)];
    lines.extend(RpcKind::ALL.into_iter().map(request_row).map(|row| columns.line(inside.width, &row)));
    let has_setup_rows = usize::from(inside.height) >= lines.len() + setup_rows.len();
    if has_setup_rows {
        lines.extend(setup_rows.iter().map(|row| columns.line(inside.width, row)));
    }
    canvas.write_lines(inside, lines);

    // If the `connecting` and `identify` rows do not fit, show their median times on the panel's border instead.
    let mut legend = Legend::default();
    if !has_setup_rows {
        for row in &setup_rows {
            if let Some(Percentiles { p50: median, .. }) = row.percentiles {
                legend.push(row.name, Style::new(), format!("{} (median)", text::format_short_duration(median)));
            }
        }
    }
    frame::draw_statistics(canvas, area, scene, &legend, Overflow::default());
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn histogram_counts_every_time_at_any_height() {
        for millis in [&[0_u64][..], &[3, 3, 40], &[0, 9_000], &[300, 9_000], &[9_000]] {
            let times: Vec<Duration> = millis.iter().copied().map(Duration::from_millis).collect();
            for rows in 1..20 {
                let bars = histogram(&times, rows);
                assert!(bars.len() <= rows, "{millis:?} in {rows} rows");
                assert_eq!(
                    bars.iter().map(|bar| bar.count).sum::<u64>(),
                    times.len() as u64,
                    "{millis:?} in {rows} rows"
                );
            }
        }
    }
}
