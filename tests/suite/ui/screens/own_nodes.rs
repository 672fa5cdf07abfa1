//! Which differences among a viewer's own nodes are problems.

use std::time::SystemTime;

use kadscope_engine::state::own::{OwnNode, OwnNodes, Run, RunHistory, problems::ProblemKind};

use super::{panes::lan, *};

const WALL: SystemTime = SystemTime::UNIX_EPOCH;
const NOW: f64 = 190.0;

/// Returns the problems of two nodes, of which the second is called `id(9)` by the first.
fn problems(first: &World, second: &World) -> Vec<(String, ProblemKind)> {
    let describe = |name: &str, peer: PeerId, world: &World| {
        let mut history = RunHistory::default();
        history.runs.push(Run { started: WALL, peer, has_quit: false });
        OwnNode {
            name: name.to_owned(),
            peer,
            state: Some(Arc::new(world.state.clone())),
            now: timestamp(NOW),
            is_up: true,
            quiet_for: None,
            fault: None,
            history: Arc::new(history),
        }
    };
    let nodes = vec![describe("first", id(0), first), describe("second", id(9), second)];
    let own = OwnNodes::new(nodes, 0, WALL + Duration::from_secs_f64(NOW));
    own.problems.into_iter().map(|problem| (problem.name, problem.kind)).collect()
}

fn connect(world: &mut World, seconds: f64, number: u16, direction: Direction) {
    world.apply(seconds, NodeEvent::Connected { peer: id(number), direction, address: Multiaddr::empty() });
}

/// Returns a node of six that has lost three peers at second 150.
fn after_three_losses() -> World {
    let mut world = lan(1..=6);
    for number in 1..=3 {
        world.crash(150.0, id(number));
    }
    world
}

fn witness(seconds: f64, direction: Direction) -> World {
    let mut world = World::real(false);
    for number in 1..=3 {
        connect(&mut world, seconds, number, direction);
    }
    world
}

#[test]
fn node_is_cut_off_until_it_regains_a_peer() {
    let mut node = after_three_losses();
    let witness = witness(160.0, Direction::Out);
    let cut_off = ProblemKind::CutOff { missed: 3, duration: Duration::from_secs(40) };
    assert_eq!(problems(&node, &witness), [("first".to_owned(), cut_off)]);

    connect(&mut node, 180.0, 1, Direction::Out);
    assert_eq!(problems(&node, &witness), []);
}

#[test]
fn dead_peers_and_callers_behind_a_firewall_are_no_problem() {
    assert_eq!(problems(&after_three_losses(), &witness(140.0, Direction::Out)), []);
    assert_eq!(problems(&after_three_losses(), &witness(160.0, Direction::In)), []);
}

#[test]
fn source_is_silent_after_30_seconds_without_a_response() {
    let silent = |seconds: f64| {
        let mut node = lan(9..=9);
        node.crash(seconds, id(9));
        problems(&node, &World::real(false))
    };
    assert_eq!(silent(161.0), []);
    let silence = ProblemKind::Silent { asker: "first".to_owned(), duration: Duration::from_secs(30) };
    assert_eq!(silent(160.0), [("second".to_owned(), silence)]);
}
