//! The keys of `[replica]` that a file [implies](crate::AppFile::implies). Each counts only if the nodes report its value.

use std::collections::{BTreeMap, BTreeSet};

use trellis_domain::{KindName, NodeName};
use trellis_requests::{Answer, RequestError};

use super::ReplicaState;
use crate::file::replica::ReplicaField;

/// What the polls of one cluster have shown about the implied keys.
#[derive(Debug, Default)]
pub struct ImpliedKeys {
    /// Kinds can be different versions of a system, so one does not speak for another.
    reported: BTreeSet<(ReplicaField, Option<KindName>)>,
    /// For each running node, the keys that no node of its kind has reported.
    lacking: BTreeMap<NodeName, BTreeSet<ReplicaField>>,
}

impl ImpliedKeys {
    /// Whether the cluster is judged as if its file lacked this key.
    pub fn is_dropped(&self, field: ReplicaField) -> bool {
        self.lacking.values().any(|it| it.contains(&field))
    }

    /// Learns from a poll, and takes the dropped keys out of all its `states`, so that these can be compared.
    ///
    /// A state becomes an error if it lacks a value that its kind has reported.
    pub fn apply(&mut self, states: &mut BTreeMap<NodeName, Result<ReplicaState, String>>) {
        for state in states.values().flatten() {
            let found = state.implied.iter().filter(|(_, read)| read.is_ok());
            self.reported
                .extend(found.map(|(field, _)| (*field, state.kind.clone())));
        }
        self.lacking.retain(|name, _| states.contains_key(name));
        for (name, result) in states.iter_mut() {
            let Ok(state) = result else { continue };
            let lacking = self.lacking_in(state).unwrap_or_else(|problem| {
                *result = Err(problem);
                BTreeSet::new()
            });
            self.lacking.insert(name.clone(), lacking);
        }
        let dropped: BTreeSet<_> = self.lacking.values().flatten().collect();
        for (name, result) in states {
            let Ok(state) = result else { continue };
            for field in &dropped {
                match field {
                    ReplicaField::Id => state.id = name.to_string(),
                    ReplicaField::Leader => state.leader = None,
                    ReplicaField::Term => state.term = None,
                    ReplicaField::Applied => state.applied = None,
                    ReplicaField::Digest => state.digest = None,
                    ReplicaField::Voters => state.voters = None,
                }
            }
        }
    }

    fn lacking_in(&self, state: &ReplicaState) -> Result<BTreeSet<ReplicaField>, String> {
        let mut lacking = BTreeSet::new();
        for (&field, read) in &state.implied {
            let Err(problem) = read else { continue };
            let is_reported = self.reported.contains(&(field, state.kind.clone()));
            match field {
                // A node without a leader may leave this value out, and so may a primary that others can name.
                ReplicaField::Leader
                    if is_reported || state.leads && !lacking.contains(&ReplicaField::Id) => {}
                _ if is_reported => return Err(problem.clone()),
                _ => _ = lacking.insert(field),
            }
        }
        Ok(lacking)
    }
}

/// Whether the outcome of a request shows which values the node has. That of a silent or busy node does not.
pub(crate) fn is_telling(outcome: &Result<Answer, RequestError>) -> bool {
    match outcome {
        Ok(answer) => !matches!(answer.status, 408 | 429 | 500 | 502..600),
        Err(error) => matches!(error, RequestError::Filter { .. }),
    }
}
