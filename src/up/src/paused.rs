//! Serves the cluster of a paused scenario to the commands of `trellis up`. The scenario remains its owner.

use std::{fs, path::Path, sync::Arc, time::Instant};

use futures::future::BoxFuture;
use tokio::{sync::watch, time::timeout};
use tokio_util::sync::CancellationToken;
use trellis_bootstrap::{DynError, RunLedger};
use trellis_domain::ClusterName;
use trellis_runtime::Cluster;

use crate::{
    Phase,
    keeping::{DRAIN_WITHIN, released, serve},
    known_clusters,
    registry::{new_run, run_folder},
    server::ClusterServer,
};

const NAME: &str = "failed";

/// Lists `cluster` in the state folder. `trellis down` cancels `end`.
///
/// Returns its name, and a future that removes the entry. Await that after the release of the cluster.
pub fn share(
    cluster: &Cluster,
    state: &Path,
    scenario: String,
    end: CancellationToken,
) -> Result<(ClusterName, BoxFuture<'static, ()>), DynError> {
    let name = free_name(state)?;
    // It only reserves the name. The nodes are in the ledger of the scenario's run.
    let ledger = RunLedger::open(state, new_run(&name)?)?;
    let folder = run_folder(state, ledger.run());
    let server = Arc::new(ClusterServer {
        name: name.clone(),
        spec: scenario,
        app: cluster.spec().app.clone(),
        started_at: Instant::now(),
        stage: watch::Sender::new((Phase::Running, Some(cluster.clone()))),
        released: watch::Sender::new(None),
        end,
        progress: Arc::clone(cluster.progress()),
        lending: Arc::default(),
    });
    let stop_serving = CancellationToken::new();
    let serving =
        serve(&folder, &server, stop_serving.clone()).inspect_err(|_| drop(ledger.close()))?;
    let released = released(cluster);
    let withdraw = async move {
        // If these fail, `trellis clean` removes the files.
        drop(fs::remove_dir_all(&folder));
        drop(ledger.close());
        server.released.send_replace(Some(released));
        stop_serving.cancel();
        let _ = timeout(DRAIN_WITHIN, serving).await;
    };
    Ok((name, Box::pin(withdraw)))
}

/// Other runs may be paused too.
fn free_name(state: &Path) -> Result<ClusterName, DynError> {
    let up = known_clusters(state)?.up;
    let mut name = NAME.to_owned();
    let mut number = 1;
    while up.iter().any(|(taken, _)| taken.as_str() == name) {
        number += 1;
        name = format!("{NAME}-{number}");
    }
    Ok(name.parse()?)
}
