//! Dials the other nodes behind a bootstrap name that several nodes share, such as a headless service in Kubernetes.
//!
//! The `redial` module dials the name itself, which connects to only one of its addresses. That may be this node, and
//! nodes that reach each other in pairs would form separate networks. So each name without a peer ID is also resolved
//! here, with a growing delay, for as long as the node runs.

use std::{
    collections::{BTreeMap, HashMap, HashSet},
    mem,
    time::Duration,
};

use futures::{FutureExt as _, StreamExt as _, future::BoxFuture, stream::FuturesUnordered};
use libp2p::{
    multiaddr::Protocol,
    swarm::{ConnectionId, dial_opts::DialOpts},
};
use tokio::time::Instant;
use tracing::info;

use super::Peers;
use crate::{
    dht::{Failure, Multiaddr, PeerId, Way, peer_id_from_address, strip_peer_id},
    event::Warning,
    node::{
        context::Context, host::interfaces, listeners::is_own_address, log_target, timing::sleep_until_some, transport,
    },
};

const MIN_LOOKUP_DELAY: Duration = Duration::from_secs(1);
const MAX_LOOKUP_DELAY: Duration = Duration::from_mins(5);
/// The limit on a name's addresses that are dialed at a time. They are picked at random, so that repeated lookups cover
/// a larger cluster.
const MAX_DIALS_PER_NAME: usize = 8;

/// The bootstrap addresses that have a DNS name and no peer ID.
#[derive(Default)]
pub(super) struct Names {
    by_address: BTreeMap<Multiaddr, Name>,
    lookups: FuturesUnordered<BoxFuture<'static, ResolvedName>>,
    dialing: HashMap<ConnectionId, MemberDial>,
}

struct Name {
    added_at: Instant,
    /// When the next lookup starts, or `None` while one is running.
    lookup_due: Option<Instant>,
    /// The addresses from the last successful lookup, each with the peer that was last reached there.
    members: BTreeMap<Multiaddr, Option<PeerId>>,
    /// Whether the name is known to stand for more than one node, or for this one.
    is_shared: bool,
    has_warned_of_twin: bool,
}

/// The addresses that a name has resolved to. There are none if the lookup failed.
pub(in crate::node) struct ResolvedName {
    name: Multiaddr,
    addresses: Vec<Multiaddr>,
}

/// A dial to one of the addresses of a name.
struct MemberDial {
    name: Multiaddr,
    address: Multiaddr,
}

impl Names {
    /// Starts to resolve a bootstrap address if it has a DNS name and no peer ID.
    pub(super) fn add(&mut self, address: &Multiaddr) {
        if !transport::is_dns_name(address) || peer_id_from_address(address).is_some() {
            return;
        }
        let name = Name {
            added_at: Instant::now(),
            lookup_due: Some(Instant::now()),
            members: BTreeMap::new(),
            is_shared: matches!(address.iter().next(), Some(Protocol::Dnsaddr(_))),
            has_warned_of_twin: false,
        };
        self.by_address.insert(address.clone(), name);
    }

    /// Returns whether a bootstrap address may lead to a different node each time.
    pub(super) fn is_shared(&self, address: &Multiaddr) -> bool {
        self.by_address.get(address).is_some_and(|name| name.is_shared)
    }

    /// Returns the addresses that a bootstrap name has last resolved to.
    pub(super) fn members(&self, address: &Multiaddr) -> impl Iterator<Item = &Multiaddr> {
        self.by_address.get(address).into_iter().flat_map(|name| name.members.keys())
    }

    /// Looks for other nodes at once after a dial to a bootstrap address has led back to this node. Returns `false` if
    /// the address is not one of these names.
    pub(super) fn on_reached_self(&mut self, address: &Multiaddr) -> bool {
        let Some(name) = self.by_address.get_mut(address) else { return false };
        name.is_shared = true;
        name.lookup_due = name.lookup_due.map(|_| Instant::now());
        true
    }

    /// Starts the lookups as they become due, and waits until one has finished. This method is cancel safe.
    pub(super) async fn next_lookup(&mut self) -> ResolvedName {
        loop {
            let next_due = self.by_address.values().filter_map(|name| name.lookup_due).min();
            tokio::select! {
                Some(lookup) = self.lookups.next() => return lookup,
                () = sleep_until_some(next_due) => self.start_due_lookups(),
            }
        }
    }

    fn start_due_lookups(&mut self) {
        let now = Instant::now();
        for (address, name) in &mut self.by_address {
            if name.lookup_due.take_if(|due| *due <= now).is_some() {
                let name = address.clone();
                let lookup = async move {
                    let addresses = transport::look_up_name(&name).await.unwrap_or_default();
                    ResolvedName { name, addresses }
                };
                self.lookups.push(lookup.boxed());
            }
        }
    }

    fn dial_count(&self, name: &Multiaddr) -> usize {
        self.dialing.values().filter(|dial| dial.name == *name).count()
    }
}

impl Name {
    /// Stores the result of a lookup, and schedules the next one. `is_connected` tells whether the peer that was last
    /// reached through the name is still connected.
    fn on_resolved(&mut self, addresses: &[Multiaddr], is_connected: bool) {
        let delay = (self.added_at.elapsed() / 2).clamp(MIN_LOOKUP_DELAY, MAX_LOOKUP_DELAY);
        self.lookup_due = Some(Instant::now() + delay);
        if addresses.is_empty() {
            return;
        }

        // A single host often has one IPv4 and one IPv6 address.
        let is_ipv4 = |address: &&Multiaddr| matches!(address.iter().next(), Some(Protocol::Ip4(_)));
        let ipv4_count = addresses.iter().filter(is_ipv4).count();
        let has_several_hosts = ipv4_count > 1 || addresses.len() - ipv4_count > 1;
        // Some name servers return a different one of the addresses each time.
        let previous = mem::take(&mut self.members);
        let has_rotated =
            is_connected && !previous.is_empty() && addresses.iter().all(|address| !previous.contains_key(address));
        self.is_shared |= has_several_hosts || has_rotated;

        let with_peer = |address: &Multiaddr| (address.clone(), previous.get(address).copied().flatten());
        self.members = addresses.iter().map(with_peer).collect();
    }
}

impl Peers {
    /// Dials some of the nodes behind a shared name that are not connected yet.
    pub(super) fn on_name_resolved(&mut self, ctx: &mut Context, lookup: &ResolvedName) {
        let ResolvedName { name: address, addresses } = lookup;
        let Some(name) = self.names.by_address.get_mut(address) else { return };
        name.on_resolved(addresses, self.redials.is_connected_through(address));
        if !name.is_shared || addresses.is_empty() {
            return;
        }
        if addresses.iter().all(|member| is_this_node(ctx, member)) {
            self.redials.on_own_address(address);
            return;
        }

        let mut candidates = self.unconnected_members(ctx, address);
        fastrand::shuffle(&mut candidates);
        candidates.truncate(MAX_DIALS_PER_NAME.saturating_sub(self.names.dial_count(address)));
        for member in candidates {
            info!(
                target: log_target::DIAL,
                node = %ctx.local_peer_id,
                name = address.to_string(),
                address = member.to_string(),
                "dialing an address of a shared name"
            );
            // Use a new port, because the other node is likely to dial this one at the same time.
            let opts = DialOpts::unknown_peer_id().address(member.clone()).allocate_new_port().build();
            let id = opts.connection_id();
            if ctx.swarm.dial(opts).is_ok() {
                self.names.dialing.insert(id, MemberDial { name: address.clone(), address: member });
            }
        }
    }

    /// Returns the dialable addresses of a name that lead neither to this node nor to a connected peer.
    fn unconnected_members(&self, ctx: &mut Context, address: &Multiaddr) -> Vec<Multiaddr> {
        let Some(name) = self.names.by_address.get(address) else { return Vec::new() };
        let mut in_use: HashSet<Multiaddr> =
            self.connected.values().flat_map(|peer| &peer.server_addresses).cloned().map(strip_peer_id).collect();
        in_use.extend(self.names.dialing.values().map(|dial| strip_peer_id(dial.address.clone())));

        let quic = ctx.config.security.quic_support();
        let is_wanted = |member: &Multiaddr, last_peer: Option<PeerId>| {
            let peer = peer_id_from_address(member).or(last_peer);
            let is_reached = peer.is_some_and(|peer| peer == ctx.local_peer_id || self.connected.contains_key(&peer));
            let is_dialable = Way::from_address(member) == Way::Spoken && !quic.rules_out(member);
            let is_taken = is_this_node(ctx, member) || in_use.contains(&strip_peer_id(member.clone()));
            is_dialable && !is_reached && !is_taken
        };
        name.members
            .iter()
            .filter(|(member, peer)| is_wanted(member, **peer))
            .map(|(member, _)| member.clone())
            .collect()
    }

    /// Counts a connection to an address of a shared name as a connection through that name.
    pub(super) fn on_member_connected(&mut self, id: ConnectionId, peer: PeerId) {
        let Some(dial) = self.names.dialing.remove(&id) else { return };
        if let Some(name) = self.names.by_address.get_mut(&dial.name)
            && let Some(member) = name.members.get_mut(&dial.address)
        {
            *member = Some(peer);
        }
        self.redials.on_reached_through(&dial.name, peer);
    }

    /// Reports a twin at an address of a shared name, or that the last of its running dials has failed.
    pub(super) fn on_member_dial_failed(&mut self, ctx: &mut Context, id: ConnectionId, failure: &Failure) {
        let Some(dial) = self.names.dialing.remove(&id) else { return };
        let Some(name) = self.names.by_address.get_mut(&dial.name) else { return };
        if *failure == Failure::Twin {
            if !mem::replace(&mut name.has_warned_of_twin, true) {
                ctx.warn(Warning::PeerNotReached { address: dial.address, failure: Failure::Twin });
            }
        } else if *failure != Failure::Ourselves && self.names.dial_count(&dial.name) == 0 {
            self.report_unreached_name(ctx, &dial.name, failure);
        }
    }

    /// Returns whether a running dial is to one of these names, so that reaching this node is to be expected.
    pub(super) fn is_dial_to_name(&self, id: ConnectionId) -> bool {
        let is_name = |address| self.names.by_address.contains_key(address);
        self.redials.bootstrap_address_of(id).is_some_and(is_name) || self.names.dialing.contains_key(&id)
    }

    /// Returns whether addresses of a name are being dialed, so that a failure of the name itself is not final.
    pub(super) fn is_dialing_members(&self, name: &Multiaddr) -> bool {
        self.names.dial_count(name) > 0
    }
}

/// Returns whether a resolved address leads to this node. This also works before the listeners have reported their
/// addresses, which a lookup can outrun.
fn is_this_node(ctx: &Context, address: &Multiaddr) -> bool {
    let Some(ip) = transport::ip_address(address) else { return false };
    let is_covered_by = |listener: &Multiaddr| {
        let has_ip = transport::ip_address(listener).is_some_and(|bound| {
            bound == ip || (bound.is_unspecified() && bound.is_ipv4() == ip.is_ipv4() && interfaces::has_address(ip))
        });
        let has_port = listener.iter().nth(1) == address.iter().nth(1);
        has_ip && has_port
    };
    is_own_address(ctx, address) || ctx.config.listen.iter().any(is_covered_by)
}
