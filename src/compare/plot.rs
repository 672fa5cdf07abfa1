//! Plots the results for `--svg`. This file decides what is shown, and `figure` draws it.

mod axis;
mod figure;
mod metric;
mod style;
mod y_axis;

use std::{
    fs::{self, OpenOptions},
    io,
    path::Path,
};

use super::{
    Config,
    condition::{Condition, Setting, default_alpha},
    summary::Row,
    template,
};
use crate::{lifecycle::Error, stderr::print_message};
use axis::Axis;
use figure::{Figure, Point, Series};
use kadscope_engine::{
    dht::truncate_chars,
    files,
    format::{describe_io_error, escape_unsafe_chars, pluralize},
};
pub use metric::Metric;
use y_axis::YAxis;

/// Limit on the lines of a plot. With more, neither their styles nor their error bars can be told apart.
const MAX_SERIES: usize = 16;
/// Limit on the characters that the plot shows of a name or a value.
const MAX_LABEL_CHARS: usize = 40;
/// Limit on the characters that the caption shows of the commands, which keeps it about as wide as the plot.
const MAX_COMMANDS_CHARS: usize = 100;

/// The plan for a plot, which is made before the runs so that problems are reported early.
pub(super) struct Plot<'a> {
    path: &'a Path,
    commands: &'a [String],
    metric: Metric,
    x_setting: Setting<'a>,
    /// The settings whose combinations each get a line.
    series_settings: Vec<Setting<'a>>,
    /// The settings that are the same for all points, and are named in the caption.
    fixed_settings: Vec<Setting<'a>>,
}

impl<'a> Plot<'a> {
    /// Plans a plot of `conditions`, which must not be empty, and checks that it can be drawn and saved.
    pub(super) fn new(path: &'a Path, config: &'a Config, conditions: &[Condition]) -> Result<Self, Error> {
        let mut settings = Setting::all(&config.grid.variables);
        // The default alpha follows k. Treating it as a setting of its own would split the lines of a plot over k.
        if Setting::Alpha.varies(conditions)
            && conditions.iter().all(|condition| condition.alpha == default_alpha(condition.k))
        {
            settings.retain(|&setting| setting != Setting::Alpha);
        }

        let x_setting = choose_x_setting(&settings, conditions);
        settings.retain(|&setting| setting != x_setting);
        let (series_settings, fixed_settings) = settings.into_iter().partition(|setting| setting.varies(conditions));
        let plot = Self {
            path,
            commands: &config.commands,
            metric: config.plot_metric,
            x_setting,
            series_settings,
            fixed_settings,
        };

        let series_count = distinct(conditions.iter().map(|condition| plot.series_key(condition))).len();
        if series_count > MAX_SERIES {
            return Err(Error::Compare(format!(
                "the plot would have {series_count} lines, but the limit is {MAX_SERIES}; list fewer values, or use \
                 --csv instead of --svg"
            )));
        }
        check_writable(path).map_err(|error| {
            let reason = describe_io_error(&error);
            Error::Compare(format!("cannot write {}: {reason}; pass another file to --svg", path.display()))
        })?;
        Ok(plot)
    }

    pub(super) fn save(&self, rows: &[Row]) -> Result<(), Error> {
        if rows.is_empty() {
            print_message(&format!("{} was not saved, because there are no results to plot", self.path.display()));
            return Ok(());
        }

        let svg = self.figure(rows).render();
        files::replace(self.path, svg.as_bytes(), files::DEFAULT_FILE_MODE)
            .map_err(|error| Error::SavePage(self.path.to_owned(), error))?;
        print_message(&format!("saved the plot to {}", self.path.display()));
        Ok(())
    }

    fn figure(&self, rows: &[Row]) -> Figure {
        let x_values = distinct(rows.iter().map(|row| self.x_setting.value(&row.condition)));
        let x_axis = Axis::new(&x_values);
        let series_keys = distinct(rows.iter().map(|row| self.series_key(&row.condition)));
        let series = series_keys.iter().map(|key| self.series(key, rows, &x_axis)).collect();

        let kind = rows[0].kind();
        let has_one_kind = rows.iter().all(|row| row.kind() == kind);
        let y_max = match self.metric {
            Metric::Success => 100.0,
            metric => rows.iter().map(|row| metric.estimate(row).high).fold(0.0, f64::max),
        };

        Figure {
            x_title: self.format_x_title(&x_axis),
            y_title: self.metric.title(has_one_kind.then(|| kind.word())),
            caption: self.caption(rows),
            x_axis,
            y_axis: YAxis::new(y_max),
            series,
        }
    }

    /// Describes the experiment, so that the plot can be understood without the command line that made it.
    fn caption(&self, rows: &[Row]) -> Vec<String> {
        let commands = escape_unsafe_chars(&self.commands.join("; "));
        let mut setup = self.format_fixed_settings(&rows[0].condition);
        if !setup.is_empty() {
            setup.push_str("; ");
        }
        let offset = if self.series_settings.is_empty() { "" } else { " Points are offset horizontally for clarity." };

        vec![
            format!("Commands: {}", truncate_chars(&commands, MAX_COMMANDS_CHARS)),
            format!("Setup: {setup}{} per point", format_run_count(rows)),
            format!("Error bars: {}.{offset}", self.metric.describe_error_bars()),
        ]
    }

    /// Returns the values that determine which line a condition belongs to.
    fn series_key(&self, condition: &Condition) -> Vec<String> {
        self.series_settings.iter().map(|setting| setting.value(condition)).collect()
    }

    fn series(&self, key: &[String], rows: &[Row], x_axis: &Axis) -> Series {
        let rows: Vec<&Row> = rows.iter().filter(|row| self.series_key(&row.condition) == key).collect();
        let to_point = |row: &&Row| Point {
            position: x_axis.position(&self.x_setting.value(&row.condition)),
            estimate: self.metric.estimate(row),
        };

        let mut points: Vec<Point> = rows.iter().map(to_point).collect();
        points.sort_by(|a, b| a.position.total_cmp(&b.position));
        Series { label: self.format_settings(&self.series_settings, &rows[0].condition), points }
    }

    fn format_x_title(&self, x_axis: &Axis) -> String {
        let name = match self.x_setting {
            Setting::Nodes => "network size (nodes)".to_owned(),
            Setting::K => "bucket size k".to_owned(),
            Setting::Alpha => "concurrency α".to_owned(),
            Setting::Latency => "one-way latency".to_owned(),
            other => format_name(other),
        };
        let unit = if self.is_percentage(self.x_setting) { " (%)" } else { "" };
        let scale = if x_axis.is_logarithmic() { ", log scale" } else { "" };
        format!("{name}{unit}{scale}")
    }

    /// Lists the fixed settings, except for features that are turned off.
    fn format_fixed_settings(&self, condition: &Condition) -> String {
        let mut settings = self.fixed_settings.clone();
        settings.retain(|setting| match setting {
            Setting::Latency => !condition.latency.is_zero(),
            Setting::DisjointPaths => condition.disjoint_paths,
            Setting::SlowAfter => condition.slow_after.is_some(),
            _ => true,
        });
        self.format_settings(&settings, condition)
    }

    /// Lists settings with their values, as in `200 nodes, k = 4`.
    fn format_settings(&self, settings: &[Setting<'_>], condition: &Condition) -> String {
        let format_setting = |&setting: &Setting<'_>| {
            let name = format_name(setting);
            let value = truncate_chars(&setting.value(condition), MAX_LABEL_CHARS);
            match setting {
                Setting::Nodes => pluralize(condition.nodes, "node"),
                Setting::DisjointPaths => format!("{name} {value}"),
                _ if self.is_percentage(setting) => format!("{name} = {value}%"),
                _ => format!("{name} = {value}"),
            }
        };
        settings.iter().map(format_setting).collect::<Vec<_>>().join(", ")
    }

    fn is_percentage(&self, setting: Setting<'_>) -> bool {
        matches!(setting, Setting::Variable(name) if template::is_percentage(self.commands, name))
    }
}

/// Chooses the first variable with several values, or else the first option with several values.
fn choose_x_setting<'a>(settings: &[Setting<'a>], conditions: &[Condition]) -> Setting<'a> {
    let rank = |setting: &Setting<'_>| {
        let is_fixed = !setting.varies(conditions);
        let is_option = !matches!(setting, Setting::Variable(_));
        (is_fixed, is_option)
    };
    settings.iter().copied().min_by_key(rank).unwrap_or(Setting::Nodes)
}

/// Returns the name of a setting as a reader of the plot expects it. A variable cannot have spaces, so `_` stands in.
fn format_name(setting: Setting<'_>) -> String {
    match setting {
        Setting::Alpha => "α".to_owned(),
        other => truncate_chars(&other.name().replace('_', " "), MAX_LABEL_CHARS),
    }
}

fn format_run_count(rows: &[Row]) -> String {
    let fewest = rows.iter().map(|row| row.runs).min().unwrap_or(0);
    let most = rows.iter().map(|row| row.runs).max().unwrap_or(0);
    if fewest == most { pluralize(most, "run") } else { format!("{fewest} to {most} runs") }
}

/// Returns the items without repetitions, in the order in which they first appear.
fn distinct<T: PartialEq>(items: impl Iterator<Item = T>) -> Vec<T> {
    let mut unique = Vec::new();
    for item in items {
        if !unique.contains(&item) {
            unique.push(item);
        }
    }
    unique
}

/// Checks that a file can be written, without changing it or leaving a new one behind.
fn check_writable(path: &Path) -> io::Result<()> {
    match fs::metadata(path) {
        Ok(metadata) if metadata.is_file() || metadata.is_dir() => OpenOptions::new().write(true).open(path).map(drop),
        // Opening a pipe would block, and closing it again would end its reader.
        Ok(_) => Ok(()),
        Err(error) if error.kind() == io::ErrorKind::NotFound => {
            OpenOptions::new().append(true).create(true).open(path)?;
            // If the path is a symbolic link, the new file is its target.
            fs::remove_file(fs::canonicalize(path)?)
        }
        Err(error) => Err(error),
    }
}
