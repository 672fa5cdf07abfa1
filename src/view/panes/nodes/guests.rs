//! Guests: peers that joined the demo network from outside.

use std::cmp::Reverse;

use ratatui::text::{Line, Span};

use super::{Scene, are_stats_known};
use crate::view::widgets::{names, text};
use kadscope_engine::{
    dht::PeerId,
    format::{format_omitted, pluralize},
    state::demo::guests::Guest,
};

/// Guests take at most a third of the pane, since the demo nodes matter more.
const HEIGHT_DIVISOR: u16 = 3;
/// The minimum height inside the pane at which guests are listed.
const MIN_PANE_HEIGHT: u16 = 9;

/// Returns one line per guest: reachable guests before unreachable ones, and newest first within each group. If some
/// guests do not fit, a last line says how many were omitted.
pub(super) fn lines(scene: &Scene, width: usize, height: u16) -> Vec<Line<'static>> {
    if height < MIN_PANE_HEIGHT {
        return Vec::new();
    }

    let mut guests: Vec<_> = scene.demo.guests.iter().collect();
    guests.sort_by_key(|(_, guest)| (guest.is_unreachable, Reverse(guest.arrival_rank)));

    let max_guests = usize::from(height / HEIGHT_DIVISOR).max(1);
    let omitted = guests.len().saturating_sub(max_guests);
    let mut lines: Vec<_> =
        guests.iter().take(max_guests).map(|(peer, guest)| guest_line(scene, peer, guest, width)).collect();
    if omitted > 0 {
        lines.push(Line::styled(format!(" {}", format_omitted(omitted)), scene.theme.quiet));
    }
    lines
}

fn guest_line(scene: &Scene, peer: &PeerId, guest: &Guest, width: usize) -> Line<'static> {
    // A recording does not include a guest's agent, so fall back to what this node knows about the guest as a peer.
    let peer_agent = scene.state.peers.get(peer).and_then(|peer| peer.agent.as_deref());
    let agent = guest.agent.as_deref().or(peer_agent);

    let mut parts = vec![names::short(&scene.with_ids(), peer)];
    if !scene.hides.technical_data {
        if let Some(agent) = agent {
            parts.push(agent.to_owned());
        } else if are_stats_known(scene) {
            parts.push("not identified".to_owned());
        }
        parts.push(guest.address.to_string());
    }
    if guest.is_server == Some(false) {
        parts.push("not a server of this DHT".to_owned());
    }
    if guest.is_unreachable {
        parts.push("unreachable".to_owned());
    } else if are_stats_known(scene) {
        parts.push(match guest.nodes.len() {
            0 => "not connected, possibly unreachable".to_owned(),
            nodes => format!("connected to {}", pluralize(nodes, "node")),
        });
    }

    let details = format!(" {}", parts.join("  "));
    let style = if guest.is_unreachable { scene.theme.quiet } else { scene.theme.active };
    let details_width = width.saturating_sub(text::width("guest") + 1);
    Line::from(vec![Span::styled(" guest", style), Span::raw(text::escape_truncated(&details, details_width))])
}
