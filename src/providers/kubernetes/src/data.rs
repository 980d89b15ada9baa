//! Copies the data of stopped nodes between claims, by a pod with the image of the node.

use std::collections::BTreeMap;

use kube::api::{LogParams, PostParams};
use trellis_bootstrap::{DynError, backend::RunEnd};
use trellis_docker::ContainerProgram;

use crate::{
    api::{self, failed},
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
    pub(crate) async fn copy_data(&self, data: &SavedData, to: &str) -> Result<(), DynError> {
        self.create_claim(to).await?;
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
        let pod = self.pod(&name, None, copy)?;
        let pods = self.api();
        let created = pods.create(&PostParams::default(), &pod).await;
        created.map_err(failed("cannot create a pod that copies its data"))?;
        let status = match self.pods.started(&name).await {
            Ok(()) => self.pods.ended(&name).await.status,
            Err(reason) => reason,
        };
        if status != RunEnd::of_code(0).status {
            let log = pods.logs(&name, &LogParams::default()).await;
            let log = log.unwrap_or_default();
            return Err(
                format!("`cp` in the image {image} failed: {status}; {}", log.trim()).into(),
            );
        }
        let deleted = api::delete(&pods, &name).await;
        deleted.map_err(failed("cannot delete the pod that copied its data"))
    }
}
