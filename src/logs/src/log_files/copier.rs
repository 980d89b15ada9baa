//! Decides what is new in the log files of a node, also after a rotation or a restart, and copies it.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs::File,
    io, mem,
    path::{Path, PathBuf},
    sync::Arc,
};

use super::{
    FoundFile, LOST_FILE, Search, Selection, UNFINISHED, cursor::Cursor, kept, unnamed_logs,
};
use crate::node_log;

/// The number of bytes per read. A longer line is split.
const CHUNK_BYTES: u64 = 1 << 20;
/// The most files that are searched for the cause of a failure.
const TELLING_FILES_MAX: usize = 8;

/// The occasion on which the files were found.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Look {
    BeforeStart,
    /// One of the regular looks at the named files.
    Named,
    /// A step needs all lines so far.
    All,
    /// The node has ended.
    Last,
}

/// What a file has in common with one that was read before.
#[derive(Clone, Copy)]
enum Kinship {
    Inode,
    Name,
    Content,
}

#[derive(Debug, Default)]
pub(super) struct Copier {
    log: PathBuf,
    pub(super) selection: Arc<Selection>,
    /// Whether the files may have lines of the latest start that are not copied yet.
    pub(super) is_open: bool,
    pub(super) starts: u32,
    cursors: Vec<Cursor>,
    /// The named files that have existed at some time.
    seen: BTreeSet<PathBuf>,
    /// The length of the copy of each unnamed file before the latest start.
    earlier: BTreeMap<PathBuf, u64>,
    /// Why lines are missing that no later look can find.
    gap: Option<String>,
    /// What is stored beside the log.
    status: kept::Status,
}

impl Copier {
    pub(super) fn new(log: PathBuf, selection: Selection) -> Self {
        Self {
            log,
            selection: Arc::new(selection),
            ..Self::default()
        }
    }

    /// The searches for the named files that are not where they were, because they may have been rotated. Blocks.
    pub(super) fn searches_for_rotated(&self, files: &[FoundFile], look: Look) -> Vec<Search> {
        if look == Look::BeforeStart || !self.selection.has_names() {
            return Vec::new();
        }
        let cursors = self.cursors.iter().zip(self.places(files));
        let missed = cursors.filter(|(cursor, place)| {
            (look != Look::Named || self.selection.names(&cursor.path))
                && place.is_none_or(|index| files[index].inode != cursor.inode)
        });
        let mut searches: Vec<Search> = Vec::new();
        for (cursor, _) in missed {
            if !searches.iter().any(|it| it.matches(&cursor.path)) {
                searches.push(self.selection.search_for_rotated(&cursor.path));
            }
        }
        searches
    }

    /// Copies what is new in the files. Blocks.
    pub(super) fn update(&mut self, found: io::Result<Vec<FoundFile>>, look: Look) {
        if matches!(look, Look::BeforeStart | Look::Last) {
            self.is_open = false;
        }
        let result = found.and_then(|files| match look {
            Look::BeforeStart => self.skip(&files),
            _ => self.copy_all(&files, look),
        });
        self.note(result, look);
    }

    /// Records that the last lines of the files outside the data folder are unknown. Blocks.
    pub(super) fn mark_lost_files(&mut self) -> io::Result<()> {
        self.cursors
            .retain(|it| self.selection.is_in_data(&it.path));
        if self.selection.has_names_outside_data() {
            node_log::mark(&self.log, LOST_FILE)?;
        }
        Ok(())
    }

    pub(super) fn latest_unnamed(&self) -> Vec<(String, Vec<u8>)> {
        let texts = unnamed_logs(&self.log)
            .into_iter()
            .filter_map(|(name, copy)| {
                let earlier = self.earlier.get(&copy).copied().unwrap_or_default();
                let file = FoundFile::new(copy.clone(), File::open(copy).ok()?).ok()?;
                let begin = earlier.max(file.length.saturating_sub(CHUNK_BYTES));
                let text = file.read(begin, file.length).ok()?;
                (!text.is_empty()).then_some((name, text))
            });
        texts.take(TELLING_FILES_MAX).collect()
    }

    fn skip(&mut self, files: &[FoundFile]) -> io::Result<()> {
        if !self.log.exists() {
            // A start that is repeated on other ports begins a new log.
            kept::remove_copies(&self.log)?;
            self.gap = None;
        }
        self.earlier.clear();
        for (_, copy) in unnamed_logs(&self.log) {
            let length = copy.metadata()?.len();
            self.earlier.insert(copy, length);
        }
        self.cursors.clear();
        for file in files.iter().filter(|it| it.length > 0) {
            let mut cursor = Cursor::at_start_of(file);
            cursor.move_to(file, file.length)?;
            self.cursors.push(cursor);
        }
        Ok(())
    }

    /// For each cursor, the index of the file in which it continues: that of its inode, or else of its name, or else any.
    fn places(&self, files: &[FoundFile]) -> Vec<Option<usize>> {
        let mut places = vec![None; self.cursors.len()];
        for kinship in [Kinship::Inode, Kinship::Name, Kinship::Content] {
            for (number, cursor) in self.cursors.iter().enumerate() {
                let fits = |index: &usize| {
                    let file = &files[*index];
                    let is_akin = match kinship {
                        Kinship::Inode => file.inode.is_some() && file.inode == cursor.inode,
                        Kinship::Name => file.path == cursor.path,
                        Kinship::Content => true,
                    };
                    is_akin && !places.contains(&Some(*index)) && cursor.continues_in(file)
                };
                let place = places[number].or_else(|| (0..files.len()).find(fits));
                places[number] = place;
            }
        }
        places
    }

    /// An error in one file does not keep the others from being copied.
    fn copy_all(&mut self, files: &[FoundFile], look: Look) -> io::Result<()> {
        let mut result = Ok(());
        let places = self.places(files);
        let mut continued = BTreeMap::new();
        let mut lost = Vec::new();
        for (cursor, place) in mem::take(&mut self.cursors).into_iter().zip(places) {
            match place {
                Some(index) => {
                    continued.insert(index, cursor);
                }
                // The node may have logged more between the last read and the removal.
                None if cursor.is_active && self.selection.names(&cursor.path) => {
                    result = result.and(node_log::mark(&self.log, LOST_FILE));
                    lost.push(cursor);
                }
                // It may be among the files that were not searched.
                None if look == Look::Named && !self.selection.names(&cursor.path) => {
                    self.cursors.push(cursor);
                }
                None => {}
            }
        }
        for (index, file) in files.iter().enumerate() {
            let is_named = self.selection.names(&file.path);
            if is_named {
                self.seen.insert(file.path.clone());
            }
            // The search for a rotated file also finds others.
            let is_other =
                self.selection.has_names() && !is_named && !self.selection.is_numbered(&file.path);
            let is_original =
                |other: &FoundFile| file.is_copy_of(other) && self.selection.names(&other.path);
            let mut cursor = match continued.remove(&index) {
                Some(cursor) => cursor,
                None if is_other => continue,
                // The cursor of the original moves here once that is truncated.
                None if files.iter().any(is_original) => continue,
                None => Cursor::at_start_of(file),
            };
            if cursor.position == 0 && lost.iter().any(|it| it.has_passed(file)) {
                result = result.and(cursor.move_to(file, file.length));
            }
            result = result.and(self.copy(&mut cursor, file, look));
            cursor.inode = file.inode;
            if cursor.path != file.path {
                cursor.path.clone_from(&file.path);
                cursor.is_active = false;
                // A copy has a later time, but was not rewritten.
                result = result.and(cursor.move_to(file, cursor.position));
            }
            // An empty file cannot be recognised.
            if cursor.position > 0 {
                self.cursors.push(cursor);
            }
        }
        result
    }

    fn copy(&self, cursor: &mut Cursor, file: &FoundFile, look: Look) -> io::Result<()> {
        let name = self.selection.relative(&file.path).display();
        if file.is_link {
            let problem = format!("{name} is a symbolic link; name the file that it leads to");
            return Err(io::Error::other(problem));
        }
        if cursor.position == 0 && file.is_compressed() {
            let problem = format!(
                r#"{name} is compressed; let the node write it as plain text, or ignore it with logs = ["!{name}"]"#
            );
            return Err(io::Error::other(problem));
        }
        while cursor.position < file.length {
            let end = file.length.min(cursor.position + CHUNK_BYTES);
            let mut text = file.read(cursor.position, end)?;
            // A file that is truncated under its writer gets a hole.
            text.retain(|byte| *byte != 0);
            if self.selection.has_names() {
                append_finished(&self.log, cursor, &text)?;
            } else {
                kept::append_copy(&self.log, self.selection.relative(&file.path), &text)?;
            }
            cursor.is_active = true;
            cursor.move_to(file, end)?;
        }
        if cursor.unfinished.is_empty() {
            return Ok(());
        }
        if look == Look::Last || cursor.unfinished.len() as u64 >= CHUNK_BYTES {
            append_finished(&self.log, cursor, b"\n")?;
        } else if look != Look::Named && !cursor.is_unfinished_shown {
            let line = [&cursor.unfinished[..], UNFINISHED.as_bytes(), b"\n"].concat();
            kept::append_lines(&self.log, &line)?;
            cursor.is_unfinished_shown = true;
        }
        Ok(())
    }

    /// Tells the readers of the log what could not be read.
    fn note(&mut self, result: io::Result<()>, look: Look) {
        let error = result.err().filter(|_| self.selection.has_names());
        let error = error.map(|error| format!("cannot read its log files: {error}"));
        // The next start skips what the files have by then.
        if look == Look::Last && self.gap.is_none() {
            self.gap.clone_from(&error);
        }
        let status = kept::Status {
            error: self.gap.clone().or(error),
            matched: self.selection.matched_by(&self.seen),
        };
        if status != self.status && status.save(&self.log).is_ok() {
            self.status = status;
        }
    }
}

/// Appends the lines that `text` completes to `log`.
fn append_finished(log: &Path, cursor: &mut Cursor, text: &[u8]) -> io::Result<()> {
    let (lines, rest) = text.split_at(node_log::complete_lines(text));
    if !lines.is_empty() {
        kept::append_lines(log, &[&cursor.unfinished[..], lines].concat())?;
        cursor.unfinished.clear();
    }
    cursor.unfinished.extend_from_slice(rest);
    cursor.is_unfinished_shown = false;
    Ok(())
}
