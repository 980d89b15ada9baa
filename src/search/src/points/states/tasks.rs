//! Turns the moments of a recording into crashes with names, and groups those that leave equal files.

use std::collections::{BTreeMap, HashMap, HashSet};

use trellis_bootstrap::Loss;
use trellis_harness::Offer;

use super::{Action, Actions, Crash, Crashes, Kind, Name, Queue, kind_of};
use crate::table::Phase;

/// The recovery from a later call has no more to show, and its checks have more to read.
const RECOVERED_NTH_MAX: u32 = 8;

#[expect(
    clippy::large_enum_variant,
    reason = "a member on the heap is as large"
)]
pub(super) enum Task {
    /// Checks the one state that all these crashes leave.
    Check(Vec<Member>),
    /// Checks a state, and records its start.
    Recovery {
        start: Member,
        /// The calls of that start that no recording has had, if the task is for their sake.
        missing: Vec<Name>,
        /// How often the workload makes the call of its crash.
        calls: u64,
    },
}

/// One crash at one moment.
#[derive(Clone)]
pub(super) struct Member {
    pub(super) crashes: Crashes,
    pub(super) kind: Kind,
    /// The number of its state for the worker.
    pub(super) state: usize,
    /// The number of operations that had ended by then.
    pub(super) operations: usize,
}

pub(super) struct Source<'a> {
    pub(super) node: &'a str,
    pub(super) actions: Actions,
    pub(super) queue: &'a Queue<'a>,
}

impl Member {
    /// The name and the action of its first crash.
    pub(super) fn crash(&self) -> (Name, Action) {
        let Crashes { node, first, .. } = &self.crashes;
        (Name::of(node, Phase::Workload, first), first.action)
    }
}

impl Source<'_> {
    /// The tasks for an `offer` of the workload, or of the `start` from a state. `recorded` has the calls of all recorded starts.
    pub(super) fn tasks_of(
        &self,
        start: Option<Member>,
        offer: &Offer,
        recorded: &mut HashSet<Name>,
    ) -> Vec<Task> {
        let Some(start) = start else {
            let members = self.members(None, offer);
            return self
                .recoveries(&members)
                .chain(self.checks(members))
                .collect();
        };
        // A third crash is not tried.
        if start.crashes.second.is_some() {
            return Vec::new();
        }
        let names = offer.calls.iter();
        let names = names.filter_map(|it| self.queue.name_of(self.node, Phase::Recovery, it));
        if !offer.moments.is_empty() {
            recorded.extend(names);
            return self
                .checks(self.members(Some(&start.crashes), offer))
                .collect();
        }
        let missing: Vec<Name> = names.filter(|it| !recorded.contains(it)).collect();
        Vec::from_iter((!missing.is_empty()).then(|| self.recovery(start, missing)))
    }

    /// The crashes that the options allow, each with the content of its state. They follow the `first` one, if there is one.
    fn members(&self, first: Option<&Crashes>, offer: &Offer) -> Vec<(u64, Member)> {
        let phase = first.map_or(Phase::Workload, |_| Phase::Recovery);
        // A glob counts the calls of all names that it matches.
        let mut counts = HashMap::<(Name, bool), HashMap<&str, u64>>::new();
        let mut members = Vec::new();
        for (moment, operations) in &offer.moments {
            let Some(name) = self.queue.name_of(self.node, phase, &moment.call) else {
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
                    node: self.node.to_owned(),
                    first: first.map_or_else(|| crash.clone(), |it| it.first.clone()),
                    second: first.map(|_| crash),
                    is_again: false,
                    stops: false,
                };
                if self.queue.allows(&crashes) {
                    let member = Member {
                        kind: kind_of(&crashes),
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

    fn checks(&self, members: Vec<(u64, Member)>) -> impl Iterator<Item = Task> {
        // In the order of their first moments.
        let mut indices = HashMap::new();
        let mut groups: Vec<Vec<Member>> = Vec::new();
        for (content, member) in members {
            if self.queue.is_in_shard(&member.kind.0) {
                let index = *indices.entry(content).or_insert(groups.len());
                groups.resize_with(indices.len(), Vec::new);
                groups[index].push(member);
            }
        }
        groups.into_iter().map(Task::Check)
    }

    /// One for each name and action. Any shard may need any of them for its points of the recovery.
    fn recoveries(&self, members: &[(u64, Member)]) -> impl Iterator<Item = Task> + use<> {
        let mut starts = BTreeMap::new();
        for (_, member) in members {
            let crash = &member.crashes.first;
            if (crash.is_after || !crash.is_plain()) && crash.nth <= RECOVERED_NTH_MAX {
                starts.insert(member.crash(), member.clone());
            }
        }
        let tasks = starts.into_values().map(|it| self.recovery(it, Vec::new()));
        tasks.collect::<Vec<_>>().into_iter()
    }

    fn recovery(&self, start: Member, missing: Vec<Name>) -> Task {
        Task::Recovery {
            calls: self.queue.names.count(&start.kind.0.0),
            start,
            missing,
        }
    }
}
