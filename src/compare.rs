//! `kadscope compare`: runs the same commands in many demo networks, and summarizes the results.

mod condition;
mod grid;
mod limits;
mod plot;
mod summary;
mod table;
mod template;
mod trial;
mod variable;

use std::{iter, path::PathBuf, pin::pin};

use futures::{StreamExt as _, stream};
use tokio::{select, time::sleep};

use crate::{
    lifecycle::{self, Error, ExitReason},
    script,
    stderr::{PROGRESS_DELAY, ProgressLine, print_message},
};
use condition::{Condition, Setting};
pub use grid::{Grid, NodeLimit};
use kadscope_engine::{
    command::{parse_node_index, placeholder_peer},
    format::{escape_unsafe_chars, pluralize, sanitize_input},
    session,
};
pub use plot::Metric;
use plot::Plot;
use summary::Row;
use trial::RunOutcome;
pub use variable::Variable;

/// The width of the progress bar in terminal columns.
const PROGRESS_BAR_WIDTH: usize = 20;

pub struct Config {
    pub grid: Grid,
    /// The commands that each run executes, which may contain placeholders.
    pub commands: Vec<String>,
    /// Additional arguments for each `kadscope run`.
    pub extra_args: Vec<String>,
    /// The number of runs per condition.
    pub runs: u16,
    /// The number of runs that execute at the same time.
    pub jobs: usize,
    pub format: Format,
    /// Where to save a plot.
    pub plot_path: Option<PathBuf>,
    pub plot_metric: Metric,
}

/// The output format.
#[derive(Clone, Copy)]
pub enum Format {
    Table { ascii: bool },
    Csv,
    Json,
}

/// What the runs have produced.
struct Results {
    /// One row for each condition with at least one valid run.
    rows: Vec<Row>,
    /// A description of each run that does not count.
    discarded: Vec<String>,
    exit_reason: ExitReason,
}

/// Executes all runs and prints their summary. If a signal arrives, the summary covers the runs so far.
///
/// # Errors
/// Returns an error if the configuration is invalid, or if the summary or the plot cannot be written.
pub async fn run(config: Config) -> Result<ExitReason, Error> {
    let expansion = config.grid.expand().map_err(Error::Compare)?;
    let conditions = expansion.conditions;
    let variables = &config.grid.variables;

    // The warnings come first, because a misspelled placeholder is a likely cause of an invalid command.
    for warning in template::find_mistakes(&config.commands, variables) {
        print_message(&format!("warning: {warning}"));
    }
    check_commands(&config.commands, &conditions)?;
    let plot = config.plot_path.as_deref().map(|path| Plot::new(path, &config, &conditions)).transpose()?;
    for reason in &expansion.skipped {
        print_message(&format!("skipping {reason}"));
    }

    let results = execute_runs(&config, &conditions).await?;

    // The runs may have taken hours, so a failure to write one output must not lose the other.
    let settings = Setting::for_table(variables, &conditions);
    let printed = lifecycle::print(&table::render(&results.rows, &settings, config.format));
    report_discarded_runs(&results.discarded);
    report_own_copies(&results.rows);
    if let Some(plot) = plot {
        plot.save(&results.rows)?;
    }
    printed.map(|()| results.exit_reason)
}

/// Checks that every command is valid under every condition, so that a bad value does not abort the runs halfway.
fn check_commands(templates: &[String], conditions: &[Condition]) -> Result<(), Error> {
    // Only a run can tell which nodes exist, so any name is accepted here.
    let resolve_node = |name: &str| parse_node_index(name).map(|_| placeholder_peer());

    for condition in conditions {
        for template in templates {
            let command = condition.fill(template, 1);
            script::check_line(&command, script::Network { find_node: &resolve_node, is_demo: true, ids: None })
                .map_err(|error| Error::Compare(format!("invalid command `{}`: {error}", sanitize_input(&command))))?;
        }
    }
    Ok(())
}

/// Executes the runs until all have finished or a signal arrives. Runs that are still in progress are then killed.
async fn execute_runs(config: &Config, conditions: &[Condition]) -> Result<Results, Error> {
    let mut stop_signal = pin!(session::shutdown_signal()?);
    let mut progress = ProgressLine::new();

    // Going seed by seed keeps the number of runs about equal in all rows, in case the user interrupts.
    let schedule = (1..=config.runs).flat_map(|seed| (0..conditions.len()).map(move |row| (row, seed)));
    let mut runs = stream::iter(schedule)
        .map(async |(row, seed)| (row, seed, trial::run_once(config, &conditions[row], seed).await))
        .buffer_unordered(config.jobs);

    let total = conditions.len() * usize::from(config.runs);
    let mut completed = 0;
    let mut measurements = vec![Vec::new(); conditions.len()];
    let mut discarded = Vec::new();

    let exit_reason = loop {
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
            RunOutcome::Measured(measurement) => measurements[row].push(measurement),
            RunOutcome::Discarded(reason) => discarded.push(format!("{}: {reason}", conditions[row].format_run(seed))),
        }
    };

    let rows = iter::zip(conditions, measurements)
        .filter(|(_, measurements)| !measurements.is_empty())
        .map(|(condition, measurements)| Row::new(condition.clone(), measurements))
        .collect();
    Ok(Results { rows, discarded, exit_reason })
}

fn format_progress(completed: usize, total: usize) -> String {
    let bar = "#".repeat(PROGRESS_BAR_WIDTH * completed / total);
    format!("[{bar:<PROGRESS_BAR_WIDTH$}] {completed} of {total} runs")
}

fn report_discarded_runs(discarded: &[String]) {
    if let Some(first) = discarded.first() {
        let runs = pluralize(discarded.len(), "failed run");
        print_message(&format!("excluded {runs} from the results\n  first failure: {}", escape_unsafe_chars(first)));
    }
}

/// Points out queries that would have succeeded without the network, because they inflate the success rate.
fn report_own_copies(rows: &[Row]) {
    let own_copies: usize = rows.iter().map(|row| row.own_copies).sum();
    if own_copies > 0 {
        let runs = pluralize(rows.iter().map(|row| row.runs).sum(), "run");
        print_message(&format!(
            "note: in {own_copies} of {runs}, `get` found the value in the node's own store. To measure only \
             retrieval from peers, add -c \"be far:1\" before the `get`"
        ));
    }
}
