//! The certificates of secure WebSocket: those that a node trusts, and the one that it presents.

use std::{
    fmt,
    sync::{Arc, LazyLock},
};

use futures_rustls::{
    TlsConnector,
    pki_types::{CertificateDer, PrivateKeyDer},
    rustls::{
        ClientConfig, RootCertStore,
        crypto::{aws_lc_rs, ring},
    },
};
use libp2p::websocket::tls;
use parking_lot::RwLock;

/// The connector of all nodes that trust only the public certificate authorities.
static DEFAULT_CONNECTOR: LazyLock<TlsConnector> = LazyLock::new(|| build_connector(public_roots()));

/// A handle to a node's certificates. Clones share them, so they can be replaced while the node is running.
///
/// By default, the node trusts the public certificate authorities, and cannot accept secure connections.
#[derive(Clone, Default)]
pub struct Certificates(Arc<RwLock<Option<Settings>>>);

struct Settings {
    client: TlsConnector,
    server: tls::Config,
}

/// The certificate chain that a node presents, and the private key of its first certificate.
pub struct ServerCertificate {
    pub chain: Vec<CertificateDer<'static>>,
    pub key: PrivateKeyDer<'static>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub enum CertificateError {
    #[error("a certificate is damaged")]
    DamagedCertificate,
    #[error("the private key is damaged or encrypted")]
    DamagedKey,
    #[error(
        "the type or size of the private key is not supported; use ECDSA with P-256 or P-384, Ed25519, or RSA with 2,048 \
         to 4,096 bits"
    )]
    UnsupportedKey,
    #[error("the private key does not match the first certificate")]
    WrongKey,
}

impl Certificates {
    /// Replaces the certificates for all future connections. `trusted` is used in addition to the public authorities.
    ///
    /// # Errors
    /// Returns an error, and changes nothing, if a certificate or the key cannot be used.
    pub fn replace(
        &self,
        trusted: &[CertificateDer<'static>],
        own: Option<ServerCertificate>,
    ) -> Result<(), CertificateError> {
        let mut roots = public_roots();
        for certificate in trusted {
            roots.add(certificate.clone()).map_err(|_| CertificateError::DamagedCertificate)?;
        }
        let server = match own {
            Some(own) => build_server_config(&own)?,
            None => tls::Config::client(),
        };

        *self.0.write() = Some(Settings { client: build_connector(roots), server });
        Ok(())
    }

    pub(super) fn connector(&self) -> TlsConnector {
        match &*self.0.read() {
            Some(settings) => settings.client.clone(),
            None => DEFAULT_CONNECTOR.clone(),
        }
    }

    /// Returns the settings for listeners, or `None` if no certificates were ever set.
    pub(super) fn server_config(&self) -> Option<tls::Config> {
        self.0.read().as_ref().map(|settings| settings.server.clone())
    }
}

impl fmt::Debug for Certificates {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Certificates").finish_non_exhaustive()
    }
}

fn public_roots() -> RootCertStore {
    RootCertStore { roots: webpki_roots::TLS_SERVER_ROOTS.to_vec() }
}

fn build_connector(roots: RootCertStore) -> TlsConnector {
    let config = ClientConfig::builder_with_provider(aws_lc_rs::default_provider().into())
        .with_safe_default_protocol_versions()
        .expect("the provider supports the default protocol versions")
        .with_root_certificates(roots)
        .with_no_client_auth();
    Arc::new(config).into()
}

fn build_server_config(own: &ServerCertificate) -> Result<tls::Config, CertificateError> {
    // libp2p panics if it cannot recognize the DER format of a key, so the format is checked here first.
    let key = own.key.secret_der();
    PrivateKeyDer::try_from(key).map_err(|_| CertificateError::DamagedKey)?;
    ring::sign::any_supported_type(&own.key).map_err(|_| CertificateError::UnsupportedKey)?;

    let chain = own.chain.iter().map(|certificate| tls::Certificate::new(certificate.to_vec()));
    tls::Config::new(tls::PrivateKey::new(key.to_vec()), chain).map_err(|_| CertificateError::WrongKey)
}
