//! Decides whether a script or a typed query can start, or should keep waiting for its peers.

use std::{future, mem, ops::ControlFlow, sync::Arc, time::Duration};

use crate::stderr::{PROGRESS_DELAY, ProgressLine, print_message};
use futures::FutureExt as _;
use kadscope_engine::{
    dht::{LISTEN_TIMEOUT, Via},
    event::Event,
    format::{escape, format_exact_duration},
    node::{self, Contact, JoinProgress, JoinSink, MdnsChoice},
    session::{Config, Hub, ObservedState, StateReceiver},
    state::{DemoNetwork, Peer, PeerStatus, State},
};
use tokio::{
    join, select,
    sync::watch,
    time::{Instant, sleep, timeout, timeout_at},
};

/// How long to wait for the selected demo node to report its address, and then its routing table.
const DEMO_LISTEN_TIMEOUT: Duration = Duration::from_secs(10);

/// mDNS does not say how many peers will respond. A responder may wait for 120 ms (RFC 6762, section 6).
const MDNS_RESPONSE_TIME: Duration = Duration::from_millis(250);
/// How long the rest of the local network may take after the first peer.
const LAN_TIMEOUT: Duration = Duration::from_secs(1);
/// The same for a `--peer`. Connecting and identifying take about six round trips.
const NAMED_PEER_TIMEOUT: Duration = Duration::from_secs(3);

/// How long a script waits for its peers.
#[derive(Clone, Copy, Debug)]
pub struct ReadyLimit {
    pub duration: Duration,
    /// Whether the user has chosen it, in which case a peer that is down may be about to start.
    pub is_explicit: bool,
}

/// What a script waits for before its first command.
pub(crate) struct Readiness {
    limit: ReadyLimit,
    /// This is `None` in a demo network.
    join_rx: Option<watch::Receiver<JoinProgress>>,
    /// Whether a first peer may still appear after all dials have failed.
    expects_late_peer: bool,
    has_saved_peers: bool,
    /// Whether the node has peers to dial, or looks for them with mDNS.
    is_joining: bool,
}

impl Readiness {
    pub(crate) fn new(config: &mut Config, limit: ReadyLimit) -> Self {
        let is_joining = config.has_initial_peers() || config.has_only_mdns();
        let Config::Node(node) = config else {
            return Self { limit, join_rx: None, expects_late_peer: false, has_saved_peers: false, is_joining };
        };
        Self {
            limit,
            join_rx: Some(watch_join(node)),
            expects_late_peer: limit.is_explicit || node.mdns != MdnsChoice::Off,
            has_saved_peers: node.has_saved_peers(),
            is_joining,
        }
    }

    /// Returns what a query waits for if it is typed during the start, unless no peer is expected.
    pub(crate) fn for_explorer(config: &mut Config) -> Option<Self> {
        let duration = if config.has_initial_peers() {
            NAMED_PEER_TIMEOUT
        } else if config.has_only_mdns() {
            LAN_TIMEOUT
        } else {
            return None;
        };
        Some(Self { expects_late_peer: false, ..Self::new(config, ReadyLimit { duration, is_explicit: false }) })
    }

    /// Holds back typed queries until the node has met its peers.
    pub(crate) fn hold_queries(self, hub: Hub, state: StateReceiver) {
        hub.hold_queries();
        tokio::spawn(async move {
            let _ = timeout(self.limit.duration, self.wait_silently(state, &hub)).await;
            hub.release_queries();
        });
    }

    /// Waits for the same peers as [`Self::wait`], without printing over the screen.
    async fn wait_silently(&self, mut state: StateReceiver, hub: &Hub) {
        let Some(mut join_rx) = self.join_rx.clone() else { return };
        // Even if all dials fail at once, mDNS gets its time.
        let mdns_time = if state.borrow().session.mdns { LAN_TIMEOUT } else { Duration::ZERO };
        let exhausted = self.exhausted(state.clone(), join_rx.clone());
        select! {
            () = sleep(mdns_time).then(|()| exhausted) => return,
            _ = state.wait_for(|state| has_found_peer(state)) => {}
        }
        let _ = timeout(LAN_TIMEOUT, meet_lan(&mut state, hub)).await;
        let _ = join_rx.wait_for(|progress| self.is_named_peer_decided(*progress)).await;
    }

    /// Waits for a first peer until the limit, whatever becomes of the dials.
    pub(crate) fn expecting_late_peer(self) -> Self {
        Self { expects_late_peer: true, ..self }
    }

    /// Waits until the node is listening, has a peer to query, and has met its `--peer` and the local network.
    pub(crate) async fn wait(self, observed: &ObservedState, hub: &Hub, demo: watch::Receiver<DemoNetwork>) {
        let Some(join_rx) = &self.join_rx else { return wait_for_demo(observed, demo).await };
        let deadline = Instant::now() + self.limit.duration;
        let mut state = observed.current();
        wait_until_listening(&mut state, LISTEN_TIMEOUT).await;
        if self.is_joining && self.limit.duration < LAN_TIMEOUT {
            hub.emit(Event::WaitSkipped);
        }
        if self.limit.duration.is_zero() {
            return;
        }

        let status = |_: &Arc<State>| "waiting for a peer".to_owned();
        let has_timed_out = select! {
            biased;
            is_found = wait_for(&mut state, |state| has_found_peer(state), Some(deadline), status) => !is_found,
            () = self.exhausted(observed.current(), join_rx.clone()) => false,
        };
        if !observed.read(has_found_peer) {
            let limit = format_exact_duration(self.limit.duration);
            let prefix = if has_timed_out { format!("no peer found within {limit}; ") } else { String::new() };
            let reason = observed.read(|state| state.explain_no_peers(hub.now()));
            let reason = reason.map_or_default(|reason| format!(". {reason}"));
            return print_message(&format!("{prefix}continuing without peers{reason}"));
        }

        let lan = timeout_at(deadline.min(Instant::now() + LAN_TIMEOUT), meet_lan(&mut state, hub));
        let (_, has_timed_out) = join!(lan, self.meet_named_peer(join_rx.clone(), deadline));
        let contact = join_rx.borrow().named;
        let problem = match contact {
            None | Some(Contact::Met | Contact::ThisNode) => return,
            Some(Contact::Unusable) => {
                let protocol = observed.read(|state| escape(&state.session.protocol).into_owned());
                format!("is a usable server for {protocol}")
            }
            _ if !has_timed_out => "was reached".to_owned(),
            _ => {
                let limit = if self.limit.is_explicit { self.limit.duration } else { NAMED_PEER_TIMEOUT };
                format!("was reached within {} (see --ready)", format_exact_duration(limit))
            }
        };
        print_message(&format!("no --peer {problem}; continuing with other peers"));
    }

    /// Returns whether the time ran out.
    async fn meet_named_peer(&self, mut join_rx: watch::Receiver<JoinProgress>, deadline: Instant) -> bool {
        let is_decided = |progress: &JoinProgress| self.is_named_peer_decided(*progress);
        let deadline = if self.limit.is_explicit { deadline } else { Instant::now() + NAMED_PEER_TIMEOUT };
        !wait_for(&mut join_rx, is_decided, Some(deadline), |_| "waiting for a --peer".to_owned()).await
    }

    fn is_named_peer_decided(&self, progress: JoinProgress) -> bool {
        match progress.named {
            None | Some(Contact::Met | Contact::Unusable | Contact::ThisNode) => true,
            Some(Contact::Failed) => !self.limit.is_explicit,
            Some(Contact::Pending) => false,
        }
    }

    /// Completes when waiting for a first peer has become pointless.
    async fn exhausted(&self, mut state: StateReceiver, mut join_rx: watch::Receiver<JoinProgress>) {
        while !self.is_exhausted(&state.borrow(), *join_rx.borrow()) {
            select! {
                Ok(()) = state.changed() => {}
                Ok(()) = join_rx.changed() => {}
                else => future::pending().await,
            }
        }
    }

    /// Returns whether every configured or saved peer is unreachable or does not serve this protocol.
    ///
    /// A peer could still dial this node, but that cannot be predicted.
    fn is_exhausted(&self, state: &State, progress: JoinProgress) -> bool {
        let has_tried = match progress.named.max(progress.network) {
            Some(contact) => contact <= Contact::Failed,
            None => self.has_saved_peers && state.peers.including_hidden().next().is_some(),
        };
        let may_serve = |peer: &Peer| match peer.status {
            PeerStatus::Connected => peer.is_server != Some(false),
            _ => self.has_saved_peers && peer.last_failure.is_none(),
        };
        !self.expects_late_peer && has_tried && !state.peers.iter().any(may_serve)
    }
}

/// Makes the node report on its bootstrap addresses, for as long as that matters.
fn watch_join(node: &mut node::Config) -> watch::Receiver<JoinProgress> {
    let (join_tx, join_rx) = watch::channel(node.join_progress(|_| Contact::Pending));
    node.join_sink = Some(JoinSink(Arc::new(move |progress| {
        join_tx.send_if_modified(|reported| mem::replace(reported, progress) != progress);
        let has_joined = progress.named.or(progress.network) == Some(Contact::Met);
        if has_joined || join_tx.is_closed() { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
    })));
    join_rx
}

async fn wait_for_demo(observed: &ObservedState, mut demo: watch::Receiver<DemoNetwork>) {
    let status = |demo: &DemoNetwork| format!("starting demo nodes, {} running", demo.started_count);
    wait_for(&mut demo, |demo| !demo.is_starting(), None, status).await;
    let mut state = observed.current();
    wait_until_listening(&mut state, DEMO_LISTEN_TIMEOUT).await;

    let is_only_node = demo.borrow().initial_size <= 1;
    let has_table = |state: &Arc<State>| is_only_node || state.buckets.entry_count() > 0;
    let status = |_: &Arc<State>| "waiting for the routing table".to_owned();
    wait_for(&mut state, has_table, Some(Instant::now() + DEMO_LISTEN_TIMEOUT), status).await;
}

/// A real node may have no address to listen on. A demo node always has one, but may be slow to report it.
async fn wait_until_listening(state: &mut StateReceiver, limit: Duration) {
    let status = |_: &Arc<State>| "waiting for a peer".to_owned();
    wait_for(state, |state| !state.listen_addresses.is_empty(), Some(Instant::now() + limit), status).await;
}

/// Waits for the peers that mDNS announces. The first one may be just another script, which is about to leave.
async fn meet_lan(state: &mut StateReceiver, hub: &Hub) {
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
pub(crate) async fn wait_for<T>(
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
pub(crate) fn has_found_peer(state: &State) -> bool {
    state.peers.server_count() > 0 || state.queries.iter().any(|query| query.responses > 0)
}
