//! Loads the key of a private network.

use std::{
    ffi::{OsStr, OsString},
    path::Path,
};

use clap::{CommandFactory as _, error::ErrorKind};
use data_encoding::{BASE64, HEXLOWER_PERMISSIVE};
use kadscope_engine::{
    dht::plain_error_message,
    encoding,
    node::{SwarmKey, SwarmKeyError},
};

use super::Arguments;
use crate::safeguard::SWARM_KEY_HEADER as HEADER;

const KEY_BYTES: usize = 32;

/// The error for a key that was given in place of a file name. It must not be combined with the rejected value.
pub(super) const PASTED_KEY_ERROR: &str =
    "expected a file name, not the key itself; save the key to a file and use that file's path";

pub(super) fn pasted_key_error() -> clap::Error {
    Arguments::command().error(ErrorKind::InvalidValue, format!("--swarm-key: {PASTED_KEY_ERROR}"))
}

/// Returns whether `text` seems to include the header of a key file, or a key in base16 or base64.
pub(super) fn contains_key(text: &str) -> bool {
    let is_separator = |c: char| !c.is_ascii_alphanumeric() && !"+/=".contains(c);
    text.contains(HEADER) || text.split(is_separator).any(ends_with_key)
}

/// Checks only the end of `word`, because a relative path in the configuration file gets a directory as a prefix.
fn ends_with_key(word: &str) -> bool {
    [HEXLOWER_PERMISSIVE, BASE64].iter().any(|encoding| {
        let Some(start) = word.len().checked_sub(encoding.encode_len(KEY_BYTES)) else { return false };
        encoding.decode(&word.as_bytes()[start..]).is_ok_and(|key| key.len() == KEY_BYTES)
    })
}

/// Returns whether the contents of a key file follow `--swarm-key`.
///
/// This must be checked before parsing. Without quotes, a shell passes each line as a separate argument, and clap would
/// print the key as an unexpected one.
pub(super) fn is_pasted_in_args(args: &[OsString]) -> bool {
    let line = args.join(OsStr::new(" "));
    let line = line.to_string_lossy().replace('\u{feff}', "");
    [' ', '='].iter().any(|separator| line.contains(&format!("--swarm-key{separator}{HEADER}")))
}

/// Reads a file in the format of Kubo's `swarm.key`. The error never quotes the file.
pub(super) fn load(path: &Path) -> Result<SwarmKey, String> {
    let bytes = encoding::read_small_file(path).map_err(|error| plain_error_message(&error))?;
    encoding::refuse_unmarked_utf16(&bytes).map_err(|error| error.to_string())?;

    // Decoding lossily lets a file with a binary key fail at its second line, which names the supported encodings.
    let text = encoding::decode(&bytes).unwrap_or_else(|| String::from_utf8_lossy(&bytes).into_owned());
    text.parse().map_err(|error: SwarmKeyError| error.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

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
