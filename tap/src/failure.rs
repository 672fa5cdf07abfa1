//! Why a request or dial failed, or a connection closed. `reason` derives it from libp2p's errors, `fields` from the
//! text in old recordings.

mod fields;

use std::{fmt, time::Duration};

use libp2p::PeerId;

use crate::{Way, text::quoted};

pub use fields::failure_if;

/// Why a request or dial failed, or a connection closed. The order matters: of two equally frequent failures, a verdict
/// reports the first. It is the alphabetical order of the texts in old recordings, with `Other` last.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum Failure {
    /// The connection limit was reached.
    Denied,
    /// This other peer responds at the address.
    WrongIdentity(PeerId),
    /// The response was not of the requested kind.
    WrongMessage,
    /// The connection closed after this time without traffic.
    Idle(Duration),
    ClosedHere,
    /// The remote peer closed the stream without a response, as stores do that refuse a record.
    Reset,
    /// No program listens at the address.
    Refused,
    /// It is already connected, or being dialed.
    AlreadyDialed,
    NoAddress,
    /// Its only addresses are DNS names, or more local than the peer that returned them.
    NotFollowed,
    /// No demo node listens at this memory port.
    NoListener,
    /// No transport of this node supports any of its addresses. Lists each way to reach it once. `Way::Spoken` means
    /// that only this node lacks the transport: demo nodes use TCP and QUIC only if they listen there.
    NoTransport(Vec<Way>),
    /// Its only address is link-local: valid on one network interface, which libp2p cannot select.
    LinkLocal,
    /// The DNS name does not exist, or has no address.
    NoSuchName,
    /// No DNS server responded, or none could resolve the name.
    NameServers,
    /// Not a libp2p node, or one that accepts only WebSocket or belongs to a private network.
    NotLibp2p,
    /// A libp2p node that supports none of this node's handshakes.
    NoNoise,
    /// This machine does not allow it: a firewall rule, or a broadcast address.
    NotAllowed,
    /// There is no route to the other machine.
    Unreachable,
    /// The remote peer does not support the protocol.
    NoProtocol,
    Ourselves,
    /// The remote peer has this node's peer ID.
    Twin,
    /// The attempt was canceled.
    GivenUp,
    /// The connection closed before a response arrived.
    Closed,
    /// The remote peer closed the connection, or it was lost.
    ClosedThere,
    StoreFull,
    /// The value is larger than the store accepts.
    TooLarge,
    /// The store has the maximum number of providers for the key, and keeps those.
    TooManyProviders,
    /// This program has opened as many files as the system allows, which is this number. Each TCP connection is one.
    OpenFiles(u64),
    TimedOut,
    /// Another reason, in the words of its source.
    Other(String),
}

impl Failure {
    /// Returns its code in the line format, which never changes.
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
            Self::Other(_) => "other",
        }
    }

    /// Returns whether a peer that failed like this may have stored a record all the same: it closed the stream, did
    /// not respond (rust-libp2p with a full store), or returned a response without the record (py-libp2p before 0.8).
    #[must_use]
    pub fn is_inconclusive(&self) -> bool {
        matches!(self, Self::Reset | Self::Closed | Self::TimedOut | Self::WrongMessage)
    }

    /// Returns whether a dial that failed like this reached out to an address of the peer, and did not fail on this
    /// machine or for lack of an address.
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
        )
    }

    /// Returns one of each, for tests and tables.
    ///
    /// # Panics
    /// Never: the peer ID is a constant.
    #[must_use]
    pub fn samples() -> [Self; 31] {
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
            Self::WrongIdentity(PeerId::from_bytes(&[0, 1, 7]).expect("an identity multihash")),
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
        ]
    }
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let said = match self {
            Self::TimedOut => "timed out",
            Self::Refused => "connection refused",
            Self::NotFollowed => "not dialed: only private or DNS addresses, sent by a peer on a wider network",
            Self::NoListener => "no demo node listens at this address",
            Self::Unreachable => "no route to host",
            Self::Reset => "closed the stream without a response",
            Self::Closed => "connection closed",
            Self::ClosedThere => "closed by the remote peer, or connection lost",
            Self::ClosedHere => "closed by this node",
            Self::Idle(rest) => return write!(f, "closed after {} without traffic", humantime::format_duration(*rest)),
            Self::NoProtocol => "protocol not supported",
            Self::WrongIdentity(other) => return write!(f, "unexpected peer ID at this address: {other}"),
            Self::WrongMessage => "unexpected response",
            Self::NoAddress => "no known address",
            Self::NoTransport(ways) => return f.write_str(&no_transport(ways)),
            Self::LinkLocal => {
                "the address is link-local: it is valid on only one network interface, and libp2p cannot select an \
                 interface. Dial another address of this peer"
            }
            Self::NoSuchName => "the DNS name does not exist, or has no address",
            Self::NameServers => "no DNS server responded, or none could resolve the name",
            Self::NotLibp2p => "not a libp2p node, or one that accepts only WebSocket or belongs to a private network",
            Self::NoNoise => "a libp2p node without Noise or Yamux: it may accept only TLS",
            Self::NotAllowed => "not allowed by this machine: a firewall rule, or a broadcast address",
            Self::AlreadyDialed => "already connected, or being dialed",
            Self::Ourselves => "the target is this node itself",
            Self::Twin => {
                "same peer ID as this node: it is this node at another address, or another program with the same \
                 --identity file"
            }
            Self::GivenUp => "the attempt was canceled",
            Self::Denied => "connection limit reached",
            Self::StoreFull => "the store is full",
            Self::TooLarge => "the value is too large",
            Self::TooManyProviders => "provider limit reached for this key: existing providers are kept",
            Self::OpenFiles(most) => {
                return write!(f, "only {most} open files are allowed (`ulimit -n`), and each connection is one");
            }
            Self::Other(words) if words.is_empty() => "no reason given",
            Self::Other(words) => return f.write_str(&quoted(words)),
        };
        f.write_str(said)
    }
}

/// Says why an address, or every address of a peer, cannot be dialed.
fn no_transport(ways: &[Way]) -> String {
    match ways {
        [Way::NoPlace] => "the address has no host and port (example: /ip4/127.0.0.1/tcp/4001)".to_owned(),
        [Way::Extra] => {
            "the address has extra parts after its port: remove them, or keep only /p2p/ and a peer ID".to_owned()
        }
        [Way::NoPort] => "the address has no port (example: /ip4/127.0.0.1/tcp/4001)".to_owned(),
        ways if ways.contains(&Way::Spoken) => {
            "this node has no transport for the address (demo nodes have them only with --tcp or --listen)".to_owned()
        }
        [] => "unsupported type of address: kadscope uses TCP, QUIC and WebSocket".to_owned(),
        ways => {
            let mut ways: Vec<_> = ways.iter().map(|at| (*at).to_string()).collect();
            ways.dedup();
            format!("reachable only {}, which this node does not use", ways.join(" or "))
        }
    }
}
