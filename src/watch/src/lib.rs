//! The values that steps watch on nodes, and the waits on them.
//!
//! A [`Claim`] combines conditions with a [`Quantifier`] of nodes. The [`Watcher`] polls the running nodes, and evaluates it on their answers.
//! An [`Expectation`] repeats a request until its response is right, and a [`LogSearch`] waits for a line.

mod awaited;
mod claim;
mod confirmation;
mod expectation;
mod guard;
mod host;
mod invariant;
mod logs;
mod marks;
mod members;
mod quantifier;
mod sampler;
mod timeline;
mod trace;
mod view;
mod watcher;

pub use awaited::Awaited;
pub use claim::{Claim, Comparison};
pub use expectation::{Expectation, Polled, Scope};
pub use logs::{
    LogMarks, LogSearch,
    count::{MatchingLines, matching_lines},
};
pub use marks::Mark;
pub use quantifier::Quantifier;
pub use trace::{Change, Trace};
pub use view::{Reading, ValuesView};
pub use watcher::{Guard, Proof, SILENCE_MAX, Unmet, WatchHost, Watcher};
