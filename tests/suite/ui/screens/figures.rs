//! Which figure the Queries pane has, by scene and window.

use kadscope::view::{Figure, LessonFigure, choose_figure};

use super::{panes::demo_network_with_k, small_network::with_peers, *};

const SIZES: [Size; 5] = [(60, 15), (147, 15), (80, 24), (120, 30), (160, 45)];

fn after_get(mut world: World) -> World {
    world.start_query(80.0, 1, Kind::Get, "color");
    world
}

#[test]
fn scene_and_window_decide_the_figure() {
    use Figure::{Absent, Chart, Idle, Lesson, Lookup, Selection, Table, Timeline};

    let demo = || after_get(demo_network_with_k(200, 4));
    let mut of_2000 = demo_network_with_k(200, 4);
    of_2000.grow_demo_network(2_000);
    let rows: Vec<(&str, World, [Figure; SIZES.len()])> = vec![
        ("a demo before its first query", demo_network_with_k(200, 4), [Absent, Idle, Idle, Idle, Idle]),
        ("a demo", demo(), [Absent, Lookup, Chart, Chart, Chart]),
        ("a demo of 2,000", after_get(of_2000), [Absent, Lookup, Lookup, Chart, Chart]),
        ("a demo with k = 8", after_get(demo_network_with_k(200, 8)), [Absent, Lookup, Lookup, Chart, Chart]),
        ("a demo with k = 20", after_get(demo_network_with_k(200, 20)), [Absent, Lookup, Lookup, Lookup, Lookup]),
        ("two nodes", after_get(with_peers(1)), [Absent, Chart, Chart, Chart, Chart]),
        ("five nodes", after_get(with_peers(4)), [Absent, Lookup, Chart, Chart, Chart]),
        ("eight nodes", after_get(with_peers(7)), [Absent, Lookup, Lookup, Chart, Chart]),
        ("F4", demo().with_pane(Pane::Queries), [Lookup; _]),
        ("F6", demo().with_pane(Pane::Nodes), [Absent; _]),
        (
            "a peer",
            demo().with_selection(Pane::Peers, Row::Peer(id(1))),
            [Absent, Selection, Selection, Selection, Selection],
        ),
        ("the table", demo().with_lookup_view(LookupView::QueryTable), [Absent, Table, Table, Table, Table]),
        (
            "the timeline",
            demo().with_lookup_view(LookupView::Timeline),
            [Absent, Timeline, Timeline, Timeline, Timeline],
        ),
        ("a lesson", demo().with_script(&["# A caption", "#! show xor", "#! slide"]), [Lesson(LessonFigure::Xor); _]),
    ];

    let theme = Theme::color();
    let choose = |world: &World| SIZES.map(|size| choose_figure(&world.scene(&theme), size.into()));
    let found: Vec<_> = rows.iter().map(|(name, world, _)| (*name, choose(world))).collect();
    let expected: Vec<_> = rows.iter().map(|(name, _, figures)| (*name, *figures)).collect();
    assert_eq!(found, expected);
}
