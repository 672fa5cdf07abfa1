//! Explains why there was no peer to query, by describing the known peers and why none is in the routing table.

use std::{collections::BTreeSet, time::Duration};

use crate::{
    dht::{
        AddressScope, ChangeCause, Failure, LAN_PROTOCOL, MAX_K, Multiaddr, PHASE_TIMEOUT, PROTOCOL, TOTAL_TIMEOUT,
        Timestamp, sanitize_message,
    },
    event::{CLOSED_HANDSHAKE_HINT, MdnsOffReason, Warning},
    format::{format_peer_count, inflect, lowercase_first},
    state::{Peer, PeerStatus, Query, State, notices::NoticeKind},
};

/// The remedy for a network whose bootstrap peers are gone.
const JOIN_ADVICE: &str = "To join through any other running peer, `dial` its address or start with --peer ADDR";
/// How long a node may need to connect to a distant peer and identify it.
const JOIN_TIME: Duration = Duration::from_secs(3);

/// Explains why a query sent no requests.
pub(super) fn explain_no_requests(query: &Query, state: &State) -> String {
    let table_size = state.buckets.entry_count();
    if state.is_routing_table_unknown() {
        "No request was logged".to_owned()
    } else if table_size == 0 {
        explain_empty_table(state, query.started)
    } else if query.lookups.first().is_some_and(|lookup| lookup.peers.is_empty()) {
        format!(
            "No peers to query: the routing table was empty. It now has {}; try again",
            format_peer_count(table_size)
        )
    } else {
        format!("The query ended before any request was sent{}", timeout_suffix(query))
    }
}

/// Explains why the routing table is empty.
pub(super) fn explain_empty_table(state: &State, now: Timestamp) -> String {
    if let Some(reason) = state.explain_confinement().or_else(|| state.explain_own_refusal()) {
        return format!("No peers to query: {reason}");
    }
    if is_too_early(state, now) {
        return "No peers to query yet, because --ready is too short. Omit it, or allow more time, as in --ready 5s"
            .to_owned();
    }
    let cause = find_cause_of_empty_table(state);
    // If the data directory has turned mDNS off, a warning has said so.
    match state.mdns_off_reason.filter(|reason| *reason != MdnsOffReason::SavedNetwork) {
        Some(reason) if state.peers.connected_count() == 0 => format!("{cause}. {reason}"),
        _ => cause,
    }
}

/// Returns whether a script's node has only just started, and nothing but time has kept it from joining.
fn is_too_early(state: &State, now: Timestamp) -> bool {
    state.has_skipped_wait
        && now.since(state.observed_since.notices) < JOIN_TIME
        && bootstrap_failures(state).next().is_none()
        && state.explain_ipv6_only().is_none()
        && state.peers.iter().all(|peer| peer.agent.is_none() && peer.last_failure.is_none())
}

fn find_cause_of_empty_table(state: &State) -> String {
    if let Some(reason) = state.explain_empty_program_table() {
        return if state.program.has_table {
            format!("No peers to query: {}", lowercase_first(&reason))
        } else {
            "No peers to query".to_owned()
        };
    }
    if let Some(diagnosis) = state.firewall_diagnosis() {
        return format!("No peers to query: {diagnosis}");
    }
    if let Some(diagnosis) = state.explain_loopback_peer() {
        return format!("No peers to query: {diagnosis}");
    }

    if state.notices.has_warning(&Warning::MaybeIsolated) && state.peers.iter().all(|peer| peer.agent.is_none()) {
        return format!("No peers to query: {}", Warning::MaybeIsolated);
    }

    let ipv6_hint = state.explain_ipv6_only();
    if are_bootstrap_peers_down(state) {
        return format!("No peers to query: no bootstrap peer responded. {}", ipv6_hint.unwrap_or(JOIN_ADVICE));
    }
    if let Some(hint) = ipv6_hint.filter(|_| state.peers.connected_count() == 0) {
        return format!("No peers to query. {hint}");
    }

    if state.peers.is_empty()
        && let Some(hint) = state.explain_own_loopback()
    {
        return format!("No peers to query. {hint}");
    }

    let last_change = state.routing_changes.newest_first(Timestamp::default(), None).next();
    let last_cause = last_change.and_then(|(_, change)| change.cause);
    if state.session.is_demo() && last_cause == Some(ChangeCause::NoServer) {
        "No peers to query: all other nodes are clients. Run `unreachable off`, or switch to another node and run \
         `mode server`"
            .to_owned()
    } else if !state.peers.is_empty() {
        format!("No peers to query: {}", explain_unusable_peers(state))
    } else if last_change.is_some_and(|(at, change)| state.routing_changes.is_departure(*at, change)) {
        format!("No peers to query: the only known server has left. {JOIN_ADVICE}")
    } else if let Some(hint) = state.explain_local_mdns() {
        format!("No peers to query. {hint}. Start a second kadscope here")
    } else if let Some(hint) = state.explain_blocked_mdns() {
        format!("No peers to query. {hint}")
    } else if let Some(warning) = state.only_bootstrap_failure() {
        format!("No peers to query: {warning}")
    } else if state.session.mdns {
        "No peers to query. Start another node on the local network, or connect to one with `dial`".to_owned()
    } else {
        "No peers to query. Connect to one with `dial`, or start with --peer".to_owned()
    }
}

/// Explains how to join if a query had only bootstrap peers to start from, and none of them responded.
pub(super) fn advise_on_joining(query: &Query, state: &State) -> Option<String> {
    let has_no_response = query.requests > 0 && query.responses == 0;
    (has_no_response && are_bootstrap_peers_down(state)).then(|| format!("No bootstrap peer responded. {JOIN_ADVICE}"))
}

/// Returns whether several bootstrap addresses have failed, and no peer has been reached in any other way.
///
/// Every named network has several. A single address is usually the user's own node, for which other advice is better.
fn are_bootstrap_peers_down(state: &State) -> bool {
    let is_alone = state.peers.connected_count() == 0 && state.peers.server_count() == 0;
    is_alone && bootstrap_failures(state).next().is_some() && state.only_bootstrap_failure().is_none()
}

/// Returns the warnings about bootstrap addresses that could not be reached, newest first.
fn bootstrap_failures(state: &State) -> impl Iterator<Item = (&Multiaddr, &Warning)> {
    state.notices.newest_first().filter_map(|notice| match &notice.kind {
        NoticeKind::Warning(warning @ Warning::PeerNotReached { address, .. }) => Some((address, warning)),
        _ => None,
    })
}

impl State {
    /// Returns the latest warning about an unreachable bootstrap address, if exactly one address has failed.
    pub fn only_bootstrap_failure(&self) -> Option<&Warning> {
        let mut failures = bootstrap_failures(self);
        let (address, warning) = failures.next()?;
        failures.all(|(other, _)| other == address).then_some(warning)
    }

    /// Returns the latest warning about an unreachable bootstrap address, and the number of others that have failed.
    pub fn latest_bootstrap_failure(&self) -> Option<(&Warning, usize)> {
        let (_, warning) = bootstrap_failures(self).next()?;
        let addresses: BTreeSet<&Multiaddr> = bootstrap_failures(self).map(|(address, _)| address).collect();
        Some((warning, addresses.len() - 1))
    }

    /// Names both protocols if a peer serves another DHT, while this node has found nobody in its own.
    pub fn explain_other_dht(&self, peer: &Peer) -> Option<String> {
        let is_alone = self.buckets.entry_count() == 0 && self.session.program.is_none();
        let other = peer.kademlia_protocol().filter(|_| is_alone && peer.is_server == Some(false))?;
        Some(format!(
            "a peer serves {}, but this node uses {}. To join that DHT, restart with {}",
            sanitize_message(other),
            sanitize_message(&self.session.protocol),
            options_to_join(other)
        ))
    }

    /// Returns the shell command for a peer that mDNS would find, and that could join this node.
    pub fn second_node_command(&self) -> Option<String> {
        let is_loopback = |address| AddressScope::from_address(address) == Some(AddressScope::Machine);
        let is_on_loopback = !self.listen_addresses.is_empty() && self.listen_addresses.iter().all(is_loopback);
        let is_local = self.mdns.loopback.is_some();
        let is_cut_off = (is_on_loopback || self.mdns.is_blocked) && !is_local;
        let can_be_found = self.session.mdns && !self.session.is_demo() && !is_cut_off;
        can_be_found.then(|| self.with_network_options("kadscope"))
    }

    /// Appends to a shell command the options that select this node's network.
    pub fn with_network_options(&self, command: &str) -> String {
        let mut words = vec![command.to_owned()];
        let protocol = &self.session.protocol;
        match &self.network {
            Some(network) => {
                words.push(format!("--network {}", sanitize_message(&network.name)));
                if network.protocol != *protocol {
                    words.push(format!("--protocol {}", sanitize_message(protocol)));
                }
            }
            None if protocol == PROTOCOL => {}
            None => words.push(options_to_join(protocol)),
        }
        if self.swarm_key_fingerprint.is_some() {
            words.push("--swarm-key FILE".to_owned());
        }
        if self.session.k < MAX_K {
            words.push(format!("--k {}", self.session.k));
        }
        words.join(" ")
    }

    /// Says what has become of the known servers, if all of them are gone.
    pub fn explain_gone_servers(&self) -> Option<String> {
        let servers = || self.peers.filter_candidates().filter(|peer| peer.is_server == Some(true));
        let count = self.peers.server_count();
        if count == 0 || !servers().all(Peer::is_gone) {
            return None;
        }
        let subject = match count {
            1 => "the only known server".to_owned(),
            2 => "both known servers".to_owned(),
            _ => format!("all {count} known servers"),
        };
        let fate = match servers().filter(|peer| peer.has_left()).count() {
            _ if servers().all(|peer| peer.refusal().is_some()) => inflect(count, "is refused", "are refused"),
            0 => inflect(count, "is unreachable", "are unreachable"),
            left if left == count => inflect(count, "has left", "have left"),
            _ => "have left or are unreachable",
        };
        Some(format!("{subject} {fate}"))
    }
}

/// Explains why none of the known peers is in the routing table, and what to do about it.
fn explain_unusable_peers(state: &State) -> String {
    let total = state.peers.len();
    let servers = state.peers.server_count();
    let clients = state.peers.client_count();
    let in_other_dht = state.peers.foreign_server_count();
    let unidentified = total.saturating_sub(servers + clients + in_other_dht);

    let protocol = sanitize_message(&state.session.protocol);
    // A client of this DHT may serve another one, as Kubo does behind NAT.
    let others = state.peers.filter_candidates().filter(|peer| peer.is_server == Some(false));
    let others: Vec<&Peer> = others.filter(|peer| peer.kademlia_protocol().is_some()).collect();
    let is_shared = |protocol: &&str| others.iter().all(|peer| peer.protocols.iter().any(|other| other == protocol));
    let candidates: BTreeSet<&str> = others.iter().filter_map(|peer| peer.kademlia_protocol()).collect();
    let other_protocol = candidates.into_iter().find(is_shared);
    let subject = if total == 1 { "the only known peer".to_owned() } else { format!("all {total} known peers") };

    if let Some(reason) = state.explain_gone_servers() {
        return format!("{reason}. Start another node, or connect to one with `dial`");
    }

    if clients == total && other_protocol.is_none() {
        let predicate = inflect(total, "is a client or does not support", "are clients or do not support");
        return format!("{subject} {predicate} {protocol}. Start a server, or run `mode server` on a client");
    }

    if in_other_dht == total {
        let verb = inflect(total, "uses", "use");
        return match other_protocol {
            Some(other) if others.iter().any(|peer| peer.is_excluded) => format!(
                "{subject} {} to IPFS, and would pass values on to its public network. To join the local DHT of IPFS, \
                 start kadscope with {}",
                inflect(total, "belongs", "belong"),
                options_to_join(other)
            ),
            Some(other) => format!(
                "{subject} {verb} another DHT ({}), not {protocol}. To join it, start kadscope with {}",
                sanitize_message(other),
                options_to_join(other)
            ),
            None => {
                format!("{subject} {verb} other DHTs, not {protocol}. To join one, start kadscope with its --protocol")
            }
        };
    }

    if unidentified == total {
        return format!("{subject} {}", describe_unidentified_peers(state));
    }

    let advice = match (servers, other_protocol) {
        (0, None) => format!("Wait for a server that supports {protocol}, or `dial` one"),
        (0, Some(other)) => format!(
            "Wait for a server that supports {protocol}, or start kadscope with {} to join {}",
            options_to_join(other),
            sanitize_message(other)
        ),
        _ => "Use `add` to add a server and its address".to_owned(),
    };
    let summary = if total == 1 {
        "the only known peer is not".to_owned()
    } else {
        format!("none of the {total} known peers is")
    };
    let groups = [
        (servers, inflect(servers, "server", "servers")),
        (clients, inflect(clients, "client", "clients")),
        (in_other_dht, "in another DHT"),
        (unidentified, "not identified"),
    ];
    let breakdown: Vec<String> =
        groups.into_iter().filter(|(count, _)| *count > 0).map(|(count, label)| format!("{count} {label}")).collect();
    format!("{summary} in the routing table ({}). {advice}", breakdown.join(", "))
}

/// Completes a sentence about the known peers for the case that none of them has been identified.
fn describe_unidentified_peers(state: &State) -> String {
    let total = state.peers.len();

    // Peers are sorted by status, so if the first one is gone, all of them are.
    let are_all_gone = state.peers.iter().next().is_some_and(|first| first.status == PeerStatus::Unreachable);
    if are_all_gone {
        // A peer that accepts a connection is running, so a failed handshake calls for other advice.
        let handshake_failure = state.peers.filter_candidates().find_map(|peer| match peer.last_failure.as_ref()? {
            Failure::ClosedThere if peer.last_seen.is_none() => {
                Some(format!("{}{CLOSED_HANDSHAKE_HINT}", Failure::ClosedThere))
            }
            failure @ (Failure::NotLibp2p | Failure::NoNoise) => Some(failure.to_string()),
            _ => None,
        });
        if let Some(reason) = handshake_failure {
            return format!("{} unreachable: {reason}", inflect(total, "is", "are"));
        }

        let text = inflect(
            total,
            "is unreachable. Check that it is running, then `dial` it",
            "are unreachable. Check that they are running, then `dial` one",
        );
        return text.to_owned();
    }

    let verb = inflect(total, "has", "have");
    let advice = if state.peers.connected_count() == 0 {
        inflect(total, "Connect to it with `dial`", "Connect to one with `dial`")
    } else {
        "Try again in a moment"
    };
    format!("{verb} not been identified yet. {advice}")
}

/// Returns the command-line options that let kadscope join the DHT with this protocol.
fn options_to_join(protocol: &str) -> String {
    match protocol {
        LAN_PROTOCOL => "--network ipfs-lan".to_owned(),
        protocol => format!("--protocol {}", sanitize_message(protocol)),
    }
}

/// Returns a sentence to append if the query timed out, and an empty string otherwise.
pub(super) fn timeout_suffix(query: &Query) -> String {
    let [phase, total] = [PHASE_TIMEOUT, TOTAL_TIMEOUT].map(|limit| limit.as_secs());
    if !query.outcome.timed_out {
        String::new()
    } else if query.lookups.len() > 1 || query.store_requests > 0 {
        format!(". The query timed out ({phase} s per phase, {total} s in total)")
    } else {
        format!(". The query timed out after {phase} s")
    }
}
