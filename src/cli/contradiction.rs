//! Detects arguments that conflict, and explains why.

use std::{
    net::{IpAddr, Ipv4Addr, UdpSocket},
    path::Path,
};

use libp2p::multiaddr::Protocol;

use super::{
    Arguments, Demo, Inspect, NODES, Run, Subcommands,
    options::{DemoOptions, Options},
};
use kadscope_engine::{
    command::ModeChoice,
    demo::{MAX_PLAIN, MAX_RUNNING},
    dht::Multiaddr,
    node::lan_address,
};

impl Arguments {
    /// Returns whether demo nodes can connect to peers outside this process.
    fn opens_ports(&self) -> bool {
        self.setup().is_some_and(|setup| setup.tcp.is_some()) || !self.options.listen.is_empty()
    }

    fn setup(&self) -> Option<&DemoOptions> {
        match &self.scene {
            Some(Subcommands::Demo(Demo { setup, .. }) | Subcommands::Run(Run { setup, .. })) => Some(setup),
            _ => None,
        }
    }

    /// Returns why these arguments conflict, if they do.
    pub(super) fn contradiction(&self) -> Option<String> {
        if self.asks_for_networks() {
            return None; // only lists the networks, so nothing can conflict
        }
        let Options { alpha, network, identity, data, mode, .. } = &self.options;
        let (k, tcp) = (self.options.k(), self.setup().and_then(|setup| setup.tcp));
        if alpha.is_some_and(|alpha| alpha == 0 || alpha > k) {
            return Some(format!(
                "--alpha must be 1 to {k}: a lookup queries at least one peer at a time, and looks for only k = {k} \
                 peers"
            ));
        }
        if let Some(Some(ip)) = tcp.filter(|ip| ip.is_some_and(|ip| ip.is_unspecified())) {
            return Some(format!("--tcp={ip}: must be one specific address, since nodes send it to each other"));
        }
        let run = if let Some(Subcommands::Run(run)) = &self.scene { Some(run) } else { None };
        let nodes = match &self.scene {
            Some(Subcommands::Demo(Demo { nodes, .. })) => Some(nodes.unwrap_or(NODES)),
            _ => run.and_then(|run| run.demo),
        };
        if nodes > Some(MAX_PLAIN) && self.setup().is_some_and(|setup| setup.plain) {
            return Some(format!(
                "--plain: at most {MAX_PLAIN} nodes. They join by bootstrapping and keep their connections for two \
                 minutes, so nearly all are connected to each other; more would need many gigabytes"
            ));
        }
        if nodes > Some(MAX_RUNNING) && self.setup().is_some_and(|setup| setup.join || setup.tcp.is_some()) {
            return Some(format!(
                "--join and --tcp: at most {MAX_RUNNING} nodes, because all of them run. Without these options, nodes \
                 start only when they are needed"
            ));
        }
        let has_no_place =
            matches!(&self.scene, Some(Subcommands::Inspect(Inspect { address, .. })) if address.is_empty());
        let (is_inspecting, is_demo) = (matches!(self.scene, Some(Subcommands::Inspect(_))), nodes.is_some());
        let conflicts = [
            (
                tcp == Some(None) && here().is_none(),
                "--tcp: no address found at which other machines can reach this one: set it with --tcp=ADDR",
            ),
            (
                has_no_place && network.is_none(),
                "inspect: where to join? Give the address of a node (ADDR, or @FILE with a list), or --network NAME",
            ),
            (
                self.options.record_max.is_some() && self.options.record.is_none(),
                "--record-max limits the size of a recording: add --record FILE",
            ),
            (
                is_inspecting && identity.is_some(),
                "--identity cannot be used with inspect, which has a new peer ID each time. Use `kadscope --peer`",
            ),
            (
                is_inspecting && data.is_some(),
                "--data cannot be used with inspect, which stores nothing and has a new peer ID each time. Use `kadscope \
                 --peer`",
            ),
            (
                is_inspecting && mode.is_some_and(|mode| mode != ModeChoice::Client),
                "inspect is always a client, so that no peer adds it to a routing table. Use `kadscope --peer`",
            ),
            (
                run.is_some_and(|run| run.script.is_none() && run.command.is_empty()),
                "nothing to run: give a script file, - for standard input, or -c COMMAND",
            ),
            (
                run.is_some_and(|run| run.captions && run.script.as_deref() == Some(Path::new("-"))),
                "--captions reads the answers from standard input: give the script as a file",
            ),
            (
                run.is_some_and(|run| run.demo.is_none() && run.setup.is_any()),
                "--seed, --latency, --join, --plain and --tcp apply only to a demo network: add --demo",
            ),
            (
                is_demo && network.is_some(),
                "--network cannot be used with demo: a demo network is separate from all others",
            ),
            (
                network.is_none() && !self.options.bootstrap.is_empty(),
                "--bootstrap replaces the bootstrap peers of a named network: add --network, or use --peer",
            ),
            (
                is_demo && identity.is_some(),
                "--identity cannot be used with demo: demo nodes have their own keys (see --seed)",
            ),
            (
                is_demo && data.is_some(),
                "--data cannot be used with demo: the records of a demo network are lost when its process ends",
            ),
        ];
        if let Some((_, why)) = conflicts.into_iter().find(|(is_so, _)| *is_so) {
            return Some(why.to_owned());
        }
        let mut peers = self.options.peer.iter().flat_map(|peers| &peers.addresses);
        let outside = peers.find(|peer| !is_memory(peer)).filter(|_| is_demo && !self.opens_ports())?;
        Some(format!(
            "--peer {outside} cannot be reached from a demo network, whose nodes connect only within this process: add \
             --tcp, or --listen /ip4/127.0.0.1/tcp/0"
        ))
    }
}

/// Returns the error for `inspect --network NAME` if neither the network nor an option provides a peer. `inspect` does
/// not use mDNS, so it could never find one.
pub(super) fn missing_bootstrap_peers(arguments: &Arguments) -> Option<String> {
    let Some(Subcommands::Inspect(Inspect { address, .. })) = &arguments.scene else { return None };
    let options = &arguments.options;
    let network = options.joined.as_ref()?;
    if !network.bootstrap.is_empty() || !address.is_empty() || !options.peer.is_empty() || !options.bootstrap.is_empty()
    {
        return None;
    }
    let name = &network.name;
    Some(format!(
        "inspect: the network {name} has no bootstrap peers, so it needs the address of one of its nodes: kadscope \
         inspect --network {name} ADDR"
    ))
}

/// Returns this machine's address as others see it, or `None` if it has none. That is usually the source address of the
/// default route, which connecting a UDP socket reveals without sending anything.
pub(super) fn here() -> Option<IpAddr> {
    let elsewhere = (Ipv4Addr::new(192, 0, 2, 1), 9); // an address for documentation (RFC 5737)
    let socket = UdpSocket::bind((Ipv4Addr::UNSPECIFIED, 0)).and_then(|socket| {
        socket.connect(elsewhere)?;
        socket.local_addr()
    });
    lan_address(socket.ok().map(|address| address.ip()))
}

fn is_memory(address: &Multiaddr) -> bool {
    matches!(address.iter().next(), Some(Protocol::Memory(_)))
}
