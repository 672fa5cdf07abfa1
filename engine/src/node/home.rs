//! Decides whom a node talks to while it is confined to this machine and a few local networks, its homes.
//!
//! [`Homes`] decides, and a [`Gate`] gives it the present links and the time. The transport asks the gate about every
//! connection, and kad about every referral.

mod network;
mod rule;

pub(super) use network::Label;
pub use network::SavedHomes;
pub(super) use rule::{AddedHome, Homes, Role, Ruling};

use std::{
    net::IpAddr,
    sync::Arc,
    time::{Duration, Instant},
};

use parking_lot::{Mutex, MutexGuard};
use tokio::{sync::Mutex as AsyncMutex, task::spawn_blocking, time::sleep};

use super::host::links;
use crate::dht::PeerId;

/// How long one reading of the links decides on new connections. No machine changes its network faster.
const MAX_READING_AGE: Duration = Duration::from_millis(200);
/// How often the links are read while a verdict has to wait.
const RETRY_INTERVAL: Duration = Duration::from_millis(50);
/// How long the system gets to report a link over which a connection has been made.
const CARRIER_WAIT: Duration = Duration::from_secs(2);

/// Applies the rule for one node. Clones share their state.
#[derive(Clone)]
pub(super) struct Gate {
    homes: Arc<Mutex<Homes>>,
    /// When the links were last read. It is held during a reading, so that many connections share one.
    read_at: Arc<AsyncMutex<Option<Instant>>>,
}

impl Gate {
    pub(super) fn new(saved: SavedHomes) -> Self {
        Self { homes: Arc::new(Mutex::new(Homes::new(saved))), read_at: Arc::default() }
    }

    /// Returns the rule, which judges by the last reading of the links.
    pub(super) fn lock(&self) -> MutexGuard<'_, Homes> {
        self.homes.lock()
    }

    /// Judges a new connection by the present links. The verdict is never [`Ruling::Wait`].
    pub(super) async fn admit(&self, peer: PeerId, ip: IpAddr) -> Ruling {
        // On Windows, a dead gateway delays every reading by seconds, which must not slow down lookups.
        let is_known = self.lock().knows(&peer);
        if is_known && self.lock().judge(&peer, ip) == Ruling::Admitted {
            return Ruling::Admitted;
        }
        self.read_links(MAX_READING_AGE).await;
        loop {
            let verdict = self.lock().admit(&peer, ip, Instant::now());
            if verdict != Ruling::Wait {
                return verdict;
            }
            self.read_links_again().await;
        }
    }

    /// Judges a connection whose handshake has shown that its link is up.
    pub(super) async fn admit_connected(&self, peer: PeerId, ip: IpAddr) -> Ruling {
        let deadline = Instant::now() + CARRIER_WAIT;
        loop {
            let verdict = self.admit(peer, ip).await;
            if verdict != Ruling::LinkDown || Instant::now() >= deadline {
                return verdict;
            }
            self.read_links_again().await;
        }
    }

    /// Returns whether an address is on none of this machine's links. It waits only if the last reading says so.
    pub(super) async fn is_outside(&self, ip: IpAddr) -> bool {
        let is_outside = || self.lock().judge_stranger(ip) == Ruling::Outside;
        if is_outside() {
            self.read_links(MAX_READING_AGE).await;
        }
        is_outside()
    }

    /// Reads the links until every gateway has responded, or has had its time.
    pub(super) async fn survey(self) {
        self.read_links(Duration::ZERO).await;
        while self.lock().is_settling() {
            sleep(MAX_READING_AGE).await;
            self.read_links(MAX_READING_AGE).await;
        }
    }

    pub(super) async fn read_links(&self, max_age: Duration) {
        let mut read_at = self.read_at.lock().await;
        if read_at.is_some_and(|time| time.elapsed() < max_age) {
            return;
        }
        let previous = self.lock().links();
        // A reading fails if the process is out of files, and the last one then stays in force.
        if let Ok(Some(reading)) = spawn_blocking(move || links::read(&previous)).await {
            let now = Instant::now();
            *read_at = Some(now);
            self.lock().on_reading(reading, now);
        }
    }

    async fn read_links_again(&self) {
        sleep(RETRY_INTERVAL).await;
        self.read_links(RETRY_INTERVAL).await;
    }
}
