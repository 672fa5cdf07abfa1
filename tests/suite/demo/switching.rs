//! Tests what becomes of the commands that are typed around a `be`.

use std::{fs::File, sync::Arc, time::Duration};

use kadscope_engine::{
    command::{Context, parse},
    demo,
    session::{self, Progress},
};
use serde_json::Value;

use crate::common::{
    assertions::assert_contains,
    default_node_config,
    process::{run_kadscope, stdout_text},
    temp_dir, test_timeout,
    wait::within_deadline,
};

/// Submits all lines at once, as a paste does, and returns the events up to the last result.
async fn paste(lines: &[&str]) -> Vec<Value> {
    let dir = temp_dir();
    let path = dir.path().join("events.jsonl");
    let config = demo::Config { latency: Duration::from_millis(1), ..demo::Config::new(6, 1, default_node_config()) };
    let (mut session, mut progress) =
        session::start(session::Config::Demo(config), Arc::new(Default::default), |hub| {
            hub.start_json_output(File::create(&path)?, |error| panic!("{error:?}")).map(|()| hub.subscribe_progress())
        })
        .expect("the session should start");

    for line in lines {
        let command = parse(line, Context::syntax_only()).expect(line);
        session.commands.submit_in_key_order((*line).to_owned(), command).expect(line);
    }
    let all_results = async {
        for _ in lines {
            while let Some(Progress::Started(_)) = progress.recv().await {}
        }
    };
    within_deadline(&format!("the results of {lines:?}"), all_results).await;

    session.commands.hub.finish(test_timeout());
    let text = std::fs::read_to_string(&path).expect("the events should be readable");
    text.lines().map(|line| serde_json::from_str(line).expect(line)).collect()
}

#[test]
fn script_does_not_wait_for_a_paused_query_that_it_has_left_behind() {
    let output = run_kadscope(&["--demo", "20", "--json"], &["pause", "get a", "be n5", "be n0", "resume"]);
    let text = stdout_text(&output);
    let result = text.lines().find(|line| line.contains(r#""event":"command_finished","n":2,"#));
    assert_contains(result.expect("the get should have a result"), r#""outcome":"unseen""#);
}

mod slow {
    use super::*;

    #[tokio::test]
    #[ignore = "keeps a core busy for long: cargo test -- --ignored slow::"]
    async fn each_command_runs_on_its_node_and_ends_once() {
        const LINES: [&str; 8] = ["put a 1", "put a 2", "remove a", "pause", "resume", "be n0", "be n1", "be n99"];

        for seed in 0..30 {
            let mut rng = fastrand::Rng::with_seed(seed);
            // The last `be` ends whatever is still paused.
            let lines: Vec<&str> = (0..10).filter_map(|_| rng.choice(LINES)).chain(["be n2"]).collect();
            let events = paste(&lines).await;

            let mut intended = "n0";
            for (line, id) in lines.iter().zip(1_u64..) {
                let context = format!("command {id} of {lines:?}");
                let is = |event: &Value, name: &str| event["event"] == name && event["n"] == id;
                let start = events.iter().position(|event| is(event, "command")).expect(&context);
                let selection = events[..start].iter().rfind(|event| event["event"] == "looking");
                assert_eq!(selection.and_then(|event| event["name"].as_str()).unwrap_or("n0"), intended, "{context}");
                assert_eq!(events.iter().filter(|event| is(event, "command_finished")).count(), 1, "{context}");
                intended = line.strip_prefix("be ").filter(|node| *node != "n99").unwrap_or(intended);
            }
        }
    }
}
