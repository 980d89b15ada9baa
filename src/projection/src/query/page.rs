//! Pages: answers, and the positions at which they end.

use std::collections::BTreeMap;

use base64::{Engine, engine::general_purpose::URL_SAFE_NO_PAD};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::{Query, QueryError};
use crate::types::{StoredView, ViewId, escape};

/// A view in an answer.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Row {
    /// Its id.
    pub id: ViewId,
    /// The view, or the requested members by their paths.
    pub view: Value,
    /// The sequence of the last event that changed it.
    pub last_seq: u64,
    /// How many events changed it.
    pub applied: u64,
    /// Whether later events of it are in quarantine.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub stale: bool,
}

impl Row {
    pub(super) fn of(id: ViewId, stored: StoredView) -> Self {
        Self {
            id,
            view: stored.view,
            last_seq: stored.last_seq,
            applied: stored.applied,
            stale: false,
        }
    }
}

/// A page of views.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Answer {
    /// The views; possibly fewer than the limit, even none, where there is a next cursor.
    pub rows: Vec<Row>,
    /// The cursor of the next page; `None` after the last one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next_cursor: Option<String>,
    /// How many views were read.
    pub scanned: u64,
    /// The sequence up to which all events are in the views.
    pub checkpoint: u64,
}

/// The position of a view in the order of a query: its sort keys in bytes, then its escaped id.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Position {
    pub(super) keys: Vec<u8>,
    pub(super) id: String,
}

impl Position {
    /// The position of the view `id` where views are in the order of their ids.
    pub(super) fn by_id(id: &ViewId) -> Self {
        Self {
            keys: Vec::new(),
            id: escape(id.as_str()).into_owned(),
        }
    }

    /// The text of the position. It is valid for queries with the same filter and sort, on all nodes and in all generations.
    pub(super) fn cursor(&self, query: &Query) -> String {
        let keys = u16::try_from(self.keys.len()).expect("sort keys are short");
        let bytes = [
            &query.digest[..],
            &keys.to_be_bytes(),
            &self.keys,
            self.id.as_bytes(),
        ];
        URL_SAFE_NO_PAD.encode(bytes.concat())
    }

    pub(super) fn read(cursor: &str, query: &Query) -> Result<Self, QueryError> {
        let read = || {
            let bytes = URL_SAFE_NO_PAD.decode(cursor).ok()?;
            let rest = bytes.strip_prefix(&query.digest[..])?;
            let (keys, rest) = rest.split_first_chunk()?;
            let (keys, id) = rest.split_at_checked(u16::from_be_bytes(*keys).into())?;
            Some(Self {
                keys: keys.to_vec(),
                id: String::from_utf8(id.to_vec()).ok()?,
            })
        };
        read().ok_or(QueryError::Cursor)
    }
}

/// The first views in the order of a query, at most as many as its limit.
pub(super) struct Page<'q> {
    query: &'q Query,
    rows: BTreeMap<Position, Row>,
    /// The last position for which the page is complete; `None` if there is nothing behind it.
    end: Option<Position>,
}

impl<'q> Page<'q> {
    pub(super) fn new(query: &'q Query) -> Self {
        Self {
            query,
            rows: BTreeMap::new(),
            end: None,
        }
    }

    /// Adds a view, and drops the last one if there are too many. Returns whether one was dropped.
    pub(super) fn push(&mut self, position: Position, row: Row) -> bool {
        self.rows.insert(position, row);
        let is_full = self.rows.len() > self.query.limit();
        if is_full {
            self.rows.pop_last();
            let last = self.rows.last_key_value();
            self.end = last.map(|(position, _)| position.clone());
        }
        is_full
    }

    /// Ends the page: views behind `end` were not read.
    pub(super) fn cut(&mut self, end: Position) {
        self.rows.retain(|position, _| *position <= end);
        if self.end.as_ref().is_none_or(|known| end < *known) {
            self.end = Some(end);
        }
    }

    pub(super) fn answer(self, scanned: u64, checkpoint: u64) -> Answer {
        Answer {
            next_cursor: self.end.map(|end| end.cursor(self.query)),
            rows: self.rows.into_values().collect(),
            scanned,
            checkpoint,
        }
    }
}

impl Answer {
    /// One answer from those of several nodes, each with whole views of its own.
    ///
    /// # Errors
    /// A cursor that is not one of this query.
    pub(crate) fn merged(query: &Query, answers: Vec<Self>) -> Result<Self, QueryError> {
        let mut page = Page::new(query);
        let scanned = answers.iter().map(|answer| answer.scanned).sum();
        let checkpoint = answers.iter().map(|answer| answer.checkpoint).min();
        let ends = answers
            .iter()
            .filter_map(|answer| answer.next_cursor.as_deref());
        let ends = ends.map(|end| Position::read(end, query));
        let end = ends.collect::<Result<Vec<_>, _>>()?.into_iter().min();
        for row in answers.into_iter().flat_map(|answer| answer.rows) {
            page.push(query.position(&row), row);
        }
        if let Some(end) = end {
            page.cut(end);
        }
        let mut answer = page.answer(scanned, checkpoint.unwrap_or_default());
        query.select(&mut answer.rows);
        Ok(answer)
    }
}

impl Query {
    /// The position of a view, which must have all its members.
    pub(super) fn position(&self, row: &Row) -> Position {
        Position {
            keys: self.sort_keys(row),
            ..Position::by_id(&row.id)
        }
    }
}
