//! Sample values of all template variables, for the first of three nodes.

use std::{
    collections::BTreeMap,
    net::{Ipv4Addr, SocketAddr},
    path::Path,
    sync::LazyLock,
};

use minijinja::{Value, value::Serde};
use regex::Regex;
use toml::Table;
use trellis_bootstrap::{NodePlan, NodePort, PortSpec};
use trellis_domain::KindName;
use trellis_requests::Variables;

use super::raw::RawFile;
use crate::file::{
    needed::{self, NeededNodes},
    tls,
    variables::{self, Traits},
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
    /// The fields that templates read in outputs, such as `key.address`.
    pub(super) fields: Vec<String>,
}

/// The other nodes that the templates of a file can refer to.
#[derive(Clone, Default)]
pub(super) struct Neighbours {
    pub(super) kinds: Vec<Outline>,
    pub(super) needs: BTreeMap<String, NeededOutline>,
}

/// What templates see of an entry of `needs`.
#[derive(Clone)]
pub(super) struct NeededOutline {
    pub(super) nodes: NeededNodes,
    /// That of each node.
    pub(super) outlines: Vec<Outline>,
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
    let needs = needs.map(|(name, needed)| {
        let node = |outline: &Outline| (outline.kind.clone(), peers(outline).remove(0));
        let nodes: Vec<_> = needed.outlines.iter().map(node).collect();
        (name.clone(), needed::variable(&nodes))
    });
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
        ("cfgsync", variables::sample_of_cfgsync()),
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

/// The fields of outputs of `init` that the templates in `text` read: `key.address` for `node.init.key.address`.
pub(super) fn output_fields(text: &str) -> Vec<String> {
    static FIELD: LazyLock<Regex> = LazyLock::new(|| {
        Regex::new(r"\.init\.(\w+(?:\.[A-Za-z_]\w*)+)[^{}\n]*[}%]\}")
            .expect("the expression is valid")
    });
    let mut fields = Vec::new();
    let mut from = 0;
    // One tag may read several.
    while let Some(field) = FIELD.captures_at(text, from).and_then(|found| found.get(1)) {
        fields.push(field.as_str().to_owned());
        from = field.end();
    }
    fields
}

impl Outline {
    /// Whether the output `name` is read as JSON. A secret one is not, because its parts would not be masked.
    pub(super) fn is_json(&self, name: &String) -> bool {
        !self.secrets.contains(name) && self.keys_below(name).next().is_some()
    }

    fn keys_below(&self, path: &str) -> impl Iterator<Item = &str> {
        let fields = self.fields.iter();
        fields.filter_map(move |field| {
            field
                .strip_prefix(path)?
                .strip_prefix('.')?
                .split('.')
                .next()
        })
    }

    /// A value that has all fields which templates read below `path`.
    fn output(&self, path: &str) -> Value {
        let field = |key: &str| (key.to_owned(), self.output(&format!("{path}.{key}")));
        let fields: Variables = self.keys_below(path).map(field).collect();
        if fields.is_empty() {
            "0".into()
        } else {
            fields.into()
        }
    }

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
        let sample = |name: &String| {
            if self.secrets.contains(name) {
                SECRET_OUTPUT.into()
            } else {
                self.output(name)
            }
        };
        Traits {
            kind: self.kind.clone(),
            outputs: outputs.map(|name| (name.clone(), sample(name))).collect(),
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
