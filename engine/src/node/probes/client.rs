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
    ping,
    request_response::{self, OutboundRequestId},
    swarm::{NetworkBehaviour, SwarmEvent, behaviour::toggle::Toggle, dial_opts::DialOpts},
};
use tokio::time::{Instant, sleep, timeout_at};

use super::lending::{ConnectionInfo, Lender};
use crate::{
    dht::{Failure, Key, Multiaddr, PeerId, RpcKind, strip_peer_id},
    event::IDENTIFY_TIMEOUT,
    node::{
        behaviour,
        link::PathEnd,
        peers::IdentifyInfo,
        timing::lenient_timeout,
        transport::{self, Connection, SharedTransport},
        wire::{self, Codec, Request, Response},
    },
};

/// The timeout for a response, which is the same as kad's.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(10);
const PING_INTERVAL: Duration = Duration::from_millis(100);
const PING_TIMEOUT: Duration = Duration::from_secs(5);
/// The delay before redialing after a reset. js-libp2p accepts only five connections per second from one host.
const RETRY_DELAY: Duration = Duration::from_secs(1);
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
    /// The transport is built on the first dial and shared by all clients with these settings, because building it
    /// involves keys, certificates and name servers.
    pub(in crate::node) transport: Arc<OnceLock<Result<SharedTransport<Connection>, Failure>>>,
}

/// The peer to query, and its possible addresses.
#[derive(Clone, Debug)]
pub(in crate::node) struct QueryTarget {
    /// If this is `None`, any peer at the address is accepted.
    pub(in crate::node) peer: Option<PeerId>,
    pub(in crate::node) addresses: Vec<Multiaddr>,
}

/// Whether a client runs the ping protocol. Only a client that measures round trips needs it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(in crate::node) enum PingSupport {
    Enabled,
    Disabled,
}

#[derive(NetworkBehaviour)]
struct Behaviour {
    dht: request_response::Behaviour<Codec>,
    identify: identify::Behaviour,
    ping: Toggle<ping::Behaviour>,
}

/// A client that is connected to a peer.
pub(in crate::node) struct Client {
    connection: ClientConnection,
    pub(in crate::node) peer: PeerId,
    /// The address at which the peer was reached.
    pub(in crate::node) address: Multiaddr,
    /// How long the dial and the handshake took, or `None` if the connection is borrowed.
    pub(in crate::node) connect_time: Option<Duration>,
    identify_info: Option<IdentifyInfo>,
    is_identify_pending: bool,
}

enum ClientConnection {
    Owned(Box<Swarm<Behaviour>>),
    Borrowed(Lender),
    Closed,
}

enum ClientEvent {
    RequestFinished(OutboundRequestId, Result<Response, Failure>),
    Identified,
    RoundTrip(Result<Duration, Failure>),
    Closed,
    Other,
}

/// The result of [`Client::measure_latency`].
pub(super) struct LatencySamples {
    /// How long identify took, or `None` if it never completed.
    pub(super) identify_time: Option<Duration>,
    pub(super) round_trips: Vec<Duration>,
    /// The reason why there are fewer round trips than requested.
    pub(super) failure: Option<Failure>,
}

impl Client {
    /// Connects to `target`. The `timeout` applies to each attempt, across all addresses.
    ///
    /// With a swarm key, the timeout is extended until the transport gives up. A peer that lacks the key may just stay
    /// silent, and only the transport's error names the key as a possible cause.
    ///
    /// If the peer resets the connection, the client retries once and then falls back to the main node's connection.
    pub(in crate::node) async fn connect(
        config: &ClientConfig,
        target: &QueryTarget,
        ping_support: PingSupport,
        timeout: Duration,
    ) -> Result<Self, Failure> {
        let has_swarm_key = config.security.swarm_key.is_some();
        let timeout = if has_swarm_key { timeout.max(transport::MAX_DIAL_DURATION) } else { timeout };

        for attempt in 0..2 {
            if attempt > 0 {
                sleep(RETRY_DELAY).await;
            }
            let result = lenient_timeout(timeout, Self::dial(config, target, ping_support)).await;
            match result.unwrap_or(Err(Failure::TimedOut)) {
                Err(Failure::ClosedThere) => {}
                result => return result,
            }
        }

        let peer = target.peer.ok_or(Failure::ClosedThere)?;
        let ConnectionInfo { address, identified } =
            config.lender.connection_info(peer).await.ok_or(Failure::ClosedThere)?;
        Ok(Self {
            connection: ClientConnection::Borrowed(config.lender.clone()),
            peer,
            address,
            connect_time: None,
            identify_info: identified,
            is_identify_pending: false,
        })
    }

    async fn dial(config: &ClientConfig, target: &QueryTarget, ping_support: PingSupport) -> Result<Self, Failure> {
        let mut swarm = Box::new(build_swarm(config, ping_support)?);
        let started_at = Instant::now();
        swarm.dial(target.dial_opts()).map_err(|error| reason::from_dial_error(&error))?;

        loop {
            match swarm.select_next_some().await {
                SwarmEvent::ConnectionEstablished { peer_id, endpoint, .. } => {
                    return Ok(Self {
                        connection: ClientConnection::Owned(swarm),
                        peer: peer_id,
                        connect_time: Some(started_at.elapsed()),
                        address: strip_peer_id(endpoint.get_remote_address().clone()),
                        identify_info: None,
                        is_identify_pending: true,
                    });
                }
                SwarmEvent::OutgoingConnectionError { error, .. } => return Err(reason::from_dial_error(&error)),
                _ => {}
            }
        }
    }

    /// Sends a request and waits up to [`RESPONSE_TIMEOUT`] for the response.
    pub(in crate::node) async fn send_request(&mut self, kind: RpcKind, key: Key) -> Result<Response, Failure> {
        lenient_timeout(RESPONSE_TIMEOUT, self.exchange(Request { kind, key })).await.unwrap_or(Err(Failure::TimedOut))
    }

    async fn exchange(&mut self, request: Request) -> Result<Response, Failure> {
        let request_id = match &mut self.connection {
            ClientConnection::Owned(swarm) => swarm.behaviour_mut().dht.send_request(&self.peer, request),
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
            let closed = async { while !matches!(self.next_event().await, ClientEvent::Closed) {} };
            lenient_timeout(CLOSE_TIMEOUT, closed).await;
        }
    }

    /// Waits for identify, and measures `count` round trips.
    pub(super) async fn measure_latency(&mut self, count: usize) -> LatencySamples {
        let started_at = Instant::now();
        let mut deadline = started_at + IDENTIFY_TIMEOUT;
        let mut identify_time = None;
        let mut round_trips = Vec::with_capacity(count);
        let mut failure = None;

        while self.is_identify_pending || (round_trips.len() < count && failure.is_none()) {
            match timeout_at(deadline, self.next_event()).await {
                Ok(ClientEvent::Identified) => {
                    identify_time.get_or_insert(started_at.elapsed());
                }
                Ok(ClientEvent::RoundTrip(Ok(rtt))) if round_trips.len() < count => round_trips.push(rtt),
                Ok(ClientEvent::RoundTrip(Err(error))) if failure.is_none() => failure = Some(error),
                Ok(ClientEvent::RoundTrip(_) | ClientEvent::RequestFinished(..) | ClientEvent::Other) => continue,
                Ok(ClientEvent::Closed) => {
                    failure.get_or_insert(Failure::ClosedThere);
                    break;
                }
                Err(_) => {
                    failure.get_or_insert(Failure::TimedOut);
                    break;
                }
            }
            deadline = deadline.max(Instant::now() + PING_TIMEOUT);
        }

        if round_trips.len() >= count {
            failure = None;
        }
        LatencySamples { identify_time, round_trips, failure }
    }

    async fn next_event(&mut self) -> ClientEvent {
        let event = match &mut self.connection {
            ClientConnection::Owned(swarm) => swarm.select_next_some().await,
            ClientConnection::Borrowed(lender) => {
                // The main node cannot ping on demand, so a request serves as the round trip.
                let sent_at = Instant::now();
                let request = Request { kind: RpcKind::FindNode, key: Key::new(self.peer.to_bytes()) };
                let response = lender.send_request(self.peer, request).await;
                return ClientEvent::RoundTrip(response.map(|_| sent_at.elapsed()));
            }
            ClientConnection::Closed => return ClientEvent::Closed,
        };

        match event {
            SwarmEvent::Behaviour(BehaviourEvent::Dht(event)) => match wire::request_outcome(event) {
                Some((id, outcome)) => ClientEvent::RequestFinished(id, outcome),
                None => ClientEvent::Other,
            },
            SwarmEvent::Behaviour(BehaviourEvent::Identify(identify::Event::Received { info, .. })) => {
                let protocols = info.protocols.iter().map(ToString::to_string).collect();
                self.identify_info = Some(IdentifyInfo { agent: info.agent_version, protocols });
                self.is_identify_pending = false;
                ClientEvent::Identified
            }
            SwarmEvent::Behaviour(BehaviourEvent::Identify(identify::Event::Error { .. })) => {
                self.is_identify_pending = false;
                ClientEvent::Other
            }
            SwarmEvent::Behaviour(BehaviourEvent::Ping(ping::Event { result, .. })) => {
                ClientEvent::RoundTrip(result.map_err(|error| classify_ping_error(&error)))
            }
            SwarmEvent::ConnectionClosed { .. } => {
                self.connection = ClientConnection::Closed;
                ClientEvent::Closed
            }
            _ => ClientEvent::Other,
        }
    }
}

impl QueryTarget {
    fn dial_opts(&self) -> DialOpts {
        if let Some(peer) = self.peer {
            return DialOpts::peer_id(peer).addresses(self.addresses.clone()).build();
        }
        // No transport supports the empty address, so the dial fails if there is no other.
        let address = self.addresses.first().cloned().unwrap_or_else(Multiaddr::empty);
        DialOpts::unknown_peer_id().address(address).build()
    }
}

impl ClientConfig {
    /// Returns the shared transport, building it on first use.
    fn shared_transport(&self) -> Result<SharedTransport<Connection>, Failure> {
        let transport = self.transport.get_or_init(|| {
            transport::build(&self.identity, &self.listen_addresses, self.link.as_ref(), &self.security)
                .map(SharedTransport::from)
                .map_err(|error| reason::from_error_chain(&error))
        });
        transport.clone()
    }
}

fn build_swarm(config: &ClientConfig, ping_support: PingSupport) -> Result<Swarm<Behaviour>, Failure> {
    let ping_config = ping::Config::new().with_interval(PING_INTERVAL).with_timeout(PING_TIMEOUT);
    let behaviour = Behaviour {
        dht: wire::outbound_behaviour(&config.protocol).map_err(|error| reason::from_error_chain(&error))?,
        identify: identify::Behaviour::new(behaviour::identify_config(&config.identity)),
        ping: (ping_support == PingSupport::Enabled).then(|| ping::Behaviour::new(ping_config)).into(),
    };

    let swarm_config =
        libp2p::swarm::Config::with_tokio_executor().with_idle_connection_timeout(IDLE_CONNECTION_TIMEOUT);
    let transport = config.shared_transport()?.boxed();
    Ok(Swarm::new(transport, behaviour, config.identity.public().to_peer_id(), swarm_config))
}

fn classify_ping_error(error: &ping::Failure) -> Failure {
    match error {
        ping::Failure::Timeout => Failure::TimedOut,
        ping::Failure::Unsupported => Failure::NoProtocol,
        ping::Failure::Other { error } => reason::from_error_chain(&**error),
    }
}
