//! Combines screenshots into one looping SVG, which is animated with CSS alone.
//!
//! Each distinct element is stored once. Elements that are visible in the same frames form a group with one animation.

use std::{collections::BTreeMap, fmt::Write as _, time::Duration};

struct Frame {
    /// A screenshot with one element per line.
    svg: String,
    start: Duration,
}

#[derive(Default)]
pub(super) struct Animation {
    frames: Vec<Frame>,
    duration: Duration,
}

/// The order of painting, which the grouping must preserve.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Layer {
    Background,
    Foreground,
}

impl Layer {
    /// Returns the layer of an element, or `None` for the lines that all screenshots begin and end with.
    fn from_line(line: &str) -> Option<Self> {
        if line.starts_with("<rect x") {
            Some(Self::Background)
        } else if line.starts_with("<text") || line.starts_with("<path") {
            Some(Self::Foreground)
        } else {
            let is_shared =
                ["<svg", "<style>", "<rect width=\"100%\"", "</svg>"].iter().any(|tag| line.starts_with(tag));
            assert!(is_shared, "unknown element: {line}");
            None
        }
    }
}

impl Animation {
    pub(super) fn push(&mut self, svg: String, duration: Duration) {
        self.frames.push(Frame { svg, start: self.duration });
        self.duration += duration;
    }

    pub(super) fn duration(&self) -> Duration {
        self.duration
    }

    /// Returns the SVG document. It shows only the last frame if the viewer prefers reduced motion or cannot animate.
    pub(super) fn render(&self) -> String {
        let mut rules = String::new();
        let mut content = String::new();
        for (index, ((_, visible), elements)) in self.groups().into_iter().enumerate() {
            if !visible.contains(&false) {
                content += &elements;
                continue;
            }
            let _ = writeln!(
                rules,
                "@keyframes g{index}{{{}}}#g{index}{{animation-name:g{index}}}",
                self.keyframes(&visible)
            );
            let still = visibility(visible[visible.len() - 1]);
            let _ = writeln!(content, "<g id=\"g{index}\" visibility=\"{still}\">\n{elements}</g>");
        }

        let first = self.frames.first().expect("an animation needs a frame");
        let head: Vec<&str> = first.svg.lines().take_while(|line| Layer::from_line(line).is_none()).collect();
        format!(
            "{}\n<style>\n\
             g{{animation:{}ms step-end infinite}}\n\
             {rules}\
             @media (prefers-reduced-motion:reduce){{g{{animation:none!important}}}}\n\
             </style>\n{content}</svg>\n",
            head.join("\n"),
            self.duration.as_millis()
        )
    }

    /// Returns the elements, grouped by their layer and by their visibility in each frame.
    fn groups(&self) -> BTreeMap<(Layer, Vec<bool>), String> {
        let mut elements = BTreeMap::new();
        for (index, frame) in self.frames.iter().enumerate() {
            for line in frame.svg.lines() {
                let Some(layer) = Layer::from_line(line) else { continue };
                let visible = elements.entry((layer, line)).or_insert_with(|| vec![false; self.frames.len()]);
                visible[index] = true;
            }
        }

        let mut groups: BTreeMap<_, String> = BTreeMap::new();
        for ((layer, line), visible) in elements {
            let _ = writeln!(groups.entry((layer, visible)).or_default(), "{line}");
        }
        groups
    }

    /// Returns a keyframe for each time that a group appears or disappears.
    fn keyframes(&self, visible: &[bool]) -> String {
        let mut keyframes = String::new();
        for (index, frame) in self.frames.iter().enumerate() {
            if index == 0 || visible[index] != visible[index - 1] {
                let percent = 100.0 * frame.start.div_duration_f64(self.duration);
                let _ = write!(keyframes, "{percent:.2}%{{visibility:{}}}", visibility(visible[index]));
            }
        }
        keyframes
    }
}

fn visibility(is_visible: bool) -> &'static str {
    if is_visible { "visible" } else { "hidden" }
}

#[test]
fn only_changing_elements_are_animated() {
    let mut animation = Animation::default();
    for (text, seconds) in [("first", 1), ("last", 3)] {
        animation
            .push(format!("<svg>\n<text>always</text>\n<text>{text}</text>\n</svg>\n"), Duration::from_secs(seconds));
    }

    let svg = animation.render();
    assert_eq!(svg.matches("always").count(), 1, "{svg}");
    for expected in [
        "g{animation:4000ms",
        "@keyframes g0{0.00%{visibility:hidden}25.00%{visibility:visible}}",
        "<g id=\"g0\" visibility=\"visible\">\n<text>last</text>",
        "<g id=\"g1\" visibility=\"hidden\">\n<text>first</text>",
    ] {
        assert!(svg.contains(expected), "expected {expected:?} in:\n{svg}");
    }
}

#[test]
#[should_panic = "unknown element: <circle/>"]
fn unknown_element_is_not_dropped() {
    let mut animation = Animation::default();
    animation.push("<svg>\n<path/>\n<circle/>\n</svg>\n".to_owned(), Duration::from_secs(1));
    animation.render();
}
