//! Damages the data folder of a stopped node. Nothing outside of it changes, whatever links it has.

use std::{
    collections::HashMap,
    fs::{self, File, Metadata, Permissions},
    io::{self, Read as _},
    ops::ControlFlow,
    os::unix::fs::{FileExt as _, MetadataExt as _, PermissionsExt as _},
    path::{Path, PathBuf},
};

use readable::joined;
use trellis_bootstrap::{Damage, DynError, FilePattern};

use crate::files::{At as _, FileError, remove_contents, walk};

const CHUNK_BYTES: usize = 64 << 10;
/// The number of files that an error lists.
const SHOWN_MAX: usize = 10;

/// A regular file in a data folder.
struct DataFile {
    path: PathBuf,
    /// Its path in the data folder.
    name: PathBuf,
    metadata: Metadata,
}

/// Applies `damage` to the folder `data`, and returns what it changed. Blocks.
///
/// Any error but a [`FileError`] means that there is nothing to damage.
pub(crate) fn apply(data: &Path, damage: &Damage, seed: u64) -> Result<String, DynError> {
    let files = own_files(data)?;
    match damage {
        Damage::FlipBit(pattern) => flip_bit(matching(files, pattern)?, seed),
        Damage::Truncate(pattern, bytes) => truncate(newest_first(files, pattern)?, *bytes),
        Damage::DeleteNewest(pattern) => {
            let file = newest_first(files, pattern)?.swap_remove(0);
            fs::remove_file(&file.path).at(&file.path)?;
            let (name, bytes) = (file.name.display(), file.metadata.len());
            Ok(format!("deleted {name}, of {bytes} bytes"))
        }
        Damage::Wipe if files.is_empty() => Err(NO_FILES.into()),
        Damage::Wipe => {
            remove_contents(data, "")?;
            Ok(format!(
                "deleted its data, of {} bytes",
                files.iter().map(|it| it.metadata.len()).sum::<u64>()
            ))
        }
        _ => Err("this backend does not know that damage".into()),
    }
}

const NO_FILES: &str =
    "its data folder has no files; configure the node to keep its data in {{ node.data }}";
const ONLY_ZEROS: &str = "the matching files are empty or have only zeros; write data first";

/// Many stores fill new files with zeros, where a flipped bit is never read.
fn flip_bit(mut files: Vec<DataFile>, seed: u64) -> Result<String, DynError> {
    let mut random = fastrand::Rng::with_seed(seed);
    random.shuffle(&mut files);
    for file in files {
        let mut count = 0;
        file.for_each_non_zero(|_, _| {
            count += 1;
            ControlFlow::Continue(())
        })?;
        if count == 0 {
            continue;
        }
        let (mut skipped, mut chosen) = (0..random.u64(..count), (0, 0));
        file.for_each_non_zero(|offset, byte| {
            chosen = (offset, byte);
            skipped
                .next()
                .map_or(ControlFlow::Break(()), |_| ControlFlow::Continue(()))
        })?;
        let ((offset, byte), bit) = (chosen, random.u8(..8));
        file.change(|it| it.write_all_at(&[byte ^ (1 << bit)], offset))?;
        let name = file.name.display();
        return Ok(format!("flipped bit {bit} at offset {offset} of {name}"));
    }
    Err(ONLY_ZEROS.into())
}

fn truncate(files: Vec<DataFile>, bytes: u64) -> Result<String, DynError> {
    for file in files {
        let mut end = 0;
        file.for_each_non_zero(|offset, _| {
            end = offset + 1;
            ControlFlow::Continue(())
        })?;
        if end > 0 {
            let length = end.saturating_sub(bytes);
            file.change(|it| it.set_len(length))?;
            let name = file.name.display();
            return Ok(format!("cut {name} from {end} to {length} bytes"));
        }
    }
    Err(ONLY_ZEROS.into())
}

/// At least one file.
fn matching(mut files: Vec<DataFile>, pattern: &FilePattern) -> Result<Vec<DataFile>, DynError> {
    if files.is_empty() {
        return Err(NO_FILES.into());
    }
    let count = files.len();
    let names = files.iter().map(|it| it.name.display());
    let names = joined(names.take(SHOWN_MAX), ", ");
    files.retain(|file| pattern.matches(&file.name));
    if files.is_empty() {
        let text = format!("none of its {count} files matches {pattern}; they include {names}");
        return Err(text.into());
    }
    Ok(files)
}

/// File times are coarse, so of two files with the same time, the one with the later name is the newer.
fn newest_first(files: Vec<DataFile>, pattern: &FilePattern) -> Result<Vec<DataFile>, DynError> {
    let mut files = matching(files, pattern)?;
    files.sort_by_key(|it| (it.metadata.mtime(), it.metadata.mtime_nsec()));
    files.reverse();
    Ok(files)
}

/// The regular files below `data` by name, except those with a hard link elsewhere.
fn own_files(data: &Path) -> Result<Vec<DataFile>, FileError> {
    let mut files = Vec::new();
    let mut links: HashMap<u64, u64> = HashMap::new();
    for entry in walk(data) {
        let (path, metadata) = entry?;
        if metadata.is_file() {
            *links.entry(metadata.ino()).or_default() += 1;
            files.push(DataFile {
                name: path.strip_prefix(data).expect("it is below").to_owned(),
                path,
                metadata,
            });
        }
    }
    files.retain(|it| links[&it.metadata.ino()] == it.metadata.nlink());
    files.sort_by(|one, other| one.name.cmp(&other.name));
    Ok(files)
}

impl DataFile {
    /// Calls `visit` with the offset and the value of each byte that is not zero.
    fn for_each_non_zero(
        &self,
        mut visit: impl FnMut(u64, u8) -> ControlFlow<()>,
    ) -> Result<(), FileError> {
        let mut file = File::open(&self.path).at(&self.path)?;
        let (zeros, mut buffer) = (vec![0; CHUNK_BYTES], vec![0; CHUNK_BYTES]);
        let mut begin = 0;
        loop {
            let length = file.read(&mut buffer).at(&self.path)?;
            let chunk = &buffer[..length];
            let bytes = (begin..).zip(chunk);
            let mut non_zero = bytes.filter(|(_, byte)| **byte != 0);
            let is_done = *chunk != zeros[..length]
                && non_zero.any(|(offset, byte)| visit(offset, *byte).is_break());
            if length == 0 || is_done {
                return Ok(());
            }
            begin += length as u64;
        }
    }

    /// Changes its content as a disk would: also if it is read-only, and without a new time.
    fn change(&self, change: impl FnOnce(&File) -> io::Result<()>) -> Result<(), FileError> {
        let changed = || {
            fs::set_permissions(&self.path, Permissions::from_mode(0o600))?;
            let file = File::options().write(true).open(&self.path)?;
            file.set_permissions(self.metadata.permissions())?;
            change(&file)?;
            file.set_modified(self.metadata.modified()?)
        };
        changed().at(&self.path)
    }
}

#[cfg(test)]
mod tests {
    use std::{collections::BTreeSet, os::unix::fs::symlink, time::SystemTime};

    use super::*;

    fn pattern(text: &str) -> FilePattern {
        text.parse().unwrap()
    }

    #[test]
    fn a_seed_flips_one_bit_of_one_of_the_bytes_that_are_not_zero() {
        let data = tempfile::tempdir().unwrap();
        let mut content = vec![0; 3 * CHUNK_BYTES];
        let offsets = [7, CHUNK_BYTES * 2, CHUNK_BYTES * 3 - 1];
        for offset in offsets {
            content[offset] = 0x55;
        }
        fs::create_dir(data.path().join("wal")).unwrap();
        fs::write(data.path().join("wal/empty.log"), [0; 9]).unwrap();
        fs::write(data.path().join("other"), "x").unwrap();
        let (path, mut flipped) = (data.path().join("wal/1.log"), BTreeSet::new());
        for seed in 0..20 {
            fs::write(&path, &content).unwrap();
            let flip = || apply(data.path(), &Damage::FlipBit(pattern("*.log")), seed).unwrap();
            let (report, after) = (flip(), fs::read(&path).unwrap());
            let differs = |it: &usize| after[*it] != content[*it];
            let [offset] = offsets.into_iter().filter(differs).collect::<Vec<_>>()[..] else {
                panic!("{report}");
            };
            assert_eq!((after[offset] ^ 0x55).count_ones(), 1);
            assert!(report.ends_with(&format!("offset {offset} of wal/1.log")));
            assert_eq!(flip(), report);
            assert!(fs::read(&path).unwrap() == content);
            flipped.insert(offset);
        }
        assert_eq!(flipped, offsets.into());
    }

    #[test]
    fn a_cut_counts_from_the_last_byte_that_is_not_zero_in_the_newest_file() {
        let data = tempfile::tempdir().unwrap();
        for (name, content) in [("a", &b"newer\0\0\0"[..]), ("b", b"older"), ("c", b"\0")] {
            fs::write(data.path().join(name), content).unwrap();
        }
        let older = File::open(data.path().join("b")).unwrap();
        older.set_modified(SystemTime::UNIX_EPOCH).unwrap();
        let report = apply(data.path(), &Damage::Truncate(pattern("*"), 2), 0).unwrap();
        assert_eq!(report, "cut a from 5 to 3 bytes");
        assert_eq!(fs::read(data.path().join("a")).unwrap(), b"new");
        apply(data.path(), &Damage::DeleteNewest(pattern("[ab]")), 0).unwrap();
        assert!(!data.path().join("a").exists() && data.path().join("b").exists());
    }

    #[test]
    fn links_do_not_lead_out_of_the_data_folder() {
        let root = tempfile::tempdir().unwrap();
        let [data, outside] = ["data", "outside"].map(|it| root.path().join(it));
        for folder in [&data, &outside] {
            fs::create_dir(folder).unwrap();
        }
        let file = outside.join("file");
        fs::write(&file, "kept").unwrap();
        fs::write(data.join("own"), [0]).unwrap();
        symlink(&outside, data.join("folder")).unwrap();
        symlink(&file, data.join("soft")).unwrap();
        fs::hard_link(&file, data.join("hard")).unwrap();
        for damage in [
            Damage::FlipBit(pattern("*")),
            Damage::Truncate(pattern("*"), 1),
        ] {
            assert_eq!(
                apply(&data, &damage, 1).unwrap_err().to_string(),
                ONLY_ZEROS
            );
        }
        apply(&data, &Damage::Wipe, 1).unwrap();
        assert_eq!(fs::read_dir(&data).unwrap().count(), 0);
        assert_eq!(fs::read(&file).unwrap(), b"kept");
        for text in ["../outside/file", "/etc/passwd", "a/../..", ""] {
            assert!(text.parse::<FilePattern>().is_err(), "{text}");
        }
    }
}
