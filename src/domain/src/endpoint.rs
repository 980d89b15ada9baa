//! Endpoints: the addresses of nodes, in canonical form.

use std::{
    fmt,
    net::{IpAddr, Ipv4Addr, Ipv6Addr},
    str::FromStr,
};

use readable::NodeUrl;
use serde::{Deserialize, Serialize};
use thiserror::Error;
use url::{Host, Url};

use crate::EndpointName;

/// A text that is not a valid endpoint.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum EndpointError {
    /// Not a URL.
    #[error("{text:?} is not a URL such as http://10.0.0.2:8080")]
    NotUrl {
        /// The rejected text.
        text: String,
        /// The error of the URL parser.
        #[source]
        source: url::ParseError,
    },
    /// A URL without a host.
    #[error("{text:?} names no host")]
    NoHost {
        /// The rejected text.
        text: String,
    },
    /// No port, and a scheme without a default port.
    #[error("{text:?} names no port, and its scheme has no default port")]
    NoPort {
        /// The rejected text.
        text: String,
    },
    /// A user or password in the address, which would show in logs and reports.
    #[error(
        "an address must not contain a user or password; credentials come from the environment or a file"
    )]
    Credentials,
    /// An IPv6 address without brackets, which is ambiguous with a port.
    #[error("{text:?} is an IPv6 address without brackets; write it as [address]:port")]
    NoBrackets {
        /// The rejected text.
        text: String,
    },
}

/// A host and a port in canonical form.
///
/// `localhost`, `127.0.0.1`, `::1` and their IPv4-mapped forms are equal. Other host names are compared in lower case and never resolved.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct HostPort {
    host: String,
    port: u16,
}

impl HostPort {
    /// Canonicalises `host`.
    pub fn new(host: &str, port: u16) -> Self {
        let unbracketed = host.strip_circumfix('[', ']');
        let bare = unbracketed.unwrap_or(host).trim_end_matches('.');
        let host = match bare.parse::<IpAddr>() {
            Ok(ip) => canonical_ip(ip).to_string(),
            Err(_) if bare.eq_ignore_ascii_case("localhost") => Ipv4Addr::LOCALHOST.to_string(),
            Err(_) => bare.to_ascii_lowercase(),
        };
        Self { host, port }
    }

    /// The canonical host: an address or a lower-case name.
    pub fn host(&self) -> &str {
        &self.host
    }

    /// The port.
    pub fn port(&self) -> u16 {
        self.port
    }
}

fn canonical_ip(ip: IpAddr) -> IpAddr {
    match ip.to_canonical() {
        IpAddr::V6(v6) if v6.is_loopback() => IpAddr::V4(Ipv4Addr::LOCALHOST),
        canonical => canonical,
    }
}

impl fmt::Display for HostPort {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.host.contains(':') {
            write!(f, "[{}]:{}", self.host, self.port)
        } else {
            write!(f, "{}:{}", self.host, self.port)
        }
    }
}

/// An address of a node and the name of its protocol. `Display` hides keys in the address; `Serialize` does not.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Endpoint {
    name: EndpointName,
    #[serde(rename = "place")]
    address: HostPort,
    #[serde(with = "as_written")]
    url: NodeUrl,
    /// The address for other nodes, if it differs.
    #[serde(
        rename = "peer_place",
        default,
        skip_serializing_if = "Option::is_none"
    )]
    peer_address: Option<HostPort>,
}

impl Endpoint {
    /// Parses `url` as the endpoint `name`.
    ///
    /// # Errors
    /// Rejects a text that is not a URL, has no host or port, or contains credentials.
    pub fn new(name: EndpointName, url: &str) -> Result<Self, EndpointError> {
        let text = redacted(url);
        let url = Url::parse(url).map_err(|source| EndpointError::NotUrl {
            text: text.clone(),
            source,
        })?;
        if !url.username().is_empty() || url.password().is_some() {
            return Err(EndpointError::Credentials);
        }
        let host = match url.host() {
            Some(Host::Domain(name)) if !name.is_empty() => name.to_owned(),
            Some(Host::Ipv4(ip)) => ip.to_string(),
            Some(Host::Ipv6(ip)) => ip.to_string(),
            _ => return Err(EndpointError::NoHost { text }),
        };
        let Some(port) = url.port_or_known_default() else {
            return Err(EndpointError::NoPort { text });
        };
        let url = NodeUrl::from(url);
        url.conceal_keys();
        Ok(Self {
            name,
            address: HostPort::new(&host, port),
            url,
            peer_address: None,
        })
    }

    /// The same endpoint with another address for other nodes.
    #[must_use]
    pub fn with_peer_address(self, address: HostPort) -> Self {
        Self {
            peer_address: Some(address),
            ..self
        }
    }

    /// The name of the protocol, such as `http`.
    pub fn name(&self) -> &EndpointName {
        &self.name
    }

    /// Whether it only identifies a node that listens on no port.
    pub fn is_placeholder(&self) -> bool {
        self.name.as_str() == "unused"
    }

    /// The canonical host and port.
    pub fn address(&self) -> &HostPort {
        &self.address
    }

    /// The address that other nodes use. The harness reaches a node in a container at a published port instead.
    pub fn peer_address(&self) -> &HostPort {
        self.peer_address.as_ref().unwrap_or(&self.address)
    }

    /// Path and query without a trailing slash; usually empty. May contain a key.
    pub(crate) fn path_and_query(&self) -> String {
        let url = self.url.expose();
        let query = url.query().map(|query| format!("?{query}"));
        let path = url.path().trim_end_matches('/');
        format!("{path}{}", query.unwrap_or_default())
    }

    /// The URL as it was given.
    pub fn url(&self) -> &NodeUrl {
        &self.url
    }
}

/// Removes user info, path and query, so that an error message cannot show a password or key from an invalid address.
fn redacted(text: &str) -> String {
    let (hidden, rest) = match text.rsplit_once('@') {
        Some((_, rest)) => ("..@", rest),
        None => ("", text),
    };
    let (scheme, rest) = rest.split_once("://").unwrap_or(("", rest));
    let colon = if scheme.is_empty() { "" } else { "://" };
    let host = rest.split(['/', '?', '#']).next().unwrap_or_default();
    let path = if host.len() < rest.len() { "/.." } else { "" };
    format!("{hidden}{scheme}{colon}{host}{path}")
}

/// Serialises the URL in full, for other Trellis processes.
mod as_written {
    use readable::NodeUrl;
    use serde::{Deserialize as _, Deserializer, Serialize as _, Serializer};
    use url::Url;

    pub(super) fn serialize<S: Serializer>(url: &NodeUrl, to: S) -> Result<S::Ok, S::Error> {
        url.expose().serialize(to)
    }

    pub(super) fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<NodeUrl, D::Error> {
        Ok(Url::deserialize(from)?.into())
    }
}

impl fmt::Display for Endpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}={}", self.name, self.url)
    }
}

impl FromStr for HostPort {
    type Err = EndpointError;

    /// `host:port`; an IPv6 address is in brackets.
    fn from_str(text: &str) -> Result<Self, EndpointError> {
        if text.contains('@') {
            return Err(EndpointError::Credentials);
        }
        let refused = || text.to_owned();
        let Some((host, port)) = text.rsplit_once(':') else {
            return Err(EndpointError::NoPort { text: refused() });
        };
        let in_brackets = host.starts_with('[') && host.ends_with(']');
        if text.parse::<Ipv6Addr>().is_ok() || (host.contains(':') && !in_brackets) {
            return Err(EndpointError::NoBrackets { text: refused() });
        }
        if host.is_empty() || host == "[]" {
            return Err(EndpointError::NoHost { text: refused() });
        }
        let port = port
            .parse()
            .map_err(|_| EndpointError::NoPort { text: refused() })?;
        Ok(Self::new(host, port))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn http(url: &str) -> Result<Endpoint, EndpointError> {
        Endpoint::new("http".parse().unwrap(), url)
    }

    #[test]
    fn equivalent_addresses_are_equal() {
        let expected = HostPort::new("127.0.0.1", 80);
        for url in [
            "http://127.0.0.1",
            "http://localhost",
            "http://LOCALHOST:80/",
            "http://[::1]/state",
            "http://[::ffff:127.0.0.1]:80",
            "http://[::ffff:7f00:1]",
            "http://[0:0:0:0:0:0:0:1]",
            "http://localhost.",
            "http://0x7f.1",
            "ws://localhost",
            "grpc://Localhost:80",
            "grpc://[::FFFF:127.0.0.1]:80",
        ] {
            assert_eq!(http(url).unwrap().address(), &expected, "{url}");
        }
        for text in ["localhost:80", "[::1]:80", "[::ffff:127.0.0.1]:80"] {
            assert_eq!(text.parse::<HostPort>().unwrap(), expected, "{text}");
        }
        for other in ["http://127.0.0.2", "https://127.0.0.1", "http://[::2]"] {
            assert_ne!(http(other).unwrap().address(), &expected, "{other}");
        }
        assert_eq!(
            http("https://n").unwrap().address(),
            http("wss://N:443").unwrap().address()
        );
        assert_ne!(http("http://localhost:81").unwrap().address(), &expected);
        assert_eq!(
            "[::ffff:10.0.0.1]:7".parse::<HostPort>().unwrap(),
            HostPort::new("10.0.0.1", 7)
        );
    }

    #[test]
    fn credentials_in_a_url_are_rejected_and_not_shown() {
        for bad in [
            "http://me:secret@host:1/",
            "http://me:secret@ho st:1/",
            "http:me:secret@host",
            "tcp:me:secret@host:1",
            "tcp://me:secret@host",
            "me:secret@host:1",
            "me:secret@host",
        ] {
            let error = http(bad).unwrap_err();
            assert!(!format!("{error} {error:?}").contains("secret"), "{error}");
            let error = bad.parse::<HostPort>().unwrap_err();
            assert!(!format!("{error} {error:?}").contains("secret"), "{error}");
        }
        let error = http("http://me:secret@host:1/").unwrap_err().to_string();
        assert!(
            error.ends_with("credentials come from the environment or a file"),
            "{error}"
        );
    }

    #[test]
    fn keys_in_a_url_are_not_shown() {
        let endpoint = http("https://host/v2/MY-KEY?apikey=MY-KEY").unwrap();
        assert_eq!(endpoint.to_string(), "http=https://host/v2/***?apikey=***");
        assert!(!format!("{endpoint:?}").contains("MY-KEY"));
        for bad in [
            "host/v2/MY-KEY",
            "https://ho st/MY-KEY",
            "tcp://host?MY-KEY",
            "https:///MY-KEY",
        ] {
            if let Err(error) = http(bad) {
                assert!(!format!("{error} {error:?}").contains("MY-KEY"), "{error}");
            }
        }
    }

    #[test]
    fn an_error_names_the_missing_part() {
        assert!(http("10.0.0.1:80").is_err());
        std::assert_matches!(http("tcp://10.0.0.1"), Err(EndpointError::NoPort { .. }));
        std::assert_matches!(
            "host".parse::<HostPort>(),
            Err(EndpointError::NoPort { .. })
        );
        for text in ["::1", "::1:80", "fe80::1:80"] {
            let error = text.parse::<HostPort>().unwrap_err();
            std::assert_matches!(error, EndpointError::NoBrackets { .. }, "{error}");
        }
        std::assert_matches!(":80".parse::<HostPort>(), Err(EndpointError::NoHost { .. }));
    }
}
