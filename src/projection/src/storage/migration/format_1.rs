//! Format 1: reads the shards of a store, and converts their checkpoints.
//!
//! A shard of format 1 is a part of the events with a store of its own, so it has views of all of today's shards.
//! The views are merged. Unequal checkpoints become a [`HeadStart`], in which a shard that is not here stands at the beginning.
//!
//! Reading continues at the lowest checkpoint, and passes over each event that its old shard had applied. Until the highest one is reached, e283cb3 does not update these views, because it would apply events twice.
//!
//! | case | result |
//! | --- | --- |
//! | A shard is on another node, and the stream has all events. | The shard is built from the stream; the node serves the views when it has caught up. Events that were dropped in that shard are in quarantine again. |
//! | A shard is on another node, or outdated on a node with `node_address`, and the stream lacks its events. | The store is refused. Copy the folder `shard-N` from the last owner of each shard to every node. |
//! | A shard is behind the first event of the stream, on a node without `node_address`. | The views are served, and wait for `projection accept-gap`. This includes a shard by subject that had no later events. |
//! | Shards serve one program under different numbers. | They are served under the highest number. |
//! | A cutover has reached only some shards. | The earlier program is served, and the cutover is repeated as `cutover` says. |
//! | One view is in several shards. | The store is refused, because each copy has only a part of the events. |

use std::collections::{BTreeMap, BTreeSet};

use serde::Deserialize;
use sha2::{Digest, Sha256};

use super::{
    copy,
    error::MigrationError,
    generations::{self, Generations, Merged},
    reader::Reader,
    shard_number,
    target::Target,
};
use crate::{
    fold::HeadStart,
    manifest::{ProgramText, Projection},
    shards::ShardSet,
    storage::{Checkpoint, Part, ViewStore},
    types::{ViewTable, ViewType},
};

/// One store of format 1.
pub(super) struct Shard<'r> {
    pub(super) reader: &'r Reader,
    pub(super) number: usize,
    /// By `{type}@{generation}`.
    checkpoints: BTreeMap<String, OldCheckpoint>,
    /// By type.
    pub(super) generations: BTreeMap<String, Generations>,
    /// By hash.
    pub(super) programs: BTreeMap<String, ProgramText>,
}

#[derive(Deserialize)]
pub(super) struct OldCheckpoint {
    format: u32,
    stream: String,
    pub(super) stream_created: i128,
    filter_hash: String,
    shard: Option<ShardMark>,
    pub(super) floor: u64,
    published: Option<i128>,
}

#[derive(Deserialize)]
struct ShardMark {
    shard: usize,
    count: usize,
}

/// The origin of the views of a checkpoint, which all shards of a generation must have in common.
#[derive(PartialEq, Eq)]
struct Origin {
    stream_created: i128,
    count: usize,
    /// `None` if the settings of the node select other events.
    division: Option<Division>,
}

/// What assigned an event to a shard.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Division {
    Aggregate,
    SubjectToken(usize),
}

/// Copies the projections of the manifest from `readers` into `store`.
pub(super) fn migrate(
    readers: &[Reader],
    target: &Target,
    store: &ViewStore,
) -> Result<(), MigrationError> {
    let shards = readers.iter().map(|reader| Shard::read(reader, target));
    let mut shards = shards.collect::<Result<Vec<_>, _>>()?;
    shards.retain(|shard| !shard.checkpoints.is_empty());
    let count = count_shards(&shards)?;
    check_source(&shards, target)?;
    let types: BTreeSet<_> = shards.iter().flat_map(|it| it.generations.keys()).collect();
    for view_type in types {
        if let Some(declared) = target.manifest.find(view_type) {
            migrate_type(&shards, count, declared, target, store)?;
        } else {
            tracing::warn!(
                view_type,
                "not in the manifest, so its views stay in the original store only"
            );
        }
    }
    Ok(())
}

fn migrate_type(
    shards: &[Shard<'_>],
    count: usize,
    declared: &Projection,
    target: &Target,
    store: &ViewStore,
) -> Result<(), MigrationError> {
    let (mut plan, merged) = generations::merge(shards, declared)?;
    for generation in &merged {
        let table = &generation.table;
        let is_served = table.generation == plan.served;
        let checkpoint = match convert(generation, count, target) {
            Ok(Some(checkpoint)) => checkpoint,
            Ok(None) => continue,
            Err(error) if is_served => return Err(error),
            Err(error) => {
                tracing::warn!(%table, %error, "this generation is built again from the stream");
                continue;
            }
        };
        if is_served {
            check_history(generation, &checkpoint, target)?;
        }
        copy::views(generation, store)?;
        plan.dropped
            .extend(copy::records(generation, target, store)?);
        store.commit(&mut [Part::new(table.clone(), vec![checkpoint])])?;
    }
    let view_type = &declared.table.view_type;
    store.serve(&ViewTable::new(view_type, plan.served))?;
    Ok(store.set_pending_plan(view_type, Some(&plan))?)
}

impl<'r> Shard<'r> {
    fn read(reader: &'r Reader, target: &Target) -> Result<Self, MigrationError> {
        let folder = reader
            .file
            .parent()
            .filter(|it| *it != target.settings.storage_path);
        let checkpoints: BTreeMap<_, OldCheckpoint> = reader.load("c")?;
        if let Some(unknown) = checkpoints.values().find(|it| it.format != 1) {
            let (file, found) = (reader.file.clone(), unknown.format);
            return Err(MigrationError::CheckpointFormat { file, found });
        }
        Ok(Self {
            reader,
            number: folder.and_then(shard_number).unwrap_or(0),
            checkpoints,
            generations: reader.load("a")?,
            programs: reader.load("s")?,
        })
    }

    pub(super) fn checkpoint(
        &self,
        view_type: &ViewType,
        generation: u32,
    ) -> Option<&OldCheckpoint> {
        self.checkpoints
            .get(&ViewTable::new(view_type, generation).to_string())
    }

    /// The marks of the served generations. Others may be from an earlier number of shards.
    fn marks(&self) -> impl Iterator<Item = (usize, usize)> {
        let served = self.generations.iter();
        let served =
            served.filter_map(|(name, it)| self.checkpoint(&name.as_str().into(), it.served));
        served.map(OldCheckpoint::mark)
    }
}

impl OldCheckpoint {
    /// The number of its shard, and the number of shards.
    fn mark(&self) -> (usize, usize) {
        self.shard
            .as_ref()
            .map_or((0, 1), |it| (it.shard, it.count))
    }

    fn origin(&self, target: &Target) -> Origin {
        Origin {
            stream_created: self.stream_created,
            count: self.mark().1,
            division: self.division(target),
        }
    }

    /// Finds the settings that give the hash of the filter. A `*` in the subjects may have been the number of the shard.
    fn division(&self, target: &Target) -> Option<Division> {
        let settings = &target.settings;
        if self.stream != settings.stream {
            return None;
        }
        let number = self.mark().0.to_string();
        let matches = |position: Option<usize>| {
            let subjects = settings.subjects.iter().map(|subject| {
                let tokens = subject.split('.').enumerate();
                let tokens = tokens.map(|(at, token)| {
                    if Some(at) == position && token == "*" {
                        &number
                    } else {
                        token
                    }
                });
                tokens.collect::<Vec<_>>().join(".")
            });
            let mut lines: Vec<_> = subjects.collect();
            lines.sort_unstable();
            lines.push(format!("tenants: {}", settings.multi_tenant));
            lines.push(format!("default: {}", settings.default_tenant));
            lines.push(format!("token: {:?}", settings.subject_tenant_token));
            hex::encode(&Sha256::digest(lines.join("\n"))[..8]) == self.filter_hash
        };
        if matches(None) {
            return Some(Division::Aggregate);
        }
        let mut positions = 0..settings.subjects.first()?.split('.').count();
        positions
            .find(|at| matches(Some(*at)))
            .map(Division::SubjectToken)
    }
}

/// The number of shards, after checking that the stores are different shards of one division.
fn count_shards(shards: &[Shard<'_>]) -> Result<usize, MigrationError> {
    let file = |shard: &Shard<'_>| shard.reader.file.clone();
    let mut first: Option<(&Shard<'_>, usize)> = None;
    for (index, shard) in shards.iter().enumerate() {
        if let Some(same) = shards[..index].iter().find(|it| it.number == shard.number) {
            return Err(MigrationError::Ambiguous(file(same), file(shard)));
        }
        for (number, count) in shard.marks() {
            let (first, expected) = *first.get_or_insert((shard, count));
            if count != expected {
                return Err(MigrationError::Ambiguous(file(first), file(shard)));
            }
            if number != shard.number {
                let file = file(shard);
                return Err(MigrationError::Misplaced {
                    file,
                    shard: number,
                });
            }
        }
    }
    let any = shards.iter().flat_map(|it| it.checkpoints.values()).next();
    Ok(first.map_or_else(|| any.map_or(1, |it| it.mark().1), |(_, count)| count))
}

/// Refuses settings that fit no checkpoint. After the migration, correcting them would no longer help.
fn check_source(shards: &[Shard<'_>], target: &Target) -> Result<(), MigrationError> {
    let mut checkpoints = shards.iter().flat_map(|it| it.checkpoints.values());
    if shards.is_empty() || checkpoints.any(|it| it.division(target).is_some()) {
        return Ok(());
    }
    Err(MigrationError::OtherSource)
}

/// The checkpoint of a merged generation; `None` if no shard has begun it.
fn convert(
    generation: &Merged<'_>,
    count: usize,
    target: &Target,
) -> Result<Option<Checkpoint>, MigrationError> {
    let stored = generation.parts.iter();
    let stored: Vec<_> = stored
        .map(|part| (part.shard.number, part.checkpoint))
        .collect();
    let Some((_, furthest)) = stored.iter().max_by_key(|(_, it)| it.floor) else {
        return Ok(None);
    };
    let origin = furthest.origin(target);
    let mut positions = vec![(generation.from.saturating_sub(1), None); count];
    for (number, old) in &stored {
        let fits = old.origin(target) == origin && old.mark() == (*number, count);
        let position = positions.get_mut(*number).filter(|_| fits);
        let position =
            position.ok_or_else(|| MigrationError::MixedSources(generation.table.clone()))?;
        *position = (old.floor, old.published);
    }
    let (sequence, published) = positions.iter().copied().min().unwrap_or_default();
    let head_start = HeadStart {
        sequences: positions.iter().map(|(sequence, _)| *sequence).collect(),
        token: match origin.division {
            Some(Division::SubjectToken(token)) => Some(token),
            _ => None,
        },
        published: positions.iter().max().and_then(|(_, published)| *published),
    };
    let source = match origin.division {
        // It was blocked by a change of the settings, and stays so.
        None => format!("{} {}", furthest.stream, furthest.filter_hash),
        Some(_) if head_start.end() > sequence => head_start.join(&target.source),
        Some(_) => target.source.clone(),
    };
    Ok(Some(Checkpoint {
        shards: ShardSet::ALL,
        sequence,
        published,
        stream_created: origin.stream_created,
        source,
        program: generation.hash.clone(),
        complete: stored.len() == count && generation.parts.iter().all(|part| part.is_complete),
    }))
}

/// Refuses if the stream cannot supply a shard that another node may have.
fn check_history(
    generation: &Merged<'_>,
    checkpoint: &Checkpoint,
    target: &Target,
) -> Result<(), MigrationError> {
    let Some((_, head_start)) = HeadStart::split(&checkpoint.source) else {
        return Ok(());
    };
    let (table, sequences) = (&generation.table, &head_start.sequences);
    tracing::info!(%table, ?sequences, "the shards have different checkpoints; each continues after its own");
    let is_here = |number| generation.parts.iter().any(|it| it.shard.number == number);
    let missing = (0..sequences.len()).find(|number| !is_here(*number));
    // A node of several kept the folder of a shard that had moved to another one.
    if missing.is_none() && target.settings.node_address.is_none() {
        return Ok(());
    }
    let facts = match (target.ask(target.stream.facts(&BTreeSet::new())), missing) {
        (Ok(facts), _) => facts,
        // All shards are here, and the node checks the stream before it reads.
        (Err(_), None) => return Ok(()),
        (Err(source), Some(shard)) => {
            let purpose = format!("building the missing shard {shard} of {}", table.view_type);
            return Err(MigrationError::Stream { purpose, source });
        }
    };
    let is_recreated = facts.created != checkpoint.stream_created;
    let lowest = sequences.iter().position(|it| *it == checkpoint.sequence);
    let lost = if is_recreated {
        missing
    } else {
        lowest.filter(|_| facts.first > checkpoint.sequence + 1)
    };
    if let Some(shard) = lost {
        return Err(MigrationError::ShardElsewhere {
            view_type: table.view_type.clone(),
            shard,
            needed: sequences[shard] + 1,
        });
    }
    if missing.is_some() {
        tracing::warn!(%table, "some shards are on other nodes; the views are served when these are rebuilt from the stream");
    }
    Ok(())
}
