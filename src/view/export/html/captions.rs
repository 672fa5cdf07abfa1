//! Pairs captions with the pictures that they describe, and renders their markup.
//!
//! The terminal shows a command's caption before the command runs, and the speaker connects it to what happens next. A
//! reader of the web page needs to see the caption together with the command's effect. The caption is therefore moved
//! to the next step, and repeated for every step of the command's lookup.
//!
//! Some captions describe what is already on the screen, and are not moved: slides, questions, answers, the closing
//! caption, and captions for which the script has chosen a picture.

use super::{Step, escape, paragraph};
use crate::view::{
    export::svg,
    widgets::{markup, text},
};
use kadscope_engine::event::{Caption, CaptionSpan};

/// Returns the steps to show on the page, each paired with the HTML of the answers and captions that go above it.
pub(super) fn pair(steps: &[Step]) -> Vec<(String, &Step)> {
    let mut sections = Vec::new();
    // The caption of the latest command, as it was before the command ran. A later copy could be wrong, because
    // `{verdict}` would expand to this command's result instead of the previous one.
    let mut command_caption: Option<&Caption> = None;

    for (index, step) in steps.iter().enumerate() {
        let previous = index.checked_sub(1).map(|index| &steps[index]);
        match previous {
            Some(previous) if step.follows_command => command_caption = Some(&previous.caption),
            Some(previous) if previous.has_running_query => {}
            _ => command_caption = None,
        }

        let precedes_command = steps.get(index + 1).is_some_and(|next| next.follows_command);
        if previous.zip(steps.get(index + 1)).is_some_and(|(previous, next)| only_repeats(previous, step, next)) {
            continue;
        }
        let is_same_command =
            step.has_running_query && command_caption.is_some_and(|caption| caption.cue == step.caption.cue);
        let moves_on = precedes_command && !step.has_chosen_figure;
        let own = if moves_on || is_same_command { String::new() } else { render(&step.caption) };
        let has_shown_command = !step.follows_command || previous.is_some_and(|previous| previous.has_chosen_figure);
        if !own.is_empty() && has_shown_command {
            command_caption = None;
        }

        let mut html = step.answers.clone();
        html.extend(command_caption.map(render).filter(|moved| *moved != own));
        html += &own;

        // A step is bare if it has no caption, answer, chosen picture or question. Only a bare step may be dropped, or
        // repeat the caption of the previous step.
        let is_bare = html.is_empty() && !step.has_chosen_figure && step.form.is_empty();
        if is_bare && step.results.is_empty() && is_redundant(previous, step, precedes_command) {
            continue;
        }
        if let Some(previous) = previous.filter(|previous| is_bare && is_pause(previous, step)) {
            html = render(&previous.caption);
        }
        sections.push((html, step));
    }
    sections
}

/// Returns whether a step has nothing but the previous step's picture and the next step's caption.
fn only_repeats(previous: &Step, step: &Step, next: &Step) -> bool {
    let has_news = [&step.answers, &step.form, &step.results].iter().any(|html| !html.is_empty());
    step.has_chosen_figure && !has_news && step.body == previous.body && step.caption == next.caption
}

/// Returns whether a step that is left without captions and results can be dropped, because it shows nothing new. This
/// typically happens when its caption has been moved to the next step.
fn is_redundant(previous: Option<&Step>, step: &Step, precedes_command: bool) -> bool {
    if step.follows_command || previous.is_some_and(|previous| previous.has_running_query) {
        return false;
    }
    if !step.is_scripted {
        return previous.is_some_and(|previous| previous.caption.slide && previous.body == step.body);
    }
    match previous {
        None => precedes_command,
        // After any other kind of step, this step is kept, because it shows what happened during a `wait`.
        Some(previous) => previous.caption.slide || previous.has_chosen_figure || !previous.form.is_empty(),
    }
}

/// Returns whether the script went from one step to the next without running anything, as it does after a slide or
/// `wait`.
fn is_pause(previous: &Step, step: &Step) -> bool {
    !step.follows_command && !previous.has_running_query && previous.caption.quiz.is_none()
}

/// Returns the HTML of a caption, without the answer to an earlier question.
fn render(caption: &Caption) -> String {
    let Some(paragraphs) = &caption.markup else {
        return paragraph("caption", caption.body());
    };

    let mut html = String::new();
    for spans in paragraphs {
        html += "<p class=caption>";
        html.extend(spans.iter().map(render_span));
        html += "</p>\n";
    }
    html
}

fn render_span(span: &CaptionSpan) -> String {
    let mut html = escape(&span.text);
    if span.code {
        html = format!("<code>{html}</code>");
    }
    if span.emphasis {
        html = format!("<em>{html}</em>");
    }
    if let Some(url) = span.link.as_deref().filter(|url| markup::is_web_url(url)) {
        let url = svg::escape(&text::escape(url)).replace('"', "&quot;");
        html = format!("<a href=\"{url}\" rel=noreferrer>{html}</a>");
    }
    html
}

#[cfg(test)]
mod tests {
    use super::*;

    fn step(text: &str) -> Step {
        let mut caption = Caption::plain(text);
        caption.fill_cue();
        Step { caption, ..Step::default() }
    }

    fn after_command(step: Step) -> Step {
        Step { follows_command: true, ..step }
    }

    fn in_lookup(step: Step) -> Step {
        Step { has_running_query: true, ..step }
    }

    fn paired_texts(steps: &[Step]) -> Vec<String> {
        let strip_tags = |html: String| html.replace("<p class=caption>", "").replace("</p>\n", "");
        pair(steps).into_iter().map(|(html, _)| strip_tags(html)).collect()
    }

    #[test]
    fn caption_stays_with_its_command_until_the_result() {
        let steps = [
            step("1 of 2  Store."),
            after_command(in_lookup(step("1 of 2  Store, refilled."))),
            in_lookup(step("1 of 2  Store, refilled.")),
            step("2 of 2  Stop."),
            after_command(step("2 of 2  End.")),
        ];
        assert_eq!(paired_texts(&steps), ["", "Store.", "Store.", "Store.", "Stop.End."]);
    }

    #[test]
    fn slide_is_shown_once_and_wait_keeps_its_caption() {
        let mut steps = [step("1 of 2  First."), step("2 of 2  Stop."), after_command(step("2 of 2  "))];
        assert_eq!(paired_texts(&steps), ["First.", "First.", "Stop."]);

        steps[0].caption.slide = true;
        assert_eq!(paired_texts(&steps), ["First.", "Stop."]);
    }

    #[test]
    fn links_from_recordings_are_checked_and_escaped() {
        let link = |url: &str| {
            render_span(&CaptionSpan { text: "a".to_owned(), link: Some(url.to_owned()), ..CaptionSpan::default() })
        };
        assert_eq!(link("javascript://%0aalert(1)"), "a");
        assert_eq!(link("https://b/\"><i>"), "<a href=\"https://b/&quot;&gt;&lt;i&gt;\" rel=noreferrer>a</a>");
    }
}
