//! Copies the selection, or the subject of the top page.

use libp2p::multiaddr::Protocol;

use crate::ui::{Page, Row, Ui, action::Effect, lists::rows::record_key, status_message::StatusMessage};
use kadscope_engine::{
    command::{Listing, format_key},
    dht::{Key, Multiaddr, PeerId, Way, hex, is_reachable_from_outside, strip_peer_id},
    format::format_session_time,
    state::{DemoNetwork, Notice, Query, State},
    time_of_day,
};

/// Something that can be copied.
enum Subject<'a> {
    Peer(PeerId),
    OwnAddress,
    Notice(&'a Notice),
    RecordKey(&'a Key),
    /// The peer or key that a query looks for.
    QueryTarget(&'a Query),
    /// The value that a query found.
    QueryResult(&'a Query),
}

impl Ui {
    /// Returns whether there is anything to copy.
    pub fn can_copy(&self, state: &State, demo: &DemoNetwork) -> bool {
        let selected = self.selected_row(self.navigation.pane).filter(|_| self.has_row_to_open(state, demo));
        self.subject(selected, state, demo).is_some()
    }

    /// Copies the selected row, or the subject of the top page, to the clipboard.
    ///
    /// `previous_peer` is the peer whose ID the previous key press copied. Copying that peer again copies its address.
    pub(in crate::ui) fn copy_selection(
        &mut self,
        previous_peer: Option<PeerId>,
        state: &State,
        demo: &DemoNetwork,
    ) -> Option<Effect> {
        let selected = self.valid_pane_selection(state, demo);
        let Some(subject) = self.subject(selected, state, demo) else {
            return self.show_error(match (self.top_page(), selected) {
                (None, Some(Row::Bucket(_))) => "a bucket is selected; open it and select a peer first",
                (None, _) if self.focus().is_at_prompt() => {
                    "nothing selected: press F2 to copy a peer's ID, or F5 to copy a result"
                }
                (None | Some(Page::Mdns | Page::RoutingTable(_) | Page::Census), _) => {
                    "nothing selected: press ↓ to select a row"
                }
                (Some(_), _) => "nothing to copy here",
            });
        };

        let (description, text) = match subject {
            Subject::Peer(peer) | Subject::QueryTarget(&Query { target_peer: Some(peer), .. }) => {
                return self.copy_peer(peer, previous_peer == Some(peer), state, demo);
            }
            Subject::OwnAddress => return Some(self.copy_own_address(previous_peer.is_some(), state)),
            Subject::Notice(notice) => ("notice".to_owned(), notice_text(notice, state, demo)),
            Subject::RecordKey(key) => ("record's key".to_owned(), format_key(key, state.chosen_ids())),
            Subject::QueryTarget(query) => (format!("key of query {}", query.id), query.key.to_string()),
            Subject::QueryResult(query) => {
                let (value, _) = query.best_value()?;
                let text = std::str::from_utf8(value).map_or_else(|_| hex(value), str::to_owned);
                (format!("value found by query {}", query.id), text)
            }
        };
        Some(self.copy(text, &description, ""))
    }

    fn copy_peer(&mut self, peer: PeerId, wants_address: bool, state: &State, demo: &DemoNetwork) -> Option<Effect> {
        let name = if peer == state.session.peer {
            "this node".to_owned()
        } else {
            format!("peer {}", demo.short_name(&peer))
        };
        match (wants_address, full_address(peer, state)) {
            (true, Some(address)) => Some(self.copy(address.to_string(), &format!("address of {name}"), "")),
            (true, None) => self.show_error(format!("no address of {name} is known")),
            (false, address) => {
                self.status.copied_peer = Some(peer);
                let hint = if address.is_some() { "; press = again for its address" } else { "" };
                Some(self.copy(peer.to_base58(), &format!("ID of {name}"), hint))
            }
        }
    }

    /// Copies this node's address, or its ID if the previous key press has copied the address or there is none.
    fn copy_own_address(&mut self, is_repeated: bool, state: &State) -> Effect {
        let peer = state.session.peer;
        let Some(address) = full_address(peer, state).filter(|_| !is_repeated) else {
            return self.copy(peer.to_base58(), "ID of this node", "");
        };
        self.status.copied_peer = Some(peer);
        self.copy(address.to_string(), "address of this node", "; press = again for its ID")
    }

    /// Returns the effect that copies `text`, and shows a status message. A terminal never confirms a copy, so the
    /// message claims success only after a clipboard program has accepted the text (see `confirm_copy`).
    fn copy(&mut self, text: String, description: &str, hint: &str) -> Effect {
        self.status.message = Some(StatusMessage {
            text_when_copied: Some(format!("copied the {description}{hint}")),
            ..StatusMessage::error(format!("asked the terminal to copy the {description}{hint}"))
        });
        Effect::Copy(text)
    }

    /// Replaces the message about the last copy with one that reports success.
    pub(in crate::ui) fn confirm_copy(&mut self) {
        if let Some(text) = self.status.message.as_mut().and_then(|message| message.text_when_copied.take()) {
            self.status.message = Some(StatusMessage::success(text));
        }
    }

    /// Returns what would be copied, given the pane's selected row.
    fn subject<'a>(&'a self, selected: Option<Row>, state: &'a State, demo: &DemoNetwork) -> Option<Subject<'a>> {
        let Some(page) = self.top_page() else { return row_subject(selected?, state) };
        match (page, self.valid_page_selection(state, demo)) {
            (Page::Peer(peer) | Page::Records(peer), _) => return Some(Subject::Peer(*peer)),
            (Page::Report { listing: Listing::Id, .. }, _) => return Some(Subject::OwnAddress),
            (&Page::Notice(number), _) | (_, Some(Row::Notice(number))) => {
                return state.notices.get(number).map(Subject::Notice);
            }
            (Page::Notices, _) => return Some(Subject::Peer(state.session.peer)),
            (_, Some(Row::Peer(peer))) => return Some(Subject::Peer(peer)),
            _ => {}
        }
        match page {
            Page::Query(id) => state.queries.get(*id).map(|query| {
                if query.values.is_empty() { Subject::QueryTarget(query) } else { Subject::QueryResult(query) }
            }),
            Page::Record(id) => record_key(*id, state).map(Subject::RecordKey),
            Page::Copies { key, .. } => Some(Subject::RecordKey(key)),
            _ => None,
        }
    }
}

/// Returns the text of a notice. A time in it is given by the clock, if that is known.
fn notice_text(notice: &Notice, state: &State, demo: &DemoNetwork) -> String {
    let format_time = |at| state.wall_clock_at(at).map_or_else(|| format_session_time(at), time_of_day::format_time);
    demo.render(&notice.kind.message().with_time(|at| format!("at {}", format_time(at))))
}

fn row_subject(row: Row, state: &State) -> Option<Subject<'_>> {
    match row {
        Row::Peer(peer) => Some(Subject::Peer(peer)),
        Row::Query(id) => state.queries.get(id).map(Subject::QueryTarget),
        Row::Record(id) => record_key(id, state).map(Subject::RecordKey),
        Row::Request(number) => state.requests.get(number).map(|request| Subject::Peer(request.peer)),
        Row::SentRequest(number) => state.requests.outbound.get(number).map(|request| Subject::Peer(request.peer)),
        Row::Bucket(_)
        | Row::Notice(_)
        | Row::SwitchTo(_)
        | Row::Ping(_)
        | Row::ReadTable(_)
        | Row::OwnNode(_)
        | Row::OwnQuery(..) => None,
    }
}

/// Picks the address to copy. Addresses that kadscope can dial are preferred, and among those, addresses that are
/// reachable from other machines.
fn best_address<'a>(addresses: impl Iterator<Item = &'a Multiaddr>) -> Option<&'a Multiaddr> {
    addresses.min_by_key(|address| (Way::from_address(address) != Way::Spoken, !is_reachable_from_outside(address)))
}

/// Returns the most promising address of a peer or of this node, followed by the peer ID.
fn full_address(peer: PeerId, state: &State) -> Option<Multiaddr> {
    let address = if peer == state.session.peer {
        best_address(state.address_to_share().into_iter().chain(&state.listen_addresses))
    } else if let Some(known) = state.peers.get(&peer).filter(|known| !known.addresses.is_empty()) {
        best_address(known.addresses.iter())
    } else {
        state.crawls.latest.as_ref()?.get(&peer)?.address.as_ref()
    };
    Some(strip_peer_id(address?.clone()).with(Protocol::P2p(peer)))
}
