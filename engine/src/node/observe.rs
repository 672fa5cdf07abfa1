//! Reports events to the observer, if there is one. A new observer first gets a snapshot.

use kadscope_tap::stored;
use libp2p::kad;
use tokio::time::Instant;

use super::{Node, Observer, Reached, statistics::Statistic, store::News};
use crate::dht::{
    Answer, Event, Key, NodeEvent, Outcome, RecordOrigin, RemovalReason, StoredProvider, StoredRecord, Via,
};

impl Node {
    /// Reports to this observer from now on, starting with a snapshot.
    pub(super) fn observe(&mut self, observer: Box<dyn Observer>) {
        self.observer = Some(observer);
        self.snapshot();
    }

    /// Stops reporting. Queries that end from now on are reported to the next observer. Commands that have not become
    /// queries, or never will, are finished now.
    pub(super) fn leave(&mut self) {
        self.leave_regions();
        let mut pending = self.end_direct_queries();
        pending.extend(self.dials.drain().map(|(_, n)| n).chain(self.causes.drain().map(|(_, n)| n)));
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
        let reached = self.reached.iter().map(|(peer, reached)| (*peer, reached.clone()));
        events.extend(reached.map(|(peer, Reached { direction, address, .. })| NodeEvent::Connected {
            peer,
            direction,
            address,
        }));
        let kept = self.kad().store_mut().kept().into_iter();
        events.extend(kept.map(|kept| stored_event(kept, Some(RecordOrigin::Held))));
        let now = Instant::now();
        let requests = self.requests.with_time(|at| now.saturating_duration_since(*at));
        events.push(NodeEvent::Requests(Box::new(requests)));
        events.into_iter().map(Event::Node).collect()
    }

    fn snapshot(&mut self) {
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

    /// Reports what the store has added, removed and refused.
    pub(super) fn tell_stored(&mut self) {
        for news in self.kad().store_mut().news() {
            self.note_held(&news);
            self.say(stored_event(news, None));
        }
    }

    /// Reports to the demo network what this node holds for which key.
    fn note_held(&self, news: &News) {
        let our = |key: &kad::RecordKey| Key::new(key.to_vec());
        match news {
            News::Value(record, _) => {
                let expires_in = stored::in_future(record.expires);
                let is_published = record.publisher == Some(self.me);
                self.statistic(|| Statistic::Holds { key: our(&record.key), provider: None, is_published, expires_in });
            }
            News::NoValue(_, RemovalReason::Replaced) | News::Refused { .. } => {}
            News::NoValue(key, _) => self.statistic(|| Statistic::Dropped { key: our(key), provider: None }),
            News::Provider(record, _) => {
                let expires_in = stored::in_future(record.expires);
                let (key, provider) = (our(&record.key), Some(record.provider));
                self.statistic(|| Statistic::Holds { key, provider, is_published: false, expires_in });
            }
            News::NoProvider(key, provider, _) => {
                self.statistic(|| Statistic::Dropped { key: our(key), provider: Some(*provider) });
            }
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

/// Returns the event for news of the store. `how` overrides the origin of a record.
fn stored_event(news: News, how: Option<RecordOrigin>) -> NodeEvent {
    let our = |key: kad::RecordKey| Key::new(key.to_vec());
    match news {
        News::Value(record, from) => {
            let stored = stored::record(&record, from);
            NodeEvent::RecordStored(Box::new(StoredRecord { how: how.or(stored.how), ..stored }))
        }
        News::NoValue(key, why) => NodeEvent::RecordExpired { key: our(key), why: Some(why) },
        News::Provider(record, from) => {
            let stored = stored::provider(&record, from);
            NodeEvent::ProviderAdded(Box::new(StoredProvider { how: how.or(stored.how), ..stored }))
        }
        News::NoProvider(key, peer, why) => NodeEvent::ProviderExpired { key: our(key), peer, why: Some(why) },
        News::Refused { key, is_value: true, from, failure } => {
            NodeEvent::RecordRefused { key: our(key), from, failure }
        }
        News::Refused { key, is_value: false, from, failure } => {
            NodeEvent::ProviderRefused { key: our(key), from, failure }
        }
    }
}
