//! `run`: starts a node, and shuts it down after a signal or a failure.

use std::{
    process::{self, ExitCode},
    sync::Arc,
    time::Duration,
};

use tokio::{
    signal::unix::{SignalKind, signal},
    time::timeout,
};
use tokio_util::sync::CancellationToken;

use super::Outcome;
use crate::{
    http::{Api, listen},
    manifest::ProjectionManifest,
    node::Node,
    settings::Settings,
};

/// The exit code of a node that did not stop within its `shutdown_timeout`.
const LATE: i32 = 4;
/// The exit code after a second signal.
const INTERRUPTED: i32 = 130;
/// The grace period for requests in progress at shutdown.
const REQUESTS_END_WITHIN: Duration = Duration::from_secs(1);
const AFTER_FAILURE: &str = "restart the node to continue at its checkpoint; if it fails again, check the disk, or set storage_path to an empty folder to rebuild the views from the events that the stream still has";

pub(super) async fn run(settings: &Settings, manifest: ProjectionManifest) -> Outcome {
    let mut terminate = signal(SignalKind::terminate())?;
    let mut interrupt = signal(SignalKind::interrupt())?;
    let listener = listen(settings.http_listen).await?;
    let address = listener.local_addr()?;
    let node = Node::start(settings, manifest).await?;
    let api = Api::new(Arc::clone(&node));
    tracing::info!(%address, node = settings.node, "started");
    let stop = CancellationToken::new();
    let serving = tokio::spawn(api.clone().serve(listener, stop.clone()));
    let code = tokio::select! {
        _ = terminate.recv() => ExitCode::SUCCESS,
        _ = interrupt.recv() => ExitCode::SUCCESS,
        () = node.failed() => ExitCode::FAILURE,
    };
    // First not ready, so that no new requests come.
    api.health.stop();
    if node.failure().is_none() {
        tracing::info!("stopping: committing the last batch");
    }
    tokio::select! {
        stopped = timeout(settings.shutdown_timeout, node.stop()) => {
            if stopped.is_err() {
                tracing::error!("shutdown_timeout expired; uncommitted events are read again at the next start");
                // A thread that hangs in storage would keep the process.
                process::exit(LATE);
            }
        }
        _ = terminate.recv() => process::exit(INTERRUPTED),
        _ = interrupt.recv() => process::exit(INTERRUPTED),
    }
    stop.cancel();
    let _ = timeout(REQUESTS_END_WITHIN, serving).await;
    // Also after a signal, because the last commit may have failed.
    if let Some(reason) = node.failure() {
        let folder = settings.storage_path.display();
        tracing::error!(reason, %folder, advice = AFTER_FAILURE, "stopped");
        return Ok(ExitCode::FAILURE);
    }
    tracing::info!("stopped");
    Ok(code)
}
