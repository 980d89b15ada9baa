//! Searches one log for a text, in chunks, so that its memory does not grow with the log.

use std::{
    fs::File,
    io::{self, Read as _, Seek as _, SeekFrom, Take},
    path::Path,
};

use regex::bytes::{Regex, RegexBuilder};

use crate::node_log::{self, Marker};

/// The number of bytes per read. A longer line is searched in parts.
const CHUNK_BYTES: usize = 256 << 10;
/// A long line is not split within an escape sequence of up to this length.
const ESCAPE_BYTES_MAX: usize = 4 << 10;
/// The number of bytes at the beginning of a log that show whether it is still the same.
const HEAD_BYTES: u64 = 256;
/// The most of a line that is quoted before a match.
const QUOTED_BEFORE_BYTES: usize = 300;

/// The starts of a node whose output counts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Scope {
    /// The whole log.
    AllStarts,
    /// The lines since the node was last started.
    LastStart,
}

/// Whether the text is in the log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Finding<'a> {
    /// The text is there.
    Logged,
    /// It is not there so far.
    Absent,
    /// With the reason.
    Unknown(&'a str),
}

/// The state of a search in one log.
#[derive(Debug)]
pub struct Scan {
    text: Regex,
    text_bytes: usize,
    scope: Scope,
    position: u64,
    head: Vec<u8>,
    /// Bytes before the position that are searched again: an unfinished line.
    unfinished: Vec<u8>,
    /// The end of the searched output, in which a match may begin.
    overlap: Vec<u8>,
    /// The first line with the text, as messages quote it.
    line: Option<String>,
    has_gap: bool,
    /// Why the last read did not reach the end.
    error: Option<String>,
    reads: u64,
}

impl Scan {
    /// A search for `text` from the offset `position`.
    pub fn new(text: &str, position: u64, scope: Scope) -> Self {
        let text = node_log::without_escapes(text.as_bytes());
        let literal = regex::escape(&String::from_utf8_lossy(&text));
        let literal = RegexBuilder::new(&literal).size_limit(usize::MAX).build();
        Self {
            text: literal.expect("an escaped text is a valid expression"),
            text_bytes: text.len(),
            scope,
            position,
            head: Vec::new(),
            unfinished: Vec::new(),
            overlap: Vec::new(),
            line: None,
            has_gap: false,
            error: None,
            reads: 0,
        }
    }

    /// What the scan has shown so far.
    pub fn finding(&self) -> Finding<'_> {
        match &self.error {
            _ if self.line.is_some() => Finding::Logged,
            Some(error) => Finding::Unknown(error),
            None if self.has_gap => Finding::Unknown("a part of its log was removed"),
            None => Finding::Absent,
        }
    }

    /// The line that it has found.
    pub fn line(&self) -> Option<&str> {
        self.line.as_deref()
    }

    /// How often the log was opened and read.
    pub fn reads(&self) -> u64 {
        self.reads
    }

    /// Searches the output that `log` has now, one chunk for each item. A later call continues where this one was dropped.
    pub fn read<'a>(&'a mut self, log: &Path) -> impl Iterator<Item = ()> + use<'a> {
        let mut new = None;
        if !self.is_decided() {
            self.error = Some("its log was not read to the end".to_owned());
            new = self.open(log).map_err(|error| self.fail(&error)).ok();
        }
        std::iter::from_fn(move || {
            let before = self.unfinished.len();
            let mut chunk = new.as_mut()?.take(CHUNK_BYTES as u64);
            let read = chunk.read_to_end(&mut self.unfinished);
            self.position += (self.unfinished.len() - before) as u64;
            let read = read.map_err(|error| self.fail(&error)).ok()?;
            self.search_finished_lines();
            if read == CHUNK_BYTES && !self.is_decided() {
                return Some(());
            }
            // A prompt, or the last output of a killed node, has no line break.
            self.search(&self.with_overlap(&self.unfinished));
            self.error = None;
            self.reads += 1;
            None
        })
    }

    fn is_decided(&self) -> bool {
        self.line.is_some() && self.scope == Scope::AllStarts
    }

    fn fail(&mut self, error: &io::Error) {
        self.error = Some(format!("cannot read its log: {error}"));
    }

    /// The new bytes. Limited, because a node may write faster than this reads.
    fn open(&mut self, log: &Path) -> io::Result<Take<File>> {
        let mut file = File::open(log)?;
        let length = file.metadata()?.len();
        let mut head = Vec::new();
        (&mut file).take(HEAD_BYTES).read_to_end(&mut head)?;
        if length < self.position || !head.starts_with(&self.head) {
            (self.position, self.has_gap) = (0, true);
            self.unfinished.clear();
            self.overlap.clear();
        }
        self.head = head;
        file.seek(SeekFrom::Start(self.position))?;
        Ok(file.take(length - self.position))
    }

    fn search_finished_lines(&mut self) {
        let rest = self.unfinished.split_off(finished(&self.unfinished));
        let lines = std::mem::replace(&mut self.unfinished, rest);
        for (output, marker) in node_log::parts(&lines) {
            let mut shown = self.with_overlap(output);
            self.search(&shown);
            self.overlap = shown.split_off(shown.len().saturating_sub(self.text_bytes));
            let Some(marker) = marker else { continue };
            self.overlap.clear();
            match (marker, self.scope) {
                (Marker::Start(_), Scope::AllStarts) => {}
                (Marker::Start(_), Scope::LastStart) => {
                    self.line = None;
                    self.has_gap = false;
                }
                _ => self.has_gap = true,
            }
        }
    }

    fn search(&mut self, output: &[u8]) {
        if self.line.is_none() {
            self.line = quoted_line(output, &self.text);
        }
    }

    fn with_overlap(&self, output: &[u8]) -> Vec<u8> {
        [&self.overlap[..], &node_log::without_escapes(output)].concat()
    }
}

/// Whether `log` has `text` in it since the last start of its node.
///
/// # Errors
/// The log cannot be read, or the text may be in a part that was removed.
pub fn has_since_start(log: &Path, text: &str) -> io::Result<bool> {
    let mut scan = Scan::new(text, 0, Scope::LastStart);
    scan.read(log).for_each(drop);
    match scan.finding() {
        Finding::Unknown(reason) => Err(io::Error::other(reason)),
        finding => Ok(finding == Finding::Logged),
    }
}

/// The first line of `output` that matches `pattern`. A long one is shortened around the match.
pub fn quoted_line(output: &[u8], pattern: &Regex) -> Option<String> {
    let is_break = |byte: &u8| *byte == b'\n';
    let found = pattern.find(output)?.start();
    let begin = node_log::complete_lines(&output[..found]);
    let line = String::from_utf8_lossy(output[begin..].split(is_break).next()?);
    // Before the cut, after which the rest of a secret would not be recognised.
    let line = readable::masked(&line);
    let found = pattern.find(line.as_bytes()).map_or(0, |it| it.start());
    let cut = line.floor_char_boundary(found.saturating_sub(QUOTED_BEFORE_BYTES));
    let shown = node_log::shown(&line.as_bytes()[cut..]);
    let dots = if cut > 0 { ".. " } else { "" };
    Some(format!("{dots}{}", readable::line(&shown)))
}

/// The length of the complete lines in `bytes`, or of the first part of a long line.
fn finished(bytes: &[u8]) -> usize {
    if let Some(end) = bytes.iter().rposition(|byte| *byte == b'\n') {
        return end + 1;
    }
    if bytes.len() < CHUNK_BYTES {
        return 0;
    }
    let end = bytes.len() - ESCAPE_BYTES_MAX;
    // An escape character before a backslash ends a sequence.
    let begins = |at: &usize| bytes[*at] == 0x1b && bytes.get(at + 1) != Some(&b'\\');
    (end..bytes.len()).find(begins).unwrap_or(bytes.len())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_line_is_searched_in_bounded_memory_across_chunks() {
        let home = tempfile::tempdir().unwrap();
        let log = home.path().join("node.log");
        let coloured = "no \x1b[31mquorum";
        for split in 0..=coloured.len() {
            std::fs::write(&log, ".".repeat(3 * CHUNK_BYTES - split) + coloured).unwrap();
            let mut scan = Scan::new("no quorum", 0, Scope::AllStarts);
            let mut chunks = 0;
            while scan.read(&log).next().is_some() {
                assert!(scan.unfinished.len() + scan.overlap.len() < CHUNK_BYTES);
                std::assert_matches!(scan.finding(), Finding::Unknown(_));
                chunks += 1;
            }
            assert_eq!(scan.finding(), Finding::Logged, "split at {split}");
            assert!(chunks >= 2);
        }
    }
}
