//! A write that a kill cuts short. Linux copies a write page by page, and stops at the next page when its process is killed.

use std::{io, time::Instant};

use super::{
    Disk, FileId, Inspected, Rollback,
    changes::{Change, Changes, Kind, PAGE_BYTES, overlap},
    entry::can_save,
    inspect::Action,
};

/// The part of a write behind one of its page boundaries, with what was there before.
#[derive(Debug)]
pub(crate) struct Cut {
    file: FileId,
    rest: Change,
    /// The length of the whole write, and the size of the file after it.
    bytes: u64,
    size_after: u64,
}

impl Disk {
    /// Call it right before `call` is entered. `None` unless that is a write of several pages.
    pub(crate) fn prepare_cut(&mut self, call: &Inspected) -> Option<Cut> {
        let Action::Write(inode, effect) = &call.action else {
            return None;
        };
        let range = &effect.range;
        let bounds = range.start / PAGE_BYTES + 1..range.end.div_ceil(PAGE_BYTES);
        // The device finishes a direct write.
        if bounds.is_empty() || effect.is_direct || !can_save(range) {
            return None;
        }
        let rest = bounds.start.midpoint(bounds.end - 1) * PAGE_BYTES..range.end;
        let (entry, _) = self.log.get_mut(inode.id)?;
        let earlier = entry.read(&overlap(&rest, &(0..inode.size))).ok()?;
        Some(Cut {
            file: inode.id,
            bytes: range.end - range.start,
            size_after: inode.size.max(range.end),
            rest: Change {
                number: entry.calls + 1,
                at: Instant::now(),
                kind: Kind::Write,
                earlier: earlier.into(),
                size_before: inode.size.max(rest.start),
                written_zeros: Vec::new(),
                range: rest,
            },
        })
    }

    /// What takes the rest of the write back. `None` if another thread has changed the file meanwhile.
    pub(crate) fn rollback_of(&self, cut: &Cut) -> Option<Rollback<'_>> {
        let entry = self.log.get(cut.file)?;
        let mut changes = Changes::default();
        changes.add(cut.rest.clone());
        let is_alone = entry.calls == cut.rest.number && entry.size() == cut.size_after;
        let name = entry.name.clone().filter(|_| is_alone)?;
        Some(Rollback::new(cut.file, entry, name, changes))
    }

    /// Changes the file itself. The node must be killed next.
    pub(crate) fn apply_cut(&self, cut: &Cut) -> io::Result<()> {
        self.rollback_of(cut).map_or(Ok(0), |it| it.apply())?;
        Ok(())
    }
}

impl Cut {
    /// Whether its call has written all that it was asked to, by its `result`.
    pub(crate) fn is_whole(&self, result: i64) -> bool {
        result.cast_unsigned() == self.bytes
    }
}
