//! Draws the ground with the bracket of the closest nodes, and the labels of the branches below it.

use std::ops::Range;

use ratatui::{
    style::Style,
    text::{Line, Span},
};

use super::{
    branches::Branch,
    figure::Figure,
    grid::{Grid, LabelRow},
    scale::format_compact,
    trunk,
};
use crate::view::widgets::{bits, canvas::to_u16, line, text};
use kadscope_engine::format::pluralize;

/// To hold its label, a bracket may start this many columns early, unless it would span other marks.
const MAX_BRACKET_OVERHANG: usize = 3;

/// One way to write a row of labels.
struct Wording {
    labels: Vec<Line<'static>>,
    /// What the labels leave unsaid, longest first. It stands at the end of the row.
    titles: &'static [&'static str],
}

pub(super) fn draw(figure: &mut Figure, grid: &Grid) {
    let taken = draw_bracket(figure, grid).unwrap_or(0..0);
    for index in 0..grid.branches.len() {
        let Range { start, end } = grid.columns(index);
        for part in [start..end.min(taken.start.saturating_sub(1)), start.max(taken.end)..end] {
            if part.len() > 1 {
                figure.put(part.start, grid.ground, Span::styled("─".repeat(part.len()), grid.theme.frame));
            }
        }
    }
    for (y, row) in (grid.ground + 1..).zip(&grid.labels) {
        draw_row(figure, grid, y, wordings(grid, *row));
    }
}

/// Draws the bracket with its label inside, or else beside it. Returns the columns of both.
fn draw_bracket(figure: &mut Figure, grid: &Grid) -> Option<Range<usize>> {
    let bracket = grid.tree.bracket.as_ref()?;
    let marks = figure.closest_columns.clone()?;
    let style = if bracket.is_warning { grid.theme.active } else { grid.theme.mark };
    let mut x = marks.start.saturating_sub(1);
    let roomy_x = marks.end.saturating_sub(text::width(&bracket.subjects[1]) + text::width("╰  "));
    if (roomy_x..=roomy_x + MAX_BRACKET_OVERHANG).contains(&x)
        && figure.is_free(&(roomy_x..marks.start), grid.ground - 1)
    {
        x = roomy_x;
    }
    let inner_width = marks.end - x - 1;
    let outcome = bracket.outcome.as_deref().unwrap_or_default();
    let separator = if outcome.is_empty() { "" } else { ": " };
    let wordings = bracket.subjects.each_ref().map(|subject| format!("{subject}{separator}{outcome}"));
    let fitting = |texts: &[String], room: usize| texts.iter().find(|text| text::width(text) + 2 <= room).cloned();
    let room_after = grid.width - marks.end;

    let mut line = Line::default();
    let (inside, after) = if let Some(wording) = fitting(&wordings, inner_width) {
        (Some(wording), None)
    } else if let Some(subject) = fitting(&bracket.subjects, inner_width + 2)
        && outcome.len() + 2 <= room_after
    {
        (Some(subject), bracket.outcome.clone())
    } else if let Some(wording) = fitting(&wordings, x) {
        x -= text::width(&wording) + 1;
        line.push_span(Span::styled(wording + " ", style));
        (None, None)
    } else {
        (None, fitting(&wordings, room_after))
    };
    let pad = |label: String| if text::width(&label) + 2 <= inner_width { format!(" {label} ") } else { label };
    let inside = inside.map(pad).unwrap_or_default();
    line.push_span(Span::styled("╰", style));
    line.extend(trunk::edge(Span::styled(inside, style), inner_width, style));
    line.push_span(Span::styled("╯", style));
    line.extend(after.map(|label| Span::styled(format!(" {label}"), style)));
    let end = x + line.width();
    figure.put(x, grid.ground, line);
    Some(x..end + 1)
}

/// Draws the first wording in which no two labels run together, or else the last one.
fn draw_row(figure: &mut Figure, grid: &Grid, y: usize, mut wordings: Vec<Wording>) {
    let fits = |wording: &Wording| {
        let widths: Vec<usize> = wording.labels.iter().map(Line::width).collect();
        let is_apart = |index: usize| {
            grid.centered(index - 1, widths[index - 1]) + widths[index - 1] + 2 <= grid.centered(index, widths[index])
        };
        widths.iter().all(|width| *width < grid.pitch) && (1..widths.len()).all(is_apart)
    };
    if let Some(index) = wordings.iter().position(fits) {
        wordings.truncate(index + 1);
    }
    let Some(Wording { labels, titles }) = wordings.pop() else { return };

    for (index, label) in labels.into_iter().enumerate() {
        let label = line::truncate(label, grid.pitch - 1);
        figure.put(grid.centered(index, label.width()), y, label);
    }
    if let Some(title) = titles.iter().find(|title| grid.center_x() + title.len() <= grid.width) {
        figure.put(grid.center_x(), y, Span::styled(*title, grid.theme.quiet));
    }
}

fn wordings(grid: &Grid, row: LabelRow) -> Vec<Wording> {
    let Grid { tree, theme, .. } = *grid;
    let wording = |titles, style: Style, format: &dyn Fn(&Branch) -> String| {
        let label = |branch| {
            let is_selected = row == LabelRow::Bucket && Branch::is_selected(branch, tree);
            Span::styled(format(branch), if is_selected { theme.selected } else { style }).into()
        };
        Wording { labels: grid.branches.iter().map(label).collect(), titles }
    };
    let prefixes = |ending| Wording {
        labels: grid.branches.iter().map(|branch| prefix(grid, branch, ending)).collect(),
        titles: &["hash prefix", "prefix"],
    };
    let entry_count = |branch: &Branch| branch.levels.iter().map(|level| level.entry_count).sum::<usize>();

    match row {
        LabelRow::Blank => Vec::new(),
        LabelRow::Bucket => vec![
            wording(&[], theme.accent, &|branch| format!("bucket #{}", format_cpls(branch))),
            wording(&["bucket"], theme.accent, &|branch| format!("#{}", format_cpls(branch))),
            wording(&["bucket"], theme.accent, &format_cpls),
        ],
        LabelRow::Prefix => {
            vec![prefixes("…"), prefixes(""), wording(&["shared bits", "bits"], Style::new(), &format_cpls)]
        }
        LabelRow::Count | LabelRow::Entries if tree.hides_counts => Vec::new(),
        LabelRow::Count if grid.labels.contains(&LabelRow::Entries) => vec![
            wording(&[], theme.quiet, &|branch| format!("of {}", pluralize(branch.count, "node"))),
            wording(&["nodes"], theme.quiet, &|branch| format!("of {}", branch.count)),
            wording(&["nodes"], theme.quiet, &|branch| format!("of {}", format_compact(branch.count))),
            wording(&["nodes"], theme.quiet, &|branch| format_compact(branch.count)),
        ],
        LabelRow::Count => vec![
            wording(&[], theme.quiet, &|branch| pluralize(branch.count, "node")),
            wording(&["nodes"], theme.quiet, &|branch| branch.count.to_string()),
            wording(&["nodes"], theme.quiet, &|branch| format_compact(branch.count)),
        ],
        LabelRow::Entries => vec![
            wording(&[], Style::new(), &|branch| format!("{} in table", entry_count(branch))),
            wording(&["in table"], Style::new(), &|branch| entry_count(branch).to_string()),
        ],
    }
}

fn format_cpls(branch: &Branch) -> String {
    let Range { start, end } = branch.cpls;
    if branch.cpls.len() == 1 { start.to_string() } else { format!("{start}–{}", end - 1) }
}

/// Returns the bits that set a branch's nodes apart. Those that they share with the center are bold.
fn prefix(grid: &Grid, branch: &Branch, ending: &str) -> Line<'static> {
    let Grid { tree, theme, .. } = *grid;
    let Range { start, end } = branch.cpls;
    let differing = match branch.cpls.len() {
        1 => bits::format_range(&tree.position.flipped(to_u16(start)), start..end),
        _ if end == tree.levels.len() && start > 0 => String::new(),
        _ => return Span::styled(format!("{} bits", format_cpls(branch)), theme.quiet).into(),
    };
    let shared = bits::format_range(&tree.position, 0..start);
    Line::from(vec![Span::styled(shared, theme.strong), Span::styled(differing + ending, theme.quiet)])
}
