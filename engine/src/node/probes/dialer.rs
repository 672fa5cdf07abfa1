//! Connects clients to peers, directly or through a relay, and reports the result for each address.

use std::{collections::HashMap, sync::Arc, time::Duration};

use futures::{FutureExt as _, StreamExt as _, stream::FuturesUnordered};
use parking_lot::Mutex;
use tokio::{
    sync::{Mutex as AsyncMutex, Semaphore},
    time::{sleep, timeout},
};

use super::{
    client::{CircuitFailure, Client, ClientConfig, PingSupport, RETRY_DELAY},
    relay::RelayConnection,
    target::{QueryTarget, RelayRoute},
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

/// Connects to any number of peers. Those behind the same relay share one connection to it, because Kubo accepts only
/// eight from one IP address.
pub(in crate::node) struct Dialer {
    config: ClientConfig,
    ping_support: PingSupport,
    /// The timeout for the direct addresses, and separately for each relay.
    timeout: Duration,
    relays: Mutex<HashMap<RelayRoute, Arc<SharedRelay>>>,
}

/// The result of [`Dialer::connect`].
pub(in crate::node) struct DialOutcome {
    pub(in crate::node) client: Result<Client, Failure>,
    pub(in crate::node) addresses: Vec<AddressReport>,
}

struct SharedRelay {
    circuits: Semaphore,
    /// This is `None` until the relay has been dialed.
    dial: AsyncMutex<Option<RelayDial>>,
}

#[derive(Clone)]
struct RelayDial {
    connection: Result<Arc<RelayConnection>, Failure>,
    /// The result for each of the relay's own addresses.
    addresses: Vec<AddressReport>,
}

impl Dialer {
    pub(in crate::node) fn new(config: ClientConfig, ping_support: PingSupport, timeout: Duration) -> Self {
        let timeout = config.dial_timeout(timeout);
        Self { config, ping_support, timeout, relays: Mutex::default() }
    }

    pub(in crate::node) async fn connect(&self, target: &QueryTarget) -> DialOutcome {
        let log = DialLog::new(target.initial_reports());
        let client = self.connect_first(target, &log).await;
        let addresses = log.finish();
        DialOutcome { client: client.map_err(|failure| relay_failure(&addresses).unwrap_or(failure)), addresses }
    }

    /// Returns the first connection that any route yields.
    async fn connect_first(&self, target: &QueryTarget, log: &DialLog) -> Result<Client, Failure> {
        let mut direct = self.connect_directly(target, log).boxed();
        let Some(peer) = target.peer.filter(|_| !target.relays.is_empty()) else { return direct.await };

        let mut failures = Vec::new();
        let mut attempts = FuturesUnordered::new();
        match timeout(DIRECT_HEAD_START, &mut direct).await {
            Ok(Ok(client)) => return Ok(client),
            Ok(Err(failure)) => failures.push(failure),
            Err(_elapsed) => attempts.push(direct),
        }
        for route in &target.relays {
            attempts.push(self.connect_through(route, peer, log).boxed());
        }

        while let Some(result) = attempts.next().await {
            match result {
                Ok(client) => return Ok(client),
                Err(failure) => failures.push(failure),
            }
        }
        Err(failures.into_iter().max_by_key(was_dialed).unwrap_or(Failure::NoAddress))
    }

    async fn connect_directly(&self, target: &QueryTarget, log: &DialLog) -> Result<Client, Failure> {
        if target.addresses.is_empty() {
            return Err(target.skip_reason());
        }
        let result = Client::connect(&self.config, target, self.ping_support, self.timeout, log).await;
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

            let dial = Client::connect_through(&self.config, &relay, address.clone(), peer, self.ping_support);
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
            || Arc::new(SharedRelay { circuits: Semaphore::new(MAX_CIRCUITS), dial: AsyncMutex::new(None) });
        Arc::clone(self.relays.lock().entry(route.clone()).or_insert_with(new_relay))
    }

    /// Returns the connection to a relay, and dials it if necessary. Records the results of its addresses in `log`.
    async fn relay_connection(
        &self,
        route: &RelayRoute,
        shared: &SharedRelay,
        log: &DialLog,
    ) -> Result<Arc<RelayConnection>, Failure> {
        let mut slot = shared.dial.lock().await;
        let reusable = slot.clone().filter(|dial| !dial.connection.as_ref().is_ok_and(|relay| relay.is_clogged()));
        let dial = match reusable {
            Some(dial) => dial,
            None => self.dial_relay(route).await,
        };
        *slot = Some(dial.clone());

        for AddressReport { address, status, failure } in dial.addresses {
            let status = if status == DialStatus::Failed { DialStatus::RelayUnreachable } else { status };
            log.record(AddressReport { address: route.circuit_address(&address), status, failure });
        }
        dial.connection
    }

    /// Dials a relay, and tries once more if it resets the connection.
    async fn dial_relay(&self, route: &RelayRoute) -> RelayDial {
        let log = DialLog::default();
        let mut result = self.open_relay(route, &log).await;
        if matches!(result, Err(Failure::ClosedThere)) {
            sleep(RETRY_DELAY).await;
            result = self.open_relay(route, &log).await;
        }
        if result.is_err() {
            log.time_out(&route.addresses.iter().cloned().collect::<Vec<_>>());
        }
        RelayDial { connection: result.map(Arc::new), addresses: log.finish() }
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

    if let Some(failure) = find(DialStatus::Failed).and_then(|report| report.failure.clone()) {
        return Some(failure);
    }
    let report = find(DialStatus::NoReservation).or_else(|| find(DialStatus::RelayUnreachable))?;
    Some(Failure::Other(report.describe_result()))
}
