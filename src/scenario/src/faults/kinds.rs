//! The kinds of faults that schedulers draw. A new kind is one entry at the end of the table.

use std::{fmt, str::FromStr, time::Duration};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use trellis_apps::AppFile;
use trellis_bootstrap::{Damage, Loss};
use trellis_domain::{NodeName, Operation};
use trellis_network::{Impairment, NetworkFault};
use trellis_runtime::{CallFault, Fault};

use super::variant::Variant;
use crate::{Context, kv::MemberChange};

/// Stands for the victim in the text of a step.
const NODE: &str = "{node}";
/// Stands for the other end of its link.
const PEER: &str = "{peer}";
/// Stands for the [`Variant`] there.
const VARIANT: &str = "{variant}";
/// Stands for all stopped nodes in a healing step, or for a victim that needs its name.
const STOPPED: &str = "{stopped}";
/// The same for the paused nodes.
const PAUSED: &str = "{paused}";

/// Declares [`FaultKind`] and the [`Mapping`] of each kind.
macro_rules! fault_kinds {
    ($($(#[$doc:meta])* $kind:ident => $mapping:expr,)*) => {
        /// A kind of random fault. The faults of a round are in this order, in which each is possible after the one before.
        #[derive(
            Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, JsonSchema,
        )]
        #[serde(rename_all = "snake_case")]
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
        nodes_min: 2,
        ..Mapping::new(
            "partitions",
            |it| Box::new(NetworkFault::Isolate(it.node)),
            &[Operation::DisturbNetwork],
            ["I isolate {node}", "I heal the network"],
        )
    },
    /// Freezes a node.
    Pauses => Mapping::new(
        "pauses",
        |it| Box::new(trellis_runtime::Pause::of(it.node)),
        &[Operation::Pause, Operation::Resume],
        ["I pause {node}", "I resume {paused}"],
    ),
    /// Kills a node.
    Kills => Mapping::new(
        "kills",
        |it| Box::new(trellis_runtime::Kill::of(it.node)),
        &[Operation::Kill, Operation::Start],
        ["I kill {node}", "I start {stopped}"],
    ),
    /// Stops a node gracefully.
    Restarts => Mapping::new(
        "restarts",
        |it| Box::new(trellis_runtime::Restart::of(it.node)),
        &[Operation::Stop, Operation::Start],
        ["I stop {node}", "I start {stopped}"],
    ),
    /// Injects one of the faults that the application file declares.
    DeclaredFaults => Mapping {
        variants: Variant::declared,
        ..Mapping::new(
            "declared faults",
            |it| Box::new(trellis_runtime::DeclaredFault::of(&it.variant.text, it.node)),
            &[Operation::InjectDeclared],
            ["I inject {variant} on {node}", "I heal {variant} on {node}"],
        ).alone()
    },
    /// Removes a node from the voters, and adds it again without its data.
    MemberChanges => Mapping {
        nodes_min: 3,
        ..Mapping::new(
            "member changes",
            |it| {
                let kv = it.context.kv.clone().expect("the schedule was drawn for a cluster with voters");
                Box::new(MemberChange::of(kv, it.node))
            },
            &[Operation::ChangeMembership, Operation::Kill, Operation::DamageData, Operation::Start],
            [
                "I remove {node} from the voters",
                "I wipe the data of {node}\nAnd I start {node}\nAnd I add {node} to the voters",
            ],
        ).alone()
    },
    /// Stops a node and flips a bit in one of its files. Only a minority of the nodes is ever damaged.
    DamagedFiles => Mapping {
        nodes_min: 3,
        ..Mapping::new(
            "damaged files",
            |it| {
                let damage = Damage::FlipBit("*".parse().expect("it is a pattern"));
                Box::new(trellis_runtime::DamagedFiles::of(it.node, damage, it.context.seed))
            },
            &[Operation::Stop, Operation::DamageData, Operation::Start],
            ["I stop {node}\nAnd I flip a bit in \"*\" of {node}", "I start {node}"],
        ).alone()
    },
    /// Cuts the power of a node.
    PowerLosses => Mapping::new(
        "power losses",
        |it| Box::new(trellis_runtime::PowerLoss::of(it.node)),
        &[Operation::CutPower, Operation::Start],
        ["I cut the power of {node}", "I start {stopped}"],
    ),
    /// Delays the syncs of a node.
    SlowDisks => Mapping {
        variants: |_| Variant::delays(),
        ..Mapping::new(
            "slow disks",
            |it| Box::new(CallFault::slow_disk(it.node, it.variant.duration())),
            &[Operation::DisturbSyncs],
            ["the disk of {node} takes {variant} to sync", "I repair the disk of {node}"],
        )
    },
    /// Makes the syncs of a node fail, and then cuts its power.
    FailingDisks => Mapping::new(
        "failing disks",
        |it| Box::new(trellis_runtime::DiskFailure::of(it.node)),
        &[Operation::DisturbSyncs, Operation::CutPower, Operation::Start],
        [
            "the disk of {node} fails to sync",
            "I cut the power of {node}\nAnd I repair the disk of {node}\nAnd I start {node}",
        ],
    ).alone(),
    /// Sets the wall clock of a node ahead or back.
    ClockJumps => Mapping {
        variants: |_| Variant::offsets(),
        ..Mapping::new(
            "clock jumps",
            |it| {
                let fault = if it.variant.is_negative() { CallFault::clock_behind } else { CallFault::clock_ahead };
                Box::new(fault(it.node, it.variant.duration()))
            },
            &[Operation::SetClock],
            ["the clock of {node} is {variant}", "I correct the clock of {node}"],
        )
    },
    /// Delays the packets to and from a node.
    Delays => Mapping {
        nodes_min: 2,
        variants: |_| Variant::latencies(),
        ..Mapping::new(
            "delays",
            |it| {
                let (delay, jitter) = (it.variant.duration(), Duration::ZERO);
                Box::new(NetworkFault::Impair(it.node, Impairment::Delay { delay, jitter }))
            },
            &[Operation::DisturbNetwork],
            ["the links of {node} have {variant} delay", "I heal the network"],
        ).alone()
    },
    /// Cuts one direction of one link; with a leader, between it and a follower.
    Cuts => Mapping {
        nodes_min: 2,
        ..Mapping::new(
            "cuts",
            |it| {
                let (from, to) = (it.node, it.peer.expect("a cut is drawn with its other end"));
                Box::new(NetworkFault::Cut { from, to })
            },
            &[Operation::DisturbNetwork],
            ["I cut the link from {node} to {peer}", "I heal the network"],
        ).alone()
    },
    /// Cuts the power of a node, which keeps the beginning of its unsynced writes.
    TornWrites => Mapping::new(
        "torn writes",
        |it| Box::new(trellis_runtime::PowerLoss::of(it.node).with_loss(Loss::Torn(it.context.seed))),
        &[Operation::CutPower, Operation::Start],
        ["I cut the power of {node} with torn writes", "I start {stopped}"],
    ),
    /// Cuts the power of a node, which keeps some of its unsynced pages.
    ReorderedWrites => Mapping::new(
        "reordered writes",
        |it| Box::new(trellis_runtime::PowerLoss::of(it.node).with_loss(Loss::Reordered(it.context.seed))),
        &[Operation::CutPower, Operation::Start],
        ["I cut the power of {node} with reordered writes", "I start {stopped}"],
    ),
    /// Makes the syncs of a node fail, repairs its disk, and cuts its power a second later.
    SyncErrors => Mapping::new(
        "sync errors",
        |it| Box::new(trellis_runtime::DiskFailure::of(it.node).repaired_first()),
        &[Operation::DisturbSyncs, Operation::CutPower, Operation::Start],
        [
            "the disk of {node} fails to sync",
            "I repair the disk of {node}\nAnd the cluster runs for 1 s\nAnd I cut the power of {node}\nAnd I start {node}",
        ],
    ).alone(),
}

/// Everything that the schedulers know about a kind.
struct Mapping {
    /// Its name in steps. Files have the variant in snake case.
    name: &'static str,
    fault: fn(Target<'_>) -> Box<dyn Fault>,
    operations: &'static [Operation],
    /// The steps that a printed schedule has for it and for its end. Both may contain [`NODE`] and [`VARIANT`].
    steps: [&'static str; 2],
    /// The forms that it can take; none if it has only one.
    variants: fn(&AppFile) -> Vec<Variant>,
    nodes_min: usize,
    /// Whether it needs an otherwise healthy cluster.
    is_alone: bool,
}

/// What one fault is made from.
pub(super) struct Target<'a> {
    pub(super) context: &'a Context,
    pub(super) node: NodeName,
    /// The other end of its link, for a kind that has one.
    pub(super) peer: Option<NodeName>,
    pub(super) variant: &'a Variant,
}

impl Mapping {
    fn new(
        name: &'static str,
        fault: fn(Target<'_>) -> Box<dyn Fault>,
        operations: &'static [Operation],
        steps: [&'static str; 2],
    ) -> Self {
        Self {
            name,
            fault,
            operations,
            steps,
            variants: |_| Vec::new(),
            nodes_min: 1,
            is_alone: false,
        }
    }

    fn alone(self) -> Self {
        Self {
            is_alone: true,
            ..self
        }
    }
}

impl FaultKind {
    /// The operations that a backend must support for it.
    pub fn operations(self) -> &'static [Operation] {
        self.mapping().operations
    }

    /// Checks that an application with this file, which may be able to change its voters, can have it.
    ///
    /// # Errors
    /// What the application lacks.
    #[doc(hidden)]
    pub fn check_app(self, file: &AppFile, changes_voters: bool) -> Result<(), String> {
        let table = match self {
            Self::DeclaredFaults if file.faults().is_empty() => "[faults.NAME]",
            Self::MemberChanges if !changes_voters => "[membership]",
            _ => return Ok(()),
        };
        Err(format!(
            "random {self} need a table {table} in the application file"
        ))
    }

    pub(super) fn check_nodes(self, count: usize) -> Result<(), String> {
        match self.mapping().nodes_min {
            needed if count < needed => Err(format!(
                "the scenario starts too few nodes ({count}); {self} need {needed}"
            )),
            _ => Ok(()),
        }
    }

    /// The fault of this kind.
    pub(super) fn of(self, target: Target<'_>) -> Box<dyn Fault> {
        (self.mapping().fault)(target)
    }

    /// Whether it hits a link between two nodes.
    pub(super) fn has_peer(self) -> bool {
        self.mapping().steps[0].contains(PEER)
    }

    pub(super) fn variants(self, file: &AppFile) -> Vec<Variant> {
        (self.mapping().variants)(file)
    }

    pub(super) fn step(self, victim: &str, peer: &str, variant: &Variant) -> String {
        let [step, _] = self.mapping().steps;
        step.replace(PEER, peer)
            .replace(VARIANT, &variant.text)
            .replace(NODE, victim)
    }

    /// A victim `needs_name` if it may be a dependency, which the steps about all nodes leave out.
    pub(super) fn healing_step(
        self,
        victim: &str,
        needs_name: bool,
        variant: &Variant,
    ) -> Option<String> {
        let [_, step] = self.mapping().steps;
        let victim_or = |all| if needs_name { victim } else { all };
        let step = step
            .replace(STOPPED, victim_or("the stopped nodes"))
            .replace(PAUSED, victim_or("the paused nodes"))
            .replace(VARIANT, &variant.text)
            .replace(NODE, victim);
        (!variant.is_instant).then_some(step)
    }

    /// Whether it can hit a node that is no member, or any subset of the members.
    pub(super) fn suits_any_node(self) -> bool {
        !matches!(
            self,
            Self::DeclaredFaults | Self::MemberChanges | Self::DamagedFiles
        )
    }

    pub(super) fn is_of_network(self) -> bool {
        self.operations().contains(&Operation::DisturbNetwork)
    }

    pub(super) fn is_alone(self) -> bool {
        self.mapping().is_alone
    }

    /// Whether its healing step names the victim, which may have lost its role by then.
    pub(super) fn is_healed_by_name(self) -> bool {
        self.mapping().steps[1].contains(NODE)
    }

    pub(super) fn is_healed_with(self, other: Self) -> bool {
        self.mapping().steps[1] == other.mapping().steps[1]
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
            assert_eq!(serde_json::json!(kind), kind.to_string().replace(' ', "_"));
            assert_eq!(kind.to_string().parse(), Ok(*kind));
        }
    }
}
