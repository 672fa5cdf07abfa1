//! The listeners of a node, and the network interfaces that they depend on.
//!
//! A node that is started at boot may have to wait until the machine is assigned its addresses.

mod addresses;
mod lan_address;
mod monitor;

pub(super) use addresses::{
    covers_ip, has_reached_itself, is_own_address, listens_on_ip, report_expired_addresses, report_new_address,
    update_external_addresses,
};
pub use lan_address::lan_address;
pub(super) use monitor::InterfaceChange;

use std::{
    collections::BTreeSet,
    io,
    net::{IpAddr, Ipv4Addr, Ipv6Addr},
    time::Duration,
};

use kadscope_tap::reason;
use libp2p::{TransportError, multiaddr::Protocol};
use tokio::time::Instant;

use super::{
    Config, Error, ListenFailure,
    context::Context,
    host::interfaces,
    timing::{await_if_some, sleep_until_some},
    transport,
};
use crate::{
    dht::{Failure, Multiaddr, leads_to_other_machines, plain_error_message},
    event::{Event, Warning},
};
use monitor::InterfaceMonitor;

/// How often the node retries listening on a missing address.
const RETRY_INTERVAL: Duration = Duration::from_secs(1);
/// The minimum time between two warnings that the open file limit has been reached.
const FILE_SHORTAGE_WARNING_INTERVAL: Duration = Duration::from_hours(1);

/// The state of a node's listeners.
pub(super) struct Listeners {
    /// This is `None` if the node does not monitor the network interfaces.
    interfaces: Option<InterfaceMonitor>,
    missing_addresses: MissingAddresses,
    /// Whether the node has yet to check that its listeners have obtained an address.
    is_check_pending: bool,
    last_file_shortage_warning: Option<Instant>,
    reported_lan_address: Option<IpAddr>,
    /// This machine's address on the link where it first met a peer.
    address_beside_peers: Option<IpAddr>,
}

/// A reason to call [`Listeners::on_event`].
pub(super) enum ListenersEvent {
    InterfacesChanged(Vec<InterfaceChange>),
    RetryDue,
}

/// Listen addresses that are not assigned to this machine yet.
#[derive(Default)]
struct MissingAddresses {
    addresses: Vec<Multiaddr>,
    /// The time of the next attempt, or `None` if no address is missing.
    retry_at: Option<Instant>,
}

impl MissingAddresses {
    fn new(addresses: Vec<Multiaddr>) -> Self {
        let retry_at = if addresses.is_empty() { None } else { Some(Instant::now() + RETRY_INTERVAL) };
        Self { addresses, retry_at }
    }
}

impl Listeners {
    pub(super) fn new(config: &Config) -> Self {
        let listens_on_ip = config.listen.iter().any(|address| !transport::is_memory(address));
        let uses_network = listens_on_ip || config.listen.is_empty();
        let interfaces =
            if config.policy.recovers_connections && uses_network { InterfaceMonitor::new() } else { None };
        Self {
            interfaces,
            missing_addresses: MissingAddresses::default(),
            is_check_pending: listens_on_ip,
            last_file_shortage_warning: None,
            reported_lan_address: None,
            address_beside_peers: None,
        }
    }

    /// Waits until the interfaces change or a retry is due. This method is cancel safe.
    pub(super) async fn next_event(&mut self) -> ListenersEvent {
        tokio::select! {
            changes = await_if_some(self.interfaces.as_mut().map(InterfaceMonitor::next_changes)) => {
                ListenersEvent::InterfacesChanged(changes)
            }
            () = sleep_until_some(self.missing_addresses.retry_at) => ListenersEvent::RetryDue,
        }
    }

    /// Handles an event. Returns the changes to this machine's addresses, if any, because they also affect connections.
    pub(super) fn on_event(&mut self, ctx: &mut Context, event: ListenersEvent) -> Option<Vec<InterfaceChange>> {
        match event {
            ListenersEvent::InterfacesChanged(changes) => {
                for change in &changes {
                    report_interface_change(ctx, change);
                    self.address_beside_peers.take_if(|address| *address == change.address);
                }
                self.report_lan_address(ctx);
                Some(changes)
            }
            ListenersEvent::RetryDue => {
                self.retry_missing_addresses(ctx);
                None
            }
        }
    }

    pub(super) fn on_peer_connected(&mut self, ctx: &mut Context, peer: IpAddr) {
        if let IpAddr::V4(peer) = peer
            && self.reported_lan_address.is_some()
            && self.address_beside_peers.is_none()
        {
            self.address_beside_peers = lan_address::address_beside(peer);
            if self.address_beside_peers.is_some() {
                self.report_lan_address(ctx);
            }
        }
    }

    /// Says which address is best if there is a choice. A viewer cannot tell, because it may run on another machine.
    pub(super) fn report_lan_address(&mut self, ctx: &mut Context) {
        let is_candidate = |ip: &IpAddr| ip.is_ipv4() && leads_to_other_machines(*ip);
        let ips: BTreeSet<IpAddr> =
            ctx.swarm.listeners().filter_map(transport::ip_address).filter(is_candidate).collect();
        if ips.len() > 1
            && let Some(address) = self.address_beside_peers.or_else(lan_address)
            && self.reported_lan_address.replace(address) != Some(address)
        {
            ctx.emit(Event::LanAddress { address });
        }
    }

    /// Returns whether [`Self::check`] has yet to run.
    pub(super) fn is_check_pending(&self) -> bool {
        self.is_check_pending
    }

    /// Returns whether this machine is known to have `ip`, or to have had it a few minutes ago.
    pub(super) fn is_local_ip(&self, ip: IpAddr) -> bool {
        self.interfaces.as_ref().is_some_and(|interfaces| interfaces.has_or_had(ip))
    }

    /// Returns whether it is known that no IPv4 interface has a carrier, apart from loopback.
    pub(super) fn lacks_ipv4_network(&self) -> bool {
        self.interfaces.as_ref().is_some_and(|interfaces| !interfaces.has_ipv4())
    }

    /// Returns whether the peer at `addresses` is on another machine while all local interfaces are down. A dial would
    /// fail, and kad would drop the addresses as a result.
    ///
    /// Sharing one address with this machine proves nothing, because every machine with Docker has 172.17.0.1.
    pub(super) fn is_unreachable_offline(&self, addresses: &[Multiaddr]) -> bool {
        let needs_no_network = |address: &Multiaddr| transport::is_loopback(address) || transport::is_memory(address);
        let is_here = |address: &Multiaddr| transport::ip_address(address).is_some_and(interfaces::has_address);
        let is_offline = self.interfaces.as_ref().is_some_and(InterfaceMonitor::is_offline);
        is_offline && !addresses.iter().any(needs_no_network) && !addresses.iter().all(is_here)
    }

    /// Starts listening on all configured addresses.
    pub(super) fn listen(&mut self, ctx: &mut Context) -> Result<(), Error> {
        let addresses = ctx.config.listen.clone();
        let mut missing = listen_on(ctx, addresses)?;
        // There is no need to wait for an address that a wildcard listener already covers.
        missing.retain(|address| !ctx.config.listen.contains(&to_wildcard(address)));

        for address in &missing {
            ctx.warn(Warning::AddressMissing { address: address.to_string(), any: to_wildcard(address).to_string() });
        }
        self.missing_addresses = MissingAddresses::new(missing);
        Ok(())
    }

    /// Retries the missing addresses. An address that fails for any other reason is dropped with a warning.
    fn retry_missing_addresses(&mut self, ctx: &mut Context) {
        let mut still_missing = Vec::new();
        for address in std::mem::take(&mut self.missing_addresses.addresses) {
            match listen_on(ctx, vec![address]) {
                Ok(missing) => still_missing.extend(missing),
                Err(error) => ctx.warn(Warning::Recorded(error.to_string())),
            }
        }
        self.missing_addresses = MissingAddresses::new(still_missing);
    }

    /// Reports a listener error. At the open file limit, every attempt to accept a connection fails, so that error is
    /// reported at most once per hour.
    pub(super) fn on_listener_error(&mut self, ctx: &mut Context, error: &io::Error) {
        let reason = match reason::from_error_chain(error) {
            failure @ Failure::OpenFiles(_) => {
                if self.last_file_shortage_warning.is_some_and(|last| last.elapsed() < FILE_SHORTAGE_WARNING_INTERVAL) {
                    return;
                }
                self.last_file_shortage_warning = Some(Instant::now());
                failure.to_string()
            }
            _ => plain_error_message(error),
        };
        ctx.warn(Warning::ListenerFailed(reason));
    }

    /// Warns if no listener has an address.
    pub(super) fn check(&mut self, ctx: &mut Context) {
        self.is_check_pending = false;
        if ctx.swarm.listeners().next().is_none() && self.missing_addresses.addresses.is_empty() {
            ctx.warn(Warning::NoInterface);
        }
    }
}

/// Starts listening on `addresses`. If the policy allows waiting, missing addresses are skipped and returned.
fn listen_on(ctx: &mut Context, addresses: Vec<Multiaddr>) -> Result<Vec<Multiaddr>, Error> {
    let mut missing = Vec::new();
    let mut present = Vec::new();
    // Bind only once per address, because the machine could be assigned it between two checks.
    for address in addresses {
        match transport::bind_error(&address) {
            // libp2p would silently share a TCP port with other programs of the same user, and each would receive some
            // of the connections.
            Some(io::ErrorKind::AddrInUse) => return Err(Error::Listen { address, reason: ListenFailure::PortInUse }),
            Some(io::ErrorKind::AddrNotAvailable) => missing.push(address),
            _ => present.push(address),
        }
    }
    if let Some(address) = missing.first()
        && !ctx.config.policy.awaits_addresses
    {
        let reason = ListenFailure::MissingAddress { any: to_wildcard(address) };
        return Err(Error::Listen { address: address.clone(), reason });
    }
    for address in present {
        ctx.swarm
            .listen_on(address.clone())
            .map_err(|error| Error::Listen { reason: listen_error(&error), address })?;
    }
    Ok(missing)
}

fn report_interface_change(ctx: &mut Context, change: &InterfaceChange) {
    let name = change.interface.clone();
    let address = change.address;
    ctx.emit(if change.is_up { Event::InterfaceUp { name, address } } else { Event::InterfaceDown { name, address } });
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

/// Converts an error from starting a listener. The innermost error describes the cause, while the outer ones only name
/// the layers of the transport.
fn listen_error(error: &TransportError<io::Error>) -> ListenFailure {
    let error = match error {
        TransportError::Other(error) => error,
        TransportError::MultiaddrNotSupported(_) => return ListenFailure::UnsupportedAddress,
    };
    let mut inner: &(dyn std::error::Error + 'static) = error;
    while let Some(source) = inner.source() {
        inner = source;
    }
    let text = plain_error_message(inner);
    ListenFailure::Other(if text.is_empty() { plain_error_message(error) } else { text })
}
