//! The registration of a node.

use std::net::IpAddr;

use serde::{Deserialize, Serialize, de::DeserializeOwned};
use serde_json::Value;
use thiserror::Error;

/// The registration of a node.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeRegistration {
    /// The name of the node, the same at every start.
    pub identifier: String,
    /// The address at which other nodes reach it.
    pub ip: IpAddr,
    /// Further data for the application.
    #[serde(default)]
    pub metadata: RegistrationPayload,
}

/// The metadata of a node: any JSON, which only the application interprets.
pub type RegistrationPayload = Value;

/// Metadata that do not have the type that the application expects.
#[derive(Debug, Error)]
#[error("the metadata of {identifier:?} do not have the expected type")]
pub struct MetadataError {
    identifier: String,
    source: serde_json::Error,
}

impl NodeRegistration {
    /// A registration without metadata.
    pub fn new(identifier: impl Into<String>, ip: IpAddr) -> Self {
        Self {
            identifier: identifier.into(),
            ip,
            metadata: Value::Null,
        }
    }

    /// The same registration with metadata.
    ///
    /// # Errors
    /// A value that cannot be written as JSON, such as a map whose keys are not strings.
    pub fn with_metadata<T: Serialize>(self, metadata: &T) -> serde_json::Result<Self> {
        Ok(Self {
            metadata: serde_json::to_value(metadata)?,
            ..self
        })
    }

    /// The metadata as a `T`.
    ///
    /// # Errors
    /// Metadata of another type.
    pub fn parse_metadata<T: DeserializeOwned>(&self) -> Result<T, MetadataError> {
        T::deserialize(&self.metadata).map_err(|source| MetadataError {
            identifier: self.identifier.clone(),
            source,
        })
    }
}
