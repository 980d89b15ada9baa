//! Sample values of all template variables, for the first of three nodes.

use std::{
    collections::BTreeMap,
    net::{Ipv4Addr, SocketAddr},
};

use minijinja::{Value, value::Serde};
use toml::Table;
use trellis_bootstrap::{NodePlan, NodePort, PortSpec};

use super::raw::RawFile;
use crate::template::{self, Variables};

/// The variables of an application with these `ports`. `needed` has the ports of its dependencies.
pub(super) fn variables(
    raw: &RawFile,
    ports: &[PortSpec],
    needed: &BTreeMap<String, Vec<PortSpec>>,
) -> Variables {
    let nodes: Vec<NodePlan> = (1..=3).map(|index| node(index, ports)).collect();
    let peers = nodes.iter().map(|node| template::of_peer(&node.as_peer()));
    let mut values = raw.values.clone();
    values.extend(raw.nodes.values().flat_map(|node| node.values.clone()));
    let secrets = raw.secrets.keys();
    let secrets: Variables = secrets
        .map(|name| (name.clone(), Value::from("secret")))
        .collect();
    let needs = needed.iter();
    let needs: Variables = needs
        .map(|(name, ports)| (name.clone(), template::of_peer(&node(1, ports).as_peer())))
        .collect();
    let variables = [
        ("node", template::of_plan(&nodes[0])),
        ("nodes", Value::from(peers.collect::<Vec<_>>())),
        ("cluster", Value::from("cluster")),
        ("values", Value::from(table(&values))),
        ("secrets", Value::from(secrets)),
        ("needs", Value::from(needs)),
    ];
    variables
        .map(|(name, value)| (name.to_owned(), value))
        .into()
}

/// The values of a TOML table, for templates.
pub(super) fn table(table: &Table) -> Variables {
    let values = table.iter();
    values
        .map(|(name, value)| (name.clone(), Value::from(Serde(value))))
        .collect()
}

fn node(index: u16, ports: &[PortSpec]) -> NodePlan {
    let numbers = index * 1000 + 1..;
    let ports = ports.iter().zip(numbers).map(|(port, number)| {
        let listen = SocketAddr::from((Ipv4Addr::LOCALHOST, number));
        (port.endpoint.clone(), NodePort::at(listen, port.scheme))
    });
    NodePlan {
        name: format!("NODE_{index}").parse().expect("it is a node name"),
        index: index.into(),
        network: "cluster".to_owned(),
        founding: true,
        ports: ports.collect(),
        config_dir: "/files".into(),
        data_dir: "/data".into(),
    }
}
