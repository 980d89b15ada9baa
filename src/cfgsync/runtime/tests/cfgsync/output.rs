//! Files on the disk: where they go, and that none is written outside its folder.

use std::{
    collections::BTreeMap,
    error::Error,
    fs,
    os::unix::fs::symlink,
    path::{Path, PathBuf},
};

use cfgsync_core::ArtifactFile;
use cfgsync_runtime::ArtifactOutputMap;
use proptest::prelude::*;
use tempfile::TempDir;

fn files(paths: &[&str]) -> Vec<ArtifactFile> {
    let files = paths.iter();
    files.map(|path| ArtifactFile::new(*path, "new")).collect()
}

/// A folder `root` with links in it, next to files that must not change.
fn folder_with_links() -> TempDir {
    let around = TempDir::new().unwrap();
    let at = |name: &str| around.path().join(name);
    fs::create_dir_all(at("root/dir/deep")).unwrap();
    fs::create_dir_all(at("outside/dir")).unwrap();
    fs::write(at("outside/file"), "untouched").unwrap();
    fs::write(at("root/file"), "old").unwrap();
    symlink("../outside", at("root/link")).unwrap();
    symlink("../../outside/file", at("root/dir/link")).unwrap();
    symlink("..", at("root/dir/up")).unwrap();
    symlink("../outside/absent", at("root/dangling")).unwrap();
    around
}

/// The content of all files below `folder`, and the targets of links.
fn tree(folder: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    let mut found = BTreeMap::new();
    for entry in fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        if path.is_symlink() {
            let target = fs::read_link(&path).unwrap();
            found.insert(path, target.into_os_string().into_encoded_bytes());
        } else if path.is_dir() {
            found.extend(tree(&path));
        } else {
            let content = fs::read(&path).unwrap();
            found.insert(path, content);
        }
    }
    found
}

#[test]
fn refused_files_change_nothing() {
    let around = folder_with_links();
    let root = around.path().join("root");
    let before = tree(around.path());
    for (paths, reason) in [
        (vec!["file", "../outside/file"], "leaves the folder"),
        (vec!["file", "/absolute"], "leaves the folder"),
        (vec!["file", "link/file"], "through links"),
        (vec!["file", "dangling"], "through links"),
        (vec!["file", "dir"], "not a regular file"),
        (vec!["file", "x", "x/y"], "not a regular file"),
        (vec!["file", "routed"], "not a regular file"),
        (vec!["file", "file/x"], "File exists"),
        (vec!["file", "./file"], "same target"),
        (vec!["file", "x\0y"], "NUL byte"),
        (vec!["file", &"x".repeat(300)], "name too long"),
    ] {
        let outputs = ArtifactOutputMap::new().under(&root).route("routed", "");
        let error = outputs.write(&files(&paths)).unwrap_err();
        let source = error.source().unwrap().to_string();
        assert!(source.contains(reason), "{paths:?}: {error}: {source}");
        assert_eq!(tree(around.path()), before, "{paths:?}");
    }
}

#[test]
fn without_a_folder_every_file_needs_a_route() {
    let folder = TempDir::new().unwrap();
    let outputs = ArtifactOutputMap::default().route("a", folder.path().join("a"));
    let error = outputs.write(&files(&["a", "b"])).unwrap_err();
    assert!(error.source().unwrap().to_string().contains("no route"));
    assert!(tree(folder.path()).is_empty());
}

fn path() -> impl Strategy<Value = String> {
    let name = prop_oneof![
        4 => prop::sample::select(vec!["dir", "deep", "file", "link", "up", "dangling", "a"])
            .prop_map(str::to_owned),
        1 => prop::sample::select(vec!["..", ".", "", "root", "..a", "~", "\\"])
            .prop_map(str::to_owned),
        1 => any::<String>(),
    ];
    prop::collection::vec(name, 1..5).prop_map(|names| names.join("/"))
}

proptest! {
    #[test]
    fn no_path_leaves_the_folder(paths in prop::collection::vec(path(), 1..4)) {
        let around = folder_with_links();
        let root = around.path().join("root");
        let before = tree(around.path());
        let paths: Vec<&str> = paths.iter().map(String::as_str).collect();
        let written = ArtifactOutputMap::default().under(&root).write(&files(&paths));
        let mut after = tree(around.path());
        for target in written.unwrap_or_default() {
            let place = target.canonicalize().unwrap();
            prop_assert!(place.starts_with(root.canonicalize().unwrap()), "{place:?}");
            prop_assert_eq!(after.remove(&target), Some(b"new".to_vec()));
        }
        for (path, content) in after {
            prop_assert_eq!(before.get(&path), Some(&content), "{:?}", path);
        }
    }
}
