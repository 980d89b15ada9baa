//! The verdicts on `fixtures/rough-store`: it passes under random faults, and each of its planted bugs is found.
//!
//! `TRELLIS_TEST_ROUNDS=30` sets the runs of the correct store; each bug gets a third as many.
//! The seeds count up from `TRELLIS_TEST_SEED`.

use std::{fs, iter, path::Path, sync::Mutex, thread};

use test_support::{
    machine::{has, has_namespaces},
    trellis_command::{Printed, TrellisCommand},
};

use super::{explore::until_shrunk, number, trellis};

/// Its schedule is short, and restarts only some of the nodes.
const FIRST_SEED: usize = 9;
/// Its first fault isolates the leader for 4.6 seconds; an election takes 2 to 3. No other one deposes a leader.
const DEPOSING_SEED: &str = "32";
const CORRECT: &str = "none";
/// Each bug, and the failures that count as finding it: all parts of one of these lists.
const BUGS: &[(&str, &[&[&str]])] = &[
    (
        "no-recovery",
        &[
            &["too little evidence"],
            &["cannot read from"],
            &["to read all keys from a leader"],
        ],
    ),
    ("stale-read", &[&["the history shows a stale read"]]),
    (
        "lost-write",
        &[
            &["the history shows a lost write"],
            &["the history shows a stale read"],
        ],
    ),
    ("non-atomic-swap", &[&["the history shows", ": swap "]]),
    (
        "empty-joiner",
        &[&["the history shows a stale read", "on NODE_4: read"]],
    ),
    ("applied-refusal", &[&["the history shows a refused write"]]),
];

#[test]
fn the_correct_store_always_passes_and_each_bug_is_found_in_nine_of_ten_runs() {
    if !has(&["python3", "--version"], "apt-get install python3") || !has_namespaces() {
        return;
    }
    let rounds = number("TRELLIS_TEST_ROUNDS").unwrap_or(1);
    assert!(rounds > 0, "TRELLIS_TEST_ROUNDS must be at least 1");
    let seeds = |count| (number("TRELLIS_TEST_SEED").unwrap_or(FIRST_SEED)..).take(count);
    let with_bugs =
        seeds(rounds.div_ceil(3)).flat_map(|seed| BUGS.iter().map(move |it| (it.0, seed)));
    let runs = run_side_by_side(with_bugs.chain(seeds(rounds).map(|seed| (CORRECT, seed))));

    let mut missed = Vec::new();
    for &(bug, failures) in [(CORRECT, &[][..])].iter().chain(BUGS) {
        let (right, wrong): (Vec<_>, Vec<_>) = runs
            .iter()
            .filter(|run| run.bug == bug)
            .partition(|run| run.ended_with(failures));
        for Run { seed, printed, .. } in &wrong {
            println!(
                "wrong verdict on bug {bug} with --seed {seed}:\n{}{}",
                printed.out, printed.err
            );
        }
        let all = right.len() + wrong.len();
        println!("bug {bug}: {} of {all} verdicts are right", right.len());
        if wrong.len() > if bug == CORRECT { 0 } else { all / 10 } {
            missed.push(bug);
        }
    }
    assert!(missed.is_empty(), "too many wrong verdicts on {missed:?}");
}

#[test]
fn writes_that_only_the_leader_has_are_found_with_one_isolation() {
    if !has_namespaces() {
        return;
    }
    let random = "When I inject random partitions and delays for 22 seconds";
    let isolation = "When a leader is agreed on within 30 seconds
        And I isolate the leader
        And at least 2 nodes have state/role = leader within 30 seconds
        And I heal the network";
    let feature = read("explore/leader-ack.feature").replace(random, isolation);
    let (trellis, rounds) = (
        with_feature(&feature),
        number("TRELLIS_TEST_ROUNDS").unwrap_or(1),
    );
    let runs = (0..rounds).map(|_| trellis.call(&["test"]));
    let missed: Vec<_> = runs
        .filter(|it| !it.out.contains("the history shows a lost write"))
        .map(|it| it.out + &it.err)
        .collect();
    println!("found in {} of {rounds} runs", rounds - missed.len());
    assert!(missed.len() <= rounds / 10, "{}", missed.join("\n"));
}

#[test]
fn their_loss_is_shrunk_to_its_fault_at_the_first_attempt() {
    if !has_namespaces() {
        return;
    }
    let trellis = with_feature(&read("explore/leader-ack.feature"));
    let output = until_shrunk(&trellis, "features/a.feature", DEPOSING_SEED);
    assert_eq!(output.matches(" runs fail").count(), 1, "{output}");
    assert!(output.contains("Shrunk from 5 faults to 1"), "{output}");
}

fn read(file: &str) -> String {
    let fixture = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../fixtures/rough-store");
    fs::read_to_string(fixture.join(file)).unwrap()
}

/// The command with the files of the store, and with this feature.
fn with_feature(feature: &str) -> TrellisCommand {
    let (trellis, program) = (trellis(), format!("{:?}", env!("CARGO_BIN_EXE_trellis")));
    let file = read("apps/rough-store.toml").replacen("\"trellis\"", &program, 1);
    trellis.write("apps/rough-store.toml", &file);
    trellis.write("apps/driver.py", &read("apps/driver.py"));
    trellis.write("features/a.feature", feature);
    trellis
}

/// Runs as many at one time as one round has.
fn run_side_by_side(due: impl Iterator<Item = (&'static str, usize)> + Send) -> Vec<Run> {
    let due = Mutex::new(due);
    let next = || due.lock().unwrap().next();
    let work = || -> Vec<Run> {
        iter::from_fn(next)
            .map(|(bug, seed)| Run::new(bug, seed))
            .collect()
    };
    thread::scope(|scope| {
        let workers: Vec<_> = (0..=BUGS.len()).map(|_| scope.spawn(work)).collect();
        workers
            .into_iter()
            .flat_map(|it| it.join().unwrap())
            .collect()
    })
}

struct Run {
    bug: &'static str,
    seed: usize,
    printed: Printed,
}

impl Run {
    fn new(bug: &'static str, seed: usize) -> Self {
        let feature = read("features/faults.feature");
        let trellis = with_feature(&feature.replacen("\"none\"", &format!("{bug:?}"), 1));
        let printed = trellis.call(&["test", "--seed", &seed.to_string()]);
        trellis.assert_clean();
        Self { bug, seed, printed }
    }

    /// Whether it failed with one of `failures`, or passed if there are none.
    fn ended_with(&self, failures: &[&[&str]]) -> bool {
        let Printed { code, out, err } = &self.printed;
        let text = format!("{out}{err}");
        if failures.is_empty() {
            return *code == Some(0) && text.contains("1 passed, 0 failed, 0 skipped");
        }
        let is_printed = |parts: &&[&str]| parts.iter().all(|part| text.contains(part));
        *code == Some(1) && failures.iter().any(is_printed)
    }
}
