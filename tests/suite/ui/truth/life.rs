//! In a demo, the rows tell of every copy that appears or vanishes, and the leaves say how long each will last.

use std::collections::{BTreeMap, BTreeSet};

use kadscope::view::Figure;
use kadscope_engine::{
    event::{CopyCause, CopyEffect, RecordKind},
    state::{
        demo::NodeRole,
        log::{EntryKind, Round},
        queries::query::Response,
    },
};

use super::{
    super::screens::*,
    checks::{self, Comparison},
    network::{Network, RETRY_INTERVAL, Setup, Truth},
};
use crate::common::wait::Deadline;

/// A snapshot is dated by the moment at which it was requested.
const TIME_TOLERANCE: Duration = Duration::from_secs(1);
const WIDE: Size = (200, 70);

/// The holders of a record, and when their copies expire.
type Copies = BTreeMap<PeerId, Option<Timestamp>>;

/// A demo network, and the record that it follows.
struct Story {
    network: Network,
    kind: RecordKind,
    key: Key,
}

impl Story {
    async fn begin(setup: Setup, line: &str) -> Self {
        let mut network = Network::start(setup).await;
        network.play(&format!("demo: {line}")).await;
        let world = network.members["demo"].live();
        let query = world.ui.followed_query(&world.state).expect("the command has started a query");
        Self { kind: RecordKind::for_query(query.kind), key: query.key.clone(), network }
    }

    fn world(&self) -> World {
        self.network.members["demo"].live()
    }

    fn chart(&self) -> String {
        self.world().draw(WIDE.0, WIDE.1, &Theme::color()).pane_text(Pane::Queries)
    }

    async fn play(&mut self, lines: &[&str]) {
        for line in lines {
            self.network.play(&format!("demo: {line}")).await;
            self.check().await;
        }
    }

    async fn await_row(&mut self, text: &str) {
        self.await_row_while_nodes_change(text).await;
        self.check().await;
    }

    /// A node that stops cannot be asked for its store.
    async fn await_row_while_nodes_change(&self, text: &str) {
        let deadline = Deadline::start();
        while !self.chart().contains(text) {
            deadline.check(|| format!("no row says {text:?}:\n{}", self.chart()));
            tokio::time::sleep(RETRY_INTERVAL).await;
        }
    }

    async fn check(&mut self) {
        let deadline = Deadline::start();
        while let Err(difference) = Box::pin(self.compare()).await {
            deadline.check(|| format!("{difference}\n{}", self.chart()));
            tokio::time::sleep(RETRY_INTERVAL).await;
        }
    }

    async fn compare(&mut self) -> Comparison {
        let truth = self.network.truth().await;
        let live = self.world();
        let replay = self.network.members["demo"].replayed().ok_or("the recording is empty")?;
        let stored = self.stored(&truth, &live);
        checks::compare("the replay's rounds", &rounds(&replay), &rounds(&live))?;
        checks::compare("the holders by the rows", &told(&live), &stored.keys().copied().collect())?;

        for world in [&live, &replay] {
            let copies = world.demo.copies(self.kind, &self.key);
            let shown: Copies =
                copies.iter().map(|(id, copy)| (world.demo.nodes[id.node].peer, copy.expires_at)).collect();
            let is_near = |pair: (&Option<Timestamp>, &Option<Timestamp>)| match pair {
                (Some(first), Some(second)) => first.since(*second).max(second.since(*first)) <= TIME_TOLERANCE,
                (first, second) => first == second,
            };
            if !shown.keys().eq(stored.keys()) || !shown.values().zip(stored.values()).all(is_near) {
                return Err(format!("the leaves have {shown:?}, but the stores have {stored:?}"));
            }
        }
        Ok(())
    }

    fn stored(&self, truth: &Truth, world: &World) -> Copies {
        let mut copies = Copies::new();
        for (node, state) in truth.iter().filter(|(node, _)| is_honest(world, node)) {
            let mut records = state.records.with_key(&self.key);
            let record = records.find(|record| record.expires_at.is_none_or(|expiry| expiry > world.now));
            copies.extend(record.map(|record| (*node, record.expires_at)));
        }
        copies
    }
}

/// Returns the holders for a reader who has followed all rows.
fn told(world: &World) -> BTreeSet<PeerId> {
    let mut holders = BTreeSet::new();
    for group in Vec::from_iter(world.state.log_groups()).iter().rev() {
        if group.query.is_some_and(|query| query.kind.stores() && query.is_from_command()) {
            let sent = group.requests().filter(|(_, request)| matches!(request.response, Response::Store(_)));
            holders.extend(sent.map(|(_, request)| request.to).filter(|node| is_honest(world, node)));
            holders.insert(group.node());
        }
        for entry in &group.entries {
            let EntryKind::Round(round) = &entry.kind else { continue };
            for copy in &round.copies {
                if copy.effect == CopyEffect::Gone {
                    holders.remove(&copy.peer);
                } else {
                    holders.insert(copy.peer);
                }
            }
        }
    }
    holders
}

fn is_honest(world: &World, node: &PeerId) -> bool {
    world.demo.index_of(node).is_some_and(|index| world.demo.nodes[index].role == NodeRole::Honest)
}

fn rounds(world: &World) -> Vec<Round> {
    world.state.log.rounds_since(Timestamp::default()).cloned().collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn closest_running_holder_hands_a_value_to_a_newcomer() {
    let mut story = Story::begin(Setup::DemoWithIds, "put 8 hello").await;
    story.play(&["kill 10", "spawn --peer n4 n9"]).await;
    story.await_row("n11 handed 1000 to n9").await;

    let chart = story.chart();
    for row in ["n10 stopped, with its copy", "n9 joined, as one of the 2 closest", "n9 got a copy", "distance"] {
        assert_shows(&chart, row);
    }
    for repeated in ["n9 started", "Stored on", "expires in"] {
        assert_hides(&chart, repeated);
    }
    assert_eq!(chart.matches("n10 stopped").count(), 1, "{chart}");

    story.play(&["spawn --peer n4 n2", "be 9", "remove 8"]).await;
    story.await_row("you removed your copy").await;
    assert_hides(&story.chart(), "to n2");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn paused_newcomer_joins_only_with_its_bootstrap() {
    let mut story = Story::begin(Setup::DemoWithIds, "put 8 hello").await;
    story.play(&["spawn --paused --peer n4 n9", "be 9"]).await;
    assert_eq!(rounds(&story.world()), []);

    story.play(&["bootstrap"]).await;
    story.await_row("n10 handed 1000 to you").await;
    assert_shows(&story.chart(), "you joined, as one of the 2 closest");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn value_is_republished_until_its_publisher_stops_and_then_expires() {
    let mut story = Story::begin(Setup::BriefDemo { has_ids: true }, "put 8 hello").await;
    story.play(&["spawn --peer n4 n9", "be 10"]).await;
    story.await_row("n1 republished 1000").await;
    story.await_row("n11's copy expired").await;

    let chart = story.chart();
    assert_shows(&chart, "you renewed it");
    assert_hides(&chart, "n1 stored");
    let times = line_with(&chart, "expires in");
    assert_eq!((times.matches("0:").count(), times.matches("never").count()), (2, 1), "{chart}");

    story.play(&["kill 1"]).await;
    story.await_row("n1, the publisher, stopped").await;
    story.await_row("is not stored on any demo node").await;
    let rounds = rounds(&story.world());
    assert!(
        rounds.iter().flat_map(|round| &round.copies).all(|copy| copy.effect != CopyEffect::Shortened),
        "{rounds:?}"
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn provider_records_have_a_story_too() {
    let mut story = Story::begin(Setup::BriefDemo { has_ids: true }, "provide 8").await;
    story.await_row("n11 renewed it").await;
    story.await_row("n10 renewed it").await;
    assert_shows(&story.chart(), "you announced 1000 again");
    let first = rounds(&story.world()).pop().expect("the record has been announced again");
    assert_eq!((first.cause, first.copies.len()), (CopyCause::Republish, 2));
    assert!(first.is_routine(), "{first:?}");

    story.play(&["kill 10"]).await;
    story.await_row("n10 stopped, with its record").await;
    story.play(&["unprovide 8"]).await;
    story.await_row("expired").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn rows_stay_true_in_a_partition_and_among_attackers() {
    let mut story = Story::begin(Setup::BriefDemo { has_ids: false }, "put color blue").await;
    story.play(&["partition closest:1"]).await;
    story.await_row("expired").await;
    story.play(&["heal", "sybils color 2", "liars 50", "liars 0"]).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn rows_stay_true_under_churn() {
    let mut story = Story::begin(Setup::BriefDemo { has_ids: false }, "put color blue").await;
    story.network.play("demo: churn 60").await;
    story.await_row_while_nodes_change("stopped, with").await;
    story.play(&["churn 0"]).await;
    assert!(rounds(&story.world()).iter().any(|round| round.cause == CopyCause::Stop));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn stopped_node_keeps_its_leaf_only_while_a_row_is_about_it() {
    let mut story = Story::begin(Setup::DemoWithIds, "put 8 hello").await;
    story.play(&["kill 7"]).await;
    let has_leaf = |story: &Story| line_with(&story.chart(), "@ you").contains("n7");
    assert!(has_leaf(&story), "{}", story.chart());

    for line in ["partition n4", "heal"].repeat(20) {
        story.network.play(&format!("demo: {line}")).await;
    }
    assert!(!has_leaf(&story), "{}", story.chart());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn caption_gets_the_chart_where_it_fits_below_the_longest_one() {
    let story = Story::begin(Setup::DemoWithIds, "put 8 hello").await;
    let slide = ["# Look.", "#! show chart", "#! show xor", "#! slide"];
    let has_chart = |lines: &[&str], (width, height): Size| {
        story.world().at_prompt().with_script(lines).drawn(width, height).figure == Figure::Chart
    };
    assert!(has_chart(&slide, (120, 30)));
    assert_shows(&story.world().at_prompt().with_script(&slide).screen(120, 30), "1011");
    assert_shows(&story.world().at_prompt().with_script(&slide).screen(80, 20), "XOR distance");
    assert!(!has_chart(&["# Look.", "#! slide"], (120, 30)));
    assert!(!has_chart(&["#! show chart", "quiz holders How many?"], (120, 30)));

    let long_caption = format!("# {}", "Look closely. ".repeat(100));
    assert!(has_chart(&slide, (80, 24)));
    for later in [&[long_caption.as_str(), "#! show chart", "#! slide"][..], &["spawn 100000"]] {
        assert!(!has_chart(&[&slide[..], later].concat(), (80, 24)), "{later:?}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn stopped_node_with_arrows_keeps_a_lifeline_among_more_than_eight() {
    let mut story = Story::begin(Setup::DemoWithIds, "put 8 hello").await;
    story.play(&["kill 10", "kill 11", "spawn n2", "spawn n3"]).await;

    let chart = story.chart();
    for row in ["n10 stored it", "n11 stored it"] {
        assert_shows(line_with(&chart, row), "▶■");
    }
}
