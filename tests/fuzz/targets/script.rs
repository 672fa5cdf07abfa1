//! Reads a script file with its captions and directives, and fills in its variables.

#![no_main]

use kadscope::script::{self, variables::expand_variables};
use kadscope_engine::{
    dht::SessionInfo,
    state::{DemoNetwork, State},
};
use kadscope_fuzz::{reset_peer_names, sample_peer, write_temp_file};
use libfuzzer_sys::fuzz_target;

fuzz_target!(|bytes: &[u8]| {
    // A file that is not a valid script is examined to see whether it is a recording.
    reset_peer_names();

    let file = write_temp_file(bytes);
    let network =
        script::Network { find_node: &|name| name.starts_with('n').then(sample_peer), ids: None, is_demo: true };
    match script::load(file.path(), network) {
        Ok(outline) => {
            let state = State::new(SessionInfo::new(sample_peer()));
            for cue in &outline.cues {
                expand_variables(&cue.caption, &state, &DemoNetwork::default(), cue.record_target().as_ref());
            }
        }
        Err(error) => drop(error.to_string()),
    }
});
