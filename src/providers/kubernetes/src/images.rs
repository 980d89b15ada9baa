//! The images of pods: those that are built on this machine are pushed to a registry, or loaded into a local cluster.

use std::{
    collections::{BTreeMap, HashSet},
    io::ErrorKind,
    path::{Path, PathBuf},
    sync::Arc,
};

use tokio::{process::Command, sync::Mutex};
use tracing::warn;
use trellis_bootstrap::NodeCommand;
use trellis_docker::{ContainerProgram, Images};

use crate::{KubernetesConfig, connection::Location, tools::KnownTools};

/// The images of all clusters of a deployer.
#[derive(Debug, Default)]
pub(crate) struct KnownImages {
    pub(crate) images: Images,
    has_registry: bool,
    /// Locked during a load, so that concurrent nodes load an image once.
    loaded: Mutex<HashSet<String>>,
    pub(crate) tools: KnownTools,
}

/// The images of one cluster.
pub(crate) struct PodImages {
    pub(crate) known: Arc<KnownImages>,
    pub(crate) location: Location,
}

impl KnownImages {
    pub(crate) fn new(
        config: &KubernetesConfig,
        prebuilt: BTreeMap<PathBuf, ContainerProgram>,
    ) -> Arc<Self> {
        let images = Images::new(config.build_images, config.registry.clone());
        Arc::new(Self {
            images: images.with_prebuilt(prebuilt),
            has_registry: config.registry.is_some(),
            ..Self::default()
        })
    }
}

impl PodImages {
    /// Whether built images have a way into the cluster.
    pub(crate) fn can_deliver(&self) -> bool {
        self.known.has_registry || self.location != Location::Remote
    }

    /// The image that runs `command`.
    pub(crate) async fn of_command(
        &self,
        command: &NodeCommand,
    ) -> Result<ContainerProgram, String> {
        self.load(self.known.images.of_command(command).await?)
            .await
    }

    /// The image of `program`.
    pub(crate) async fn build(&self, program: &Path) -> Result<ContainerProgram, String> {
        self.load(self.known.images.build(program).await?).await
    }

    async fn load(&self, program: ContainerProgram) -> Result<ContainerProgram, String> {
        let Location::Nested(command) = &self.location else {
            return Ok(program);
        };
        let mut loaded = self.known.loaded.lock().await;
        if !program.is_built || self.known.has_registry || loaded.contains(&program.image) {
            return Ok(program);
        }
        let line = format!("{} {}", command.join(" "), program.image);
        let mut load = Command::new(&command[0]);
        load.args(&command[1..]).arg(&program.image);
        let failed = |error: &str| {
            format!(
                "cannot load an image into the cluster: `{line}` failed ({error}); try it, or use --registry"
            )
        };
        match load.kill_on_drop(true).output().await {
            Ok(output) if output.status.success() => {}
            Ok(output) => return Err(failed(String::from_utf8_lossy(&output.stderr).trim())),
            // The image may have been loaded in another way.
            Err(error) if error.kind() == ErrorKind::NotFound => {
                warn!(
                    command = line,
                    "the program that loads images is not on PATH"
                );
            }
            Err(error) => return Err(failed(&error.to_string())),
        }
        loaded.insert(program.image.clone());
        Ok(program)
    }
}
