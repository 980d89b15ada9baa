//! Reading: answers a query from one store, within its limits.

use std::{
    cmp::max,
    ops::ControlFlow,
    time::{Duration, Instant},
};

use super::{
    Answer, Query, QueryError, Row,
    filter::Ids,
    page::{Page, Position},
};
use crate::{
    settings::Settings,
    shards::ShardSet,
    storage::{Snapshot, StorageError, ViewStore},
    types::{StoredView, TenantId, TenantScope, ViewId, ViewTable, escape},
};

/// How often the time is checked; reading a view takes about a microsecond.
const VIEWS_PER_CHECK: u64 = 16;

/// The limits of one query.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct QueryLimits {
    /// How many views it reads.
    pub rows_max: u64,
    /// How long it reads. The store keeps old pages for that long.
    pub timeout: Duration,
}

impl QueryLimits {
    /// The limits of `settings`.
    pub fn of(settings: &Settings) -> Self {
        Self {
            rows_max: settings.query_rows_max,
            timeout: settings.query_timeout,
        }
    }
}

/// Answers `query` from the views of `tenant` in `shards`, as they are stored now. Blocks.
///
/// # Errors
/// A query that this store cannot answer, or not within the limits.
pub fn read(
    store: &ViewStore,
    shards: ShardSet,
    tenant: &TenantId,
    query: &Query,
    limits: QueryLimits,
) -> Result<Answer, QueryError> {
    let snapshot = store.snapshot()?;
    let table = match query.generation() {
        Some(generation) => Some(ViewTable {
            view_type: query.view_type(),
            generation,
        }),
        None => snapshot.served(&query.view_type())?,
    };
    let stored = table.map(|table| {
        let checkpoint = snapshot.checkpoint(&table, shards);
        checkpoint.map(|checkpoint| Some((table, checkpoint?)))
    });
    let stored = stored.transpose()?.flatten();
    let (table, checkpoint) = stored.ok_or_else(|| QueryError::NotStored {
        view: query.view.clone(),
    })?;
    if checkpoint < query.min_seq {
        return Err(QueryError::Behind {
            min_seq: query.min_seq,
            checkpoint,
        });
    }
    let reading = Reading {
        snapshot,
        table,
        scope: TenantScope::new(tenant),
        limits,
    };
    let (page, scanned) = reading.page(query, shards)?;
    let mut answer = page.answer(scanned, checkpoint);
    reading.mark_stale(&mut answer.rows)?;
    query.select(&mut answer.rows);
    Ok(answer)
}

struct Reading {
    snapshot: Snapshot,
    table: ViewTable,
    scope: TenantScope,
    limits: QueryLimits,
}

impl Reading {
    /// The page of `query`, and how many views were read for it.
    fn page<'q>(&self, query: &'q Query, shards: ShardSet) -> Result<(Page<'q>, u64), QueryError> {
        let after = query.cursor.as_deref();
        let after = after.map(|cursor| Position::read(cursor, query));
        let after = after.transpose()?;
        let ids = query.filter.ids();
        let (Ids::One(first) | Ids::StartingWith(first)) = ids;
        let mut from = escape(first);
        if let (Some(after), true) = (&after, query.is_by_id()) {
            // The least id behind it.
            from = max(from, format!("{}\0", after.id).into());
        }
        let until = Instant::now() + self.limits.timeout;
        let mut page = Page::new(query, query.limit());
        let (mut scanned, mut last, mut is_cut, mut undecodable) = (0_u64, None, false, None);
        let mut visit = |id: ViewId, bytes: &[u8]| {
            let is_wanted = match ids {
                Ids::One(one) => id.as_str() == one,
                Ids::StartingWith(start) => id.as_str().starts_with(start),
            };
            if !is_wanted {
                return ControlFlow::Break(());
            }
            let is_late = || scanned.is_multiple_of(VIEWS_PER_CHECK) && Instant::now() >= until;
            // Every page reads at least one view, so that pages come to an end.
            if scanned > 0 && (scanned >= self.limits.rows_max || is_late()) {
                is_cut = true;
                return ControlFlow::Break(());
            }
            let row = match StoredView::decode(bytes) {
                Ok(stored) => Row::of(id.clone(), stored),
                Err(source) => {
                    undecodable = Some(source);
                    return ControlFlow::Break(());
                }
            };
            scanned += 1;
            if query.filter.admits(&row) {
                let position = query.position(&row);
                let is_new = after.as_ref().is_none_or(|after| position > *after);
                if is_new && page.push(position, row) && query.is_by_id() {
                    return ControlFlow::Break(());
                }
            }
            last = Some(id);
            ControlFlow::Continue(())
        };
        self.snapshot
            .walk(&self.table, shards, &self.scope, &from, &mut visit)?;
        if let Some(source) = undecodable {
            let what = "view";
            return Err(StorageError::Undecodable { what, source }.into());
        }
        match last.filter(|_| is_cut) {
            Some(last) if query.is_by_id() => page.cut(Position::by_id(&last)),
            Some(_) => return Err(QueryError::TooManyViews { scanned }),
            None => {}
        }
        Ok((page, scanned))
    }

    fn mark_stale(&self, rows: &mut [Row]) -> Result<(), QueryError> {
        if !rows.is_empty() {
            let parked = self.snapshot.parked(&self.table, &self.scope)?;
            for row in rows {
                row.stale = parked.contains(&row.id);
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests;
