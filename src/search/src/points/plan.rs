//! The steps that a trial has in place of the random one.

use std::time::Duration;

use trellis_bootstrap::CrashPoint;
use trellis_scenario::FaultKind;
use trellis_steps::Within;

use super::names::Names;
use crate::scenario::{Faults, Template};

/// What the kinds of the random step allow.
#[derive(Debug, Clone, Copy)]
pub(super) struct Actions {
    pub(super) kills: bool,
    pub(super) power_losses: bool,
    pub(super) failing_disks: bool,
}

/// What happens at a point.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) enum Action {
    Kill,
    PowerLoss,
    Torn,
    Reordered,
    /// Its disk fails, and loses power a second later.
    DiskFailure,
    /// Its disk fails, is repaired at once, and loses power after so many milliseconds.
    DiskError(u16),
}

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(super) struct Crash {
    pub(super) point: CrashPoint,
    pub(super) action: Action,
    pub(super) stalls: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(super) enum Plan {
    /// No fault, for this time.
    Profile(Duration),
    Crashes {
        node: String,
        first: Crash,
        /// In the start after that.
        second: Option<Crash>,
        /// The time for reaching each point.
        within: Duration,
        lists_recovery: bool,
    },
}

impl Actions {
    /// Those of the random step of `template`, and its time.
    pub(super) fn of(template: &Template) -> Result<(Self, Duration), String> {
        let [step] = template.random_steps().collect::<Vec<_>>()[..] else {
            return Err("--crash-points needs a scenario with exactly one random step".to_owned());
        };
        let (kinds, time) = step.rsplit_once(" for ").unwrap_or((step, ""));
        if time.contains(" including ") || time.contains(" only on ") {
            return Err("--crash-points searches the members of the cluster; remove `including` or `only on`, and test a dependency as an application of its own".to_owned());
        }
        let kinds = kinds.split(',').flat_map(|it| it.split(" and "));
        let kinds = kinds.map(str::trim).filter(|it| !it.is_empty());
        let kinds: Vec<FaultKind> = kinds.map(str::parse).collect::<Result<_, _>>()?;
        let has_any = |wanted: &[FaultKind]| kinds.iter().any(|it| wanted.contains(it));
        let actions = Self {
            kills: has_any(&[FaultKind::Kills]),
            power_losses: has_any(&[
                FaultKind::PowerLosses,
                FaultKind::TornWrites,
                FaultKind::ReorderedWrites,
            ]),
            failing_disks: has_any(&[FaultKind::FailingDisks, FaultKind::SyncErrors]),
        };
        if !(actions.kills || actions.power_losses || actions.failing_disks) {
            return Err(
                "--crash-points needs `kills`, `power losses` or `failing disks` in the random step"
                    .to_owned(),
            );
        }
        Ok((actions, *time.parse::<Within>()?))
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

impl Crash {
    fn words(&self, node: &str, starts: bool) -> String {
        let ending = match self.action {
            Action::DiskFailure | Action::DiskError(_) => {
                return format!("the disk of {node} fails {}", self.point);
            }
            Action::Kill if starts => "killed",
            Action::Kill => "is killed",
            Action::PowerLoss => "loses power",
            Action::Torn => "loses power with torn writes",
            Action::Reordered => "loses power with reordered writes",
        };
        let before = match (starts, self.stalls) {
            (true, _) => "is started and ",
            (false, true) => "stalls for 1 second and ",
            (false, false) => "",
        };
        format!("{node} {before}{ending} {}", self.point)
    }

    /// Each differs in one respect.
    fn simpler(&self, names: &Names) -> Vec<Self> {
        let changed = |change: &dyn Fn(&mut Self)| {
            let mut crash = self.clone();
            change(&mut crash);
            Some(crash).filter(|it| it != self)
        };
        let shorter = names.shortened(self.point.call, &self.point.pattern);
        let all = [
            changed(&|it| it.point.nth = 1),
            changed(&|it| it.action = Action::Kill),
            changed(&|it| it.action = it.action.min(Action::PowerLoss)),
            changed(&|it| it.stalls = false),
            shorter.and_then(|text| changed(&|it| it.point.pattern.clone_from(&text))),
        ];
        all.into_iter().flatten().collect()
    }
}

impl Plan {
    /// For a feature that people read.
    pub(super) fn without_lists(mut self) -> Self {
        if let Self::Crashes { lists_recovery, .. } = &mut self {
            *lists_recovery = false;
        }
        self
    }

    pub(super) fn simpler(&self, names: &Names) -> Vec<Self> {
        let Self::Crashes { first, second, .. } = self else {
            return Vec::new();
        };
        let mut pairs = Vec::from_iter(second.as_ref().map(|_| (first.clone(), None)));
        pairs.extend(
            first
                .simpler(names)
                .into_iter()
                .map(|it| (it, second.clone())),
        );
        let seconds = second.iter().flat_map(|it| it.simpler(names));
        pairs.extend(seconds.map(|it| (first.clone(), Some(it))));
        let with = |pair| {
            let mut plan = self.clone();
            if let Self::Crashes { first, second, .. } = &mut plan {
                (*first, *second) = pair;
            }
            plan
        };
        pairs.into_iter().map(with).collect()
    }
}

impl Faults for Plan {
    fn steps(&self, _: usize) -> String {
        const LIST: &str = "I list the file calls of";
        let steps = match self {
            Self::Profile(window) => vec![
                format!("{LIST} all nodes"),
                format!("the cluster runs for {} s", window.as_secs_f64()),
                format!("{LIST} all nodes"),
            ],
            Self::Crashes {
                node,
                first,
                second,
                within,
                lists_recovery,
            } => {
                let node = format!("node \"{node}\"");
                let within = format!("within {} s", within.as_secs_f64());
                let mut steps = vec![format!("{} {within}", first.words(&node, false))];
                let repair = format!("I repair the disk of {node}");
                let wait = |ms| format!("the cluster runs for {ms} ms");
                let cut = format!("I cut the power of {node}");
                match first.action {
                    Action::DiskFailure => steps.extend([wait(1000), cut, repair]),
                    Action::DiskError(ms) => steps.extend([repair, wait(ms), cut]),
                    _ => {}
                }
                steps.extend(
                    second
                        .iter()
                        .map(|it| format!("{} {within}", it.words(&node, true))),
                );
                steps.push(format!("I start {node}"));
                steps.extend(lists_recovery.then(|| format!("{LIST} {node}")));
                steps
            }
        };
        format!("When {}", steps.join("\nAnd "))
    }

    fn count(&self) -> usize {
        match self {
            Self::Profile(_) => 0,
            Self::Crashes { second, .. } => 1 + usize::from(second.is_some()),
        }
    }

    fn summary(&self) -> String {
        let Self::Crashes {
            node,
            first,
            second,
            ..
        } = self
        else {
            return "no fault".to_owned();
        };
        let second = second
            .iter()
            .map(|it| format!("; {}", it.words("it", true)));
        let rest = match first.action {
            Action::DiskError(ms) => format!(", and is repaired {ms} ms before a power loss"),
            _ => second.collect(),
        };
        first.words(node, false) + &rest
    }
}
