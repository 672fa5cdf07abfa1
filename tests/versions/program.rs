//! A test program that is built against each older version of libp2p that the tap supports.
//!
//! It runs one query of each kind between two nodes, and records both of them.
//!
//! Usage: `program REQUESTER_FILE RESPONDER_FILE`

use std::{env, error::Error, ffi::OsStr};

use kadscope_tap::Tap;
use libp2p::{
    Multiaddr, PeerId, Swarm, Transport as _,
    core::{transport::MemoryTransport, upgrade::Version},
    futures::{StreamExt as _, executor::block_on, stream},
    identity::Keypair,
    kad::{self, Mode, QueryId, Quorum, Record, RecordKey, store::MemoryStore},
    plaintext,
    swarm::{Config, SwarmEvent},
    yamux,
};

type Node = Swarm<Tap<MemoryStore>>;

fn main() -> Result<(), Box<dyn Error>> {
    let args: Vec<_> = env::args_os().skip(1).collect();
    let [requester_file, responder_file] = &args[..] else { return Err("two files are necessary".into()) };
    let mut responder = new_node(responder_file)?;
    let mut requester = new_node(requester_file)?;

    let address: Multiaddr = "/memory/1".parse()?;
    responder.listen_on(address.clone())?;
    requester.behaviour_mut().add_address(responder.local_peer_id(), address);

    let provided_key = RecordKey::new(b"greeting");
    responder.behaviour_mut().start_providing(provided_key.clone())?;

    // This replaces the automatic bootstrap, which would start after half a second and might outlast the program.
    let query = requester.behaviour_mut().bootstrap()?;
    run_until_finished(&mut requester, &mut responder, query);

    let query = requester.behaviour_mut().put_record(Record::new(b"answer".to_vec(), b"42".to_vec()), Quorum::One)?;
    run_until_finished(&mut requester, &mut responder, query);

    let query = requester.behaviour_mut().get_record(RecordKey::new(b"missing"));
    run_until_finished(&mut requester, &mut responder, query);

    let query = requester.behaviour_mut().start_providing(RecordKey::new(b"other"))?;
    run_until_finished(&mut requester, &mut responder, query);

    let query = requester.behaviour_mut().get_providers(provided_key);
    run_until_finished(&mut requester, &mut responder, query);

    let query = requester.behaviour_mut().get_closest_peers(PeerId::random());
    run_until_finished(&mut requester, &mut responder, query);
    Ok(())
}

/// Creates a server on the memory transport that records its events to `recording_path`.
fn new_node(recording_path: &OsStr) -> Result<Node, Box<dyn Error>> {
    let keypair = Keypair::generate_ed25519();
    let peer_id = keypair.public().to_peer_id();
    let transport = MemoryTransport::default()
        .upgrade(Version::V1)
        .authenticate(plaintext::Config::new(&keypair))
        .multiplex(yamux::Config::default())
        .boxed();

    let mut kad = kad::Behaviour::new(peer_id, MemoryStore::new(peer_id));
    kad.set_mode(Some(Mode::Server));
    let tap = Tap::new(kad).peer_id(peer_id).record(recording_path)?;
    Ok(Swarm::new(transport, tap, peer_id, Config::without_executor()))
}

/// Polls both nodes until the requester's `query` has finished.
fn run_until_finished(requester: &mut Node, responder: &mut Node, query: QueryId) {
    // The responder has to be polled too, but its events are discarded.
    let mut events = stream::select(requester.map(Some), responder.map(|_| None));
    while let Some(event) = block_on(events.next()) {
        if let Some(SwarmEvent::Behaviour(kad::Event::OutboundQueryProgressed { id, step, .. })) = event
            && id == query
            && step.last
        {
            return;
        }
    }
}
