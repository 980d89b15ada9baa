//! The steps that a trial has in place of the random one.

use std::{fmt, time::Duration};

use serde::{Deserialize, Serialize};
use trellis_bootstrap::{CrashPoint, FileCall};
use trellis_scenario::FaultKind;
use trellis_steps::Within;

use super::names::Names;
use crate::{
    SearchError,
    scenario::{Faults, Template},
    table::{Phase, Trial},
};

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
    PowerLoss,
    Torn,
    Reordered,
    /// Its disk fails, and loses power a second later.
    DiskFailure,
    /// Its disk fails, is repaired at once, and loses power after so many milliseconds.
    DiskError(u16),
}

#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(super) struct Crash {
    pub(super) call: FileCall,
    /// A glob.
    pub(super) path: String,
    pub(super) is_after: bool,
    /// The number of the call among those that match, from 1.
    pub(super) nth: u32,
    pub(super) action: Action,
    pub(super) stalls: bool,
}

/// The faults of one trial.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct Crashes {
    pub(super) node: String,
    pub(super) first: Crash,
    /// In the start after that.
    pub(super) second: Option<Crash>,
    /// Whether another trial may have the same faults, with another seed.
    pub(super) is_again: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct Plan {
    /// Without any, it lists the calls for the time of `window`.
    crashes: Option<Crashes>,
    window: Duration,
    lists_recovery: bool,
}

impl Actions {
    /// Those of the random step of `template`.
    pub(crate) fn of(template: &Template) -> Result<Self, SearchError> {
        Self::parse(template).map_err(SearchError::new)
    }

    fn parse(template: &Template) -> Result<Self, String> {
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
            window: *time.parse::<Within>()?,
        };
        if !(actions.kills || actions.power_losses || actions.failing_disks) {
            return Err(
                "--crash-points needs `kills`, `power losses` or `failing disks` in the random step"
                    .to_owned(),
            );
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

impl Crash {
    fn words(&self, node: &str, starts: bool) -> String {
        let mut point = CrashPoint::new(self.call, self.path.clone());
        point.is_after = self.is_after;
        point.nth = self.nth;
        let ending = match self.action {
            Action::DiskFailure | Action::DiskError(_) => {
                return format!("the disk of {node} fails {point}");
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
            changed(&|it| it.action = it.action.min(Action::PowerLoss)),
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
    /// `None` for a trial that keeps the random step.
    pub(crate) fn of(trial: &Trial, template: &Template) -> Result<Option<Self>, SearchError> {
        let crashes = match trial {
            Trial::Seed(_) => return Ok(None),
            Trial::Profile(_) => None,
            Trial::Crashes(crashes) => Some(crashes.clone()),
        };
        Ok(Some(Self {
            lists_recovery: crashes.as_ref().is_some_and(|it| it.second.is_none()),
            window: Actions::of(template)?.window,
            crashes,
        }))
    }

    /// For a feature that people read.
    pub(super) fn to_read(crashes: Crashes, window: Duration) -> Self {
        Self {
            crashes: Some(crashes),
            window,
            lists_recovery: false,
        }
    }

    pub(super) fn simpler(&self, names: &Names) -> Vec<Self> {
        let simpler = self
            .crashes
            .iter()
            .flat_map(|crashes| crashes.simpler(names));
        simpler
            .map(|crashes| Self::to_read(crashes, self.window))
            .collect()
    }
}

impl Faults for Plan {
    fn steps(&self, _: usize) -> String {
        const LIST: &str = "I list the file calls of";
        let seconds = self.window.as_secs_f64();
        let Some(Crashes {
            node,
            first,
            second,
            ..
        }) = &self.crashes
        else {
            return format!(
                "When {LIST} all nodes\nAnd the cluster runs for {seconds} s\nAnd {LIST} all nodes"
            );
        };
        let node = format!("node \"{node}\"");
        // A call that came once in the window may come later in the next run.
        let within = format!("within {} s", 2.0 * seconds);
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
        steps.extend(self.lists_recovery.then(|| format!("{LIST} {node}")));
        format!("When {}", steps.join("\nAnd "))
    }

    fn count(&self) -> usize {
        self.crashes
            .as_ref()
            .map_or(0, |it| 1 + usize::from(it.second.is_some()))
    }

    fn summary(&self) -> String {
        self.crashes
            .as_ref()
            .map_or("no fault".to_owned(), Crashes::to_string)
    }
}
