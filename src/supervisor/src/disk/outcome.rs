//! Chooses by a seed which unsynced writes have reached the disk all the same.
//!
//! Correct stores rely on three things: no sector is torn, no synced byte changes, and no byte is invented.

use std::{collections::BTreeSet, ops::Range};

use fastrand::Rng;

use super::{
    changes::{Kind, PAGE_BYTES, overlap, pages},
    entry::Entry,
};
use crate::{Loss, UnsyncedRanges};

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

/// The bytes of `entry` with writes that are not durable, sorted and joined.
pub(super) fn unsynced(entry: &Entry) -> Vec<Range<u64>> {
    let mut all = writes(std::slice::from_ref(entry));
    all.sort_by_key(|(.., range)| range.start);
    let mut joined: Vec<Range<u64>> = Vec::new();
    for (.., range) in all {
        match joined.last_mut() {
            Some(last) if range.start <= last.end => last.end = last.end.max(range.end),
            _ => joined.push(range),
        }
    }
    joined
}

/// What [`choose`] has made of the ranges that were [`unsynced`] `before` it.
pub(super) fn ranges(
    entry: &Entry,
    before: &[Range<u64>],
    kept_pages: &BTreeSet<u64>,
) -> UnsyncedRanges {
    let pages: Vec<_> = kept_pages.iter().map(|it| *it..it + PAGE_BYTES).collect();
    let dropped = without(&unsynced(entry), &pages);
    UnsyncedRanges {
        path: entry.name.clone().unwrap_or_default(),
        kept: without(before, &dropped),
        dropped,
    }
}

/// Both lists are sorted.
fn without(ranges: &[Range<u64>], holes: &[Range<u64>]) -> Vec<Range<u64>> {
    let mut rest = Vec::new();
    for range in ranges {
        let mut start = range.start;
        let later = &holes[holes.partition_point(|it| it.end <= start)..];
        for hole in later.iter().take_while(|it| it.start < range.end) {
            rest.push(start..hole.start);
            start = hole.end;
        }
        rest.push(start..range.end);
    }
    rest.retain(|it| !it.is_empty());
    rest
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
