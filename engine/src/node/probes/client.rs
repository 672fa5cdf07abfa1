//! A minimal libp2p node that queries a single peer. It has its own identity and supports outbound requests, identify
//! and ping, but does not run kad. As a result, neither side enters the other's routing table, and responses, which
//! always omit the requester, can include the main node.
//!
//! The `ping`, `ask`, `table` and `copies` commands use a client, as does each visit of a crawl. If the peer refuses a
//! second connection from this machine, the client borrows the main node's connection.

use std::{
    sync::{Arc, OnceLock},
    time::Duration,
};

use futures::StreamExt as _;
use kadscope_tap::reason;
use libp2p::{
    Swarm, Transport as _, identify,
    identity::Keypair,
    swarm::{DialError, NetworkBehaviour, SwarmEvent, dial_opts::DialOpts},
};
use tokio::time::{Instant, sleep, timeout, timeout_at};

use super::{
    echo,
    lending::{ConnectionInfo, Lender},
    relay::RelayConnection,
    target::DialRoutes,
};
use crate::{
    dht::{Failure, Key, Multiaddr, PROBE_AGENT_SUFFIX, PeerId, RpcKind, strip_peer_id},
    event::{AddressReport, DialStatus, IDENTIFY_TIMEOUT},
    node::{
        behaviour,
        exchanges::ExchangeId,
        link::PathEnd,
        peers::IdentifyInfo,
        timing::lenient_timeout,
        transport::{self, CircuitError, Connection, DialLog, Hooks, Refusal, SharedTransport, Transport},
        wire::{self, DirectRequest, Response},
    },
};

/// The timeout for a response, which is the same as kad's.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(10);
/// Go and JavaScript peers allow only two ping streams, so each gets time to close.
const PING_INTERVAL: Duration = Duration::from_millis(100);
/// The delay before redialing after a reset. js-libp2p accepts only five connections per second from one host.
pub(super) const RETRY_DELAY: Duration = Duration::from_secs(1);
const IDLE_CONNECTION_TIMEOUT: Duration = Duration::from_secs(60);
const CLOSE_TIMEOUT: Duration = Duration::from_secs(5);

/// The settings of a client.
#[derive(Clone)]
pub(in crate::node) struct ClientConfig {
    /// A throw-away identity.
    pub(in crate::node) identity: Keypair,
    /// The main node's listen addresses, which determine the transports that are needed.
    pub(in crate::node) listen_addresses: Vec<Multiaddr>,
    /// The main node's link in a demo network.
    pub(in crate::node) link: Option<PathEnd>,
    pub(in crate::node) security: transport::Security,
    /// The name of the Kademlia protocol.
    pub(in crate::node) protocol: String,
    pub(in crate::node) lender: Lender,
    /// The main node's counter.
    pub(in crate::node) byte_counter: Option<transport::ByteCounter>,
    /// The transport is built on the first dial and shared by all clients with these settings, because building it
    /// involves keys, certificates and name servers.
    pub(in crate::node) transport: Arc<OnceLock<Result<SharedTransport<Connection>, Failure>>>,
}

/// The reason why a dial through a relay has failed.
pub(super) enum CircuitFailure {
    /// The relay did not open a circuit.
    Relay(CircuitError),
    /// The handshake over the circuit failed.
    Peer(Failure),
}

#[derive(NetworkBehaviour)]
struct Behaviour {
    dht: wire::Behaviour,
    identify: identify::Behaviour,
    echo: echo::Behaviour,
}

/// A client that is connected to a peer.
pub(in crate::node) struct Client {
    connection: ClientConnection,
    pub(in crate::node) peer: PeerId,
    /// The address at which the peer was reached.
    pub(in crate::node) address: Multiaddr,
    /// How long the dial and the handshake took, or `None` if the connection is borrowed.
    pub(in crate::node) connect_time: Option<Duration>,
    /// Keeps the connection to the relay open, if the peer was reached through one.
    relay: Option<Arc<RelayConnection>>,
    identify_info: Option<IdentifyInfo>,
    identified_at: Option<Instant>,
    is_identify_pending: bool,
}

enum ClientConnection {
    Owned(Box<Swarm<Behaviour>>),
    Borrowed(Lender),
    Closed,
}

enum ClientEvent {
    RequestFinished(ExchangeId, Result<Response, Failure>),
    RoundTrip(Result<Duration, Failure>),
    Closed,
    Other,
}

/// The result of [`Client::measure_latency`].
pub(super) struct LatencySamples {
    /// How long identify took, or `None` if it never completed.
    pub(super) identify_time: Option<Duration>,
    pub(super) identified: Option<IdentifyInfo>,
    pub(super) round_trips: Vec<Duration>,
    /// The reason why there are fewer round trips than requested.
    pub(super) failure: Option<Failure>,
}

impl Client {
    /// Connects to the direct addresses of `target`. The `timeout` applies to each attempt, across all addresses.
    ///
    /// If the peer resets the connection, the client retries once and then falls back to the main node's connection.
    pub(super) async fn connect(
        config: &ClientConfig,
        target: &DialRoutes,
        timeout: Duration,
        log: &DialLog,
    ) -> Result<Self, Failure> {
        if let Some(peer) = target.peer
            && config.lender.is_away_with(peer).await
            && let Some(client) = Self::borrow(config, peer).await
        {
            return Ok(client);
        }
        for attempt in 0..2 {
            if attempt > 0 {
                sleep(RETRY_DELAY).await;
            }
            let dial = Self::dial_directly(config, target, log);
            let result = lenient_timeout(config.dial_timeout(timeout), dial).await;
            match result.unwrap_or(Err(Failure::TimedOut)) {
                Err(Failure::ClosedThere) => {}
                result => return result,
            }
        }

        let peer = target.peer.ok_or(Failure::ClosedThere)?;
        Self::borrow(config, peer).await.ok_or(Failure::ClosedThere)
    }

    /// Returns `None` unless the main node is connected to `peer`.
    pub(super) async fn borrow(config: &ClientConfig, peer: PeerId) -> Option<Self> {
        let ConnectionInfo { address, identified, .. } = config.lender.connection_info(peer).await?;
        Some(Self {
            connection: ClientConnection::Borrowed(config.lender.clone()),
            peer,
            address,
            connect_time: None,
            relay: None,
            identify_info: identified,
            identified_at: None,
            is_identify_pending: false,
        })
    }

    pub(super) fn is_borrowed(&self) -> bool {
        matches!(self.connection, ClientConnection::Borrowed(_))
    }

    /// Connects to `peer` at `address`, which leads through `relay`.
    pub(super) async fn connect_through(
        config: &ClientConfig,
        relay: &Arc<RelayConnection>,
        address: Multiaddr,
        peer: PeerId,
    ) -> Result<Self, CircuitFailure> {
        let swarm = build_swarm(config, relay.circuits.clone().boxed()).map_err(CircuitFailure::Peer)?;
        let opts = DialOpts::peer_id(peer).addresses(vec![address]).build();
        let mut client = Self::dial(swarm, opts).await.map_err(|error| match CircuitError::find_in(&error) {
            Some(error) => CircuitFailure::Relay(error),
            None => CircuitFailure::Peer(reason::from_dial_error(&error)),
        })?;
        client.connect_time = client.connect_time.map(|time| time + relay.connect_time);
        client.relay = Some(Arc::clone(relay));
        Ok(client)
    }

    async fn dial_directly(config: &ClientConfig, target: &DialRoutes, log: &DialLog) -> Result<Self, Failure> {
        let swarm = build_swarm(config, log.wrap(config.shared_transport()?))?;
        let client = Self::dial(swarm, dial_opts(target)).await.map_err(|error| reason::from_dial_error(&error))?;
        log.record(AddressReport::new(client.address.clone(), DialStatus::Reached));
        Ok(client)
    }

    async fn dial(mut swarm: Box<Swarm<Behaviour>>, opts: DialOpts) -> Result<Self, DialError> {
        let started_at = Instant::now();
        swarm.dial(opts)?;

        loop {
            match swarm.select_next_some().await {
                SwarmEvent::ConnectionEstablished { peer_id, endpoint, .. } => {
                    return Ok(Self {
                        connection: ClientConnection::Owned(swarm),
                        peer: peer_id,
                        connect_time: Some(started_at.elapsed()),
                        address: strip_peer_id(endpoint.get_remote_address().clone()),
                        relay: None,
                        identify_info: None,
                        identified_at: None,
                        is_identify_pending: true,
                    });
                }
                SwarmEvent::OutgoingConnectionError { error, .. } => return Err(error),
                _ => {}
            }
        }
    }

    /// Sends a request and waits up to [`RESPONSE_TIMEOUT`] for the response.
    pub(in crate::node) async fn send_request(&mut self, kind: RpcKind, key: Key) -> Result<Response, Failure> {
        let result = lenient_timeout(RESPONSE_TIMEOUT, self.exchange(DirectRequest { kind, key })).await;
        result.unwrap_or(Err(Failure::TimedOut)).map_err(|failure| self.refusal().unwrap_or(failure))
    }

    /// Returns why the peer has refused this client, if its identify says so.
    fn refusal(&self) -> Option<Failure> {
        Refusal::find_in(&self.identify_info.as_ref()?.protocols)
    }

    async fn exchange(&mut self, request: DirectRequest) -> Result<Response, Failure> {
        let request_id = match &mut self.connection {
            ClientConnection::Owned(swarm) => swarm.behaviour_mut().dht.send_request(self.peer, request),
            ClientConnection::Borrowed(lender) => return lender.send_request(self.peer, request).await,
            ClientConnection::Closed => return Err(Failure::ClosedThere),
        };

        loop {
            match self.next_event().await {
                ClientEvent::RequestFinished(id, outcome) if id == request_id => return outcome,
                ClientEvent::Closed => return Err(Failure::ClosedThere),
                _ => {}
            }
        }
    }

    /// Waits until identify has completed or failed, or the connection has closed.
    pub(in crate::node) async fn wait_for_identify(&mut self) -> Option<IdentifyInfo> {
        while self.is_identify_pending {
            if matches!(self.next_event().await, ClientEvent::Closed) {
                break;
            }
        }
        self.identify_info.clone()
    }

    /// Closes the connection gracefully, unless it is borrowed.
    pub(in crate::node) async fn close(mut self) {
        if let ClientConnection::Owned(swarm) = &mut self.connection
            && swarm.disconnect_peer_id(self.peer).is_ok()
        {
            lenient_timeout(CLOSE_TIMEOUT, self.idle()).await;
        }
    }

    /// Waits for identify, and measures `count` round trips.
    pub(super) async fn measure_latency(&mut self, count: usize) -> LatencySamples {
        let started_at = Instant::now();
        let mut round_trips: Vec<Duration> = Vec::with_capacity(count);
        let mut failure = None;
        while round_trips.len() < count && failure.is_none() {
            if !round_trips.is_empty() {
                let _ = timeout(PING_INTERVAL, self.idle()).await;
            }
            match lenient_timeout(RESPONSE_TIMEOUT, self.echo()).await.unwrap_or(Err(Failure::TimedOut)) {
                Ok(round_trip) => round_trips.push(round_trip),
                Err(error) => failure = Some(error),
            }
        }

        let _ = timeout_at(started_at + IDENTIFY_TIMEOUT, self.wait_for_identify()).await;
        LatencySamples {
            identify_time: self.identified_at.map(|time| time - started_at),
            identified: self.identify_info.clone(),
            round_trips,
            failure: self.refusal().or(failure),
        }
    }

    async fn echo(&mut self) -> Result<Duration, Failure> {
        let ClientConnection::Owned(swarm) = &mut self.connection else {
            // The main node cannot ping on demand, so a request serves as the round trip.
            let sent_at = Instant::now();
            self.exchange(DirectRequest { kind: RpcKind::FindNode, key: Key::new(self.peer.to_bytes()) }).await?;
            return Ok(sent_at.elapsed());
        };
        swarm.behaviour_mut().echo.send_request(self.peer, echo::new_payload());
        loop {
            match self.next_event().await {
                ClientEvent::RoundTrip(result) => return result,
                ClientEvent::Closed => return Err(Failure::ClosedThere),
                _ => {}
            }
        }
    }

    /// Handles the events of the client's own connection until it closes.
    async fn idle(&mut self) {
        while !matches!(self.next_event().await, ClientEvent::Closed) {}
    }

    async fn next_event(&mut self) -> ClientEvent {
        let ClientConnection::Owned(swarm) = &mut self.connection else { return ClientEvent::Closed };
        match swarm.select_next_some().await {
            SwarmEvent::Behaviour(BehaviourEvent::Dht(wire::Event::Finished { id, result, .. })) => {
                ClientEvent::RequestFinished(id, result.map_err(wire::to_failure))
            }
            SwarmEvent::Behaviour(BehaviourEvent::Identify(identify::Event::Received { info, .. })) => {
                let protocols = info.protocols.iter().map(ToString::to_string).collect();
                self.identify_info = Some(IdentifyInfo { agent: info.agent_version, protocols });
                self.is_identify_pending = false;
                self.identified_at.get_or_insert_with(Instant::now);
                if self.refusal().is_some() {
                    self.connection = ClientConnection::Closed;
                    return ClientEvent::Closed;
                }
                ClientEvent::Other
            }
            SwarmEvent::Behaviour(BehaviourEvent::Identify(identify::Event::Error { .. })) => {
                self.is_identify_pending = false;
                ClientEvent::Other
            }
            SwarmEvent::Behaviour(BehaviourEvent::Echo(echo::Event::Finished { result, .. })) => {
                ClientEvent::RoundTrip(result.map(|echo| echo.round_trip).map_err(wire::to_failure))
            }
            SwarmEvent::Behaviour(BehaviourEvent::Echo(echo::Event::Request { peer, request, channel })) => {
                let echo = echo::Echo { payload: request, round_trip: Duration::ZERO };
                swarm.behaviour_mut().echo.send_response(peer, channel, echo);
                ClientEvent::Other
            }
            SwarmEvent::ConnectionClosed { .. } => {
                self.connection = ClientConnection::Closed;
                ClientEvent::Closed
            }
            _ => ClientEvent::Other,
        }
    }
}

fn dial_opts(target: &DialRoutes) -> DialOpts {
    if let Some(peer) = target.peer {
        return DialOpts::peer_id(peer).addresses(target.addresses.clone()).build();
    }
    // No transport supports the empty address, so the dial fails if there is no other.
    let address = target.addresses.first().cloned().unwrap_or_else(Multiaddr::empty);
    DialOpts::unknown_peer_id().address(address).build()
}

impl ClientConfig {
    /// Returns how long to wait for a dial. With a swarm key, `timeout` is extended until the transport gives up: a peer
    /// that lacks the key may just stay silent, and only the transport's error names the key as a possible cause.
    pub(super) fn dial_timeout(&self, timeout: Duration) -> Duration {
        if self.security.swarm_key.is_some() { timeout.max(transport::MAX_DIAL_DURATION) } else { timeout }
    }

    /// Returns the shared transport, building it on first use.
    pub(super) fn shared_transport(&self) -> Result<SharedTransport<Connection>, Failure> {
        let transport = self.transport.get_or_init(|| {
            transport::build(
                &self.identity,
                &self.listen_addresses,
                self.link.as_ref(),
                &self.security,
                self.byte_counter.as_ref(),
                Hooks::default(),
            )
            .map(SharedTransport::from)
            .map_err(|error| reason::from_error_chain(&error))
        });
        transport.clone()
    }
}

fn build_swarm(config: &ClientConfig, transport: Transport) -> Result<Box<Swarm<Behaviour>>, Failure> {
    let behaviour = Behaviour {
        dht: wire::outbound_behaviour(&config.protocol).map_err(|error| reason::from_error_chain(&error))?,
        // With a cache, a request after a lost connection would dial whatever addresses the peer has reported.
        identify: identify::Behaviour::new(
            behaviour::identify_config(&config.identity, None)
                .with_agent_version(format!("{}{PROBE_AGENT_SUFFIX}", behaviour::AGENT))
                .with_cache_size(0),
        ),
        echo: echo::behaviour(),
    };

    let swarm_config =
        libp2p::swarm::Config::with_tokio_executor().with_idle_connection_timeout(IDLE_CONNECTION_TIMEOUT);
    Ok(Box::new(Swarm::new(transport, behaviour, config.identity.public().to_peer_id(), swarm_config)))
}
