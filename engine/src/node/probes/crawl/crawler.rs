//! Visits the peers of a crawl concurrently. Each visit connects a client, sends its requests, and disconnects.

use std::time::Duration;

use futures::{StreamExt as _, stream::FuturesUnordered};
use parking_lot::Mutex;
use tokio::{
    sync::{Notify, oneshot},
    time::Instant,
};

use super::frontier::{Frontier, PendingVisit};
use crate::{
    dht::{AddressScope, Failure, Key, Multiaddr, PeerId, Position, RpcKind},
    event::{CrawlCounts, CrawlEnd, CrawlPlan, CrawlSummary, Event, VisitedPeer},
    node::{
        host::open_files,
        peers::IdentifyInfo,
        probes::{
            DialRoutes,
            client::{Client, ClientConfig},
            table_reader::{MAX_PREFIX_BITS, TableReader, key_near},
        },
        timing::{delaying_interval, lenient_timeout},
        transport::DialLog,
    },
};

/// The timeout for dialing a peer, across all of its addresses.
const DIAL_TIMEOUT: Duration = Duration::from_secs(5);
/// The timeout for all requests to one peer together.
const REQUESTS_TIMEOUT: Duration = Duration::from_secs(60);
/// How long to spend asking one peer about empty regions. Running out of time does not count as a failure.
const EXPLORATION_TIMEOUT: Duration = Duration::from_secs(15);
/// How long to wait for identify after the last response.
const IDENTIFY_TIMEOUT: Duration = Duration::from_secs(5);
/// The maximum number of requests per peer when the crawl does not read whole tables. Requests for empty regions are
/// not counted.
const MAX_DISCOVERY_REQUESTS: u32 = 4;
const PROGRESS_INTERVAL: Duration = Duration::from_millis(500);

/// The peers in one response.
struct Discovery {
    peers: Vec<(PeerId, Vec<Multiaddr>)>,
    /// How many of the peers the crawl did not know yet.
    new_count: usize,
}

/// Runs a crawl, and holds the state that its visits share.
pub(super) struct Crawler {
    client_config: ClientConfig,
    plan: CrawlPlan,
    frontier: Mutex<Frontier>,
    /// Notified after each response, so that the peers in it can be visited right away.
    peers_added: Notify,
}

impl Crawler {
    pub(super) fn new(client_config: ClientConfig, plan: CrawlPlan, frontier: Frontier) -> Self {
        Self { client_config, plan, frontier: Mutex::new(frontier), peers_added: Notify::new() }
    }

    /// Visits peers until none are left or `stop_rx` resolves. The last event emitted is the summary.
    pub(super) async fn run(self, mut stop_rx: oneshot::Receiver<()>, emit: impl Fn(Event)) {
        let started_at = Instant::now();
        let mut answered = 0;
        let mut in_flight = FuturesUnordered::new();
        let mut postponed = Vec::new();
        let mut max_in_flight = open_files::connection_budget(4, self.plan.parallel);
        let mut progress_interval = delaying_interval(PROGRESS_INTERVAL);

        let end = loop {
            while in_flight.len() < max_in_flight {
                let Some(visit) = postponed.pop().or_else(|| self.frontier.lock().next_visit()) else { break };
                in_flight.push(self.visit(visit));
            }

            let outcome = tokio::select! {
                biased;
                _ = &mut stop_rx => break CrawlEnd::Stopped,
                _ = progress_interval.tick() => {
                    let counts = self.frontier.lock().counts;
                    emit(Event::Crawling(CrawlCounts { in_flight: in_flight.len(), ..counts }));
                    continue;
                }
                () = self.peers_added.notified() => continue,
                outcome = in_flight.next() => outcome,
            };

            let mut frontier = self.frontier.lock();
            match outcome {
                Some(Ok(crawled)) => {
                    frontier.counts.record(&crawled);
                    if !crawled.is_reachable {
                        frontier.mark_failed(crawled.peer);
                    }
                    if crawled.has_responded() {
                        answered += 1;
                    }
                    emit(Event::Crawled(Box::new(crawled)));
                }
                Some(Err(visit)) => {
                    // The process is out of file descriptors, so retry the visit with less concurrency.
                    postponed.push(visit);
                    max_in_flight = in_flight.len();
                }
                None if max_in_flight == 0 => break CrawlEnd::OpenFiles,
                None if frontier.is_truncated() => break CrawlEnd::Limit,
                None => break CrawlEnd::Done,
            }
        };

        let counts = self.frontier.lock().counts;
        emit(Event::CrawlFinished(CrawlSummary { counts, answered, elapsed: started_at.elapsed(), end }));
    }

    /// Visits one peer. Returns the visit as the error if no file descriptor is available for the connection.
    #[expect(clippy::result_large_err, reason = "the only caller takes the result apart at once")]
    async fn visit(&self, visit: PendingVisit) -> Result<VisitedPeer, PendingVisit> {
        let peer = visit.peer;
        let mut crawled = VisitedPeer {
            peer,
            address: visit.addresses.iter().flatten().next().cloned(),
            is_reachable: false,
            agent: None,
            protocols: Vec::new(),
            table: None,
            failure: None,
        };

        let mut client = match self.connect(&visit).await {
            Ok(client) => client,
            Err(Failure::OpenFiles(_)) => return Err(visit),
            Err(failure) => return Ok(VisitedPeer { failure: Some(failure), ..crawled }),
        };
        self.frontier.lock().mark_reached(peer);
        crawled.is_reachable = true;
        crawled.address = Some(client.address.clone());

        let mut reader = TableReader::starting_near_peer(peer);
        let result = lenient_timeout(REQUESTS_TIMEOUT, self.read_table(&mut client, &mut reader)).await;
        crawled.failure = result.unwrap_or(Err(Failure::TimedOut)).err();
        if self.plan.read_tables && reader.request_count() > 0 {
            crawled.table = Some(reader.entries().keys().copied().collect());
        }

        if let Some(IdentifyInfo { agent, protocols }) =
            lenient_timeout(IDENTIFY_TIMEOUT, client.wait_for_identify()).await.flatten()
        {
            crawled.agent = Some(agent);
            crawled.protocols = protocols;
        }

        client.close().await;
        Ok(crawled)
    }

    async fn connect(&self, visit: &PendingVisit) -> Result<Client, Failure> {
        let target = DialRoutes::direct(Some(visit.peer), visit.addresses.clone()?);
        Client::connect(&self.client_config, &target, DIAL_TIMEOUT, &DialLog::default()).await
    }

    /// Reads a peer's routing table. Unless the plan asks for whole tables, stops once a response has no new peers, and
    /// then requests only the buckets that no discovered peer belongs to.
    async fn read_table(&self, client: &mut Client, reader: &mut TableReader) -> Result<(), Failure> {
        while let Some(key) = reader.next_key() {
            let Discovery { peers, new_count } = self.find_node(client, key).await?;
            reader.add_response(peers);

            if !self.plan.read_tables && (new_count == 0 || reader.request_count() >= MAX_DISCOVERY_REQUESTS) {
                let result = lenient_timeout(EXPLORATION_TIMEOUT, self.explore_empty_regions(client, reader)).await;
                return result.unwrap_or(Ok(()));
            }
        }
        Ok(())
    }

    /// Requests each bucket beyond the peer's closest neighbors, if no peer has been discovered in its region.
    ///
    /// Peers in a crowded region return only each other as neighbors, so the crawl would miss the adjacent region.
    async fn explore_empty_regions(&self, client: &mut Client, reader: &TableReader) -> Result<(), Failure> {
        if reader.is_exact() {
            return Ok(());
        }

        let position = Position::from_peer(&client.peer);
        let bucket_count = reader.farthest_neighbor_bucket().unwrap_or(0).min(MAX_PREFIX_BITS);
        for bucket in 0..bucket_count {
            let region = position.flipped(bucket);
            let is_wanted = self.frontier.lock().wants_peers_near(&region, bucket + 1);
            if is_wanted {
                self.find_node(client, key_near(&region, bucket + 1)).await?;
            }
        }
        Ok(())
    }

    /// Requests the peers closest to `key`, and adds them to the frontier.
    async fn find_node(&self, client: &mut Client, key: Key) -> Result<Discovery, Failure> {
        let scope = AddressScope::from_peer_address(&client.address);
        let peers = client.send_request(RpcKind::FindNode, key).await?.closer;

        let mut frontier = self.frontier.lock();
        let new_count = frontier.add_peers(scope, &peers);
        frontier.counts.requests += 1;
        self.peers_added.notify_one();
        Ok(Discovery { peers, new_count })
    }
}

#[cfg(test)]
mod tests;
