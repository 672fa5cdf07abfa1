//! The result of dialing a provider, for `copies --providers`.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::addresses::{AddressReport, DialStatus, describe_obstacle, was_dialed};
use crate::{
    dht::{
        Circuit, Failure, Multiaddr, PeerId,
        field::{self, deserialize_optional_failure, millis},
        short_id,
    },
    format::format_short_duration,
};

/// The number of providers that are dialed at once.
pub const PROVIDER_BATCH_SIZE: usize = 20;
/// The limit on providers that `--reachable` tries. Each one that fails costs a lookup.
const MAX_TRIED_PROVIDERS: usize = 100;

/// Returns the limit on providers that are dialed in one round. Without `--reachable`, that is a single batch.
pub fn provider_dial_limit(needs_reachable: bool) -> usize {
    if needs_reachable { MAX_TRIED_PROVIDERS } else { PROVIDER_BATCH_SIZE }
}

kadscope_tap::enum_with_words! {
    /// Whether a provider was reached.
    pub enum ProviderStatus(word) as "the status of a provider" or NotDialed {
        Reached = "reached",
        Unreachable = "unreachable",
        /// The provider has no address that this node can or may dial, or its relay is busy.
        NotDialed = "not_dialed",
        ThisNode = "this_node",
        /// The provider is connected to this node, but has no address to dial.
        Connected = "connected",
    }
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct ProviderCheck {
    #[serde(with = "field")]
    pub peer: PeerId,
    #[serde(rename = "result")]
    pub status: ProviderStatus,
    /// The address at which the provider was reached.
    #[serde(default, with = "field", skip_serializing_if = "Option::is_none")]
    pub address: Option<Multiaddr>,
    /// How long it took to connect, including the connection to a relay.
    #[serde(rename = "connect_ms", default, with = "millis", skip_serializing_if = "Option::is_none")]
    pub connect_time: Option<Duration>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub addresses: Vec<AddressReport>,
    #[serde(flatten, deserialize_with = "deserialize_optional_failure")]
    pub failure: Option<Failure>,
}

impl ProviderCheck {
    pub fn new(peer: PeerId, status: ProviderStatus) -> Self {
        Self { peer, status, address: None, connect_time: None, addresses: Vec::new(), failure: None }
    }

    /// Creates the result for a provider that was not reached.
    pub fn from_failure(peer: PeerId, failure: Failure) -> Self {
        let status = if was_dialed(&failure) { ProviderStatus::Unreachable } else { ProviderStatus::NotDialed };
        Self { failure: Some(failure), ..Self::new(peer, status) }
    }

    /// Returns why the direct addresses failed. If none was dialed, returns the overall failure.
    pub(super) fn direct_failure(&self) -> Option<Failure> {
        let failure = self.failure.as_ref()?;
        let direct = self.addresses.iter().filter(|report| Circuit::from_address(&report.address).is_none());
        let failed =
            direct.filter(|report| report.status == DialStatus::Failed).filter_map(|report| report.failure.as_ref());
        // The overall failure is the most telling one if it is among them. Any response says more than silence.
        let rank = |other: &&Failure| (*other != failure, matches!(other, Failure::TimedOut | Failure::Unreachable));
        Some(failed.min_by_key(rank).unwrap_or(failure).clone())
    }

    /// Returns the relay through which the provider was reached, if any.
    pub fn relay(&self) -> Option<PeerId> {
        Some(Circuit::from_address(self.address.as_ref()?)?.relay)
    }

    /// Describes the status and its cause. The text can follow a form of "to be".
    pub fn describe_status(&self) -> String {
        let cause = self.failure.as_ref().map_or_default(|failure| format!(": {}", describe_obstacle(failure)));
        match (self.status, self.relay()) {
            (ProviderStatus::Reached, Some(relay)) => format!("reachable through relay {}", short_id(&relay)),
            (ProviderStatus::Reached, None) => "reachable".to_owned(),
            (ProviderStatus::Unreachable, _) => format!("unreachable{cause}"),
            (ProviderStatus::NotDialed, _) => format!("not dialed{cause}"),
            (ProviderStatus::ThisNode, _) => "not dialed: it is this node (check it with `reachable`)".to_owned(),
            (ProviderStatus::Connected, _) => "not dialed: connected, but without a usable address".to_owned(),
        }
    }

    /// Describes the status, and where and how fast the provider was reached.
    pub fn describe(&self) -> String {
        let time = self.connect_time.map_or_default(|time| format!(" in {}", format_short_duration(time)));
        let place = self.address.as_ref().map_or_default(|address| format!(" at {address}"));
        format!("{}{time}{place}", self.describe_status())
    }
}
