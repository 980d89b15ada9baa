//! Verifies the certificates of servers, by default with the authorities of the system.

use std::{
    io,
    sync::{Arc, LazyLock},
};

use rustls::{
    CertificateError, ClientConfig, ConfigBuilder, DigitallySignedStruct, Error, OtherError,
    RootCertStore, SignatureScheme,
    client::{
        WantsClientCert, WebPkiServerVerifier,
        danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier},
        verify_server_name,
    },
    crypto::{CryptoProvider, ring, verify_tls12_signature, verify_tls13_signature},
    pki_types::{CertificateDer, ServerName, UnixTime},
    server::ParsedCertificate,
};

/// Trusts the system's certificate authorities. They are read at the first `https` request: most nodes use `http`, some machines have no certificates, and reading them is slow.
pub(crate) fn system_config() -> ClientConfig {
    Verifier::SystemRoots.into_config().with_no_client_auth()
}

#[allow(
    deprecated,
    reason = "a newer rustls than the locked one would warn in every build of a user's crate"
)]
pub(crate) static PROVIDER: LazyLock<Arc<CryptoProvider>> =
    LazyLock::new(|| Arc::new(ring::default_provider()));

/// Verifies against the system's authorities; `None` if the system has no certificates.
static VERIFIER: LazyLock<Option<Arc<WebPkiServerVerifier>>> = LazyLock::new(|| {
    let mut roots = RootCertStore::empty();
    // Some system certificates cannot be parsed; the others suffice.
    roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
    WebPkiServerVerifier::builder_with_provider(Arc::new(roots), PROVIDER.clone())
        .build()
        .ok()
});

#[derive(Debug)]
pub(crate) enum Verifier {
    /// Verifies with [`VERIFIER`], which is created at the first use.
    SystemRoots,
    /// Trusts only the certificates of a user or a cluster.
    Private {
        chains: Arc<WebPkiServerVerifier>,
        trusted: Vec<CertificateDer<'static>>,
        /// Replaces the address of the server.
        name: Option<ServerName<'static>>,
    },
}

impl Verifier {
    pub(crate) fn into_config(self) -> ConfigBuilder<ClientConfig, WantsClientCert> {
        // An explicit provider: the process-wide default belongs to the program that uses this crate.
        ClientConfig::builder_with_provider(PROVIDER.clone())
            .with_safe_default_protocol_versions()
            .expect("ring supports TLS 1.2 and 1.3")
            .dangerous()
            .with_custom_certificate_verifier(Arc::new(self))
    }
}

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        server_name: &ServerName<'_>,
        ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let (chains, trusted, name) = match self {
            Self::Private {
                chains,
                trusted,
                name,
            } => (chains, &trusted[..], name.as_ref()),
            Self::SystemRoots => (VERIFIER.as_ref().ok_or_else(no_roots)?, &[][..], None),
        };
        let name = name.unwrap_or(server_name);
        match chains.verify_server_cert(end_entity, intermediates, name, ocsp_response, now) {
            // OpenSSL marks a self-signed certificate as an authority, which no chain may end in. Its dates have been checked by then.
            Err(Error::InvalidCertificate(CertificateError::Other(_)))
                if trusted.iter().any(|it| it == end_entity) =>
            {
                verify_server_name(&ParsedCertificate::try_from(end_entity)?, name)?;
                Ok(ServerCertVerified::assertion())
            }
            Err(Error::InvalidCertificate(
                cause @ (CertificateError::Other(_) | CertificateError::UnknownIssuer),
            )) => Err(untrusted(&cause)),
            verified => verified,
        }
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        dss: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        let algorithms = &PROVIDER.signature_verification_algorithms;
        verify_tls12_signature(message, cert, dss, algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        dss: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        let algorithms = &PROVIDER.signature_verification_algorithms;
        verify_tls13_signature(message, cert, dss, algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        PROVIDER
            .signature_verification_algorithms
            .supported_schemes()
    }
}

fn no_roots() -> Error {
    Error::General("this system has no CA certificates; install ca-certificates".to_owned())
}

fn untrusted(cause: &CertificateError) -> Error {
    let text = format!(
        "the certificate of the server is not trusted ({cause:?}); in an application file, `tls.ca` names that certificate or its authority"
    );
    Error::Other(OtherError(Arc::new(io::Error::other(text))))
}
