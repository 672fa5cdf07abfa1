//! The options of `kadscope compare`.

use std::{num::NonZero, thread, time::Duration};

use clap::{ArgMatches, Args, FromArgMatches};

use super::{
    Run,
    values::{parse_duration_or_zero, parse_node_count},
};
use crate::compare::{Condition, Config, Format};
use kadscope_engine::demo::max_parallel_networks;

pub(super) const EXAMPLES: &str = "\
Does k = 4 lose values when half of the nodes stop?
  kadscope compare --demo 50,200 --k 4,20 -c \"put {word} x\" -c \"kill random:half\" -c \"be random:1\" -c \"get {word}\"";

/// The options of `run` that are forwarded to each run unchanged. The other options would open ports, or make all runs
/// write to the same file.
const FORWARDED_OPTIONS: [&str; 8] =
    ["disjoint_paths", "record_ttl", "republish", "max_records", "mode", "join", "plain", "timeout"];

/// Fragments of commands that make a network spend most of its time waiting.
const IDLE_MARKERS: [&str; 5] = ["wait ", "latency ", "loss ", "partition ", "--silent"];

/// How many mostly idle networks may share a CPU. With more, the measured times would reflect the load of this machine.
const IDLE_JOBS_PER_CPU: usize = 4;

#[derive(Debug, Args)]
pub(super) struct Compare {
    /// Run this command; may be repeated. {word} is another word in each run. The last query is measured
    #[arg(short, long, value_name = "COMMAND", required = true)]
    command: Vec<String>,

    /// Numbers of nodes
    #[arg(long, value_name = "N,…", value_delimiter = ',', default_value = "200", value_parser = parse_node_count)]
    demo: Vec<usize>,

    /// Bucket sizes, and copies of a record
    #[arg(long, value_name = "N,…", value_delimiter = ',', default_value = "20")]
    k: Vec<usize>,

    /// Requests at a time [default: 3, or k if that is less]
    #[arg(long, value_name = "N,…", value_delimiter = ',')]
    alpha: Vec<usize>,

    /// One-way latencies between nodes
    #[arg(long, value_name = "DUR,…", value_delimiter = ',', default_value = "0", value_parser = parse_duration_or_zero)]
    latency: Vec<Duration>,

    /// Run each combination N times, with the seeds 1 to N
    #[arg(long, value_name = "N", default_value = "20", value_parser = clap::value_parser!(u16).range(1..))]
    runs: u16,

    /// Run N networks at a time [default: as far as memory and processors go]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u16).range(1..))]
    jobs: Option<u16>,

    /// Print the table as CSV
    #[arg(long, conflicts_with = "json")]
    csv: bool,

    /// Print each row as a JSON object, with all of its runs
    #[arg(long)]
    json: bool,

    #[command(flatten)]
    forwarded: ForwardedArgs,
}

impl Compare {
    pub(super) fn into_config(self, ascii: bool) -> Config {
        let conditions = self.conditions();
        let jobs = self.jobs.map_or_else(|| self.default_jobs(), usize::from);
        let format = if self.csv {
            Format::Csv
        } else if self.json {
            Format::Json
        } else {
            Format::Table { ascii }
        };

        Config { conditions, commands: self.command, extra_args: self.forwarded.0, runs: self.runs, jobs, format }
    }

    /// Returns every combination of network size, k, alpha and latency.
    fn conditions(&self) -> Vec<Condition> {
        let mut conditions = Vec::new();
        for &nodes in &self.demo {
            for &k in &self.k {
                let default_alpha = [k.min(kadscope_tap::ALPHA)];
                let alphas: &[usize] = if self.alpha.is_empty() { &default_alpha } else { &self.alpha };
                for &alpha in alphas {
                    conditions.extend(self.latency.iter().map(|&latency| Condition { nodes, k, alpha, latency }));
                }
            }
        }
        conditions
    }

    /// Returns how many networks this machine has the memory and the CPUs to run at the same time.
    fn default_jobs(&self) -> usize {
        let has_idle_command = self.command.iter().any(|line| IDLE_MARKERS.iter().any(|marker| line.contains(marker)));
        let has_latency = self.latency.iter().any(|latency| !latency.is_zero());
        let jobs_per_cpu = if has_idle_command || has_latency { IDLE_JOBS_PER_CPU } else { 1 };
        let cpu_limit = jobs_per_cpu * thread::available_parallelism().map_or(1, NonZero::get);

        let starts_all_nodes = self.forwarded.0.iter().any(|arg| arg == "--join" || arg == "--plain");
        let max_nodes = self.demo.iter().copied().max().unwrap_or(0);
        let memory_limit = max_parallel_networks(max_nodes, starts_all_nodes);

        memory_limit.clamp(1, cpu_limit)
    }
}

/// The arguments for [`FORWARDED_OPTIONS`]. The options reuse the help and the validation of `run`.
#[derive(Debug)]
struct ForwardedArgs(Vec<String>);

impl Args for ForwardedArgs {
    fn augment_args(command: clap::Command) -> clap::Command {
        let run = Run::augment_args(clap::Command::new("run"));
        let options = run.get_arguments().filter(|option| FORWARDED_OPTIONS.contains(&option.get_id().as_str()));
        command.args(options.map(|option| option.clone().help_heading("Options of each run")))
    }

    fn augment_args_for_update(command: clap::Command) -> clap::Command {
        Self::augment_args(command)
    }
}

impl FromArgMatches for ForwardedArgs {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        Ok(Self(FORWARDED_OPTIONS.into_iter().filter_map(|id| reconstruct_arg(matches, id)).collect()))
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        *self = Self::from_arg_matches(matches)?;
        Ok(())
    }
}

/// Turns a parsed option back into a command-line argument. Returns `None` if the option is not set.
fn reconstruct_arg(matches: &ArgMatches, id: &str) -> Option<String> {
    let name = id.replace('_', "-");
    match matches.get_raw(id)?.next_back()?.to_str()? {
        "false" => None,
        "true" => Some(format!("--{name}")),
        value => Some(format!("--{name}={value}")),
    }
}
