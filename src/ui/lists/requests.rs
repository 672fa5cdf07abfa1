//! Merges incoming and outgoing requests into one list.

use std::{cmp::Reverse, time::Duration};

use strum::VariantArray;

use super::rows::Row;
use kadscope_engine::{
    dht::{Key, PeerId, Reply, RpcKind, Timestamp},
    event::StoreOutcome,
    format::pluralize,
    state::{
        RequestLog, State,
        queries::query::StoreResult,
        requests::{ReceivedRequest, SentRequest, SentStatus},
    },
};

/// A request that is still open after this time will get no result, because its query has ended.
pub(crate) const MAX_WAIT: Duration = Duration::from_secs(60);

/// What the Requests pane lists.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, VariantArray)]
pub enum RequestsView {
    #[default]
    All,
    Incoming,
    Outgoing,
    /// The totals and rankings take the place of the list and the charts.
    Totals,
}

#[derive(Clone, Copy)]
pub enum ListedRequest<'a> {
    In(&'a ReceivedRequest),
    Out(&'a SentRequest),
}

impl<'a> ListedRequest<'a> {
    /// Returns the requests of a view, newest first.
    pub fn newest_first(log: &'a RequestLog, view: RequestsView) -> Vec<Self> {
        Self::latest(log, view, usize::MAX)
    }

    pub fn newest(log: &'a RequestLog, view: RequestsView) -> Option<Self> {
        Self::latest(log, view, 1).first().copied()
    }

    /// Returns the requests that `view` lists, newest first: at most `limit` incoming and `limit` outgoing ones.
    pub fn latest(log: &'a RequestLog, view: RequestsView, limit: usize) -> Vec<Self> {
        let mut requests = Vec::new();
        if matches!(view, RequestsView::All | RequestsView::Incoming) {
            requests.extend(log.newest_first().take(limit).map(Self::In));
        }
        if matches!(view, RequestsView::All | RequestsView::Outgoing) {
            requests.extend(log.outbound.newest_first().take(limit).map(Self::Out));
        }
        requests.sort_by_key(|request| Reverse(request.at()));
        requests
    }

    pub fn row(self) -> Row {
        match self {
            Self::In(request) => Row::Request(request.number),
            Self::Out(request) => Row::SentRequest(request.number),
        }
    }

    pub fn at(self) -> Timestamp {
        match self {
            Self::In(request) => request.at,
            Self::Out(request) => request.progress.started_at,
        }
    }

    pub fn peer(self) -> &'a PeerId {
        match self {
            Self::In(request) => &request.peer,
            Self::Out(request) => &request.peer,
        }
    }

    pub fn kind(self) -> RpcKind {
        match self {
            Self::In(request) => request.kind,
            Self::Out(request) => request.kind,
        }
    }

    pub fn key(self, state: &'a State) -> Option<&'a Key> {
        match self {
            Self::In(request) => request.key.as_ref(),
            Self::Out(request) => request.key.as_ref().or_else(|| Some(&state.queries.get(request.query?)?.key)),
        }
    }

    /// Returns what has become of the request.
    pub(crate) fn result(self, state: &State, now: Timestamp) -> (String, ResultKind) {
        let request = match self {
            Self::In(request) if returns_own_value(state, request) => return ("kept yours".into(), ResultKind::Void),
            Self::In(&ReceivedRequest { outcome: Some(outcome), .. }) => return describe_outcome(outcome),
            Self::In(request) => return request.reply.map_or((String::new(), ResultKind::Void), describe_reply),
            Self::Out(request) => request,
        };

        if request.kind == RpcKind::PutValue
            && let Some(query) = request.query.and_then(|id| state.queries.get(id))
            && let Some(finding) = query.store_result(&request.peer).as_ref().and_then(describe_finding)
        {
            return finding;
        }
        match &request.progress.status {
            SentStatus::Dialing | SentStatus::Waiting if now.since(self.at()) > MAX_WAIT => {
                ("no result".into(), ResultKind::Void)
            }
            SentStatus::Dialing => ("connecting".into(), ResultKind::Open),
            SentStatus::Waiting => ("waiting".into(), ResultKind::Open),
            SentStatus::Announced => ("announced".into(), ResultKind::Record),
            SentStatus::Responded { .. } if request.kind == RpcKind::PutValue => {
                ("acknowledged".into(), ResultKind::Record)
            }
            SentStatus::Responded { reply, peer_count, .. } => {
                describe_reply(reply.unwrap_or(Reply::Closer(*peer_count)))
            }
            SentStatus::Failed(failure) => (format!("× {failure}"), ResultKind::Failed),
            SentStatus::NotSent if matches!(request.kind, RpcKind::PutValue | RpcKind::AddProvider) => {
                ("× not sent".into(), ResultKind::Failed)
            }
            SentStatus::NotSent => ("not sent: lookup ended".into(), ResultKind::Void),
        }
    }
}

/// The kinds of results, each of which has its own color.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum ResultKind {
    Open,
    /// A record was returned or stored.
    Record,
    Plain,
    /// The request had no effect.
    Void,
    Failed,
}

/// Describes what a query knows about its value at a peer, if that is more than the response has told.
fn describe_finding(result: &StoreResult) -> Option<(String, ResultKind)> {
    let (words, kind) = match result {
        StoreResult::Stored => ("stored", ResultKind::Record),
        StoreResult::Unconfirmed => ("unconfirmed", ResultKind::Void),
        StoreResult::KeptOther => ("kept another", ResultKind::Void),
        StoreResult::Declined => ("declined", ResultKind::Failed),
        _ => return None,
    };
    Some((words.into(), kind))
}

fn describe_outcome(outcome: StoreOutcome) -> (String, ResultKind) {
    let (words, kind) = match outcome {
        StoreOutcome::Stored | StoreOutcome::Replaced | StoreOutcome::Held => ("stored", ResultKind::Record),
        StoreOutcome::KeptOwn => ("kept yours", ResultKind::Void),
        StoreOutcome::KeptOther => ("kept another", ResultKind::Void),
        StoreOutcome::Declined => ("declined", ResultKind::Failed),
    };
    (words.into(), kind)
}

fn describe_reply(reply: Reply) -> (String, ResultKind) {
    match reply {
        Reply::Value => ("value".into(), ResultKind::Record),
        Reply::Providers(count) => (pluralize(count, "provider"), ResultKind::Record),
        Reply::Closer(0) => ("no referrals".into(), ResultKind::Plain),
        Reply::Closer(count) => (pluralize(count, "referral"), ResultKind::Plain),
        Reply::Stored => ("stored".into(), ResultKind::Record),
        Reply::Refused => ("refused".into(), ResultKind::Failed),
        Reply::Ignored => ("ignored".into(), ResultKind::Void),
        Reply::Passed => ("passed to program".into(), ResultKind::Plain),
    }
}

/// Returns whether `request` asked this node to store a value that it had published itself. libp2p-kad acknowledges
/// such a request, but keeps its own copy.
fn returns_own_value(state: &State, request: &ReceivedRequest) -> bool {
    let record = request.key.as_ref().and_then(|key| state.records.find_value(key));
    request.kind == RpcKind::PutValue
        && request.reply == Some(Reply::Ignored)
        && record.is_some_and(|record| record.publisher == Some(state.session.peer))
}
