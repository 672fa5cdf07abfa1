//! Where the events on the screen come from.

use super::Ui;
use kadscope_engine::replay::{LinkState, PlaybackState};

/// The origin of the events that the UI shows.
#[derive(Clone, PartialEq, Debug, Default)]
pub enum Source {
    /// A node or demo network in this process.
    #[default]
    Live,
    /// A recording, which another process may still be writing. There is no node to take commands.
    Recording(PlaybackState),
    /// A node in another process. Its events can be rewound like a recording.
    Remote(PlaybackState),
}

impl Source {
    fn playback(&self) -> Option<&PlaybackState> {
        match self {
            Self::Live => None,
            Self::Recording(playback) | Self::Remote(playback) => Some(playback),
        }
    }

    fn link(&self) -> Option<LinkState> {
        self.playback()?.link
    }
}

impl From<PlaybackState> for Source {
    fn from(playback: PlaybackState) -> Self {
        if playback.link.is_some() { Self::Remote(playback) } else { Self::Recording(playback) }
    }
}

impl Ui {
    /// Returns the playback state of a recording or remote node, or `None` if the source is live.
    pub fn playback(&self) -> Option<&PlaybackState> {
        self.source.playback()
    }

    /// Returns whether the UI shows a node or demo network in this process.
    pub fn is_live(&self) -> bool {
        matches!(self.source, Source::Live)
    }

    /// Returns whether the UI shows a recording, so that no local or remote node can take commands.
    pub fn is_replay(&self) -> bool {
        matches!(self.source, Source::Recording(_))
    }

    /// Replaces the source. After a reconnect, it clears any status message from while the node was unreachable.
    pub(super) fn set_source(&mut self, source: Source) {
        if self.source.link() == Some(LinkState::Lost) && source.link() == Some(LinkState::Connected) {
            self.status.message = None;
        }
        self.source = source;
    }
}
