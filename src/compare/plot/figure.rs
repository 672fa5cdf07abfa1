//! Draws a plot with error bars as SVG. All lengths are in pixels.
//!
//! Styles are attributes rather than CSS, because some converters to PDF ignore style sheets.

use std::f64::consts::FRAC_1_SQRT_2;

use super::{MAX_LABEL_CHARS, axis::Axis, style::Style, y_axis::YAxis};
use crate::{
    compare::summary::Estimate,
    view::{display_width, escape_xml},
};
use kadscope_engine::{dht::truncate_chars, format::count_to_f64};

/// The length of the x axis, unless the error bars need more room.
const MIN_PLOT_WIDTH: f64 = 420.0;
/// Limit on the length of the x axis, beyond which the text would be too small on a page.
const MAX_PLOT_WIDTH: f64 = 900.0;
const PLOT_HEIGHT: f64 = 270.0;
/// The space between the ends of the y axis and its outermost ticks, which keeps markers off the x axis.
const Y_PADDING: f64 = 10.0;
/// The space around the whole figure.
const OUTER_MARGIN: f64 = 12.0;
/// The space for the ticks and the title of the y axis, not counting its labels.
const Y_TITLE_WIDTH: f64 = 30.0;
const TICK_LENGTH: f64 = 5.0;

const FONT_SIZE: f64 = 13.0;
const TITLE_FONT_SIZE: f64 = 14.0;
const CAPTION_FONT_SIZE: f64 = 11.0;
const LINE_HEIGHT: f64 = 19.0;
/// The distance from the middle of a digit to its baseline.
const BASELINE_OFFSET: f64 = 4.5;
/// How much wider than Helvetica the font may be that a viewer substitutes for it.
const FONT_WIDTH_TOLERANCE: f64 = 1.12;
/// The smallest space between two labels of the x axis.
const LABEL_GAP: f64 = 6.0;

/// The preferred distance between the error bars of different lines at the same value.
const SERIES_SPACING: f64 = 9.0;
/// The part of the distance between two ticks that the error bars at one tick may take up.
const MAX_GROUP_FRACTION: f64 = 0.6;
/// Limit on the width of the error bars at the first tick, relative to its distance from the y axis.
const MAX_EDGE_GROUP_RATIO: f64 = 1.6;
/// The smallest distance between error bars. Overlapping with a nearby tick is better than hiding one another.
const MIN_SERIES_SPACING: f64 = 3.0;

const LEGEND_GAP: f64 = 16.0;
const LEGEND_SAMPLE_WIDTH: f64 = 36.0;

pub(super) struct Figure {
    pub(super) x_axis: Axis,
    pub(super) y_axis: YAxis,
    pub(super) x_title: String,
    pub(super) y_title: String,
    pub(super) series: Vec<Series>,
    /// The lines of small print below the plot.
    pub(super) caption: Vec<String>,
}

pub(super) struct Series {
    pub(super) label: String,
    /// The points from left to right.
    pub(super) points: Vec<Point>,
}

pub(super) struct Point {
    /// The position on the x axis, from 0 to 1.
    pub(super) position: f64,
    pub(super) estimate: Estimate,
}

/// The positions and sizes that depend on the data.
struct Layout {
    /// The x coordinate of the y axis.
    left: f64,
    plot_width: f64,
    series_spacing: f64,
    /// Whether the labels of the x axis are turned by 45 degrees, because they do not fit side by side.
    has_slanted_labels: bool,
    /// The smallest distance between labeled ticks. It is the same for all, so that labels are left out evenly.
    label_spacing: f64,
    /// The baseline of the title of the x axis.
    x_title_y: f64,
}

impl Layout {
    /// The y coordinate of the x axis.
    const PLOT_BOTTOM: f64 = OUTER_MARGIN + PLOT_HEIGHT;

    fn new(figure: &Figure) -> Self {
        let axis = &figure.x_axis;
        let series_count = count_to_f64(figure.series.len());
        let first_position = axis.ticks().first().map_or(0.5, |tick| tick.position);
        // The error bars at a tick must stay clear of those at the next one, and of the ends of the axis.
        let group_fraction = (axis.smallest_gap() * MAX_GROUP_FRACTION).min(first_position * MAX_EDGE_GROUP_RATIO);
        let plot_width = (series_count * SERIES_SPACING / group_fraction).clamp(MIN_PLOT_WIDTH, MAX_PLOT_WIDTH);
        let series_spacing = (plot_width * group_fraction / series_count).clamp(MIN_SERIES_SPACING, SERIES_SPACING);

        let label_width = widest(axis.ticks().iter().map(|tick| format_label(&tick.value)), FONT_SIZE);
        let has_slanted_labels = axis.is_categorical() && label_width + LABEL_GAP > axis.smallest_gap() * plot_width;
        let slanted_extent = if has_slanted_labels { label_width * FRAC_1_SQRT_2 } else { 0.0 };

        Self {
            left: OUTER_MARGIN + figure.y_axis_width().max(slanted_extent - first_position * plot_width),
            plot_width,
            series_spacing,
            has_slanted_labels,
            label_spacing: LABEL_GAP + if has_slanted_labels { FONT_SIZE } else { label_width },
            x_title_y: Self::PLOT_BOTTOM + TICK_LENGTH + slanted_extent + 2.0 * LINE_HEIGHT,
        }
    }

    fn right(&self) -> f64 {
        self.left + self.plot_width
    }

    fn x(&self, position: f64) -> f64 {
        self.left + position * self.plot_width
    }

    fn y(position: f64) -> f64 {
        Self::PLOT_BOTTOM - Y_PADDING - position * (PLOT_HEIGHT - 2.0 * Y_PADDING)
    }

    fn legend_label_x(&self) -> f64 {
        self.right() + LEGEND_GAP + LEGEND_SAMPLE_WIDTH + LABEL_GAP
    }

    fn legend_y(index: usize) -> f64 {
        Self::y(1.0) + count_to_f64(index) * LINE_HEIGHT
    }

    fn caption_y(&self, index: usize) -> f64 {
        self.x_title_y + 1.3 * LINE_HEIGHT + count_to_f64(index) * 1.3 * CAPTION_FONT_SIZE
    }
}

impl Figure {
    pub(super) fn render(&self) -> String {
        let layout = Layout::new(self);
        let width = self.width(&layout).ceil();
        let height = (layout.caption_y(self.caption.len().saturating_sub(1)) + OUTER_MARGIN).ceil();
        let size = format!(r#"width="{width}" height="{height}""#);
        let font = format!(r#"font-family="Helvetica, Arial, sans-serif" font-size="{FONT_SIZE}""#);

        let mut elements = vec![
            format!(
                r#"<svg xmlns="http://www.w3.org/2000/svg" {size} viewBox="0 0 {width} {height}" {font} role="img">"#
            ),
            format!("<title>{} by {}</title>", escape_xml(&self.y_title), escape_xml(&self.x_title)),
            format!(r#"<rect {size} fill="white"/>"#),
        ];
        self.draw_y_axis(&layout, &mut elements);
        self.draw_x_axis(&layout, &mut elements);
        self.draw_series(&layout, &mut elements);
        if self.has_legend() {
            self.draw_legend(&layout, &mut elements);
        }
        self.draw_caption(&layout, &mut elements);
        elements.push("</svg>\n".to_owned());
        elements.join("\n")
    }

    fn has_legend(&self) -> bool {
        self.series.iter().any(|series| !series.label.is_empty())
    }

    fn width(&self, layout: &Layout) -> f64 {
        let caption_end = layout.left + widest(&self.caption, CAPTION_FONT_SIZE);
        let mut end = layout.right().max(caption_end);
        if self.has_legend() {
            let labels = self.series.iter().map(|series| &series.label);
            end = end.max(layout.legend_label_x() + widest(labels, FONT_SIZE));
        }
        end + OUTER_MARGIN
    }

    /// Returns the space that the ticks, the labels and the title of the y axis take.
    fn y_axis_width(&self) -> f64 {
        Y_TITLE_WIDTH + widest(self.y_axis.ticks().map(|tick| self.y_axis.label(tick)), FONT_SIZE)
    }

    /// Returns the y coordinate of a value.
    fn y(&self, value: f64) -> f64 {
        Layout::y(self.y_axis.position(value))
    }

    fn draw_y_axis(&self, layout: &Layout, elements: &mut Vec<String>) {
        let left = layout.left;
        for tick in self.y_axis.ticks() {
            let y = self.y(tick);
            elements.push(format!(r##"<path d="M{left:.1} {y:.1}H{:.1}" stroke="#e2e2e2"/>"##, layout.right()));
            elements.push(format!(r#"<path d="M{left:.1} {y:.1}h-{TICK_LENGTH}" stroke="black"/>"#));
            let label_x = left - TICK_LENGTH - 4.0;
            elements.push(text(label_x, y + BASELINE_OFFSET, r#"text-anchor="end""#, &self.y_axis.label(tick)));
        }

        let x = left - self.y_axis_width() + TITLE_FONT_SIZE;
        let y = Layout::y(0.5);
        let attributes = format!(r#"text-anchor="middle" font-size="{TITLE_FONT_SIZE}" {}"#, rotate(-90, x, y));
        elements.push(text(x, y, &attributes, &self.y_title));
    }

    fn draw_x_axis(&self, layout: &Layout, elements: &mut Vec<String>) {
        let bottom = Layout::PLOT_BOTTOM;
        let axes = format!("M{:.1} {OUTER_MARGIN}V{bottom}H{:.1}", layout.left, layout.right());
        elements.push(format!(r#"<path d="{axes}" fill="none" stroke="black"/>"#));

        let mut next_label_x = f64::NEG_INFINITY;
        for tick in self.x_axis.ticks() {
            let x = layout.x(tick.position);
            elements.push(format!(r#"<path d="M{x:.1} {bottom}v{TICK_LENGTH}" stroke="black"/>"#));

            if x < next_label_x {
                continue;
            }
            next_label_x = x + layout.label_spacing;

            let label = format_label(&tick.value);
            let y = bottom + TICK_LENGTH + FONT_SIZE + 1.0;
            if layout.has_slanted_labels {
                let attributes = format!(r#"text-anchor="end" {}"#, rotate(-45, x, y - BASELINE_OFFSET));
                elements.push(text(x, y, &attributes, &label));
            } else {
                elements.push(text(x, y, r#"text-anchor="middle""#, &label));
            }
        }

        let attributes = format!(r#"text-anchor="middle" font-size="{TITLE_FONT_SIZE}""#);
        elements.push(text(layout.x(0.5), layout.x_title_y, &attributes, &self.x_title));
    }

    /// Draws the series side by side at each tick, so that their error bars do not hide one another.
    fn draw_series(&self, layout: &Layout, elements: &mut Vec<String>) {
        let middle_index = (count_to_f64(self.series.len()) - 1.0) / 2.0;
        let mut markers = Vec::new();
        for (index, series) in self.series.iter().enumerate() {
            let style = Style::for_series(index);
            let offset = (count_to_f64(index) - middle_index) * layout.series_spacing;

            let mut vertices = Vec::new();
            for point in &series.points {
                let x = layout.x(point.position) + offset;
                let Estimate { value, low, high } = point.estimate;
                let y = self.y(value);
                elements.push(style.error_bar(x, self.y(high), self.y(low)));
                markers.push(style.marker(x, y));
                vertices.push(format!("{x:.1},{y:.1}"));
            }
            if self.has_lines() {
                elements.push(style.line(&vertices.join(" ")));
            }
        }

        // The markers come last, so that no line covers them.
        elements.append(&mut markers);
    }

    /// Returns `false` for categories, because a line would suggest that there are values between them.
    fn has_lines(&self) -> bool {
        !self.x_axis.is_categorical()
    }

    fn draw_legend(&self, layout: &Layout, elements: &mut Vec<String>) {
        let start = layout.right() + LEGEND_GAP;
        let end = start + LEGEND_SAMPLE_WIDTH;
        for (index, series) in self.series.iter().enumerate() {
            let style = Style::for_series(index);
            let y = Layout::legend_y(index);
            if self.has_lines() {
                elements.push(style.line(&format!("{start:.1},{y:.1} {end:.1},{y:.1}")));
            }
            elements.push(style.marker(start.midpoint(end), y));
            elements.push(text(layout.legend_label_x(), y + BASELINE_OFFSET, r#"class="legend""#, &series.label));
        }
    }

    fn draw_caption(&self, layout: &Layout, elements: &mut Vec<String>) {
        let attributes = format!(r##"class="caption" font-size="{CAPTION_FONT_SIZE}" fill="#444444""##);
        for (index, line) in self.caption.iter().enumerate() {
            elements.push(text(layout.left, layout.caption_y(index), &attributes, line));
        }
    }
}

/// Returns a text element. `content` may come from the user, but `attributes` must not.
fn text(x: f64, y: f64, attributes: &str, content: &str) -> String {
    format!(r#"<text x="{x:.1}" y="{y:.1}" {attributes}>{}</text>"#, escape_xml(content))
}

/// Returns the attribute that rotates an element around a point.
fn rotate(degrees: i16, x: f64, y: f64) -> String {
    format!(r#"transform="rotate({degrees} {x:.1} {y:.1})""#)
}

fn format_label(value: &str) -> String {
    truncate_chars(value, MAX_LABEL_CHARS)
}

/// Estimates the width of a text. It cannot be measured, because the viewer chooses the font.
fn text_width(text: &str, font_size: f64) -> f64 {
    text.chars().map(char_width).sum::<f64>() * font_size * FONT_WIDTH_TOLERANCE
}

/// Returns the approximate width of a character in Helvetica, relative to the font size.
fn char_width(character: char) -> f64 {
    match character {
        ' ' | ',' | '.' | ':' | ';' | '(' | ')' | '-' | 'f' | 'i' | 'j' | 'l' | 'r' | 't' => 0.3,
        'm' | 'w' | 'M' | 'W' | '%' | '@' | '…' => 0.9,
        'A'..='Z' => 0.7,
        _ => 0.56 * count_to_f64(display_width(&character.to_string())),
    }
}

fn widest(texts: impl IntoIterator<Item = impl AsRef<str>>, font_size: f64) -> f64 {
    texts.into_iter().map(|text| text_width(text.as_ref(), font_size)).fold(0.0, f64::max)
}
