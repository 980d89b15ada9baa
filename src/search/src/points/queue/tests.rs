//! Which trials come first, and which a shard gets.

use std::time::Duration;

use clap::{Args as _, Command, FromArgMatches as _};

use super::*;
use crate::table::Calls;

const KILLS: Actions = Actions {
    kills: true,
    power_losses: false,
    failing_disks: false,
    window: Duration::from_secs(1),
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
    let queue = Queue::of(&profiles(), KILLS, &arguments);
    let mut running = HashSet::new();
    let next = |_| {
        let crashes = queue.next(&running, false).unwrap().clone();
        running.insert(crashes.clone());
        crashes.first
    };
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
fn a_shard_borrows_points_only_until_it_has_seen_a_recovery() {
    let arguments = arguments("1/2");
    let points_after = |calls: Vec<Calls>| {
        let mut rows = profiles();
        let mut queue = Queue::of(&rows, KILLS, &arguments);
        while let Some(crashes) = queue.next(&HashSet::new(), false) {
            let trial = Trial::Crashes(crashes.clone());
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
        let crashes = queue.next(&HashSet::new(), false).unwrap().clone();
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
