//! The completion menu above the word being typed. Each line shows a candidate and a short description.

use ratatui::{
    layout::Rect,
    style::Style,
    text::{Line, Span},
    widgets::{Block, BorderType, Clear, Padding, Paragraph},
};

use super::prompt;
use crate::{
    report::key_names::describe_command,
    ui::ClickTarget,
    view::{
        Scene,
        widgets::{
            canvas::{Canvas, to_u16},
            text,
        },
    },
};
use kadscope_engine::command::{Candidate, CandidateKind};

const MAX_VISIBLE_CANDIDATES: usize = 10;
const MAX_CANDIDATE_WIDTH: usize = 30;

/// Draws the menu above the typed line, over whatever is there.
pub(crate) fn draw(canvas: &mut Canvas, prompt_area: Rect, scene: &Scene) {
    let candidates = &scene.ui.prompt().candidates;
    let available_height = usize::from(prompt_area.y.saturating_sub(canvas.frame.area().y)).saturating_sub(2);
    let visible_count = candidates.len().min(MAX_VISIBLE_CANDIDATES).min(available_height);
    if candidates.len() < 2 || visible_count == 0 || prompt_area.height == 0 {
        return;
    }

    let selected = scene.ui.prompt().selected_candidate;
    let first_visible = selected.unwrap_or(0).saturating_sub(visible_count / 2).min(candidates.len() - visible_count);
    let label = |candidate: &Candidate| text::escape_truncated(&candidate.word, MAX_CANDIDATE_WIDTH);
    let word_width = candidates.iter().map(|candidate| text::width(&label(candidate))).max().unwrap_or(0);
    let rows = candidates.iter().enumerate().skip(first_visible).take(visible_count).map(|(index, candidate)| {
        let word = label(candidate);
        let padding = " ".repeat(word_width - text::width(&word) + 2);
        let description = match candidate.kind {
            CandidateKind::Command(spec) => describe_command(spec),
            CandidateKind::NamedPeer(peer) => {
                scene.state.peers.get(&peer).and_then(|peer| peer.name.clone()).unwrap_or_default().into()
            }
            other => other.description().into(),
        };
        if selected == Some(index) {
            Line::styled(format!("{word}{padding}{description}"), scene.theme.selected)
        } else {
            Line::from(vec![Span::raw(word), Span::raw(padding), Span::styled(description, scene.theme.quiet)])
        }
    });
    let rows: Vec<Line> = rows.collect();

    let width = rows.iter().map(Line::width).max().unwrap_or(0) + 4;
    let right = if canvas.layout.has_columns() { canvas.frame.area().right() } else { prompt_area.right() };
    let width = to_u16(width).min(right - prompt_area.x);
    let height = to_u16(visible_count + 2);
    let x = prompt::screen_column(scene, prompt_area, scene.ui.prompt().completion_range.start).saturating_sub(2);
    let x = x.max(prompt_area.x).min(right - width);
    let area = Rect { x, y: prompt_area.y - height, width, height };

    let counter = match selected {
        _ if candidates.len() == visible_count => String::new(),
        Some(index) => format!(" {} of {} ", index + 1, candidates.len()),
        None => format!(" {} more ", candidates.len() - visible_count),
    };
    let block = Block::bordered()
        .border_type(BorderType::Rounded)
        .border_style(scene.theme.accent)
        .style(Style::reset())
        .title_bottom(Line::raw(counter).right_aligned())
        .padding(Padding::horizontal(1));

    canvas.render_widget(Clear, area);
    canvas.add_click_target(area, ClickTarget::Menu);
    for (index, offset) in (first_visible..first_visible + visible_count).zip(1..) {
        canvas.add_click_target(Rect { y: area.y + offset, height: 1, ..area }, ClickTarget::Candidate(index));
    }
    canvas.render_widget(Paragraph::new(rows).block(block), area);
}
