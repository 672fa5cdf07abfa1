//! Clicks and the wheel on the screen as it is drawn.

use std::{collections::HashSet, mem::discriminant, rc::Rc};

use crossterm::event::{Event as TerminalEvent, KeyCode, KeyModifiers, MouseButton, MouseEvent, MouseEventKind};
use kadscope::{
    keymap,
    ui::{
        action::Effect,
        lists::node_list::{NodeColumn, NodesView},
    },
};
use ratatui::layout::Position as ScreenPosition;

use super::*;

const CLICK: MouseEventKind = MouseEventKind::Down(MouseButton::Left);
const TYPED_TEXT: &str = "get a";

/// A world in a window, with its latest frame.
#[derive(Clone)]
struct Window {
    world: World,
    width: u16,
    height: u16,
    frame: Rc<Frame>,
}

impl Window {
    fn new(world: World, (width, height): Size) -> Self {
        let frame = Rc::new(world.draw(width, height, &Theme::color()));
        Self { world, width, height, frame }
    }

    /// Applies mouse input, and draws the next frame. Returns the effect outside the UI.
    fn send(&mut self, kind: MouseEventKind, position: ScreenPosition) -> Option<Effect> {
        let mouse = MouseEvent { kind, column: position.x, row: position.y, modifiers: KeyModifiers::NONE };
        let action = keymap::action_for_event(&TerminalEvent::Mouse(mouse), &self.world.ui, self.target_at(position))?;
        let effect = self.world.perform(action);
        self.frame = Rc::new(self.world.draw(self.width, self.height, &Theme::color()));
        self.world.perform(AppAction::ClampScroll { max_scroll: self.frame.drawn.max_scroll });
        effect
    }

    fn target_at(&self, position: ScreenPosition) -> Option<ClickTarget> {
        self.frame.drawn.click_target_at(position.x, position.y).copied()
    }

    /// Returns the rows of all lists, each with the position of its middle.
    fn list_rows(&self) -> Vec<(ClickTarget, ScreenPosition)> {
        let rows = self.frame.drawn.click_targets.iter().filter(|(area, target)| {
            !area.is_empty() && matches!(target, ClickTarget::Row(_, _, Some(_)) | ClickTarget::PageRow(_, Some(_)))
        });
        rows.map(|(area, target)| (*target, ScreenPosition::new(area.x + area.width / 2, area.y))).collect()
    }

    fn screen(&self) -> String {
        self.frame.text()
    }
}

fn row_of(target: ClickTarget) -> Option<Row> {
    match target {
        ClickTarget::Row(_, row, _) | ClickTarget::PageRow(row, _) => Some(row),
        _ => None,
    }
}

/// Returns the list of demo nodes, sorted by number and without a selection.
fn node_list() -> World {
    networks::value_stored().with_nodes_view(NodesView::List).with_nodes_sorted_by(NodeColumn::Node).without_selection()
}

/// Returns a world for each pane and page, with some text in the command line.
fn panes_and_pages() -> Vec<World> {
    let mut worlds = vec![
        node_list(),
        panes::bucket_opened().without_selection(),
        busy().with_zoomed(Pane::Buckets),
        busy().with_page(Page::Notices),
        busy().with_page(Page::Notice(0)),
        busy().with_page(Page::Peer(id(3))).with_page_selection(Row::SwitchTo(id(3))),
        busy().with_page(Page::Help { topic: None }),
        busy().with_page(Page::Glossary(Topic::Lookup)),
        lookups::running().with_pane(Pane::Peers),
        lookups::running(),
        lookups::done(),
    ];
    for pane in [Pane::Peers, Pane::Buckets, Pane::Queries] {
        worlds.push(busy().with_pane(pane));
        worlds.push(busy().with_pane(pane).at_prompt());
    }
    worlds.into_iter().map(|world| world.with_typed(TYPED_TEXT)).collect()
}

/// Clicks twice on the first row of each kind, and on every `stride`th row.
fn check_clicks_on_rows(sizes: &[Size], stride: usize) {
    let mut clicked_kinds = HashSet::new();
    for world in panes_and_pages() {
        for size in sizes {
            let original = Window::new(world.clone(), *size);
            for (index, (target, position)) in original.list_rows().into_iter().enumerate() {
                let kind = (discriminant(&target), row_of(target).map(|row| discriminant(&row)));
                if !clicked_kinds.insert(kind) && index % stride != 0 {
                    continue;
                }

                let mut window = original.clone();
                if world.ui.selected_page_row() != row_of(target) {
                    assert_eq!(window.send(CLICK, position), None);
                    let row_under_mouse = window.target_at(position).and_then(row_of);
                    assert_eq!(row_under_mouse, row_of(target), "the row moved\n{}", window.screen());
                }
                let effect = window.send(CLICK, position);

                let ui = &window.world.ui;
                let has_opened =
                    ui.pages().len() > world.ui.pages().len() || ui.open_bucket().is_some() || effect.is_some();
                let is_empty_bucket =
                    matches!(target, ClickTarget::Row(Pane::Buckets, ..)) && ui.status_message().is_some();
                assert!(has_opened || is_empty_bucket, "{target:?}\n{}", window.screen());
                assert_eq!(ui.prompt().line(), TYPED_TEXT);
            }
        }
    }
    assert_eq!(clicked_kinds.len(), 8, "every kind of row should be clicked: {clicked_kinds:?}");
}

/// Clicks and scrolls in every 37th column of every `row_stride`th line.
fn check_typed_text_is_kept(sizes: &[Size], row_stride: usize) {
    for world in panes_and_pages() {
        for (width, height) in sizes.iter().copied() {
            let original = Window::new(world.clone(), (width, height));
            for x in (0..width).step_by(37) {
                for y in (0..height).step_by(row_stride) {
                    let mut window = original.clone();
                    for kind in [CLICK, MouseEventKind::ScrollDown, MouseEventKind::Down(MouseButton::Right)] {
                        window.send(kind, ScreenPosition::new(x, y));
                    }
                    assert_eq!(window.world.ui.prompt().line(), TYPED_TEXT, "{x},{y} of {width}x{height}");
                }
            }
        }
    }
}

#[test]
fn first_click_selects_row_and_second_opens_it() {
    check_clicks_on_rows(&[(120, 40), (80, 24), (40, 12)], 9);
}

#[test]
fn clicks_and_scrolling_keep_typed_text() {
    check_typed_text_is_kept(&[(80, 24)], 7);
}

#[test]
fn function_keys_and_footer_can_be_clicked() {
    let mut window = Window::new(busy(), (100, 30));
    for (label, title) in [
        ("F7 Records", "┏ F7 Records"),
        ("F8 Requests", "┏ Latest requests"),
        ("F6 Network", "┏ F6 Network"),
        ("F5 Log", "┏ F5 Log"),
        ("Esc close", "┏ F6 Network"),
        ("Esc back", "╭ F3 Routing table"),
        ("F3 Routing table", "┏ F3 Routing table"),
        ("? explain", "Reading "),
    ] {
        let positions = window.world.draw(100, 30, &Theme::plain()).find_all(label);
        assert!(!positions.is_empty(), "{label:?} is missing from\n{}", window.screen());
        window.send(CLICK, positions[positions.len() - 1]);
        assert_shows(&window.world.draw(100, 30, &Theme::plain()).text(), title);
    }
}

#[test]
fn hints_on_the_card_can_be_clicked() {
    for (label, key) in [("Enter next", KeyCode::Enter), ("F1 help", KeyCode::F(1)), ("Esc leave", KeyCode::Esc)] {
        let world = scripts::tour().after(Action::AdvanceScript);
        let mut window = Window::new(world.clone(), (80, 24));
        let before = window.screen();
        let position = *world.draw(80, 24, &Theme::color()).find_all(label).first().expect("the card has the hint");
        window.send(CLICK, position);

        let mut pressed = world;
        pressed.press(key);
        assert_eq!(window.screen(), pressed.screen(80, 24));
        assert_ne!(window.screen(), before, "{label}");
    }
}

#[test]
fn clicked_completion_is_inserted() {
    for size in [(160, 48), (80, 24), (40, 12)] {
        let mut window = Window::new(panes::completion_menu(), size);
        let second = window.frame.drawn.click_targets.iter().find(|(_, target)| *target == ClickTarget::Candidate(1));
        let (area, _) = *second.expect("the menu should show two candidates");

        window.send(CLICK, ScreenPosition::new(area.x + 3, area.y));
        assert_eq!(window.world.ui.prompt().line(), "provide");
        assert_eq!(window.world.ui.top_page(), None);
    }
}

mod slow {
    use super::*;

    #[test]
    #[ignore = "draws thousands of screens: cargo test -- --ignored slow::"]
    fn every_row_can_be_selected_and_opened() {
        check_clicks_on_rows(&[(160, 48), (120, 40), (100, 30), (80, 24), (40, 12)], 1);
    }

    #[test]
    #[ignore = "draws thousands of screens: cargo test -- --ignored slow::"]
    fn clicks_and_scrolling_keep_typed_text_at_any_size() {
        check_typed_text_is_kept(&[(160, 48), (80, 24), (40, 12)], 5);
    }

    #[test]
    #[ignore = "draws hundreds of screens: cargo test -- --ignored slow::"]
    fn wheel_reaches_end_of_lists_and_pages() {
        let cases = vec![
            (busy(), (10, 5), "n5   "),
            (busy(), (10, 12), "›#4"),
            (node_list(), (10, 16), "n199 "),
            (busy().with_page(Page::Help { topic: None }), (40, 6), "Top senders"),
            (lookups::done(), (40, 15), "key hash"),
        ];
        for (world, position, last_row) in cases {
            let mut window = Window::new(world, (80, 24));
            assert_hides(&window.screen(), last_row);

            // Each notch must show something new, however long the list is.
            let mut screens: HashSet<String> = HashSet::new();
            while !window.screen().contains(last_row) {
                let is_new = screens.insert(window.screen());
                assert!(is_new, "{last_row:?} was not reached\n{}", window.screen());
                window.send(MouseEventKind::ScrollDown, position.into());
            }
            for _ in 0..screens.len() {
                window.send(MouseEventKind::ScrollUp, position.into());
            }
            assert_hides(&window.screen(), last_row);
        }
    }
}

#[test]
fn right_click_leaves_the_explanation_open() {
    let world = panes::lonely().after(Action::Explain).after(Action::ExplainMouse);
    assert!(world.ui.explained_topic().is_some());
    assert_shows(&world.screen(120, 30), "mouse off");
}
