//! The script that shows a failure without Trellis.

use std::path::Path;

use readable::{joined, quoted};

use super::{Circumstances, paths::LocalPaths};

/// Starts the only node on the data of its last crash, and ends with the check or the read that fails.
///
/// `start` is its command line, which a command-line tool lacks. `folder` is that of the failure.
pub(super) fn reproduction(
    circumstances: &Circumstances,
    start: Option<&str>,
    folder: &Path,
    paths: &LocalPaths,
) -> Option<String> {
    let crash = circumstances.crashes.last();
    let crash = crash.filter(|_| circumstances.has_one_node)?;
    let copy = crash.data.clone()?.ok()?;
    let copy = quoted(&copy.strip_prefix(folder).ok()?.to_string_lossy());
    let home = quoted(&format!("nodes/{}", crash.node));
    let mut lines = vec![format!("rm -rf {home}/data && cp -a {copy} {home}/data")];
    let start = start.map(|it| paths.command_from_here(it));
    let Some((command, expected)) = &circumstances.proof else {
        // A driver would wait for its input.
        lines.extend(start.map(|it| it + " < /dev/null"));
        return Some(lines.join("\n"));
    };
    if let Some(start) = start.filter(|_| !command.is_in_node) {
        lines.push(format!(
            "{start} &\ntrap \"kill $!\" EXIT\nsleep 3  # or longer, until it has started"
        ));
    }
    if let Some(value) = expected {
        let note = format!("the last acknowledged value, without any padding: {value}");
        lines.push(format!("echo {}", quoted(&note)));
    }
    let mut line = paths.command_from_here(&joined(command.words.iter().map(|it| quoted(it)), " "));
    if command.is_in_node {
        line = format!("env -C {home} {line}");
    }
    lines.push(match &command.input {
        Some(input) => format!("printf %s {} | {line}", quoted(input)),
        None => line,
    });
    Some(lines.join("\n"))
}
