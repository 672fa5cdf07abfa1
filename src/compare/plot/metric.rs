//! The measurements that a plot can show on its y axis.

use crate::compare::summary::{Estimate, Row};

/// What the y axis shows.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, clap::ValueEnum)]
pub enum Metric {
    #[default]
    Success,
    Hops,
    Requests,
    Time,
}

impl Metric {
    /// Returns the value of a row and its error bar, in the unit of the axis.
    pub(super) fn estimate(self, row: &Row) -> Estimate {
        match self {
            Self::Success => {
                Estimate { value: row.success_rate() * 100.0, low: row.rate_low * 100.0, high: row.rate_high * 100.0 }
            }
            Self::Hops => row.mean_with_error(|run| run.rounds.into()),
            Self::Requests => row.mean_with_error(|run| run.asked),
            Self::Time => Estimate { value: row.median_ms, low: row.p10_ms, high: row.p90_ms },
        }
    }

    /// Returns the title of the axis. `query` is the kind of the measured query, if all rows have the same.
    pub(super) fn title(self, query: Option<&str>) -> String {
        let (name, unit) = match self {
            Self::Success => ("success rate", " (%)"),
            Self::Hops => ("mean hops", ""),
            Self::Requests => ("mean requests", ""),
            Self::Time => ("median time", " (ms)"),
        };
        match query {
            Some(query) => format!("{name} of “{query}”{unit}"),
            None => format!("{name}{unit}"),
        }
    }

    /// Returns what the error bars mean.
    pub(super) fn describe_error_bars(self) -> &'static str {
        match self {
            Self::Success => "95% CI (Wilson)",
            Self::Hops | Self::Requests => "standard error of the mean",
            Self::Time => "10th to 90th percentile",
        }
    }
}
