//! Computes the statistics of the runs of a comparison.

use serde::Serialize;

use super::{condition::Condition, trial::Measurement};
use kadscope_engine::{dht::Kind, format::count_to_f64, state::requests::percentile};

/// The z-score for a 95% confidence interval.
const Z_95: f64 = 1.96;

/// A measured value with the ends of its error bar.
#[derive(Clone, Copy)]
pub(super) struct Estimate {
    pub(super) value: f64,
    pub(super) low: f64,
    pub(super) high: f64,
}

/// The statistics of all runs with the same condition.
#[derive(Serialize)]
pub(super) struct Row {
    #[serde(flatten)]
    pub(super) condition: Condition,
    pub(super) runs: usize,
    /// The number of runs whose query succeeded.
    pub(super) ok: usize,
    /// The lower bound of the 95% confidence interval for the success rate.
    pub(super) rate_low: f64,
    /// The upper bound of that interval.
    pub(super) rate_high: f64,
    #[serde(rename = "requests")]
    pub(super) mean_requests: f64,
    #[serde(rename = "failed")]
    pub(super) mean_failed: f64,
    #[serde(rename = "steps")]
    pub(super) mean_steps: f64,
    pub(super) median_ms: f64,
    #[serde(skip)]
    pub(super) p10_ms: f64,
    pub(super) p90_ms: f64,
    /// The number of runs whose `get` found the value in the node's own store.
    #[serde(rename = "own_copy")]
    pub(super) own_copies: usize,
    /// The individual runs, ordered by seed.
    #[serde(rename = "each")]
    measurements: Vec<Measurement>,
}

impl Row {
    /// Summarizes `measurements`, which must not be empty.
    pub(super) fn new(condition: Condition, mut measurements: Vec<Measurement>) -> Self {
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
            median_ms: percentile(&durations, 50).unwrap_or_default(),
            p10_ms: percentile(&durations, 10).unwrap_or_default(),
            p90_ms: percentile(&durations, 90).unwrap_or_default(),
            own_copies: measurements.iter().filter(|run| run.own_copy).count(),
            measurements,
        }
    }

    /// Returns the kind of the measured query.
    pub(super) fn kind(&self) -> Kind {
        self.measurements[0].kind
    }

    /// Returns the fraction of the runs whose query succeeded.
    pub(super) fn success_rate(&self) -> f64 {
        count_to_f64(self.ok) / count_to_f64(self.runs)
    }

    /// Returns the mean of a count, plus and minus its standard error. A single run has no error.
    pub(super) fn mean_with_error(&self, field: fn(&Measurement) -> u32) -> Estimate {
        let value = mean(&self.measurements, field);
        let squares: f64 = self.measurements.iter().map(|run| (f64::from(field(run)) - value).powi(2)).sum();
        let variance = squares / count_to_f64((self.runs - 1).max(1));
        let error = (variance / count_to_f64(self.runs)).sqrt();
        Estimate { value, low: value - error, high: value + error }
    }
}

fn mean(measurements: &[Measurement], field: fn(&Measurement) -> u32) -> f64 {
    let sum: f64 = measurements.iter().map(field).map(f64::from).sum();
    round_to_thousandths(sum / count_to_f64(measurements.len()))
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn confidence_interval_narrows_with_more_runs() {
        let intervals = [(17, 20), (0, 20), (20, 20), (850, 1_000)].map(|(ok, runs)| wilson_interval(ok, runs));
        assert_eq!(format!("{intervals:?}"), "[(0.64, 0.948), (0.0, 0.161), (0.839, 1.0), (0.827, 0.871)]");
    }
}
