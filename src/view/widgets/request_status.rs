//! The direction, key and result of a request, as every list of requests shows them.

use std::time::Duration;

use ratatui::text::{Line, Span};

use super::{
    columns::{Column, Columns, KeyText},
    names::{self, Label},
    text,
};
use crate::{ui::lists::requests::ListedRequest, view::Scene};
use kadscope_engine::{
    dht::{Key, PeerId, Reply, RpcKind, TAIL, name},
    format::pluralize,
    state::requests::{ReceivedRequest, SentRequest, SentStatus},
};

/// A request that is still open after this time will get no result, because its query has ended.
const MAX_WAIT: Duration = Duration::from_secs(60);

/// Whether a list of requests has a column for the peer that sent or received each request.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum PeerNames {
    Shown,
    Hidden,
}

const PEER_PREFIX: &str = "peer ";

/// Returns the columns of a list of requests.
pub(crate) fn columns<'a>(scene: &'a Scene<'a>, peer_names: PeerNames) -> Columns<'a, ListedRequest<'a>> {
    let theme = scene.theme;
    let max_peer_width = TAIL + 1 + names::claims_width(scene);
    Columns::<ListedRequest>::new()
        .with(Column::text("when").width(11), move |request, _| {
            Line::styled(text::format_ago(request.at(), scene.now), theme.quiet)
        })
        .with(Column::text("direction").title("").width(1), move |request, _| match request {
            ListedRequest::In(_) => Line::styled("←", theme.accent),
            ListedRequest::Out(_) => Line::styled("→", theme.good),
        })
        .with(
            Column::text("peer").width(TAIL).up_to(max_peer_width).only_if(peer_names == PeerNames::Shown),
            |request, width| Label::short(scene, request.peer()).fit(width),
        )
        .with(Column::text("type").width(13).up_to(14), |request, _| request.kind().word())
        .with(Column::text("key").width(PEER_PREFIX.len() + TAIL).up_to(24), |request, width| {
            request.key(scene.state).map(|key| KeyText(format_key(scene, key, width)))
        })
        .with(Column::text("result").width(13).fill(), |request, width| {
            super::line::truncate(result(scene, *request).into(), width)
        })
        .with(Column::number("response"), move |request, _| match request {
            ListedRequest::Out(SentRequest { status: SentStatus::Responded { response_time, .. }, .. }) => {
                Some(Line::styled(text::format_short_duration(*response_time), theme.quiet))
            }
            _ => None,
        })
        .hide_first(&["response", "when", "key", "result", "type"])
}

/// Formats the key of a request. A key that is the ID of a known peer is shown by name, as in `peer n7`.
pub(crate) fn format_key(scene: &Scene, key: &Key, width: usize) -> String {
    let is_known = |peer: &PeerId| {
        *peer == scene.state.session.peer
            || scene.state.peers.get(peer).is_some()
            || scene.demo.index_of(peer).is_some()
    };
    match name::possible_peer_id(key).filter(is_known) {
        Some(peer) => PEER_PREFIX.to_owned() + &Label::short(scene, &peer).fit(width.saturating_sub(PEER_PREFIX.len())),
        None => scene.state.key_label(key),
    }
}

fn result(scene: &Scene, request: ListedRequest) -> Span<'static> {
    let theme = scene.theme;
    let request = match request {
        ListedRequest::In(request) if returns_own_value(scene, request) => {
            return Span::styled("kept yours", theme.quiet);
        }
        ListedRequest::In(request) => return request.reply.map(|reply| reply_span(scene, reply)).unwrap_or_default(),
        ListedRequest::Out(request) => request,
    };

    match &request.status {
        SentStatus::Dialing | SentStatus::Waiting { .. } if scene.now.since(request.at) > MAX_WAIT => {
            Span::styled("no result", theme.quiet)
        }
        SentStatus::Dialing => Span::styled("connecting", theme.active),
        SentStatus::Waiting { .. } => Span::styled("waiting", theme.active),
        SentStatus::Announced => Span::styled("announced", theme.mark),
        SentStatus::Responded { .. } if request.kind == RpcKind::PutValue => Span::styled("acknowledged", theme.mark),
        SentStatus::Responded { reply, peer_count, .. } => {
            reply_span(scene, reply.unwrap_or(Reply::Closer(*peer_count)))
        }
        SentStatus::Failed(failure) => Span::styled(format!("× {}", text::escape(&failure.to_string())), theme.bad),
        SentStatus::NotSent if matches!(request.kind, RpcKind::PutValue | RpcKind::AddProvider) => {
            Span::styled("× not sent", theme.bad)
        }
        SentStatus::NotSent => Span::styled("not sent: lookup ended", theme.quiet),
    }
}

/// Returns whether `request` asked this node to store a value that it had published itself. libp2p-kad acknowledges
/// such a request, but keeps its own copy.
pub(crate) fn returns_own_value(scene: &Scene, request: &ReceivedRequest) -> bool {
    let record = request.key.as_ref().and_then(|key| scene.state.records.find_value(key));
    request.kind == RpcKind::PutValue
        && request.reply == Some(Reply::Ignored)
        && record.is_some_and(|record| record.publisher == Some(scene.state.session.peer))
}

fn reply_span(scene: &Scene, reply: Reply) -> Span<'static> {
    let theme = scene.theme;
    match reply {
        Reply::Value => Span::styled("value", theme.mark),
        Reply::Providers(count) => Span::styled(pluralize(count, "provider"), theme.mark),
        Reply::Closer(0) => Span::raw("no referrals"),
        Reply::Closer(count) => Span::raw(pluralize(count, "referral")),
        Reply::Stored => Span::styled("stored", theme.mark),
        Reply::Refused => Span::styled("refused", theme.bad),
        Reply::Ignored => Span::styled("ignored", theme.quiet),
        Reply::Passed => Span::raw("passed to program"),
    }
}
