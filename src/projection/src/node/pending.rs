//! Pending plans: the decisions of a migrated store, which must be in the bucket before the node follows the bucket.
//!
//! Otherwise the node would remove the migrated generations, because no plan names them.

use std::collections::BTreeMap;

use super::{Node, plan_key};
use crate::{
    decisions::ViewPlan,
    fold::Input,
    manifest::ProjectionManifest,
    storage::{Snapshot, StorageError},
    types::{ViewTable, ViewType},
};

pub(super) type PendingPlans = BTreeMap<ViewType, ViewPlan>;

/// The pending plans of the projections in `manifest`.
pub(super) fn load(
    snapshot: &Snapshot,
    manifest: &ProjectionManifest,
) -> Result<PendingPlans, StorageError> {
    let mut pending = PendingPlans::new();
    for projection in manifest.projections() {
        let view_type = &projection.table.view_type;
        let plan = snapshot.pending_plan(view_type)?;
        pending.extend(plan.map(|plan| (view_type.clone(), plan)));
    }
    Ok(pending)
}

impl Node {
    /// Adds the `pending` plans to those of the bucket, and removes each that is stored there.
    ///
    /// # Errors
    /// Why the node must wait. Plans that are left without an error are tried again.
    pub(super) async fn publish_pending(&self, pending: &mut PendingPlans) -> Result<(), String> {
        while let Some(entry) = pending.first_entry() {
            let (view_type, own) = (entry.key().clone(), entry.get());
            let (plan, revision) = match self.plans().remove(&view_type) {
                None => (Some(own.clone()), 0),
                Some((plan, revision)) => (plan.joined(own), revision),
            };
            let plan = plan.ok_or_else(|| {
                format!(
                    "the migrated store serves {}, which the group {} has retired or uses for another program; set another group to keep these views, or an empty storage_path to follow the group",
                    ViewTable::new(&view_type, own.served),
                    self.settings.group
                )
            })?;
            let stored = self
                .bucket
                .update(&plan_key(&view_type), &plan, revision)
                .await;
            if !stored.map_err(|error| readable::in_one_line(&error))? {
                // Another node has changed the plan first.
                return Ok(());
            }
            tracing::info!(%view_type, served = plan.served, "stored the decisions of the migrated store");
            self.fold.send(Input::PlanPublished(view_type));
            entry.remove();
        }
        Ok(())
    }
}
