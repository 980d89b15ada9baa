//! Counts the lines of a log that match a pattern.

use std::{
    fs::File,
    io::{self, BufRead as _, BufReader, Read as _},
    path::Path,
};

use regex::bytes::Regex;
use trellis_logs::{
    UNFINISHED,
    node_log::{self, Marker},
    quoted_line,
};

/// A longer line is searched only up to this length.
const LINE_BYTES_MAX: u64 = 1 << 20;

/// The lines of a log that match a pattern.
#[derive(Debug, Default)]
pub struct MatchingLines {
    /// Their number.
    pub count: u64,
    /// The first one, as messages quote it.
    pub first: Option<String>,
    /// Those that were counted before they were finished, and must not count again.
    unfinished: Vec<Vec<u8>>,
}

impl MatchingLines {
    fn add(&mut self, line: &[u8], pattern: &Regex) {
        let line = line.trim_ascii_end();
        let unfinished = line.strip_suffix(UNFINISHED.as_bytes());
        let line = unfinished.unwrap_or(line).trim_ascii_end();
        if let Some(index) = self.unfinished.iter().position(|it| line.starts_with(it)) {
            self.unfinished.remove(index);
            self.count -= 1;
        }
        if pattern.is_match(line) {
            self.count += 1;
            self.unfinished.extend(unfinished.map(|_| line.to_vec()));
            if self.first.is_none() {
                self.first = quoted_line(line, pattern);
            }
        }
    }
}

/// The lines that `log` has now and that match `pattern` without their colour codes. Blocks.
///
/// # Errors
/// The log cannot be read, or a part of it was removed.
pub fn matching_lines(log: &Path, pattern: &Regex) -> io::Result<MatchingLines> {
    let file = File::open(log)?;
    // Limited, because a node may write faster than this reads.
    let length = file.metadata()?.len();
    let mut lines = BufReader::new(file.take(length));
    let mut line = Vec::new();
    let mut matching = MatchingLines::default();
    while (&mut lines)
        .take(LINE_BYTES_MAX)
        .read_until(b'\n', &mut line)?
        > 0
    {
        if !line.ends_with(b"\n") {
            lines.skip_until(b'\n')?;
        }
        match node_log::parts(&line).find_map(|(_, marker)| marker) {
            Some(Marker::Start(_)) => {}
            Some(_) => return Err(io::Error::other("a part of it was removed")),
            None => matching.add(&node_log::without_escapes(&line), pattern),
        }
        line.clear();
    }
    Ok(matching)
}
