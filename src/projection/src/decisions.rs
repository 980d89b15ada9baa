//! Decisions of operators and nodes about the views of a group, stored in one key-value bucket.
//!
//! The bucket holds one [`ViewPlan`] for each type of views, the announcement of each node, its
//! format and its source.
//! Every copy, every new generation and every verification follows the plan, so all of them come to the same views.
//! A plan is changed by compare-and-set, by the node that received the request.
//!
//! The key `format` of the bucket is `1`; a bucket without it has that version too.
//! With any other value a node writes nothing to the bucket, follows none of its decisions, and is not ready.
//! The same holds if the key `source` names another stream or other subjects than the settings of
//! the node (see `source`).

mod bucket;
mod source;

use std::{
    collections::{BTreeMap, BTreeSet},
    time::{SystemTime, UNIX_EPOCH},
};

use serde::{Deserialize, Serialize};
use thiserror::Error;

pub(crate) use self::bucket::Bucket;
use crate::{
    manifest::{ProgramText, Projection},
    quarantine::PoisonPolicy,
    stream::StreamError,
    types::{ViewTable, ViewType},
};

/// A decision of an operator. `projection` is a view type.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, clap::Subcommand)]
#[serde(tag = "decision", rename_all = "kebab-case")]
pub enum Decision {
    /// Continue without an event that cannot be applied. Events that wait for it are applied.
    Drop {
        /// The type of the views.
        projection: ViewType,
        /// The sequence of the event.
        sequence: u64,
    },
    /// Build a new generation with the program in the node's manifest, while the current one is served.
    Rebuild {
        /// The type of the views.
        projection: ViewType,
        /// The first event that is read.
        #[serde(default = "first_sequence")]
        #[arg(long, default_value_t = 1)]
        from: u64,
    },
    /// Serve another generation: a new one, or the previous one to roll back.
    #[command(name = "cutover")]
    Serve {
        /// The type of the views.
        projection: ViewType,
        /// The generation.
        generation: u32,
    },
    /// Remove a generation that is not served.
    Retire {
        /// The type of the views.
        projection: ViewType,
        /// The generation.
        generation: u32,
    },
    /// Continue without events that the stream removed before they were read.
    AcceptGap {
        /// The type of the views.
        projection: ViewType,
    },
}

fn first_sequence() -> u64 {
    1
}

impl Decision {
    /// The type of the views.
    pub fn projection(&self) -> &ViewType {
        match self {
            Self::Drop { projection, .. }
            | Self::Rebuild { projection, .. }
            | Self::Serve { projection, .. }
            | Self::Retire { projection, .. }
            | Self::AcceptGap { projection } => projection,
        }
    }
}

/// Why a decision was refused.
#[derive(Debug, Error)]
pub enum DecisionError {
    /// There are no such views.
    #[error("unknown projection {0}")]
    Unknown(ViewType),
    /// There is no such generation.
    #[error("unknown generation {0}")]
    NoGeneration(ViewTable),
    /// The generation is served.
    #[error("{0} is served; serve another generation first")]
    Served(ViewTable),
    /// The generation is not complete.
    #[error("{0} has not caught up on all shards; wait, or see projection status")]
    NotComplete(ViewTable),
    /// The plan of the views was not known in time, or others kept changing it.
    #[error("the plan of these views is not available; see projection status, and try again")]
    Late,
    /// The bucket cannot be used.
    #[error("cannot store the decision")]
    Bucket(#[from] StreamError),
}

/// The decisions about the views of one type.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct ViewPlan {
    /// The generation that queries are answered from.
    pub served: u32,
    /// All generations, also retired ones.
    pub generations: BTreeMap<u32, GenerationPlan>,
    /// Events that are skipped if they cannot be applied.
    #[serde(default)]
    pub dropped: BTreeSet<u64>,
    /// Events before this one may be missing.
    #[serde(default)]
    pub gap: u64,
}

/// The decisions about one generation.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct GenerationPlan {
    /// The program.
    pub program: ProgramText,
    /// The hash of the program.
    pub hash: String,
    /// The handling of events that cannot be applied.
    pub policy: PoisonPolicy,
    /// The first event to read.
    pub from: u64,
    /// Its state.
    pub state: GenerationState,
}

/// The state of a generation.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum GenerationState {
    /// It is served, or will be served.
    Kept,
    /// It was served, and is kept up to date for a while.
    Old {
        /// When it was replaced, in seconds since 1970.
        since: u64,
    },
    /// Its views are removed.
    Retired,
}

/// Seconds since 1970.
pub(crate) fn now() -> u64 {
    let now = SystemTime::now().duration_since(UNIX_EPOCH);
    now.unwrap_or_default().as_secs()
}

impl ViewPlan {
    /// The plan of a new type of views.
    pub(crate) fn first(projection: &Projection) -> Self {
        let number = projection.table.generation.max(1);
        Self {
            served: number,
            generations: [(number, GenerationPlan::of(projection, 1))].into(),
            dropped: BTreeSet::new(),
            gap: 0,
        }
    }

    fn newest(&self) -> u32 {
        self.generations.keys().last().copied().unwrap_or(0)
    }

    /// Adds a generation for `projection`, above all others.
    fn add(&mut self, projection: &Projection, from: u64) {
        let number = projection.table.generation.max(self.newest() + 1);
        let generation = GenerationPlan::of(projection, from);
        self.generations.insert(number, generation);
    }

    /// The plan with the projection that a manifest declares; `None` if nothing changes.
    ///
    /// A new program, a new poison policy or a higher number starts a generation. A known program does not: its node may not be updated yet.
    pub(crate) fn with(&self, projection: &Projection) -> Option<Self> {
        let hash = projection.program.hash();
        let mut known = self.generations.values();
        let is_known = known.any(|known| known.hash == hash && known.policy == projection.policy);
        if is_known && projection.table.generation <= self.newest() {
            return None;
        }
        let mut plan = self.clone();
        plan.add(projection, 1);
        Some(plan)
    }

    /// The plan with the decisions of a migrated store; `None` if the generation that the store serves has no place in it.
    ///
    /// If the group does not know that generation, it is served: the plan was made by a node without these views.
    pub(crate) fn joined(mut self, migrated: &Self) -> Option<Self> {
        let own = migrated.generations.get(&migrated.served)?;
        let known = self.generations.get(&migrated.served);
        if known.is_some_and(|it| it.hash != own.hash || it.state == GenerationState::Retired) {
            return None;
        }
        let is_new = known.is_none();
        for (number, generation) in &migrated.generations {
            let entry = self.generations.entry(*number);
            entry.or_insert_with(|| generation.clone());
        }
        if is_new {
            self.serve(migrated.served);
        }
        self.dropped.extend(&migrated.dropped);
        Some(self)
    }

    /// Serves `generation` from now on.
    pub(crate) fn serve(&mut self, generation: u32) {
        let before = std::mem::replace(&mut self.served, generation);
        if let Some(before) = self.generations.get_mut(&before) {
            before.state = GenerationState::Old { since: now() };
        }
        if let Some(served) = self.generations.get_mut(&generation) {
            served.state = GenerationState::Kept;
        }
    }

    /// Retires generations that were served until `keep_old` seconds ago.
    pub(crate) fn retire_old(&mut self, keep_old: u64) {
        let now = now();
        for generation in self.generations.values_mut() {
            if let GenerationState::Old { since } = generation.state
                && now.saturating_sub(since) >= keep_old
            {
                generation.state = GenerationState::Retired;
            }
        }
    }

    /// The plan after `decision`.
    ///
    /// # Errors
    /// The decision is refused.
    pub(crate) fn decided(
        &self,
        decision: &Decision,
        known: &DecisionContext<'_>,
    ) -> Result<Self, DecisionError> {
        let view_type = decision.projection();
        let table = |generation| ViewTable::new(view_type, generation);
        let mut plan = self.clone();
        match decision {
            Decision::Drop { sequence, .. } => drop(plan.dropped.insert(*sequence)),
            Decision::AcceptGap { .. } => plan.gap = plan.gap.max(known.last + 1),
            Decision::Rebuild { from, .. } => {
                let projection = known
                    .projection
                    .ok_or_else(|| DecisionError::Unknown(view_type.clone()))?;
                plan.add(projection, (*from).max(1));
            }
            Decision::Serve { generation, .. } => {
                let table = table(*generation);
                let found = plan.generations.get(generation);
                if found.is_none_or(|found| found.state == GenerationState::Retired) {
                    return Err(DecisionError::NoGeneration(table));
                }
                if !(known.is_complete)(&table) {
                    return Err(DecisionError::NotComplete(table));
                }
                if *generation != plan.served {
                    plan.serve(*generation);
                }
            }
            Decision::Retire { generation, .. } => {
                let table = table(*generation);
                if *generation == plan.served {
                    return Err(DecisionError::Served(table));
                }
                let Some(found) = plan.generations.get_mut(generation) else {
                    return Err(DecisionError::NoGeneration(table));
                };
                found.state = GenerationState::Retired;
            }
        }
        Ok(plan)
    }
}

/// The state of the node that takes a decision.
pub(crate) struct DecisionContext<'k> {
    /// The projection in its manifest.
    pub(crate) projection: Option<&'k Projection>,
    /// The last sequence of the stream. An accepted gap includes it, since the stream may remove more events meanwhile.
    pub(crate) last: u64,
    /// Whether every shard of a generation has a copy that has caught up.
    pub(crate) is_complete: &'k dyn Fn(&ViewTable) -> bool,
}

impl GenerationPlan {
    fn of(projection: &Projection, from: u64) -> Self {
        Self {
            program: projection.text.clone(),
            hash: projection.program.hash().to_owned(),
            policy: projection.policy,
            from,
            state: GenerationState::Kept,
        }
    }
}

#[cfg(test)]
mod tests;
