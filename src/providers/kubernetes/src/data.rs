//! Copies the data of stopped nodes between claims, by a pod with the image of the node.

use std::collections::BTreeMap;

use kube::api::{LogParams, PostParams};
use trellis_bootstrap::{Doing, ProviderError, RunEnd};
use trellis_docker::ContainerProgram;
use trellis_domain::NodeName;

use crate::{
    api::{self, Of as _},
    manifest::{Container, claimed},
    node::Cluster,
};

/// The saved data of a node.
#[derive(Debug, Clone)]
pub(crate) struct SavedData {
    pub(crate) claim: String,
    /// The image of the node, which can copy the data.
    pub(crate) program: ContainerProgram,
}

impl Cluster {
    /// Creates the claim `to` with a copy of `data`.
    pub(crate) async fn copy_data(
        &self,
        doing: Doing,
        node: &NodeName,
        data: &SavedData,
        to: &str,
    ) -> Result<(), ProviderError> {
        self.create_claim(doing, node, to).await?;
        let mut program = data.program.clone();
        program.entrypoint = Some("cp".to_owned());
        let image = program.image.clone();
        let copy = Container {
            program,
            args: ["-a", "/from/.", "/to/"].map(str::to_owned).into(),
            env: BTreeMap::new(),
            volumes: BTreeMap::from([("/from", claimed(&data.claim)), ("/to", claimed(to))]),
        };
        let name = format!("copy-{to}");
        let pod = self.pod(doing, node, &name, None, copy)?;
        let pods = self.api();
        let created = pods.create(&PostParams::default(), &pod).await;
        created.of(doing, node, "cannot create a pod that copies its data")?;
        let status = match self.pods.started(&name).await {
            Ok(()) => self.pods.ended(&name).await.status,
            Err(reason) => reason,
        };
        if status != RunEnd::of_code(0).status {
            let log = pods.logs(&name, &LogParams::default()).await;
            let log = log.unwrap_or_default();
            return Err(ProviderError::Misplaced {
                doing,
                node: node.clone(),
                detail: format!("`cp` in the image {image} failed: {status}; {}", log.trim()),
            });
        }
        let deleted = api::delete(&pods, &name).await;
        deleted.of(doing, node, "cannot delete the pod that copied its data")
    }
}
