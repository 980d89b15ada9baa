//! A log file at one moment, and how far it has been read.
//!
//! A file is recognised by its content. Its inode only helps, because a rotation may copy it, and an archive has no inodes.

use std::{
    fs::File,
    io,
    os::unix::fs::{FileExt as _, MetadataExt as _},
    path::PathBuf,
    sync::{Arc, LazyLock},
    time::SystemTime,
};

use regex::bytes::Regex;

use super::selection::is_rotated_name;

/// This many bytes at the beginning of a file, and before the position, identify it.
const SAMPLE_BYTES: u64 = 256;

static TIME_OF_DAY: LazyLock<Regex> =
    LazyLock::new(|| Regex::new(r"(?-u)\d:\d\d:\d\d|\d{10}").expect("the expression is valid"));

/// A file of a node, with the length that it had when it was found.
#[derive(Debug)]
pub struct FoundFile {
    pub(super) path: PathBuf,
    /// The file itself, or an archive that has it at `offset`.
    pub(super) holder: Arc<File>,
    pub(super) offset: u64,
    pub(super) length: u64,
    pub(super) modified: SystemTime,
    pub(super) inode: Option<u64>,
    /// Whether it is a symbolic link, which has no lines of its own.
    pub(super) is_link: bool,
}

/// The read position in a file.
#[derive(Debug, Default)]
pub(super) struct Cursor {
    pub(super) path: PathBuf,
    pub(super) position: u64,
    /// Whether the running node writes to it, so that lines may be lost with it.
    pub(super) is_active: bool,
    /// A last line without a line break, and whether the log shows it already.
    pub(super) unfinished: Vec<u8>,
    pub(super) is_unfinished_shown: bool,
    pub(super) inode: Option<u64>,
    samples: [Vec<u8>; 2],
    modified: Option<SystemTime>,
}

impl FoundFile {
    /// An open `file` of this machine, which the node knows as `path`.
    pub fn new(path: PathBuf, file: File) -> io::Result<Self> {
        let metadata = file.metadata()?;
        Ok(Self {
            path,
            holder: Arc::new(file),
            offset: 0,
            length: metadata.len(),
            modified: metadata.modified()?,
            inode: Some(metadata.ino()),
            is_link: false,
        })
    }

    /// A symbolic link of this machine.
    pub fn link(path: PathBuf) -> io::Result<Self> {
        Ok(Self {
            is_link: true,
            ..Self::new(path, File::open("/dev/null")?)?
        })
    }

    pub(super) fn is_text(&self) -> bool {
        self.read(0, SAMPLE_BYTES)
            .is_ok_and(|head| !head.contains(&0))
    }

    /// Whether a rotation is copying `original` to it, so that it has no line of its own.
    pub(super) fn is_copy_of(&self, original: &Self) -> bool {
        let differs =
            || Some(original.samples(self.length).ok()? != self.samples(self.length).ok()?);
        // If the original has just been truncated, the next look decides.
        (1..=original.length).contains(&self.length)
            && is_rotated_name(&self.path, &original.path)
            && differs() != Some(true)
    }

    /// Whether it begins with the magic number of gzip, Zstandard or xz.
    pub(super) fn is_compressed(&self) -> bool {
        const MAGIC: [&[u8]; 3] = [b"\x1f\x8b", b"\x28\xb5\x2f\xfd", b"\xfd7zXZ"];
        let head = self.read(0, SAMPLE_BYTES).unwrap_or_default();
        MAGIC.iter().any(|magic| head.starts_with(magic))
    }

    /// The bytes from `begin`, and at most to `end`.
    pub(super) fn read(&self, begin: u64, end: u64) -> io::Result<Vec<u8>> {
        let count = end.min(self.length).saturating_sub(begin);
        let mut bytes = vec![0; usize::try_from(count).map_err(io::Error::other)?];
        self.holder.read_exact_at(&mut bytes, self.offset + begin)?;
        Ok(bytes)
    }

    fn samples(&self, position: u64) -> io::Result<[Vec<u8>; 2]> {
        Ok([
            self.read(0, position.min(SAMPLE_BYTES))?,
            self.read(position.saturating_sub(SAMPLE_BYTES), position)?,
        ])
    }
}

impl Cursor {
    pub(super) fn at_start_of(file: &FoundFile) -> Self {
        Self {
            path: file.path.clone(),
            inode: file.inode,
            ..Self::default()
        }
    }

    /// Whether `file` is a rotated copy that ends before the position.
    pub(super) fn has_passed(&self, file: &FoundFile) -> bool {
        file.length < self.position
            && is_rotated_name(&file.path, &self.path)
            && file
                .read(0, SAMPLE_BYTES)
                .is_ok_and(|head| self.samples[0].starts_with(&head))
    }

    /// Whether `file` begins with what has been read.
    pub(super) fn continues_in(&self, file: &FoundFile) -> bool {
        // A new start may overwrite its log with the same lines, unless they have times. Then it was only touched.
        let is_rewritten = !self.is_active
            && file.path == self.path
            && file.length == self.position
            && Some(file.modified) != self.modified
            && !TIME_OF_DAY.is_match(&self.samples[1]);
        !is_rewritten
            && file
                .samples(self.position)
                .is_ok_and(|it| it == self.samples)
    }

    pub(super) fn move_to(&mut self, file: &FoundFile, position: u64) -> io::Result<()> {
        self.samples = file.samples(position)?;
        self.position = position;
        self.modified = Some(file.modified);
        Ok(())
    }
}
