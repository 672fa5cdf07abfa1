//! The peers: which are known, how each was discovered, and its state. Only the visible rows of the list are built.

use std::time::Duration;

use libp2p::multiaddr::Protocol;
use ratatui::{
    layout::Rect,
    text::{Line, Span},
    widgets::LineGauge,
};

use super::{Scene, canvas::Canvas, columns::Columns, line::part, mdns, pane, text};
use crate::ui::{Pane, Row};
use kadscope_engine::{
    dht::{
        IDENTIFY_TIMEOUT, LISTEN_TIMEOUT, Mode, Multiaddr, Obstacle, PeerId, TAIL, Timestamp, Via, Warning, Way,
        approximately, tail,
    },
    state::{
        Peer, Status,
        notices::What,
        peers::{MAX_SEARCHED, via_word},
    },
};

/// How soon a newly selected node reports its existing connections. Those peers may have identified themselves before.
const SNAPSHOT: Duration = Duration::from_secs(1);
/// Columns of the round-trip chart, five seconds each.
const TIMES: usize = 12;

pub(super) fn draw(canvas: &mut Canvas, area: Rect, scene: &Scene) {
    let inside = pane::draw(canvas, area, scene, Pane::Peers, title(scene));
    if scene.state.peers.is_empty() {
        return say_why_empty(canvas, inside, scene);
    }
    let rows = scene.ui.peers(scene.ui.place_in(Pane::Peers), scene.state, scene.demo);
    let window = pane::visible(scene, Pane::Peers, inside, rows);
    if window.rows.is_empty() {
        return pane::say_unmatched(canvas, inside, scene, "peer", scene.state.peers.len() > MAX_SEARCHED);
    }
    let rows = window.rows.into_iter().map(|(row, peer)| (row, PeerRow::of(peer)));
    table(canvas, inside, scene, Pane::Peers, rows.collect());
    pane::foot(canvas, area, scene, Line::default(), window.more);
}

fn title(scene: &Scene) -> Vec<super::line::Part> {
    let Scene { state, theme, .. } = scene;
    let peers = &state.peers;
    if scene.ui.asks_for_number() {
        return vec![part(0, "Peers", theme.strong)];
    }
    let mut title = vec![part(0, format!("Peers {}", peers.len()), theme.strong)];
    let connected = peers.connected_count();
    // Programs in other languages may report only their requests.
    let is_known = state.session.program.is_none() || state.program.has_table || connected > 0;
    let is_shown = is_known && !peers.is_empty();
    if is_shown {
        title.push(part(1, format!("{connected} connected"), theme.good));
    }
    if peers.announced_count() > 0 || state.session.mdns {
        title.push(part(2, format!("{} by mDNS", peers.announced_count()), theme.mark));
    }
    if is_shown && connected == 0 && state.queries.in_flight() == 0 {
        title.push(part(3, "normal when idle", theme.quiet));
    }
    title
}

/// A peer as a row. Of an entry in a bucket, only the peer ID may be known.
#[derive(Clone, Copy)]
pub(super) struct PeerRow<'a> {
    id: PeerId,
    status: Status,
    cpl: u16,
    peer: Option<&'a Peer>,
}

impl<'a> PeerRow<'a> {
    fn of(peer: &'a Peer) -> Self {
        Self { id: peer.id, status: peer.status, cpl: peer.cpl, peer: Some(peer) }
    }

    pub(super) fn in_bucket(entry: &kadscope_engine::dht::Entry, cpl: u16, peer: Option<&'a Peer>) -> Self {
        let status = match (entry.connected, peer) {
            (true, _) => Status::Connected,
            (false, Some(peer)) if peer.status != Status::Connected => peer.status,
            (false, _) => Status::Known,
        };
        Self { id: entry.peer, status, cpl, peer }
    }
}

/// Draws peers as a table in a pane.
pub(super) fn table(canvas: &mut Canvas, area: Rect, scene: &Scene, pane: Pane, rows: Vec<(Row, PeerRow)>) {
    let Scene { state, demo, now, .. } = *scene;
    let nodes = demo.nodes.len();
    let least = if demo.guests.iter().len() > 0 { text::width("guest") } else { 0 };
    let digits = 1 + (nodes.max(1) - 1).max(100).ilog10() as usize;
    let named = if nodes == 0 { 0 } else { (1 + digits).max(least) };
    let most = |most| if scene.ui.presents { 0 } else { most };
    let agent_priority = if nodes > 0 { 12 } else { 8 }; // demo nodes all report the same agent
    let mdns = if state.mdns.peers.is_empty() { 0 } else { 6 };
    let heard = |row: &PeerRow| state.mdns.peers.get(&row.id);
    let age = |then| text::age(then, now).unwrap_or_else(|| "now".to_owned());
    Columns::<PeerRow>::new()
        .text("status", [11, 11], 1, |row, _| match row.peer {
            Some(peer) if peer.stranger && row.status == Status::Connected => {
                Line::styled("● other DHT", scene.theme.mark)
            }
            Some(peer) if peer.is_silent() => silent(scene),
            _ => status(scene, row.status),
        })
        .text("name", [named, named], 2, |row, _| name(scene, &row.id))
        .text("peer", [TAIL, TAIL], 0, |row, _| tail(&row.id))
        .text("via", [8, 12], 3, |row, width| row.peer.map(|peer| via(scene, peer, width)))
        .number("bits", [4, 4], 4, |row, _| row.cpl.to_string())
        .number("seen", [6, 6], 5, |row, _| row.peer.and_then(|peer| peer.seen).map_or_else(|| "–".to_owned(), age))
        .number("rtt", [6, 6], 6, |row, _| row.peer.and_then(|peer| peer.rtt).map(text::duration))
        .number("mDNS", [mdns, mdns], 9, |row, _| heard(row).map(|heard| age(heard.at)))
        .number("TTL", [mdns, mdns], 10, |row, _| heard(row).map(|heard| mdns::left(scene, heard)))
        .text("last minute", [TIMES, TIMES], 11, |row, width| {
            row.peer.map(|peer| text::sparkline_of(peer.times.last(now, width)))
        })
        .text("agent", [12, most(30)], agent_priority, |row, _| row.peer.map(|peer| agent(scene, peer)))
        .text("address", [16, most(44)], 7, |row, _| row.peer.map(|peer| address(scene, peer)))
        .number("since", [6, 6], 13, |row, _| row.peer.map(|peer| age(peer.since)))
        .draw(canvas, area, scene, pane, rows);
}

/// Returns the name of a demo node, or "guest" for a peer that joined from outside.
fn name(scene: &Scene, peer: &PeerId) -> Option<String> {
    let guest = || scene.demo.guests.contains(peer).then(|| "guest".to_owned());
    scene.demo.name(peer).or_else(guest)
}

/// Returns the status of a peer, as known to this node or the demo network; `None` if nothing is known about it.
pub(super) fn status_of(scene: &Scene, peer: &PeerId) -> Option<Status> {
    if scene.is_stopped(peer) { Some(Status::Gone) } else { scene.state.peers.get(peer).map(|known| known.status) }
}

/// Returns the status of a connected peer that does not answer pings.
pub(super) fn silent(scene: &Scene) -> Line<'static> {
    Line::styled("◌ no answer", scene.theme.mark)
}

/// Returns a status as a glyph and a word.
pub(super) fn status(scene: &Scene, status: Status) -> Line<'static> {
    let (glyph, word, style) = match status {
        Status::Connected => ("●", "connected", scene.theme.good),
        Status::Known => ("○", "known", ratatui::style::Style::new()),
        Status::Gone => ("×", "failed", scene.theme.bad),
    };
    Line::from(Span::styled(format!("{glyph} {word}"), style))
}

/// Returns how a peer was discovered. mDNS has a mark, and another one once the announcement has expired.
fn via(scene: &Scene, peer: &Peer, room: usize) -> Line<'static> {
    let Some(via) = peer.first_via() else { return Line::default() };
    match (via, peer.lapsed) {
        (Via::Mdns, false) => Line::styled(format!("◆ {}", via_word(via)), scene.theme.mark),
        (Via::Mdns, true) if room >= 12 => Line::from(format!("{}, stale", via_word(via))),
        (Via::Mdns, true) => Line::from("◇ stale"),
        (Via::Identify | Via::Kad | Via::Dial | Via::SameProcess, _) => Line::from(via_word(via)),
    }
}

fn agent(scene: &Scene, peer: &Peer) -> String {
    if is_agent_hidden(scene, peer) {
        return match (scene.state.program.obstacle(&peer.id), peer.server) {
            (Some(Obstacle::NoAddress), _) => "no address".to_owned(),
            (Some(Obstacle::Manual), _) => "not added".to_owned(),
            (None, Some(true)) => "server".to_owned(),
            (None, Some(false)) => peer.kademlia().unwrap_or("client").to_owned(),
            (None, None) => String::new(),
        };
    }
    let agent = peer.agent.as_deref().unwrap_or_default();
    if is_unidentified(scene, peer) {
        return "not identified".to_owned();
    }
    match (peer.server, peer.kademlia().filter(|_| peer.stranger)) {
        (_, Some(other)) => format!("{other} ({agent})"),
        (Some(false), None) => format!("{agent} (client)"),
        (Some(true) | None, None) => agent.to_owned(),
    }
}

/// Returns whether only the observed program may know a peer's agent: what its other behaviors know does not reach the
/// window.
pub(super) fn is_agent_hidden(scene: &Scene, peer: &Peer) -> bool {
    scene.state.session.program.is_some() && peer.agent.as_deref().is_none_or(str::is_empty)
}

/// Returns whether a connected peer has not identified itself, although it had the time while this node was selected.
pub(super) fn is_unidentified(scene: &Scene, peer: &Peer) -> bool {
    let Scene { state, demo, now, .. } = *scene;
    let looked = state.looked_at.after(SNAPSHOT);
    let since = peer.connected.filter(|since| peer.status == Status::Connected && *since > looked);
    peer.agent.is_none()
        && demo.number(&peer.id).is_none()
        && since.is_some_and(|since| now.since(since) > IDENTIFY_TIMEOUT)
}

/// Returns the first address that can be dialed from here, or the only way to reach the peer if there is none.
fn address(scene: &Scene, peer: &Peer) -> String {
    let unusable = scene.state.mdns.peers.get(&peer.id).and_then(|heard| heard.unusable);
    match (peer.only_by(), unusable.filter(|_| peer.addresses.is_empty())) {
        (Some(way), _) => return format!("only {way}"),
        (None, Some(reason)) => return reason.to_string(),
        (None, None) => {}
    }
    let spoken = peer.addresses.iter().find(|address| Way::of(address) == Way::Spoken);
    match (spoken, peer.addresses.len()) {
        (None, _) => String::new(),
        (Some(only), 1) => only.to_string(),
        (Some(first), all) => format!("{first} +{}", all - 1),
    }
}

fn say_why_empty(canvas: &mut Canvas, area: Rect, scene: &Scene) {
    let Scene { state, demo, ui, .. } = scene;
    if demo.is_building() {
        return draw_progress(canvas, area, scene);
    }
    let session = &state.session;
    let words = if state.program.has_yet_to_respond() {
        "This program does not respond yet.".to_owned()
    } else if ui.is_replay() || session.program.is_some() {
        "No peers known yet.".to_owned()
    } else if session.is_demo() {
        "The demo network is ready, but this node knows no peers yet. `bootstrap` or `dial` connects it to others."
            .to_owned()
    } else if state.listening.is_empty() && session.mode == Mode::Server && scene.now > Timestamp::from(LISTEN_TIMEOUT)
    {
        "No peer can be reached: this machine has no network interface up. Bring one up, or explore a network within \
         this process: kadscope demo"
            .to_owned()
    } else if session.mdns && !state.listening.is_empty() && !state.listening.iter().any(is_announced_by_mdns) {
        "mDNS works over IPv4 only, and this machine has no IPv4 address except loopback. `dial` a peer, or start with \
         --peer."
            .to_owned()
    } else if state.notices.newest_first().any(|notice| notice.what == What::Warned(Warning::InWsl)) {
        format!("No peers found yet, and {}.", Warning::InWsl)
    } else if session.mdns {
        let protocol = &session.protocol;
        format!(
            "No peers found yet. mDNS searches the local network: start a second kadscope there, or any libp2p program \
             that speaks {protocol}. Or `dial` a peer. To see a whole network now: kadscope demo"
        )
    } else {
        let protocol = &session.protocol;
        format!("No peers known, and mDNS is off. `dial` a peer that speaks {protocol}, or start with --peer.")
    };
    pane::say(canvas, area, ratatui::style::Style::new(), &text::clean(&words));
}

/// Returns whether mDNS can announce this address to other machines.
fn is_announced_by_mdns(address: &Multiaddr) -> bool {
    matches!(address.iter().next(), Some(Protocol::Ip4(ip)) if !ip.is_loopback())
}

/// Draws how many demo nodes have been started.
fn draw_progress(canvas: &mut Canvas, area: Rect, scene: &Scene) {
    let Scene { demo, theme, .. } = scene;
    let taken = pane::say(canvas, area, theme.strong, &text::building(demo));
    let bar = Rect { y: area.y + taken, height: area.height.saturating_sub(taken).min(1), ..area };
    let ratio = (approximately(demo.started) / approximately(demo.wanted)).clamp(0.0, 1.0);
    let gauge = LineGauge::default().ratio(ratio).filled_style(theme.good).unfilled_style(theme.quiet).label("");
    canvas.render_widget(gauge, bar.inner(ratatui::layout::Margin::new(1.min(bar.width / 4), 0)));
}
