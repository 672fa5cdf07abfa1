//! The mDNS page: interfaces, announced peers and ignored messages.

use ratatui::text::Line;

use super::{Scene, line, names, text, writer::PageWriter};
use crate::ui::Row;
use kadscope_engine::{
    dht::{PeerId, mdns_interface},
    state::mdns::{Heard, INACTIVE, OFF},
};

pub(super) fn write(page: &mut PageWriter, scene: &Scene) {
    let Scene { state, now, .. } = *scene;
    if !state.session.mdns {
        page.text(OFF);
        return;
    }

    page.text(
        "libp2p programs find each other on a local network by mDNS. About every 15 s, one of them sends a query for \
         _p2p._udp.local, and the others respond with their addresses. All libp2p messages are counted, on each \
         interface. Queries from this machine may come from another program on it.",
    );
    page.blank();
    if state.mdns.interfaces.is_empty() {
        page.text(INACTIVE);
    }
    for interface in &state.mdns.interfaces {
        let name = format!("{}/{}", interface.address, interface.prefix);
        page.fact(&name, &mdns_interface(interface));
    }

    page.title("Announced peers");
    if state.mdns.peers.is_empty() {
        page.text("None yet.");
    }
    for (peer, heard) in &state.mdns.peers {
        let lines = announcement_lines(page, scene, peer, heard);
        page.row(Row::Peer(*peer), lines);
    }

    page.title("Ignored messages");
    if state.mdns.ignored.is_empty() {
        page.text("None.");
    }
    for (ignored, at) in &state.mdns.ignored {
        let ago = text::ago(*at, now);
        let peer_name = ignored.peer.map(|peer| format!(" ({})", names::full(scene, &peer))).unwrap_or_default();
        page.fact(&format!("{}{peer_name}", ignored.from), &format!("{}, {ago}", ignored.reason));
    }
}

/// Returns when a peer announced itself, and when that expires.
pub(super) fn announcement(scene: &Scene, heard: &Heard) -> String {
    let now = scene.now;
    let ago = text::ago(heard.at, now);
    let expires = if heard.lapses > now { format!("expires in {}", left(scene, heard)) } else { "expired".to_owned() };
    let reason = heard.unusable.map_or_else(String::new, |reason| format!(": {reason}"));
    format!("from {}, {ago}, {expires}{reason}", heard.from)
}

/// Returns the time until an announcement expires, in at most six columns.
pub(super) fn left(scene: &Scene, heard: &Heard) -> String {
    match text::age(scene.now, heard.lapses) {
        Some(remaining) => remaining,
        None if heard.lapses > scene.now => "now".to_owned(),
        None => "stale".to_owned(),
    }
}

fn announcement_lines(page: &PageWriter, scene: &Scene, peer: &PeerId, heard: &Heard) -> Vec<Line<'static>> {
    let glyph = if heard.lapses > scene.now { "◆" } else { "◇" };
    let known_agent = scene.state.peers.get(peer).and_then(|peer| peer.agent.as_deref());
    let agent = if scene.ui.presents { "" } else { known_agent.unwrap_or_default() };
    let description = format!("{}  {}  {agent}", names::full(scene, peer), announcement(scene, heard));
    let lines = text::lines(&description, page.width.saturating_sub(4));
    line::hanging(&format!("  {glyph} "), 4, scene.theme.active, lines)
}
