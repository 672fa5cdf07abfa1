//! Decides whether a node uses mDNS, and which files of its data directory go with that.
//!
//! A node joins the network that the user names, or else the local one. With both, it would give the values of each to
//! the other.

use crate::{data::Discovery, event::MdnsOffReason};

/// Whether a node discovers peers on the local network with mDNS, and whether that was the user's choice.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum MdnsChoice {
    On,
    OnByDefault,
    OffByDefault(MdnsOffReason),
    Off,
}

impl MdnsChoice {
    pub fn is_on(self) -> bool {
        matches!(self, Self::On | Self::OnByDefault)
    }

    pub fn off_reason(self) -> Option<MdnsOffReason> {
        match self {
            Self::OffByDefault(reason) => Some(reason),
            Self::On | Self::OnByDefault | Self::Off => None,
        }
    }
}

/// Who can join a network.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Access {
    Open,
    /// Only the nodes that have its swarm key, however they are found.
    Private,
    /// Strangers on the internet, whom mDNS cannot find.
    Public,
}

impl Access {
    pub fn new(is_public: bool, has_swarm_key: bool) -> Self {
        match (is_public, has_swarm_key) {
            (true, _) => Self::Public,
            (false, true) => Self::Private,
            (false, false) => Self::Open,
        }
    }
}

/// The settings that decide how a node finds its peers.
#[derive(Clone, Copy, Debug)]
pub struct DiscoverySettings {
    /// The last of `--mdns` and `--no-mdns`.
    pub mdns: Option<bool>,
    pub access: Access,
    /// Whether there is a `--peer` or a bootstrap peer.
    pub has_named_peers: bool,
    pub is_loopback_only: bool,
    pub has_external: bool,
}

/// Returns whether a node uses mDNS, and which kind of files it needs. `saved` has the kinds that its data directory has,
/// starting with the latest.
pub fn choose_discovery(settings: DiscoverySettings, saved: &[Discovery]) -> (MdnsChoice, Discovery) {
    let mdns = match (settings.access, settings.mdns) {
        (Access::Public, _) | (_, Some(false)) => MdnsChoice::Off,
        (Access::Private, _) | (_, Some(true)) => MdnsChoice::On,
        _ if settings.has_named_peers => MdnsChoice::OffByDefault(MdnsOffReason::NamedPeers),
        _ if saved.first() == Some(&Discovery::Named) => MdnsChoice::OffByDefault(MdnsOffReason::SavedNetwork),
        _ if settings.is_loopback_only => MdnsChoice::OffByDefault(MdnsOffReason::Loopback),
        _ if settings.has_external => MdnsChoice::OffByDefault(MdnsOffReason::External),
        _ => MdnsChoice::OnByDefault,
    };
    // Without named peers, a node dials only the peers that it has saved.
    let stays_local = !settings.has_named_peers && saved == [Discovery::Mdns];
    (mdns, if mdns.is_on() || stays_local { Discovery::Mdns } else { Discovery::Named })
}

#[cfg(test)]
mod tests {
    use Discovery::{Mdns, Named};
    use MdnsChoice::{Off, OffByDefault, On, OnByDefault};
    use MdnsOffReason::{External, Loopback, NamedPeers, SavedNetwork};

    use super::*;

    fn settings(options: &str) -> DiscoverySettings {
        let has = |option| options.split(' ').any(|word| word == option);
        DiscoverySettings {
            mdns: (has("mdns") || has("no-mdns")).then(|| has("mdns")),
            access: Access::new(has("public"), has("swarm-key")),
            has_named_peers: has("peer"),
            is_loopback_only: has("loopback"),
            has_external: has("external"),
        }
    }

    #[test]
    fn options_and_saved_files_decide() {
        for (options, saved, expected) in [
            ("", &[][..], (OnByDefault, Mdns)),
            ("peer", &[], (OffByDefault(NamedPeers), Named)),
            ("loopback", &[], (OffByDefault(Loopback), Named)),
            ("external", &[], (OffByDefault(External), Named)),
            ("external", &[Mdns], (OffByDefault(External), Mdns)),
            ("mdns external", &[], (On, Mdns)),
            ("no-mdns", &[], (Off, Named)),
            ("mdns peer loopback", &[], (On, Mdns)),
            ("swarm-key peer", &[], (On, Mdns)),
            ("swarm-key no-mdns", &[], (Off, Named)),
            ("public mdns peer", &[], (Off, Named)),
            ("", &[Mdns], (OnByDefault, Mdns)),
            ("mdns peer", &[Mdns], (On, Mdns)),
            ("no-mdns", &[Mdns], (Off, Mdns)),
            ("loopback", &[Mdns], (OffByDefault(Loopback), Mdns)),
            ("peer", &[Mdns], (OffByDefault(NamedPeers), Named)),
            ("mdns", &[Named], (On, Mdns)),
            ("", &[Named], (OffByDefault(SavedNetwork), Named)),
            ("loopback", &[Named], (OffByDefault(SavedNetwork), Named)),
            ("no-mdns", &[Named], (Off, Named)),
            ("", &[Mdns, Named], (OnByDefault, Mdns)),
            ("", &[Named, Mdns], (OffByDefault(SavedNetwork), Named)),
            ("no-mdns", &[Mdns, Named], (Off, Named)),
        ] {
            assert_eq!(choose_discovery(settings(options), saved), expected, "{options:?} with {saved:?}");
        }
    }
}
