//! Keeps a data directory in the network that it has joined: a start has all of its values, or it is refused.

use std::{
    collections::HashSet,
    fmt,
    fs::{self, DirBuilder},
    io,
    net::ToSocketAddrs as _,
    path::{Path, PathBuf},
};

use libp2p::multiaddr::Protocol;
use serde::Serialize;

use super::{
    Error,
    cache::{self, CacheFile, SavedPeer},
    disk::{self, display_path, remove_if_present},
    journal,
    layout::{self, Discovery, LOCK_FILE, Network, Prefix},
    lock::{self, DirLock, LockError, LockFn, LockOwner},
    log::Log,
};
use crate::{
    dht::{Multiaddr, name::format_short_address, peer_id_from_address},
    event::DataWarning,
    files::{self, sync_parent},
    format::pluralize,
    time_of_day,
};

/// A data directory that no other process can open, provided that its file system has locks. Nothing but the lock has
/// been written yet.
#[derive(Debug)]
pub struct LockedDir {
    pub(super) dir: PathBuf,
    pub(super) network: Network,
    pub(super) lock: DirLock,
}

/// How a start finds its peers.
#[derive(Clone, Copy, Debug)]
pub struct Start<'a> {
    pub discovery: Discovery,
    /// The addresses in `--peer`.
    pub peers: &'a [Multiaddr],
    /// The addresses in `--bootstrap`. Those of a built-in or configured network may change with any release.
    pub bootstrap: &'a [Multiaddr],
    pub may_move: bool,
}

impl Start<'_> {
    fn addresses(self) -> Vec<Multiaddr> {
        [self.peers, self.bootstrap].concat()
    }
}

impl LockedDir {
    /// Locks a directory for one network, and creates it if it does not exist.
    ///
    /// # Errors
    /// Returns an error if the directory is inaccessible, is in use, or belongs to another program.
    pub fn new(dir: &Path, owner: &LockOwner, network: Network) -> Result<Self, Error> {
        Self::with_lock_fn(dir, owner, network, files::try_lock)
    }

    pub(super) fn with_lock_fn(
        dir: &Path,
        owner: &LockOwner,
        network: Network,
        lock_file: LockFn,
    ) -> Result<Self, Error> {
        let path = dir.join(LOCK_FILE);
        if lock::has_other_contents(&path) && layout::journals(dir).next().is_none() {
            return Err(Error::ForeignLock(path));
        }

        create_private_dir(dir).map_err(|source| Error::Io { path: dir.to_owned(), source })?;
        let lock = DirLock::acquire(&path, owner, lock_file).map_err(|error| match error {
            LockError::Held(owner) => Error::InUse { dir: dir.to_owned(), owner },
            LockError::Io(source) => Error::File { path, source },
        })?;
        Ok(Self { dir: dir.to_owned(), network, lock })
    }

    /// Returns the kinds of run that have saved a peer or value here, starting with the latest. Only an earlier release
    /// can have left both.
    pub fn saved_discoveries(&self) -> Vec<Discovery> {
        self.network.saved_discoveries(&self.dir)
    }

    pub fn has_home(&self) -> bool {
        self.home_path().exists()
    }

    fn home_path(&self) -> PathBuf {
        Prefix::Home.path(&self.dir, &self.network.cache_hash(Discovery::Mdns))
    }

    /// Checks that a start stays in the directory's network. If it does not, and it may move, the directory leaves that
    /// network instead. Returns whether it has.
    ///
    /// # Errors
    /// Returns a [`Refusal`], or an error if the files cannot be read or moved.
    pub fn admit(&self, start: Start<'_>) -> Result<bool, Error> {
        let io_error = |source| Error::Io { path: self.dir.clone(), source };
        let new_hash = self.network.cache_hash(start.discovery);
        let mut has_moved = false;
        if let [joined] = self.saved_discoveries()[..]
            && let Some(conflict) = self.find_conflict(joined, start)
        {
            let hash = self.network.cache_hash(joined);
            let own_keys = journal::read_value_keys(&self.dir, &self.network)?;
            if !start.may_move {
                let mut keys = Log::new(&self.dir, &hash).read_value_keys();
                keys.extend(Log::new(&self.dir, &self.network.moving_hash()).read_value_keys());
                keys.extend(own_keys);
                return Err(Refusal { dir: self.dir.clone(), value_count: keys.len(), conflict }.into());
            }
            self.move_files(&hash, &new_hash).map_err(io_error)?;
            has_moved = true;
        }
        if start.may_move {
            has_moved |= self.has_home();
            self.leave_homes().map_err(io_error)?;
        }

        let addresses = start.addresses();
        let named_path = Prefix::Named.path(&self.dir, &new_hash);
        // A look at the records without any peer must not lock out the usual command.
        let is_new = !addresses.is_empty() || has_moved || !named_path.exists();
        if start.discovery == Discovery::Named && is_new {
            // On a full disk, the next start tries again.
            let _ = write_list(&named_path, &addresses.iter().map(ToString::to_string).collect::<Vec<_>>());
        }
        Ok(has_moved)
    }

    fn find_conflict(&self, joined: Discovery, start: Start<'_>) -> Option<Conflict> {
        match (joined, start.discovery) {
            (Discovery::Mdns, Discovery::Mdns) => None,
            (Discovery::Mdns, Discovery::Named) => Some(Conflict::LeavesLan),
            (Discovery::Named, Discovery::Mdns) => Some(Conflict::EntersLan),
            (Discovery::Named, Discovery::Named) => self.compare_peers(start),
        }
    }

    /// Returns a conflict if a start names only peers of which the directory knows nothing.
    fn compare_peers(&self, start: Start<'_>) -> Option<Conflict> {
        let hash = self.network.cache_hash(Discovery::Named);
        let saved_peers: Vec<SavedPeer> = CacheFile::new(Prefix::Peers.path(&self.dir, &hash)).readable_entries();
        let named_peers = read_named_peers(&self.dir, &hash);
        let last_start: CacheFile<String> = CacheFile::new(Prefix::Named.path(&self.dir, &hash));

        // The first server of a cluster may name only itself, so its saved peers count only if its last start is known.
        let (addresses, witnesses) =
            if last_start.exists() { (start.addresses(), &saved_peers[..]) } else { (start.peers.to_vec(), &[][..]) };
        let known = named_peers.iter().rev().chain(witnesses).find_map(|peer| peer.addresses.first())?.clone();
        let last_addresses = last_start.readable_entries();
        let is_admitted = addresses.is_empty()
            || addresses.iter().any(|address| last_addresses.contains(&address.to_string()))
            || is_any_known(&addresses, &[saved_peers, named_peers].concat());
        (!is_admitted).then_some(Conflict::UnknownPeers { known })
    }

    /// Forgets the homes, and first their peers, which would join them to the next one.
    fn leave_homes(&self) -> io::Result<()> {
        remove_if_present(&Prefix::Peers.path(&self.dir, &self.network.cache_hash(Discovery::Mdns)))?;
        remove_if_present(&self.home_path())
    }

    /// Forgets all peers, and gives the values to another hash.
    ///
    /// The values pass through a hash of no kind, from which any start adopts them. Until the `used-*` file changes, it
    /// keeps the directory in its old network. So after a crash, the move can be repeated.
    fn move_files(&self, from: &str, to: &str) -> io::Result<()> {
        let used_path = Prefix::Used.path(&self.dir, from);
        write_list(&used_path, &read_named_peers(&self.dir, from))?;
        for hash in [from, self.network.hash()] {
            remove_if_present(&Prefix::Peers.path(&self.dir, hash))?;
        }
        layout::rename_caches(&self.dir, from, &self.network.moving_hash())?;
        sync_parent(&used_path)?;

        write_list(&used_path, &[] as &[SavedPeer])?;
        fs::rename(&used_path, Prefix::Used.path(&self.dir, to))?;
        sync_parent(&used_path)
    }
}

/// Replaces a file with a header and these entries, even if there are none.
pub(super) fn write_list(path: &Path, entries: &[impl Serialize]) -> io::Result<()> {
    disk::replace(path, |file| cache::write_entries(file, time_of_day::now(), entries.iter().map(Ok)))
}

/// Returns each `--peer` that has responded. If that list is damaged, the saved peers stand in for its lost entries.
pub(super) fn read_named_peers(dir: &Path, hash: &str) -> Vec<SavedPeer> {
    let mut peers = Vec::new();
    if !CacheFile::new(Prefix::Used.path(dir, hash)).peek(|peer, _| peers.push(peer)) {
        peers.extend(CacheFile::new(Prefix::Peers.path(dir, hash)).readable_entries());
    }
    peers
}

/// Gives each kind of run that has saved a peer or value its `used-*` file, because peers leave and values expire.
pub(super) fn keep_discoveries(dir: &Path, network: &Network) {
    for (prefix, hash) in layout::caches_newest_first(dir) {
        let used_path = Prefix::Used.path(dir, &hash);
        if prefix != Prefix::Dropped
            && network.discovery_of(&hash).is_some()
            && !used_path.exists()
            && let Some(saved_at) = cache::saved_at(&prefix.path(dir, &hash))
        {
            // On a full disk, the next start tries again.
            let _ = disk::replace(&used_path, |file| file.write_all(cache::header_line(saved_at)?.as_bytes()));
        }
    }
}

/// Returns whether one of `addresses` has the ID of a known peer, or its host and port.
fn is_any_known(addresses: &[Multiaddr], known: &[SavedPeer]) -> bool {
    let has_known_id = |address| known.iter().any(|saved| Some(saved.peer) == peer_id_from_address(address));
    let known_hosts: HashSet<_> = known.iter().flat_map(|saved| &saved.addresses).filter_map(host_and_port).collect();
    let resolves_to_known_host = |(host, port): (String, u16)| {
        let mut resolved = (host, port).to_socket_addrs().into_iter().flatten();
        resolved.any(|socket| known_hosts.contains(&(socket.ip().to_string(), port)))
    };

    let mut hosts = addresses.iter().filter_map(host_and_port);
    // The name server comes last, because it may be slow.
    addresses.iter().any(has_known_id)
        || hosts.clone().any(|host| known_hosts.contains(&host))
        || hosts.any(resolves_to_known_host)
}

/// Returns the host of an address in one spelling, and its port. That of a `/dnsaddr` is 0.
fn host_and_port(address: &Multiaddr) -> Option<(String, u16)> {
    let mut parts = address.iter();
    let host = match parts.next()? {
        Protocol::Ip4(ip) => ip.to_string(),
        Protocol::Ip6(ip) => ip.to_canonical().to_string(),
        Protocol::Dns(name) | Protocol::Dns4(name) | Protocol::Dns6(name) | Protocol::Dnsaddr(name) => {
            name.trim_end_matches('.').to_lowercase()
        }
        _ => return None,
    };
    match parts.next() {
        Some(Protocol::Tcp(port) | Protocol::Udp(port)) => Some((host, port)),
        _ => Some((host, 0)),
    }
}

/// A start that would take the values of a data directory to another network, or leave them unused.
#[derive(Debug, thiserror::Error)]
pub struct Refusal {
    dir: PathBuf,
    value_count: usize,
    conflict: Conflict,
}

#[derive(Debug)]
enum Conflict {
    LeavesLan,
    EntersLan,
    UnknownPeers { known: Multiaddr },
}

impl fmt::Display for Refusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "the data directory {} holds {}, and ", self.dir.display(), pluralize(self.value_count, "value"))?;
        match &self.conflict {
            Conflict::LeavesLan => {
                writeln!(f, "has joined the local network with mDNS. This start would turn mDNS off. You can:")?;
                writeln!(f, "  - omit --peer and any bootstrap peers, to stay in the local network")?;
                writeln!(f, "  - add --mdns, so that the local network and those peers share all values")?;
            }
            Conflict::EntersLan => {
                writeln!(f, "has joined its network without mDNS. This start would join the local one. You can:")?;
                writeln!(f, "  - pass --no-mdns instead of --mdns, to stay in that network")?;
            }
            Conflict::UnknownPeers { known } => {
                let known = format_short_address(known);
                writeln!(f, "has joined its network through {known}. This start names only other peers. You can:")?;
                writeln!(f, "  - pass --peer {known} instead, or as well if the new peers are in the same network")?;
            }
        }
        writeln!(f, "  - choose another directory with --data")?;
        write!(f, "  - add --move-data, which gives these values to the new peers")
    }
}

/// Counts the values of this network that earlier releases have left in files which this start does not use.
pub(super) fn find_unused_values(
    dir: &Path,
    network: &Network,
    discovery: Discovery,
) -> impl Iterator<Item = DataWarning> {
    let own_hash = network.cache_hash(discovery);
    network.hashes().into_iter().filter(move |hash| *hash != own_hash).filter_map(move |hash| {
        let count = Log::new(dir, &hash).read_value_keys().len();
        let remedy = match network.discovery_of(&hash) {
            Some(Discovery::Mdns) => {
                "start with --mdns, which also gives this node's own values to the local network".to_owned()
            }
            Some(Discovery::Named) => "start with --no-mdns".to_owned(),
            None => format!("move the files *-{hash}.jsonl to a new directory, and pass that to --data"),
        };
        (count > 0).then(|| DataWarning::UnusedValues { dir: display_path(dir), count, remedy })
    })
}

/// Tells the user how to move the records of another network to this one, unless this one is public.
pub(super) fn find_other_network(dir: &Path, network: &Network, cache_hash: &str) -> Option<DataWarning> {
    if network.is_public {
        return None;
    }
    let has_records = |path: &PathBuf| {
        journal::load(path).is_ok_and(|contents| contents.is_some_and(|found| !found.records.by_key.is_empty()))
    };
    let journals = layout::journals(dir).filter(has_records);
    let newest = journals.max_by_key(|path| path.metadata().and_then(|metadata| metadata.modified()).ok());
    let name = newest.as_deref().and_then(Path::file_name).map(|name| name.display().to_string());

    let mut renames = Vec::from_iter(name.map(|name| (name, Prefix::Records.file_name(network.hash()))));
    renames.extend(layout::held_renames(dir, network, cache_hash));
    (!renames.is_empty()).then(|| DataWarning::OtherNetwork { dir: display_path(dir), renames })
}

/// Creates a directory that only its owner can access, unless it already exists.
fn create_private_dir(dir: &Path) -> io::Result<()> {
    let mut builder = DirBuilder::new();
    #[cfg(unix)]
    std::os::unix::fs::DirBuilderExt::mode(&mut builder, 0o700);
    builder.recursive(true).create(dir)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::peer;

    #[test]
    fn peer_matches_by_its_id_or_by_host_and_port() {
        let parse = |text: &str| text.parse::<Multiaddr>().expect("a multiaddr");
        let addresses = ["/ip4/127.0.0.1/tcp/4001", "/dns4/dht.test/tcp/443/wss", "/dnsaddr/list.test"];
        let known = [SavedPeer { peer: peer(1), addresses: addresses.map(parse).to_vec() }];
        for (address, is_known) in [
            (&*format!("/ip4/10.0.0.9/tcp/1/p2p/{}", peer(1)), true),
            (&format!("/ip4/10.0.0.9/tcp/1/p2p/{}", peer(2)), false),
            ("/ip4/127.0.0.1/udp/4001/quic-v1", true),
            ("/ip6/::ffff:127.0.0.1/tcp/4001", true),
            ("/dns/localhost/tcp/4001", true),
            ("/dns/DHT.test./tcp/443", true),
            ("/dnsaddr/list.test", true),
            ("/ip4/127.0.0.1/tcp/4002", false),
        ] {
            assert_eq!(is_any_known(&[parse(address)], &known), is_known, "{address}");
        }
    }
}
