//! Draws a pile: its count on top, then its nodes, and notes below the ground.
//!
//! If there is room, each node gets a glyph. Otherwise, the nodes are drawn as a *mass* of Braille dots or a bar, which
//! cannot show marks. The *notes* name the most important nodes, and show the marks that a mass hides, either as glyphs
//! or as a *tally* such as "12 down".
//!
//! `is_above_you` means that this node belongs to the pile, and is named "you" directly below it.

use std::{collections::BTreeMap, iter, ops::Range};

use ratatui::text::{Line, Span};

use super::{
    drawing::Drawing,
    grid::{Grid, MAX_NAMED_PROVIDERS},
    leaf::name_style,
    scale::{self, STEPS_PER_CELL, Scale, format_compact},
};
use crate::{
    ui::ClickTarget,
    view::{
        Charset,
        diagrams::map::{mark::Mark, tree::Node},
        widgets::text,
    },
};
use kadscope_engine::dht::Distance;

/// The dots of a Braille character from the bottom up, left before right.
const BRAILLE_DOTS: [u32; STEPS_PER_CELL] = [0x40, 0x80, 0x04, 0x20, 0x02, 0x10, 0x01, 0x08];
const BRAILLE_BLANK: u32 = 0x2800;
const BAR_TOPS: [&str; STEPS_PER_CELL - 1] = ["▁", "▂", "▃", "▄", "▅", "▆", "▇"];
const MAX_BAR_WIDTH: usize = 9;
const MAX_CALLOUT_NAME_WIDTH: usize = 7;

/// One node of a pile.
#[derive(Clone, Copy)]
struct Glyph {
    mark: Mark,
    on_click: Option<ClickTarget>,
}

/// The nodes of a pile that have not been drawn yet.
struct Pile<'a> {
    grid: &'a Grid<'a>,
    index: usize,
    count: usize,
    /// The nodes that the tree stores individually, nearest first.
    nodes: Vec<(&'a Distance, &'a Node)>,
    /// For each mark, the number of nodes that have it and are not in `nodes`.
    tallies: BTreeMap<Mark, usize>,
    /// The next free row below the ground. The rows `note_y..note_end` are still available for notes.
    note_y: usize,
    note_end: usize,
}

/// Draws a pile with its notes in `note_rows`, and returns the row at which its stem ends.
pub(super) fn draw(drawing: &mut Drawing, grid: &Grid, index: usize, note_rows: Range<usize>) -> usize {
    let column = &grid.columns[index];
    let tree = grid.tree;
    let mut pile = Pile {
        grid,
        index,
        count: column.count,
        nodes: column.nodes(tree),
        tallies: column.tallies(tree),
        note_y: note_rows.start,
        note_end: note_rows.end,
    };

    let level = &tree.levels[usize::from(*column.cpls.end())];
    let nearest = column.nearest_listed().and_then(|distance| tree.nodes[distance].on_click);
    if level.on_branch_click.is_none() && !tree.hides_names {
        drawing.on_click(
            grid.spans[index].clone(),
            grid.fork_y_of(index) + 1..grid.ground,
            nearest.or(level.on_pile_click),
        );
    }

    let is_above_you = !grid.has_lifelines && pile.draw_names(drawing);
    if grid.has_lifelines {
        pile.draw_callout(drawing);
    }
    pile.remove_request_marks();
    let height = if tree.hides_nodes {
        drawing.put_centered(grid, index, grid.ground - 1, Span::raw("?"));
        1
    } else if let Some((per_row, stride)) = pile.glyph_layout(is_above_you) {
        pile.draw_glyphs(drawing, per_row, stride, is_above_you)
    } else {
        // Leave out unnamed holders next to "you", because their marks would look like this node's copy. The sentence
        // above the tree still counts them.
        pile.nodes.retain(|(_, node)| !(is_above_you && node.mark.is_copy()));
        let without_room = pile.draw_notes(drawing, is_above_you);
        let covered_rows = pile.draw_tallies_over_mass(drawing, &without_room);
        pile.draw_mass(drawing, covered_rows).max(covered_rows)
    };

    if tree.hides_counts {
        return grid.ground - height;
    }
    drawing.put_centered(grid, index, grid.ground - height - 1, Span::raw(format_count(grid, index)));
    grid.ground - height - 1
}

/// Formats the size of a pile, as in "72 nodes" or "72". If not every pile has room for the unit, at most the first
/// pile shows it.
fn format_count(grid: &Grid, index: usize) -> String {
    let count = grid.columns[index].count;
    let with_unit = |index: usize| format!("{} {}", grid.columns[index].count, grid.tree.unit);
    let fits = |index: usize, margin: usize| with_unit(index).len() + margin <= grid.spans[index].len();
    // Require a spare cell: columns are only one blank apart, so labels that fill them would read as one phrase.
    let all_fit = grid.piles().all(|pile| fits(pile, 1));
    let fits_as_first = grid.piles().next() == Some(index) && fits(index, 0);
    if count > 1 && (all_fit || fits_as_first) {
        with_unit(index)
    } else if count.to_string().len() <= grid.spans[index].len() {
        count.to_string()
    } else {
        format_compact(count)
    }
}

/// Adds the unit to the count in row `y`, if the cells beside the pile are free.
pub(super) fn add_unit(drawing: &mut Drawing, grid: &Grid, index: usize, y: usize) {
    let count = grid.columns[index].count;
    let Some(bare) = drawing.take(grid.spans[index].clone(), y) else { return };
    let label = format!("{count} {}", grid.tree.unit);
    let x = grid.stem_x(index) - (label.len() - 1) / 2;
    if count > 1 && drawing.is_free(&(x - 1..x + label.len() + 1), y) {
        drawing.put(x, y, label);
    } else {
        drawing.pieces.push(bare);
    }
}

impl Pile<'_> {
    fn width(&self) -> usize {
        self.grid.spans[self.index].len()
    }

    fn name(&self, node: &Node) -> String {
        node.name.fit_with_id(self.width() - 2)
    }

    /// Returns the index in `nodes` of the node that most needs its name below the ground, if any does.
    ///
    /// This node comes first, then the selected one, the route and the providers.
    fn next_to_name(&self, is_above_you: bool, may_name_provider: bool) -> Option<usize> {
        let tree = self.grid.tree;
        let find = |predicate: fn(&Node) -> bool| {
            self.nodes.iter().position(|(_, node)| predicate(node) && text::width(&self.name(node)) < self.width())
        };
        let has_glyphs = self.glyph_layout(is_above_you).is_some();
        let provider = if may_name_provider { find(|node| node.mark == Mark::Provider) } else { None };

        // A bare `■` below "you" would be taken for this node's copy, so a holder there needs its name.
        let is_ambiguous = is_above_you && !has_glyphs && !tree.hides_names && provider.is_none();
        let holder = if is_ambiguous { find(|node| node.mark.is_copy()) } else { None };

        // A node of the route does not get the last free row if a provider or the marks of a mass need that row,
        // because the route is also described in a sentence of its own.
        let is_last_row_needed = !has_glyphs || provider.is_some();
        let has_row_for_route = self.note_y + 1 < self.note_end || !is_last_row_needed;
        let is_on_route = |distance: &Distance| tree.route.iter().flatten().any(|hop| hop == distance);
        let hop = self.nodes.iter().position(|(distance, _)| has_row_for_route && is_on_route(distance));

        find(|node| node.mark == Mark::ThisNode).or(find(|node| node.is_selected)).or(holder).or(hop).or(provider)
    }

    /// Takes the most important nodes out of the pile, and names them below the ground, one per row. Returns whether
    /// this node is among them.
    fn draw_names(&mut self, drawing: &mut Drawing) -> bool {
        let tree = self.grid.tree;
        let mut has_this_node = false;
        let mut provider_count = 0;
        while self.note_y < self.note_end && self.count > 1 {
            let Some(index) = self.next_to_name(has_this_node, provider_count < MAX_NAMED_PROVIDERS) else { break };
            let (_, node) = self.nodes.remove(index);
            self.count -= 1;
            has_this_node |= node.mark == Mark::ThisNode;
            provider_count += usize::from(node.mark == Mark::Provider);
            let mark = tree.drawn_mark(node);
            drawing.marks.insert(mark);
            let name = Span::styled(self.name(node), name_style(self.grid, node));
            let blank = if name.width() + 2 <= self.width() { " " } else { "" };
            let line = Line::from(vec![self.grid.glyph(self.index, mark), Span::raw(blank), name]);
            let cells = drawing.put_centered(self.grid, self.index, self.note_y, line);
            drawing.on_click(cells, self.note_y..self.note_y + 1, node.on_click);
            self.note_y += 1;
        }
        has_this_node
    }

    /// Takes a holder or a provider out of a pile of the chart, and names it in the row of the bracket.
    fn draw_callout(&mut self, drawing: &mut Drawing) {
        let grid = self.grid;
        let is_important = |node: &Node| node.mark.is_copy() || node.mark == Mark::Provider;
        let candidates = (0..self.nodes.len()).filter(|index| is_important(self.nodes[*index].1));
        let Some(index) = candidates.min_by_key(|index| !grid.tree.publishers.contains(&self.nodes[*index].1.peer))
        else {
            return;
        };
        let node = self.nodes[index].1;
        let name = Span::styled(node.name.word(MAX_CALLOUT_NAME_WIDTH).to_owned(), name_style(grid, node));
        let glyph = grid.glyph(self.index, node.mark);
        let is_provider = node.mark == Mark::Provider;
        let role = Span::styled(if is_provider { " provider" } else { " publisher" }, grid.theme.quiet);
        let mut wordings = vec![vec![glyph.clone(), " ".into(), name.clone()]];
        if is_provider || grid.tree.publishers.contains(&node.peer) {
            wordings.splice(..0, [vec![glyph.clone(), role.clone(), " ".into(), name], vec![glyph, role]]);
        }
        let x = grid.stem_x(self.index);
        let y = grid.ground + grid.label_rows;
        let fits = |line: &Line| drawing.is_free(&(x - 1..x + line.width() + 1), y);
        if self.count > 1
            && let Some(line) = wordings.into_iter().map(Line::from).find(fits)
        {
            drawing.marks.insert(node.mark);
            drawing.on_click(x..x + line.width(), y..y + 1, node.on_click);
            drawing.put(x, y, line);
            self.nodes.remove(index);
            self.count -= 1;
        }
    }

    /// Removes the marks that the lines below the tree show, so that each request can be counted once.
    fn remove_request_marks(&mut self) {
        for request in self.grid.requests_below(self.index) {
            let recipient = self.nodes.iter().position(|(distance, _)| **distance == request.distance);
            let Some(index) = recipient.filter(|index| self.nodes[*index].1.mark == request.mark) else { continue };
            self.nodes.remove(index);
            if self.grid.tree.closest.contains(&request.distance) {
                *self.tallies.entry(Mark::Closest).or_default() += 1;
            }
        }
    }

    /// Returns the number of glyphs per row and their spacing, or `None` if the pile must be drawn as a mass. A pile
    /// that is small enough gets glyphs even if the map's scale is Braille dots or bars.
    fn glyph_layout(&self, is_above_you: bool) -> Option<(usize, usize)> {
        if let Scale::Glyphs { per_row, stride } = self.grid.scale {
            return Some((per_row, stride));
        }
        let room = self.grid.ground - self.grid.fork_y_of(self.index) - 2 - usize::from(is_above_you);
        let max_rows = self.grid.columns[self.index].rows_of_marks(self.grid.tree, self.width()).unwrap_or(1);
        let layouts = [(self.width() / 2, 2), (self.width(), 1)];
        layouts.into_iter().find(|(per_row, _)| self.count <= per_row * max_rows.min(room))
    }

    /// Draws a glyph for each node, with the marked nodes at the top of the pile. Returns the height.
    fn draw_glyphs(&self, drawing: &mut Drawing, per_row: usize, stride: usize, is_above_you: bool) -> usize {
        let known = self.nodes.iter().map(|(_, node)| Glyph { mark: node.mark, on_click: node.on_click });
        let tallied = self.tallies.iter().flat_map(|(mark, count)| iter::repeat_n(*mark, *count));
        let others = tallied.chain(iter::repeat(Mark::Plain)).map(|mark| Glyph { mark, on_click: None });
        let mut glyphs: Vec<Glyph> = known.chain(others).take(self.count).collect();
        glyphs.sort_by_key(|glyph| std::cmp::Reverse(glyph.mark));

        // Above "you", put only plain nodes in the bottom row, because a mark there would seem to be this node's.
        let plain_count = glyphs.iter().filter(|glyph| glyph.mark == Mark::Plain).count();
        let first_row_len = if is_above_you { plain_count } else { glyphs.len() }.min(per_row);
        let (first_row, rest) = glyphs.split_at(first_row_len);
        let rows: Vec<&[Glyph]> = iter::once(first_row).chain(rest.chunks(per_row)).collect();

        let widest = rows.iter().map(|row| row.len()).max().unwrap_or(1);
        let left = self.grid.centered(self.index, (widest - 1) * stride + 1);
        for (height, row) in (1..).zip(&rows) {
            self.draw_row(drawing, row, left, self.grid.ground - height, stride);
        }
        rows.len()
    }

    fn draw_row(&self, drawing: &mut Drawing, glyphs: &[Glyph], left: usize, y: usize, stride: usize) {
        for (x, glyph) in (left..).step_by(stride).zip(glyphs) {
            drawing.marks.insert(glyph.mark);
            drawing.put(x, y, self.grid.glyph(self.index, glyph.mark));
            if glyph.mark != Mark::Plain {
                drawing.on_click(x..x + 1, y..y + 1, glyph.on_click);
            }
        }
    }

    /// Draws the marks that a mass hides, below the ground: one row with a glyph for each marked node, and then a tally
    /// for each mark whose nodes are not in that row.
    ///
    /// Returns the tallies for which there was no room.
    fn draw_notes(&mut self, drawing: &mut Drawing, is_above_you: bool) -> BTreeMap<Mark, usize> {
        let mut counts = self.tallies.clone();
        let mut singles: Vec<Glyph> = Vec::new();
        for (_, node) in self.nodes.iter().filter(|(_, node)| node.mark != Mark::Plain) {
            // Count connected peers with the other routing table entries, so that a bucket gets a single total.
            let mark = if node.mark == Mark::Connected { Mark::InTable } else { node.mark };
            *counts.entry(mark).or_default() += 1;
            singles.push(Glyph { mark, on_click: node.on_click });
        }

        let mut row: Vec<Glyph> = Vec::new();
        let room = if self.note_y < self.note_end { self.width().min(self.count - 1) } else { 0 };
        counts.retain(|mark, count| {
            let is_single = row.len() + *count <= room && !self.tallies.contains_key(mark);
            if is_single {
                row.extend(singles.iter().filter(|glyph| glyph.mark == *mark));
            }
            !is_single
        });
        if !row.is_empty() {
            let stride = if 2 * row.len() <= self.width() { 2 } else { 1 };
            let left = self.grid.centered(self.index, (row.len() - 1) * stride + 1);
            self.draw_row(drawing, &row, left, self.note_y, stride);
            self.note_y += 1;
            self.count -= row.len();
        }
        counts.retain(|mark, count| {
            let max_lines = self.note_end - self.note_y;
            let is_table_preview = is_above_you && *mark == Mark::InTable && self.grid.tree.is_preview;
            let lines = if is_table_preview && *count <= max_lines * self.width() {
                self.format_block(*mark, *count)
            } else {
                self.format_tally(*mark, *count, max_lines)
            };
            for line in &lines {
                self.draw_tally_line(drawing, *mark, line, self.note_y);
                self.note_y += 1;
            }
            lines.is_empty()
        });
        counts
    }

    /// Writes the important tallies that did not fit below the ground, such as those of holders and faults, in place of
    /// the bottom rows of the mass. Returns the number of rows used.
    fn draw_tallies_over_mass(&self, drawing: &mut Drawing, counts: &BTreeMap<Mark, usize>) -> usize {
        // The pile's own count needs a row below the fork.
        let rows = (self.grid.fork_y_of(self.index) + 2..self.grid.ground).rev();
        let important = counts.range(..Mark::Responded);
        let lines = important.filter_map(|(mark, count)| Some((*mark, self.format_tally(*mark, *count, 1).pop()?)));
        let mut height = 0;
        for ((mark, line), y) in lines.zip(rows) {
            self.draw_tally_line(drawing, mark, &line, y);
            height += 1;
        }
        height
    }

    /// Formats a tally, such as "12 down", in at most `max_lines` lines. Returns no lines if no wording fits.
    fn format_tally(&self, mark: Mark, count: usize, max_lines: usize) -> Vec<String> {
        let glyphs = mark.glyph().repeat(count.min(self.width()));
        let count = format_compact(count);
        // If the pile's size already reads "72 known", say "in table" here, so that "known" has only one meaning.
        let is_table_count = mark.tally_word() == self.grid.tree.unit;
        let word = if is_table_count { "in table" } else { mark.tally_word() };
        let mut wordings = vec![vec![format!("{count} {word}")], vec![count.clone(), word.to_owned()]];
        // Put `×` in parentheses, because "13k ×" next to "6k ×" would read as a multiplication.
        if mark.glyph() == Mark::Stopped.glyph() {
            wordings.push(vec![format!("{count}({})", mark.glyph())]);
        } else {
            wordings.insert(1, vec![format!("{count} {}", mark.glyph())]);
        }
        // `○` means "not connected" in the routing table beside the map.
        if is_table_count {
            wordings.insert(1, vec![format!("{count} kept")]);
        }
        wordings.push(vec![glyphs]);
        let fits = |lines: &Vec<String>| {
            lines.len() <= max_lines && lines.iter().all(|line| text::width(line) <= self.width())
        };
        wordings.into_iter().find(fits).unwrap_or_default()
    }

    /// Formats a tally as rows of glyphs, one for each node.
    fn format_block(&self, mark: Mark, count: usize) -> Vec<String> {
        let rows = count.div_ceil(self.width());
        vec![mark.glyph(); count].chunks(count.div_ceil(rows)).map(<[&str]>::concat).collect()
    }

    fn draw_tally_line(&self, drawing: &mut Drawing, mark: Mark, line: &str, y: usize) {
        if line.contains(mark.glyph()) {
            drawing.marks.insert(mark);
        }
        drawing.put_centered(self.grid, self.index, y, Span::styled(line.to_owned(), mark.style(self.grid.theme)));
    }

    /// Draws the nodes as Braille dots or as a bar, from `first_row` upward. Returns the height.
    fn draw_mass(&self, drawing: &mut Drawing, first_row: usize) -> usize {
        let Grid { scale, theme, ground, .. } = *self.grid;
        let per_row = scale.nodes_per_row();
        let bucket_style = self.grid.bucket_style(self.index..self.index + 1);
        for row in first_row..scale.rows(self.count) {
            let count = (self.count - row * per_row).min(per_row);
            let span = if let Scale::Braille { width, per_dot } = scale {
                let dots: String = (0..width).map(|cell| braille_cell(count.div_ceil(per_dot), cell, width)).collect();
                Span::styled(dots, bucket_style.unwrap_or(theme.quiet))
            } else {
                let glyph = match (count * STEPS_PER_CELL).div_ceil(per_row) {
                    steps @ ..STEPS_PER_CELL if theme.charset == Charset::Unicode => BAR_TOPS[steps - 1],
                    steps if steps <= STEPS_PER_CELL / 2 => BAR_TOPS[0],
                    _ => scale::bar_glyph(theme),
                };
                Span::styled(
                    glyph.repeat((self.width() - 2).clamp(1, MAX_BAR_WIDTH)),
                    bucket_style.unwrap_or(theme.frame),
                )
            };
            drawing.put_centered(self.grid, self.index, ground - 1 - row, span);
        }
        scale.rows(self.count)
    }
}

/// Returns the character at index `cell` in a row of `width` Braille characters that shows `count` dots in total. The
/// dots fill the whole row from the bottom up.
fn braille_cell(count: usize, cell: usize, width: usize) -> char {
    let is_set = |dot: usize| dot / 2 * 2 * width + 2 * cell + dot % 2 < count;
    let dots: u32 = (0..STEPS_PER_CELL).filter(|dot| is_set(*dot)).map(|dot| BRAILLE_DOTS[dot]).sum();
    if dots == 0 { ' ' } else { char::from_u32(BRAILLE_BLANK + dots).unwrap_or(' ') }
}
