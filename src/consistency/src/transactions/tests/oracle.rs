//! Compares the checker with a search through all executions of small random histories.
//!
//! The search knows the levels by what they do: it runs the transactions, and derives no dependencies.

use std::ops::RangeInclusive;

use fastrand::Rng;
use smol_str::{SmolStr, ToSmolStr as _};

use crate::{
    Action, History, Isolation, ListAction, Operation, Outcome,
    transactions::isolation::{Level, Order},
};

const KEYS: [&str; 2] = ["x", "y"];
const HISTORIES: u64 = 6_000;

/// The list of each key.
type State = [Vec<SmolStr>; 2];

fn ops(transaction: &Operation) -> &[ListAction] {
    match &transaction.action {
        Action::Transaction { ops } => ops,
        _ => unreachable!(),
    }
}

fn index(op: &ListAction) -> usize {
    usize::from(op.key() == KEYS[1])
}

fn applied(transaction: &Operation, state: &State) -> State {
    let mut state = state.clone();
    for op in ops(transaction) {
        state[index(op)].extend(op.appended().map(SmolStr::from));
    }
    state
}

/// The transactions of a store that commits them in a random order, and lets each read a random earlier state. Also returns the last state.
fn generate(random: &mut Rng) -> (Vec<Operation>, State) {
    let (mut states, mut all, mut values) = (vec![State::default()], Vec::new(), 0..);
    let (staleness, has_snapshots) = (random.usize(..3), random.u8(..3) > 0);
    for turn in 0..random.u64(2..=5) {
        let pick = |random: &mut Rng| {
            states[(states.len() - 1).saturating_sub(random.usize(..=staleness))].clone()
        };
        let (snapshot, mut own, mut ops) = (pick(random), State::default(), Vec::new());
        let outcome = match random.u8(..12) {
            0 => Outcome::Failed,
            1 | 2 => Outcome::Unknown,
            _ => Outcome::Ok,
        };
        for _ in 0..random.u8(1..=3) {
            let key = random.usize(..2);
            ops.push(if random.bool() {
                let value = values.next().unwrap_or(0_u8).to_smolstr();
                own[key].push(value.clone());
                ListAction::append(KEYS[key], &value)
            } else {
                let seen = if has_snapshots {
                    snapshot.clone()
                } else {
                    pick(random)
                };
                // An append locks its list, so that a later read is up to date.
                let seen = if own[key].is_empty() {
                    &seen
                } else {
                    &states[states.len() - 1]
                };
                let value = [&seen[key][..], &own[key]].concat();
                ListAction::Read {
                    key: KEYS[key].into(),
                    value: if outcome == Outcome::Ok {
                        value
                    } else {
                        Vec::new()
                    },
                }
            });
        }
        let begin_us = (turn * 10 + random.u64(..15)) * 10 + turn;
        let transaction = Operation::new("A", "", Action::Transaction { ops }, begin_us)
            .by(Some(random.u32(..3)))
            .ended(outcome, begin_us + random.u64(1..15) * 10);
        let is_applied = match outcome {
            Outcome::Ok => true,
            Outcome::Unknown => random.bool(),
            Outcome::Failed => random.u8(..8) == 0,
        };
        if is_applied {
            states.push(applied(&transaction, &states[states.len() - 1]));
        }
        all.push(transaction);
    }
    // The transactions of one client do not overlap.
    for one in 0..all.len() {
        let overlaps = |other: &Operation| {
            other.client == all[one].client
                && Some(other.begin_us) <= all[one].end_us
                && Some(all[one].begin_us) <= other.end_us
        };
        if all[..one].iter().any(overlaps) {
            all[one].client = None;
        }
    }
    (all, states.pop().unwrap())
}

/// One order of commits that is being tried.
struct Execution<'a> {
    all: &'a [Operation],
    last: &'a State,
    isolation: Isolation,
    committed: Vec<usize>,
    /// The state before the first commit, and after each.
    states: Vec<State>,
}

impl Execution<'_> {
    fn can_be_completed(&mut self) -> bool {
        let is_left = |it: &usize| !self.committed.contains(it);
        let left: Vec<usize> = (0..self.all.len()).filter(is_left).collect();
        let state = self.states[self.committed.len()].clone();
        if left.iter().all(|it| self.all[*it].outcome != Outcome::Ok) && state == *self.last {
            return true;
        }
        left.into_iter().any(|next| {
            if self.all[next].outcome == Outcome::Failed || !self.can_commit(&self.all[next]) {
                return false;
            }
            self.committed.push(next);
            self.states.push(applied(&self.all[next], &state));
            let is_complete = self.can_be_completed();
            self.committed.pop();
            self.states.pop();
            is_complete
        })
    }

    fn can_commit(&self, transaction: &Operation) -> bool {
        let now = self.committed.len();
        match self.isolation.level {
            Level::ReadCommitted => self.explains(transaction, 0..=now),
            Level::Serializable => self.can_begin_at(transaction, now),
            Level::SnapshotIsolated => (0..=now).any(|it| self.can_begin_at(transaction, it)),
        }
    }

    /// Whether it can have the state after so many commits as its snapshot.
    fn can_begin_at(&self, transaction: &Operation, snapshot: usize) -> bool {
        let (then, now) = (&self.states[snapshot], &self.states[self.committed.len()]);
        let mut appends = ops(transaction).iter().filter(|it| it.appended().is_some());
        let has_conflict = appends.any(|op| then[index(op)] != now[index(op)]);
        let must_be_seen = |other: &Operation| {
            let is_earlier =
                other.outcome == Outcome::Ok && other.end_us < Some(transaction.begin_us);
            match self.isolation.order {
                Order::None => false,
                Order::Client => {
                    is_earlier && other.client.is_some() && other.client == transaction.client
                }
                Order::Time => is_earlier,
            }
        };
        let mut others = self.all.iter().enumerate();
        let sees_earlier = others
            .all(|(it, other)| !must_be_seen(other) || self.committed[..snapshot].contains(&it));
        !has_conflict && sees_earlier && self.explains(transaction, snapshot..=snapshot)
    }

    /// Whether each of its reads has one of the `states`, and then its own appends.
    fn explains(&self, transaction: &Operation, states: RangeInclusive<usize>) -> bool {
        let (mut own, now) = (State::default(), self.committed.len());
        transaction.outcome != Outcome::Ok
            || ops(transaction).iter().all(|op| {
                let key = index(op);
                own[key].extend(op.appended().map(SmolStr::from));
                let ListAction::Read { value, .. } = op else {
                    return true;
                };
                let mut states = if own[key].is_empty() {
                    states.clone()
                } else {
                    now..=now
                };
                states.any(|it| *value == [&self.states[it][key][..], &own[key]].concat())
            })
    }
}

#[test]
fn the_checker_agrees_with_a_search_through_all_executions() {
    let levels = [Level::SnapshotIsolated, Level::Serializable];
    let orders = [Order::None, Order::Client, Order::Time];
    let isolations = levels
        .into_iter()
        .flat_map(|it| orders.map(|order| Isolation::of(it, order)));
    for isolation in isolations.chain([Isolation::READ_COMMITTED]) {
        let mut illegal = 0;
        for seed in 0..HISTORIES {
            let (all, last) = generate(&mut Rng::with_seed(seed));
            let mut history = History::default();
            for transaction in &all {
                history.push(transaction);
            }
            let read = |key: usize| ListAction::Read {
                key: KEYS[key].into(),
                value: last[key].clone(),
            };
            let ops = vec![read(0), read(1)];
            let read = Operation::new("A", "", Action::Transaction { ops }, 9_000);
            history.add_final_reads([read.ended(Outcome::Ok, 9_001)]);
            let mut execution = Execution {
                all: &all,
                last: &last,
                isolation,
                committed: Vec::new(),
                states: vec![State::default()],
            };
            let report = history.check_transactions(isolation);
            let lines: Vec<String> = history.lines().collect();
            assert_eq!(
                report.violations.is_empty(),
                execution.can_be_completed(),
                "{isolation}, seed {seed}: {report}\n{}",
                lines.join("\n")
            );
            illegal += u64::from(!report.violations.is_empty());
        }
        assert!(
            (100..HISTORIES - 1_000).contains(&illegal),
            "{isolation}: {illegal}"
        );
    }
}
