//! Executes one run of a comparison, and measures its last query.
//!
//! Each run is a separate `kadscope run --json` process, so it can be reproduced on its own and releases all of its
//! memory when it ends.

use std::{env, io, process::Stdio};

use serde::{Deserialize, Serialize, de::IgnoredAny};
use tokio::{
    io::{AsyncBufReadExt as _, AsyncReadExt as _, BufReader},
    process::{ChildStdout, Command},
};

use super::{Config, condition::Condition};
use crate::lifecycle::Error;
use kadscope_engine::{dht::Kind, event::CommandId, recording::line::CommandResult};

const NO_QUERY: &str = "nothing to measure; add a query, such as -c \"closest {word}\"";
const QUERY_TIMED_OUT: &str = "the query did not finish in time; increase --timeout";

/// The statistics of the last query in a run. The serialized names match the `query_finished` event.
#[derive(Clone, Copy, Serialize, Deserialize)]
pub(super) struct Measurement {
    #[serde(skip_deserializing)]
    pub(super) seed: u16,
    #[serde(skip_serializing)]
    query: u64,
    pub(super) kind: Kind,
    pub(super) ok: bool,
    pub(super) asked: u32,
    pub(super) failed: u32,
    pub(super) rounds: u16,
    #[serde(rename = "ms")]
    pub(super) duration_ms: f64,
    /// Whether the query is a `get` that found the value in the node's own store.
    #[serde(skip_deserializing)]
    pub(super) own_copy: bool,
    /// The time at which the query finished, in seconds since the start of the run.
    #[serde(rename = "t", skip_serializing)]
    finished_at: f64,
    /// The part of `rounds` that follow-up queries have added.
    #[serde(skip)]
    follow_up_rounds: u16,
}

impl Measurement {
    /// Adds a follow-up query of the same command, such as those of `put --region`.
    ///
    /// Follow-up queries run in parallel, so only the longest one adds to the rounds.
    fn add_follow_up(&mut self, follow_up: &Self) {
        self.asked += follow_up.asked;
        self.failed += follow_up.failed;

        let first_query_rounds = self.rounds - self.follow_up_rounds;
        self.follow_up_rounds = self.follow_up_rounds.max(follow_up.rounds);
        self.rounds = first_query_rounds + self.follow_up_rounds;

        self.duration_ms += (follow_up.finished_at - self.finished_at) * 1_000.0;
        self.finished_at = follow_up.finished_at;
    }
}

/// The events in the output of a run that affect its measurement.
#[derive(Deserialize)]
#[serde(tag = "event", rename_all = "snake_case")]
enum RunEvent {
    QueryStarted {
        query: u64,
        #[serde(rename = "n")]
        command_id: CommandId,
    },
    RecordFound {
        query: u64,
        /// The peer that returned the value, or `None` if it was in the node's own store.
        peer: Option<IgnoredAny>,
    },
    QueryFinished(Measurement),
    CommandFinished(Box<CommandResult>),
}

/// Follows the events of a run and measures its last query.
#[derive(Default)]
struct QueryTracker {
    /// The ID of the query that was started last.
    query_id: Option<u64>,
    /// The ID of the command that started that query.
    command_id: Option<CommandId>,
    /// Whether that query found a value in the node's own store.
    found_own_copy: bool,
    measurement: Option<Measurement>,
    /// Whether the query has finished but its command has not, so that further queries count as follow-ups.
    expects_follow_ups: bool,
    /// The message of the first command that failed, other than that of the measured query.
    first_failure: Option<String>,
}

impl QueryTracker {
    /// Reads the output of a run to its end.
    async fn read(stdout: ChildStdout) -> io::Result<Self> {
        let mut tracker = Self::default();
        let mut lines = BufReader::new(stdout).lines();
        while let Some(line) = lines.next_line().await? {
            if let Ok(event) = serde_json::from_str(&line) {
                tracker.on_event(event);
            }
        }
        Ok(tracker)
    }

    fn on_event(&mut self, event: RunEvent) {
        match event {
            RunEvent::QueryStarted { query, command_id } if self.first_failure.is_none() => {
                self.query_id = Some(query);
                self.command_id = Some(command_id);
                self.found_own_copy = false;
                self.measurement = None;
            }
            RunEvent::RecordFound { query, peer: None } if self.query_id == Some(query) => self.found_own_copy = true,
            RunEvent::QueryFinished(measurement) if self.query_id == Some(measurement.query) => {
                self.measurement = Some(Measurement { own_copy: self.found_own_copy, ..measurement });
                self.expects_follow_ups = true;
            }
            RunEvent::QueryFinished(follow_up) if self.expects_follow_ups && follow_up.kind != Kind::Bootstrap => {
                if let Some(measurement) = &mut self.measurement {
                    measurement.add_follow_up(&follow_up);
                }
            }
            RunEvent::CommandFinished(result) if self.command_id == Some(result.command_id) => {
                // The command decides about success, because it may have sent more requests after its query.
                if let Some(measurement) = &mut self.measurement {
                    measurement.ok = result.answer.is_ok();
                }
                self.expects_follow_ups = false;
            }
            RunEvent::CommandFinished(result) if !result.answer.is_ok() => {
                self.first_failure.get_or_insert(result.answer.text.into());
            }
            _ => {}
        }
    }
}

pub(super) enum RunOutcome {
    Measured(Measurement),
    /// The run does not count, for this reason. A query may fail in a valid run, but no other command may.
    Discarded(String),
}

/// Executes one run in a child process, and measures its last query.
pub(super) async fn run_once(config: &Config, condition: &Condition, seed: u16) -> Result<RunOutcome, Error> {
    let commands = config.commands.iter().map(|template| format!("--command={}", condition.fill(template, seed)));
    let mut child = Command::new(env::current_exe()?)
        .args(["run", "--json"])
        .args(condition.to_args(seed))
        .args(&config.extra_args)
        .args(commands)
        .env("KADSCOPE_CONFIG", "")
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .kill_on_drop(true)
        .spawn()?;
    let stdout = child.stdout.take().expect("stdout is piped");
    let mut stderr = child.stderr.take().expect("stderr is piped");

    let mut error_output = String::new();
    let (tracker, _) = tokio::try_join!(QueryTracker::read(stdout), stderr.read_to_string(&mut error_output))?;
    let status = child.wait().await?;
    let error_message = first_error_message(&error_output);

    if status.code() == Some(2) {
        return Err(Error::Compare(error_message.to_owned()));
    }
    if status.code() == Some(0) && tracker.query_id.is_none() {
        return Err(Error::Compare(NO_QUERY.to_owned()));
    }
    if let Some(failure) = tracker.first_failure {
        return Ok(RunOutcome::Discarded(failure));
    }

    Ok(match (status.code(), tracker.measurement) {
        (Some(0 | 1), Some(measurement)) => RunOutcome::Measured(Measurement { seed, ..measurement }),
        (Some(0 | 1), None) => RunOutcome::Discarded(QUERY_TIMED_OUT.to_owned()),
        _ => RunOutcome::Discarded(format!("the process ended unexpectedly ({status}). {error_message}")),
    })
}

/// Returns the first line of a run's error output, without its `kadscope:` or `error:` prefix.
fn first_error_message(output: &str) -> &str {
    let first_line = output.lines().next().unwrap_or_default();
    first_line.split_once(':').map_or("", |(_prefix, message)| message.trim())
}
