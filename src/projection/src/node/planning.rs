//! The decisions that need no operator: generations for new programs, cutover and retirement.

use std::collections::BTreeSet;

use super::{Node, plan_key};
use crate::{
    decisions::{GenerationState, ViewPlan},
    settings::Cutover,
    types::{ViewTable, ViewType},
};

impl Node {
    /// Stores the plans that have changed.
    pub(super) async fn plan(&self) {
        let plans = self.plans();
        let mut withheld = BTreeSet::new();
        for projection in self.manifest.projections() {
            let view_type = &projection.table.view_type;
            let (plan, revision) = match plans.get(view_type) {
                None => (Some(ViewPlan::first(projection)), 0),
                Some((plan, revision)) => {
                    let next = || self.next_plan(view_type, plan, &mut withheld);
                    (plan.with(projection).or_else(next), *revision)
                }
            };
            let Some(plan) = plan else { continue };
            let key = plan_key(view_type);
            match self.bucket.update(&key, &plan, revision).await {
                Ok(true) => {
                    let newest = plan.generations.len();
                    tracing::info!(%view_type, served = plan.served, newest, "new plan");
                }
                // Another node has changed the plan first.
                Ok(false) => {}
                Err(error) => tracing::warn!(%error, "cannot store a plan"),
            }
        }
        self.status.send_if_modified(|status| {
            for table in withheld.difference(&status.withheld) {
                tracing::warn!(projection = %table, "not served, because it may lack events; see projection status");
            }
            std::mem::replace(&mut status.withheld, withheld) != status.withheld
        });
    }

    /// Serves the newest generation as soon as it is complete, and retires old ones after `keep_old`.
    ///
    /// A generation that may have passed over an accepted gap is `withheld` instead: the served one may be the only place that has those events.
    fn next_plan(
        &self,
        view_type: &ViewType,
        plan: &ViewPlan,
        withheld: &mut BTreeSet<ViewTable>,
    ) -> Option<ViewPlan> {
        let mut next = plan.clone();
        let newest = plan.generations.iter().next_back();
        let newest = newest.filter(|(number, generation)| {
            **number > plan.served && generation.state == GenerationState::Kept
        });
        if let Some((number, generation)) = newest
            && let table = ViewTable::new(view_type, *number)
            && self.is_complete(&table)
        {
            let first = self.status.borrow().stream_first;
            if generation.from < plan.gap && first.is_none_or(|first| generation.from < first) {
                withheld.insert(table);
            } else if self.settings.cutover == Cutover::Automatic {
                next.serve(*number);
            }
        }
        next.retire_old(self.settings.keep_old.as_secs());
        (next != *plan).then_some(next)
    }
}
