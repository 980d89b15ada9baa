//! The files of a node: its configuration, and its data on a volume, with saved copies.

use bollard::{
    errors::Error,
    models::{Mount, VolumeCreateRequest},
    query_parameters::RemoveVolumeOptions,
};
use trellis_bootstrap::{ArtifactFile, DynError};
use trellis_domain::NodeName;

use super::Node;
use crate::{
    engine::{failed, is_missing},
    files::{DATA, HOME, copy, idle_body, upload_config, upload_data, volume_mount},
    owner::Owner,
};

/// The state of a data folder.
#[derive(Debug, Clone, Default)]
pub(super) struct DataState {
    /// Whether it has its owner and mode.
    is_prepared: bool,
    /// The files that it gets with the next start.
    pub(super) pending: Vec<ArtifactFile>,
}

impl Node {
    /// Gives a new container its configuration and the pending data.
    pub(super) async fn upload(&self, config: &[ArtifactFile]) -> Result<(), Error> {
        let (docker, container) = (&self.cluster.docker, self.container.name.as_str());
        let owner = Owner::of(docker, container).await?;
        let data = self.data.lock().clone();
        upload_config(docker, container, config, owner, !data.is_prepared).await?;
        if !data.pending.is_empty() {
            upload_data(docker, container, &data.pending, owner).await?;
        }
        *self.data.lock() = DataState {
            is_prepared: true,
            pending: Vec::new(),
        };
        Ok(())
    }

    /// Creates the data volume, unless it exists. Podman would create it without labels.
    pub(super) async fn create_volume(&self) -> Result<(), DynError> {
        if self.data.lock().is_prepared {
            return Ok(());
        }
        self.create_labelled_volume(self.volume()).await
    }

    pub(super) async fn create_labelled_volume(&self, name: String) -> Result<(), DynError> {
        let request = VolumeCreateRequest {
            name: Some(name),
            labels: Some(self.cluster.labels.clone()),
            ..VolumeCreateRequest::default()
        };
        let created = self.cluster.docker.create_volume(request).await;
        created
            .map(drop)
            .map_err(failed("cannot create its volume"))
    }

    pub(super) fn data_mount(&self) -> Mount {
        volume_mount(self.volume(), DATA)
    }

    fn volume(&self) -> String {
        format!("{}_{}", self.cluster.project, self.host)
    }

    /// Copies the data to a container that is never started.
    pub(super) async fn save(&self, label: &str) -> Result<(), DynError> {
        let (docker, container) = (&self.cluster.docker, self.container.name.as_str());
        let saved = format!("{container}-copy-{:08x}", fastrand::u32(..));
        // A volume without a name is removed with its container.
        let volume = Mount {
            source: None,
            ..self.data_mount()
        };
        self.create_idle(&saved, container, volume).await?;
        let copied = copy(docker, (container, &saved), HOME, "data").await;
        copied.map_err(failed("cannot copy its data"))?;
        match self.cluster.copies.insert(label, &self.name, saved) {
            Some(replaced) => self.remove_container(&replaced).await,
            None => Ok(()),
        }
    }

    /// Replaces the data by the copy of `source`.
    pub(super) async fn restore(&self, label: &str, source: &NodeName) -> Result<(), DynError> {
        let saved = self.cluster.copies.find(label, source)?;
        let (docker, container) = (&self.cluster.docker, self.container.name.as_str());
        self.forget_writes().await?;
        self.remove_container(container).await?;
        let volume = self.volume();
        let removed = docker.remove_volume(&volume, None::<RemoveVolumeOptions>);
        match removed.await {
            Err(error) if is_missing(&error) => {}
            other => other.map_err(failed("cannot remove its data"))?,
        }
        self.data.lock().is_prepared = false;
        self.create_volume().await?;
        self.create_idle(container, &saved, self.data_mount())
            .await?;
        let copied = copy(docker, (&saved, container), HOME, "data").await;
        copied.map_err(failed("cannot restore the copy"))?;
        self.data.lock().is_prepared = true;
        Ok(())
    }

    /// Creates a container with the image of the container `like`, which is never started.
    async fn create_idle(&self, name: &str, like: &str, data: Mount) -> Result<(), DynError> {
        let seen = self.cluster.docker.inspect_container(like, None);
        let detail = format!("cannot inspect container {like}");
        let seen = seen.await.map_err(failed(detail))?;
        let body = idle_body(seen.image, self.cluster.labels.clone(), vec![data]);
        self.create_container(name, body).await
    }
}
