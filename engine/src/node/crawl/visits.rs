//! The visits of a crawl, many at a time. Each connects with a client, sends its requests, and disconnects.

use std::time::Duration;

use futures::{StreamExt as _, stream::FuturesUnordered};
use parking_lot::Mutex;
use tokio::{
    sync::{Notify, oneshot},
    time::Instant,
};

use super::walk::{Turn, Walk};
use crate::{
    dht::{AddressScope, CrawlCounts, CrawlEnd, CrawlPlan, CrawlSummary, Crawled, Event, Failure, RpcKind},
    node::{
        direct::{
            client::{Client, Identified, Setup, Target},
            reading::Reading,
        },
        open_files,
        timing::{every, within},
    },
};

/// The time limit for a dial, all addresses together.
const DIAL_TIMEOUT: Duration = Duration::from_secs(5);
/// The time limit for all requests to one peer.
const REQUESTS_TIMEOUT: Duration = Duration::from_secs(60);
/// The time limit for identify after the last response.
const IDENTIFY_TIMEOUT: Duration = Duration::from_secs(5);
/// The most requests to one peer to find others, when tables are not read.
const MAX_LEADS: u32 = 4;
/// How often progress is reported.
const PROGRESS_INTERVAL: Duration = Duration::from_millis(500);

/// What all visits of a crawl share.
pub(super) struct Visits {
    setup: Setup,
    plan: CrawlPlan,
    walk: Mutex<Walk>,
    /// A response has named peers, which can be visited at once.
    has_leads: Notify,
}

impl Visits {
    pub(super) fn new(setup: Setup, plan: CrawlPlan, walk: Walk) -> Self {
        Self { setup, plan, walk: Mutex::new(walk), has_leads: Notify::new() }
    }

    /// Visits peers until none is left, or it is stopped. The last event is the summary.
    pub(super) async fn run(self, mut stop: oneshot::Receiver<()>, report: impl Fn(Event)) {
        let (begun, mut answered) = (Instant::now(), 0);
        let (mut running, mut postponed) = (FuturesUnordered::new(), Vec::new());
        let mut parallel = open_files::share(4, self.plan.parallel);
        let mut progress = every(PROGRESS_INTERVAL);
        let end = loop {
            while running.len() < parallel {
                let Some(turn) = postponed.pop().or_else(|| self.walk.lock().next()) else { break };
                running.push(self.visit(turn));
            }
            let visited = tokio::select! {
                biased;
                _ = &mut stop => break CrawlEnd::Stopped,
                _ = progress.tick() => {
                    report(Event::Crawling(CrawlCounts { under_way: running.len(), ..self.walk.lock().counts }));
                    continue;
                }
                () = self.has_leads.notified() => continue,
                visited = running.next() => visited,
            };
            let mut walk = self.walk.lock();
            match visited {
                Some(Ok(found)) => {
                    walk.counts.note(&found);
                    if !found.is_reachable {
                        walk.failed(found.peer);
                    }
                    answered += usize::from(found.has_answered());
                    report(Event::Crawled(Box::new(found)));
                }
                Some(Err(turn)) => {
                    postponed.push(turn);
                    parallel = running.len();
                }
                None if parallel == 0 => break CrawlEnd::OpenFiles,
                None if walk.has_left_out() => break CrawlEnd::Limit,
                None => break CrawlEnd::Done,
            }
        };
        let counts = self.walk.lock().counts;
        report(Event::CrawlFinished(CrawlSummary { counts, answered, took: begun.elapsed(), end }));
    }

    /// Visits a peer. Gives its turn back if no file is left for the connection.
    async fn visit(&self, Turn { peer, at }: Turn) -> Result<Crawled, Turn> {
        let (agent, protocols, table) = Default::default();
        let address = at.iter().flatten().next().cloned();
        let mut found = Crawled { peer, address, is_reachable: false, agent, protocols, table, failure: None };
        let connected = async {
            Client::connect(&self.setup, &Target { peer: Some(peer), addresses: at.clone()? }, false, DIAL_TIMEOUT)
                .await
        };
        let mut client = match connected.await {
            Ok(client) => client,
            Err(Failure::OpenFiles(_)) => return Err(Turn { peer, at }),
            Err(why) => return Ok(Crawled { failure: Some(why), ..found }),
        };
        self.walk.lock().reached(peer);
        (found.is_reachable, found.address) = (true, Some(client.address.clone()));
        let mut reading = Reading::near(peer);
        let read = within(REQUESTS_TIMEOUT, self.read(&mut client, &mut reading)).await;
        found.failure = read.unwrap_or(Err(Failure::TimedOut)).err();
        if self.plan.has_tables && reading.requests() > 0 {
            found.table = Some(reading.found().keys().copied().collect());
        }
        if let Some(Identified { agent, protocols }) = within(IDENTIFY_TIMEOUT, client.identified()).await.flatten() {
            (found.agent, found.protocols) = (Some(agent), protocols);
        }
        client.close().await;
        Ok(found)
    }

    /// Reads a peer's routing table: all of it, or as long as it names new peers.
    async fn read(&self, client: &mut Client, reading: &mut Reading) -> Result<(), Failure> {
        let scope = AddressScope::of(&client.address).unwrap_or(AddressScope::Public); // a DNS name may be anywhere
        while let Some(key) = reading.next() {
            let closer = client.ask(RpcKind::FindNode, key).await?.closer;
            let mut walk = self.walk.lock();
            let newcomers = walk.named(scope, &closer);
            walk.counts.requests += 1;
            self.has_leads.notify_one();
            reading.add_response(closer);
            if !self.plan.has_tables && (newcomers == 0 || reading.requests() >= MAX_LEADS) {
                break;
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests;
