//! The contents that a file had before its first unsynced write: its size, and the pages overwritten since.

use std::{
    collections::BTreeMap,
    fs::{self, File, Permissions},
    io::{self, ErrorKind},
    ops::Range,
    os::{
        fd::OwnedFd,
        unix::fs::{FileExt as _, PermissionsExt as _},
    },
    time::{Duration, Instant},
};

use super::files::link_to;

const PAGE_BYTES: usize = 4096;

#[derive(Debug)]
pub(super) struct Snapshot {
    size: u64,
    /// By offset. The last page of the file is shorter.
    pages: BTreeMap<u64, Vec<u8>>,
    taken: Instant,
}

impl Snapshot {
    pub(super) fn new(size: u64) -> Self {
        Self {
            size,
            pages: BTreeMap::new(),
            taken: Instant::now(),
        }
    }

    pub(super) fn saved_bytes(&self) -> usize {
        self.pages.len() * PAGE_BYTES
    }

    pub(super) fn age_at(&self, moment: Instant) -> Duration {
        moment.saturating_duration_since(self.taken)
    }

    /// Saves the pages that a write will touch, once each. Returns false if the snapshot would outgrow `bytes_max`.
    pub(super) fn save(
        &mut self,
        handle: &OwnedFd,
        reader: &mut Option<File>,
        overwritten: Range<u64>,
        bytes_max: usize,
    ) -> io::Result<bool> {
        let Range { start, end } = overwritten.start..overwritten.end.min(self.size);
        if start >= end {
            return Ok(true);
        }
        let offsets = (start - start % PAGE_BYTES as u64..end).step_by(PAGE_BYTES);
        let room = (bytes_max - self.saved_bytes()) / PAGE_BYTES;
        let missing = offsets.filter(|offset| !self.pages.contains_key(offset));
        let missing: Vec<u64> = missing.take(room + 1).collect();
        if missing.is_empty() || missing.len() > room {
            return Ok(missing.is_empty());
        }
        let file = match reader {
            Some(file) => file,
            None => reader.insert(open(handle, false)?),
        };
        for offset in missing {
            self.pages.insert(offset, self.read_page(file, offset)?);
        }
        Ok(true)
    }

    /// Returns the number of bytes that were cut off or changed back.
    pub(super) fn restore(&self, handle: &OwnedFd) -> io::Result<u64> {
        let file = open(handle, true)?;
        // A shorter file has been truncated, which counts as a sync.
        let Some(mut bytes) = file.metadata()?.len().checked_sub(self.size) else {
            return Ok(0);
        };
        if bytes > 0 {
            file.set_len(self.size)?;
        }
        for (&offset, saved) in &self.pages {
            let current = self.read_page(&file, offset)?;
            let changed = saved
                .iter()
                .zip(&current)
                .filter(|(old, new)| old != new)
                .count();
            // An unchanged page may be a hole, and the disk may be full.
            if changed > 0 {
                file.write_all_at(saved, offset)?;
                bytes += changed as u64;
            }
        }
        Ok(bytes)
    }

    fn read_page(&self, file: &File, offset: u64) -> io::Result<Vec<u8>> {
        let left = usize::try_from(self.size - offset).unwrap_or(PAGE_BYTES);
        let mut page = vec![0; left.min(PAGE_BYTES)];
        // Another thread may be truncating the file.
        let bytes = file.read_at(&mut page, offset)?;
        page.truncate(bytes);
        Ok(page)
    }
}

/// Opens a held file. The node may have taken away its own permissions since it opened the file.
fn open(handle: &OwnedFd, write: bool) -> io::Result<File> {
    let link = link_to(handle);
    let open = || File::options().read(true).write(write).open(&link);
    match open() {
        Err(error) if error.kind() == ErrorKind::PermissionDenied => {
            let permissions = fs::metadata(&link)?.permissions();
            fs::set_permissions(&link, Permissions::from_mode(permissions.mode() | 0o600))?;
            let file = open();
            fs::set_permissions(&link, permissions)?;
            file
        }
        file => file,
    }
}
