//! Starts the dependencies of a cluster as the steps have described them, and observes those that steps ask about.

use std::collections::BTreeMap;

use trellis_domain::NodeName;
use trellis_runtime::Dependency;
use trellis_scenario::Observable;
use trellis_sessions::{Needed, ScenarioApp, StepResult};

use super::{TrellisWorld, boot::Prepared};

/// What is needed to observe each dependency once it runs.
pub(super) type PreparedDependencies = BTreeMap<NodeName, Prepared>;

impl TrellisWorld {
    /// The dependencies of `app`, directly or not.
    pub(super) async fn plan_dependencies(
        &mut self,
        app: &ScenarioApp,
        prepared: &mut PreparedDependencies,
    ) -> StepResult<Vec<Dependency>> {
        let mut planned = Vec::new();
        for needed in app.needed() {
            let own = Box::pin(self.plan_dependencies(needed.app, prepared)).await?;
            let name = &needed.nodes.cluster;
            // Two dependencies may each need a cluster of the same name. The check lets no step name it.
            if prepared.contains_key(name) {
                let dependency = needed.dependency()?;
                planned.push(Dependency {
                    dependencies: own,
                    ..dependency
                });
                continue;
            }
            self.add_dependency(&needed);
            let mut world = self.turn_to(&Some(name.clone()));
            let (dependency, parts) = world.plan_dependency(&needed, own).await?;
            planned.push(dependency);
            prepared.insert(name.clone(), parts);
        }
        Ok(planned)
    }

    /// The current cluster, which is `needed`.
    async fn plan_dependency(
        &mut self,
        needed: &Needed<'_>,
        own: Vec<Dependency>,
    ) -> StepResult<(Dependency, Prepared)> {
        let names = needed.nodes.names.clone();
        let mut prepared = self.prepare_cluster(&names).await?;
        let app = prepared.application.clone();
        let mut spec = self.draft.spec(app.name().clone(), names)?;
        let dependency = needed.run_by(app, own);
        spec.ready_within = dependency.spec.ready_within;
        let planned = self.attempt.plan.needed.get(&needed.nodes.cluster);
        let dependency = Dependency {
            spec,
            ready_within: self.draft.ready_within,
            data: prepared.data.take(),
            faults: planned.map_or_default(|it| it.faults.clone()),
            ..dependency
        };
        Ok((dependency, prepared))
    }

    /// Gives each dependency that has started with the current cluster its state in the World.
    pub(super) async fn take_over_dependencies(
        &mut self,
        mut prepared: PreparedDependencies,
    ) -> StepResult {
        let owned = self.running()?.owned.clone();
        let own = self.observations()?.clone();
        for cluster in owned.cluster().dependencies() {
            let Some((name, prepared)) = cluster.name().and_then(|it| prepared.remove_entry(it))
            else {
                continue;
            };
            let is_observed = self.is_observed(&name);
            let mut world = self.turn_to(&Some(name));
            let observations = own.of_dependency(cluster, Observable::default());
            world.take_over(owned.clone(), observations, &[]);
            world.note_founding_snapshot(&prepared)?;
            world.running_mut()?.unobserved = Some(prepared);
            if is_observed {
                world.observe_dependency().await?;
            }
        }
        Ok(())
    }

    /// Starts to observe the keys and the chain of the current cluster, if it is a dependency that has waited for that.
    ///
    /// Most dependencies are only used by the nodes, and their observers would be needless load.
    pub(super) async fn observe_dependency(&mut self) -> StepResult {
        let Some(mut prepared) = self.running.as_mut().and_then(|it| it.unobserved.take()) else {
            return Ok(());
        };
        prepared.parts.wallets = std::mem::take(&mut self.draft.wallets);
        let observations = self
            .observations()?
            .of_dependency(self.cluster()?, prepared.parts);
        self.take_over(self.running()?.owned.clone(), observations, &prepared.ports);
        self.connect_sessions().await
    }

    /// Whether the check has found a step that needs the observers of the dependency `name`.
    pub(super) fn is_observed(&self, name: &NodeName) -> bool {
        let planned = self.attempt.plan.needed.get(name);
        planned.is_some_and(|it| it.is_observed)
    }
}
