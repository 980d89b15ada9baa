//! Sample values of all template variables, for the first of three nodes.

use std::{
    collections::BTreeMap,
    net::{Ipv4Addr, SocketAddr},
    path::Path,
};

use minijinja::{Value, value::Serde};
use toml::Table;
use trellis_bootstrap::{NodePlan, NodePort, PortSpec};
use trellis_domain::KindName;

use super::raw::RawFile;
use crate::{
    data::template::Variables,
    file::{
        tls,
        variables::{self, Traits},
    },
};

/// The folders of a sample node.
pub(super) const CONFIG: &str = "/sample/files";
pub(super) const DATA: &str = "/sample/data";

/// The sample of a secret output, by which its use is found.
pub(super) const SECRET_OUTPUT: &str = "7305718249610357";

/// What templates see of the nodes of one kind.
#[derive(Clone, Default)]
pub(super) struct Outline {
    pub(super) kind: Option<KindName>,
    pub(super) ports: Vec<PortSpec>,
    /// The names of the outputs of `init`.
    pub(super) outputs: Vec<String>,
    /// Those that are secret.
    pub(super) secrets: Vec<String>,
}

/// The other nodes that the templates of a file can refer to.
#[derive(Clone, Default)]
pub(super) struct Neighbours {
    pub(super) kinds: Vec<Outline>,
    pub(super) needs: BTreeMap<String, Outline>,
}

/// The variables of a node like `own`. With `has_outputs`, the `init` of other nodes has run.
pub(super) fn variables(
    raw: &RawFile,
    own: &Outline,
    others: &Neighbours,
    has_outputs: bool,
) -> Variables {
    let peers = |outline: &Outline| -> Vec<Value> {
        let peer = |index| outline.node(index).as_peer();
        let peers =
            (1..=3).map(|index| variables::of_peer(&peer(index), &outline.traits(has_outputs)));
        peers.collect()
    };
    let of_nodes = raw.nodes.values().flat_map(|node| node.values.clone());
    let values: Table = of_nodes.chain(raw.values.clone()).collect();
    let secrets = raw.secrets.keys();
    let secrets = secrets.map(|name| (name.clone(), Value::from("secret")));
    let needs = others.needs.iter();
    let needs = needs.map(|(name, outline)| (name.clone(), peers(outline).remove(0)));
    let kinds = others.kinds.iter();
    let kinds = kinds.filter_map(|it| Some((it.kind.as_ref()?.to_string(), peers(it).into())));
    let variables = [
        ("node", variables::of_plan(&own.node(1), &own.traits(true))),
        ("nodes", Value::from(peers(own))),
        ("kinds", variables::table(kinds)),
        ("cluster", Value::from("cluster")),
        ("values", Value::from(table(&values))),
        ("secrets", variables::table(secrets)),
        ("needs", variables::table(needs)),
        ("tls", tls::paths(Path::new("/sample/tls"))),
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

impl Outline {
    /// `member` in the requests of `[membership]`.
    pub(super) fn member(&self, has_started: bool) -> Value {
        let traits = Traits {
            id: has_started.then(|| "2".to_owned()),
            ..self.traits(true)
        };
        variables::of_plan(&self.node(2), &traits)
    }

    fn traits(&self, has_outputs: bool) -> Traits {
        let outputs = self.outputs.iter().filter(|_| has_outputs);
        let sample = |name| {
            if self.secrets.contains(name) {
                SECRET_OUTPUT
            } else {
                "0"
            }
        };
        Traits {
            kind: self.kind.clone(),
            outputs: outputs
                .map(|name| (name.clone(), sample(name).into()))
                .collect(),
            ..Traits::default()
        }
    }

    fn node(&self, index: u16) -> NodePlan {
        let numbers = index * 1000 + 1..;
        let ports = self.ports.iter().zip(numbers).map(|(port, number)| {
            let listen = SocketAddr::from((Ipv4Addr::LOCALHOST, number));
            (port.endpoint.clone(), NodePort::at(listen, port.scheme))
        });
        NodePlan {
            name: format!("NODE_{index}").parse().expect("it is a node name"),
            index: index.into(),
            network: "cluster".to_owned(),
            founding: true,
            ports: ports.collect(),
            config_dir: CONFIG.into(),
            data_dir: DATA.into(),
        }
    }
}
