//! Starts the listeners. A node that is started at boot may have to wait until the machine is assigned its addresses.

use std::{
    net::{Ipv4Addr, Ipv6Addr},
    time::Duration,
};

use libp2p::multiaddr::Protocol;
use tokio::time::Instant;

use super::{Error, ListenFailure, Node, swarm_events, transport};
use crate::dht::{Multiaddr, Warning};

/// How often the node retries listening on a missing address.
const RETRY_INTERVAL: Duration = Duration::from_secs(1);

/// Listen addresses that are not assigned to this machine yet.
#[derive(Default)]
pub(super) struct MissingAddresses {
    addresses: Vec<Multiaddr>,
    /// The time of the next attempt, or `None` if no address is missing.
    pub(super) retry_at: Option<Instant>,
}

impl MissingAddresses {
    fn new(addresses: Vec<Multiaddr>) -> Self {
        let retry_at = if addresses.is_empty() { None } else { Some(Instant::now() + RETRY_INTERVAL) };
        Self { addresses, retry_at }
    }
}

impl Node {
    /// Starts listening on all configured addresses.
    pub(super) fn listen(&mut self) -> Result<(), Error> {
        let mut missing = self.listen_on(self.config.listen.clone())?;
        // There is no need to wait for an address that a wildcard listener already covers.
        missing.retain(|address| !self.config.listen.contains(&to_wildcard(address)));

        for address in &missing {
            self.warn(Warning::AddressMissing { address: address.to_string(), any: to_wildcard(address).to_string() });
        }
        self.missing_addresses = MissingAddresses::new(missing);
        Ok(())
    }

    /// Retries the missing addresses. An address that fails for any other reason is dropped with a warning.
    pub(super) fn retry_missing_addresses(&mut self) {
        let mut still_missing = Vec::new();
        for address in std::mem::take(&mut self.missing_addresses.addresses) {
            match self.listen_on(vec![address]) {
                Ok(missing) => still_missing.extend(missing),
                Err(error) => self.warn(Warning::Recorded(error.to_string())),
            }
        }
        self.missing_addresses = MissingAddresses::new(still_missing);
    }

    /// Starts listening on `addresses`. If the policy allows waiting, missing addresses are skipped and returned.
    fn listen_on(&mut self, addresses: Vec<Multiaddr>) -> Result<Vec<Multiaddr>, Error> {
        if let Some(address) = addresses.iter().find(|address| transport::is_port_in_use(address)) {
            return Err(Error::Listen { address: address.clone(), reason: ListenFailure::PortInUse });
        }

        let is_missing =
            |address: &Multiaddr| self.config.policy.awaits_addresses && transport::is_ip_unavailable(address);
        let (missing, present): (Vec<_>, Vec<_>) = addresses.into_iter().partition(is_missing);
        for address in present {
            self.swarm
                .listen_on(address.clone())
                .map_err(|error| Error::Listen { reason: swarm_events::listen_error(&error), address })?;
        }
        Ok(missing)
    }

    /// Warns if no listener has an address.
    pub(super) fn check_listeners(&mut self) {
        self.is_listener_check_pending = false;
        if self.swarm.listeners().next().is_none() && self.missing_addresses.addresses.is_empty() {
            self.warn(Warning::NoInterface);
        }
    }
}

/// Replaces the IP address in `address` with the unspecified address, and keeps the port.
fn to_wildcard(address: &Multiaddr) -> Multiaddr {
    address
        .iter()
        .map(|protocol| match protocol {
            Protocol::Ip4(_) => Protocol::Ip4(Ipv4Addr::UNSPECIFIED),
            Protocol::Ip6(_) => Protocol::Ip6(Ipv6Addr::UNSPECIFIED),
            other => other,
        })
        .collect()
}
