//! The index of the course, and the links between its pages.

use std::fmt::Write as _;

use super::{escape, head};

pub const INDEX_FILE: &str = "index.html";
/// The head of every page has this tag, in all releases.
const GENERATOR_TAG: &str = r#"<meta name="generator" content="kadscope">"#;
const TITLE: &str = "How Kademlia works";
const INTRODUCTION: &str = "Kademlia is the distributed hash table (DHT) behind IPFS and BitTorrent: it lets many computers \
    store and find values without a central server. These short lessons show it step by step, and ask you to predict \
    what happens next. Every diagram was recorded by kadscope in a network of real libp2p nodes.";

/// A page of the course.
#[derive(Clone, Copy, Debug)]
pub struct Chapter {
    /// One word, which also names the file.
    pub name: &'static str,
    /// The duration and the goal, as in `3 minutes: where a value is stored`.
    pub summary: &'static str,
}

impl Chapter {
    pub fn file_name(&self) -> String {
        format!("{}.html", self.name)
    }

    pub fn title(&self) -> String {
        format!("Kademlia: {}", self.name)
    }
}

/// The navigation links of a course page, which lead to the index and to the next chapter, if any.
#[derive(Clone, Copy)]
pub struct Links {
    pub next: Option<Chapter>,
}

impl Links {
    /// Returns the link above the steps.
    pub(super) fn render_top() -> String {
        format!("<a id=up href={INDEX_FILE}>All lessons</a>\n")
    }

    /// Returns the link in the last step.
    pub(super) fn render_last(self) -> String {
        match self.next {
            Some(next) => format!("<a class=onward href={}>Next lesson: {}</a>\n", next.file_name(), next.name),
            None => format!("<a class=onward href={INDEX_FILE}>Back to all lessons</a>\n"),
        }
    }
}

/// Returns whether a file that starts with this text is a page that kadscope has saved.
pub fn is_own_page(start: &str) -> bool {
    start.contains(GENERATOR_TAG)
}

/// Returns the page that lists the chapters.
pub fn render_index(chapters: &[Chapter]) -> String {
    let mut html = format!("{}<main>\n<p>{INTRODUCTION}</p>\n<ol class=chapters>\n", head(TITLE));
    for chapter in chapters {
        let link = format!("<a href={}>{}</a>", chapter.file_name(), chapter.name);
        let _ = writeln!(html, "<li>{link} {}</li>", escape(chapter.summary));
    }
    html + "</ol>\n</main>\n</html>\n"
}
