//! Registry: the registered nodes of a deployment, and the files that are made for them.

use std::collections::{BTreeMap, BTreeSet};

use tokio::sync::watch;

use crate::ArtifactFile;

/// How many names a message lists.
const NAMES_MAX: usize = 10;

/// Registered nodes by identifier.
pub type Nodes<N> = BTreeMap<String, N>;

/// The rules of an application: which nodes it expects, and which files each of them gets.
///
/// Methods are called for many nodes at once and must not block for long.
pub trait Deployment: Send + Sync + 'static {
    /// The data of a registered node; [`NodeRegistration`](crate::NodeRegistration) for registrations over HTTP.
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

/// The registered nodes of a deployment.
pub struct Registry<D: Deployment> {
    deployment: D,
    nodes: watch::Sender<Nodes<D::Node>>,
}

impl<D: Deployment> Registry<D> {
    /// A registry without nodes.
    pub fn new(deployment: D) -> Self {
        Self {
            deployment,
            nodes: watch::Sender::new(Nodes::new()),
        }
    }

    /// The rules of the application.
    pub fn deployment(&self) -> &D {
        &self.deployment
    }

    /// The registered nodes. No node can register while the result is in use.
    pub fn nodes(&self) -> watch::Ref<'_, Nodes<D::Node>> {
        self.nodes.borrow()
    }

    /// Registers a node, in place of an earlier registration with the same identifier.
    pub fn register(&self, identifier: impl Into<String>, node: D::Node) {
        self.nodes.send_if_modified(|nodes| {
            nodes.insert(identifier.into(), node);
            // Earlier registrations would wake every waiting request needlessly.
            nodes.len() >= self.deployment.expected()
        });
    }

    /// The files of `node` among the registered nodes.
    ///
    /// # Errors
    /// As for [`Deployment::files`].
    pub fn files(&self, node: &D::Node) -> Result<Vec<ArtifactFile>, D::Error> {
        self.deployment.files(node, &self.nodes.borrow())
    }

    /// Waits until all expected nodes have registered.
    pub async fn complete(&self) {
        let mut nodes = self.nodes.subscribe();
        let complete = nodes.wait_for(|nodes| nodes.len() >= self.deployment.expected());
        drop(complete.await.expect("the registry owns the sender"));
    }

    /// Which nodes are missing, such as `1 of 3 registered, missing node-2, node-3`; `None` if the registry is complete.
    pub fn missing(&self) -> Option<String> {
        let nodes = self.nodes.borrow();
        let expected = self.deployment.expected();
        if nodes.len() >= expected {
            return None;
        }
        let members = self.deployment.members().into_iter().flatten();
        let missing = short_list(members.filter(|name| !nodes.contains_key(*name)));
        let separator = if missing.is_empty() { "" } else { ", missing " };
        let registered = nodes.len();
        Some(format!(
            "{registered} of {expected} registered{separator}{missing}"
        ))
    }

    /// Why a node with this identifier must not register; `None` if it may.
    pub fn refusal(&self, identifier: &str) -> Option<String> {
        let members = self.deployment.members()?;
        if members.contains(identifier) {
            return None;
        }
        let known = short_list(members.iter());
        Some(format!(
            "{identifier:?} is not a node of this deployment; known nodes: {known}"
        ))
    }
}

fn short_list<'a>(mut names: impl Iterator<Item = &'a String>) -> String {
    let shown: Vec<&str> = names.by_ref().take(NAMES_MAX).map(String::as_str).collect();
    let more = if names.next().is_some() { ", .." } else { "" };
    shown.join(", ") + more
}

#[cfg(test)]
mod tests {
    use std::{convert::Infallible, sync::Arc};

    use super::*;

    /// Each node gets the addresses of all nodes.
    struct Peers(BTreeSet<String>);

    impl Deployment for Peers {
        type Node = &'static str;
        type Error = Infallible;

        fn expected(&self) -> usize {
            self.0.len()
        }

        fn members(&self) -> Option<&BTreeSet<String>> {
            Some(&self.0)
        }

        fn files(
            &self,
            _: &&'static str,
            nodes: &Nodes<&'static str>,
        ) -> Result<Vec<ArtifactFile>, Infallible> {
            let addresses: Vec<&str> = nodes.values().copied().collect();
            Ok(vec![ArtifactFile::new("peers", addresses.join(","))])
        }
    }

    fn registry(names: impl IntoIterator<Item = String>) -> Registry<Peers> {
        Registry::new(Peers(names.into_iter().collect()))
    }

    #[tokio::test]
    async fn the_last_registration_completes_the_registry() {
        let registry = Arc::new(registry(["a", "b", "c"].map(str::to_owned)));
        let waiting = tokio::spawn({
            let registry = Arc::clone(&registry);
            async move { registry.complete().await }
        });
        registry.register("b", "10.0.0.2");
        assert_eq!(
            registry.missing().as_deref(),
            Some("1 of 3 registered, missing a, c")
        );
        registry.register("a", "10.0.0.1");
        tokio::task::yield_now().await;
        assert!(!waiting.is_finished());
        registry.register("c", "10.0.0.3");
        waiting.await.unwrap();
        assert_eq!(registry.missing(), None);
    }

    #[test]
    fn a_new_address_replaces_the_old_one() {
        let registry = registry(["a".to_owned()]);
        registry.register("a", "10.0.0.1");
        registry.register("a", "fd00::1");
        let files = registry.files(&"fd00::1").unwrap();
        assert_eq!(files, [ArtifactFile::new("peers", "fd00::1")]);
    }

    #[test]
    fn an_unknown_node_is_rejected_with_some_known_names() {
        let registry = registry((10..99).map(|index| format!("n{index}")));
        assert_eq!(registry.refusal("n10"), None);
        assert_eq!(
            registry.refusal("x").unwrap(),
            "\"x\" is not a node of this deployment; known nodes: n10, n11, n12, n13, n14, n15, n16, n17, n18, n19, .."
        );
    }
}
