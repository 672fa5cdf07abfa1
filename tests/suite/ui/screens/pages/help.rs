//! The page of `help COMMAND`, and the explanations that `?` opens.

use kadscope_engine::command::COMMANDS;

use super::{scripts::showing_figure, *};

/// Removes borders and white space, so that a text can be found wherever it wraps.
fn without_layout(text: &str) -> String {
    text.replace(|character: char| character.is_whitespace() || character == '│', "")
}

#[test]
fn help_on_a_command_shows_its_usage_example_options_and_aliases() {
    for spec in COMMANDS {
        let screen = lonely().with_typed(&format!("help {}", spec.name)).after(Action::Submit).screen(80, 48);
        assert_shows(&screen, &format!("Help on {}", spec.name));

        let mut expected = vec![spec.usage(), format!("example {}", spec.example)];
        expected.extend(spec.options.iter().map(|option| format!("{} {}", option.name, option.about)));
        if !spec.aliases.is_empty() {
            expected.push(format!("aliases {}", spec.aliases.join(", ")));
        }
        for text in expected {
            assert!(without_layout(&screen).contains(&without_layout(&text)), "{text:?} is missing:\n{screen}");
        }
    }
}

#[test]
fn help_on_a_command_for_demo_nodes_explains_their_selectors() {
    for command in ["be", "spawn", "kill", "restart", "partition"] {
        assert_shows(&lonely().with_typed(&format!("help {command}")).after(Action::Submit).screen(80, 48), "far:1");
    }
}

#[test]
fn question_mark_explains_what_is_shown() {
    let lookup_as = |view: LookupView| lookups::scored().with_pane(Pane::Queries).with_lookup_view(view);
    let copies = Page::Copies { key: Key::new("greeting"), kind: RecordKind::Value };
    let cases = vec![
        (lookups::scored(), "a lookup", "Each row is a peer, and down"),
        (lookup_as(LookupView::Timeline), "a timeline", "Each row is a peer, as in"),
        (lookup_as(LookupView::QueryTable), "the queries", "Running queries come first"),
        (lonely(), "the queries", "Running queries come first"),
        (demo_network(200), "the tree of your buckets", "The trunk spells your hash"),
        (panes::lan(1..=3).with_zoomed(Pane::Buckets), "the tree of your buckets", "The tree has only the peers"),
        (lookups::scored().with_pane(Pane::Nodes), "the tree of a key", "The trunk spells the key's"),
        (busy().with_pane(Pane::Peers), "the peers", "These are the peers"),
        (busy().with_pane(Pane::Buckets), "the routing table", "Each row is a bucket"),
        (busy().with_pane(Pane::Records), "the records", "your node's own store"),
        (busy().with_pane(Pane::Requests), "the requests", "The graph has incoming"),
        (busy().with_page(Page::RoutingTable(id(1))), "a peer's table", "This table is pieced"),
        (busy().with_page(copies), "the copies", "Each of the peers closest"),
        (crawl::crawled_twice().with_page(Page::Census), "a crawl", "A crawl reads the routing"),
        (showing_figure("keyspace"), "the tree of a key", "The trunk spells the key's"),
        (showing_figure("bucket:0"), "the routing table", "Each row is a bucket"),
        (showing_figure("copies"), "the copies", "Each row is a node that has"),
        (showing_figure("hops"), "the hops", "Each row has the closest"),
    ];
    for (world, subject, opening) in cases {
        let screen = world.after(Action::Explain).screen(120, 36);
        assert_shows(&screen, &format!("Reading {subject}"));
        assert_shows(&screen, opening);
    }
}

#[test]
fn explanation_ends_above_the_command_pane() {
    for (width, height) in [(80, 24), (120, 30)] {
        assert_shows(&demo_network(200).after(Action::Explain).screen(width, height), "╭ Command");
    }
}

#[test]
fn help_on_iterative_and_recursive_explains_referrals() {
    for word in ["iterative", "recursive"] {
        let screen = lonely().with_typed(&format!("help {word}")).after(Action::Submit).screen(200, 55);
        assert_shows(&screen, "Lookups are iterative, not recursive");
    }
}
