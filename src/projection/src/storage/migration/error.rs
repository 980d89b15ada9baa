//! Why a store cannot be migrated.

use std::{io, path::PathBuf};

use thiserror::Error;

use crate::{
    storage::{StorageError, space::is_full},
    stream::StreamError,
    types::{ViewTable, ViewType},
};

/// Why a store cannot be migrated. The original is unchanged in every case.
#[derive(Debug, Error)]
pub(super) enum MigrationError {
    #[error(transparent)]
    Storage(#[from] StorageError),
    #[error("cannot access {}", .0.display())]
    File(PathBuf, #[source] io::Error),
    #[error("cannot read {}; restore it from a backup", .0.display())]
    Unreadable(PathBuf, #[source] Box<dyn std::error::Error + Send + Sync>),
    #[cfg(not(feature = "redb"))]
    #[error(
        "{} was written with storage_engine: redb, which this build cannot read; use a build with the cargo feature redb",
        .0.display()
    )]
    WithoutRedb(PathBuf),
    #[error("{} has a checkpoint of the unknown format {found}; run the release that wrote it", file.display())]
    CheckpointFormat { file: PathBuf, found: u32 },
    #[error(
        "{} and {} are not shards of one store; move the one that the node did not use out of storage_path",
        .0.display(), .1.display()
    )]
    Ambiguous(PathBuf, PathBuf),
    #[error("{} is shard {shard}; move it to the folder shard-{shard}", file.display())]
    Misplaced { file: PathBuf, shard: usize },
    #[error(
        "the views were built with other values of stream, subjects, multi_tenant, default_tenant or subject_tenant_token; start with the values of the earlier release"
    )]
    OtherSource,
    #[error(
        "the shards of {0} were built from different streams or subjects; finish their rebuild with the earlier release, or move the outdated shard folders out of storage_path"
    )]
    MixedSources(ViewTable),
    #[error(
        "no program of {0} has views in all shards; finish the cutover with the earlier release, or move the outdated shard folders out of storage_path"
    )]
    MixedPrograms(ViewType),
    #[error(
        "the program {hash} of {table} is not available: {reason}; declare it in the manifest with the same gas_max, or retire the generation with the earlier release"
    )]
    Program {
        table: ViewTable,
        hash: String,
        reason: String,
    },
    #[error(
        "the view {key} of {table} is in several shards, each with a part of its events; set storage_path to an empty folder to rebuild the views from the stream"
    )]
    SplitView { table: ViewTable, key: String },
    #[error(
        "shard {shard} of {view_type} is missing or outdated here: it needs event {needed}, which the stream no longer has; stop the node that owned it last, and copy its folder shard-{shard} into storage_path (an outdated shard is migrated as it is if node_address is not set)"
    )]
    ShardElsewhere {
        view_type: ViewType,
        shard: usize,
        needed: u64,
    },
    #[error("{purpose} needs the stream; start the node again when it is available")]
    Stream {
        purpose: String,
        #[source]
        source: StreamError,
    },
}

impl MigrationError {
    /// For `map_err` on an operation on `path`.
    pub(super) fn file(path: impl Into<PathBuf>) -> impl FnOnce(io::Error) -> Self {
        move |source| Self::File(path.into(), source)
    }
}

/// A failed migration, as the operator sees it.
#[derive(Debug, Error)]
#[error("the migration from store format {format} failed, and the original is unchanged{advice}")]
pub(super) struct Failed {
    format: u8,
    advice: &'static str,
    source: MigrationError,
}

impl Failed {
    pub(super) fn new(format: u8, source: MigrationError) -> Self {
        let needs_space = match &source {
            MigrationError::Storage(StorageError::Disk(_)) => true,
            MigrationError::File(_, error)
            | MigrationError::Storage(StorageError::Folder(_, error)) => is_full(error),
            _ => false,
        };
        let advice = if needs_space {
            " (free as much space as the store takes, and start again)"
        } else {
            ""
        };
        Self {
            format,
            advice,
            source,
        }
    }
}
