//! The configuration of a node.

use std::{
    collections::HashSet,
    fmt,
    net::IpAddr,
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use libp2p::{Multiaddr, identity::Keypair, multiaddr::Protocol};
use parking_lot::Mutex;

use super::{
    Contact, Counter, ExitControl, JoinProgress, JoinSink, Policy, SavedState, Security, StatisticsSink, SwarmKey,
    discovery::{Access, DiscoverySettings, MdnsChoice, choose_discovery},
    home::SavedHomes,
    link::PathEnd,
    transport,
};
use crate::{
    command::ModeChoice,
    data::{self, DataDir, Discovery, LockOwner, LockedDir, Network, SharedDataDir, Start},
    dht::{
        ALPHA, AddressScope, MAX_K, Mode, NodeEvent, PROTOCOL, PeerId, RECORD_TTL, REPLICATION_INTERVAL,
        REPROVIDE_INTERVAL, REPUBLISH, SessionInfo, strip_peer_id,
    },
    event::{DataWarning, Event, MdnsOffReason, SelectedNetwork, Warning},
};

/// Which records the nodes of a network accept.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum RecordRules {
    /// Accepts every record, even one that other implementations reject. Demo networks use this to show the effect of
    /// conflicting records.
    Any,
    /// Records under `/ipns/` and `/pk/` must be valid, and no peer may hold a newer version. Other keys are accepted.
    Signed,
    /// Like `Signed`, but rejects all keys outside `/ipns/` and `/pk/`.
    Ipfs,
}

/// When a request counts as slow. A lookup that has a good result does not wait for slow requests.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum SlowAfter {
    /// After much longer than this node's recent successful requests took.
    Auto,
    Fixed(Duration),
    /// Never, as in libp2p-kad.
    Off,
}

impl fmt::Display for SlowAfter {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Auto => f.write_str("auto"),
            Self::Fixed(threshold) => humantime::format_duration(*threshold).fmt(f),
            Self::Off => f.write_str("off"),
        }
    }
}

/// When a `get` fails until any peer has responded, because this node's own value may be outdated.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum PeerNeed {
    Never,
    WhileAway,
    Always,
}

/// What the user has chosen about the network of a data directory.
#[derive(Clone, Copy, Debug)]
pub struct DataOptions {
    /// The last of `--mdns` and `--no-mdns`.
    pub mdns: Option<bool>,
    /// Whether the directory may move to another network.
    pub may_move: bool,
}

/// The settings that a node is started with.
#[derive(Clone, Debug)]
#[expect(clippy::struct_excessive_bools, reason = "the settings are independent")]
pub struct Config {
    pub identity: Keypair,
    /// The file in the data directory from which `identity` was loaded.
    pub folder_identity: Option<PathBuf>,
    /// The addresses to listen on: IP addresses, or a memory port in a demo network.
    pub listen: Vec<Multiaddr>,
    /// The peers to dial at startup.
    pub peers: Vec<Multiaddr>,
    /// The entries of `peers` that are bootstrap peers of a named network. They serve many nodes, so idle connections
    /// to them are not kept open.
    pub network_peers: Vec<Multiaddr>,
    /// Whether `network_peers` come from `--bootstrap`, instead of the definition of the network.
    pub has_own_bootstrap: bool,
    /// Additional addresses to announce as external, regardless of the listen addresses.
    pub external: Vec<Multiaddr>,
    pub security: Security,
    /// The network that was selected with `--network`.
    pub network: Option<SelectedNetwork>,
    /// The name that the node tells its peers.
    pub name: Option<String>,
    /// The name of the Kademlia protocol.
    pub protocol: String,
    pub mode: ModeChoice,
    pub mdns: MdnsChoice,
    /// The bucket size and replication factor, from 1 to 20.
    pub k: usize,
    /// The maximum number of concurrent requests per lookup. Must be at least 1.
    pub alpha: usize,
    /// Whether lookups take disjoint paths (S/Kademlia).
    pub disjoint_paths: bool,
    pub slow_after: SlowAfter,
    /// How long other peers store a record. kad's default is 48 hours.
    pub record_ttl: Duration,
    /// How often this node republishes its own records. kad's default is 22 hours.
    pub republish_interval: Duration,
    /// The data directory in which this node's records and known peers persist across restarts.
    pub data: Option<SharedDataDir>,
    /// The local networks that the data directory belongs to, unless this start lifts the confinement to them.
    pub homes: SavedHomes,
    /// Warnings to emit at startup.
    pub warnings: Vec<Warning>,
    /// The limit on stored values and, separately, on keys with providers. A regular node's own records count
    /// against those of its peers, but not the reverse.
    pub max_records: usize,
    /// Whether to announce the listen addresses as external addresses.
    pub is_reachable: bool,
    /// Whether the peers are strangers on the internet, who must not learn this machine's private addresses.
    pub is_public: bool,
    pub needs_peer: PeerNeed,
    /// The records that other peers accept. This node refuses to publish any others.
    pub record_rules: RecordRules,
    /// The number of nodes in the demo network, or 0 if this is not a demo node.
    pub demo_node_count: usize,
    /// The seed of the demo network, if the user specified one.
    pub seed: Option<u64>,
    pub policy: Policy,
    /// The counter from which query IDs are allocated.
    pub query_counter: Counter,
    /// Receives statistics, whether or not an observer is attached.
    pub statistics: Option<StatisticsSink>,
    /// The initial routing table, or `None` if the node joins by bootstrapping.
    pub initial_table: Option<Vec<(PeerId, Multiaddr)>>,
    /// The state that the node saved when it went to sleep, or `None` on its first start.
    pub saved_state: Option<SavedState>,
    pub exit_control: ExitControl,
    pub join_sink: Option<JoinSink>,
    /// This node's end of the simulated links in a demo network. If it is `None`, no latency is added.
    pub link: Option<PathEnd>,
    /// The demo nodes that the user has spawned. They are offered to full buckets even if the policy says otherwise, so
    /// that a lesson can show an eviction. Each offer causes a dial, which is harmless for so few peers.
    pub spawned_peers: Option<Arc<Mutex<HashSet<PeerId>>>>,
}

/// kad's default limit on values, and on keys with providers.
const DEFAULT_MAX_RECORDS: usize = 1_024;

impl Config {
    /// Creates the configuration for a server without listen addresses or peers. The Kademlia parameters are kad's
    /// defaults.
    pub fn new(identity: Keypair) -> Self {
        Self {
            identity,
            folder_identity: None,
            listen: Vec::new(),
            peers: Vec::new(),
            network_peers: Vec::new(),
            has_own_bootstrap: false,
            external: Vec::new(),
            security: Security::default(),
            network: None,
            name: None,
            protocol: PROTOCOL.to_owned(),
            mode: ModeChoice::Server,
            mdns: MdnsChoice::Off,
            k: MAX_K,
            alpha: ALPHA,
            disjoint_paths: false,
            slow_after: SlowAfter::Off,
            record_ttl: RECORD_TTL,
            republish_interval: REPUBLISH,
            data: None,
            homes: SavedHomes::default(),
            warnings: Vec::new(),
            max_records: DEFAULT_MAX_RECORDS,
            is_reachable: true,
            is_public: false,
            needs_peer: PeerNeed::Never,
            record_rules: RecordRules::Signed,
            demo_node_count: 0,
            seed: None,
            policy: Policy::REGULAR,
            query_counter: Counter::default(),
            statistics: None,
            initial_table: None,
            spawned_peers: None,
            saved_state: None,
            exit_control: ExitControl::default(),
            join_sink: None,
            link: None,
        }
    }

    /// Sums up what has become of each of the `peers`.
    pub fn join_progress(&self, contact: impl Fn(&Multiaddr) -> Contact) -> JoinProgress {
        JoinProgress {
            named: self.named_peers().map(&contact).max(),
            network: self.network_peers.iter().map(&contact).max(),
        }
    }

    /// Returns whether mDNS may find a node of IPFS that serves the same protocol as this one.
    pub(super) fn screens_ipfs_nodes(&self) -> bool {
        self.mdns.is_on() && self.protocol == PROTOCOL && self.security.swarm_key.is_none() && !self.policy.is_simulated
    }

    /// Returns whether the node talks only to this machine and to its homes.
    pub(super) fn is_confined(&self) -> bool {
        !self.homes.homes.is_empty() || (self.mdns == MdnsChoice::OnByDefault && self.network.is_none())
    }

    fn listens_at(&self, address: &Multiaddr) -> bool {
        if !transport::is_on_this_machine(address) {
            return false;
        }
        transport::ip_address(address).is_some_and(|ip| {
            transport::resolve_unspecified(&self.listen, ip).contains(&strip_peer_id(address.clone()))
        })
    }

    pub(super) fn has_fixed_port(&self) -> bool {
        let is_fixed = |part| matches!(part, Protocol::Tcp(1..) | Protocol::Udp(1..) | Protocol::Memory(1..));
        self.listen.iter().flatten().any(is_fixed)
    }

    /// Returns whether the chosen mode makes the node a server.
    pub(super) fn is_server(&self) -> bool {
        self.mode == ModeChoice::Server || (self.mode == ModeChoice::Auto && !self.external.is_empty())
    }

    /// Returns the entries of `peers` that come from the user.
    pub(super) fn named_peers(&self) -> impl Iterator<Item = &Multiaddr> {
        self.peers.iter().filter(|address| !self.network_peers.contains(address))
    }

    /// Returns whether the node is cut off from all other processes. Such a node is configured with memory addresses
    /// only, and therefore has no other transport.
    pub(crate) fn is_isolated(&self) -> bool {
        transport::is_memory_only(&self.listen)
            && self.peers.iter().all(transport::is_memory)
            && self.external.iter().all(transport::is_memory)
            && !self.mdns.is_on()
    }

    /// Returns what decides how this node finds its peers. `mdns` is the user's choice, if any.
    pub fn discovery_settings(&self, mdns: Option<bool>) -> DiscoverySettings {
        let is_loopback = |address| AddressScope::from_address(address) == Some(AddressScope::Machine);
        DiscoverySettings {
            mdns,
            access: Access::new(self.is_public, self.security.swarm_key.is_some()),
            has_named_peers: !self.peers.is_empty(),
            is_loopback_only: self.listen.iter().all(is_loopback),
            has_external: !self.external.is_empty(),
        }
    }

    /// Opens the data directory for this node's network, and decides on mDNS with regard to it.
    ///
    /// # Errors
    /// Returns an error if the directory cannot be used, or has joined another network than this node would.
    pub fn open_data(
        &mut self,
        dir: &Path,
        owner: &LockOwner,
        options: DataOptions,
    ) -> Result<SharedDataDir, data::Error> {
        let fingerprint = self.security.swarm_key.as_ref().map(SwarmKey::fingerprint);
        let name = self.network.as_ref().map(|network| network.name.as_str());
        let mut network = Network::new(name, &self.protocol, fingerprint.as_deref());
        network.is_public = self.is_public;
        let locked = LockedDir::new(dir, owner, network)?;

        let settings = self.discovery_settings(options.mdns);
        let (mdns, mut discovery) = choose_discovery(settings, &locked.saved_discoveries());
        if options.may_move && !mdns.is_on() && locked.has_home() {
            discovery = Discovery::Named;
        }
        self.mdns = mdns;
        if settings.access == Access::Open {
            let peers: Vec<Multiaddr> = self.named_peers().filter(|peer| !self.listens_at(peer)).cloned().collect();
            let bootstrap = if self.has_own_bootstrap { &self.network_peers[..] } else { &[] };
            let has_moved = locked.admit(Start { discovery, peers: &peers, bootstrap, may_move: options.may_move })?;
            if has_moved && self.has_fixed_port() && !self.is_confined() {
                self.warnings.push(Warning::Data(DataWarning::MovedWithPort));
            }
        }
        if mdns.off_reason() == Some(MdnsOffReason::SavedNetwork) {
            self.warnings.push(Warning::Data(DataWarning::WithoutMdns));
        }

        let mut data = DataDir::open(locked, discovery)?;
        if mdns != MdnsChoice::On {
            self.homes = SavedHomes::from_entries(&data.read_homes());
        }
        if !mdns.is_on()
            && let Some(home) = self.homes.homes.last()
        {
            self.warnings.push(Warning::Data(DataWarning::Confined { subnet: home.subnet().to_string() }));
        }

        let data = Arc::new(Mutex::new(data));
        self.data = Some(data.clone());
        Ok(data)
    }

    /// Returns whether the data directory has peers from an earlier run in the same network.
    pub fn has_saved_peers(&self) -> bool {
        self.data.as_ref().is_some_and(|data| data.lock().peers_file().exists())
    }

    /// Returns when a script must not trust its own copy of a value.
    ///
    /// It expects peers if it names some, or continues in a network without mDNS. One that listens only on loopback and
    /// has never had a peer is in no network.
    pub fn peer_need_of_script(&self) -> PeerNeed {
        let is_in_network = self.has_saved_peers() || !self.discovery_settings(None).is_loopback_only;
        if !self.peers.is_empty() || (self.mdns.off_reason() == Some(MdnsOffReason::SavedNetwork) && is_in_network) {
            PeerNeed::Always
        } else if self.has_saved_peers() && self.mdns.is_on() {
            PeerNeed::WhileAway
        } else {
            PeerNeed::Never
        }
    }

    /// Returns how often records held for other peers are replicated.
    pub(super) fn replication_interval(&self) -> Duration {
        self.republish_interval.min(REPLICATION_INTERVAL)
    }

    /// Returns whether a lookup may end without its slow peers. Disjoint paths defend against liars, which can respond
    /// faster than the honest peers.
    pub(super) fn allows_early_ends(&self) -> bool {
        self.slow_after != SlowAfter::Off && !self.disjoint_paths
    }

    /// Returns how often this node's provider records are sent again.
    pub(super) fn reprovide_interval(&self) -> Duration {
        self.republish_interval.min(REPROVIDE_INTERVAL)
    }

    /// Returns the warning about another program that has this node's identity.
    pub(super) fn twin_warning(&self, at: IpAddr) -> Warning {
        let folder_identity = self.folder_identity.as_ref().map(|file| file.display().to_string());
        Warning::Twin { at: at.to_string(), folder_identity }
    }

    /// Returns the events for the settings that the session information lacks.
    pub(super) fn session_events(&self) -> Vec<Event> {
        let swarm_key = self.security.swarm_key.as_ref().map(|key| Event::SwarmKey { fingerprint: key.fingerprint() });
        let name = self.name.clone().map(|name| Event::Named { name });
        let external = (!self.external.is_empty())
            .then(|| NodeEvent::ExternalAddresses { addresses: self.external.clone() }.into());
        let network = self.network.clone().map(Event::Network);
        let rules = (self.record_rules == RecordRules::Ipfs).then_some(Event::SignedValuesOnly);
        let mdns = self.mdns.off_reason().map(|reason| Event::MdnsOff { reason });
        [swarm_key, name, external, network, rules, mdns].into_iter().flatten().collect()
    }

    /// Returns the session information that the node emits at startup.
    pub fn session_info(&self) -> SessionInfo {
        SessionInfo {
            peer: self.identity.public().to_peer_id(),
            protocol: self.protocol.clone(),
            k: self.k,
            alpha: self.alpha,
            mode: if self.mode == ModeChoice::Server { Mode::Server } else { Mode::Client },
            nodes: self.demo_node_count,
            mdns: self.mdns.is_on(),
            disjoint_paths: self.disjoint_paths,
            record_ttl: self.record_ttl,
            republish: self.republish_interval,
            program: None,
            seed: self.seed,
            up: None,
            started: None,
            bits: None,
        }
    }
}
