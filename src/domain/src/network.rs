//! The network identity of a node, compared across nodes before a scenario begins.

use std::fmt;

use serde::{Deserialize, Serialize};
use thiserror::Error;

/// The network identity that a node reports. `None` means unknown, and matches any value.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct NetworkIdentity {
    /// Network or chain id, or cluster name.
    pub network: Option<String>,
    /// Genesis block or first configuration, in the application's format.
    pub genesis: Option<String>,
    /// Protocol version between nodes.
    pub protocol: Option<String>,
    /// Version of the client API.
    pub api: Option<String>,
    /// Kind of authentication, such as `none` or `basic`; never a credential.
    pub auth: Option<String>,
}

/// The policy for scenarios in which some nodes do not report their whole network identity.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum UnknownIdentity {
    /// Continue.
    #[default]
    Allow,
    /// Fail if some nodes report a field and others do not.
    Refuse,
}

/// A field that differs between two nodes.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error("{field} is {left:?} on one side and {right:?} on the other")]
pub struct NetworkMismatch {
    /// The name of the field in [`NetworkIdentity`].
    pub field: &'static str,
    /// One value.
    pub left: String,
    /// The other value.
    pub right: String,
}

impl NetworkIdentity {
    /// The fields and their names, in declaration order.
    pub fn fields(&self) -> [(&'static str, Option<&str>); 5] {
        [
            ("network", self.network.as_deref()),
            ("genesis", self.genesis.as_deref()),
            ("protocol", self.protocol.as_deref()),
            ("api", self.api.as_deref()),
            ("auth", self.auth.as_deref()),
        ]
    }

    /// Combines the known fields of both.
    ///
    /// # Errors
    /// The first field with two different values.
    pub fn joined(&self, other: &Self) -> Result<Self, NetworkMismatch> {
        for ((field, left), (_, right)) in self.fields().into_iter().zip(other.fields()) {
            if let Some((left, right)) = left.zip(right).filter(|(left, right)| left != right) {
                let (left, right) = (left.to_owned(), right.to_owned());
                return Err(NetworkMismatch { field, left, right });
            }
        }
        let either =
            |left: &Option<String>, right: &Option<String>| left.clone().or_else(|| right.clone());
        Ok(Self {
            network: either(&self.network, &other.network),
            genesis: either(&self.genesis, &other.genesis),
            protocol: either(&self.protocol, &other.protocol),
            api: either(&self.api, &other.api),
            auth: either(&self.auth, &other.auth),
        })
    }
}

impl fmt::Display for NetworkIdentity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (position, (field, value)) in self.fields().into_iter().enumerate() {
            let separator = if position == 0 { "" } else { ", " };
            write!(f, "{separator}{field} {}", value.unwrap_or("unknown"))?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn on(network: &str) -> NetworkIdentity {
        NetworkIdentity {
            network: Some(network.to_owned()),
            ..NetworkIdentity::default()
        }
    }

    #[test]
    fn an_unknown_field_matches_any_value() {
        let unknown = NetworkIdentity::default();
        assert_eq!(on("a").joined(&unknown).unwrap(), on("a"));
        assert_eq!(unknown.joined(&on("a")).unwrap(), on("a"));
    }

    #[test]
    fn a_mismatch_names_the_field_and_both_values() {
        let mismatch = on("a").joined(&on("b")).unwrap_err();
        assert_eq!(
            mismatch.to_string(),
            r#"network is "a" on one side and "b" on the other"#
        );
    }
}
