//! What the screen shows: the live state, a frozen copy of it, or an earlier step of a script.

use std::{io, ops::ControlFlow, sync::Arc, time::Duration};

use crossterm::event::Event;
use tokio::sync::watch;

use super::review::Review;
use crate::{
    terminal::Screen,
    ui::{
        ClickTarget, Ui,
        action::{Action, AppAction, Effect},
        review::StepId,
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
    review: Review<StepId, Step>,
    pub(super) theme: Theme,
    clock: Clock,
    /// The layout of the last frame, against which clicks are resolved.
    drawn: FrameInfo,
}

/// The state at one point in time.
#[derive(Clone)]
struct Snapshot {
    state: Arc<State>,
    demo: DemoNetwork,
    at: Timestamp,
}

impl Snapshot {
    fn scene<'a>(&'a self, ui: &'a Ui, theme: &'a Theme) -> Scene<'a> {
        Scene::new(&self.state, &self.demo, ui, theme, self.at)
    }
}

/// Everything that is needed to draw a step of a script again, at any size.
struct Step {
    snapshot: Snapshot,
    ui: Ui,
}

impl DisplayState {
    pub(super) fn new(
        node: watch::Receiver<Arc<State>>,
        demo: watch::Receiver<DemoNetwork>,
        theme: Theme,
        clock: Clock,
    ) -> Self {
        Self { node, demo, frozen: None, review: Review::new(), theme, clock, drawn: FrameInfo::default() }
    }

    pub(super) fn is_frozen(&self) -> bool {
        self.frozen.is_some()
    }

    pub(super) fn is_animated(&self) -> bool {
        self.drawn.is_animated
    }

    /// Returns what the Queries pane showed in the last frame.
    pub(super) fn figure(&self) -> view::Figure {
        self.drawn.figure
    }

    /// Applies an action to what is displayed, which may freeze or unfreeze it.
    pub(super) fn update(&mut self, ui: &mut Ui, action: Action) -> Vec<Effect> {
        let now = (self.clock)();
        self.store_step(ui, &action, now);
        if self.turn_step(ui, &action).is_break() {
            return Vec::new();
        }

        let effects = match &self.frozen {
            Some(snapshot) => ui.update(action, &snapshot.state, &snapshot.demo, now),
            None => ui.update(action, &self.node.borrow(), &self.demo.borrow(), now),
        };
        if !ui.is_frozen() {
            self.frozen = None;
        } else if self.frozen.is_none() {
            self.frozen = Some(self.snapshot());
        }
        effects
    }

    fn snapshot(&self) -> Snapshot {
        if let Some(frozen) = &self.frozen {
            return frozen.clone();
        }
        let state = self.node.borrow().clone();
        let demo = self.demo.borrow().clone();
        Snapshot { state, demo, at: (self.clock)() }
    }

    fn present_step(&self, ui: &Ui) -> Option<StepId> {
        self.with_scene(ui, |scene| ui.script_step(scene.state))
    }

    /// Stores the script's step before an action that may leave it. When a step first appears, the effects of the
    /// previous command are often still on their way, so storing it then would be too early.
    fn store_step(&mut self, ui: &Ui, action: &Action, now: Timestamp) {
        let may_leave_step = match action {
            Action::Tick => ui.script().and_then(|script| script.remaining_wait(now)) == Some(Duration::ZERO),
            _ => self.review.displayed().is_none(),
        };
        if may_leave_step
            && let Some(id) = self.present_step(ui)
            && (ui.is_following_script() || !self.review.ends_with(id))
        {
            self.review.store(id, Step { snapshot: self.snapshot(), ui: ui.for_review() });
        }
    }

    /// Moves through the steps that were shown. Breaks if the action must not reach the present.
    fn turn_step(&mut self, ui: &Ui, action: &Action) -> ControlFlow<()> {
        let is_in_past = self.review.displayed().is_some();
        if let Some(Step { snapshot, ui }) = self.review.displayed_mut()
            && *action != Action::Tick
        {
            // An earlier step shows the hint about the mouse until the next input.
            let hint =
                if *action == Action::ExplainMouse { Action::ExplainMouse } else { AppAction::SetStatus(None).into() };
            ui.update(hint, &snapshot.state, &snapshot.demo, snapshot.at);
        }
        match action {
            Action::MovePage(..0) if is_in_past || ui.turns_steps() => self.review.go_back(self.present_step(ui)),
            Action::Tick | Action::Redraw | Action::Suspend => return ControlFlow::Continue(()),
            _ if !is_in_past => return ControlFlow::Continue(()),
            Action::MovePage(_) | Action::AdvanceScript | Action::Open | Action::Step => {
                self.review.go_forward(self.present_step(ui));
            }
            Action::ExplainMouse | Action::Scroll(..) => {}
            // These were aimed at a screen that the present no longer has, so they only end the review.
            Action::Back | Action::Click(_) | Action::EditScriptLine => {
                self.review.return_to_present();
            }
            _ => {
                self.review.return_to_present();
                return ControlFlow::Continue(());
            }
        }
        ControlFlow::Break(())
    }

    /// Returns the UI that is on the screen, which determines what a key means.
    pub(super) fn displayed_ui<'a>(&'a self, present: &'a Ui) -> &'a Ui {
        self.review.displayed().map_or(present, |step| &step.ui)
    }

    /// Applies an action of the app. These have no effects.
    pub(super) fn apply(&self, ui: &mut Ui, action: AppAction) {
        ui.update(action.into(), &self.node.borrow(), &self.demo.borrow(), (self.clock)());
    }

    /// Returns the demo node whose page is open.
    pub(super) fn inspected_node(&self, ui: &Ui) -> Option<PeerId> {
        ui.inspected_node(&self.node.borrow(), &self.demo.borrow())
    }

    /// Passes the present scene to `read`, even while an earlier step is displayed.
    pub(super) fn with_scene<T>(&self, ui: &Ui, read: impl FnOnce(&Scene) -> T) -> T {
        let Self { node, demo, frozen, theme, clock, .. } = self;
        if let Some(snapshot) = frozen {
            return read(&snapshot.scene(ui, theme));
        }
        read(&Scene::new(&node.borrow(), &demo.borrow(), ui, theme, clock()))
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

        let set_position = AppAction::SetReviewPosition(self.review.position(self.present_step(ui)));
        if let Some(Step { snapshot, ui }) = self.review.displayed_mut() {
            ui.update(set_position.into(), &snapshot.state, &snapshot.demo, snapshot.at);
            return screen.draw(|frame| self.drawn = view::draw(frame, &snapshot.scene(ui, &self.theme)));
        }

        self.apply(ui, set_position);
        screen.draw(|frame| self.drawn = self.with_scene(ui, |scene| view::draw(frame, scene)))?;
        if let Some(place) = self.drawn.page_place {
            self.apply(ui, AppAction::ReportPagePlace(place));
        }
        self.apply(ui, AppAction::ClampScroll { max_scroll: self.drawn.max_scroll });
        self.apply(ui, AppAction::ReportLayout { has_tabs: self.drawn.has_tabs });
        self.apply(ui, AppAction::ClampAreaScroll(self.drawn.scroll_limits));
        self.apply(ui, AppAction::ReportChart(self.drawn.chart));
        Ok(())
    }
}
