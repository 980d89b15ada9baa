//! The steps that a trial has in place of the random one.

use std::{fmt, time::Duration};

use serde::{Deserialize, Serialize};
use trellis_bootstrap::{CrashPoint, FileCall, Recording};
use trellis_harness::Script;
use trellis_scenario::FaultKind;

use super::names::{Name, Names};
use crate::{
    SearchError,
    outages::{KILL_ALL, LAG, START_VICTIM_FIRST, VICTIM},
    scenario::{Faults, Template, cuts_power, fails_disks, has_crash_points},
    table::{Peers, Phase},
    trial::Trials,
};

pub(super) const LIST: &str = "I list the file calls of";
/// The background writer or the clients add as many again. Each trial pays for them.
const MISSED_WRITES: &str = "I write 500 times, for at most 15 seconds";

/// What the kinds of the random step allow.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Actions {
    pub(super) kills: bool,
    pub(super) power_losses: bool,
    pub(super) failing_disks: bool,
    /// The time of that step.
    pub(super) window: Duration,
}

/// What happens at a point.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Action {
    Kill,
    /// A kill within a write.
    CutWrite,
    PowerLoss,
    KeptNames,
    Torn,
    Reordered,
    /// Its disk fails, and loses power a second later.
    DiskFailure,
    /// Its disk fails, is repaired at once, and loses power after so many milliseconds.
    DiskError(u16),
    /// One write fails with `ENOSPC`, and the node is restarted a second later.
    NoSpace,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct Crash {
    pub(super) call: FileCall,
    /// A glob.
    pub(super) path: String,
    pub(super) is_after: bool,
    /// The number of the call among those that match, from 1.
    pub(super) nth: u32,
    pub(super) action: Action,
    pub(super) stalls: bool,
    /// Tells apart the saved states with other torn or reordered writes at one call.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub(super) variant: usize,
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde passes one")]
fn is_zero(number: &usize) -> bool {
    *number == 0
}

/// The faults of one trial.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct Crashes {
    /// The victim, by its role or its name.
    pub(super) node: String,
    pub(super) first: Crash,
    /// In the start after that.
    pub(super) second: Option<Crash>,
    /// Whether another row may have the same faults: a trial runs again with another seed, and a saved state to record its start.
    pub(crate) is_again: bool,
    /// Whether the second start follows a clean stop, in place of a kill.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) stops: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct Plan {
    /// Without any, it lists the calls for the time of `window`.
    crashes: Option<Crashes>,
    window: Duration,
    aim: Option<Aim>,
    lags: bool,
    /// Whether the victim is started a second time in the end.
    restarts: bool,
    /// Whether that start follows a clean stop.
    stops: bool,
    /// Whether the request of its aim is sent once more before that.
    sends_again: bool,
    lists_recovery: bool,
    /// For a worker, the node whose states it checks.
    checked: Option<String>,
}

/// Rare work of one node, whose calls are tried in place of those of the steady workload.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct Aim {
    /// By its role or its name.
    pub(super) node: String,
    /// The request that causes the work. Without one, the node falls behind and catches up.
    pub(super) request: Option<String>,
}

impl Aim {
    pub(crate) fn of(trials: &Trials) -> Option<Self> {
        let system = &trials.system;
        let request = trials.arguments.during.clone();
        let node = match request {
            Some(_) => system.victims().into_iter().next()?,
            None => system.follower().filter(|_| trials.arguments.catches_up)?,
        };
        Some(Self { node, request })
    }
}

impl Actions {
    /// Those of the random step of the scenario.
    pub(crate) fn of(trials: &Trials) -> Result<Self, SearchError> {
        let refused = |problem: &str| SearchError::new(format!("--crash-points {problem}"));
        let step = trials.template.random_step().map_err(|it| refused(&it))?;
        if !has_crash_points(&step.kinds) {
            return Err(refused(
                "needs `kills`, `power losses` or `failing disks` in the random step",
            ));
        }
        let actions = Self {
            kills: step.kinds.contains(&FaultKind::Kills),
            power_losses: cuts_power(&step.kinds),
            failing_disks: fails_disks(&step.kinds),
            window: step.duration,
        };
        let is_aimed = trials.arguments.during.is_some() || trials.arguments.catches_up;
        if is_aimed && actions.crashes().next().is_none() {
            return Err(refused(
                "with --during or @catch-up needs `kills` or `power losses` in the random step",
            ));
        }
        Ok(actions)
    }

    /// The crashes that need no unsynced write to differ from each other.
    pub(super) fn crashes(self) -> impl Iterator<Item = Action> {
        let all = [
            (self.kills, Action::Kill),
            (self.power_losses, Action::PowerLoss),
        ];
        all.into_iter().filter(|it| it.0).map(|it| it.1)
    }
}

impl Action {
    pub(super) fn is_kill(self) -> bool {
        self < Self::PowerLoss
    }

    /// The simplest action of its kind.
    pub(super) fn plain(self) -> Self {
        if self.is_kill() {
            Self::Kill
        } else {
            Self::PowerLoss
        }
    }

    pub(super) fn fails_disk(self) -> bool {
        matches!(self, Self::DiskFailure | Self::DiskError(_) | Self::NoSpace)
    }
}

impl Crash {
    /// Whether the node keeps running for a while after its point. No step can arm such a crash.
    pub(super) fn waits(&self) -> bool {
        self.stalls || self.action.fails_disk()
    }

    /// Whether it is a kill or a power loss, without torn writes or a failing disk.
    pub(super) fn is_plain(&self) -> bool {
        self.action <= Action::KeptNames
    }

    /// Whether it follows a later call than the next.
    pub(super) fn is_late(&self) -> bool {
        self.is_after && self.nth > 1
    }

    fn armed_words(&self, node: &str) -> String {
        let words = self.words("", false);
        let ending = match words.strip_prefix(" is ") {
            Some(rest) => format!(" be {rest}"),
            None => words.replacen("loses", "lose", 1),
        };
        format!("{node} will{ending}")
    }

    fn words(&self, node: &str, starts: bool) -> String {
        let mut point = CrashPoint::new(self.call, self.path.clone());
        point.is_after = self.is_after;
        point.is_within = self.action == Action::CutWrite;
        point.nth = self.nth;
        let ending = match self.action {
            Action::DiskFailure | Action::DiskError(_) => {
                return format!("the disk of {node} fails {point}");
            }
            Action::NoSpace => return format!("the disk of {node} is full once {point}"),
            Action::Kill | Action::CutWrite if starts => "killed",
            Action::Kill | Action::CutWrite => "is killed",
            Action::PowerLoss => "loses power",
            Action::KeptNames => "loses power with kept names",
            Action::Torn => "loses power with torn writes",
            Action::Reordered => "loses power with reordered writes",
        };
        let before = match (starts, self.stalls) {
            (true, _) => "is started and ",
            (false, true) => "stalls for 1 second and ",
            (false, false) => "",
        };
        format!("{node} {before}{ending} {point}")
    }

    /// Each differs in one respect.
    fn simpler(&self, names: &Names) -> Vec<Self> {
        let changed = |change: &dyn Fn(&mut Self)| {
            let mut crash = self.clone();
            change(&mut crash);
            Some(crash).filter(|it| it != self)
        };
        let shorter = names.shortened(self.call, &self.path);
        let all = [
            changed(&|it| it.nth = 1),
            changed(&|it| it.action = Action::Kill),
            changed(&|it| it.action = it.action.plain()),
            changed(&|it| it.stalls = false),
            shorter.and_then(|text| changed(&|it| it.path.clone_from(&text))),
        ];
        all.into_iter().flatten().collect()
    }
}

impl Crashes {
    /// The crash that the trial is for, and its phase.
    pub(super) fn last(&self) -> (&Crash, Phase) {
        match &self.second {
            Some(second) => (second, Phase::Recovery),
            None => (&self.first, Phase::Workload),
        }
    }

    pub(crate) fn with_last(&self, last: Crash) -> Self {
        let mut crashes = self.clone();
        *crashes.second.as_mut().unwrap_or(&mut crashes.first) = last;
        crashes
    }

    pub(crate) fn count(&self) -> usize {
        1 + usize::from(self.second.is_some())
    }

    /// The name of its last call, and whether the crash comes after that.
    pub(super) fn point(&self) -> (Name, bool) {
        let (crash, phase) = self.last();
        (Name::of(&self.node, phase, crash), crash.is_after)
    }

    /// Each differs in one respect.
    fn simpler(&self, names: &Names) -> Vec<Self> {
        let with_second = |second| Self {
            second,
            ..self.clone()
        };
        let with_first = |first| Self {
            first,
            ..self.clone()
        };
        let seconds = self.second.iter().flat_map(|crash| crash.simpler(names));
        let mut all = Vec::from_iter(self.second.as_ref().map(|_| with_second(None)));
        all.extend(self.first.simpler(names).into_iter().map(with_first));
        all.extend(seconds.map(Some).map(with_second));
        all
    }
}

impl fmt::Display for Crashes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.first.words(&self.node, false))?;
        match (self.first.action, &self.second) {
            (Action::DiskError(ms), _) => {
                write!(f, ", and is repaired {ms} ms before a power loss")
            }
            (_, Some(second)) => write!(f, "; {}", second.words("it", true)),
            (_, None) => Ok(()),
        }
    }
}

impl Plan {
    /// The plan of a trial. Without `crashes`, it is a profile.
    pub(super) fn new(
        trials: &Trials,
        window: Duration,
        crashes: Option<Crashes>,
        peers: Option<Peers>,
    ) -> Self {
        let restarts = trials.template.allows_restart();
        Self {
            stops: crashes.as_ref().is_some_and(|it| it.stops),
            sends_again: restarts && trials.template.request_again.get().is_some(),
            lists_recovery: trials.system.has_recovery()
                && crashes.as_ref().is_some_and(|it| it.second.is_none()),
            aim: Aim::of(trials),
            lags: peers == Some(Peers::Lagging),
            restarts,
            checked: None,
            crashes,
            window,
        }
    }

    /// The feature and the script of a worker that makes this `recording` of the only node. It `stops` the node before each second start, or kills it.
    pub(super) fn for_worker(
        mut self,
        trials: &Trials,
        recording: Recording,
        stops: bool,
    ) -> (String, Script) {
        let template = &trials.template;
        self.checked = Some(named(&trials.system.nodes[0]));
        self.stops = stops;
        let (before, after) = template.steps_around_faults();
        let script = Script {
            // It follows the first list of calls.
            recorded: before as u64 + 2,
            check: (before + self.profile_steps().len() + after) as u64 + 1,
            recording: Recording {
                // No step can confirm a stall during a request.
                stalls: self.aim.is_none(),
                ..recording
            },
            has_recovery: trials.system.has_recovery(),
            request: self.aim.as_ref().and_then(|it| it.request.clone()),
        };
        (template.with(&self, ""), script)
    }

    /// For a feature that people read: without lists, and without a second start that the failure has come before.
    pub(super) fn for_finding(self, has_restarted: bool) -> Self {
        Self {
            lists_recovery: false,
            restarts: self.restarts && has_restarted,
            ..self
        }
    }

    /// Each differs in one respect.
    pub(super) fn simpler(&self, names: &Names) -> Vec<Self> {
        let changed = |change: &dyn Fn(&mut Self)| {
            let mut plan = self.clone();
            change(&mut plan);
            plan
        };
        let mut all = vec![changed(&|it| it.restarts = false)];
        all.push(changed(&|it| it.sends_again = false));
        let crashes = self.crashes.iter().flat_map(|it| it.simpler(names));
        all.extend(crashes.map(|crashes| changed(&|it| it.crashes = Some(crashes.clone()))));
        all.push(changed(&|it| it.lags = false));
        all.retain(|it| it != self);
        all
    }

    /// The words for the victim in its steps. A role ends with the crash, so it needs a step that remembers the node.
    fn victim(&self, crashes: &Crashes) -> String {
        if self.lags || self.catches_up() || crashes.node.contains(' ') {
            return VICTIM.to_owned();
        }
        named(&crashes.node)
    }

    fn catches_up(&self) -> bool {
        self.aim.as_ref().is_some_and(|it| it.request.is_none())
    }

    fn profile_steps(&self) -> Vec<String> {
        let around = |work: String| {
            let list = format!("{LIST} all nodes");
            vec![list.clone(), work, list]
        };
        let Some(Aim { node, request }) = &self.aim else {
            return around(format!(
                "the cluster runs for {} s",
                self.window.as_secs_f64()
            ));
        };
        match request {
            Some(request) => around(format!("I send {request} to {}", named(node))),
            None => vec![
                choice_of(node),
                format!("I kill {VICTIM}"),
                MISSED_WRITES.to_owned(),
                format!("{LIST} {VICTIM}"),
                format!("I start {VICTIM}"),
                "the cluster runs for 1 s".to_owned(),
            ],
        }
    }
}

fn choice_of(victim: &str) -> String {
    format!("I choose {} as the victim", named(victim))
}

/// A role as it is, and a name in quotes.
pub(crate) fn named(node: &str) -> String {
    if node.contains(' ') {
        return node.to_owned();
    }
    format!("node \"{node}\"")
}

impl Faults for Plan {
    fn steps(&self, _: usize) -> String {
        let Some(crashes) = &self.crashes else {
            return format!("When {}", self.profile_steps().join("\nAnd "));
        };
        let Crashes { first, second, .. } = crashes;
        let node = self.victim(crashes);
        let mut steps = Vec::new();
        if node == VICTIM {
            steps.push(choice_of(&crashes.node));
        }
        steps.extend(self.lags.then(|| LAG.to_owned()));
        // A call that came once in the window may come later in the next run.
        let within = format!("within {} s", 2.0 * self.window.as_secs_f64());
        match self.aim.as_ref().map(|it| &it.request) {
            Some(Some(request)) => steps.extend([
                first.armed_words(&node),
                format!("I begin sending {request} to {node}"),
                format!("the crash point of {node} is reached {within}"),
                "the request ends within 30 s".to_owned(),
            ]),
            Some(None) => steps.extend([
                format!("I kill {node}"),
                MISSED_WRITES.to_owned(),
                format!("{} {within}", first.words(&node, true)),
            ]),
            None => steps.push(format!("{} {within}", first.words(&node, false))),
        }
        let repair = format!("I repair the disk of {node}");
        let wait = |ms| format!("the cluster runs for {ms} ms");
        let cut = format!("I cut the power of {node}");
        match first.action {
            Action::DiskFailure => steps.extend([wait(1000), cut, repair]),
            Action::DiskError(ms) => steps.extend([repair, wait(ms), cut]),
            // A store that never syncs may promise this, so its power stays on.
            Action::NoSpace => steps.extend([repair, wait(1000), format!("I restart {node}")]),
            _ => {}
        }
        // The victim may need a peer to get that far in its recovery.
        steps.extend(
            second
                .iter()
                .map(|it| format!("{} {within}", it.words(&node, true))),
        );
        if self.lags {
            steps.extend([KILL_ALL, START_VICTIM_FIRST].map(str::to_owned));
        } else if first.action != Action::NoSpace {
            steps.push(format!("I start {node}"));
        }
        steps.extend(self.lists_recovery.then(|| format!("{LIST} {node}")));
        format!("When {}", steps.join("\nAnd "))
    }

    fn last_steps(&self, template: &Template) -> Vec<String> {
        let victim = self.crashes.as_ref().map(|it| self.victim(it));
        let Some(node) = victim.or_else(|| self.checked.clone()) else {
            // A node that catches up lists its calls last, since the claims wait until it has caught up.
            return Vec::from_iter(self.catches_up().then(|| format!("When {LIST} {VICTIM}")));
        };
        let mut steps = Vec::from_iter(self.checked.as_ref().map(|it| template.check_of_state(it)));
        // What a crash has left of a request mostly harms the next one.
        let again = template.request_again.get().filter(|_| self.sends_again);
        steps.extend(again.map(|it| format!("When {it}")));
        steps.extend(
            self.restarts
                .then(|| template.second_start(&node, self.stops)),
        );
        steps
    }

    fn count(&self) -> usize {
        self.crashes.as_ref().map_or(0, Crashes::count)
    }

    fn summary(&self) -> String {
        let Some(crashes) = &self.crashes else {
            return "none, since it is enough that a node falls behind and starts again".to_owned();
        };
        let work = match self.aim.as_ref().map(|it| &it.request) {
            Some(Some(request)) => format!(", during {request}"),
            Some(None) => ", while it catches up".to_owned(),
            None => String::new(),
        };
        let lag = if self.lags {
            ", beside a lagging peer"
        } else {
            ""
        };
        let again = if self.sends_again {
            ", which is sent again"
        } else {
            ""
        };
        let restart = match (self.restarts, self.stops) {
            (false, _) => "",
            (true, false) => ", with a second start",
            (true, true) => ", with a second start after a clean stop",
        };
        format!("{crashes}{work}{again}{lag}{restart}")
    }
}
