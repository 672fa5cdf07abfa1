//! The networks that `--network` can join by name, with their protocols, bootstrap peers and modes.

use std::{collections::BTreeSet, path::PathBuf};

use serde::Deserialize;

use kadscope_engine::{
    command::ModeChoice,
    dht::Multiaddr,
    format::pluralize,
    node::{
        RecordRules,
        discovery::{Access, DiscoverySettings, choose_discovery},
    },
};

const BUILT_IN_NETWORKS: &str = include_str!("../../assets/networks.toml");

/// The contents of [`BUILT_IN_NETWORKS`].
#[derive(Deserialize)]
struct BuiltInNetworks {
    network: Vec<BuiltInNetwork>,
}

#[derive(Deserialize)]
struct BuiltInNetwork {
    name: String,
    about: String,
    protocol: String,
    #[serde(default)]
    bootstrap: Vec<Multiaddr>,
    /// Whether the peers find each other by mDNS and can dial this node.
    #[serde(default)]
    is_local: bool,
    #[serde(default)]
    stores_ipfs_records: bool,
}

/// A network that is built in or defined in the configuration file.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct NamedNetwork {
    pub(super) name: String,
    pub(super) protocol: String,
    pub(super) bootstrap: Vec<Multiaddr>,
    /// The mode in which to join, if the network calls for one.
    pub(super) mode: Option<ModeChoice>,
    pub(super) swarm_key: Option<PathBuf>,
    /// Whether the peers are spread over the internet. If so, mDNS cannot find them, and few of them can dial this
    /// node.
    pub(super) is_public: bool,
    /// Which records the nodes of the network accept.
    pub(super) records: RecordRules,
    description: String,
}

impl From<BuiltInNetwork> for NamedNetwork {
    fn from(network: BuiltInNetwork) -> Self {
        Self {
            name: network.name,
            protocol: network.protocol,
            bootstrap: network.bootstrap,
            mode: (!network.is_local).then_some(ModeChoice::Client),
            swarm_key: None,
            is_public: !network.is_local,
            records: if network.stores_ipfs_records { RecordRules::Ipfs } else { RecordRules::Signed },
            description: network.about,
        }
    }
}

impl NamedNetwork {
    /// Returns the networks that need no configuration.
    pub(super) fn built_in() -> Vec<Self> {
        let file: BuiltInNetworks = toml::from_str(BUILT_IN_NETWORKS).expect("the built-in network list is valid");
        file.network.into_iter().map(Self::from).collect()
    }

    /// Creates a network that the user has defined in the configuration file.
    pub(super) fn user_defined(name: String, protocol: String) -> Self {
        Self {
            name,
            protocol,
            bootstrap: Vec::new(),
            mode: None,
            swarm_key: None,
            is_public: false,
            records: RecordRules::Signed,
            description: "Defined in the configuration file".to_owned(),
        }
    }

    /// Formats the network as one line, with its name padded to `name_width`.
    fn format_line(&self, name_width: usize) -> String {
        let Self { name, protocol, description, .. } = self;
        let mode = self.mode.unwrap_or(ModeChoice::Server);
        let settings = DiscoverySettings {
            mdns: None,
            access: Access::new(self.is_public, self.swarm_key.is_some()),
            has_named_peers: !self.bootstrap.is_empty(),
            is_loopback_only: false,
            has_external: false,
        };
        let (mdns, _) = choose_discovery(settings, &[]);
        let mdns = if mdns.is_on() { "on" } else { "off" };
        let bootstrap = match self.bootstrap_peer_count() {
            0 => String::new(),
            count => format!(", {}", pluralize(count, "bootstrap peer")),
        };
        format!("{name:name_width$}  {description} ({protocol}, {mode} mode, mDNS {mdns}{bootstrap})\n")
    }

    /// Counts the distinct bootstrap peers. Addresses that end in the same component belong to the same peer.
    fn bootstrap_peer_count(&self) -> usize {
        let last_components = self.bootstrap.iter().filter_map(|address| address.iter().last());
        last_components.map(|component| component.to_string()).collect::<BTreeSet<_>>().len()
    }
}

/// Formats the networks as a list with one line each.
pub(super) fn format_list(networks: &[NamedNetwork]) -> String {
    let name_width = networks.iter().map(|network| network.name.chars().count()).max().unwrap_or_default();
    networks.iter().map(|network| network.format_line(name_width)).collect()
}
