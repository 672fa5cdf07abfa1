//! Reads the chart of a node that watches its key: each leaf must say what that node's store has.

use kadscope::view::Figure;
use kadscope_engine::dht::Digest;

use super::{
    super::screens::*,
    checks::{self, Comparison, diagram_name},
    network::Truth,
};

fn draw(world: &World) -> Frame {
    world.draw(200, 55, &Theme::color())
}

pub(super) fn compare(live: &World, replay: &World, truth: &Truth) -> Comparison {
    let Some(shown) = live.ui.shown_record(&live.state) else { return Ok(()) };
    let frame = draw(live);
    let chart = frame.pane_text(Pane::Queries);
    let names_row = frame.find_all("◆ key").into_iter().max_by_key(|at| at.x).ok_or("there is no chart")?.y;

    for (node, state) in truth {
        let name = if *node == live.state.session.peer { "@ you".to_owned() } else { diagram_name(live, node) };
        let mut labels = frame.find_all(&name).into_iter();
        let leaf = labels.rfind(|at| at.y == names_row).ok_or_else(|| format!("{name} has no leaf:\n{chart}"))?;
        let words = frame.text_in(Rect::new(leaf.x - 4, leaf.y + 1, 13, 1));
        let is_true = match state.records.find_value(&shown.key).and_then(|record| record.value.as_deref()) {
            Some(value) => {
                let is_unread = live.state.previews.get(Digest::new(value)).is_none();
                words.contains(&format!("“{}”", String::from_utf8_lossy(value)))
                    || (is_unread && words.contains("newer"))
            }
            None => words.contains("no copy"),
        };
        if !is_true {
            return Err(format!("the leaf of {name} is false:\n{chart}"));
        }
    }

    // The bar of a replay takes a row, so its state is drawn on the live screen.
    checks::compare("the replay's figure", &draw(replay).drawn.figure, &Figure::Chart)?;
    let replayed = draw(&World { state: replay.state.clone(), ..live.clone() }).pane_text(Pane::Queries);
    checks::compare("the replay's chart", &replayed, &chart)
}
