//! Connects clients to peers, directly or through a relay, and reports the result for each address.

use std::{collections::HashMap, sync::Arc, time::Duration};

use futures::{
    FutureExt as _,
    future::{self, Either},
};
use parking_lot::Mutex;
use tokio::{
    sync::{Mutex as AsyncMutex, Semaphore},
    time::{sleep, timeout},
};

use super::{
    client::{CircuitFailure, Client, ClientConfig, RETRY_DELAY},
    relay::RelayConnection,
    search::{PeerSearch, SearchError, SearchReport},
    target::{DialRoutes, RelayRoute, skip_reason},
};
use crate::{
    dht::{Circuit, Failure, PeerId},
    event::{AddressReport, DialStatus, was_dialed},
    node::{
        timing::lenient_timeout,
        transport::{CircuitError, DialLog},
    },
};

/// The head start that direct addresses get over relays, which is the same as in go-libp2p.
const DIRECT_HEAD_START: Duration = Duration::from_millis(500);
/// The least time allowed for a circuit, whose handshake takes a detour.
const MIN_CIRCUIT_TIMEOUT: Duration = Duration::from_secs(10);
/// The limit on concurrent circuits per relay. rust-libp2p's relay allows no more for one peer.
const MAX_CIRCUITS: usize = 4;
/// How often a circuit is requested from a busy relay, which may still count circuits that have just closed.
const MAX_CIRCUIT_ATTEMPTS: usize = 3;
/// The pauses before redialing a relay that has reset the connection. After a burst, Kubo accepts one connection from an
/// IP address every five seconds.
const RELAY_RETRY_DELAYS: [Duration; 2] = [RETRY_DELAY, Duration::from_secs(5)];

/// Connects to any number of peers. Those behind the same relay share one connection to it, because Kubo accepts only
/// eight from one IP address.
pub(in crate::node) struct Dialer {
    config: ClientConfig,
    /// The timeout for the direct addresses, and separately for each relay.
    timeout: Duration,
    relays: Mutex<HashMap<PeerId, Arc<SharedRelay>>>,
}

/// The result of connecting to a peer.
pub(in crate::node) struct DialOutcome {
    /// The error is that of the direct addresses, unless none was dialed.
    pub(in crate::node) client: Result<Client, Failure>,
    /// Why the peer could not be reached through a relay, if one was tried.
    pub(in crate::node) relay_failure: Option<Failure>,
    pub(in crate::node) addresses: Vec<AddressReport>,
    pub(in crate::node) search_report: SearchReport,
}

impl DialOutcome {
    fn new(client: Result<Client, Failure>, log: DialLog, search_report: SearchReport) -> Self {
        let addresses = log.finish();
        let relay_failure = if client.is_err() { relay_failure(&addresses) } else { None };
        let client = match (client, &relay_failure) {
            (Err(failure), Some(relay_failure)) if !was_dialed(&failure) => Err(relay_failure.clone()),
            (client, _) => client,
        };
        Self { client, relay_failure, addresses, search_report }
    }
}

struct SharedRelay {
    circuits: Semaphore,
    /// The dials so far. Peers may list different addresses for the same relay.
    dials: AsyncMutex<Vec<RelayDial>>,
}

#[derive(Clone)]
struct RelayDial {
    route: RelayRoute,
    connection: Result<Arc<RelayConnection>, Failure>,
    /// The result for each of the relay's own addresses.
    addresses: Vec<AddressReport>,
}

impl RelayDial {
    /// Returns whether this dial makes another one for `route` unnecessary.
    fn covers(&self, route: &RelayRoute) -> bool {
        match &self.connection {
            Ok(relay) => route.addresses.contains(&relay.address) && !relay.is_clogged(),
            Err(_) => route.addresses.is_subset(&self.route.addresses),
        }
    }
}

impl Dialer {
    pub(in crate::node) fn new(config: ClientConfig, timeout: Duration) -> Self {
        let timeout = config.dial_timeout(timeout);
        Self { config, timeout, relays: Mutex::default() }
    }

    /// Connects to a peer at the given addresses.
    pub(super) async fn connect(&self, target: &DialRoutes) -> DialOutcome {
        let log = DialLog::new(target.initial_reports());
        let client = self.connect_first(target, &log).await;
        DialOutcome::new(client, log, SearchReport::default())
    }

    /// Connects to a peer at any address that can be found.
    pub(in crate::node) async fn search(&self, search: &PeerSearch) -> DialOutcome {
        let log = DialLog::default();
        let attempt = |target: DialRoutes| {
            let log = &log;
            async move { self.connect_first(&target, log).await }
        };
        let (result, search_report) = search.run(&log, attempt).await;
        let client =
            result.map_err(|(SearchError::AttemptFailed(failure) | SearchError::NothingToDial(failure))| failure);
        DialOutcome::new(client, log, search_report)
    }

    /// Returns the first connection that any route yields, or else the failure of the direct addresses.
    async fn connect_first(&self, target: &DialRoutes, log: &DialLog) -> Result<Client, Failure> {
        let mut direct = self.connect_directly(target, log).boxed();
        let peer = match target.peer {
            Some(peer) if !target.relays.is_empty() => peer,
            _ => return direct.await,
        };

        let early_result = timeout(DIRECT_HEAD_START, &mut direct).await;
        if let Ok(result) = early_result {
            if result.is_ok() {
                return result;
            }
            direct = future::ready(result).boxed();
        }

        let relayed =
            future::select_ok(target.relays.iter().map(|route| self.connect_through(route, peer, log).boxed()));
        match future::select(direct, relayed).await {
            Either::Left((Ok(client), _)) | Either::Right((Ok((client, _)), _)) => Ok(client),
            Either::Left((Err(failure), relayed)) => relayed
                .await
                .map(|(client, _)| client)
                .map_err(|other| if target.addresses.is_empty() && !was_dialed(&other) { other } else { failure }),
            Either::Right((Err(_), direct)) => direct.await,
        }
    }

    async fn connect_directly(&self, target: &DialRoutes, log: &DialLog) -> Result<Client, Failure> {
        if target.addresses.is_empty() {
            return Err(skip_reason(&target.skipped));
        }
        let result = Client::connect(&self.config, target, self.timeout, log).await;
        if result.is_err() {
            log.time_out(&target.addresses);
        }
        result
    }

    async fn connect_through(&self, route: &RelayRoute, peer: PeerId, log: &DialLog) -> Result<Client, Failure> {
        let shared = self.shared_relay(route);
        let _permit = shared.circuits.acquire().await;
        let circuit_timeout = self.timeout.max(MIN_CIRCUIT_TIMEOUT);

        let mut attempt = 1;
        loop {
            let relay = self.relay_connection(route, &shared, log).await?;
            let address = route.circuit_address(&relay.address);
            log.record(AddressReport::new(address.clone(), DialStatus::Pending));

            let dial = Client::connect_through(&self.config, &relay, address.clone(), peer);
            let failure = match lenient_timeout(circuit_timeout, dial).await {
                Some(Ok(client)) => {
                    log.record(AddressReport::new(address, DialStatus::Reached));
                    return Ok(client);
                }
                Some(Err(CircuitFailure::Relay(CircuitError::Busy | CircuitError::Interrupted)))
                    if attempt < MAX_CIRCUIT_ATTEMPTS =>
                {
                    attempt += 1;
                    sleep(RETRY_DELAY).await;
                    continue;
                }
                Some(Err(CircuitFailure::Relay(error @ CircuitError::NoReservation))) => {
                    log.record(AddressReport::new(address, DialStatus::NoReservation));
                    return Err(Failure::Other(error.to_string()));
                }
                Some(Err(CircuitFailure::Relay(error @ CircuitError::Busy))) => {
                    log.record(AddressReport::new(address, DialStatus::RelayBusy));
                    return Err(Failure::Other(error.to_string()));
                }
                Some(Err(CircuitFailure::Relay(error))) => Failure::Other(error.to_string()),
                Some(Err(CircuitFailure::Peer(failure))) => failure,
                None => {
                    relay.mark_as_clogged();
                    Failure::TimedOut
                }
            };
            log.record(AddressReport::from_failure(address, failure.clone()));
            return Err(failure);
        }
    }

    fn shared_relay(&self, route: &RelayRoute) -> Arc<SharedRelay> {
        let new_relay =
            || Arc::new(SharedRelay { circuits: Semaphore::new(MAX_CIRCUITS), dials: AsyncMutex::default() });
        Arc::clone(self.relays.lock().entry(route.relay).or_insert_with(new_relay))
    }

    /// Returns the connection to a relay, and dials it if necessary. Records the results of its addresses in `log`.
    async fn relay_connection(
        &self,
        route: &RelayRoute,
        shared: &SharedRelay,
        log: &DialLog,
    ) -> Result<Arc<RelayConnection>, Failure> {
        let mut dials = shared.dials.lock().await;
        let dial = if let Some(dial) = dials.iter().find(|dial| dial.covers(route)) {
            dial.clone()
        } else {
            dials.retain(|dial| !dial.connection.as_ref().is_ok_and(|relay| relay.is_clogged()));
            let dial = self.dial_relay(route).await;
            dials.push(dial.clone());
            dial
        };

        let reports = dial.addresses.into_iter().filter(|report| route.addresses.contains(&report.address));
        for AddressReport { address, status, failure } in reports {
            let status = match (status, &dial.connection) {
                (DialStatus::Failed, Err(Failure::ClosedThere)) => DialStatus::RelayBusy,
                (DialStatus::Failed, _) => DialStatus::RelayUnreachable,
                _ => status,
            };
            log.record(AddressReport { address: route.circuit_address(&address), status, failure });
        }
        dial.connection
    }

    /// Dials a relay, and tries again if it resets the connection.
    async fn dial_relay(&self, route: &RelayRoute) -> RelayDial {
        let log = DialLog::default();
        let mut result = self.open_relay(route, &log).await;
        for delay in RELAY_RETRY_DELAYS {
            if matches!(result, Err(Failure::ClosedThere)) {
                sleep(delay).await;
                result = self.open_relay(route, &log).await;
            }
        }
        if result.is_err() {
            log.time_out(&route.addresses.iter().cloned().collect::<Vec<_>>());
        }
        RelayDial { route: route.clone(), connection: result.map(Arc::new), addresses: log.finish() }
    }

    async fn open_relay(&self, route: &RelayRoute, log: &DialLog) -> Result<RelayConnection, Failure> {
        let transport = log.wrap(self.config.shared_transport()?);
        let open = RelayConnection::open(transport, &self.config.identity, &self.config.security, route);
        lenient_timeout(self.timeout, open).await.unwrap_or(Err(Failure::TimedOut))
    }
}

/// Returns the most telling failure among the relay addresses, if any was tried.
///
/// It matters more than those of the direct addresses, which are expected to fail for a peer that needs a relay.
fn relay_failure(addresses: &[AddressReport]) -> Option<Failure> {
    let circuits = || addresses.iter().filter(|report| Circuit::from_address(&report.address).is_some());
    let find = |status| circuits().filter(|report| report.status == status).min_by_key(|report| &report.failure);

    let statuses = [DialStatus::RelayBusy, DialStatus::Failed, DialStatus::NoReservation, DialStatus::RelayUnreachable];
    let report = statuses.into_iter().find_map(find)?;
    Some(match (report.status, &report.failure) {
        (DialStatus::Failed, Some(failure)) => failure.clone(),
        _ => Failure::Other(report.describe_result()),
    })
}
