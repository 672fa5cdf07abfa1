//! Summarizes the runs of `compare` as a table with a bar chart, as CSV, or as JSON Lines.

use std::{
    io::{self, IsTerminal as _},
    iter,
    time::Duration,
};

use serde::Serialize;

use super::{Condition, Format, Measurement};
use kadscope_engine::dht::{Kind, count_to_f64, format_short_duration};

/// The columns of the CSV output. Each is also a field of the JSON output.
const CSV_COLUMNS: [&str; 13] = [
    "nodes",
    "k",
    "alpha",
    "latency_ms",
    "runs",
    "ok",
    "rate_low",
    "rate_high",
    "requests",
    "failed",
    "steps",
    "median_ms",
    "p90_ms",
];

/// The width of a full bar in terminal columns.
const BAR_WIDTH: u8 = 20;

/// The z-score for a 95% confidence interval.
const Z_95: f64 = 1.96;

/// The statistics of all runs with the same condition.
#[derive(Serialize)]
struct Row {
    #[serde(flatten)]
    condition: Condition,
    runs: usize,
    /// The number of runs whose query succeeded.
    ok: usize,
    /// The lower bound of the 95% confidence interval for the success rate.
    rate_low: f64,
    /// The upper bound of that interval.
    rate_high: f64,
    #[serde(rename = "requests")]
    mean_requests: f64,
    #[serde(rename = "failed")]
    mean_failed: f64,
    #[serde(rename = "steps")]
    mean_steps: f64,
    median_ms: f64,
    p90_ms: f64,
    /// The individual runs, ordered by seed.
    #[serde(rename = "each")]
    measurements: Vec<Measurement>,
}

impl Row {
    /// Summarizes `measurements`, which must not be empty.
    fn new(condition: Condition, mut measurements: Vec<Measurement>) -> Self {
        measurements.sort_by_key(|run| run.seed);

        let runs = measurements.len();
        let ok = measurements.iter().filter(|run| run.ok).count();
        let (rate_low, rate_high) = wilson_interval(ok, runs);

        let mut durations: Vec<f64> = measurements.iter().map(|run| run.duration_ms).collect();
        durations.sort_by(f64::total_cmp);

        Self {
            condition,
            runs,
            ok,
            rate_low,
            rate_high,
            mean_requests: mean(&measurements, |run| run.asked),
            mean_failed: mean(&measurements, |run| run.failed),
            mean_steps: mean(&measurements, |run| run.rounds.into()),
            median_ms: percentile(&durations, 50),
            p90_ms: percentile(&durations, 90),
            measurements,
        }
    }
}

fn mean(measurements: &[Measurement], field: fn(&Measurement) -> u32) -> f64 {
    let sum: f64 = measurements.iter().map(field).map(f64::from).sum();
    round_to_thousandths(sum / count_to_f64(measurements.len()))
}

/// Returns a percentile of sorted values by the nearest-rank method.
fn percentile(sorted: &[f64], percent: usize) -> f64 {
    let rank = (sorted.len() * percent).div_ceil(100);
    sorted[rank - 1]
}

/// Returns the lower and upper bound of the 95% Wilson score interval for a success rate.
fn wilson_interval(successes: usize, trials: usize) -> (f64, f64) {
    let successes = count_to_f64(successes);
    let trials = count_to_f64(trials);
    let z_squared = Z_95 * Z_95;

    let center = successes + z_squared / 2.0;
    let margin = Z_95 * (successes * (trials - successes) / trials + z_squared / 4.0).sqrt();
    // `abs` keeps a lower bound of zero from being printed as `-0.0`.
    let to_rate = |bound: f64| round_to_thousandths(bound / (trials + z_squared)).abs();
    (to_rate(center - margin), to_rate(center + margin))
}

fn round_to_thousandths(number: f64) -> f64 {
    (number * 1_000.0).round() / 1_000.0
}

/// Renders the summary. `runs` holds the measurements for each condition; conditions without any are left out.
pub(super) fn render(conditions: &[Condition], runs: Vec<Vec<Measurement>>, format: Format) -> String {
    let rows: Vec<Row> = iter::zip(conditions, runs)
        .filter(|(_, measurements)| !measurements.is_empty())
        .map(|(condition, measurements)| Row::new(*condition, measurements))
        .collect();
    if rows.is_empty() {
        return String::new();
    }

    match format {
        Format::Json => rows.iter().flat_map(serde_json::to_string).map(|json| json + "\n").collect(),
        Format::Csv => render_csv(&rows).expect("writing CSV to memory cannot fail"),
        Format::Table { ascii } => render_table(&rows, if ascii { "#" } else { "■" }),
    }
}

/// Renders the rows as CSV, with numbers formatted as in the JSON output. No cell holds text, so a spreadsheet cannot
/// mistake one for a formula.
fn render_csv(rows: &[Row]) -> io::Result<String> {
    let mut writer = csv::Writer::from_writer(Vec::new());
    writer.write_record(CSV_COLUMNS)?;
    for row in rows {
        let fields = serde_json::to_value(row)?;
        writer.write_record(CSV_COLUMNS.map(|column| fields[column].to_string()))?;
    }

    let bytes = writer.into_inner().map_err(csv::IntoInnerError::into_error)?;
    String::from_utf8(bytes).map_err(io::Error::other)
}

/// Renders the table. If standard output is a terminal, a chart with bars made of `bar_symbol` follows.
fn render_table(rows: &[Row], bar_symbol: &str) -> String {
    let is_retrieval = matches!(rows[0].measurements[0].kind, Kind::Get | Kind::Providers);
    let success_title = if is_retrieval { "found" } else { "ok" };
    let format_ms = |ms: f64| format_short_duration(Duration::from_secs_f64(ms / 1_000.0));

    let mut columns = condition_columns(rows);
    columns.extend([
        TextColumn::new(success_title, rows, |row| format!("{} of {}", row.ok, row.runs)),
        TextColumn::new("likely rate", rows, |row| {
            format!("{:.0} to {:.0} %", row.rate_low * 100.0, row.rate_high * 100.0)
        }),
        TextColumn::new("requests", rows, |row| format!("{:.1}", row.mean_requests)),
        TextColumn::new("failed", rows, |row| format!("{:.1}", row.mean_failed)),
        TextColumn::new("steps", rows, |row| format!("{:.1}", row.mean_steps)),
        TextColumn::new("median time", rows, |row| format_ms(row.median_ms)),
        TextColumn::new("90 %", rows, |row| format_ms(row.p90_ms)),
    ]);

    let mut output = align_columns(&columns);
    if io::stdout().is_terminal() {
        output.push('\n');
        output.push_str(&render_chart(rows, success_title, bar_symbol));
    }
    output
}

/// Renders one bar for the success rate and one for the mean number of requests in each row.
fn render_chart(rows: &[Row], success_title: &str, bar_symbol: &str) -> String {
    let width = usize::from(BAR_WIDTH);
    let align_left = |text: &str| format!("{text:width$}");
    let bar = |fraction: f64| {
        let length = (0..BAR_WIDTH).filter(|&cell| f64::from(cell) + 0.5 < fraction * f64::from(BAR_WIDTH)).count();
        align_left(&bar_symbol.repeat(length))
    };
    let max_requests = rows.iter().map(|row| row.mean_requests).fold(1.0, f64::max);

    let mut columns = condition_columns(rows);
    columns.extend([
        TextColumn::new(&align_left(success_title), rows, |row| bar(count_to_f64(row.ok) / count_to_f64(row.runs))),
        TextColumn::new(&align_left("requests"), rows, |row| bar(row.mean_requests / max_requests)),
    ]);
    align_columns(&columns)
}

/// Returns the columns that identify each row. Alpha and latency only appear if they differ between rows.
fn condition_columns(rows: &[Row]) -> Vec<TextColumn> {
    let mut columns = vec![
        TextColumn::new("nodes", rows, |row| row.condition.nodes.to_string()),
        TextColumn::new("k", rows, |row| row.condition.k.to_string()),
    ];
    let optional_columns = [
        TextColumn::new("alpha", rows, |row| row.condition.alpha.to_string()),
        TextColumn::new("latency", rows, |row| humantime::format_duration(row.condition.latency).to_string()),
    ];
    columns.extend(optional_columns.into_iter().filter(TextColumn::has_distinct_cells));
    columns
}

struct TextColumn {
    title: String,
    cells: Vec<String>,
}

impl TextColumn {
    fn new(title: &str, rows: &[Row], format_cell: impl Fn(&Row) -> String) -> Self {
        Self { title: title.to_owned(), cells: rows.iter().map(format_cell).collect() }
    }

    fn has_distinct_cells(&self) -> bool {
        self.cells.iter().any(|cell| *cell != self.cells[0])
    }

    /// Returns the title, followed by the cells.
    fn lines(&self) -> impl Iterator<Item = &String> {
        iter::once(&self.title).chain(&self.cells)
    }
}

/// Lays out the columns side by side, each aligned to the right.
fn align_columns(columns: &[TextColumn]) -> String {
    let mut lines = vec![Vec::new(); columns[0].lines().count()];
    for column in columns {
        let width = column.lines().map(|text| text.chars().count()).max().unwrap_or(0);
        for (line, text) in lines.iter_mut().zip(column.lines()) {
            line.push(format!("{text:>width$}"));
        }
    }
    lines.into_iter().map(|line| line.join("  ").trim_end().to_owned() + "\n").collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn confidence_interval_narrows_with_more_runs() {
        let intervals = [(17, 20), (0, 20), (20, 20), (850, 1_000)].map(|(ok, runs)| wilson_interval(ok, runs));
        assert_eq!(format!("{intervals:?}"), "[(0.64, 0.948), (0.0, 0.161), (0.839, 1.0), (0.827, 0.871)]");
    }
}
