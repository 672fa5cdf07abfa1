//! What only another program with the tap reports: how it calls kad, and what it gets.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::{
    QueryId, RoutingChange,
    field::{is_default, seconds},
};

crate::enum_with_words! {
    /// Why a connected server of this node's DHT is not in the routing table.
    pub enum Obstacle(word) as "a reason to be in no routing table" {
        /// kad has no address of it: it connected to this node, and the program has added none.
        NoAddress = "no_address",
        /// With `BucketInserts::Manual`, the program adds peers itself.
        Manual = "manual",
    }
}

/// How the program started a query.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct QueryCall {
    pub query: QueryId,
    /// kad's own number of the query, as its `QueryId` is printed.
    pub kad: String,
    /// File and line of the call. `None` if it did not go through the tap's own methods.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub source: Option<String>,
    /// The quorum of a put as the program wrote it, such as `All`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub quorum: Option<String>,
    /// How many peers this quorum needs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub needed: Option<usize>,
    /// How long it had run before this report. Then nothing is known of its earlier requests and results.
    #[serde(default, with = "seconds", skip_serializing_if = "Option::is_none")]
    pub ran: Option<Duration>,
}

/// What the program got from a query.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct QueryReturn {
    pub query: QueryId,
    /// The variant of kad's error. `None` if kad reported success.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
    /// How long ago that was, if it was before this report.
    #[serde(default, with = "seconds", skip_serializing_if = "is_default")]
    pub ago: Duration,
    /// How long the query ran, if its start was not reported at that time.
    #[serde(default, with = "seconds", skip_serializing_if = "Option::is_none")]
    pub took: Option<Duration>,
}

/// A change of the routing table before this report.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct EarlierChange {
    #[serde(with = "seconds")]
    pub ago: Duration,
    #[serde(flatten)]
    pub change: RoutingChange,
}
