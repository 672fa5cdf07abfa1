//! The columns by which peers, records, notices and routing table changes can be sorted.

use std::time::Duration;

use strum::VariantArray;

use super::sort::{Sort, SortColumn};
use kadscope_engine::{
    dht::{RoutingChange, Timestamp, short_id},
    state::{DemoNetwork, Notice, Peer, notices::Tone, records::RecordEntry},
};

#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, VariantArray)]
pub enum PeerColumn {
    /// The connection status. Connected peers come first, and peers that others have only mentioned come last.
    #[default]
    Status,
    Name,
    Bucket,
    Ping,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, VariantArray)]
pub enum RecordColumn {
    /// The newest record first.
    #[default]
    Arrival,
    Key,
    Size,
    Expiry,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, VariantArray)]
pub enum NoticeColumn {
    #[default]
    Time,
    /// Problems first, then results, then commands.
    Tone,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, VariantArray)]
pub enum ChangeColumn {
    #[default]
    Time,
    Bucket,
    Peer,
}

impl SortColumn for PeerColumn {
    fn ascends_by_default(self) -> bool {
        self != Self::Bucket
    }
}

impl SortColumn for RecordColumn {
    fn ascends_by_default(self) -> bool {
        matches!(self, Self::Key | Self::Expiry)
    }
}

impl SortColumn for NoticeColumn {
    fn ascends_by_default(self) -> bool {
        false
    }
}

impl SortColumn for ChangeColumn {
    fn ascends_by_default(self) -> bool {
        self != Self::Time
    }
}

/// The sort order that the user has chosen for each list.
#[derive(Clone, Copy, Debug, Default)]
pub struct ListOrders {
    pub peers: Sort<PeerColumn>,
    pub records: Sort<RecordColumn>,
    pub notices: Sort<NoticeColumn>,
    pub changes: Sort<ChangeColumn>,
}

impl ListOrders {
    /// Sorts `peers` by the chosen column. They must be passed in order of status. Peers without a name, bucket or
    /// ping time come last in both directions.
    pub(super) fn sort_peers(self, peers: &mut [&Peer], demo: &DemoNetwork) {
        match self.peers.column {
            PeerColumn::Status => {}
            PeerColumn::Name => peers.sort_by_cached_key(|peer| {
                let name = peer.name.as_deref().map(str::to_lowercase);
                (name.is_none(), name, demo.index_at(&peer.position), name_suffix(peer))
            }),
            PeerColumn::Bucket => peers.sort_by_cached_key(|peer| u16::MAX - peer.cpl),
            PeerColumn::Ping => peers.sort_by_cached_key(|peer| peer.current_rtt().unwrap_or(Duration::MAX)),
        }
        self.peers.reverse_if_needed(peers);
        match self.peers.column {
            PeerColumn::Bucket => peers.sort_by_key(|peer| !peer.is_in_table),
            PeerColumn::Ping => peers.sort_by_key(|peer| peer.current_rtt().is_none()),
            PeerColumn::Name => peers.sort_by_key(|peer| peer.name.is_none()),
            PeerColumn::Status => {}
        }
    }

    /// Sorts `records`, which must be passed newest first.
    pub(super) fn sort_records<Id>(self, records: &mut [(Id, &RecordEntry)]) {
        match self.records.column {
            RecordColumn::Arrival => {}
            RecordColumn::Key => records.sort_by(|(_, a), (_, b)| a.identity.key.bytes().cmp(b.identity.key.bytes())),
            RecordColumn::Size => records.sort_by_key(|(_, record)| usize::MAX - record.size),
            RecordColumn::Expiry => records.sort_by_key(|(_, record)| record.expires_at.unwrap_or(Timestamp(u64::MAX))),
        }
        self.records.reverse_if_needed(records);
    }

    /// Sorts `notices`, which must be passed newest first.
    pub(in crate::ui) fn sort_notices(self, notices: &mut [&Notice]) {
        if self.notices.column == NoticeColumn::Tone {
            notices.sort_by_key(|notice| match notice.kind.tone() {
                Tone::Problem => 0,
                Tone::Success => 1,
                Tone::Input => 2,
            });
        }
        self.notices.reverse_if_needed(notices);
    }

    pub fn has_changes_by_time(self) -> bool {
        self.changes.column == ChangeColumn::Time
    }

    /// Sorts routing table changes, which must be passed newest first.
    pub fn sort_changes(self, changes: &mut [&(Timestamp, RoutingChange)], demo: &DemoNetwork) {
        match self.changes.column {
            ChangeColumn::Time => {}
            ChangeColumn::Bucket => changes.sort_by_key(|(_, change)| change.cpl),
            ChangeColumn::Peer => {
                changes.sort_by_cached_key(|(_, change)| (demo.index_of(&change.peer), short_id(&change.peer)));
            }
        }
        self.changes.reverse_if_needed(changes);
    }
}

/// Returns the end of a peer's ID, which is its name outside of a demo network.
fn name_suffix(peer: &Peer) -> &str {
    &peer.base58_id[peer.base58_id.len().saturating_sub(kadscope_engine::dht::TAIL)..]
}
