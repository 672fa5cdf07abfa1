//! Uses the API that the README and the guide show. If this stops compiling, the change breaks programs with a tap.

use std::{io, num::NonZeroUsize, ops::DerefMut, path::PathBuf, vec};

use kadscope_tap::Tap;
use libp2p::{
    PeerId,
    kad::{self, store::MemoryStore},
    swarm::NetworkBehaviour,
};

type Kad = kad::Behaviour<MemoryStore>;
type MemoryTap = Tap<MemoryStore>;

#[test]
fn tap_is_configured() {
    let _: fn(Kad) -> MemoryTap = Tap::new;
    let _: fn(MemoryTap, PeerId) -> MemoryTap = Tap::peer_id;
    let _: [fn(MemoryTap) -> MemoryTap; 2] = [Tap::read_store, Tap::disjoint_paths];
    let _: fn(MemoryTap, PathBuf) -> io::Result<MemoryTap> = Tap::record;
    let _: fn(MemoryTap, String, u64) -> io::Result<MemoryTap> = Tap::record_max;
    let _: fn(MemoryTap, &'static str) -> io::Result<MemoryTap> = Tap::serve;
}

#[test]
fn tap_stands_in_for_kad() {
    fn assert_behaviour<T: NetworkBehaviour<ToSwarm = kad::Event> + DerefMut<Target = Kad> + Send>() {}
    assert_behaviour::<MemoryTap>();

    let _: fn(&mut MemoryTap, PeerId) -> kad::QueryId = Tap::get_closest_peers;
    let _: fn(&mut MemoryTap, Vec<u8>, NonZeroUsize) -> kad::QueryId = Tap::get_n_closest_peers;
    let _: fn(&mut MemoryTap, kad::RecordKey) -> kad::QueryId = Tap::get_record;
    let _: fn(&mut MemoryTap, kad::Record, kad::Quorum) -> kad::store::Result<kad::QueryId> = Tap::put_record;
    let _: fn(&mut MemoryTap, kad::Record, vec::IntoIter<PeerId>, kad::Quorum) -> kad::QueryId = Tap::put_record_to;
    let _: fn(&mut MemoryTap) -> Result<kad::QueryId, kad::NoKnownPeers> = Tap::bootstrap;
    let _: fn(&mut MemoryTap, kad::RecordKey) -> kad::store::Result<kad::QueryId> = Tap::start_providing;
    let _: fn(&mut MemoryTap, kad::RecordKey) -> kad::QueryId = Tap::get_providers;
}
