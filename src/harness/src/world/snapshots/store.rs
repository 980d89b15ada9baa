//! Snapshots as files that outlive their cluster.
//!
//! A file has a line with the format version, a line with the SHA-256 of the rest, a line with the manifest as JSON, and the archive of the backend.
//! It is renamed into place when it is complete, so a reader has either the old file or the new one.

use std::{
    fmt::Write as _,
    fs::{self, DirBuilder, File},
    io::{self, BufRead as _, BufReader, Read as _, Seek as _, SeekFrom, Write as _},
    os::unix::fs::{DirBuilderExt as _, FileExt as _},
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use digest_io::IoWrapper;
use sha2::{Digest as _, Sha256};
use tempfile::NamedTempFile;
use thiserror::Error;
use trellis_bootstrap::SavedData;

use super::manifest::{Manifest, SnapshotName};

const MAGIC: &str = "trellis-snapshot ";
const VERSION: u64 = 1;
const CHECKSUM_DIGITS: usize = 64;
/// The longest line of a file.
const LINE_BYTES_MAX: u64 = 64 << 20;
/// The longest label or node name in a file name; a longer one ends with its hash.
const NAME_BYTES_MAX: usize = 100;
/// The beginning of the name of a file that is being written.
const PARTIAL: &str = ".partial-";
/// The time without a write after which such a file belongs to a killed run.
const ABANDONED_AFTER: Duration = Duration::from_hours(1);

/// A snapshot in an open file, which stays readable if another run replaces it.
#[derive(Clone)]
pub(crate) struct Stored {
    pub(crate) manifest: Manifest,
    file: Arc<File>,
    /// The position of the archive.
    offset: u64,
}

/// A snapshot that is being written. Dropping it leaves no file.
pub(super) struct Partial {
    file: NamedTempFile,
    manifest: Manifest,
    offset: u64,
}

/// A stored snapshot that cannot be used.
#[derive(Debug, Error)]
pub(crate) enum StoreError {
    #[error("there is no {name} in {}; {known}", folder.display())]
    Missing {
        name: SnapshotName,
        folder: PathBuf,
        known: String,
    },
    #[error("{} has format version {found}, but this program reads up to version {VERSION}; upgrade Trellis", path.display())]
    Newer { path: PathBuf, found: u64 },
    #[error("the snapshot {} is damaged: {problem}; create it again", path.display())]
    Damaged { path: PathBuf, problem: String },
    #[error("cannot read the snapshot {}", path.display())]
    Unreadable { path: PathBuf, source: io::Error },
}

impl Stored {
    /// Opens a snapshot in `folder`, and verifies all of it. Blocks.
    pub(crate) fn open(folder: &Path, name: &SnapshotName) -> Result<Self, StoreError> {
        let path = folder.join(file_name(name));
        let unreadable = |source| StoreError::Unreadable {
            path: path.clone(),
            source,
        };
        let damaged = |problem: &str| StoreError::Damaged {
            path: path.clone(),
            problem: problem.to_owned(),
        };
        let file = match File::open(&path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                return Err(missing(folder, name));
            }
            opened => opened.map_err(unreadable)?,
        };
        let mut reader = BufReader::new(&file);
        let first = line(&mut reader).map_err(unreadable)?;
        match first.strip_prefix(MAGIC).and_then(|it| it.parse().ok()) {
            Some(1..=VERSION) => {}
            Some(found) if found > VERSION => return Err(StoreError::Newer { path, found }),
            _ => return Err(damaged("it does not begin with a format version")),
        }
        let expected = line(&mut reader).map_err(unreadable)?;
        let covered = reader.stream_position().map_err(unreadable)?;
        let manifest = line(&mut reader).map_err(unreadable)?;
        let offset = reader.stream_position().map_err(unreadable)?;
        if checksum(&file, covered).map_err(unreadable)? != expected {
            return Err(damaged("its content does not match its checksum"));
        }
        // The error of the parser could show a key.
        let manifest = serde_json::from_str::<Manifest>(&manifest);
        let manifest = manifest.map_err(|_| damaged("its description is invalid"))?;
        if manifest.name != *name {
            return Err(damaged(&format!("it contains {}", manifest.name)));
        }
        Ok(Self {
            manifest,
            file: Arc::new(file),
            offset,
        })
    }

    /// Its data, for a backend.
    pub(super) fn data(&self) -> SavedData {
        let SnapshotName { label, node } = self.manifest.name.clone();
        let mut data = SavedData::new(label, node, Arc::clone(&self.file), self.offset);
        data.outputs.clone_from(&self.manifest.outputs);
        data
    }
}

impl Partial {
    /// Begins a file in `folder` that only its owner can read. Blocks.
    pub(super) fn create(folder: &Path, manifest: Manifest) -> io::Result<Self> {
        DirBuilder::new()
            .recursive(true)
            .mode(0o700)
            .create(folder)?;
        remove_abandoned(folder);
        let mut file = tempfile::Builder::new()
            .prefix(PARTIAL)
            .tempfile_in(folder)?;
        let checksum = "0".repeat(CHECKSUM_DIGITS);
        let json = serde_json::to_string(&manifest)?;
        let head = format!("{MAGIC}{VERSION}\n{checksum}\n{json}\n");
        file.write_all(head.as_bytes())?;
        Ok(Self {
            file,
            manifest,
            offset: head.len() as u64,
        })
    }

    /// The file, to which the backend appends the archive.
    pub(super) fn archive(&self) -> io::Result<File> {
        self.file.as_file().try_clone()
    }

    /// Replaces the snapshot of its name in `folder`. Blocks.
    pub(super) fn publish(self, folder: &Path) -> io::Result<Stored> {
        let (file, at) = (self.file.as_file(), format!("{MAGIC}{VERSION}\n").len());
        let checksum = checksum(file, (at + CHECKSUM_DIGITS + 1) as u64)?;
        file.write_all_at(checksum.as_bytes(), at as u64)?;
        file.sync_all()?;
        let path = folder.join(file_name(&self.manifest.name));
        Ok(Stored {
            file: Arc::new(self.file.persist(path)?),
            manifest: self.manifest,
            offset: self.offset,
        })
    }

    /// Keeps it as a file without a name, which ends with its scenario even if the run is killed.
    pub(super) fn into_private(self) -> Stored {
        Stored {
            file: Arc::new(self.file.into_file()),
            manifest: self.manifest,
            offset: self.offset,
        }
    }
}

fn line(reader: &mut BufReader<&File>) -> io::Result<String> {
    let mut line = Vec::new();
    reader.take(LINE_BYTES_MAX).read_until(b'\n', &mut line)?;
    Ok(String::from_utf8_lossy(line.trim_ascii_end()).into_owned())
}

fn checksum(mut file: &File, from: u64) -> io::Result<String> {
    let mut hash = IoWrapper(Sha256::new());
    file.seek(SeekFrom::Start(from))?;
    io::copy(&mut file, &mut hash)?;
    Ok(hex::encode(hash.0.finalize()))
}

fn file_name(name: &SnapshotName) -> String {
    let (label, node) = (escaped(&name.label), escaped(name.node.as_str()));
    format!("{label}.{node}.snapshot")
}

/// `text` without dots and slashes. Different texts give different results.
fn escaped(text: &str) -> String {
    let mut escaped = String::new();
    for byte in text.bytes() {
        if byte.is_ascii_alphanumeric() || b"_-".contains(&byte) {
            escaped.push(byte.into());
        } else {
            write!(escaped, "%{byte:02X}").expect("a String takes any text");
        }
    }
    if escaped.len() > NAME_BYTES_MAX {
        let kept = NAME_BYTES_MAX - CHECKSUM_DIGITS - 1;
        escaped = format!("{}+{}", &escaped[..kept], hex::encode(Sha256::digest(text)));
    }
    escaped
}

fn missing(folder: &Path, name: &SnapshotName) -> StoreError {
    const LISTED_MAX: usize = 20;
    let entries = fs::read_dir(folder).into_iter().flatten().flatten();
    let names = entries.filter_map(|entry| entry.file_name().into_string().ok());
    let mut names: Vec<String> = names.filter(|it| it.ends_with(".snapshot")).collect();
    names.sort();
    let known = match names.len() {
        0 => "no snapshot is stored there".to_owned(),
        1..=LISTED_MAX => format!("it has {}", names.join(", ")),
        all => format!("it has {all} snapshots"),
    };
    StoreError::Missing {
        name: name.clone(),
        folder: folder.to_owned(),
        known,
    }
}

/// Removes the incomplete files of killed runs, as far as possible.
fn remove_abandoned(folder: &Path) {
    for entry in fs::read_dir(folder).into_iter().flatten().flatten() {
        let written = entry.metadata().and_then(|file| file.modified());
        let age = written.ok().and_then(|time| time.elapsed().ok());
        let is_partial = entry.file_name().to_string_lossy().starts_with(PARTIAL);
        if is_partial && age.is_some_and(|age| age > ABANDONED_AFTER) {
            let _ = fs::remove_file(entry.path());
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;

    fn name(label: &str) -> SnapshotName {
        SnapshotName {
            label: label.to_owned(),
            node: "NODE_1".parse().unwrap(),
        }
    }

    fn partial(folder: &Path, label: &str, archive: &str) -> Partial {
        let manifest = Manifest {
            name: name(label),
            app: "app".to_owned(),
            outputs: BTreeMap::new(),
            chain: None,
            block: None,
        };
        let partial = Partial::create(folder, manifest).unwrap();
        write!(partial.archive().unwrap(), "{archive}").unwrap();
        partial
    }

    fn archive(stored: &Stored) -> String {
        (&*stored.file)
            .seek(SeekFrom::Start(stored.offset))
            .unwrap();
        io::read_to_string(&*stored.file).unwrap()
    }

    #[test]
    fn only_a_complete_snapshot_replaces_another_and_readers_keep_theirs() {
        let home = tempfile::tempdir().unwrap();
        let (folder, open) = (home.path(), || {
            Stored::open(home.path(), &name("s")).unwrap()
        });
        partial(folder, "s", "first").publish(folder).unwrap();
        let (interrupted, second) = (partial(folder, "s", "half"), partial(folder, "s", "second"));
        let first = open();
        second.publish(folder).unwrap();
        drop(interrupted);
        assert_eq!([archive(&first), archive(&open())], ["first", "second"]);
        assert_eq!(fs::read_dir(folder).unwrap().count(), 1);
    }

    #[test]
    fn any_label_names_its_own_file_in_the_folder() {
        let home = tempfile::tempdir().unwrap();
        let (folder, long) = (&home.path().join("s"), "é".repeat(300));
        let longer = format!("{long}x");
        let labels = ["", ".", "..", "../a", "/a", "%2Fa", "a\0\n", &long, &longer];
        for label in labels {
            partial(folder, label, label).publish(folder).unwrap();
        }
        for label in labels {
            assert_eq!(archive(&Stored::open(folder, &name(label)).unwrap()), label);
        }
        assert_eq!(fs::read_dir(folder).unwrap().count(), labels.len());
        assert_eq!(fs::read_dir(home.path()).unwrap().count(), 1);
    }

    #[test]
    fn each_changed_byte_and_each_truncation_is_found() {
        let home = tempfile::tempdir().unwrap();
        let (folder, path) = (home.path(), home.path().join("s.NODE_1.snapshot"));
        partial(folder, "s", "data").publish(folder).unwrap();
        let whole = fs::read(&path).unwrap();
        for at in 0..whole.len() {
            let mut changed = whole.clone();
            changed[at] ^= 0x40;
            for bytes in [&changed, &whole[..at]] {
                fs::write(&path, bytes).unwrap();
                let opened = Stored::open(folder, &name("s"));
                assert!(matches!(opened, Err(StoreError::Damaged { .. })), "{at}");
            }
        }
    }
}
