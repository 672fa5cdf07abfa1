//! Tests links directly over the memory transport, without encryption. Most tests run with the clock paused.

use std::{
    future::poll_fn,
    pin::Pin,
    sync::atomic::{AtomicU64, Ordering},
    task::Poll,
    time::Duration,
};

use futures::{AsyncReadExt as _, AsyncWriteExt as _, FutureExt as _};
use libp2p::{
    Multiaddr, Transport,
    core::{
        Endpoint,
        transport::{DialOpts, ListenerId, MemoryTransport, PortUse, TransportError, TransportEvent, memory::Channel},
    },
};
use tokio::time::{Instant, sleep, timeout};

use super::{LinkTransport, PathEnd, Paths, pipe};

/// Starts far from the ports of demo networks and other tests.
static NEXT_PORT: AtomicU64 = AtomicU64::new(1 << 50);
const ONE_WAY_LATENCY: Duration = Duration::from_millis(20);
const LONG_WAIT: Duration = Duration::from_secs(1_000);

type Link = pipe::Link<Channel<Vec<u8>>>;
type DialResult = Result<Link, <MemoryTransport as Transport>::Error>;

fn next_address() -> Multiaddr {
    format!("/memory/{}", NEXT_PORT.fetch_add(1, Ordering::Relaxed)).parse().expect("valid multiaddr")
}

/// A node that consists of only a transport.
struct TestNode {
    address: Multiaddr,
    transport: LinkTransport<MemoryTransport>,
}

impl TestNode {
    fn new(paths: &Paths) -> Self {
        Self::with_address(paths, next_address())
    }

    fn with_address(paths: &Paths, address: Multiaddr) -> Self {
        Self::with_end(paths.register_node(&address), address)
    }

    fn with_end(end: PathEnd, address: Multiaddr) -> Self {
        let mut transport = LinkTransport::new(MemoryTransport::new(), end);
        transport.listen_on(ListenerId::next(), address.clone()).expect("the port should be free");
        Self { address, transport }
    }

    async fn accept(&mut self) -> Link {
        loop {
            if let TransportEvent::Incoming { upgrade, .. } = poll_fn(|cx| Pin::new(&mut self.transport).poll(cx)).await
            {
                return upgrade.await.expect("accepting should not fail");
            }
        }
    }

    fn dial(&mut self, address: &Multiaddr) -> impl Future<Output = DialResult> + use<> {
        let opts = DialOpts { role: Endpoint::Dialer, port_use: PortUse::New };
        match self.transport.dial(address.clone(), opts) {
            Ok(dial) => dial.left_future(),
            Err(TransportError::Other(error)) => std::future::ready(Err(error)).right_future(),
            Err(TransportError::MultiaddrNotSupported(address)) => panic!("{address} should be supported"),
        }
    }

    /// Connects to `other`, and returns the dialer's link followed by the listener's.
    async fn connect(&mut self, other: &mut Self) -> (Link, Link) {
        let dial = self.dial(&other.address.clone());
        let (local, remote) = futures::join!(dial, other.accept());
        (local.expect("the dial should succeed"), remote)
    }
}

async fn connected_pair(paths: &Paths) -> (TestNode, TestNode, Link, Link) {
    let mut alice = TestNode::new(paths);
    let mut bob = TestNode::new(paths);
    let (local, remote) = alice.connect(&mut bob).await;
    (alice, bob, local, remote)
}

/// Polls `link` for long enough to deliver everything that was written to it.
async fn drive(link: &mut Link) {
    assert!(stays_silent(link).await);
}

/// Returns whether nothing arrives within [`LONG_WAIT`], not even the end of the stream.
async fn stays_silent(link: &mut Link) -> bool {
    timeout(LONG_WAIT, link.read(&mut [0; 64])).await.is_err()
}

async fn read(link: &mut Link) -> Vec<u8> {
    let mut buffer = [0; 64];
    let count = link.read(&mut buffer).await.expect("the stream should not fail");
    buffer[..count].to_vec()
}

async fn write(link: &mut Link, bytes: &[u8]) {
    link.write_all(bytes).await.expect("the stream should not fail");
    link.flush().await.expect("the stream should not fail");
}

#[tokio::test(start_paused = true)]
async fn bytes_arrive_after_latency_in_both_directions() {
    let paths = Paths::new(1);
    let (_alice, _bob, mut local, mut remote) = connected_pair(&paths).await;
    paths.set_latency(ONE_WAY_LATENCY);

    let start = Instant::now();
    write(&mut local, b"there").await;
    tokio::select! {
        received = read(&mut remote) => assert_eq!(received, b"there"),
        () = drive(&mut local) => panic!("the data never arrived"),
    }
    assert_eq!(start.elapsed(), ONE_WAY_LATENCY);

    write(&mut remote, b"back").await;
    tokio::select! {
        received = read(&mut local) => assert_eq!(received, b"back"),
        () = drive(&mut remote) => panic!("the data never arrived"),
    }
    assert_eq!(start.elapsed(), ONE_WAY_LATENCY * 2);
}

#[tokio::test(start_paused = true)]
async fn dial_takes_one_round_trip_even_if_refused() {
    let paths = Paths::new(1);
    let mut alice = TestNode::new(&paths);
    let mut bob = TestNode::new(&paths);
    paths.set_latency(ONE_WAY_LATENCY);

    let start = Instant::now();
    let _links = alice.connect(&mut bob).await;
    assert_eq!(start.elapsed(), ONE_WAY_LATENCY * 2);
    assert!(alice.dial(&next_address()).await.is_err());
    assert_eq!(start.elapsed(), ONE_WAY_LATENCY * 4);
}

#[tokio::test(start_paused = true)]
async fn lossy_link_delivers_late_but_in_order() {
    let paths = Paths::new(7);
    let (_alice, _bob, mut local, mut remote) = connected_pair(&paths).await;
    paths.set_latency(Duration::from_millis(5));
    paths.set_loss(30);
    let mut rng = fastrand::Rng::with_seed(3);
    let sent: Vec<u8> = (0..200_000_u32).map(|number| (number % 251).to_le_bytes()[0]).collect();
    let expected = sent.clone();
    let start = Instant::now();

    let writer = tokio::spawn(async move {
        let mut rest = &sent[..];
        while !rest.is_empty() {
            let size = rng.usize(1..4_000).min(rest.len());
            write(&mut local, &rest[..size]).await;
            rest = &rest[size..];
        }
        local.close().await.expect("the stream should not fail");
    });

    let mut received = Vec::new();
    remote.read_to_end(&mut received).await.expect("the stream should not fail");
    writer.await.expect("the writer should not panic");
    assert!(received == expected, "{} of {} bytes, or in another order", received.len(), expected.len());
    assert!(start.elapsed() > Duration::from_millis(200), "lost writes take longer: {:?}", start.elapsed());
}

#[tokio::test(start_paused = true)]
async fn writer_waits_while_buffer_is_full() {
    let paths = Paths::new(1);
    let (_alice, _bob, mut local, mut remote) = connected_pair(&paths).await;
    paths.set_latency(ONE_WAY_LATENCY);
    let sent = vec![7; 1_000_000];
    let expected = sent.clone();
    let start = Instant::now();

    let writer = tokio::spawn(async move {
        write(&mut local, &sent).await;
        start.elapsed()
    });

    let mut received = Vec::new();
    remote.read_to_end(&mut received).await.expect("the stream should not fail");
    assert!(received == expected, "received {} of {} bytes", received.len(), expected.len());
    let waited = writer.await.expect("the writer should not panic");
    assert_eq!(waited, ONE_WAY_LATENCY * 3, "only 256 KiB should be in flight at once");
}

#[tokio::test(start_paused = true)]
async fn partition_holds_bytes_until_healed() {
    let paths = Paths::new(1);
    let (alice, _bob, mut local, mut remote) = connected_pair(&paths).await;

    paths.partition([&alice.address]);
    write(&mut local, b"there").await;
    write(&mut remote, b"back").await;
    let (is_local_silent, is_remote_silent) = futures::join!(stays_silent(&mut local), stays_silent(&mut remote));
    assert!(is_local_silent);
    assert!(is_remote_silent);

    let healing = async {
        sleep(LONG_WAIT / 2).await;
        paths.heal();
    };
    let ((), back, there) = futures::join!(healing, read(&mut local), read(&mut remote));
    assert_eq!(there, b"there");
    assert_eq!(back, b"back");
    assert!(paths.shared.wakers.lock().is_empty(), "no waker should be left");
}

#[tokio::test(start_paused = true)]
async fn each_partition_is_its_own_side() {
    let paths = Paths::new(1);
    let mut nodes: Vec<TestNode> = (0..5).map(|_| TestNode::new(&paths)).collect();
    let addresses: Vec<Multiaddr> = nodes.iter().map(|node| node.address.clone()).collect();

    paths.partition(&addresses[0..2]);

    paths.partition(&addresses[2..4]);

    for (from, to, is_reachable) in
        [(0, 1, true), (2, 3, true), (0, 2, false), (3, 1, false), (4, 0, false), (2, 4, false)]
    {
        let dial = nodes[from].dial(&addresses[to]);
        assert_eq!(timeout(LONG_WAIT, dial).await.is_ok(), is_reachable, "{from} to {to}");
    }
}

#[tokio::test(start_paused = true)]
async fn total_loss_holds_bytes_and_dials() {
    let paths = Paths::new(1);
    let (mut alice, bob, mut local, mut remote) = connected_pair(&paths).await;
    paths.set_loss(100);
    write(&mut local, b"there").await;
    let mut dial = Box::pin(alice.dial(&bob.address));
    assert!(timeout(LONG_WAIT, &mut dial).await.is_err());
    futures::join!(drive(&mut local), drive(&mut remote));

    paths.set_loss(0);
    let (_, there) = futures::join!(stays_silent(&mut local), read(&mut remote));
    assert_eq!(there, b"there");
    assert!(dial.await.is_ok());
}

#[tokio::test(start_paused = true)]
async fn dial_across_partition_succeeds_once_healed() {
    let paths = Paths::new(1);
    let mut alice = TestNode::new(&paths);
    let bob = TestNode::new(&paths);

    paths.partition([&bob.address]);
    let mut dial = Box::pin(alice.dial(&bob.address));
    assert!(timeout(LONG_WAIT, &mut dial).await.is_err());

    paths.heal();
    assert!(dial.await.is_ok());
}

#[tokio::test(start_paused = true)]
async fn muted_node_stays_silent_after_drop() {
    let paths = Paths::new(1);
    let (mut alice, mut bob, local, mut remote) = connected_pair(&paths).await;
    // Also connect in the opposite direction, with the muted node as the listener.
    let (mut reverse_dialer, reverse_listener) = bob.connect(&mut alice).await;

    paths.mute(&alice.address);
    drop((local, reverse_listener));
    assert!(stays_silent(&mut remote).await);
    assert!(stays_silent(&mut reverse_dialer).await);
    write(&mut reverse_dialer, b"are you there?").await;
    assert!(timeout(LONG_WAIT, bob.dial(&alice.address)).await.is_err());

    let address = alice.address.clone();
    drop(alice);
    assert!(timeout(LONG_WAIT, bob.dial(&address)).await.is_err(), "a silent node's port does not refuse connections");

    paths.heal();
    paths.set_latency(ONE_WAY_LATENCY);
    assert!(stays_silent(&mut remote).await);
    assert!(stays_silent(&mut reverse_dialer).await);

    let mut restarted = TestNode::with_address(&paths, address);
    let (mut local, mut accepted) = bob.connect(&mut restarted).await;
    write(&mut local, b"welcome back").await;
    let (_, received) = futures::join!(stays_silent(&mut local), read(&mut accepted));
    assert_eq!(received, b"welcome back");
    assert!(stays_silent(&mut remote).await, "the previous connection stays silent");
}

#[tokio::test(start_paused = true)]
async fn stranger_never_sees_muted_node_close() {
    let paths = Paths::new(1);
    let mut alice = TestNode::new(&paths);
    let mut stranger = TestNode::new(&Paths::new(1));
    let (mut outside, inside) = stranger.connect(&mut alice).await;
    write(&mut outside, b"hello").await;

    paths.mute(&alice.address);
    drop(inside);

    let address = alice.address.clone();
    drop(alice);
    assert!(stays_silent(&mut outside).await);
    let mut late = stranger.dial(&address).await.expect("the port is open");
    assert!(stays_silent(&mut late).await);
}

#[tokio::test(start_paused = true)]
async fn close_follows_data_but_not_across_partition() {
    let paths = Paths::new(1);
    paths.set_latency(ONE_WAY_LATENCY);
    let (alice, mut bob, mut local, mut remote) = connected_pair(&paths).await;

    let start = Instant::now();
    write(&mut local, b"my last words").await;
    drop(local);
    assert_eq!(read(&mut remote).await, b"my last words");
    assert_eq!(read(&mut remote).await, b"");
    assert_eq!(start.elapsed(), ONE_WAY_LATENCY);

    let address = alice.address.clone();
    let mut alice = alice;
    let (local, mut remote) = alice.connect(&mut bob).await;

    paths.partition([&address]);
    drop((local, alice));
    assert!(stays_silent(&mut remote).await);
    let _restarted = paths.register_node(&address);

    paths.heal();
    assert_eq!(read(&mut remote).await, b"");
}

#[tokio::test(start_paused = true)]
async fn killed_node_frees_its_port_at_once() {
    let paths = Paths::new(1);
    let (alice, mut bob, local, mut remote) = connected_pair(&paths).await;

    let address = alice.address.clone();
    drop((local, alice));
    assert_eq!(read(&mut remote).now_or_never().expect("should complete immediately"), b"");
    assert!(bob.dial(&address).now_or_never().expect("should complete immediately").is_err());
    let mut restarted = TestNode::with_address(&paths, address);
    bob.connect(&mut restarted).await;
}

#[test]
fn unshaped_link_needs_no_queue_or_runtime() {
    let scenario = async {
        let paths = Paths::new(1);
        let (_alice, _bob, mut local, mut remote) = connected_pair(&paths).await;
        write(&mut local, b"there").await;
        assert_eq!(read(&mut remote).await, b"there");
        assert!(local.is_passthrough());
        assert!(remote.is_passthrough());
        local.close().await.expect("the stream should not fail");
        drop(local);
        assert_eq!(read(&mut remote).await, b"");
    };
    scenario.now_or_never().expect("should complete immediately");
    assert!(size_of::<Link>() <= size_of::<Channel<Vec<u8>>>() + 32, "{}", size_of::<Link>());
}

#[tokio::test(start_paused = true)]
async fn link_drops_queue_when_latency_ends() {
    let paths = Paths::new(1);
    let (_alice, _bob, mut local, mut remote) = connected_pair(&paths).await;
    paths.set_latency(ONE_WAY_LATENCY);
    write(&mut local, b"slow").await;
    assert!(!local.is_passthrough());

    paths.set_latency(Duration::ZERO);
    write(&mut local, b", quick").await;
    tokio::select! {
        received = async { [read(&mut remote).await, read(&mut remote).await].concat() } => assert_eq!(received, b"slow, quick"),
        () = drive(&mut local) => panic!("the data never arrived"),
    }
    write(&mut local, b"!").await;
    assert!(local.is_passthrough());
    assert_eq!(read(&mut remote).now_or_never().expect("should complete immediately"), b"!");
}

#[tokio::test(start_paused = true)]
async fn networks_do_not_affect_each_other() {
    let paths = Paths::new(1);
    let other_paths = Paths::new(1);
    let (alice, _bob, mut local, mut remote) = connected_pair(&paths).await;
    other_paths.set_latency(ONE_WAY_LATENCY);
    other_paths.set_loss(100);
    other_paths.mute(&alice.address);
    other_paths.partition([&alice.address]);
    write(&mut local, b"there").await;
    assert_eq!(read(&mut remote).now_or_never().expect("should complete immediately"), b"there");
}

#[tokio::test(start_paused = true)]
async fn repeated_polls_leave_one_waker() {
    let paths = Paths::new(1);
    let (alice, _bob, mut local, _remote) = connected_pair(&paths).await;

    paths.partition([&alice.address]);
    for _ in 0..100 {
        let polled = poll_fn(|cx| Poll::Ready(futures::AsyncRead::poll_read(Pin::new(&mut local), cx, &mut [0; 8])));
        assert!(polled.await.is_pending());
    }
    assert_eq!(paths.shared.wakers.lock().len(), 1);

    paths.heal();
    drop(local);
    assert!(paths.shared.wakers.lock().is_empty());
}
