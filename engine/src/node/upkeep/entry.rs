//! The state of one record under upkeep, and when it is due.

use std::time::{Duration, Instant};

use super::{repair::Authorship, servers::ServerId};
use crate::dht::{Key, PeerId, Position};

/// The delay after the first failure. It doubles with each further one.
const MIN_BACKOFF: Duration = Duration::from_secs(2);
const MAX_BACKOFF: Duration = Duration::from_secs(5 * 60);

pub(super) struct Entry {
    pub(super) position: Position,
    pub(super) authorship: Authorship,
    /// When the record must be published with a new TTL. This is `None` unless this node is its publisher.
    pub(super) renew_at: Option<Instant>,
    pub(super) unsent: Option<Unsent>,
    /// The number of rounds in a row that have reached no peer.
    pub(super) failures: u32,
    /// How many of those rounds should have renewed the record.
    pub(super) failed_renewals: u32,
    /// The servers that need not be handed the value, because they hold it or have refused it.
    pub(super) informed: Vec<ServerId>,
    /// Those among them that have refused it.
    pub(super) refusers: Vec<ServerId>,
    /// Whether a peer that missed the record has responded again.
    pub(super) has_waiting_peer: bool,
}

/// The state of a record that has never reached a peer.
#[derive(Default)]
pub(super) struct Unsent {
    /// Whether the command that created it belongs to an earlier run.
    pub(super) is_restored: bool,
    /// The servers that are not sent the value again until it is due to be republished.
    pub(super) refused_by: Vec<PeerId>,
}

impl Entry {
    pub(super) fn new(key: &Key, authorship: Authorship, renew_at: Option<Instant>) -> Self {
        Self {
            position: key.position(),
            authorship,
            renew_at,
            unsent: None,
            failures: 0,
            failed_renewals: 0,
            informed: Vec::new(),
            refusers: Vec::new(),
            has_waiting_peer: false,
        }
    }

    pub(super) fn is_renewal_due(&self, now: Instant) -> bool {
        self.renew_at.is_some_and(|time| time <= now)
    }

    pub(super) fn inform(&mut self, servers: impl IntoIterator<Item = ServerId>) {
        for server in servers {
            if !self.informed.contains(&server) {
                self.informed.push(server);
            }
        }
    }

    /// Replaces what is known about the servers with the holders that a lookup has found.
    pub(super) fn set_holders(&mut self, holders: Vec<ServerId>) {
        self.informed = holders;
        self.refusers.clear();
    }

    pub(super) fn is_held_by(&self, server: ServerId) -> bool {
        self.informed.contains(&server) && !self.refusers.contains(&server)
    }

    /// Returns whether the next round may publish the value with a new TTL, which would make it look newest.
    pub(super) fn may_be_renewed(&self, now: Instant) -> bool {
        self.is_renewal_due(now) || matches!(self.authorship, Authorship::Restored(..) | Authorship::Displaced(_))
    }

    /// Counts a round that has reached no peer, and returns how long to wait before the next.
    pub(super) fn fail(&mut self) -> Duration {
        let backoff = MIN_BACKOFF.saturating_mul(2_u32.saturating_pow(self.failures));
        self.failures = self.failures.saturating_add(1);
        backoff.min(MAX_BACKOFF)
    }
}
