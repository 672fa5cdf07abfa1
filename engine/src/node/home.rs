//! Decides whom a node talks to while it is confined to this machine and one local network, its home.
//!
//! The `rule` module decides. A [`Gate`] gives it the present links and the peers that the node knows. The transport
//! asks the gate about every connection, and kad about every referral.

mod rule;

pub use rule::Home;
pub(super) use rule::Verdict;

use std::{
    collections::{HashMap, HashSet},
    mem,
    net::IpAddr,
    sync::Arc,
    time::Duration,
};

use hashlink::LinkedHashSet;
use netdev::ipnet::IpNet;
use parking_lot::Mutex;
use tokio::{
    sync::Mutex as AsyncMutex,
    task::spawn_blocking,
    time::{Instant, sleep},
};

use super::host::{
    interfaces,
    links::{self, Link},
};
use crate::dht::PeerId;
use rule::{Location, Situation, Standing};

/// How long one reading of the links decides on new connections. No machine changes its network faster.
const MAX_READING_AGE: Duration = Duration::from_millis(200);
/// How long a gateway gets to show its MAC address.
const GATEWAY_WAIT: Duration = Duration::from_secs(2);
const HEAD_START: Duration = Duration::from_secs(1);
/// How often the links are read while a verdict has to wait.
const RETRY_INTERVAL: Duration = Duration::from_millis(50);
/// Every script has a new ID, so the peers that were heard least recently are forgotten.
const MAX_KNOWN_PEERS: usize = 4_096;

/// What has happened since the node last asked.
#[derive(Default)]
pub(super) struct News {
    /// Whether the links or the home are different, and with them perhaps a verdict.
    pub(super) has_changed: bool,
    /// Whether the node has left one home for another.
    pub(super) has_moved: bool,
    /// A caller that was refused as [`Verdict::Outside`].
    pub(super) outsider: Option<IpAddr>,
    /// The subnet of a link on which strangers are refused as [`Verdict::Away`].
    pub(super) foreign_subnet: Option<IpNet>,
}

#[derive(Default)]
struct State {
    links: Vec<Link>,
    read_at: Option<Instant>,
    /// Since when the link with this subnet has had no MAC address of a gateway.
    without_gateway_since: HashMap<IpNet, Instant>,
    /// When another machine first called or was dialed, since the addresses of this one have changed.
    first_call_at: Option<Instant>,
    home: Option<Home>,
    known: LinkedHashSet<PeerId>,
    /// The strangers that the user has dialed, until they turn out to be servers.
    invited: HashSet<PeerId>,
    news: News,
}

impl State {
    fn situation(&self) -> Situation<'_> {
        let is_head_start = self.first_call_at.is_none_or(|time| time.elapsed() < HEAD_START);
        Situation { links: &self.links, home: self.home, is_head_start }
    }

    fn locate(&self, ip: IpAddr) -> Location {
        let mut own = self.links.iter().flat_map(|link| &link.addresses);
        let is_own = own.any(|address| address.addr() == ip) || interfaces::has_address(ip);
        if is_own { Location::ThisMachine } else { Location::At(ip) }
    }

    fn judge(&self, peer: &PeerId, ip: IpAddr) -> Verdict {
        let is_known = self.known.contains(peer) || self.invited.contains(peer);
        self.situation().judge(self.locate(ip), if is_known { Standing::Known } else { Standing::Stranger })
    }

    fn judge_stranger(&self, location: Location) -> Verdict {
        self.situation().judge(location, Standing::Stranger)
    }

    /// Returns the link of another machine, or the link with the best route for this one.
    fn link_of(&self, location: Location) -> Option<&Link> {
        let links = self.links.iter().filter(|link| match location {
            Location::ThisMachine => true,
            Location::At(ip) => link.contains(ip),
        });
        links.max_by_key(|link| link.route)
    }

    fn set_links(&mut self, mut links: Vec<Link>) {
        let now = Instant::now();
        let earlier = mem::take(&mut self.without_gateway_since);
        for link in links.iter_mut().filter(|link| link.gateway.is_none()) {
            let since = earlier.get(&link.subnet()).copied().unwrap_or(now);
            self.without_gateway_since.insert(link.subnet(), since);
            link.is_settling = now - since < GATEWAY_WAIT;
        }

        self.news.has_changed |= links != self.links;
        self.links = links;
        self.read_at = Some(now);
        self.home = self.home.map(|home| home.update(&self.links));
        if self.judge_stranger(Location::ThisMachine) == Verdict::Away {
            self.news.foreign_subnet = self.link_of(Location::ThisMachine).map(Link::subnet);
        }
    }

    fn set_home(&mut self, home: Home) {
        // The peers of a former home would join it to the new one.
        if self.home.replace(home).is_some() {
            self.known.clear();
            self.news.has_moved = true;
            self.news.foreign_subnet = None;
        }
        self.news.has_changed = true;
    }

    /// Makes the link of another machine the home.
    fn settle_at(&mut self, location: Location) {
        if location != Location::ThisMachine
            && let Some(home) = self.link_of(location).map(Home::at)
        {
            self.set_home(home);
        }
    }

    fn remember(&mut self, peer: PeerId) {
        self.known.insert(peer);
        if self.known.len() > MAX_KNOWN_PEERS {
            self.known.pop_front();
        }
    }
}

/// Applies the rule for one node. Clones share their state.
#[derive(Clone)]
pub(super) struct Gate {
    state: Arc<Mutex<State>>,
    /// Held while the links are being read, so that many connections share one reading.
    reader: Arc<AsyncMutex<()>>,
}

impl Gate {
    pub(super) fn new(home: Option<Home>) -> Self {
        Self { state: Arc::new(Mutex::new(State { home, ..State::default() })), reader: Arc::default() }
    }

    pub(super) fn home(&self) -> Option<Home> {
        self.state.lock().home
    }

    pub(super) fn set_home(&self, home: Home) {
        self.state.lock().set_home(home);
    }

    pub(super) fn take_news(&self) -> News {
        mem::take(&mut self.state.lock().news)
    }

    /// Judges a peer by the last reading of the links.
    pub(super) fn judge(&self, peer: &PeerId, ip: IpAddr) -> Verdict {
        self.state.lock().judge(peer, ip)
    }

    /// Judges a peer that the node has never met, by the last reading of the links.
    pub(super) fn judge_stranger(&self, ip: IpAddr) -> Verdict {
        let state = self.state.lock();
        state.judge_stranger(state.locate(ip))
    }

    pub(super) fn knows(&self, peer: &PeerId) -> bool {
        self.state.lock().known.contains(peer)
    }

    /// Judges a new connection by the present links. The verdict is never [`Verdict::Wait`].
    pub(super) async fn admit(&self, peer: PeerId, ip: IpAddr) -> Verdict {
        // On Windows, a dead gateway delays every reading by seconds, which must not slow down lookups.
        if self.knows(&peer) && self.judge(&peer, ip) == Verdict::Admitted {
            return Verdict::Admitted;
        }
        let mut max_age = MAX_READING_AGE;
        loop {
            self.read_links(max_age).await;
            match self.try_admit(peer, ip) {
                Verdict::Wait => sleep(RETRY_INTERVAL).await,
                verdict => return verdict,
            }
            max_age = RETRY_INTERVAL;
        }
    }

    fn try_admit(&self, peer: PeerId, ip: IpAddr) -> Verdict {
        let mut state = self.state.lock();
        let location = state.locate(ip);
        if location != Location::ThisMachine {
            state.first_call_at.get_or_insert_with(Instant::now);
        }
        let verdict = state.judge(&peer, ip);
        if verdict == Verdict::Away {
            state.news.foreign_subnet = state.link_of(location).map(Link::subnet);
        }
        verdict
    }

    /// Returns whether an address is on none of this machine's links. It waits only if the last reading says so.
    pub(super) async fn is_outside(&self, ip: IpAddr) -> bool {
        if self.judge_stranger(ip) == Verdict::Outside {
            self.read_links(MAX_READING_AGE).await;
        }
        self.judge_stranger(ip) == Verdict::Outside
    }

    /// Reads the links until every gateway has responded, or has had its time.
    pub(super) async fn survey(self) {
        self.read_links(Duration::ZERO).await;
        while self.state.lock().links.iter().any(|link| link.is_settling) {
            sleep(MAX_READING_AGE).await;
            self.read_links(MAX_READING_AGE).await;
        }
    }

    async fn read_links(&self, max_age: Duration) {
        let _reader = self.reader.lock().await;
        let is_stale = self.state.lock().read_at.is_none_or(|time| time.elapsed() >= max_age);
        if !is_stale {
            return;
        }
        let previous = self.state.lock().links.clone();
        // A reading fails if the process is out of files, and the last one then stays in force.
        if let Ok(Some(links)) = spawn_blocking(move || links::read(&previous)).await {
            self.state.lock().set_links(links);
        }
    }

    /// Forgets what held only for the network that this machine may have left.
    pub(super) fn on_addresses_changed(&self) {
        let mut state = self.state.lock();
        state.invited.clear();
        state.first_call_at = None;
    }

    pub(super) fn on_outsider_refused(&self, ip: IpAddr) {
        self.state.lock().news.outsider = Some(ip);
    }

    /// Admits a peer that the user has dialed, on any link.
    pub(super) fn invite(&self, peer: PeerId) {
        let mut state = self.state.lock();
        if !state.known.contains(&peer) {
            state.invited.insert(peer);
        }
    }

    /// Admits a peer that a data directory has saved at its home, on any link.
    pub(super) fn remember(&self, peer: PeerId) {
        self.state.lock().remember(peer);
    }

    /// Handles a peer that uses or serves the DHT. The first one on another machine decides the home.
    pub(super) fn on_member(&self, peer: PeerId, ip: IpAddr) {
        let mut state = self.state.lock();
        if state.home.is_none() {
            let location = state.locate(ip);
            state.settle_at(location);
        }
        if state.judge(&peer, ip) == Verdict::Admitted {
            state.remember(peer);
        }
    }

    /// Handles a peer that serves the DHT. If it is a stranger that the user has dialed, its link becomes the home.
    pub(super) fn on_server(&self, peer: PeerId, ip: IpAddr) {
        let mut state = self.state.lock();
        if state.invited.remove(&peer) {
            let location = state.locate(ip);
            if state.judge_stranger(location) == Verdict::Away {
                state.settle_at(location);
            }
            state.remember(peer);
        }
        drop(state);
        self.on_member(peer, ip);
    }
}
