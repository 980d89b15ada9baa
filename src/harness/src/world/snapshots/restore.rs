//! Gives nodes the data of snapshots, and confirms that they have loaded it.

use tokio::task::spawn_blocking;
use trellis_bootstrap::SavedData;
use trellis_chain::{BlockId, ChainView, NodeView};
use trellis_domain::{NodeHandle, NodeName, NodeState, Operation};
use trellis_sessions::{Needs, StepError, StepResult, chain::ChainSession};

use super::{
    Snapshot,
    manifest::{Block, Manifest, SnapshotName},
    store::Stored,
};
use crate::world::TrellisWorld;

impl TrellisWorld {
    /// The snapshot with which new nodes start.
    #[doc(hidden)]
    pub fn initial_snapshot(&self) -> Option<SnapshotName> {
        let (label, node) = self.draft.begin_from.clone()?;
        Some(SnapshotName { label, node })
    }

    /// The snapshot with which the first nodes of the next cluster start.
    pub(crate) async fn founding_snapshot(&self) -> StepResult<Option<(Manifest, SavedData)>> {
        let Some(name) = self.initial_snapshot() else {
            return Ok(None);
        };
        let Some(snapshot) = self.find_snapshot(&name).await? else {
            return Err(StepError::mistake(format!(
                "this scenario has taken no {name}; to use one of an earlier run, name its folder with --snapshots"
            )));
        };
        let app = self.app()?.name().as_str();
        let manifest = snapshot.manifest.clone();
        manifest.check_app(app).map_err(StepError::mistake)?;
        Ok(Some((manifest, snapshot.data()?)))
    }

    /// Makes sure that the backend of the running cluster has a copy of a snapshot. The backend reports an unknown one.
    #[doc(hidden)]
    pub async fn provide_snapshot(&self, name: &SnapshotName) -> StepResult {
        let found = self.find_snapshot(name).await?;
        let Some(snapshot) = found.filter(|it| !it.is_in_cluster) else {
            return Ok(());
        };
        let (cluster, manifest) = (self.cluster()?, &snapshot.manifest);
        let app = cluster.app().name().as_str();
        manifest.check_app(app).map_err(StepError::mistake)?;
        let chain = self.chain_identity();
        manifest
            .check_chain(chain.as_ref())
            .map_err(StepError::mistake)?;
        let data = snapshot.data()?;
        self.interruptible(cluster.data_copies().import_data(&data))
            .await??;
        self.note_restored(name, &[]);
        Ok(())
    }

    /// Replaces the data of a node that is down.
    #[doc(hidden)]
    pub async fn restore_snapshot(&self, node: &NodeName, name: &SnapshotName) -> StepResult {
        let cluster = self.cluster()?;
        let permit = cluster.permit(node, Operation::RestoreData)?;
        if permit.node().is_managed() {
            self.provide_snapshot(name).await?;
        }
        cluster
            .data_copies()
            .restore_data(node, &name.label, &name.node)
            .await?;
        self.note_restored(name, std::slice::from_ref(node));
        Ok(())
    }

    /// Records that the cluster has a copy of a snapshot, and has given it to `nodes`.
    #[doc(hidden)]
    pub fn note_restored(&self, name: &SnapshotName, nodes: &[NodeName]) {
        let state = &mut *self.attempt.snapshots.0.lock();
        let Some(snapshot) = state.known.get_mut(name) else {
            state.restored.retain(|node, _| !nodes.contains(node));
            return;
        };
        snapshot.is_in_cluster = true;
        let restored = nodes
            .iter()
            .map(|it| (it.clone(), snapshot.manifest.clone()));
        state.restored.extend(restored);
    }

    /// Fails if a node that runs for the first time since it got a snapshot lacks the block of that snapshot. Called after each step, since many steps start nodes.
    pub(crate) async fn confirm_restored(&self) -> StepResult {
        let restored = self.attempt.snapshots.0.lock().restored.clone();
        for (name, manifest) in restored {
            let node = self.cluster()?.node(&name)?;
            if node.state != NodeState::Running {
                continue;
            }
            self.attempt.snapshots.0.lock().restored.remove(&name);
            let (Ok(chain), Some(block)) = (self.chain(), &manifest.block) else {
                continue;
            };
            let context = format!("{name} did not start from {}", manifest.name);
            let confirmed = self.interruptible(confirm(chain, &node, block)).await?;
            confirmed.map_err(|error| error.within(context))?;
            self.note(format!(
                "{name} has the block at height {} of {}",
                block.height, manifest.name
            ));
        }
        Ok(())
    }

    /// A snapshot of this scenario, or else one in the snapshot folder.
    async fn find_snapshot(&self, name: &SnapshotName) -> StepResult<Option<Snapshot>> {
        let known = self.attempt.snapshots.0.lock().known.get(name).cloned();
        let (None, Some(folder)) = (&known, self.suite.snapshots.clone()) else {
            return Ok(known);
        };
        let own = name.clone();
        let opened = spawn_blocking(move || Stored::open(&folder, &own));
        let stored = self.interruptible(opened).await???;
        let snapshot = Snapshot {
            manifest: stored.manifest.clone(),
            is_in_cluster: false,
            file: Some(Ok(stored)),
        };
        let known = &mut self.attempt.snapshots.0.lock().known;
        known.insert(name.clone(), snapshot.clone());
        Ok(Some(snapshot))
    }
}

impl Snapshot {
    fn data(&self) -> StepResult<SavedData> {
        let context = format!("{} ended with its cluster", self.manifest.name);
        match &self.file {
            Some(Ok(stored)) => Ok(stored.data()),
            Some(Err(reason)) => Err(StepError::environment(reason).within(context)),
            None => Err(StepError::mistake(context)),
        }
    }
}

/// Fails unless `node` has `block`. It may have left it in a reorg, before the snapshot or since.
async fn confirm(chain: &ChainSession, node: &NodeHandle, block: &Block) -> StepResult {
    let (name, within) = (node.name(), chain.cluster().spec().ready_within);
    let answers = |view: &ChainView| view.node(name.as_str()).is_some_and(NodeView::is_running);
    let goal = format!("{name} to report its chain");
    chain
        .wait_for(Needs::node(name), &goal, within, answers)
        .await?;
    let source = chain.source(node)?;
    let id = BlockId::from_text(&block.id)?;
    let head = source.head().await?;
    if head.tip == id || source.block(id).await?.is_some() {
        return Ok(());
    }
    Err(StepError::violation(format!(
        "it lacks block {} at height {}, the head when the snapshot was taken, and is at height {}; check that the node keeps its chain in its data folder, and that no override changes the genesis",
        id.short(),
        block.height,
        head.height
    )))
}
