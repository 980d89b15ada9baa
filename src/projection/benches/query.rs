//! Queries at a million views, against a bare scan of the same store that parses each view.
//!
//! `PROJECTION_BENCH_VIEWS` sets another number of views.

use std::{
    env,
    hint::black_box,
    time::{Duration, Instant},
};

use projection::{
    query::{Query, QueryLimits, read},
    shards::ShardSet,
    storage::{Checkpoint, Part, ViewStore},
    types::{StoredView, TenantId, ViewKey, ViewTable},
};
use serde_json::{Value, json};

const ROUNDS: usize = 5;
const LIMITS: QueryLimits = QueryLimits {
    rows_max: u64::MAX,
    timeout: Duration::from_mins(10),
};

fn main() {
    let views = env::var("PROJECTION_BENCH_VIEWS").ok();
    let views = views
        .and_then(|text| text.parse().ok())
        .unwrap_or(1_000_000);
    let folder = tempfile::tempdir().expect("a folder");
    let store = ViewStore::open(folder.path(), 16 << 30).expect("a store");
    let table = fill(&store, views);
    let bare = median(|| {
        let snapshot = store.snapshot().expect("a snapshot");
        for (_, bytes) in snapshot.entries(&table, &[]).unwrap().map(Result::unwrap) {
            black_box(StoredView::decode(&bytes).expect("a view"));
        }
    });
    println!("{views} views, median of {ROUNDS}");
    println!(
        "{:44} {:>8.1} ms",
        "bare scan, each view parsed",
        bare * 1_000.0
    );
    let of = |more: Value| {
        let mut query = json!({"view": "account@1"});
        query
            .as_object_mut()
            .expect("an object")
            .extend(more.as_object().cloned().expect("an object"));
        query
    };
    for (name, query) in [
        (
            "one view by id",
            of(json!({"filter": {"$id": "account-00000777"}})),
        ),
        (
            "100 views by a prefix of the id, sorted",
            of(
                json!({"filter": {"$id": {"prefix": "account-000007"}}, "sort": [{"field": "balance"}]}),
            ),
        ),
        ("the first 50 by id", of(json!({}))),
        (
            "1 in 1,000 by a number",
            of(json!({"filter": {"balance": 999}, "limit": 1000})),
        ),
        (
            "the 50 largest of all",
            of(json!({"sort": [{"field": "balance", "dir": "desc"}]})),
        ),
    ] {
        let query = Query::read(&query).expect("a query");
        let tenant = TenantId::default();
        let took = median(|| {
            let answer = read(&store, ShardSet::ALL, &tenant, &query, LIMITS);
            black_box(answer.expect("an answer"));
        });
        println!(
            "{name:44} {:>8.1} ms   {:.2} of the bare scan",
            took * 1_000.0,
            bare / took
        );
    }
}

fn median(mut run: impl FnMut()) -> f64 {
    let mut taken: Vec<f64> = (0..ROUNDS)
        .map(|_| {
            let begun = Instant::now();
            run();
            begun.elapsed().as_secs_f64()
        })
        .collect();
    taken.sort_by(f64::total_cmp);
    taken[ROUNDS / 2]
}

fn fill(store: &ViewStore, views: u64) -> ViewTable {
    let table = ViewTable::new(&"account".into(), 1);
    for first in (1..=views).step_by(50_000) {
        let last = views.min(first + 49_999);
        let checkpoint = Checkpoint {
            shards: ShardSet::ALL,
            sequence: last,
            published: None,
            stream_created: 1,
            source: String::new(),
            program: String::new(),
            complete: true,
        };
        let mut part = Part::new(table.clone(), vec![checkpoint]);
        for number in first..=last {
            let id = format!("account-{number:08}");
            let key = ViewKey::new("".into(), "account".into(), id.into()).expect("a key");
            part.put(&key, Some(view(number).encode()));
        }
        store.commit(&mut [part]).expect("a commit");
    }

    table
}

fn view(number: u64) -> StoredView {
    let shuffled = number.wrapping_mul(0x9e37_79b9_7f4a_7c15);
    StoredView {
        view: json!({
            "balance": shuffled % 1_000,
            "created": number,
            "currency": "EUR",
            "last": format!("transfer-{number:012}"),
            "owner": {"country": "NO", "name": format!("owner of the account {number:08}")},
            "status": if number.is_multiple_of(3) { "closed" } else { "open" },
            "tags": ["retail", "monthly"],
        }),
        last_seq: number,
        applied: 3,
        program: "0123456789abcdef".into(),
    }
}
