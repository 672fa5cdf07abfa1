//! The addresses of a peer, each with the result of dialing it.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::dht::{
    Circuit, Failure, Multiaddr, Way,
    field::{self, deserialize_optional_failure},
    short_id, strip_peer_id,
};

/// The limit on addresses per peer. Kubo behind NAT lists about eight of its own, and eight for each of two relays.
pub const MAX_PEER_ADDRESSES: usize = 32;

/// A hint that is appended when a relay address was not used.
pub const RELAY_HINT: &str = ". Only `ping`, `ask`, `table` and `copies --providers` dial through a relay";

kadscope_tap::enum_with_words! {
    /// The result of dialing one address.
    pub enum DialStatus(word) as "the result of a dial" or NotTried {
        Reached = "reached",
        /// The relay responded, but the peer is not registered there. It has probably stopped.
        NoReservation = "no_reservation",
        Failed = "failed",
        /// The relay did not respond, so nothing is known about the peer behind it.
        RelayUnreachable = "relay_unreachable",
        /// The relay turned this node away because of its limits.
        RelayBusy = "relay_busy",
        Pending = "pending",
        /// The dial was abandoned, because another address responded first.
        Canceled = "canceled",
        NotTried = "not_tried",
    }
}

/// An address without the peer's ID, and the result of the latest attempt to dial it.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct AddressReport {
    #[serde(with = "field")]
    pub address: Multiaddr,
    #[serde(rename = "result")]
    pub status: DialStatus,
    /// Why the dial failed, or why the address cannot be tried.
    #[serde(flatten, deserialize_with = "deserialize_optional_failure")]
    pub failure: Option<Failure>,
}

impl AddressReport {
    pub fn new(address: Multiaddr, status: DialStatus) -> Self {
        Self { address: strip_peer_id(address), status, failure: None }
    }

    /// Reports a failure. If its cause lies with this node, the address counts as not tried.
    pub fn from_failure(address: Multiaddr, failure: Failure) -> Self {
        let status = if was_dialed(&failure) { DialStatus::Failed } else { DialStatus::NotTried };
        Self { failure: Some(failure), ..Self::new(address, status) }
    }

    /// Describes the result, without the address.
    pub fn describe_result(&self) -> String {
        let cause = self.failure.as_ref().map_or_default(|failure| format!(": {}", describe_obstacle(failure)));
        match (self.status, &self.failure) {
            (DialStatus::Reached, _) => "reached".to_owned(),
            (DialStatus::NoReservation, _) => "the relay has no reservation for it".to_owned(),
            (DialStatus::Failed, Some(failure)) => failure.to_string(),
            (DialStatus::Failed, None) => "failed".to_owned(),
            (DialStatus::RelayUnreachable, _) => match Circuit::from_address(&self.address) {
                Some(circuit) => format!("cannot connect to relay {}{cause}", short_id(&circuit.relay)),
                None => format!("cannot connect to the relay{cause}"),
            },
            (DialStatus::RelayBusy, _) => "the relay is limiting connections, so try again in a minute".to_owned(),
            (DialStatus::Pending, _) => "no response yet".to_owned(),
            (DialStatus::Canceled, _) => "canceled, because another address responded first".to_owned(),
            (DialStatus::NotTried, _) => format!("not tried{cause}"),
        }
    }
}

impl fmt::Display for AddressReport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}  {}", self.address, self.describe_result())
    }
}

/// Returns whether a failure says something about the peer, and not just about this node.
pub fn was_dialed(failure: &Failure) -> bool {
    failure.was_tried() && *failure != Failure::NotFollowed
}

/// Describes why an address was not dialed, or why a dial failed, without calling the peer reachable.
pub(super) fn describe_obstacle(failure: &Failure) -> String {
    match failure {
        Failure::NotFollowed => "a peer on a wider network supplied a private address".to_owned(),
        Failure::NoTransport(ways) if *ways == [Way::Relay] => "use `ping` to dial through the relay".to_owned(),
        Failure::NoTransport(ways) if !ways.is_empty() && !ways.contains(&Way::Spoken) => {
            let ways: Vec<String> = ways.iter().map(Way::to_string).collect();
            format!("this node cannot dial {}", ways.join(" or "))
        }
        _ => failure.to_string(),
    }
}
