//! The options for a node or a demo network, and their conversion into a session configuration.

use std::{
    net::{IpAddr, Ipv6Addr, SocketAddr, UdpSocket},
    path::PathBuf,
    time::Duration,
};

use clap::{
    Args, CommandFactory as _,
    builder::{PossibleValuesParser, TypedValueParser},
    error::ErrorKind,
};
use libp2p::{identity::Keypair, multiaddr::Protocol};

use super::{
    Arguments,
    config::ConfigFile,
    help,
    networks::NamedNetwork,
    peers::{PeerList, parse_peers},
    swarm_key,
    values::{
        MODES, parse_bucket_size, parse_dialable_address, parse_duration, parse_duration_or_zero, parse_listen_address,
        parse_metrics_address, parse_protocol, parse_size, parse_slow_after, path_parser,
    },
};
use crate::{certificate::CertificateFiles, identity, lifecycle::Error, stderr::print_message};
use kadscope_engine::{
    command::ModeChoice,
    data::LockOwner,
    demo::{self, ChosenIds, IdsError},
    dht::{MAX_K, Multiaddr, agent},
    event::{SelectedNetwork, Warning},
    format::{escape_unsafe_chars, find_similar},
    node::{self, MdnsChoice, SlowAfter, discovery::choose_discovery, lan_address},
    session,
};

/// The default listen addresses: any free port on all IPv4 interfaces.
pub(super) const DEFAULT_LISTEN_IPV4: [&str; 2] = ["/ip4/0.0.0.0/tcp/0", "/ip4/0.0.0.0/udp/0/quic-v1"];

/// The additional default listen addresses on machines that support IPv6.
pub(super) const DEFAULT_LISTEN_IPV6: [&str; 2] = ["/ip6/::/tcp/0", "/ip6/::/udp/0/quic-v1"];

/// With fewer than about 100 nodes, every node knows all others and lookups are trivial.
pub(super) const DEFAULT_NODE_COUNT: usize = 200;
/// This one-way latency is high enough to follow a lookup by eye.
const WATCHED_LATENCY: Duration = Duration::from_millis(150);
/// The seed of a lesson that has none, so that its page shows the same network each time it is saved.
const PAGE_SEED: u64 = 7;

/// The value of k in the guided tour. It is small enough that each step of a lookup can show its nodes by name.
pub(super) const TOUR_K: usize = 4;
/// In the network with this seed, each lookup of the tour takes three hops that get closer to the key.
pub(super) const TOUR_SEED: u64 = 43;
/// The default seed with `--ids`, so that a whole class sees the same routing tables.
const IDS_SEED: u64 = 1;

/// The value of alpha on the built-in public networks, which is that of the specification and of Kubo. Many of their
/// peers are unreachable, and each takes up one of a lookup's slots for ten seconds.
const PUBLIC_ALPHA: usize = 10;

/// How long `inspect` keeps idle connections open.
///
/// A node only notices at once that a peer has stopped if they are connected. The timeout is longer than the five
/// minutes between automatic bootstraps, so their traffic keeps the connections open.
const INSPECT_IDLE_TIMEOUT: Duration = Duration::from_mins(10);

/// A shorter `--republish` is raised to this. libp2p-kad panics if an interval is over as soon as it has begun.
const MIN_REPUBLISH_INTERVAL: Duration = Duration::from_millis(100);

#[derive(Clone, Debug, Default, Args)]
pub(super) struct Options {
    /// Address to listen on (repeatable) [default: a free TCP port and a free QUIC port; none for demo and inspect]
    #[arg(long, value_name = "MULTIADDR", value_parser = parse_listen_address)]
    #[arg(help_heading = help::NETWORK)]
    pub(super) listen: Vec<Multiaddr>,
    /// Peers to connect to at startup, also as HOST:PORT: a comma-separated list, or a file with one address per line (repeatable)
    #[arg(long, value_name = "MULTIADDR|@FILE", value_parser = parse_peers)]
    #[arg(help_heading = help::NETWORK)]
    pub(super) peer: Vec<PeerList>,
    /// Address to advertise, also as HOST:PORT, such as a port forwarded by your router (repeatable)
    #[arg(long, value_name = "MULTIADDR", value_parser = parse_dialable_address)]
    #[arg(help_heading = help::NETWORK)]
    pub(super) external: Vec<Multiaddr>,
    /// PEM file with certificates to trust for secure WebSocket (repeatable). To listen on /wss, one of the files must
    /// contain a private key
    #[arg(long, value_name = "FILE", value_parser = path_parser())]
    #[arg(help_heading = help::NETWORK)]
    pub(super) certificate: Vec<PathBuf>,
    /// The files in `certificate`, once they have been loaded.
    #[arg(skip)]
    pub(super) certificate_files: CertificateFiles,
    /// Join a private network using the pre-shared key in FILE, such as Kubo's swarm.key. Disables QUIC
    #[arg(long, value_name = "FILE", value_parser = path_parser())]
    #[arg(help_heading = help::NETWORK)]
    pub(super) swarm_key: Option<PathBuf>,
    /// The key in the file `swarm_key`, once it has been loaded.
    #[arg(skip)]
    loaded_swarm_key: Option<node::SwarmKey>,
    /// Join a network by name, such as ipfs, filecoin or one defined in the configuration file. Omit NAME to list the
    /// networks
    #[arg(long, value_name = "NAME", num_args = 0..=1, help_heading = help::NETWORK)]
    #[expect(clippy::option_option, reason = "the option may be passed without a value")]
    pub(super) network: Option<Option<String>>,
    /// The network that `network` names, once it has been looked up.
    #[arg(skip)]
    pub(super) resolved_network: Option<NamedNetwork>,
    /// Bootstrap peers to use instead of the defaults for --network, in the same forms as for --peer (repeatable)
    #[arg(long, value_name = "MULTIADDR|@FILE", value_parser = parse_peers)]
    #[arg(help_heading = help::NETWORK)]
    pub(super) bootstrap: Vec<PeerList>,
    /// Kademlia protocol name [default: /ipfs/kad/1.0.0]
    #[arg(long, value_name = "NAME", value_parser = parse_protocol)]
    #[arg(help_heading = help::NETWORK)]
    pub(super) protocol: Option<String>,
    /// Kademlia mode. A server responds to requests, while a client only sends them. In auto mode, the node is a
    /// server only if --external is set [default: server; client for inspect, for public networks, and for a script
    /// without --listen, --data or `wait`]
    #[arg(long, value_parser = PossibleValuesParser::new(MODES).try_map(|word| word.parse::<ModeChoice>()))]
    #[arg(help_heading = help::NETWORK)]
    pub(super) mode: Option<ModeChoice>,
    #[command(flatten)]
    pub(super) mdns: MdnsFlags,
    /// Name that other kadscope nodes show beside this node's ID, up to 16 characters
    #[arg(long, value_name = "NAME", value_parser = agent::parse_name, help_heading = help::IDENTITY)]
    pub(super) name: Option<String>,
    /// Load the node's private key from FILE, creating the file if it does not exist
    #[arg(long, value_name = "FILE", value_parser = path_parser())]
    #[arg(help_heading = help::IDENTITY)]
    pub(super) identity: Option<PathBuf>,
    /// Data directory in which to save the node's identity, records and known peers across restarts
    #[arg(long, value_name = "DIR", value_parser = path_parser())]
    #[arg(help_heading = help::IDENTITY)]
    pub(super) data: Option<PathBuf>,
    /// Let the data directory move to another network, which then gets its values. Without this, such a start is refused
    #[arg(long, help_heading = help::IDENTITY)]
    pub(super) move_data: bool,
    /// Bucket size and replication factor [default: 20, or 4 in the tour and lessons]
    #[arg(long, value_name = "1..20", value_parser = parse_bucket_size)]
    #[arg(help_heading = help::KADEMLIA)]
    pub(super) k: Option<usize>,
    /// Number of concurrent requests per lookup [default: 3, or 10 on public networks; at most k]
    #[arg(long, value_name = "N", help_heading = help::KADEMLIA)]
    pub(super) alpha: Option<usize>,
    /// Use disjoint paths for lookups (S/Kademlia)
    #[arg(long, help_heading = help::KADEMLIA)]
    pub(super) disjoint_paths: bool,
    /// When a request counts as slow. Once it has a good result, a query does not wait for slow peers
    /// [default: auto, or off in demo networks]
    #[arg(long, value_name = "auto|DUR|off", value_parser = parse_slow_after)]
    #[arg(help_heading = help::KADEMLIA)]
    pub(super) slow_after: Option<SlowAfter>,
    /// Time to live for values, and for the provider records that this node holds, e.g. 90s or 5m [default: 48h]
    #[arg(long, value_name = "DUR", value_parser = parse_duration)]
    #[arg(help_heading = help::KADEMLIA)]
    pub(super) record_ttl: Option<Duration>,
    /// How often to republish the node's own records. The minimum is 100ms [default: 22h for values, 12h for
    /// provider records]
    #[arg(long, value_name = "DUR", value_parser = parse_duration)]
    #[arg(help_heading = help::KADEMLIA)]
    pub(super) republish: Option<Duration>,
    /// Number of values at which a node refuses those of peers. It may still put as many of its own. The same limit
    /// applies to keys with provider records [default: 1024]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..))]
    #[arg(help_heading = help::KADEMLIA)]
    pub(super) max_records: Option<u32>,
    /// Record events to FILE for playback with `kadscope replay`
    #[arg(long, value_name = "FILE", value_parser = path_parser())]
    #[arg(help_heading = help::RECORDING)]
    pub(super) record: Option<PathBuf>,
    /// Limit the recording to SIZE, e.g. 500MB or 1GB. Older events are rotated to FILE.1 and eventually deleted
    #[arg(long, value_name = "SIZE", value_parser = parse_size)]
    #[arg(help_heading = help::RECORDING)]
    pub(super) record_max: Option<u64>,
    /// Serve Prometheus metrics on ADDR (IP:PORT). Pass only a port, e.g. 9464, to listen on localhost
    #[arg(long, value_name = "ADDR", value_parser = parse_metrics_address)]
    #[arg(help_heading = help::RECORDING)]
    pub(super) metrics: Option<SocketAddr>,
    /// Log kadscope's decisions and libp2p's messages to FILE. Set `KADSCOPE_LOG` to choose the level, e.g. debug
    #[arg(long, value_name = "FILE", value_parser = path_parser())]
    #[arg(help_heading = help::RECORDING)]
    pub(super) log: Option<PathBuf>,
}

/// Two flags for one choice. Unlike other flags, they are not off by default, so `=false` chooses the opposite.
#[derive(Clone, Copy, Debug, Default, Args)]
pub(super) struct MdnsFlags {
    /// Discover peers on the local network with mDNS, and admit other networks too, which merges them [default: on
    /// for the local network alone, unless the node has named peers or --external, or listens only on loopback]
    #[arg(long, overrides_with = "no_mdns", help_heading = help::NETWORK)]
    #[arg(value_name = "BOOL", num_args = 0..=1, require_equals = true, default_missing_value = "true", hide_possible_values = true)]
    mdns: Option<bool>,
    /// Disable mDNS, and admit peers from any network
    #[arg(long, help_heading = help::NETWORK)]
    #[arg(value_name = "BOOL", num_args = 0..=1, require_equals = true, default_missing_value = "true", hide_possible_values = true)]
    no_mdns: Option<bool>,
}

impl MdnsFlags {
    /// Returns what the last of the flags says.
    pub(super) fn choice(self) -> Option<bool> {
        self.mdns.or(self.no_mdns.map(|is_off| !is_off))
    }

    /// Returns whether the last flag is `--mdns`. Where mDNS is off by design, `--no-mdns=false` does not ask for it.
    pub(super) fn is_requested(self) -> bool {
        self.mdns == Some(true)
    }
}

/// How a demo network is made.
#[derive(Clone, Debug, Default, Args)]
#[expect(clippy::struct_excessive_bools, reason = "the flags are independent of each other")]
pub(super) struct DemoOptions {
    /// Start one node for each of these IDs of 2 to 8 bits, such as 0001,0100,0111. You are the first
    #[arg(long, value_name = "ID,…", help_heading = help::DEMO_NETWORK)]
    pub(super) ids: Option<String>,
    /// Width of the IDs, so that --ids can be decimal or hex
    #[arg(long, value_name = "N", requires = "ids", help_heading = help::DEMO_NETWORK)]
    pub(super) bits: Option<u16>,
    /// Random seed, for a reproducible network. With a seed, the tour no longer lowers k to 4; pass --k 4 for that
    #[arg(long, value_name = "N", help_heading = help::DEMO_NETWORK)]
    pub(super) seed: Option<u64>,
    /// One-way latency between nodes [default: 150ms for demo, 0 for run]
    #[arg(long, value_name = "DUR", value_parser = parse_duration_or_zero)]
    #[arg(help_heading = help::DEMO_NETWORK)]
    pub(super) latency: Option<Duration>,
    /// Bootstrap the nodes one at a time, so you can watch the network form
    #[arg(long, help_heading = help::DEMO_NETWORK)]
    pub(super) join: bool,
    /// Start and bootstrap every node with libp2p's default settings (up to 300 nodes)
    #[arg(long, help_heading = help::DEMO_NETWORK)]
    pub(super) plain: bool,
    /// Listen for TCP connections on ADDR so that other machines can join [default: this machine's LAN or public
    /// address]
    #[arg(long, value_name = "ADDR", num_args = 0..=1, require_equals = true)]
    #[arg(help_heading = help::DEMO_NETWORK)]
    #[expect(clippy::option_option, reason = "the option may be passed without a value")]
    pub(super) tcp: Option<Option<IpAddr>>,
    /// Whether the command starts a demo network.
    #[arg(skip)]
    pub(super) is_requested: bool,
    #[arg(skip)]
    pub(super) nodes: Option<usize>,
    /// Whether the tour chooses k and the seed.
    #[arg(skip)]
    pub(super) is_tour_network: bool,
}

impl DemoOptions {
    pub(super) fn for_watching(self) -> Self {
        Self { latency: self.latency.or(Some(WATCHED_LATENCY)), ..self }
    }

    pub(super) fn for_page(self) -> Self {
        Self { seed: self.seed.or(Some(PAGE_SEED)), ..self.for_watching() }
    }

    /// Returns whether any option is set. `--bits` needs no check, because it requires `--ids`.
    pub(super) fn is_any_set(&self) -> bool {
        self.ids.is_some()
            || self.seed.is_some()
            || self.latency.is_some()
            || self.join
            || self.plain
            || self.tcp.is_some()
    }

    pub(super) fn chosen_ids(&self) -> Result<Option<ChosenIds>, IdsError> {
        self.ids.as_deref().map(|list| ChosenIds::parse(list, self.bits)).transpose()
    }

    pub(super) fn node_count(&self) -> usize {
        self.chosen_ids().ok().flatten().map(|chosen| chosen.ids().len()).or(self.nodes).unwrap_or(DEFAULT_NODE_COUNT)
    }

    /// Merges two sets of options. Values in `overrides` take precedence.
    pub(super) fn merge(self, overrides: &Self) -> Self {
        Self {
            bits: if overrides.ids.is_some() { overrides.bits } else { self.bits },
            ids: overrides.ids.clone().or(self.ids),
            seed: overrides.seed.or(self.seed),
            latency: overrides.latency.or(self.latency),
            join: overrides.join || self.join,
            plain: overrides.plain || self.plain,
            tcp: overrides.tcp.or(self.tcp),
            is_requested: overrides.is_requested || self.is_requested,
            nodes: if overrides.ids.is_some() { overrides.nodes } else { overrides.nodes.or(self.nodes) },
            ..self
        }
    }
}

impl Options {
    /// Merges two sets of options. Lists are concatenated; for other options, `overrides` takes precedence.
    pub(super) fn merge(mut self, overrides: Self) -> Self {
        self.listen.extend(overrides.listen);
        self.peer.extend(overrides.peer);
        self.bootstrap.extend(overrides.bootstrap);
        self.external.extend(overrides.external);
        self.certificate.extend(overrides.certificate);

        Self {
            swarm_key: overrides.swarm_key.or(self.swarm_key),
            network: overrides.network.or(self.network),
            protocol: overrides.protocol.or(self.protocol),
            mode: overrides.mode.or(self.mode),
            mdns: if overrides.mdns.choice().is_some() { overrides.mdns } else { self.mdns },
            name: overrides.name.or(self.name),
            identity: overrides.identity.or(self.identity),
            data: overrides.data.or(self.data),
            move_data: overrides.move_data || self.move_data,
            k: overrides.k.or(self.k),
            alpha: overrides.alpha.or(self.alpha),
            disjoint_paths: overrides.disjoint_paths || self.disjoint_paths,
            slow_after: overrides.slow_after.or(self.slow_after),
            record_ttl: overrides.record_ttl.or(self.record_ttl),
            republish: overrides.republish.or(self.republish),
            max_records: overrides.max_records.or(self.max_records),
            record: overrides.record.or(self.record),
            record_max: overrides.record_max.or(self.record_max),
            metrics: overrides.metrics.or(self.metrics),
            log: overrides.log.or(self.log),
            ..self
        }
    }

    /// Adds the options of a script's shebang line, which have a lower precedence.
    ///
    /// Certificates are replaced as a whole, because a node can have only one private key.
    pub(super) fn with_shebang(self, mut shebang: Self) -> Self {
        if !self.certificate.is_empty() {
            shebang.certificate.clear();
        }
        shebang.merge(self)
    }

    /// Returns whether any option selects a real network, or this node's address or identity in one.
    pub(super) fn has_network_options(&self) -> bool {
        let has_addresses = !self.listen.is_empty() || !self.peer.is_empty() || !self.bootstrap.is_empty();
        let has_network = self.network.is_some() || self.protocol.is_some() || self.swarm_key.is_some();
        let has_identity = self.identity.is_some() || self.data.is_some();
        has_addresses || has_network || has_identity || self.mdns.choice().is_some()
    }

    /// Loads the files that `--certificate` names, if any.
    pub(super) fn load_certificates(&mut self) -> Result<(), clap::Error> {
        self.certificate_files = CertificateFiles::load(self.certificate.clone())
            .map_err(|message| Arguments::command().error(ErrorKind::Io, format!("--certificate {message}")))?;
        Ok(())
    }

    /// Uses the swarm key that the configuration file has for the selected network, unless an option names another.
    ///
    /// With either key, a network that the file defines is private, even if it has the name of a public one.
    pub(super) fn inherit_swarm_key(&mut self, config: &ConfigFile) {
        let Some(network) = &mut self.resolved_network else { return };
        if self.swarm_key.is_none() {
            self.swarm_key.clone_from(&network.swarm_key);
        } else if let Some(private) = config.own_network(&network.name) {
            *network = private;
        }
    }

    /// Loads the file that `--swarm-key` names, if any.
    pub(super) fn load_swarm_key(&mut self) -> Result<(), clap::Error> {
        let Some(path) = &self.swarm_key else { return Ok(()) };

        if !path.exists() && swarm_key::contains_key(&path.to_string_lossy()) {
            return Err(swarm_key::pasted_key_error());
        }

        let key = swarm_key::load(path).map_err(|reason| {
            let name = escape_unsafe_chars(&path.display().to_string());
            Arguments::command().error(ErrorKind::Io, format!("--swarm-key {name}: {reason}"))
        })?;
        self.loaded_swarm_key = Some(key);
        Ok(())
    }

    /// Looks up the network that `--network` names, if any.
    pub(super) fn resolve_network(&mut self, networks: &[NamedNetwork]) -> Result<(), clap::Error> {
        let Some(Some(name)) = &self.network else { return Ok(()) };

        self.resolved_network = networks.iter().find(|network| network.name == *name).cloned();
        if self.resolved_network.is_none() {
            return Err(unknown_network_error(name, networks));
        }
        Ok(())
    }

    /// Opens the data folder on behalf of `user` and loads the identity file. Both are created if they do not exist.
    pub(super) fn into_node_session(self, user: &LockOwner) -> Result<session::Config, Error> {
        let folder = self.data.clone();
        let key_path = self.identity.clone();
        let options = node::DataOptions { mdns: self.mdns.choice(), may_move: self.move_data };
        let mut node = self.into_node_config(Keypair::generate_ed25519());
        let data = folder.map(|folder| node.open_data(&folder, user, options)).transpose()?;

        if key_path.is_none() {
            node.folder_identity = data.map(|data| data.lock().identity_path());
        }
        if let Some(path) = key_path.or(node.folder_identity.clone()) {
            node.identity = identity::load_or_create(&path)?;
            if identity::is_world_readable(&path) {
                node.warnings.push(Warning::KeyReadable { file: path.display().to_string() });
            }
        }
        Ok(session::Config::Node(node))
    }

    /// Builds the configuration of a client that joins through `peers` and leaves no trace.
    ///
    /// The client has a new identity, does not use mDNS, and opens no port unless `--listen` asks for one.
    pub(super) fn into_inspect_session(mut self, peers: Vec<PeerList>) -> session::Config {
        self.peer.extend(peers);
        let listen = self.listen.clone();

        session::Config::Node(node::Config {
            listen,
            mode: ModeChoice::Client,
            mdns: MdnsChoice::Off,
            is_reachable: false,
            policy: node::Policy { idle_timeout: INSPECT_IDLE_TIMEOUT, hands_over: false, ..node::Policy::REGULAR },
            ..self.into_node_config(Keypair::generate_ed25519())
        })
    }

    /// Returns whether the guided tour may use [`TOUR_K`]. It may not if the options ask for a specific network.
    pub(super) fn allows_tour_k(&self, demo: &DemoOptions) -> bool {
        let has_demo_options = demo.seed.is_some() || demo.plain || demo.tcp.is_some();
        let has_node_options = self.k.is_some() || !self.listen.is_empty();
        !has_demo_options && !has_node_options && self.alpha.is_none_or(|alpha| alpha <= TOUR_K)
    }

    pub(super) fn k_or_default(&self) -> usize {
        self.k.unwrap_or(MAX_K)
    }

    pub(super) fn into_demo_session(mut self, mut options: DemoOptions) -> Result<session::Config, Error> {
        let ids = options.chosen_ids().expect("the IDs were checked together with the other arguments");
        let node_count = options.node_count();
        self.k = self.k.or(options.is_tour_network.then_some(TOUR_K));
        if ids.is_some() {
            options.seed.get_or_insert(IDS_SEED);
        }

        // Unlike a single node, a demo node has no default listen addresses.
        let listen = self.listen.clone();
        let node = node::Config {
            listen,
            mdns: MdnsChoice::Off,
            seed: options.seed,
            demo_node_count: node_count,
            // A demo network teaches how libp2p itself behaves.
            slow_after: self.slow_after.unwrap_or(SlowAfter::Off),
            ..self.into_node_config(Keypair::generate_ed25519())
        };

        let seed = options.seed.unwrap_or_else(|| if options.is_tour_network { TOUR_SEED } else { fastrand::u64(..) });
        let mut config = demo::Config {
            ids,
            has_user_seed: options.seed.is_some(),
            join: options.join,
            latency: options.latency.unwrap_or_default(),
            tcp_ip: options.tcp.map(|address| address.or_else(lan_address).ok_or(Error::NoLocalAddress)).transpose()?,
            ..demo::Config::new(node_count, seed, node)
        };
        if options.plain {
            config.node.policy = node::Policy::PLAIN_DEMO;
        }
        Ok(session::Config::Demo(config))
    }

    pub(super) fn is_public(&self) -> bool {
        self.resolved_network.as_ref().is_some_and(|network| network.is_public)
    }

    /// Returns the mode that an option or the selected network calls for.
    pub(super) fn chosen_mode(&self) -> Option<ModeChoice> {
        self.mode.or(self.resolved_network.as_ref().and_then(|network| network.mode))
    }

    fn into_node_config(self, identity: Keypair) -> node::Config {
        let k = self.k_or_default();
        let mode = self.chosen_mode();
        let is_public = self.is_public();
        let defaults = node::Config::new(identity);
        let network = self.resolved_network;
        // With disjoint paths, alpha is also the number of paths.
        let default_alpha = if is_public && !self.disjoint_paths { PUBLIC_ALPHA } else { defaults.alpha };

        let mut peers = collect_addresses(self.peer);
        let has_own_bootstrap = !self.bootstrap.is_empty();
        let mut bootstrap = match &network {
            Some(network) if self.bootstrap.is_empty() => network.bootstrap.clone(),
            _ => collect_addresses(self.bootstrap),
        };
        let mut listen = if self.listen.is_empty() { default_listen_addresses() } else { self.listen };
        if self.swarm_key.is_some() {
            // The defaults and lists of peers include QUIC addresses. Those given on their own were rejected earlier.
            for addresses in [&mut listen, &mut peers, &mut bootstrap] {
                addresses.retain(|address| !is_quic(address));
            }
        }
        let network_peers = bootstrap.iter().filter(|address| !peers.contains(address)).cloned().collect();
        peers.extend(bootstrap);

        let mut config = node::Config {
            listen,
            peers,
            network_peers,
            has_own_bootstrap,
            name: self.name,
            external: self.external,
            security: node::Security {
                certificates: self.certificate_files.certificates(),
                swarm_key: self.loaded_swarm_key,
            },
            warnings: self.certificate_files.expiry_warning().into_iter().collect(),
            record_rules: network.as_ref().map_or(defaults.record_rules, |network| network.records),
            mode: mode.unwrap_or(defaults.mode),
            network: network
                .as_ref()
                .map(|network| SelectedNetwork { name: network.name.clone(), protocol: network.protocol.clone() }),
            protocol: self.protocol.or(network.map(|network| network.protocol)).unwrap_or(defaults.protocol),
            k,
            alpha: self.alpha.unwrap_or(default_alpha.min(k)),
            disjoint_paths: self.disjoint_paths,
            slow_after: self.slow_after.unwrap_or(SlowAfter::Auto),
            record_ttl: self.record_ttl.unwrap_or(defaults.record_ttl),
            republish_interval: self.republish.unwrap_or(defaults.republish_interval).max(MIN_REPUBLISH_INTERVAL),
            max_records: self.max_records.map_or(defaults.max_records, |limit| limit as usize),
            is_reachable: !is_public,
            is_public,
            policy: node::Policy { hands_over: !is_public, ..defaults.policy },
            ..defaults
        };
        (config.mdns, _) = choose_discovery(config.discovery_settings(self.mdns.choice()), &[]);
        config
    }
}

/// Builds the error for an unknown network name, and suggests a known name if one is similar.
fn unknown_network_error(name: &str, networks: &[NamedNetwork]) -> clap::Error {
    let known_names: Vec<&str> = networks.iter().map(|network| network.name.as_str()).collect();

    let similar = find_similar(name, known_names.iter().copied());
    let suggestion = similar.map_or_else(String::new, |known| format!(" (did you mean {known}?)"));

    let expected = known_names.join(", ");
    let message =
        format!("--network: unknown network {}{suggestion}; expected one of: {expected}", escape_unsafe_chars(name));
    Arguments::command().error(ErrorKind::InvalidValue, message)
}

/// Concatenates the addresses of several peer lists, and prints their warnings about skipped entries.
fn collect_addresses(lists: Vec<PeerList>) -> Vec<Multiaddr> {
    let mut addresses = Vec::new();
    for list in lists {
        if let Some(warning) = &list.warning {
            print_message(warning);
        }
        addresses.extend(list.addresses);
    }
    addresses
}

pub(super) fn is_quic(address: &Multiaddr) -> bool {
    address.iter().any(|protocol| matches!(protocol, Protocol::QuicV1))
}

fn default_listen_addresses() -> Vec<Multiaddr> {
    let mut addresses = parse_static_addresses(&DEFAULT_LISTEN_IPV4);
    let supports_ipv6 = UdpSocket::bind((Ipv6Addr::UNSPECIFIED, 0)).is_ok();
    if supports_ipv6 {
        addresses.extend(parse_static_addresses(&DEFAULT_LISTEN_IPV6));
    }
    addresses
}

pub(super) fn parse_static_addresses(addresses: &[&'static str]) -> Vec<Multiaddr> {
    addresses.iter().map(|address| address.parse().expect("built-in addresses are valid")).collect()
}
