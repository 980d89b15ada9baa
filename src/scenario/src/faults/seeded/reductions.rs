//! The simpler schedules that shrinking tries.

use super::{Round, Schedule};

/// Shorter waits leave clients no time for an operation.
const WAIT_MS_MIN: u64 = 500;

impl Schedule {
    /// The rounds that explain a violation at `at_us` best: the one nearest to it, the second nearest, and both. Then each fault alone. `begun_us` has the time of the first fault of each round.
    pub fn suspects(&self, begun_us: &[u64], at_us: u64) -> Vec<Self> {
        let distance_us = |index: &usize| {
            let (round, begin_us) = (&self.rounds[*index], begun_us[*index]);
            let end_us = begin_us + (round.duration_ms() - round.quiet_ms) * 1_000;
            at_us.abs_diff(at_us.clamp(begin_us, end_us))
        };
        let mut nearest: Vec<usize> = (0..self.rounds.len().min(begun_us.len())).collect();
        nearest.sort_by_key(distance_us);
        nearest.truncate(2);
        let mut choices: Vec<Vec<usize>> = nearest.iter().map(|it| vec![*it]).collect();
        nearest.sort_unstable();
        choices.push(nearest);
        let suspects = choices.into_iter().map(|indices| Self {
            rounds: indices.iter().map(|it| self.rounds[*it].clone()).collect(),
        });
        let suspects = suspects.chain(self.each_alone());
        suspects.filter(|it| it.faults() < self.faults()).collect()
    }

    /// A schedule for each of its faults, with that fault alone.
    fn each_alone(&self) -> impl Iterator<Item = Self> {
        let rounds = self.rounds.iter().flat_map(Round::each_alone);
        rounds.map(|round| Self {
            rounds: vec![round],
        })
    }

    /// Schedules with fewer faults, the most promising first: none at all, the last round alone, and then without ever smaller parts.
    pub fn with_fewer_faults(&self) -> Vec<Self> {
        let count = self.rounds.len();
        let without = |start: usize, length: usize| {
            let mut rounds = self.rounds.clone();
            rounds.drain(start..count.min(start + length));
            Self { rounds }
        };
        let mut simpler = vec![Self::default(), without(0, count.saturating_sub(1))];
        let mut length = count / 2;
        while length > 0 {
            simpler.extend((0..count).step_by(length).map(|it| without(it, length)));
            length /= 2;
        }
        for (index, round) in self.rounds.iter().enumerate() {
            for alone in round.each_alone().filter(|_| round.faults.len() > 1) {
                simpler.push(self.changed(index, |round| *round = alone));
            }
        }
        simpler.retain(|it| it.faults() < self.faults());
        simpler
    }

    /// Schedules in which the waits of one round, before or during its faults, take half as long.
    pub fn with_shorter_waits(&self) -> Vec<Self> {
        let halve = |ms: &mut u64| *ms = (*ms / 200 * 100).max(WAIT_MS_MIN.min(*ms));
        let mut simpler = Vec::new();
        for index in 0..self.rounds.len() {
            simpler.push(self.changed(index, |round| {
                let waits = round.faults.iter_mut().map(|it| &mut it.lasting_ms);
                waits.for_each(halve);
            }));
            simpler.push(self.changed(index, |round| halve(&mut round.quiet_ms)));
        }
        simpler.retain(|it| it != self);
        simpler
    }

    fn changed(&self, index: usize, change: impl FnOnce(&mut Round)) -> Self {
        let mut changed = self.clone();
        change(&mut changed.rounds[index]);
        changed
    }
}

impl Round {
    /// A round for each of its faults, which then lasts as long as all did.
    fn each_alone(&self) -> impl Iterator<Item = Self> {
        self.faults.iter().map(|fault| {
            let mut alone = fault.clone();
            alone.lasting_ms = self.duration_ms() - self.quiet_ms;
            Self {
                faults: vec![alone],
                ..self.clone()
            }
        })
    }
}
