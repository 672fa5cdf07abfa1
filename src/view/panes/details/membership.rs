//! Whether a peer is in the routing table, and why.

use super::queue::format_time_left;
use crate::view::{
    Scene,
    widgets::{names, page_writer::Answer, peer_status::dialable_address, text},
};
use kadscope_engine::{
    dht::{Change, ChangeCause, LAN_PROTOCOL, Obstacle, PeerId, RoutingChange, Timestamp, Via},
    state::{Peer, PeerStatus},
};

const NOT_RETAINED: &str = "The reason is not known, because the change is no longer retained.";

pub(crate) fn answer(scene: &Scene, id: &PeerId) -> Answer {
    let state = scene.state;
    let cpl = state.position.common_prefix(&state.peers.position(id));
    let mut changes = state.routing_changes.newest_first(scene.now, None);
    let latest = changes.find(|(_, change)| match change.change {
        Change::Lost | Change::Back => false,
        _ => change.peer == *id || change.change == Change::Evicted(*id),
    });

    if state.buckets.bucket_containing(id).is_some() {
        let reason = why_added(scene, id, latest);
        let threat = describe_threat(scene, id, cpl).unwrap_or_default();
        return Answer::new(format!("In your routing table, in bucket #{cpl}."), format!("{reason}{threat}"));
    }
    if let Some(pending) = state.buckets.pending(cpl).filter(|pending| pending.peer == *id) {
        let oldest = state.buckets.get(cpl).and_then(|bucket| bucket.entries.first());
        let oldest = oldest.map_or_default(|entry| names::short(scene, &entry.peer));
        let when = format_time_left(scene, pending);
        return Answer::new(
            "Not in your routing table yet.",
            format!(
                "It is pending for bucket #{cpl}, which is full, and replaces {oldest}{when} unless {oldest} reconnects."
            ),
        );
    }

    let peer = state.peers.get(id);
    let reason = peer
        .and_then(|peer| why_ineligible(scene, peer))
        .or_else(|| latest.map(|(at, change)| why_left_out(scene, id, *at, change)))
        .unwrap_or_else(|| infer_reason(scene, peer, cpl));
    Answer::new("Not in your routing table.", reason)
}

fn why_added(scene: &Scene, id: &PeerId, latest: Option<&(Timestamp, RoutingChange)>) -> String {
    let state = scene.state;
    let is_addition =
        |change: &RoutingChange| change.peer == *id && matches!(change.change, Change::Inserted | Change::Evicted(_));
    let Some((at, change)) = latest.filter(|(_, change)| is_addition(change)) else {
        let peer = state.peers.get(id);
        let reason = if state.routing_changes.has_gap_after(peer.map_or_default(|peer| peer.discovered_at)) {
            NOT_RETAINED
        } else if peer.is_some_and(|peer| peer.sources.contains(&Via::SameProcess)) {
            "It was already there when kadscope began to watch this demo node."
        } else {
            "The reason is not known, because kadscope did not see it being added."
        };
        return reason.to_owned();
    };

    let reason = match (change.change, change.cause) {
        (Change::Evicted(evicted), _) => {
            format!(" in place of {}, which did not respond", names::short(scene, &evicted))
        }
        (_, Some(ChangeCause::ItConnected)) => ", when it connected to this node and the bucket had room".to_owned(),
        (_, Some(ChangeCause::WasDialed)) => ", when this node connected to it and the bucket had room".to_owned(),
        (_, Some(ChangeCause::Announced)) => ", when it announced itself over mDNS".to_owned(),
        (_, Some(ChangeCause::Added)) => " by a command or at startup".to_owned(),
        (_, Some(ChangeCause::Room)) => ", when a slot became free".to_owned(),
        _ => String::new(),
    };
    format!("It was added {}{reason}.", text::format_ago(*at, scene.now))
}

/// Returns a sentence to append if a pending peer is about to evict the peer `id`, such as "n65 takes its slot in 6 s
/// unless it reconnects."
fn describe_threat(scene: &Scene, id: &PeerId, cpl: u16) -> Option<String> {
    let oldest = scene.state.buckets.get(cpl)?.entries.first()?;
    if oldest.peer != *id {
        return None;
    }
    let pending = scene.state.buckets.pending(cpl)?;
    let newcomer = names::short(scene, &pending.peer);
    Some(format!(" {newcomer} takes its slot{} unless it reconnects.", format_time_left(scene, pending)))
}

/// Returns why no bucket would take a peer, even one with room.
fn why_ineligible(scene: &Scene, peer: &Peer) -> Option<String> {
    let reason = match (scene.state.program.obstacle(&peer.id), peer.kademlia_protocol()) {
        (Some(Obstacle::NoAddress), _) => "It connected to the program, which has not added an address for it.",
        (Some(Obstacle::Manual), _) => "The program adds peers manually, and has not added this one.",
        _ if peer.is_excluded => "It belongs to IPFS, and would pass values on to its public network.",
        (None, Some(protocol)) if peer.is_foreign_server => return Some(format!("It serves another DHT, {protocol}.")),
        (None, Some(LAN_PROTOCOL)) if peer.is_server == Some(false) => {
            "It is a client of this DHT. It serves the LAN DHT of IPFS, which `--network ipfs-lan` joins."
        }
        (None, _) if peer.is_server == Some(false) => {
            "It is a client or does not support Kademlia, and only servers are added."
        }
        (None, _) => return None,
    };
    Some(reason.to_owned())
}

fn why_left_out(scene: &Scene, id: &PeerId, at: Timestamp, change: &RoutingChange) -> String {
    let ago = text::format_ago(at, scene.now);
    let cpl = change.cpl;
    let turned_away = format!("It was turned away {ago}: bucket #{cpl} was full");
    match (change.change, change.cause) {
        (Change::Evicted(evicted), _) if evicted == *id => {
            format!(
                "It did not respond, so {} took its slot in bucket #{cpl} {ago}.",
                names::short(scene, &change.peer)
            )
        }
        (Change::Full, Some(ChangeCause::Answered(oldest))) => format!(
            "{turned_away}, and its least recently connected peer, {}, still responded (inferred).",
            names::short(scene, &oldest)
        ),
        (Change::Full, Some(ChangeCause::AnotherWaits)) => {
            format!("{turned_away}, and another peer was already waiting for a slot.")
        }
        (Change::Full, Some(ChangeCause::AllConnected)) => format!("{turned_away} of connected peers."),
        (Change::Full, Some(ChangeCause::NotConnected)) => {
            format!("{turned_away}, and only a connected peer can wait for a slot.")
        }
        (Change::Full, _) => format!("{turned_away}."),
        (Change::Removed, _) if scene.state.peers.get(id).is_some_and(Peer::has_left) => {
            format!("It was removed {ago}, because it has left.")
        }
        (Change::Removed, Some(ChangeCause::NoServer)) => {
            format!("It was removed {ago}, because it stopped serving this DHT.")
        }
        (Change::Removed, Some(ChangeCause::Forgotten)) => format!("It was removed {ago} by the forget command."),
        (Change::Removed, Some(ChangeCause::Stopped)) => {
            format!("It was removed {ago}, because it could not be dialed.")
        }
        (Change::Removed, _) => format!("It was removed {ago}."),
        (Change::Pending, _) => format!("It became pending for the full bucket #{cpl} {ago}, and has not got a slot."),
        // The node reports each change before it reports the updated table, so a new entry can be missing briefly.
        _ => format!("It was added to bucket #{cpl} {ago}, but the latest report of the table does not list it."),
    }
}

/// Returns the most likely reason why a peer is not in the routing table. This is the fallback for when the log of
/// routing changes does not mention the peer.
fn infer_reason(scene: &Scene, peer: Option<&Peer>, cpl: u16) -> String {
    let state = scene.state;
    let Some(peer) = peer else {
        return "This node has not heard of it, and adds a peer only after connecting to it (inferred).".to_owned();
    };
    let was_connected = peer.connected_at.is_some();
    let is_full = state.buckets.get(cpl).is_some_and(|bucket| bucket.entries.len() >= state.session.k);

    let reason = match &peer.last_failure {
        _ if peer.is_only_mentioned() => {
            "It was only mentioned in a response, and a peer is added only after a connection".to_owned()
        }
        Some(failure) if peer.status == PeerStatus::Unreachable && !was_connected => {
            format!("This node could not connect to it: {failure}")
        }
        _ if state.routing_changes.has_gap_after(peer.discovered_at) => return NOT_RETAINED.to_owned(),
        _ if !was_connected => "This node has not connected to it yet".to_owned(),
        _ if is_full => format!("It belongs in bucket #{cpl}, which is full"),
        _ if peer.is_server.is_none() => "It has not identified itself as a server of this DHT".to_owned(),
        _ if dialable_address(peer).is_none() => "It has no address that this node can dial".to_owned(),
        _ => return "The reason is not known, because no change to the table mentions it.".to_owned(),
    };
    format!("{reason} (inferred).")
}
