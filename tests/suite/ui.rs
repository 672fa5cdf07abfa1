//! Tests of the explorer: its screens, its event loop, and the program in a real terminal.

mod event_loop;
mod pty;
mod random_events;
mod screens;
mod truth;

use proptest::{prelude::ProptestConfig, test_runner::RngSeed};

fn seeded_config(cases: u32) -> ProptestConfig {
    ProptestConfig { cases, failure_persistence: None, rng_seed: RngSeed::Fixed(62), ..ProptestConfig::default() }
}
