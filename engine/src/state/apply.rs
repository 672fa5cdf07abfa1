//! Applies the events of a node to its [`State`].

use std::{sync::Arc, time::Duration};

use kadscope_tap::name::own_name;
use libp2p::multiaddr::Protocol;

use super::{
    Deferral, Lookup, ProgramReport, Query, RequestLog, State,
    lookup::{BrokenRule, RuleSet},
    notices::What,
    records::Stores,
    replace, verdict,
};
use crate::dht::{
    Bucket, Cause, Direction, Event, Key, Kind, MAX_K, MdnsReport, Mode, Multiaddr, NodeEvent, Outcome, PeerId, Phase,
    Pinged, Position, QueryId, Quorum, Rpc, SessionInfo, Timestamp, Verdict, Via, cut, name, tail,
};

/// Start times further apart belong to different runs of a node: its reports arrive a little late.
const SAME_LIFE: Duration = Duration::from_secs(10);
/// Characters of an interface name: systems allow fewer, but recordings may contain more.
const MAX_NAME: usize = 40;

impl State {
    /// Applies an event. Returns whether anything visible has changed.
    pub fn apply(&mut self, event: &Event, now: Timestamp) -> bool {
        match event {
            Event::Node(event) => self.note_polled(event, now) | self.apply_node(event, now),
            Event::InterfaceUp { name, address } => {
                let text = format!("{} is up: this machine has the address {address}", cut(name, MAX_NAME));
                self.notices.add(What::Good(text), now)
            }
            Event::InterfaceDown { name, address } => {
                let name = cut(name, MAX_NAME);
                let text = format!(
                    "{name} is down or has another address: this machine can no longer be reached at {address}"
                );
                self.notices.add(What::Bad(text), now)
            }
            Event::Clock { time } => replace(&mut self.clock, Some((now, *time))),
            Event::QuorumChanged { quorum } => replace(&mut self.quorum, *quorum),
            Event::PeerExpired { peer } => self.peers.lapsed(*peer),
            Event::PeerForgotten { peer } => self.forgotten(peer),
            Event::Mdns(report) => self.heard(report, now),
            Event::Command { n, line } => self.notices.begin(*n, line, now),
            Event::CommandFinished { n, answer } => self.notices.end(*n, answer.clone(), now),
            Event::ReadBack { query, holders } => {
                self.complete_query(*query, |query| query.read_back = Some(*holders), now)
            }
            Event::RegionStored { query, region } => {
                self.complete_query(*query, |query| query.region = Some(*region), now)
            }
            Event::StoreChecked { query, held } => {
                self.complete_query(*query, |query| query.held = Some(held.iter().copied().collect()), now)
            }
            Event::RecordUnsent { key, what, query } => self.on_record_unsent(*what, key, *query),
            Event::RecordSent { key, what, query } => self.on_record_sent(*what, key, *query),
            Event::SendCanceled { key, what } => self.unsent.remove(*what, key),
            Event::Copies { query, key, copies } => {
                let clock = self.time_of_day(now);
                let has_changed = self.copies.note(*query, key, copies, now, clock);
                let is_kept = self.complete_query(*query, |query| query.copies = Some(copies.clone()), now);
                if has_changed {
                    self.report_round(*query, now);
                }
                is_kept
            }
            Event::CrawlStarted(_) | Event::Crawling(_) | Event::Crawled(_) | Event::CrawlFinished(_) => {
                self.crawls.apply(event, self.session.peer, now);
                true
            }
            Event::Pinged(pinged) => self.on_pinged(pinged, now),
            Event::TrueTable { peer, entries } => {
                self.tables.knows(*peer, entries);
                false
            }
            Event::RemoteTable(table) => self.tables.add_table(table, now),
            Event::Paused => self.paused.is_none() && replace(&mut self.paused, Some(0)),
            Event::Stepped { step, asks } => self.stepped(*step, asks, now),
            Event::Resumed => replace(&mut self.paused, None),
            Event::Looking { name, .. } => self.looked_at(name.clone(), now),
            Event::Truth { query, truth } => self.queries.change(*query, |query| query.truth = Some(truth.clone())),
            Event::KeyReport(report) => self.reports.add_report(report, now),
            Event::Caption { .. }
            | Event::NetworkStarted(_)
            | Event::NodeRoles(_)
            | Event::NodeStarted { .. }
            | Event::NodeStopped { .. } => false, // `DemoNetwork` has these
            Event::GuestJoined { peer, .. } => {
                self.notices.add(What::Good(format!("a guest joined: {} (see F6)", tail(peer))), now)
            }
            Event::GuestLeft { peer, failure } => {
                self.notices.add(What::Bad(format!("a guest left: {} is unreachable: {failure}", tail(peer))), now)
            }
            Event::Notice { warning } => self.notices.add(What::Warned(warning.clone()), now),
        }
    }

    fn apply_node(&mut self, event: &NodeEvent, now: Timestamp) -> bool {
        match event {
            NodeEvent::Session(session) => self.started(session, now),
            NodeEvent::Listening { address } => self.listens(address, now),
            NodeEvent::NotListening { address } => self.stopped_listening(address, now),
            NodeEvent::ModeChanged { mode } => self.mode_changed(*mode, now),
            NodeEvent::PeerDiscovered { peer, via, addresses } => {
                self.peers.discovered(*peer, *via, addresses.clone(), now)
            }
            NodeEvent::Connected { peer, direction, address } => {
                self.connected(*peer, *direction, address.clone(), now)
            }
            NodeEvent::Disconnected { peer, failure } => self.peers.disconnected(*peer, failure.clone(), now),
            NodeEvent::DialFailed { peer, failure } => self.dial_failed(*peer, failure, now),
            NodeEvent::Identified { peer, agent, protocols, addresses } => {
                self.note_identified(peer, now);
                let (agent, protocols, addresses) = (agent.clone(), protocols.clone(), addresses.clone());
                self.peers.identified(*peer, agent, protocols, addresses, &self.session.protocol, now)
            }
            NodeEvent::Rtt { peer, rtt } => self.pinged(*peer, *rtt, now),
            NodeEvent::PingFailed { peer } => self.peers.pinged(*peer, None, now),
            NodeEvent::RoutingTable { buckets } => {
                self.program.has_table = true;
                self.table_changed(buckets, now)
            }
            NodeEvent::RoutingChanged(change) => {
                self.changes.note(change, now);
                self.peers.named(change.peer, now);
                true
            }
            NodeEvent::QueryStarted { query, kind, key, cause, known } => {
                if *kind != Kind::Bootstrap {
                    self.keys.remember(key); // a bootstrap looks for this node's ID, which users never type
                }
                let lookup = self.lookup(*kind, key, known, now);
                let new = Query::new(*query, *kind, key.clone(), *cause, lookup, self.needed(), now);
                let is_new = self.queries.started(Query {
                    peer: self.peer_sought(*kind, key),
                    has_gaps: self.snapshot_at == Some(now),
                    started_at: self.time_of_day(now),
                    ..new
                });
                if is_new && *cause == Cause::Automatic {
                    self.records.stores.began(*kind, now);
                }
                is_new
            }
            NodeEvent::Rpc(rpc) => self.message(rpc, now),
            NodeEvent::RecordFound { query, peer, value } => {
                let new = self.queries.get_mut(*query).is_some_and(|query| query.record_found(*peer, value));
                self.judge(Some(*query), now);
                new
            }
            NodeEvent::ProviderFound { query, peer } => {
                self.queries.get_mut(*query).is_some_and(|query| query.provider_found(*peer))
            }
            NodeEvent::QueryFinished { query, asked, answered, failed, outcome } => {
                self.query_finished(*query, [*asked, *answered, *failed], outcome.clone(), now)
            }
            NodeEvent::RecordStored(_)
            | NodeEvent::RecordExpired { .. }
            | NodeEvent::RecordRefused { .. }
            | NodeEvent::ProviderAdded(_)
            | NodeEvent::ProviderExpired { .. }
            | NodeEvent::ProviderRefused { .. } => self.store_changed(event, now),
            NodeEvent::Requests(requests) => {
                self.requests.merge_snapshot(requests, now);
                self.records.snapshot_ends(now);
                self.has_arrived = true;
                self.count_records(now);
                true
            }
            NodeEvent::ExternalAddresses { addresses } => replace(&mut self.program.external, Some(addresses.clone())),
            NodeEvent::Serving { peer, obstacle } => {
                self.program.serves(*peer, *obstacle);
                self.peers.serves(*peer, now)
            }
            NodeEvent::QueryCalled(call) => self.queries.called(call, now),
            NodeEvent::QueryReturned(returned) => self.queries.returned(returned),
            NodeEvent::EarlierChanges { changes } => {
                if self.changes.is_empty() {
                    for earlier in changes {
                        self.changes.note(&earlier.change, now.before(earlier.ago));
                    }
                }
                !changes.is_empty()
            }
            NodeEvent::StoreUnread { more, closed } => {
                self.records.unlisted += more;
                replace(&mut self.program.is_store_closed, *closed) || *more > 0
            }
            NodeEvent::CopyExpired { key, ago } => self.program.copy_expired(key, (now, *ago)),
            NodeEvent::NotPolled { silence } => self.program.not_polled(*silence, now),
        }
    }

    /// Returns the lookup that a query starts with. A bootstrap looks for 20 peers regardless of k (libp2p-kad).
    fn lookup(&self, kind: Kind, key: &Key, known: &[PeerId], now: Timestamp) -> Lookup {
        let SessionInfo { k, alpha, .. } = self.session;
        let wanted = if kind == Kind::Bootstrap { MAX_K } else { k };
        Lookup::new(key.clone(), &self.peers, known, wanted.max(1), alpha.max(1), now).with_rules(self.rules())
    }

    /// Returns the rules that a query of another program has broken. The tap does not know the program's k and α: there,
    /// only `kadscope check` judges, to which the user can give them.
    pub fn broken_by<'a>(&self, query: &'a Query) -> &'a [BrokenRule] {
        let is_tapped = self.snapshot_at.is_some();
        let is_other = self.session.program.is_some() || own_name(&self.session.peer).is_some();
        if is_other && !is_tapped { &query.broken } else { &[] }
    }

    /// Returns the rules that this node's lookups have to follow.
    pub fn rules(&self) -> RuleSet {
        /// Programs with other rules than libp2p-kad, by the names that the manual gives them.
        const OTHERS: [&str; 2] = ["js-libp2p", "go-libp2p"];
        self.rule_set.unwrap_or_else(|| match &self.session {
            SessionInfo { program: Some(program), .. } if OTHERS.contains(&&**program) => RuleSet::Unknown,
            SessionInfo { peer, .. } if own_name(peer).is_some() => RuleSet::Simple,
            SessionInfo { disjoint_paths: true, .. } => RuleSet::DisjointPaths,
            _ => RuleSet::Libp2p,
        })
    }

    /// Returns the peer that a query looks for. A sha2-256 multihash counts as a peer ID only if that peer is known.
    fn peer_sought(&self, kind: Kind, key: &Key) -> Option<PeerId> {
        let is_known = |peer: &PeerId| *peer == self.session.peer || self.peers.get(peer).is_some();
        match kind {
            Kind::Bootstrap => name::possible_peer(key),
            Kind::Closest => name::certain_peer(key).or_else(|| name::possible_peer(key).filter(is_known)),
            _ => None,
        }
    }

    fn stepped(&mut self, step: u64, asks: &[PeerId], now: Timestamp) -> bool {
        self.paused = self.paused.map(|_| step); // the report of a step can come after that of `resume`
        if asks.is_empty() && self.queries.in_flight() == 0 {
            return true; // the last query has ended, and its result says so
        }
        let asked = self.asked_in(step, asks).len();
        self.notices.add(What::Stepped { step, asked }, now)
    }

    /// Returns which of these peers the typed queries asked in a step; all if no typed query runs. Kademlia's own queries
    /// make their steps at the same time.
    pub(crate) fn asked_in(&self, step: u64, asks: &[PeerId]) -> Vec<PeerId> {
        let typed: Vec<&Lookup> =
            self.queries.running().filter(|query| query.is_commanded()).filter_map(Query::lookup).collect();
        let is_typed = |peer: &&PeerId| typed.is_empty() || typed.iter().any(|lookup| lookup.has_asked_in(step, peer));
        asks.iter().filter(is_typed).copied().collect()
    }

    fn started(&mut self, session: &SessionInfo, now: Timestamp) -> bool {
        if std::mem::replace(&mut self.has_begun, true) {
            if session.started == self.session.started { self.interrupted(now) } else { self.restarted() }
        }
        if let SessionInfo { started: Some(started), up: Some(up), program: Some(_), .. } = *session {
            self.clock = started.checked_add(up).map(|time| (now, time)); // after a restart, `now` includes earlier runs
        }
        self.program = ProgramReport::default();
        let forgets = !self.records.is_empty();
        self.records.looked_at();
        self.unsent.clear();
        self.snapshot_at = session.up.map(|_| now);
        if let Some(start) = session.up.map(|up| now.before(up)) {
            if start > self.records.stores.start.after(SAME_LIFE) {
                (self.requests, self.records.stores) = (RequestLog::default(), Stores::default()); // it was restarted
            }
            self.records.stores.start = start;
        }
        let session = SessionInfo { up: None, ..session.clone() };
        self.position = Position::of_peer(&session.peer);
        replace(&mut self.session, session) || forgets
    }

    /// The node runs in another process now, which starts without peers and queries. Only the log continues.
    fn restarted(&mut self) {
        let (notices, keys) = (std::mem::take(&mut self.notices), std::mem::take(&mut self.keys));
        let rule_set = self.rule_set;
        *self = Self { notices, keys, rule_set, has_begun: true, ..Self::new(self.session.clone()) };
    }

    /// Events are missing. A new snapshot follows: what it does not contain has ended meanwhile.
    fn interrupted(&mut self, now: Timestamp) {
        self.reset_connections();
        let running: Vec<_> =
            self.queries.running().map(|query| (query.id, [query.asked, query.answered, query.failed])).collect();
        for (query, counts) in running {
            let unseen = Outcome { unseen: true, ..Outcome::default() };
            self.queries.finished(query, counts, unseen, &self.session.peer, now);
            self.set_verdict(query); // without a notice: according to the snapshot, it may still run
        }
        if let Some(summary) = self.crawls.running().map(|crawl| crawl.stopped(now)) {
            self.crawls.finished(&summary, now);
        }
        self.listening.clear();
        self.quorum = Quorum::One;
        self.paused = None;
        self.has_arrived = false;
    }

    /// Resets what the snapshot of a newly selected node replaces.
    fn looked_at(&mut self, name: String, now: Timestamp) -> bool {
        self.reset_connections();
        self.queries.missed();
        (self.looked_at, self.has_begun, self.has_arrived) = (now, false, false);
        self.records.left();
        self.notices.add(What::Be(name), now)
    }

    /// Forgets connections and mDNS announcements, which a snapshot contains.
    fn reset_connections(&mut self) {
        self.peers.all_away();
        for peer in std::mem::take(&mut self.mdns).peers.into_keys() {
            self.peers.forgotten(peer, true);
        }
    }

    /// Drops a peer's mDNS announcement.
    fn forgotten(&mut self, peer: &PeerId) -> bool {
        self.mdns.peers.remove(peer);
        let is_in_table = self.buckets.bucket_of(peer).is_some();
        self.peers.forgotten(*peer, is_in_table)
    }

    fn heard(&mut self, report: &MdnsReport, now: Timestamp) -> bool {
        self.mdns.reported(report, now);
        for announcement in &report.announcements {
            self.peers.announced(announcement.peer, now.before(announcement.ago));
        }
        true
    }

    fn listens(&mut self, address: &Multiaddr, now: Timestamp) -> bool {
        if self.listening.contains(address) {
            return false;
        }
        self.notices.add(What::Listening(address.clone()), now);
        self.listening.push(address.clone());
        self.listening.sort_by_key(address_order);
        true
    }

    fn stopped_listening(&mut self, address: &Multiaddr, now: Timestamp) -> bool {
        let before = self.listening.len();
        self.listening.retain(|known| known != address);
        self.listening.len() != before && self.notices.add(What::Bad(format!("no longer listening on {address}")), now)
    }

    fn mode_changed(&mut self, mode: Mode, now: Timestamp) -> bool {
        let text = match mode {
            Mode::Server => "now a server: this node responds to other peers",
            Mode::Client => "now a client: this node sends requests, but does not respond to any",
        };
        replace(&mut self.session.mode, mode) && self.notices.add(What::Good(text.to_owned()), now)
    }

    fn on_pinged(&mut self, pinged: &Pinged, now: Timestamp) -> bool {
        self.reports.pinged(pinged, now);
        if let Some(peer) = pinged.peer.filter(|_| pinged.connect.is_some() || !pinged.round_trips.is_empty()) {
            self.peers.met(peer, Via::Dial, now);
        }
        pinged.peer.is_some()
    }

    fn table_changed(&mut self, buckets: &[Bucket], now: Timestamp) -> bool {
        let differs = self.buckets.replace(buckets.to_vec());
        let entries = u32::try_from(self.buckets.entries()).ok();
        replace(&mut self.requests.pulse.now(now).table, entries) || differs
    }

    fn pinged(&mut self, peer: PeerId, rtt: Duration, now: Timestamp) -> bool {
        let longest = &mut self.requests.pulse.now(now).rtt;
        let is_longest = replace(longest, (*longest).max(Some(rtt)));
        self.peers.pinged(peer, Some(rtt), now) || is_longest
    }

    fn store_changed(&mut self, event: &NodeEvent, now: Timestamp) -> bool {
        match event {
            NodeEvent::RecordStored(record) => {
                self.keys.remember(&record.key);
                self.program.expired.remove(&record.key);
                self.records.stored(record, now);
            }
            NodeEvent::ProviderAdded(record) => {
                self.keys.remember(&record.key);
                self.records.provider_added(record, now);
            }
            NodeEvent::RecordExpired { key, why } => self.records.expired(key, None, *why, now),
            NodeEvent::ProviderExpired { key, peer, why } => self.records.expired(key, Some(*peer), *why, now),
            NodeEvent::RecordRefused { key, from, failure } => self.records.refused(key, true, *from, failure, now),
            NodeEvent::ProviderRefused { key, from, failure } => self.records.refused(key, false, *from, failure, now),
            _ => return false, // no other event concerns the store
        }
        self.count_records(now);
        true
    }

    fn count_records(&mut self, now: Timestamp) {
        self.requests.pulse.now(now).records = u32::try_from(self.records.len()).ok();
    }

    /// Records how long a peer took to identify itself, once per connection that this node opened.
    fn note_identified(&mut self, peer: &PeerId, now: Timestamp) {
        let Some(peer) = self.peers.get(peer).filter(|peer| peer.direction == Some(Direction::Out)) else { return };
        if let Some(connected) = peer.connected.filter(|at| peer.identified.is_none_or(|before| before < *at)) {
            self.requests.identified(now.since(connected));
        }
    }

    fn message(&mut self, rpc: &Rpc, now: Timestamp) -> bool {
        if rpc.is_asked() {
            return matches!(rpc.phase, Phase::Answered { .. }) && self.peers.met(rpc.peer, Via::Dial, now);
        }
        let asks = self.requests.note(rpc, now);
        if rpc.direction == Direction::In {
            self.note_check(rpc);
            return self.peers.heard_from(rpc.peer, now) || asks;
        }
        if let Phase::Answered { closer, .. } = &rpc.phase {
            self.peers.heard_from(rpc.peer, now);
            for peer in closer {
                self.peers.named(*peer, now);
            }
        }
        let step = self.paused.map(|made| made + 1); // a step is reported after its requests
        if self.queries.message(rpc, &self.peers, step, now) {
            self.judge(rpc.query, now);
        }
        true
    }

    /// Records a peer that asks for the peers closest to this node while the routing table contains no other peer.
    fn note_check(&mut self, rpc: &Rpc) {
        if rpc.is_about(&self.session.peer) {
            self.checked_by = Some(rpc.peer).filter(|peer| self.contains_only(peer));
        }
    }

    /// Sets the verdict of a running command as soon as its outcome is certain, and keeps it and its notice up to date.
    fn judge(&mut self, query: Option<QueryId>, now: Timestamp) {
        let Some(query) = query.and_then(|id| self.queries.get(id)) else { return };
        if query.finished.is_none()
            && query.is_commanded()
            && let Some(verdict) = verdict::early(query)
            && query.verdict.as_deref() != Some(&verdict)
        {
            let verdict = Arc::new(verdict);
            match query.verdict {
                None => _ = self.notices.add(query.ended_with(&verdict), now),
                Some(_) => self.notices.renew(query.id, &verdict),
            }
            self.queries.change(query.id, |query| query.verdict = Some(verdict));
        }
    }

    fn query_finished(&mut self, query: QueryId, counts: [u32; 3], outcome: Outcome, now: Timestamp) -> bool {
        if !self.queries.finished(query, counts, outcome, &self.session.peer, now) {
            return false;
        }
        self.has_bootstrapped |=
            self.queries.get(query).is_some_and(|query| query.kind == Kind::Bootstrap && query.answered > 0);
        self.compare_with_crawl(query);
        self.conclude(query, now)
    }

    /// Adds the closest peers known from a crawl to a finished query, unless the demo network knows the truth.
    fn compare_with_crawl(&mut self, query: QueryId) {
        let Some(finished) = self.queries.get(query).filter(|query| query.truth.is_none()) else { return };
        let Some(target) = finished.lookup().map(|lookup| lookup.target) else { return };
        if let Some(known) = self.crawls.closest(&target, self.session.k) {
            self.queries.change(query, |query| query.known_closest = Some(known));
        }
    }

    /// Reports a repeated round of `copies`; the first is reported like any command.
    fn report_round(&mut self, query: QueryId, now: Timestamp) {
        let round = self.queries.get(query).filter(|round| !round.is_commanded());
        if let Some((round, verdict)) = round.and_then(|round| Some((round, round.verdict.as_ref()?))) {
            self.notices.add(round.ended_with(verdict), now);
        }
    }

    /// Adds a late result to a query, and updates its verdict. Returns whether the query is kept.
    fn complete_query(&mut self, query: QueryId, add: impl FnOnce(&mut Query), now: Timestamp) -> bool {
        self.queries.change(query, add) && self.conclude(query, now)
    }

    /// Sets or updates the verdict of a finished query.
    fn conclude(&mut self, query: QueryId, now: Timestamp) -> bool {
        let Some(verdict) = self.set_verdict(query) else { return false };
        if let Some(finished) = self.queries.get(query)
            && (finished.is_commanded() || finished.deferral == Some(Deferral::Sent))
            && !finished.is_being_checked()
            && !finished.is_past()
            && !self.notices.conclude(query, &verdict, now)
        {
            self.notices.add(finished.ended_with(&verdict), now);
        }
        true
    }

    fn set_verdict(&mut self, query: QueryId) -> Option<Arc<Verdict>> {
        let verdict = Arc::new(verdict::of(self.queries.get(query)?, self));
        self.queries.change(query, |query| query.verdict = Some(Arc::clone(&verdict)));
        Some(verdict)
    }
}

/// Sorts loopback addresses last, and TCP before QUIC, whose addresses are longer to type.
pub(super) fn address_order(address: &Multiaddr) -> (bool, bool) {
    let is_loopback = address.iter().any(|part| match part {
        Protocol::Ip4(ip) => ip.is_loopback(),
        Protocol::Ip6(ip) => ip.is_loopback(),
        _ => false,
    });
    (is_loopback, address.iter().any(|part| part == Protocol::QuicV1))
}
