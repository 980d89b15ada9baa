//! The names that templates can use, and what is nearest to an unknown one.

use trellis_settings::suggest;

use super::raw::RawFile;
use crate::template::{OF_NODE, OF_PORT};

/// Where a template stands; not every name is known everywhere.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Place {
    /// Files and variables of a node.
    Node,
    /// Its arguments, which every user of the machine can read.
    Arguments,
    /// A request to a running node.
    Request,
    /// A command that is run against a node.
    Command,
    /// The same in a step of a feature.
    Step,
}

/// The names that a file defines, such as `node.PORT` and `values.NAME`.
#[derive(Debug, Clone, Default)]
pub(super) struct Vocabulary {
    pub(super) ports: Vec<String>,
    values: Vec<String>,
    pub(super) secrets: Vec<String>,
    needs: Vec<String>,
}

/// An unknown name.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Unknown {
    pub(super) message: String,
    /// The known names.
    pub(super) help: String,
}

impl Place {
    fn roots(self) -> &'static [&'static str] {
        match self {
            Self::Node | Self::Arguments => {
                &["node", "nodes", "cluster", "values", "secrets", "needs"]
            }
            Self::Request | Self::Command => &["node", "values", "secrets"],
            Self::Step => &["node", "nodes", "values", "secrets"],
        }
    }

    /// Whether all users of the machine can read it.
    fn is_open(self) -> bool {
        matches!(self, Self::Arguments | Self::Command | Self::Step)
    }

    /// The members of a node and of a port. Only the node itself gets its listen addresses.
    fn of_node_and_port(self) -> (&'static [&'static str], &'static [&'static str]) {
        match self {
            Self::Node | Self::Arguments => (&OF_NODE, &OF_PORT),
            Self::Request | Self::Command | Self::Step => (&OF_NODE[..1], &OF_PORT[2..]),
        }
    }
}

impl Vocabulary {
    pub(super) fn of(raw: &RawFile) -> Self {
        let of_nodes = raw.nodes.values().flat_map(|node| node.values.keys());
        Self {
            ports: raw.ports.keys().cloned().collect(),
            values: raw.values.keys().chain(of_nodes).cloned().collect(),
            secrets: raw.secrets.keys().cloned().collect(),
            needs: raw.needs.keys().cloned().collect(),
        }
    }

    /// Why `name`, such as `node.http.listen`, cannot stand in this place.
    pub(super) fn unknown(&self, name: &str, place: Place) -> Option<Unknown> {
        let mut parts = name.split('.');
        let root = parts.next().unwrap_or_default();
        if root == "secrets" && place.is_open() {
            let message =
                "secrets cannot stand in a command line, which every user of the machine can read";
            return Some(Unknown {
                message: message.to_owned(),
                help: "write it into a file, env or a header".to_owned(),
            });
        }
        if !place.roots().contains(&root) {
            return nearest(name, root, place.roots().iter().copied());
        }
        let member = parts.next()?;
        let known = match root {
            "node" => return self.unknown_of_node(name, member, parts.next(), place),
            "values" => &self.values,
            "secrets" => &self.secrets,
            "needs" => &self.needs,
            _ => return None,
        };
        nearest(name, member, known.iter().map(String::as_str))
    }

    fn unknown_of_node(
        &self,
        name: &str,
        member: &str,
        of_member: Option<&str>,
        place: Place,
    ) -> Option<Unknown> {
        let (of_node, of_port) = place.of_node_and_port();
        if self.ports.iter().any(|port| port == member) {
            return nearest(name, of_member?, of_port.iter().copied());
        }
        let ports = self.ports.iter().map(String::as_str);
        nearest(name, member, ports.chain(of_node.iter().copied()))
    }
}

/// The error for `wrong`, a part of `name`, unless it is `known`.
fn nearest<'a>(
    name: &str,
    wrong: &str,
    known: impl Iterator<Item = &'a str> + Clone,
) -> Option<Unknown> {
    let is_known = known.clone().any(|known| known == wrong);
    (!is_known).then(|| Unknown {
        message: format!("there is no `{name}` here"),
        help: suggest(wrong, known),
    })
}
