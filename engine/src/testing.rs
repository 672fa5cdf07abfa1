//! Helpers that the tests and benchmarks of the workspace share.

use std::time::Duration;

use libp2p::identity::Keypair;

use crate::dht::{PeerId, Timestamp};

/// Returns a peer ID that depends only on `number`.
#[expect(clippy::missing_panics_doc, reason = "every input is valid")]
pub fn peer(number: u8) -> PeerId {
    Keypair::ed25519_from_bytes([number; 32]).expect("any 32 bytes are a valid key").public().to_peer_id()
}

pub fn at_secs(seconds: u64) -> Timestamp {
    Duration::from_secs(seconds).into()
}

pub fn at_millis(millis: u64) -> Timestamp {
    Duration::from_millis(millis).into()
}

/// Returns the name of each event as in a recording, without consecutive repeats.
#[cfg(test)]
pub(crate) fn event_names(events: impl IntoIterator<Item = crate::event::Event>) -> Vec<String> {
    use crate::event::Event;

    let name = |event: Event| {
        let tagged = match &event {
            Event::Node(event) => serde_json::to_value(event),
            event => serde_json::to_value(event),
        };
        match tagged.expect("an event can be serialized") {
            serde_json::Value::String(name) => name,
            object => object.as_object().and_then(|fields| fields.keys().next()).cloned().unwrap_or_default(),
        }
    };
    let mut names: Vec<String> = events.into_iter().map(name).collect();
    names.dedup();
    names
}
