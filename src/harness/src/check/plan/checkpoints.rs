//! Plans the checkpoints: finds the faults that no later step heals, those during which a key must be missing, and the actions that raise a value.

use cucumber::gherkin::Step;
use trellis_domain::{
    Impact, NodeName,
    Operation::{self, DisturbNetwork, InjectDeclared, Start},
};
use trellis_scenario::Upcoming;

use super::{Definition, Planner, nodes::are_different};
use crate::{
    phrase::{Absence, Effect, EffectClaim, Meaning, Rise, StepArguments},
    world::{ClusterKey, StepKey},
};

/// A fault that no step has healed so far.
pub(super) struct OpenFault {
    step: StepKey,
    operation: Operation,
    /// The cluster in which its step has run.
    cluster: ClusterKey,
    /// `None` for a role, or for the whole network.
    node: Option<NodeName>,
    upcoming: Upcoming,
}

impl Planner<'_> {
    pub(super) fn follow_faults(&mut self, effects: &[Effect], step: &Step) {
        let named = effects.iter().find_map(|it| match it {
            Effect::Does(_, node) => node.name(),
            _ => None,
        });
        for effect in effects {
            // A step that ends a fault declares the operation of that fault, but opens none.
            match effect {
                // It heals all of its own.
                Effect::InjectsRandom(_) => return,
                Effect::Heals(_) => return self.heal(named, |it| it.operation == InjectDeclared),
                Effect::Ends(operation) => {
                    let node = named.filter(|_| *operation != DisturbNetwork);
                    return self.heal(node, |it| it.operation == *operation);
                }
                _ => {}
            }
        }
        for effect in effects {
            self.follow_fault(effect, step);
        }
    }

    pub(super) fn plan_marks(
        &mut self,
        definition: &Definition,
        meaning: &Meaning,
        step: &StepArguments,
    ) {
        let claim = meaning.claim();
        let key = (self.step_number, step.value.clone());
        let cluster = self.clusters.current.clone();
        let index = self
            .windows
            .begin(definition, step.values, meaning, cluster.clone(), key);
        if matches!(
            claim,
            Some(EffectClaim::Logs | EffectClaim::LogsNowhere | EffectClaim::NeverLogs)
        ) {
            let first = self.windows.actions().into_iter().next();
            self.plan.log_windows.extend(first.cloned());
        }
        if let Some(EffectClaim::Rises(rise) | EffectClaim::NeverRises(rise)) = claim {
            let rise = Rise { cluster, ..rise };
            for (position, action) in self.windows.actions().into_iter().enumerate() {
                let rising = self.plan.rising.entry(action.clone()).or_default();
                *rising.entry(rise.clone()).or_default() |= position == 0;
            }
        }
        self.follow_streams(meaning, step.step);
        self.windows.end(index);
    }

    /// Called when a cluster ends.
    pub(super) fn plan_checkpoints(&mut self) {
        let lasting = self.open_faults.drain(..).map(|it| (it.step, it.upcoming));
        self.plan.lasting_faults.extend(lasting);
    }

    fn follow_fault(&mut self, effect: &Effect, step: &Step) {
        let (operation, node, upcoming) = match effect {
            Effect::Founds(_) | Effect::Capacity(_) | Effect::Describes(_) => {
                return self.plan_checkpoints();
            }
            Effect::ReadsAbsence(absence) => return self.plan_probes(*absence),
            Effect::Starts(name) => (Start, Some(name), Upcoming::Action),
            Effect::Does(operation, node) => (*operation, node.name(), Upcoming::LastingFault),
            Effect::DoesToAll(DisturbNetwork) => (DisturbNetwork, None, Upcoming::LastingFault),
            Effect::DoesToKind(operation, _) => (*operation, None, Upcoming::LastingFault),
            Effect::DoesToAll(operation) => (*operation, None, Upcoming::Shutdown),
            _ => return,
        };
        let impact = Impact::of(operation);
        self.heal(node, |it| impact.heals(it.operation));
        if !impact.disturbs() {
            return;
        }
        // Later steps may start only some of all nodes.
        let nodes = match upcoming {
            Upcoming::Shutdown => self.members().into_iter().map(Some).collect(),
            _ => vec![node.cloned()],
        };
        self.open_faults
            .extend(nodes.into_iter().map(|node| OpenFault {
                step: (self.step_number, step.value.clone()),
                operation,
                cluster: self.clusters.current.clone(),
                node,
                upcoming,
            }));
    }

    fn plan_probes(&mut self, absence: Absence) {
        for fault in &self.open_faults {
            let key = (fault.step.clone(), self.clusters.current.clone());
            let planned = self.plan.probes.entry(key).or_insert(absence);
            *planned = absence.max(*planned);
        }
    }

    /// In doubt a fault counts as healed, since a checkpoint would change its timing.
    fn heal(&mut self, node: Option<&NodeName>, is_healed: impl Fn(&OpenFault) -> bool) {
        let current = &self.clusters.current;
        // All clusters share the network. A step about several nodes may name those of a dependency.
        let is_elsewhere = |it: &OpenFault| {
            it.cluster != *current
                && it.operation != DisturbNetwork
                && (node.is_none() || it.node.is_none())
        };
        self.open_faults.retain(|it| {
            !is_healed(it) || are_different(it.node.as_ref(), node) || is_elsewhere(it)
        });
    }
}
