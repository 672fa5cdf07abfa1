//! What the screen shows: the live state, or a frozen copy of it.

use std::{io, sync::Arc};

use crossterm::event::Event;
use tokio::sync::watch;

use crate::{
    terminal::Screen,
    ui::{
        ClickTarget, Ui,
        action::{Action, AppAction, Effect},
    },
    view::{self, FrameInfo, Theme, scene::Scene},
};
use kadscope_engine::{
    dht::{PeerId, Timestamp},
    session::Clock,
    state::{DemoNetwork, State},
};

pub(super) struct DisplayState {
    pub(super) node: watch::Receiver<Arc<State>>,
    pub(super) demo: watch::Receiver<DemoNetwork>,
    frozen: Option<Snapshot>,
    pub(super) theme: Theme,
    clock: Clock,
    /// The layout of the last frame, against which clicks are resolved.
    drawn: FrameInfo,
}

/// The state at the time of freezing.
struct Snapshot {
    state: Arc<State>,
    demo: DemoNetwork,
    at: Timestamp,
}

impl DisplayState {
    pub(super) fn new(
        node: watch::Receiver<Arc<State>>,
        demo: watch::Receiver<DemoNetwork>,
        theme: Theme,
        clock: Clock,
    ) -> Self {
        Self { node, demo, frozen: None, theme, clock, drawn: FrameInfo::default() }
    }

    pub(super) fn is_frozen(&self) -> bool {
        self.frozen.is_some()
    }

    pub(super) fn is_animated(&self) -> bool {
        self.drawn.is_animated
    }

    /// Applies an action to what is displayed, which may freeze or unfreeze it.
    pub(super) fn update(&mut self, ui: &mut Ui, action: Action) -> Vec<Effect> {
        let now = (self.clock)();
        let effects = match &self.frozen {
            Some(snapshot) => ui.update(action, &snapshot.state, &snapshot.demo, now),
            None => ui.update(action, &self.node.borrow(), &self.demo.borrow(), now),
        };
        if !ui.is_frozen() {
            self.frozen = None;
        } else if self.frozen.is_none() {
            let state = self.node.borrow().clone();
            let demo = self.demo.borrow().clone();
            self.frozen = Some(Snapshot { state, demo, at: (self.clock)() });
        }
        effects
    }

    /// Applies an action of the app. These have no effects.
    pub(super) fn apply(&self, ui: &mut Ui, action: AppAction) {
        ui.update(action.into(), &self.node.borrow(), &self.demo.borrow(), (self.clock)());
    }

    /// Returns the demo node whose page is open.
    pub(super) fn inspected_node(&self, ui: &Ui) -> Option<PeerId> {
        ui.inspected_node(&self.node.borrow(), &self.demo.borrow())
    }

    /// Passes the displayed scene to `read`.
    pub(super) fn with_scene<T>(&self, ui: &Ui, read: impl FnOnce(&Scene) -> T) -> T {
        let Self { node, demo, frozen, theme, clock, .. } = self;
        if let Some(snapshot) = frozen {
            return read(&Scene { state: &snapshot.state, demo: &snapshot.demo, ui, theme, now: snapshot.at });
        }
        read(&Scene { state: &node.borrow(), demo: &demo.borrow(), ui, theme, now: clock() })
    }

    /// Returns the click target under the mouse, if this is a mouse event.
    pub(super) fn click_target(&self, event: &Event) -> Option<ClickTarget> {
        let Event::Mouse(mouse) = event else { return None };
        self.drawn.click_target_at(mouse.column, mouse.row).copied()
    }

    /// Draws a frame. The `watch` guards live in the closure, which only fills a buffer; the terminal is written after
    /// they are dropped.
    pub(super) fn draw(&mut self, screen: &mut impl Screen, ui: &mut Ui) -> io::Result<()> {
        if !self.is_frozen() {
            self.node.mark_unchanged();
            self.demo.mark_unchanged();
        }
        screen.draw(|frame| self.drawn = self.with_scene(ui, |scene| view::draw(frame, scene)))?;
        self.apply(ui, AppAction::ClampScroll { max_scroll: self.drawn.max_scroll });
        self.apply(ui, AppAction::ClampAreaScroll(self.drawn.scroll_limits));
        Ok(())
    }
}
