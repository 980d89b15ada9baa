//! Runs step functions, for the runner and for composite steps.

use std::{sync::Arc, time::Duration};

use cucumber::gherkin::Step;
use trellis_clock::Instant;
use trellis_domain::{Operation, VerdictKind};
use trellis_report::ClusterEvent;
use trellis_runtime::Journal;
use trellis_scenario::{UndeclaredFaults, Upcoming};
use trellis_sessions::{StepError, StepResult, background_failure};
use trellis_watch::Awaited;

use super::{
    Attempt, ClusterKey, Marks, TrellisWorld,
    definitions::{Definition, Definitions, Found},
    names::filled,
    split_step, stated_time,
};
use crate::phrase::{Absence, Effect, Meaning, NodeRef, StepArguments, parsed_steps};

/// Shorter stalls in one step would only fill the journal.
const NOTED_STALL_MIN: Duration = Duration::from_secs(2);
/// A shorter wait before an action is not worth a note.
const NOTED_DELAY_MIN: Duration = Duration::from_secs(1);

/// Records the start of a step of a feature, unless background work has failed before.
pub(crate) fn begin_step(world: &mut TrellisWorld, step: &Step) -> StepResult<RunningStep> {
    if let Some(failure) = background_failure(&world.attempt.journal) {
        return Err(failure.within("not run, since the scenario has failed"));
    }
    let Attempt {
        journal,
        steps,
        plan,
        ..
    } = &mut world.attempt;
    journal.begin_step(with_keyword(step));
    steps.begun += 1;
    if steps.begun > plan.last_allowance {
        journal.allow_no_further_alarms();
    }
    steps.begun_us = journal.elapsed_us();
    steps.windows.begin_step(step);
    journal.attach(ClusterEvent::StepBegan { step: steps.begun });
    Ok(RunningStep {
        journal: journal.clone(),
        number: steps.begun,
        begun: Instant::now(),
    })
}

/// The step as it is written.
pub(crate) fn with_keyword(step: &Step) -> String {
    format!("{} {}", step.keyword.trim(), step.value)
}

fn definition_of(step: &Step) -> StepResult<(&'static Definition, Arc<Vec<String>>)> {
    let problem = match Definitions::get().find(&step.value) {
        Found::One(definition, arguments) => return Ok((definition, arguments)),
        Found::Undefined(_) => "undefined",
        Found::Ambiguous(_) => "ambiguous",
    };
    Err(StepError::mistake(format!(
        "{problem} step: {:?}",
        step.value
    )))
}

/// Whether `step` starts nodes, and does nothing else to them.
pub(crate) fn only_starts(step: &Step) -> bool {
    let step = &*split_step(step).1;
    let Ok((definition, values)) = &definition_of(step) else {
        return false;
    };
    let meaning = definition.meaning(&StepArguments { step, values });
    let effects = meaning.unwrap_or_default().effects;
    let operations = effects.iter().filter_map(Effect::operation);
    operations.eq([Operation::Start])
}

/// The nodes that a step names.
pub(super) fn targets_of(meaning: &Meaning) -> Vec<NodeRef> {
    let effects = meaning.effects.iter().cloned();
    let targets = effects.filter_map(|effect| match effect {
        Effect::Does(_, node) | Effect::Mentions(node) | Effect::MentionsAny(node) => Some(node),
        Effect::Starts(name) => Some(NodeRef::Named(name)),
        _ => None,
    });
    targets.collect()
}

/// Records when a step begins, and when it ends in any way.
pub(crate) struct RunningStep {
    journal: Journal,
    number: u64,
    begun: Instant,
}

impl Drop for RunningStep {
    fn drop(&mut self) {
        let stalled = self.begun.stalled();
        if stalled >= NOTED_STALL_MIN {
            let seconds = stalled.as_secs_f64();
            self.journal
                .note(format!("Trellis stalled for {seconds:.1} s"));
        }
        self.journal
            .attach(ClusterEvent::StepEnded { step: self.number });
    }
}

impl TrellisWorld {
    /// Runs `steps` one after the other, as in a feature, with their tables and doc strings.
    ///
    /// # Errors
    /// The first step that fails, or is undefined.
    pub async fn run(&mut self, steps: &str) -> StepResult {
        for step in parsed_steps(steps)? {
            let (definition, _) = definition_of(&split_step(&step).1)?;
            if definition.composite.is_some() {
                let text = "`world.run` cannot run a step that has `expands!`; list it in the `expands!` of the calling step";
                return Err(StepError::mistake(text).within(&step.value));
            }
            let ran = self.run_aimed(&step, false).await;
            ran.map_err(|error| error.within(&step.value))?;
        }
        Ok(())
    }

    /// Calls the function of `step`, which the check has seen.
    pub(crate) async fn run_defined(&mut self, step: &Step) -> StepResult {
        self.run_aimed(step, true).await
    }

    /// Calls the function of `step` in its cluster.
    async fn run_aimed(&mut self, step: &Step, is_checked: bool) -> StepResult {
        let (named, step) = split_step(step);
        let (definition, values) = definition_of(&step)?;
        let step = &StepArguments {
            step: &step,
            values: &values,
        };
        let meaning = definition.meaning(step).unwrap_or_default();
        let nodes = definition.deciding_nodes(&values, &meaning, self.running.is_some());
        let key = named.clone().or_else(|| self.key_of(&nodes));
        let of_load = named.clone().or_else(|| self.current.clone());
        let mut world = self.aim_at(&key)?;
        if definition.keeps_load() {
            world.of_load = of_load;
        }
        if named.is_some() || definition.needs_sessions(&meaning) {
            Box::pin(world.observe_dependency()).await?;
        }
        let lacking = || world.app().ok()?.lacking_kv_for(definition.declaration?);
        if let Some(message) = (!is_checked).then(lacking).flatten() {
            return Err(StepError::mistake(message));
        }
        world.call(definition, step, &meaning).await?;
        for key in world.cluster_keys() {
            Box::pin(world.turn_to(&key).confirm_restored()).await?;
        }
        Ok(())
    }

    async fn call(
        &mut self,
        definition: &Definition,
        step: &StepArguments<'_>,
        meaning: &Meaning,
    ) -> StepResult {
        let index = Box::pin(self.prepare(definition, step, meaning)).await?;
        let begun = Instant::now();
        self.attempt.steps.role_wait.send_replace(Duration::ZERO);
        // The plan has the checkpoints of all other steps.
        let is_declared = !definition.has_unknown_effects();
        if !is_declared && self.attempt.undeclared_faults.is_none() {
            let own = self.observations_of(&None).cloned();
            self.attempt.undeclared_faults = own.map(UndeclaredFaults::watch);
        }
        self.attempt.has_other_senders |= !definition.is_shipped();
        let fault_changes = (!definition.is_shipped()).then(|| self.fault_changes());
        let ran = UndeclaredFaults::of_step(is_declared, definition.call(self, step)).await;
        let ran = ran.map_err(|error| match error {
            // An error of the operating system or of another library, or a bug of Trellis.
            error if error.kind().is_none() && definition.is_shipped() => {
                error.with_kind(VerdictKind::Environment)
            }
            error if error.kind() == Some(VerdictKind::Violation) => {
                error.with_kind(self.attempt.journal.blame(VerdictKind::Violation))
            }
            error => error,
        });
        if fault_changes.is_some_and(|before| before != self.fault_changes()) {
            self.attempt.steps.windows.note_fault(index);
        }
        self.attempt.steps.windows.end(index);
        stated_time::judged(definition, step.values, begun, ran)
    }

    /// How often a fault has begun or ended so far.
    fn fault_changes(&self) -> usize {
        self.running().map_or(0, |running| {
            let view = running.owned.cluster().timeline().view();
            view.during(0, u64::MAX)
                .map(|it| 1 + usize::from(it.end_us.is_some()))
                .sum()
        })
    }

    /// Looks at the nodes before `step` changes them. Returns its index in the windows.
    async fn prepare(
        &mut self,
        definition: &Definition,
        step: &StepArguments<'_>,
        meaning: &Meaning,
    ) -> StepResult<usize> {
        let begun = Instant::now();
        let acts =
            !definition.is_assertion && !definition.declaration.is_some_and(|it| it.is_passive);
        let mut targets = Vec::new();
        if acts && self.cluster().is_ok() {
            targets = targets_of(meaning);
            for key in self.cluster_keys() {
                self.checkpoint(&key, step, &targets).await?;
            }
        }
        let settled = begun.elapsed();
        let marks = Marks::take(self, step, &targets).await?;
        if settled + marks.waited() >= NOTED_DELAY_MIN {
            let seconds = begun.elapsed().as_secs_f64();
            self.report(&format!("note: {:?} began {seconds:.1} s late, because Trellis waited for the nodes to respond", step.value));
        }
        let arguments: Vec<_> = step.values.iter().map(|it| filled(self, it)).collect();
        let windows = &mut self.attempt.steps.windows;
        Ok(windows.begin(definition, &arguments, meaning, self.current.clone(), marks))
    }

    /// Settles the background work of `cluster` before `step` acts on the system.
    async fn checkpoint(
        &self,
        cluster: &ClusterKey,
        step: &Step,
        targets: &[NodeRef],
    ) -> StepResult {
        let Some(observations) = self.observations_of(cluster) else {
            return Ok(());
        };
        let key = (self.attempt.steps.begun, step.value.clone());
        let plan = &self.attempt.plan;
        let mut upcoming = plan.lasting_faults.get(&key).copied();
        if *cluster != self.current {
            // Its nodes go on, but may depend on those of the step.
            upcoming = upcoming.map(|_| Upcoming::LastingFault);
        }
        let absence = plan.probes.get(&(key, cluster.clone()));
        let settled = Box::pin(async {
            if let Some((kv, absence)) = observations.kv().zip(absence) {
                kv.spread_probe(*absence == Absence::OfDeletedKeys).await;
            }
            // The checkpoint of the scenario's own cluster covers the invariants of all.
            let has_sessions = observations.kv().is_some() || observations.chain().is_some();
            if cluster.is_some() && !(has_sessions && upcoming.is_some()) {
                return;
            }
            let names: Vec<_> = targets.iter().filter_map(NodeRef::name).cloned().collect();
            // Any node may have the role that a lasting fault is about to silence.
            let awaited = if targets.is_empty() || upcoming.is_some() && names.len() < targets.len()
            {
                Awaited::All
            } else {
                Awaited::Nodes(names)
            };
            observations
                .checkpoint_for(upcoming.unwrap_or(Upcoming::Action), &awaited)
                .await;
        });
        self.interruptible(settled).await
    }
}
