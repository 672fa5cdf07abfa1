//! Renders a screen as SVG. Every character stays in its terminal column, whatever font the viewer uses.
//!
//! A run of ASCII characters with one style becomes one text element, which is stretched to its columns. Other
//! characters (borders, bars, glyphs and wide characters) share an element only with repetitions of themselves.

use std::fmt::Write as _;

use ratatui::{
    buffer::{Buffer, Cell},
    style::{Color, Modifier, Style},
};

use crate::view::{Colors, theme::BUCKET_COLOR_COUNT, widgets::text};

// These lengths are in pixels.
const CELL_WIDTH: usize = 9;
const CELL_HEIGHT: usize = 18;
/// The distance from the top of a cell to the baseline of its text.
const BASELINE_OFFSET: usize = 14;
/// The space around the screen in a standalone image.
const IMAGE_MARGIN: usize = 9;

const BRAILLE_BLANK: u32 = 0x2800;
/// Where the dots of a Braille character are in its cell, in the order of their bits.
const BRAILLE_OFFSETS: [(usize, usize); 8] = [(2, 2), (2, 7), (2, 11), (7, 2), (7, 7), (7, 11), (2, 16), (7, 16)];
/// The SVG attributes that draw a horizontal line as one round dot per cell, for Braille characters. For inline SVG,
/// `assets/page.html` sets the same properties in CSS.
const DOT_STROKE: &str = r#"stroke-width="3" stroke-linecap="round" stroke-dasharray="0 9""#;

/// A palette that holds CSS class names instead of colors. `assets/page.html` defines the classes. Their names are
/// single letters, because a page uses them thousands of times.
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
    buckets: ["h", "i", "j", "k"],
};
const BOLD_CLASS: char = 'b';
const UNDERLINED_CLASS: char = 'u';

/// The colors of an image, as `#rrggbb`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Palette {
    pub background: &'static str,
    pub text: &'static str,
    /// The color of secondary text, which must still be readable.
    pub quiet: &'static str,
    pub frame: &'static str,
    pub accent: &'static str,
    pub good: &'static str,
    pub active: &'static str,
    pub bad: &'static str,
    pub mark: &'static str,
    pub buckets: [&'static str; BUCKET_COLOR_COUNT],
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
        buckets: ["#3cc4cc", "#f08cc0", "#b8bc48", "#9ca0ec"],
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
        buckets: ["#007272", "#c42c80", "#6c7000", "#5c60b0"],
    };

    /// Returns this palette's color for a style of the default theme. The style's role, such as `good`, is recognized
    /// by its foreground color.
    fn color(&self, style: Style) -> &'static str {
        let theme = Colors::TERMINAL;
        match style.fg.unwrap_or(Color::Reset) {
            color if color == theme.accent() => self.accent,
            color if color == theme.good => self.good,
            color if color == theme.active() => self.active,
            color if color == theme.bad => self.bad,
            color if color == theme.mark => self.mark,
            color if color == theme.frame() => self.frame,
            color if color == theme.quiet || style.add_modifier.contains(Modifier::DIM) => self.quiet,
            color => {
                let bucket = theme.buckets.into_iter().flatten().position(|bucket| bucket == color);
                bucket.map_or(self.text, |index| self.buckets[index])
            }
        }
    }
}

/// Renders a screen as a standalone SVG document, with each element on its own line of the file. The screen must have
/// been drawn with the default theme.
pub fn render_svg(buffer: &Buffer, palette: &Palette) -> String {
    let width = usize::from(buffer.area.width) * CELL_WIDTH + 2 * IMAGE_MARGIN;
    let height = usize::from(buffer.area.height) * CELL_HEIGHT + 2 * IMAGE_MARGIN;
    let mut svg = format!(
        "<svg xmlns=\"http://www.w3.org/2000/svg\" width=\"{width}\" height=\"{height}\" viewBox=\"0 0 {width} {height}\" \
         font-family=\"'DejaVu Sans Mono', Menlo, Consolas, monospace\" font-size=\"15\" xml:space=\"preserve\">\n\
         <style>text{{white-space:pre}}</style>\n\
         <rect width=\"100%\" height=\"100%\" fill=\"{}\"/>\n",
        palette.background
    );
    for run in runs(buffer) {
        run.write(&mut svg, palette);
    }
    svg + "</svg>\n"
}

/// Renders a screen as an element of a web page, whose style sheet sets its colors and size.
pub(crate) fn render_inline(buffer: &Buffer) -> String {
    let columns = usize::from(buffer.area.width);
    let width = columns * CELL_WIDTH;
    let height = usize::from(buffer.area.height) * CELL_HEIGHT;
    let mut svg = format!("<svg viewBox=\"0 0 {width} {height}\" style=\"--columns:{columns}\">");
    for run in runs(buffer) {
        run.write_inline(&mut svg);
    }
    svg + "</svg>"
}

/// Returns the CSS class for the color of `style`.
pub(crate) fn color_class(style: Style) -> &'static str {
    CLASSES.color(style)
}

/// Adjacent cells with one style, which are drawn as one text element.
struct Run {
    row: usize,
    column: usize,
    /// The width in columns.
    width: usize,
    text: String,
    style: Style,
}

impl Run {
    fn has(&self, modifier: Modifier) -> bool {
        self.style.add_modifier.contains(modifier)
    }

    /// Returns whether the cell that follows this run can be added to it.
    fn can_append(&self, cell: &Cell) -> bool {
        if self.style.fg != Some(cell.fg) || self.style.add_modifier != cell.modifier {
            return false;
        }
        let symbol = cell.symbol();
        if symbol.is_ascii() {
            // Start a new run after two or more spaces. The text may be a table column, which must be aligned exactly.
            return self.text.is_ascii() && (symbol.trim().is_empty() || self.trailing_blanks() < 2);
        }
        self.text.ends_with(symbol) && self.text.chars().all(|character| self.text.starts_with(character))
    }

    fn trailing_blanks(&self) -> usize {
        self.text.len() - self.text.trim_end_matches(' ').len()
    }

    /// Removes trailing blanks, unless they have a visible background.
    fn trim_end(&mut self) {
        if !self.has(Modifier::REVERSED) {
            let blanks = self.trailing_blanks();
            self.width -= blanks;
            self.text.truncate(self.text.len() - blanks);
        }
    }

    /// Returns SVG path data that draws this run's Braille characters, which few fonts have, or `None` for other text.
    ///
    /// The run repeats a single character, so each dot of that character becomes one horizontal line across the run.
    /// `DOT_STROKE` then draws the line as one dot per cell.
    fn braille_path(&self, x: usize, y: usize) -> Option<String> {
        let dots = u32::from(self.text.chars().next()?).checked_sub(BRAILLE_BLANK).filter(|dots| *dots <= 0xff)?;
        let length = (self.width - 1) * CELL_WIDTH + 1;
        let mut path = String::new();
        for (bit, (dx, dy)) in BRAILLE_OFFSETS.into_iter().enumerate() {
            if dots & (1 << bit) != 0 {
                let _ = write!(path, "M{} {}h{length}", x + dx, y + dy);
            }
        }
        Some(path)
    }

    fn write(&self, svg: &mut String, palette: &Palette) {
        let x = IMAGE_MARGIN + self.column * CELL_WIDTH;
        let y = IMAGE_MARGIN + self.row * CELL_HEIGHT;
        let width = self.width * CELL_WIDTH;
        let mut fill = palette.color(self.style);
        if self.has(Modifier::REVERSED) {
            let _ = writeln!(svg, r#"<rect x="{x}" y="{y}" width="{width}" height="{CELL_HEIGHT}" fill="{fill}"/>"#);
            fill = palette.background;
        }
        if self.text.trim().is_empty() {
            return;
        }

        if let Some(dots) = self.braille_path(x, y) {
            let _ = writeln!(svg, r#"<path d="{dots}" stroke="{fill}" {DOT_STROKE}/>"#);
            return;
        }

        let y = y + BASELINE_OFFSET;
        let _ =
            write!(svg, r#"<text x="{x}" y="{y}" textLength="{width}" lengthAdjust="spacingAndGlyphs" fill="{fill}""#);
        if self.has(Modifier::BOLD) {
            svg.push_str(r#" font-weight="bold""#);
        }
        if self.has(Modifier::UNDERLINED) {
            svg.push_str(r#" text-decoration="underline""#);
        }
        let _ = writeln!(svg, ">{}</text>", escape(&self.text));
    }

    /// Writes the run without the quotes and attributes that HTML does not need, to keep a page small.
    fn write_inline(&self, svg: &mut String) {
        let x = self.column * CELL_WIDTH;
        let y = self.row * CELL_HEIGHT;
        let width = self.width * CELL_WIDTH;
        let mut class = color_class(self.style).to_owned();
        if self.has(Modifier::REVERSED) {
            let _ = write!(svg, r#"<rect x={x} y={y} width={width} height={CELL_HEIGHT} class="{class}"/>"#);
            CLASSES.background.clone_into(&mut class);
        }
        if let Some(dots) = self.braille_path(x, y) {
            let _ = write!(svg, r#"<path d="{dots}" class="{class}"/>"#);
            return;
        }
        if self.has(Modifier::BOLD) {
            class.push(BOLD_CLASS);
        }
        if self.has(Modifier::UNDERLINED) {
            class.push(UNDERLINED_CLASS);
        }

        let _ = write!(svg, "<text x={x} y={}", y + BASELINE_OFFSET);
        if self.width > 1 {
            let _ = write!(svg, " textLength={width}");
        }
        if !class.is_empty() {
            let _ = write!(svg, " class={class}");
        }
        let _ = write!(svg, ">{}</text>", escape(&self.text));
    }
}

/// Splits a screen into its visible runs.
fn runs(buffer: &Buffer) -> Vec<Run> {
    let mut runs: Vec<Run> = Vec::new();
    for (row, cells) in buffer.content.chunks(usize::from(buffer.area.width.max(1))).enumerate() {
        let mut column = 0;
        while let Some(cell) = cells.get(column) {
            let width = text::width(cell.symbol()).max(1);
            match runs.last_mut() {
                Some(run) if run.row == row && run.can_append(cell) => {
                    run.text.push_str(cell.symbol());
                    run.width += width;
                }
                _ => runs.push(Run { row, column, width, text: cell.symbol().to_owned(), style: cell.style() }),
            }
            column += width;
        }
    }

    runs.iter_mut().for_each(Run::trim_end);
    runs.retain(|run| !run.text.is_empty());
    runs
}

/// Escapes a text for use as the content of an SVG or HTML element.
pub(crate) fn escape(text: &str) -> String {
    let valid = text.replace(|character| !is_xml_char(character), "\u{fffd}");
    valid.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;")
}

/// Returns whether XML 1.0 allows a character, either literally or escaped.
fn is_xml_char(character: char) -> bool {
    matches!(character, '\t' | '\n' | '\r' | ' '..='\u{fffd}' | '\u{10000}'..)
}

#[cfg(test)]
mod tests {
    use ratatui::layout::Rect;

    use super::*;

    fn render_line(line: &str, style: Style) -> String {
        let mut buffer = Buffer::empty(Rect::new(0, 0, 12, 1));
        buffer.set_string(0, 0, line, style);
        render_svg(&buffer, &Palette::DARK)
    }

    #[track_caller]
    fn assert_has_text(svg: &str, text: &str, x: usize, width: usize) {
        let ending = format!(">{text}</text>");
        let element = svg.lines().find(|line| line.ends_with(&ending)).unwrap_or_else(|| panic!("no {text} in {svg}"));
        let position = format!(r#"<text x="{x}" y="23" textLength="{width}""#);
        assert!(element.starts_with(&position), "expected {position}, found {element}");
    }

    #[test]
    fn characters_keep_their_columns() {
        let svg = render_line("ab ──漢x", Style::new());
        assert_has_text(&svg, "ab", 9, 18);
        assert_has_text(&svg, "──", 36, 18);
        assert_has_text(&svg, "漢", 54, 18);
        assert_has_text(&svg, "x", 72, 9);
    }

    #[test]
    fn braille_is_drawn_without_a_font() {
        let svg = render_line("⣀⣀⡀", Style::new());
        assert!(svg.contains(r#"<path d="M11 25h10M16 25h10""#), "{svg}");
        assert!(svg.contains(r#"<path d="M29 25h1""#), "{svg}");
        assert!(!svg.contains("<text"), "{svg}");
    }

    #[test]
    fn several_blanks_start_a_new_element() {
        let svg = render_line("a b   c", Style::new());
        assert_has_text(&svg, "a b", 9, 27);
        assert_has_text(&svg, "c", 63, 9);
    }

    #[test]
    fn reversed_text_has_a_background() {
        let svg = render_line("<&>", Style::new().add_modifier(Modifier::REVERSED));
        assert_has_text(&svg, "&lt;&amp;&gt;", 9, 27);
        assert!(svg.contains(r#"<rect x="9" y="9" width="27" height="18""#), "no background in {svg}");
    }

    #[test]
    fn only_xml_characters_are_written() {
        for character in ['\0', '\u{8}', '\u{1b}', '\u{fffe}', '\u{ffff}'] {
            assert_eq!(escape(&format!("a{character}b")), "a\u{fffd}b");
        }
        let allowed = "\t é\u{e000}\u{fffd}🚀\u{10ffff}";
        assert_eq!(escape(allowed), allowed);

        let svg = render_line("a\u{ffff}b", Style::new());
        assert_eq!(svg.chars().find(|character| !is_xml_char(*character)), None);
    }

    /// Returns the relative luminance of a color, as WCAG 2.2 defines it.
    fn luminance(color: &str) -> f64 {
        let channel = |offset: usize| {
            let byte = u8::from_str_radix(&color[offset..offset + 2], 16).expect("a channel should be two hex digits");
            let value = f64::from(byte) / 255.0;
            if value <= 0.04045 { value / 12.92 } else { ((value + 0.055) / 1.055).powf(2.4) }
        };
        0.2126 * channel(1) + 0.7152 * channel(3) + 0.0722 * channel(5)
    }

    fn contrast(first: &str, second: &str) -> f64 {
        let first = luminance(first);
        let second = luminance(second);
        (first.max(second) + 0.05) / (first.min(second) + 0.05)
    }

    #[test]
    fn colors_have_enough_contrast() {
        let highest = contrast("#000000", "#ffffff");
        assert!((highest - 21.0).abs() < 0.01, "black on white should have a contrast of 21, not {highest}");

        for palette in [Palette::DARK, Palette::LIGHT] {
            let Palette { background, text, quiet, accent, good, active, bad, mark, .. } = palette;
            for color in [text, quiet, accent, good, active, bad, mark] {
                let contrast = contrast(color, background);
                assert!(contrast >= 4.5, "{color} on {background} has a contrast of only {contrast}");
            }
        }
    }
}
