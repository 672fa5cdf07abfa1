//! The explanation of a peer: its place in the routing table, its distance, its addresses and recent traffic.

use std::cmp::Reverse;

use ratatui::text::{Line, Span};

use super::membership;
use crate::{
    ui::lists::requests::ListedRequest,
    view::{
        Scene,
        widgets::{
            canvas::to_u16,
            detail::Detail,
            frame::Legend,
            line::{Part, part},
            names,
            page_writer::PageWriter,
            peer_status::StatusLabel,
            pulse,
            request_status::{self, Listing},
            text,
            xor::{self, Operand},
        },
    },
};
use kadscope_engine::{
    dht::{Direction, MAX_K, PeerId, Via},
    format::{format_kind, format_omitted},
    state::{Peer, PeerStatus, peers::source_label},
};

const MAX_LISTED_ADDRESSES: usize = 3;
const MAX_LISTED_REQUESTS: usize = 12;
/// The width of the ping chart. At five seconds per column, the chart covers two minutes.
pub(crate) const PING_CHART_WIDTH: usize = 24;
/// The minimum width at which the ping chart is drawn. A narrower chart would only repeat the last ping.
const MIN_PING_CHART_WIDTH: usize = 3;

pub(super) fn detail(scene: &Scene, peer: &Peer, width: u16) -> Detail {
    let mut page = PageWriter::compact(scene, width);
    page.answer(&membership::answer(scene, &peer.id));

    page.heading("Distance");
    let name = names::id(scene, &peer.id);
    let operands =
        [Operand { name: "you", position: scene.state.position }, Operand { name: &name, position: peer.position }];
    page.lines.extend(xor::lines(scene, operands, &format!("so bucket #{}", peer.cpl), page.width));

    page.heading("Connection");
    write_connection(&mut page, scene, peer);

    page.heading("Recent traffic");
    let has_traffic = write_traffic(&mut page, scene, &peer.id);
    page.blank_line();
    page.field("peer ID", &peer.base58_id);

    let mut legend = Legend::default();
    if has_traffic {
        legend.push("→", scene.theme.good, "sent");
        legend.push("←", scene.theme.accent, "received");
    }
    Detail { title: title(scene, peer), lines: page.lines, legend }
}

fn title(scene: &Scene, peer: &Peer) -> Vec<Part> {
    let theme = scene.theme;
    let mut title = vec![
        part(0, format!("Peer {}", names::short(scene, &peer.id)), theme.strong_accent),
        Part { expendability: 1, spans: StatusLabel::for_peer(scene, &peer.id).to_line().spans },
    ];
    if !peer.is_foreign_server && peer.is_server.is_some() {
        title.push(part(2, peer.other_role(scene.now).unwrap_or("server"), theme.quiet));
    }
    if let Some(agent) = peer.agent.as_deref().filter(|agent| !agent.is_empty() && !scene.hides.technical_data) {
        title.push(part(3, text::escape(agent), theme.quiet));
    }
    title
}

fn write_connection(page: &mut PageWriter, scene: &Scene, peer: &Peer) {
    let Scene { theme, now, .. } = *scene;
    // A snapshot does not say how old its connections are.
    let when = |time| match scene.ui.playback() {
        Some(playback) if scene.state.snapshot_at == Some(time) => match playback.source_name {
            Some(_) => "before this viewer attached".to_owned(),
            None => "before the recording began".to_owned(),
        },
        _ => text::format_ago(time, now),
    };
    let status = match (peer.status, &peer.last_failure, peer.connected_at) {
        (PeerStatus::Connected, _, Some(at)) if peer.direction == Some(Direction::In) => {
            Line::raw(format!("it dialed this node {}", when(at)))
        }
        (PeerStatus::Connected, _, Some(at)) => Line::raw(format!("this node dialed it {}", when(at))),
        (PeerStatus::Unreachable, Some(failure), _) => {
            Line::styled(text::escape(&failure.to_string()).into_owned(), theme.bad)
        }
        (_, Some(failure), _) => Line::raw(text::escape(&failure.to_string()).into_owned()),
        (_, None, Some(at)) => Line::raw(format!("last connected {}", when(at))),
        (_, None, None) => match scene.state.peer_reports.latest_ping(&peer.id) {
            Some((at, ping)) if ping.connect.is_some() => Line::raw(format!("reached only by a ping {}", when(*at))),
            _ => Line::raw("no connection so far"),
        },
    };
    page.field_line("status", status);

    if !scene.hides.technical_data {
        let addresses = scene.state.all_addresses(&peer.id);
        let listed = &addresses[..addresses.len().min(MAX_LISTED_ADDRESSES)];
        if listed.is_empty() {
            page.field("address", "not reported");
        } else {
            page.list(if listed.len() == 1 { "address" } else { "addresses" }, listed);
        }
        if addresses.len() > listed.len() {
            page.field_line("", Line::styled(format_omitted(addresses.len() - listed.len()), theme.quiet));
        }
    }

    if let Some(rtt) = peer.current_rtt() {
        let mut ping = Line::from(Span::raw(format!("{:<7}", text::format_short_duration(rtt))));
        // Trim the empty columns before the oldest ping in the chart's period.
        let measured = peer.rtt_history.recent(now, PING_CHART_WIDTH).skip_while(Option::is_none).count();
        let columns = page.value_width().saturating_sub(ping.width() + " max 999 ms".len()).min(measured);
        if columns >= MIN_PING_CHART_WIDTH {
            ping.spans.extend(pulse::ping_chart(scene, peer, columns).unwrap_or_default().spans);
        }
        page.field_line("ping", ping);
    }
    page.optional_field("found by", describe_discovery(scene, peer));
}

fn describe_discovery(scene: &Scene, peer: &Peer) -> Option<String> {
    let source = peer.primary_source()?;
    let referral = scene.state.queries.iter().rev().find_map(|query| {
        let lookup = query.lookup().filter(|lookup| source == Via::Kad && lookup.started <= peer.discovered_at)?;
        let found = lookup.peers.get(&peer.position.distance(&lookup.target))?;
        let referrer = names::short(scene, &found.referrer.filter(|_| found.discovered_at == peer.discovered_at)?);
        Some(format!("a referral from {referrer}, during {} {}", format_kind(query.kind), query.id))
    });
    referral.or_else(|| match source {
        Via::SameProcess => Some("the demo network's setup".to_owned()),
        _ => Some(source_label(source).to_owned()),
    })
}

/// Writes the latest requests to and from a peer. Returns whether there are any.
pub(crate) fn write_traffic(page: &mut PageWriter, scene: &Scene, peer: &PeerId) -> bool {
    let log = &scene.state.requests;
    let all = log.newest_first().map(ListedRequest::In).chain(log.outbound.newest_first().map(ListedRequest::Out));
    let mut requests: Vec<ListedRequest> = all.filter(|request| request.peer() == peer).collect();
    requests.sort_by_key(|request| Reverse(request.at()));
    if requests.is_empty() {
        page.note("No recent requests to or from this peer.");
        return false;
    }

    let columns = request_status::columns(scene, Listing::Peer);
    for request in requests.iter().take(MAX_LISTED_REQUESTS) {
        page.line(columns.line(to_u16(page.width), request));
    }
    if requests.len() > MAX_LISTED_REQUESTS {
        page.note(&format!("{}{}", format_omitted(requests.len() - MAX_LISTED_REQUESTS), scene.key_hint(" (F8)")));
    }
    if scene.state.session.k < MAX_K {
        page.note(&format!("A response refers to up to {MAX_K} peers, regardless of k."));
    }
    true
}
