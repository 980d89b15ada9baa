//! Our namespaces: their creation, heartbeat and deletion.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use k8s_openapi::api::core::v1::{Namespace, ServiceAccount};
use kube::{
    Api, Client, Resource as _, ResourceExt as _,
    api::{DeleteParams, ListParams, Patch, PatchParams, PostParams},
};
use tokio::time::{Instant, sleep};
use tracing::warn;
use trellis_bootstrap::{ProviderError, ReapReport, RunLedger, backend::LedgerEntry};

use crate::{
    api::{BACKEND, HEARTBEAT, HEARTBEAT_EVERY, RUN, explain, is_inside, is_missing, now},
    manifest,
};

/// A namespace in the ledger of a run.
pub(crate) struct OwnedNamespace {
    client: Client,
    entry: LedgerEntry,
    /// Whether a run on another machine has a namespace of this name.
    is_taken: AtomicBool,
}

impl OwnedNamespace {
    /// Adds the namespace `name` to the ledger.
    pub(crate) fn new(
        client: Client,
        ledger: Arc<RunLedger>,
        name: &str,
    ) -> Result<Self, ProviderError> {
        let entry = LedgerEntry::record(&ledger, BACKEND, "namespace", name)?;
        Ok(Self {
            client,
            entry,
            is_taken: AtomicBool::new(false),
        })
    }

    /// Creates it with the service account of its pods.
    pub(crate) async fn create(&self) -> kube::Result<Namespace> {
        let (name, create) = (self.entry.id(), PostParams::default());
        let namespaces: Api<Namespace> = Api::all(self.client.clone());
        let mut namespace = manifest::namespace(name, self.entry.run());
        if is_inside() {
            // The ledger is lost with the Job, so the cluster deletes this namespace with that of the Job.
            let job = namespaces.get(self.client.default_namespace()).await?;
            namespace.owner_references_mut().extend(job.owner_ref(&()));
        }
        let created = namespaces.create(&create, &namespace).await;
        let is_taken =
            matches!(&created, Err(kube::Error::Api(status)) if status.is_already_exists());
        self.is_taken.store(is_taken, Ordering::Relaxed);
        let created = created?;
        let accounts: Api<ServiceAccount> = Api::namespaced(self.client.clone(), name);
        accounts.create(&create, &manifest::account()).await?;
        Ok(created)
    }

    /// Begins to delete it, and removes it from the ledger. Returns the errors.
    pub(crate) async fn remove(&self) -> Vec<String> {
        let mut left = Vec::new();
        if !self.is_taken.load(Ordering::Relaxed) {
            left.extend(delete(&self.client, self.entry.id()).await.err());
        }
        self.entry.release(left)
    }
}

/// Begins to delete a namespace. The cluster completes it by itself. A missing one is not an error.
pub(crate) async fn delete(client: &Client, namespace: &str) -> Result<(), String> {
    let namespaces: Api<Namespace> = Api::all(client.clone());
    let deleted = namespaces.delete(namespace, &DeleteParams::default()).await;
    match deleted {
        Err(error) if !is_missing(&error) => {
            let error = explain(&error);
            Err(format!("namespace {namespace} ({error})"))
        }
        _ => Ok(()),
    }
}

/// Renews the heartbeat of a namespace. Never returns.
pub(crate) async fn keep_alive(client: Client, namespace: String) {
    let namespaces: Api<Namespace> = Api::all(client);
    let params = PatchParams::default();
    loop {
        sleep(HEARTBEAT_EVERY).await;
        let alive = Patch::Merge(manifest::heartbeat());
        let patched = namespaces.patch(&namespace, &params, &alive);
        if let Err(error) = patched.await {
            let error = explain(&error);
            warn!(namespace, error, "cannot renew the heartbeat of a cluster");
        }
    }
}

/// The namespaces of runs without a heartbeat for `age`.
///
/// # Errors
/// They cannot be listed.
pub(crate) async fn stale(client: &Client, age: Duration) -> Result<Vec<String>, String> {
    let namespaces: Api<Namespace> = Api::all(client.clone());
    let found = namespaces.list(&ListParams::default().labels(RUN)).await;
    let found = found.map_err(|error| format!("cannot list namespaces: {}", explain(&error)))?;
    let is_stale = |namespace: &Namespace| {
        let alive = namespace.annotations().get(HEARTBEAT);
        let alive = alive.and_then(|alive| alive.parse::<u64>().ok());
        let is_left = namespace.metadata.deletion_timestamp.is_none();
        is_left && alive.is_some_and(|alive| now().saturating_sub(alive) >= age.as_secs())
    };
    let stale = found.items.iter().filter(|namespace| is_stale(namespace));
    Ok(stale.map(Namespace::name_any).collect())
}

/// Deletes all namespaces of a killed run, and waits until they are gone. Returns the remaining ones.
pub(crate) async fn reap(client: &Client, run: &str) -> (ReapReport, Vec<String>) {
    /// The API server completes the last request of a killed client.
    const LAST_REQUEST_WITHIN: Duration = Duration::from_secs(1);
    /// The longest wait until a deleted namespace is gone.
    const GONE_WITHIN: Duration = Duration::from_mins(2);
    let mut report = ReapReport::default();
    let begun = Instant::now();
    let namespaces: Api<Namespace> = Api::all(client.clone());
    let labelled = ListParams::default().labels(&format!("{RUN}={run}"));
    loop {
        let found = match namespaces.list(&labelled).await {
            Ok(found) => found.items,
            Err(error) => {
                let error = format!("cannot list namespaces: {}", explain(&error));
                return (report, vec![error]);
            }
        };
        if found.is_empty() && begun.elapsed() >= LAST_REQUEST_WITHIN {
            return (report, Vec::new());
        }
        let mut left = Vec::new();
        for namespace in found {
            let name = namespace.name_any();
            if namespace.metadata.deletion_timestamp.is_none()
                && let Err(error) = delete(client, &name).await
            {
                left.push(error);
                continue;
            }
            let name = format!("namespace {name}");
            if !report.removed.contains(&name) {
                report.removed.push(name.clone());
            }
            left.push(format!("{name} (it is being deleted)"));
        }
        if begun.elapsed() > GONE_WITHIN {
            return (report, left);
        }
        sleep(LAST_REQUEST_WITHIN / 2).await;
    }
}
