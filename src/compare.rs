//! `kadscope compare`: runs the same commands in many demo networks. Each run is a `kadscope run --json` of its own, so it
//! can be repeated alone, and gives all of its memory back.

mod table;

use std::{env, pin::pin, process::Stdio, time::Duration};

use futures::{StreamExt as _, stream};
use serde::{Deserialize, Serialize};
use tokio::{
    io::{AsyncBufReadExt as _, AsyncReadExt as _, BufReader},
    process::Command,
    select,
    time::sleep,
};

use crate::{
    lifecycle::{self, End, Error},
    stderr::{SILENCE, Waiting, say},
};
use kadscope_engine::{
    dht::{Kind, times, visible},
    session,
};
use kadscope_tap::field::millis;

/// Columns of the progress bar.
const BAR: usize = 20;

pub struct Config {
    pub conditions: Vec<Condition>,
    pub commands: Vec<String>,
    /// Further options of each run.
    pub options: Vec<String>,
    /// Runs per condition, and how many at a time.
    pub runs: u16,
    pub jobs: usize,
    pub format: Format,
}

/// The network of one row.
#[derive(Clone, Copy, Serialize)]
pub struct Condition {
    pub nodes: usize,
    pub k: usize,
    pub alpha: usize,
    #[serde(rename = "latency_ms", with = "millis")]
    pub latency: Duration,
}

#[derive(Clone, Copy)]
pub enum Format {
    Table { is_ascii: bool },
    Csv,
    Json,
}

/// The last query of a run, with the fields of its line.
#[derive(Clone, Copy, Serialize, Deserialize)]
struct Measured {
    #[serde(skip_deserializing)]
    seed: u16,
    #[serde(skip_serializing)]
    query: u64,
    kind: Kind,
    ok: bool,
    asked: u32,
    failed: u32,
    rounds: u16,
    ms: f64,
    /// When it ended, in seconds.
    #[serde(skip_serializing)]
    t: f64,
    /// The rounds that further queries have added.
    #[serde(skip)]
    further: u16,
}

impl Measured {
    /// Adds a further query of the same command, as of `put --region`. Their lookups run side by side.
    fn followed_by(self, more: Self) -> Self {
        let (asked, failed) = (self.asked + more.asked, self.failed + more.failed);
        let further = self.further.max(more.rounds);
        let (rounds, ms) = (self.rounds - self.further + further, self.ms + (more.t - self.t) * 1_000.0);
        Self { asked, failed, rounds, ms, t: more.t, further, ..self }
    }
}

/// The lines of a run that matter here.
#[derive(Deserialize)]
#[serde(tag = "event", rename_all = "snake_case")]
enum Line {
    QueryStarted { query: u64, n: u64 },
    QueryFinished(Measured),
    CommandFinished { n: u64, ok: bool, verdict: String },
}

/// Makes all runs, or those until a signal arrives, and prints their table.
///
/// # Errors
/// Returns an error if a run is refused, or the table cannot be printed.
pub async fn run(config: Config) -> Result<End, Error> {
    let (mut stopped, mut waiting, config) = (pin!(session::stopped()?), Waiting::new(), &config);
    let mut rows = vec![Vec::new(); config.conditions.len()];
    let (all, mut done, mut troubles) = (rows.len() * usize::from(config.runs), 0, Vec::new());
    // Seed by seed, so that all rows have about as many runs at any time.
    let plan = (1..=config.runs).flat_map(|seed| (0..config.conditions.len()).map(move |row| (row, seed)));
    let mut runs = stream::iter(plan)
        .map(async |(row, seed)| (row, seed, measure(config, row, seed).await))
        .buffer_unordered(config.jobs);
    let end = loop {
        waiting.show(&format!("[{:<BAR$}] {done} of {all} runs", "#".repeat(BAR * done / all)));
        let (row, seed, measured) = select! {
            biased;
            signal = &mut stopped => break End::Signal(signal),
            () = sleep(SILENCE) => continue,
            run = runs.next() => match run {
                Some(run) => run,
                None => break if troubles.is_empty() { End::Done } else { End::NotOk },
            },
        };
        done += 1;
        match measured? {
            Ok(measured) => rows[row].push(Measured { seed, ..measured }),
            Err(why) => troubles.push(format!("{}: {why}", options(config.conditions[row], seed).join(" "))),
        }
    };
    drop((runs, waiting));
    if let Some(first) = troubles.first() {
        say(&format!("{} left out, such as {}", times(troubles.len(), "run"), visible(first)));
    }
    lifecycle::print(&table::of(&config.conditions, rows, config.format)).map(|()| end)
}

fn options(Condition { nodes, k, alpha, latency }: Condition, seed: u16) -> Vec<String> {
    let latency = humantime::format_duration(latency).to_string().replace(' ', "");
    format!("--demo {nodes} --k {k} --alpha {alpha} --latency {latency} --seed {seed}")
        .split(' ')
        .map(str::to_owned)
        .collect()
}

/// Makes one run. Returns its last query, or why the run does not count: a query may fail, but no other command.
async fn measure(config: &Config, row: usize, seed: u16) -> Result<Result<Measured, String>, Error> {
    let mut run = Command::new(env::current_exe()?);
    run.args(["run", "--json"])
        .args(options(config.conditions[row], seed))
        .args(&config.options)
        .env("KADSCOPE_CONFIG", "");
    run.args(
        config.commands.iter().map(|line| format!("--command={}", line.replace("{word}", &format!("word{seed}")))),
    );
    let mut child =
        run.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped()).kill_on_drop(true).spawn()?;
    let (lines, mut errors) = child.stdout.take().zip(child.stderr.take()).expect("both are pipes");
    let (mut lines, mut said) = (BufReader::new(lines).lines(), String::new());
    let (mut last, mut refusal, mut measured) = (None, None, None::<Measured>);
    let mut is_open = false;
    let read = async {
        while let Some(line) = lines.next_line().await? {
            match serde_json::from_str(&line) {
                Ok(Line::QueryStarted { query, n }) if refusal.is_none() => (last, measured) = (Some((query, n)), None),
                Ok(Line::QueryFinished(query)) if last.is_some_and(|last| last.0 == query.query) => {
                    (measured, is_open) = (Some(query), true);
                }
                Ok(Line::QueryFinished(more)) if is_open && more.kind != Kind::Bootstrap => {
                    measured = measured.map(|query| query.followed_by(more));
                }
                Ok(Line::CommandFinished { n, ok, .. }) if last.is_some_and(|last| last.1 == n) => {
                    measured = measured.map(|query| Measured { ok, ..query }); // peers may have been asked since
                    is_open = false;
                }
                Ok(Line::CommandFinished { ok: false, verdict, .. }) => _ = refusal.get_or_insert(verdict),
                _ => {}
            }
        }
        Ok(())
    };
    tokio::try_join!(read, errors.read_to_string(&mut said))?;
    let said = said.lines().next().and_then(|line| line.split_once(':')).unwrap_or_default().1.trim(); // without who says it
    let status = child.wait().await?;
    match (status.code(), refusal, last) {
        (Some(2), ..) => Err(Error::Compare(said.to_owned())),
        (Some(0), _, None) => {
            Err(Error::Compare("nothing to measure: add a query, such as -c \"closest {word}\"".to_owned()))
        }
        (_, Some(refusal), _) => Ok(Err(refusal)),
        (Some(0 | 1), ..) => Ok(measured.ok_or_else(|| "its query did not end in time: raise --timeout".to_owned())),
        _ => Ok(Err(format!("{status}. {said}"))),
    }
}
