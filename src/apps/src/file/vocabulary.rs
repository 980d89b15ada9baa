//! The variables that templates can use, and suggestions for unknown ones.

use trellis_settings::suggest;

use super::raw::RawFile;
use crate::template::{NODE_MEMBERS, PORT_MEMBERS};

/// The kind of text that contains a template, which determines the available variables.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Scope {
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
    /// The variables of the `[client]` request that is being checked.
    pub(super) operands: &'static [&'static str],
}

/// An unknown name.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Unknown {
    pub(super) message: String,
    /// The known names.
    pub(super) help: String,
}

impl Scope {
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
    fn is_command_line(self) -> bool {
        matches!(self, Self::Arguments | Self::Command | Self::Step)
    }

    /// The members of a node and of a port. Only the node itself gets its listen addresses.
    fn members(self) -> (&'static [&'static str], &'static [&'static str]) {
        match self {
            Self::Node | Self::Arguments => (&NODE_MEMBERS, &PORT_MEMBERS),
            Self::Request | Self::Command | Self::Step => (&NODE_MEMBERS[..1], &PORT_MEMBERS[2..]),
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
            operands: &[],
        }
    }

    /// The error if `name`, such as `node.http.listen`, is not available in `scope`.
    pub(super) fn unknown(&self, name: &str, scope: Scope) -> Option<Unknown> {
        let mut parts = name.split('.');
        let root = parts.next().unwrap_or_default();
        if root == "secrets" && scope.is_command_line() {
            let message = "secrets are not allowed in a command line, which every user of the machine can read";
            return Some(Unknown {
                message: message.to_owned(),
                help: "write it into a file, env or a header".to_owned(),
            });
        }
        if !scope.roots().contains(&root) {
            return nearest(
                name,
                root,
                scope.roots().iter().chain(self.operands).copied(),
            );
        }
        let member = parts.next()?;
        let known = match root {
            "node" => return self.unknown_of_node(name, member, parts.next(), scope),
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
        scope: Scope,
    ) -> Option<Unknown> {
        let (of_node, of_port) = scope.members();
        if self.ports.iter().any(|port| port == member) {
            return nearest(name, of_member?, of_port.iter().copied());
        }
        let ports = self.ports.iter().map(String::as_str);
        nearest(name, member, ports.chain(of_node.iter().copied()))
    }
}

/// The error for `invalid`, a part of `name`, unless it is `known`.
fn nearest<'a>(
    name: &str,
    invalid: &str,
    known: impl Iterator<Item = &'a str> + Clone,
) -> Option<Unknown> {
    let is_known = known.clone().any(|known| known == invalid);
    (!is_known).then(|| Unknown {
        message: format!("unknown variable `{name}`"),
        help: suggest(invalid, known),
    })
}
