//! Applications that a TOML file describes, and the values that features watch on their nodes.
//!
//! A file says how a node runs, when it is ready, and what to watch; [`FileApp`] is the [`Application`](trellis_bootstrap::Application) that it describes.
//! Phrases refer to [`Condition`]s for a [`Quantifier`] of nodes. Together they are a [`Claim`], which the [`Watcher`] judges by looks at all running nodes.
//!
//! Suggested order of reading: [`AppFile`], [`FileApp`], [`Question`], [`Claim`], [`Watcher`].
//! Not here: the phrases themselves, and anything of a cluster.

mod application;
mod claim;
mod client;
mod condition;
mod file;
mod filter;
mod logs;
mod look;
mod metrics;
mod node_watch;
mod quantifier;
mod question;
mod ready;
mod template;
mod value;
mod watcher;

pub use application::{FileApp, names_of_nodes};
pub use claim::{Claim, Comparison};
pub use client::{Answer, AskError, NodeClient};
pub use condition::Condition;
pub use file::AppFile;
pub use logs::{LogMarks, LogSearch};
pub use look::{Look, Reading};
pub use node_watch::NodeWatch;
pub use quantifier::{Quantifier, Tally};
pub use question::Question;
pub use template::Names;
pub use value::{ValueRef, decimal, is_same, is_same_in_any_order, literal};
pub use watcher::{Guard, Unmet, Watcher};
