//! Property tests with random event sequences: the state stays consistent and bounded, and the screen changes only when
//! `State::apply` reports a change.

mod extremes;

use std::sync::LazyLock;

use fastrand::Rng;
use kadscope::{
    ui::{ClickTarget, Pane, Ui, action::Action},
    view::{Theme, draw, scene::Scene},
};
use kadscope_engine::{
    dht::{Key, Kind, NodeEvent, Outcome, PeerId, QueryId, SessionInfo, Timestamp, Via},
    event::Event,
    recording::line::{DecodedLine, decode_line},
    state::{DemoNetwork, PeerStatus, State},
    testing::query_started,
};
use proptest::{collection::vec, prelude::*};
use ratatui::{Terminal, backend::TestBackend, buffer::Buffer};

use super::seeded_config;
use crate::common::{events::RandomEventGenerator, fixed_peer_id};

/// The number of distinct peers. It is small so that many events refer to the same peer.
const PEER_COUNT: u16 = 12;

fn session_info() -> SessionInfo {
    SessionInfo { mdns: true, ..SessionInfo::new(fixed_peer_id(0)) }
}

fn read_event(line: &[u8]) -> Option<Event> {
    match decode_line(line) {
        Ok(DecodedLine::Event(_, Event::Node(NodeEvent::Session(_)))) => None, // This event occurs only at the start.
        Ok(DecodedLine::Event(_, event)) => Some(event),
        _ => None,
    }
}

fn read_query_event(line: &[u8]) -> Option<Event> {
    let query_field = b"\"query\":";
    let mentions_query = line.windows(query_field.len()).any(|window| window == query_field);
    if mentions_query { read_event(line) } else { None }
}

static ALL_EVENTS: LazyLock<RandomEventGenerator<Event>> =
    LazyLock::new(|| RandomEventGenerator::new((0..PEER_COUNT).map(fixed_peer_id), read_event));
static QUERY_EVENTS: LazyLock<RandomEventGenerator<Event>> =
    LazyLock::new(|| RandomEventGenerator::new((0..PEER_COUNT).map(fixed_peer_id), read_query_event));

/// Generates random events. At least half concern queries, because those events depend most on each other.
fn any_event() -> impl Strategy<Value = Event> {
    any::<(u64, bool)>().prop_map(|(seed, is_query_event)| {
        let events = if is_query_event { &QUERY_EVENTS } else { &ALL_EVENTS };
        events.generate(&mut Rng::with_seed(seed))
    })
}

/// Renders the default view and the two full-screen panes.
fn render_panes(state: &State, now: Timestamp) -> [Buffer; 3] {
    [Pane::Peers, Pane::Records, Pane::Requests].map(|pane| render_pane(state, now, pane))
}

fn render_pane(state: &State, now: Timestamp, pane: Pane) -> Buffer {
    let demo = DemoNetwork::default();
    let mut ui = Ui::default();
    ui.update(Action::Click(ClickTarget::Pane(pane)), state, &demo, now);
    let theme = Theme::color();
    let mut terminal = Terminal::new(TestBackend::new(120, 40)).expect("a test backend cannot fail");
    let scene = Scene::new(state, &demo, &ui, &theme, now);

    terminal.draw(|frame| _ = draw(frame, &scene)).expect("a test backend cannot fail");
    terminal.backend().buffer().clone()
}

/// Returns whether a character is a control character, invisible, or changes the text direction.
fn is_unsafe_to_display(character: char) -> bool {
    character.is_control()
        || matches!(character, '\u{200b}'..='\u{200f}' | '\u{202a}'..='\u{202e}' | '\u{2060}'..='\u{206f}' | '\u{feff}')
}

/// Checks that the cached peer counts agree with the peer list.
fn check_peer_counts(state: &State) -> Result<(), TestCaseError> {
    let peers: Vec<_> = state.peers.iter().collect();
    prop_assert_eq!(peers.len(), state.peers.len());

    let connected = peers.iter().filter(|peer| peer.status == PeerStatus::Connected).count();
    prop_assert_eq!(connected, state.peers.connected_count());

    let announced = peers.iter().filter(|peer| peer.sources.contains(&Via::Mdns) && !peer.is_mdns_expired).count();
    prop_assert_eq!(announced, state.peers.announced_count());

    let servers = peers.iter().filter(|peer| peer.is_server == Some(true)).count();
    prop_assert_eq!(servers, state.peers.server_count());

    let non_servers = peers.iter().filter(|peer| peer.is_server == Some(false)).count();
    prop_assert_eq!(non_servers, state.peers.client_count() + state.peers.foreign_server_count());

    prop_assert!(!peers.iter().any(|peer| peer.id == state.session.peer), "the node lists itself as a peer");
    Ok(())
}

/// Applies the events, and checks the state and the screen after each one.
fn check_state_and_screen(events: Vec<Event>) -> Result<(), TestCaseError> {
    let mut state = State::new(session_info());
    let mut now = Timestamp(1_000_000);
    for event in events {
        now = Timestamp(now.0 + 1_000);
        let before = state.clone();
        let changed = state.apply(&event, now);

        let buffers = render_panes(&state, now);
        if !changed {
            prop_assert!(render_panes(&before, now) == buffers, "unreported change of the screen: {event:?}");
        }

        let cells = buffers.iter().flat_map(|buffer| &buffer.content);
        let mut characters = cells.flat_map(|cell| cell.symbol().chars());
        prop_assert!(!characters.any(is_unsafe_to_display), "unsafe character on the screen: {event:?}");

        check_peer_counts(&state)?;
        prop_assert_eq!(state.queries.iter().count(), state.queries.len());
    }
    Ok(())
}

proptest! {
    #![proptest_config(seeded_config(8))]

    #[test]
    fn random_events_keep_state_and_screen_consistent(events in vec(any_event(), 1..60)) {
        check_state_and_screen(events)?;
    }
}

proptest! {
    #![proptest_config(seeded_config(32))]

    #[test]
    fn verdict_of_finished_query_is_short_and_safe_to_display(events in vec(any_event(), 1..120)) {
        let mut state = State::new(session_info());
        for (event, now) in events.into_iter().zip(1..) {
            state.apply(&event, Timestamp(now));
            for query in state.queries.iter() {
                let Some(verdict) = query.format_result() else {
                    prop_assert!(query.finished.is_none(), "{:?} ended without a verdict", query.kind);
                    continue;
                };
                prop_assert!(!verdict.chars().any(is_unsafe_to_display), "{verdict}");
                prop_assert!(verdict.chars().count() <= 1_000, "{verdict}");

                // The verdict of `copies --providers` starts with "copies".
                let command = query.kind.word().trim_start_matches("provider_");
                prop_assert!(verdict.starts_with(command), "{verdict}");
            }
        }
    }

    #[test]
    fn walking_peer_list_visits_each_peer_once(events in vec(any_event(), 1..60)) {
        let mut state = State::new(session_info());
        for event in events {
            state.apply(&event, Timestamp(1));
        }

        for peer in state.peers.iter() {
            let mut walked: Vec<PeerId> = state.peers.before(&peer.id).map(|peer| peer.id).collect();
            walked.reverse();
            walked.push(peer.id);
            walked.extend(state.peers.after(&peer.id).map(|peer| peer.id));
            let listed: Vec<PeerId> = state.peers.iter().map(|peer| peer.id).collect();
            prop_assert_eq!(walked, listed);
        }
    }
}

mod slow {
    use super::*;

    proptest! {
        #![proptest_config(seeded_config(32))]

        #[test]
        #[ignore = "draws thousands of screens: cargo test -- --ignored slow::"]
        fn many_random_events_keep_state_and_screen_consistent(events in vec(any_event(), 1..60)) {
            check_state_and_screen(events)?;
        }
    }

    #[test]
    #[ignore = "keeps a core busy for long: cargo test -- --ignored slow::"]
    fn history_of_queries_keys_and_notices_is_bounded() {
        let mut state = State::new(session_info());
        for number in 0..3_000u64 {
            let query = QueryId(number);
            let now = Timestamp(number);
            let started = query_started(query, Kind::Get, Key::new(number.to_string()), Vec::new());
            state.apply(&Event::Node(started), now);

            for value in 0..50u8 {
                state.apply(&Event::Node(NodeEvent::RecordFound { query, peer: None, value: vec![value] }), now);
            }

            let finished =
                NodeEvent::QueryFinished { query, asked: 0, answered: 0, failed: 0, outcome: Outcome::default() };
            state.apply(&Event::Node(finished), now);
        }

        assert_eq!(state.queries.len(), 500);
        assert_eq!(state.known_keys.len(), 500);
        assert_eq!(state.notices.newest_first().count(), 500);
        assert!(state.queries.iter().all(|query| query.values.len() <= 20));
    }
}
