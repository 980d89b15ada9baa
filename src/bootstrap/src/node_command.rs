//! The command that an application gives to a backend.

use std::{collections::BTreeMap, path::PathBuf};

/// The program, the image or both that run a node. Each backend uses those that it supports.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct NodeCommand {
    /// The program: a path on this machine, or a name on `PATH`. A plain name replaces the entry point of the image.
    pub program: Option<PathBuf>,
    /// The container image. Without one, a container backend builds an image from the program.
    pub image: Option<String>,
    /// Its arguments.
    pub args: Vec<String>,
    /// Additional variables. The node inherits only those that programs need to start.
    pub env: BTreeMap<String, String>,
}

impl NodeCommand {
    /// A program on this machine, without arguments.
    pub fn program(program: impl Into<PathBuf>) -> Self {
        Self {
            program: Some(program.into()),
            ..Self::default()
        }
    }
}
