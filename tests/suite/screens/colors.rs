//! The themes: their colors on every screen, and whether they can be read.

use std::collections::{BTreeMap, BTreeSet};

use kadscope::view::{Theme, Themes};
use ratatui::{
    buffer::{Buffer, Cell},
    style::{Color, Modifier},
};

use super::{Page, all_worlds, busy};

/// Returns red, green and blue of a color of the terminal's table that is the same everywhere (from 16 on).
fn rgb(color: Color) -> [f64; 3] {
    if let Color::Rgb(red, green, blue) = color {
        return [red, green, blue].map(f64::from);
    }
    let Color::Indexed(number @ 16..) = color else { panic!("{color} differs between terminals") };
    let level = |level: u8| if level == 0 { 0.0 } else { f64::from(level).mul_add(40.0, 55.0) };
    match number {
        232.. => [f64::from(number - 232).mul_add(10.0, 8.0); 3],
        _ => [(number - 16) / 36, (number - 16) / 6 % 6, (number - 16) % 6].map(level),
    }
}

fn linear(color: Color) -> [f64; 3] {
    rgb(color).map(|value| match value / 255.0 {
        value if value <= 0.04045 => value / 12.92,
        value => ((value + 0.055) / 1.055).powf(2.4),
    })
}

/// Returns the contrast of two colors (WCAG 2.2).
fn contrast(one: Color, other: Color) -> f64 {
    let luminance = |color| {
        let [red, green, blue] = linear(color);
        0.0722f64.mul_add(blue, 0.2126f64.mul_add(red, 0.7152 * green))
    };
    let (one, other) = (luminance(one), luminance(other));
    (one.max(other) + 0.05) / (one.min(other) + 0.05)
}

/// Returns text and background of each cell that is not blank, with an example.
fn pairs(buffer: &Buffer) -> BTreeMap<String, (Color, Color)> {
    let cells = buffer.content.iter().filter(|cell| !cell.symbol().trim().is_empty());
    cells.map(|cell| (format!("{} {}", cell.fg, cell.bg), (cell.fg, cell.bg))).collect()
}

#[test]
fn every_text_has_enough_contrast() {
    let themes = Themes::default();
    for name in themes.names().into_iter().filter(|name| name != "terminal") {
        let theme = Theme::new(&themes.get(&name).expect("it is listed"));
        let least = if name.starts_with("high-contrast") { 7.0 } else { 4.5 };
        for (world, scene) in all_worlds() {
            for (_, (text, background)) in pairs(&scene.draw(160, 48, &theme).0) {
                let contrast = contrast(text, background);
                assert!(contrast >= least, "{name}, {world}: {text} on {background} has {contrast:.1}");
            }
        }
    }
}

/// Background and text of popular palettes.
const PALETTES: [(&str, u32, u32); 10] = [
    ("Solarized dark", 0x00_2b36, 0x83_9496),
    ("Solarized light", 0xfd_f6e3, 0x65_7b83),
    ("Gruvbox dark", 0x28_2828, 0xeb_dbb2),
    ("Gruvbox light", 0xfb_f1c7, 0x3c_3836),
    ("Nord", 0x2e_3440, 0xd8_dee9),
    ("Dracula", 0x28_2a36, 0xf8_f8f2),
    ("GNOME", 0x17_1421, 0xd0_cfcc),
    ("Windows Terminal", 0x0c_0c0c, 0xcc_cccc),
    ("xterm", 0xff_ffff, 0x00_0000),
    ("a console", 0x00_0000, 0xaa_aaaa),
];

#[test]
fn default_colors_can_be_told_apart_in_popular_palettes() {
    let colors = Themes::default().get("terminal").expect("it is listed");
    let distance = |one, other| {
        let squares = rgb(one).into_iter().zip(rgb(other)).map(|(one, other)| (one - other).powi(2));
        squares.sum::<f64>().sqrt()
    };
    for (name, background, text) in PALETTES {
        let [background, text] = [background, text].map(Color::from_u32);
        for color in [colors.good, colors.bad, colors.mark, colors.quiet] {
            let contrast = contrast(color, background);
            assert!(contrast >= 3.0, "{name}: {color} has {contrast:.1}");
        }
        for color in [colors.good, colors.bad, colors.mark] {
            assert!(distance(color, text) > 60.0, "{name}: {color} is like the text: {:.0}", distance(color, text));
        }
    }
}

/// Simulates how color-blind people see a color, in linear RGB (Viénot, Brettel and Mollon, 1999).
#[test]
fn color_blind_theme_has_colors_that_differ_for_everybody() {
    let colors = Themes::default().get("color-blind").expect("it is listed");
    let without_red = |[red, green, blue]: [f64; 3]| {
        let yellow = 0.11238f64.mul_add(red, 0.88762 * green);
        [yellow, yellow, 0.00401f64.mul_add(red - green, blue)]
    };
    let without_green = |[red, green, blue]: [f64; 3]| {
        let yellow = 0.29275f64.mul_add(red, 0.70725 * green);
        [yellow, yellow, 0.02234f64.mul_add(green - red, blue)]
    };
    let seen: [&dyn Fn([f64; 3]) -> [f64; 3]; 2] = [&without_red, &without_green];
    let all = [colors.text, colors.good, colors.bad, colors.mark];
    for see in seen {
        for (nth, one) in all.iter().enumerate() {
            for other in &all[nth + 1..] {
                let (a, b) = (see(linear(*one)), see(linear(*other)));
                let level = |value: f64| value.max(0.0).powf(1.0 / 2.4);
                let apart = a.iter().zip(b).map(|(a, b)| (level(*a) - level(b)).powi(2)).sum::<f64>();
                assert!(apart.sqrt() > 0.25, "{one} and {other}: {:.2}", apart.sqrt());
            }
        }
    }
}

/// What begins in the color of a role on every screen, except in a selected row and where `help` explains it.
const ROLES: [(&str, &[&str]); 4] = [
    ("good", &["┏ ▶", "✓", " connected ·", "● connected n", "● answered", "● running", "■ acknowledged"]),
    ("bad", &["✗", "× failed   ", "× not reached", "× stopped", "Not found."]),
    (
        "mark",
        &["○ asked", "○ dialing", "◌ no answer", "◆ mDNS", "● other DHT", "≠ another  ", "■ holds", "□ asked", "▸ #"],
    ),
    ("quiet", &["listens on", "type a command", "status  ", "Esc goes back", "↓ more", "║"]),
];

#[test]
fn marks_and_words_have_color_of_their_role() {
    let mut colors = Themes::default().get("dark").expect("it is listed");
    let color_of = |role: &str| Color::from_u32(u32::from(role.as_bytes()[0]));
    for (role, _) in ROLES {
        colors.set(role, &color_of(role).to_string()).expect("a color");
    }
    let mut unseen: BTreeSet<&str> = ROLES.iter().flat_map(|(_, examples)| *examples).copied().collect();
    let mut wrong = BTreeSet::new();
    for (name, world) in all_worlds() {
        if matches!(world.ui.page(), Some(Page::Words(_))) {
            continue;
        }
        let (buffer, _) = world.draw(160, 48, &Theme::new(&colors));
        for (role, examples) in ROLES {
            for example in examples {
                for color in colors_at(&buffer, example) {
                    unseen.remove(example);
                    if color != color_of(role) {
                        wrong.insert(format!("{name}: {example} is not {role}"));
                    }
                }
            }
        }
    }
    assert!(wrong.is_empty() && unseen.is_empty(), "{wrong:#?}, on no screen: {unseen:?}");
}

/// Returns the color in which these words begin, wherever they are on the screen outside of selected rows.
fn colors_at(buffer: &Buffer, words: &str) -> Vec<Color> {
    let words: Vec<String> = words.chars().map(String::from).collect();
    let rows = buffer.content.chunks(buffer.area.width.into());
    let places = rows.flat_map(|row| row.windows(words.len()));
    let places = places.filter(|cells| cells.iter().map(Cell::symbol).eq(&words));
    let first = places.filter_map(|cells| cells.iter().find(|cell| cell.symbol() != " "));
    first.filter(|cell| !cell.modifier.contains(Modifier::REVERSED)).map(|cell| cell.fg).collect()
}

/// The theme that `kadscope config` shows as an example, in terminals that cannot show its colors.
#[test]
fn own_theme_is_readable_with_few_colors() {
    let mut colors = Themes::default().get("terminal").expect("it is listed");
    let example = include_str!("../../../assets/config.toml").split("#[themes.mine]").nth(1).expect("it has a theme");
    for line in example.lines().filter_map(|line| line.strip_prefix('#')) {
        let (name, color) = line.split_once(" = ").expect("a setting");
        colors.set(name, color.trim_matches('"')).expect("a color");
    }
    for count in [256, 16] {
        let (buffer, _) = busy().draw(80, 24, &Theme::new(&colors.limited(count)));
        for (pair, (text, background)) in pairs(&buffer) {
            assert!(!matches!(text, Color::Rgb(..)) && text != background, "{count} colors: {pair}");
        }
    }
}
