//! Converts libp2p's errors to a `Failure`. No other code inspects them.

use std::{collections::BTreeSet, error::Error, fmt, io, time::Duration};

use libp2p::{
    Multiaddr, PeerId, TransportError,
    core::{
        transport::{memory::MemoryTransportError, timeout::TransportTimeoutError},
        upgrade::{NegotiationError, ProtocolError},
    },
    multiaddr::Protocol,
    swarm::{ConnectionError, DialError},
};
#[cfg(feature = "transports")]
use libp2p::{dns, noise, quic};

use crate::{Failure, Way, in_words};

/// An error of a transport that compares identities: this other peer responds at the address.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct OtherPeer {
    pub found: PeerId,
    /// Whether the address is one of this machine, which says nothing about a peer that also has other addresses: any
    /// machine with Docker has 172.17.0.1.
    pub is_here: bool,
}

impl fmt::Display for OtherPeer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        Failure::WrongIdentity(self.found).fmt(f)
    }
}

impl Error for OtherPeer {}

/// Returns why a dial failed; of several addresses, at the one where it came furthest.
#[must_use]
pub fn of_dial(error: &DialError) -> Failure {
    match error {
        DialError::LocalPeerId { .. } => Failure::Ourselves,
        DialError::NoAddresses => Failure::NoAddress,
        DialError::DialPeerConditionFalse(_) => Failure::AlreadyDialed,
        DialError::Aborted => Failure::GivenUp,
        DialError::WrongPeerId { obtained, .. } => Failure::WrongIdentity(*obtained),
        DialError::Denied { .. } => Failure::Denied,
        DialError::Transport(tried) => {
            let is_telling = tried.iter().any(|(_, error)| !is_by_bystander(error));
            let telling = tried.iter().filter(|(_, error)| !is_telling || !is_by_bystander(error));
            furthest(telling.map(|(address, error)| of_transport(address, error)))
        }
    }
}

/// Returns whether a program on this machine took the place of the dialed peer.
fn is_by_bystander(error: &TransportError<io::Error>) -> bool {
    let TransportError::Other(error) = error else { return false };
    chain(error).any(|error| error.downcast_ref::<OtherPeer>().is_some_and(|other| other.is_here))
}

/// Returns the failure that came furthest: a refusal tells more than a missing route.
fn furthest(failures: impl Iterator<Item = Failure>) -> Failure {
    let (mut best, mut all_ways) = (None, BTreeSet::new());
    for failure in failures {
        match failure {
            Failure::NoTransport(ways) => all_ways.extend(ways),
            failure if best.as_ref().is_none_or(|best| rank(best) < rank(&failure)) => best = Some(failure),
            _ => {}
        }
    }
    best.unwrap_or_else(|| {
        if all_ways.is_empty() { Failure::NoAddress } else { Failure::NoTransport(all_ways.into_iter().collect()) }
    })
}

/// Returns how far a dial came before this failure: highest if the peer responded, lowest if there was nothing to dial.
fn rank(failure: &Failure) -> u8 {
    match failure {
        Failure::WrongIdentity(_) | Failure::Ourselves | Failure::Twin | Failure::Denied => 9,
        Failure::NoProtocol | Failure::NotLibp2p | Failure::NoNoise => 8,
        Failure::Reset | Failure::Closed | Failure::ClosedThere => 7,
        Failure::Refused => 6,
        Failure::TimedOut => 5,
        Failure::Other(_) | Failure::OpenFiles(_) => 4,
        Failure::Unreachable | Failure::NotAllowed | Failure::NoListener => 3,
        Failure::NameServers => 2,
        Failure::NoSuchName | Failure::LinkLocal => 1,
        _ => 0,
    }
}

/// Returns why a connection closed. `idle` is the time after which the swarm closes idle ones, if it is known.
#[must_use]
pub fn of_closing(cause: Option<&ConnectionError>, idle: Option<Duration>) -> Failure {
    match cause {
        None => Failure::ClosedHere,
        Some(ConnectionError::KeepAliveTimeout) => idle.map_or(Failure::ClosedHere, Failure::Idle),
        Some(ConnectionError::IO(error)) => match of_chain(error) {
            silence @ (Failure::TimedOut | Failure::Unreachable) => silence,
            _ => Failure::ClosedThere,
        },
    }
}

/// Returns why a request failed. kad's error type is private. If it has no source, the response was of the wrong kind;
/// otherwise the source is an error of the stream.
#[must_use]
pub fn of_request(error: &dyn Error) -> Failure {
    match error.source().map(of_chain) {
        None => Failure::WrongMessage,
        Some(Failure::Refused) => Failure::NoProtocol, // kad's error for an unsupported protocol
        Some(failure) => failure,
    }
}

/// Returns whether a request failed because its connection is closing, as streams of QUIC notice first.
#[must_use]
pub fn is_closing(error: &dyn Error) -> bool {
    let is_gone = |error: &io::Error| error.kind() == io::ErrorKind::NotConnected;
    error.source().is_some_and(|source| chain(source).any(|error| error.downcast_ref().is_some_and(is_gone)))
}

/// Returns whether a dial failed because another program uses the port that it was to leave from.
#[must_use]
pub fn is_port_taken(error: &io::Error) -> bool {
    let is_taken = |error: &io::Error| match error.kind() {
        io::ErrorKind::PermissionDenied => cfg!(windows), // Windows returns this if a port may not be shared
        kind => kind == io::ErrorKind::AddrInUse,
    };
    chain(error).any(|error| error.downcast_ref().is_some_and(is_taken))
}

fn of_transport(address: &Multiaddr, error: &TransportError<io::Error>) -> Failure {
    match error {
        TransportError::MultiaddrNotSupported(address) => unspoken(address),
        TransportError::Other(error) => match of_chain(error) {
            Failure::Reset | Failure::Closed => Failure::ClosedThere, // during the handshake
            Failure::NoProtocol => Failure::NoNoise,                  // it supports none of the handshakes
            Failure::Other(_) if chain(error).any(is_garbled) => Failure::NotLibp2p,
            failure if is_link_local(address) && rank(&failure) <= rank(&Failure::TimedOut) => Failure::LinkLocal,
            failure => failure,
        },
    }
}

/// Returns the failure for an address that no transport supports.
#[must_use]
pub fn unspoken(address: &Multiaddr) -> Failure {
    Failure::NoTransport(vec![Way::of(address)])
}

fn is_link_local(address: &Multiaddr) -> bool {
    address.iter().any(|part| matches!(part, Protocol::Ip6(ip) if ip.is_unicast_link_local()))
}

/// Converts the first error in a chain that is known; if there is none, uses the text of the last error that has any.
pub fn of_chain(error: &(dyn Error + 'static)) -> Failure {
    let words = || chain(error).map(in_words).filter(|words| !words.is_empty()).last();
    chain(error).find_map(of_one).unwrap_or_else(|| Failure::Other(words().unwrap_or_default()))
}

/// Returns an error and all its sources.
fn chain<'a>(outermost: &'a (dyn Error + 'static)) -> impl Iterator<Item = &'a (dyn Error + 'static)> {
    std::iter::successors(Some(outermost), |&error| {
        // the source of an `io::Error` that wraps an error is that error's source, not the error itself
        let wrapped = error.downcast_ref::<io::Error>().and_then(io::Error::get_ref);
        wrapped.map(|inner| inner as _).or_else(|| error.source())
    })
}

fn is_garbled(error: &(dyn Error + 'static)) -> bool {
    error.downcast_ref::<io::Error>().is_some_and(|error| error.kind() == io::ErrorKind::InvalidData)
}

fn of_one(error: &(dyn Error + 'static)) -> Option<Failure> {
    if let Some(other) = error.downcast_ref::<OtherPeer>() {
        return Some(Failure::WrongIdentity(other.found));
    }
    if let Some(error) = error.downcast_ref::<io::Error>() {
        if let Some(most) = open_files(error) {
            return Some(Failure::OpenFiles(most));
        }
        return match error.kind() {
            io::ErrorKind::TimedOut => Some(Failure::TimedOut),
            io::ErrorKind::ConnectionRefused => Some(Failure::Refused),
            io::ErrorKind::HostUnreachable
            | io::ErrorKind::NetworkUnreachable
            | io::ErrorKind::NetworkDown
            | io::ErrorKind::AddrNotAvailable => Some(Failure::Unreachable),
            io::ErrorKind::PermissionDenied => Some(Failure::NotAllowed),
            io::ErrorKind::UnexpectedEof | io::ErrorKind::ConnectionReset => Some(Failure::Reset),
            io::ErrorKind::ConnectionAborted
            | io::ErrorKind::BrokenPipe
            | io::ErrorKind::NotConnected
            | io::ErrorKind::WriteZero => Some(Failure::Closed), // quinn and yamux use these too
            _ => None,
        };
    }
    if let Some(TransportTimeoutError::Timeout) = error.downcast_ref::<TransportTimeoutError<io::Error>>() {
        return Some(Failure::TimedOut);
    }
    if let Some(MemoryTransportError::Unreachable) = error.downcast_ref() {
        return Some(Failure::NoListener);
    }
    #[cfg(feature = "transports")]
    if let Some(failure) = of_transports(error) {
        return Some(failure);
    }
    match error.downcast_ref() {
        Some(NegotiationError::Failed) => Some(Failure::NoProtocol),
        Some(NegotiationError::ProtocolError(ProtocolError::IoError(_))) | None => None, // its source says more
        Some(NegotiationError::ProtocolError(_)) => Some(Failure::NotLibp2p),
    }
}

/// Returns how many files this program may open, if it failed to open another.
#[cfg(unix)]
fn open_files(error: &io::Error) -> Option<u64> {
    use rustix::{
        io::Errno,
        process::{Resource, getrlimit},
    };
    let is_limit = Errno::from_io_error(error) == Some(Errno::MFILE);
    is_limit.then(|| getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX))
}

/// Other systems have no such limit.
#[cfg(not(unix))]
fn open_files(_: &io::Error) -> Option<u64> {
    None
}

/// Returns what the errors of DNS, QUIC and Noise mean.
#[cfg(feature = "transports")]
fn of_transports(error: &(dyn Error + 'static)) -> Option<Failure> {
    if let Some(error) = error.downcast_ref::<dns::Error<io::Error>>() {
        return of_dns(error);
    }
    if let Some(error) = error.downcast_ref::<quic::Error>() {
        return of_quic(error);
    }
    match error.downcast_ref()? {
        noise::Error::Io(error) if !is_garbled(error) => Some(of_chain(error)),
        _ => Some(Failure::NotLibp2p),
    }
}

#[cfg(feature = "transports")]
fn of_dns(error: &dns::Error<io::Error>) -> Option<Failure> {
    match error {
        dns::Error::MultiaddrNotSupported(address) => Some(unspoken(address)),
        dns::Error::Dial(errors) => {
            Some(furthest(errors.iter().map(|error| of_dns(error).unwrap_or_else(|| of_chain(error)))))
        }
        dns::Error::ResolveError(error) if error.is_no_records_found() => Some(Failure::NoSuchName),
        // for names without a suitable address, libp2p has only a message
        dns::Error::ResolveError(error) if error.as_metrics_label() == "message" => Some(Failure::NoSuchName),
        dns::Error::ResolveError(_) => Some(Failure::NameServers),
        dns::Error::TooManyLookups => Some(Failure::NoSuchName),
        dns::Error::Transport(_) => None, // its source is more specific
    }
}

#[cfg(feature = "transports")]
fn of_quic(error: &quic::Error) -> Option<Failure> {
    match error {
        quic::Error::HandshakeTimedOut => Some(Failure::TimedOut),
        quic::Error::Reach(_) => Some(Failure::Unreachable),
        quic::Error::Connection(_) => Some(Failure::ClosedThere), // during the handshake; libp2p hides the reason
        quic::Error::Io(error) => Some(of_chain(error)),
        _ => None,
    }
}

#[cfg(all(test, feature = "transports"))]
mod tests {
    use std::{fmt, time::Duration};

    use libp2p::{
        Multiaddr, PeerId,
        swarm::{ConnectionDenied, dial_opts::PeerCondition},
    };

    use super::*;

    fn dial(error: io::Error) -> Failure {
        let address: Multiaddr = "/ip4/127.0.0.1/tcp/1".parse().expect("a multiaddr");
        of_dial(&DialError::Transport(vec![(address, TransportError::Other(error))]))
    }

    /// An error of kad's handler, whose real type is private.
    #[derive(Debug)]
    struct Query(Option<io::Error>);

    impl fmt::Display for Query {
        fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
            f.write_str("a query failed")
        }
    }

    impl Error for Query {
        fn source(&self) -> Option<&(dyn Error + 'static)> {
            self.0.as_ref().map(|error| error as _)
        }
    }

    #[test]
    fn dial_failure_is_the_innermost_error() {
        let wrapped = |error: io::Error| io::Error::other(TransportTimeoutError::Other(error));
        for (error, failure) in [
            (wrapped(io::ErrorKind::ConnectionRefused.into()), Failure::Refused),
            (wrapped(io::ErrorKind::HostUnreachable.into()), Failure::Unreachable),
            (wrapped(io::Error::other(MemoryTransportError::Unreachable)), Failure::NoListener),
            (io::Error::other(TransportTimeoutError::<io::Error>::Timeout), Failure::TimedOut),
            (wrapped(io::Error::other(quic::Error::HandshakeTimedOut)), Failure::TimedOut),
            (wrapped(io::Error::other(NegotiationError::Failed)), Failure::NoNoise),
            (
                wrapped(io::Error::other(NegotiationError::from(io::Error::from(io::ErrorKind::ConnectionReset)))),
                Failure::ClosedThere,
            ),
            (wrapped(io::ErrorKind::UnexpectedEof.into()), Failure::ClosedThere),
            (wrapped(io::Error::other("ate by a cat")), Failure::Other("ate by a cat".to_owned())),
        ] {
            assert_eq!(dial(error), failure);
        }
        let (peer, address) = (PeerId::random(), Multiaddr::empty());
        assert_eq!(of_dial(&DialError::NoAddresses), Failure::NoAddress);
        assert_eq!(of_dial(&DialError::Aborted), Failure::GivenUp);
        assert_eq!(of_dial(&DialError::DialPeerConditionFalse(PeerCondition::NotDialing)), Failure::AlreadyDialed);
        assert_eq!(of_dial(&DialError::Denied { cause: ConnectionDenied::new("full") }), Failure::Denied);
        assert_eq!(of_dial(&DialError::LocalPeerId { address: address.clone() }), Failure::Ourselves);
        assert_eq!(
            of_dial(&DialError::WrongPeerId { obtained: peer, address: address.clone() }),
            Failure::WrongIdentity(peer)
        );
        let unspoken = TransportError::MultiaddrNotSupported(address.clone());
        let nowhere = Failure::NoTransport(vec![Way::NoPlace]);
        assert_eq!(of_dial(&DialError::Transport(vec![(address, unspoken)])), nowhere);
    }

    #[test]
    fn program_on_this_machine_says_little_about_peer_elsewhere() {
        let at = |address: &str, error| (address.parse().expect("a multiaddr"), TransportError::Other(error));
        let found = PeerId::random();
        let other = |is_here| at("/ip4/172.17.0.1/tcp/1", io::Error::other(OtherPeer { found, is_here }));
        let refused = || at("/ip4/10.0.0.1/tcp/1", io::ErrorKind::ConnectionRefused.into());
        for (tried, failure) in [
            (vec![other(true), refused()], Failure::Refused),
            (vec![other(false), refused()], Failure::WrongIdentity(found)),
            (vec![other(true)], Failure::WrongIdentity(found)),
        ] {
            assert_eq!(of_dial(&DialError::Transport(tried)), failure);
        }
    }

    #[test]
    fn request_failure_is_its_streams_or_responses() {
        for (kind, failure) in [
            (io::ErrorKind::TimedOut, Failure::TimedOut),
            (io::ErrorKind::UnexpectedEof, Failure::Reset),
            (io::ErrorKind::ConnectionReset, Failure::Reset),
            (io::ErrorKind::BrokenPipe, Failure::Closed),
            (io::ErrorKind::NotConnected, Failure::Closed),
            (io::ErrorKind::WriteZero, Failure::Closed),
            (io::ErrorKind::ConnectionRefused, Failure::NoProtocol),
        ] {
            assert_eq!(of_request(&Query(Some(kind.into()))), failure, "{kind:?}");
        }
        assert_eq!(of_request(&Query(None)), Failure::WrongMessage);
    }

    #[test]
    fn close_reason_tells_which_side_closed() {
        let closing = |cause| of_closing(cause, Some(Duration::from_secs(10)));
        assert_eq!(closing(None), Failure::ClosedHere);
        assert_eq!(closing(Some(&ConnectionError::KeepAliveTimeout)), Failure::Idle(Duration::from_secs(10)));
        assert_eq!(closing(Some(&ConnectionError::IO(io::ErrorKind::BrokenPipe.into()))), Failure::ClosedThere);
    }

    /// All errors of libp2p that can be built here; the tests use them as failures of dials and of requests.
    fn all_errors() -> Vec<io::Error> {
        use std::io::ErrorKind as Kind;
        let kinds = [
            Kind::NotFound,
            Kind::PermissionDenied,
            Kind::ConnectionRefused,
            Kind::ConnectionReset,
            Kind::HostUnreachable,
            Kind::NetworkUnreachable,
            Kind::ConnectionAborted,
            Kind::NotConnected,
            Kind::AddrInUse,
            Kind::AddrNotAvailable,
            Kind::NetworkDown,
            Kind::BrokenPipe,
            Kind::AlreadyExists,
            Kind::WouldBlock,
            Kind::InvalidInput,
            Kind::InvalidData,
            Kind::TimedOut,
            Kind::WriteZero,
            Kind::Interrupted,
            Kind::Unsupported,
            Kind::UnexpectedEof,
            Kind::OutOfMemory,
            Kind::Other,
        ];
        let address: Multiaddr = "/ip4/127.0.0.1/tcp/1/ws".parse().expect("a multiaddr");
        let mut all: Vec<io::Error> = kinds.into_iter().map(io::Error::from).collect();
        all.extend((1..134).map(io::Error::from_raw_os_error));
        let dns = |error: dns::Error<io::Error>| io::Error::other(error);
        all.extend([
            io::Error::other(TransportTimeoutError::<io::Error>::Timeout),
            io::Error::other(TransportTimeoutError::<io::Error>::TimerError(io::Error::other("no timer"))),
            io::Error::other(MemoryTransportError::Unreachable),
            io::Error::other(MemoryTransportError::AlreadyInUse),
            io::Error::other(NegotiationError::Failed),
            io::Error::other(NegotiationError::ProtocolError(ProtocolError::InvalidMessage)),
            io::Error::other(NegotiationError::ProtocolError(ProtocolError::InvalidProtocol)),
            io::Error::other(NegotiationError::ProtocolError(ProtocolError::TooManyProtocols)),
            io::Error::other(NegotiationError::ProtocolError(ProtocolError::IoError(Kind::UnexpectedEof.into()))),
            io::Error::other(noise::Error::BadSignature),
            io::Error::other(noise::Error::UnexpectedKey),
            io::Error::other(noise::Error::InvalidLength),
            io::Error::other(noise::Error::AuthenticationFailed),
            io::Error::other(noise::Error::Io(Kind::ConnectionReset.into())),
            io::Error::other(quic::Error::HandshakeTimedOut),
            io::Error::other(quic::Error::NoActiveListenerForDialAsListener),
            io::Error::other(quic::Error::HolePunchInProgress(([127, 0, 0, 1], 1).into())),
            io::Error::other(quic::Error::Io(Kind::NetworkUnreachable.into())),
            dns(dns::Error::TooManyLookups),
            dns(dns::Error::MultiaddrNotSupported(address.clone())),
            dns(dns::Error::Transport(Kind::ConnectionRefused.into())),
            dns(dns::Error::ResolveError("No Matching Records Found".into())),
            dns(dns::Error::Dial(vec![
                dns::Error::TooManyLookups,
                dns::Error::Transport(io::Error::other("some\n - thing")),
            ])),
            dns(dns::Error::Dial(Vec::new())),
            io::Error::other("Query { name: Name(\"x\"), query_type: A }"),
        ]);
        all
    }

    #[test]
    fn every_libp2p_error_has_readable_text() {
        let address: Multiaddr = "/ip6/fe80::1/tcp/4001".parse().expect("a multiaddr");
        let mut failures: Vec<Failure> = all_errors().into_iter().map(dial).collect();
        failures.extend(all_errors().into_iter().map(|error| of_request(&Query(Some(error)))));
        failures.extend(all_errors().iter().map(|error| of_chain(error)));
        failures.extend(all_errors().into_iter().map(|error| {
            let wrapped = io::Error::other(TransportTimeoutError::Other(error));
            of_dial(&DialError::Transport(vec![(address.clone(), TransportError::Other(wrapped))]))
        }));
        failures.extend([
            of_closing(Some(&ConnectionError::IO(io::ErrorKind::BrokenPipe.into())), None),
            of_dial(&DialError::Transport(Vec::new())),
        ]);
        for failure in failures {
            let said = failure.to_string();
            let code = ["Error", "Some(", "None", "{", "}", "::", "os error", "\u{fffd}", "\n"];
            assert!(!said.is_empty() && !code.iter().any(|part| said.contains(part)), "{failure:?}: {said}");
        }
    }
}
