//! Chooses the range and the ticks of the y axis.

/// The axis has at most this many intervals between its ticks.
const MAX_INTERVALS: u8 = 6;
/// The smallest distance between two ticks. Times are measured in milliseconds, and no query takes less than this.
const MIN_STEP: f64 = 0.1;

/// A linear axis that starts at zero, with ticks at round numbers.
pub(super) struct YAxis {
    step: f64,
    intervals: u8,
}

impl YAxis {
    /// Creates the shortest axis that includes `max`.
    pub(super) fn new(max: f64) -> Self {
        let mut magnitude = MIN_STEP;
        loop {
            for step in [magnitude, 2.0 * magnitude, 5.0 * magnitude] {
                if let Some(intervals) = (1..=MAX_INTERVALS).find(|&count| f64::from(count) * step >= max) {
                    return Self { step, intervals };
                }
            }
            magnitude *= 10.0;
        }
    }

    /// Returns the distance of a value from the bottom, as a fraction of the axis.
    pub(super) fn position(&self, value: f64) -> f64 {
        value / (self.step * f64::from(self.intervals))
    }

    /// Returns the values that have a tick, from the bottom to the top.
    pub(super) fn ticks(&self) -> impl Iterator<Item = f64> {
        (0..=self.intervals).map(|index| f64::from(index) * self.step)
    }

    pub(super) fn label(&self, value: f64) -> String {
        let decimals = usize::from(self.step < 1.0);
        format!("{value:.decimals$}")
    }
}
