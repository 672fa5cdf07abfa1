//! The input line: the node's name, the typed text with its cursor, a hint about the command, and the place of an
//! error. Filters and history searches are typed here too.

use std::{borrow::Cow, collections::VecDeque};

use ratatui::{
    layout::{Position, Rect},
    text::{Line, Span},
};
use unicode_segmentation::UnicodeSegmentation;

use super::{Scene, canvas::Canvas, card, text};
use crate::ui::{Focus, Script};
use kadscope_engine::{command, dht::Mode};

/// Draws the line, and places the terminal's cursor where the next letter appears, whatever has the focus: input methods
/// open their candidates there.
pub(super) fn draw(canvas: &mut Canvas, area: Rect, scene: &Scene) {
    if area.height == 0 {
        return;
    }
    let area = Rect { x: area.x + 1, width: area.width.saturating_sub(1), ..area };
    let Scene { ui, theme, .. } = scene;
    let input = &ui.prompt.input;
    let (start, line, cursor) = match ui.focus {
        Focus::Filter => ("/".to_owned(), ui.typed_filter(), ui.typed_filter().chars().count()),
        Focus::Search => {
            let sought = &ui.prompt.search.sought;
            ("history: ".to_owned(), sought.as_str(), sought.chars().count())
        }
        Focus::Prompt | Focus::Pane => (prompt_text(scene), input.value(), input.cursor()),
    };
    let room = usize::from(area.width).saturating_sub(text::width(&start));
    let (typed, at) = typed(scene, line, cursor, room);
    let mut left = room.saturating_sub(typed.iter().map(Span::width).sum::<usize>());
    let suggested = matches!(ui.focus, Focus::Prompt | Focus::Pane).then(|| ui.prompt.suggestion()).flatten();
    let suggested = suggested.map(|rest| text::clean_cut(text::beginning(&rest, left, 1), left));
    left -= suggested.as_deref().map_or(0, text::width).min(left);
    let style = if ui.focus == Focus::Pane { theme.quiet } else { theme.strong_accent };
    let x = area.x.saturating_add(u16::try_from(text::width(&start) + at).unwrap_or(u16::MAX));
    let mut spans = vec![Span::styled(start, style)];
    spans.extend(typed);
    spans.extend(suggested.map(|rest| Span::styled(rest, theme.quiet)));
    spans.extend(hint(scene, line, left));
    canvas.render_widget(Line::from(spans), area);
    canvas.frame.set_cursor_position(Position::new(x.min(area.right().saturating_sub(1)), area.y));
}

/// Returns the screen column of a byte of the line, or the left edge if the line is scrolled.
pub(super) fn column_of(scene: &Scene, area: Rect, at: usize) -> u16 {
    let start = text::width(&prompt_text(scene)) + 1;
    let before = scene.ui.prompt.line().get(..at).map_or(0, |before| text::width(&text::clean(before)));
    let column = start + before;
    if column < usize::from(area.width) { area.x.saturating_add(u16::try_from(column).unwrap_or(0)) } else { area.x }
}

/// Returns what precedes the line: in a demo network, the name of the node.
fn prompt_text(scene: &Scene) -> String {
    format!("{}> ", scene.demo.name(&scene.state.session.peer).unwrap_or_default())
}

/// Characters that one column may hold, including combining marks. Text farther from the cursor is not examined.
const DENSE: usize = 8;

/// One grapheme, as it is shown.
struct Shown<'a> {
    text: Cow<'a, str>,
    width: usize,
    wrong: bool,
}

/// Returns the visible part of the line, and the cursor's column in it.
fn typed<'a>(scene: &Scene, line: &'a str, cursor: usize, room: usize) -> (Vec<Span<'a>>, usize) {
    let wrong = scene.ui.prompt.error.as_ref().filter(|_| matches!(scene.ui.focus, Focus::Prompt | Focus::Pane));
    let cursor = line.char_indices().nth(cursor).map_or(line.len(), |(at, _)| at);
    let near = (room + 1) * DENSE;
    let first = line[..cursor].char_indices().rev().nth(near).map_or(0, |(at, _)| at);
    let mut all = line[first..].grapheme_indices(true).map(|(at, grapheme)| {
        let text = text::clean(grapheme);
        let wrong = wrong.is_some_and(|error| error.at.contains(&(first + at)));
        (first + at, Shown { width: text::width(&text), text, wrong })
    });
    let (mut before, mut shown) = (0, VecDeque::new());
    let mut after = None;
    for (at, grapheme) in all.by_ref() {
        if at >= cursor {
            after = Some(grapheme);
            break;
        }
        before += grapheme.width;
        shown.push_back(grapheme);
        while before >= room.max(1)
            && let Some(first) = shown.pop_front()
        {
            before -= first.width;
        }
    }
    let mut used = before;
    let rest = after.into_iter().chain(all.map(|(_, grapheme)| grapheme)).take_while(|grapheme| {
        used += grapheme.width;
        used <= room
    });
    let style = |wrong| if wrong { scene.theme.badge } else { ratatui::style::Style::new() };
    let shown = shown.into_iter().chain(rest.take(near));
    let mut spans: Vec<Span> = shown.map(|shown| Span::styled(shown.text, style(shown.wrong))).collect();
    if wrong.is_some_and(|error| error.at.is_empty() && error.at.start >= line.len()) {
        spans.push(Span::styled(" ", scene.theme.badge)); // a word is missing here
    }
    (spans, before)
}

/// Returns what the typed command expects, or what can be typed, as far as it fits.
fn hint(scene: &Scene, line: &str, room: usize) -> Option<Span<'static>> {
    let words = match (scene.ui.focus, line.is_empty()) {
        (Focus::Filter, true) if scene.ui.page().is_some() => "text to find".to_owned(),
        (Focus::Filter, true) => "text that rows must contain".to_owned(),
        (Focus::Filter, false) => return None,
        (Focus::Search, true) => "text in an earlier line".to_owned(),
        (Focus::Search, false) => match scene.ui.prompt.search.found(&scene.ui.prompt.history) {
            Some(found) => format!("  {}", text::clean(text::beginning(found, room, 1))),
            None => "  no earlier line matches".to_owned(),
        },
        (Focus::Prompt, true) if scene.ui.caption().is_some_and(Script::is_waiting_for_viewer) => {
            card::prompt_hint(scene)?
        }
        (_, true) if scene.state.session.program.is_some() => "type ? for help".to_owned(),
        (_, true) if scene.ui.is_replay() => "type a command, e.g. jump 1m30s".to_owned(),
        (_, true) if scene.state.session.mode == Mode::Client => "type a command, e.g. closest greeting".to_owned(),
        (_, true) => "put KEY VALUE, get KEY, provide KEY, providers KEY, help".to_owned(),
        (_, false) => match &scene.ui.prompt.understood.1 {
            Some(meaning) => format!("  {meaning}"),
            None => command::hint(line).map(|spec| format!("  {} {} · {}", spec.name, spec.arguments, spec.about))?,
        },
    };
    let room = room.checked_sub(2).filter(|room| *room >= 8)?;
    Some(Span::styled(format!(" {}", text::cut(&words, room)), scene.theme.quiet))
}
