//! The reasons why a request, dial or connection can fail.
//!
//! [`reason`](crate::reader::reason) derives a [`Failure`] from libp2p's errors, and [`fields`] reads one from a recording.

mod fields;

use std::{error::Error, fmt, time::Duration};

use libp2p::PeerId;

use crate::{Way, model::text::sanitize_message};

pub use fields::deserialize_optional_failure;

/// The reason why a request or dial failed, or why a connection closed.
///
/// The order of the variants matters: if two failures are equally frequent, a query's result reports the first one. The
/// variants follow the alphabetical order of their messages in old recordings, with `Other` last.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum Failure {
    /// The connection limit was reached.
    Denied,
    /// The given peer responded at the address instead of the expected one.
    WrongIdentity(PeerId),
    /// The kind of the response did not match the request.
    WrongMessage,
    /// The connection was closed after being idle for the given time.
    Idle(Duration),
    /// This node closed the connection.
    ClosedHere,
    /// The remote peer closed the stream without responding. Peers do this when their store rejects a record.
    Reset,
    /// Nothing is listening at the address.
    Refused,
    /// The peer is already connected or being dialed.
    AlreadyDialed,
    /// No address is known for the peer.
    NoAddress,
    /// The peer was not dialed, because all of its addresses are DNS names or are more local than the peer that
    /// returned them.
    NotFollowed,
    /// No demo node is listening on the memory port.
    NoListener,
    /// This node has no transport for any of the peer's addresses. The list names each way to reach the peer once.
    ///
    /// [`Way::Spoken`] means that kadscope supports the transport, but this node does not have it. Demo nodes dial over
    /// TCP and QUIC only if they also listen on them, and nodes with a swarm key do not use QUIC.
    NoTransport(Vec<Way>),
    /// The peer's only address is link-local. It is valid on just one network interface, which libp2p cannot select.
    LinkLocal,
    /// The DNS name does not exist or has no address.
    NoSuchName,
    /// No DNS server responded, or none could resolve the name.
    NameServers,
    /// The remote end is not a libp2p node, accepts only WebSocket, does not have the same swarm key, or is behind a
    /// proxy that does not upgrade to WebSocket.
    NotLibp2p,
    /// The remote end is a libp2p node, but has no multiplexer or no security protocol in common with this node.
    NoNoise,
    /// This machine blocked the dial, because of a firewall rule or because the address is a broadcast address.
    NotAllowed,
    /// There is no route to the remote host.
    Unreachable,
    /// The remote peer does not support the protocol.
    NoProtocol,
    /// The target of the dial is this node itself.
    Ourselves,
    /// The remote peer has the same peer ID as this node.
    Twin,
    /// The attempt was canceled.
    GivenUp,
    /// The connection closed before a response arrived.
    Closed,
    /// The remote peer closed the connection, or the connection was lost.
    ClosedThere,
    /// The store has reached its maximum number of records.
    StoreFull,
    /// The value is larger than the store accepts.
    TooLarge,
    /// The store already has the maximum number of providers for the key, and keeps the existing ones.
    TooManyProviders,
    /// The process has reached the given limit on open files. Each TCP connection counts as one file.
    OpenFiles(u64),
    /// The remote peer did not respond in time.
    TimedOut,
    /// This node talks only to its local network, and the address is outside it.
    NotLocal,
    /// The peer is a stranger on another local network than this node's home.
    Away,
    /// The peer has refused this node as [`Self::NotLocal`].
    PeerLocalOnly,
    /// The peer has refused this node as [`Self::Away`].
    PeerAway,
    /// Any other failure, with its original message.
    Other(String),
}

impl Failure {
    /// Returns the code that identifies this failure in recordings. Codes never change.
    #[must_use]
    pub fn code(&self) -> &'static str {
        match self {
            Self::TimedOut => "timed_out",
            Self::Refused => "refused",
            Self::NoListener => "no_listener",
            Self::Unreachable => "unreachable",
            Self::Reset => "reset",
            Self::Closed => "closed",
            Self::ClosedThere => "closed_there",
            Self::ClosedHere => "closed_here",
            Self::Idle(_) => "idle",
            Self::NoProtocol => "no_protocol",
            Self::WrongIdentity(_) => "wrong_identity",
            Self::WrongMessage => "wrong_message",
            Self::NoAddress => "no_address",
            Self::NoTransport(_) => "no_transport",
            Self::NotFollowed => "not_followed",
            Self::LinkLocal => "link_local",
            Self::NoSuchName => "no_such_name",
            Self::NameServers => "name_servers",
            Self::NotLibp2p => "not_libp2p",
            Self::NoNoise => "no_noise",
            Self::NotAllowed => "not_allowed",
            Self::Twin => "twin",
            Self::AlreadyDialed => "dialled_already",
            Self::Ourselves => "ourselves",
            Self::GivenUp => "given_up",
            Self::Denied => "denied",
            Self::StoreFull => "store_full",
            Self::TooLarge => "too_large",
            Self::TooManyProviders => "too_many_providers",
            Self::OpenFiles(_) => "open_files",
            Self::NotLocal => "not_local",
            Self::Away => "away",
            Self::PeerLocalOnly => "peer_local_only",
            Self::PeerAway => "peer_away",
            Self::Other(_) => "other",
        }
    }

    /// Returns whether a peer may have stored a record even though the request failed in this way.
    ///
    /// This is the case if the peer closed the stream, did not respond (like rust-libp2p with a full store), or
    /// responded without echoing the record (like py-libp2p before 0.8).
    #[must_use]
    pub fn is_inconclusive(&self) -> bool {
        matches!(self, Self::Reset | Self::Closed | Self::TimedOut | Self::WrongMessage)
    }

    /// Returns whether the dial actually tried one of the peer's addresses, as opposed to failing locally or for lack
    /// of an address.
    #[must_use]
    pub fn was_tried(&self) -> bool {
        !matches!(
            self,
            Self::NoAddress
                | Self::Denied
                | Self::GivenUp
                | Self::AlreadyDialed
                | Self::Ourselves
                | Self::Twin
                | Self::NoTransport(_)
                | Self::NameServers
                | Self::NoSuchName
                | Self::LinkLocal
                | Self::NotAllowed
                | Self::OpenFiles(_)
                | Self::NotLocal
                | Self::Away
        )
    }

    /// Returns whether one of the two nodes keeps the other out of its local network.
    #[must_use]
    pub fn is_confinement(&self) -> bool {
        matches!(self, Self::NotLocal | Self::Away | Self::PeerLocalOnly | Self::PeerAway)
    }

    /// Returns an example of each variant, for use in tests and documentation tables.
    ///
    /// # Panics
    /// This function never panics, because the only value that it parses is a valid constant.
    #[must_use]
    pub fn samples() -> [Self; 35] {
        [
            Self::TimedOut,
            Self::Refused,
            Self::NoListener,
            Self::Unreachable,
            Self::Reset,
            Self::Closed,
            Self::ClosedThere,
            Self::ClosedHere,
            Self::Idle(Duration::from_secs(10)),
            Self::NoProtocol,
            Self::WrongIdentity(PeerId::from_bytes(&[0, 1, 7]).expect("the bytes are a valid identity multihash")),
            Self::WrongMessage,
            Self::NoAddress,
            Self::NotFollowed,
            Self::NoTransport(vec![Way::Relay, Way::WebSocket]),
            Self::LinkLocal,
            Self::NoSuchName,
            Self::NameServers,
            Self::NotLibp2p,
            Self::NoNoise,
            Self::NotAllowed,
            Self::Twin,
            Self::AlreadyDialed,
            Self::Ourselves,
            Self::GivenUp,
            Self::Denied,
            Self::StoreFull,
            Self::TooLarge,
            Self::TooManyProviders,
            Self::OpenFiles(256),
            Self::Other("something else".to_owned()),
            Self::NotLocal,
            Self::Away,
            Self::PeerLocalOnly,
            Self::PeerAway,
        ]
    }
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // Query results cut a message at 80 characters, so the cause must fit within that length.
        let message = match self {
            Self::TimedOut => "timed out",
            Self::Refused => "connection refused",
            Self::NotFollowed => "not dialed: a peer on a wider network returned only private or DNS addresses",
            Self::NoListener => "peer not running",
            Self::Unreachable => "no route to host",
            Self::Reset => "closed the stream without a response",
            Self::Closed => "connection closed",
            Self::ClosedThere => "connection lost or closed by the peer",
            Self::ClosedHere => "closed by this node",
            Self::Idle(timeout) => {
                return write!(f, "closed after {} without traffic", humantime::format_duration(*timeout));
            }
            Self::NoProtocol => "protocol not supported",
            Self::WrongIdentity(other) => return write!(f, "unexpected peer ID at this address: {other}"),
            Self::WrongMessage => "unexpected response",
            Self::NoAddress => "no known address",
            Self::NoTransport(ways) => return f.write_str(&describe_missing_transport(ways)),
            Self::LinkLocal => {
                "libp2p cannot select a network interface for a link-local address; dial one of the peer's other \
                 addresses"
            }
            Self::NoSuchName => "the DNS name does not exist or has no address",
            Self::NameServers => "no DNS server responded or could resolve the name",
            Self::NotLibp2p => "handshake not recognized; check the swarm key, port, /ws suffix and any proxy",
            Self::NoNoise => "the peer does not support Yamux (it may use mplex), or lacks both Noise and TLS",
            Self::NotAllowed => "blocked by this machine (firewall rule or broadcast address)",
            Self::AlreadyDialed => "already connected or being dialed",
            Self::Ourselves => "the target is this node itself",
            Self::Twin => {
                "same peer ID as this node; either this node dialed itself, or another program uses the same \
                 --identity file or a copy of its --data folder"
            }
            Self::GivenUp => "the attempt was canceled",
            Self::Denied => "connection limit reached",
            Self::StoreFull => "the store is full",
            Self::TooLarge => "the value is too large",
            Self::TooManyProviders => "provider limit reached for this key; existing providers are kept",
            Self::OpenFiles(limit) => {
                return write!(f, "open file limit of {limit} reached (`ulimit -n`); each connection uses one file");
            }
            Self::NotLocal => "not dialed: the address is outside the local network",
            Self::Away => "refused: this node belongs to another network, and admits only known peers",
            Self::PeerLocalOnly => "refused: the peer serves only its own network, and only its user can change that",
            Self::PeerAway => "refused: the peer belongs to another network, and admits only known peers",
            Self::Other(message) if message.is_empty() => "no reason given",
            Self::Other(message) => return f.write_str(&sanitize_message(message)),
        };
        f.write_str(message)
    }
}

/// A transport that knows why a dial failed can return the failure as the cause of its error.
impl Error for Failure {}

/// Explains why a peer that listens only in these `ways` cannot be dialed.
fn describe_missing_transport(ways: &[Way]) -> String {
    match ways {
        [Way::NoPlace] => "the address has no host, or one such as 0.0.0.0 that is only for listening \
             (example: /ip4/127.0.0.1/tcp/4001)"
            .to_owned(),
        [Way::Extra] => {
            "the address has extra components after the port; only /p2p/ and a peer ID may follow it".to_owned()
        }
        [Way::NoPort] => "the address has no port (example: /ip4/127.0.0.1/tcp/4001)".to_owned(),
        ways if ways.contains(&Way::Spoken) => {
            "no transport for the address (--swarm-key turns off QUIC; demo nodes need --tcp)".to_owned()
        }
        [] => "unsupported address type; kadscope supports TCP, QUIC and WebSocket".to_owned(),
        ways => {
            // Different ways can share a description.
            let mut descriptions: Vec<_> = ways.iter().map(Way::to_string).collect();
            descriptions.dedup();
            format!("must be dialed {}, which this node does not use", descriptions.join(" or "))
        }
    }
}
