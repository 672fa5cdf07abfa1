//! Probes bypass kad to ping one peer, ask it about a key, read its routing table, or crawl the whole network.
//!
//! Each probe runs in a task of its own with a separate client. Results are emitted as events of the node.

mod client;
mod crawl;
mod dial_candidates;
mod dialer;
mod echo;
mod lending;
mod node_link;
mod relay;
mod requester;
mod search;
mod table_reader;
mod target;

pub(super) use client::ClientConfig;
pub(super) use dialer::{DialOutcome, Dialer};
pub(super) use node_link::{LookupEnd, LookupRequest, LookupUpdate, NodeLink};
pub(super) use requester::{Exchange, Requester};
pub(super) use search::PeerSearch;

use std::{
    collections::{HashMap, HashSet},
    sync::Arc,
    time::Duration,
};

use libp2p::identity::Keypair;
use tokio::{sync::mpsc, task::JoinSet};

use super::{
    context::{Context, Handled},
    peers::{ConnectionStatus, Peers, SourcedAddress, dial_failure_reply},
    statistics::Statistic,
    transport::DialLog,
    wire,
};
use crate::{
    command::{DialTarget, DirectQuery},
    dht::{Circuit, Failure, Multiaddr, PeerId, QueryId, Way},
    event::{CLOSED_HANDSHAKE_HINT, CommandId, CommandReply, DialStatus, Event, ReplyDetail, verdict::OutcomeCode},
    format::Message,
};
use crawl::RunningCrawl;
use lending::{Lender, LoanRequest, Loans};
use node_link::SearchRequest;
use requester::{ReturnedPeers, Route, failure_report};
use search::SearchError;
use target::DialRoutes;

/// The maximum number of concurrent direct queries.
const MAX_DIRECT_QUERIES: usize = 32;

/// The probes in flight.
pub(super) struct Probes {
    tasks: Tasks,
    /// The running direct queries, each with the addresses that the user has typed for it.
    commands: HashMap<CommandId, Vec<Multiaddr>>,
    /// The `dial` commands that are searching for their peer.
    dials: HashSet<CommandId>,
    crawl: Option<RunningCrawl>,
    loans: Loans,
}

/// The tasks of all probes, and the channels through which they report. Dropping this aborts the tasks.
struct Tasks {
    running: JoinSet<()>,
    event_tx: mpsc::UnboundedSender<Event>,
    event_rx: mpsc::UnboundedReceiver<Event>,
    returned_tx: mpsc::UnboundedSender<ReturnedPeers>,
    returned_rx: mpsc::UnboundedReceiver<ReturnedPeers>,
    search_tx: mpsc::UnboundedSender<SearchRequest>,
    search_rx: mpsc::UnboundedReceiver<SearchRequest>,
}

impl Tasks {
    fn new() -> Self {
        let (event_tx, event_rx) = mpsc::unbounded_channel();
        let (returned_tx, returned_rx) = mpsc::unbounded_channel();
        let (search_tx, search_rx) = mpsc::unbounded_channel();
        Self { running: JoinSet::new(), event_tx, event_rx, returned_tx, returned_rx, search_tx, search_rx }
    }
}

/// A reason to call [`Probes::on_event`].
pub(super) enum ProbesEvent {
    /// A task has something to report.
    Reported(Event),
    /// A task has received a response with the addresses of other peers.
    PeersReturned(ReturnedPeers),
    /// A client wants to use one of the node's connections.
    LoanRequested(LoanRequest),
    /// A task needs the node to reach a peer.
    SearchRequested(SearchRequest),
}

/// What a task has for the `queries` part.
pub(super) enum QueryWork {
    FollowUp(Box<FollowUpResult>),
    Lookup(LookupRequest),
}

/// The result of a follow-up to a query. The `queries` part emits it, because it may end a command.
pub(super) struct FollowUpResult {
    pub(super) query: QueryId,
    pub(super) event: Event,
}

impl Probes {
    pub(super) fn new() -> Self {
        Self { tasks: Tasks::new(), commands: HashMap::new(), dials: HashSet::new(), crawl: None, loans: Loans::new() }
    }

    /// Waits for a message from a task. This method is cancel safe.
    pub(super) async fn next_event(&mut self) -> ProbesEvent {
        // No channel can close, because this struct holds a sender for each.
        tokio::select! {
            // The addresses from a response must be stored before its command ends, because the next one may use them.
            biased;
            Some(returned) = self.tasks.returned_rx.recv() => ProbesEvent::PeersReturned(returned),
            Some(request) = self.loans.next_request() => ProbesEvent::LoanRequested(request),
            Some(request) = self.tasks.search_rx.recv() => ProbesEvent::SearchRequested(request),
            Some(event) = self.tasks.event_rx.recv() => ProbesEvent::Reported(event),
        }
    }

    /// Handles an event, unless it concerns a query.
    pub(super) fn on_event(&mut self, ctx: &mut Context, peers: &mut Peers, event: ProbesEvent) -> Option<QueryWork> {
        match event {
            ProbesEvent::Reported(event) => {
                return self.on_task_event(ctx, peers, event).map(Box::new).map(QueryWork::FollowUp);
            }
            ProbesEvent::PeersReturned(returned) => {
                peers.keep_returned_addresses(ctx, returned.peers, returned.source_scope);
            }
            ProbesEvent::LoanRequested(request) => self.loans.on_request(ctx, peers, request),
            ProbesEvent::SearchRequested(SearchRequest::Addresses { peer, reply_tx }) => {
                let _ = reply_tx.send(peers.sourced_addresses(ctx, peer));
            }
            ProbesEvent::SearchRequested(SearchRequest::Dial { peer, addresses, reply_tx }) => {
                peers.dial_for_search(ctx, peer, addresses, reply_tx);
            }
            ProbesEvent::SearchRequested(SearchRequest::Lookup(request)) => return Some(QueryWork::Lookup(request)),
        }
        None
    }

    fn on_task_event(&mut self, ctx: &mut Context, peers: &mut Peers, event: Event) -> Option<FollowUpResult> {
        // Reap the tasks that have finished.
        while self.tasks.running.try_join_next().is_some() {}

        match event {
            Event::Copies { query, .. } | Event::StoreChecked { query, .. } => {
                return Some(FollowUpResult { query, event });
            }
            Event::Crawling(_) | Event::Crawled(_) | Event::CrawlFinished(_) => self.on_crawl_event(ctx, peers, event),
            Event::CommandFinished { command_id, mut answer } => {
                self.dials.remove(&command_id);
                self.on_direct_query_finished(peers, command_id, &mut answer);
                ctx.finish_command(command_id, answer);
            }
            Event::PeerAddresses { peer, ref addresses } => {
                if let Some(reached) = addresses.iter().find(|report| report.status == DialStatus::Reached) {
                    peers.trust_address(peer, &reached.address);
                }
                if ctx.config.policy.extends_kad {
                    ctx.emit(event);
                }
            }
            _ => ctx.emit(event),
        }
        None
    }

    /// Handles the outcome of a request that was sent over a connection that a client has borrowed.
    pub(super) fn on_lent_connection_event(&mut self, event: wire::Event) {
        self.loans.on_event(event);
    }

    /// Spawns a task, and sends the event that it returns to the node.
    pub(super) fn spawn(&mut self, task: impl Future<Output = Event> + Send + 'static) {
        let event_tx = self.tasks.event_tx.clone();
        self.tasks.running.spawn(async move {
            // Sending fails only if the node has shut down.
            let _ = event_tx.send(task.await);
        });
    }

    /// Aborts all probes because the observer is leaving, and returns the IDs of their commands.
    pub(super) fn abort_all(&mut self, ctx: &mut Context, peers: &mut Peers) -> Vec<CommandId> {
        let crawl_command = self.abort_crawl(ctx);
        // Replacing the channel also discards the events that the tasks have already sent.
        self.tasks = Tasks::new();
        peers.clear_probed_addresses();
        std::mem::take(&mut self.commands).into_keys().chain(self.dials.drain()).chain(crawl_command).collect()
    }

    /// Starts a direct query to one peer.
    pub(super) fn start_direct_query(
        &mut self,
        ctx: &mut Context,
        peers: &Peers,
        command_id: CommandId,
        query: DirectQuery,
        target: DialTarget,
    ) -> Handled {
        let peer = target.peer();
        let quic = ctx.config.security.quic_support();
        let route = match (target, peer) {
            (DialTarget::Peer(peer), _) => Route::Search(self.new_search(ctx, peers, peer)),
            (DialTarget::Address(address), _) if Way::from_address(&address) != Way::Relay => {
                Route::Fixed(DialRoutes::direct(peer, vec![address]))
            }
            (DialTarget::Address(address), Some(peer)) if Circuit::from_address(&address).is_some() => {
                Route::Fixed(DialRoutes::new(peer, &[SourcedAddress::trusted(address)], quic))
            }
            (DialTarget::Address(_), _) => {
                let text = "a relay address must have the form ADDRESS/p2p/RELAY/p2p-circuit/p2p/PEER";
                return CommandReply::failed(text).into();
            }
        };

        if let Some(answer) = self.direct_query_refusal(ctx, peer) {
            if let Some(failure) = answer.failure.clone()
                && let Some(event) = failure_report(&query, peer, Duration::ZERO, failure)
            {
                ctx.emit(event);
            }
            return answer.into();
        }

        let typed_addresses = match &route {
            Route::Fixed(target) => target.dialed_addresses().collect(),
            Route::Search(_) => Vec::new(),
        };
        let mut requester = self.new_requester(ctx, route);
        if !peer.is_some_and(|peer| connection_stands_for(peers, &peer, &typed_addresses)) {
            requester.config.lender = Lender::disconnected();
        }
        self.commands.insert(command_id, typed_addresses);
        self.spawn(async move {
            let answer = requester.run(query).await;
            Event::CommandFinished { command_id, answer }
        });
        Handled::Running
    }

    /// Starts a `dial` command for a peer that is given by its ID alone.
    pub(super) fn start_dial(
        &mut self,
        ctx: &mut Context,
        peers: &Peers,
        command_id: CommandId,
        peer: PeerId,
    ) -> Handled {
        let search = PeerSearch { uses_relays: false, ..self.new_search(ctx, peers, peer) };
        self.dials.insert(command_id);
        self.spawn(async move { Event::CommandFinished { command_id, answer: search_and_dial(&search).await } });
        Handled::Running
    }

    fn new_search(&self, ctx: &mut Context, peers: &Peers, peer: PeerId) -> PeerSearch {
        let known = peers.sourced_addresses(ctx, peer);
        PeerSearch { peer, known, quic: ctx.config.security.quic_support(), uses_relays: true, node: self.node_link() }
    }

    pub(super) fn node_link(&self) -> NodeLink {
        NodeLink(self.tasks.search_tx.clone())
    }

    fn new_requester(&self, ctx: &Context, route: Route) -> Requester {
        Requester {
            config: self.new_client_config(ctx),
            route,
            event_tx: self.tasks.event_tx.clone(),
            returned_tx: self.tasks.returned_tx.clone(),
        }
    }

    /// Returns a requester that dials the known addresses of `peer`, or `fallback_addresses` if there are none.
    pub(super) fn requester_for(
        &self,
        ctx: &mut Context,
        peers: &Peers,
        peer: PeerId,
        fallback_addresses: &[Multiaddr],
    ) -> Requester {
        let mut addresses = peers.addresses(ctx, peer);
        if addresses.is_empty() {
            addresses.extend_from_slice(fallback_addresses);
        }
        self.new_requester(ctx, Route::Fixed(DialRoutes::direct(Some(peer), addresses)))
    }

    /// Returns client settings with a newly generated identity.
    pub(super) fn new_client_config(&self, ctx: &Context) -> ClientConfig {
        let identity = Keypair::generate_ed25519();
        ctx.report_statistic(|| Statistic::DirectClientId(identity.public().to_peer_id()));
        ClientConfig {
            identity,
            listen_addresses: ctx.config.listen.clone(),
            link: ctx.config.link.clone(),
            security: ctx.config.security.clone(),
            protocol: ctx.config.protocol.clone(),
            lender: self.loans.lender(),
            byte_counter: ctx.byte_counter.clone(),
            transport: Arc::default(),
        }
    }

    /// Returns the error for the user if `peer` cannot be queried right now.
    fn direct_query_refusal(&self, ctx: &Context, peer: Option<PeerId>) -> Option<CommandReply> {
        if peer == Some(ctx.local_peer_id) {
            let text = "the target is this node itself; name another peer, or run `buckets` or `export FILE`";
            return Some(CommandReply { failure: Some(Failure::Ourselves), ..CommandReply::failed(text) });
        }

        if self.commands.len() >= MAX_DIRECT_QUERIES {
            let text = format!("{MAX_DIRECT_QUERIES} direct queries are already running; wait for some to finish");
            return Some(CommandReply::failed(text));
        }
        None
    }

    /// Caches the addresses of a peer that responded. If the peer was unreachable, adds to `answer` what the node
    /// knows about its own connection to that peer.
    fn on_direct_query_finished(&mut self, peers: &mut Peers, command_id: CommandId, answer: &mut CommandReply) {
        let addresses = self.commands.remove(&command_id);
        match (addresses, &answer.detail, &answer.failure) {
            (Some(addresses), Some(ReplyDetail::Responded(peer) | ReplyDetail::TableRead(peer)), _) => {
                for address in &addresses {
                    peers.trust_address(*peer, address);
                }
            }
            (typed, Some(ReplyDetail::Unreachable(Some(peer))), Some(failure)) => {
                let Some(connected) = peers.connected().get(peer) else { return };
                if connection_stands_for(peers, peer, &typed.unwrap_or_default()) {
                    *answer =
                        unreachable_reply(Some(*peer), failure.clone(), Some(connected.connection_status(failure)));
                } else {
                    answer.text.push_str(". The peer is connected at another address; name it by its ID alone");
                }
            }
            _ => {}
        }
    }
}

/// Returns whether the node's connection says anything about the addresses that the user has typed, if any.
fn connection_stands_for(peers: &Peers, peer: &PeerId, typed: &[Multiaddr]) -> bool {
    typed.iter().all(|address| peers.is_connected_with_address(peer, address))
}

/// Connects the node itself to the peer of a search.
async fn search_and_dial(search: &PeerSearch) -> CommandReply {
    let attempt = |target: DialRoutes| async move {
        let answer = search.node.dial(search.peer, target.addresses).await;
        if answer.failure.is_none() { Ok(answer) } else { Err(answer) }
    };
    let (result, search_report) = search.run(&DialLog::default(), attempt).await;
    let mut answer = match result {
        // Another dial has succeeded in the meantime.
        Err(_) if search_report.lookup_end == Some(LookupEnd::Connected) => {
            search.node.dial(search.peer, Vec::new()).await
        }
        Ok(answer) | Err(SearchError::AttemptFailed(answer)) => answer,
        Err(SearchError::NothingToDial(failure)) => dial_failure_reply(&failure),
    };
    let note = search_report.describe(answer.failure.as_ref());
    answer.text.push_str(note);
    answer
}

/// Returns the result of a direct query that could not connect. `status` describes the node's own connection.
fn unreachable_reply(peer: Option<PeerId>, failure: Failure, status: Option<ConnectionStatus>) -> CommandReply {
    let text = if let (Some(peer), Some(ConnectionStatus::Silent)) = (peer, status) {
        Message::from(peer) + format!(" is connected, but is not responding, and a new connection failed: {failure}")
    } else {
        let destination = peer.map_or_default(|peer| Message::from(" to ") + peer);
        let hint = match status {
            Some(ConnectionStatus::Incoming) => {
                ". The peer's inbound connection is still open, but this node cannot dial it back"
            }
            Some(ConnectionStatus::Outgoing) => ". The existing connection still works",
            None if failure == Failure::ClosedThere => CLOSED_HANDSHAKE_HINT,
            Some(ConnectionStatus::Silent) | None => "",
        };
        Message::from("could not connect") + destination + format!(": {failure}{hint}")
    };

    let code = if matches!(failure, Failure::OpenFiles(_)) { OutcomeCode::OpenFiles } else { OutcomeCode::NoResponse };
    CommandReply {
        failure: Some(failure),
        detail: Some(ReplyDetail::Unreachable(peer)),
        ..CommandReply::new(code, text)
    }
}
