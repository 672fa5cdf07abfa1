//! The network behaviour of a node: Kademlia (wrapped by the tap), identify, ping, AutoNAT, mDNS and connection limits.

#![expect(unreachable_code, reason = "`derive(NetworkBehaviour)` wraps events that cannot occur")]

mod autonat;
mod boxed;
mod home_label;
mod keep_alive;

use std::{io, num::NonZeroUsize, ops::Range, time::Duration};

use libp2p::{
    Multiaddr, PeerId, StreamProtocol, connection_limits,
    core::Endpoint,
    identify,
    identity::Keypair,
    kad, mdns, ping,
    swarm::{ConnectionId, NetworkBehaviour, behaviour::toggle::Toggle},
};

use super::{
    Config, host::open_files, kademlia::Kademlia, message_size::MAX_RESPONSE_SIZE, store::Store, transport::Hooks,
    upkeep::PeerKind, version_protocol, wire,
};
use crate::{
    command::ModeChoice,
    dht::{MDNS_QUERY_INTERVALS, agent},
};
use autonat::AutoNat;
use boxed::Boxed;
use keep_alive::KeepAlive;

pub(super) use autonat::{DIAL_REQUEST_PROTOCOL, DialBack};
pub(super) use home_label::HomeLabel;
pub(super) use keep_alive::KeepReason;

/// Allows for one simultaneous dial from each side, plus two spare connections.
pub(super) const MAX_CONNECTIONS_PER_PEER: u32 = 4;
/// A busy server on the public network holds about this many connections. They use a few hundred MB at most.
const MAX_CONNECTIONS: u32 = 2_000;
/// The limit on unfinished handshakes in each direction, which protects against connection floods.
const MAX_PENDING_CONNECTIONS: u32 = 512;
/// The number of kept peers is at most the open file limit divided by this value. Each peer can have up to four
/// connections.
const OPEN_FILES_DIVISOR: u64 = 8;
/// Long enough to disable kad's query timeout in practice. [`Kademlia`] enforces its own timeout instead, which does
/// not count the time during which the node is paused.
const KAD_QUERY_TIMEOUT: Duration = Duration::from_hours(24);

#[derive(NetworkBehaviour)]
pub(super) struct Behaviour {
    /// This comes first, so that no other behaviour learns of a connection that it denies.
    limits: Toggle<connection_limits::Behaviour>,
    pub(super) kad: Kademlia,
    identify: Boxed<identify::Behaviour>,
    ping: Boxed<ping::Behaviour, true>,
    pub(super) keep_alive: Toggle<KeepAlive>,
    pub(super) home_label: Toggle<HomeLabel>,
    /// Sends requests for clients that borrow one of this node's connections. It is disabled on demo nodes, which
    /// never refuse a new connection.
    pub(super) lent: Toggle<wire::Behaviour>,
    /// This is disabled on nodes without upkeep.
    pub(super) versions: Toggle<Boxed<version_protocol::Behaviour>>,
    /// This is disabled on demo nodes.
    pub(super) autonat: Toggle<AutoNat>,
    /// Only used to send mDNS queries and responses. The `peers::mdns` module reads incoming packets itself.
    mdns: Toggle<mdns::tokio::Behaviour>,
}

impl Behaviour {
    pub(super) fn new(config: &Config, hooks: Hooks) -> io::Result<Self> {
        let me = config.identity.public().to_peer_id();
        let mdns_config = mdns::Config { query_interval: draw_mdns_query_interval(), ..mdns::Config::default() };
        let mdns = config.mdns.is_on().then(|| mdns::tokio::Behaviour::new(mdns_config, me)).transpose()?;
        // The cache is disabled because it would store loopback addresses of remote peers, which would then be dialed.
        let identify = identify_config(&config.identity, config.policy.runs_upkeep.then(|| fastrand::u32(..)))
            .with_agent_version(agent::with_name(AGENT, config.name.as_deref()))
            .with_push_listen_addr_updates(true)
            .with_hide_listen_addrs(config.is_public)
            .with_cache_size(0);
        Ok(Self {
            limits: build_connection_limits(config).into(),
            home_label: hooks.gate.clone().map(HomeLabel::new).into(),
            kad: Kademlia::new(me, build_kad(config)?, config, hooks),
            identify: Boxed(identify::Behaviour::new(identify)),
            ping: Boxed(ping::Behaviour::new(ping::Config::new())),
            keep_alive: build_keep_alive(config).into(),
            lent: config
                .policy
                .limits_connections
                .then(|| wire::outbound_behaviour(&config.protocol))
                .transpose()?
                .into(),
            versions: config.policy.runs_upkeep.then(|| Boxed(version_protocol::behaviour(&config.protocol))).into(),
            autonat: (!config.policy.is_simulated).then(AutoNat::default).into(),
            mdns: mdns.into(),
        })
    }

    /// Resends the open requests to a peer that may have lost its older connections.
    pub(super) fn resend_on_newest_connection(&mut self, peer: PeerId) {
        self.kad.resend_on_newest_connection(peer);
        if let Some(lent) = self.lent.as_mut() {
            lent.resend_on_newest_connection(peer);
        }
        if let Some(Boxed(versions)) = self.versions.as_mut() {
            versions.resend_on_newest_connection(peer);
        }
    }

    /// Returns the addresses that kad knows for a peer.
    pub(super) fn known_addresses(&mut self, peer: PeerId) -> Vec<Multiaddr> {
        // The swarm calls this hook to collect addresses before a dial. No dial follows here, so any ID will do.
        let id = ConnectionId::new_unchecked(0);
        self.kad.handle_pending_outbound_connection(id, Some(peer), &[], Endpoint::Dialer).unwrap_or_default()
    }
}

const PROTOCOL_VERSION: &str = "/kadscope/1.0.0";
pub(super) const AGENT: &str = concat!("kadscope/", env!("CARGO_PKG_VERSION"));

pub(super) fn classify_peer(info: &identify::Info, config: &Config) -> PeerKind {
    if info.protocols.contains(&version_protocol::name(&config.protocol)) {
        PeerKind::Versioned
    } else {
        PeerKind::OtherProgram
    }
}

/// A regular node's protocol version ends with a number for this run, by which peers tell a restart from a reconnect.
pub(super) fn identify_config(identity: &Keypair, run: Option<u32>) -> identify::Config {
    let version = run.map_or_else(|| PROTOCOL_VERSION.to_owned(), |run| format!("{PROTOCOL_VERSION}+{run}"));
    identify::Config::new(version, identity.public()).with_agent_version(AGENT.to_owned())
}

pub(super) fn parse_run(info: &identify::Info) -> Option<u32> {
    info.protocol_version.strip_prefix(PROTOCOL_VERSION)?.strip_prefix('+')?.parse().ok()
}

fn build_connection_limits(config: &Config) -> Option<connection_limits::Behaviour> {
    let limits = connection_limits::ConnectionLimits::default()
        .with_max_established(Some(MAX_CONNECTIONS))
        .with_max_established_per_peer(Some(MAX_CONNECTIONS_PER_PEER))
        .with_max_pending_incoming(Some(MAX_PENDING_CONNECTIONS))
        .with_max_pending_outgoing(Some(MAX_PENDING_CONNECTIONS));
    config.policy.limits_connections.then(|| connection_limits::Behaviour::new(limits))
}

/// Returns the behaviour that keeps connections open, or `None` if this node closes all idle connections.
fn build_keep_alive(config: &Config) -> Option<KeepAlive> {
    let max_peers = config.policy.max_kept_peers;
    if max_peers == 0 {
        return None;
    }
    Some(KeepAlive::new(open_files::connection_budget(OPEN_FILES_DIVISOR, max_peers)))
}

fn build_kad(config: &Config) -> io::Result<kad::Behaviour<Store>> {
    let me = config.identity.public().to_peer_id();
    let k = NonZeroUsize::new(config.k).unwrap_or(kad::K_VALUE);
    let alpha = NonZeroUsize::new(config.alpha).unwrap_or(kad::ALPHA_VALUE);
    let protocol = StreamProtocol::try_from_owned(config.protocol.clone()).map_err(io::Error::other)?;

    let mut kad_config = kad::Config::new(protocol);
    kad_config
        .set_kbucket_size(k)
        .set_replication_factor(k)
        .set_parallelism(alpha)
        .disjoint_query_paths(config.disjoint_paths)
        .set_query_timeout(KAD_QUERY_TIMEOUT)
        .set_max_packet_size(MAX_RESPONSE_SIZE)
        .set_record_ttl(Some(config.record_ttl))
        .set_provider_record_ttl(Some(config.record_ttl))
        .set_publication_interval(Some(config.republish_interval))
        .set_replication_interval(Some(config.replication_interval()))
        .set_provider_publication_interval(Some(config.reprovide_interval()))
        .set_kbucket_pending_timeout(config.policy.pending_timeout)
        .set_periodic_bootstrap_interval(config.policy.bootstrap_interval);
    if config.policy.runs_upkeep {
        kad_config
            .set_publication_interval(None)
            .set_replication_interval(None)
            .set_provider_publication_interval(None);
    }

    let store = Store::new(config).map_err(io::Error::other)?;
    let mut kad = kad::Behaviour::with_config(me, store, kad_config);
    kad.set_mode(to_kad_mode(config.mode));
    Ok(kad)
}

fn draw_mdns_query_interval() -> Duration {
    let Range { start, end } = MDNS_QUERY_INTERVALS;
    start + end.saturating_sub(start).mul_f64(fastrand::f64())
}

/// Converts a mode to kad's representation, in which `None` selects the mode automatically.
pub(super) fn to_kad_mode(choice: ModeChoice) -> Option<kad::Mode> {
    match choice {
        ModeChoice::Server => Some(kad::Mode::Server),
        ModeChoice::Client => Some(kad::Mode::Client),
        ModeChoice::Auto => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nodes_do_not_query_mdns_in_step() {
        let intervals: Vec<Duration> = (0..200).map(|_| draw_mdns_query_interval()).collect();
        assert!(intervals.iter().all(|interval| MDNS_QUERY_INTERVALS.contains(interval)), "{intervals:?}");
        assert!(intervals.iter().any(|interval| interval.as_secs() < 20), "{intervals:?}");
        assert!(intervals.iter().any(|interval| interval.as_secs() >= 25), "{intervals:?}");
    }
}
