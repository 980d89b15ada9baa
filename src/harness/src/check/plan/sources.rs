//! Borrowed nodes in a plan, and the operations that they refuse.
//!
//! Refusals have the same text as at run time, where `trellis-domain` decides again.

use std::collections::{BTreeMap, BTreeSet};

use cucumber::gherkin::Step;
use trellis_domain::{
    Capability, CapabilitySet, NodeName, Operation, Origin, Refusal, SourcesError,
};

use super::Planner;
use crate::{
    phrase::{ExternalRow, NodeRef, external_nodes, foreign_names},
    world::{MANAGED_AND_ATTACHED, TWO_CLUSTERS, attach_spec},
};

/// The simulated state of borrowed nodes.
#[derive(Default)]
pub(super) struct Borrowed {
    /// Nodes by name, with their origins.
    pub(super) nodes: BTreeMap<NodeName, Origin>,
    /// The cluster that the scenario attaches to; its nodes are discovered at run time.
    attached: Option<Attached>,
    /// How many foreign nodes run.
    pub(super) foreign: usize,
    /// The cluster has booted with only borrowed nodes.
    is_booted: bool,
    adopted: BTreeSet<NodeName>,
    opt_ins: BTreeMap<NodeName, CapabilitySet>,
    /// Nodes that were adopted or opted in, possibly before they were declared, with the step.
    named: Vec<(NodeName, Step)>,
}

struct Attached {
    /// Provider and cluster, as far as they are known.
    origin: Origin,
    /// The capabilities of its provider for nodes that are opted in.
    capabilities: CapabilitySet,
}

impl Borrowed {
    pub(super) fn has(&self, name: &NodeName) -> bool {
        self.nodes.contains_key(name)
    }

    /// Whether there is an attached cluster, whose node names are unknown.
    pub(super) fn is_attached(&self) -> bool {
        self.attached.is_some()
    }

    /// Whether the cluster has only borrowed nodes.
    fn is_whole_cluster(&self) -> bool {
        self.is_booted || self.is_attached()
    }
}

impl Planner<'_> {
    /// Adds the external nodes of a table.
    pub(super) fn borrow(&mut self, rows: &[ExternalRow], step: &Step) {
        let listed_in = self.listed_in(step);
        if let Err(error) = external_nodes(rows, &self.facts.settings, &listed_in) {
            self.problem(step, format!("malformed step: {error}"));
        }
        // Several rows may be endpoints of one node.
        let names: BTreeSet<&NodeName> = rows.iter().map(ExternalRow::name).collect();
        for name in names {
            let listed_in = listed_in.clone();
            self.add_borrowed(name.clone(), Origin::External { listed_in }, step);
        }
    }

    pub(super) fn add_borrowed(&mut self, name: NodeName, origin: Origin, step: &Step) {
        if self.knows(&name) {
            self.problem(step, SourcesError::DuplicateName(name).to_string());
        } else {
            self.borrowed.nodes.insert(name, origin);
        }
    }

    /// Attaches to the cluster with this name.
    pub(super) fn attach(&mut self, cluster: &str, step: &Step) {
        let providers: Vec<&str> = self.facts.attach.iter().map(|(name, _)| *name).collect();
        match attach_spec(cluster, &self.facts.settings, &providers) {
            Ok(attach) => {
                let name = format!("{}:{}", attach.provider, attach.cluster);
                self.attach_through(&attach.provider, name, step);
            }
            Err(error) => {
                self.uncertain = true;
                self.problem(step, error);
            }
        }
    }

    fn attach_through(&mut self, provider: &str, name: String, step: &Step) {
        if self.borrowed.is_attached() {
            return self.problem(step, TWO_CLUSTERS);
        }
        if !self.cluster.managed.is_empty() {
            return self.problem(step, MANAGED_AND_ATTACHED);
        }
        let mut providers = self.facts.attach.iter();
        let capabilities = providers.find(|(name, _)| *name == provider);
        let Some((_, capabilities)) = capabilities else {
            let known: Vec<&str> = self.facts.attach.iter().map(|(name, _)| *name).collect();
            let message = format!("unknown attach provider {provider:?}");
            let help = format!("known attach providers: {}", known.join(", "));
            return self.advise(step, message, help);
        };
        self.borrowed.attached = Some(Attached {
            origin: Origin::Attached { cluster: name },
            capabilities: *capabilities,
        });
    }

    /// Borrows the foreign nodes, as external nodes or through an attach provider.
    pub(super) fn borrow_foreign(&mut self, provider: Option<&str>, step: &Step) {
        let names = foreign_names(0, self.borrowed.foreign);
        let origin = match provider {
            Some(provider) => {
                let cluster = format!("{provider}:theirs");
                self.attach_through(provider, cluster.clone(), step);
                Origin::Attached { cluster }
            }
            None => Origin::External {
                listed_in: self.listed_in(step),
            },
        };
        names.for_each(|name| self.add_borrowed(name, origin.clone(), step));
    }

    /// Whether a foreign node has this name, in the scenario or not.
    pub(super) fn is_foreign(&self, node: &NodeRef) -> bool {
        let mut names = foreign_names(0, self.borrowed.foreign);
        matches!(node, NodeRef::Named(name) if names.any(|foreign| foreign == *name))
    }

    /// Checks that the cluster may have managed nodes.
    pub(super) fn begin(&mut self, step: &Step) {
        if self.borrowed.is_attached() {
            self.problem(step, MANAGED_AND_ATTACHED);
        } else if self.borrowed.is_booted {
            let message = "managed nodes cannot join a cluster of only borrowed nodes; start one before `the nodes are ready`";
            self.problem(step, message);
        }
    }

    /// Boots a cluster of only borrowed nodes.
    pub(super) fn boot_borrowed(&mut self, step: &Step) {
        if !self.cluster.managed.is_empty() {
            let message = "the cluster is already running; wait for its nodes with `all nodes are ready within 10 seconds`";
            self.problem(step, message);
        } else if self.borrowed.nodes.is_empty() && !self.borrowed.is_attached() {
            let message = SourcesError::NoExternalNodes.to_string();
            let help = "list them with `external nodes:`, attach with `the attached cluster \"..\"`, or start some with `a cluster of 3 nodes`";
            self.advise(step, message, help);
        }
        self.borrowed.is_booted = true;
    }

    pub(super) fn adopt(&mut self, name: NodeName, step: &Step) {
        self.borrowed.adopted.insert(name.clone());
        self.borrowed.named.push((name, step.clone()));
    }

    pub(super) fn opt_in(&mut self, name: NodeName, capability: Capability, step: &Step) {
        let set = self.borrowed.opt_ins.entry(name.clone()).or_default();
        *set = set.with(capability);
        self.borrowed.named.push((name, step.clone()));
    }

    /// Finds names that were adopted or opted in and that no node has.
    pub(super) fn check_opt_in_names(&mut self) {
        for (name, step) in std::mem::take(&mut self.borrowed.named) {
            if self.cluster.managed.is_empty() || self.dependency(&name).is_none() {
                self.mention(&NodeRef::Named(name), &step);
            }
        }
    }

    /// Whether a node that the scenario names is borrowed.
    pub(super) fn is_borrowed(&self, name: &NodeName) -> bool {
        let listed = self.borrowed.has(name);
        let found = self.borrowed.is_whole_cluster() && !self.cluster.managed.contains(name);
        (listed || found) && !self.borrowed.adopted.contains(name)
    }

    /// Why `operation` on a borrowed node would be refused.
    pub(super) fn refusal_of_borrowed(
        &self,
        operation: Operation,
        name: &NodeName,
    ) -> Option<Refusal> {
        let (node, needs) = (name.clone(), operation.capability());
        let origin = self.borrowed.nodes.get(name);
        let attached = self.borrowed.attached.as_ref();
        let opted_in = self.borrowed.opt_ins.get(name).copied();
        let is_external = matches!(origin, Some(Origin::External { .. }));
        if CapabilitySet::BORROWED.contains(needs) || self.is_leased_for(operation) && !is_external
        {
            return None;
        }
        if !opted_in.unwrap_or_default().contains(needs) {
            let origins = match (origin, attached) {
                (Some(origin), _) => origin.to_string(),
                (None, Some(attached)) => attached.origin.to_string(),
                (None, None) => "not managed".to_owned(),
            };
            return Some(Refusal::Borrowed {
                node,
                operation,
                origins,
                needs,
            });
        }
        let of_provider = attached
            .filter(|_| !is_external)
            .map(|attached| attached.capabilities);
        // Other capabilities of a provider are ignored.
        let capabilities = of_provider
            .unwrap_or_default()
            .intersection(CapabilitySet::OPT_IN)
            .intersection(self.capabilities_of_app()?);
        let has = capabilities.union(CapabilitySet::BORROWED);
        (!has.contains(needs)).then_some(Refusal::Incapable {
            node,
            operation,
            needs,
            has,
        })
    }

    /// Why `operation` is refused for the role `node`, if all nodes are borrowed.
    pub(super) fn refused_for_all(&self, operation: Operation, node: &NodeRef) -> Option<String> {
        let needs = operation.capability();
        let refused = self.borrowed.is_whole_cluster()
            && self.borrowed.opt_ins.is_empty()
            && !self.is_leased_for(operation)
            && !CapabilitySet::BORROWED.contains(needs);
        let remedy = match operation {
            Operation::DisturbNetwork => "no opt-in allows network faults on them".to_owned(),
            _ if needs == Capability::NetworkFault => "no opt-in allows that".to_owned(),
            _ => format!("it would need an opt-in for {needs} that names a node"),
        };
        refused.then(|| {
            format!(
                "refused to {operation} {node}: all nodes of the scenario are borrowed; {remedy}"
            )
        })
    }

    /// An operation on all managed nodes would pass without effect if there are none.
    pub(super) fn require_managed(&mut self, operation: Operation, step: &Step) {
        if self.borrowed.is_whole_cluster()
            && self.cluster.managed.is_empty()
            && !self.is_leased_for(operation)
        {
            let message = format!(
                "cannot {operation} the managed nodes: the scenario has only borrowed nodes"
            );
            self.refuse_operation(operation, message, step);
        }
    }
}
