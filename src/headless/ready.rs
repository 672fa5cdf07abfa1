//! Decides whether a script can start, or should keep waiting for its peers.

use std::{collections::HashSet, sync::Arc, time::Duration};

use crate::stderr::{PROGRESS_DELAY, ProgressLine, print_message};
use kadscope_engine::{
    dht::{LISTEN_TIMEOUT, Via},
    event::Warning,
    format::format_exact_duration,
    session::{Config, Hub, ObservedState},
    state::{DemoNetwork, Peer, PeerStatus, State, notices::NoticeKind},
};
use tokio::{
    sync::watch,
    time::{Instant, sleep, timeout_at},
};

/// How long to wait for the selected demo node to report its address, and then its routing table.
const DEMO_LISTEN_TIMEOUT: Duration = Duration::from_secs(10);

/// mDNS does not say how many peers will respond. A responder may wait for 120 ms (RFC 6762, section 6).
const MDNS_RESPONSE_TIME: Duration = Duration::from_millis(250);
/// How long the rest of the local network may take after the first peer.
const LAN_TIMEOUT: Duration = Duration::from_secs(1);

/// Waits until the node is listening, has a peer to query, and has met the local network.
pub(super) async fn wait_until_ready(
    observed: &ObservedState,
    hub: &Hub,
    mut demo: watch::Receiver<DemoNetwork>,
    ready_timeout: Duration,
    peer_sources: PeerSources,
) {
    let is_demo = demo.borrow().exists();
    if is_demo {
        let status = |demo: &DemoNetwork| format!("starting demo nodes, {} running", demo.started_count);
        wait_for(&mut demo, |demo| !demo.is_starting(), None, status).await;
    }

    // A real node may have no address to listen on. A demo node always has one, but may be slow to report it.
    let listen_timeout = if is_demo { DEMO_LISTEN_TIMEOUT } else { LISTEN_TIMEOUT };
    let started_at = Instant::now();
    let mut state = observed.current();
    let peer_status = |_: &Arc<State>| "waiting for a peer".to_owned();
    wait_for(&mut state, |state| !state.listen_addresses.is_empty(), Some(started_at + listen_timeout), peer_status)
        .await;

    if is_demo {
        let is_only_node = demo.borrow().initial_size <= 1;
        let has_table = |state: &Arc<State>| is_only_node || state.buckets.entry_count() > 0;
        let status = |_: &Arc<State>| "waiting for the routing table".to_owned();
        wait_for(&mut state, has_table, Some(Instant::now() + listen_timeout), status).await;
        return;
    }

    let is_decided = |state: &Arc<State>| has_found_peer(state) || peer_sources.is_exhausted(state);
    let timed_out = !wait_for(&mut state, is_decided, Some(started_at + ready_timeout), peer_status).await;
    if ready_timeout.is_zero() {
        return;
    }
    if has_found_peer(&state.borrow()) {
        let deadline = (started_at + ready_timeout).min(Instant::now() + LAN_TIMEOUT);
        let _ = timeout_at(deadline, meet_lan(&mut state, hub)).await;
        return;
    }

    let prefix = if timed_out {
        format!("no peer found within {}; ", format_exact_duration(ready_timeout))
    } else {
        String::new()
    };
    // This is a separate statement, so that the state is unlocked before printing, which may block.
    let reason = state.borrow().explain_no_peers().map(|reason| format!(". {reason}")).unwrap_or_default();
    print_message(&format!("{prefix}continuing without peers{reason}"));
}

/// Waits for the peers that mDNS announces. The first one may be just another script, which is about to leave.
async fn meet_lan(state: &mut watch::Receiver<Arc<State>>, hub: &Hub) {
    if !state.borrow().session.mdns {
        return;
    }
    loop {
        // Where mDNS does not work, no query is ever heard, and the time counts from the start of the node.
        let queried_at = state.borrow().mdns.first_query_at.unwrap_or_default();
        let remaining = queried_at.after(MDNS_RESPONSE_TIME).since(hub.now());
        if remaining.is_zero() {
            break;
        }
        sleep(remaining).await;
    }
    let _ = state.wait_for(|state| !state.peers.filter_candidates().any(|peer| is_awaited(peer, state))).await;
}

/// Returns whether a peer was announced by mDNS, and may yet enter the routing table.
fn is_awaited(peer: &Peer, state: &State) -> bool {
    let is_announced = peer.sources.contains(&Via::Mdns) && !peer.addresses.is_empty();
    let has_room = state.buckets.get(peer.cpl).is_none_or(|bucket| bucket.entries.len() < state.session.k);
    is_announced && has_room && !peer.is_in_table && peer.is_server != Some(false) && peer.last_failure.is_none()
}

/// Waits until `condition` holds, and shows `status` as a progress line in the meantime.
///
/// Returns `false` if the deadline passes or the sender is dropped first.
pub(super) async fn wait_for<T>(
    receiver: &mut watch::Receiver<T>,
    condition: impl Fn(&T) -> bool,
    deadline: Option<Instant>,
    status: impl Fn(&T) -> String,
) -> bool {
    let mut progress_line = ProgressLine::new();
    loop {
        let next_update = Instant::now() + PROGRESS_DELAY;
        let wake_at = deadline.map_or(next_update, |deadline| deadline.min(next_update));
        if let Ok(result) = timeout_at(wake_at, receiver.wait_for(&condition)).await {
            return result.is_ok();
        }
        if deadline.is_some_and(|deadline| Instant::now() >= deadline) {
            return false;
        }

        // This is a separate statement, so that the value is unlocked before printing, which may block.
        let text = status(&receiver.borrow());
        progress_line.show(&text);
    }
}

/// Returns whether the node knows a peer that it can query.
///
/// A connection is not enough, because the peer may use another protocol. A response to a query also counts, because
/// not every peer reports its protocols.
pub(super) fn has_found_peer(state: &State) -> bool {
    state.peers.server_count() > 0 || state.queries.iter().any(|query| query.responses > 0)
}

/// The ways in which a node can find its first peer.
#[derive(Clone, Copy)]
pub(super) struct PeerSources {
    /// The number of distinct addresses that the node dials at startup.
    configured_peers: usize,
    /// Whether the node can discover other peers.
    has_discovery: bool,
    /// Whether the node also dials peers from its data directory.
    has_saved_peers: bool,
}

impl PeerSources {
    /// Sources that are never exhausted, for when a peer may appear at any time.
    pub(super) const UNLIMITED: Self = Self { configured_peers: 0, has_discovery: true, has_saved_peers: false };

    pub(super) fn new(config: &Config) -> Self {
        match config {
            Config::Node(node) => {
                let addresses: HashSet<_> = node.peers.iter().collect();
                Self {
                    configured_peers: addresses.len(),
                    has_discovery: node.mdns,
                    has_saved_peers: node.has_saved_peers(),
                }
            }
            Config::Demo(_) => Self { configured_peers: 0, has_discovery: false, has_saved_peers: false },
        }
    }

    /// Returns whether waiting is pointless: every configured or saved peer is unreachable or does not serve this protocol, and
    /// no others can be discovered.
    ///
    /// A peer could still dial this node, but that cannot be predicted.
    pub(super) fn is_exhausted(self, state: &State) -> bool {
        if self.has_discovery
            || (self.configured_peers == 0
                && (!self.has_saved_peers || state.peers.including_hidden().next().is_none()))
        {
            return false;
        }
        let is_untried = |peer: &Peer| peer.status != PeerStatus::Connected && peer.last_failure.is_none();
        if self.has_saved_peers && state.peers.iter().any(is_untried) {
            return false;
        }

        let non_servers = state
            .peers
            .iter()
            .filter(|peer| peer.status == PeerStatus::Connected && peer.is_server == Some(false))
            .count();
        let has_only_non_servers = state.peers.connected_count() == non_servers;
        has_only_non_servers && count_unreachable_addresses(state) + non_servers >= self.configured_peers
    }
}

fn count_unreachable_addresses(state: &State) -> usize {
    let addresses = state.notices.newest_first().filter_map(|notice| match &notice.kind {
        NoticeKind::Warning(Warning::PeerNotReached { address, .. }) => Some(address),
        _ => None,
    });
    addresses.collect::<HashSet<_>>().len()
}
