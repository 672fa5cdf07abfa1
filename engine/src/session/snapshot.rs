//! Converts a state into the events that a recording begins with if it starts mid-session.
//!
//! The snapshot holds everything that later events depend on, and omits what has already finished.

use std::{sync::Arc, time::Duration};

use crate::{
    dht::{
        Direction, Failure, Multiaddr, NodeEvent, RecordOrigin, SessionInfo, StoredProvider, StoredRecord, Timestamp,
        agent::with_name,
    },
    event::{Event, Quorum, RemoteTable, Snapshot, Warning},
    state::{Lookup, Peer, PeerStatus, Query, State, records::RecordEntry},
};

/// Returns the events that rebuild `state`.
pub(crate) fn to_events(state: &State, now: Timestamp) -> Vec<Event> {
    Snapshot { before: lasting_events(state, now), counters: state.requests.snapshot(now), after: query_events(state) }
        .into_events()
}

/// Returns the events for the session, and for the peers, tables and records.
fn lasting_events(state: &State, now: Timestamp) -> Vec<Event> {
    let uptime = now.since(state.records.schedule.started_at);
    let session = SessionInfo { up: Some(uptime), ..state.session.clone() };
    let mut events = vec![Event::Node(NodeEvent::Session(session))];
    push_local_node_events(state, now, &mut events);

    for peer in state.peers.including_hidden() {
        push_peer_events(peer, &mut events);
    }
    for (peer, addresses) in state.address_log.iter() {
        events.push(Event::PeerAddresses { peer, addresses: addresses.to_vec() });
    }
    if !state.mdns.interfaces.is_empty() || state.mdns.loopback.is_some() {
        events.push(Event::Mdns(state.mdns.to_report(now)));
    }
    if state.peers.is_empty() {
        events.extend(state.only_bootstrap_failure().cloned().map(|warning| Event::Notice { warning }));
    }
    if state.peers.filter_candidates().all(|peer| peer.agent.is_none()) {
        let warnings = Warning::LASTING.into_iter().filter(|warning| state.notices.has_warning(warning));
        events.extend(warnings.map(|warning| Event::Notice { warning }));
    }
    push_remote_table_events(state, &mut events);
    if let Some(started_at) = state.crawls.latest_start().or(state.crawls.omitted_at) {
        events.push(Event::EarlierCrawl { ago: now.since(started_at) });
    }

    events.push(Event::Node(NodeEvent::RoutingTable { buckets: state.buckets.iter().cloned().collect() }));
    for pending in state.buckets.iter().filter_map(|bucket| state.buckets.pending(bucket.cpl)) {
        if let Some(deadline) = pending.deadline {
            events.push(Event::EvictionScheduled { peer: pending.peer, due_in: deadline.since(now) });
        }
    }
    for (_, record) in state.records.iter().rev() {
        events.push(Event::Node(record_event(record, now)));
    }
    for record in state.unsent_records.iter() {
        events.push(Event::RecordUnsent { key: record.key.clone(), kind: record.kind, query: None });
    }
    events.extend(state.key_watch.to_events());
    events
}

/// Returns the events for the running queries, and for a pause.
fn query_events(state: &State) -> Vec<Event> {
    let mut events: Vec<Event> = state.queries.running().map(query_started_event).map(Event::Node).collect();
    if let Some(step) = state.paused {
        events.push(Event::Paused);
        if step > 0 {
            events.push(Event::Stepped { step, queried_peers: Vec::new() });
        }
    }
    events
}

/// Appends the events for this node's clock, name, addresses and settings.
fn push_local_node_events(state: &State, now: Timestamp, events: &mut Vec<Event>) {
    if state.wall_clock_anchor.is_some()
        && let Some(time) = state.wall_clock_at(now)
    {
        events.push(Event::Clock { time });
    }
    events.extend(state.name.clone().map(|name| Event::Named { name }));
    if let Some(addresses) = state.program.external_addresses.clone() {
        events.push(NodeEvent::ExternalAddresses { addresses }.into());
    }
    if let Some(fingerprint) = &state.swarm_key_fingerprint {
        events.push(Event::SwarmKey { fingerprint: fingerprint.clone() });
    }
    events.extend(state.network.clone().map(Event::Network));
    events.extend(state.stores_only_signed_values.then_some(Event::SignedValuesOnly));
    events.extend(state.mdns_off_reason.map(|reason| Event::MdnsOff { reason }));
    if state.is_away {
        events.push(Event::Away { is_away: true });
    }
    events.extend(state.traffic.map(|report| Event::Traffic(report.totals)));
    events.extend(state.lan_address.map(|address| Event::LanAddress { address }));
    for address in &state.listen_addresses {
        events.push(Event::Node(NodeEvent::Listening { address: address.clone() }));
    }
    if !state.reachability.is_empty() {
        events.push(Event::Reachability { addresses: state.reachability.clone() });
    }
    if state.quorum != Quorum::One {
        events.push(Event::QuorumChanged { quorum: state.quorum });
    }
}

/// Appends the events for the routing tables that were read from other peers, and for the reads that failed.
fn push_remote_table_events(state: &State, events: &mut Vec<Event>) {
    for read in state.remote_tables.iter() {
        let earlier_tables = read.previous.iter().map(|(_, table)| table);
        events.extend(earlier_tables.cloned().map(Event::RemoteTable));
        if let Some(truth) = &read.true_entries {
            events.push(Event::TrueTable { peer: read.table.peer, entries: truth.iter().copied().collect() });
        }
        events.push(Event::RemoteTable(read.table.clone()));
    }

    for (peer, (_, reason)) in state.remote_tables.failed_reads() {
        let table = RemoteTable::failed(*peer, Duration::ZERO, reason.clone());
        events.push(Event::RemoteTable(Arc::new(table)));
    }
}

fn push_peer_events(peer: &Peer, events: &mut Vec<Event>) {
    let id = peer.id;
    for via in &peer.sources {
        events.push(Event::Node(NodeEvent::PeerDiscovered { peer: id, via: *via, addresses: peer.addresses.clone() }));
    }
    if peer.is_mdns_expired {
        events.push(Event::PeerExpired { peer: id });
    }

    match peer.status {
        PeerStatus::Connected => events.push(Event::Node(NodeEvent::Connected {
            peer: id,
            direction: peer.direction.unwrap_or(Direction::Out),
            address: peer.inbound_address.as_ref().or(peer.addresses.first()).cloned().unwrap_or_else(Multiaddr::empty),
        })),
        PeerStatus::Unreachable => {
            let failure = peer.last_failure.clone().unwrap_or(Failure::Other(String::new()));
            events.push(Event::Node(NodeEvent::DialFailed { peer: id, failure }));
        }
        PeerStatus::Known => {}
    }

    if peer.is_excluded {
        events.push(Event::IpfsNode { peer: id, is_excluded: true });
    }
    if let Some(agent) = &peer.agent {
        events.push(Event::Node(NodeEvent::Identified {
            peer: id,
            agent: with_name(agent, peer.name.as_deref()),
            protocols: peer.protocols.clone(),
            addresses: peer.addresses.clone(),
        }));
    }
    if let Some(rtt) = peer.rtt {
        events.push(Event::Node(NodeEvent::Rtt { peer: id, rtt }));
    }
    if peer.is_hidden() {
        events.push(Event::PeerHidden { peer: id });
    }
}

fn record_event(record: &RecordEntry, now: Timestamp) -> NodeEvent {
    let RecordEntry { identity, size, value, publisher, expires_at, .. } = record;
    let key = identity.key.clone();
    let how = Some(RecordOrigin::Held);
    let from = record.sender();
    let expires_in = expires_at.map(|expiry| expiry.since(now));

    match identity.provider() {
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

fn query_started_event(query: &Query) -> NodeEvent {
    NodeEvent::QueryStarted {
        query: query.id,
        kind: query.kind,
        key: query.key.clone(),
        cause: query.cause,
        known: Some(query.lookups.first().into_iter().flat_map(Lookup::initial_peers).collect()),
        wanted: None,
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::{
        dht::{Bucket, Cause, Entry, Key, Kind, PeerId, Position, QueryId, SessionInfo, Via},
        event::CrawlPlan,
        event::event_names,
        testing::query_started_by,
    };

    #[test]
    fn late_viewer_learns_why_there_are_no_peers() {
        let mut state = State::new(SessionInfo::new(PeerId::random()));
        let notice = Event::Notice { warning: Warning::InWsl };
        state.apply(&notice, Timestamp(0));
        assert!(to_events(&state, Timestamp(1)).contains(&notice));
    }

    #[test]
    fn settings_and_peers_precede_the_counters_and_queries_follow() {
        let mut state = State::new(SessionInfo::new(PeerId::random()));
        let key = Key::new("a");
        for event in [
            Event::Paused,
            query_started_by(Cause::Automatic, QueryId(1), Kind::Get, key.clone(), Vec::new()).into(),
            NodeEvent::RecordStored(Box::new(StoredRecord::new(key, 1))).into(),
            NodeEvent::PeerDiscovered { peer: PeerId::random(), via: Via::Kad, addresses: Vec::new() }.into(),
            Event::QuorumChanged { quorum: Quorum::All },
            Event::Named { name: "alice".to_owned() },
        ] {
            state.apply(&event, Timestamp(0));
        }

        let expected = [
            "session",
            "named",
            "quorum_changed",
            "peer_discovered",
            "routing_table",
            "record_stored",
            "requests",
            "query_started",
            "paused",
        ];
        assert_eq!(event_names(to_events(&state, Timestamp(0))), expected);
    }

    #[test]
    fn snapshot_says_that_there_was_a_crawl() {
        let mut state = State::new(SessionInfo::new(PeerId::random()));
        state.apply(&Event::CrawlStarted(CrawlPlan::default()), Timestamp::default());

        let ago = Duration::from_secs(600);
        let events = to_events(&state, Timestamp::from(ago));
        assert!(events.contains(&Event::EarlierCrawl { ago }), "{events:?}");
    }

    #[test]
    fn snapshot_says_where_a_peer_has_connected_from() {
        let mut state = State::new(SessionInfo::new(PeerId::random()));
        let address = "/ip4/203.0.113.5/tcp/7".parse().expect("a multiaddr");
        let connected = Event::from(NodeEvent::Connected { peer: PeerId::random(), direction: Direction::In, address });
        state.apply(&connected, Timestamp::default());
        assert!(to_events(&state, Timestamp::default()).contains(&connected));
    }

    #[test]
    fn snapshot_keeps_the_deadline_of_an_eviction() {
        let at = |seconds| Timestamp::from(Duration::from_secs(seconds));
        let session = SessionInfo::new(PeerId::random());
        let mut state = State::new(session.clone());
        let peer = PeerId::random();
        let cpl = state.position.common_prefix(&Position::from_peer(&peer));
        let bucket = Bucket { cpl, entries: vec![Entry { peer: PeerId::random(), connected: false }], pending: true };
        state.apply(&NodeEvent::RoutingTable { buckets: vec![bucket] }.into(), at(1));
        state.apply(&Event::EvictionScheduled { peer, due_in: Duration::from_secs(60) }, at(1));

        let mut restored = State::new(session);
        for event in to_events(&state, at(21)) {
            restored.apply(&event, at(0));
        }
        let pending = restored.buckets.pending(cpl).map(|pending| (pending.peer, pending.deadline));
        assert_eq!(pending, Some((peer, Some(at(40)))));
    }
}
