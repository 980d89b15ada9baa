//! Chains in a plan: refuses steps and options that the application does not support.

use std::collections::HashMap;

use cucumber::gherkin::Step;
use trellis_sessions::chain::{ChainApp, ChainOptions};

use super::Planner;
use crate::{phrase::ChainEffect, phrases::chain, world::SuiteApp};

/// Why an application refuses options, by both.
pub(crate) type Refusals = HashMap<String, Option<String>>;

/// The options of the chain of a scenario.
#[derive(Default)]
pub(super) struct PlannedChain {
    pub(super) declared: chain::Declared,
    options: ChainOptions,
    /// The options after each step that changed them.
    changes: Vec<(ChainOptions, Step)>,
    /// The size of the local public chain, if there is one.
    public_nodes: Option<usize>,
}

impl Planner<'_> {
    /// Follows what a step does with the chain.
    pub(super) fn plan_chain(&mut self, effect: ChainEffect, step: &Step) {
        let app = self.app_facts().and_then(|app| app.registered.clone());
        let planned = &mut self.chain;
        let mut options = planned.options.clone();
        match effect {
            ChainEffect::Sets(change) => change(&mut options),
            ChainEffect::StartsPublicChain(nodes) => planned.public_nodes = Some(nodes),
            ChainEffect::RoughensPeers => return self.check_roughness(step),
            ChainEffect::DeclaresNodes(nodes) => planned.declared.set_nodes(nodes),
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

    fn check_roughness(&mut self, step: &Step) {
        if let Err(message) = chain::read_roughness(step, self.chain.public_nodes)
            && !self.uncertain
        {
            self.problem(step, message, None);
        }
    }

    /// Refuses the first step whose options the application refuses; the first of the scenario if it cannot start nodes at all.
    pub(super) fn check_chain_options(&mut self, known: &mut Refusals) {
        let planned = std::mem::take(&mut self.chain);
        let app = self.app_facts().filter(|app| app.missing.is_empty());
        let Some(app) = app.and_then(|app| app.registered.clone()) else {
            return;
        };
        let Some(chain) = app.chain() else { return };
        let nodes = &self.plan.nodes | &self.managed;
        let mut refusal = |options: &ChainOptions| {
            let options = ChainOptions {
                nodes: nodes.clone(),
                joins_existing: options.joins_existing && planned.public_nodes.is_none(),
                ..options.clone()
            };
            let known = known.entry(format!("{} {options:?}", app.name()));
            known.or_insert_with(|| refusal(chain, &options)).clone()
        };
        if (planned.changes.is_empty() && nodes.is_empty()) || refusal(&planned.options).is_none() {
            return;
        }
        let plain = ChainOptions::default();
        let first = self.target.steps().next();
        let changes = planned
            .changes
            .iter()
            .map(|(options, step)| (options, step));
        let mut changes = first
            .map(|(_, step)| (&plain, step))
            .into_iter()
            .chain(changes);
        if let Some((why, step)) = changes.find_map(|(it, step)| Some((refusal(it)?, step))) {
            self.problem(step, why, None);
        }
    }
}

fn refusal(chain: &dyn ChainApp, options: &ChainOptions) -> Option<String> {
    chain.deploy(options).err().map(|error| error.to_string())
}
