//! Event payloads that describe how a program uses kad. Only programs that embed the tap report these.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::field::{is_default, seconds};
use crate::{QueryId, RoutingChange};

crate::enum_with_words! {
    /// The reason why a connected peer that serves this node's DHT is not in the routing table.
    pub enum Obstacle(word) as "a reason to be in no routing table" {
        /// kad has no address for the peer, because the connection is inbound and the program has not added one.
        NoAddress = "no_address",
        /// The program uses `BucketInserts::Manual`, and has not added the peer.
        Manual = "manual",
    }
}

/// The call with which the program started a query.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct QueryCall {
    pub query: QueryId,
    /// kad's own `QueryId` for the query, as the program would print it.
    pub kad: String,
    /// The file and line of the call, or `None` if the call bypassed the tap's methods.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub source: Option<String>,
    /// The quorum that the program passed to a put, such as `All`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub quorum: Option<String>,
    /// The number of peers that must acknowledge the put to reach the quorum.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub needed: Option<usize>,
    /// How long the query had already been running, if it is part of a snapshot. Its earlier requests and results are
    /// unknown in that case.
    #[serde(default, with = "seconds", skip_serializing_if = "Option::is_none")]
    pub ran: Option<Duration>,
}

/// The result that the program received for a query.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct QueryReturn {
    pub query: QueryId,
    /// The name of kad's error variant, or `None` if the query succeeded.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
    /// How long ago the program received the result. This is zero unless the query is part of a snapshot.
    #[serde(default, with = "seconds", skip_serializing_if = "is_default")]
    pub ago: Duration,
    /// The duration of the query, if its start was not reported as it happened.
    #[serde(default, with = "seconds", skip_serializing_if = "Option::is_none")]
    pub took: Option<Duration>,
}

/// A change to the routing table that happened before a snapshot was taken.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct EarlierChange {
    #[serde(with = "seconds")]
    pub ago: Duration,
    #[serde(flatten)]
    pub change: RoutingChange,
}

/// What the tap adds to a refusal if kad has rejected the program's own call.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct RejectedCall {
    /// The name of kad's error variant.
    pub error: String,
    /// The file and line of the call.
    pub source: String,
    /// How many calls have been rejected, up to and including this one.
    pub count: u64,
    #[serde(with = "seconds")]
    pub ago: Duration,
}

impl RejectedCall {
    /// Returns whether the call comes from a snapshot. The report of a flood lags by up to a second or two.
    #[must_use]
    pub fn is_old(&self) -> bool {
        self.ago > Duration::from_secs(3)
    }
}
