//! One generation of views: the checkpoints of its shards, and how events change its views.
//!
//! All generations are treated alike: served, new, old or under verification, with all shards or some.

mod apply;
mod head_start;
mod release;
mod share;

use std::{
    collections::{BTreeMap, BTreeSet, HashSet},
    sync::Arc,
    time::Duration,
};

use prometheus_client::metrics::histogram::Histogram;

pub(crate) use self::head_start::HeadStart;
pub(super) use self::share::Share;
use super::{Assignment, FoldOptions, decode::Decoded, views::Views};
use crate::{
    manifest::Projection,
    metrics::{Folding, Metrics},
    node::{GenerationStatus, Role},
    quarantine::{Record, RecordKey},
    shards::ShardSet,
    storage::{Checkpoint, Part, StorageError, StoreReader},
    stream::StreamState,
    types::{StoredView, Text, ViewKey},
};

/// A share with at most this many waiting events has caught up.
const LAG_MAX: u64 = 1_000;

pub(super) struct Generation {
    projection: Projection,
    /// The hash of the program, as it is in every view.
    program: Text,
    role: Role,
    gap: u64,
    from: u64,
    dropped: Arc<BTreeSet<u64>>,
    pub(super) shares: Vec<Share>,
    /// Shards whose views are being removed, by the number of the clearing.
    pub(super) clearing: BTreeMap<u64, ShardSet>,
    pub(super) views: Views,
    /// Views whose events wait for an operator.
    parked: HashSet<ViewKey>,
    quarantined: usize,
    /// Changes of the quarantine in the open batch.
    records: Vec<(RecordKey, Option<Record>)>,
    /// Whether checkpoints have changed since the last batch.
    is_moved: bool,
    /// How many events of the open batch were logged.
    lines: usize,
    options: FoldOptions,
    metrics: Arc<Metrics>,
    gas: Histogram,
    folding: Folding,
    /// The events of the current chunk that were folded, and those that were read again.
    counted: (u64, u64),
    drafts: apply::Drafts,
}

impl Generation {
    /// Opens the generation with its stored checkpoints. [`Generation::assign`] must follow.
    pub(super) fn open(
        wanted: &Assignment,
        options: &FoldOptions,
        metrics: &Arc<Metrics>,
        reader: &mut StoreReader<'_>,
    ) -> Result<Self, StorageError> {
        let projection = wanted.projection.clone();
        let table = &projection.table;
        let program = projection.program.hash();
        // Views of another program are from another group, and are built again.
        let mut stored = reader.read(|it| it.checkpoints(table))?;
        stored.retain(|checkpoint| checkpoint.program == program);
        Ok(Self {
            program: program.into(),
            role: wanted.role,
            gap: wanted.gap,
            from: wanted.from,
            dropped: Arc::clone(&wanted.dropped),
            shares: stored.into_iter().map(Share::new).collect(),
            clearing: BTreeMap::new(),
            views: Views::default(),
            parked: HashSet::new(),
            quarantined: 0,
            records: Vec::new(),
            is_moved: false,
            lines: 0,
            options: options.clone(),
            metrics: Arc::clone(metrics),
            gas: metrics.gas(table),
            folding: metrics.folding(table),
            counted: (0, 0),
            drafts: apply::Drafts::default(),
            projection,
        })
    }

    fn shards(&self) -> ShardSet {
        self.shares.iter().map(|it| it.checkpoint.shards).collect()
    }

    /// Changes role, shards and decisions to match `wanted`. Returns the shards whose stored views must be removed: those that are not wanted any more, and new ones, of which an earlier run may have left some views.
    pub(super) fn assign(
        &mut self,
        wanted: &Assignment,
        batch: u64,
        reader: &mut StoreReader<'_>,
    ) -> Result<ShardSet, StorageError> {
        self.role = wanted.role;
        let has = self.shards();
        let (new, surplus) = (wanted.shards - has, has - wanted.shards);
        if !surplus.is_empty() {
            for share in &mut self.shares {
                share.checkpoint.shards = share.checkpoint.shards - surplus;
            }
            self.shares
                .retain(|share| !share.checkpoint.shards.is_empty());
            self.is_moved = true;
        }
        let cleared = new | surplus;
        if !cleared.is_empty() {
            self.views.forget(cleared);
        }
        if !new.is_empty() {
            self.shares.push(Share::new(Checkpoint {
                shards: new,
                sequence: self.from - 1,
                published: None,
                // Set when the stream is examined.
                stream_created: 0,
                source: self.options.source.clone(),
                program: self.program.to_string(),
                complete: false,
            }));
        }
        if self.gap != wanted.gap || self.dropped != wanted.dropped {
            self.gap = wanted.gap;
            self.dropped = Arc::clone(&wanted.dropped);
            // Blocked shards are retried after a decision. They block again if the cause remains.
            for share in &mut self.shares {
                share.blocked = None;
            }
        }
        // Also without a new decision: events may have been dropped while the node was stopped.
        let kept = has - surplus - self.shards_in_clearing();
        self.load_quarantine(kept, batch, reader)?;
        Ok(cleared)
    }

    /// The shares without a feed whose old views are removed.
    pub(super) fn idle(&self) -> impl Iterator<Item = &Share> {
        let clearing = self.shards_in_clearing();
        let shares = self.shares.iter();
        shares.filter(move |share| share.is_idle(clearing))
    }

    pub(super) fn idle_mut(&mut self) -> impl Iterator<Item = &mut Share> {
        let clearing = self.shards_in_clearing();
        let shares = self.shares.iter_mut();
        shares.filter(move |share| share.is_idle(clearing))
    }

    fn shards_in_clearing(&self) -> ShardSet {
        self.clearing.values().copied().collect()
    }

    /// Compares the checkpoints of shares without a feed with the stream.
    pub(super) fn examine(&mut self, facts: &StreamState) {
        let (gap, source) = (self.gap, self.options.source.clone());
        let table = self.projection.table.clone();
        // A verification reports the reason to whoever asked for it.
        let is_logged = self.role != Role::Check;
        for share in self.idle_mut() {
            if let Some(reason) = &share.blocked
                && !reason.depends_on_stream()
            {
                continue;
            }
            let blocked = share.examine(facts, &source, gap).err();
            if let Some(reason) = blocked
                .as_ref()
                .filter(|_| is_logged && blocked != share.blocked)
            {
                let advice = reason.advice(&table.view_type);
                tracing::error!(projection = %table, %reason, advice, "not updated");
            }
            share.blocked = blocked;
        }
    }

    /// Applies an event to the shares that read `feed`, each from its checkpoint on.
    pub(super) fn fold(
        &mut self,
        feed: u64,
        decoded: &Decoded,
        batch: u64,
        reader: &mut StoreReader<'_>,
    ) -> Result<(), StorageError> {
        let sequence = decoded.delivery.sequence;
        let mut shards = ShardSet::NONE;
        for share in &mut self.shares {
            if !share.reads(feed, sequence) {
                continue;
            }
            if share.has_applied(decoded) {
                share.advance(sequence, decoded.delivery.published);
                self.is_moved = true;
            } else {
                shards = shards | share.checkpoint.shards;
            }
        }
        if shards.is_empty() {
            let is_read = self.shares.iter().any(|share| share.feed == Some(feed));
            self.counted.1 += u64::from(is_read);
            return Ok(());
        }
        let blocked = self.apply(decoded, shards, batch, reader)?;
        self.counted.0 += u64::from(blocked.is_none());
        self.is_moved = true;
        for share in &mut self.shares {
            if !share.reads(feed, sequence) {
                continue;
            }
            match &blocked {
                None => share.advance(sequence, decoded.delivery.published),
                Some(reason) => {
                    share.blocked = Some(reason.clone());
                    share.feed = None;
                }
            }
        }
        Ok(())
    }

    /// Records the metrics of a chunk, which all generations together folded in `took`.
    pub(super) fn record_chunk(&mut self, took: Duration) {
        let (folded, duplicates) = std::mem::take(&mut self.counted);
        self.folding.events.inc_by(folded);
        self.folding.duplicates.inc_by(duplicates);
        if folded > 0 {
            self.folding.seconds.observe(took.as_secs_f64());
        }
    }

    /// Records the progress of a feed. Returns whether a checkpoint has changed.
    pub(super) fn record_progress(
        &mut self,
        feed: u64,
        end: Option<(u64, i128)>,
        pending: u64,
        is_live: bool,
    ) -> bool {
        let mut is_moved = false;
        for share in self.shares.iter_mut().filter(|it| it.feed == Some(feed)) {
            share.pending = pending;
            if let Some((sequence, published)) = end
                && share.reads(feed, sequence)
            {
                share.advance(sequence, published);
                is_moved = true;
            }
            if is_live && pending <= LAG_MAX && !share.has_head_start() {
                // Also without new events, because the status is published after a commit.
                is_moved |= !std::mem::replace(&mut share.caught_up, true);
                is_moved |= !std::mem::replace(&mut share.checkpoint.complete, true);
            }
        }
        self.is_moved |= is_moved;
        is_moved
    }

    /// Closes the open batch; `None` if nothing has changed.
    pub(super) fn close(&mut self) -> Option<Part> {
        let is_changed = self.is_moved || self.views.changed() > 0 || !self.records.is_empty();
        if !is_changed {
            return None;
        }
        self.join_shares();
        // A share that was never read has no stored checkpoint, so that incomplete views are never taken for complete.
        let checkpoints = self.shares.iter().map(|share| &share.checkpoint);
        let stored = checkpoints.filter(|it| it.stream_created != 0).cloned();
        let mut part = Part::new(self.projection.table.clone(), stored.collect());
        self.views
            .close(|key, view| part.put(key, view.map(StoredView::encode)));
        for (key, record) in self.records.drain(..) {
            part.put_record(&key, record.as_ref());
        }
        for share in &mut self.shares {
            share.closed = share.checkpoint.sequence;
        }
        (self.is_moved, self.lines) = (false, 0);
        Some(part)
    }

    /// Joins shares with the same checkpoint.
    fn join_shares(&mut self) {
        for share in std::mem::take(&mut self.shares) {
            match self.shares.iter_mut().find(|it| it.can_merge(&share)) {
                Some(same) => {
                    same.checkpoint.shards = same.checkpoint.shards | share.checkpoint.shards;
                }
                None => self.shares.push(share),
            }
        }
    }

    pub(super) fn mark_committed(&mut self) {
        for share in &mut self.shares {
            share.committed = share.closed;
        }
    }

    /// When the last folded event was published.
    pub(super) fn published(&self) -> Option<i128> {
        let published = self.shares.iter().map(|share| share.checkpoint.published);
        published.max().flatten()
    }

    pub(super) fn status(&self) -> impl Iterator<Item = GenerationStatus> {
        self.shares.iter().map(|share| GenerationStatus {
            table: self.projection.table.clone(),
            role: self.role,
            shards: share.checkpoint.shards,
            checkpoint: share.committed,
            folded: share.checkpoint.sequence,
            behind: share.pending,
            published: share.checkpoint.published,
            complete: share.checkpoint.complete,
            caught_up: share.caught_up,
            blocked: share.blocked.clone(),
            parked: self.parked.len(),
            quarantined: self.quarantined,
        })
    }
}
