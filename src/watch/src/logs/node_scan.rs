//! Searches the log of one node, and the log files of that node which its application does not name.

use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
};

use trellis_logs::{Finding, Scan, Scope, naming_advice, unnamed_logs, unread_reason};

/// The lengths of the log of a node and of its unnamed files.
#[derive(Debug, Clone, Default)]
pub(super) struct NodeMark {
    log: u64,
    unnamed: BTreeMap<PathBuf, u64>,
}

#[derive(Debug)]
pub(super) struct NodeScan {
    log: PathBuf,
    text: String,
    since: NodeMark,
    scan: Scan,
    /// By the path of the copy.
    unnamed: BTreeMap<PathBuf, UnnamedScan>,
    /// Why its log files could not all be read.
    unread: Option<String>,
}

#[derive(Debug)]
struct UnnamedScan {
    scan: Scan,
    /// The reason for an unknown result, if the file has the text.
    doubt: String,
}

impl NodeMark {
    /// `None` if the node has no `log` yet.
    pub(super) fn now(log: &Path) -> Option<Self> {
        let unnamed = unnamed_logs(log).into_iter().filter_map(|(_, copy)| {
            let length = copy.metadata().ok()?.len();
            Some((copy, length))
        });
        Some(Self {
            log: log.metadata().ok()?.len(),
            unnamed: unnamed.collect(),
        })
    }
}

impl NodeScan {
    pub(super) fn new(log: PathBuf, text: &str, since: NodeMark) -> Self {
        Self {
            log,
            text: text.to_owned(),
            scan: Scan::new(text, since.log, Scope::AllStarts),
            since,
            unnamed: BTreeMap::new(),
            unread: None,
        }
    }

    /// Reads what is new, one chunk for each item.
    pub(super) fn read(&mut self) -> Box<dyn Iterator<Item = ()> + Send + '_> {
        self.unread = unread_reason(&self.log);
        for (name, copy) in unnamed_logs(&self.log) {
            let since = self.since.unnamed.get(&copy).copied().unwrap_or_default();
            self.unnamed.entry(copy).or_insert_with(|| UnnamedScan {
                scan: Scan::new(&self.text, since, Scope::AllStarts),
                doubt: format!(
                    "the text is only in its file {name}; {}",
                    naming_advice(&name)
                ),
            });
        }
        let unnamed = self
            .unnamed
            .iter_mut()
            .flat_map(|(copy, file)| file.scan.read(copy));
        Box::new(self.scan.read(&self.log).chain(unnamed))
    }

    pub(super) fn finding(&self) -> Finding<'_> {
        let mut unnamed = self.unnamed.values();
        let doubt = unnamed.find_map(|file| file.scan.line().and(Some(file.doubt.as_str())));
        match (self.scan.finding(), doubt.or(self.unread.as_deref())) {
            (Finding::Absent, Some(reason)) => Finding::Unknown(reason),
            (finding, _) => finding,
        }
    }

    pub(super) fn line(&self) -> Option<&str> {
        let mut unnamed = self.unnamed.values();
        self.scan
            .line()
            .or_else(|| unnamed.find_map(|file| file.scan.line()))
    }

    pub(super) fn reads(&self) -> u64 {
        self.scan.reads()
    }
}
