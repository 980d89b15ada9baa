//! Safe output: errors with their causes, text without control characters, and addresses without keys.
//!
//! - [`in_one_line`] and [`with_causes`] print an error with its causes.
//! - [`text`], [`line()`] and [`json`] escape control characters, so that the output of a node cannot control a terminal.
//! - [`without_workflow_commands`] does the same for the log of GitHub Actions.
//! - [`shortened_in_middle`] shortens the output of a command, and keeps its last lines.
//! - [`rounded`] shortens a measured time.
//! - [`NodeUrl`] is an address whose keys are not shown.
//! - [`conceal`] registers a secret, and [`masked`] removes it where output leaves the process.

mod error;
mod lists;
pub mod markdown;
mod node_url;
mod output;
mod secrets;
mod text;
mod time;
mod workflow;

pub use error::{in_one_line, panic_text, with_causes};
pub use lists::{abridged, counted, joined};
pub use node_url::{NodeUrl, address, is_url};
pub use output::{elided_lines, quoted_output, shortened_in_middle};
pub use secrets::{
    conceal, conceal_basic, mask, mask_json, masked, masked_own,
    received::{
        conceal_after, conceal_all_of, conceal_named, conceal_variable, conceal_variables_in,
        is_distinct, is_received, masked_source, without_values,
    },
    secret_part,
};
pub use text::{json, line, quoted, shortened, text};
pub use time::rounded;
pub use workflow::{is_github_actions, without_workflow_commands};
