//! Reads a recording, applies its events as a replay does, and encodes them again.

#![no_main]

use std::io::Cursor;

use kadscope_engine::{
    recording::{
        self, ReadItem, Replayable as _,
        line::{Derived, Encoder},
    },
    replay::ReplayModel,
};
use kadscope_fuzz::reset_peer_names;
use libfuzzer_sys::fuzz_target;

fuzz_target!(|bytes: &[u8]| {
    reset_peer_names();

    let Ok(entries) = recording::stream(Cursor::new(bytes.to_vec())) else { return };
    let mut model = ReplayModel::default();
    let mut encoder = Encoder::default();
    for entry in entries {
        let ReadItem::Event(recorded) = entry.item else { continue };
        encoder.encode(recorded.at, &recorded.event, &Derived::Nothing);
        model.apply(recorded.event, recorded.at);
    }
});
