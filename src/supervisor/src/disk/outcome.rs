//! Chooses by a seed which unsynced writes have reached the disk all the same.
//!
//! Correct stores rely on three things: no sector is torn, no synced byte changes, and no byte is invented.

use std::{collections::BTreeSet, ops::Range};

use fastrand::Rng;

use super::{
    changes::{Kind, overlap, pages},
    entry::Entry,
};
use crate::Loss;

const SECTOR_BYTES: u64 = 512;

/// Commits the writes that survive in their order. Returns the further pages of each file that survive as they are now.
pub(super) fn choose(loss: Loss, entries: &mut [Entry]) -> Vec<BTreeSet<u64>> {
    let mut kept = vec![BTreeSet::new(); entries.len()];
    if loss != Loss::All {
        for entry in &mut *entries {
            entry.changes.commit_resizes(|_| true);
        }
    }
    match loss {
        Loss::All => {}
        Loss::Torn(seed) => tear(entries, &mut Rng::with_seed(seed)),
        Loss::Reordered(seed) => {
            for (file, page) in reorder(entries, &mut Rng::with_seed(seed)) {
                kept[file].insert(page);
            }
        }
    }
    kept
}

/// The writes of all files in their order, each with its number and the index of its file.
fn writes(entries: &[Entry]) -> Vec<(u64, usize, Range<u64>)> {
    let mut all = Vec::new();
    for (file, entry) in entries.iter().enumerate() {
        let present = 0..entry.size();
        let writes = entry.changes.iter().filter(|it| it.kind == Kind::Write);
        all.extend(writes.map(|it| (it.number, file, overlap(&it.range, &present))));
    }
    all.retain(|(.., range)| !range.is_empty());
    all.sort_by_key(|(number, ..)| *number);
    all
}

/// Keeps a prefix. It ends within a write if any has two sectors, since only that can tear a record.
fn tear(entries: &mut [Entry], rng: &mut Rng) {
    let inner_bounds = |it: &Range<u64>| it.start / SECTOR_BYTES + 1..it.end.div_ceil(SECTOR_BYTES);
    let mut writes = writes(entries);
    if writes.iter().any(|it| !inner_bounds(&it.2).is_empty()) {
        writes.retain(|it| !inner_bounds(&it.2).is_empty());
    }
    let Some((number, file, range)) = rng.choice(writes) else {
        return;
    };
    for entry in &mut *entries {
        entry.commit(|it| it.number < number);
    }
    if let bounds = inner_bounds(&range)
        && !bounds.is_empty()
    {
        let cut = rng.u64(bounds) * SECTOR_BYTES;
        // The new size may have reached the disk before the content.
        let size = if rng.bool() { cut } else { range.end };
        entries[file]
            .changes
            .commit_range(&(0..cut), number + 1, size);
    }
}

/// Any subset of the pages. Of two or more, one is always lost although a later one is kept.
fn reorder(entries: &[Entry], rng: &mut Rng) -> Vec<(usize, u64)> {
    let mut seen = BTreeSet::new();
    let mut dirty: Vec<(usize, u64)> = Vec::new();
    for (_, file, range) in writes(entries) {
        let pages = pages(&range, range.end).map(|page| (file, page));
        dirty.extend(pages.filter(|it| seen.insert(*it)));
    }
    if dirty.len() < 2 {
        return Vec::new();
    }
    let lost = rng.usize(..dirty.len() - 1);
    let later = rng.usize(lost + 1..dirty.len());
    let mut indexes = 0..;
    dirty.retain(|_| {
        let index = indexes.next();
        index != Some(lost) && (index == Some(later) || rng.bool())
    });
    dirty
}
