//! Disruptions: ends of nodes that the environment has caused, such as the eviction of a pod.
//!
//! The status carries this cause, because it is all that exit reports and node states have in common.

use crate::backend::RunEnd;

const PREFIX: &str = "terminated from outside: ";

/// The end of a node that its engine or cluster has terminated for `reason`.
pub fn disruption(reason: &str) -> RunEnd {
    RunEnd::because(format!("{PREFIX}{reason}"))
}

/// Whether `status` is that of a [`disruption`].
pub fn is_disruption(status: &str) -> bool {
    status.starts_with(PREFIX)
}
