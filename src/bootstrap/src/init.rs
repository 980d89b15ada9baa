//! Runs initialisation commands where a node runs, with its folders.

use std::{
    collections::BTreeMap,
    fs::{self, File},
    io::Read as _,
    path::PathBuf,
    time::Duration,
};

use trellis_clock::timeout;
use trellis_domain::NodeName;
use trellis_logs::node_log;

use crate::{ArtifactFile, DynError, LogTail, NodeCommand, NodeControl, backend::RunEnd};

/// The size limit of the output of a command.
const OUTPUT_BYTES_MAX: u64 = 16 << 20;

/// The named outputs of the initialisation of a node. They may be secret.
pub type InitOutputs = BTreeMap<String, serde_json::Value>;

/// Runs commands for one node that has not started yet.
pub struct InitRunner<'a> {
    pub(crate) control: &'a dyn NodeControl,
    pub(crate) node: &'a NodeName,
    /// The time limit of each command.
    pub(crate) within: Duration,
    /// Whether the backend prefers the image of a command to its program.
    pub(crate) uses_images: bool,
    /// The file for the output of a command that has failed.
    pub(crate) log: PathBuf,
}

/// The end of an initialisation command.
#[derive(Debug, Clone)]
pub struct InitOutcome {
    /// Why it failed, such as `exit code 1`.
    pub failure: Option<String>,
    /// Its standard output and standard error, which pods do not keep apart.
    pub output: String,
}

impl InitRunner<'_> {
    /// Replaces the configuration files of the node.
    ///
    /// # Errors
    /// The backend failed.
    pub async fn configure(&self, files: &[ArtifactFile]) -> Result<(), DynError> {
        Ok(self.control.configure(self.node, files).await?)
    }

    /// Keeps the `output` of a failed command with the run, and returns the lines for its message. It must not be secret.
    pub fn keep_output(&self, output: &str) -> LogTail {
        let output = readable::masked(output);
        let kept = fs::create_dir_all(self.log.with_file_name(""))
            .and_then(|()| fs::write(&self.log, &*output));
        LogTail {
            source: kept.map_or_else(
                |error| format!("cannot keep all: {error}"),
                |()| self.log.display().to_string(),
            ),
            lines: node_log::report(output.as_bytes(), &[]),
        }
    }

    /// Runs `command` to its end. In an image, its program is searched by its file name.
    ///
    /// # Errors
    /// A program that cannot be run, or too much output.
    pub async fn run(&self, mut command: NodeCommand) -> Result<InitOutcome, DynError> {
        if self.uses_images && command.image.is_some() {
            let name = command.program.as_ref().and_then(|path| path.file_name());
            command.program = name.map(Into::into);
        }
        // Not the log of the node, which is kept with the run: the output may be a key.
        let file = tempfile::NamedTempFile::new()?;
        let run = self.control.run(self.node, &command, file.path());
        let failure = match timeout(self.within, run).await {
            Ok(report) => Some(report?.status).filter(|it| *it != RunEnd::of_code(0).status),
            Err(_) => Some(format!(
                "no end within {:?}, the readiness deadline",
                self.within
            )),
        };
        let mut output = Vec::new();
        let mut reader = File::open(file.path())?.take(OUTPUT_BYTES_MAX + 1);
        if reader.read_to_end(&mut output)? as u64 > OUTPUT_BYTES_MAX {
            return Err(format!("it printed more than {OUTPUT_BYTES_MAX} bytes").into());
        }
        let output = String::from_utf8_lossy(&output).into_owned();
        Ok(InitOutcome { failure, output })
    }
}
