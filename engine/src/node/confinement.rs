//! Keeps a confined node in step with its gate: tells the gate whom the node meets, saves and shares the home, ends the
//! connections that it rules out, and tells the user.

use std::{
    collections::{HashMap, HashSet},
    mem,
    net::{IpAddr, Ipv4Addr},
    time::Duration,
};

use libp2p::kad::store::RecordStore as _;
use netdev::ipnet::IpNet;
use tokio::time::Instant;

use super::{
    context::Context,
    home::{Gate, Home, Verdict},
    peers::Peers,
    transport,
};
use crate::{
    dht::{Failure, PeerId},
    event::{Event, Warning},
};

/// How often the links are read. A machine can change its network without changing its address.
const SURVEY_INTERVAL: Duration = Duration::from_secs(5);

pub(super) struct Confinement {
    gate: Gate,
    next_survey_at: Instant,
    /// The home that the data directory and the other nodes of this machine have been told.
    shared_home: Option<Home>,
    /// The homes of the connected nodes on this machine.
    local_homes: HashMap<PeerId, Home>,
    is_away: bool,
    has_warned_of_outsider: bool,
    /// The foreign subnets of which the user has been warned.
    reported_subnets: HashSet<IpNet>,
}

impl Confinement {
    /// Returns `None` if the node is not confined.
    pub(super) fn new(ctx: &mut Context) -> Option<Self> {
        let gate = ctx.gate.clone()?;
        let shared_home = gate.home();
        if let Some(home) = shared_home {
            set_label(ctx, home);
        }
        Some(Self {
            gate,
            next_survey_at: Instant::now(),
            shared_home,
            local_homes: HashMap::new(),
            is_away: false,
            has_warned_of_outsider: false,
            reported_subnets: HashSet::new(),
        })
    }

    pub(super) fn to_event(&self) -> Option<Event> {
        self.is_away.then_some(Event::Away { is_away: true })
    }

    pub(super) fn on_interface_changes(&mut self) {
        self.gate.on_addresses_changed();
        self.next_survey_at = Instant::now();
    }

    /// Handles a peer that has sent a request. A brief script is a client, but its values belong to its link too.
    pub(super) fn on_member(&self, ctx: &Context, peers: &Peers, peer: PeerId) {
        if let Some(ip) = connected_ip(ctx, peers, &peer) {
            self.gate.on_member(peer, ip);
        }
    }

    pub(super) fn on_server(&self, ctx: &Context, peers: &Peers, peer: PeerId) {
        if let Some(ip) = connected_ip(ctx, peers, &peer) {
            self.gate.on_server(peer, ip);
        }
    }

    /// Shares the home of another node on this machine, whose values would otherwise travel on through this one.
    ///
    /// Returns `false` if the two have different homes, and must part.
    pub(super) fn try_share_home(&mut self, peer: PeerId, theirs: Home) -> bool {
        let earlier = self.local_homes.insert(peer, theirs);
        match self.gate.home() {
            Some(own) if !own.contradicts(theirs) => {}
            Some(own) if earlier.is_none_or(|earlier| own.contradicts(earlier)) => return false,
            // Either this node has no home, or the user has moved the one that both had.
            _ => self.gate.set_home(theirs),
        }
        true
    }

    pub(super) fn on_disconnected(&mut self, peer: &PeerId) {
        self.local_homes.remove(peer);
    }

    /// Returns why a connected peer is no longer admitted. The home may have been decided since its handshake began.
    pub(super) fn find_refusal(&self, ctx: &Context, peers: &Peers, peer: &PeerId) -> Option<Failure> {
        match self.gate.judge(peer, connected_ip(ctx, peers, peer)?) {
            // A connection whose link is gone ends like any other that breaks.
            Verdict::Admitted | Verdict::Wait | Verdict::Outside => None,
            Verdict::Away => Some(Failure::Away),
        }
    }

    /// Acts on what the gate has learned. This needs no timer, because upkeep wakes a regular node every second.
    pub(super) fn follow_up(&mut self, ctx: &mut Context, peers: &mut Peers) {
        if Instant::now() >= self.next_survey_at {
            self.next_survey_at = Instant::now() + SURVEY_INTERVAL;
            tokio::spawn(self.gate.clone().survey());
        }

        let news = self.gate.take_news();
        if news.has_changed {
            self.share_home(ctx);
            self.report_away(ctx);
            self.judge_connected_peers(ctx, peers);
            peers.redial_refused_peers();
        }
        if news.has_moved
            && let Some(home) = self.shared_home
        {
            self.reported_subnets.clear();
            ctx.warn(Warning::HomeMoved { subnet: home.subnet().to_string() });
        }

        let is_saved = ctx.config.data.is_some() && self.shared_home.is_some();
        if let Some(ip) = news.outsider
            && !mem::replace(&mut self.has_warned_of_outsider, true)
        {
            ctx.warn(Warning::OutsideCaller { from: ip.to_string(), is_saved });
        }
        if let Some(subnet) = news.foreign_subnet
            && self.reported_subnets.insert(subnet)
        {
            let value_count = ctx.kad().store_mut().records().count();
            let has_home_subnet = self.shared_home.is_some_and(|home| home.subnet() == subnet);
            let network = if has_home_subnet { format!("{subnet} with this router") } else { subnet.to_string() };
            ctx.warn(Warning::OtherLocalNetwork { network, value_count, is_saved });
        }
    }

    fn share_home(&mut self, ctx: &mut Context) {
        let Some(home) = self.gate.home().filter(|home| Some(*home) != self.shared_home) else { return };
        self.shared_home = Some(home);
        set_label(ctx, home);
        if let Some(data) = &ctx.config.data {
            data.lock().save_home(&home.to_string());
        }
    }

    fn report_away(&mut self, ctx: &mut Context) {
        let is_away = match self.gate.judge_stranger(Ipv4Addr::LOCALHOST.into()) {
            Verdict::Wait => return,
            verdict => verdict == Verdict::Away,
        };
        if mem::replace(&mut self.is_away, is_away) != is_away {
            ctx.emit(Event::Away { is_away });
        }
    }

    fn judge_connected_peers(&self, ctx: &mut Context, peers: &mut Peers) {
        let connected: Vec<(PeerId, bool)> =
            peers.connected().iter().map(|(peer, connected)| (*peer, connected.is_server == Some(true))).collect();
        for (peer, is_server) in connected {
            if let Some(failure) = self.find_refusal(ctx, peers, &peer) {
                peers.part_with(ctx, peer, &failure);
            } else if is_server {
                // After a move, the node knows only those who are at its new home.
                self.on_member(ctx, peers, peer);
            }
        }
    }
}

fn set_label(ctx: &mut Context, home: Home) {
    if let Some(label) = ctx.swarm.behaviour_mut().home_label.as_mut() {
        label.set_home(home);
    }
}

fn connected_ip(ctx: &Context, peers: &Peers, peer: &PeerId) -> Option<IpAddr> {
    let address = &peers.connected().get(peer)?.address;
    transport::canonical_ip(ctx.kademlia().resolved_address(peer).unwrap_or(address))
}
