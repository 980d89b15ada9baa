//! Removes the user's private files from the copies that go with a report.
//!
//! The tested folder may be a whole project, with its `.env` and its keys. A private file stays in
//! a copy only if the program has changed it, since the finding may then be about that file.

use std::{
    collections::BTreeSet,
    env,
    fs::{self, Permissions},
    io,
    os::unix::fs::{MetadataExt as _, PermissionsExt as _, symlink},
    path::{Path, PathBuf},
};

use regex::bytes::regex;
use trellis_report::{has_unmaskable_secret, looks_private};
use walkdir::{DirEntry, WalkDir};

use super::contents::Files;

/// The mode of a file that anyone may read.
const PUBLIC_MODE: u32 = 0o644;

/// Each entry of these folders belongs to another program, as each folder in the home folder does.
const SHARED_FOLDERS: [&str; 5] = [
    ".cache",
    ".config",
    ".local",
    ".local/share",
    ".local/state",
];

/// What was found in the copies. Paths are relative to the tested folder.
#[derive(Default)]
pub(super) struct Attachments {
    pub(super) left_out: BTreeSet<PathBuf>,
    /// Private files that have been kept.
    pub(super) private: BTreeSet<PathBuf>,
}

/// What the report cannot do without.
pub(super) struct Needed<'a> {
    /// The files that the program has changed, and all folders above them.
    pub(super) changed: BTreeSet<&'a Path>,
    /// The command line and the check, which may name scripts in the folder.
    pub(super) commands: String,
    pub(super) files: &'a Files,
}

impl Attachments {
    /// Filters `copy`, which is a state of the folder `original`.
    pub(super) fn filter(
        &mut self,
        copy: &Path,
        original: &Path,
        needed: &Needed<'_>,
    ) -> io::Result<()> {
        let mut entries = WalkDir::new(copy).min_depth(1).into_iter();
        while let Some(entry) = entries.next() {
            let entry = entry?;
            let name = entry.path().strip_prefix(copy).unwrap_or(entry.path());
            if entry.path_is_symlink() {
                keep_link_inside(&entry, original)?;
                continue;
            }
            let has_secret = entry.file_type().is_file() && has_secret(entry.path());
            if !has_secret && !seems_private(&entry, &original.join(name), needed)? {
                continue;
            }
            if !needed.changed.contains(name) {
                if entry.file_type().is_dir() {
                    entries.skip_current_dir();
                }
                with_writable_parent(&entry, || trellis_os::remove_all(entry.path()))?;
                self.left_out.insert(name.to_owned());
            } else if has_secret || needed.files.has_existed(name) {
                // The temporary files of many programs have a hidden name, and need no warning.
                self.private.insert(name.to_owned());
            }
        }
        Ok(())
    }
}

/// Whether a file has a private key, a URL with a password, or a setting such as `token = ab12..`.
fn has_secret(file: &Path) -> bool {
    let credential = regex!(
        r#"(?imx-u)
        ://[^/\s:@]+:[^/\s@]+@
        | (?:secret|passw|token|auth_|authorization|api.?key|access.?key)\w*
          (?: ["']?\s*(?:=>|[:=,])\s*["'][^"'\r\n]{4,}["']
            | \s*[:=][\t\x20]*(?:basic\x20|bearer\x20)?[^\s(),;]{4,}\s*$
            | >[^<\s]{4,}< )"#
    );
    // A file that we cannot read is private by its mode.
    let bytes = fs::read(file).unwrap_or_default();
    has_unmaskable_secret(&bytes) || credential.is_match(&bytes)
}

/// Judges by the name, the place and the mode of an entry, whose original is at the path `real`.
fn seems_private(entry: &DirEntry, real: &Path, needed: &Needed<'_>) -> io::Result<bool> {
    let mode = entry.metadata()?.mode();
    let name = entry.file_name().to_string_lossy();
    let is_file = entry.file_type().is_file();
    let is_command = is_file && mode & 0o100 != 0 && needed.commands.contains(&*name);
    let parent = real.parent().unwrap_or(real);
    let is_shared = SHARED_FOLDERS.iter().any(|it| parent.ends_with(it))
        || !is_file && env::home_dir().is_some_and(|home| home == parent);
    Ok(!is_command && (is_shared || looks_private(real, mode, PUBLIC_MODE)))
}

/// Makes an absolute link into the `original` folder relative. The script of the report runs
/// without a sandbox, and would otherwise write to the real file.
fn keep_link_inside(link: &DirEntry, original: &Path) -> io::Result<()> {
    let target = fs::read_link(link.path())?;
    let Ok(inner) = target.strip_prefix(original) else {
        return Ok(());
    };
    let relative = Path::new(&"../".repeat(link.depth() - 1))
        .join(".")
        .join(inner);
    with_writable_parent(link, || {
        fs::remove_file(link.path())?;
        symlink(&relative, link.path())
    })
}

fn with_writable_parent(
    entry: &DirEntry,
    change: impl FnOnce() -> io::Result<()>,
) -> io::Result<()> {
    let parent = entry.path().with_file_name("");
    let permissions = parent.metadata()?.permissions();
    fs::set_permissions(&parent, Permissions::from_mode(0o700))?;
    change()?;
    fs::set_permissions(&parent, permissions)
}
