//! Handles an mDNS message from the local network.

#![no_main]

use kadscope_engine::node::fuzz_mdns_packet;
use libfuzzer_sys::fuzz_target;

fuzz_target!(|bytes: &[u8]| fuzz_mdns_packet(bytes));
