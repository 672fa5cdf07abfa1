//! Property tests with recordings whose numbers are as large or as small as their fields allow. Nothing that reads such
//! a recording may panic, not even in a debug build, which checks for overflow.

use std::{fs, path::Path, sync::LazyLock};

use fastrand::Rng;
use kadscope::{
    report::{self, SessionView},
    ui::{
        Page, Ui, View,
        action::{Action, AppAction},
    },
    view::{Theme, draw, scene::Scene},
};
use kadscope_engine::{
    command::{ChangeFilter, Listing},
    dht::{Key, Timestamp},
    event::{Event, RecordKind},
    export,
    recording::{
        Replayable as _,
        line::{DecodedLine, Derived, Encoder, decode_line},
    },
    replay::ReplayModel,
    state::{DemoNetwork, State},
};
use ratatui::{Terminal, backend::TestBackend};
use serde_json::{Value, json};

use super::read_query_event;
use crate::common::{
    assertions::assert_not_contains,
    events::RandomEventGenerator,
    process::{RunToEnd as _, kadscope, stderr_text},
    temp_dir,
};

/// JSON Lines with every event type and every field.
const GOLDEN_EVENTS: &str = include_str!("../../../../engine/testdata/every-event.jsonl");
/// The peers that these lines mention most.
const GOLDEN_PEERS: [&str; 4] = ["15T", "15U", "15V", "15W"];
/// The IDs of all queries. There are only a few, so that most events belong to a query that has started.
const QUERY_IDS: [u64; 6] = [0, 1, 2, 3, 4, u64::MAX];
/// The number of query events that are added to the golden ones.
const EXTRA_EVENTS: usize = 150;
/// The screens are drawn after this many events.
const EVENTS_PER_DRAWING: usize = 25;

static QUERY_EVENTS: LazyLock<RandomEventGenerator<Event>> =
    LazyLock::new(|| RandomEventGenerator::new(GOLDEN_PEERS, read_query_event));

fn decode(line: &Value) -> Option<(Timestamp, Event)> {
    match decode_line(line.to_string().as_bytes()) {
        Ok(DecodedLine::Event(at, event)) => Some((at, event)),
        _ => None,
    }
}

/// Returns the JSON pointers of all numbers within `value`, which is itself at `pointer`.
fn number_pointers(value: &Value, pointer: &str) -> Vec<String> {
    match value {
        Value::Number(_) => vec![pointer.to_owned()],
        Value::Array(items) => items
            .iter()
            .enumerate()
            .flat_map(|(index, item)| number_pointers(item, &format!("{pointer}/{index}")))
            .collect(),
        Value::Object(fields) => {
            fields.iter().flat_map(|(name, field)| number_pointers(field, &format!("{pointer}/{name}"))).collect()
        }
        _ => Vec::new(),
    }
}

/// Sets the number at `pointer` to the first of `candidates` that its field accepts.
fn set_first_valid(line: &mut Value, pointer: &str, candidates: &[Value]) {
    for candidate in candidates {
        let mut changed = line.clone();
        *changed.pointer_mut(pointer).expect("the pointer is from this line") = candidate.clone();
        if decode(&changed).is_some() {
            *line = changed;
            return;
        }
    }
}

/// The probabilities with which a number is replaced.
#[derive(Clone, Copy)]
struct Odds {
    largest: f64,
    smallest: f64,
}

/// Returns the lines of a session that contains every golden event, in random order and with extreme numbers.
fn generate_recording(odds: Odds, rng: &mut Rng) -> Vec<Value> {
    let largest = [json!(f64::MAX), json!(u64::MAX), json!(u32::MAX), json!(u16::MAX), json!(u8::MAX)];
    let smallest = [json!(f64::MIN), json!(i64::MIN), json!(0)];

    let mut text = GOLDEN_EVENTS.as_bytes().to_vec();
    let mut encoder = Encoder::default();
    for _ in 0..EXTRA_EVENTS {
        text.extend(encoder.encode(Timestamp::default(), &QUERY_EVENTS.generate(rng), &Derived::Nothing));
    }
    let lines = serde_json::Deserializer::from_slice(&text).into_iter();
    let mut lines: Vec<Value> = lines.collect::<Result<_, _>>().expect("the lines are JSON");
    // The first line starts the session.
    rng.shuffle(&mut lines[1..]);

    // Time never goes back, so it reaches its extreme only near the end.
    let end_of_time = lines.len() - 2 * EVENTS_PER_DRAWING;
    for (index, line) in lines.iter_mut().enumerate() {
        for pointer in number_pointers(line, "") {
            match pointer.as_str() {
                "/t" => line["t"] = if index < end_of_time { json!(index) } else { json!(f64::MAX) },
                "/query" => line["query"] = json!(rng.choice(QUERY_IDS)),
                _ if rng.f64() < odds.largest => set_first_valid(line, &pointer, &largest),
                _ if rng.f64() < odds.smallest => set_first_valid(line, &pointer, &smallest),
                _ => {}
            }
        }
    }
    lines
}

/// Returns sequences of actions that together show every pane and page, with random selections.
fn tours(state: &State, rng: &mut Rng) -> Vec<Vec<Action>> {
    let views = View::all()
        .into_iter()
        .map(|view| vec![Action::ShowView(view), Action::Move(rng.i32(0..6)), Action::NextView, Action::Open]);
    let mut tours: Vec<_> = views.collect();

    let mut pages = vec![Page::Census, Page::Mdns, Page::RoutingChanges(ChangeFilter::default())];
    pages
        .extend([RecordKind::Value, RecordKind::Provider].map(|kind| Page::Copies { key: Key::new("greeting"), kind }));
    pages.extend(state.peers.iter().take(GOLDEN_PEERS.len()).map(|peer| Page::RoutingTable(peer.id)));
    tours.extend(pages.into_iter().map(|page| vec![Action::App(AppAction::OpenPage(page))]));
    tours
}

/// Draws every screen, and formats every list and the export.
fn present(state: &State, demo: &DemoNetwork, now: Timestamp, rng: &mut Rng) {
    let theme = Theme::color();
    let (width, height) = if rng.bool() { (80, 24) } else { (120, 36) };
    let mut terminal = Terminal::new(TestBackend::new(width, height)).expect("a test backend cannot fail");
    for tour in tours(state, rng) {
        let mut ui = Ui::default();
        for action in tour {
            ui.update(action, state, demo, now);
            let scene = Scene::new(state, demo, &ui, &theme, now);
            terminal.draw(|frame| _ = draw(frame, &scene)).expect("a test backend cannot fail");
        }
    }

    for command in [
        Listing::Id,
        Listing::Peers,
        Listing::Buckets,
        Listing::Queries,
        Listing::Log,
        Listing::Network,
        Listing::Records { node: None },
        Listing::Requests,
        Listing::Mdns,
        Listing::Changes(ChangeFilter::default()),
        Listing::Census { key: None },
    ] {
        let list = report::list(&command, SessionView { state, demo, now, history_start: None });
        assert!(list.is_ok(), "`{command}` failed: {list:?}");
    }
    export::render_document(Path::new("state.json"), state, demo, now, None).expect("any state can be exported");
}

fn check_recording(odds: Odds, seed: u64) {
    let mut rng = Rng::with_seed(seed);
    let lines = generate_recording(odds, &mut rng);

    let mut model = ReplayModel::default();
    for (number, (at, event)) in (1..).zip(lines.iter().filter_map(decode)) {
        model.apply(event, at);
        if number % EVENTS_PER_DRAWING == 0 {
            present(model.state().expect("the session has started"), model.demo(), at, &mut rng);
        }
    }

    let dir = temp_dir();
    let text: Vec<String> = lines.iter().map(Value::to_string).collect();
    fs::write(dir.path().join("events.jsonl"), text.join("\n") + "\n").expect("failed to write the recording");
    let run = |args: &[&str]| kadscope().args(args).current_dir(&dir).run_to_end().expect("failed to run kadscope");

    for args in [&["check", "events.jsonl"][..], &["check", "events.jsonl", "--rules", "paper", "--json"]] {
        let output = run(args);
        // Random lookups break the rules, so any of the three results is fine.
        assert!(matches!(output.status.code(), Some(0..=2)), "seed {seed}: {output:?}");
        assert_not_contains(&stderr_text(&output), "panicked");
    }
    let output = run(&["replay", "events.jsonl", "--html", "page.html"]);
    assert!(output.status.success(), "seed {seed}: {}", stderr_text(&output));
}

/// Leaves about half of the numbers as they are, because some code is reached only with ordinary ones.
const MIXED: Odds = Odds { largest: 0.3, smallest: 0.3 };

#[test]
fn every_number_may_be_at_its_maximum() {
    check_recording(Odds { largest: 1.0, smallest: 0.0 }, 0);
}

#[test]
fn every_number_may_be_at_its_minimum() {
    check_recording(Odds { largest: 0.0, smallest: 1.0 }, 0);
}

mod slow {
    use super::*;

    #[test]
    #[ignore = "draws thousands of screens: cargo test -- --ignored slow::"]
    fn many_mixtures_of_extreme_and_ordinary_numbers() {
        for seed in 1..=8 {
            check_recording(MIXED, seed);
        }
    }

    #[test]
    #[ignore = "keeps a core busy for long: cargo test -- --ignored slow::"]
    fn extreme_and_ordinary_numbers_may_be_mixed() {
        check_recording(MIXED, 0);
    }
}
