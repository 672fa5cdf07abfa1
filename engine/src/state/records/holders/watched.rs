//! Turns the responses to a watch into sightings.

use super::{
    Holding,
    sightings::{Fingerprint, RecordLog, Sighting},
};
use crate::{
    dht::{Digest, Key, PeerId, Stamp, Timestamp},
    event::RecordKind,
    state::{Peer, State},
};

impl State {
    pub(in crate::state) fn set_watched_key(&mut self, key: Option<&Key>, now: Timestamp) -> bool {
        self.save_watch(now);
        self.key_watch.set_key(key.cloned());
        true
    }

    pub(in crate::state) fn on_watch_response(&mut self, peer: PeerId, stamp: Option<Stamp>, now: Timestamp) -> bool {
        if peer == self.session.peer
            && let Some(key) = self.key_watch.key()
            && let Some(value) = self.records.find_value(key).and_then(|record| record.value.as_deref())
        {
            self.previews.insert(key, value);
        }
        self.log_watch_response(peer, stamp, now);
        self.key_watch.on_response(peer, stamp, now);
        true
    }

    pub(in crate::state) fn on_watch_timed_out(&mut self, peer: &PeerId, now: Timestamp) -> bool {
        self.save_watch(now);
        self.key_watch.on_timed_out(peer);
        true
    }

    /// Saves the standing responses, so that they age like other sightings once they no longer stand.
    fn save_watch(&mut self, now: Timestamp) {
        let Some(key) = self.key_watch.key().cloned() else { return };
        let Some(mut log) = self.sightings.get_or_insert(RecordKind::Value, &key).map(std::mem::take) else { return };
        self.add_watch(&mut log, &key, now);
        if let Some(saved) = self.sightings.get_or_insert(RecordKind::Value, &key) {
            *saved = log;
        }
    }

    /// Returns the digest of this node's value. Of a large one, only the watch can tell.
    pub(in crate::state) fn own_digest(&self, key: &Key) -> Option<Digest> {
        let reported = || self.key_watch.response(key, &self.session.peer)?.digest();
        self.records.find_value(key)?.value.as_deref().map(Digest::new).or_else(reported)
    }

    /// Adds the standing responses about a key to its log, and the newer value that they may show.
    pub(super) fn add_watch(&self, log: &mut RecordLog, key: &Key, now: Timestamp) {
        let own = self.own_digest(key);
        let own_size = self.records.find_value(key).map(|record| record.size);
        let fingerprint = |digest: Digest| Fingerprint { size: own_size.filter(|_| own == Some(digest)), digest };
        let current = |log: &RecordLog| log.found.as_ref().map(|found| found.digest).or(own);

        if let Some((digest, since)) = self.find_newer_value(log, key, current(log)) {
            log.on_value_changed(Some(fingerprint(digest)), since.max(log.changed_at));
        }
        log.found.take_if(|found| own == Some(found.digest));

        for (peer, stamp, since) in self.key_watch.responses(key).filter(|(peer, ..)| *peer != self.session.peer) {
            let at = since.max(self.key_watch.confirmed_at(now));
            // That a query has not heard from the peer is no evidence, unless the peer has fallen silent.
            let is_unchecked = log.peers.get(&peer).is_some_and(|seen| seen.holding() == Holding::Unchecked);
            if is_unchecked && !self.peers.get(&peer).is_some_and(Peer::is_silent) {
                log.peers.remove(&peer);
            }
            let Some(Stamp { digest, .. }) = stamp else {
                log.add(peer, Sighting::from_empty_response(at, RecordKind::Value));
                continue;
            };
            let (holding, note) = if current(log) == Some(digest) {
                (Holding::Copy, "has a copy")
            } else {
                (Holding::OtherValue, "has another value")
            };
            log.add(peer, Sighting::new(at, holding, note).with_value(fingerprint(digest)));
        }
    }

    /// Returns the newest value that a node holds, and since when, if that is known to have replaced the `current` one.
    ///
    /// Either its version is higher, or a peer has given up the current value for it.
    fn find_newer_value(&self, log: &RecordLog, key: &Key, current: Option<Digest>) -> Option<(Digest, Timestamp)> {
        let held = self.key_watch.responses(key).filter_map(|(peer, stamp, since)| Some((peer, stamp?, since)));
        let newest = held.clone().map(|(_, stamp, _)| stamp).max().filter(|stamp| Some(stamp.digest) != current)?;
        let mut holders = held.clone().filter(|(_, stamp, _)| stamp.digest == newest.digest);
        let first_seen = holders.clone().map(|(.., since)| since).min()?;

        let is_higher = held.clone().any(|(_, stamp, _)| Some(stamp.digest) == current && newest.is_newer_than(stamp));
        let has_taken_over = holders.any(|(peer, _, since)| {
            log.peers.get(&peer).is_some_and(|seen| seen.holding() == Holding::Copy && seen.at < since)
        });
        (current.is_none() || is_higher || has_taken_over).then_some((newest.digest, first_seen))
    }
}
