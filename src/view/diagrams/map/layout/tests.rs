//! Properties of the layout, for random trees in random areas.

use std::collections::HashSet;

use fastrand::Rng;

use super::*;
use crate::view::widgets::names::Label;
use crate::{
    ui::{ClickTarget, Pane, Row},
    view::{
        diagrams::map::tree::{Bracket, Center, Node, Prominence},
        widgets::canvas::to_u16,
    },
};
use kadscope_engine::dht::Position;

const CASE_COUNT: u64 = 600;
const MARKS: [Mark; 5] = [Mark::Holder, Mark::Missing, Mark::Sybil, Mark::Responded, Mark::InTable];
const PROMINENCES: [Prominence; 4] =
    [Prominence::Transient, Prominence::Marked, Prominence::Named, Prominence::Closest];

/// Returns a tree of up to a million nodes. Some are far down the trunk, as attackers would be.
fn random_tree(rng: &mut Rng) -> Tree {
    let centers = [Center::Key("“漢字 key”".to_owned()), Center::ThisNode, Center::Peer("n12345".to_owned())];
    let position = Position::from_preimage(&rng.u64(..).to_be_bytes());
    let mut tree = Tree::new(centers[rng.usize(..centers.len())].clone(), position, rng.usize(1..=20));
    tree.scope = "all nodes".to_owned();
    tree.name_width = rng.usize(4..8);
    tree.own_copy = rng.bool().then_some(Mark::Holder);

    let depth = if rng.bool() { rng.u16(..8) } else { rng.u16(..20) };
    for cpl in 0..=depth {
        let level = tree.level_mut(cpl);
        level.count = rng.usize(..=1 << (depth - cpl));
        if rng.u8(..4) == 0 {
            level
                .tallies
                .insert(if rng.bool() { Mark::Stopped } else { Mark::InTable }, rng.usize(..=level.count.min(900)));
        }
    }
    let mut path = Vec::new();
    for index in 0..rng.u16(..40) {
        let cpl = if rng.u8(..20) == 0 { rng.u16(..200) } else { rng.u16(..=depth) };
        let distance = position.flipped(cpl).flipped(255 - index).distance(&position);
        let node = Node {
            mark: if index == 0 { Mark::ThisNode } else { MARKS[rng.usize(..MARKS.len())] },
            name: Label { id: "n".repeat(tree.name_width), claim: (index % 3 == 1).then(|| "c".repeat(index.into())) },
            prominence: PROMINENCES[rng.usize(..PROMINENCES.len())],
            is_selected: index == 7,
            // The click target tells the tests where the node belongs.
            on_click: Some(ClickTarget::Row(Pane::Buckets, Row::Bucket(cpl), None)),
        };
        tree.level_mut(cpl).count += 1;
        tree.nodes.insert(distance, node);
        path.push(distance);
    }
    path.truncate(rng.usize(..14));
    if tree.is_around_key() {
        tree.path = Some(path);
        let subjects = ["20 closest running", "20 closest"].map(str::to_owned);
        tree.bracket = Some(Bracket { subjects, outcome: Some("all have it".to_owned()), is_warning: false });
    }
    tree
}

fn for_each_layout(check: impl Fn(u64, &Grid, &Figure)) {
    for seed in 0..CASE_COUNT {
        let mut rng = Rng::with_seed(seed);
        let tree = random_tree(&mut rng);
        let limit = if rng.bool() { Size::new(60, 14) } else { Size::new(250, 70) };
        let size = Size::new(rng.u16(MIN_SIZE.width..limit.width), rng.u16(MIN_SIZE.height..limit.height));
        let theme = Theme::color().with_charset(if rng.bool() { Charset::Unicode } else { Charset::Ascii });
        check(seed, &Grid::new(&tree, size, &theme), &arrange(&tree, size, &theme));
    }
}

/// Counts the dots and the single marks of a branch.
fn drawn_count(grid: &Grid, figure: &Figure, index: usize) -> usize {
    let nodes_in = |glyph: char| match glyph {
        '\u{2800}'..='\u{28ff}' => (u32::from(glyph) & 0xff).count_ones() as usize,
        _ => usize::from("@•■□▲●○×".contains(glyph)),
    };
    let rows = grid.fork_y(index) + 1..grid.ground;
    let pieces = figure.pieces.iter().filter(|piece| rows.contains(&piece.y) && grid.columns(index).contains(&piece.x));
    let texts = pieces.map(|piece| piece.line.to_string().replace("(■)", ""));
    let glyphs: String = texts.filter(|text| !text.contains(char::is_numeric)).collect();
    glyphs.chars().map(nodes_in).sum()
}

#[test]
fn nothing_overlaps_or_leaves_the_area() {
    for_each_layout(|seed, grid, figure| {
        let mut cells = HashSet::new();
        for piece in &figure.pieces {
            let end = piece.x + piece.line.width();
            assert!(end <= grid.width, "seed {seed}: {piece:?} is too wide");
            assert!(piece.y < grid.height, "seed {seed}: {piece:?} is too low");
            for x in piece.x..end {
                assert!(cells.insert((x, piece.y)), "seed {seed}: {piece:?} overlaps");
            }
        }
    });
}

#[test]
fn every_node_is_in_the_branch_of_its_shared_prefix() {
    for_each_layout(|seed, grid, figure| {
        for (area, target) in &figure.click_targets {
            let ClickTarget::Row(_, Row::Bucket(cpl), _) = *target else { panic!("seed {seed}: {target:?}") };
            let cpls = &grid.branches[usize::from(area.x) / grid.pitch].cpls;
            assert!(cpls.contains(&cpl.into()), "seed {seed}: level {cpl} is drawn in {cpls:?}");
        }
    });
}

#[test]
fn counts_add_up_and_one_dot_is_one_node() {
    for_each_layout(|seed, grid, figure| {
        let cpls: Vec<usize> = grid.branches.iter().flat_map(|branch| branch.cpls.clone()).collect();
        assert_eq!(cpls, (0..grid.tree.levels.len()).collect::<Vec<_>>(), "seed {seed}");
        let total: usize = grid.branches.iter().map(|branch| branch.count).sum();
        assert_eq!(total, grid.tree.node_count(), "seed {seed}");

        if !matches!(grid.scale, Scale::Bars { .. }) {
            for (index, branch) in grid.branches.iter().enumerate() {
                assert_eq!(drawn_count(grid, figure, index), branch.count, "seed {seed}, branch {index}");
            }
        }
    });
}

/// A mark is wider than a dot, so the piles are compared without marks.
#[test]
fn larger_branch_is_never_drawn_smaller() {
    for_each_layout(|seed, grid, _| {
        let mut tree = grid.tree.clone();
        tree.nodes.clear();
        for level in &mut tree.levels {
            level.tallies.clear();
        }
        let plain = Grid::new(&tree, Size::new(to_u16(grid.width), to_u16(grid.height)), grid.theme);
        let heights = pile::draw_all(&mut Figure::default(), &plain).into_iter().map(|top| plain.ground - top);
        let mut piles: Vec<_> = plain.branches.iter().map(|branch| branch.count).zip(heights).collect();
        piles.sort_unstable();
        assert!(piles.is_sorted_by_key(|(_, height)| height), "seed {seed}: {piles:?}");
    });
}

#[test]
fn marks_never_make_a_branch_lower_than_its_dots_or_its_bar() {
    for_each_layout(|seed, grid, _| {
        for (branch, top) in grid.branches.iter().zip(pile::draw_all(&mut Figure::default(), grid)) {
            let smaller = grid.branches.iter().filter(|other| other.has_pile() && other.count <= branch.count);
            let bar_steps = smaller.map(|other| grid.scale.bar_steps(other.count)).max().unwrap_or(0);
            let rows = grid.scale.dot_rows(branch.count) + bar_steps.div_ceil(scale::STEPS_PER_CELL);
            assert!(grid.ground - top >= rows, "seed {seed}: {:?} needs {rows} rows", branch.cpls);
        }
    });
}

#[test]
fn empty_levels_merge_before_any_others() {
    let mut tree = Tree::new(Center::ThisNode, Position::from_preimage(b"node"), 4);
    for (cpl, count) in [(0, 40), (1, 20), (2, 10), (30, 5)] {
        tree.level_mut(cpl).count = count;
    }
    let cpls: Vec<_> = branches::merge(&tree, 5, 5).into_iter().map(|branch| branch.cpls).collect();
    assert_eq!(cpls, [0..1, 1..2, 2..3, 3..30, 30..31]);
}
