//! Finds the stores through a mapping, by comparing its file with a copy.

use std::{collections::BTreeMap, fs::File, io, ops::Range};

use super::{
    blocks::{self, ZEROS, is_zero},
    changes::{PAGE_BYTES, index, pages},
};

/// The memory of one copy.
const COPIED_BYTES_MAX: u64 = 32 << 20;
/// What one comparison may read while the node waits. It includes blocks that were filled with zeros.
const COMPARED_BYTES_MAX: u64 = 256 << 20;
/// The size of one read. A range of this size is read without a search for its holes.
const CHUNK_BYTES: u64 = 256 << 10;

/// The pages of a mapped file that are not zero, by their offsets.
#[derive(Debug, Default)]
pub(super) struct SparseCopy(BTreeMap<u64, Vec<u8>>);

/// A page that differed from the copy.
pub(super) struct Store {
    pub(super) range: Range<u64>,
    /// Empty if it was zero.
    pub(super) earlier: Vec<u8>,
}

impl SparseCopy {
    /// Copies `range`, which begins at a page, and returns what has changed. `None` if the file has too much data.
    pub(super) fn update(
        &mut self,
        file: &File,
        range: &Range<u64>,
    ) -> io::Result<Option<Vec<Store>>> {
        let mut stores = Vec::new();
        if range.is_empty() {
            return Ok(Some(stores));
        }
        let runs = if range.end - range.start <= CHUNK_BYTES {
            vec![range.clone()]
        } else {
            blocks::with_data(file, range)
        };
        if runs.iter().map(|run| run.end - run.start).sum::<u64>() > COMPARED_BYTES_MAX {
            return Ok(None);
        }
        let mut compared_to = range.start;
        for run in runs {
            self.clear(compared_to..run.start, &mut stores);
            for start in run.clone().step_by(index(CHUNK_BYTES)) {
                let chunk = start..run.end.min(start + CHUNK_BYTES);
                let content = blocks::read(file, &chunk)?;
                for (offset, page) in
                    pages(&chunk, chunk.end).zip(content.chunks(index(PAGE_BYTES)))
                {
                    stores.extend(self.replace(offset, page));
                }
                if self.0.len() as u64 * PAGE_BYTES > COPIED_BYTES_MAX {
                    return Ok(None);
                }
            }
            compared_to = run.end;
        }
        self.clear(compared_to..range.end, &mut stores);
        Ok(Some(stores))
    }

    pub(super) fn truncate(&mut self, size: u64) {
        drop(self.0.split_off(&size));
        if let Some((offset, page)) = self.0.iter_mut().next_back() {
            page.truncate(index(size - offset));
        }
    }

    /// Sets the pages of a `hole` to zero.
    fn clear(&mut self, hole: Range<u64>, stores: &mut Vec<Store>) {
        let punched = self.0.extract_if(hole, |_, _| true);
        stores.extend(punched.map(|(offset, earlier)| Store {
            range: offset..offset + earlier.len() as u64,
            earlier,
        }));
    }

    fn replace(&mut self, offset: u64, page: &[u8]) -> Option<Store> {
        let known = match self.0.get_mut(&offset) {
            Some(known) => {
                // The file may have grown within its last page.
                known.resize(page.len(), 0);
                &known[..]
            }
            None => &ZEROS[..page.len()],
        };
        if known == page {
            return None;
        }
        let earlier = if is_zero(page) {
            self.0.remove(&offset)
        } else {
            self.0.insert(offset, page.to_vec())
        };
        Some(Store {
            range: offset..offset + page.len() as u64,
            earlier: earlier.unwrap_or_default(),
        })
    }
}
