//! Snapshots in a scenario: each one that is used must be taken before, or be stored and intact.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::PathBuf,
};

use cucumber::gherkin::Step;
use trellis_domain::{ManagedNode, NodeName};

use super::Planner;
use crate::{
    phrase::{Effect, NodeRef, SnapshotEffect},
    world::snapshots::{Chain, Manifest, SnapshotName, Stored},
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

    fn check_backend(&self, purpose: &str) -> Result<(), String> {
        self.confined_by.map_or(Ok(()), |backend| {
            Err(format!(
                "cannot {purpose}: the backend {backend} keeps a snapshot only for the cluster that took it; run the scenario with --on local"
            ))
        })
    }
}

/// The changes that matter to snapshots. They are judged after the last step, when all managed nodes are known.
#[derive(Default)]
pub(super) struct PlannedSnapshots(Vec<Change>);

enum Change {
    NewCluster,
    Starts(Vec<NodeName>),
    /// With the line of its step.
    Snapshot(SnapshotEffect, usize),
}

impl PlannedSnapshots {
    pub(super) fn follow_cluster(&mut self, effect: &Effect) {
        let names = |nodes: &[ManagedNode]| nodes.iter().map(|it| it.name.clone()).collect();
        self.0.extend(match effect {
            Effect::Capacity(_) => vec![Change::NewCluster],
            Effect::Describes(_) => vec![Change::Snapshot(SnapshotEffect::Unknown, 0)],
            Effect::Founds(nodes) => vec![Change::NewCluster, Change::Starts(nodes.clone())],
            Effect::Starts(node) => vec![Change::Starts(vec![node.clone()])],
            Effect::StartsAll(nodes) => vec![Change::Starts(names(nodes))],
            _ => return,
        });
    }
}

impl Planner<'_> {
    pub(super) fn follow_snapshot(&mut self, effect: SnapshotEffect, step: &Step) {
        let change = Change::Snapshot(effect, step.position.line);
        self.cluster.snapshots.0.push(change);
    }
    /// Refuses snapshots that are neither taken nor stored, or that the backend cannot keep.
    pub(super) fn check_snapshots(&mut self, store: &mut SnapshotStore) {
        let changes = std::mem::take(&mut self.cluster.snapshots.0);
        let default = self.facts.apps.first().map(|app| &app.name);
        let app = self.cluster.app.as_ref().or(default);
        let mut simulation = Simulation {
            store,
            app: app.map_or("", |app| app.as_str()),
            managed: &(&self.plan.nodes | &self.cluster.managed),
            nodes: BTreeSet::new(),
            taken: BTreeSet::new(),
            earlier: BTreeSet::new(),
            when_stopping: None,
            initial: None,
            chain: None,
            uncertain: false,
            problems: Vec::new(),
        };
        for change in changes {
            match change {
                Change::NewCluster => simulation.replace_cluster(),
                Change::Starts(nodes) => simulation.start(nodes),
                Change::Snapshot(effect, line) => simulation.apply(effect, line),
            }
        }
        simulation.use_initial();
        for (line, message) in simulation.problems {
            self.problem_at(line, message, None);
        }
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
    fn apply(&mut self, effect: SnapshotEffect, line: usize) {
        let named = |label, node: &NodeRef| {
            let node = node.name()?.clone();
            Some(SnapshotName { label, node })
        };
        match effect {
            SnapshotEffect::Takes(label, node) => {
                self.check_storing(line);
                match node.and_then(|node| named(label.clone(), &node)) {
                    Some(name) => drop(self.taken.insert(name)),
                    None => self.take_all(&label),
                }
            }
            SnapshotEffect::TakesWhenStopping(label) => {
                self.check_storing(line);
                self.when_stopping = Some(label);
            }
            SnapshotEffect::Stops => {
                if let Some(label) = self.when_stopping.clone() {
                    self.take_all(&label);
                }
            }
            SnapshotEffect::Initializes(label, node) => {
                self.initial = Some((SnapshotName { label, node }, line));
            }
            SnapshotEffect::Restores(node, label, source) => {
                // A borrowed node has the snapshots of its own cluster.
                let is_managed = node.name().is_some_and(|it| self.managed.contains(it));
                if let Some(name) = named(label, &source).filter(|_| is_managed) {
                    self.use_snapshot(&name, line);
                }
            }
            SnapshotEffect::Unknown => self.uncertain = true,
        }
    }

    fn check_storing(&mut self, line: usize) {
        if self.store.folder.is_some() {
            let purpose = "store a snapshot in the folder of --snapshots";
            let refusal = self.store.check_backend(purpose).err();
            self.problems.extend(refusal.map(|it| (line, it)));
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
