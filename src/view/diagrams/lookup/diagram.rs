//! The lookup diagram: a list of peers, by default ordered from the farthest down to the closest to the key.
//!
//! ```text
//! hash (↓ closer)   hop 1     hop 2   via   result
//! 0101 0110 0010  @ you
//! 1111 1011 1000  │ ● n815                  no value
//! 1010 0111 1011  ╰─● n207 ─╮               no value
//! 2 closest that responded ╌│╌╌╌╌╌╌╌╌╌╌╌╌╌╌╌╌╌╌╌╌╌╌╌╌╌╌
//! 1010 1011 1101            │ ● n75   n207  no value
//! 1010 1000 0010            ╰─■ n445  n207  has “green”
//! 1010 1001 1111  ◆ key  hash of “tea”
//! ```
//!
//! The timeline has the same rows, with bars in place of the hops.

use std::ops::Range;

use ratatui::{
    layout::{Rect, Size},
    style::Style,
    text::Span,
};

use super::{
    bars::Bars,
    fold::{self, Entry, Fold},
    hashes::{self, GROUP_WIDTH, Hashes},
    layout::{Layout, Needs},
    referral_path,
    rows::{PeerRow, Rows},
    status::{self, MIN_RESULT_WIDTH, Mark, Status},
    tree::{COLUMN_GAP, Path},
};
use crate::{
    script::guess::Guess,
    ui::{ClickTarget, LookupView, Row, lists::lookup::LookupColumn},
    view::{
        Scene,
        widgets::{
            canvas::{Canvas, to_u16},
            columns::sorted_title,
            frame::Legend,
            names::{self, Label},
            query_status, text,
        },
    },
};
use kadscope_engine::{
    dht::{Kind, PeerId, Position, TAIL, id_space::key_bits},
    state::{Lookup, Query},
};

/// The length beyond which the key is truncated. It is long enough to show a CID in full.
const MAX_KEY_CHARS: usize = 60;
/// Marks the hop of a peer whose glyph and name are in a column of their own.
const HOP_MARK: &str = "•";
const MISSED_NOTES: [&str; 2] = ["(no response named it)", "(missed)"];
/// Below this height, a diagram whose peers do not all fit drops its divider, except in a guess. That frees up to two
/// lines for peers: the divider's own, and that of a second fold, because each side of a divider is folded separately.
const MIN_HEIGHT_FOR_DIVIDER: u16 = 12;
/// The lines of a diagram that show no peer: the titles, this node, the divider and the key.
const LINES_BESIDE_PEERS: usize = 4;
/// The minimum width at which the distance equations of short IDs, such as `0111 ⊕ 0101 = 0010 = 2`, take priority over
/// the optional columns.
const MIN_WIDTH_FOR_EQUATIONS: u16 = 56;

pub(crate) struct Diagram<'a> {
    scene: &'a Scene<'a>,
    query: &'a Query,
    lookup: &'a Lookup,
    guess: Option<&'a Guess>,
    /// The divider, the path and this node's status. `rows.peers` is empty, because its rows were moved to `entries`.
    rows: Rows<'a>,
    entries: Vec<Entry<'a>>,
    layout: Layout,
    hashes: Hashes,
    /// Whether the rows whose hashes would look like the key's give the length of their shared prefix instead.
    shows_prefix_lengths: bool,
    path: Path,
    bars: Bars<'a>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Titles {
    Shown,
    /// The titles are omitted, and so are the ranks, whose numbers would be unexplained without a title.
    Hidden,
}

/// Writes to one line of the screen, at positions relative to the left edge of the diagram.
struct Pen<'c, 'a, 'b> {
    canvas: &'c mut Canvas<'a, 'b>,
    line: Rect,
}

impl Pen<'_, '_, '_> {
    fn print(&mut self, x: usize, spans: &[Span]) {
        self.canvas.print(self.line, self.line.x.saturating_add(to_u16(x)), self.line.y, spans);
    }

    /// Writes text from the left of a column, cut to its width.
    fn left(&mut self, column: &Range<usize>, content: &str, style: Style) {
        if !column.is_empty() {
            self.print(column.start, &[Span::styled(text::truncate(content, column.len()), style)]);
        }
    }

    /// Writes text right-aligned in a column, before its trailing gap. Writes nothing if the text does not fit.
    fn right(&mut self, column: &Range<usize>, content: &str, style: Style) {
        if let Some(indent) = column.len().checked_sub(text::width(content) + COLUMN_GAP) {
            self.print(column.start + indent, &[Span::styled(content, style)]);
        }
    }
}

impl<'a> Diagram<'a> {
    /// Lays out the diagram so that it fits into `size`, including the line of titles.
    pub(crate) fn new(scene: &'a Scene<'a>, query: &'a Query, lookup: &'a Lookup, size: Size) -> Self {
        Self::arrange(scene, query, lookup, size, Titles::Shown)
    }

    /// Like [`Self::new`], but omits the titles, which leaves one more line for peers.
    pub(super) fn without_titles(scene: &'a Scene<'a>, query: &'a Query, lookup: &'a Lookup, size: Size) -> Self {
        Self::arrange(scene, query, lookup, Size { height: size.height + 1, ..size }, Titles::Hidden)
    }

    fn arrange(scene: &'a Scene<'a>, query: &'a Query, lookup: &'a Lookup, size: Size, titles: Titles) -> Self {
        let mut rows = Rows::new(scene, query, lookup);
        let Scene { state, ui, .. } = *scene;
        let guess = scene.guess(query);
        let is_crowded = rows.peers.len() + LINES_BESIDE_PEERS > size.height.into();
        let is_short = titles == Titles::Hidden || size.height < MIN_HEIGHT_FOR_DIVIDER;
        if is_short && is_crowded && guess.is_none() {
            rows.remove_divider();
        }
        let peers = std::mem::take(&mut rows.peers);
        let entries =
            fold::fold(peers, rows.own_distance, rows.divider.is_some(), usize::from(size.height.saturating_sub(1)));

        let shown = || entries.iter().filter_map(Entry::row);
        let hops = shown().filter_map(PeerRow::hop).max().unwrap_or(1);
        let positions = shown().map(|row| lookup.target.at_distance(&row.distance)).chain([lookup.target]);
        let hash_groups = match state.short_ids() {
            Some(ids) if !guess.is_some_and(Guess::is_incomplete) => hashes::equation_groups(ids),
            _ => hashes::needed_groups(positions.collect()),
        };

        let widest = |words: fn(&Status) -> &str| {
            let statuses = shown().map(|row| &row.status).chain(&rows.own_status);
            statuses.map(words).map(text::width).fold(MIN_RESULT_WIDTH, usize::max)
        };
        let referrers = shown().filter_map(|row| row.peer?.referrer);
        let shows_equations = state.short_ids().is_some() && size.width >= MIN_WIDTH_FOR_EQUATIONS;
        let needs = Needs {
            hops: if hops == 1 && query.finished.is_some() { 0 } else { hops },
            name_width: if scene.has_demo_names() {
                names::demo_name_width(scene)
            } else {
                TAIL.max(names::demo_name_width(scene))
            },
            label_width: shown().map(|row| Label::short(scene, &row.id).width()).max().unwrap_or(0),
            referrer_width: referrers
                .map(|peer| text::width(Label::short(scene, &peer).word(usize::MAX)))
                .max()
                .unwrap_or(0),
            result_width: widest(|status| &status.words),
            short_result_width: widest(Status::short_words),
            hash_groups,
            essential_hash_groups: if guess.is_some() || shows_equations { hash_groups } else { 0 },
            has_values: !query.values.is_empty(),
            has_ranks: titles == Titles::Shown && ui.top_page().is_some() && shown().any(|row| row.rank.is_some()),
            has_chains: state.session.disjoint_paths && hops > 1,
            has_times: lookup.peers.values().any(|peer| peer.requested_at.is_some()) && !scene.hides.extras,
        };

        let mut layout = Layout::diagram(needs, size.width.into());
        let ranks = || shown().filter_map(|row| row.rank);
        if titles == Titles::Shown && rows.divider.is_none() && ranks().max() > Some(ranks().count()) {
            layout = layout.with_ranks_if_room(needs, size.width.into());
        }
        if ui.lookup_view() == LookupView::Timeline {
            layout = layout.into_timeline(size.width.into());
        }

        let choices = guess.iter().flat_map(|guess| &guess.choices).map(Position::from_peer);
        let decided_bit = guess.and_then(Guess::decision).map(|decision| decision.bit);
        let wanted_bits = decided_bit.into_iter().chain(hashes::deciding_bits(choices.collect()));
        let hashes = Hashes::new(layout.hash.len() / GROUP_WIDTH, wanted_bits, state.id_bits);
        let lookalikes = shown().filter(|row| hashes.hides_distance(&row.distance)).count();
        Self {
            scene,
            query,
            lookup,
            guess,
            hashes,
            shows_prefix_lengths: lookalikes > 1 && guess.is_none() && state.short_ids().is_none(),
            path: Path::new(&entries, &rows.path),
            bars: Bars::new(scene, query, lookup),
            rows,
            entries,
            layout,
        }
    }

    /// Returns one item for each line below the titles: the line's peer, or `None` if the line shows anything other
    /// than a peer that the lookup has heard of.
    pub(crate) fn line_peers(&self) -> impl Iterator<Item = Option<PeerId>> {
        self.entries.iter().map(|entry| Some(entry.row()?.peer?.id))
    }

    /// Returns whether each of the k closest peers has a row.
    pub(super) fn shows_all_closest(&self) -> bool {
        self.entries.iter().filter_map(|entry| entry.row()?.rank).count() == self.lookup.num_results
    }

    pub(super) fn draw_rows(&self, canvas: &mut Canvas, body: Rect) {
        let Scene { ui, theme, .. } = *self.scene;
        // Only the choices of a guess can overflow. They then scroll with the selection.
        let selected =
            self.line_peers().position(|peer| peer.is_some() && peer.map(Row::Peer) == ui.selected_page_row());
        let first = selected.map_or(0, |line| (line + 2).saturating_sub(body.height.into()).min(line));
        for ((index, peer), line) in self.line_peers().enumerate().skip(first).zip(body.rows()) {
            self.draw_line(canvas, line, index);
            let Some(peer) = peer else { continue };
            if ui.top_page().is_none() {
                canvas.add_click_target(line, ClickTarget::Lookup(self.query.id, Some(peer)));
                continue;
            }
            canvas.add_click_target(line, ClickTarget::PageRow(Row::Peer(peer), None));
            if ui.selected_page_row() == Some(Row::Peer(peer)) {
                canvas.replace_style(line, theme.selected);
            }
        }
    }

    pub(crate) fn draw_titles(&self, canvas: &mut Canvas, line: Rect) {
        let Self { layout, scene, .. } = self;
        let sort = scene.ui.lookup_sort();
        let style = scene.theme.quiet;
        let mut pen = Pen { canvas, line };

        pen.right(&layout.rank, "rank", style);
        pen.left(&layout.hash, self.hash_title(), style);
        pen.left(&layout.name, "  peer", style);
        for (x, title) in layout.tree.iter().flat_map(|tree| tree.titles()) {
            pen.print(x, &[Span::styled(title, style)]);
        }
        pen.right(&layout.hop, "hop", style);
        pen.left(&layout.via, "via", style);
        pen.left(&layout.chain, "chain", style);
        pen.left(&layout.bars, &self.bars.title(layout.bar_width()), style);
        pen.right(&layout.time, "time", style);
        let order = match sort.column {
            LookupColumn::Distance => "result",
            LookupColumn::Start => &sorted_title(sort, LookupColumn::Start, "by start"),
            LookupColumn::Duration => &sorted_title(sort, LookupColumn::Duration, "by time"),
        };
        pen.left(&layout.result, order, style);
    }

    fn hash_title(&self) -> &'static str {
        let Self { layout, scene, .. } = self;
        let has_short_ids = scene.state.short_ids().is_some();
        let [long, short] = match scene.ui.lookup_sort().is_ascending(LookupColumn::Distance) {
            _ if self.guess.is_some_and(Guess::is_incomplete) => [if has_short_ids { "ID" } else { "hash" }; 2],
            _ if has_short_ids => ["ID ⊕ key", "ID  dist."],
            Some(false) => ["hash (↓ closer)", "hash ↓"],
            Some(true) => ["hash (↑ closer)", "hash ↑"],
            None => ["hash"; 2],
        };
        // Use the short title if the hash column is narrow, or if a tree without names follows, because that tree's
        // title starts right after the hash column.
        let precedes_unnamed_tree = !has_short_ids && layout.tree.is_some_and(|tree| !tree.has_names());
        let is_narrow = layout.hash.len() / GROUP_WIDTH <= hashes::MIN_GROUPS || precedes_unnamed_tree;
        if is_narrow { short } else { long }
    }

    /// Draws one of the lines below the titles.
    pub(crate) fn draw_line(&self, canvas: &mut Canvas, line: Rect, index: usize) {
        let theme = self.scene.theme;
        let entry = &self.entries[index];
        let mut pen = Pen { canvas, line };

        if matches!(entry, Entry::Divider) {
            pen.print(0, &[Span::styled("╌".repeat(self.layout.result.end), theme.frame)]);
        }
        let mut path_columns = self.layout.result.start..0;
        for (x, piece) in self.layout.tree.iter().flat_map(|columns| self.path.pieces(*columns, index)) {
            let piece = Span::styled(piece, theme.accent);
            path_columns = path_columns.start.min(x)..path_columns.end.max(x + piece.width());
            pen.print(x, &[piece]);
        }
        match entry {
            Entry::ThisNode => self.draw_this_node(&mut pen),
            Entry::Peer(row) => {
                if let Some(rank) = row.rank {
                    pen.right(&self.layout.rank, &rank.to_string(), theme.strong);
                }
                self.draw_hash(&mut pen, &self.lookup.target.at_distance(&row.distance), Some(row));
                self.draw_peer(&mut pen, row);
                self.draw_result(&mut pen, &row.status);
            }
            Entry::Folded(fold) => self.draw_fold(&mut pen, fold),
            Entry::Divider => self.draw_divider_label(&mut pen, &path_columns),
            Entry::Key => self.draw_key(&mut pen),
        }
    }

    fn draw_this_node(&self, pen: &mut Pen) {
        let Self { layout, scene, .. } = self;
        let theme = scene.theme;
        self.draw_hash(pen, &scene.state.position, None);

        if let Some(tree) = layout.tree.filter(|tree| !tree.has_names()) {
            pen.print(tree.trunk_x(1), &[Span::styled(HOP_MARK, theme.accent)]);
        }
        let x = if layout.name.is_empty() { layout.hash.end } else { layout.name.start };
        pen.print(x, &[Span::styled("@ you", theme.strong_accent)]);
        if let Some(status) = &self.rows.own_status {
            self.draw_result(pen, status);
        }
    }

    /// Draws a hash, with the prefix that it shares with the key in bold. The choices of an incomplete guess get no
    /// bold prefix, which would give the answer away.
    fn draw_hash(&self, pen: &mut Pen, position: &Position, row: Option<&PeerRow>) {
        let theme = self.scene.theme;
        let is_key = row.is_none() && *position == self.lookup.target;
        let is_choice = self.guess.is_some_and(Guess::is_incomplete) && row.is_some_and(|row| row.is_below_divider);
        let decision = self.guess.and_then(Guess::decision);
        let deciding_bit = decision
            .filter(|decision| is_key || row.is_some_and(|row| [decision.winner, decision.loser].contains(&row.id)))
            .map(|decision| decision.bit);

        let shared = position.common_prefix(&self.lookup.target);
        if self.shows_prefix_lengths && row.is_some_and(|row| self.hashes.hides_distance(&row.distance)) {
            let wordings = [format!("{shared} bits match"), format!("{shared} bits")];
            let fitting = wordings.into_iter().find(|wording| wording.len() < self.layout.hash.len());
            return pen.left(&self.layout.hash, &fitting.unwrap_or_default(), theme.strong);
        }
        let style_of = |bit: u16| match bit {
            _ if Some(bit) == deciding_bit => theme.badge.patch(theme.active),
            _ if is_key => theme.mark.patch(theme.strong),
            _ if is_choice => Style::new(),
            _ if bit < shared => theme.strong,
            _ => theme.quiet,
        };
        let mut spans = self.hashes.spans(theme.quiet, position, style_of);
        // Follow a short ID with its distance to the key, unless the user still has to work that out for a guess.
        if let Some(ids) = self.scene.state.short_ids()
            && !is_key
            && !self.guess.is_some_and(Guess::is_incomplete)
        {
            let groups = self.layout.hash.len() / GROUP_WIDTH;
            spans.push(Span::raw(hashes::format_distance(ids, position, &self.lookup.target, groups)));
        }
        pen.print(self.layout.hash.start, &spans);
    }

    /// Draws the columns between a peer's hash and its result: its name, hop, referrer, chain, bar and time.
    fn draw_peer(&self, pen: &mut Pen, row: &PeerRow) {
        let Self { layout, scene, .. } = self;
        let theme = scene.theme;
        let mark = row.status.mark;
        let is_choice = self.guess.is_some_and(|guess| guess.choices.contains(&row.id));
        let style = if mark == Mark::Unused && is_choice { Style::new() } else { mark.style(theme) };
        let style = if self.rows.path.contains(&row.id) { style.patch(theme.strong) } else { style };
        let name = Label::short(scene, &row.id).fit(layout.name_width);
        let label = format!("{} {name} ", mark.glyph());

        let Some(peer) = row.peer else {
            let x = layout.tree.filter(|tree| tree.has_names()).map_or(layout.name.start, |tree| tree.glyph_x(1));
            let room = layout.result.start.saturating_sub(x + text::width(&label));
            let notes = if mark == Mark::Missed { &MISSED_NOTES[..] } else { &[] };
            let note = notes.iter().find(|note| note.len() < room).copied().unwrap_or_default();
            pen.print(x, &[Span::styled(label, style), Span::raw(note)]);
            return;
        };

        let referrer_name = |id: &PeerId| Label::short(scene, id).word(layout.referrer_width).to_owned();
        let referrer = peer.referrer.as_ref().map(referrer_name);
        let referrer_style = if matches!(mark, Mark::Unused | Mark::NotNeeded) { theme.quiet } else { Style::new() };
        let hop = usize::from(peer.depth) + 1;
        match layout.tree {
            Some(tree) if tree.is_tight() => pen.print(tree.glyph_x(hop), &[Span::styled(label.trim_end(), style)]),
            Some(tree) if tree.has_names() => pen.print(tree.glyph_x(hop), &[Span::styled(&label, style)]),
            Some(tree) => pen.print(tree.glyph_x(hop), &[Span::styled(HOP_MARK, theme.quiet)]),
            None => {}
        }
        pen.left(&layout.name, &label, style);
        pen.right(&layout.hop, &hop.to_string(), referrer_style);
        pen.left(&layout.via, referrer.as_deref().unwrap_or_default(), theme.quiet);

        if !layout.chain.is_empty() {
            let start = referral_path(self.lookup, peer)[0].id;
            let style = match status::attacker(scene, self.query, &start) {
                _ if self.rows.path.first() == Some(&start) => theme.strong_accent,
                Some(mark) => mark.style(theme),
                None => referrer_style,
            };
            pen.left(&layout.chain, &referrer_name(&start), style);
        }
        if layout.bar_width() > 0 {
            pen.print(layout.bars.start, &self.bars.spans(peer, &row.status, layout.bar_width()));
        }
        if let Some(duration) = self.query.time_spent_on(self.lookup, peer, scene.now) {
            pen.right(&layout.time, &text::format_short_duration(duration), referrer_style);
        }
    }

    fn draw_result(&self, pen: &mut Pen, status: &Status) {
        let style = if matches!(status.mark, Mark::Responded | Mark::FormerHolder) {
            Style::new()
        } else {
            status.mark.style(self.scene.theme)
        };
        let fits = text::width(&status.words) <= self.layout.result.len();
        pen.left(&self.layout.result, if fits { &status.words } else { status.short_words() }, style);
    }

    fn draw_fold(&self, pen: &mut Pen, fold: &Fold) {
        let start = if self.layout.hash.is_empty() { 0 } else { self.layout.hash.start };
        let long = format!("{} more, some closer", fold.count);
        let is_long = fold.has_closer && !self.rows.is_search_over && long.len() < self.layout.hash.len();
        let label = if is_long { long } else { format!("{} more", fold.count) };
        pen.print(start, &[Span::styled(label, self.scene.theme.quiet)]);
        if let Some(status) = &fold.status {
            self.draw_result(pen, status);
        }
    }

    /// Writes the divider's label so that it avoids `path_columns`, where the path of referrals crosses the divider.
    fn draw_divider_label(&self, pen: &mut Pen, path_columns: &Range<usize>) {
        let Some([long, short]) = &self.rows.divider else { return };
        let right = path_columns.end + 1;
        let fits_right = |label: &str| self.rows.needs_long_label && right + label.len() < self.layout.result.end;
        let mut print = |x: usize, label: String| pen.print(x, &[Span::styled(label, self.scene.theme.strong)]);
        let with_failures = self.rows.format_failures().map(|failures| format!("{long}, {failures}"));
        let fits = |label: &&String| label.len() < path_columns.start || fits_right(label);
        let long = with_failures.as_ref().filter(fits).unwrap_or(long);

        if long.len() < path_columns.start {
            print(0, format!("{long} "));
        } else if fits_right(long) {
            print(right, format!(" {long} "));
        } else {
            print(0, format!("{short} "));
            if let Some(qualifier) = long.strip_prefix(short).filter(|qualifier| fits_right(qualifier)) {
                print(right.max(short.len()), format!("{qualifier} "));
            }
        }
    }

    fn draw_key(&self, pen: &mut Pen) {
        let Self { layout, scene, query, .. } = self;
        let name = match query.kind {
            Kind::Bootstrap if self.lookup.key != query.key => {
                format!("a key in {}", query_status::bootstrap_phase(scene, self.lookup))
            }
            Kind::Bootstrap => "this node's ID".to_owned(),
            _ if query.target_peer.is_some() => names::render(scene, &query.format_target()),
            _ => names::quoted_key(scene, &query.key, MAX_KEY_CHARS),
        };

        let badge = " ◆ key ";
        let room = usize::from(pen.line.width).saturating_sub(layout.hash.end + text::width(badge) + 1);
        let description = match scene.state.short_ids() {
            Some(ids) if key_bits(&query.key).is_some() => format!("= {}", ids.id_of(&self.lookup.target)),
            _ if text::width(&name) + "hash of ".len() <= room => format!("hash of {name}"),
            _ => name,
        };

        let spans = [
            Span::styled(badge, scene.theme.badge.patch(scene.theme.mark)),
            Span::styled(format!(" {}", text::escape_key(&description, room)), scene.theme.mark),
        ];
        self.draw_hash(pen, &self.lookup.target, None);
        pen.print(layout.hash.end, &spans);
    }

    /// Returns the legend, which explains the lines, bars and styles that the diagram currently uses.
    pub(crate) fn legend(&self) -> Legend {
        let Self { layout, scene, .. } = self;
        let theme = scene.theme;
        let mut legend = Legend::default();
        if scene.ui.lookup_view() == LookupView::Timeline {
            let next = if scene.ui.top_page().is_some() { "diagram" } else { "table, then diagram" };
            legend.push(";", theme.strong_accent, next);
        }
        if layout.tree.is_some() && self.path.has_referrals() {
            legend.push_either("╰─", theme.accent, ["path of referrals (not forwarded)", "path of referrals"]);
        }
        if layout.bar_width() > 0 {
            self.explain_bars(&mut legend);
        }
        if !layout.hash.is_empty() && !self.guess.is_some_and(Guess::is_incomplete) {
            legend.push_either("bold", theme.strong, ["bits match the key", "bits match"]);
        }
        if self.entries.iter().filter_map(Entry::row).any(|row| row.status.mark.is_demo_only()) {
            legend.push("°", Style::new(), "demo only");
        }
        legend
    }

    /// Adds an entry for each kind of bar that is drawn.
    fn explain_bars(&self, legend: &mut Legend) {
        let theme = self.scene.theme;
        let rows = self.entries.iter().filter_map(Entry::row);
        let bars = rows.filter_map(|row| Some(self.bars.spans(row.peer?, &row.status, self.layout.bar_width())));
        let spans: Vec<Span> = bars.flatten().collect();
        let parts = [("─", theme.quiet, "connecting"), ("━", theme.good, "request"), ("═", theme.mark, "storing")];
        for (glyph, style, meaning) in parts {
            if spans.iter().any(|span| span.content.starts_with(glyph)) {
                legend.push(glyph, style, meaning);
            }
        }
    }
}
