//! Power loss, sync faults and clocks of local nodes, in the terms of their supervisor.

use std::{fmt::Write as _, path::PathBuf};

use trellis_bootstrap::{DynError, FaultSupport, Interference, ProviderError};
use trellis_domain::Operation;
use trellis_supervisor::{Scope, Supervisor, SupervisorError, Syncs, Undone};

use crate::deployer::unusable;

/// The number of files that a report names.
const SHOWN_MAX: usize = 3;

/// The calls that are intercepted in a cluster.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Supervision {
    syncs: bool,
    clocks: bool,
}

impl Supervision {
    /// `None` if nodes need no supervisor, and so run untraced.
    pub(crate) fn of(support: &FaultSupport) -> Option<Self> {
        let (syncs, clocks) = (support.syncs, support.clocks);
        (syncs || clocks).then_some(Self { syncs, clocks })
    }

    /// Tries whether this machine can trace nodes. Blocks.
    pub(crate) fn check() -> Result<(), ProviderError> {
        trellis_supervisor::check().map_err(|error| unusable(error.to_string()))
    }

    /// The supervisor of a node with this `data` folder. Blocks.
    pub(crate) fn start(self, data: PathBuf) -> Result<Supervisor, SupervisorError> {
        Supervisor::start(Scope::new(self.syncs.then_some(data), self.clocks))
    }

    pub(crate) fn covers(self, operation: Operation) -> bool {
        match operation {
            Operation::SetClock => self.clocks,
            _ => self.syncs,
        }
    }
}

pub(crate) fn interfere(supervisor: &Supervisor, how: Interference) -> Result<(), DynError> {
    let syncs = match how {
        Interference::ClockOffset(nanoseconds) => return Ok(supervisor.set_clock(nanoseconds)?),
        Interference::SlowSyncs(delay) => Syncs::Slow(delay),
        Interference::FailingSyncs => Syncs::Failing,
        Interference::NormalSyncs => Syncs::Normal,
        _ => return Err("this backend does not know that fault".into()),
    };
    Ok(supervisor.set_syncs(syncs).map(drop)?)
}

pub(crate) fn changed_calls(
    supervisor: &Supervisor,
    operation: Operation,
) -> Result<u64, DynError> {
    if operation != Operation::SetClock {
        return Ok(supervisor.disturbed_syncs()?);
    }
    let report = supervisor.clock()?;
    match &report.unpatched[..] {
        [] => Ok(report.reads),
        programs => Err(format!("a part of it sees the true time: {}", programs.join("; ")).into()),
    }
}

pub(crate) fn undo(supervisor: &Supervisor) -> Result<Option<String>, DynError> {
    match supervisor.undo() {
        Err(SupervisorError::NoWrites { .. }) => Ok(None),
        undone => Ok(Some(describe(&undone?))),
    }
}

fn describe(undone: &Undone) -> String {
    let bytes: u64 = undone.files.iter().map(|it| it.bytes).sum();
    let mut text = match undone.oldest.filter(|_| !undone.files.is_empty()) {
        None => "no unsynced write was undone".to_owned(),
        Some(age) => {
            let files = names(undone.files.iter().map(|it| &it.path));
            format!("undid {bytes} unsynced bytes, up to {age:.1?} old, in {files}")
        }
    };
    for (files, why) in [
        (&undone.exempt, "written synchronously"),
        (&undone.mapped, "mapped into memory"),
    ] {
        if !files.is_empty() {
            // Writing to a string cannot fail.
            let _ = write!(text, "; kept what was {why}: {}", names(files.iter()));
        }
    }
    text
}

fn names<'a>(paths: impl ExactSizeIterator<Item = &'a PathBuf>) -> String {
    let more = paths.len().saturating_sub(SHOWN_MAX);
    let names = paths.take(SHOWN_MAX).map(|it| it.display().to_string());
    let more = (more > 0).then(|| format!("{more} more"));
    names.chain(more).collect::<Vec<_>>().join(", ")
}
