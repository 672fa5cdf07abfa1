//! Derives the keys of demo nodes from the seed. Anyone who knows the seed knows the private keys.

use std::{array, ops::Range, sync::LazyLock};

use curve25519_dalek::{EdwardsPoint, constants::ED25519_BASEPOINT_POINT, scalar::clamp_integer};
use libp2p::identity::Keypair;
use sha2::{Digest as _, Sha512};

use crate::{
    dht::{IdSpace, PeerId, Position},
    event::NodeIndex,
};

/// The bytes that precede an Ed25519 public key in a peer ID: the headers of an identity multihash and a protobuf key.
const PEER_ID_PREFIX: [u8; 6] = [0, 36, 8, 1, 18, 32];

/// A table for fast scalar multiplication. Entry `[i][byte]` is the base point multiplied by `byte * 256^i`.
static BASE_POINT_MULTIPLES: LazyLock<[Vec<EdwardsPoint>; 32]> = LazyLock::new(|| {
    let mut step = ED25519_BASEPOINT_POINT;
    array::from_fn(|_| {
        let multiples = std::iter::successors(Some(EdwardsPoint::default()), |previous| Some(previous + step));
        let row: Vec<_> = multiples.take(256).collect();
        step += row[255];
        row
    })
});

fn secret_key(seed: u64, node_index: NodeIndex) -> [u8; 32] {
    *Position::from_preimage(format!("kadscope practice node {seed} {}", node_index.0).as_bytes()).bytes()
}

pub(super) fn identity(seed: u64, node_index: NodeIndex) -> Keypair {
    Keypair::ed25519_from_bytes(secret_key(seed, node_index)).expect("32 bytes are an ed25519 secret key")
}

/// Returns the first of the seed's identities whose position starts with `id`.
pub(super) fn identity_with_id(seed: u64, ids: IdSpace, id: usize) -> Keypair {
    let mut candidates = (0..).map(|attempt| identity(seed, NodeIndex(attempt)));
    let has_id = |candidate: &Keypair| ids.id_of(&Position::from_peer(&candidate.public().to_peer_id())) == id;
    candidates.find(has_id).expect("the attempts never end")
}

/// Returns the peer IDs of many nodes, in a third of the time that [`identity`] would take.
///
/// The running time depends on the secret keys, so this must only be used for keys that need not stay secret.
pub(super) fn peer_ids(seed: u64, node_indices: Range<usize>) -> impl Iterator<Item = PeerId> {
    let points: Vec<_> =
        NodeIndex::range(node_indices).map(|node_index| public_point(secret_key(seed, node_index))).collect();
    EdwardsPoint::compress_batch_alloc(&points).into_iter().map(|public_key| {
        let bytes = [&PEER_ID_PREFIX, &public_key.0[..]].concat();
        PeerId::from_bytes(&bytes).expect("the prefix and a key form a valid multihash")
    })
}

/// Derives the curve point of a public key, as in section 5.1.5 of RFC 8032.
fn public_point(secret_key: [u8; 32]) -> EdwardsPoint {
    let hash = Sha512::digest(secret_key);
    let scalar = clamp_integer(array::from_fn(|index| hash[index]));
    BASE_POINT_MULTIPLES.iter().zip(scalar).map(|(row, byte)| &row[usize::from(byte)]).sum()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn batch_derivation_matches_identities() {
        for (seed, node_indices) in [(7, 0..500), (u64::MAX, 999_990..1_000_000), (0, 3..3)] {
            let expected: Vec<_> =
                node_indices.clone().map(|index| identity(seed, NodeIndex(index)).public().to_peer_id()).collect();
            let actual: Vec<_> = peer_ids(seed, node_indices).collect();
            assert_eq!(actual, expected, "seed {seed}");
        }
    }
}
