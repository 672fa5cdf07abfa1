//! Properties of the layout, for random trees in random areas.

use std::collections::{BTreeSet, HashSet};

use fastrand::Rng;

use super::{columns::Column, *};
use crate::view::{
    Charset,
    diagrams::map::tree::{Bracket, Center, MarkedRequest, Node},
    widgets::{bits, names::Label},
};
use kadscope_engine::dht::{Distance, PeerId, Position};

const CASE_COUNT: u64 = 500;
const LISTED_COUNT: usize = 48;
const MARKS: [Mark; 5] = [Mark::Holder, Mark::Missing, Mark::Sybil, Mark::Responded, Mark::InTable];

struct Case {
    seed: u64,
    tree: Tree,
    /// The distances of the nodes that were given a position, nearest first. A large tree has further nodes, which
    /// exist only in the counts of its levels.
    distances: Vec<Distance>,
    room: Room,
    theme: Theme,
}

impl Case {
    /// Generates a random case with up to about a million nodes. A few share a very long prefix with the center, as
    /// attackers would.
    fn new(seed: u64) -> Self {
        let mut rng = Rng::with_seed(seed);
        let mut random_position = || Position::from_preimage(&rng.u64(..).to_be_bytes());
        let position = random_position();
        let mut positions: Vec<Position> = (0..300).map(|_| random_position()).collect();
        positions.truncate([rng.usize(..4), rng.usize(..12), rng.usize(..40), rng.usize(..300)][rng.usize(..4)]);

        let centers = [Center::Key("“漢字 key”".to_owned()), Center::ThisNode, Center::Peer("n12345".to_owned())];
        let mut tree = Tree::new(centers[rng.usize(..4) % centers.len()].clone(), position);
        tree.scope = "all nodes".to_owned();
        tree.id_width = rng.usize(4..8);
        tree.own_copy = rng.bool().then_some(Mark::Holder);
        tree.level_mut(0);

        // Give every generated node at least `counted_levels` bits in common with the center. That leaves the levels
        // before them free for large numbers of nodes that are only counted.
        let counted_levels = if positions.len() > LISTED_COUNT && rng.bool() { rng.u16(..12) } else { 0 };
        let mut distances: Vec<Distance> = Vec::new();
        for mut other in positions {
            let shared = if rng.u8(..30) == 0 { rng.u16(counted_levels..200) } else { counted_levels };
            while other.common_prefix(&position) < shared {
                other = other.flipped(other.common_prefix(&position));
            }
            distances.push(other.distance(&position));
            tree.level_mut(other.common_prefix(&position)).count += 1;
        }
        for cpl in 0..counted_levels {
            let level = tree.level_mut(cpl);
            level.count = distances.len() << (counted_levels - cpl);
            level.tallies.insert(Mark::Stopped, rng.usize(..2) * rng.usize(..level.count));
        }
        distances.sort_unstable();
        add_nodes(&mut tree, &distances, &mut rng);

        let limit = if rng.bool() { Size::new(80, 16) } else { Size::new(250, 70) };
        let size = Size::new(rng.u16(MIN_SIZE.width..limit.width), rng.u16(MIN_SIZE.height..limit.height));
        let room = Room { size, least_height: size.height - rng.u16(..4) };
        let theme = Theme::color().with_charset(if rng.bool() { Charset::Unicode } else { Charset::Ascii });
        Self { seed, tree, distances, room, theme }
    }

    /// Generates a case in which this node has sent requests to some of the others, as in the tour. Their mark is `▸`.
    fn with_requests(seed: u64) -> Self {
        let mut case = Self::new(seed);
        let mut rng = Rng::with_seed(seed);
        let hop_count = rng.usize(1..12);
        let mut requests = Vec::new();
        for (distance, node) in &mut case.tree.nodes {
            node.is_selected = false;
            if node.mark != Mark::ThisNode && rng.bool() {
                node.mark = Mark::Next;
                requests.push(MarkedRequest {
                    distance: *distance,
                    hop: requests.len() % hop_count + 1,
                    mark: node.mark,
                });
            }
        }
        case.tree.requests = Some(requests);
        case.tree.route = None;
        case
    }

    fn preview(seed: u64) -> Self {
        let case = Self::with_requests(seed);
        Self { tree: Tree { requests: Some(Vec::new()), is_preview: true, ..case.tree }, ..case }
    }
}

fn add_nodes(tree: &mut Tree, distances: &[Distance], rng: &mut Rng) {
    let own_rank = rng.usize(..=distances.len());
    for (rank, distance) in distances.iter().enumerate() {
        let mark = match rng.usize(..12) {
            _ if rank == own_rank && tree.is_around_key() => Mark::ThisNode,
            index if index < MARKS.len() => MARKS[index],
            _ if rank < LISTED_COUNT => Mark::Plain,
            _ => continue,
        };
        let name =
            Label { claim: (rank % 3 == 1).then(|| "c".repeat(rank)), ..Label::plain("n".repeat(tree.id_width)) };
        tree.nodes
            .insert(*distance, Node { peer: PeerId::random(), mark, name, is_selected: rank == 7, on_click: None });
    }
    tree.listed_until = distances.iter().take(LISTED_COUNT).next_back().copied();

    if tree.is_around_key() {
        tree.closest = distances.iter().skip(rng.usize(..3) * 2).take(rng.usize(1..=20)).copied().collect();
        tree.route = Some(tree.nodes.keys().rev().step_by(9).take(rng.usize(..8)).copied().collect());
        let labels = vec!["20 closest running: all have it".to_owned()];
        tree.bracket = Some(Bracket { subject: "20 closest running".to_owned(), labels, is_warning: false });
    }
}

fn for_each_layout(check: impl Fn(&Case, &Grid, &Drawing)) {
    for case in (0..CASE_COUNT).map(Case::new) {
        check(&case, &Grid::new(&case.tree, case.room, &case.theme), &arrange(&case.tree, case.room, &case.theme));
    }
}

fn distances_in(column: &Column, tree: &Tree) -> Vec<Distance> {
    column.nodes(tree).into_iter().map(|(distance, _)| *distance).collect()
}

/// Returns the row and the text of each piece that starts within `rows` of a column, in the order of drawing.
fn texts_in(grid: &Grid, drawing: &Drawing, index: usize, rows: std::ops::Range<usize>) -> Vec<(usize, String)> {
    let pieces = drawing.pieces.iter().filter(|piece| rows.contains(&piece.y) && grid.spans[index].contains(&piece.x));
    pieces.map(|piece| (piece.y, piece.line.to_string())).collect()
}

fn is_mass(glyph: char) -> bool {
    matches!(glyph, '▁'..='▒' | '\u{2800}'..='\u{28ff}' | '•')
}

fn count_nodes(text: &str) -> usize {
    let nodes_in = |glyph: char| match glyph {
        '\u{2800}'..='\u{28ff}' => (u32::from(glyph) & 0xff).count_ones() as usize,
        _ => usize::from("@•■□▲●○×".contains(glyph)),
    };
    if text.contains(char::is_numeric) { 0 } else { text.chars().map(nodes_in).sum() }
}

#[test]
fn nothing_overlaps_or_leaves_the_area() {
    let cases = (0..CASE_COUNT).flat_map(|seed| [Case::new(seed), Case::preview(seed), Case::with_requests(seed)]);
    for Case { seed, tree, room, theme, .. } in cases {
        let mut cells = HashSet::new();
        for piece in &arrange(&tree, room, &theme).pieces {
            assert!(piece.end() <= room.size.width.into(), "seed {seed}: {piece:?} is too wide");
            assert!(piece.y < room.size.height.into(), "seed {seed}: {piece:?} is too low");
            for x in piece.x..piece.end() {
                assert!(cells.insert((x, piece.y)), "seed {seed}: {piece:?} overlaps");
            }
        }
    }
}

#[test]
fn each_request_is_drawn_or_counted_once_below_its_column() {
    let mut checked = 0;
    for Case { seed, tree, room, theme, .. } in (0..CASE_COUNT).map(Case::with_requests) {
        let grid = Grid::new(&tree, room, &theme);
        let drawing = arrange(&tree, room, &theme);
        if grid.hop_rows().is_empty() {
            continue;
        }
        let Some(own_column) = grid.own_column else { continue };
        for (index, column) in grid.columns.iter().enumerate().skip(own_column + 1) {
            // A leaf has a name, and so keeps its mark in the tree.
            let top = if column.shape == Shape::Leaf { grid.ground } else { 0 };
            let texts = texts_in(&grid, &drawing, index, top..grid.height);
            let drawn = texts.iter().filter(|(_, text)| text.contains('▸') || text.contains("next")).count();
            let counted: usize =
                texts.iter().filter_map(|(_, text)| text.strip_prefix('+')?.parse::<usize>().ok()).sum();
            let expected = column.nodes(&tree).iter().filter(|(_, node)| node.mark == Mark::Next).count();
            assert_eq!(drawn + counted, expected, "seed {seed}, column {index}: {texts:?}");
            checked += expected;
        }
    }
    assert!(checked > 500, "only {checked} requests were on a line");
}

#[test]
fn tree_stands_still_from_the_preview_on() {
    for seed in 0..CASE_COUNT {
        let [before, after] = [Case::preview(seed), Case::with_requests(seed)].map(|case| {
            let grid = Grid::new(&case.tree, case.room, &case.theme);
            (grid.fork_y(1), grid.ground, grid.scale, grid.spans)
        });
        assert_eq!(before, after, "seed {seed}");
    }
}

#[test]
fn every_node_is_in_one_column_and_columns_are_in_xor_order() {
    for_each_layout(|Case { seed, tree, .. }, grid, _| {
        let total: usize = grid.columns.iter().map(|column| column.count).sum();
        assert_eq!(total, tree.node_count(), "seed {seed}");

        let from_the_right: Vec<Distance> =
            grid.columns.iter().rev().flat_map(|column| distances_in(column, tree)).collect();
        assert_eq!(from_the_right, tree.nodes.keys().copied().collect::<Vec<_>>(), "seed {seed}");
        assert!(grid.spans.is_sorted_by(|left, right| left.end < right.start), "seed {seed}");
    });
}

#[test]
fn every_node_is_drawn_once_unless_a_bar_or_a_tally_takes_its_place() {
    for_each_layout(|Case { seed, .. }, grid, drawing| {
        for (index, column) in grid.columns.iter().enumerate().filter(|(_, column)| column.shape != Shape::Center) {
            let texts = texts_in(grid, drawing, index, grid.fork_y_of(index) + 1..grid.ground + grid.label_rows + 1);
            let is_bar = texts.iter().any(|(_, text)| text.contains(|glyph| ('▁'..='▒').contains(&glyph)));
            let numbers_above_ground =
                texts.iter().filter(|(y, text)| *y < grid.ground && text.contains(char::is_numeric));
            if !is_bar && numbers_above_ground.count() <= 1 {
                let drawn: usize = texts.iter().map(|(_, text)| count_nodes(text)).sum();
                assert_eq!(drawn, column.count, "seed {seed}, column {index}: {texts:?}");
            }
        }
    });
}

#[test]
fn bits_on_the_way_to_a_column_are_those_of_all_its_nodes() {
    for_each_layout(|Case { seed, tree, distances, .. }, grid, _| {
        let mut remaining = distances.iter().map(|distance| tree.position.at_distance(distance));
        for (index, column) in grid.columns.iter().enumerate().rev() {
            let mut path = String::new();
            for fork in grid.forks.iter().filter(|fork| fork.columns.contains(&index)) {
                let side =
                    if index < fork.split { fork.columns.start..fork.split } else { fork.split..fork.columns.end };
                path += forks::edge_label(grid, fork, &side).trim_end_matches('…');
            }

            let center = (column.shape == Shape::Center).then_some(tree.position);
            for position in remaining.by_ref().take(column.count).chain(center) {
                assert_eq!(bits::format_range(&position, 0..path.len()), path, "seed {seed}, column {index}");
            }
        }
    });
}

/// Piles of the closest nodes need not follow the scale, because they have a glyph for each node at any scale.
#[test]
fn heights_follow_one_scale_and_no_pile_is_blank() {
    for_each_layout(|Case { seed, tree, .. }, grid, drawing| {
        for index in grid.piles() {
            let column = &grid.columns[index];
            let texts = texts_in(grid, drawing, index, grid.fork_y_of(index) + 1..grid.ground);
            let numbers = texts.iter().filter(|(_, text)| text.contains(char::is_numeric));
            let count_y = numbers.map(|(y, _)| *y).min().expect("a pile has a count");
            let height = grid.ground - count_y - 1;
            assert!(texts.iter().any(|(y, text)| *y > count_y && !text.trim().is_empty()), "seed {seed}: {texts:?}");

            if column.rows_of_marks(tree, grid.spans[index].len()).is_none() {
                let expected = grid.scale.rows(column.count);
                let has_only_text = texts.iter().all(|(_, text)| !text.contains(is_mass));
                let is_raised_by_text = has_only_text && height > expected;
                let is_to_scale = height.abs_diff(expected) <= 1 || is_raised_by_text;
                assert!(is_to_scale, "seed {seed}: {} nodes are {height} rows high", column.count);
            }
        }
    });
}

#[test]
fn piles_of_glyphs_are_farther_apart_than_their_glyphs() {
    for_each_layout(|Case { seed, .. }, grid, drawing| {
        let Scale::Glyphs { stride, .. } = grid.scale else { return };
        let lowest_row = |index: usize| {
            let pieces = drawing.pieces.iter().filter(|piece| piece.y + 1 == grid.ground);
            pieces.map(|piece| piece.x).filter(move |x| grid.spans[index].contains(x))
        };
        for (left, right) in grid.piles().zip(grid.piles().skip(1)) {
            if let (Some(end), Some(start)) = (lowest_row(left).max(), lowest_row(right).min()) {
                assert!(start - end > stride, "seed {seed}: columns {left} and {right} run together");
            }
        }
    });
}

#[test]
fn word_of_a_count_means_one_thing() {
    for mut case in (0..CASE_COUNT).map(Case::new) {
        case.tree.unit = "known";
        let ground = Grid::new(&case.tree, case.room, &case.theme).ground;
        for piece in arrange(&case.tree, case.room, &case.theme).pieces.iter().filter(|piece| piece.y >= ground) {
            assert!(!piece.line.to_string().contains("known"), "seed {}: {piece:?}", case.seed);
        }
    }
}

#[test]
fn every_pile_shows_its_most_important_mark() {
    for_each_layout(|Case { seed, tree, .. }, grid, drawing| {
        for index in grid.piles() {
            let column = &grid.columns[index];
            let marks =
                column.nodes(tree).into_iter().map(|(_, node)| node.mark).chain(column.tallies(tree).into_keys());
            let Some(mark) = marks.filter(|mark| (Mark::Holder..Mark::Responded).contains(mark)).min() else {
                continue;
            };

            let texts = texts_in(grid, drawing, index, grid.fork_y_of(index) + 1..grid.ground + grid.label_rows + 1);
            // Below "you", a holder's mark must come with the holder's name, or else be left out.
            if mark.is_copy() && texts.iter().any(|(_, text)| text.starts_with('@')) {
                let own_y = texts.iter().find(|(_, text)| text.starts_with('@')).map(|(y, _)| *y);
                let is_bare = texts.iter().any(|(y, text)| Some(*y) > own_y && text.trim() == mark.glyph());
                assert!(!is_bare, "seed {seed}, column {index}: {texts:?}");
                continue;
            }
            let is_shown =
                texts.iter().any(|(_, text)| text.contains(mark.glyph()) || text.contains(mark.tally_word()));
            assert!(is_shown, "seed {seed}, column {index}: {mark:?} is missing from {texts:?}");
        }
    });
}

#[test]
fn bracket_runs_from_the_farthest_to_the_nearest_of_the_closest() {
    for_each_layout(|Case { seed, tree, room, .. }, grid, drawing| {
        let Some((nearest, farthest)) = tree.closest.first().zip(tree.closest.last()) else { return };
        let is_bracket = |text: &str| text.contains('╰');
        let piece =
            drawing.pieces.iter().find(|piece| is_bracket(&piece.line.to_string())).expect("there is a bracket");
        let text: Vec<char> = piece.line.to_string().chars().collect();
        let [start, end] =
            ['╰', '╯'].map(|corner| piece.x + text.iter().position(|glyph| *glyph == corner).expect("a corner"));

        let inside =
            grid.columns.iter().zip(&grid.spans).filter(|(_, span)| start <= span.start && span.end <= end + 1);
        let spanned: BTreeSet<Distance> = inside.flat_map(|(column, _)| distances_in(column, tree)).collect();
        assert!(spanned.is_superset(&tree.closest), "seed {seed}");
        if room.size.width >= 46 && room.least_height >= 10 {
            assert_eq!((spanned.first(), spanned.last()), (Some(nearest), Some(farthest)), "seed {seed}");
            assert!(piece.line.to_string().contains("closest running"), "seed {seed}: {piece:?}");
        }
    });
}

#[test]
fn marks_and_spare_rows_change_no_column() {
    for_each_layout(|Case { seed, tree, room, theme, .. }, grid, _| {
        let mut plain = Tree { route: None, own_copy: None, bracket: None, ..tree.clone() };
        plain.nodes.retain(|distance, _| Some(*distance) <= tree.listed_until);
        for node in plain.nodes.values_mut() {
            node.mark = Mark::Plain;
        }
        let taller = Room { size: Size::new(room.size.width, room.size.height + 3), ..*room };
        assert_eq!(Grid::new(&plain, taller, theme).spans, grid.spans, "seed {seed}");
    });
}

#[test]
fn small_network_has_a_leaf_for_every_node() {
    for_each_layout(|Case { seed, tree, room, .. }, grid, _| {
        if tree.node_count() <= 7 && room.size.width >= 100 && room.least_height >= 14 {
            assert_eq!(grid.piles().count(), 0, "seed {seed}");
        }
    });
}
