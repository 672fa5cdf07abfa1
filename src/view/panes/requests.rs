//! The Requests dashboard: the request rate, response times, failures, rankings, and the latest requests.

mod graph;
mod panels;
mod traffic;

use ratatui::{
    layout::{Constraint, Layout, Rect},
    style::Style,
    text::Span,
};

use crate::{
    ui::{
        ClickTarget, Pane,
        lists::requests::{ListedRequest, RequestsView},
    },
    view::{
        Scene,
        widgets::{
            canvas::{Canvas, split_top, to_u16},
            frame::{self, Legend, Searched},
            layout::WindowClass,
            line::{Part, part},
            page_writer::PageWriter,
            prose::Prose,
            request_status::{self, Listing},
            text,
        },
    },
};
use kadscope_engine::dht::{Direction, Mode, RpcKind};

/// The maximum number of requests on a demo node's page.
const MAX_LISTED_REQUESTS: usize = 12;
/// The minimum width and height at which the dashboard also shows the totals by type, the top senders and the top keys.
const MIN_WIDTH_FOR_ALL_PANELS: u16 = 110;
const MIN_HEIGHT_FOR_ALL_PANELS: u16 = 26;
/// Below this height, only the list is shown.
const MIN_HEIGHT_FOR_CHARTS: u16 = 14;
/// The height of the "By type" panel, with and without its `connecting` and `identify` rows.
const FULL_TABLE_HEIGHT: u16 = 10;
const SHORT_TABLE_HEIGHT: u16 = 8;

pub(crate) fn draw(canvas: &mut Canvas, area: Rect, scene: &Scene) {
    use Constraint::{Fill, Length};

    canvas.add_click_target(area, ClickTarget::Pane(Pane::Requests));
    if scene.hides.requests_pane {
        let inside = frame::draw(canvas, area, scene, Pane::Requests, vec![part(0, "Requests", scene.theme.strong)]);
        frame::draw_message(canvas, inside, scene.theme.quiet, "Hidden until the question is answered.");
        return;
    }
    if scene.ui.requests_view() == RequestsView::Totals {
        return draw_totals(canvas, area, scene);
    }
    if area.height < MIN_HEIGHT_FOR_CHARTS || canvas.layout.class != WindowClass::Large {
        return draw_list(canvas, area, scene, traffic::summary(scene, 2));
    }

    let has_all_panels = area.width >= MIN_WIDTH_FOR_ALL_PANELS && area.height >= MIN_HEIGHT_FOR_ALL_PANELS;
    let table_height = match area.height {
        _ if !has_all_panels => 0,
        ..34 => SHORT_TABLE_HEIGHT,
        _ => FULL_TABLE_HEIGHT,
    };
    let [top, middle, bottom] = Layout::vertical([Fill(1), Length(table_height), Fill(1)]).areas(area);
    let columns = Layout::horizontal([Fill(1), Length(if has_all_panels { (area.width / 3).min(50) } else { 29 })]);

    let [graph_area, times] = columns.areas(top);
    graph::draw(canvas, graph_area, scene);
    panels::draw_response_times(canvas, times, scene);

    let [list, beside_list] = columns.areas(bottom);
    draw_list(canvas, list, scene, None);
    if !has_all_panels {
        return panels::draw_failures(canvas, beside_list, scene);
    }
    let [table, beside_table] = columns.areas(middle);
    panels::draw_types(canvas, table, scene);
    let failures_height = if scene.state.requests.failed_count() == 0 { Length(3) } else { Fill(1) };
    let [failures, senders, keys] =
        Layout::vertical([failures_height, Fill(1), Fill(1)]).areas(beside_table.union(beside_list));
    panels::draw_failures(canvas, failures, scene);
    panels::draw_top_senders(canvas, senders, scene);
    panels::draw_top_keys(canvas, keys, scene);
}

fn draw_totals(canvas: &mut Canvas, area: Rect, scene: &Scene) {
    let (table, rest) = split_top(area, FULL_TABLE_HEIGHT);
    panels::draw_types(canvas, table, scene);
    let [failures, senders, keys] = Layout::horizontal([Constraint::Fill(1); 3]).areas(rest);
    panels::draw_failures(canvas, failures, scene);
    panels::draw_top_senders(canvas, senders, scene);
    panels::draw_top_keys(canvas, keys, scene);
}

fn list_title(scene: &Scene, traffic: Option<Part>) -> Vec<Part> {
    let Scene { state, ui, theme, .. } = *scene;
    let log = &state.requests;
    let older_incoming = log.received_count().saturating_sub(log.newest_first().len() as u64);
    let older_outgoing = log.outbound.attempt_count().saturating_sub(log.outbound.newest_first().len() as u64);
    let (name, older) = match ui.requests_view() {
        RequestsView::Incoming => ("Incoming requests", older_incoming),
        RequestsView::Outgoing => ("Outgoing requests", older_outgoing),
        RequestsView::All | RequestsView::Totals => ("Latest requests", older_incoming.saturating_add(older_outgoing)),
    };

    let mut title = vec![part(0, name, theme.strong)];
    if let Some(filter) = frame::filter(scene, Pane::Requests) {
        title.push(Part {
            expendability: 1,
            spans: vec![Span::styled(format!("/{}", text::escape(filter)), theme.active)],
        });
    }
    title.extend(traffic);
    if older > 0 {
        title.push(part(3, format!("{older} older ones not listed"), theme.quiet));
    }
    title
}

/// Draws the list. Its title has the `traffic` if there is no graph to show it.
fn draw_list(canvas: &mut Canvas, area: Rect, scene: &Scene, traffic: Option<Part>) {
    let Scene { state, demo, ui, theme, .. } = *scene;
    let inside = frame::draw_frame(
        canvas,
        area,
        scene,
        frame::has_focus(scene, Pane::Requests).into(),
        list_title(scene, traffic),
    );

    let mut rows = ui.request_rows(ui.anchor_for(Pane::Requests), state, demo);
    let above: Vec<_> = rows.above.collect();
    let below: Vec<_> = rows.below.collect();
    let row_count = above.len() + below.len() + usize::from(rows.current.is_some());
    rows.above = Box::new(above.into_iter());
    rows.below = Box::new(below.into_iter());
    if row_count == 0 && frame::filter(scene, Pane::Requests).is_some() {
        return frame::draw_no_match(canvas, inside, scene, "listed request", Searched::All);
    }
    if row_count == 0 {
        Prose::new(why_empty(scene)).draw(canvas, inside, scene, Style::new());
        return;
    }

    let mut window = frame::visible_rows(scene, Pane::Requests, inside, rows);
    window.overflow.hidden = Some(row_count - window.rows.len());
    request_status::columns(scene, Listing::Pane).draw(canvas, inside, scene, Pane::Requests, window.rows);
    let legend = Legend::default().with("←", theme.accent, "in").with("→", theme.good, "out").drawn_in(canvas, inside);
    frame::draw_legend(canvas, area, scene, &legend, window.overflow);
}

fn why_empty(scene: &Scene) -> &'static str {
    let Scene { state, ui, .. } = *scene;
    if ui.is_replay() {
        "No requests yet at this point in the recording."
    } else if ui.requests_view() == RequestsView::Outgoing {
        "No outgoing requests yet. Every query sends some."
    } else if state.is_tapped() && state.session.mode == Mode::Client {
        "No incoming requests, because this node is a client. To make it a server, call \
         `set_mode(Some(Mode::Server))` or add an external address."
    } else if state.session.program.is_some() {
        "No incoming requests since kadscope attached."
    } else {
        "No incoming requests yet. Other peers send requests once this node is in their routing tables. Clients \
         never receive requests."
    }
}

/// Writes the request totals and the latest incoming requests of the node in `scene`, as a section of that node's page.
pub(crate) fn write_node_requests(page: &mut PageWriter, scene: &Scene) {
    let log = &scene.state.requests;
    for kind in RpcKind::ALL {
        let incoming = log.total(Direction::In, kind);
        let outgoing = log.total(Direction::Out, kind);
        page.field(kind.word(), &format!("{incoming} in, {outgoing} sent"));
    }
    let columns = request_status::columns(scene, Listing::Pane);
    for request in log.newest_first().take(MAX_LISTED_REQUESTS) {
        page.line(columns.line(to_u16(page.width), &ListedRequest::In(request)));
    }
}
