//! Tests of queries, against a plain model and against hostile names.

mod model;

use std::collections::{BTreeMap, BTreeSet};

use proptest::{prelude::*, sample::select};
use serde_json::{Value, json};

use super::*;
use crate::{
    quarantine::{Body, Fault, Record, RecordKey},
    shards::ShardId,
    storage::{Checkpoint, Part},
    types::ViewKey,
};

const LIMITS: QueryLimits = QueryLimits {
    rows_max: 1_000_000,
    timeout: Duration::from_mins(1),
};
/// Every view was changed by this event.
const SEQUENCE: u64 = 7;

type Views = BTreeMap<(String, String), Value>;

struct Stored {
    _folder: tempfile::TempDir,
    store: ViewStore,
}

fn table() -> ViewTable {
    ViewTable::new(&"thing".into(), 1)
}

fn key(tenant: &str, id: &str) -> ViewKey {
    ViewKey::new(tenant.into(), "thing".into(), id.into()).unwrap()
}

fn store(views: &Views) -> Stored {
    let folder = tempfile::tempdir().unwrap();
    let store = ViewStore::open(folder.path(), 1 << 30).unwrap();
    let checkpoint = Checkpoint {
        shards: ShardSet::ALL,
        sequence: SEQUENCE,
        published: None,
        stream_created: 1,
        source: String::new(),
        program: String::new(),
        complete: true,
    };
    let mut part = Part::new(table(), vec![checkpoint]);
    for ((tenant, id), view) in views {
        let stored = StoredView {
            view: view.clone(),
            last_seq: SEQUENCE,
            applied: 1,
            program: "p".into(),
        };
        part.put(&key(tenant, id), Some(stored.encode()));
    }
    store.commit(&mut [part]).unwrap();
    store.serve(&table()).unwrap();
    Stored {
        _folder: folder,
        store,
    }
}

/// A store of numbered views.
fn numbered(views: usize) -> Stored {
    let view = |number| json!({"n": number, "name": {"first": format!("f{number}")}});
    let views = (0..views).map(|number| ((String::new(), format!("{number:04}")), view(number)));
    store(&views.collect())
}

impl Stored {
    fn run(&self, tenant: &str, query: &Value) -> Result<Answer, QueryError> {
        let query = Query::read(query)?;
        read(&self.store, ShardSet::ALL, &tenant.into(), &query, LIMITS)
    }

    /// All rows of a query, page by page, each page merged from two halves of the shards.
    fn rows(&self, tenant: &str, query: &Value, limits: QueryLimits) -> Vec<Row> {
        let half: ShardSet = ShardSet::ALL
            .iter()
            .filter(|of| of.number() % 2 == 0)
            .collect();
        let mut query = query.clone();
        let mut rows = Vec::new();
        loop {
            let parsed = Query::read(&query).unwrap();
            let of = |shards| read(&self.store, shards, &tenant.into(), &parsed, limits).unwrap();
            let answer = Answer::merged(&parsed, vec![of(half), of(ShardSet::ALL - half)]).unwrap();
            assert!(answer.rows.len() <= parsed.limit());
            rows.extend(answer.rows);
            match answer.next_cursor {
                Some(cursor) => query["cursor"] = cursor.into(),
                None => return rows,
            }
        }
    }
}

fn ids(rows: &[Row]) -> Vec<&str> {
    rows.iter().map(|row| row.id.as_str()).collect()
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 32, ..ProptestConfig::default() })]

    #[test]
    fn concatenated_pages_match_the_model(
        views in proptest::collection::btree_map("[ab:%]{1,3}", model::view(), 0..24),
        queries in proptest::collection::vec((model::filter(), model::sort(), 1_usize..6, 1_u64..9), 20..40),
    ) {
        let all = views.iter().map(|(id, view)| ((String::new(), id.clone()), view.clone()));
        let stored = store(&all.collect());
        for (filter, sort, limit, rows_max) in queries {
            let query = json!({"view": "thing", "filter": filter, "limit": limit, "sort": sort});
            let admitted = views.iter().filter(|(id, view)| model::admits(&filter, id, view));
            let mut expected: Vec<_> = admitted.collect();
            expected.sort_by(|a, b| model::compare(&sort, *a, *b));
            let expected: Vec<_> = expected.into_iter().map(|(id, _)| id.as_str()).collect();
            // Only unsorted queries continue after `rows_max`.
            let is_by_id = sort.as_array().unwrap().is_empty();
            let rows_max = if is_by_id { rows_max } else { LIMITS.rows_max };
            let rows = stored.rows("", &query, QueryLimits { rows_max, ..LIMITS });
            prop_assert_eq!(ids(&rows), expected, "{}", query);
            for row in &rows {
                prop_assert_eq!(&row.view, &views[row.id.as_str()]);
            }
        }
    }

    #[test]
    fn no_query_of_a_tenant_shows_a_view_of_another(
        names in proptest::collection::btree_set((model::hostile(), model::hostile().prop_filter("an id", |id| !id.is_empty())), 1..24),
        strangers in proptest::collection::vec(model::hostile(), 0..3),
    ) {
        let views = names.iter().map(|(tenant, id)| ((tenant.clone(), id.clone()), json!({"owner": tenant})));
        let stored = store(&views.collect());
        let tenants = names.iter().map(|(tenant, _)| tenant).chain(&strangers);
        for tenant in tenants.collect::<BTreeSet<_>>() {
            let own = names.iter().filter(|(owner, _)| owner == tenant);
            let own: BTreeSet<_> = own.map(|(_, id)| id.as_str()).collect();
            let all = json!({"view": "thing", "limit": 3});
            let rows = stored.rows(tenant, &all, LIMITS);
            prop_assert_eq!(ids(&rows).into_iter().collect::<BTreeSet<_>>(), own);
            for (other, id) in &names {
                for filter in [json!({"$id": id}), json!({"$id": {"prefix": format!(":{id}")}}), json!({"$id": format!("{other}:{id}")}), json!({"owner": other})] {
                    for row in stored.rows(tenant, &json!({"view": "thing", "filter": filter}), LIMITS) {
                        prop_assert_eq!(row.view["owner"].as_str(), Some(tenant.as_str()));
                    }
                }
            }
        }
    }
}

#[test]
fn a_query_reads_no_more_views_than_it_may() {
    let stored = numbered(35);
    let limits = QueryLimits {
        rows_max: 10,
        ..LIMITS
    };
    let run = |query: Value| {
        let query = Query::read(&query).unwrap();
        read(&stored.store, ShardSet::ALL, &"".into(), &query, limits)
    };
    let answer = run(json!({"view": "thing", "filter": {"n": 34}})).unwrap();
    assert!(answer.rows.is_empty() && answer.next_cursor.is_some());
    assert_eq!((answer.scanned, answer.checkpoint), (10, SEQUENCE));
    let error = run(json!({"view": "thing", "sort": [{"field": "n"}]})).unwrap_err();
    std::assert_matches!(error, QueryError::TooManyViews { scanned: 10 });
    // The filter narrows the scan.
    let by_prefix = json!({"view": "thing", "filter": {"$id": {"prefix": "001"}}, "sort": [{"field": "n", "dir": "desc"}], "limit": 1});
    assert_eq!(ids(&run(by_prefix).unwrap().rows), ["0019"]);
    let one = run(json!({"view": "thing", "filter": {"$id": "0034"}})).unwrap();
    assert_eq!((ids(&one.rows), one.scanned), (vec!["0034"], 1));
}

#[test]
fn a_cursor_belongs_to_its_filter_and_sort() {
    let stored = numbered(9);
    let query = json!({"view": "thing", "sort": [{"field": "n"}], "limit": 2});
    let cursor = stored.run("", &query).unwrap().next_cursor.unwrap();
    let with = |mut query: Value| {
        query["cursor"] = cursor.clone().into();
        stored.run("", &query)
    };
    let larger = json!({"view": "thing", "sort": [{"field": "n"}], "limit": 3});
    assert_eq!(ids(&with(larger).unwrap().rows), ["0002", "0003", "0004"]);
    let other = json!({"view": "thing", "sort": [{"field": "n", "dir": "desc"}]});
    std::assert_matches!(with(other), Err(QueryError::Cursor));
    let other = json!({"view": "thing", "sort": [{"field": "n"}], "filter": {"n": 2}});
    std::assert_matches!(with(other), Err(QueryError::Cursor));
    for cursor in ["", "AAAA", "no cursor"] {
        let query = json!({"view": "thing", "cursor": cursor});
        std::assert_matches!(stored.run("", &query), Err(QueryError::Cursor));
    }
}

#[test]
fn an_answer_has_the_requested_members_only() {
    let stored = numbered(3);
    let query = json!({"view": "thing", "fields": ["name.first", "none", "$id"], "limit": 1});
    let answer = serde_json::to_value(stored.run("", &query).unwrap()).unwrap();
    let row = json!({"id": "0000", "view": {"name.first": "f0", "$id": "0000"}, "last_seq": 7, "applied": 1});
    assert_eq!(answer["rows"], json!([row]));
}

#[test]
fn a_view_with_events_in_quarantine_is_stale() {
    let stored = numbered(2);
    let checkpoints = stored.store.snapshot().unwrap().checkpoints(&table());
    let mut part = Part::new(table(), checkpoints.unwrap());
    let record = Record {
        fault: Fault::Contract,
        reason: "no number".to_owned(),
        subject: "ev".to_owned(),
        published: 0,
        tenant: Some(String::new()),
        view: Some("0001".into()),
        program: "p".to_owned(),
        body: Body::keep(b"{}"),
    };
    let of = RecordKey {
        sequence: SEQUENCE,
        in_table: key("", "0001").in_table(),
    };
    part.put_record(&of, Some(&record));
    stored.store.commit(&mut [part]).unwrap();
    let answer = stored.run("", &json!({"view": "thing"})).unwrap();
    let stale: Vec<_> = answer.rows.iter().map(|row| row.stale).collect();
    assert_eq!(stale, [false, true]);
}

#[test]
fn views_that_are_not_here_or_too_old_are_refused() {
    let stored = numbered(1);
    let refused = |query| stored.run("", &query).unwrap_err();
    let late = refused(json!({"view": "thing", "min_seq": 8}));
    std::assert_matches!(
        late,
        QueryError::Behind {
            min_seq: 8,
            checkpoint: SEQUENCE
        }
    );
    for view in ["other", "thing@2"] {
        let error = refused(json!({ "view": view }));
        std::assert_matches!(error, QueryError::NotStored { .. }, "{error}");
    }
    assert!(
        stored
            .run("", &json!({"view": "thing@1", "min_seq": 7}))
            .is_ok()
    );
}

#[test]
fn an_invalid_query_is_refused_with_the_expected_form() {
    let filter = |filter: Value| json!({"view": "thing", "filter": filter});
    let cases = [
        (json!(["thing"]), "expected an object"),
        (json!({}), "missing field `view`"),
        (json!({"view": "a@b"}), "a generation such as account@2"),
        (
            json!({"view": "a", "tenant": "north"}),
            "unknown field `tenant`, expected one of",
        ),
        (json!({"view": "a", "limit": 0}), "limit must be 1 to 1000"),
        (
            json!({"view": "a", "sort": [{"field": "n", "dir": "up"}]}),
            "unknown variant `up`",
        ),
        (
            filter(json!({"n": {"gtx": 1}})),
            "filter.n: unknown variant `gtx`, expected one of `eq`",
        ),
        (filter(json!({"n": {}})), "filter.n needs an operator"),
        (
            filter(json!({"n": {"gt": true}})),
            "filter.n.gt must be a number or a string",
        ),
        (
            filter(json!({"or": []})),
            "filter.or must be a list of filters",
        ),
        (filter(json!({"a..b": 1})), "\"a..b\" is not a path"),
        (
            filter(json!({"$seq": 1})),
            "expected $id, $last_seq, $applied or a path",
        ),
    ];
    for (query, wanted) in cases {
        let error = Query::read(&query).unwrap_err().to_string();
        assert!(error.contains(wanted), "{wanted:?} is not in {error:?}");
    }
}

#[test]
fn the_queries_of_the_manual_are_valid() {
    let manual = include_str!("../../../../../docs/src/projection/queries.md");
    let examples = manual.split("```json").skip(1);
    let examples = examples.filter_map(|block| block.split("```").next());
    let mut queries = 0;
    for example in examples {
        let value: Value = serde_json::from_str(example).expect(example);
        if value.get("rows").is_some() {
            continue;
        }
        let query = if value.get("view").is_some() {
            value
        } else {
            json!({"view": "thing", "filter": value})
        };
        Query::read(&query).expect(example);
        queries += 1;
    }
    assert_eq!(queries, 2);
}

#[test]
fn a_query_for_one_view_reads_only_its_shard() {
    let query = Query::read(&json!({"view": "thing", "filter": {"$id": "a"}})).unwrap();
    let shards = query.shards(&"north".into());
    assert_eq!(
        shards,
        ShardSet::from_iter([ShardId::of(&key("north", "a"))])
    );
    let all = Query::read(&json!({"view": "thing", "filter": {"n": "a"}})).unwrap();
    assert_eq!(all.shards(&"north".into()), ShardSet::ALL);
}
