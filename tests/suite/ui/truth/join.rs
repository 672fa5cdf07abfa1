//! The chart of a join.

use kadscope::view::Figure;

use super::{
    super::screens::*,
    network::{Network, Setup},
};

fn chart(network: &Network, (width, height): Size) -> String {
    let frame = network.members["demo"].live().draw(width, height, &Theme::color());
    assert_eq!(frame.drawn.figure, Figure::Join, "{}", frame.text());
    assert_hides(&frame.text(), "◆");
    frame.pane_text(Pane::Queries)
}

/// Returns each number that stands before the word "request".
fn request_counts(chart: &str) -> Vec<usize> {
    let words: Vec<&str> = chart.split_whitespace().collect();
    words
        .array_windows()
        .filter(|[_, noun]| noun.starts_with("request"))
        .filter_map(|[count, _]| count.parse().ok())
        .collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn rows_of_a_join_add_up_and_stay_as_they_were() {
    let mut network = Network::start(Setup::DemoWithIds).await;
    for step in ["demo: spawn --paused --peer n4 n9", "demo: be 9", "demo: bootstrap"] {
        network.play(step).await;
    }

    let wide = chart(&network, (200, 55));
    let counts = request_counts(&wide);
    assert_eq!(counts[0], counts[1..].iter().sum::<usize>(), "{wide}");

    for size in [(80, 30), (120, 30)] {
        assert_shows(&chart(&network, size), "Joined: 6 peers in your table");
        assert_shows(&chart(&network, size), " #0 ●◀");
    }

    let before = chart(&network, (160, 45));
    network.play("demo: forget 4").await;
    assert_eq!(chart(&network, (160, 45)), before);
}
