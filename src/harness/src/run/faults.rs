//! Tries before the run whether the backend can inject the faults of the scenarios.

use std::{collections::HashMap, sync::Arc};

use trellis_bootstrap::{Deployer, PortAccess, ProviderError, in_one_line};
use trellis_sessions::Program;

use super::{
    HarnessError,
    options::{HarnessOptions, Missing},
};
use crate::world::Plans;

/// Marks the scenarios whose faults this machine denies, like those that lack a program.
///
/// # Errors
/// Faults that the backend never supports; or denied ones, unless such scenarios are skipped.
pub(crate) async fn check(
    plans: &mut Plans,
    backend: &Arc<dyn Deployer>,
    options: &HarnessOptions,
) -> Result<(), HarnessError> {
    let plans = plans.iter_mut();
    let plans = plans.filter(|(_, plan)| plan.faults.is_needed() && plan.missing.is_empty());
    let mut plans: Vec<_> = plans.collect();
    plans.sort_by_key(|(scenario, _)| *scenario);
    let mut denials = HashMap::new();
    for (scenario, plan) in plans {
        let described = plan.described.values().next();
        let plain = described.map_or(backend, |described| &described.deployer);
        let refused = |error| HarnessError::Faults(scenario.to_string(), error);
        let deployer = plain.with_faults(&plan.faults).map_err(refused)?;
        // A dry run contacts no engine and no cluster.
        if options.dry_run && plain.port_access() != PortAccess::Local {
            continue;
        }
        let is_traced = plan.faults.syncs || plan.faults.clocks;
        let key = (
            plain.name(),
            plan.faults.network,
            plan.faults.disks,
            is_traced,
        );
        if let std::collections::hash_map::Entry::Vacant(entry) = denials.entry(key) {
            plain.check().await.map_err(refused)?;
            entry.insert(match deployer.check().await {
                Ok(()) => None,
                Err(error) if options.missing == Missing::Fail => return Err(refused(error)),
                Err(ProviderError::Backend { detail, .. }) => Some(detail),
                Err(error) => Some(in_one_line(&error)),
            });
        }
        let denied = |advice| Program::denied("support for its faults", advice);
        plan.missing.extend(denials[&key].clone().map(denied));
    }
    Ok(())
}
