//! The rule that keeps a node within this machine and a few local networks, its homes. It does no I/O.
//!
//! A node that has no home admits the machines on all of its links. From then on, it admits strangers only at home, and
//! the peers that it knows on any link. A link becomes a home in these ways:
//!
//! | The node | A peer on that link |
//! |---|---|
//! | has no home | uses the DHT, and is not away from its own homes |
//! | has dialed the peer | is a server that the node did not know |
//! | shares a home with the peer | counts the link as home |
//! | was at home there until the router changed | is known, and has kept its address |

mod link;
#[cfg(test)]
mod tests;

use std::{
    collections::{HashMap, HashSet},
    mem,
    net::IpAddr,
    time::{Duration, Instant},
};

use hashlink::LinkedHashMap;
use netdev::ipnet::IpNet;

use super::network::{Home, Label, LabeledHome, MAX_HOMES, SavedHomes};
use crate::{
    dht::{Failure, PeerId},
    node::host::links::{Link, Reading, Route},
};
use link::PresentLink;

/// For this long, only the link with the best route may become the first home. Otherwise, chance would decide.
const HEAD_START: Duration = Duration::from_secs(1);
/// Every script has a new ID, so the peers that were heard least recently are forgotten.
const MAX_KNOWN_PEERS: usize = 4_096;

/// Whether a node may talk to a peer. The order is from best to worst.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(in crate::node) enum Ruling {
    Admitted,
    /// The answer is known within two seconds.
    Wait,
    /// The peer is nearby, but not in one of this node's homes.
    Away,
    /// The peer is on a link that has no carrier. The system may report a new one a second late.
    LinkDown,
    /// The peer is on none of this machine's links.
    Outside,
}

/// What a connected peer has shown itself to be. Each role includes those before it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(in crate::node) enum Role {
    /// It has responded, but may have nothing to do with the DHT.
    Bystander,
    Client,
    Server,
}

/// A network that has become a home beside others.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(in crate::node) struct AddedHome {
    pub(in crate::node) subnet: IpNet,
    /// The home that has made room for it.
    pub(in crate::node) replaced: Option<IpNet>,
}

/// What has happened since the node last asked.
#[derive(Default)]
pub(in crate::node) struct News {
    /// Whether the links or the homes are different, and with them perhaps a verdict.
    pub(in crate::node) has_changed: bool,
    /// Whether a peer has changed its label, perhaps because of a new router that this node has not noticed yet.
    pub(in crate::node) needs_reading: bool,
    pub(in crate::node) added: Vec<AddedHome>,
    /// A caller that was refused as [`Ruling::Outside`].
    pub(in crate::node) outsider: Option<IpAddr>,
    /// The subnet of a link on which strangers are refused as [`Ruling::Away`].
    pub(in crate::node) foreign_subnet: Option<IpNet>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Location {
    ThisMachine,
    At(IpAddr),
}

/// A connected peer.
struct Contact {
    location: Location,
    role: Role,
    heard_at: Option<Instant>,
    /// This is `None` until the peer has identified itself.
    label: Option<Label>,
    /// Whether it has identified itself without a label, so that it may pass values on to anybody.
    is_unconfined: bool,
}

/// A node's homes, and all that decides whom it admits.
#[derive(Default)]
pub(in crate::node) struct Homes {
    saved: SavedHomes,
    /// Whether the node's values belong where they are, even if that is no home yet.
    is_tied: bool,
    links: Vec<PresentLink>,
    /// The last reading, without its links.
    reading: Reading,
    /// When another machine first called or was dialed, since the addresses of this one have changed.
    first_call_at: Option<Instant>,
    /// Whether another machine has been refused as [`Ruling::Away`] since then.
    has_refused_stranger: bool,
    /// The peers that have been admitted, and the address that each last had in a home.
    known: LinkedHashMap<PeerId, Option<IpAddr>>,
    /// The strangers that the user has dialed, until they turn out to be servers.
    invited: HashSet<PeerId>,
    contacts: HashMap<PeerId, Contact>,
    news: News,
}

impl Homes {
    pub(in crate::node) fn new(saved: SavedHomes) -> Self {
        Self { saved, ..Self::default() }
    }

    pub(in crate::node) fn saved(&self) -> &SavedHomes {
        &self.saved
    }

    pub(in crate::node) fn has_home(&self) -> bool {
        !self.saved.homes.is_empty()
    }

    pub(in crate::node) fn knows(&self, peer: &PeerId) -> bool {
        self.known.contains_key(peer)
    }

    /// Returns whether an address is that of one of this machine's containers or virtual machines.
    pub(in crate::node) fn is_on_bridge(&self, ip: IpAddr) -> bool {
        self.reading.bridges.iter().any(|subnet| subnet.contains(&ip))
    }

    pub(in crate::node) fn take_news(&mut self) -> News {
        mem::take(&mut self.news)
    }

    /// Takes the homes that have been added out of the news, for the result of a `dial`.
    pub(in crate::node) fn take_added(&mut self) -> Vec<AddedHome> {
        mem::take(&mut self.news.added)
    }

    /// Returns whether a router may yet respond, so that the links should be read again soon.
    pub(super) fn is_settling(&self) -> bool {
        self.links.iter().any(|link| link.is_settling)
    }

    pub(super) fn links(&self) -> Vec<Link> {
        self.links.iter().map(|link| link.link.clone()).collect()
    }

    /// Returns the best verdict of any link. A machine that has no link is not away.
    pub(in crate::node) fn judge_whereabouts(&self) -> Ruling {
        self.links.iter().map(|link| self.judge_link(link)).min().unwrap_or(Ruling::Admitted)
    }

    /// Judges a peer that the node has neither met nor dialed, apart from the head start.
    pub(in crate::node) fn judge_stranger(&self, ip: IpAddr) -> Ruling {
        let location = self.locate(ip);
        match location {
            Location::ThisMachine => match self.judge_whereabouts() {
                // Otherwise, a new node on this machine may already be talking to the machine that was refused.
                Ruling::Away if !self.has_refused_stranger => Ruling::Admitted,
                verdict => verdict,
            },
            Location::At(_) => match self.links_to(location).map(|link| self.judge_link(link)).min() {
                Some(verdict) => verdict,
                None if self.reading.down.iter().any(|subnet| subnet.contains(&ip)) => Ruling::LinkDown,
                None => Ruling::Outside,
            },
        }
    }

    /// Judges a peer, apart from the head start.
    pub(in crate::node) fn judge(&self, peer: &PeerId, ip: IpAddr) -> Ruling {
        match self.judge_stranger(ip) {
            Ruling::Wait | Ruling::Away if self.knows(peer) => Ruling::Admitted,
            Ruling::Away if self.invited.contains(peer) => Ruling::Admitted,
            verdict => verdict,
        }
    }

    /// Judges a new connection.
    pub(super) fn admit(&mut self, peer: &PeerId, ip: IpAddr, now: Instant) -> Ruling {
        if self.has_left_place() && !self.links.is_empty() {
            self.make_place_home();
            self.review();
        }
        let location = self.locate(ip);
        let verdict = self.judge(peer, ip);
        let Some((route, subnet)) = self.best_link_to(location).map(|link| (link.route, link.subnet())) else {
            return verdict;
        };
        if verdict == Ruling::Away {
            self.has_refused_stranger = true;
            self.news.foreign_subnet = Some(subnet);
        }
        if location == Location::ThisMachine || self.has_home() || self.invited.contains(peer) {
            return verdict;
        }
        let is_head_start = now < *self.first_call_at.get_or_insert(now) + HEAD_START;
        let has_better_link = self.links.iter().any(|other| other.link.route > route);
        if is_head_start && has_better_link { Ruling::Wait } else { verdict }
    }

    /// Returns why the node must part with a connected peer, if it must.
    pub(in crate::node) fn find_refusal(&self, peer: &PeerId) -> Option<Failure> {
        let contact = self.contacts.get(peer)?;
        let has_other_homes = contact.label.as_ref().is_some_and(|label| self.is_other_group(label));
        match contact.location {
            Location::ThisMachine if has_other_homes => Some(Failure::PeerAway),
            Location::ThisMachine => {
                let is_open_door = contact.is_unconfined && !self.knows(peer);
                (is_open_door && self.judge_whereabouts() == Ruling::Away).then_some(Failure::Away)
            }
            // A connection whose link is gone ends like any other that breaks.
            Location::At(ip) => {
                let is_welcome = self.invited.contains(peer) || (self.knows(peer) && !has_other_homes);
                (!is_welcome && self.judge_stranger(ip) == Ruling::Away).then_some(Failure::Away)
            }
        }
    }

    /// Returns the subnet of a connected peer on another machine, unless that is a home.
    pub(in crate::node) fn foreign_subnet_of(&self, peer: &PeerId) -> Option<IpNet> {
        let location = self.contacts.get(peer)?.location;
        let Location::At(ip) = location else { return None };
        self.best_link_to(location).map(Link::subnet).filter(|_| self.judge_stranger(ip) == Ruling::Away)
    }

    /// Returns what a peer is told. `ip` is `None` if it has a name that may lead anywhere.
    pub(in crate::node) fn label_for(&self, peer: &PeerId, ip: Option<IpAddr>) -> Label {
        let homes = self.saved.homes.iter().copied();
        let location = ip.map(|ip| self.locate(ip));
        Label(match location {
            Some(Location::ThisMachine) => homes.map(|home| LabeledHome { home, is_present: false }).collect(),
            Some(Location::At(_)) | None => {
                // A dialed peer must not take this node for away, because its link is about to become a home.
                let dialed = location.filter(|_| self.invited.contains(peer));
                let dialed = dialed.and_then(|location| self.best_link_to(location)).map(Home::at);
                let shared_links = || self.links_to(location.unwrap_or(Location::ThisMachine));
                let is_present = |home| shared_links().any(|link| link.is(home));
                let entries = homes.map(|home| (home, is_present(home))).chain(dialed.map(|home| (home, true)));
                entries.map(|(home, is_present)| LabeledHome { home: home.blur(), is_present }).collect()
            }
        })
    }

    pub(super) fn on_reading(&mut self, mut reading: Reading, now: Instant) {
        let follow = |link| PresentLink::follow(link, &self.links, &self.saved.homes, now);
        let links: Vec<PresentLink> = reading.links.drain(..).map(follow).collect();
        let summarize = |link: &PresentLink| (link.link.clone(), link.is_settling);
        let has_changed = reading != self.reading || links.iter().map(summarize).ne(self.links.iter().map(summarize));
        self.links = links;
        self.reading = reading;
        self.news.has_changed |= has_changed;
        self.review();
    }

    /// Forgets what held only for the network that this machine may have left. `has_broken` selects the addresses that
    /// it has been without, however briefly.
    pub(in crate::node) fn on_interruption(&mut self, has_broken: impl Fn(IpAddr) -> bool) {
        self.links.retain(|link| !has_broken(link.link.addresses[0].addr()));
        self.invited.clear();
        self.first_call_at = None;
        self.has_refused_stranger = false;
    }

    /// Takes the peers of a data directory's last run, with their addresses on other machines.
    pub(in crate::node) fn restore(&mut self, peers: &[(PeerId, Vec<IpAddr>)], has_values: bool) {
        if has_values && self.saved == SavedHomes::default() {
            for guess in peers.iter().flat_map(|(_, ips)| ips).copied().map(Home::guess) {
                if self.saved.homes.len() < MAX_HOMES && !self.saved.homes.contains(&guess) {
                    self.saved.homes.push(guess);
                }
            }
        }
        // Without a home, the saved peers may be those of several networks.
        if self.has_home() {
            for (peer, _) in peers {
                self.remember(*peer, None);
            }
        }
    }

    /// Ties a node that holds values and has no home to the present network.
    ///
    /// A node that has neither saved them nor had a peer stays free, so that an unsent `put` reaches the next network.
    pub(in crate::node) fn on_values_held(&mut self, are_saved: bool) {
        if !self.is_tied && (are_saved || !self.known.is_empty()) {
            self.is_tied = true;
            self.review();
        }
    }

    pub(in crate::node) fn on_outsider_refused(&mut self, ip: IpAddr) {
        self.news.outsider = Some(ip);
    }

    /// Admits a peer that the user has dialed, on any link.
    pub(in crate::node) fn invite(&mut self, peer: PeerId) {
        if !self.knows(&peer) {
            self.invited.insert(peer);
        }
    }

    /// Returns why the node must part with a new peer, if the first home was decided during its handshake.
    pub(in crate::node) fn on_connected(&mut self, peer: PeerId, ip: IpAddr) -> Option<Failure> {
        let location = self.locate(ip);
        let new = Contact { location, role: Role::Bystander, heard_at: None, label: None, is_unconfined: false };
        self.contacts.entry(peer).or_insert(new).location = location;
        self.find_refusal(&peer)
    }

    /// Handles any message from a connected peer.
    pub(in crate::node) fn on_heard(&mut self, peer: PeerId, role: Role, now: Instant) {
        let Some(contact) = self.contacts.get_mut(&peer) else { return };
        contact.role = contact.role.max(role);
        contact.heard_at = Some(now);
        self.update_contact(peer);
    }

    /// Handles a peer's identify message. Returns why the node must part with the peer, if it must.
    pub(in crate::node) fn on_identified(
        &mut self,
        peer: PeerId,
        label: Option<Label>,
        now: Instant,
    ) -> Option<Failure> {
        let contact = self.contacts.get_mut(&peer)?;
        contact.is_unconfined = label.is_none();
        let label = label.unwrap_or_default();
        self.news.needs_reading |= contact.label.as_ref().is_some_and(|earlier| *earlier != label);
        contact.label = Some(label);
        self.on_heard(peer, Role::Bystander, now);
        self.find_refusal(&peer)
    }

    /// Handles a peer that has no identify, or has not responded to it.
    pub(in crate::node) fn on_unidentified(&mut self, peer: PeerId) {
        let Some(contact) = self.contacts.get_mut(&peer) else { return };
        contact.label.get_or_insert_default();
        self.update_contact(peer);
    }

    pub(in crate::node) fn on_disconnected(&mut self, peer: PeerId) {
        // A brief script may be gone before it has identified itself, but its values belong to its link too.
        self.on_unidentified(peer);
        self.contacts.remove(&peer);
    }

    fn update_contact(&mut self, peer: PeerId) {
        if self.agree_with(peer) {
            self.review();
        }
    }

    fn locate(&self, ip: IpAddr) -> Location {
        if ip.is_loopback() || self.reading.own.contains(&ip) { Location::ThisMachine } else { Location::At(ip) }
    }

    /// Returns the links that this node has in common with a peer.
    fn links_to(&self, location: Location) -> impl Iterator<Item = &PresentLink> {
        self.links.iter().filter(move |link| match location {
            Location::ThisMachine => true,
            Location::At(ip) => link.link.contains(ip),
        })
    }

    fn best_link_to(&self, location: Location) -> Option<&Link> {
        self.links_to(location).map(|link| &link.link).max_by_key(|link| link.route)
    }

    fn judge_link(&self, link: &PresentLink) -> Ruling {
        // It is not known yet whether a node without a home has been taken elsewhere.
        if self.saved.place.is_some_and(|place| self.judge_presence(place) == Ruling::Wait) {
            return Ruling::Wait;
        }
        self.saved.homes.iter().map(|home| link.judge(*home)).min().unwrap_or(Ruling::Admitted)
    }

    fn judge_presence(&self, home: Home) -> Ruling {
        self.links.iter().map(|link| link.judge(home)).min().unwrap_or(Ruling::Away)
    }

    fn shares_home(&self, label: &Label) -> bool {
        label.homes().any(|theirs| self.saved.homes.iter().any(|own| own.may_equal(theirs)))
    }

    fn is_other_group(&self, label: &Label) -> bool {
        self.has_home() && !label.is_empty() && !self.shares_home(label)
    }

    /// Draws all conclusions from a change of the links or the homes.
    fn review(&mut self) {
        let before = self.saved.clone();
        self.update_homes();
        self.update_place();
        let peers: Vec<PeerId> = self.contacts.keys().copied().collect();
        for peer in peers {
            self.agree_with(peer);
        }
        if self.judge_whereabouts() == Ruling::Away {
            self.news.foreign_subnet = self.best_link_to(Location::ThisMachine).map(Link::subnet);
        }
        self.news.has_changed |= self.saved != before;
    }

    /// Brings the homes that are present up to date, and moves them to the end of the list.
    fn update_homes(&mut self) {
        let mut absent: Vec<Home> = Vec::new();
        let mut present: Vec<Home> = Vec::new();
        for home in mem::take(&mut self.saved.homes) {
            let is_bridge = home.digest().is_none() && self.reading.bridges.iter().any(|own| home.is_in_subnet(*own));
            let links = self.links.iter().filter(|link| link.judge(home) == Ruling::Admitted);
            match links.map(|link| home.update(&link.link)).next() {
                Some(home) if !present.contains(&home) => present.push(home),
                None if !is_bridge => absent.push(home),
                Some(_) | None => {}
            }
        }
        absent.retain(|home| !home.is_guess() || present.is_empty());
        self.saved.homes = [absent, present].concat();
    }

    fn has_left_place(&self) -> bool {
        self.saved.place.is_some_and(|place| self.judge_presence(place) == Ruling::Away)
    }

    fn make_place_home(&mut self) {
        self.set_first_homes(Vec::from_iter(self.saved.place));
    }

    fn update_place(&mut self) {
        if self.has_left_place() {
            // A machine without a router may only be offline. It counts as elsewhere once a peer calls.
            if self.links.iter().any(|link| link.link.route > Route::None) {
                self.make_place_home();
            }
            return;
        }
        if self.has_home() || !self.is_tied {
            return;
        }
        // A link without a router may be the adapter of a virtual machine, which is present everywhere.
        let is_kept = |place: &Home| place.digest().is_some() || self.judge_presence(*place) == Ruling::Wait;
        let best = self.best_link_to(Location::ThisMachine).map(Home::at);
        self.saved.place = self.saved.place.filter(is_kept).or(best);
    }

    /// Applies the table at the top to a connected peer. Returns whether the homes have changed.
    fn agree_with(&mut self, peer: PeerId) -> bool {
        let Some(Contact { location, role, label: Some(label), .. }) = self.contacts.get(&peer) else { return false };
        let location = *location;
        let role = *role;
        let has_changed = if self.has_home() {
            let new_homes: Vec<Home> = self.find_new_homes(&peer);
            for home in &new_homes {
                self.add_home(*home);
            }
            !new_homes.is_empty()
        } else if let Some(homes) = self.find_first_homes(location, role, label) {
            self.set_first_homes(homes);
            self.remember(peer, None);
            true
        } else {
            false
        };

        if self.find_refusal(&peer).is_some() {
            self.known.remove(&peer);
        } else if role > Role::Bystander {
            self.on_member(peer, location, role);
        }
        has_changed
    }

    fn on_member(&mut self, peer: PeerId, location: Location, role: Role) {
        let ip = match location {
            Location::At(ip) => Some(ip),
            Location::ThisMachine => None,
        };
        let verdict = ip.map_or(Ruling::Admitted, |ip| self.judge_stranger(ip));
        if verdict == Ruling::Admitted {
            if role == Role::Server {
                self.invited.remove(&peer);
            }
            self.remember(peer, ip);
        } else {
            // A peer that is heard stays known.
            self.known.to_back(&peer);
        }
    }

    fn find_first_homes(&self, location: Location, role: Role, label: &Label) -> Option<Vec<Home>> {
        let link = self.best_link_to(location).filter(|_| location != Location::ThisMachine);
        let is_at_home = link.is_some() && label.present_homes().next().is_some();
        if label.is_empty() || is_at_home {
            link.filter(|_| role > Role::Bystander).map(|link| vec![Home::at(link)])
        } else {
            // The peer's values would otherwise travel on through this node. Its own stay where they were saved.
            let is_here = label.homes().any(|home| self.judge_presence(home) == Ruling::Admitted);
            let place = self.saved.place.filter(|place| !is_here && !label.homes().any(|home| home.may_equal(*place)));
            Some(place.map_or_else(|| label.homes().take(MAX_HOMES).collect(), |place| vec![place]))
        }
    }

    fn find_new_homes(&self, peer: &PeerId) -> Vec<Home> {
        let Some(Contact { location, role, heard_at, label: Some(label), .. }) = self.contacts.get(peer) else {
            return Vec::new();
        };
        let is_new_home = |link: &&PresentLink| match *location {
            Location::ThisMachine => {
                self.shares_home(label) && label.homes().any(|home| link.judge(home) == Ruling::Admitted)
            }
            Location::At(ip) => {
                let was_dialed = *role == Role::Server && self.invited.contains(peer);
                let is_claimed = label.present_homes().any(|home| home.may_equal(Home::at(&link.link)));
                let has_stayed = link.was_home && self.known.get(peer) == Some(&Some(ip));
                let is_current = !link.is_settling && *heard_at >= Some(link.changed_at);
                was_dialed || (is_current && (has_stayed || (is_claimed && self.shares_home(label))))
            }
        };
        let foreign = self.links_to(*location).filter(|link| self.judge_link(link) == Ruling::Away);
        foreign.filter(is_new_home).map(|link| Home::at(&link.link)).collect()
    }

    fn set_first_homes(&mut self, homes: Vec<Home>) {
        self.saved = SavedHomes { homes, place: None };
        self.news.has_changed = true;
    }

    fn add_home(&mut self, home: Home) {
        let homes = &mut self.saved.homes;
        let replaced = (homes.len() >= MAX_HOMES).then(|| homes.remove(0).subnet());
        homes.push(home);
        self.news.added.push(AddedHome { subnet: home.subnet(), replaced });
        self.news.foreign_subnet = None;
        self.news.has_changed = true;
    }

    fn remember(&mut self, peer: PeerId, ip: Option<IpAddr>) {
        self.known.insert(peer, ip);
        if self.known.len() > MAX_KNOWN_PEERS {
            self.known.pop_front();
        }
    }
}
