//! Tests the hub's JSON output, its recordings, and when it considers commands finished.

use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

use super::*;
use crate::{
    command::{Command, NodeCommand},
    dht::{Cause, Key, Kind, Outcome, QueryId, SessionInfo},
    event::{CommandId, CopyReport, RecordKind, verdict::OutcomeCode},
    session::{CommandSender, CommandTarget},
    testing::query_started_by,
};

/// A writer whose clones share one buffer.
#[derive(Clone, Default)]
struct SharedBuffer(Arc<Mutex<Vec<u8>>>);

impl io::Write for SharedBuffer {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.lock().extend_from_slice(bytes);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

fn new_hub() -> Hub {
    Hub::without_network(Arc::new(Timestamp::default))
}

fn new_state(peer: PeerId) -> watch::Sender<Arc<State>> {
    watch::Sender::new(Arc::new(State::new(SessionInfo::new(peer))))
}

#[test]
fn json_output_and_recording_end_with_same_event() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let path = dir.path().join("session.jsonl");
    let hub = new_hub();
    let output = SharedBuffer::default();
    let peer = PeerId::random();
    let state = new_state(peer);
    hub.start_json_output(output.clone(), |error| panic!("{error:?}")).expect("the writer starts");
    hub.start_recording(&path, None, None).expect("the recording starts");
    hub.deliver(peer, &state, Event::Node(NodeEvent::Session(SessionInfo::new(peer))));

    // Another thread keeps emitting events while the hub finishes.
    let should_stop = AtomicBool::new(false);
    let first_event_sent = std::sync::Barrier::new(2);
    std::thread::scope(|scope| {
        scope.spawn(|| {
            let mut sent_count = 0_u64;
            while !should_stop.load(Relaxed) {
                let warning = Warning::Recorded(format!("still here {sent_count}"));
                hub.deliver(peer, &state, Event::Notice { warning });
                sent_count += 1;
                if sent_count == 1 {
                    first_event_sent.wait();
                }
                std::thread::sleep(Duration::from_micros(100));
            }
        });

        first_event_sent.wait();
        let report = hub.finish(Duration::from_secs(60));
        should_stop.store(true, Relaxed);
        assert_eq!(report, ShutdownReport { is_output_complete: true, recording_warning: None });
    });

    let printed = output.0.lock().clone();
    let printed = String::from_utf8_lossy(&printed);
    let recorded = std::fs::read(&path).expect("the recording exists");
    assert_eq!(printed, String::from_utf8_lossy(&recorded));
    assert!(printed.matches('\n').count() >= 2, "too few events were printed: {printed}");
}

#[test]
fn refused_command_gets_no_id() {
    let (inbox_tx, mut inbox_rx) = mpsc::channel(1);
    let mut commands = CommandSender::new(CommandTarget::Node(inbox_tx), new_hub());
    let mut submit_step = || commands.submit("step".to_owned(), Command::Node(NodeCommand::Step { steps: 1 }));

    assert_eq!(submit_step(), Ok(CommandId(1)));
    assert_eq!(submit_step(), Err("the node is busy and did not run this command: step".to_owned()));

    assert!(inbox_rx.try_recv().is_ok(), "the first step is in the inbox");
    assert_eq!(submit_step(), Ok(CommandId(2)));
}

#[test]
fn command_ends_with_the_result_that_follows_its_signal() {
    const COMMAND_ID: CommandId = CommandId(7);

    let hub = new_hub();
    let peer = PeerId::random();
    let state = new_state(peer);
    let mut progress = hub.subscribe_progress();
    let start = |query, cause| {
        let started = query_started_by(cause, query, Kind::Put, Key::new("k"), Vec::new());
        hub.deliver(peer, &state, started.into());
    };
    let finish = |query| {
        let finished =
            NodeEvent::QueryFinished { query, asked: 1, answered: 1, failed: 0, outcome: Outcome::default() };
        hub.deliver(peer, &state, finished.into());
    };
    let query = QueryId(1);
    let unrelated = QueryId(2);

    start(query, Cause::Command(COMMAND_ID.0));
    assert_eq!(progress.try_recv().ok(), Some(Progress::Started(COMMAND_ID)));
    finish(query);
    assert_eq!(progress.try_recv().ok(), None, "the node has not signaled the end");

    hub.on_signal(CommandSignal::EndsWithResult { command_id: COMMAND_ID, query });
    start(unrelated, Cause::Automatic);
    finish(unrelated);
    assert_eq!(progress.try_recv().ok(), None, "the last result has not arrived");

    hub.deliver(peer, &state, Event::ReadBack { query, holders: 1 });
    let Ok(Progress::Ended(outcome)) = progress.try_recv() else { panic!("the command did not end") };
    assert_eq!(outcome.command_id, COMMAND_ID);
}

#[test]
fn command_starts_only_when_node_reports_it() {
    let hub = new_hub();
    let peer = PeerId::random();
    let state = new_state(peer);
    let (inbox_tx, _inbox_rx) = mpsc::channel(1);
    let mut commands = CommandSender::new(CommandTarget::Node(inbox_tx), hub.clone());
    assert!(commands.has_last_command_started(), "there is no command to wait for");

    let command_id =
        commands.submit("pause".to_owned(), Command::Node(NodeCommand::Pause)).expect("the inbox has room");
    assert!(!commands.has_last_command_started());

    hub.deliver(peer, &state, Event::Command { command_id, line: "pause".to_owned() });
    assert!(commands.has_last_command_started());
}

#[test]
fn command_with_pending_checks_outlasts_any_number_of_other_queries() {
    let hub = new_hub();
    let peer = PeerId::random();
    let state = new_state(peer);
    let mut progress = hub.subscribe_progress();
    let key = Key::new("film");
    let run = |number, kind, unconfirmed| {
        let query = QueryId(number);
        let started = query_started_by(Cause::Automatic, query, kind, key.clone(), Vec::new());
        hub.deliver(peer, &state, started.into());
        let outcome = Outcome { unconfirmed, ..Outcome::default() };
        hub.deliver(peer, &state, NodeEvent::QueryFinished { query, asked: 1, answered: 1, failed: 0, outcome }.into());
    };
    let mut end = |number, event| {
        hub.on_signal(CommandSignal::EndsWithResult { command_id: CommandId(number), query: QueryId(number) });
        hub.deliver(peer, &state, event);
        let Ok(Progress::Ended(outcome)) = progress.try_recv() else { panic!("command {number} did not end") };
        outcome
    };

    run(1, Kind::ProviderCopies, vec![PeerId::random()]);
    run(2, Kind::Put, Vec::new());
    for number in 3..703 {
        run(number, Kind::Closest, Vec::new());
    }

    let copies = Box::new(CopyReport::new(RecordKind::Provider, Vec::new(), true));
    let outcome = end(1, Event::Copies { query: QueryId(1), key: key.clone(), copies });
    assert_eq!(outcome.headline.opening_clause(), "copies --providers film: none of the 0 closest responded");
    assert_eq!(end(2, Event::ReadBack { query: QueryId(2), holders: 1 }).code, OutcomeCode::Unseen);
}
