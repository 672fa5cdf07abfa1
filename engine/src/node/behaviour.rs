//! A node's protocols: Kademlia behind the tap, identify, ping and mDNS, and limits on connections.

use std::{io, num::NonZeroUsize, time::Duration};

use libp2p::{
    Multiaddr, PeerId, StreamProtocol, connection_limits,
    core::Endpoint,
    identify,
    identity::Keypair,
    kad::{self, store::MemoryStoreConfig},
    mdns, ping, request_response,
    swarm::{ConnectionId, NetworkBehaviour, behaviour::toggle::Toggle},
};

use super::{
    Config, boxed::BoxedIdentify, direct::wire, kademlia::Kademlia, keep_alive::KeepAlive,
    kept_peers::keep_alive_behaviour, message_size::MAX_READ, store::Store,
};
use crate::command::ModeChoice;

/// How often mDNS queries for peers once it has found one. With the default of five minutes, a program that starts
/// later could go unnoticed for that long, because its own query does not announce it.
const MDNS_QUERY_INTERVAL: Duration = Duration::from_secs(15);
/// Connections per peer: one from each side at the same moment, and two to spare.
const MAX_CONNECTIONS_PER_PEER: u32 = 4;
/// Connections in total: as many as a busy server on the public network holds, using a few hundred MB at most.
const MAX_CONNECTIONS: u32 = 2_000;
/// Connections still in their handshake, per direction; this bounds a flood.
const MAX_PENDING: u32 = 512;
/// Disables kad's own limit for a query. The tap has its own, which does not run while paused.
const NEVER: Duration = Duration::from_secs(24 * 60 * 60);

#[derive(NetworkBehaviour)]
pub(super) struct Behaviour {
    limits: Toggle<connection_limits::Behaviour>,
    pub(super) kad: Kademlia,
    identify: BoxedIdentify,
    ping: ping::Behaviour,
    pub(super) keep_alive: Toggle<KeepAlive>,
    /// Sends the requests of clients that borrow a connection. Demo nodes refuse none, so they have no need.
    pub(super) lent: Toggle<request_response::Behaviour<wire::Codec>>,
    /// Sends queries and responses. Incoming messages are read in `node/mdns.rs`.
    mdns: Toggle<mdns::tokio::Behaviour>,
}

impl Behaviour {
    pub(super) fn new(config: &Config) -> io::Result<Self> {
        let me = config.identity.public().to_peer_id();
        let announcing = mdns::Config { query_interval: MDNS_QUERY_INTERVAL, ..mdns::Config::default() };
        let mdns = config.mdns.then(|| mdns::tokio::Behaviour::new(announcing, me)).transpose()?;
        Ok(Self {
            limits: limits(config).into(),
            kad: Kademlia::new(me, kademlia(config)?),
            identify: BoxedIdentify::new(&config.identity),
            ping: ping::Behaviour::new(ping::Config::new()),
            keep_alive: keep_alive_behaviour(config).into(),
            lent: config.policy.limits_connections.then(|| wire::behaviour(&config.protocol)).transpose()?.into(),
            mdns: mdns.into(),
        })
    }

    /// Returns the addresses that kad knows for a peer.
    pub(super) fn known_addresses(&mut self, peer: PeerId) -> Vec<Multiaddr> {
        let id = ConnectionId::new_unchecked(0); // no dial follows: this is how the swarm asks for addresses before one
        self.kad.handle_pending_outbound_connection(id, Some(peer), &[], Endpoint::Dialer).unwrap_or_default()
    }
}

/// Returns what a node with this identity tells other peers about itself.
pub(super) fn introduction(identity: &Keypair) -> identify::Config {
    identify::Config::new("/kadscope/1.0.0".to_owned(), identity.public())
        .with_agent_version(concat!("kadscope/", env!("CARGO_PKG_VERSION")).to_owned())
}

fn limits(config: &Config) -> Option<connection_limits::Behaviour> {
    let limits = connection_limits::ConnectionLimits::default()
        .with_max_established(Some(MAX_CONNECTIONS))
        .with_max_established_per_peer(Some(MAX_CONNECTIONS_PER_PEER))
        .with_max_pending_incoming(Some(MAX_PENDING))
        .with_max_pending_outgoing(Some(MAX_PENDING));
    config.policy.limits_connections.then(|| connection_limits::Behaviour::new(limits))
}

fn kademlia(config: &Config) -> io::Result<kad::Behaviour<Store>> {
    let me = config.identity.public().to_peer_id();
    let k = NonZeroUsize::new(config.k).unwrap_or(kad::K_VALUE);
    let alpha = NonZeroUsize::new(config.alpha).unwrap_or(kad::ALPHA_VALUE);
    let protocol = StreamProtocol::try_from_owned(config.protocol.clone()).map_err(io::Error::other)?;
    let mut settings = kad::Config::new(protocol);
    settings
        .set_kbucket_size(k)
        .set_replication_factor(k)
        .set_parallelism(alpha)
        .disjoint_query_paths(config.disjoint_paths)
        .set_query_timeout(NEVER)
        .set_max_packet_size(MAX_READ)
        .set_record_ttl(Some(config.record_ttl))
        .set_provider_record_ttl(Some(config.record_ttl))
        .set_publication_interval(Some(config.republish))
        .set_replication_interval(Some(config.replicate()))
        .set_provider_publication_interval(Some(config.reprovide()))
        .set_kbucket_pending_timeout(config.policy.pending_timeout)
        .set_periodic_bootstrap_interval(config.policy.bootstraps_every);
    let store = MemoryStoreConfig {
        max_records: config.max_records,
        max_provided_keys: config.max_records,
        ..MemoryStoreConfig::default()
    };
    let mut store = Store::new(me, config.k, config.records, store);
    if let Some(data) = &config.data {
        store.keep_in(data).map_err(io::Error::other)?;
    }
    let mut kad = kad::Behaviour::with_config(me, store, settings);
    kad.set_mode(mode(config.mode));
    Ok(kad)
}

/// Converts the mode for kad.
pub(super) fn mode(choice: ModeChoice) -> Option<kad::Mode> {
    match choice {
        ModeChoice::Server => Some(kad::Mode::Server),
        ModeChoice::Client => Some(kad::Mode::Client),
        ModeChoice::Auto => None,
    }
}
