//! What the fuzz targets share. `docs/internals/maintaining.md` explains how to run them.

use std::io::Write as _;

use kadscope_engine::recording::line::decode_line;
use kadscope_tap::{PeerId, name, parse_peer_id};
use tempfile::NamedTempFile;

/// Returns the ID of the peer that signed the records in `engine/testdata/ipns`.
pub fn sample_peer() -> PeerId {
    parse_peer_id("12D3KooWGt4zYgAjoaUHUWadfBqCtYn4bmqvBzGpMxxhGzXmJKEu").expect("the ID is valid")
}

/// Writes an input to a temporary file, for a parser that takes a path.
pub fn write_temp_file(bytes: &[u8]) -> NamedTempFile {
    let mut file = NamedTempFile::new().expect("failed to create a temporary file");
    file.write_all(bytes).expect("failed to write the temporary file");
    file
}

/// Puts the tap's process-wide knowledge of custom peer names into the same state before every input, so that a finding
/// does not depend on the inputs that preceded it.
pub fn reset_peer_names() {
    name::clear_positions();
    // The first custom name permanently switches on the decoding of such names, so every input starts with it on.
    decode_line(br#"{"t":0,"event":"ping_failed","peer":"node0"}"#).expect("the line is valid");
}
