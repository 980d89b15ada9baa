//! Functions that register a node, fetch its files and write them.

use std::{path::PathBuf, time::Duration};

use cfgsync_artifacts::ArtifactSet;
use cfgsync_core::{CfgsyncClient, ClientError, NodeRegistration};
use thiserror::Error;
use tokio::task::spawn_blocking;

use crate::{ArtifactOutputMap, WriteError};

/// The default deadline for the files of a node.
pub const FETCH_WITHIN: Duration = Duration::from_mins(5);

/// Why a node did not get its files.
#[derive(Debug, Error)]
pub enum FetchError {
    /// The files could not be fetched.
    #[error("cannot fetch the files of {identifier:?}")]
    Fetch {
        /// The node.
        identifier: String,
        /// The cause.
        source: ClientError,
    },
    /// The files could not be written.
    #[error("cannot write the files of {identifier:?}")]
    Write {
        /// The node.
        identifier: String,
        /// The cause.
        source: WriteError,
    },
}

/// Registers the node with `server`, and waits for its files for at most [`FETCH_WITHIN`].
///
/// # Errors
/// [`FetchError::Fetch`], with the last state of the wait.
///
/// # Cancel safety
/// Dropping loses nothing; the node may be registered.
pub async fn register_and_fetch_artifacts(
    registration: &NodeRegistration,
    server: &str,
) -> Result<ArtifactSet, FetchError> {
    fetch_with(&CfgsyncClient::new(server), registration, FETCH_WITHIN).await
}

/// As [`register_and_fetch_artifacts`], and writes all files or none. Returns their paths.
///
/// # Errors
/// [`FetchError`].
///
/// # Cancel safety
/// Writing continues if the call is dropped.
pub async fn fetch_and_write_artifacts(
    registration: &NodeRegistration,
    server: &str,
    outputs: &ArtifactOutputMap,
) -> Result<Vec<PathBuf>, FetchError> {
    let client = CfgsyncClient::new(server);
    fetch_and_write_with(&client, registration, FETCH_WITHIN, outputs).await
}

/// As [`fetch_and_write_artifacts`], with your own client and deadline.
///
/// # Errors
/// [`FetchError`].
///
/// # Cancel safety
/// As for [`fetch_and_write_artifacts`].
pub async fn fetch_and_write_with(
    client: &CfgsyncClient,
    registration: &NodeRegistration,
    within: Duration,
    outputs: &ArtifactOutputMap,
) -> Result<Vec<PathBuf>, FetchError> {
    let files = fetch_with(client, registration, within).await?;
    let outputs = outputs.clone();
    let written = spawn_blocking(move || outputs.write(files.iter().as_slice())).await;
    let written = written.expect("writing does not panic, and is not aborted");
    written.map_err(|source| FetchError::Write {
        identifier: registration.identifier.clone(),
        source,
    })
}

async fn fetch_with(
    client: &CfgsyncClient,
    registration: &NodeRegistration,
    within: Duration,
) -> Result<ArtifactSet, FetchError> {
    let fetched = client.wait_for_node_config(registration, within).await;
    let payload = fetched.map_err(|source| FetchError::Fetch {
        identifier: registration.identifier.clone(),
        source,
    })?;
    Ok(payload.files)
}
