//! Tests that a peer which is given by its ID is reached at any address that can be found.

use std::{
    net::TcpListener,
    sync::atomic::{AtomicBool, Ordering::SeqCst},
};

use kadscope_engine::{
    dht::{Circuit, Failure, Multiaddr, NodeEvent, PeerId, Phase, short_id},
    event::{DialStatus, Event, ProviderStatus, verdict::OutcomeCode},
};

use crate::{
    common::{
        NodeHarness,
        assertions::{assert_contains, assert_ends_with, assert_starts_with},
        bind_refusing_port, default_node_config,
        scripted::{
            CLOSER_PEERS_FIELD, FIND_NODE, GET_PROVIDERS, PROVIDER_PEERS_FIELD, ScriptedPeer, by_localhost,
            return_peers,
        },
    },
    node::{
        reporting::reasons::start_node_with_table,
        transports::relays::{check_providers, loopback},
    },
};

/// The commands that search for a peer, with `ID` in its place.
const COMMANDS: [&str; 4] = ["ping ID", "dial ID", "ask ID film", "table ID"];

/// A running node, and its address without the peer ID.
struct Target {
    id: PeerId,
    address: Multiaddr,
    _node: NodeHarness,
}

impl Target {
    async fn start() -> Self {
        let node = NodeHarness::start().await;
        Self { id: node.state.session.peer, address: node.state.listen_addresses[0].clone(), _node: node }
    }

    fn command(&self, template: &str) -> String {
        template.replace("ID", &self.id.to_string())
    }
}

/// Starts a server that returns `closer` in every lookup, and `providers` for every key.
async fn start_server(closer: &[(PeerId, Vec<Multiaddr>)], providers: &[(PeerId, Vec<Multiaddr>)]) -> ScriptedPeer {
    ScriptedPeer::start(return_peers(&[
        (FIND_NODE, CLOSER_PEERS_FIELD, closer),
        (GET_PROVIDERS, PROVIDER_PEERS_FIELD, providers),
    ]))
    .await
}

async fn start_client(server: ScriptedPeer) -> NodeHarness {
    start_node_with_table(vec![(server.peer, server.address)]).await
}

#[tokio::test(flavor = "multi_thread")]
async fn lookup_goes_on_after_an_old_address_has_failed() {
    let (_socket, old_port) = bind_refusing_port();
    for template in COMMANDS {
        let target = Target::start().await;
        let informed = start_server(&[(target.id, vec![target.address.clone()])], &[]).await;
        let outdated = [(target.id, vec![loopback(old_port)]), (informed.peer, vec![informed.address])];
        let outdated = start_server(&outdated, &[]).await;

        // With one request at a time, the old address fails before the second server is queried.
        let mut config = default_node_config();
        config.listen = vec![loopback(0)];
        config.alpha = 1;
        config.initial_table = Some(vec![(outdated.peer, outdated.address)]);
        let mut node = NodeHarness::start_node(config).await;

        assert_ends_with(&node.run_ok(&target.command(template)).await, ". Its address was found by a lookup");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn peer_is_looked_up_once_its_known_address_has_failed() {
    let (_socket, old_port) = bind_refusing_port();
    for template in COMMANDS {
        let target = Target::start().await;
        let server = start_server(&[(target.id, vec![target.address.clone()])], &[]).await;
        let mut node =
            start_node_with_table(vec![(server.peer, server.address), (target.id, loopback(old_port))]).await;

        assert_ends_with(&node.run_ok(&target.command(template)).await, ". Its address was found by a lookup");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn failure_of_the_known_address_is_reported_if_the_lookup_finds_no_other() {
    let (_socket, refusing_port) = bind_refusing_port();
    let stopped = PeerId::random();
    let server = start_server(&[], &[]).await;
    let mut node = start_node_with_table(vec![(server.peer, server.address), (stopped, loopback(refusing_port))]).await;

    let result = node.run_err(&format!("ping {stopped}")).await;

    assert_starts_with(&result, "could not connect to ");
    assert_ends_with(&result, ": connection refused. A lookup found no other address");
}

#[tokio::test(flavor = "multi_thread")]
async fn relay_address_does_not_hide_why_dial_has_failed() {
    let (_socket, refusing_port) = bind_refusing_port();
    let stopped = PeerId::random();
    let circuit = Circuit { relay: PeerId::random(), relay_address: loopback(refusing_port) }.to_address();
    let server = start_server(&[(stopped, vec![circuit])], &[]).await;
    let entries = vec![(server.peer, server.address), (stopped, loopback(refusing_port))];

    start_node_with_table(entries).await.assert_fails(&format!("dial {stopped}"), "connection refused").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn provider_without_an_address_is_looked_up() {
    let provider = Target::start().await;
    // Only a lookup of the provider's own ID finds it, as with a client that is connected to Kubo.
    let closer = [(provider.id, vec![provider.address.clone()])];
    let providers = [(provider.id, Vec::new())];
    let respond_to_search = return_peers(&[(FIND_NODE, CLOSER_PEERS_FIELD, &closer)]);
    let respond = return_peers(&[(GET_PROVIDERS, PROVIDER_PEERS_FIELD, &providers)]);
    let has_listed_provider = AtomicBool::new(false);
    let server = ScriptedPeer::start(move |message_type, peer| {
        let is_search = has_listed_provider.fetch_or(message_type == GET_PROVIDERS, SeqCst);
        if is_search { respond_to_search(message_type, peer) } else { respond(message_type, peer) }
    });
    let mut node = start_client(server.await).await;

    let (code, text, checks) = check_providers(&mut node, "--reachable").await;

    assert_eq!(code, OutcomeCode::Ok, "{text}");
    assert_contains(&text, "1 of 1 reachable");
    assert_eq!(checks[0].address, Some(provider.address));
}

#[tokio::test(flavor = "multi_thread")]
async fn provider_with_only_a_name_is_reached() {
    let provider = Target::start().await;
    let name = by_localhost(&provider.address);
    let mut node = start_client(start_server(&[], &[(provider.id, vec![name.clone()])]).await).await;

    let (code, text, checks) = check_providers(&mut node, "--reachable").await;

    assert_eq!(code, OutcomeCode::Ok, "{text}");
    let status = checks[0].addresses.iter().find(|report| report.address == name).map(|report| report.status);
    assert_eq!(status, Some(DialStatus::Reached), "{checks:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn public_peer_cannot_point_at_a_private_address_through_a_name() {
    let private = TcpListener::bind("127.0.0.1:0").expect("failed to listen");
    private.set_nonblocking(true).expect("failed to configure the socket");
    let port = private.local_addr().expect("the socket is bound").port();
    let id = PeerId::random();
    let returned = [(id, vec![by_localhost(&loopback(port))])];

    for template in COMMANDS {
        let server = ScriptedPeer::start_public(return_peers(&[(FIND_NODE, CLOSER_PEERS_FIELD, &returned)])).await;
        let mut node = start_client(server).await;
        node.assert_fails(&template.replace("ID", &id.to_string()), &Failure::NotFollowed.to_string()).await;
    }
    let server = ScriptedPeer::start_public(return_peers(&[(GET_PROVIDERS, PROVIDER_PEERS_FIELD, &returned)])).await;
    let (_, text, checks) = check_providers(&mut start_client(server).await, "--reachable").await;
    assert_eq!(checks[0].failure, Some(Failure::NotFollowed), "{text}");

    assert!(private.accept().is_err(), "the private address was dialed");
}

#[tokio::test(flavor = "multi_thread")]
async fn reachable_goes_on_until_a_provider_is_reached() {
    let (_socket, refusing_port) = bind_refusing_port();
    let stopped = |count| (0..count).map(|_| (PeerId::random(), vec![loopback(refusing_port)]));
    let live = Target::start().await;
    let providers: Vec<_> = stopped(40).chain([(live.id, vec![live.address.clone()])]).chain(stopped(30)).collect();
    let mut node = start_client(start_server(&[], &providers).await).await;

    let (code, text, checks) = check_providers(&mut node, "--reachable").await;
    assert_eq!(code, OutcomeCode::Ok, "{text}");
    assert_contains(&text, "1 of 60 reachable");
    assert_contains(&text, &format!("{} is reachable", short_id(&live.id)));
    assert_ends_with(&text, "11 more were not dialed");
    assert_eq!((checks[40].peer, checks[40].status), (live.id, ProviderStatus::Reached));

    let mut node = start_client(start_server(&[], &stopped(101).collect::<Vec<_>>()).await).await;
    let (code, text, _) = check_providers(&mut node, "--reachable").await;
    assert_eq!(code, OutcomeCode::NotReachable, "{text}");
    assert_contains(&text, "1 more was not dialed (the limit is 100). There may be more providers");
}

#[tokio::test(flavor = "multi_thread")]
async fn providers_dials_a_provider_at_all_returned_addresses() {
    let (_socket, old_port) = bind_refusing_port();
    let provider = Target::start().await;
    let server = ScriptedPeer::start(return_peers(&[
        (GET_PROVIDERS, CLOSER_PEERS_FIELD, &[(provider.id, vec![provider.address.clone()])]),
        (GET_PROVIDERS, PROVIDER_PEERS_FIELD, &[(provider.id, vec![loopback(old_port)])]),
    ]));
    let mut node = start_client(server.await).await;

    node.run_ok("providers film").await;

    let outcome = node.events.iter().find_map(|event| match event {
        Event::Node(NodeEvent::Rpc(rpc)) if rpc.peer == provider.id => match &rpc.phase {
            Phase::Answered { .. } => Some(Ok(())),
            Phase::Failed { failure } => Some(Err(failure.clone())),
            _ => None,
        },
        _ => None,
    });
    assert_eq!(outcome, Some(Ok(())));
}
