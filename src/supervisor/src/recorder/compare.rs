//! Lists the files that differ between two saved folders, without reading any of them.

use std::{
    collections::{BTreeMap, BTreeSet},
    ffi::OsString,
    path::Path,
};

use super::archive::{Archive, Id, Node};
use crate::{FileChange, FileContent};

struct Comparison<'a> {
    archive: &'a Archive,
    /// The root of the later folder, in which hard links are looked up.
    root: Id,
    changes: Vec<FileChange>,
}

/// The files and symbolic links whose nodes differ between the folders `base` and `root`.
pub(super) fn changes(archive: &Archive, base: Option<Id>, root: Id) -> Vec<FileChange> {
    let mut comparison = Comparison {
        archive,
        root,
        changes: Vec::new(),
    };
    comparison.visit(Path::new(""), base, Some(root));
    comparison.changes
}

impl<'a> Comparison<'a> {
    fn visit(&mut self, path: &Path, before: Option<Id>, after: Option<Id>) {
        if before == after {
            return;
        }
        let content = after.and_then(|id| self.content(id));
        let was_file = before.is_some_and(|id| {
            matches!(
                self.archive.get(id),
                Node::File(_) | Node::Symlink(_) | Node::HardLink(_)
            )
        });
        if content.is_some() || was_file {
            let path = path.into();
            self.changes.push(FileChange { path, content });
        }
        let folders = [before, after].map(|id| self.entries(id?));
        let entries = folders.iter().flatten().flat_map(|it| it.keys());
        for name in entries.collect::<BTreeSet<_>>() {
            let [before, after] = folders.map(|entries| entries?.get(name).copied());
            self.visit(&path.join(name), before, after);
        }
    }

    fn entries(&self, id: Id) -> Option<&'a BTreeMap<OsString, Id>> {
        match self.archive.get(id) {
            Node::Folder(_, entries) => Some(entries),
            _ => None,
        }
    }

    fn content(&self, id: Id) -> Option<FileContent> {
        match self.archive.get(id) {
            Node::File(file) => {
                // A hole and a chunk of zeros are the same bytes.
                let chunks = file.chunks.iter().filter(|(_, chunk)| !chunk.is_zero);
                let chunks: Vec<_> = chunks.collect();
                Some(FileContent {
                    digest: self.archive.hash((file.size, &chunks)),
                    size: file.size,
                    is_blank: chunks.is_empty(),
                })
            }
            Node::Symlink(target) => Some(FileContent {
                digest: self.archive.digest(id),
                size: target.as_os_str().len() as u64,
                is_blank: false,
            }),
            Node::HardLink(first) => {
                let step = |id, name| self.entries(id)?.get(name).copied();
                self.content(first.iter().try_fold(self.root, step)?)
            }
            Node::Folder(..) | Node::Special { .. } | Node::Linked => None,
        }
    }
}
