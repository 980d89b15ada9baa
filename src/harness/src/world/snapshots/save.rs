//! Takes snapshots, and writes them to files.

use std::{collections::BTreeMap, path::Path};

use futures::future::join_all;
use tokio::task::spawn_blocking;
use trellis_chain::Head;
use trellis_domain::{NodeName, Operation};
use trellis_runtime::Cluster;
use trellis_sessions::{StepError, StepResult, chain::ChainSession};

use super::{
    Snapshot,
    manifest::{Block, Chain, Manifest, SnapshotName},
    store::{Partial, Stored},
};
use crate::world::TrellisWorld;

/// The heads that nodes reported just before they were stopped.
type Heads = BTreeMap<NodeName, Head>;

impl TrellisWorld {
    /// Asks the running ones of `nodes` for their heads, if they keep a chain.
    #[doc(hidden)]
    pub async fn heads(&self, nodes: &[NodeName]) -> StepResult<Heads> {
        let Ok(chain) = self.chain() else {
            return Ok(Heads::new());
        };
        let running = chain.cluster().running();
        let asked = running.iter().filter(|node| nodes.contains(node.name()));
        let heads = join_all(asked.map(|node| async move {
            let head = chain.source(node).ok()?.head().await.ok()?;
            Some((node.name().clone(), head))
        }));
        let heads = self.interruptible(heads).await?;
        Ok(heads.into_iter().flatten().collect())
    }

    /// Takes a snapshot of each of `nodes`, which are down.
    #[doc(hidden)]
    pub async fn save_stopped(&self, label: &str, nodes: &[NodeName], heads: &Heads) -> StepResult {
        let cluster = self.cluster()?;
        let save = async |cluster: Cluster, node: NodeName| {
            cluster.data_copies().save_data(&node, label).await
        };
        cluster.on_all(nodes, save).await?;
        for node in nodes {
            let manifest = self.manifest(label, node, heads.get(node))?;
            let name = manifest.name.clone();
            let mut file = None;
            if let Some(folder) = &self.suite.snapshots {
                let context = format!("cannot store {name} in {}", folder.display());
                let stored = self.interruptible(publish(cluster, &manifest, folder));
                file = Some(Ok(stored.await?.map_err(|error| error.within(context))?));
                self.report(&format!("stored {name} in {}", folder.display()));
            }
            let snapshot = Snapshot {
                manifest,
                is_in_cluster: true,
                file,
            };
            self.attempt.snapshots.0.lock().known.insert(name, snapshot);
        }
        Ok(())
    }

    /// Writes the snapshots that only the cluster has to files, before it is released. A failure is reported by the step that needs the snapshot.
    pub(crate) async fn keep_snapshots(&self) -> StepResult {
        let cluster = self.cluster()?;
        let mut known = std::mem::take(&mut *self.attempt.snapshots.0.lock()).known;
        for snapshot in known.values_mut() {
            snapshot.is_in_cluster = false;
            if snapshot.file.is_none() {
                let written = write(cluster, &snapshot.manifest, &self.attempt.folder);
                let written = self.interruptible(written).await?;
                let file = written.map(Partial::into_private);
                snapshot.file = Some(file.map_err(|error| error.to_string()));
            }
        }
        self.attempt.snapshots.0.lock().known = known;
        Ok(())
    }

    /// The identity of the chain of the cluster, if it keeps one.
    pub(super) fn chain_identity(&self) -> Option<Chain> {
        let chain = self.chain().ok()?;
        let nodes = chain.cluster().inventory().snapshot();
        let reported = || nodes.nodes().map(|node| &node.network);
        Some(Chain {
            network: reported().find_map(|it| it.network.clone()),
            genesis: reported().find_map(|it| it.genesis.clone()),
            settings: chain.deployment().shared_settings(chain.cluster().id()),
            overrides: self.draft.chain.deployment_overrides.clone(),
        })
    }

    fn manifest(&self, label: &str, node: &NodeName, head: Option<&Head>) -> StepResult<Manifest> {
        let cluster = self.cluster()?;
        let name = SnapshotName {
            label: label.to_owned(),
            node: node.clone(),
        };
        let restored = self.attempt.snapshots.0.lock().restored.get(node).cloned();
        let block = match (restored, self.chain()) {
            (Some(restored), _) => restored.block,
            (None, Ok(chain)) => {
                let head = head.cloned().or_else(|| head_before_stop(chain, node));
                if head.is_none() {
                    self.report(&format!(
                        "the last block of {node} is unknown, so nodes that start from {name} are not checked for it"
                    ));
                }
                head.filter(|head| head.height > 0).map(|head| Block {
                    id: head.tip.to_string(),
                    height: head.height,
                })
            }
            (None, Err(_)) => None,
        };
        Ok(Manifest {
            name,
            app: cluster.app().name().to_string(),
            outputs: cluster.data_copies().init_outputs(node),
            chain: self.chain_identity(),
            block,
        })
    }
}

/// The last observed head of a node that was stopped. A node that was killed may not have written it.
fn head_before_stop(chain: &ChainSession, name: &NodeName) -> Option<Head> {
    let done = chain.cluster().journal().operations_on(name.as_str());
    let (last, _) = done.iter().rfind(|(it, _)| *it != Operation::SaveData)?;
    let seen = chain.chain().latest();
    let seen = seen.filter(|_| *last == Operation::Stop)?;
    seen.snapshot.node(name.as_str())?.reported.clone()
}

async fn publish(cluster: &Cluster, manifest: &Manifest, folder: &Path) -> StepResult<Stored> {
    let (partial, folder) = (write(cluster, manifest, folder).await?, folder.to_owned());
    Ok(spawn_blocking(move || partial.publish(&folder)).await??)
}

async fn write(cluster: &Cluster, manifest: &Manifest, folder: &Path) -> StepResult<Partial> {
    let SnapshotName { label, node } = &manifest.name;
    if !cluster.node(node)?.is_managed() {
        return Err(StepError::mistake(format!(
            "{node} is borrowed, and its data stays with its own cluster"
        )));
    }
    let (own, folder) = (manifest.clone(), folder.to_owned());
    let partial = spawn_blocking(move || Partial::create(&folder, own)).await??;
    cluster
        .data_copies()
        .export_data(label, node, partial.archive()?)
        .await?;
    Ok(partial)
}
