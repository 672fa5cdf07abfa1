//! Decides which of the values that peers send replace those in the store.

use std::time::{Duration, Instant};

use libp2p::kad::Record;

use super::{Action, LocalNode, PeerKind, Report, Upkeep, entry::Entry};
use crate::{
    dht::{Digest, Direction, Key, PeerId, Stamp, Version},
    event::{DataWarning, Delivery, RecordName, StoreOutcome, Warning},
    node::{
        store::{HeldValue, Role, describe_arrival, judge_arrival, put_value_delivery, to_key},
        version_protocol::{Item, MAX_ITEMS, Offer, Reply, Request, Response},
    },
};

/// A copy is kept longer only if it gains this much. Otherwise, the time that offers spend in transit would add up.
const MIN_EXTENSION: Duration = Duration::from_secs(2);
/// After this time, a value that has been requested in vain is requested from the next peer that offers it.
const REQUEST_PATIENCE: Duration = Duration::from_secs(3);
/// A request counts against a peer's rate like this many items, because opening a stream is more work than one item.
const REQUEST_COST: usize = 8;
const MAX_CLOCK_DIFFERENCE: Duration = Duration::from_secs(60);

impl Upkeep {
    /// Handles a `PUT_VALUE`, and reports what has become of it. If a version follows, the report waits for that.
    pub(super) fn on_put_value(&mut self, record: Record, sender: PeerId, node: &mut impl LocalNode, now: Instant) {
        let key = to_key(&record.key);
        let before = node.held(&key);
        let mut arrival = describe_arrival(&key, &record.value, sender, put_value_delivery(&record, sender));
        self.decide_put_value(record, sender, node, now);
        if self.peers.kind(&sender) != PeerKind::Versioned {
            arrival.outcome = judge_arrival(arrival.digest, before, node.held(&key));
            self.report(Report::Received(arrival));
        }
    }

    /// Stores or declines the value of a `PUT_VALUE`, which has no version.
    fn decide_put_value(&mut self, record: Record, sender: PeerId, node: &mut impl LocalNode, now: Instant) {
        let key = to_key(&record.key);
        let held = node.held(&key);
        let tombstone = node.tombstone(&key);
        let previous = held.map(|held| held.stamp).or(tombstone.map(|tombstone| tombstone.stamp));
        let mut incoming = HeldValue {
            stamp: Stamp::new(Version::UNKNOWN, &record.value),
            publisher: record.publisher,
            expires: record.expires.unwrap_or(now + self.settings.record_ttl),
            role: Role::Replica { sender },
        };
        if self.peers.kind(&sender) == PeerKind::Versioned {
            // Only the writer's own version may replace a value, because this request may have been delayed.
            if previous.is_none() {
                self.adopt(&key, record.value, incoming, node, now);
            }
            return;
        }

        let is_same_value = previous.is_some_and(|previous| previous.digest == incoming.stamp.digest);
        match held {
            // A renewal cannot be told from a `put` that repeats an earlier value, so both get a new version.
            _ if record.publisher.is_none_or(|publisher| publisher == sender) => {
                incoming.stamp.version = Version::for_put(previous, node.wall_clock());
                self.adopt(&key, record.value, incoming, node, now);
                // Each holder has used its own clock.
                self.spread(std::slice::from_ref(&key), sender, node, now);
            }
            Some(held) if is_same_value => self.extend(&key, held, incoming, node, now),
            Some(_) => return self.report(Report::Ignored { key, from: sender }),
            None if is_same_value && tombstone.is_some_and(|tombstone| tombstone.was_removed) => {}
            None => self.adopt(&key, record.value, incoming, node, now),
        }
        if let Some(entry) = self.value_entry(&key) {
            entry.add_witness(&sender, now);
        }
    }

    /// Returns the response to a request, or `None` if the peer exceeds its rate.
    pub(in crate::node) fn on_request(
        &mut self,
        peer: PeerId,
        request: Request,
        node: &mut impl LocalNode,
        now: Instant,
    ) -> Option<Response> {
        let cost = u32::try_from(REQUEST_COST + request.items.len()).ok()?;
        if !self.peers.admit_items(peer, cost, now) {
            return None;
        }
        self.on_message(peer, request.clock, node);

        let mut replies = Vec::new();
        let mut taken = Vec::new();
        for Item { key, offer } in request.items {
            let is_handover = offer.as_ref().is_some_and(|offer| !offer.is_publication);
            // Two nodes that are both leaving must not rely on each other.
            let declines = !node.is_server() || (is_handover && self.exit.is_some());
            if declines || !self.settings.is_versioned(&RecordName::value(key.clone())) {
                replies.push(Reply::Declines);
                continue;
            }

            let held = node.held(&key);
            let before = held.map(|held| held.stamp.digest);
            let delivery = if is_handover { Delivery::Handover } else { Delivery::Put };
            let value = offer.as_ref().and_then(|offer| offer.value.as_deref());
            let arrival = value.map(|value| describe_arrival(&key, value, peer, delivery));
            let offered = offer.as_ref().map(|offer| offer.stamp);
            let reply = offer.and_then(|offer| self.on_offer(peer, &key, offer, node, now));
            if let Some(mut arrival) = arrival {
                arrival.outcome = judge_arrival(arrival.digest, held, node.held(&key));
                if !is_handover
                    && arrival.outcome == StoreOutcome::Held
                    && held.is_some_and(|held| awaits_version(held, peer))
                {
                    arrival.outcome = StoreOutcome::Stored;
                }
                self.report(Report::Received(arrival));
            }
            if self.settings.hands_over && node.held(&key).is_some_and(|held| Some(held.stamp) == offered) {
                if is_handover {
                    self.turns.on_offered(&key, &peer);
                } else {
                    self.turns.on_published(&key, peer);
                }
            }
            replies.push(reply.unwrap_or_else(|| self.describe(&key, node)));
            if is_handover && node.held(&key).map(|held| held.stamp.digest) != before {
                taken.push(key);
            }
        }

        self.spread(&taken, peer, node, now);
        if !taken.is_empty() {
            self.report(Report::Exchanged { peer, direction: Direction::In, count: taken.len() });
        }
        Some(Response { clock: Version::from_time(node.wall_clock()), items: replies })
    }

    pub(in crate::node) fn describe(&mut self, key: &Key, node: &mut impl LocalNode) -> Reply {
        match node.held(key) {
            Some(held) if held.role == Role::Outdated => Reply::Declines,
            Some(HeldValue { stamp, .. }) => {
                Reply::Holds { stamp, was_away: self.value_entry(key).is_some_and(|entry| entry.was_away) }
            }
            None => match node.tombstone(key) {
                // `remove` is local. The removed value may never have been sent, so it must not outdate any other.
                Some(dropped) if dropped.was_removed => {
                    Reply::Dropped(Stamp { version: Version::UNKNOWN, ..dropped.stamp })
                }
                Some(dropped) => Reply::Dropped(dropped.stamp),
                None => Reply::Declines,
            },
        }
    }

    /// Returns a reply unless it is enough to describe what this node holds.
    fn on_offer(
        &mut self,
        sender: PeerId,
        key: &Key,
        offer: Offer,
        node: &mut impl LocalNode,
        now: Instant,
    ) -> Option<Reply> {
        // The value would replace the held one, and expire at once.
        if offer.ttl.is_zero() {
            return Some(Reply::Declines);
        }

        let expires = now + offer.ttl.min(self.settings.record_ttl);
        let offered =
            HeldValue { stamp: offer.stamp, publisher: offer.publisher, expires, role: Role::Replica { sender } };
        let is_wanted = match node.held(key) {
            Some(held) if self.defer_to_put(key, offered.stamp, held.stamp) => {
                self.on_defeated(key, &offered);
                false
            }
            Some(held) if held.role == Role::Outdated => {
                offered.stamp.is_newer_than(held.stamp) && offered.publisher != held.publisher
            }
            Some(held) if held.stamp.digest == offered.stamp.digest => {
                self.on_same_value(key, held, offered, offer.is_publication, node, now);
                false
            }
            Some(held) if held.stamp.is_newer_than(offered.stamp) => {
                self.on_defeated(key, &offered);
                self.on_older_value(key, sender, now);
                false
            }
            // A copy of unknown version yields only to a later `put`, or to its own publisher.
            Some(held) if !held.stamp.version.is_known() => {
                let held_at = self.value_entry(key).and_then(|entry| entry.held_at);
                let is_later = held_at.is_some_and(|time| offered.stamp.version > time);
                is_later || offer.is_publication || held.publisher == Some(sender)
            }
            Some(held) => offered.stamp.is_newer_than(held.stamp),
            None => self.fills_gap(key, &offer, node),
        };
        if !is_wanted {
            return None;
        }

        let Some(value) = offer.value else { return Some(self.request_once(key, offer.stamp, now)) };
        self.adopt(key, value, offered, node, now);
        None
    }

    fn on_same_value(
        &mut self,
        key: &Key,
        held: HeldValue,
        offered: HeldValue,
        is_publication: bool,
        node: &mut impl LocalNode,
        now: Instant,
    ) {
        let follows_put_value = !held.stamp.version.is_known() && held.role == offered.role;
        if follows_put_value {
            node.set_version(key, offered.stamp.version);
        } else if is_publication && let Some(value) = node.bytes(key) {
            self.adopt(key, value, HeldValue { stamp: offered.stamp.max(held.stamp), ..offered }, node, now);
        } else if offered.stamp >= held.stamp {
            if offered.stamp > held.stamp {
                node.set_version(key, offered.stamp.version);
            }
            self.extend(key, HeldValue { stamp: offered.stamp, ..held }, offered, node, now);
        }
    }

    /// Keeps a copy for as long as a peer keeps the same value.
    fn extend(&mut self, key: &Key, held: HeldValue, other: HeldValue, node: &mut impl LocalNode, now: Instant) {
        if other.expires >= held.expires + MIN_EXTENSION
            && held.role != Role::Outdated
            && let Some(value) = node.bytes(key)
        {
            self.adopt(key, value, HeldValue { stamp: held.stamp, ..other }, node, now);
        }
    }

    fn on_defeated(&mut self, key: &Key, loser: &HeldValue) {
        if let Some(entry) = self.value_entry(key).filter(|entry| entry.is_own()) {
            entry.defeated = Some(Box::new((loser.stamp.digest, loser.publisher)));
        }
    }

    fn on_older_value(&mut self, key: &Key, sender: PeerId, now: Instant) {
        self.report(Report::Ignored { key: key.clone(), from: sender });
        // The limit keeps a peer from making this node queue all of its keys. The rest is left to its rounds.
        if self.peers.is_serving(&sender) && self.queue(sender).len() < 4 * MAX_ITEMS {
            self.offer_soon(sender, key, now);
        }
    }

    fn fills_gap(&self, key: &Key, offer: &Offer, node: &mut impl LocalNode) -> bool {
        let is_dropped = node.tombstone(key).is_some_and(|tombstone| {
            if tombstone.stamp.digest == offer.stamp.digest {
                tombstone.was_removed && !offer.is_publication && !offer.stamp.is_newer_than(tombstone.stamp)
            } else {
                !tombstone.was_removed && tombstone.stamp.is_newer_than(offer.stamp)
            }
        });
        // Nothing is ever evicted, so values that are handed over must leave room for puts.
        let capacity = self.settings.max_records;
        let reserve = if offer.is_publication { 0 } else { (capacity / 50).max(16).min(capacity / 4) };
        !is_dropped && node.value_count() + reserve < capacity
    }

    /// All holders offer a newcomer the same values at the same time, but only one needs to send them.
    fn request_once(&mut self, key: &Key, stamp: Stamp, now: Instant) -> Reply {
        let is_stale = self.requested_since.is_none_or(|since| now >= since + REQUEST_PATIENCE);
        if is_stale || self.requested.len() > self.settings.max_records {
            self.requested.clear();
            self.requested_since = Some(now);
        }
        if self.requested.insert(Digest::new(key.bytes()), stamp) == Some(stamp) { Reply::Later } else { Reply::Wants }
    }

    /// Returns whether `seen` is newer than the value of a running `put`, which will then go above it.
    pub(super) fn defer_to_put(&mut self, key: &Key, seen: Stamp, own: Stamp) -> bool {
        let publication = self.value_entry(key).and_then(|entry| entry.publication.as_mut());
        let Some(put) = publication.filter(|put| put.may_raise && seen.is_newer_than(own)) else { return false };
        put.newest_seen = put.newest_seen.max(Some(seen));
        true
    }

    /// Stores a peer's value that has won against whatever this node holds.
    pub(super) fn adopt(&mut self, key: &Key, value: Vec<u8>, new: HeldValue, node: &mut impl LocalNode, now: Instant) {
        let record = RecordName::value(key.clone());
        let held = node.held(key).filter(|held| held.role != Role::Outdated);
        if let Some((held, entry)) = held.zip(self.schedule.get_mut(&record)) {
            if held.stamp.digest == new.stamp.digest {
                // Two nodes that put the same value would otherwise each leave the renewal to the other.
                if held.role == Role::Own {
                    node.set_version(key, new.stamp.version.max(held.stamp.version));
                } else {
                    node.store(key, value, new);
                }
                return;
            }
            if entry.restored.is_some() && new.publisher == held.publisher {
                return self.on_backup_detected(key, value, 1, node);
            }
            if entry.unsent.is_some() {
                self.report(Report::Warning(Warning::PutOvertaken { key: key.clone() }));
            }
        }

        if node.store(key, value, new) {
            self.remove(&record);
            let entry = Entry { held_at: Some(Version::from_time(node.wall_clock())), ..Entry::new(key, None) };
            self.schedule.insert(record, entry, now + self.settings.replication_interval);
            self.hand_over_if_leaving(key, node, now);
        }
    }

    /// Leaves it to the user to choose between the saved value and a newer one that names this node as its publisher.
    pub(super) fn on_backup_detected(&mut self, key: &Key, theirs: Vec<u8>, peers: usize, node: &mut impl LocalNode) {
        let ours = node.bytes(key).unwrap_or_default();
        self.retire(key, node);
        self.report(Report::Warning(Warning::Data(DataWarning::Outdated { key: key.clone(), ours, theirs, peers })));
    }

    pub(super) fn on_newer_value_dropped(&mut self, key: &Key, newer: Stamp, node: &mut impl LocalNode) {
        let Some(held) = node.held(key).filter(|held| held.stamp.digest != newer.digest) else { return };
        self.retire(key, node);
        if held.role == Role::Own {
            self.actions.push(Action::MarkOutdated(key.clone()));
            let why = "a later put replaced it, and that value has since expired or been removed".to_owned();
            self.report(Report::Warning(Warning::NotRepublished { key: key.clone(), why }));
        }
    }

    pub(super) fn retire(&mut self, key: &Key, node: &mut impl LocalNode) {
        self.remove(&RecordName::value(key.clone()));
        node.retire(key);
    }

    /// Handles what every request and response shows: that the peer has versions, and its clock.
    pub(super) fn on_message(&mut self, peer: PeerId, clock: Version, node: &impl LocalNode) {
        self.peers.set_kind(peer, PeerKind::Versioned);
        let own_clock = Version::from_time(node.wall_clock());
        let difference = Duration::from_millis(clock.0.abs_diff(own_clock.0));
        if difference > MAX_CLOCK_DIFFERENCE && !self.has_warned_of_clock {
            self.has_warned_of_clock = true;
            self.report(Report::Warning(Warning::ClocksDiffer { peer, difference, is_ahead: clock > own_clock }));
        }
    }
}

/// Returns whether a `PUT_VALUE` of `sender` has filled a gap with this value, and its version has not followed yet.
fn awaits_version(held: HeldValue, sender: PeerId) -> bool {
    !held.stamp.version.is_known() && held.role == Role::Replica { sender }
}
