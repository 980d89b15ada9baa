//! Readiness policies: how many nodes must be ready before the scenario begins. The barrier in `trellis-bootstrap` applies them.

use std::fmt;

use serde::{Deserialize, Serialize};

/// The condition under which a cluster is ready.
///
/// Under every policy, each managed node must have answered a probe: a silent one may be about to end, and a quorum must not hide that.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum ReadinessPolicy {
    /// Every known node is ready.
    #[default]
    AllReady,
    /// At least this many nodes are ready, of any origin. If the harness starts nodes, one of them must be ready.
    Quorum(usize),
    /// At least `managed` nodes that the harness started are ready, and `total` nodes in all.
    SourceAware {
        /// The minimum of ready managed nodes.
        managed: usize,
        /// The minimum of ready nodes.
        total: usize,
    },
}

/// The number of nodes in each state.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct ReadinessTally {
    /// Expected nodes, including those that were not found.
    pub total: usize,
    /// Ready nodes.
    pub ready: usize,
    /// Managed nodes.
    pub managed: usize,
    /// Ready managed nodes.
    pub managed_ready: usize,
    /// Managed nodes that have not answered any probe.
    pub managed_silent: usize,
}

/// The result of a policy.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ReadinessVerdict {
    /// The cluster is ready.
    Ready,
    /// More nodes must become ready.
    NotYet,
    /// Waiting cannot help.
    Impossible,
}

impl ReadinessPolicy {
    /// Applies the policy. A cluster without nodes is never ready.
    pub fn judge(self, tally: ReadinessTally) -> ReadinessVerdict {
        let (managed_wanted, total_wanted) = match self {
            Self::AllReady => (tally.managed, tally.total),
            Self::Quorum(total) => (tally.managed.min(1), total.max(1)),
            Self::SourceAware { managed, total } => (managed, total.max(1)),
        };
        if tally.total == 0 || managed_wanted > tally.managed || total_wanted > tally.total {
            return ReadinessVerdict::Impossible;
        }
        if tally.managed_silent == 0
            && tally.managed_ready >= managed_wanted
            && tally.ready >= total_wanted
        {
            ReadinessVerdict::Ready
        } else {
            ReadinessVerdict::NotYet
        }
    }
}

impl fmt::Display for ReadinessPolicy {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::AllReady => f.write_str("all nodes ready"),
            Self::Quorum(nodes) => write!(f, "at least {nodes} nodes ready"),
            Self::SourceAware { managed, total } => {
                write!(
                    f,
                    "at least {managed} managed nodes and {total} nodes in all ready"
                )
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use ReadinessVerdict::{Impossible, NotYet, Ready};

    #[track_caller]
    fn check(
        policy: ReadinessPolicy,
        managed_ready: usize,
        borrowed_ready: usize,
        expected: ReadinessVerdict,
    ) {
        let tally = ReadinessTally {
            total: 5,
            managed: 3,
            managed_ready,
            ready: managed_ready + borrowed_ready,
            managed_silent: 0,
        };
        assert_eq!(policy.judge(tally), expected, "{policy} with {tally:?}");
    }

    #[test]
    fn each_policy_counts_its_nodes() {
        check(ReadinessPolicy::AllReady, 3, 1, NotYet);
        check(ReadinessPolicy::AllReady, 3, 2, Ready);
        check(ReadinessPolicy::Quorum(3), 1, 2, Ready);
        check(ReadinessPolicy::Quorum(3), 2, 0, NotYet);
        check(ReadinessPolicy::Quorum(6), 3, 2, Impossible);
        let aware = ReadinessPolicy::SourceAware {
            managed: 2,
            total: 4,
        };
        check(aware, 1, 2, NotYet);
        check(aware, 2, 1, NotYet);
        check(aware, 2, 2, Ready);
        check(
            ReadinessPolicy::SourceAware {
                managed: 4,
                total: 1,
            },
            3,
            2,
            Impossible,
        );
    }

    #[test]
    fn a_cluster_without_nodes_is_never_ready() {
        for policy in [
            ReadinessPolicy::AllReady,
            ReadinessPolicy::Quorum(0),
            ReadinessPolicy::SourceAware {
                managed: 0,
                total: 0,
            },
        ] {
            assert_eq!(
                policy.judge(ReadinessTally::default()),
                Impossible,
                "{policy}"
            );
        }
    }

    #[test]
    fn a_quorum_of_borrowed_nodes_needs_a_ready_managed_node() {
        check(ReadinessPolicy::Quorum(2), 0, 2, NotYet);
        check(ReadinessPolicy::Quorum(2), 1, 1, Ready);
        let external_only = ReadinessTally {
            total: 3,
            ready: 2,
            ..ReadinessTally::default()
        };
        assert_eq!(ReadinessPolicy::Quorum(2).judge(external_only), Ready);
    }

    #[test]
    fn a_quorum_waits_for_a_silent_managed_node() {
        let tally = ReadinessTally {
            total: 5,
            ready: 4,
            managed: 3,
            managed_ready: 2,
            managed_silent: 1,
        };
        assert_eq!(ReadinessPolicy::Quorum(1).judge(tally), NotYet);
    }
}
