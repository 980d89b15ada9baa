//! Where a rendered name puts a file, and which words a rendered command line has.

use std::path::Path;

use trellis_bootstrap::DynError;
use trellis_requests::{Escape, Variables, escape, template};

/// The folder of a node that a file is in.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Folder {
    Files,
    Data,
}

/// The folder of the file `name` and its path there; `None` for an empty name, which leaves the file out.
pub(crate) fn locate<'a>(name: &'a str, files: &Path, data: &Path) -> Option<(Folder, &'a str)> {
    let within = |folder: &Path| name.strip_prefix(folder.to_str()?)?.strip_prefix('/');
    match within(data) {
        _ if name.is_empty() => None,
        Some(path) => Some((Folder::Data, path)),
        None => Some((Folder::Files, within(files).unwrap_or(name))),
    }
}

/// The words of a command line. An inserted value stays within one word.
pub(crate) fn render_words(text: &str, variables: &Variables) -> Result<Vec<String>, DynError> {
    let line = Escape::Argument.render(text, variables);
    let line = line.map_err(|error| template::explain(&error))?;
    escape::split(&line).ok_or_else(|| format!("{text:?} has an unclosed quote").into())
}
