//! Converts a state to the events that a late recording begins with. They contain what matters for later events, but
//! nothing that has ended.

use std::{sync::Arc, time::Duration};

use crate::{
    dht::{
        Direction, Event, Failure, Multiaddr, NodeEvent, Quorum, RecordOrigin, RemoteTable, SessionInfo,
        StoredProvider, StoredRecord, Timestamp,
    },
    state::{Peer, Query, State, Status, records::KeptRecord},
};

/// Returns events that rebuild this state.
pub(super) fn of(state: &State, now: Timestamp) -> Vec<Event> {
    let mut events = vec![Event::Node(NodeEvent::Session(SessionInfo {
        up: Some(now.since(state.records.stores.start)),
        ..state.session.clone()
    }))];
    if state.clock.is_some() {
        events.extend(state.time_of_day(now).map(|time| Event::Clock { time }));
    }
    events.extend(state.listening.iter().map(|address| Event::Node(NodeEvent::Listening { address: address.clone() })));
    if state.quorum != Quorum::One {
        events.push(Event::QuorumChanged { quorum: state.quorum });
    }
    state.peers.iter().for_each(|peer| of_peer(peer, &mut events));
    if !state.mdns.interfaces.is_empty() {
        events.push(Event::Mdns(state.mdns.report(now)));
    }
    for read in state.tables.iter() {
        let before = read.before.iter().map(|(_, table)| table);
        events.extend(before.cloned().map(Event::RemoteTable));
        if let Some(truth) = &read.truth {
            events.push(Event::TrueTable { peer: read.table.peer, entries: truth.iter().copied().collect() });
        }
        events.push(Event::RemoteTable(read.table.clone()));
    }
    for (peer, (_, why)) in state.tables.all_unread() {
        events.push(Event::RemoteTable(Arc::new(RemoteTable::unread(*peer, Duration::ZERO, why.clone()))));
    }
    events.push(Event::Node(NodeEvent::RoutingTable { buckets: state.buckets.iter().cloned().collect() }));
    events.extend(state.records.iter().rev().map(|(_, record)| Event::Node(of_record(record, now))));
    for record in state.unsent.iter() {
        events.push(Event::RecordUnsent { key: record.key.clone(), what: record.kind, query: None });
    }
    events.push(Event::Node(NodeEvent::Requests(Box::new(state.requests.summary(now)))));
    events.extend(state.queries.running().map(of_query).map(Event::Node));
    if let Some(step) = state.paused {
        events.push(Event::Paused);
        if step > 0 {
            events.push(Event::Stepped { step, asks: Vec::new() });
        }
    }
    events
}

fn of_peer(peer: &Peer, events: &mut Vec<Event>) {
    let id = peer.id;
    for via in &peer.via {
        events.push(Event::Node(NodeEvent::PeerDiscovered { peer: id, via: *via, addresses: peer.addresses.clone() }));
    }
    if peer.lapsed {
        events.push(Event::PeerExpired { peer: id });
    }
    match peer.status {
        Status::Connected => events.push(Event::Node(NodeEvent::Connected {
            peer: id,
            direction: peer.direction.unwrap_or(Direction::Out),
            address: peer.addresses.first().cloned().unwrap_or_else(Multiaddr::empty),
        })),
        Status::Gone => {
            let failure = peer.failure.clone().unwrap_or(Failure::Other(String::new()));
            events.push(Event::Node(NodeEvent::DialFailed { peer: id, failure }));
        }
        Status::Known => {}
    }
    if let Some(agent) = &peer.agent {
        events.push(Event::Node(NodeEvent::Identified {
            peer: id,
            agent: agent.clone(),
            protocols: peer.protocols.clone(),
            addresses: peer.addresses.clone(),
        }));
    }
    if let Some(rtt) = peer.rtt {
        events.push(Event::Node(NodeEvent::Rtt { peer: id, rtt }));
    }
}

fn of_record(record: &KeptRecord, now: Timestamp) -> NodeEvent {
    let KeptRecord { item, size, value, publisher, expires, .. } = record;
    let (how, expires_in) = (Some(RecordOrigin::Held), expires.map(|at| at.since(now)));
    let (key, from) = (item.key.clone(), record.from());
    match item.provider() {
        Some(peer) => NodeEvent::ProviderAdded(Box::new(StoredProvider { key, peer, expires_in, how, from })),
        None => NodeEvent::RecordStored(Box::new(StoredRecord {
            key,
            size: *size,
            value: value.as_ref().map(|value| value.to_vec()),
            publisher: *publisher,
            expires_in,
            how,
            from,
        })),
    }
}

fn of_query(query: &Query) -> NodeEvent {
    NodeEvent::QueryStarted {
        query: query.id,
        kind: query.kind,
        key: query.key.clone(),
        cause: query.cause,
        known: query.lookups.first().into_iter().flat_map(crate::state::Lookup::known).collect(),
    }
}
