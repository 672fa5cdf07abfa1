//! What all parts of a node share: its configuration, its swarm, and the ways to report something.

use std::num::NonZeroUsize;

use libp2p::{Swarm, kad};
use tracing::debug;

use super::{
    CommandSignal, Config, Error, Observer,
    behaviour::Behaviour,
    exchanges::ExchangeId,
    home::Gate,
    host::interfaces,
    kademlia::Kademlia,
    log_target,
    statistics::Statistic,
    store::Store,
    transport::{self, Guesses, Hooks},
    version_protocol,
};
use crate::{
    dht::{Failure, Mode, NodeEvent, PeerId, Way},
    event::{CommandId, CommandReply, Event, RELAY_HINT, Warning},
};

/// What has become of a command when its handler returns. Scripts wait for every command, so none may be forgotten.
#[must_use]
pub(super) enum Handled {
    Finished(Box<CommandReply>),
    /// A part of the node has kept the command's ID, and reports the result later.
    Running,
}

impl From<CommandReply> for Handled {
    fn from(answer: CommandReply) -> Self {
        Self::Finished(Box::new(answer))
    }
}

/// The state that every part of a node may use.
pub(super) struct Context {
    pub(super) config: Config,
    pub(super) local_peer_id: PeerId,
    pub(super) swarm: Swarm<Behaviour>,
    /// This is `None` for a demo node.
    pub(super) byte_counter: Option<transport::ByteCounter>,
    /// This is `None` unless the node is confined to its homes.
    pub(super) gate: Option<Gate>,
    observer: Option<Box<dyn Observer>>,
    /// The mode that was last reported.
    mode: Mode,
}

impl Context {
    /// Builds the swarm. It does not listen yet.
    pub(super) fn new(config: Config, observer: Option<Box<dyn Observer>>) -> Result<Self, Error> {
        let local_peer_id = config.identity.public().to_peer_id();
        let byte_counter = (!config.policy.is_simulated).then(transport::ByteCounter::default);
        let gate = config.is_confined().then(|| Gate::new(config.homes.clone()));
        let guesses = config.policy.extends_kad.then(|| Guesses::new(&config.protocol));
        let hooks = Hooks { gate: gate.clone(), guesses, ..Hooks::default() };
        let mut transport = transport::build(
            &config.identity,
            &config.listen,
            config.link.as_ref(),
            &config.security,
            byte_counter.as_ref(),
            hooks.clone(),
        )?;
        if config.policy.extends_kad {
            transport = transport::allow_pipelining(transport);
        }
        let swarm_config =
            libp2p::swarm::Config::with_tokio_executor().with_idle_connection_timeout(config.policy.idle_timeout);
        let behaviour = Behaviour::new(&config, hooks)?;
        let mut swarm = Swarm::new(transport, behaviour, local_peer_id, swarm_config);
        let mode = kadscope_tap::convert_mode(swarm.behaviour_mut().kad.kad_mut().mode());
        Ok(Self { config, local_peer_id, swarm, byte_counter, gate, observer, mode })
    }

    /// Returns libp2p's Kademlia behaviour. Queries must be started through the wrapper instead.
    pub(super) fn kad(&mut self) -> &mut kad::Behaviour<Store> {
        self.kademlia_mut().kad_mut()
    }

    /// Returns the wrapper around [`Self::kad`].
    pub(super) fn kademlia(&self) -> &Kademlia {
        &self.swarm.behaviour().kad
    }

    pub(super) fn kademlia_mut(&mut self) -> &mut Kademlia {
        &mut self.swarm.behaviour_mut().kad
    }

    pub(super) fn value_count(&mut self) -> usize {
        self.kad().store_mut().value_count()
    }

    pub(super) fn versions(&mut self) -> &mut version_protocol::Behaviour {
        &mut self.swarm.behaviour_mut().versions.as_mut().expect("a node with upkeep has versions").0
    }

    pub(super) fn send_version_request(&mut self, peer: PeerId, request: version_protocol::Request) -> ExchangeId {
        let keys = request.items.len();
        debug!(target: log_target::REPUBLISH, node = %self.local_peer_id, %peer, keys, "comparing versions");
        self.versions().send_request(peer, request)
    }

    /// Starts a query that does not belong to a command. `start` may return `None` to start nothing.
    pub(super) fn try_start_query(
        &mut self,
        start: impl FnOnce(&mut kad::Behaviour<Store>) -> Option<kad::QueryId>,
    ) -> Option<kad::QueryId> {
        self.kademlia_mut().start_query(|kad| start(kad).ok_or(())).ok()
    }

    /// Returns the bucket size and replication factor.
    pub(super) fn k(&self) -> NonZeroUsize {
        NonZeroUsize::new(self.config.k).unwrap_or(kad::K_VALUE)
    }

    pub(super) fn mode(&self) -> Mode {
        self.mode
    }

    /// Stores the current mode, and reports it if it has changed.
    pub(super) fn update_mode(&mut self, mode: Mode) {
        if self.mode != mode {
            self.mode = mode;
            self.report_statistic(|| Statistic::Mode(mode));
            self.emit(NodeEvent::ModeChanged { mode });
        }
    }

    pub(super) fn is_observed(&self) -> bool {
        self.observer.is_some()
    }

    pub(super) fn set_observer(&mut self, observer: Option<Box<dyn Observer>>) {
        self.observer = observer;
    }

    /// Sends an event to the observer at once, or discards it if there is none.
    pub(super) fn emit(&mut self, event: impl Into<Event>) {
        if let Some(observer) = &mut self.observer {
            observer.observe(event.into());
        }
    }

    /// Sends a signal to the observer at once, or discards it if there is none.
    pub(super) fn signal(&mut self, signal: CommandSignal) {
        if let Some(observer) = &mut self.observer {
            observer.on_signal(signal);
        }
    }

    pub(super) fn warn(&mut self, warning: Warning) {
        self.emit(Event::Notice { warning });
    }

    pub(super) fn on_command_handled(&mut self, command_id: CommandId, handled: Handled) {
        if let Handled::Finished(answer) = handled {
            self.finish_command(command_id, *answer);
        }
    }

    /// Reports the result of a command that has not started a query.
    pub(super) fn finish_command(&mut self, command_id: CommandId, mut answer: CommandReply) {
        if answer.failure == Some(Failure::Unreachable)
            && !self.config.policy.is_simulated
            && interfaces::has_only_ipv6()
        {
            answer.text.push_str(". This machine has only IPv6 addresses, so it cannot reach IPv4 peers");
        }
        if matches!(&answer.failure, Some(Failure::NoTransport(ways)) if ways.contains(&Way::Relay)) {
            answer.text.push_str(RELAY_HINT);
        }
        self.emit(Event::CommandFinished { command_id, answer });
    }

    /// Reports a statistic. `build` is only called if the node has a statistics sink.
    pub(super) fn report_statistic(&self, build: impl FnOnce() -> Statistic) {
        if let Some(sink) = &self.config.statistics {
            sink.send(build());
        }
    }
}
