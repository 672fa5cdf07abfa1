//! Information about a connected peer: how it is connected, and whether it still responds.

use std::time::Duration;

use tokio::time::Instant;

use crate::dht::{AgentQuirks, Direction, Failure, Multiaddr, has_said_goodbye};

/// A peer counts as unresponsive if it has not responded to a ping for this long. libp2p sends the next ping 15 seconds
/// after each response, and the remainder allows for a slow link.
const PING_SILENCE_LIMIT: Duration = Duration::from_secs(20);
/// Two connections to a peer that open at least this far apart do not belong to the same dial.
const RECONNECT_THRESHOLD: Duration = Duration::from_secs(1);

/// The state of the existing connection to a peer after an attempt to open a second one has failed.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(in crate::node) enum ConnectionStatus {
    /// The peer dialed this node and still responds.
    Incoming,
    /// The peer does not respond. Its machine may be asleep or switched off.
    Silent,
    /// This node dialed the peer, which still responds.
    Outgoing,
}

/// The information that a peer sent through the identify protocol.
#[derive(Clone, Debug)]
pub(in crate::node) struct IdentifyInfo {
    pub(in crate::node) agent: String,
    pub(in crate::node) protocols: Vec<String>,
}

/// A connected peer. The direction, address and time refer to its first connection.
#[derive(Clone)]
pub(in crate::node) struct ConnectedPeer {
    pub(in crate::node) direction: Direction,
    pub(in crate::node) address: Multiaddr,
    /// The known quirks of the peer's libp2p implementation.
    pub(in crate::node) quirks: AgentQuirks,
    /// When the connection was established.
    pub(super) connected_at: Instant,
    /// When the peer last responded to a ping.
    pub(super) last_pong: Option<Instant>,
    /// Whether the peer has turned out not to support identify.
    pub(super) has_no_identify: bool,
    /// Whether the peer serves this DHT, once it has identified itself.
    pub(in crate::node) is_server: Option<bool>,
    /// When the peer stopped serving this DHT, unless it serves it again.
    stopped_serving_at: Option<Instant>,
    /// What the peer has reported through identify, if a snapshot or a client that borrows the connection needs it.
    pub(in crate::node) identified: Option<IdentifyInfo>,
    /// The peer's listen addresses if it serves this node's protocol, and empty otherwise.
    pub(super) server_addresses: Vec<Multiaddr>,
    /// The addresses that `forget` has taken out of the routing table, and that `dial` puts back.
    pub(super) forgotten_addresses: Option<Vec<Multiaddr>>,
}

impl ConnectedPeer {
    /// Creates the entry for a peer that has just connected.
    pub(super) fn new(direction: Direction, address: Multiaddr) -> Self {
        Self {
            direction,
            address,
            quirks: AgentQuirks::default(),
            connected_at: Instant::now(),
            last_pong: None,
            has_no_identify: false,
            is_server: None,
            stopped_serving_at: None,
            identified: None,
            forgotten_addresses: None,
            server_addresses: Vec::new(),
        }
    }

    pub(super) fn set_is_server(&mut self, is_server: bool) {
        // A peer repeats its goodbye on each of its connections.
        if is_server {
            self.stopped_serving_at = None;
        } else if self.is_server == Some(true) {
            self.stopped_serving_at = Some(Instant::now());
        }
        self.is_server = Some(is_server);
    }

    /// Returns whether the peer has quit, given why its last connection has ended.
    pub(super) fn has_left(&self, failure: &Failure) -> bool {
        self.stopped_serving_at.is_some_and(|time| has_said_goodbye(time.elapsed(), failure))
    }

    /// After that, a new connection means that the peer has lost the others, which this side may not notice for a while.
    pub(super) fn is_past_first_dial(&self) -> bool {
        self.connected_at.elapsed() >= RECONNECT_THRESHOLD
    }

    /// Classifies the existing connection, given the failure of an attempt to open another one.
    pub(in crate::node) fn connection_status(&self, failure: &Failure) -> ConnectionStatus {
        if self.last_pong.is_some_and(|time| time.elapsed() > PING_SILENCE_LIMIT) {
            return ConnectionStatus::Silent;
        }

        match self.direction {
            // An earlier dial succeeded, so a firewall does not explain the missing response.
            Direction::Out if matches!(failure, Failure::TimedOut | Failure::Unreachable) => ConnectionStatus::Silent,
            Direction::Out => ConnectionStatus::Outgoing,
            Direction::In => ConnectionStatus::Incoming,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn one_dial_may_open_two_connections() {
        let peer = ConnectedPeer::new(Direction::In, Multiaddr::empty());
        assert!(!peer.is_past_first_dial());
        tokio::time::advance(RECONNECT_THRESHOLD).await;
        assert!(peer.is_past_first_dial());
    }

    #[tokio::test(start_paused = true)]
    async fn unresponsive_peer_is_classified_as_silent() {
        let connect = |direction| ConnectedPeer {
            last_pong: Some(Instant::now()),
            ..ConnectedPeer::new(direction, Multiaddr::empty())
        };
        let inbound = connect(Direction::In);
        let outbound = connect(Direction::Out);

        assert_eq!(inbound.connection_status(&Failure::TimedOut), ConnectionStatus::Incoming);
        assert_eq!(outbound.connection_status(&Failure::Refused), ConnectionStatus::Outgoing);
        assert_eq!(
            outbound.connection_status(&Failure::TimedOut),
            ConnectionStatus::Silent,
            "the peer was dialed before, so it should respond"
        );

        tokio::time::advance(PING_SILENCE_LIMIT + Duration::from_secs(1)).await;
        assert_eq!(inbound.connection_status(&Failure::TimedOut), ConnectionStatus::Silent, "no ping came back");
    }
}
