//! The mDNS page: interfaces, announced peers and ignored messages.

use ratatui::text::Line;

use super::{Scene, line, names, text, writer::PageWriter};
use crate::ui::Row;
use kadscope_engine::{
    dht::{PeerId, mdns_interface},
    state::mdns::{Heard, INACTIVE, OFF},
};

pub(super) fn write(to: &mut PageWriter, scene: &Scene) {
    let Scene { state, now, .. } = *scene;
    if !state.session.mdns {
        return to.text(OFF);
    }
    to.text(
        "libp2p programs find each other on a local network by mDNS. About every 15 s, one of them sends a query for \
         _p2p._udp.local, and the others respond with their addresses. All libp2p messages are counted, on each \
         interface. Queries from this machine may come from another program on it.",
    );
    to.blank();
    if state.mdns.interfaces.is_empty() {
        to.text(INACTIVE);
    }
    for interface in &state.mdns.interfaces {
        let name = format!("{}/{}", interface.address, interface.prefix);
        to.fact(&name, &mdns_interface(interface));
    }
    to.title("Announced peers");
    if state.mdns.peers.is_empty() {
        to.text("None yet.");
    }
    for (peer, heard) in &state.mdns.peers {
        let lines = announced(to, scene, peer, heard);
        to.row(Row::Peer(*peer), lines);
    }
    to.title("Ignored messages");
    if state.mdns.ignored.is_empty() {
        to.text("None.");
    }
    for (ignored, at) in &state.mdns.ignored {
        let ago = text::ago(*at, now);
        let who = ignored.peer.map(|peer| format!(" ({})", names::full(scene, &peer))).unwrap_or_default();
        to.fact(&format!("{}{who}", ignored.from), &format!("{}, {ago}", ignored.reason));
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
        Some(rest) => rest,
        None if heard.lapses > scene.now => "now".to_owned(),
        None => "stale".to_owned(),
    }
}

fn announced(to: &PageWriter, scene: &Scene, peer: &PeerId, heard: &Heard) -> Vec<Line<'static>> {
    let glyph = if heard.lapses > scene.now { "◆" } else { "◇" };
    let agent = scene.state.peers.get(peer).filter(|_| !scene.ui.presents).and_then(|peer| peer.agent.as_deref());
    let agent = agent.unwrap_or_default();
    let words = format!("{}  {}  {agent}", names::full(scene, peer), announcement(scene, heard));
    line::hanging(&format!("  {glyph} "), 4, scene.theme.active, text::lines(&words, to.width.saturating_sub(4)))
}
