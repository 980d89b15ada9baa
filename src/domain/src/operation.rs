//! Operations and permits. A [`Permit`] proves that an operation on a node was checked; code that changes a node requires one.

use std::{collections::BTreeMap, fmt};

use thiserror::Error;

use crate::{Capability, CapabilitySet, NodeHandle, NodeName, NodeState, Ownership};

/// An operation on a node.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[non_exhaustive]
pub enum Operation {
    /// Read its state.
    Query,
    /// Send it work.
    Submit,
    /// Start it after a stop.
    Start,
    /// Request its end, and kill it after a timeout.
    Stop,
    /// Kill it.
    Kill,
    /// Stop it if it runs, then start it with the same data.
    Restart,
    /// Pause it.
    Pause,
    /// Resume it.
    Resume,
    /// Change its configuration for the next start.
    PatchConfig,
    /// Read its log.
    ReadLogs,
    /// Save the data folder of a stopped node.
    SaveData,
    /// Restore the data folder of a stopped node.
    RestoreData,
    /// Cut, delay or limit its network.
    DisturbNetwork,
    /// Limit, fill or free its disk.
    LimitDisk,
    /// Inject or heal a fault that its application declares.
    InjectDeclared,
    /// Add it to its cluster or remove it, or ask it to do that for another node.
    ChangeMembership,
    /// Damage the data of a stopped node.
    DamageData,
    /// Kill it, and undo its writes that were not synced.
    CutPower,
    /// Delay or fail its syncs.
    DisturbSyncs,
    /// Set its wall clock.
    SetClock,
    /// Follow its file calls, and hold it at one.
    TraceFiles,
}

impl Operation {
    /// The capability that it requires.
    pub fn capability(self) -> Capability {
        match self {
            Self::Query => Capability::Query,
            Self::Submit => Capability::Submit,
            Self::Start
            | Self::Stop
            | Self::Kill
            | Self::Restart
            | Self::InjectDeclared
            | Self::ChangeMembership => Capability::Lifecycle,
            Self::Pause | Self::Resume => Capability::Pause,
            Self::PatchConfig => Capability::ConfigPatch,
            Self::ReadLogs => Capability::Logs,
            Self::SaveData | Self::RestoreData => Capability::Snapshot,
            // These need a node that was started for them, which a borrowed one never is.
            Self::DisturbNetwork
            | Self::LimitDisk
            | Self::DamageData
            | Self::CutPower
            | Self::DisturbSyncs
            | Self::SetClock
            | Self::TraceFiles => Capability::NetworkFault,
        }
    }

    /// The state that it requires, for display; `None` if `state` allows it.
    fn required_state(self, state: &NodeState) -> Option<&'static str> {
        let (fits, wanted) = match self {
            Self::Stop | Self::Kill => (!state.is_down(), "a node that is not stopped yet"),
            Self::Pause => (state.is_running(), "a running node"),
            Self::Resume => (*state == NodeState::Paused, "a paused node"),
            Self::Start | Self::SaveData | Self::RestoreData | Self::DamageData => {
                (state.is_down(), "a stopped node")
            }
            _ => (true, ""),
        };
        (!fits).then_some(wanted)
    }
}

impl fmt::Display for Operation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::Query => "query",
            Self::Submit => "submit to",
            Self::Start => "start",
            Self::Stop => "stop",
            Self::Kill => "kill",
            Self::Restart => "restart",
            Self::Pause => "pause",
            Self::Resume => "resume",
            Self::PatchConfig => "patch the configuration of",
            Self::ReadLogs => "read the log of",
            Self::SaveData => "save the data of",
            Self::RestoreData => "restore the data of",
            Self::DisturbNetwork => "disturb the network of",
            Self::LimitDisk => "change the disk of",
            Self::InjectDeclared => "inject a fault on",
            Self::ChangeMembership => "change the membership of",
            Self::DamageData => "damage the data of",
            Self::CutPower => "cut the power of",
            Self::DisturbSyncs => "change the syncs of",
            Self::SetClock => "set the clock of",
            Self::TraceFiles => "trace the file calls of",
        })
    }
}

/// The operations that a feature allows on borrowed nodes, by node name.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct OptIns(BTreeMap<NodeName, CapabilitySet>);

impl OptIns {
    /// Allows `capability` on the borrowed node `name`.
    pub fn allow(&mut self, name: NodeName, capability: Capability) {
        let set = self.0.entry(name).or_default();
        *set = set.with(capability);
    }

    /// The allowed capabilities of each node.
    pub fn iter(&self) -> impl Iterator<Item = (&NodeName, CapabilitySet)> {
        self.0.iter().map(|(name, set)| (name, *set))
    }

    fn allows(&self, node: &NodeHandle, capability: Capability) -> bool {
        self.0
            .iter()
            .any(|(name, set)| node.has_name(name) && set.contains(capability))
    }
}

fn opt_in(operation: Operation, needs: Capability, node: &NodeName) -> String {
    match operation {
        Operation::DisturbNetwork => "no opt-in allows network faults on it".to_owned(),
        _ if needs == Capability::NetworkFault => "no opt-in allows that".to_owned(),
        _ => format!("it would need an opt-in for {needs} that names {node} in the feature"),
    }
}

/// A rejected operation.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum Refusal {
    /// The node is borrowed.
    #[error(
        "refused to {operation} {node}: it is borrowed ({origins}), and borrowed nodes are only queried and submitted to; {remedy}",
        remedy = opt_in(*operation, *needs, node)
    )]
    Borrowed {
        /// The node.
        node: NodeName,
        /// The rejected operation.
        operation: Operation,
        /// The origins of the node.
        origins: String,
        /// The capability that the feature must allow.
        needs: Capability,
    },
    /// The backend or application does not support it.
    #[error(
        "cannot {operation} {node}: it would need the capability {needs}, and {node} has {has}"
    )]
    Incapable {
        /// The node.
        node: NodeName,
        /// The rejected operation.
        operation: Operation,
        /// The missing capability.
        needs: Capability,
        /// The capabilities of the node.
        has: CapabilitySet,
    },
    /// The node is in the wrong state.
    #[error("cannot {operation} {node} while it is {state}: it would need {needs}")]
    WrongState {
        /// The node.
        node: NodeName,
        /// The rejected operation.
        operation: Operation,
        /// The current state.
        state: NodeState,
        /// The required state.
        needs: &'static str,
    },
}

/// Proof that an operation on a node was checked and allowed.
#[derive(Debug, Clone)]
pub struct Permit {
    node: NodeHandle,
    operation: Operation,
}

impl Permit {
    /// Checks whether `operation` is allowed on `node` now.
    ///
    /// # Errors
    /// [`Refusal`]; ownership is checked first, then capability, then state.
    pub fn check(
        node: &NodeHandle,
        operation: Operation,
        opt_ins: &OptIns,
    ) -> Result<Self, Refusal> {
        Self::check_in_any_state(node, operation, opt_ins)?;
        if let Some(needs) = operation.required_state(&node.state) {
            return Err(Refusal::WrongState {
                node: node.name().clone(),
                operation,
                state: node.state.clone(),
                needs,
            });
        }
        Ok(Self {
            node: node.clone(),
            operation,
        })
    }

    /// Checks whether `operation` is allowed on `node` in any state; used before a scenario runs.
    ///
    /// # Errors
    /// [`Refusal`]; ownership is checked first, then capability.
    pub fn check_in_any_state(
        node: &NodeHandle,
        operation: Operation,
        opt_ins: &OptIns,
    ) -> Result<(), Refusal> {
        let needs = operation.capability();
        let name = || node.name().clone();
        let free = CapabilitySet::BORROWED.contains(needs);
        if node.ownership == Ownership::Borrowed && !free && !opt_ins.allows(node, needs) {
            return Err(Refusal::Borrowed {
                node: name(),
                operation,
                origins: node.shown_origins(),
                needs,
            });
        }
        if !node.capabilities.contains(needs) {
            return Err(Refusal::Incapable {
                node: name(),
                operation,
                needs,
                has: node.capabilities,
            });
        }
        Ok(())
    }

    /// The node, as it was at the check.
    pub fn node(&self) -> &NodeHandle {
        &self.node
    }

    /// Its name.
    pub fn name(&self) -> &NodeName {
        self.node.name()
    }

    /// The allowed operation.
    pub fn operation(&self) -> Operation {
        self.operation
    }

    /// Whether the operation needed an opt-in: the node is borrowed, and borrowed nodes do not allow it by default.
    pub fn is_opted_in(&self) -> bool {
        self.node.ownership == Ownership::Borrowed
            && !CapabilitySet::BORROWED.contains(self.operation.capability())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Endpoint, NodeInventory, NodeSighting, Origin};

    fn inventory(origin: Origin, capabilities: CapabilitySet) -> NodeInventory {
        let mut sighting = NodeSighting::new("N".parse().unwrap(), origin);
        sighting.capabilities = capabilities;
        sighting
            .endpoints
            .insert(Endpoint::new("http".parse().unwrap(), "http://10.0.0.1:1").unwrap());
        let mut inventory = NodeInventory::default();
        inventory.merge([sighting]).unwrap();
        inventory
    }

    fn node(inventory: &NodeInventory) -> &NodeHandle {
        inventory.nodes().next().unwrap()
    }

    fn everything() -> CapabilitySet {
        Capability::ALL.into_iter().collect()
    }

    #[test]
    fn a_borrowed_node_allows_only_query_and_submit() {
        let borrowed = inventory(
            Origin::External {
                listed_in: "a.feature:3".into(),
            },
            everything(),
        );
        let node = node(&borrowed);
        for operation in [Operation::Query, Operation::Submit] {
            assert!(Permit::check(node, operation, &OptIns::default()).is_ok());
        }
        let refusal = Permit::check(node, Operation::Restart, &OptIns::default()).unwrap_err();
        let text = refusal.to_string();
        assert!(
            text.starts_with("refused to restart N: it is borrowed (external (a.feature:3))"),
            "{text}"
        );
        assert!(
            text.ends_with("an opt-in for lifecycle that names N in the feature"),
            "{text}"
        );
    }

    #[test]
    fn an_opt_in_allows_only_its_capability() {
        let borrowed = inventory(
            Origin::Attached {
                cluster: "static:x".into(),
            },
            everything(),
        );
        let mut opt_ins = OptIns::default();
        opt_ins.allow("N".parse().unwrap(), Capability::Pause);
        let permit = Permit::check(node(&borrowed), Operation::Pause, &opt_ins).unwrap();
        assert!(permit.is_opted_in());
        let query = Permit::check(node(&borrowed), Operation::Query, &opt_ins).unwrap();
        assert!(!query.is_opted_in());
        assert!(Permit::check(node(&borrowed), Operation::Kill, &opt_ins).is_err());
    }

    #[test]
    fn an_owned_node_still_needs_the_capability() {
        let owned = inventory(
            Origin::Managed {
                deployer: "local".into(),
            },
            CapabilitySet::BORROWED,
        );
        let refusal =
            Permit::check(node(&owned), Operation::Pause, &OptIns::default()).unwrap_err();
        assert_eq!(
            refusal.to_string(),
            "cannot pause N: it would need the capability pause, and N has query, submit"
        );
    }

    #[test]
    fn an_operation_requires_a_state() {
        let mut owned = inventory(
            Origin::Managed {
                deployer: "local".into(),
            },
            everything(),
        );
        let none = OptIns::default();
        let name: NodeName = "N".parse().unwrap();
        let refusal = Permit::check(node(&owned), Operation::Start, &none).unwrap_err();
        assert_eq!(
            refusal.to_string(),
            "cannot start N while it is running: it would need a stopped node"
        );
        assert!(Permit::check(node(&owned), Operation::SaveData, &none).is_err());
        owned.set_state(&name, NodeState::Stopped).unwrap();
        for operation in [Operation::Start, Operation::Restart, Operation::SaveData] {
            assert!(
                Permit::check(node(&owned), operation, &none).is_ok(),
                "{operation}"
            );
        }
        for operation in [
            Operation::Stop,
            Operation::Kill,
            Operation::Pause,
            Operation::Resume,
        ] {
            assert!(
                Permit::check(node(&owned), operation, &none).is_err(),
                "{operation}"
            );
        }
        owned.set_state(&name, NodeState::Paused).unwrap();
        assert!(Permit::check(node(&owned), Operation::Resume, &none).is_ok());
        assert!(Permit::check(node(&owned), Operation::Stop, &none).is_ok());
    }
}
