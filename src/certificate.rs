//! Loads the certificates for secure WebSocket from PEM files, and warns before this node's own certificate expires.

use std::{
    path::{Path, PathBuf},
    time::{Duration, SystemTime},
};

use rustls_pki_types::{
    CertificateDer, PrivateKeyDer,
    pem::{self, PemObject as _},
};

use kadscope_engine::{
    dht::plain_error_message,
    encoding,
    event::Warning,
    format::escape_unsafe_chars,
    node::{CertificateError, Certificates, ServerCertificate},
    time_of_day,
};

/// The end of the PEM label of any private key, including an encrypted one.
const PRIVATE_KEY_LABEL_END: &str = "PRIVATE KEY-----";

const NO_CERTIFICATE: &str =
    "expected a certificate in PEM format, enclosed in BEGIN CERTIFICATE and END CERTIFICATE lines";

/// The longest time before its certificate expires that a node starts to warn.
const MAX_WARNING_PERIOD: Duration = Duration::from_hours(7 * 24);

/// The files that `--certificate` names, and the certificates that were last loaded from them.
///
/// The node trusts all certificates in the files. If one of the files has a private key, the node can also accept
/// connections with the certificate of that key.
#[derive(Clone, Debug, Default)]
pub struct CertificateFiles {
    paths: Vec<PathBuf>,
    certificates: Certificates,
    /// When this node's own certificate expires, or `None` if it has none.
    expiry: Option<Expiry>,
    has_private_key: bool,
}

#[derive(Clone, Debug)]
struct Expiry {
    path: PathBuf,
    time: SystemTime,
    /// How long before `time` the warnings start.
    warning_period: Duration,
}

impl Expiry {
    fn new(path: &Path, certificate: &CertificateDer<'_>) -> Option<Self> {
        let (_, parsed) = x509_parser::parse_x509_certificate(certificate).ok()?;
        let not_before = parsed.validity().not_before.timestamp();
        let not_after = parsed.validity().not_after.timestamp();
        let time = SystemTime::UNIX_EPOCH.checked_add(Duration::from_secs(not_after.try_into().ok()?))?;
        let lifetime = Duration::from_secs(not_after.abs_diff(not_before));
        // Automatic renewal usually happens when a third of the lifetime is left.
        Some(Self { path: path.to_owned(), time, warning_period: MAX_WARNING_PERIOD.min(lifetime / 4) })
    }
}

impl CertificateFiles {
    /// Reads the files.
    ///
    /// # Errors
    /// Returns a message that starts with the name of the file that cannot be used.
    pub fn load(paths: Vec<PathBuf>) -> Result<Self, String> {
        let mut files = Self { paths, ..Self::default() };
        files.reload()?;
        Ok(files)
    }

    pub fn is_empty(&self) -> bool {
        self.paths.is_empty()
    }

    /// Returns the handle that a node needs. It follows later reloads.
    pub fn certificates(&self) -> Certificates {
        self.certificates.clone()
    }

    /// Reads the files again. Established connections are not affected.
    ///
    /// # Errors
    /// Returns a message that starts with the name of the file that cannot be used. The previous certificates then
    /// remain in use.
    pub fn reload(&mut self) -> Result<(), String> {
        let Some(first_path) = self.paths.first() else { return Ok(()) };
        let files = self.paths.iter().map(|path| PemFile::read(path)).collect::<Result<Vec<_>, _>>()?;
        let trusted = concat_certificates(&files);
        if trusted.is_empty() {
            return Err(format_error(first_path, NO_CERTIFICATE));
        }

        let mut key_files = files.iter().filter(|file| file.key.is_some());
        let key_file = key_files.next();
        if let Some(second) = key_files.next() {
            return Err(format_error(&second.path, "only one of the files may contain a private key"));
        }

        match key_file {
            Some(PemFile { path, key: Some(key), .. }) => {
                self.expiry = self.install_with_key(&files, key).map_err(|error| format_error(path, error))?;
                self.has_private_key = true;
            }
            // The listeners depend on the key.
            _ if self.has_private_key => return Err(format_error(first_path, "the private key is missing")),
            _ => self.certificates.replace(&trusted, None).map_err(|error| format_error(first_path, error))?,
        }
        Ok(())
    }

    /// Presents the chain that starts in the file whose first certificate belongs to `key`, and continues in the files
    /// after it. Returns when that certificate expires.
    fn install_with_key(
        &self,
        files: &[PemFile],
        key: &PrivateKeyDer<'static>,
    ) -> Result<Option<Expiry>, CertificateError> {
        let trusted = concat_certificates(files);
        for (index, file) in files.iter().enumerate() {
            let Some(leaf) = file.certificates.first() else { continue };
            let own = ServerCertificate { chain: concat_certificates(&files[index..]), key: key.clone_key() };
            match self.certificates.replace(&trusted, Some(own)) {
                Ok(()) => return Ok(Expiry::new(&file.path, leaf)),
                Err(CertificateError::WrongKey) => {}
                Err(error) => return Err(error),
            }
        }
        Err(CertificateError::WrongKey)
    }

    /// Returns a warning if this node's own certificate has expired, or expires soon.
    pub fn expiry_warning(&self) -> Option<Warning> {
        let expiry = self.expiry.as_ref()?;
        let now = time_of_day::now();
        if expiry.time > now + expiry.warning_period {
            return None;
        }

        let file = expiry.path.display().to_string();
        let time = time_of_day::format_date_time(expiry.time);
        if expiry.time < now {
            Some(Warning::CertificateExpired { file, time })
        } else {
            Some(Warning::CertificateExpiring { file, time })
        }
    }
}

/// The contents of one file.
struct PemFile {
    path: PathBuf,
    certificates: Vec<CertificateDer<'static>>,
    key: Option<PrivateKeyDer<'static>>,
}

impl PemFile {
    fn read(path: &Path) -> Result<Self, String> {
        let bytes = encoding::read_small_file(path).map_err(|error| format_error(path, plain_error_message(&error)))?;
        encoding::refuse_unmarked_utf16(&bytes).map_err(|error| format_error(path, error.to_string()))?;
        let pem = encoding::decode(&bytes).unwrap_or_default();

        let certificates = CertificateDer::pem_slice_iter(pem.as_bytes())
            .collect::<Result<Vec<_>, _>>()
            .map_err(|_| format_error(path, NO_CERTIFICATE))?;
        let key = match PrivateKeyDer::from_pem_slice(pem.as_bytes()) {
            Ok(key) => Some(key),
            Err(pem::Error::NoItemsFound) if !pem.contains(PRIVATE_KEY_LABEL_END) => None,
            Err(_) => return Err(format_error(path, CertificateError::DamagedKey)),
        };

        if certificates.is_empty() && key.is_none() {
            return Err(format_error(path, NO_CERTIFICATE));
        }
        Ok(Self { path: path.to_owned(), certificates, key })
    }
}

fn concat_certificates(files: &[PemFile]) -> Vec<CertificateDer<'static>> {
    files.iter().flat_map(|file| file.certificates.iter().cloned()).collect()
}

fn format_error(path: &Path, reason: impl std::fmt::Display) -> String {
    format!("{}: {reason}", escape_unsafe_chars(&path.display().to_string()))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the certificate and the private key of the sample file.
    fn sample() -> (&'static str, &'static str) {
        let pem = include_str!("../tests/keys/localhost.pem");
        pem.split_at(pem.find("-----BEGIN PRIVATE").expect("the sample has a key"))
    }

    fn load_bytes(bytes: &[u8]) -> Result<(), String> {
        let file = tempfile::NamedTempFile::new().expect("create a temporary file");
        std::fs::write(&file, bytes).expect("write the file");
        CertificateFiles::load(vec![file.path().to_owned()]).map(drop)
    }

    #[test]
    fn windows_encodings_are_accepted() {
        let (certificate, key) = sample();
        let utf8 = format!("\u{feff}{key}{certificate}").replace('\n', "\r\n");
        let utf16: Vec<u8> = utf8.encode_utf16().flat_map(u16::to_le_bytes).collect();

        assert_eq!(load_bytes(utf8.as_bytes()), Ok(()));
        assert_eq!(load_bytes(&utf16), Ok(()));
    }

    #[test]
    fn private_key_is_optional() {
        let (certificate, _) = sample();
        assert_eq!(load_bytes(certificate.as_bytes()), Ok(()));
    }

    #[test]
    fn reload_keeps_the_key_that_listeners_need() {
        let (certificate, key) = sample();
        let file = tempfile::NamedTempFile::new().expect("create a temporary file");
        std::fs::write(&file, format!("{certificate}{key}")).expect("write the file");
        let mut files = CertificateFiles::load(vec![file.path().to_owned()]).expect("the sample is valid");

        std::fs::write(&file, certificate).expect("write the file");
        let message = files.reload().expect_err("the key is gone");
        assert!(message.ends_with("the private key is missing"), "{message}");
    }

    #[test]
    fn invalid_files_are_rejected_with_a_reason() {
        let (certificate, key) = sample();
        let with_key = |key: &str| format!("{certificate}{key}");

        for (pem, expected) in [
            (key.to_owned(), "expected a certificate"),
            (with_key(include_str!("../tests/keys/p256.pem")), "does not match the first certificate"),
            (include_str!("../tests/keys/p521.pem").to_owned(), "private key is not supported"),
            (with_key(include_str!("../tests/keys/rsa-1024.pem")), "private key is not supported"),
            (with_key(include_str!("../tests/keys/encrypted.pem")), "encrypted"),
            (with_key("-----BEGIN PRIVATE KEY-----\nAAAA\n-----END PRIVATE KEY-----\n"), "damaged"),
        ] {
            let message = load_bytes(pem.as_bytes()).expect_err(expected);
            assert!(message.contains(expected), "expected {expected:?} in {message:?}");
        }
    }
}
