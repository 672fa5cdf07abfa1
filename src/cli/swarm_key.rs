//! Loads the key of a private network.

use std::{fs::File, path::Path};

use kadscope_engine::{
    dht::plain_error_message,
    node::{SwarmKey, SwarmKeyError},
    text,
};

/// The size limit for a key file. A key has about 100 bytes.
const MAX_FILE_BYTES: u64 = 1 << 20;

/// Reads a file in the format of Kubo's `swarm.key`. The error never quotes the file.
pub(super) fn load(path: &Path) -> Result<SwarmKey, String> {
    let bytes = File::open(path)
        .and_then(|file| text::read_limited(&file, MAX_FILE_BYTES))
        .map_err(|error| plain_error_message(&error))?;

    // Decoding lossily lets a file with a binary key fail at its second line, which names the supported encodings.
    let text = text::decode(&bytes).unwrap_or_else(|| String::from_utf8_lossy(&bytes).into_owned());
    text.parse().map_err(|error: SwarmKeyError| error.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    const HEADER: &str = "/key/swarm/psk/1.0.0/";

    fn load_bytes(bytes: &[u8]) -> Result<SwarmKey, String> {
        let file = tempfile::NamedTempFile::new().expect("create a temporary file");
        std::fs::write(&file, bytes).expect("write the file");
        load(file.path())
    }

    #[test]
    fn all_encodings_give_the_same_key() {
        let plain = format!("{HEADER}\n/base16/\n{}", "ab".repeat(32));
        let expected = load_bytes(plain.as_bytes()).expect("the key is valid");

        let windows = format!("\u{feff}{HEADER}\r\n/base16/\r\n{}\r\n", "AB".repeat(32));
        let utf16: Vec<u8> = windows.encode_utf16().flat_map(u16::to_le_bytes).collect();
        let base64 = format!("{HEADER}\n/base64/\n{}\n", data_encoding::BASE64.encode(&[0xab; 32]));
        for bytes in [windows.as_bytes(), &utf16, base64.as_bytes()] {
            assert_eq!(load_bytes(bytes).as_ref(), Ok(&expected));
        }
    }

    #[test]
    fn error_names_the_invalid_line() {
        for (text, expected) in [
            (String::new(), SwarmKeyError::Header),
            ("ab".repeat(32), SwarmKeyError::Header),
            (format!("{HEADER}\n/bin/\n"), SwarmKeyError::Encoding),
            (format!("{HEADER}\n/base16/\n"), SwarmKeyError::Key),
            (format!("{HEADER}\n/base16/\n{}", "ab".repeat(31)), SwarmKeyError::Key),
            (format!("{HEADER}\n/base16/\naé{}", "a".repeat(61)), SwarmKeyError::Key),
        ] {
            assert_eq!(load_bytes(text.as_bytes()), Err(expected.to_string()), "{text}");
        }
    }
}
