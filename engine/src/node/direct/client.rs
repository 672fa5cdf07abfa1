//! A small node that queries one peer. It has its own identity, outbound requests, identify and ping, but no kad. So
//! neither it nor the peer enters the other's routing table; and a response, which always leaves out the requester, can
//! include the main node.
//!
//! `ping`, `ask`, `table`, `copies` and each visit of a crawl use one. If the peer refuses a second connection from this
//! machine, the client borrows that of the main node.

use std::{
    io,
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

use super::{
    lending::Lender,
    wire::{self, Codec, Request, Response},
};
use crate::{
    dht::{Failure, IDENTIFY_TIMEOUT, Key, Multiaddr, PeerId, RpcKind, without_peer},
    node::{
        behaviour,
        link::PathEnd,
        timing::within,
        transport::{self, Connection, Shared},
    },
};

/// The time limit for a response, as in kad.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(10);
/// The pause between round trips.
const PING_INTERVAL: Duration = Duration::from_millis(100);
/// The time limit for one round trip.
const ROUND_TRIP: Duration = Duration::from_secs(5);
/// The pause before a second try if a peer resets the connection: js-libp2p accepts five per second from one host.
const RETRY_DELAY: Duration = Duration::from_secs(1);
/// How long a connection stays open without requests.
const IDLE: Duration = Duration::from_secs(60);
/// The time limit for closing a connection.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(5);

/// The settings of a client.
#[derive(Clone)]
pub(in crate::node) struct Setup {
    /// A throw-away identity.
    pub(in crate::node) identity: Keypair,
    /// Where the main node listens, which decides which transports are needed.
    pub(in crate::node) listen: Vec<Multiaddr>,
    /// The main node's link in a demo network.
    pub(in crate::node) link: Option<PathEnd>,
    pub(in crate::node) tls: Option<libp2p::websocket::tls::Config>,
    /// The name of the Kademlia protocol.
    pub(in crate::node) protocol: String,
    pub(in crate::node) lender: Lender,
    /// Made at the first dial, for all clients with these settings: it takes keys, certificates and name servers.
    pub(in crate::node) transport: Arc<OnceLock<Result<Shared<Connection>, Failure>>>,
}

/// The peer to query, and its possible addresses.
#[derive(Clone, Debug)]
pub(in crate::node) struct Target {
    /// If none, any peer at the address is accepted.
    pub(in crate::node) peer: Option<PeerId>,
    pub(in crate::node) addresses: Vec<Multiaddr>,
}

/// What a peer reports of itself.
#[derive(Clone, Debug)]
pub(in crate::node) struct Identified {
    pub(in crate::node) agent: String,
    pub(in crate::node) protocols: Vec<String>,
}

#[derive(NetworkBehaviour)]
struct Behaviour {
    dht: request_response::Behaviour<Codec>,
    identify: identify::Behaviour,
    ping: Toggle<ping::Behaviour>,
}

/// A connected client.
pub(in crate::node) struct Client {
    link: Link,
    /// The connected peer, and where it was reached.
    pub(in crate::node) peer: PeerId,
    pub(in crate::node) address: Multiaddr,
    /// How long transport and handshake took; none if the connection is borrowed.
    pub(in crate::node) connect: Option<Duration>,
    identified: Option<Identified>,
    /// Whether the peer may still identify itself.
    may_identify: bool,
}

enum Link {
    Own(Box<Swarm<Behaviour>>),
    Borrowed(Lender),
    Closed,
}

/// An event of the client.
enum Heard {
    Outcome(OutboundRequestId, Result<Response, Failure>),
    Identified,
    RoundTrip(Result<Duration, Failure>),
    Closed,
    Other,
}

impl Client {
    /// Connects within a time limit for all addresses together. If the connection is reset, tries once more after a pause,
    /// and then borrows one.
    pub(in crate::node) async fn connect(
        setup: &Setup,
        target: &Target,
        pings: bool,
        limit: Duration,
    ) -> Result<Self, Failure> {
        for pause in [Some(RETRY_DELAY), None] {
            match (within(limit, Self::dial(setup, target, pings)).await.unwrap_or(Err(Failure::TimedOut)), pause) {
                (Err(Failure::ClosedThere), Some(pause)) => sleep(pause).await,
                (Err(Failure::ClosedThere), None) => {}
                (connected, _) => return connected,
            }
        }
        let peer = target.peer.ok_or(Failure::ClosedThere)?;
        let (address, identified) = setup.lender.connection(peer).await.ok_or(Failure::ClosedThere)?;
        Ok(Self {
            link: Link::Borrowed(setup.lender.clone()),
            peer,
            address,
            connect: None,
            identified,
            may_identify: false,
        })
    }

    async fn dial(setup: &Setup, target: &Target, pings: bool) -> Result<Self, Failure> {
        let mut swarm = Box::new(swarm(setup, pings)?);
        let begun = Instant::now();
        swarm.dial(target.opts()).map_err(|error| reason::of_dial(&error))?;
        loop {
            match swarm.select_next_some().await {
                SwarmEvent::ConnectionEstablished { peer_id: peer, endpoint, .. } => {
                    let (link, connect) = (Link::Own(swarm), Some(begun.elapsed()));
                    let address = without_peer(endpoint.get_remote_address().clone());
                    return Ok(Self { link, peer, address, connect, identified: None, may_identify: true });
                }
                SwarmEvent::OutgoingConnectionError { error, .. } => return Err(reason::of_dial(&error)),
                _ => {}
            }
        }
    }

    /// Sends a request and waits for the response.
    pub(in crate::node) async fn ask(&mut self, kind: RpcKind, key: Key) -> Result<Response, Failure> {
        let response = async {
            let id = match &mut self.link {
                Link::Own(swarm) => swarm.behaviour_mut().dht.send_request(&self.peer, Request { kind, key }),
                Link::Borrowed(lender) => return lender.ask(self.peer, Request { kind, key }).await,
                Link::Closed => return Err(Failure::ClosedThere),
            };
            loop {
                match self.next().await {
                    Heard::Outcome(of, outcome) if of == id => return outcome,
                    Heard::Closed => return Err(Failure::ClosedThere),
                    _ => {}
                }
            }
        };
        within(RESPONSE_TIMEOUT, response).await.unwrap_or(Err(Failure::TimedOut))
    }

    /// Waits until the peer has identified itself, or will not.
    pub(in crate::node) async fn identified(&mut self) -> Option<Identified> {
        while self.may_identify && !matches!(self.next().await, Heard::Closed) {}
        self.identified.clone()
    }

    /// Closes its own connection in good order.
    pub(in crate::node) async fn close(mut self) {
        if let Link::Own(swarm) = &mut self.link
            && swarm.disconnect_peer_id(self.peer).is_ok()
        {
            within(CLOSE_TIMEOUT, async { while !matches!(self.next().await, Heard::Closed) {} }).await;
        }
    }

    /// Waits until the peer has identified itself, and measures `count` round trips. Returns how long identify took
    /// (none if it never came), the round trips, and why there are fewer than `count`.
    pub(in crate::node) async fn measure(
        &mut self,
        count: usize,
    ) -> (Option<Duration>, Vec<Duration>, Option<Failure>) {
        let begun = Instant::now();
        let (mut identify, mut all, mut failure) = (None, Vec::with_capacity(count), None);
        let mut end = begun + IDENTIFY_TIMEOUT;
        while self.may_identify || all.len() < count && failure.is_none() {
            match timeout_at(end, self.next()).await {
                Ok(Heard::Identified) => _ = identify.get_or_insert(begun.elapsed()),
                Ok(Heard::RoundTrip(Ok(rtt))) if all.len() < count => all.push(rtt),
                Ok(Heard::RoundTrip(Err(why))) if failure.is_none() => failure = Some(why),
                Ok(Heard::RoundTrip(_) | Heard::Outcome(..) | Heard::Other) => continue,
                ended @ (Ok(Heard::Closed) | Err(_)) => {
                    failure.get_or_insert(if ended.is_ok() { Failure::ClosedThere } else { Failure::TimedOut });
                    break;
                }
            }
            end = end.max(Instant::now() + ROUND_TRIP);
        }
        let failure = failure.filter(|_| all.len() < count);
        (identify, all, failure)
    }

    /// Waits for the next event. The main node sends no ping on demand, so on its connection a request is the round trip.
    async fn next(&mut self) -> Heard {
        let event = match &mut self.link {
            Link::Own(swarm) => swarm.select_next_some().await,
            Link::Borrowed(lender) => {
                let (sent, key) = (Instant::now(), Key::new(self.peer.to_bytes()));
                let response = lender.ask(self.peer, Request { kind: RpcKind::FindNode, key }).await;
                return Heard::RoundTrip(response.map(|_| sent.elapsed()));
            }
            Link::Closed => return Heard::Closed,
        };
        match event {
            SwarmEvent::Behaviour(BehaviourEvent::Dht(event)) => {
                wire::outcome(event).map_or(Heard::Other, |(id, outcome)| Heard::Outcome(id, outcome))
            }
            SwarmEvent::Behaviour(BehaviourEvent::Identify(identify::Event::Received { info, .. })) => {
                let protocols = info.protocols.iter().map(ToString::to_string).collect();
                self.identified = Some(Identified { agent: info.agent_version, protocols });
                self.may_identify = false;
                Heard::Identified
            }
            SwarmEvent::Behaviour(BehaviourEvent::Identify(identify::Event::Error { .. })) => {
                self.may_identify = false;
                Heard::Other
            }
            SwarmEvent::Behaviour(BehaviourEvent::Ping(ping::Event { result, .. })) => {
                Heard::RoundTrip(result.map_err(|error| of_ping(&error)))
            }
            SwarmEvent::ConnectionClosed { .. } => {
                self.link = Link::Closed;
                Heard::Closed
            }
            _ => Heard::Other,
        }
    }
}

impl Target {
    fn opts(&self) -> DialOpts {
        match (self.peer, self.addresses.first()) {
            (Some(peer), _) => DialOpts::peer_id(peer).addresses(self.addresses.clone()).build(),
            (None, Some(address)) => DialOpts::unknown_peer_id().address(address.clone()).build(),
            (None, None) => DialOpts::unknown_peer_id().address(Multiaddr::empty()).build(), // this dial is refused
        }
    }
}

fn swarm(setup: &Setup, pings: bool) -> Result<Swarm<Behaviour>, Failure> {
    let Setup { identity, listen, link, tls, protocol, transport, .. } = setup;
    let failure = |error: io::Error| reason::of_chain(&error);
    let new = || transport::new(identity, listen, link.as_ref(), tls.as_ref()).map(Shared::from).map_err(failure);
    let ping = || ping::Behaviour::new(ping::Config::new().with_interval(PING_INTERVAL).with_timeout(ROUND_TRIP));
    let behaviour = Behaviour {
        dht: wire::behaviour(protocol).map_err(failure)?,
        identify: identify::Behaviour::new(behaviour::introduction(identity)),
        ping: pings.then(ping).into(),
    };
    let settings = libp2p::swarm::Config::with_tokio_executor().with_idle_connection_timeout(IDLE);
    Ok(Swarm::new(transport.get_or_init(new).clone()?.boxed(), behaviour, identity.public().to_peer_id(), settings))
}

fn of_ping(error: &ping::Failure) -> Failure {
    match error {
        ping::Failure::Timeout => Failure::TimedOut,
        ping::Failure::Unsupported => Failure::NoProtocol,
        ping::Failure::Other { error } => reason::of_chain(&**error),
    }
}
