//! Keeps a confined node in step with its gate: tells the gate whom the node meets, saves and shares the homes, ends
//! the connections that they rule out, and tells the user.

use std::{
    collections::HashSet,
    mem,
    net::IpAddr,
    time::{Duration, Instant},
};

use netdev::ipnet::IpNet;
use tokio::{task::JoinHandle, time::sleep_until};

use super::{
    context::Context,
    home::{Gate, Ruling, SavedHomes},
    host::{interfaces, suspend::SuspendDetector},
    listeners::InterfaceChange,
    peers::{Peers, warn_of_added_home},
    routing::table,
    transport,
};
use crate::{
    data::cache::SavedPeer,
    dht::PeerId,
    event::{Event, OutsiderRemedy, Warning},
};

/// How often the links are read. A machine can change its network without changing its address.
const SURVEY_INTERVAL: Duration = Duration::from_secs(5);

pub(super) struct Confinement {
    gate: Gate,
    survey: Option<JoinHandle<()>>,
    next_survey_at: Instant,
    suspends: SuspendDetector,
    /// What the data directory has been told.
    saved: SavedHomes,
    is_away: bool,
    /// The advice that warnings about outsiders have given.
    outsider_remedies: HashSet<OutsiderRemedy>,
    /// The foreign subnets of which the user has been warned.
    reported_subnets: HashSet<IpNet>,
}

impl Confinement {
    /// Returns `None` if the node is not confined.
    pub(super) fn new(ctx: &Context) -> Option<Self> {
        Some(Self {
            gate: ctx.gate.clone()?,
            survey: None,
            next_survey_at: Instant::now(),
            suspends: SuspendDetector::new(),
            saved: ctx.config.homes.clone(),
            is_away: false,
            outsider_remedies: HashSet::new(),
            reported_subnets: HashSet::new(),
        })
    }

    /// Continues from a data directory. Even the briefest script must know where it is.
    pub(super) async fn restore(&self, peers: &[SavedPeer], has_values: bool) {
        let remote_ips = |saved: &SavedPeer| -> Vec<IpAddr> {
            let ips = saved.addresses.iter().filter_map(transport::canonical_ip);
            ips.filter(|ip| !interfaces::has_address(*ip)).collect()
        };
        let peers: Vec<(PeerId, Vec<IpAddr>)> = peers.iter().map(|saved| (saved.peer, remote_ips(saved))).collect();
        self.gate.lock().restore(&peers, has_values);
        self.gate.read_links(Duration::ZERO).await;
    }

    pub(super) fn to_event(&self) -> Option<Event> {
        self.is_away.then_some(Event::Away { is_away: true })
    }

    /// Starts a survey when one is due, and waits for its end. This method is cancel safe.
    pub(super) async fn next_survey(&mut self) {
        if self.survey.is_none() {
            sleep_until(self.next_survey_at.into()).await;
            self.next_survey_at = Instant::now() + SURVEY_INTERVAL;
        }
        let survey = self.survey.get_or_insert_with(|| tokio::spawn(self.gate.clone().survey()));
        // The task fails only after a panic, which has been reported.
        let _ = survey.await;
        self.survey = None;
    }

    pub(super) fn on_interface_changes(&mut self, changes: &[InterfaceChange]) {
        self.gate.lock().on_interruption(|ip| changes.iter().any(|change| change.address == ip && !change.is_up));
        self.next_survey_at = Instant::now();
    }

    /// Acts on what the gate has learned.
    pub(super) fn follow_up(&mut self, ctx: &mut Context, peers: &mut Peers) {
        if self.suspends.check().is_some() {
            self.gate.lock().on_interruption(|_| true);
            self.next_survey_at = Instant::now();
        }
        if ctx.value_count() > 0 {
            self.gate.lock().on_values_held(ctx.config.data.is_some());
        }

        let news = self.gate.lock().take_news();
        if news.needs_reading {
            self.next_survey_at = Instant::now();
        }
        if news.has_changed {
            self.share_homes(ctx);
            self.report_away(ctx);
            self.judge_connected_peers(ctx, peers);
            peers.redial_refused_peers(ctx);
        }
        for added in news.added {
            self.reported_subnets.clear();
            let warning = warn_of_added_home(ctx, added);
            ctx.warn(warning);
        }
        if let Some(ip) = news.outsider {
            self.warn_of_outsider(ctx, ip);
        }
        if let Some(subnet) = news.foreign_subnet
            && self.reported_subnets.insert(subnet)
        {
            self.warn_of_foreign_subnet(ctx, subnet);
        }
    }

    fn share_homes(&mut self, ctx: &mut Context) {
        if let Some(labels) = ctx.swarm.behaviour_mut().home_label.as_mut() {
            labels.update();
        }
        let saved = self.gate.lock().saved().clone();
        if mem::replace(&mut self.saved, saved) != self.saved
            && let Some(data) = &ctx.config.data
        {
            data.lock().save_homes(&self.saved.to_entries());
        }
    }

    fn report_away(&mut self, ctx: &mut Context) {
        let whereabouts = self.gate.lock().judge_whereabouts();
        let is_away = whereabouts == Ruling::Away;
        if whereabouts != Ruling::Wait && mem::replace(&mut self.is_away, is_away) != is_away {
            ctx.emit(Event::Away { is_away });
        }
    }

    fn judge_connected_peers(&self, ctx: &mut Context, peers: &mut Peers) {
        let connected: Vec<PeerId> = peers.connected().keys().copied().collect();
        for peer in connected {
            let refusal = self.gate.lock().find_refusal(&peer);
            if let Some(failure) = refusal {
                peers.part_with(ctx, peer, &failure);
            }
        }
    }

    fn warn_of_outsider(&mut self, ctx: &mut Context, ip: IpAddr) {
        let remedy = if self.gate.lock().is_on_bridge(ip) {
            OutsiderRemedy::HostNetwork
        } else if ctx.config.mdns.is_on() && table::len(ctx) > 0 {
            OutsiderRemedy::Mdns
        } else if ctx.config.data.is_some() && !self.saved.homes.is_empty() {
            OutsiderRemedy::MoveData
        } else {
            OutsiderRemedy::NoMdns
        };
        if self.outsider_remedies.insert(remedy) {
            ctx.warn(Warning::OutsideCaller { from: ip.to_string(), remedy });
        }
    }

    fn warn_of_foreign_subnet(&self, ctx: &mut Context, subnet: IpNet) {
        let value_count = ctx.value_count();
        let has_home_subnet = self.saved.homes.iter().any(|home| home.subnet() == subnet);
        let network = if has_home_subnet { format!("{subnet} with this router") } else { subnet.to_string() };
        ctx.warn(Warning::OtherLocalNetwork { network, value_count, is_saved: ctx.config.data.is_some() });
    }
}
