//! The keys of demo nodes. Anyone who knows the seed can derive them.

use std::{array, ops::Range, sync::LazyLock};

use curve25519_dalek::{EdwardsPoint, constants::ED25519_BASEPOINT_POINT, scalar::clamp_integer};
use libp2p::identity::Keypair;
use sha2::{Digest as _, Sha512};

use crate::dht::{PeerId, Position};

/// What stands before an Ed25519 public key in its peer ID: the identity multihash, and the protobuf of a key.
const PEER_ID: [u8; 6] = [0, 36, 8, 1, 18, 32];

/// For each byte of a scalar, the 256 multiples of the base point that it can stand for.
static MULTIPLES: LazyLock<[Vec<EdwardsPoint>; 32]> = LazyLock::new(|| {
    let mut unit = ED25519_BASEPOINT_POINT;
    array::from_fn(|_| {
        let row: Vec<_> =
            std::iter::successors(Some(EdwardsPoint::default()), |last| Some(last + unit)).take(256).collect();
        unit += row[255];
        row
    })
});

fn secret(seed: u64, number: usize) -> [u8; 32] {
    *Position::of(format!("kadscope practice node {seed} {number}").as_bytes()).bytes()
}

pub(super) fn identity(seed: u64, number: usize) -> Keypair {
    Keypair::ed25519_from_bytes(secret(seed, number)).expect("32 bytes are an ed25519 secret key")
}

/// Returns the peer IDs of many nodes, in a third of the time that their identities take (RFC 8032, 5.1.5). The time depends
/// on the secrets, so this is only for keys that are no secret.
pub(super) fn peers(seed: u64, numbers: Range<usize>) -> impl Iterator<Item = PeerId> {
    let public = |number| {
        let hash = Sha512::digest(secret(seed, number));
        let scalar = clamp_integer(array::from_fn(|at| hash[at]));
        MULTIPLES.iter().zip(scalar).map(|(row, byte)| &row[usize::from(byte)]).sum()
    };
    let keys = EdwardsPoint::compress_batch_alloc(&numbers.map(public).collect::<Vec<_>>());
    keys.into_iter().map(|key| PeerId::from_bytes(&[&PEER_ID, &key.0[..]].concat()).expect("it is a multihash"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn peer_ids_are_those_of_identities() {
        for (seed, numbers) in [(7, 0..500), (u64::MAX, 999_990..1_000_000), (0, 3..3)] {
            let slow = numbers.clone().map(|number| identity(seed, number).public().to_peer_id());
            assert!(peers(seed, numbers).eq(slow));
        }
    }
}
