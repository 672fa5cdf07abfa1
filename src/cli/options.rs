//! Options for a node or a demo network.

use std::{
    net::{IpAddr, Ipv6Addr, SocketAddr, UdpSocket},
    path::PathBuf,
    sync::Arc,
    time::Duration,
};

use clap::{
    Args, CommandFactory as _,
    builder::{PossibleValuesParser, TypedValueParser},
    error::ErrorKind,
};
use libp2p::{identity::Keypair, websocket::tls};
use parking_lot::Mutex;

use super::{
    Arguments, certificate,
    contradiction::here,
    networks::NamedNetwork,
    peers::{Peers, peers},
    values::{MODES, bucket_size, dialable, duration, maybe_nothing, metrics_address, multiaddr, path, protocol, size},
};
use crate::{identity, lifecycle::Error, metrics, stderr::say};
use kadscope_engine::{
    command::ModeChoice,
    data::{Data, User},
    demo,
    dht::{MAX_K, Multiaddr, Warning, visible},
    node, session,
};

/// Any free port on all interfaces.
pub(super) const LISTEN: [&str; 2] = ["/ip4/0.0.0.0/tcp/0", "/ip4/0.0.0.0/udp/0/quic-v1"];
/// The same for IPv6, which not every machine has.
pub(super) const LISTEN_IPV6: [&str; 2] = ["/ip6/::/tcp/0", "/ip6/::/udp/0/quic-v1"];
/// k in the guided tour: so few copies that each step of a search shows its nodes by name.
const TOUR_K: usize = 4;
/// How long `inspect` keeps idle connections: it notices at once that a peer has stopped only while they are connected.
/// Longer than the five minutes between automatic bootstraps, whose traffic keeps connections open.
const INSPECTED: Duration = Duration::from_secs(10 * 60);

#[derive(Clone, Debug, Default, Args)]
pub(super) struct Options {
    /// Listen on this address; may be repeated [default: any free TCP and QUIC port; in demo: none]
    #[arg(long, value_name = "MULTIADDR", value_parser = multiaddr)]
    pub(super) listen: Vec<Multiaddr>,
    /// Connect to this peer at startup, or to all in FILE, one per line; may be repeated
    #[arg(long, value_name = "MULTIADDR|@FILE", value_parser = peers)]
    pub(super) peer: Vec<Peers>,
    /// Announce this address to other peers, e.g. one that a router forwards here; may be repeated
    #[arg(long, value_name = "MULTIADDR", value_parser = dialable)]
    pub(super) external: Vec<Multiaddr>,
    /// Trust the certificate in this PEM file for secure WebSocket; if its private key is there too, --listen takes /wss
    #[arg(long, value_name = "FILE", value_parser = path())]
    certificate: Option<PathBuf>,
    /// What that file has.
    #[arg(skip)]
    tls: Option<tls::Config>,
    /// Join a named network: ipfs, filecoin, or one of the configuration file; without NAME, list them
    #[arg(long, value_name = "NAME", num_args = 0..=1)]
    #[expect(clippy::option_option, reason = "a question, where the value is left out")]
    pub(super) network: Option<Option<String>>,
    /// The network with that name.
    #[arg(skip)]
    pub(super) joined: Option<NamedNetwork>,
    /// Join --network through this peer instead of its own bootstrap peers; may be repeated
    #[arg(long, value_name = "MULTIADDR|@FILE", value_parser = peers)]
    pub(super) bootstrap: Vec<Peers>,
    /// Name of the Kademlia protocol [default: /ipfs/kad/1.0.0]
    #[arg(long, value_name = "NAME", value_parser = protocol)]
    pub(super) protocol: Option<String>,
    /// Respond to other peers (server), or only send requests (client); auto: server only with
    /// --external [default: server]
    #[arg(long, value_parser = PossibleValuesParser::new(MODES).try_map(|word| word.parse::<ModeChoice>()))]
    pub(super) mode: Option<ModeChoice>,
    /// Do not use mDNS to find peers on the local network
    #[arg(long)]
    pub(super) no_mdns: bool,
    /// Load this node's private key from FILE, which is created if missing
    #[arg(long, value_name = "FILE", value_parser = path())]
    pub(super) identity: Option<PathBuf>,
    /// Keep this node's identity, values and provided keys in folder DIR for the next start
    #[arg(long, value_name = "DIR", value_parser = path())]
    pub(super) data: Option<PathBuf>,
    /// Bucket size, and number of peers that store a record [default: 20]
    #[arg(long, value_name = "1..20", value_parser = bucket_size)]
    pub(super) k: Option<usize>,
    /// Number of peers that a lookup queries at a time [default: 3]
    #[arg(long, value_name = "N")]
    pub(super) alpha: Option<usize>,
    /// Use disjoint paths for lookups (S/Kademlia)
    #[arg(long)]
    pub(super) disjoint_paths: bool,
    /// TTL of records, e.g. 90s, 5m [default: 48h]
    #[arg(long, value_name = "DUR", value_parser = duration)]
    pub(super) record_ttl: Option<Duration>,
    /// Republish interval for this node's own records [default: 22h]
    #[arg(long, value_name = "DUR", value_parser = duration)]
    pub(super) republish: Option<Duration>,
    /// Store at most N values per node, and providers of at most N keys [default: 1024]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..))]
    pub(super) max_records: Option<u32>,
    /// Record events to FILE, for `kadscope replay`
    #[arg(long, value_name = "FILE", value_parser = path())]
    pub(super) record: Option<PathBuf>,
    /// Keep the recording at most this large, e.g. 500MB, 1GB: older events are in FILE.1, then removed
    #[arg(long, value_name = "SIZE", value_parser = size)]
    pub(super) record_max: Option<u64>,
    /// Serve metrics for Prometheus at this address and port; a port alone, e.g. 9464, is for this machine only
    #[arg(long, value_name = "ADDR", value_parser = metrics_address)]
    pub(super) metrics: Option<SocketAddr>,
    /// Write libp2p's log to FILE; filter it with `KADSCOPE_LOG`, e.g. debug
    #[arg(long, value_name = "FILE", value_parser = path())]
    pub(super) log: Option<PathBuf>,
}

/// How a demo network is made.
#[derive(Clone, Debug, Default, Args)]
pub(super) struct DemoOptions {
    /// Create the same keys, names and routing tables every time
    #[arg(long, value_name = "N")]
    pub(super) seed: Option<u64>,
    /// One-way latency between nodes [default: 150ms in demo, 0 in run]
    #[arg(long, value_name = "DUR", value_parser = maybe_nothing)]
    pub(super) latency: Option<Duration>,
    /// Let nodes join one after another by bootstrapping, to watch the network form
    #[arg(long)]
    pub(super) join: bool,
    /// Run all nodes, at most 300, with libp2p's defaults; they join by bootstrapping
    #[arg(long)]
    pub(super) plain: bool,
    /// Listen on TCP at this machine's address ADDR, so that other machines can join [default: its LAN or public
    /// address]
    #[arg(long, value_name = "ADDR", num_args = 0..=1, require_equals = true)]
    #[expect(clippy::option_option, reason = "a flag whose value may be left out")]
    pub(super) tcp: Option<Option<IpAddr>>,
    /// Announce this node by mDNS, so that other peers find the network; needs --tcp
    #[arg(long, requires = "tcp")]
    pub(super) mdns: bool,
}

impl DemoOptions {
    pub(super) fn is_any(&self) -> bool {
        self.seed.is_some() || self.latency.is_some() || self.join || self.plain || self.tcp.is_some()
    }

    /// Merges two sets of options; of two values the later wins.
    pub(super) fn with(self, later: &Self) -> Self {
        Self {
            seed: later.seed.or(self.seed),
            latency: later.latency.or(self.latency),
            join: later.join || self.join,
            plain: later.plain || self.plain,
            tcp: later.tcp.or(self.tcp),
            mdns: later.mdns || self.mdns,
        }
    }
}

impl Options {
    /// Merges the options given after a subcommand into those given before it; of two values the later wins.
    pub(super) fn with(mut self, later: Self) -> Self {
        self.listen.extend(later.listen);
        self.peer.extend(later.peer);
        self.bootstrap.extend(later.bootstrap);
        self.external.extend(later.external);
        Self {
            certificate: later.certificate.or(self.certificate),
            network: later.network.or(self.network),
            protocol: later.protocol.or(self.protocol),
            mode: later.mode.or(self.mode),
            no_mdns: later.no_mdns || self.no_mdns,
            identity: later.identity.or(self.identity),
            data: later.data.or(self.data),
            k: later.k.or(self.k),
            alpha: later.alpha.or(self.alpha),
            disjoint_paths: later.disjoint_paths || self.disjoint_paths,
            record_ttl: later.record_ttl.or(self.record_ttl),
            republish: later.republish.or(self.republish),
            max_records: later.max_records.or(self.max_records),
            record: later.record.or(self.record),
            record_max: later.record_max.or(self.record_max),
            metrics: later.metrics.or(self.metrics),
            log: later.log.or(self.log),
            ..self
        }
    }

    /// Returns whether any of them is about a real network or this node's place in it.
    pub(super) fn name_network(&self) -> bool {
        let has_addresses = !(self.listen.is_empty() && self.peer.is_empty() && self.bootstrap.is_empty());
        let has_name =
            self.network.is_some() || self.protocol.is_some() || self.identity.is_some() || self.data.is_some();
        has_addresses || has_name || self.no_mdns
    }

    pub(super) fn read_certificate(&mut self) -> Result<(), clap::Error> {
        let Some(file) = &self.certificate else { return Ok(()) };
        let name = visible(&file.display().to_string());
        let refused = |why| Arguments::command().error(ErrorKind::Io, format!("--certificate {name}: {why}"));
        self.tls = Some(certificate::read(file).map_err(refused)?);
        Ok(())
    }

    /// Finds the network that is to be joined by its name.
    pub(super) fn find_network(&mut self, networks: &[NamedNetwork]) -> Result<(), clap::Error> {
        let Some(Some(name)) = &self.network else { return Ok(()) };
        self.joined = networks.iter().find(|network| network.name == *name).cloned();
        if self.joined.is_some() {
            return Ok(());
        }
        let names = || networks.iter().map(|network| network.name.as_str());
        let far = if name.chars().count() < 6 { 1 } else { 2 }; // two typos in a long name, one in a short one
        let distance = |known: &&str| strsim::osa_distance(known, &name.to_lowercase());
        let near = names().min_by_key(distance).filter(|known| distance(known) <= far);
        let near = near.map_or(String::new(), |near| format!(". Did you mean {near}?"));
        let known = names().collect::<Vec<_>>().join(", ");
        let why = format!("--network: unknown network {}; expected one of: {known}{near}", visible(name));
        Err(Arguments::command().error(ErrorKind::InvalidValue, why))
    }

    /// Returns what to start. Opens the data folder for this user, and reads the identity file; creates them if missing.
    pub(super) fn session(
        self,
        user: &User,
        setup: Option<(usize, DemoOptions, Duration)>,
    ) -> Result<session::Config, Error> {
        let data = self.data.as_deref().map(|folder| Data::open(folder, user)).transpose()?;
        let file = self.identity.clone().or(data.as_ref().map(Data::identity));
        let identity = file.as_deref().map_or_else(|| Ok(Keypair::generate_ed25519()), identity::of_file)?;
        let Some((nodes, setup, usual_latency)) = setup else {
            let mut node = self.node(identity);
            let readable = file.filter(|file| identity::is_readable_by_others(file));
            node.warnings.extend(readable.map(|file| Warning::KeyReadable { file: file.display().to_string() }));
            if let Some(data) = data {
                data.check_room(node.max_records)?;
                node.data = Some(Arc::new(Mutex::new(data)));
            }
            return Ok(session::Config::Node(node));
        };
        let DemoOptions { seed, latency, join, plain, tcp, mdns } = setup;
        let listen = self.listen.clone(); // no port, unless it is asked for
        let node = node::Config { listen, mdns, seed, nodes, ..self.node(identity) };
        let (seeded, seed) = (seed.is_some(), seed.unwrap_or_else(|| fastrand::u64(..)));
        let latency = latency.unwrap_or(usual_latency);
        let tcp = tcp.and_then(|address| address.or_else(here));
        let mut network = demo::Config { seeded, join, latency, tcp, ..demo::Config::new(nodes, seed, node) };
        if plain {
            network.node.policy = node::Policy::PLAIN;
        }
        Ok(session::Config::Demo(network))
    }

    /// Opens the port for metrics, if one is wanted. With `waits`, this machine may get its address later.
    pub(super) fn metrics(&self, waits: bool) -> Result<Option<metrics::Listener>, metrics::NotServed> {
        let bind = if waits { metrics::Listener::bind_or_wait } else { metrics::Listener::bind };
        self.metrics.map(bind).transpose()
    }

    /// Sets k for the guided tour, unless the options say which network it is. Returns whether it did.
    pub(super) fn set_up_tour(&mut self, setup: &DemoOptions) -> bool {
        let is_chosen = setup.seed.is_some() || setup.plain || setup.tcp.is_some();
        let is_special = self.k.is_some() || self.record.is_some() || !self.listen.is_empty();
        let is_usual = !is_chosen && !is_special && self.alpha.is_none_or(|alpha| alpha <= TOUR_K);
        self.k = if is_usual { Some(TOUR_K) } else { self.k };
        is_usual
    }

    pub(super) fn k(&self) -> usize {
        self.k.unwrap_or(MAX_K)
    }

    fn node(self, identity: Keypair) -> node::Config {
        let k = self.k();
        let usual = node::Config::new(identity);
        let network = self.joined;
        let is_public = network.as_ref().is_some_and(|network| network.is_public);
        let all = |peers: Vec<Peers>| {
            peers.iter().filter_map(|peers| peers.notice.as_deref()).for_each(say);
            peers.into_iter().flat_map(|peers| peers.addresses)
        };
        let mut peers: Vec<_> = all(self.peer).collect();
        let bootstrap = match &network {
            Some(network) if self.bootstrap.is_empty() => network.bootstrap.clone(),
            _ => all(self.bootstrap).collect(),
        };
        let network_peers = bootstrap.iter().filter(|address| !peers.contains(address)).cloned().collect();
        peers.extend(bootstrap);
        node::Config {
            listen: if self.listen.is_empty() { anywhere() } else { self.listen },
            peers,
            network_peers,
            external: self.external,
            tls: self.tls,
            records: network.as_ref().map_or(usual.records, |network| network.records),
            mode: self.mode.or(network.as_ref().map(|network| network.mode)).unwrap_or(usual.mode),
            protocol: self.protocol.or(network.map(|network| network.protocol)).unwrap_or(usual.protocol),
            mdns: !self.no_mdns && !is_public,
            k,
            alpha: self.alpha.unwrap_or(usual.alpha.min(k)),
            disjoint_paths: self.disjoint_paths,
            record_ttl: self.record_ttl.unwrap_or(usual.record_ttl),
            republish: self.republish.unwrap_or(usual.republish),
            max_records: self.max_records.map_or(usual.max_records, |most| most as usize),
            is_reachable: !is_public,
            ..usual
        }
    }

    /// Returns a client that joins through these peers and leaves no trace: it has a new identity, no mDNS, and no port
    /// unless `--listen` asks for one.
    pub(super) fn inspecting(mut self, peers: Vec<Peers>) -> session::Config {
        self.peer.extend(peers);
        let listen = self.listen.clone();
        session::Config::Node(node::Config {
            listen,
            mode: ModeChoice::Client,
            mdns: false,
            is_reachable: false,
            policy: node::Policy { idle: INSPECTED, ..node::Policy::PLAIN },
            ..self.node(Keypair::generate_ed25519())
        })
    }
}

/// Returns the default listen addresses.
fn anywhere() -> Vec<Multiaddr> {
    let has_ipv6 = UdpSocket::bind((Ipv6Addr::UNSPECIFIED, 0)).is_ok();
    let ipv6 = if has_ipv6 { addresses(&LISTEN_IPV6) } else { Vec::new() };
    addresses(&LISTEN).into_iter().chain(ipv6).collect()
}

pub(super) fn addresses(texts: &[&str]) -> Vec<Multiaddr> {
    texts.iter().map(|text| text.parse().expect("written down above, and tested")).collect()
}
