//! The file of `trellis up`: nodes to start or a cluster to attach to, external nodes, and when the cluster is ready.

use std::{
    collections::BTreeMap,
    fmt,
    num::NonZeroUsize,
    path::{Path, PathBuf},
    time::Duration,
};

use serde::{
    Deserialize, Deserializer,
    de::{Error, MapAccess, Unexpected, Visitor, value::MapAccessDeserializer},
};
use trellis_domain::{
    AppName, ClusterName, KindCounts, ManagedNode, NodeKinds, NodeName, ReadinessPolicy,
    ScenarioSources, ScenarioSpec, SourcesError,
};
use trellis_settings::{
    ClusterSettings, CredentialError, FileVersion, Limit, LimitError, NodeSettings, Scalars,
    TomlError, deserialize_duration, parse_versioned_toml, process_variable, read_text,
};

/// The content of a cluster file.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct UpSpec {
    /// The file.
    #[serde(skip)]
    pub file: PathBuf,
    /// The application; the command has a default.
    pub app: Option<AppName>,
    /// The backend for the nodes to start; the command has a default.
    pub on: Option<String>,
    name: Option<ClusterName>,
    nodes: Nodes,
    /// The kinds of its nodes.
    pub kinds: Option<KindCounts>,
    attach: Option<ClusterSettings>,
    external: BTreeMap<NodeName, NodeSettings>,
    /// The addresses of peers outside the cluster, in the form of the application, or as `env(NAME)`.
    pub initial_peers: Vec<String>,
    readiness: Option<Readiness>,
    /// The time for its nodes to get ready; the application has a default.
    #[serde(deserialize_with = "deserialize_duration")]
    pub ready_within: Option<Duration>,
    #[serde(rename = "version")]
    _version: Option<FileVersion>,
}

/// `"all"`, `{ quorum = 2 }`, or `{ managed = 2, total = 3 }`.
#[derive(Debug, Clone, Copy, Deserialize)]
#[serde(
    untagged,
    deny_unknown_fields,
    expecting = "expected \"all\", { quorum = 2 } or { managed = 2, total = 3 }"
)]
enum Readiness {
    All(All),
    Quorum {
        quorum: NonZeroUsize,
    },
    SourceAware {
        managed: NonZeroUsize,
        total: NonZeroUsize,
    },
}

#[derive(Debug, Clone, Copy, Deserialize)]
#[serde(rename_all = "snake_case")]
enum All {
    All,
}

impl From<Readiness> for ReadinessPolicy {
    fn from(readiness: Readiness) -> Self {
        match readiness {
            Readiness::All(All::All) => Self::AllReady,
            Readiness::Quorum { quorum } => Self::Quorum(quorum.get()),
            Readiness::SourceAware { managed, total } => Self::SourceAware {
                managed: managed.get(),
                total: total.get(),
            },
        }
    }
}

/// The nodes to start: a number, or a table for each.
#[derive(Debug, Clone)]
enum Nodes {
    /// `NODE_1` and so on.
    Numbered(usize),
    Listed(Vec<ManagedNode>),
}

impl Default for Nodes {
    fn default() -> Self {
        Self::Numbered(0)
    }
}

impl Nodes {
    fn managed(&self) -> Result<Vec<ManagedNode>, LimitError> {
        match self {
            Self::Numbered(count) => {
                let numbers = 1..=Limit::NODES.check(*count)?;
                let names = numbers.map(|number| format!("NODE_{number}").parse());
                let nodes = names.map(|name| ManagedNode::new(name.expect("it is a node name")));
                Ok(nodes.collect())
            }
            Self::Listed(nodes) => Limit::NODES.check(nodes.len()).map(|_| nodes.clone()),
        }
    }
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct NodeTable {
    connected_to: Option<Vec<NodeName>>,
    #[serde(default)]
    overrides: Scalars,
}

impl<'de> Deserialize<'de> for Nodes {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct NodesVisitor;

        impl<'de> Visitor<'de> for NodesVisitor {
            type Value = Nodes;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("a number of nodes, or a table for each node")
            }

            fn visit_i64<E: Error>(self, count: i64) -> Result<Nodes, E> {
                if count < 1 {
                    return Err(E::invalid_value(Unexpected::Signed(count), &self));
                }
                let count = usize::try_from(count).map_err(E::custom)?;
                Ok(Nodes::Numbered(count))
            }

            fn visit_map<A: MapAccess<'de>>(self, map: A) -> Result<Nodes, A::Error> {
                let tables = MapAccessDeserializer::new(map);
                let tables = BTreeMap::<NodeName, NodeTable>::deserialize(tables)?;
                let nodes = tables.into_iter().map(|(name, table)| ManagedNode {
                    name,
                    connected_to: table.connected_to,
                    overrides: table.overrides.0,
                });
                Ok(Nodes::Listed(nodes.collect()))
            }
        }

        deserializer.deserialize_any(NodesVisitor)
    }
}

/// Why the file of `trellis up` cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum SpecError {
    /// It cannot be read, or is invalid.
    #[error(transparent)]
    Toml(#[from] TomlError),
    /// The file has no name for the cluster, and its own name is not valid for one.
    #[error("{} has no name for the cluster; add name = \"demo\", or pass --name demo", file.display())]
    NoName {
        /// The file.
        file: PathBuf,
    },
    /// Nodes to start and a cluster to attach to.
    #[error("{} has both nodes and [attach]; remove one of them", file.display())]
    TwoSources {
        /// The file.
        file: PathBuf,
    },
    /// A credential cannot be read.
    #[error("cannot read the credential for {of}")]
    Credential {
        /// The node, or the attached cluster.
        of: String,
        /// The cause.
        source: CredentialError,
    },
    /// Inconsistent nodes.
    #[error("{} does not describe a cluster", file.display())]
    Sources {
        /// The file.
        file: PathBuf,
        /// The cause.
        source: SourcesError,
    },
    /// Kinds for another number of nodes.
    #[error("the kinds are for {kinds} nodes, but there are {nodes}")]
    Kinds {
        /// The sum of the numbers in `kinds`.
        kinds: usize,
        /// The number of nodes.
        nodes: usize,
    },
    /// Too many nodes.
    #[error(transparent)]
    Limit(#[from] LimitError),
    /// No node at all.
    #[error("{} has no nodes; add `nodes = 3`, or a table [attach] or [external.NAME]", file.display())]
    NoNodes {
        /// The file.
        file: PathBuf,
    },
}

impl UpSpec {
    /// Whether it attaches to a running cluster.
    pub fn attaches(&self) -> bool {
        self.attach.is_some()
    }

    /// Reads the file.
    ///
    /// # Errors
    /// The first error in the file.
    pub fn load(file: &Path) -> Result<Self, SpecError> {
        Ok(Self {
            file: file.to_owned(),
            ..parse_versioned_toml(file, &read_text(file)?)?
        })
    }

    /// A cluster of `count` nodes, with the name of `file`.
    pub fn of_nodes(file: &Path, count: usize) -> Self {
        Self {
            file: file.to_owned(),
            nodes: Nodes::Numbered(count),
            ..Self::default()
        }
    }

    /// The kinds of the nodes to start, in the order of their names.
    ///
    /// # Errors
    /// Kinds for another number of nodes.
    pub fn kinds(&self) -> Result<NodeKinds, SpecError> {
        let nodes = self.managed()?;
        match &self.kinds {
            None => Ok(NodeKinds::new()),
            Some(kinds) if kinds.nodes() == nodes.len() => {
                Ok(kinds.assign(nodes.into_iter().map(|node| node.name)))
            }
            Some(kinds) => Err(SpecError::Kinds {
                kinds: kinds.nodes(),
                nodes: nodes.len(),
            }),
        }
    }

    fn managed(&self) -> Result<Vec<ManagedNode>, LimitError> {
        match (&self.nodes, &self.kinds) {
            (Nodes::Numbered(0), Some(kinds)) => Nodes::Numbered(kinds.nodes()).managed(),
            (nodes, _) => nodes.managed(),
        }
    }

    /// The name of the cluster; by default that of the file.
    ///
    /// # Errors
    /// [`SpecError::NoName`]
    pub fn name(&self) -> Result<ClusterName, SpecError> {
        let of_file = || self.file.file_stem()?.to_str()?.parse().ok();
        let name = self.name.clone().or_else(of_file);
        name.ok_or_else(|| SpecError::NoName {
            file: self.file.clone(),
        })
    }

    /// The cluster to bring up, with its credentials.
    ///
    /// # Errors
    /// Too many or inconsistent nodes, or a credential that cannot be read.
    pub fn scenario(&self, app: AppName) -> Result<ScenarioSpec, SpecError> {
        let file = self.file.clone();
        let folder = file.parent().unwrap_or(Path::new(""));
        let failed = |of: &str| {
            let of = of.to_owned();
            |source| SpecError::Credential { of, source }
        };
        let mut external = Vec::new();
        for (name, node) in &self.external {
            let node = node.read(name, &file, process_variable);
            external.push(node.map_err(failed(name.as_str()))?);
        }
        let mut credential = None;
        let nodes = self.managed()?;
        let sources = match &self.attach {
            Some(_) if !nodes.is_empty() => return Err(SpecError::TwoSources { file }),
            Some(cluster) => {
                let attach = cluster.attach_spec(folder);
                let source = cluster.credential.as_ref();
                let read = source.map(|source| source.read(folder, process_variable));
                credential = read.transpose().map_err(failed(&attach.cluster))?;
                ScenarioSources::Attached { attach, external }
            }
            None if nodes.is_empty() && external.is_empty() => {
                return Err(SpecError::NoNodes { file });
            }
            None if nodes.is_empty() => ScenarioSources::ExternalOnly { external },
            None => ScenarioSources::Managed { nodes, external },
        };
        let valid = sources.validate();
        valid.map_err(|source| SpecError::Sources { file, source })?;
        let mut spec = ScenarioSpec::new(app, sources);
        spec.attached_credential = credential;
        spec.readiness = self.readiness.map_or(ReadinessPolicy::AllReady, Into::into);
        spec.ready_within = self.ready_within.unwrap_or(spec.ready_within);
        Ok(spec)
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use trellis_domain::Credential;

    use super::*;

    fn load(text: &str) -> Result<UpSpec, SpecError> {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("demo.toml");
        fs::write(&file, text).unwrap();
        UpSpec::load(&file)
    }

    fn scenario(text: &str) -> Result<ScenarioSpec, SpecError> {
        load(text)?.scenario("kv".parse().unwrap())
    }

    #[test]
    fn a_number_of_nodes_is_enough() {
        let spec = load("nodes = 2\n").unwrap();
        assert_eq!(spec.name().unwrap().as_str(), "demo");
        let scenario = scenario("nodes = 2\n").unwrap();
        let nodes = scenario.sources.managed();
        let names: Vec<&str> = nodes.iter().map(|node| node.name.as_str()).collect();
        assert_eq!(names, ["NODE_1", "NODE_2"]);
        assert_eq!(scenario.readiness, ReadinessPolicy::AllReady);
    }

    #[test]
    fn every_key_is_parsed() {
        let text = r#"
            name = "shop"
            app = "kv"
            on = "local"
            readiness = { managed = 2, total = 3 }
            ready_within = "1m"
            [nodes.B]
            connected_to = ["A"]
            [nodes.B.overrides]
            "raft.heartbeat_ms" = 50
            "log.file" = "x"
            [nodes.A]
            [external.PUBLIC_1]
            url = "http://10.0.0.1:80"
            credential = { bearer = { token_env = "CARGO_PKG_NAME" } }
        "#;
        assert_eq!(load(text).unwrap().on.as_deref(), Some("local"));
        assert_eq!(load(text).unwrap().name().unwrap().as_str(), "shop");
        let scenario = scenario(text).unwrap();
        let [a, b] = scenario.sources.managed() else {
            panic!("{scenario:?}")
        };
        assert_eq!((a.name.as_str(), &a.connected_to), ("A", &None));
        assert_eq!(b.named_peers(), ["A".parse().unwrap()]);
        assert_eq!(b.overrides["raft.heartbeat_ms"], "50");
        assert_eq!(scenario.ready_within, Duration::from_mins(1));
        assert!(scenario.sources.external()[0].credential.is_some());
        let readiness = ReadinessPolicy::SourceAware {
            managed: 2,
            total: 3,
        };
        assert_eq!(scenario.readiness, readiness);
    }

    #[test]
    fn a_cluster_is_attached_to_with_its_credential() {
        let attach = "[attach]\nprovider = \"up\"\ncluster = \"demo\"\ncredential.bearer.token_env = \"CARGO_PKG_NAME\"\n";
        let scenario = scenario(attach).unwrap();
        std::assert_matches!(scenario.sources, ScenarioSources::Attached { .. });
        let token = Credential::Bearer(env!("CARGO_PKG_NAME").parse().unwrap());
        assert_eq!(scenario.attached_credential, Some(token));
    }

    #[test]
    fn errors_are_explained() {
        for (text, expected) in [
            (
                "nodes = 3\nready_witin = \"3s\"\n",
                "did you mean ready_within?",
            ),
            (
                "[nodes.A]\nconected_to = []\n",
                "unknown key nodes.A.conected_to",
            ),
            ("nodes = 77777777777\n", "at most 1000"),
            ("nodes = 0\n", "expected a number of nodes"),
            ("name = \"a b\"\nnodes = 1\n", "cluster name"),
            ("nodes = 1\nreadiness = \"some\"\n", "{ quorum = 2 }"),
            ("", "add `nodes = 3`"),
            (
                "nodes = 1\n[attach]\nprovider = \"up\"\ncluster = \"x\"\n",
                "both nodes and [attach]",
            ),
            ("[nodes.A]\nconnected_to = [\"A\"]\n", "A -> A"),
        ] {
            let shown = match scenario(text).unwrap_err() {
                SpecError::Toml(error) => error.render(false),
                error => trellis_bootstrap::in_one_line(&error),
            };
            assert!(shown.contains(expected), "{expected:?} is not in\n{shown}");
        }
    }
}
