//! What the screen shows: the live state, or a frozen copy of it.

use std::{io, sync::Arc};

use crossterm::event::Event;
use tokio::sync::watch;

use crate::{
    terminal::Screen,
    ui::{
        ClickTarget, Ui,
        action::{Action, Effect},
    },
    view::{self, Drawn, Scene, Theme},
};
use kadscope_engine::{
    dht::{PeerId, Timestamp},
    state::{DemoNetwork, State},
};

pub(super) struct Picture<C> {
    pub(super) node: watch::Receiver<Arc<State>>,
    pub(super) demo: watch::Receiver<DemoNetwork>,
    frozen: Option<Frozen>,
    pub(super) theme: Theme,
    clock: C,
    /// The last frame drawn, to resolve clicks.
    drawn: Drawn,
}

/// The state at the time of freezing.
struct Frozen {
    state: Arc<State>,
    demo: DemoNetwork,
    at: Timestamp,
}

impl<C: Fn() -> Timestamp> Picture<C> {
    pub(super) fn new(
        node: watch::Receiver<Arc<State>>,
        demo: watch::Receiver<DemoNetwork>,
        theme: Theme,
        clock: C,
    ) -> Self {
        Self { node, demo, frozen: None, theme, clock, drawn: Drawn::default() }
    }

    pub(super) fn is_frozen(&self) -> bool {
        self.frozen.is_some()
    }

    /// Applies an action to what is displayed, which may freeze or unfreeze it.
    pub(super) fn update(&mut self, ui: &mut Ui, action: Action) -> Option<Effect> {
        let now = (self.clock)();
        let done = match &self.frozen {
            Some(kept) => ui.update(action, &kept.state, &kept.demo, now),
            None => ui.update(action, &self.node.borrow(), &self.demo.borrow(), now),
        };
        if !ui.frozen {
            self.frozen = None;
        } else if self.frozen.is_none() {
            self.frozen = Some(self.moment());
        }
        done
    }

    /// Returns the demo node whose page is open.
    pub(super) fn looks_into(&self, ui: &Ui) -> Option<PeerId> {
        ui.looks_into(&self.node.borrow(), &self.demo.borrow())
    }

    /// Passes the displayed scene to `read`.
    pub(super) fn with<T>(&self, ui: &Ui, read: impl FnOnce(&Scene) -> T) -> T {
        let Self { node, demo, frozen, theme, clock, .. } = self;
        if let Some(kept) = frozen {
            return read(&Scene { state: &kept.state, demo: &kept.demo, ui, theme, now: kept.at });
        }
        read(&Scene { state: &node.borrow(), demo: &demo.borrow(), ui, theme, now: clock() })
    }

    /// Returns the click target under the mouse, if this is a mouse event.
    pub(super) fn under(&self, event: &Event) -> Option<ClickTarget> {
        let Event::Mouse(mouse) = event else { return None };
        self.drawn.spot_at(mouse.column, mouse.row).copied()
    }

    fn moment(&self) -> Frozen {
        Frozen { state: self.node.borrow().clone(), demo: self.demo.borrow().clone(), at: (self.clock)() }
    }

    /// Draws a frame. The `watch` guards live in the closure, which only fills a buffer; the terminal is written after
    /// they are dropped.
    pub(super) fn draw(&mut self, screen: &mut impl Screen, ui: &mut Ui) -> io::Result<()> {
        let Self { node, demo, frozen, theme, clock, drawn } = self;
        screen.draw(|frame| {
            if let Some(kept) = frozen {
                *drawn = view::draw(frame, &Scene { state: &kept.state, demo: &kept.demo, ui, theme, now: kept.at });
            } else {
                let (state, demo) = (node.borrow_and_update(), demo.borrow_and_update());
                let scene = Scene { state: &state, demo: &demo, ui, theme, now: clock() };
                *drawn = view::draw(frame, &scene);
            }
        })?;
        ui.scrolled_at_most(drawn.last_line);
        Ok(())
    }
}
