//! The direction, key and result of a request, as every list of requests shows them.

use ratatui::{
    style::Style,
    text::{Line, Span},
};

use super::{
    columns::{Column, Columns, KeyText},
    names::{self, Label, NameFirst},
    text,
};
use crate::{
    ui::lists::requests::{ListedRequest, ResultKind},
    view::Scene,
};
use kadscope_engine::{
    dht::{Key, PeerId, TAIL, name},
    state::requests::{SentRequest, SentStatus},
};

/// Where a list of requests is shown.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Listing {
    Pane,
    /// The left column, in which keys and results are rather cut than left out.
    Preview,
    /// The page of one peer, which needs no column for it.
    Peer,
}

const PEER_PREFIX: &str = "peer ";

/// Returns the columns of a list of requests.
pub(crate) fn columns<'a>(scene: &'a Scene<'a>, listing: Listing) -> Columns<'a, ListedRequest<'a>> {
    let theme = scene.theme;
    let claims_width = names::claims_width(scene);
    let (max_peer_width, key_width, result_width, max_result_width) = match listing {
        Listing::Preview => (claims_width.max(TAIL + 1), TAIL, 11, 13),
        Listing::Pane | Listing::Peer => (claims_width + TAIL + 1, PEER_PREFIX.len() + TAIL, 13, usize::MAX),
    };
    let has_times = listing != Listing::Preview;
    Columns::<ListedRequest>::new()
        .with(Column::text("when").expendability(4).width(11).only_if(has_times), move |request, _| {
            Line::styled(text::format_ago(request.at(), scene.now), theme.quiet)
        })
        .with(Column::text("direction").title("").width(1), move |request, _| match request {
            ListedRequest::In(_) => Line::styled("←", theme.accent),
            ListedRequest::Out(_) => Line::styled("→", theme.good),
        })
        .with(
            Column::text("peer").width(TAIL).up_to(max_peer_width).only_if(listing != Listing::Peer),
            |request, width| NameFirst::new(scene, request.peer(), Label::short(scene, request.peer())).fit(width),
        )
        .with(Column::text("type").expendability(1).width(13).up_to(14), |request, _| request.kind().word())
        .with(Column::text("key").expendability(3).width(key_width).up_to(24), |request, width| {
            request.key(scene.state).map(|key| KeyText(format_key(scene, key, width)))
        })
        .with(Column::text("result").expendability(2).width(result_width).up_to(max_result_width), |request, width| {
            super::line::truncate(result(scene, *request).into(), width)
        })
        .with(Column::number("response").expendability(5).only_if(has_times), move |request, _| match request {
            ListedRequest::Out(SentRequest { progress, .. })
                if matches!(progress.status, SentStatus::Responded { .. }) =>
            {
                Some(Line::styled(text::format_short_duration(progress.time()?), theme.quiet))
            }
            _ => None,
        })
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
    let (result, kind) = request.result(scene.state, scene.now);
    let style = match kind {
        ResultKind::Open => theme.active,
        ResultKind::Record => theme.mark,
        ResultKind::Plain => Style::new(),
        ResultKind::Void => theme.quiet,
        ResultKind::Failed => theme.bad,
    };
    Span::styled(text::escape(&result).into_owned(), style)
}
