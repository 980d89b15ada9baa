//! The `after` hook: judges an attempt, keeps its evidence, and releases its cluster.

use std::{path::Path, sync::Arc};

use cucumber::event::ScenarioFinished;
use trellis_bootstrap::{Progress as _, in_one_line};
use trellis_domain::VerdictKind;
use trellis_report::{ClusterEvent, Fact, mask_below};
use trellis_runtime::{Cluster, own_words};
use trellis_sessions::StepError;

use super::{Context, Evidence};
use crate::{
    run::{
        attempt::AttemptKey,
        bundle::Circumstances,
        log_lines::{self, NewLines},
        pause::Withdrawal,
        situation::Situation,
        tracker::{error_text, failed_step},
        transcript::Transcript,
    },
    world::{ScenarioRef, TrellisWorld},
};

/// The number of links in a failure report.
const LINKS_MAX: usize = 6;

type Incidents = Vec<(VerdictKind, ClusterEvent)>;

/// An attempt after its last step, before its nodes are stopped.
struct LastLook<'a> {
    finished: &'a ScenarioFinished,
    /// That of a start in the background.
    start_error: Option<StepError>,
    nodes: Option<String>,
    situation: Option<Situation>,
    new_lines: NewLines,
}

impl Context {
    /// Stops the nodes, keeps evidence, and releases all resources. Fails the scenario on an unexpected incident or a leaked resource.
    pub(in crate::run) async fn after(
        self: Arc<Self>,
        target: ScenarioRef<'_>,
        finished: &ScenarioFinished,
        world: Option<&mut TrellisWorld>,
    ) {
        // These are missing if the run was stopped before the scenario began, or while it was queued.
        let Some(world) = world else { return };
        let Some(transcript) = world.extension::<Transcript>().cloned() else {
            return;
        };
        let key = AttemptKey {
            scenario: target.key(),
            attempt: world.attempt.number,
        };
        transcript.set_step("stopping its nodes");
        let look = LastLook::take(world, finished).await;
        let has_passed_steps = look.has_passed_steps();
        let paused = self.pause(world, &key, target, &look).await;
        let at_halt = world.halt(has_passed_steps).await;
        // What the user does to the nodes during a pause is not part of the failure.
        let (mut evidence, incidents, withdrawal) =
            paused.unwrap_or_else(|| (look.evidence(world, &at_halt), at_halt, None));
        if !incidents.is_empty() {
            // The event log also has the ends and alarms that a fault or a step allows.
            world.observe(Fact::INCIDENTS, events(&incidents));
        }
        let passed = !look.has_failed(&incidents);
        let has_failed = !passed && !self.is_interrupted(&key);
        // A flaky scenario needs its evidence, too.
        let keep = self.keep || !passed || (key.attempt > 1 && self.repeat.is_none());
        if keep {
            collect(world).await;
        }
        if has_failed && self.keeps_data {
            evidence.data = Some(keep_data(world).await);
        }
        if has_failed && self.pauser.is_some() && self.paused(&key).is_none() {
            transcript.note("not paused: no cluster was running when the failure was found");
        }
        self.note_missing(world);
        transcript.evidence(world, false);
        // A cluster may report an eviction only after a step has failed because of it.
        let failed_as = world
            .attempt
            .failed_as
            .map(|kind| world.journal().blame(kind));
        let circumstances = Circumstances::of(world);
        let released = world.release().await;
        if let Some(withdrawal) = withdrawal {
            withdrawal.await;
        }
        if !keep && released.is_ok() {
            self.remove_folder(&world.attempt.folder).await;
            return;
        }
        let folder = world.attempt.folder.clone();
        let masked = tokio::task::spawn_blocking(move || mask_below(&folder)).await;
        let masked = masked.map_err(std::io::Error::other).flatten();
        let masked = masked
            .map_err(|error| StepError::from(error).within("cannot mask the secrets in the logs"));
        let release_error = released.err().or(masked.err());
        let others = look.start_error.iter().chain(&release_error);
        let of_others = others.map(|it| it.kind().unwrap_or(VerdictKind::Environment));
        let of_step = match finished {
            ScenarioFinished::StepPassed => None,
            ScenarioFinished::StepFailed(..) => Some(failed_as),
            ScenarioFinished::StepSkipped => Some(Some(VerdictKind::Mistake)),
            ScenarioFinished::BeforeHookFailed(_) => Some(Some(VerdictKind::Environment)),
        };
        let kinds = incidents.iter().map(|(kind, _)| *kind).chain(of_others);
        evidence.kind = VerdictKind::of_all(kinds.map(Some).chain(of_step));
        if has_failed {
            evidence.reproduction = self
                .bundler
                .pack(world, &key.scenario, has_passed_steps, circumstances)
                .await;
        }
        self.evidence.lock().insert(key, evidence);
        let mut errors = look.errors(&incidents);
        errors.extend(release_error.iter().map(ToString::to_string));
        if has_passed_steps && !errors.is_empty() {
            transcript.result(false, "the checks at the end of the scenario");
        }
        assert!(errors.is_empty(), "{}", errors.join("\n"));
    }

    /// Pauses if the run asks for that and the attempt has failed. Returns the failure as it was before the pause.
    async fn pause(
        &self,
        world: &TrellisWorld,
        key: &AttemptKey,
        target: ScenarioRef<'_>,
        look: &LastLook<'_>,
    ) -> Option<(Evidence, Incidents, Option<Withdrawal>)> {
        let pauser = self.pauser.as_ref()?;
        let cluster = world.cluster().ok()?;
        cluster.report_logs().await;
        let incidents = world.attempt.journal.failures();
        if !look.has_failed(&incidents) || self.is_interrupted(key) {
            return None;
        }
        let evidence = look.evidence(world, &incidents);
        let mut errors = look.errors(&incidents);
        let mut step = None;
        if let ScenarioFinished::StepFailed(.., error) = look.finished {
            errors.push(error_text(error));
            let begun = target.steps().zip(0..world.attempt.steps.begun);
            step = begun
                .last()
                .map(|((_, step), _)| failed_step(&key.scenario, step));
        }
        let report = self.report_of(&evidence, key, target.full_name(), step, errors.join("\n"));
        let withdrawal = pauser.pause(&self.suite, key, cluster, &report).await;
        Some((evidence, incidents, withdrawal))
    }

    /// Removes the folder of a scenario that passed, and its empty parents.
    async fn remove_folder(&self, folder: &Path) {
        if let Err(error) = tokio::fs::remove_dir_all(folder).await {
            tracing::warn!(%error, folder = %folder.display(), "cannot remove a folder");
        }
        let root = self.suite.run.folder().path();
        let _parents = self.parents.lock().await;
        for parent in folder.ancestors().skip(1).take_while(|it| *it != root) {
            if tokio::fs::remove_dir(parent).await.is_err() {
                break;
            }
        }
    }

    /// Records the missing nodes of an attached cluster, even if the scenario passed.
    fn note_missing(&self, world: &TrellisWorld) {
        let missing = world.cluster().map_or_default(Cluster::missing);
        let folder = self.suite.run.folder();
        if !missing.is_empty()
            && let Err(error) = folder.note_missing(&world.attempt.title, missing)
        {
            tracing::warn!(%error, "cannot record the missing nodes");
        }
    }
}

impl<'a> LastLook<'a> {
    /// Looks at the nodes, and ends the background work.
    async fn take(world: &mut TrellisWorld, finished: &'a ScenarioFinished) -> Self {
        let passed = matches!(finished, ScenarioFinished::StepPassed);
        let start_error = if passed {
            world.finish_starts().await.err()
        } else {
            None
        };
        let mut look = Self {
            finished,
            start_error,
            nodes: world.describe_all_nodes(),
            situation: Situation::of(world),
            new_lines: NewLines::new(),
        };
        if let Some(situation) = &look.situation
            && !passed
            && situation.finding.headline.is_empty()
        {
            world.attempt.journal.found(situation.finding.clone());
        }
        world.finish_work(passed).await;
        if let Some(fault_us) = look.situation.as_ref().and_then(Situation::fault_us)
            && look.has_failed(&world.attempt.journal.failures())
        {
            look.new_lines = log_lines::since(world, fault_us).await;
        }
        look
    }

    fn has_passed_steps(&self) -> bool {
        matches!(self.finished, ScenarioFinished::StepPassed)
    }

    fn has_failed(&self, incidents: &Incidents) -> bool {
        !self.has_passed_steps() || self.start_error.is_some() || !incidents.is_empty()
    }

    /// The errors other than that of a step.
    fn errors(&self, incidents: &Incidents) -> Vec<String> {
        let mut incidents = without_repeats(incidents);
        incidents.retain(|(kind, event)| !is_explained(*kind, event, self.finished));
        let mut incidents = events(&incidents);
        let ends = incidents.iter().filter_map(|it| match it {
            ClusterEvent::NodeEnded { log_lines, .. } => Some(log_lines.clone()),
            _ => None,
        });
        let shown: Vec<String> = ends.flatten().collect();
        incidents.retain(|it| match it {
            ClusterEvent::Alarm { lines, .. } => {
                lines.len() <= 2 || !lines.iter().all(|it| shown.contains(it))
            }
            _ => true,
        });
        for incident in &mut incidents {
            let cause = own_words(incident);
            // The error of a failed start has the same lines, so the headline needs only their cause.
            if let (
                ClusterEvent::NodeEnded { log_lines, .. },
                ScenarioFinished::StepFailed(.., error),
            ) = (incident, self.finished)
                && log_lines
                    .first()
                    .is_some_and(|it| error_text(error).contains(it))
            {
                *log_lines = cause.into_iter().collect();
            }
        }
        // An end has the cause of a stack trace, of which an alarm has only the top.
        incidents.sort_by_key(|it| !matches!(it, ClusterEvent::NodeEnded { .. }));
        let mut errors: Vec<String> = incidents.iter().map(ToString::to_string).collect();
        errors.extend(self.start_error.iter().map(ToString::to_string));
        errors
    }

    fn evidence(&self, world: &TrellisWorld, incidents: &Incidents) -> Evidence {
        // Not before the halt, which reads the counters once more.
        let links = world.cluster().ok().and_then(|it| it.links().ok());
        let network = links.and_then(|it| it.describe(LINKS_MAX));
        let tables = self.nodes.clone().into_iter().chain(network);
        // A failure report has room for few events, and passed assertions do not explain a failure.
        let mut entries = world.attempt.journal.entries();
        entries.retain(|entry| !matches!(entry.event, ClusterEvent::Passed { .. }));
        let log_lines = log_lines::choose(world, &self.new_lines);
        let situation = self.situation.clone();
        Evidence {
            situation: situation.map(|it| it.with_incidents(&events(incidents))),
            nodes: tables.reduce(|nodes, network| format!("{nodes}\n{network}")),
            journal: entries.iter().map(ToString::to_string).collect(),
            log_lines,
            bundle: world.attempt.folder.clone(),
            doubt: world.attempt.journal.doubt(),
            seed: world.used_seed(),
            ..Evidence::default()
        }
    }
}

fn events(incidents: &Incidents) -> Vec<ClusterEvent> {
    incidents.iter().map(|(_, event)| event.clone()).collect()
}

/// Leaves out each failure that only quotes an earlier mistake, as a workload quotes the error of its driver.
fn without_repeats(incidents: &Incidents) -> Incidents {
    let mut mistakes: Vec<&str> = Vec::new();
    let mut kept = Incidents::new();
    for incident in incidents {
        if let (VerdictKind::Mistake, ClusterEvent::Violated { text, .. }) = incident {
            if mistakes.iter().any(|earlier| text.ends_with(*earlier)) {
                continue;
            }
            mistakes.push(text);
        }
        kept.push(incident.clone());
    }
    kept
}

/// Whether the failed step shows `incident` too, such as the stack trace of a failed start or the error of a driver.
fn is_explained(kind: VerdictKind, incident: &ClusterEvent, finished: &ScenarioFinished) -> bool {
    match (incident, finished) {
        (ClusterEvent::Alarm { lines, .. }, ScenarioFinished::StepFailed(.., error)) => {
            lines.len() > 2 && error.to_string().contains(&lines[0])
        }
        // A violation must remain the headline of the report.
        (ClusterEvent::Violated { text, .. }, ScenarioFinished::StepFailed(.., error)) => {
            kind != VerdictKind::Violation && error_text(error).contains(text)
        }
        _ => false,
    }
}

/// Copies the configurations of the nodes below the scenario's folder, next to their logs.
async fn collect(world: &TrellisWorld) {
    let Ok(owned) = world.running().map(|it| it.owned.clone()) else {
        return;
    };
    let copy = tokio::spawn(async move { owned.collect().await });
    if let Err(error) = copy.await {
        tracing::warn!(%error, "cannot collect the node configurations");
    }
}

/// Copies the data of the nodes, and says where it is. Data cannot be masked, so it stays out of the folder that users pass on.
async fn keep_data(world: &TrellisWorld) -> String {
    let Ok(cluster) = world.cluster() else {
        return "not kept, because no cluster had started".to_owned();
    };
    let folder = world.attempt.folder.with_added_extension("data");
    let errors = cluster.collect_data(&folder).await;
    // It is removed only if it is empty, as it is when each copy has failed.
    let _ = tokio::fs::remove_dir(&folder).await;
    let mut parts = vec![if folder.exists() {
        folder.display().to_string()
    } else {
        "not kept".to_owned()
    }];
    parts.extend(errors.iter().map(|error| in_one_line(error)));
    parts.join("; ")
}
