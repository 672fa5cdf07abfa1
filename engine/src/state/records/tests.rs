//! Tests of the record list, driven by explicit timestamps.

use super::*;
use crate::{
    dht::{Kind, SessionInfo},
    testing::{at_secs, peer},
};

const TTL: Option<Duration> = Some(Duration::from_secs(20));

/// Builds the report of a stored value. `sender` and `publisher` are seeds for [`peer`].
fn value(key: &str, sender: Option<u8>, publisher: Option<u8>, expires_in: Option<Duration>) -> StoredRecord {
    let sender = sender.map(peer);
    let publisher = publisher.map(peer);
    StoredRecord {
        key: Key::new(key),
        size: 5,
        value: Some(b"hello".to_vec()),
        publisher,
        expires_in,
        how: Some(RecordOrigin::from_sender(sender.as_ref(), publisher.as_ref())),
        from: sender,
    }
}

fn provider(key: &str, seed: u8, origin: RecordOrigin) -> StoredProvider {
    let peer = peer(seed);
    StoredProvider { key: Key::new(key), peer, expires_in: TTL, how: Some(origin), from: Some(peer) }
}

fn keys(records: &Records) -> Vec<String> {
    records.iter().map(|(_, record)| record.identity.key.to_string()).collect()
}

fn newest(records: &Records) -> &RecordEntry {
    records.iter().next().expect("the store has a record").1
}

#[test]
fn record_is_renewed_expires_and_is_dropped() {
    let mut records = Records::default();
    records.on_value_stored(&value("a", Some(1), Some(1), TTL), &PeerId::random(), at_secs(10));
    let (id, _) = records.iter().next().expect("the record is listed");
    let record = records.get(id).expect("the record has this ID");
    assert_eq!(record.origin(), RecordOrigin::Put);
    assert_eq!(record.expires_at, Some(at_secs(30)));
    assert_eq!(record.arrival_count, 1);
    assert!(record.is_highlighted(at_secs(11)));
    assert!(!record.is_highlighted(at_secs(12)));
    assert!(!record.is_expired(at_secs(29)));

    records.on_value_stored(&value("a", Some(2), Some(1), TTL), &PeerId::random(), at_secs(18));
    let record = records.get(id).expect("a renewed record keeps its ID");
    assert_eq!(record.origin(), RecordOrigin::Replicated);
    assert_eq!(record.expires_at, Some(at_secs(38)));
    assert_eq!(record.arrival_count, 2);
    assert_eq!(record.first_arrived_at, Some(at_secs(10)));
    assert!(record.is_highlighted(at_secs(19)));
    let arrival = |seconds, origin, sender| RecordArrival {
        at: at_secs(seconds),
        origin,
        sender: Some(peer(sender)),
        is_observed: true,
    };
    assert_eq!(record.arrivals, [arrival(10, RecordOrigin::Put, 1), arrival(18, RecordOrigin::Replicated, 2)]);
    assert!(record.is_expired(at_secs(38)), "a record expires by the local clock, even though kad drops it later");

    records.on_removed(&Key::new("a"), None, Some(RemovalReason::Expired), at_secs(45));
    assert!(records.is_empty());
    assert_eq!(records.get_removed(id).and_then(|removed| removed.reason), Some(RemovalReason::Expired));
    assert_eq!(records.recently_removed(at_secs(104)).count(), 1);
    assert_eq!(records.recently_removed(at_secs(105)).count(), 0);

    records.on_removed(&Key::new("a"), None, None, at_secs(50));
    assert_eq!(records.removed.len(), 1, "a removed record is listed once");
}

#[test]
fn snapshot_lists_records_once_with_their_history() {
    let mut records = Records::default();
    records.on_value_stored(&value("a", None, Some(0), None), &PeerId::random(), at_secs(1));
    records.on_provider_added(&provider("b", 3, RecordOrigin::Put), at_secs(2));
    records.on_provider_added(&provider("b", 4, RecordOrigin::Put), at_secs(3));
    assert_eq!(keys(&records), ["b", "b", "a"]);
    assert_eq!(records.counts(), RecordCounts { values: 1, providers: 2 });

    // The user selects another node and returns an hour later.
    records.stop_following();
    records.begin_snapshot();
    let held = StoredRecord { how: Some(RecordOrigin::Held), ..value("a", None, Some(0), None) };
    records.on_value_stored(&held, &PeerId::random(), at_secs(3_600));
    records.on_provider_added(&provider("b", 4, RecordOrigin::Held), at_secs(3_600));
    records.on_provider_added(&provider("c", 4, RecordOrigin::Held), at_secs(3_600));
    assert_eq!(keys(&records), ["c", "b", "a"]);
    assert_eq!(records.counts(), RecordCounts { values: 1, providers: 2 });
    records.finish_snapshot(at_secs(3_600));

    let known = records.find_value(&Key::new("a")).expect("the value is listed");
    assert_eq!(known.origin(), RecordOrigin::Typed);
    assert_eq!(known.arrival_count, 1);
    assert_eq!(known.first_arrived_at, Some(at_secs(1)));

    let new = records.find(&RecordIdentity::new(Key::new("c"), Some(peer(4)))).expect("the provider record is listed");
    assert_eq!(new.origin(), RecordOrigin::Put);
    assert_eq!(new.arrival_count, 0);
    assert_eq!(new.last_arrived_at(), None, "a record in the first snapshot is not highlighted");
    assert!(records.removed.is_empty(), "removals in an unobserved period are not listed");
}

#[test]
fn record_history_is_bounded() {
    let mut records = Records::default();
    for second in 0..100 {
        let now = at_secs(second);
        records.on_value_stored(&value("a", Some(1), None, TTL), &PeerId::random(), now);
        records.refused(&Key::new("x"), second % 2 == 0, peer(2), &Failure::StoreFull, now);
        records.on_value_stored(&value(&second.to_string(), Some(1), None, TTL), &PeerId::random(), now);
        records.on_removed(&Key::new(second.to_string()), None, None, now);
    }

    assert_eq!(newest(&records).arrival_count, 100);
    assert_eq!(newest(&records).arrivals.len(), 8);
    assert_eq!(records.removed.len(), 32);
    assert_eq!(records.refused.len(), 32);
}

#[test]
fn next_resend_is_predicted() {
    let local_peer = peer(0);
    assert_ne!(local_peer, peer(1));
    let mut records = Records::default();
    let mut store = |report: StoredRecord, now| {
        records.on_value_stored(&report, &PeerId::random(), now);
        newest(&records).clone()
    };
    let own = store(value("a", None, Some(0), None), at_secs(101));
    let replica = store(value("b", Some(1), Some(1), TTL), at_secs(103));
    let short_lived = store(value("c", Some(1), Some(1), Some(Duration::from_secs(5))), at_secs(104));

    // Upkeep counts from the arrival of each record.
    let session = SessionInfo { republish: Duration::from_secs(8), ..SessionInfo::new(local_peer) };
    let mut schedule = ResendSchedule::new(at_secs(100));
    assert_eq!(schedule.next_resend(&own, &session, at_secs(105)), NextResend::At(at_secs(109)));
    assert_eq!(schedule.next_resend(&replica, &session, at_secs(105)), NextResend::At(at_secs(111)));

    // Demo nodes run kad's jobs.
    let session = SessionInfo { nodes: 1, ..session };
    assert_eq!(schedule.next_resend(&own, &session, at_secs(105)), NextResend::At(at_secs(108)));
    assert_eq!(
        schedule.next_resend(&own, &session, at_secs(118)),
        NextResend::At(at_secs(124)),
        "runs are counted from the start"
    );
    assert_eq!(
        schedule.next_resend(&replica, &session, at_secs(105)),
        NextResend::At(at_secs(116)),
        "a fresh replica is skipped once"
    );
    assert_eq!(schedule.next_resend(&short_lived, &session, at_secs(105)), NextResend::Never);

    // An observed run shifts the schedule, and the replica is no longer fresh.
    schedule.on_query_started(Kind::Republish, at_secs(109));
    assert_eq!(schedule.next_resend(&own, &session, at_secs(110)), NextResend::At(at_secs(117)));
    assert_eq!(schedule.next_resend(&replica, &session, at_secs(110)), NextResend::At(at_secs(117)));

    let session = SessionInfo { republish: Duration::from_hours(22), ..session };
    let schedule = ResendSchedule::new(at_secs(100));
    assert_eq!(schedule.next_resend(&own, &session, at_secs(105)), NextResend::At(at_secs(100 + 22 * 3_600)));

    let mut providers = Records::default();
    providers.on_provider_added(&provider("k", 1, RecordOrigin::Put), at_secs(100));
    assert_eq!(schedule.next_resend(newest(&providers), &session, at_secs(105)), NextResend::Never);
}

#[test]
fn followed_snapshots_reveal_renewed_and_removed_records() {
    let mut records = Records::default();
    let held = |ttl_secs| StoredRecord {
        expires_in: Some(Duration::from_secs(ttl_secs)),
        how: Some(RecordOrigin::Held),
        ..value("a", Some(1), Some(1), None)
    };
    // Applies a snapshot, and returns the numbers of highlighted and of removed records.
    let mut snapshot = |reports: &[StoredRecord], now| {
        records.begin_snapshot();
        for report in reports {
            records.on_value_stored(report, &PeerId::random(), now);
        }
        records.finish_snapshot(now);
        let highlighted = records.iter().filter(|(_, record)| record.is_highlighted(now)).count();
        (highlighted, records.recently_removed(now).count())
    };
    assert_eq!(snapshot(&[held(20)], at_secs(10)), (0, 0), "the first snapshot marks no changes");
    assert_eq!(snapshot(&[held(19)], at_secs(11)), (0, 0));
    assert_eq!(snapshot(&[held(20)], at_secs(12)), (1, 0), "a later expiry means that the record was renewed");
    assert_eq!(snapshot(&[held(18)], at_secs(14)), (0, 0));
    assert_eq!(snapshot(&[], at_secs(15)), (0, 1), "the record was removed");
}

#[test]
fn overwritten_value_moves_to_the_front_and_keeps_its_id() {
    let mut records = Records::default();
    for key in ["a", "b", "a"] {
        records.on_value_stored(&value(key, Some(1), Some(1), TTL), &peer(0), at_secs(1));
    }
    assert_eq!(keys(&records), ["b", "a"], "a renewal moves nothing");

    let overwritten = StoredRecord { value: Some(b"world".to_vec()), ..value("a", Some(1), Some(1), TTL) };
    records.on_value_stored(&overwritten, &peer(0), at_secs(2));
    assert_eq!(keys(&records), ["a", "b"]);
    assert_eq!(records.get(RecordId(0)), Some(newest(&records)));
}
