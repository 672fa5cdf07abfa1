//! Formats the results of `compare` as a table with a bar chart, as CSV, or as JSON Lines.

use std::{
    io::{self, IsTerminal as _},
    iter,
    time::Duration,
};

use serde_json::Value;

use super::{Format, condition::Setting, limits::CSV_COLUMNS, summary::Row};
use crate::view::display_width;
use kadscope_engine::{dht::Kind, export::escape_formulas, format::format_short_duration};

/// The width of a full bar in terminal columns.
const BAR_WIDTH: u8 = 20;

/// Renders the results. `settings` are those that identify a row of the table.
pub(super) fn render(rows: &[Row], settings: &[Setting<'_>], format: Format) -> String {
    if rows.is_empty() {
        return String::new();
    }

    match format {
        Format::Json => rows.iter().flat_map(serde_json::to_string).map(|json| json + "\n").collect(),
        Format::Csv => render_csv(rows).expect("writing CSV to memory cannot fail"),
        Format::Table { ascii } => render_table(rows, settings, if ascii { "#" } else { "■" }),
    }
}

/// Renders the rows as CSV, with a column for each variable after the built-in ones.
fn render_csv(rows: &[Row]) -> io::Result<String> {
    let mut columns: Vec<&str> = CSV_COLUMNS.to_vec();
    if rows[0].condition.slow_after.is_some() {
        columns.push("slow_after");
    }
    columns.extend(rows[0].condition.bindings.iter().map(|binding| binding.name.as_str()));

    let mut writer = csv::Writer::from_writer(Vec::new());
    writer.write_record(&columns)?;
    for row in rows {
        let fields = serde_json::to_value(row)?;
        writer.write_record(columns.iter().map(|&column| format_csv_cell(&fields[column])))?;
    }

    let bytes = writer.into_inner().map_err(csv::IntoInnerError::into_error)?;
    String::from_utf8(bytes).map_err(io::Error::other)
}

/// Formats a number as in the JSON output, and a text so that a spreadsheet cannot mistake it for a formula.
fn format_csv_cell(value: &Value) -> String {
    match value {
        Value::String(text) => escape_formulas(text),
        other => other.to_string(),
    }
}

/// Renders the table. If standard output is a terminal, a chart with bars made of `bar_symbol` follows.
fn render_table(rows: &[Row], settings: &[Setting<'_>], bar_symbol: &str) -> String {
    let is_retrieval = rows.iter().all(|row| matches!(row.kind(), Kind::Get | Kind::Providers));
    let success_title = if is_retrieval { "found" } else { "ok" };
    let format_ms = |ms: f64| format_short_duration(Duration::from_secs_f64(ms / 1_000.0));

    let mut columns = setting_columns(rows, settings);
    columns.extend([
        TextColumn::new(success_title, rows, |row| format!("{} of {}", row.ok, row.runs)),
        TextColumn::new("95% CI", rows, |row| format!("{:.0}-{:.0}%", row.rate_low * 100.0, row.rate_high * 100.0)),
        TextColumn::new("requests", rows, |row| format!("{:.1}", row.mean_requests)),
        TextColumn::new("failed", rows, |row| format!("{:.1}", row.mean_failed)),
        TextColumn::new("hops", rows, |row| format!("{:.1}", row.mean_steps)),
        TextColumn::new("median time", rows, |row| format_ms(row.median_ms)),
        TextColumn::new("p90 time", rows, |row| format_ms(row.p90_ms)),
    ]);
    if rows.iter().any(|row| row.own_copies > 0) {
        columns.push(TextColumn::new("own copy", rows, |row| row.own_copies.to_string()));
    }

    let mut output = align_columns(&columns);
    if io::stdout().is_terminal() {
        output.push('\n');
        output.push_str(&render_chart(rows, settings, success_title, bar_symbol));
    }
    output
}

/// Renders one bar for the success rate and one for the mean number of requests in each row.
fn render_chart(rows: &[Row], settings: &[Setting<'_>], success_title: &str, bar_symbol: &str) -> String {
    let width = usize::from(BAR_WIDTH);
    let align_left = |text: &str| format!("{text:width$}");
    let bar = |fraction: f64| {
        let length = (0..BAR_WIDTH).filter(|&cell| f64::from(cell) + 0.5 < fraction * f64::from(BAR_WIDTH)).count();
        align_left(&bar_symbol.repeat(length))
    };
    let max_requests = rows.iter().map(|row| row.mean_requests).fold(1.0, f64::max);

    let mut columns = setting_columns(rows, settings);
    columns.extend([
        TextColumn::new(&align_left(success_title), rows, |row| bar(row.success_rate())),
        TextColumn::new(&align_left("requests"), rows, |row| bar(row.mean_requests / max_requests)),
    ]);
    align_columns(&columns)
}

fn setting_columns(rows: &[Row], settings: &[Setting<'_>]) -> Vec<TextColumn> {
    settings.iter().map(|setting| TextColumn::new(setting.name(), rows, |row| setting.value(&row.condition))).collect()
}

struct TextColumn {
    title: String,
    cells: Vec<String>,
}

impl TextColumn {
    fn new(title: &str, rows: &[Row], format_cell: impl Fn(&Row) -> String) -> Self {
        Self { title: title.to_owned(), cells: rows.iter().map(format_cell).collect() }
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
        let width = column.lines().map(|text| display_width(text)).max().unwrap_or(0);
        for (line, text) in lines.iter_mut().zip(column.lines()) {
            line.push(" ".repeat(width - display_width(text)) + text);
        }
    }
    lines.into_iter().map(|line| line.join("  ").trim_end().to_owned() + "\n").collect()
}
