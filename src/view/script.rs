//! The caption of a script in the queries pane, above its picture.

use ratatui::{layout::Rect, text::Line};

use super::{Scene, canvas::Canvas, text};
use crate::ui::{Focus, Script, figures};
use kadscope_engine::{
    dht::{Cause, Kind, QueryId},
    state::{Lookup, Query},
};

/// Lines that a caption leaves to an audience's picture, with its sentences: in a small window, that is the last thing to
/// go.
const PICTURE: u16 = 8;
/// Characters of the longest caption of the tour. Shorter ones take as many lines, so that the picture stays in its place.
const LONGEST: usize = 260;
/// Lines of the sentence for a step.
const SENTENCE: usize = 2;

/// Returns the caption that is shown, empty if none is: that of the script, or in a replay the recorded one.
pub fn caption(scene: &Scene) -> String {
    if scene.ui.replay.is_some() {
        return text::clean(&scene.demo.caption).into_owned();
    }
    let Some(script) = scene.ui.caption() else { return String::new() };
    let (at, all) = script.place();
    let words = script.caption().into_iter().filter(|words| !words.is_empty()).collect::<Vec<_>>().join(" ");
    let words = figures::filled(&words, scene.state, scene.demo, script.held().as_ref());
    format!("{at} of {all}  {}", text::clean(&words))
}

/// Returns whether the tour makes the steps of a query, which have sentences of their own above the picture.
fn is_stepping(scene: &Scene) -> bool {
    scene.ui.is_in_tour() && scene.ui.script.as_ref().is_some_and(Script::has_query)
}

/// Returns the caption that is drawn.
pub(super) fn shown(scene: &Scene) -> String {
    match scene.ui.caption() {
        Some(script) if is_stepping(scene) => {
            let (at, all) = script.place();
            format!("{at} of {all}")
        }
        _ => caption(scene),
    }
}

/// Returns whether the caption of the tour says what there is to say about the last lookup.
pub(super) fn says_enough(scene: &Scene) -> bool {
    scene.ui.is_in_tour() && !is_stepping(scene) || scene.ui.introduces_panes()
}

/// Returns whether the next step is to be guessed, and not shown.
pub(super) fn hides_next_step(scene: &Scene) -> bool {
    scene.ui.hides_next_step() || scene.ui.replay.is_some() && scene.demo.has_guess
}

/// Draws the caption. Returns the area below it.
pub(super) fn draw(canvas: &mut Canvas, area: Rect, scene: &Scene, caption: &str) -> Rect {
    let width = usize::from(area.width).saturating_sub(2);
    let is_at_pane =
        scene.ui.focus == Focus::Pane && !scene.ui.is_guessing() && scene.ui.caption().is_some_and(Script::takes_enter);
    let how = if is_at_pane { " (Press Esc first: a pane has the focus.)" } else { "" };
    let left = if scene.ui.has_one_picture() { PICTURE } else { 0 };
    let most = usize::from(area.height.saturating_sub(left).max(1));
    let mut lines = text::wrap_to(&format!("{caption}{how}"), width, most);
    if scene.ui.is_in_tour() {
        let blank = vec![String::new(); LONGEST.div_ceil(width.max(1)).min(most).saturating_sub(lines.len())];
        if is_stepping(scene) {
            lines.splice(0..0, blank.into_iter().skip(SENTENCE)); // its sentence follows
        } else {
            lines.extend(blank);
        }
    }
    let line = |line| Line::styled(format!(" {line}"), scene.theme.strong);
    canvas.write_above(area, lines.into_iter().map(line).collect())
}

/// Returns a search for the tour's key that has not begun, if this node has made none: its picture has the rows, and this
/// node in one of them.
pub(super) fn first_search(scene: &Scene) -> Option<Query> {
    let Scene { state, ui, now, .. } = *scene;
    let key = ui.script.as_ref().filter(|_| ui.is_in_tour() && !scene.demo.is_building())?.first_key()?;
    let lookup = Lookup::new(key.clone(), &state.peers, &[], state.session.k, state.session.alpha, now);
    Some(Query::new(QueryId(0), Kind::Closest, key, Cause::Automatic, lookup, 1, now))
}

/// Returns what Enter does now.
pub(super) fn hint(scene: &Scene) -> Option<String> {
    let script = scene.ui.caption()?;
    let words = if script.looks_back() {
        "Enter shows the next caption"
    } else if script.offered_lesson().is_some() {
        "Enter starts the next lesson"
    } else if let Some(line) = scene.ui.script_line() {
        return Some(format!("{}   Enter runs it, or type your own", text::clean(line)));
    } else if script.quiz().is_some() {
        "type a number and press Enter"
    } else if let Some(rest) = script.remaining_wait(scene.now) {
        return Some(format!("continues in {} s", rest.as_secs() + 1));
    } else if script.has_query() && scene.state.paused.is_some() {
        let lookup = scene.ui.followed(scene.state).and_then(Query::lookup);
        if script.wants_guess() && lookup.is_none_or(|lookup| lookup.awaited_at(scene.now) > 0) {
            "waiting for responses"
        } else if script.wants_guess() {
            "Enter lets you guess the next step"
        } else {
            "Enter makes the next step; `resume` runs the query to its end"
        }
    } else if script.has_query() {
        "this one runs to its end by itself"
    } else {
        return None;
    };
    Some(words.to_owned())
}
