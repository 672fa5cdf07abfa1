//! The page of a peer: whether it is in the routing table, what can be done with it, and everything else that is known.

use ratatui::text::{Line, Span};

use super::{census, record};
use crate::{
    report::mdns::describe_announcement,
    ui::Row,
    view::{
        Scene,
        panes::{
            details::{
                membership,
                peer::{PING_CHART_WIDTH, write_traffic},
            },
            peers::table::{is_agent_hidden, is_unidentified},
            requests,
        },
        widgets::{
            names,
            page_writer::PageWriter,
            peer_status::StatusLabel,
            pulse, text,
            xor::{self, Operand},
        },
    },
};
use kadscope_engine::{
    dht::{Direction, PeerId, Position, hex, kad_index},
    format::{Message, pluralize},
    state::{Peer, PeerStatus, State, demo::LifecycleState, peers::source_label},
};

/// A list of peers has at most this many names.
const MAX_NAMED: usize = 20;

pub(crate) fn write(page: &mut PageWriter, scene: &Scene, id: PeerId) {
    let state = scene.state;
    let is_this_node = id == state.session.peer;
    if !is_this_node {
        page.answer(&membership::answer(scene, &id));
        page.blank_line();
    }
    write_actions(page, scene, id);
    if !is_this_node {
        write_distance(page, scene, id);
    }

    page.heading("Identity");
    page.field("peer ID", &id.to_base58());
    page.field("hash", &hex(Position::from_peer(&id).bytes()));
    write_demo_node(page, scene, id);
    let was_crawled = state.crawls.latest.as_ref().is_some_and(|crawl| crawl.get(&id).is_some());
    match state.peers.get(&id) {
        Some(peer) => {
            write_identification(page, scene, peer);
            write_connection(page, scene, peer);
        }
        None if was_crawled || is_this_node => {}
        None => page.paragraph("Nothing else is known about this peer."),
    }

    census::write_peer_section(page, scene, &id);
    if let Some(state) = state_of(scene, &id) {
        write_activity(page, &Scene { state, ..*scene });
    }
    if !is_this_node {
        write_direct_queries(page, scene, &id);
        write_received(page, scene, &id);
    }
}

/// Returns the full state of the node `peer`, if it is available. This node's state always is. Another demo node
/// reports its state only in a live session, while its page is open.
pub(crate) fn state_of<'a>(scene: &Scene<'a>, peer: &PeerId) -> Option<&'a State> {
    if scene.state.session.peer == *peer {
        return Some(scene.state);
    }
    scene.demo.inspected_state.as_deref().filter(|state| state.session.peer == *peer && scene.ui.is_live())
}

fn write_actions(page: &mut PageWriter, scene: &Scene, id: PeerId) {
    let Scene { state, demo, ui, theme, .. } = *scene;
    let actions = ui.peer_actions(&id, state, demo);
    for action in &actions {
        let label = match action {
            Row::SwitchTo(_) => "Switch to this node",
            Row::Ping(_) => "Ping it five times",
            _ if ui.is_replay() => "Show its recorded routing table",
            _ => "Read its routing table",
        };
        page.row(*action, vec![Line::from(vec![Span::styled("▸ ", theme.accent), Span::raw(label)])]);
    }
    if id == state.session.peer {
        page.paragraph("This is the selected node: your commands run on it.");
    } else if scene.suggests_commands() {
        page.line(Line::styled(
            format!("  To query it for a key, type `ask {} KEY`.", names::id(scene, &id)),
            theme.quiet,
        ));
    }
}

fn write_distance(page: &mut PageWriter, scene: &Scene, id: PeerId) {
    let state = scene.state;
    let name = names::id(scene, &id);
    let position = Position::from_peer(&id);
    let cpl = position.common_prefix(&state.position);
    let conclusion = if state.buckets.bucket_containing(&id).is_some() {
        format!("so it is in bucket #{cpl} (kad's index {})", kad_index(cpl))
    } else {
        format!("so it belongs in bucket #{cpl}, but is not in the table")
    };

    page.heading("XOR distance");
    let operands = [Operand { name: "you", position: state.position }, Operand { name: &name, position }];
    page.add_entry(xor::lines(scene, operands, &conclusion, page.width));
}

fn write_demo_node(page: &mut PageWriter, scene: &Scene, id: PeerId) {
    let Some(index) = scene.demo.index_of(&id) else { return };
    let node = &scene.demo.nodes[index];
    let mut facts = vec![scene.demo.shown_node_name(index), node.state.text().to_owned()];
    // Only a running node reports statistics, and recordings do not have them.
    if scene.ui.is_live() && node.state == LifecycleState::Running {
        facts.push(format!("{} in its table", pluralize(node.table_size, "peer")));
        facts.push(pluralize(node.connection_count, "connection"));
        facts.push(format!("{} stored", pluralize(node.record_count, "key")));
        facts.push(format!(
            "{} received",
            pluralize(usize::try_from(node.requests_served).unwrap_or(usize::MAX), "request")
        ));
    }
    page.field("demo node", &facts.join(", "));
}

/// Writes what a peer has reported about itself.
fn write_identification(page: &mut PageWriter, scene: &Scene, peer: &Peer) {
    page.optional_field("claimed name", peer.name.as_ref());
    let hides_agent = is_agent_hidden(scene, peer);
    if !hides_agent {
        let unknown = if is_unidentified(scene, peer) { "not identified" } else { "not known yet" };
        page.field("agent", peer.agent.as_deref().unwrap_or(unknown));
    }

    let role = match (peer.is_server, peer.kademlia_protocol()) {
        (_, Some(protocol)) if peer.is_foreign_server => {
            &format!("serves another DHT ({protocol}), so no requests are exchanged")
        }
        (Some(true), _) => "server (responds to requests)",
        (Some(false), _) => "client, or does not support Kademlia (receives no requests)",
        (None, _) if hides_agent && peer.status == PeerStatus::Connected => {
            "unknown until the peer identifies itself or is sent a request"
        }
        (None, _) => "not known yet",
    };
    page.field("Kademlia", role);
    if !hides_agent || !peer.protocols.is_empty() {
        page.list("protocols", &peer.protocols);
    }
}

fn write_connection(page: &mut PageWriter, scene: &Scene, peer: &Peer) {
    let Scene { state, now, .. } = *scene;
    page.heading("Connection");
    page.field_lines("status", vec![StatusLabel::for_peer(scene, &peer.id).to_line()]);
    let direction = peer.direction.map(|direction| match direction {
        Direction::In => "dialed by the peer",
        Direction::Out => "dialed by this node",
    });
    page.optional_field("last connection", direction);
    page.optional_field("why not connected", peer.last_failure.as_ref());
    if peer.status == PeerStatus::Unreachable {
        page.optional_field("unreachable", state.loopback_only_advice(&peer.id));
    }
    page.list("addresses", &state.format_addresses(&peer.id));

    let last_seen = peer.last_seen.map(|seen| text::format_ago(seen, now));
    let never =
        if state.is_tapped() { "not while the program was observed" } else { "never (only returned by other peers)" };
    page.field("last seen", last_seen.as_deref().unwrap_or(never));
    if peer.rtt.is_some() || !is_agent_hidden(scene, peer) {
        let ping = match (peer.rtt.map(text::format_short_duration), peer.current_rtt()) {
            (Some(rtt), Some(_)) => rtt,
            (Some(rtt), None) => format!("none now; the last one took {rtt}"),
            (None, _) => "not measured".to_owned(),
        };
        page.field("ping", &ping);
    }
    if let Some(chart) = pulse::ping_chart(scene, peer, PING_CHART_WIDTH) {
        page.field_line("last two minutes", chart);
    }

    let sources = peer.sources.iter().map(|via| source_label(*via)).collect::<Vec<_>>().join(", ");
    let expiry = if peer.is_mdns_expired { " (mDNS announcement expired)" } else { "" };
    page.field("found by", &format!("{sources}{expiry}"));
    page.field("found", &text::format_ago(peer.discovered_at, now));
    page.optional_field(
        "announced",
        state.mdns.announcements.get(&peer.id).map(|received| describe_announcement(received, scene.now)),
    );
}

/// Writes the connections, routing table, records and requests of the node in `scene`.
fn write_activity(page: &mut PageWriter, scene: &Scene) {
    let Scene { state, now, .. } = *scene;
    page.heading("Activity");
    page.field("running for", text::format_age(state.records.schedule.started_at, now).as_deref().unwrap_or("<5 s"));
    let connected: Vec<PeerId> = state.peers.iter().take(state.peers.connected_count()).map(|peer| peer.id).collect();
    page.field("connected to", &names::format_list(scene, &connected, MAX_NAMED));

    page.heading("Routing table");
    for bucket in state.buckets.iter() {
        let peers: Vec<PeerId> = bucket.entries.iter().map(|entry| entry.peer).collect();
        let pending = if bucket.pending { "+" } else { "" };
        let name = format!("bucket #{} · {}/{}{pending}", bucket.cpl, peers.len(), state.session.k);
        page.field(&name, &names::format_list(scene, &peers, MAX_NAMED));
    }

    page.heading("Records");
    record::write_node_store(page, scene);
    page.heading("Requests");
    requests::write_node_requests(page, scene);
}

/// Writes the results of `ping`, `table` and `ask`.
fn write_direct_queries(page: &mut PageWriter, scene: &Scene, peer: &PeerId) {
    let Scene { state, now, .. } = *scene;
    let mut results = Vec::new();
    if let Some((time, ping)) = state.peer_reports.latest_ping(peer) {
        results.push(("ping", *time, Message::from(ping)));
    }
    if let Some(read) = state.remote_tables.get(peer) {
        results.push(("table", read.read_at, Message::from(&*read.table)));
    }
    for (time, report) in state.peer_reports.key_reports(peer) {
        results.push(("ask", *time, Message::from(report)));
    }

    // An empty section has nothing but a suggestion.
    if results.is_empty() && !scene.suggests_commands() {
        return;
    }
    page.heading("Direct queries");
    if results.is_empty() {
        page.paragraph("None yet. Use `ping`, `ask` or `table` to query this peer directly.");
    }
    for (command, time, result) in results {
        page.field(&format!("{command}, {}", text::format_ago(time, now)), &names::render(scene, &result));
    }
}

fn write_received(page: &mut PageWriter, scene: &Scene, peer: &PeerId) {
    page.heading("Records and recent traffic");
    let count = scene.state.records.iter().filter(|(_, record)| record.sender().as_ref() == Some(peer)).count();
    page.field(
        "Records",
        &format!("{count} in this node's store, last received from this peer{}", scene.key_hint(" (F7)")),
    );
    write_traffic(page, scene, peer);
}
