//! Keeps dial-backs from appearing as peers.
//!
//! go-libp2p dials back under a throw-away peer ID, which looks like any new peer at first. During a check, the events
//! of a new inbound peer are therefore held back until it either identifies itself or turns out to be a dial-back.

use std::collections::HashMap;

use libp2p::{identify, swarm::SwarmEvent};

use crate::{
    dht::PeerId,
    node::{behaviour::BehaviourEvent, kademlia},
};

pub(in crate::node) type Event = SwarmEvent<BehaviourEvent>;

#[derive(Default)]
pub(super) struct Newcomers(HashMap<PeerId, Newcomer>);

struct Newcomer {
    held_events: Vec<Event>,
    is_dial_back: bool,
}

impl Newcomers {
    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns the events to handle in place of `event`.
    pub(super) fn screen(&mut self, event: Event, expects_dial_back: bool) -> Vec<Event> {
        if let SwarmEvent::ConnectionEstablished { peer_id, endpoint, num_established, .. } = &event
            && expects_dial_back
            && endpoint.is_listener()
            && num_established.get() == 1
        {
            let peer = *peer_id;
            self.0.insert(peer, Newcomer { held_events: vec![event], is_dial_back: false });
            return Vec::new();
        }

        let Some(peer) = peer_of(&event) else { return vec![event] };
        let Some(newcomer) = self.0.get_mut(&peer) else { return vec![event] };
        match &event {
            SwarmEvent::Behaviour(BehaviourEvent::Autonat(_)) => {
                newcomer.is_dial_back = true;
                vec![event]
            }
            SwarmEvent::Behaviour(BehaviourEvent::Ping(_)) => Vec::new(),
            SwarmEvent::Behaviour(BehaviourEvent::Identify(identify::Event::Error { .. })) => {
                if !newcomer.is_dial_back {
                    newcomer.held_events.push(event);
                }
                Vec::new()
            }
            SwarmEvent::ConnectionClosed { .. } if newcomer.is_dial_back => {
                self.0.remove(&peer);
                Vec::new()
            }
            _ => {
                let mut events = std::mem::take(&mut newcomer.held_events);
                events.push(event);
                self.0.remove(&peer);
                events
            }
        }
    }

    /// Returns the held events of all peers that are not dial-backs, because the check has ended.
    pub(super) fn release(&mut self) -> Vec<Event> {
        self.0.extract_if(|_, newcomer| !newcomer.is_dial_back).flat_map(|(_, newcomer)| newcomer.held_events).collect()
    }
}

/// Returns the peer that an event would reveal to the user.
fn peer_of(event: &Event) -> Option<PeerId> {
    match event {
        SwarmEvent::ConnectionEstablished { peer_id, .. }
        | SwarmEvent::ConnectionClosed { peer_id, .. }
        | SwarmEvent::Behaviour(BehaviourEvent::Identify(
            identify::Event::Received { peer_id, .. } | identify::Event::Error { peer_id, .. },
        )) => Some(*peer_id),
        SwarmEvent::Behaviour(BehaviourEvent::Ping(ping)) => Some(ping.peer),
        SwarmEvent::Behaviour(BehaviourEvent::Autonat(dial_back)) => Some(dial_back.peer),
        SwarmEvent::Behaviour(BehaviourEvent::Kad(kademlia::Event::Rpc { rpc, .. })) => Some(rpc.peer),
        _ => None,
    }
}
