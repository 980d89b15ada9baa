//! What the folder of a run keeps of a node's log files: in its `node.log`, and beside that.

use std::{
    collections::BTreeMap,
    fs::{self, OpenOptions},
    io::{self, Read as _, Seek as _, SeekFrom, Write as _},
    path::{Component, Path, PathBuf},
};

use serde::{Deserialize, Serialize};
use walkdir::WalkDir;

use crate::node_log::{self, Marker};

/// Ends a line of a log that the node had not finished. The whole line follows when it does.
pub const UNFINISHED: &str = " [unfinished line]";
/// Stands where a named file was removed or truncated, so that an unknown number of lines is missing.
pub const LOST_FILE: Marker = Marker::LeftOut(0);

const COPIES: &str = "logs";
const STATUS: &str = "log-files.json";
/// The most of an unfinished line of the output that is repeated.
const REPEATED_BYTES_MAX: u64 = 8 << 10;

/// Whether each entry of `logs` has ever matched a file.
pub(super) type Matched = BTreeMap<String, bool>;

/// How the reading of the named files of a node has gone.
#[derive(Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Status {
    pub(super) error: Option<String>,
    pub(super) matched: Matched,
}

impl Status {
    /// Replaces the file atomically, because steps read it meanwhile.
    pub(super) fn save(&self, log: &Path) -> io::Result<()> {
        let path = log.with_file_name(STATUS);
        let error = self.error.as_deref().map(readable::masked);
        let masked = Self {
            error: error.map(String::from),
            matched: self.matched.clone(),
        };
        let mut file = node_log::replacement_of(&path)?;
        file.write_all(&serde_json::to_vec(&masked)?)?;
        file.persist(path)?;
        Ok(())
    }

    fn of_node(folder: &Path) -> Self {
        let text = fs::read(folder.join(STATUS)).unwrap_or_default();
        serde_json::from_slice(&text).unwrap_or_default()
    }
}

/// Appends to the log `copy` what `log` has after its first `bytes`, and says there how the reading of its files has gone. Returns the new length of `log`.
pub fn copy_new_lines(log: &Path, bytes: u64, copy: &Path) -> io::Result<u64> {
    let mut source = fs::File::open(log)?;
    let length = source.metadata()?.len().max(bytes);
    source.seek(SeekFrom::Start(bytes))?;
    let mut target = OpenOptions::new().append(true).create(true).open(copy)?;
    io::copy(&mut source.take(length - bytes), &mut target)?;
    let status = Status::of_node(&log.with_file_name(""));
    if status != Status::of_node(&copy.with_file_name("")) {
        status.save(copy)?;
    }
    Ok(length)
}

/// The entries of `logs` that have matched a file of the node with this `log`.
pub fn named_logs(log: &Path) -> impl Iterator<Item = String> + use<> {
    let entries = Status::of_node(&log.with_file_name("")).matched.into_iter();
    entries.filter_map(|(entry, is_matched)| is_matched.then_some(entry))
}

/// The log files that the application does not name, of the node with this `log`: the name of each, and its copy.
pub fn unnamed_logs(log: &Path) -> Vec<(String, PathBuf)> {
    let root = log.with_file_name(COPIES);
    let entries = WalkDir::new(&root).min_depth(1).into_iter().flatten();
    let files = entries.filter(|entry| !entry.file_type().is_dir());
    let mut copies: Vec<_> = files
        .filter_map(|file| {
            let name = file.path().strip_prefix(&root).ok()?.display().to_string();
            Some((name, file.into_path()))
        })
        .collect();
    copies.sort();
    copies
}

/// How a user settles whether the unnamed file `name` is a log.
pub fn naming_advice(name: &str) -> String {
    format!(
        r#"if that file is a log, add logs = ["{name}"] to the application file; if it is data, add logs = []"#
    )
}

/// Why the log files of the node with this `log` could not all be read.
pub fn unread_reason(log: &Path) -> Option<String> {
    let folder = log.parent()?;
    let own_name = folder.file_name()?.to_str()?;
    let status = Status::of_node(folder);
    // An entry that matches on any node is not misspelt. A proxy may have inherited it.
    let matches_elsewhere = |entry: &str| {
        let mut nodes = fs::read_dir(folder.with_file_name(""))
            .into_iter()
            .flatten()
            .flatten();
        nodes.any(|node| {
            let entry = entry.replace(own_name, &node.file_name().to_string_lossy());
            Status::of_node(&node.path()).matched.get(&entry) == Some(&true)
        })
    };
    status.error.or_else(|| {
        let mut entries = status.matched.into_iter();
        let (entry, _) = entries.find(|(entry, is_matched)| !is_matched && !matches_elsewhere(entry))?;
        Some(format!("its log file {entry} does not exist, or is not a regular file; check `logs` in the application file"))
    })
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
    node_log::unless_missing(fs::remove_dir_all(log.with_file_name(COPIES))).map(drop)
}
