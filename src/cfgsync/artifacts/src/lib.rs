//! The files that cfgsync delivers, and sets of them.
//!
//! `cfgsync-core` transports them, `cfgsync-adapter` assigns them to nodes, and `cfgsync-runtime` writes them.

mod file;
mod mode;
mod set;

pub use file::ArtifactFile;
pub use mode::{FileMode, FileModeError};
pub use set::{ArtifactConflict, ArtifactSet};
