//! The supervisor, which is the process of `trellis up`: it brings a cluster up, keeps it until its end is requested, and ends it.

use std::{
    fs, io,
    path::{Path, PathBuf},
    sync::Arc,
    time::{Duration, Instant},
};

use tokio::{net::UnixListener, sync::watch, task::JoinHandle, time::timeout};
use tokio_util::sync::CancellationToken;
use trellis_bootstrap::{
    Application, AttachProvider, BootstrapError, Deployer, FaultSupport, Progress, Resource,
    RunLedger, in_one_line,
};
use trellis_domain::{
    ClusterName, NodeKinds, NodeName, Ownership, RunId, ScenarioSpec, VerdictKind,
};
use trellis_report::nodes_table;
use trellis_runtime::{
    Cluster, ClusterPlan, Dependency, Journal, OwnedCluster, Run, RunRequest, SingleScenario,
};

use crate::{
    Phase, Released, UpError, events, known_clusters,
    registry::{control_socket, create_run_folder, new_run, run_folder},
    remove_leftovers,
    server::{ClusterServer, router},
};

/// How long clients may take to receive their last response.
pub(crate) const DRAIN_WITHIN: Duration = Duration::from_secs(5);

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

type OnReady = Box<dyn FnOnce(&Cluster) + Send>;

/// Further arguments of a supervisor.
#[derive(Default)]
pub struct UpOptions {
    /// The folder that gets the run folder; by default `history` in the state folder.
    pub out: Option<PathBuf>,
    /// The applications that start before the cluster.
    pub dependencies: Vec<Dependency>,
    /// The kinds of its managed nodes.
    pub kinds: NodeKinds,
    /// What its later faults need.
    pub faults: FaultSupport,
    /// Called when the cluster is ready, to start its observers.
    pub on_ready: Option<OnReady>,
}

/// Starts a cluster and runs it until its end is requested. Returns `None` if that happens before it is ready.
///
/// Two calls for the same name at the same moment can both be refused.
///
/// # Errors
/// A cluster that did not start. Only its logs remain.
pub async fn up(request: UpRequest, options: UpOptions) -> Result<Option<Released>, UpError> {
    let id = new_run(&request.name)?;
    let folder = run_folder(&request.state, &id);
    let unusable = |source| UpError::Folder {
        folder: folder.clone(),
        source,
    };
    remove_leftovers(&request.state).map_err(unusable)?;
    let run = open(&request, options.out.clone(), id).await?;
    let server = Arc::new(ClusterServer {
        name: request.name.clone(),
        spec: request.spec_file.clone(),
        app: request.spec.app.clone(),
        started_at: Instant::now(),
        stage: watch::Sender::new((Phase::Starting, None)),
        released: watch::Sender::new(None),
        end: request.end.clone(),
        progress: Arc::clone(&request.progress),
        lending: Arc::default(),
    });
    let stop_serving = CancellationToken::new();
    let serving = serve(&folder, &server, stop_serving.clone()).map_err(unusable)?;
    let outcome = supervise(&request, options, &folder, &run, &server).await;
    let released = Released {
        left: left_behind(run.ledger()),
        ..outcome.as_ref().ok().cloned().flatten().unwrap_or_default()
    };
    match &released.left {
        Some(left) => request.progress.note(left),
        // If this fails, the next `trellis up` removes the folder.
        None if outcome.is_ok() => drop(fs::remove_dir_all(&folder)),
        // The logs show why it did not start.
        None => {}
    }
    server.released.send_replace(Some(released.clone()));
    stop_serving.cancel();
    // A client that reads nothing must not delay the end.
    let _ = timeout(DRAIN_WITHIN, serving).await;
    Ok(outcome?.and(Some(released)))
}

/// Opens the run of a cluster whose name is free.
async fn open(request: &UpRequest, out: Option<PathBuf>, id: RunId) -> Result<Arc<Run>, UpError> {
    // So that a refused call leaves no run folder.
    check_name(request, &id)?;
    let out = out.unwrap_or_else(|| request.state.join("history"));
    let mut run = RunRequest::new(Arc::clone(&request.deployer), out, request.state.clone());
    run.starts_nodes = !request.spec.sources.managed().is_empty();
    run.attach.clone_from(&request.attach);
    run.id = Some(id.clone());
    (run.progress, run.cancel) = (Arc::clone(&request.progress), request.end.clone());
    let run = Run::open(run).await?;
    // Only the ledger reserves the name.
    if let Err(error) = check_name(request, &id) {
        run.ledger().close()?;
        return Err(error);
    }
    let killed = known_clusters(&request.state)?.killed;
    if killed.iter().any(|(name, _)| *name == request.name) {
        request.progress.note(&format!(
            "an earlier supervisor of {} was killed; `trellis clean` removes its leftovers",
            request.name
        ));
    }
    Ok(run)
}

/// Refuses a name that a run other than `id` has.
fn check_name(request: &UpRequest, id: &RunId) -> Result<(), UpError> {
    let mut running = known_clusters(&request.state)?.up.into_iter();
    match running.find(|(name, other)| *name == request.name && other != id) {
        Some((name, _)) => Err(UpError::AlreadyUp { name }),
        None => Ok(()),
    }
}

/// Serves clients until `stop`, then completes the open requests.
pub(crate) fn serve(
    folder: &Path,
    server: &Arc<ClusterServer>,
    stop: CancellationToken,
) -> io::Result<JoinHandle<io::Result<()>>> {
    create_run_folder(folder)?;
    let socket = control_socket(folder)?;
    let listener = UnixListener::bind(&socket)?;
    let server = axum::serve(listener, router(Arc::clone(server)));
    let server = server.with_graceful_shutdown(stop.cancelled_owned());
    Ok(tokio::spawn(server.into_future()))
}

/// The resources that the run still owns, as text.
fn left_behind(ledger: &RunLedger) -> Option<String> {
    let left = match ledger.close() {
        Ok(left) => left,
        Err(error) => return Some(in_one_line(&error)),
    };
    let shown = |Resource { backend, kind, id }: &Resource| format!("{kind} {id} ({backend})");
    let list = left.iter().map(shown).collect::<Vec<_>>().join(", ");
    (!left.is_empty()).then(|| format!("left behind: {list}; `trellis clean` removes it"))
}

/// Brings the cluster up, keeps it, and releases it. `None` if its end was requested before it was ready.
async fn supervise(
    request: &UpRequest,
    mut options: UpOptions,
    folder: &Path,
    run: &Arc<Run>,
    server: &ClusterServer,
) -> Result<Option<Released>, UpError> {
    let record = SingleScenario::begin(run, request.name.as_str(), &request.spec_file, 1);
    let finish = |failures: Vec<(VerdictKind, String)>, interrupted| {
        let (kinds, failures): (Vec<_>, Vec<_>) = failures.into_iter().unzip();
        let kind = VerdictKind::of_all(kinds.into_iter().map(Some));
        if let Err(error) = record.finish(&failures, kind, interrupted) {
            request.progress.note(&in_one_line(&error));
        }
    };
    let on_ready = options.on_ready.take();
    let booted = boot(request, options, folder, run, record.journal()).await;
    let kind = |error: &UpError| match error {
        UpError::Bootstrap { source, .. } => source.verdict_kind(),
        _ => VerdictKind::Environment,
    };
    let Some(owned) =
        booted.inspect_err(|error| finish(vec![(kind(error), in_one_line(error))], false))?
    else {
        finish(Vec::new(), true);
        return Ok(None);
    };
    if let Some(on_ready) = on_ready {
        on_ready(owned.cluster());
    }
    let provisioning = owned.cluster().app().provisioning();
    if let Some(access) = provisioning.and_then(|it| it.access()) {
        request.progress.note(&access);
    }
    request
        .progress
        .note(&format!("run folder: {}", run.folder().path().display()));
    let released = keep(request, &owned, server).await;
    owned.halt().await;
    let incidents = owned.cluster().journal().failures();
    let mut failures: Vec<_> = incidents
        .iter()
        .map(|(kind, it)| (*kind, it.to_string()))
        .collect();
    for problem in owned.release().await {
        // The ledger still lists the remaining resources.
        request.progress.note(&problem);
        failures.push((VerdictKind::Environment, problem));
    }
    finish(failures, false);
    Ok(Some(released))
}

/// Reports the events of a ready cluster until its end is requested.
async fn keep(request: &UpRequest, owned: &OwnedCluster, server: &ClusterServer) -> Released {
    let cluster = owned.cluster();
    for cluster in cluster.all_clusters() {
        cluster.keep(&request.state);
    }
    let running = (Phase::Running, Some(cluster.clone()));
    server.stage.send_replace(running);
    let progress = &request.progress;
    for missing in cluster.missing() {
        progress.note(&format!("missing: {missing}"));
    }
    for unknown in cluster.unknown() {
        progress.note(&format!("unknown: {unknown}"));
    }
    let table = nodes_table(&cluster.all_nodes());
    progress.note(&format!("{} is up\n{table}", request.name));
    for cluster in owned.all() {
        let report = events::report_changes(cluster.clone(), Arc::clone(progress));
        cluster.tasks().spawn("events", report);
    }
    let probe = events::probe_borrowed(cluster.clone(), Arc::clone(progress));
    cluster.tasks().spawn("probes of borrowed nodes", probe);

    request.end.cancelled().await;
    let ending = (Phase::Ending, Some(cluster.clone()));
    server.stage.send_replace(ending);
    released(cluster)
}

/// What the end of `cluster` does to its nodes.
pub(crate) fn released(cluster: &Cluster) -> Released {
    let nodes = cluster.all_nodes();
    let names = |ownership: Ownership| -> Vec<NodeName> {
        let nodes = nodes.iter().filter(|node| node.ownership == ownership);
        nodes.map(|node| node.name().clone()).collect()
    };
    Released {
        ended: names(Ownership::Owned),
        untouched: names(Ownership::Borrowed),
        left: None,
    }
}

async fn boot(
    request: &UpRequest,
    options: UpOptions,
    folder: &Path,
    run: &Arc<Run>,
    journal: Journal,
) -> Result<Option<OwnedCluster>, UpError> {
    let logs = folder.join("logs");
    let (id, app) = (run.ledger().run().to_string(), Arc::clone(&request.app));
    let mut plan = ClusterPlan::new(id, request.spec.clone(), app, folder);
    plan.logs.clone_from(&logs);
    (plan.dependencies, plan.faults) = (options.dependencies, options.faults);
    plan.kinds = options.kinds;
    // A task of its own, so that a panic in an application is an error.
    match tokio::spawn(Arc::clone(run).boot(plan, journal)).await? {
        Ok(cluster) => Ok(Some(cluster)),
        Err(BootstrapError::Cancelled(_)) => Ok(None),
        Err(source) => Err(UpError::Bootstrap {
            name: request.name.clone(),
            logs: match source {
                BootstrapError::Dependency { .. } => folder.join("needs"),
                _ => logs,
            },
            source: Box::new(source),
        }),
    }
}
