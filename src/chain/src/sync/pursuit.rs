//! Tells a node that is merely late from one that does not get the blocks of another.

use std::{collections::VecDeque, time::Duration};

use trellis_clock::Instant;

/// The number of lacked heights that are kept. The oldest of so many is long overdue.
const LACKED_MAX: usize = 1_024;

/// How a follower keeps up with the heights of a leader.
#[derive(Clone)]
pub(super) struct Pursuit {
    /// The time in which it must reach a height.
    within: Duration,
    /// That time begins only after the leader has moved on by so many more steps.
    steps: usize,
    /// The last height of the leader.
    leader: u64,
    /// The heights that it has not been seen to have, and when the leader had them.
    lacked: VecDeque<(Instant, u64)>,
    /// When the follower was last asked, and its height then.
    last: Option<(Instant, u64)>,
    /// Its state before the lacked heights.
    past: Reach,
}

/// The state of a follower.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Reach {
    /// It has the height of the leader, or was seen to get the last one in time.
    KeepsUp,
    /// It had the last height, and has yet to show that it gets new ones.
    Open,
    /// It has not reached any height of the leader in time.
    Behind,
    /// The same, and its time is over.
    Late,
}

impl Pursuit {
    pub(super) fn new(within: Duration, steps: usize) -> Self {
        Self {
            within,
            steps,
            leader: 0,
            lacked: VecDeque::new(),
            last: None,
            past: Reach::Behind,
        }
    }

    pub(super) fn leader_at(&mut self, height: u64) {
        self.leader = height;
        self.lacked.retain(|(_, lacked)| *lacked <= height);
        if self.lacked.back().is_none_or(|(_, last)| *last < height) {
            self.lacked.push_back((Instant::now(), height));
        }
        if self.lacked.len() > LACKED_MAX {
            self.lacked.pop_front();
        }
        if let Some((asked, reached)) = self.last {
            self.follower_at(reached, asked);
        }
    }

    /// Notes the answer to a request that began at `asked`. Only such an answer shows that it is late, however rarely it is asked.
    pub(super) fn follower_at(&mut self, height: u64, asked: Instant) {
        let was_late = self.is_late();
        // It has lost blocks, or another node answers at its address.
        if self
            .last
            .is_some_and(|(_, had)| height < had.min(self.leader))
        {
            self.past = Reach::Behind;
            if self.lacked.is_empty() {
                self.lacked.push_back((asked, self.leader));
            }
        }
        while let Some((noted, lacked)) = self.lacked.pop_front_if(|(_, lacked)| *lacked <= height)
        {
            let has_moved = self
                .last
                .is_some_and(|(asked, had)| noted <= asked && had < lacked);
            self.past = match self.past {
                _ if was_late => Reach::Behind,
                Reach::KeepsUp => Reach::KeepsUp,
                _ if has_moved => Reach::KeepsUp,
                _ => Reach::Open,
            };
        }
        self.last = Some((asked, height));
    }

    /// From now on, it must show again that it moves.
    pub(super) fn doubt(&mut self) {
        if self.past == Reach::KeepsUp {
            self.past = Reach::Open;
        }
    }

    pub(super) fn reach(&self) -> Reach {
        if self.lacked.is_empty() {
            Reach::KeepsUp
        } else if self.is_late() {
            Reach::Late
        } else {
            self.past
        }
    }

    fn is_late(&self) -> bool {
        let due = self.lacked.get(self.steps).map(|it| it.0 + self.within);
        due.zip(self.last)
            .is_some_and(|(due, (asked, _))| asked > due)
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::sleep;

    use super::*;

    /// The state after the heights of the leader and the follower, a second apart.
    async fn reach_after(steps: usize, heights: &[(u64, u64)]) -> Reach {
        let mut pursuit = Pursuit::new(Duration::from_millis(2_500), steps);
        for (leader, follower) in heights {
            sleep(Duration::from_secs(1)).await;
            pursuit.leader_at(*leader);
            pursuit.follower_at(*follower, Instant::now());
        }
        pursuit.reach()
    }

    #[tokio::test(start_paused = true)]
    async fn a_follower_that_lacks_a_height_keeps_up_only_if_it_has_moved_in_time() {
        for (heights, expected) in [
            (&[(5, 5)][..], Reach::KeepsUp),
            (&[(5, 4)], Reach::Behind),
            (&[(5, 5), (6, 5)], Reach::Open),
            (&[(5, 3), (7, 5)], Reach::KeepsUp),
            (&[(5, 3), (7, 5), (7, 5), (7, 5), (7, 5)], Reach::Late),
            (&[(5, 1), (6, 2), (7, 3), (8, 4), (9, 5)], Reach::Late),
            (&[(5, 1), (6, 2), (7, 3), (8, 4), (9, 9)], Reach::KeepsUp),
            (&[(9, 5), (5, 5)], Reach::KeepsUp),
            (&[(5, 5), (5, 1)], Reach::Behind),
            (&[(5, 3), (7, 5), (8, 1)], Reach::Behind),
        ] {
            assert_eq!(reach_after(0, heights).await, expected, "{heights:?}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_step_that_is_allowed_may_be_lacked_for_any_time() {
        let one_step = [&[(5, 4), (6, 5)][..], &[(6, 5); 20]].concat();
        assert_eq!(reach_after(1, &one_step).await, Reach::KeepsUp);
        let two_steps = [&one_step[..], &[(7, 5); 4]].concat();
        assert_eq!(reach_after(1, &two_steps).await, Reach::Late);
    }

    #[tokio::test(start_paused = true)]
    async fn a_follower_that_stands_still_takes_bounded_memory() {
        let mut pursuit = Pursuit::new(Duration::ZERO, 0);
        (0..3_000).for_each(|height| pursuit.leader_at(height));
        assert_eq!(pursuit.lacked.len(), LACKED_MAX);
    }
}
