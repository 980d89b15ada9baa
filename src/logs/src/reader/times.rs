//! The times of the lines of a log, in any format: a line has the time of the last write before the harness read it.

use std::{
    fs::File,
    io,
    ops::Range,
    os::unix::fs::FileExt as _,
    time::{Duration, Instant, SystemTime},
};

use crate::node_log::{complete_lines, without_escapes};

/// The excerpt of a log has this many bytes of its beginning and of its end.
const EXCERPT_BYTES: (u64, u64) = (128 << 10, 384 << 10);
/// The maximum number of reads whose time is kept; more than an hour of a log that always grows.
const READS_MAX: usize = 20_000;

/// A part of the excerpt of a log, with the time at which the node wrote it.
#[derive(Debug)]
pub enum ExcerptPart {
    /// Lines without their colour codes.
    Lines(Instant, String),
    /// This many bytes are left out.
    Gap(Instant, u64),
}

/// How a log grew.
#[derive(Debug, Default)]
pub(super) struct LogTimes {
    /// Its length after each read, and when it had reached that length.
    reads: Vec<(u64, Instant)>,
    /// When the previous read began, even if it found nothing.
    pub(super) previous_read: Option<Instant>,
}

impl LogTimes {
    /// Notes that the log has `length` bytes, and was last `modified` then.
    pub(super) fn note(&mut self, length: u64, modified: SystemTime) {
        // Limited, because the clock of a file system may be wrong.
        let age_max = self.previous_read.map_or(Duration::MAX, |at| at.elapsed());
        let age = modified.elapsed().unwrap_or(Duration::ZERO).min(age_max);
        let now = Instant::now();
        let at = now.checked_sub(age).unwrap_or(now);
        let at = self.reads.last().map_or(at, |(_, last)| at.max(*last));
        if self.reads.len() == READS_MAX {
            // The lines of every other read get the time of the next one.
            self.reads = self.reads.iter().copied().skip(1).step_by(2).collect();
        }
        self.reads.push((length, at));
    }

    /// The first and the last lines of `file`.
    pub(super) fn excerpt(&self, file: &File) -> io::Result<Vec<ExcerptPart>> {
        let mut excerpt = Vec::new();
        let length = self.reads.last().map_or(0, |(length, _)| *length);
        let (first, last) = EXCERPT_BYTES;
        let mut rest = 0;
        if length > first + last {
            // Only complete lines: the part of a secret could not be masked.
            let mut head = read(file, 0..first)?;
            head.truncate(complete_lines(&head));
            self.add(&mut excerpt, 0, &head);
            let tail = read(file, length - last..length)?;
            let line_end = tail.iter().position(|byte| *byte == b'\n');
            rest = line_end.map_or(length, |end| length - last + end as u64 + 1);
            let gap = head.len() as u64;
            excerpt.push(ExcerptPart::Gap(self.read_of(gap).1, rest - gap));
        }
        self.add(&mut excerpt, rest, &read(file, rest..length)?);
        Ok(excerpt)
    }

    /// Adds `lines`, which begin at `position`, in one part for each read.
    fn add(&self, excerpt: &mut Vec<ExcerptPart>, mut position: u64, mut lines: &[u8]) {
        while !lines.is_empty() {
            // A line belongs to the read that completed it.
            let first = lines.iter().position(|byte| *byte == b'\n');
            let first = first.map_or(lines.len(), |end| end + 1);
            let (length, at) = self.read_of(position + first as u64 - 1);
            let read = usize::try_from(length - position).unwrap_or(usize::MAX);
            let end = complete_lines(&lines[..read.min(lines.len())]).max(first);
            let text = without_escapes(&lines[..end]);
            let text = String::from_utf8_lossy(&text).into_owned();
            excerpt.push(ExcerptPart::Lines(at, text));
            (position, lines) = (position + end as u64, &lines[end..]);
        }
    }

    /// The read that returned the byte at `position`.
    fn read_of(&self, position: u64) -> (u64, Instant) {
        self.reads[self
            .reads
            .partition_point(|(length, _)| *length <= position)]
    }
}

fn read(file: &File, range: Range<u64>) -> io::Result<Vec<u8>> {
    let length = usize::try_from(range.end - range.start).map_err(io::Error::other)?;
    let mut bytes = vec![0; length];
    file.read_exact_at(&mut bytes, range.start)?;
    Ok(bytes)
}
