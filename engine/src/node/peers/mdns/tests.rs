//! Tests the events that result from mDNS messages.

use super::*;
use crate::testing::peer;

/// An [`Mdns`] with interfaces at 10.0.0.1 and 192.168.7.1, which receives its socket events from the test.
struct Harness {
    mdns: Mdns,
    socket_tx: mpsc::Sender<SocketEvent>,
}

const LOCAL_PEER: u8 = 0;
const NEIGHBOR_IP: Ipv4Addr = Ipv4Addr::new(10, 0, 0, 9);
const LOCAL_IP: Ipv4Addr = Ipv4Addr::new(10, 0, 0, 1);

fn multiaddr(address: &str) -> Multiaddr {
    address.parse().expect("valid multiaddr")
}

fn record(number: u8, addresses: &[&str], ttl_secs: u64) -> PeerRecord {
    let addresses = addresses.iter().map(|address| multiaddr(address)).collect();
    PeerRecord { peer: peer(number), addresses, ttl: Duration::from_secs(ttl_secs) }
}

impl Harness {
    async fn new() -> Self {
        let (socket_tx, socket_rx) = mpsc::channel(8);
        let mut mdns = Mdns::from_receiver(peer(LOCAL_PEER), socket_rx);
        mdns.set_listen_addresses(vec![multiaddr("/ip4/10.0.0.1/tcp/4001")]);
        let mut harness = Self { mdns, socket_tx };
        for network in ["10.0.0.1/24", "192.168.7.1/16"] {
            harness.send(SocketEvent::InterfaceUp(network.parse().expect("valid network"))).await;
        }
        assert_eq!(harness.report().await.interfaces.len(), 2);
        harness
    }

    async fn send(&mut self, event: SocketEvent) {
        self.socket_tx.send(event).await.expect("the receiver should be alive");
    }

    async fn announce(&mut self, sender: Ipv4Addr, record: PeerRecord) {
        self.send(SocketEvent::Packet(sender, Packet::Response(vec![record]))).await;
    }

    async fn report(&mut self) -> MdnsReport {
        match self.mdns.next_event().await {
            MdnsEvent::Report(report) => report,
            other => panic!("expected a report, got {other:?}"),
        }
    }
}

#[tokio::test(start_paused = true)]
async fn announced_peer_expires_and_is_forgotten_later() {
    let mut harness = Harness::new().await;
    let start = Instant::now();
    let address = "/ip4/10.0.0.9/tcp/4001";
    harness.announce(NEIGHBOR_IP, record(7, &[address], 120)).await;
    let MdnsEvent::Discovered(peer_id, addresses) = harness.mdns.next_event().await else {
        panic!("expected a `Discovered` event")
    };
    assert_eq!(peer_id, peer(7));
    assert_eq!(addresses, vec![multiaddr(address)]);
    let announcements = harness.report().await.announcements;
    assert_eq!(announcements.len(), 1);
    assert_eq!(announcements[0].peer, peer(7));
    assert_eq!(announcements[0].from, std::net::IpAddr::V4(NEIGHBOR_IP));
    assert_eq!(announcements[0].unusable, None);
    assert_eq!(announcements[0].ago, REPORT_DELAY);
    assert_eq!(announcements[0].expires_in, Duration::from_secs(119));

    tokio::time::sleep(Duration::from_secs(59)).await;
    harness.announce(NEIGHBOR_IP, record(7, &[address], 120)).await;
    assert_eq!(harness.report().await.announcements.len(), 1, "a renewed announcement is reported once");
    let MdnsEvent::Expired(peer_id) = harness.mdns.next_event().await else { panic!("expected an `Expired` event") };
    assert_eq!(peer_id, peer(7));
    assert_eq!(start.elapsed().as_secs(), 180);
    let MdnsEvent::Forgotten(peer_id) = harness.mdns.next_event().await else { panic!("expected a `Forgotten` event") };
    assert_eq!(peer_id, peer(7));
    assert_eq!(start.elapsed().as_secs(), 240);
    assert!(harness.mdns.peers.is_empty());
}

#[tokio::test(start_paused = true)]
async fn goodbye_expires_peer_until_it_returns() {
    let mut harness = Harness::new().await;
    let address = "/ip4/10.0.0.9/tcp/4001";
    harness.announce(NEIGHBOR_IP, record(7, &[address], 120)).await;
    let event = harness.mdns.next_event().await;
    assert!(matches!(&event, MdnsEvent::Discovered(..)), "{event:?}");

    harness.announce(NEIGHBOR_IP, record(7, &[address, "/ip4/10.0.0.9/tcp/4002"], 0)).await;
    let event = harness.mdns.next_event().await;
    assert!(matches!(&event, MdnsEvent::Expired(peer_id) if *peer_id == peer(7)), "{event:?}");
    let start = Instant::now();
    assert_eq!(harness.report().await.announcements.len(), 1);

    harness.announce(NEIGHBOR_IP, record(7, &[address], 0)).await;
    assert!(harness.report().await.announcements.is_empty(), "a repeated goodbye is not reported");
    let event = harness.mdns.next_event().await;
    assert!(matches!(&event, MdnsEvent::Forgotten(peer_id) if *peer_id == peer(7)), "{event:?}");
    assert_eq!(start.elapsed(), MDNS_GRACE_PERIOD, "a repeated goodbye does not restart the minute");

    harness.announce(NEIGHBOR_IP, record(7, &[address], 120)).await;
    let event = harness.mdns.next_event().await;
    assert!(
        matches!(&event, MdnsEvent::Discovered(peer_id, addresses) if *peer_id == peer(7) && addresses.len() == 1),
        "{event:?}"
    );
}

#[tokio::test(start_paused = true)]
async fn newest_addresses_are_kept_and_reported_once() {
    let mut harness = Harness::new().await;
    let with_port = |port: usize| format!("/ip4/10.0.0.9/tcp/{port}");
    let many: Vec<String> = (0..MAX_REPORTED_ADDRESSES + 9).map(|port| with_port(4000 + port)).collect();
    let many: Vec<&str> = many.iter().map(String::as_str).collect();
    for round in 0..3 {
        harness.announce(NEIGHBOR_IP, record(7, &many, 120)).await;
        if round == 0 {
            let event = harness.mdns.next_event().await;
            assert!(
                matches!(&event, MdnsEvent::Discovered(_, addresses) if addresses.len() == MAX_REPORTED_ADDRESSES),
                "{event:?}"
            );
        }
        assert_eq!(harness.report().await.announcements.len(), 1, "round {round}");
    }
    let restarted = with_port(5000);
    harness.announce(NEIGHBOR_IP, record(7, &[&restarted], 120)).await;
    let MdnsEvent::Discovered(_, addresses) = harness.mdns.next_event().await else {
        panic!("expected a `Discovered` event")
    };
    assert_eq!(addresses.len(), MAX_REPORTED_ADDRESSES);
    assert_eq!(addresses[0].to_string(), restarted.clone());
    for pause in [100, 30] {
        tokio::time::sleep(Duration::from_secs(pause)).await;
        harness
            .mdns
            .on_socket_event(SocketEvent::Packet(NEIGHBOR_IP, Packet::Response(vec![record(7, &[&restarted], 120)])));
    }
    assert_eq!(harness.mdns.peers[&peer(7)].addresses.len(), 1, "the other addresses expired");
}

#[tokio::test(start_paused = true)]
async fn unreachable_peer_is_reported_with_reason() {
    let mut harness = Harness::new().await;
    for (number, address, reason) in [
        (1, "/ip4/127.0.0.1/tcp/4001", UnusableReason::Loopback),
        (2, "/ip4/10.0.0.9/udp/4001/quic-v1/webtransport", UnusableReason::UnsupportedTransport),
    ] {
        harness.announce(NEIGHBOR_IP, record(number, &[address], 120)).await;
        let MdnsEvent::Discovered(peer_id, addresses) = harness.mdns.next_event().await else {
            panic!("expected a `Discovered` event")
        };
        assert_eq!(peer_id, peer(number));
        assert_eq!(addresses, Vec::new());
        let report = harness.report().await;
        assert_eq!(report.announcements[0].unusable, Some(reason));
        assert_eq!(report.ignored, [IgnoredResponse { from: NEIGHBOR_IP.into(), peer: Some(peer(number)), reason }]);
    }
    harness.announce(LOCAL_IP, record(3, &["/ip4/127.0.0.1/tcp/4002"], 120)).await;
    let MdnsEvent::Discovered(_, addresses) = harness.mdns.next_event().await else {
        panic!("expected a `Discovered` event")
    };
    assert_eq!(addresses, [multiaddr("/ip4/127.0.0.1/tcp/4002")], "loopback addresses of this machine are usable");
}

#[tokio::test(start_paused = true)]
async fn unspecified_address_is_replaced_by_the_senders() {
    let mut harness = Harness::new().await;
    harness.announce(NEIGHBOR_IP, record(7, &["/ip4/0.0.0.0/tcp/8000"], 120)).await;
    let MdnsEvent::Discovered(_, addresses) = harness.mdns.next_event().await else {
        panic!("expected a `Discovered` event")
    };
    assert_eq!(addresses, [multiaddr("/ip4/10.0.0.9/tcp/8000")]);
}

#[tokio::test(start_paused = true)]
async fn query_gets_legacy_response_once_per_second() {
    let mut harness = Harness::new().await;
    let (response_tx, mut response_rx) = mpsc::channel(8);
    harness.mdns.response_tx = Some(response_tx);
    for (delay_secs, count) in [(0, 1), (0, 0), (1, 1)] {
        tokio::time::advance(Duration::from_secs(delay_secs)).await;
        harness.mdns.on_socket_event(SocketEvent::Packet(NEIGHBOR_IP, Packet::Query));
        let responses: Vec<Datagram> = std::iter::from_fn(|| response_rx.try_recv().ok()).collect();
        assert_eq!(responses.len(), count);
        assert!(
            responses.iter().all(|datagram| datagram.interface == LOCAL_IP),
            "the response uses the interface of the query"
        );
    }
}

#[tokio::test(start_paused = true)]
async fn senders_own_addresses_come_first() {
    let mut harness = Harness::new().await;
    let other = "/ip4/172.17.0.1/tcp/4001";
    let own = "/ip4/10.0.0.9/tcp/4001";
    harness.announce(NEIGHBOR_IP, record(7, &["/ip4/127.0.0.1/tcp/4001", other, own], 120)).await;
    let MdnsEvent::Discovered(_, addresses) = harness.mdns.next_event().await else {
        panic!("expected a `Discovered` event")
    };
    assert_eq!(addresses, [multiaddr(own), multiaddr(other)]);
}

#[tokio::test(start_paused = true)]
async fn duplicate_identity_is_told_apart_from_own_response() {
    let mut harness = Harness::new().await;
    harness.announce(LOCAL_IP, record(LOCAL_PEER, &["/ip4/10.0.0.1/tcp/4001"], 360)).await;
    let report = harness.report().await;
    assert_eq!(report.interfaces[0].own_responses, 1);
    assert_eq!(report.ignored.len(), 0);

    harness.announce(NEIGHBOR_IP, record(LOCAL_PEER, &["/ip4/10.0.0.1/tcp/4001"], 360)).await;
    assert!(harness.report().await.ignored.is_empty(), "a repeater forwards this node's announcement");
    for (sender, address) in [(LOCAL_IP, "/ip4/10.0.0.1/tcp/4002"), (NEIGHBOR_IP, "/ip4/10.0.0.9/tcp/4001")] {
        harness.announce(sender, record(LOCAL_PEER, &[address], 360)).await;
        if sender == LOCAL_IP {
            assert!(
                matches!(harness.mdns.next_event().await, MdnsEvent::DuplicateIdentity(LOCAL_IP)),
                "a twin is reported once"
            );
        }
        let duplicate = IgnoredResponse {
            from: sender.into(),
            peer: Some(peer(LOCAL_PEER)),
            reason: UnusableReason::DuplicateIdentity,
        };
        assert_eq!(harness.report().await.ignored, [duplicate]);
    }
}

#[tokio::test(start_paused = true)]
async fn peer_at_new_port_keeps_both_addresses() {
    let mut harness = Harness::new().await;
    harness.announce(NEIGHBOR_IP, record(7, &["/ip4/10.0.0.9/tcp/4001"], 120)).await;
    let event = harness.mdns.next_event().await;
    assert!(matches!(&event, MdnsEvent::Discovered(..)), "{event:?}");

    harness.announce(NEIGHBOR_IP, record(7, &["/ip4/10.0.0.9/tcp/4002"], 120)).await;
    let MdnsEvent::Discovered(_, addresses) = harness.mdns.next_event().await else {
        panic!("expected a `Discovered` event")
    };
    assert_eq!(addresses.len(), 2);
    let moved = IgnoredResponse { from: NEIGHBOR_IP.into(), peer: Some(peer(7)), reason: UnusableReason::OtherPort };
    assert_eq!(harness.report().await.ignored, [moved]);
}

#[tokio::test(start_paused = true)]
async fn messages_are_counted_per_interface() {
    let mut harness = Harness::new().await;
    let other_network_ip = Ipv4Addr::new(192, 168, 200, 3);
    harness.send(SocketEvent::Packet(LOCAL_IP, Packet::Query)).await;
    assert_eq!(harness.report().await.interfaces[0].local_queries, 1, "the first query is reported at once");
    for sender in [NEIGHBOR_IP, NEIGHBOR_IP, other_network_ip] {
        harness.send(SocketEvent::Packet(sender, Packet::Query)).await;
    }
    harness.send(SocketEvent::Packet(other_network_ip, Packet::Ignored(UnusableReason::NoTxt))).await;
    let report = harness.report().await;
    let counts = report
        .interfaces
        .iter()
        .map(|stats| (stats.local_queries, stats.remote_queries, stats.peer_responses))
        .collect::<Vec<_>>();
    assert_eq!(counts, [(1, 2, 0), (0, 1, 0)]);
    assert_eq!(
        report.ignored,
        [IgnoredResponse { from: other_network_ip.into(), peer: None, reason: UnusableReason::NoTxt }]
    );

    harness.send(SocketEvent::InterfaceDown(LOCAL_IP)).await;
    assert_eq!(harness.report().await.interfaces.len(), 1);
}

#[tokio::test(start_paused = true)]
async fn flood_of_announcements_is_bounded() {
    let mut harness = Harness::new().await;
    let invented = |number: u16| {
        let [high, low] = number.to_be_bytes();
        PeerId::from_bytes(&[0, 3, 1, high, low]).expect("an identity multihash")
    };
    for number in 0..=u16::try_from(2 * MAX_PEERS).expect("fits in u16") {
        let ttl = Duration::from_secs(u64::from(u32::MAX));
        let record = PeerRecord { peer: invented(number), addresses: vec![multiaddr("/ip4/127.0.0.1/tcp/1")], ttl };
        harness.mdns.on_socket_event(SocketEvent::Packet(NEIGHBOR_IP, Packet::Response(vec![record])));
        harness
            .mdns
            .on_socket_event(SocketEvent::Packet(u32::from(number).into(), Packet::Ignored(UnusableReason::Malformed)));
    }
    assert_eq!(harness.mdns.peers.len(), MAX_PEERS);
    assert_eq!(harness.mdns.ignored.len(), MAX_IGNORED);

    harness.mdns.on_socket_event(SocketEvent::Packet(
        NEIGHBOR_IP,
        Packet::Response(vec![record(7, &["/ip4/10.0.0.9/tcp/4001"], 120)]),
    ));
    assert!(harness.mdns.peers.contains_key(&peer(7)));
    assert_eq!(harness.mdns.peers.len(), MAX_PEERS);

    let last =
        harness.mdns.peers.values().map(|announced| announced.expires_at).max().expect("peers should not be empty");
    assert!(last <= Instant::now() + MAX_TTL, "each announcement expires");
}
