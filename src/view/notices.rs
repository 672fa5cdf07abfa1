//! The latest notices above the prompt, the newest at the bottom. A message about the typed line, such as its error,
//! takes precedence.

use ratatui::{
    layout::Rect,
    style::Style,
    text::{Line, Span},
};

use super::{Scene, canvas::Canvas, line, text, theme::Theme};
use crate::ui::status_message::StatusMessage;
use kadscope_engine::state::notices::Tone;

pub(super) fn draw(canvas: &mut Canvas, area: Rect, scene: &Scene) {
    let area = Rect { x: area.x + 1, width: area.width.saturating_sub(1), ..area };
    let (room, height) = (usize::from(area.width), usize::from(area.height));
    if height == 0 {
        return;
    }
    let mut lines = about_line(scene, room, height);
    for notice in scene.ui.notices(scene.state) {
        let left = height - lines.len();
        if left == 0 {
            break;
        }
        let (words, tone) = (notice.what.said(), notice.what.tells());
        let most = if lines.is_empty() { left } else { usize::MAX }; // only the newest is shortened
        let mut earlier = lines_of(scene.theme, text::beginning(&words, room, left), tone, room, most);
        if earlier.len() > left {
            break; // a sentence without its beginning is of little use
        }
        earlier.append(&mut lines);
        lines = earlier;
    }
    let mut rows = vec![Line::default(); height.saturating_sub(lines.len())];
    rows.append(&mut lines);
    canvas.write(area, rows);
}

/// Returns the message about the line being typed, if any.
fn about_line(scene: &Scene, room: usize, most: usize) -> Vec<Line<'static>> {
    let Scene { ui, theme, .. } = scene;
    if let Some(error) = &ui.prompt.error {
        let said = error.to_string();
        return sentence(("✗", theme.bad), (text::beginning(&said, room, most), Style::new()), room, most);
    }
    let is_over = |remark: &&StatusMessage| remark.awaits_network && !scene.demo.is_building();
    let pasted = match ui.prompt.pasted.len() {
        0 => None,
        1 => Some("pasted 2 lines: Enter runs this one and shows the next; Ctrl-C discards both".to_owned()),
        more => Some(format!("pasted {} lines: Enter runs this one and shows the next; Ctrl-C discards all", more + 1)),
    };
    let pasted = pasted.map(StatusMessage::bad);
    let remark = ui.remark.as_ref().filter(|remark| !is_over(remark)).or(pasted.as_ref());
    let Some(remark) = remark else { return Vec::new() };
    let mark = if remark.is_good { ("✓", theme.good) } else { ("!", theme.mark) };
    sentence(mark, (text::beginning(&remark.text, room, most), theme.strong), room, most)
}

/// Returns a notice in at most `most` lines, marked as good, bad, or a typed command.
pub(super) fn lines_of(theme: &Theme, words: &str, tells: Tone, room: usize, most: usize) -> Vec<Line<'static>> {
    let (mark_style, words_style) = match tells {
        Tone::Typed => (theme.quiet, theme.quiet),
        Tone::Good => (theme.good, Style::new()),
        Tone::Bad => (theme.bad, Style::new()),
    };
    sentence((tells.mark(), mark_style), (words, words_style), room, most)
}

fn sentence(mark: (&str, Style), (words, style): (&str, Style), room: usize, most: usize) -> Vec<Line<'static>> {
    let lines = text::wrap_to(&text::clean(words), room.saturating_sub(2), most).into_iter();
    let lines = lines.map(|words| Line::from(vec![Span::raw(" "), Span::styled(words, style)]));
    line::hanging(mark.0, 1, mark.1, lines.collect())
}
