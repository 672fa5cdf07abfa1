//! Classifies libp2p's errors as [`Failure`]s. No other module inspects those errors.

use std::{collections::BTreeSet, error::Error, fmt, io, iter, time::Duration};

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

use crate::{Failure, Way, plain_error_message};

/// How far a dial got, from worst to best.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Progress {
    NotDialed,
    NoUsableAddress,
    /// The attempt has led to this machine instead of the peer's, so it says nothing about the peer.
    Misdirected,
    NameUnresolved,
    NoRoute,
    Unexplained,
    TimedOut,
    Refused,
    /// The transport has explained why the handshake failed, for example with an expired certificate.
    Explained,
    /// This outranks an explanation, because it may be worth a retry.
    Closed,
    Incompatible,
    Identified,
}

impl From<&Failure> for Progress {
    fn from(failure: &Failure) -> Self {
        match failure {
            Failure::WrongIdentity(_)
            | Failure::Ourselves
            | Failure::Twin
            | Failure::Denied
            | Failure::PeerAway
            | Failure::PeerLocalOnly => Self::Identified,
            Failure::NoProtocol | Failure::NotLibp2p | Failure::NoNoise => Self::Incompatible,
            Failure::Reset | Failure::Closed | Failure::ClosedThere => Self::Closed,
            Failure::Refused => Self::Refused,
            Failure::TimedOut => Self::TimedOut,
            Failure::Other(_) | Failure::OpenFiles(_) | Failure::Away => Self::Unexplained,
            Failure::Unreachable | Failure::NotAllowed | Failure::NoListener => Self::NoRoute,
            Failure::NameServers => Self::NameUnresolved,
            Failure::NoSuchName | Failure::LinkLocal => Self::NoUsableAddress,
            _ => Self::NotDialed,
        }
    }
}

/// The text of quinn's idle timeout, whose type libp2p hides.
const QUIC_TIMEOUT: &str = "timed out";

/// The error that an identity-checking transport returns when the wrong peer responds at an address.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct OtherPeer {
    /// The peer that responded.
    pub found: PeerId,
    /// Whether the address belongs to this machine. The mismatch then says nothing about a peer that also has other
    /// addresses. For example, every machine that runs Docker has the address 172.17.0.1.
    pub is_here: bool,
}

impl fmt::Display for OtherPeer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        Failure::WrongIdentity(self.found).fmt(f)
    }
}

impl Error for OtherPeer {}

/// The error that a transport returns when this machine refuses a connection that was meant for another machine with
/// the same address.
#[derive(Clone, Copy, Debug)]
pub struct RefusedHere;

impl fmt::Display for RefusedHere {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        Failure::Refused.fmt(f)
    }
}

impl Error for RefusedHere {}

/// Classifies a failed dial. If several addresses were tried, the attempt that got furthest decides.
#[must_use]
pub fn from_dial_error(error: &DialError) -> Failure {
    match error {
        DialError::LocalPeerId { .. } => Failure::Ourselves,
        DialError::NoAddresses => Failure::NoAddress,
        DialError::DialPeerConditionFalse(_) => Failure::AlreadyDialed,
        DialError::Aborted => Failure::GivenUp,
        DialError::WrongPeerId { obtained, .. } => Failure::WrongIdentity(*obtained),
        DialError::Denied { .. } => Failure::Denied,
        DialError::Transport(attempts) => {
            most_informative(attempts.iter().map(|(address, error)| from_transport_error(address, error)))
        }
    }
}

/// Returns whether this machine, or a program on it, responded instead of the dialed peer.
fn is_misdirected(error: &(dyn Error + 'static)) -> bool {
    error_chain(error)
        .any(|error| error.is::<RefusedHere>() || error.downcast_ref::<OtherPeer>().is_some_and(|other| other.is_here))
}

/// A failed dial of one address.
struct FailedAttempt {
    failure: Failure,
    progress: Progress,
}

impl FailedAttempt {
    /// Ranks `failure`, which is the classification of `error`.
    fn new(failure: Failure, error: &(dyn Error + 'static)) -> Self {
        let progress = match failure {
            _ if is_misdirected(error) => Progress::Misdirected,
            Failure::Other(_) if has_explanation(error) => Progress::Explained,
            _ => Progress::from(&failure),
        };
        Self { failure, progress }
    }
}

impl From<Failure> for FailedAttempt {
    fn from(failure: Failure) -> Self {
        Self { progress: Progress::from(&failure), failure }
    }
}

/// Returns whether a transport has explained `error` in its own words, by giving a [`Failure::Other`] as the cause.
fn has_explanation(error: &(dyn Error + 'static)) -> bool {
    error_chain(error).any(|cause| {
        #[cfg(feature = "transports")]
        if let Some(dns::Error::Dial(errors)) = cause.downcast_ref::<dns::Error<io::Error>>() {
            return errors.iter().any(|error| has_explanation(error));
        }
        matches!(cause.downcast_ref(), Some(Failure::Other(_)))
    })
}

/// Picks the failure of the attempt that got furthest. A refused connection, for example, says more than a missing
/// route. Unsupported addresses are reported only if no address could be tried.
fn most_informative(attempts: impl Iterator<Item = FailedAttempt>) -> Failure {
    let mut best: Option<FailedAttempt> = None;
    let mut unsupported_ways = BTreeSet::new();
    for attempt in attempts {
        if let Failure::NoTransport(ways) = attempt.failure {
            unsupported_ways.extend(ways);
        } else if best.as_ref().is_none_or(|best| best.progress < attempt.progress) {
            best = Some(attempt);
        }
    }

    match best {
        Some(attempt) => attempt.failure,
        None if unsupported_ways.is_empty() => Failure::NoAddress,
        None => Failure::NoTransport(unsupported_ways.into_iter().collect()),
    }
}

/// Classifies why a connection closed. `idle_timeout` is the swarm's idle connection timeout, if the caller knows it.
#[must_use]
pub fn from_close_cause(cause: Option<&ConnectionError>, idle_timeout: Option<Duration>) -> Failure {
    match cause {
        None => Failure::ClosedHere,
        Some(ConnectionError::KeepAliveTimeout) => idle_timeout.map_or(Failure::ClosedHere, Failure::Idle),
        Some(ConnectionError::IO(error)) => match from_error_chain(error) {
            failure @ (Failure::TimedOut | Failure::Unreachable) => failure,
            // Without the `transports` feature, only this text identifies a timeout of QUIC.
            Failure::Other(message) if message == QUIC_TIMEOUT => Failure::TimedOut,
            _ => Failure::ClosedThere,
        },
    }
}

/// Classifies a failed Kademlia request.
///
/// kad's error type is private, so its variants are told apart by their source. A stream error has one, and a response
/// of the wrong kind does not.
#[must_use]
pub fn from_request_error(error: &dyn Error) -> Failure {
    let Some(source) = error.source() else { return Failure::WrongMessage };
    match from_error_chain(source) {
        // kad reports an unsupported protocol as a refused connection.
        Failure::Refused => Failure::NoProtocol,
        failure => failure,
    }
}

/// Returns whether a request failed because its connection is closing. QUIC streams notice this before the swarm does.
#[must_use]
pub fn is_closing(error: &dyn Error) -> bool {
    error.source().is_some_and(|source| io_error_kinds(source).any(|kind| kind == io::ErrorKind::NotConnected))
}

/// Returns whether a dial failed because another program is using its source port.
#[must_use]
pub fn is_port_taken(error: &io::Error) -> bool {
    io_error_kinds(error).any(|kind| match kind {
        io::ErrorKind::AddrInUse => true,
        // Windows denies access to a port that may not be shared.
        io::ErrorKind::PermissionDenied => cfg!(windows),
        _ => false,
    })
}

fn from_transport_error(address: &Multiaddr, error: &TransportError<io::Error>) -> FailedAttempt {
    let error = match error {
        TransportError::MultiaddrNotSupported(address) => return unsupported_address(address).into(),
        TransportError::Other(error) => error,
    };

    let classified = error_chain(error).find_map(classify).or_else(|| classify_dns_text(&error.to_string()));
    let failure = match classified.unwrap_or_else(|| from_error_chain(error)) {
        // The peer hung up during the handshake.
        Failure::Reset | Failure::Closed => Failure::ClosedThere,
        // The peer supports none of this node's handshake protocols.
        Failure::NoProtocol => Failure::NoNoise,
        Failure::Other(_) if io_error_kinds(error).any(|kind| kind == io::ErrorKind::InvalidData) => Failure::NotLibp2p,
        failure if is_link_local(address) && Progress::from(&failure) <= Progress::TimedOut => Failure::LinkLocal,
        failure => failure,
    };
    FailedAttempt::new(failure, error)
}

/// Returns the failure for an address that no transport supports.
#[must_use]
pub fn unsupported_address(address: &Multiaddr) -> Failure {
    Failure::NoTransport(vec![Way::from_address(address)])
}

fn is_link_local(address: &Multiaddr) -> bool {
    address.iter().any(|part| matches!(part, Protocol::Ip6(ip) if ip.is_unicast_link_local()))
}

/// Classifies an error by the outermost cause that is recognized, by its type or else by its text. If none is, the result
/// is [`Failure::Other`] with the innermost readable message.
pub fn from_error_chain(error: &(dyn Error + 'static)) -> Failure {
    if let Some(failure) = error_chain(error).find_map(classify) {
        return failure;
    }
    if let Some(failure) = error_chain(error).find_map(|error| classify_text(&error.to_string())) {
        return failure;
    }
    let message = error_chain(error).map(plain_error_message).filter(|message| !message.is_empty()).last();
    Failure::Other(message.unwrap_or_default())
}

/// Iterates over an error and all of its causes.
fn error_chain<'a>(outermost: &'a (dyn Error + 'static)) -> impl Iterator<Item = &'a (dyn Error + 'static)> {
    iter::successors(Some(outermost), |&error| {
        // `io::Error::source` skips the wrapped error and returns that error's own source.
        match error.downcast_ref::<io::Error>().and_then(io::Error::get_ref) {
            Some(wrapped) => Some(wrapped),
            None => error.source(),
        }
    })
}

/// Iterates over the kinds of all I/O errors in an error's chain.
fn io_error_kinds(error: &(dyn Error + 'static)) -> impl Iterator<Item = io::ErrorKind> {
    error_chain(error).filter_map(|error| error.downcast_ref::<io::Error>()).map(io::Error::kind)
}

/// Classifies one link of an error chain. Returns `None` if the decision should be left to its source.
fn classify(error: &(dyn Error + 'static)) -> Option<Failure> {
    if let Some(failure) = error.downcast_ref::<Failure>() {
        return Some(failure.clone());
    }
    if let Some(other) = error.downcast_ref::<OtherPeer>() {
        return Some(Failure::WrongIdentity(other.found));
    }
    if error.is::<RefusedHere>() {
        return Some(Failure::Refused);
    }
    if let Some(error) = error.downcast_ref::<io::Error>() {
        return classify_io(error);
    }
    if let Some(TransportTimeoutError::Timeout) = error.downcast_ref::<TransportTimeoutError<io::Error>>() {
        return Some(Failure::TimedOut);
    }
    if let Some(MemoryTransportError::Unreachable) = error.downcast_ref() {
        return Some(Failure::NoListener);
    }
    #[cfg(feature = "transports")]
    if let Some(failure) = classify_optional_transport(error) {
        return Some(failure);
    }
    match error.downcast_ref()? {
        NegotiationError::Failed => Some(Failure::NoProtocol),
        NegotiationError::ProtocolError(ProtocolError::IoError(_)) => None,
        NegotiationError::ProtocolError(_) => Some(Failure::NotLibp2p),
    }
}

/// Classifies an error whose type is hidden. The transports of a `SwarmBuilder` wrap their errors in `Either`, which
/// passes on an error's text, but not the error itself.
fn classify_text(message: &str) -> Option<Failure> {
    // These are the texts of `TransportTimeoutError` and of QUIC's handshake.
    const TIMEOUTS: [&str; 2] = ["Timeout has been reached", "Handshake with the remote timed out"];

    let os_error = message.split_once("(os error ").and_then(|(_, rest)| rest.split_once(')')?.0.parse().ok());
    match os_error {
        Some(code) => classify_io(&io::Error::from_raw_os_error(code)),
        None => TIMEOUTS.iter().any(|text| message.contains(text)).then_some(Failure::TimedOut),
    }
}

/// Classifies the errors of `SwarmBuilder::with_dns`, whose type is hidden too. Their text has a line for each address.
fn classify_dns_text(message: &str) -> Option<Failure> {
    const NO_SUCH_NAME: [&str; 3] = ["no records found", "No Matching Records Found", "Too many DNS lookups"];
    const NO_ANSWER: [&str; 3] = ["request timed out", "no connections available", "error response: "];

    let failures = message.lines().filter_map(|cause| match cause.split_once("Unsupported resolved address: ") {
        Some((_, address)) => Some(unsupported_address(&address.parse().ok()?)),
        None if NO_SUCH_NAME.iter().any(|text| cause.contains(text)) => Some(Failure::NoSuchName),
        None if NO_ANSWER.iter().any(|text| cause.contains(text)) => Some(Failure::NameServers),
        None => classify_text(cause).or_else(|| Some(Failure::Other(cause.strip_prefix(" - ")?.to_owned()))),
    });
    let best = most_informative(failures.map(FailedAttempt::from));
    (!matches!(best, Failure::NoAddress | Failure::Other(_))).then_some(best)
}

fn classify_io(error: &io::Error) -> Option<Failure> {
    if let Some(limit) = exceeded_file_limit(error) {
        return Some(Failure::OpenFiles(limit));
    }
    // macOS reports a neighbor that does not answer ARP in this way, for which there is no `ErrorKind`.
    #[cfg(unix)]
    if rustix::io::Errno::from_io_error(error) == Some(rustix::io::Errno::HOSTDOWN) {
        return Some(Failure::Unreachable);
    }
    match error.kind() {
        io::ErrorKind::TimedOut => Some(Failure::TimedOut),
        io::ErrorKind::ConnectionRefused => Some(Failure::Refused),
        io::ErrorKind::HostUnreachable
        | io::ErrorKind::NetworkUnreachable
        | io::ErrorKind::NetworkDown
        | io::ErrorKind::AddrNotAvailable => Some(Failure::Unreachable),
        io::ErrorKind::PermissionDenied => Some(Failure::NotAllowed),
        io::ErrorKind::UnexpectedEof | io::ErrorKind::ConnectionReset => Some(Failure::Reset),
        // quinn and yamux also use these kinds to report a closed connection.
        io::ErrorKind::ConnectionAborted
        | io::ErrorKind::BrokenPipe
        | io::ErrorKind::NotConnected
        | io::ErrorKind::WriteZero => Some(Failure::Closed),
        _ => None,
    }
}

/// Returns the process's limit on open files if reaching it is what caused `error`.
#[cfg(unix)]
fn exceeded_file_limit(error: &io::Error) -> Option<u64> {
    use rustix::{
        io::Errno,
        process::{Resource, getrlimit},
    };

    if Errno::from_io_error(error) != Some(Errno::MFILE) {
        return None;
    }
    Some(getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX))
}

/// Only Unix has a limit on open files.
#[cfg(not(unix))]
fn exceeded_file_limit(_: &io::Error) -> Option<u64> {
    None
}

/// Classifies the errors of DNS, QUIC and Noise, which are available only with the `transports` feature.
#[cfg(feature = "transports")]
fn classify_optional_transport(error: &(dyn Error + 'static)) -> Option<Failure> {
    if let Some(error) = error.downcast_ref::<dns::Error<io::Error>>() {
        return classify_dns(error);
    }
    if let Some(error) = error.downcast_ref::<quic::Error>() {
        return classify_quic(error);
    }
    match error.downcast_ref()? {
        noise::Error::Io(error) if error.kind() != io::ErrorKind::InvalidData => Some(from_error_chain(error)),
        _ => Some(Failure::NotLibp2p),
    }
}

#[cfg(feature = "transports")]
fn classify_dns(error: &dns::Error<io::Error>) -> Option<Failure> {
    match error {
        dns::Error::MultiaddrNotSupported(address) => Some(unsupported_address(address)),
        dns::Error::Dial(errors) => {
            let attempts = errors.iter().map(|error| FailedAttempt::new(from_error_chain(error), error));
            Some(most_informative(attempts))
        }
        dns::Error::ResolveError(error) if error.is_no_records_found() => Some(Failure::NoSuchName),
        // libp2p reports a name that has no suitable address with a plain message.
        dns::Error::ResolveError(error) if error.as_metrics_label() == "message" => Some(Failure::NoSuchName),
        dns::Error::ResolveError(_) => Some(Failure::NameServers),
        dns::Error::TooManyLookups => Some(Failure::NoSuchName),
        dns::Error::Transport(_) => None,
    }
}

#[cfg(feature = "transports")]
fn classify_quic(error: &quic::Error) -> Option<Failure> {
    match error {
        quic::Error::HandshakeTimedOut => Some(Failure::TimedOut),
        quic::Error::Reach(_) => Some(Failure::Unreachable),
        quic::Error::Connection(error) if error.to_string() == QUIC_TIMEOUT => Some(Failure::TimedOut),
        quic::Error::Connection(_) => Some(Failure::ClosedThere),
        quic::Error::Io(error) => Some(from_error_chain(error)),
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

    /// Classifies a dial of a single address that failed with `error`.
    fn dial_failure(error: io::Error) -> Failure {
        let address: Multiaddr = "/ip4/127.0.0.1/tcp/1".parse().expect("the address should be valid");
        from_dial_error(&DialError::Transport(vec![(address, TransportError::Other(error))]))
    }

    /// Wraps an error the way a transport with a timeout does.
    fn inside_timeout(error: io::Error) -> io::Error {
        io::Error::other(TransportTimeoutError::Other(error))
    }

    /// Stands in for the error type of kad's handler, which is private.
    #[derive(Debug)]
    struct HandlerError(Option<io::Error>);

    impl fmt::Display for HandlerError {
        fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
            f.write_str("a query failed")
        }
    }

    impl Error for HandlerError {
        fn source(&self) -> Option<&(dyn Error + 'static)> {
            self.0.as_ref().map(|error| error as _)
        }
    }

    #[test]
    fn dial_failure_is_the_innermost_error() {
        for (error, expected) in [
            (inside_timeout(io::ErrorKind::ConnectionRefused.into()), Failure::Refused),
            (inside_timeout(io::ErrorKind::HostUnreachable.into()), Failure::Unreachable),
            (inside_timeout(io::Error::other(MemoryTransportError::Unreachable)), Failure::NoListener),
            (io::Error::other(TransportTimeoutError::<io::Error>::Timeout), Failure::TimedOut),
            (inside_timeout(io::Error::other(quic::Error::HandshakeTimedOut)), Failure::TimedOut),
            (inside_timeout(io::Error::other(NegotiationError::Failed)), Failure::NoNoise),
            (
                inside_timeout(io::Error::other(NegotiationError::from(io::Error::from(
                    io::ErrorKind::ConnectionReset,
                )))),
                Failure::ClosedThere,
            ),
            (inside_timeout(io::ErrorKind::UnexpectedEof.into()), Failure::ClosedThere),
            (inside_timeout(io::Error::other(Failure::NotLibp2p)), Failure::NotLibp2p),
            (inside_timeout(io::Error::other("ate by a cat")), Failure::Other("ate by a cat".to_owned())),
        ] {
            assert_eq!(dial_failure(error), expected);
        }
    }

    #[test]
    fn each_kind_of_dial_error_is_classified() {
        let peer = PeerId::random();
        let address = Multiaddr::empty();
        assert_eq!(from_dial_error(&DialError::NoAddresses), Failure::NoAddress);
        assert_eq!(from_dial_error(&DialError::Aborted), Failure::GivenUp);
        assert_eq!(
            from_dial_error(&DialError::DialPeerConditionFalse(PeerCondition::NotDialing)),
            Failure::AlreadyDialed
        );
        assert_eq!(from_dial_error(&DialError::Denied { cause: ConnectionDenied::new("full") }), Failure::Denied);
        assert_eq!(from_dial_error(&DialError::LocalPeerId { address: address.clone() }), Failure::Ourselves);
        assert_eq!(
            from_dial_error(&DialError::WrongPeerId { obtained: peer, address: address.clone() }),
            Failure::WrongIdentity(peer)
        );

        let unsupported = TransportError::MultiaddrNotSupported(address.clone());
        let error = DialError::Transport(vec![(address, unsupported)]);
        assert_eq!(from_dial_error(&error), Failure::NoTransport(vec![Way::NoPlace]));
    }

    #[test]
    fn wrong_peer_on_this_machine_counts_only_without_other_attempts() {
        let found = PeerId::random();
        let attempt = |address: &str, error| {
            (address.parse().expect("the address should be valid"), TransportError::Other(error))
        };
        let wrong_peer = |other: OtherPeer| attempt("/ip4/172.17.0.1/tcp/1", io::Error::other(other));
        let local = OtherPeer { found, is_here: true };
        let remote = OtherPeer { found, is_here: false };
        let refused = || attempt("/ip4/10.0.0.1/tcp/1", io::ErrorKind::ConnectionRefused.into());
        let undialable = |failure: Failure| attempt("/ip4/10.0.0.1/udp/1", io::Error::other(failure));

        for (attempts, expected) in [
            (vec![wrong_peer(local), refused()], Failure::Refused),
            (vec![wrong_peer(remote), refused()], Failure::WrongIdentity(found)),
            (vec![wrong_peer(local)], Failure::WrongIdentity(found)),
            (vec![attempt("/ip4/172.17.0.1/tcp/1", io::Error::other(RefusedHere))], Failure::Refused),
            (
                vec![undialable(Failure::NoTransport(vec![Way::WebTransport])), wrong_peer(local)],
                Failure::WrongIdentity(found),
            ),
            (vec![undialable(Failure::LinkLocal), wrong_peer(local)], Failure::WrongIdentity(found)),
        ] {
            assert_eq!(from_dial_error(&DialError::Transport(attempts)), expected);
        }
    }

    #[test]
    fn request_error_is_classified_by_its_source() {
        for (kind, expected) in [
            (io::ErrorKind::TimedOut, Failure::TimedOut),
            (io::ErrorKind::UnexpectedEof, Failure::Reset),
            (io::ErrorKind::ConnectionReset, Failure::Reset),
            (io::ErrorKind::BrokenPipe, Failure::Closed),
            (io::ErrorKind::NotConnected, Failure::Closed),
            (io::ErrorKind::WriteZero, Failure::Closed),
            (io::ErrorKind::ConnectionRefused, Failure::NoProtocol),
        ] {
            assert_eq!(from_request_error(&HandlerError(Some(kind.into()))), expected, "{kind:?}");
        }
        assert_eq!(from_request_error(&HandlerError(None)), Failure::WrongMessage);
    }

    #[test]
    fn close_cause_shows_which_side_closed() {
        let idle_timeout = Duration::from_secs(10);
        let close_failure = |cause| from_close_cause(cause, Some(idle_timeout));
        let broken_pipe = ConnectionError::IO(io::ErrorKind::BrokenPipe.into());

        assert_eq!(close_failure(None), Failure::ClosedHere);
        assert_eq!(close_failure(Some(&ConnectionError::KeepAliveTimeout)), Failure::Idle(idle_timeout));
        assert_eq!(close_failure(Some(&broken_pipe)), Failure::ClosedThere);
        assert_eq!(close_failure(Some(&ConnectionError::IO(io::Error::other("timed out")))), Failure::TimedOut);
    }

    /// Returns every I/O and libp2p error that can be constructed outside of libp2p.
    fn sample_errors() -> Vec<io::Error> {
        use std::io::ErrorKind;

        let kinds = [
            ErrorKind::NotFound,
            ErrorKind::PermissionDenied,
            ErrorKind::ConnectionRefused,
            ErrorKind::ConnectionReset,
            ErrorKind::HostUnreachable,
            ErrorKind::NetworkUnreachable,
            ErrorKind::ConnectionAborted,
            ErrorKind::NotConnected,
            ErrorKind::AddrInUse,
            ErrorKind::AddrNotAvailable,
            ErrorKind::NetworkDown,
            ErrorKind::BrokenPipe,
            ErrorKind::AlreadyExists,
            ErrorKind::WouldBlock,
            ErrorKind::InvalidInput,
            ErrorKind::InvalidData,
            ErrorKind::TimedOut,
            ErrorKind::WriteZero,
            ErrorKind::Interrupted,
            ErrorKind::Unsupported,
            ErrorKind::UnexpectedEof,
            ErrorKind::OutOfMemory,
            ErrorKind::Other,
        ];
        let address: Multiaddr = "/ip4/127.0.0.1/tcp/1/ws".parse().expect("the address should be valid");
        let mut errors: Vec<io::Error> = kinds.into_iter().map(io::Error::from).collect();
        errors.extend((1..134).map(io::Error::from_raw_os_error));
        let dns = |error: dns::Error<io::Error>| io::Error::other(error);
        errors.extend([
            io::Error::other(TransportTimeoutError::<io::Error>::Timeout),
            io::Error::other(TransportTimeoutError::<io::Error>::TimerError(io::Error::other("no timer"))),
            io::Error::other(MemoryTransportError::Unreachable),
            io::Error::other(MemoryTransportError::AlreadyInUse),
            io::Error::other(NegotiationError::Failed),
            io::Error::other(NegotiationError::ProtocolError(ProtocolError::InvalidMessage)),
            io::Error::other(NegotiationError::ProtocolError(ProtocolError::InvalidProtocol)),
            io::Error::other(NegotiationError::ProtocolError(ProtocolError::TooManyProtocols)),
            io::Error::other(NegotiationError::ProtocolError(ProtocolError::IoError(ErrorKind::UnexpectedEof.into()))),
            io::Error::other(noise::Error::BadSignature),
            io::Error::other(noise::Error::UnexpectedKey),
            io::Error::other(noise::Error::InvalidLength),
            io::Error::other(noise::Error::AuthenticationFailed),
            io::Error::other(noise::Error::Io(ErrorKind::ConnectionReset.into())),
            io::Error::other(quic::Error::HandshakeTimedOut),
            io::Error::other(quic::Error::NoActiveListenerForDialAsListener),
            io::Error::other(quic::Error::HolePunchInProgress(([127, 0, 0, 1], 1).into())),
            io::Error::other(quic::Error::Io(ErrorKind::NetworkUnreachable.into())),
            dns(dns::Error::TooManyLookups),
            dns(dns::Error::MultiaddrNotSupported(address.clone())),
            dns(dns::Error::Transport(ErrorKind::ConnectionRefused.into())),
            dns(dns::Error::ResolveError("No Matching Records Found".into())),
            dns(dns::Error::Dial(vec![
                dns::Error::TooManyLookups,
                dns::Error::Transport(io::Error::other("some\n - thing")),
            ])),
            dns(dns::Error::Dial(Vec::new())),
            io::Error::other("Query { name: Name(\"x\"), query_type: A }"),
        ]);
        errors
    }

    #[test]
    fn every_libp2p_error_has_readable_text() {
        let link_local_address: Multiaddr = "/ip6/fe80::1/tcp/4001".parse().expect("the address should be valid");
        let mut failures: Vec<Failure> = sample_errors().into_iter().map(dial_failure).collect();
        for error in sample_errors() {
            failures.push(from_error_chain(&error));
            failures.push(from_request_error(&HandlerError(Some(error))));
        }
        for error in sample_errors() {
            let attempt = (link_local_address.clone(), TransportError::Other(inside_timeout(error)));
            failures.push(from_dial_error(&DialError::Transport(vec![attempt])));
        }
        failures.extend([
            from_close_cause(Some(&ConnectionError::IO(io::ErrorKind::BrokenPipe.into())), None),
            from_dial_error(&DialError::Transport(Vec::new())),
        ]);

        for failure in failures {
            let message = failure.to_string();
            assert!(!message.is_empty(), "{failure:?} has no message");
            for marker in ["Error", "Some(", "None", "{", "}", "::", "os error", "\u{fffd}", "\n"] {
                assert!(!message.contains(marker), "the message of {failure:?} contains {marker:?}: {message}");
            }
        }
    }

    #[cfg(unix)]
    #[test]
    fn host_that_is_down_is_unreachable() {
        assert_eq!(classify_io(&rustix::io::Errno::HOSTDOWN.into()), Some(Failure::Unreachable));
    }

    #[test]
    fn hidden_dns_errors_are_classified_by_the_address_that_got_furthest() {
        let os_error = |kind| (1..20_000).map(io::Error::from_raw_os_error).find(|error| error.kind() == kind);
        let [unreachable, refused] = [io::ErrorKind::HostUnreachable, io::ErrorKind::ConnectionRefused]
            .map(|kind| os_error(kind).expect("the system has this error"));
        for (causes, expected) in [
            ("No Matching Records Found", Failure::NoSuchName),
            ("Too many DNS lookups", Failure::NoSuchName),
            ("request timed out", Failure::NameServers),
            (&format!("{unreachable}\n - {refused}"), Failure::Refused),
        ] {
            let error = io::Error::other(format!("Multiple dial errors occurred:\n - {causes}"));
            let attempt = from_transport_error(&Multiaddr::empty(), &TransportError::Other(error));
            assert_eq!(attempt.failure, expected, "{causes}");
        }
    }
}
