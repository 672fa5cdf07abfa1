//! Why there was no peer to query: which peers are known, and why none of them is in the routing table.

use super::failures::overtime;
use crate::{
    dht::{ChangeCause, LAN_PROTOCOL, Timestamp, peers, quoted, uncapitalized},
    state::{Query, State, Status},
};

/// Returns why a query made no request.
pub(super) fn to_query(query: &Query, state: &State) -> String {
    match state.buckets.entries() {
        0 => in_table(state),
        now if query.lookups.first().is_some_and(|lookup| lookup.hops.is_empty()) => {
            format!("No peers to query: the routing table was empty. It now has {}; try again", peers(now))
        }
        _ => format!("No peer was queried: the query ended before the first request{}", overtime(query)),
    }
}

/// Returns why the routing table is empty.
pub(super) fn in_table(state: &State) -> String {
    match state.why_program_has_no_peers() {
        Some(why) if state.program.has_table => return format!("No peers to query: {}", uncapitalized(&why)),
        Some(_) => return "No peers to query".to_owned(),
        None => {}
    }
    if let Some(diagnosis) = state.firewall_diagnosis() {
        return format!("No peers to query: {diagnosis}");
    }
    let last_cause = state.changes.newest_first(Timestamp::default(), None).next().and_then(|(_, change)| change.cause);
    match state.peers.len() {
        _ if state.session.is_demo() && last_cause == Some(ChangeCause::NoServer) => {
            "No peers to query: the others are clients. Run `unreachable off`, or `mode server` on one".to_owned()
        }
        0 if state.session.mdns => "No peers to query. Start another node on this network, or `dial` one".to_owned(),
        0 => "No peers to query. `dial` one, or start with --peer".to_owned(),
        known => format!("No peers to query: {}", why_none_is_in_table(state, known)),
    }
}

fn why_none_is_in_table(state: &State, known: usize) -> String {
    let protocol = quoted(&state.session.protocol);
    let one_or = |one: &'static str, more: &'static str| if known == 1 { one } else { more };
    let all = if known == 1 { "the only known peer".to_owned() } else { format!("all {known} known peers") };
    let (servers, clients, strangers) = (state.peers.servers(), state.peers.clients(), state.peers.strangers());
    let unidentified = known.saturating_sub(servers + clients + strangers);
    let other_dht = state.peers.top().find_map(|peer| peer.kademlia().filter(|_| peer.stranger));
    if clients == known {
        let are = one_or(
            "is a client or another program, which does not respond to",
            "are clients or other programs, which do not respond to",
        );
        return format!("{all} {are} {protocol}. Start a server, or run `mode server` on a client");
    }
    if strangers == known {
        let use_ = one_or("uses", "use");
        return match other_dht {
            Some(other) => format!(
                "{all} {use_} another DHT ({}), not {protocol}. To join it, start kadscope with {}",
                quoted(other),
                options_for(other)
            ),
            None => format!("{all} {use_} another DHT, not {protocol}. Peers need the same --protocol"),
        };
    }
    if unidentified == known {
        let is_gone = state.peers.iter().next().is_some_and(|first| first.status == Status::Gone);
        if is_gone {
            let are = one_or(
                "is unreachable. Check that it is running, then `dial` it",
                "are unreachable. Check that they are running, then `dial` one",
            );
            return format!("{all} {are}");
        }
        let have = one_or("has not been identified yet", "have not been identified yet");
        let advice = match state.peers.connected_count() {
            0 => one_or("`dial` it", "`dial` one"),
            _ => "Try again in a moment",
        };
        return format!("{all} {have}. {advice}");
    }
    let advice = match (servers, other_dht) {
        (0, None) => format!("Wait for a server that supports {protocol}, or `dial` one"),
        (0, Some(other)) => format!(
            "Wait for a server that supports {protocol}, or start kadscope with {} to join {}",
            options_for(other),
            quoted(other)
        ),
        _ => "`add` a server with its address".to_owned(),
    };
    let none = match known {
        1 => "the only known peer is not".to_owned(),
        _ => format!("none of the {known} known peers is"),
    };
    let counts = [
        (servers, "server", "servers"),
        (clients, "client", "clients"),
        (strangers, "in another DHT", "in another DHT"),
        (unidentified, "not identified", "not identified"),
    ];
    let counts = counts.into_iter().filter(|(n, ..)| *n > 0);
    let counts: Vec<_> = counts.map(|(n, one, more)| format!("{n} {}", if n == 1 { one } else { more })).collect();
    format!("{none} in the routing table ({}). {advice}", counts.join(", "))
}

/// Returns the options that let kadscope join the DHT with this protocol.
fn options_for(protocol: &str) -> String {
    match protocol {
        LAN_PROTOCOL => "--network ipfs-lan".to_owned(),
        protocol => format!("--protocol {}", quoted(protocol)),
    }
}
