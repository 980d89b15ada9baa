//! Chains in a plan: refuses steps and options that the application does not support.

use std::collections::HashMap;

use cucumber::gherkin::Step;
use trellis_sessions::chain::{ChainApp, ChainFeature, ChainOptions};

use super::{definitions::Definition, plan::Planner};
use crate::{StepArguments, SuiteApp, chain, subject::Subject};

/// The features that a chain phrase needs if it contains these words.
const NEEDS: &[(ChainFeature, &[&str])] = &[
    (
        ChainFeature::Wallets,
        &[
            "wallet {string}",
            "transaction {string}",
            "each wallet",
            "user wallet",
            "wallets into",
            "wallet balances for",
            "wallet fees",
            "faucet funds",
            "coin split",
            "transactions rate",
            "with prefix",
            "concurrently fund",
        ],
    ),
    (ChainFeature::Inscriptions, &["inscription"]),
    (ChainFeature::NodeFunding, &["I fund ", "concurrently fund"]),
    (
        ChainFeature::ExactFees,
        &["self-transfer", "stateless-invalid"],
    ),
    (ChainFeature::Mempool, &["mempool"]),
    (
        ChainFeature::Finality,
        &["LIB", "settled", "finalized", "continuous"],
    ),
    (ChainFeature::Peers, &["peers within"]),
    (ChainFeature::Dialing, &["at runtime"]),
    (ChainFeature::RefusingPeers, &["each other as peers"]),
    (ChainFeature::Mining, &["I mine "]),
];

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
    /// Refuses a chain step that needs what the application lacks, and notes the options that it sets.
    pub(super) fn check_chain(&mut self, definition: &Definition, step: &StepArguments) {
        if !is_about_chains(definition) {
            return;
        }
        let expression = &definition.expression;
        let app = self.app_facts().and_then(|app| app.registered.clone());
        if let Some(message) = app.as_ref().and_then(|app| lacking(definition, app)) {
            self.problem(step, message, None);
        }
        if expression.contains("with prefix") {
            self.recall_prefix(&step.values[0], step);
        }
        if expression.starts_with("the public peers are rough")
            && let Err(message) = chain::read_roughness(step, self.chain.public_nodes)
        {
            self.problem(step, message, None);
        }
        let planned = &mut self.chain;
        if expression.starts_with("a local public chain") {
            // The phrase itself refuses a larger number.
            let count = step.get::<u8>(0).unwrap_or(u8::MAX);
            planned.public_nodes = Some(count.into());
        }
        let mut options = planned.options.clone();
        chain::plan_genesis(expression, step, &mut options);
        let chain = app.as_ref().and_then(SuiteApp::chain);
        planned.declared.plan(expression, step, &mut options, chain);
        if options != planned.options {
            planned.changes.push((options.clone(), step.step.clone()));
            planned.options = options;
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

fn is_about_chains(definition: &Definition) -> bool {
    Subject::of(definition.location.path).any(|it| it.name == chain::SUBJECT.name)
}

/// Why the chain of `app` cannot run a phrase.
pub(super) fn lacking(definition: &Definition, app: &SuiteApp) -> Option<String> {
    let chain = app.chain().filter(|_| is_about_chains(definition))?;
    let is_named = |words: &&str| definition.expression.contains(words);
    let mut needs = NEEDS.iter().filter(|(_, words)| words.iter().any(is_named));
    let why = needs.find_map(|(feature, _)| chain.lacks(*feature))?;
    let name = app.name();
    Some(format!(
        "the application {name} cannot run this step: {why}"
    ))
}

fn refusal(chain: &dyn ChainApp, options: &ChainOptions) -> Option<String> {
    chain.deploy(options).err().map(|error| error.to_string())
}
