//! The queries as a table with their complete results, for when no lookup is shown.

use ratatui::{
    layout::Rect,
    text::{Line, Text},
};

use super::{is_browsed, rows::VisibleQueries};
use crate::{
    ui::Pane,
    view::{
        Scene,
        widgets::{
            canvas::Canvas,
            columns::{Column, Columns, KeyText},
            frame::{self, Searched},
            list::Overflow,
            names,
            query_status::{animate_if_running, glyph, outcome},
            request_status, text,
        },
    },
};
use kadscope_engine::{dht::Cause, state::Query};

struct QueryRow<'a> {
    query: &'a Query,
    result: Vec<String>,
}

pub(super) fn draw(canvas: &mut Canvas, area: Rect, scene: &Scene) -> Overflow {
    let Scene { state, ui, now, .. } = *scene;
    let widest = |width_of: &dyn Fn(&Query) -> usize| state.queries.iter().take(area.height.into()).map(width_of).max();
    let number_width = widest(&|query| query.id.to_string().len()).unwrap_or(0).clamp(2, 8);
    let kind_width = widest(&|query| query.verb().len()).unwrap_or(0).clamp(4, 9);
    let max_key_width = usize::from(area.width / 6).clamp(11, 40);
    let key_width =
        widest(&|query| text::width(&text::escape(&names::target(scene, query)))).unwrap_or(0).clamp(6, max_key_width);
    let min_result_width = if area.width >= 60 { 24 } else { 14 };

    let columns = Columns::<QueryRow>::new()
        .with(Column::text("status").title("").width(1), |row, _| Line::from(glyph(scene, row.query)))
        .with(Column::number("#").expendability(4).width(number_width).only_if(is_browsed(scene)), |row, _| {
            row.query.id.to_string()
        })
        .with(Column::text("kind").expendability(2).width(kind_width), |row, _| row.query.verb())
        .with(Column::text("key").expendability(3).width(key_width), |row, width| {
            KeyText(request_status::format_key(scene, &row.query.key, width))
        })
        .with(Column::number("attempted").expendability(6), |row, _| row.query.counts(now).requests.to_string())
        .with(Column::number("responded").expendability(7), |row, _| row.query.counts(now).responses.to_string())
        .with(Column::number("failed").expendability(8), |row, _| row.query.counts(now).failures.to_string())
        .with(Column::number("time").expendability(5).width(6), |row, _| {
            text::format_short_duration(row.query.elapsed(now))
        })
        .with(Column::text("result").expendability(1).width(min_result_width).fill(), |row, _| {
            Text::raw(row.result.join("\n"))
        });

    let result_width = columns.width("result", area);
    let followed = ui.followed_query(state).map(|query| query.id);
    let wrap_result = |query: &Query| {
        // If a query is being followed, only its result is shown in full, and every other result is cut to one line.
        let max_lines = if followed.is_none_or(|id| id == query.id) { usize::MAX } else { 1 };
        text::wrap_limited(&labeled_outcome(scene, query), result_width, max_lines)
    };
    let height = area.height.saturating_sub(1).into();
    let visible = VisibleQueries::new(scene, ui.selected_query(), height, |query| wrap_result(query).len());

    if visible.queries.is_empty() {
        frame::draw_no_match(canvas, area, scene, "query", Searched::All);
        return Overflow::default();
    }
    for query in &visible.queries {
        animate_if_running(canvas, scene, query);
    }
    let rows = visible.rows().map(|(row, query)| (row, QueryRow { query, result: wrap_result(query) }));
    columns.draw(canvas, area, scene, Pane::Queries, rows.collect());
    visible.overflow
}

fn labeled_outcome(scene: &Scene, query: &Query) -> String {
    let breaks_rule = query.verdict.is_some() && !scene.state.visible_violations(query).is_empty();
    let violation = if breaks_rule { "breaks a rule · " } else { "" };
    let origin = if query.cause == Cause::Automatic && !query.kind.asks_each() { "automatic: " } else { "" };
    format!("{violation}{origin}{}", outcome(scene, query))
}
