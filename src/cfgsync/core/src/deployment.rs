//! Deployment: rules that make the files of a node for each request, and the source that serves them.

use std::{collections::BTreeSet, sync::Arc};

use cfgsync_artifacts::{ArtifactFile, ArtifactSet};
use tokio::sync::watch;
use trellis_macros::async_trait;

use crate::{
    ConfigResolution, DynCfgsyncError, NodeArtifactsBundle, NodeArtifactsPayload, NodeConfigSource,
    NodeRegistration, Nodes, NotReady, RegisterError, RegisterOutcome, RegistrationLimits,
    RegistrationOverview, RegistrationStore, source::NAMED_MAX,
};

/// The rules of an application: which nodes it expects, and which files each of them gets.
///
/// Methods are called for many nodes at once and must not block for long.
pub trait Deployment: Send + Sync + 'static {
    /// The data of a registered node; [`NodeRegistration`] for registrations over HTTP.
    type Node;
    /// Why the files of a node cannot be made.
    type Error;

    /// How many nodes must register before any of them gets its files.
    fn expected(&self) -> usize {
        0
    }

    /// The only nodes that may register; `None` if every node may.
    fn members(&self) -> Option<&BTreeSet<String>> {
        None
    }

    /// The files of `node`, which is one of the registered `nodes`. Called for each request.
    ///
    /// # Errors
    /// The files cannot be made.
    fn files(
        &self,
        node: &Self::Node,
        nodes: &Nodes<Self::Node>,
    ) -> Result<Vec<ArtifactFile>, Self::Error>;
}

/// Serves the files that a [`Deployment`] makes.
#[derive(Debug)]
pub struct DeploymentSource<D> {
    deployment: D,
    pub(crate) store: Arc<RegistrationStore>,
    needs_registration: bool,
    /// Increases only once the expected nodes have registered, so that waiting requests do not wake earlier.
    complete: watch::Sender<u64>,
}

/// Serves each node of a bundle its own files and the shared ones, and refuses other nodes.
pub type BundleConfigSource = DeploymentSource<NodeArtifactsBundle>;

impl BundleConfigSource {
    /// A source of `bundle`, whose nodes need not register.
    pub fn new(bundle: &NodeArtifactsBundle) -> Self {
        Self {
            needs_registration: false,
            ..Self::from(bundle.clone())
        }
    }
}

/// A source that serves registered nodes only.
impl<D: Deployment> From<D> for DeploymentSource<D> {
    fn from(deployment: D) -> Self {
        let mut limits = RegistrationLimits::default();
        if let Some(members) = deployment.members() {
            // Other nodes cannot register.
            limits.nodes_max = members.len();
        }
        Self {
            deployment,
            store: Arc::new(RegistrationStore::new(limits)),
            needs_registration: true,
            complete: watch::Sender::new(0),
        }
    }
}

impl<D: Deployment> DeploymentSource<D> {
    fn admit(&self, identifier: &str) -> Result<(), RegisterError> {
        match self.deployment.members() {
            Some(members) if !members.contains(identifier) => {
                Err(RegisterError::unknown(identifier, members))
            }
            _ => Ok(()),
        }
    }

    fn is_complete(&self) -> bool {
        self.store.len() >= self.deployment.expected()
    }

    /// The first `limit` members that have not registered.
    fn missing(&self, limit: usize) -> Vec<String> {
        let members = self.deployment.members().into_iter().flatten();
        let missing = members.filter(|name| !self.store.contains(name));
        missing.take(limit).cloned().collect()
    }
}

#[async_trait]
impl<D> NodeConfigSource for DeploymentSource<D>
where
    D: Deployment<Node = NodeRegistration>,
    D::Error: Into<DynCfgsyncError>,
{
    async fn register(
        &self,
        registration: NodeRegistration,
    ) -> Result<RegisterOutcome, RegisterError> {
        self.admit(&registration.identifier)?;
        let outcome = self.store.register(registration)?;
        if outcome == RegisterOutcome::New && self.is_complete() {
            self.complete.send_modify(|version| *version += 1);
        }
        Ok(outcome)
    }

    async fn resolve(
        &self,
        registration: &NodeRegistration,
    ) -> Result<ConfigResolution, DynCfgsyncError> {
        let identifier = &registration.identifier;
        if let Err(unknown) = self.admit(identifier) {
            return Ok(ConfigResolution::Missing(unknown.to_string()));
        }
        if self.needs_registration && !self.store.contains(identifier) {
            return Ok(ConfigResolution::unregistered(identifier));
        }
        if !self.is_complete() {
            return Ok(ConfigResolution::NotReady(NotReady {
                // Listing all for each of 10,000 waiting nodes would take seconds.
                missing: self.missing(NAMED_MAX),
                registered: self.store.len(),
                expected: Some(self.deployment.expected()),
            }));
        }
        let files = self.store.files(&self.deployment, registration);
        let files = ArtifactSet::new(files.map_err(Into::into)?)?;
        Ok(ConfigResolution::Ready(Arc::new(
            NodeArtifactsPayload::new(files),
        )))
    }

    fn changes(&self) -> watch::Receiver<u64> {
        self.complete.subscribe()
    }

    fn overview(&self) -> RegistrationOverview {
        let expected = match self.deployment.expected() {
            0 => self.deployment.members().map(BTreeSet::len),
            count => Some(count),
        };
        self.store
            .overview(self.is_complete(), expected, self.missing(usize::MAX))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::BundleNode;

    /// Waits for the nodes `n10` to `n29`.
    fn source() -> BundleConfigSource {
        let nodes = (10..30).map(|index| BundleNode {
            identifier: format!("n{index}"),
            files: ArtifactSet::default(),
        });
        let bundle = NodeArtifactsBundle::new(nodes, ArtifactSet::default());
        bundle.unwrap().wait_for_all().into()
    }

    fn node(index: usize) -> NodeRegistration {
        NodeRegistration::new(format!("n{index}"), [10, 0, 0, 1].into())
    }

    #[tokio::test]
    async fn only_the_last_registration_wakes_waiting_requests() {
        let source = source();
        let changes = source.changes();
        for index in 10..30 {
            assert!(!changes.has_changed().unwrap());
            source.register(node(index)).await.unwrap();
        }
        assert!(changes.has_changed().unwrap());
        let resolution = source.resolve(&node(10)).await.unwrap();
        std::assert_matches!(resolution, ConfigResolution::Ready(_));
    }

    #[tokio::test]
    async fn messages_name_ten_nodes_and_count_the_others() {
        let source = source();
        assert_eq!(
            source.register(node(1)).await.unwrap_err().to_string(),
            "\"n1\" is not a node of this deployment; known nodes: n10, n11, n12, n13, n14, n15, n16, n17, n18, n19 and 10 more"
        );
        source.register(node(11)).await.unwrap();
        let ConfigResolution::NotReady(reason) = source.resolve(&node(11)).await.unwrap() else {
            panic!("the source does not wait");
        };
        assert_eq!(
            reason.to_string(),
            "not ready: 1 of 20 registered, missing n10, n12, n13, n14, n15, n16, n17, n18, n19, n20 and 9 more"
        );
        assert_eq!(source.overview().missing.len(), 19);
    }
}
