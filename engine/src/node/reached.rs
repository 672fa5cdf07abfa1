//! How a peer is connected, and whether it still responds.

use std::time::Duration;

use tokio::time::Instant;

use super::direct::client::Identified;
use crate::dht::{Direction, Failure, Multiaddr, ProgramTraits};

/// A peer without a ping response for this long does not respond. libp2p sends a ping 15 s after each response, and the
/// next response takes a while on a slow link.
const SILENT_AFTER: Duration = Duration::from_secs(20);

/// The open connection to a peer that could not be dialed again.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum OpenLink {
    /// It dialed this node, and responds.
    Incoming,
    /// It does not respond: its machine may be asleep or switched off.
    Silent,
    /// This node dialed it, and it responds.
    Outgoing,
}

/// How a connected peer was reached, by its first connection.
#[derive(Clone)]
pub(super) struct Reached {
    pub(super) direction: Direction,
    pub(super) address: Multiaddr,
    /// What is known about its program.
    pub(super) program: ProgramTraits,
    /// When the connection opened.
    pub(super) since: Instant,
    /// When it last responded to a ping, if ever.
    pub(super) heard: Option<Instant>,
    /// Whether it does not support identify.
    pub(super) has_no_identify: bool,
    /// What it has reported of itself, for clients that borrow this connection.
    pub(super) identified: Option<Identified>,
    /// Where it listens, if it is a server with this node's protocol.
    pub(super) serves_at: Vec<Multiaddr>,
}

impl Reached {
    /// Describes the open connection to a peer, after opening another one failed for this reason.
    pub(super) fn link(&self, failure: &Failure) -> OpenLink {
        let is_unheard = matches!(failure, Failure::TimedOut | Failure::Unreachable);
        match self.direction {
            _ if self.heard.is_some_and(|heard| heard.elapsed() > SILENT_AFTER) => OpenLink::Silent,
            Direction::Out if is_unheard => OpenLink::Silent, // it could be dialed before
            Direction::Out => OpenLink::Outgoing,
            Direction::In => OpenLink::Incoming,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn connected_peer_that_answers_nothing_is_silent() {
        let (since, program, has_no_identify) = (Instant::now(), ProgramTraits::default(), false);
        let reached = |direction| {
            let (address, heard) = (Multiaddr::empty(), Some(since));
            Reached {
                direction,
                address,
                program,
                since,
                heard,
                has_no_identify,
                identified: None,
                serves_at: Vec::new(),
            }
        };
        let (came, dialed) = (reached(Direction::In), reached(Direction::Out));
        assert_eq!(came.link(&Failure::TimedOut), OpenLink::Incoming);
        assert_eq!(dialed.link(&Failure::Refused), OpenLink::Outgoing);
        assert_eq!(
            dialed.link(&Failure::TimedOut),
            OpenLink::Silent,
            "the peer was dialed before, so it should respond"
        );
        tokio::time::advance(SILENT_AFTER + Duration::from_secs(1)).await;
        assert_eq!(came.link(&Failure::TimedOut), OpenLink::Silent, "no ping came back");
    }
}
