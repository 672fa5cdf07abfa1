//! Guests: peers that joined the demo network from outside.

use std::cmp::Reverse;

use ratatui::text::{Line, Span};

use super::{Scene, are_stats_known};
use crate::view::text;
use kadscope_engine::{
    dht::{PeerId, tail, times},
    state::guests::Guest,
};

/// Guests take at most the height divided by this, since the nodes matter more.
const SHARE: u16 = 3;
/// Below this height within the frame, guests are left out.
const LEAST: u16 = 9;

/// Returns one line per guest, reachable ones first, and the newest first among them. If not all fit, the last line
/// gives the number of the others.
pub(super) fn lines(scene: &Scene, width: usize, height: u16) -> Vec<Line<'static>> {
    if height < LEAST {
        return Vec::new();
    }
    let mut guests: Vec<_> = scene.demo.guests.iter().collect();
    guests.sort_by_key(|(_, guest)| (guest.is_gone, Reverse(guest.number)));
    let most = usize::from(height / SHARE).max(1);
    let more = guests.len().saturating_sub(most);
    let mut lines: Vec<_> = guests.iter().take(most).map(|(peer, guest)| line(scene, peer, guest, width)).collect();
    if more > 0 {
        lines.push(Line::styled(format!(" and {more} more"), scene.theme.quiet));
    }
    lines
}

fn line(scene: &Scene, peer: &PeerId, guest: &Guest, width: usize) -> Line<'static> {
    let known = scene.state.peers.get(peer).and_then(|peer| peer.agent.as_deref()); // recordings have agents of peers only
    let agent = guest.agent.as_deref().or(known);
    let mut parts = vec![tail(peer)];
    if !scene.ui.presents {
        let unknown = are_stats_known(scene).then_some("not identified");
        parts.extend(agent.or(unknown).map(str::to_owned));
        parts.push(guest.address.to_string());
    }
    if guest.is_server == Some(false) {
        parts.push("not a server of this DHT".to_owned());
    }
    if guest.is_gone {
        parts.push("unreachable".to_owned());
    } else if are_stats_known(scene) {
        parts.push(match guest.nodes.len() {
            0 => "not connected, possibly unreachable".to_owned(),
            nodes => format!("connected to {}", times(nodes, "node")),
        });
    }
    let words = format!(" {}", parts.join("  "));
    let style = if guest.is_gone { scene.theme.quiet } else { scene.theme.active };
    let room = width.saturating_sub(text::width("guest") + 1);
    Line::from(vec![Span::styled(" guest", style), Span::raw(text::clean_cut(&words, room))])
}
