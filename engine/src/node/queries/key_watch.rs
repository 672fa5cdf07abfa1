//! Keeps asking the peers of a small network which version of one key they hold, so that a screen need not infer it.
//!
//! Only changes are reported. A response therefore stands until it is replaced, or until it has timed out.

use std::{
    collections::{BTreeMap, HashMap, HashSet},
    time::{Duration, Instant},
};

use crate::{
    command::WatchRequest,
    dht::{Key, MAX_SHOWN, MAX_SMALL_NETWORK, PeerId, Stamp, WATCH_INTERVAL, WATCH_RENEWAL_INTERVAL, watch_timeout},
    event::Event,
    node::{
        context::Context,
        exchanges::ExchangeId,
        upkeep::{LocalNode as _, Upkeep},
        version_protocol::{Reply, Request},
    },
};

/// A watch lasts this long after a query. After that, it slows down, and goes on only while a screen renews it.
const WATCH_DURATION: Duration = Duration::from_mins(10);
const SLOW_INTERVAL: Duration = Duration::from_secs(30);
/// This outlasts one renewal that is late.
const RENEWAL_DURATION: Duration = WATCH_RENEWAL_INTERVAL.saturating_mul(2);
/// Every request repeats the key.
const MAX_KEY_SIZE: usize = MAX_SHOWN;

#[derive(Default)]
pub(super) struct KeyWatcher {
    wanted: Option<Wanted>,
    /// This is `None` while queries are paused, or there are too many servers.
    rounds: Option<Rounds>,
    /// The request that each peer has yet to respond to. It may be for an earlier key.
    open_requests: HashMap<PeerId, (ExchangeId, Key)>,
}

/// The watch that a screen has asked for.
struct Wanted {
    key: Key,
    slows_at: Instant,
    ends_at: Instant,
}

impl Wanted {
    /// Returns the watch that follows a request. A renewal never takes the watch from another key.
    fn after(current: Option<Self>, request: WatchRequest, now: Instant) -> Self {
        let renewed_until = now + RENEWAL_DURATION;
        match (request, current.filter(|current| now < current.ends_at)) {
            (WatchRequest::Start(key), _) => {
                Self { key, slows_at: now + WATCH_DURATION, ends_at: now + WATCH_DURATION }
            }
            (WatchRequest::Renew(key), None) => Self { key, slows_at: now, ends_at: renewed_until },
            (WatchRequest::Renew(key), Some(current)) if current.key == key => {
                Self { ends_at: current.ends_at.max(renewed_until), ..current }
            }
            (WatchRequest::Renew(_), Some(other)) => other,
        }
    }

    fn interval(&self, now: Instant) -> Duration {
        if now < self.slows_at { WATCH_INTERVAL } else { SLOW_INTERVAL }
    }
}

struct Rounds {
    key: Key,
    interval: Duration,
    next_at: Instant,
    /// The peers that the current round has sent its request to.
    asked: HashSet<PeerId>,
    /// What has been reported of each node, including this one, and until when that stands.
    reported: BTreeMap<PeerId, (Option<Stamp>, Instant)>,
}

impl Rounds {
    /// Reports what a node holds, unless that is unchanged. Returns whether it did.
    fn report(&mut self, ctx: &mut Context, peer: PeerId, stamp: Option<Stamp>, now: Instant) -> bool {
        let stands_until = now + watch_timeout(self.interval);
        let is_news = self.reported.insert(peer, (stamp, stands_until)).is_none_or(|(earlier, _)| earlier != stamp);
        if is_news {
            ctx.emit(Event::WatchResponse { peer, stamp });
        }
        is_news
    }

    fn expire_responses(&mut self, ctx: &mut Context, now: Instant) {
        self.reported.retain(|&peer, (_, until)| {
            let stands = now < *until;
            if !stands {
                ctx.emit(Event::WatchTimedOut { peer });
            }
            stands
        });
    }

    /// Starts the next round if it is due, or if the watch is to become faster.
    fn advance(&mut self, ctx: &mut Context, interval: Duration, now: Instant) {
        if now < self.next_at && interval >= self.interval {
            return;
        }
        if interval != self.interval {
            self.interval = interval;
            ctx.emit(Event::WatchPaced { interval });
        }
        for (_, until) in self.reported.values_mut() {
            *until = (*until).min(now + watch_timeout(interval));
        }
        self.next_at = now + interval;
        self.asked.clear();
    }
}

impl KeyWatcher {
    /// Starts or renews a watch, unless its key has no versions or the network is public.
    pub(super) fn on_request(&mut self, ctx: &mut Context, request: WatchRequest, now: Instant) {
        let key = request.key();
        let is_versioned = ctx.kad().store_mut().is_versioned(key.bytes());
        let is_possible = is_versioned && ctx.config.policy.hands_over && key.bytes().len() <= MAX_KEY_SIZE;
        if is_possible {
            self.wanted = Some(Wanted::after(self.wanted.take(), request, now));
        } else if matches!(request, WatchRequest::Start(_)) {
            self.stop();
        }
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
        rounds.reported.values().map(|(_, until)| *until).chain([rounds.next_at]).min()
    }

    /// Reports what has changed, and sends the requests that are due.
    pub(super) fn poll(&mut self, ctx: &mut Context, upkeep: &Upkeep, now: Instant) {
        self.wanted.take_if(|wanted| now >= wanted.ends_at);
        let servers = || upkeep.servers_with_versions();
        let wanted = self.wanted.as_ref().filter(|_| !ctx.is_paused() && servers().nth(MAX_SMALL_NETWORK).is_none());
        let key = wanted.map(|wanted| &wanted.key);
        if self.rounds.take_if(|rounds| Some(&rounds.key) != key).is_some() {
            ctx.emit(Event::WatchEnded);
        }
        let Some(wanted @ Wanted { key, .. }) = wanted else { return };

        let rounds = self.rounds.get_or_insert_with(|| {
            ctx.emit(Event::WatchStarted { key: key.clone() });
            Rounds {
                key: key.clone(),
                interval: WATCH_INTERVAL,
                next_at: now,
                asked: HashSet::new(),
                reported: BTreeMap::new(),
            }
        });
        let own = ctx.held(key).map(|held| held.stamp);
        // What has changed here has probably changed on the peers too, so even a slow watch asks them soon.
        if rounds.report(ctx, ctx.local_peer_id, own, now) {
            rounds.next_at = rounds.next_at.min(now + WATCH_INTERVAL);
        }
        rounds.expire_responses(ctx, now);
        rounds.advance(ctx, wanted.interval(now), now);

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

#[cfg(test)]
mod tests {
    use super::*;

    fn start(key: &str, now: Instant) -> Wanted {
        Wanted::after(None, WatchRequest::Start(Key::new(key)), now)
    }

    fn renew(current: Wanted, key: &str, now: Instant) -> Wanted {
        Wanted::after(Some(current), WatchRequest::Renew(Key::new(key)), now)
    }

    #[test]
    fn renewed_watch_goes_on_slowly_after_ten_minutes() {
        let began = Instant::now();
        let mut wanted = start("color", began);
        for renewal in 1..=40 {
            let now = began + renewal * WATCH_RENEWAL_INTERVAL;
            assert!(now < wanted.ends_at, "the watch has ended before renewal {renewal}");
            wanted = renew(wanted, "color", now);
            assert_eq!(wanted.interval(now).as_secs(), if renewal < 20 { 2 } else { 30 }, "at renewal {renewal}");
        }
        assert_eq!(wanted.ends_at, began + Duration::from_mins(21));
    }

    #[test]
    fn only_a_query_takes_a_running_watch() {
        let began = Instant::now();
        let wanted = renew(start("color", began), "shape", began + Duration::from_mins(9));
        assert_eq!(wanted.key, Key::new("color"));
        assert_eq!(wanted.ends_at, began + WATCH_DURATION);

        let later = began + WATCH_DURATION;
        let wanted = renew(wanted, "shape", later);
        assert_eq!(wanted.key, Key::new("shape"));
        assert_eq!(wanted.interval(later), SLOW_INTERVAL);

        let wanted = Wanted::after(Some(wanted), WatchRequest::Start(Key::new("size")), later);
        assert_eq!(wanted.key, Key::new("size"));
        assert_eq!(wanted.interval(later), WATCH_INTERVAL);
    }
}
