//! The search with crash points: it profiles the file calls of a scenario, and tries each on a new cluster.

mod choice;
mod coverage;
mod names;
mod paths;
mod plan;
mod queue;
mod share;
mod turns;

use std::{
    collections::{HashMap, HashSet},
    time::Duration,
};

use readable::__private::counted;
use tokio_util::sync::CancellationToken;
use trellis_runtime::Listing;

pub(crate) use self::{
    choice::Choice,
    coverage::Covered,
    plan::{Actions, Aim, Crashes, named},
};
use self::{coverage::Coverage, plan::Plan, queue::Queue};
use crate::{
    Arguments, SearchError,
    scenario::Faults as _,
    search::{Conclusion, Planned, Strategy},
    shrink::Shrinker,
    subject::stable_hash,
    table::{Calls, Outcome, Peers, Phase, Row, Trial},
    trial::{Ended, Trials},
    verdict::Record,
};

/// Two profiles show which parts of a path are random.
const PROFILES: usize = 2;
/// After so many trials in which the cluster took no write with lagging nodes, and none in which it did, its victim keeps healthy peers.
const HELPED_MAX: usize = 2;

pub(crate) struct Points<'a> {
    trials: &'a Trials,
    arguments: &'a Arguments,
    actions: Actions,
    seed: u64,
    /// The numbers of the profiles that have not begun.
    profiles: Vec<usize>,
    /// Once all profiles have ended.
    queue: Option<Queue<'a>>,
    running: HashSet<Crashes>,
    /// The victims without whose peers the cluster does not work.
    helped: HashSet<String>,
}

impl<'a> Points<'a> {
    pub(crate) fn new(
        trials: &'a Trials,
        arguments: &'a Arguments,
        actions: Actions,
        seed: u64,
        rows: &[Row],
    ) -> Result<Self, SearchError> {
        let mut profiles: Vec<usize> = (1..=PROFILES).rev().collect();
        profiles.retain(|number| rows.iter().all(|row| row.trial != Trial::Profile(*number)));
        if !profiles.is_empty() {
            let work = match &arguments.during {
                Some(request) => readable::line(request),
                None if arguments.catches_up => "a node that catches up".to_owned(),
                None => humantime::format_duration(actions.window).to_string(),
            };
            trials.say(format_args!(
                "listing the file calls of {work}, with the seed {seed}"
            ));
        }
        let mut points = Self {
            trials,
            arguments,
            actions,
            seed,
            profiles,
            queue: None,
            running: HashSet::new(),
            helped: helped_victims(rows),
        };
        points.begin(rows)?;
        Ok(points)
    }

    /// Makes the queue, if all profiles have ended.
    fn begin(&mut self, rows: &[Row]) -> Result<(), SearchError> {
        let is_usable = |row: &&Row| row.is_profile() && row.outcome == Outcome::Passed;
        let profiles: Vec<&Row> = rows.iter().filter(is_usable).collect();
        if profiles.len() < PROFILES || !self.profiles.is_empty() {
            return Ok(());
        }
        let queue = self
            .queue
            .insert(Queue::of(rows, self.actions, self.arguments));
        if queue.names.is_empty() {
            return Err(SearchError::new(match &self.arguments.during {
                Some(request) => format!("there is no crash point: the node made no call in its data folder before it answered {request}"),
                None => "there is no crash point: no node made a call in its data folder during the random step; keep the data in {{ node.data }}, and start background writes before that step".to_owned(),
            }));
        }
        let points = Coverage::of(queue, rows).count();
        if points == 0 {
            return Err(SearchError::new(format!(
                "--only and --skip leave none of the crash points, whose calls are: {}",
                queue.names
            )));
        }
        for choice in self.arguments.only.iter().chain(&self.arguments.skip) {
            if !queue
                .names
                .iter()
                .any(|(name, facts)| choice.matches(name, facts))
            {
                self.trials.say(format_args!(
                    "warning: so far, no call matches {:?}",
                    choice.text
                ));
            }
        }
        for choice in &self.arguments.known_failures {
            self.trials.say(format_args!(
                "leaving out {:?}, as `promises.skip` says",
                choice.text
            ));
        }
        let count = queue.first_round();
        if count == 0 {
            return Ok(());
        }
        // A trial adds a stall and a start.
        let each = Duration::from_millis(profiles[0].took_ms).saturating_sub(self.actions.window)
            + Duration::from_secs(2);
        let seconds = each.as_secs() * count.div_ceil(self.trials.jobs) as u64;
        self.trials.say(format_args!(
            "{} so far; the first round has {}, {} at a time, and takes about {}; the recoveries will add more of both",
            counted(points, "point"),
            counted(count, "trial"),
            self.trials.jobs,
            humantime::format_duration(Duration::from_secs(seconds))
        ));
        Ok(())
    }
}

impl Strategy for Points<'_> {
    fn next(&mut self) -> Option<Planned> {
        if let Some(number) = self.profiles.pop() {
            return Some(self.plan(Trial::Profile(number), self.seed));
        }
        let crashes = self.queue.as_ref()?.next(&self.running)?.clone();
        self.running.insert(crashes.clone());
        // Seeds of 32 bits are easier to read.
        let seed = stable_hash(&format!("{} {crashes} {}", self.seed, crashes.is_again)) >> 32;
        Some(self.plan(Trial::Crashes(crashes), seed))
    }

    fn plan(&self, trial: Trial, seed: u64) -> Planned {
        let crashes = crashes_of(&trial);
        let system = &self.trials.system;
        // A node that catches up needs its peers.
        let has_peers = system.nodes.len() > 1 && !self.arguments.catches_up;
        let peers = crashes.filter(|_| has_peers).map(|crashes| {
            let can_lag = system.can_lag() && !self.helped.contains(&crashes.node);
            if can_lag && !self.arguments.spare_majority {
                Peers::Lagging
            } else {
                Peers::Healthy
            }
        });
        let window = self.actions.window;
        let plan = Plan::new(self.trials, self.arguments, window, crashes.cloned(), peers);
        Planned {
            feature: Some(self.trials.template.with(&plan, "")),
            trial,
            seed,
            peers,
        }
    }

    fn learn(&mut self, rows: &[Row], time: &str) -> Result<(), SearchError> {
        let row = rows.last().expect("a trial has ended");
        let (Trial::Crashes(crashes), Some(queue)) = (&row.trial, &mut self.queue) else {
            return self.begin(rows);
        };
        self.running.remove(crashes);
        self.helped = helped_victims(rows);
        queue.learn(rows);
        Coverage::of(queue, rows).write(&self.trials.folder)?;
        let ended = ended(rows);
        self.trials.say(format_args!(
            "{time}  {ended} of {}: {}: {}{}",
            ended + queue.left(),
            readable::line(&crashes.to_string()),
            match &row.outcome {
                Outcome::Passed => "passed",
                Outcome::Failed { .. } => "failed",
                Outcome::NotReached => "not reached",
                Outcome::NoResult { .. } => "no result",
            },
            if self.trials.system.nodes.len() > 1 {
                row.reached()
            } else {
                String::new()
            }
        ));
        Ok(())
    }

    fn conclude(&self, rows: &[Row]) -> Result<Conclusion, SearchError> {
        let trials = counted(ended(rows), "trial");
        let Some(queue) = &self.queue else {
            return Ok(Conclusion {
                covered: trials,
                points: Covered::default(),
                futility: None,
            });
        };
        let coverage = Coverage::of(queue, rows);
        let file = coverage.write(&self.trials.folder)?;
        let table = coverage.to_string();
        self.trials.say(format_args!(
            "\n{}all points: {}\n",
            readable::text(&table),
            file.display()
        ));
        let is_helped =
            |row: &&Row| row.outcome == Outcome::Passed && row.peers == Some(Peers::Healthy);
        let helped = rows.iter().filter(is_helped).count();
        if helped > 0 {
            self.trials.say(format_args!(
                "in {} that passed, healthy peers may have refilled the victim with what it had forgotten\n",
                counted(helped, "trial")
            ));
        }
        let rest = match queue.left() {
            0 => String::new(),
            left => format!(", and --resume can run {left} more"),
        };
        Ok(Conclusion {
            covered: format!("{trials}; they cover {}{rest}", coverage.covered()),
            points: coverage.covered(),
            futility: coverage.futility().map(str::to_owned),
        })
    }
}

fn crashes_of(trial: &Trial) -> Option<&Crashes> {
    match trial {
        Trial::Crashes(crashes) => Some(crashes),
        _ => None,
    }
}

fn helped_victims(rows: &[Row]) -> HashSet<String> {
    let mut peers = HashMap::<&String, Vec<Peers>>::new();
    for row in rows.iter().filter(|row| row.outcome == Outcome::Passed) {
        if let Some(crashes) = crashes_of(&row.trial) {
            peers.entry(&crashes.node).or_default().extend(row.peers);
        }
    }
    peers.retain(|_, all| all.len() >= HELPED_MAX && !all.contains(&Peers::Lagging));
    peers.into_keys().cloned().collect()
}

fn ended(rows: &[Row]) -> usize {
    rows.iter()
        .filter(|row| matches!(row.trial, Trial::Crashes(_)))
        .count()
}

/// The file calls that the run of `trial` has shown, of all victims or only of that of an `aim`.
pub(crate) fn calls_of(trial: &Trial, record: &Record, aim: Option<&Aim>) -> Vec<Calls> {
    let only = aim.map(|it| &it.node);
    let lists = record.calls.iter().enumerate();
    let calls = lists.filter_map(|(index, (node, listed))| {
        let phase = match trial {
            // The first list of each node has what came before the random step.
            Trial::Profile(_) if index >= record.calls.len() / 2 => Phase::Workload,
            Trial::Crashes(_) if index == 0 => Phase::Workload,
            // A third crash is not tried.
            Trial::Crashes(crashes)
                if crashes.second.is_none() || listed.cause != Listing::Requested =>
            {
                Phase::Recovery
            }
            _ => return None,
        };
        let (node, kind) = match crashes_of(trial) {
            Some(crashes) => (crashes.node.clone(), None),
            // The profile of a node that catches up lists no other one.
            None if record.victims.is_empty() => (only?.clone(), None),
            None => record.victims.get(node)?.clone(),
        };
        Some(Calls {
            node,
            kind,
            phase,
            counts: listed.calls.clone(),
        })
    });
    calls
        .filter(|it| only.is_none_or(|node| it.node == *node))
        .collect()
}

/// Returns the text of the finding, or `None` if it came only from a shortened wait.
pub(crate) async fn shrink(
    trials: &Trials,
    arguments: &Arguments,
    rows: &[Row],
    mut crashes: Option<Crashes>,
    peers: Option<Peers>,
    found: Ended,
) -> Result<Option<String>, SearchError> {
    // Only a crash that has happened is blamed.
    if let Some(crashes) = &mut crashes {
        crashes.second.take_if(|_| found.record.injected < 2);
    }
    let actions = Actions::of(&trials.template, arguments)?;
    let names = Queue::of(rows, actions, arguments).names;
    let progress = |it: &Shrinker<'_, Plan>| format!("Its crash point: {}", it.best.summary());
    let plan = Plan::new(trials, arguments, actions.window, crashes, peers);
    let plan = plan.for_finding(found.record.has_restart);
    let shrinker = Shrinker::new(trials, found, plan, progress)?;
    let reduce = async |it: &mut Shrinker<'_, Plan>, stop: &CancellationToken| {
        while it.take_reliable(it.best.simpler(&names), stop).await? {}
        Ok(())
    };
    shrinker.run(arguments, reduce).await
}
