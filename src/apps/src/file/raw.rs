//! The TOML schema of an application file. Editors show the comments of its fields.

mod administration;
mod chain_driver;
mod client;

use std::{collections::BTreeMap, path::PathBuf, time::Duration};
use trellis_domain::{KindCounts, KindName};
use trellis_settings::Limit;

use schemars::JsonSchema;
use serde::Deserialize;
use toml::Table;
use trellis_domain::NodeName;
use trellis_settings::{FileVersion, deserialize_duration};

pub(super) use self::{
    administration::{RawFault, RawMembership},
    chain_driver::RawChainDriver,
    client::{CLIENT_TABLES, DRIVER_FLAGS, RawClient, RawDriver, RawLog},
};
pub(super) use super::spanned::Spanned;
use crate::file::{promises::Promises, replica::ReplicaField};

/// A string with its span.
pub(super) type Text = Spanned<String>;

/// An application file of Trellis: how a node runs, when it is ready, and which values features can check.
#[derive(Debug, Clone, Default, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
#[schemars(title = "Application file")]
pub(super) struct RawFile {
    /// A file in the same folder whose fields this one inherits. Each field replaces that of the other file; `values`, `env` and `phrases` are merged.
    pub(super) extends: Option<Text>,
    /// The program of a local node: a name on PATH, or a path.
    pub(super) program: Option<Text>,
    /// The image of a container or pod.
    pub(super) image: Option<Text>,
    /// The command that installs the program; shown if it is missing.
    pub(super) install: Option<Text>,
    /// The code for the chain steps, such as "logos".
    pub(super) binding: Option<Text>,
    /// The arguments of the program. There is no shell.
    pub(super) args: Vec<Spanned<RawArgument>>,
    /// Environment variables of a node.
    pub(super) env: BTreeMap<String, Text>,
    /// The names of its ports, with their usual numbers.
    pub(super) ports: BTreeMap<String, Spanned<RawPort>>,
    /// Files by their paths, which are in `node.files` unless they begin with `{{ node.data }}`.
    pub(super) files: BTreeMap<String, Spanned<RawContent>>,
    /// Variables for templates, as `values.NAME`.
    #[schemars(with = "BTreeMap<String, serde_json::Value>")]
    pub(super) values: Table,
    /// Values of single nodes.
    #[schemars(with = "BTreeMap<String, RawNode>")]
    pub(super) nodes: BTreeMap<NodeName, RawNode>,
    /// Secrets for templates, each as "env(VARIABLE)".
    pub(super) secrets: BTreeMap<String, Text>,
    /// Commands that run once on the empty data of a node, where the node runs.
    pub(super) init: Vec<Spanned<RawInit>>,
    /// In a kind: commands that convert the files and the data of a stopped node that is upgraded to this kind.
    pub(super) migrate: Vec<Spanned<RawMigration>>,
    /// Requests and commands that run once when all nodes are ready.
    pub(super) setup: Vec<Spanned<RawSetup>>,
    /// Requests and commands that remove the data of earlier scenarios from a cluster that stays up. They run once before each scenario of `--against` with `--allow-changes`.
    pub(super) reset: Vec<Spanned<RawRequest>>,
    /// Requests and commands that are repeated after each start of a node until they succeed, such as an unlock. The node is not ready before.
    pub(super) after_start: Vec<Spanned<RawRequest>>,
    /// Named requests and commands that must hold after each recovery of a node, written like the entries of `ready`.
    pub(super) checks: BTreeMap<String, Spanned<RawRequest>>,
    /// A request or command that gives the version of the system, for reports.
    pub(super) release: Option<Spanned<RawRequest>>,
    /// What the system promises. With it, `trellis explore --app NAME` needs no feature.
    pub(super) promises: Option<Spanned<Promises>>,
    /// How a node is stopped, by steps and at the end of a scenario.
    pub(super) stop: Option<RawStop>,
    /// Your own certificates, instead of generated ones.
    pub(super) tls: Option<Spanned<RawTls>>,
    /// When a node is ready, such as "GET /health", "tcp PORT" or "log TEXT". All entries must hold.
    pub(super) ready: Option<Vec<Spanned<RawRequest>>>,
    /// A jq filter that says whether a response with a successful status is an error, such as ".error" or ".code > 0". With it, Trellis does not guess.
    pub(super) error: Option<Text>,
    /// The time limit of probes, watches and requests, such as "10s".
    #[serde(deserialize_with = "deserialize_duration")]
    #[schemars(with = "Option<String>")]
    pub(super) answer_within: Option<Duration>,
    /// The time that nodes may take to become ready, such as "2m".
    #[serde(deserialize_with = "deserialize_duration")]
    #[schemars(with = "Option<String>")]
    pub(super) ready_within: Option<Duration>,
    /// The interval between two polls of a watch on one node, such as "1s".
    #[serde(deserialize_with = "deserialize_duration")]
    #[schemars(with = "Option<String>")]
    pub(super) watch_every: Option<Duration>,
    /// For how long all nodes may fail requests after a fault has begun or ended, such as "45s".
    #[serde(deserialize_with = "deserialize_duration")]
    #[schemars(with = "Option<String>")]
    pub(super) failover_within: Option<Duration>,
    /// The longest time after which a queue delivers a message again, such as "2s".
    #[serde(deserialize_with = "deserialize_duration")]
    #[schemars(with = "Option<String>")]
    pub(super) redelivery_within: Option<Duration>,
    /// The files of applications of which one node starts first, or "stub" for a stand-in for an outside service.
    pub(super) needs: BTreeMap<String, Spanned<RawNeed>>,
    /// The .proto files of its gRPC services, or folders with such files. Without them, Trellis asks a node by reflection.
    pub(super) protos: Option<Spanned<Vec<PathBuf>>>,
    /// Names for requests.
    pub(super) requests: BTreeMap<String, Spanned<RawRequest>>,
    /// Named requests that are polled on every node.
    pub(super) watch: BTreeMap<String, Spanned<RawRequest>>,
    /// The condition of each role, such as `leader`.
    pub(super) roles: BTreeMap<String, Text>,
    /// Watched values for the steps about leaders, followers and voters.
    pub(super) replica: BTreeMap<ReplicaField, Text>,
    /// Requests for the steps about keys, transactions and logs.
    pub(super) client: Option<Spanned<RawClient>>,
    /// Requests for the steps about heights, finality and forks.
    pub(super) chain: Option<Spanned<RawChain>>,
    /// A program that signs transactions and makes the genesis block, for the steps about wallets.
    pub(super) chain_driver: Option<Spanned<RawChainDriver>>,
    /// Faults that requests or commands cause, by their names in steps.
    pub(super) faults: BTreeMap<String, Spanned<RawFault>>,
    /// Requests that add a node to the running cluster and remove one. They name that `member`; `node` is the one that is asked.
    pub(super) membership: Option<Spanned<RawMembership>>,
    /// The watched values that identify a node and its cluster.
    pub(super) identity: RawIdentity,
    /// The files that a node logs to, such as "{{ node.data }}/server.log". Their lines count like its output. `*` matches a part of a name, and `[]` says that it logs only to its output.
    pub(super) logs: Option<Vec<Text>>,
    /// Patterns of log lines.
    pub(super) alarms: RawAlarms,
    /// Your own phrases, such as "I publish {count} messages on {node}", each with the steps that it stands for.
    pub(super) phrases: BTreeMap<String, Spanned<super::phrases::RawPhrase>>,
    /// Kinds of nodes. Each field of a kind replaces that of the file; `values` and `env` are merged.
    pub(super) kinds: BTreeMap<String, Spanned<Self>>,
    /// In a kind: the kinds whose nodes must be ready before its own start.
    pub(super) after: Option<Spanned<RawAfter>>,
    /// The version of the file format.
    #[serde(rename = "version")]
    _version: Option<FileVersion>,
}

#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(
    untagged,
    deny_unknown_fields,
    expecting = "expected one argument in quotes, or { words = \"any number of arguments\" }"
)]
pub(super) enum RawArgument {
    One(String),
    Words {
        /// Any number of arguments, with blanks between them. An inserted value stays within one.
        words: String,
    },
}

#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(
    untagged,
    expecting = "expected a port such as 8080, \"8080/udp\" or \"8443/https\""
)]
pub(super) enum RawPort {
    Tcp(u16),
    Other(String),
}

#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(
    untagged,
    deny_unknown_fields,
    expecting = "expected a template, { raw = \"text\" } or { from = \"file\" }"
)]
pub(super) enum RawContent {
    Template(String),
    Raw {
        /// A text that is not a template.
        raw: String,
    },
    From {
        /// A file to copy, with its mode.
        from: PathBuf,
    },
}

#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(
    untagged,
    deny_unknown_fields,
    expecting = "expected a file such as \"db.toml\", or { file = \"db.toml\", nodes = 3 }, with `kind` or `kinds` as strings"
)]
pub(super) enum RawNeed {
    File(String),
    Long {
        /// The application file.
        file: String,
        /// The number of its nodes; 1 by default.
        nodes: Option<usize>,
        /// The kind as which all of them start.
        kind: Option<String>,
        /// The number of nodes of each kind, such as "1 primary and 2 standby".
        kinds: Option<String>,
    },
}

#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct RawNode {
    /// Replaces values of the file.
    #[serde(default)]
    #[schemars(with = "BTreeMap<String, serde_json::Value>")]
    pub(super) values: Table,
}

#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(
    untagged,
    deny_unknown_fields,
    expecting = "expected a command such as \"run keygen\", or { name = \"id\", command = \"run show-id\", secret = false }"
)]
pub(super) enum RawInit {
    Command(String),
    Named {
        /// The name of its output, as in `node.init.NAME`.
        name: String,
        /// The command, such as "run show-id".
        command: String,
        /// Whether the output is kept out of messages and of the files of a run.
        #[serde(default)]
        secret: bool,
    },
}

#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(
    untagged,
    deny_unknown_fields,
    expecting = "expected a command such as \"run migrate\", or { file = \"node.yaml\", command = \"run convert\" }"
)]
pub(super) enum RawMigration {
    Command(String),
    File {
        /// The entry of `files` that the output of the command replaces.
        file: String,
        /// The command, such as "run convert {{ node.files }}/node.yaml".
        command: String,
    },
}

#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct RawStop {
    /// The signal, such as "INT". The default is that of the image, or "TERM".
    pub(super) signal: Option<Text>,
    /// The time after which the node is killed. The default is "5s".
    #[serde(default, deserialize_with = "deserialize_duration")]
    #[schemars(with = "Option<String>")]
    pub(super) within: Option<Duration>,
}

#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct RawTls {
    /// The PEM file of the authority.
    pub(super) ca: Text,
    /// The name that the certificates of the nodes must have, instead of their addresses.
    pub(super) server_name: Option<Text>,
    /// The certificate of all nodes.
    pub(super) cert: Option<Text>,
    /// Its private key.
    pub(super) key: Option<Text>,
    /// The certificate of Trellis. The default is `cert`.
    pub(super) client_cert: Option<Text>,
    /// Its private key.
    pub(super) client_key: Option<Text>,
}

#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(untagged, expecting = "expected the name of a kind, or a list of them")]
pub(super) enum RawAfter {
    One(String),
    Several(Vec<String>),
}

#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(
    untagged,
    deny_unknown_fields,
    expecting = "expected a request such as \"GET /health\", or { request = \"POST /login\", headers = {}, body = \"\", answer_within = \"10s\", text = false, stream = false }"
)]
pub(super) enum RawRequest {
    Short(String),
    Long {
        /// A request such as "GET /health", "rpc METHOD [PARAMS]", "ws /feed" or "grpc SERVICE/METHOD", a command such as "run check --now", or "driver NAME".
        request: String,
        /// The headers of a request.
        #[serde(default)]
        headers: BTreeMap<String, String>,
        /// The body of a request, or the standard input of a command: a template, or { from = "file" }.
        body: Option<RawBody>,
        /// Its time limit, such as "10s".
        #[serde(default, deserialize_with = "deserialize_duration")]
        #[schemars(with = "Option<String>")]
        answer_within: Option<Duration>,
        /// Whether the answer is one string, even if it looks like JSON or a table.
        #[serde(default)]
        text: bool,
        /// Whether it stays open from step to step, with the list of its messages as its answer.
        #[serde(default)]
        stream: bool,
    },
}

#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(
    untagged,
    deny_unknown_fields,
    expecting = "expected a request such as \"PUT /db\", or { name = \"id\", request = \"POST /db | .id\", headers = {}, body = \"\", secret = false }"
)]
pub(super) enum RawSetup {
    Plain(RawRequest),
    Named {
        /// The name of its result, which later requests read as `setup.NAME`.
        name: String,
        /// A request such as "POST /db | .id", or a command.
        request: String,
        /// The headers of a request.
        #[serde(default)]
        headers: BTreeMap<String, String>,
        /// The body of a request, or the standard input of a command.
        body: Option<RawBody>,
        /// Whether the result is kept out of messages and of the files of a run.
        #[serde(default)]
        secret: bool,
    },
}

#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(untagged, deny_unknown_fields)]
pub(super) enum RawBody {
    Template(String),
    From {
        /// A file that is sent unchanged, relative to this one.
        from: String,
    },
}

#[derive(Debug, Clone, Default, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct RawIdentity {
    /// The value that identifies a node.
    pub(super) node: Option<Text>,
    /// The value that identifies its cluster.
    pub(super) network: Option<Text>,
}

#[derive(Debug, Clone, Default, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub(super) struct RawAlarms {
    /// Lines that fail a scenario, in addition to panics and to the inherited patterns. `[]` turns those patterns off.
    pub(super) fail: Vec<Text>,
    /// Lines that never do.
    pub(super) allow: Vec<Text>,
}

#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct RawChain {
    /// Gives the id of the newest block.
    pub(super) head: Spanned<RawRequest>,
    /// Gives `parent`, `height` or `slot`, and optionally `time` and `transactions` of the block `id`.
    pub(super) block: Spanned<RawRequest>,
    /// Gives the list of the transaction ids of the block `id`, if `block` gives only a header.
    pub(super) transactions: Option<Spanned<RawRequest>>,
    /// Gives the id of the last final block; or the depth at which blocks are final.
    pub(super) finalized: Option<Spanned<RawFinalized>>,
    /// Gives the id of the block at `height` or `height_hex`.
    pub(super) at_height: Option<Spanned<RawRequest>>,
    /// Gives the name or number of the chain, which tells networks apart.
    pub(super) chain_id: Option<Spanned<RawRequest>>,
    /// Gives whether the node downloads the chain.
    pub(super) syncing: Option<Spanned<RawRequest>>,
    /// Whether the chain makes blocks all the time; or a request that gives that.
    pub(super) steady: Option<Spanned<RawSteady>>,
    /// The mean time between blocks, such as "12s". Waits for a block follow it.
    #[serde(default, deserialize_with = "deserialize_duration")]
    #[schemars(with = "Option<String>")]
    pub(super) block_time: Option<Duration>,
    /// Gives the number of the current slot.
    pub(super) slot: Option<Spanned<RawRequest>>,
    /// Gives the number of the current epoch.
    pub(super) epoch: Option<Spanned<RawRequest>>,
    /// Gives the number of peers.
    pub(super) peers: Option<Spanned<RawRequest>>,
    /// Mines `count` blocks, or one. With a chain driver, `owner` gets the reward.
    pub(super) mine: Option<Spanned<RawRequest>>,
    /// Gives the ids of the pending transactions.
    pub(super) mempool: Option<Spanned<RawRequest>>,
    /// Sends the `transaction` that the chain driver has signed.
    pub(super) submit: Option<Spanned<RawRequest>>,
}

#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(untagged, expecting = "expected true, false, or a request")]
pub(super) enum RawSteady {
    Stated(bool),
    Request(RawRequest),
}

#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(
    untagged,
    expecting = "expected a depth such as 6, or a request such as \"GET /finalized | .hash\""
)]
pub(super) enum RawFinalized {
    Depth(u32),
    Request(RawRequest),
}

impl RawIdentity {
    pub(super) fn values(&self) -> impl Iterator<Item = &Text> {
        self.node.iter().chain(&self.network)
    }
}

impl RawRequest {
    /// The long form with the defaults of its other fields.
    pub(super) fn long(
        request: String,
        headers: BTreeMap<String, String>,
        body: Option<RawBody>,
    ) -> Self {
        Self::Long {
            request,
            headers,
            body,
            answer_within: None,
            text: false,
            stream: false,
        }
    }
}

impl RawFile {
    /// The entries of `values`, and then those of single nodes.
    pub(super) fn all_values(&self) -> impl Iterator<Item = (&String, &toml::Value)> {
        let of_nodes = self.nodes.values().flat_map(|node| &node.values);
        self.values.iter().chain(of_nodes)
    }

    /// The names of the outputs of `init`.
    pub(super) fn outputs(&self) -> impl Iterator<Item = &String> {
        self.init.iter().filter_map(|init| match init.get_ref() {
            RawInit::Named { name, .. } => Some(name),
            RawInit::Command(_) => None,
        })
    }
}

impl RawSetup {
    pub(super) fn name(&self) -> Option<&String> {
        match self {
            Self::Plain(_) => None,
            Self::Named { name, .. } => Some(name),
        }
    }
}

impl Spanned<RawSetup> {
    /// The entry without its name.
    pub(super) fn request(&self) -> Spanned<RawRequest> {
        let request = match self.get_ref().clone() {
            RawSetup::Plain(request) => request,
            RawSetup::Named {
                request,
                headers,
                body,
                ..
            } => RawRequest::long(request, headers, body),
        };
        Spanned::new(self.span(), request)
    }
}

impl RawNeed {
    pub(super) fn file(&self) -> &str {
        match self {
            Self::File(file) | Self::Long { file, .. } => file,
        }
    }

    /// The kind of each of its nodes.
    pub(super) fn kinds(&self) -> Result<Vec<Option<KindName>>, String> {
        let Self::Long {
            nodes, kind, kinds, ..
        } = self
        else {
            return Ok(vec![None]);
        };
        let checked = |count| match count {
            0 => Err("a dependency needs at least 1 node".to_owned()),
            _ => Limit::NODES.check(count).map_err(|error| error.to_string()),
        };
        let Some(kinds) = kinds else {
            let kind = kind.as_deref().map(str::parse::<KindName>).transpose();
            let kind = kind.map_err(|error| error.to_string())?;
            return Ok(vec![kind; checked(nodes.unwrap_or(1))?]);
        };
        if nodes.is_some() || kind.is_some() {
            return Err(
                "`kinds` has the number and the kind of all nodes; remove `nodes` and `kind`"
                    .to_owned(),
            );
        }
        let counts = kinds
            .parse::<KindCounts>()
            .map_err(|error| error.to_string())?;
        checked(counts.nodes())?;
        Ok(counts.of_each_node().map(Some).collect())
    }
}

impl RawArgument {
    pub(super) fn text(&self) -> &str {
        match self {
            Self::One(text) | Self::Words { words: text } => text,
        }
    }
}

impl RawAfter {
    pub(super) fn names(&self) -> &[String] {
        match self {
            Self::One(name) => std::slice::from_ref(name),
            Self::Several(names) => names,
        }
    }
}
