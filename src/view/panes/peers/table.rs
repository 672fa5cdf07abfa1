//! The table of peers, which the Peers pane and an opened bucket both show.

use std::{ops::RangeInclusive, time::Duration};

use ratatui::{layout::Rect, style::Style, text::Line};

use super::addresses::{full_address, short_address};
use crate::view::{diagrams::map::fit_name, panes::queries::incoming};
use crate::{
    ui::{
        Pane, Row, Sort,
        lists::{
            orders::PeerColumn,
            peers::{found_by, is_pending},
        },
    },
    view::{
        Scene,
        widgets::{
            bits,
            canvas::{Canvas, to_u16},
            columns::{Column, Columns},
            names::{self, demo_name_width},
            peer_status::{self, StatusLabel},
            pulse, text,
        },
    },
};
use kadscope_engine::{
    dht::{Entry, Obstacle, PeerId, TAIL, Timestamp, short_id},
    event::IDENTIFY_TIMEOUT,
    state::{Peer, PeerStatus, Query},
};

const MIN_WIDTH_FOR_NAME_AND_ADDRESS: u16 = 36;
const DIRECTION_WIDTH: usize = "direction".len();
const ROLE_WIDTH: usize = "other DHT".len();
/// The time that a newly selected node takes to report its existing connections. A peer that seems to connect within
/// this time may have connected and identified itself long before.
const SNAPSHOT_DELAY: Duration = Duration::from_secs(1);
/// The width of the ping chart. Each column covers five seconds.
const PING_CHART_WIDTH: usize = 12;
/// The minimum width at which the table spells out each status and shows full addresses.
const MIN_DETAILED_WIDTH: u16 = 70;
/// The minimum width of the table at which the hash column shows up to 16 bits instead of 12.
const MIN_WIDTH_FOR_LONG_HASH: u16 = 50;
/// In a narrower table, the bucket takes the place of the hash.
const MIN_WIDTH_FOR_HASH: u16 = 24;
const HASH_GROUP_WIDTH: usize = "0101 ".len();
const MAX_CLAIMED_NAME_WIDTH: usize = 16;
const BUCKET_WIDTH: usize = "pending".len();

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

fn name_style(scene: &Scene, peer: &PeerId, is_recent_sender: bool) -> Style {
    let theme = scene.theme;
    if has_request_in_flight(scene, peer) {
        theme.active.patch(theme.strong)
    } else if is_recent_sender {
        theme.strong
    } else {
        Style::new()
    }
}

/// Draws peers as a table. A wider area gets more columns.
pub(crate) fn draw(canvas: &mut Canvas, area: Rect, scene: &Scene, pane: Pane, rows: Vec<(Row, PeerRow)>) {
    let Scene { state, demo, ui, theme, .. } = *scene;
    let is_demo = demo.exists();
    let is_detailed = area.width >= MIN_DETAILED_WIDTH;

    let peers: Vec<&Peer> = rows.iter().filter_map(|(_, row)| row.peer).collect();
    let has_addresses = !scene.hides.technical_data && (!is_demo || is_detailed);
    let recent_senders = incoming::recent_senders(scene);

    let status_width = if is_detailed { "× unreachable".chars().count() } else { 1 };
    let (address_width, max_address_width) = address_widths(scene, &peers, is_detailed).into_inner();
    // Without room for both, a peer's name takes the place of its ID.
    let room = usize::from(area.width).saturating_sub(" ●  ".chars().count());
    let has_one_column = id_width(scene) + 1 + claimed_name_width(&peers) > room;
    let (name_width, claimed_width) =
        if has_one_column { (room, 0) } else { (id_width(scene), claimed_name_width(&peers)) };
    let lacks_addresses = !has_addresses || (claimed_width > 0 && area.width < MIN_WIDTH_FOR_NAME_AND_ADDRESS);
    // Otherwise, the role stands before the short address, or after a demo node's agent.
    let role_width = peers.iter().filter_map(|peer| peer.other_role(scene.now)).map(str::len).max();
    let has_role_column = (if is_detailed { !is_demo } else { lacks_addresses }) && role_width.is_some();
    let max_hash_width = max_hash_width(area);
    // A narrow table in a demo has no address or agent column to fill the spare width, so the bucket column grows.
    let max_bucket_width = if is_demo && !is_detailed { usize::MAX } else { BUCKET_WIDTH };
    // Keep two blanks between a wide bucket label and the ping.
    let min_ping_width = if max_bucket_width > BUCKET_WIDTH { 7 } else { 6 };

    let quiet = |text: String| Line::styled(text, theme.quiet);
    let sort = if pane == Pane::Peers { ui.orders().peers } else { Sort::default() };
    let status_title = status_title(is_detailed, sort.is_ascending(PeerColumn::Status));
    let distance_width = demo.ids.map_or(0, |ids| usize::from(ids.bits()) + " = 255".len());
    let (id_column, name_column) = match claimed_width {
        0 => (Column::text("peer").sorts(sort, PeerColumn::Name), Column::text("name")),
        _ => (Column::text("peer"), Column::text("name").sorts(sort, PeerColumn::Name)),
    };

    let columns = Columns::<PeerRow>::new()
        .with(Column::text("status").title(status_title).width(status_width), |row, _| {
            let label = StatusLabel::for_peer(scene, &row.id);
            if is_detailed { label.to_line() } else { Line::styled(label.glyph, label.style) }
        })
        .with(id_column.width(name_width).up_to(name_width + 1), |row, _| {
            let style = name_style(scene, &row.id, recent_senders.contains(&row.id));
            Line::styled(if has_one_column { fit_name(scene, &row.id, room) } else { names::id(scene, &row.id) }, style)
        })
        .with(name_column.width(claimed_width).only_if(claimed_width > 0), |row, _| row.peer?.name.clone())
        .with(
            Column::text("role")
                .width(role_width.unwrap_or(0))
                .up_to(ROLE_WIDTH)
                .expendability(1)
                .only_if(has_role_column),
            |row, _| row.peer?.other_role(scene.now).map(str::to_owned),
        )
        .with(
            Column::text("ID").expendability(6).width(TAIL).up_to(TAIL + 1).only_if(is_demo && is_detailed),
            |row, _| quiet(short_id(&row.id)),
        )
        .with(Column::text("distance").width(distance_width).only_if(demo.ids.is_some()), |row, _| {
            demo.ids.map(|ids| bits::format_distance(ids, &state.peers.position(&row.id), &state.position))
        })
        .with(
            Column::text("hash").expendability(2).width(9).up_to(max_hash_width).only_if(is_demo && demo.ids.is_none()),
            |row, width| {
                let bit_count = to_u16((width + 1) / HASH_GROUP_WIDTH * 4);
                Line::from(bits::with_shared_prefix(theme, &state.peers.position(&row.id), row.cpl, bit_count))
            },
        )
        .with(
            Column::text("found by")
                .expendability(real_or_demo(scene, 3, 7))
                .width(9)
                .up_to(10)
                .only_if(!is_demo || is_detailed),
            |row, _| row.peer.map(|peer| Line::styled(found_by(peer, demo), theme.quiet)),
        )
        .with(
            Column::text("address")
                .expendability(real_or_demo(scene, 1, 2))
                .width(address_width)
                .up_to(max_address_width)
                .only_if(has_addresses && (is_detailed || !has_role_column)),
            |row, _| {
                row.peer.map(|peer| if is_detailed { full_address(scene, peer) } else { role_and_address(scene, peer) })
            },
        )
        .with(
            Column::number("bucket")
                .expendability(real_or_demo(scene, 4, if area.width < MIN_WIDTH_FOR_HASH { 1 } else { 3 }))
                .sorts(sort, PeerColumn::Bucket)
                .width(BUCKET_WIDTH)
                .up_to(max_bucket_width)
                .pinned_if(sort.column == PeerColumn::Bucket),
            |row, _| bucket(scene, row),
        )
        .with(
            Column::number("ping")
                .expendability(real_or_demo(scene, 2, 4))
                .sorts(sort, PeerColumn::Ping)
                .width(min_ping_width)
                .up_to(7)
                .pinned_if(sort.column == PeerColumn::Ping)
                .only_if(!is_demo || is_detailed || sort.column == PeerColumn::Ping),
            |row, _| row.peer.and_then(Peer::current_rtt).map(|rtt| quiet(text::format_short_duration(rtt))),
        );
    let columns = if is_detailed { with_details(columns, scene, &peers) } else { columns };
    columns.draw(canvas, area, scene, pane, rows);
}

/// Adds the columns that only a wide table has.
fn with_details<'a, 'row>(
    columns: Columns<'a, PeerRow<'row>>,
    scene: &'a Scene,
    peers: &[&Peer],
) -> Columns<'a, PeerRow<'row>> {
    let announcements = &scene.state.mdns.announcements;
    let has_announcements = !announcements.is_empty();
    let has_charts = peers.iter().any(|peer| has_recent_ping(scene, peer));
    let chart_width = PING_CHART_WIDTH + " max 999 ms".len();
    let has_connections = peers.iter().any(|peer| peer.format_direction().is_some());

    columns
        .with(Column::text("direction").expendability(8).width(DIRECTION_WIDTH).only_if(has_connections), |row, _| {
            Some(Line::styled(row.peer?.format_direction()?, scene.theme.quiet))
        })
        .with(Column::number("seen").expendability(5).width(6), |row, _| Some(age(scene, row.peer?.last_seen?)))
        .with(Column::number("mDNS").expendability(8).width(6).only_if(has_announcements), |row, _| {
            announcements.get(&row.id).map(|received| age(scene, received.received_at))
        })
        .with(Column::number("TTL").expendability(9).width(6).only_if(has_announcements), |row, _| {
            announcements.get(&row.id).map(|received| peer_status::format_time_left(scene, received))
        })
        .with(
            Column::text("chart").expendability(10).title("ping, last minute").width(chart_width).only_if(has_charts),
            |row, _| pulse::ping_chart(scene, row.peer?, PING_CHART_WIDTH),
        )
        .with(
            Column::text("agent")
                .expendability(real_or_demo(scene, 6, 11))
                .width(12)
                .up_to(widest(scene, peers, agent))
                .only_if(!scene.hides.technical_data),
            |row, _| row.peer.map(|peer| agent(scene, peer)),
        )
        .with(Column::number("since").expendability(real_or_demo(scene, 7, 12)).width(6), |row, _| {
            row.peer.map(|peer| age(scene, peer.discovered_at))
        })
}

/// Chooses a column's expendability. A demo hides `agent` and `found by` early, because all of its nodes have the same.
fn real_or_demo(scene: &Scene, real: u8, demo: u8) -> u8 {
    if scene.demo.exists() { demo } else { real }
}

fn age(scene: &Scene, then: Timestamp) -> Line<'static> {
    Line::styled(text::format_age(then, scene.now).unwrap_or_else(|| "now".to_owned()), scene.theme.quiet)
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
    if entries.iter().all(|entry| entry.peer != row.id) {
        return Line::styled("–", scene.theme.quiet);
    }
    Line::styled(format!("#{}", row.cpl), scene.theme.bucket(row.cpl).unwrap_or(scene.theme.quiet))
}

/// Returns a short address, after the role of a peer that is not a server.
fn role_and_address(scene: &Scene, peer: &Peer) -> String {
    let address = short_address(scene, peer);
    match peer.other_role(scene.now) {
        Some(role) => format!("{role}, {address}"),
        None => address,
    }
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
        _ => match peer.other_role(scene.now).filter(|_| scene.demo.exists()) {
            Some(role) => format!("{agent} ({role})"),
            None => agent.to_owned(),
        },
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
