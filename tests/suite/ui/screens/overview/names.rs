//! When a peer is called by its name alone, and where its ID stays.

use kadscope_engine::{
    dht::{PROTOCOL, StoredProvider, agent::with_name},
    event::{CrawlPlan, NodeIndex, VisitedPeer},
};

use super::*;

fn agent(name: &str) -> String {
    with_name("kadscope/0.1.0", Some(name))
}

fn join(world: &mut World, seconds: f64, number: u16, name: &str) {
    let address = multiaddr(&format!("/ip4/10.0.0.{number}/tcp/4001"));
    world.join(seconds, id(number), address, &agent(name), &[PROTOCOL]);
}

/// Returns alice's node after peers with these names have joined. The first has sent a request, and provides a key.
fn with_names(names: &[&str]) -> World {
    let mut world = World::real(true);
    world.apply(0.0, Event::Named { name: "alice".to_owned() });
    for (number, name) in (1..).zip(names) {
        join(&mut world, 70.0, number, name);
    }
    let provider = StoredProvider { key: Key::new("film"), peer: id(1), expires_in: None, how: None, from: None };
    world.apply(80.0, NodeEvent::ProviderAdded(Box::new(provider)));
    world.receive(80.0, RpcKind::AddProvider, id(1), Key::new("film"), Some(Reply::Stored));
    world
}

pub(crate) fn worlds() -> Vec<(&'static str, World)> {
    let mut world = with_names(&["my laptop", "bob", "a|ice", "bartholomewsmith"]);
    world.fill_routing_table(80.0, (1..=4).map(|number| Entry { peer: id(number), connected: true }));
    vec![("names", world)]
}

/// Returns what the Records pane calls the first peer.
fn label(world: &World) -> String {
    let screen = world.clone().with_pane(Pane::Records).screen(160, 10);
    let (_, rest) = screen.split_once("provided by ").expect("the record has a row");
    rest.split("  ").next().unwrap_or_default().to_owned()
}

fn with_id(name: &str) -> String {
    format!("{} ({name})", short_id(&id(1)))
}

#[test]
fn name_stands_alone_in_the_panes_and_sentences() {
    let mut world = with_names(&["carol"]);
    world.start_query(80.0, 1, Kind::Providers, "film");
    world.send(80.0, 1, RpcKind::GetProviders, id(1), ASKED);
    world.send(80.0, 1, RpcKind::GetProviders, id(1), answered(Vec::new()));
    world.apply(80.0, NodeEvent::ProviderFound { query: QueryId(1), peer: id(1) });
    world.finish_query(80.0, 1, 1, 0);

    let frame = world.draw(120, 30, &Theme::color());
    let peer = short_id(&id(1));
    for pane in [Pane::Buckets, Pane::Queries, Pane::Records] {
        let text = frame.pane_text(pane);
        assert_shows(&text, " carol ");
        assert_hides(&text, &peer);
    }
    assert_shows(&frame.text(), "providers film → provided by carol");
    assert_shows(&world.screen(160, 45), "points to carol");
    assert_shows(&frame.text(), "✓ providers film: 1 peer (carol)");

    let tree = world.clone().with_pane(Pane::Nodes).draw(120, 30, &Theme::color());
    assert_shows(&tree.text(), "│ carol provides “film”.");
    assert_eq!(tree.leaf_mark("carol"), "★");
    assert_shows(&tree.pane_text(Pane::Nodes), &peer);

    let printed = world.state.notices.last().expect("the query has a result").kind.message();
    assert_hides(&printed, "carol");
}

#[test]
fn id_stays_where_it_is_looked_up() {
    let world = with_names(&["carol"]);
    let frame = world.draw(160, 48, &Theme::color());
    assert_shows(&frame.text(), &format!("{} (alice)", short_id(&id(0))));
    assert_shows(line_with(&frame.pane_text(Pane::Peers), "carol"), &short_id(&id(1)));
    assert_shows(&frame.pane_text(Pane::Requests), " carol ");

    for view in [
        &world.clone().with_selection(Pane::Peers, Row::Peer(id(1))),
        &world.clone().with_page(Page::Peer(id(1))),
        &world.clone().with_page(Page::Notices),
        &world.clone().with_pane(Pane::Records),
        &world.with_pane(Pane::Requests),
    ] {
        assert_shows(&view.screen(120, 30), &with_id("carol"));
    }
}

#[test]
fn one_word_in_any_script_stands_alone() {
    for name in ["pc-7_b", "Zoë", "Ольга", "東京", "Rene\u{301}", "nina"] {
        assert_eq!(label(&with_names(&[name, "bob"])), name);
    }
}

#[test]
fn name_that_could_be_taken_for_something_else_keeps_its_id() {
    let lookalike_id = |number| short_id(&id(number)).to_uppercase();
    let is_word = |number: &u16| lookalike_id(*number).starts_with(char::is_alphabetic);
    let other = (2..20).find(is_word).expect("some ID starts with a letter");
    let words = ["4 peers", "7up", "nobody", "Provider", "n7", "n1O", "\u{443}ou", "Alice", "b0b", "BOB", "b\u{43e}b"];
    for name in words.into_iter().chain([lookalike_id(other).as_str()]) {
        let mut world = with_names(&[name]);
        join(&mut world, 70.0, other, "bob");
        assert_eq!(label(&world), with_id(name));

        let frame = world.draw(120, 30, &Theme::color());
        assert_hides(&frame.pane_text(Pane::Buckets), &format!("● {name} "));
        assert_hides(&frame.pane_text(Pane::Records), &format!("by {name} "));
    }
    for name in ["\u{443}ou", "4 peers"] {
        let chart = with_names(&[name]).draw(120, 30, &Theme::color()).pane_text(Pane::Queries);
        assert_hides(&chart, &format!(" {name} "));
        let tree = with_names(&[name]).with_pane(Pane::Queries);
        assert_eq!(tree.draw(100, 30, &Theme::color()).find_all(&format!("   ({name})   ")).len(), 1);
    }
}

#[test]
fn crawled_peer_or_guest_can_take_a_name() {
    let mut world = with_names(&["bob"]);
    world.apply(81.0, Event::CrawlStarted(CrawlPlan::default()));
    let visit = |peer| {
        let agent = Some(agent("bob"));
        let protocols = Vec::new();
        let visited =
            VisitedPeer { peer, is_reachable: true, address: None, agent, protocols, table: None, failure: None };
        Event::Crawled(Box::new(visited))
    };
    world.apply(81.0, visit(id(1)));
    assert_eq!(label(&world), "bob");
    world.apply(81.0, visit(id(9)));
    assert_eq!(label(&world), with_id("bob"));

    let mut world = with_names(&["bob"]);
    world.demo.guests.on_connected(NodeIndex::FIRST, id(9), Multiaddr::empty());
    world.demo.guests.on_identified(&id(9), agent("bob"), None, true);
    assert_eq!(label(&world), with_id("bob"));
}

#[test]
fn peer_that_is_gone_yields_its_name() {
    let mut world = with_names(&["bob", "bob"]);
    assert_eq!(label(&world), with_id("bob"));
    world.crash(81.0, id(2));
    assert_eq!(label(&world), "bob");
    world.crash(82.0, id(1));
    assert_eq!(label(&world), "bob", "it was seen last");
    join(&mut world, 85.0, 3, "bob");
    assert_eq!(label(&world), with_id("bob"));
}

#[test]
fn bucket_gives_each_name_its_own_width() {
    let mut world = World::real(true);
    let far: Vec<u16> = (1..20).filter(|number| world.cpl(&id(*number)) == 0).collect();
    join(&mut world, 70.0, far[0], "carol");
    join(&mut world, 70.0, far[1], "dave");
    let buckets = |world: &World| world.draw(80, 24, &Theme::color()).pane_text(Pane::Buckets);
    assert_shows(&buckets(&world), "● carol ● dave");

    join(&mut world, 71.0, far[1], "dave-and-his-dog");
    assert_shows(&buckets(&world), "● carol ● (dav…)");
}

#[test]
fn client_is_told_from_a_server_beside_their_names() {
    let mut world = with_names(&["bob"]);
    world.join(70.0, id(2), multiaddr("/ip4/10.0.0.2/tcp/4001"), &agent("carol"), &[]);
    for width in [80, 90, 100, 120, 200] {
        let peers = world.draw(width, 24, &Theme::color()).pane_text(Pane::Peers);
        assert_shows(line_with(&peers, "carol"), "client");
        assert_hides(line_with(&peers, "bob"), "client");
    }
}
