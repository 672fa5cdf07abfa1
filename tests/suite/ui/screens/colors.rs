//! The themes: which role each text has, and whether it can be read.

use std::collections::HashSet;

use kadscope::view::Colors;
use ratatui::style::Modifier;

use super::*;

/// The least contrast of text for levels AA and AAA of WCAG 2.2.
const MIN_TEXT_CONTRAST: f64 = 4.5;
const MIN_HIGH_CONTRAST: f64 = 7.0;
/// Borders and shading are meant to recede, and only have to be visible.
const MIN_FRAME_CONTRAST: f64 = 2.0;

/// The names, backgrounds and text colors of popular terminal palettes.
const TERMINAL_PALETTES: [(&str, u32, u32); 10] = [
    ("Solarized dark", 0x00_2b36, 0x83_9496),
    ("Solarized light", 0xfd_f6e3, 0x65_7b83),
    ("Gruvbox dark", 0x28_2828, 0xeb_dbb2),
    ("Gruvbox light", 0xfb_f1c7, 0x3c_3836),
    ("Nord", 0x2e_3440, 0xd8_dee9),
    ("Dracula", 0x28_2a36, 0xf8_f8f2),
    ("GNOME", 0x17_1421, 0xd0_cfcc),
    ("Windows Terminal", 0x0c_0c0c, 0xcc_cccc),
    ("xterm", 0xff_ffff, 0x00_0000),
    ("Linux console", 0x00_0000, 0xaa_aaaa),
];

/// Texts that start in the color of a role, except in a selected row, a dimmed pane or an explanation.
const TEXTS_BY_ROLE: [(&str, &[&str]); 7] = [
    ("accent", &["@ you", "F2 Peers", "F6 Network", "─ path of referrals"]),
    ("good", &["✓", "● connected"]),
    ("active", &["1 in flight", "◐ n", "query next", "□ no copy", "+ pending"]),
    ("mark", &["◆ key", "◂ hash of “", "own copy", "■ holds", "around “"]),
    ("bad", &["✗", "× unreachable", "× stopped", "≠ another  ", "Not found: "]),
    ("quiet", &["↓ closer", "bucket, prefix", "type a command", "↓ more"]),
    ("frame", &["╭──1─", "╭─0─"]),
];

pub(super) fn built_in(name: &str) -> Colors {
    Themes::default().get(name).expect("the theme should be built in")
}

/// Returns red, green and blue from 0 to 255. The first 16 indexed colors have no fixed values.
fn rgb(color: Color) -> [f64; 3] {
    let cube_level = |level: u8| if level == 0 { 0.0 } else { f64::from(level).mul_add(40.0, 55.0) };
    match color {
        Color::Rgb(red, green, blue) => [red, green, blue].map(f64::from),
        Color::Indexed(index @ 232..) => [f64::from(index - 232).mul_add(10.0, 8.0); 3],
        Color::Indexed(index @ 16..) => [(index - 16) / 36, (index - 16) / 6 % 6, (index - 16) % 6].map(cube_level),
        _ => panic!("{color} differs between terminals"),
    }
}

fn linear_rgb(color: Color) -> [f64; 3] {
    rgb(color).map(|channel| match channel / 255.0 {
        value if value <= 0.04045 => value / 12.92,
        value => ((value + 0.055) / 1.055).powf(2.4),
    })
}

/// Returns the contrast ratio of two colors, as defined by WCAG 2.2.
fn contrast(first: Color, second: Color) -> f64 {
    let luminance = |color| {
        let [red, green, blue] = linear_rgb(color);
        0.0722_f64.mul_add(blue, 0.2126_f64.mul_add(red, 0.7152 * green))
    };
    let first = luminance(first);
    let second = luminance(second);
    (first.max(second) + 0.05) / (first.min(second) + 0.05)
}

fn distance(first: [f64; 3], second: [f64; 3]) -> f64 {
    first.into_iter().zip(second).map(|(a, b)| (a - b).powi(2)).sum::<f64>().sqrt()
}

fn visible_cells(buffer: &Buffer) -> impl Iterator<Item = &Cell> {
    buffer.content.iter().filter(|cell| !cell.symbol().trim().is_empty())
}

/// Returns whether a cell is part of a border, of shading, or an empty slot of a bucket.
fn is_decoration(cell: &Cell, colors: &Colors) -> bool {
    cell.fg == colors.frame() && cell.symbol().starts_with(|symbol| matches!(symbol, '\u{2500}'..='\u{259f}' | '·'))
}

#[test]
fn default_colors_can_be_told_apart_in_popular_palettes() {
    let colors = Colors::TERMINAL;
    for (name, background, text) in TERMINAL_PALETTES {
        let background = Color::from_u32(background);
        let text = Color::from_u32(text);
        for color in [colors.accent(), colors.good, colors.active(), colors.mark, colors.bad] {
            assert!(contrast(color, background) >= 3.0, "{name}: {color} has {:.2}", contrast(color, background));
            assert!(distance(rgb(color), rgb(text)) > 60.0, "{name}: {color} looks like normal text");
        }
        for color in colors.buckets.expect("the buckets have colors").into_iter().chain([colors.quiet]) {
            assert!(contrast(color, background) >= 3.0, "{name}: {color}");
        }
        assert!(contrast(colors.frame(), background) >= MIN_FRAME_CONTRAST, "{name}");
    }
}

/// Returns how a color looks with protanopia and with deuteranopia (Viénot, Brettel and Mollon, 1999).
fn simulate_color_blindness(color: Color) -> [[f64; 3]; 2] {
    let [red, green, blue] = linear_rgb(color);
    let without_red = 0.11238_f64.mul_add(red, 0.88762 * green);
    let without_green = 0.29275_f64.mul_add(red, 0.70725 * green);
    let protanopia = [without_red, without_red, 0.00401_f64.mul_add(red - green, blue)];
    let deuteranopia = [without_green, without_green, 0.02234_f64.mul_add(green - red, blue)];
    [protanopia, deuteranopia].map(|channels| channels.map(|channel| channel.max(0.0).powf(1.0 / 2.4)))
}

#[test]
fn color_blind_theme_has_colors_that_differ_for_everybody() {
    let colors = built_in("color-blind");
    // Too few colors remain for five roles, so the roles of one group differ only by their glyphs.
    let groups =
        [vec![colors.text], vec![colors.good, colors.accent()], vec![colors.mark, colors.active()], vec![colors.bad]];

    for (index, group) in groups.iter().enumerate() {
        for first in group {
            for second in groups[index + 1..].iter().flatten() {
                for (a, b) in simulate_color_blindness(*first).into_iter().zip(simulate_color_blindness(*second)) {
                    assert!(distance(a, b) > 0.25, "{first} and {second}: {:.2}", distance(a, b));
                }
            }
        }
    }
}

#[test]
fn glyphs_and_words_have_color_of_their_role() {
    let color_of = |role_index: usize| Color::from_u32(u32::try_from(role_index).expect("there are few roles"));
    let mut colors = built_in("dark");
    for (index, (role, _)) in TEXTS_BY_ROLE.iter().enumerate() {
        colors.set(role, &color_of(index).to_string()).expect("the role should exist");
    }

    let mut unseen: BTreeSet<&str> = TEXTS_BY_ROLE.iter().flat_map(|(_, texts)| *texts).copied().collect();
    let mut wrong = BTreeSet::new();
    for Fixture { name, world, snapshot_size: (width, height) } in FIXTURES.iter() {
        let is_explained =
            matches!(world.ui.top_page(), Some(Page::Glossary(_))) || world.ui.explained_topic().is_some();
        if is_explained || world.ui.spotlight(&world.state).is_some() {
            continue;
        }
        let frame = world.draw(*width, *height, &Theme::new(&colors));
        let screen = frame.text();
        for (index, (role, texts)) in TEXTS_BY_ROLE.iter().enumerate() {
            for text in texts.iter().filter(|text| screen.contains(**text)) {
                unseen.remove(text);
                for position in frame.find_all(text) {
                    let cell = &frame.buffer[position];
                    if cell.fg != color_of(index) && !cell.modifier.contains(Modifier::REVERSED) {
                        wrong.insert(format!("{name}: {text:?} is not {role}"));
                    }
                }
            }
        }
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
    assert!(unseen.is_empty(), "on no screen: {unseen:?}");
}

/// Returns the symbols that are drawn in one of `colors` within `area`.
fn symbols_in(frame: &Frame, area: Rect, colors: &[Color]) -> String {
    area.positions().map(|at| &frame.buffer[at]).filter(|cell| colors.contains(&cell.fg)).map(Cell::symbol).collect()
}

fn fixture(wanted: &str) -> &'static World {
    &FIXTURES.iter().find(|fixture| fixture.name == wanted).expect("the fixture should exist").world
}

#[test]
fn bucket_has_one_color_in_all_panes() {
    for colors in [Colors::TERMINAL, built_in("dark").limited(256), built_in("light")] {
        let frame = fixture("tour-start").draw(160, 45, &Theme::new(&colors));
        let bucket_colors = colors.buckets.expect("the buckets have colors");
        // Peers shows entries of only these buckets.
        for cpl in [1, 3, 4] {
            let color = bucket_colors[cpl % bucket_colors.len()];
            for pane in [Pane::Peers, Pane::Buckets, Pane::Queries] {
                assert_shows(&symbols_in(&frame, frame.pane_area(pane), &[color]), &format!("#{cpl}"));
            }
        }

        let tree = symbols_in(&frame, frame.pane_area(Pane::Queries), &bucket_colors);
        assert_shows(&tree, "•");
        assert_shows(&tree, "│");
        assert!(!tree.contains(['○', '●', '@']), "{tree}");
    }
}

#[test]
fn tree_of_a_key_has_no_buckets() {
    let frame = fixture("map-key").draw(120, 40, &Theme::color());
    assert_shows(&frame.text(), "◆ key");
    assert_eq!(symbols_in(&frame, frame.buffer.area, &Colors::TERMINAL.buckets.expect("the buckets have colors")), "");
}

#[test]
fn buckets_have_no_colors_where_they_could_be_mistaken() {
    let limited = [Colors::TERMINAL.limited(256), Colors::TERMINAL.limited(16), built_in("dark").limited(16)];
    let others = ["high-contrast", "high-contrast-light", "color-blind"].map(built_in);
    for colors in limited.into_iter().chain(others).chain([example_theme(&[])]) {
        assert_eq!(colors.buckets, None, "{colors:?}");
    }
}

/// Returns the example theme that `kadscope config` prints, without some of its roles.
fn example_theme(omitted_roles: &[&str]) -> Colors {
    let (_, example) = include_str!("../../../../assets/config.toml").split_once("#[themes.mine]").expect("an example");
    let mut colors = Colors::TERMINAL;
    for line in example.lines().filter_map(|line| line.strip_prefix('#')) {
        let (role, color) = line.split_once(" = ").expect("each line should set a color");
        if !omitted_roles.contains(&role) {
            colors.set(role, color.trim_matches('"')).expect("the color should be valid");
        }
    }
    colors
}

#[test]
fn theme_with_six_colors_derives_other_roles() {
    let colors = example_theme(&["accent", "active", "frame"]);
    assert_eq!(colors.accent(), colors.good);
    assert_eq!(colors.active(), colors.mark);
    assert_eq!(colors.frame(), colors.quiet);

    let configured = [colors.text, colors.quiet, colors.good, colors.bad, colors.mark];
    for cell in visible_cells(&busy().draw(120, 40, &Theme::new(&colors)).buffer) {
        assert!(configured.contains(&cell.fg), "{cell:?}");
    }
}

#[test]
fn example_theme_is_readable_with_few_colors() {
    for color_count in [256, 16] {
        let theme = Theme::new(&example_theme(&[]).limited(color_count));
        for cell in visible_cells(&busy().draw(80, 24, &theme).buffer) {
            assert!(!matches!(cell.fg, Color::Rgb(..)), "{color_count} colors: {cell:?}");
            assert_ne!(cell.fg, cell.bg, "{color_count} colors");
        }
    }
}

mod slow {
    use super::*;

    /// The worlds include scripts that dim some panes.
    #[test]
    #[ignore = "keeps a core busy for long: cargo test -- --ignored slow::"]
    fn every_text_has_enough_contrast() {
        for theme_name in Themes::default().names().into_iter().filter(|name| name != "terminal") {
            let colors = built_in(&theme_name);
            let mut checked = HashSet::new();
            for Fixture { name, world, snapshot_size: (width, height) } in FIXTURES.iter() {
                let frame = world.draw(*width, *height, &Theme::new(&colors));
                for cell in visible_cells(&frame.buffer) {
                    assert!(!cell.modifier.contains(Modifier::DIM), "{theme_name}, {name}: {cell:?}");
                    let is_decoration = is_decoration(cell, &colors);
                    if !checked.insert((cell.fg, cell.bg, is_decoration)) {
                        continue;
                    }

                    let required = if theme_name.starts_with("high-contrast") {
                        MIN_HIGH_CONTRAST
                    } else if is_decoration {
                        MIN_FRAME_CONTRAST
                    } else {
                        MIN_TEXT_CONTRAST
                    };
                    let contrast = contrast(cell.fg, cell.bg);
                    assert!(contrast >= required, "{theme_name}, {name}: {cell:?} has {contrast:.1}");
                }
            }
        }
    }
}
