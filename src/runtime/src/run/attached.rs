//! An attached cluster that Trellis has started elsewhere keeps its kinds and dependencies.

use std::{path::Path, sync::Arc};

use trellis_bootstrap::{
    Application, ArtifactFile, AttachError, AttachProvider, BootstrapError, ClusterLayout,
    DynError, Lease, NodePlan, PeerPlan, PortAccess, Probe, SelfDescription, assign_kind,
    delegate_application,
};
use trellis_domain::{
    AttachSpec, Capability, NodeHandle, NodeName, Operation, OptIns, ScenarioSources, ScenarioSpec,
};
use trellis_macros::async_trait;

use super::{ClusterPlan, Run};
use crate::kept::Kept;

/// The process that has started an attached cluster.
#[derive(Clone)]
pub(super) struct Owner {
    provider: Arc<dyn AttachProvider>,
    attach: AttachSpec,
    layout: ClusterLayout,
}

/// An application that leaves a probe to the owner if a borrower cannot run it, such as one for a log line.
struct ProbedByOwner {
    app: Arc<dyn Application>,
    owner: Owner,
}

impl Run {
    /// Gives `plan` the kinds of its attached cluster, and only the dependencies that run there. `None` if the cluster has no known layout, or another application.
    pub(super) async fn follow_layout(
        &self,
        plan: &mut ClusterPlan,
    ) -> Result<Option<Owner>, BootstrapError> {
        let Some(owner) = self.owner_of(plan).await? else {
            return Ok(None);
        };
        let layout = &owner.layout;
        // The borrower may have a simpler file for the same application, without these kinds.
        if let Some(trial) = plan.app.for_cluster(&plan.logs, PortAccess::Proxy) {
            for (node, kind) in &layout.nodes {
                if let Some(kind) = kind
                    && assign_kind(&*trial, node, kind).is_ok()
                {
                    plan.kinds.insert(node.clone(), kind.clone());
                }
            }
        }
        let progress = plan.progress.as_ref().unwrap_or(&self.request.progress);
        plan.dependencies.retain(|dependency| {
            let runs = dependency
                .own_nodes()
                .any(|it| layout.dependencies.contains(it));
            if !runs {
                progress.note(&format!(
                    "{} is not running in the cluster {}; continuing without it",
                    dependency.cluster, owner.attach
                ));
            }
            runs
        });
        Ok(Some(owner))
    }

    /// Waits for the lease of the attached cluster of `plan`. `None` if its owner offers none.
    pub(super) async fn take_lease(
        &self,
        plan: &ClusterPlan,
        may_change: bool,
    ) -> Result<Option<Arc<dyn Lease>>, BootstrapError> {
        let Some(owner) = self.owner_of(plan).await? else {
            return Ok(None);
        };
        let Some(lender) = owner.layout.lender() else {
            return Ok(None);
        };
        let lending = lender.lend(may_change);
        let lent = self.request.cancel.run_until_cancelled(lending).await;
        let lent = lent.ok_or(BootstrapError::Cancelled("waiting for the cluster"))?;
        lent.map(Some).map_err(|source| BootstrapError::Attach {
            attach: owner.attach.to_string(),
            source: AttachError::Failed {
                cluster: owner.attach.cluster.clone(),
                source,
            },
        })
    }

    async fn owner_of(&self, plan: &ClusterPlan) -> Result<Option<Owner>, BootstrapError> {
        let ScenarioSources::Attached { attach, .. } = &plan.spec.sources else {
            return Ok(None);
        };
        let mut providers = self.request.attach.iter();
        let Some(provider) = providers.find(|it| it.name() == attach.provider) else {
            return Ok(None);
        };
        let layout = provider.layout(&attach.cluster);
        let layout = self.request.cancel.run_until_cancelled(layout).await;
        let layout = layout
            .unwrap_or(Ok(None))
            .map_err(|source| BootstrapError::Attach {
                attach: attach.to_string(),
                source,
            })?;
        let layout = layout.filter(|it| it.app == plan.spec.app);
        Ok(layout.map(|layout| Owner {
            provider: Arc::clone(provider),
            attach: attach.clone(),
            layout,
        }))
    }
}

impl Owner {
    /// The nodes of `plan` that its lease covers. It allows them what the lease does.
    pub(super) fn kept_part(&self, plan: &mut ClusterPlan) -> Option<Arc<Kept>> {
        let nodes = self.layout.nodes.keys();
        let kept = Kept::new(plan.lease.clone()?, nodes, plan.logs.clone());
        if kept.may_change() {
            for node in &kept.nodes {
                for capability in [Capability::Lifecycle, Capability::Pause, Capability::Logs] {
                    plan.spec.opt_ins.allow(node.clone(), capability);
                }
            }
            // No opt-in gives these. They go through the lease.
            plan.operations
                .retain(|it| it.operation != Operation::DisturbNetwork);
        }
        Some(Arc::new(kept))
    }

    /// `app`, whose probes this owner runs where necessary.
    pub(super) fn probing(self, app: Arc<dyn Application>) -> Arc<dyn Application> {
        Arc::new(ProbedByOwner { app, owner: self })
    }
}

/// Makes the cluster of a `dependency` with these `nodes` a borrowed one, if the cluster that needs it is attached. The last node is one of its own, by which the provider finds it.
pub(super) fn borrow_like(
    dependent: &ScenarioSpec,
    dependency: &mut ScenarioSpec,
    nodes: &[NodeName],
) {
    if let ScenarioSources::Attached { attach, .. } = &dependent.sources
        && let Some(node) = nodes.last()
    {
        dependency.sources = ScenarioSources::Attached {
            attach: AttachSpec {
                provider: attach.provider.clone(),
                cluster: format!("{}/{node}", attach.cluster),
            },
            external: Vec::new(),
        };
        dependency.opt_ins = opt_ins_of(dependent, |name| nodes.contains(name));
    }
}

/// Removes the opt-ins that name a dependency, which is not in the inventory of `plan`.
pub(super) fn keep_own_opt_ins(plan: &mut ClusterPlan) {
    let dependencies = plan.dependencies.iter();
    let needed: Vec<NodeName> = dependencies.flat_map(super::Dependency::nodes).collect();
    plan.spec.opt_ins = opt_ins_of(&plan.spec, |name| !needed.contains(name));
}

fn opt_ins_of(spec: &ScenarioSpec, is_wanted: impl Fn(&NodeName) -> bool) -> OptIns {
    let mut wanted = OptIns::default();
    for (name, capabilities) in spec.opt_ins.iter().filter(|(name, _)| is_wanted(name)) {
        for capability in capabilities.iter() {
            wanted.allow(name.clone(), capability);
        }
    }
    wanted
}

#[async_trait]
impl Application for ProbedByOwner {
    delegate_application!(app: name, capabilities, ports, command, config_artifact, provisioning, hooks, log_alarms);

    fn artifacts(
        &self,
        node: &NodePlan,
        peers: &[PeerPlan],
    ) -> Result<Vec<ArtifactFile>, DynError> {
        self.app.artifacts(node, peers)
    }

    fn for_cluster(&self, logs: &Path, access: PortAccess) -> Option<Arc<dyn Application>> {
        let app = self.app.for_cluster(logs, access)?;
        Some(self.owner.clone().probing(app))
    }

    async fn probe(&self, node: &NodeHandle) -> Result<Probe, DynError> {
        let owner = &self.owner;
        let name = node.name();
        let provisioning = self.app.provisioning();
        let needs_owner = provisioning.is_some_and(|it| it.is_probed_by_owner(node));
        if needs_owner && owner.layout.nodes.contains_key(name) {
            owner.provider.probe(&owner.attach.cluster, name).await
        } else {
            self.app.probe(node).await
        }
    }

    async fn identify(&self, node: &NodeHandle) -> Result<SelfDescription, DynError> {
        self.app.identify(node).await
    }
}
