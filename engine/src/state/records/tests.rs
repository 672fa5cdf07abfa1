//! Tests of the record list, driven by explicit timestamps.

use libp2p::identity::Keypair;

use super::*;
use crate::dht::{Kind, SessionInfo};

fn peer(seed: u8) -> PeerId {
    Keypair::ed25519_from_bytes([seed; 32]).expect("any 32 bytes are a valid key").public().to_peer_id()
}

fn at(seconds: u64) -> Timestamp {
    Timestamp::from(Duration::from_secs(seconds))
}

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
        how: Some(RecordOrigin::of(sender.as_ref(), publisher.as_ref())),
        from: sender,
    }
}

fn provider(key: &str, seed: u8, origin: RecordOrigin) -> StoredProvider {
    let peer = peer(seed);
    StoredProvider { key: Key::new(key), peer, expires_in: TTL, how: Some(origin), from: Some(peer) }
}

fn keys(records: &Records) -> Vec<String> {
    records.iter().map(|(_, record)| record.item.key.to_string()).collect()
}

fn newest(records: &Records) -> &KeptRecord {
    records.iter().next().expect("the store has a record").1
}

#[test]
fn record_is_renewed_expires_and_is_dropped() {
    let mut records = Records::default();
    records.stored(&value("a", Some(1), Some(1), TTL), at(10));
    let (id, _) = records.iter().next().expect("the record is listed");
    let record = records.get(id).expect("the record has this ID");
    assert_eq!(record.how(), RecordOrigin::Put);
    assert_eq!(record.expires, Some(at(30)));
    assert_eq!(record.times, 1);
    assert!(record.is_lit(at(11)));
    assert!(!record.is_lit(at(12)));
    assert!(!record.is_expired(at(29)));

    records.stored(&value("a", Some(2), Some(1), TTL), at(18));
    let record = records.get(id).expect("a renewed record keeps its ID");
    assert_eq!(record.how(), RecordOrigin::Replicated);
    assert_eq!(record.expires, Some(at(38)));
    assert_eq!(record.times, 2);
    assert_eq!(record.since, Some(at(10)));
    assert!(record.is_lit(at(19)));
    let arrival = |seconds, origin, sender| RecordArrival {
        at: at(seconds),
        how: origin,
        from: Some(peer(sender)),
        was_seen: true,
    };
    assert_eq!(record.comings, [arrival(10, RecordOrigin::Put, 1), arrival(18, RecordOrigin::Replicated, 2)]);
    assert!(record.is_expired(at(38)), "a record expires by the local clock, even though kad drops it later");

    records.expired(&Key::new("a"), None, Some(RemovalReason::Expired), at(45));
    assert!(records.is_empty());
    assert_eq!(records.past(id).and_then(|removed| removed.why), Some(RemovalReason::Expired));
    assert_eq!(records.just_gone(at(104)).count(), 1);
    assert_eq!(records.just_gone(at(105)).count(), 0);

    records.expired(&Key::new("a"), None, None, at(50));
    assert_eq!(records.gone.len(), 1, "a removed record is listed once");
}

#[test]
fn snapshot_lists_records_once_with_their_history() {
    let mut records = Records::default();
    records.stored(&value("a", None, Some(0), None), at(1));
    records.provider_added(&provider("b", 3, RecordOrigin::Put), at(2));
    records.provider_added(&provider("b", 4, RecordOrigin::Put), at(3));
    assert_eq!(keys(&records), ["b", "b", "a"]);
    assert_eq!(records.counts(), [1, 2]);

    // The user selects another node and returns an hour later.
    records.left();
    records.looked_at();
    let held = StoredRecord { how: Some(RecordOrigin::Held), ..value("a", None, Some(0), None) };
    records.stored(&held, at(3_600));
    records.provider_added(&provider("b", 4, RecordOrigin::Held), at(3_600));
    records.provider_added(&provider("c", 4, RecordOrigin::Held), at(3_600));
    assert_eq!(keys(&records), ["c", "b", "a"]);
    assert_eq!(records.counts(), [1, 2]);
    records.snapshot_ends(at(3_600));

    let known = records.value_of(&Key::new("a")).expect("the value is listed");
    assert_eq!(known.how(), RecordOrigin::Typed);
    assert_eq!(known.times, 1);
    assert_eq!(known.since, Some(at(1)));

    let new = records.find(&Item::new(Key::new("c"), Some(peer(4)))).expect("the provider record is listed");
    assert_eq!(new.how(), RecordOrigin::Put);
    assert_eq!(new.times, 0);
    assert_eq!(new.came(), None, "a record in the first snapshot is not highlighted");
    assert!(records.gone.is_empty(), "removals in an unobserved period are not listed");
}

#[test]
fn record_history_is_bounded() {
    let mut records = Records::default();
    for second in 0..100 {
        let now = at(second);
        records.stored(&value("a", Some(1), None, TTL), now);
        records.refused(&Key::new("x"), second % 2 == 0, peer(2), &Failure::StoreFull, now);
        records.stored(&value(&second.to_string(), Some(1), None, TTL), now);
        records.expired(&Key::new(second.to_string()), None, None, now);
    }

    assert_eq!(newest(&records).times, 100);
    assert_eq!(newest(&records).comings.len(), 8);
    assert_eq!(records.gone.len(), 32);
    assert_eq!(records.refused.len(), 32);
}

#[test]
fn next_resend_is_predicted() {
    let local_peer = peer(0);
    assert_ne!(local_peer, peer(1));
    let mut records = Records::default();
    let mut store = |report: StoredRecord, now| {
        records.stored(&report, now);
        newest(&records).clone()
    };
    let own = store(value("a", None, Some(0), None), at(101));
    let replica = store(value("b", Some(1), Some(1), TTL), at(103));
    let short_lived = store(value("c", Some(1), Some(1), Some(Duration::from_secs(5))), at(104));

    let session = SessionInfo { republish: Duration::from_secs(8), ..SessionInfo::of(local_peer) };
    let mut schedule = Stores::since(at(100));
    assert_eq!(schedule.again(&own, &session, at(105)), Again::At(at(108)));
    assert_eq!(schedule.again(&own, &session, at(118)), Again::At(at(124)), "runs are counted from the start");
    assert_eq!(schedule.again(&replica, &session, at(105)), Again::At(at(116)), "a fresh replica is skipped once");
    assert_eq!(schedule.again(&short_lived, &session, at(105)), Again::Never);

    // An observed run shifts the schedule, and the replica is no longer fresh.
    schedule.began(Kind::Republish, at(109));
    assert_eq!(schedule.again(&own, &session, at(110)), Again::At(at(117)));
    assert_eq!(schedule.again(&replica, &session, at(110)), Again::At(at(117)));

    let session = SessionInfo { republish: Duration::from_secs(22 * 3_600), ..SessionInfo::of(local_peer) };
    let schedule = Stores::since(at(100));
    assert_eq!(schedule.again(&own, &session, at(105)), Again::At(at(100 + 22 * 3_600)));

    let mut providers = Records::default();
    providers.provider_added(&provider("k", 1, RecordOrigin::Put), at(100));
    assert_eq!(schedule.again(newest(&providers), &session, at(105)), Again::Never);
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
        records.looked_at();
        for report in reports {
            records.stored(report, now);
        }
        records.snapshot_ends(now);
        let highlighted = records.iter().filter(|(_, record)| record.is_lit(now)).count();
        (highlighted, records.just_gone(now).count())
    };
    assert_eq!(snapshot(&[held(20)], at(10)), (0, 0), "the first snapshot marks no changes");
    assert_eq!(snapshot(&[held(19)], at(11)), (0, 0));
    assert_eq!(snapshot(&[held(20)], at(12)), (1, 0), "a later expiry means that the record was renewed");
    assert_eq!(snapshot(&[held(18)], at(14)), (0, 0));
    assert_eq!(snapshot(&[], at(15)), (0, 1), "the record was removed");
}
