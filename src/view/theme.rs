//! The few styles and their meaning, and the themes that color them. Color says nothing that a glyph or a word does not
//! say.

use anstyle_lossy::palette::DEFAULT;
use ratatui::{
    buffer::Buffer,
    style::{Color, Modifier, Style},
};

/// Which characters a terminal shows correctly.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum Charset {
    #[default]
    Unicode,
    /// All in texts, but only ASCII for lines and marks, since others are drawn too wide.
    Texts,
    Ascii,
}

/// The colors of a theme. `Reset` is the terminal's own.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Colors {
    pub background: Color,
    pub text: Color,
    /// Less important text; if `Reset`, the terminal dims it.
    pub quiet: Color,
    pub good: Color,
    pub bad: Color,
    pub mark: Color,
}

/// Apart from the first, the themes set the background too, and use only the colors above 15, which look the same in
/// every terminal.
const BUILT_IN: [(&str, Colors); 6] = [
    ("terminal", Colors::TERMINAL),
    ("dark", Colors::indexed(234, 253, 246, [75, 210, 177])),
    ("light", Colors::indexed(231, 235, 241, [25, 124, 90])),
    ("high-contrast", Colors::indexed(16, 231, 252, [123, 217, 228])),
    ("high-contrast-light", Colors::PROJECTOR),
    ("color-blind", Colors::indexed(234, 253, 246, [75, 208, 228])),
];

impl Colors {
    /// On the terminal's own background, dark or light: each has a contrast of at least 3:1 with those of the popular
    /// palettes, and differs from their text. (Their own colors do not: in Solarized, bright blue is the color of text.)
    pub const TERMINAL: Self = Self {
        background: Color::Reset,
        text: Color::Reset,
        quiet: Color::Indexed(244),
        good: Color::Indexed(33),
        bad: Color::Indexed(167),
        mark: Color::Indexed(134),
    };

    /// The same for terminals with 16 colors.
    const FEW: Self = Self {
        background: Color::Reset,
        text: Color::Reset,
        quiet: Color::Reset,
        good: Color::Cyan,
        bad: Color::Red,
        mark: Color::Magenta,
    };

    /// Returns the nearest colors that a terminal with this number of colors can show.
    #[must_use]
    pub fn limited(self, count: u32) -> Self {
        if count <= 16 && self == Self::TERMINAL {
            return Self::FEW;
        }
        let Self { background, text, quiet, good, bad, mark } = self;
        let on = nearest(background, count);
        // what becomes the color of the background is shown in the terminal's black or white instead
        let seen = |color| match nearest(color, count) {
            same if same == on && same != Color::Reset => Color::Indexed(if is_dark(on) { 15 } else { 0 }),
            other => other,
        };
        let (bad, mark) = (seen(bad), seen(mark));
        let mark = if mark == bad { Color::Magenta } else { mark }; // pink is nearest to red
        Self { background: on, text: seen(text), quiet: seen(quiet), good: seen(good), bad, mark }
    }

    /// Changes one of the colors, both given as in the configuration file.
    ///
    /// # Errors
    /// Returns what is expected.
    pub fn set(&mut self, name: &str, color: &str) -> Result<(), &'static str> {
        let place = match name {
            "background" => &mut self.background,
            "text" => &mut self.text,
            "quiet" => &mut self.quiet,
            "good" => &mut self.good,
            "bad" => &mut self.bad,
            "mark" => &mut self.mark,
            _ => return Err("expected one of: background, text, quiet, good, bad, mark"),
        };
        *place = color.parse().map_err(|_| "expected a color, e.g. \"#5fafff\", \"light-blue\" or \"75\"")?;
        Ok(())
    }

    /// For an audience, unless another theme was chosen: weak projectors show dark text on white best.
    pub const PROJECTOR: Self = Self::indexed(231, 16, 238, [18, 88, 54]);

    const fn indexed(background: u8, text: u8, quiet: u8, [good, bad, mark]: [u8; 3]) -> Self {
        Self {
            background: Color::Indexed(background),
            text: Color::Indexed(text),
            quiet: Color::Indexed(quiet),
            good: Color::Indexed(good),
            bad: Color::Indexed(bad),
            mark: Color::Indexed(mark),
        }
    }
}

/// The themes that can be chosen, by name.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Themes(Vec<(String, Colors)>);

impl Default for Themes {
    fn default() -> Self {
        Self(BUILT_IN.map(|(name, colors)| (name.to_owned(), colors)).into())
    }
}

impl Themes {
    /// Adds a theme, unless one has this name. Returns whether it was added.
    pub fn add(&mut self, name: &str, colors: Colors) -> bool {
        let is_new = self.get(name).is_none();
        self.0.extend(is_new.then(|| (name.to_owned(), colors)));
        is_new
    }

    pub fn get(&self, name: &str) -> Option<Colors> {
        self.0.iter().find(|(other, _)| other.eq_ignore_ascii_case(name)).map(|(_, colors)| *colors)
    }

    pub fn names(&self) -> Vec<String> {
        self.0.iter().map(|(name, _)| name.clone()).collect()
    }
}

/// Returns the nearest of a terminal's colors.
fn nearest(color: Color, count: u32) -> Color {
    let few =
        |color| Color::Indexed(anstyle::Ansi256Color::from_ansi(anstyle_lossy::color_to_ansi(color, DEFAULT)).index());
    match color {
        Color::Rgb(..) if count > 256 => color,
        Color::Rgb(red, green, blue) => {
            let color = anstyle::RgbColor(red, green, blue);
            if count > 16 { Color::Indexed(anstyle_lossy::rgb_to_xterm(color).index()) } else { few(color.into()) }
        }
        Color::Indexed(number @ 16..) if count <= 16 => few(anstyle::Ansi256Color(number).into()),
        _ => color,
    }
}

/// Returns whether a color is dark, if it has a number or is mixed.
fn is_dark(color: Color) -> bool {
    let anstyle::RgbColor(red, green, blue) = match color {
        Color::Indexed(number) => anstyle_lossy::xterm_to_rgb(anstyle::Ansi256Color(number), DEFAULT),
        Color::Rgb(red, green, blue) => anstyle::RgbColor(red, green, blue),
        _ => return false,
    };
    2 * u32::from(red) + 5 * u32::from(green) + u32::from(blue) < 8 * 128
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Theme {
    /// Running, or succeeded.
    pub(super) good: Style,
    /// Stopped, or failed.
    pub(super) bad: Style,
    /// Worth noticing: announced by mDNS, in progress.
    pub(super) mark: Style,
    /// Less important: borders, column titles, hints.
    pub(super) quiet: Style,
    /// Titles, keys, names.
    pub(super) strong: Style,
    /// The border of the focused pane.
    pub(super) focus: Style,
    /// The selected row of the focused pane.
    pub(super) selected: Style,
    /// The selected row of a pane without focus.
    pub(super) kept: Style,
    /// Must not be missed: FROZEN, the place of an error.
    pub(super) badge: Style,
    /// All other text.
    text: Color,
    background: Color,
    is_undimmed: bool,
    pub(super) charset: Charset,
}

impl Theme {
    /// Returns the theme with the terminal's own colors.
    pub fn color() -> Self {
        Self::of(&Colors::TERMINAL)
    }

    pub fn of(colors: &Colors) -> Self {
        let Colors { background, text, quiet, good, bad, mark } = *colors;
        let plain = Self::plain();
        let quiet = if quiet == Color::Reset { plain.quiet.fg(quiet) } else { Style::new().fg(quiet) };
        Self {
            good: plain.good.fg(good),
            bad: plain.bad.fg(bad),
            mark: plain.mark.fg(mark),
            focus: plain.focus.fg(good),
            strong: if text == Color::Reset { plain.strong } else { plain.strong.fg(text) },
            quiet,
            text,
            background,
            ..plain
        }
    }

    /// Returns the theme without colors, for `NO_COLOR`. A terminal library that strips colors later would also strip
    /// the reversed video next to them.
    pub fn plain() -> Self {
        let none = Style::new();
        let bold = none.add_modifier(Modifier::BOLD);
        let reversed = bold.add_modifier(Modifier::REVERSED);
        Self {
            good: none,
            bad: bold,
            mark: bold,
            quiet: none.add_modifier(Modifier::DIM),
            strong: bold,
            focus: bold,
            selected: reversed,
            kept: bold,
            badge: reversed,
            text: Color::Reset,
            background: Color::Reset,
            is_undimmed: false,
            charset: Charset::Unicode,
        }
    }

    /// Returns whether its background is light. That of the terminal is unknown.
    pub(super) fn is_light(&self) -> bool {
        match self.background {
            Color::Reset => false,
            Color::Indexed(_) | Color::Rgb(..) => !is_dark(self.background),
            named => matches!(named, Color::White | Color::Gray),
        }
    }

    /// Returns the theme without dimmed text, which a projector does not show.
    #[must_use]
    pub fn undimmed(self) -> Self {
        Self { quiet: self.quiet.remove_modifier(Modifier::DIM), is_undimmed: true, ..self }
    }

    #[must_use]
    pub fn with_charset(self, charset: Charset) -> Self {
        Self { charset, ..self }
    }

    /// Returns the theme in other colors.
    #[must_use]
    pub fn colored(&self, colors: &Colors) -> Self {
        let colored = Self::of(colors).with_charset(self.charset);
        if self.is_undimmed { colored.undimmed() } else { colored }
    }

    /// Gives all cells without a color those of the theme.
    pub(super) fn paint(&self, buffer: &mut Buffer) {
        if (self.text, self.background) == (Color::Reset, Color::Reset) {
            return;
        }
        for cell in &mut buffer.content {
            for (color, usual) in [(&mut cell.fg, self.text), (&mut cell.bg, self.background)] {
                if *color == Color::Reset {
                    *color = usual;
                }
            }
        }
    }
}
