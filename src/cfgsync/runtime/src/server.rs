//! The server for a [`Deployment`].

use std::{error::Error, io};

use cfgsync_core::{BearerToken, Deployment, NodeRegistration, internal::serve_deployment};
use tokio::net::TcpListener;

/// Serves the files that `deployment` makes, until it is dropped. With a `token`, clients must send it.
///
/// # Errors
/// A token with characters that a header cannot have.
pub async fn serve_cfgsync<D>(
    listener: TcpListener,
    deployment: D,
    token: Option<&str>,
) -> io::Result<()>
where
    D: Deployment<Node = NodeRegistration>,
    D::Error: Into<Box<dyn Error + Send + Sync>>,
{
    serve_deployment(listener, deployment, token.map(BearerToken::new)).await
}
