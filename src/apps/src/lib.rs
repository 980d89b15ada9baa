//! Applications that a TOML file describes, and the values that features watch on their nodes.
//!
//! A file says how a node runs, when it is ready, and what to watch; [`FileApp`] is the [`Application`](trellis_bootstrap::Application) that it describes.
//! Phrases refer to [`Condition`]s for a [`Quantifier`] of nodes. Together they are a [`Claim`], which the [`Watcher`] judges by looks at all running nodes.
//!
//! Suggested order of reading: [`AppFile`], [`FileApp`], [`Request`], [`Claim`], [`Watcher`].
//! Not here: the phrases themselves, and anything of a cluster.

mod application;
mod claim;
mod client;
mod condition;
mod file;
mod filter;
mod logs;
mod metrics;
mod observer;
mod quantifier;
mod ready;
mod request;
mod template;
mod value;
mod view;
mod watcher;

pub use application::{FileApp, nodes_variable};
pub use claim::{Claim, Comparison};
pub use client::{Answer, NodeClient, RequestError};
pub use condition::Condition;
pub use file::AppFile;
pub use logs::{LogMarks, LogSearch};
pub use observer::ValuesObserver;
pub use quantifier::Quantifier;
pub use request::Request;
pub use template::Variables;
pub use value::{ValueRef,  is_same, is_same_in_any_order, literal};
pub use view::{Reading, ValuesView};
pub use watcher::{Guard, Unmet, Watcher};
