//! The addresses in the Peers pane: this node's own below the table, and each peer's in it.

use libp2p::multiaddr::Protocol;
use ratatui::{layout::Rect, text::Line};

use crate::{
    ui::lists::peers::why_undialable,
    view::{
        Scene,
        widgets::{
            canvas::{Canvas, padded, split_top, to_u16},
            peer_status::dialable_address,
            text,
        },
    },
};
use kadscope_engine::{
    dht::{Multiaddr, is_reachable_from_outside},
    state::Peer,
};

/// Returns the extra rows that the pane needs to show this node's address below the peers.
pub(in crate::view::panes) fn address_height(scene: &Scene, width: u16) -> u16 {
    own_address(scene).map_or(0, |(_, address)| to_u16(2 + wrap_address(address, width.saturating_sub(4).into()).len()))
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
pub(super) fn draw_own_address(canvas: &mut Canvas, area: Rect, scene: &Scene) {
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

/// Returns a peer's first dialable multiaddr, and how many more it has.
pub(super) fn full_address(scene: &Scene, peer: &Peer) -> String {
    why_undialable(peer, scene.state).unwrap_or_else(|| match (dialable_address(peer), peer.addresses.len()) {
        (None, _) => String::new(),
        (Some(address), 1) => address.to_string(),
        (Some(address), count) => format!("{address} +{}", count - 1),
    })
}

/// Returns a peer's IP address or host name.
pub(super) fn short_address(scene: &Scene, peer: &Peer) -> String {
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
