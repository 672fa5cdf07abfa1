//! Failures in lines: a code, which never changes, and a sentence, which may. Lines from before the codes have only the
//! sentence. This is the only place that parses it.

use std::{borrow::Cow, sync::LazyLock, time::Duration};

use serde::{Deserialize, Deserializer, Serialize, Serializer, de::Error as _};

use crate::{
    Failure, PeerId, Way,
    address::parse_peer_id,
    field::{self, seconds},
};

/// The text that libp2p-kad put before every stream error.
const STREAM: &str = "I/O error during a Kademlia RPC query: ";
/// The former text before the ID of a peer that responded in place of another.
const ANOTHER: &str = "another peer answers there: ";

/// The failures that have a code and nothing else.
static SIMPLE: LazyLock<Vec<Failure>> =
    LazyLock::new(|| Failure::samples().into_iter().filter(|one| !matches!(one, Failure::Other(_))).collect());

#[derive(Serialize, Deserialize)]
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

impl Serialize for Failure {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        let reason = match self {
            Self::Other(words) => words.into(), // unchanged, to be read back
            known => known.to_string().into(),
        };
        let (found, after, ways, limit) = Default::default();
        let mut fields = Fields { failure: Some(self.code().into()), reason: Some(reason), found, after, ways, limit };
        match self {
            Self::WrongIdentity(found) => fields.found = Some(*found),
            Self::Idle(rest) => fields.after = Some(*rest),
            Self::NoTransport(ways) => fields.ways = Some(ways.clone()),
            Self::OpenFiles(most) => fields.limit = Some(*most),
            _ => {}
        }
        fields.serialize(to)
    }
}

impl<'de> Deserialize<'de> for Failure {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        failure_if(from)?.ok_or_else(|| D::Error::missing_field("reason"))
    }
}

/// Reads a failure, if the line has one.
///
/// # Errors
/// Returns which field is missing or wrong.
pub fn failure_if<'de, D: Deserializer<'de>>(from: D) -> Result<Option<Failure>, D::Error> {
    let Fields { failure, reason, found, after, ways, limit } = Fields::deserialize(from)?;
    if let (Some("open_files"), Some(limit)) = (failure.as_deref(), limit) {
        return Ok(Some(Failure::OpenFiles(limit)));
    }
    let read = |reason: Cow<str>| read(failure.as_deref(), &reason, found, after, &ways.unwrap_or_default());
    reason.map(read).transpose().map_err(D::Error::missing_field)
}

/// Returns a failure from its fields, or the name of a missing one.
fn read(
    code: Option<&str>,
    reason: &str,
    found: Option<PeerId>,
    after: Option<Duration>,
    ways: &[Way],
) -> Result<Failure, &'static str> {
    Ok(match code {
        None => by_words(reason),
        Some("wrong_identity") => Failure::WrongIdentity(found.ok_or("found")?),
        Some("idle") => Failure::Idle(after.ok_or("after")?),
        Some("no_transport") => Failure::NoTransport(ways.to_vec()),
        Some(code) => {
            let simple = SIMPLE.iter().find(|simple| simple.code() == code).cloned();
            simple.unwrap_or_else(|| Failure::Other(reason.to_owned())) // or a code of a later version
        }
    })
}

fn by_words(reason: &str) -> Failure {
    let words = without_place(reason.strip_prefix(STREAM).unwrap_or(reason));
    let lower = words.to_lowercase();
    let has = |parts: &[&str]| parts.iter().any(|part| lower.contains(part));
    let rest = lower.strip_prefix("closed after ").and_then(|rest| rest.strip_suffix(" of rest"));
    if let Some(rest) = rest {
        return Failure::Idle(humantime::parse_duration(rest).unwrap_or(Duration::from_secs(120)));
    }
    if let Some(found) = words.strip_prefix(ANOTHER).and_then(parse_peer_id) {
        return Failure::WrongIdentity(found);
    }
    match lower.trim_end_matches('.') {
        "the connection closed" => Failure::Closed,
        "closed by this node" => Failure::ClosedHere,
        "no listener on the given port" => Failure::NoListener,
        "no address of it is known" => Failure::NoAddress,
        "it is connected or being dialled already" => Failure::AlreadyDialed,
        "that is this node itself" => Failure::Ourselves,
        "the attempt was given up" => Failure::GivenUp,
        "protocol not supported" => Failure::NoProtocol,
        _ if lower.starts_with("the other side closed it") => Failure::ClosedThere,
        _ if has(&["timed out", "timeout", "did not answer within", "no answer within"]) => Failure::TimedOut,
        _ if has(&["connection refused"]) => Failure::Refused,
        _ if has(&["end of file", "reset"]) => Failure::Reset,
        _ if has(&["wrong message type"]) => Failure::WrongMessage,
        _ if has(&["no transport here speaks"]) => Failure::NoTransport(Vec::new()),
        _ => Failure::Other(words.to_owned()),
    }
}

/// Removes the address before an error text.
fn without_place(words: &str) -> &str {
    match words.split_once(": ") {
        Some((address, rest)) if address.starts_with('/') => rest,
        _ => words,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn failure_without_code_is_understood() {
        for (reason, failure) in [
            ("I/O error during a Kademlia RPC query: timed out", Failure::TimedOut),
            ("/ip4/127.0.0.1/udp/9/quic-v1: Handshake with the remote timed out.", Failure::TimedOut),
            ("Remote did not answer within 10s", Failure::TimedOut),
            ("/ip4/127.0.0.1/tcp/9: Connection refused (os error 111)", Failure::Refused),
            ("/memory/7: No listener on the given port.", Failure::NoListener),
            (
                "/ip4/10.9.9.9/tcp/1: No route to host (os error 113)",
                Failure::Other("No route to host (os error 113)".to_owned()), // unchanged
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
            assert_eq!(by_words(reason), failure, "{reason}");
        }
        let found = PeerId::random();
        assert_eq!(by_words(&format!("{ANOTHER}{found}")), Failure::WrongIdentity(found));
    }

    #[test]
    fn unknown_code_keeps_sentence() {
        let other = Failure::Other("ate by a cat".to_owned());
        assert_eq!(read(Some("eaten"), "ate by a cat", None, None, &[]), Ok(other));
    }
}
