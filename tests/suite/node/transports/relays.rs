//! Tests of peers that cannot be dialed directly: their addresses, dials through libp2p's relay, and provider checks.

#![expect(unreachable_code, reason = "`derive(NetworkBehaviour)` wraps events that cannot occur")]

use std::sync::{
    Arc,
    atomic::{AtomicUsize, Ordering::SeqCst},
};

use futures::StreamExt as _;
use kadscope_engine::{
    command::ModeChoice,
    dht::{Circuit, Failure, Multiaddr, NodeEvent, PROTOCOL, PeerId, Phase, short_id},
    event::{AddressReport, DialStatus, Event, ProviderCheck, ProviderStatus, verdict::OutcomeCode},
    state::State,
};
use libp2p::{
    StreamProtocol, Swarm, Transport as _,
    core::upgrade::Version,
    identify,
    kad::{self, store::MemoryStore},
    multiaddr::Protocol,
    noise, ping,
    swarm::{self, NetworkBehaviour, SwarmEvent},
    tcp, yamux,
};
use libp2p_relay as relay;
use tokio::task::JoinHandle;

use crate::{
    common::{
        NodeHarness,
        assertions::assert_contains,
        bind_refusing_port, default_node_config,
        identity::new_identity,
        process::{LOOPBACK_ARGS, RunToEnd as _, kadscope},
        scripted::{
            ADD_PROVIDER, CLOSER_PEERS_FIELD, FIND_NODE, GET_PROVIDERS, KEY_FIELD, PROVIDER_PEERS_FIELD,
            ScriptedClient, ScriptedPeer, by_localhost, encode_field, encode_message, encode_peer, return_peers,
        },
        swarm::wait_for_listen_address,
        test_timeout,
        wait::wait_until_async,
    },
    node::reporting::reasons::start_node_with_table,
};

pub(crate) fn loopback(port: u16) -> Multiaddr {
    format!("/ip4/127.0.0.1/tcp/{port}").parse().expect("valid multiaddr")
}

fn swarm_config() -> swarm::Config {
    swarm::Config::with_tokio_executor().with_idle_connection_timeout(test_timeout())
}

async fn stop(task: JoinHandle<()>) {
    task.abort();
    let _ = task.await;
}

/// libp2p's relay with its default limits.
struct Relay {
    id: PeerId,
    address: Multiaddr,
    opened_connections: Arc<AtomicUsize>,
    closed_connections: Arc<AtomicUsize>,
    task: JoinHandle<()>,
}

impl Relay {
    async fn start() -> Self {
        let keypair = new_identity();
        let id = keypair.public().to_peer_id();
        let noise = noise::Config::new(&keypair).expect("failed to configure Noise");
        let transport = tcp::tokio::Transport::default().upgrade(Version::V1).authenticate(noise);
        let transport = transport.multiplex(yamux::Config::default()).boxed();
        let mut swarm = Swarm::new(transport, relay::Behaviour::new(id, relay::Config::default()), id, swarm_config());

        swarm.listen_on(loopback(0)).expect("failed to listen");
        let address = wait_for_listen_address(&mut swarm).await;
        swarm.add_external_address(address.clone());

        let opened_connections = Arc::new(AtomicUsize::new(0));
        let closed_connections = Arc::new(AtomicUsize::new(0));
        let opened = Arc::clone(&opened_connections);
        let closed = Arc::clone(&closed_connections);
        let task = tokio::spawn(async move {
            loop {
                match swarm.select_next_some().await {
                    SwarmEvent::IncomingConnection { .. } => opened.fetch_add(1, SeqCst),
                    SwarmEvent::ConnectionClosed { .. } => closed.fetch_add(1, SeqCst),
                    _ => continue,
                };
            }
        });
        Self { id, address, opened_connections, closed_connections, task }
    }

    /// Returns the address of any peer behind this relay.
    fn circuit(&self) -> Multiaddr {
        self.circuit_at(self.address.clone())
    }

    fn circuit_at(&self, relay_address: Multiaddr) -> Multiaddr {
        Circuit { relay: self.id, relay_address }.to_address()
    }

    /// Returns an address that leads to this relay through a DNS name.
    fn circuit_by_name(&self) -> Multiaddr {
        self.circuit_at(by_localhost(&self.address))
    }
}

#[derive(NetworkBehaviour)]
struct HiddenBehaviour {
    relay: relay::client::Behaviour,
    identify: identify::Behaviour,
    ping: ping::Behaviour,
    kad: kad::Behaviour<MemoryStore>,
}

/// A peer that listens only through a relay.
struct HiddenPeer {
    id: PeerId,
    task: JoinHandle<()>,
}

impl HiddenPeer {
    async fn start(relay: &Relay) -> Self {
        let keypair = new_identity();
        let id = keypair.public().to_peer_id();
        let (circuits, relay_client) = relay::client::new(id);
        let noise = noise::Config::new(&keypair).expect("failed to configure Noise");
        let transport =
            circuits.or_transport(tcp::tokio::Transport::default()).upgrade(Version::V1).authenticate(noise);
        let transport = transport.multiplex(yamux::Config::default()).boxed();

        let mut kad =
            kad::Behaviour::with_config(id, MemoryStore::new(id), kad::Config::new(StreamProtocol::new(PROTOCOL)));
        kad.set_mode(Some(kad::Mode::Server));
        let identify = identify::Behaviour::new(identify::Config::new("/test/1.0.0".to_owned(), keypair.public()));
        let behaviour = HiddenBehaviour { relay: relay_client, identify, ping: ping::Behaviour::default(), kad };
        let mut swarm = Swarm::new(transport, behaviour, id, swarm_config());

        swarm.listen_on(relay.circuit()).expect("failed to listen through the relay");
        wait_for_listen_address(&mut swarm).await;
        Self { id, task: tokio::spawn(swarm.for_each(|_| async {})) }
    }
}

/// Starts a node whose only peer returns `peers` in `field` of its responses to requests of `message_type`.
async fn start_node_told_of(message_type: u8, field: u8, peers: &[(PeerId, Vec<Multiaddr>)]) -> NodeHarness {
    let server = ScriptedPeer::start(return_peers(&[(message_type, field, peers)])).await;
    start_node_with_table(vec![(server.peer, server.address)]).await
}

async fn start_node_with_providers(providers: &[(PeerId, Vec<Multiaddr>)]) -> NodeHarness {
    start_node_told_of(GET_PROVIDERS, PROVIDER_PEERS_FIELD, providers).await
}

/// Runs `copies --providers film` with `options`. Returns its outcome, its text and the results of the providers.
pub(crate) async fn check_providers(
    node: &mut NodeHarness,
    options: &str,
) -> (OutcomeCode, String, Vec<ProviderCheck>) {
    let (_, text) = node.run(&format!("copies --providers film {options}")).await;
    let round = &node.state.copy_history.iter().next().expect("the round should be stored").latest;
    let query = node.state.queries.get(round.query).expect("the query should be stored");
    (query.verdict.as_ref().expect("the query has finished").code, text, round.copies.checks.clone())
}

#[tokio::test(flavor = "multi_thread")]
async fn provider_check_tells_running_provider_from_stopped_provider_and_stopped_relay() {
    let relay = Relay::start().await;
    let provider = HiddenPeer::start(&relay).await;
    let (_socket, refusing_port) = bind_refusing_port();
    let web_transport = "/ip4/127.0.0.1/udp/1/quic-v1/webtransport".parse().expect("valid multiaddr");
    let addresses = vec![
        loopback(refusing_port),
        relay.circuit_at(web_transport),
        relay.circuit_at(loopback(refusing_port)),
        relay.circuit(),
    ];
    let mut node = start_node_with_providers(&[(provider.id, addresses)]).await;

    let (code, text, checks) = check_providers(&mut node, "--reachable").await;
    assert_eq!(code, OutcomeCode::Ok, "{text}");
    assert_contains(&text, "1 of the 1 closest knows 1 provider; 1 of 1 reachable; ");
    assert_contains(&text, &format!("is reachable through relay {}", short_id(&relay.id)));
    assert_eq!(checks[0].address, Some(relay.circuit()));
    assert!(checks[0].connect_time.is_some(), "{checks:?}");

    stop(provider.task).await;
    // These are the provider's connection and that of the check.
    wait_until_async(|| relay.closed_connections.load(SeqCst) == 2, || "the relay has not noticed".to_owned()).await;
    let (code, text, checks) = check_providers(&mut node, "--reachable").await;
    assert_eq!(code, OutcomeCode::NotReachable, "{text}");
    assert_contains(&text, "0 of 1 reachable");
    assert_contains(&text, "is unreachable: the relay has no reservation for it");
    for expected in [
        AddressReport::from_failure(loopback(refusing_port), Failure::Refused),
        AddressReport::new(relay.circuit(), DialStatus::NoReservation),
    ] {
        assert!(checks[0].addresses.contains(&expected), "{checks:?}");
    }

    let unreached = &node.state.copy_history.iter().next().expect("the round should be stored").latest.copies.providers;
    assert_eq!(*unreached, [(provider.id, Some(Failure::Refused))], "this field keeps the direct failure");
    node.assert_fails(&format!("ping {}", provider.id), "connection refused. Through its relay: the relay has no")
        .await;

    stop(relay.task).await;
    let (code, text, _) = check_providers(&mut node, "").await;
    assert_eq!(code, OutcomeCode::Ok, "only `--reachable` changes the outcome: {text}");
    assert_contains(
        &text,
        &format!("is unreachable: cannot connect to relay {}: connection refused", short_id(&relay.id)),
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn twenty_providers_share_one_connection_to_their_relay() {
    let relay = Relay::start().await;
    let closed_ports = [(); 3].map(|()| bind_refusing_port());
    let mut providers = Vec::new();
    for index in 0..22 {
        let is_running = index % 4 != 0;
        let id = if is_running { HiddenPeer::start(&relay).await.id } else { PeerId::random() };
        // The providers list different addresses for the relay.
        let closed_port = relay.circuit_at(loopback(closed_ports[index % 3].1));
        providers.push((id, vec![closed_port, relay.circuit()]));
    }
    let mut node = start_node_with_providers(&providers).await;
    let connections_before = relay.opened_connections.load(SeqCst);

    let (_, text, checks) = check_providers(&mut node, "").await;

    assert_contains(&text, "15 of 20 reachable");
    assert_contains(&text, "2 more were not dialed");
    for (index, check) in checks.iter().enumerate() {
        let expected = if index % 4 == 0 { DialStatus::NoReservation } else { DialStatus::Reached };
        assert_eq!(check.peer, providers[index].0);
        assert!(check.addresses.contains(&AddressReport::new(relay.circuit(), expected)), "{check:?}");
    }
    assert_eq!(relay.opened_connections.load(SeqCst), connections_before + 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn this_node_does_not_count_as_a_reachable_provider() {
    let mut node = NodeHarness::start().await;
    let mut server = NodeHarness::start().await;
    node.run_ok(&format!("dial {}", server.address())).await;
    node.wait_for_table_size(1).await;
    node.run_ok("provide film").await;
    server.wait_for_event(|event| matches!(event, Event::Node(NodeEvent::ProviderAdded(_)))).await;

    let (code, text, checks) = check_providers(&mut node, "--reachable").await;
    assert_eq!(code, OutcomeCode::NotReachable, "{text}");
    assert_contains(&text, "was not dialed: it is this node");
    assert_eq!(checks, [ProviderCheck::new(node.state.session.peer, ProviderStatus::ThisNode)]);

    // Responses do not matter for a record in the node's own store.
    server.run_ok("providers film").await;
    let addresses = server.state.address_log.get(&node.state.session.peer);
    assert!(addresses.iter().any(|report| report.address == node.state.listen_addresses[0]), "{addresses:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn providers_reports_each_address_and_ping_uses_them() {
    let relay = Relay::start().await;
    let provider = HiddenPeer::start(&relay).await;
    let (_socket, refusing_port) = bind_refusing_port();
    let mut node = start_node_with_providers(&[(provider.id, vec![loopback(refusing_port), relay.circuit()])]).await;

    node.run_ok("providers film").await;
    node.wait_for_state(|state| state.address_log.get(&provider.id).iter().all(|report| report.failure.is_some()))
        .await;
    assert_eq!(
        node.state.format_addresses(&provider.id),
        [
            format!("{}  connection refused", loopback(refusing_port)),
            format!("{}  not tried: use `ping` to dial through the relay", relay.circuit()),
        ]
    );
    assert_eq!(relay.opened_connections.load(SeqCst), 1, "only the provider should have dialed the relay");

    let through_relay = format!("Reached through relay {}", short_id(&relay.id));
    node.assert_succeeds(&format!("ping {}", provider.id), &through_relay).await;
    assert_eq!(node.state.address_log.get(&provider.id)[1].status, DialStatus::Reached);
    let (_, report) = node.state.peer_reports.latest_ping(&provider.id).expect("the ping should be the provider's");
    assert_eq!(report.failure, None);

    node.assert_succeeds(&format!("ask {} film", provider.id), &through_relay).await;
    node.assert_fails(&format!("dial {}", provider.id), "connection refused").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn ping_looks_up_a_peer_behind_a_relay() {
    let relay = Relay::start().await;
    let hidden = HiddenPeer::start(&relay).await;
    let mut node = start_node_told_of(FIND_NODE, CLOSER_PEERS_FIELD, &[(hidden.id, vec![relay.circuit()])]).await;
    node.assert_succeeds(&format!("ping {}", hidden.id), "Reached through relay").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn relay_behind_a_name_is_dialed_only_within_the_scope_of_its_source() {
    let relay = Relay::start().await;
    let provider = HiddenPeer::start(&relay).await;
    // TCP would dial the host at the end of this address.
    let disguised = relay.circuit().iter().chain(relay.address.iter()).collect();
    let providers = [(provider.id, vec![relay.circuit_by_name(), disguised])];
    let server = ScriptedPeer::start_public(return_peers(&[(GET_PROVIDERS, PROVIDER_PEERS_FIELD, &providers)])).await;
    let mut node = start_node_with_table(vec![(server.peer, server.address)]).await;

    let (code, text, checks) = check_providers(&mut node, "--reachable").await;
    assert_eq!(code, OutcomeCode::NotReachable, "{text}");
    assert_eq!(checks[0].failure, Some(Failure::NotFollowed), "{text}");
    node.run_ok("providers film").await;
    node.assert_fails(&format!("ping {}", provider.id), "not dialed").await;
    node.assert_fails(&format!("ask {} film", provider.id), "not dialed").await;
    node.run_err(&format!("dial {}", provider.id)).await;
    assert_eq!(relay.opened_connections.load(SeqCst), 1, "only the provider should have dialed the relay");

    node.assert_fails(&format!("ping {}", relay.circuit_by_name()), "/p2p-circuit/p2p/PEER").await;
    node.assert_succeeds(&format!("ping {}/p2p/{}", relay.circuit_by_name(), provider.id), "through relay").await;

    let mut told_by_local_peer = start_node_with_providers(&providers).await;
    let (code, text, _) = check_providers(&mut told_by_local_peer, "--reachable").await;
    assert_eq!(code, OutcomeCode::Ok, "{text}");
}

#[tokio::test(flavor = "multi_thread")]
async fn relay_with_a_dns_name_in_the_routing_table_is_not_dialed() {
    let relay = Relay::start().await;
    let hidden = HiddenPeer::start(&relay).await;
    let mut config = default_node_config();
    config.listen = vec![loopback(0)];
    config.initial_table = Some(vec![(hidden.id, relay.circuit_by_name())]);
    let mut node = NodeHarness::start_node(config).await;

    node.assert_fails(&format!("ping {}", hidden.id), "not dialed").await;
    assert_eq!(relay.opened_connections.load(SeqCst), 1, "only the peer should have dialed the relay");

    node.run_ok(&format!("add {} {}", hidden.id, relay.circuit_by_name())).await;
    node.assert_succeeds(&format!("ping {}", hidden.id), "through relay").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn connected_client_is_returned_for_its_exact_id() {
    let mut server = NodeHarness::start().await;
    let mut client = NodeHarness::start_isolated(|config| config.mode = ModeChoice::Client).await;
    let mut other_server = NodeHarness::start().await;
    client.run_ok(&format!("dial {}", server.address())).await;
    other_server.run_ok(&format!("dial {}", server.address())).await;
    let requester = ScriptedClient::connect(server.address()).await;
    let anonymous = ScriptedClient::connect_with_agent("anonymous", server.address()).await;

    let client_id = client.state.session.peer;
    let other_id = other_server.state.session.peer;
    let is_identified = |state: &State| {
        [client_id, other_id, anonymous.peer_id]
            .iter()
            .all(|id| state.peers.get(id).is_some_and(|peer| peer.agent.is_some()))
    };
    server.wait_for_state(is_identified).await;

    let count_entries = async |key: Vec<u8>, peer: PeerId| {
        let response = requester.request(encode_message(FIND_NODE, &[encode_field(KEY_FIELD, key)])).await;
        let entry = encode_field(1, peer.to_bytes());
        response.windows(entry.len()).filter(|window| *window == entry).count()
    };
    assert_eq!(count_entries(client_id.to_bytes(), client_id).await, 1);
    assert_eq!(count_entries(client_id.to_bytes(), other_id).await, 1, "the usual peers are returned too");
    assert_eq!(count_entries(other_id.to_bytes(), other_id).await, 1, "a server is not returned twice");
    assert_eq!(count_entries(b"film".to_vec(), client_id).await, 0, "the client is not in the routing table");
    assert_eq!(count_entries(anonymous.peer_id.to_bytes(), anonymous.peer_id).await, 0, "it has no address");

    client.wait_for_table_size(1).await;
    client.run_ok(&format!("closest {client_id}")).await;
    let returns_client = |event: &Event| matches!(event, Event::Node(NodeEvent::Rpc(rpc)) if matches!(&rpc.phase, Phase::Answered { closer, .. } if closer.contains(&client_id)));
    assert!(!client.events.iter().any(returns_client), "a peer is never returned to itself");

    drop(client);
    server
        .wait_for_event(
            |event| matches!(event, Event::Node(NodeEvent::Disconnected { peer, .. }) if *peer == client_id),
        )
        .await;
    assert_eq!(count_entries(client_id.to_bytes(), client_id).await, 0, "the client has disconnected");
}

#[tokio::test(flavor = "multi_thread")]
async fn line_break_in_an_address_does_not_start_a_line_of_output() {
    let forged = Multiaddr::from(Protocol::Dns4("a\nforged".into())).with(Protocol::Tcp(1)).with(Protocol::P2pCircuit);
    let server = NodeHarness::start().await;
    let provider = ScriptedClient::connect(server.address()).await;
    let record = encode_field(PROVIDER_PEERS_FIELD, encode_peer(&provider.peer_id.to_bytes(), &[forged.to_vec()]));
    provider.request(encode_message(ADD_PROVIDER, &[encode_field(KEY_FIELD, b"film".to_vec()), record])).await;

    let mut command = kadscope();
    command.arg("run").args(LOOPBACK_ARGS).args(["--peer", &server.address().to_string()]);
    command.args(["-c", "providers film", "-c", "copies --providers film"]);
    let output = tokio::task::spawn_blocking(move || command.run_to_end()).await.expect("the task failed");
    let stdout = String::from_utf8(output.expect("failed to run kadscope").stdout).expect("the output should be UTF-8");

    assert_eq!(stdout.matches("forged").count(), 2, "{stdout}");
    assert!(!stdout.lines().any(|line| line.starts_with("forged")), "{stdout}");
}
