//! Reads the certificate of secure WebSocket.

use std::{fs::File, path::Path};

use libp2p::websocket::tls;
use rustls_pki_types::{
    CertificateDer, PrivateKeyDer,
    pem::{self, PemObject as _},
};

use kadscope_engine::{dht::in_words, text};

/// Bytes of the largest file to read: far more than a chain of certificates has.
const MAX_FILE: u64 = 1 << 20;
/// The end of the label of a private key, also of an encrypted one.
const PRIVATE: &str = "PRIVATE KEY-----";

/// Reads a chain of certificates, which peers may present, too. With its private key, this node can listen.
pub(super) fn read(path: &Path) -> Result<tls::Config, String> {
    let bytes = File::open(path).and_then(|file| text::read(&file, MAX_FILE)).map_err(|error| in_words(&error))?;
    let text = text::decode(&bytes).unwrap_or_default();
    let chain: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(text.as_bytes()).collect();
    let chain = chain.ok().filter(|chain| !chain.is_empty());
    let chain =
        chain.ok_or("expected a certificate in PEM format, with the lines BEGIN CERTIFICATE and END CERTIFICATE")?;
    let chain: Vec<_> = chain.iter().map(|certificate| tls::Certificate::new(certificate.to_vec())).collect();
    let mut config = tls::Config::builder();
    for certificate in &chain {
        config.add_trust(certificate).map_err(|_| "a certificate is damaged")?;
    }
    let key = match PrivateKeyDer::from_pem_slice(text.as_bytes()) {
        Err(pem::Error::NoItemsFound) if !text.contains(PRIVATE) => return Ok(config.finish()),
        key => key.ok().map(|key| key.secret_der().to_vec()),
    };
    let key = key.filter(|key| PrivateKeyDer::try_from(key.as_slice()).is_ok()); // libp2p panics at others
    let key = tls::PrivateKey::new(key.ok_or("the private key is damaged or encrypted")?);
    config.server(key, chain).map_err(|_| "the private key is not that of the first certificate, or is too short")?;
    Ok(config.finish())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn files_are_read_as_people_save_them_or_refused_with_a_reason() {
        let whole = include_str!("../../tests/keys/localhost.pem");
        let (certificate, key) = whole.split_at(whole.find("-----BEGIN PRIVATE").expect("it has a key"));
        let with = |key: &str| format!("{certificate}{key}");
        let file = tempfile::NamedTempFile::new().expect("a file");
        let mistake = |bytes: &[u8]| {
            std::fs::write(&file, bytes).expect("can be written");
            read(file.path()).err().unwrap_or_default()
        };
        let windows = format!("\u{feff}{key}{certificate}").replace('\n', "\r\n");
        assert_eq!(mistake(&windows.encode_utf16().flat_map(u16::to_le_bytes).collect::<Vec<_>>()), "");
        assert_eq!([mistake(windows.as_bytes()), mistake(certificate.as_bytes())], ["", ""]);
        for (text, words) in [
            (key.to_owned(), "expected a certificate"),
            (with(include_str!("../../tests/keys/p256.pem")), "not that of the first certificate"),
            (with(include_str!("../../tests/keys/encrypted.pem")), "encrypted"),
            (with("-----BEGIN PRIVATE KEY-----\nAAAA\n-----END PRIVATE KEY-----\n"), "damaged"),
        ] {
            assert!(mistake(text.as_bytes()).contains(words), "{words}");
        }
    }
}
