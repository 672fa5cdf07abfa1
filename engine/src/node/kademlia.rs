//! kad with the tap around it, and around that what kadscope adds: time limits, pauses, and second attempts.
//!
//! Where kad would give a peer up, this behaviour dials again: for what a query stores (`announce`), and for requests
//! that were lost with their connection (`again`). The tap sees only what kad does, so its reports are corrected here.

mod again;
mod announce;
mod connections;
mod delegate;
mod elsewhere;
mod handler;
mod in_flight;
mod limit;
mod moved;
mod pause;

use std::collections::{HashMap, HashSet, VecDeque};

use kadscope_tap::{FromHandler, QueryEnd, Report, Tap, ToHandler};
use libp2p::{
    PeerId,
    kad::{self, QueryId, QueryResult},
    swarm::{ExternalAddresses, ToSwarm},
};
use tokio::time::{Instant, Interval};

use super::{lies::Lies, message_size, store::Store};
use crate::dht::{Direction, Key, Kind, Phase, Rpc, RpcKind};
use again::Closed;
use announce::{Announcement, Learned};
use connections::Connections;
use elsewhere::Elsewhere;
use handler::Handler;
use in_flight::{Delivery, InFlight};
use moved::Moved;
use pause::Pause;

/// What is reported to the node's event loop.
#[derive(Debug)]
pub(super) enum Event {
    /// An event of kad that is not about its queries.
    Kad(kad::Event),
    /// An intermediate result of a query.
    Found { id: QueryId, result: QueryResult },
    /// A query started.
    Started { id: QueryId, kind: Kind, key: Key, known: Vec<PeerId> },
    /// A peer returned a value; `answer` is the size of its response in bytes.
    Given { id: QueryId, answer: usize },
    /// A message was sent or received, or a request failed. Its query is `id`; the message has no number yet.
    Rpc { id: Option<QueryId>, rpc: Rpc },
    /// A step was made, and contacted these peers.
    Stepped { step: u64, asks: Vec<PeerId> },
    /// A query ended.
    Finished { end: QueryEnd, timed_out: bool },
}

/// A query in flight.
struct Running {
    is_commanded: bool,
    /// The start of its current lookup or store phase, and its own. Pauses are subtracted by moving them forward.
    since: Instant,
    begun: Instant,
    timed_out: bool,
    /// Addresses of the peers that the lookup returned; only for queries that store something.
    learned: Option<Learned>,
}

/// A request: its query, the peer, and its kind.
type RequestId = (QueryId, PeerId, RpcKind);

pub(super) struct Kademlia {
    me: PeerId,
    tap: Tap<Store>,
    connections: Connections,
    /// This node's external addresses, as kad knows them.
    external: ExternalAddresses,
    elsewhere: Elsewhere,
    moved: Moved,
    running: HashMap<QueryId, Running>,
    /// Requests that have neither been answered nor failed.
    open: HashMap<RequestId, InFlight>,
    /// Closed connections that are being reopened, which kad still takes to be open.
    closed: HashMap<PeerId, Closed>,
    /// Announcements that wait for a connection. kad has forgotten them.
    announcements: Vec<Announcement>,
    /// Queries that have ended for kad, but not their announcements.
    announcing: Vec<QueryEnd>,
    out: VecDeque<ToSwarm<Event, ToHandler>>,
    /// Events that the swarm took since it last polled its connections.
    taken: usize,
    look: Option<Interval>,
    /// Bootstraps that are ended at each step, before they send anything.
    suppressed: HashSet<QueryId>,
    pause: Pause,
    /// None for a node that can only be honest.
    pub(super) lies: Option<Lies>,
}

impl Kademlia {
    pub(super) fn new(me: PeerId, kad: kad::Behaviour<Store>) -> Self {
        Self {
            me,
            tap: Tap::new(kad).peer_id(me).reporting(),
            connections: Connections::default(),
            external: ExternalAddresses::default(),
            elsewhere: Elsewhere::default(),
            moved: Moved::default(),
            running: HashMap::new(),
            open: HashMap::new(),
            closed: HashMap::new(),
            announcements: Vec::new(),
            announcing: Vec::new(),
            out: VecDeque::new(),
            taken: 0,
            look: None,
            suppressed: HashSet::new(),
            pause: Pause::default(),
            lies: None,
        }
    }

    /// Returns kad. Start queries with [`start`](Self::start) instead.
    pub(super) fn kad(&mut self) -> &mut kad::Behaviour<Store> {
        &mut self.tap
    }

    pub(super) fn is_elsewhere(&self, peer: &PeerId) -> bool {
        self.elsewhere.has(peer)
    }

    /// Starts a query. It is then known even if it ends before it contacts a peer.
    pub(super) fn start<E>(
        &mut self,
        start: impl FnOnce(&mut kad::Behaviour<Store>) -> Result<QueryId, E>,
    ) -> Result<QueryId, E> {
        let id = start(&mut self.tap)?;
        self.tap.note_started();
        self.read();
        if let Some(running) = self.running.get_mut(&id) {
            running.is_commanded = true;
        }
        Ok(id)
    }

    /// Returns whether a query in flight was started by a command, not by kad itself.
    pub(super) fn is_commanded(&self, id: QueryId) -> bool {
        self.running.get(&id).is_some_and(|running| running.is_commanded)
    }

    pub(super) fn in_flight(&self) -> usize {
        self.running.len()
    }

    /// Ends the automatic bootstrap that kad schedules at the first listening address and at each insertion below 20
    /// peers.
    pub(super) fn suppress_bootstrap(&mut self) {
        if let Ok(id) = self.tap.bootstrap() {
            self.suppressed.insert(id);
            self.finish(id);
        }
    }

    /// Ends the current lookup of a query with the results so far.
    pub(super) fn finish(&mut self, id: QueryId) {
        self.tap.finish(id);
    }

    fn report(&mut self, event: Event) {
        self.out.push_back(ToSwarm::GenerateEvent(event));
    }

    /// Handles what a poll of kad returned.
    fn polled(&mut self, event: ToSwarm<kad::Event, ToHandler>) {
        match event {
            ToSwarm::GenerateEvent(kad::Event::OutboundQueryProgressed { id, result, step, .. }) => {
                if !step.last {
                    self.progressed(id, result);
                }
            }
            ToSwarm::GenerateEvent(kad::Event::InboundRequest { .. }) => {} // the tap reports it with its peer
            ToSwarm::NotifyHandler { peer_id, handler, event } => {
                self.pause.paid(&event);
                let is_held_back = self.closed.contains_key(&peer_id) && kadscope_tap::outbound(&event).is_some();
                if !is_held_back {
                    self.out.push_back(ToSwarm::NotifyHandler { peer_id, handler, event });
                }
            }
            ToSwarm::Dial { opts } => {
                let opts = self.dial_to_announce(opts);
                self.out.push_back(ToSwarm::Dial { opts });
            }
            other => self.out.push_back(other.map_out(Event::Kad)),
        }
    }

    fn progressed(&mut self, id: QueryId, result: QueryResult) {
        self.pause.reported(id);
        if self.suppressed.contains(&id) {
            return self.finish(id);
        }
        if matches!(result, QueryResult::Bootstrap(_)) && self.running.get(&id).is_some_and(|running| running.timed_out)
        {
            self.finish(id); // this ends its further lookups too
        }
        self.report(Event::Found { id, result });
    }

    /// Handles what the tap has read since the last call.
    fn read(&mut self) {
        for report in self.tap.reports() {
            match report {
                Report::Started { id, .. } | Report::NextPhase(id) | Report::Rpc { id: Some(id), .. }
                    if self.suppressed.contains(&id) => {}
                Report::Ended(end) if self.suppressed.remove(&end.id) => {}
                Report::Started { id, kind, key, known } => {
                    let since = Instant::now();
                    let learned = kind.stores().then(Learned::new);
                    let running = Running { is_commanded: false, since, begun: since, timed_out: false, learned };
                    self.running.insert(id, running);
                    self.report(Event::Started { id, kind, key, known });
                }
                Report::NextPhase(id) => {
                    self.end_redials(|(of, ..)| *of == id, &Phase::NotSent);
                    if let Some(running) = self.running.get_mut(&id) {
                        running.since = Instant::now();
                    }
                }
                Report::Rpc { id: Some(id), rpc } => self.message(id, rpc),
                Report::Rpc { id: None, rpc } => self.report(Event::Rpc { id: None, rpc }),
                Report::Ended(end) => {
                    let id = end.id;
                    self.announcing.push(end);
                    self.release();
                    self.end_redials(|(of, ..)| *of == id, &Phase::NotSent);
                }
            }
        }
    }

    /// Handles a message of a query.
    fn message(&mut self, id: QueryId, mut rpc: Rpc) {
        let request = (id, rpc.peer, rpc.kind);
        if rpc.phase == (Phase::Asked { after_dial: false }) && self.redial(rpc.peer) {
            rpc.phase = Phase::Dialing; // kad takes a closed connection to be open
            self.wait(request, rpc.key.clone(), Delivery::Redialing);
        } else {
            match rpc.phase {
                Phase::Dialing => self.wait(request, rpc.key.clone(), Delivery::Dialing),
                Phase::Asked { .. } if rpc.kind == RpcKind::AddProvider => {} // it has no response
                Phase::Asked { after_dial } => {
                    let delivery = if after_dial { Delivery::SentAfterDial } else { Delivery::Sent };
                    self.wait(request, rpc.key.clone(), delivery);
                }
                Phase::Failed { .. } if rpc.kind == RpcKind::AddProvider && !self.is_announcing(id, rpc.peer) => {}
                Phase::Answered { .. } | Phase::Failed { .. } | Phase::NotSent => {
                    if self.open.remove(&request).is_none() {
                        return; // an announcement that will be sent, or a request that was given up before
                    }
                }
            }
        }
        self.report(Event::Rpc { id: Some(id), rpc });
    }

    /// Notes a request that waits for a connection or a response.
    fn wait(&mut self, (id, peer, kind): RequestId, key: Option<Key>, delivery: Delivery) {
        if kind == RpcKind::AddProvider {
            self.announcements.push(Announcement { id, peer, key: key.unwrap_or_else(|| Key::new([])) });
        } else {
            self.open.insert((id, peer, kind), InFlight { delivery, key, sent_over: Vec::new() });
        }
    }

    /// Reports what kad does not know of one of its requests.
    fn correct(&mut self, (id, peer, kind): RequestId, key: Option<Key>, phase: Phase) {
        let late = phase == Phase::NotSent || !self.running.contains_key(&id);
        let rpc = Rpc { direction: Direction::Out, kind, phase, peer, key, query: None, late, reply: None };
        self.report(Event::Rpc { id: Some(id), rpc });
    }

    /// Reports the finished queries whose announcements have left, or never will.
    fn release(&mut self) {
        let is_announced = |end: &QueryEnd| self.announcements.iter().all(|waiting| waiting.id != end.id);
        let (ended, waiting) = std::mem::take(&mut self.announcing).into_iter().partition(is_announced);
        self.announcing = waiting;
        for end in ended {
            let timed_out = self.running.remove(&end.id).is_some_and(|running| running.timed_out);
            self.report(Event::Finished { end, timed_out });
        }
    }

    /// Handles an event from a peer's handler before kad does.
    fn heard(&mut self, event: &FromHandler) {
        self.pause.owes(event);
        self.note_found(event);
        self.dial_moved(event);
        match event {
            FromHandler::FindNodeRes { closer_peers, query_id } => self.learn(*query_id, closer_peers),
            FromHandler::GetRecordRes { closer_peers, query_id, record: Some(record) } => {
                self.report(Event::Given { id: *query_id, answer: message_size::of_answer(record, closer_peers) });
            }
            _ => {}
        }
    }
}
