//! Measures the time and memory needed to crawl a whole demo network, and the effect of a crawl on concurrent lookups.
//! Crawls run with and without `--tables`, first on a healthy network and then with 30% of the nodes stopped.
//!
//! `cargo bench --bench crawl` uses 1,000 nodes. Pass other sizes as arguments: `cargo bench --bench crawl -- 10000`.

#![expect(clippy::print_stdout, reason = "benchmarks print their results")]

#[path = "../tests/suite"]
mod suite {
    pub(crate) mod common;
}

use std::{
    env,
    time::{Duration, Instant},
};

use kadscope::{
    ui::{
        ClickTarget, Page, Pane, Ui,
        action::{Action, AppAction},
    },
    view::{Theme, draw, scene::Scene},
};
use kadscope_engine::{
    demo,
    dht::PeerId,
    event::{CrawlSummary, Event},
    node,
    state::crawl::census::Census,
};
use libp2p::identity::Keypair;
use ratatui::{Terminal, backend::TestBackend};
use suite::common::{NodeHarness, memory::resident_memory_kb};

/// The number of frames over which the drawing time is averaged.
const FRAME_COUNT: u32 = 20;
/// The number of lookups from which the median time is taken.
const LOOKUP_COUNT: usize = 40;

#[tokio::main]
async fn main() {
    let mut sizes: Vec<usize> = env::args().skip(1).filter_map(|argument| argument.parse().ok()).collect();
    if sizes.is_empty() {
        sizes = vec![1_000];
    }

    for node_count in sizes {
        measure(node_count).await;
    }
}

async fn measure(node_count: usize) {
    let node_config = node::Config::new(Keypair::generate_ed25519());
    let mut network = NodeHarness::start_demo_with_config(demo::Config::new(node_count, 7, node_config)).await;
    println!("{node_count} nodes");

    // This crawl is not measured, because it opens the first connections.
    run_crawl(&mut network, "crawl").await;

    measure_healthy_crawls(&mut network).await;
    measure_views(&network);
    measure_lookups_during_crawl(&mut network).await;
    measure_crawls_with_dead_nodes(&mut network, node_count * 3 / 10).await;
}

async fn measure_healthy_crawls(network: &mut NodeHarness) {
    let memory_before = resident_memory_kb();
    let table_before = routing_table(network);

    print_summary("crawl", &run_crawl(network, "crawl").await);
    print_summary("crawl --tables", &run_crawl(network, "crawl --tables").await);

    println!("  {:<34} {} MB more", "two crawls are kept", resident_memory_kb().saturating_sub(memory_before) / 1024);
    println!("  {:<34} {}", "our table is as it was", table_before == routing_table(network));
}

fn measure_views(network: &NodeHarness) {
    let demo = network.demo.borrow().clone();
    let after = |mut ui: Ui, actions: &[Action]| {
        for action in actions {
            ui.update(action.clone(), &network.state, &demo, network.now());
        }
        ui
    };

    // The crawl is the third view of the pane, after the map and the list of demo nodes.
    let list =
        after(Ui::default(), &[Action::Click(ClickTarget::Pane(Pane::Nodes)), Action::NextView, Action::NextView]);
    let filtered = after(list.clone(), &[Action::Filter, Action::Paste("nobody".to_owned()), Action::Submit]);
    let census = after(list.clone(), &[AppAction::OpenPage(Page::Census).into()]);
    measure_frames("a frame of the list", network, &list);
    measure_frames("the same, filtered", network, &filtered);
    measure_frames("a frame of the census", network, &census);
}

async fn measure_lookups_during_crawl(network: &mut NodeHarness) {
    let idle_time = median_lookup_time(network).await;

    network.submit("crawl --tables").await;
    network.wait_for_event(|event| matches!(event, Event::CrawlStarted(_))).await;
    let busy_time = median_lookup_time(network).await;
    let is_still_crawling = network.state.crawls.is_running();
    if is_still_crawling {
        network.wait_for_event(|event| matches!(event, Event::CommandFinished { .. })).await;
    }

    let overlap = if is_still_crawling { "to its end" } else { "which ended before them" };
    println!("  {:<34} {idle_time:?}", "a lookup of ours, at rest");
    println!("  {:<34} {busy_time:?}", format!("during a crawl, {overlap}"));
}

async fn measure_crawls_with_dead_nodes(network: &mut NodeHarness, dead_count: usize) {
    network.run(&format!("kill random:{dead_count}")).await;
    print_summary(&format!("crawl, {dead_count} dead"), &run_crawl(network, "crawl").await);
    print_summary(&format!("crawl --tables, {dead_count} dead"), &run_crawl(network, "crawl --tables").await);

    let crawl = network.state.crawls.latest.as_ref().expect("a crawl has run");
    for (failure, count) in Census::from_crawl(crawl, &network.state.position).failures {
        println!("  {failure:<34} {count}");
    }
}

fn print_summary(label: &str, summary: &CrawlSummary) {
    let counts = summary.counts;
    println!(
        "  {label:<34} {:>6.2} s: {} known, {} reached, {} answered, {} requests",
        summary.elapsed.as_secs_f64(),
        counts.discovered,
        counts.reachable,
        summary.answered,
        counts.requests
    );
}

/// Prints the average time it takes to draw a frame.
fn measure_frames(label: &str, network: &NodeHarness, ui: &Ui) {
    let mut terminal = Terminal::new(TestBackend::new(160, 48)).expect("a test backend cannot fail");
    let demo = network.demo.borrow().clone();

    let start = Instant::now();
    for _ in 0..FRAME_COUNT {
        let theme = Theme::color();
        let scene = Scene::new(&network.state, &demo, ui, &theme, network.now());
        terminal.draw(|frame| _ = draw(frame, &scene)).expect("a test backend cannot fail");
    }
    println!("  {label:<34} {:?}", start.elapsed() / FRAME_COUNT);
}

async fn run_crawl(network: &mut NodeHarness, line: &str) -> CrawlSummary {
    network.run(line).await;
    network.events.clear();
    let (_, summary) =
        network.state.crawls.latest_finished().and_then(|crawl| crawl.finished).expect("the crawl has finished");
    summary
}

/// Looks up unused keys one after another, and returns the median time.
async fn median_lookup_time(network: &mut NodeHarness) -> Duration {
    let mut times = Vec::new();
    for index in 0..LOOKUP_COUNT {
        let start = Instant::now();
        network.run(&format!("closest key{index}")).await;
        times.push(start.elapsed());
    }
    times.sort_unstable();
    times[LOOKUP_COUNT / 2]
}

fn routing_table(network: &NodeHarness) -> Vec<PeerId> {
    network.state.buckets.iter().flat_map(|bucket| &bucket.entries).map(|entry| entry.peer).collect()
}
