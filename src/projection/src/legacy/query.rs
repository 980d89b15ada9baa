//! The query members `consistency`, `budget` and `explain`, and the answer that their clients expect.
//!
//! These members, and `within_ms` of `GET /v1/views`, can only lower the limits of the node, and a budget applies to each node that reads.
//! A query with one of these members is answered with `partial`, and with `scanned` as `{"rows": N}`.
//! Under `poison: skip`, a row whose view lacks a skipped event has `"stale": true`.
//! Answers have no `lag`, `rebuilding` or `scanned.bytes`.
//! A sorted query that exceeds its budget is refused with `too_many_views`, and cursors of the earlier release are refused with `cursor`.

use std::{borrow::Cow, time::Duration};

use serde::Deserialize;
use serde_json::{Value, json};

use crate::query::{Answer, Budget, Query, QueryError};

const MEMBERS: [&str; 3] = ["consistency", "budget", "explain"];
/// Members that may be null instead of absent.
const NULLABLE: [&str; 3] = ["filter", "sort", "fields"];

#[derive(Deserialize)]
struct Members {
    consistency: Option<Consistency>,
    budget: Option<Asked>,
    #[serde(rename = "explain")]
    _explain: Option<bool>,
}

#[derive(Default, Deserialize)]
#[serde(deny_unknown_fields)]
struct Consistency {
    min_seq: Option<u64>,
    within_ms: Option<u64>,
}

#[derive(Default, Deserialize)]
#[serde(deny_unknown_fields)]
struct Asked {
    rows: Option<u64>,
    bytes: Option<u64>,
    within_ms: Option<u64>,
}

/// Whether the query is from a client of release 9009a13.
pub(crate) fn is_earlier(query: &Value) -> bool {
    MEMBERS.iter().any(|name| query.get(name).is_some())
}

/// The query in the current form, and the limits that it asks for.
pub(crate) fn translate(query: &Value) -> Result<(Cow<'_, Value>, Budget), QueryError> {
    let is_null = |name: &&str| query.get(name).is_some_and(Value::is_null);
    let is_current = !is_earlier(query) && !NULLABLE.iter().any(is_null);
    let Some(current) = query.as_object().filter(|_| !is_current) else {
        return Ok((Cow::Borrowed(query), Budget::default()));
    };
    let members: Members = serde_path_to_error::deserialize(query)
        .map_err(|error| QueryError::Malformed(error.to_string()))?;
    let consistency = members.consistency.unwrap_or_default();
    let asked = members.budget.unwrap_or_default();
    let mut current = current.clone();
    for name in MEMBERS
        .into_iter()
        .chain(NULLABLE.into_iter().filter(is_null))
    {
        current.remove(name);
    }
    if let Some(min_seq) = consistency.min_seq
        && current.insert("min_seq".into(), min_seq.into()).is_some()
    {
        let reason = "min_seq and consistency.min_seq are both set; remove the second";
        return Err(QueryError::Malformed(reason.to_owned()));
    }
    let budget = Budget {
        rows: asked.rows,
        bytes: asked.bytes,
        read: asked.within_ms.map(Duration::from_millis),
        wait: consistency.within_ms.map(Duration::from_millis),
    };
    Ok((Cow::Owned(current.into()), budget))
}

/// `answer` with `partial`, `scanned` as an object, and `explain` if `body` asks for it.
pub(crate) fn answer(body: &Value, answer: &Answer) -> Result<Value, QueryError> {
    let query = Query::read(body)?;
    let mut earlier = json!(answer);
    earlier["partial"] = (answer.next_cursor.is_some() && answer.rows.len() < query.limit()).into();
    earlier["scanned"] = json!({"rows": answer.scanned});
    if body["explain"] == true {
        let order = if query.is_by_id() {
            "as stored"
        } else {
            "sorted in memory"
        };
        // There are no indexes, so every query reads one range of views forwards.
        earlier["explain"] = json!({
            "through": "views", "ranges": 1, "backwards": false, "order": order, "instead_of": [],
        });
    }
    Ok(earlier)
}
