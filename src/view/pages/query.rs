//! The page of a query: its result, time, failures and holders, then its diagram and the timeline of all its peers, and
//! below that everything else that is known.

mod answer;
pub(crate) mod details;

use ratatui::{
    layout::{Rect, Size},
    style::Style,
    text::{Line, Span},
};

use crate::{
    ui::{LookupView, Row, lists::timeline::TimelineColumn},
    view::{
        Scene,
        diagrams::lookup::{
            diagram::Diagram,
            sentence_lines,
            timeline::{Request, Scope, Timeline},
        },
        widgets::{
            canvas::{Canvas, padded, split_top, to_u16},
            frame::{self, Legend},
            line::{Part, part},
            list::Overflow,
            names, query_status,
            scroll::Scrolled,
            text,
            xor::{self, Operand},
        },
    },
};
use kadscope_engine::{
    dht::QueryId,
    state::{Lookup, Query, queries::lookup::PeerStage},
};

/// The lines that the diagram leaves to the timeline, including its titles.
const MIN_TIMELINE_HEIGHT: u16 = 6;
/// The same while a selected peer is expanded.
const MIN_EXPANDED_TIMELINE_HEIGHT: u16 = 10;
/// A diagram with fewer lines is of no use.
const MIN_DIAGRAM_HEIGHT: u16 = 4;
/// From this height on, the answer starts with a sentence, and a blank line follows it.
const MIN_SPACIOUS_HEIGHT: u16 = 22;

pub(crate) fn title(scene: &Scene, id: QueryId) -> Vec<Part> {
    let theme = scene.theme;
    let mut title = vec![part(0, format!("Query {id}"), theme.strong)];
    if let Some(query) = scene.state.queries.get(id) {
        let name = format!(" {} {}", query.kind.word(), text::escape_key(&names::target(scene, query), 32));
        title.push(Part {
            priority: 1,
            spans: vec![query_status::glyph(scene, query), Span::styled(name, theme.strong)],
        });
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
    // The timeline and the details would give away a guess, or the answer to a quiz.
    if ui.is_guessing() || scene.quiz().is_some() || scene.hides_next_step() && query.finished.is_none() {
        let legend = crate::view::diagrams::lookup::draw(canvas, inside, scene, query);
        return frame::draw_legend(canvas, frame, scene, &legend, Overflow::default());
    }

    let is_spacious = inside.height >= MIN_SPACIOUS_HEIGHT;
    let width = padded(inside).width;
    let mut answer = if is_spacious { sentence_lines(scene, query, lookup, width, 2) } else { Vec::new() };
    answer.extend(answer::lines(scene, query, lookup, width));
    if is_spacious {
        answer.push(Line::default());
    }
    // In a very low window, the requests need the room.
    answer.truncate(inside.height.saturating_sub(MIN_TIMELINE_HEIGHT).into());
    let (top, mut rest) = split_top(inside, to_u16(answer.len()));
    canvas.write_lines(padded(top), answer);

    // A clicked row must stay under the mouse, so only a row selected with the keys takes lines from the diagram.
    let is_expanded =
        ui.selected_page_row().is_some() && ui.pages().last().is_some_and(|page| page.clicked_line.is_none());
    let max_diagram_height = match ui.lookup_view() {
        LookupView::Diagram => rest.height,
        LookupView::Timeline => 0,
        _ if is_expanded => rest.height.saturating_sub(MIN_EXPANDED_TIMELINE_HEIGHT),
        _ => rest.height.saturating_sub(MIN_TIMELINE_HEIGHT),
    };
    let mut legend = Legend::default();
    if max_diagram_height >= MIN_DIAGRAM_HEIGHT {
        let mut diagram = Diagram::new(scene, query, lookup, Size::new(padded(rest).width, max_diagram_height));
        if ui.lookup_view() == LookupView::Diagram {
            diagram.spread(max_diagram_height);
        }
        let (top, below) = split_top(rest, diagram.height());
        diagram.draw(canvas, padded(top));
        legend = diagram.legend();
        rest = below;
    }

    let mut overflow = Overflow::default();
    if ui.lookup_view() != LookupView::Diagram {
        let timeline = Timeline::new(scene, query, lookup, width, Scope::AllPeers);
        overflow = draw_timeline_and_details(canvas, rest, scene, query, lookup, &timeline);
        legend = legend.merged(timeline.legend());
    }
    frame::draw_legend(canvas, frame, scene, &legend, overflow);
}

/// One line of the scrolled part of the page. Rows are formatted only if they are visible.
enum Item<'a> {
    Request(&'a Request<'a>),
    Text(Line<'static>),
}

fn draw_timeline_and_details(
    canvas: &mut Canvas,
    area: Rect,
    scene: &Scene,
    query: &Query,
    lookup: &Lookup,
    timeline: &Timeline,
) -> Overflow {
    let width = padded(area).width;
    let list = timeline.draw_titles(canvas, area);

    let reachable = lookup.peers.values().filter(|hop| hop.stage != PeerStage::Failed);
    let kth_peer = reachable.map(|hop| hop.id).nth(lookup.num_results.saturating_sub(1));
    let is_by_distance = scene.ui.timeline_sort().is_ascending(TimelineColumn::Distance) == Some(true);

    let mut items = Vec::new();
    let mut selected = None;
    for request in &timeline.requests {
        items.push(Item::Request(request));
        if scene.ui.selected_page_row() == Some(Row::Peer(request.hop.id)) {
            let start = items.len() - 1;
            items.extend(expansion(scene, lookup, timeline, request, width).into_iter().map(Item::Text));
            selected = Some(start..items.len());
        }
        if is_by_distance && kth_peer == Some(request.hop.id) {
            let label = format!("── ↑ the {} closest reachable peers ", lookup.num_results);
            items.push(Item::Text(Line::styled(format!("{label:─<0$}", width.into()), scene.theme.mark)));
        }
    }
    items.push(Item::Text(Line::default()));
    items.extend(details::lines(scene, query, lookup, width).into_iter().map(Item::Text));

    let scrolled = Scrolled::new(scene, items.len(), selected, list.height);
    let columns = timeline.columns();
    for (index, item) in items.into_iter().enumerate().skip(scrolled.first_line).take(list.height.into()) {
        let row = Rect { y: list.y + to_u16(index - scrolled.first_line), height: 1, ..list };
        match item {
            Item::Text(line) => canvas.render_widget(line, row),
            Item::Request(request) => {
                canvas.render_widget(columns.line(width, request), row);
                scrolled.add_row(canvas, list, scene, Row::Peer(request.hop.id), index..index + 1);
            }
        }
    }
    scrolled.finish(canvas, Rect { x: list.right(), width: 1, ..list }, scene)
}

/// Returns the lines below the selected peer: all facts about its request, and its distance from the key.
fn expansion(scene: &Scene, lookup: &Lookup, timeline: &Timeline, request: &Request, width: u16) -> Vec<Line<'static>> {
    const INDENT: &str = "  │ ";

    let width = usize::from(width).saturating_sub(text::width(INDENT));
    let name = names::short(scene, &request.hop.id);
    let operands = [
        Operand { name: "key", position: lookup.target },
        Operand { name: &name, position: scene.state.peers.position(&request.hop.id) },
    ];
    let conclusion = format!("rank {} of {} by XOR distance", request.rank, lookup.peers.len());

    let mut lines = text::wrap_escaped(&timeline.describe(request), width);
    lines.extend(xor::lines(scene.theme, operands, &conclusion, width));
    for line in &mut lines {
        line.spans.insert(0, Span::styled(INDENT, scene.theme.accent));
    }
    lines
}
