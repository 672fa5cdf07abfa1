//! Offers this node's values to the peers that have versions, and acts on their replies.

use std::{
    collections::BTreeMap,
    mem,
    time::{Duration, Instant},
};

use super::{
    Action, Doubt, Job, JobResult, LocalNode, PeerKind, Report, Upkeep, can_be_sent,
    queue::{Detail, OfferQueue, SentOffer, SentRequest},
};
use crate::{
    dht::{Direction, Key, PeerId, Version},
    event::{Receipt, RecordName},
    node::{
        store::Role,
        version_protocol::{FULL_PAYLOAD_SIZE, Item, MAX_ITEMS, MAX_KEY_SIZE, Offer, Reply, Request, Response},
    },
};

/// How long offers that nobody waits for are collected. This also limits how often a peer can make a key be offered.
const BATCH_DELAY: Duration = Duration::from_millis(200);
const RETRY_DELAY: Duration = Duration::from_secs(2);

impl Upkeep {
    pub(super) fn queue(&mut self, peer: PeerId) -> &mut OfferQueue {
        self.queues.entry(peer).or_default()
    }

    pub(super) fn offer_soon(&mut self, peer: PeerId, key: &Key, now: Instant) {
        self.queue(peer).push_delayed(key.clone(), now + BATCH_DELAY);
    }

    /// Offers values that are new here to their closest peers, which may have missed them too, or be out of the source's
    /// reach. A greeting covers only what this node held by then.
    pub(super) fn spread(&mut self, keys: &[Key], source: PeerId, node: &mut impl LocalNode, now: Instant) {
        if keys.is_empty() {
            return;
        }
        let neighborhood = self.neighborhood(node);
        for key in keys {
            for peer in neighborhood.closest(&key.position()) {
                if peer != source && self.peers.kind(&peer) == PeerKind::Versioned {
                    self.offer_soon(peer, key, now);
                }
            }
        }
    }

    /// Sends the version of this node's value along with its `PUT_VALUE`, so that a `put` needs no further round trip.
    pub(in crate::node) fn on_put_value_sent(&mut self, peer: PeerId, key: &Key) {
        let record = RecordName::value(key.clone());
        if !self.may_have_versions(&peer) || !self.settings.is_versioned(&record) {
            return;
        }
        let Some(entry) = self.schedule.get_mut(&record).filter(|entry| entry.is_own()) else { return };
        if let Some(publication) = &mut entry.publication {
            publication.awaited.push(peer);
        }
        self.queue(peer).push(record.key, Detail::Publication);
    }

    /// Returns `None` while a job whose query has ended still waits for versions. Otherwise, returns the peers that
    /// have acknowledged its `PUT_VALUE`, but may not have stored the value.
    pub(in crate::node) fn settle(
        &mut self,
        job: &Job,
        result: &JobResult,
        node: &mut impl LocalNode,
    ) -> Option<BTreeMap<PeerId, Doubt>> {
        let entry = self.schedule.get_current(&job.record, job.generation);
        let Some(publication) = entry.and_then(|entry| entry.publication.as_mut()) else {
            return Some(BTreeMap::new());
        };
        if publication.awaited.iter().any(|peer| result.accepted.contains(peer)) {
            return None;
        }

        let key = &job.record.key;
        if mem::take(&mut publication.may_raise)
            && let Some((newest, held)) = publication.newest_seen.take().zip(node.held(key))
        {
            node.set_version(key, newest.version.max(held.stamp.version).next());
            for peer in &result.accepted {
                self.on_put_value_sent(*peer, key);
            }
            return self.settle(job, result, node);
        }
        publication.doubts.retain(|peer, _| result.accepted.contains(peer));
        Some(publication.doubts.clone())
    }

    /// Sends a request to each peer that has keys in its queue, and no request in flight.
    pub(super) fn send_offers(&mut self, node: &mut impl LocalNode, now: Instant) {
        let mut idle_peers = Vec::new();
        for (peer, queue) in &mut self.queues {
            if queue.delayed_until().is_some_and(|time| time <= now || self.exit.is_some()) {
                queue.release_delayed();
            }
            if queue.in_flight.is_none() {
                idle_peers.push(*peer);
            }
        }
        for peer in idle_peers {
            if self.may_have_versions(&peer) {
                self.send_request(peer, node, now);
            } else {
                self.on_request_failed(peer, node, now);
            }
        }
        self.queues.retain(|_, queue| !queue.is_idle());
    }

    fn send_request(&mut self, peer: PeerId, node: &mut impl LocalNode, now: Instant) {
        // `limit` is the least urgent kind of offer to send. A paused node sends only publications (the offers of a
        // running `put` or renewal), because they belong to the step that sent their `PUT_VALUE`.
        let limit = if node.is_paused() { Detail::Publication } else { Detail::Summary };
        let mut items = Vec::new();
        let mut offers = Vec::new();
        let mut size = 0;
        while items.len() < MAX_ITEMS
            && size < FULL_PAYLOAD_SIZE
            && let Some((detail, key)) = self.queue(peer).pop(limit)
        {
            let Some(offer) = self.build_offer(&key, detail, node, now) else { continue };
            size += key.bytes().len() + offer.value.as_ref().map_or(0, Vec::len);
            offers.push(SentOffer { key: key.clone(), stamp: offer.stamp, detail });
            items.push(Item { key, offer: Some(offer) });
        }

        if !items.is_empty() {
            self.queue(peer).in_flight = Some(SentRequest { sent_at: now, round_trip: node.round_trip(&peer), offers });
            let request = Request { clock: Version::from_time(node.wall_clock()), items };
            self.actions.push(Action::Offer { peer, request });
        }
    }

    fn build_offer(&mut self, key: &Key, detail: Detail, node: &mut impl LocalNode, now: Instant) -> Option<Offer> {
        if key.bytes().len() > MAX_KEY_SIZE {
            return None;
        }
        let held = node.held(key)?;
        let is_publication = detail == Detail::Publication && held.role == Role::Own;
        // A value that has never reached a peer is sent only as a publication. `rounds` retries it that way, and then
        // reports the delivery, which a plain offer would not do.
        let is_queued = self.value_entry(key)?.unsent.is_some();
        if !is_publication && (is_queued || !can_be_sent(&held, now)) {
            return None;
        }
        let value = if detail == Detail::Summary { None } else { node.bytes(key) };
        let ttl = held.expires.saturating_duration_since(now);
        Some(Offer { stamp: held.stamp, publisher: held.publisher, ttl, value, is_publication })
    }

    pub(in crate::node) fn on_response(
        &mut self,
        peer: PeerId,
        response: Response,
        node: &mut impl LocalNode,
        now: Instant,
    ) {
        let in_flight = &mut self.queue(peer).in_flight;
        let Some(request) = in_flight.take_if(|request| request.offers.len() == response.items.len()) else {
            return self.on_request_failed(peer, node, now);
        };
        self.on_message(peer, response.clock, node);
        if response.items.contains(&Reply::Declines) {
            self.pass_over(&peer);
        }

        let mut count = 0;
        let mut confirmed = Vec::new();
        for (offer, reply) in request.offers.into_iter().zip(response.items) {
            if offer.detail == Detail::Publication {
                let holds = if let Reply::Holds { stamp, .. } = reply { Some(stamp.digest) } else { None };
                let receipt = Receipt { key: offer.key.clone(), peer, digest: offer.stamp.digest, holds };
                self.report(Report::Delivered(Box::new(receipt)));
            }
            self.on_reply(peer, &offer, reply, node, now);
            let Reply::Holds { stamp, .. } = reply else { continue };
            // This node's value may have changed since the offer.
            if node.held(&offer.key).is_none_or(|held| held.stamp.digest != stamp.digest) {
                continue;
            }
            if offer.detail == Detail::Value && stamp == offer.stamp {
                count += 1;
                self.report(Report::HandedOver { key: offer.key, peer });
            } else if offer.detail != Detail::Publication && self.exit.is_none() {
                confirmed.push(offer.key);
            }
        }
        if !confirmed.is_empty() {
            self.report(Report::Confirmed { peer, keys: confirmed });
        }
        if count > 0 {
            self.report(Report::Exchanged { peer, direction: Direction::Out, count });
        }
    }

    fn on_reply(&mut self, peer: PeerId, offer: &SentOffer, reply: Reply, node: &mut impl LocalNode, now: Instant) {
        let key = &offer.key;
        let Some(held) = node.held(key).filter(|held| held.stamp.digest == offer.stamp.digest) else { return };
        let is_confirmed = matches!(
            reply,
            Reply::Holds { stamp, .. } if stamp.digest == held.stamp.digest || stamp.is_newer_than(held.stamp)
        );
        if is_confirmed {
            self.confirm(key);
        }
        if offer.detail == Detail::Publication && !self.queue(peer).has_publication(key) {
            self.on_publication_ended(peer, key, (!is_confirmed).then_some(Doubt::Declined));
        }

        match reply {
            Reply::Later if self.exit.is_none() => self.queue(peer).push_delayed(key.clone(), now + RETRY_DELAY),
            Reply::Wants | Reply::Later if offer.detail == Detail::Summary => {
                self.queue(peer).push(key.clone(), Detail::Value);
            }
            Reply::Holds { stamp, .. } | Reply::Dropped(stamp) if self.defer_to_put(key, stamp, held.stamp) => {}
            Reply::Holds { stamp, .. } if stamp.digest == held.stamp.digest && stamp > held.stamp => {
                node.set_version(key, stamp.version);
            }
            // The peer offers its newer value back only to servers, and this node may be a client.
            Reply::Holds { stamp, .. } if stamp.is_newer_than(held.stamp) && offer.detail == Detail::Publication => {
                self.on_newer_value_seen(key, now);
            }
            Reply::Dropped(stamp) if stamp.is_newer_than(held.stamp) => self.on_newer_value_dropped(key, stamp, node),
            _ => {}
        }
    }

    /// Makes a record due now, so that its lookup fetches the newer value.
    pub(in crate::node) fn on_newer_value_seen(&mut self, key: &Key, now: Instant) {
        self.schedule.advance(&RecordName::value(key.clone()), now);
    }

    fn on_publication_ended(&mut self, peer: PeerId, key: &Key, doubt: Option<Doubt>) {
        if let Some(publication) = self.value_entry(key).and_then(|entry| entry.publication.as_mut())
            && publication.awaited.contains(&peer)
        {
            publication.awaited.retain(|other| *other != peer);
            match doubt {
                Some(doubt) => publication.doubts.insert(peer, doubt),
                None => publication.doubts.remove(&peer),
            };
        }
    }

    /// Tries again later if the peer is still connected. Otherwise, it is offered all keys when it returns.
    pub(in crate::node) fn on_request_failed(&mut self, peer: PeerId, node: &mut impl LocalNode, now: Instant) {
        let Some(queue) = self.queues.remove(&peer) else { return };
        let has_versions = self.may_have_versions(&peer);
        let retries = has_versions && self.peers.is_serving(&peer) && self.exit.is_none();
        for key in queue.into_keys() {
            // A peer without versions needs only the `PUT_VALUE`.
            self.on_publication_ended(peer, &key, has_versions.then_some(Doubt::Unchecked));
            if retries && node.held(&key).is_some() {
                self.queue(peer).push_delayed(key, now + RETRY_DELAY);
            }
        }
        self.pass_over(&peer);
    }
}
