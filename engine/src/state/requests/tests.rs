//! Tests of how requests are counted, listed and timed.

use proptest::prelude::*;

use super::*;
use crate::{
    dht::{Failure, QueryId},
    testing::{at_millis, outbound_rpc},
};

fn rpc(direction: Direction, kind: RpcKind, phase: Phase, peer: PeerId) -> Rpc {
    let query = (direction == Direction::Out).then_some(QueryId(1));
    Rpc { direction, ..outbound_rpc(query, kind, peer, phase) }
}

const REQUEST_SENT: Phase = Phase::Asked { after_dial: false };

fn answered() -> Phase {
    Phase::Answered { closer: Vec::new(), unroutable: 0 }
}

#[test]
fn connecting_and_waiting_are_timed_separately() {
    let mut log = RequestLog::default();
    let peer = PeerId::random();
    let outbound = |phase| rpc(Direction::Out, RpcKind::GetValue, phase, peer);
    log.on_outbound_event(&outbound(Phase::Dialing), at_millis(100));
    log.on_outbound_event(&outbound(Phase::Asked { after_dial: true }), at_millis(140));
    log.on_outbound_event(&outbound(answered()), at_millis(150));
    log.on_outbound_event(&outbound(REQUEST_SENT), at_millis(200));
    log.on_outbound_event(&outbound(answered()), at_millis(203));
    log.on_outbound_event(&outbound(REQUEST_SENT), at_millis(300));
    log.on_outbound_event(&outbound(Phase::Failed { failure: Failure::TimedOut }), at_millis(400));
    // This response arrives after the timeout, so it is not timed.
    log.on_outbound_event(&outbound(answered()), at_millis(500));

    let ms = Duration::from_millis;
    let expected =
        [RequestTiming { connect: Some(ms(40)), request: ms(10) }, RequestTiming { connect: None, request: ms(3) }];
    assert_eq!(log.timings(RpcKind::GetValue).collect::<Vec<_>>(), expected);
    assert_eq!(log.sent_count(), 3);
    assert_eq!(log.failed_count(), 1);
    assert_eq!(log.received_count(), 0);
    assert_eq!(log.failures().collect::<Vec<_>>(), [("timed_out", 1)]);

    let round_trips = log.round_trips(RpcKind::GetValue);
    assert_eq!(round_trips.count(), 2);
    assert_eq!(round_trips.sum(), ms(13));
    let buckets: Vec<_> = round_trips.buckets().filter(|(_, count)| *count > 0).collect();
    assert_eq!(buckets, [(Some(ms(5)), 1), (Some(ms(10)), 1)], "a bound belongs to its bucket");
    assert_eq!(log.outbound.open.len(), 0);
}

/// The node redials when a connection closes under a request, and gives up if the lookup ends meanwhile.
#[test]
fn request_that_is_not_sent_again_counts_once() {
    let mut log = RequestLog::default();
    let peer = PeerId::random();
    for phase in [REQUEST_SENT, Phase::NotSent] {
        log.on_outbound_event(&rpc(Direction::Out, RpcKind::FindNode, phase, peer), at_millis(0));
    }
    assert_eq!(log.outbound.attempt_count(), 1);
}

#[test]
fn failed_dials_count_as_attempts_but_not_as_requests() {
    let mut log = RequestLog::default();
    let peer = PeerId::random();
    let failed = || Phase::Failed { failure: Failure::Refused };
    for kind in [RpcKind::FindNode, RpcKind::AddProvider] {
        for phase in [Phase::Dialing, failed(), Phase::Dialing, REQUEST_SENT, failed(), REQUEST_SENT, failed()] {
            log.on_outbound_event(&rpc(Direction::Out, kind, phase, peer), at_millis(0));
        }
        assert_eq!(log.total(Direction::Out, kind), 2);
        assert_eq!(log.sent_or_failed(kind), 3);
    }
    assert_eq!(log.failed_count(), 6);
}

#[test]
fn merged_snapshot_lists_each_request_once() {
    let mut node = Requests::default();
    let mut log = RequestLog::default();
    let request_from = |peer| rpc(Direction::In, RpcKind::FindNode, REQUEST_SENT, peer);
    let peers: Vec<PeerId> = (0..100).map(|_| PeerId::random()).collect();

    // While another node is selected, the log sees no requests.
    for (millis, peer) in (0..).zip(&peers[..40]) {
        node.record(&request_from(*peer), at_millis(millis));
    }
    log.merge_snapshot(&node.map_time(|then| at_millis(40).since(*then)), at_millis(40));
    assert_eq!(log.received_count(), 40);
    assert_eq!(log.newest_first().len(), 32);

    for (millis, peer) in (40..).zip(&peers[40..60]) {
        node.record(&request_from(*peer), at_millis(millis));
        log.on_outbound_event(&request_from(*peer), at_millis(millis));
    }

    // Another node is selected again, so the next snapshot overlaps with the log.
    for (millis, peer) in (60..).zip(&peers[60..70]) {
        node.record(&request_from(*peer), at_millis(millis));
    }
    log.merge_snapshot(&node.map_time(|then| at_millis(70).since(*then)), at_millis(70));

    let listed: Vec<PeerId> = log.newest_first().rev().map(|request| request.peer).collect();
    assert_eq!(listed, peers[8..70], "each request is listed exactly once");
    assert_eq!(log.get(70).map(|request| (request.at, request.peer)), Some((at_millis(69), peers[69])));
    assert_eq!(log.get(8), None);
    assert_eq!(log.get(71), None);
}

#[test]
fn request_log_is_bounded() {
    let mut log = RequestLog::default();
    let peers: Vec<PeerId> = (0..50).map(|_| PeerId::random()).collect();
    let requests = RpcKind::ALL.into_iter().cycle().zip(peers.into_iter().cycle());
    for (millis, (kind, peer)) in (0..1_000_000).zip(requests) {
        log.on_inbound_request(&rpc(Direction::In, kind, REQUEST_SENT, peer), at_millis(millis));
        // The outbound requests never get a response.
        log.on_outbound_event(&rpc(Direction::Out, RpcKind::FindNode, REQUEST_SENT, peer), at_millis(millis));
    }

    assert_eq!(log.received_count(), 1_000_000);
    assert_eq!(log.newest_first().len(), MAX_LISTED);
    assert!(log.outbound.open.len() <= sent::MAX_OPEN, "{} requests are open", log.outbound.open.len());
    assert_eq!(log.top_senders(Timestamp(0), 3).iter().map(|(_, count)| *count).collect::<Vec<_>>(), [20, 20, 20]);
    let activity = log.activity.recent(at_millis(999_999), 1).flatten().next().expect("the last interval has requests");
    assert_eq!(activity.received.iter().sum::<u32>(), 5_000);
}

proptest! {
    #[test]
    fn percentile_follows_nearest_rank_method(
        millis in proptest::collection::vec(0_u64..10_000, 0..200),
        percent in 1_usize..=100,
    ) {
        let mut sorted: Vec<Duration> = millis.iter().map(|millis| Duration::from_millis(*millis)).collect();
        sorted.sort_unstable();
        // By definition, it is the smallest value that at least `percent` percent of the values do not exceed.
        let is_enough = |value: &Duration| {
            sorted.iter().filter(|other| *other <= value).count() * 100 >= percent * sorted.len()
        };
        prop_assert_eq!(percentile(&sorted, percent), sorted.iter().copied().find(is_enough));
    }

    #[test]
    fn latest_timings_are_retained(millis in proptest::collection::vec(1_u64..50, 0..1_500)) {
        let mut log = RequestLog::default();
        let peer = PeerId::random();
        let mut now = 0;
        for duration in &millis {
            log.on_outbound_event(&rpc(Direction::Out, RpcKind::FindNode, REQUEST_SENT, peer), at_millis(now));
            now += duration;
            log.on_outbound_event(&rpc(Direction::Out, RpcKind::FindNode, answered(), peer), at_millis(now));
        }

        let evicted = millis.len().saturating_sub(MAX_SAMPLES);
        let expected: Vec<_> = millis[evicted..].iter().copied().map(Duration::from_millis).collect();
        let actual: Vec<_> = log.timings(RpcKind::FindNode).map(|timing| timing.request).collect();
        prop_assert_eq!(actual, expected);
    }
}
