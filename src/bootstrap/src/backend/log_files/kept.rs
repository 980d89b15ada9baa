//! What the folder of a run keeps of a node's log files: in its `node.log`, and beside that.

use std::{
    fs::{self, OpenOptions},
    io::{self, Write as _},
    path::{Component, Path, PathBuf},
};

use crate::backend::node_log::{self, Marker};

/// Ends a line of a log that the node had not finished. The whole line follows when it does.
pub const UNFINISHED: &str = " [unfinished line]";
/// Stands where a named file was removed or truncated, so that an unknown number of lines is missing.
pub const LOST_FILE: Marker = Marker::LeftOut(0);

const COPIES: &str = "logs";
/// The folder among the copies for files that have an absolute name.
const ROOT: &str = "_root";
const UNREAD: &str = "unread-logs.txt";
/// The most of an unfinished line of the output that is repeated.
const REPEATED_BYTES_MAX: u64 = 8 << 10;

/// The log files that the application does not name, of the node with this `log`: the name of each, and its copy.
pub fn unnamed_logs(log: &Path) -> Vec<(String, PathBuf)> {
    let root = log.with_file_name(COPIES);
    let mut folders = vec![root.clone()];
    let mut copies = Vec::new();
    while let Some(folder) = folders.pop() {
        for entry in fs::read_dir(folder).into_iter().flatten().flatten() {
            let path = entry.path();
            if path.is_dir() {
                folders.push(path);
            } else if let Ok(name) = path.strip_prefix(&root) {
                let name = match name.strip_prefix(ROOT) {
                    Ok(absolute) => format!("/{}", absolute.display()),
                    Err(_) => name.display().to_string(),
                };
                copies.push((name, path));
            }
        }
    }
    copies.sort();
    copies
}

/// How a user settles whether the unnamed file `name` is a log.
pub fn naming_advice(name: &str) -> String {
    format!(
        r#"if that file is a log, add logs = ["{name}"] to the application file; if it is data, add logs = ["!{name}"]"#
    )
}

/// Why the unnamed file `name` proves no absence, if its copy has [`LOST_FILE`].
pub fn lost_end_reason(name: &str) -> String {
    format!(
        r#"the end of its file {name} could not be read; a pod keeps only its data folder, so write the file there, or ignore it with logs = ["!{name}"]"#
    )
}

/// Why the log files of the node with this `log` could not all be read.
pub fn unread_reason(log: &Path) -> Option<String> {
    fs::read_to_string(log.with_file_name(UNREAD)).ok()
}

pub(super) fn set_unread_reason(log: &Path, reason: Option<&str>) -> io::Result<()> {
    let path = log.with_file_name(UNREAD);
    match reason {
        Some(reason) => fs::write(path, &*readable::masked(reason)),
        None => node_log::remove(&path),
    }
}

/// Appends whole lines. If the output is within a line, that is begun again after them, so that a search finds it in one piece.
pub(super) fn append_lines(log: &Path, lines: &[u8]) -> io::Result<()> {
    let mut file = OpenOptions::new().read(true).append(true).open(log)?;
    let size = file.metadata()?.len();
    let end = node_log::read_end(&mut file, size, REPEATED_BYTES_MAX)?;
    match end.rsplit(|byte| *byte == b'\n').next().unwrap_or_default() {
        [] => file.write_all(lines),
        begun => file.write_all(&[UNFINISHED.as_bytes(), b"\n", lines, begun].concat()),
    }
}

/// Appends to the copy of the unnamed file `name`.
pub(super) fn append_copy(log: &Path, name: &Path, text: &[u8]) -> io::Result<()> {
    // GitHub refuses to upload a file with one of these in its path.
    let is_refused = |c: char| c.is_control() || "\":<>|*?\\".contains(c);
    let mut path = log.with_file_name(COPIES);
    if name.is_absolute() {
        path.push(ROOT);
    }
    for part in name.components() {
        if let Component::Normal(part) = part {
            path.push(part.to_string_lossy().replace(is_refused, "_"));
        }
    }
    fs::create_dir_all(path.with_file_name(""))?;
    let mut copy = OpenOptions::new().append(true).create(true).open(path)?;
    copy.write_all(text)
}

pub(super) fn remove_copies(log: &Path) -> io::Result<()> {
    match fs::remove_dir_all(log.with_file_name(COPIES)) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        other => other,
    }
}
