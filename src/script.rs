//! Scripts: their commands, captions and directives. The explorer, `run` and `--html` all use this one model.

pub(crate) mod expect;
pub mod guess;
mod load;
mod outline;
mod spotlight;
pub mod variables;

pub use load::{InvalidLine, Network, ScriptError, check_line, load, read, read_with_captions};
pub use outline::{Cue, CueKind, Outline, ScriptLine};
pub use spotlight::Spotlight;
