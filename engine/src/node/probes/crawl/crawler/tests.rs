//! Tests the limit on concurrent visits, and that a crawl finds every peer.

use std::{
    iter,
    pin::Pin,
    sync::{
        Arc,
        atomic::{AtomicU64, AtomicUsize, Ordering::Relaxed},
    },
    task::{Context, Poll},
};

use libp2p::{
    Transport,
    core::muxing::{StreamMuxer, StreamMuxerBox, StreamMuxerEvent, SubstreamBox},
    identity::Keypair,
};
use tokio::sync::mpsc;

use super::*;
use crate::{
    dht::NodeEvent,
    node::{self, probes::lending::Loans, transport},
};

/// The next memory port for these tests, chosen to be far from the ports of other tests.
static NEXT_PORT: AtomicU64 = AtomicU64::new(1 << 51);

/// Starts a node for each identity, and returns their IDs and addresses. Each node fills its buckets with the first 20
/// others that belong there.
async fn start_nodes(identities: impl Iterator<Item = Keypair>) -> Vec<(PeerId, Vec<Multiaddr>)> {
    let nodes: Vec<(Keypair, Multiaddr)> = identities
        .map(|identity| {
            let port = NEXT_PORT.fetch_add(1, Relaxed);
            (identity, format!("/memory/{port}").parse().expect("valid multiaddr"))
        })
        .collect();
    let table: Vec<_> =
        nodes.iter().map(|(identity, address)| (identity.public().to_peer_id(), address.clone())).collect();

    for (identity, address) in nodes {
        let mut config = node::Config::new(identity);
        config.listen = vec![address];
        config.initial_table = Some(table.clone());

        let (order_tx, order_rx) = mpsc::channel(1);
        let (ready_tx, ready_rx) = oneshot::channel();
        let mut ready_tx = Some(ready_tx);
        let observer = move |event| {
            if matches!(event, Event::Node(NodeEvent::RoutingTable { .. }))
                && let Some(ready_tx) = ready_tx.take()
            {
                let _ = ready_tx.send(());
            }
        };
        tokio::spawn(async move {
            // Holding the sender keeps the node running until the test ends.
            let _order_tx = order_tx;
            node::run(config, order_rx, Some(Box::new(observer))).await
        });
        ready_rx.await.expect("node should start");
    }

    table.into_iter().map(|(peer, address)| (peer, vec![address])).collect()
}

/// A connection that holds a token while it is open, so that open connections can be counted.
struct CountedConnection {
    connection: StreamMuxerBox,
    _token: Arc<()>,
}

impl StreamMuxer for CountedConnection {
    type Substream = SubstreamBox;
    type Error = std::io::Error;

    fn poll_inbound(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<std::io::Result<SubstreamBox>> {
        Pin::new(&mut self.connection).poll_inbound(cx)
    }

    fn poll_outbound(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<std::io::Result<SubstreamBox>> {
        Pin::new(&mut self.connection).poll_outbound(cx)
    }

    fn poll_close(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<std::io::Result<()>> {
        Pin::new(&mut self.connection).poll_close(cx)
    }

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<std::io::Result<StreamMuxerEvent>> {
        Pin::new(&mut self.connection).poll(cx)
    }
}

/// Returns client settings whose transport records the peak number of open connections in `max_open`.
fn counting_client_config(token: &Arc<()>, max_open: Arc<AtomicUsize>) -> ClientConfig {
    let identity = Keypair::generate_ed25519();
    let listen = vec!["/memory/0".parse().expect("valid multiaddr")];
    let token = Arc::downgrade(token);

    let inner =
        transport::build(&identity, &listen, None, &transport::Security::default(), None, transport::Hooks::default())
            .expect("failed to build the transport");
    let counting = Transport::map(inner, move |(peer, connection), _| {
        // The test's own reference stands in for the new connection, which has no token yet.
        max_open.fetch_max(token.strong_count(), Relaxed);
        let token = token.upgrade().expect("the test should still hold the token");
        (peer, StreamMuxerBox::new(CountedConnection { connection, _token: token }))
    });

    ClientConfig {
        identity,
        listen_addresses: listen,
        link: None,
        security: transport::Security::default(),
        protocol: crate::dht::PROTOCOL.to_owned(),
        lender: Loans::new().lender(),
        byte_counter: None,
        transport: Arc::new(Ok(counting.boxed().into()).into()),
    }
}

#[tokio::test]
async fn open_connections_stay_within_limit() {
    let peers = start_nodes(iter::repeat_with(Keypair::generate_ed25519).take(30)).await;
    for parallel in [1, 4] {
        let mut frontier = Frontier::new(PeerId::random(), 100);
        frontier.add_peers(AddressScope::Process, &peers[..1]);
        let token = Arc::new(());
        let max_open = Arc::new(AtomicUsize::new(0));
        let client_config = counting_client_config(&token, Arc::clone(&max_open));

        let events = Mutex::new(Vec::new());
        let (_stop_tx, stop_rx) = oneshot::channel();
        let crawler = Crawler::new(client_config, CrawlPlan { parallel, ..CrawlPlan::default() }, frontier);
        crawler.run(stop_rx, |event| events.lock().push(event)).await;
        assert_eq!(max_open.load(Relaxed), parallel);

        let events = events.into_inner();
        let Some(Event::CrawlFinished(summary)) = events.last() else { panic!("the last event should be the summary") };
        assert_eq!(summary.counts.reachable, 30);
        assert_eq!(summary.answered, 30);
        let has_answered = |event: &&Event| matches!(event, Event::Crawled(visit) if visit.has_responded());
        assert_eq!(events.iter().filter(has_answered).count(), 30);
    }
}

/// Returns `count` identities whose positions start with the two bits of `quarter`.
fn identities_in_quarter(quarter: u16, count: usize) -> impl Iterator<Item = Keypair> {
    iter::repeat_with(Keypair::generate_ed25519)
        .filter(move |identity| Position::from_peer(&identity.public().to_peer_id()).leading_bits(2) == quarter)
        .take(count)
}

/// The last node is not among the closest peers of any other, and only its neighboring quarter has it in a bucket.
#[tokio::test]
async fn peer_beside_a_crowded_region_is_found() {
    let identities =
        identities_in_quarter(0b00, 21).chain(identities_in_quarter(0b11, 21)).chain(identities_in_quarter(0b01, 1));
    let peers = start_nodes(identities).await;
    let mut frontier = Frontier::new(PeerId::random(), 100);
    frontier.add_peers(AddressScope::Process, &peers[..1]);
    let token = Arc::new(());
    let crawler = Crawler::new(counting_client_config(&token, Arc::default()), CrawlPlan::default(), frontier);

    let events = Mutex::new(Vec::new());
    let (_stop_tx, stop_rx) = oneshot::channel();
    crawler.run(stop_rx, |event| events.lock().push(event)).await;

    let events = events.into_inner();
    let Some(Event::CrawlFinished(summary)) = events.last() else { panic!("the last event should be the summary") };
    assert_eq!(summary.counts.reachable, peers.len());
}
