//! Plans: simulates the steps of a scenario to find its requirements and refused operations.

use std::collections::{BTreeSet, HashMap};

use cucumber::gherkin::{Feature, Rule, Scenario, Step};
use trellis_bootstrap::{DescribedCluster, PlannedOperation};
use trellis_domain::{
    AppName, CapabilitySet, NodeName, Operation, Refusal, SourcesError, UnknownNode, start_waves,
};

use super::{
    SuiteFacts,
    definitions::{Definition, Definitions, Found, step_arguments},
    load::{LoadedFeature, full_name},
    names::Names,
    overrides::{Overrides, Samples},
    problem::{Problem, Problems},
    sources::Borrowed,
};
use crate::{
    NodeRef, Program, ScenarioPlan,
    cluster::{RUNS_ALREADY, in_cluster_already},
    effect::Effect,
};

/// A cache of steps by text, and of configurations by application.
#[derive(Default)]
pub(crate) struct Lookup {
    steps: HashMap<String, Found>,
    samples: Samples,
}

impl Lookup {
    fn find(&mut self, step: &Step) -> Found {
        if let Some(found) = self.steps.get(&step.value) {
            return found.clone();
        }
        let found = Definitions::ours().find(&step.value);
        self.steps.insert(step.value.clone(), found.clone());
        found
    }
}

/// One scenario and where it stands.
pub(crate) struct Place<'a> {
    pub(crate) loaded: &'a LoadedFeature,
    pub(crate) rule: Option<&'a Rule>,
    pub(crate) scenario: &'a Scenario,
}

impl Place<'_> {
    fn feature(&self) -> &Feature {
        &self.loaded.feature
    }

    /// Its steps, those of the backgrounds first.
    fn steps(&self) -> impl Iterator<Item = &Step> {
        let rule = self.rule.and_then(|rule| rule.background.as_ref());
        let backgrounds = self.feature().background.iter().chain(rule);
        backgrounds
            .flat_map(|background| &background.steps)
            .chain(&self.scenario.steps)
    }
}

/// The simulated state of a scenario's cluster.
pub(super) struct Walk<'a> {
    pub(super) place: &'a Place<'a>,
    pub(super) facts: &'a SuiteFacts,
    problems: &'a mut Problems,
    pub(super) app: Option<AppName>,
    pub(super) managed: BTreeSet<NodeName>,
    pub(super) borrowed: Borrowed,
    /// The cluster, where a file describes it.
    pub(super) described: Option<DescribedCluster>,
    /// Nodes that steps stopped or killed last.
    down: BTreeSet<NodeName>,
    capacity: Option<usize>,
    /// Nodes that were given a configuration before they were known, with the step that did.
    configured: Vec<(NodeName, Step)>,
    /// The names that its steps have defined.
    pub(super) names: Names,
    pub(super) overrides: Overrides,
    /// The programs that it needs and that this machine lacks.
    pub(super) lacks: Vec<Program>,
    /// A step was not understood, so nodes may exist that are not known of.
    pub(super) uncertain: bool,
    pub(super) plan: ScenarioPlan,
}

/// Finds everything that is wrong with a scenario, and what it will do.
pub(crate) fn plan(
    place: &Place<'_>,
    facts: &SuiteFacts,
    lookup: &mut Lookup,
    problems: &mut Problems,
) -> ScenarioPlan {
    let mut walk = Walk {
        place,
        facts,
        problems,
        app: None,
        managed: BTreeSet::new(),
        borrowed: Borrowed::default(),
        described: None,
        down: BTreeSet::new(),
        capacity: None,
        configured: Vec::new(),
        names: Names::default(),
        overrides: Overrides::default(),
        lacks: Vec::new(),
        uncertain: false,
        plan: ScenarioPlan::default(),
    };
    for step in place.steps() {
        walk.step(step, lookup);
    }
    walk.settle_overrides(&mut lookup.samples);
    walk.finish()
}

impl Walk<'_> {
    fn step(&mut self, step: &Step, lookup: &mut Lookup) {
        let (definition, values) = match lookup.find(step) {
            Found::One(definition, values) => (definition, values),
            Found::Undefined(phrase) => {
                self.uncertain = true;
                let text = &self.place.loaded.text;
                return self.problems.undefined.add(phrase, step, text);
            }
            Found::Ambiguous(matching) => return self.ambiguous(step, &matching),
        };
        self.check_subjects(definition, step);
        match definition.effects_of(&step_arguments(step, &values)) {
            Ok(effects) => effects
                .into_iter()
                .for_each(|effect| self.effect(effect, step)),
            Err(message) => {
                self.uncertain = true;
                let help = format!("the step is {:?}", definition.expression);
                self.problem(step, format!("malformed step: {message}"), Some(help));
            }
        }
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
                let place = found.location;
                format!("  {}  ({}:{})", found.expression, place.path, place.line)
            })
            .collect();
        lines.sort();
        let help = format!("it could be any of:\n{}", lines.join("\n"));
        let message = format!(
            "ambiguous step: {} steps are {:?}",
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
                    let message = format!("there is no application {:?}", app.as_str());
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
            Effect::Capacity(capacity) => {
                self.replace_cluster(step);
                self.capacity = Some(capacity);
            }
            Effect::Describes(files) => self.describe(&files, step),
            Effect::Borrows(rows) => self.borrow(&rows, step),
            Effect::Attaches(cluster) => self.attach(&cluster, step),
            Effect::Foreign(count) => self.borrowed.foreign += count,
            Effect::BorrowsForeign(provider) => self.borrow_foreign(provider.as_deref(), step),
            Effect::Gathers => self.gather(step),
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
                let known = self.managed.iter().chain(self.borrowed.names());
                let known: Vec<NodeName> = known.cloned().collect();
                let waves = start_waves(&nodes, &known).map(drop);
                if let Err(error) = waves
                    && !self.uncertain
                {
                    self.problem(step, error.to_string(), None);
                }
            }
            Effect::Configures(name) => {
                if self.knows(&name) {
                    self.problem(step, in_cluster_already(&name), None);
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
            Effect::Does(operation, node) => {
                if let NodeRef::Named(name) = &node {
                    self.note_state(operation, std::iter::once(name.clone()));
                }
                self.operate(operation, &node, step);
            }
            Effect::DoesToAll(operation) => {
                self.touch_all(operation, step);
                if let Some(message) = self.incapable(operation, "the managed nodes") {
                    self.problem(step, message, None);
                }
                let managed: Vec<NodeName> = self.managed.iter().cloned().collect();
                self.note_state(operation, managed.iter().cloned());
                for node in managed {
                    self.plan_operation(node, operation, step);
                }
            }
            Effect::Overrides(node, path, value) => self.overrides.add(node, [path, value], step),
            Effect::OverridesDeployment(path, value) => {
                self.overrides.add_to_deployment([path, value], step);
            }
            Effect::OpensWallet(name, account, home) => self.open_wallet(name, account, home, step),
            Effect::UsesWallet(name) => self.use_wallet(&name, step),
            Effect::Records(what, name) => self.record(what, name),
            Effect::QueriesMetrics => self.require_prometheus(step),
            Effect::Reads(reads) => self.check_reads(&reads, step),
            Effect::Recalls(what, name) => self.recall(what, &name, step),
        }
    }

    /// Notes which nodes are down after `operation`.
    fn note_state(&mut self, operation: Operation, nodes: impl Iterator<Item = NodeName>) {
        match operation {
            Operation::Stop | Operation::Kill => self.down.extend(nodes),
            Operation::Start | Operation::Restart => {
                for node in nodes {
                    self.down.remove(&node);
                }
            }
            _ => {}
        }
    }

    /// Forgets a cluster whose nodes are all down, since another one is declared.
    pub(super) fn replace_cluster(&mut self, step: &Step) {
        if self.managed.is_empty() {
            return;
        }
        if !self.managed.is_subset(&self.down) && !self.uncertain {
            return self.problem(step, RUNS_ALREADY.to_owned(), None);
        }
        self.plan.nodes_max = self.plan.nodes_max.max(self.managed.len());
        self.plan.nodes.append(&mut self.managed);
        self.down.clear();
        self.names = Names::default();
        self.capacity = None;
        self.described = None;
    }

    /// Takes a managed node in.
    pub(super) fn declare(&mut self, name: NodeName, step: &Step) {
        if self.knows(&name) {
            return self.problem(step, SourcesError::DuplicateName(name).to_string(), None);
        }
        let present = self.managed.len();
        if let Some(capacity) = self.capacity.filter(|capacity| present >= *capacity) {
            let message = format!(
                "cannot start {name}: the cluster has a capacity of {capacity} nodes and {present} are in it already"
            );
            self.problem(step, message, None);
        }
        self.managed.insert(name);
    }

    pub(super) fn mention(&mut self, node: &NodeRef, step: &Step) {
        let NodeRef::Named(name) = node else {
            return self.check_leaders(step);
        };
        if self.uncertain || self.borrowed.is_attached() || self.knows(name) {
            return;
        }
        let known = self.managed.iter().chain(self.borrowed.names());
        let known = known.cloned().collect();
        let unknown = UnknownNode {
            name: name.as_str().to_owned(),
            known,
        };
        self.problem(step, unknown.to_string(), None);
    }

    fn operate(&mut self, operation: Operation, node: &NodeRef, step: &Step) {
        self.mention(node, step);
        let NodeRef::Named(name) = node else {
            let refused = self.refused_for_all(operation, node);
            if let Some(message) = refused.or_else(|| self.incapable(operation, &node.to_string()))
            {
                self.problem(step, message, None);
            }
            return;
        };
        if let Some(refusal) = self.refusal(operation, name) {
            self.problem(step, refusal.to_string(), None);
        }
        self.plan_operation(name.clone(), operation, step);
    }

    /// Why `operation` on a known node would be refused, in the words of the refusal at run time.
    fn refusal(&self, operation: Operation, name: &NodeName) -> Option<Refusal> {
        let (node, needs) = (name.clone(), operation.capability());
        if self.is_borrowed(name) {
            return self.refusal_of_borrowed(operation, name);
        }
        let has = self.capabilities()?;
        (!has.contains(needs)).then_some(Refusal::Incapable {
            node,
            operation,
            needs,
            has,
        })
    }

    /// Why `operation` cannot be done to managed nodes that the step calls `nodes`.
    pub(super) fn incapable(&self, operation: Operation, nodes: &str) -> Option<String> {
        let (needs, has) = (operation.capability(), self.capabilities()?);
        (!has.contains(needs)).then(|| {
            format!("cannot {operation} {nodes}: it would need the capability {needs}, and they have {has}")
        })
    }

    /// The capabilities of managed nodes.
    fn capabilities(&self) -> Option<CapabilitySet> {
        let described = self.described.as_ref();
        let backend = described.map(|described| described.deployer.capabilities());
        let of_app = self.capabilities_of_app()?;
        Some(of_app.intersection(backend.unwrap_or(self.facts.backend)))
    }

    pub(super) fn capabilities_of_app(&self) -> Option<CapabilitySet> {
        self.app_facts().map(|app| app.capabilities)
    }

    pub(super) fn knows(&self, name: &NodeName) -> bool {
        self.managed.contains(name) || self.borrowed.has(name)
    }

    fn plan_operation(&mut self, node: NodeName, operation: Operation, step: &Step) {
        let path = self
            .place
            .feature()
            .path
            .as_deref()
            .unwrap_or_else(|| "feature".as_ref());
        let step = format!("{}:{}: {}", path.display(), step.position.line, step.value);
        self.plan.operations.push(PlannedOperation {
            node,
            operation,
            step,
        });
    }

    /// Where `step` is, as the nodes that it lists say it at run time.
    pub(super) fn listed_in(&self, step: &Step) -> String {
        let title = full_name(self.place.feature(), self.place.scenario);
        format!("{title}, line {}", step.position.line)
    }

    pub(super) fn problem(&mut self, step: &Step, message: String, help: Option<String>) {
        let problem = Problem::new(&self.place.loaded.text, step.position.line, message);
        self.problems
            .add(problem.labelled("in this step").helped(help));
    }

    /// The plan, after the steps.
    fn finish(mut self) -> ScenarioPlan {
        for (name, step) in std::mem::take(&mut self.configured) {
            self.mention(&NodeRef::Named(name), &step);
        }
        self.settle_borrowed();
        let line = self.place.scenario.position.line;
        let at = |message: String| Problem::new(&self.place.loaded.text, line, message);
        // A background does not count: it is for the steps that follow it.
        if self.place.scenario.steps.is_empty() {
            let message = "the scenario has no steps, so it would pass without doing anything";
            self.problems.add(at(message.to_owned()));
        }
        self.plan.nodes_max = self.plan.nodes_max.max(self.managed.len());
        self.plan.nodes.extend(self.managed.iter().cloned());
        self.plan.missing = self.missing();
        if self.plan.nodes_max > self.facts.budget {
            let message = format!(
                "the scenario has {} nodes, and at most {} may run at one time",
                self.plan.nodes_max, self.facts.budget
            );
            let help = "raise the node budget with --nodes, or use fewer nodes".to_owned();
            self.problems.add(at(message).helped(help));
        }
        if self.facts.missing_is_error {
            for program in &self.plan.missing {
                let help = format!(
                    "{}; or skip the scenario with --missing skip",
                    program.install()
                );
                self.problems.add(at(program.is_missing()).helped(help));
            }
        }
        self.plan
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
