//! Serializes and deserializes [`Failure`].
//!
//! A failure is written as a stable code and a message, whose wording may change. Old recordings contain only the
//! message, and this is the only module that parses it.

use std::{borrow::Cow, sync::LazyLock, time::Duration};

use serde::{Deserialize, Deserializer, Serialize, Serializer, de::Error as _};

use crate::{
    Failure, PeerId, Way,
    model::{
        address::parse_peer_id,
        field::{self, seconds},
    },
};

/// The prefix that libp2p-kad gave to every stream error in old recordings.
const STREAM_ERROR_PREFIX: &str = "I/O error during a Kademlia RPC query: ";
/// The text that precedes the ID of an unexpected peer in old recordings.
const WRONG_PEER_PREFIX: &str = "another peer answers there: ";
/// The idle timeout to assume if it cannot be parsed. Some old recordings spell it out as "two minutes".
const FALLBACK_IDLE_TIMEOUT: Duration = Duration::from_secs(120);

/// One failure for each code except `other`, for looking up a failure by its code.
static KNOWN_FAILURES: LazyLock<Vec<Failure>> =
    LazyLock::new(|| Failure::samples().into_iter().filter(|failure| !matches!(failure, Failure::Other(_))).collect());

/// The serialized form of a failure. `failure` holds the code and `reason` the message. Each of the other fields holds
/// the payload of one variant.
#[derive(Default, Serialize, Deserialize)]
struct Fields<'a> {
    #[serde(borrow)]
    failure: Option<Cow<'a, str>>,
    #[serde(borrow)]
    reason: Option<Cow<'a, str>>,
    #[serde(default, with = "field", skip_serializing_if = "Option::is_none")]
    found: Option<PeerId>,
    #[serde(default, with = "seconds", skip_serializing_if = "Option::is_none")]
    after: Option<Duration>,
    #[serde(skip_serializing_if = "Option::is_none")]
    ways: Option<Vec<Way>>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    limit: Option<u64>,
}

impl Fields<'_> {
    /// Returns the failure that the fields describe, or `None` if they describe none. The error is the name of a
    /// missing field.
    fn into_failure(self) -> Result<Option<Failure>, &'static str> {
        let code = self.failure.as_deref();
        if code == Some("open_files")
            && let Some(limit) = self.limit
        {
            return Ok(Some(Failure::OpenFiles(limit)));
        }
        let Some(message) = self.reason else { return Ok(None) };

        let failure = match code {
            None => parse_legacy_message(&message),
            Some("wrong_identity") => Failure::WrongIdentity(self.found.ok_or("found")?),
            Some("idle") => Failure::Idle(self.after.ok_or("after")?),
            Some("no_transport") => Failure::NoTransport(self.ways.unwrap_or_default()),
            Some(code) => match KNOWN_FAILURES.iter().find(|known| known.code() == code) {
                Some(known) => known.clone(),
                // The code is either `other` or one from a later version.
                None => Failure::Other(message.into_owned()),
            },
        };
        Ok(Some(failure))
    }
}

impl Serialize for Failure {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let message = match self {
            // `Display` would sanitize the message, and it has to be read back unchanged.
            Self::Other(message) => Cow::from(message),
            _ => Cow::from(self.to_string()),
        };

        let mut fields = Fields { failure: Some(self.code().into()), reason: Some(message), ..Fields::default() };
        match self {
            Self::WrongIdentity(peer) => fields.found = Some(*peer),
            Self::Idle(timeout) => fields.after = Some(*timeout),
            Self::NoTransport(ways) => fields.ways = Some(ways.clone()),
            Self::OpenFiles(limit) => fields.limit = Some(*limit),
            _ => {}
        }
        fields.serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for Failure {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserialize_optional_failure(deserializer)?.ok_or_else(|| D::Error::missing_field("reason"))
    }
}

/// Deserializes the flattened fields of a failure. Returns `None` if the event has no failure.
///
/// # Errors
/// Returns an error if a field is invalid, or if the code requires a field that is missing.
pub fn deserialize_optional_failure<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<Failure>, D::Error> {
    Fields::deserialize(deserializer)?.into_failure().map_err(D::Error::missing_field)
}

/// Recognizes a failure from its message alone, for recordings that have no codes.
fn parse_legacy_message(message: &str) -> Failure {
    let message = message.strip_prefix(STREAM_ERROR_PREFIX).unwrap_or(message);
    let message = strip_address(message);
    let lowercase = message.to_lowercase();

    if let Some(timeout) = lowercase.strip_circumfix("closed after ", " of rest") {
        return Failure::Idle(humantime::parse_duration(timeout).unwrap_or(FALLBACK_IDLE_TIMEOUT));
    }
    if let Some(peer) = message.strip_prefix(WRONG_PEER_PREFIX).and_then(parse_peer_id) {
        return Failure::WrongIdentity(peer);
    }

    let contains_any = |phrases: &[&str]| phrases.iter().any(|phrase| lowercase.contains(phrase));
    match lowercase.trim_end_matches('.') {
        "the connection closed" => Failure::Closed,
        "closed by this node" => Failure::ClosedHere,
        "no listener on the given port" => Failure::NoListener,
        "no address of it is known" => Failure::NoAddress,
        "it is connected or being dialled already" => Failure::AlreadyDialed,
        "that is this node itself" => Failure::Ourselves,
        "the attempt was given up" => Failure::GivenUp,
        "protocol not supported" => Failure::NoProtocol,
        _ if lowercase.starts_with("the other side closed it") => Failure::ClosedThere,
        _ if contains_any(&["timed out", "timeout", "did not answer within", "no answer within"]) => Failure::TimedOut,
        _ if lowercase.contains("connection refused") => Failure::Refused,
        _ if contains_any(&["end of file", "reset"]) => Failure::Reset,
        _ if lowercase.contains("wrong message type") => Failure::WrongMessage,
        _ if lowercase.contains("no transport here speaks") => Failure::NoTransport(Vec::new()),
        _ => Failure::Other(message.to_owned()),
    }
}

/// Removes a leading multiaddr, as in `/ip4/127.0.0.1/tcp/9: Connection refused`.
fn strip_address(message: &str) -> &str {
    match message.split_once(": ") {
        Some((address, rest)) if address.starts_with('/') => rest,
        _ => message,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn legacy_messages_are_recognized() {
        for (message, expected) in [
            ("I/O error during a Kademlia RPC query: timed out", Failure::TimedOut),
            ("/ip4/127.0.0.1/udp/9/quic-v1: Handshake with the remote timed out.", Failure::TimedOut),
            ("Remote did not answer within 10s", Failure::TimedOut),
            ("/ip4/127.0.0.1/tcp/9: Connection refused (os error 111)", Failure::Refused),
            ("/memory/7: No listener on the given port.", Failure::NoListener),
            (
                "/ip4/10.9.9.9/tcp/1: No route to host (os error 113)",
                Failure::Other("No route to host (os error 113)".to_owned()),
            ),
            ("I/O error during a Kademlia RPC query: unexpected end of file", Failure::Reset),
            ("stream reset by peer", Failure::Reset),
            ("the connection closed", Failure::Closed),
            ("the other side closed it, or the line broke: Connection reset by peer", Failure::ClosedThere),
            ("closed by this node", Failure::ClosedHere),
            ("closed after two minutes of rest", Failure::Idle(Duration::from_secs(120))),
            ("closed after 10s of rest", Failure::Idle(Duration::from_secs(10))),
            ("I/O error during a Kademlia RPC query: protocol not supported", Failure::NoProtocol),
            ("answered PUT_VALUE with the wrong message type, FIND_NODE", Failure::WrongMessage),
            ("Remote answered our Kademlia RPC query with the wrong message type", Failure::WrongMessage),
            ("no address of it is known", Failure::NoAddress),
            ("it is connected or being dialled already", Failure::AlreadyDialed),
            ("that is this node itself", Failure::Ourselves),
            ("the attempt was given up", Failure::GivenUp),
            ("/ip4/1.2.3.4/tcp/1: something odd", Failure::Other("something odd".to_owned())),
        ] {
            assert_eq!(parse_legacy_message(message), expected, "{message}");
        }

        let peer = PeerId::random();
        assert_eq!(parse_legacy_message(&format!("{WRONG_PEER_PREFIX}{peer}")), Failure::WrongIdentity(peer));
    }

    #[test]
    fn unknown_code_keeps_its_message() {
        let fields = Fields { failure: Some("eaten".into()), reason: Some("ate by a cat".into()), ..Fields::default() };
        assert_eq!(fields.into_failure(), Ok(Some(Failure::Other("ate by a cat".to_owned()))));
    }
}
