//! Random faults as a workload.

use std::{fmt, time::Duration};

use trellis_domain::NodeName;
use trellis_macros::async_trait;

use super::Scope;
use crate::{Context, FaultKind, Plan, Schedule, StepError, StepResult, Workload};

/// Injects the [`Schedule`] that the seed of the scenario stands for. When it stops, all faults are healed.
#[derive(Debug, Clone)]
pub struct RandomFaults {
    kinds: Vec<FaultKind>,
    duration: Duration,
    allows_refusals: bool,
    including: Vec<String>,
    only_on: Vec<String>,
}

impl RandomFaults {
    /// Faults of these kinds, for `duration` or until the workloads stop.
    pub fn of(kinds: impl IntoIterator<Item = FaultKind>, duration: Duration) -> Self {
        let kinds = kinds.into_iter().collect();
        Self {
            kinds,
            duration,
            allows_refusals: false,
            including: Vec::new(),
            only_on: Vec::new(),
        }
    }

    /// Allows a node with damaged files to refuse to start, or to end later. It then stays down.
    #[must_use]
    pub fn allowing_refusals(mut self, are_allowed: bool) -> Self {
        self.allows_refusals = are_allowed;
        self
    }

    /// Lets the faults hit these nodes of `needs` too, such as `DB`.
    #[must_use]
    pub fn including(mut self, nodes: impl IntoIterator<Item = impl Into<String>>) -> Self {
        self.including.extend(nodes.into_iter().map(Into::into));
        self
    }

    /// Lets the faults hit only these nodes, which may be those of `needs`.
    #[must_use]
    pub fn only_on(mut self, nodes: impl IntoIterator<Item = impl Into<String>>) -> Self {
        self.only_on.extend(nodes.into_iter().map(Into::into));
        self
    }

    fn scope(&self) -> Result<Scope, String> {
        let parsed = |names: &[String]| {
            let names: Result<Vec<_>, _> = names.iter().map(|it| it.parse::<NodeName>()).collect();
            names.map_err(|error| error.to_string())
        };
        let scope = match (&self.including[..], &self.only_on[..]) {
            ([], []) => Scope::Members,
            (names, []) => Scope::Including(parsed(names)?),
            ([], names) => Scope::Only(parsed(names)?),
            _ => return Err("expected `including` or `only_on`, not both".to_owned()),
        };
        scope.check(&self.kinds).map(|()| scope)
    }
}

impl fmt::Display for RandomFaults {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let kinds = readable::joined(&self.kinds, ", ");
        write!(f, "random {kinds} for {:?}", self.duration)
    }
}

#[async_trait]
impl Workload for RandomFaults {
    fn plan(&self, plan: &mut Plan) {
        if let Err(mistake) = Schedule::check(&self.kinds, self.duration) {
            plan.refuse(format!("{self}: {mistake}"));
        }
        let nodes = plan.nodes.clone();
        let scope = match self.scope() {
            Ok(scope) => scope,
            Err(mistake) => return plan.refuse(format!("{self}: {mistake}")),
        };
        let scope = scope.with_nodes_of(|name| {
            let cluster = plan.needed.iter().find(|(cluster, _)| cluster == name);
            cluster
                .filter(|_| !nodes.contains(name))
                .map(|(_, nodes)| nodes.clone())
        });
        for name in scope.named() {
            if !nodes.contains(name) && !plan.dependencies.contains(name) {
                plan.refuse(format!("{self}: there is no node {name}"));
            }
        }
        for kind in &self.kinds {
            // A port in Rust shows only in a running cluster whether it can change the voters.
            let changes_voters = plan.file.has_membership() || plan.has_kv;
            let checked = kind.check_app(&plan.file, changes_voters);
            if let Err(mistake) = checked.and(scope.check_nodes(*kind, nodes.len())) {
                plan.refuse(format!("{self}: {mistake}"));
            }
        }
        if self.allows_refusals && !self.kinds.contains(&FaultKind::DamagedFiles) {
            plan.refuse(format!(
                "{self}: only damaged files allow a node to refuse to start"
            ));
        }
        for (operation, node) in scope.operations(&self.kinds) {
            let nodes = node.map_or(&nodes[..], std::slice::from_ref);
            plan.require_operation(self, operation, nodes);
        }
    }

    async fn run(&self, context: &Context) -> StepResult {
        if self.allows_refusals {
            context.cluster.journal().allow_refusals();
        }
        let scope = self.scope().map_err(StepError::mistake)?;
        let schedule = scope.draw(context, 0, &self.kinds, self.duration)?;
        // Each kind is in one of the first rounds.
        if schedule.inject(context).await? < self.kinds.len() && !context.interrupt.is_cancelled() {
            let text =
                "the workloads ended before each kind of fault had happened; run them longer";
            return Err(StepError::inconclusive(text));
        }
        Ok(())
    }
}
