//! Puts a node under its supervisor, in a cluster that has them.

use std::sync::{Arc, atomic::Ordering};

use bollard::models::ContainerCreateBody;
use trellis_bootstrap::DynError;
use trellis_supervisor::Supervisor;

use super::Node;
use crate::{
    engine::failed,
    supervisors::{Link, Supervisors},
};

impl Node {
    /// Changes `body` so that the node runs under its supervisor, unless it is being prepared.
    pub(super) async fn supervise(&self, body: &mut ContainerCreateBody) -> Result<(), DynError> {
        let Some(supervisors) = &self.cluster.supervisors else {
            return Ok(());
        };
        let is_preparing = self.is_preparing.load(Ordering::Relaxed);
        if is_preparing || !self.data.lock().pending.is_empty() {
            self.forget_writes().await?;
        }
        if is_preparing {
            return Ok(());
        }
        self.running_supervisor(supervisors).await?;
        supervisors
            .enter(&self.cluster.docker, &self.link(), body)
            .await
    }

    /// Treats its writes so far as durable, before anything else changes its data.
    pub(super) async fn forget_writes(&self) -> Result<(), DynError> {
        if let Some(supervisor) = self.supervisor.get().cloned() {
            tokio::task::spawn_blocking(move || supervisor.forget()).await??;
        }
        Ok(())
    }

    pub(super) async fn running_supervisor(
        &self,
        supervisors: &Supervisors,
    ) -> Result<Arc<Supervisor>, DynError> {
        let start = async || {
            let (cluster, link) = (&self.cluster, self.link());
            let body = ContainerCreateBody {
                labels: Some(cluster.labels.clone()),
                ..supervisors.body(&link).await?
            };
            {
                // The engine fills the volume when it creates the first container with it.
                let _one_at_a_time = cluster.filling.lock().await;
                self.create_labelled_volume(link.volume.clone()).await?;
                // An earlier start may have failed halfway.
                self.remove_container(&link.container).await?;
                self.create_container(&link.container, body).await?;
            }
            let started = cluster.docker.start_container(&link.container, None).await;
            started.map_err(failed("cannot start its supervisor"))?;
            supervisors
                .connect(&cluster.docker, &link)
                .await
                .map(Arc::new)
        };
        self.supervisor.get_or_try_init(start).await.cloned()
    }

    fn link(&self) -> Link {
        let (project, host) = (&self.cluster.project, &self.host);
        Link {
            container: format!("{project}-{host}_supervisor"),
            // No host name has an underscore.
            volume: format!("{project}__supervisors"),
            socket: format!("{host}.socket"),
        }
    }
}
