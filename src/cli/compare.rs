//! The options of `kadscope compare`.

use std::{num::NonZero, thread, time::Duration};

use clap::{ArgMatches, Args, FromArgMatches};

use super::{
    Run,
    values::{maybe_nothing, nodes},
};
use crate::compare::{Condition, Config, Format};
use kadscope_engine::demo::room_for_networks;

pub(super) const EXAMPLES: &str = "\
Does k = 4 lose values when half of the nodes stop?
  kadscope compare --demo 50,200 --k 4,20 -c \"put {word} x\" -c \"kill random:half\" -c \"be random:1\" -c \"get {word}\"";

/// The options of `run` that each run gets as they were typed. The others would open ports, or write to one file.
const PASSED_ON: [&str; 8] =
    ["disjoint_paths", "record_ttl", "republish", "max_records", "mode", "join", "plain", "timeout"];
/// Networks per processor if they mostly wait. With more, the times would be those of this machine.
const WAITING: usize = 4;

#[derive(Debug, Args)]
pub(super) struct Compare {
    /// Run this command; may be repeated. {word} is another word in each run. The last query is measured
    #[arg(short, long, value_name = "COMMAND", required = true)]
    command: Vec<String>,

    /// Numbers of nodes
    #[arg(long, value_name = "N,…", value_delimiter = ',', default_value = "200", value_parser = nodes)]
    demo: Vec<usize>,

    /// Bucket sizes, and copies of a record
    #[arg(long, value_name = "N,…", value_delimiter = ',', default_value = "20")]
    k: Vec<usize>,

    /// Requests at a time [default: 3, or k if that is less]
    #[arg(long, value_name = "N,…", value_delimiter = ',')]
    alpha: Vec<usize>,

    /// One-way latencies between nodes
    #[arg(long, value_name = "DUR,…", value_delimiter = ',', default_value = "0", value_parser = maybe_nothing)]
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
    passed_on: PassedOn,
}

impl Compare {
    pub(super) fn config(self, is_ascii: bool) -> Config {
        let mut conditions = Vec::new();
        for (&nodes, &k) in self.demo.iter().flat_map(|nodes| self.k.iter().map(move |k| (nodes, k))) {
            for alpha in if self.alpha.is_empty() { vec![k.min(kadscope_tap::ALPHA)] } else { self.alpha.clone() } {
                conditions.extend(self.latency.iter().map(|&latency| Condition { nodes, k, alpha, latency }));
            }
        }
        let (commands, PassedOn(options)) = (self.command, self.passed_on);
        let waits = |line: &String| {
            ["wait ", "latency ", "loss ", "partition ", "--silent"].iter().any(|word| line.contains(word))
        };
        let each = if commands.iter().any(waits) || !self.latency.iter().all(Duration::is_zero) { WAITING } else { 1 };
        let do_all_run = options.iter().any(|option| option == "--join" || option == "--plain");
        let room = room_for_networks(self.demo.into_iter().max().unwrap_or(0), do_all_run);
        let jobs = room.clamp(1, each * thread::available_parallelism().map_or(1, NonZero::get));
        let format = match (self.csv, self.json) {
            (true, _) => Format::Csv,
            (_, true) => Format::Json,
            _ => Format::Table { is_ascii },
        };
        Config { conditions, commands, options, runs: self.runs, jobs: self.jobs.map_or(jobs, usize::from), format }
    }
}

/// Options of `run`, with its help and checks.
#[derive(Debug)]
struct PassedOn(Vec<String>);

impl Args for PassedOn {
    fn augment_args(command: clap::Command) -> clap::Command {
        let run = Run::augment_args(clap::Command::new("run"));
        let options = run.get_arguments().filter(|option| PASSED_ON.contains(&option.get_id().as_str()));
        command.args(options.map(|option| option.clone().help_heading("Options of each run")))
    }

    fn augment_args_for_update(command: clap::Command) -> clap::Command {
        Self::augment_args(command)
    }
}

impl FromArgMatches for PassedOn {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        let typed = |id: &str| match (id.replace('_', "-"), matches.get_raw(id)?.next_back()?.to_str()?) {
            (_, "false") => None,
            (name, "true") => Some(format!("--{name}")),
            (name, value) => Some(format!("--{name}={value}")),
        };
        Ok(Self(PASSED_ON.into_iter().filter_map(typed).collect()))
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        Self::from_arg_matches(matches).map(|new| *self = new)
    }
}
