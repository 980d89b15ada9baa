//! The search for an order of the operations on a key whose values repeat (Wing and Gong, 1993; Lowe, 2017).
//!
//! It is depth-first. A state is the set of performed operations and the value. The problem is NP-complete, so the search has a budget.

use std::{collections::BTreeMap, sync::OnceLock};

use foldhash::HashMap;

use crate::history::{ABSENT, Entry, Kind, NEVER, Register};

/// The steps for one key, and those that each of its operations adds.
const BUDGET: u64 = 200_000_000;
const BUDGET_OF_OPERATION: u64 = 500;
/// The steps that a remembered state counts as, so that the budget also limits the memory.
const STEPS_OF_STATE: u64 = 50;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Searched {
    Legal,
    /// No order gets past the entry with this index.
    StuckAt(usize),
    OutOfBudget,
}

/// The result for the present operations of a key. It is no part of the content of a history.
#[derive(Debug, Clone, Default)]
pub(crate) struct Cache(OnceLock<Searched>);

impl PartialEq for Cache {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl Eq for Cache {}

impl Register {
    pub(crate) fn search(&self) -> Searched {
        let budget = BUDGET + BUDGET_OF_OPERATION * self.entries.len() as u64;
        *self
            .searched
            .0
            .get_or_init(|| search(&self.entries, budget))
    }
}

pub(super) fn search(entries: &[Entry], budget: u64) -> Searched {
    // If unknown writes could take effect again and again, there would be more orders, but far fewer states.
    match Search::of(entries, true).run(budget) {
        stuck @ Searched::StuckAt(_) => stuck,
        _ => Search::of(entries, false).run(budget),
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Effect {
    Sees(usize),
    Misses(usize),
    Swaps(usize, usize),
    Sets(usize),
}

impl Effect {
    fn of(entry: &Entry) -> Self {
        match entry.kind {
            Kind::Write => Self::Sets(entry.value()),
            Kind::Cas if entry.is_mismatch => Self::Misses(entry.old()),
            Kind::Cas if entry.old() != entry.value() => Self::Swaps(entry.old(), entry.value()),
            Kind::Cas | Kind::Read => Self::Sees(entry.value()),
        }
    }

    /// The next value; none if it does not fit.
    fn on(self, value: usize) -> Option<usize> {
        match self {
            Self::Sees(seen) => (seen == value).then_some(value),
            Self::Misses(missed) => (missed != value).then_some(value),
            Self::Swaps(old, new) => (old == value).then_some(new),
            Self::Sets(new) => Some(new),
        }
    }
}

/// An operation that each order must have. The open ones form a ring, in the order of their begin.
struct Required {
    entry: usize,
    effect: Effect,
    begin_us: u64,
    end_us: u64,
    /// A random number. The XOR of these stands for a set of operations.
    mark: u128,
    previous: usize,
    next: usize,
}

/// Equal writes whose outcome is unknown. The earliest unused one is as good as any.
struct Optional {
    effect: Effect,
    begins_us: Vec<u64>,
    used: usize,
}

/// The use of an optional write. With the earlier ones, it is a list of those that a state has used up.
struct Use {
    optional: usize,
    count: usize,
    earlier: Option<usize>,
}

#[derive(Clone, Copy)]
enum Move {
    Required(usize),
    Optional(usize),
}

enum Task {
    Make(Move),
    /// Adds the optional writes that had begun by this time. Most states never need them.
    Widen {
        by_us: u64,
        may_set: bool,
    },
    /// With the earlier value.
    Undo(Move, usize),
}

#[derive(Default)]
struct Search {
    /// The first one only closes the ring.
    required: Vec<Required>,
    optional: Vec<Optional>,
    may_reuse: bool,
    value: usize,
    performed: u128,
    uses: Vec<Use>,
    last_use: Option<usize>,
    /// The last use at each visit of a state.
    visits: HashMap<(u128, usize), Vec<Option<usize>>>,
    tasks: Vec<Task>,
    candidates: Vec<usize>,
    steps: u64,
    /// The end and the entry of the latest operation that had to come next.
    furthest: Option<(u64, usize)>,
}

impl Search {
    fn of(entries: &[Entry], may_reuse: bool) -> Self {
        let mut sorted: Vec<_> = entries.iter().enumerate().collect();
        sorted.sort_by_key(|(_, it)| it.begin_us);
        let mut known = vec![(0, Effect::Sees(ABSENT), NEVER, NEVER)];
        let mut unknown = BTreeMap::<_, Vec<_>>::new();
        for (index, it) in sorted {
            if it.is_ok() || it.is_mismatch {
                known.push((index, Effect::of(it), it.begin_us, it.end_us));
            } else if it.may_write() {
                unknown.entry(Effect::of(it)).or_default().push(it.begin_us);
            }
        }
        let count = known.len();
        let mut random = fastrand::Rng::with_seed(0);
        let required =
            known
                .into_iter()
                .enumerate()
                .map(|(at, (entry, effect, begin_us, end_us))| Required {
                    entry,
                    effect,
                    begin_us,
                    end_us,
                    mark: random.u128(..),
                    previous: (at + count - 1) % count,
                    next: (at + 1) % count,
                });
        Self {
            required: required.collect(),
            optional: unknown
                .into_iter()
                .map(|(effect, begins_us)| Optional {
                    effect,
                    begins_us,
                    used: 0,
                })
                .collect(),
            may_reuse,
            value: ABSENT,
            ..Self::default()
        }
    }

    fn run(mut self, budget: u64) -> Searched {
        self.expand(true);
        while self.required[0].next != 0 {
            match self.tasks.pop() {
                None => {
                    return Searched::StuckAt(self.furthest.expect("writes alone have an order").1);
                }
                _ if self.steps > budget => return Searched::OutOfBudget,
                Some(Task::Make(made)) => {
                    self.make(made);
                    // An optional write is of use only if the next operation depends on it.
                    self.expand(matches!(made, Move::Required(_)));
                }
                Some(Task::Widen { by_us, may_set }) => self.widen(by_us, may_set),
                Some(Task::Undo(made, value)) => self.undo(made, value),
            }
        }
        Searched::Legal
    }

    /// Adds the moves of the present state to the tasks, the most promising one last.
    fn expand(&mut self, may_set: bool) {
        self.candidates.clear();
        let mut by_us = NEVER;
        let mut at = self.required[0].next;
        while at != 0 && self.required[at].begin_us <= by_us {
            let it = &self.required[at];
            self.steps += 1;
            // It changes nothing, so no order gains by putting it off.
            if matches!(it.effect, Effect::Sees(_) | Effect::Misses(_))
                && it.effect.on(self.value).is_some()
            {
                return self.tasks.push(Task::Make(Move::Required(at)));
            }
            self.candidates.push(at);
            by_us = by_us.min(it.end_us);
            at = it.next;
        }
        if !self.visit() {
            return;
        }
        let all = &self.required;
        let due = self
            .candidates
            .iter()
            .map(|at| &all[*at])
            .find(|it| it.end_us == by_us && it.effect.on(self.value).is_none());
        self.furthest = self.furthest.max(due.map(|it| (by_us, it.entry)));
        self.candidates
            .retain(|at| fits(all[*at].effect, self.value, may_set));
        // Of equal operations, the one that ends first can always come first.
        self.candidates
            .sort_unstable_by_key(|at| (all[*at].effect, all[*at].end_us));
        self.candidates.dedup_by_key(|at| all[*at].effect);
        self.candidates.sort_unstable_by_key(|at| all[*at].end_us);
        self.steps += 10 * self.candidates.len() as u64;
        self.tasks.push(Task::Widen { by_us, may_set });
        let moves = self.candidates.iter().rev().map(|at| Move::Required(*at));
        self.tasks.extend(moves.map(Task::Make));
    }

    fn widen(&mut self, by_us: u64, may_set: bool) {
        // A swap fits only one value, so it is tried first, and writes are saved.
        for (at, it) in self.optional.iter().enumerate().rev() {
            self.steps += 1;
            if fits(it.effect, self.value, may_set)
                && let Some(begin_us) = it.begins_us.get(it.used)
                && *begin_us <= by_us
            {
                self.steps += 10;
                self.tasks.push(Task::Make(Move::Optional(at)));
            }
        }
    }

    /// Remembers the state. Returns false if an earlier visit had all the optional writes left that this one has.
    fn visit(&mut self) -> bool {
        let visits = self.visits.entry((self.performed, self.value)).or_default();
        for visit in visits.iter().rev() {
            let uses = std::iter::successors(*visit, |at| self.uses[*at].earlier);
            let mut uses = uses.map(|at| &self.uses[at]).inspect(|_| self.steps += 1);
            if uses.all(|it| it.count <= self.optional[it.optional].used) {
                return false;
            }
        }
        visits.push(self.last_use);
        self.steps += STEPS_OF_STATE;
        true
    }

    fn make(&mut self, made: Move) {
        self.tasks.push(Task::Undo(made, self.value));
        let effect = match made {
            Move::Required(at) => {
                let Required { previous, next, .. } = self.required[at];
                self.required[previous].next = next;
                self.required[next].previous = previous;
                self.performed ^= self.required[at].mark;
                self.required[at].effect
            }
            Move::Optional(optional) => {
                let it = &mut self.optional[optional];
                if !self.may_reuse {
                    it.used += 1;
                    let earlier = self.last_use.replace(self.uses.len());
                    self.uses.push(Use {
                        optional,
                        count: it.used,
                        earlier,
                    });
                }
                it.effect
            }
        };
        self.value = effect
            .on(self.value)
            .expect("only moves that fit are tasks");
    }

    fn undo(&mut self, made: Move, value: usize) {
        self.value = value;
        match made {
            Move::Required(at) => {
                let Required { previous, next, .. } = self.required[at];
                self.required[previous].next = at;
                self.required[next].previous = at;
                self.performed ^= self.required[at].mark;
            }
            Move::Optional(at) => {
                if let Some(last) = self.last_use {
                    self.optional[at].used -= 1;
                    self.last_use = self.uses[last].earlier;
                }
            }
        }
    }
}

fn fits(effect: Effect, value: usize, may_set: bool) -> bool {
    effect.on(value).is_some() && (may_set || !matches!(effect, Effect::Sets(_)))
}
