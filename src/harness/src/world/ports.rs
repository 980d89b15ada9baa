//! Ports: they connect the steps of a subject to an application, and add their sessions to the World.

use std::{any::Any, sync::Arc};

use trellis_bootstrap::Application;
use trellis_macros::async_trait;
use trellis_runtime::Cluster;
use trellis_sessions::StepResult;

use super::TrellisWorld;

/// Connects the steps of one subject to an application.
#[async_trait]
pub trait Port: Any + Send + Sync {
    /// The names of the [`Subject`](crate::phrase::Subject)s that it supports.
    fn subjects(&self) -> Vec<&'static str>;

    /// The application for a cluster that is about to start, if it depends on earlier steps.
    ///
    /// # Errors
    /// A setting of the scenario that the application does not support.
    async fn application(
        &self,
        world: &mut TrellisWorld,
    ) -> StepResult<Option<Arc<dyn Application>>> {
        let _ = world;
        Ok(None)
    }

    /// Adds the state of the steps to the World of a cluster that has just started, with [`TrellisWorld::add_session`].
    fn connect(&self, world: &mut TrellisWorld, cluster: &Cluster);
}
