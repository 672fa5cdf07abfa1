//! The pre-shared key of a private network, in the format of Kubo's `swarm.key`.

use std::{fmt, str::FromStr};

use data_encoding::{BASE64, HEXLOWER_PERMISSIVE};
use libp2p::pnet::{PnetConfig, PreSharedKey};

/// The first line of a key file.
const FILE_HEADER: &str = "/key/swarm/psk/1.0.0/";

/// The key that all nodes of a private network share.
///
/// Unlike libp2p's type, this one does not implement `Display`, so the key cannot end up in a message by accident.
#[derive(Clone, PartialEq, Eq)]
pub struct SwarmKey(PreSharedKey);

/// The reason why a text is not a swarm key. The messages never quote the text, because it may contain a secret.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub enum SwarmKeyError {
    #[error("not a swarm key: the first line must be {FILE_HEADER}")]
    Header,
    #[error("the second line must be /base16/ or /base64/")]
    Encoding,
    #[error("the third line must be a 32-byte key (64 hex digits with /base16/)")]
    Key,
}

impl SwarmKey {
    /// Returns 32 hex digits that identify the key without revealing it. Kubo prints the same ones at startup.
    pub fn fingerprint(&self) -> String {
        self.0.fingerprint().to_string()
    }

    pub(super) fn pnet_config(&self) -> PnetConfig {
        PnetConfig::new(self.0)
    }
}

impl FromStr for SwarmKey {
    type Err = SwarmKeyError;

    // libp2p's own parser lacks base64, and panics on some keys with non-ASCII characters.
    fn from_str(text: &str) -> Result<Self, SwarmKeyError> {
        let mut lines = text.split_whitespace();
        if lines.next() != Some(FILE_HEADER) {
            return Err(SwarmKeyError::Header);
        }

        let encoding = match lines.next() {
            Some("/base16/") => HEXLOWER_PERMISSIVE,
            Some("/base64/") => BASE64,
            _ => return Err(SwarmKeyError::Encoding),
        };
        let encoded = lines.next().ok_or(SwarmKeyError::Key)?;
        let bytes = encoding.decode(encoded.as_bytes()).map_err(|_| SwarmKeyError::Key)?;
        let key = bytes.try_into().map_err(|_| SwarmKeyError::Key)?;
        Ok(Self(PreSharedKey::new(key)))
    }
}

impl fmt::Debug for SwarmKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("SwarmKey").field("fingerprint", &self.fingerprint()).finish()
    }
}
