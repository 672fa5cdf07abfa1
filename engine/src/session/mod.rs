//! The session shared by explorer and scripts: starts nodes, keeps a state for each observed node, and takes commands.
//!
//! ```text
//!   commands   numbers commands and sends them to a node or the demo network
//!   observed   the nodes observed so far, each with its state
//!   hub        event → state → recordings, scripts
//!   program    commands that the program runs itself: those that write files
//!   snapshot   state → events that a recording begins with
//!   past       rebuilds from a recording what `observed` keeps live
//!   replay     a recording in place of a network
//!   remote     the lines of a node in another process, for the replay
//!   export     state → one JSON document
//!   playback   position and speed of a replay, and the commands that change them
//! ```

mod commands;
mod export;
mod hub;
mod observed;
mod past;
pub mod playback;
mod program;
mod remote;
mod replay;
mod signals;
mod snapshot;

pub use commands::{Commands, IS_RECORDING, Inbox, NEEDS_DEMO};
pub use export::document;
pub use hub::{CommandOutcome, Finish, Hub, Progress, RecordTo};
pub use past::Past;
pub use program::{Documents, Given, perform};
pub use remote::{Place, Remote, ask, other_instances, pass_on};
pub use replay::{Replayed, attach, each_stop, look_into, replay};
pub use signals::{Hangups, Signal, stopped, stopped_service};

use std::sync::Arc;

use futures::TryFutureExt as _;
use tokio::{
    spawn,
    sync::{mpsc, watch},
    task::JoinHandle,
};

use crate::{
    command::node_number,
    demo::{self, Observers as _},
    dht::{Event, NodeEvent, PeerId, SessionInfo, Timestamp},
    node,
    state::{DemoNetwork, State},
};
use observed::ObservedNodes;

/// Playback keys that may be queued; more are dropped.
const INBOX: usize = 16;
/// Commands that may be queued for the node. Another program may type many at once; more are refused.
const COMMANDS: usize = 4_096;

#[derive(Clone, Debug)]
pub enum Config {
    /// A single node.
    Node(node::Config),
    /// A demo network, seen from its first node.
    Demo(demo::Config),
}

impl Config {
    /// Returns what the observed node will report at its start.
    pub fn session(&self) -> SessionInfo {
        match self {
            Self::Node(config) => config.session(),
            Self::Demo(config) => config.session(),
        }
    }

    /// Returns the peer ID of the demo node with this name, even before it starts.
    pub fn peer(&self, name: &str) -> Option<PeerId> {
        let number = node_number(name).filter(|number| *number < demo::MAX_NODES)?;
        match self {
            Self::Node(_) => None,
            Self::Demo(config) => Some(config.peer(number)),
        }
    }
}

#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error(transparent)]
    Network(#[from] node::Error),
    #[error(transparent)]
    Demo(#[from] demo::Error),
}

/// A running session.
pub struct Session {
    /// The task of the node, or of the whole demo network.
    pub task: JoinHandle<Result<(), Error>>,
    pub observed: Observed,
    pub demo: watch::Receiver<DemoNetwork>,
    pub commands: Commands,
}

/// The state of the observed node. `be` replaces the inner receiver with another node's.
pub type Observed = watch::Receiver<watch::Receiver<Arc<State>>>;

/// Passes the state of the observed node to `read`.
pub fn read_state<T>(observed: &Observed, read: impl FnOnce(&State) -> T) -> T {
    let state = observed.borrow().clone(); // one guard at a time
    let state = state.borrow();
    read(&state)
}

/// Returns the time since the session's start.
pub type Clock = Arc<dyn Fn() -> Timestamp + Send + Sync>;

/// Starts a node or a demo network. First passes the hub to `prepare`, whose result is returned too.
///
/// # Errors
/// Returns the error of `prepare`; then nothing is started.
pub fn start_with<T, E>(
    config: Config,
    clock: Clock,
    prepare: impl FnOnce(&Hub) -> Result<T, E>,
) -> Result<(Session, T), E> {
    let mut planned = DemoNetwork::default();
    if let Config::Demo(config) = &config {
        planned = DemoNetwork::of(config.nodes);
        planned.seeded = config.seeded;
    }
    let (sender, demo) = watch::channel(planned);
    let hub = Hub::new(clock, demo.clone());
    let prepared = prepare(&hub)?;
    let session = config.session();
    let (mut nodes, observed) = ObservedNodes::new(&session, hub.clone());
    let (task, inbox) = match config {
        Config::Node(config) => {
            spawn(async move { sender.closed().await }); // the demo network has no nodes, and never changes
            let (orders, inbox) = mpsc::channel(COMMANDS);
            (spawn(node::run(config, inbox, Some(nodes.observer_of(&session))).err_into()), Inbox::Node(orders))
        }
        Config::Demo(config) => {
            hub.say(Event::Node(NodeEvent::Session(session))); // before its nodes start
            let (orders, inbox) = mpsc::channel(COMMANDS);
            (spawn(demo::run(config, sender, inbox, Box::new(nodes)).err_into()), Inbox::Demo(orders))
        }
    };
    Ok((Session { task, observed, demo, commands: Commands::new(inbox, hub) }, prepared))
}
