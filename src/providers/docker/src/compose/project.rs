//! A Compose file as the cluster of a scenario: its nodes, and the deployer of its copies.

use std::{
    collections::HashMap,
    path::PathBuf,
    sync::{Arc, OnceLock},
};

use parking_lot::Mutex;
use serde::Deserialize as _;
use serde_json::Value;
use trellis_bootstrap::{
    AbandonedRun, Application, ClusterFileError, ClusterFiles, ClusterRequest, Deployer,
    DescribedCluster, DynError, FaultSupport, NodeControl, ProviderError, ReapError, ReapReport,
    backend::ContainerControl,
};
use trellis_domain::{Capability, CapabilitySet};
use trellis_macros::async_trait;

use super::{
    ComposeServices, PROVIDER,
    cluster::ComposeCluster,
    command::{self, CommandError},
    helpers::{add_helpers, obstacles},
    isolation::isolate,
    model::{Model, ServiceContainer},
    obstacles::{shared, skipped_hook},
};
use crate::{engine, helper::Helpers, image::Images};

/// Reads Compose files as clusters of scenarios.
#[derive(Debug, Default)]
pub struct ComposeFiles {
    /// Whether the engine answered when the first file was read.
    engine: OnceLock<Result<(), String>>,
    /// The clusters of files that were read before.
    known: Mutex<HashMap<Vec<PathBuf>, DescribedCluster>>,
}

impl ClusterFiles for ComposeFiles {
    fn application(&self) -> Arc<dyn Application> {
        Arc::new(ComposeServices::default())
    }

    fn read(&self, files: &[PathBuf]) -> Result<DescribedCluster, ClusterFileError> {
        let mut known = self.known.lock();
        if let Some(described) = known.get(files) {
            return Ok(described.clone());
        }
        let unavailable = |name: &str, install: String| ClusterFileError::Unavailable {
            name: name.into(),
            install,
        };
        let config = command::config(files).map_err(|error| match error {
            CommandError::Missing => unavailable(
                "docker compose",
                "install Docker with its plugin Compose, version 2".to_owned(),
            ),
            error => ClusterFileError::Invalid(error.into()),
        })?;
        let engine = self.engine.get_or_init(command::find_engine);
        if let Err(message) = engine {
            return Err(unavailable("a running Docker engine", message.clone()));
        }
        let project = ComposeProject::parse(&config, files).map_err(ClusterFileError::Invalid)?;
        let nodes = project.containers.iter().filter(|it| it.is_node);
        let described = DescribedCluster {
            app: self.application().name().clone(),
            nodes: nodes.map(|it| it.name.clone()).collect(),
            deployer: Arc::new(project),
        };
        known.insert(files.to_owned(), described.clone());
        Ok(described)
    }
}

/// A project as described by its files. Each cluster is a copy with its own name.
#[derive(Debug, Clone)]
struct ComposeProject {
    model: Value,
    containers: Vec<ServiceContainer>,
    /// Builds the image of network helpers.
    images: Arc<Images>,
    /// Set for a scenario with network faults.
    helpers: Option<Helpers>,
}

impl ComposeProject {
    fn parse(config: &[u8], files: &[PathBuf]) -> Result<Self, DynError> {
        let model: Value = serde_json::from_slice(config)?;
        let shared = shared(&model);
        let shared: Vec<String> = shared.iter().map(|it| it.describe(files)).collect();
        if !shared.is_empty() {
            let message = format!(
                "a copy of the project would share resources with other copies:\n  {}\nchange that in a second file for tests, and name both, such as \"compose.yaml:compose.test.yaml\"",
                shared.join("\n  ")
            );
            return Err(message.into());
        }
        let restart_obstacle = |service: &str| Some(skipped_hook(&model, service)?.describe(files));
        let containers = Model::deserialize(&model)?.containers(restart_obstacle)?;
        Ok(Self {
            model,
            containers,
            images: Arc::default(),
            helpers: None,
        })
    }
}

#[async_trait]
impl Deployer for ComposeProject {
    fn name(&self) -> &'static str {
        PROVIDER
    }

    /// Without `ConfigPatch`: services are configured by their file.
    fn capabilities(&self) -> CapabilitySet {
        CapabilitySet::BORROWED
            .with(Capability::Lifecycle)
            .with(Capability::Pause)
            .with(Capability::NetworkFault)
            .with(Capability::Logs)
    }

    async fn check(&self) -> Result<(), ProviderError> {
        let docker = engine::connect_for_nodes().await?;
        match &self.helpers {
            Some(helpers) => helpers.check(&docker).await,
            None => Ok(()),
        }
    }

    fn with_faults(&self, support: &FaultSupport) -> Result<Arc<dyn Deployer>, ProviderError> {
        let helpers = Some(Helpers::new(support, self.images.clone())?);
        match &obstacles(&self.model)[..] {
            [] => Ok(Arc::new(Self {
                helpers,
                ..self.clone()
            })),
            found => Err(engine::unusable(format!(
                "the Compose project cannot have network faults: {}",
                found.join("; ")
            ))),
        }
    }

    /// Nothing: its ledger entries belong to the Docker backend, which removes them.
    async fn reap(&self, _run: &AbandonedRun) -> Result<ReapReport, ReapError> {
        Ok(ReapReport::default())
    }

    async fn open(&self, request: ClusterRequest) -> Result<Arc<dyn NodeControl>, ProviderError> {
        let docker = engine::connect_for_nodes().await?;
        let project = engine::project(&request.network);
        let mut model = isolate(self.model.clone(), &project, request.ledger.run());
        if let Some(helpers) = &self.helpers {
            let built = helpers.program().await;
            let (program, variables) =
                built.map_err(|error| engine::unusable(error.to_string()))?;
            add_helpers(&mut model, &program, &variables);
        }
        let helpers = self.helpers.clone();
        let cluster =
            ComposeCluster::open(request, docker, project, &model, &self.containers, helpers)?;
        Ok(Arc::new(ContainerControl::new(cluster)))
    }
}
