//! Clicks and the wheel on the screen as drawn.

use std::collections::HashSet;

use crossterm::event::{Event as Input, KeyModifiers, MouseButton, MouseEvent, MouseEventKind};
use kadscope::{
    keymap,
    ui::{ClickTarget, Sort, Topic, action::Effect},
    view::Drawn,
};
use ratatui::layout::Rect;

use super::*;

const SIZES: [(u16, u16); 5] = [(160, 48), (120, 40), (100, 30), (80, 24), (40, 12)];

impl World {
    fn drawn(&self, (width, height): (u16, u16)) -> Drawn {
        let mut terminal = Terminal::new(TestBackend::new(width, height)).expect("a test backend does not fail");
        let Self { state, demo, ui, now, .. } = self;
        let scene = Scene { state, demo, ui, theme: &Theme::plain(), now: *now };
        let mut drawn = Drawn::default();
        terminal.draw(|frame| drawn = view::draw(frame, &scene)).expect("a test backend does not fail");
        drawn
    }

    /// Applies mouse input to the drawn screen and draws it again. Returns the effect outside the UI.
    fn mouse(&mut self, kind: MouseEventKind, at: (u16, u16), drawn: &mut Drawn, size: (u16, u16)) -> Option<Effect> {
        let mouse = Input::Mouse(MouseEvent { kind, column: at.0, row: at.1, modifiers: KeyModifiers::NONE });
        let spot = drawn.click_target_at(at.0, at.1).copied();
        let action = keymap::action(&mouse, &self.ui, spot)?;
        let effect = self.ui.update(action, &self.state, &self.demo, Timestamp(0));
        *drawn = self.drawn(size);
        self.ui.scrolled_at_most(drawn.max_scroll);
        effect
    }
}

const CLICK: MouseEventKind = MouseEventKind::Down(MouseButton::Left);

/// Sorts nodes by their numbers, and selects none.
fn by_number(ui: &mut Ui) {
    ui.nodes.sort = Some(Sort::default());
    ui.selected.remove(&Pane::Nodes);
}

/// Returns a world for each pane and page.
fn panes_and_pages() -> Vec<World> {
    let mut all: Vec<World> = [Pane::Peers, Pane::Buckets, Pane::Queries]
        .into_iter()
        .flat_map(|pane| {
            [Focus::Prompt, Focus::Pane].map(|focus| busy().with(|ui| (ui.pane, ui.focus) = (pane, focus)))
        })
        .collect();
    all.push(networks::held().with(by_number));
    all.push(lookups::running().with(|ui| ui.pages.clear()));
    all.push(bucket_opened().with(|ui| _ = ui.selected.remove(&Pane::Buckets)));
    all.push(busy().with(|ui| (ui.pane, ui.focus, ui.zoomed) = (Pane::Buckets, Focus::Pane, true)));
    all.push(page(Page::Notices));
    all.push(page(Page::Notice(0)));
    all.push(page(Page::Peer(id(3))).with(|ui| ui.pages[0].row = Some(Row::SwitchTo(id(3)))));
    all.push(page(Page::Help { topic: None }));
    all.push(page(Page::Words(Topic::Lookup)));
    all.push(lookups::running());
    all.push(lookups::done());
    all
}

/// Returns the rows on the screen with a position in the middle of each.
fn rows(drawn: &Drawn) -> Vec<(ClickTarget, (u16, u16))> {
    let middle = |area: &Rect| (area.x + area.width / 2, area.y);
    let rows = drawn.click_targets.iter().filter(|(area, _)| !area.is_empty());
    let rows = rows.filter(|(_, spot)| matches!(spot, ClickTarget::Row(_, _, Some(_)) | ClickTarget::PageRow(..)));
    rows.map(|(area, spot)| (*spot, middle(area))).collect()
}

fn row_of(spot: Option<&ClickTarget>) -> Option<Row> {
    match spot {
        Some(ClickTarget::Row(_, row, _) | ClickTarget::PageRow(row, _)) => Some(*row),
        _ => None,
    }
}

#[test]
fn first_click_selects_row_and_second_opens_it() {
    let mut seen = HashSet::new();
    for size in SIZES {
        for place in panes_and_pages() {
            let drawn = place.drawn(size);
            for (spot, at) in rows(&drawn) {
                let (mut world, mut drawn) = (place.clone(), drawn.clone());
                world.ui.prompt.paste("get a");
                if world.ui.page_row() != row_of(Some(&spot)) {
                    assert_eq!(world.mouse(CLICK, at, &mut drawn, size), None);
                    let again = row_of(drawn.click_target_at(at.0, at.1));
                    assert_eq!(again, row_of(Some(&spot)), "{size:?} {spot:?}\n{}", world.screen(size.0, size.1));
                }
                let effect = world.mouse(CLICK, at, &mut drawn, size);
                let is_open =
                    world.ui.pages.len() > place.ui.pages.len() || world.ui.open_bucket.is_some() || effect.is_some();
                let is_empty = matches!(spot, ClickTarget::Row(Pane::Buckets, ..)) && world.ui.remark.is_some();
                assert!(is_open || is_empty, "{size:?} {spot:?}\n{}", world.screen(size.0, size.1));
                assert_eq!(world.ui.prompt.line(), "get a", "the typed text is kept");
                seen.insert((
                    std::mem::discriminant(&spot),
                    row_of(Some(&spot)).map(|row| std::mem::discriminant(&row)),
                ));
            }
        }
    }
    assert_eq!(seen.len(), 8, "every kind of row in panes and on pages was clicked: {seen:?}");
}

#[test]
fn clicks_and_scrolling_keep_typed_text() {
    for size in [(160, 48), (80, 24), (40, 12)] {
        for place in panes_and_pages() {
            let drawn = place.drawn(size);
            for (column, row) in
                (0..size.0).step_by(37).flat_map(|column| (0..size.1).step_by(5).map(move |row| (column, row)))
            {
                let (mut world, mut drawn) = (place.clone(), drawn.clone());
                world.ui.prompt.paste("get a");
                for kind in [CLICK, MouseEventKind::ScrollDown, MouseEventKind::Down(MouseButton::Right)] {
                    world.mouse(kind, (column, row), &mut drawn, size);
                }
                assert_eq!(world.ui.prompt.line(), "get a", "{column},{row} of {size:?}");
            }
        }
    }
}

#[test]
fn page_bar_and_footer_can_be_clicked() {
    let size = (100, 30);
    let mut world = busy();
    let mut drawn = world.drawn(size);
    for (words, title) in [
        ("F7 Records", "▶ Records"),
        ("F8 Requests", "▶ Requests"),
        ("F6 Network", "▶ Network"),
        ("F5 Log", "▶ Log"),
        ("F3 Table", "▶ Routing table"),
        ("? explain", "Glossary"),
    ] {
        let screen = world.screen(size.0, size.1);
        let places =
            screen.lines().zip(0..).filter_map(|(line, row)| Some((line[..line.find(words)?].chars().count(), row)));
        let (column, row) = places.last().unwrap_or_else(|| panic!("no {words:?} in\n{screen}"));
        world.mouse(CLICK, (u16::try_from(column).expect("is on the screen"), row), &mut drawn, size);
        let screen = world.screen(size.0, size.1);
        assert!(screen.contains(title), "{title}\n{screen}");
    }
}

#[test]
fn clicked_completion_is_inserted() {
    for size in [(160, 48), (80, 24), (40, 12)] {
        let mut world = busy().with(complete_p);
        let mut drawn = world.drawn(size);
        let second = drawn
            .click_targets
            .iter()
            .find(|(_, spot)| *spot == ClickTarget::Candidate(1))
            .expect("the menu shows two candidates")
            .0;
        world.mouse(CLICK, (second.x + 3, second.y), &mut drawn, size);
        assert_eq!((world.ui.prompt.line(), &world.ui.pages), ("provide", &Vec::new()));
    }
}

#[test]
fn wheel_reaches_end_of_lists_and_pages() {
    let size = (80, 24);
    let worlds: [(fn() -> World, _, _); 5] = [
        (busy, (10, 5), "n5 "),
        (busy, (60, 5), "›   4 251"),
        (|| networks::held().with(by_number), (10, 16), "n199 "),
        (|| page(Page::Help { topic: None }), (40, 6), "most requests from"),
        (lookups::done, (40, 15), "key hash"),
    ];
    for (world, at, last) in worlds {
        let mut world = world();
        let mut drawn = world.drawn(size);
        assert!(!world.screen(size.0, size.1).contains(last), "{last} is visible from the start");
        for _ in 0..260 {
            world.mouse(MouseEventKind::ScrollDown, at, &mut drawn, size);
        }
        assert!(world.screen(size.0, size.1).contains(last), "{last}\n{}", world.screen(size.0, size.1));
        for _ in 0..260 {
            world.mouse(MouseEventKind::ScrollUp, at, &mut drawn, size);
        }
        assert!(!world.screen(size.0, size.1).contains(last), "{last}\n{}", world.screen(size.0, size.1));
    }
}
