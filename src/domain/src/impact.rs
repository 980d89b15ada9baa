//! What each operation does to its node. The timeline, the hooks and the check before a run all read this table.

use self::Change::{Down, Impaired, Paused, Resumed, Started, Unchanged};
use crate::{Operation, Operation as Op};

/// The row of one operation.
#[derive(Debug, Clone, Copy)]
pub struct Impact {
    change: Change,
    /// What hooks are told. They expect a stop, a kill or a pause before a node may go silent.
    pub announced_as: Operation,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Change {
    Down,
    Paused,
    /// The node runs, but may be unable to serve. The same operation also ends that, so only its step can tell which it does.
    Impaired,
    Started,
    Resumed,
    Unchanged,
}

impl Impact {
    /// The table. It has no wildcard, so a new operation does not compile without its row.
    pub fn of(operation: Operation) -> Self {
        let (change, announced_as) = match operation {
            Op::Stop | Op::Kill => (Down, operation),
            Op::CutPower => (Down, Op::Kill),
            Op::Pause => (Paused, operation),
            Op::InjectDeclared | Op::DisturbSyncs => (Impaired, Op::Pause),
            Op::DisturbNetwork | Op::LimitDisk => (Impaired, operation),
            // A patch ends with a restart, and the stop within a restart is an operation of its own.
            Op::Start | Op::Restart | Op::PatchConfig => (Started, operation),
            Op::Resume => (Resumed, operation),
            // Only a removal is announced. The kill that follows it is an operation of its own.
            Op::ChangeMembership => (Unchanged, Op::Stop),
            Op::Query
            | Op::Submit
            | Op::ReadLogs
            | Op::SaveData
            | Op::RestoreData
            | Op::DamageData
            | Op::SetClock
            | Op::TraceFiles => (Unchanged, operation),
        };
        Self {
            change,
            announced_as,
        }
    }

    /// Whether the node has no process afterwards.
    pub fn takes_down(self) -> bool {
        self.change == Down
    }

    /// Whether the node cannot respond afterwards.
    pub fn silences(self) -> bool {
        matches!(self.change, Down | Paused)
    }

    /// Whether the node may fail its clients afterwards.
    pub fn disturbs(self) -> bool {
        matches!(self.change, Down | Paused | Impaired)
    }

    /// Whether the node has a new process afterwards.
    pub fn starts(self) -> bool {
        self.change == Started
    }

    /// Whether it undoes an `earlier` operation on the same node.
    pub fn heals(self, earlier: Operation) -> bool {
        let changes = (Self::of(earlier).change, self.change);
        matches!(changes, (Down | Paused, Started) | (Paused, Resumed))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_silencing_operation_is_announced_as_a_stop_kill_or_pause() {
        let operations = [
            Op::CutPower,
            Op::InjectDeclared,
            Op::DisturbSyncs,
            Op::ChangeMembership,
            Op::Restart,
        ];
        let told = operations.map(|it| Impact::of(it).announced_as);
        assert_eq!(
            told,
            [Op::Kill, Op::Pause, Op::Pause, Op::Stop, Op::Restart]
        );
    }

    #[test]
    fn a_start_heals_a_pause_too_but_no_full_disk() {
        let faults = [Op::CutPower, Op::Pause, Op::LimitDisk];
        let healed_by = |later| faults.map(|fault| Impact::of(later).heals(fault));
        assert_eq!(healed_by(Op::Start), [true, true, false]);
        assert_eq!(healed_by(Op::Resume), [false, true, false]);
    }
}
