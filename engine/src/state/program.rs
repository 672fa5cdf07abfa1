//! What only another program with the tap reports about its node, and what its author can do about it.

use std::time::Duration;

use super::{HashMap, Peer, Query, State, Status, notices::What};
use crate::dht::{AddressScope, Key, Kind, Multiaddr, NodeEvent, Obstacle, PeerId, Timestamp, peers, quoted};

/// Expired copies kept: as many as the first lines of the tap can have.
const MAX_EXPIRED: usize = 5_120;

/// What a program has reported of its node.
#[derive(Clone, Debug, Default)]
pub struct ProgramReport {
    /// The addresses at which others reach the node. `None` if the program does not report them.
    pub external: Option<Vec<Multiaddr>>,
    /// Whether it reports its routing table.
    pub has_table: bool,
    /// Whether its store is not read.
    pub is_store_closed: bool,
    /// Since when it has not polled its swarm.
    pub silent_since: Option<Timestamp>,
    /// The servers of its DHT that have connected, each with the reason why it is not in the routing table.
    servers: HashMap<PeerId, Option<Obstacle>>,
    /// Its own copies of values that have expired: when that was reported, and how long before.
    pub(super) expired: HashMap<Key, (Timestamp, Duration)>,
}

impl ProgramReport {
    pub(super) fn serves(&mut self, peer: PeerId, obstacle: Option<Obstacle>) {
        self.servers.insert(peer, obstacle);
    }

    pub(super) fn copy_expired(&mut self, key: &Key, at: (Timestamp, Duration)) -> bool {
        if self.expired.len() >= MAX_EXPIRED {
            self.expired.clear();
        }
        self.expired.insert(key.clone(), at) != Some(at)
    }

    /// Returns why a peer is not in the routing table.
    pub fn obstacle(&self, peer: &PeerId) -> Option<Obstacle> {
        self.servers.get(peer).copied().flatten()
    }

    pub(super) fn not_polled(&mut self, silence: Duration, now: Timestamp) -> bool {
        self.silent_since = (!silence.is_zero()).then(|| now.before(silence));
        self.silent_since.is_some()
    }

    /// Returns whether nothing is known of the node yet, because the program has not polled its swarm.
    pub fn has_yet_to_respond(&self) -> bool {
        self.silent_since.is_some() && !self.has_table
    }
}

impl State {
    /// Adds a notice if an event shows that the program polls its swarm again.
    pub(super) fn note_polled(&mut self, event: &NodeEvent, now: Timestamp) -> bool {
        let is_over = match event {
            NodeEvent::NotPolled { silence } => silence.is_zero(),
            NodeEvent::Session(session) => session.started == self.session.started, // else it was restarted
            _ => true,
        };
        let Some(since) = self.program.silent_since.filter(|_| is_over) else { return false };
        self.program.silent_since = None;
        self.notices.add(What::NotPolled(now.since(since)), now)
    }

    /// Returns why the routing table of another program is empty, and what to write; `None` for a node of kadscope.
    pub fn why_program_has_no_peers(&self) -> Option<String> {
        self.session.program.as_ref()?;
        let report = &self.program;
        if report.has_yet_to_respond() {
            return Some("This program does not respond yet".to_owned());
        }
        if !report.has_table {
            return Some("This program does not report its routing table".to_owned());
        }
        let (all, protocol) = (peers(self.peers_met().count()), quoted(&self.session.protocol));
        let all = if self.peers.connected_count() == 0 { all + " had" } else { all };
        let servers = self.peers_met().filter(|peer| report.servers.contains_key(&peer.id)).count();
        let other = self.peers_met().find_map(|peer| peer.kademlia().filter(|_| peer.stranger));
        let none_serves = format!("{all} connected, but none serves {protocol}");
        Some(self.why_servers_are_left_out().unwrap_or_else(|| match other {
            _ if self.peers_met().next().is_none() => {
                "No peer is connected: `dial` one, or pass its address to `add_address`".to_owned()
            }
            _ if servers > 0 => format!("{}, but none is in the table", serve(servers)),
            Some(other) => format!("{none_serves}. One serves another DHT: {}", quoted(other)),
            None if self.peers_met().all(|peer| peer.identified.is_none()) => format!(
                "{all} connected, but none has reported a protocol. Add `identify::Behaviour` to all nodes: kad \
                 learns from it who serves {protocol}"
            ),
            None => format!("{none_serves}. A peer serves it in server mode, and with the same protocol name"),
        }))
    }

    /// Returns the connected peers. If there are none and the routing table is empty, returns those that were connected:
    /// idle connections close after ten seconds.
    fn peers_met(&self) -> impl Iterator<Item = &Peer> {
        let is_alone = self.peers.connected_count() == 0 && self.buckets.entries() == 0;
        let status = if is_alone { Status::Known } else { Status::Connected };
        self.peers.iter().take_while(move |peer| peer.status == status).filter(|peer| peer.connected.is_some())
    }

    /// Returns why connected servers are not in the routing table of another program, if any are not.
    pub fn why_servers_are_left_out(&self) -> Option<String> {
        let count =
            |obstacle| self.peers_met().filter(|peer| self.program.obstacle(&peer.id) == Some(obstacle)).count();
        Some(match (count(Obstacle::NoAddress), count(Obstacle::Manual)) {
            (0, 0) => return None,
            (0, n) => {
                format!("{}, but the program adds peers itself (`BucketInserts::Manual`): call `add_address`", serve(n))
            }
            (n, _) => format!(
                "{}, but kad has no address of {}: pass identify's `listen_addrs` to `add_address`",
                serve(n),
                if n == 1 { "it" } else { "them" }
            ),
        })
    }

    /// Returns whether this is a window into a program with the tap.
    pub fn is_tapped(&self) -> bool {
        self.session.program.is_some() && self.program.has_table
    }

    /// Returns what a peer has to change if a program with other addresses knows only loopback addresses of it.
    pub fn loopback_only(&self, peer: &PeerId) -> Option<&'static str> {
        let is_loopback = |address: &Multiaddr| AddressScope::of(address) == Some(AddressScope::Machine);
        let theirs = &self.peers.get(peer).filter(|peer| self.is_tapped() && !peer.addresses.is_empty())?.addresses;
        let mut ours = self.listening.iter().chain(self.program.external.iter().flatten());
        (theirs.iter().all(is_loopback) && !ours.all(is_loopback))
            .then_some("announces only 127.0.0.1: it must listen on 0.0.0.0, unless it runs on this machine")
    }
}

fn serve(count: usize) -> String {
    format!("{} {} this DHT", peers(count), if count == 1 { "serves" } else { "serve" })
}

impl Query {
    /// Returns whether it had ended before the window opened: nothing is known of its requests.
    pub fn is_past(&self) -> bool {
        self.outcome.unseen && self.returned.as_ref().is_some_and(|returned| returned.took.is_some())
    }

    /// Returns whether it ran when the window opened: its earlier requests are not known.
    pub fn began_before_window(&self) -> bool {
        self.call.as_ref().is_some_and(|call| call.ran.is_some())
    }

    /// Returns whether it began before the window opened, and what was seen since does not show its result.
    pub fn is_partly_seen(&self) -> bool {
        let has_result = match self.kind {
            Kind::Get => !self.values.is_empty(),
            Kind::Providers => !self.providers.is_empty(),
            Kind::Closest | Kind::Bootstrap => true, // kad reports it at the end
            _ => false,
        };
        !has_result && self.began_before_window()
    }

    /// Returns what the program got, if that is an error.
    pub(super) fn returned_error(&self) -> Option<&str> {
        self.returned.as_ref()?.error.as_deref()
    }

    /// Returns the quorum of a put as the program wrote it, with its number.
    pub(super) fn called_quorum(&self) -> String {
        let quorum = self.call.as_ref().and_then(|call| call.quorum.as_deref());
        match quorum.filter(|_| self.kind == Kind::Put) {
            Some(quorum) => format!("{} (`Quorum::{quorum}`)", self.needed),
            None => self.needed.to_string(),
        }
    }
}
