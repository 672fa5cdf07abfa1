//! Tracks the peers that announce themselves by mDNS.
//!
//! libp2p's own behaviour sends queries and responses, but incoming messages are parsed here. That behaviour ignores
//! TXT records in the answer section, where js-libp2p puts them, and it reports neither when a peer was last heard nor
//! when its announcement expires. Implementations from before 2022 do not understand its responses, so this module
//! also sends a response in the legacy format.
//!
//! libp2p-mdns skips loopback. While the machine has no IPv4 network, or no mDNS packet arrives from it, this module
//! queries and responds there itself, so that two terminals find each other. It must not do so where mDNS works: on
//! Linux, libp2p-mdns would hear those queries, and respond to each on the LAN.
//!
//! ```text
//!   socket (port 5353) ─► packet (parses messages) ─► Mdns (announced peers, expiry) ─► the node
//!      ▲                                               │
//!      └───────────────── response ◄───────────────────┘
//! ```

mod events;
mod extra_queries;
mod packet;
mod probe;
mod response;
mod socket;
#[cfg(test)]
mod tests;
mod usable;

use std::{
    collections::{HashMap, VecDeque},
    io,
    net::Ipv4Addr,
    time::Duration,
};

use if_watch::Ipv4Net;
use tokio::{sync::mpsc, time::Instant};

use crate::{
    dht::{Multiaddr, PeerId},
    event::{Announcement, IgnoredResponse, MDNS_GRACE_PERIOD, MdnsInterface, MdnsReport, UnusableReason},
    node::{message_size::MAX_REPORTED_ADDRESSES, timing::sleep_until_some},
};
use packet::{Packet, PeerRecord};
use socket::{Connectivity, Datagram, SocketEvent, SocketHandle};
use usable::{differs_only_in_port, usable_addresses};

/// The maximum number of peers to track, which is more than a local network has.
const MAX_PEERS: usize = 1_000;
/// The maximum number of ignored messages listed in one report.
const MAX_IGNORED: usize = 20;
/// Longer TTLs are capped to this. The longest one seen in practice is py-libp2p's, at 75 minutes.
const MAX_TTL: Duration = Duration::from_hours(2);
/// How long a report is delayed, so that it can include other messages that arrive in the meantime.
const REPORT_DELAY: Duration = Duration::from_secs(1);
/// The minimum time between two responses on one interface (RFC 6762, section 6).
const MIN_RESPONSE_INTERVAL: Duration = Duration::from_secs(1);

/// Turns received mDNS messages into [`MdnsEvent`]s, and expires announcements.
pub(super) struct Mdns {
    local_peer_id: PeerId,
    listen_addresses: Vec<Multiaddr>,
    socket_rx: mpsc::Receiver<SocketEvent>,
    /// Sends responses to the socket. This is `None` in most tests.
    response_tx: Option<mpsc::Sender<Datagram>>,
    /// This is `None` in tests.
    connectivity_tx: Option<mpsc::UnboundedSender<Connectivity>>,
    is_blocked: bool,
    /// When the last response was sent, by interface address.
    last_response_at: HashMap<Ipv4Addr, Instant>,
    interfaces: Vec<ActiveInterface>,
    peers: HashMap<PeerId, AnnouncedPeer>,
    /// The peers that have announced themselves since the last report.
    unreported_peers: Vec<PeerId>,
    /// The messages that have been ignored since the last report.
    ignored: Vec<IgnoredResponse>,
    /// Whether [`MdnsEvent::DuplicateIdentity`] has already been emitted.
    has_reported_duplicate: bool,
    next_report_at: Option<Instant>,
    pending_events: VecDeque<MdnsEvent>,
}

/// A network interface on which messages are being received.
struct ActiveInterface {
    network: Ipv4Net,
    stats: MdnsInterface,
}

struct AnnouncedPeer {
    /// The source address of the latest announcement.
    sender: Ipv4Addr,
    /// The addresses that can be dialed, newest first.
    addresses: Vec<ExpiringAddress>,
    /// The reason why there are no such addresses.
    unusable: Option<UnusableReason>,
    heard_at: Instant,
    expires_at: Instant,
    is_expired: bool,
}

struct ExpiringAddress {
    address: Multiaddr,
    expires_at: Instant,
}

#[derive(Debug)]
pub(in crate::node) enum MdnsEvent {
    /// A peer announced itself, or announced additional addresses.
    Discovered(PeerId, Vec<Multiaddr>),
    /// A peer's announcement expired.
    Expired(PeerId),
    /// A peer's announcement expired [`MDNS_GRACE_PERIOD`] ago, and the peer is no longer tracked.
    Forgotten(PeerId),
    /// A summary of the messages received since the last report.
    Report(MdnsReport),
    /// Another process, at the given address, uses this node's identity.
    DuplicateIdentity(Ipv4Addr),
    /// Not even this node's own queries arrive.
    Blocked,
    /// See [`SocketEvent::ListenFailed`].
    ListenFailed { network: Option<Ipv4Net>, reason: String },
}

/// Parses `bytes` as a message from the local network, and applies it to a node that knows no peers yet.
#[cfg(feature = "fuzzing")]
pub fn fuzz_mdns_packet(bytes: &[u8]) {
    let Some(packet) = packet::parse(bytes) else { return };

    let (_, socket_rx) = mpsc::channel(1);
    let mut mdns = Mdns::from_receiver(PeerId::random(), socket_rx);
    mdns.on_socket_event(SocketEvent::InterfaceUp(Ipv4Net::new_assert(Ipv4Addr::new(10, 0, 0, 1), 24)));
    mdns.on_socket_event(SocketEvent::Packet(Ipv4Addr::new(10, 0, 0, 2), packet));

    // The report is due first. Then the announcements expire, and finally they are forgotten.
    while let Some(deadline) = mdns.next_deadline() {
        mdns.process_deadlines(deadline);
    }
}

impl Mdns {
    /// Opens the mDNS socket and starts listening.
    pub(super) fn new(local_peer_id: PeerId) -> io::Result<Self> {
        let SocketHandle { event_rx, response_tx, connectivity_tx } = socket::spawn()?;
        Ok(Self {
            response_tx: Some(response_tx),
            connectivity_tx: Some(connectivity_tx),
            ..Self::from_receiver(local_peer_id, event_rx)
        })
    }

    fn from_receiver(local_peer_id: PeerId, socket_rx: mpsc::Receiver<SocketEvent>) -> Self {
        Self {
            local_peer_id,
            listen_addresses: Vec::new(),
            socket_rx,
            response_tx: None,
            connectivity_tx: None,
            is_blocked: false,
            last_response_at: HashMap::new(),
            interfaces: Vec::new(),
            peers: HashMap::new(),
            unreported_peers: Vec::new(),
            ignored: Vec::new(),
            has_reported_duplicate: false,
            next_report_at: None,
            pending_events: VecDeque::new(),
        }
    }

    /// Sets the node's listen addresses. They are sent in responses, and distinguish the node's own responses
    /// from those of another process with the same identity.
    pub(super) fn set_listen_addresses(&mut self, addresses: Vec<Multiaddr>) {
        self.listen_addresses = addresses;
    }

    fn set_connectivity(&self, connectivity: Connectivity) {
        if let Some(connectivity_tx) = &self.connectivity_tx {
            let _ = connectivity_tx.send(connectivity);
        }
    }

    /// Waits for the next event.
    pub(super) async fn next_event(&mut self) -> MdnsEvent {
        loop {
            if let Some(event) = self.pending_events.pop_front() {
                return event;
            }

            let deadline = self.next_deadline();
            tokio::select! {
                Some(event) = self.socket_rx.recv() => self.on_socket_event(event),
                () = sleep_until_some(deadline) => self.process_deadlines(Instant::now()),
            }
        }
    }

    /// Returns the peers whose announcements have not expired.
    fn live_peers(&self) -> impl Iterator<Item = (&PeerId, &AnnouncedPeer)> {
        self.peers.iter().filter(|(_, announced)| !announced.is_expired)
    }

    /// Returns a report that covers all live peers, instead of only those heard since the last report.
    fn full_report(&self) -> MdnsReport {
        let now = Instant::now();
        let announcements = self.live_peers().map(|(peer, announced)| announced.to_announcement(*peer, now)).collect();
        MdnsReport { announcements, ..self.interface_report() }
    }

    /// Returns a report of only the interfaces. Loopback counts once a query has arrived, which shows that it works.
    fn interface_report(&self) -> MdnsReport {
        let stats = self.interfaces.iter().map(|interface| interface.stats);
        MdnsReport {
            interfaces: stats.clone().filter(|stats| !stats.address.is_loopback()).collect(),
            loopback: stats.clone().find(|stats| stats.address.is_loopback() && stats.local_queries > 0),
            blocked: self.is_blocked,
            ..MdnsReport::default()
        }
    }

    /// Returns the next time at which a peer expires or is forgotten, or a report is due.
    fn next_deadline(&self) -> Option<Instant> {
        self.peers.values().map(AnnouncedPeer::deadline).chain(self.next_report_at).min()
    }

    fn on_socket_event(&mut self, event: SocketEvent) {
        let now = Instant::now();
        match event {
            SocketEvent::InterfaceUp(network) => self.add_interface(network),
            SocketEvent::InterfaceDown(address) => self.remove_interface(address),
            SocketEvent::Blocked(is_blocked) => {
                self.is_blocked = is_blocked;
                self.emit_report(now);
                if is_blocked {
                    self.pending_events.push_back(MdnsEvent::Blocked);
                }
            }
            SocketEvent::Packet(sender, Packet::Query) => self.on_query(sender, now),
            SocketEvent::Packet(sender, Packet::Response(records)) => {
                for record in records {
                    self.on_peer_record(sender, &record, now);
                }
            }
            SocketEvent::Packet(sender, Packet::Ignored(reason)) => self.record_ignored(sender, None, reason),
            SocketEvent::ListenFailed { network, reason } => {
                self.pending_events.push_back(MdnsEvent::ListenFailed { network, reason });
            }
        }
        self.next_report_at.get_or_insert(now + REPORT_DELAY);
    }

    fn add_interface(&mut self, network: Ipv4Net) {
        self.remove_interface(network.addr());
        let stats = MdnsInterface {
            address: network.addr().into(),
            prefix: network.prefix_len(),
            local_queries: 0,
            remote_queries: 0,
            own_responses: 0,
            peer_responses: 0,
        };
        self.interfaces.push(ActiveInterface { network, stats });
    }

    fn remove_interface(&mut self, address: Ipv4Addr) {
        self.interfaces.retain(|interface| interface.network.addr() != address);
    }

    fn on_query(&mut self, sender: Ipv4Addr, now: Instant) {
        let is_local = self.is_local_address(sender);
        let Some(interface) = self.interface_for(sender) else { return };
        if is_local {
            interface.stats.local_queries += 1;
        } else {
            interface.stats.remote_queries += 1;
        }

        let interface_address = interface.network.addr();
        // Scripts wait for the responses to the first query. On loopback, it also shows that mDNS works.
        if is_local && interface.stats.local_queries == 1 {
            self.next_report_at = Some(now);
        }
        self.respond(interface_address, now);
    }

    /// Sends a response, unless one was sent on the same interface too recently.
    ///
    /// libp2p-mdns responds to every query, but not on loopback. A node that kept silent there would hide from a script.
    fn respond(&mut self, interface: Ipv4Addr, now: Instant) {
        let Some(response_tx) = &self.response_tx else { return };
        let is_recent = |last: &Instant| now.duration_since(*last) < MIN_RESPONSE_INTERVAL;
        if !interface.is_loopback() && self.last_response_at.get(&interface).is_some_and(is_recent) {
            return;
        }

        if let Some(payload) = response::encode(&self.local_peer_id, &self.listen_addresses, interface) {
            // Dropping the response is harmless, because the peer will query again.
            let _ = response_tx.try_send(Datagram { interface, payload });
            self.last_response_at.insert(interface, now);
        }
    }

    fn on_peer_record(&mut self, sender: Ipv4Addr, record: &PeerRecord, now: Instant) {
        if record.peer == self.local_peer_id {
            self.on_own_record(sender, &record.addresses);
            return;
        }

        if let Some(interface) = self.interface_for(sender) {
            interface.stats.peer_responses += 1;
        }
        if record.ttl.is_zero() {
            self.on_goodbye(&record.peer, now);
        } else {
            self.on_announcement(sender, record, now);
        }
    }

    /// Handles a record with this node's peer ID, which is either its own response or comes from a duplicate.
    fn on_own_record(&mut self, sender: Ipv4Addr, addresses: &[Multiaddr]) {
        // The sender does not settle this, because an mDNS repeater forwards responses from its own address. A
        // duplicate, however, listens on different addresses.
        let is_local = self.is_local_address(sender);
        let has_own_addresses = addresses.iter().all(|address| self.listen_addresses.contains(address));
        let is_own_response = has_own_addresses || (is_local && self.listen_addresses.is_empty());

        if !is_own_response {
            if !self.has_reported_duplicate {
                self.has_reported_duplicate = true;
                self.pending_events.push_back(MdnsEvent::DuplicateIdentity(sender));
            }
            self.record_ignored(sender, Some(self.local_peer_id), UnusableReason::DuplicateIdentity);
            return;
        }

        let Some(interface) = self.interface_for(sender) else { return };
        if is_local {
            interface.stats.own_responses += 1;
        } else {
            interface.stats.peer_responses += 1;
        }
    }

    /// Handles a record with a TTL of zero, by which a peer withdraws its announcement.
    fn on_goodbye(&mut self, peer: &PeerId, now: Instant) {
        if let Some(announced) = self.peers.get_mut(peer) {
            announced.expires_at = announced.expires_at.min(now);
        }
        self.process_deadlines(now);
    }

    fn on_announcement(&mut self, sender: Ipv4Addr, record: &PeerRecord, now: Instant) {
        let peer = record.peer;
        let expires_at = now + record.ttl.min(MAX_TTL);

        let previous = self.peers.remove(&peer);
        let was_absent = previous.as_ref().is_none_or(|previous| previous.is_expired);
        let mut old_addresses = previous.map_or_default(|previous| previous.addresses);
        old_addresses.retain(|old| old.expires_at > now);

        // An unusable announcement only matters if no earlier address is still valid.
        let (usable, unusable) = match usable_addresses(&record.addresses, sender, self.is_local_address(sender)) {
            Ok(usable) => (usable, None),
            Err(reason) if old_addresses.is_empty() => (Vec::new(), Some(reason)),
            Err(_) => (Vec::new(), None),
        };

        let added: Vec<_> = usable
            .iter()
            .take(MAX_REPORTED_ADDRESSES)
            .filter(|address| old_addresses.iter().all(|old| old.address != **address))
            .collect();
        let has_changed_port =
            added.iter().any(|new| old_addresses.iter().any(|old| differs_only_in_port(new, &old.address)));
        if let Some(reason) = unusable {
            self.record_ignored(sender, Some(peer), reason);
        } else if has_changed_port {
            self.record_ignored(sender, Some(peer), UnusableReason::OtherPort);
        }

        let mut addresses: Vec<_> =
            usable.iter().map(|address| ExpiringAddress { address: address.clone(), expires_at }).collect();
        addresses.extend(old_addresses.into_iter().filter(|old| !usable.contains(&old.address)));
        addresses.truncate(MAX_REPORTED_ADDRESSES);
        let announced = AnnouncedPeer { sender, addresses, unusable, heard_at: now, expires_at, is_expired: false };

        if was_absent || !added.is_empty() {
            self.pending_events.push_back(MdnsEvent::Discovered(peer, announced.multiaddrs()));
        }
        if !self.unreported_peers.contains(&peer) {
            self.unreported_peers.push(peer);
        }
        self.evict_if_full();
        self.peers.insert(peer, announced);
    }

    /// Removes the peer whose announcement expires first if [`MAX_PEERS`] has been reached.
    fn evict_if_full(&mut self) {
        if self.peers.len() < MAX_PEERS {
            return;
        }
        if let Some((&peer, _)) = self.peers.iter().min_by_key(|(_, announced)| announced.expires_at) {
            self.peers.remove(&peer);
            self.pending_events.extend([MdnsEvent::Expired(peer), MdnsEvent::Forgotten(peer)]);
        }
    }

    /// Expires and forgets peers, and emits a report if one is due.
    fn process_deadlines(&mut self, now: Instant) {
        self.peers.retain(|peer, announced| {
            if announced.deadline() > now {
                return true;
            }
            if announced.is_expired {
                self.pending_events.push_back(MdnsEvent::Forgotten(*peer));
                return false;
            }
            announced.is_expired = true;
            self.pending_events.push_back(MdnsEvent::Expired(*peer));
            true
        });

        if self.next_report_at.is_some_and(|due| due <= now) {
            self.next_report_at = None;
            self.emit_report(now);
        }
    }

    fn emit_report(&mut self, now: Instant) {
        let announcements = std::mem::take(&mut self.unreported_peers)
            .into_iter()
            .filter_map(|peer| Some(self.peers.get(&peer)?.to_announcement(peer, now)))
            .collect();
        let ignored = std::mem::take(&mut self.ignored);
        let report = MdnsReport { announcements, ignored, ..self.interface_report() };
        self.pending_events.push_back(MdnsEvent::Report(report));
    }

    /// Adds an ignored message to the next report.
    fn record_ignored(&mut self, sender: Ipv4Addr, peer: Option<PeerId>, reason: UnusableReason) {
        let ignored = IgnoredResponse { from: sender.into(), peer, reason };
        if self.ignored.len() < MAX_IGNORED && !self.ignored.contains(&ignored) {
            self.ignored.push(ignored);
        }
    }

    /// Returns whether `address` is in the subnet of an interface on which no other machine has been heard.
    pub(super) fn hears_nobody_near(&self, address: Ipv4Addr) -> bool {
        let is_quiet =
            |interface: &ActiveInterface| interface.network.contains(&address) && interface.stats.remote_queries == 0;
        !self.is_blocked
            && self.peers.is_empty()
            && !self.is_local_address(address)
            && self.interfaces.iter().any(is_quiet)
    }

    /// Returns whether `address` belongs to this machine.
    fn is_local_address(&self, address: Ipv4Addr) -> bool {
        address.is_loopback() || self.interfaces.iter().any(|interface| interface.network.addr() == address)
    }

    /// Returns the interface with the most specific network that contains `sender`.
    fn interface_for(&mut self, sender: Ipv4Addr) -> Option<&mut ActiveInterface> {
        self.interfaces
            .iter_mut()
            .filter(|interface| interface.network.contains(&sender))
            .max_by_key(|interface| interface.network.prefix_len())
    }
}

impl AnnouncedPeer {
    /// Returns when the peer expires or, if it already has, when it will be forgotten.
    fn deadline(&self) -> Instant {
        if self.is_expired { self.expires_at + MDNS_GRACE_PERIOD } else { self.expires_at }
    }

    fn multiaddrs(&self) -> Vec<Multiaddr> {
        self.addresses.iter().map(|entry| entry.address.clone()).collect()
    }

    fn to_announcement(&self, peer: PeerId, now: Instant) -> Announcement {
        Announcement {
            peer,
            from: self.sender.into(),
            ago: now.saturating_duration_since(self.heard_at),
            expires_in: self.expires_at.saturating_duration_since(now),
            unusable: self.unusable,
        }
    }
}
