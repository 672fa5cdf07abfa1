//! Detects combinations of arguments that cannot work, and explains them.

use std::{net::IpAddr, path::Path};

use libp2p::multiaddr::Protocol;

use super::{
    Arguments, Inspect, Learn, Run, Subcommands,
    options::{DEFAULT_NODE_COUNT, DemoOptions, Options, is_quic},
    peers::PeerList,
};
use kadscope_engine::{
    command::ModeChoice,
    demo::{MAX_PLAIN_NODES, MAX_RUNNING_NODES},
    dht::Multiaddr,
    format::{escape_unsafe_chars, pluralize},
};

impl Arguments {
    /// Returns the error for `inspect --network NAME` if neither the network nor an option provides a peer. `inspect`
    /// does not use mDNS, so it could never find one.
    pub(super) fn find_missing_bootstrap_peers(&self) -> Option<String> {
        let Some(Subcommands::Inspect(Inspect { address, .. })) = &self.subcommand else { return None };
        let options = &self.options;
        let network = options.resolved_network.as_ref()?;
        let has_peer_option = !address.is_empty() || !options.peer.is_empty() || !options.bootstrap.is_empty();
        if has_peer_option || !network.bootstrap.is_empty() {
            return None;
        }
        let name = &network.name;
        Some(format!(
            "network {name} has no bootstrap peers; pass the address of one of its nodes, as in `kadscope inspect \
             --network {name} ADDR`"
        ))
    }

    /// Returns a message that describes the first conflict among the arguments, if there is one.
    pub(super) fn find_conflict(&self) -> Option<String> {
        if self.lists_networks() {
            // The command only prints a list, so the other arguments do not matter.
            return None;
        }

        self.find_ids_conflict()
            .or_else(|| self.find_out_of_range_value())
            .or_else(|| self.find_incompatible_options().map(str::to_owned))
            .or_else(|| self.find_unreachable_peer())
            .or_else(|| self.find_quic_with_swarm_key())
            .or_else(|| self.find_quic_only_network())
            .or_else(|| find_shared_port(&self.options.listen))
    }

    fn find_ids_conflict(&self) -> Option<String> {
        let demo = &self.demo;
        let count = match demo.chosen_ids() {
            Ok(chosen) => chosen?.ids().len(),
            Err(error) => return Some(format!("--ids: {error}")),
        };
        if demo.tcp.is_some() || !self.options.listen.is_empty() {
            let message =
                "--ids cannot be used with --tcp or --listen, because a guest could have the ID of a demo node";
            return Some(message.to_owned());
        }
        // `run --demo 200` is documented to mean the same as a bare `--demo`.
        let is_default = matches!(self.subcommand, Some(Subcommands::Run(_))) && demo.nodes == Some(DEFAULT_NODE_COUNT);
        let requested = demo.nodes.filter(|requested| *requested != count && !is_default)?;
        Some(format!("--ids lists {}, not {requested}; leave out the number of nodes", pluralize(count, "node")))
    }

    /// Finds a value that is out of range, given the other options.
    fn find_out_of_range_value(&self) -> Option<String> {
        let k = self.options.k_or_default();
        if self.options.alpha.is_some_and(|alpha| alpha == 0 || alpha > k) {
            return Some(format!(
                "--alpha must be between 1 and {k}, because a lookup only looks for the k = {k} closest peers"
            ));
        }

        let demo = &self.demo;
        if let Some(Some(ip)) = demo.tcp
            && ip.is_unspecified()
        {
            return Some(format!(
                "--tcp needs a specific address rather than {ip}, because nodes advertise it to each other"
            ));
        }

        let node_count = demo.node_count();
        if node_count > MAX_PLAIN_NODES && demo.plain {
            return Some(format!(
                "--plain supports at most {MAX_PLAIN_NODES} nodes. With libp2p's defaults, bootstrap connections stay \
                 open for two minutes and link nearly every pair of nodes, so a larger network would need many \
                 gigabytes of memory"
            ));
        }
        if node_count > MAX_RUNNING_NODES && (demo.join || demo.tcp.is_some()) {
            return Some(format!(
                "--join and --tcp support at most {MAX_RUNNING_NODES} nodes, because they start every node; omit them \
                 to start nodes on demand"
            ));
        }
        None
    }

    /// Finds an option that lacks another option that it needs, or that does not apply to the subcommand.
    fn find_incompatible_options(&self) -> Option<&'static str> {
        let options = &self.options;
        let inspect = match &self.subcommand {
            Some(Subcommands::Inspect(inspect)) => Some(inspect),
            _ => None,
        };
        let is_demo = self.demo.is_requested;

        if inspect.is_some_and(|inspect| inspect.address.is_empty()) && options.network.is_none() {
            return Some(
                "no network to inspect; pass a node's address (ADDR), a file of addresses (@FILE) or --network NAME",
            );
        }
        if options.record_max.is_some() && options.record.is_none() {
            return Some("--record-max requires --record FILE");
        }

        let subcommand_conflict = match &self.subcommand {
            Some(Subcommands::Inspect(_)) => find_inspect_conflict(options),
            Some(Subcommands::Run(run)) => find_run_conflict(run, &self.demo),
            Some(Subcommands::Learn(Learn { lesson: None, html: Some(directory), .. })) => {
                self.find_course_conflict(directory)
            }
            _ => None,
        };
        if subcommand_conflict.is_some() {
            return subcommand_conflict;
        }

        if options.mdns.is_requested() && is_demo {
            return Some(
                "--mdns cannot be used with demo, which would capture the values of the nodes nearby. To admit guests, \
                 pass --tcp, and start them with the --peer that `id` shows",
            );
        }
        if options.mdns.is_requested() && (inspect.is_some() || options.is_public()) {
            return Some("--mdns cannot be used with inspect or a public network");
        }
        if is_demo && options.network.is_some() {
            return Some("--network cannot be used with demo, because a demo network is isolated from other networks");
        }
        if is_demo && options.swarm_key.is_some() {
            return Some("--swarm-key cannot be used with demo, because demo nodes cannot join private networks");
        }
        if options.network.is_none() && !options.bootstrap.is_empty() {
            return Some("--bootstrap only applies to a named network; add --network, or use --peer instead");
        }
        if is_demo && options.name.is_some() {
            return Some("--name cannot be used with demo, whose nodes are named n0, n1 and so on");
        }
        if is_demo && options.identity.is_some() {
            return Some(
                "--identity cannot be used with demo, which generates its own keys; use --seed for reproducible keys",
            );
        }
        if is_demo && options.data.is_some() {
            return Some("--data cannot be used with demo, because a demo network keeps its records only in memory");
        }
        None
    }

    /// Finds a mistake in `learn --html DIR`, which saves all lessons.
    fn find_course_conflict(&self, directory: &Path) -> Option<&'static str> {
        if directory.extension().is_some_and(|extension| extension.eq_ignore_ascii_case("html")) {
            return Some(
                "--html needs a directory to save all lessons; to save one, name it: `kadscope learn NAME --html FILE`",
            );
        }
        // Each lesson sets up the network that its text describes.
        let has_other_options = self.raw_args.iter().any(|arg| arg.starts_with('-') && !arg.starts_with("--html"));
        has_other_options
            .then_some("--html DIR takes no other options; to change a lesson's network, save that lesson alone")
    }

    /// Finds a `--peer` that a demo network cannot reach, because its nodes only use the in-memory transport.
    fn find_unreachable_peer(&self) -> Option<String> {
        let opens_ports = self.demo.tcp.is_some() || !self.options.listen.is_empty();
        if !self.demo.is_requested || opens_ports {
            return None;
        }

        let mut addresses = self.options.peer.iter().flat_map(|list| &list.addresses);
        let address = addresses.find(|address| !is_memory_address(address))?;
        Some(format!(
            "--peer {address} cannot be reached from a demo network, which only uses in-process connections; add \
             --tcp or --listen /ip4/127.0.0.1/tcp/0"
        ))
    }

    /// Finds a QUIC address that the node cannot use because it has a swarm key. A list of peers counts only if it has
    /// no other addresses.
    fn find_quic_with_swarm_key(&self) -> Option<String> {
        let options = &self.options;
        options.swarm_key.as_ref()?;

        let peers =
            self.peer_lists().filter(|list| list.addresses.iter().all(is_quic)).flat_map(|list| &list.addresses);

        let address = options.listen.iter().chain(&options.external).chain(peers).find(|address| is_quic(address))?;
        Some(format!(
            "{} cannot be used with a swarm key, which QUIC does not support; use a TCP or WebSocket address",
            escape_unsafe_chars(&address.to_string())
        ))
    }

    /// Finds a network whose bootstrap peers are all unusable because of a swarm key, unless an option adds others.
    fn find_quic_only_network(&self) -> Option<String> {
        let options = &self.options;
        options.swarm_key.as_ref()?;
        let network = options.resolved_network.as_ref()?;

        let has_only_quic = !network.bootstrap.is_empty() && network.bootstrap.iter().all(is_quic);
        if !has_only_quic || self.peer_lists().next().is_some() {
            return None;
        }
        Some(format!(
            "network {} has only QUIC bootstrap addresses, which cannot be used with a swarm key; add a TCP or \
             WebSocket address",
            escape_unsafe_chars(&network.name)
        ))
    }

    /// Iterates over the peers from `--peer`, `--bootstrap` and the arguments of `inspect`.
    pub(super) fn peer_lists(&self) -> impl Iterator<Item = &PeerList> {
        let inspected = match &self.subcommand {
            Some(Subcommands::Inspect(inspect)) => inspect.address.as_slice(),
            _ => &[],
        };
        self.options.peer.iter().chain(&self.options.bootstrap).chain(inspected)
    }
}

/// Finds two listen addresses that use the same TCP port for different protocols. Kubo allows that, but libp2p would
/// open two sockets, and the operating system would hand each connection to either one.
fn find_shared_port(addresses: &[Multiaddr]) -> Option<String> {
    let listeners: Vec<_> = addresses.iter().filter_map(TcpListenAddress::from_address).collect();
    for (index, first) in listeners.iter().enumerate() {
        if let Some(second) = listeners[index + 1..].iter().find(|second| first.conflicts_with(second)) {
            let message = format!(
                "--listen {} and --listen {} use the same port; TCP, /ws and /wss each need a separate port",
                first.address, second.address
            );
            return Some(escape_unsafe_chars(&message));
        }
    }
    None
}

/// A listen address with a fixed TCP port.
struct TcpListenAddress<'a> {
    address: &'a Multiaddr,
    ip: IpAddr,
    port: u16,
    is_websocket: bool,
    uses_tls: bool,
}

impl<'a> TcpListenAddress<'a> {
    fn from_address(address: &'a Multiaddr) -> Option<Self> {
        let mut parts = address.iter();
        let ip = match parts.next()? {
            Protocol::Ip4(ip) => ip.into(),
            Protocol::Ip6(ip) => ip.into(),
            _ => return None,
        };
        let Protocol::Tcp(port @ 1..) = parts.next()? else { return None };

        let is_websocket = address.iter().any(|part| matches!(part, Protocol::Ws(_) | Protocol::Wss(_)));
        let uses_tls = address.iter().any(|part| matches!(part, Protocol::Tls | Protocol::Wss(_)));
        Some(Self { address, ip, port, is_websocket, uses_tls })
    }

    fn conflicts_with(&self, other: &Self) -> bool {
        let has_wildcard = self.ip.is_unspecified() || other.ip.is_unspecified();
        let shares_ip = self.ip == other.ip || (has_wildcard && self.ip.is_ipv4() == other.ip.is_ipv4());
        let has_same_protocol = self.is_websocket == other.is_websocket && self.uses_tls == other.uses_tls;
        shares_ip && self.port == other.port && !has_same_protocol
    }
}

fn find_inspect_conflict(options: &Options) -> Option<&'static str> {
    if options.identity.is_some() {
        return Some(
            "--identity cannot be used with inspect, which generates a new peer ID each time; use `kadscope --peer` \
             instead",
        );
    }
    if options.data.is_some() {
        return Some(
            "--data cannot be used with inspect, which stores nothing and generates a new peer ID each time; use \
             `kadscope --peer` instead",
        );
    }
    if options.mode.is_some_and(|mode| mode != ModeChoice::Client) {
        return Some(
            "inspect always runs in client mode to stay out of routing tables; use `kadscope --peer` for other modes",
        );
    }
    None
}

fn find_run_conflict(run: &Run, demo: &DemoOptions) -> Option<&'static str> {
    if run.script.is_none() && run.command.is_empty() {
        return Some(
            "nothing to run; pass a script file, a command as in `kadscope run -c help`, or standard input as in \
             `kadscope run -` and `kadscope run - --demo`",
        );
    }
    if run.captions && run.script.as_deref() == Some(Path::new("-")) {
        return Some("--captions reads quiz answers from standard input, so the script must be a file");
    }
    if !demo.is_requested && demo.is_any_set() {
        return Some("--seed, --latency, --join, --plain and --tcp only apply to a demo network; add --demo");
    }
    None
}

fn is_memory_address(address: &Multiaddr) -> bool {
    matches!(address.iter().next(), Some(Protocol::Memory(_)))
}
