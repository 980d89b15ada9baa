//! Isolation levels, and the orders that a claim can add to them.

use std::{fmt, str::FromStr};

use serde::{Deserialize, Serialize};

/// What transactions promise. Its text is that of the step, such as `snapshot isolated and see all earlier commits`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct Isolation {
    pub(super) level: Level,
    pub(super) order: Order,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Level {
    ReadCommitted,
    SnapshotIsolated,
    Serializable,
}

/// The earlier commits that a transaction must follow.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Order {
    None,
    /// Those of its client.
    Client,
    /// All that ended before it began.
    Time,
}

/// Of two names of one isolation, the first is shown.
const NAMES: [(&str, Level, Order); 8] = [
    ("read committed", Level::ReadCommitted, Order::None),
    ("snapshot isolated", Level::SnapshotIsolated, Order::None),
    ("serializable", Level::Serializable, Order::None),
    ("strictly serializable", Level::Serializable, Order::Time),
    (
        "snapshot isolated and see their client's earlier commits",
        Level::SnapshotIsolated,
        Order::Client,
    ),
    (
        "snapshot isolated and see all earlier commits",
        Level::SnapshotIsolated,
        Order::Time,
    ),
    (
        "serializable and see their client's earlier commits",
        Level::Serializable,
        Order::Client,
    ),
    (
        "serializable and see all earlier commits",
        Level::Serializable,
        Order::Time,
    ),
];

impl Isolation {
    /// A transaction sees only what others have committed.
    pub const READ_COMMITTED: Self = Self::of(Level::ReadCommitted, Order::None);
    /// A transaction reads one snapshot, and concurrent ones do not append to the same key.
    pub const SNAPSHOT_ISOLATED: Self = Self::of(Level::SnapshotIsolated, Order::None);
    /// The transactions can have run one after the other.
    pub const SERIALIZABLE: Self = Self::of(Level::Serializable, Order::None);
    /// They can have run so, each after all that had committed before it began.
    pub const STRICTLY_SERIALIZABLE: Self = Self::of(Level::Serializable, Order::Time);

    /// Whether a transaction must see all that had committed before it began, so that none may be lost.
    pub fn is_in_real_time(self) -> bool {
        self.order == Order::Time
    }

    pub(super) const fn of(level: Level, order: Order) -> Self {
        Self { level, order }
    }
}

impl fmt::Display for Isolation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut names = NAMES.iter();
        let found = names.find(|(_, level, order)| Self::of(*level, *order) == *self);
        f.write_str(found.expect("each isolation has a name").0)
    }
}

impl FromStr for Isolation {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let found = NAMES.iter().find(|(name, ..)| *name == text);
        let found = found.map(|(_, level, order)| Self::of(*level, *order));
        found.ok_or_else(|| {
            let known = NAMES.map(|(name, ..)| name).join(", ");
            format!("unknown isolation {text:?}; expected one of: {known}")
        })
    }
}

impl TryFrom<String> for Isolation {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        text.parse()
    }
}

impl From<Isolation> for String {
    fn from(isolation: Isolation) -> Self {
        isolation.to_string()
    }
}
