//! Shards: the parts into which the views of a projection are divided, so that several nodes can share them.
//!
//! A shard is a part of the views, not of the events: every node reads all events and folds those that change views of its shards.
//! There are always [`SHARDS`] of them, so nodes cannot disagree, and views never move between shards.

use std::{
    fmt,
    ops::{BitAnd, BitOr, Sub},
};

use serde::{Deserialize, Serialize};

use crate::types::ViewKey;

/// How many shards there are: one for each bit of a [`ShardSet`].
pub const SHARDS: u32 = 64;

/// One of the shards, from 0.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(transparent)]
pub struct ShardId(u32);

impl ShardId {
    /// Holds the records of events that belong to no view.
    pub(crate) const FIRST: Self = Self(0);

    /// The shard of a view.
    pub fn of(key: &ViewKey) -> Self {
        Self::of_key(key.in_table().as_bytes())
    }

    /// The shard of the view that is stored under `{tenant}:{id}`.
    ///
    /// The hash must never change, because stores are built by it: FNV-1a of 64 bits, and a final mix, since only some of its bits are used.
    pub(crate) fn of_key(in_table: &[u8]) -> Self {
        let shard = hash(in_table.iter().copied()) % u64::from(SHARDS);
        Self(u32::try_from(shard).expect("it is less than the number of shards"))
    }

    /// Its number.
    pub fn number(self) -> u32 {
        self.0
    }
}

/// Spreads the bits of `hash` over all of it.
pub(crate) fn mix(mut hash: u64) -> u64 {
    const MIX: u64 = 0xff51_afd7_ed55_8ccd;
    hash ^= hash >> 33;
    hash = hash.wrapping_mul(MIX);
    hash ^ (hash >> 33)
}

/// FNV-1a, mixed. Stored data depends on it.
pub(crate) fn hash(bytes: impl Iterator<Item = u8>) -> u64 {
    const OFFSET: u64 = 0xcbf2_9ce4_8422_2325;
    const PRIME: u64 = 0x100_0000_01b3;
    mix(bytes.fold(OFFSET, |hash, byte| {
        (hash ^ u64::from(byte)).wrapping_mul(PRIME)
    }))
}

/// Some of the shards.
#[derive(Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord, Default, Serialize, Deserialize)]
#[serde(transparent)]
pub struct ShardSet(u64);

impl ShardSet {
    /// All of them.
    pub const ALL: Self = Self(u64::MAX);
    /// None of them.
    pub const NONE: Self = Self(0);

    /// Whether `shard` is one of them.
    pub fn contains(self, shard: ShardId) -> bool {
        self.0 >> shard.0 & 1 == 1
    }

    /// Whether it has all of `others`.
    pub fn covers(self, others: Self) -> bool {
        others - self == Self::NONE
    }

    /// Whether there is none.
    pub fn is_empty(self) -> bool {
        self == Self::NONE
    }

    /// How many they are.
    pub fn len(self) -> u32 {
        self.0.count_ones()
    }

    /// Each of them, in order.
    pub fn iter(self) -> impl Iterator<Item = ShardId> {
        (0..SHARDS)
            .map(ShardId)
            .filter(move |shard| self.contains(*shard))
    }
}

impl FromIterator<ShardId> for ShardSet {
    fn from_iter<I: IntoIterator<Item = ShardId>>(shards: I) -> Self {
        shards.into_iter().map(|shard| Self(1 << shard.0)).collect()
    }
}

/// The union of all sets.
impl FromIterator<Self> for ShardSet {
    fn from_iter<I: IntoIterator<Item = Self>>(sets: I) -> Self {
        sets.into_iter().fold(Self::NONE, BitOr::bitor)
    }
}

impl BitOr for ShardSet {
    type Output = Self;

    fn bitor(self, other: Self) -> Self {
        Self(self.0 | other.0)
    }
}

impl BitAnd for ShardSet {
    type Output = Self;

    fn bitand(self, other: Self) -> Self {
        Self(self.0 & other.0)
    }
}

/// Those that are not in the other set.
impl Sub for ShardSet {
    type Output = Self;

    fn sub(self, other: Self) -> Self {
        Self(self.0 & !other.0)
    }
}

impl fmt::Debug for ShardSet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// `all 64`, or such as `3 of 64`.
impl fmt::Display for ShardSet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.len() {
            SHARDS => write!(f, "all {SHARDS}"),
            some => write!(f, "{some} of {SHARDS}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_shard_of_a_view_never_changes_and_shards_are_about_equally_large() {
        let shard = |id: String| {
            let key = ViewKey::new("north".into(), "account".into(), id.into());
            ShardId::of(&key.unwrap()).number()
        };
        assert_eq!(shard("a-1".to_owned()), 2);
        let mut sizes = [0_u32; SHARDS as usize];
        for id in 0..64_000 {
            sizes[shard(format!("a-{id}")) as usize] += 1;
        }
        assert!(
            sizes.iter().all(|size| (800..1_200).contains(size)),
            "{sizes:?}"
        );
    }

    #[test]
    fn sets_are_joined_and_taken_apart() {
        let some: ShardSet = [ShardId(0), ShardId(63)].into_iter().collect();
        assert_eq!(
            some.iter().map(ShardId::number).collect::<Vec<_>>(),
            [0, 63]
        );
        assert_eq!((ShardSet::ALL - some).len(), 62);
        assert_eq!((ShardSet::ALL - some) | some, ShardSet::ALL);
        assert!(ShardSet::ALL.covers(some) && !some.covers(ShardSet::ALL));
    }
}
