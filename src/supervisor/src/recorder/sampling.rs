//! Chooses the calls at which a recording saves states.

use std::{
    collections::HashMap,
    path::Path,
    time::{Duration, Instant},
};

use crate::{CallCount, FileCall, Recording, points::name_of, tracee::Tracee};

/// The first so many calls of each name get states.
const FIRST_CALLS: u64 = 16;
/// The same for a command, whose states are quicker to check, and which makes each call only in one run.
const FIRST_CALLS_OF_COMMAND: u64 = 64;
/// After each so many moments of a command, half as many of its further calls are chosen. It may have a name for each of many files.
const MOMENTS_AT_ONE_RATE: u64 = 500;
/// Long enough for a node to answer its client, if it does so before it has stored the write.
pub(super) const STALL: Duration = Duration::from_millis(100);
/// The numbers of the calls of a name that are held back. The first finds little data to harm.
const STALLED_CALLS: [u64; 3] = [2, 8, 32];
const STALLS_MAX: usize = 30;
/// The further calls of a name that are chosen for their unsynced pages.
const LARGE_CALLS_MAX: usize = 4;

#[derive(Debug, Default)]
pub(crate) struct Sampler {
    names: HashMap<(FileCall, String), Progress>,
    seed: u64,
    is_of_command: bool,
    /// Whether every call is still chosen.
    pub(super) is_complete: bool,
    pub(super) total_calls: u64,
    /// The calls that have succeeded and were not chosen, and those that were.
    pub(super) skipped: u64,
    moments: u64,
    stalls_left: usize,
    /// The thread that has begun the current stall, and its end.
    pub(super) stall: Option<(Tracee, Instant)>,
}

#[derive(Debug, Default)]
struct Progress {
    calls: u64,
    /// A crash point after a call counts only these.
    successes: u64,
    /// The number of the last call that was held back.
    stalled: u64,
    /// The most unsynced pages at a chosen call.
    pages: u64,
    large_calls: usize,
}

/// A chosen call.
#[derive(Debug)]
pub(crate) struct Sample {
    pub(super) call: CallCount,
    pub(super) is_after: bool,
    pub(super) has_stalled: bool,
}

impl Sampler {
    pub(super) fn new(recording: Recording, is_of_command: bool) -> Self {
        Self {
            is_of_command,
            is_complete: !recording.complete_for.is_zero(),
            seed: recording.seed,
            stalls_left: if recording.stalls { STALLS_MAX } else { 0 },
            ..Self::default()
        }
    }

    /// Begins a stall, if the next call of this name gets one. Returns whether it does.
    pub(super) fn begin_stall(&mut self, tracee: Tracee, call: FileCall, path: &Path) -> bool {
        let name = name_of(call, path);
        let progress = self.names.entry((call, name.pattern)).or_default();
        let next = progress.calls + 1;
        if self.stalls_left == 0 || !STALLED_CALLS.contains(&next) || progress.stalled == next {
            return false;
        }
        progress.stalled = next;
        self.stalls_left -= 1;
        self.stall = Some((tracee, Instant::now() + STALL));
        true
    }

    /// Counts a call that writes or syncs so many `pages`, and returns it if it is chosen.
    ///
    /// Beside those that are due, a few are chosen for having more pages, since one page can be neither cut, torn far nor reordered.
    pub(crate) fn before(&mut self, call: FileCall, path: &Path, pages: u64) -> Option<Sample> {
        self.total_calls += 1;
        let mut name = name_of(call, path);
        let is_due = self.rule();
        let progress = self.names.entry((call, name.pattern.clone())).or_default();
        progress.calls += 1;
        let number = progress.calls;
        let is_due = is_due(number) || progress.stalled == number;
        let is_large = pages > progress.pages.max(1) && progress.large_calls < LARGE_CALLS_MAX;
        if !is_due && !is_large {
            return None;
        }
        progress.large_calls += usize::from(!is_due);
        progress.pages = progress.pages.max(pages);
        name.count = number;
        Some(Sample {
            call: name,
            is_after: false,
            has_stalled: progress.stalled == number,
        })
    }

    /// Counts a call that has succeeded, and returns it if it is due or `was_chosen` before it began.
    pub(crate) fn after(
        &mut self,
        call: FileCall,
        path: &Path,
        was_chosen: bool,
    ) -> Option<Sample> {
        let mut name = name_of(call, path);
        let is_due = self.rule();
        let progress = self.names.entry((call, name.pattern.clone())).or_default();
        progress.successes += 1;
        name.count = progress.successes;
        let is_chosen = was_chosen || is_due(name.count);
        self.moments += u64::from(is_chosen && !self.is_complete);
        self.skipped += u64::from(!is_chosen);
        is_chosen.then_some(Sample {
            call: name,
            is_after: true,
            has_stalled: false,
        })
    }

    /// Tells by its number among those of its name whether the current call is due.
    fn rule(&self) -> impl Fn(u64) -> bool + use<> {
        let seed = self.seed;
        let (first, every) = if self.is_of_command {
            let halvings = self.moments / MOMENTS_AT_ONE_RATE;
            (FIRST_CALLS_OF_COMMAND, 1 << halvings)
        } else {
            (FIRST_CALLS, 1)
        };
        let is_turn = fastrand::Rng::with_seed(seed ^ self.total_calls).u64(..every) == 0;
        let is_complete = self.is_complete;
        move |number| is_complete || is_turn && (number <= first || is_later_choice(number, seed))
    }
}

/// One of the 17th to the 32nd, one of the 33rd to the 64th, and so on.
///
/// Fixed numbers would always hit the same place in a commit of several calls.
fn is_later_choice(number: u64, seed: u64) -> bool {
    let last = number.next_power_of_two();
    number == fastrand::Rng::with_seed(seed ^ last << 32).u64(last / 2 + 1..=last)
}
