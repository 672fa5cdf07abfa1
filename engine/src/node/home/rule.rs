//! The rule that keeps a node within this machine and one local network, its home. It does no I/O.

use std::{fmt, net::IpAddr};

use netdev::ipnet::IpNet;

use crate::node::host::links::Link;

/// What a node remembers of a link, in order to recognize it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Home {
    /// This machine's last address there, with the length of its subnet.
    address: IpNet,
    /// A subnet alone is not enough, because offices and cafés share 192.168.1.0/24.
    gateway: Option<u32>,
}

impl Home {
    pub(super) fn at(link: &Link) -> Self {
        Self { address: link.addresses[0], gateway: link.gateway }
    }

    /// Reads the text that `Display` writes. Data directories and the other nodes of this machine have that text.
    pub(in crate::node) fn parse(text: &str) -> Option<Self> {
        match text.split_once('@') {
            Some((address, gateway)) => {
                Some(Self { address: address.parse().ok()?, gateway: Some(u32::from_str_radix(gateway, 16).ok()?) })
            }
            None => Some(Self { address: text.parse().ok()?, gateway: None }),
        }
    }

    pub(in crate::node) fn subnet(self) -> IpNet {
        self.address.trunc()
    }

    /// Returns whether the two are known to be different networks.
    pub(in crate::node) fn contradicts(self, other: Self) -> bool {
        self.subnet() != other.subnet() || self.gateway.zip(other.gateway).is_some_and(|(own, other)| own != other)
    }

    /// Returns this home with the present address and gateway, if it is one of `links`.
    pub(super) fn update(self, links: &[Link]) -> Self {
        let Some(link) = links.iter().find(|link| self.recognize(link) == Verdict::Admitted) else { return self };
        Self { address: self.address_on(link).unwrap_or(self.address), gateway: link.gateway.or(self.gateway) }
    }

    fn address_on(self, link: &Link) -> Option<IpNet> {
        link.addresses.iter().copied().find(|address| address.trunc() == self.subnet())
    }

    fn recognize(self, link: &Link) -> Verdict {
        if self.address_on(link).is_none() {
            return Verdict::Away;
        }
        let has_same_address = link.addresses.contains(&self.address);
        let is_home = match (self.gateway, link.gateway) {
            (Some(remembered), Some(present)) => remembered == present,
            (None, _) if has_same_address => true,
            (_, None) if link.is_settling => return Verdict::Wait,
            // The link has no gateway, or this system does not tell MAC addresses.
            (None, None) => true,
            _ => has_same_address,
        };
        if is_home { Verdict::Admitted } else { Verdict::Away }
    }
}

impl fmt::Display for Home {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.gateway {
            Some(gateway) => write!(f, "{}@{gateway:08x}", self.address),
            None => self.address.fmt(f),
        }
    }
}

/// Whether a node may talk to a peer. The order is from best to worst.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(in crate::node) enum Verdict {
    Admitted,
    /// The answer is known within two seconds.
    Wait,
    /// The peer is nearby, but not in this node's home.
    Away,
    /// The peer is on none of this machine's links.
    Outside,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Location {
    ThisMachine,
    At(IpAddr),
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Standing {
    /// The node knows the peer from its home, or the user has dialed it.
    Known,
    Stranger,
}

/// All that the rule depends on, apart from the peer.
#[derive(Clone, Copy)]
pub(super) struct Situation<'a> {
    pub(super) links: &'a [Link],
    pub(super) home: Option<Home>,
    /// Whether only the link with the best route may become the home yet. Otherwise, a container would win by chance.
    pub(super) is_head_start: bool,
}

impl Situation<'_> {
    pub(super) fn judge(self, location: Location, standing: Standing) -> Verdict {
        let Location::At(ip) = location else {
            // A new node on this machine may already be talking to the network that the machine is in.
            if standing == Standing::Known || self.home.is_none() {
                return Verdict::Admitted;
            }
            return self.links.iter().map(|link| self.judge_link(link)).min().unwrap_or(Verdict::Admitted);
        };
        let links = self.links.iter().filter(|link| link.contains(ip));
        match links.map(|link| self.judge_link(link)).min() {
            None => Verdict::Outside,
            Some(_) if standing == Standing::Known => Verdict::Admitted,
            Some(verdict) => verdict,
        }
    }

    fn judge_link(self, link: &Link) -> Verdict {
        match self.home {
            Some(home) => home.recognize(link),
            None if self.is_head_start && self.links.iter().any(|other| other.route > link.route) => Verdict::Wait,
            None => Verdict::Admitted,
        }
    }
}

#[cfg(test)]
mod tests {
    use Standing::{Known, Stranger};
    use Verdict::{Admitted, Away, Outside, Wait};

    use super::*;
    use crate::node::host::links::Route;

    const OFFICE: &str = "192.168.1.10/24@a";
    const SWITCH: &str = "192.168.1.10/24";
    const NEIGHBOR: &str = "192.168.1.11";
    const HERE: &str = "this machine";

    fn home(text: &str) -> Home {
        Home::parse(text).expect("the text is a home")
    }

    /// Builds a link from the text of a home. A final `?` means that its gateway may yet respond.
    fn link(text: &str) -> Link {
        let Home { address, gateway } = home(text.trim_end_matches('?'));
        let route = if gateway.is_some() { Route::Default } else { Route::None };
        Link { addresses: vec![address], gateway, route, is_settling: text.ends_with('?') }
    }

    fn judge(situation: Situation<'_>, peer: &str, standing: Standing) -> Verdict {
        situation.judge(peer.parse().map_or(Location::ThisMachine, Location::At), standing)
    }

    #[test]
    fn node_talks_only_to_this_machine_and_its_home() {
        let docker = "172.17.0.1/16";
        let cafe = "192.168.1.10/24@b";
        let hotspot = "172.20.10.2/28@c";
        for (case, remembered, links, peer, standing, expected) in [
            ("no home yet", None, &[OFFICE][..], NEIGHBOR, Stranger, Admitted),
            ("beyond the router", None, &[OFFICE], "192.168.2.11", Stranger, Outside),
            ("known, but beyond the router", Some(OFFICE), &[OFFICE], "5.1.0.2", Known, Outside),
            ("at home", Some(OFFICE), &[OFFICE, docker], NEIGHBOR, Stranger, Admitted),
            ("a second link", Some(OFFICE), &[OFFICE, docker], "172.17.0.2", Stranger, Away),
            ("a new address", Some(OFFICE), &["192.168.1.77/24@a"], NEIGHBOR, Stranger, Admitted),
            ("same addresses elsewhere", Some(OFFICE), &[cafe], NEIGHBOR, Stranger, Away),
            ("a group that has moved", Some(OFFICE), &[hotspot], "172.20.10.3", Known, Admitted),
            ("a gateway that may respond", Some(OFFICE), &["192.168.1.10/24?"], NEIGHBOR, Stranger, Wait),
            ("a silent gateway", Some(OFFICE), &[SWITCH], NEIGHBOR, Stranger, Admitted),
            ("that, and a new address", Some(OFFICE), &["192.168.1.77/24"], NEIGHBOR, Stranger, Away),
            ("never a gateway", Some(SWITCH), &["192.168.1.10/24?"], NEIGHBOR, Stranger, Admitted),
            ("that, and a new address", Some(SWITCH), &["192.168.1.77/24"], NEIGHBOR, Stranger, Admitted),
            ("that, just now", Some(SWITCH), &["192.168.1.77/24?"], NEIGHBOR, Stranger, Wait),
            ("a gateway that has come up", Some(SWITCH), &[OFFICE], NEIGHBOR, Stranger, Admitted),
            ("a gateway and a new address", Some(SWITCH), &["192.168.1.77/24@b"], NEIGHBOR, Stranger, Away),
            ("cable and Wi-Fi", Some(OFFICE), &["192.168.1.9/24", OFFICE], NEIGHBOR, Stranger, Admitted),
            ("IPv6", Some("fd00::2/64"), &["fd00::2/64"], "fd00::3", Stranger, Admitted),
            ("another IPv6 subnet", Some("fd00::2/64"), &["fd00::2/64"], "fd01::3", Stranger, Outside),
            ("a terminal at home", Some(OFFICE), &[docker, OFFICE], HERE, Stranger, Admitted),
            ("a terminal while offline", Some(OFFICE), &[], HERE, Stranger, Admitted),
            ("a new terminal elsewhere", Some(OFFICE), &[cafe], HERE, Stranger, Away),
            ("a known terminal elsewhere", Some(OFFICE), &[cafe], HERE, Known, Admitted),
        ] {
            let links: Vec<Link> = links.iter().map(|text| link(text)).collect();
            let situation = Situation { links: &links, home: remembered.map(home), is_head_start: false };
            assert_eq!(judge(situation, peer, standing), expected, "{case}");
        }
    }

    #[test]
    fn link_with_the_best_route_has_a_head_start() {
        let links = [link("172.17.0.1/16"), link(OFFICE)];
        for (links, is_head_start, peer, expected) in [
            (&links[..], true, NEIGHBOR, Admitted),
            (&links, true, HERE, Admitted),
            (&links, true, "172.17.0.2", Wait),
            (&links, false, "172.17.0.2", Admitted),
            (&links[..1], true, "172.17.0.2", Admitted),
        ] {
            let situation = Situation { links, home: None, is_head_start };
            assert_eq!(judge(situation, peer, Stranger), expected, "{peer} among {links:?}");
        }
    }

    #[test]
    fn home_follows_only_its_own_link() {
        for (remembered, present, expected) in [
            (OFFICE, "192.168.1.77/24@a", "192.168.1.77/24@0000000a"),
            (OFFICE, "192.168.1.77/24@b", "192.168.1.10/24@0000000a"),
            (OFFICE, SWITCH, "192.168.1.10/24@0000000a"),
            (SWITCH, OFFICE, "192.168.1.10/24@0000000a"),
        ] {
            assert_eq!(home(remembered).update(&[link(present)]).to_string(), expected, "{remembered} at {present}");
        }
    }
}
