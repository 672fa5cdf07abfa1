//! The options of `kadscope compare`.

use std::{num::NonZero, path::PathBuf, thread, time::Duration};

use clap::{ArgMatches, Args, FromArgMatches, ValueEnum};

use super::{
    Run,
    values::{parse_bucket_size, parse_duration_or_zero, parse_node_count, parse_slow_after, path_parser},
};
use crate::compare::{Config, Format, Grid, Metric, NodeLimit, Variable};
use kadscope_engine::{
    demo::{MAX_PLAIN_NODES, MAX_RUNNING_NODES, max_parallel_networks},
    node::SlowAfter,
};

/// The options of `run` that are forwarded to each run unchanged. The other options would open ports, or make all runs
/// write to the same file.
const FORWARDED_OPTIONS: [&str; 7] = ["record_ttl", "republish", "max_records", "mode", "join", "plain", "timeout"];

/// Fragments of commands that make a network spend most of its time waiting.
const IDLE_MARKERS: [&str; 5] = ["wait ", "latency ", "loss ", "partition ", "--silent"];

/// How many mostly idle networks may share a CPU. With more, the measured times would reflect the load of this machine.
const IDLE_JOBS_PER_CPU: usize = 4;

#[derive(Debug, Args)]
pub(super) struct Compare {
    /// Command to run in each network (repeatable). The last query is measured; {word} expands to a different key in each run
    #[arg(short, long, value_name = "COMMAND", required = true)]
    command: Vec<String>,

    /// Replace {NAME} in the commands with each of these values in turn (repeatable)
    #[arg(long, value_name = "NAME=A,B,…")]
    vary: Vec<Variable>,

    /// Network sizes to compare, in nodes
    #[arg(long, value_name = "N,…", value_delimiter = ',', default_value = "200", value_parser = parse_node_count)]
    demo: Vec<usize>,

    /// Bucket sizes to compare; k is also the replication factor
    #[arg(long, value_name = "N,…", value_delimiter = ',', default_value = "20", value_parser = parse_bucket_size)]
    k: Vec<usize>,

    /// Values of alpha (concurrent requests per lookup) to compare [default: 3, or k if smaller]
    #[arg(long, value_name = "N,…", value_delimiter = ',', value_parser = parse_alpha)]
    alpha: Vec<usize>,

    /// One-way latencies to compare
    #[arg(long, value_name = "DUR,…", value_delimiter = ',', default_value = "0", value_parser = parse_duration_or_zero)]
    latency: Vec<Duration>,

    /// Use disjoint paths for lookups (S/Kademlia); pass off,on to compare both
    #[arg(long, value_name = "off,on", value_delimiter = ',', num_args = 0..=1, default_missing_value = "on")]
    #[arg(hide_possible_values = true)]
    disjoint_paths: Vec<Switch>,

    /// When a request counts as slow: auto, a duration or off; pass off,auto to compare both [default: off]
    #[arg(long, value_name = "WHEN,…", value_delimiter = ',', value_parser = parse_slow_after)]
    slow_after: Vec<SlowAfter>,

    /// Number of runs per combination, using the seeds 1 to N
    #[arg(long, value_name = "N", default_value = "20", value_parser = clap::value_parser!(u16).range(1..))]
    runs: u16,

    /// Number of networks to run in parallel [default: based on CPUs and memory]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u16).range(1..))]
    jobs: Option<u16>,

    /// Print the results as CSV
    #[arg(long, conflicts_with = "json")]
    csv: bool,

    /// Print the results as JSON Lines, including the individual runs
    #[arg(long)]
    json: bool,

    /// Plot the results to FILE. The x axis shows the first --vary variable, or else the first option with several values
    #[arg(long, value_name = "FILE", value_parser = path_parser())]
    svg: Option<PathBuf>,

    /// What the y axis of the plot shows
    #[arg(long, value_name = "WHAT", value_enum, default_value_t, requires = "svg")]
    plot: Metric,

    #[command(flatten)]
    forwarded: ForwardedArgs,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, ValueEnum)]
enum Switch {
    Off,
    On,
}

fn parse_alpha(text: &str) -> Result<usize, String> {
    text.parse().map(NonZero::<usize>::get).map_err(|_| "expected a number from 1 to k".to_owned())
}

impl Compare {
    pub(super) fn into_config(self, ascii: bool) -> Config {
        let jobs = self.jobs.map_or_else(|| self.default_jobs(), usize::from);
        let format = if self.csv {
            Format::Csv
        } else if self.json {
            Format::Json
        } else {
            Format::Table { ascii }
        };

        let grid = Grid {
            disjoint_paths: self.disjoint_path_modes(),
            node_limit: self.node_limit(),
            node_counts: self.demo,
            bucket_sizes: self.k,
            alphas: self.alpha,
            latencies: self.latency,
            slow_after: self.slow_after,
            variables: self.vary,
        };
        Config {
            grid,
            commands: self.command,
            extra_args: self.forwarded.0,
            runs: self.runs,
            jobs,
            format,
            plot_path: self.svg,
            plot_metric: self.plot,
        }
    }

    fn disjoint_path_modes(&self) -> Vec<bool> {
        if self.disjoint_paths.is_empty() {
            return vec![false];
        }

        let mut modes: Vec<bool> = self.disjoint_paths.iter().map(|&switch| switch == Switch::On).collect();
        // Repeating the option without a value must not repeat the runs.
        modes.dedup();
        modes
    }

    /// Returns the limit on the network size, if an option starts all nodes instead of only those that are needed.
    fn node_limit(&self) -> Option<NodeLimit> {
        let limits = [
            NodeLimit { option: "--plain", max_nodes: MAX_PLAIN_NODES },
            NodeLimit { option: "--join", max_nodes: MAX_RUNNING_NODES },
        ];
        limits.into_iter().find(|limit| self.forwarded.0.iter().any(|arg| arg == limit.option))
    }

    /// Returns how many networks this machine has the memory and the CPUs to run at the same time.
    fn default_jobs(&self) -> usize {
        let mut texts = self.command.iter().chain(self.vary.iter().flat_map(Variable::values));
        let has_idle_command = texts.any(|line| IDLE_MARKERS.iter().any(|marker| line.contains(marker)));
        let has_latency = self.latency.iter().any(|latency| !latency.is_zero());
        let jobs_per_cpu = if has_idle_command || has_latency { IDLE_JOBS_PER_CPU } else { 1 };
        let cpu_limit = jobs_per_cpu * thread::available_parallelism().map_or(1, NonZero::get);

        let starts_all_nodes = self.node_limit().is_some();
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
        command.args(options.map(|option| option.clone().help_heading("Options for each run")))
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
