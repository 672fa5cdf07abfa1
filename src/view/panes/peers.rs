//! The Peers pane: every known peer, how it was found, and whether it is connected.

use std::{ops::RangeInclusive, time::Duration};

use libp2p::multiaddr::Protocol;
use ratatui::{
    layout::Rect,
    style::Style,
    text::{Line, Span},
    widgets::LineGauge,
};

use super::queries::{incoming, lone};
use crate::{
    ui::{
        Pane, Row, RowAnchor, Sort,
        lists::{
            orders::PeerColumn,
            peers::{found_by, is_pending, why_undialable},
        },
    },
    view::{
        Scene,
        widgets::{
            areas::{FRAME_HEIGHT, TABLE_OVERHEAD},
            bits,
            canvas::{Canvas, padded, split_top, to_u16},
            columns::{Column, Columns},
            frame::{self, Legend, Searched},
            line::{self, Part, part},
            names::{self, demo_name_width},
            peer_status::{self, StatusLabel, dialable_address},
            prose::Prose,
            pulse, text,
        },
    },
};
use kadscope_engine::{
    dht::{
        Entry, LISTEN_TIMEOUT, Mode, Multiaddr, Obstacle, PeerId, TAIL, Timestamp, is_reachable_from_outside, short_id,
    },
    event::{IDENTIFY_TIMEOUT, Warning},
    format::count_to_f64,
    state::{Peer, PeerStatus, Query, peers::MAX_FILTERED_PEERS},
};

/// The time that a newly selected node takes to report its existing connections. A peer that seems to connect within
/// this time may have connected and identified itself long before.
const SNAPSHOT_DELAY: Duration = Duration::from_secs(1);
/// The width of the ping chart. Each column covers five seconds.
const PING_CHART_WIDTH: usize = 12;
/// The minimum width at which the table spells out each status and shows full addresses.
const MIN_DETAILED_WIDTH: u16 = 70;
/// The minimum width of the table at which the hash column shows up to 16 bits instead of 12.
const MIN_WIDTH_FOR_LONG_HASH: u16 = 50;
const HASH_GROUP_WIDTH: usize = "0101 ".len();
const MAX_CLAIMED_NAME_WIDTH: usize = 16;
const BUCKET_WIDTH: usize = "pending".len();

/// How readily a narrow title drops the count of connected peers. See [`Part::expendability`].
const CONNECTED_EXPENDABILITY: u8 = 3;

/// Returns how many rows the pane could fill.
pub(crate) fn preferred_rows(scene: &Scene) -> u16 {
    // An empty pane explains why there are no peers, so it takes as many rows as it can get.
    if scene.state.peers.is_empty() { u16::MAX } else { to_u16(scene.state.peers.len()) }
}

/// Returns the height at which the pane shows `peer_rows` peers and any explanation.
pub(super) fn height(scene: &Scene, peer_rows: u16, width: u16) -> u16 {
    let width = usize::from(width).saturating_sub(4);
    let table = peer_rows.saturating_add(TABLE_OVERHEAD);
    if scene.state.peers.is_empty() {
        return table.max(FRAME_HEIGHT + why_empty(scene).height(scene, width));
    }
    let diagnosis = diagnose(scene).map_or(0, |diagnosis| 1 + diagnosis.height(scene, width));
    table.saturating_add(diagnosis)
}

/// Returns the extra rows that the pane needs to show this node's address below the peers.
pub(super) fn address_height(scene: &Scene, width: u16) -> u16 {
    own_address(scene).map_or(0, |(_, address)| to_u16(2 + wrap_address(address, width.saturating_sub(4).into()).len()))
}

pub(crate) fn draw(canvas: &mut Canvas, area: Rect, scene: &Scene) {
    let Scene { state, demo, ui, .. } = *scene;
    let inside = frame::draw(canvas, area, scene, Pane::Peers, title(scene));
    if scene.hides.peer_counts {
        frame::draw_message(canvas, inside, scene.theme.quiet, "Hidden until you answer.");
        return;
    }
    if demo.is_starting() && state.peers.is_empty() {
        return draw_startup_progress(canvas, inside, scene);
    }
    if state.peers.is_empty() {
        return draw_empty(canvas, inside, scene);
    }

    // Without the focus, the list returns to its top, where the connected peers are.
    let anchor = if frame::has_focus(scene, Pane::Peers) { ui.anchor_for(Pane::Peers) } else { RowAnchor::Top };
    let window = frame::visible_rows(scene, Pane::Peers, inside, ui.peer_rows(anchor, state, demo));
    if window.rows.is_empty() {
        return frame::draw_no_match(
            canvas,
            inside,
            scene,
            "peer",
            Searched::new(state.peers.len(), MAX_FILTERED_PEERS),
        );
    }

    let shown = window.rows.len();
    peer_status::legend(window.rows.iter().map(|(_, peer)| StatusLabel::for_peer(scene, &peer.id)))
        .register(canvas, area);
    let legend = legend(scene, area.width, window.rows.iter().map(|(_, peer)| *peer));
    let rows = window.rows.into_iter().map(|(row, peer)| (row, PeerRow::from(peer)));
    draw_table(canvas, inside, scene, Pane::Peers, rows.collect());
    draw_below_table(canvas, split_top(inside, to_u16(shown + 1)).1, scene);

    let mut overflow = window.overflow;
    if frame::filter(scene, Pane::Peers).is_none() {
        overflow.hidden = Some(state.peers.len() - shown);
    }
    frame::draw_statistics(canvas, area, scene, &legend, overflow);
}

/// Explains why there are no peers, and how to reach this node.
fn draw_empty(canvas: &mut Canvas, area: Rect, scene: &Scene) {
    let mut reason = why_empty(scene);
    // With tabs, the Queries pane is not visible, so repeat its advice on starting a second node here.
    if canvas.layout.has_tabs()
        && let Some(command) = lone::second_node_command(scene)
    {
        reason = reason.text(" In another terminal, run ").command(&command).markup(" or `kadscope demo`.");
    }
    let used = reason.draw(canvas, area, scene, Style::new());
    draw_own_address(canvas, split_top(area, used).1, scene);
}

/// Uses the spare rows for a diagnosis, if there is one, and for this node's address.
fn draw_below_table(canvas: &mut Canvas, mut spare: Rect, scene: &Scene) {
    if let Some(diagnosis) = diagnose(scene) {
        spare = split_top(spare, 1).1;
        let style = if scene.state.firewall_diagnosis().is_some() { scene.theme.bad } else { Style::new() };
        let used = diagnosis.draw(canvas, spare, scene, style);
        spare = split_top(spare, used).1;
    }
    draw_own_address(canvas, spare, scene);
}

/// Returns the pane's legend: the counts of connected and silent peers if they do not fit in the title, and any unusual
/// status glyphs among the visible `peers`. The routing table's legend explains the usual glyphs.
fn legend<'a>(scene: &Scene, width: u16, peers: impl Iterator<Item = &'a Peer>) -> Legend {
    let mut legend = Legend::default();
    let connected = scene.state.peers.responsive_count();
    let silent = scene.state.peers.silent_count();
    let kept_parts = title(scene).into_iter().filter(|part| part.expendability <= CONNECTED_EXPENDABILITY);
    if !frame::fits_title(width, kept_parts) {
        if connected > 0 {
            legend.push("●", scene.theme.good, format!("{connected} connected"));
        }
        if silent > 0 {
            legend.push("∅", scene.theme.active, format!("{silent} silent"));
        }
    }
    for peer in peers {
        let label = StatusLabel::for_peer(scene, &peer.id);
        let is_unusual = label.glyph != StatusLabel::new(scene, peer.status).glyph;
        if is_unusual {
            legend.push(label.glyph, label.style, label.word);
        }
    }
    legend
}

/// Returns how many peers are listed. Sorting by any column other than the status limits the list to
/// [`MAX_FILTERED_PEERS`].
fn listed_count(scene: &Scene) -> usize {
    let limit = if scene.ui.orders().peers.column == PeerColumn::Status { usize::MAX } else { MAX_FILTERED_PEERS };
    scene.state.peers.len().min(limit)
}

fn title(scene: &Scene) -> Vec<Part> {
    let Scene { state, theme, .. } = *scene;
    let peers = &state.peers;
    let mut title = vec![part(0, "Peers", theme.strong)];
    if scene.hides.peer_counts || peers.is_empty() {
        return title;
    }

    let announced = peers.announced_count();
    if announced != peers.len() {
        let qualifier = if 2 * peers.only_mentioned_count() > peers.len() { " heard of" } else { "" };
        title.push(part(1, format!("{}{qualifier}", peers.len()), theme.quiet));
    }
    if announced > 0 {
        // If the title is too long, drop the mDNS count before the count of silent peers, which matters more.
        let expendability = if peers.silent_count() > 0 { CONNECTED_EXPENDABILITY + 1 } else { 2 };
        title.push(part(expendability, format!("{announced} by mDNS"), theme.quiet));
    }
    if state.firewall_diagnosis().is_some() {
        title.push(part(0, "firewall?", theme.bad));
    }

    let counts = [(peers.responsive_count(), "connected", theme.good), (peers.silent_count(), "silent", theme.active)];
    let counts = counts.into_iter().filter(|(count, ..)| *count > 0);
    let counts: Vec<Part> = counts.map(|(count, word, style)| part(0, format!("{count} {word}"), style)).collect();
    if !counts.is_empty() {
        // The counts form one part, so that they move to the legend together.
        let spans = line::fit(counts, &Span::styled(" · ", theme.quiet), u16::MAX.into()).spans;
        title.push(Part { expendability: CONNECTED_EXPENDABILITY, spans });
    }

    if listed_count(scene) < peers.len() {
        title.push(part(1, format!("first {MAX_FILTERED_PEERS} sorted"), theme.active));
    }
    title
}

/// Returns a label and the address that other machines should dial. The label says "Others can reach you at" only if a
/// peer has successfully dialed this node back.
fn own_address<'a>(scene: &Scene<'a>) -> Option<(&'static str, &'a Multiaddr)> {
    let state = scene.state;
    let address = state.address_to_share().filter(|address| is_reachable_from_outside(address))?;
    let label = if state.reachable_address().is_some() {
        "Others can reach you at"
    } else if state.listen_addresses.contains(address) {
        "Listening on"
    } else {
        "External address"
    };
    Some((label, address))
}

/// Shows this node's address in the spare lines at the bottom of `area`, unless the header has it.
fn draw_own_address(canvas: &mut Canvas, area: Rect, scene: &Scene) {
    let Some((label, address)) = own_address(scene).filter(|_| !canvas.has_own_address) else { return };
    let area = padded(area);
    let mut lines = vec![Line::styled(label, scene.theme.quiet)];
    lines.extend(wrap_address(address, area.width.into()));
    let height = to_u16(lines.len());
    if area.height > height && !scene.hides.technical_data {
        canvas.write_lines(split_top(area, area.height - height).1, lines);
    }
}

/// Breaks an address between its parts. Only a part that is too long for one line is broken inside.
fn wrap_address(address: &Multiaddr, width: usize) -> Vec<Line<'static>> {
    let mut lines: Vec<String> = Vec::new();
    for part in address.iter().map(|part| part.to_string()) {
        match lines.last_mut() {
            Some(line) if line.len() + part.len() <= width => line.push_str(&part),
            _ => lines.push(part),
        }
    }
    lines.iter().flat_map(|line| text::wrap_escaped(line, width)).collect()
}

/// A row in a table of peers. `peer` is `None` for a routing table entry about which only the ID is known.
#[derive(Clone, Copy)]
pub(crate) struct PeerRow<'a> {
    id: PeerId,
    cpl: u16,
    peer: Option<&'a Peer>,
}

impl<'a> From<&'a Peer> for PeerRow<'a> {
    fn from(peer: &'a Peer) -> Self {
        Self { id: peer.id, cpl: peer.cpl, peer: Some(peer) }
    }
}

impl<'a> PeerRow<'a> {
    pub(crate) fn from_entry(entry: &Entry, cpl: u16, peer: Option<&'a Peer>) -> Self {
        Self { id: entry.peer, cpl, peer }
    }
}

/// Draws peers as a table. A wider area gets more columns.
pub(crate) fn draw_table(canvas: &mut Canvas, area: Rect, scene: &Scene, pane: Pane, rows: Vec<(Row, PeerRow)>) {
    let Scene { state, demo, ui, theme, now, .. } = *scene;
    let is_demo = demo.exists();
    let is_detailed = area.width >= MIN_DETAILED_WIDTH;

    let peers: Vec<&Peer> = rows.iter().filter_map(|(_, row)| row.peer).collect();
    let has_addresses = !scene.hides.technical_data && (!is_demo || is_detailed);
    let has_announcements = is_detailed && !state.mdns.announcements.is_empty();
    let has_charts = is_detailed && peers.iter().any(|peer| has_recent_ping(scene, peer));
    let active_peers = incoming::recent_senders(scene);

    let name_width = id_width(scene);
    let status_width = if is_detailed { "× unreachable".chars().count() } else { 1 };
    let (address_width, max_address_width) = address_widths(scene, &peers, is_detailed).into_inner();
    let claimed_width = claimed_name_width(&peers);
    let max_hash_width = max_hash_width(area);
    // A narrow table in a demo has no address or agent column to fill the spare width, so the bucket column grows.
    let max_bucket_width = if is_demo && !is_detailed { usize::MAX } else { BUCKET_WIDTH };
    // Keep two blanks between a wide bucket label and the ping.
    let min_ping_width = if max_bucket_width > BUCKET_WIDTH { 7 } else { 6 };
    let chart_width = PING_CHART_WIDTH + " max 999 ms".len();
    let agent_width = widest(scene, &peers, agent);

    let quiet = |text: String| Line::styled(text, theme.quiet);
    let age = |then: Timestamp| quiet(text::format_age(then, now).unwrap_or_else(|| "now".to_owned()));
    let announcement = |row: &PeerRow| state.mdns.announcements.get(&row.id);
    let sort = if pane == Pane::Peers { ui.orders().peers } else { Sort::default() };
    let status_title = status_title(is_detailed, sort.is_ascending(PeerColumn::Status));
    let distance_width = demo.ids.map_or(0, |ids| usize::from(ids.bits()) + " = 255".len());
    // `agent` and `found by` are hidden early in a demo, because they are the same for all of its nodes.
    let real_or_demo = |real: u8, demo: u8| if is_demo { demo } else { real };
    let (id_column, name_column) = match claimed_width {
        0 => (Column::text("peer").sorts(sort, PeerColumn::Name), Column::text("name")),
        _ => (Column::text("peer"), Column::text("name").sorts(sort, PeerColumn::Name)),
    };

    Columns::<PeerRow>::new()
        .with(Column::text("status").title(status_title).width(status_width), |row, _| {
            let label = StatusLabel::for_peer(scene, &row.id);
            if is_detailed { label.to_line() } else { Line::styled(label.glyph, label.style) }
        })
        .with(id_column.width(name_width).up_to(name_width + 1), |row, _| {
            let is_active = active_peers.contains(&row.id) || has_request_in_flight(scene, &row.id);
            let style = if is_active { theme.active.patch(theme.strong) } else { Style::new() };
            Line::styled(names::id(scene, &row.id), style)
        })
        .with(name_column.width(claimed_width).only_if(claimed_width > 0), |row, _| row.peer?.name.clone())
        .with(
            Column::text("ID").expendability(6).width(TAIL).up_to(TAIL + 1).only_if(is_demo && is_detailed),
            |row, _| quiet(short_id(&row.id)),
        )
        .with(Column::text("distance").width(distance_width).only_if(demo.ids.is_some()), |row, _| {
            demo.ids.map(|ids| bits::format_distance(ids, &state.peers.position(&row.id), &state.position))
        })
        .with(
            Column::text("hash").expendability(1).width(9).up_to(max_hash_width).only_if(is_demo && demo.ids.is_none()),
            |row, width| {
                let bit_count = to_u16((width + 1) / HASH_GROUP_WIDTH * 4);
                Line::from(bits::with_shared_prefix(theme, &state.peers.position(&row.id), row.cpl, bit_count))
            },
        )
        .with(
            Column::text("found by")
                .expendability(real_or_demo(3, 7))
                .width(9)
                .up_to(10)
                .only_if(!is_demo || is_detailed),
            |row, _| row.peer.map(|peer| Line::styled(found_by(peer, demo), theme.quiet)),
        )
        .with(
            Column::text("address")
                .expendability(real_or_demo(1, 2))
                .width(address_width)
                .up_to(max_address_width)
                .only_if(has_addresses),
            |row, _| {
                row.peer.map(|peer| if is_detailed { full_address(scene, peer) } else { short_address(scene, peer) })
            },
        )
        .with(
            Column::number("bucket")
                .expendability(real_or_demo(4, 3))
                .sorts(sort, PeerColumn::Bucket)
                .width(BUCKET_WIDTH)
                .up_to(max_bucket_width)
                .pinned_if(sort.column == PeerColumn::Bucket),
            |row, _| bucket(scene, row),
        )
        .with(
            Column::number("ping")
                .expendability(real_or_demo(2, 4))
                .sorts(sort, PeerColumn::Ping)
                .width(min_ping_width)
                .up_to(7)
                .pinned_if(sort.column == PeerColumn::Ping),
            |row, _| row.peer.and_then(Peer::current_rtt).map(|rtt| quiet(text::format_short_duration(rtt))),
        )
        .with(Column::number("seen").expendability(real_or_demo(5, 5)).width(6).only_if(is_detailed), |row, _| {
            row.peer.and_then(|peer| peer.last_seen).map(age)
        })
        .with(Column::number("mDNS").expendability(real_or_demo(8, 8)).width(6).only_if(has_announcements), |row, _| {
            announcement(row).map(|received| age(received.received_at))
        })
        .with(Column::number("TTL").expendability(real_or_demo(9, 9)).width(6).only_if(has_announcements), |row, _| {
            announcement(row).map(|received| peer_status::format_time_left(scene, received))
        })
        .with(
            Column::text("chart")
                .expendability(real_or_demo(10, 10))
                .title("ping, last minute")
                .width(chart_width)
                .only_if(has_charts),
            |row, _| pulse::ping_chart(scene, row.peer?, PING_CHART_WIDTH),
        )
        .with(
            Column::text("agent")
                .expendability(real_or_demo(6, 11))
                .width(12)
                .up_to(agent_width)
                .only_if(is_detailed && !scene.hides.technical_data),
            |row, _| row.peer.map(|peer| agent(scene, peer)),
        )
        .with(Column::number("since").expendability(real_or_demo(7, 12)).width(6).only_if(is_detailed), |row, _| {
            row.peer.map(|peer| age(peer.discovered_at))
        })
        .draw(canvas, area, scene, pane, rows);
}

fn widest(scene: &Scene, peers: &[&Peer], format: fn(&Scene, &Peer) -> String) -> usize {
    peers.iter().map(|peer| text::width(&format(scene, peer))).fold(1, usize::max)
}

/// Returns the width of the peer column: that of a demo name such as `n12`, or of the end of a peer ID outside a demo
/// or if the demo has guests, which have no demo names.
fn id_width(scene: &Scene) -> usize {
    if scene.has_demo_names() { demo_name_width(scene) } else { TAIL }
}

/// Returns the width of the column for the names that peers claim, or 0 if none of `peers` claims a name.
fn claimed_name_width(peers: &[&Peer]) -> usize {
    let names = peers.iter().filter_map(|peer| peer.name.as_deref());
    names.map(|name| text::width(name).clamp(text::width("name▲"), MAX_CLAIMED_NAME_WIDTH)).max().unwrap_or(0)
}

/// Returns the minimum and maximum width of the address column. The column is hidden if its minimum does not fit.
fn address_widths(scene: &Scene, peers: &[&Peer], is_detailed: bool) -> RangeInclusive<usize> {
    const MAX_HOST_WIDTH: usize = 40;

    match (is_detailed, scene.demo.exists()) {
        (true, true) => "/memory/200".len()..=widest(scene, peers, full_address),
        (true, false) => "/ip4/10.0.0.100/tcp/4001".len()..=widest(scene, peers, full_address),
        (false, _) => {
            widest(scene, peers, short_address).clamp("192.168.1.100".len(), "localhost:65535".len())..=MAX_HOST_WIDTH
        }
    }
}

fn max_hash_width(area: Rect) -> usize {
    let groups = if area.width >= MIN_WIDTH_FOR_LONG_HASH { 4 } else { 3 };
    groups * HASH_GROUP_WIDTH
}

fn has_recent_ping(scene: &Scene, peer: &Peer) -> bool {
    peer.rtt_history.recent(scene.now, PING_CHART_WIDTH).flatten().next().is_some()
}

fn status_title(is_detailed: bool, is_ascending: Option<bool>) -> &'static str {
    match (is_detailed, is_ascending) {
        (true, Some(false)) => "status▼",
        (true, _) => "status",
        (false, Some(false)) => "▼",
        (false, _) => "",
    }
}

/// Returns whether one of the newest running queries is waiting for a response from a peer.
fn has_request_in_flight(scene: &Scene, peer: &PeerId) -> bool {
    /// The maximum number of queries to check, so that drawing does not slow down when many queries are running.
    const MAX_QUERIES: usize = 8;

    let queries = &scene.state.queries;
    let running = queries.iter().take(queries.running_count().min(MAX_QUERIES));
    let position = scene.state.peers.position(peer);
    running.filter_map(Query::lookup).any(|lookup| {
        lookup.peers.get(&position.distance(&lookup.target)).is_some_and(|peer| peer.is_pending(scene.now))
    })
}

/// Returns the cell of the bucket column: a number such as `#3`, `pending` if the peer is waiting for a slot, or a dash
/// if the peer is not in the routing table.
fn bucket(scene: &Scene, row: &PeerRow) -> Line<'static> {
    let entries = scene.state.buckets.get(row.cpl).map_or(&[][..], |bucket| &bucket.entries);
    if is_pending(&row.id, row.cpl, scene.state) {
        return Line::styled("pending", scene.theme.active);
    }
    let is_in_table = entries.iter().any(|entry| entry.peer == row.id);
    Line::styled(if is_in_table { format!("#{}", row.cpl) } else { "–".to_owned() }, scene.theme.quiet)
}

fn agent(scene: &Scene, peer: &Peer) -> String {
    if is_agent_hidden(scene, peer) {
        let role = match (scene.state.program.obstacle(&peer.id), peer.is_server) {
            (Some(Obstacle::NoAddress), _) => "no address",
            (Some(Obstacle::Manual), _) => "not added",
            (None, Some(true)) => "server",
            (None, Some(false)) => peer.kademlia_protocol().unwrap_or("client"),
            (None, None) => "",
        };
        return role.to_owned();
    }
    if is_unidentified(scene, peer) {
        return "not identified".to_owned();
    }

    let agent = peer.agent.as_deref().unwrap_or_default();
    match peer.kademlia_protocol() {
        Some(protocol) if peer.is_foreign_server => format!("{protocol} ({agent})"),
        _ if peer.is_server == Some(false) => format!("{agent} (client)"),
        _ => agent.to_owned(),
    }
}

/// Returns whether a peer's agent is unknown because kadscope is attached to another program. The tap in that program
/// observes only Kademlia, and not the identify protocol, which carries the agent.
pub(crate) fn is_agent_hidden(scene: &Scene, peer: &Peer) -> bool {
    scene.state.session.program.is_some() && peer.agent.as_deref().is_none_or(str::is_empty)
}

/// Returns whether a connected peer has failed to identify itself within [`IDENTIFY_TIMEOUT`].
///
/// Only connections opened since this node was selected count, because kadscope may have missed an earlier exchange.
pub(crate) fn is_unidentified(scene: &Scene, peer: &Peer) -> bool {
    let watched_since = scene.state.selected_at.after(SNAPSHOT_DELAY);
    let had_enough_time =
        |connected: Timestamp| connected > watched_since && scene.now.since(connected) > IDENTIFY_TIMEOUT;
    peer.status == PeerStatus::Connected
        && peer.agent.is_none()
        && scene.demo.index_of(&peer.id).is_none()
        && peer.connected_at.is_some_and(had_enough_time)
}

/// Returns a peer's first dialable multiaddr, and how many more it has.
fn full_address(scene: &Scene, peer: &Peer) -> String {
    why_undialable(peer, scene.state).unwrap_or_else(|| match (dialable_address(peer), peer.addresses.len()) {
        (None, _) => String::new(),
        (Some(address), 1) => address.to_string(),
        (Some(address), count) => format!("{address} +{}", count - 1),
    })
}

/// Returns a peer's IP address or host name.
fn short_address(scene: &Scene, peer: &Peer) -> String {
    let address = dialable_address(peer).or(peer.inbound_address.as_ref());
    why_undialable(peer, scene.state)
        .or_else(|| local_port(scene, peer).map(|port| format!("localhost:{port}")))
        .unwrap_or_else(|| match address.and_then(|address| address.iter().next()) {
            Some(Protocol::Ip4(ip)) => ip.to_string(),
            Some(Protocol::Ip6(ip)) => ip.to_string(),
            Some(Protocol::Dns(host) | Protocol::Dns4(host) | Protocol::Dns6(host) | Protocol::Dnsaddr(host)) => {
                host.into_owned()
            }
            Some(other) => other.to_string(),
            None => String::new(),
        })
}

/// Returns the loopback TCP port of a peer on this machine, or `None` for any other peer. Peers on this machine share
/// an IP address, so only the port tells them apart.
fn local_port(scene: &Scene, peer: &Peer) -> Option<u16> {
    let host = dialable_address(peer)?.iter().next();
    if scene.state.listen_addresses.iter().all(|own| own.iter().next() != host) {
        return None;
    }
    let ports = peer.addresses.iter().filter_map(|address| match address.iter().collect::<Vec<_>>()[..] {
        [Protocol::Ip4(ip), Protocol::Tcp(port)] if ip.is_loopback() => Some(port),
        _ => None,
    });
    ports.min()
}

/// Explains any detected problem that prevents connections with peers: a firewall, blocked mDNS, or a node that listens
/// only on loopback.
fn diagnose(scene: &Scene) -> Option<Prose> {
    let state = scene.state;
    let diagnosis = if let Some(firewall) = state.firewall_diagnosis() {
        Prose::plain(&firewall.to_string())
    } else if let Some(hint) = state.explain_own_loopback() {
        Prose::plain(&hint)
    } else if let Some(hint) = state.explain_blocked_mdns() {
        Prose::trusted(&hint)
    } else {
        Prose::plain(&names::render(scene, &state.explain_loopback_peer()?))
    };
    Some(diagnosis.text("."))
}

fn why_empty(scene: &Scene) -> Prose {
    let state = scene.state;
    let session = &state.session;
    let protocol = &session.protocol;
    let has_no_interface = state.listen_addresses.is_empty()
        && session.mode == Mode::Server
        && scene.now > Timestamp::from(LISTEN_TIMEOUT);
    let has_no_ipv4 = !state.listen_addresses.is_empty() && !state.listen_addresses.iter().any(is_announced_by_mdns);

    if state.program.is_awaiting_first_poll() {
        Prose::new("The program has not responded yet.")
    } else if !scene.takes_commands() {
        Prose::new("No peers known yet.")
    } else if session.is_demo() {
        Prose::new("This node knows no peers yet. Use `bootstrap` or `dial` to find peers.")
    } else if has_no_interface {
        Prose::new("No network interface is up. Connect to a network, or run `kadscope demo`.")
    } else if let Some(hint) = state.explain_ipv6_only() {
        Prose::new("No peers found. ").markup(hint).text(".")
    } else if let Some(hint) = state.explain_own_loopback() {
        Prose::plain(&format!("{hint}."))
    } else if let Some(hint) = state.explain_blocked_mdns().or_else(|| state.explain_local_mdns()) {
        Prose::trusted(&format!("{hint}."))
    } else if session.mdns && has_no_ipv4 {
        Prose::new("mDNS needs IPv4, but this node has only a loopback address. Listen on 0.0.0.0, or use `dial`.")
    } else if state.notices.has_warning(&Warning::InWsl) {
        Prose::trusted(&format!("No peers found yet, and {}.", Warning::InWsl))
    } else if state.notices.has_warning(&Warning::MaybeIsolated) {
        Prose::trusted(&format!("No peers found: {}.", Warning::MaybeIsolated))
    } else if session.mdns {
        Prose::new("mDNS is searching. To add a peer, type `dial ADDRESS`.")
    } else {
        Prose::new("No peers known, and mDNS is off. Use `dial` or --peer to reach a peer that speaks ")
            .text(protocol)
            .text(".")
    }
}

/// Returns whether mDNS can announce an address to other machines.
fn is_announced_by_mdns(address: &Multiaddr) -> bool {
    matches!(address.iter().next(), Some(Protocol::Ip4(ip)) if !ip.is_loopback())
}

fn draw_startup_progress(canvas: &mut Canvas, area: Rect, scene: &Scene) {
    let Scene { demo, theme, .. } = *scene;
    let used = frame::draw_message(canvas, area, theme.strong, &text::format_startup_progress(demo));
    let (bar, _) = split_top(split_top(area, used).1, 1);
    let ratio = (count_to_f64(demo.started_count) / count_to_f64(demo.initial_size)).clamp(0.0, 1.0);
    let gauge = LineGauge::default().ratio(ratio).filled_style(theme.accent).unfilled_style(theme.frame).label("");
    canvas.render_widget(gauge, padded(bar));
}
