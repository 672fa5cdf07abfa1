//! Follows requests from connection to connection, without a network.

use std::iter;

use libp2p::swarm::NotifyHandler;

use super::*;
use crate::{
    dht::Version,
    node::version_protocol::{self, Behaviour, Request},
    testing::peer,
};

fn connection(number: usize) -> ConnectionId {
    ConnectionId::new_unchecked(number)
}

fn connect(exchanges: &mut Behaviour, number: usize) {
    let address = Multiaddr::empty();
    let handler = exchanges.handle_established_inbound_connection(connection(number), peer(1), &address, &address);
    assert!(handler.is_ok());
}

fn start(connection_count: usize, request_count: usize) -> Behaviour {
    let mut exchanges = version_protocol::behaviour("/test");
    for number in 1..=connection_count {
        connect(&mut exchanges, number);
    }
    for _ in 0..request_count {
        exchanges.send_request(peer(1), Request { clock: Version::OLDEST, items: Vec::new() });
    }
    exchanges
}

fn take_output(exchanges: &mut Behaviour) -> Vec<String> {
    let describe = |event| match event {
        ToSwarm::NotifyHandler { handler: NotifyHandler::One(id), .. } => format!("sent on {id}"),
        ToSwarm::GenerateEvent(Event::Finished { result: Err(error), .. }) => format!("{error:?}"),
        other => format!("{other:?}"),
    };
    iter::from_fn(|| exchanges.pending_events.pop_front()).map(describe).collect()
}

fn time_out_stream(exchanges: &mut Behaviour, number: usize) {
    let streams = &exchanges.connection_mut(peer(1), connection(number)).expect("the connection is open").streams;
    let timeout = THandlerOutEvent::<Behaviour>::OutboundTimeout(*streams.keys().next().expect("a stream is open"));
    exchanges.on_connection_handler_event(peer(1), connection(number), timeout);
}

#[test]
fn requests_use_the_newest_connection_until_none_is_left() {
    let mut exchanges = start(2, 2);
    assert_eq!(take_output(&mut exchanges), ["sent on 2"; 2]);
    exchanges.on_connection_closed(peer(1), connection(2));
    assert_eq!(take_output(&mut exchanges), ["sent on 1"; 2]);
    exchanges.on_connection_closed(peer(1), connection(1));
    assert_eq!(take_output(&mut exchanges), ["ConnectionClosed"; 2]);
}

#[test]
fn resent_request_fails_only_with_its_last_attempt() {
    let mut exchanges = start(1, 1);
    for number in 2..10 {
        connect(&mut exchanges, number);
        exchanges.resend_on_newest_connection(peer(1));
    }
    for number in 1..MAX_ATTEMPTS {
        time_out_stream(&mut exchanges, number);
    }
    assert_eq!(take_output(&mut exchanges), ["sent on 1", "sent on 2", "sent on 3", "sent on 4"]);

    time_out_stream(&mut exchanges, MAX_ATTEMPTS);
    assert_eq!(take_output(&mut exchanges), ["Timeout"]);
}

#[tokio::test(start_paused = true)]
async fn requests_wait_for_a_stream_until_their_deadline() {
    let mut exchanges = start(1, MAX_OUTBOUND_STREAMS + 3);
    assert_eq!(take_output(&mut exchanges), ["sent on 1"; MAX_OUTBOUND_STREAMS]);
    time_out_stream(&mut exchanges, 1);
    assert_eq!(take_output(&mut exchanges), ["Timeout", "sent on 1"]);

    tokio::time::advance(MAX_PEER_WAIT).await;
    time_out_stream(&mut exchanges, 1);
    assert_eq!(take_output(&mut exchanges), ["Timeout"; 3]);
}
