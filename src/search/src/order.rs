//! The order in which `explore` and `crash-test` check saved states.
//!
//! A *point* is one kind of call on one file, such as the writes to a log. Each kind of fault finds
//! other bugs, so every fault gets its first turn at every point before any gets a second one. If
//! the time is short, the thousandth write to a log is left out, and not the only rename.

use std::{collections::HashMap, hash::Hash};

use trellis_bootstrap::FileCall;

/// Counts how often each fault `F` has been tried at each point `P`.
pub(crate) struct Turns<P, F>(HashMap<P, HashMap<F, usize>>);

/// One of the crashes that leave a state.
pub(crate) struct Cause<'a, P, F> {
    pub(crate) point: &'a P,
    pub(crate) fault: F,
    pub(crate) call: FileCall,
    pub(crate) is_after: bool,
}

/// When a state is due. The lowest comes first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Due {
    pub(crate) turn: usize,
    pub(crate) is_known_point: bool,
    /// Whether the point is before its call, and the call. The crashes after renames and deletes
    /// find the most.
    pub(crate) call: (bool, FileCall),
}

impl<P, F> Default for Turns<P, F> {
    fn default() -> Self {
        Self(HashMap::new())
    }
}

impl<P: Eq + Hash, F: Eq + Hash> Turns<P, F> {
    /// When the state with these `causes` is due. `None` if it has none.
    pub(crate) fn due(&self, causes: &[Cause<'_, P, F>]) -> Option<Due> {
        let turns = causes.iter().map(|cause| {
            let taken = self.0.get(cause.point).and_then(|it| it.get(&cause.fault));
            taken.copied().unwrap_or(0)
        });
        Some(Due {
            turn: turns.min()?,
            is_known_point: causes.iter().all(|it| self.knows(it.point)),
            call: causes.iter().map(|it| (!it.is_after, it.call)).min()?,
        })
    }

    /// Uses one turn of `fault` at `point`.
    pub(crate) fn take(&mut self, point: P, fault: F) {
        *self.0.entry(point).or_default().entry(fault).or_default() += 1;
    }

    /// Records that `point` has been tried in another way, which uses no turn.
    pub(crate) fn visit(&mut self, point: P) {
        self.0.entry(point).or_default();
    }

    pub(crate) fn knows(&self, point: &P) -> bool {
        self.0.contains_key(point)
    }
}
