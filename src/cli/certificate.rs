//! Loads the TLS certificate for secure WebSocket connections.

use std::{fs::File, path::Path};

use libp2p::websocket::tls;
use rustls_pki_types::{
    CertificateDer, PrivateKeyDer,
    pem::{self, PemObject as _},
};

use kadscope_engine::{dht::plain_error_message, text};

/// The size limit for a certificate file. It is far more than any certificate chain needs.
const MAX_FILE_BYTES: u64 = 1 << 20;

/// The end of the PEM label of any private key, including an encrypted one.
const PRIVATE_KEY_LABEL_END: &str = "PRIVATE KEY-----";

/// Loads a certificate chain from a PEM file.
///
/// The node trusts peers that present these certificates. If the file also contains the private key, the node can use
/// the chain to accept connections.
pub(super) fn load(path: &Path) -> Result<tls::Config, String> {
    let bytes = File::open(path)
        .and_then(|file| text::read_limited(&file, MAX_FILE_BYTES))
        .map_err(|error| plain_error_message(&error))?;
    let pem = text::decode(&bytes).unwrap_or_default();

    let chain = parse_chain(&pem)?;
    let mut builder = tls::Config::builder();
    for certificate in &chain {
        builder.add_trust(certificate).map_err(|_| "a certificate is damaged")?;
    }

    if let Some(key) = parse_private_key(&pem)? {
        builder
            .server(key, chain)
            .map_err(|_| "the private key is not that of the first certificate, or is too short")?;
    }
    Ok(builder.finish())
}

fn parse_chain(pem: &str) -> Result<Vec<tls::Certificate>, &'static str> {
    match CertificateDer::pem_slice_iter(pem.as_bytes()).collect::<Result<Vec<_>, _>>() {
        Ok(chain) if !chain.is_empty() => Ok(chain.iter().map(|der| tls::Certificate::new(der.to_vec())).collect()),
        _ => Err("expected a certificate in PEM format, with the lines BEGIN CERTIFICATE and END CERTIFICATE"),
    }
}

/// Returns the private key in `pem`, or `None` if there are only certificates.
fn parse_private_key(pem: &str) -> Result<Option<tls::PrivateKey>, &'static str> {
    match PrivateKeyDer::from_pem_slice(pem.as_bytes()) {
        // libp2p panics if it cannot recognize the DER format of a key, so the format is checked here first.
        Ok(key) if PrivateKeyDer::try_from(key.secret_der()).is_ok() => {
            Ok(Some(tls::PrivateKey::new(key.secret_der().to_vec())))
        }
        Err(pem::Error::NoItemsFound) if !pem.contains(PRIVATE_KEY_LABEL_END) => Ok(None),
        _ => Err("the private key is damaged or encrypted"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the certificate and the private key of the sample file.
    fn sample() -> (&'static str, &'static str) {
        let pem = include_str!("../../tests/keys/localhost.pem");
        pem.split_at(pem.find("-----BEGIN PRIVATE").expect("the sample has a key"))
    }

    fn load_bytes(bytes: &[u8]) -> Result<(), String> {
        let file = tempfile::NamedTempFile::new().expect("create a temporary file");
        std::fs::write(&file, bytes).expect("write the file");
        load(file.path()).map(drop)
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
    fn invalid_files_are_rejected_with_a_reason() {
        let (certificate, key) = sample();
        let with_key = |key: &str| format!("{certificate}{key}");

        for (pem, expected) in [
            (key.to_owned(), "expected a certificate"),
            (with_key(include_str!("../../tests/keys/p256.pem")), "not that of the first certificate"),
            (with_key(include_str!("../../tests/keys/encrypted.pem")), "encrypted"),
            (with_key("-----BEGIN PRIVATE KEY-----\nAAAA\n-----END PRIVATE KEY-----\n"), "damaged"),
        ] {
            let message = load_bytes(pem.as_bytes()).expect_err(expected);
            assert!(message.contains(expected), "expected {expected:?} in {message:?}");
        }
    }
}
