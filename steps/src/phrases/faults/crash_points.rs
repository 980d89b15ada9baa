//! Crash points: These steps [crash a node at a chosen moment](../how-to/crash-points.md): at a file operation, at a line of its log, or when it becomes the leader.
//! After a crash the node is stopped, as after `I kill`.

use std::{str::FromStr, time::Duration};

use cucumber::Parameter;
use regex::regex;
use trellis_bootstrap::{CrashPoint, FileCall, FilePattern};
use trellis_clock::{Instant, timeout};
use trellis_domain::{NodeName, Operation};
use trellis_harness::{
    parameter,
    phrase::{
        Companion, Declaration,
        Effect::{self, Does, DoesToAll},
        NodeRef, Position, Template, Topic, Within, require, unescape,
    },
    world::{TrellisWorld, member_nodes},
};
use trellis_macros::phrase;
use trellis_runtime::{AimedFault, Crash};
use trellis_sessions::{
    Needs, StepError, StepResult,
    kv::{KvFeature, ReplicaView},
};
use trellis_watch::{LogSearch, Quantifier};

use super::{
    power::{Outcome, SYNC_FAULT, delay},
    victims::name_victims,
};
use crate::phrases::{lifecycle::check_log_text, values::background::confirm_commands_to};

const ARMING: Companion = Companion(&[".. will be killed before ..", ".. will lose power .."]);

parameter!(Ending, Point);

/// How a node crashes: `is killed`, `loses power`, or `loses power with` an outcome such as `torn writes`.
/// Adapt the verb to the sentence, as in `will be killed`, `will lose power` and `is started and killed`.
#[derive(Debug, Clone, Copy, Parameter)]
#[param(
    name = "crash",
    regex = "(?:is |be )?killed|loses? power(?: with (?:kept names|(?:torn|reordered) writes))?"
)]
pub(crate) struct Ending(Option<Outcome>);

/// A moment before or after a file operation, such as `before it next renames "*.tmp"`.
/// The operations are `creates`, `writes`, `syncs`, `resizes`, `renames` and `deletes`.
/// With `while it next writes "*.wal"`, the node crashes within the next write that spans several pages, and the later pages are missing.
/// You can also count operations and set a timeout, as in `after it syncs "*.wal" for the 3rd time within 1 minute`.
/// Without `within`, the node has 30 seconds to get there.
#[derive(Debug, Clone, Parameter)]
#[param(
    name = "point",
    regex = "(?:before|after|while) it (?:next )?[a-z]+ (?:\"[^\"]*\"|'[^']*')(?: for the \\d+(?:st|nd|rd|th) time)?(?: within \\d+(?:\\.\\d+)?\\s?[a-z]+)?"
)]
pub(crate) struct Point(CrashPoint, Option<Duration>);

const PHRASE: Declaration = Topic::Faults.phrase();

/// Waits until the node reaches a file operation, and crashes it there.
/// Trellis shows the path of the file that matched.
/// If the node does not reach that point, the step fails and lists the operations that it saw.
///
/// ```gherkin
/// When I keep writing
/// And NODE_1 loses power before it next syncs "*.wal"
/// ```
#[phrase(effect = crashes(node, ending))]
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

/// Stalls the disk of the node at a file operation, and then crashes the node.
/// During the stall, that operation and all later ones in the data folder wait, while the node's sockets keep working.
/// This finds nodes that acknowledge a write before they have stored it.
///
/// ```gherkin
/// When I keep writing
/// And NODE_1 stalls for 1 second and is killed before it next writes "*.wal"
/// ```
#[phrase(check = delay(time), effect = crashes(node, ending))]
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

/// Starts a stopped node, and crashes it at a file operation during its recovery.
///
/// ```gherkin
/// When I kill NODE_1
/// And NODE_1 is started and killed before it next renames "*.tmp"
/// ```
#[phrase(effect = Does(Operation::Start, node.clone()), effect = crashes(node, ending))]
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

/// Sets a crash point without waiting for it, so that a later step can cause the file operation.
/// The scenario fails if the node never reaches the point.
///
/// ```gherkin
/// When NODE_1 will be killed after it next writes "*.wal"
/// And I write 20 keys
/// ```
#[phrase(
    counts_as(&[ARMING]),
    check = require(point.1.is_none(), "this step does not wait; write `within` in a later step `the crash point of .. is reached`"),
    effect = crashes(node, ending)
)]
#[when(expr = "{node} will {crash} {point}")]
async fn arm(world: &mut TrellisWorld, node: NodeRef, ending: Ending, point: Point) -> StepResult {
    let fault = aimed(world, &node, ending, &point).await?;
    Ok(world.interruptible(fault.arm(world.cluster()?)).await??)
}

/// Waits until the node has crashed at the point that an earlier step set with `will`.
///
/// ```gherkin
/// When NODE_1 will be killed after it next writes "*.wal"
/// And I write 20 keys
/// And the crash point of NODE_1 is reached within 10 seconds
/// ```
#[phrase(companions(&[(Position::Earlier, ARMING)]), passive)]
#[when(expr = "the crash point of {node} is reached within {duration}")]
async fn reached(world: &mut TrellisWorld, node: NodeRef, within: Within) -> StepResult {
    let name = world.resolve(&node).await?;
    let supervision = world.cluster()?.supervision();
    let reached = supervision.await_crash_point(&name, *within);
    world.interruptible(reached).await??;
    confirm_commands_to(world, &name);
    Ok(())
}

/// Delays the one thread that reaches a file operation, and then lets it continue.
/// The other threads keep running, which makes a race between threads more likely.
///
/// ```gherkin
/// When I keep writing
/// And NODE_1 is held for 2 seconds before it next renames "*.tmp"
/// ```
#[phrase(check = delay(time).and(point.between_calls()), effect = Does(Operation::TraceFiles, node))]
#[when(expr = "{node} is held for {duration} {point}")]
async fn hold(world: &mut TrellisWorld, node: NodeRef, time: Within, point: Point) -> StepResult {
    let time = delay(time).map_err(StepError::mistake)?;
    let fault = AimedFault::hold(world.resolve(&node).await?, point.0.clone(), time);
    inject(world, fault, &point).await
}

/// Makes the syncs of the node fail from this file operation on, in the same way as `the disk of {node} fails to sync`.
///
/// ```gherkin
/// When I keep writing
/// And the disk of NODE_1 fails before it next syncs "*.wal"
/// ```
#[phrase(counts_as(&[SYNC_FAULT]), check = point.between_calls(), effect = Does(Operation::DisturbSyncs, node))]
#[when(expr = "the disk of {node} fails {point}")]
async fn fail(world: &mut TrellisWorld, node: NodeRef, point: Point) -> StepResult {
    let fault = AimedFault::failing_disk(world.resolve(&node).await?, point.0.clone());
    inject(world, fault, &point).await
}

/// Makes one write of the node fail with "No space left on device", without filling its disk.
/// The node is allowed to panic or exit until its disk is repaired.
///
/// ```gherkin
/// When I keep writing
/// And the disk of NODE_1 is full once before it next writes "*.wal"
/// ```
#[phrase(counts_as(&[SYNC_FAULT]), check = point.before_write(), effect = Does(Operation::DisturbSyncs, node))]
#[when(expr = "the disk of {node} is full once {point}")]
async fn fail_write(world: &mut TrellisWorld, node: NodeRef, point: Point) -> StepResult {
    let fault = AimedFault::failing_write(world.resolve(&node).await?, point.0.clone());
    inject(world, fault, &point).await
}

/// Waits up to 30 seconds for a new log line with this text, and then crashes the node.
/// Trellis reads the log ten times a second, so the node keeps running for a moment after the line.
///
/// ```gherkin
/// When NODE_1 is killed when it next logs "saving snapshot"
/// ```
#[phrase(check = check_line(&text), effect = Does(ending.operation(), node))]
#[when(expr = "{node} {crash} when it next logs {string}")]
async fn crash_at_line(
    world: &mut TrellisWorld,
    node: NodeRef,
    ending: Ending,
    text: String,
) -> StepResult {
    crash_at_line_within(world, node, ending, text, Within::of(AimedFault::WITHIN)).await
}

/// Waits up to the given time for a new log line with this text, and then crashes the node.
///
/// ```gherkin
/// When NODE_1 is killed when it next logs "saving snapshot" within 2 minutes
/// ```
#[phrase(check = check_line(&text), effect = Does(ending.operation(), node))]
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

/// Waits up to 30 seconds until the nodes agree on a different leader than the last one that Trellis saw, and crashes it.
/// Trellis polls the nodes ten times a second, so the new leader is in charge for a moment.
///
/// ```gherkin
/// When I kill the leader
/// And the next new leader is killed
/// ```
#[phrase(needs_kv(&[KvFeature::Leader]), effect = Does(ending.operation(), NodeRef::Leader))]
#[when(expr = "the next new leader {crash}")]
async fn crash_leader(world: &mut TrellisWorld, ending: Ending) -> StepResult {
    crash_leader_within(world, ending, Within::of(AimedFault::WITHIN)).await
}

/// Waits up to the given time until the nodes agree on a different leader, and crashes it.
///
/// ```gherkin
/// When I kill the leader
/// And the next new leader loses power within 2 minutes
/// ```
#[phrase(needs_kv(&[KvFeature::Leader]), effect = Does(ending.operation(), NodeRef::Leader))]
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
    let view = view.await.map_err(StepError::without_blame)?;
    let leader = view.leader.expect("the wait was for a leader");
    crash_now(world, &leader, ending).await
}

/// Prints the node's file operations since the last list or crash point.
/// Use the list to choose a crash point, since it has the names that `{point}` accepts.
///
/// ```gherkin
/// When I write 20 keys
/// And I list the file calls of NODE_1
/// ```
#[phrase(passive, effect = Does(Operation::TraceFiles, node))]
#[when(expr = "I list the file calls of {node}")]
async fn list(world: &mut TrellisWorld, node: NodeRef) -> StepResult {
    let name = world.resolve(&node).await?;
    let supervision = world.cluster()?.supervision();
    Ok(supervision.list_file_calls(&name).await.map(drop)?)
}

/// Prints the file operations of each managed node since the last list or crash point.
///
/// ```gherkin
/// When I write 20 keys
/// And I list the file calls of all nodes
/// ```
#[phrase(passive, effect = DoesToAll(Operation::TraceFiles))]
#[when(expr = "I list the file calls of all nodes")]
async fn list_all(world: &mut TrellisWorld) -> StepResult {
    let cluster = world.cluster()?;
    for name in member_nodes(cluster, |_| true) {
        cluster.supervision().list_file_calls(&name).await?;
    }
    name_victims(world)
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
    super::inject(world, fault.within(point.1.unwrap_or(AimedFault::WITHIN))).await
}

async fn crash_now(world: &TrellisWorld, name: &NodeName, ending: Ending) -> StepResult {
    let seen = Instant::now();
    let crash = ending.seeded(world.seed());
    world.cluster()?.supervision().crash(name, crash).await?;
    let late = readable::rounded(seen.elapsed());
    world.report(&format!("{name} was down {late:?} after that was seen"));
    Ok(())
}

/// The effects of a step that crashes `node` at a file call.
fn crashes(node: NodeRef, ending: Ending) -> Vec<Effect> {
    vec![
        Does(Operation::TraceFiles, node.clone()),
        Does(ending.operation(), node),
    ]
}

/// Refuses a text that no line can have.
fn check_line(text: &str) -> Result<(), String> {
    check_log_text(text)?;
    let names = Template::plain(text).names(true)?;
    require(
        names.is_empty(),
        "this text cannot use recorded values; write it out",
    )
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

impl Point {
    fn before_write(&self) -> Result<(), String> {
        require(
            self.0.call == FileCall::Writes && !self.0.is_after,
            "only a write that has not begun can fail in this way; write `before it next writes`",
        )
    }

    fn between_calls(&self) -> Result<(), String> {
        require(
            !self.0.is_within,
            "only a crash cuts a write short; write `before` or `after`",
        )
    }
}

impl FromStr for Point {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let pattern = regex!(
            r#"^(\w+) it (next )?(\w+) ["'](.*)["'](?: for the (\d+)\w\w time)?(?: within (.+))?$"#
        );
        let parts = pattern.captures(text).ok_or("expected a file call")?;
        // The data folder itself, and the node's folder around it.
        if !matches!(&parts[4], "." | "../") {
            parts[4].trim_prefix("../").parse::<FilePattern>()?;
        }
        let mut point = CrashPoint::new(parts[3].parse()?, parts[4].to_owned());
        point.is_after = &parts[1] != "before";
        point.is_within = &parts[1] == "while";
        if point.is_within && point.call != FileCall::Writes {
            return Err("only a write can be cut short; write `before` or `after`".to_owned());
        }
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
