//! Reads a chart with piles as a user would, and compares what it says with the query.

use proptest::prelude::*;
use regex_automata::meta::Regex;

use super::{
    super::{
        panes::demo_network_with_k,
        simulation::{NODE_COUNT, Simulation},
        *,
    },
    has_chart,
};
use crate::ui::seeded_config;

/// One row with an arrow.
struct Request {
    name: String,
    /// The column of the recipient's lifeline.
    head: usize,
    is_heavy: bool,
    line: String,
}

fn pattern(source: &str) -> Regex {
    Regex::new(source).expect("the pattern is valid")
}

fn read_requests(lines: &[&str]) -> Vec<Request> {
    let name = pattern("n[0-9]+");
    let read = |line: &&str| {
        let column = |glyph: char| line.chars().position(|other| other == glyph);
        let head = column('▶').map(|x| x + 1).or_else(|| column('◀').map(|x| x - 1))?;
        let name = line[name.find(*line).expect("an arrow has a name").range()].to_owned();
        Some(Request { name, head, is_heavy: line.contains('━'), line: (*line).to_owned() })
    };
    lines.iter().filter_map(read).collect()
}

/// Returns the number that the ruler has for a column, as in `6` or `4+`.
fn read_ruler(ruler: &str, column: usize) -> Option<String> {
    let to_column = |offset: usize| ruler[..offset].chars().count();
    let ticks = pattern("─+ [0-9+]+ ─+|[0-9+]+");
    let mut ticks = ticks.find_iter(ruler);
    let tick = ticks.find(|tick| (to_column(tick.start())..to_column(tick.end())).contains(&column))?;
    Some(ruler[tick.range()].trim_matches(['─', ' ']).to_owned())
}

/// Adds up the numbers that stand before some words.
fn sum_of_numbers(text: &str, words: &str) -> usize {
    let number = |phrase: &str| phrase.split(' ').next()?.parse::<usize>().ok();
    pattern(&format!("[0-9]+ {words}")).find_iter(text).filter_map(|found| number(&text[found.range()])).sum()
}

fn simulate(k: usize, key: &str, has_failures: bool) -> Simulation {
    let mut simulation = Simulation::start(demo_network_with_k(NODE_COUNT, k), Kind::Put, Key::new(key), 4);
    if has_failures {
        simulation.is_dead = |number| number % 5 == 0;
    }
    simulation.run_to_end();
    simulation.store(&simulation.closest_peers(), None);
    simulation.finish();
    simulation
}

proptest! {
    #![proptest_config(seeded_config(96))]

    #[test]
    fn chain_is_unbroken_and_ruler_and_counts_are_right(
        k in 2_usize..=8,
        key in "[a-z]{1,8}",
        has_failures: bool,
        width in prop_oneof![Just(80_u16), 80_u16..200],
        height in prop_oneof![Just(24_u16), 24_u16..55],
    ) {
        let simulation = simulate(k, &key, has_failures);
        let world = &simulation.world;
        prop_assume!(has_chart(world, width, height));
        let chart = world.draw(width, height, &Theme::color()).pane_text(Pane::Queries);
        let lines: Vec<&str> = chart.lines().collect();
        let Some(ruler) = lines.iter().position(|line| line.contains("bits") && !line.contains("→")) else {
            return Err(TestCaseError::reject("all nodes are leaves"));
        };
        let rows = &lines[ruler + 1..lines.len() - 1];
        let requests = read_requests(rows);

        let chain: Vec<&Request> = requests.iter().filter(|request| request.is_heavy).collect();
        for [link, next] in chain.array_windows() {
            prop_assert!(pattern(&format!("(suggested|led to|→) {} ", next.name)).is_match(&link.line), "{}", chart);
        }
        let lookup = simulation.query().lookup().expect("a put has a lookup");
        if lookup.hop_count() > 1 {
            let closest = lookup.closest_responders().next().expect("a peer has responded");
            prop_assert_eq!(chain.len(), usize::from(closest.depth) + 1, "{}", chart);
            prop_assert_eq!(&chain[chain.len() - 1].name, &world.name(&closest.id), "{}", chart);
            prop_assert!(chart.contains(&format!("━ path to {} ", world.name(&closest.id))), "{}", chart);
        }

        for request in &requests {
            let peer = id(request.name[1..].parse().expect("a demo name has a number"));
            let matched = Position::from_peer(&peer).common_prefix(&simulation.key.position());
            let number = read_ruler(lines[ruler], request.head).unwrap_or_default();
            let least = number.strip_suffix('+').and_then(|least| least.parse::<u16>().ok());
            prop_assert!(least.map_or(number == matched.to_string(), |least| least <= matched), "{}\n{}", request.name, chart);
        }

        let asked = simulation.query().lookup_requests() as usize;
        let text = rows.join("\n");
        let drawn = requests.iter().filter(|request| !request.line.contains("stored")).count();
        let shown = drawn + sum_of_numbers(&text, "peers failed");
        let is_in_headline = [format!("{asked} asked, {shown} shown"), format!("{shown} of {asked} shown")];
        if !is_in_headline.iter().any(|figure| chart.contains(figure)) {
            prop_assert_eq!(shown + sum_of_numbers(&text, "more asked"), asked, "{}", chart);
        }
        let stores = requests.len() - drawn + sum_of_numbers(&text, "peers stored");
        prop_assert_eq!(stores, simulation.closest_peers().len(), "{}", chart);
    }
}
