//! Decides what is new in the log files of a node, also after a rotation or a restart, and copies it.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs::File,
    io, mem,
    path::{Path, PathBuf},
    sync::Arc,
};

use super::{FoundFile, LOST_FILE, Selection, UNFINISHED, cursor::Cursor, kept, unnamed_logs};
use crate::backend::node_log;

/// The number of bytes per read. A longer line is split.
const CHUNK_BYTES: u64 = 1 << 20;
/// The most files that are searched for the cause of a failure.
const TELLING_FILES_MAX: usize = 8;
/// How a user settles a search that has failed.
const SEARCH_ADVICE: &str =
    r#"if the node writes no log files, add logs = ["!/**"] to the application file"#;

/// The occasion on which the files were found.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Look {
    BeforeStart,
    /// Only the named files were searched.
    Named,
    All,
    /// The look before has missed a file, which may have been in the middle of a rotation.
    Again,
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
    /// The reason that is stored beside the log.
    unread: Option<String>,
}

impl Copier {
    pub(super) fn new(log: PathBuf, selection: Selection) -> Self {
        Self {
            log,
            selection: Arc::new(selection),
            ..Self::default()
        }
    }

    /// Copies what is new in the files, or returns the look that it needs first. Blocks.
    pub(super) fn update(&mut self, found: io::Result<Vec<FoundFile>>, look: Look) -> Option<Look> {
        if matches!(look, Look::BeforeStart | Look::Last) {
            self.is_open = false;
        }
        let result = match found {
            Err(error) => Err(error),
            Ok(files) if look == Look::BeforeStart => self.skip(&files),
            Ok(files) => {
                let places = self.places(&files);
                let mut cursors = self.cursors.iter().zip(&places);
                let is_missed = cursors.any(|(cursor, place)| {
                    self.selection.names(&cursor.path)
                        && place.is_none_or(|index| files[index].inode != cursor.inode)
                });
                if is_missed && matches!(look, Look::Named | Look::All) {
                    return Some(Look::Again);
                }
                self.copy_all(&files, &places, look)
            }
        };
        self.note(result, look);
        None
    }

    pub(super) fn has_files(&self) -> bool {
        self.selection.has_names() || !self.cursors.is_empty()
    }

    /// Records that the last lines of the files outside the data folder are unknown. Blocks.
    pub(super) fn mark_lost_files(&mut self, has_crashed: bool) -> io::Result<()> {
        let selection = &self.selection;
        if has_crashed && !selection.has_names() && !selection.ignores_all() {
            self.gap = Some(format!(
                "its pod has ended, and the files outside its data folder vanished unseen; name its log files in `logs`, or {SEARCH_ADVICE}"
            ));
        }
        let lost = self
            .cursors
            .extract_if(.., |it| !selection.is_in_data(&it.path));
        for cursor in lost.filter(|it| !it.is_named) {
            let marker = format!("\n{LOST_FILE}\n");
            kept::append_copy(
                &self.log,
                selection.relative(&cursor.path),
                marker.as_bytes(),
            )?;
        }
        if selection.has_names_outside_data() {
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
            let mut cursor = self.new_cursor(file);
            cursor.move_to(file, file.length)?;
            self.cursors.push(cursor);
        }
        Ok(())
    }

    fn new_cursor(&self, file: &FoundFile) -> Cursor {
        let mut cursor = Cursor::default();
        cursor.path.clone_from(&file.path);
        cursor.inode = file.inode;
        cursor.is_named = self.selection.names(&file.path);
        cursor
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
                    // The lines of an unnamed file are not in the log yet.
                    let may_be = is_akin && (cursor.is_named || !self.selection.names(&file.path));
                    may_be && !places.contains(&Some(*index)) && cursor.continues_in(file)
                };
                let place = places[number].or_else(|| (0..files.len()).find(fits));
                places[number] = place;
            }
        }
        places
    }

    /// An error in one file does not keep the others from being copied.
    fn copy_all(
        &mut self,
        files: &[FoundFile],
        places: &[Option<usize>],
        look: Look,
    ) -> io::Result<()> {
        let mut result = Ok(());
        let mut continued = BTreeMap::new();
        for (cursor, place) in mem::take(&mut self.cursors).into_iter().zip(places) {
            match place {
                Some(index) => {
                    continued.insert(*index, cursor);
                }
                // The node may have logged more between the last read and the removal.
                None if cursor.is_active && self.selection.names(&cursor.path) => {
                    result = result.and(node_log::mark(&self.log, LOST_FILE));
                }
                // It may be among the files that were not searched.
                None if look == Look::Named && !self.selection.names(&cursor.path) => {
                    self.cursors.push(cursor);
                }
                None => {}
            }
        }
        for (index, file) in files.iter().enumerate() {
            let mut cursor = continued
                .remove(&index)
                .unwrap_or_else(|| self.new_cursor(file));
            result = result.and(self.copy(&mut cursor, file, look));
            if cursor.is_named {
                self.seen.insert(file.path.clone());
            }
            cursor.inode = file.inode;
            if cursor.path != file.path {
                cursor.path.clone_from(&file.path);
                cursor.is_active = false;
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
            if cursor.is_named {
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
        let error = result.err().map(|error| {
            if self.selection.has_names() {
                format!("cannot read its log files: {error}")
            } else {
                format!("cannot search for its log files: {error}; {SEARCH_ADVICE}")
            }
        });
        // The next start skips what the files have by then.
        if look == Look::Last && self.gap.is_none() {
            self.gap.clone_from(&error);
        }
        let missing = self.selection.unmatched(self.seen.iter()).map(|path| {
            format!("its log file {} does not exist, or is not a regular file; check `logs` in the application file", path.display())
        });
        let reason = self.gap.clone().or(error).or(missing);
        if reason != self.unread && kept::set_unread_reason(&self.log, reason.as_deref()).is_ok() {
            self.unread = reason;
        }
    }
}

/// Appends the lines that `text` completes to `log`.
fn append_finished(log: &Path, cursor: &mut Cursor, text: &[u8]) -> io::Result<()> {
    let end = text.iter().rposition(|byte| *byte == b'\n');
    let (lines, rest) = text.split_at(end.map_or(0, |end| end + 1));
    if !lines.is_empty() {
        kept::append_lines(log, &[&cursor.unfinished[..], lines].concat())?;
        cursor.unfinished.clear();
    }
    cursor.unfinished.extend_from_slice(rest);
    cursor.is_unfinished_shown = false;
    Ok(())
}
