//! Queries as they are written in JSON.

use serde::Deserialize;
use serde_json::{Map, Value};
use sha2::{Digest, Sha256};

use super::{
    QueryError, Row,
    field::Field,
    filter::{Filter, Ids},
    order,
};
use crate::{
    manifest::ProjectionManifest,
    shards::{ShardId, ShardSet},
    types::{TenantId, ViewKey, ViewType},
};

/// The default page size.
const LIMIT: usize = 50;
/// How many views an answer has at most.
const LIMIT_MAX: usize = 1_000;
/// How many fields a query sorts by at most.
const SORTS_MAX: usize = 8;

/// A query, such as `{"view": "account", "filter": {"balance": {"gte": 100}}, "sort": [{"field": "balance"}]}`.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Query {
    /// The type of the views, or one generation of it, such as `account@2`.
    pub view: String,
    #[serde(default)]
    pub(super) filter: Filter,
    #[serde(default)]
    sort: Vec<Sort>,
    #[serde(default)]
    fields: Vec<Field>,
    limit: Option<usize>,
    pub(super) cursor: Option<String>,
    /// The sequence that must be in the views.
    #[serde(default)]
    pub min_seq: u64,
    /// Of filter and sort, which a cursor depends on.
    #[serde(skip)]
    pub(super) digest: [u8; 8],
}

#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
struct Sort {
    field: Field,
    #[serde(default)]
    dir: Direction,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Deserialize)]
#[serde(rename_all = "lowercase")]
enum Direction {
    #[default]
    Asc,
    Desc,
}

impl Query {
    /// Reads a query.
    ///
    /// # Errors
    /// The first member that is wrong.
    pub fn read(value: &Value) -> Result<Self, QueryError> {
        let malformed = QueryError::Malformed;
        if !value.is_object() {
            return Err(malformed("expected an object".to_owned()));
        }
        let mut query = Self::deserialize(value).map_err(|error| malformed(error.to_string()))?;
        if query.view.is_empty() || (query.view.contains('@') && query.generation().is_none()) {
            let reason = "view must be a type such as account, or a generation such as account@2";
            return Err(malformed(reason.to_owned()));
        }
        if query
            .limit
            .is_some_and(|limit| limit == 0 || limit > LIMIT_MAX)
        {
            return Err(malformed(format!("limit must be 1 to {LIMIT_MAX}")));
        }
        if query.sort.len() > SORTS_MAX {
            return Err(malformed(format!("sort has at most {SORTS_MAX} fields")));
        }
        // The members of an object are in order, so equal filters have equal strings.
        let essence = format!("{}\n{}", value["filter"], value["sort"]);
        let digest = Sha256::digest(essence);
        query.digest.copy_from_slice(&digest[..8]);
        Ok(query)
    }

    /// The type of the views.
    pub fn view_type(&self) -> ViewType {
        let name = self.view.rsplit_once('@').map(|(name, _)| name);
        name.unwrap_or(&self.view).into()
    }

    /// The generation, if the query names one.
    pub fn generation(&self) -> Option<u32> {
        self.view.rsplit_once('@')?.1.parse().ok()
    }

    /// Checks that `manifest` has the type of the views.
    pub(crate) fn check_view(&self, manifest: &ProjectionManifest) -> Result<(), QueryError> {
        if manifest.find(self.view_type().as_str()).is_some() {
            return Ok(());
        }
        let projections = manifest.projections().iter();
        let known = projections.map(|known| known.table.view_type.to_string());
        Err(QueryError::UnknownView {
            view: self.view.clone(),
            known: known.collect(),
        })
    }

    /// The shards that can have views of `tenant` that pass the filter.
    pub(crate) fn shards(&self, tenant: &TenantId) -> ShardSet {
        let Ids::One(id) = self.filter.ids() else {
            return ShardSet::ALL;
        };
        let key = ViewKey::new(tenant.clone(), self.view_type(), id.into());
        // An invalid id matches nothing, so any shard can answer.
        let shard = key.map_or(ShardId::FIRST, |key| ShardId::of(&key));
        ShardSet::from_iter([shard])
    }

    pub(super) fn limit(&self) -> usize {
        self.limit.unwrap_or(LIMIT)
    }

    /// Whether views are answered in the order of their ids.
    pub(super) fn is_by_id(&self) -> bool {
        self.sort.is_empty()
    }

    /// The sort key of a row, as bytes.
    pub(super) fn sort_keys(&self, row: &Row) -> Vec<u8> {
        let mut keys = Vec::new();
        for Sort { field, dir } in &self.sort {
            let start = keys.len();
            order::encode(field.of(row).as_deref(), &mut keys);
            if *dir == Direction::Desc {
                keys[start..].iter_mut().for_each(|byte| *byte = !*byte);
            }
        }
        keys
    }

    /// Reduces views to the requested members.
    pub(super) fn select(&self, rows: &mut [Row]) {
        if self.fields.is_empty() {
            return;
        }
        for row in rows {
            let member = |field: &Field| Some((field.name.clone(), field.of(row)?.into_owned()));
            let members: Map<_, _> = self.fields.iter().filter_map(member).collect();
            row.view = Value::Object(members);
        }
    }
}
