//! Delivers events to the node's observer. A newly attached observer first receives a snapshot.

use tokio::time::Instant;

use super::{Node, Observer, statistics::Statistic};
use crate::dht::{CommandReply, Event, NodeEvent, Outcome, QueryId, Via};

/// A query whose start was reported, but which finished while no observer was attached. The counts are kad's.
pub(super) struct UnreportedQuery {
    pub(super) query: QueryId,
    pub(super) asked: u32,
    pub(super) answered: u32,
    pub(super) failed: u32,
}

impl Node {
    /// Attaches an observer and brings it up to date.
    pub(super) fn attach_observer(&mut self, observer: Box<dyn Observer>) {
        self.observer = Some(observer);
        for event in self.snapshot() {
            self.emit(event);
        }
        self.emit_mdns_state();
        self.report_routing_table();

        let is_paused = self.swarm.behaviour().kad.is_paused();
        self.emit(if is_paused { Event::Paused } else { Event::Resumed });

        for UnreportedQuery { query, asked, answered, failed } in std::mem::take(&mut self.unreported_queries) {
            let outcome = Outcome { unseen: true, ..Outcome::default() };
            self.emit(NodeEvent::QueryFinished { query, asked, answered, failed, outcome });
        }
    }

    /// Detaches the observer.
    ///
    /// Queries that finish later are reported to the next observer. Running commands that are not represented by a
    /// reported query fail immediately.
    pub(super) fn detach_observer(&mut self) {
        self.abort_region_puts();

        let mut unfinished = self.abort_direct_queries();
        unfinished.extend(self.dials.drain());
        unfinished.extend(self.command_ids.drain().map(|(_, command_id)| command_id));
        for command_id in unfinished {
            self.finish_command(command_id, CommandReply::failed("you switched to another node before this finished"));
        }
        self.observer = None;
    }

    /// Returns events that reproduce the node's session, peers, records and request counters. The routing table is not
    /// included.
    pub(super) fn snapshot(&mut self) -> Vec<Event> {
        let mut events = vec![NodeEvent::Session(self.session())];
        events.extend(self.swarm.listeners().cloned().map(|address| NodeEvent::Listening { address }));

        let via = if self.config.is_demo() { Via::SameProcess } else { Via::Kad };
        let entries = kadscope_tap::table::entries(self.kad()).into_iter();
        events.extend(entries.map(|(peer, addresses)| NodeEvent::PeerDiscovered { peer, via, addresses }));
        for (&peer, reached) in &self.connected_peers {
            events.push(NodeEvent::Connected { peer, direction: reached.direction, address: reached.address.clone() });
        }

        events.extend(self.kad().store_mut().snapshot());

        let now = Instant::now();
        let requests = self.requests.map_time(|time| now.saturating_duration_since(*time));
        events.push(NodeEvent::Requests(Box::new(requests)));
        events.into_iter().map(Event::Node).collect()
    }

    /// Emits an event for each record that the store has added, removed or rejected since the last call.
    pub(super) fn emit_store_events(&mut self) {
        for event in self.kad().store_mut().take_events() {
            self.report_statistic(|| Statistic::Store(event.clone()));
            self.cancel_unsent_if_removed(&event);
            self.emit(event);
        }
    }

    /// Reports a statistic. `build` is only called if the node has a statistics sink.
    pub(super) fn report_statistic(&self, build: impl FnOnce() -> Statistic) {
        if let Some(sink) = &self.config.statistics {
            sink.send(build());
        }
    }

    pub(super) fn report_routing_table(&mut self) {
        self.table_report_due = None;
        self.last_table_report = Some(Instant::now());
        if self.config.statistics.is_some() {
            let entries = self.routing_table_len();
            self.report_statistic(|| Statistic::Table(entries));
        }
        if self.observer.is_some() {
            let table = self.routing_table_event();
            self.emit(table);
        }
    }

    pub(super) fn routing_table_event(&mut self) -> NodeEvent {
        let me = self.local_peer_id;
        NodeEvent::RoutingTable { buckets: kadscope_tap::table::routing_table(self.kad(), &me) }
    }

    pub(super) fn routing_table_len(&mut self) -> usize {
        self.kad().kbuckets().map(|bucket| bucket.num_entries()).sum()
    }

    /// Sends an event to the observer, or discards it if there is none.
    pub(super) fn emit(&mut self, event: impl Into<Event>) {
        if let Some(observer) = &mut self.observer {
            observer.observe(event.into());
        }
    }
}
