//! Tests for the verdicts on an external program's queries, which rely on the result that the program received, and
//! claim nothing that was not observed.

use std::time::Duration;

use super::*;
use crate::dht::{Multiaddr, QueryCall, QueryReturn, StoredRecord};

/// Creates the state of an external program that has an external address.
fn program() -> Scenario {
    program_with_addresses(vec!["/ip4/192.0.2.7/tcp/4001".parse().expect("the address should be valid")])
}

fn program_with_addresses(addresses: Vec<Multiaddr>) -> Scenario {
    let session = SessionInfo { program: Some("fileshare".to_owned()), ..SessionInfo::new(peer_id(0)) };
    Scenario { state: State::new(session), now: 0 }.apply(Event::Node(NodeEvent::ExternalAddresses { addresses }))
}

impl Scenario {
    fn called(self, needed: Option<usize>, ran: Option<Duration>) -> Self {
        let quorum = needed.map(|_| "All".to_owned());
        let call = QueryCall { query: QUERY_ID, kad: "3".to_owned(), source: None, quorum, needed, ran };
        self.apply(Event::Node(NodeEvent::QueryCalled(Box::new(call))))
    }

    fn returned(self, error: Option<&str>) -> Self {
        let returned =
            QueryReturn { query: QUERY_ID, error: error.map(str::to_owned), ago: Duration::ZERO, took: None };
        self.apply(Event::Node(NodeEvent::QueryReturned(Box::new(returned))))
    }
}

#[test]
fn query_that_started_before_attach_claims_only_what_was_seen() {
    let already_running = |kind| program().start(kind, "k", [1, 2]).called(None, Some(Duration::from_secs(3)));
    let seen = "finished (started before this viewer attached): 0 requests, 0 responses. The program received";
    already_running(Kind::Get).returned(None).finish().assert_success(&format!("get k: {seen} `Ok`"));
    already_running(Kind::Get).returned(Some("NotFound")).finish().assert_failure(&format!("get k: {seen} `NotFound`"));
    already_running(Kind::Put).returned(None).finish().assert_success(&format!("put k: {seen} `Ok`"));
    already_running(Kind::Provide).returned(None).finish().assert_success(&format!("provide k: {seen} `Ok`"));
    already_running(Kind::Providers).returned(None).finish().assert_failure(&format!("providers k: {seen} `Ok`"));
    already_running(Kind::Get)
        .find_value([1], "hello")
        .returned(None)
        .finish()
        .assert_success("get k: hello (found at 1 peer)");
}

#[test]
fn quorum_names_the_servers_that_the_node_knows() {
    let put = program().with_table([1]).start(Kind::Put, "k", [1]).called(Some(20), None);
    put.respond(RpcKind::FindNode, [1])
        .respond(RpcKind::PutValue, [1])
        .returned(Some("QuorumFailed"))
        .finish()
        .assert_failure(
            "put k: acknowledged by 1 of 1 peer, but `put_record` needs 20 (`Quorum::All`), and this node knows 1 \
             server. Use `Quorum::One` to accept this result. The program received `QuorumFailed`",
        );
}

#[test]
fn announcement_without_an_address_depends_on_the_peers_that_were_told() {
    let announce = |program: Scenario| {
        let start = program.with_table([1]).start(Kind::Provide, "k", [1]).respond(RpcKind::FindNode, [1]);
        start.request(RpcKind::AddProvider, [1]).returned(None)
    };
    let text = "provide k: told 1 peer that this node has it (no reply is expected)";
    announce(program()).finish().assert_success(text);
    announce(program_with_addresses(Vec::new())).finish().assert_success(&format!(
        "{text}. The announcement included no address, so only recipients that have this node in their routing table \
         can tell others how to reach it. Call `Swarm::add_external_address` with a reachable address"
    ));
}

#[test]
fn query_without_a_response_suggests_no_command() {
    program()
        .with_table([1])
        .start(Kind::Get, "k", [1])
        .fail(RpcKind::GetValue, [1], TIMEOUT)
        .finish()
        .assert_failure("get k: not found. No response from 1 peer (timed out)");
}

#[test]
fn polling_gap_is_logged_once_it_ends() {
    let not_polled = |silence| Event::Node(NodeEvent::NotPolled { silence: Duration::from_secs(silence) });
    let mut scenario = program();
    scenario.now += 60_000_000;
    let mut scenario = scenario.apply(not_polled(9));
    assert!(scenario.state.notices.last().is_none());
    scenario.now += 3_000_000;
    let scenario = scenario.with_table([1]);
    let last = scenario.state.notices.last().expect("there should be a notice").kind.text();
    assert_eq!(last, "the program did not poll its swarm for 12 s");
    assert_eq!(scenario.state.program.not_polled_since, None);
    assert_eq!(scenario.apply(not_polled(0)).state.notices.newest_first().count(), 1);
}

#[test]
fn blocked_program_is_distinguished_from_one_without_table() {
    let explain = |scenario: Scenario| {
        scenario.state.explain_empty_program_table().expect("the node should be an external program")
    };
    let silence = Duration::from_secs(9);
    assert_eq!(explain(program()), "This program does not report its routing table");

    let blocked = program().apply(Event::Node(NodeEvent::NotPolled { silence }));
    assert_eq!(explain(blocked), "This program has not responded yet");
}

fn put_to_three_peers(program: Scenario) -> Scenario {
    program.with_table(1..=3).start(Kind::Put, "k", 1..=3).respond(RpcKind::FindNode, 1..=3)
}

#[test]
fn acknowledgments_beyond_the_quorum_are_counted() {
    let put = put_to_three_peers(program())
        .request(RpcKind::PutValue, [2, 3])
        .respond(RpcKind::PutValue, [1])
        .finish()
        .late_rpcs(RpcKind::PutValue, [2, 3], &Phase::Answered { closer: Vec::new(), unroutable: 0 });

    put.assert_success("put k: acknowledged by 3 of 3 peers");
    assert_eq!(put.state.notices.last().map(|notice| notice.kind.text()), Some(put.result_text()));
    assert_eq!(put.query().counts(Timestamp(put.now)).responses, 3);
}

#[test]
fn oversized_value_is_blamed_on_the_message_limit() {
    for (size, cause) in [(20_000, "set_max_packet_size"), (2_000, "store is full")] {
        let stored = NodeEvent::RecordStored(Box::new(StoredRecord::new(Key::new("k"), size)));
        let put = put_to_three_peers(program().apply(stored.into()));
        let text = put.fail(RpcKind::PutValue, 1..=3, STREAM_CLOSED).finish().result_text();
        assert!(text.contains(cause), "{text}");
    }
}

#[test]
fn refused_protocol_has_two_possible_causes() {
    let get = program().with_table([1]).start(Kind::Get, "k", [1]);
    let text = get.fail(RpcKind::GetValue, [1], Failure::NoProtocol).finish().result_text();
    assert!(text.ends_with("Peers must be in server mode and use the same protocol name"), "{text}");
}
