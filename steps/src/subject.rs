//! Subjects: steps that only some applications support, and the ports that provide this support.

use std::{any::Any, sync::Arc};

use async_trait::async_trait;
use trellis_bootstrap::Application;
use trellis_domain::AppName;
use trellis_runtime::Cluster;

use crate::{StepResult, TrellisWorld};

/// The steps of one subject, such as key-value steps. Submit it with `cucumber::codegen::submit!`.
#[derive(Debug)]
pub struct Subject {
    /// Its name in messages, such as `key-value`.
    pub name: &'static str,
    /// The source file that declares it, as `file!()` gives it. Its steps are in there, or in the folder of the same name.
    pub file: &'static str,
}

cucumber::codegen::collect!(Subject);

impl Subject {
    /// The subjects of a step that is defined in the source file `path`.
    pub(crate) fn of(path: &str) -> impl Iterator<Item = &'static Self> {
        let all = cucumber::codegen::inventory::iter::<Self>.into_iter();
        all.filter(move |subject| path.starts_with(subject.file.trim_end_matches(".rs")))
    }
}

/// Connects the steps of one subject to an application.
#[async_trait]
pub trait Port: Any + Send + Sync {
    /// The names of the [`Subject`]s that it supports.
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

/// The error for steps of the subject `name` that `app` does not support.
pub(crate) fn unsupported(app: &AppName, name: &str) -> String {
    format!("the application {app} does not support {name} steps")
}
