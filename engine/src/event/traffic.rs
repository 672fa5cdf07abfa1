//! The bytes that a node has received and sent.

use std::time::Duration;

use serde::{Deserialize, Serialize};

/// How often a node checks whether its totals have changed, and if so, reports them.
pub const TRAFFIC_INTERVAL: Duration = Duration::from_secs(5);

/// The bytes in all streams since the node started, without handshakes and encryption.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Traffic {
    pub bytes_in: u64,
    pub bytes_out: u64,
}
