//! Remembers the last file calls of a node, and tells which of them a power loss takes.

use std::{
    collections::{BTreeSet, VecDeque},
    ops::Range,
    path::{Path, PathBuf},
};

use super::{Disk, Inspected, inspect::Action};
use crate::{
    CallCount, FileCall, Loss,
    past::{Fate, PastCall, PastCalls},
    points::shown,
};

/// The entries that are remembered.
const ENTRIES_MAX: usize = 500;
/// So many of the last ones are shown, and as many earlier ones that have failed or are lost.
const SHOWN_MAX: usize = 12;

#[derive(Debug, Default)]
pub(super) struct Trail {
    /// Each with the numbers of its changes.
    entries: VecDeque<(PastCall, Range<u64>)>,
    /// What is shown since the last power loss.
    pub(super) at_loss: Option<PastCalls>,
}

impl Inspected {
    /// Its entry, if it is a call in the node's folder.
    pub(super) fn as_past(&self) -> Option<PastCall> {
        let (call, path) = self.point.as_ref()?;
        let target = match &self.action {
            Action::Rename(change, _) => change.places()[1].name.clone(),
            _ => None,
        };
        Some(entry(*call, path, target.filter(|it| it != path)))
    }
}

impl Trail {
    /// Adds a call whose changes have these `numbers`.
    pub(super) fn add(&mut self, call: PastCall, numbers: Range<u64>) {
        if let Some((last, its_numbers)) = self.entries.back_mut()
            && (last.call, &last.path, &last.target, last.fate)
                == (call.call, &call.path, &call.target, call.fate)
        {
            last.count += 1;
            its_numbers.end = numbers.end.max(its_numbers.end);
            return;
        }
        if self.entries.len() == ENTRIES_MAX {
            // A failed call explains what has followed it, however much that is.
            let mut first = self.entries.iter().take(SHOWN_MAX);
            let oldest = first.position(|(it, _)| it.fate == Fate::Kept);
            let index = oldest.unwrap_or(SHOWN_MAX);
            self.entries.remove(index);
            self.entries[index].0.follows_gap = true;
        }
        self.entries.push_back((call, numbers));
    }

    /// Takes back the call that has tried the change `number`, and has changed nothing.
    pub(super) fn retract(&mut self, number: u64) {
        let mut entries = self.entries.iter();
        if let Some(index) = entries.rposition(|(_, numbers)| numbers.contains(&number)) {
            self.entries[index].0.count -= 1;
            if self.entries[index].0.count == 0 {
                self.entries.remove(index);
            }
        }
    }
}

impl Disk {
    /// Notes a call that was not entered: a sync that has waited, or a call that was made to fail.
    pub(crate) fn note_past(&mut self, call: FileCall, path: &Path, fate: Fate) {
        let past = PastCall {
            fate,
            ..entry(call, path, None)
        };
        self.trail.add(past, 0..0);
    }

    /// The new path of the last such `call`, if that is a rename.
    pub(crate) fn last_target(&self, call: &CallCount) -> Option<PathBuf> {
        let mut calls = self.trail.entries.iter().map(|(past, _)| past);
        let last = calls.rfind(|it| it.call == call.call && it.path == call.example)?;
        last.target.clone()
    }

    /// The calls since the start of the node, as its last power loss has left them.
    pub(crate) fn last_calls(&self) -> PastCalls {
        let at_loss = self.trail.at_loss.clone();
        at_loss.unwrap_or_else(|| self.past_calls(None))
    }

    /// The same as a `loss` would leave them now.
    pub(crate) fn past_calls(&self, loss: Option<Loss>) -> PastCalls {
        let (lost, at_stake) = loss.map_or_default(|it| self.numbers_lost_by(it));
        let has =
            |all: &BTreeSet<u64>, numbers: &Range<u64>| all.range(numbers.clone()).next().is_some();
        let first_of_last = self.trail.entries.len().saturating_sub(SHOWN_MAX);
        let mut shown = Vec::new();
        let mut has_gap = false;
        for (index, (past, numbers)) in self.trail.entries.iter().enumerate() {
            let fate = match past.fate {
                _ if has(&lost, numbers) => Fate::Lost,
                _ if has(&at_stake, numbers) => Fate::AtStake,
                own => own,
            };
            has_gap |= past.follows_gap;
            if index < first_of_last && (fate == Fate::Kept || shown.len() >= SHOWN_MAX) {
                has_gap = true;
                continue;
            }
            shown.push(PastCall {
                fate,
                follows_gap: std::mem::take(&mut has_gap),
                ..past.clone()
            });
        }
        PastCalls(shown)
    }

    /// The changes that `loss` takes, and those among which it chooses.
    fn numbers_lost_by(&self, loss: Loss) -> (BTreeSet<u64>, BTreeSet<u64>) {
        let (resizes, writes): (Vec<_>, Vec<_>) = self.log.changes().partition(|it| it.is_resize());
        let mut writes = writes.into_iter().map(|it| it.number).collect();
        let mut lost = BTreeSet::new();
        if self.undoes_names(loss) {
            lost.extend(resizes.into_iter().map(|it| it.number));
            lost.extend(self.folders.numbers());
        }
        if matches!(loss, Loss::All | Loss::KeptNames) {
            lost.append(&mut writes);
        }
        (lost, writes)
    }
}

fn entry(call: FileCall, path: &Path, target: Option<PathBuf>) -> PastCall {
    PastCall {
        call,
        path: shown(path).to_owned(),
        target,
        count: 1,
        follows_gap: false,
        fate: Fate::Kept,
    }
}
