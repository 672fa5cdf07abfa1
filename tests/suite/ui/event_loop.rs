//! Tests of the explorer's event loop: its frame rate, how it handles a busy node, and when it exits.
//!
//! The loop runs with scripted input and state, an in-memory screen, and Tokio's paused clock.

use std::{
    future::{Future, pending},
    io,
    sync::{Arc, Mutex, MutexGuard},
    time::Duration,
};

use crossterm::event::{Event as TerminalEvent, KeyCode, KeyEvent, KeyModifiers};
use kadscope::{
    app::{self, Channels},
    history::History,
    lifecycle::ExitReason,
    terminal::{MouseCapture, Screen},
    ui::{Ui, action::Action},
    view::Theme,
};
use kadscope_engine::{
    dht::{self, Kind, PeerId, QueryId, SessionInfo, Timestamp},
    event,
    node::NodeMessage,
    session::{CommandSender, CommandTarget, Hub, ObservedState},
    state::{DemoNetwork, State},
    testing::query_started,
};
use ratatui::{Frame, Terminal, backend::TestBackend};
use tokio::{
    join,
    sync::{mpsc, watch},
    time::{Instant, advance, sleep},
};

/// The number of commands that the node's inbox holds.
const INBOX_CAPACITY: usize = 16;

/// A record of what the event loop did to the screen.
#[derive(Default)]
struct ScreenLog {
    frame_times: Vec<Instant>,
    /// The number of frames that differed from the previous one.
    changed_frames: usize,
    /// The contents of the latest frame.
    text: String,
    copied: Vec<String>,
    has_mouse: bool,
    clear_count: usize,
    suspend_count: usize,
}

struct MemoryScreen {
    terminal: Terminal<TestBackend>,
    log: Arc<Mutex<ScreenLog>>,
}

impl Screen for MemoryScreen {
    fn draw(&mut self, render: impl FnOnce(&mut Frame)) -> io::Result<()> {
        self.terminal.draw(render).expect("writing to memory cannot fail");

        let mut log = lock_log(&self.log);
        log.frame_times.push(Instant::now());
        let text = self.terminal.backend().to_string();
        if text != log.text {
            log.changed_frames += 1;
            log.text = text;
        }
        Ok(())
    }

    fn copy(&mut self, text: &str) -> io::Result<()> {
        lock_log(&self.log).copied.push(text.to_owned());
        Ok(())
    }

    fn set_mouse(&mut self, capture: MouseCapture) -> io::Result<()> {
        lock_log(&self.log).has_mouse = capture == MouseCapture::Enabled;
        Ok(())
    }

    fn clear(&mut self) -> io::Result<()> {
        lock_log(&self.log).clear_count += 1;
        Ok(())
    }

    fn suspend(&mut self) -> io::Result<()> {
        lock_log(&self.log).suspend_count += 1;
        Ok(())
    }
}

fn lock_log(log: &Mutex<ScreenLog>) -> MutexGuard<'_, ScreenLog> {
    log.lock().expect("no thread panicked")
}

/// The test's ends of the channels that drive the event loop.
struct Controls {
    keys: mpsc::Sender<TerminalEvent>,
    node: watch::Sender<Arc<State>>,
    demo: watch::Sender<DemoNetwork>,
    inbox: mpsc::Receiver<NodeMessage>,
    log: Arc<Mutex<ScreenLog>>,
    started: Instant,
}

impl Controls {
    async fn press(&self, code: KeyCode, modifiers: KeyModifiers) {
        self.keys
            .send(TerminalEvent::Key(KeyEvent::new(code, modifiers)))
            .await
            .expect("the event loop should be running");
    }

    async fn type_line(&self, line: &str) {
        for character in line.chars() {
            self.press(KeyCode::Char(character), KeyModifiers::NONE).await;
        }
        self.press(KeyCode::Enter, KeyModifiers::NONE).await;
    }

    async fn press_ctrl(&self, character: char) {
        self.press(KeyCode::Char(character), KeyModifiers::CONTROL).await;
    }

    fn apply_event(&self, event: impl Into<event::Event>) {
        let event = event.into();
        let now = Timestamp::from(self.started.elapsed());
        self.node.send_if_modified(|state| Arc::make_mut(state).apply(&event, now));
    }

    fn emit_notice(&self, text: &str) {
        self.apply_event(event::Event::Notice { warning: event::Warning::Recorded(text.to_owned()) });
    }

    fn frame_count(&self) -> usize {
        lock_log(&self.log).frame_times.len()
    }

    /// Returns how many frames differed from the previous one. Only those cause output on a real terminal.
    fn changed_frames(&self) -> usize {
        lock_log(&self.log).changed_frames
    }

    #[track_caller]
    fn assert_screen_contains(&self, expected: &str) {
        let text = self.screen_text();
        assert!(text.contains(expected), "{expected:?} is not on the screen:\n{text}");
    }

    fn screen_text(&self) -> String {
        lock_log(&self.log).text.clone()
    }
}

fn initial_state() -> State {
    let multihash = libp2p::multihash::Multihash::wrap(0, &[7; 36]).expect("the digest fits into a multihash");
    let peer = PeerId::from_multihash(multihash).expect("valid peer ID");
    State::new(SessionInfo::new(peer))
}

/// Runs the event loop concurrently with `script`. Returns how the loop ended, and the controls for further checks.
///
/// The script returns the controls so that their channels stay open until the loop has ended.
async fn run_explorer<F: Future<Output = Controls>>(
    mut ui: Ui,
    demo: DemoNetwork,
    script: impl FnOnce(Controls) -> F,
) -> (ExitReason, Controls) {
    let log = Arc::new(Mutex::new(ScreenLog::default()));
    let terminal = Terminal::new(TestBackend::new(100, 30)).expect("writing to memory cannot fail");
    let mut screen = MemoryScreen { terminal, log: Arc::clone(&log) };

    let (keys_tx, keys_rx) = mpsc::channel(64);
    let (state_tx, state_rx) = watch::channel(Arc::new(initial_state()));
    let (demo_tx, demo_rx) = watch::channel(demo);
    let (_observed_tx, observed_rx) = watch::channel(state_rx);
    let (orders_tx, orders_rx) = mpsc::channel(INBOX_CAPACITY);

    let started = Instant::now();
    let hub = Hub::without_network(Arc::new(move || Timestamp::from(started.elapsed())));
    let channels = Channels {
        events: keys_rx,
        observed: ObservedState::new(observed_rx),
        demo: demo_rx,
        backend: app::Backend::Live(CommandSender::new(CommandTarget::Node(orders_tx), hub)),
        replay: None,
        history: History::default(),
        theme: Theme::plain(),
    };
    let controls = Controls { keys: keys_tx, node: state_tx, demo: demo_tx, inbox: orders_rx, log, started };

    let mut open = app::OpenCommands::default();
    let mut settings = app::Settings::default();
    let (result, controls) =
        join!(app::run(&mut screen, &mut ui, channels, &mut settings, &mut open, pending()), script(controls));
    (result.expect("the event loop failed"), controls)
}

/// Asserts that frames were at least 33 ms apart, and less than 40 ms apart on average.
fn assert_steady_frame_rate(controls: &Controls) {
    let frame_times = lock_log(&controls.log).frame_times.clone();
    let gaps: Vec<_> = frame_times.windows(2).map(|pair| pair[1] - pair[0]).collect();
    assert!(gaps.iter().all(|gap| *gap >= Duration::from_millis(33)), "{gaps:?}");

    let gap_count = u32::try_from(gaps.len()).expect("the number of frames fits into u32");
    let average_gap = gaps.iter().sum::<Duration>() / gap_count;
    assert!(average_gap < Duration::from_millis(40), "{average_gap:?} between frames");
}

/// Returns a new UI after some actions.
fn ui_after(actions: &[Action]) -> Ui {
    let mut ui = Ui::default();
    for action in actions {
        ui.update(action.clone(), &initial_state(), &DemoNetwork::default(), Timestamp::default());
    }
    ui
}

fn with_pane_focus() -> Ui {
    ui_after(&[Action::FocusPane])
}

#[tokio::test(start_paused = true)]
async fn first_frame_is_drawn_immediately() {
    let (end, controls) = run_explorer(Ui::default(), DemoNetwork::default(), async |controls| {
        sleep(Duration::from_millis(1)).await;

        controls.type_line("quit").await;
        controls
    })
    .await;

    assert_eq!(end, ExitReason::Done);
    assert_eq!(lock_log(&controls.log).frame_times[0], controls.started);
}

#[tokio::test(start_paused = true)]
async fn flood_of_events_is_drawn_at_thirty_frames_per_second() {
    let (end, controls) = run_explorer(Ui::default(), DemoNetwork::default(), async |controls| {
        for index in 0..10_000 {
            controls.emit_notice(&format!("news {index}"));
            sleep(Duration::from_micros(500)).await;
        }

        controls.type_line("quit").await;
        controls
    })
    .await;

    assert_eq!(end, ExitReason::Done);
    assert_steady_frame_rate(&controls);
}

#[tokio::test(start_paused = true)]
async fn flood_of_keys_does_not_delay_frames_or_events() {
    let (end, controls) = run_explorer(Ui::default(), DemoNetwork::default(), async |controls| {
        controls.emit_notice("the news");
        for _ in 0..2_000 {
            controls.press(KeyCode::Char('x'), KeyModifiers::NONE).await;
            sleep(Duration::from_micros(500)).await;
        }
        controls.assert_screen_contains("the news");
        controls.press_ctrl('c').await;
        controls.press_ctrl('c').await;
        controls
    })
    .await;

    assert_eq!(end, ExitReason::Done);
    assert_steady_frame_rate(&controls);
}

#[tokio::test(start_paused = true)]
async fn idle_screen_changes_once_per_minute() {
    let (end, _) = run_explorer(Ui::default(), DemoNetwork::default(), async |controls| {
        // Wait until the hint about missing peers has appeared.
        sleep(Duration::from_secs(10)).await;
        let before = controls.changed_frames();
        let initial_text = controls.screen_text();
        assert!(!initial_text.contains("· up "), "the uptime should appear only after a minute: {initial_text}");

        sleep(Duration::from_secs(49)).await;
        assert_eq!(controls.screen_text(), initial_text);
        assert_eq!(controls.changed_frames(), before, "nothing changes within a minute");

        sleep(Duration::from_secs(2)).await;
        controls.assert_screen_contains("up 1 min");

        sleep(Duration::from_secs(310)).await;
        controls.assert_screen_contains("up 6 min");
        assert_eq!(controls.changed_frames(), before + 6, "the screen should change once per minute");

        // Unlike sleeping, advancing the clock does not draw a frame for every second.
        advance(Duration::from_mins(54)).await;
        sleep(Duration::from_secs(2)).await;
        controls.assert_screen_contains("up 1 h");
        assert_eq!(count_changes(&controls, 50).await, 0, "minutes should not be shown after an hour");

        controls.type_line("quit").await;
        controls
    })
    .await;

    assert_eq!(end, ExitReason::Done);
}

#[tokio::test(start_paused = true)]
async fn age_of_old_peer_keeps_updating() {
    let (end, controls) = run_explorer(Ui::default(), DemoNetwork::default(), async |controls| {
        let peer = PeerId::random();
        controls.apply_event(dht::NodeEvent::PeerDiscovered { peer, via: dht::Via::Mdns, addresses: Vec::new() });

        // Only the zoomed pane says when a peer was last seen.
        controls.press(KeyCode::F(2), KeyModifiers::NONE).await;
        controls.press(KeyCode::F(2), KeyModifiers::NONE).await;

        let recent_changes = count_changes(&controls, 59).await;
        assert!((10..=62).contains(&recent_changes), "{recent_changes} frames for a recently seen peer");

        sleep(Duration::from_secs(600)).await;
        let later_changes = count_changes(&controls, 600).await;
        assert!((9..=11).contains(&later_changes), "{later_changes} frames for a peer last seen long ago");
        controls.assert_screen_contains("20 min");

        controls.type_line("quit").await;
        controls
    })
    .await;

    assert_eq!(end, ExitReason::Done);
    assert!(controls.frame_count() > 0);
}

/// Waits for the given number of seconds, and returns how often the screen changed in that time.
async fn count_changes(controls: &Controls, seconds: u64) -> usize {
    let before = controls.changed_frames();
    sleep(Duration::from_secs(seconds)).await;
    controls.changed_frames() - before
}

#[tokio::test(start_paused = true)]
async fn resize_redraws_screen_but_focus_change_does_not() {
    let (end, _) = run_explorer(Ui::default(), DemoNetwork::default(), async |controls| {
        sleep(Duration::from_secs(1)).await;
        let before = controls.changed_frames();
        controls.keys.send(TerminalEvent::FocusGained).await.expect("the event loop should be running");
        sleep(Duration::from_secs(1)).await;
        assert_eq!(controls.changed_frames(), before);

        let before = controls.frame_count();
        controls.keys.send(TerminalEvent::Resize(80, 24)).await.expect("the event loop should be running");
        sleep(Duration::from_millis(100)).await;
        assert_eq!(controls.frame_count(), before + 1, "a new size draws a new frame");
        assert_eq!(lock_log(&controls.log).clear_count, 1, "the screen is cleared first");

        controls.type_line("quit").await;
        controls
    })
    .await;

    assert_eq!(end, ExitReason::Done);
}

#[tokio::test(start_paused = true)]
async fn spinner_of_running_query_is_drawn_ten_times_per_second() {
    let (end, controls) = run_explorer(Ui::default(), DemoNetwork::default(), async |controls| {
        controls.apply_event(query_started(QueryId(1), Kind::Get, dht::Key::new("greeting"), Vec::new()));
        sleep(Duration::from_secs(10)).await;

        controls.type_line("quit").await;
        controls
    })
    .await;

    assert_eq!(end, ExitReason::Done);
    let frames = controls.frame_count();
    assert!((99..=103).contains(&frames), "{frames} frames in ten seconds");
}

#[tokio::test(start_paused = true)]
async fn frozen_screen_ignores_events_until_unfrozen() {
    let (end, _) = run_explorer(with_pane_focus(), DemoNetwork::default(), async |controls| {
        controls.emit_notice("the old news");
        sleep(Duration::from_secs(1)).await;
        controls.press(KeyCode::Char('!'), KeyModifiers::NONE).await;
        sleep(Duration::from_secs(1)).await;

        let before = controls.screen_text();
        let frames = controls.frame_count();
        for index in 0..100 {
            controls.emit_notice(&format!("the new news {index}"));
            sleep(Duration::from_millis(50)).await;
        }
        assert_eq!(controls.frame_count(), frames, "nothing is drawn while frozen");

        controls.keys.send(TerminalEvent::Resize(100, 30)).await.expect("the event loop should be running");
        sleep(Duration::from_secs(1)).await;
        assert_eq!(controls.screen_text(), before, "a redraw should show the frozen state");

        controls.press(KeyCode::Char('!'), KeyModifiers::NONE).await;
        sleep(Duration::from_secs(1)).await;
        controls.assert_screen_contains("the new news 99");
        controls.press_ctrl('c').await;
        controls
    })
    .await;

    assert_eq!(end, ExitReason::Done);
}

#[tokio::test(start_paused = true)]
async fn full_inbox_is_reported() {
    let (end, mut controls) = run_explorer(Ui::default(), DemoNetwork::default(), async |controls| {
        for index in 0..=INBOX_CAPACITY {
            controls.type_line(&format!("get key{index}")).await;
            sleep(Duration::from_millis(50)).await;
            assert_eq!(controls.screen_text().contains("the node is busy"), index == INBOX_CAPACITY, "command {index}");
        }

        controls.type_line("quit").await;
        controls
    })
    .await;

    assert_eq!(end, ExitReason::Done);

    let mut queued = Vec::new();
    while let Ok(order) = controls.inbox.try_recv() {
        let NodeMessage::RunCommand(command) = order else { panic!("only commands were typed") };
        queued.push(command.line);
    }
    assert_eq!(queued.len(), INBOX_CAPACITY);
    assert_eq!(queued[0], "get key0");
}

#[tokio::test(start_paused = true)]
async fn ctrl_l_clears_screen_and_ctrl_z_suspends() {
    let (end, controls) = run_explorer(with_pane_focus(), DemoNetwork::default(), async |controls| {
        controls.press_ctrl('l').await;
        controls.press_ctrl('z').await;
        controls.press_ctrl('c').await;
        controls
    })
    .await;

    assert_eq!(end, ExitReason::Done);
    let log = lock_log(&controls.log);
    assert_eq!(log.clear_count, 1);
    assert_eq!(log.suspend_count, 1);
}

#[tokio::test(start_paused = true)]
async fn quitting_demo_needs_second_key_press() {
    let (end, controls) = run_explorer(with_pane_focus(), DemoNetwork::new(12), async |controls| {
        sleep(Duration::from_secs(1)).await;
        let before = controls.frame_count();
        controls.demo.send_modify(|demo| demo.started_count = 12);
        sleep(Duration::from_millis(100)).await;
        assert_eq!(controls.frame_count(), before + 1, "a change of the demo network should be drawn");

        controls.press_ctrl('c').await;
        sleep(Duration::from_secs(1)).await;
        controls.assert_screen_contains("again to quit");
        controls.press_ctrl('c').await;
        controls
    })
    .await;

    assert_eq!(end, ExitReason::Done);
    assert!(lock_log(&controls.log).copied.is_empty());
}

#[tokio::test(start_paused = true)]
async fn explorer_ends_when_input_closes() {
    let (end, _) = run_explorer(Ui::default(), DemoNetwork::default(), async |controls| {
        // Replacing the sender drops the original one, which closes the channel.
        let (keys, _) = mpsc::channel(1);
        Controls { keys, ..controls }
    })
    .await;

    assert_eq!(end, ExitReason::Closed);
}

#[tokio::test(start_paused = true)]
async fn explorer_ends_when_node_ends() {
    for ui in [with_pane_focus(), ui_after(&[Action::FocusPane, Action::ToggleFreeze])] {
        let (end, _) = run_explorer(ui, DemoNetwork::default(), async |controls| {
            sleep(Duration::from_secs(1)).await;
            controls.press(KeyCode::Down, KeyModifiers::NONE).await;
            let (node, _) = watch::channel(Arc::new(initial_state()));
            Controls { node, ..controls }
        })
        .await;
        assert_eq!(end, ExitReason::Closed);
    }
}

#[tokio::test(start_paused = true)]
async fn explorer_ends_when_demo_network_ends() {
    let (end, _) = run_explorer(Ui::default(), DemoNetwork::new(12), async |controls| {
        let (demo, _) = watch::channel(DemoNetwork::default());
        Controls { demo, ..controls }
    })
    .await;

    assert_eq!(end, ExitReason::Closed);
}
