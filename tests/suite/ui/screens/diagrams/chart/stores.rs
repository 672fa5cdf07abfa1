//! What has become of a value at a peer. The result, the headline, F4, F8 and the chart must agree.

use kadscope_engine::{
    dht::Digest,
    event::{Receipt, StoreCheck, verdict::OutcomeCode},
    state::Query,
};
use proptest::{collection::vec, option, prelude::*, sample::select};

use super::{super::*, pane, store_own_value, with_peers};
use crate::ui::seeded_config;

/// How one peer deals with the value.
#[derive(Clone, Copy, Default, Debug)]
struct Recipient {
    resets_stream: bool,
    /// Its reply to the version.
    receipt: Option<StoreCheck>,
    ignores_version: bool,
    /// What it returns if it is checked.
    check: Option<StoreCheck>,
}

const RESETS: Recipient = Recipient { resets_stream: true, receipt: None, ignores_version: false, check: None };

fn receipt(peer: PeerId, finding: StoreCheck) -> Event {
    let digest = Digest::new(b"red");
    let holds = match finding {
        StoreCheck::Same => Some(digest),
        StoreCheck::Different => Some(Digest::new(b"green")),
        StoreCheck::Missing | StoreCheck::Unknown => None,
    };
    Event::ValueDelivered(Receipt { key: Key::new("color"), peer, digest, holds }.into())
}

/// Runs a `put`. `seed` chooses the order of the responses and receipts.
fn put(recipients: &[Recipient], seed: u64) -> World {
    let peers = || (1..).map(id).zip(recipients);
    let count = u16::try_from(recipients.len()).expect("there are few recipients");
    let mut world = with_peers(count);
    store_own_value(&mut world, 80.0);
    world.start_query(80.0, 1, Kind::Put, "color");
    for (peer, _) in peers() {
        world.send(80.0, 1, RpcKind::FindNode, peer, ASKED);
        world.send(80.0, 1, RpcKind::FindNode, peer, answered(Vec::new()));
    }

    let mut replies: Vec<Event> = Vec::new();
    for (peer, recipient) in peers() {
        world.send(80.1, 1, RpcKind::PutValue, peer, ASKED);
        let phase =
            if recipient.resets_stream { Phase::Failed { failure: Failure::Reset } } else { answered(Vec::new()) };
        let response = kadscope_engine::testing::outbound_rpc(Some(QueryId(1)), RpcKind::PutValue, peer, phase);
        replies.push(NodeEvent::Rpc(response).into());
        replies.extend(recipient.receipt.map(|finding| receipt(peer, finding)));
    }
    fastrand::Rng::with_seed(seed).shuffle(&mut replies);
    for reply in replies {
        world.apply(80.2, reply);
    }

    let silent: Vec<PeerId> = peers().filter(|(_, other)| other.ignores_version).map(|(peer, _)| peer).collect();
    if !silent.is_empty() {
        world.apply(80.3, Event::VersionsUnchecked { query: QueryId(1), peers: silent });
    }
    let checks: Vec<(PeerId, StoreCheck)> = peers().filter_map(|(peer, other)| Some((peer, other.check?))).collect();
    let outcome = Outcome { unconfirmed: checks.iter().map(|(peer, _)| *peer).collect(), ..Outcome::default() };
    let Query { requests: asked, responses: answered, failures: failed, .. } = *query(&world);
    world.apply(80.3, NodeEvent::QueryFinished { query: QueryId(1), asked, answered, failed, outcome });
    if !checks.is_empty() {
        world.apply(80.4, Event::StoreChecked { query: QueryId(1), checks });
    }
    World { now: timestamp(81.0), ..world }
}

fn query(world: &World) -> &Query {
    world.state.queries.get(QueryId(1)).expect("the query has started")
}

fn result(world: &World) -> (OutcomeCode, String) {
    let verdict = query(world).verdict.as_ref().expect("the query has a result");
    (verdict.code, world.demo.render(&verdict.text))
}

/// Returns what the chart, F4 and F8 say about the value at a peer.
fn rows_about(world: &World, name: &str) -> [String; 3] {
    let last_with = |text: String, word: &str| {
        let line = text.lines().rfind(|line| line.contains(name) && line.contains(word));
        line.unwrap_or_else(|| panic!("no row has {name} and {word:?} in\n{text}")).to_owned()
    };
    let lookup = pane(&world.clone().with_pane(Pane::Queries), 200, 55);
    let requests = world.clone().with_pane(Pane::Requests).screen(120, 30);
    [
        last_with(pane(world, 200, 55), "PUT_VALUE"),
        lookup
            .lines()
            .find(|line| line.contains(name) && (line.starts_with("│ 0") || line.starts_with("│ 1")))
            .unwrap_or_default()
            .to_owned(),
        last_with(requests, "PUT_VALUE"),
    ]
}

#[track_caller]
fn assert_rows(world: &World, expected: [&str; 3]) {
    for (row, words) in rows_about(world, "user1").iter().zip(expected) {
        assert_shows(row, words);
    }
}

#[test]
fn value_that_a_check_finds_is_stored_without_an_acknowledgment() {
    let world = put(&[Recipient { check: Some(StoreCheck::Same), ..RESETS }], 0);
    assert_eq!(result(&world).0, OutcomeCode::Ok);
    assert_shows(&pane(&world, 200, 55), "stored on this node and user1");
    assert_rows(&world, ["stored it", "stored it", "stored"]);
}

#[test]
fn declined_version_is_not_stored_although_the_check_gets_no_response() {
    let recipient =
        Recipient { receipt: Some(StoreCheck::Missing), check: Some(StoreCheck::Unknown), ..Recipient::default() };
    let world = put(&[recipient], 0);
    assert_eq!(result(&world).0, OutcomeCode::Refused);
    assert_hides(&pane(&world, 200, 55), "Stored on");
    assert_rows(&world, ["did not keep it", "not stored", "declined"]);
}

#[test]
fn value_whose_version_gets_no_response_is_unconfirmed() {
    let world =
        put(&[Recipient { ignores_version: true, check: Some(StoreCheck::Missing), ..Recipient::default() }], 0);
    assert_shows(&result(&world).1, "did not confirm");
    assert_rows(&world, ["did not confirm", "unconfirmed", "unconfirmed"]);
}

#[test]
fn kadscope_peer_that_keeps_its_old_value_may_be_full() {
    let world = put(&[Recipient { check: Some(StoreCheck::Different), ..RESETS }], 0);
    assert_shows(&result(&world).1, "its store or its disk is full");
    assert_hides(&result(&world).1, "py-libp2p");
}

#[test]
fn list_of_requests_says_that_this_node_has_declined_a_value() {
    let mut world = with_peers(1);
    world.receive(80.0, RpcKind::PutValue, id(1), Key::new("color"), Some(Reply::Stored));
    world.report_arrival(80.0, id(1), "color", "red", StoreOutcome::Declined);
    assert_shows(line_with(&world.with_pane(Pane::Requests).screen(120, 30), "PUT_VALUE"), "declined");
}

fn any_recipient() -> impl Strategy<Value = Recipient> {
    let receipts = option::of(select(&[StoreCheck::Same, StoreCheck::Different, StoreCheck::Missing][..]));
    (any::<bool>(), receipts, any::<bool>(), option::of(select(&StoreCheck::ALL[..]))).prop_map(
        |(resets_stream, receipt, is_silent, check)| {
            let ignores_version = is_silent && receipt.is_none() && !resets_stream;
            Recipient { resets_stream, receipt, ignores_version, check }
        },
    )
}

proptest! {
    #![proptest_config(seeded_config(48))]

    #[test]
    fn all_views_agree_about_every_peer(recipients in vec(any_recipient(), 1..=3), seed: u64) {
        let world = put(&recipients, seed);
        let stored: Vec<PeerId> = query(&world).stored_on().collect();
        prop_assert!(query(&put(&recipients, 0)).store_results().eq(query(&world).store_results()));
        prop_assert_eq!(result(&world).0 == OutcomeCode::Ok, !stored.is_empty(), "{:?}", result(&world));

        let chart = pane(&world, 200, 55);
        let headline = chart.lines().nth(1).unwrap_or_default();
        let claimed = headline.split_once("→ stored ").map_or(0, |(_, rest)| {
            let count = rest.split_once(" peer").and_then(|(start, _)| start.rsplit(' ').next()?.parse().ok());
            count.unwrap_or(rest.matches("user").count())
        });
        prop_assert_eq!(claimed, stored.len(), "{}", chart);
        for number in (1..=3).take(recipients.len()) {
            for row in rows_about(&world, &format!("user{number}")) {
                let says_stored = (row.contains("stored") && !row.contains("not stored")) || row.contains("acknowledged");
                prop_assert_eq!(says_stored, stored.contains(&id(number)), "{}", row);
            }
        }
    }
}
