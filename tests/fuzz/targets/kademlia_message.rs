//! Decodes the response to a direct request, such as that of `ask` or `crawl`. libp2p-kad decodes all other messages.

#![no_main]

use kadscope_engine::node::fuzz_kademlia_response;
use libfuzzer_sys::fuzz_target;

fuzz_target!(|bytes: &[u8]| fuzz_kademlia_response(bytes));
