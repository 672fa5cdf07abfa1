//! Places the values of a setting on the x axis.

use std::iter;

use kadscope_engine::format::count_to_f64;

/// The smallest ratio of the largest to the smallest value for which a logarithmic scale is considered.
const MIN_LOG_RANGE: f64 = 10.0;
/// How much farther apart a logarithmic scale must put the two closest values to be preferred.
const MIN_LOG_GAIN: f64 = 2.0;
/// The space before the first and after the last number, as a fraction of the axis.
const NUMERIC_PADDING: f64 = 0.08;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Scale {
    Linear,
    Logarithmic,
    /// The values have no numeric order, and are spaced evenly.
    Categorical,
}

/// A value on the axis.
pub(super) struct Tick {
    pub(super) value: String,
    /// The distance from the left end, as a fraction of the axis.
    pub(super) position: f64,
}

/// An axis with one tick for each measured value.
pub(super) struct Axis {
    scale: Scale,
    /// The ticks from left to right.
    ticks: Vec<Tick>,
}

impl Axis {
    /// Creates an axis for `values`, which must be distinct.
    pub(super) fn new(values: &[String]) -> Self {
        let Some(numbers) = parse_numbers(values) else {
            let center = |index| (count_to_f64(index) + 0.5) / count_to_f64(values.len());
            return Self::from_positions(Scale::Categorical, values, (0..values.len()).map(center).collect());
        };

        let linear = Self::from_positions(Scale::Linear, values, normalize(&numbers));
        if min(&numbers) <= 0.0 || max(&numbers) / min(&numbers) < MIN_LOG_RANGE {
            return linear;
        }

        let logarithms: Vec<f64> = numbers.iter().copied().map(f64::ln).collect();
        let logarithmic = Self::from_positions(Scale::Logarithmic, values, normalize(&logarithms));
        if logarithmic.smallest_gap() > MIN_LOG_GAIN * linear.smallest_gap() { logarithmic } else { linear }
    }

    fn from_positions(scale: Scale, values: &[String], positions: Vec<f64>) -> Self {
        let mut ticks: Vec<Tick> =
            iter::zip(values, positions).map(|(value, position)| Tick { value: value.clone(), position }).collect();
        ticks.sort_by(|a, b| a.position.total_cmp(&b.position));
        Self { scale, ticks }
    }

    pub(super) fn ticks(&self) -> &[Tick] {
        &self.ticks
    }

    /// Returns the position of one of the values from which the axis was created.
    pub(super) fn position(&self, value: &str) -> f64 {
        self.ticks.iter().find(|tick| tick.value == value).expect("every value has a tick").position
    }

    /// Returns the smallest distance between two ticks, or the whole length if there is only one.
    pub(super) fn smallest_gap(&self) -> f64 {
        self.ticks.array_windows().map(|[tick, next]| next.position - tick.position).fold(1.0, f64::min)
    }

    pub(super) fn is_logarithmic(&self) -> bool {
        self.scale == Scale::Logarithmic
    }

    pub(super) fn is_categorical(&self) -> bool {
        self.scale == Scale::Categorical
    }
}

/// Reads the values as numbers, percentages or durations. Returns `None` unless they span a range without ties.
fn parse_numbers(values: &[String]) -> Option<Vec<f64>> {
    let parse_all =
        |parse: fn(&str) -> Option<f64>| values.iter().map(|value| parse(value)).collect::<Option<Vec<_>>>();
    let numbers =
        parse_all(parse_finite).or_else(|| parse_all(parse_percentage)).or_else(|| parse_all(parse_seconds))?;

    let mut sorted = numbers.clone();
    sorted.sort_by(f64::total_cmp);
    let has_no_ties = sorted.array_windows().all(|[a, b]| a < b);
    let has_range = (max(&numbers) - min(&numbers)).is_normal();
    (has_no_ties && has_range).then_some(numbers)
}

fn parse_finite(text: &str) -> Option<f64> {
    text.parse::<f64>().ok().filter(|number| number.is_finite())
}

fn parse_percentage(text: &str) -> Option<f64> {
    parse_finite(text.strip_suffix('%')?)
}

fn parse_seconds(text: &str) -> Option<f64> {
    humantime::parse_duration(text).ok().map(|duration| duration.as_secs_f64())
}

/// Maps numbers linearly to positions on the axis.
fn normalize(numbers: &[f64]) -> Vec<f64> {
    let start = min(numbers);
    let range = max(numbers) - start;
    numbers.iter().map(|number| NUMERIC_PADDING + (number - start) / range * (1.0 - 2.0 * NUMERIC_PADDING)).collect()
}

fn min(numbers: &[f64]) -> f64 {
    numbers.iter().copied().fold(f64::INFINITY, f64::min)
}

fn max(numbers: &[f64]) -> f64 {
    numbers.iter().copied().fold(f64::NEG_INFINITY, f64::max)
}
