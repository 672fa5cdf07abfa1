//! The latest notices above the prompt, with the newest at the bottom.
//!
//! Feedback on the last key press or the typed line, such as a syntax error, comes below them. Peers that come and go
//! share one line, which stands among the notices in time order.

use libp2p::{Multiaddr, multiaddr::Protocol};
use ratatui::{
    layout::Rect,
    style::Style,
    text::{Line, Span},
};

use super::{
    notice_summary::{Summary, summarize_notices},
    turnover::TurnoverLine,
};
use crate::ui::prompt::RefusedLine;
use crate::{
    ui::{ClickTarget, ScrollArea},
    view::{
        Scene,
        widgets::{
            canvas::{Canvas, to_u16},
            frame, line, names,
            notice::{NoticeMark, marked_lines, notice_lines},
            text,
        },
    },
};
use kadscope_engine::{
    format::Message,
    state::notices::{Notice, NoticeKind, Tone},
};

const MAX_LINES_BELOW_PICTURE: u16 = 2;

/// Draws the notices into `area`.
///
/// The line about peers leaves like any other. If it is the newest, but would cut a result, it stands on the bottom
/// border of `frame`. Returns whether it does.
pub(super) fn draw(canvas: &mut Canvas, area: Rect, frame: Option<Rect>, scene: &Scene) -> bool {
    let mut turnover = TurnoverLine::new(scene);
    let is_newest = |turnover: &TurnoverLine| messages(scene).next().is_none_or(|newest| newest.at < turnover.at);
    let on_border = turnover.take_if(|turnover| frame.is_some() && is_newest(turnover) && !has_spare_row(scene, area));
    if let Some((frame, newest)) = frame.zip(on_border.as_ref()) {
        frame::replace_legend(canvas, frame, newest.to_line(scene, area.width.saturating_sub(2).into()).spans);
    }
    draw_messages(canvas, area, scene, turnover);
    on_border.is_some()
}

/// Returns whether the feedback and the newest notice leave a row of `area` free.
fn has_spare_row(scene: &Scene, area: Rect) -> bool {
    let width = usize::from(area.width);
    let height = usize::from(area.height);
    let newest = messages(scene).next().map(|summary| fit_notice(scene, &summary, width, height));
    feedback(scene, width, height).len() + newest.map_or(0, |notice| notice.lines.len()) < height
}

fn draw_messages(canvas: &mut Canvas, area: Rect, scene: &Scene, mut turnover: Option<TurnoverLine>) {
    let width = usize::from(area.width);
    let height = usize::from(area.height);
    if height == 0 {
        return;
    }

    let mut lines = feedback(scene, width, height);
    let mut skipped = scene.ui.scroll_offset(ScrollArea::Notices);
    if skipped > 0 {
        let limit = messages(scene).count().saturating_sub(1);
        canvas.drawn.scroll_limits[ScrollArea::Notices] = limit;
        skipped = skipped.min(limit);
    }
    for summary in messages(scene).skip(skipped) {
        if let Some(newer) = turnover.take_if(|turnover| turnover.at > summary.at && lines.len() < height) {
            lines.insert(0, newer.to_line(scene, width));
        }
        let room = height - lines.len();
        if room == 0 {
            break;
        }
        let notice = fit_notice(scene, &summary, width, room);
        if notice.is_cut {
            canvas.add_click_target(Rect { height: to_u16(room), ..area }, ClickTarget::CutNotice);
        }
        lines.splice(0..0, notice.lines);
    }
    let oldest = turnover.filter(|_| lines.len() < height);
    lines.splice(0..0, oldest.map(|oldest| oldest.to_line(scene, width)));
    lines.splice(0..0, vec![Line::default(); height.saturating_sub(lines.len())]);
    canvas.write_lines(area, lines);
}

struct FittedNotice {
    lines: Vec<Line<'static>>,
    is_cut: bool,
}

/// Wraps a notice into at most `max_lines` lines.
///
/// If the notice has to be cut, any warning in it moves to the front to stay visible, and a hint at the end says that
/// F5 shows the full text.
fn fit_notice(scene: &Scene, summary: &Summary, width: usize, max_lines: usize) -> FittedNotice {
    let Summary { message, mark, .. } = summary;
    let wrap = |message: &Message, line_count: usize| {
        let text = names::render_result(scene, message);
        notice_lines(scene.theme, text::visible_prefix(&text, width, line_count), *mark, width, line_count)
    };
    let whole = wrap(message, max_lines + 1);
    if whole.len() <= max_lines {
        return FittedNotice { lines: whole, is_cut: false };
    }

    let mut lines = wrap(&message.with_warning_first(), max_lines);
    let hint = scene.key_hint(" (F5 shows all)");
    if let Some(last) = lines.last_mut()
        && width >= 3 * hint.len()
    {
        *last = line::truncate(std::mem::take(last), width - hint.len());
        last.push_span(Span::styled(hint, scene.theme.quiet));
    }
    FittedNotice { lines, is_cut: true }
}

/// Returns the notices to show, newest first. No other process can dial the in-memory addresses of demo nodes.
fn shown_notices<'a>(scene: &Scene<'a>) -> impl Iterator<Item = &'a Notice> + 'a {
    let is_memory_address = |address: &Multiaddr| matches!(address.iter().next(), Some(Protocol::Memory(_)));
    scene.ui.visible_notices(scene.state, scene.demo).filter(move |notice| match &notice.kind {
        NoticeKind::Listening(address) => !is_memory_address(address),
        kind => !kind.is_turnover(),
    })
}

fn messages<'a>(scene: &Scene<'a>) -> impl Iterator<Item = Summary> + 'a {
    summarize_notices(scene.state, shown_notices(scene))
}

/// Returns how many lines the bottom message needs, up to `max_lines`. That message is the feedback on the user's input
/// if there is any, and otherwise the newest notice.
pub(crate) fn newest_height(scene: &Scene, width: u16, max_lines: u16) -> u16 {
    let width = usize::from(width);
    let max_lines = usize::from(max_lines);
    let mut lines = feedback(scene, width, max_lines);
    // During the tour, which hides the narration, reserve no lines for a result: the card already explains it.
    if lines.is_empty()
        && !scene.hides.narration
        && let Some(summary) = messages(scene).next()
    {
        lines = fit_notice(scene, &summary, width, max_lines).lines;
    }
    to_u16(lines.len())
}

/// Returns how many lines the newest notice needs if it is a problem, or else 0.
pub(crate) fn problem_height(scene: &Scene, width: u16, max_lines: u16) -> u16 {
    let is_problem = |summary: &Summary| matches!(summary.mark, NoticeMark::Tone(Tone::Problem) | NoticeMark::Queued);
    let Some(summary) = messages(scene).next().filter(is_problem) else { return 0 };
    to_u16(fit_notice(scene, &summary, width.into(), max_lines.into()).lines.len())
}

/// Returns the number of lines for notices below a picture, pane or page that fills the body.
///
/// While a script shows a slide or runs a query, only feedback on the user's input gets any lines. A slide's caption
/// already states the last result, and during a query that result is stale.
pub(crate) fn height_below_picture(scene: &Scene, width: u16) -> u16 {
    if scene.hides.last_result {
        return feedback_height(scene, width);
    }
    newest_height(scene, width, MAX_LINES_BELOW_PICTURE)
}

/// Returns the number of lines for feedback on the user's input below a picture.
pub(crate) fn feedback_height(scene: &Scene, width: u16) -> u16 {
    to_u16(feedback(scene, width.into(), MAX_LINES_BELOW_PICTURE.into()).len())
}

/// Returns the command line that was rejected, with the part that caused the error highlighted.
fn echo(scene: &Scene, RefusedLine { line, error, .. }: &RefusedLine, width: usize) -> Line<'static> {
    let theme = scene.theme;
    let parts = [
        (0..error.span.start, theme.quiet),
        (error.span.clone(), theme.badge),
        (error.span.end..line.len(), theme.quiet),
    ];
    let mut echo = Line::from(Span::styled("> ", theme.quiet));
    for (range, style) in parts {
        let part = text::visible_prefix(line.get(range).unwrap_or_default(), width, 1);
        echo.push_span(Span::styled(text::escape(part).into_owned(), style));
    }
    line::truncate(echo, width)
}

/// Returns the feedback on the last key press or the typed line. If there is none, returns a message about any pasted
/// lines or queued command that has yet to run.
fn feedback(scene: &Scene, width: usize, max_lines: usize) -> Vec<Line<'static>> {
    let Scene { ui, theme, demo, .. } = *scene;
    let format = |glyph: Span<'static>, message: &str, style: Style| {
        marked_lines(&glyph, text::visible_prefix(message, width, max_lines), style, width, max_lines)
    };
    let warning = Span::styled("!", theme.active);

    if let Some(remark) = ui.status_message().filter(|remark| !remark.clears_when_network_ready || demo.is_starting()) {
        let glyph = if remark.is_success { Span::styled("✓", theme.good) } else { warning };
        return format(glyph, &remark.text, theme.strong);
    }
    if let Some(refused) = &ui.prompt().refused {
        let mut lines = format(Span::styled("✗", theme.bad), &refused.error.to_string(), Style::new());
        // Show the rejected line above the error only if there is room. If a notice has arrived since the error, keep
        // one row free for that notice.
        let has_news = shown_notices(scene).next().is_some_and(|notice| notice.at > refused.at);
        if lines.len() + usize::from(has_news) < max_lines {
            lines.insert(0, echo(scene, refused, width));
        }
        return lines;
    }
    if !ui.prompt().queued_lines.is_empty() {
        let count = ui.prompt().queued_lines.len() + 1;
        let message = format!("{count} pasted lines left: Enter runs the next, Ctrl-C discards them");
        return format(warning, &message, theme.strong);
    }
    if let Some(notice) = ui.waiting_notice() {
        return format(Span::styled("✓", theme.good), notice, theme.strong);
    }
    Vec::new()
}
