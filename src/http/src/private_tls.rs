//! TLS with an authority and a client certificate of a cluster's own.

use std::{fmt::Display, sync::Arc};

use reqwest::Client;
use rustls::{
    ClientConfig, RootCertStore,
    client::WebPkiServerVerifier,
    pki_types::{CertificateDer, PrivateKeyDer, ServerName, pem::PemObject as _},
};
use thiserror::Error;

use crate::tls::{PROVIDER, Verifier, system_config};

/// The certificates of a client, in PEM.
#[derive(Clone, Copy)]
pub struct PrivateTls<'a> {
    /// The only authorities that it trusts. A server may also present one of these certificates itself.
    pub authorities: &'a str,
    /// Its certificate chain and its private key.
    pub identity: Option<(&'a str, &'a str)>,
    /// The name that it expects in the certificate of each server, instead of the host in the URL.
    pub server_name: Option<&'a str>,
}

/// Whom a client trusts, and what it presents. By default, it trusts the authorities of the system.
#[derive(Clone)]
pub struct TlsConfig(pub ClientConfig);

impl Default for TlsConfig {
    fn default() -> Self {
        Self(system_config())
    }
}

impl TlsConfig {
    /// A client like that of [`client`](crate::client), with these certificates.
    pub fn client(&self) -> Client {
        let builder = crate::builder().tls_backend_preconfigured(self.0.clone());
        builder.build().expect("the TLS configuration is valid")
    }
}

/// Certificates or a key that cannot be used. The message does not show them.
#[derive(Debug, Error)]
#[error("{0}")]
pub struct TlsError(String);

impl<'a> PrivateTls<'a> {
    /// A client that trusts `authorities` and presents `identity`.
    pub fn new(authorities: &'a str, identity: Option<(&'a str, &'a str)>) -> Self {
        Self {
            authorities,
            identity,
            server_name: None,
        }
    }

    /// Reads the certificates.
    ///
    /// # Errors
    /// A text that is not PEM, or a key that does not belong to its certificate.
    pub fn config(self) -> Result<TlsConfig, TlsError> {
        let config = self.verifier()?.into_config();
        let config = match self.identity {
            None => config.with_no_client_auth(),
            Some((chain, key)) => {
                let key = PrivateKeyDer::from_pem_slice(key.as_bytes()).map_err(|_| {
                    TlsError("the key is not a private key in PEM without a password".to_owned())
                })?;
                config
                    .with_client_auth_cert(certificates(chain, "the certificate")?, key)
                    .map_err(|error| TlsError(format!("unusable certificate or key: {error}")))?
            }
        };
        Ok(TlsConfig(config))
    }

    fn verifier(self) -> Result<Verifier, TlsError> {
        let invalid = |error: &dyn Display| TlsError(format!("invalid authority: {error}"));
        let trusted = certificates(self.authorities, "the authority")?;
        let mut roots = RootCertStore::empty();
        for certificate in &trusted {
            let added = roots.add(certificate.clone());
            added.map_err(|error| invalid(&error))?;
        }
        let chains =
            WebPkiServerVerifier::builder_with_provider(Arc::new(roots), Arc::clone(&PROVIDER));
        let name = self.server_name.map(|name| {
            ServerName::try_from(name.to_owned()).map_err(|_| {
                TlsError(format!(
                    "the server name {name:?} is not a host name such as node.example"
                ))
            })
        });
        Ok(Verifier::Private {
            chains: chains.build().map_err(|error| invalid(&error))?,
            trusted,
            name: name.transpose()?,
        })
    }
}

fn certificates(pem: &str, subject: &str) -> Result<Vec<CertificateDer<'static>>, TlsError> {
    let found: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(pem.as_bytes()).collect();
    let found = found.ok().filter(|found| !found.is_empty());
    found.ok_or_else(|| TlsError(format!("{subject} is not a certificate in PEM")))
}
