//! The Requests pane: statistics for each kind of request, the latest incoming requests, and the most active peers
//! and keys.

mod stats;

use ratatui::{
    layout::{Constraint, Layout, Rect},
    style::Style,
    text::{Line, Span},
};

use crate::{
    ui::Pane,
    view::{
        Scene,
        widgets::{
            canvas::Canvas,
            columns::{Columns, KeyText},
            frame::{self, Legend, Searched},
            line::{Part, part},
            list::Overflow,
            names,
            page_writer::PageWriter,
            text,
        },
    },
};
use kadscope_engine::{
    dht::{Direction, Key, Mode, PeerId, Reply, RpcKind, name},
    format::pluralize,
    state::requests::ReceivedRequest,
};
use stats::RequestStatsTable;

/// The statistics table has a header, one line per kind, one line for identify, and a blank line.
const STATS_HEIGHT: u16 = 8;
/// The inner height that the pane needs to show the statistics above a list of requests.
const MIN_HEIGHT_FOR_STATS: u16 = 14;
/// The width that the pane needs to show the most active peers beside the list.
const MIN_WIDTH_FOR_RANKINGS: u16 = 110;
/// The number of entries in the rankings of peers and keys.
const RANKING_LEN: usize = 8;
/// The maximum number of requests on a peer's page.
const MAX_LISTED_REQUESTS: usize = 12;

pub(crate) fn draw(canvas: &mut Canvas, area: Rect, scene: &Scene) {
    let inside = frame::draw(canvas, area, scene, Pane::Requests, title(scene));
    let has_requests = scene.state.requests.newest_first().len() > 0;
    let min_height = if has_requests { MIN_HEIGHT_FOR_STATS } else { STATS_HEIGHT };
    let stats_height = if inside.height >= min_height { STATS_HEIGHT } else { 0 };
    let [stats_area, lower_area] =
        Layout::vertical([Constraint::Length(stats_height), Constraint::Fill(1)]).areas(inside);
    canvas.write_lines(stats_area, RequestStatsTable::new(scene, stats_area.width.into()).lines());

    let rankings_width = if lower_area.width >= MIN_WIDTH_FOR_RANKINGS { lower_area.width / 3 } else { 0 };
    let [list_area, rankings_area] =
        Layout::horizontal([Constraint::Fill(1), Constraint::Length(rankings_width)]).areas(lower_area);
    if rankings_width > 0 {
        canvas.write_lines(rankings_area, ranking_lines(scene, rankings_area.width.into()));
    }
    let overflow = draw_list(canvas, list_area, scene);

    let mut legend = Legend::default();
    if stats_height > 0 {
        legend.push("█", scene.theme.good, "request");
        legend.push("▒", Style::new(), "connect");
        legend.push("░", Style::new(), "identify (in parallel)");
    }
    frame::draw_legend(canvas, area, scene, &legend, overflow);
}

fn title(scene: &Scene) -> Vec<Part> {
    let Scene { state, theme, .. } = *scene;
    let log = &state.requests;
    let mut title = vec![
        part(0, "Requests", theme.strong),
        part(1, format!("{} in", log.received_count()), theme.quiet),
        part(2, format!("{} out", log.sent_count()), theme.quiet),
    ];
    if log.failed_count() > 0 {
        title.push(part(3, format!("{} failed", log.failed_count()), theme.bad));
    }
    let dropped = log.received_count().saturating_sub(log.newest_first().len() as u64);
    if dropped > 0 {
        title.push(part(4, format!("{dropped} older ones not listed"), theme.quiet));
    }
    title
}

/// Returns the peers that sent most requests, and the keys requested most, among the listed requests.
fn ranking_lines(scene: &Scene, width: usize) -> Vec<Line<'static>> {
    let Scene { state, theme, .. } = *scene;
    let line = |label: String, count: usize| {
        let label_width = width.saturating_sub(8);
        Line::from(vec![Span::raw(format!(" {count:>5} ")), Span::raw(text::escape_truncated(&label, label_width))])
    };
    let title = |heading: &str| Line::styled(format!(" {heading}"), theme.quiet);

    let mut lines = vec![title("most requests from")];
    let top_peers = state.requests.top_senders(RANKING_LEN);
    if top_peers.is_empty() {
        lines.push(title("none"));
    }
    lines.extend(top_peers.into_iter().map(|(peer, count)| line(names::full(scene, &peer), count)));
    lines.extend([Line::default(), title("most requested")]);
    lines.extend(
        state.requests.top_keys(RANKING_LEN).into_iter().map(|(key, count)| line(format_key(scene, &key), count)),
    );
    lines
}

fn draw_list(canvas: &mut Canvas, area: Rect, scene: &Scene) -> Overflow {
    let Scene { state, demo, ui, .. } = *scene;
    let log = &state.requests;
    if log.newest_first().len() == 0 {
        let message = if ui.is_replay() {
            "No incoming requests yet at this point in the recording."
        } else if state.is_tapped() && state.session.mode == Mode::Client {
            "No incoming requests, because this node is a client. To make it a server, call \
             `set_mode(Some(Mode::Server))` or add an external address."
        } else if state.session.program.is_some() {
            "No incoming requests since kadscope attached."
        } else {
            "No incoming requests yet. Other peers send requests once this node is in their routing tables. Clients \
             never receive requests."
        };
        frame::draw_message(canvas, area, Style::new(), message);
        return Overflow::default();
    }

    let rows = ui.request_rows(ui.anchor_for(Pane::Requests), state, demo);
    let window = frame::visible_rows(scene, Pane::Requests, area, rows);
    if window.rows.is_empty() {
        frame::draw_no_match(canvas, area, scene, "listed request", Searched::All);
        return Overflow::default();
    }
    Columns::<&ReceivedRequest>::new()
        .number("when", [7, 7], 3, |request, _| text::format_session_time(request.at))
        .text("from", [8, 20], 0, |request, _| names::full(scene, &request.peer))
        .text("request", [13, 13], 1, |request, _| request.kind.word())
        .text("key", [12, usize::MAX], 2, |request, _| request.key.as_ref().map(|key| KeyText(format_key(scene, key))))
        .text("response", [16, 20], 1, |request, _| request.reply.map(format_reply))
        .draw(canvas, area, scene, Pane::Requests, window.rows);
    window.overflow
}

/// Returns the name of a requested key: a peer's, if the key is certainly a peer ID, or that of a known peer.
fn format_key(scene: &Scene, key: &Key) -> String {
    let is_known = |peer: &PeerId| {
        *peer == scene.state.session.peer
            || scene.state.peers.get(peer).is_some()
            || scene.demo.index_of(peer).is_some()
    };
    let peer = name::unambiguous_peer_id(key).or_else(|| name::possible_peer_id(key).filter(is_known));
    peer.map_or_else(|| name::display_key(key), |peer| names::full(scene, &peer))
}

/// Writes the latest requests of a peer, for its page.
pub(crate) fn write_peer_requests(page: &mut PageWriter, scene: &Scene, peer: &PeerId) {
    let is_from_peer = |request: &&ReceivedRequest| request.peer == *peer;
    let log = &scene.state.requests;
    let count = log.newest_first().filter(is_from_peer).count();
    page.field("Requests", &format!("{count} received recently{}", scene.key_hint(" (F8)")));
    for request in log.newest_first().filter(is_from_peer).take(MAX_LISTED_REQUESTS) {
        page.line(request_line(page, scene, request));
    }
}

/// Writes the requests of the node in `scene`, for its page.
pub(crate) fn write_node_requests(page: &mut PageWriter, scene: &Scene) {
    let log = &scene.state.requests;
    for kind in RpcKind::ALL {
        let incoming = log.total(Direction::In, kind);
        let outgoing = log.total(Direction::Out, kind);
        page.field(kind.word(), &format!("{incoming} in, {outgoing} out"));
    }
    for request in log.newest_first().take(MAX_LISTED_REQUESTS) {
        page.line(request_line(page, scene, request));
    }
}

fn request_line(page: &PageWriter, scene: &Scene, request: &ReceivedRequest) -> Line<'static> {
    let key = request.key.as_ref().map_or_else(String::new, |key| format_key(scene, key));
    let reply = request.reply.map_or_else(String::new, format_reply);
    let ago = text::format_ago(request.at, scene.now);
    let sender = names::short(scene, &request.peer);
    let kind = request.kind.word();
    let key = text::escape_key(&key, 28);
    let line = format!(" {ago:<10} {sender:<8} {kind:<13} {key:<28} {reply}");
    Line::raw(text::escape_truncated(&line, page.width))
}

fn format_reply(reply: Reply) -> String {
    match reply {
        Reply::Value => "value".to_owned(),
        Reply::Providers(count) => pluralize(count, "provider"),
        Reply::Closer(0) => "no closer peer".to_owned(),
        Reply::Closer(count) => pluralize(count, "closer peer"),
        Reply::Stored => "stored".to_owned(),
        Reply::Refused => "refused".to_owned(),
        Reply::Ignored => "ignored".to_owned(),
        Reply::Passed => "passed to program".to_owned(),
    }
}
