//! Tells [`Liveness`] what happens to a node, and carries out the dials, evictions and rejoins that it asks for.

use std::{collections::HashSet, time::Instant};

use kadscope_tap::QueryEnd;
use libp2p::{
    kad,
    swarm::{ConnectionId, DialError, dial_opts::PeerCondition},
};
use tracing::{debug, info};

use super::{
    OpenedConnection, Peers,
    dial::redial_options,
    liveness::{Action, FailedDial, Liveness, Table, is_large},
};
use crate::{
    dht::{Change, ChangeCause, Failure, Multiaddr, PeerId, peer_id_from_address, strip_peer_id},
    node::{
        Config,
        context::Context,
        host::suspend::SuspendDetector,
        kademlia::JoinCause,
        listeners::{self, InterfaceChange, Listeners},
        log_target,
        routing::{Routing, table},
    },
};

pub(super) struct TableKeeper {
    liveness: Liveness,
    suspend_detector: SuspendDetector,
    /// The running dials of [`Action::DialAgain`].
    second_dials: HashSet<ConnectionId>,
    rejoin_query: Option<kad::QueryId>,
}

impl TableKeeper {
    /// Returns `None` for a demo node, which leaves its table to kad.
    pub(super) fn new(config: &Config) -> Option<Self> {
        config.policy.extends_kad.then(|| Self {
            liveness: Liveness::new(fastrand::Rng::new(), Instant::now()),
            suspend_detector: SuspendDetector::new(),
            second_dials: HashSet::new(),
            rejoin_query: None,
        })
    }

    pub(super) fn on_connected(&mut self, connection: &OpenedConnection<'_>) {
        self.second_dials.remove(&connection.id);
        self.liveness.on_response(connection.peer, Instant::now());
        if connection.endpoint.is_dialer() {
            self.liveness.rejoin.on_dial_succeeded();
        }
    }

    pub(super) fn on_pong(&mut self, peer: PeerId) {
        self.liveness.on_response(peer, Instant::now());
    }

    pub(super) fn on_interface_changes(&mut self, config: &Config, changes: &[InterfaceChange]) {
        self.liveness.on_interfaces_changed();
        for change in changes.iter().filter(|change| listeners::covers_ip(config, change.address)) {
            self.liveness.rejoin.on_address_change(change.is_up);
        }
    }
}

struct NodeTable<'a> {
    ctx: &'a mut Context,
    listeners: &'a Listeners,
}

impl Table for NodeTable<'_> {
    fn peers(&mut self) -> Vec<PeerId> {
        table::peers(self.ctx)
    }

    fn is_worth_dialing(&mut self, peer: &PeerId) -> bool {
        let Some(addresses) = table::addresses(self.ctx, peer) else { return false };
        !self.ctx.swarm.is_connected(peer) && !self.listeners.is_unreachable_offline(&addresses)
    }

    fn is_cut_off(&mut self) -> bool {
        let entries = kadscope_tap::table::entries(self.ctx.kad()).into_iter();
        let addresses: Vec<_> = entries.flat_map(|(_, addresses)| addresses).collect();
        self.listeners.is_unreachable_offline(&addresses)
    }

    fn is_paused(&self) -> bool {
        self.ctx.kademlia().is_paused()
    }

    fn is_large(&mut self) -> bool {
        is_large(table::len(self.ctx))
    }
}

impl Peers {
    /// Starts the checks, evictions and rejoins that are due. This needs no timer, because upkeep wakes a regular node
    /// every second.
    pub(in crate::node) fn keep_table(&mut self, ctx: &mut Context, listeners: &Listeners, routing: &mut Routing) {
        let Some(mut keeper) = self.table_keeper.take() else { return };
        if keeper.suspend_detector.check().is_some() {
            keeper.liveness.rejoin.request();
        }

        for action in keeper.liveness.poll(&mut NodeTable { ctx, listeners }, Instant::now()) {
            match action {
                Action::Check(peer, addresses) => {
                    debug!(target: log_target::DIAL, node = %ctx.local_peer_id, %peer, "checking a stale entry");
                    // If the peer is being dialed already, that dial serves as the check.
                    let _ = ctx.swarm.dial(redial_options(peer, addresses, PeerCondition::DisconnectedAndNotDialing));
                }
                Action::DialAgain(peer, addresses) => {
                    info!(target: log_target::DIAL, node = %ctx.local_peer_id, %peer, "dialing a silent entry again");
                    let opts = redial_options(peer, addresses, PeerCondition::Disconnected);
                    let id = opts.connection_id();
                    if ctx.swarm.dial(opts).is_ok() {
                        keeper.second_dials.insert(id);
                    }
                }
                Action::Evict(peer, addresses) => self.evict_dead_peer(ctx, routing, peer, addresses),
                Action::Rejoin => {
                    info!(target: log_target::ROUTING, node = %ctx.local_peer_id, "rejoining after sleep or an outage");
                    // This fails if the table is empty, in which case kad bootstraps as soon as it has a peer.
                    keeper.rejoin_query = ctx.kademlia_mut().start_join(JoinCause::Recovery).ok();
                }
            }
        }
        self.table_keeper = Some(keeper);
    }

    pub(in crate::node) fn on_query_finished(&mut self, ctx: &mut Context, end: &QueryEnd) {
        let Some(keeper) = &mut self.table_keeper else { return };
        let [_, responses, failures] = end.counts;
        if keeper.rejoin_query == Some(end.id) {
            keeper.liveness.rejoin.on_finished(responses);
        } else {
            keeper.liveness.rejoin.on_query_finished(responses, failures, table::len(ctx));
        }
    }

    /// Holds a failed dial against an entry if all of its addresses have been tried. Peers that the user has configured
    /// are never evicted.
    pub(super) fn suspect_entry(
        &mut self,
        ctx: &mut Context,
        listeners: &Listeners,
        id: ConnectionId,
        peer: PeerId,
        error: &DialError,
        failure: &Failure,
    ) {
        let is_configured = self.is_configured_peer(ctx, peer);
        let Some(keeper) = &mut self.table_keeper else { return };
        let is_second = keeper.second_dials.remove(&id);
        let DialError::Transport(attempts) = error else { return };
        if ctx.swarm.is_connected(&peer) {
            return;
        }
        // kad has already removed the failed addresses, except that it always keeps the last one.
        let Some(remaining) = table::addresses(ctx, &peer) else { return };

        let addresses: Vec<_> = attempts.iter().map(|(address, _)| strip_peer_id(address.clone())).collect();
        let all_tried = remaining.into_iter().all(|address| addresses.contains(&strip_peer_id(address)));
        // Another node on this machine responds even while it is offline.
        let can_prove_death = all_tried && !is_configured && !listeners.is_unreachable_offline(&addresses);
        let failure = can_prove_death.then(|| failure.clone());
        keeper.liveness.on_dial_failed(FailedDial { peer, failure, addresses, is_second }, Instant::now());
    }

    /// Returns whether the user has configured this peer, either by its ID or by an address at which it was reached.
    fn is_configured_peer(&self, ctx: &Context, peer: PeerId) -> bool {
        ctx.config.peers.iter().any(|address| peer_id_from_address(address) == Some(peer))
            || self.redials.is_bootstrap(peer)
    }

    fn evict_dead_peer(&mut self, ctx: &mut Context, routing: &mut Routing, peer: PeerId, failed: Vec<Multiaddr>) {
        if !table::contains(ctx, &peer) || ctx.swarm.is_connected(&peer) {
            return;
        }
        let addresses = [self.addresses(ctx, peer), failed].concat();
        ctx.kad().remove_peer(&peer);
        info!(target: log_target::ROUTING, node = %ctx.local_peer_id, %peer, "evicted a peer that cannot be dialed");
        routing.emit_change(ctx, peer, Change::Removed, Some(ChangeCause::Stopped));
        self.fill_free_slot(ctx, routing, &peer);
        self.redial_evicted_peer(ctx, peer, addresses);
    }
}
