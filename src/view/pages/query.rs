//! The page of a query, in three parts: the *answer*, which summarizes the result, time, failures and holders; the
//! diagram of the lookup; and the *details*, which list everything else that is known.

mod answer;
pub(crate) mod details;
mod selection;

use ratatui::{
    layout::{Rect, Size},
    style::Style,
    text::{Line, Span},
};

use crate::{
    ui::Row,
    view::{
        Scene,
        diagrams::lookup::{self, Diagram},
        widgets::{
            canvas::{Canvas, padded, split_top, to_u16},
            frame,
            line::{Part, part},
            list::Overflow,
            names, query_status,
            scroll::Scrolled,
            text,
        },
    },
};
use kadscope_engine::{
    dht::{PeerId, QueryId},
    format::format_kind,
    state::{Lookup, Query},
};

/// The lines reserved for the diagram, including its column titles. The answer above is truncated to leave this many.
const MIN_DIAGRAM_HEIGHT: u16 = 8;
/// The minimum height at which the answer starts with a description of the lookup and ends with a blank line.
const MIN_SPACIOUS_HEIGHT: u16 = 22;

pub(crate) fn title(scene: &Scene, id: QueryId) -> Vec<Part> {
    let theme = scene.theme;
    let mut title = vec![part(0, format!("Query {id}"), theme.strong)];
    if let Some(query) = scene.state.queries.get(id) {
        let name = format!(" {} {}", format_kind(query.kind), text::escape_key(&names::target(scene, query), 32));
        title.push(Part {
            expendability: 1,
            spans: vec![query_status::glyph(scene, query), Span::styled(name, theme.strong)],
        });
        if scene.state.is_tapped() {
            title.extend(query.kad_id().map(|id| part(2, id, theme.quiet)));
        }
        let summary = query_status::summary(scene, query);
        if !summary.is_empty() {
            title.push(part(3, summary, theme.quiet));
        }
        title.push(part(4, text::format_short_duration(query.elapsed(scene.now)), theme.quiet));
    }
    title
}

/// Draws the page. `frame` is the area of its frame, and `inside` the area within that.
pub(crate) fn draw(canvas: &mut Canvas, frame: Rect, inside: Rect, scene: &Scene, id: QueryId) {
    let ui = scene.ui;
    let query = scene.state.queries.get(id);
    let (Some(query), Some(lookup)) = (query, query.and_then(Query::lookup)) else {
        frame::draw_message(canvas, inside, Style::new(), "This query is too old; its details have been discarded.");
        return;
    };
    query_status::animate_if_running(canvas, scene, query);
    // The details would give away a guess, or the answer to a quiz.
    let has_hidden_step = scene.hides.next_step && query.finished.is_none();
    if ui.is_guessing() || scene.hides.details || has_hidden_step {
        let legend = lookup::draw(canvas, inside, scene, query);
        return frame::draw_legend(canvas, frame, scene, &legend, Overflow::default());
    }

    let is_spacious = inside.height >= MIN_SPACIOUS_HEIGHT;
    let width = padded(inside).width;
    let mut answer = if is_spacious { lookup::sentence_lines(scene, query, lookup, width, 2) } else { Vec::new() };
    answer.extend(answer::lines(scene, query, lookup, width));
    if is_spacious {
        answer.push(Line::default());
    }
    answer.truncate(inside.height.saturating_sub(MIN_DIAGRAM_HEIGHT).into());
    let (top, rest) = split_top(inside, to_u16(answer.len()));
    canvas.write_lines(padded(top), answer);

    // At first, the diagram is condensed to fit on the screen. Once the user selects a row, the diagram gets unlimited
    // height, so that the remaining rows appear.
    let height = if ui.selected_page_row().is_some() { u16::MAX } else { rest.height };
    let diagram = Diagram::new(scene, query, lookup, Size::new(width, height));
    let (titles, list) = split_top(padded(rest), 1);
    diagram.draw_titles(canvas, titles);
    let overflow = draw_rows_and_details(canvas, list, scene, query, lookup, &diagram);
    frame::draw_legend(canvas, frame, scene, &diagram.legend(), overflow);
}

/// One line of the scrolled part of the page.
enum Item {
    /// The index of a line of the diagram, and the peer on that line, if any. The line is drawn only if it is visible.
    Diagram(usize, Option<PeerId>),
    Text(Line<'static>),
}

fn draw_rows_and_details(
    canvas: &mut Canvas,
    list: Rect,
    scene: &Scene,
    query: &Query,
    lookup: &Lookup,
    diagram: &Diagram,
) -> Overflow {
    let mut items = Vec::new();
    let mut selected = None;
    for (index, peer) in diagram.line_peers().enumerate() {
        items.push(Item::Diagram(index, peer));
        if let Some(peer) = peer.filter(|peer| scene.ui.selected_page_row() == Some(Row::Peer(*peer))) {
            let start = items.len() - 1;
            items.extend(selection::lines(scene, query, lookup, &peer, list.width).into_iter().map(Item::Text));
            selected = Some(start..items.len());
        }
    }
    items.push(Item::Text(Line::default()));
    items.extend(details::lines(scene, query, lookup, list.width).into_iter().map(Item::Text));

    let scrolled = Scrolled::new(scene, items.len(), selected, list.height);
    for ((index, item), row) in items.into_iter().enumerate().skip(scrolled.first_line).zip(list.rows()) {
        match item {
            Item::Text(line) => canvas.render_widget(line, row),
            Item::Diagram(line, peer) => {
                diagram.draw_line(canvas, row, line);
                if let Some(peer) = peer {
                    scrolled.add_row(canvas, list, scene, Row::Peer(peer), index..index + 1);
                }
            }
        }
    }
    scrolled.finish(canvas, Rect { x: list.right(), width: 1, ..list }, scene)
}
