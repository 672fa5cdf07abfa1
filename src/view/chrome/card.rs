//! The card above the panes that shows the caption and the progress of a tour, a lesson or a script.

use ratatui::{
    layout::Rect,
    style::{Modifier, Style},
    text::{Line, Span},
};

use crate::{
    keymap::Hint,
    script::variables,
    ui::{ClickTarget, Cue, Focus, Progress, Script},
    view::{
        Scene, Theme,
        diagrams::lookup,
        widgets::{
            canvas::{Canvas, padded, to_u16},
            frame::{self, Emphasis},
            layout::WindowClass,
            line::{self, part},
            markup, text,
        },
    },
};
use kadscope_engine::{
    event::{Caption, CaptionSpan},
    format::{pluralize, uppercase_first},
    state::Query,
};

/// The length of the tour's longest caption, in columns. The card reserves room for this much text, so that its height
/// does not change from one caption to the next.
const USUAL_CAPTION_WIDTH: usize = 225;
/// The card leaves at least this many lines of the window to everything else.
const MIN_REMAINING_HEIGHT: u16 = 14;
/// A small window and `--present` show a single view instead of all panes, so the card may leave fewer lines there.
const MIN_REMAINING_HEIGHT_UNFRAMED: u16 = 9;
/// The columns of the top border that the left corner and the padding of the title take.
const TITLE_MARGIN: u16 = 3;
/// A suspended script's banner says "Press Enter on an empty line to resume". It drops these words if it would otherwise
/// wrap in the left column.
const ON_EMPTY_LINE: &str = " on an empty line";
const MAX_BANNER_LINES: usize = 2;

/// Returns the current caption as a recording stores it, prefixed with its position in the script, as in
/// `2 of 5  The caption`.
///
/// The result is empty if there is no caption.
pub fn caption(scene: &Scene) -> String {
    if scene.is_played_back() {
        return text::escape(&scene.demo.caption.text).into_owned();
    }
    let Some(script) = scene.ui.shown_script() else { return String::new() };
    script.position().prefix() + &script_text(scene, script)
}

/// Returns the current caption with everything that a recording or a web page needs.
pub fn recorded_caption(scene: &Scene) -> Caption {
    if scene.is_played_back() {
        return scene.demo.caption.clone();
    }
    let Some(script) = scene.ui.shown_script() else { return Caption::default() };

    // Variables such as `{verdict}` are expanded after parsing, so that their values are never read as markup.
    let held = script.last_record_target();
    let mut paragraphs: Vec<_> = script.paragraphs().into_iter().map(markup::parse).collect();
    for span in paragraphs.iter_mut().flatten() {
        span.text = variables::expand_variables(&span.text, scene.state, scene.demo, held.as_ref());
    }
    Caption {
        text: caption(scene),
        guess: scene.ui.hides_next_step(),
        quiz: script.displayed_quiz().map(|variable| variable.word().to_owned()),
        slide: script.current_cue().is_some_and(Cue::is_slide),
        answer: script.caption().feedback.to_owned(),
        markup: Some(paragraphs),
        cue: Some(script.position()),
    }
}

/// Returns the caption that the user reads. While the tour steps through its `put`, this explains the current step of the
/// lookup instead of repeating the script's text.
pub(crate) fn shown_caption(scene: &Scene) -> Caption {
    let tour = scene.ui.shown_script().filter(|script| script.is_tour());
    match tour.and_then(|tour| tour.stepped_query(scene.state)) {
        Some(query) => Caption { text: lookup::tour_caption(scene, query), ..Caption::default() },
        None => recorded_caption(scene),
    }
}

fn script_text(scene: &Scene, script: &Script) -> String {
    let filled = variables::expand_variables(
        &script.caption().joined(),
        scene.state,
        scene.demo,
        script.last_record_target().as_ref(),
    );
    text::escape(&filled).into_owned()
}

struct Card {
    title: String,
    progress: Option<Progress>,
    text: Vec<Span<'static>>,
}

impl Card {
    fn new(scene: &Scene) -> Option<Self> {
        if scene.is_played_back() {
            let caption = &scene.demo.caption;
            let progress = caption.cue.map(|position| Progress { done: position.number, total: position.total });
            let card = Self { title: "Lecture".to_owned(), progress, text: render_caption(caption, scene.theme) };
            return (!caption.is_empty()).then_some(card);
        }

        let script = scene.ui.shown_script()?;
        let text = render_caption(&shown_caption(scene), scene.theme);
        Some(Self { title: script.title(), progress: Some(script.progress(scene.state)), text })
    }

    fn draw_text(&self, canvas: &mut Canvas, area: Rect) {
        let area = padded(area);
        canvas.write_lines(area, line::wrap(&self.text, area.width.into(), area.height.into()));
    }
}

/// Renders the answer to the previous question and the paragraphs of a caption as one paragraph.
fn render_caption(caption: &Caption, theme: &Theme) -> Vec<Span<'static>> {
    let plain = |content: &str| Span::styled(text::escape(content).into_owned(), theme.strong);
    let Some(paragraphs) = caption.markup.as_ref().filter(|paragraphs| !paragraphs.is_empty()) else {
        return vec![plain(caption.body())];
    };

    let mut spans = Vec::new();
    if !caption.answer.is_empty() {
        spans.push(plain(&caption.answer));
    }
    for paragraph in paragraphs {
        if !spans.is_empty() {
            spans.push(plain(" "));
        }
        for run in paragraph.chunk_by(|a, b| a.link == b.link) {
            spans.extend(run.iter().map(|span| plain(&span.text).patch_style(markup_style(span, theme))));
            // An audience cannot click on a link, so append the URL, unless the link's text is already that URL.
            if let Some(url) = run[0].link.as_ref().filter(|url| **url != run[0].text) {
                spans.push(plain(&format!(" ({url})")));
            }
        }
    }
    spans
}

fn markup_style(span: &CaptionSpan, theme: &Theme) -> Style {
    let mut style = if span.code { theme.accent } else { Style::new() };
    if span.emphasis {
        style = style.add_modifier(Modifier::ITALIC);
    }
    let is_uncolored_code = span.code && !theme.has_color;
    if span.link.is_some() || is_uncolored_code {
        style = style.add_modifier(Modifier::UNDERLINED);
    }
    style
}

/// Returns the active script if it is suspended. Its card is then replaced with a banner that says how to resume.
fn suspended_script<'a>(scene: &Scene<'a>) -> Option<&'a Script> {
    scene.ui.active_script().filter(|script| script.is_suspended())
}

/// Returns the number of lines that the card takes in a window, or 0 if there is no card.
pub(crate) fn height(scene: &Scene, window: Rect) -> u16 {
    if suspended_script(scene).is_some() {
        return 1;
    }
    let Some(card) = Card::new(scene) else { return 0 };
    height_of(&card.text, scene, window)
}

/// Returns the height of the card with the longest of the script's captions that ask for the chart.
pub(crate) fn height_above_chart(scene: &Scene, window: Rect) -> u16 {
    let captions = scene.ui.active_script().into_iter().flat_map(Script::chart_captions);
    captions.map(|caption| height_of(&[Span::raw(caption.to_owned())], scene, window)).max().unwrap_or(0)
}

fn height_of(text: &[Span<'static>], scene: &Scene, window: Rect) -> u16 {
    let width = usize::from(window.width).saturating_sub(4).max(1);
    let needed = to_u16(line::wrap(text, width, usize::MAX).len());
    if WindowClass::new(window) != WindowClass::Large {
        return needed.min(window.height.saturating_sub(MIN_REMAINING_HEIGHT_UNFRAMED).max(1));
    }

    let usual = to_u16(USUAL_CAPTION_WIDTH.div_ceil(width));
    let remaining = if scene.ui.is_presenting() { MIN_REMAINING_HEIGHT_UNFRAMED } else { MIN_REMAINING_HEIGHT };
    (needed.max(usual) + 2).min(window.height - remaining)
}

pub(crate) fn has_caption(scene: &Scene) -> bool {
    if scene.is_played_back() { !scene.demo.caption.is_empty() } else { scene.ui.shown_script().is_some() }
}

/// Returns the number of lines that the card needs in the left column of a wide, short window.
pub(crate) fn height_in_column(scene: &Scene, width: u16) -> u16 {
    if let Some(script) = suspended_script(scene) {
        return to_u16(wrapped_banner(scene, script, width).len());
    }
    let text_width = usize::from(width).saturating_sub(4);
    Card::new(scene).map_or(0, |card| to_u16(line::wrap(&card.text, text_width, usize::MAX).len() + 2))
}

/// Draws the card, or the banner of a suspended script.
///
/// The card's bottom border lists the keys that control the script, followed by as many `extra_hints` as fit. The first
/// of the `extra_hints` is dropped first.
pub(crate) fn draw(canvas: &mut Canvas, area: Rect, scene: &Scene, extra_hints: &[Hint]) {
    if area.is_empty() {
        return;
    }
    if let Some(script) = suspended_script(scene) {
        let lines = if canvas.layout.has_columns() {
            wrapped_banner(scene, script, area.width)
        } else {
            vec![banner(scene, script, ON_EMPTY_LINE)]
        };
        return canvas.write_lines(padded(area), lines);
    }
    let Some(card) = Card::new(scene) else { return };
    let theme = scene.theme;
    if !canvas.layout.frames_everything() {
        card.draw_text(canvas, area);
        return;
    }

    let title = part(0, &card.title, theme.strong);
    let bar_x = area.x.saturating_add(to_u16(title.width()) + TITLE_MARGIN);
    let inside = frame::draw_frame(canvas, area, scene, Emphasis::Normal, vec![title]);
    if let Some(progress) = card.progress {
        // The bar takes the rest of the top border, so that it reaches the corner when the script ends.
        let bar_width = area.right().saturating_sub(bar_x + 1);
        canvas.print(padded(area), bar_x, area.y, &[progress_bar(scene, progress, bar_width)]);
    }
    card.draw_text(canvas, inside);

    draw_key_hints(canvas, area, scene, extra_hints);
}

/// Draws the hints at the right end of the card's bottom border, and makes them clickable.
fn draw_key_hints(canvas: &mut Canvas, area: Rect, scene: &Scene, extra_hints: &[Hint]) {
    let width = |hints: &[KeyHint]| to_u16(hints.iter().map(|hint| hint.line.width()).sum());
    let fitting = (0..extra_hints.len())
        .map(|dropped| key_hints(scene, &extra_hints[dropped..]))
        .find(|hints| width(hints) + 2 <= area.width);
    let hints = fitting.unwrap_or_else(|| key_hints(scene, &[]));

    let mut x = area.right().saturating_sub(width(&hints) + 1);
    for hint in hints {
        let entry = canvas.print(padded(area), x, area.bottom() - 1, &hint.line.spans);
        if let Some(key) = hint.key {
            canvas.add_click_target(entry, ClickTarget::KeyHint(key));
        }
        x += to_u16(hint.line.width());
    }
}

fn wrapped_banner(scene: &Scene, script: &Script, width: u16) -> Vec<Line<'static>> {
    let width = usize::from(width).saturating_sub(2);
    let whole = banner(scene, script, ON_EMPTY_LINE);
    if whole.width() <= width {
        vec![whole]
    } else {
        line::wrap(&banner(scene, script, "").spans, width, MAX_BANNER_LINES)
    }
}

/// Returns the line that tells the user how to return to a suspended script. `place` is inserted after "Press Enter",
/// and is either `ON_EMPTY_LINE` or empty.
fn banner(scene: &Scene, script: &Script, place: &str) -> Line<'static> {
    let theme = scene.theme;
    let to_resume = format!("{place} to resume, or ");
    let keys: &[(&'static str, &str)] = if scene.ui.focus() != Focus::Prompt {
        &[("Esc", " to reach the prompt.")]
    } else if script.deviation().is_some() {
        &[("Enter", " for your options.")]
    } else if script.is_at_end() {
        &[("Enter", " for its last caption, or type "), ("learn", " for lessons.")]
    } else {
        &[("Enter", &to_resume), ("Esc", " twice to leave.")]
    };
    let status = match script.deviation() {
        Some(deviation) => format!("interrupted: you {deviation}"),
        None if script.is_at_end() => "finished".to_owned(),
        None => "paused".to_owned(),
    };

    let headline = format!("{} {status}. ", uppercase_first(script.kind()));
    let mut line = Line::from(vec![Span::styled(headline, theme.strong), Span::styled("Press ", theme.quiet)]);
    for (key, action) in keys {
        line.push_span(Span::styled(*key, theme.strong_accent));
        line.push_span(Span::styled((*action).to_owned(), theme.quiet));
    }
    line
}

fn progress_bar(scene: &Scene, progress: Progress, width: u16) -> Span<'static> {
    let filled = progress.done.min(progress.total).saturating_mul(width.into()).div_ceil(progress.total.max(1));
    Span::styled("━".repeat(filled), scene.theme.accent)
}

/// Returns the keys that move through the script or leave it, each with its action.
fn script_keys(scene: &Scene) -> Vec<(&'static str, &'static str)> {
    let ui = scene.ui;
    let Some(script) = ui.active_script() else { return Vec::new() };
    let position = ui.review_position();
    let is_in_past = position.steps_back > 0;

    let (forward, exit) = if is_in_past {
        (Some(("PageDown", "next")), Some(("Esc", "return")))
    } else if script.is_derailed() && ui.focus() == Focus::Prompt {
        (script.offers_fresh_start().then_some(("Enter", "start over")), Some(("Esc", "keep exploring")))
    } else if ui.is_presenting() || ui.is_guessing() {
        // An audience does not need key hints, and a guess comes with its own instructions.
        (None, None)
    } else if ui.focus() != Focus::Prompt {
        (None, Some(("Esc", "back")))
    } else {
        (script.accepts_enter(scene.state, scene.now).then_some(("Enter", "next")), Some(("Esc", "leave")))
    };
    let can_go_back = position.has_previous && (is_in_past || ui.turns_steps());
    [forward, can_go_back.then_some(("PageUp", "previous")), exit].into_iter().flatten().collect()
}

/// A text on the card's bottom border, with a blank on each side.
struct KeyHint {
    /// The key that a click presses.
    key: Option<&'static str>,
    line: Line<'static>,
}

fn key_hints(scene: &Scene, extra_hints: &[Hint]) -> Vec<KeyHint> {
    let theme = scene.theme;
    let mut hints = Vec::new();
    let steps_back = scene.ui.review_position().steps_back;
    if steps_back > 0 {
        let position = Span::styled(format!(" {} back ", pluralize(steps_back, "step")), theme.active);
        hints.push(KeyHint { key: None, line: position.into() });
    }
    let extra_keys = extra_hints.iter().map(|hint| (hint.key, hint.label.into()));
    for (key, action) in script_keys(scene).into_iter().chain(extra_keys) {
        let name = Span::styled(key, theme.strong_accent);
        let spans = vec![Span::raw(" "), name, Span::styled(format!(" {action}"), theme.quiet), Span::raw(" ")];
        hints.push(KeyHint { key: Some(key), line: spans.into() });
    }
    hints
}

/// Returns alternative hints for the suggested command `line`, longest first: the command with each of `notes` in
/// parentheses, and finally the command alone.
fn command_hints(line: &str, notes: &[&str]) -> Vec<String> {
    let line = text::escape(line);
    notes.iter().map(|note| format!("{line}   ({note})")).chain([line.to_string()]).collect()
}

/// Returns the prompt's hint while the user is reviewing an earlier step of a script, in several wordings, longest
/// first.
pub(crate) fn review_hints(scene: &Scene) -> Vec<String> {
    const HINT: &str = "earlier step: press Enter to go forward";

    match scene.ui.suggested_script_line() {
        Some(line) => command_hints(line, &[HINT, "earlier step"]),
        None => vec![format!("{HINT}, or type a command"), HINT.to_owned()],
    }
}

/// Returns what the empty prompt says while a script plays: the next command, or what Enter does.
pub(crate) fn prompt_hints(scene: &Scene) -> Option<Vec<String>> {
    let with_alternative = |hint: &str, alternative: &str| vec![format!("{hint}, or {alternative}"), hint.to_owned()];
    let script = scene.ui.active_script()?;
    let hint = if script.offers_fresh_start() {
        return Some(with_alternative("press Enter to start over", "type a command"));
    } else if script.offered_lesson().is_some() {
        if script.is_offered_tour() { "press Enter to start the tour" } else { "press Enter to start the next lesson" }
    } else if let Some(line) = scene.ui.suggested_script_line() {
        return Some(command_hints(
            line,
            &["press Enter to run it, or type your own", "press Enter to run it", "press Enter"],
        ));
    } else if script.is_at_slide() {
        "press Enter to continue"
    } else if script.quiz().is_some() {
        "type a number and press Enter"
    } else if let Some(remaining) = script.remaining_wait(scene.now) {
        return Some(vec![format!("continuing in {} s", remaining.as_secs() + 1)]);
    } else if script.has_query() && scene.state.paused.is_some() {
        // Do not offer a next step once the query has begun storing its record: it then finishes without a key press.
        let query = scene.ui.followed_query(scene.state).filter(|query| query.store_requests == 0);
        if query.and_then(Query::lookup).is_none_or(|lookup| lookup.awaited_responses(scene.now) > 0) {
            "waiting for responses"
        } else if script.wants_guess() && scene.ui.opens_guesses() {
            return None;
        } else if script.wants_guess() {
            "press Enter to guess the next step"
        } else {
            return Some(with_alternative("press Enter for the next step", "type `resume` to finish the query"));
        }
    } else if script.has_query() {
        "waiting for the query to finish"
    } else {
        return None;
    };
    Some(vec![hint.to_owned()])
}
