//! Reading: answers a query from one store, within its limits.

use std::{
    borrow::Cow,
    cmp::max,
    time::{Duration, Instant},
};

use super::{
    Answer, Query, QueryError, Row,
    filter::Ids,
    page::{Page, Position},
};
use crate::{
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
    store.reader().read(|snapshot| {
        // Only an error of the store is a reason to read again.
        match read_snapshot(snapshot, shards, tenant, query, limits) {
            Err(QueryError::Storage(error)) => Err(error),
            answer => Ok(answer),
        }
    })?
}

fn read_snapshot(
    snapshot: &Snapshot,
    shards: ShardSet,
    tenant: &TenantId,
    query: &Query,
    limits: QueryLimits,
) -> Result<Answer, QueryError> {
    let not_stored = || QueryError::NotStored(query.view.clone());
    let view_type = query.view_type();
    let table = match query.generation() {
        Some(generation) => ViewTable::new(&view_type, generation),
        None => snapshot.served(&view_type)?.ok_or_else(not_stored)?,
    };
    let checkpoint = snapshot.checkpoint(&table, shards)?;
    let checkpoint = checkpoint.ok_or_else(not_stored)?;
    if checkpoint < query.min_seq {
        return Err(QueryError::Behind {
            min_seq: query.min_seq,
            checkpoint,
        });
    }
    let cursor = query.cursor.as_deref();
    let after = cursor.map(|it| Position::read(it, query)).transpose()?;
    let (Ids::One(first) | Ids::StartingWith(first)) = query.filter.ids();
    let from = match &after {
        // The smallest id after the cursor.
        Some(after) if query.is_by_id() => max(escape(first), format!("{}\0", after.id).into()),
        _ => escape(first),
    };
    let scope = TenantScope::new(tenant);
    let views = snapshot.scan(&table, shards, &scope, &from)?;
    let (page, scanned) = fill_page(views, query, after.as_ref(), limits)?;
    let mut answer = page.answer(scanned, checkpoint);
    if !answer.rows.is_empty() {
        let stale = snapshot.stale(&table, &scope)?;
        for row in &mut answer.rows {
            row.stale = stale.contains(&row.id);
        }
    }
    query.select(&mut answer.rows);
    Ok(answer)
}

/// Returns the page that follows `after`, and the number of views that were read.
fn fill_page<'q, 's>(
    views: impl Iterator<Item = Result<(ViewId, Cow<'s, [u8]>), StorageError>>,
    query: &'q Query,
    after: Option<&Position>,
    limits: QueryLimits,
) -> Result<(Page<'q>, u64), QueryError> {
    let deadline = Instant::now() + limits.timeout;
    let ids = query.filter.ids();
    let mut page = Page::new(query);
    let (mut scanned, mut last) = (0_u64, None);
    for view in views {
        let (id, bytes) = view?;
        let is_in_range = match ids {
            Ids::One(one) => id.as_str() == one,
            Ids::StartingWith(start) => id.as_str().starts_with(start),
        };
        if !is_in_range {
            break;
        }
        let is_late = scanned.is_multiple_of(VIEWS_PER_CHECK) && Instant::now() >= deadline;
        // Every page reads at least one view, so that paging ends.
        if let Some(last) = last.replace(id.clone())
            && (scanned >= limits.rows_max || is_late)
        {
            if !query.is_by_id() {
                return Err(QueryError::TooManyViews { scanned });
            }
            page.cut(Position::by_id(&last));
            break;
        }
        let stored = StoredView::decode(&bytes);
        let stored = stored.map_err(|source| StorageError::Undecodable("view", source))?;
        let row = Row::of(id, stored);
        scanned += 1;
        if query.filter.admits(&row) {
            let position = query.position(&row);
            let is_new = after.is_none_or(|after| position > *after);
            if is_new && page.push(position, row) && query.is_by_id() {
                break;
            }
        }
    }
    Ok((page, scanned))
}

#[cfg(test)]
mod tests;
