//! Finds out whether other peers can dial this node, by asking connected peers to try (AutoNAT v2).
//!
//! A check only reports. It never changes the node's mode or the addresses that it announces.

mod check;
mod newcomers;
mod protocol;

use std::{collections::HashMap, time::Duration};

use futures::{FutureExt as _, StreamExt as _, future::BoxFuture, stream::FuturesUnordered};
use libp2p::{identify, kad::store::RecordStore as _, swarm::ConnectionId};
use tokio::time::Instant;

use super::{
    behaviour::{DIAL_REQUEST_PROTOCOL, DialBack},
    context::{Context, Handled},
    peers::Peers,
    timing::{lenient_timeout, sleep_until_some},
    transport::{is_dns_name, look_up_own_name},
};
use crate::{
    dht::{AddressScope, Mode, Multiaddr, strip_peer_id},
    event::{
        AddressCheck, CommandId, CommandReply, Event, Reachability, UncheckedReason, Warning, reachability_advice,
        verdict::OutcomeCode,
    },
};
use check::{Check, DialBackRequest, Server};
use newcomers::Newcomers;
use protocol::Response;

/// The limit on checked addresses. Each may cost 100 kB per request.
const MAX_ADDRESSES: usize = 8;
/// The timeout for a request. go-libp2p gives up after 15 seconds.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(20);
const DIAL_BACK_TIMEOUT: Duration = Duration::from_secs(5);
/// The limit on streams that are read at once. Any peer can open dial-back streams.
const MAX_STREAMS: usize = 64;
/// The delay before an automatic check, during which more servers and listen addresses can appear.
const START_DELAY: Duration = Duration::from_secs(2);
const CHECK_INTERVAL: Duration = Duration::from_mins(30);
/// The interval after a check that has found no reachable address.
const RETRY_INTERVAL: Duration = Duration::from_mins(10);
/// How long a verdict stays in place of later checks that give none.
const VERDICT_TTL: Duration = Duration::from_hours(1);

type ResolvedNames = HashMap<Multiaddr, Vec<Multiaddr>>;

/// The running check, and the schedule of automatic checks.
#[derive(Default)]
pub(super) struct ReachabilityChecks {
    servers: Vec<Server>,
    /// The addresses to check.
    addresses: Vec<Multiaddr>,
    /// What the names in `--external` stood for at the last check. go-libp2p refuses to dial a name.
    resolved: ResolvedNames,
    is_resolving: bool,
    /// The results of the latest check.
    results: Vec<AddressCheck>,
    /// When each address last got a verdict.
    verdict_times: HashMap<Multiaddr, Instant>,
    running: Option<Check>,
    /// The commands that wait for the running check.
    commands: Vec<CommandId>,
    streams: FuturesUnordered<BoxFuture<'static, ReachabilityEvent>>,
    newcomers: Newcomers,
    /// When the next automatic check is due. This is `None` until there is a reason for one.
    due: Option<Instant>,
}

/// A reason to call [`ReachabilityChecks::on_event`].
pub(super) struct ReachabilityEvent(Step);

enum Step {
    Due,
    Resolved(ResolvedNames),
    Responded { nonce: u64, response: Response },
    DialedBack { nonce: u64, dial_back: DialBack },
    StreamEnded,
}

impl ReachabilityChecks {
    /// Waits for a message or for the next automatic check. This method is cancel safe.
    pub(super) async fn next_event(&mut self) -> ReachabilityEvent {
        tokio::select! {
            Some(event) = self.streams.next() => event,
            () = sleep_until_some(self.due) => ReachabilityEvent(Step::Due),
        }
    }

    /// Handles an event. Returns the swarm events that no longer need to be held back.
    pub(super) fn on_event(&mut self, ctx: &mut Context, event: ReachabilityEvent) -> Vec<newcomers::Event> {
        match event.0 {
            Step::Due => {
                self.due = None;
                if !self.servers.is_empty() && !self.addresses.is_empty() && expects_connections(ctx) {
                    self.start(ctx);
                }
            }
            Step::Resolved(resolved) => {
                self.is_resolving = false;
                self.resolved = resolved;
                self.addresses = self.public_addresses(ctx);
                self.begin_check(ctx);
            }
            Step::Responded { nonce, response } => {
                let request = self.running.as_mut().and_then(|check| check.on_response(nonce, response));
                // rust-libp2p would leave the connection open, and the number per peer is limited.
                if let Some(connection) = request.and_then(|request| request.dial_back) {
                    ctx.swarm.close_connection(connection);
                }
                self.advance(ctx);
            }
            Step::DialedBack { nonce, dial_back: DialBack { connection, mut stream, .. } } => {
                if self.running.as_mut().is_some_and(|check| check.on_dial_back(nonce, connection)) {
                    self.spawn(async move {
                        lenient_timeout(DIAL_BACK_TIMEOUT, protocol::acknowledge(&mut stream)).await;
                        Step::StreamEnded
                    });
                }
            }
            Step::StreamEnded => {}
        }
        if self.running.is_some() { Vec::new() } else { self.newcomers.release() }
    }

    /// Returns whether swarm events have to pass through [`Self::screen`].
    pub(super) fn is_screening(&self) -> bool {
        self.running.is_some() || !self.newcomers.is_empty()
    }

    /// Returns the events to handle in place of `event`, without those of dial-back connections.
    pub(super) fn screen(&mut self, event: newcomers::Event) -> Vec<newcomers::Event> {
        self.newcomers.screen(event, self.running.is_some())
    }

    pub(super) fn on_identify_event(&mut self, peers: &Peers, event: &identify::Event) {
        let identify::Event::Received { connection_id, peer_id, info } = event else { return };
        self.on_connection_closed(*connection_id);
        if info.protocols.contains(&DIAL_REQUEST_PROTOCOL)
            && let Some(connected) = peers.connected().get(peer_id)
        {
            self.servers.push(Server {
                peer: *peer_id,
                connection: *connection_id,
                address: connected.address.clone(),
            });
            self.schedule();
        }
    }

    pub(super) fn on_connection_closed(&mut self, connection: ConnectionId) {
        self.servers.retain(|server| server.connection != connection);
    }

    pub(super) fn on_dial_back(&mut self, mut dial_back: DialBack) {
        if self.running.is_none() || self.streams.len() >= MAX_STREAMS {
            return;
        }
        self.spawn(async move {
            match lenient_timeout(DIAL_BACK_TIMEOUT, protocol::read_nonce(&mut dial_back.stream)).await {
                Some(Ok(nonce)) => Step::DialedBack { nonce, dial_back },
                Some(Err(_)) | None => Step::StreamEnded,
            }
        });
    }

    /// Handles a change of the listen addresses or of the mode.
    pub(super) fn update_addresses(&mut self, ctx: &mut Context) {
        let addresses = self.public_addresses(ctx);
        if addresses != self.addresses {
            self.addresses = addresses;
            self.due = None;
            self.set_results(ctx, self.results.clone());
        }
        self.schedule();
    }

    /// Schedules an automatic check, unless one is scheduled already.
    pub(super) fn schedule(&mut self) {
        self.due.get_or_insert_with(|| Instant::now() + START_DELAY);
    }

    /// Runs the `reachable` command. If a check is running, the command gets its result.
    pub(super) fn run_command(&mut self, ctx: &mut Context, command_id: CommandId) -> Handled {
        let no_server = "no connected peer offers AutoNAT v2 (Kubo does, kadscope does not). Connect to one with `dial` \
                         or `bootstrap`";
        let no_address = "this node has no public address. If your router forwards a port, announce it with --external";
        let reason = match (self.servers.is_empty(), self.addresses.is_empty()) {
            (true, true) => {
                "this node has no public address, and no connected peer offers AutoNAT v2 (Kubo does, \
                             kadscope does not)"
            }
            (true, false) if self.running.is_none() => no_server,
            (false, true) => no_address,
            _ => {
                self.commands.push(command_id);
                self.start(ctx);
                return Handled::Running;
            }
        };
        if self.running.is_none() {
            self.set_results(ctx, Check::new(&self.addresses).into_results());
        }
        not_checked_reply(reason).into()
    }

    /// Returns the event that reports the latest results, if there are any.
    pub(super) fn to_event(&self) -> Option<Event> {
        (!self.results.is_empty()).then(|| Event::Reachability { addresses: self.results.clone() })
    }

    fn spawn(&mut self, step: impl Future<Output = Step> + Send + 'static) {
        self.streams.push(step.map(ReachabilityEvent).boxed());
    }

    /// Starts a check, unless one is running. It begins by resolving this node's names, if it has any.
    fn start(&mut self, ctx: &mut Context) {
        if self.running.is_some() || self.is_resolving {
            return;
        }
        let names: Vec<Multiaddr> =
            ctx.config.external.iter().filter(|address| is_dns_name(address)).cloned().collect();
        if names.is_empty() {
            self.begin_check(ctx);
        } else {
            self.is_resolving = true;
            self.spawn(resolve_names(names).map(Step::Resolved));
        }
    }

    fn begin_check(&mut self, ctx: &mut Context) {
        // This spreads the requests, and keeps one server from deciding every check.
        fastrand::shuffle(&mut self.servers);
        self.running = Some(Check::new(&self.addresses));
        self.advance(ctx);
    }

    /// Returns the addresses from `--external`, with each name replaced by its addresses if it has any.
    fn external_addresses(&self, ctx: &Context) -> Vec<Multiaddr> {
        let expand = |address: &Multiaddr| self.resolved.get(address).cloned().unwrap_or_else(|| vec![address.clone()]);
        ctx.config.external.iter().flat_map(expand).map(strip_peer_id).collect()
    }

    /// Returns the external addresses, and the listen addresses that are public.
    fn public_addresses(&self, ctx: &Context) -> Vec<Multiaddr> {
        let is_public = |address: &&Multiaddr| AddressScope::from_address(address) == Some(AddressScope::Public);
        let mut listeners: Vec<Multiaddr> = ctx.swarm.listeners().filter(is_public).cloned().collect();
        listeners.sort();

        let mut addresses = Vec::new();
        for address in self.external_addresses(ctx).into_iter().chain(listeners) {
            if addresses.len() < MAX_ADDRESSES && !addresses.contains(&address) {
                addresses.push(address);
            }
        }
        addresses
    }

    /// Sends the next requests, or finishes the check if there are none left.
    fn advance(&mut self, ctx: &mut Context) {
        let Some(check) = &mut self.running else { return };
        for request in check.next_requests(&self.servers) {
            self.send(ctx, request);
        }
        if let Some(check) = self.running.take_if(|check| check.is_finished()) {
            self.finish(ctx, check.into_results());
        }
    }

    fn send(&mut self, ctx: &mut Context, DialBackRequest { server, address, nonce, .. }: DialBackRequest) {
        let autonat = ctx.swarm.behaviour_mut().autonat.as_mut();
        let stream = autonat.map(|autonat| autonat.open_stream(server.peer, server.connection));
        self.spawn(async move {
            let exchange = async {
                let mut stream = stream?.await.ok()?;
                protocol::request_dial(&mut stream, &address, nonce).await.ok()
            };
            let response = lenient_timeout(REQUEST_TIMEOUT, exchange).await.flatten();
            Step::Responded { nonce, response: response.unwrap_or(Response::Inconclusive) }
        });
    }

    fn finish(&mut self, ctx: &mut Context, results: Vec<AddressCheck>) {
        let overall = Reachability::overall(&results).unwrap_or(Reachability::NotChecked);
        let is_reachable = overall == Reachability::Reachable;
        let should_be_client = !is_reachable && ctx.mode() == Mode::Server;
        let reply = CommandReply::new(overall.outcome_code(), describe_results(&results, should_be_client));

        // A listen address that fails is normal as long as another one works, but the user has vouched for `--external`.
        let external = self.external_addresses(ctx);
        let is_news = |check: &&AddressCheck| {
            let matters = !is_reachable || external.contains(&check.address);
            check.result == Reachability::NotReachable && matters && !self.results.contains(check)
        };
        let failed: Vec<Multiaddr> = results.iter().filter(is_news).map(|check| check.address.clone()).collect();

        let has_new_address =
            self.addresses.iter().any(|address| !results.iter().any(|check| check.address == *address));
        let interval = match overall {
            _ if has_new_address => START_DELAY,
            Reachability::Reachable => CHECK_INTERVAL,
            Reachability::NotReachable | Reachability::NotChecked => RETRY_INTERVAL,
        };
        // If no server was asked, the next one that connects starts another check.
        let was_asked = results.iter().any(|check| check.why != Some(UncheckedReason::NoServer));
        self.due = was_asked.then(|| Instant::now() + interval);
        for check in results.iter().filter(|check| check.result != Reachability::NotChecked) {
            self.verdict_times.insert(check.address.clone(), Instant::now());
        }
        self.set_results(ctx, results);

        if self.commands.is_empty() && !failed.is_empty() {
            ctx.warn(Warning::NotReachable { addresses: failed, should_be_client });
        }
        for command_id in std::mem::take(&mut self.commands) {
            ctx.finish_command(command_id, reply.clone());
        }
    }

    /// Stores the results for the addresses that the node still has, and reports them if they have changed.
    fn set_results(&mut self, ctx: &mut Context, mut results: Vec<AddressCheck>) {
        results.retain(|check| self.addresses.contains(&check.address));
        self.verdict_times.retain(|address, time| self.addresses.contains(address) && time.elapsed() < VERDICT_TTL);
        for check in &mut results {
            if check.result == Reachability::NotChecked
                && self.verdict_times.contains_key(&check.address)
                && let Some(earlier) = self.results.iter().find(|earlier| earlier.address == check.address)
            {
                check.clone_from(earlier);
            }
        }

        if results != self.results {
            self.results.clone_from(&results);
            ctx.emit(Event::Reachability { addresses: results });
        }
    }
}

/// Returns the result of a `reachable` command that could not start a check.
pub(super) fn not_checked_reply(reason: &str) -> CommandReply {
    CommandReply::new(OutcomeCode::NotChecked, format!("not checked: {reason}"))
}

/// Looks up the addresses of each name. Names without any are left out.
async fn resolve_names(names: Vec<Multiaddr>) -> ResolvedNames {
    let mut resolved = ResolvedNames::new();
    for name in names {
        if let Ok(mut addresses) = look_up_own_name(&name).await {
            // Name servers rotate their answers, which must not look like a change.
            addresses.sort();
            resolved.insert(name, addresses);
        }
    }
    resolved
}

/// Returns whether peers are told to dial this node, because it is a server or a provider with `--external`.
fn expects_connections(ctx: &mut Context) -> bool {
    ctx.mode() == Mode::Server || (!ctx.config.external.is_empty() && ctx.kad().store_mut().provided().next().is_some())
}

/// Lists the addresses by verdict, starting with the best one.
fn describe_results(results: &[AddressCheck], should_be_client: bool) -> String {
    let mut sorted: Vec<&AddressCheck> = results.iter().collect();
    sorted.sort_by_key(|check| (check.result, check.why));

    let describe_group = |group: &[&AddressCheck]| {
        let addresses: Vec<String> = group.iter().map(|check| check.address.to_string()).collect();
        let reason = group[0].why.map_or_default(|why| format!(": {}", why.text()));
        format!("{} at {}{reason}", group[0].result.label(), addresses.join(", "))
    };
    let groups: Vec<String> =
        sorted.chunk_by(|a, b| (a.result, a.why) == (b.result, b.why)).map(describe_group).collect();

    let text = groups.join("; ");
    if results.iter().any(|check| check.result == Reachability::NotReachable) {
        format!("{text}. {}", reachability_advice(should_be_client))
    } else {
        text
    }
}
