//! Deployment adapter: artifacts from typed metadata.

use std::net::IpAddr;

use cfgsync_artifacts::ArtifactFile;
use cfgsync_core::{MetadataError, NodeRegistration, RegisterError};
use serde::de::DeserializeOwned;

use crate::{
    DynCfgsyncError, Expected, NodeArtifacts, NodeArtifactsCatalog, RegistrationSnapshot,
    RegistrationSnapshotMaterializer,
};

/// The rules of an application: the metadata of its nodes, the nodes that it expects, and their files.
///
/// [`DeploymentMaterializer`] turns it into a [`RegistrationSnapshotMaterializer`].
pub trait DeploymentAdapter: Send + Sync + 'static {
    /// The metadata of a node; `()` if nodes send none.
    type Metadata: DeserializeOwned;

    /// The nodes that must register before any node gets its files.
    fn expected(&self) -> Expected;

    /// Whether this node may register; by default every node may. It must not block.
    ///
    /// # Errors
    /// [`RegisterError::Unknown`] for a node that may not.
    fn admit(&self, identifier: &str) -> Result<(), RegisterError> {
        let _ = identifier;
        Ok(())
    }

    /// The files of `node`, which is one of `all`; `all` is sorted by identifier. Called after the expected nodes have registered.
    ///
    /// # Errors
    /// The files cannot be made.
    fn artifacts(
        &self,
        node: &TypedRegistration<Self::Metadata>,
        all: &[TypedRegistration<Self::Metadata>],
    ) -> Result<Vec<ArtifactFile>, DynCfgsyncError>;

    /// Files that every node gets in addition to its own.
    ///
    /// # Errors
    /// As for [`DeploymentAdapter::artifacts`].
    fn shared(
        &self,
        all: &[TypedRegistration<Self::Metadata>],
    ) -> Result<Vec<ArtifactFile>, DynCfgsyncError> {
        let _ = all;
        Ok(Vec::new())
    }
}

/// A registration with typed metadata.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TypedRegistration<M> {
    /// The node's name.
    pub identifier: String,
    /// The address at which other nodes reach it.
    pub ip: IpAddr,
    /// Its metadata.
    pub metadata: M,
}

impl<M: DeserializeOwned> TryFrom<&NodeRegistration> for TypedRegistration<M> {
    type Error = MetadataError;

    fn try_from(registration: &NodeRegistration) -> Result<Self, MetadataError> {
        Ok(Self {
            identifier: registration.identifier.clone(),
            ip: registration.ip,
            metadata: registration.parse_metadata()?,
        })
    }
}

/// A [`DeploymentAdapter`] as a materializer of the whole set.
///
/// If the metadata of a node have another type, all nodes get an error with its name, until it registers again.
#[derive(Debug, Clone)]
pub struct DeploymentMaterializer<A>(A);

impl<A: DeploymentAdapter> DeploymentMaterializer<A> {
    /// A materializer that asks `adapter`.
    pub fn new(adapter: A) -> Self {
        Self(adapter)
    }
}

impl<A: DeploymentAdapter> RegistrationSnapshotMaterializer for DeploymentMaterializer<A> {
    fn materialize_snapshot(
        &self,
        registrations: &RegistrationSnapshot,
    ) -> Result<Option<NodeArtifactsCatalog>, DynCfgsyncError> {
        if !self.0.expected().is_met_by(registrations) {
            return Ok(None);
        }
        let all: Vec<TypedRegistration<A::Metadata>> = registrations
            .iter()
            .map(TypedRegistration::try_from)
            .collect::<Result<_, _>>()?;
        let mut nodes = Vec::new();
        for node in &all {
            nodes.push(NodeArtifacts {
                identifier: node.identifier.clone(),
                files: self.0.artifacts(node, &all)?,
            });
        }
        let catalog = NodeArtifactsCatalog::new(nodes);
        Ok(Some(catalog.with_shared_files(self.0.shared(&all)?)))
    }

    fn expected(&self) -> Expected {
        self.0.expected()
    }

    fn admit(&self, identifier: &str) -> Result<(), RegisterError> {
        self.0.admit(identifier)
    }
}
