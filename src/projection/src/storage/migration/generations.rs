//! Merges the generations of the shards of format 1 into one plan.
//!
//! Each shard had its own generations and cutovers, so their numbers may differ, and a cutover may have reached only some shards.
//!
//! Generations, cutovers, rollbacks and dropped events are added to the bucket before the node follows it.
//! If the group has retired the served generation, or uses its number for another program, the node keeps its views and waits.
//!
//! - Format 1 remembered a drop only under the policy `halt`. Other dropped events stay out of the views, but `verify` and a rebuild meet them again, until you repeat `projection drop`.
//! - Events that still waited behind a dropped one are applied.
//! - Format 1 kept no event of more than 64 KiB in quarantine. A waiting one is copied from the stream, if that still has it.
//! - Types that the manifest does not declare stay in the original only.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, de::IgnoredAny};

use super::{
    error::MigrationError,
    format_1::{OldCheckpoint, Shard},
};
use crate::{
    decisions::{GenerationPlan, GenerationState, ViewPlan},
    manifest::Projection,
    types::{TenantId, ViewId, ViewTable},
};

/// The generations of one type in one shard.
#[derive(Deserialize)]
pub(super) struct Generations {
    pub(super) served: u32,
    kept: BTreeMap<u32, Generation>,
    #[serde(default)]
    history: Vec<Flip>,
    /// The program that an operator rolled back or gave up.
    rejected: Option<String>,
    /// The highest number that was given up.
    #[serde(default)]
    given_up: u32,
    exchange: Option<Exchange>,
}

#[derive(Deserialize)]
struct Generation {
    state: State,
    program: String,
    /// The position that an in-place rebuild must reach.
    rebuilding: Option<Position>,
    from: Option<u64>,
}

#[derive(Deserialize)]
#[serde(rename_all = "kebab-case")]
enum State {
    Shadow,
    Served,
    Old {
        since: u64,
    },
    Rejected {
        since: u64,
    },
    /// The views of a partial rebuild.
    Side(IgnoredAny),
    Retiring,
}

#[derive(Deserialize)]
struct Position {
    floor: u64,
    stream_created: i128,
}

#[derive(Deserialize)]
struct Flip {
    from: u32,
    to: u32,
}

/// An unfinished replacement of served views by those of the generation `from`, which has all of them.
#[derive(Deserialize)]
pub(super) struct Exchange {
    pub(super) from: u32,
    pub(super) scope: Scope,
}

#[derive(Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Scope {
    Tenant { tenant: TenantId },
    View { tenant: TenantId, id: ViewId },
}

/// A generation of today, with the generations of the shards that it is made of.
pub(super) struct Merged<'s> {
    pub(super) table: ViewTable,
    pub(super) hash: String,
    pub(super) from: u64,
    /// Only those with a checkpoint.
    pub(super) parts: Vec<OldPart<'s>>,
}

/// A generation of one shard.
pub(super) struct OldPart<'s> {
    pub(super) shard: &'s Shard<'s>,
    pub(super) table: ViewTable,
    pub(super) checkpoint: &'s OldCheckpoint,
    pub(super) exchange: Option<&'s Exchange>,
    pub(super) is_complete: bool,
}

#[derive(Clone, Copy)]
struct Entry<'s> {
    shard: &'s Shard<'s>,
    record: &'s Generations,
    number: u32,
    generation: &'s Generation,
}

/// The plan for the type of `declared`, without its dropped events, and the generations that have views.
pub(super) fn merge<'s>(
    shards: &'s [Shard<'s>],
    declared: &Projection,
) -> Result<(ViewPlan, Vec<Merged<'s>>), MigrationError> {
    let view_type = &declared.table.view_type;
    let by_shard: Vec<_> = shards
        .iter()
        .filter_map(|shard| entries(shard, declared))
        .collect();
    let served =
        choose_served(&by_shard).ok_or_else(|| MigrationError::MixedPrograms(view_type.clone()))?;
    let served_number = served.iter().map(|it| it.number).max().unwrap_or(1);
    let mut groups = BTreeMap::from([(served_number, served.clone())]);
    for (entries, served) in by_shard.iter().zip(&served) {
        for entry in entries.iter().filter(|it| it.number != served.number) {
            let group = groups.entry(entry.number).or_default();
            let fits = group
                .iter()
                .all(|it| it.generation.program == entry.generation.program);
            if fits && entry.number != served_number {
                group.push(*entry);
            } else {
                let (shard, generation) = (entry.shard.number, entry.number);
                tracing::warn!(%view_type, shard, generation, "other shards use this number differently; the generation stays in the original store only");
            }
        }
    }
    let mut plan = ViewPlan {
        served: served_number,
        generations: BTreeMap::new(),
        dropped: BTreeSet::new(),
        gap: 0,
    };
    let mut merged = Vec::new();
    for (number, group) in groups {
        let table = ViewTable::new(view_type, number);
        let generation = generation_plan(&table, &group, number == served_number, declared)?;
        merged.push(Merged {
            table,
            hash: generation.hash.clone(),
            from: generation.from,
            parts: group.iter().filter_map(|it| it.part(declared)).collect(),
        });
        plan.generations.insert(number, generation);
    }
    let records: Vec<_> = served.iter().map(|it| it.record).collect();
    add_retired(&mut plan, &records, declared);
    Ok((plan, merged))
}

/// The generations of a shard that have all of its views, or will have; `None` if it does not know the type.
fn entries<'s>(shard: &'s Shard<'s>, declared: &Projection) -> Option<Vec<Entry<'s>>> {
    let record = shard.generations.get(declared.table.view_type.as_str())?;
    let kept = record.kept.iter();
    let kept = kept.filter(|(_, it)| !matches!(it.state, State::Side(_) | State::Retiring));
    let entries = kept.map(|(number, generation)| Entry {
        shard,
        record,
        number: *number,
        generation,
    });
    Some(entries.collect())
}

/// One generation of each shard, all by one program: the served ones, or during a cutover or rollback the earlier ones.
fn choose_served<'s>(by_shard: &[Vec<Entry<'s>>]) -> Option<Vec<Entry<'s>>> {
    let with_program = |program: &str| {
        let chosen = by_shard.iter().map(|entries| {
            let same = entries.iter().filter(|it| it.generation.program == program);
            same.max_by_key(|it| (it.is_served(), !it.is_shadow(), it.number))
                .copied()
        });
        chosen.collect::<Option<Vec<_>>>()
    };
    let served = by_shard.iter().flatten().filter(|it| it.is_served());
    let candidates = served.filter_map(|it| with_program(&it.generation.program));
    candidates.min_by_key(|chosen| {
        let number = chosen.iter().map(|it| it.number).max();
        (chosen.iter().any(Entry::is_shadow), number)
    })
}

impl<'s> Entry<'s> {
    fn is_served(&self) -> bool {
        self.number == self.record.served
    }

    fn is_shadow(&self) -> bool {
        matches!(self.generation.state, State::Shadow)
    }

    fn part(&self, declared: &Projection) -> Option<OldPart<'s>> {
        let view_type = &declared.table.view_type;
        let checkpoint = self.shard.checkpoint(view_type, self.number)?;
        let is_rebuilding = self.generation.rebuilding.as_ref().is_some_and(|goal| {
            goal.stream_created == checkpoint.stream_created && checkpoint.floor < goal.floor
        });
        Some(OldPart {
            shard: self.shard,
            table: ViewTable::new(view_type, self.number),
            checkpoint,
            exchange: self.record.exchange.as_ref().filter(|_| self.is_served()),
            is_complete: !self.is_shadow() && !is_rebuilding,
        })
    }
}

/// The plan of one generation. Format 1 took the poison policy of all generations from the manifest.
fn generation_plan(
    table: &ViewTable,
    group: &[Entry<'_>],
    is_served: bool,
    declared: &Projection,
) -> Result<GenerationPlan, MigrationError> {
    let hash = &group[0].generation.program;
    let unavailable = |reason: String| MigrationError::Program {
        table: table.clone(),
        hash: hash.clone(),
        reason,
    };
    let program = if declared.program.hash() == hash {
        &declared.text
    } else {
        let stored = group.iter().find_map(|it| it.shard.programs.get(hash));
        let stored = stored.ok_or_else(|| unavailable("the store lacks its text".to_owned()))?;
        // A node removes the views of a program that it cannot run.
        let compiled = stored
            .compile()
            .map_err(|error| unavailable(error.to_string()))?;
        if compiled.hash() != hash {
            return Err(unavailable(format!(
                "its text has the hash {}",
                compiled.hash()
            )));
        }
        stored
    };
    let replaced = group.iter().filter_map(|it| match it.generation.state {
        State::Old { since } | State::Rejected { since } => Some(since),
        _ => None,
    });
    let state = match replaced.max() {
        Some(since) if !is_served => GenerationState::Old { since },
        _ => GenerationState::Kept,
    };
    Ok(GenerationPlan {
        program: program.clone(),
        hash: hash.clone(),
        policy: declared.policy,
        from: group
            .iter()
            .filter_map(|it| it.generation.from)
            .min()
            .unwrap_or(1),
        state,
    })
}

/// Records the highest used number and a rejected program as retired, so that the manifest does not start them again.
fn add_retired(plan: &mut ViewPlan, records: &[&Generations], declared: &Projection) {
    let used = records.iter().flat_map(|record| {
        let flips = record.history.iter().flat_map(|flip| [flip.from, flip.to]);
        flips
            .chain(record.kept.keys().copied())
            .chain([record.given_up])
    });
    let highest = used.max().unwrap_or(plan.served);
    let hash = declared.program.hash();
    let is_rejected = records
        .iter()
        .any(|it| it.rejected.as_deref() == Some(hash));
    let mut retired = GenerationPlan {
        state: GenerationState::Retired,
        ..plan.generations[&plan.served].clone()
    };
    let mut number = highest;
    if is_rejected && plan.generations.values().all(|it| it.hash != hash) {
        retired.program = declared.text.clone();
        hash.clone_into(&mut retired.hash);
        number += u32::from(plan.generations.contains_key(&highest));
    }
    plan.generations.entry(number).or_insert(retired);
}
