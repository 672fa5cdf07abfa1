//! Describes each request as an arrow, with its response in words.

use std::time::Duration;

use crate::{
    ui::lists::requests::{MAX_WAIT, returns_own_value},
    view::{Scene, widgets::text},
};
use kadscope_engine::{
    dht::{Direction, Failure, PeerId, Reply, RpcKind},
    event::{RecordKind, StoreCheck},
    format::{format_peer_count, pluralize},
    state::{
        Query,
        previews::preview,
        requests::{ReceivedRequest, SentRequest, SentStatus},
    },
};

pub(super) struct Arrow {
    pub(super) from: PeerId,
    pub(super) to: PeerId,
    pub(super) message: Message,
    pub(super) response: Response,
    pub(super) time: Option<Duration>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Message {
    Request(RpcKind),
    /// This many values were handed over, which takes no Kademlia message.
    Values(usize),
}

/// What has become of a request. Words are the rest of a sentence about its recipient, in several lengths.
pub(super) enum Response {
    /// The request has been open for this long.
    Awaited(Duration),
    Failed(String),
    /// The recipient has stored the value, or returned it.
    Value(Vec<String>),
    Other(Vec<String>),
}

impl Response {
    fn value(words: &str) -> Self {
        Self::Value(vec![words.to_owned()])
    }

    fn other(wordings: &[&str]) -> Self {
        Self::Other(wordings.iter().map(|words| (*words).to_owned()).collect())
    }

    fn failed(failure: &Failure) -> Self {
        Self::Failed(text::escape(&failure.to_string()).into_owned())
    }

    fn found(value: Option<&[u8]>) -> Self {
        let quoted = value.map(|value| format!("had “{}”", text::escape(&preview(value))));
        Self::Value(quoted.into_iter().chain(["had it".to_owned()]).collect())
    }

    /// Describes a response to a request that looks something up.
    fn to_lookup(kind: RpcKind, reply: Reply) -> Self {
        match (reply, kind) {
            (Reply::Value, _) => Self::found(None),
            (Reply::Providers(count @ 1..), _) => {
                Self::other(&[&format!("named {}", pluralize(count, "provider")), &format!("named {count}")])
            }
            (_, RpcKind::GetValue) => Self::other(&["had no copy", "had none"]),
            (_, RpcKind::GetProviders) => Self::other(&["named no provider", "named none"]),
            (Reply::Closer(count @ 1..), _) => {
                Self::other(&[&format!("named {}", format_peer_count(count)), &format!("named {count}")])
            }
            _ => Self::other(&["named nobody", "named 0"]),
        }
    }
}

impl Arrow {
    pub(super) fn for_handover(scene: &Scene, peer: PeerId, direction: Direction, count: usize) -> Self {
        let own = scene.state.session.peer;
        let (from, to) = if direction == Direction::Out { (own, peer) } else { (peer, own) };
        let response = Response::value(if count == 1 { "got it" } else { "got them" });
        Self { from, to, message: Message::Values(count), response, time: None }
    }

    pub(super) fn for_received(scene: &Scene, request: &ReceivedRequest) -> Self {
        let response = match (request.reply, request.kind) {
            (Some(Reply::Stored), RpcKind::PutValue) => Response::value("stored it"),
            (Some(Reply::Stored), _) => Response::other(&["noted it"]),
            (Some(Reply::Refused), _) => Response::Failed("refused it".to_owned()),
            _ if returns_own_value(scene.state, request) => Response::other(&["kept yours"]),
            (Some(Reply::Ignored), _) => Response::other(&["ignored it"]),
            (Some(Reply::Passed) | None, _) => Response::other(&["got it"]),
            (Some(reply), kind) => Response::to_lookup(kind, reply),
        };
        let message = Message::Request(request.kind);
        Self { from: request.peer, to: scene.state.session.peer, message, response, time: None }
    }

    /// Returns the arrows of a query in the order of sending.
    pub(super) fn for_query(scene: &Scene, query: &Query) -> Vec<Self> {
        let state = scene.state;
        let arrow = |to: PeerId, kind: RpcKind, response: Response, time: Option<Duration>| Self {
            from: state.session.peer,
            to,
            message: Message::Request(kind),
            response,
            time,
        };

        let mut arrows = Vec::new();
        let later = state.requests.outbound.newest_first().take_while(|request| request.at >= query.started);
        for request in later.filter(|request| request.query == Some(query.id)) {
            let time = match request.status {
                SentStatus::Responded { response_time, .. } => Some(response_time),
                _ => None,
            };
            arrows.extend(
                describe_sent(scene, query, request).map(|response| arrow(request.peer, request.kind, response, time)),
            );
        }
        arrows.reverse();

        let is_about_value = RecordKind::for_query(query.kind) == RecordKind::Value;
        let kind = if is_about_value { RpcKind::GetValue } else { RpcKind::GetProviders };
        let checked = query.outcome.unconfirmed.iter();
        arrows.extend(checked.map(|peer| arrow(*peer, kind, describe_check(scene, query, peer, kind), None)));
        arrows
    }
}

/// Returns `None` for a request that was not sent because its lookup had ended.
fn describe_sent(scene: &Scene, query: &Query, request: &SentRequest) -> Option<Response> {
    let peer = &request.peer;
    let age = scene.now.since(request.at);
    Some(match (&request.status, request.kind) {
        (SentStatus::Dialing | SentStatus::Waiting { .. }, _) if age > MAX_WAIT => {
            Response::Failed("no result".to_owned())
        }
        (SentStatus::Dialing | SentStatus::Waiting { .. }, _) => Response::Awaited(age),
        (SentStatus::Announced, _) => Response::other(&["was told"]),
        (SentStatus::Failed(failure), _) => Response::failed(failure),
        (SentStatus::NotSent, RpcKind::PutValue | RpcKind::AddProvider) => Response::Failed("not sent".to_owned()),
        (SentStatus::NotSent, _) => return None,
        (SentStatus::Responded { .. }, RpcKind::PutValue) => {
            if query.stored_at.contains(peer) && query.confirmed_stores().all(|confirmed| confirmed != peer) {
                Response::other(&["only acknowledged it", "replied"])
            } else {
                Response::value("stored it")
            }
        }
        (SentStatus::Responded { reply: Some(Reply::Value), .. }, _) => Response::found(query.value_returned_by(peer)),
        (SentStatus::Responded { reply: Some(Reply::Providers(1)), .. }, _) if query.providers.iter().eq([peer]) => {
            Response::other(&["named itself", "named 1"])
        }
        (SentStatus::Responded { reply, peer_count, .. }, kind) => {
            Response::to_lookup(kind, reply.unwrap_or(Reply::Closer(*peer_count)))
        }
    })
}

/// Describes the direct request with which `copies` or a doubtful `put` has checked a peer.
fn describe_check(scene: &Scene, query: &Query, peer: &PeerId, kind: RpcKind) -> Response {
    if query.has_pending_checks() {
        return Response::Awaited(scene.now.since(query.finished.unwrap_or(scene.now)));
    }
    if let Some(copy) = query.copies.iter().flat_map(|copies| &copies.closest).find(|copy| copy.peer == *peer) {
        return match (&copy.failure, &copy.value) {
            (Some(failure), _) => Response::failed(failure),
            (None, Some(value)) => Response::found(Some(value)),
            (None, None) => Response::to_lookup(kind, Reply::Providers(copy.provider_count())),
        };
    }
    match query.store_checks.as_ref().and_then(|checks| checks.get(peer)) {
        Some(StoreCheck::Same) => Response::found(None),
        Some(StoreCheck::Different) => Response::other(&["had another value", "differed"]),
        Some(StoreCheck::Missing) => Response::to_lookup(kind, Reply::Closer(0)),
        Some(StoreCheck::Unknown) | None => Response::Failed("no result".to_owned()),
    }
}
