//! Scenario files: the Rust API as TOML, for an application given by name or file.

mod network;
#[cfg(test)]
mod tests;

use std::{
    collections::BTreeMap,
    ops::Range,
    path::{Path, PathBuf},
    time::Duration,
};

use schemars::JsonSchema;
use serde::{Deserialize, Deserializer, de::Error as _};
use trellis_domain::{KindCounts, NodeName};
use trellis_settings::{
    ClusterSettings, FileVersion, NodeSettings, Scalars, TomlError, parse_toml,
    parse_versioned_toml, process_variable, read_text,
};

use self::network::NetworkTable;
use crate::{
    AllSubmitted, Always, Clients, Convergence, FaultKind, Faults, Finally, Kills, Latency,
    Linearizable, Liveness, NothingLost, Pauses, Query, RandomFaults, Reads, Requests, Restarts,
    Scenario, ScenarioApp, ScenarioBuilder, Shape, Shows, StepError, StepResult, Topology,
    Transfers, Writes,
    kv::{Anomaly, Read},
};

/// A scenario that a file describes.
#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ScenarioFile {
    #[serde(skip)]
    path: PathBuf,
    name: Option<String>,
    /// The application: its name, or its file relative to this one, such as `apps/etcd.toml`.
    pub app: Option<String>,
    /// How many nodes the scenario starts: by default 3, or those of `kinds`, or none if it borrows nodes.
    #[serde(default = "default_nodes")]
    pub nodes: usize,
    /// The kinds of the nodes, such as "2 data and 3 sentinel".
    #[schemars(with = "Option<String>")]
    pub kinds: Option<KindCounts>,
    /// How long the workloads run.
    #[serde(deserialize_with = "duration")]
    #[schemars(with = "String")]
    pub run_for: Duration,
    /// The seed of all random decisions.
    pub seed: Option<u64>,
    #[serde(default)]
    topology: Shape,
    #[serde(default)]
    overrides: Scalars,
    attach: Option<ClusterSettings>,
    #[serde(default)]
    #[schemars(with = "BTreeMap<String, NodeSettings>")]
    external: BTreeMap<NodeName, NodeSettings>,
    #[serde(default, rename = "workload", deserialize_with = "workloads")]
    workloads: Vec<WorkloadTable>,
    #[serde(default, rename = "expect")]
    expectations: Vec<ExpectTable>,
    #[serde(rename = "version")]
    _version: Option<FileVersion>,
}

/// The number of nodes without its default.
#[derive(Deserialize)]
struct WrittenNodes {
    nodes: Option<usize>,
}

#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(tag = "type", rename_all = "snake_case", deny_unknown_fields)]
enum WorkloadTable {
    Requests {
        request: String,
        body: Option<String>,
        per_second: u32,
    },
    Writes {
        clients: usize,
    },
    Reads {},
    Clients {
        clients: usize,
        keys: usize,
        #[serde(default, deserialize_with = "trellis_settings::deserialize_duration")]
        #[schemars(with = "Option<String>")]
        give_up_after: Option<Duration>,
    },
    RandomFaults {
        faults: Vec<FaultKind>,
        /// Whether a node with damaged files may refuse to start.
        #[serde(default)]
        may_refuse_to_start: bool,
    },
    Transfers {
        per_second: Option<u32>,
        per_block: Option<u32>,
        #[serde(default = "default_wallets")]
        wallets: u64,
        #[serde(default = "default_funds")]
        funds: u64,
    },
    Restarts(FaultTable),
    Kills(FaultTable),
    Pauses {
        #[serde(deserialize_with = "duration")]
        #[schemars(with = "String")]
        lasting: Duration,
        #[serde(deserialize_with = "interval")]
        #[schemars(with = "String")]
        every: Range<Duration>,
        #[serde(default)]
        sparing: Vec<String>,
    },
    Network(NetworkTable),
}

#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct FaultTable {
    #[serde(deserialize_with = "interval")]
    #[schemars(with = "String")]
    every: Range<Duration>,
    #[serde(default)]
    sparing: Vec<String>,
    #[serde(default)]
    all_nodes: bool,
}

#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(tag = "type", rename_all = "snake_case", deny_unknown_fields)]
enum ExpectTable {
    Always {
        that: String,
        #[serde(default = "default_silence_max", deserialize_with = "duration")]
        #[schemars(with = "String")]
        silence_max: Duration,
    },
    Finally {
        that: String,
        #[serde(deserialize_with = "duration")]
        #[schemars(with = "String")]
        within: Duration,
    },
    Latency {
        percent: f64,
        #[serde(deserialize_with = "duration")]
        #[schemars(with = "String")]
        within: Duration,
    },
    Query {
        query: String,
        below: f64,
        percent: Option<f64>,
    },
    NothingLost {
        #[serde(deserialize_with = "duration")]
        #[schemars(with = "String")]
        within: Duration,
    },
    Linearizable {},
    Shows {
        #[serde(deserialize_with = "anomaly")]
        #[schemars(with = "String")]
        anomaly: Anomaly,
    },
    Liveness {
        #[serde(deserialize_with = "duration")]
        #[schemars(with = "String")]
        blocks_every: Duration,
    },
    Convergence {
        blocks: u64,
        #[serde(deserialize_with = "duration")]
        #[schemars(with = "String")]
        within: Duration,
    },
    AllSubmitted {
        #[serde(deserialize_with = "duration")]
        #[schemars(with = "String")]
        settled_within: Duration,
    },
}

impl ScenarioFile {
    /// Reads a file.
    ///
    /// # Errors
    /// A file that cannot be read, or its first mistake.
    pub fn load(path: &Path) -> Result<Self, TomlError> {
        let text = read_text(path)?;
        let mut file: Self = parse_versioned_toml(path, &text)?;
        let WrittenNodes { nodes } = parse_toml(path, &text)?;
        if nodes.is_none() && (file.attach.is_some() || !file.external.is_empty()) {
            file.nodes = 0;
        }
        if let Some(kinds) = file.kinds.as_ref().filter(|_| nodes.is_none()) {
            file.nodes = kinds.nodes();
        }
        let path = path.to_owned();
        Ok(Self { path, ..file })
    }

    /// The file of the application, if `app` names one.
    pub fn app_file(&self) -> Option<PathBuf> {
        let app = self.app.as_ref()?;
        let folder = self.path.parent().unwrap_or(Path::new("."));
        (Path::new(app).extension()? == "toml").then(|| folder.join(app))
    }

    /// The scenario, with `app` as its application.
    pub fn scenario(&self, app: ScenarioApp) -> ScenarioBuilder {
        let stem = self.path.file_stem().unwrap_or_default();
        let name = self.name.clone();
        let name = name.unwrap_or_else(|| stem.to_string_lossy().into_owned());
        let (nodes, shape) = (self.nodes, self.topology.clone());
        let mut scenario = Scenario::builder(name)
            .described_in(self.path.display().to_string())
            .topology(Topology { nodes, shape })
            .application(app)
            .run_for(self.run_for);
        if let Some(kinds) = &self.kinds {
            scenario = scenario.kinds(&kinds.to_string());
        }
        if let Some(seed) = self.seed {
            scenario = scenario.seed(seed);
        }
        if let Err(error) = self.borrow(&mut scenario) {
            scenario.mistakes.push(error.to_string());
        }
        for (path, value) in &self.overrides.0 {
            scenario = scenario.override_config(path, value);
        }
        let workloads = self.workloads.iter().cloned();
        scenario = workloads.fold(scenario, |scenario, table| {
            table.add_to(scenario, self.run_for)
        });
        let expectations = self.expectations.iter().cloned();
        expectations.fold(scenario, |scenario, table| table.add_to(scenario))
    }

    /// Adds the borrowed nodes, with their credentials.
    fn borrow(&self, scenario: &mut ScenarioBuilder) -> StepResult {
        let failed = |error, of: &str| {
            StepError::from(error).within(format!("cannot read the credential for {of}"))
        };
        for (name, node) in &self.external {
            let node = node.read(name, &self.path, process_variable);
            scenario
                .external
                .push(node.map_err(|error| failed(error, name.as_str()))?);
        }
        if let Some(cluster) = &self.attach {
            let folder = self.path.parent().unwrap_or(Path::new(""));
            let attach = cluster.attach_spec(folder);
            let credential = cluster
                .credential
                .as_ref()
                .map(|source| source.read(folder, process_variable));
            let credential = credential
                .transpose()
                .map_err(|error| failed(error, &attach.cluster))?;
            scenario.attach = Some((attach, credential));
        }
        Ok(())
    }
}

fn workloads<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<WorkloadTable>, D::Error> {
    let tables = Vec::deserialize(deserializer)?;
    for table in &tables {
        if let WorkloadTable::Transfers {
            per_second: Some(_),
            per_block: Some(_),
            ..
        } = table
        {
            return Err(D::Error::custom(
                "transfers take per_second or per_block, not both",
            ));
        }
    }
    Ok(tables)
}

impl WorkloadTable {
    fn add_to(self, scenario: ScenarioBuilder, run_for: Duration) -> ScenarioBuilder {
        match self {
            Self::Requests {
                request,
                body,
                per_second,
            } => {
                let requests = Requests::per_second(per_second, request);
                scenario.workload(match body {
                    Some(body) => requests.with_body(body),
                    None => requests,
                })
            }
            Self::Reads {} => scenario.workload(Reads::after_writes(Read::Linearizable)),
            Self::Clients {
                clients,
                keys,
                give_up_after,
            } => {
                let clients = Clients::sharing(clients, keys);
                scenario.workload(give_up_after.map_or(clients, |it| clients.giving_up_after(it)))
            }
            Self::RandomFaults {
                faults,
                may_refuse_to_start,
            } => scenario
                .workload(RandomFaults::of(faults, run_for).allowing_refusals(may_refuse_to_start)),
            Self::Writes { clients } => scenario.workload(Writes::by_clients(clients)),
            Self::Transfers {
                per_second,
                per_block,
                wallets,
                funds,
            } => {
                let transfers = match per_block {
                    Some(rate) => Transfers::per_block(rate),
                    None => Transfers::per_second(per_second.unwrap_or(1)),
                };
                scenario.workload(transfers.between(wallets).funded_with(funds))
            }
            Self::Restarts(table) => scenario.workload(table.apply(Restarts::every)),
            Self::Kills(table) => scenario.workload(table.apply(Kills::every)),
            Self::Pauses {
                lasting,
                every,
                sparing,
            } => scenario.workload(Pauses::every(every, lasting).sparing(sparing)),
            Self::Network(table) => table.add_to(scenario),
        }
    }
}

impl FaultTable {
    fn apply(self, fault: fn(Range<Duration>) -> Faults) -> Faults {
        let faults = fault(self.every).sparing(self.sparing);
        if self.all_nodes {
            faults.of_all_nodes()
        } else {
            faults
        }
    }
}

impl ExpectTable {
    fn add_to(self, scenario: ScenarioBuilder) -> ScenarioBuilder {
        match self {
            Self::Always { that, silence_max } => {
                scenario.expect(Always::that(that).with_silence_max(silence_max))
            }
            Self::Finally { that, within } => scenario.expect(Finally::within(within, that)),
            Self::Latency { percent, within } => scenario.expect(Latency::of(percent, within)),
            Self::Query {
                query,
                below,
                percent,
            } => scenario
                .expect(Query::stays_below(query, below).for_percent(percent.unwrap_or(100.0))),
            Self::NothingLost { within } => scenario.expect(NothingLost::within(within)),
            Self::Linearizable {} => scenario.expect(Linearizable::history()),
            Self::Shows { anomaly } => scenario.expect(Shows::anomaly(anomaly)),
            Self::Liveness { blocks_every } => {
                scenario.expect(Liveness::blocks_every(blocks_every))
            }
            Self::Convergence { blocks, within } => {
                scenario.expect(Convergence::to(blocks, within))
            }
            Self::AllSubmitted { settled_within } => {
                scenario.expect(AllSubmitted::settled_within(settled_within))
            }
        }
    }
}

fn default_nodes() -> usize {
    3
}

fn default_wallets() -> u64 {
    2
}

fn default_funds() -> u64 {
    1_000_000
}

fn default_silence_max() -> Duration {
    trellis_apps::SILENCE_MAX
}

fn duration<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Duration, D::Error> {
    let duration = trellis_settings::deserialize_duration(deserializer)?;
    Ok(duration.unwrap_or_default())
}

fn anomaly<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Anomaly, D::Error> {
    String::deserialize(deserializer)?
        .parse()
        .map_err(D::Error::custom)
}

/// `"10s..30s"`, or `"10s"` for a constant interval.
fn interval<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Range<Duration>, D::Error> {
    let text = String::deserialize(deserializer)?;
    let (start, end) = text.split_once("..").unwrap_or((&text, &text));
    let both = humantime::parse_duration(start).and_then(|start| {
        let end = humantime::parse_duration(end)?;
        Ok(start..end)
    });
    let interval = both
        .ok()
        .filter(|it| it.start <= it.end && !it.end.is_zero());
    interval.ok_or_else(|| D::Error::custom("expected an interval such as \"10s..30s\""))
}
