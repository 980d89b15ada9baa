//! Reads the data of a stopped node through an idle pod, because Kubernetes shows only the files of running containers.

use std::{collections::BTreeMap, path::Path};

use tokio::fs::File;
use trellis_bootstrap::DynError;
use trellis_docker::ContainerProgram;

use super::Node;
use crate::{
    api,
    download::download,
    forward::Target as _,
    manifest::{DATA, claimed},
    pod::NOT_RUNNING,
    script::Script,
    tools::Tools,
};

/// Waits for input that never comes, because the image may have no `sleep`.
const IDLE: &str = "read -r line";

impl Node {
    pub(super) async fn download_data(
        &self,
        path: &Path,
        names: &[String],
        archive: &mut File,
    ) -> Result<(), DynError> {
        if !path.starts_with(DATA) && !Path::new(DATA).starts_with(path) {
            return Ok(());
        }
        let Some(program) = self.owner_of_data()? else {
            return Ok(());
        };
        let tools = self.cluster.tools(&program).await;
        let reader = self.reader(&program, &tools).await?;
        self.cluster.pods.started(&reader).await?;
        download(self.pod.api(), &reader, &tools, path, names, archive).await
    }

    /// Frees the volume for another pod. After an error, the teardown removes the reader.
    pub(super) async fn remove_reader(&self) {
        let reader = self.state.lock().reader.take();
        if let Some(reader) = reader {
            let _ = api::delete(self.pod.api(), &reader).await;
        }
    }

    /// The program whose user can read the data; `None` if there is no data yet.
    fn owner_of_data(&self) -> Result<Option<ContainerProgram>, DynError> {
        let state = self.state.lock();
        if state.restored.is_some() || state.program.is_none() {
            return Ok(state.restored.clone());
        }
        // If the pod of the node could not start, a reader would not start either.
        if self.cluster.claim_size.is_none() || !self.pod.has_started(&self.pod.name()) {
            return Err(NOT_RUNNING.into());
        }
        Ok(state.program.clone())
    }

    /// The name of the idle pod. The first call creates it.
    async fn reader(&self, program: &ContainerProgram, tools: &Tools) -> Result<String, DynError> {
        if let Some(reader) = self.state.lock().reader.clone() {
            return Ok(reader);
        }
        let name = self.cluster.next_name("reader");
        let script = Script {
            program,
            tools,
            text: IDLE,
            volumes: BTreeMap::from([(DATA, claimed(&self.state.lock().claim))]),
        };
        let mut pod = self.cluster.script_pod(&name, script)?;
        pod.spec.get_or_insert_default().containers[0].stdin = Some(true);
        // A sidecar would keep the volume on the machine of the ended pod.
        if self.state.lock().restored.is_none() {
            self.remove_pod(&self.pod.name()).await;
        }
        self.cluster.create_pod(pod).await?;
        self.state.lock().reader = Some(name.clone());
        Ok(name)
    }
}
