//! The input line: the node's name, the typed text with its cursor, and a hint about the command. Filters and history
//! searches are typed here too.

use std::{borrow::Cow, collections::VecDeque};

use ratatui::{
    layout::{Position, Rect},
    text::{Line, Span},
};
use unicode_segmentation::UnicodeSegmentation;

use super::card;
use crate::{
    report::key_names::describe_command,
    ui::{Focus, Script},
    view::{
        Scene,
        widgets::{
            canvas::{Canvas, to_u16},
            text,
        },
    },
};
use kadscope_engine::command;

/// Draws the input line.
///
/// The terminal's cursor is placed at the insertion point even if a pane has the focus, because input methods show
/// their candidates there.
pub(crate) fn draw(canvas: &mut Canvas, area: Rect, scene: &Scene) {
    if area.height == 0 {
        return;
    }

    let area = Rect { x: area.x + 1, width: area.width.saturating_sub(1), ..area };
    let Scene { ui, theme, .. } = scene;
    let input = &ui.prompt().input;
    let (prefix, line, cursor) = match ui.focus() {
        Focus::Filter => ("/".to_owned(), ui.active_filter(), ui.active_filter().chars().count()),
        Focus::Search => {
            let pattern = &ui.prompt().search.pattern;
            ("history: ".to_owned(), pattern.as_str(), pattern.chars().count())
        }
        Focus::Prompt | Focus::Pane => (prompt_text(scene), input.value(), input.cursor()),
    };
    let input_width = usize::from(area.width).saturating_sub(text::width(&prefix));
    let VisibleInput { spans: input_spans, cursor_column } = visible_input(line, cursor, input_width);
    let mut remaining = input_width.saturating_sub(input_spans.iter().map(Span::width).sum::<usize>());

    let suggestion = if is_command_input(scene) { ui.prompt().suggestion() } else { None };
    let suggestion =
        suggestion.map(|rest| text::escape_truncated(text::visible_prefix(&rest, remaining, 1), remaining));
    remaining = remaining.saturating_sub(suggestion.as_deref().map_or(0, text::width));

    let style = if ui.focus() == Focus::Pane { theme.quiet } else { theme.strong_accent };
    let cursor_x = area.x.saturating_add(to_u16(text::width(&prefix) + cursor_column));
    let mut spans = vec![Span::styled(prefix, style)];
    spans.extend(input_spans);
    spans.extend(suggestion.map(|rest| Span::styled(rest, theme.quiet)));
    spans.extend(hint(scene, line, remaining, canvas.layout.has_columns()));
    canvas.render_widget(Line::from(spans), area);
    canvas.frame.set_cursor_position(Position::new(cursor_x.min(area.right().saturating_sub(1)), area.y));
}

/// Returns the screen column of the character at `byte_offset` in the typed line, ignoring horizontal scrolling. If
/// that column is beyond `area`, returns the left edge of `area`.
pub(crate) fn screen_column(scene: &Scene, area: Rect, byte_offset: usize) -> u16 {
    let prefix_width = text::width(&prompt_text(scene)) + 1;
    let before = scene.ui.prompt().line().get(..byte_offset).map_or(0, |before| text::width(&text::escape(before)));
    let column = prefix_width + before;
    if column < usize::from(area.width) { area.x.saturating_add(u16::try_from(column).unwrap_or(0)) } else { area.x }
}

const MAX_NAME_WIDTH: usize = 20;

/// Returns the prompt in front of the typed text: `> `, or if there are several nodes, the name of the one that gets
/// commands, as in `n0> `.
fn prompt_text(scene: &Scene) -> String {
    if let Some(node) = scene.demo.own.nodes.get(scene.demo.own.current) {
        return format!("{}> ", text::escape_truncated(&node.name, MAX_NAME_WIDTH));
    }
    let node = scene.demo.index_of(&scene.state.session.peer);
    format!("{}> ", node.map_or_default(|index| scene.demo.shown_node_name(index)))
}

/// Returns whether the input line holds a command, rather than a filter or a history search.
fn is_command_input(scene: &Scene) -> bool {
    matches!(scene.ui.focus(), Focus::Prompt | Focus::Pane)
}

/// The assumed maximum of characters per column, including combining marks. It limits how much text around the cursor
/// is examined.
const MAX_CHARS_PER_COLUMN: usize = 8;

/// A grapheme of the input, escaped for display.
struct InputGrapheme<'a> {
    text: Cow<'a, str>,
    width: usize,
}

/// The part of the input that fits on the screen.
struct VisibleInput<'a> {
    spans: Vec<Span<'a>>,
    cursor_column: usize,
}

/// Scrolls `line` so that the cursor is within `width` columns. `cursor` counts characters.
fn visible_input(line: &str, cursor: usize, width: usize) -> VisibleInput<'_> {
    let cursor_offset = line.char_indices().nth(cursor).map_or(line.len(), |(offset, _)| offset);
    let max_chars = (width + 1) * MAX_CHARS_PER_COLUMN;
    let start = line[..cursor_offset].char_indices().rev().nth(max_chars).map_or(0, |(offset, _)| offset);
    let mut graphemes = line[start..]
        .grapheme_indices(true)
        .map(|(offset, grapheme)| {
            let offset = start + offset;
            let text = text::escape(grapheme);
            (offset, InputGrapheme { width: text::width(&text), text })
        })
        .peekable();

    // Keep as much text before the cursor as fits, leaving one column for the cursor itself.
    let mut visible = VecDeque::new();
    let mut cursor_column = 0;
    while let Some((_, grapheme)) = graphemes.next_if(|(offset, _)| *offset < cursor_offset) {
        cursor_column += grapheme.width;
        visible.push_back(grapheme);
        while cursor_column >= width.max(1)
            && let Some(first) = visible.pop_front()
        {
            cursor_column -= first.width;
        }
    }

    let mut used = cursor_column;
    for (_, grapheme) in graphemes.take(max_chars) {
        used += grapheme.width;
        if used > width {
            break;
        }
        visible.push_back(grapheme);
    }

    let spans = visible.into_iter().map(|grapheme| Span::raw(grapheme.text)).collect();
    VisibleInput { spans, cursor_column }
}

/// Returns the hint that follows the typed text, such as the syntax of the command, truncated to fit `width`.
///
/// With `is_narrow`, a shorter wording that fits is preferred to truncating the longest one.
fn hint(scene: &Scene, line: &str, width: usize, is_narrow: bool) -> Option<Span<'static>> {
    let wordings = hint_wordings(scene, line, width)?;
    let width = width.checked_sub(2).filter(|width| *width >= 8)?;
    let message = wordings.iter().find(|wording| !is_narrow || text::width(wording) <= width).or(wordings.last())?;
    Some(Span::styled(format!(" {}", text::truncate(message, width)), scene.theme.quiet))
}

/// Returns alternative wordings of the hint for the current input, longest first, or `None` if there is no hint.
fn hint_wordings(scene: &Scene, line: &str, width: usize) -> Option<Vec<String>> {
    const FIRST_COMMANDS: [&str; 3] = [
        "put KEY VALUE, get KEY, provide KEY, providers KEY, help",
        "put KEY VALUE, get KEY, provide, providers, help",
        "put KEY VALUE, get KEY, help",
    ];

    let message = match (scene.ui.focus(), line.is_empty()) {
        _ if scene.ui.review_position().steps_back > 0 => return Some(card::review_hints(scene)),
        (Focus::Filter, true) if scene.ui.top_page().is_some() => "text to find".to_owned(),
        (Focus::Filter, true) => "text to filter rows by".to_owned(),
        (Focus::Filter, false) => return None,
        (Focus::Search, true) => "search the history".to_owned(),
        (Focus::Search, false) => match scene.ui.prompt().search.current_match(&scene.ui.prompt().history) {
            Some(found) => format!("  {}", text::escape(text::visible_prefix(found, width, 1))),
            None => "  no match in the history".to_owned(),
        },
        (Focus::Prompt, true) if scene.ui.active_script().is_some_and(Script::is_waiting_for_user) => {
            return card::prompt_hints(scene);
        }
        (_, true) if scene.ui.is_guessing() && scene.ui.is_script_guess_complete() => {
            "press Enter to continue".to_owned()
        }
        (_, true) if scene.ui.is_awaiting_mark() => "choose a peer with ↑ and ↓".to_owned(),
        (_, true) if scene.state.session.program.is_some() => "type ? for help".to_owned(),
        (_, true) if scene.ui.is_replay() => "type a command, e.g. jump 1m30s".to_owned(),
        (_, true) if !scene.suggests_put() => "type a command, e.g. closest greeting".to_owned(),
        (_, true) => return Some(FIRST_COMMANDS.map(str::to_owned).into()),
        (_, false) if scene.ui.is_typing_quit_on_page() => "  Enter quits kadscope; Esc closes this page".to_owned(),
        (_, false) => {
            let Some(meaning) = scene.ui.prompt().interpretation() else {
                let spec = command::command_for_line(line)?;
                let syntax = format!("  {} {}", spec.name, spec.arguments);
                return Some(vec![format!("{syntax} · {}", describe_command(spec)), syntax]);
            };
            format!("  {meaning}")
        }
    };
    Some(vec![message])
}
