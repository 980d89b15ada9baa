//! The table of trials, which is the whole state of a search.
//!
//! Its file has a header, and then one line of JSON for each entry. Lines are only appended, so a killed search loses no result.

use std::{
    collections::HashSet,
    fmt,
    fs::{self, File, OpenOptions, TryLockError},
    io::{BufRead as _, BufReader, Read as _, Write as _},
    path::{Path, PathBuf},
};

use readable::counted;
use serde::{Deserialize, Serialize, de::IgnoredAny};
use trellis_bootstrap::CallCount;
use trellis_sessions::Reach;

use crate::{
    SearchError,
    error::{Extent, cannot_write},
    outages::Outage,
    points::{Crash, Crashes},
    subject::Subject,
    verdict::is_same_symptom,
};

const FILE: &str = "trials.ndjson";
/// The format that this release writes, and the newest that it reads.
const VERSION: u32 = 1;

#[derive(Serialize, Deserialize)]
struct Header {
    version: u32,
    first_seed: u64,
    #[serde(flatten)]
    subject: Subject,
}

/// What takes the place of the random step in one run.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Trial {
    /// The faults that this seed stands for.
    Seed(u64),
    /// No crash; the run lists the file calls. The number tells such runs apart.
    Profile(usize),
    Crashes(Crashes),
    Outage(Outage),
}

/// The state of the other nodes when the victim of a crash point returns.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Peers {
    /// They can refill it.
    Healthy,
    /// They lag or are down, so its disk decides.
    Lagging,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "outcome", rename_all = "snake_case")]
pub(crate) enum Outcome {
    Passed,
    Failed {
        /// The same for trials that fail in the same way.
        symptom: String,
    },
    /// The node did not get to its crash point.
    NotReached,
    NoResult {
        reason: String,
    },
}

/// A trial that has ended.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Row {
    pub(crate) trial: Trial,
    pub(crate) seed: u64,
    #[serde(flatten)]
    pub(crate) outcome: Outcome,
    /// The number of faults that have happened.
    pub(crate) faults: usize,
    pub(crate) took_ms: u64,
    /// For a crash point in a cluster.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) peers: Option<Peers>,
    /// For a scenario with clients.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) reach: Option<Reach>,
    /// Its run, if that is kept.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) folder: Option<PathBuf>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) calls: Vec<Calls>,
    /// Set if a saved state was checked in place of the last crash: the other crashes that leave the same files.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) same: Option<Vec<Crash>>,
}

/// The file calls of one node in one phase of a trial.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Calls {
    /// Its role, such as `the leader`, or else its name.
    pub(crate) node: String,
    /// In a profile, the kind of a node without a role; empty for the default one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) kind: Option<String>,
    pub(crate) phase: Phase,
    pub(crate) counts: Vec<CallCount>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Phase {
    Workload,
    /// From a crash until the node is ready again.
    Recovery,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(tag = "type", rename_all = "snake_case")]
#[expect(clippy::large_enum_variant, reason = "nearly all entries are trials")]
pub(crate) enum Entry {
    Trial(Row),
    /// A failure was shrunk, with this result.
    Finding {
        symptom: String,
        text: String,
    },
    /// The failures so far with this symptom came from a shortened wait. Their trials count as not run.
    Withdrawal {
        symptom: String,
    },
}

pub(crate) struct Table {
    path: PathBuf,
    /// Locked, so that two searches cannot share it.
    file: File,
    pub(crate) first_seed: u64,
    entries: Entries,
}

#[derive(Default)]
struct Entries {
    rows: Vec<Row>,
    /// The symptom and the text of each finding.
    findings: Vec<(String, String)>,
}

impl Trial {
    pub(crate) fn crashes(&self) -> Option<&Crashes> {
        match self {
            Self::Crashes(crashes) => Some(crashes),
            _ => None,
        }
    }
}

impl Row {
    pub(crate) fn is_profile(&self) -> bool {
        matches!(self.trial, Trial::Profile(_))
    }

    pub(crate) fn has_result(&self) -> bool {
        matches!(self.outcome, Outcome::Passed | Outcome::Failed { .. })
    }

    /// The crashes of its trial, and those for which its state stands too.
    pub(crate) fn all_crashes(&self) -> Vec<Crashes> {
        let Trial::Crashes(crashes) = &self.trial else {
            return Vec::new();
        };
        let others = self.same.iter().flatten();
        let others = others.map(|it| crashes.with_last(it.clone()));
        [crashes.clone()].into_iter().chain(others).collect()
    }

    /// What a passed trial has reached, for the end of its line.
    pub(crate) fn reached(&self) -> String {
        let Some(reach) = self.reach.filter(|_| self.outcome == Outcome::Passed) else {
            return String::new();
        };
        let writes = if reach.is_empty {
            "no write during its fault".to_owned()
        } else {
            format!("{} during faults", counted(reach.writes, "write"))
        };
        match reach.leader_changes {
            0 => format!("; {writes}"),
            changes => format!("; {writes}, {} of leader", counted(changes, "change")),
        }
    }
}

/// How many runs a search has made, without its profiles.
#[derive(Clone, Copy, Default)]
pub(crate) struct Runs {
    pub(crate) states: usize,
    pub(crate) trials: usize,
    /// The saved states that are still to be checked.
    pub(crate) states_left: usize,
}

impl Runs {
    pub(crate) fn of(rows: &[Row]) -> Self {
        let mut runs = Self::default();
        runs.add(rows);
        runs
    }

    pub(crate) fn add(&mut self, rows: &[Row]) {
        for row in rows.iter().filter(|it| !it.is_profile()) {
            let is_repeated = matches!(&row.trial, Trial::Crashes(it) if it.is_again);
            if row.same.is_none() {
                self.trials += 1;
            } else if !is_repeated || row.outcome != Outcome::Passed {
                self.states += 1;
            }
        }
    }
}

/// Such as `20 states and 1 trial`, or `5 of 20 states (25 %)`.
impl fmt::Display for Runs {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut states = counted(self.states + self.states_left, "state");
        if self.states_left > 0 {
            let percent = 100 * self.states / (self.states + self.states_left);
            states = format!("{} of {states} ({percent} %)", self.states);
        }
        let trials = counted(self.trials, "trial");
        match (self.states + self.states_left, self.trials) {
            (0, _) => write!(f, "{trials}"),
            (_, 0) => write!(f, "{states}"),
            _ => write!(f, "{states} and {trials}"),
        }
    }
}

impl Table {
    /// Continues the table in `folder`, or begins one with `first_seed`. Adds the results of the tables in `others`.
    pub(crate) fn open(
        folder: &Path,
        others: &[PathBuf],
        subject: &Subject,
        first_seed: u64,
    ) -> Result<Self, SearchError> {
        let merged = others.iter().map(|other| {
            let path = other.join(FILE);
            let text = fs::read(&path).map_err(|error| cannot_read(&path, &error))?;
            Ok(parse(&path, whole_lines(&text), subject)?.1)
        });
        let merged: Vec<Entries> = merged.collect::<Result<_, SearchError>>()?;
        let mut table = Self::lock(folder, first_seed)?;
        table.load(subject)?;
        for entries in merged {
            table.merge(entries)?;
        }
        Ok(table)
    }

    pub(crate) fn rows(&self) -> &[Row] {
        &self.entries.rows
    }

    /// The failed trials, grouped by their symptom, in the order in which those have appeared.
    pub(crate) fn failures(&self) -> Vec<(&str, Vec<&Row>)> {
        let mut groups: Vec<(&str, Vec<&Row>)> = Vec::new();
        for row in self.rows() {
            let Outcome::Failed { symptom } = &row.outcome else {
                continue;
            };
            match groups
                .iter_mut()
                .find(|(known, _)| is_same_symptom(known, symptom))
            {
                Some((_, rows)) => rows.push(row),
                None => groups.push((symptom, vec![row])),
            }
        }
        groups
    }

    /// The result of shrinking a failure with this symptom.
    pub(crate) fn finding(&self, symptom: &str) -> Option<&str> {
        let mut findings = self.entries.findings.iter();
        let (_, text) = findings.find(|(known, _)| is_same_symptom(known, symptom))?;
        Some(text)
    }

    pub(crate) fn add(&mut self, entry: Entry) -> Result<(), SearchError> {
        self.append(&entry)?;
        self.entries.add(entry);
        Ok(())
    }

    /// Adds what only this search is to know.
    pub(crate) fn add_unsaved(&mut self, entry: Entry) {
        self.entries.add(entry);
    }

    fn lock(folder: &Path, first_seed: u64) -> Result<Self, SearchError> {
        let path = folder.join(FILE);
        fs::create_dir_all(folder).map_err(cannot_write(folder))?;
        let file = OpenOptions::new()
            .read(true)
            .append(true)
            .create(true)
            .open(&path);
        let file = file.map_err(cannot_write(&path))?;
        // Some network file systems have no locks, which is no reason to refuse them.
        if matches!(file.try_lock(), Err(TryLockError::WouldBlock)) {
            return Err(SearchError::new(format!(
                "another search is using {}; give each shard a folder of its own",
                path.display()
            )));
        }
        Ok(Self {
            path,
            file,
            first_seed,
            entries: Entries::default(),
        })
    }

    fn load(&mut self, subject: &Subject) -> Result<(), SearchError> {
        let mut text = Vec::new();
        let read = self.file.read_to_end(&mut text);
        read.map_err(|error| cannot_read(&self.path, &error))?;
        let whole = whole_lines(&text);
        if !whole.is_empty() {
            (self.first_seed, self.entries) = parse(&self.path, whole, subject)?;
        }
        let cut = self.file.set_len(whole.len() as u64);
        cut.map_err(cannot_write(&self.path))?;
        if whole.is_empty() {
            self.append(&Header {
                version: VERSION,
                first_seed: self.first_seed,
                subject: subject.clone(),
            })?;
        } else if !whole.ends_with(b"\n") {
            let ended = self.file.write_all(b"\n");
            ended.map_err(cannot_write(&self.path))?;
        }
        Ok(())
    }

    /// Adds what it lacks, so that merging twice changes nothing.
    fn merge(&mut self, other: Entries) -> Result<(), SearchError> {
        let identity = |row: &Row| (row.trial.clone(), row.seed, row.took_ms);
        let known: HashSet<_> = self.rows().iter().map(identity).collect();
        for row in other.rows {
            if !known.contains(&identity(&row)) {
                self.add(Entry::Trial(row))?;
            }
        }
        for (symptom, text) in other.findings {
            if self.finding(&symptom).is_none() {
                self.add(Entry::Finding { symptom, text })?;
            }
        }
        Ok(())
    }

    fn append(&mut self, value: &impl Serialize) -> Result<(), SearchError> {
        let line = serde_json::to_string(value)? + "\n";
        let written = self.file.write_all(line.as_bytes());
        written.map_err(cannot_write(&self.path))
    }
}

impl Entries {
    fn add(&mut self, entry: Entry) {
        match entry {
            Entry::Trial(row) => self.rows.push(row),
            Entry::Finding { symptom, text } => self.findings.push((symptom, text)),
            Entry::Withdrawal { symptom } => {
                let withdrawn = Outcome::Failed { symptom };
                self.rows.retain(|row| row.outcome != withdrawn);
            }
        }
    }
}

/// The first seed of the table in `folder`, if there is a readable one.
pub(crate) fn first_seed_in(folder: &Path) -> Option<u64> {
    let file = BufReader::new(File::open(folder.join(FILE)).ok()?);
    let header: Header = serde_json::from_str(&file.lines().next()?.ok()?).ok()?;
    Some(header.first_seed)
}

/// Leaves out a last line that a kill or a full disk has cut short. An editor may have left a whole one without its end.
fn whole_lines(text: &[u8]) -> &[u8] {
    let last_break = text.iter().rposition(|byte| *byte == b'\n');
    let (ended, last) = text.split_at(last_break.map_or(0, |at| at + 1));
    let is_whole = serde_json::from_slice::<IgnoredAny>(last).is_ok();
    if is_whole { text } else { ended }
}

/// The first seed and the entries of a table about `subject`.
fn parse(path: &Path, text: &[u8], subject: &Subject) -> Result<(u64, Entries), SearchError> {
    #[derive(Deserialize)]
    struct Versioned {
        version: u32,
    }

    let refused = |problem: String| {
        let text = format!("cannot resume {}: {problem}", path.display());
        SearchError::new(text).affecting(Extent::Series)
    };
    let damaged = |number: usize, error| refused(format!("line {number} is damaged: {error}"));
    let mut lines = text.split_inclusive(|byte| *byte == b'\n');
    let first = lines.next().unwrap_or_default();
    let Versioned { version } = serde_json::from_slice(first).map_err(|error| damaged(1, error))?;
    if version > VERSION {
        return Err(refused(format!(
            "it has format {version}, and this release reads up to {VERSION}; use a newer Trellis"
        )));
    }
    let header: Header = serde_json::from_slice(first).map_err(|error| damaged(1, error))?;
    if let Some(difference) = subject.difference(&header.subject) {
        return Err(refused(format!(
            "{difference}; begin a search in another folder"
        )));
    }
    let mut entries = Entries::default();
    for (number, line) in (2..)
        .zip(lines)
        .filter(|(_, line)| !line.trim_ascii().is_empty())
    {
        entries.add(serde_json::from_slice(line).map_err(|error| damaged(number, error))?);
    }
    Ok((header.first_seed, entries))
}

/// Refuses the path of a table in place of that of its folder.
pub(crate) fn require_folder(path: &Path) -> Result<(), SearchError> {
    if path.is_file() {
        return Err(SearchError::new(format!(
            "{} is a file; give --resume the folder of the search",
            path.display()
        )));
    }
    Ok(())
}

fn cannot_read(path: &Path, error: &std::io::Error) -> SearchError {
    SearchError::new(format!("cannot read {}: {error}", path.display()))
}

#[cfg(test)]
mod tests;
