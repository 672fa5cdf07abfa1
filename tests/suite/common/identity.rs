//! Identities that differ from run to run, but can be reproduced after a failure.

use std::{cell::RefCell, env};

use libp2p::identity::Keypair;

const SEED_VARIABLE: &str = "KADSCOPE_TEST_SEED";

thread_local! {
    /// Each test has a thread of its own.
    static RNG: RefCell<fastrand::Rng> = RefCell::new(fastrand::Rng::with_seed(choose_seed()));
}

#[expect(clippy::print_stderr, reason = "the test runner shows this only if the test fails")]
fn choose_seed() -> u64 {
    let given = env::var(SEED_VARIABLE).ok().map(|seed| seed.parse().expect("the seed should be a number"));
    let seed: u64 = given.unwrap_or_else(|| fastrand::u64(..));
    eprintln!("To repeat these identities, set {SEED_VARIABLE}={seed}");
    seed
}

pub(crate) fn new_identity() -> Keypair {
    let mut secret = [0; 32];
    RNG.with_borrow_mut(|rng| rng.fill(&mut secret));
    Keypair::ed25519_from_bytes(secret).expect("any 32 bytes are a valid key")
}
