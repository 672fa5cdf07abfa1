//! Reports events to the observer, if there is one. A new observer first gets a snapshot.

use tokio::time::Instant;

use super::{Node, Observer, statistics::Statistic};
use crate::dht::{Answer, Event, NodeEvent, Outcome, Via};

impl Node {
    /// Reports to this observer from now on, starting with a snapshot.
    pub(super) fn observe(&mut self, observer: Box<dyn Observer>) {
        self.observer = Some(observer);
        for event in self.describe() {
            self.say(event);
        }
        self.retell_mdns();
        self.look_at_table();
        let paused = self.swarm.behaviour().kad.is_paused();
        self.say(if paused { Event::Paused } else { Event::Resumed });
        let ended = std::mem::take(&mut self.ended_unseen);
        for (query, [asked, answered, failed]) in ended {
            let outcome = Outcome { unseen: true, ..Outcome::default() };
            self.say(NodeEvent::QueryFinished { query, asked, answered, failed, outcome });
        }
    }

    /// Stops reporting. Queries that end from now on are reported to the next observer. Commands that have not become
    /// queries, or never will, are finished now.
    pub(super) fn leave(&mut self) {
        self.leave_regions();
        let mut pending = self.end_direct_queries();
        pending.extend(self.dials.drain().chain(self.causes.drain().map(|(_, n)| n)));
        for n in pending {
            self.done(n, Answer::failed("you switched to another node before this finished"));
        }
        self.observer = None;
    }

    /// Returns a snapshot as the events that lead to it: the session, peers, records and requests. The routing table is
    /// reported separately.
    pub(super) fn describe(&mut self) -> Vec<Event> {
        let mut events = vec![NodeEvent::Session(self.session())];
        events.extend(self.swarm.listeners().cloned().map(|address| NodeEvent::Listening { address }));
        let via = if self.config.is_demo() { Via::SameProcess } else { Via::Kad };
        let entries = kadscope_tap::table::entries(self.kad()).into_iter();
        events.extend(entries.map(|(peer, addresses)| NodeEvent::PeerDiscovered { peer, via, addresses }));
        for (&peer, reached) in &self.reached {
            events.push(NodeEvent::Connected { peer, direction: reached.direction, address: reached.address.clone() });
        }
        events.extend(self.kad().store_mut().kept());
        let now = Instant::now();
        let requests = self.requests.with_time(|at| now.saturating_duration_since(*at));
        events.push(NodeEvent::Requests(Box::new(requests)));
        events.into_iter().map(Event::Node).collect()
    }

    /// Reports what the store has added, removed and refused.
    pub(super) fn tell_stored(&mut self) {
        for event in self.kad().store_mut().news() {
            self.statistic(|| Statistic::Store(event.clone()));
            self.cancel_unsent_if_removed(&event);
            self.say(event);
        }
    }

    pub(super) fn statistic(&self, statistic: impl FnOnce() -> Statistic) {
        if let Some(statistics) = &self.config.statistics {
            statistics.tell(statistic());
        }
    }

    pub(super) fn look_at_table(&mut self) {
        self.table_due = None;
        self.table_seen = Some(Instant::now());
        if self.config.statistics.is_some() {
            let entries = self.entries();
            self.statistic(|| Statistic::Table(entries));
        }
        if self.observer.is_some() {
            let table = self.table();
            self.say(table);
        }
    }

    /// Returns the event with the current routing table.
    pub(super) fn table(&mut self) -> NodeEvent {
        let me = self.me;
        NodeEvent::RoutingTable { buckets: kadscope_tap::table::routing_table(self.kad(), &me) }
    }

    /// Returns the number of peers in the routing table.
    pub(super) fn entries(&mut self) -> usize {
        self.kad().kbuckets().map(|bucket| bucket.num_entries()).sum()
    }

    pub(super) fn say(&mut self, event: impl Into<Event>) {
        if let Some(observer) = &mut self.observer {
            observer.observe(event.into());
        }
    }
}
