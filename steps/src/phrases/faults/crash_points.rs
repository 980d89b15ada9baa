//! Crash points: phrases that [crash a node at one of its file calls](../how-to/crash-points.md), at a line of its log, or when it becomes the leader. After a crash the node is stopped, as after `I kill`.

use std::{str::FromStr, sync::LazyLock, time::Duration};

use cucumber::{Parameter, when};
use regex::Regex;
use trellis_apps::{LogSearch, Quantifier};
use trellis_bootstrap::{CrashPoint, FilePattern};
use trellis_clock::{Instant, timeout};
use trellis_domain::{NodeName, Operation, VerdictKind};
use trellis_runtime::{AimedFault, Crash, Fault as _};
use trellis_sessions::{
    Needs, StepError, StepResult,
    kv::{KvFeature, ReplicaView},
};

use super::power::{Outcome, SYNC_FAULT, delay};
use crate::{
    phrase::{
        Companion, Effect, NodeRef, Position, StepArguments, Topic, Within, declare, parameter,
        unescape,
    },
    phrases::{lifecycle::log_text, values::visible},
    world::{TrellisWorld, member_nodes},
};

const ARMING: Companion = Companion(&[".. will be killed before ..", ".. will lose power .."]);

parameter!(Ending, Point);

/// How a node crashes: `is killed`, `loses power`, `loses power with torn writes` or `loses power with reordered writes`. After `will` and `is started and`, the verb has the form that fits.
#[derive(Debug, Clone, Copy, Parameter)]
#[param(
    name = "crash",
    regex = "(?:is |be )?killed|loses? power(?: with (?:torn|reordered) writes)?"
)]
pub(crate) struct Ending(Option<Outcome>);

/// A file call: `before it next renames "*.tmp"`, `after it syncs "*.wal" for the 3rd time within 1 minute`. The calls are `creates`, `writes`, `syncs`, `resizes`, `renames` and `deletes`. Without `within`, the node has 30 seconds to get there.
#[derive(Debug, Clone, Parameter)]
#[param(
    name = "point",
    regex = "(?:before|after) it (?:next )?[a-z]+ (?:\"[^\"]*\"|'[^']*')(?: for the \\d+(?:st|nd|rd|th) time)?(?: within \\d+(?:\\.\\d+)?\\s?[a-z]+)?"
)]
pub(crate) struct Point(CrashPoint, Option<Duration>);

declare! {
    Topic::Faults.phrase();
    "{node} {crash} {point}" => effects(|step| crashes(step, 1)),
    "{node} stalls for {duration} and {crash} {point}" => effects(|step| {
        delay(step.get(1)?).and(crashes(step, 2))
    }),
    "{node} is started and {crash} {point}" => effects(|step| {
        Ok([step.does(Operation::Start, 0)?, crashes(step, 1)?].concat())
    }),
    "{node} will {crash} {point}" => counts_as(&[ARMING]).effects(|step| match step.get(2)? {
        Point(_, None) => crashes(step, 1),
        Point(..) => Err("this step does not wait; write `within` in a later step `the crash point of .. is reached`".to_owned()),
    }),
    "the crash point of {node} is reached within {duration}" => companions(&[(Position::Earlier, ARMING)]).passive(),
    "{node} is held for {duration} {point}" => effects(|step| {
        delay(step.get(1)?)?;
        step.get::<Point>(2).and(step.does(Operation::TraceFiles, 0))
    }),
    "the disk of {node} fails {point}" => counts_as(&[SYNC_FAULT]).effects(|step| {
        step.get::<Point>(1).and(step.does(Operation::DisturbSyncs, 0))
    }),
    "{node} {crash} when it next logs {string}" => effects(at_line),
    "{node} {crash} when it next logs {string} within {duration}" => effects(at_line).variant(),
    "the next new leader {crash}" => needs_kv(&[KvFeature::Leader]).effects(of_leader),
    "the next new leader {crash} within {duration}" => needs_kv(&[KvFeature::Leader]).effects(of_leader).variant(),
    "I list the file calls of {node}" => effects(|step| step.does(Operation::TraceFiles, 0)).passive(),
    "I list the file calls of all nodes" => effects(|_| Ok(vec![Effect::DoesToAll(Operation::TraceFiles)])).passive(),
}

/// Waits until a thread of the node is at that call, and ends the node there. Shows the real path. If the point is not reached, the step fails and lists the calls that it saw.
#[when(expr = "{node} {crash} {point}")]
async fn crash(
    world: &mut TrellisWorld,
    node: NodeRef,
    ending: Ending,
    point: Point,
) -> StepResult {
    let fault = aimed(world, &node, ending, &point).await?;
    inject(world, fault, &point).await
}

/// The same after a stall, in which that call and all later ones in its data folder wait while its sockets work. This finds an answer that is sent before it is stored.
#[when(expr = "{node} stalls for {duration} and {crash} {point}")]
async fn stall_and_crash(
    world: &mut TrellisWorld,
    node: NodeRef,
    time: Within,
    ending: Ending,
    point: Point,
) -> StepResult {
    let time = delay(time).map_err(StepError::mistake)?;
    let fault = aimed(world, &node, ending, &point).await?;
    inject(world, fault.after_stall(time), &point).await
}

/// Starts a stopped node with the point armed, for a crash during its recovery.
#[when(expr = "{node} is started and {crash} {point}")]
async fn start_and_crash(
    world: &mut TrellisWorld,
    node: NodeRef,
    ending: Ending,
    point: Point,
) -> StepResult {
    let fault = aimed(world, &node, ending, &point).await?;
    inject(world, fault.at_start(), &point).await
}

/// Only arms the point, for a call that a later step causes. The scenario fails if it is never reached.
#[when(expr = "{node} will {crash} {point}")]
async fn arm(world: &mut TrellisWorld, node: NodeRef, ending: Ending, point: Point) -> StepResult {
    let fault = aimed(world, &node, ending, &point).await?;
    Ok(world.interruptible(fault.arm(world.cluster()?)).await??)
}

/// Waits for that crash.
#[when(expr = "the crash point of {node} is reached within {duration}")]
async fn reached(world: &mut TrellisWorld, node: NodeRef, within: Within) -> StepResult {
    let name = world.resolve(&node).await?;
    let reached = world.cluster()?.await_crash_point(&name, *within);
    Ok(world.interruptible(reached).await??)
}

/// Only the thread of that call waits, and then goes on. This widens a race between threads.
#[when(expr = "{node} is held for {duration} {point}")]
async fn hold(world: &mut TrellisWorld, node: NodeRef, time: Within, point: Point) -> StepResult {
    let time = delay(time).map_err(StepError::mistake)?;
    let fault = AimedFault::hold(world.resolve(&node).await?, point.0.clone(), time);
    inject(world, fault, &point).await
}

/// As `the disk of {node} fails to sync`, from that call on.
#[when(expr = "the disk of {node} fails {point}")]
async fn fail(world: &mut TrellisWorld, node: NodeRef, point: Point) -> StepResult {
    let fault = AimedFault::failing_disk(world.resolve(&node).await?, point.0.clone());
    inject(world, fault, &point).await
}

/// Waits for 30 seconds for a new line with this text. The log is read ten times a second, so the node runs on for a moment.
#[when(expr = "{node} {crash} when it next logs {string}")]
async fn crash_at_line(
    world: &mut TrellisWorld,
    node: NodeRef,
    ending: Ending,
    text: String,
) -> StepResult {
    crash_at_line_within(world, node, ending, text, Within::of(AimedFault::WITHIN)).await
}

/// The same with another time limit.
#[when(expr = "{node} {crash} when it next logs {string} within {duration}")]
async fn crash_at_line_within(
    world: &mut TrellisWorld,
    node: NodeRef,
    ending: Ending,
    text: String,
    within: Within,
) -> StepResult {
    let name = world.resolve(&node).await?;
    let goal = format!("{name} to log {text:?}");
    world.read_log_files().await?;
    let (nodes, since) = (Quantifier::Node(name.clone()), world.log_marks());
    let mut search = LogSearch::new(unescape(&text), nodes, world.nodes_folder(), since);
    let logged = timeout(*within, search.until_true(|| vec![name.clone()]));
    let seen = || "no such line".to_owned();
    let logged = world.watched(Needs::node(&name), &goal, *within, seen, logged);
    if logged.await?.is_err() {
        return Err(StepError::inconclusive(format!(
            "the crash had no effect: waited {within} for {goal}"
        )));
    }
    crash_now(world, &name, ending).await
}

/// Waits for 30 seconds until the nodes agree on another leader than the last one that was seen. They are polled ten times a second, so it leads for a moment.
#[when(expr = "the next new leader {crash}")]
async fn crash_leader(world: &mut TrellisWorld, ending: Ending) -> StepResult {
    crash_leader_within(world, ending, Within::of(AimedFault::WITHIN)).await
}

/// The same with another time limit.
#[when(expr = "the next new leader {crash} within {duration}")]
async fn crash_leader_within(
    world: &mut TrellisWorld,
    ending: Ending,
    within: Within,
) -> StepResult {
    let kv = world.kv()?;
    let last = kv.latest().leader;
    let is_new = |view: &ReplicaView| view.leader.is_some() && view.leader != last;
    let view = kv.wait_for(Needs::AnyNode, "a new leader", *within, is_new);
    // This step claims nothing.
    let view = view.await.map_err(|error| match error.kind() {
        Some(VerdictKind::Violation) => error.with_kind(VerdictKind::Inconclusive),
        _ => error,
    })?;
    let leader = view.leader.expect("the wait was for a leader");
    crash_now(world, &leader, ending).await
}

/// Shows its calls in the data folder since the last list or crash point, by the names that a point can have.
#[when(expr = "I list the file calls of {node}")]
async fn list(world: &mut TrellisWorld, node: NodeRef) -> StepResult {
    let name = world.resolve(&node).await?;
    Ok(world.cluster()?.list_file_calls(&name).await.map(drop)?)
}

/// The same for all managed nodes.
#[when(expr = "I list the file calls of all nodes")]
async fn list_all(world: &mut TrellisWorld) -> StepResult {
    let cluster = world.cluster()?;
    for name in member_nodes(cluster, |_| true) {
        cluster.list_file_calls(&name).await?;
    }
    Ok(())
}

async fn aimed(
    world: &TrellisWorld,
    node: &NodeRef,
    ending: Ending,
    point: &Point,
) -> StepResult<AimedFault> {
    let (name, crash) = (world.resolve(node).await?, ending.seeded(world.seed()));
    Ok(AimedFault::crash(name, point.0.clone(), crash))
}

async fn inject(world: &TrellisWorld, fault: AimedFault, point: &Point) -> StepResult {
    let fault = fault.within(point.1.unwrap_or(AimedFault::WITHIN));
    Ok(world
        .interruptible(fault.inject(world.cluster()?))
        .await??)
}

async fn crash_now(world: &TrellisWorld, name: &NodeName, ending: Ending) -> StepResult {
    let seen = Instant::now();
    let crash = ending.seeded(world.seed());
    world.cluster()?.crash(name, crash).await?;
    let late = readable::rounded(seen.elapsed());
    world.report(&format!("{name} was down {late:?} after that was seen"));
    Ok(())
}

/// The effects of a step with a node at 0, a crash at `position`, and a point after that.
fn crashes(step: &StepArguments, position: usize) -> Result<Vec<Effect>, String> {
    step.get::<Point>(position + 1)?;
    let operations = [
        Operation::TraceFiles,
        step.get::<Ending>(position)?.operation(),
    ];
    let node: NodeRef = step.get(0)?;
    Ok(operations.map(|it| Effect::Does(it, node.clone())).into())
}

fn at_line(step: &StepArguments) -> Result<Vec<Effect>, String> {
    visible(&log_text(step, 2)?)?;
    step.does(step.get::<Ending>(1)?.operation(), 0)
}

fn of_leader(step: &StepArguments) -> Result<Vec<Effect>, String> {
    let operation = step.get::<Ending>(0)?.operation();
    Ok(vec![Effect::Does(operation, NodeRef::Leader)])
}

impl Ending {
    fn seeded(self, seed: u64) -> Crash {
        self.0
            .map_or(Crash::Kill, |it| Crash::PowerLoss(it.seeded(seed)))
    }

    fn operation(self) -> Operation {
        self.0.map_or(Operation::Kill, |_| Operation::CutPower)
    }
}

impl FromStr for Ending {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        Ok(Self(match text.split_once(" with ") {
            Some((_, outcome)) => Some(outcome.parse()?),
            None => text.ends_with("power").then_some(Outcome::Lost),
        }))
    }
}

impl FromStr for Point {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        static PARTS: LazyLock<Regex> = LazyLock::new(|| {
            let parts = r#"^(\w+) it (next )?(\w+) ["'](.*)["'](?: for the (\d+)\w\w time)?(?: within (.+))?$"#;
            Regex::new(parts).expect("the expression is valid")
        });
        let parts = PARTS.captures(text).ok_or("expected a file call")?;
        // The data folder itself.
        if &parts[4] != "." {
            parts[4].parse::<FilePattern>()?;
        }
        let mut point = CrashPoint::new(parts[3].parse()?, parts[4].to_owned());
        point.is_after = &parts[1] == "after";
        if let Some(nth) = parts.get(5) {
            let nth = nth.as_str().parse().ok();
            point.nth = nth
                .filter(|it| *it > 0 && parts.get(2).is_none())
                .ok_or("expected either `next`, or a time from the 1st on")?;
        }
        let within = parts.get(6).map(|it| it.as_str().parse::<Within>());
        Ok(Self(point, within.transpose()?.map(|it| *it)))
    }
}
