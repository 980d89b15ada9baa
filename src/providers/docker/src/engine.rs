//! The connection to the Docker engine, its error messages, and the labels of our resources.

mod endpoint;
mod own_container;

use std::{collections::HashMap, fmt::Display, io, iter, sync::Arc};

use bollard::{
    ClientVersion, Docker,
    errors::Error,
    models::ContainerSummary,
    query_parameters::{ListContainersOptions, RemoveContainerOptions, WaitContainerOptions},
};
use futures::StreamExt as _;
use trellis_bootstrap::{DynError, ProviderError, RunLedger, backend::LedgerEntry};
use trellis_domain::RunId;

pub(crate) use self::endpoint::Endpoint;

/// The name of this backend in features, reports and ledgers.
pub(crate) const BACKEND: &str = "docker";

/// The label with the run id, on every resource of a run.
pub(crate) const RUN: &str = "trellis.run";

/// The labels by which `docker compose -p PROJECT` finds containers.
pub(crate) const PROJECT: &str = "com.docker.compose.project";
pub(crate) const SERVICE: &str = "com.docker.compose.service";
/// The exit code of a process that got SIGKILL.
pub(crate) const KILLED: i64 = 137;

/// The API version of Docker 20.10, the oldest tested version.
const VERSION_MIN: ClientVersion = ClientVersion {
    major_version: 1,
    minor_version: 41,
};

/// The engine of the `docker` command.
pub(crate) async fn current() -> Result<&'static Endpoint, ProviderError> {
    let found = tokio::task::spawn_blocking(Endpoint::current).await;
    let found = found.map_err(|error| error.to_string()).flatten();
    found.map_err(unusable)
}

/// Connects to the engine of the `docker` command.
///
/// # Errors
/// No engine, no permission for its socket, or an engine that is too old; each with advice.
pub(crate) async fn connect() -> Result<Docker, ProviderError> {
    connect_to(current().await?).await
}

/// Like [`connect`], for containers whose ports the harness must reach.
pub(crate) async fn connect_for_nodes() -> Result<Docker, ProviderError> {
    let endpoint = current().await?;
    let is_here = tokio::task::spawn_blocking(|| endpoint.is_on_this_machine()).await;
    if is_here.is_ok_and(|is_here| !is_here) {
        return Err(unusable(format!(
            "the engine at {endpoint} is on another machine, where the ports of nodes cannot be reached; run Trellis there, or choose another engine with `docker context use`"
        )));
    }
    let docker = connect_to(endpoint).await?;
    if let Some(network) = own_container::separate_network(&docker).await {
        return Err(unusable(format!(
            "Trellis runs in a container of the engine at {endpoint}, with the network {network:?}, and cannot reach the ports that nodes publish on the host; start that container with `--network host`, or run Trellis outside of it"
        )));
    }
    Ok(docker)
}

/// Like [`connect`], for any engine.
pub(crate) async fn connect_to(endpoint: &Endpoint) -> Result<Docker, ProviderError> {
    let connecting = async { endpoint.client()?.negotiate_version().await };
    let docker = connecting
        .await
        .map_err(|error| unusable(unreachable(endpoint, &error)))?;
    let version = docker.client_version();
    if version < VERSION_MIN {
        return Err(unusable(format!(
            "its API version is {version}, but {VERSION_MIN} or newer is required; update to Docker 20.10 or newer"
        )));
    }
    Ok(docker)
}

/// Adds `project` to the ledger, with its engine.
pub(crate) fn record(ledger: &Arc<RunLedger>, project: &str) -> Result<LedgerEntry, ProviderError> {
    let id = Endpoint::current().map_err(unusable)?.ledger_id(project);
    LedgerEntry::record(ledger, BACKEND, "project", &id)
}

fn unreachable(host: &Endpoint, error: &Error) -> String {
    let advice = if io_kind(error) == Some(io::ErrorKind::PermissionDenied) {
        "add your user to its group with `sudo usermod -aG docker \"$USER\"` and log in again"
    } else {
        "start Docker, or choose another engine with `docker context use` or DOCKER_HOST"
    };
    format!(
        "cannot connect to Docker at {host} ({}); {advice}",
        readable::in_one_line(error)
    )
}

/// The kind of the I/O error that caused `error`, if any.
fn io_kind(error: &Error) -> Option<io::ErrorKind> {
    let mut causes = iter::successors(Some(error as &dyn std::error::Error), |it| (*it).source());
    causes.find_map(|cause| Some(cause.downcast_ref::<io::Error>()?.kind()))
}

/// The error of an unusable engine.
pub(crate) fn unusable(detail: String) -> ProviderError {
    ProviderError::Backend {
        backend: BACKEND,
        detail,
    }
}

/// Whether the object does not exist.
pub(crate) fn is_missing(error: &Error) -> bool {
    status(error) == Some(404)
}

/// Whether the state of the object does not allow the call, such as a kill of a stopped container.
pub(crate) fn is_conflict(error: &Error) -> bool {
    status(error) == Some(409)
}

fn status(error: &Error) -> Option<u16> {
    match error {
        Error::DockerResponseServerError { status_code, .. } => Some(*status_code),
        _ => None,
    }
}

/// The error as text, with advice for a full disk.
pub(crate) fn explain(error: &Error) -> String {
    let text = readable::in_one_line(error);
    if text.contains("no space left on device") {
        return format!(
            "{text}; free disk space for Docker, for example with `docker system prune`"
        );
    }
    text
}

/// Adds the failed `step`, such as `cannot create its container`, to an error.
pub(crate) fn failed(step: impl Display) -> impl FnOnce(Error) -> DynError {
    move |error| format!("{step}: {}", explain(&error)).into()
}

/// The name of the Compose project of the cluster on `network`.
pub(crate) fn project(network: &str) -> String {
    network.to_ascii_lowercase().replace('.', "-")
}

/// The labels of all resources of `run` in `project`.
pub(crate) fn labels(run: &RunId, project: &str) -> HashMap<String, String> {
    [(RUN, run.as_str()), (PROJECT, project)]
        .map(|(name, value)| (name.to_owned(), value.to_owned()))
        .into()
}

/// Selects what has the `label`, which is `NAME` or `NAME=VALUE`.
pub(crate) fn label_filter(label: &str) -> HashMap<String, Vec<String>> {
    [("label".to_owned(), vec![label.to_owned()])].into()
}

/// Lists the containers with the `label`. Without `all`, it lists only those that run.
pub(crate) async fn containers(
    docker: &Docker,
    label: &str,
    all: bool,
) -> Result<Vec<ContainerSummary>, Error> {
    let options = ListContainersOptions {
        all,
        filters: Some(label_filter(label)),
        ..ListContainersOptions::default()
    };
    docker.list_containers(Some(options)).await
}

/// Removes a container, also a running one, with its anonymous volumes.
pub(crate) async fn remove_container(docker: &Docker, name: &str) -> Result<(), Error> {
    let options = RemoveContainerOptions {
        force: true,
        // Anonymous volumes of the image have no label, so the teardown would not find them.
        v: true,
        link: false,
    };
    docker.remove_container(name, Some(options)).await
}

/// Waits for the end of a container.
///
/// Both a lost connection and an exit code other than 0 end the wait with an error, so the caller must check the state.
pub(crate) async fn await_end(docker: &Docker, name: &str) {
    let options = WaitContainerOptions {
        condition: "not-running".to_owned(),
    };
    let _ = docker.wait_container(name, Some(options)).next().await;
}
