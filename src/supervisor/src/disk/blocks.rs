//! Reads a file, and asks its file system which of its blocks have data.

use std::{
    cell::LazyCell,
    fs::File,
    io,
    ops::Range,
    os::{fd::AsFd as _, unix::fs::FileExt as _},
};

use rustix::{
    fs::{SeekFrom, seek},
    io::Errno,
};

use super::changes::{PAGE_BYTES, index, overlap, whole_pages};
use crate::sys;

/// The content of a page in a hole.
pub(super) static ZEROS: [u8; 4096] = [0; 4096];

/// Shorter than `range` if another thread is truncating the file.
pub(crate) fn read(file: &File, range: &Range<u64>) -> io::Result<Vec<u8>> {
    let mut content = vec![0; index(range.end - range.start)];
    let mut length = 0;
    while length < content.len() {
        match file.read_at(&mut content[length..], range.start + length as u64)? {
            0 => break,
            bytes => length += bytes,
        }
    }
    content.truncate(length);
    Ok(content)
}

pub(crate) fn is_zero(bytes: &[u8]) -> bool {
    let mut pages = bytes.chunks(ZEROS.len());
    pages.all(|page| *page == ZEROS[..page.len()])
}

/// The runs of pages in `range` that may have data, on the disk or in the cache. All other pages read as zeros.
pub(crate) fn with_data(file: &File, range: &Range<u64>) -> Vec<Range<u64>> {
    let mut runs = Vec::new();
    let mut next = range.start;
    while next < range.end {
        let start = match seek(file, SeekFrom::Data(next)) {
            Err(Errno::NXIO) => break,
            found => found.unwrap_or(next),
        };
        if start >= range.end {
            break;
        }
        let end = seek(file, SeekFrom::Hole(start)).unwrap_or(range.end);
        // The node may have punched a hole between the two calls.
        let run = whole_pages(&(start..end.max(start + 1)));
        next = run.end;
        runs.push(overlap(&run, range));
    }
    runs
}

/// Whether the page at `offset` has been written, and so is neither a hole nor merely allocated.
pub(super) fn is_written(file: &File, offset: u64) -> bool {
    // A seek also finds allocated space that was only read, except on tmpfs, which has no map of extents.
    sys::is_in_written_extent(file.as_fd(), offset, true)
        .unwrap_or_else(|_| !with_data(file, &(offset..offset + PAGE_BYTES)).is_empty())
}

/// The written pages among `pages`, which lie in `range`. It is cheap enough for each write, because it flushes nothing.
pub(super) fn written_among(
    file: &File,
    range: &Range<u64>,
    pages: impl Iterator<Item = u64>,
) -> Vec<u64> {
    let runs = LazyCell::new(|| with_data(file, &whole_pages(range)));
    let is_written = |offset: &u64| {
        sys::is_in_written_extent(file.as_fd(), *offset, false)
            .unwrap_or_else(|_| runs.iter().any(|run| run.contains(offset)))
    };
    pages.filter(is_written).collect()
}
