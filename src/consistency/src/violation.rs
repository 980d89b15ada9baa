//! Violations: the few operations of a history that contradict each other.

use std::{fmt, str::FromStr};

use crate::{FaultSpan, History, Operation};

/// The number of faults that a violation shows.
const FAULTS_SHOWN: usize = 4;

/// A kind of violation.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum Anomaly {
    /// A read or a swap saw a value that was replaced before it began.
    StaleRead,
    /// A final read lacks an acknowledged write.
    LostWrite,
    /// Two swaps replaced the same value.
    DoubleSwap,
    /// The value of a write or a swap that failed was seen.
    RefusedWrite,
    /// A value was seen that no client had sent by then.
    PhantomValue,
}

/// Operations on one key that cannot all be right.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Violation {
    /// Its kind.
    pub anomaly: Anomaly,
    /// A few operations, with the swaps that link their values, in the order of their begin.
    pub operations: Vec<Operation>,
    /// The faults that were active between the first and the last of them.
    pub faults: Vec<FaultSpan>,
}

impl Anomaly {
    const ALL: [Self; 5] = [
        Self::StaleRead,
        Self::LostWrite,
        Self::DoubleSwap,
        Self::RefusedWrite,
        Self::PhantomValue,
    ];

    /// Its name, and what the operations of a violation show.
    fn texts(self) -> (&'static str, &'static str) {
        match self {
            Self::StaleRead => ("a stale read", "a value was seen after it was replaced"),
            Self::LostWrite => ("a lost write", "it was acknowledged, and is gone"),
            Self::DoubleSwap => ("a double swap", "one value was replaced twice"),
            Self::RefusedWrite => ("a refused write", "it failed, and took effect"),
            Self::PhantomValue => ("a phantom value", "no client had written it by then"),
        }
    }
}

impl fmt::Display for Anomaly {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.texts().0)
    }
}

impl FromStr for Anomaly {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let found = Self::ALL.into_iter().find(|it| it.texts().0 == text);
        found.ok_or_else(|| {
            let known = Self::ALL.map(|it| it.texts().0).join(", ");
            format!("unknown anomaly {text:?}; expected one of: {known}")
        })
    }
}

impl Violation {
    /// The begin of its last operation.
    pub fn at_us(&self) -> u64 {
        let begins = self.operations.iter().map(|it| it.begin_us);
        begins.max().unwrap_or_default()
    }
}

impl fmt::Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let ((name, meaning), key) = (self.anomaly.texts(), &self.operations[0].key);
        write!(f, "the history shows {name} of key {key:?}: {meaning}")?;
        for operation in &self.operations {
            write!(f, "\n  {operation}")?;
        }
        let shown = self.faults.iter().take(FAULTS_SHOWN);
        let shown: Vec<String> = shown.map(ToString::to_string).collect();
        match self.faults.len() {
            0 => f.write_str("\n  no fault was active then"),
            1..=FAULTS_SHOWN => write!(f, "\n  faults then: {}", shown.join("; ")),
            all => {
                let more = all - FAULTS_SHOWN;
                write!(f, "\n  faults then: {}; and {more} more", shown.join("; "))
            }
        }
    }
}

impl History {
    pub(crate) fn violation(&self, anomaly: Anomaly, mut operations: Vec<Operation>) -> Violation {
        operations.sort_by_key(|it| it.begin_us);
        let ends = operations.iter().map(|it| it.end_us.unwrap_or(it.begin_us));
        let (begin_us, end_us) = (operations[0].begin_us, ends.max());
        let faults = self.faults.iter();
        let faults = faults.filter(|fault| fault.overlaps(begin_us, end_us));
        Violation {
            anomaly,
            faults: faults.cloned().collect(),
            operations,
        }
    }
}
