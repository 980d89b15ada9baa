//! Scenario files: the Rust API as TOML, for an application given by name or file.

mod network;
mod tables;
#[cfg(test)]
mod tests;

use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
    time::Duration,
};

use schemars::JsonSchema;
use serde::Deserialize;
use trellis_domain::{KindCounts, NodeName};
use trellis_settings::{
    ClusterSettings, FileVersion, NodeSettings, Scalars, TomlError, parse_toml,
    parse_versioned_toml, process_variable, read_text,
};

use self::tables::{ExpectTable, WorkloadTable, duration, workloads};
use crate::{Scenario, ScenarioApp, ScenarioBuilder, Shape, StepError, StepResult, Topology};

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
            .topology(Topology { nodes, shape })
            .application(app)
            .run_for(self.run_for);
        scenario.location = (self.path.display().to_string(), 1);
        if let Some(kinds) = &self.kinds {
            scenario = scenario.kinds(&kinds.to_string());
        }
        scenario.seed = self.seed;
        if let Err(error) = self.borrow(&mut scenario) {
            scenario.mistakes.push(error.to_string());
        }
        for (path, value) in &self.overrides.0 {
            scenario = scenario.override_config(path, value);
        }
        for table in &self.workloads {
            scenario = table.clone().add_to(scenario, self.run_for);
        }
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
            let source = cluster.credential.as_ref();
            let credential = source
                .map(|it| it.read(folder, process_variable))
                .transpose();
            let credential = credential.map_err(|error| failed(error, &attach.cluster))?;
            scenario.attach = Some((attach, credential));
        }
        Ok(())
    }
}

fn default_nodes() -> usize {
    3
}
