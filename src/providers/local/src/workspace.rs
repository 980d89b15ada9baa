//! A private temporary folder and the commands that work in it, for a run without a cluster.
//!
//! Like a cluster, a workspace is recorded in the run ledger and its processes have a label. So
//! `trellis clean` removes both after the harness was killed.

use std::{
    env,
    fs::DirBuilder,
    io,
    os::unix::fs::DirBuilderExt as _,
    path::{Path, PathBuf},
    process::{Command, ExitStatus},
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use tokio::{task::spawn_blocking, time::timeout};
use trellis_bootstrap::{RunLedger, backend::LedgerEntry};
use trellis_domain::{NodeName, RunId};

use crate::{
    errors::BACKEND,
    folder,
    label::Label,
    reap::{ENDED_WITHIN, FOLDER},
    spawner::Spawner,
    survivors,
};

/// A folder that only this user can open. Dropping it ends its commands and removes it.
#[derive(Debug)]
pub struct Workspace {
    root: PathBuf,
    ledger: Arc<RunLedger>,
    entry: LedgerEntry,
    spawner: Spawner,
    commands: AtomicU64,
}

impl Workspace {
    /// Creates a workspace in the temporary folder, with its ledger in the folder `state`.
    pub fn create(state: &Path, run: RunId) -> io::Result<Self> {
        let name = format!("trellis-{:012x}", fastrand::u64(..1 << 48));
        let root = env::temp_dir().canonicalize()?.join(name);
        let spawner = Spawner::new()?;
        let ledger = Arc::new(RunLedger::open(state, run).map_err(io::Error::other)?);
        let entry = LedgerEntry::record(&ledger, BACKEND, FOLDER, &root.to_string_lossy());
        let workspace = Self {
            entry: entry.map_err(io::Error::other)?,
            commands: AtomicU64::new(0),
            root,
            ledger,
            spawner,
        };
        DirBuilder::new().mode(0o700).create(&workspace.root)?;
        folder::mark(&workspace.root, workspace.ledger.run()).map_err(io::Error::other)?;
        Ok(workspace)
    }

    /// The path of the folder, without symbolic links.
    pub fn path(&self) -> &Path {
        &self.root
    }

    /// Runs `command`, and then ends every process that it has started, including daemons.
    ///
    /// Returns `None` if the command itself had not ended after `limit`.
    pub async fn run(
        &self,
        mut command: Command,
        limit: Duration,
    ) -> io::Result<Option<ExitStatus>> {
        let number = self.commands.fetch_add(1, Ordering::Relaxed);
        let name: NodeName = format!("command-{number}")
            .parse()
            .map_err(io::Error::other)?;
        let label = self.label().node(&name);
        command.envs(label.variables());
        let spawned = self.spawner.spawn(label.mark(), || Ok(command)).await;
        let mut process = spawned.map_err(io::Error::other)??;
        let ended = timeout(limit, process.ended()).await.ok().transpose()?;
        if ended.is_none() {
            process.process().kill();
        }
        let sweep = spawn_blocking({
            let label = label.clone();
            move || survivors::end_all(&label, ENDED_WITHIN)
        });
        let sweep = sweep.await?;
        if !sweep.left.is_empty() {
            let left = sweep.left.join(", ");
            return Err(io::Error::other(format!("cannot end {left}")));
        }
        process.ended().await?;
        let status = process.collect()?;
        if !sweep.ended.is_empty() {
            // A store would take a zombie for the owner of its lock file.
            spawn_blocking(move || survivors::reap_all(&label, ENDED_WITHIN)).await?;
        }
        Ok(ended.map(|()| status))
    }

    fn label(&self) -> Label {
        Label::run(self.ledger.run().clone()).cluster("workspace")
    }
}

impl Drop for Workspace {
    fn drop(&mut self) {
        let run = self.ledger.run();
        // After an interrupt, commands may still be running and writing to the folder.
        let mut left = survivors::end_all(&Label::run(run.clone()), ENDED_WITHIN).left;
        let removed = folder::remove_marked(&self.root, run);
        left.extend(removed.err().map(|error| error.to_string()));
        // Whatever is left stays in the ledger, for `trellis clean`.
        self.entry.release(left);
        let _ = self.ledger.close();
    }
}
