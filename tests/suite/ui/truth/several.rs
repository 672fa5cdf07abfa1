//! Every row of F6 and every leaf of a viewer with several sources, compared with the nodes.

use kadscope_engine::replay;

use super::{
    super::screens::*,
    network::{Member, Network, Setup},
};
use crate::common::wait::wait_until_async;

const NAMES: [&str; 5] = ["alice", "bob", "carol", "dave", "erin"];

/// What a node has, as the row of F6 and as its leaf must say it.
fn expect(member: &Member, kind: RecordKind, key: &Key) -> (String, &'static [&'static str]) {
    let state = member.live().state;
    let mut records = state
        .records
        .with_key(key)
        .filter(|record| record.identity.provider().is_some() == (kind == RecordKind::Provider));
    match records.next().map(|record| (record.identity.provider(), record.value.clone())) {
        None => ("no copy".to_owned(), &["□", "●"]),
        Some((Some(provider), _)) if provider == member.peer() => ("★ provides it".to_owned(), &["★"]),
        Some((Some(_), _)) => ("■ points to carol".to_owned(), &["■"]),
        Some((None, value)) => (format!(" “{}”", String::from_utf8_lossy(&value.unwrap_or_default())), &["■", "≠"]),
    }
}

/// Returns the first row or leaf that differs from its node.
fn find_difference(network: &Network, world: &World, kind: RecordKind, key: &Key) -> Option<String> {
    let list = world.clone().with_pane(Pane::Nodes).screen(160, 45);
    let chart = world.draw(160, 45, &Theme::color());
    if chart.drawn.figure != view::Figure::Chart || !list.contains("5 of 5 up") {
        return Some(list);
    }
    network.members.iter().find_map(|(name, member)| {
        let row = list
            .lines()
            .find(|line| line.starts_with('│') && line.contains(&short_id(&member.peer())))
            .unwrap_or_default();
        let (words, marks) = expect(member, kind, key);
        let table_size = format!(" {} ", member.live().state.buckets.entry_count());
        let is_true = [name, &words, &table_size].iter().all(|part| row.contains(*part))
            && marks.contains(&chart.leaf_mark(name));
        (!is_true).then(|| format!("{name} has {words}:\n{list}\n{}", chart.text()))
    })
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn rows_and_leaves_say_what_the_nodes_hold() {
    let mut network = Network::start(Setup::Sparse).await;
    for name in NAMES {
        network.play(&format!("join {name}")).await;
    }
    let paths = network.members.values().map(|member| member.recording.clone()).collect();
    let opening = tokio::task::spawn_blocking(|| replay::open_several(paths, true));
    let viewer = opening.await.expect("opening does not panic").expect("the recordings belong together");

    for (step, kind, key) in [
        ("alice: put color blue", RecordKind::Value, "color"),
        ("bob: get color", RecordKind::Value, "color"),
        ("dave: put color green", RecordKind::Value, "color"),
        ("carol: provide film", RecordKind::Provider, "film"),
        ("erin: providers film", RecordKind::Provider, "film"),
    ] {
        network.play(step).await;
        let compare = || {
            let state = State::clone(&viewer.observed.current().borrow());
            let world = World {
                state,
                demo: viewer.demo.borrow().clone(),
                now: viewer.controls.clock()(),
                ..World::real(false)
            };
            let world = world.in_replay();
            if !world.screen(160, 45).contains(&step.replace("color ", "color = ")) {
                return Some(world.screen(160, 45));
            }
            find_difference(&network, &world, kind, &Key::new(key))
        };
        wait_until_async(|| compare().is_none(), || compare().unwrap_or_default()).await;
    }
}
