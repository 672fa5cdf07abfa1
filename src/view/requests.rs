//! The requests sent and received: by kind, with the last minutes and how long they took. Below are the latest received
//! ones, and the peers and keys with the most.

mod kinds;

use ratatui::{
    layout::{Constraint, Layout, Rect},
    style::Style,
    text::{Line, Span},
};

use super::{
    Scene,
    canvas::Canvas,
    columns::{Columns, KeyText},
    line::{Part, part},
    list::Overflow,
    names,
    pane::{self, Legend, Searched},
    text,
    writer::PageWriter,
};
use crate::ui::Pane;
use kadscope_engine::{
    dht::{Direction, Key, Mode, PeerId, Reply, RpcKind, name, times},
    state::requests::ServedRequest,
};
use kinds::ByKind;

/// Lines of the upper table: its titles, one per kind, identify, and a blank one.
const KINDS: u16 = 8;
/// Minimum height within the frame for that table.
const TALL: u16 = 14;
/// Minimum width for the most active peers next to the list.
const WIDE: u16 = 110;
/// Number of most active peers, and of most requested keys.
const TOP: usize = 8;
/// Requests listed on a peer's page.
const MAX_LISTED: usize = 12;

pub(super) fn draw(canvas: &mut Canvas, area: Rect, scene: &Scene) {
    let inside = pane::draw(canvas, area, scene, Pane::Requests, title(scene));
    let is_listed = scene.state.requests.newest_first().len() > 0;
    let above = if inside.height >= if is_listed { TALL } else { KINDS } { KINDS } else { 0 };
    let [kinds, below] = Layout::vertical([Constraint::Length(above), Constraint::Fill(1)]).areas(inside);
    canvas.write(kinds, ByKind::new(scene, kinds.width.into()).lines());
    let right = if below.width >= WIDE { below.width / 3 } else { 0 };
    let [list, top] = Layout::horizontal([Constraint::Fill(1), Constraint::Length(right)]).areas(below);
    if right > 0 {
        canvas.write(top, most(scene, top.width.into()));
    }
    let more = draw_list(canvas, list, scene);
    let mut legend = Legend::default();
    if above > 0 {
        legend.push("█", scene.theme.good, "request");
        legend.push("▒", Style::new(), "connect");
        legend.push("░", Style::new(), "identify (in parallel)");
    }
    pane::draw_legend(canvas, area, scene, &legend, more);
}

fn title(scene: &Scene) -> Vec<Part> {
    let Scene { state, theme, .. } = *scene;
    let log = &state.requests;
    let mut title = vec![
        part(0, "Requests", theme.strong),
        part(1, format!("{} in", log.served()), theme.quiet),
        part(2, format!("{} out", log.sent()), theme.quiet),
    ];
    if log.failed() > 0 {
        title.push(part(3, format!("{} failed", log.failed()), theme.bad));
    }
    let dropped = log.served().saturating_sub(log.newest_first().len() as u64);
    if dropped > 0 {
        title.push(part(4, format!("{dropped} older, counted but not listed"), theme.quiet));
    }
    title
}

/// Returns the peers that sent most requests, and the keys requested most, among the listed requests.
fn most(scene: &Scene, width: usize) -> Vec<Line<'static>> {
    let Scene { state, theme, .. } = *scene;
    let line = |what: String, times: usize| {
        let room = width.saturating_sub(8);
        Line::from(vec![Span::raw(format!(" {times:>5} ")), Span::raw(text::clean_cut(&what, room))])
    };
    let title = |words: &str| Line::styled(format!(" {words}"), theme.quiet);
    let mut lines = vec![title("most requests from")];
    let askers = state.requests.top_askers(TOP);
    if askers.is_empty() {
        lines.push(title("none"));
    }
    lines.extend(askers.into_iter().map(|(peer, times)| line(names::full(scene, &peer), times)));
    lines.extend([Line::default(), title("most requested")]);
    lines.extend(state.requests.top_keys(TOP).into_iter().map(|(key, times)| line(about(scene, &key), times)));
    lines
}

fn draw_list(canvas: &mut Canvas, area: Rect, scene: &Scene) -> Overflow {
    let Scene { state, demo, ui, .. } = *scene;
    let log = &state.requests;
    if log.newest_first().len() == 0 {
        let words = if ui.is_replay() {
            "No incoming requests up to this point of the recording."
        } else if state.is_tapped() && state.session.mode == Mode::Client {
            "No incoming requests: this node is a client. `set_mode(Some(Mode::Server))` makes it a server, and so does an \
             external address."
        } else if state.session.program.is_some() {
            "No incoming requests since this window opened."
        } else {
            "No incoming requests yet. Other peers send requests once this node is in their routing tables; clients \
             never receive any."
        };
        pane::draw_message(canvas, area, Style::new(), words);
        return Overflow::default();
    }
    let rows = ui.requests(ui.place_in(Pane::Requests), state, demo);
    let window = pane::visible_rows(scene, Pane::Requests, area, rows);
    if window.rows.is_empty() {
        pane::draw_no_match(canvas, area, scene, "listed request", Searched::All);
        return Overflow::default();
    }
    Columns::<&ServedRequest>::new()
        .number("when", [7, 7], 3, |request, _| text::clock(request.at))
        .text("from", [8, 20], 0, |request, _| names::full(scene, &request.peer))
        .text("request", [13, 13], 1, |request, _| request.kind.word())
        .text("key", [12, usize::MAX], 2, |request, _| request.key.as_ref().map(|key| KeyText(about(scene, key))))
        .text("response", [16, 20], 1, |request, _| request.reply.map(request_reply))
        .draw(canvas, area, scene, Pane::Requests, window.rows);
    window.overflow
}

/// Returns the name of a requested key: a peer's, if the key is certainly a peer ID, or that of a known peer.
fn about(scene: &Scene, key: &Key) -> String {
    let is_known = |peer: &PeerId| {
        *peer == scene.state.session.peer || scene.state.peers.get(peer).is_some() || scene.demo.number(peer).is_some()
    };
    let peer = name::certain_peer(key).or_else(|| name::possible_peer(key).filter(is_known));
    peer.map_or_else(|| name::spoken(key), |peer| names::full(scene, &peer))
}

/// Writes the latest requests of a peer, for its page.
pub(super) fn write_from(to: &mut PageWriter, scene: &Scene, peer: &PeerId) {
    let of = |request: &&ServedRequest| request.peer == *peer;
    let log = &scene.state.requests;
    let count = log.newest_first().filter(of).count();
    to.fact("Requests", &format!("{count} of the listed requests{}", scene.key_hint(" (F8)")));
    for request in log.newest_first().filter(of).take(MAX_LISTED) {
        to.line(served(to, scene, request));
    }
}

/// Writes the requests of the node in `scene`, for its page.
pub(super) fn write_of(to: &mut PageWriter, scene: &Scene) {
    let log = &scene.state.requests;
    for kind in RpcKind::ALL {
        let (came, left) = (log.total(Direction::In, kind), log.total(Direction::Out, kind));
        to.fact(kind.word(), &format!("{came} in, {left} out"));
    }
    for request in log.newest_first().take(MAX_LISTED) {
        to.line(served(to, scene, request));
    }
}

fn served(to: &PageWriter, scene: &Scene, request: &ServedRequest) -> Line<'static> {
    let key = request.key.as_ref().map_or_else(String::new, |key| about(scene, key));
    let reply = request.reply.map_or_else(String::new, request_reply);
    let ago = text::ago(request.at, scene.now);
    let (who, kind) = (names::short(scene, &request.peer), request.kind.word());
    let key = text::clean_key(&key, 28);
    let words = format!(" {ago:<10} {who:<8} {kind:<13} {key:<28} {reply}");
    Line::raw(text::clean_cut(&words, to.width))
}

fn request_reply(reply: Reply) -> String {
    match reply {
        Reply::Value => "value".to_owned(),
        Reply::Providers(n) => times(n, "provider"),
        Reply::Closer(0) => "no closer peer".to_owned(),
        Reply::Closer(n) => times(n, "closer peer"),
        Reply::Stored => "stored".to_owned(),
        Reply::Refused => "refused".to_owned(),
        Reply::Ignored => "ignored".to_owned(),
        Reply::Passed => "left to the program".to_owned(),
    }
}
