//! Applying one event to the views of a generation, or putting it into quarantine.

use super::{Generation, StorageError, StoreReader};
use crate::{
    fold::decode::{Decoded, Rejection},
    metrics::number,
    program::{Meta, Outcome, ProgramError, depth, weight},
    quarantine::{Fault, PoisonPolicy, RecordKey},
    shards::{ShardId, ShardSet},
    stream::BlockedReason,
    types::{Envelope, StoredView, Text, ViewKey},
};

/// The maximum size of a view.
const VIEW_BYTES_MAX: usize = 1 << 20;
/// The maximum nesting depth of a view. JSON with more than 127 levels cannot be read back.
const VIEW_DEPTH_MAX: usize = 100;
/// How many events of a batch are logged, so that one bad publisher does not flood the log.
const LINES_MAX: usize = 20;

/// The effects of an event, before it is known whether it is applied.
#[derive(Default)]
pub(super) struct Drafts {
    changes: Vec<(usize, Option<StoredView>)>,
    faults: Vec<(Option<ViewKey>, Rejection)>,
}

/// The effect of an event on a view.
pub(super) enum Change {
    /// The view stays as it is.
    None,
    /// The new view; `None` removes it.
    To(Option<StoredView>),
}

impl Generation {
    /// Applies an event to its views in `shards`. If the projection must stop before the event, changes nothing and returns the reason.
    pub(super) fn apply(
        &mut self,
        decoded: &Decoded,
        shards: ShardSet,
        batch: u64,
        reader: &mut StoreReader<'_>,
    ) -> Result<Option<BlockedReason>, StorageError> {
        let sequence = decoded.delivery.sequence;
        let mut drafts = std::mem::take(&mut self.drafts);
        match self.keys(decoded) {
            Ok((event, keys)) => {
                for key in keys {
                    if shards != ShardSet::ALL && !shards.contains(ShardId::of(&key)) {
                        continue;
                    }
                    if self.parked.contains(&key) {
                        let reason = "it waits behind another event of its view";
                        let rejection = Rejection::new(Fault::Waiting, reason);
                        drafts.faults.push((Some(key), rejection));
                        continue;
                    }
                    let at = self.views.find(key, &self.projection.table, reader)?;
                    match self.project(at, sequence, event) {
                        Ok(Change::None) => {}
                        Ok(Change::To(view)) => drafts.changes.push((at, view)),
                        Err(error) => {
                            let key = self.views.key(at).clone();
                            drafts.faults.push((Some(key), error.into()));
                        }
                    }
                }
            }
            // Such an event belongs to no shard: the node with the first shard records it, and with `halt` all nodes stop.
            Err(rejection) => {
                if shards.contains(ShardId::FIRST) || self.halts() {
                    drafts.faults.push((None, rejection));
                }
            }
        }
        if self.dropped.contains(&sequence) {
            let waits = |rejection: &Rejection| rejection.fault == Fault::Waiting;
            drafts.faults.retain(|(_, rejection)| waits(rejection));
        }
        let blocked = self.blocked_by(decoded, &drafts);
        if blocked.is_none() {
            for (at, view) in drafts.changes.drain(..) {
                self.views.set(at, view, batch);
            }
            for (key, rejection) in drafts.faults.drain(..) {
                self.quarantine(decoded, key, rejection);
            }
        }
        drafts.changes.clear();
        drafts.faults.clear();
        self.drafts = drafts;
        Ok(blocked)
    }

    pub(super) fn parks(&self) -> bool {
        self.projection.policy == PoisonPolicy::ParkKey
    }

    fn halts(&self) -> bool {
        self.projection.policy == PoisonPolicy::Halt
    }

    /// The reason to stop before the event, if there is one.
    fn blocked_by(&self, decoded: &Decoded, drafts: &Drafts) -> Option<BlockedReason> {
        let (_, rejection) = drafts.faults.first()?;
        let sequence = decoded.delivery.sequence;
        let events = self.quarantined;
        let reason = if self.halts() {
            let reason = rejection.reason.clone();
            BlockedReason::Poison { sequence, reason }
        } else if events + drafts.faults.len() > self.options.quarantine_events_max {
            BlockedReason::QuarantineFull { events }
        } else {
            return None;
        };
        let table = &self.projection.table;
        let advice = reason.advice(&table.view_type);
        tracing::error!(projection = %table, sequence, %reason, advice, "not updated");
        Some(reason)
    }

    /// The event with the keys of all views that it changes.
    fn keys<'d>(&self, decoded: &'d Decoded) -> Result<(&'d Envelope, Vec<ViewKey>), Rejection> {
        let event = decoded.event.as_ref().map_err(Clone::clone)?;
        let view_type = &self.projection.table.view_type;
        let meta = Meta {
            stream_seq: decoded.delivery.sequence,
            tenant: &event.tenant_id,
            view_type,
            view_id: None,
        };
        let ids = self.projection.program.keys(event, &meta)?;
        let keys = ids.into_iter().map(|id| {
            let key = ViewKey::new(event.tenant_id.clone(), view_type.clone(), id);
            key.map_err(|error| Rejection::new(Fault::Contract, error))
        });
        Ok((event, keys.collect::<Result<_, _>>()?))
    }

    /// Runs the program on the view at `at` for the event `sequence`.
    pub(super) fn project(
        &self,
        at: usize,
        sequence: u64,
        event: &Envelope,
    ) -> Result<Change, ProgramError> {
        let (key, before) = (self.views.key(at), self.views.view(at));
        let meta = Meta {
            stream_seq: sequence,
            tenant: key.tenant(),
            view_type: key.view_type(),
            view_id: Some(key.id()),
        };
        let view = before.map(|before| &before.view);
        let (outcome, gas) = self.projection.program.project(view, event, &meta);
        self.gas.observe(number(gas));
        let view = match outcome? {
            Outcome::Unchanged => return Ok(Change::None),
            Outcome::Delete => return Ok(Change::To(None)),
            Outcome::View(view) => view,
        };
        // A view that is too large or too deep could be written, but not read back.
        let bytes = weight(&view);
        if bytes > VIEW_BYTES_MAX {
            return Err(ProgramError::Size {
                subject: "the view",
                bytes,
                bytes_max: VIEW_BYTES_MAX,
            });
        }
        if depth(&view) > VIEW_DEPTH_MAX {
            let reason = format!("lists and objects are nested more than {VIEW_DEPTH_MAX} deep");
            return Err(ProgramError::contract("view", reason));
        }
        Ok(Change::To(Some(StoredView {
            view,
            last_seq: sequence,
            // The count of a view that was removed starts again.
            applied: before.map_or(0, |before| before.applied) + 1,
            program: self.program.clone(),
        })))
    }

    fn quarantine(&mut self, decoded: &Decoded, key: Option<ViewKey>, rejection: Rejection) {
        let table = &self.projection.table;
        let sequence = decoded.delivery.sequence;
        self.metrics.quarantine(table, rejection.fault);
        self.lines += 1;
        if self.lines <= LINES_MAX {
            let event = decoded.event.as_ref().ok();
            let trace_id = event.and_then(Envelope::trace_id).unwrap_or_default();
            let correlation_id = event.and_then(|event| event.correlation_id.as_ref());
            let correlation_id = correlation_id.map_or("", Text::as_str);
            let view_id = key.as_ref().map_or_default(|key| key.id().to_string());
            tracing::warn!(
                projection = %table, sequence, view_id, trace_id, correlation_id,
                fault = rejection.fault.name(), reason = rejection.reason, "event in quarantine"
            );
        }
        let record = decoded.record(rejection, &self.program.to_string(), key.as_ref());
        let in_table = key.as_ref().map_or_default(ViewKey::in_table);
        self.records
            .push((RecordKey { sequence, in_table }, Some(record)));
        self.quarantined += 1;
        if self.parks() {
            self.parked.extend(key);
        }
    }
}
