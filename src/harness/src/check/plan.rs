//! Plans: simulates the steps of a scenario to find its requirements and refused operations.

pub(super) mod against;
mod aim;
mod answers;
mod chains;
mod checkpoints;
mod clusters;
mod companions;
mod dependencies;
mod described;
mod ending;
mod expansions;
mod faults;
mod kinds;
mod lookup;
mod names;
mod nodes;
mod overrides;
mod ports;
mod snapshots;
mod sources;
mod streams;
mod subjects;

use std::{borrow::Cow, rc::Rc};

use cucumber::{gherkin::Step, step::Location};
use trellis_domain::{AppName, ManagedNode, NodeName, Operation, start_waves};
use trellis_sessions::Program;

pub(crate) use self::lookup::Lookup;
use self::{names::Names, sources::Borrowed};
use super::{
    SuiteFacts,
    load::LoadedFeature,
    problem::{Problem, Problems},
};
use crate::{
    phrase::{
        Effect, Meaning, NodeRef, PlannedStep, RandomFaults, SnapshotEffect, StepArguments,
        StepRole, already_in_cluster, lacks_stub,
    },
    world::{
        ClusterKey, Definition, Found, ScenarioPlan, ScenarioRef, StepKey, Windows, aimed_text,
        split_step,
    },
};

/// The simulated state of a scenario's cluster.
struct Planner<'a> {
    loaded: &'a LoadedFeature,
    target: ScenarioRef<'a>,
    facts: &'a SuiteFacts,
    problems: &'a mut Problems,
    borrowed: Borrowed,
    /// The cluster of `--against`, once a step has borrowed it.
    kept: Option<against::Against>,
    /// The cluster in which the current step runs.
    cluster: clusters::PlannedCluster,
    clusters: clusters::Clusters,
    aim: aim::Aim,
    /// The cluster of the node that a step has isolated last.
    isolated_in: Option<ClusterKey>,
    /// Whether a step has run a program or the user's code, which may have written files.
    may_have_files: bool,
    open_faults: Vec<checkpoints::OpenFault>,
    windows: Windows<StepKey>,
    /// The damage after which no step has started its node yet. A role has no name.
    unread_damage: Vec<(Option<NodeName>, Step)>,
    /// The names that its steps have defined.
    names: Names,
    /// The number of the current step, from 1.
    step_number: u64,
    answers: answers::Answers,
    streams: streams::PlannedStreams,
    /// The programs that it needs and that this machine lacks.
    lacks: Vec<Program>,
    /// A step is undefined or malformed, so there may be unknown nodes.
    uncertain: bool,
    /// Where the current step is from, if a phrase of the application file stands for it.
    origin: Option<String>,
    plan: ScenarioPlan,
}

/// A step that has a definition.
#[derive(Clone)]
struct Defined {
    definition: &'static Definition,
    /// The cluster that keeps what it starts, or whose work it judges.
    cluster: ClusterKey,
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
        borrowed: Borrowed::default(),
        kept: None,
        cluster: clusters::PlannedCluster::default(),
        clusters: clusters::Clusters::default(),
        aim: aim::Aim::default(),
        isolated_in: None,
        may_have_files: false,
        open_faults: Vec::new(),
        windows: Windows::default(),
        unread_damage: Vec::new(),
        names: Names::default(),
        step_number: 0,
        answers: answers::Answers::default(),
        streams: streams::PlannedStreams::default(),
        lacks: Vec::new(),
        uncertain: false,
        origin: None,
        plan: ScenarioPlan::default(),
    };
    let own_steps = target.scenario.steps.len();
    planner.plan.background_steps = (target.steps().count() - own_steps) as u64;
    let mut defined = Vec::new();
    for (_, step) in target.steps() {
        planner.step_number += 1;
        planner.plan.steps.push(Vec::new());
        planner.windows.begin_step(step);
        planner.clusters.needed = planner.needed_clusters(lookup);
        if let Some(inner) = planner.plan_own_phrase(step, lookup) {
            defined.extend(inner.into_iter().map(|(it, step)| (it, Cow::Owned(step))));
            continue;
        }
        match planner.step(step, lookup) {
            Some(found) => defined.push((found, Cow::Borrowed(step))),
            None => planner.follow_snapshot(SnapshotEffect::Unknown, step),
        }
    }
    let defined: Vec<_> = defined.iter().map(|(it, step)| (it, &**step)).collect();
    planner.check_companions(&defined);
    planner.check_damage_is_read();
    planner.plan_checkpoints();
    planner.check_dependencies(lookup);
    planner.check_overrides(&mut lookup.samples);
    planner.check_chain_options(&mut lookup.refusals);
    planner.check_snapshots(&mut lookup.snapshots);
    planner.finish()
}

impl Planner<'_> {
    /// Applies the effects of `step`, and returns its definition if it has one.
    fn step(&mut self, step: &Step, lookup: &mut Lookup) -> Option<Defined> {
        if self.loaded.unfilled.contains(&step.position.line) {
            self.uncertain = true;
            return None;
        }
        self.clusters.needed = self.needed_clusters(lookup);
        let (named, step) = split_step(step);
        let step = &*step;
        if let Some(name) = &named
            && !self.check_cluster(name, step)
        {
            return None;
        }
        let (definition, values) = match lookup.find(step) {
            Found::One(definition, values) => (definition, values),
            Found::Undefined(phrase) => {
                self.uncertain = true;
                self.undefined(phrase, step, lookup);
                return None;
            }
            Found::Ambiguous(matching) => {
                self.ambiguous(step, &matching);
                return None;
            }
        };
        let arguments = StepArguments {
            step,
            values: &values,
        };
        let meaning = definition.meaning(&arguments);
        let malformed = Meaning::default();
        self.aim(
            &named,
            definition,
            &values,
            meaning.as_ref().unwrap_or(&malformed),
        );
        let cluster = if definition.keeps_load() {
            named
        } else {
            self.clusters.current.clone()
        };
        self.follow_step(definition, &arguments, meaning);
        self.end_aim();
        Some(Defined {
            definition,
            cluster,
        })
    }

    /// Applies the effects of a step in the current cluster.
    fn follow_step(
        &mut self,
        definition: &Definition,
        arguments: &StepArguments<'_>,
        mut meaning: Result<Meaning, String>,
    ) {
        let step = arguments.step;
        self.check_subjects(definition, step);
        self.check_kinds(definition, arguments.values, step);
        if let Ok(meaning) = &mut meaning {
            if self.refuse_setup(meaning, step) {
                return;
            }
            self.spread_random_faults(meaning);
            self.plan_role(definition, meaning, step);
            self.follow_faults(&meaning.effects, step);
            self.follow_isolation(&meaning.effects);
            self.plan_marks(definition, meaning, arguments);
            if let Some(against) = &self.facts.against
                && self.plan_against(against, &meaning.effects, step)
            {
                return;
            }
        }
        if !definition.is_shipped() {
            self.plan.last_allowance = self.step_number;
            self.may_have_files = true;
            self.plan.uses_keys = true;
            // It may cut the power without having declared that.
            self.plan.loses_writes = true;
            self.cluster.kinds.clear();
            self.follow_custom_step();
            self.streams.is_unknown = true;
            self.unread_damage.clear();
            self.follow_snapshot(SnapshotEffect::Unknown, step);
        }
        match meaning {
            Ok(meaning) => {
                for path in &meaning.uploads {
                    self.check_upload(path, step);
                }
                for effect in meaning.effects {
                    self.cluster.snapshots.follow_cluster(&effect);
                    self.effect(effect, step);
                }
            }
            Err(message) => {
                self.uncertain = true;
                let help = format!("the step is {:?}", definition.expression);
                self.advise(step, format!("malformed step: {message}"), help);
            }
        }
    }

    /// Makes the checks that follow the last step for each dependency in which a step has run.
    fn check_dependencies(&mut self, lookup: &mut Lookup) {
        let all = Rc::clone(&self.clusters.needed);
        let used = self.clusters.used();
        for needed in all.iter().filter(|it| used.contains(&it.nodes.cluster)) {
            self.turn_to(&Some(needed.nodes.cluster.clone()));
            let (samples, refusals) = &mut *needed.caches.borrow_mut();
            self.check_overrides(samples);
            self.check_chain_options(refusals);
            self.check_snapshots(&mut lookup.snapshots);
            self.check_configured();
            let nodes = &self.plan.nodes | &self.cluster.managed;
            if let Some(planned) = self.planned_dependency() {
                planned.nodes = nodes;
            }
        }
        self.end_aim();
    }

    /// Refuses the nodes that were configured, and that no step has started.
    fn check_configured(&mut self) {
        for (name, step) in std::mem::take(&mut self.cluster.configured) {
            self.mention(&NodeRef::Named(name), &step);
        }
    }

    fn plan_role(&mut self, definition: &Definition, meaning: &Meaning, step: &Step) {
        let cluster = self.clusters.current.as_ref();
        // A search knows the clients and the data of the scenario's own cluster only.
        let declared = definition
            .declaration
            .and_then(|it| it.role)
            .filter(|_| cluster.is_none());
        let planned = PlannedStep {
            text: cluster.map_or_else(|| step.value.clone(), |it| aimed_text(it, &step.value)),
            role: declared.or(definition.is_assertion.then_some(StepRole::Claims)),
            faults: meaning.random_faults().map(|faults| RandomFaults {
                is_in_dependency: cluster.is_some(),
                ..faults.clone()
            }),
        };
        let current = self.plan.steps.last_mut();
        current.expect("each step has an entry").push(planned);
    }

    fn require_prometheus(&mut self, step: &Step) {
        if self.facts.settings.run.metrics_query_url.is_none() {
            self.problem(step, trellis_scenario::Query::NO_SERVER);
        }
    }

    fn ambiguous(&mut self, step: &Step, matching: &[&Definition]) {
        self.uncertain = true;
        let line = |found: &&Definition| {
            let Location { path, line, .. } = found.location;
            format!("  {}  ({path}:{line})", found.expression)
        };
        let mut lines: Vec<String> = matching.iter().map(line).collect();
        lines.sort();
        let help = format!("the candidates are:\n{}", lines.join("\n"));
        let message = format!(
            "ambiguous step: {} definitions match {:?}",
            matching.len(),
            step.value
        );
        self.advise(step, message, help);
    }

    fn effect(&mut self, effect: Effect, step: &Step) {
        match effect {
            Effect::Uses(app) => self.use_app(app, step),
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
            Effect::Starts(name) => self.start(name, step),
            Effect::StartsAll(nodes) => self.start_all(&nodes, step),
            Effect::Configures(name) => {
                if self.knows(&name) {
                    self.problem(step, already_in_cluster(&name));
                } else {
                    self.cluster.configured.push((name, step.clone()));
                }
            }
            Effect::Lacks(program) => self.lacks.push(program),
            Effect::RunsOn(backend) => {
                let is_other = !self.facts.backend_names.contains(&backend.as_str());
                self.lacks
                    .extend(is_other.then(|| Program::other_backend(&backend)));
            }
            Effect::Mentions(node) => self.mention(&node, step),
            Effect::MentionsAny(node) => {
                if !self.is_foreign(&node) {
                    self.mention(&node, step);
                }
            }
            Effect::Does(operation, node) => self.operate(operation, &node, step),
            Effect::DoesToAll(operation) => self.operate_on_all(operation, None, step),
            Effect::DoesToKind(operation, kind) => {
                self.use_kind(&kind, step);
                self.operate_on_all(operation, Some(&kind), step);
            }
            Effect::Overrides(node, path, value) => {
                let of_nodes = &mut self.cluster.overrides.of_nodes;
                of_nodes.push((node, [path, value], step.clone()));
            }
            Effect::OverridesDeployment(path, value) => {
                let of_deployment = &mut self.cluster.overrides.of_deployment;
                of_deployment.push(([path, value], step.clone()));
            }
            Effect::OpensWallet(name, account, home) => self.open_wallet(name, account, home, step),
            Effect::UsesWallet(name) => self.use_wallet(&name, step),
            Effect::Records(kind, name) => self.record(kind, name),
            Effect::QueriesMetrics => self.require_prometheus(step),
            Effect::Reads(reads) => self.check_reads(&reads, step),
            Effect::Recalls(kind, name) => self.recall(kind, &name, step),
            // `follow_step` has handled these, together with the other effects of their step.
            Effect::Ends(_)
            | Effect::ReadsAbsence(_)
            | Effect::Claims(_)
            | Effect::DeniesMessages(_)
            | Effect::Isolates => {}
            Effect::AllowsAlarms => self.plan.last_allowance = self.step_number,
            Effect::ChoosesVictim => {
                self.cluster.has_victim = true;
                self.plan.uses_keys = true;
            }
            Effect::NeedsStub => self.check_app(|app| lacks_stub(&app.file()), step),
            Effect::Partitions => self.check_partition(step),
            Effect::OnPort(port) => self.check_port(&port, step),
            Effect::Injects(name) => self.check_declared(&name, false, step),
            Effect::Heals(name) => self.check_declared(&name, true, step),
            Effect::InjectsRandom(faults) => self.check_random(&faults.kinds, step),
            Effect::GetsAnswer => self.answers.get(self.step_number),
            Effect::SkipsAnswer => self.answers.skip(step),
            Effect::ReadsAnswer => self.read_answer(step),
            Effect::AssertsStatus => self.assert_status(),
            Effect::RecordsPart(name, value) => self.record_part(name, value),
            Effect::Conceals(name) => self.conceal(&name),
            Effect::Authorizes(credential) => self.authorize(&credential),
            Effect::RecallsPrefix(prefix) => self.recall_prefix(&prefix, step),
            Effect::NamesTransactions => self.names.has_transactions = true,
            Effect::CountsTransactions => self.require_transactions(step),
            Effect::Kind(effect) => self.plan_kinds(effect, step),
            Effect::Snapshot(effect) => self.follow_snapshot(effect, step),
            Effect::Chain(effect) => self.plan_chain(effect, step),
        }
    }

    fn use_app(&mut self, app: AppName, step: &Step) {
        let known = self.facts.apps.iter();
        let known: Vec<&str> = known.map(|known| known.name.as_str()).collect();
        if !known.contains(&app.as_str()) {
            let message = format!("unknown application {:?}", app.as_str());
            let help = format!("known applications: {}", known.join(", "));
            self.advise(step, message, help);
        }
        let is_first_cluster = self.plan.nodes.is_empty();
        let is_other = self.app_facts().is_none_or(|it| it.name != app);
        if is_first_cluster && is_other && !self.clusters.used().is_empty() {
            let message = "an earlier step is about a dependency of another application";
            self.advise(step, message, "move this step to the beginning");
        }
        self.cluster.app = Some(app);
    }

    fn start(&mut self, name: NodeName, step: &Step) {
        self.cluster.down.remove(&name);
        self.follow_damage(Operation::Start, Some(&name), step);
        let has_cluster = self.has_cluster() || self.clusters.current.is_some();
        if self.cluster.described.is_some() || (has_cluster && self.is_name_of_other(&name)) {
            self.mention(&NodeRef::Named(name), step);
        } else if !self.knows(&name) && !self.nodes_of(&self.clusters.current).contains(&name) {
            self.begin(step);
            self.declare(name, step);
        }
    }

    fn start_all(&mut self, nodes: &[ManagedNode], step: &Step) {
        for node in nodes {
            self.start(node.name.clone(), step);
        }
        self.refuse_if_certain(step, start_waves(nodes, &self.known_nodes()).err());
    }

    /// The location of `step`, as the origin of external nodes shows it.
    fn listed_in(&self, step: &Step) -> String {
        let title = self.target.full_name();
        format!("{title}, line {}", step.position.line)
    }

    /// Reports what is wrong with `step`, if anything.
    fn refuse(&mut self, step: &Step, wrong: Option<impl ToString>) {
        if let Some(wrong) = wrong {
            self.problem(step, wrong.to_string());
        }
    }

    /// Like `refuse`, for a problem that an earlier one may have caused.
    fn refuse_if_certain(&mut self, step: &Step, wrong: Option<impl ToString>) {
        self.refuse(step, wrong.filter(|_| !self.uncertain));
    }

    fn problem(&mut self, step: &Step, message: impl Into<String>) {
        self.problem_at(step.position.line, message.into(), None);
    }

    fn advise(&mut self, step: &Step, message: impl Into<String>, help: impl Into<String>) {
        self.problem_at(step.position.line, message.into(), Some(help.into()));
    }

    fn problem_at(&mut self, line: usize, message: String, help: Option<String>) {
        let problem = Problem::new(&self.loaded.text, line, message);
        let label = self.origin.as_deref().unwrap_or("in this step");
        self.problems.add(problem.with_label(label).with_help(help));
    }
}
