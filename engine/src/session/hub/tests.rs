//! Tests of the hub: lines, recordings, and when commands are done.

use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

use super::*;
use crate::{
    command::{Command, NodeCommand},
    dht::{Cause, Key, Kind, Outcome, QueryId, SessionInfo},
    node::LARGE,
    session::{Commands, Inbox},
};

/// Collects what is written.
#[derive(Clone, Default)]
struct Kept(Arc<Mutex<Vec<u8>>>);

impl io::Write for Kept {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.lock().extend_from_slice(bytes);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[test]
fn lines_and_recording_end_with_same_event() {
    let folder = tempfile::tempdir().expect("a folder");
    let path = folder.path().join("session.jsonl");
    let (hub, kept, peer) = (Hub::of_nothing(Arc::new(Timestamp::default)), Kept::default(), PeerId::random());
    let state = watch::Sender::new(Arc::new(State::new(SessionInfo::of(peer))));
    hub.write_lines(kept.clone(), |trouble| panic!("{trouble:?}")).expect("a thread");
    hub.record(&path, None, None).expect("can be written");
    hub.deliver(peer, &state, Event::Node(NodeEvent::Session(SessionInfo::of(peer))));
    let is_over = AtomicBool::new(false);
    let (mut spoken, first) = (0_u64, std::sync::Barrier::new(2));
    std::thread::scope(|scope| {
        scope.spawn(|| {
            while !is_over.load(Relaxed) {
                hub.deliver(peer, &state, Event::Notice { warning: Warning::Recorded(format!("still here {spoken}")) });
                spoken += 1;
                if spoken == 1 {
                    first.wait();
                }
                std::thread::sleep(Duration::from_micros(100));
            }
        });
        first.wait();
        let finish = hub.finish(Duration::from_secs(60));
        is_over.store(true, Relaxed);
        assert_eq!(finish, Finish { is_printed: true, missing: None });
    });
    let (lines, recorded) = (kept.0.lock().clone(), std::fs::read(&path).expect("is there"));
    assert_eq!(String::from_utf8_lossy(&lines), String::from_utf8_lossy(&recorded));
    assert!(lines.split(|byte| *byte == b'\n').count() > 2);
}

#[test]
fn refused_command_gets_no_number() {
    let (orders, mut inbox) = mpsc::channel(1);
    let mut commands = Commands::new(Inbox::Node(orders), Hub::of_nothing(Arc::new(Timestamp::default)));
    let _progress = commands.hub.progress(); // a subscriber, as in a script
    let hub = commands.hub.clone();
    let waiting = || hub.sinks().listeners.steps.iter().map(|(n, _)| *n).collect::<Vec<_>>();
    let mut give = || commands.give("step".to_owned(), Command::Node(NodeCommand::Step { steps: 1 }));
    assert_eq!(give(), Ok(1));
    assert_eq!(give(), Err("the node is busy and did not run this command: step".to_owned()));
    assert_eq!(waiting(), [1], "a refused step is not awaited");
    assert!(inbox.try_recv().is_ok());
    assert_eq!(give(), Ok(2));
    assert_eq!(waiting(), [1, 2]);
}

/// A command is done when its query has ended, its value was read back, and unconfirmed peers were checked, in any
/// order.
#[test]
fn put_is_done_after_its_last_event() {
    let put = NodeCommand::Put { key: Key::new("k"), value: vec![0; LARGE + 1], in_region: false };
    let small = NodeCommand::Put { key: Key::new("k"), value: vec![0], in_region: false };
    let (query, held) = (QueryId(1), Vec::new());
    let ended = |unconfirmed: bool, unseen: bool| {
        let unconfirmed = if unconfirmed { vec![PeerId::random()] } else { Vec::new() };
        Event::Node(NodeEvent::QueryFinished {
            query,
            asked: 1,
            answered: 1,
            failed: 0,
            outcome: Outcome { unseen, unconfirmed, ..Outcome::default() },
        })
    };
    let read_back = || Event::ReadBack { query, holders: 1 };
    let checked = || Event::StoreChecked { query, held: held.clone() };
    for (command, events) in [
        (&small, vec![ended(false, false)]),
        (&small, vec![ended(true, false), checked()]),
        (&put, vec![ended(false, false), read_back()]),
        (&put, vec![ended(true, false), read_back(), checked()]),
        (&put, vec![ended(true, false), checked(), read_back()]),
        (&put, vec![ended(false, true)]), // it ended while another node was selected: nothing more follows
    ] {
        let (hub, peer) = (Hub::of_nothing(Arc::new(Timestamp::default)), PeerId::random());
        let mut progress = hub.progress();
        let state = watch::Sender::new(Arc::new(State::new(SessionInfo::of(peer))));
        hub.sinks().listeners.expect_completion(7, command);
        let (kind, key, cause) = (Kind::Put, Key::new("k"), Cause::Command(7));
        hub.deliver(peer, &state, Event::Node(NodeEvent::QueryStarted { query, kind, key, cause, known: Vec::new() }));
        assert_eq!(progress.try_recv(), Ok(Progress::Started(7)));
        let last = events.len() - 1;
        for (nth, event) in events.into_iter().enumerate() {
            assert!(progress.try_recv().is_err(), "the command ends with its last event");
            hub.deliver(peer, &state, event);
            let is_done = matches!(progress.try_recv(), Ok(Progress::Ended(ended)) if ended.n == 7);
            assert_eq!(is_done, nth == last);
        }
    }
}

#[test]
fn command_has_begun_only_when_its_receiver_reports_it() {
    let (hub, peer) = (Hub::of_nothing(Arc::new(Timestamp::default)), PeerId::random());
    let state = watch::Sender::new(Arc::new(State::new(SessionInfo::of(peer))));
    let (inbox, _orders) = mpsc::channel(1);
    let mut commands = Commands::new(Inbox::Node(inbox), hub.clone());
    assert!(commands.has_last_command_begun(), "there is none to wait for");
    let n = commands.give("pause".to_owned(), Command::Node(NodeCommand::Pause)).expect("there is room");
    assert!(!commands.has_last_command_begun());
    hub.deliver(peer, &state, Event::Command { n, line: "pause".to_owned() });
    assert!(commands.has_last_command_begun());
}
