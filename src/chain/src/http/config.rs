//! The address, the credentials and the time limit for a node.

use std::{fmt, sync::Arc, time::Duration};

use readable::NodeUrl;
use thiserror::Error;
use trellis_domain::Credential;

/// The connection settings of a node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HttpConfig {
    /// The name of the node in errors.
    pub name: Arc<str>,
    /// Its address: `http` or `https`, with a path if it is behind a gateway.
    pub url: NodeUrl,
    /// The credentials.
    pub auth: HttpAuth,
    /// The time limit of a call.
    pub within: Duration,
}

impl HttpConfig {
    /// A node with a limit of ten seconds.
    pub fn new(name: impl Into<Arc<str>>, url: NodeUrl, auth: HttpAuth) -> Self {
        Self {
            name: name.into(),
            url,
            auth,
            within: Duration::from_secs(10),
        }
    }

    /// An id for a node on this machine that reports none: its port, under any name of the loopback.
    pub fn loopback_id(&self) -> Option<String> {
        let url = self.url.expose();
        let is_local = matches!(url.host_str(), Some("localhost" | "127.0.0.1" | "[::1]"));
        // A gateway can have several nodes behind one port.
        let is_direct = url.path() == "/" && url.query().is_none();
        let port = url.port_or_known_default()?;
        (is_local && is_direct).then(|| format!("localhost:{port}"))
    }
}

/// Credentials. `Debug` hides passwords and tokens.
#[derive(Clone, Default, PartialEq, Eq)]
pub enum HttpAuth {
    /// No credentials.
    #[default]
    None,
    /// A user with a password.
    Basic {
        /// The user.
        user: String,
        /// The password.
        password: String,
    },
    /// A bearer token.
    Bearer(String),
}

impl HttpAuth {
    /// The credentials of a node that has this `credential`.
    #[doc(hidden)]
    pub fn of(credential: Option<&Credential>) -> Self {
        match credential {
            None => Self::None,
            Some(Credential::Basic { user, password }) => Self::Basic {
                user: user.clone(),
                password: password.expose().to_owned(),
            },
            Some(Credential::Bearer(token)) => Self::Bearer(token.expose().to_owned()),
        }
    }
}

impl fmt::Debug for HttpAuth {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::None => f.write_str("None"),
            Self::Basic { user, .. } => write!(f, "Basic {{ user: {user:?}, password: *** }}"),
            Self::Bearer(_) => f.write_str("Bearer(***)"),
        }
    }
}

/// An invalid configuration.
#[derive(Clone, Debug, Error, PartialEq, Eq)]
#[non_exhaustive]
pub enum HttpConfigError {
    /// Neither `http` nor `https`.
    #[error("unknown scheme {scheme:?}; use http or https")]
    Scheme {
        /// The scheme.
        scheme: String,
    },
    /// A user or a password in the address, where it would be shown.
    #[error("the address contains a credential; set it separately")]
    CredentialInUrl,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn debug_output_hides_passwords_tokens_and_keys() {
        let shown = |auth| {
            let url = "http://localhost/KEY".parse().unwrap();
            format!("{:?}", HttpConfig::new("NODE_1", url, auth))
        };
        let basic = shown(HttpAuth::Basic {
            user: "u".to_owned(),
            password: "hidden".to_owned(),
        });
        let bearer = shown(HttpAuth::Bearer("hidden".to_owned()));

        assert!(basic.contains("Basic { user: \"u\", password: *** }"));
        assert!(bearer.contains("Bearer(***)"));
        for secret in ["hidden", "KEY"] {
            assert!(!basic.contains(secret) && !bearer.contains(secret));
        }
    }
}
