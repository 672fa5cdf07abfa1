//! How the main screen divides the window among its panes.

use super::{panes::lan, *};

fn has_blank_line(pane_text: &str) -> bool {
    let lines: Vec<&str> = pane_text.lines().collect();
    lines[1..lines.len() - 1].iter().any(|line| line.trim_matches(['│', ' ']).is_empty())
}

fn hides_rows(pane_text: &str) -> bool {
    pane_text.lines().last().is_some_and(|border| border.contains(" more"))
}

#[test]
fn three_lan_peers_and_their_buckets_are_visible() {
    // These peers are in three different buckets.
    let numbers = [1, 15, 22];
    let world = lan(numbers);
    for (width, height) in [(80, 24), (120, 36)] {
        let frame = world.draw(width, height, &Theme::color());
        let peers = frame.pane_text(Pane::Peers);
        let buckets = frame.pane_text(Pane::Buckets);
        for number in numbers {
            assert_shows(line_with(&peers, &short_id(&id(number))), &format!("192.168.1.{}", 10 + number));

            let bucket = line_with(&buckets, &format!("#{} ", world.cpl(&id(number))));
            assert_shows(bucket, "●");
            assert_shows(bucket, " 1/20");
        }
    }
}

#[test]
fn single_peer_in_high_bucket_is_visible() {
    let mut world = lonely();
    let peer =
        std::iter::repeat_with(PeerId::random).find(|peer| world.cpl(peer) >= 12).expect("the search is endless");
    world.apply(
        10.0,
        NodeEvent::Connected { peer, direction: Direction::Out, address: multiaddr("/ip4/192.168.1.9/tcp/4001") },
    );
    world.fill_routing_table(10.0, [Entry { peer, connected: true }]);

    for (width, height) in [(80, 20), (80, 24), (120, 36)] {
        let buckets = world.draw(width, height, &Theme::color()).pane_text(Pane::Buckets);
        let bucket = line_with(&buckets, &format!("#{} ", world.cpl(&peer)));
        assert_shows(bucket, "●");
        assert_shows(bucket, " 1/20");
    }
}

#[test]
fn no_left_pane_hides_rows_while_the_other_has_blank_lines() {
    let lans = [&[22][..], &[1, 15, 22], &[1, 2, 3, 4, 5, 6, 7, 8]].into_iter().map(|peers| lan(peers.iter().copied()));
    for world in lans.chain([30, 200].map(demo_network)) {
        for (width, height) in (20..=26).map(|height| (80, height)).chain([(100, 30), (120, 36), (160, 48)]) {
            let frame = world.draw(width, height, &Theme::color());
            let peers = frame.pane_text(Pane::Peers);
            let buckets = frame.pane_text(Pane::Buckets);
            if hides_rows(&peers) {
                assert!(!has_blank_line(&buckets), "{}", frame.text());
            }
            if hides_rows(&buckets) {
                assert!(!has_blank_line(&peers), "{}", frame.text());
            }
        }
    }
}

#[test]
fn starting_a_query_moves_no_border() {
    let pane_areas = |world: &World, width, height| {
        let frame = world.draw(width, height, &Theme::color());
        [Pane::Peers, Pane::Buckets, Pane::Queries].map(|pane| frame.pane_area(pane))
    };
    let idle = demo_network(simulation::NODE_COUNT);
    let running = lookups::running().at_prompt();
    let finished = lookups::not_found().at_prompt();

    for (width, height) in WINDOW_SIZES {
        assert_eq!(pane_areas(&running, width, height), pane_areas(&idle, width, height), "{width}x{height}");
        assert_eq!(pane_areas(&finished, width, height), pane_areas(&idle, width, height), "{width}x{height}");
    }
}

#[test]
fn only_focused_frame_has_heavy_border_without_color() {
    let heavy_titles = |focus: Focus, world: World| -> Vec<String> {
        let screen = world.with_focus(focus).draw(160, 48, &Theme::plain()).text();
        let borders = screen.lines().flat_map(|line| line.split('┏').skip(1));
        borders.map(|border| border.split(['·', '━']).next().unwrap_or_default().trim().to_owned()).collect()
    };
    let log = || busy().with_page(Page::Notices);

    for world in [busy(), log()] {
        assert_eq!(heavy_titles(Focus::Prompt, world.clone()), ["Command"]);
        assert_eq!(heavy_titles(Focus::Search, world), ["Command"], "a search is typed in the command line");
    }
    assert_eq!(heavy_titles(Focus::Pane, busy()), ["F2 Peers"]);
    assert_eq!(heavy_titles(Focus::Pane, busy().with_pane(Pane::Buckets)), ["F3 Routing table"]);
    assert_eq!(heavy_titles(Focus::Pane, busy().with_pane(Pane::Queries)), ["F4 Queries"]);
    assert_eq!(heavy_titles(Focus::Filter, busy()), ["F2 Peers"], "a filter applies to the rows of its pane");
    assert_eq!(heavy_titles(Focus::Pane, log()), ["F5 Log"]);
}

#[test]
fn last_row_of_routing_table_is_never_cut() {
    let world = busy();
    for width in (80..=150).step_by(3) {
        let buckets = world.draw(width, 30, &Theme::color()).pane_text(Pane::Buckets);
        assert_shows(&buckets, "1101 1… @ you");
    }
}
