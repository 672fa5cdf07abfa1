//! The playback line: position, speed, and a timeline with queries, failures and lost peers.

use ratatui::{
    layout::Rect,
    text::{Line, Span},
};

use super::{Scene, canvas::Canvas, text};
use crate::ui::ClickTarget;
use kadscope_engine::{
    dht::{Timestamp, clock},
    recording::TimelineMark,
    session::playback::Replay,
};

/// Minimum columns of a useful timeline.
const LEAST: usize = 8;

pub(super) fn draw(canvas: &mut Canvas, area: Rect, scene: &Scene, replay: &Replay) {
    let Scene { theme, .. } = scene;
    let speed = match replay.speed {
        speed @ 0.. => format!("{}×", 1_u32 << speed.min(30)),
        speed => format!("1/{}×", 1_u32 << (-speed).min(30)),
    };
    let state = if replay.playing { "▶" } else { "■" };
    let reading = if replay.is_whole { "" } else { "+" };
    let time = if replay.place.is_some() { clock } else { precise };
    let now = format!("{state} {speed}  {}", time(replay.now));
    let words = format!("{now} of {}{reading}", time(replay.end));
    let events = format!("event {} of {}{reading}", replay.event, replay.events);
    let room = usize::from(area.width);
    let mut spans = vec![Span::styled(if text::width(&words) <= room { words } else { now }, theme.strong)];
    let used = spans[0].width() + 2;
    let columns = |after: usize| room.checked_sub(used + after).filter(|columns| *columns >= LEAST);
    let beside_events = columns(2 + text::width(&events));
    if let Some(columns) = beside_events.or_else(|| columns(0)) {
        let x = area.x.saturating_add(u16::try_from(used).unwrap_or(u16::MAX));
        mark_timeline(canvas, Rect { x, ..area }, replay, columns);
        spans.push(Span::raw("  "));
        spans.extend(timeline(scene, replay, columns));
    }
    spans.extend(beside_events.map(|_| Span::styled(format!("  {events}"), theme.quiet)));
    canvas.render_widget(Line::from(spans), area);
}

/// Makes each column of the timeline a click target.
fn mark_timeline(canvas: &mut Canvas, area: Rect, replay: &Replay, columns: usize) {
    let length = replay.end.0.saturating_sub(replay.begin.0);
    for (nth, x) in (0..columns as u64).zip(area.x..) {
        let at = length.saturating_mul(nth) / (columns as u64 - 1).max(1);
        canvas.on_click(Rect { x, width: 1, ..area }, ClickTarget::Moment(Timestamp(replay.begin.0 + at)));
    }
}

/// Returns the timeline. The part already played is heavier, and each column shows the worst event in it.
fn timeline(scene: &Scene, replay: &Replay, columns: usize) -> Vec<Span<'static>> {
    let theme = scene.theme;
    let length = replay.end.0.saturating_sub(replay.begin.0).max(1);
    let place =
        |at: u64| usize::try_from(u128::from(at.min(length)) * (columns as u128 - 1) / u128::from(length)).unwrap_or(0);
    let mut marks = vec![TimelineMark::Nothing; columns];
    for (nth, mark) in (0..).zip(replay.marks.iter()) {
        let column = place(replay.mark.saturating_mul(nth));
        marks[column] = marks[column].max(*mark);
    }
    let now = place(replay.now.0.saturating_sub(replay.begin.0));
    let span = |(column, mark): (usize, TimelineMark)| match mark {
        _ if column == now => Span::styled("█", theme.strong_accent),
        TimelineMark::Failure => Span::styled("✗", theme.bad),
        TimelineMark::Loss => Span::styled("▼", theme.bad),
        TimelineMark::Query => Span::styled("●", theme.good),
        TimelineMark::Nothing if column < now => Span::styled("━", theme.accent),
        TimelineMark::Nothing => Span::styled("─", theme.frame),
    };
    marks.into_iter().enumerate().map(span).collect()
}

/// Returns a time as minutes, seconds and milliseconds.
fn precise(at: Timestamp) -> String {
    let millis = at.0 / 1_000;
    format!("{}:{:02}.{:03}", millis / 60_000, millis / 1_000 % 60, millis % 1_000)
}
