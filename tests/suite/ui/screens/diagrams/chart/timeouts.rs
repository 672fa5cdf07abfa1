//! A request that a lookup has given up on has timed out in the result, the chart and F8, whatever the node reports.

use std::num::NonZeroUsize;

use kadscope_engine::{
    dht::Cause,
    event::{CommandId, StoreCheck},
    state::queries::query::RequestReport,
    testing::outbound_rpc,
};
use proptest::{collection::vec, prelude::*, sample::select};

use super::{super::*, pane, store_own_value, with_peers};
use crate::ui::seeded_config;

const QUERY_ID: QueryId = QueryId(1);

/// What becomes of a request, and what the node reports of it after ten seconds.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Fate {
    Responds,
    Refuses,
    DialIsDropped,
    DialTimesOut,
    NoResponse,
}
const FATES: [Fate; 5] = [Fate::Responds, Fate::Refuses, Fate::DialIsDropped, Fate::DialTimesOut, Fate::NoResponse];

/// Plays a lookup of eleven seconds in which the first peer responds. Returns the events that follow its end.
fn look_up(world: &mut World, start: f64, kind: RpcKind, key: &Key, fates: &[Fate]) -> Vec<Rpc> {
    let mut late = Vec::new();
    for (peer, fate) in (1..).map(id).zip([Fate::Responds].iter().chain(fates)) {
        let rpc = |phase| Rpc { key: Some(key.clone()), ..outbound_rpc(Some(QUERY_ID), kind, peer, phase) };
        let first = if matches!(fate, Fate::Responds | Fate::NoResponse) { ASKED } else { Phase::Dialing };
        world.apply(start, NodeEvent::Rpc(rpc(first)));
        match fate {
            Fate::Responds => world.apply(start, NodeEvent::Rpc(rpc(answered(Vec::new())))),
            Fate::Refuses => world.apply(start, NodeEvent::Rpc(rpc(Phase::Failed { failure: Failure::Refused }))),
            Fate::DialIsDropped => late.push(Rpc { late: true, ..rpc(Phase::NotSent) }),
            Fate::DialTimesOut => late.push(Rpc { late: true, ..rpc(Phase::Failed { failure: Failure::TimedOut }) }),
            Fate::NoResponse => {}
        }
    }
    late
}

/// `waited` is below ten seconds if kad's timer was ahead of the events.
fn play(kind: Kind, fates: &[Fate], waited: f64) -> World {
    let mut world = with_peers(4);
    let own_key = Key::new(id(0).to_bytes());
    let key = if kind == Kind::Bootstrap { own_key } else { Key::new("color") };
    let known = (1..).map(id).take(fates.len() + 1).collect();
    let goal = NonZeroUsize::new(20).filter(|_| kind == Kind::Bootstrap);
    store_own_value(&mut world, 60.0);
    world.apply(60.0, Event::Command { command_id: CommandId(1), line: kind.word().to_owned() });
    let cause = Cause::Command(1);
    world.apply(
        60.0,
        NodeEvent::QueryStarted { query: QUERY_ID, kind, key: key.clone(), cause, known: Some(known), wanted: goal },
    );
    world.report_query(1, key.clone());

    let mut end = 60.0 + waited;
    let mut late =
        look_up(&mut world, 60.0, if kind == Kind::Get { RpcKind::GetValue } else { RpcKind::FindNode }, &key, fates);
    if kind != Kind::Get {
        for rpc in late.drain(..) {
            world.apply(end, NodeEvent::Rpc(rpc));
        }
    }
    if kind == Kind::Put {
        for peer in (1..)
            .map(id)
            .zip([Fate::Responds].iter().chain(fates))
            .filter(|(_, fate)| **fate == Fate::Responds)
            .map(|(peer, _)| peer)
        {
            world.send(end, 1, RpcKind::PutValue, peer, ASKED);
            world.send(end, 1, RpcKind::PutValue, peer, answered(Vec::new()));
        }
    } else if kind == Kind::Bootstrap {
        world.apply(end, Event::BucketReached { query: QUERY_ID, cpl: 0, skipped: false });
        late = look_up(&mut world, end, RpcKind::FindNode, &Key::new(id(9).to_bytes()), fates);
        end += waited;
    }

    let query = world.state.queries.get(QUERY_ID).expect("the query has started");
    let (asked, answered, failed) = (query.requests, query.responses, query.failures);
    world
        .apply(end, NodeEvent::QueryFinished { query: QUERY_ID, asked, answered, failed, outcome: Outcome::default() });
    for rpc in late {
        world.apply(end + 0.1, NodeEvent::Rpc(rpc));
    }
    world
}

#[test]
fn check_that_gets_no_response_is_in_the_list_of_requests() {
    let mut world = play(Kind::Get, &[], 0.0);
    world.start_query(70.0, 2, Kind::Put, "color");
    let outcome = Outcome { unconfirmed: vec![id(2)], ..Outcome::default() };
    world.apply(70.0, NodeEvent::QueryFinished { query: QueryId(2), asked: 0, answered: 0, failed: 0, outcome });
    world.apply(80.0, Event::StoreChecked { query: QueryId(2), checks: vec![(id(2), StoreCheck::Unknown)] });

    let requests = world.with_pane(Pane::Requests).screen(120, 30);
    assert!(
        requests.lines().any(|row| ["user2", "GET_VALUE", "× timed out"].iter().all(|part| row.contains(part))),
        "{requests}"
    );
}

proptest! {
    #![proptest_config(seeded_config(48))]

    #[test]
    fn all_views_count_the_same_failures(
        kind in select(&[Kind::Get, Kind::Put, Kind::Bootstrap][..]),
        fates in vec(select(&FATES[..]), 1..=3),
        waited in select(&[9.9, 10.0, 10.9][..]),
    ) {
        let world = play(kind, &fates, waited);
        let query = world.state.queries.get(QUERY_ID).expect("the query has started");
        let failures = query.lookups.len() * fates.iter().filter(|fate| **fate != Fate::Responds).count();
        prop_assert_eq!(query.counts(world.now).failures as usize, failures);
        prop_assert_eq!(query.reports().filter(RequestReport::has_failed).count(), failures);
        prop_assert_eq!(world.state.requests.failed_count(), failures as u64);

        let requests = world.clone().with_pane(Pane::Requests).screen(160, 45);
        prop_assert_eq!(requests.lines().filter(|row| row.contains('→') && row.contains('×')).count(), failures, "{}", requests);
        let chart = pane(&world, 200, 55);
        for words in ["not needed", "not sent"] {
            prop_assert!(!chart.contains(words) && !requests.contains(words), "{}\n{}", chart, requests);
        }
    }
}
