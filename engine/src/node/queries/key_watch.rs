//! Keeps asking the peers of a small network which version of one key they hold, so that a screen need not infer it.
//!
//! Only changes are reported. A response therefore stands until it is replaced, or until it has timed out.

use std::{
    collections::{BTreeMap, HashMap, HashSet},
    time::{Duration, Instant},
};

use crate::{
    dht::{Key, MAX_SHOWN, MAX_SMALL_NETWORK, PeerId, Stamp, WATCH_TIMEOUT},
    event::Event,
    node::{
        context::Context,
        exchanges::ExchangeId,
        upkeep::{LocalNode as _, Upkeep},
        version_protocol::{Reply, Request},
    },
};

const WATCH_DURATION: Duration = Duration::from_mins(10);
const ROUND_INTERVAL: Duration = Duration::from_secs(2);
/// Every request repeats the key.
const MAX_KEY_SIZE: usize = MAX_SHOWN;

#[derive(Default)]
pub(super) struct KeyWatcher {
    /// The key that a screen has asked for, and until when it is watched.
    wanted: Option<(Key, Instant)>,
    /// This is `None` while queries are paused, or there are too many servers.
    rounds: Option<Rounds>,
    /// The request that each peer has yet to respond to. It may be for an earlier key.
    open_requests: HashMap<PeerId, (ExchangeId, Key)>,
}

struct Rounds {
    key: Key,
    next_at: Instant,
    /// The peers that the current round has sent its request to.
    asked: HashSet<PeerId>,
    /// What has been reported of each node, including this one, and when that was last confirmed.
    reported: BTreeMap<PeerId, (Option<Stamp>, Instant)>,
}

impl Rounds {
    /// Reports what a node holds, unless that is unchanged. Returns whether it did.
    fn report(&mut self, ctx: &mut Context, peer: PeerId, stamp: Option<Stamp>, now: Instant) -> bool {
        let is_news = self.reported.insert(peer, (stamp, now)).is_none_or(|(earlier, _)| earlier != stamp);
        if is_news {
            ctx.emit(Event::WatchResponse { peer, stamp });
        }
        is_news
    }

    fn expire_responses(&mut self, ctx: &mut Context, now: Instant) {
        self.reported.retain(|&peer, (_, at)| {
            let stands = now < *at + WATCH_TIMEOUT;
            if !stands {
                ctx.emit(Event::WatchTimedOut { peer });
            }
            stands
        });
    }
}

impl KeyWatcher {
    /// Watches `key` in place of any other, unless it has no versions or the network is public.
    pub(super) fn start(&mut self, ctx: &mut Context, key: Key, now: Instant) {
        let is_versioned = ctx.kad().store_mut().is_versioned(key.bytes());
        let is_possible = is_versioned && ctx.config.policy.hands_over && key.bytes().len() <= MAX_KEY_SIZE;
        self.wanted = is_possible.then(|| (key, now + WATCH_DURATION));
    }

    pub(super) fn stop(&mut self) {
        self.wanted = None;
    }

    pub(super) fn start_round_now(&mut self) {
        if let Some(rounds) = &mut self.rounds {
            rounds.asked.clear();
        }
    }

    pub(super) fn has_standing_response(&self, peer: &PeerId) -> bool {
        self.rounds.as_ref().is_some_and(|rounds| rounds.reported.contains_key(peer))
    }

    /// Returns when to call [`Self::poll`] again.
    pub(super) fn next_due(&self) -> Option<Instant> {
        let rounds = self.rounds.as_ref()?;
        rounds.reported.values().map(|(_, at)| *at + WATCH_TIMEOUT).chain([rounds.next_at]).min()
    }

    /// Reports what has changed, and sends the requests that are due.
    pub(super) fn poll(&mut self, ctx: &mut Context, upkeep: &Upkeep, now: Instant) {
        self.wanted.take_if(|(_, end)| now >= *end);
        let servers = || upkeep.servers_with_versions();
        let wanted = self.wanted.as_ref().filter(|_| !ctx.is_paused() && servers().nth(MAX_SMALL_NETWORK).is_none());
        let key = wanted.map(|(key, _)| key);
        if self.rounds.take_if(|rounds| Some(&rounds.key) != key).is_some() {
            ctx.emit(Event::WatchEnded);
        }
        let Some(key) = key else { return };

        let rounds = self.rounds.get_or_insert_with(|| {
            ctx.emit(Event::WatchStarted { key: key.clone() });
            Rounds { key: key.clone(), next_at: now, asked: HashSet::new(), reported: BTreeMap::new() }
        });
        let own = ctx.held(key).map(|held| held.stamp);
        rounds.report(ctx, ctx.local_peer_id, own, now);
        rounds.expire_responses(ctx, now);

        if now >= rounds.next_at {
            rounds.next_at = now + ROUND_INTERVAL;
            rounds.asked.clear();
        }
        for peer in servers() {
            if ctx.swarm.is_connected(peer) && !self.open_requests.contains_key(peer) && rounds.asked.insert(*peer) {
                let request = ctx.send_version_request(*peer, Request::for_stamp_of(key));
                self.open_requests.insert(*peer, (request, key.clone()));
            }
        }
    }

    /// Handles the end of a version request, which need not be one of the watch. A failure has no `reply`.
    pub(super) fn on_response(
        &mut self,
        ctx: &mut Context,
        upkeep: &mut Upkeep,
        (peer, request): (PeerId, ExchangeId),
        reply: Option<Reply>,
    ) {
        let Some((_, key)) = self.open_requests.get(&peer).filter(|(open, _)| *open == request).cloned() else {
            return;
        };
        self.open_requests.remove(&peer);
        // A peer that is leaving declines whatever it holds.
        let is_server = upkeep.servers_with_versions().any(|server| *server == peer);
        let rounds = self.rounds.as_mut().filter(|rounds| rounds.key == key && is_server);
        let Some((rounds, reply)) = rounds.zip(reply) else { return };

        let now = Instant::now();
        let stamp = if let Reply::Holds { stamp, .. } = reply { Some(stamp) } else { None };
        if rounds.report(ctx, peer, stamp, now)
            && let Some((stamp, own)) = stamp.zip(ctx.held(&key))
            && stamp.digest != own.stamp.digest
            && stamp.is_newer_than(own.stamp)
        {
            upkeep.on_newer_value_seen(&key, now);
        }
    }
}
