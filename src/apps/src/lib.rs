//! Applications that a TOML file describes, and the values that features watch on their nodes.
//!
//! A file defines how a node runs, when it is ready, and which values are watched; [`FileApp`] is its [`Application`](trellis_bootstrap::Application).
//! A [`Claim`] combines [`Condition`]s with a [`Quantifier`] of nodes. The [`Watcher`] evaluates it on the answers of the running nodes.
//!
//! Suggested order of reading: [`AppFile`], [`FileApp`], [`Request`], [`Claim`], [`Watcher`].
//! The phrases are in `trellis-steps`. This crate does not manage clusters.

mod answer;
mod application;
mod chain;
mod claim;
mod client;
mod cluster;
mod condition;
pub mod data;
mod driver;
mod escape;
mod file;
mod filter;
mod json;
mod keys;
mod legacy;
mod logs;
mod metrics;
mod quantifier;
mod ready;
mod replica;
mod request;
mod rpc;
mod template;
mod tls;
mod value;
mod variables;
mod view;
mod watcher;
mod worker;

pub use answer::Answer;
pub use application::{FileApp, nodes_variable};
pub use chain::{ChainBlock, ChainClient, ChainError, ChainTable};
pub use claim::{Claim, Comparison};
pub use client::{NodeClient, RequestError};
#[doc(hidden)]
pub use client::{RepeatedRequest, Unread};
pub use condition::Condition;
pub use file::{AppFile, BindingKey};
pub use json::{json_text, parse_json, shown};
pub use keys::{KeyConnection, KeyError};
#[allow(deprecated)]
pub use legacy::ValuesObserver;
pub use logs::{LogMarks, LogSearch};
pub use quantifier::Quantifier;
pub use replica::{ReplicaField, ReplicaState};
pub use request::Request;
pub use template::Variables;
pub use value::{ValueRef, is_same, is_same_in_any_order, literal};
pub use view::{Reading, ValuesView};
pub use watcher::{Excuse, Guard, Proof, SILENCE_MAX, Unmet, Watcher};
