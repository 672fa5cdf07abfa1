//! A recording that begins late shows the same as the node, except for what `events.md` says that a snapshot omits.

use kadscope_engine::{
    command::Listing,
    event::NodeIndex,
    state::{
        Peer, PeerStatus, Queries, Records,
        records::{NextResend, RecordEntry},
    },
};

use super::{
    super::screens::*,
    checks::{Comparison, compare, list},
    network::{Member, Network, RETRY_INTERVAL},
};
use crate::common::wait::Deadline;

/// The replay reads the times of a snapshot after they have been rounded.
const TIME_TOLERANCE: Duration = Duration::from_millis(10);

pub(super) async fn check(network: &mut Network) {
    for (name, member) in &mut network.members {
        member.restart_recording();
        let deadline = Deadline::start();
        while let Err(difference) = compare_with_recording(member) {
            deadline.check(|| format!("the late recording of {name} differs in {difference}"));
            tokio::time::sleep(RETRY_INTERVAL).await;
        }
    }
}

fn compare_with_recording(member: &Member) -> Comparison {
    let world = member.live();
    let mut recorded = member.replayed().ok_or("having no events")?;
    add_stopped_nodes(&mut recorded.demo, &world.demo);
    compare_demos(&recorded.demo, &world.demo)?;
    let live = &world.state;
    // A new field belongs in the snapshot and is compared here, or `events.md` must say that it is omitted.
    let State {
        session,
        position,
        id_bits,
        listen_addresses,
        lan_address,
        reachability,
        swarm_key_fingerprint,
        traffic,
        network,
        stores_only_signed_values,
        name,
        quorum,
        peers,
        address_log,
        buckets,
        queries,
        remote_tables,
        mdns,
        mdns_off_reason,
        is_away,
        paused,
        requests,
        records,
        unsent_records,
        program,
        rule_set,
        key_watch,
        // Notices, routing changes and crawls.
        notices: _,
        routing_changes: _,
        log: _,
        peak_table_size: _,
        crawls: _,
        // Finished queries and requests, and what they have found.
        has_bootstrapped: _,
        newcomer_check_by: _,
        known_keys: _,
        typed_keys: _,
        peer_reports: _,
        copy_history: _,
        sightings: _,
        previews: _,
        // These describe the observer instead of the node.
        wall_clock_anchor: _,
        earlier_anchors: _,
        snapshot_at: _,
        observed_since: _,
        selected_at: _,
        has_skipped_wait: _,
        has_session: _,
        has_snapshot: _,
    } = &recorded.state;

    // Only a recording needs the time of day at which its session started.
    compare("the session", &SessionInfo { started: live.session.started, ..session.clone() }, &live.session)?;
    compare("the position", &(position, id_bits), &(&live.position, &live.id_bits))?;
    compare("the listeners", listen_addresses, &live.listen_addresses)?;
    compare("the LAN address", lan_address, &live.lan_address)?;
    compare("the reachability", reachability, &live.reachability)?;
    compare("the network", network, &live.network)?;
    compare("the record rules", stores_only_signed_values, &live.stores_only_signed_values)?;
    compare("the traffic", &traffic.map(|report| report.totals), &live.traffic.map(|report| report.totals))?;
    compare("the swarm key", swarm_key_fingerprint, &live.swarm_key_fingerprint)?;
    compare("why mDNS is off", mdns_off_reason, &live.mdns_off_reason)?;
    compare("whether the node is away", is_away, &live.is_away)?;
    compare("the name", name, &live.name)?;
    compare("the quorum", quorum, &live.quorum)?;
    compare("the pause", paused, &live.paused)?;
    compare("the watched key", &key_watch.key(), &live.key_watch.key())?;
    compare("the rules", rule_set, &live.rule_set)?;
    compare("the external addresses", &program.external_addresses, &live.program.external_addresses)?;

    compare("the peers", &list(&recorded, &Listing::Peers), &list(&world, &Listing::Peers))?;
    compare("the hidden peers", &peers.including_hidden().count(), &live.peers.including_hidden().count())?;
    for (peer, expected) in peers.including_hidden().filter_map(|peer| Some((peer, live.peers.get(&peer.id)?))) {
        compare_peers(peer, expected)?;
    }
    compare("the addresses", &address_log.iter().collect::<BTreeMap<_, _>>(), &live.address_log.iter().collect())?;
    compare("the buckets", &buckets.iter().collect::<Vec<_>>(), &live.buckets.iter().collect())?;
    compare("mDNS", &mdns.announcements.keys().collect::<BTreeSet<_>>(), &live.mdns.announcements.keys().collect())?;
    for read in live.remote_tables.iter() {
        compare("a peer's table", &remote_tables.get(&read.table.peer).map(|read| &read.table), &Some(&read.table))?;
    }

    let running = |queries: &Queries| queries.running().map(|query| query.id).collect::<BTreeSet<_>>();
    compare("the running queries", &running(queries), &running(&live.queries))?;
    compare("the received requests", &requests.received_count(), &live.requests.received_count())?;
    compare("the sent requests", &requests.sent_count(), &live.requests.sent_count())?;
    compare("the unsent records", &unsent_records.iter().collect::<Vec<_>>(), &live.unsent_records.iter().collect())?;
    compare_records(records, &world)
}

fn compare_peers(recorded: &Peer, live: &Peer) -> Comparison {
    // As for `State`, a new field belongs in the snapshot and is compared here, or `events.md` must name its omission.
    let Peer {
        status,
        is_in_table,
        sources,
        is_mdns_expired,
        agent,
        name,
        protocols,
        rtt,
        inbound_address,
        // These follow from the ID.
        id: _,
        base58_id: _,
        position: _,
        cpl: _,
        // The listing and the address log compare what is known of these.
        addresses: _,
        is_server: _,
        is_foreign_server: _,
        is_excluded: _,
        standing: _,
        // The peer's past, including its connections and failures.
        was_in_table: _,
        was_foreign_server: _,
        has_joined: _,
        rtt_history: _,
        direction: _,
        last_failure: _,
        discovered_at: _,
        new_address_at: _,
        connected_at: _,
        identified_at: _,
        last_seen: _,
        stopped_serving_at: _,
        ping_failed_at: _,
        failed_at: _,
        failing_since: _,
        lost_at: _,
        gone_at: _,
    } = recorded;

    compare("a peer's status", &(status, is_in_table), &(&live.status, &live.is_in_table))?;
    compare("a peer's sources", &(sources, is_mdns_expired), &(&live.sources, &live.is_mdns_expired))?;
    compare("a peer's identify message", &(agent, name, protocols), &(&live.agent, &live.name, &live.protocols))?;
    if *status == PeerStatus::Connected {
        compare("where a peer has connected from", inbound_address, &live.inbound_address)?;
    }
    compare("whether a peer has a ping time", &rtt.is_some(), &live.rtt.is_some())
}

/// A snapshot omits the stopped demo nodes, but the listings still call them by their names.
fn add_stopped_nodes(recorded: &mut DemoNetwork, live: &DemoNetwork) {
    for (index, node) in live.nodes.iter().enumerate().filter(|(_, node)| node.state == LifecycleState::Stopped) {
        let index = NodeIndex(index);
        match recorded.nodes.get(index).map(|placeholder| placeholder.state) {
            None => recorded.push(node.peer),
            Some(LifecycleState::Stopped) => recorded.replace_node(index, node.peer),
            // The comparison reports this node.
            Some(_) => continue,
        }
        recorded.set_state(index, LifecycleState::Stopped);
    }
}

fn compare_demos(recorded: &DemoNetwork, live: &DemoNetwork) -> Comparison {
    let nodes = |demo: &DemoNetwork| -> Vec<_> {
        demo.nodes.iter().map(|node| (node.peer, demo.name(&node.peer), node.state, node.role)).collect()
    };
    compare("the demo nodes", &nodes(recorded), &nodes(live))?;
    compare("the size of the demo", &recorded.initial_size, &live.initial_size)?;
    compare("the chosen IDs", &(recorded.ids, recorded.has_decimal_ids), &(live.ids, live.has_decimal_ids))?;
    compare("the number of guests", &recorded.guests.iter().len(), &live.guests.iter().len())
}

fn compare_records(records: &Records, live: &World) -> Comparison {
    let is_close = |a: Timestamp, b: Timestamp| a.max(b).since(a.min(b)) <= TIME_TOLERANCE;
    let facts =
        |record: &RecordEntry| (record.identity.clone(), record.value.clone(), record.publisher, record.sender());
    let resend = |records: &Records, record| records.schedule.next_resend(record, &live.state.session, live.now);

    compare("the number of records", &records.len(), &live.state.records.len())?;
    for ((_, shown), (_, expected)) in records.iter().zip(live.state.records.iter()) {
        compare("a record", &facts(shown), &facts(expected))?;
        match (shown.expires_at, expected.expires_at) {
            (Some(a), Some(b)) if is_close(a, b) || a.max(b) <= live.now => {}
            (a, b) => compare("an expiry", &a, &b)?,
        }
        match (resend(records, shown), resend(&live.state.records, expected)) {
            (NextResend::Unknown, _) if !live.demo.exists() => {}
            (NextResend::At(a), NextResend::At(b)) if is_close(a, b) => {}
            (a, b) => compare("the time of a republish", &a, &b)?,
        }
    }
    Ok(())
}
