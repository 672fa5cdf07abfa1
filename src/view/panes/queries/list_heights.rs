//! Decides how many lines the lists of queries and of incoming requests take from the lookup below them.

use ratatui::layout::Rect;

use super::{incoming, is_browsed, is_narrated, rows};
use crate::view::{Scene, diagrams::lookup, widgets::canvas::to_u16};
use kadscope_engine::state::Query;

/// The list of queries usually gets an eighth of the pane.
const USUAL_HEIGHT_DIVISOR: u16 = 8;
/// It grows to a third while the user browses it, or while many queries are running.
const MIN_HEIGHT_DIVISOR: u16 = 3;
const USUAL_INCOMING_HEIGHT: u16 = 3;
/// In an area with fewer lines, the incoming requests give up one of theirs to the lookup.
const MIN_HEIGHT_FOR_USUAL_INCOMING: u16 = 20;
const DIVIDER_HEIGHT: u16 = 1;
const HEADLINE_HEIGHT: u16 = 1;

pub(super) struct ListHeights {
    pub(super) queries: u16,
    pub(super) incoming: u16,
    pub(super) hidden_incoming: u16,
    pub(super) has_room_for_divider: bool,
}

impl ListHeights {
    pub(super) fn new(scene: &Scene, area: Rect, followed: Option<&Query>, puts_peers_first: bool) -> Self {
        let query_count = to_u16(rows::count(scene));
        let mut heights = Self {
            queries: query_limit(scene, area, followed).min(query_count),
            incoming: 0,
            hidden_incoming: incoming::count(scene, area),
            has_room_for_divider: true,
        };
        let Some(query) = followed else {
            heights.show_incoming(USUAL_INCOMING_HEIGHT);
            return heights;
        };

        let peer_count = query.lookup().map_or(0, |lookup| lookup.peers.len());
        let mut incoming_limit = heights.incoming_limit(scene, area, peer_count);
        if puts_peers_first && let Some(lookup) = query.lookup() {
            let needed = lookup::essential_height(scene, query, lookup).saturating_add(HEADLINE_HEIGHT);
            heights.has_room_for_divider = area.height.saturating_sub(heights.queries) > needed;
            incoming_limit = incoming_limit.min(heights.spare(area, needed));
        }
        heights.show_incoming(incoming_limit);
        if !is_narrated(scene) {
            heights.share(heights.spare(area, lookup::full_height(peer_count)), query_count);
        }
        heights
    }

    /// Returns the lines of both lists and the divider.
    pub(super) fn total(&self) -> u16 {
        self.queries + self.incoming + DIVIDER_HEIGHT
    }

    /// Returns the maximum number of lines that the incoming requests may take from the lookup. In a small network, the
    /// list shrinks to as little as one line, so that the lookup can show all of its peers.
    fn incoming_limit(&self, scene: &Scene, area: Rect, peer_count: usize) -> u16 {
        let usual = USUAL_INCOMING_HEIGHT - u16::from(area.height < MIN_HEIGHT_FOR_USUAL_INCOMING);
        if scene.small_network_size().is_some() {
            self.spare(area, lookup::least_height(peer_count)).clamp(1, usual)
        } else {
            usual
        }
    }

    /// Returns the lines of `area` that are left after both lists, the divider, and a lookup of `lookup_height` lines.
    fn spare(&self, area: Rect, lookup_height: u16) -> u16 {
        area.height.saturating_sub(self.total()).saturating_sub(lookup_height)
    }

    /// Splits `spare` lines evenly between the two lists. If one list cannot fill its half, the other gets the rest.
    fn share(&mut self, spare: u16, query_count: u16) {
        let more_queries = (query_count - self.queries).min(spare - self.hidden_incoming.min(spare / 2));
        self.queries += more_queries;
        self.show_incoming(spare - more_queries);
    }

    fn show_incoming(&mut self, limit: u16) {
        let count = self.hidden_incoming.min(limit);
        self.incoming += count;
        self.hidden_incoming -= count;
    }
}

/// Counts the queries that should always be listed: those that are running, and a finished one whose lookup is drawn.
fn essential_queries(scene: &Scene, followed: Option<&Query>) -> u16 {
    to_u16(scene.state.queries.running_count() + usize::from(followed.is_some_and(|query| query.finished.is_some())))
}

/// Returns the lines that the list of queries may take from a diagram.
pub(super) fn query_limit(scene: &Scene, area: Rect, followed: Option<&Query>) -> u16 {
    let most = area.height / MIN_HEIGHT_DIVISOR;
    let height = if is_narrated(scene) {
        1
    } else if is_browsed(scene) {
        most
    } else {
        (area.height / USUAL_HEIGHT_DIVISOR).max(essential_queries(scene, followed).min(most))
    };
    height.max(1)
}
