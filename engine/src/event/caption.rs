//! The caption of a script, in the form in which recordings store it.

use serde::{Deserialize, Serialize};

use crate::dht::field;

/// What a script says at one moment, and what the screen must hide meanwhile.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Caption {
    /// The caption as the terminal shows it, after its position: `2 of 5  The caption`. It is empty if there is none.
    pub text: String,
    /// Whether the viewer is to guess the next step, which the screen must not show.
    #[serde(default, skip_serializing_if = "field::is_default")]
    pub guess: bool,
    /// The name of the number that a quiz asks for, which the screen must not show.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub quiz: Option<String>,
    /// Whether the caption is a slide, which has no command.
    #[serde(default, skip_serializing_if = "field::is_default")]
    pub slide: bool,
    /// The answer to the previous quiz or guess. `text` contains it too.
    #[serde(default, skip_serializing_if = "field::is_default")]
    pub answer: String,
    /// The paragraphs of the caption, without its position and the answer. Older recordings lack them.
    ///
    /// The markup is stored in parsed form, so that a key or value in `{verdict}` can never be mistaken for markup.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub markup: Option<Vec<Vec<CaptionSpan>>>,
}

impl Caption {
    /// Creates a caption without markup.
    pub fn plain(text: impl Into<String>) -> Self {
        Self { text: text.into(), ..Self::default() }
    }

    pub fn is_empty(&self) -> bool {
        self.text.is_empty()
    }
}

/// A piece of a paragraph with one style.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct CaptionSpan {
    pub text: String,
    #[serde(default, skip_serializing_if = "field::is_default")]
    pub emphasis: bool,
    #[serde(default, skip_serializing_if = "field::is_default")]
    pub code: bool,
    /// The target of a link. A recording can contain any text here, so it must be checked before use.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub link: Option<String>,
}
