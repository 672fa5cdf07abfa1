//! How a node recognizes a local network, and the text in which it saves and shares that.

use std::{fmt, net::IpAddr};

use netdev::ipnet::IpNet;

use crate::node::host::links::{Link, Router};

pub(super) const MAX_HOMES: usize = 8;
/// Other machines learn only these bits of a router's digest, which are too few to find the router on a map.
const SHARED_BITS: u32 = 0xffff_0000;
/// The usual lengths of a subnet, which stand in for the real one in a guess.
const GUESSED_IPV4_PREFIX: u8 = 24;
const GUESSED_IPV6_PREFIX: u8 = 64;

/// What a node remembers of a link, in order to recognize it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(in crate::node) struct Home {
    /// This machine's last address there, with the length of its subnet.
    address: IpNet,
    /// A subnet alone is not enough, because offices and cafés share 192.168.1.0/24. This is `None` in a guess.
    router: Option<Router>,
}

impl Home {
    pub(super) fn at(link: &Link) -> Self {
        Self { address: link.addresses[0], router: Some(link.router) }
    }

    /// Returns a home that stands for any link around a peer's address.
    pub(super) fn guess(peer: IpAddr) -> Self {
        let prefix_len = if peer.is_ipv4() { GUESSED_IPV4_PREFIX } else { GUESSED_IPV6_PREFIX };
        Self { address: IpNet::new_assert(peer, prefix_len).trunc(), router: None }
    }

    /// Reads the text that `Display` writes.
    pub(super) fn parse(text: &str) -> Option<Self> {
        let (address, router) = match text.split_once('@') {
            Some((address, "?")) => (address, None),
            Some((address, digest)) => (address, Some(Router::from_digest(u32::from_str_radix(digest, 16).ok()?))),
            None => (text, Some(Router::Absent)),
        };
        Some(Self { address: address.parse().ok()?, router })
    }

    pub(in crate::node) fn subnet(self) -> IpNet {
        self.address.trunc()
    }

    pub(super) fn is_guess(self) -> bool {
        self.router.is_none()
    }

    pub(super) fn digest(self) -> Option<u32> {
        self.router?.digest()
    }

    /// Returns as much of this home as another machine may know.
    pub(super) fn blur(self) -> Self {
        let router = self.digest().map(|digest| Router::Known(digest & SHARED_BITS)).or(self.router);
        Self { address: self.subnet(), router }
    }

    /// Returns whether nothing shows the two to be different networks.
    pub(super) fn may_equal(self, other: Self) -> bool {
        let routers = self.digest().zip(other.digest());
        self.overlaps(other.address) && routers.is_none_or(|(own, other)| is_same_router(own, other))
    }

    /// Returns whether an address has the subnet of this home. That of a guess need only overlap.
    pub(super) fn is_in_subnet(self, address: IpNet) -> bool {
        address.trunc() == self.subnet() || (self.is_guess() && self.overlaps(address))
    }

    /// Two machines of one network may have been given different netmasks.
    fn overlaps(self, address: IpNet) -> bool {
        self.address.contains(&address) || address.contains(&self.address)
    }

    /// Returns whether a link is this home, and what shows that.
    pub(super) fn recognize(self, link: &Link) -> Recognition {
        if self.address_on(link).is_none() {
            return Recognition::Certain(false);
        }
        match (self.router, link.router) {
            (Some(Router::Known(own)), Router::Known(present)) => Recognition::ByRouter(is_same_router(own, present)),
            (Some(Router::Known(_)), _) => Recognition::ByRouter(false),
            _ if self.is_guess() || link.addresses.contains(&self.address) => Recognition::Certain(true),
            (remembered, present) => Recognition::ByRouter(remembered.max(Some(present)) == Some(Router::Absent)),
        }
    }

    /// Returns this home with what a link that it has recognized adds to it.
    pub(super) fn update(self, link: &Link) -> Self {
        Self { address: self.address_on(link).unwrap_or(self.address), router: self.router.max(Some(link.router)) }
    }

    fn address_on(self, link: &Link) -> Option<IpNet> {
        link.addresses.iter().copied().find(|address| self.is_in_subnet(*address))
    }
}

/// Either digest may have come from another machine.
fn is_same_router(first: u32, second: u32) -> bool {
    first == second || first == second & SHARED_BITS || second == first & SHARED_BITS
}

impl fmt::Display for Home {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let address = self.address;
        match self.router {
            None => write!(f, "{address}@?"),
            Some(Router::Absent) => address.fmt(f),
            Some(Router::Unreadable) => write!(f, "{address}@{:08x}", Router::HIDDEN_DIGEST),
            Some(Router::Known(digest)) => write!(f, "{address}@{digest:08x}"),
        }
    }
}

/// Whether a link is a given home.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Recognition {
    /// The addresses decide.
    Certain(bool),
    /// The answer may change if the link's router has yet to respond.
    ByRouter(bool),
}

/// What a node tells a peer about its homes.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub(in crate::node) struct Label(pub(super) Vec<LabeledHome>);

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct LabeledHome {
    pub(super) home: Home,
    /// Whether this is the link to the peer. One on the same machine sees the links itself, and is not told.
    pub(super) is_present: bool,
}

impl Label {
    /// Reads the text that `Display` writes. A node lists its homes, and perhaps one that it is about to add.
    pub(in crate::node) fn parse(text: &str) -> Self {
        let parse = |entry: &str| {
            Some(LabeledHome { home: Home::parse(entry.trim_end_matches('*'))?, is_present: entry.ends_with('*') })
        };
        Self(text.split(',').take(MAX_HOMES + 1).filter_map(parse).collect())
    }

    pub(in crate::node) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn homes(&self) -> impl Iterator<Item = Home> {
        self.0.iter().map(|entry| entry.home)
    }

    pub(super) fn present_homes(&self) -> impl Iterator<Item = Home> {
        self.0.iter().filter(|entry| entry.is_present).map(|entry| entry.home)
    }
}

impl fmt::Display for Label {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (index, LabeledHome { home, is_present }) in self.0.iter().enumerate() {
            let separator = if index > 0 { "," } else { "" };
            let mark = if *is_present { "*" } else { "" };
            write!(f, "{separator}{home}{mark}")?;
        }
        Ok(())
    }
}

/// The networks that a data directory belongs to.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct SavedHomes {
    /// The home that was visited last comes last.
    pub(in crate::node) homes: Vec<Home>,
    /// The network in which a directory without a home has values. It becomes the home once the node is elsewhere.
    pub(super) place: Option<Home>,
}

impl SavedHomes {
    const PLACE_PREFIX: &str = "place ";

    pub(in crate::node) fn from_entries(entries: &[String]) -> Self {
        let homes = entries.iter().filter_map(|entry| Home::parse(entry)).collect();
        let place = entries.iter().find_map(|entry| Home::parse(entry.strip_prefix(Self::PLACE_PREFIX)?));
        Self { homes, place }
    }

    pub(in crate::node) fn to_entries(&self) -> Vec<String> {
        let place = self.place.map(|place| format!("{}{place}", Self::PLACE_PREFIX));
        self.homes.iter().map(Home::to_string).chain(place).collect()
    }
}
