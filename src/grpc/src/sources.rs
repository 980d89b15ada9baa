//! Finds and reads the `.proto` files that an application file names with `protos`.

use std::{
    collections::BTreeMap,
    fs,
    path::{Path, PathBuf},
};

use prost_reflect::{DescriptorPool, prost_types::FileDescriptorProto};
use protox::file::File;
use walkdir::WalkDir;

use crate::pool::add_files;

/// The files in these folders are built in. A copy on disk is ignored, because the copies that
/// come with a current `protoc` use syntax that the parser does not know.
const BUILT_IN_FOLDERS: [&str; 2] = ["google/protobuf", "google/protobuf/compiler"];

/// The files that have been read so far.
struct Sources<'a> {
    /// The folders that imports are relative to, in the order in which they are searched.
    roots: Vec<&'a Path>,
    /// The name of each file, by its canonical path. If one root lies within another, there are
    /// two ways to import the same file.
    names: BTreeMap<PathBuf, String>,
    /// The text of each file, by its name.
    texts: BTreeMap<String, String>,
    /// The files whose imports have not been read yet.
    pending: Vec<FileDescriptorProto>,
}

/// Compiles the files among `paths`, the `.proto` files in the folders, and their imports.
///
/// Imports are relative to the folders, and else to the folder of a file.
pub(crate) fn compile(paths: &[PathBuf]) -> Result<DescriptorPool, String> {
    let (mut roots, files): (Vec<&Path>, Vec<&Path>) =
        paths.iter().map(|it| &**it).partition(|it| it.is_dir());
    roots.extend(files.iter().filter_map(|it| it.parent()));
    let mut sources = Sources {
        roots,
        names: BTreeMap::new(),
        texts: BTreeMap::new(),
        pending: Vec::new(),
    };
    let walk = |path| WalkDir::new(path).follow_links(true).sort_by_file_name();
    for entry in paths.iter().flat_map(walk) {
        let entry = entry.map_err(|error| error.to_string())?;
        let is_proto = entry.path().extension().is_some_and(|it| it == "proto");
        if !entry.file_type().is_dir() && (entry.depth() == 0 || is_proto) {
            sources.read(entry.path())?;
        }
    }

    let mut files = Vec::new();
    while let Some(mut file) = sources.pending.pop() {
        for import in &mut file.dependency {
            let mut candidates = sources.roots.iter().map(|it| it.join(&*import));
            if let Some(path) = candidates.find(|it| it.is_file()) {
                *import = sources.read(&path)?;
            }
        }
        files.push(file);
    }
    let mut pool = DescriptorPool::global();
    add_files(&mut pool, files).map_err(|error| {
        if error.missing_imports.is_empty() {
            return error.to_string();
        }
        format!("{error}. Add the folder that they are relative to as a further entry of `protos`")
    })?;
    Ok(pool)
}

impl Sources<'_> {
    /// Reads the file at `path` unless it is known already, and returns its name in the schema.
    fn read(&mut self, path: &Path) -> Result<String, String> {
        if let Some(name) = built_in_name(path) {
            return Ok(name);
        }
        let unreadable = |error| format!("cannot read {}: {error}", path.display());
        let canonical = fs::canonicalize(path).map_err(unreadable)?;
        if let Some(name) = self.names.get(&canonical) {
            return Ok(name.clone());
        }
        // Like `protoc`, accept a byte order mark, and comments in any encoding.
        let bytes = fs::read(path).map_err(unreadable)?;
        let text = String::from_utf8_lossy(&bytes)
            .trim_prefix('\u{feff}')
            .to_owned();

        let in_innermost_root = self
            .roots
            .iter()
            .filter_map(|it| path.strip_prefix(it).ok())
            .min_by_key(|it| it.components().count());
        let mut name = in_innermost_root.unwrap_or(path).display().to_string();
        // Two roots may have a file of the same name. Only an exact copy counts as the same file.
        if self.texts.get(&name).is_some_and(|it| *it != text) {
            name = canonical.display().to_string();
        }
        if !self.texts.contains_key(&name) {
            self.pending.push(parse(&name, &text)?);
            self.texts.insert(name.clone(), text);
        }
        self.names.insert(canonical, name.clone());
        Ok(name)
    }
}

fn built_in_name(path: &Path) -> Option<String> {
    let parent = path.parent()?;
    let folder = BUILT_IN_FOLDERS.iter().find(|it| parent.ends_with(it))?;
    Some(format!("{folder}/{}", path.file_name()?.display()))
}

fn parse(name: &str, text: &str) -> Result<FileDescriptorProto, String> {
    File::from_source(name, text).map(Into::into).map_err(|error| {
        if text.lines().any(declares_edition) {
            return format!(
                "{name} declares an `edition`, but Trellis reads only proto2 and proto3 files; leave the file out of `protos` and turn on the node's reflection service, or give Trellis a proto3 copy"
            );
        }
        // Only the form for debugging has the file and the line.
        format!("{error:?}")
    })
}

fn declares_edition(line: &str) -> bool {
    let rest = line.trim_start().strip_prefix("edition");
    rest.is_some_and(|it| it.trim_start().starts_with('='))
}
