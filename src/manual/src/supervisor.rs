//! The supervisor: brings a cluster up, keeps it until its end is requested, and ends it.

use std::{
    fs::{self, File},
    io,
    path::{Path, PathBuf},
    sync::Arc,
    time::{Duration, Instant},
};

use tokio::{net::UnixListener, sync::watch, task::JoinHandle, time::timeout};
use tokio_util::sync::CancellationToken;
use trellis_bootstrap::{
    Application, AttachProvider, BootstrapError, BootstrapRequest, ClusterRequest, Deployer,
    Progress, RunLedger, in_one_line,
};
use trellis_domain::{ClusterName, NodeName, Ownership, ScenarioSpec};
use trellis_report::inventory_table;
use trellis_runtime::{Cluster, Journal};

use crate::{
    Phase, Released, UpError, events, known_clusters,
    registry::{control_socket, create_run_folder, new_run, run_folder},
    remove_leftovers,
    server::{Supervisor, router},
};

/// How long clients may take to receive their last response.
const DRAIN_WITHIN: Duration = Duration::from_secs(5);

/// The arguments of a supervisor.
pub struct UpRequest {
    /// The name of the cluster.
    pub name: ClusterName,
    /// The file that describes it, for display.
    pub spec_file: String,
    /// The cluster to bring up.
    pub spec: ScenarioSpec,
    /// The application of its nodes.
    pub app: Arc<dyn Application>,
    /// The backend for the nodes to start.
    pub deployer: Arc<dyn Deployer>,
    /// Providers for clusters to attach to.
    pub attach: Vec<Arc<dyn AttachProvider>>,
    /// The folder with the run ledgers.
    pub state: PathBuf,
    /// Reports progress and events.
    pub progress: Arc<dyn Progress>,
    /// Ends the cluster, also while it is starting.
    pub end: CancellationToken,
}

/// Starts a cluster and runs it until its end is requested. Returns `None` if that happens before it is ready.
///
/// Two calls for the same name at the same moment can both be refused.
///
/// # Errors
/// A cluster that did not start. Only its logs remain.
pub async fn up(request: UpRequest) -> Result<Option<Released>, UpError> {
    let run = new_run(&request.name)?;
    let folder = run_folder(&request.state, &run);
    let unusable = |source| UpError::Folder {
        folder: folder.clone(),
        source,
    };
    remove_leftovers(&request.state).map_err(unusable)?;
    let ledger = Arc::new(RunLedger::open(&request.state, run.clone())?);
    let known = known_clusters(&request.state)?;
    let mut running = known.up.iter();
    if running.any(|(name, other)| *name == request.name && *other != run) {
        ledger.close()?;
        let name = request.name;
        return Err(UpError::AlreadyUp { name });
    }
    if known.killed.iter().any(|(name, _)| *name == request.name) {
        request.progress.note(&format!(
            "an earlier supervisor of {} was killed; `trellis clean` removes its leftovers",
            request.name
        ));
    }
    // It locks the ledgers of killed runs.
    drop(known);
    let supervisor = Arc::new(Supervisor {
        name: request.name.clone(),
        spec: request.spec_file.clone(),
        app: request.spec.app.clone(),
        started_at: Instant::now(),
        stage: watch::Sender::new((Phase::Starting, None)),
        released: watch::Sender::new(None),
        end: request.end.clone(),
        progress: Arc::clone(&request.progress),
    });
    let stop_serving = CancellationToken::new();
    let serving = serve(&folder, &supervisor, stop_serving.clone()).map_err(unusable)?;
    let outcome = supervise(&request, &folder, &ledger, &supervisor).await;
    let released = Released {
        left: left_behind(&ledger),
        ..outcome.as_ref().ok().cloned().flatten().unwrap_or_default()
    };
    match &released.left {
        Some(left) => request.progress.note(left),
        // If this fails, the next `trellis up` removes the folder.
        None if outcome.is_ok() => drop(fs::remove_dir_all(&folder)),
        // The logs show why it did not start.
        None => {}
    }
    supervisor.released.send_replace(Some(released.clone()));
    stop_serving.cancel();
    // A client that reads nothing must not delay the end.
    let _ = timeout(DRAIN_WITHIN, serving).await;
    Ok(outcome?.and(Some(released)))
}

/// Serves clients until `stop`, then completes the open requests.
fn serve(
    folder: &Path,
    supervisor: &Arc<Supervisor>,
    stop: CancellationToken,
) -> io::Result<JoinHandle<io::Result<()>>> {
    create_run_folder(folder)?;
    let listener = UnixListener::bind(control_socket(&File::open(folder)?))?;
    let server = axum::serve(listener, router(Arc::clone(supervisor)));
    let server = server.with_graceful_shutdown(stop.cancelled_owned());
    Ok(tokio::spawn(server.into_future()))
}

/// The resources that the run still owns, as text.
fn left_behind(ledger: &RunLedger) -> Option<String> {
    let left = match ledger.close() {
        Ok(left) => left,
        Err(error) => return Some(in_one_line(&error)),
    };
    let left: Vec<String> = left
        .iter()
        .map(|resource| format!("{} {} ({})", resource.kind, resource.id, resource.backend))
        .collect();
    let list = left.join(", ");
    (!left.is_empty()).then(|| format!("left behind: {list}; `trellis clean` removes it"))
}

/// Brings the cluster up, keeps it, and releases it. `None` if its end was requested before it was ready.
async fn supervise(
    request: &UpRequest,
    folder: &Path,
    ledger: &Arc<RunLedger>,
    supervisor: &Supervisor,
) -> Result<Option<Released>, UpError> {
    let Some(cluster) = boot(request, folder, ledger).await? else {
        return Ok(None);
    };
    let running = (Phase::Running, Some(cluster.clone()));
    supervisor.stage.send_replace(running);
    let progress = &request.progress;
    for missing in cluster.missing() {
        progress.note(&format!("missing: {missing}"));
    }
    for unknown in cluster.unknown() {
        progress.note(&format!("unknown: {unknown}"));
    }
    let table = inventory_table(&cluster.inventory().snapshot());
    progress.note(&format!("{} is up\n{table}", request.name));
    let report = events::report_changes(cluster.clone(), Arc::clone(progress));
    cluster.tasks().spawn("events", report);
    let probe = events::probe_borrowed(cluster.clone(), Arc::clone(progress));
    cluster.tasks().spawn("probes of borrowed nodes", probe);

    request.end.cancelled().await;
    let ending = (Phase::Ending, Some(cluster.clone()));
    supervisor.stage.send_replace(ending);
    let nodes = cluster.inventory().snapshot();
    let names = |ownership: Ownership| -> Vec<NodeName> {
        let nodes = nodes.nodes().filter(|node| node.ownership == ownership);
        nodes.map(|node| node.name().clone()).collect()
    };
    if let Err(error) = cluster.release().await {
        // The ledger still lists the remaining resources.
        progress.note(&in_one_line(&error));
    }
    Ok(Some(Released {
        ended: names(Ownership::Owned),
        untouched: names(Ownership::Borrowed),
        left: None,
    }))
}

async fn boot(
    request: &UpRequest,
    folder: &Path,
    ledger: &Arc<RunLedger>,
) -> Result<Option<Cluster>, UpError> {
    let logs = folder.join("logs");
    let boot = BootstrapRequest {
        spec: request.spec.clone(),
        app: Arc::clone(&request.app),
        deployer: Arc::clone(&request.deployer),
        attach: request.attach.clone(),
        cluster: ClusterRequest {
            network: ledger.run().to_string(),
            reaches: Vec::new(),
            folder: folder.join("cluster"),
            logs: logs.clone(),
            ledger: Arc::clone(ledger),
        },
        planned: Vec::new(),
        keep_on_failure: Some(logs.clone()),
        progress: Arc::clone(&request.progress),
        cancel: request.end.clone(),
    };
    // A task of its own, so that a panic in an application is an error.
    match tokio::spawn(Cluster::boot(boot, Journal::default())).await? {
        Ok(cluster) => Ok(Some(cluster)),
        Err(BootstrapError::Cancelled(_)) => Ok(None),
        Err(source) => Err(UpError::Bootstrap {
            name: request.name.clone(),
            logs,
            source: Box::new(source),
        }),
    }
}
