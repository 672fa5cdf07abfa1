//! Draws the screen from `&State`, `&DemoNetwork` and `&Ui`. Nothing here writes, waits, or reads the clock or the
//! environment, except for the time zone.
//!
//! ```text
//!   from 80×20: everything at once                                  smaller: one pane at a time
//!   kadscope  n0 …kQ7vab  server  /ipfs/kad/1.0.0  k 20 α 3         …kQ7vab  server
//!   listens on /ip4/192.168.1.7/tcp/4001                     3 min  Peers 4 │ Table 37 │ Queries 2
//!   F2 Peers  F3 Table  F4 Queries  F5 Log  F6 Network  F7 Records …
//!  ┏ ▶ Peers 4 · 1 connected ──────────┓┌ Routing table 37 ──────┐ ┌ Peers 4 · 1 connected ───────┐
//!  ┃›● connected  kQ7vab  ◆ mDNS    3 s┃│  0 255  50 %  ████ 20/20│ │›● connected  kQ7vab  ◆ mDNS  │
//!  ┃ ○ known      9aRtcd  identify 40 s┃│  1 254  25 %  ██▒· 11/20│ │ ○ known      9aRtcd  identify│
//!  ┗━━━━━━━━━━━━━━━━━━━━━━━━━━━━━━━━━━━┛└─────────────────────────┘ └──────────────────────────────┘
//!  ┌ Queries 1 in flight · 1 done ──────────────────────────────┐    ✓ put greeting: acknowledged …
//!  │ ▸ #2 get greeting  9 asked, 9 answered                     │    > get greeting▏
//!  │ ✓ #1 put greeting  acknowledged by 20 of 20 peers          │    F1 help  Tab pane  Ctrl-C quit
//!  │ the picture of the lookup, and above it why it goes on     │
//!  └────────────────────────────────────────────────────────────┘
//!  ┌ Command ───────────────────────────────────────────────────┐    smaller than 20×5: one line
//!  │ ✓ put greeting: acknowledged by 20 of 20 peers asked       │
//!  │ > get greeting▏  get KEY · Fetch a value                   │
//!  └────────────────────────────────────────────────────────────┘
//!   F1 help  Tab pane  Ctrl-C quit
//! ```
//!
//! A page (help, glossary, a peer, a query, notices and others) replaces the panes; so do a zoomed pane and the demo
//! network. Completion opens a menu above the typed word. A script shows its captions in the queries pane.

mod ascii;
mod bucket_tree;
mod buckets;
mod canvas;
mod capture;
mod cells;
mod census;
mod changes;
mod columns;
mod copies;
mod footer;
mod header;
mod help;
pub mod html;
mod layout;
mod line;
mod list;
mod lookup;
mod map;
mod mdns;
mod menu;
mod names;
mod nodes;
mod notices;
mod page;
mod pane;
mod panes;
mod peers;
mod prompt;
mod pulse;
mod queries;
mod records;
mod remote_table;
mod replay;
mod requests;
mod script;
mod scroll;
mod stage;
mod svg;
mod text;
mod theme;
mod writer;

pub use canvas::Drawn;
pub use capture::capture;
pub use script::caption;
pub use svg::Palette;
pub use theme::{Charset, Colors, Theme, Themes};

use ratatui::{Frame, layout::Rect};

use crate::ui::{ClickTarget, LookupPicture, Pane, Ui};
use canvas::Canvas;
use kadscope_engine::{
    dht::{PeerId, Timestamp},
    state::{DemoNetwork, State, demo::Life},
};
use layout::{Rooms, Wants};

/// Everything that a frame is drawn from.
#[derive(Clone, Copy)]
pub struct Scene<'a> {
    pub state: &'a State,
    pub demo: &'a DemoNetwork,
    pub ui: &'a Ui,
    pub theme: &'a Theme,
    pub now: Timestamp,
}

impl Scene<'_> {
    /// Returns whether a peer is a stopped demo node.
    fn is_stopped(&self, peer: &PeerId) -> bool {
        self.demo.number(peer).is_some_and(|number| self.demo.nodes[number].life == Life::Dead)
    }
}

/// Draws the whole screen. Returns its click targets, and how far an open page can be scrolled.
pub fn draw(frame: &mut Frame, scene: &Scene) -> Drawn {
    let mut canvas = Canvas::new(frame);
    let last_line = draw_all(&mut canvas, scene);
    let drawn = Drawn { last_line, spots: canvas.spots };
    scene.theme.paint(frame.buffer_mut());
    ascii::replace(frame.buffer_mut(), scene.theme.charset);
    drawn
}

fn draw_all(canvas: &mut Canvas, scene: &Scene) -> u16 {
    let area = canvas.frame.area();
    if area.is_empty() {
        return 0;
    }
    let Some(rooms) = layout::rooms(area, wants(scene)) else {
        header::too_small(canvas, area, scene);
        return 0;
    };
    if stage::is_set(scene.ui) {
        return stage::draw(canvas, area, scene);
    }
    header::draw(canvas, rooms.header, scene);
    header::tabs(canvas, rooms.tabs, scene);
    panes::draw_keys(canvas, rooms.pages, scene);
    let last_line = draw_body(canvas, &rooms, scene);
    if !rooms.console.is_empty() {
        let title = vec![line::part(0, "Command", scene.theme.strong)];
        pane::boxed(canvas, rooms.console, scene, scene.ui.focus.is_at_prompt(), title);
        canvas.mark(rooms.console, ClickTarget::Prompt);
    }
    draw_console(canvas, rooms.notices, rooms.prompt, scene);
    footer::draw(canvas, rooms.footer, scene);
    last_line
}

/// Draws the latest notices, and the prompt with its menu.
fn draw_console(canvas: &mut Canvas, notices: Rect, prompt: Rect, scene: &Scene) {
    canvas.mark(notices, ClickTarget::Notices);
    canvas.mark(prompt, ClickTarget::Prompt);
    notices::draw(canvas, notices, scene);
    prompt::draw(canvas, prompt, scene);
    menu::draw(canvas, prompt, scene);
}

/// Returns what gets more room.
fn wants(scene: &Scene) -> Wants {
    let Scene { state, ui, .. } = *scene;
    let is_above = [Pane::Peers, Pane::Buckets].into_iter().any(|pane| pane::has_focus(scene, pane));
    match (ui.presents, !caption(scene).is_empty()) {
        (true, _) if ui.followed(state).is_some() && ui.picture != LookupPicture::Off => Wants::Lookup,
        (_, true) if is_above || ui.introduces_panes() => Wants::Nothing,
        (_, true) => Wants::Caption,
        (true, false) => Wants::Panes,
        (false, false) if ui.picture != LookupPicture::Off => Wants::Picture,
        (false, false) => Wants::Nothing,
    }
}

fn draw_body(canvas: &mut Canvas, rooms: &Rooms, scene: &Scene) -> u16 {
    let Some(panes) = rooms.panes.filter(|_| !shows_one(scene.ui)) else {
        return draw_one(canvas, rooms.body, scene);
    };
    for (pane, area) in scene.ui.pane.row().iter().zip(panes) {
        if area.height == 1 {
            panes::draw_title(canvas, area, scene, *pane);
        } else {
            panes::draw(canvas, area, scene, *pane);
        }
    }
    0
}

/// Returns whether a page or a single pane fills the screen.
fn shows_one(ui: &Ui) -> bool {
    ui.page().is_some() || ui.zoomed || ui.pane.is_alone()
}

/// Draws the open page, or else a single pane. The caption of a script stays above it. Returns how far the page can be
/// scrolled.
fn draw_one(canvas: &mut Canvas, area: Rect, scene: &Scene) -> u16 {
    let ui = scene.ui;
    let has_caption = ui.page().is_none() && ui.pane == Pane::Queries || ui.guess().is_some() && !ui.presents;
    let caption = caption(scene);
    let area = if has_caption || caption.is_empty() { area } else { script::draw(canvas, area, scene, &caption) };
    draw_opened(canvas, area, scene)
}

/// Draws the open page, or else the pane. Returns how far the page can be scrolled.
fn draw_opened(canvas: &mut Canvas, area: Rect, scene: &Scene) -> u16 {
    let Some(page) = scene.ui.page() else {
        panes::draw(canvas, area, scene, scene.ui.pane);
        return 0;
    };
    canvas.mark(area, ClickTarget::Page);
    page::draw(canvas, area, scene, page)
}
