//! Follows a link from one reading to the next.

use std::time::{Duration, Instant};

use super::Ruling;
use crate::node::{
    home::network::{Home, Recognition},
    host::links::{Link, Router},
};

/// How long a router gets to show its MAC address.
const ROUTER_WAIT: Duration = Duration::from_secs(2);

/// A link, and what the readings have shown since it came up.
pub(super) struct PresentLink {
    /// While its router cannot be read, this has the last one that could.
    pub(super) link: Link,
    /// When it came up or got another router. What a peer has said before that may be about another network.
    pub(super) changed_at: Instant,
    unreadable_since: Option<Instant>,
    /// Whether its router has been unreadable so briefly that it may yet respond.
    pub(super) is_settling: bool,
    pub(super) was_home: bool,
}

impl PresentLink {
    /// Continues the history of one of the `earlier` links if it has stayed up, with the same address.
    pub(super) fn follow(mut link: Link, earlier: &[Self], homes: &[Home], now: Instant) -> Self {
        let earlier = earlier.iter().find(|earlier| earlier.link.addresses[0] == link.addresses[0]);
        let last_digest = earlier.and_then(|earlier| earlier.link.router.digest());
        let digest = link.router.digest();
        let has_new_router = last_digest.zip(digest).is_some_and(|(last, present)| last != present);
        let unreadable_since = earlier.and_then(|earlier| earlier.unreadable_since).unwrap_or(now);
        link.router = digest.or(last_digest).map_or(link.router, Router::Known);
        Self {
            link,
            changed_at: earlier.filter(|_| !has_new_router).map_or(now, |earlier| earlier.changed_at),
            unreadable_since: digest.is_none().then_some(unreadable_since),
            is_settling: digest.is_none() && now < unreadable_since + ROUTER_WAIT,
            was_home: earlier.is_some_and(|earlier| earlier.was_home || homes.iter().any(|home| earlier.is(*home))),
        }
    }

    pub(super) fn judge(&self, home: Home) -> Ruling {
        match home.recognize(&self.link) {
            Recognition::ByRouter(_) if self.is_settling => Ruling::Wait,
            Recognition::Certain(true) | Recognition::ByRouter(true) => Ruling::Admitted,
            Recognition::Certain(false) | Recognition::ByRouter(false) => Ruling::Away,
        }
    }

    /// Returns whether this is a home, or was until its router fell silent a moment ago.
    pub(super) fn is(&self, home: Home) -> bool {
        let has_its_router = home.digest().is_some() && home.recognize(&self.link) == Recognition::ByRouter(true);
        has_its_router || self.judge(home) == Ruling::Admitted
    }
}
