//! The variables that templates can use, and suggestions for unknown ones.

use trellis_requests::ROOTS;
use trellis_settings::suggest;

use super::raw::RawFile;
use crate::file::{
    SETUP, tls,
    variables::{HIDABLE_MEMBERS, NODE_MEMBERS, PORT_MEMBERS},
};

/// Who can read the text that a template gives.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Scope {
    /// Only the node: a file, a variable or a request.
    Private,
    /// Every user of the machine.
    CommandLine,
}

/// The names that a file defines, such as `node.PORT` and `values.NAME`.
#[derive(Debug, Clone, Default)]
pub(super) struct Vocabulary {
    pub(super) ports: Vec<String>,
    values: Vec<String>,
    pub(super) secrets: Vec<String>,
    needs: Vec<String>,
    /// Those of `needs` that have several nodes.
    clusters: Vec<String>,
    kinds: Vec<String>,
    /// The names of the outputs of `init`.
    pub(super) outputs: Vec<String>,
    /// The names of the results of `setup`, in the templates that can use them.
    pub(super) results: Vec<String>,
    /// Whether there are certificates. While a file is checked, using them is what makes them.
    pub(super) has_tls: bool,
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

impl Vocabulary {
    pub(super) fn of(raw: &RawFile) -> Self {
        let needs = raw.needs.iter();
        let clusters = needs.filter(|(_, need)| need.kinds().is_ok_and(|it| it.len() > 1));
        Self {
            ports: raw.ports.keys().cloned().collect(),
            values: raw.all_values().map(|(name, _)| name.clone()).collect(),
            secrets: raw.secrets.keys().cloned().collect(),
            needs: raw.needs.keys().cloned().collect(),
            clusters: clusters.map(|(name, _)| name.clone()).collect(),
            kinds: raw.kinds.keys().cloned().collect(),
            outputs: raw.outputs().cloned().collect(),
            results: Vec::new(),
            has_tls: true,
            operands: &[],
        }
    }

    /// The error if `name`, such as `node.http.listen`, is not available in `scope`.
    pub(super) fn unknown(&self, name: &str, scope: Scope) -> Option<Unknown> {
        let mut parts = name.split('.');
        let root = parts.next().unwrap_or_default();
        if (root == "secrets" || name == "cfgsync.token") && scope == Scope::CommandLine {
            let message = "secrets are not allowed in a command line, which every user of the machine can read";
            return Some(Unknown {
                message: message.to_owned(),
                help: "write it into a file, env or a header".to_owned(),
            });
        }
        if let Some(variable) = name.strip_prefix("env.") {
            return Some(Unknown {
                message: format!("unknown variable `{name}`"),
                help: format!("write env('{variable}', 'default')"),
            });
        }
        if let Some(result) = parts.clone().next().filter(|_| root == SETUP) {
            return match &self.results[..] {
                [] => Some(Unknown {
                    message: format!("unknown variable `{name}`"),
                    help: "only requests after the start of the cluster can use the result of an entry of `setup` that has a `name`".to_owned(),
                }),
                known => nearest(name, result, known.iter().map(String::as_str)),
            };
        }
        if !ROOTS.contains(&root) {
            return nearest(name, root, ROOTS.iter().chain(self.operands).copied());
        }
        if self.is_tls(name) && !self.has_tls {
            return Some(Unknown {
                message: format!("`{name}` needs an application with TLS"),
                help: "give it a port such as \"8443/https\", or a table [tls]".to_owned(),
            });
        }
        let member = parts.next()?;
        let known = match root {
            "node" => return self.unknown_of_node(name, member, parts.next()),
            "values" => &self.values,
            "secrets" => &self.secrets,
            "needs" if self.clusters.iter().any(|it| it == member) => {
                let part = parts.next().filter(|it| !["nodes", "kinds"].contains(it))?;
                return Some(Unknown {
                    message: format!(
                        "`needs.{member}` has several nodes, so `{name}` could mean any of them"
                    ),
                    help: format!(
                        "list them with `needs.{member}.nodes`, or choose one with `needs.{member}.nodes[0].{part}`"
                    ),
                });
            }
            "needs" => &self.needs,
            "kinds" => &self.kinds,
            "app" => return nearest(name, member, ["dir"].into_iter()),
            "cfgsync" => return nearest(name, member, ["url", "token"].into_iter()),
            "tls" => return nearest(name, member, tls::MEMBERS.into_iter()),
            _ => return None,
        };
        nearest(name, member, known.iter().map(String::as_str))
    }

    /// Whether `name` is the path of a certificate or a key.
    pub(super) fn is_tls(&self, name: &str) -> bool {
        name.starts_with("tls.")
            || name.starts_with("node.tls.") && self.ports.iter().all(|port| port != "tls")
    }

    fn unknown_of_node(
        &self,
        name: &str,
        member: &str,
        of_member: Option<&str>,
    ) -> Option<Unknown> {
        let ports = self.ports.iter().map(String::as_str);
        match member {
            _ if ports.clone().any(|port| port == member) => {
                nearest(name, of_member?, PORT_MEMBERS.into_iter())
            }
            "init" => nearest(name, of_member?, self.outputs.iter().map(String::as_str)),
            "tls" => nearest(name, of_member?, tls::MEMBERS.into_iter()),
            _ => nearest(
                name,
                member,
                ports.chain(NODE_MEMBERS).chain(HIDABLE_MEMBERS),
            ),
        }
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
