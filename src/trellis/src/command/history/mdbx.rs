//! Reads the tables of an MDBX file, as Trellis 0.0.1 wrote them into a record on a little-endian machine.
//!
//! `signet-libmdbx` does not serve here: it writes a lock file into the record, and it would add a C library to every installation.
//! The format cannot change, because no release writes records any more.

use std::{collections::BTreeSet, fs::File, io, os::unix::fs::FileExt as _, path::Path};

/// The magic number and version 3 of the data format.
const MAGIC: u64 = 0x5965_9DBD_EF4C_1103;
/// The file begins with this many meta pages. Each describes one transaction.
const METAS: u64 = 3;
/// The bytes before the content of a page.
const PAGE_HEADER: usize = 20;
/// The bytes before the key of an entry.
const ENTRY_HEADER: usize = 8;
const BRANCH_PAGE: u64 = 1;
const LEAF_PAGE: u64 = 2;
/// The flag of an entry whose value has pages of its own.
const LARGE_VALUE: u64 = 1;
/// The root of an empty table.
const NO_PAGE: u64 = 0xFFFF_FFFF;

/// A key and its value.
pub(super) type Entry = (Vec<u8>, Vec<u8>);

/// The last committed transaction of a file.
pub(super) struct Snapshot {
    file: File,
    length: u64,
    page_size: u64,
    transaction: u64,
    /// The name and the description of each table.
    tables: Vec<Entry>,
}

impl Snapshot {
    pub(super) fn open(path: &Path) -> io::Result<Self> {
        let file = File::open(path)?;
        let mut snapshot = Self {
            length: file.metadata()?.len(),
            file,
            page_size: 0,
            transaction: 0,
            tables: Vec::new(),
        };
        let first = snapshot.meta(0)?;
        snapshot.page_size = number(&first, 44, 4)?;
        if !(256..=65_536).contains(&snapshot.page_size) {
            return Err(damaged("invalid page size"));
        }
        let mut main = Vec::new();
        for page in 0..METAS {
            let meta = snapshot.meta(page)?;
            // The number is written before and after the rest, so they differ in an unfinished commit.
            let transaction = number(&meta, 8, 8)?;
            if transaction == number(&meta, 176, 8)? && transaction > snapshot.transaction {
                snapshot.transaction = transaction;
                main = bytes(&meta, 88, 48)?.to_vec();
            }
        }
        snapshot.tables = snapshot.walk(&main)?;
        Ok(snapshot)
    }

    /// The entries of a table in the order of their keys; none if there is no such table.
    pub(super) fn entries(&self, table: &[u8]) -> io::Result<Vec<Entry>> {
        let found = self.tables.iter().find(|(name, _)| name == table);
        found.map_or_else(|| Ok(Vec::new()), |(_, tree)| self.walk(tree))
    }

    fn meta(&self, page: u64) -> io::Result<Vec<u8>> {
        let meta = self.read(page * self.page_size + PAGE_HEADER as u64, 184)?;
        if number(&meta, 0, 8)? != MAGIC {
            return Err(damaged("not an MDBX file of data format 3"));
        }
        Ok(meta)
    }

    /// All entries of the B+ tree that `tree` describes.
    fn walk(&self, tree: &[u8]) -> io::Result<Vec<Entry>> {
        let root = Some(number(tree, 8, 4)?).filter(|root| *root != NO_PAGE);
        let mut pending = Vec::from_iter(root);
        let (mut entries, mut seen) = (Vec::new(), BTreeSet::new());
        while let Some(next) = pending.pop() {
            if !seen.insert(next) {
                return Err(damaged("a page is used twice"));
            }
            let page = self.pages(next, self.page_size)?;
            let nodes = nodes(&page)?.into_iter();
            match number(&page, 10, 2)? & 0xFF {
                BRANCH_PAGE => {
                    for node in nodes.rev() {
                        pending.push(number(node, 0, 4)?);
                    }
                }
                LEAF_PAGE => {
                    for node in nodes {
                        entries.push(self.entry(node)?);
                    }
                }
                _ => return Err(damaged("a page has an unexpected type")),
            }
        }
        if entries.len() as u64 != number(tree, 32, 8)? {
            return Err(damaged("a table has the wrong number of entries"));
        }
        Ok(entries)
    }

    fn entry(&self, node: &[u8]) -> io::Result<Entry> {
        let (value_size, key_size) = (size(node, 0, 4)?, size(node, 6, 2)?);
        let key = bytes(node, ENTRY_HEADER, key_size)?.to_vec();
        let after_key = ENTRY_HEADER + key_size;
        if number(node, 4, 1)? & LARGE_VALUE == 0 {
            return Ok((key, bytes(node, after_key, value_size)?.to_vec()));
        }
        let length = (PAGE_HEADER + value_size) as u64;
        let mut pages = self.pages(number(node, after_key, 4)?, length)?;
        Ok((key, pages.split_off(PAGE_HEADER)))
    }

    /// `length` bytes from the beginning of a page.
    fn pages(&self, first: u64, length: u64) -> io::Result<Vec<u8>> {
        let page = self.read(first * self.page_size, length)?;
        // A writer reuses pages, and marks them with a later transaction.
        if number(&page, 16, 4)? != first || number(&page, 0, 8)? > self.transaction {
            return Err(damaged("a page was overwritten"));
        }
        Ok(page)
    }

    fn read(&self, offset: u64, length: u64) -> io::Result<Vec<u8>> {
        if offset + length > self.length {
            return Err(damaged("the file is truncated"));
        }
        let mut bytes = vec![0; usize::try_from(length).map_err(io::Error::other)?];
        self.file.read_exact_at(&mut bytes, offset)?;
        Ok(bytes)
    }
}

/// The rest of `page` from the beginning of each of its entries.
fn nodes(page: &[u8]) -> io::Result<Vec<&[u8]>> {
    let node = |index: usize| {
        let offset = PAGE_HEADER + size(page, PAGE_HEADER + 2 * index, 2)?;
        bytes(page, offset, page.len().saturating_sub(offset))
    };
    (0..size(page, 12, 2)? / 2).map(node).collect()
}

fn bytes(page: &[u8], offset: usize, length: usize) -> io::Result<&[u8]> {
    let bytes = page.get(offset..offset + length);
    bytes.ok_or_else(|| damaged("an entry exceeds its page"))
}

fn number(page: &[u8], offset: usize, length: usize) -> io::Result<u64> {
    let bytes = bytes(page, offset, length)?.iter().rev();
    Ok(bytes.fold(0, |number, byte| number << 8 | u64::from(*byte)))
}

fn size(page: &[u8], offset: usize, length: usize) -> io::Result<usize> {
    usize::try_from(number(page, offset, length)?).map_err(io::Error::other)
}

fn damaged(problem: &str) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, problem)
}
