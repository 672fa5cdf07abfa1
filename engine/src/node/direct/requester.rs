//! Queries one peer directly, and reports the results.

use std::{sync::Arc, time::Duration};

use tokio::{
    sync::mpsc,
    time::{Instant, timeout_at},
};

use super::{
    client::{Client, Setup, Target},
    reading::Reading,
    wire,
};
use crate::{
    command::DirectQuery,
    dht::{
        ASKED_OF_A_KEY, AddressScope, Answer, Detail, Direction, Event, Failure, Key, KeyReport, Multiaddr, NodeEvent,
        PeerId, Phase, Pinged, ProgramTraits, ROUND_TRIPS, RemoteEntry, RemoteTable, Rpc, RpcKind, StoreCheck,
        buckets_of, verdict::Code,
    },
    node::timing::within,
};

/// The time limit for all addresses together. The transport tries several at once, each with its own limit.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(20);
/// How long a response waits for the name of its program, which nearly always comes before it.
const AGENT_TIMEOUT: Duration = Duration::from_secs(1);
/// The time limit for reading a table. A peer that delays each response could take half an hour.
const TABLE_TIMEOUT: Duration = Duration::from_secs(60);
/// The time limit for checking unconfirmed peers; the user waits for the result.
const CHECK_TIMEOUT: Duration = Duration::from_secs(5);

pub(in crate::node) struct Requester {
    pub(super) setup: Setup,
    pub(super) target: Target,
    pub(super) reports: mpsc::UnboundedSender<Event>,
}

impl Requester {
    /// Connects and sends the query. If the peer is not reached, an empty result is reported.
    pub(super) async fn carry_out(&self, query: DirectQuery) -> Answer {
        let begun = Instant::now();
        match (self.connect(query == DirectQuery::Ping).await, query) {
            (Err(why), query) => {
                let peer = self.target.peer;
                if let Some(event) = empty_report(&query, peer, begun.elapsed(), why.clone()) {
                    self.say(event);
                }
                super::not_reached(peer, why, None)
            }
            (Ok(client), DirectQuery::Ping) => self.ping(client).await,
            (Ok(client), DirectQuery::Key(key)) => self.ask(client, key).await,
            (Ok(client), DirectQuery::Table) => self.table(client).await,
        }
    }

    /// Connects and sends a single request.
    pub(in crate::node) async fn connect_and_request(
        &self,
        kind: RpcKind,
        key: &Key,
    ) -> Result<wire::Response, Failure> {
        let mut client = self.connect(false).await?;
        self.request(&mut client, kind, key.clone()).await
    }

    /// Returns the scope of the peer's addresses, as far as it is known.
    pub(in crate::node) fn reach(&self) -> AddressScope {
        let reach = |address| AddressScope::of(address).unwrap_or(AddressScope::Public); // a DNS name may lead anywhere
        self.target.addresses.iter().map(reach).max().unwrap_or(AddressScope::Public)
    }

    fn say(&self, event: Event) {
        let _ = self.reports.send(event); // the node may have ended
    }

    async fn connect(&self, pings: bool) -> Result<Client, Failure> {
        Client::connect(&self.setup, &self.target, pings, CONNECT_TIMEOUT).await
    }

    async fn ping(&self, mut client: Client) -> Answer {
        let (identify, round_trips, failure) = client.measure(ROUND_TRIPS).await;
        let (peer, connect) = (Some(client.peer), client.connect);
        let pinged = Box::new(Pinged { peer, connect, identify, round_trips, failure });
        let has_responded = pinged.failure.is_none() || !pinged.round_trips.is_empty();
        let answer = answer_of(&pinged, has_responded, pinged.failure.clone(), Detail::Responded(client.peer));
        self.say(Event::Pinged(pinged));
        answer
    }

    /// Requests the value, then the providers.
    async fn ask(&self, mut client: Client, key: Key) -> Answer {
        let begun = Instant::now();
        let mut key_report = Box::new(KeyReport::of(client.peer, key.clone()));
        for kind in ASKED_OF_A_KEY {
            match self.request(&mut client, kind, key.clone()).await {
                Ok(answer) => take(&mut key_report, answer),
                Err(failure) => {
                    key_report.failure.get_or_insert(failure);
                    key_report.unanswered.push(kind);
                }
            }
        }
        key_report.took = begun.elapsed();
        let detail = Detail::Responded(key_report.peer);
        let answer = answer_of(&key_report, key_report.has_answer(), key_report.failure.clone(), detail);
        self.say(Event::KeyReport(key_report));
        answer
    }

    /// Checks whether the peer holds a value.
    pub(super) async fn check_value(&self, key: &Key, value: &[u8]) -> StoreCheck {
        match within(CHECK_TIMEOUT, self.connect_and_request(RpcKind::GetValue, key)).await {
            Some(Ok(answer)) => match answer.value.filter(|_| answer.key == key.bytes()) {
                Some((kept, _)) if kept == value => StoreCheck::Same,
                Some(_) => StoreCheck::Other,
                None => StoreCheck::Nothing,
            },
            Some(Err(_)) | None => StoreCheck::Unknown,
        }
    }

    async fn table(&self, mut client: Client) -> Answer {
        let (begun, peer) = (Instant::now(), client.peer);
        let (mut reading, mut failure, mut is_again) = (Reading::of(peer), None, false);
        while let Some(key) = reading.next() {
            let mut came = self.request_until(begun + TABLE_TIMEOUT, &mut client, key.clone()).await;
            if came == Err(Failure::ClosedThere)
                && !std::mem::replace(&mut is_again, true)
                && let Ok(again) = self.connect(false).await
            {
                client = again;
                came = self.request_until(begun + TABLE_TIMEOUT, &mut client, key).await;
            }
            match came {
                Ok(answer) => reading.add_response(answer.closer),
                Err(why) => {
                    failure = Some(why);
                    break;
                }
            }
        }
        let entry =
            |(peer, addresses): (&PeerId, &Vec<Multiaddr>)| RemoteEntry { peer: *peer, addresses: addresses.clone() };
        let table = RemoteTable {
            peer,
            buckets: buckets_of(&peer, reading.found().iter().map(entry)),
            requests: reading.requests(),
            took: begun.elapsed(),
            is_exact: reading.is_exact(),
            contradictions: u32::try_from(reading.contradictions()).unwrap_or(u32::MAX),
            failure,
        };
        let answer = answer_of(&table, table.failure.is_none(), table.failure.clone(), Detail::TableRead(peer));
        self.say(Event::RemoteTable(Arc::new(table)));
        answer
    }

    async fn request_until(&self, end: Instant, client: &mut Client, key: Key) -> Result<wire::Response, Failure> {
        timeout_at(end, self.request(client, RpcKind::FindNode, key)).await.unwrap_or(Err(Failure::TimedOut))
    }

    /// Sends a request, and reports it and its outcome.
    async fn request(&self, client: &mut Client, kind: RpcKind, key: Key) -> Result<wire::Response, Failure> {
        let peer = client.peer;
        let say = |phase| {
            let (direction, key, query) = (Direction::Out, Some(key.clone()), None);
            let rpc = Rpc { direction, kind, phase, peer, key, query, late: false, reply: None };
            self.say(Event::Node(NodeEvent::Rpc(rpc)));
        };
        say(Phase::Asked { after_dial: false });
        let mut came = client.ask(kind, key.clone()).await;
        say(match &came {
            Ok(answer) => {
                let named = answer.closer.iter().chain(&answer.providers);
                let unroutable = named.clone().filter(|(_, addresses)| addresses.is_empty()).count();
                Phase::Answered { closer: named.map(|(peer, _)| *peer).collect(), unroutable }
            }
            Err(failure) => Phase::Failed { failure: failure.clone() },
        });
        if let Ok(wire::Response { value: Some((_, expires_in @ Some(_))), .. }) = &mut came {
            // py-libp2p returns the TTL that it once received, and does not follow it
            let identified = within(AGENT_TIMEOUT, client.identified()).await.flatten();
            expires_in.take_if(|_| identified.is_some_and(|peer| ProgramTraits::of(&peer.agent).ignores_ttl));
        }
        came
    }
}

/// Returns the answer for what a peer reported, or did not.
fn answer_of(report: &impl ToString, has_responded: bool, failure: Option<Failure>, detail: Detail) -> Answer {
    let code = if has_responded { Code::Ok } else { Code::NoAnswer };
    Answer { code, text: report.to_string(), failure, detail: Some(detail) }
}

/// Adds a response to the report of a key; a value of another key is ignored.
fn take(key_report: &mut KeyReport, answer: wire::Response) {
    if let Some((value, expires_in)) = answer.value.filter(|_| answer.key == key_report.key.bytes()) {
        (key_report.value, key_report.expires_in) = (Some(value), expires_in);
    }
    key_report.providers.extend(answer.providers.into_iter().map(|(peer, _)| peer));
    if key_report.closer.is_empty() {
        key_report.closer = answer.closer.into_iter().map(|(peer, _)| peer).collect();
    }
}

/// Returns the event for a peer that answered nothing; none if its id is not known.
pub(super) fn empty_report(query: &DirectQuery, peer: Option<PeerId>, took: Duration, why: Failure) -> Option<Event> {
    Some(match query {
        DirectQuery::Ping => {
            let (connect, identify, round_trips) = Default::default();
            Event::Pinged(Box::new(Pinged { peer, connect, identify, round_trips, failure: Some(why) }))
        }
        DirectQuery::Key(key) => {
            let (unanswered, failure) = (ASKED_OF_A_KEY.to_vec(), Some(why));
            Event::KeyReport(Box::new(KeyReport { took, unanswered, failure, ..KeyReport::of(peer?, key.clone()) }))
        }
        DirectQuery::Table => Event::RemoteTable(Arc::new(RemoteTable::unread(peer?, took, why))),
    })
}
