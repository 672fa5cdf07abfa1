//! Decodes, verifies and describes a value that a peer returns for a key under `/ipns/` or `/pk/`.

#![no_main]

use std::time::SystemTime;

use kadscope_engine::dht::{Key, describe_record_value};
use kadscope_fuzz::sample_peer;
use libfuzzer_sys::fuzz_target;

fuzz_target!(|bytes: &[u8]| {
    for namespace in ["/ipns/", "/pk/"] {
        let key = Key::new([namespace.as_bytes(), &sample_peer().to_bytes()].concat());
        let description = describe_record_value(&key, bytes, Some(SystemTime::UNIX_EPOCH));
        assert!(!description.contains(char::is_control), "{description:?}");
    }
});
