//! Merges incoming and outgoing requests into one list.

use std::cmp::Reverse;

use strum::VariantArray;

use super::rows::Row;
use kadscope_engine::{
    dht::{Key, PeerId, RpcKind, Timestamp},
    state::{
        RequestLog, State,
        requests::{ReceivedRequest, SentRequest},
    },
};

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
            Self::Out(request) => request.at,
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
}
