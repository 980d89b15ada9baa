//! Finds the log files that a node writes by itself, beside its output.

use std::{
    fs::{self, File, FileType},
    io,
    path::{Path, PathBuf},
    sync::Arc,
};

use tokio::task::spawn_blocking;
use trellis_logs::{FileSource, FoundFile, Search, Selection};
use trellis_macros::async_trait;

use crate::{folder::NodeFolder, node::Node};

/// The files of `patterns`, relative to the working folder of the node.
pub(crate) fn selection(folder: &NodeFolder, patterns: &[String]) -> Selection {
    let root = folder.root.clone();
    if patterns.is_empty() {
        return Selection::unnamed(root);
    }
    Selection::new(root.clone(), Some(root), patterns)
}

#[async_trait]
impl FileSource for Node {
    async fn find(&self, search: Search, selection: Arc<Selection>) -> io::Result<Vec<FoundFile>> {
        let walk = Walk {
            data: self.folder.data(),
            mounted: self.data(),
            logs: self.folder.log_file().with_file_name(""),
            search,
            selection,
            pending: Vec::new(),
            found: Vec::new(),
        };
        spawn_blocking(move || walk.run()).await?
    }
}

/// A search below one path. It follows no link to a file, which may be `/dev/stdout`.
struct Walk {
    /// The data folder as the node sees it, and as the harness does.
    data: PathBuf,
    mounted: PathBuf,
    /// The folder that gets the copies, which must not be copied again.
    logs: PathBuf,
    search: Search,
    selection: Arc<Selection>,
    pending: Vec<(PathBuf, FileType)>,
    found: Vec<FoundFile>,
}

impl Walk {
    fn run(mut self) -> io::Result<Vec<FoundFile>> {
        let root = self.search.root();
        let real = self.reach(&root);
        let metadata = if real.is_dir() {
            real.metadata()
        } else {
            real.symlink_metadata()
        };
        self.pending
            .extend(metadata.map(|it| (root, it.file_type())));
        while let Some((path, kind)) = self.pending.pop() {
            // The node may remove files meanwhile, or keep some from being read.
            if let Err(error) = self.visit(&path, kind)
                && self.selection.has_names()
                && error.kind() != io::ErrorKind::NotFound
                && (error.kind() != io::ErrorKind::PermissionDenied || self.selection.names(&path))
            {
                return Err(io::Error::other(format!("{}: {error}", path.display())));
            }
        }
        Ok(self.found)
    }

    fn visit(&mut self, path: &Path, kind: FileType) -> io::Result<()> {
        if kind.is_dir() && path != self.logs {
            for entry in fs::read_dir(self.reach(path))? {
                let entry = entry?;
                let kind = entry.file_type();
                self.pending
                    .extend(kind.map(|kind| (path.join(entry.file_name()), kind)));
            }
        } else if kind.is_file() && self.search.matches(path) && !self.selection.ignores(path) {
            let file = FoundFile::new(path.to_owned(), File::open(self.reach(path))?)?;
            if self.selection.accepts(&file) {
                self.found.push(file);
            }
        } else if kind.is_symlink()
            && self
                .selection
                .misses_target(path, &self.reach(path).read_link()?)
        {
            self.found.push(FoundFile::link(path.to_owned())?);
        }
        Ok(())
    }

    fn reach(&self, path: &Path) -> PathBuf {
        let inside = path.strip_prefix(&self.data);
        inside.map_or_else(|_| path.to_owned(), |it| self.mounted.join(it))
    }
}
