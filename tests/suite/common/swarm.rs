//! Waits for the events of a swarm that a test drives itself.

use futures::{StreamExt as _, future};
use libp2p::{
    Multiaddr, PeerId, Swarm,
    swarm::{NetworkBehaviour, SwarmEvent},
};

use super::wait::within_deadline;

pub(crate) async fn wait_for_listen_address(swarm: &mut Swarm<impl NetworkBehaviour>) -> Multiaddr {
    let mut addresses = swarm.filter_map(|event| match event {
        SwarmEvent::NewListenAddr { address, .. } => future::ready(Some(address)),
        _ => future::ready(None),
    });
    within_deadline("a listen address", addresses.select_next_some()).await
}

pub(crate) async fn wait_for_connection(swarm: &mut Swarm<impl NetworkBehaviour>) -> PeerId {
    let mut peers = swarm.filter_map(|event| match event {
        SwarmEvent::ConnectionEstablished { peer_id, .. } => future::ready(Some(peer_id)),
        _ => future::ready(None),
    });
    within_deadline("a connection", peers.select_next_some()).await
}
