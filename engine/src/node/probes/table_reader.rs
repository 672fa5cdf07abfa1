//! Reads a peer's whole routing table by requesting the closest peers to chosen keys, one region of the keyspace at a
//! time. This module does no I/O; the caller sends the requests.
//!
//! A response contains the (at most 20) entries closest to a key. A region is the set of positions with a given prefix,
//! and always contains a key that has already been requested. If the response to that key included a peer outside the
//! region, then every entry inside the region is closer and was returned too, so the region is complete.
//!
//! Otherwise, the next key is chosen at the opposite end of the region. The entries closest to it are those that lack
//! the common prefix of the returned peers, followed by the half of the rest that was farther from the first key. If
//! the response has the same peers as before, the region has no others. If it does not, the region is split in two.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::OnceLock,
};

use crate::dht::{Key, Multiaddr, PeerId, Position};

/// The maximum number of requests per table. An honest peer with a thousand entries takes a few dozen.
const MAX_REQUESTS: usize = 200;
/// The prefix length of the smallest region, and of the precomputed keys. Ten thousand entries need nine bits.
pub(super) const MAX_PREFIX_BITS: u16 = 14;
/// The maximum number of entries to store, which is more than any real table has.
const MAX_ENTRIES: usize = 10_000;

/// Chooses the keys to request from a peer, and assembles its routing table from the responses.
#[derive(Debug)]
pub(super) struct TableReader {
    peer: PeerId,
    /// The regions that may contain more entries.
    pending_regions: Vec<Region>,
    /// The region of the request in flight. The first request has none.
    current_region: Option<Region>,
    /// The position of the most recently requested key.
    current_position: Position,
    /// Whether the first key is close to the peer's own position.
    starts_near_peer: bool,
    entries: BTreeMap<PeerId, Vec<Multiaddr>>,
    responses: Vec<KeyResponse>,
    /// Whether a region was skipped because a limit was reached.
    is_truncated: bool,
}

/// The peers that were returned for the key at `position`.
#[derive(Debug)]
struct KeyResponse {
    position: Position,
    peers: BTreeSet<PeerId>,
}

/// The positions that share a prefix with a key that has already been requested.
#[derive(Debug)]
struct Region {
    /// The position of that key.
    position: Position,
    prefix_len: u16,
    /// The peers that were returned for that key.
    peers: BTreeSet<PeerId>,
}

impl Region {
    fn contains(&self, position: &Position) -> bool {
        self.position.common_prefix(position) >= self.prefix_len
    }

    fn contains_all(&self, peers: &BTreeSet<PeerId>) -> bool {
        peers.iter().all(|peer| self.contains(&Position::from_peer(peer)))
    }

    /// Returns how many leading bits the next key must share with [`Self::opposite_end`].
    ///
    /// This includes the first bit in which the returned peers differ, but is capped at [`MAX_PREFIX_BITS`].
    fn opposite_prefix_len(&self) -> u16 {
        let shared = common_prefix_len(&self.peers).max(self.prefix_len);
        (shared + 1).min(MAX_PREFIX_BITS)
    }

    /// Returns the position at the opposite end of the region, by flipping the bits that follow the region's prefix.
    fn opposite_end(&self) -> Position {
        (self.prefix_len..self.opposite_prefix_len()).fold(self.position, |position, bit| position.flipped(bit))
    }

    /// Returns whether the region is complete, given the peers returned for a key at its opposite end.
    fn is_complete(&self, opposite_peers: &BTreeSet<PeerId>) -> bool {
        if !self.contains_all(opposite_peers) {
            return true;
        }
        self.peers == *opposite_peers && common_prefix_len(opposite_peers) < MAX_PREFIX_BITS
    }
}

impl TableReader {
    pub(super) fn new(peer: PeerId) -> Self {
        Self {
            peer,
            pending_regions: Vec::new(),
            current_region: None,
            current_position: Position::from_preimage(&[]),
            starts_near_peer: false,
            entries: BTreeMap::new(),
            responses: Vec::new(),
            is_truncated: false,
        }
    }

    /// Creates a reader that first requests the entries closest to `peer` itself.
    pub(super) fn starting_near_peer(peer: PeerId) -> Self {
        Self { starts_near_peer: true, ..Self::new(peer) }
    }

    /// Returns the next key to request, or `None` if the table is complete or a limit has been reached.
    pub(super) fn next_key(&mut self) -> Option<Key> {
        if self.responses.is_empty() {
            let prefix_len = if self.starts_near_peer { MAX_PREFIX_BITS } else { 0 };
            return Some(self.select_key(&Position::from_peer(&self.peer), prefix_len));
        }

        while let Some(region) = self.pending_regions.pop() {
            // A region is complete if a peer outside of it was returned.
            if !region.contains_all(&region.peers) {
                continue;
            }
            if self.responses.len() >= MAX_REQUESTS
                || region.prefix_len >= MAX_PREFIX_BITS
                || self.entries.len() >= MAX_ENTRIES
            {
                self.is_truncated = true;
                continue;
            }

            let key = self.select_key(&region.opposite_end(), region.opposite_prefix_len());
            self.current_region = Some(region);
            return Some(key);
        }
        None
    }

    /// Adds the peers that were returned for the most recent key.
    pub(super) fn add_response(&mut self, response: impl IntoIterator<Item = (PeerId, Vec<Multiaddr>)>) {
        let mut peers = BTreeSet::new();
        for (peer, addresses) in response {
            if peer == self.peer {
                continue;
            }
            peers.insert(peer);
            if self.entries.len() < MAX_ENTRIES || self.entries.contains_key(&peer) {
                self.entries.insert(peer, addresses);
            }
        }

        let position = self.current_position;
        self.responses.push(KeyResponse { position, peers: peers.clone() });

        match self.current_region.take() {
            None => self.pending_regions.push(Region { position, prefix_len: 0, peers }),
            Some(region) if region.is_complete(&peers) => {}
            Some(region) => {
                let prefix_len = region.prefix_len + 1;
                self.pending_regions.push(Region { prefix_len, ..region });
                self.pending_regions.push(Region { position, prefix_len, peers });
            }
        }
    }

    /// Returns the entries found so far, with their addresses.
    pub(super) fn entries(&self) -> &BTreeMap<PeerId, Vec<Multiaddr>> {
        &self.entries
    }

    /// Returns the bucket of the farthest entry in the first response. If the reader started near the peer, the buckets
    /// with a shorter shared prefix are those that the response did not reach.
    pub(super) fn farthest_neighbor_bucket(&self) -> Option<u16> {
        let own_position = Position::from_peer(&self.peer);
        let neighbors = &self.responses.first()?.peers;
        neighbors.iter().map(|neighbor| own_position.common_prefix(&Position::from_peer(neighbor))).min()
    }

    /// Returns the number of requests that received a response.
    pub(super) fn request_count(&self) -> u32 {
        u32::try_from(self.responses.len()).unwrap_or(u32::MAX)
    }

    /// Counts the entries that are missing from a response even though it included peers farther from its key.
    ///
    /// Such entries mean that the table changed while it was being read, or that the peer invents entries.
    pub(super) fn contradictions(&self) -> usize {
        let positions: Vec<_> = self.entries.keys().map(|peer| (*peer, Position::from_peer(peer))).collect();
        let mut omitted = BTreeSet::new();

        for response in &self.responses {
            let distances = response.peers.iter().map(|peer| Position::from_peer(peer).distance(&response.position));
            let Some(max_distance) = distances.max() else { continue };
            for (peer, position) in &positions {
                if position.distance(&response.position) < max_distance && !response.peers.contains(peer) {
                    omitted.insert(*peer);
                }
            }
        }
        omitted.len()
    }

    /// Returns whether the table was read completely.
    pub(super) fn is_exact(&self) -> bool {
        !self.is_truncated
            && self.pending_regions.is_empty()
            && self.current_region.is_none()
            && !self.responses.is_empty()
    }

    /// Selects the key of the next request.
    fn select_key(&mut self, target: &Position, prefix_len: u16) -> Key {
        let key = key_near(target, prefix_len);
        self.current_position = key.position();
        key
    }
}

/// Returns a key that shares `prefix_len` leading bits (at most [`MAX_PREFIX_BITS`]) with `target`.
pub(super) fn key_near(target: &Position, prefix_len: u16) -> Key {
    let prefix = usize::from(target.leading_bits(prefix_len)) << (MAX_PREFIX_BITS - prefix_len);
    key_from_seed(seeds_by_prefix()[prefix])
}

/// Returns an eight-byte key. Kubo treats peer IDs specially, and py-libp2p only accepts keys of 2 to 50 bytes.
fn key_from_seed(seed: u32) -> Key {
    Key::new(u64::from(seed).to_be_bytes())
}

/// Returns a table that maps each prefix of [`MAX_PREFIX_BITS`] bits to the seed of a key with that prefix.
fn seeds_by_prefix() -> &'static [u32] {
    const NO_SEED: u32 = u32::MAX;
    static SEEDS: OnceLock<Vec<u32>> = OnceLock::new();

    SEEDS.get_or_init(|| {
        let mut seeds = vec![NO_SEED; 1 << MAX_PREFIX_BITS];
        let mut missing = seeds.len();
        for seed in 0..NO_SEED {
            let prefix = usize::from(key_from_seed(seed).position().leading_bits(MAX_PREFIX_BITS));
            if seeds[prefix] == NO_SEED {
                seeds[prefix] = seed;
                missing -= 1;
            }
            if missing == 0 {
                break;
            }
        }
        seeds
    })
}

/// Returns how many leading bits all of `peers` share, or 0 if there are fewer than two.
fn common_prefix_len(peers: &BTreeSet<PeerId>) -> u16 {
    let mut positions = peers.iter().map(Position::from_peer);
    let Some(first) = positions.next() else { return 0 };
    positions.map(|other| first.common_prefix(&other)).min().unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use std::cell::RefCell;

    use fastrand::Rng;

    use super::*;
    use crate::dht::KEY_BITS;

    const PEERS_PER_RESPONSE: usize = 20;

    thread_local! {
        /// Every test has its own thread, and therefore gets the same peers in every run.
        static RNG: RefCell<Rng> = const { RefCell::new(Rng::with_seed(1)) };
    }

    /// Returns an ID that is a SHA-256 multihash. One from `PeerId::random` can happen to encode a custom name, and
    /// would then move to another position as soon as any test uses such names.
    fn random_peer() -> PeerId {
        let mut bytes = [0; 34];
        bytes[..2].copy_from_slice(&[0x12, 32]);
        RNG.with_borrow_mut(|rng| rng.fill(&mut bytes[2..]));
        PeerId::from_bytes(&bytes).expect("the bytes are a SHA-256 multihash")
    }

    fn random_peers(count: usize) -> Vec<PeerId> {
        (0..count).map(|_| random_peer()).collect()
    }

    /// Returns the entries closest to a key.
    fn closest(table: &[PeerId], key: &Key) -> Vec<(PeerId, Vec<Multiaddr>)> {
        let position = key.position();
        let mut sorted = table.to_vec();
        sorted.sort_by_cached_key(|peer| Position::from_peer(peer).distance(&position));
        sorted.into_iter().take(PEERS_PER_RESPONSE).map(|peer| (peer, Vec::new())).collect()
    }

    fn read_table(respond: impl Fn(&Key) -> Vec<(PeerId, Vec<Multiaddr>)>) -> TableReader {
        let mut reader = TableReader::new(random_peer());
        while let Some(key) = reader.next_key() {
            reader.add_response(respond(&key));
        }
        reader
    }

    #[track_caller]
    fn assert_complete(table: &[PeerId], reader: &TableReader, case: &str) {
        let expected: BTreeSet<_> = table.iter().collect();
        assert!(reader.is_exact(), "{case}: the result is not exact");
        assert_eq!(reader.contradictions(), 0, "{case}");
        assert_eq!(reader.entries().keys().collect::<BTreeSet<_>>(), expected, "{case}");
    }

    #[test]
    fn tables_of_any_size_are_read_completely() {
        for size in [0, 1, 2, 19, 20, 21, 22, 39, 40, 41, 60, 138, 300, 1_000] {
            let table = random_peers(size);
            let reader = read_table(|key| closest(&table, key));
            assert_complete(&table, &reader, &format!("{size} entries"));
            let max_requests = 2 + size / 3;
            assert!(reader.request_count() as usize <= max_requests, "{size}: {} requests", reader.request_count());
        }
    }

    #[test]
    fn tables_around_response_size_are_read_completely() {
        for round in 0..200 {
            let table = random_peers(15 + round % 30);
            let reader = read_table(|key| closest(&table, key));
            assert_complete(&table, &reader, &format!("{} entries", table.len()));
        }
    }

    #[test]
    fn table_with_limited_buckets_is_read_completely() {
        for k in [4, 8, 20] {
            let local = Position::from_peer(&random_peer());
            let mut table = Vec::new();
            let mut buckets = BTreeMap::<u16, usize>::new();
            for peer in random_peers(3_000) {
                let len = buckets.entry(local.common_prefix(&Position::from_peer(&peer))).or_default();
                if *len < k {
                    *len += 1;
                    table.push(peer);
                }
            }
            let reader = read_table(|key| closest(&table, key));
            assert_complete(&table, &reader, &format!("k = {k}"));
            assert!(reader.request_count() <= 40, "k {k}: {} requests", reader.request_count());
        }
    }

    #[test]
    fn duplicate_entries_are_no_contradiction() {
        let local = random_peer();
        let table = random_peers(100);
        let mut reader = TableReader::new(local);
        while let Some(key) = reader.next_key() {
            let mut response = closest(&table, &key);
            response.extend(closest(&table, &key));
            response.push((local, Vec::new()));
            reader.add_response(response);
        }
        assert_complete(&table, &reader, "duplicate entries");
    }

    /// Returns `count` peers whose common prefix length with `position` is in the range `bits`.
    fn peers_with_prefix(position: &Position, bits: std::ops::RangeInclusive<u16>, count: usize) -> Vec<PeerId> {
        let is_in_range = |peer: &PeerId| bits.contains(&position.common_prefix(&Position::from_peer(peer)));
        // A long prefix takes many candidates, and counting is faster than generating random IDs.
        let numbered_peer = |number: u32| {
            let mut bytes = [0, 4, 0, 0, 0, 0];
            bytes[2..].copy_from_slice(&number.to_be_bytes());
            PeerId::from_bytes(&bytes).expect("the bytes are an identity multihash")
        };
        (0..u32::MAX).map(numbered_peer).filter(is_in_range).take(count).collect()
    }

    #[test]
    fn crowded_region_is_read_completely() {
        let position = Key::new("a").position();
        for bits in [6, 9] {
            let table = peers_with_prefix(&position, bits..=KEY_BITS, 60);
            let reader = read_table(|key| closest(&table, key));
            assert_complete(&table, &reader, &format!("{bits} bits"));
        }
    }

    #[test]
    fn full_response_hides_no_other_entries() {
        for round in 0..40 {
            let position = Position::from_peer(&random_peer());
            let mut table = peers_with_prefix(&position, 5..=KEY_BITS, PEERS_PER_RESPONSE);
            table.extend(peers_with_prefix(&position, 4..=4, 1 + round));
            let reader = read_table(|key| closest(&table, key));
            assert_complete(&table, &reader, &format!("beside {} others", 1 + round));
        }
    }

    #[test]
    fn reading_an_invented_table_ends() {
        let fixed_response = closest(&random_peers(20), &Key::new("a"));
        let reader = read_table(|_| fixed_response.clone());
        assert_eq!(reader.entries().len(), 20);
        assert_eq!(reader.request_count(), 2);
        assert!(reader.is_exact());

        let reader = read_table(|_| random_peers(20).into_iter().map(|peer| (peer, Vec::new())).collect());
        assert!(reader.request_count() as usize <= MAX_REQUESTS, "{} requests", reader.request_count());
        assert!(reader.contradictions() > 10, "{} contradictions", reader.contradictions());

        let reader = read_table(|_| random_peers(10_000).into_iter().map(|peer| (peer, Vec::new())).collect());
        assert!(!reader.is_exact());
        assert_eq!(reader.entries().len(), MAX_ENTRIES);
        assert!(reader.request_count() < 5, "{} requests", reader.request_count());

        let crowd =
            peers_with_prefix(&Position::from_preimage(b"a"), MAX_PREFIX_BITS..=KEY_BITS, PEERS_PER_RESPONSE + 1);
        let reader = read_table(|key| closest(&crowd, key));
        assert!(!reader.is_exact(), "all peers are so close that no region is complete");
        assert!(reader.request_count() as usize <= MAX_REQUESTS, "{} requests", reader.request_count());
    }
}
