//! Copies a feature, its application files, and the files that these name, such as scripts and drivers.

use std::{
    collections::{BTreeMap, BTreeSet},
    env, fs, io, iter,
    os::unix::fs::MetadataExt as _,
    path::{Component, Path, PathBuf},
};

use readable::masked_source;
use trellis_report::{has_unmaskable_secret, looks_private};
use trellis_sessions::{TRIAL_COPY, TRIAL_FILE};
use trellis_settings::{Dialect, Settings};

const BYTES_MAX: u64 = 16 << 20;
/// The endings of scripts, which are no data although they are not executable.
const SCRIPTS: [&str; 9] = ["py", "sh", "js", "mjs", "cjs", "ts", "rb", "pl", "lua"];

/// The copy, in which the files have the same places relative to each other.
pub(super) struct Project {
    /// The working folder in the bundle; empty, unless files lie outside of the original one.
    pub(super) current: PathBuf,
    /// The feature and the application files, relative to that.
    pub(super) given: Vec<PathBuf>,
    /// The other copies, relative to the bundle.
    pub(super) others: Vec<PathBuf>,
    /// Each with the reason.
    pub(super) left_out: Vec<String>,
}

impl Project {
    /// A scenario `lacks_secret` if it failed before it recorded one. That secret cannot be masked, and any data file may have it. Blocks.
    pub(super) fn copy(
        feature: &Path,
        sources: &[PathBuf],
        named: &BTreeSet<PathBuf>,
        lacks_secret: bool,
        target: &Path,
    ) -> io::Result<Self> {
        let current = env::current_dir()?;
        let given = iter::once(feature).chain(sources.iter().map(AsRef::as_ref));
        let given: Vec<_> = given.map(|it| normal(&current.join(it))).collect();
        let usual_mode = given[0].metadata().map_or(0, |it| it.mode());
        let named: BTreeSet<_> = named.iter().map(|it| normal(&current.join(it))).collect();
        let others = named
            .iter()
            .filter(|it| !given.contains(it) && !it.ends_with("trellis.toml"));
        let mut files = BTreeMap::new();
        let mut left_out = Vec::new();
        let mut room = BYTES_MAX;
        for path in given.iter().chain(others) {
            let usual_mode = (!given.contains(path)).then_some(usual_mode);
            match read(path, room, usual_mode, lacks_secret) {
                Ok(bytes) => {
                    room = room.saturating_sub(bytes.len() as u64);
                    files.insert(path.clone(), bytes);
                }
                Err(reason) => {
                    left_out.push(format!("{}: {reason}", relative(path, &current).display()));
                }
            }
        }
        let root = current
            .ancestors()
            .find(|root| files.keys().all(|it| it.starts_with(root)))
            .unwrap_or(&current);
        let top = Path::new(if root == current { "" } else { "project" });
        let place = |path| top.join(relative(path, root));
        fs::create_dir_all(target.join(place(&current)))?;
        for (path, bytes) in &files {
            write(path, bytes, &target.join(place(path)))?;
        }
        let mut copies: Vec<PathBuf> = given.iter().map(|it| relative(it, &current)).collect();
        let name = feature.file_name().unwrap_or_default().to_string_lossy();
        if name.starts_with(TRIAL_FILE) {
            let copy = target.join(place(&given[0]));
            fs::rename(&copy, copy.with_file_name(TRIAL_COPY))?;
            copies[0].set_file_name(TRIAL_COPY);
        }
        let others = files.keys().filter(|it| !given.contains(it));
        Ok(Self {
            current: place(&current),
            given: copies,
            others: others.map(|it| place(it)).collect(),
            left_out,
        })
    }

    /// Writes settings that have only the dialect. The original ones may have credentials, and their paths lead out of the folder.
    pub(super) fn replace_settings(
        &mut self,
        settings: &Settings,
        target: &Path,
    ) -> io::Result<()> {
        let dialect = match settings.dialect() {
            Dialect::LogosQa => "chain.dialect = \"logos-qa\"\n",
            Dialect::Trellis => "",
        };
        let note = "trellis.toml: its nodes and clusters may have credentials";
        self.left_out
            .extend(settings.file().map(|_| note.to_owned()));
        fs::write(target.join(&self.current).join("trellis.toml"), dialect)
    }
}

/// The content of a file, or why it stays out. One that fewer users can read than files of the `usual_mode` is private.
fn read(
    path: &Path,
    room: u64,
    usual_mode: Option<u32>,
    lacks_secret: bool,
) -> io::Result<Vec<u8>> {
    let metadata = path.metadata()?;
    if !metadata.is_file() || metadata.len() > room {
        return Err(io::Error::other("too large"));
    }
    let bytes = fs::read(path)?;
    let is_secret = |usual_mode: u32| {
        let is_program = metadata.mode() & 0o100 != 0 || is_script(path);
        let is_toml = path.extension().is_some_and(|it| it == "toml");
        has_unmaskable_secret(&bytes)
            || !is_program
                && (looks_private(path, metadata.mode(), usual_mode) || lacks_secret && !is_toml)
    };
    if usual_mode.is_some_and(is_secret) {
        return Err(io::Error::other("it may be secret"));
    }
    Ok(bytes)
}

fn write(original: &Path, bytes: &[u8], copy: &Path) -> io::Result<()> {
    // The record of the run comes first.
    if copy.exists() {
        return Ok(());
    }
    fs::create_dir_all(copy.with_file_name(""))?;
    match str::from_utf8(bytes) {
        Ok(text) => fs::write(copy, &*masked_source(text))?,
        Err(_) => fs::write(copy, bytes)?,
    }
    fs::set_permissions(copy, original.metadata()?.permissions())
}

/// An absolute `path` without `..`.
fn normal(path: &Path) -> PathBuf {
    let mut normal = PathBuf::new();
    for part in path.components() {
        match part {
            Component::ParentDir => _ = normal.pop(),
            part => normal.push(part),
        }
    }
    normal
}

fn relative(path: &Path, base: &Path) -> PathBuf {
    let pairs = iter::zip(path, base);
    let common = pairs.take_while(|(one, other)| one == other).count();
    let up = base.components().skip(common).map(|_| Component::ParentDir);
    up.chain(path.components().skip(common)).collect()
}

pub(super) fn is_script(path: &Path) -> bool {
    path.extension()
        .is_some_and(|end| SCRIPTS.iter().any(|it| end == *it))
}
