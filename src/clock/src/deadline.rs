//! The verdicts that a stall makes impossible.

use std::time::Duration;

use thiserror::Error;

use crate::{Instant, stalls};

/// A stall up to this length is taken for a slow poll, as on any busy machine.
const HARMLESS: Duration = Duration::from_secs(2);
/// The same for a claim that something lasts, where a stall can lead to a wrong pass.
const HARMLESS_WHILE_HOLDING: Duration = Duration::from_secs(1);
/// One stall may take one of this many parts of a stated time.
const PARTS: u32 = 10;

/// A stall that leaves a result unknown.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
#[error("Trellis stalled for {:.1} s, so {unknown}; run it again on a machine that is less busy", length.as_secs_f64())]
pub struct Stalled {
    length: Duration,
    unknown: &'static str,
}

/// A time that is part of a claim, as in `within 5 seconds` and `for 5 seconds`.
#[derive(Debug, Clone, Copy)]
pub struct Deadline {
    since: Instant,
    within: Duration,
}

impl Deadline {
    /// The time `within` from now.
    pub fn after(within: Duration) -> Self {
        Self::new(Instant::now(), within)
    }

    /// The time `within` after `since`.
    pub fn new(since: Instant, within: Duration) -> Self {
        Self { since, within }
    }

    /// Checks that a result which is seen now can be judged.
    ///
    /// # Errors
    /// The deadline has passed if the nodes ran during the stalls, and has not if they stalled too.
    pub fn check(&self) -> Result<(), Stalled> {
        self.check_at(Instant::now())
    }

    /// The same for a result that was seen at `seen`.
    ///
    /// # Errors
    /// As for [`Deadline::check`].
    pub fn check_at(&self, seen: Instant) -> Result<(), Stalled> {
        let watched = seen - self.since;
        let length = self.since.stalled().saturating_sub(seen.stalled());
        if watched >= self.within || watched + length <= self.within {
            return Ok(());
        }
        let unknown = "it cannot tell whether the time was over when this result came";
        Err(Stalled { length, unknown })
    }

    /// The same for a wait for a goal, which may have come and gone during a stall.
    ///
    /// # Errors
    /// As for [`Deadline::check`]; or the time is over, and one stall took more than a tenth of it.
    pub fn check_wait(&self) -> Result<(), Stalled> {
        let now = Instant::now();
        if now - self.since < self.within {
            return self.check_at(now);
        }
        check_longest(self.since, HARMLESS.max(self.within / PARTS))
    }

    /// The same for a wait that has missed its goal, for which the nodes would be blamed.
    ///
    /// # Errors
    /// As for [`Deadline::check_wait`]; or the time is over, and all stalls together took longer than it.
    pub fn check_miss(&self) -> Result<(), Stalled> {
        self.check_wait()?;
        let length = self.since.stalled();
        if self.since.elapsed() < self.within || length <= HARMLESS.max(self.within) {
            return Ok(());
        }
        let unknown = "the nodes may have had too little of this machine, too";
        Err(Stalled { length, unknown })
    }
}

/// Checks that no stall can have hidden a breach from the polls `since` then, whose nodes may be silent for `silence_max`.
///
/// # Errors
/// A stall of more than half of that time. All nodes are unseen at once, so it gets less than one of them.
pub fn check_polling(since: Instant, silence_max: Duration) -> Result<(), Stalled> {
    check_longest(since, HARMLESS.max(silence_max / 2))
}

/// The same for a claim that must hold for the `stated` time.
///
/// # Errors
/// A stall of more than a tenth of that time.
pub fn check_holding(since: Instant, stated: Duration) -> Result<(), Stalled> {
    check_longest(since, HARMLESS_WHILE_HOLDING.max(stated / PARTS))
}

fn check_longest(since: Instant, limit: Duration) -> Result<(), Stalled> {
    match stalls::read(|it| it.longest_since(since)) {
        length if length > limit => Err(Stalled {
            length,
            unknown: "it did not see what the nodes did meanwhile",
        }),
        _ => Ok(()),
    }
}
