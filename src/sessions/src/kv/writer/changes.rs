//! Chooses what the background writer does next.

use fastrand::Rng;

/// One change in so many is an overwrite, and as many are deletes.
const ONE_IN: u8 = 5;
/// Half of those hit one of so many latest keys, which most stores still have in memory.
const RECENT_KEYS: usize = 8;

/// The keys that a writer changes again.
#[derive(Debug, Clone, Copy)]
pub enum Overwrites {
    /// None.
    Nothing,
    /// Every second one, right after its first write.
    EverySecond,
    /// Some of any age, which this seed chooses. It also deletes some, if the application can.
    Earlier(u64),
}

/// One or two operations on a key.
pub(super) struct Change {
    pub(super) key: String,
    /// `None` deletes the key.
    pub(super) values: Vec<Option<String>>,
}

pub(super) struct Changes {
    overwrites: Overwrites,
    can_delete: bool,
    random: Rng,
    count: u64,
    /// The keys that it may change again, each with whether its last change has deleted it.
    earlier: Vec<(String, bool)>,
}

impl Change {
    pub(super) fn of_new(key: String) -> Self {
        let values = vec![Some(format!("value of {key}"))];
        Self { key, values }
    }
}

impl Changes {
    pub(super) fn new(overwrites: Overwrites, can_delete: bool) -> Self {
        let seed = match overwrites {
            Overwrites::Earlier(seed) => seed,
            _ => 0,
        };
        Self {
            overwrites,
            can_delete,
            random: Rng::with_seed(seed),
            count: 0,
            earlier: Vec::new(),
        }
    }

    pub(super) fn next(&mut self, new_key: impl FnOnce() -> String) -> Change {
        self.count += 1;
        let draw = self.random.u8(..ONE_IN);
        if draw < 2 && !self.earlier.is_empty() {
            return self.of_earlier(draw == 0 && self.can_delete);
        }
        let mut change = Change::of_new(new_key());
        match self.overwrites {
            Overwrites::EverySecond if self.count % 2 == 1 => {
                let first = format!("first of {}", change.key);
                change.values.insert(0, Some(first));
            }
            Overwrites::Earlier(_) => self.earlier.push((change.key.clone(), false)),
            _ => {}
        }
        change
    }

    fn of_earlier(&mut self, deletes: bool) -> Change {
        let all = self.earlier.len();
        let recent = all.saturating_sub(RECENT_KEYS);
        let first = if self.random.bool() { recent } else { 0 };
        let (key, is_deleted) = &mut self.earlier[self.random.usize(first..all)];
        // Some stores refuse to delete a missing key, so a deleted one is written again.
        *is_deleted = deletes && !*is_deleted;
        let value = (!*is_deleted).then(|| format!("value {} of {key}", self.count));
        Change {
            key: key.clone(),
            values: vec![value],
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::{HashMap, HashSet};

    use super::*;

    /// The numbers of new keys, overwrites and deletes in 1,000 changes, and the largest age of a changed key.
    fn shares(overwrites: Overwrites, can_delete: bool) -> [usize; 4] {
        let mut changes = Changes::new(overwrites, can_delete);
        let mut first_changes = HashMap::new();
        let mut values = HashSet::new();
        let mut present = HashSet::new();
        let mut shares = [0; 4];
        for number in 0..1000 {
            let Change { key, values: all } = changes.next(|| format!("k{number}"));
            let age = number - *first_changes.entry(key.clone()).or_insert(number);
            shares[3] = shares[3].max(age);
            for (index, value) in all.into_iter().enumerate() {
                let Some(value) = value else {
                    assert!(present.remove(&key), "{key} is deleted twice");
                    shares[2] += 1;
                    continue;
                };
                assert!(values.insert(value), "a lost write would be hidden");
                present.insert(key.clone());
                shares[usize::from(age + index > 0)] += 1;
            }
        }
        shares
    }

    #[test]
    fn keys_of_any_age_are_overwritten_and_deleted() {
        let [new, overwritten, deleted, age] = shares(Overwrites::Earlier(1), true);
        assert!(new > 500 && overwritten > 150 && deleted > 100 && age > 500);
        let [_, overwritten, deleted, _] = shares(Overwrites::Earlier(1), false);
        assert!(overwritten > 300 && deleted == 0);
    }

    #[test]
    fn the_other_writers_never_return_to_a_key() {
        assert_eq!(shares(Overwrites::Nothing, true), [1000, 0, 0, 0]);
        assert_eq!(shares(Overwrites::EverySecond, true), [1000, 500, 0, 0]);
    }
}
