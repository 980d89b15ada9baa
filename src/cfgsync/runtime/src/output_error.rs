//! Why a file has no valid target.

use std::{io, path::PathBuf};

use thiserror::Error;

/// Why [`ArtifactOutputMap::resolve`](crate::ArtifactOutputMap::resolve) finds no valid target for a file.
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum OutputError {
    /// The path is not below the folder.
    #[error("the artifact {path:?} is refused: {problem}")]
    Path {
        /// The artifact.
        path: String,
        /// The problem.
        problem: PathProblem,
    },
    /// The target of a route is not a file name.
    #[error("the artifact {path:?} is refused: its route ends at {target:?}, and {problem}")]
    Route {
        /// The artifact.
        path: String,
        /// The target of the route.
        target: PathBuf,
        /// The problem.
        problem: PathProblem,
    },
    /// The file has no route, and there is no folder for other files.
    #[error(
        "the artifact {path:?} is refused: no route maps it, and there is no folder for artifacts without a route"
    )]
    Unrouted {
        /// The artifact.
        path: String,
    },
    /// The file has two routes. Not returned: the later route replaces the earlier one.
    #[error(
        "the artifact {path:?} is refused: one route maps it to {target:?}, another to {other:?}"
    )]
    TwoRoutes {
        /// The artifact.
        path: String,
        /// The target of the first route.
        target: PathBuf,
        /// The target of the second route.
        other: PathBuf,
    },
    /// The target is a link or is below one.
    #[error(
        "the artifact {path:?} is refused: {link:?} is a link, and files are not written through links; remove it, or route the artifact to where it leads"
    )]
    Link {
        /// The artifact.
        path: String,
        /// The link.
        link: PathBuf,
    },
    /// A folder of the target is a file.
    #[error("the artifact {path:?} is refused: {file:?} is not a folder")]
    NotAFolder {
        /// The artifact.
        path: String,
        /// The file.
        file: PathBuf,
    },
    /// The target is not a regular file.
    #[error(
        "the artifact {path:?} is refused: {target:?} is {kind}, and is not replaced by a file"
    )]
    Occupied {
        /// The artifact.
        path: String,
        /// The target.
        target: PathBuf,
        /// The kind of the target.
        kind: &'static str,
    },
    /// Another artifact has the same target.
    #[error("the artifact {path:?} is refused: it and {other:?} have the same target {target:?}")]
    Same {
        /// The artifact.
        path: String,
        /// The other one.
        other: String,
        /// The target.
        target: PathBuf,
    },
    /// A folder of the target is the target of another artifact.
    #[error(
        "the artifact {path:?} is refused: one of its folders is the target of the file {other:?}"
    )]
    Inside {
        /// The artifact.
        path: String,
        /// The other one.
        other: String,
    },
    /// The target cannot be inspected.
    #[error("the artifact {path:?} is refused: cannot inspect {at:?}")]
    Unreadable {
        /// The artifact.
        path: String,
        /// The target.
        at: PathBuf,
        /// The cause.
        source: io::Error,
    },
}

/// What is wrong with a path.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum PathProblem {
    /// The path is empty.
    #[error("the path is empty")]
    Empty,
    /// A NUL byte.
    #[error("the path has a NUL byte")]
    Nul,
    /// The path is absolute.
    #[error("an absolute path needs a route")]
    Absolute,
    /// A `..`.
    #[error("a path with \"..\" needs a route")]
    Parent,
    /// The path names the folder itself.
    #[error("the path names a folder")]
    Folder,
    /// The name starts with `.cfgsync-`. Not returned: such names are allowed.
    #[error("names that start with \".cfgsync-\" are kept for temporary files")]
    Reserved,
}

impl PathProblem {
    /// The problem of a path that is not below a folder.
    pub(crate) fn of(path: &str) -> Self {
        match path {
            "" => Self::Empty,
            _ if path.contains('\0') => Self::Nul,
            _ if path.starts_with('/') => Self::Absolute,
            _ if path.split('/').any(|name| name == "..") => Self::Parent,
            _ => Self::Folder,
        }
    }
}
