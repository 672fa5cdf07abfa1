//! `kadscope compare`: runs the same commands in many demo networks, and summarizes the results.
//!
//! Each run is a separate `kadscope run --json` process, so it can be reproduced on its own and releases all of its
//! memory when it ends.

mod table;

use std::{env, io, pin::pin, process::Stdio, time::Duration};

use futures::{StreamExt as _, stream};
use serde::{Deserialize, Serialize};
use tokio::{
    io::{AsyncBufReadExt as _, AsyncReadExt as _, BufReader},
    process::{ChildStdout, Command},
    select,
    time::sleep,
};

use crate::{
    lifecycle::{self, Error, ExitReason},
    stderr::{PROGRESS_DELAY, ProgressLine, print_message},
};
use kadscope_engine::{
    dht::{Kind, escape_unsafe_chars, pluralize},
    session,
};
use kadscope_tap::field::millis;

/// The width of the progress bar in terminal columns.
const PROGRESS_BAR_WIDTH: usize = 20;

pub struct Config {
    pub conditions: Vec<Condition>,
    /// The commands that each run executes.
    pub commands: Vec<String>,
    /// Additional arguments for each `kadscope run`.
    pub extra_args: Vec<String>,
    /// The number of runs per condition.
    pub runs: u16,
    /// The number of runs that execute at the same time.
    pub jobs: usize,
    pub format: Format,
}

/// The network parameters for one row of the table.
#[derive(Clone, Copy, Serialize)]
pub struct Condition {
    pub nodes: usize,
    pub k: usize,
    pub alpha: usize,
    #[serde(rename = "latency_ms", with = "millis")]
    pub latency: Duration,
}

impl Condition {
    /// Returns the arguments of `kadscope run` that create this network from `seed`.
    fn to_args(self, seed: u16) -> Vec<String> {
        let Self { nodes, k, alpha, latency } = self;
        let latency = humantime::format_duration(latency).to_string().replace(' ', "");
        let args = format!("--demo {nodes} --k {k} --alpha {alpha} --latency {latency} --seed {seed}");
        args.split(' ').map(str::to_owned).collect()
    }
}

/// The output format.
#[derive(Clone, Copy)]
pub enum Format {
    Table { ascii: bool },
    Csv,
    Json,
}

/// The statistics of the last query in a run. The serialized names match the `query_finished` event.
#[derive(Clone, Copy, Serialize, Deserialize)]
struct Measurement {
    #[serde(skip_deserializing)]
    seed: u16,
    #[serde(skip_serializing)]
    query: u64,
    kind: Kind,
    ok: bool,
    asked: u32,
    failed: u32,
    rounds: u16,
    #[serde(rename = "ms")]
    duration_ms: f64,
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
        command_id: u64,
    },
    QueryFinished(Measurement),
    CommandFinished {
        #[serde(rename = "n")]
        command_id: u64,
        ok: bool,
        verdict: String,
    },
}

/// Follows the events of a run and measures its last query.
#[derive(Default)]
struct QueryTracker {
    /// The ID of the query that was started last.
    query_id: Option<u64>,
    /// The ID of the command that started that query.
    command_id: Option<u64>,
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
                self.measurement = None;
            }
            RunEvent::QueryFinished(measurement) if self.query_id == Some(measurement.query) => {
                self.measurement = Some(measurement);
                self.expects_follow_ups = true;
            }
            RunEvent::QueryFinished(follow_up) if self.expects_follow_ups && follow_up.kind != Kind::Bootstrap => {
                if let Some(measurement) = &mut self.measurement {
                    measurement.add_follow_up(&follow_up);
                }
            }
            RunEvent::CommandFinished { command_id, ok, .. } if self.command_id == Some(command_id) => {
                // The command decides about success, because it may have sent more requests after its query.
                if let Some(measurement) = &mut self.measurement {
                    measurement.ok = ok;
                }
                self.expects_follow_ups = false;
            }
            RunEvent::CommandFinished { ok: false, verdict, .. } => {
                self.first_failure.get_or_insert(verdict);
            }
            _ => {}
        }
    }
}

enum RunOutcome {
    Measured(Measurement),
    /// The run does not count, for this reason. A query may fail in a valid run, but no other command may.
    Discarded(String),
}

/// Executes all runs and prints their summary. If a signal arrives, the summary covers the runs so far.
///
/// # Errors
/// Returns an error if a run rejects its arguments, or if the summary cannot be printed.
pub async fn run(config: Config) -> Result<ExitReason, Error> {
    let config = &config;
    let mut stop_signal = pin!(session::shutdown_signal()?);
    let mut progress = ProgressLine::new();

    // Going seed by seed keeps the number of runs about equal in all rows, in case the user interrupts.
    let schedule = (1..=config.runs).flat_map(|seed| (0..config.conditions.len()).map(move |row| (row, seed)));
    let mut runs = stream::iter(schedule)
        .map(async |(row, seed)| (row, seed, run_once(config, config.conditions[row], seed).await))
        .buffer_unordered(config.jobs);

    let total = config.conditions.len() * usize::from(config.runs);
    let mut completed = 0;
    let mut rows = vec![Vec::new(); config.conditions.len()];
    let mut discarded = Vec::new();

    let end = loop {
        progress.show(&format_progress(completed, total));
        let next_run = select! {
            biased;
            signal = &mut stop_signal => break ExitReason::Signal(signal),
            () = sleep(PROGRESS_DELAY) => continue,
            next_run = runs.next() => next_run,
        };
        let Some((row, seed, outcome)) = next_run else {
            break if discarded.is_empty() { ExitReason::Done } else { ExitReason::CommandFailed };
        };

        completed += 1;
        match outcome? {
            RunOutcome::Measured(measurement) => rows[row].push(Measurement { seed, ..measurement }),
            RunOutcome::Discarded(reason) => {
                let args = config.conditions[row].to_args(seed).join(" ");
                discarded.push(format!("{args}: {reason}"));
            }
        }
    };

    // Kill the remaining runs and erase the progress bar before printing.
    drop(runs);
    drop(progress);

    if let Some(example) = discarded.first() {
        print_message(&format!(
            "{} left out, such as {}",
            pluralize(discarded.len(), "run"),
            escape_unsafe_chars(example)
        ));
    }
    lifecycle::print(&table::render(&config.conditions, rows, config.format))?;
    Ok(end)
}

fn format_progress(completed: usize, total: usize) -> String {
    let bar = "#".repeat(PROGRESS_BAR_WIDTH * completed / total);
    format!("[{bar:<PROGRESS_BAR_WIDTH$}] {completed} of {total} runs")
}

/// Executes one run in a child process, and measures its last query.
async fn run_once(config: &Config, condition: Condition, seed: u16) -> Result<RunOutcome, Error> {
    let word = format!("word{seed}");
    let commands = config.commands.iter().map(|line| format!("--command={}", line.replace("{word}", &word)));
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
        return Err(Error::Compare("nothing to measure: add a query, such as -c \"closest {word}\"".to_owned()));
    }
    if let Some(failure) = tracker.first_failure {
        return Ok(RunOutcome::Discarded(failure));
    }

    Ok(match (status.code(), tracker.measurement) {
        (Some(0 | 1), Some(measurement)) => RunOutcome::Measured(measurement),
        (Some(0 | 1), None) => RunOutcome::Discarded("its query did not end in time: raise --timeout".to_owned()),
        _ => RunOutcome::Discarded(format!("{status}. {error_message}")),
    })
}

/// Returns the first line of a run's error output, without its `kadscope:` or `error:` prefix.
fn first_error_message(output: &str) -> &str {
    let first_line = output.lines().next().unwrap_or_default();
    first_line.split_once(':').map_or("", |(_prefix, message)| message.trim())
}
