//! Snapshots in a scenario: each one that is used must be taken before, or be stored and intact.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::PathBuf,
};

use cucumber::gherkin::Step;
use trellis_domain::NodeName;

use super::{
    SuiteFacts,
    definitions::{Definitions, Found},
    load::LoadedFeature,
    problem::{Problem, Problems},
};
use crate::{
    Effect, ScenarioPlan, ScenarioRef, StepArguments,
    snapshots::{Chain, Manifest, SnapshotName, Stored},
};

/// Where the snapshots of a run can be kept.
#[derive(Default)]
pub(crate) struct SnapshotStore {
    folder: Option<PathBuf>,
    /// The backend, if it keeps snapshots only inside their cluster.
    confined_by: Option<&'static str>,
    /// The stored snapshots that were read.
    read: BTreeMap<SnapshotName, Result<Manifest, String>>,
}

impl SnapshotStore {
    pub(crate) fn new(folder: Option<PathBuf>, confined_by: Option<&'static str>) -> Self {
        Self {
            folder,
            confined_by,
            read: BTreeMap::new(),
        }
    }

    /// Adds the problems of a scenario with snapshots.
    pub(super) fn check(
        &mut self,
        (loaded, target): (&LoadedFeature, ScenarioRef<'_>),
        plan: &ScenarioPlan,
        facts: &SuiteFacts,
        problems: &mut Problems,
    ) {
        if !target.steps().any(|(_, it)| it.value.contains("snapshot")) {
            return;
        }
        let app = plan
            .app
            .as_ref()
            .or(facts.apps.first().map(|app| &app.name));
        let mut simulation = Simulation {
            store: self,
            app: app.map_or("", |app| app.as_str()),
            managed: &plan.nodes,
            nodes: BTreeSet::new(),
            taken: BTreeSet::new(),
            earlier: BTreeSet::new(),
            when_stopping: None,
            initial: None,
            chain: None,
            uncertain: false,
            problems: Vec::new(),
        };
        for (_, step) in target.steps() {
            simulation.step(step);
        }
        simulation.use_initial();
        for (line, message) in simulation.problems {
            problems.add(Problem::new(&loaded.text, line, message).with_label("in this step"));
        }
    }

    fn check_backend(&self, purpose: &str) -> Result<(), String> {
        self.confined_by.map_or(Ok(()), |backend| {
            Err(format!(
                "cannot {purpose}: the backend {backend} keeps a snapshot only for the cluster that took it; run the scenario with --on local"
            ))
        })
    }
}

/// The snapshots of a scenario, step by step.
struct Simulation<'a> {
    store: &'a mut SnapshotStore,
    app: &'a str,
    /// The managed nodes of all clusters.
    managed: &'a BTreeSet<NodeName>,
    /// The nodes of the current cluster.
    nodes: BTreeSet<NodeName>,
    /// The snapshots of the current cluster, and those of earlier ones.
    taken: BTreeSet<SnapshotName>,
    earlier: BTreeSet<SnapshotName>,
    when_stopping: Option<String>,
    /// The snapshot for new nodes, with the line that names it.
    initial: Option<(SnapshotName, usize)>,
    /// The chain of the first stored snapshot in the current cluster.
    chain: Option<Chain>,
    /// Whether a step may have taken snapshots that its text does not name.
    uncertain: bool,
    problems: Vec<(usize, String)>,
}

impl Simulation<'_> {
    fn step(&mut self, step: &Step) {
        let Found::One(definition, values) = Definitions::get().find(&step.value) else {
            self.uncertain = true;
            return;
        };
        let (values, line) = (&values, step.position.line);
        let arguments = StepArguments { step, values };
        let named = |label: usize, node| {
            let (label, node) = (values[label].clone(), arguments.node_name(node).ok()?);
            Some(SnapshotName { label, node })
        };
        let expression = definition.expression.as_str();
        self.uncertain |= !definition.is_shipped() || expression.contains("manual control");
        match expression {
            "I create a snapshot {string} of {node}" => match named(0, 1) {
                Some(name) => drop(self.taken.insert(name)),
                None => self.take_all(&values[0]),
            },
            "I create a snapshot {string} of all nodes" => self.take_all(&values[0]),
            "I will create a snapshot {string} of all nodes when stopping" => {
                self.when_stopping = Some(values[0].clone());
            }
            "I will initialize started nodes from snapshot {string} source {node}" => {
                self.initial = named(0, 1).map(|name| (name, line));
            }
            "I restore {node} from snapshot {string} of {node}" => {
                // A borrowed node has the snapshots of its own cluster.
                let node = arguments.node_name(0);
                let is_managed = node.is_ok_and(|node| self.managed.contains(&node));
                if let Some(name) = named(1, 2).filter(|_| is_managed) {
                    self.use_snapshot(&name, line);
                }
            }
            _ if expression.starts_with("I stop ") => {
                if let Some(label) = self.when_stopping.clone() {
                    self.take_all(&label);
                }
            }
            _ => {}
        }
        if expression.contains("create a snapshot") && self.store.folder.is_some() {
            let refusal = self
                .store
                .check_backend("store a snapshot in the folder of --snapshots");
            self.problems.extend(refusal.err().map(|it| (line, it)));
        }
        for effect in definition.effects_of(&arguments).unwrap_or_default() {
            match effect {
                Effect::Capacity(_) => self.replace_cluster(),
                Effect::Describes(_) => self.uncertain = true,
                Effect::Founds(nodes) => {
                    self.replace_cluster();
                    self.start(nodes);
                }
                Effect::Starts(node) => self.start([node]),
                Effect::StartsAll(nodes) => self.start(nodes.into_iter().map(|it| it.name)),
                _ => {}
            }
        }
    }

    fn take_all(&mut self, label: &str) {
        let name = |node: &NodeName| SnapshotName {
            label: label.to_owned(),
            node: node.clone(),
        };
        self.taken.extend(self.nodes.iter().map(name));
    }

    fn replace_cluster(&mut self) {
        self.earlier.append(&mut self.taken);
        self.nodes.clear();
        self.chain = None;
    }

    fn start(&mut self, nodes: impl IntoIterator<Item = NodeName>) {
        let before = self.nodes.len();
        let managed = nodes.into_iter().filter(|it| self.managed.contains(it));
        self.nodes.extend(managed);
        if self.nodes.len() > before {
            self.use_initial();
        }
    }

    fn use_initial(&mut self) {
        if let Some((name, line)) = self.initial.clone() {
            self.use_snapshot(&name, line);
        }
    }

    fn use_snapshot(&mut self, name: &SnapshotName, line: usize) {
        if let Err(message) = self.find(name)
            && !self.problems.iter().any(|(known, _)| *known == line)
        {
            self.problems.push((line, message));
        }
    }

    fn find(&mut self, name: &SnapshotName) -> Result<(), String> {
        if self.uncertain || self.taken.contains(name) {
            return Ok(());
        }
        let purpose = format!("use {name} in another cluster");
        if self.earlier.contains(name) {
            return self.store.check_backend(&purpose);
        }
        let Some(folder) = &self.store.folder else {
            let known = self.taken.union(&self.earlier).map(ToString::to_string);
            let known = known.reduce(|all, one| format!("{all}, {one}"));
            return Err(format!(
                "no earlier step takes {name}; taken so far: {}; to use one of an earlier run, name its folder with --snapshots",
                known.as_deref().unwrap_or("none")
            ));
        };
        self.store.check_backend(&purpose)?;
        let manifest = self.store.read.entry(name.clone()).or_insert_with(|| {
            let stored = Stored::open(folder, name).map(|stored| stored.manifest);
            stored.map_err(|error| readable::in_one_line(&error))
        });
        let manifest = manifest.as_ref().map_err(Clone::clone)?;
        manifest.check_app(self.app)?;
        manifest.check_chain(self.chain.as_ref())?;
        self.chain = self.chain.take().or_else(|| manifest.chain.clone());
        Ok(())
    }
}
