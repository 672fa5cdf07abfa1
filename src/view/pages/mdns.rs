//! The mDNS page: interfaces, announced peers and ignored messages.

use ratatui::text::Line;

use crate::{
    ui::Row,
    view::{
        Scene,
        widgets::{line, names, page_writer::PageWriter, peer_status::format_time_left, text},
    },
};
use kadscope_engine::{
    dht::PeerId,
    event::format_mdns_counts,
    state::peers::mdns::{MDNS_INACTIVE_MESSAGE, MDNS_OFF_MESSAGE, ReceivedAnnouncement},
};

pub(crate) fn write(page: &mut PageWriter, scene: &Scene) {
    let Scene { state, now, .. } = *scene;
    if !state.session.mdns {
        page.paragraph(MDNS_OFF_MESSAGE);
        return;
    }

    page.paragraph(
        "libp2p nodes use mDNS to find each other on a local network. About every 15 s, one node sends a query for \
         _p2p._udp.local, and the others respond with their addresses. The counts include all libp2p mDNS messages on \
         each interface, so queries from this machine may come from another program.",
    );
    page.blank_line();
    if state.mdns.interfaces.is_empty() {
        page.paragraph(MDNS_INACTIVE_MESSAGE);
    }
    for interface in &state.mdns.interfaces {
        let name = format!("{}/{}", interface.address, interface.prefix);
        page.field(&name, &format_mdns_counts(interface));
    }

    page.heading("Announced peers");
    if state.mdns.announcements.is_empty() {
        page.paragraph("None yet.");
    }
    for (peer, announcement) in &state.mdns.announcements {
        let lines = announcement_lines(page, scene, peer, announcement);
        page.row(Row::Peer(*peer), lines);
    }

    page.heading("Ignored messages");
    if state.mdns.ignored.is_empty() {
        page.paragraph("None.");
    }
    for (ignored, at) in &state.mdns.ignored {
        let ago = text::format_ago(*at, now);
        let peer_name = ignored.peer.map(|peer| format!(" ({})", names::full(scene, &peer))).unwrap_or_default();
        page.field(&format!("{}{peer_name}", ignored.from), &format!("{}, {ago}", ignored.reason));
    }
}

/// Returns when a peer announced itself, and when that expires.
pub(crate) fn format_announcement(scene: &Scene, announcement: &ReceivedAnnouncement) -> String {
    let now = scene.now;
    let ago = text::format_ago(announcement.received_at, now);
    let expires = if announcement.expires_at > now {
        format!("expires in {}", format_time_left(scene, announcement))
    } else {
        "expired".to_owned()
    };
    let reason = announcement.unusable.map_or_else(String::new, |reason| format!(": {reason}"));
    format!("from {}, {ago}, {expires}{reason}", announcement.sender)
}

fn announcement_lines(
    page: &PageWriter,
    scene: &Scene,
    peer: &PeerId,
    announcement: &ReceivedAnnouncement,
) -> Vec<Line<'static>> {
    let glyph = if announcement.expires_at > scene.now { "◆" } else { "◇" };
    let known_agent = scene.state.peers.get(peer).and_then(|peer| peer.agent.as_deref());
    let agent = if scene.ui.is_presenting() { "" } else { known_agent.unwrap_or_default() };
    let description = format!("{}  {}  {agent}", names::full(scene, peer), format_announcement(scene, announcement));
    let lines = text::wrap_escaped(&description, page.width.saturating_sub(4));
    line::hanging_indent(&format!("  {glyph} "), 4, scene.theme.active, lines)
}
