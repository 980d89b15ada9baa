//! Payload: the files of one node, as the server sends them.

use cfgsync_artifacts::ArtifactSet;
use serde::{Deserialize, Serialize};

/// The version of [`NodeArtifactsPayload`] that this crate writes and reads.
pub const SCHEMA_VERSION: u16 = 1;

/// The files of one node: the body of a successful response to `POST /node`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeArtifactsPayload {
    /// The version of the format; see [`SCHEMA_VERSION`].
    pub schema_version: u16,
    /// All files of the node, including shared ones.
    pub files: ArtifactSet,
}

impl NodeArtifactsPayload {
    /// A payload of the current version.
    pub fn new(files: ArtifactSet) -> Self {
        Self {
            schema_version: SCHEMA_VERSION,
            files,
        }
    }
}
