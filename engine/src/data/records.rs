//! This node's own records, and the entries of the journal that change them.

use std::{collections::BTreeMap, io, iter, time::SystemTime};

use serde::{Deserialize, Serialize};

use super::replaced::ReplacedValues;
use crate::{
    dht::{Digest, Key, PeerId, Version, field},
    event::RecordKind,
};

/// The version of the journal format. Future versions must start with the same header line, with a higher number.
pub(super) const FORMAT_VERSION: u32 = 1;

/// One line of the journal.
#[derive(Serialize, Deserialize)]
#[serde(tag = "event", rename_all = "snake_case")]
pub(super) enum JournalEntry {
    /// The first line of every journal.
    #[serde(rename = "data")]
    Header {
        version: u32,
        /// A hash of the network that the records belong to. Older journals do not have this field.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        network: Option<String>,
    },
    Put {
        key: Key,
        #[serde(with = "field")]
        value: Vec<u8>,
        /// Older journals do not have this field.
        #[serde(default)]
        version: Version,
        /// The earlier values whose entries were dropped when the journal was compacted.
        #[serde(default, skip_serializing_if = "ReplacedValues::is_empty")]
        replaces: ReplacedValues,
        /// Whether a newer value is known to have been put.
        #[serde(default, skip_serializing_if = "field::is_default")]
        outdated: bool,
    },
    Remove {
        key: Key,
    },
    Provide {
        key: Key,
    },
    Unprovide {
        key: Key,
    },
    /// The value was stored at another peer.
    Published {
        key: Key,
        #[serde(flatten)]
        publication: Publication,
    },
    /// The provider record was sent to another peer.
    Announced {
        key: Key,
        #[serde(flatten)]
        publication: Publication,
    },
}

impl JournalEntry {
    pub(super) fn for_publication(kind: RecordKind, key: Key, publication: Publication) -> Self {
        match kind {
            RecordKind::Value => Self::Published { key, publication },
            RecordKind::Provider => Self::Announced { key, publication },
        }
    }

    /// Encodes the entry as a line, including its newline.
    pub(super) fn encode(&self) -> io::Result<Vec<u8>> {
        let mut line = serde_json::to_vec(self)?;
        line.push(b'\n');
        Ok(line)
    }
}

/// When and by whom a record was last sent to other peers.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(super) struct Publication {
    #[serde(rename = "at")]
    pub(super) unix_seconds: u64,
    /// The peer ID of the node at that time. It can change between runs because of `--identity`.
    #[serde(rename = "by", with = "field")]
    pub(super) publisher: PeerId,
    /// When the copies of a value expire. Older journals do not have this field.
    #[serde(default, with = "field", skip_serializing_if = "Option::is_none")]
    pub(super) expires: Option<SystemTime>,
}

#[derive(Default, Debug)]
pub(super) struct SavedRecord {
    /// The value, which is empty for a provider record.
    pub(super) value: Vec<u8>,
    pub(super) version: Version,
    pub(super) publication: Option<Publication>,
    pub(super) replaced: ReplacedValues,
    pub(super) is_outdated: bool,
}

/// This node's own records, which are the result of applying all entries of the journal.
#[derive(Default, Debug)]
pub(super) struct SavedRecords {
    pub(super) by_key: BTreeMap<(RecordKind, Key), SavedRecord>,
}

impl SavedRecords {
    pub(super) fn get(&self, kind: RecordKind, key: &Key) -> Option<&SavedRecord> {
        self.by_key.get(&(kind, key.clone()))
    }

    pub(super) fn apply(&mut self, entry: JournalEntry) {
        match entry {
            JournalEntry::Header { .. } => {}
            JournalEntry::Put { key, value, version, replaces, outdated } => {
                let name = (RecordKind::Value, key);
                let mut record =
                    SavedRecord { value, version, publication: None, replaced: replaces, is_outdated: outdated };
                if let Some(old) = self.by_key.remove(&name) {
                    record.replaced = old.replaced;
                    if old.value == record.value {
                        record.publication = old.publication;
                    } else {
                        record.replaced.insert(Digest::new(&old.value));
                    }
                }
                self.by_key.insert(name, record);
            }
            JournalEntry::Provide { key } => {
                self.by_key.insert((RecordKind::Provider, key), SavedRecord::default());
            }
            JournalEntry::Remove { key } => {
                self.by_key.remove(&(RecordKind::Value, key));
            }
            JournalEntry::Unprovide { key } => {
                self.by_key.remove(&(RecordKind::Provider, key));
            }
            JournalEntry::Published { key, publication } => self.set_publication(RecordKind::Value, key, publication),
            JournalEntry::Announced { key, publication } => {
                self.set_publication(RecordKind::Provider, key, publication);
            }
        }
    }

    fn set_publication(&mut self, kind: RecordKind, key: Key, publication: Publication) {
        if let Some(record) = self.by_key.get_mut(&(kind, key)) {
            record.publication = Some(publication);
        }
    }

    /// Dates the values of an older journal by their publication, or else by the last change to the file.
    pub(super) fn add_missing_versions(&mut self, modified: SystemTime) {
        let latest = Version::from_time(modified);
        for record in self.by_key.values_mut().filter(|record| !record.version.is_known()) {
            // The time of a publication was rounded down.
            let published = record.publication.map(|at| at.unix_seconds.saturating_add(1).saturating_mul(1_000));
            record.version = published.map_or(latest, |millis| latest.min(Version(millis)));
        }
    }

    /// Returns the entries of the shortest journal that reproduces these records.
    pub(super) fn to_entries(&self, network: &str) -> impl Iterator<Item = JournalEntry> {
        let entries = self.by_key.iter().flat_map(|((kind, key), record)| {
            let creation = match kind {
                RecordKind::Value => JournalEntry::Put {
                    key: key.clone(),
                    value: record.value.clone(),
                    version: record.version,
                    replaces: record.replaced.clone(),
                    outdated: record.is_outdated,
                },
                RecordKind::Provider => JournalEntry::Provide { key: key.clone() },
            };
            let publication =
                record.publication.map(|publication| JournalEntry::for_publication(*kind, key.clone(), publication));
            iter::once(creation).chain(publication)
        });
        iter::once(JournalEntry::Header { version: FORMAT_VERSION, network: Some(network.to_owned()) }).chain(entries)
    }
}
