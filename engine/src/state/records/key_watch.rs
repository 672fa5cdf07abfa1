//! What the nodes of a small network say that they hold under the watched key.

use std::{collections::BTreeMap, time::Duration};

use crate::{
    dht::{Digest, Key, PeerId, Stamp, Timestamp, WATCH_INTERVAL, watch_timeout},
    event::Event,
};

/// A node watches far fewer peers, but a recording can name any number.
const MAX_RESPONSES: usize = 64;

#[derive(Clone, Debug, Default)]
pub struct KeyWatch {
    key: Option<Key>,
    /// How often the peers are asked, if that has changed since the start of the watch.
    pub(in crate::state) interval: Option<Duration>,
    /// The response of each node that keeps responding, including this one, and since when it has been the same.
    responses: BTreeMap<PeerId, (Option<Stamp>, Timestamp)>,
}

/// What a node has said that it holds, which may be nothing.
#[derive(Clone, Copy)]
pub(in crate::state) struct WatchedCopy(Option<Stamp>);

impl WatchedCopy {
    pub(in crate::state) fn digest(self) -> Option<Digest> {
        self.0.map(|stamp| stamp.digest)
    }
}

impl KeyWatch {
    pub fn key(&self) -> Option<&Key> {
        self.key.as_ref()
    }

    /// Returns a node's standing response about a key.
    pub(in crate::state) fn response(&self, key: &Key, node: &PeerId) -> Option<WatchedCopy> {
        self.responses(key).find(|(peer, ..)| peer == node).map(|(_, stamp, _)| WatchedCopy(stamp))
    }

    /// Returns the standing responses about a key, each with the time since which it has been the same.
    pub(in crate::state) fn responses(
        &self,
        key: &Key,
    ) -> impl Iterator<Item = (PeerId, Option<Stamp>, Timestamp)> + Clone {
        let is_watched = self.key.as_ref().is_some_and(|watched| watched.bytes() == key.bytes());
        self.responses.iter().filter(move |_| is_watched).map(|(peer, (stamp, since))| (*peer, *stamp, *since))
    }

    /// Returns the time by which each standing response has been repeated, or it would no longer stand.
    pub(super) fn confirmed_at(&self, now: Timestamp) -> Timestamp {
        now.before(watch_timeout(self.interval.unwrap_or(WATCH_INTERVAL)))
    }

    /// Returns the events that continue the watch in a snapshot.
    pub(crate) fn to_events(&self) -> impl Iterator<Item = Event> {
        let responses = self.responses.iter().map(|(&peer, &(stamp, _))| Event::WatchResponse { peer, stamp });
        let pace = self.interval.map(|interval| Event::WatchPaced { interval });
        self.key.clone().map(|key| Event::WatchStarted { key }).into_iter().chain(pace).chain(responses)
    }

    pub(in crate::state) fn set_key(&mut self, key: Option<Key>) {
        self.key = key;
        self.interval = None;
        self.responses.clear();
    }

    pub(in crate::state) fn on_response(&mut self, peer: PeerId, stamp: Option<Stamp>, now: Timestamp) {
        if self.key.is_some() && self.responses.len() < MAX_RESPONSES {
            self.responses.insert(peer, (stamp, now));
        }
    }

    pub(in crate::state) fn on_timed_out(&mut self, peer: &PeerId) {
        self.responses.remove(peer);
    }
}
