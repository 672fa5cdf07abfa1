//! Queries one peer directly, and reports the results.

use std::{fmt::Write as _, sync::Arc, time::Duration};

use tokio::{
    sync::mpsc,
    time::{Instant, timeout_at},
};

use super::{
    client::{Client, ClientConfig, LatencySamples},
    dialer::{DialOutcome, Dialer},
    node_link::LookupEnd,
    search::{PeerSearch, SearchReport},
    table_reader::TableReader,
    target::DialRoutes,
};
use crate::{
    command::DirectQuery,
    dht::{
        AddressScope, AgentQuirks, Circuit, Direction, Failure, Key, Multiaddr, NodeEvent, OtherRole, PeerId, Phase,
        Reply, Rpc, RpcKind, is_kademlia, serves_other_dht,
    },
    event::{
        CommandReply, Event, KEY_REPORT_REQUESTS, KeyReport, PING_ROUND_TRIPS, PingReport, RemoteEntry, RemoteTable,
        ReplyDetail, StoreCheck, group_into_buckets, verdict::OutcomeCode,
    },
    format::Message,
    node::{
        message_size::{MAX_KEPT_CLOSER_PEERS, MAX_KEPT_PROVIDERS},
        peers::{SourcedAddress, dial_failure_reply},
        round_trips::Wait,
        timing::{lenient_sleep, lenient_timeout},
        wire,
    },
};

/// The timeout for connecting, across all addresses. The transport dials several at once, each with its own timeout.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(20);
/// How long to wait for the peer's agent version after a response. It nearly always arrives before the response.
const AGENT_TIMEOUT: Duration = Duration::from_secs(1);
/// The timeout for reading a whole table. Without it, a peer that delays each response could take half an hour.
const TABLE_TIMEOUT: Duration = Duration::from_secs(60);
/// The timeout for checking a peer that did not confirm a stored value. It is short because the user is waiting.
const CHECK_TIMEOUT: Wait = Wait { at_least: Duration::from_secs(5), round_trips: 12 };
/// How long a dial is preferred to the connection that the peer has opened, perhaps from behind a firewall.
/// A TCP dial takes four round trips.
const FIRST_DIAL_HEAD_START: Wait = Wait { at_least: Duration::from_secs(1), round_trips: 6 };
/// The same for a peer that has accepted a connection before, and is more likely to be far away.
const REDIAL_HEAD_START: Wait = Wait { at_least: Duration::from_secs(5), ..FIRST_DIAL_HEAD_START };
/// How long a peer gets to show that it responds on the node's connection.
const BORROW_TIMEOUT: Wait = Wait { at_least: Duration::from_secs(2), round_trips: 4 };

/// Sends requests to one peer, and emits an event for each message and result.
pub(in crate::node) struct Requester {
    pub(super) config: ClientConfig,
    pub(super) route: Route,
    pub(super) event_tx: mpsc::UnboundedSender<Event>,
    pub(super) returned_tx: mpsc::UnboundedSender<ReturnedPeers>,
}

/// How a requester reaches its peer.
pub(super) enum Route {
    /// At these addresses, and no others.
    Fixed(DialRoutes),
    Search(PeerSearch),
}

impl Route {
    fn peer(&self) -> Option<PeerId> {
        match self {
            Self::Fixed(target) => target.peer,
            Self::Search(search) => Some(search.peer),
        }
    }
}

pub(in crate::node) struct Exchange {
    pub(in crate::node) response: wire::Response,
    pub(in crate::node) used_open_connection: bool,
}

/// The peers in a response, and the scope of its sender.
pub(in crate::node) struct ReturnedPeers {
    pub(super) peers: Vec<wire::ReturnedPeer>,
    pub(super) source_scope: AddressScope,
}

impl Requester {
    /// Connects and runs `query`. If the peer is unreachable, emits a report that contains only the failure.
    pub(super) async fn run(&self, query: DirectQuery) -> CommandReply {
        let started_at = Instant::now();
        let is_ping = query == DirectQuery::Ping;
        let DialOutcome { client, relay_failure, addresses, search_report } =
            if is_ping { self.dial().await } else { self.dial_or_borrow().await };
        let has_relay = addresses.iter().any(|report| Circuit::from_address(&report.address).is_some());
        let peer = self.route.peer();
        if let Some(peer) = peer
            && !addresses.is_empty()
        {
            self.emit(Event::PeerAddresses { peer, addresses });
        }
        let client = match client {
            Ok(client) => client,
            Err(failure) => {
                if let Some(event) = failure_report(&query, peer, started_at.elapsed(), failure.clone()) {
                    self.emit(event);
                }
                return connect_failure_reply(peer, &failure, relay_failure, has_relay, search_report);
            }
        };

        let circuit = Circuit::from_address(&client.address);
        let is_borrowed = client.is_borrowed();
        let mut answer = match query {
            DirectQuery::Ping => self.ping(client).await,
            DirectQuery::Key(key) => self.query_key(client, key).await,
            DirectQuery::Table => self.read_table(client).await,
        };
        if let Some(circuit) = circuit {
            answer.text += Message::from(". Reached through relay ") + circuit.relay;
        }
        if is_borrowed && !is_ping {
            answer.text +=
                ". The peer accepted no new connection, so the open one was used, and its responses omit this node";
        }
        answer.text.push_str(search_report.describe(None));
        answer
    }

    /// Connects and sends a single request.
    pub(in crate::node) async fn connect_and_request(&self, kind: RpcKind, key: &Key) -> Result<Exchange, Failure> {
        let connection = self.connect().await;
        if let (Err(failure), Some(peer)) = (&connection, self.route.peer()) {
            self.emit_rpc(peer, kind, key, Phase::Failed { failure: failure.clone() }, None);
        }
        let mut client = connection?;
        let response = self.request(&mut client, kind, key.clone()).await?;
        Ok(Exchange { response, used_open_connection: client.is_borrowed() })
    }

    /// Returns the widest scope of the peer's addresses.
    pub(in crate::node) fn address_scope(&self) -> AddressScope {
        let Route::Fixed(target) = &self.route else { return AddressScope::Public };
        let direct = target.addresses.iter().filter(|address| Circuit::from_address(address).is_none());
        direct.map(AddressScope::from_peer_address).max().unwrap_or(AddressScope::Public)
    }

    /// Checks whether the peer holds `expected` under `key`.
    pub(in crate::node) async fn check_value(&self, key: &Key, expected: &[u8]) -> StoreCheck {
        let limit = CHECK_TIMEOUT.given(self.round_trip().await);
        let Some(Ok(Exchange { response, .. })) =
            lenient_timeout(limit, self.connect_and_request(RpcKind::GetValue, key)).await
        else {
            return StoreCheck::Unknown;
        };
        if response.key != key.bytes() {
            return StoreCheck::Missing;
        }
        match response.value {
            Some(value) if value.bytes == expected => StoreCheck::Same,
            Some(_) => StoreCheck::Different,
            None => StoreCheck::Missing,
        }
    }

    async fn round_trip(&self) -> Option<Duration> {
        self.config.lender.connection_info(self.route.peer()?).await?.round_trip
    }

    async fn connect(&self) -> Result<Client, Failure> {
        self.dial_or_borrow().await.client
    }

    /// Dials the peer, but settles for the node's own connection if the dial fails or stalls.
    async fn dial_or_borrow(&self) -> DialOutcome {
        let client = tokio::select! {
            outcome = self.dial() => match outcome.client {
                Ok(_) => return outcome,
                Err(failure) => return DialOutcome { client: self.borrow().await.ok_or(failure), ..outcome },
            },
            Some(client) = self.borrow_after_head_start() => client,
        };
        DialOutcome {
            client: Ok(client),
            relay_failure: None,
            addresses: Vec::new(),
            search_report: SearchReport::default(),
        }
    }

    async fn borrow_after_head_start(&self) -> Option<Client> {
        let connection = self.config.lender.connection_info(self.route.peer()?).await?;
        let head_start = match connection.direction {
            Direction::In => FIRST_DIAL_HEAD_START,
            Direction::Out => REDIAL_HEAD_START,
        };
        lenient_sleep(head_start.given(connection.round_trip)).await;
        self.borrow().await
    }

    /// Borrows the node's connection if the peer responds on it. It also stays open while a peer is asleep.
    async fn borrow(&self) -> Option<Client> {
        let mut client = Client::borrow(&self.config, self.route.peer()?).await?;
        let request = client.send_request(RpcKind::FindNode, Key::new(client.peer.to_bytes()));
        lenient_timeout(BORROW_TIMEOUT.given(self.round_trip().await), request).await?.ok()?;
        Some(client)
    }

    /// Connects again, without repeating a search.
    async fn reconnect(&self, address: Multiaddr) -> Result<Client, Failure> {
        let Route::Search(search) = &self.route else { return self.connect().await };
        let target = DialRoutes::new(search.peer, &[SourcedAddress::trusted(address)], search.quic);
        Dialer::new(self.config.clone(), CONNECT_TIMEOUT).connect(&target).await.client
    }

    async fn dial(&self) -> DialOutcome {
        let dialer = Dialer::new(self.config.clone(), CONNECT_TIMEOUT);
        match &self.route {
            Route::Fixed(target) => dialer.connect(target).await,
            Route::Search(search) => dialer.search(search).await,
        }
    }

    async fn ping(&self, mut client: Client) -> CommandReply {
        let LatencySamples { identify_time, identified, round_trips, failure } =
            client.measure_latency(PING_ROUND_TRIPS).await;
        if let Some(refusal) = failure.clone().filter(Failure::is_confinement) {
            return super::unreachable_reply(Some(client.peer), refusal, None);
        }
        let has_responded = failure.is_none() || !round_trips.is_empty();
        let other = identified.filter(|info| !info.protocols.contains(&self.config.protocol));
        let role = other.as_ref().map(|info| {
            let is_foreign =
                serves_other_dht(&info.protocols, AgentQuirks::from_agent(&info.agent), &self.config.protocol);
            if is_foreign { OtherRole::OtherDht } else { OtherRole::Client }
        });
        let report = Box::new(PingReport {
            peer: Some(client.peer),
            connect: client.connect_time,
            identify: identify_time,
            round_trips,
            role,
            other_protocol: other.and_then(|info| info.protocols.into_iter().find(|protocol| is_kademlia(protocol))),
            failure,
        });

        let answer = report_reply(&*report, has_responded, report.failure.clone(), ReplyDetail::Responded(client.peer));
        self.emit(Event::Pinged(report));
        answer
    }

    /// Requests the value of `key`, and then its providers.
    async fn query_key(&self, mut client: Client, key: Key) -> CommandReply {
        let started_at = Instant::now();
        let mut report = Box::new(KeyReport::new(client.peer, key.clone()));
        for kind in KEY_REPORT_REQUESTS {
            match self.request(&mut client, kind, key.clone()).await {
                Ok(response) => merge_response(&mut report, response),
                Err(failure) => {
                    report.failure.get_or_insert(failure);
                    report.unanswered.push(kind);
                }
            }
        }
        report.elapsed = started_at.elapsed();

        let answer =
            report_reply(&*report, report.has_response(), report.failure.clone(), ReplyDetail::Responded(report.peer));
        self.emit(Event::KeyReport(report));
        answer
    }

    /// Reads the peer's routing table, reconnecting at most once if the peer closes the connection.
    async fn read_table(&self, mut client: Client) -> CommandReply {
        let started_at = Instant::now();
        let deadline = started_at + TABLE_TIMEOUT;
        let peer = client.peer;
        let mut reader = TableReader::new(peer);
        let mut failure = None;
        let mut can_reconnect = true;
        let mut used_open_connection = client.is_borrowed();

        while let Some(key) = reader.next_key() {
            let mut result = self.find_node(&mut client, key.clone(), deadline).await;
            if can_reconnect && result == Err(Failure::ClosedThere) {
                can_reconnect = false;
                if let Ok(Ok(new_client)) = timeout_at(deadline, self.reconnect(client.address.clone())).await {
                    client = new_client;
                    used_open_connection |= client.is_borrowed();
                    result = self.find_node(&mut client, key, deadline).await;
                }
            }

            match result {
                Ok(response) => reader.add_response(response.closer),
                Err(error) => {
                    failure = Some(error);
                    break;
                }
            }
        }

        let entries =
            reader.entries().iter().map(|(peer, addresses)| RemoteEntry { peer: *peer, addresses: addresses.clone() });
        let table = RemoteTable {
            peer,
            buckets: group_into_buckets(&peer, entries),
            requests: reader.request_count(),
            elapsed: started_at.elapsed(),
            is_exact: reader.is_exact(),
            contradictions: u32::try_from(reader.contradictions()).unwrap_or(u32::MAX),
            used_open_connection,
            failure,
        };

        let answer = report_reply(&table, table.failure.is_none(), table.failure.clone(), ReplyDetail::TableRead(peer));
        self.emit(Event::RemoteTable(Arc::new(table)));
        answer
    }

    async fn find_node(&self, client: &mut Client, key: Key, deadline: Instant) -> Result<wire::Response, Failure> {
        timeout_at(deadline, self.request(client, RpcKind::FindNode, key)).await.unwrap_or(Err(Failure::TimedOut))
    }

    /// Sends a request, and emits one event for the request and another for its outcome.
    async fn request(&self, client: &mut Client, kind: RpcKind, key: Key) -> Result<wire::Response, Failure> {
        self.emit_rpc(client.peer, kind, &key, Phase::Asked { after_dial: false }, None);
        let mut result = client.send_request(kind, key.clone()).await;
        self.emit_rpc(client.peer, kind, &key, outcome_phase(&result), result.as_ref().ok().and_then(returned_record));
        if let Ok(response) = &result {
            self.report_returned_peers(client, response);
        }

        // py-libp2p echoes the TTL that it originally received, but does not enforce it.
        if let Ok(wire::Response {
            value: Some(wire::ReturnedValue { expires_in: expires_in @ Some(_), .. }), ..
        }) = &mut result
        {
            let identified = lenient_timeout(AGENT_TIMEOUT, client.wait_for_identify()).await.flatten();
            if identified.is_some_and(|info| AgentQuirks::from_agent(&info.agent).ignores_ttl) {
                *expires_in = None;
            }
        }
        result
    }

    fn report_returned_peers(&self, client: &Client, response: &wire::Response) {
        let closer = response.closer.iter().take(MAX_KEPT_CLOSER_PEERS);
        let peers = closer.chain(response.providers.iter().take(MAX_KEPT_PROVIDERS)).cloned().collect();
        // Sending fails only if the node has shut down.
        let _ = self
            .returned_tx
            .send(ReturnedPeers { peers, source_scope: AddressScope::from_peer_address(&client.address) });
    }

    fn emit_rpc(&self, peer: PeerId, kind: RpcKind, key: &Key, phase: Phase, reply: Option<Reply>) {
        let rpc = Rpc {
            direction: Direction::Out,
            kind,
            phase,
            peer,
            key: Some(key.clone()),
            query: None,
            late: false,
            reply,
        };
        self.emit(Event::Node(NodeEvent::Rpc(rpc)));
    }

    fn emit(&self, event: Event) {
        // Sending fails only if the node has shut down.
        let _ = self.event_tx.send(event);
    }
}

fn returned_record(response: &wire::Response) -> Option<Reply> {
    let providers = (!response.providers.is_empty()).then_some(Reply::Providers(response.providers.len()));
    response.value.as_ref().map(|_| Reply::Value).or(providers)
}

/// Returns the result of a direct query that could not connect.
fn connect_failure_reply(
    peer: Option<PeerId>,
    failure: &Failure,
    relay_failure: Option<Failure>,
    has_relay: bool,
    search_report: SearchReport,
) -> CommandReply {
    let failed = |text: Message| CommandReply { failure: Some(failure.clone()), ..CommandReply::failed(text) };
    let mut answer = match (peer, failure, search_report.lookup_end) {
        (Some(peer), Failure::NoAddress, Some(LookupEnd::Connected)) => failed(
            Message::from("cannot query ") + peer + " directly: its connection is inbound, and its address is unknown",
        ),
        (Some(peer), Failure::NoAddress, Some(_)) => failed(Message::from(peer) + " has no known address"),
        // A peer that had to be looked up has the opening clause of `dial`, which scripts match.
        (.., Some(LookupEnd::Finished)) if !search_report.had_address && !has_relay => dial_failure_reply(failure),
        _ => super::unreachable_reply(peer, failure.clone(), None),
    };
    if let Some(relay_failure) = relay_failure.filter(|other| other != failure) {
        let _ = write!(answer.text, ". Through its relay: {relay_failure}");
    }
    answer.text.push_str(search_report.describe(Some(failure)));
    answer
}

fn outcome_phase(result: &Result<wire::Response, Failure>) -> Phase {
    match result {
        Ok(response) => {
            let peers = response.closer.iter().chain(&response.providers);
            let unroutable = peers.clone().filter(|(_, addresses)| addresses.is_empty()).count();
            Phase::Answered { closer: peers.map(|(peer, _)| *peer).collect(), unroutable }
        }
        Err(failure) => Phase::Failed { failure: failure.clone() },
    }
}

/// Converts the report of a direct query into the result of its command.
fn report_reply(
    report: impl Into<Message>,
    has_responded: bool,
    failure: Option<Failure>,
    detail: ReplyDetail,
) -> CommandReply {
    let code = if has_responded { OutcomeCode::Ok } else { OutcomeCode::NoResponse };
    CommandReply { code, text: report.into(), failure, detail: Some(detail) }
}

/// Merges a response into `report`, ignoring a value that belongs to a different key.
fn merge_response(report: &mut KeyReport, response: wire::Response) {
    if response.key == report.key.bytes()
        && let Some(wire::ReturnedValue { bytes, expires_in, .. }) = response.value
    {
        report.value = Some(bytes);
        report.expires_in = expires_in;
    }

    report.providers.extend(response.providers.into_iter().map(|(peer, _)| peer));
    if report.closer.is_empty() {
        report.closer = response.closer.into_iter().map(|(peer, _)| peer).collect();
    }
}

/// Returns the report for a query that received no response, or `None` if the report needs a peer ID and there is none.
pub(super) fn failure_report(
    query: &DirectQuery,
    peer: Option<PeerId>,
    took: Duration,
    failure: Failure,
) -> Option<Event> {
    let event = match query {
        DirectQuery::Ping => {
            let report = PingReport { peer, failure: Some(failure), ..PingReport::default() };
            Event::Pinged(Box::new(report))
        }
        DirectQuery::Key(key) => Event::KeyReport(Box::new(KeyReport {
            elapsed: took,
            unanswered: KEY_REPORT_REQUESTS.to_vec(),
            failure: Some(failure),
            ..KeyReport::new(peer?, key.clone())
        })),
        DirectQuery::Table => Event::RemoteTable(Arc::new(RemoteTable::failed(peer?, took, failure))),
    };
    Some(event)
}
