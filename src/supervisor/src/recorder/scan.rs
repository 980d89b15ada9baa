//! Saves a folder as it is now. It reads only the files that may have changed since the last time.

use std::{
    collections::{BTreeMap, HashMap, HashSet, btree_map::Entry},
    fs::{self, File, Metadata},
    io,
    os::unix::fs::MetadataExt as _,
    path::{Path, PathBuf},
    time::{Duration, SystemTime, UNIX_EPOCH},
};

use rustix::fs::{Advice, fadvise};

use super::{
    archive::{Archive, CHUNK_BYTES, Content, Id, Node},
    attributes,
};
use crate::disk::{FileId, blocks, index};

/// The largest folder, without the holes of its files.
const BYTES_MAX: u64 = 256 << 20;
/// The time of a change is that of the kernel's last tick, so a second change that soon may keep it.
const TICK: Duration = Duration::from_millis(20);
/// The same on a file system that keeps no fractions of a second.
const COARSE_TICK: Duration = Duration::from_secs(2);

/// A saved folder.
#[derive(Debug, Default)]
pub(super) struct Scanned {
    pub(super) root: Id,
    files: HashMap<FileId, Seen, foldhash::fast::RandomState>,
}

#[derive(Debug)]
struct Seen {
    /// The first of its names.
    path: PathBuf,
    id: Id,
    /// Its size and the time of its last change, if the next change must alter them.
    stamp: Option<(u64, SystemTime)>,
}

struct Scan<'a> {
    archive: &'a mut Archive,
    root: &'a Path,
    earlier: &'a Scanned,
    mapped: &'a HashSet<FileId>,
    began: SystemTime,
    bytes: u64,
    result: Scanned,
}

impl Scanned {
    /// Replaces it by what is in `root` now. Stores to the `mapped` files need not change their times.
    pub(super) fn renew(
        &mut self,
        root: &Path,
        mapped: &HashSet<FileId>,
        archive: &mut Archive,
    ) -> io::Result<()> {
        let mut scan = Scan {
            archive,
            root,
            earlier: self,
            mapped,
            began: SystemTime::now(),
            bytes: 0,
            result: Self::default(),
        };
        scan.result.root = scan.visit(PathBuf::new(), &fs::metadata(root)?)?;
        *self = scan.result;
        Ok(())
    }

    /// The path and the content of a file.
    pub(super) fn find(&self, file: FileId) -> Option<(&Path, Id)> {
        self.files.get(&file).map(|it| (&*it.path, it.id))
    }
}

impl Scan<'_> {
    fn visit(&mut self, path: PathBuf, metadata: &Metadata) -> io::Result<Id> {
        let mode = metadata.mode();
        let node = if metadata.is_file() {
            return self.visit_file(path, metadata);
        } else if metadata.is_dir() {
            let mut found = BTreeMap::new();
            for entry in fs::read_dir(self.root.join(&path))? {
                let entry = entry?;
                found.insert(entry.file_name(), entry.metadata()?);
            }
            let mut entries = BTreeMap::new();
            for (name, metadata) in found {
                let id = self.visit(path.join(&name), &metadata)?;
                entries.insert(name, id);
            }
            let attributes = attributes::read(&self.root.join(path))?;
            Node::Folder {
                mode,
                attributes,
                entries,
            }
        } else if metadata.is_symlink() {
            Node::Symlink(fs::read_link(self.root.join(path))?)
        } else {
            Node::Special { mode }
        };
        Ok(self.archive.add(node))
    }

    fn visit_file(&mut self, path: PathBuf, metadata: &Metadata) -> io::Result<Id> {
        let file = FileId::of(metadata);
        if let Some(first) = self.result.files.get(&file) {
            return Ok(self.archive.add(Node::HardLink(first.path.clone())));
        }
        let stamp = self
            .stamp(metadata)
            .filter(|_| !self.mapped.contains(&file));
        let id = match self.earlier.files.get(&file) {
            Some(seen) if stamp.is_some() && seen.stamp == stamp => {
                self.count_saved(seen.id, metadata)?;
                seen.id
            }
            _ => {
                let content = self.read(&path, metadata)?;
                self.archive.add(Node::File(content))
            }
        };
        self.result.files.insert(file, Seen { path, id, stamp });
        Ok(id)
    }

    fn stamp(&self, metadata: &Metadata) -> Option<(u64, SystemTime)> {
        let nanoseconds = metadata.ctime_nsec().try_into().ok()?;
        let changed = UNIX_EPOCH + Duration::new(metadata.ctime().try_into().ok()?, nanoseconds);
        let tick = if nanoseconds == 0 { COARSE_TICK } else { TICK };
        (changed + tick < self.began).then_some((metadata.len(), changed))
    }

    fn read(&mut self, path: &Path, metadata: &Metadata) -> io::Result<Content> {
        let file = File::open(self.root.join(path)).map_err(|error| {
            io::Error::other(format!("{} cannot be read: {error}", path.display()))
        })?;
        // Allocated space counts as data once it is cached, so reading ahead would make each scan longer.
        let _ = fadvise(&file, 0, None, Advice::Random);
        let size = metadata.len();
        let mut chunks = BTreeMap::new();
        for run in blocks::with_data(&file, &(0..size)) {
            let first = run.start - run.start % CHUNK_BYTES;
            for offset in (first..run.end).step_by(index(CHUNK_BYTES)) {
                if let Entry::Vacant(chunk) = chunks.entry(offset) {
                    let content = blocks::read(&file, &(offset..size.min(offset + CHUNK_BYTES)))?;
                    self.count(content.len() as u64)?;
                    chunk.insert(self.archive.add_chunk(&content)?);
                }
            }
        }
        Ok(Content {
            mode: metadata.mode(),
            attributes: attributes::read(&self.root.join(path))?,
            modified: metadata.modified().ok(),
            size,
            chunks,
        })
    }

    fn count_saved(&mut self, id: Id, metadata: &Metadata) -> io::Result<()> {
        let Node::File(content) = self.archive.get(id) else {
            unreachable!("it was saved as a file");
        };
        self.count(
            metadata
                .len()
                .min(content.chunks.len() as u64 * CHUNK_BYTES),
        )
    }

    fn count(&mut self, bytes: u64) -> io::Result<()> {
        self.bytes += bytes;
        if self.bytes > BYTES_MAX {
            let text = format!("its folder has more than {} MiB", BYTES_MAX >> 20);
            return Err(io::Error::other(text));
        }
        Ok(())
    }
}
