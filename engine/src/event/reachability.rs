//! Whether other peers can dial this node, according to AutoNAT servers.

use serde::{Deserialize, Serialize};

use super::verdict::OutcomeCode;
use crate::dht::{
    Multiaddr,
    field::{self, deserialize_if_known},
};

kadscope_tap::enum_with_words! {
    /// The verdict on an address. The best one comes first.
    pub enum Reachability(word, label) as "a reachability" or NotChecked {
        Reachable = "reachable" => "reachable",
        NotReachable = "not_reachable" => "not reachable",
        NotChecked = "not_checked" => "not checked",
    }
}

impl Reachability {
    /// Returns the verdict on the whole node, or `None` if there are no addresses.
    pub fn overall(checks: &[AddressCheck]) -> Option<Self> {
        checks.iter().map(|check| check.result).min()
    }

    pub fn outcome_code(self) -> OutcomeCode {
        match self {
            Self::Reachable => OutcomeCode::Ok,
            Self::NotReachable => OutcomeCode::NotReachable,
            Self::NotChecked => OutcomeCode::NotChecked,
        }
    }
}

kadscope_tap::enum_with_words! {
    /// Why there is no verdict on an address.
    pub enum UncheckedReason(word, text) as "a reason" {
        NoServer = "no_server" => "no connected peer on that network offers AutoNAT v2",
        Refused = "refused" => "the AutoNAT servers refused to dial it",
        Busy = "busy" => "the AutoNAT servers are limiting requests, so try again in a minute",
        NoResponse = "no_answer" => "the AutoNAT servers gave no usable response",
    }
}

/// The result of checking one of this node's addresses.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct AddressCheck {
    #[serde(with = "field")]
    pub address: Multiaddr,
    pub result: Reachability,
    #[serde(default, deserialize_with = "deserialize_if_known", skip_serializing_if = "Option::is_none")]
    pub why: Option<UncheckedReason>,
}

/// Returns what to do about an address that is not reachable. `should_be_client` is set for a server that is not
/// reachable at any address.
pub fn reachability_advice(should_be_client: bool) -> &'static str {
    if should_be_client {
        "Check the address, forward its port to the one in --listen and allow it in the firewall, or restart with \
         --mode client"
    } else {
        "Check the address, forward its port to the one in --listen and allow it in the firewall"
    }
}
