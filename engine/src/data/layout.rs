//! The names of the files in a data directory, and the network that each of them belongs to.

use std::{
    cmp::Reverse,
    fs, io,
    path::{Path, PathBuf},
};

use data_encoding::HEXLOWER;
use sha2::{Digest as _, Sha256};

use super::cache::saved_at;

pub(super) const IDENTITY_FILE: &str = "identity";
pub(super) const LOCK_FILE: &str = "lock";
/// The journal of the first network. Its header says which one that is.
pub(super) const JOURNAL_FILE: &str = "records.jsonl";
const HASH_BYTES: usize = 6;

/// The files whose names have the form `PREFIX-HASH.jsonl`.
#[derive(Clone, Copy, PartialEq, Eq, Debug, strum::Display, strum::EnumString)]
#[strum(serialize_all = "kebab-case")]
pub(super) enum Prefix {
    Records,
    Held,
    Received,
    ReceivedOld,
    Dropped,
    Peers,
    /// Each `--peer` that has responded, after a header whose time shows when a run last began to save with this hash.
    Used,
    /// The local network that the directory belongs to.
    Home,
    /// The addresses in `--peer` and `--bootstrap` of the last start that had any, whether or not they responded.
    Named,
}

impl Prefix {
    /// The files that exist only while they have records of other peers.
    pub(super) const WITH_VALUES: [Self; 3] = [Self::Held, Self::Received, Self::ReceivedOld];
    const CACHES: [Self; 5] = [Self::Held, Self::Received, Self::ReceivedOld, Self::Dropped, Self::Peers];

    pub(super) fn file_name(self, hash: &str) -> String {
        format!("{self}-{hash}.jsonl")
    }

    pub(super) fn path(self, dir: &Path, hash: &str) -> PathBuf {
        dir.join(self.file_name(hash))
    }

    /// Splits the name of a file, or of its temporary replacement, into its prefix and its hash.
    pub(super) fn parse(name: &str) -> Option<(Self, &str)> {
        let stem = name.strip_suffix(".jsonl").or_else(|| name.strip_suffix(".next"))?;
        let (prefix, hash) = stem.rsplit_once('-')?;
        let is_hash = HEXLOWER.decode(hash.as_bytes()).is_ok_and(|bytes| bytes.len() == HASH_BYTES);
        if is_hash { Some((prefix.parse().ok()?, hash)) } else { None }
    }
}

/// How a node finds its peers. The same settings lead to different peers with and without mDNS.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Discovery {
    Mdns,
    Named,
}

/// The network that a node belongs to.
#[derive(Clone, Debug)]
pub struct Network {
    hash: String,
    has_swarm_key: bool,
    pub is_public: bool,
}

impl Network {
    /// `name` is the argument of `--network`.
    pub fn new(name: Option<&str>, protocol: &str, swarm_key_fingerprint: Option<&str>) -> Self {
        let settings = serde_json::json!([name, protocol, swarm_key_fingerprint]);
        Self { hash: hash(&settings.to_string()), has_swarm_key: swarm_key_fingerprint.is_some(), is_public: false }
    }

    pub(super) fn hash(&self) -> &str {
        &self.hash
    }

    /// Returns the hash in the names of the files with peers and their records.
    pub(super) fn cache_hash(&self, discovery: Discovery) -> String {
        match discovery {
            // Only members can connect, however they are found.
            _ if self.has_swarm_key => self.hash.clone(),
            Discovery::Mdns => hash(&format!("{} mdns", self.hash)),
            Discovery::Named => hash(&format!("{} named", self.hash)),
        }
    }

    /// Returns the hash that the files with values have during `--move-data`.
    pub(super) fn moving_hash(&self) -> String {
        hash(&format!("{} moving", self.hash))
    }

    /// Returns every hash that a file of this network can have.
    pub(super) fn hashes(&self) -> [String; 4] {
        [self.cache_hash(Discovery::Mdns), self.cache_hash(Discovery::Named), self.hash.clone(), self.moving_hash()]
    }

    pub(super) fn discovery_of(&self, hash: &str) -> Option<Discovery> {
        [Discovery::Mdns, Discovery::Named].into_iter().find(|discovery| self.cache_hash(*discovery) == hash)
    }

    /// Returns the kinds of run that have saved a peer or value of this network in `dir`, starting with the last.
    pub(super) fn saved_discoveries(&self, dir: &Path) -> Vec<Discovery> {
        let files = caches_newest_first(dir).into_iter().filter(|(prefix, _)| *prefix != Prefix::Dropped);
        let mut discoveries = Vec::new();
        for discovery in files.filter_map(|(_, hash)| self.discovery_of(&hash)) {
            if !discoveries.contains(&discovery) {
                discoveries.push(discovery);
            }
        }
        discoveries
    }

    /// Gives `cache_hash` to the caches of no kind: those of a move, and those of older releases.
    pub(super) fn adopt_caches(&self, dir: &Path, cache_hash: &str) -> io::Result<()> {
        rename_caches(dir, &self.moving_hash(), cache_hash)?;
        rename_caches(dir, &self.hash, cache_hash)
    }
}

/// Changes the hash in the names of the caches, except where the new name is taken.
pub(super) fn rename_caches(dir: &Path, from: &str, to: &str) -> io::Result<()> {
    for prefix in Prefix::CACHES {
        let [old, new] = [from, to].map(|hash| prefix.path(dir, hash));
        if old.exists() && !new.exists() {
            fs::rename(old, new)?;
        }
    }
    Ok(())
}

fn hash(text: &str) -> String {
    HEXLOWER.encode(&Sha256::digest(text)[..HASH_BYTES])
}

pub(super) fn file_names(dir: &Path) -> impl Iterator<Item = String> {
    fs::read_dir(dir).into_iter().flatten().filter_map(|entry| entry.ok()?.file_name().into_string().ok())
}

/// Returns the files that end in `.jsonl` and have a hash, with their prefix and that hash.
fn hashed_files(dir: &Path) -> impl Iterator<Item = (Prefix, String)> {
    file_names(dir).filter_map(|name| {
        let (prefix, hash) = Prefix::parse(&name)?;
        (name == prefix.file_name(hash)).then(|| (prefix, hash.to_owned()))
    })
}

/// Returns the paths of all journals.
pub(super) fn journals(dir: &Path) -> impl Iterator<Item = PathBuf> {
    let names = hashed_files(dir).filter(|(prefix, _)| *prefix == Prefix::Records);
    let names = names.map(|(prefix, hash)| prefix.file_name(&hash)).chain([JOURNAL_FILE.to_owned()]);
    names.map(|name| dir.join(name)).filter(|path| path.is_file())
}

/// Returns the prefix and hash of each file with peers or their records.
pub(super) fn caches_newest_first(dir: &Path) -> Vec<(Prefix, String)> {
    let is_cache = |prefix: &Prefix| !matches!(prefix, Prefix::Records | Prefix::Home | Prefix::Named);
    let mut files: Vec<_> = hashed_files(dir).filter(|(prefix, _)| is_cache(prefix)).collect();
    files.sort_by_cached_key(|(prefix, hash)| Reverse(saved_at(&prefix.path(dir, hash))));
    files
}

/// Returns the old and new names that would move the newest held records of another network to `cache_hash`.
pub(super) fn held_renames(dir: &Path, network: &Network, cache_hash: &str) -> Vec<(String, String)> {
    let mut files = caches_newest_first(dir);
    files.retain(|(_, hash)| !network.hashes().contains(hash));
    let Some((_, source)) = files.iter().find(|(prefix, _)| Prefix::WITH_VALUES.contains(prefix)) else {
        return Vec::new();
    };
    // The peers are left out, because they would merge the two networks.
    let moved = files.iter().filter(|(prefix, hash)| hash == source && !matches!(prefix, Prefix::Peers | Prefix::Used));
    moved.map(|(prefix, hash)| (prefix.file_name(hash), prefix.file_name(cache_hash))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The data directories of users depend on these.
    #[test]
    fn hashes_are_stable() {
        let network = Network::new(None, "/ipfs/kad/1.0.0", None);
        assert_eq!(network.hash(), "0132857e2d09");
        assert_eq!(network.cache_hash(Discovery::Mdns), "29cb24713fc5");
        assert_eq!(network.cache_hash(Discovery::Named), "44dc41bd0251");
    }
}
