//! Color roles, and the themes that assign colors to them.
//!
//! Each role has one meaning everywhere. Color is never the only signal: every state also has a glyph or a word.

use anstyle_lossy::palette::DEFAULT;
use ratatui::{
    buffer::Buffer,
    style::{Color, Modifier, Style},
};

/// The characters that a terminal displays correctly.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum Charset {
    #[default]
    Unicode,
    /// Text may use any character, but lines and symbols must be ASCII because the terminal draws them too wide.
    AsciiSymbols,
    Ascii,
}

/// The colors of a theme. `Color::Reset` stands for the terminal's own color.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Colors {
    pub background: Color,
    pub text: Color,
    /// Secondary text. If this is `Reset`, the terminal dims the normal text color.
    pub quiet: Color,
    pub good: Color,
    pub bad: Color,
    pub mark: Color,
    // A theme in a configuration file may leave out the remaining roles. They are then derived from the ones above.
    accent: Option<Color>,
    active: Option<Color>,
    frame: Option<Color>,
    /// The colors that the buckets cycle through, or `None` if they could be mistaken for those of the roles.
    pub buckets: Option<[Color; BUCKET_COLOR_COUNT]>,
}

/// How many colors the buckets cycle through. More would be hard to tell from each other, or from those of states.
pub(super) const BUCKET_COLOR_COUNT: usize = 4;

const DEFAULT_ACCENT: Color = Color::Indexed(33);
const DEFAULT_ACTIVE: Color = Color::Rgb(0xbd, 0x7a, 0x00);
const DEFAULT_FRAME: Color = Color::Indexed(241);

/// The built-in themes, by name.
///
/// All except `terminal` set their own background color. The themes avoid the 16 basic ANSI colors, which differ
/// between terminals.
const BUILT_IN_THEMES: [(&str, Colors); 6] = [
    ("terminal", Colors::TERMINAL),
    ("dark", Colors::DARK),
    ("light", Colors::LIGHT),
    ("high-contrast", Colors::HIGH_CONTRAST),
    ("high-contrast-light", Colors::PROJECTOR),
    ("color-blind", Colors::COLOR_BLIND),
];

impl Colors {
    /// The default colors, which work on the terminal's own background, whether it is dark or light.
    ///
    /// Each color has a contrast of at least 3:1 with the backgrounds of popular terminal palettes, and differs from
    /// their normal text color. The terminal's named colors do not guarantee that: in Solarized, bright blue is the
    /// color of normal text.
    pub const TERMINAL: Self = Self {
        background: Color::Reset,
        text: Color::Reset,
        quiet: Color::Indexed(244),
        good: Color::Rgb(0x12, 0x9e, 0x54),
        bad: Color::Indexed(167),
        mark: Color::Indexed(134),
        accent: None,
        active: None,
        frame: None,
        buckets: Some([
            Color::Rgb(0x00, 0x98, 0xa0),
            Color::Rgb(0xd4, 0x60, 0x9c),
            Color::Rgb(0x84, 0x88, 0x0c),
            Color::Rgb(0x74, 0x78, 0xc0),
        ]),
    };

    /// The replacement for [`Self::TERMINAL`] in terminals with 16 colors. The accent is cyan, because the blue of
    /// these terminals is often too dark to read.
    const BASIC: Self = Self {
        background: Color::Reset,
        text: Color::Reset,
        quiet: Color::Reset,
        good: Color::Green,
        bad: Color::Red,
        mark: Color::Magenta,
        accent: Some(Color::Cyan),
        active: Some(Color::Yellow),
        frame: Some(Color::Reset),
        buckets: None,
    };

    const DARK: Self = Self {
        background: Color::Indexed(234),
        text: Color::Indexed(253),
        quiet: Color::Indexed(246),
        good: Color::Indexed(78),
        bad: Color::Indexed(210),
        mark: Color::Indexed(177),
        accent: Some(Color::Indexed(75)),
        active: Some(Color::Indexed(214)),
        frame: Some(Color::Indexed(240)),
        buckets: Some([Color::Indexed(37), Color::Indexed(175), Color::Indexed(142), Color::Indexed(104)]),
    };

    const LIGHT: Self = Self {
        background: Color::Indexed(231),
        text: Color::Indexed(235),
        quiet: Color::Indexed(241),
        good: Color::Indexed(28),
        bad: Color::Indexed(124),
        mark: Color::Indexed(90),
        accent: Some(Color::Indexed(25)),
        active: Some(Color::Indexed(130)),
        frame: Some(Color::Indexed(248)),
        buckets: Some([
            Color::Rgb(0x00, 0x72, 0x72),
            Color::Rgb(0xc4, 0x2c, 0x80),
            Color::Rgb(0x6c, 0x70, 0x00),
            Color::Rgb(0x5c, 0x60, 0xb0),
        ]),
    };

    const HIGH_CONTRAST: Self = Self {
        background: Color::Indexed(16),
        text: Color::Indexed(231),
        quiet: Color::Indexed(252),
        good: Color::Indexed(120),
        bad: Color::Indexed(217),
        mark: Color::Indexed(219),
        accent: Some(Color::Indexed(123)),
        active: Some(Color::Indexed(228)),
        frame: Some(Color::Indexed(248)),
        buckets: None,
    };

    /// The default of `--present`: weak projectors show dark text on white best.
    pub const PROJECTOR: Self = Self {
        background: Color::Indexed(231),
        text: Color::Indexed(16),
        quiet: Color::Indexed(238),
        good: Color::Indexed(22),
        bad: Color::Indexed(124),
        mark: Color::Indexed(90),
        accent: Some(Color::Indexed(19)),
        active: Some(Color::Rgb(0x78, 0x2e, 0x00)),
        frame: Some(Color::Indexed(240)),
        buckets: None,
    };

    /// A dark theme in blue, yellow and orange, which stay distinct with red-green color blindness. Roles that share a
    /// color, such as `mark` and `active`, are told apart by their glyphs.
    const COLOR_BLIND: Self = Self {
        good: Color::Indexed(75),
        bad: Color::Indexed(208),
        mark: Color::Indexed(228),
        active: Some(Color::Indexed(228)),
        buckets: None,
        ..Self::DARK
    };

    /// Returns the color of this node, the focus, key names and the path of a lookup.
    pub fn accent(&self) -> Color {
        let derived = if self.good == Self::TERMINAL.good { DEFAULT_ACCENT } else { self.good };
        self.accent.unwrap_or(derived)
    }

    /// Returns the color of whatever is in flight, next or pending.
    pub fn active(&self) -> Color {
        let derived = if self.mark == Self::TERMINAL.mark { DEFAULT_ACTIVE } else { self.mark };
        self.active.unwrap_or(derived)
    }

    /// Returns the color of borders and other lines.
    pub fn frame(&self) -> Color {
        let derived = if self.quiet == Self::TERMINAL.quiet { DEFAULT_FRAME } else { self.quiet };
        self.frame.unwrap_or(derived)
    }

    /// Returns the closest colors that a terminal with `color_count` colors can show.
    #[must_use]
    pub fn limited(self, color_count: u32) -> Self {
        if color_count <= 16 && self == Self::TERMINAL {
            return Self::BASIC;
        }

        let background = closest_color(self.background, color_count);
        // A color that would become the same as the background is replaced by black or white.
        let visible = |color: Color| {
            let closest = closest_color(color, color_count);
            if closest == background && closest != Color::Reset {
                Color::Indexed(if is_dark(background) { 15 } else { 0 })
            } else {
                closest
            }
        };
        let bad = visible(self.bad);
        // With only 16 colors, pink (`mark`) and orange (`active`) can both turn into the red of `bad`. Use a fallback
        // color in that case, so that they do not look like failures.
        let distinct_from_bad =
            |color: Color, fallback: Color| if visible(color) == bad { fallback } else { visible(color) };
        // On an unknown background, the approximations of the buckets' colors could be unreadable.
        let has_bucket_colors = color_count > if self.background == Color::Reset { 256 } else { 16 };

        Self {
            background,
            text: visible(self.text),
            quiet: visible(self.quiet),
            good: visible(self.good),
            bad,
            mark: distinct_from_bad(self.mark, Color::Magenta),
            accent: Some(visible(self.accent())),
            active: Some(distinct_from_bad(self.active(), Color::Yellow)),
            frame: Some(visible(self.frame())),
            buckets: if has_bucket_colors { self.buckets.map(|colors| colors.map(visible)) } else { None },
        }
    }

    /// Sets the color of a role. Both arguments use the syntax of the configuration file, as in `good` and `#5fafff`.
    /// The buckets lose their colors, which could now be taken for that role.
    ///
    /// # Errors
    /// If the role or the color is invalid, returns a message that describes the valid values.
    pub fn set(&mut self, role: &str, color: &str) -> Result<(), &'static str> {
        let color: Result<Color, _> =
            color.parse().map_err(|_| "expected a color, e.g. \"#5fafff\", \"light-blue\" or \"75\"");
        match role {
            "background" => self.background = color?,
            "text" => self.text = color?,
            "quiet" => self.quiet = color?,
            "good" => self.good = color?,
            "bad" => self.bad = color?,
            "mark" => self.mark = color?,
            "accent" => self.accent = Some(color?),
            "active" => self.active = Some(color?),
            "frame" => self.frame = Some(color?),
            _ => return Err("expected one of: background, text, quiet, good, bad, mark, accent, active, frame"),
        }
        self.buckets = None;
        Ok(())
    }
}

/// The available themes, by name.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Themes(Vec<(String, Colors)>);

impl Default for Themes {
    fn default() -> Self {
        Self(BUILT_IN_THEMES.map(|(name, colors)| (name.to_owned(), colors)).into())
    }
}

impl Themes {
    /// Adds a theme. Returns `false`, and adds nothing, if the name is taken.
    pub fn add(&mut self, name: &str, colors: Colors) -> bool {
        if self.get(name).is_some() {
            return false;
        }
        self.0.push((name.to_owned(), colors));
        true
    }

    pub fn get(&self, name: &str) -> Option<Colors> {
        self.0.iter().find(|(other, _)| other.eq_ignore_ascii_case(name)).map(|(_, colors)| *colors)
    }

    pub fn names(&self) -> Vec<String> {
        self.0.iter().map(|(name, _)| name.clone()).collect()
    }
}

/// Returns the closest color that a terminal with `color_count` colors has.
fn closest_color(color: Color, color_count: u32) -> Color {
    let to_basic = |color: anstyle::Color| {
        let basic = anstyle_lossy::color_to_ansi(color, DEFAULT);
        Color::Indexed(anstyle::Ansi256Color::from_ansi(basic).index())
    };
    match color {
        Color::Rgb(red, green, blue) if color_count <= 16 => to_basic(anstyle::RgbColor(red, green, blue).into()),
        Color::Rgb(red, green, blue) if color_count <= 256 => {
            Color::Indexed(anstyle_lossy::rgb_to_xterm(anstyle::RgbColor(red, green, blue)).index())
        }
        Color::Indexed(index @ 16..) if color_count <= 16 => to_basic(anstyle::Ansi256Color(index).into()),
        _ => color,
    }
}

/// Returns whether an indexed or RGB color is dark. Named colors count as light.
fn is_dark(color: Color) -> bool {
    let anstyle::RgbColor(red, green, blue) = match color {
        Color::Indexed(index) => anstyle_lossy::xterm_to_rgb(anstyle::Ansi256Color(index), DEFAULT),
        Color::Rgb(red, green, blue) => anstyle::RgbColor(red, green, blue),
        _ => return false,
    };
    2 * u32::from(red) + 5 * u32::from(green) + u32::from(blue) < 8 * 128
}

/// The styles that the views draw with.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Theme {
    /// This node, the focus, and the path of a lookup.
    pub(crate) accent: Style,
    /// The accent in bold: key names and the prompt.
    pub(crate) strong_accent: Style,
    /// Connected, responded, succeeded.
    pub(crate) good: Style,
    /// In flight, next, pending.
    pub(crate) active: Style,
    /// The key, and the peers that hold its value.
    pub(crate) mark: Style,
    /// Failed, stopped.
    pub(crate) bad: Style,
    /// Secondary text.
    pub(crate) quiet: Style,
    /// Borders and other lines.
    pub(crate) frame: Style,
    /// Titles and names.
    pub(crate) strong: Style,
    /// The selected row of the focused pane.
    pub(crate) selected: Style,
    /// The selected row of a pane that does not have the focus.
    pub(crate) selected_unfocused: Style,
    /// Reversed text that must not be missed. It can be combined with a color.
    pub(crate) badge: Style,
    pub(crate) charset: Charset,
    pub(crate) has_color: bool,
    text: Color,
    background: Color,
    buckets: Option<[Color; BUCKET_COLOR_COUNT]>,
    /// Whether dimmed text is avoided.
    is_undimmed: bool,
}

impl Theme {
    /// Returns the default theme, which keeps the terminal's background.
    pub fn color() -> Self {
        Self::new(&Colors::TERMINAL)
    }

    pub fn new(colors: &Colors) -> Self {
        let plain = Self::plain();
        let gray = |color: Color| if color == Color::Reset { plain.quiet.fg(color) } else { Style::new().fg(color) };
        Self {
            accent: Style::new().fg(colors.accent()),
            strong_accent: plain.strong.fg(colors.accent()),
            good: Style::new().fg(colors.good),
            active: Style::new().fg(colors.active()),
            mark: Style::new().fg(colors.mark),
            bad: Style::new().fg(colors.bad),
            quiet: gray(colors.quiet),
            frame: gray(colors.frame()),
            selected: plain.selected.fg(colors.accent()),
            has_color: true,
            text: colors.text,
            background: colors.background,
            buckets: colors.buckets,
            ..plain
        }
    }

    /// Returns the theme for `NO_COLOR`.
    ///
    /// Letting the terminal library strip the colors is not enough, because it strips reversed video along with them.
    pub fn plain() -> Self {
        let bold = Style::new().add_modifier(Modifier::BOLD);
        let dim = Style::new().add_modifier(Modifier::DIM);
        let reversed = bold.add_modifier(Modifier::REVERSED);
        Self {
            accent: bold,
            strong_accent: bold,
            good: Style::new(),
            active: Style::new(),
            mark: bold,
            bad: bold,
            quiet: dim,
            frame: dim,
            strong: bold,
            selected: reversed,
            selected_unfocused: bold,
            badge: reversed,
            charset: Charset::Unicode,
            has_color: false,
            text: Color::Reset,
            background: Color::Reset,
            buckets: None,
            is_undimmed: false,
        }
    }

    /// Returns the style that links a bucket's number to its branch of the tree, if the theme has one.
    pub(crate) fn bucket(&self, cpl: u16) -> Option<Style> {
        self.buckets.map(|colors| Style::new().fg(colors[usize::from(cpl) % BUCKET_COLOR_COUNT]))
    }

    /// Returns whether the background is known to be light.
    pub(crate) fn is_light(&self) -> bool {
        match self.background {
            Color::Reset => false,
            Color::Indexed(_) | Color::Rgb(..) => !is_dark(self.background),
            named => matches!(named, Color::White | Color::Gray),
        }
    }

    /// Returns this theme without dimmed text, which is invisible on a weak projector.
    #[must_use]
    pub fn undimmed(self) -> Self {
        Self {
            quiet: self.quiet.remove_modifier(Modifier::DIM),
            frame: self.frame.remove_modifier(Modifier::DIM),
            is_undimmed: true,
            ..self
        }
    }

    #[must_use]
    pub fn with_charset(self, charset: Charset) -> Self {
        Self { charset, ..self }
    }

    #[must_use]
    pub fn with_colors(&self, colors: &Colors) -> Self {
        let theme = Self::new(colors).with_charset(self.charset);
        if self.is_undimmed { theme.undimmed() } else { theme }
    }

    /// Applies the theme's text and background colors to all cells that have none.
    pub(crate) fn apply_default_colors(&self, buffer: &mut Buffer) {
        if self.text == Color::Reset && self.background == Color::Reset {
            return;
        }
        for cell in &mut buffer.content {
            if cell.fg == Color::Reset {
                cell.fg = self.text;
            }
            if cell.bg == Color::Reset {
                cell.bg = self.background;
            }
        }
    }
}
