//! The bytes that this node has received and sent, and their rates.

use ratatui::{style::Style, text::Span};

use crate::view::{Scene, widgets::line::Part};
use kadscope_engine::format::format_bytes;

/// Returns a text such as `▲ 1.2 MB in, 3.4 kB/s  ▼ 800 kB out, 0 B/s`, or `None` if the node reports no bytes.
pub(super) fn summary(scene: &Scene, expendability: u8) -> Option<Part> {
    let theme = scene.theme;
    let report = scene.state.traffic?;
    let rates = report.rates(scene.now);
    let direction = |glyph: &'static str, style: Style, name: &str, total: u64, rate: u64| {
        [Span::styled(glyph, style), Span::raw(format!(" {} {name}, {}/s", format_bytes(total), format_bytes(rate)))]
    };

    let mut spans = Vec::from(direction("▲", theme.accent, "in", report.totals.bytes_in, rates.bytes_in));
    spans.push(Span::raw("  "));
    spans.extend(direction("▼", theme.good, "out", report.totals.bytes_out, rates.bytes_out));
    Some(Part { expendability, spans })
}
