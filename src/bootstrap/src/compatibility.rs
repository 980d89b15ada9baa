//! Checks whether nodes are on the same network, from the identities that they report. Unknown fields are compatible; the scenario decides whether they are allowed.

use std::fmt;

use trellis_domain::{NetworkIdentity, NetworkMismatch, NodeHandle, NodeName, NodeState};

/// Two incompatible nodes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Incompatibility {
    /// One node.
    pub left: NodeName,
    /// The other.
    pub right: NodeName,
    /// The field and both values, left first.
    pub mismatch: NetworkMismatch,
}

impl fmt::Display for Incompatibility {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let NetworkMismatch { field, left, right } = &self.mismatch;
        write!(
            f,
            "{field} is {left:?} on {} and {right:?} on {}",
            self.left, self.right
        )
    }
}

/// A field that only some nodes report.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct UnknownField {
    /// Its name in [`trellis_domain::NetworkIdentity`].
    pub field: &'static str,
    /// The nodes that do not report it.
    pub nodes: Vec<NodeName>,
    /// A node that reports it.
    pub reported_by: NodeName,
    /// The value on that node.
    pub value: String,
}

impl fmt::Display for UnknownField {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { field, value, .. } = self;
        let nodes = readable::joined(&self.nodes, ", ");
        let other = &self.reported_by;
        write!(f, "{field} is unknown on {nodes} and {value:?} on {other}")
    }
}

/// All incompatible fields; each node is compared with the first node that reports the field.
pub(crate) fn incompatibilities(nodes: &[NodeHandle]) -> Vec<Incompatibility> {
    let mut found = Vec::new();
    for (position, right) in nodes.iter().enumerate() {
        for (index, (field, value)) in right.network.fields().into_iter().enumerate() {
            let Some(value) = value else { continue };
            let first = first_to_report(&nodes[..position], index);
            if let Some((left, reported)) = first.filter(|(_, reported)| *reported != value) {
                found.push(Incompatibility {
                    left: left.name().clone(),
                    right: right.name().clone(),
                    mismatch: NetworkMismatch {
                        field,
                        left: reported.to_owned(),
                        right: value.to_owned(),
                    },
                });
            }
        }
    }
    found
}

/// The fields that some running nodes report and others do not.
pub(crate) fn unknown_fields(nodes: &[NodeHandle]) -> Vec<UnknownField> {
    let mut running = nodes.to_vec();
    running.retain(|node| node.state == NodeState::Running);
    let nothing = NetworkIdentity::default();
    let fields = nothing.fields().into_iter().enumerate();
    let unknown = fields.filter_map(|(index, (field, _))| {
        let (reported_by, value) = first_to_report(&running, index)?;
        let silent = running
            .iter()
            .filter(|node| node.network.fields()[index].1.is_none());
        let nodes: Vec<NodeName> = silent.map(|node| node.name().clone()).collect();
        (!nodes.is_empty()).then(|| UnknownField {
            field,
            nodes,
            reported_by: reported_by.name().clone(),
            value: value.to_owned(),
        })
    });
    unknown.collect()
}

fn first_to_report(nodes: &[NodeHandle], field: usize) -> Option<(&NodeHandle, &str)> {
    nodes
        .iter()
        .find_map(|node| Some((node, node.network.fields()[field].1?)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use trellis_domain::{Endpoint, NodeInventory, NodeSighting, Origin};

    /// Nodes with a network and a kind of authentication.
    fn nodes(reported: &[(&str, Option<&str>, Option<&str>)]) -> Vec<NodeHandle> {
        let reported = reported.iter().map(|(name, network, auth)| {
            let identity = NetworkIdentity {
                network: network.map(str::to_owned),
                auth: auth.map(str::to_owned),
                ..NetworkIdentity::default()
            };
            (*name, identity)
        });
        nodes_with(reported)
    }

    fn nodes_with<'a>(
        reported: impl IntoIterator<Item = (&'a str, NetworkIdentity)>,
    ) -> Vec<NodeHandle> {
        let sightings = reported
            .into_iter()
            .zip(1..)
            .map(|((name, identity), port)| {
                let origin = Origin::External {
                    listed_in: "a.feature:2".into(),
                };
                let mut sighting = NodeSighting::new(name.parse().unwrap(), origin);
                let url = format!("http://10.0.0.1:{port}");
                sighting
                    .endpoints
                    .insert(Endpoint::new("http".parse().unwrap(), &url).unwrap());
                sighting.network = identity;
                sighting
            });
        let mut inventory = NodeInventory::default();
        inventory.merge(sightings).unwrap();
        inventory.nodes().cloned().collect()
    }

    fn describe<T: fmt::Display>(found: &[T]) -> Vec<String> {
        found.iter().map(ToString::to_string).collect()
    }

    #[test]
    fn an_incompatibility_names_both_values_and_nodes() {
        let nodes = nodes(&[
            ("A", None, Some("basic")),
            ("B", Some("x"), None),
            ("C", Some("y"), Some("bearer")),
        ]);
        assert_eq!(
            describe(&incompatibilities(&nodes)),
            [
                r#"network is "x" on B and "y" on C"#,
                r#"auth is "basic" on A and "bearer" on C"#
            ]
        );
    }

    #[test]
    fn every_field_is_compared() {
        type Field = fn(&mut NetworkIdentity) -> &mut Option<String>;
        let fields: [(&str, Field); 5] = [
            ("network", |reported| &mut reported.network),
            ("genesis", |reported| &mut reported.genesis),
            ("protocol", |reported| &mut reported.protocol),
            ("api", |reported| &mut reported.api),
            ("auth", |reported| &mut reported.auth),
        ];
        let nothing = NetworkIdentity::default();
        let known = nothing.fields().map(|(name, _)| name);
        assert_eq!(fields.map(|(name, _)| name), known);
        for (name, field) in fields {
            let with_value = |value: &str| {
                let mut identity = NetworkIdentity::default();
                *field(&mut identity) = Some(value.to_owned());
                identity
            };
            let alike = nodes_with([("A", with_value("one")), ("B", with_value("one"))]);
            assert_eq!(incompatibilities(&alike), [], "{name}");
            let apart = nodes_with([("A", with_value("one")), ("B", with_value("another"))]);
            assert_eq!(
                describe(&incompatibilities(&apart)),
                [format!(r#"{name} is "one" on A and "another" on B"#)]
            );
        }
    }

    #[test]
    fn an_unknown_value_is_compatible_and_shown() {
        let nodes = nodes(&[("A", None, None), ("B", Some("y"), None), ("C", None, None)]);
        assert_eq!(incompatibilities(&nodes), []);
        assert_eq!(
            describe(&unknown_fields(&nodes)),
            [r#"network is unknown on A, C and "y" on B"#]
        );
    }

    #[test]
    fn a_field_that_no_node_reports_is_not_shown() {
        assert_eq!(
            unknown_fields(&nodes(&[("A", None, None), ("B", None, None)])),
            []
        );
        assert_eq!(unknown_fields(&[]), []);
    }
}
