//! Random faults as a workload.

use std::{fmt, time::Duration};

use async_trait::async_trait;

use crate::{Context, FaultKind, Plan, Schedule, StepError, StepResult, Workload};

/// Injects the [`Schedule`] that the seed of the scenario stands for. When it stops, all faults are healed.
#[derive(Debug, Clone)]
pub struct RandomFaults {
    kinds: Vec<FaultKind>,
    duration: Duration,
}

impl RandomFaults {
    /// Faults of these kinds, for `duration` or until the workloads stop.
    pub fn of(kinds: impl IntoIterator<Item = FaultKind>, duration: Duration) -> Self {
        let kinds = kinds.into_iter().collect();
        Self { kinds, duration }
    }
}

impl fmt::Display for RandomFaults {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let kinds: Vec<String> = self.kinds.iter().map(ToString::to_string).collect();
        write!(f, "random {} for {:?}", kinds.join(", "), self.duration)
    }
}

#[async_trait]
impl Workload for RandomFaults {
    fn plan(&self, plan: &mut Plan) {
        if let Err(mistake) = Schedule::check(&self.kinds, self.duration) {
            plan.refuse(format!("{self}: {mistake}"));
        }
        let nodes = plan.nodes.clone();
        if nodes.len() <= usize::from(self.kinds.contains(&FaultKind::Partitions)) {
            plan.refuse(format!("{self}: the scenario starts too few nodes"));
        }
        for operation in self.kinds.iter().flat_map(|kind| kind.operations()) {
            plan.require_operation(self, *operation, &nodes);
        }
    }

    async fn run(&self, context: &Context) -> StepResult {
        let schedule = Schedule::draw(context, 0, &self.kinds, self.duration)?;
        // Each kind is in one of the first rounds.
        if schedule.inject(context).await? < self.kinds.len() && !context.interrupt.is_cancelled() {
            let text =
                "the workloads ended before each kind of fault had happened; run them longer";
            return Err(StepError::new(text));
        }
        Ok(())
    }
}
