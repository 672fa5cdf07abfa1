//! The identity file, whose private key gives a node the same peer ID at every start.
//!
//! The file is created on first use and never overwritten.

mod formats;

pub use formats::KeyError;
pub(crate) use formats::is_declared_key;

use std::{
    fs::{self, File},
    io::{self, Write},
    path::{Path, PathBuf},
};

use libp2p::identity::Keypair;

use kadscope_engine::{encoding, files::describe_access_error, format::describe_io_error};

/// An error while loading or creating an identity file.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error(
        "cannot read the identity file {}: {}",
        path.display(),
        describe_access_error(path, source, "run kadscope as that user, or use another key")
    )]
    Read { path: PathBuf, source: io::Error },
    #[error("the identity file {} is empty; delete it to generate a new key", path.display())]
    Empty { path: PathBuf },
    #[error("{} does not contain a usable libp2p private key: {source}", path.display())]
    NotAKey { path: PathBuf, source: KeyError },
    #[error("cannot create the identity file {}: {}", path.display(), describe_io_error(source))]
    Create { path: PathBuf, source: io::Error },
}

/// Loads the key in the file at `path`. If the file does not exist, it is created with a new key.
///
/// # Errors
/// Returns an error if the file cannot be read or created, or does not contain a private key.
pub fn load_or_create(path: &Path) -> Result<Keypair, Error> {
    let bytes = match encoding::read_small_file(path) {
        Ok(bytes) => bytes,
        Err(error) if error.kind() == io::ErrorKind::NotFound => {
            return create(path).map_err(|source| Error::Create { path: path.to_owned(), source });
        }
        Err(source) => return Err(Error::Read { path: path.to_owned(), source }),
    };

    if bytes.trim_ascii().is_empty() && path.is_file() {
        return Err(Error::Empty { path: path.to_owned() });
    }
    formats::parse_key(&bytes).map_err(|source| match encoding::refuse_unmarked_utf16(&bytes) {
        Ok(()) => Error::NotAKey { path: path.to_owned(), source },
        Err(source) => Error::Read { path: path.to_owned(), source },
    })
}

/// Generates a key, and saves it in a new file that only its owner can read.
fn create(path: &Path) -> io::Result<Keypair> {
    let keypair = Keypair::generate_ed25519();
    let bytes = keypair.to_protobuf_encoding().map_err(io::Error::other)?;

    // Check the folder first, because the error for the temporary file would name a path that the user does not know.
    let dir = path.parent().filter(|dir| !dir.as_os_str().is_empty()).unwrap_or(Path::new("."));
    fs::metadata(dir)?;

    // A partly written key would be rejected at every later start, so the file gets its name only once it is complete.
    let mut temp_file = tempfile::NamedTempFile::new_in(dir).map_err(|error| error.kind())?;
    temp_file.write_all(&bytes)?;
    kadscope_engine::files::sync(temp_file.as_file(), fs::File::sync_all)?;

    // Not every file system can rename without overwriting, so an empty placeholder reserves the name first.
    File::create_new(path)?;
    if let Err(persist_error) = temp_file.persist(path) {
        let _ = fs::remove_file(path);
        return Err(persist_error.error);
    }
    Ok(keypair)
}

/// Returns whether every user on this machine can read a file, e.g. because its file system has no permissions.
#[cfg(unix)]
pub fn is_world_readable(path: &Path) -> bool {
    use std::os::unix::fs::PermissionsExt as _;

    const READABLE_BY_OTHERS: u32 = 0o004;
    fs::metadata(path)
        .is_ok_and(|metadata| metadata.is_file() && metadata.permissions().mode() & READABLE_BY_OTHERS != 0)
}

/// Always returns `false`, because this platform does not have Unix permissions.
#[cfg(not(unix))]
pub fn is_world_readable(_: &Path) -> bool {
    false
}

#[cfg(test)]
mod tests {
    use data_encoding::BASE64;

    use super::*;

    #[test]
    fn second_start_has_same_peer_id() {
        let dir = tempfile::tempdir().expect("create a temporary folder");
        let path = dir.path().join("key");
        let first = load_or_create(&path).expect("create the key");
        let second = load_or_create(&path).expect("load the key");
        assert_eq!(first.public(), second.public());
    }

    #[cfg(unix)]
    #[test]
    fn only_owner_may_read_file() {
        use std::os::unix::fs::PermissionsExt;

        let dir = tempfile::tempdir().expect("create a temporary folder");
        let path = dir.path().join("key");
        load_or_create(&path).expect("create the key");
        let mode = fs::metadata(&path).expect("the file exists").permissions().mode();
        assert_eq!(mode & 0o777, 0o600);
    }

    #[test]
    fn invalid_key_file_is_reported_and_kept() {
        let dir = tempfile::tempdir().expect("create a temporary folder");
        let path = dir.path().join("notes.txt");
        for (content, expected) in [
            ("my notes", "notes.txt does not contain a usable libp2p private key"),
            ("", "notes.txt is empty"),
            (" \n", "is empty"),
        ] {
            fs::write(&path, content).expect("write the file");
            let message = load_or_create(&path).expect_err("no key").to_string();
            assert!(message.contains(expected), "{message}");
            assert_eq!(fs::read_to_string(&path).expect("read the file"), content);
        }
        #[cfg(unix)]
        {
            let message = load_or_create(Path::new("/dev/null")).expect_err("no key").to_string();
            assert!(message.contains("does not contain"), "{message}");
            assert!(!message.contains("delete"), "{message}");
        }
    }

    #[test]
    fn every_key_type_is_read() {
        let dir = tempfile::tempdir().expect("create a temporary folder");
        let path = dir.path().join("key");
        let load_peer_id = |bytes: &[u8]| {
            fs::write(&path, bytes).expect("write the file");
            load_or_create(&path).expect("load the key").public().to_peer_id()
        };

        for key in [Keypair::generate_ed25519(), Keypair::generate_secp256k1(), Keypair::generate_ecdsa()] {
            let bytes = key.to_protobuf_encoding().expect("encode the key");
            assert_eq!(load_peer_id(&bytes), key.public().to_peer_id());
            let text = format!("{}\n", BASE64.encode(&bytes));
            assert_eq!(load_peer_id(text.as_bytes()), key.public().to_peer_id(), "Kubo's configuration has this form");
        }

        let rsa = include_bytes!("../tests/keys/rsa.pk8");
        let expected = Keypair::rsa_from_pkcs8(&mut rsa.to_vec()).expect("an RSA key made for tests");
        assert_eq!(load_peer_id(rsa), expected.public().to_peer_id());
        assert!(load_peer_id(rsa).to_base58().starts_with("Qm"));
    }

    #[test]
    fn missing_folder_is_reported() {
        let dir = tempfile::tempdir().expect("create a temporary folder");
        let message = load_or_create(&dir.path().join("no/key")).expect_err("no folder").to_string();
        assert!(message.starts_with("cannot create the identity file"), "{message}");
    }
}
