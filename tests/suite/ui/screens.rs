//! Whole screens as text snapshots, and rules that hold for every screen at any size.

mod colors;
mod consistency;
mod diagrams;
mod figures;
mod habits;
mod mouse;
mod overview;
mod own_nodes;
mod pages;
mod replays;
mod scripts;
mod world;

pub(super) use std::{
    collections::{BTreeMap, BTreeSet},
    panic::catch_unwind,
    sync::{Arc, LazyLock},
    time::Duration,
};

pub(super) use kadscope::{
    ui::{
        ClickTarget, Focus, LookupView, Page, Pane, Row, Script, Topic, Ui, UiOptions, View,
        action::{Action, AppAction},
    },
    view::{self, Charset, Theme, Themes, scene::Scene},
};
pub(super) use kadscope_engine::{
    command::ScreenFormat,
    dht::{
        Bucket, Cause, Change, Direction, Entry, Failure, Key, Kind, Multiaddr, NodeEvent, Outcome, PeerId, Phase,
        Position, QueryId, Reply, RoutingChange, Rpc, RpcKind, SessionInfo, Timestamp, Via, short_id,
    },
    event::{Event, RecordKind, StoreOutcome},
    replay::PlaybackState,
    state::{DemoNetwork, State, demo::LifecycleState},
};
pub(super) use ratatui::{
    Terminal,
    backend::TestBackend,
    buffer::{Buffer, Cell},
    layout::Rect,
    style::Color,
};

use diagrams::{chart, ids, lookups, maps, networks, simulation};
use overview::{incoming, main_screen, names, panes, small_network};
use pages::{crawl, details, records};
pub(super) use panes::{busy, demo_network, lonely};
pub(super) use world::{
    ASKED, Frame, World, answered, assert_hides, assert_shows, id, line_with, multiaddr, timestamp,
};

/// The width and height of a window.
pub(super) type Size = (u16, u16);
pub(super) type NamedWorld = (&'static str, World);

/// Common window sizes that show all panes.
pub(super) const WINDOW_SIZES: [Size; 5] = [(80, 24), (100, 30), (120, 40), (160, 48), (250, 70)];

pub(super) const TEXT_CAPTURE: ScreenFormat = ScreenFormat::Text { diagram_only: false };

/// The screens that test the layout, each with the second size at which it has a snapshot.
pub(super) const SECOND_SIZES: &[(&str, Size)] = &[
    ("tour-start", (147, 15)),
    ("main-done", (147, 15)),
    ("lan", (147, 15)),
    ("ids-binary", (80, 24)),
    ("ids-decimal", (80, 24)),
    ("busy", (160, 48)),
    ("lan", (120, 36)),
    ("local", (40, 12)),
    ("lonely", (20, 5)),
    ("table", (60, 15)),
    ("network-held", (160, 48)),
    ("replay-playing", (26, 9)),
    ("tour-start", (80, 24)),
    ("main-done", (250, 70)),
    ("main-presented", (100, 30)),
    ("map", (80, 24)),
    ("map-lookup", (250, 70)),
    ("lookup-done", (80, 24)),
    ("records-busy", (80, 24)),
    ("requests-busy", (40, 12)),
    ("crawl-ended", (80, 24)),
    ("zoomed", (160, 24)),
];

struct Fixture {
    name: &'static str,
    world: World,
    snapshot_size: Size,
}

/// All worlds. They are built once, and shared by the tests.
static FIXTURES: LazyLock<Vec<Fixture>> = LazyLock::new(|| {
    let groups = [
        ((80, 24), panes::worlds()),
        ((80, 24), incoming::worlds()),
        ((80, 24), names::worlds()),
        ((80, 24), networks::worlds()),
        ((80, 24), replays::worlds()),
        ((120, 30), chart::worlds()),
        ((120, 36), details::worlds()),
        ((120, 36), ids::worlds()),
        ((120, 40), main_screen::worlds()),
        ((120, 40), maps::worlds()),
        ((120, 40), scripts::worlds()),
        ((160, 45), chart::worlds_with_piles()),
        ((160, 48), lookups::worlds()),
        ((160, 48), records::worlds()),
        ((160, 48), crawl::worlds()),
    ];
    let mut fixtures = Vec::new();
    for (snapshot_size, worlds) in groups {
        fixtures.extend(worlds.into_iter().map(|(name, world)| Fixture { name, world, snapshot_size }));
    }
    fixtures
});

/// All screens are compared before the test fails, so that one run writes every new snapshot.
#[test]
fn screens_match_snapshots() {
    let mut changed = Vec::new();
    for fixture in FIXTURES.iter() {
        let second_size = SECOND_SIZES.iter().filter(|(name, _)| *name == fixture.name).map(|(_, size)| *size);
        for (width, height) in std::iter::once(fixture.snapshot_size).chain(second_size) {
            let name = format!("{}_{width}x{height}", fixture.name);
            let screen = fixture.world.screen(width, height);
            if catch_unwind(|| insta::assert_snapshot!(&*name, screen)).is_err() {
                changed.push(name);
            }
        }
    }
    assert!(changed.is_empty(), "if these screens should change, run .ci/regenerate: {changed:?}");
}

/// Returns sizes from nothing to a large window, including those at which the layout changes.
fn unusual_sizes() -> Vec<Size> {
    let mut sizes = Vec::new();
    for width in (0..=120).step_by(7).chain([1, 2, 19, 20, 79, 80]) {
        sizes.extend([2, 9, 24, 48].map(|height| (width, height)));
    }
    for height in (0..=50).step_by(5).chain([1, 2, 3, 4, 19, 24]) {
        sizes.extend([3, 26, 80, 140].map(|width| (width, height)));
    }
    sizes.extend([(109, 12), (110, 11), (110, 12), (110, 19), (400, 13)]);
    sizes
}

/// Each world gets another sample of the sizes. The module `slow` tries all combinations.
#[test]
fn drawing_at_sampled_sizes_does_not_panic() {
    const SAMPLING_STRIDE: usize = 17;

    let sizes = unusual_sizes();
    for (index, fixture) in FIXTURES.iter().enumerate() {
        for (width, height) in sizes.iter().skip(index % SAMPLING_STRIDE).step_by(SAMPLING_STRIDE) {
            fixture.world.draw(*width, *height, &Theme::color());
        }
    }
}

#[test]
fn plain_theme_has_no_colors() {
    for Fixture { name, world, snapshot_size } in FIXTURES.iter() {
        for (width, height) in [*snapshot_size, (40, 12)] {
            let buffer = world.draw(width, height, &Theme::plain()).buffer;
            let colored = buffer.content.iter().find(|cell| cell.fg != Color::Reset || cell.bg != Color::Reset);
            assert_eq!(colored, None, "{name} at {width}x{height}");
        }
    }
}

/// Without color, the focused pane has a heavy border instead.
#[test]
fn color_theme_changes_no_text_or_background() {
    let with_light_borders = |text: String| -> String {
        let to_light =
            |symbol: char| "┏┓┗┛┃━┣┫┠┨".chars().zip("╭╮╰╯│─├┤├┤".chars()).find(|(heavy, _)| *heavy == symbol);
        text.chars().map(|symbol| to_light(symbol).map_or(symbol, |(_, light)| light)).collect()
    };
    for Fixture { name, world, .. } in FIXTURES.iter() {
        let color = world.draw(120, 40, &Theme::color());
        let capture = |theme: &Theme| with_light_borders(view::capture(&world.scene(theme), TEXT_CAPTURE, 120, 40));
        assert_eq!(capture(&Theme::color()), capture(&Theme::plain()), "{name}");
        assert!(color.buffer.content.iter().all(|cell| cell.bg == Color::Reset), "{name}");
    }
}

/// A symbol without an ASCII replacement would be shown as `?`. That is expected only for the Japanese in some worlds.
#[test]
fn every_symbol_has_an_ascii_replacement() {
    let mut unreplaced = BTreeSet::new();
    for Fixture { name, world, snapshot_size: (width, height) } in FIXTURES.iter() {
        let unicode = world.draw(*width, *height, &Theme::plain());
        let ascii = world.draw(*width, *height, &Theme::plain().with_charset(Charset::Ascii));
        assert!(ascii.text().is_ascii(), "{}", ascii.text());

        for (original, replaced) in unicode.buffer.content.iter().zip(&ascii.buffer.content) {
            if replaced.symbol() == "?" && !"?漢字ノード値".contains(original.symbol()) {
                unreplaced.insert(format!("{} in {name}", original.symbol()));
            }
        }
    }
    assert!(unreplaced.is_empty(), "{unreplaced:#?}");
}

mod slow {
    use super::*;

    #[test]
    #[ignore = "draws 20,000 screens: cargo test -- --ignored slow::"]
    fn drawing_at_any_size_does_not_panic() {
        for fixture in FIXTURES.iter() {
            for (width, height) in unusual_sizes() {
                fixture.world.draw(width, height, &Theme::color());
            }
        }
    }
}
