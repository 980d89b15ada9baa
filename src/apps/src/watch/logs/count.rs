//! Counts the lines of a log that match a pattern.

use std::{
    fs::File,
    io::{self, BufRead as _, BufReader, Read as _},
    path::Path,
};

use regex::bytes::Regex;
use trellis_bootstrap::backend::node_log::{self, Marker};

/// A longer line is searched only up to this length.
const LINE_BYTES_MAX: u64 = 1 << 20;

/// The number of lines that `log` has now and that match `pattern` without their colour codes. Blocks.
///
/// # Errors
/// The log cannot be read, or a part of it was removed.
pub fn count_lines(log: &Path, pattern: &Regex) -> io::Result<u64> {
    let file = File::open(log)?;
    // Limited, because a node may write faster than this reads.
    let length = file.metadata()?.len();
    let (mut lines, mut line, mut count) = (BufReader::new(file.take(length)), Vec::new(), 0);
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
            None => {
                let shown = node_log::without_escapes(&line);
                count += u64::from(pattern.is_match(shown.trim_ascii_end()));
            }
        }
        line.clear();
    }
    Ok(count)
}
