//! Loads an identity file in any of the supported formats.

#![no_main]

use kadscope::identity;
use kadscope_fuzz::write_temp_file;
use libfuzzer_sys::fuzz_target;

fuzz_target!(|bytes: &[u8]| {
    let file = write_temp_file(bytes);
    match identity::load_or_create(file.path()) {
        Ok(keypair) => drop(keypair.public().to_peer_id().to_string()),
        Err(error) => drop(error.to_string()),
    }
});
