//! A node's state and UI, built from events and drawn without a terminal.

use std::sync::LazyLock;

use crossterm::event::{Event as TerminalEvent, KeyCode};
use kadscope::{
    keymap,
    ui::action::{Action, Effect},
    view::FrameInfo,
};
use ratatui::{layout::Position as ScreenPosition, text::Span};

use super::*;

/// Deriving a peer ID from a key pair is slow without optimizations, so all worlds share one list.
static PEER_IDS: LazyLock<Vec<PeerId>> = LazyLock::new(|| (0..320).map(crate::common::fixed_peer_id).collect());

/// Everything that a screen is drawn from.
#[derive(Clone)]
pub(super) struct World {
    pub(super) state: State,
    pub(super) demo: DemoNetwork,
    pub(super) ui: Ui,
    pub(super) now: Timestamp,
    /// All events so far, from which a recording can be written.
    pub(super) events: Vec<(Timestamp, Event)>,
}

pub(super) struct Frame {
    pub(super) buffer: Buffer,
    /// The position of the cursor, unless it is hidden.
    pub(super) cursor: Option<ScreenPosition>,
    pub(super) drawn: FrameInfo,
}

impl World {
    /// Creates the world of a node that is not part of a demo network.
    pub(super) fn real(mdns: bool) -> Self {
        Self::new(SessionInfo { mdns, ..SessionInfo::new(id(0)) })
    }

    pub(super) fn new(session: SessionInfo) -> Self {
        Self {
            events: vec![(timestamp(0.0), Event::Node(NodeEvent::Session(session.clone())))],
            state: State::new(session),
            demo: DemoNetwork::default(),
            ui: Ui::default(),
            now: timestamp(90.0),
        }
    }

    pub(super) fn apply(&mut self, seconds: f64, event: impl Into<Event>) {
        let event = event.into();
        self.state.apply(&event, timestamp(seconds));
        self.events.push((timestamp(seconds), event));
    }

    /// Starts a typed query, whose lookup begins with peers 1 to 3.
    pub(super) fn start_query(&mut self, seconds: f64, number: u64, kind: Kind, key: &str) {
        let started = NodeEvent::QueryStarted {
            query: QueryId(number),
            kind,
            key: Key::new(key),
            cause: Cause::Command(number),
            known: (1..=3).map(id).collect(),
        };
        self.apply(seconds, Event::Command { command_id: number, line: format!("{} {key}", kind.word()) });
        self.apply(seconds, started);
    }

    /// Reports one phase of a request that a query sends.
    pub(super) fn send(&mut self, seconds: f64, number: u64, kind: RpcKind, peer: PeerId, phase: Phase) {
        let query = Some(QueryId(number));
        let rpc = Rpc { direction: Direction::Out, kind, phase, peer, key: None, query, late: false, reply: None };
        self.apply(seconds, NodeEvent::Rpc(rpc));
    }

    pub(super) fn receive(&mut self, seconds: f64, kind: RpcKind, peer: PeerId, key: Key, reply: Option<Reply>) {
        let key = Some(key);
        let rpc = Rpc { direction: Direction::In, kind, phase: ASKED, peer, key, query: None, late: false, reply };
        self.apply(seconds, NodeEvent::Rpc(rpc));
    }

    pub(super) fn finish_query(&mut self, seconds: f64, number: u64, answered: u32, failed: u32) {
        let query = QueryId(number);
        let asked = answered + failed;
        self.apply(seconds, NodeEvent::QueryFinished { query, asked, answered, failed, outcome: Outcome::default() });
    }

    /// Reports a routing table with these peers. A bucket that gets more than k of them has a pending peer.
    pub(super) fn fill_routing_table(&mut self, seconds: f64, entries: impl IntoIterator<Item = Entry>) {
        let mut buckets = BTreeMap::new();
        for entry in entries {
            let cpl = self.cpl(&entry.peer);
            let bucket = buckets.entry(cpl).or_insert_with(|| Bucket { cpl, entries: Vec::new(), pending: false });
            if bucket.entries.len() < self.state.session.k {
                bucket.entries.push(entry);
            } else {
                bucket.pending = true;
            }
        }
        self.apply(seconds, NodeEvent::RoutingTable { buckets: buckets.into_values().collect() });
    }

    /// Adds running nodes with random IDs until the demo network has `total` nodes.
    pub(super) fn grow_demo_network(&mut self, total: usize) {
        for index in self.demo.nodes.len()..total {
            self.demo.push(PeerId::random());
            self.demo.set_state(index, LifecycleState::Running);
        }
    }

    /// Returns the number of leading bits that a peer shares with this node.
    pub(super) fn cpl(&self, peer: &PeerId) -> u16 {
        self.state.position.common_prefix(&Position::from_peer(peer))
    }

    pub(super) fn name(&self, peer: &PeerId) -> String {
        self.demo.name(peer).unwrap_or_else(|| short_id(peer))
    }

    pub(super) fn with_ui(mut self, change: impl FnOnce(&mut Ui)) -> Self {
        change(&mut self.ui);
        self
    }

    /// Closes all pages, and focuses the command line.
    pub(super) fn at_prompt(mut self) -> Self {
        self.ui.focus = Focus::Prompt;
        self.ui.pages.clear();
        self
    }

    /// Closes all pages, and focuses a pane.
    pub(super) fn with_pane(mut self, pane: Pane) -> Self {
        self.ui.focus = Focus::Pane;
        self.ui.pane = pane;
        self.ui.pages.clear();
        self
    }

    pub(super) fn with_zoomed(self, pane: Pane) -> Self {
        self.with_pane(pane).with_ui(|ui| ui.zoomed = true)
    }

    pub(super) fn with_selection(mut self, pane: Pane, row: Row) -> Self {
        self.ui.selected.insert(pane, row);
        self.with_pane(pane)
    }

    pub(super) fn with_page(mut self, page: Page) -> Self {
        self.ui.focus = Focus::Pane;
        self.ui.pages = vec![page.into()];
        self
    }

    pub(super) fn with_filter(self, filter: &str) -> Self {
        self.with_ui(|ui| filter.clone_into(&mut ui.filter))
    }

    pub(super) fn with_script(self, lines: &[&str]) -> Self {
        self.with_ui(|ui| ui.play_script(Script::new(lines)))
    }

    pub(super) fn in_replay(self) -> Self {
        self.with_ui(|ui| ui.replay = Some(PlaybackState::default()))
    }

    pub(super) fn perform(&mut self, action: Action) -> Option<Effect> {
        self.ui.update(action, &self.state, &self.demo, self.now)
    }

    pub(super) fn press(&mut self, key: KeyCode) -> Option<Effect> {
        let action =
            keymap::action_for_event(&TerminalEvent::Key(key.into()), &self.ui, None).expect("the key should be bound");
        self.perform(action)
    }

    pub(super) fn scene<'a>(&'a self, theme: &'a Theme) -> Scene<'a> {
        Scene { state: &self.state, demo: &self.demo, ui: &self.ui, theme, now: self.now }
    }

    pub(super) fn draw(&self, width: u16, height: u16, theme: &Theme) -> Frame {
        let mut terminal = Terminal::new(TestBackend::new(width, height)).expect("a test backend does not fail");
        let mut drawn = FrameInfo::default();
        terminal.draw(|frame| drawn = view::draw(frame, &self.scene(theme))).expect("a test backend does not fail");

        let backend = terminal.backend();
        let cursor = backend.cursor_visible().then(|| backend.cursor_position());
        Frame { buffer: backend.buffer().clone(), cursor, drawn }
    }

    pub(super) fn drawn(&self, width: u16, height: u16) -> FrameInfo {
        self.draw(width, height, &Theme::color()).drawn
    }

    /// Returns the screen as lines of text.
    pub(super) fn screen(&self, width: u16, height: u16) -> String {
        self.draw(width, height, &Theme::color()).text()
    }
}

impl Frame {
    pub(super) fn text(&self) -> String {
        self.text_in(self.buffer.area)
    }

    pub(super) fn text_in(&self, area: Rect) -> String {
        let mut lines = Vec::new();
        for y in area.top()..area.bottom() {
            let mut line = String::new();
            let mut x = area.left();
            while x < area.right() {
                let symbol = self.buffer[(x, y)].symbol();
                line.push_str(symbol);
                // A wide character covers the next cell too.
                x += if !symbol.is_ascii() && Span::raw(symbol).width() > 1 { 2 } else { 1 };
            }
            lines.push(line.trim_end().to_owned());
        }
        lines.join("\n")
    }

    /// Returns the area of a pane, including its borders.
    pub(super) fn pane_area(&self, pane: Pane) -> Rect {
        // A tab has the same click target as its pane.
        let targets = self.drawn.click_targets.iter().filter(|(_, target)| *target == ClickTarget::Pane(pane));
        targets.map(|(area, _)| *area).find(|area| area.height > 1).expect("the pane should be on the screen")
    }

    pub(super) fn pane_text(&self, pane: Pane) -> String {
        self.text_in(self.pane_area(pane))
    }

    /// Returns every position at which a text starts. The text must not contain wide characters.
    pub(super) fn find_all(&self, text: &str) -> Vec<ScreenPosition> {
        let symbols: Vec<String> = text.chars().map(String::from).collect();
        let windows = self.buffer.content.windows(symbols.len()).enumerate();
        let matches = windows.filter(|(_, cells)| cells.iter().map(Cell::symbol).eq(&symbols));
        matches.map(|(index, _)| self.buffer.pos_of(index).into()).collect()
    }
}

/// The phase of a request that was sent over an existing connection.
pub(super) const ASKED: Phase = Phase::Asked { after_dial: false };

pub(super) fn answered(closer: Vec<PeerId>) -> Phase {
    Phase::Answered { closer, unroutable: 0 }
}

/// Returns the peer ID of a numbered node. Node 0 is the one whose screen is drawn.
pub(super) fn id(number: u16) -> PeerId {
    PEER_IDS[usize::from(number)]
}

pub(super) fn timestamp(seconds: f64) -> Timestamp {
    Timestamp::from(Duration::from_secs_f64(seconds))
}

pub(super) fn multiaddr(text: &str) -> Multiaddr {
    text.parse().expect("the multiaddr should be valid")
}

#[track_caller]
pub(super) fn assert_shows(screen: &str, text: &str) {
    assert!(screen.contains(text), "{text:?} is missing from\n{screen}");
}

#[track_caller]
pub(super) fn assert_hides(screen: &str, text: &str) {
    assert!(!screen.contains(text), "{text:?} should not be in\n{screen}");
}

/// Returns the first line that contains a text.
#[track_caller]
pub(super) fn line_with<'a>(screen: &'a str, text: &str) -> &'a str {
    assert_shows(screen, text);
    screen.lines().find(|line| line.contains(text)).unwrap_or_default()
}
