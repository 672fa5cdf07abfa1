//! Parses addresses and peer IDs from untrusted input.

use libp2p::{Multiaddr, PeerId, multiaddr::Error};

/// The longest encoded hash that is parsed, in characters. Decoding base58 takes quadratic time, and no hash in use is
/// even half this long.
const MAX_HASH_LEN: usize = 200;

/// Parses a multiaddr. An address with an oversized hash is rejected without being decoded.
///
/// # Errors
/// Returns an error if the address is invalid.
pub fn parse_address(text: &str) -> Result<Multiaddr, Error> {
    let protocols = text.split('/');
    let values = text.split('/').skip(1);
    for (protocol, value) in protocols.zip(values) {
        if value.len() > MAX_HASH_LEN && matches!(protocol, "p2p" | "ipfs" | "certhash") {
            return Err(Error::InvalidMultiaddr);
        }
    }
    text.parse()
}

/// Parses a peer ID. An oversized ID is rejected without being decoded.
#[must_use]
pub fn parse_peer_id(text: &str) -> Option<PeerId> {
    if text.len() > MAX_HASH_LEN {
        return None;
    }
    text.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn oversized_hash_is_rejected_without_decoding() {
        // Decoding this would take minutes.
        let hash = "z".repeat(4 << 20);
        assert_eq!(parse_peer_id(&hash), None);
        for protocol in ["p2p", "ipfs", "certhash"] {
            let address = format!("/ip4/127.0.0.1/tcp/1/{protocol}/{hash}");
            assert!(parse_address(&address).is_err(), "an oversized /{protocol} hash was accepted");
        }
    }

    #[test]
    fn long_dns_name_is_accepted() {
        let text = format!("/dns4/{}/tcp/1", "a".repeat(1_000));
        let address = parse_address(&text).expect("the limit should only apply to hashes");
        assert_eq!(address.to_string(), text);
    }
}
