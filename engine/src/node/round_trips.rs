//! How far away each peer is, and therefore how long to wait for it.

use std::{
    collections::{HashMap, VecDeque},
    time::Duration,
};

use kadscope_tap::internal::push_bounded;
use libp2p::{PeerId, swarm::ConnectionId};

/// No round trip stretches a wait beyond this, because a peer can delay its pings at will. kad gives up after 10 s.
pub const MAX_PEER_WAIT: Duration = Duration::from_secs(8);
/// The pings of the last minute.
const MAX_SAMPLES: usize = 4;
/// This is more than twice the limit on connections, so the half that was measured last includes all connected peers.
const MAX_PEERS: usize = 4_096;

/// How long to wait for something that a peer has to take part in.
#[derive(Clone, Copy, Debug)]
pub(super) struct Wait {
    /// The wait for a peer that is near, or has not been measured.
    pub(super) at_least: Duration,
    pub(super) round_trips: u32,
}

impl Wait {
    pub(super) fn given(self, round_trip: Option<Duration>) -> Duration {
        round_trip.unwrap_or_default().saturating_mul(self.round_trips).min(MAX_PEER_WAIT).max(self.at_least)
    }
}

/// The round trips that pings have measured. They outlive their connection, because the next dial depends on them too.
#[derive(Default)]
pub(super) struct RoundTrips {
    by_peer: HashMap<PeerId, Path>,
    sample_count: usize,
}

struct Path {
    connection: ConnectionId,
    samples: VecDeque<Duration>,
    /// The value of `sample_count` at the latest sample.
    updated_at: usize,
}

impl RoundTrips {
    /// Adds a sample from a peer's newest connection. Those of earlier ones are dropped, as the peer may have moved.
    pub(super) fn add_sample(&mut self, peer: PeerId, connection: ConnectionId, round_trip: Duration) {
        self.sample_count += 1;
        if self.by_peer.len() >= MAX_PEERS {
            self.by_peer.retain(|_, path| self.sample_count - path.updated_at <= MAX_PEERS / 2);
        }
        let earlier = self.by_peer.remove(&peer).filter(|path| path.connection == connection);
        let mut samples = earlier.map_or_default(|path| path.samples);
        push_bounded(&mut samples, round_trip, MAX_SAMPLES);
        self.by_peer.insert(peer, Path { connection, samples, updated_at: self.sample_count });
    }

    /// Returns the shortest recent sample. A longer one only means that the peer was asleep or busy.
    pub(super) fn get(&self, peer: &PeerId) -> Option<Duration> {
        self.by_peer.get(peer)?.samples.iter().copied().min()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::peer;

    #[test]
    fn round_trip_follows_a_move_but_not_a_nap() {
        for (samples, expected) in [
            (&[(1, 2), (1, 9_000)][..], 2),
            (&[(1, 2), (2, 600)], 600),
            (&[(1, 2), (1, 600), (1, 700), (1, 650), (1, 610)], 600),
        ] {
            let mut round_trips = RoundTrips::default();
            for &(connection, millis) in samples {
                round_trips.add_sample(peer(1), ConnectionId::new_unchecked(connection), Duration::from_millis(millis));
            }
            assert_eq!(round_trips.get(&peer(1)), Some(Duration::from_millis(expected)), "{samples:?}");
        }
    }

    #[test]
    fn only_the_peers_that_were_measured_last_are_kept() {
        let peers: Vec<PeerId> = (0..=MAX_PEERS).map(|_| PeerId::random()).collect();
        let mut round_trips = RoundTrips::default();
        for peer in &peers {
            round_trips.add_sample(*peer, ConnectionId::new_unchecked(1), Duration::ZERO);
        }
        assert_eq!(round_trips.get(&peers[0]), None);
        assert_eq!(round_trips.get(&peers[MAX_PEERS / 2]), Some(Duration::ZERO));
    }
}
