//! Tests of what a viewer learns about the time before it connected.

use std::{
    convert::Infallible,
    fs,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use kadscope_engine::{
    dht::{Bucket, Direction, Entry, Failure, NodeEvent, PROTOCOL, PeerId, RoutingChange, SessionInfo, Timestamp},
    event::Event,
    recording::line::{DecodedLine, decode_line},
    session::{self, Hub, Session},
    state::State,
};

use crate::common::{default_node_config, fixed_peer_id, temp_dir, wait::wait_until_async};

fn minute(number: u64) -> Timestamp {
    Timestamp::from(Duration::from_secs(number * 60))
}

/// A node whose clock the test controls, with one peer that is down for two of every four minutes.
struct FlakyNetwork {
    session: Session,
    clock: Arc<AtomicU64>,
    peer: PeerId,
}

impl FlakyNetwork {
    async fn start() -> Self {
        let mut config = default_node_config();
        config.listen = vec!["/memory/0".parse().expect("valid multiaddr")];
        let clock = Arc::new(AtomicU64::new(0));
        let read_clock = Arc::new({
            let clock = Arc::clone(&clock);
            move || minute(clock.load(Ordering::Relaxed))
        });
        let Ok((session, ())) = session::start(session::Config::Node(config), read_clock, |_| Ok::<_, Infallible>(()));
        let is_listening = || session.observed.read(|state| !state.listen_addresses.is_empty());
        wait_until_async(is_listening, || "the node is not listening".to_owned()).await;
        Self { session, clock, peer: fixed_peer_id(1) }
    }

    fn run_until(&self, last_minute: u64) {
        let peer = self.peer;
        let dial_failed = NodeEvent::DialFailed { peer, failure: Failure::Refused };
        while self.clock.load(Ordering::Relaxed) < last_minute {
            let events = match self.clock.fetch_add(1, Ordering::Relaxed) % 4 {
                0 => {
                    let address = "/ip4/10.0.0.5/tcp/4001".parse().expect("valid multiaddr");
                    let protocols = vec![PROTOCOL.to_owned()];
                    let entries = vec![Entry { peer, connected: true }];
                    vec![
                        NodeEvent::Connected { peer, direction: Direction::Out, address },
                        NodeEvent::Identified { peer, agent: "test".to_owned(), protocols, addresses: Vec::new() },
                        NodeEvent::RoutingTable { buckets: vec![Bucket { cpl: 0, entries, pending: false }] },
                    ]
                }
                1 => vec![NodeEvent::Disconnected { peer, failure: Failure::ClosedThere }],
                _ => vec![dial_failed.clone()],
            };
            for event in events {
                self.session.commands.hub.emit(Event::Node(event));
            }
        }
    }

    fn assert_matches(&self, viewer: &State) {
        self.session.observed.read(|node| {
            assert_eq!(notices(viewer), notices(node));
            assert_eq!(changes(viewer), changes(node));
        });
    }
}

/// Connects a viewer, and applies the events that the node sends it at once.
async fn attach(hub: &Hub, viewer: &mut State) {
    let dir = temp_dir();
    let path = dir.path().join("events");
    hub.add_viewer(fs::File::create(&path).expect("failed to create a file")).expect("failed to add the viewer");
    let read = || fs::read_to_string(&path).expect("failed to read the file");
    wait_until_async(|| read().contains(r#""event":"clock""#) && read().ends_with('\n'), read).await;

    for line in read().lines() {
        if let Ok(DecodedLine::Event(at, event)) = decode_line(line.as_bytes()) {
            viewer.apply(&event, at);
        }
    }
}

fn new_viewer() -> State {
    State::new(SessionInfo::new(PeerId::random()))
}

fn notices(state: &State) -> Vec<(Timestamp, String)> {
    state.notices.newest_first().map(|notice| (notice.at, notice.kind.text())).collect()
}

fn changes(state: &State) -> Vec<(Timestamp, RoutingChange)> {
    state.routing_changes.newest_first(Timestamp::default(), None).copied().collect()
}

#[tokio::test]
async fn viewer_sees_earlier_outages_at_their_true_times() {
    let network = FlakyNetwork::start().await;
    // The replayed events start at each phase of an outage in turn.
    for last_minute in 20..24 {
        network.run_until(last_minute);
        let mut viewer = new_viewer();
        attach(&network.session.commands.hub, &mut viewer).await;

        assert!(changes(&viewer).len() >= 9, "{:?}", changes(&viewer));
        network.assert_matches(&viewer);
        assert_eq!(viewer.history_start().changes, minute(0));
    }
}

#[tokio::test]
async fn viewer_that_reconnects_fills_its_gap_without_duplicates() {
    let network = FlakyNetwork::start().await;
    let mut viewer = new_viewer();
    for last_minute in [10, 25, 42] {
        network.run_until(last_minute);
        attach(&network.session.commands.hub, &mut viewer).await;
        network.assert_matches(&viewer);
    }
}

#[tokio::test]
async fn viewer_knows_that_its_history_ends_after_an_hour() {
    let network = FlakyNetwork::start().await;
    network.run_until(120);
    let mut viewer = new_viewer();
    attach(&network.session.commands.hub, &mut viewer).await;

    let start = viewer.history_start().changes;
    assert!((minute(50)..=minute(60)).contains(&start), "{start:?}");
    let mut expected = network.session.observed.read(changes);
    expected.retain(|(at, _)| *at >= start);
    assert_eq!(changes(&viewer), expected);
}
