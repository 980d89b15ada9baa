//! A node: one store, one connection to NATS, and its part of the views of a group.
//!
//! Views are a fold of the stream, so two nodes that fold the same shard do no harm, and nothing has to be locked or handed over.
//! Nodes announce themselves in the bucket of the group (see `members`), and each derives from them which shards it keeps (see `control`).

mod control;
mod failure;
mod members;
mod pending;
mod planning;
mod reading;
mod status;
mod verify;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use parking_lot::Mutex;
use thiserror::Error;
use tokio::{
    runtime::Handle,
    sync::{Notify, watch},
    task::spawn_blocking,
    time::timeout,
};
use tokio_util::{sync::CancellationToken, task::TaskTracker};

pub(crate) use self::members::MEMBER_PREFIX;
pub use self::{
    members::{Held, Member, Members, Route},
    status::{GenerationStatus, NodeState, NodeStatus, Role},
    verify::{Verified, VerifyError},
};
use crate::{
    decisions::{Bucket, Decision, DecisionContext, DecisionError, ViewPlan},
    fold::{FoldHandle, FoldOptions, HeadStart, Tenancy},
    manifest::ProjectionManifest,
    metrics::Metrics,
    settings::Settings,
    storage::{Snapshot, StorageError, Target, ViewStore, open_or_migrate},
    stream::{StreamClient, StreamError},
    types::{ViewTable, ViewType},
};

/// The percentage of `memory_max` for cached views; the rest is for received events.
const CACHE_PERCENT: usize = 75;
/// How long a decision waits for the plan that it changes.
const DECIDED_WITHIN: Duration = Duration::from_secs(5);

/// Why a node cannot start.
#[derive(Debug, Error)]
pub enum StartError {
    /// The store cannot be opened.
    #[error(transparent)]
    Storage(#[from] StorageError),
    /// The address of the server is not valid.
    #[error(transparent)]
    Stream(#[from] StreamError),
}

/// A running node.
pub struct Node {
    pub(crate) settings: Settings,
    pub(crate) manifest: ProjectionManifest,
    pub(crate) metrics: Arc<Metrics>,
    store: Arc<ViewStore>,
    stream: StreamClient,
    bucket: Bucket,
    fold: FoldHandle,
    status: watch::Sender<NodeStatus>,
    members: watch::Sender<Members>,
    committed: watch::Receiver<u64>,
    /// Generations that are built for verification, each with the served one.
    checks: Mutex<BTreeMap<ViewTable, ViewTable>>,
    /// The ends of the head starts in the store, which are compared with the stream as checkpoints are.
    head_starts: BTreeSet<u64>,
    /// Wakes the control loop in `control`.
    changed: Arc<Notify>,
    stop: CancellationToken,
    tasks: TaskTracker,
}

impl Node {
    /// Opens the store and starts to fold events. Stored views can be read before the server is available.
    ///
    /// A store of an earlier format is migrated first, and the original is kept.
    ///
    /// # Errors
    /// The store cannot be opened or migrated, or the address of the server is not valid.
    pub async fn start(
        settings: &Settings,
        manifest: ProjectionManifest,
    ) -> Result<Arc<Self>, StartError> {
        let metrics = Arc::default();
        let changed = Arc::new(Notify::new());
        let stream = StreamClient::new(settings, Arc::clone(&changed)).await?;
        let target = Target {
            settings: settings.clone(),
            manifest: manifest.clone(),
            source: fold_options(settings).source,
            stream: stream.clone(),
            runtime: Handle::current(),
        };
        let store = spawn_blocking(move || open_or_migrate(&target)).await;
        let store = Arc::new(store.expect("opening the store does not panic")?);
        let pending = store.reader().read(|it| pending::load(it, &manifest))?;
        let head_starts = store.reader().read(head_starts)?;
        let status = watch::Sender::new(store.reader().read(NodeStatus::stored)?);
        let committing = watch::Sender::new(0);
        let committed = committing.subscribe();
        let fold = FoldHandle::start(
            Arc::clone(&store),
            fold_options(settings),
            Arc::clone(&metrics),
            status.clone(),
            committing,
            Arc::clone(&changed),
        );
        let node = Arc::new(Self {
            bucket: Bucket::new(stream.clone(), settings),
            settings: settings.clone(),
            manifest,
            metrics,
            store,
            stream,
            fold,
            status,
            members: watch::Sender::default(),
            committed,
            checks: Mutex::default(),
            head_starts,
            changed,
            stop: CancellationToken::new(),
            tasks: TaskTracker::new(),
        });
        let following = Arc::clone(&node);
        node.tasks.spawn(async move {
            let Self { stop, bucket, .. } = &*following;
            stop.run_until_cancelled(bucket.follow()).await;
        });
        node.tasks
            .spawn(Arc::clone(&node).run_control_loop(pending));
        node.tasks.spawn(Arc::clone(&node).stop_after_failure());
        node.tasks.close();
        Ok(node)
    }

    /// The status of the node, and its changes.
    pub fn status(&self) -> watch::Receiver<NodeStatus> {
        self.status.subscribe()
    }

    /// The store with the views.
    pub fn store(&self) -> Arc<ViewStore> {
        Arc::clone(&self.store)
    }

    /// The live nodes of the group.
    pub fn members(&self) -> watch::Receiver<Members> {
        self.members.subscribe()
    }

    /// Stores a decision, which all nodes follow. Returns the new plan of the views.
    ///
    /// # Errors
    /// The decision is refused, or cannot be stored now.
    pub async fn decide(&self, decision: Decision) -> Result<ViewPlan, DecisionError> {
        let decided = timeout(DECIDED_WITHIN, self.store_decision(&decision)).await;
        let plan = decided.unwrap_or(Err(DecisionError::Late))?;
        tracing::info!(?decision, "decided");
        Ok(plan)
    }

    /// Stops reading, commits the folded events, and acknowledges it. The store is closed when the node is dropped.
    pub async fn stop(&self) {
        self.stop.cancel();
        self.fold.stop();
        self.tasks.wait().await;
        let mut committed = self.committed.clone();
        // Closed when both threads have dropped the store.
        while committed.changed().await.is_ok() {}
        self.status
            .send_modify(|status| status.state = NodeState::Stopped);
    }

    /// Reads the store, and repeats a failed read once. After a second error, the node fails.
    pub(crate) fn read_store<T>(
        &self,
        read: impl FnMut(&Snapshot) -> Result<T, StorageError>,
    ) -> Result<T, StorageError> {
        let result = self.store.reader().read(read);
        result.inspect_err(|error| self.fail_reading(error))
    }

    async fn store_decision(&self, decision: &Decision) -> Result<ViewPlan, DecisionError> {
        let view_type = decision.projection();
        let declared = self.manifest.find(view_type.as_str());
        // A rebuild is how an operator confirms that the stream or the subjects have changed.
        if matches!(decision, Decision::Rebuild { .. })
            && declared.is_some()
            && self.bucket.refusal().is_some()
        {
            self.bucket.change_source(&self.key()).await?;
        }
        let mut entries = self.bucket.entries();
        loop {
            entries.borrow_and_update();
            let plan = self.plans().remove(view_type);
            if plan.is_none() && declared.is_none() {
                return Err(DecisionError::Unknown(view_type.clone()));
            }
            if let Some((plan, revision)) = plan {
                let decided = plan.decided(
                    decision,
                    &DecisionContext {
                        projection: declared,
                        last: self.status.borrow().stream_last,
                        is_complete: &|table| self.is_complete(table),
                    },
                )?;
                let key = plan_key(view_type);
                if self.bucket.update(&key, &decided, revision).await? {
                    return Ok(decided);
                }
            }
            // The plan is not known yet, or another node has just changed it.
            let _ = entries.changed().await;
        }
    }

    /// The plans of the bucket, with their revisions.
    pub(crate) fn plans(&self) -> BTreeMap<ViewType, (ViewPlan, u64)> {
        let entries = self.bucket.entries();
        if self.bucket.refusal().is_some() {
            return BTreeMap::new();
        }
        let entries = entries.borrow();
        let plans = entries.iter().filter_map(|(key, entry)| {
            let view_type = key.strip_prefix(PLAN_PREFIX)?;
            let plan = serde_json::from_slice(&entry.value);
            let plan = plan.inspect_err(|error| tracing::error!(%error, key, "not a plan"));
            Some((view_type.into(), (plan.ok()?, entry.revision)))
        });
        plans.collect()
    }
}

const PLAN_PREFIX: &str = "view.";

fn plan_key(view_type: &ViewType) -> String {
    format!("{PLAN_PREFIX}{view_type}")
}

fn head_starts(snapshot: &Snapshot) -> Result<BTreeSet<u64>, StorageError> {
    let mut ends = BTreeSet::new();
    for table in snapshot.tables()? {
        for checkpoint in snapshot.checkpoints(&table)? {
            ends.extend(HeadStart::split(&checkpoint.source).map(|(_, it)| it.end()));
        }
    }
    Ok(ends)
}

fn fold_options(settings: &Settings) -> FoldOptions {
    let tenancy = Tenancy {
        multi_tenant: settings.multi_tenant,
        default_tenant: settings.default_tenant.clone(),
        subject_token: settings.subject_tenant_token,
    };
    FoldOptions {
        source: format!(
            "{} {:?} {} {:?} {:?}",
            settings.stream,
            settings.subjects,
            tenancy.multi_tenant,
            tenancy.default_tenant.as_str(),
            tenancy.subject_token,
        ),
        tenancy,
        batch_events_max: settings.batch_events_max,
        batch_delay: settings.batch_delay,
        memory_max: settings.memory_max / 100 * CACHE_PERCENT,
        quarantine_events_max: settings.quarantine_events_max,
    }
}
