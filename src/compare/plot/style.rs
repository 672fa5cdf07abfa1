//! The colors, markers and dash patterns that tell the lines of a plot apart, even in grayscale.

/// The Okabe-Ito palette, which is safe for color-blind readers. Its yellow is too faint on white, and is left out.
const COLORS: [&str; 7] = ["#0072b2", "#d55e00", "#009e73", "#000000", "#cc79a7", "#e69f00", "#56b4e9"];

/// The outlines of a circle, a square, a triangle, a diamond and an inverted triangle, relative to their centers.
///
/// The numbers of colors, markers and dash patterns are coprime, so no two lines of a plot share more than one of them.
const MARKERS: [&str; 5] = [
    "m-4.2 0a4.2 4.2 0 1 0 8.4 0a4.2 4.2 0 1 0-8.4 0z",
    "m-3.8-3.8h7.6v7.6h-7.6z",
    "m0-5.6l5.2 9h-10.4z",
    "m0-5.4l5 5.4l-5 5.4l-5-5.4z",
    "m0 5.6l5.2-9h-10.4z",
];

const DASH_PATTERNS: [&str; 4] = ["none", "7 3", "2 2.5", "8 3 2 3"];

#[derive(Clone, Copy)]
pub(super) struct Style {
    color: &'static str,
    marker: &'static str,
    dash_pattern: &'static str,
}

impl Style {
    pub(super) fn for_series(index: usize) -> Self {
        Self {
            color: COLORS[index % COLORS.len()],
            marker: MARKERS[index % MARKERS.len()],
            dash_pattern: DASH_PATTERNS[index % DASH_PATTERNS.len()],
        }
    }

    /// Returns the element for a marker. Its white edge sets it off from the lines behind it.
    pub(super) fn marker(self, x: f64, y: f64) -> String {
        let Self { color, marker, .. } = self;
        format!(r#"<path class="marker" d="M{x:.1} {y:.1}{marker}" fill="{color}" stroke="white" stroke-width="0.7"/>"#)
    }

    /// Returns the element for a line through `points`, which is a list of `x,y` pairs.
    pub(super) fn line(self, points: &str) -> String {
        let Self { color, dash_pattern, .. } = self;
        format!(
            r#"<polyline points="{points}" fill="none" stroke="{color}" stroke-width="1.8" stroke-dasharray="{dash_pattern}"/>"#
        )
    }

    /// Returns the element for a vertical error bar with a cap at each end.
    pub(super) fn error_bar(self, x: f64, top: f64, bottom: f64) -> String {
        let color = self.color;
        let outline = format!("M{x:.1} {top:.1}m-3 0h6m-3 0V{bottom:.1}m-3 0h6");
        format!(r#"<path class="interval" d="{outline}" fill="none" stroke="{color}" stroke-width="1.1"/>"#)
    }
}
