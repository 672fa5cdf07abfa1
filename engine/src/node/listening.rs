//! Where a node listens. At boot, a machine may get its addresses later than the node starts.

use std::time::Duration;

use libp2p::multiaddr::Protocol;
use tokio::time::Instant;

use super::{CannotListen, Error, Node, translate, transport};
use crate::dht::{Multiaddr, Warning};

/// How often an address is tried that this machine does not have yet.
const RETRY_INTERVAL: Duration = Duration::from_secs(1);

/// Addresses that this machine does not have yet.
#[derive(Default)]
pub(super) struct Awaited {
    addresses: Vec<Multiaddr>,
    /// When they are tried again; none if there are none.
    pub(super) due: Option<Instant>,
}

impl Awaited {
    fn of(addresses: Vec<Multiaddr>) -> Self {
        Self { due: (!addresses.is_empty()).then(|| Instant::now() + RETRY_INTERVAL), addresses }
    }
}

impl Node {
    /// Listens at all addresses of the configuration.
    pub(super) fn listen(&mut self) -> Result<(), Error> {
        let mut awaited = self.listen_on(self.config.listen.clone())?;
        awaited.retain(|address| !self.config.listen.contains(&any_of(address))); // it listens there already
        for address in &awaited {
            let (address, any) = (address.to_string(), any_of(address).to_string());
            self.warn(Warning::AddressMissing { address, any });
        }
        self.awaited = Awaited::of(awaited);
        Ok(())
    }

    /// Tries the addresses again that this machine did not have. If one cannot be used, the node runs on without it.
    pub(super) fn listen_again(&mut self) {
        let mut left = Vec::new();
        for address in std::mem::take(&mut self.awaited.addresses) {
            match self.listen_on(vec![address]) {
                Ok(awaited) => left.extend(awaited),
                Err(error) => self.warn(Warning::Recorded(error.to_string())),
            }
        }
        self.awaited = Awaited::of(left);
    }

    /// Listens at these addresses. Returns those that this machine does not have yet, if the node waits for them.
    fn listen_on(&mut self, addresses: Vec<Multiaddr>) -> Result<Vec<Multiaddr>, Error> {
        if let Some(address) = addresses.iter().find(|address| transport::is_taken(address)) {
            return Err(Error::Listen { address: address.clone(), reason: CannotListen::Taken });
        }
        let is_awaited = |address: &Multiaddr| self.config.policy.awaits_addresses && transport::is_absent(address);
        let (awaited, present): (Vec<_>, Vec<_>) = addresses.into_iter().partition(is_awaited);
        for address in present {
            let listening = self.swarm.listen_on(address.clone());
            listening.map_err(|error| Error::Listen { reason: translate::listen_error(&error), address })?;
        }
        Ok(awaited)
    }

    /// Warns if no listener has an address.
    pub(super) fn check_listeners(&mut self) {
        self.is_about_to_listen = false;
        if self.swarm.listeners().next().is_none() && self.awaited.addresses.is_empty() {
            self.warn(Warning::NoInterface);
        }
    }
}

/// Returns the address with which a node listens on all addresses of the machine, at the same port.
fn any_of(address: &Multiaddr) -> Multiaddr {
    let any = address.iter().map(|part| match part {
        Protocol::Ip4(_) => Protocol::Ip4([0, 0, 0, 0].into()),
        Protocol::Ip6(_) => Protocol::Ip6([0; 8].into()),
        part => part,
    });
    any.collect()
}
