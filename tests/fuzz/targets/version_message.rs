//! Decodes the messages in which nodes compare versions.

#![no_main]

use kadscope_engine::node::fuzz_version_message;
use libfuzzer_sys::fuzz_target;

fuzz_target!(|bytes: &[u8]| fuzz_version_message(bytes));
