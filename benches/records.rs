//! Measures memory use and drawing time with 100,000 stored records and a million logged requests. The state is locked
//! while a frame is drawn, so the drawing time is also the time for which the node is blocked.
//!
//! Run it with `cargo bench --bench records`.

#![expect(clippy::print_stdout, reason = "benchmarks print their results")]

#[path = "../tests/suite/common/memory.rs"]
mod memory;

use std::{
    hint::black_box,
    time::{Duration, Instant},
};

use kadscope::{
    ui::{ClickTarget, Pane, Row, Ui, action::Action},
    view::{Theme, draw, scene::Scene},
};
use kadscope_engine::{
    dht::{
        Bucket, Entry, Key, NodeEvent, PeerId, Phase, Position, QueryId, RecordOrigin, Reply, Rpc, RpcKind,
        SessionInfo, StoredRecord, Timestamp,
    },
    event::Event,
    state::{DemoNetwork, State},
    testing::{inbound_rpc, outbound_rpc},
};
use memory::resident_memory_kb;
use ratatui::{Terminal, backend::TestBackend};

const RECORD_COUNT: usize = 100_000;
const REQUEST_COUNT: usize = 1_000_000;
const FRAME_COUNT: usize = 1_000;

fn main() {
    let peers: Vec<PeerId> = (0..400).map(|_| PeerId::random()).collect();
    let local_id = PeerId::random();
    let mut state = State::new(SessionInfo::new(local_id));
    state.apply(&Event::Node(NodeEvent::RoutingTable { buckets: build_buckets(&local_id, &peers) }), Timestamp(0));

    measure_records(&mut state, &peers);
    measure_requests(&mut state, &peers);
    // No peer is listed, so the previews of records and requests are at their largest.
    measure_frames("the main screen", &state, Ui::default());
}

fn measure_records(state: &mut State, peers: &[PeerId]) {
    let memory_before = resident_memory_kb();
    let start = Instant::now();
    for index in 0..RECORD_COUNT {
        state.apply(&record_event(index, peers), Timestamp(index as u64 * 100));
    }
    let elapsed = start.elapsed();
    let added_mb = (resident_memory_kb() - memory_before) / 1024;
    println!("{RECORD_COUNT} records: {elapsed:?}, {added_mb} MB more (target 64)");

    let (middle, _) = state.records.iter().nth(RECORD_COUNT / 2).expect("the records should be stored");
    let at_top = after(Ui::default(), state, [Action::Click(ClickTarget::Pane(Pane::Records))]);
    let at_middle =
        after(at_top.clone(), state, [Action::Click(ClickTarget::Row(Pane::Records, Row::Record(middle), None))]);
    let filtered = with_unmatched_filter(at_middle.clone(), state);
    measure_frames("records, at the top", state, at_top);
    measure_frames("records, in the middle", state, at_middle);
    measure_frames("records, filtered by what nothing has", state, filtered);
}

fn measure_requests(state: &mut State, peers: &[PeerId]) {
    let memory_before = resident_memory_kb();
    let start = Instant::now();
    for index in 0..REQUEST_COUNT {
        state.apply(&request_event(index, peers), Timestamp(index as u64 * 100));
    }
    let elapsed = start.elapsed();
    let added_mb = resident_memory_kb().saturating_sub(memory_before) / 1024;
    println!("{REQUEST_COUNT} requests, in and out: {elapsed:?}, {added_mb} MB more (target 64)");

    let unfiltered = after(Ui::default(), state, [Action::Click(ClickTarget::Pane(Pane::Requests))]);
    let filtered = with_unmatched_filter(unfiltered.clone(), state);
    measure_frames("requests", state, unfiltered);
    measure_frames("requests, filtered by what nothing has", state, filtered);
}

fn after(mut ui: Ui, state: &State, actions: impl IntoIterator<Item = Action>) -> Ui {
    for action in actions {
        ui.update(action, state, &DemoNetwork::default(), Timestamp(0));
    }
    ui
}

fn with_unmatched_filter(ui: Ui, state: &State) -> Ui {
    after(ui, state, [Action::Filter, Action::Paste("no such key".to_owned()), Action::Submit])
}

/// Alternates between drawing a frame and handling a key press, and prints the median and maximum time of each.
fn measure_frames(label: &str, state: &State, mut ui: Ui) {
    let demo = DemoNetwork::default();
    let theme = Theme::color();
    let now = Timestamp(110_000_000);
    let mut terminal = Terminal::new(TestBackend::new(160, 48)).expect("a test backend cannot fail");

    let mut draw_times = Vec::new();
    let mut key_times = Vec::new();
    for _ in 0..FRAME_COUNT {
        let scene = Scene::new(state, &demo, &ui, &theme, now);
        let mut draw_time = Duration::ZERO;
        terminal
            .draw(|frame| {
                let start = Instant::now();
                black_box(draw(frame, &scene));
                draw_time = start.elapsed();
            })
            .expect("a test backend cannot fail");
        draw_times.push(draw_time);

        let start = Instant::now();
        ui.update(Action::Move(1), state, &demo, Timestamp(0));
        key_times.push(start.elapsed());
    }

    draw_times.sort_unstable();
    key_times.sort_unstable();
    let median = FRAME_COUNT / 2;
    let max = FRAME_COUNT - 1;
    println!(
        "  {label}: half of {FRAME_COUNT} frames within {:?} (target 1 ms), the longest {:?} (target 2 ms); \
         a key {:?}, {:?}",
        draw_times[median], draw_times[max], key_times[median], key_times[max]
    );
}

/// Sorts peers into buckets, and drops those that do not fit.
fn build_buckets(local_id: &PeerId, peers: &[PeerId]) -> Vec<Bucket> {
    let mut buckets: Vec<Bucket> = Vec::new();
    for peer in peers {
        let cpl = Position::from_peer(local_id).common_prefix(&Position::from_peer(peer));
        let entry = Entry { peer: *peer, connected: false };
        match buckets.iter_mut().find(|bucket| bucket.cpl == cpl) {
            Some(bucket) if bucket.entries.len() < 20 => bucket.entries.push(entry),
            Some(_) => {}
            None => buckets.push(Bucket { cpl, entries: vec![entry], pending: false }),
        }
    }
    buckets
}

fn record_event(index: usize, peers: &[PeerId]) -> Event {
    let from = Some(peers[index % peers.len()]);
    Event::Node(NodeEvent::RecordStored(Box::new(StoredRecord {
        value: Some(b"a value of some length".to_vec()),
        publisher: from,
        expires_in: Some(Duration::from_hours(48)),
        how: Some(RecordOrigin::Put),
        from,
        ..StoredRecord::new(Key::new(format!("the key of record {index}")), 22)
    })))
}

/// Returns a request that is inbound for even indices and outbound for odd ones.
fn request_event(index: usize, peers: &[PeerId]) -> Event {
    let kind = RpcKind::ALL[index / 2 % 5];
    let peer = peers[index % peers.len()];
    let key = Key::new(format!("key {}", index % 1_000));
    let rpc = if index.is_multiple_of(2) {
        Rpc { reply: Some(Reply::Closer(20)), ..inbound_rpc(kind, peer, key) }
    } else {
        let query = QueryId(index as u64 / 20);
        Rpc { key: Some(key), ..outbound_rpc(Some(query), kind, peer, Phase::Asked { after_dial: false }) }
    };
    NodeEvent::Rpc(rpc).into()
}
