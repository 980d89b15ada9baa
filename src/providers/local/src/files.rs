//! File operations whose errors contain the path, and atomic replacement of folders.

use std::{
    fs::{self, File, Metadata},
    io::{self, Read as _, Seek as _},
    ops::Range,
    os::unix::fs::MetadataExt as _,
    path::{Path, PathBuf},
};

use rustix::{
    fs::{SeekFrom, seek},
    io::Errno,
};
use thiserror::Error;
use walkdir::WalkDir;

use crate::programs;

/// A failed operation on a file or folder. With its cause, it is shown as `PATH: CAUSE`.
#[derive(Debug, Error)]
#[error("{}", path.display())]
pub(crate) struct FileError {
    pub(crate) path: PathBuf,
    #[source]
    pub(crate) source: io::Error,
}

/// Adds the path to an I/O result.
pub(crate) trait At<T> {
    fn at(self, path: &Path) -> Result<T, FileError>;
}

impl<T> At<T> for io::Result<T> {
    fn at(self, path: &Path) -> Result<T, FileError> {
        self.map_err(|source| FileError {
            path: path.to_owned(),
            source,
        })
    }
}

/// Copies a folder with all permissions.
///
/// Copies symbolic links as links, and leaves out sockets, pipes and devices.
pub(crate) fn copy_folder(from: &Path, to: &Path) -> Result<(), FileError> {
    copy_filtered(from, to, |_| true)
}

/// Like [`copy_folder`], without files that only their owner may read, which contain secrets.
pub(crate) fn copy_public(from: &Path, to: &Path) -> Result<(), FileError> {
    const READ_BY_OTHERS: u32 = 0o044;
    copy_filtered(from, to, |file| file.mode() & READ_BY_OTHERS != 0)
}

fn copy_filtered(from: &Path, to: &Path, filter: fn(&Metadata) -> bool) -> Result<(), FileError> {
    let mut folders = Vec::new();
    for entry in walk(from) {
        let (source, metadata) = entry?;
        let target = to.join(source.strip_prefix(from).expect("it is below the folder"));
        if metadata.is_dir() {
            fs::create_dir_all(&target).at(&target)?;
            folders.push((target, metadata.permissions()));
        } else if metadata.is_symlink() {
            let link = fs::read_link(&source).at(&source)?;
            std::os::unix::fs::symlink(link, &target).at(&target)?;
        } else if metadata.is_file() && filter(&metadata) {
            // The source may be the cause, but a full disk is that of the target.
            copy_file(&source, &target, metadata.mode()).at(&target)?;
        }
    }
    // Last, because files cannot be created in a read-only folder.
    let mut folders = folders.into_iter().rev();
    folders.try_for_each(|(it, permissions)| fs::set_permissions(&it, permissions).at(&it))
}

/// `folder` and all that is below it. Only `folder` itself may be a link that is followed.
pub(crate) fn walk(folder: &Path) -> impl Iterator<Item = Result<(PathBuf, Metadata), FileError>> {
    // With a slash at its end, a link stands for its folder.
    let entries = WalkDir::new(folder.join("")).into_iter();
    entries.map(move |entry| {
        let found = entry.and_then(|it| Ok((it.metadata()?, it.into_path())));
        let (metadata, path) = found.map_err(|error| FileError {
            path: error.path().unwrap_or(folder).components().collect(),
            source: error
                .into_io_error()
                .expect("only a followed link can make a loop"),
        })?;
        Ok((path, metadata))
    })
}

/// Keeps the holes of a file, since stores reserve space for their logs.
fn copy_file(from: &Path, to: &Path, mode: u32) -> io::Result<()> {
    if programs::is_executable(mode) {
        return programs::copy(from, to);
    }
    let mut source = File::open(from)?;
    let metadata = source.metadata()?;
    let mut target = File::create(to)?;
    target.set_permissions(metadata.permissions())?;
    for range in data_ranges(&source)? {
        source.seek(io::SeekFrom::Start(range.start))?;
        target.seek(io::SeekFrom::Start(range.start))?;
        io::copy(&mut (&source).take(range.end - range.start), &mut target)?;
    }
    target.set_len(metadata.len())
}

/// The bytes of all files below `folder`, without their holes.
pub(crate) fn data_size(folder: &Path) -> Result<u64, FileError> {
    let size_of = |(path, metadata): (PathBuf, Metadata)| {
        if !metadata.is_file() {
            return Ok(0);
        }
        let ranges = File::open(&path).and_then(|file| data_ranges(&file));
        Ok(ranges.at(&path)?.iter().map(|it| it.end - it.start).sum())
    };
    walk(folder)
        .map(|entry| match entry.and_then(size_of) {
            // A running node may delete a file at any moment.
            Err(error)
                if error.source.kind() == io::ErrorKind::NotFound && error.path != folder =>
            {
                Ok(0)
            }
            size => size,
        })
        .sum()
}

/// The parts of `file` between its holes.
fn data_ranges(file: &File) -> io::Result<Vec<Range<u64>>> {
    let mut ranges = Vec::new();
    let mut end = 0;
    loop {
        let start = match seek(file, SeekFrom::Data(end)) {
            Ok(start) => start,
            Err(Errno::NXIO) => return Ok(ranges),
            // The file system does not tell.
            Err(_) => {
                ranges.push(end..file.metadata()?.len());
                return Ok(ranges);
            }
        };
        end = seek(file, SeekFrom::Hole(start))?;
        ranges.push(start..end);
    }
}

/// Replaces the folder `target` with the result of `make`, or leaves it unchanged.
///
/// The new folder is created next to the target and renamed when it is complete.
pub(crate) fn replace_folder(
    target: &Path,
    make: impl FnOnce(&Path) -> Result<(), FileError>,
) -> Result<(), FileError> {
    // Node names and labels do not begin with a dot, so these names are free.
    let (fresh, stale) = (sibling(target, ".new-"), sibling(target, ".old-"));
    remove_folder(&fresh)?;
    remove_folder(&stale)?;
    let made = make(&fresh).and_then(|()| swap(&fresh, target, &stale));
    if made.is_err() {
        // Ignored, so that the first error is reported.
        let _ = remove_folder(&fresh);
    }
    made
}

fn swap(fresh: &Path, target: &Path, stale: &Path) -> Result<(), FileError> {
    // A rename can replace an empty or missing folder directly.
    if fs::rename(fresh, target).is_ok() {
        return Ok(());
    }
    fs::rename(target, stale).at(target)?;
    if let Err(error) = fs::rename(fresh, target).at(target) {
        fs::rename(stale, target).at(target)?;
        return Err(error);
    }
    remove_folder(stale)
}

fn sibling(target: &Path, prefix: &str) -> PathBuf {
    let mut name = std::ffi::OsString::from(prefix);
    name.push(target.file_name().unwrap_or_default());
    target.with_file_name(name)
}

/// Removes a folder with its contents, including read-only folders. A missing folder is not an error.
pub(crate) fn remove_folder(path: &Path) -> Result<(), FileError> {
    trellis_os::remove_all(path).at(path)
}

/// Removes the contents of a folder except the file `kept`.
pub(crate) fn remove_contents(path: &Path, kept: &str) -> Result<(), FileError> {
    for entry in fs::read_dir(path).at(path)? {
        let entry = entry.at(path)?;
        if entry.file_name() != kept {
            remove_folder(&entry.path())?;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::{PermissionsExt as _, symlink};

    use super::*;

    #[test]
    fn a_copy_keeps_permissions_and_links_but_no_sockets() {
        let home = tempfile::tempdir().unwrap();
        let (from, to) = (home.path().join("from"), home.path().join("to"));
        fs::create_dir_all(from.join("sub")).unwrap();
        fs::write(from.join("sub/key"), "secret").unwrap();
        fs::set_permissions(from.join("sub/key"), fs::Permissions::from_mode(0o400)).unwrap();
        fs::set_permissions(from.join("sub"), fs::Permissions::from_mode(0o500)).unwrap();
        symlink("sub/key", from.join("link")).unwrap();
        let _socket = std::os::unix::net::UnixListener::bind(from.join("socket")).unwrap();
        copy_folder(&from, &to).unwrap();
        let mode = |path: &str| fs::metadata(to.join(path)).unwrap().permissions().mode() & 0o777;
        assert_eq!((mode("sub"), mode("sub/key")), (0o500, 0o400));
        assert_eq!(
            fs::read_link(to.join("link")).unwrap(),
            Path::new("sub/key")
        );
        assert_eq!(fs::read(to.join("link")).unwrap(), b"secret");
        assert!(!to.join("socket").exists());
        remove_folder(&to).unwrap();
        assert!(!to.exists());
        remove_folder(&to).unwrap();
    }

    #[test]
    fn a_failed_replacement_changes_nothing() {
        let home = tempfile::tempdir().unwrap();
        let target = home.path().join("target");
        let write = |text: &'static str| {
            move |folder: &Path| {
                fs::create_dir(folder).at(folder)?;
                let file = folder.join("file");
                fs::write(&file, text).at(&file)
            }
        };
        replace_folder(&target, write("one")).unwrap();
        replace_folder(&target, write("two")).unwrap();
        let failed = replace_folder(&target, |folder| {
            write("three")(folder)?;
            Err(io::Error::other("disk full")).at(folder)
        });
        failed.unwrap_err();
        assert_eq!(fs::read_to_string(target.join("file")).unwrap(), "two");
        assert_eq!(fs::read_dir(home.path()).unwrap().count(), 1);
    }
}
