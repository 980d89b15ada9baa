//! Violations: the few operations of a history that contradict each other.

use std::{fmt, str::FromStr};

use smol_str::SmolStr;

use crate::{Action, FaultSpan, History, Operation};

/// The number of faults that a violation shows.
const FAULTS_SHOWN: usize = 4;
/// The number of transactions of a cycle that it shows; one for each letter.
const CYCLE_SHOWN: usize = 26;

/// Declares [`Anomaly`], with the name of each and what the operations of its violations show.
macro_rules! anomalies {
    ($($(#[$doc:meta])* $anomaly:ident => ($name:literal, $meaning:literal),)*) => {
        /// A kind of violation.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
        pub enum Anomaly {
            $($(#[$doc])* $anomaly,)*
        }

        impl Anomaly {
            const ALL: &[Self] = &[$(Self::$anomaly),*];

            fn texts(self) -> (&'static str, &'static str) {
                match self {
                    $(Self::$anomaly => ($name, $meaning),)*
                }
            }
        }
    };
}

anomalies! {
    /// A read or a swap saw a value that was replaced before it began, or a transaction missed an earlier commit.
    StaleRead => ("a stale read", "a value was seen after it was replaced"),
    /// A final read lacks an acknowledged write.
    LostWrite => ("a lost write", "it was acknowledged, and is gone"),
    /// Two swaps replaced the same value.
    DoubleSwap => ("a double swap", "one value was replaced twice"),
    /// The value of an operation that failed was seen (G1a).
    RefusedWrite => ("a refused write", "it failed, and took effect"),
    /// A value was seen that no client had sent by then.
    PhantomValue => ("a phantom value", "no client had written it by then"),
    /// A list or a log has one value twice.
    DoubledWrite => ("a doubled write", "it was sent once, and is there twice"),
    /// A read of a transaction does not end with exactly its own earlier appends.
    MissedOwnWrite => ("a missed own write", "a read must end with exactly the earlier appends of its transaction"),
    /// A read has only some appends of a transaction, or has them in another order (G1b).
    PartialTransaction => ("a partial transaction", "its appends were seen incomplete or out of order"),
    /// Of two reads of a list, neither begins with the other.
    DivergingLists => ("diverging lists", "neither read begins with the other"),
    /// Two transactions read the same list, and then both appended to it.
    LostUpdate => ("a lost update", "both read the same list, and then appended to it"),
    /// Transactions appended to lists in different orders (G0).
    WriteCycle => ("a write cycle", "each must come before the next"),
    /// Transactions saw each other's appends (G1c).
    ReadCycle => ("a read cycle", "each must come before the next"),
    /// A transaction saw the effects of another one, and missed one of its appends (G-single).
    ReadSkew => ("read skew", "each must come before the next"),
    /// Transactions saw two others in different orders (G-nonadjacent).
    LongFork => ("a long fork", "each must come before the next"),
    /// Transactions missed each other's appends (G2-item).
    WriteSkew => ("write skew", "each must come before the next"),
    /// The only serial order has a transaction before one that had committed when it began.
    ReorderedCommits => ("reordered commits", "each must come before the next"),
    /// A message that was seen at an offset is not there in the end.
    VanishedMessage => ("a vanished message", "it was seen at this offset, and is gone"),
    /// One offset has two messages.
    DivergingOffsets => ("diverging offsets", "one offset has two messages"),
    /// A poll went past a message.
    SkippedMessage => ("a skipped message", "a poll went past it"),
    /// Offsets do not rise within a poll, or from one send to a later one.
    ReorderedMessages => ("reordered messages", "a later message has no higher offset"),
}

/// Operations that cannot all be right.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Violation {
    /// Its kind.
    pub anomaly: Anomaly,
    /// A few operations, with the swaps that link their values, in the order of their begin. Those of a cycle are in its order.
    pub operations: Vec<Operation>,
    /// The faults that were active between the first and the last of them.
    pub faults: Vec<FaultSpan>,
    /// The key or the log. A cycle may have further ones.
    pub key: SmolStr,
    /// For a cycle, why each operation must come before the next, and the last before the first.
    pub reasons: Vec<String>,
    /// Its name in the literature, such as `G2-item`.
    pub(crate) term: Option<String>,
    /// The values that it is about, which a summary of the operations may hide.
    pub(crate) detail: Option<String>,
    /// For an imported history, the lines of each operation.
    pub(crate) places: Vec<String>,
}

impl fmt::Display for Anomaly {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.texts().0)
    }
}

impl FromStr for Anomaly {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let found = Self::ALL.iter().copied().find(|it| it.texts().0 == text);
        found.ok_or_else(|| {
            let known: Vec<&str> = Self::ALL.iter().map(|it| it.texts().0).collect();
            let known = known.join(", ");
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

    /// The same violation, about this value of `key`.
    pub(crate) fn about(self, key: &str, detail: String) -> Self {
        let (key, detail) = (key.into(), Some(detail));
        Self {
            key,
            detail,
            ..self
        }
    }

    fn shown_operations(&self) -> impl Iterator<Item = String> {
        self.operations
            .iter()
            .enumerate()
            .map(|(index, it)| match self.places.get(index) {
                Some(place) => format!("{place}  {}", self.quoted_once(it.summary())),
                None => it.to_string(),
            })
    }

    /// An imported string keeps its quotes, so that `"1"` differs from `1`. In `text` it has got a second pair.
    fn quoted_once(&self, text: String) -> String {
        if self.places.is_empty() {
            return text;
        }
        text.replace(r#""\""#, "\"").replace(r#"\"""#, "\"")
    }

    fn write_cycle(&self, f: &mut fmt::Formatter<'_>, term: &str) -> fmt::Result {
        let (name, count) = (self.anomaly, self.operations.len());
        let next = if count == 2 { "other" } else { "next" };
        write!(
            f,
            "the history shows {name}{term}: each must come before the {next}"
        )?;
        for (operation, letter) in self.shown_operations().zip('A'..='Z') {
            write!(f, "\n  {letter}  {operation}")?;
        }
        let letters = ('A'..='Z').take(count);
        let pairs = letters.clone().zip(letters.cycle().skip(1));
        let shown = CYCLE_SHOWN - usize::from(count > CYCLE_SHOWN);
        for (reason, (letter, next)) in self.reasons.iter().zip(pairs).take(shown) {
            write!(f, "\n  {letter} is before {next}: {reason}")?;
        }
        if count > CYCLE_SHOWN {
            write!(f, "\n  and {} more transactions", count - CYCLE_SHOWN)?;
        }
        Ok(())
    }
}

/// The alternate form (`{:#}`) leaves out the faults.
impl fmt::Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let term = self.term.as_ref().map_or_default(|it| format!(" ({it})"));
        if self.reasons.is_empty() {
            let (name, meaning) = self.anomaly.texts();
            let key = self.quoted_once(format!("{:?}", self.key));
            let meaning = match (self.anomaly, &self.operations[0].action) {
                (Anomaly::LostWrite, Action::Delete) => "it was deleted, and is back",
                (Anomaly::DoubledWrite, Action::Enqueue { .. }) => {
                    "it was sent once, and delivered twice"
                }
                _ => meaning,
            };
            let noun = self.operations[0].action.kind().rules().noun;
            write!(
                f,
                "the history shows {name}{term} of {noun} {key}: {meaning}"
            )?;
            for operation in self.shown_operations() {
                write!(f, "\n  {operation}")?;
            }
            self.detail
                .iter()
                .try_for_each(|it| write!(f, "\n  {it}"))?;
        } else {
            self.write_cycle(f, &term)?;
        }
        if f.alternate() || !self.places.is_empty() {
            return Ok(());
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
        self.violation_in_order(anomaly, operations)
    }

    pub(crate) fn violation_in_order(
        &self,
        anomaly: Anomaly,
        operations: Vec<Operation>,
    ) -> Violation {
        assert!(!operations.is_empty(), "{anomaly} has no evidence");
        let ends = operations.iter().map(|it| it.end_us.unwrap_or(it.begin_us));
        let begins = operations.iter().map(|it| it.begin_us);
        let (begin_us, end_us) = (begins.min().unwrap_or_default(), ends.max());
        let faults = self.faults.iter();
        let faults = faults.filter(|fault| fault.overlaps(begin_us, end_us));
        let place = |it: &Operation| {
            let first = self.source_line(it.begin_us)?;
            Some(match it.end_us.and_then(|it| self.source_line(it)) {
                Some(last) => format!("lines {first} to {last}"),
                None => format!("from line {first} on"),
            })
        };
        Violation {
            places: operations.iter().filter_map(place).collect(),
            anomaly,
            faults: faults.cloned().collect(),
            key: operations[0].first_key().clone(),
            reasons: Vec::new(),
            term: None,
            detail: None,
            operations,
        }
    }
}
