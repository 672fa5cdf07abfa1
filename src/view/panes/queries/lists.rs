//! The lists of queries and incoming requests that stand above a lookup, a hint or the explanation of a selection.

use ratatui::{
    layout::Rect,
    style::Style,
    text::{Line, Span},
};

use super::{
    incoming, is_browsed, is_narrated,
    list_heights::{self, ListHeights},
    name,
    rows::{self, VisibleQueries},
};
use crate::{
    ui::{ClickTarget, Pane},
    view::{
        Scene,
        widgets::{
            canvas::{Canvas, padded, split_left, split_top},
            detail::Detail,
            figure::Figure,
            frame::{self, Legend},
            line,
            list::Overflow,
            query_status::{animate_if_running, glyph, summary},
            text,
        },
    },
};
use kadscope_engine::state::Query;

/// The minimum height at which a plain divider is drawn below the lists. In a shorter area, the divider is drawn only
/// if it carries a count of hidden rows, such as `3 more done`.
const MIN_HEIGHT_FOR_BARE_DIVIDER: u16 = 12;

pub(super) fn draw_above_detail(canvas: &mut Canvas, area: Rect, scene: &Scene, detail: Detail) -> (Legend, Overflow) {
    let visible = visible_queries(scene, None, list_heights::query_limit(scene, area, None));
    let rest = if scene.state.queries.is_empty() {
        canvas.write_above(area, vec![Line::styled(" No queries yet.", scene.theme.quiet)])
    } else {
        draw_list(canvas, area, scene, &visible, None)
    };
    detail.draw(canvas, rest, scene, &visible.format_hidden_count())
}

/// Draws the list of queries, the list of incoming requests, and a divider that says how many entries did not fit.
/// Returns the remaining area below.
pub(super) fn draw(
    canvas: &mut Canvas,
    area: Rect,
    scene: &Scene,
    followed: Option<&Query>,
    heights: &ListHeights,
) -> Rect {
    let visible = visible_queries(scene, followed, heights.queries);
    let rest = draw_list(canvas, area, scene, &visible, followed);
    let rest = incoming::draw(canvas, rest, scene, heights.incoming);

    let mut notes = vec![visible.format_hidden_count()];
    if heights.hidden_incoming > 0 {
        notes.push(format!("{} more from peers", heights.hidden_incoming));
    }
    notes.retain(|note| !note.is_empty() && !is_narrated(scene));
    let omits_bare_divider = area.height < MIN_HEIGHT_FOR_BARE_DIVIDER || canvas.layout.picture.is_some();
    let is_unneeded = omits_bare_divider && notes.is_empty();
    if rest.height == area.height || is_unneeded || !heights.has_room_for_divider {
        return rest;
    }

    frame::draw_divider(canvas, rest, scene, Vec::new());
    frame::draw_note_on_divider(canvas, rest, scene, &notes.join(" · "));
    split_top(rest, 1).1
}

fn visible_queries<'a>(scene: &Scene<'a>, followed: Option<&Query>, height: u16) -> VisibleQueries<'a> {
    VisibleQueries::new(scene, followed.map(|query| query.id), height.into(), |_| 1)
}

/// Draws one row per query. Returns the area below them.
fn draw_list(
    canvas: &mut Canvas,
    area: Rect,
    scene: &Scene,
    visible: &VisibleQueries,
    followed: Option<&Query>,
) -> Rect {
    let theme = scene.theme;
    let name_width = visible.queries.iter().map(|query| text::width(&name(scene, query))).max().unwrap_or(0);
    let mut rest = area;
    for (line_index, (row, query)) in (0..).zip(visible.rows()) {
        let (row_area, below) = split_top(rest, 1);
        let is_followed = followed.is_some_and(|followed| followed.id == query.id);
        let is_drawn = is_followed && canvas.layout.figure == Figure::Lookup;
        let text_area = padded(row_area);
        canvas.render_widget(list_row(scene, query, is_drawn, name_width, text_area.width.into()), text_area);
        canvas.add_click_target(row_area, ClickTarget::Row(Pane::Queries, row, Some(line_index)));
        animate_if_running(canvas, scene, query);

        let selection = frame::selection_style(scene, Pane::Queries, row);
        if selection.is_some() || (is_drawn && scene.state.queries.running_count() > 1) {
            canvas.print(row_area, row_area.x, row_area.y, &[Span::styled("›", theme.strong_accent)]);
        }
        if selection == Some(theme.selected) {
            canvas.replace_style(split_left(row_area, 1).1, theme.selected);
        }
        rest = below;
    }
    rest
}

fn list_row(scene: &Scene, query: &Query, is_drawn: bool, name_width: usize, width: usize) -> Line<'static> {
    let Scene { state, theme, now, .. } = *scene;
    let is_running = query.finished.is_none();
    let is_background = rows::is_background(query);
    let name_style = if is_drawn { theme.strong } else { Style::new() };
    let name_style = if is_background { theme.quiet } else { name_style };
    let summary_style = if is_running && !is_background { theme.active } else { theme.quiet };

    let name = name(scene, query);
    let padding = " ".repeat(name_width - text::width(&name) + 2);
    let mut line =
        Line::from(vec![glyph(scene, query), Span::raw(" "), Span::styled(name, name_style), Span::raw(padding)]);
    line.push_span(Span::styled(summary(scene, query), summary_style));
    if let Some(source) = query.call.as_ref().and_then(|call| call.source.as_ref()) {
        line.push_span(Span::styled(format!(" · {}", text::escape(source)), theme.quiet));
    }

    // Hide the elapsed time of a paused query, because it would only measure how long the user has kept it paused.
    let time = if is_running && state.paused.is_some() {
        "paused".to_owned()
    } else {
        text::format_short_duration(query.elapsed(now))
    };
    // At a glance, `#1` would be taken for a bucket.
    let numbered = is_browsed(scene).then(|| format!("{}  {time:>6}", query.id));
    let ending = numbered.into_iter().chain([time]).find(|ending| line.width() + 2 + ending.len() <= width);
    if let Some(ending) = ending {
        line.push_span(Span::styled(format!("{ending:>0$}", width - line.width()), theme.quiet));
    }
    line::truncate(line, width)
}
