//! The bytes with which two nodes agree on a protocol (multistream-select). A peer confirms a proposal by repeating it.

use std::io;

use super::HandshakeError;

/// The message with which both sides start, including its length prefix.
const HEADER: &[u8] = b"\x13/multistream/1.0.0\n";

/// The limit on bytes that are kept to explain a failed negotiation. It leaves room for about ten proposals.
const MAX_INSPECTED_BYTES: usize = 256;

/// Returns the header, followed by the message that names `protocol`.
pub(super) fn encode_proposal(protocol: &str) -> Vec<u8> {
    let mut buffer = unsigned_varint::encode::usize_buffer();
    [HEADER, unsigned_varint::encode::usize(protocol.len() + 1, &mut buffer), protocol.as_bytes(), b"\n"].concat()
}

pub(super) fn decode_proposal(bytes: &[u8]) -> Option<&str> {
    let (_, line) = unsigned_varint::decode::usize(bytes.strip_prefix(HEADER)?).ok()?;
    str::from_utf8(line).ok()?.strip_suffix('\n')
}

/// The first [`MAX_INSPECTED_BYTES`] that the peer has sent in one step of the handshake.
#[derive(Default)]
pub(super) struct Received(Vec<u8>);

impl Received {
    pub(super) fn push(&mut self, bytes: &[u8]) {
        let room = MAX_INSPECTED_BYTES - self.0.len();
        self.0.extend(bytes.iter().take(room));
    }

    /// Encrypted bytes often look like the length of a long message, for which a negotiation would wait in vain.
    pub(super) fn push_checked(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.push(bytes);
        if self.differs_from_header() { Err(HandshakeError::Unrecognized.into()) } else { Ok(()) }
    }

    pub(super) fn has_header(&self) -> bool {
        self.0.starts_with(HEADER)
    }

    pub(super) fn differs_from_header(&self) -> bool {
        !self.has_header() && !HEADER.starts_with(&self.0)
    }

    /// Returns whether the peer has accepted the first proposal, which was `protocol`.
    pub(super) fn confirms(&self, protocol: &str) -> bool {
        self.0.starts_with(&encode_proposal(protocol))
    }

    /// Returns whether the peer has proposed or rejected protocols, without ever naming one of `protocols`.
    pub(super) fn has_message_without(&self, protocols: &[impl AsRef<str>]) -> bool {
        let Some(messages) = self.0.strip_prefix(HEADER) else { return false };
        let text = String::from_utf8_lossy(messages);
        !text.is_empty() && !protocols.iter().any(|protocol| text.contains(protocol.as_ref()))
    }
}
