//! The kinds of faults that schedulers draw. A new kind is one entry at the end of the table.

use std::{fmt, str::FromStr};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use trellis_domain::{NodeName, Operation};
use trellis_network::NetworkFault;
use trellis_runtime::Fault;

/// Stands for the victim in the text of a step.
const NODE: &str = "{node}";

/// Declares [`FaultKind`] and the [`Mapping`] of each kind.
macro_rules! fault_kinds {
    ($($(#[$doc:meta])* $kind:ident => $mapping:expr,)*) => {
        /// A kind of random fault. The faults of a round are in this order, in which each is possible after the one before.
        #[derive(
            Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, JsonSchema,
        )]
        #[serde(rename_all = "snake_case")]
        #[non_exhaustive]
        pub enum FaultKind {
            $($(#[$doc])* $kind,)*
        }

        impl FaultKind {
            pub(super) const ALL: &[Self] = &[$(Self::$kind),*];

            fn mapping(self) -> Mapping {
                match self {
                    $(Self::$kind => $mapping,)*
                }
            }
        }
    };
}

fault_kinds! {
    /// Isolates a node, or splits a cluster of 4 or more into halves.
    Partitions => Mapping {
        name: "partitions",
        fault: |node| Box::new(NetworkFault::Isolate(node)),
        operations: &[Operation::DisturbNetwork],
        step: "I isolate {node}",
        healing_step: "I heal the network",
    },
    /// Freezes a node.
    Pauses => Mapping {
        name: "pauses",
        fault: |node| Box::new(trellis_runtime::Pause::of(node)),
        operations: &[Operation::Pause, Operation::Resume],
        step: "I pause {node}",
        healing_step: "I resume the paused nodes",
    },
    /// Kills a node.
    Kills => Mapping {
        name: "kills",
        fault: |node| Box::new(trellis_runtime::Kill::of(node)),
        operations: &[Operation::Kill, Operation::Start],
        step: "I kill {node}",
        healing_step: "I start the stopped nodes",
    },
    /// Stops a node gracefully.
    Restarts => Mapping {
        name: "restarts",
        fault: |node| Box::new(trellis_runtime::Restart::of(node)),
        operations: &[Operation::Stop, Operation::Start],
        step: "I stop {node}",
        healing_step: "I start the stopped nodes",
    },
}

/// Everything that the schedulers know about a kind.
struct Mapping {
    /// Its name in steps and files: the variant in snake case.
    name: &'static str,
    fault: fn(NodeName) -> Box<dyn Fault>,
    operations: &'static [Operation],
    /// The steps that a printed schedule has for it. Both may contain [`NODE`].
    step: &'static str,
    healing_step: &'static str,
}

impl FaultKind {
    /// The operations that a backend must support for it.
    pub fn operations(self) -> &'static [Operation] {
        self.mapping().operations
    }

    /// The fault of this kind for `node`.
    pub(super) fn of(self, node: NodeName) -> Box<dyn Fault> {
        (self.mapping().fault)(node)
    }

    pub(super) fn step(self, victim: &str) -> String {
        self.mapping().step.replace(NODE, victim)
    }

    pub(super) fn healing_step(self, victim: &str) -> String {
        self.mapping().healing_step.replace(NODE, victim)
    }

    /// Whether its healing step names the victim, which may have lost its role by then.
    pub(super) fn is_healed_by_name(self) -> bool {
        self.mapping().healing_step.contains(NODE)
    }

    pub(super) fn is_healed_with(self, other: Self) -> bool {
        self.mapping().healing_step == other.mapping().healing_step
    }

    /// Whether a `later` fault of the same node ends it: a node that must be started is no longer paused.
    pub(super) fn is_ended_by(self, later: Self) -> bool {
        self.operations().contains(&Operation::Resume)
            && later.operations().contains(&Operation::Start)
    }
}

impl fmt::Display for FaultKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.mapping().name)
    }
}

impl FromStr for FaultKind {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let mut all = Self::ALL.iter().copied();
        all.find(|it| it.mapping().name == text).ok_or_else(|| {
            let mut known: Vec<_> = Self::ALL.iter().map(Self::to_string).collect();
            known.sort();
            let known = known.join(", ");
            format!("unknown fault {text:?}; expected some of: {known}")
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_kind_has_the_same_name_in_steps_and_files() {
        for kind in FaultKind::ALL {
            assert_eq!(serde_json::json!(kind), kind.to_string());
            assert_eq!(kind.to_string().parse(), Ok(*kind));
        }
    }
}
