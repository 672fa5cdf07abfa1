//! The key that gives a node the same peer ID at every start. Its file is created on first use and never overwritten.

mod forms;

pub use forms::KeyError;

use std::{
    fs::{self, File},
    io::{self, Write},
    path::{Path, PathBuf},
};

use libp2p::identity::Keypair;

use kadscope_engine::{dht::system, text};

/// Bytes of the largest file to read: more than any configuration that contains a key.
const MAX_FILE: u64 = 1024 * 1024;

/// Why an identity file cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("cannot read the identity file {}: {}", path.display(), system(source))]
    Read { path: PathBuf, source: io::Error },
    #[error("the identity file {} is empty: delete it, and kadscope creates a new key", path.display())]
    Empty { path: PathBuf },
    #[error("{} does not contain a libp2p private key: {source}", path.display())]
    NotAKey { path: PathBuf, source: KeyError },
    #[error("cannot create the identity file {}: {}", path.display(), system(source))]
    Create { path: PathBuf, source: io::Error },
}

/// Returns the key in this file. If there is no file, creates it with a new key.
///
/// # Errors
/// Returns what is wrong with the file. An existing file is never written to.
pub fn of_file(path: &Path) -> Result<Keypair, Error> {
    match File::open(path).and_then(|file| text::read(&file, MAX_FILE)) {
        Ok(bytes) if bytes.trim_ascii().is_empty() && path.is_file() => Err(Error::Empty { path: path.to_owned() }),
        Ok(bytes) => forms::read(&bytes).map_err(|source| Error::NotAKey { path: path.to_owned(), source }),
        Err(error) if error.kind() == io::ErrorKind::NotFound => {
            create(path).map_err(|source| Error::Create { path: path.to_owned(), source })
        }
        Err(source) => Err(Error::Read { path: path.to_owned(), source }),
    }
}

fn create(path: &Path) -> io::Result<Keypair> {
    let key = Keypair::generate_ed25519();
    let bytes = key.to_protobuf_encoding().map_err(io::Error::other)?;
    let folder = path.parent().filter(|folder| !folder.as_os_str().is_empty()).unwrap_or(Path::new("."));
    fs::metadata(folder)?; // the next error would name a file that the user does not know
    // Only its owner may read it. Half a key would be refused at every later start, so it gets its name when complete.
    let mut file = tempfile::NamedTempFile::new_in(folder).map_err(|error| error.kind())?;
    file.write_all(&bytes).and_then(|()| file.as_file().sync_all())?;
    // Not all disks can give a name only if it is free: an empty file reserves it.
    File::create_new(path)?;
    file.persist(path).map_err(|error| {
        let _ = fs::remove_file(path); // still the empty one
        error.error
    })?;
    Ok(key)
}

/// Returns whether everybody on this machine can read a file, e.g. because its disk has no permissions.
#[cfg(unix)]
pub fn is_readable_by_others(path: &Path) -> bool {
    use std::os::unix::fs::PermissionsExt as _;

    fs::metadata(path).is_ok_and(|file| file.is_file() && file.permissions().mode() & 0o004 != 0)
}

/// Returns `false`: this system has other permissions.
#[cfg(not(unix))]
pub fn is_readable_by_others(_: &Path) -> bool {
    false
}

#[cfg(test)]
mod tests {
    use data_encoding::BASE64;

    use super::*;

    #[test]
    fn second_start_has_same_peer_id() {
        let folder = tempfile::tempdir().expect("a folder");
        let path = folder.path().join("key");
        let first = of_file(&path).expect("makes one");
        let second = of_file(&path).expect("reads it");
        assert_eq!(first.public(), second.public());
    }

    #[cfg(unix)]
    #[test]
    fn only_owner_may_read_file() {
        use std::os::unix::fs::PermissionsExt;

        let folder = tempfile::tempdir().expect("a folder");
        let path = folder.path().join("key");
        of_file(&path).expect("makes one");
        let mode = fs::metadata(&path).expect("is there").permissions().mode();
        assert_eq!(mode & 0o777, 0o600);
    }

    #[test]
    fn invalid_key_file_is_reported_and_kept() {
        let folder = tempfile::tempdir().expect("a folder");
        let path = folder.path().join("notes.txt");
        for (content, says) in [
            ("my notes", "notes.txt does not contain a libp2p private key"),
            ("", "notes.txt is empty"),
            (" \n", "is empty"),
        ] {
            fs::write(&path, content).expect("writes");
            let said = of_file(&path).expect_err("no key").to_string();
            assert!(said.contains(says), "{said}");
            assert_eq!(fs::read_to_string(&path).expect("still there"), content);
        }
        #[cfg(unix)]
        {
            let said = of_file(Path::new("/dev/null")).expect_err("no key").to_string();
            assert!(said.contains("does not contain") && !said.contains("delete"), "{said}");
        }
    }

    #[test]
    fn every_key_type_is_read() {
        let folder = tempfile::tempdir().expect("a folder");
        let path = folder.path().join("key");
        let read = |bytes: &[u8]| {
            fs::write(&path, bytes).expect("writes");
            of_file(&path).expect("is a key").public().to_peer_id()
        };
        for key in [Keypair::generate_ed25519(), Keypair::generate_secp256k1(), Keypair::generate_ecdsa()] {
            let bytes = key.to_protobuf_encoding().expect("can be written");
            assert_eq!(read(&bytes), key.public().to_peer_id());
            let text = format!("{}\n", BASE64.encode(&bytes));
            assert_eq!(read(text.as_bytes()), key.public().to_peer_id(), "Kubo's configuration has this form");
        }
        let rsa = include_bytes!("../tests/keys/rsa.pk8");
        let same = Keypair::rsa_from_pkcs8(&mut rsa.to_vec()).expect("an RSA key made for tests");
        assert_eq!(read(rsa), same.public().to_peer_id());
        assert!(read(rsa).to_base58().starts_with("Qm"));
    }

    #[test]
    fn missing_folder_is_reported() {
        let folder = tempfile::tempdir().expect("a folder");
        let said = of_file(&folder.path().join("no/key")).expect_err("no folder").to_string();
        assert!(said.starts_with("cannot create the identity file"), "{said}");
    }
}
