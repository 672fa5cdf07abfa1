//! A node's state and UI, built from events and drawn without a terminal.

use std::sync::LazyLock;

use crossterm::event::{Event as TerminalEvent, KeyCode};
use kadscope::{
    keymap,
    ui::{
        Sort, Source,
        action::{AppAction, Effect},
        lists::node_list::{NodeColumn, NodeList, NodesView},
    },
    view::FrameInfo,
};
use ratatui::{layout::Position as ScreenPosition, text::Span};

use super::*;
use kadscope_engine::{
    command::{Command, NodeCommand},
    dht::{ChangeCause, Digest},
    event::{Arrival, CommandId, Delivery, NodeIndex},
    testing::{inbound_rpc, outbound_rpc, query_started},
};

/// Deriving a peer ID from a key pair is slow without optimizations, so all worlds share one list.
static PEER_IDS: LazyLock<Vec<PeerId>> = LazyLock::new(|| (0..320).map(crate::common::fixed_peer_id).collect());

/// Everything that a screen is drawn from.
#[derive(Clone)]
pub(in crate::ui) struct World {
    pub(in crate::ui) state: State,
    pub(in crate::ui) demo: DemoNetwork,
    pub(in crate::ui) ui: Ui,
    pub(in crate::ui) now: Timestamp,
    /// All events so far, from which a recording can be written.
    pub(in crate::ui) events: Vec<(Timestamp, Event)>,
    /// The command that the UI has run last, until it is told the command's ID.
    pub(in crate::ui) unreported: Option<Command>,
}

pub(in crate::ui) struct Frame {
    pub(in crate::ui) buffer: Buffer,
    /// The position of the cursor, unless it is hidden.
    pub(in crate::ui) cursor: Option<ScreenPosition>,
    pub(in crate::ui) drawn: FrameInfo,
}

impl World {
    /// Creates the world of a node that is not part of a demo network.
    pub(in crate::ui) fn real(mdns: bool) -> Self {
        Self::new(SessionInfo { mdns, ..SessionInfo::new(id(0)) })
    }

    pub(in crate::ui) fn new(session: SessionInfo) -> Self {
        Self {
            events: vec![(timestamp(0.0), Event::Node(NodeEvent::Session(session.clone())))],
            state: State::new(session),
            demo: DemoNetwork::default(),
            ui: Ui::default(),
            now: timestamp(90.0),
            unreported: None,
        }
    }

    pub(in crate::ui) fn apply(&mut self, seconds: f64, event: impl Into<Event>) {
        let event = event.into();
        self.state.apply(&event, timestamp(seconds));
        self.mirror_in_demo(&event);
        self.events.push((timestamp(seconds), event));
    }

    /// Lets a demo node really hold the record that it has acknowledged or returned.
    fn mirror_in_demo(&mut self, event: &Event) {
        let Event::Node(
            NodeEvent::Rpc(
                Rpc { kind: RpcKind::PutValue, phase: Phase::Answered { .. }, query: Some(query), peer, .. }
                | Rpc { kind: RpcKind::AddProvider, phase: Phase::Asked { .. }, query: Some(query), peer, .. },
            )
            | NodeEvent::RecordFound { query, peer: Some(peer), .. },
        ) = *event
        else {
            return;
        };
        if let Some((query, index)) = self.state.queries.get(query).zip(self.demo.index_of(&peer)) {
            self.demo.set_holder(index, RecordKind::for_query(query.kind), &query.key, true);
        }
    }

    /// Lets a peer join through mDNS, with the events of a real node in their order. A server enters the routing table
    /// before it is reported as identified. The reports of the whole table and of mDNS would follow within a second.
    pub(in crate::ui) fn join(
        &mut self,
        seconds: f64,
        peer: PeerId,
        address: Multiaddr,
        agent: &str,
        protocols: &[&str],
    ) {
        self.apply(seconds, NodeEvent::PeerDiscovered { peer, via: Via::Mdns, addresses: vec![address.clone()] });
        let address = address.with_p2p(peer).expect("the address has no peer ID");
        self.apply(seconds, NodeEvent::Connected { peer, direction: Direction::Out, address });

        if protocols.contains(&self.state.session.protocol.as_str()) {
            let cpl = self.cpl(&peer);
            let has_room = self.state.buckets.get(cpl).is_none_or(|bucket| bucket.entries.len() < self.state.session.k);
            let (change, cause) = if has_room {
                (Change::Inserted, ChangeCause::Announced)
            } else {
                (Change::Full, ChangeCause::AllConnected)
            };
            self.apply(
                seconds,
                NodeEvent::RoutingChanged(Box::new(RoutingChange { peer, cpl, change, cause: Some(cause) })),
            );
        }
        self.apply(seconds, panes::identified(peer, agent, protocols));
    }

    /// Closes a peer's connection without a goodbye, and fails the dial that follows.
    pub(in crate::ui) fn crash(&mut self, seconds: f64, peer: PeerId) {
        self.apply(seconds, NodeEvent::Disconnected { peer, failure: Failure::ClosedThere });
        self.apply(seconds, NodeEvent::DialFailed { peer, failure: Failure::Refused });
    }

    /// Starts a typed query, whose lookup begins with peers 1 to 3.
    pub(in crate::ui) fn start_query(&mut self, seconds: f64, number: u64, kind: Kind, key: &str) {
        let started = query_started(QueryId(number), kind, Key::new(key), (1..=3).map(id).collect());
        self.apply(seconds, Event::Command { command_id: CommandId(number), line: format!("{} {key}", kind.word()) });
        self.apply(seconds, started);
        self.report_query(number, Key::new(key));
    }

    /// Tells the UI the ID of the command that has started a query.
    pub(in crate::ui) fn report_query(&mut self, number: u64, key: Key) {
        let command = self.unreported.take().unwrap_or(Command::Node(NodeCommand::Closest { key }));
        self.perform(AppAction::ReportCommand(Box::new(command), CommandId(number)));
    }

    /// Reports one phase of a request that a query sends.
    pub(in crate::ui) fn send(&mut self, seconds: f64, number: u64, kind: RpcKind, peer: PeerId, phase: Phase) {
        let query = Some(QueryId(number));
        let rpc = outbound_rpc(query, kind, peer, phase);
        self.apply(seconds, NodeEvent::Rpc(rpc));
    }

    pub(in crate::ui) fn receive(&mut self, seconds: f64, kind: RpcKind, peer: PeerId, key: Key, reply: Option<Reply>) {
        self.apply(seconds, NodeEvent::Rpc(Rpc { reply, ..inbound_rpc(kind, peer, key) }));
    }

    /// Reports what the store has done with a value that a peer has put.
    pub(in crate::ui) fn report_arrival(
        &mut self,
        seconds: f64,
        from: PeerId,
        key: &str,
        value: &str,
        outcome: StoreOutcome,
    ) {
        let digest = Digest::new(value.as_bytes());
        let preview = Some(value.to_owned());
        let arrival = Arrival { key: Key::new(key), from, delivery: Delivery::Put, digest, preview, outcome };
        self.apply(seconds, Event::ValueReceived(arrival.into()));
    }

    pub(in crate::ui) fn finish_query(&mut self, seconds: f64, number: u64, answered: u32, failed: u32) {
        let query = QueryId(number);
        let asked = answered + failed;
        self.apply(seconds, NodeEvent::QueryFinished { query, asked, answered, failed, outcome: Outcome::default() });
    }

    /// Reports a routing table with these peers. A bucket that gets more than k of them has a pending peer.
    pub(in crate::ui) fn fill_routing_table(&mut self, seconds: f64, entries: impl IntoIterator<Item = Entry>) {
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

    /// Adds running nodes with the same IDs in every run, until the demo network has `total` nodes.
    pub(in crate::ui) fn grow_demo_network(&mut self, total: usize) {
        for index in self.demo.nodes.len()..total {
            // An identity multihash with 8 bytes is much cheaper than a key.
            let multihash = [[0, 8].as_slice(), &(index as u64).to_be_bytes()].concat();
            self.demo.push(PeerId::from_bytes(&multihash).expect("a valid peer ID"));
            self.demo.set_state(NodeIndex(index), LifecycleState::Running);
        }
    }

    /// Returns the number of leading bits that a peer shares with this node.
    pub(in crate::ui) fn cpl(&self, peer: &PeerId) -> u16 {
        self.state.position.common_prefix(&Position::from_peer(peer))
    }

    pub(in crate::ui) fn name(&self, peer: &PeerId) -> String {
        self.demo.name(peer).unwrap_or_else(|| short_id(peer))
    }

    /// Returns the world after an action.
    pub(in crate::ui) fn after(mut self, action: impl Into<Action>) -> Self {
        self.perform(action);
        self
    }

    /// Repeats an action that cycles through a few states, until the wanted one is reached.
    #[track_caller]
    fn after_repeating(mut self, action: &Action, is_done: impl Fn(&Self) -> bool) -> Self {
        const MAX_REPETITIONS: usize = 10;

        for _ in 0..MAX_REPETITIONS {
            if is_done(&self) {
                return self;
            }
            self.perform(action.clone());
        }
        panic!("{action:?} did not lead to the wanted state: {:?}", self.ui);
    }

    /// Replaces the UI with a new one.
    pub(in crate::ui) fn with_options(self, options: UiOptions) -> Self {
        Self { ui: Ui::new(options), ..self }
    }

    fn without_pages(self) -> Self {
        self.after_repeating(&Action::Back, |world| world.ui.top_page().is_none())
    }

    pub(in crate::ui) fn with_focus(self, focus: Focus) -> Self {
        let has_page = self.ui.top_page().is_some();
        let pane = self.ui.pane();
        self.after(match focus {
            Focus::Prompt => Action::FocusPrompt,
            // Unlike a key, a click selects no row.
            Focus::Pane if has_page => Action::Click(ClickTarget::Page),
            Focus::Pane => Action::Click(ClickTarget::Pane(pane)),
            Focus::Filter => Action::Filter,
            Focus::Search => Action::SearchHistory,
        })
    }

    /// Closes all pages, and focuses the command line.
    pub(in crate::ui) fn at_prompt(self) -> Self {
        self.without_pages().with_focus(Focus::Prompt)
    }

    /// Closes all pages, and focuses a pane.
    pub(in crate::ui) fn with_pane(self, pane: Pane) -> Self {
        self.without_pages().after(Action::Click(ClickTarget::Pane(pane)))
    }

    pub(in crate::ui) fn with_zoomed(self, pane: Pane) -> Self {
        self.with_pane(pane).after_repeating(&Action::ToggleZoom, |world| world.ui.is_zoomed())
    }

    /// Closes all pages, and selects a row of a pane. Selecting a peer in the routing table opens its bucket.
    pub(in crate::ui) fn with_selection(self, pane: Pane, row: Row) -> Self {
        // A click from the prompt never opens the row, even if it is already selected.
        self.at_prompt().after(Action::Click(ClickTarget::Row(pane, row, None)))
    }

    /// Drops the selection of the focused pane, by moving it while a filter hides every row.
    pub(in crate::ui) fn without_selection(self) -> Self {
        self.after(Action::Filter)
            .after(Action::Paste("no such row".to_owned()))
            .after(Action::Move(1))
            .after(Action::Back)
    }

    /// Replaces all open pages with one.
    pub(in crate::ui) fn with_page(self, page: Page) -> Self {
        self.without_pages().after(AppAction::OpenPage(page))
    }

    /// Selects a row of the top page.
    pub(in crate::ui) fn with_page_selection(self, row: Row) -> Self {
        let world = self.with_focus(Focus::Prompt).after(Action::Click(ClickTarget::PageRow(row, None)));
        assert_eq!(world.ui.selected_page_row(), Some(row));
        world
    }

    /// Types a filter, and returns to the previous focus.
    pub(in crate::ui) fn with_filter(self, filter: &str) -> Self {
        let focus = self.ui.focus();
        self.after(Action::Filter).after(Action::Paste(filter.to_owned())).with_focus(focus)
    }

    /// Types into the command line, and returns to the previous focus.
    pub(in crate::ui) fn with_typed(self, text: &str) -> Self {
        let focus = self.ui.focus();
        self.after(Action::Paste(text.to_owned())).with_focus(focus)
    }

    pub(in crate::ui) fn with_lookup_view(self, view: LookupView) -> Self {
        self.after_repeating(&Action::NextView, |world| world.ui.lookup_view() == view)
    }

    /// Focuses the Nodes pane, and switches it to a view.
    pub(in crate::ui) fn with_nodes_view(self, view: NodesView) -> Self {
        self.with_pane(Pane::Nodes).after_repeating(&Action::NextView, |world| world.ui.nodes_view() == view)
    }

    /// Focuses the Nodes pane, and sorts it by a column in that column's default direction.
    pub(in crate::ui) fn with_nodes_sorted_by(self, column: NodeColumn) -> Self {
        let sort = Sort { column, is_reversed: false };
        let is_sorted = |world: &Self| NodeList::new(&world.ui, &world.state, &world.demo).sort == sort;
        self.with_pane(Pane::Nodes).after_repeating(&Action::SortByNextColumn, is_sorted)
    }

    pub(in crate::ui) fn with_script(self, lines: &[&str]) -> Self {
        self.after(AppAction::PlayScript(Box::new(kadscope::script::Outline::parse(lines))))
    }

    /// Shows the world as a recording. The default playback state has stopped.
    pub(in crate::ui) fn in_replay(self) -> Self {
        self.after(AppAction::SetSource(Source::Recording(PlaybackState::default())))
    }

    /// Performs an action, and returns its last effect other than saving the history.
    pub(in crate::ui) fn perform(&mut self, action: impl Into<Action>) -> Option<Effect> {
        let effects = self.ui.update(action.into(), &self.state, &self.demo, self.now);
        let effect = effects.into_iter().rfind(|effect| !matches!(effect, Effect::SaveToHistory(_)));
        if let Some(Effect::Run { command, .. }) = &effect {
            self.unreported = Some(command.clone());
        }
        effect
    }

    pub(in crate::ui) fn press(&mut self, key: KeyCode) -> Option<Effect> {
        let action =
            keymap::action_for_event(&TerminalEvent::Key(key.into()), &self.ui, None).expect("the key should be bound");
        self.perform(action)
    }

    pub(in crate::ui) fn scene<'a>(&'a self, theme: &'a Theme) -> Scene<'a> {
        Scene::new(&self.state, &self.demo, &self.ui, theme, self.now)
    }

    pub(in crate::ui) fn draw(&self, width: u16, height: u16, theme: &Theme) -> Frame {
        let mut terminal = Terminal::new(TestBackend::new(width, height)).expect("a test backend does not fail");
        let mut drawn = FrameInfo::default();
        terminal.draw(|frame| drawn = view::draw(frame, &self.scene(theme))).expect("a test backend does not fail");

        let backend = terminal.backend();
        let cursor = backend.cursor_visible().then(|| backend.cursor_position());
        Frame { buffer: backend.buffer().clone(), cursor, drawn }
    }

    pub(in crate::ui) fn drawn(&self, width: u16, height: u16) -> FrameInfo {
        self.draw(width, height, &Theme::color()).drawn
    }

    /// Returns the screen as lines of text.
    pub(in crate::ui) fn screen(&self, width: u16, height: u16) -> String {
        self.draw(width, height, &Theme::color()).text()
    }
}

impl Frame {
    pub(in crate::ui) fn text(&self) -> String {
        self.text_in(self.buffer.area)
    }

    pub(in crate::ui) fn text_in(&self, area: Rect) -> String {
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
    pub(in crate::ui) fn pane_area(&self, pane: Pane) -> Rect {
        // A tab has the same click target as its pane.
        let targets = self.drawn.click_targets.iter().filter(|(_, target)| *target == ClickTarget::Pane(pane));
        targets.map(|(area, _)| *area).find(|area| area.height > 1).expect("the pane should be on the screen")
    }

    pub(in crate::ui) fn pane_text(&self, pane: Pane) -> String {
        self.text_in(self.pane_area(pane))
    }

    /// Returns every position at which a text starts. The text must not contain wide characters.
    pub(in crate::ui) fn find_all(&self, text: &str) -> Vec<ScreenPosition> {
        let symbols: Vec<String> = text.chars().map(String::from).collect();
        let windows = self.buffer.content.windows(symbols.len()).enumerate();
        let matches = windows.filter(|(_, cells)| cells.iter().map(Cell::symbol).eq(&symbols));
        matches.map(|(index, _)| self.buffer.pos_of(index).into()).collect()
    }

    /// Returns the mark of the leaf with this name on the map.
    #[track_caller]
    pub(in crate::ui) fn leaf_mark(&self, name: &str) -> &str {
        let to_stem =
            |at: ScreenPosition| (at.x + u16::try_from(name.len().div_ceil(2)).expect("a name is short"), at.y);
        let stems = self.find_all(&format!(" {name} ")).into_iter().map(to_stem).filter(|(_, y)| *y >= 2);
        let mut cells = stems.flat_map(|(x, y)| [(x, y), (x + 1, y)]);
        let leaf = cells.find(|(x, y)| ["│", "╭", "╮"].contains(&self.buffer[(*x, y - 2)].symbol()));
        let (x, y) = leaf.unwrap_or_else(|| panic!("{name} has no leaf in\n{}", self.text()));
        self.buffer[(x, y - 1)].symbol()
    }
}

/// The phase of a request that was sent over an existing connection.
pub(in crate::ui) const ASKED: Phase = Phase::Asked { after_dial: false };

pub(in crate::ui) fn answered(closer: Vec<PeerId>) -> Phase {
    Phase::Answered { closer, unroutable: 0 }
}

/// Returns the peer ID of a numbered node. Node 0 is the one whose screen is drawn.
pub(in crate::ui) fn id(number: u16) -> PeerId {
    PEER_IDS[usize::from(number)]
}

pub(in crate::ui) fn timestamp(seconds: f64) -> Timestamp {
    Timestamp::from(Duration::from_secs_f64(seconds))
}

pub(in crate::ui) fn multiaddr(text: &str) -> Multiaddr {
    text.parse().expect("the multiaddr should be valid")
}

#[track_caller]
pub(in crate::ui) fn assert_shows(screen: &str, text: &str) {
    assert!(screen.contains(text), "{text:?} is missing from\n{screen}");
}

#[track_caller]
pub(in crate::ui) fn assert_hides(screen: &str, text: &str) {
    assert!(!screen.contains(text), "{text:?} should not be in\n{screen}");
}

/// Returns the first line that contains a text.
#[track_caller]
pub(in crate::ui) fn line_with<'a>(screen: &'a str, text: &str) -> &'a str {
    assert_shows(screen, text);
    screen.lines().find(|line| line.contains(text)).unwrap_or_default()
}
