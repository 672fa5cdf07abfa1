//! Lets a demo node reach a stable routing table, either from a precomputed table or through a single bootstrap.
//!
//! Any further bootstraps that kad schedules are canceled, if possible before they send a request.

use std::{collections::HashSet, time::Duration};

use futures::{FutureExt as _, StreamExt as _};
use libp2p::{
    kad::{QueryId, QueryInfo, QueryRef},
    swarm::SwarmEvent,
};
use tokio::time::timeout;

use super::{Node, behaviour::BehaviourEvent, kademlia, sleep::peer_checksum, transport};
use crate::dht::{Change, ChangeCause, MAX_K, Multiaddr, PeerId};

/// The timeout for opening a listener. A memory port opens at the first poll.
const LISTENER_OPEN_TIMEOUT: Duration = Duration::from_secs(5);
/// How long to wait for further addresses of an IP listener, which has one per interface.
const EXTRA_ADDRESS_WAIT: Duration = Duration::from_millis(200);
/// kad's event queue is drained after this many insertions, because the queue never releases memory once it has grown.
const INSERTIONS_PER_DRAIN: usize = 8;

impl Node {
    /// Fills the routing table without triggering a bootstrap.
    pub(super) async fn load_initial_table(&mut self, table: Vec<(PeerId, Multiaddr)>) {
        // kad schedules a bootstrap for each new listen address while no peer is connected, so all addresses must have
        // arrived before the bootstrap is suppressed.
        self.wait_for_listeners().await;

        self.initial_table_checksum = Some(peer_checksum(table.iter().map(|(peer, _)| peer)));
        for (index, (peer, address)) in table.into_iter().enumerate() {
            self.kad().add_address(&peer, address);
            if index == 0 {
                // This cancels the bootstrap that the listen addresses have scheduled.
                self.swarm.behaviour_mut().kad.suppress_bootstrap();
            }
            if index % INSERTIONS_PER_DRAIN == 0 {
                self.drain_swarm_events();
            }
        }

        self.swarm.behaviour_mut().kad.suppress_bootstrap();
        self.drain_swarm_events();
        self.report_routing_table();
    }

    /// Waits until every listener has an address, and a little longer if a listener may have several.
    async fn wait_for_listeners(&mut self) {
        let is_memory_only = self.config.listen.iter().all(transport::is_memory);
        loop {
            let all_open = self.swarm.listeners().count() >= self.config.listen.len();
            if all_open && is_memory_only {
                return;
            }

            let wait = if all_open { EXTRA_ADDRESS_WAIT } else { LISTENER_OPEN_TIMEOUT };
            match timeout(wait, self.swarm.select_next_some()).await {
                Ok(event) => self.on_swarm_event(event),
                // Either all addresses have arrived, or a listener has failed, which is reported later.
                Err(_) => return,
            }
        }
    }

    /// Removes peers from the routing table and adds others where buckets have room, without triggering a bootstrap.
    pub(super) fn edit_routing_table(&mut self, to_remove: &HashSet<PeerId>, to_add: &[(PeerId, Multiaddr)]) {
        for peer in self.routing_table_peers().into_iter().filter(|peer| to_remove.contains(peer)) {
            self.kad().remove_peer(&peer);
            self.emit_routing_change(peer, Change::Removed, Some(ChangeCause::NoServer));
        }
        for (peer, address) in to_add {
            self.add_to_routing_table(peer, std::slice::from_ref(address), ChangeCause::ItConnected);
        }
        self.swarm.behaviour_mut().kad.suppress_bootstrap();
    }

    pub(super) fn routing_table_peers(&mut self) -> Vec<PeerId> {
        kadscope_tap::table::entries(self.kad()).into_iter().map(|(peer, _)| peer).collect()
    }

    /// Cancels the redundant second bootstrap of a joining node. kad scheduled it when the first peers were inserted,
    /// because the node knew fewer than 20 peers at that time.
    pub(super) fn on_bootstrapped(&mut self) {
        if self.config.policy.skips_second_bootstrap && self.routing_table_len() >= MAX_K {
            self.swarm.behaviour_mut().kad.suppress_bootstrap();
        }
    }

    /// Ends the lookups of automatic bootstraps that refresh full buckets. Bootstraps started by a command are exempt.
    ///
    /// These lookups cannot add peers. At most, kad would replace disconnected entries with the peers that it dials.
    pub(super) fn skip_full_bucket_refreshes(&mut self) {
        if self.config.policy.refreshes_full_buckets {
            return;
        }

        let refreshes: Vec<_> = self.kad().iter_queries().filter_map(|query| bootstrap_target(&query)).collect();
        for (query, target) in refreshes {
            if self.is_bucket_full(target) && !self.swarm.behaviour().kad.is_commanded(query) {
                self.swarm.behaviour_mut().kad.finish_lookup(query);
            }
        }
    }

    /// Polls the swarm until it has no event ready. kad's own events, one per inserted peer, are discarded.
    fn drain_swarm_events(&mut self) {
        while let Some(Some(event)) = self.swarm.next().now_or_never() {
            let is_kad_event = matches!(&event, SwarmEvent::Behaviour(BehaviourEvent::Kad(kademlia::Event::Kad(_))));
            if !is_kad_event {
                self.on_swarm_event(event);
            }
        }
    }
}

/// If `query` is a bootstrap, returns its ID and the target of its current lookup.
fn bootstrap_target(query: &QueryRef<'_>) -> Option<(QueryId, PeerId)> {
    match query.info() {
        QueryInfo::Bootstrap { peer, .. } => Some((query.id(), *peer)),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use libp2p::{identity::Keypair, kad};

    use super::*;
    use crate::{
        dht::Position,
        node::{Config, Policy},
    };

    #[derive(Clone, Copy)]
    enum Trigger {
        Automatic,
        Command,
    }

    /// Returns a demo node that knows no peers but those of its two farthest buckets, which are full.
    async fn node_with_full_buckets() -> Node {
        let mut config = Config::new(Keypair::generate_ed25519());
        config.policy = Policy::DEMO;
        config.k = 4;
        config.listen = vec!["/memory/0".parse().expect("an address")];
        let mut node = Node::new(config, None).expect("a node");
        node.listen().expect("failed to listen");
        node.load_initial_table(Vec::new()).await; // waits for the listener

        for port in 1_u64.. {
            if node.routing_table_len() == 8 {
                break;
            }
            let peer = Keypair::generate_ed25519().public().to_peer_id();
            if Position::from_peer(&node.local_peer_id).common_prefix(&Position::from_peer(&peer)) < 2 {
                node.kad().add_address(&peer, format!("/memory/{port}").parse().expect("an address"));
            }
        }
        node
    }

    /// Returns whether a bootstrap refreshes the farthest bucket after looking up the node's own ID.
    fn refreshes_farthest_bucket(node: &mut Node, trigger: Trigger) -> bool {
        let bootstrap = |kad: &mut kad::Behaviour<_>| kad.bootstrap();
        let behaviour = &mut node.swarm.behaviour_mut().kad;
        let started = match trigger {
            Trigger::Automatic => bootstrap(behaviour.kad_mut()),
            Trigger::Command => behaviour.start_query(bootstrap),
        };
        let id = started.expect("peers are known");

        node.skip_full_bucket_refreshes();
        assert_eq!(node.kad().iter_queries().count(), 1, "the lookup of this node's own ID always runs");
        node.swarm.behaviour_mut().kad.finish_lookup(id);
        node.drain_swarm_events();
        node.kad().query(&id).is_some()
    }

    #[tokio::test]
    async fn automatic_bootstrap_skips_full_buckets() {
        let mut node = node_with_full_buckets().await;
        assert!(!refreshes_farthest_bucket(&mut node, Trigger::Automatic));

        let mut observed = node_with_full_buckets().await;
        observed.attach_observer(Box::new(|_| {}));
        assert!(!refreshes_farthest_bucket(&mut observed, Trigger::Automatic));

        let mut commanded = node_with_full_buckets().await;
        assert!(refreshes_farthest_bucket(&mut commanded, Trigger::Command));

        let mut with_free_slots = node_with_full_buckets().await;
        with_free_slots.config.k += 1;
        assert!(refreshes_farthest_bucket(&mut with_free_slots, Trigger::Automatic));

        let mut regular = node_with_full_buckets().await;
        regular.config.policy = Policy::REGULAR;
        assert!(refreshes_farthest_bucket(&mut regular, Trigger::Automatic));
    }
}
