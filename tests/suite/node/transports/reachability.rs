//! Tests of `reachable` and of the automatic check, against libp2p's AutoNAT server and an imitation of Kubo's.

use std::io;

use futures::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _, StreamExt as _};
use kadscope_engine::{
    command::ModeChoice,
    dht::{Mode, Multiaddr, NodeEvent},
    event::{Event, Reachability, Warning, verdict::OutcomeCode},
};
use libp2p::{
    StreamProtocol, Swarm, SwarmBuilder, identify,
    identity::Keypair,
    noise,
    request_response::{self, Message, ProtocolSupport},
    swarm::{NetworkBehaviour, SwarmEvent},
    tcp, yamux,
};
use libp2p_autonat::v2::server;

use crate::common::{
    NodeHarness,
    assertions::{assert_contains, assert_starts_with},
    bind_refusing_port, reserve_port,
    scripted::{by_localhost, length_prefixed},
    swarm::wait_for_listen_address,
    test_timeout,
};

fn loopback(port: u16) -> Multiaddr {
    format!("/ip4/127.0.0.1/tcp/{port}").parse().expect("valid multiaddr")
}

fn new_swarm<B: NetworkBehaviour>(new_behaviour: impl FnOnce(&Keypair) -> B) -> Swarm<B> {
    SwarmBuilder::with_new_identity()
        .with_tokio()
        .with_tcp(tcp::Config::default(), noise::Config::new, yamux::Config::default)
        .expect("failed to build the TCP transport")
        .with_behaviour(new_behaviour)
        .expect("failed to build the behaviour")
        .with_swarm_config(|config| config.with_idle_connection_timeout(test_timeout()))
        .build()
}

fn new_identify(keypair: &Keypair) -> identify::Behaviour {
    identify::Behaviour::new(identify::Config::new("/test/1.0.0".to_owned(), keypair.public()))
}

async fn listen(swarm: &mut Swarm<impl NetworkBehaviour>) -> Multiaddr {
    swarm.listen_on(loopback(0)).expect("failed to listen");
    wait_for_listen_address(swarm).await
}

#[derive(NetworkBehaviour)]
struct Libp2pServer {
    identify: identify::Behaviour,
    autonat: server::Behaviour,
}

async fn start_libp2p_server() -> Multiaddr {
    let mut swarm =
        new_swarm(|keypair| Libp2pServer { identify: new_identify(keypair), autonat: server::Behaviour::default() });
    let address = listen(&mut swarm).await;
    tokio::spawn(swarm.for_each(|_| async {}));
    address
}

/// Exchanges messages of less than 128 bytes.
#[derive(Clone, Default)]
struct ShortCodec;

async fn read_short(stream: &mut (impl AsyncRead + Unpin)) -> io::Result<Vec<u8>> {
    let mut length = [0];
    stream.read_exact(&mut length).await?;
    let mut message = vec![0; length[0].into()];
    stream.read_exact(&mut message).await?;
    Ok(message)
}

impl request_response::Codec for ShortCodec {
    type Protocol = StreamProtocol;
    type Request = Vec<u8>;
    type Response = Vec<u8>;

    async fn read_request<T: AsyncRead + Unpin + Send>(
        &mut self,
        _: &StreamProtocol,
        stream: &mut T,
    ) -> io::Result<Vec<u8>> {
        read_short(stream).await
    }

    async fn read_response<T: AsyncRead + Unpin + Send>(
        &mut self,
        _: &StreamProtocol,
        stream: &mut T,
    ) -> io::Result<Vec<u8>> {
        read_short(stream).await
    }

    async fn write_request<T: AsyncWrite + Unpin + Send>(
        &mut self,
        _: &StreamProtocol,
        stream: &mut T,
        message: Vec<u8>,
    ) -> io::Result<()> {
        stream.write_all(&length_prefixed(message)).await
    }

    async fn write_response<T: AsyncWrite + Unpin + Send>(
        &mut self,
        _: &StreamProtocol,
        stream: &mut T,
        message: Vec<u8>,
    ) -> io::Result<()> {
        stream.write_all(&length_prefixed(message)).await
    }
}

fn new_exchange(protocol: &'static str) -> request_response::Behaviour<ShortCodec> {
    let config = request_response::Config::default().with_request_timeout(test_timeout());
    request_response::Behaviour::new([(StreamProtocol::new(protocol), ProtocolSupport::Full)], config)
}

#[derive(NetworkBehaviour)]
struct ImitatedServer {
    identify: identify::Behaviour,
    requests: request_response::Behaviour<ShortCodec>,
}

/// Starts a server that reports success for every request. Before that, it dials `dial_back_address`, if there is one,
/// under a throw-away identity without identify, as go-libp2p does.
async fn start_imitated_server(dial_back_address: Option<Multiaddr>) -> Multiaddr {
    /// A `DialResponse` in which both statuses are 200.
    const SUCCESS: [u8; 8] = [0x12, 6, 0x08, 0xc8, 1, 0x18, 0xc8, 1];

    let requests = new_exchange("/libp2p/autonat/2/dial-request");
    let mut swarm = new_swarm(|keypair| ImitatedServer { identify: new_identify(keypair), requests });
    let address = listen(&mut swarm).await;
    tokio::spawn(async move {
        loop {
            let SwarmEvent::Behaviour(ImitatedServerEvent::Requests(event)) = swarm.select_next_some().await else {
                continue;
            };
            let request_response::Event::Message { message: Message::Request { request, channel, .. }, .. } = event
            else {
                continue;
            };
            if let Some(address) = &dial_back_address {
                dial_back(address.clone(), request.last_chunk().expect("the request should end with its nonce")).await;
            }
            let _ = swarm.behaviour_mut().requests.send_response(channel, SUCCESS.to_vec());
        }
    });
    address
}

async fn dial_back(address: Multiaddr, nonce: &[u8; 8]) {
    const NONCE_TAG: u8 = 0x09;

    let mut swarm = new_swarm(|_| new_exchange("/libp2p/autonat/2/dial-back"));
    swarm.dial(address).expect("the address should be dialable");
    loop {
        match swarm.select_next_some().await {
            SwarmEvent::ConnectionEstablished { peer_id, .. } => {
                swarm.behaviour_mut().send_request(&peer_id, [&[NONCE_TAG][..], nonce].concat());
            }
            SwarmEvent::Behaviour(_) => return,
            _ => {}
        }
    }
}

/// Starts a node that announces `external`, and waits until `server` has identified itself.
async fn start_node(port: u16, external: &[Multiaddr], mode: ModeChoice, server: Multiaddr) -> NodeHarness {
    let mut node = NodeHarness::start_isolated(|config| {
        config.listen = vec![loopback(port)];
        config.external = external.to_vec();
        config.mode = mode;
    })
    .await;
    node.run_ok(&format!("dial {server}")).await;
    node.wait_for_state(|state| state.peers.iter().any(|peer| peer.agent.is_some())).await;
    node
}

async fn run_reachable(node: &mut NodeHarness) -> (OutcomeCode, String) {
    node.submit("reachable").await;
    match node.wait_for_event(|event| matches!(event, Event::CommandFinished { .. })).await {
        Event::CommandFinished { answer, .. } => (answer.code, answer.text.as_str().to_owned()),
        event => unreachable!("{event:?} does not match the predicate"),
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn each_address_gets_a_verdict_every_time() {
    let (_reserved, port) = reserve_port();
    let (_socket, refusing_port) = bind_refusing_port();
    let external = [loopback(refusing_port), loopback(port)];
    let mut node = start_node(port, &external, ModeChoice::Client, start_libp2p_server().await).await;

    // There are more rounds than a peer may have connections.
    for _ in 0..5 {
        let (code, text) = run_reachable(&mut node).await;
        assert_eq!(code, OutcomeCode::Ok, "{text}");
        assert_starts_with(&text, &format!("reachable at {}; not reachable at {}.", external[1], external[0]));
    }
    assert_eq!(node.state.reachable_address(), Some(&external[1]));
    assert_eq!(node.state.session.mode, Mode::Client);
}

#[tokio::test(flavor = "multi_thread")]
async fn name_is_checked_at_its_addresses() {
    let (_reserved, port) = reserve_port();
    let name = by_localhost(&loopback(port));
    let mut node = start_node(port, &[name], ModeChoice::Client, start_libp2p_server().await).await;

    assert_eq!(run_reachable(&mut node).await, (OutcomeCode::Ok, format!("reachable at {}", loopback(port))));
}

#[tokio::test(flavor = "multi_thread")]
async fn unreachable_server_is_warned_without_a_command() {
    let (_socket, refusing_port) = bind_refusing_port();
    let mut node = start_node(0, &[loopback(refusing_port)], ModeChoice::Auto, start_libp2p_server().await).await;

    let event = node.wait_for_event(|event| matches!(event, Event::Notice { .. })).await;
    let warning = Warning::NotReachable { addresses: vec![loopback(refusing_port)], should_be_client: true };
    assert_contains(&warning.to_string(), &format!("not reachable at {}", loopback(refusing_port)));
    assert_eq!(event, Event::Notice { warning });
    assert_eq!(Reachability::overall(&node.state.reachability), Some(Reachability::NotReachable));

    let (code, text) = run_reachable(&mut node).await;
    assert_eq!(code, OutcomeCode::NotReachable, "{text}");
    assert_contains(&text, "--mode client");
    assert_eq!(node.state.session.mode, Mode::Server);
}

#[tokio::test(flavor = "multi_thread")]
async fn dial_back_does_not_appear_as_a_peer() {
    let (_reserved, port) = reserve_port();
    let server = start_imitated_server(Some(loopback(port))).await;
    let mut node = start_node(port, &[loopback(port)], ModeChoice::Server, server).await;

    for _ in 0..2 {
        let (code, text) = run_reachable(&mut node).await;
        assert_eq!(code, OutcomeCode::Ok, "{text}");
    }
    assert_eq!(node.state.peers.len(), 1, "{:?}", node.events);
    assert!(!node.events.iter().any(|event| matches!(event, Event::Node(NodeEvent::Disconnected { .. }))));
}

#[tokio::test(flavor = "multi_thread")]
async fn claim_without_dial_back_proves_nothing() {
    let (_socket, refusing_port) = bind_refusing_port();
    let mut node =
        start_node(0, &[loopback(refusing_port)], ModeChoice::Server, start_imitated_server(None).await).await;

    let (code, text) = run_reachable(&mut node).await;
    assert_eq!(code, OutcomeCode::NotChecked, "{text}");
    assert_contains(&text, "no usable response");
}

#[tokio::test(flavor = "multi_thread")]
async fn nothing_is_checked_among_kadscope_nodes() {
    let mut other = NodeHarness::start().await;
    let (_socket, refusing_port) = bind_refusing_port();
    let mut node = start_node(0, &[loopback(refusing_port)], ModeChoice::Server, other.address()).await;

    for node in [&mut node, &mut other] {
        let (code, text) = run_reachable(node).await;
        assert_eq!(code, OutcomeCode::NotChecked, "{text}");
        assert_contains(&text, "no connected peer offers AutoNAT v2");
        assert!(!node.events.iter().any(|event| matches!(event, Event::Notice { .. })), "{:?}", node.events);
    }
}
