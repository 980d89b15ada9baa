//! The log files that a node writes by itself, beside its output.

use std::{
    collections::{BTreeMap, VecDeque},
    fs::{self, File},
    io,
    os::unix::fs::FileExt as _,
    path::{Path, PathBuf},
    time::SystemTime,
};

/// The most entries of folders that are looked at, the most files that are read, and the size of the end of each.
const ENTRIES_MAX: usize = 2_000;
const FILES_MAX: usize = 8;
const BYTES_MAX: u64 = 1 << 20;
/// The last bytes of a file show whether it was appended to, or written again.
const END_BYTES: u64 = 64;

/// The files `*.log` and `*.err` of a node at one time, by their names below its folder.
#[derive(Debug, Clone, Default)]
pub(crate) struct LogFiles(BTreeMap<PathBuf, LogFile>);

#[derive(Debug, Clone)]
struct LogFile {
    path: PathBuf,
    length: u64,
    modified: SystemTime,
    end: Vec<u8>,
}

impl LogFiles {
    /// Those below the working folder `root`, whose `data` may be mounted elsewhere. Blocks.
    pub(crate) fn find(root: &Path, data: &Path) -> Self {
        let mut files = BTreeMap::new();
        let mut folders = VecDeque::from([(PathBuf::new(), root.to_owned())]);
        let mut left = ENTRIES_MAX;
        while let Some((above, folder)) = folders.pop_front() {
            let folder = if above == Path::new("data") {
                data
            } else {
                &folder
            };
            for entry in fs::read_dir(folder)
                .into_iter()
                .flatten()
                .flatten()
                .take(left)
            {
                left -= 1;
                let name = above.join(entry.file_name());
                let is_log = name
                    .extension()
                    .is_some_and(|it| it == "log" || it == "err");
                match entry.file_type() {
                    Ok(kind) if kind.is_dir() => folders.push_back((name, entry.path())),
                    Ok(kind) if kind.is_file() && is_log => {
                        files.extend(LogFile::at(entry.path()).map(|it| (name, it)));
                    }
                    _ => {}
                }
            }
        }
        Self(files)
    }

    /// The texts that were written since `earlier`, by name. Blocks.
    pub(crate) fn since(&self, earlier: &Self) -> Vec<(String, Vec<u8>)> {
        let texts = self.0.iter().filter_map(|(name, file)| {
            let begin = match earlier.0.get(name) {
                Some(old) if (old.length, old.modified) == (file.length, file.modified) => {
                    return None;
                }
                Some(old)
                    if old.length < file.length
                        && read_before(&file.path, old.length, END_BYTES).ok()? == old.end =>
                {
                    old.length
                }
                _ => 0,
            };
            let text =
                read_before(&file.path, file.length, BYTES_MAX.min(file.length - begin)).ok()?;
            // The write-ahead logs of many stores have such names too.
            (!text.is_empty() && !text.contains(&0)).then(|| (name.display().to_string(), text))
        });
        texts.take(FILES_MAX).collect()
    }
}

impl LogFile {
    fn at(path: PathBuf) -> io::Result<Self> {
        let metadata = path.metadata()?;
        Ok(Self {
            length: metadata.len(),
            modified: metadata.modified()?,
            end: read_before(&path, metadata.len(), END_BYTES)?,
            path,
        })
    }
}

/// Writes `texts` below `folder`, without secrets. Blocks.
pub(crate) fn keep(texts: &[(String, Vec<u8>)], folder: &Path) -> io::Result<()> {
    for (name, text) in texts {
        let path = folder.join(name);
        fs::create_dir_all(path.with_file_name(""))?;
        fs::write(path, &*readable::masked(&String::from_utf8_lossy(text)))?;
    }
    Ok(())
}

fn read_before(path: &Path, end: u64, most: u64) -> io::Result<Vec<u8>> {
    let mut bytes = vec![0; usize::try_from(most.min(end)).map_err(io::Error::other)?];
    File::open(path)?.read_exact_at(&mut bytes, end.saturating_sub(most))?;
    Ok(bytes)
}
