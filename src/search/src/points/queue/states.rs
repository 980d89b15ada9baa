//! The entries with a saved state: turns the moments of a recording into crashes with names, and groups those that leave equal files.
//!
//! Each worker has a recording of its own. A state stands for all crashes that leave its files, and through those the workers and the table know what is done.

use std::{
    cell::Cell,
    collections::{BTreeMap, HashMap, HashSet},
};

use trellis_bootstrap::{CallCount, Loss};
use trellis_harness::Offer;

use super::{Action, Crash, Crashes, Entry, Member, Name, Queue, Rank, Saved, Task};
use crate::table::Phase;

/// The recovery from a later call has no more to show, and its checks have more to read.
const RECOVERED_NTH_MAX: u32 = 8;

impl Queue<'_> {
    /// Adds the states that `worker` has saved of its `node`, in the workload or in the start of its last check.
    pub(in crate::points) fn add_offer(&mut self, worker: usize, node: &str, offer: &Offer) {
        let tasks = if let Some(start) = self.checking.remove(&worker) {
            self.tasks_after(start, offer)
        } else {
            let members = self.members(node, None, offer);
            let mut tasks = self.recoveries(&members);
            tasks.extend(self.checks(members));
            tasks
        };
        for task in tasks {
            let floor = Cell::new(Some(Rank::default()));
            self.entries.push(Entry::State(Saved {
                worker,
                task,
                floor,
            }));
        }
    }

    /// The last check of `worker` has had no verdict, and no trial has run the `same` crashes. Another worker may have better luck.
    pub(in crate::points) fn release(&mut self, worker: usize, same: &[Crash]) {
        let member = &self.checking[&worker];
        for crash in same {
            self.progress
                .release(&member.crashes.with_last(crash.clone()));
        }
    }

    pub(in crate::points) fn has_work_for(&self, worker: usize) -> bool {
        let mut own = self.states().filter(|it| it.worker == worker);
        own.any(|it| it.rank(&self.progress).is_some())
    }

    /// Removes the states of a worker that has ended. Returns whether any was still needed.
    pub(in crate::points) fn remove_worker(&mut self, worker: usize) -> bool {
        let is_own = |entry: &mut Entry| entry.state().is_some_and(|it| it.worker == worker);
        let own: Vec<Entry> = self.entries.extract_if(.., is_own).collect();
        let mut leaves_work = false;
        for saved in own.iter().filter_map(Entry::state) {
            if saved.rank(&self.progress).is_none() {
                continue;
            }
            leaves_work = true;
            if let Task::Check(members) = &saved.task
                && members[0].crashes.second.is_some()
            {
                self.progress.release_recovery(&members[0]);
            }
        }
        leaves_work
    }

    /// The number of the saved states that are still to be checked.
    pub(in crate::points) fn states_left(&self) -> usize {
        let chosen = self.states().filter_map(|saved| match &saved.task {
            Task::Check(members) => self.progress.strongest(members),
            Task::Recovery { .. } => None,
        });
        chosen.map(|it| &it.crashes).collect::<HashSet<_>>().len()
    }

    fn states(&self) -> impl Iterator<Item = &Saved> {
        let all = self.entries.iter().filter_map(Entry::state);
        all.filter(|it| it.floor.get().is_some())
    }

    /// The tasks for the `offer` of the `start` from a state.
    fn tasks_after(&mut self, start: Member, offer: &Offer) -> Vec<Task> {
        // A third crash is not tried.
        if start.crashes.second.is_some() {
            return Vec::new();
        }
        let node = &start.crashes.node;
        let name_of = |call| self.name_of(node, Phase::Recovery, call);
        let mut names: Vec<Name> = offer.calls.iter().filter_map(name_of).collect();
        if !offer.moments.is_empty() {
            self.progress.recorded.extend(names);
            return self.checks(self.members(node, Some(&start.crashes), offer));
        }
        names.retain(|it| !self.progress.recorded.contains(it));
        Vec::from_iter((!names.is_empty()).then(|| self.recovery(start, names)))
    }

    /// The name of a `call` of `node` that a row has shown.
    fn name_of(&self, node: &str, phase: Phase, call: &CallCount) -> Option<Name> {
        Some(Name {
            node: node.to_owned(),
            phase,
            call: call.call,
            path: self.data.glob_of(call)?.text,
        })
    }

    /// The crashes that the options allow, each with the content of its state. They follow the `first` one, if there is one.
    fn members(&self, node: &str, first: Option<&Crashes>, offer: &Offer) -> Vec<(u64, Member)> {
        let phase = first.map_or(Phase::Workload, |_| Phase::Recovery);
        // A glob counts the calls of all names that it matches.
        let mut counts = HashMap::<(Name, bool), HashMap<&str, u64>>::new();
        let mut members = Vec::new();
        for (moment, operations) in &offer.moments {
            let Some(name) = self.name_of(node, phase, &moment.call) else {
                continue;
            };
            let counts = counts.entry((name.clone(), moment.is_after)).or_default();
            counts.insert(&moment.call.pattern, moment.call.count);
            let nth = counts.values().sum::<u64>().try_into().unwrap_or(u32::MAX);
            let mut variants = HashMap::<Action, usize>::new();
            for state in &moment.states {
                let action = match state.loss {
                    None if !self.actions.kills => continue,
                    None if state.is_cut => Action::CutWrite,
                    None => Action::Kill,
                    Some(Loss::KeptNames) => Action::KeptNames,
                    Some(Loss::Torn(_)) => Action::Torn,
                    Some(Loss::Reordered(_)) => Action::Reordered,
                    Some(_) => Action::PowerLoss,
                };
                let variant = variants.entry(action).and_modify(|it| *it += 1);
                let crash = Crash {
                    call: name.call,
                    path: name.path.clone(),
                    is_after: moment.is_after,
                    nth,
                    action,
                    stalls: moment.has_stalled,
                    variant: *variant.or_default(),
                };
                let crashes = Crashes {
                    node: node.to_owned(),
                    first: first.map_or_else(|| crash.clone(), |it| it.first.clone()),
                    second: first.map(|_| crash),
                    is_again: false,
                    stops: false,
                };
                if self.allows(&crashes) {
                    let member = Member {
                        point: crashes.point(),
                        crashes,
                        state: state.number,
                        operations: *operations,
                    };
                    members.push((state.content, member));
                }
            }
        }
        members
    }

    fn checks(&self, members: Vec<(u64, Member)>) -> Vec<Task> {
        // In the order of their first moments.
        let mut indices = HashMap::new();
        let mut groups: Vec<Vec<Member>> = Vec::new();
        for (content, member) in members {
            if self.is_in_shard(&member.point) {
                let index = *indices.entry(content).or_insert(groups.len());
                groups.resize_with(indices.len(), Vec::new);
                groups[index].push(member);
            }
        }
        groups.into_iter().map(Task::Check).collect()
    }

    /// One for each name and action. Any shard may need any of them for its points of the recovery.
    fn recoveries(&self, members: &[(u64, Member)]) -> Vec<Task> {
        let mut starts = BTreeMap::new();
        for (_, member) in members {
            let crash = &member.crashes.first;
            if (crash.is_after || !crash.is_plain()) && crash.nth <= RECOVERED_NTH_MAX {
                starts.insert(member.crash(), member.clone());
            }
        }
        let tasks = starts.into_values().map(|it| self.recovery(it, Vec::new()));
        tasks.collect()
    }

    fn recovery(&self, start: Member, missing: Vec<Name>) -> Task {
        Task::Recovery {
            calls: self.names.count(&start.point.0),
            start,
            missing,
        }
    }
}
