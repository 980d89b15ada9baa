//! Serves a [`Deployment`].

use std::{future::ready, io, time::Duration};

use axum::{
    Json,
    response::{IntoResponse as _, Response},
};
use serde::Serialize;
use serde_json::json;
use tokio::{net::TcpListener, time::timeout};

use super::{
    limits::ServerLimits,
    refusal::Refusal,
    router::{Backend, Settings, payload, router},
};
use crate::{
    ArtifactFile, BearerToken, Deployment, DynCfgsyncError, NodeRegistration, RegisterError,
    RegistrationLimits, Registry, SCHEMA_VERSION,
};

/// Serves the files that `deployment` makes, until it is dropped.
///
/// # Errors
/// A token with characters that a header cannot have.
pub async fn serve_deployment<D>(
    listener: TcpListener,
    deployment: D,
    token: Option<BearerToken>,
) -> io::Result<()>
where
    D: Deployment<Node = NodeRegistration>,
    D::Error: Into<DynCfgsyncError>,
{
    token.as_ref().map(BearerToken::header).transpose()?;
    // The caller cannot set limits, so those that could refuse a valid node are off.
    let limits = ServerLimits {
        identifier_bytes_max: usize::MAX,
        headers_max: usize::MAX,
        headers_bytes_max: usize::MAX,
        held_max: usize::MAX,
        ..ServerLimits::default()
    };
    let settings = Settings {
        limits,
        token,
        ..Settings::default()
    };
    axum::serve(listener, router(Registry::new(deployment), settings)).await
}

#[derive(Serialize)]
struct Payload {
    schema_version: u16,
    files: Vec<ArtifactFile>,
}

impl<D> Backend for Registry<D>
where
    D: Deployment<Node = NodeRegistration>,
    D::Error: Into<DynCfgsyncError>,
{
    const ALWAYS_REGISTERS: bool = true;

    fn register(&self, node: NodeRegistration) -> impl Future<Output = Result<(), Refusal>> + Send {
        let admitted = admit(self, &node.identifier);
        ready(admitted.map(|()| Registry::register(self, node.identifier.clone(), node)))
    }

    async fn files(&self, node: &NodeRegistration, wait: Duration) -> Result<Response, Refusal> {
        if !wait.is_zero() {
            // `missing` below shows whether the wait was successful.
            let _ = timeout(wait, self.complete()).await;
        }
        if let Some(missing) = self.missing() {
            return Err(Refusal::not_ready(format!("not ready: {missing}")));
        }
        let files = Registry::files(self, node).map_err(|error| {
            let cause = readable::in_one_line(&*error.into());
            Refusal::failed("make the files of", &node.identifier, &cause)
        })?;
        let ready = Payload {
            schema_version: SCHEMA_VERSION,
            files,
        };
        Ok(payload(&ready, &ready.files))
    }

    fn overview(&self) -> Response {
        let missing = self.missing();
        let registered: Vec<NodeRegistration> = self.nodes().values().cloned().collect();
        Json(json!({"registered": registered, "missing": missing})).into_response()
    }
}

fn admit<D: Deployment>(registry: &Registry<D>, identifier: &str) -> Result<(), Refusal> {
    if let Some(message) = registry.refusal(identifier) {
        return Err(Refusal::unknown_node(message));
    }
    let limit = RegistrationLimits::default().nodes_max;
    let nodes = registry.nodes();
    if nodes.len() >= limit && !nodes.contains_key(identifier) {
        return Err(RegisterError::Full { limit }.into());
    }
    Ok(())
}
