//! Faults that an application declares as requests or commands.

use std::fmt;

use trellis_bootstrap::{AdminRequest, in_one_line};
use trellis_clock::Instant;
use trellis_domain::{NodeName, Operation};
use trellis_macros::async_trait;

use crate::{Cluster, Fault, OperationError};

/// A fault of a table `[faults.NAME]` in the application file. One without `heal` is over when it has been injected.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DeclaredFault {
    name: String,
    node: NodeName,
}

impl DeclaredFault {
    /// The fault `name` on `node`.
    pub fn of(name: impl Into<String>, node: NodeName) -> Self {
        let name = name.into();
        Self { name, node }
    }

    fn is_lasting(&self, cluster: &Cluster) -> bool {
        let request = AdminRequest::Heal(&self.name);
        cluster.membership().declares(request, &self.node)
    }

    /// Returns whether that is a change.
    fn set_open(&self, cluster: &Cluster, is_open: bool) -> bool {
        (cluster.timeline()).set_declared(&self.name, &self.node, is_open)
    }

    fn failed(&self, verb: &str, problem: impl fmt::Display) -> OperationError {
        OperationError::request(format!("{verb} {} on {}", self.name, self.node), problem)
    }

    async fn send(
        &self,
        cluster: &Cluster,
        request: AdminRequest<'_>,
        verb: &str,
    ) -> Result<(), OperationError> {
        let permit = cluster.permit(&self.node, Operation::InjectDeclared)?;
        let begun = Instant::now();
        let app = cluster.app().provisioning();
        let app = app.ok_or_else(|| self.failed(verb, "its application declares no faults"))?;
        cluster.record_opt_in(&permit);
        let sent = app.administer(request, permit.node(), &[]).await;
        sent.map_err(|error| self.failed(verb, in_one_line(&*error)))?;
        cluster.record_operation(&permit, begun.elapsed(), &format!("{verb} {}", self.name));
        Ok(())
    }
}

impl fmt::Display for DeclaredFault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} of {}", self.name, self.node)
    }
}

#[async_trait]
impl Fault for DeclaredFault {
    async fn inject(&self, cluster: &Cluster) -> Result<(), OperationError> {
        let hooks = cluster.hooks();
        let _announced = hooks.announce(Operation::InjectDeclared, &self.node).await;
        if !self.set_open(cluster, true) {
            return Err(self.failed("inject", "it is not healed yet"));
        }
        let request = AdminRequest::Inject(&self.name);
        let injected = self.send(cluster, request, "inject").await;
        if injected.is_err() || !self.is_lasting(cluster) {
            self.set_open(cluster, false);
        }
        injected
    }

    /// Injecting it has waited for its effect.
    async fn confirm(&self, _: &Cluster) -> Result<(), OperationError> {
        Ok(())
    }

    async fn heal(&self, cluster: &Cluster) -> Result<(), OperationError> {
        if !self.is_lasting(cluster) {
            return Ok(());
        }
        let view = cluster.timeline().view();
        if view.open_declared(&self.name, &self.node).is_none() {
            return Err(self.failed("heal", "it was not injected there"));
        }
        self.send(cluster, AdminRequest::Heal(&self.name), "heal")
            .await?;
        self.set_open(cluster, false);
        Ok(())
    }
}
