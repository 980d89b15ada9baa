//! Which trials come first, and which a shard gets.

use std::time::Duration;

use clap::{Args as _, Command, FromArgMatches as _};

use super::*;
use crate::table::{Calls, Trial};

const KILLS: Actions = Actions {
    kills: true,
    power_losses: false,
    failing_disks: false,
    window: Duration::from_secs(1),
};
const TRIAL: Opening = Opening {
    worker: None,
    trials: Some(Precedence::Trial),
    states_go_on: false,
};
/// The calls of a workload, each with its count.
const CALLS: [(FileCall, &str, u64); 4] = [
    (FileCall::Writes, "log", 900),
    (FileCall::Writes, "index", 12),
    (FileCall::Deletes, "journal", 300),
    (FileCall::Syncs, "log", 300),
];

fn arguments(shard: &str) -> Arguments {
    let command = Arguments::augment_args(Command::new("explore"));
    let matches = command.get_matches_from(["explore", "a", "--shard", shard]);
    Arguments::from_arg_matches(&matches).unwrap()
}

fn row(trial: Trial, outcome: Outcome, calls: Vec<Calls>) -> Row {
    Row {
        trial,
        seed: 1,
        outcome,
        faults: 0,
        took_ms: 1,
        peers: None,
        reach: None,
        folder: None,
        calls,
        same: None,
    }
}

fn profiles() -> Vec<Row> {
    let calls = Calls {
        node: "A".to_owned(),
        kind: None,
        phase: Phase::Workload,
        counts: CALLS
            .map(|(call, path, count)| CallCount::new(call, path.to_owned(), path.into(), count))
            .into(),
    };
    let profile = |number| row(Trial::Profile(number), Outcome::Passed, vec![calls.clone()]);
    vec![profile(1), profile(2)]
}

#[test]
fn the_first_trials_have_different_points_and_a_late_call_of_a_rare_name() {
    let arguments = arguments("1/1");
    let mut queue = Queue::of(&profiles(), KILLS, &arguments);
    let next = |_| queue.next(TRIAL).unwrap().0.first;
    let trials: Vec<Crash> = (0..4).map(next).collect();

    let point = |it: &Crash| (it.call, it.path.clone(), it.is_after);
    assert_eq!(trials.iter().map(point).collect::<HashSet<_>>().len(), 4);
    assert_eq!((&*trials[0].path, trials[0].nth), ("journal", 1));
    assert!(
        trials[2].path == "index" && (3..=7).contains(&trials[2].nth),
        "{trials:?}"
    );
}

#[test]
fn a_state_comes_before_all_trials_but_an_overdue_one() {
    let arguments = arguments("1/1");
    let mut queue = Queue::of(&profiles(), KILLS, &arguments);
    let Waiting { crashes, .. } = queue.due(false).last().unwrap();
    let member = Member {
        crashes: crashes.clone(),
        point: crashes.point(),
        state: 0,
        operations: 0,
    };
    queue.entries.push(Entry::State(Saved {
        worker: 1,
        task: Task::Check(vec![member]),
        floor: Cell::new(Some(Rank::default())),
    }));
    let mut next_worker = |worker, trials| {
        let opening = Opening {
            worker: Some(worker),
            trials: Some(trials),
            ..TRIAL
        };
        let (_, job) = queue.next(opening).unwrap();
        job.as_ref().map(Job::worker)
    };

    assert_eq!(next_worker(1, Precedence::OverdueTrial), None);
    assert_eq!(next_worker(2, Precedence::Trial), None);
    assert_eq!(next_worker(1, Precedence::Trial), Some(1));
    assert_eq!(next_worker(1, Precedence::Trial), None);
}

#[test]
fn a_shard_borrows_points_only_until_it_has_seen_a_recovery() {
    let arguments = arguments("1/2");
    let points_after = |calls: Vec<Calls>| {
        let mut rows = profiles();
        let mut queue = Queue::of(&rows, KILLS, &arguments);
        while let Some((crashes, _)) = queue.next(TRIAL) {
            let trial = Trial::Crashes(crashes);
            rows.push(row(trial, Outcome::Passed, calls.clone()));
            queue.learn(&rows);
        }
        queue.points().count()
    };
    let recovery = Calls {
        node: "A".to_owned(),
        kind: None,
        phase: Phase::Recovery,
        counts: Vec::new(),
    };

    assert_eq!(points_after(vec![recovery]), CALLS.len());
    assert_eq!(points_after(Vec::new()), 2 * CALLS.len());
}

#[test]
fn a_recovery_is_tried_only_after_a_crash_that_passes_by_itself() {
    let arguments = arguments("1/1");
    let recovery = Calls {
        node: "A".to_owned(),
        kind: None,
        phase: Phase::Recovery,
        counts: vec![CallCount::new(
            FileCall::Resizes,
            "log".into(),
            "log".into(),
            1,
        )],
    };
    let failed = Outcome::Failed {
        symptom: String::new(),
    };
    let mut rows = profiles();
    let mut queue = Queue::of(&rows, KILLS, &arguments);
    for outcome in [failed, Outcome::Passed] {
        assert!(queue.due(false).all(|it| it.crashes.second.is_none()));
        let (crashes, _) = queue.next(TRIAL).unwrap();
        rows.push(row(
            Trial::Crashes(crashes),
            outcome,
            vec![recovery.clone()],
        ));
        queue.learn(&rows);
    }

    let Trial::Crashes(passed) = &rows[3].trial else {
        unreachable!()
    };
    let recoveries = queue.due(false).filter(|it| it.crashes.second.is_some());
    let firsts: Vec<_> = recoveries.map(|it| &it.crashes.first).collect();
    assert_eq!(firsts, [&passed.first; 2]);
}
