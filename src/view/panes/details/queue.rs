//! A bucket drawn as a queue, from the least to the most recently connected peer.
//!
//! ```text
//! least recently connected   most recently   pending
//! ╭────────╮╭────────╮╭────────╮╭────────╮   ╭╌╌╌╌╌╌╌╌╮
//! │ × n88  ││ × n154 ││ ● n25  ││ ● n193 │ ← ╎ ● n65  ╎
//! │        ││        ││ 12 ms  ││ 31 ms  │   ╎ 18 ms  ╎
//! ╰─┬──────╯╰────────╯╰────────╯╰────────╯   ╰╌╌╌╌╌╌╌╌╯
//!   ╰ n88 is evicted in 6 s unless it reconnects  ━━━━────
//! ```

use ratatui::{
    style::Style,
    text::{Line, Span},
};

use crate::view::{
    Scene,
    widgets::{
        line, names,
        peer_status::{self, StatusLabel},
        text,
    },
};
use kadscope_engine::{
    dht::{Bucket, Entry, PeerId},
    format::count_to_f64,
    state::{Peer, PeerStatus, peers::buckets::PendingPeer},
};

const MAX_CARD_WIDTH: usize = 15;
const FREE_SLOT: &str = "· free";
const ARROW: &str = " ← ";
const MAX_GAUGE_WIDTH: usize = 20;
const MIN_GAUGE_WIDTH: usize = 6;

/// Formats the time until a pending peer takes its slot, with a leading space: ` in 6 s` or ` now`. Returns an empty
/// string if the deadline is not known.
pub(super) fn format_time_left(scene: &Scene, pending: &PendingPeer) -> String {
    match pending.deadline.map(|deadline| deadline.since(scene.now).as_millis().div_ceil(1_000)) {
        None => String::new(),
        Some(0) => " now".to_owned(),
        Some(seconds) => format!(" in {seconds} s"),
    }
}

/// Returns a peer's status glyph and its name.
fn name_line(scene: &Scene, peer: &PeerId) -> Line<'static> {
    let label = StatusLabel::for_peer(scene, peer);
    let style = if peer_status::status(scene, peer) == PeerStatus::Unreachable { label.style } else { Style::new() };
    Line::from(vec![label.to_glyph(), Span::styled(format!(" {}", names::id(scene, peer)), style)])
}

pub(super) struct Queue<'a> {
    scene: &'a Scene<'a>,
    entries: &'a [Entry],
    has_pending: bool,
    /// The pending peer, if its ID is known.
    pending: Option<&'a PendingPeer>,
    slot_count: usize,
    width: usize,
    /// The width of the widest label in a slot: a peer's glyph and name, or [`FREE_SLOT`].
    name_width: usize,
}

impl<'a> Queue<'a> {
    pub(super) fn new(scene: &'a Scene<'a>, cpl: u16, width: usize) -> Self {
        let bucket: Option<&Bucket> = scene.state.buckets.get(cpl);
        let entries = bucket.map_or(&[][..], |bucket| &bucket.entries);
        let pending = scene.state.buckets.pending(cpl);
        let peers = entries.iter().map(|entry| &entry.peer).chain(pending.map(|pending| &pending.peer));
        Self {
            scene,
            entries,
            has_pending: bucket.is_some_and(|bucket| bucket.pending),
            pending,
            // Limit the slots to the width, because a recording can specify an arbitrarily large k.
            slot_count: scene.state.session.k.min(width).max(entries.len()).max(1),
            width,
            name_width: peers.map(|peer| 2 + names::id(scene, peer).len()).fold(text::width(FREE_SLOT), usize::max),
        }
    }

    pub(super) fn lines(&self) -> Vec<Line<'static>> {
        let card_width = (self.width.saturating_sub(text::width(ARROW)) / (self.slot_count + 1)).min(MAX_CARD_WIDTH);
        if card_width >= self.name_width + 2 { self.cards(card_width) } else { self.strip() }
    }

    /// Draws the queue as one box, or *card*, per slot, with the peer's name inside.
    fn cards(&self, card_width: usize) -> Vec<Line<'static>> {
        let theme = self.scene.theme;
        let inner = card_width - 2;
        let mut rows = vec![Line::default(); 4];
        for slot in 0..self.slot_count {
            let contents = match self.entries.get(slot) {
                Some(entry) => self.card_contents(&entry.peer, inner),
                None => [Line::styled(FREE_SLOT, theme.quiet), Line::default()],
            };
            let is_threatened = slot == 0 && self.has_pending;
            let border = Border {
                style: if is_threatened { self.threat_style() } else { theme.frame },
                is_dashed: false,
                has_stem: is_threatened,
            };
            self.append_card(&mut rows, contents, inner, border);
        }
        if self.has_pending {
            for (index, row) in rows.iter_mut().enumerate() {
                row.push_span(Span::styled(if index == 1 { ARROW } else { "   " }, theme.active));
            }
            let contents = match self.pending {
                Some(pending) => self.card_contents(&pending.peer, inner),
                None => [Line::raw("a peer"), Line::default()],
            };
            self.append_card(
                &mut rows,
                contents,
                inner,
                Border { style: theme.active, is_dashed: true, has_stem: false },
            );
        }

        rows.insert(0, self.captions(self.slot_count * card_width));
        rows.extend(self.countdown(2));
        rows
    }

    /// Returns the color of the first peer's card while a pending peer waits for its slot.
    fn threat_style(&self) -> Style {
        let has_failed = self
            .entries
            .first()
            .is_some_and(|entry| peer_status::status(self.scene, &entry.peer) == PeerStatus::Unreachable);
        if has_failed { self.scene.theme.bad } else { self.scene.theme.active }
    }

    fn card_contents(&self, peer: &PeerId, width: usize) -> [Line<'static>; 2] {
        let label = StatusLabel::for_peer(self.scene, peer);
        let rtt = self.scene.state.peers.get(peer).and_then(Peer::current_rtt);
        // The second line shows the ping of a connected peer, or else the status as a word. If that word does not fit,
        // the legend still explains the status glyph.
        let note = if label.is_connected() {
            rtt.map_or_default(text::format_short_duration)
        } else if label.word.len() < width {
            label.word.to_owned()
        } else {
            String::new()
        };
        [name_line(self.scene, peer), Line::styled(note, self.scene.theme.quiet)]
    }

    fn append_card(&self, rows: &mut [Line<'static>], contents: [Line<'static>; 2], inner: usize, border: Border) {
        let (horizontal, vertical) = if border.is_dashed { ("╌", "╎") } else { ("─", "│") };
        let stem = if border.has_stem { "┬" } else { horizontal };
        let indent = usize::from(inner > self.name_width);
        rows[0].push_span(Span::styled(format!("╭{}╮", horizontal.repeat(inner)), border.style));
        for (row, content) in rows[1..].iter_mut().zip(contents) {
            row.push_span(Span::styled(format!("{vertical}{:indent$}", ""), border.style));
            row.spans.extend(line::pad(content, inner - indent).spans);
            row.push_span(Span::styled(vertical, border.style));
        }
        rows[3].push_span(Span::styled(format!("╰{horizontal}{stem}{}╯", horizontal.repeat(inner - 2)), border.style));
    }

    /// Draws one small cell per slot, and lists the names below in the same order.
    fn strip(&self) -> Vec<Line<'static>> {
        let theme = self.scene.theme;
        let room = self.width.saturating_sub(text::width(ARROW) + 2);
        let inner = if room >= 4 * self.slot_count + self.name_width { 3 } else { 1 };
        // Without room for the walls between them, the cells are only a row of glyphs.
        let has_walls = room >= 2 * self.slot_count;
        let edge = |left: &str, joint: &str, right: &str| {
            let cells = vec!["─".repeat(inner); self.slot_count];
            Line::styled(format!("{left}{}{right}", cells.join(if has_walls { joint } else { "" })), theme.frame)
        };

        let mut cells = Line::default();
        for slot in 0..self.slot_count {
            if slot == 0 || has_walls {
                cells.push_span(Span::styled("│", theme.frame));
            }
            let label = self.entries.get(slot).map(|entry| StatusLabel::for_peer(self.scene, &entry.peer));
            let (glyph, style) = label.map_or(("·", theme.frame), |label| (label.glyph, label.style));
            cells.push_span(Span::styled(format!("{glyph:^inner$}"), style));
        }
        cells.push_span(Span::styled("│", theme.frame));
        let strip_width = cells.width();
        if self.has_pending {
            cells.push_span(Span::styled(ARROW, theme.active));
        }
        if let Some(pending) = self.pending {
            let name = name_line(self.scene, &pending.peer);
            let span_count = if cells.width() + name.width() <= self.width { 2 } else { 1 };
            cells.spans.extend(name.spans.into_iter().take(span_count));
        }

        let mut lines = vec![self.captions(strip_width), edge("╭", "┬", "╮"), cells, edge("╰", "┴", "╯")];
        lines.extend(self.countdown(inner.div_ceil(2)));
        let members: Vec<Line> = (1..)
            .zip(self.entries)
            .map(|(position, entry)| {
                let mut member = name_line(self.scene, &entry.peer);
                member.spans.insert(0, Span::styled(format!("{position:>2} "), theme.quiet));
                member
            })
            .collect();
        lines.extend(line::grid(&members, self.name_width + 5, self.width + 1));
        lines
    }

    /// Returns the line above the queue, which labels both ends of the queue and the pending peer. `queue_width`
    /// excludes the pending peer.
    fn captions(&self, queue_width: usize) -> Line<'static> {
        let theme = self.scene.theme;
        let wordings = [("least recently connected", "most recently"), ("least recent", "most recent"), ("oldest", "")];
        let fitting = wordings.into_iter().find(|(left, right)| left.len() + 2 + right.len() <= queue_width);
        let (left, right) = fitting.unwrap_or_default();
        let mut captions =
            Line::from(Span::styled(format!("{left}{right:>0$}", queue_width - left.len()), theme.quiet));
        if self.has_pending && queue_width + "   pending".len() <= self.width {
            captions.push_span(Span::styled("   pending", theme.active));
        }
        captions
    }

    /// Returns the lines that count down to the first peer's eviction, or no lines if no peer is pending. They start
    /// with a `╰` in column `stem`, which points up at the first peer's slot.
    fn countdown(&self, stem: usize) -> Vec<Line<'static>> {
        let theme = self.scene.theme;
        if !self.has_pending {
            return Vec::new();
        }
        let Some(oldest) = self.entries.first() else { return Vec::new() };
        let when = self.pending.map_or_default(|pending| format_time_left(self.scene, pending));
        let sentence = format!("{} is evicted{when} unless it reconnects", names::short(self.scene, &oldest.peer));

        let indent = stem + 2;
        let lines = text::wrap_escaped(&sentence, self.width.saturating_sub(indent));
        let mut lines = line::hanging_indent(&format!("{:stem$}╰ ", ""), indent, self.threat_style(), lines);
        if let Some(PendingPeer { since, deadline: Some(deadline), .. }) = self.pending
            && let Some(last) = lines.last_mut()
        {
            let gauge_width = self.width.saturating_sub(last.width() + 2).min(MAX_GAUGE_WIDTH);
            let fraction = deadline.since(self.scene.now).as_secs_f64() / deadline.since(*since).as_secs_f64().max(1.0);
            let filled = text::bar_columns((fraction * count_to_f64(gauge_width)).ceil()).min(gauge_width);
            if gauge_width >= MIN_GAUGE_WIDTH {
                last.push_span(Span::styled(format!("  {}", "━".repeat(filled)), theme.active));
                last.push_span(Span::styled("─".repeat(gauge_width - filled), theme.frame));
            }
        }
        lines
    }
}

#[derive(Clone, Copy)]
struct Border {
    style: Style,
    is_dashed: bool,
    /// Whether a line leads from the bottom of the card to the countdown.
    has_stem: bool,
}
