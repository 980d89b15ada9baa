//! Materializers: the traits with which an application makes artifacts from registrations.

use std::sync::Arc;

use cfgsync_artifacts::ArtifactSet;
use cfgsync_core::{NodeRegistration, RegisterError};

use crate::{DynCfgsyncError, Expected, NodeArtifactsCatalog, RegistrationSnapshot};

/// Makes the artifacts of all nodes at once. Use it if readiness or content depends on the other nodes.
///
/// It may block. A [`CachedSnapshotMaterializer`](crate::CachedSnapshotMaterializer) runs one call at a time, and one successful call for a version of the registrations.
/// Keep values that must survive a new version, such as generated keys, in the materializer.
pub trait RegistrationSnapshotMaterializer: Send + Sync + 'static {
    /// The artifacts of all nodes, or `None` while they are not ready.
    ///
    /// # Errors
    /// The artifacts cannot be made. Waiting requests get the error, and the next request tries again.
    fn materialize_snapshot(
        &self,
        registrations: &RegistrationSnapshot,
    ) -> Result<Option<NodeArtifactsCatalog>, DynCfgsyncError>;

    /// The expected nodes, for messages only; [`Self::materialize_snapshot`] decides readiness.
    fn expected(&self) -> Expected {
        Expected::Unknown
    }

    /// Whether this node may register; by default every node may. It must not block.
    ///
    /// # Errors
    /// [`RegisterError::Unknown`] for a node that may not.
    fn admit(&self, identifier: &str) -> Result<(), RegisterError> {
        let _ = identifier;
        Ok(())
    }
}

/// Makes the artifacts of one node.
///
/// It may block, and is called once for each node and version of the registrations. If many nodes wait for each other, a [`RegistrationSnapshotMaterializer`] needs far fewer calls.
pub trait NodeArtifactsMaterializer: Send + Sync + 'static {
    /// The artifacts of the node, or `None` while they are not ready.
    ///
    /// # Errors
    /// As for [`RegistrationSnapshotMaterializer::materialize_snapshot`].
    fn materialize(
        &self,
        registration: &NodeRegistration,
        registrations: &RegistrationSnapshot,
    ) -> Result<Option<ArtifactSet>, DynCfgsyncError>;

    /// The expected nodes, for messages only.
    fn expected(&self) -> Expected {
        Expected::Unknown
    }
}

impl<M: RegistrationSnapshotMaterializer + ?Sized> RegistrationSnapshotMaterializer for Arc<M> {
    fn materialize_snapshot(
        &self,
        registrations: &RegistrationSnapshot,
    ) -> Result<Option<NodeArtifactsCatalog>, DynCfgsyncError> {
        (**self).materialize_snapshot(registrations)
    }

    fn expected(&self) -> Expected {
        (**self).expected()
    }

    fn admit(&self, identifier: &str) -> Result<(), RegisterError> {
        (**self).admit(identifier)
    }
}

impl<M: NodeArtifactsMaterializer + ?Sized> NodeArtifactsMaterializer for Arc<M> {
    fn materialize(
        &self,
        registration: &NodeRegistration,
        registrations: &RegistrationSnapshot,
    ) -> Result<Option<ArtifactSet>, DynCfgsyncError> {
        (**self).materialize(registration, registrations)
    }

    fn expected(&self) -> Expected {
        (**self).expected()
    }
}
