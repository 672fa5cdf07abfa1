//! The mDNS page: interfaces, announced peers and ignored messages.

use ratatui::text::Line;

use crate::{
    report::mdns::{AnnouncedPeer, MdnsList, off_message},
    ui::Row,
    view::{
        Scene,
        widgets::{line, names, page_writer::PageWriter, text},
    },
};

pub(crate) fn write(page: &mut PageWriter, scene: &Scene) {
    let Some(list) = MdnsList::new(scene.state, scene.now, |peer| names::full(scene, peer)) else {
        page.paragraph(&off_message(scene.state, scene.demo));
        return;
    };

    page.paragraph(
        "libp2p nodes use mDNS to find each other on a local network. Every 15 to 30 s, one node sends a query for \
         _p2p._udp.local, and the others respond with their addresses. The counts include all libp2p mDNS messages on \
         each interface, so queries from this machine may come from another program.",
    );
    page.blank_line();
    if let Some(problem) = &list.problem {
        page.paragraph(problem);
    }
    for interface in &list.interfaces {
        page.field(&interface.label, &interface.text);
    }

    page.heading("Announced peers");
    if list.announcements.is_empty() {
        page.paragraph("None yet.");
    }
    for announced in &list.announcements {
        let lines = announcement_lines(page, scene, announced);
        page.row(Row::Peer(announced.peer), lines);
    }

    page.heading("Ignored messages");
    if list.ignored.is_empty() {
        page.paragraph("None.");
    }
    for message in &list.ignored {
        page.field(&message.label, &message.text);
    }
}

fn announcement_lines(page: &PageWriter, scene: &Scene, announced: &AnnouncedPeer) -> Vec<Line<'static>> {
    let glyph = if announced.has_expired { "◇" } else { "◆" };
    let known_agent = scene.state.peers.get(&announced.peer).and_then(|peer| peer.agent.as_deref());
    let agent = if scene.hides.technical_data { "" } else { known_agent.unwrap_or_default() };
    let description = format!("{}  {}  {agent}", names::full(scene, &announced.peer), announced.text);
    let lines = text::wrap_escaped(&description, page.width.saturating_sub(4));
    line::hanging_indent(&format!("  {glyph} "), 4, scene.theme.active, lines)
}
