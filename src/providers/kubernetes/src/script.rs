//! Pods that run one shell script in the image of a node.

use std::{collections::BTreeMap, time::Duration};

use k8s_openapi::api::core::v1::Pod;
use kube::api::LogParams;
use serde_json::Value;
use tokio::time::timeout;
use trellis_bootstrap::{DynError, backend::RunEnd};
use trellis_docker::ContainerProgram;

use crate::{
    api::{self, CONTAINER, STARTED_WITHIN},
    cluster::Cluster,
    events,
    manifest::Container,
    pods::PodState,
    tools::Tools,
};

/// A script, and where it runs.
pub(crate) struct Script<'a> {
    pub(crate) program: &'a ContainerProgram,
    pub(crate) tools: &'a Tools,
    pub(crate) text: &'a str,
    /// The volumes by the folder where they are mounted.
    pub(crate) volumes: BTreeMap<&'static str, Value>,
}

/// Why a script did not succeed.
pub(crate) enum ScriptError {
    /// It has failed, or can never start.
    Failed(String),
    /// Its pod was refused, or is late.
    NotRun(String),
}

impl Cluster {
    /// Runs `script` in the pod `name`, and deletes that.
    ///
    /// With `delay_max`, the pod is awaited only until its first delay, and for that time at most.
    pub(crate) async fn run(
        &self,
        name: &str,
        script: Script<'_>,
        delay_max: Option<Duration>,
    ) -> Result<(), ScriptError> {
        let created = async { self.create_pod(self.script_pod(name, script)?).await };
        let created = created.await;
        created.map_err(|error| ScriptError::NotRun(error.to_string()))?;
        let result = self.result(name, delay_max).await;
        // After an error, the teardown removes it.
        let _ = api::delete(&self.api::<Pod>(), name).await;
        result
    }

    /// The manifest of the pod `name`, which runs `script`.
    pub(crate) fn script_pod(&self, name: &str, script: Script<'_>) -> Result<Pod, DynError> {
        let mut command = script.tools.shell(script.text);
        let container = Container {
            program: ContainerProgram {
                entrypoint: Some(command.remove(0)),
                ..script.program.clone()
            },
            args: command,
            env: BTreeMap::new(),
            volumes: script.volumes,
        };
        let mut pod = self.pod(name, None, container)?;
        script.tools.add_to(&mut pod);
        Ok(pod)
    }

    async fn result(&self, pod: &str, delay_max: Option<Duration>) -> Result<(), ScriptError> {
        if let Some(within) = delay_max {
            let is_delayed = self.pods.until(pod, |state| match state {
                PodState::Waiting | PodState::Running(_) => None,
                PodState::Unscheduled(_) | PodState::Delayed(_) => Some(true),
                PodState::Stuck(_) | PodState::Ended(_) | PodState::Removed(_) => Some(false),
            });
            if timeout(within, is_delayed).await.unwrap_or(true) {
                return Err(ScriptError::NotRun("its pod is delayed".to_owned()));
            }
        }
        let started = timeout(STARTED_WITHIN, self.pods.started(pod)).await;
        let Ok(started) = started else {
            let reason = format!("its pod did not start within {STARTED_WITHIN:?}");
            let reason = events::with_warnings(&reason, &self.api(), &[pod]).await;
            return Err(ScriptError::NotRun(reason));
        };
        started.map_err(ScriptError::Failed)?;
        let status = self.pods.ended(pod).await.status;
        if status == RunEnd::of_code(0).status {
            return Ok(());
        }
        let params = LogParams {
            container: Some(CONTAINER.to_owned()),
            ..LogParams::default()
        };
        let log = self.api::<Pod>().logs(pod, &params).await;
        let log = log.unwrap_or_default();
        Err(ScriptError::Failed(format!("{status}; {}", log.trim())))
    }
}
