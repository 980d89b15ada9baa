//! What a backend reports about the process, container or pod of a node.

use std::{collections::BTreeMap, fmt, time::Duration};

use trellis_domain::EndpointName;

use crate::{Address, LogTail};

/// The process, container or pod that runs a node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Instance {
    /// Its name for display, such as `pid 4711`.
    pub label: String,
    /// The addresses for the harness, by endpoint name; each start can change a published port or a port-forward. Empty if they are unchanged.
    pub addresses: BTreeMap<EndpointName, Address>,
}

/// The result of a stop.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StopReport {
    /// How long the node took to end.
    pub took: Duration,
    /// Whether it had to be killed.
    pub forced: bool,
    /// The signal, if the node crashed during the stop, such as `killed by signal 11 (SIGSEGV)`.
    pub crash: Option<String>,
}

/// The end of a process that was not requested.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ExitReport {
    /// The status, such as `exit code 1` or `killed by signal 9 (SIGKILL)`.
    pub status: String,
    /// The end of its log.
    pub log: LogTail,
    /// A port of the node on which another process listens.
    pub taken_port: Option<u16>,
}

impl fmt::Display for ExitReport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.status)?;
        if let Some(port) = self.taken_port {
            write!(f, "; another process listens on its port {port}")?;
        }
        write!(f, "\n{}", self.log)
    }
}

/// A process that listens on a port of a node and does not belong to the node.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct ForeignListener {
    /// The port.
    pub port: u16,
    /// The process, for display.
    pub process: String,
}

impl ForeignListener {
    /// `process` listens on `port`.
    pub fn new(port: u16, process: String) -> Self {
        Self { port, process }
    }
}
