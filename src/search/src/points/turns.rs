//! Each kind of fault finds other bugs, so the kinds take turns, and so do the workload and the recovery.

use std::collections::{HashMap, HashSet};

use super::{
    names::Name,
    plan::{Action, Crashes},
};
use crate::table::Phase;

/// A trial takes longer if it waits, or has another start. It gets only one of so many turns.
const TURNS_IF_SLOW: usize = 2;
/// The same for a plain crash at a point that has had another one. A new point is more likely to show a bug.
const TURNS_IF_TRIED: usize = 8;

#[derive(PartialEq, Eq, Hash)]
struct Kind {
    action: Action,
    stalls: bool,
    is_late: bool,
    phase: Phase,
}

/// A name, and whether the point is after its call.
type Point = (Name, bool);

/// What the trials so far have used.
#[derive(Default)]
pub(super) struct Turns {
    taken: HashMap<Kind, usize>,
    /// Each with whether that was at a late call.
    tried: HashSet<(Point, bool)>,
}

impl Turns {
    pub(super) fn after<'a>(trials: impl Iterator<Item = &'a Crashes>) -> Self {
        let mut turns = Self::default();
        for crashes in trials {
            *turns.taken.entry(kind_of(crashes)).or_default() += 1;
            turns
                .tried
                .insert((crashes.point(), crashes.last().0.is_late()));
        }
        turns
    }

    pub(super) fn has_new_point(&self, crashes: &Crashes) -> bool {
        !self.has_tried(crashes, false) && !self.has_tried(crashes, true)
    }

    /// The turn in which this trial is due. The lowest comes next.
    pub(super) fn due_at(&self, crashes: &Crashes) -> usize {
        let (crash, _) = crashes.last();

        let mut turn = 1 + self.taken.get(&kind_of(crashes)).unwrap_or(&0);
        if crash.waits() || crash.is_late() || crashes.second.is_some() {
            turn *= TURNS_IF_SLOW;
        }
        if crash.is_plain() && self.has_tried(crashes, crash.is_late()) {
            turn *= TURNS_IF_TRIED;
        }
        turn
    }

    fn has_tried(&self, crashes: &Crashes, is_late: bool) -> bool {
        self.tried.contains(&(crashes.point(), is_late))
    }
}

fn kind_of(crashes: &Crashes) -> Kind {
    let (crash, phase) = crashes.last();
    Kind {
        action: crash.action,
        stalls: crash.stalls,
        is_late: crash.is_late(),
        phase,
    }
}

#[cfg(test)]
mod tests {
    use trellis_bootstrap::FileCall;

    use super::{super::plan::Crash, *};

    fn trial(action: Action, path: &str) -> Crashes {
        let first = Crash {
            call: FileCall::Syncs,
            path: path.to_owned(),
            is_after: true,
            nth: 1,
            action,
            stalls: false,
            variant: 0,
        };
        Crashes {
            node: "A".to_owned(),
            first,
            second: None,
            is_again: false,
            stops: false,
        }
    }

    #[test]
    fn a_new_point_and_a_new_outcome_come_before_another_plain_crash() {
        let turns = Turns::after([trial(Action::Kill, "a")].iter());
        let due = |action, path| turns.due_at(&trial(action, path));
        assert!(due(Action::PowerLoss, "b") < due(Action::Kill, "b"));
        assert!(due(Action::Kill, "b") < due(Action::PowerLoss, "a"));
        assert!(due(Action::Torn, "a") < due(Action::Kill, "b"));
        let mut late = trial(Action::Kill, "a");
        late.first.nth = 9;
        assert!(turns.due_at(&late) < due(Action::PowerLoss, "a"));
    }
}
