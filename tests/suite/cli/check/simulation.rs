//! Grades simulated nodes that were written from the Kademlia paper, and share no code with the rules.
//!
//! Correct nodes must never be accused, whichever style they use. Nodes with a typical mistake must be caught.

mod network;
mod node;

use fastrand::Rng;
use kadscope::check::Outcome;
use kadscope_engine::state::queries::lookup::RuleSet;

use super::{CheckResult, check_logs, check_logs_with};
use network::Network;
use node::{Mistake, Node, Pace, Style};

const PACES: [Pace; 4] = [Pace::StrictRounds, Pace::SequentialRounds, Pace::OverlappingRounds, Pace::Continuous];
const MISTAKES: [Mistake; 4] =
    [Mistake::Subtracts, Mistake::StopsEarly, Mistake::IgnoresFailures, Mistake::StoresTooFew];

/// The parameters of a simulated network.
#[derive(Clone, Copy, Debug)]
pub(super) struct Scenario {
    k: usize,
    bits: usize,
    has_dead_peers: bool,
}

/// The number of files in which a mistake was caught.
pub(super) struct Detection {
    pub(super) mistake: Mistake,
    pub(super) caught: usize,
}

impl Scenario {
    pub(super) fn all() -> Vec<Self> {
        let mut scenarios = Vec::new();
        for k in [3, 8, 20] {
            for bits in [8, 160] {
                for has_dead_peers in [false, true] {
                    scenarios.push(Self { k, bits, has_dead_peers });
                }
            }
        }
        scenarios
    }

    /// Returns the number of lookups in a file. Lookups with a large k are expensive, so there are fewer of them.
    fn lookup_count(self, style: Style) -> usize {
        // In about half of all lookups, a mistake does not change which peers are queried.
        let minimum = if style.mistake.is_some() { 10 } else { 4 };
        (60 / self.k).max(minimum)
    }

    fn write_log(self, network: &Network, style: Style, rng: &mut Rng) -> String {
        Node::new(network, style, rng.fork()).run_queries(self.lookup_count(style))
    }

    #[track_caller]
    fn assert_passes(self, result: &CheckResult, style: Style, seed: u64) {
        let summary = format!("all {} lookups follow the rules", self.lookup_count(style));
        assert!(result.output.contains(&summary), "{self:?}, seed {seed}, {style:?}:\n{}", result.output);
    }

    /// Asserts that no correct node is accused. Returns the number of files that were checked.
    pub(super) fn check_correct_nodes(self, seeds: impl Iterator<Item = u64>) -> usize {
        let mut file_count = 0;
        for seed in seeds {
            let mut rng = Rng::with_seed(seed);
            let network = Network::new(self, &mut rng);
            for pace in PACES {
                let style = Style::random(pace, &mut rng);
                self.assert_passes(&check_logs(&[&self.write_log(&network, style, &mut rng)]), style, seed);
                file_count += 1;
            }
        }
        file_count
    }

    /// Counts the files in which each mistake is caught. Failures can be ignored only if there are dead peers.
    pub(super) fn check_faulty_nodes(self, seeds: impl Iterator<Item = u64>) -> Vec<Detection> {
        let possible =
            MISTAKES.into_iter().filter(|mistake| self.has_dead_peers || *mistake != Mistake::IgnoresFailures);
        let mut detections: Vec<Detection> = possible.map(|mistake| Detection { mistake, caught: 0 }).collect();

        for seed in seeds {
            let mut rng = Rng::with_seed(seed);
            let network = Network::new(self, &mut rng);
            for detection in &mut detections {
                let pace = PACES[rng.usize(..PACES.len())];
                let mut style = Style { mistake: Some(detection.mistake), ..Style::random(pace, &mut rng) };
                // A node that subtracts skips closer peers in its own routing table, which only `known` reveals.
                style.lists_known_peers |= detection.mistake == Mistake::Subtracts;
                if check_logs(&[&self.write_log(&network, style, &mut rng)]).outcome == Outcome::Failed {
                    detection.caught += 1;
                }
            }
        }
        detections
    }
}

#[test]
fn correct_nodes_are_never_accused() {
    for (seed, scenario) in (0..).zip(Scenario::all()) {
        scenario.check_correct_nodes(seed..=seed);
    }
}

#[test]
fn nodes_that_keep_to_alpha_follow_the_simple_rules() {
    for (seed, scenario) in (0..).zip(Scenario::all()) {
        let mut rng = Rng::with_seed(seed);
        let network = Network::new(scenario, &mut rng);
        for pace in [Pace::StrictRounds, Pace::SequentialRounds, Pace::Continuous] {
            let style = Style::random(pace, &mut rng).simplified();
            let log = scenario.write_log(&network, style, &mut rng);
            let result = check_logs_with(&[&log], |config| config.rules = Some(RuleSet::Simple));
            scenario.assert_passes(&result, style, seed);
        }
    }
}

#[test]
fn typical_mistakes_are_caught() {
    for (seed, scenario) in (0..).zip(Scenario::all()) {
        for Detection { mistake, caught } in scenario.check_faulty_nodes(seed..=seed) {
            assert_eq!(caught, 1, "{mistake:?} was not caught in {scenario:?} with seed {seed}");
        }
    }
}
