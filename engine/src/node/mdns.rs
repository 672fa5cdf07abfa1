//! Peers that announce themselves by mDNS. libp2p's own behaviour sends queries and responses; incoming messages are
//! read here, because it ignores TXT records among the answers, where js-libp2p puts them, and reports neither when a
//! peer was last heard nor when its announcement expires. Programs from before 2022 do not understand its responses, so
//! they get one more.
//!
//! ```text
//!   socket (port 5353) ─► packet (parses messages) ─► Mdns (announced peers, expiry) ─► the node
//!      ▲                                               │
//!      └───────────────── old_form ◄───────────────────┘
//! ```

mod newcomers;
mod old_form;
mod packet;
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

use super::{discovery::MAX_ADDRESSES, timing::until, transport};
use crate::dht::{Announcement, Ignored, Interface, LAPSED_FOR, MdnsReport, Multiaddr, PeerId, Unusable};
use packet::{Named, Packet};
use socket::MdnsInput;
use usable::{has_other_port, usable};

/// Peers kept: more than a local network has.
const MAX_PEERS: usize = 1_000;
/// Ignored messages listed per report.
const MAX_IGNORED: usize = 20;
/// The longest accepted TTL. The longest one seen is py-libp2p's, 75 minutes.
const MAX_TTL: Duration = Duration::from_secs(2 * 60 * 60);
/// The delay of a report, which collects what else arrives meanwhile.
const REPORT_AFTER: Duration = Duration::from_secs(1);
/// The shortest time between two responses on one interface (RFC 6762, section 6).
const RESPONSE_INTERVAL: Duration = Duration::from_secs(1);

pub(super) struct Mdns {
    me: PeerId,
    listening: Vec<Multiaddr>,
    inputs: mpsc::Receiver<MdnsInput>,
    /// Where responses are sent; none in tests.
    answers: Option<mpsc::Sender<socket::Datagram>>,
    /// When the last response was sent on each interface, by its address.
    answered: HashMap<Ipv4Addr, Instant>,
    interfaces: Vec<(Ipv4Net, Interface)>,
    peers: HashMap<PeerId, Announced>,
    /// Peers that announced themselves since the last report, and unusable messages.
    heard: Vec<PeerId>,
    ignored: Vec<Ignored>,
    /// Whether another program with this node's identity was reported.
    has_twin: bool,
    report_due: Option<Instant>,
    news: VecDeque<News>,
}

/// A peer that announced itself.
struct Announced {
    from: Ipv4Addr,
    /// Where it can be dialed, newest first, and when each address expires.
    addresses: Vec<(Multiaddr, Instant)>,
    unusable: Option<Unusable>,
    heard: Instant,
    lapses: Instant,
    is_lapsed: bool,
}

/// What mDNS reports to the node.
#[derive(Debug)]
pub(super) enum News {
    /// A peer announced itself, or announced more addresses.
    Discovered(PeerId, Vec<Multiaddr>),
    /// A peer's announcement expired.
    Lapsed(PeerId),
    /// A peer's announcement expired [`LAPSED_FOR`] ago.
    Forgotten(PeerId),
    /// What was heard since the last report.
    Report(MdnsReport),
    /// Another program has this node's identity.
    Twin(Ipv4Addr),
    /// Messages cannot be received on the interface `at`. If `at` is none, new interfaces are no longer noticed.
    /// `reason` is the system's.
    Deaf { at: Option<Ipv4Net>, reason: String },
}

impl Mdns {
    pub(super) fn new(me: PeerId) -> io::Result<Self> {
        let (inputs, answers) = socket::listen()?;
        Ok(Self { answers: Some(answers), ..Self::hearing(me, inputs) })
    }

    fn hearing(me: PeerId, inputs: mpsc::Receiver<MdnsInput>) -> Self {
        let (listening, interfaces, peers, heard, ignored, has_twin, report_due, news) = Default::default();
        let (answers, answered) = Default::default();
        Self { me, listening, inputs, answers, answered, interfaces, peers, heard, ignored, has_twin, report_due, news }
    }

    /// Notes where this node listens. This tells its own responses from those of another program with its identity.
    pub(super) fn listens(&mut self, at: Vec<Multiaddr>) {
        self.listening = at;
    }

    pub(super) async fn next(&mut self) -> News {
        loop {
            if let Some(news) = self.news.pop_front() {
                return news;
            }
            let due = self.due();
            tokio::select! {
                Some(input) = self.inputs.recv() => self.take(input),
                () = until(due) => self.tick(Instant::now()),
            }
        }
    }

    /// Returns all known peers and a report, for a new observer.
    pub(super) fn known(&self) -> (Vec<(PeerId, Vec<Multiaddr>)>, MdnsReport) {
        let now = Instant::now();
        let present = || self.peers.iter().filter(|(_, announced)| !announced.is_lapsed);
        let peers = present().map(|(peer, announced)| (*peer, announced.dialed())).collect();
        let announcements = present().map(|(peer, announced)| announced.announcement(*peer, now)).collect();
        (peers, MdnsReport { interfaces: self.interfaces(), announcements, ignored: Vec::new() })
    }

    fn interfaces(&self) -> Vec<Interface> {
        self.interfaces.iter().map(|(_, interface)| *interface).collect()
    }

    /// Returns when the next announcement or report is due.
    fn due(&self) -> Option<Instant> {
        self.peers.values().map(Announced::due).chain(self.report_due).min()
    }

    fn take(&mut self, input: MdnsInput) {
        let now = Instant::now();
        match input {
            MdnsInput::Up(net) => {
                let (address, prefix) = (net.addr(), net.prefix_len());
                self.interfaces.retain(|(known, _)| known.addr() != address);
                self.interfaces.push((
                    net,
                    Interface { address: address.into(), prefix, asked: 0, heard: 0, answered: 0, answers: 0 },
                ));
            }
            MdnsInput::Down(address) => self.interfaces.retain(|(known, _)| known.addr() != address),
            MdnsInput::Packet(from, Packet::Query) => {
                let is_here = self.is_here(from);
                self.count(from, |on| if is_here { &mut on.asked } else { &mut on.heard });
                self.answer(from, now);
            }
            MdnsInput::Deaf { at, reason } => self.news.push_back(News::Deaf { at, reason }),
            MdnsInput::Packet(from, Packet::Ignored(reason)) => {
                self.ignore(Ignored { from: from.into(), peer: None, reason });
            }
            MdnsInput::Packet(from, Packet::Answer(all)) => {
                for named in all {
                    self.named(from, named, now);
                }
            }
        }
        self.report_due.get_or_insert(now + REPORT_AFTER);
    }

    /// Responds to a query in the old form, on the interface where it arrived.
    fn answer(&mut self, from: Ipv4Addr, now: Instant) {
        let (Some(answers), Some(at)) = (&self.answers, self.interface_of(from)) else { return };
        let at = at.0.addr();
        if self.answered.get(&at).is_some_and(|last| now.duration_since(*last) < RESPONSE_INTERVAL) {
            return;
        }
        let there = self.listening.iter().filter(|address| transport::ip_of(address) == Some(at.into()));
        if let Some(answer) = old_form::answer(&self.me, there) {
            let _ = answers.try_send((at, answer)); // if it is dropped: the peer will query again
            self.answered.insert(at, now);
        }
    }

    /// Returns the interface whose network a sender is in.
    fn interface_of(&self, from: Ipv4Addr) -> Option<&(Ipv4Net, Interface)> {
        self.interfaces.iter().filter(|(net, _)| net.contains(&from)).max_by_key(|(net, _)| net.prefix_len())
    }

    fn named(&mut self, from: Ipv4Addr, named: Named, now: Instant) {
        let peer = named.peer;
        if peer != self.me {
            self.count(from, |on| &mut on.answers);
            return match named.ttl {
                Duration::ZERO => self.on_goodbye(&peer, now),
                _ => self.announced(from, named, now),
            };
        }
        let is_here = self.is_here(from);
        // a repeater resends this node's response from its own address; a twin listens at other addresses
        let is_ours = named.addresses.iter().all(|address| self.listening.contains(address));
        if is_ours || is_here && self.listening.is_empty() {
            self.count(from, |on| if is_here { &mut on.answered } else { &mut on.answers });
        } else {
            if !std::mem::replace(&mut self.has_twin, true) {
                self.news.push_back(News::Twin(from));
            }
            self.ignore(Ignored { from: from.into(), peer: Some(peer), reason: Unusable::Twin });
        }
    }

    /// Handles a goodbye: the peer withdraws its announcement.
    fn on_goodbye(&mut self, peer: &PeerId, now: Instant) {
        if let Some(known) = self.peers.get_mut(peer) {
            known.lapses = known.lapses.min(now);
        }
        self.tick(now);
    }

    fn announced(&mut self, from: Ipv4Addr, Named { peer, addresses, ttl }: Named, now: Instant) {
        let lapses = now + ttl.min(MAX_TTL);
        let known = self.peers.remove(&peer);
        let is_back = known.as_ref().is_none_or(|known| known.is_lapsed);
        let mut before = known.map(|known| known.addresses).unwrap_or_default();
        before.retain(|(_, lapses)| *lapses > now);
        let (usable, unusable) = match usable(&addresses, from, self.is_here(from)) {
            Ok(usable) => (usable, None),
            Err(reason) => (Vec::new(), Some(reason).filter(|_| before.is_empty())),
        };
        let is_new = |address: &Multiaddr| !before.iter().any(|(known, _)| known == address);
        let new: Vec<&Multiaddr> = usable.iter().take(MAX_ADDRESSES).filter(|address| is_new(address)).collect();
        let has_moved = has_other_port(&new, before.iter().map(|(address, _)| address));
        let has_news = is_back || !new.is_empty();
        let mut all: Vec<_> = usable.iter().map(|address| (address.clone(), lapses)).collect();
        all.extend(before.into_iter().filter(|(address, _)| !usable.contains(address)));
        all.truncate(MAX_ADDRESSES);
        if let Some(reason) = unusable.or(has_moved.then_some(Unusable::OtherPort)) {
            self.ignore(Ignored { from: from.into(), peer: Some(peer), reason });
        }
        let announced = Announced { from, addresses: all, unusable, heard: now, lapses, is_lapsed: false };
        if has_news {
            self.news.push_back(News::Discovered(peer, announced.dialed()));
        }
        if !self.heard.contains(&peer) {
            self.heard.push(peer);
        }
        self.make_room();
        self.peers.insert(peer, announced);
    }

    /// Removes the peer whose announcement expires first, if the limit is reached.
    fn make_room(&mut self) {
        if self.peers.len() < MAX_PEERS {
            return;
        }
        if let Some(peer) = self.peers.iter().min_by_key(|(_, known)| known.lapses).map(|(peer, _)| *peer) {
            self.peers.remove(&peer);
            self.news.extend([News::Lapsed(peer), News::Forgotten(peer)]);
        }
    }

    /// Reports what has become due.
    fn tick(&mut self, now: Instant) {
        let news = &mut self.news;
        self.peers.retain(|peer, announced| {
            if announced.due() > now {
                return true;
            }
            let is_over = announced.is_lapsed;
            news.push_back(if is_over { News::Forgotten(*peer) } else { News::Lapsed(*peer) });
            announced.is_lapsed = true;
            !is_over
        });
        if self.report_due.is_some_and(|due| due <= now) {
            self.report_due = None;
            let heard = std::mem::take(&mut self.heard);
            let announcement = |peer: &PeerId| self.peers.get(peer).map(|announced| announced.announcement(*peer, now));
            let announcements = heard.iter().filter_map(announcement).collect();
            let ignored = std::mem::take(&mut self.ignored);
            self.news.push_back(News::Report(MdnsReport { interfaces: self.interfaces(), announcements, ignored }));
        }
    }

    fn ignore(&mut self, ignored: Ignored) {
        if self.ignored.len() < MAX_IGNORED && !self.ignored.contains(&ignored) {
            self.ignored.push(ignored);
        }
    }

    /// Returns whether a message came from this machine.
    fn is_here(&self, from: Ipv4Addr) -> bool {
        self.interfaces.iter().any(|(net, _)| net.addr() == from)
    }

    /// Counts a message at the interface whose network the sender is in.
    fn count(&mut self, from: Ipv4Addr, which: impl Fn(&mut Interface) -> &mut u64) {
        let at = self.interface_of(from).map(|(net, _)| *net);
        if let Some((_, interface)) = self.interfaces.iter_mut().find(|(net, _)| Some(*net) == at) {
            *which(interface) += 1;
        }
    }
}

impl Announced {
    /// Returns when it expires; after that, when it is forgotten.
    fn due(&self) -> Instant {
        if self.is_lapsed { self.lapses + LAPSED_FOR } else { self.lapses }
    }

    fn dialed(&self) -> Vec<Multiaddr> {
        self.addresses.iter().map(|(address, _)| address.clone()).collect()
    }

    fn announcement(&self, peer: PeerId, now: Instant) -> Announcement {
        let Self { from, unusable, heard, lapses, .. } = *self;
        let (ago, lapses_in) = (now.saturating_duration_since(heard), lapses.saturating_duration_since(now));
        Announcement { peer, from: from.into(), ago, lapses_in, unusable }
    }
}
