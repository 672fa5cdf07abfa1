//! The number of simultaneous visits.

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
    node::{self, direct::lending::Loans, transport},
};

/// The first port of these tests, far from those of other tests.
const PORTS: u64 = 1 << 51;

/// Starts `count` nodes that all know each other. Returns their addresses.
async fn nodes(count: u64) -> Vec<(PeerId, Vec<Multiaddr>)> {
    let who: Vec<_> = (0..count)
        .map(|number| {
            let address: Multiaddr = format!("/memory/{}", PORTS + number).parse().expect("a multiaddr");
            (Keypair::generate_ed25519(), address)
        })
        .collect();
    let table: Vec<_> = who.iter().map(|(key, at)| (key.public().to_peer_id(), at.clone())).collect();
    for (identity, address) in who {
        let mut config = node::Config::new(identity);
        (config.listen, config.table) = (vec![address], Some(table.clone()));
        let (orders, inbox) = mpsc::channel(1);
        let (started, start) = oneshot::channel();
        let mut started = Some(started);
        let report = move |event| {
            if matches!(event, Event::Node(NodeEvent::RoutingTable { .. })) {
                started.take().map(|started| started.send(()));
            }
        };
        tokio::spawn(async move {
            let _orders = orders; // dropped at the end of the test
            node::run(config, inbox, Some(Box::new(report))).await
        });
        start.await.expect("it starts");
    }
    table.into_iter().map(|(peer, at)| (peer, vec![at])).collect()
}

/// A connection that holds a token while it is open.
struct Counted {
    connection: StreamMuxerBox,
    _token: Arc<()>,
}

impl StreamMuxer for Counted {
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

#[tokio::test]
async fn open_connections_stay_within_limit() {
    let peers = nodes(30).await;
    for parallel in [1, 4] {
        let mut walk = Walk::of(PeerId::random(), 100);
        walk.named(AddressScope::Process, &peers[..1]);
        let (identity, listen) = (Keypair::generate_ed25519(), vec!["/memory/0".parse().expect("a multiaddr")]);
        let (token, most) = (Arc::new(()), Arc::new(AtomicUsize::new(0)));
        let (tokens, noted) = (Arc::downgrade(&token), Arc::clone(&most));
        let plain = transport::new(&identity, &listen, None, None).expect("a transport");
        let counted = Transport::map(plain, move |(peer, connection), _| {
            noted.fetch_max(tokens.strong_count(), Relaxed); // the test's own token stands for this connection
            (peer, StreamMuxerBox::new(Counted { connection, _token: tokens.upgrade().expect("the test runs") }))
        });
        let (protocol, transport) = (crate::dht::PROTOCOL.to_owned(), Arc::new(Ok(counted.boxed().into()).into()));
        let setup = Setup { identity, listen, link: None, tls: None, protocol, lender: Loans::new().lender, transport };
        let (events, (_stop, is_stopped)) = (Mutex::new(Vec::new()), oneshot::channel());
        let visits = Visits::new(setup, CrawlPlan { parallel, ..CrawlPlan::default() }, walk);
        visits.run(is_stopped, |event| events.lock().push(event)).await;
        assert_eq!(most.load(Relaxed), parallel);
        let events = events.into_inner();
        let Some(Event::CrawlFinished(summary)) = events.last() else { panic!("no summary") };
        assert_eq!((summary.counts.reachable, summary.answered), (30, 30));
        let has_answered = |event: &&Event| matches!(event, Event::Crawled(found) if found.has_answered());
        assert_eq!(events.iter().filter(has_answered).count(), 30);
    }
}
