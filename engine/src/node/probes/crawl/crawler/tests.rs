//! Tests the limit on concurrent visits.

use std::{
    pin::Pin,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering::Relaxed},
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
    dht::{Multiaddr, NodeEvent, PeerId},
    node::{self, probes::lending::Loans, transport},
};

/// The first memory port of these tests, chosen to be far from the ports of other tests.
const FIRST_PORT: u64 = 1 << 51;

/// Starts `count` nodes that all know each other, and returns their IDs and addresses.
async fn start_nodes(count: u64) -> Vec<(PeerId, Vec<Multiaddr>)> {
    let nodes: Vec<_> = (0..count)
        .map(|index| {
            let address: Multiaddr = format!("/memory/{}", FIRST_PORT + index).parse().expect("valid multiaddr");
            (Keypair::generate_ed25519(), address)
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

    let inner = transport::build(&identity, &listen, None, &transport::Security::default())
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
        transport: Arc::new(Ok(counting.boxed().into()).into()),
    }
}

#[tokio::test]
async fn open_connections_stay_within_limit() {
    let peers = start_nodes(30).await;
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
