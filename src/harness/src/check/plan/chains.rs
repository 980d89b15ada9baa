//! Chains in a plan: refuses steps and options that the application does not support.

use std::collections::{BTreeMap, HashMap};

use cucumber::gherkin::Step;
use trellis_domain::KindName;
use trellis_sessions::chain::{ChainApp, ChainOptions};

use super::Planner;
use crate::{
    phrase::{ChainEffect, roughness_of},
    world::{Declared, SuiteApp},
};

/// Why an application refuses options, by both.
pub(crate) type Refusals = HashMap<String, Option<String>>;

/// The options of the chain of a scenario.
#[derive(Default)]
pub(super) struct PlannedChain {
    pub(super) declared: Declared,
    options: ChainOptions,
    /// The options after each step that changed them.
    changes: Vec<(ChainOptions, Step)>,
    /// The size of the local public chain, if there is one.
    public_nodes: Option<usize>,
    /// Empty if the application refuses them.
    pub(super) deployment_overrides: BTreeMap<String, String>,
    /// The kinds that the scenario names.
    kinds: Vec<KindName>,
    /// The step that first names the last of them.
    step_of_kind: Option<Step>,
}

impl PlannedChain {
    pub(super) fn add_kind(&mut self, kind: &KindName, step: &Step) {
        if !self.kinds.contains(kind) {
            self.kinds.push(kind.clone());
            self.step_of_kind = Some(step.clone());
        }
    }
}

impl Planner<'_> {
    /// Follows what a step does with the chain.
    pub(super) fn plan_chain(&mut self, effect: ChainEffect, step: &Step) {
        let app = self.step_app().cloned();
        let planned = &mut self.cluster.chain;
        let mut options = planned.options.clone();
        match effect {
            ChainEffect::Sets(option) => option.set_in(&mut options),
            ChainEffect::StartsPublicChain(nodes) => planned.public_nodes = Some(nodes),
            ChainEffect::RoughensPeers => {
                let wrong = roughness_of(step, planned.public_nodes).err();
                return self.refuse_if_certain(step, wrong);
            }
            ChainEffect::DeclaresNodes(nodes) => planned.declared.nodes = nodes,
            ChainEffect::DeclaresTransfers(users) => planned.declared.add_transfers(users),
            ChainEffect::RunsDeclared => {
                let chain = app.as_ref().and_then(SuiteApp::chain);
                options = planned.declared.planned(options, chain).chain;
            }
        }
        if options != planned.options {
            planned.changes.push((options.clone(), step.clone()));
            planned.options = options;
        }
    }

    /// Refuses the first step whose options the application refuses; the first of the scenario if it cannot start nodes at all.
    pub(super) fn check_chain_options(&mut self, known: &mut Refusals) {
        let planned = std::mem::take(&mut self.cluster.chain);
        let Some(app) = self.installed_app() else {
            return;
        };
        let Some(chain) = app.chain() else { return };
        let nodes = &self.plan.nodes | &self.cluster.managed;
        let completed = |options: &ChainOptions| ChainOptions {
            nodes: nodes.clone(),
            joins_existing: options.joins_existing && planned.public_nodes.is_none(),
            ..options.clone()
        };
        let mut refusal = |options: &ChainOptions| {
            let options = completed(options);
            let known = known.entry(format!("{} {options:?}", app.name()));
            known.or_insert_with(|| refusal(chain, &options)).clone()
        };
        if planned.changes.is_empty() && nodes.is_empty() {
            return;
        }
        let first = self.target.steps().next().map(|(_, step)| step);
        if refusal(&planned.options).is_none() {
            let mut options = completed(&planned.options);
            options
                .deployment_overrides
                .clone_from(&planned.deployment_overrides);
            // A kind whose program is missing only skips the scenario.
            if self.lacks.is_empty()
                && let Err(error) = chain.check_kinds(&options, &planned.kinds)
                && let Some(step) = planned.step_of_kind.as_ref().or(first)
            {
                self.problem(step, error.to_string());
            }
            return;
        }
        let plain = ChainOptions::default();
        let changes = planned
            .changes
            .iter()
            .map(|(options, step)| (options, step));
        let mut changes = first.map(|step| (&plain, step)).into_iter().chain(changes);
        if let Some((why, step)) = changes.find_map(|(it, step)| Some((refusal(it)?, step))) {
            self.problem(step, why);
        }
    }
}

fn refusal(chain: &dyn ChainApp, options: &ChainOptions) -> Option<String> {
    chain.deploy(options).err().map(|error| error.to_string())
}
