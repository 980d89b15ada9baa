//! Power loss, sync faults and clocks of a node, in the terms of its supervisor.

use std::{fmt::Write as _, ops::Range, path::PathBuf, sync::Arc};

use readable::abridged;
use trellis_domain::Operation;
use trellis_supervisor::{Loss, Scope, Supervisor, SupervisorError, Syncs, Undone};

use crate::{DynError, FaultSupport, Interference};

/// The number of files that a report names.
const SHOWN_MAX: usize = 3;
/// The number of files with their ranges, and that of the ranges in one list.
const RANGES_MAX: usize = 8;

/// The calls that are intercepted in a cluster.
#[derive(Debug, Clone, Copy)]
pub struct Supervision {
    syncs: bool,
    clocks: bool,
    keeps_power: bool,
}

impl Supervision {
    /// `None` if nodes need no supervisor, and so run untraced.
    pub fn of(support: &FaultSupport) -> Option<Self> {
        (support.syncs || support.clocks).then_some(Self {
            syncs: support.syncs,
            clocks: support.clocks,
            keeps_power: support.keeps_power,
        })
    }

    /// The scope of the supervisor of a node with this `data` folder.
    pub fn scope(self, data: PathBuf) -> Scope {
        let mut scope = Scope::new(self.syncs.then_some(data), self.clocks);
        scope.keeps_power = self.keeps_power;
        scope
    }
}

/// The `supervisor` of a node, if it intercepts what `operation` needs.
///
/// # Errors
/// It does not, or there is none.
pub fn require(
    supervisor: Option<(Supervision, Arc<Supervisor>)>,
    operation: Operation,
) -> Result<Arc<Supervisor>, DynError> {
    let covers = |supervision: &Supervision| match operation {
        Operation::SetClock => supervision.clocks,
        _ => supervision.syncs,
    };
    let missing = || {
        format!(
            "it was started without support for this fault; a step in Rust must declare Operation::{operation:?}"
        )
    };
    Ok(supervisor.filter(|it| covers(&it.0)).ok_or_else(missing)?.1)
}

/// As [`NodeControl::interfere`](crate::NodeControl::interfere). Blocks.
pub fn interfere(supervisor: &Supervisor, how: Interference) -> Result<(), DynError> {
    let syncs = match how {
        Interference::ClockOffset(nanoseconds) => return Ok(supervisor.set_clock(nanoseconds)?),
        Interference::SlowSyncs(delay) => Syncs::Slow(delay),
        Interference::FailingSyncs => Syncs::Failing,
        Interference::NormalSyncs => Syncs::Normal,
    };
    Ok(supervisor.set_syncs(syncs).map(drop)?)
}

/// As [`NodeControl::changed_calls`](crate::NodeControl::changed_calls). Blocks.
pub fn changed_calls(supervisor: &Supervisor, operation: Operation) -> Result<u64, DynError> {
    if operation != Operation::SetClock {
        return Ok(supervisor.disturbed_syncs()?);
    }
    let report = supervisor.clock()?;
    match &report.unpatched[..] {
        [] => Ok(report.reads),
        programs => Err(format!("a part of it sees the true time: {}", programs.join("; ")).into()),
    }
}

/// As [`NodeControl::undo_writes`](crate::NodeControl::undo_writes), for any `loss`. Blocks.
pub fn undo(supervisor: &Supervisor, loss: Loss) -> Result<Option<String>, DynError> {
    match supervisor.undo(loss) {
        Err(SupervisorError::NoWrites { .. }) => Ok(None),
        undone => Ok(Some(describe(&undone?))),
    }
}

/// The effect of a power loss, in words.
pub fn describe(undone: &Undone) -> String {
    let bytes: u64 = undone.files.iter().map(|it| it.bytes).sum();
    let mut text = match undone.oldest.filter(|_| !undone.files.is_empty()) {
        None => "no unsynced write was undone".to_owned(),
        Some(age) => {
            let files = names(undone.files.iter().map(|it| &it.path));
            format!("undid {bytes} unsynced bytes, up to {age:.1?} old, in {files}")
        }
    };
    let replacements = undone.files.iter().filter(|it| it.is_replacement);
    let replacements: Vec<PathBuf> = replacements.map(|it| it.path.clone()).collect();
    for (files, what) in [
        (
            &undone.names,
            "undid the changes of names that no sync had followed",
        ),
        (
            &replacements,
            "replaced without a sync, which ext4 usually hides",
        ),
        (&undone.incomplete, "could not undo all writes"),
    ] {
        if !files.is_empty() {
            // Writing to a string cannot fail.
            let _ = write!(text, "; {what}: {}", names(files.iter()));
        }
    }
    let files = undone.ranges.iter().map(|file| {
        let (kept, dropped) = (listed(&file.kept), listed(&file.dropped));
        format!(
            "of the unsynced bytes of {}, kept {kept} and dropped {dropped}, which leaves it {} bytes long",
            file.path.display(),
            file.size
        )
    });
    if !undone.ranges.is_empty() {
        let _ = write!(text, "; {}", abridged(files, "; ", RANGES_MAX));
    }
    text
}

/// Such as `0-4095, 8192-9000`, with the last byte of each.
fn listed(ranges: &[Range<u64>]) -> String {
    if ranges.is_empty() {
        return "none".to_owned();
    }
    let ranges = ranges
        .iter()
        .map(|it| format!("{}-{}", it.start, it.end - 1));
    abridged(ranges, ", ", RANGES_MAX)
}

pub(crate) fn names<'a>(paths: impl ExactSizeIterator<Item = &'a PathBuf>) -> String {
    abridged(paths.map(|it| it.display()), ", ", SHOWN_MAX)
}
