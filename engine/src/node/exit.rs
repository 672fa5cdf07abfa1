//! What a node does between its last command and its exit, so that its peers lose nothing and do not wait for it.

use std::{collections::HashSet, mem, time::Duration};

use futures::StreamExt as _;
use libp2p::{identify, kad, swarm::SwarmEvent};
use tokio::{
    task::coop::consume_budget,
    time::{Instant, sleep_until, timeout_at},
};

use super::{
    Error, ExitWait, MAX_PEER_WAIT, Node,
    behaviour::BehaviourEvent,
    exchanges::ExchangeId,
    round_trips::Wait,
    upkeep::HANDOVER_TIMEOUT,
    version_protocol::{self, Request},
};
use crate::{
    dht::{Key, Mode, PeerId},
    event::Warning,
};

/// How long a node waits for its goodbye to reach all peers. Opening its stream takes a round trip.
///
/// The confirmation takes two more. A distant peer's is not worth that wait, and the peer still has a round trip in
/// which to read the goodbye.
const GOODBYE_TIMEOUT: Wait = Wait { at_least: Duration::from_millis(400), round_trips: 2 };
/// A lost goodbye costs a peer only a failed dial, so it is not worth more than this.
const MAX_GOODBYE_TIMEOUT: Duration = Duration::from_millis(1_500);
/// How long the tasks of the connections get to send what has been written to them, or to close.
pub(super) const FLUSH_TIME: Duration = Duration::from_millis(20);

impl Node {
    /// Prepares a regular node for its exit. A demo node that is killed stops at once instead.
    pub(super) async fn leave(&mut self) -> Result<(), Error> {
        let control = self.ctx.config.exit_control.clone();
        // All waits share one limit, so that the save starts before `docker stop` kills the process after 10 seconds.
        let limit = Instant::now() + MAX_PEER_WAIT;
        let waits = async {
            // However long the handover takes, the goodbye gets its turn.
            let _ = timeout_at(limit - GOODBYE_TIMEOUT.at_least, async {
                let started_at = Instant::now();
                let unread = self.ctx.kademlia().awaited_readers().len();
                self.hand_over_values().await;
                control.set_wait(Some(ExitWait::SlowPeers));
                self.deliver_announcements(unread, started_at).await;
            })
            .await;
            self.say_goodbye().await;
        };
        tokio::select! {
            () = waits => {}
            () = sleep_until(limit) => {}
            () = control.hurried() => {}
        }
        control.set_wait(None);

        self.queries.report_remaining_values(&mut self.ctx);
        self.report_unread_announcements();
        match &mut self.cache {
            Some(cache) => cache.save_all(&mut self.ctx, &mut self.peers).await,
            None => Ok(()),
        }
    }

    /// Sends this node's values to the closest peers that lack them, for as long as that makes progress.
    async fn hand_over_values(&mut self) {
        self.queries.stop_upkeep(&mut self.ctx);
        let mut progressed_at = Instant::now();
        let mut deadline = progressed_at;
        let mut unconfirmed = 0;
        while let Some(upkeep) = self.queries.upkeep().filter(|upkeep| upkeep.is_handing_over()) {
            let remaining = upkeep.unconfirmed_count();
            if (1..mem::replace(&mut unconfirmed, remaining)).contains(&remaining) {
                progressed_at = Instant::now();
            }
            let wait = if remaining > 0 { ExitWait::Handover(remaining) } else { ExitWait::SlowPeers };
            self.ctx.config.exit_control.set_wait(Some(wait));

            // A newcomer may have been measured in the meantime.
            if Instant::now() >= deadline {
                deadline = progressed_at + upkeep.handover_timeout(&mut self.ctx);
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
            // A busy swarm is always ready, which would keep the limits of the exit from being checked.
            consume_budget().await;
        }
    }

    /// Keeps the connections open for as long as peers go on reading announcements. `unread` were open at `progressed_at`.
    async fn deliver_announcements(&mut self, mut unread: usize, mut progressed_at: Instant) {
        let kademlia = self.ctx.kademlia();
        let patience =
            HANDOVER_TIMEOUT.given(kademlia.awaited_readers().filter_map(|peer| kademlia.round_trip(peer)).max());
        loop {
            let remaining = self.ctx.kademlia().awaited_readers().len();
            if remaining == 0 {
                return;
            }
            if remaining < mem::replace(&mut unread, remaining) {
                progressed_at = Instant::now();
            }
            let Some(event) = self.next_event_before(progressed_at + patience).await else { return };
            self.on_swarm_event(event);
            self.follow_up();
            consume_budget().await;
        }
    }

    fn report_unread_announcements(&mut self) {
        let unread = self.announced_keys.drain().filter(|(_, is_read)| !is_read);
        let mut keys: Vec<Key> = unread.map(|(key, _)| key).collect();
        keys.sort_unstable();
        if !keys.is_empty() {
            self.ctx.warn(Warning::AnnouncementUnread { keys });
        }
    }

    /// Tells the peers through identify that this node no longer serves the DHT, so that they stop returning it.
    ///
    /// They would not dial it again either, so a node that can come back at the same address says nothing.
    async fn say_goodbye(&mut self) {
        let mut untold: HashSet<PeerId> = self.ctx.swarm.connected_peers().copied().collect();
        if untold.is_empty() || self.ctx.mode() == Mode::Client || self.ctx.config.has_fixed_port() {
            return;
        }

        self.ctx.kad().set_mode(Some(kad::Mode::Client));
        let longest = untold.iter().filter_map(|peer| self.ctx.kademlia().round_trip(peer)).max();
        let deadline = Instant::now() + GOODBYE_TIMEOUT.given(longest).min(MAX_GOODBYE_TIMEOUT);
        let mut confirmations: HashSet<ExchangeId> = HashSet::new();
        while !untold.is_empty()
            && let Some(event) = self.next_event_before(deadline).await
        {
            match event {
                // A peer drops a goodbye that it reads together with the close, and identify has no acknowledgment.
                // The response to a later request serves as one. A second push would hit go-libp2p's rate limit.
                SwarmEvent::Behaviour(BehaviourEvent::Identify(identify::Event::Pushed { peer_id, .. }))
                    if self.queries.upkeep().is_some_and(|upkeep| upkeep.may_have_versions(&peer_id)) =>
                {
                    confirmations.insert(self.ctx.send_version_request(peer_id, Request::empty()));
                }
                SwarmEvent::Behaviour(BehaviourEvent::Versions(version_protocol::Event::Finished {
                    peer, id, ..
                })) if confirmations.contains(&id) => {
                    untold.remove(&peer);
                }
                SwarmEvent::Behaviour(BehaviourEvent::Identify(identify::Event::Pushed { peer_id, .. }))
                | SwarmEvent::ConnectionClosed { peer_id, num_established: 0, .. } => {
                    untold.remove(&peer_id);
                }
                _ => {}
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
        let event = timeout_at(deadline, self.ctx.swarm.select_next_some()).await.ok();
        // The next poll would confirm a value that has just arrived.
        self.queries.store_received_values(&mut self.ctx);
        event
    }
}
