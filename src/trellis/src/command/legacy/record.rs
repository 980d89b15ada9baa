//! The records of `run --record`: folders in `<state>/records`, which stay until `history rm`.
//!
//! `record.json` describes a record, and its writer holds `lock`. The data are in `views/` if 9009a13 wrote them, else in the run folder `latest`.

use std::{
    cmp::Reverse,
    fs::{self, DirBuilder, File, TryLockError},
    io,
    os::unix::fs::DirBuilderExt as _,
    path::{Path, PathBuf},
    time::{SystemTime, UNIX_EPOCH},
};

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use trellis_report::EventReader;

use crate::command::exit::{FAILED, Failure, NOT_FOUND};

const ABOUT: &str = "record.json";
const LOCK: &str = "lock";
/// The format of `record.json`; also of one without `version`.
const VERSION: u64 = 1;
/// The number of records of one cluster that can begin in one second.
const SAME_SECOND_MAX: u32 = 100;

/// The content of `record.json`. Times are in milliseconds since 1970.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct About {
    pub(super) run: String,
    pub(super) cluster: String,
    pub(super) app: String,
    /// The observations besides the states of nodes.
    pub(super) observed: Vec<String>,
    pub(super) nats_url: String,
    pub(super) own_server: bool,
    pub(super) address: Option<String>,
    pub(super) pid: u32,
    pub(super) begun_ms: u64,
    pub(super) ended_ms: Option<u64>,
    /// Why it ended.
    pub(super) how: Option<String>,
    #[serde(default)]
    pub(super) is_cut_off: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Condition {
    Live,
    Ended,
    Killed,
}

impl Condition {
    pub(super) fn of(is_live: bool, ended_ms: Option<u64>) -> Self {
        match (is_live, ended_ms) {
            (true, _) => Self::Live,
            (false, Some(_)) => Self::Ended,
            (false, None) => Self::Killed,
        }
    }

    /// The words that scripts compare with.
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Live => "goes on",
            Self::Ended => "ended",
            Self::Killed => "killed",
        }
    }
}

#[derive(Debug)]
pub(super) struct Record {
    pub(super) folder: PathBuf,
    pub(super) about: About,
    pub(super) condition: Condition,
}

impl Record {
    /// Creates a record of `about.cluster`. It is live until the returned lock is dropped.
    pub(super) fn create(state: &Path, mut about: About) -> Result<(Self, File), Failure> {
        let (parent, now) = (records(state), SystemTime::now());
        let failed = |error| failed("create a record in", &parent, error);
        let mut private = DirBuilder::new();
        private.mode(0o700);
        private.recursive(true).create(&parent).map_err(failed)?;
        let time = humantime::format_rfc3339_seconds(now).to_string();
        let time = time.replace(['-', ':', 'Z'], "").replace('T', "-");
        let first = format!("{}-{time}", about.cluster);
        let later = (2..SAME_SECOND_MAX).map(|number| format!("{first}-{number}"));
        for run in std::iter::once(first.clone()).chain(later) {
            let folder = parent.join(&run);
            match private.recursive(false).create(&folder) {
                Err(error) if error.kind() == io::ErrorKind::AlreadyExists => continue,
                created => created.map_err(failed)?,
            }
            let lock = File::create_new(folder.join(LOCK)).map_err(failed)?;
            lock.lock().map_err(failed)?;
            (about.run, about.begun_ms, about.pid) = (run, millis(now), std::process::id());
            let record = Self {
                folder,
                about,
                condition: Condition::Live,
            };
            record.save()?;
            return Ok((record, lock));
        }
        Err(failed(io::ErrorKind::AlreadyExists.into()))
    }

    /// Notes the end, and why it came.
    pub(super) fn end(&mut self, how: &str) -> Result<(), Failure> {
        self.about.ended_ms = Some(millis(SystemTime::now()));
        self.about.how = Some(how.to_owned());
        self.save()
    }

    /// Replaces `record.json` atomically.
    fn save(&self) -> Result<(), Failure> {
        let (file, new) = (self.folder.join(ABOUT), self.folder.join("record.json.new"));
        let written = fs::write(&new, format!("{:#}", json!(self.about)));
        let saved = written.and_then(|()| fs::rename(&new, &file));
        saved.map_err(|error| failed("write", &file, error))
    }

    /// All readable records, the newest first, and why the others are not.
    pub(super) fn all(state: &Path) -> Result<(Vec<Self>, Vec<Failure>), Failure> {
        let (mut all, mut unreadable) = (Vec::new(), Vec::new());
        for name in names(state)? {
            let folder = records(state).join(name);
            match Self::open(&folder) {
                Ok(record) => all.push(record),
                // It is being created.
                Err(_) if is_locked(&folder) && !folder.join(ABOUT).exists() => {}
                Err(failure) => unreadable.push(failure),
            }
        }
        all.sort_by_key(|record| Reverse(record.about.begun_ms));
        Ok((all, unreadable))
    }

    /// The record called `wanted`, the newest of the cluster `wanted`, or the only one whose name begins so.
    pub(super) fn find(state: &Path, wanted: &str) -> Result<Option<Self>, Failure> {
        let open = |name: &str| Self::open(&records(state).join(name)).map(Some);
        let mut names = names(state)?;
        names.retain(|name| name.starts_with(wanted));
        if names.iter().any(|name| name == wanted) {
            return open(wanted);
        }
        let mut all = Self::all(state)?.0.into_iter();
        match (all.find(|it| it.about.cluster == wanted), &names[..]) {
            (Some(newest), _) => Ok(Some(newest)),
            (None, []) => Ok(None),
            (None, [only]) => open(only),
            (None, several) => Err(unknown(wanted, several)),
        }
    }

    fn open(folder: &Path) -> Result<Self, Failure> {
        let about = read_about(folder)?.and_then(|it| Ok(serde_json::from_value::<About>(it)?));
        let about = about.map_err(|error| damaged(folder, ABOUT, &error))?;
        Ok(Self {
            folder: folder.to_owned(),
            condition: Condition::of(is_locked(folder), about.ended_ms),
            about,
        })
    }

    /// Removes the record with the whole name `name`, even if it is damaged.
    pub(super) fn remove(state: &Path, name: &str) -> Result<(), Failure> {
        let (names, folder) = (names(state)?, records(state).join(name));
        if !names.iter().any(|known| known == name) {
            return Err(unknown(name, &names));
        }
        if is_locked(&folder) {
            let text = format!("the record {name} is being written; end its run first");
            return Err(Failure::new(FAILED, text));
        }
        drop(read_about(&folder)?);
        let first = EventReader::open(&run_folder(&folder)).and_then(|mut it| it.next_event());
        match first {
            Err(newer) if newer.source.kind() == io::ErrorKind::Unsupported => Err(newer.into()),
            _ => fs::remove_dir_all(&folder).map_err(|error| failed("remove", &folder, error)),
        }
    }

    pub(super) fn to_json(&self) -> Value {
        let mut about = json!(self.about);
        about["condition"] = json!(self.condition.name());
        about["folder"] = json!(self.folder.to_string_lossy());
        about
    }
}

pub(super) fn records(state: &Path) -> PathBuf {
    state.join("records")
}

/// The run folder in the folder of a record.
pub(super) fn run_folder(record: &Path) -> PathBuf {
    record.join("latest")
}

/// Milliseconds since 1970.
pub(super) fn millis(time: SystemTime) -> u64 {
    let since = time.duration_since(UNIX_EPOCH).unwrap_or_default();
    u64::try_from(since.as_millis()).unwrap_or(u64::MAX)
}

/// The failure for an unreadable `file` of the record in `folder`.
pub(super) fn damaged(folder: &Path, file: &str, error: &io::Error) -> Failure {
    let name = folder.file_name().unwrap_or_default().display();
    let file = folder.join(file);
    let text = format!(
        "the record {name} is damaged: cannot read {}: {error}; `trellis history rm {name}` removes it",
        file.display()
    );
    Failure::new(FAILED, text)
}

pub(super) fn failed(action: &str, path: &Path, error: io::Error) -> Failure {
    let text = format!("cannot {action} {}: {error}", path.display());
    Failure::new(FAILED, text)
}

/// Reads `record.json`. The outer error is a later version, the inner one a damaged file.
fn read_about(folder: &Path) -> Result<io::Result<Value>, Failure> {
    let file = folder.join(ABOUT);
    let about = fs::read(&file).and_then(|text| Ok(serde_json::from_slice::<Value>(&text)?));
    match about.as_ref().ok().and_then(|it| it["version"].as_u64()) {
        Some(found) if found > VERSION => {
            let text = format!(
                "{} has format version {found}, but this program reads up to version {VERSION}; upgrade Trellis",
                file.display()
            );
            Err(Failure::new(FAILED, text))
        }
        _ => Ok(about),
    }
}

/// The names of all records, sorted.
fn names(state: &Path) -> Result<Vec<String>, Failure> {
    let folder = records(state);
    let entries = match fs::read_dir(&folder) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
        entries => entries.and_then(Iterator::collect::<io::Result<Vec<_>>>),
    };
    let entries = entries.map_err(|error| failed("list", &folder, error))?;
    let names = entries.iter().map(|entry| entry.file_name().into_string());
    let mut names: Vec<String> = names.flatten().collect();
    names.sort();
    Ok(names)
}

fn unknown(wanted: &str, names: &[String]) -> Failure {
    let known = match &names[names.len().saturating_sub(5)..] {
        [] => "there are none".to_owned(),
        last => format!("use a whole name, such as {}", last.join(", ")),
    };
    Failure::new(NOT_FOUND, format!("there is no record {wanted:?}; {known}"))
}

fn is_locked(folder: &Path) -> bool {
    let lock = File::open(folder.join(LOCK));
    lock.is_ok_and(|lock| matches!(lock.try_lock_shared(), Err(TryLockError::WouldBlock)))
}
