//! Warns about connection problems that no command reports, without repeating the same warning too often.

use std::{collections::HashMap, time::Duration};

use hickory_resolver::{net::NetError, system_conf::read_system_conf};
use libp2p::{Multiaddr, TransportError, swarm::ListenError};
use tokio::time::Instant;

use super::{HandshakeError, ip_address};
use crate::{
    dht::{Failure, plain_error_message},
    event::Warning,
};

/// The minimum time between two warnings with the same cause. A misconfigured peer retries every few seconds, and a
/// public server is visited by port scanners all day.
const WARNING_INTERVAL: Duration = Duration::from_mins(10);

#[derive(Clone, Copy, PartialEq, Eq, Hash)]
enum Cause {
    Handshake(HandshakeError),
    ResolverConfig,
}

#[derive(Default)]
pub(in crate::node) struct Diagnostics {
    last_warnings: HashMap<Cause, Instant>,
}

impl Diagnostics {
    /// Returns a warning if an incoming connection failed because the peer is incompatible with this node.
    pub(in crate::node) fn on_incoming_error(&mut self, remote: &Multiaddr, error: &ListenError) -> Option<Warning> {
        let ListenError::Transport(TransportError::Other(error)) = error else { return None };
        let error = HandshakeError::find_in(error)?;
        let ip = ip_address(remote)?;
        if !self.try_claim(Cause::Handshake(error)) {
            return None;
        }
        Some(Warning::HandshakeFailed { from: ip.to_string(), reason: error.to_string() })
    }

    /// Returns a warning if a dial failed because the system's DNS configuration cannot be read.
    pub(in crate::node) fn on_dial_failure(&mut self, failure: &Failure) -> Option<Warning> {
        if *failure != Failure::NameServers {
            return None;
        }
        let error = read_system_conf().err()?;
        if !self.try_claim(Cause::ResolverConfig) {
            return None;
        }

        // The type of the error depends on the platform.
        let error: &(dyn std::error::Error + 'static) = &error;
        let reason = match error.downcast_ref::<NetError>() {
            Some(NetError::Io(cause)) => plain_error_message(&**cause),
            _ => plain_error_message(error),
        };
        Some(Warning::DnsConfigUnreadable(reason))
    }

    /// Records a warning and returns `true`, unless there was a recent one with the same cause.
    fn try_claim(&mut self, cause: Cause) -> bool {
        if self.last_warnings.get(&cause).is_some_and(|last| last.elapsed() < WARNING_INTERVAL) {
            return false;
        }
        self.last_warnings.insert(cause, Instant::now());
        true
    }
}
