//! Copies the views and the quarantine of a generation of format 1. The keys and bytes of views are today's.

use std::collections::BTreeSet;

use serde::Deserialize;

use super::{
    error::MigrationError,
    generations::{Merged, OldPart, Scope},
    reader::{Visit, text},
    target::{Target, Writer},
};
use crate::{
    quarantine::{Body, Fault, Record, RecordKey},
    storage::{ViewStore, encode, of_table},
    stream::{StreamError, message},
    types::{TenantScope, ViewId, ViewTable},
};

#[derive(Deserialize)]
struct OldRecord {
    fault: OldFault,
    reason: String,
    subject: String,
    published: i128,
    tenant: Option<String>,
    view: Option<ViewId>,
    program: String,
    /// `None` for an event of more than 64 KiB.
    body: Option<Body>,
}

#[derive(Deserialize)]
#[serde(rename_all = "kebab-case")]
enum OldFault {
    /// An operator dropped the event at which the projection had halted.
    Dropped,
    #[serde(untagged)]
    Current(Fault),
}

pub(super) fn views(generation: &Merged<'_>, store: &ViewStore) -> Result<(), MigrationError> {
    let table = &generation.table;
    let mut writer = Writer::new(store, store.tables.views);
    for part in &generation.parts {
        let in_scope = |scope: &Scope, key: &[u8], _: &[u8]| Ok(scope.has_view(key));
        scan(part, 'v', in_scope, &mut |key, view| {
            writer.put(of_table(table, key), view.to_vec())
        })?;
    }
    match writer.finish()? {
        None => Ok(()),
        Some(key) => Err(MigrationError::SplitView {
            table: table.clone(),
            key: text(&key[of_table(table, &[]).len()..]),
        }),
    }
}

/// Returns the events that an operator has dropped, which are decisions today.
pub(super) fn records(
    generation: &Merged<'_>,
    target: &Target,
    store: &ViewStore,
) -> Result<BTreeSet<u64>, MigrationError> {
    let mut dropped = BTreeSet::new();
    let mut writer = Writer::new(store, store.tables.records);
    for part in &generation.parts {
        let reader = part.shard.reader;
        let in_scope = |scope: &Scope, key: &[u8], record: &[u8]| match scope {
            Scope::Tenant { tenant } => {
                let record: OldRecord = reader.decode(record)?;
                Ok(record.tenant.as_deref() == Some(tenant.as_str()))
            }
            Scope::View { .. } => Ok(scope.has_view(RecordKey::decode(key).in_table.as_bytes())),
        };
        scan(part, 'q', in_scope, &mut |key, record| {
            let sequence = RecordKey::decode(key).sequence;
            let Some(record) = convert(reader.decode(record)?, sequence, target)? else {
                dropped.insert(sequence);
                return Ok(());
            };
            writer.put(of_table(&generation.table, key), encode(&record))
        })?;
    }
    writer.finish()?;
    Ok(dropped)
}

/// Visits the table of `family`, as it would be after its unfinished exchange.
fn scan(
    part: &OldPart<'_>,
    family: char,
    in_scope: impl Fn(&Scope, &[u8], &[u8]) -> Result<bool, MigrationError>,
    visit: Visit<'_>,
) -> Result<(), MigrationError> {
    let reader = part.shard.reader;
    let Some(exchange) = part.exchange else {
        return reader.scan(&format!("{family}|{}", part.table), visit);
    };
    let side = ViewTable::new(&part.table.view_type, exchange.from);
    for (table, is_side) in [(&part.table, false), (&side, true)] {
        reader.scan(&format!("{family}|{table}"), &mut |key, value| {
            if in_scope(&exchange.scope, key, value)? == is_side {
                visit(key, value)?;
            }
            Ok(())
        })?;
    }
    Ok(())
}

impl Scope {
    fn has_view(&self, key: &[u8]) -> bool {
        match self {
            Self::Tenant { tenant } => TenantScope::new(tenant).id_of(key).is_some(),
            Self::View { tenant, id } => TenantScope::new(tenant).id_of(key).as_ref() == Some(id),
        }
    }
}

/// Today's record; `None` for a dropped event.
fn convert(
    old: OldRecord,
    sequence: u64,
    target: &Target,
) -> Result<Option<Record>, MigrationError> {
    let OldFault::Current(fault) = old.fault else {
        return Ok(None);
    };
    let mut reason = old.reason;
    // Only a waiting event is ever applied from its record.
    let body = match old.body {
        None if fault == Fault::Waiting => fetch(sequence, old.published, target)?,
        body => body,
    };
    if body.is_none() && fault == Fault::Waiting {
        tracing::warn!(
            sequence,
            "a waiting event is lost: store format 1 did not keep one of its size, and the stream has removed it"
        );
    }
    if body.is_none() {
        reason.push_str("; store format 1 did not keep an event of this size");
    }
    Ok(Some(Record {
        fault,
        reason,
        subject: old.subject,
        published: old.published,
        tenant: old.tenant,
        view: old.view,
        program: old.program,
        body: body.unwrap_or_else(|| Body::keep(&[])),
    }))
}

/// The bytes of an event, if the stream still has it.
fn fetch(sequence: u64, published: i128, target: &Target) -> Result<Option<Body>, MigrationError> {
    let fetched = target.ask(async {
        let context = &target.stream.context;
        let stream = context.get_stream(&target.settings.stream).await;
        let stream = stream.map_err(|error| StreamError::server("describe the stream", error))?;
        message(&stream, sequence).await
    });
    let message = fetched.map_err(|source| MigrationError::Stream {
        purpose: format!("copying the large event {sequence} into the quarantine"),
        source,
    })?;
    let message = message.filter(|it| it.time.unix_timestamp_nanos() == published);
    Ok(message.map(|it| Body::keep(&it.payload)))
}
