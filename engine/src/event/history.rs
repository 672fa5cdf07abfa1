//! What a node tells a new viewer about the time before the events that it replays.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::dht::{
    EarlierChange, PeerId,
    field::{self, seconds},
};

/// Earlier notices and routing table changes, oldest first. All times count back from the event.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct History {
    pub notices: Vec<EarlierNotice>,
    /// The period for which `notices` is complete.
    #[serde(with = "seconds")]
    pub notices_period: Duration,
    pub changes: Vec<EarlierChange>,
    /// The period for which `changes` is complete.
    #[serde(with = "seconds")]
    pub changes_period: Duration,
    /// The peers that were reported as lost and are not back.
    pub lost: Vec<LostPeer>,
    /// The removals among `changes` that were goodbyes.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub left: Vec<LostPeer>,
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct EarlierNotice {
    #[serde(with = "seconds")]
    pub ago: Duration,
    pub tone: Tone,
    pub text: String,
    /// Whether the notice is about a peer that has come or gone.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub turnover: bool,
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct LostPeer {
    #[serde(with = "seconds")]
    pub ago: Duration,
    #[serde(with = "field")]
    pub peer: PeerId,
}

/// Whether a notice echoes user input, reports a success, or reports a problem.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Tone {
    Input,
    Success,
    Problem,
}

impl Tone {
    /// Returns the symbol that precedes a notice of this tone.
    pub fn symbol(self) -> &'static str {
        match self {
            Self::Input => ">",
            Self::Success => "✓",
            Self::Problem => "✗",
        }
    }
}
