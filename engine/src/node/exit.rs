//! What a node does between its last command and its exit, so that its peers lose nothing and do not wait for it.

use std::{collections::HashSet, time::Duration};

use futures::StreamExt as _;
use libp2p::{identify, kad, multiaddr::Protocol, swarm::SwarmEvent};
use tokio::time::{Instant, sleep_until, timeout_at};

use super::{Node, behaviour::BehaviourEvent, round_trips::Wait};
use crate::dht::{Mode, Multiaddr, PeerId};

/// How long after an announcement a node keeps running. `ADD_PROVIDER` has no response, so its query ends before the
/// stream is even open.
const ANNOUNCEMENT_LINGER: Wait = Wait { at_least: Duration::from_millis(400), round_trips: 3 };
/// How long a node waits for its goodbye to be sent to all peers. Opening its stream takes a round trip.
const GOODBYE_TIMEOUT: Duration = Duration::from_millis(400);
/// How long the tasks of the connections get to send what has been written to them, or to close.
pub(super) const FLUSH_TIME: Duration = Duration::from_millis(20);

impl Node {
    /// Prepares a regular node for its exit. A demo node that is killed stops at once instead.
    pub(super) async fn leave(&mut self) {
        self.hand_over_values().await;
        self.deliver_announcements().await;
        self.say_goodbye().await;
        if let Some(cache) = &mut self.cache {
            cache.save_all(&mut self.ctx, &mut self.peers).await;
        }
    }

    /// Sends this node's values to the closest peers that lack them, as far as time allows.
    async fn hand_over_values(&mut self) {
        self.queries.stop_upkeep(&mut self.ctx);
        let started_at = Instant::now();
        let mut deadline = started_at;
        while let Some(upkeep) = self.queries.upkeep().filter(|upkeep| upkeep.is_handing_over()) {
            // A newcomer may have been measured in the meantime.
            if Instant::now() >= deadline {
                deadline = started_at + upkeep.handover_timeout(&mut self.ctx);
            }
            if Instant::now() >= deadline {
                break;
            }
            tokio::select! {
                event = self.ctx.swarm.select_next_some() => self.on_swarm_event(event),
                () = self.queries.wait_for_upkeep() => {}
                () = sleep_until(deadline) => {}
            }
            self.follow_up();
        }
        self.queries.report_remaining_values(&mut self.ctx);
    }

    pub(super) fn on_announcement_sent(&mut self, peer: &PeerId) {
        let arrival = Instant::now() + ANNOUNCEMENT_LINGER.given(self.ctx.kademlia().round_trip(peer));
        self.announcements_arrive_by = self.announcements_arrive_by.max(Some(arrival));
    }

    /// Keeps the connections open until the latest announcement has had time to arrive.
    async fn deliver_announcements(&mut self) {
        let Some(deadline) = self.announcements_arrive_by else { return };
        while let Some(event) = self.next_event_before(deadline).await {
            self.on_swarm_event(event);
            self.follow_up();
        }
    }

    /// Tells the peers through identify that this node no longer serves the DHT, so that they stop returning it.
    ///
    /// They would not dial it again either, so a node that can come back at the same address says nothing.
    async fn say_goodbye(&mut self) {
        let mut untold: HashSet<PeerId> = self.ctx.swarm.connected_peers().copied().collect();
        if untold.is_empty() || self.ctx.mode() == Mode::Client || self.ctx.config.listen.iter().any(has_fixed_port) {
            return;
        }

        self.ctx.kad().set_mode(Some(kad::Mode::Client));
        let deadline = Instant::now() + GOODBYE_TIMEOUT;
        while !untold.is_empty()
            && let Some(event) = self.next_event_before(deadline).await
        {
            if let SwarmEvent::Behaviour(BehaviourEvent::Identify(identify::Event::Pushed { peer_id, .. }))
            | SwarmEvent::ConnectionClosed { peer_id, num_established: 0, .. } = event
            {
                untold.remove(&peer_id);
            }
        }
        let deadline = Instant::now() + FLUSH_TIME;
        while self.next_event_before(deadline).await.is_some() {}
    }

    async fn next_event_before(&mut self, deadline: Instant) -> Option<SwarmEvent<BehaviourEvent>> {
        // A timeout never expires while the swarm has events ready.
        if Instant::now() >= deadline {
            return None;
        }
        timeout_at(deadline, self.ctx.swarm.select_next_some()).await.ok()
    }
}

fn has_fixed_port(address: &Multiaddr) -> bool {
    address.iter().any(|part| matches!(part, Protocol::Tcp(1..) | Protocol::Udp(1..) | Protocol::Memory(1..)))
}
