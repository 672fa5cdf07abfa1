//! The caption of a script, in the form in which recordings store it.

use serde::{Deserialize, Serialize};

use crate::dht::field;

/// Recordings store captions with these separators, so they must not change.
const POSITION_SEPARATOR: &str = " of ";
const TEXT_SEPARATOR: &str = "  ";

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
    /// The position that `text` starts with.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cue: Option<CuePosition>,
}

/// The place of a caption in its script.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct CuePosition {
    /// The number of the cue, counted from 1.
    pub number: usize,
    pub total: usize,
}

impl CuePosition {
    /// Returns the prefix of a recorded caption at this position.
    pub fn prefix(self) -> String {
        format!("{}{POSITION_SEPARATOR}{}{TEXT_SEPARATOR}", self.number, self.total)
    }

    fn from_prefix(text: &str) -> Option<Self> {
        let (position, _) = text.split_once(TEXT_SEPARATOR)?;
        let (number, total) = position.split_once(POSITION_SEPARATOR)?;
        Some(Self { number: number.parse().ok()?, total: total.parse().ok()? })
    }
}

impl Caption {
    /// Creates a caption without markup.
    pub fn plain(text: impl Into<String>) -> Self {
        Self { text: text.into(), ..Self::default() }
    }

    pub fn is_empty(&self) -> bool {
        self.text.is_empty()
    }

    /// Takes the position from the text, for a recording that has no field for it.
    pub fn fill_cue(&mut self) {
        self.cue = self.cue.or_else(|| CuePosition::from_prefix(&self.text));
    }

    /// Returns the text without its position.
    pub fn body(&self) -> &str {
        self.cue.and_then(|position| self.text.strip_prefix(&position.prefix())).unwrap_or(&self.text)
    }

    /// Returns whether two captions belong to the same cue. Captions without a position are compared by their text.
    pub fn is_same_cue(&self, other: &Self) -> bool {
        match (self.cue, other.cue) {
            (None, None) => self.text == other.text,
            (position, other_position) => position == other_position,
        }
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn position_of_an_old_caption_is_read_from_its_text() {
        let position = CuePosition { number: 2, total: 5 };
        let old = Caption::plain("2 of 5  The caption");
        let new = Caption { cue: Some(position), ..old.clone() };
        for mut caption in [old, new] {
            caption.fill_cue();
            assert_eq!(caption.cue, Some(position));
            assert_eq!(caption.body(), "The caption");
        }
        assert_eq!(Caption::plain("Two of five  nodes").body(), "Two of five  nodes");
    }
}
