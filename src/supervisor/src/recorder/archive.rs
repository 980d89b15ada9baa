//! Saved folders. Equal chunks, files and folders are stored once.

use std::{
    collections::{BTreeMap, HashMap},
    ffi::OsString,
    fs::File,
    hash::{BuildHasher as _, Hash},
    io,
    os::unix::fs::FileExt as _,
    path::{Path, PathBuf},
    time::SystemTime,
};

use foldhash::quality::RandomState;
use indexmap::IndexSet;

use crate::{
    attributes::Attributes,
    disk::{Rollback, blocks, index},
};

/// A multiple of a page.
pub(super) const CHUNK_BYTES: u64 = 64 << 10;
/// The disk space of all chunks.
const BYTES_MAX: u64 = 1 << 30;

/// The index of a [`Node`].
pub(super) type Id = usize;

/// Anything that has a name. Each `mode` is that of `stat`.
#[derive(Debug, PartialEq, Eq, Hash)]
pub(super) enum Node {
    File(Content),
    Folder(Properties, BTreeMap<OsString, Id>),
    Symlink(PathBuf),
    /// A further name of the file at this earlier path.
    HardLink(PathBuf),
    /// A socket or a pipe.
    Special {
        mode: u32,
    },
    /// A file with several names, which a restore replaces. One of them may be outside the folder.
    Linked,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub(super) struct Properties {
    pub(super) mode: u32,
    pub(super) attributes: Attributes,
    /// Some stores choose among their files or folders by this time.
    pub(super) modified: Option<SystemTime>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub(super) struct Content {
    pub(super) properties: Properties,
    pub(super) size: u64,
    /// By their offsets. The rest of the file is holes.
    pub(super) chunks: BTreeMap<u64, Chunk>,
}

/// Its place in the archive.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(super) struct Chunk {
    offset: u64,
    length: usize,
    /// Whether it contains only zeros.
    pub(super) is_zero: bool,
}

#[derive(Debug)]
pub(super) struct Archive {
    /// It has no name, so its space is free as soon as this process ends, in any way.
    file: File,
    bytes: u64,
    hasher: RandomState,
    chunks: HashMap<(u64, usize), Chunk>,
    nodes: IndexSet<Node, RandomState>,
    /// For each node, a hash of all but the times of its files.
    digests: Vec<u64>,
}

impl Archive {
    /// An empty one on the file system of `folder`.
    pub(super) fn new(folder: &Path) -> io::Result<Self> {
        Ok(Self {
            file: tempfile::tempfile_in(folder)?,
            bytes: 0,
            hasher: RandomState::default(),
            chunks: HashMap::new(),
            nodes: IndexSet::default(),
            digests: Vec::new(),
        })
    }

    pub(super) fn add(&mut self, node: Node) -> Id {
        let (id, is_new) = self.nodes.insert_full(node);
        if is_new {
            self.digests.push(match &self.nodes[id] {
                Node::File(file) => {
                    let it = &file.properties;
                    self.hasher
                        .hash_one((it.mode, &it.attributes, file.size, &file.chunks))
                }
                Node::Folder(it, entries) => {
                    let below = entries.iter().map(|(name, id)| (name, self.digests[*id]));
                    self.hasher
                        .hash_one((it.mode, &it.attributes, below.collect::<Vec<_>>()))
                }
                other => self.hasher.hash_one(other),
            });
        }
        id
    }

    /// It is the same for nodes that differ only in the times of their files.
    pub(super) fn digest(&self, id: Id) -> u64 {
        self.digests[id]
    }

    pub(super) fn hash(&self, value: impl Hash) -> u64 {
        self.hasher.hash_one(value)
    }

    pub(super) fn get(&self, id: Id) -> &Node {
        &self.nodes[id]
    }

    pub(super) fn add_chunk(&mut self, content: &[u8]) -> io::Result<Chunk> {
        let key = (self.hasher.hash_one(content), content.len());
        if let Some(known) = self.chunks.get(&key) {
            return Ok(*known);
        }
        if self.bytes >= BYTES_MAX {
            let text = format!("its saved states have reached {} GiB", BYTES_MAX >> 30);
            return Err(io::Error::other(text));
        }
        let chunk = Chunk {
            offset: self.bytes,
            length: content.len(),
            is_zero: blocks::is_zero(content),
        };
        self.file.write_all_at(content, chunk.offset)?;
        self.bytes += content.len() as u64;
        self.chunks.insert(key, chunk);
        Ok(chunk)
    }

    pub(super) fn read(&self, chunk: Chunk) -> io::Result<Vec<u8>> {
        let mut content = vec![0; chunk.length];
        self.file.read_exact_at(&mut content, chunk.offset)?;
        Ok(content)
    }

    /// Adds what a `rollback` makes of the file `id`. Also returns the number of bytes that it undoes.
    pub(super) fn add_undone(&mut self, id: Id, rollback: &Rollback<'_>) -> io::Result<(Id, u64)> {
        let Node::File(content) = self.get(id) else {
            unreachable!("only files have unsynced writes");
        };
        let mut content = content.clone();
        let mut pages = BTreeMap::<u64, Vec<(u64, Vec<u8>)>>::new();
        let bytes = rollback.each_page(|offset, page| {
            let within = offset % CHUNK_BYTES;
            pages
                .entry(offset - within)
                .or_default()
                .push((within, page));
            Ok(())
        })?;
        content.size = rollback.size();
        drop(content.chunks.split_off(&content.size));
        // The new end may lie within the last chunk.
        if let Some((last, _)) = content.chunks.last_key_value() {
            pages.entry(*last).or_default();
        }
        for (offset, pages) in pages {
            let old = content.chunks.get(&offset).map(|it| self.read(*it));
            let mut chunk = old.transpose()?.unwrap_or_default();
            chunk.resize(index(CHUNK_BYTES.min(content.size - offset)), 0);
            for (within, page) in pages {
                chunk[index(within)..][..page.len()].copy_from_slice(&page);
            }
            content.chunks.insert(offset, self.add_chunk(&chunk)?);
        }
        Ok((self.add(Node::File(content)), bytes))
    }
}
