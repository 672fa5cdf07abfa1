//! Counts the round trips of a request, through a proxy that passes on what the server sends only in turns.

use std::{
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
    time::Duration,
};

use kadscope_engine::{command::ModeChoice, dht::PeerId};
use libp2p::{Multiaddr, multiaddr::Protocol};
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::{TcpListener, TcpStream},
    select, spawn,
    time::sleep,
};

use crate::common::{
    NodeHarness,
    scripted::{ScriptedPeer, return_peers},
    wait::within_deadline,
};

/// A turn ends after this much silence. If a busy machine ends one too early, the count is too high, but never too low.
const QUIET_TIME: Duration = Duration::from_millis(100);

/// A TCP proxy in front of a server.
pub(super) struct Proxy {
    pub(super) address: String,
    connections: Arc<AtomicUsize>,
    turns: Arc<AtomicUsize>,
}

impl Proxy {
    pub(super) async fn start(server: &Multiaddr) -> Self {
        let Some(Protocol::Tcp(port)) = server.iter().nth(1) else { panic!("{server} is not a TCP address") };
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port is free");
        let address = format!("/ip4/127.0.0.1/tcp/{}", listener.local_addr().expect("the socket is bound").port());
        let proxy = Self { address, connections: Arc::default(), turns: Arc::default() };

        let connections = Arc::clone(&proxy.connections);
        let turns = Arc::clone(&proxy.turns);
        spawn(async move {
            while let Ok((client, _)) = listener.accept().await {
                connections.fetch_add(1, Ordering::SeqCst);
                let server = TcpStream::connect(("127.0.0.1", port)).await.expect("the server is listening");
                spawn(relay(client, server, Arc::clone(&turns)));
            }
        });
        proxy
    }

    pub(super) fn connection_count(&self) -> usize {
        self.connections.load(Ordering::SeqCst)
    }

    async fn count_turns(&self, node: &mut NodeHarness) -> usize {
        let before = self.turns.load(Ordering::SeqCst);
        node.assert_succeeds("closest a", "1 found").await;
        self.turns.load(Ordering::SeqCst) - before
    }
}

async fn relay(mut client: TcpStream, mut server: TcpStream, turns: Arc<AtomicUsize>) -> Option<()> {
    let mut held = Vec::new();
    let mut request = vec![0; 4_096];
    loop {
        select! {
            length = client.read(&mut request) => {
                let length = length.ok().filter(|length| *length > 0)?;
                // What the server has sent before it hung up is still passed on.
                let _ = server.write_all(&request[..length]).await;
            }
            length = server.read_buf(&mut held) => {
                if !matches!(length, Ok(1..)) {
                    return client.write_all(&held).await.ok();
                }
            }
            () = sleep(QUIET_TIME), if !held.is_empty() => {
                turns.fetch_add(1, Ordering::SeqCst);
                client.write_all(&held).await.ok()?;
                held.clear();
            }
        }
    }
}

/// Starts a node whose routing table has only this peer, to which it is not connected.
pub(super) async fn start_with_entry(peer: PeerId, address: &str) -> NodeHarness {
    NodeHarness::start_isolated(|config| {
        config.initial_table = Some(vec![(peer, address.parse().expect("valid multiaddr"))]);
        config.mode = ModeChoice::Client;
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn request_takes_four_round_trips_with_a_dial_and_one_without() {
    let server = NodeHarness::start_isolated(|_| {}).await;
    let attempts = Box::pin(async {
        loop {
            let proxy = Proxy::start(&server.address()).await;
            let mut node = start_with_entry(server.state.session.peer, &proxy.address).await;
            // TCP's own handshake does not pass through the proxy.
            if 1 + proxy.count_turns(&mut node).await > 4 {
                continue;
            }
            while proxy.count_turns(&mut node).await > 1 {}
            return;
        }
    });
    within_deadline("a request without extra round trips", attempts).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn request_to_py_libp2p_waits_until_its_protocol_is_accepted() {
    let loopback = "/ip4/127.0.0.1/tcp/0".parse().ok();
    let server = ScriptedPeer::spawn(Some("py-libp2p/0.8.1"), loopback, return_peers(&[])).await;
    let proxy = Proxy::start(&server.address).await;
    let mut node = start_with_entry(server.peer, &proxy.address).await;
    proxy.count_turns(&mut node).await;
    node.wait_for_state(|state| state.peers.get(&server.peer).is_some_and(|peer| peer.agent.is_some())).await;

    for _ in 0..3 {
        assert!(proxy.count_turns(&mut node).await >= 2);
    }
}
