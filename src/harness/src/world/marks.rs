//! Marks: the state of the nodes before a step, from which later claims count its effects.

use std::{collections::BTreeMap, path::PathBuf, time::Duration};

use cucumber::gherkin::Step;
use futures::future::join_all;
use trellis_apps::Window;
use trellis_clock::Instant;
use trellis_sessions::StepResult;
use trellis_watch::{Awaited, Claim, Comparison, LogMarks, Mark, Quantifier};

use super::TrellisWorld;
use crate::phrase::{NodeRef, NodesRef, Rise, ValueText};

/// The state of the nodes before one step.
pub struct Marks {
    /// The text of the step, for messages.
    pub step: String,
    /// The folder of the nodes, which differs for each cluster of a scenario.
    folder: PathBuf,
    /// The messages of streams that arrive from this moment on may be effects of the step.
    taken: Instant,
    /// The ends of the logs.
    pub logs: LogMarks,
    /// The values whose rise a later step claims.
    pub values: BTreeMap<Rise, Mark>,
}

impl Marks {
    /// Reads the values that are claimed to rise after `step`, which acts on `targets`, and notes where the logs end.
    pub async fn take(
        world: &mut TrellisWorld,
        step: &Step,
        targets: &[NodeRef],
    ) -> StepResult<Self> {
        let key = (world.attempt.steps.begun, step.value.clone());
        let mut values = BTreeMap::new();
        if let Some(rising) = world.attempt.plan.rising.get(&key) {
            let marks = rising
                .iter()
                .map(|(rise, is_first)| read(world, rise, *is_first, targets));
            let marks = world.interruptible(join_all(marks)).await?;
            values.extend(marks.into_iter().flatten());
        }
        // An own phrase may repeat a step, which then does not open the window again.
        if let Some(rising) = world.attempt.plan.rising.get_mut(&key) {
            for is_first in rising.values_mut() {
                *is_first = false;
            }
        }
        if world.attempt.plan.log_windows.contains(&key) {
            world.read_log_files().await?;
        }
        Ok(Self {
            step: step.value.clone(),
            folder: world.cluster_path("nodes"),
            taken: Instant::now(),
            logs: world.log_marks(),
            values,
        })
    }

    /// How long the nodes took to respond.
    pub(crate) fn waited(&self) -> Duration {
        let waits = self.values.values().map(|it| it.waited);
        waits.max().unwrap_or_default()
    }

    /// Says from where a claim that nothing happens counts, since its pass does not show that.
    pub fn note_window(world: &TrellisWorld) {
        world.note(match Self::of_window(world).next() {
            Some(first) => format!("counting from before the step `{}`", first.step),
            None => "counting from now, without the effects of earlier steps".to_owned(),
        });
    }

    /// The window of the current step, for an assertion about the messages of a stream.
    pub fn message_window(world: &TrellisWorld) -> Option<Window> {
        world
            .attempt
            .steps
            .windows
            .start_for_messages()
            .map(Self::window)
    }

    /// The window that begins with the last action before the current step.
    pub fn last_action(world: &TrellisWorld) -> Option<Window> {
        world.attempt.steps.windows.last_action().map(Self::window)
    }

    fn window(&self) -> Window {
        Window {
            start: self.taken,
            step: self.step.clone(),
        }
    }

    /// The marks in the window of the current step, in their order.
    pub fn of_window(world: &TrellisWorld) -> impl Iterator<Item = &Self> {
        let folder = world.cluster_path("nodes");
        let marks = world.attempt.steps.windows.actions().into_iter();
        marks.filter(move |it| it.folder == folder)
    }
}

/// `None` before the cluster runs, and for an invalid value, which the claim reports.
async fn read(
    world: &TrellisWorld,
    rise: &Rise,
    is_first: bool,
    targets: &[NodeRef],
) -> Option<(Rise, Mark)> {
    let value = rise.value.parse::<ValueText>().ok()?.sample().ok()?;
    let Ok(nodes) = rise.nodes.parse::<NodesRef>();
    let values = world.observations_of(&rise.cluster)?.values();
    let claim = Claim::compares(values.file(), &value, Comparison::NeverFalls, values.size());
    let claim = claim.ok()?.among(nodes.kind());
    // A window opens only once the nodes without which its claim cannot pass have responded.
    let awaited = match nodes.quantifier() {
        Ok(Quantifier::Every | Quantifier::Exactly(_)) if is_first => Awaited::All,
        _ => {
            let needed = nodes.node().filter(|_| is_first);
            let names = targets.iter().chain(&needed).filter_map(NodeRef::name);
            Awaited::Nodes(names.cloned().collect())
        }
    };
    let mark = Mark::take(values.watcher(), claim, &awaited, is_first).await;
    Some((rise.clone(), mark))
}
