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

/// This many bytes at the beginning of a file, and before the position, identify it.
const SAMPLE_BYTES: u64 = 256;

static TIME_OF_DAY: LazyLock<Regex> =
    LazyLock::new(|| Regex::new(r"(?-u)\d:\d\d:\d\d|\d{10}").expect("the expression is valid"));
/// Unlike a number of seconds, this is no part of a key or an id.
static CLOCK_IN_FIRST_LINE: LazyLock<Regex> =
    LazyLock::new(|| Regex::new(r"(?-u)\A.*\d:\d\d:\d\d.*\n").expect("the expression is valid"));
/// The longest first line that is searched for it.
const FIRST_LINE_BYTES_MAX: u64 = 4096;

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
    /// Whether its lines go to the log of the node. A rotated file keeps that.
    pub(super) is_named: bool,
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
        const UTF_16: [&[u8]; 2] = [b"\xff\xfe", b"\xfe\xff"];
        let head = self.read(0, SAMPLE_BYTES).unwrap_or_default();
        !head.contains(&0) || UTF_16.iter().any(|mark| head.starts_with(mark))
    }

    /// Whether its first line has a time of day, as the lines of a log do.
    pub(super) fn is_dated(&self) -> bool {
        self.read(0, FIRST_LINE_BYTES_MAX)
            .is_ok_and(|head| CLOCK_IN_FIRST_LINE.is_match(&head))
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
