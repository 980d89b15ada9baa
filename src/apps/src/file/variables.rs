//! Nodes as templates see them. Files, arguments, requests and commands all have the same names.

use std::path::Path;

use minijinja::Value;
use trellis_bootstrap::{Address, NodePlan, PeerPlan, shared_folder};
use trellis_domain::{Endpoint, HostPort, KindName, NodeHandle};
use trellis_requests::Variables;

use crate::file::tls;

/// The members of a port.
pub(crate) const PORT_MEMBERS: [&str; 7] = [
    "listen",
    "listen_ip",
    "address",
    "url",
    "host",
    "port",
    "peer_address",
];
/// The members of a node that no port can be called.
pub(crate) const NODE_MEMBERS: [&str; 4] = ["name", "index", "data", "files"];
/// Its members that a port of the same name hides.
pub(crate) const HIDABLE_MEMBERS: [&str; 6] =
    ["kind", "init", "tls", "joins", "first_start", "shared"];

/// What the application knows of a node.
#[derive(Debug, Clone, Default)]
pub(crate) struct Traits {
    pub(crate) kind: Option<KindName>,
    /// The named outputs of its `init` commands.
    pub(crate) outputs: Variables,
    /// Whether its next or current start is a later one.
    pub(crate) has_started: bool,
    /// Its id among the members, as of its last start.
    pub(crate) id: Option<String>,
    /// Its folders and its index, if another process has placed it.
    pub(crate) placement: Variables,
}

pub(crate) fn table(entries: impl IntoIterator<Item = (impl Into<String>, Value)>) -> Value {
    let entries = entries.into_iter().map(|(key, value)| (key.into(), value));
    Value::from(entries.collect::<Variables>())
}

/// `node` in the files and the command of a node.
pub(crate) fn of_plan(node: &NodePlan, traits: &Traits) -> Value {
    let mut members = members(node.name.as_str(), traits);
    members.extend(placement(node, traits));
    for (name, port) in &node.ports {
        let mut port = of_address(&port.address, port.address.to_string());
        port.extend(listening(node, name.as_str()));
        members.insert(name.to_string(), port.into());
    }
    members.into()
}

/// An entry of `nodes` there.
pub(crate) fn of_peer(node: &PeerPlan, traits: &Traits) -> Value {
    let mut members = members(node.name.as_str(), traits);
    members.extend(node.index.map(|index| ("index".to_owned(), index.into())));
    for (name, address) in &node.addresses {
        let port = of_address(address, address.to_string());
        members.insert(name.to_string(), port.into());
    }
    members.into()
}

/// A started node, with the `address` of each endpoint. Only a managed one has a `plan`.
pub(crate) fn of_running(
    node: &NodeHandle,
    plan: Option<&NodePlan>,
    traits: &Traits,
    address: fn(&Endpoint) -> &HostPort,
) -> Value {
    let mut members = members(node.name().as_str(), traits);
    members.extend(plan.into_iter().flat_map(|it| placement(it, traits)));
    for endpoint in &node.endpoints {
        let (name, used) = (endpoint.name().as_str(), address(endpoint));
        let used = Address {
            host: used.host().to_owned(),
            port: used.port(),
            scheme: endpoint.url().expose().scheme().to_owned().into(),
        };
        let mut port = of_address(&used, endpoint.peer_address().to_string());
        port.extend(plan.into_iter().flat_map(|plan| listening(plan, name)));
        members.insert(name.to_owned(), port.into());
    }
    members.into()
}

/// `nodes`, and `kinds` with the nodes of each of the `declared` kinds.
pub(crate) fn of_cluster<'a>(
    nodes: &[(Option<KindName>, Value)],
    declared: impl Iterator<Item = &'a KindName>,
) -> Variables {
    let list = |wanted: Option<&KindName>| {
        let nodes = nodes.iter();
        let nodes = nodes.filter(|(kind, _)| wanted.is_none() || kind.as_ref() == wanted);
        Value::from(nodes.map(|(_, node)| node.clone()).collect::<Vec<_>>())
    };
    let kinds = declared.map(|kind| (kind.to_string(), list(Some(kind))));
    Variables::from([
        ("nodes".to_owned(), list(None)),
        ("kinds".to_owned(), table(kinds)),
    ])
}

/// `cfgsync`, for a node with this `token`.
pub(crate) fn of_cfgsync(url: &str, token: &str) -> Value {
    table([("url", url.into()), ("token", token.into())])
}

/// The same without a cluster.
pub(crate) fn sample_of_cfgsync() -> Value {
    of_cfgsync("http://127.0.0.1:4400", "token")
}

/// `app`, for a file in `folder`.
pub(crate) fn of_app(folder: &Path) -> Value {
    table([("dir", folder.display().to_string().into())])
}

fn members(name: &str, traits: &Traits) -> Variables {
    let kind = traits.kind.as_ref().map_or("", KindName::as_str);
    let mut members = named([
        ("name", name.into()),
        ("kind", kind.into()),
        ("init", traits.outputs.clone().into()),
    ]);
    members.extend(traits.placement.clone());
    members.extend(traits.id.clone().map(|id| ("id".to_owned(), id.into())));
    members
}

pub(crate) fn placement(node: &NodePlan, traits: &Traits) -> Variables {
    named([
        ("joins", (!node.founding).into()),
        ("first_start", (!traits.has_started).into()),
        ("index", node.index.into()),
        ("data", node.data_dir.display().to_string().into()),
        (
            "shared",
            shared_folder(&node.data_dir).display().to_string().into(),
        ),
        ("files", node.config_dir.display().to_string().into()),
        ("tls", tls::paths(&node.config_dir.join(tls::FOLDER))),
    ])
}

fn listening(node: &NodePlan, port: &str) -> Variables {
    let members = node.port(port).map(|port| {
        named([
            ("listen", port.listen.to_string().into()),
            ("listen_ip", port.listen.ip().to_string().into()),
        ])
    });
    members.unwrap_or_default()
}

fn of_address(address: &Address, for_peers: String) -> Variables {
    let scheme = if address.scheme == "https" {
        "https"
    } else {
        "http"
    };
    named([
        ("address", address.to_string().into()),
        ("url", format!("{scheme}://{address}").into()),
        ("host", address.host.clone().into()),
        ("port", address.port.into()),
        ("peer_address", for_peers.into()),
    ])
}

fn named<const N: usize>(entries: [(&str, Value); N]) -> Variables {
    entries.map(|(name, value)| (name.to_owned(), value)).into()
}
