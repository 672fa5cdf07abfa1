//! Notes the nodes' statistics in `DemoNetwork` at once, so that it is always current, and updates the screen a few times per
//! second.

use std::sync::{
    Arc,
    atomic::{AtomicBool, Ordering},
};

use parking_lot::Mutex;
use tokio::{
    sync::{Notify, mpsc, watch},
    time::{Instant, sleep_until},
};

use super::{NEWS_REST, expiry::Expiry};
use crate::{
    dht::{Event, Mode, NodeEvent, RemovalReason, without_peer},
    node::{Statistic, StatisticsSink, link::Paths},
    state::{
        DemoNetwork,
        demo::{Holding, Life},
    },
};

#[derive(Clone)]
pub(super) struct Statistics {
    demo: watch::Sender<DemoNetwork>,
    /// Receives started nodes, and guests that join or leave.
    news: mpsc::UnboundedSender<Event>,
    fresh: Arc<Notify>,
    pub(super) expiry: Arc<Mutex<Expiry>>,
    paths: Paths,
}

/// One run of a node. Statistics that it reports after the end are ignored.
#[derive(Clone, Default)]
pub(super) struct Span(Arc<AtomicBool>);

impl Span {
    pub(super) fn end(&self) {
        self.0.store(true, Ordering::Release);
    }

    pub(super) fn is_over(&self) -> bool {
        self.0.load(Ordering::Acquire)
    }
}

impl Statistics {
    pub(super) fn new(demo: watch::Sender<DemoNetwork>, news: mpsc::UnboundedSender<Event>, paths: Paths) -> Self {
        Self { demo, news, fresh: Arc::default(), expiry: Arc::default(), paths }
    }

    /// Returns the sink for a node's statistics. `ready` is signaled when the node is ready.
    pub(super) fn statistics(&self, number: usize, span: Span, ready: mpsc::UnboundedSender<()>) -> StatisticsSink {
        let statistics = self.clone();
        StatisticsSink::new(move |statistic| {
            let is_ready = statistic == Statistic::Ready;
            statistics.note(number, &span, statistic);
            if is_ready {
                statistics.paths.admit_dials(number);
                let _ = ready.send(());
            }
        })
    }

    fn note(&self, number: usize, span: &Span, statistic: Statistic) {
        self.demo.send_if_modified(|demo| {
            if !span.is_over()
                && let Some(event) = note(demo, &self.expiry, number, statistic)
            {
                let _ = self.news.send(event); // nothing listens when the network ends
            }
            false // the screen is updated later
        });
        self.fresh.notify_one();
    }
}

/// When the screen is updated next.
pub(super) struct Refresh {
    statistics: Statistics,
    /// Kept here, because the future that waits may be dropped.
    due: Option<Instant>,
}

impl Refresh {
    pub(super) fn of(statistics: Statistics) -> Self {
        Self { statistics, due: None }
    }

    /// Waits until an update is due.
    pub(super) async fn come(&mut self) {
        while self.due.is_none() {
            let expires = self.statistics.expiry.lock().next();
            tokio::select! {
                () = self.statistics.fresh.notified() => self.due = Some(Instant::now() + NEWS_REST),
                () = sleep_until(expires.unwrap_or_else(Instant::now)), if expires.is_some() => self.due = expires,
            }
        }
        if let Some(due) = self.due {
            sleep_until(due).await;
        }
    }

    /// Updates the screen.
    pub(super) fn show(&mut self) {
        self.due = None;
        let expired = self.statistics.expiry.lock().take(Instant::now());
        self.statistics.demo.send_modify(|demo| {
            for gone in expired {
                match gone.provider {
                    Some(provider) => demo.knows_provider(gone.number, &gone.key, provider, false),
                    None => demo.holds(gone.number, Holding::Value, &gone.key, false),
                }
            }
        });
    }
}

/// Notes a statistic. Returns an event if it is worth reporting.
fn note(demo: &mut DemoNetwork, expiry: &Mutex<Expiry>, number: usize, statistic: Statistic) -> Option<Event> {
    match statistic {
        Statistic::Ready if demo.nodes[number].life == Life::Alive => {} // it slept
        Statistic::Ready => {
            demo.set_life(number, Life::Alive);
            return Some(Event::NodeStarted { name: format!("n{number}"), peer: demo.nodes[number].peer });
        }
        Statistic::Mode(mode) => demo.nodes[number].is_client = mode == Mode::Client,
        Statistic::Connections(count) => demo.nodes[number].connections = count,
        Statistic::Table(entries) => demo.nodes[number].table = entries,
        Statistic::Served => demo.nodes[number].served += 1,
        Statistic::Store(event) => note_store(demo, &mut expiry.lock(), number, &event),
        Statistic::Met { peer, address } => {
            let address = without_peer(address);
            let joins = demo.number(&peer).is_none() && demo.guests.met(number, peer, address.clone());
            return joins.then_some(Event::GuestJoined { peer, address });
        }
        Statistic::Identified { peer, agent, address, is_server } => {
            demo.guests.identified(&peer, agent, address.map(without_peer), is_server);
        }
        Statistic::Asks(asker) => demo.guests.leave_out(asker),
        Statistic::Parted(peer) => demo.guests.parted(number, &peer),
        Statistic::Unreached { peer, failure } => {
            return demo.guests.unreached(&peer).then_some(Event::GuestLeft { peer, failure });
        }
    }
    None
}

/// Notes what a node holds after a change in its store, and until when.
fn note_store(demo: &mut DemoNetwork, expiry: &mut Expiry, number: usize, event: &NodeEvent) {
    let (key, provider, expires_in) = match event {
        NodeEvent::RecordStored(record) => {
            let is_published = record.publisher == Some(demo.nodes[number].peer);
            demo.holds(number, Holding::Value, &record.key, true);
            if !is_published && demo.publishers(&record.key).contains(&number) {
                demo.gives_way(number, &record.key);
            }
            demo.publishes(number, &record.key, is_published);
            (&record.key, None, record.expires_in)
        }
        NodeEvent::RecordExpired { key, why } if *why != Some(RemovalReason::Replaced) => {
            demo.holds(number, Holding::Value, key, false);
            demo.publishes(number, key, false);
            (key, None, None)
        }
        NodeEvent::ProviderAdded(record) => {
            demo.knows_provider(number, &record.key, record.peer, true);
            (&record.key, Some(record.peer), record.expires_in)
        }
        NodeEvent::ProviderExpired { key, peer, .. } => {
            demo.knows_provider(number, key, *peer, false);
            (key, Some(*peer), None)
        }
        _ => return, // it refused a record, or is about to hold another value
    };
    expiry.set(expires_in.map(|left| Instant::now() + left), number, provider, key);
}
