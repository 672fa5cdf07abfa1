//! Generates sessions from a seed.

use fastrand::Rng;

use super::network::Setup;

const STEP_COUNT: usize = 16;
const NAMES: [&str; 7] = ["alice", "bob", "carol", "dave", "erin", "frank", "grace"];

pub(super) fn session(seed: u64) -> (Setup, Vec<String>) {
    let rng = &mut Rng::with_seed(seed);
    match seed % 5 {
        0 => (Setup::Demo, demo_steps(rng)),
        1 => (Setup::DemoWithIds, demo_steps(rng)),
        2 => (Setup::Expiring, regular_steps(rng, "expire")),
        _ => (Setup::Regular, regular_steps(rng, "later")),
    }
}

fn pick<'a>(rng: &mut Rng, choices: &[&'a str]) -> &'a str {
    choices[rng.usize(..choices.len())]
}

fn record_command(rng: &mut Rng) -> String {
    let key = pick(rng, &["foo", "foo", "12", "hash:film"]);
    match pick(
        rng,
        &[
            "put",
            "put",
            "put",
            "get",
            "get",
            "copies",
            "remove",
            "provide",
            "provide",
            "unprovide",
            "providers",
            "copies --providers",
        ],
    ) {
        "put" => format!("put {key} v{}", rng.u16(..)),
        command => format!("{command} {key}"),
    }
}

fn demo_steps(rng: &mut Rng) -> Vec<String> {
    let changes = ["kill random:1", "spawn", "be random:1", "be random:1", "restart random:1", "forget n4"];
    let mut steps = Vec::new();
    for _ in 0..STEP_COUNT {
        let command = if rng.u8(..3) == 0 { pick(rng, &changes).to_owned() } else { record_command(rng) };
        steps.push(format!("demo: {command}"));
    }
    steps
}

fn regular_steps(rng: &mut Rng, last_step: &str) -> Vec<String> {
    let mut waiting = NAMES[1..].iter();
    let mut running = vec![NAMES[0]];
    let mut steps = vec![format!("join {}", NAMES[0])];
    while steps.len() < STEP_COUNT {
        let name = pick(rng, &running);
        let other = pick(rng, &running);
        match rng.u8(..12) {
            0..3 => {
                let Some(newcomer) = waiting.next() else { continue };
                running.push(newcomer);
                steps.push(format!("join {newcomer}"));
            }
            3 | 4 if name != other => {
                running.retain(|running| *running != name);
                steps.push(format!("{} {name}", pick(rng, &["quit", "crash"])));
            }
            5 | 6 if name != other => steps.push(format!("{name}: {} @{other}", pick(rng, &["forget", "dial"]))),
            _ => steps.push(format!("{name}: {}", record_command(rng))),
        }
    }
    steps.push(last_step.to_owned());
    steps
}
