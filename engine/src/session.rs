//! A live session, which starts nodes, keeps a state for each observed node, and accepts commands.
//!
//! ```text
//!   commands        assigns IDs to commands and sends them to a node or the demo network
//!   file_commands   runs the commands that write files, which need no node
//!   value_files     reads and writes the files of `put --file` and `get --output`
//!   mirror          applies the events of a node in another process
//!   ticket          the ID of a command, which such a node reveals later
//!   observed        tracks the nodes observed so far, each with its state
//!   hub             applies events to states, then forwards them to recordings and scripts
//!   snapshot        converts a state into the events that a recording begins with
//!   signals         waits for the signals that end a session
//! ```

mod commands;
mod file_commands;
mod hub;
mod mirror;
mod observed;
mod signals;
pub(crate) mod snapshot;
mod ticket;
pub mod value_files;

pub(crate) use commands::unavailable_message;
pub use commands::{CommandReceipt, CommandSender, CommandTarget, RemoteCommand};
pub use file_commands::run_file_command;
pub use hub::{
    CommandOutcome, Hub, Progress, RecordingOptions, ShutdownReport, StopWork, UnfinishedWrites, ViewerHandle,
    WriteCounts, with_time_of_day,
};
pub(crate) use mirror::Mirror;
pub(crate) use observed::MAX_OBSERVED;
pub use observed::{ObservedState, StateReceiver};
pub use signals::{Hangups, Signal, next_interrupt, service_shutdown_signal, shutdown_signal};
pub use ticket::CommandTicket;
pub(crate) use ticket::IdSender;

use std::sync::Arc;

use futures::TryFutureExt as _;
use tokio::{
    spawn,
    sync::{mpsc, watch},
    task::JoinHandle,
};

use crate::{
    command::parse_node_number,
    demo::{self, ObserverFactory as _},
    dht::{IdSpace, NodeEvent, PeerId, SessionInfo, Timestamp},
    event::Event,
    node,
    state::DemoNetwork,
};
use observed::ObservedNodes;

/// Limit on commands queued for the node. It is generous because another program may send many at once. Further ones
/// are refused.
const COMMAND_QUEUE_CAPACITY: usize = 4_096;

/// What a live session runs.
#[derive(Clone, Debug)]
pub enum Config {
    /// A single node.
    Node(node::Config),
    /// A demo network, seen from its first node.
    Demo(demo::Config),
}

impl Config {
    /// Returns what the observed node will report at its start.
    pub fn session_info(&self) -> SessionInfo {
        match self {
            Self::Node(config) => config.session_info(),
            Self::Demo(config) => config.session_info(),
        }
    }

    /// Returns whether a single node dials any peer at its start.
    pub fn has_initial_peers(&self) -> bool {
        matches!(self, Self::Node(node) if !node.peers.is_empty() || node.has_saved_peers())
    }

    /// Returns whether a single node uses mDNS. Nothing waits for the mDNS of a demo network.
    pub fn mdns(&self) -> node::MdnsChoice {
        match self {
            Self::Node(node) => node.mdns,
            Self::Demo(_) => node::MdnsChoice::Off,
        }
    }

    pub fn has_only_mdns(&self) -> bool {
        self.mdns().is_on() && !self.has_initial_peers()
    }

    /// Returns the peer ID of the demo node with this name, even before it starts.
    pub fn peer_by_name(&self, name: &str) -> Option<PeerId> {
        let Self::Demo(config) = self else { return None };
        let limit = self.ids().map_or(demo::MAX_NODES, IdSpace::size);
        let number = parse_node_number(name, self.ids()).filter(|number| *number < limit)?;
        Some(config.identity(number).public().to_peer_id())
    }

    pub fn is_demo(&self) -> bool {
        matches!(self, Self::Demo(_))
    }

    /// Returns the space of the IDs, if the user has chosen them.
    pub fn ids(&self) -> Option<IdSpace> {
        match self {
            Self::Node(_) => None,
            Self::Demo(config) => config.id_space(),
        }
    }
}

/// The reason why a session ended early.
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
    pub observed: ObservedState,
    pub demo: watch::Receiver<DemoNetwork>,
    pub commands: CommandSender,
}

/// A function that returns the time since the start of the session.
pub type Clock = Arc<dyn Fn() -> Timestamp + Send + Sync>;

/// Starts a node or a demo network.
///
/// `prepare` receives the hub before any event is emitted. Its result is returned along with the session.
///
/// # Errors
/// Returns the error of `prepare`, in which case nothing is started.
pub fn start<T, E>(
    config: Config,
    clock: Clock,
    prepare: impl FnOnce(&Hub) -> Result<T, E>,
) -> Result<(Session, T), E> {
    let mut initial_demo = DemoNetwork::default();
    if let Config::Demo(config) = &config {
        initial_demo = DemoNetwork::new(config.node_count);
        initial_demo.ids = config.id_space();
        initial_demo.has_decimal_ids = config.ids.as_ref().is_some_and(demo::ChosenIds::has_decimal);
        initial_demo.has_user_seed = config.has_user_seed;
    }
    let (demo_tx, demo) = watch::channel(initial_demo);
    let hub = Hub::new(clock, demo.clone());
    let prepared = prepare(&hub)?;

    let info = config.session_info();
    let (mut nodes, observed) = ObservedNodes::new(&info, hub.clone());
    let (task, inbox) = match config {
        Config::Node(mut config) => {
            config.exit_control = hub.exit_control().clone();
            // The demo network stays empty, but its channel must remain open for the receivers.
            spawn(async move { demo_tx.closed().await });
            let (inbox_tx, inbox_rx) = mpsc::channel(COMMAND_QUEUE_CAPACITY);
            hub.set_stop_work(if config.data.is_some() { StopWork::Save } else { StopWork::Handover });
            let node_observer = nodes.observer_of(&info);
            let task = spawn(node::run(config, inbox_rx, Some(node_observer)).err_into());
            (task, CommandTarget::Node(inbox_tx))
        }
        Config::Demo(config) => {
            // The session event must precede the events of the starting nodes.
            hub.emit(Event::Node(NodeEvent::Session(info)));
            let (inbox_tx, inbox_rx) = mpsc::channel(COMMAND_QUEUE_CAPACITY);
            let task = spawn(demo::run(config, demo_tx, inbox_rx, Box::new(nodes)).err_into());
            (task, CommandTarget::Demo(inbox_tx))
        }
    };

    let commands = CommandSender::new(inbox, hub);
    Ok((Session { task, observed, demo, commands }, prepared))
}
