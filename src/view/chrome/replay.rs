//! The playback line: position, speed, and a timeline with queries, failures, lost peers and changes to a demo network.

use ratatui::{
    layout::Rect,
    text::{Line, Span},
};

use crate::{
    ui::ClickTarget,
    view::{
        Scene,
        widgets::{canvas::Canvas, text},
    },
};
use kadscope_engine::{dht::Timestamp, format::format_session_time, recording::TimelineMark, replay::PlaybackState};

/// A timeline narrower than this is not useful, and is omitted.
const MIN_TIMELINE_WIDTH: usize = 8;

pub(crate) fn draw(canvas: &mut Canvas, area: Rect, scene: &Scene, replay: &PlaybackState) {
    let Scene { theme, .. } = scene;
    let speed = match replay.speed_exponent {
        speed @ 0.. => format!("{}×", 1_u32 << speed.min(30)),
        speed => format!("1/{}×", 1_u32 << (-speed).min(30)),
    };
    let glyph = if replay.is_playing { "▶" } else { "‖" };
    // A plus sign marks totals that may still grow.
    let suffix = if replay.is_fully_read { "" } else { "+" };
    let format_time = if replay.source_name.is_some() { format_session_time } else { format_precise_time };
    let short_status = format!("{glyph} {speed}  {}", format_time(replay.now));
    let full_status = format!("{short_status} of {}{suffix}", format_time(replay.end));
    let events = format!("event {} of {}{suffix}", replay.event_index, replay.event_count);

    let width = usize::from(area.width);
    let status = if text::width(&full_status) <= width { full_status } else { short_status };
    let mut spans = vec![Span::styled(status, theme.strong)];

    let used = spans[0].width() + 2;
    let timeline_width =
        |reserved: usize| width.checked_sub(used + reserved).filter(|columns| *columns >= MIN_TIMELINE_WIDTH);
    let width_beside_events = timeline_width(2 + text::width(&events));
    if let Some(columns) = width_beside_events.or_else(|| timeline_width(0)) {
        let x = area.x.saturating_add(u16::try_from(used).unwrap_or(u16::MAX));
        add_timeline_click_targets(canvas, Rect { x, ..area }, replay, columns);
        spans.push(Span::raw("  "));
        spans.extend(timeline(scene, replay, columns));
    }
    if width_beside_events.is_some() {
        spans.push(Span::styled(format!("  {events}"), theme.quiet));
    }
    canvas.render_widget(Line::from(spans), area);
}

/// Makes each column of the timeline a click target.
fn add_timeline_click_targets(canvas: &mut Canvas, area: Rect, replay: &PlaybackState, columns: usize) {
    let length = replay.end.0.saturating_sub(replay.begin.0);
    for (index, x) in (0..columns as u64).zip(area.x..) {
        let at = length.saturating_mul(index) / (columns as u64 - 1).max(1);
        canvas.add_click_target(Rect { x, width: 1, ..area }, ClickTarget::SeekBar(Timestamp(replay.begin.0 + at)));
    }
}

/// Returns the timeline. The part already played is drawn as a thicker line, and each column marks the most important
/// event in its time span.
fn timeline(scene: &Scene, replay: &PlaybackState, columns: usize) -> Vec<Span<'static>> {
    let theme = scene.theme;
    let length = replay.end.0.saturating_sub(replay.begin.0).max(1);
    let column_at =
        |at: u64| usize::try_from(u128::from(at.min(length)) * (columns as u128 - 1) / u128::from(length)).unwrap_or(0);

    let mut marks = vec![TimelineMark::Nothing; columns];
    for (index, mark) in (0..).zip(replay.marks.iter()) {
        let column = column_at(replay.micros_per_mark.saturating_mul(index));
        marks[column] = marks[column].max(*mark);
    }

    let now = column_at(replay.now.0.saturating_sub(replay.begin.0));
    let span = |(column, mark): (usize, TimelineMark)| match mark {
        _ if column == now => Span::styled("█", theme.strong_accent),
        TimelineMark::NetworkChange => Span::styled("◆", theme.active),
        TimelineMark::Failure => Span::styled("✗", theme.bad),
        TimelineMark::Loss => Span::styled("▼", theme.bad),
        TimelineMark::Query => Span::styled("●", theme.good),
        TimelineMark::Nothing if column < now => Span::styled("━", theme.accent),
        TimelineMark::Nothing => Span::styled("─", theme.frame),
    };
    marks.into_iter().enumerate().map(span).collect()
}

/// Returns a time as minutes, seconds and milliseconds.
fn format_precise_time(at: Timestamp) -> String {
    let millis = at.0 / 1_000;
    format!("{}:{:02}.{:03}", millis / 60_000, millis / 1_000 % 60, millis % 1_000)
}
