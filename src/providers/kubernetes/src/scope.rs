//! The scope of a cluster or a Job: the namespace, names, labels and owner of its objects, and its entry in the ledger.

use std::{
    collections::BTreeMap,
    env,
    hash::{DefaultHasher, Hash as _, Hasher as _},
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
};

use k8s_openapi::{
    api::core::v1::{ConfigMap, Namespace, Secret},
    apimachinery::pkg::apis::meta::v1::{ObjectMeta, OwnerReference},
};
use kube::{Api, Client, Error, ResourceExt as _, api::DynamicObject};
use serde_json::json;
use tracing::warn;
use trellis_bootstrap::{ProviderError, Resource, RunLedger, backend::LedgerEntry};
use trellis_domain::RunId;

use crate::{
    additions::{self, Additions},
    anchor::Anchors,
    api::{self, BACKEND, CLUSTER, JOB_ANCHOR, RUN, explain},
    connection::Connection,
    manifest::{self, typed},
};

/// The service account of the pods in our namespaces. It exists before the cluster creates the default one.
pub(crate) const ACCOUNT: &str = "nodes";

/// Where the objects of a cluster or a Job are, and how they are marked.
#[derive(Debug, Clone)]
pub(crate) struct Scope {
    /// The name of its [anchor](crate::anchor).
    pub(crate) anchor: String,
    /// Its namespace, if that is not ours.
    pub(crate) existing: Option<String>,
    run: RunId,
    /// Its anchor, once that exists.
    pub(crate) owner: Option<OwnerReference>,
}

/// A scope in the ledger of a run.
pub(crate) struct OwnedScope {
    client: Client,
    anchors: Anchors,
    name: String,
    entry: LedgerEntry,
    /// Whether its anchor may exist and be ours. A run on another machine may have the same name.
    may_exist: AtomicBool,
}

impl Scope {
    /// The scope of the cluster or Job with the unique `name`.
    pub(crate) fn new(name: &str, run: &RunId, additions: &Additions) -> Self {
        // In Jobs, runs that start in the same second have the same name, because each is process 1.
        let name = match env::var(JOB_ANCHOR) {
            Ok(job) => format!("{name}-{job}"),
            Err(_) => name.to_owned(),
        };
        Self {
            anchor: api::namespace(&name),
            existing: additions.existing_namespace().map(str::to_owned),
            run: run.clone(),
            owner: None,
        }
    }

    pub(crate) fn namespace(&self) -> &str {
        self.existing.as_deref().unwrap_or(&self.anchor)
    }

    /// The name of an object. In an existing namespace it has a prefix, since other clusters have the same nodes.
    pub(crate) fn name(&self, name: &str) -> String {
        if self.existing.is_none() {
            return name.to_owned();
        }
        let mut hash = DefaultHasher::new();
        self.anchor.hash(&mut hash);
        // The name of a service begins with a letter.
        format!("t{:08x}-{name}", hash.finish() >> 32)
    }

    /// The service account of nodes; `None` for the default one of an existing namespace.
    pub(crate) fn account(&self) -> Option<&'static str> {
        self.existing.is_none().then_some(ACCOUNT)
    }

    pub(crate) fn labels(&self) -> BTreeMap<String, String> {
        let labels = [(RUN, self.run.as_str()), (CLUSTER, &self.anchor)];
        labels
            .map(|(name, value)| (name.to_owned(), value.to_owned()))
            .into()
    }

    /// Selects its objects.
    pub(crate) fn selector(&self) -> String {
        format!("{CLUSTER}={}", self.anchor)
    }

    /// Makes an object one of this scope.
    pub(crate) fn mark(&self, object: &mut ObjectMeta) {
        object.namespace = Some(self.namespace().to_owned());
        object.labels.get_or_insert_default().extend(self.labels());
        if let Some(owner) = self.owner.clone().filter(|_| self.existing.is_some()) {
            object.owner_references.get_or_insert_default().push(owner);
        }
    }

    /// The manifest of its anchor.
    ///
    /// # Errors
    /// Additions that do not fit a namespace.
    pub(crate) fn anchor_manifest(&self, additions: &Additions) -> Result<DynamicObject, String> {
        let mut manifest = manifest::heartbeat();
        manifest["metadata"]["name"] = json!(self.anchor);
        manifest["metadata"]["labels"] = json!(self.labels());
        manifest["metadata"]["namespace"] = json!(self.existing);
        Ok(typed(match self.existing {
            Some(_) => json!(typed::<ConfigMap>(manifest)),
            None => json!(additions::object::<Namespace>(
                manifest,
                &additions.namespace
            )?),
        }))
    }
}

impl OwnedScope {
    /// Adds `scope` to the ledger, with its context.
    pub(crate) fn new(
        connection: &Connection,
        ledger: &Arc<RunLedger>,
        scope: &Scope,
    ) -> Result<Self, ProviderError> {
        let (context, name) = (&connection.context, scope.anchor.clone());
        let (kind, id) = match &scope.existing {
            Some(namespace) => ("config map", format!("{context}@{namespace}/{name}")),
            None => ("namespace", format!("{context}@{name}")),
        };
        Ok(Self {
            entry: LedgerEntry::record(ledger, BACKEND, kind, &id)?,
            client: connection.client.clone(),
            anchors: Anchors::new(connection.client.clone(), scope.existing.as_deref()),
            name,
            may_exist: AtomicBool::new(false),
        })
    }

    /// The context and the existing namespace of an entry of the ledger. Earlier releases recorded neither.
    pub(crate) fn place_of(resource: &Resource) -> (Option<&str>, Option<&str>) {
        let (context, name) = resource.id.rsplit_once('@').unwrap_or(("", &resource.id));
        let namespace = name.split_once('/').map(|(namespace, _)| namespace);
        (Some(context).filter(|it| !it.is_empty()), namespace)
    }

    /// Creates the anchor, and makes it the owner of `scope`. A new namespace gets the service account and the pull secrets of its pods.
    pub(crate) async fn create(
        &self,
        scope: &mut Scope,
        additions: &Additions,
    ) -> Result<(), String> {
        let anchor = scope.anchor_manifest(additions)?;
        let created = self.create_anchor(anchor).await;
        let created = created.map_err(|error| self.refusal(&error))?;
        scope.owner = Some(self.reference(&created));
        if scope.existing.is_none() {
            let furnished = self.furnish(scope, &additions.pull_secrets()).await;
            furnished
                .map_err(|error| format!("cannot prepare a namespace ({})", explain(&error)))?;
        }
        Ok(())
    }

    /// Renews the heartbeat. Never returns.
    pub(crate) fn keep_alive(&self) -> impl Future<Output = ()> + use<> {
        self.anchors.clone().keep_alive(self.name.clone())
    }

    /// Begins to delete its objects, and removes it from the ledger. Returns the errors.
    pub(crate) async fn remove(&self) -> Vec<String> {
        let mut left = Vec::new();
        if self.may_exist.load(Ordering::Relaxed) {
            left.extend(self.anchors.delete(&self.name).await.err());
        }
        self.entry.release(left)
    }

    async fn create_anchor(&self, mut anchor: DynamicObject) -> kube::Result<DynamicObject> {
        if let Ok(job) = env::var(JOB_ANCHOR) {
            // The ledger is lost with the Job, so the cluster deletes this anchor with that of the Job.
            let job = self.anchors.api.get(&job).await?;
            anchor.owner_references_mut().push(self.reference(&job));
        }
        self.may_exist.store(true, Ordering::Relaxed);
        let created = api::create(&self.anchors.api, &anchor).await;
        let is_refused = matches!(&created, Err(Error::Api(status)) if status.code < 500);
        self.may_exist.store(!is_refused, Ordering::Relaxed);
        created
    }

    fn refusal(&self, error: &Error) -> String {
        let (reason, namespace) = (explain(error), self.anchors.api.namespace());
        let is_forbidden = matches!(error, Error::Api(status) if status.is_forbidden());
        match namespace {
            Some(namespace) => format!(
                "cannot use the namespace {namespace} ({reason}); it must exist, and you need the Role in \"Use a shared Kubernetes cluster\" in the book"
            ),
            None if is_forbidden => format!(
                "cannot create a namespace ({reason}); to use an existing one, add `{{ kind: Namespace, metadata: {{ name: NAME }} }}` to the file of --kube-pod"
            ),
            None => format!("cannot create a namespace ({reason})"),
        }
    }

    fn reference(&self, anchor: &DynamicObject) -> OwnerReference {
        OwnerReference {
            api_version: self.anchors.resource.api_version.clone(),
            kind: self.anchors.resource.kind.clone(),
            name: anchor.name_any(),
            uid: anchor.uid().unwrap_or_default(),
            block_owner_deletion: self.anchors.api.namespace().map(|_| true),
            controller: None,
        }
    }

    async fn furnish(&self, scope: &Scope, pull_secrets: &[&str]) -> kube::Result<()> {
        let (client, namespace) = (&self.client, scope.namespace());
        let mut account = manifest::account(ACCOUNT);
        scope.mark(&mut account.metadata);
        api::create(&Api::namespaced(client.clone(), namespace), &account).await?;
        for name in pull_secrets {
            let original = Api::<Secret>::default_namespaced(client.clone());
            let mut secret = match original.get(name).await {
                Ok(secret) => secret,
                // An operator may provide it in every namespace. If not, the events of pods name it.
                Err(error) => {
                    warn!(name, error = explain(&error), "cannot copy a pull secret");
                    continue;
                }
            };
            secret.metadata = typed(json!({ "name": name }));
            scope.mark(&mut secret.metadata);
            match api::create(&Api::namespaced(client.clone(), namespace), &secret).await {
                Err(Error::Api(status)) if status.is_already_exists() => {}
                other => drop(other?),
            }
        }
        Ok(())
    }
}
