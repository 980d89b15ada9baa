//! Plans: simulates the steps of a scenario to find its requirements and refused operations.

use std::collections::{BTreeSet, HashMap};

use cucumber::gherkin::Step;
use trellis_bootstrap::DescribedCluster;
use trellis_domain::{AppName, NodeName, start_waves};
use trellis_sessions::FindError;

use super::{
    AppFacts, SuiteFacts,
    chains::{PlannedChain, Refusals},
    definitions::{Definition, Definitions, Found},
    load::LoadedFeature,
    names::Names,
    overrides::{Overrides, Samples},
    problem::{Problem, Problems},
    sources::Borrowed,
};
use crate::{
    NodeRef, Program, ScenarioPlan, ScenarioRef, StepArguments, cluster::already_in_cluster,
    effect::Effect,
};

/// A cache of steps by text, and of configurations by application.
#[derive(Default)]
pub(crate) struct Lookup {
    steps: HashMap<String, Found>,
    samples: Samples,
    refusals: Refusals,
}

impl Lookup {
    fn find(&mut self, step: &Step) -> Found {
        if let Some(found) = self.steps.get(&step.value) {
            return found.clone();
        }
        let found = Definitions::get().find(&step.value);
        self.steps.insert(step.value.clone(), found.clone());
        found
    }
}

/// The simulated state of a scenario's cluster.
pub(super) struct Planner<'a> {
    pub(super) loaded: &'a LoadedFeature,
    pub(super) target: ScenarioRef<'a>,
    pub(super) facts: &'a SuiteFacts,
    problems: &'a mut Problems,
    pub(super) app: Option<AppName>,
    pub(super) managed: BTreeSet<NodeName>,
    pub(super) borrowed: Borrowed,
    /// The cluster, if a file describes it.
    pub(super) described: Option<DescribedCluster>,
    /// Nodes that steps stopped or killed last.
    pub(super) down: BTreeSet<NodeName>,
    /// Nodes that were configured before they were declared, with the step.
    pub(super) configured: Vec<(NodeName, Step)>,
    /// Whether a step has isolated a node.
    pub(super) has_isolated: bool,
    /// Whether a step has named a kind.
    pub(super) uses_kinds: bool,
    /// The names that its steps have defined.
    pub(super) names: Names,
    pub(super) overrides: Overrides,
    pub(super) chain: PlannedChain,
    /// The programs that it needs and that this machine lacks.
    pub(super) lacks: Vec<Program>,
    /// A step is undefined or malformed, so there may be unknown nodes.
    pub(super) uncertain: bool,
    pub(super) plan: ScenarioPlan,
}

/// Finds the problems and the requirements of a scenario.
pub(crate) fn plan(
    loaded: &LoadedFeature,
    target: ScenarioRef<'_>,
    facts: &SuiteFacts,
    lookup: &mut Lookup,
    problems: &mut Problems,
) -> ScenarioPlan {
    let mut planner = Planner {
        loaded,
        target,
        facts,
        problems,
        app: None,
        managed: BTreeSet::new(),
        borrowed: Borrowed::default(),
        described: None,
        down: BTreeSet::new(),
        configured: Vec::new(),
        has_isolated: false,
        uses_kinds: false,
        names: Names::default(),
        overrides: Overrides::default(),
        chain: PlannedChain::default(),
        lacks: Vec::new(),
        uncertain: false,
        plan: ScenarioPlan::default(),
    };
    let mut defined = Vec::new();
    for (_, step) in target.steps() {
        defined.extend(planner.step(step, lookup).map(|found| (found, step)));
    }
    planner.check_companions(&defined);
    planner.check_overrides(&mut lookup.samples);
    planner.check_chain_options(&mut lookup.refusals);
    planner.finish()
}

impl Planner<'_> {
    /// Applies the effects of `step`, and returns its definition if it has one.
    fn step(&mut self, step: &Step, lookup: &mut Lookup) -> Option<&'static Definition> {
        if self.loaded.unfilled.contains(&step.position.line) {
            self.uncertain = true;
            return None;
        }
        let (definition, values) = match lookup.find(step) {
            Found::One(definition, values) => (definition, values),
            Found::Undefined(phrase) => {
                self.uncertain = true;
                let text = &self.loaded.text;
                self.problems.undefined.add(phrase, step, text);
                return None;
            }
            Found::Ambiguous(matching) => {
                self.ambiguous(step, &matching);
                return None;
            }
        };
        self.check_subjects(definition, step);
        let values = &values;
        self.check_chain(definition, &StepArguments { step, values });
        self.check_kinds(&definition.expression, values, step);
        if self.is_about_dependency(&definition.expression, values) {
            return Some(definition);
        }
        match definition.effects_of(&StepArguments { step, values }) {
            Ok(effects) => effects
                .into_iter()
                .for_each(|effect| self.effect(effect, step)),
            Err(message) => {
                self.uncertain = true;
                let help = format!("the step is {:?}", definition.expression);
                self.problem(step, format!("malformed step: {message}"), Some(help));
            }
        }
        self.check_network(&definition.expression, step);
        Some(definition)
    }

    fn require_prometheus(&mut self, step: &Step) {
        if self.facts.settings.run.metrics_query_url.is_none() {
            self.problem(step, trellis_scenario::Query::NO_SERVER.to_owned(), None);
        }
    }

    fn ambiguous(&mut self, step: &Step, matching: &[&Definition]) {
        self.uncertain = true;
        let mut lines: Vec<String> = matching
            .iter()
            .map(|found| {
                let location = found.location;
                format!(
                    "  {}  ({}:{})",
                    found.expression, location.path, location.line
                )
            })
            .collect();
        lines.sort();
        let help = format!("the candidates are:\n{}", lines.join("\n"));
        let message = format!(
            "ambiguous step: {} definitions match {:?}",
            matching.len(),
            step.value
        );
        self.problem(step, message, Some(help));
    }

    fn effect(&mut self, effect: Effect, step: &Step) {
        match effect {
            Effect::Uses(app) => {
                let known = self.facts.apps.iter();
                let known: Vec<&str> = known.map(|known| known.name.as_str()).collect();
                if !known.contains(&app.as_str()) {
                    let message = format!("unknown application {:?}", app.as_str());
                    let help = format!("known applications: {}", known.join(", "));
                    self.problem(step, message, Some(help));
                }
                self.app = Some(app);
            }
            Effect::Founds(names) => {
                self.replace_cluster(step);
                self.begin(step);
                for name in names {
                    self.declare(name, step);
                }
            }
            Effect::Capacity(_) => self.replace_cluster(step),
            Effect::Describes(files) => self.describe(&files, step),
            Effect::Borrows(rows) => self.borrow(&rows, step),
            Effect::Attaches(cluster) => self.attach(&cluster, step),
            Effect::Foreign(count) => self.borrowed.foreign += count,
            Effect::BorrowsForeign(provider) => self.borrow_foreign(provider.as_deref(), step),
            Effect::BootsBorrowed => self.boot_borrowed(step),
            Effect::Adopts(name) => self.adopt(name, step),
            Effect::OptsIn(name, capability) => self.opt_in(name, capability, step),
            Effect::Starts(name) => {
                self.down.remove(&name);
                if self.described.is_some() {
                    self.mention(&NodeRef::Named(name), step);
                } else if !self.knows(&name) {
                    self.begin(step);
                    self.declare(name, step);
                }
            }
            Effect::StartsAll(nodes) => {
                for node in &nodes {
                    self.effect(Effect::Starts(node.name.clone()), step);
                }
                if let Err(error) = start_waves(&nodes, &self.known_nodes())
                    && !self.uncertain
                {
                    self.problem(step, error.to_string(), None);
                }
            }
            Effect::Configures(name) => {
                if self.knows(&name) {
                    self.problem(step, already_in_cluster(&name), None);
                } else {
                    self.configured.push((name, step.clone()));
                }
            }
            Effect::Lacks(program) => self.lacks.push(program),
            Effect::Mentions(node) => self.mention(&node, step),
            Effect::MentionsAny(node) => {
                if !self.is_foreign(&node) {
                    self.mention(&node, step);
                }
            }
            Effect::Does(operation, node) => self.operate(operation, &node, step),
            Effect::DoesToAll(operation) => self.operate_on_all(operation, step),
            Effect::Overrides(node, path, value) => self.overrides.add(node, [path, value], step),
            Effect::OverridesDeployment(path, value) => {
                self.overrides.add_to_deployment([path, value], step);
            }
            Effect::OpensWallet(name, account, home) => self.open_wallet(name, account, home, step),
            Effect::UsesWallet(name) => self.use_wallet(&name, step),
            Effect::Records(kind, name) => self.record(kind, name),
            Effect::QueriesMetrics => self.require_prometheus(step),
            Effect::Reads(reads) => self.check_reads(&reads, step),
            Effect::Recalls(kind, name) => self.recall(kind, &name, step),
        }
    }

    /// The location of `step`, as the origin of external nodes shows it.
    pub(super) fn listed_in(&self, step: &Step) -> String {
        let title = self.target.full_name();
        format!("{title}, line {}", step.position.line)
    }

    pub(super) fn problem(&mut self, step: &Step, message: String, help: Option<String>) {
        let problem = Problem::new(&self.loaded.text, step.position.line, message);
        self.problems
            .add(problem.with_label("in this step").with_help(help));
    }

    /// The plan, after the steps.
    fn finish(mut self) -> ScenarioPlan {
        for (name, step) in std::mem::take(&mut self.configured) {
            self.mention(&NodeRef::Named(name), &step);
        }
        self.check_opt_in_names();
        let line = self.target.scenario.position.line;
        let at = |message: String| Problem::new(&self.loaded.text, line, message);
        // A background does not count: it is for the steps that follow it.
        if self.target.scenario.steps.is_empty() {
            let message = "the scenario has no steps, so it would pass without doing anything";
            self.problems.add(at(message.to_owned()));
        }
        self.plan.nodes_max = self.plan.nodes_max.max(self.managed.len());
        self.plan.nodes.extend(self.managed.iter().cloned());
        self.plan.app.clone_from(&self.app);
        if self.lacks_app() && !self.uncertain {
            let help = "or name one with `the application is \"..\"`".to_owned();
            self.problems
                .add(at(FindError::NoDefault.to_string()).with_help(help));
        }
        self.plan.missing = self.missing();
        if self.plan.nodes_max > self.facts.budget {
            let message = format!(
                "the scenario has {} nodes, and at most {} may run at one time",
                self.plan.nodes_max, self.facts.budget
            );
            let help = "raise the node budget with --nodes, or use fewer nodes".to_owned();
            self.problems.add(at(message).with_help(help));
        }
        if self.facts.missing_is_error {
            for program in &self.plan.missing {
                let install = Some(program.install()).filter(|it| !it.is_empty());
                let install = install.unwrap_or("install it");
                let help = format!("{install}; or skip the scenario with --missing skip");
                self.problems
                    .add(at(program.missing_message()).with_help(help));
            }
        }
        self.plan
    }

    /// Whether the scenario names no application, and no default one can run its nodes.
    fn lacks_app(&self) -> bool {
        let files = self.facts.cluster_files.as_ref();
        let needs_file =
            |app: &AppFacts| files.is_some_and(|files| *files.application().name() == app.name);
        let starts_nodes = !self.managed.is_empty() && self.described.is_none();
        self.app.is_none()
            && self
                .app_facts()
                .is_none_or(|app| starts_nodes && needs_file(app))
    }

    /// The programs that it needs and that this machine lacks.
    fn missing(&self) -> Vec<Program> {
        let starts_nodes = !self.managed.is_empty() || self.borrowed.foreign > 0;
        let app = self.app_facts().filter(|_| starts_nodes);
        let missing = app.map(|app| &app.missing);
        missing
            .into_iter()
            .flatten()
            .chain(&self.lacks)
            .cloned()
            .collect()
    }
}
