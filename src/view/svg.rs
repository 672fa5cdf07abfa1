//! Renders the screen as an SVG file, with each column where the terminal has it, whatever font the viewer uses.
//!
//! A run of ASCII characters with one style is one text element, stretched to its columns. Of all other characters
//! (frames, bars, marks, wide ones), only repetitions share an element.

use std::fmt::Write as _;

use ratatui::{
    buffer::{Buffer, Cell},
    style::Modifier,
};

use super::{Colors, text};

/// Width and height of a cell in pixels.
const CELL: (usize, usize) = (9, 18);
/// Pixels from the top of a cell to the baseline.
const BASE: usize = 14;
/// Pixels around the screen.
const EDGE: usize = 9;

/// The colors of a picture, as `#rrggbb`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Palette {
    pub background: &'static str,
    pub text: &'static str,
    /// For less important text, which must still be readable.
    pub quiet: &'static str,
    pub frame: &'static str,
    pub accent: &'static str,
    pub good: &'static str,
    pub active: &'static str,
    pub bad: &'static str,
    pub mark: &'static str,
}

impl Palette {
    pub const DARK: Self = Self {
        background: "#16181d",
        text: "#e6e6e6",
        quiet: "#9a9fa8",
        frame: "#565c66",
        accent: "#6cb2ff",
        good: "#56d38a",
        active: "#f0b03f",
        bad: "#ff7a70",
        mark: "#d58cff",
    };
    pub const LIGHT: Self = Self {
        background: "#fcfcfa",
        text: "#1d1f23",
        quiet: "#62666d",
        frame: "#a6abb3",
        accent: "#0b5fc4",
        good: "#157a3c",
        active: "#9a5b00",
        bad: "#b3261e",
        mark: "#8a2bb8",
    };

    /// Returns the color for a cell that was drawn with the default theme.
    fn color(&self, cell: &Cell) -> &'static str {
        let theme = Colors::TERMINAL;
        match cell.fg {
            color if color == theme.accent() => self.accent,
            color if color == theme.good => self.good,
            color if color == theme.active() => self.active,
            color if color == theme.bad => self.bad,
            color if color == theme.mark => self.mark,
            color if color == theme.frame() => self.frame,
            color if color == theme.quiet || cell.modifier.contains(Modifier::DIM) => self.quiet,
            _ => self.text,
        }
    }
}

/// Returns a drawn screen as an SVG document.
pub(super) fn of(buffer: &Buffer, palette: &Palette) -> String {
    let (columns, rows) = (usize::from(buffer.area.width), usize::from(buffer.area.height));
    let (width, height) = (columns * CELL.0 + 2 * EDGE, rows * CELL.1 + 2 * EDGE);
    let mut svg = format!(
        "<svg xmlns=\"http://www.w3.org/2000/svg\" width=\"{width}\" height=\"{height}\" viewBox=\"0 0 {width} {height}\" \
         font-family=\"'DejaVu Sans Mono', Menlo, Consolas, monospace\" font-size=\"15\" xml:space=\"preserve\">\n\
         <style>text{{white-space:pre}}</style>\n\
         <rect width=\"100%\" height=\"100%\" fill=\"{}\"/>\n",
        palette.background
    );
    for (row, cells) in buffer.content.chunks(columns.max(1)).enumerate() {
        for run in runs(cells) {
            write_run(&mut svg, palette, row, &run);
        }
    }
    svg.push_str("</svg>\n");
    svg
}

/// Returns a drawn screen as an element of a web page, whose styles give it colors and size. It leaves out all that HTML does
/// not need, since a page has many.
pub(super) fn inline(buffer: &Buffer) -> String {
    const CLASSES: Palette = Palette {
        background: "v",
        text: "",
        quiet: "q",
        frame: "f",
        accent: "a",
        good: "g",
        active: "w",
        bad: "r",
        mark: "m",
    };
    let columns = usize::from(buffer.area.width);
    let (width, height) = (columns * CELL.0, usize::from(buffer.area.height) * CELL.1);
    let mut svg = format!("<svg viewBox=\"0 0 {width} {height}\" style=\"--columns:{columns}\">");
    for (row, cells) in buffer.content.chunks(columns.max(1)).enumerate() {
        for Run { column, columns, words, cell } in runs(cells) {
            let (x, y, width, mut color) = (column * CELL.0, row * CELL.1, columns * CELL.0, CLASSES.color(cell));
            if cell.modifier.contains(Modifier::REVERSED) {
                let _ = write!(svg, "<rect x={x} y={y} width={width} height={} class=\"{color}\"/>", CELL.1);
                color = CLASSES.background;
            }
            let class = |modifier, class| if cell.modifier.contains(modifier) { class } else { "" };
            let class = [color, class(Modifier::BOLD, "b"), class(Modifier::UNDERLINED, "u")].concat();
            let class = if class.is_empty() { class } else { format!(" class={class}") };
            let length = if columns > 1 { format!(" textLength={width}") } else { String::new() };
            let _ = write!(svg, "<text x={x} y={}{length}{class}>{}</text>", y + BASE, escaped(&words));
        }
    }
    svg + "</svg>"
}

/// Cells of one style that are drawn as one text element.
struct Run<'a> {
    column: usize,
    columns: usize,
    words: String,
    cell: &'a Cell,
}

/// Splits a row into runs, without blank ones that need no background.
fn runs(cells: &[Cell]) -> Vec<Run<'_>> {
    let mut runs: Vec<Run> = Vec::new();
    let mut column = 0;
    while let Some(cell) = cells.get(column) {
        let (words, columns) = (cell.symbol(), text::width(cell.symbol()).max(1));
        match runs.last_mut() {
            Some(run)
                if run.column + run.columns == column && has_same_style(run.cell, cell) && joins(&run.words, words) =>
            {
                run.words.push_str(words);
                run.columns += columns;
            }
            _ => runs.push(Run { column, columns, words: words.to_owned(), cell }),
        }
        column += columns;
    }
    let is_seen = |run: &Run| run.cell.modifier.contains(Modifier::REVERSED);
    for run in runs.iter_mut().filter(|run| !is_seen(run)) {
        let words = run.words.trim_end();
        run.columns -= run.words.len() - words.len(); // a blank is one byte and one column
        run.words.truncate(words.len());
    }
    runs.retain(|run| !run.words.is_empty());
    runs
}

fn has_same_style(one: &Cell, other: &Cell) -> bool {
    (one.fg, one.modifier) == (other.fg, other.modifier)
}

/// Returns whether a character can continue a run. ASCII continues ASCII, except after several blanks, where a new
/// column may begin. Other characters continue only a run of themselves.
fn joins(before: &str, next: &str) -> bool {
    let blanks = before.len() - before.trim_end().len();
    let is_ascii = before.is_ascii() && next.is_ascii() && (next.trim().is_empty() || blanks < 2);
    is_ascii || before.ends_with(next) && before.chars().all(|c| before.starts_with(c)) && !next.is_ascii()
}

fn write_run(svg: &mut String, palette: &Palette, row: usize, run: &Run) {
    let (x, y) = (EDGE + run.column * CELL.0, EDGE + row * CELL.1);
    let width = run.columns * CELL.0;
    let is_reversed = run.cell.modifier.contains(Modifier::REVERSED);
    let color = palette.color(run.cell);
    if is_reversed {
        let _ = writeln!(svg, "<rect x=\"{x}\" y=\"{y}\" width=\"{width}\" height=\"{}\" fill=\"{color}\"/>", CELL.1);
    }
    if run.words.trim().is_empty() {
        return;
    }
    let fill = if is_reversed { palette.background } else { color };
    let bold = if run.cell.modifier.contains(Modifier::BOLD) { " font-weight=\"bold\"" } else { "" };
    let under = if run.cell.modifier.contains(Modifier::UNDERLINED) { " text-decoration=\"underline\"" } else { "" };
    let _ = writeln!(
        svg,
        "<text x=\"{x}\" y=\"{}\" textLength=\"{width}\" lengthAdjust=\"spacingAndGlyphs\" fill=\"{fill}\"{bold}{under}>{}</text>",
        y + BASE,
        escaped(&run.words)
    );
}

/// Returns a text as the content of an element.
pub(super) fn escaped(words: &str) -> String {
    let plain = words.replace(|c| !is_xml(c), "\u{fffd}");
    plain.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;")
}

/// Returns whether XML 1.0 allows a character, literally or escaped (its `Char`).
fn is_xml(c: char) -> bool {
    matches!(c, '\t' | '\n' | '\r' | ' '..='\u{fffd}' | '\u{10000}'..)
}

#[cfg(test)]
mod tests {
    use ratatui::{layout::Rect, style::Style};

    use super::*;

    fn drawn(line: &str, style: Style) -> String {
        let mut buffer = Buffer::empty(Rect::new(0, 0, 12, 1));
        buffer.set_string(0, 0, line, style);
        of(&buffer, &Palette::DARK)
    }

    #[test]
    fn characters_keep_their_columns() {
        let svg = drawn("ab ──漢x", Style::new());
        for (x, width, words) in [(9, 18, "ab"), (36, 18, "──"), (54, 18, "漢"), (72, 9, "x")] {
            let text = format!("<text x=\"{x}\" y=\"23\" textLength=\"{width}\"");
            assert!(svg.contains(&text) && svg.contains(&format!(">{words}</text>")), "{words}: {svg}");
        }
        let svg = drawn("a b   c", Style::new());
        assert!(svg.contains(">a b</text>") && svg.contains("<text x=\"63\""), "columns stand apart: {svg}");
        let svg = drawn("<&>", Style::new().add_modifier(Modifier::REVERSED));
        assert!(
            svg.contains("&lt;&amp;&gt;") && svg.contains("<rect x=\"9\" y=\"9\" width=\"27\" height=\"18\""),
            "{svg}"
        );
    }

    #[test]
    fn only_xml_characters_are_written() {
        for c in ['\0', '\u{8}', '\u{1b}', '\u{fffe}', '\u{ffff}'] {
            assert_eq!(escaped(&format!("a{c}b")), "a\u{fffd}b");
        }
        let allowed = "\t é\u{e000}\u{fffd}🚀\u{10ffff}";
        assert_eq!(escaped(allowed), allowed);
        assert!(drawn("a\u{ffff}b", Style::new()).chars().all(is_xml));
    }

    /// Returns the contrast of two colors (WCAG 2.2, relative luminance).
    fn contrast(one: &str, other: &str) -> f64 {
        let luminance = |color: &str| -> f64 {
            let channel = |at: usize| {
                let value = f64::from(u8::from_str_radix(&color[at..at + 2], 16).expect("two digits")) / 255.0;
                if value <= 0.04045 { value / 12.92 } else { ((value + 0.055) / 1.055).powf(2.4) }
            };
            0.2126 * channel(1) + 0.7152 * channel(3) + 0.0722 * channel(5)
        };
        let (one, other) = (luminance(one), luminance(other));
        (one.max(other) + 0.05) / (one.min(other) + 0.05)
    }

    #[test]
    fn colors_have_enough_contrast() {
        assert!((contrast("#000000", "#ffffff") - 21.0).abs() < 0.01);
        for palette in [Palette::DARK, Palette::LIGHT] {
            let Palette { background, text, quiet, accent, good, active, bad, mark, .. } = palette;
            for color in [text, quiet, accent, good, active, bad, mark] {
                let contrast = contrast(color, background);
                assert!(contrast >= 4.5, "{color} on {background}: {contrast}");
            }
        }
    }
}
