//! The log file of a node, and its last lines.

mod copied;
pub(crate) mod telling;
mod text;

use std::{
    fmt,
    fs::{self, File, OpenOptions, Permissions},
    io::{self, Read as _, Seek as _, SeekFrom, Write as _},
    os::unix::fs::PermissionsExt as _,
    path::Path,
};

use tempfile::NamedTempFile;

use self::telling::LAST_LINES;

pub use copied::CopiedLog;
pub use telling::{SEARCHED_MAX, report};
pub use text::{LogPart, Marker, parts, without_escapes};
pub(crate) use text::{complete_lines, line_at};

/// The maximum length of a shown line.
const LINE_CHARS_MAX: usize = 500;

/// The maximum number of bytes at the end of a log that are searched for lines.
const TAIL_BYTES_MAX: u64 = 4 << 20;

const TAIL_BYTES_MIN: u64 = 64 << 10;

/// The end of a node's log.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct LogTail {
    /// The file or command with the complete log.
    pub source: String,
    /// The last lines, oldest first. After a failure, those that tell its cause may precede them.
    pub lines: Vec<String>,
}

impl fmt::Display for LogTail {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut last = &self.lines[..];
        if let Some(count) = last.iter().position(|it| it == LAST_LINES) {
            last[..count]
                .iter()
                .try_for_each(|it| writeln!(f, "  | {}", readable::text(it)))?;
            last = &last[count + 1..];
        }
        match last.len() {
            0 if self.lines.is_empty() => write!(f, "  (it logged nothing; {})", self.source)?,
            0 => write!(f, "  (its own log files are kept beside {})", self.source)?,
            count => write!(f, "  last {count} log lines ({}):", self.source)?,
        }
        for line in last {
            write!(f, "\n  | {}", readable::text(line))?;
        }
        Ok(())
    }
}

/// Opens the log for a start of the node.
///
/// Both streams append to one file, so that their lines are in the order of writing.
///
/// # Errors
/// A missing folder, or a full disk.
pub fn open(path: &Path, start: u32) -> io::Result<File> {
    let file = OpenOptions::new().append(true).create(true).open(path)?;
    if start > 1 {
        mark(path, Marker::Start(start))?;
    }
    Ok(file)
}

/// Appends `marker` as a line of its own, even if the output of the node ends within a line.
///
/// # Errors
/// A missing log, or a full disk.
pub fn mark(path: &Path, marker: Marker) -> io::Result<()> {
    let mut file = OpenOptions::new().read(true).append(true).open(path)?;
    let size = file.metadata()?.len();
    let is_in_line = read_end(&mut file, size, 1)?
        .first()
        .is_some_and(|last| *last != b'\n');
    let line_break = if is_in_line { "\n" } else { "" };
    // One write, so that no reader sees a part of the marker.
    file.write_all(format!("{line_break}{marker}\n").as_bytes())
}

/// Removes the log of a failed start. A missing log is not an error.
///
/// # Errors
/// A folder that cannot be written.
pub fn remove(path: &Path) -> io::Result<()> {
    unless_missing(fs::remove_file(path)).map(drop)
}

/// `None` in place of the error for a missing file.
pub(crate) fn unless_missing<T>(result: io::Result<T>) -> io::Result<Option<T>> {
    match result {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        other => other.map(Some),
    }
}

/// Cuts the middle out of a file and inserts a line with the number of removed bytes. The file is replaced atomically.
///
/// # Errors
/// A folder that cannot be written, or a full disk.
pub fn cut_middle(path: &Path, (first, last): (u64, u64)) -> io::Result<()> {
    let Some(mut file) = unless_missing(File::open(path))? else {
        return Ok(());
    };
    let length = file.metadata()?.len();
    let Some(left_out) = length.checked_sub(first + last).filter(|bytes| *bytes > 0) else {
        return Ok(());
    };
    let mut short = replacement_of(path)?;
    io::copy(&mut (&mut file).take(first), &mut short)?;
    writeln!(short, "\n{}", Marker::LeftOut(left_out))?;
    file.seek(SeekFrom::Start(length - last))?;
    io::copy(&mut file, &mut short)?;
    short.persist(path)?;
    Ok(())
}

/// A temporary file beside `path`, with the permissions of an ordinary file.
pub(crate) fn replacement_of(path: &Path) -> io::Result<NamedTempFile> {
    tempfile::Builder::new()
        .permissions(Permissions::from_mode(0o666))
        .tempfile_in(path.with_file_name(""))
}

/// The last `lines` lines of the log at `path`, without reading all of it. A missing log is empty.
///
/// # Errors
/// A log that cannot be read.
pub fn tail(path: &Path, lines: usize) -> io::Result<LogTail> {
    Ok(LogTail {
        source: path.display().to_string(),
        lines: match unless_missing(File::open(path))? {
            Some(mut file) => last_lines(&mut file, lines)?,
            None => Vec::new(),
        },
    })
}

/// The [`report`] of the log at `path`, and of the own log `files` of its node.
///
/// # Errors
/// A log that cannot be read.
pub fn explain(path: &Path, files: &[(String, Vec<u8>)]) -> io::Result<LogTail> {
    Ok(explained(tail(path, SEARCHED_MAX)?, files))
}

/// `tail` with the lines of a [`report`] in place of its own.
pub fn explained(tail: LogTail, files: &[(String, Vec<u8>)]) -> LogTail {
    LogTail {
        lines: report((tail.lines.join("\n") + "\n").as_bytes(), files),
        ..tail
    }
}

fn last_lines(file: &mut File, lines: usize) -> io::Result<Vec<String>> {
    let size = file.metadata()?.len();
    let mut window = TAIL_BYTES_MIN;
    loop {
        let is_whole = window >= size;
        let end = read_end(file, size, window)?;
        let text = end.trim_suffix(b"\n");
        let mut found: Vec<&[u8]> = match text {
            [] => Vec::new(),
            text => text
                .rsplitn(lines.saturating_add(1), |byte| *byte == b'\n')
                .collect(),
        };
        let is_enough = is_whole || found.len() > lines || window >= TAIL_BYTES_MAX;
        if is_enough {
            // The last piece contains earlier lines, or an incomplete line.
            found.truncate(lines);
            return Ok(found.into_iter().rev().map(shown).collect());
        }
        window *= 2;
    }
}

pub(crate) fn read_end(file: &mut File, size: u64, window: u64) -> io::Result<Vec<u8>> {
    file.seek(SeekFrom::Start(size.saturating_sub(window)))?;
    let mut end = Vec::new();
    // Limited, because the node may continue to write.
    file.take(window).read_to_end(&mut end)?;
    Ok(end)
}

/// A line of a log as messages quote it: without colour codes, and shortened.
pub fn shown(line: &[u8]) -> String {
    let line = without_escapes(line);
    // A character has at most four bytes; the rest of a long line is not needed.
    let head = &line[..line.len().min(LINE_CHARS_MAX * 4 + 4)];
    let text = String::from_utf8_lossy(head);
    let text = text.trim_end_matches('\r');
    match text.char_indices().nth(LINE_CHARS_MAX) {
        Some((end, _)) => format!("{} ..", &text[..end]),
        None => text.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[track_caller]
    fn check(content: &[u8], lines: usize, expected: &[&str]) {
        let home = tempfile::tempdir().unwrap();
        let path = home.path().join("node.log");
        std::fs::write(&path, content).unwrap();
        assert_eq!(tail(&path, lines).unwrap().lines, expected);
    }

    #[test]
    fn the_tail_has_the_last_lines_in_order() {
        check(b"", 3, &[]);
        check(b"a\n", 3, &["a"]);
        check(b"a\nb\nc\nd", 3, &["b", "c", "d"]);
        check(b"a\nb\n\n", 2, &["b", ""]);
        check(b"a\nb\n", 0, &[]);
        check(b"a\r\n\xff\n", 2, &["a", "\u{fffd}"]);
    }

    #[test]
    fn the_middle_of_a_long_log_is_removed() {
        let home = tempfile::tempdir().unwrap();
        let path = home.path().join("node.log");
        fs::write(&path, "begin....middle....end").unwrap();
        let permissions = path.metadata().unwrap().permissions();
        cut_middle(&path, (5, 3)).unwrap();
        assert_eq!(path.metadata().unwrap().permissions(), permissions);
        let short = "begin\n--- 14 bytes left out ---\nend";
        assert_eq!(fs::read_to_string(&path).unwrap(), short);
        cut_middle(&path, (100, 100)).unwrap();
        assert_eq!(fs::read_to_string(&path).unwrap(), short);
        assert_eq!(fs::read_dir(home.path()).unwrap().count(), 1);
    }

    #[test]
    fn long_lines_are_shortened() {
        let expected = format!("{} ..", "x".repeat(LINE_CHARS_MAX));
        check("x".repeat(1 << 20).as_bytes(), 2, &[&expected]);
    }

    #[test]
    fn a_huge_log_is_not_read_completely() {
        let home = tempfile::tempdir().unwrap();
        let path = home.path().join("node.log");
        let mut file = File::create(&path).unwrap();
        // A sparse file: it needs no space, but reading it would take seconds.
        file.set_len(64 << 30).unwrap();
        file.seek(SeekFrom::End(0)).unwrap();
        file.write_all(b"\nlast\n").unwrap();
        let begun = std::time::Instant::now();
        let lines = tail(&path, 1).unwrap().lines;
        assert_eq!(lines, ["last"]);
        assert_eq!(tail(&path, 20).unwrap().lines.len(), 2);
        assert!(begun.elapsed().as_secs() < 5);
    }

    #[test]
    fn a_marker_does_not_continue_an_unfinished_line() {
        let home = tempfile::tempdir().unwrap();
        let path = home.path().join("node.log");
        write!(open(&path, 1).unwrap(), "cut of").unwrap();
        open(&path, 2).unwrap();
        assert_eq!(tail(&path, 3).unwrap().lines, ["cut of", "--- start 2 ---"]);
    }

    #[test]
    fn a_missing_log_is_empty_and_later_starts_are_marked() {
        let home = tempfile::tempdir().unwrap();
        let path = home.path().join("node.log");
        assert_eq!(tail(&path, 3).unwrap().lines, [""; 0]);
        for start in 1..=2 {
            writeln!(open(&path, start).unwrap(), "up").unwrap();
        }
        assert_eq!(
            tail(&path, 3).unwrap().lines,
            ["up", "--- start 2 ---", "up"]
        );
    }
}
