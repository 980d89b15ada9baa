//! The unsynced changes of one file, in their order. It does no I/O.

use std::{mem, ops::Range, rc::Rc, time::Instant};

use super::blocks::is_zero;

pub(super) const PAGE_BYTES: u64 = 4096;

#[derive(Debug, Clone, Default)]
pub(super) struct Changes {
    list: Vec<Change>,
    /// The size of the file on the disk. It means nothing while the list is empty.
    pub(super) durable_size: u64,
    has_dropped: bool,
}

#[derive(Debug, Clone)]
pub(super) struct Change {
    /// Its place among the changes and syncs of all files.
    pub(super) number: u64,
    pub(super) at: Instant,
    pub(super) kind: Kind,
    /// It may reach beyond what the call has really written.
    pub(super) range: Range<u64>,
    /// The earlier content of the beginning of that range. The rest was zero, or beyond the end of the file.
    pub(super) earlier: Rc<Vec<u8>>,
    pub(super) size_before: u64,
    /// The pages, in order, in which it has replaced written zeros, as opposed to a hole or allocated space.
    pub(super) written_zeros: Vec<u64>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    Write,
    /// A write whose sync has failed. Its pages stay readable, but count as clean.
    Dropped,
    /// With the new size once the call has ended.
    Resize(Option<u64>),
}

impl Changes {
    pub(super) fn iter(&self) -> impl DoubleEndedIterator<Item = &Change> {
        self.list.iter()
    }

    pub(super) fn is_empty(&self) -> bool {
        self.list.is_empty()
    }

    pub(super) fn has_resizes(&self) -> bool {
        self.list.iter().any(Change::is_resize)
    }

    pub(super) fn add(&mut self, change: Change) {
        if self.list.is_empty() {
            (self.durable_size, self.has_dropped) = (change.size_before, false);
        }
        if self.has_dropped && change.kind == Kind::Write {
            // The whole page is dirty again.
            let dirty = |it| Change {
                number: change.number,
                at: change.at,
                kind: Kind::Write,
                size_before: change.size_before,
                ..it
            };
            let pages = whole_pages(&change.range);
            self.replace(&pages, |it| it.kind == Kind::Dropped, |it| Some(dirty(it)));
        }
        self.list.push(change);
    }

    /// Makes the changes durable that are `due`, which must be the oldest ones. `size` gives that of the file.
    pub(super) fn commit(&mut self, is_due: impl Fn(&Change) -> bool, size: impl Fn() -> u64) {
        if !self.list.iter().any(&is_due) {
            return;
        }
        self.commit_resizes(&is_due);
        self.list
            .retain(|it| it.kind == Kind::Dropped || !is_due(it));
        if self.list.is_empty() {
            return;
        }
        let next = self.list.iter().filter(|it| !is_due(it));
        let next = next.min_by_key(|it| it.number);
        let size = next.map_or_else(size, |it| it.size_before);
        self.durable_size = self.durable_size.max(size);
    }

    /// Makes the writes to `range` durable that have a number below `before`, and with them a file of this `size`.
    pub(super) fn commit_range(&mut self, range: &Range<u64>, before: u64, size: u64) {
        self.commit_resizes(|it| it.number < before);
        let is_due = |it: &Change| it.kind == Kind::Write && it.number < before;
        self.replace(range, is_due, |_| None);
        self.durable_size = self.durable_size.max(size);
    }

    /// Marks those writes as dropped instead.
    pub(super) fn drop_range(&mut self, range: &Range<u64>, before: u64) {
        let is_due = |it: &Change| it.kind == Kind::Write && it.number < before;
        let kind = Kind::Dropped;
        self.replace(range, is_due, |it| Some(Change { kind, ..it }));
        self.has_dropped = true;
    }

    /// The call with this `number` has left the file at `size`. That is durable at once, unless the call was added as a change.
    pub(super) fn resized(&mut self, number: u64, size: u64) {
        match self.list.iter_mut().find(|it| it.number == number) {
            Some(resize) => resize.kind = Kind::Resize(Some(size)),
            None => self.commit_size(number, size),
        }
    }

    /// The node has ended with the file at `size`, maybe within a call whose end was not seen.
    pub(super) fn close(&mut self, size: u64) {
        let mut has_resizes = false;
        for change in &mut self.list {
            if let Kind::Resize(target) = &mut change.kind {
                target.get_or_insert(size);
                has_resizes = true;
            }
        }
        if !has_resizes {
            let durable_size = self.durable_size.min(size);
            self.commit_size(u64::MAX, size);
            self.durable_size = durable_size;
        }
    }

    pub(super) fn commit_resizes(&mut self, is_due: impl Fn(&Change) -> bool) {
        let resizes = self.list.extract_if(.., |it| it.is_resize() && is_due(it));
        for resize in resizes.collect::<Vec<_>>() {
            if let Kind::Resize(Some(size)) = resize.kind {
                self.commit_size(resize.number, size);
            }
        }
    }

    fn commit_size(&mut self, before: u64, size: u64) {
        self.replace(&(size..u64::MAX), |it| it.number < before, |_| None);
        for change in self.list.iter_mut().filter(|it| it.number < before) {
            change.size_before = change.size_before.min(size);
        }
        self.durable_size = size;
    }

    /// Splits each selected change at the ends of `range`, and replaces the part within it.
    fn replace(
        &mut self,
        range: &Range<u64>,
        is_selected: impl Fn(&Change) -> bool,
        inner: impl Fn(Change) -> Option<Change>,
    ) {
        for change in mem::take(&mut self.list) {
            if overlap(&change.range, range).is_empty() || !is_selected(&change) {
                self.list.push(change);
                continue;
            }
            self.list.extend(change.part(&(0..range.start)));
            self.list.extend(change.part(range).and_then(&inner));
            self.list.extend(change.part(&(range.end..u64::MAX)));
        }
    }
}

impl Change {
    pub(super) fn is_resize(&self) -> bool {
        matches!(self.kind, Kind::Resize(_))
    }

    /// An estimate of its memory.
    pub(super) fn bytes(&self) -> usize {
        size_of::<Self>() + self.earlier.len()
    }

    /// Takes it back in `content`, which is that of the file at `offset`.
    pub(super) fn undo_in(&self, content: &mut [u8], offset: u64) {
        let range = overlap(&self.range, &(offset..offset + content.len() as u64));
        if !range.is_empty() {
            let content = &mut content[index(range.start - offset)..index(range.end - offset)];
            let earlier = self.earlier_in(&range);
            content.fill(0);
            content[..earlier.len()].copy_from_slice(earlier);
        }
    }

    /// The pages in which it replaces only zeros.
    pub(super) fn zero_pages(&self) -> impl Iterator<Item = u64> {
        pages(&self.range, self.size_before).filter(|page| {
            let part = overlap(&self.range, &(*page..page + PAGE_BYTES));
            is_zero(self.earlier_in(&part))
        })
    }

    pub(super) fn had_written_zeros(&self, page: u64) -> bool {
        self.written_zeros.binary_search(&page).is_ok()
    }

    fn part(&self, range: &Range<u64>) -> Option<Self> {
        let range = overlap(&self.range, range);
        (!range.is_empty()).then(|| Self {
            earlier: self.earlier_in(&range).to_vec().into(),
            written_zeros: pages(&range, self.size_before)
                .filter(|page| self.had_written_zeros(*page))
                .collect(),
            range,
            ..*self
        })
    }

    fn earlier_in(&self, range: &Range<u64>) -> &[u8] {
        let [start, end] =
            [range.start, range.end].map(|it| index(it - self.range.start).min(self.earlier.len()));
        &self.earlier[start..end]
    }
}

pub(super) fn overlap(one: &Range<u64>, other: &Range<u64>) -> Range<u64> {
    one.start.max(other.start)..one.end.min(other.end)
}

pub(super) fn whole_pages(range: &Range<u64>) -> Range<u64> {
    let end = range.end.checked_next_multiple_of(PAGE_BYTES);
    range.start - range.start % PAGE_BYTES..end.unwrap_or(u64::MAX)
}

/// The offsets of the pages that `range` touches in a file of this `size`.
pub(super) fn pages(range: &Range<u64>, size: u64) -> impl Iterator<Item = u64> + use<> {
    let range = overlap(range, &(0..size));
    let pages = (!range.is_empty()).then(|| whole_pages(&range));
    pages.unwrap_or_default().step_by(index(PAGE_BYTES))
}

pub(crate) fn index(offset: u64) -> usize {
    usize::try_from(offset).unwrap_or(usize::MAX)
}
