//! The watched values of a running cluster, for steps and expectations.

use trellis_apps::{
    AppFile, Claim, Condition, FileApp, NodeClient, Quantifier, ValuesObserver, Variables, Watcher,
    nodes_variable,
};
use trellis_domain::{NodeHandle, NodeName};
use trellis_runtime::Cluster;

use crate::{StepError, StepResult};

/// The clients and watched values of a cluster. Cheap to clone; clones share one observer.
#[derive(Clone)]
pub struct NodeValues {
    app: FileApp,
    cluster: Cluster,
    watcher: Watcher,
}

impl NodeValues {
    /// Starts observing `cluster`, whose nodes run `app`. Nodes are polled only while a claim needs their values.
    pub fn new(app: FileApp, cluster: &Cluster) -> Self {
        let watch = ValuesObserver::default();
        let clients = app.clone();
        let client = move |node: &NodeHandle| Some(clients.client(node));
        let handle = cluster.observe(watch.clone(), client, ValuesObserver::config());
        Self {
            app,
            cluster: cluster.clone(),
            watcher: Watcher::new(watch, handle),
        }
    }

    /// The cluster.
    pub fn cluster(&self) -> &Cluster {
        &self.cluster
    }

    /// The application file.
    pub fn file(&self) -> &AppFile {
        self.app.file()
    }

    /// The observer.
    pub fn watcher(&self) -> &Watcher {
        &self.watcher
    }

    /// The client of one node.
    ///
    /// # Errors
    /// An unknown node.
    pub fn client(&self, name: &NodeName) -> StepResult<NodeClient> {
        Ok(self.app.client(&self.cluster.node(name)?))
    }

    /// Template variables for commands, in addition to those of their node.
    pub fn names(&self) -> Variables {
        nodes_variable(self.cluster.inventory().snapshot().nodes())
    }

    /// The clients of all running nodes.
    pub(crate) fn running(&self) -> Vec<NodeClient> {
        let running = self.cluster.running();
        running.iter().map(|node| self.app.client(node)).collect()
    }

    /// Parses a statement such as `at most 1 node has status/role = leader`.
    pub(crate) fn claim(&self, statement: &str) -> StepResult<Claim> {
        parse_claim(statement, self.file(), self.size()).map_err(StepError::new)
    }

    /// The number of nodes, stopped ones included.
    pub fn size(&self) -> usize {
        self.cluster.inventory().snapshot().len()
    }
}

/// The claim of a statement, for a cluster of `size` nodes.
pub(crate) fn parse_claim(text: &str, file: &AppFile, size: usize) -> Result<Claim, String> {
    let (nodes, condition) = parse_statement(text)?;
    Claim::has(file, nodes, vec![condition], size)
}

pub(crate) fn parse_statement(text: &str) -> Result<(Quantifier, Condition), String> {
    let parts = text
        .split_once(" has ")
        .or_else(|| text.split_once(" have "));
    let (nodes, condition) = parts.ok_or_else(|| {
        format!("{text:?} is not a statement such as \"every node has status/height >= 10\"")
    })?;
    Ok((nodes.trim().parse()?, condition.parse()?))
}
