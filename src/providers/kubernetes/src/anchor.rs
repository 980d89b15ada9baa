//! Anchors: their heartbeat, their deletion, and the search for those of killed runs.
//!
//! An anchor is the object with which Kubernetes deletes all others of a cluster or a Job: its namespace, or a config map that owns them in an existing namespace.

use std::time::Duration;

use k8s_openapi::api::core::v1::{ConfigMap, Namespace};
use kube::{
    Api, Client, ResourceExt as _,
    api::{ApiResource, DeleteParams, DynamicObject, ListParams, Patch, PatchParams},
};
use tokio::time::{Instant, sleep};
use tracing::warn;
use trellis_bootstrap::ReapReport;

use crate::{
    api::{HEARTBEAT, HEARTBEAT_EVERY, RUN, explain, is_missing, now},
    manifest,
};

/// The namespaces of a Kubernetes cluster, or the config maps of one namespace.
#[derive(Clone)]
pub(crate) struct Anchors {
    pub(crate) api: Api<DynamicObject>,
    pub(crate) resource: ApiResource,
}

impl Anchors {
    pub(crate) fn new(client: Client, existing_namespace: Option<&str>) -> Self {
        let Some(namespace) = existing_namespace else {
            let resource = ApiResource::erase::<Namespace>(&());
            let api = Api::all_with(client, &resource);
            return Self { api, resource };
        };
        let resource = ApiResource::erase::<ConfigMap>(&());
        let api = Api::namespaced_with(client, namespace, &resource);
        Self { api, resource }
    }

    /// The anchor `name` in messages.
    pub(crate) fn describe(&self, name: &str) -> String {
        match self.api.namespace() {
            Some(namespace) => format!("config map {namespace}/{name} with its objects"),
            None => format!("namespace {name}"),
        }
    }

    /// Begins to delete an anchor. The cluster completes it by itself. A missing one is not an error.
    pub(crate) async fn delete(&self, name: &str) -> Result<(), String> {
        let params = match self.api.namespace() {
            // Like a namespace, it then stays until its objects are gone.
            Some(_) => DeleteParams::foreground(),
            None => DeleteParams::default(),
        };
        match self.api.delete(name, &params).await {
            Err(error) if !is_missing(&error) => {
                Err(format!("{} ({})", self.describe(name), explain(&error)))
            }
            _ => Ok(()),
        }
    }

    /// Renews the heartbeat of the anchor `name`. Never returns.
    pub(crate) async fn keep_alive(self, name: String) {
        let params = PatchParams::default();
        loop {
            sleep(HEARTBEAT_EVERY).await;
            let alive = Patch::Merge(manifest::heartbeat());
            if let Err(error) = self.api.patch(&name, &params, &alive).await {
                let error = explain(&error);
                warn!(name, error, "cannot renew the heartbeat of a cluster");
            }
        }
    }

    /// The anchors of runs without a heartbeat for `age`.
    ///
    /// # Errors
    /// They cannot be listed.
    pub(crate) async fn stale(&self, age: Duration) -> Result<Vec<String>, String> {
        let is_stale = |anchor: &&DynamicObject| {
            let alive = anchor.annotations().get(HEARTBEAT);
            let alive = alive.and_then(|alive| alive.parse::<u64>().ok());
            let is_left = anchor.metadata.deletion_timestamp.is_none();
            is_left && alive.is_some_and(|alive| now().saturating_sub(alive) >= age.as_secs())
        };
        let found = self.list(RUN).await?;
        let stale = found.iter().filter(is_stale);
        Ok(stale.map(DynamicObject::name_any).collect())
    }

    /// Deletes all anchors of a killed run, adds them to `report`, and waits until they are gone. Returns the remaining ones.
    pub(crate) async fn reap(&self, run: &str, report: &mut ReapReport) -> Vec<String> {
        /// The API server completes the last request of a killed client.
        const LAST_REQUEST_WITHIN: Duration = Duration::from_secs(1);
        /// The longest wait until a deleted anchor is gone.
        const GONE_WITHIN: Duration = Duration::from_mins(2);
        let begun = Instant::now();
        loop {
            let found = match self.list(&format!("{RUN}={run}")).await {
                Ok(found) => found,
                Err(error) => return vec![error],
            };
            if found.is_empty() && begun.elapsed() >= LAST_REQUEST_WITHIN {
                return Vec::new();
            }
            let mut left = Vec::new();
            for anchor in found {
                let name = anchor.name_any();
                if anchor.metadata.deletion_timestamp.is_none()
                    && let Err(error) = self.delete(&name).await
                {
                    left.push(error);
                    continue;
                }
                let name = self.describe(&name);
                if !report.removed.contains(&name) {
                    report.removed.push(name.clone());
                }
                left.push(format!("{name} (it is being deleted)"));
            }
            if begun.elapsed() > GONE_WITHIN {
                return left;
            }
            sleep(LAST_REQUEST_WITHIN / 2).await;
        }
    }

    async fn list(&self, labels: &str) -> Result<Vec<DynamicObject>, String> {
        let found = self.api.list(&ListParams::default().labels(labels)).await;
        let kind = &self.resource.plural;
        let found = found.map_err(|error| format!("cannot list {kind}: {}", explain(&error)))?;
        Ok(found.items)
    }
}
