//! Settings of runs, clusters and external nodes from the command line, the environment and `trellis.toml`.
//!
//! Other TOML files are read by [`parse_toml`] too, so that all errors have the same format.
//!
//! Suggested order of reading: [`Settings`], [`RunSettings`], [`NodeSettings`] and [`ClusterSettings`], [`CredentialSource`], [`parse_toml`].

mod cell;
mod credential;
mod limits;
mod nodes;
mod run;
mod settings;
mod telemetry;
mod toml_file;
mod version;

pub use cell::{Cell, CellError, resolve_address, resolve_cell};
pub use credential::{CredentialError, CredentialSource, Variables, process_variable};
pub use limits::{Limit, LimitError};
pub use nodes::{ClusterSettings, NodeSettings, endpoints};
pub use run::{ColorChoice, RunSettings, ignore_empty_variables};
pub use settings::{Dialect, KnownFailure, LookupError, Settings, project_folder};
pub use toml_file::{
    Scalars, TomlError, deserialize_duration, explain, parse_toml, read_text, render, suggest,
};
pub use version::{FileVersion, NewerFile, parse_versioned_toml};
