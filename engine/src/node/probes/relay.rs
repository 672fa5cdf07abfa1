//! A connection to a relay, which clients share to open circuits.
//!
//! The connection has a swarm of its own, so a client never mistakes the relay's events for those of its peer.

use std::{
    sync::atomic::{AtomicBool, Ordering},
    time::Duration,
};

use futures::StreamExt as _;
use kadscope_tap::reason;
use libp2p::{
    Swarm,
    identity::Keypair,
    swarm::{self, SwarmEvent, dial_opts::DialOpts},
};
use tokio::{task::JoinSet, time::Instant};

use super::target::RelayRoute;
use crate::{
    dht::{Failure, Multiaddr, strip_peer_id},
    node::transport::{self, Connection, Security, SharedTransport, Transport},
};

/// The connection is closed by dropping it, so this only has to outlast the pauses between circuits.
const IDLE_TIMEOUT: Duration = Duration::from_secs(60);

/// An open connection to a relay. Dropping it ends all of its circuits.
pub(super) struct RelayConnection {
    /// The address at which the relay was reached.
    pub(super) address: Multiaddr,
    pub(super) connect_time: Duration,
    /// The transport that dials through this relay.
    pub(super) circuits: SharedTransport<Connection>,
    /// Set once a circuit has timed out. libp2p cannot withdraw the request, which keeps counting towards the limits of
    /// both sides.
    is_clogged: AtomicBool,
    /// The task that polls the swarm.
    _task: JoinSet<()>,
}

impl RelayConnection {
    /// Dials the relay at all of its addresses. Left to itself, libp2p would try only the first one.
    pub(super) async fn open(
        transport: Transport,
        identity: &Keypair,
        security: &Security,
        route: &RelayRoute,
    ) -> Result<Self, Failure> {
        let (circuits, behaviour) =
            transport::build_circuit_transport(identity, security).map_err(|error| reason::from_error_chain(&error))?;
        let circuits = SharedTransport::from(circuits);
        let config = swarm::Config::with_tokio_executor().with_idle_connection_timeout(IDLE_TIMEOUT);
        let mut swarm = Box::new(Swarm::new(transport, behaviour, identity.public().to_peer_id(), config));

        let started_at = Instant::now();
        let opts = DialOpts::peer_id(route.relay).addresses(route.addresses.iter().cloned().collect()).build();
        swarm.dial(opts).map_err(|error| reason::from_dial_error(&error))?;
        let address = loop {
            match swarm.select_next_some().await {
                SwarmEvent::ConnectionEstablished { endpoint, .. } => break endpoint.get_remote_address().clone(),
                SwarmEvent::OutgoingConnectionError { error, .. } => return Err(reason::from_dial_error(&error)),
                _ => {}
            }
        };

        let mut task = JoinSet::new();
        let kept_transport = circuits.clone();
        task.spawn(async move {
            // The behaviour must not be polled without its transport.
            let _transport = kept_transport;
            while swarm.next().await.is_some() {}
        });
        Ok(Self {
            address: strip_peer_id(address),
            connect_time: started_at.elapsed(),
            circuits,
            is_clogged: AtomicBool::new(false),
            _task: task,
        })
    }

    pub(super) fn is_clogged(&self) -> bool {
        self.is_clogged.load(Ordering::Relaxed)
    }

    pub(super) fn mark_as_clogged(&self) {
        self.is_clogged.store(true, Ordering::Relaxed);
    }
}
