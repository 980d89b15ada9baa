//! Saves a folder as it is now. It reads only the files that may have changed since the last time.

use std::{
    collections::{BTreeMap, HashMap, HashSet, btree_map::Entry},
    ffi::OsStr,
    fs::{self, File, Metadata},
    io,
    os::{
        fd::OwnedFd,
        unix::{ffi::OsStrExt as _, fs::MetadataExt as _},
    },
    path::Path,
    rc::Rc,
    time::{Duration, SystemTime, UNIX_EPOCH},
};

use rustix::fs::{Advice, fadvise, readlinkat};

use super::{
    archive::{Archive, CHUNK_BYTES, Content, Id, Node, Properties},
    tree::{Folder, Inode, Tree},
};
use crate::{
    attributes,
    disk::{FileId, blocks, hold, index, link_to, open_held},
};

/// The largest folder, without the holes of its files.
const BYTES_MAX: u64 = 256 << 20;
/// The time of a change is that of the kernel's last tick, so a second change that soon may keep it.
const TICK: Duration = Duration::from_millis(20);
/// The same on a file system that keeps no fractions of a second.
const COARSE_TICK: Duration = Duration::from_secs(2);

/// A saved folder.
#[derive(Debug, Default)]
pub(super) struct Scanned {
    pub(super) tree: Tree,
    /// The size of each file and the time of its last change, if the next change must alter them.
    stamps: HashMap<FileId, (u64, SystemTime), foldhash::fast::RandomState>,
    /// The files with several names.
    linked: Vec<FileId>,
    /// Whether the folder belongs to the user, so that no permission may be changed to read it.
    pub(super) is_real: bool,
}

struct Scan<'a> {
    archive: &'a mut Archive,
    earlier: &'a Scanned,
    mapped: &'a HashSet<FileId>,
    began: SystemTime,
    bytes: u64,
    result: Scanned,
}

impl Scanned {
    /// Replaces it by what is in `root` now, and by the `deleted` files and folders. Stores to the `mapped` files need not change their times.
    pub(super) fn renew(
        &mut self,
        root: &Path,
        deleted: &[&OwnedFd],
        mapped: &HashSet<FileId>,
        archive: &mut Archive,
    ) -> io::Result<()> {
        let mut scan = Scan {
            archive,
            earlier: self,
            mapped,
            began: SystemTime::now(),
            bytes: 0,
            result: Self::default(),
        };
        scan.result.tree.root = Some(scan.visit(root, &fs::metadata(root)?)?);
        // They have a limit of their own.
        scan.bytes = 0;
        for held in deleted {
            scan.visit_deleted(held)?;
        }
        *self = scan.result;
        Ok(())
    }

    /// Its root in the `archive`, in which each file with several names is [`Node::Linked`].
    pub(super) fn save_for_restore(&self, archive: &mut Archive) -> Id {
        let mut tree = self.tree.clone();
        let linked = Inode::Other(archive.add(Node::Linked));
        let replaced = self.linked.iter().map(|it| (*it, linked.clone()));
        tree.inodes.extend(replaced);
        tree.save(archive)
    }
}

impl Scan<'_> {
    fn visit(&mut self, path: &Path, metadata: &Metadata) -> io::Result<FileId> {
        let id = FileId::of(metadata);
        if self.result.tree.inodes.contains_key(&id) {
            return Ok(id);
        }
        let inode = if metadata.is_file() {
            Inode::File(self.visit_file(path, metadata)?)
        } else if metadata.is_dir() {
            let mut entries = BTreeMap::new();
            for entry in fs::read_dir(path)? {
                let entry = entry?;
                let inner = self.visit(&entry.path(), &entry.metadata()?)?;
                entries.insert(entry.file_name(), inner);
            }
            Inode::Folder(Rc::new(Folder {
                properties: properties(path, metadata)?,
                entries,
            }))
        } else if metadata.is_symlink() {
            Inode::Other(self.archive.add(Node::Symlink(fs::read_link(path)?)))
        } else {
            let mode = metadata.mode();
            Inode::Other(self.archive.add(Node::Special { mode }))
        };
        self.result.tree.inodes.insert(id, inode);
        Ok(id)
    }

    fn visit_deleted(&mut self, held: &OwnedFd) -> io::Result<()> {
        let metadata = File::from(held.try_clone()?).metadata()?;
        if !metadata.is_symlink() {
            return self.visit(link_to(held).as_ref(), &metadata).map(drop);
        }
        let target = readlinkat(held, "", Vec::new())?;
        let link = Node::Symlink(OsStr::from_bytes(target.as_bytes()).into());
        let inodes = &mut self.result.tree.inodes;
        inodes.insert(FileId::of(&metadata), Inode::Other(self.archive.add(link)));
        Ok(())
    }

    fn visit_file(&mut self, path: &Path, metadata: &Metadata) -> io::Result<Id> {
        let file = FileId::of(metadata);
        let is_mapped = self.mapped.contains(&file);
        let stamp = self.stamp(metadata).filter(|_| !is_mapped);
        self.result.stamps.extend(stamp.map(|it| (file, it)));
        self.result
            .linked
            .extend((metadata.nlink() > 1).then_some(file));
        let is_unchanged = stamp.is_some() && self.earlier.stamps.get(&file) == stamp.as_ref();
        match self.earlier.tree.inodes.get(&file) {
            Some(Inode::File(id)) if is_unchanged => self.count_saved(*id, metadata).map(|()| *id),
            _ => {
                let content = self.read(path, metadata)?;
                Ok(self.archive.add(Node::File(content)))
            }
        }
    }

    fn stamp(&self, metadata: &Metadata) -> Option<(u64, SystemTime)> {
        let nanoseconds = metadata.ctime_nsec().try_into().ok()?;
        let changed = UNIX_EPOCH + Duration::new(metadata.ctime().try_into().ok()?, nanoseconds);
        let tick = if nanoseconds == 0 { COARSE_TICK } else { TICK };
        (changed + tick < self.began).then_some((metadata.len(), changed))
    }

    fn read(&mut self, path: &Path, metadata: &Metadata) -> io::Result<Content> {
        // A lock file may have no permissions at all, and has nothing to read.
        if metadata.len() == 0 {
            return Ok(Content {
                properties: properties(path, metadata)?,
                ..Content::default()
            });
        }
        let file = match File::open(path) {
            Err(_) if !self.earlier.is_real => hold(path).and_then(|it| open_held(&it, false)),
            opened => opened,
        };
        let file = file.map_err(|error| {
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
            properties: properties(path, metadata)?,
            size,
            chunks,
        })
    }

    fn count_saved(&mut self, id: Id, metadata: &Metadata) -> io::Result<()> {
        let Node::File(content) = self.archive.get(id) else {
            unreachable!("it was saved as a file");
        };
        let saved = content.chunks.len() as u64 * CHUNK_BYTES;
        self.count(metadata.len().min(saved))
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

fn properties(path: &Path, metadata: &Metadata) -> io::Result<Properties> {
    Ok(Properties {
        mode: metadata.mode(),
        attributes: attributes::read(path)?,
        modified: metadata.modified().ok(),
    })
}
