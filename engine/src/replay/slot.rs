//! The place of a source in a viewer, and which sources may take it.

use std::{
    path::{Path, PathBuf},
    time::SystemTime,
};

use super::source::Source;
use crate::{dht::PeerId, recording::OpenError, state::State};

/// The index of a source, and the result of an attempt to open it.
pub(super) type Opened = (usize, Result<Source, OpenError>);

/// A source as the user has named it.
pub(super) struct Slot {
    /// The index among the paths that the user has given.
    pub(super) number: usize,
    pub(super) path: PathBuf,
    /// This is `None` until the node has been up.
    pub(super) source: Option<Source>,
    /// Why the source cannot be opened, unless its node is only not running.
    pub(super) fault: Option<String>,
    /// The name that the node had when it was opened, which also holds before its start.
    pub(super) name: Option<String>,
}

impl Slot {
    pub(super) fn new(number: usize, path: PathBuf) -> Self {
        Self { number, path, source: None, fault: None, name: None }
    }

    pub(super) fn fill(&mut self, source: Option<Source>, fault: Option<String>) {
        self.name = source.as_ref().and_then(state_of).and_then(|state| state.name.clone());
        self.source = source;
        self.fault = fault;
    }
}

/// Puts the result of a later attempt into its slot.
pub(super) fn admit(slots: &mut [Slot], (index, result): Opened) {
    let fault = match &result {
        Ok(source) => find_mismatch(slots, source).or_else(|| find_twin(slots, source)),
        Err(error) if error.is_not_running() => None,
        Err(error) => Some(error.to_string()),
    };
    if let Some(slot) = slots.iter_mut().find(|slot| slot.number == index) {
        slot.fill(result.ok().filter(|_| fault.is_none()), fault);
    }
}

/// Returns what a node without a name goes by.
pub(super) fn file_name(path: &Path) -> String {
    let name = path.file_name().unwrap_or(path.as_os_str()).to_string_lossy();
    let parts = name.split('.').filter(|part| !["sock", "socket", "jsonl", "json", "gz", ""].contains(part));
    let stem = parts.collect::<Vec<&str>>().join("-");
    // The socket of a service is often called only that, in a folder with the service's name.
    let folder = path.parent().and_then(Path::file_name).map(|folder| folder.to_string_lossy().into_owned());
    if stem.is_empty() { folder.unwrap_or_else(|| name.into_owned()) } else { stem }
}

pub(super) fn state_of(source: &Source) -> Option<&State> {
    source.player.state().state()
}

pub(super) fn identify_run(state: &State) -> (PeerId, Option<SystemTime>) {
    (state.session.peer, state.session.started)
}

/// Returns why a source cannot be shown beside those that are open.
pub(super) fn find_mismatch(slots: &[Slot], source: &Source) -> Option<String> {
    let state = state_of(source)?;
    if state.session.is_demo() {
        return Some("this is a demo network, which has all of its nodes already; open it alone".to_owned());
    }
    if state.session.started.is_none() {
        return Some("this log has no start time, so it cannot be played beside others; open it alone".to_owned());
    }
    let (path, other) = slots.iter().find_map(|slot| Some((slot.path.display(), state_of(slot.source.as_ref()?)?)))?;
    let (protocol, other_protocol) = (&state.session.protocol, &other.session.protocol);
    if protocol != other_protocol {
        return Some(format!("this node speaks {protocol}, but {path} speaks {other_protocol}"));
    }
    // Another program does not report its key.
    let knows_keys = state.session.program.is_none() && other.session.program.is_none();
    (knows_keys && state.swarm_key_fingerprint != other.swarm_key_fingerprint)
        .then(|| format!("this node and {path} have different swarm keys"))
}

fn find_twin(slots: &[Slot], source: &Source) -> Option<String> {
    let run = state_of(source).map(identify_run);
    let twin = slots.iter().find(|slot| slot.source.as_ref().and_then(state_of).map(identify_run) == run)?;
    Some(format!("this is the same node as {}", twin.path.display()))
}
