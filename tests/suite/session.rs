//! The explorer's event loop with scripted input and state, an in-memory screen and paused time: frame rate, full
//! inboxes, and when it ends.

use std::{
    future::{Future, pending},
    io,
    sync::{Arc, Mutex, MutexGuard},
    time::Duration,
};

use crossterm::event::{Event as Key, KeyCode, KeyEvent, KeyModifiers};
use kadscope::{
    app::{self, Channels},
    history::History,
    lifecycle::{End, Error},
    terminal::Screen,
    ui::{Focus, Ui},
    view::{Theme, Themes},
};
use kadscope_engine::{
    dht::{self, Cause, Kind, PeerId, QueryId, SessionInfo, Timestamp},
    node::NodeOrder,
    session::{Commands, Hub, Inbox},
    state::{DemoNetwork, State},
};
use ratatui::{Frame, Terminal, backend::TestBackend};
use tokio::{
    join,
    sync::{mpsc, watch},
    time::{Instant, sleep},
};

/// What the loop did to the screen.
#[derive(Default)]
struct Seen {
    frames: Vec<Instant>,
    changes: usize,
    picture: String,
    copied: Vec<String>,
    has_mouse: bool,
    cleared: usize,
    suspended: usize,
}

/// An in-memory screen.
struct MemoryScreen {
    terminal: Terminal<TestBackend>,
    seen: Arc<Mutex<Seen>>,
}

impl Screen for MemoryScreen {
    fn draw(&mut self, render: impl FnOnce(&mut Frame)) -> io::Result<()> {
        self.terminal.draw(render).expect("memory takes all");
        let mut seen = lock_seen(&self.seen);
        seen.frames.push(Instant::now());
        let picture = self.terminal.backend().to_string();
        seen.changes += usize::from(picture != seen.picture);
        seen.picture = picture;
        Ok(())
    }

    fn copy(&mut self, text: &str) -> io::Result<()> {
        lock_seen(&self.seen).copied.push(text.to_owned());
        Ok(())
    }

    fn set_mouse(&mut self, on: bool) -> io::Result<()> {
        lock_seen(&self.seen).has_mouse = on;
        Ok(())
    }

    fn clear(&mut self) -> io::Result<()> {
        lock_seen(&self.seen).cleared += 1;
        Ok(())
    }

    fn suspend(&mut self) -> io::Result<()> {
        lock_seen(&self.seen).suspended += 1;
        Ok(())
    }
}

fn lock_seen(seen: &Mutex<Seen>) -> MutexGuard<'_, Seen> {
    seen.lock().expect("no thread panicked")
}

/// The other ends of the loop's channels, held by the test.
struct Controls {
    keys: mpsc::Sender<Key>,
    node: watch::Sender<Arc<State>>,
    demo: watch::Sender<DemoNetwork>,
    inbox: mpsc::Receiver<NodeOrder>,
    seen: Arc<Mutex<Seen>>,
    started: Instant,
}

impl Controls {
    async fn press(&self, code: KeyCode, modifiers: KeyModifiers) {
        self.keys.send(Key::Key(KeyEvent::new(code, modifiers))).await.expect("the loop listens");
    }

    async fn type_line(&self, line: &str) {
        for character in line.chars() {
            self.press(KeyCode::Char(character), KeyModifiers::NONE).await;
        }
        self.press(KeyCode::Enter, KeyModifiers::NONE).await;
    }

    async fn control(&self, character: char) {
        self.press(KeyCode::Char(character), KeyModifiers::CONTROL).await;
    }

    fn apply_event(&self, event: impl Into<dht::Event>) {
        let event = event.into();
        let now = Timestamp::from(self.started.elapsed());
        self.node.send_if_modified(|state| Arc::make_mut(state).apply(&event, now));
    }

    fn notice(&self, text: &str) {
        self.apply_event(dht::Event::Notice { warning: dht::Warning::Recorded(text.to_owned()) });
    }

    fn frames(&self) -> usize {
        lock_seen(&self.seen).frames.len()
    }

    /// Returns how many frames differed from the one before: only these write to the terminal.
    fn changes(&self) -> usize {
        lock_seen(&self.seen).changes
    }

    fn picture(&self) -> String {
        lock_seen(&self.seen).picture.clone()
    }
}

fn state() -> State {
    State::new(SessionInfo::of(PeerId::from_multihash(multihash()).expect("is a peer id")))
}

fn multihash() -> libp2p::multihash::Multihash<64> {
    libp2p::multihash::Multihash::wrap(0, &[7; 36]).expect("is short enough")
}

/// Runs the loop with a script until the loop ends.
async fn session<F: Future<Output = Controls>>(
    ui: Ui,
    demo: DemoNetwork,
    script: impl FnOnce(Controls) -> F,
) -> (Result<End, Error>, Controls) {
    let seen = Arc::new(Mutex::new(Seen::default()));
    let terminal = Terminal::new(TestBackend::new(100, 30)).expect("memory takes all");
    let mut screen = MemoryScreen { terminal, seen: Arc::clone(&seen) };
    let (keys, events) = mpsc::channel(64);
    let (node, node_receiver) = watch::channel(Arc::new(state()));
    let (demo, demo_receiver) = watch::channel(demo);
    let (_shown, shown) = watch::channel(node_receiver);
    let (orders, inbox) = mpsc::channel(16);
    let started = Instant::now();
    let hub = Hub::of_nothing(Arc::new(move || Timestamp::from(started.elapsed())));
    let commands = Commands::new(Inbox::Node(orders), hub);
    let controls = Controls { keys, node, demo, inbox, seen, started };
    let (observed, demo, history, theme) = (shown, demo_receiver, History::default(), Theme::plain());
    let themes = Themes::default();
    let channels = Channels { events, observed, demo, commands, replay: None, history, theme, themes };
    let mut ui = ui;
    join!(app::run(&mut screen, &mut ui, channels, pending()), script(controls))
}

/// Checks that frames came steadily, at least 33 ms apart.
fn check_frame_rate(controls: &Controls) {
    let frames = lock_seen(&controls.seen).frames.clone();
    let gaps: Vec<_> = frames.windows(2).map(|pair| pair[1] - pair[0]).collect();
    assert!(gaps.iter().all(|gap| *gap >= Duration::from_millis(33)), "{gaps:?}");
    let usual = (frames[frames.len() - 1] - frames[0]) / u32::try_from(gaps.len()).expect("few");
    assert!(usual < Duration::from_millis(40), "{usual:?} between frames");
}

fn with_pane_focus() -> Ui {
    Ui { focus: Focus::Pane, ..Ui::default() }
}

#[tokio::test(start_paused = true)]
async fn first_frame_is_drawn_immediately() {
    let (ended, controls) = session(Ui::default(), DemoNetwork::default(), async |controls| {
        sleep(Duration::from_millis(1)).await;
        controls.type_line("quit").await;
        controls
    })
    .await;
    assert_eq!(ended.expect("ends well"), End::Done);
    assert_eq!(lock_seen(&controls.seen).frames[0], controls.started);
}

#[tokio::test(start_paused = true)]
async fn many_events_draw_thirty_frames_per_second() {
    let (ended, controls) = session(Ui::default(), DemoNetwork::default(), async |controls| {
        for n in 0..10_000 {
            controls.notice(&format!("news {n}"));
            sleep(Duration::from_micros(500)).await;
        }
        controls.type_line("quit").await;
        controls
    })
    .await;
    assert_eq!(ended.expect("ends well"), End::Done);
    check_frame_rate(&controls);
}

#[tokio::test(start_paused = true)]
async fn many_keys_do_not_delay_frames_or_events() {
    let (ended, controls) = session(Ui::default(), DemoNetwork::default(), async |controls| {
        controls.notice("the news");
        for _ in 0..2_000 {
            controls.press(KeyCode::Char('x'), KeyModifiers::NONE).await;
            sleep(Duration::from_micros(500)).await;
        }
        assert!(controls.picture().contains("the news"));
        controls.control('c').await;
        controls.control('c').await;
        controls
    })
    .await;
    assert_eq!(ended.expect("ends well"), End::Done);
    check_frame_rate(&controls);
}

#[tokio::test(start_paused = true)]
async fn idle_screen_is_drawn_once_per_minute() {
    let (ended, _) = session(Ui::default(), DemoNetwork::default(), async |controls| {
        sleep(Duration::from_secs(10)).await; // until it says why there are no peers
        let (before, first) = (controls.changes(), controls.picture());
        assert!(first.contains("up <1 min"), "{first}");
        sleep(Duration::from_secs(49)).await;
        assert_eq!(controls.picture(), first);
        assert_eq!(controls.changes(), before, "nothing changes within a minute");
        sleep(Duration::from_secs(2)).await;
        assert!(controls.picture().contains("up 1 min"), "{}", controls.picture());
        sleep(Duration::from_secs(3_600)).await;
        assert!(controls.picture().contains("up 1 h"), "{}", controls.picture());
        assert_eq!(controls.changes(), before + 60, "once for each minute");
        controls.type_line("quit").await;
        controls
    })
    .await;
    assert_eq!(ended.expect("ends well"), End::Done);
}

#[tokio::test(start_paused = true)]
async fn age_of_old_peer_keeps_updating() {
    let (ended, controls) = session(Ui::default(), DemoNetwork::default(), async |controls| {
        let peer = PeerId::random();
        controls.apply_event(dht::NodeEvent::PeerDiscovered { peer, via: dht::Via::Mdns, addresses: Vec::new() });
        let young = count_changes(&controls, 59).await;
        assert!((10..=62).contains(&young), "{young} frames for a recently seen peer");
        sleep(Duration::from_secs(600)).await;
        let old = count_changes(&controls, 600).await;
        assert!((9..=11).contains(&old), "{old} frames for a peer not seen for long");
        assert!(controls.picture().contains("20 min"), "{}", controls.picture());
        controls.type_line("quit").await;
        controls
    })
    .await;
    assert_eq!(ended.expect("ends well"), End::Done);
    assert!(controls.frames() > 0);
}

/// Returns how often the picture changes in this time.
async fn count_changes(controls: &Controls, seconds: u64) -> usize {
    let before = controls.changes();
    sleep(Duration::from_secs(seconds)).await;
    controls.changes() - before
}

#[tokio::test(start_paused = true)]
async fn ignored_input_draws_nothing() {
    let (ended, _) = session(Ui::default(), DemoNetwork::default(), async |controls| {
        sleep(Duration::from_secs(1)).await;
        let before = controls.changes();
        controls.keys.send(Key::FocusGained).await.expect("the loop listens");
        sleep(Duration::from_secs(1)).await;
        assert_eq!(controls.changes(), before);
        let before = controls.frames();
        controls.keys.send(Key::Resize(80, 24)).await.expect("the loop listens");
        sleep(Duration::from_millis(100)).await;
        assert_eq!(controls.frames(), before + 1, "a new size draws a new frame");
        assert_eq!(lock_seen(&controls.seen).cleared, 1, "the screen is cleared first");
        controls.type_line("quit").await;
        controls
    })
    .await;
    assert_eq!(ended.expect("ends well"), End::Done);
}

#[tokio::test(start_paused = true)]
async fn running_query_is_drawn_once_per_second() {
    let (ended, controls) = session(Ui::default(), DemoNetwork::default(), async |controls| {
        controls.apply_event(dht::NodeEvent::QueryStarted {
            query: QueryId(1),
            kind: Kind::Get,
            key: dht::Key::new("greeting"),
            cause: Cause::Command(1),
            known: Vec::new(),
        });
        sleep(Duration::from_secs(10)).await;
        controls.type_line("quit").await;
        controls
    })
    .await;
    assert_eq!(ended.expect("ends well"), End::Done);
    let frames = controls.frames();
    assert!((9..=13).contains(&frames), "{frames} frames in ten seconds");
}

#[tokio::test(start_paused = true)]
async fn frozen_screen_stays_while_node_continues() {
    let (ended, _) = session(with_pane_focus(), DemoNetwork::default(), async |controls| {
        controls.notice("the old news");
        sleep(Duration::from_secs(1)).await;
        controls.press(KeyCode::Char('!'), KeyModifiers::NONE).await;
        sleep(Duration::from_secs(1)).await;
        let (before, frames) = (controls.picture(), controls.frames());
        for n in 0..100 {
            controls.notice(&format!("the new news {n}"));
            sleep(Duration::from_millis(50)).await;
        }
        assert_eq!(controls.frames(), frames, "nothing is drawn while frozen");
        controls.keys.send(Key::Resize(100, 30)).await.expect("the loop listens");
        sleep(Duration::from_secs(1)).await;
        assert_eq!(controls.picture(), before, "a redraw shows the same");
        controls.press(KeyCode::Char('!'), KeyModifiers::NONE).await;
        sleep(Duration::from_secs(1)).await;
        assert!(controls.picture().contains("the new news 99"));
        controls.control('c').await;
        controls
    })
    .await;
    assert_eq!(ended.expect("ends well"), End::Done);
}

#[tokio::test(start_paused = true)]
async fn full_inbox_is_reported() {
    let (ended, mut controls) = session(Ui::default(), DemoNetwork::default(), async |controls| {
        for n in 0..17 {
            controls.type_line(&format!("get key{n}")).await;
            sleep(Duration::from_millis(50)).await;
            assert_eq!(controls.picture().contains("the node is busy"), n == 16, "after {n}");
        }
        controls.type_line("quit").await;
        controls
    })
    .await;
    assert_eq!(ended.expect("ends well"), End::Done);
    let mut taken = Vec::new();
    while let Ok(request) = controls.inbox.try_recv() {
        let NodeOrder::Perform(request) = request else { panic!("only commands were typed") };
        taken.push(request.line);
    }
    assert_eq!(taken.len(), 16);
    assert_eq!(taken[0], "get key0");
}

#[tokio::test(start_paused = true)]
async fn redraw_and_suspend_reach_screen() {
    let (ended, controls) = session(with_pane_focus(), DemoNetwork::default(), async |controls| {
        controls.control('l').await;
        controls.control('z').await;
        controls.control('c').await;
        controls
    })
    .await;
    assert_eq!(ended.expect("ends well"), End::Done);
    let seen = lock_seen(&controls.seen);
    assert_eq!((seen.cleared, seen.suspended), (1, 1));
}

#[tokio::test(start_paused = true)]
async fn quitting_demo_needs_second_key_press() {
    let (ended, controls) = session(with_pane_focus(), DemoNetwork::of(12), async |controls| {
        sleep(Duration::from_secs(1)).await;
        let before = controls.frames();
        controls.demo.send_modify(|demo| demo.started = 12);
        sleep(Duration::from_millis(100)).await;
        assert_eq!(controls.frames(), before + 1, "its change is drawn");
        controls.control('c').await;
        sleep(Duration::from_secs(1)).await;
        assert!(controls.picture().contains("again to quit"), "{}", controls.picture());
        controls.control('c').await;
        controls
    })
    .await;
    assert_eq!(ended.expect("ends well"), End::Done);
    assert!(lock_seen(&controls.seen).copied.is_empty());
}

#[tokio::test(start_paused = true)]
async fn explorer_ends_when_input_closes() {
    let (ended, _) = session(Ui::default(), DemoNetwork::default(), async |controls| {
        let (keys, _) = mpsc::channel(1);
        Controls { keys, ..controls }
    })
    .await;
    assert_eq!(ended.expect("ends well"), End::Closed);
}

#[tokio::test(start_paused = true)]
async fn explorer_ends_when_node_ends() {
    for ui in [with_pane_focus(), Ui { frozen: true, ..with_pane_focus() }] {
        let (ended, _) = session(ui, DemoNetwork::default(), async |controls| {
            sleep(Duration::from_secs(1)).await;
            controls.press(KeyCode::Down, KeyModifiers::NONE).await;
            let (node, _) = watch::channel(Arc::new(state()));
            Controls { node, ..controls }
        })
        .await;
        assert_eq!(ended.expect("ends well"), End::Closed);
    }
}

#[tokio::test(start_paused = true)]
async fn explorer_ends_when_demo_network_ends() {
    let (ended, _) = session(Ui::default(), DemoNetwork::of(12), async |controls| {
        let (demo, _) = watch::channel(DemoNetwork::default());
        Controls { demo, ..controls }
    })
    .await;
    assert_eq!(ended.expect("ends well"), End::Closed);
}
