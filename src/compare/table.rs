//! The runs of `compare` in sum: as a table with a chart, as CSV, or as JSON.

use std::{
    io::{self, IsTerminal as _},
    time::Duration,
};

use serde::Serialize;

use super::{Condition, Format, Measured};
use kadscope_engine::dht::{Kind, approximately, duration};

/// The columns of CSV, which are fields of JSON.
const FIELDS: &str = "nodes,k,alpha,latency_ms,runs,ok,rate_low,rate_high,requests,failed,steps,median_ms,p90_ms";
/// Columns of the longest bar.
const BAR: u8 = 20;

#[derive(Serialize)]
struct Row {
    #[serde(flatten)]
    condition: Condition,
    runs: usize,
    ok: usize,
    rate_low: f64,
    rate_high: f64,
    /// Means.
    requests: f64,
    failed: f64,
    steps: f64,
    median_ms: f64,
    p90_ms: f64,
    each: Vec<Measured>,
}

impl Row {
    fn of(condition: Condition, mut each: Vec<Measured>) -> Self {
        let (runs, ok) = (each.len(), each.iter().filter(|run| run.ok).count());
        each.sort_by(|one, other| one.ms.total_cmp(&other.ms));
        let [median_ms, p90_ms] = [50, 90].map(|percent| each[(runs * percent).div_ceil(100) - 1].ms);
        each.sort_by_key(|run| run.seed);
        let mean =
            |of: fn(&Measured) -> u32| rounded(each.iter().map(of).map(f64::from).sum::<f64>() / approximately(runs));
        let (requests, failed, steps) = (mean(|run| run.asked), mean(|run| run.failed), mean(|run| run.rounds.into()));
        let [rate_low, rate_high] = range(ok, runs);
        Self { condition, runs, ok, rate_low, rate_high, requests, failed, steps, median_ms, p90_ms, each }
    }
}

/// Returns the range that has the true rate in 95 of 100 cases (Wilson's score interval).
fn range(ok: usize, runs: usize) -> [f64; 2] {
    const Z: f64 = 1.96;
    let (ok, runs) = (approximately(ok), approximately(runs));
    let spread = Z * (ok * (runs - ok) / runs + Z * Z / 4.0).sqrt();
    [-spread, spread].map(|spread| rounded((ok + Z * Z / 2.0 + spread) / (runs + Z * Z)).abs())
}

fn rounded(number: f64) -> f64 {
    (number * 1_000.0).round() / 1_000.0
}

/// Returns the text to print. Conditions without a run are left out.
pub(super) fn of(conditions: &[Condition], runs: Vec<Vec<Measured>>, format: Format) -> String {
    let rows = conditions.iter().zip(runs).filter(|(_, runs)| !runs.is_empty());
    let rows: Vec<Row> = rows.map(|(condition, runs)| Row::of(*condition, runs)).collect();
    match format {
        _ if rows.is_empty() => String::new(),
        Format::Json => rows.iter().filter_map(|row| Some(serde_json::to_string(row).ok()? + "\n")).collect(),
        Format::Csv => rows.iter().flat_map(serde_json::to_value).fold(format!("{FIELDS}\n"), |csv, row| {
            csv + &FIELDS.split(',').map(|field| row[field].to_string()).collect::<Vec<_>>().join(",") + "\n"
        }),
        Format::Table { is_ascii } => table(&rows, if is_ascii { "#" } else { "■" }),
    }
}

/// Returns the table, and on a terminal the chart.
fn table(rows: &[Row], block: &str) -> String {
    let column = |title: &str, cell: &dyn Fn(&Row) -> String| -> Vec<String> {
        std::iter::once(title.to_owned()).chain(rows.iter().map(cell)).collect()
    };
    let mut names =
        vec![column("nodes", &|row| row.condition.nodes.to_string()), column("k", &|row| row.condition.k.to_string())];
    let alpha = column("alpha", &|row| row.condition.alpha.to_string());
    let latency = column("latency", &|row| humantime::format_duration(row.condition.latency).to_string());
    names.extend([alpha, latency].into_iter().filter(|cells| cells[1..].iter().any(|cell| *cell != cells[1])));
    let found = if matches!(rows[0].each[0].kind, Kind::Get | Kind::Providers) { "found" } else { "ok" };
    let time = |ms: f64| duration(Duration::from_secs_f64(ms / 1_000.0));
    let figures = [
        column(found, &|row| format!("{} of {}", row.ok, row.runs)),
        column("likely rate", &|row| format!("{:.0} to {:.0} %", row.rate_low * 100.0, row.rate_high * 100.0)),
        column("requests", &|row| format!("{:.1}", row.requests)),
        column("failed", &|row| format!("{:.1}", row.failed)),
        column("steps", &|row| format!("{:.1}", row.steps)),
        column("median time", &|row| time(row.median_ms)),
        column("90 %", &|row| time(row.p90_ms)),
    ];
    let table = aligned(&[&names[..], &figures].concat());
    if !io::stdout().is_terminal() {
        return table;
    }
    let (width, most) = (usize::from(BAR), rows.iter().map(|row| row.requests).fold(1.0, f64::max));
    let bar = |share: f64| {
        format!("{:width$}", block.repeat((0..BAR).filter(|at| f64::from(*at) + 0.5 < share * f64::from(BAR)).count()))
    };
    names.push(column(&format!("{found:width$}"), &|row| bar(approximately(row.ok) / approximately(row.runs))));
    names.push(column(&format!("{:width$}", "requests"), &|row| bar(row.requests / most)));
    table + "\n" + &aligned(&names)
}

/// Returns columns as lines, each cell at the right of its column.
fn aligned(columns: &[Vec<String>]) -> String {
    let mut lines = vec![Vec::new(); columns[0].len()];
    for cells in columns {
        let width = cells.iter().map(|cell| cell.chars().count()).max().unwrap_or(0);
        lines.iter_mut().zip(cells).for_each(|(line, cell)| line.push(format!("{cell:>width$}")));
    }
    lines.into_iter().map(|line| line.join("  ").trim_end().to_owned() + "\n").collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn few_runs_leave_a_wide_range() {
        let ranges = [(17, 20), (0, 20), (20, 20), (850, 1_000)].map(|(ok, runs)| range(ok, runs));
        assert_eq!(format!("{ranges:?}"), "[[0.64, 0.948], [0.0, 0.161], [0.839, 1.0], [0.827, 0.871]]");
    }
}
