//! The one line that the Command pane has for peers that come and go. The log has all such notices.

use std::time::Duration;

use ratatui::{
    style::Style,
    text::{Line, Span},
};

use crate::{
    ui::ScrollArea,
    view::{
        Scene,
        widgets::{names, notice::marked_lines, text},
    },
};
use kadscope_engine::{
    dht::{PeerId, Timestamp},
    format::Message,
    state::log::{Turnover, TurnoverKind},
};

const SHOWN_FOR: Duration = Duration::from_secs(30);
/// Peers that do the same within this time of the newest one share the line.
const MERGE_WINDOW: Duration = Duration::from_secs(10);
const MAX_NAMED_PEERS: usize = 4;

/// The newest arrival or departure, and the others like it.
pub(crate) struct TurnoverLine {
    pub(super) at: Timestamp,
    kind: TurnoverKind,
    peers: Vec<PeerId>,
}

impl TurnoverLine {
    pub(crate) fn new(scene: &Scene) -> Option<Self> {
        let Scene { state, ui, now, .. } = *scene;
        if ui.shows_only_results() || ui.scroll_offset(ScrollArea::Notices) > 0 {
            return None;
        }

        let is_shown = |entry: &&Turnover| now.since(entry.at) < SHOWN_FOR && !ui.has_cleared(entry.at);
        let mut entries = state.log.turnover().take_while(is_shown).filter(|entry| !entry.kind.is_handover());
        let &Turnover { at, peer, kind, .. } = entries.next()?;
        let alike = entries.take_while(|entry| entry.kind == kind && at.since(entry.at) < MERGE_WINDOW);
        let peers = std::iter::once(peer).chain(alike.map(|entry| entry.peer)).collect();
        Some(Self { at, kind, peers })
    }

    pub(super) fn to_line(&self, scene: &Scene, width: usize) -> Line<'static> {
        let glyph = match self.kind {
            TurnoverKind::Lost => Span::styled("✗", scene.theme.bad),
            _ => Span::styled("←", scene.theme.accent),
        };
        // Names give way before the verb at the end is cut off.
        let render = |named_count: usize| names::render_result(scene, &self.message(scene, named_count));
        let fitting =
            (2..=MAX_NAMED_PEERS).rev().map(render).find(|text| text::width(text) + text::width("← ") <= width);
        marked_lines(&glyph, &fitting.unwrap_or_else(|| render(1)), Style::new(), width, 1).pop().unwrap_or_default()
    }

    fn message(&self, scene: &Scene, named_count: usize) -> Message {
        let names = Message::list(&self.peers, named_count, 0);
        match (self.kind, self.peers.as_slice()) {
            (TurnoverKind::Lost, [peer]) => {
                let failure = scene.state.peers.get(peer).and_then(|peer| peer.last_failure.as_ref());
                names + " is unreachable" + failure.map_or_default(|failure| format!(": {failure}"))
            }
            (TurnoverKind::Lost, _) => names + " are unreachable",
            (TurnoverKind::Left, _) => names + " left",
            (TurnoverKind::Back, [_]) => names + " is back",
            (TurnoverKind::Back, _) => names + " are back",
            (TurnoverKind::Joined | TurnoverKind::Handover { .. }, _) => names + " joined",
        }
    }
}
